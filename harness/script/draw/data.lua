-- The generator describes a scenario as data: numbers, strings, booleans, tables and calls. This file makes calls, and
-- prints such data as Lua, which is what a run loads and stores, and what `harrow draw` shows.
local core = ...
local concat, format, type = table.concat, string.format, type
local data = {}

local Call = {}

-- data.calls "process" stands for that library: its kill("leader") returns the call. Without a name, it stands for the
-- global functions.
function data.calls(library)
  return setmetatable({}, { __index = function(_, name)
    local path = library and library .. "." .. name or name
    return function(...) return setmetatable({ name = path, arguments = { ... } }, Call) end
  end })
end

-- Returns the set of the names of all functions that the data calls.
function data.called(value, names)
  names = names or {}
  if getmetatable(value) == Call then names[value.name], value = true, value.arguments end
  for _, part in pairs(value) do
    if type(part) == "table" then data.called(part, names) end
  end
  return names
end

-- Returns `first`, with the fields of the other tables.
function data.merge(first, ...)
  for _, other in ipairs { ... } do
    for key, value in pairs(other) do first[key] = value end
  end
  return first
end

function data.rounded(number) return tonumber(format("%.4g", number)) end

local WIDTH = 120
local SHORT = 24 -- a table or call of at most so many characters shares its line with numbers

-- Fields are printed in this order, and then the others by name.
local RANKS = {}
for rank, key in ipairs(core.words("situation actor nodes spares twins time settle min_ops stable early_stop "
  .. "wait_for_ready preconnect settings cluster client network workload surge nemesis checks election_timeout "
  .. "heartbeat on when otherwise link fault at lasts from to between p by after before times min max duration "
  .. "clients rate keys latency timeout read write within ends_run patience rest")) do
  RANKS[key] = rank
end
RANKS.strikes = math.huge

local function comes_before(a, b)
  local rank_a, rank_b = RANKS[a] or 1000, RANKS[b] or 1000
  return rank_a < rank_b or rank_a == rank_b and a < b
end

-- Returns the text before the items of a table or call, the text after them, the items, and their labels.
local function parts_of(value)
  local open, close, items, labels, keys = "{", "}", {}, {}, {}
  if getmetatable(value) == Call then
    local only = #value.arguments == 1 and value.arguments[1]
    if type(only) ~= "table" or getmetatable(only) then return value.name .. "(", ")", value.arguments, labels end
    open, value = value.name .. " {", only
  end
  for key in pairs(value) do keys[#keys + 1] = type(key) == "string" and key or nil end
  table.sort(keys, comes_before)
  for i, key in ipairs(keys) do
    items[i], labels[i] = value[key], format(key:find "^[%a_][%w_]*$" and "%s = " or "[%q] = ", key)
  end
  return open, close, table.move(value, 1, #value, #items + 1, items), labels
end

-- Returns the text of a value that has `room` in its first line. Further lines begin with `indent`.
local function print_value(value, room, indent, is_top)
  if type(value) == "string" then return format("%q", value) end
  if math.type(value) == "float" then return value == math.huge and "math.huge" or format("%.14g", value) end
  if type(value) ~= "table" then return tostring(value) end

  local open, close, items, labels = parts_of(value)
  local inner, texts = indent .. "  ", {}
  for i, item in ipairs(items) do
    local label = labels[i] or ""
    local is_list_of_nemeses = is_top and label == "nemesis = "
    texts[i] = label .. print_value(item, is_list_of_nemeses and 0 or WIDTH - #inner - #label - 1, inner)
  end
  local space = close == "}" and texts[1] and " " or ""
  local line = open .. space .. concat(texts, ", ") .. space .. close
  if not is_top and (#line <= room and not line:find("\n", 1, true) or not texts[1]) then return line end

  local lines, has_room = {}, false
  for i, text in ipairs(texts) do
    local is_small = type(items[i]) ~= "table" or labels[i] and not is_top and #text <= SHORT
    if is_small and has_room and #inner + #lines[#lines] + #text + 3 <= WIDTH then
      lines[#lines] = lines[#lines] .. ", " .. text
    else
      lines[#lines + 1] = text
    end
    has_room = is_small
  end
  return open .. "\n" .. inner .. concat(lines, ",\n" .. inner) .. (close == "}" and ",\n" or "\n") .. indent .. close
end

-- Returns the source text of a scenario, or of a statement if the data is a call.
function data.print(value)
  return (getmetatable(value) == Call and "" or "return ") .. print_value(value, 0, "", true) .. "\n"
end

return data
