-- The ways in which both tools stop a pod: they delete it, kill its containers, or make them idle. Each function sets
-- the times of the step, and returns its fault. `grace` is in seconds, and 0 means that it has none.
local core = ...
local containers = core.import("harness/script/experiments/containers.lua")
local services = core.import("nemesis/services.lua")
local source = core.import("harness/script/experiments/source.lua")
local kills = {}

local RESTART = 1 -- seconds for which a deleted pod stays down; Kubernetes promises no time
local POD_GRACE = 30 -- seconds; the default of Kubernetes
local FORCED, SIGNAL_GRACE = 0.001, 3 -- seconds: the `grace` of a forced deletion, and how long a pod may outlast one
local KEPT = "with its disk and, as behind a Service, its address; process.move gives it a new one"

-- Returns the grace period of the step's node, and the longest of any node.
local function own_grace()
  local by_node, shortest, longest = {}, math.huge, 0
  for _, node in ipairs(core.services() and services.lasting_nodes() or {}) do
    local stated = services.of_node(node).stop_grace
    by_node[node] = stated > 0 and stated or POD_GRACE
    shortest, longest = math.min(shortest, by_node[node]), math.max(longest, by_node[node])
  end
  if not next(by_node) then return POD_GRACE, POD_GRACE end
  return shortest == longest and longest or source.code("(" .. source.map(by_node).code .. ")[nodes[1]]"), longest
end

local function call(grace, options)
  options.grace = grace ~= 0 and grace or nil
  return source.call(options.grace and "process.terminate" or "process.kill", source.nodes,
    next(options) and options or nil)
end

-- The grace period is only an upper limit. A step with one does not wait for its nodes, so `lingers` tells for how
-- long they may be down after it.
local function stop_node(field, step, grace, longest)
  if grace == 0 then
    step.lasts = RESTART
    field:note("the node restarts after %d s, %s", RESTART, KEPT)
  else
    step.lasts, step.after_exit, step.lingers = 0, RESTART, longest + RESTART
    field:note("a node that outlasts its grace period gets SIGKILL. It restarts %d s after its exit, %s", RESTART, KEPT)
  end
  return call(grace, {})
end

-- Without `grace`, the pod's own applies. Even a forced deletion sends the stop signal
-- (controllers/chaosimpl/podchaos/podkill/impl.go in Chaos Mesh only asks the API server).
function kills.delete_pod(field, step, grace)
  local longest = grace
  if not grace then grace, longest = own_grace() end
  if not source.has_pods() then return stop_node(field, step, grace, longest) end

  step.lasts, step.after_exit, step.lingers = 0, RESTART, math.max(longest, SIGNAL_GRACE) + RESTART
  return call(grace == 0 and FORCED or grace, { delete = true })
end

-- The kubelet restarts the containers, after their back-off. `names` is the field that lists them.
function kills.kill_container(names, field, step, grace)
  local fault = containers.each(names, step, function(program) return call(grace, { program = program }) end)
  if not source.has_pods() then return stop_node(field, step, grace, grace) end

  step.lasts, step.after_exit, step.lingers = 0, 0, grace + RESTART
  return fault
end

-- Chaos Mesh changes the images (controllers/chaosimpl/podchaos/podfailure/impl.go), so the kubelet stops the
-- containers as usual.
function kills.fail_pod()
  if not source.has_pods() then return call(0, {}) end
  return source.call("process.terminate", source.nodes, { idle = true })
end

return kills
