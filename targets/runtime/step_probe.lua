-- Performs one try of a StepProbe, which nemesis/probes.lua has checked. Requests and comparisons follow pkg/probe of
-- litmus-go (httpprobe.go, cmdprobe.go and comparator/).
--
-- Each function returns nothing if the try has succeeded, and otherwise the reason. A second result of true says that
-- harrow could not perform the try, so that it tells nothing about the system.
local find_host = ...

local REQUESTS_MAX = 10 -- Go's client gives up after so many redirects
local INSTANT = 1e-6 -- seconds; sums of times are not exact
local QUOTE_BYTES_MAX = 100
local FAILURES = { connect = "could not connect", timeout = "timed out", lost = "lost its connection" }
local UNABLE = true

local function quote(text)
  return "'" .. (#text > QUOTE_BYTES_MAX and text:sub(1, QUOTE_BYTES_MAX) .. "..." or text):gsub("%c+", " ") .. "'"
end

local function trim(text) return text:match("^%s*(.*%S)") or "" end

local function includes(list, value)
  for _, item in ipairs(list) do
    if item == value then return true end
  end
  return false
end

-- Go's regular expressions are nearly a subset of Perl's. Returns nil if grep cannot tell.
local function matches(text, pattern)
  local status = process.run({ "grep", "-Pzq", "-e", pattern }, { stdin = text .. "\0" })
  if status == 0 or status == 1 then return status == 0 end
end

local relations = {
  ["=="] = function(a, b) return a == b end,
  ["!="] = function(a, b) return a ~= b end,
  ["<"] = function(a, b) return a < b end,
  ["<="] = function(a, b) return a <= b end,
  [">"] = function(a, b) return a > b end,
  [">="] = function(a, b) return a >= b end,
  between = function(a, b) return b[1] <= a and a <= b[2] end,
  ["one of"] = function(a, b) return includes(b, a) end,
  contains = function(a, b) return a:find(b, 1, true) ~= nil end,
  matches = matches,
  ["does not match"] = function(a, b) return ({ [true] = false, [false] = true })[matches(a, b)] end,
}

-- As in Litmus, a text that is not such a number counts as 0.
local readers = {
  int = function(text) return tonumber(text:match("^[+-]?%d+$") or "0") end,
  float = function(text) return tonumber(text) or 0 end,
  string = function(text) return text end,
}

-- Returns the failure, which is `got`, unless the text is as the probe expects.
local function compare(probe, text, got)
  local holds = relations[probe.relation](readers[probe.type](text), probe.value)
  if holds == nil then return "grep -P cannot apply its regular expression", UNABLE end
  return not holds and got or nil
end

local function outside(host) return host .. " is not in the cluster, and a run reaches nothing else", UNABLE end

-- Returns the scheme with the host and port, the host, and the path.
local function split_url(url)
  local server, host, path = url:match("^(https?://([^/?#:]*)[^/?#]*)([^#]*)")
  return server, host, path and path:gsub("^/?", "/", 1):gsub("[%c ]", http.escape)
end

local function redirected_url(server, path, location)
  if location:find("^%a+://") then return location end
  if location:find("^//") then return server:match("^%a+:") .. location end
  return server .. (location:find("^/") and "" or path:match("^[^?]*/")) .. location
end

local function try_url(probe)
  local url, body, ends = probe.url, probe.body, os.clock() + probe.timeout
  for _ = 1, REQUESTS_MAX do
    local server, host, path = split_url(url)
    local is_inside, resolves = find_host(host or "")
    if not is_inside then return outside(host or quote(url)) end
    if not resolves then return "it found no address for " .. host end

    local connection = http.connect(server)
    local options = { timeout = math.max(0, ends - os.clock()),
      headers = body and probe.content_type and { ["Content-Type"] = probe.content_type } or nil }
    local status, failure = connection:request(body and "POST" or "GET", path, body, options)
    local location = status and includes({ 301, 302, 303, 307, 308 }, status) and connection:header("Location")
    connection:close()
    if not status and os.clock() + INSTANT >= ends then failure = "timeout" end
    if not status then return "it " .. (FAILURES[failure] or "failed: " .. failure), failure == "too large" end
    if not location then return compare(probe, tostring(status), "it got the status " .. status) end
    url, body = redirected_url(server, path, location), status >= 307 and body or nil
  end
  return ("it was redirected %d times"):format(REQUESTS_MAX)
end

-- Reports a missing program even if the command hides its errors and its status, as `a 2>/dev/null | wc -l` does.
local SHELL = [[exec 9>&2; command_not_found_handle() { printf '\1%s\1' "$1" >&9; return 127; }; eval "set --; $1"]]
local NOT_EXECUTABLE, NOT_FOUND = 126, 127

-- The pod of Litmus may have a file that this machine lacks. But a server that has lost a file gives the same error. A
-- command that has succeeded has all that it needs here. For any other, harrow cannot tell, so it gives no verdict.
local function may_lack_file(probe, errors)
  return not probe.has_succeeded and (errors:find("No such file or directory") or errors:find("Read%-only file system"))
end

local function try_command(probe)
  for host in probe.command:gmatch("https?://([%w.-]+)%f[^%w.$@{-]") do
    if not find_host(host) then return outside(host) end
  end
  local status, output, errors = process.run({ "bash", "--posix", "-c", SHELL, "sh", probe.command },
    { env = probe.env, timeout = probe.timeout })
  if not status then return "it " .. (FAILURES[output] or "did not run: " .. output), output ~= "timeout" end
  local missing = errors:match("\1(.-)\1")
  if missing then return "this machine has no program " .. quote(missing), UNABLE end

  local last_error = trim(errors):sub(-QUOTE_BYTES_MAX):match("[^\n]*$")
  local remark = last_error ~= "" and ": " .. quote(last_error) or ""
  local failure, is_unable = ("it exited with status %d%s"):format(status, remark), status == NOT_EXECUTABLE
  if status == 0 then
    failure, is_unable = compare(probe, trim(output),
      "it printed " .. quote(trim(output)) .. (remark ~= "" and ", with the error" .. remark or ""))
  end
  if failure and may_lack_file(probe, errors) then
    return failure .. " (if that file is the system's, run the probe before the fault, too)", UNABLE
  end
  return failure, is_unable or status == NOT_FOUND
end

return function(text)
  local probe = json.decode(text)
  return (probe.url and try_url or try_command)(probe)
end
