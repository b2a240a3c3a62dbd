-- Reads Go's durations, tc's rates, percentages and cron's schedules.
local core = ...
local units = {
  DELAY_MAX = 3600, -- seconds, as in nemesis/faults.def
  HTTP_DELAY_MAX = 600,
  TIME_MAX = 1000000, -- seconds of the longest run
}

local DAY = 86400
local PREFIXES = { k = 1e3, m = 1e6, g = 1e9, t = 1e12 }
local SECONDS = { ns = 1e-9, us = 1e-6, ["\u{b5}s"] = 1e-6, ["\u{3bc}s"] = 1e-6, ms = 1e-3, s = 1, m = 60, h = 3600 }

local function parse_duration(field, text)
  local sign, terms = text:match("^([+-]?)(.*)")
  local total = 0.0
  local rest = terms:gsub("([%d.]+)([^%d.]+)", function(number, unit)
    if not (tonumber(number) and SECONDS[unit]) then return end
    total = total + (tonumber(number) + 0.0) * SECONDS[unit]
    return ""
  end)
  if terms == "" or rest ~= "" and terms ~= "0" then field:refuse("expected a time such as 1m30s, not '%s'", text) end
  return sign == "-" and -total or total
end

-- Returns seconds, or nil if the field is absent.
function units.duration(field, high, low)
  if not field.given then return nil end
  local seconds = field:attempt(parse_duration, field, field:text()) or 1
  low, high = low or 0, high or units.TIME_MAX
  if seconds < low or seconds > high then field:problem("expected from %d to %d seconds", low, high) end
  return seconds
end

function units.probability(field, default) return field:number(0, 100, default) / 100 end

-- Returns bytes per second. Both tools pass the text to tc, whose prefixes are decimal and whose "bps" means bytes.
function units.rate(field, default)
  local number, prefix, unit = field:text(default):lower():match("^%s*(%d+)%s*([kmgt]?)(b%a+)%s*$")
  if unit ~= "bit" and unit ~= "bps" then field:refuse("expected a rate such as 100kbps or 1mbit") end
  local bytes = tonumber(number) * (PREFIXES[prefix] or 1) // (unit == "bit" and 8 or 1)
  if bytes < 1 or bytes > 1e12 then field:refuse("expected a rate from 1bps to 1tbps") end
  field:note("the limit applies to each link, and not to their sum")
  return bytes
end

-- Returns the values below `size` that a column such as "0-30/10,45" selects, in order.
local function cron_values(field, column, size)
  local values = {}
  for part in (column .. ","):gmatch("(.-),") do
    local range, step = part:match("^(.*)/(%d+)$")
    range = (range or part):gsub("^[*?]$", "0-" .. size - 1)
    local low, high = range:match("^(%d+)%-(%d+)$")
    low = tonumber(low or range:match("^%d+$") or size)
    high, step = tonumber(high or step and size - 1 or low), tonumber(step or 1)
    if low > high or high >= size or step == 0 then field:refuse("'%s' is not valid in a cron schedule", part) end
    for value = low, high, step do
      if not core.contains(values, value) then values[#values + 1] = value end
    end
  end
  table.sort(values)
  return values
end

-- Returns the shortest and the longest time between two starts, from the columns for seconds, minutes and hours. When
-- a column advances, the finer ones go from their last value back to their first, which takes `span` off the gap.
local function cron_gaps(field, columns)
  local gaps, span, unit = {}, 0, 1
  for i, size in ipairs { 60, 60, 24 } do
    local values = cron_values(field, columns[i], size)
    for k = 2, #values do gaps[#gaps + 1] = (values[k] - values[k - 1]) * unit - span end
    span, unit = span + (values[#values] - values[1]) * unit, unit * size
  end
  return math.min(DAY - span, table.unpack(gaps)), math.max(DAY - span, table.unpack(gaps))
end

local PERIODS = { ["@hourly"] = 3600, ["@daily"] = DAY, ["@midnight"] = DAY, ["@weekly"] = 7 * DAY,
  ["@monthly"] = 30 * DAY, ["@yearly"] = 365 * DAY, ["@annually"] = 365 * DAY }

-- Returns the seconds between two starts of a schedule.
function units.period(field)
  local columns = core.words((field:text():gsub("^[%u_]*TZ=%S+", "")))
  if #columns == 1 and PERIODS[columns[1]] then return PERIODS[columns[1]] end
  if #columns == 2 and columns[1] == "@every" then -- cron counts whole seconds
    return math.min(math.max(1, parse_duration(field, columns[2]) // 1), units.TIME_MAX)
  end

  if #columns == 5 then table.insert(columns, 1, "0") end
  if #columns ~= 6 then field:refuse("expected a schedule such as '@every 30s' or '*/5 * * * *'") end
  local shortest, longest = cron_gaps(field, columns)
  if shortest ~= longest or table.concat(columns, "", 4):find("[^*?]") then
    field:note("a run has no calendar, so the experiment repeats every %d s", shortest)
  end
  return shortest
end

return units
