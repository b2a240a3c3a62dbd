-- Returns the text of a target file for Kubernetes manifests, or raises an error with a line for each refusal.
--
-- Each object that makes pods becomes a service. Below, such a `workload` has the object's `spec`, the `pod` and the
-- `metadata` of its template, the user's `own` settings for it, and its `fields` in the target file.
local core = ...
local findings = core.module "targets/translation/findings"
local target_text = core.module "targets/translation/target_text"
local containers = core.module "targets/kubernetes/containers"
local literal = core.module "base/lua/literal"
local objects = core.module "targets/kubernetes/objects"
local replicas_of = core.module "targets/kubernetes/replicas"
local routes = core.module "targets/kubernetes/routes"
local sources = core.module "targets/kubernetes/sources"
local values = core.module "targets/kubernetes/values"

local GRACE, GRACE_MAX = 30, 3600 -- the default of terminationGracePeriodSeconds, and harrow's limit
local RESTARTS = { Always = "always", OnFailure = "on-failure", Never = "no" }
local OWNERS = { Deployment = "replica-set", ReplicaSet = "replica-set", StatefulSet = "stateful-set",
  DaemonSet = "daemon-set", Job = "job", Pod = "none" }

local file = objects.settings
local settings = file.services or {}

-- Returns nil for an object without pods.
local function workload_of(object)
  local template = object.kind == "Pod" and object or (object.spec or {}).template
  if not (template and template.spec) then return nil end
  local own = settings[object.name] or {}
  local workload = { object = object, kind = object.kind, name = object.name, namespace = object.namespace, own = own,
    spec = object.spec, pod = template.spec, metadata = template.metadata or {},
    count = math.tointeger(own.count or "") or replicas_of(object) }
  if object.hooks.test and own.suite == nil then own.suite = true end
  workload.is_lasting = not (own.suite or own.once or object.kind == "Job" or next(object.hooks))
  return workload
end

