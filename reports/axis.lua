-- The axes of charts. An axis has `low` and `high`, `log` if it is logarithmic, `ticks` (each a value and its text),
-- and an optional `label`.
local text = require "reports.text"

local LOGARITHMIC_FROM = 30 -- the ratio of the ends of an axis
local TICKS_MAX = 6

local axis = {}

local function short_number(value)
  if value >= 1e6 then return ("%gM"):format(value / 1e6) end
  return value >= 1e3 and ("%gk"):format(value / 1e3) or ("%g"):format(value)
end

function axis.milliseconds(ms)
  local unit, name = text.time_unit(ms * 1e6 + 0.5)
  return ms == 0 and "0" or ("%g %s"):format(ms * 1e6 / unit, name)
end

function axis.seconds(seconds) return ("%g s"):format(seconds) end

-- Returns the n-th number of the series ..., 0.5, 1, 2, 5, 10, ..., in which 1 is number 0.
local function round_number(n) return ({ 1, 2, 5 })[n % 3 + 1] * 10.0 ^ (n // 3) end

local function logarithmic(low, high, format)
  local a = { log = true, low = low / 1.6, high = high * 1.6, ticks = {} }
  local decades = math.log(a.high / a.low, 10)
  local factors = decades > 3.4 and { 1 } or decades > 2.2 and { 1, 3 } or { 1, 2, 5 }
  for decade = math.floor(math.log(a.low, 10)), math.log(a.high, 10), decades > TICKS_MAX and 2 or 1 do
    for _, factor in ipairs(factors) do
      local value = factor * 10.0 ^ decade
      if value >= a.low and value <= a.high then table.insert(a.ticks, { value, format(value) }) end
    end
  end
  return a
end

local function linear(low, high, format)
  local a = { low = math.min(low, 0), ticks = {} }
  local span = high > a.low and high - a.low or 1
  local n = 3 * math.floor(math.log(span, 10)) - 3
  while span / round_number(n) > TICKS_MAX - 1 do n = n + 1 end
  a.high = a.low + span * 1.04
  for i = math.ceil(a.low / round_number(n)), math.floor(a.high / round_number(n)) do
    table.insert(a.ticks, { i * round_number(n), format(i * round_number(n)) })
  end
  return a
end

-- Returns an axis that covers the values. `options` may have a label, a function `format` for the ticks, and `log` to
-- choose the scale.
function axis.of(values, options)
  local low, high = values[1] or 1, values[1] or 1
  for _, value in ipairs(values) do low, high = math.min(low, value), math.max(high, value) end
  local log = options.log
  if log == nil then log = high / low >= LOGARITHMIC_FROM end
  local a = (log and low > 0 and logarithmic or linear)(low, high, options.format or short_number)
  a.label = options.label
  return a
end

-- Returns where a value lies, from 0 to 1.
function axis.place(a, value)
  value = math.max(a.low, math.min(a.high, value))
  if a.log then return math.log(value / a.low) / math.log(a.high / a.low) end
  return (value - a.low) / (a.high - a.low)
end

return axis
