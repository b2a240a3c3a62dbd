-- Numbers, durations, lists and tables as plain text.
local native = require "native"
local list = require "reports.list"

local COLUMNS = native.columns

local text = {}

text.FEW_REQUESTS_NOTE = "There were too few requests for this percentile. A p99 needs 100."
text.CLOSED_LOOP_NOTE = "The load is a closed loop, so its latencies hide stalls. Give it a rate to see them."

-- Says what the speed of real programs in simulated time rests on. `link` is nil if the scenario has regions.
function text.simulated_speed(whose, link, sync)
  return ("In simulated time, the CPU time of %s is not modelled. These numbers follow from the assumed %s and "
    .. "syncs of %s. To measure a capacity, use --world local."):format(whose,
      link and ("links of %s one way"):format(link) or "round trips between regions", sync)
end

-- Why a value may be in parentheses, the gravest first. Each has its key and its character in JSON, and a footnote. It
-- may have `words` that a sentence says instead, and the name of the `remedy` that a comparison offers.
local MARKS = {
  { key = "overloaded", mark = "#",
    note = "The target fell behind the rate, so this is mostly the wait for a client." },
  { key = "too_few_clients", mark = "~", words = "with too few clients", remedy = "clients",
    note = "This depends on the number of clients: too few were free." },
  { key = "timeout", mark = "^", words = "set by the clients' timeout", remedy = "clients",
    note = "The clients' timeout sets this value, and not the system." },
  { key = "at_least", mark = "+", note = "This is a lower bound: harrow did not see all of it." },
  { key = "unsupported", mark = "*", words = "from few operations",
    note = "Fewer than 20 operations were slower than this value." },
}

-- Returns the first mark for which `applies` holds, or nil. It gets the key and the character of each.
function text.mark(applies)
  return list.find(MARKS, function(m) return applies(m.key, m.mark) end)
end

-- Puts a mark or nil into words: returns "at least 1.00 s", or "1.00 s" and "(set by the clients' timeout)".
function text.with_caveats(value, mark)
  return (mark and mark.key == "at_least" and "at least " or "") .. value,
    mark and mark.words and "(" .. mark.words .. ")"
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

-- For a setting: "50 ms", "1.5 s"
function text.milliseconds(ms) return ms < 1000 and ("%.9g ms"):format(ms) or ("%.9g s"):format(ms / 1000) end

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
function text.width(cell) return #cell:gsub("[\x80-\xbf]", ""):gsub("[\xe3-\xed]", "..") end

function text.pad_right(cell, width) return cell .. (" "):rep(width - text.width(cell)) end
function text.pad_left(cell, width) return (" "):rep(width - text.width(cell)) .. cell end

-- Keeps a user's name from beginning a line of its own.
function text.one_line(name) return (name:gsub("[\n\t]", " ")) end

return text