local function list_workloads()
  local workloads, nodes, names = {}, 0, {}
  for _, object in ipairs(objects) do
    local workload = workload_of(object)
    if workload and workload.count > 0 then
      containers.read(workload)
      workloads[#workloads + 1], nodes = workload, nodes + workload.count
    end
    if workload then names[#names + 1], names[object.name] = object.name, true end
  end
  for name, own in pairs(settings) do
    if not names[name] and own.count ~= 0 then
      values.refuse(settings, name, "there is no such workload%s", core.did_you_mean(name, names))
    end
  end
  if nodes > core.nodes_max then
    findings.refuse("", "", "the workloads have %d pods together, and harrow runs at most %d; lower their `count` "
      .. "in %s", nodes, core.nodes_max, objects.settings_path)
  end
  findings.stop_if_refused()
  if not workloads[1] then error("it has no Deployment, StatefulSet, Job or Pod that would run", 0) end
  return workloads
end

-- The pods of a StatefulSet must have their real names, since they find each other by those.
local function name_services(workloads)
  local taken, used = {}, {}
  for _, workload in ipairs(workloads) do taken[workload.name] = true end
  for _, is_set in ipairs { true, false } do
    for _, workload in ipairs(workloads) do
      local name = workload.name
      if (workload.kind == "StatefulSet") == is_set then
        if is_set and (used[name] or #name > core.name_max) then
          values.refuse(workload.object.metadata, "name", "a StatefulSet needs a name of its own with at most %d "
            .. "characters; with Helm, choose a shorter name for the release", core.name_max)
        end
        workload.short_name = target_text.shorten(used[name] and name .. "." .. workload.kind:lower() or name, taken)
        used[name] = true
      end
    end
  end
end

-- Selectors find a pod by its labels, by its annotations, and by the name of its workload.
local function labels_of(workload)
  local labels = {}
  for key, value in pairs(workload.metadata.annotations or {}) do labels[key] = value end
  for key, value in pairs(workload.metadata.labels or {}) do labels[key] = value end
  labels["harrow/workload"] = workload.short_name ~= workload.name and workload.name or nil
  return labels
end

local function translate_names(workload)
  local pod, fields, hosts = workload.pod, workload.fields, {}
  for _, alias in ipairs(pod.hostAliases or {}) do
    for _, name in ipairs(alias.hostnames or {}) do hosts[name] = alias.ip end
  end
  fields.hosts, fields.labels = next(hosts) and hosts, labels_of(workload)
  fields.namespace = objects.name_namespaces and workload.namespace or nil
  if workload.kind == "StatefulSet" then
    fields.from_zero, fields.subdomain = true, workload.spec.serviceName
  else
    fields.hostname, fields.subdomain = pod.hostname ~= "" and pod.hostname or nil, pod.hostname and pod.subdomain
  end
  if fields.subdomain == "" then fields.subdomain = nil end
end

-- An exported Pod names its controller, although that may not be in the manifests.
local function owner_of(workload)
  local reference = workload.kind == "Pod" and (workload.object.metadata.ownerReferences or {})[1]
  local kind = reference and (values.text_at(reference, "kind") or "") or workload.kind
  if OWNERS[kind] then return OWNERS[kind] end
  findings.note("harrow assumes that its %s replaces the Pod %s as a StatefulSet would", kind, workload.name)
  return OWNERS.StatefulSet
end

local function translate_life(workload)
  local fields, grace = workload.fields, workload.pod.terminationGracePeriodSeconds or GRACE
  if grace > GRACE_MAX then findings.ignore("", "a terminationGracePeriodSeconds beyond one hour") end
  fields.stop_grace = math.max(0.001, math.min(grace, GRACE_MAX))
  fields.pod, fields.restart = containers.pod(workload), RESTARTS[workload.pod.restartPolicy]
  fields.pod.owner, fields.pod.ordered = owner_of(workload), workload.spec.podManagementPolicy == "OrderedReady" or nil
  fields.pod.share_processes = workload.pod.shareProcessNamespace or nil
  if workload.is_lasting or workload.own.suite then
    if workload.kind == "DaemonSet" then findings.note("the DaemonSet %s has one pod", workload.name) end
    return
  end

  -- Only a Job replaces a pod that has failed, and its pods never have the policy Always.
  local restarts = fields.restart == "on-failure" or fields.restart == "always" and workload.kind ~= "Job"
  fields.once, fields.restart, fields.pod.retries = true, restarts and "on-failure" or "no", workload.spec.backoffLimit
end

-- Helm runs the hooks of one stage by their weights, and then by their names. Tests come last.
local function order_hooks(workloads)
  local function stage(workload)
    local hooks, annotations = workload.object.hooks, workload.object.metadata.annotations or {}
    if workload.own.suite then return 3, 0, "" end
    if not next(hooks) then return 1, 0, "" end
    return hooks["pre-install"] and 0 or 2, tonumber(annotations["helm.sh/hook-weight"] or "") or 0, workload.name
  end
  local function precedes(a, b)
    local x, y = { stage(a) }, { stage(b) }
    for i = 1, #x do
      if x[i] ~= y[i] then return x[i] < y[i] end
    end
  end
  for _, workload in ipairs(workloads) do
    local after = {}
    for _, other in ipairs(workloads) do
      local waits = workload.own.suite or next(other.object.hooks) -- Helm itself waits for no ordinary pod
      after[other.short_name] = precedes(other, workload) and (waits and "ready" or "started") or nil
    end
    workload.fields.after = next(after) and after
  end
end

local function words_at(image, key) return type(image[key]) == "table" and image[key] or {} end

-- A suite needs its whole command, because harrow runs that beside the node's own process.
local function translate_suite(workload, node, image)
  local args = node.args or words_at(image, "Cmd")
  local command = node.argv or table.move(args, 1, #args, #words_at(image, "Entrypoint") + 1,
    words_at(image, "Entrypoint"))
  for i, word in ipairs(command) do
    command[i] = word:gsub("<pod:(%l+)>", { name = workload.short_name, node = workload.short_name })
    if command[i]:find("<pod:") then values.refuse(workload.main, "command", "a suite cannot use its own address") end
  end
  workload.fields.command, node.argv, node.args = command, nil, nil
end

-- Returns the containers as a list for the function `node`, or nil if there are none.
local function with_images(workload, list)
  local nodes = {}
  for i, container in ipairs(list) do
    local node, name, image = workload.nodes[container], containers.load_image(container)
    node.name, node.image = list == workload.init and container.name or containers.program_name(container), name
    node.user, nodes[i] = image and containers.user(workload, container, image), node
  end
  return nodes[1] and nodes
end

local function add_images(workload)
  local node = workload.nodes[workload.main]
  local name, image = containers.load_image(workload.main, workload.own.image and tostring(workload.own.image))
  node.init, node.sidecars = with_images(workload, workload.init), with_images(workload, workload.sidecars)
  if not image then return end

  node.user, workload.fields.image = containers.user(workload, workload.main, image), name
  if workload.own.suite then translate_suite(workload, node, image) end
  workload.fields.node = literal.code('require("lib.pod").node', node)
end

local workloads = list_workloads()
name_services(workloads)
file.routes = routes.of(workloads)
for _, workload in ipairs(workloads) do
  workload.fields, workload.nodes = { count = workload.count }, {}
  workload.links = routes.variables(file.routes, workload)
  translate_names(workload)
  translate_life(workload)
  for _, container in ipairs(workload.containers) do
    workload.nodes[container] = containers.describe(workload, container)
  end
  -- Such a claim is attached to one machine at a time, so the new pod cannot start until the old one is gone.
  local pod = workload.fields.pod
  if workload.holds_claim and pod.owner == OWNERS.ReplicaSet then pod.owner = OWNERS.DaemonSet end
end
order_hooks(workloads)
findings.stop_if_refused() -- before the images, which may take minutes to fetch

local with_target = {}
file.services = {}
for _, workload in ipairs(workloads) do
  add_images(workload)
  workload.fields.stock = not (workload.own.coverage or file.coverage) or nil
  for key, value in pairs(workload.own) do
    if key == "pod" and type(value) == "table" then -- the probes and sidecars of the manifest stay
      for name, option in pairs(value) do workload.fields.pod[name] = option end
    else
      workload.fields[key] = value
    end
  end
  with_target[#with_target + 1] = workload.own.target and workload.fields or nil
  file.services[workload.short_name] = workload.fields
end
findings.stop_if_refused()
-- The user has named a shipped target to get its client.
if #with_target == 1 and with_target[1].serves == nil then with_target[1].serves = true end

target_text.add_secrets(file, sources.all_secrets())
file.doc, file.without = file.doc or "the workloads of Kubernetes manifests", nil
if file.uses_names == nil then file.uses_names = true end
file.warnings = findings.warnings()
return target_text.of(file, "Kubernetes manifests")
