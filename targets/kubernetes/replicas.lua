-- Returns a function that gives the number of pods of a workload's object.
--
-- Before it looks at any metric, a HorizontalPodAutoscaler moves `replicas` into its range. It leaves a workload with 0
-- replicas alone (reconcileAutoscaler in pkg/controller/podautoscaler/horizontal.go of Kubernetes).
local core = ...
local findings = core.module "targets/translation/findings"
local objects = core.module "targets/kubernetes/objects"

local function key_of(namespace, named) return ("%s/%s/%s"):format(namespace, named.kind, named.name) end

local ranges = {}
for _, object in ipairs(objects) do
  local spec = object.kind == "HorizontalPodAutoscaler" and object.spec
  if spec and spec.scaleTargetRef then ranges[key_of(object.namespace, spec.scaleTargetRef)] = spec end
end

return function(object)
  local count, range = object.spec.replicas or 1, ranges[key_of(object.namespace, object)]
  if not range or count == 0 then return count end
  count = math.min(math.max(count, range.minReplicas), range.maxReplicas or math.maxinteger)
  findings.note("%s keeps %d pod%s, because its HorizontalPodAutoscaler gets no metrics", object.name, count,
    count == 1 and "" or "s")
  return count
end
