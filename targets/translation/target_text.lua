-- Writes the target file of a translation.
local core = ...
local findings = core.module "targets/translation/findings"
local target_text = {}

local TEXT_BYTES_MAX = 900 << 10 -- a replay reads it, with the shipped modules that it uses, as a file of 1 MiB

-- Returns a name that a target file allows and no other service has.
function target_text.shorten(name, taken)
  local base = name:gsub("[^%w_-]", "_")
  local short, number = base:sub(1, core.name_max), 1
  while short ~= name and taken[short] do
    number = number + 1
    short = base:sub(1, core.name_max - #("_" .. number)) .. "_" .. number
  end
  taken[short] = true
  if short ~= name then findings.note("in scenarios and results, the service %s is called %s", name, short) end
  return short
end

local calls = {} -- for the results of target_text.call

-- Returns a value that is written as `code`, followed by the table as its argument.
function target_text.call(code, argument)
  calls[argument] = code
  return argument
end

-- Writes a value as Lua. All strings are quoted, so nothing in the user's files can become code. With quoted keys,
-- harrow also finds no line for an error in a field, which would be a line of this text and not of the user's file.
local function lua_text(value, indent)
  if type(value) == "string" then return (("%q"):format(value):gsub("\n", "n")) end
  if type(value) ~= "table" then return value == json.null and "nil" or tostring(value) end
  local lines, inner = { calls[value] and calls[value] .. " {" or "{" }, indent .. "  "
  for key, item in pairs(value) do
    local label = type(key) == "string" and "[" .. lua_text(key) .. "] = " or ""
    lines[#lines + 1] = inner .. label .. lua_text(item, inner) .. ","
  end
  return lines[2] and table.concat(lines, "\n") .. "\n" .. indent .. "}" or lines[1] .. "}"
end

function target_text.of(file, origin)
  local text = "-- harrow has translated " .. origin .. " into this target file.\nreturn " .. lua_text(file, "") .. "\n"
  if #text > TEXT_BYTES_MAX then error("its translation has more than 900 KiB; leave out some services or files", 0) end
  return text
end

return target_text
