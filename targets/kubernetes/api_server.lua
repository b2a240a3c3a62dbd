-- Finds the workloads that need the API server, which harrow does not have. A chart binds a role to a service account
-- because its pods use that role. An `object` is as in files.lua.
local core = ...
local findings = core.module "targets/translation/findings"
local files = core.module "targets/kubernetes/files"
local values = core.module "targets/kubernetes/values"
local text_at = values.text_at
local api_server = {}

local RESOURCES = { ConfigMap = "configmaps", Secret = "secrets" }
-- A cluster puts these into each namespace, and an exported Pod mounts them beside its token.
local CERTIFICATES = { ["kube-root-ca.crt"] = true, ["openshift-service-ca.crt"] = true }

local roles, accounts, bound, creatable = {}, {}, {}, {} -- `bound` has the subjects and bindings by account name
for _, object in ipairs(files.objects) do
  if object.kind == "Role" or object.kind == "ClusterRole" then roles[object.kind .. "/" .. object.name] = object end
  if object.kind == "ServiceAccount" then accounts[object.name] = object end
  local is_binding = object.kind == "RoleBinding" or object.kind == "ClusterRoleBinding"
  for _, subject in ipairs(is_binding and object.root.by_key.subjects or {}) do
    local name = text_at(subject, "kind") == "ServiceAccount" and text_at(subject, "name")
    if name then
      bound[name] = bound[name] or {}
      table.insert(bound[name], { namespace = text_at(subject, "namespace"), role = object.root.by_key.roleRef })
    end
  end
end

local function set_of(list)
  local set = {}
  for _, item in ipairs(list or {}) do set[item.value or ""] = true end
  return set
end

-- Returns whether the role permits any request, and records what it may create. The verb `use` only admits a pod under
-- a security policy. A role that is not in the manifests is one of the cluster's own, such as `view`.
local function apply_role(reference)
  local role, permits = roles[("%s/%s"):format(text_at(reference, "kind"), text_at(reference, "name"))], false
  if not role or role.root.by_key.aggregationRule then return true end
  for _, rule in ipairs(role.root.by_key.rules or {}) do
    local verbs, resources = set_of(rule.by_key.verbs), set_of(rule.by_key.resources)
    for kind, resource in pairs((verbs.create or verbs["*"]) and RESOURCES or {}) do
      creatable[kind] = creatable[kind] or resources[resource] or resources["*"]
    end
    verbs.use = nil
    permits = permits or next(verbs) ~= nil
  end
  return permits
end

-- The pod's own setting for the token overrides that of its account.
local function is_client(object, pod)
  local name = text_at(pod, "serviceAccountName") or text_at(pod, "serviceAccount") or ""
  if name == "" then name = "default" end
  local mounts = text_at(pod, "automountServiceAccountToken")
    or accounts[name] and text_at(accounts[name].root, "automountServiceAccountToken")
  local permits = false
  for _, binding in ipairs((mounts or ""):lower() ~= "false" and bound[name] or {}) do
    local is_elsewhere = binding.namespace and object.namespace and binding.namespace ~= object.namespace
    permits = not is_elsewhere and apply_role(binding.role) or permits
  end
  return permits
end

-- Warns of those among the objects that need the API server.
function api_server.find_clients(objects)
  local names = {}
  for _, object in ipairs(objects) do
    local pod = values.pod_spec(object.root)
    names[#names + 1] = pod and is_client(object, pod) and object.name or nil
  end
  if names[1] then
    findings.note("harrow has no API server, but these workloads have a role for it, and may fail without it: %s",
      table.concat(names, ", "))
  end
end

-- Returns whether a ConfigMap or a Secret that the manifests lack would appear in a cluster. It is then empty.
function api_server.would_provide(kind, name)
  if kind == "ConfigMap" and CERTIFICATES[name] then return true end
  if creatable[kind] then
    findings.note("the %s %s is empty: the manifests lack it, and a pod cannot create it without the API server", kind,
      name)
  end
  return creatable[kind]
end

return api_server
