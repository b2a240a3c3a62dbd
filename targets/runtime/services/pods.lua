-- Executes the probes and the pre_stop of a service's pods, and says how much time they add to the limits of a run.
-- service_calls.lua runs this file for each service with the field `pod`, which pods.c has checked.
local service = ...
local pod = service.given.pod
local containers = { [0] = pod, table.unpack(pod.sidecars or {}) } -- by the numbers of their programs

local DEFAULTS = { delay = 0, interval = 10, timeout = 1, successes = 1, failures = 3, grace = 0 } -- as in pods.c
local STOP_GRACE, SIGNAL_GRACE = 30, 2 -- seconds: the default, and what a container gets at least after its signal
local REDIRECTS_MAX = 10 -- as for the kubelet
local FAILURES = { connect = "cannot connect", timeout = "timed out", lost = "lost its connection" }

-- Each of these returns why the action has failed, or nil.
local actions = {}

function actions.command(argv, node, program)
  local status, output, errors = process.run(argv, { node = node, program = program > 0 and program or nil })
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

local function run_action(name, node, program)
  local action = containers[program][name]
  for kind, run in pairs(actions) do
    if action[kind] then return run(action[kind], node, program) end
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
  local in_turn, start, stop = 0, 0, 0 -- init containers that keep running start in turn, and the others at once
  for program = 0, #containers do
    local one = containers[program]
    local startup = time_until(one.startup, "failures")
    in_turn = in_turn + (one.after_init and startup or 0)
    start = math.max(start, (one.after_init and 0 or startup) + time_until(one.readiness, "successes"))
    stop = math.max(stop, time_until(one.liveness, "failures"))
  end

  local total = pod.ordered and service.count * (own + in_turn + start) - own or in_turn + start
  if field ~= "recovery" then return total end
  local grace = service.given.stop_grace and 0 or STOP_GRACE -- service_calls.lua adds one that is stated
  return total + stop + grace + SIGNAL_GRACE
end

return { run_action = run_action, extra_time = extra_time }
