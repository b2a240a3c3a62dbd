-- Numbers, durations and lists as plain text.
local text = {}

-- At least three significant digits; "-" for nil.
function text.figure(value)
  if not value then return "-" end
  local size = math.abs(value)
  local decimals = (size >= 99.95 or size == 0) and 0 or size >= 9.995 and 1 or size >= 0.9995 and 2 or 3
  return ("%." .. decimals .. "f"):format(value)
end

-- "1,234,567"
function text.count(count)
  if count < 1000 then return ("%d"):format(count) end
  return ("%s,%03d"):format(text.count(count // 1000), count % 1000)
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

function text.capital(sentence) return (sentence:gsub("^%l", string.upper)) end

return text
