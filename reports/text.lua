-- Numbers, durations, lists and tables as plain text.
local native = require "native"
local list = require "reports.list"

local COLUMNS = native.columns

local text = {}

text.CLOSED_LOOP_NOTE = "The load is a closed loop, so its latencies hide stalls. Give it a rate to see them."

-- The marks of values, the gravest first. A value shows only the first that applies. Each has its key in JSON, and may
-- have `words` that a sentence says instead.
local MARKS = {
  { key = "not_valid", mark = "!", note = "A value with ! comes from runs that are not all valid." },
  { key = "overloaded", mark = "#", note = "A value with # was measured while the target fell behind the rate." },
  { key = "too_few_clients", mark = "~", words = "with too few clients",
    note = "A value with ~ depends on the number of clients: too few were free." },
  { key = "timeout", mark = "^", words = "set by the clients' timeout",
    note = "A value with ^ is set by the clients' timeout or try_timeout, not by the system." },
  { key = "at_least", mark = "+", note = "A value with + is a lower bound: harrow did not see all of it." },
  { key = "unsupported", mark = "*", words = "from few operations",
    note = "A value with * rests on fewer than 20 operations." },
}

-- Returns the one mark of a value, or "". `applies` gets the key and the character of each mark.
function text.mark(applies)
  return list.map(MARKS, function(m) return applies(m.key, m.mark) and m.mark end)[1] or ""
end

local function marks_in(characters)
  return list.filter(MARKS, function(m) return characters:find(m.mark, 1, true) end)
end

function text.explain_marks(characters) return list.pluck(marks_in(characters), "note") end

-- Puts a mark into words: returns "at least 1.00 s", or "1.00 s" and "(set by the clients' timeout)".
function text.with_caveats(value, mark)
  local words = list.pluck(marks_in(mark), "words")[1]
  return (mark == "+" and "at least " or "") .. value, words and "(" .. words .. ")"
end

-- At least three significant digits; "-" for nil and NaN.
function text.figure(value)
  if not value or value ~= value then return "-" end
  local size = math.abs(value)
  local decimals = (size >= 99.95 or size == 0) and 0 or size >= 9.995 and 1 or size >= 0.9995 and 2 or 3
  return ("%." .. decimals .. "f"):format(value)
end

-- Like text.figure, but only a full 100 % reads "100": 99.9992 gives "99.999".
function text.percent(value)
  if not (value and value >= 99.95 and value < 100) then return text.figure(value) end
  return ("%." .. math.ceil(-math.log(2 * (100 - value), 10) + 1e-6) .. "f"):format(value)
end

-- "1,234,567"
function text.count(count)
  if count < 1000 then return ("%d"):format(count) end
  return ("%s,%03d"):format(text.count(count // 1000), count % 1000)
end

-- Rounds an estimate up to one digit, and to at least 10.
function text.round_up(estimate)
  local step = 10 ^ math.max(1, math.floor(math.log(estimate, 10)))
  return math.tointeger(math.ceil(estimate / step) * step)
end

-- "1 fault", "7 faults"
function text.plural(count, noun, nouns)
  return text.count(count) .. " " .. (count == 1 and noun or nouns or noun .. "s")
end

-- Returns the largest unit that is not above ns, and its name.
function text.time_unit(ns)
  if ns >= 1e9 then return 1e9, "s" end
  if ns >= 1e6 then return 1e6, "ms" end
  if ns >= 1e3 then return 1e3, "µs" end
  return 1, "ns"
end

-- "1.25 s", "3.40 ms"
function text.duration(ns)
  local unit, name = text.time_unit(ns)
  return (unit == 1 and ("%.0f"):format(ns) or text.figure(ns / unit)) .. " " .. name
end

-- "a, b and c"
function text.list(words)
  if #words < 2 then return words[1] or "" end
  return table.concat(words, ", ", 1, #words - 1) .. " and " .. words[#words]
end

-- The path of a hunt's default scenario means nothing to a reader.
function text.scenario(path, of_one_run)
  return path == "harness/hunt/anything.lua" and (of_one_run and "a generated scenario" or "generated scenarios")
    or path
end

function text.capital(sentence) return (sentence:gsub("^%l", string.upper)) end

-- Ends each line with a newline, and leaves out those that are false.
function text.lines(lines)
  return table.concat(list.map(lines, function(line) return line and line .. "\n" end))
end

-- Breaks a long line at spaces, and indents its continuations.
function text.wrap(line)
  local used = 0
  return (line:gsub(" *[^ ]+", function(word)
    used = used + #word
    if used <= COLUMNS or used == #word then return word end
    used = #word + 1
    return "\n " .. word
  end))
end

-- The columns that a text takes in a terminal. Chinese, Japanese and Korean characters, from U+3000, take two.
local function width_of(cell) return #cell:gsub("[\x80-\xbf]", ""):gsub("[\xe3-\xed]", "..") end

function text.pad_right(cell, width) return cell .. (" "):rep(width - width_of(cell)) end
function text.pad_left(cell, width) return (" "):rep(width - width_of(cell)) .. cell end

-- Keeps a user's name from beginning a line of its own.
function text.one_line(name) return (name:gsub("[\n\t]", " ")) end

-- Returns the lines of a table. The two functions align its first column and the others. The columns that do not fit go
-- into further tables, which repeat the first column.
function text.table(rows, pad_first, pad)
  local widths = list.map(rows[1], function(_, column)
    return select(3, list.spread(list.map(rows, function(row) return width_of(row[column]) end)))
  end)
  local lines, column = {}, 2
  while widths[column] do
    local part, used = list.map(rows, function(row) return pad_first(row[1], widths[1]) end), widths[1]
    repeat
      for i, row in ipairs(rows) do part[i] = part[i] .. "  " .. pad(row[column], widths[column]) end
      used, column = used + 2 + widths[column], column + 1
    until not widths[column] or used + 2 + widths[column] > COLUMNS
    if #lines > 0 then table.insert(lines, "") end
    for _, line in ipairs(part) do table.insert(lines, (line:gsub(" +$", ""))) end
  end
  return lines
end

return text
