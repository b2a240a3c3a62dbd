-- The two ways in which both tools stop a pod: they delete it, or they kill its container. Each function sets the
-- times of the step, and returns its fault. `grace` is in seconds, and 0 means SIGKILL.
local core = ...
local services = core.import("nemesis/services.lua")
local source = core.import("harness/script/experiments/source.lua")
local kills = {}

local RESTART = 1 -- seconds for which a pod stays down; Kubernetes promises no time
local POD_GRACE = 30 -- seconds; the default of Kubernetes
local KEPT = "with its disk and, as behind a Service, its address; process.move gives it a new one"

local function has_pods()
  for _, service in ipairs(core.services() or {}) do
    if service.pod then return true end
  end
end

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

-- The grace period is only an upper limit. A step with one does not wait for its nodes, so `lingers` tells for how
-- long they may be down after it.
local function stop(field, step, grace, longest, options)
  local kept = has_pods() and "" or ", " .. KEPT -- a real pod keeps what it would keep in Kubernetes
  if grace == 0 then
    step.lasts = RESTART
    field:note("the node restarts after %d s%s", RESTART, kept)
    return source.call("process.kill", source.nodes, next(options) and options or nil)
  end
  step.lasts, step.after_exit, step.lingers, options.grace = 0, RESTART, longest + RESTART, grace
  field:note("a node that outlasts its grace period gets SIGKILL. It restarts %d s after its exit%s", RESTART, kept)
  return source.call("process.terminate", source.nodes, options)
end

-- Without `grace`, the pod's own applies.
function kills.delete_pod(field, step, grace)
  local longest = grace
  if not grace then grace, longest = own_grace() end
  return stop(field, step, grace, longest, { delete = has_pods() })
end

function kills.kill_container(field, step, grace) return stop(field, step, grace, grace, {}) end

return kills
