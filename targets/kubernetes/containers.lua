-- Translates the containers of a pod: their programs, variables, users, images and probes.
local core = ...
local findings = core.module "targets/translation/findings"
local fields = core.module "targets/kubernetes/fields"
local objects = core.module "targets/kubernetes/objects"
local sources = core.module "targets/kubernetes/sources"
local values = core.module "targets/kubernetes/values"
local volumes = core.module "targets/kubernetes/volumes"
local containers = {}

local SIDECARS_MAX, NAME_MAX = 8, 31 -- as for the programs of any node

local function append(list, more) return table.move(more or {}, 1, #(more or {}), #list + 1, list) end
local function unless_empty(value) return value ~= "" and (type(value) ~= "table" or value[1]) and value or nil end

local function how_to_leave_out(workload, container)
  return ("to leave one out, write `x-harrow: { services: { %s: { without: [%s] } } }` in %s")
    :format(workload.name, container.name, objects.settings_path)
end

local function add(workload, container, is_init)
  if not container then return end
  if container.restartPolicy and not is_init then
    values.refuse(container, "restartPolicy", "harrow supports this only in an init container")
  end
  table.insert(workload.containers, container)
  if is_init and not container.restartPolicy then
    table.insert(workload.init, container)
  elseif is_init or workload.main then
    container.after_init = is_init and #workload.init or nil
    table.insert(workload.sidecars, container)
    if workload.own.suite and not is_init then
      values.refuse(container, nil, "a suite has one command; %s", how_to_leave_out(workload, container))
    end
  else
    workload.main = container
  end
end

-- Returns the name of the container's program. Experiments shorten it in the same way.
function containers.program_name(container) return (container.name:sub(1, NAME_MAX):gsub("[^%w_]", "-")) end

-- Sets these fields of the workload, without the containers that the user leaves out: `containers` has all, `init` the
-- init containers that must complete, `main` the first of the others, and `sidecars` the rest.
function containers.read(workload)
  local without = {}
  for _, name in ipairs(workload.own.without or {}) do without[name] = "unknown" end
  workload.containers, workload.init, workload.sidecars, workload.own.without = {}, {}, {}, nil

  for _, key in ipairs { "initContainers", "containers" } do
    for _, field in ipairs(workload.pod[key] or {}) do
      local name = values.text_at(field, "name") or ""
      if without[name] then
        without[name] = "found"
        findings.note("harrow leaves out the container %s of %s", name, workload.name)
      else
        add(workload, values.read(fields.container, field), key == "initContainers")
      end
    end
  end

  if not workload.main then values.refuse(workload.pod, "containers", "none is left to run") end
  for name, state in pairs(without) do
    if state == "unknown" then values.refuse(workload.own, "without", "the pod has no container %s", name) end
  end
  if #workload.sidecars > SIDECARS_MAX then
    values.refuse(workload.pod, "containers", "harrow runs at most %d containers of a pod at once; %s",
      SIDECARS_MAX + 1, how_to_leave_out(workload, workload.sidecars[#workload.sidecars]))
  end
end

-- Replaces $(NAME) if there is such a variable. $$ stands for $, so $$(NAME) gives $(NAME).
local function expand(text, variables)
  local parts, at, last = {}, 1, text:match("^.*()%)") or 0 -- without `last`, each $( could search the whole text
  while true do
    local dollar = text:find("$", at, true)
    if not dollar then return table.concat(parts) .. text:sub(at) end
    local token = text:match("^%$%$", dollar) or dollar < last and text:match("^%$%([^)]*%)", dollar) or "$"
    parts[#parts + 1] = text:sub(at, dollar - 1) .. (#token <= 2 and "$" or variables[token:sub(3, -2)] or token)
    at = dollar + #token
  end
end

local function expand_all(words, variables)
  local expanded = {}
  for i, word in ipairs(words or {}) do expanded[i] = expand(word, variables) end
  return unless_empty(expanded)
end

-- `env` overrides `envFrom`, which overrides the variables of Services. A value can refer to those before it.
local function variables_of(workload, container)
  local variables = {}
  for name, value in pairs(workload.links) do variables[name] = value end
  for _, from in ipairs(container.envFrom or {}) do
    local reference = from.secretRef or from.configMapRef
    local data = reference and sources.data(workload, from.secretRef and "Secret" or "ConfigMap", reference)
    for key, value in pairs(data or {}) do variables[(from.prefix or "") .. key] = sources.as_text(from, key, value) end
  end
  for _, variable in ipairs(container.env or {}) do
    local from = variable.valueFrom and next(variable.valueFrom) and variable.valueFrom
    if from then
      variables[variable.name] = sources.value(workload, container, from) or variables[variable.name]
    else
      variables[variable.name] = expand(variable.value or "", variables)
    end
  end
  return variables
end

-- Returns the container as a function `node` returns it.
function containers.describe(workload, container)
  local env, pod = variables_of(workload, container), workload.pod.securityContext or {}
  local command, args = expand_all(container.command, env), expand_all(container.args, env)
  if next(container.resources or {}) then findings.ignore("", "resources") end
  return { argv = command and append(command, args), args = not command and args or nil, env = env,
    directory = unless_empty(container.workingDir) or ".", -- that of the image
    groups = unless_empty(append({ pod.fsGroup }, pod.supplementalGroups)),
    mounts = volumes.mounts(workload, container, function(text) return expand(text, env) end),
    stdin_open = container.stdin or nil, stop_signal = (container.lifecycle or {}).stopSignal }
end

-- Loads the container's image. Returns its name for the target file, and its configuration.
function containers.load_image(container, own_image)
  local name = own_image or container.image
  local path = own_image and (name:find("^/") and name or core.folder .. "/" .. name)
  local is_file = path and core.file_type(path)
  -- With a tag, the image redis cannot be mistaken for a folder of that name.
  if not (own_image or name:find(":[^/]*$")) then name = name .. ":latest" end
  if container.imagePullPolicy == "Always" then findings.ignore("", "imagePullPolicy") end
  local config, why = core.image(is_file and path or name, container.imagePullPolicy ~= "Never")
  if not config then values.refuse(container, "image", "%s", why) end
  return name, config and json.decode(config)
end

-- The container's settings override the pod's, which override the image's.
function containers.user(workload, container, image)
  local function setting(key)
    local own = (container.securityContext or {})[key]
    if own == nil then return (workload.pod.securityContext or {})[key] end
    return own
  end
  local user, group = setting "runAsUser", setting "runAsGroup"
  local name = tostring(user or type(image.User) == "string" and image.User:match("^[^:]+") or 0)
  if setting "runAsNonRoot" and not name:find("^[1-9]%d*$") then
    values.refuse(container, "securityContext", "with runAsNonRoot, Kubernetes does not start it as the user %s; set "
      .. "runAsUser", name)
  end
  return group and name .. ":" .. group or user
end

-- Returns the number of a port that is given by its number or its name, or nil.
function containers.port(container, text, protocol)
  if text:find("^%d+$") then return tonumber(text) end
  for _, port in ipairs(container.ports or {}) do
    if port.name == text and port.protocol == protocol then return port.containerPort end
  end
end

local function action_of(container, given, variables)
  if given.exec then return { command = expand_all(given.exec.command, variables) } end
  if given.sleep then return { sleep = given.sleep.seconds } end
  local request = given.httpGet or given.tcpSocket or given.grpc
  if not request then return values.refuse(given, nil, "it needs exec, httpGet or tcpSocket") end
  local port = containers.port(container, request.port, "TCP")
    or values.refuse(request, "port", "the container has no port %s", request.port)
  if given.grpc then findings.note("a probe with grpc only checks that the port accepts a connection") end
  if not given.httpGet then return { tcp = port } end

  local headers = {}
  for _, header in ipairs(request.httpHeaders or {}) do headers[header.name] = header.value or "" end
  return { http = { port = port, path = (request.path or ""):gsub("^/?", "/", 1), scheme = request.scheme:lower(),
    headers = next(headers) and headers } }
end

local function life_of(container)
  local life, constants = { name = containers.program_name(container), after_init = container.after_init }, {}
  -- The kubelet replaces only variables with a literal value in the command of a probe, and none in that of a hook.
  for _, variable in ipairs(container.env or {}) do constants[variable.name] = variable.value or "" end
  for _, name in ipairs { "startup", "readiness", "liveness" } do
    local given = container[name .. "Probe"]
    local probe = given and action_of(container, given, constants)
    if probe then
      probe.delay, probe.interval, probe.timeout = given.initialDelaySeconds, given.periodSeconds, given.timeoutSeconds
      probe.successes, probe.failures = given.successThreshold, given.failureThreshold
      probe.grace, life[name] = given.terminationGracePeriodSeconds, probe
    end
  end

  local hook = (container.lifecycle or {}).preStop
  life.pre_stop = hook and (hook.exec and { command = hook.exec.command } or action_of(container, hook))
  return life
end

-- Returns the part of the service's field `pod` that describes its containers.
function containers.pod(workload)
  local pod, sidecars = life_of(workload.main), {}
  for i, container in ipairs(workload.sidecars) do sidecars[i] = life_of(container) end
  pod.sidecars = unless_empty(sidecars)
  return pod
end

return containers
