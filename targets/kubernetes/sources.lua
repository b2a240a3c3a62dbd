-- The values that a container gets from other objects and from the downward API, for its variables and its files.
-- A `workload` is as in translate.lua. targets/shipped/lib/pod.lua replaces <pod:name> and the like for each pod.
local core = ...
local findings = core.module "targets/translation/findings"
local files = core.module "targets/kubernetes/files"
local objects = core.module "targets/kubernetes/objects"
local values = core.module "targets/kubernetes/values"
local sources = {}
local secrets = {} -- the values of the Secrets that containers refer to, by NAME/KEY

local MACHINE = { cpu = "2", memory = "4Gi", ["ephemeral-storage"] = "16Gi" } -- for a container without limits
local UNUSED_BYTES_MAX = 256 << 10 -- of all Secrets that no pod uses; they become a part of the target file

local function add_secret(namespace, name, key, text)
  local label = name .. "/" .. key
  if (secrets[label] or text) ~= text then label = namespace .. "/" .. label end
  if not text:find("%z") then secrets[label] = secrets[label] or text end -- no container gets a binary value
end

-- Returns the keys and values of a ConfigMap or a Secret. If there is none, `reference` must be optional.
function sources.data(workload, kind, reference)
  local name, data = reference.name or reference.secretName, {}
  local object = objects.find(kind, workload.namespace, name)
  if not object then
    if reference.optional or objects.would_provide(kind, name) then return nil end
    values.refuse(reference, "name", "the manifests have no %s %s", kind, name)
    return nil
  end

  local encoded = kind == "Secret" and object.data or object.binaryData or {}
  for key, text in pairs(encoded) do
    data[key] = base64.decode((text:gsub("[\r\n]", ""))) or values.refuse(encoded, key, "expected base64")
  end
  for key, text in pairs(object.stringData or kind == "ConfigMap" and object.data or {}) do data[key] = text end
  for key, text in pairs(kind == "Secret" and data or {}) do add_secret(workload.namespace, name, key, text) end
  return data
end

-- Returns the values of all Secrets. One that no pod refers to may still have the password that a pod has in a plain
-- variable or in a ConfigMap. Helm's records of releases are large, and no program has them.
function sources.all_secrets()
  local room = UNUSED_BYTES_MAX
  for _, object in ipairs(files.objects) do
    local counts = object.kind == "Secret" and values.text_at(object.root, "type") ~= "helm.sh/release.v1"
    for _, part in ipairs(counts and { "data", "stringData" } or {}) do
      for _, field in ipairs(values.field_at(object.root, part) or {}) do
        local text = field.key and field.value or ""
        text = part == "data" and base64.decode((text:gsub("[\r\n]", ""))) or text
        local is_new = secrets[("%s/%s"):format(object.name, field.key)] ~= text and core.can_mask(text)
        if is_new and #text > room then
          findings.note("harrow does not mask the Secret %s, which is large and which no pod uses", object.name)
        elseif is_new then
          room = room - #text
          add_secret(object.namespace or "default", object.name, field.key, text)
        end
      end
    end
  end
  return secrets
end

-- Returns the value, unless it has a NUL.
function sources.as_text(reference, key, value)
  if not value:find("%z") then return value end
  values.refuse(reference, nil, "the value of %s is binary, and harrow passes on only text", key)
end

local function lines_of(map)
  local lines = {}
  for key, value in pairs(map or {}) do lines[#lines + 1] = key .. "=" .. json.encode(value) end
  return table.concat(lines, "\n")
end

local function labels_of(workload)
  local labels = {}
  for key, value in pairs(workload.metadata.labels or {}) do labels[key] = value end
  if workload.kind == "StatefulSet" then
    labels["statefulset.kubernetes.io/pod-name"], labels["apps.kubernetes.io/pod-index"] = "<pod:name>", "<pod:index>"
  end
  return labels
end

local function pod_field(workload, reference)
  local path, labels, annotations = reference.fieldPath, labels_of(workload), workload.metadata.annotations or {}
  local which, key = path:match("^metadata%.(%a+)%['(.*)'%]$")
  if which == "labels" then return labels[key] or "" end
  if which == "annotations" then return annotations[key] or "" end

  local known = { ["metadata.name"] = "<pod:name>", ["metadata.namespace"] = workload.namespace,
    ["metadata.uid"] = "<pod:uid>",
    ["metadata.labels"] = lines_of(labels), ["metadata.annotations"] = lines_of(annotations),
    ["spec.serviceAccountName"] = workload.pod.serviceAccountName or workload.pod.serviceAccount or "default",
    ["status.podIP"] = "<pod:address>", ["status.podIPs"] = "<pod:address>",
    ["spec.nodeName"] = "<pod:node>", ["status.hostIP"] = "<pod:address>", ["status.hostIPs"] = "<pod:address>" }
  if path == "spec.nodeName" or path:find("^status%.host") then
    findings.note("each pod is its own machine, so %s names the pod itself", path)
  end
  return known[path] or values.refuse(reference, "fieldPath", "the downward API has no field %s", path)
end

local SUFFIXES = { [""] = 1, m = 1e-3, k = 1e3, M = 1e6, G = 1e9, T = 1e12, Ki = 2 ^ 10, Mi = 2 ^ 20, Gi = 2 ^ 30,
  Ti = 2 ^ 40 }

local function quantity(text)
  local amount, suffix = text:match("^(.-)(%a*)$")
  return tonumber(amount) and SUFFIXES[suffix] and tonumber(amount) * SUFFIXES[suffix]
end

-- A request that is not set is the limit, or else 0. A limit that is not set is what the machine has.
local function resource_field(workload, container, reference)
  for _, other in ipairs(workload.containers) do
    if other.name == reference.containerName then container = other end
  end
  local which, resource = reference.resource:match("^(%a+)%.(.*)")
  if not (MACHINE[resource] and (which == "limits" or which == "requests")) then
    return values.refuse(reference, "resource", "harrow knows only the limits and requests of cpu, memory and storage")
  end
  local given = container.resources or {}
  local text = (given[which] or {})[resource] or (given.limits or {})[resource] or which == "requests" and "0"
  if not text then findings.note("a container without a limit of %s is told %s", resource, MACHINE[resource]) end

  local amount, divisor = quantity(text or MACHINE[resource]), quantity(reference.divisor or "1")
  if not (amount and divisor) then return values.refuse(reference, nil, "expected quantities such as 500m or 1Gi") end
  return ("%.0f"):format(math.ceil(amount / (divisor > 0 and divisor or 1) - 1e-9))
end

-- Returns the value of a `valueFrom`, or of an item of a downwardAPI volume. It is nil for a missing optional key.
function sources.value(workload, container, from)
  if from.fieldRef then return pod_field(workload, from.fieldRef) end
  if from.resourceFieldRef then return resource_field(workload, container, from.resourceFieldRef) end
  local reference = from.secretKeyRef or from.configMapKeyRef
  if not reference then return values.refuse(from, nil, "it names no source") end
  local data = sources.data(workload, from.secretKeyRef and "Secret" or "ConfigMap", reference)
  if data and data[reference.key] then return sources.as_text(reference, reference.key, data[reference.key]) end
  if data and not reference.optional then
    values.refuse(reference, "key", "%s has no key %s", reference.name, reference.key)
  end
end

return sources
