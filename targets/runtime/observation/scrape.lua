-- Gets a node's metrics in Prometheus' text format, and picks the selected series. scrapers.c runs this file with the
-- scenario's selectors, and calls its result with what the target file's `metrics` returns.
local NAME = "^%s*([%a_:][%w_:]*)()"
local LINE_BYTES_MAX = 2000 -- of a selected line, because the run database has the series' name in each row
local NOT_FINITE = { nan = true, inf = true, infinity = true }

-- Returns the position of the quote that ends a label's value, or nil.
local function closing_quote(text, at)
  at = text:find('["\\]', at)
  while at and text:sub(at, at) == "\\" do at = text:find('["\\]', at + 2) end
  return at
end

-- Splits `up{b="2",a="1"} 5` into "up", { 'a="1"', 'b="2"' } and " 5". Returns nil for any other form.
local function split(text)
  local name, after_name = text:match(NAME)
  if not name then return nil end
  local labels, at = {}, text:match("^%s*{()", after_name)
  if not at then return name, labels, text:sub(after_name) end

  while not text:find("^%s*}", at) do
    local label, first = text:match('^%s*([%a_][%w_]*)%s*=%s*()"', at)
    local last = label and closing_quote(text, first + 1)
    if not last then return nil end
    labels[#labels + 1] = label .. "=" .. text:sub(first, last)
    at = text:match("^%s*,?()", last + 1)
  end
  table.sort(labels)
  return name, labels, text:match("}(.*)", at)
end

-- Returns the labels of a sample, and its value if that is finite. Returns nil if the line is not a sample.
local function read_sample(line)
  if #line > LINE_BYTES_MAX then return nil end
  local _, labels, rest = split(line)
  local word = rest and rest:match("^%s*(%S+)") or "" -- a timestamp may follow
  local value = tonumber(word)
  if value then return labels, math.abs(value) < math.huge and value or nil end
  return NOT_FINITE[word:lower():match("^[+-]?(.*)")] and labels
end

local selectors = {} -- lists by the metric's name; a malformed selector matches nothing
for i, text in ipairs { ... } do
  local name, labels, rest = split(text)
  if rest == "" then
    selectors[name] = selectors[name] or {}
    table.insert(selectors[name], { labels = labels, bit = 1 << (i - 1) })
  end
end

local function includes(labels, wanted) -- both are sorted
  local found = 0
  for _, label in ipairs(labels) do
    if label == wanted[found + 1] then found = found + 1 end
  end
  return found == #wanted
end

local function add_sample(result, name, line)
  local labels, value = read_sample(line)
  if not labels then
    result.flaw = result.flaw or "this line is malformed or too long: " .. line:sub(1, 100)
    return
  end
  for _, selector in ipairs(selectors[name]) do
    if includes(labels, selector.labels) then
      result.matched = result.matched | selector.bit
      result.values[#labels == 0 and name or name .. "{" .. table.concat(labels, ",") .. "}"] = value
    end
  end
end

local function download(url, tls)
  local server, path = (type(url) == "string" and url or ""):match("^(https?://[^/]+)(/.*)")
  if not server then error("metrics() must return a URL such as http://ADDRESS:9100/metrics", 0) end
  local connection = http.connect(server, tls)
  local status, body = connection:get(path)
  connection:close()
  if not status then error(("GET %s failed with \"%s\""):format(url, body), 0) end
  if status ~= 200 then error(("%s answered with status %d"):format(url, status), 0) end
  return body
end

-- Returns the mask of the selectors that matched, why a line could not be read or nil, and the values by series.
return function(url, tls)
  local result, has_samples = { values = {}, matched = 0 }, false
  for line in download(url, tls):gmatch("[^\r\n]+") do
    local name = line:match(NAME)
    has_samples = has_samples or read_sample(line)
    if selectors[name] then add_sample(result, name, line) end
  end
  if not has_samples then error(url .. " did not answer in Prometheus' text format", 0) end
  return result.matched, result.flaw, result.values
end
