-- An export of a live cluster, as from `kubectl get all -o yaml`, has what the user wrote, and also what the cluster
-- has made from that. This file tells the two apart. An `object` is as in files.lua.
local core = ...
local findings = core.module "targets/translation/findings"
local files = core.module "targets/kubernetes/files"
local values = core.module "targets/kubernetes/values"
local field_at, text_at = values.field_at, values.text_at
local exports = {}

-- What an operator's custom resource owns must run by itself, since harrow has no operator to make it again.
local CONTROLLERS = { CronJob = true, DaemonSet = true, Deployment = true, Job = true, ReplicaSet = true,
  StatefulSet = true }
-- The cluster's own records. The pods need none of them.
local RECORDS = { ControllerRevision = true, Event = true, Lease = true, Node = true, PodMetrics = true }

local function key_of(object, kind, name) return ("%s/%s/%s"):format(kind, object.namespace or "", name) end
local by_name = {}
for _, object in ipairs(files.objects) do by_name[key_of(object, object.kind, object.name)] = object end
local function beside(object, kind, name) return by_name[key_of(object, kind, name)] end

-- The export may lack the ReplicaSet between a Deployment and its pod. That is named DEPLOYMENT-HASH, and the pod has
-- the hash as a label (pkg/controller/deployment/sync.go).
local function is_owned(object)
  local hash = text_at(object.root, "metadata", "labels", "pod-template-hash")
  for _, owner in ipairs(field_at(object.root, "metadata", "ownerReferences") or {}) do
    local kind, name = text_at(owner, "kind"), text_at(owner, "name") or ""
    if CONTROLLERS[kind] and beside(object, kind, name) then return true end
    if kind == "ReplicaSet" and hash and beside(object, "Deployment", name:sub(1, -#hash - 2)) then return true end
  end
  return false
end

local function has_selector(service) return (field_at(service.root, "spec", "selector") or {})[1] ~= nil end

local function is_api_server(service)
  return service.name == "kubernetes" and (service.namespace or "default") == "default" and not has_selector(service)
end

-- Returns whether the cluster has made the object by itself, so that it must not count a second time.
function exports.is_derived(object)
  if object.kind == "Endpoints" or object.kind == "EndpointSlice" then -- those of other Services are the user's
    local name = text_at(object.root, "metadata", "labels", "kubernetes.io/service-name") or object.name
    local service = beside(object, "Service", name)
    return service and has_selector(service) or name == "kubernetes"
  end
  if object.kind == "Service" then return is_api_server(object) end
  return RECORDS[object.kind] or values.pod_spec(object.root) and is_owned(object)
end

local function has_condition(object, type)
  for _, condition in ipairs(field_at(object.root, "status", "conditions") or {}) do
    if text_at(condition, "type") == type and text_at(condition, "status") == "True" then return true end
  end
  return false
end

-- Returns why a workload no longer runs in its cluster, or nil. A hook runs again with each installation.
function exports.why_ended(object, is_hook)
  local phase = object.kind == "Pod" and not is_hook and text_at(object.root, "status", "phase")
  if not values.pod_spec(object.root) then return nil end
  if text_at(object.root, "metadata", "deletionTimestamp") then return "it is being deleted" end
  if phase == "Failed" or object.kind == "Job" and has_condition(object, "Failed") then return "it has failed" end
  return phase == "Succeeded" and "it has completed" or nil
end

-- Says where an object that harrow runs differs from the one in its cluster.
function exports.note_differences(object)
  if object.kind == "Job" and has_condition(object, "Complete") then
    findings.note("the Job %s has completed, but runs again, because each run begins with empty volumes", object.name)
  end
end

return exports
