-- Executes the probes and the pre_stop of a service's pods, and says how much time they add to the limits of a run.
-- service_calls.lua runs this file for each service with the field `pod`, which pods.c has checked.
local service = ...
local pod = service.given.pod

local DEFAULTS = { delay = 0, interval = 10, timeout = 1, successes = 1, failures = 3, grace = 0 } -- as in pods.c
local STOP_GRACE, SIGNAL_GRACE = 30, 2 -- seconds: the default, and what a container gets at least after pre_stop
local REDIRECTS_MAX = 10 -- as for the kubelet
local FAILURES = { connect = "cannot connect", timeout = "timed out", lost = "lost its connection" }

-- Each of these returns why the action has failed, or nil.
local actions = {}

function actions.command(argv, node)
  local status, output, errors = process.run(argv, { node = node })
  if not status then return ("%s %s"):format(argv[1], output == "timeout" and "timed out" or "failed: " .. output) end
  local last_line = (output .. errors):sub(-200):match("([^\n]*%S)%s*$")
  return status ~= 0 and ("%s exited with status %d%s"):format(argv[1], status, last_line and ": " .. last_line or "")
    or nil
end

function actions.http(request, node)
  local server = ("%s://%s:%d"):format(request.scheme or "http", node.address, request.port)
  local connection, first_path = http.connect(server), "/" .. (request.path or ""):gsub("^/", "")
  local path, status, failure = first_path
  for _ = 0, REDIRECTS_MAX do
    status, failure = connection:get(path, { headers = request.headers })
    local location = status and status // 100 == 3 and connection:header("Location") or ""
    path = location:sub(1, #server + 1) == server .. "/" and location:sub(#server + 1) or location
    if not path:find("^/") or path:find("^//") then break end
  end
  connection:close()
  if status and status >= 200 and status < 400 then return nil end
  return ("GET %s on port %d %s"):format(first_path, request.port,
    status and "returned " .. status or FAILURES[failure] or "failed: " .. failure)
end

function actions.tcp(port, node)
  local connection = tcp.connect(node.address, port)
  if not connection then return ("port %d accepts no connection"):format(port) end
  connection:close()
end

function actions.sleep(seconds)
  return not pcall(os.sleep, seconds) and "it sleeps for longer than the grace period" or nil
end

local function run_action(name, node)
  for kind, run in pairs(actions) do
    if pod[name][kind] then return run(pod[name][kind], node) end
  end
end

-- Returns the longest time from the start of a container until a probe has reached its threshold `count`.
local function time_until(probe, count)
  if not probe then return 0 end
  local p = setmetatable({}, { __index = function(_, field) return probe[field] or DEFAULTS[field] end })
  return p.delay + (p[count] + 1) * math.max(p.interval, p.timeout) + p.grace
end

-- Returns what the pods add to the limit `field`, which is `own` seconds for one node. A startup probe states how long
-- a start may take. After the faults, a liveness probe may first have to notice that a container hangs, and stop it.
local function extra_time(field, own)
  local start = time_until(pod.startup, "failures") + time_until(pod.readiness, "successes")
  local total = pod.ordered and service.count * (own + start) - own or start
  if field ~= "recovery" then return total end
  local grace = service.given.stop_grace and 0 or STOP_GRACE -- service_calls.lua adds one that is stated
  return total + time_until(pod.liveness, "failures") + grace + (pod.pre_stop and SIGNAL_GRACE or 0)
end

return { run_action = run_action, extra_time = extra_time }
