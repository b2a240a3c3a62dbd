-- Gets a node's metrics in Prometheus' text format, and picks the selected series. scrapers.c runs this file with the
-- scenario's selectors, and calls its result with what the target file's `metrics` returns, and with a function that
-- finds the node at an address or a name.
local NAME = "^%s*([%a_:][%w_:]*)()"
local LINE_BYTES_MAX = 2000 -- of a selected line, because the run database has the series' name in each row
local NOT_FINITE = { nan = true, inf = true, infinity = true }
local REDIRECTS = { [301] = true, [302] = true, [303] = true, [307] = true, [308] = true }
local REDIRECTS_MAX = 10 -- in one scrape, so that a loop ends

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

local function split_url(url) return url:match("^(https?://[^/?]+)(.*)") end
local function host_of(server) return server:match("//(.*)"):gsub("^.*@", ""):gsub(":%d*$", ""):lower() end

local function without_dot_segments(path)
  local kept, last = {}, nil
  for segment in path:gmatch("/([^/]*)") do
    if segment == ".." then table.remove(kept) elseif segment ~= "." then kept[#kept + 1] = segment end
    last = segment
  end
  if last == "." or last == ".." then kept[#kept + 1] = "" end
  return "/" .. table.concat(kept, "/")
end

-- Returns the server and the path that a Location header means, as in RFC 3986, 5.2. Returns nil unless that is HTTP.
local function resolve(server, path, location)
  location = location:match("^[^#]*"):gsub("%s", function(c) return ("%%%02X"):format(c:byte()) end)
  if location:find("^//") then location = server:match("^%a+:") .. location end
  if location:find("^%a[%w+.-]*:") then
    server, location = split_url(location:gsub("^%a+", string.lower))
    if not server then return nil end
    path = "/"
  end

  local old, new, query = path:match("^[^?]*"), location:match("^([^?]*)(.*)")
  if not new:find("^/") then new = new == "" and old or old:match(".*/") .. new end
  return server, without_dot_segments(new) .. query
end

-- Metrics from another node would be recorded under the wrong name, and other hosts are no part of the run.
local function is_same_node(a, b, node_at)
  a, b = host_of(a), host_of(b)
  return a == b or node_at(a) ~= nil and node_at(a) == node_at(b)
end

local function download(url, tls, node_at)
  local server, path = split_url(type(url) == "string" and url or "")
  if not (path and path:find("^/")) then error("metrics() must return a URL such as http://ADDRESS:9100/metrics", 0) end
  for hop = 0, REDIRECTS_MAX do
    local connection = http.connect(server, (hop == 0 or server:find("^https")) and tls or nil)
    local status, body = connection:get(path)
    local location, asked = REDIRECTS[status] and connection:header("Location"), server .. path
    connection:close()
    if not status then error(("GET %s failed with \"%s\""):format(asked, body), 0) end
    if status == 200 then return body end
    if not location then error(("%s answered with status %d"):format(asked, status), 0) end

    local previous = server
    server, path = resolve(server, path, location)
    if not (server and is_same_node(previous, server, node_at)) then
      error(("%s redirects to %s, but harrow follows redirects only on the same node"):format(asked, location), 0)
    end
  end
  error(("%s redirects more than %d times"):format(url, REDIRECTS_MAX), 0)
end

-- Returns the mask of the selectors that matched, why a line could not be read or nil, and the values by series.
return function(url, tls, node_at)
  local result, has_samples = { values = {}, matched = 0 }, false
  for line in download(url, tls, node_at):gmatch("[^\r\n]+") do
    local name = line:match(NAME)
    has_samples = has_samples or read_sample(line)
    if selectors[name] then add_sample(result, name, line) end
  end
  if not has_samples then error(url .. " did not answer in Prometheus' text format", 0) end
  return result.matched, result.flaw, result.values
end
