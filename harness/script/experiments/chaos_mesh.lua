-- The faults of Chaos Mesh, with one row for each kind and action. A row gets the field `spec` and the step, which has
-- its nodes already, and returns the fault. The meanings and defaults are those of the API v1alpha1.
local core = ...
local containers = core.import("harness/script/experiments/containers.lua")
local io_chaos = core.import("harness/script/experiments/io_chaos.lua")
local kills = core.import("harness/script/experiments/kills.lua")
local omissions = core.import("harness/script/experiments/omissions.lua")
local selectors = core.import("harness/script/experiments/selectors.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")
local call, nodes, peers = source.call, source.nodes, source.peers

local OFFSET_MAX = 31 * 365 * 86400 -- seconds that a clock can be wrong
local ANY_PHASE = "harrow selects nodes whether they are running or not"

local operators = {
  In = { "label", has_values = true }, NotIn = { "without_label", has_values = true },
  Exists = { "label" }, DoesNotExist = { "without_label" },
}

-- Nodes are usually running, so only a selector that excludes those would choose other pods.
local function check_phases(field, phases)
  if not phases[1] or core.contains(phases, "Running") then return field:note(ANY_PHASE) end
  omissions.add(field, "harrow cannot select only the pods that are not running; select them by labels")
end

local function select_pods(selector)
  local selection, pods, namespaces = selectors.all(selector), {}, {}
  for _, namespace in selector:get("pods"):each("map") do
    for _, name in ipairs(namespace:texts()) do pods[#pods + 1], namespaces[#pods + 1] = name, namespace.key end
  end
  if pods[1] then
    selection:named(selector:get("pods"), "pod", pods, namespaces)
    for _, other in ipairs(selector) do
      if other.key ~= "pods" then selector:note_keys(other.key, "`pods` overrides this, as in Chaos Mesh") end
    end
    return selection:who()
  end

  selector:refuse_keys("nodes nodeSelectors", "a run has no Kubernetes nodes; select by labels")
  check_phases(selector:get("podPhaseSelectors"), selector:get("podPhaseSelectors"):texts())
  selection:namespaces(selector:get("namespaces"), selector:get("namespaces"):texts())
  for _, key in ipairs { "labelSelectors", "annotationSelectors" } do
    for _, label in selector:get(key):each("map") do selection:label(label, label.key, { label:text() }) end
  end
  local fields = selector:get("fieldSelectors")
  local name, namespace = fields:get("metadata.name"), fields:get("metadata.namespace")
  if name.given then selection:named(name, "pod", { name:text() }) end
  if namespace.given then selection:namespaces(namespace, { namespace:text() }) end
  check_phases(fields:get("status.phase"), { fields:get("status.phase"):text("Running") })
  for _, term in selector:get("expressionSelectors"):each("list") do
    local operator = term:get("operator"):choice(operators)
    local values = operator.has_values and term:get("values"):required():texts()
    selection[operator[1]](selection, term, term:get("key"):text(), values)
  end
  return selection:who()
end

local modes = {
  one = function() return { count = 1 } end,
  all = function() return {} end,
  fixed = function(value) return { count = value:integer(1, 1000000) } end,
  ["fixed-percent"] = function(value) return { percent = value:integer(1, 100) } end,
  ["random-max-percent"] = function(value) return { up_to_percent = value:integer(1, 100) } end,
}

local function sample_of(spec)
  local mode, value, selector = spec:get("mode"), spec:get("value"), spec:get("selector")
  local sample = mode:attempt(function() return mode:choice(modes)(value) end) or {}
  sample.who = selector:attempt(function() return select_pods(selector:required()) end) or "all"
  return sample
end

-- Older versions have only containerName.
local function container_names(spec)
  return spec:get(spec:get("containerName").given and "containerName" or "containerNames")
end

-- A kill happens once, whatever the duration is.
local function pod_kill(spec, step)
  return kills.delete_pod(spec:get("action"), step, spec:get("gracePeriod"):integer(0, units.DELAY_MAX, 0))
end

local function container_kill(spec, step)
  local grace = spec:get("gracePeriod")
  if grace:integer(0, units.DELAY_MAX, 0) > 0 then grace:note("it applies only to pod-kill, as in Chaos Mesh") end
  return kills.kill_container(container_names(spec), spec:get("action"), step, 0)
end

local function pod_failure(spec)
  spec:note_keys("gracePeriod", "it applies only to pod-kill, as in Chaos Mesh")
  return kills.fail_pod()
end

-- Returns LinkOptions. Without a target, the fault hits all traffic of the pods, and so that with the clients and the
-- kubelet, too (pkg/chaosdaemon/tc_server.go, and SetDrop in controllers/chaosimpl/networkchaos/partition/impl.go).
local function links_of(spec, step)
  local target, hosts, direction = spec:get("target"), spec:get("externalTargets"), spec:get("direction")
  spec:note_keys("device targetDevice", "a node has only one network interface")
  if hosts:texts()[1] then
    if target.given then hosts:refuse("harrow cannot combine this with `target`; write two experiments") end
    step.peers = { who = selectors.hosts(hosts, hosts:texts()) }
  elseif target.given then
    step.peers = sample_of(target)
  else
    local links = direction:choice({ to = { from = nodes }, from = { to = nodes }, both = { nodes = nodes } }, "to")
    links.clients, links.probes = true, source.has_pods()
    return links
  end
  return direction:choice({ to = { from = nodes, to = peers }, from = { from = peers, to = nodes },
    both = { between = { nodes, peers } } }, "to")
end

-- harrow's partitions spare the clients, and need a node on the far side. A total loss covers the other cases.
local function cut(spec, step)
  local links, on = links_of(spec, step), step.on
  if not step.peers or on.who == "all" and on.count ~= 1 then return source.network("loss", links, { p = 1 }) end
  return links.between and call("partition.link", nodes, peers) or call("partition.one_way", links.from, links.to)
end

local function note_correlation(part)
  local field = part:get("correlation")
  if units.probability(field, 0) > 0 then field:note("harrow treats each packet independently") end
end

-- netem reorders by sending some packets without the delay. It delays gap - 1 packets, and then sends each one early
-- with the probability p until that happens. On average, one of gap - 1 + 1 / p packets is early.
local function delay(part, links)
  local by = units.duration(part:get("latency"):required(), units.DELAY_MAX)
  local jitter, reorder = units.duration(part:get("jitter"), units.DELAY_MAX) or 0, part:get("reorder")
  local p, gap = units.probability(reorder:get("reorder"), 0), reorder:get("gap"):integer(0, 1000000, 0)
  note_correlation(reorder)
  if by == 0 then return nil end
  if p == 0 then return source.netem_delay(links, by, jitter) end
  if gap > 1 or jitter > 0 then reorder:note("random packets skip the delay, and the others have no jitter") end
  return source.network("late", links, { by = by, p = 1 - 1 / (math.max(gap, 1) - 1 + 1 / p) })
end

local function random_packets(part, links)
  local p = units.probability(part:get(part.key))
  return p > 0 and source.network(part.key, links, { p = p, checksums = part.key == "corrupt" and "broken" or nil })
end

local function rate(part, links)
  return source.network("rate", links, { bytes_per_s = units.rate(part:get("rate")) })
end

local netem_parts = { delay = delay, loss = random_packets, duplicate = random_packets, corrupt = random_packets,
  rate = rate }

local function shaped_links(spec, step)
  local links = links_of(spec, step)
  if not (step.peers or links.from) then spec:get("direction"):refuse("this needs a `target`, as in Chaos Mesh") end
  return links
end

-- Chaos Mesh applies all parts that are given, whichever of them the action names.
local function netem(spec, step)
  local links, faults = shaped_links(spec, step), {}
  for key, translate in pairs(netem_parts) do
    local part = spec:get(key)
    note_correlation(part)
    faults[#faults + 1] = part.given and translate(part, links) or nil
  end
  return source.all_of(faults) or spec:refuse("expected a delay, loss, duplicate, corrupt or rate above 0")
end

local function bandwidth(spec, step)
  local part = spec:get("bandwidth"):required()
  part:note_keys("limit buffer peakrate minburst", "harrow uses its own queue, and allows no bursts")
  return rate(part, shaped_links(spec, step))
end

-- The fault changes resolv.conf, which all containers of a pod share.
local function dns_names(spec, step)
  containers.check(container_names(spec), step)
  return selectors.dns_names(spec:get("patterns"):texts())
end

local function dns_error(spec, step)
  return call("dns.fail", { nodes = nodes, names = dns_names(spec, step), error = "servfail" })
end

local function dns_random(spec, step)
  spec:get("action"):note("each answer is the same address, which no node has")
  return call("dns.wrong", { nodes = nodes, names = dns_names(spec, step) })
end

-- The proxy takes all that passes the pod's interface for its port (src/proxy/net/iptables.rs of chaos-tproxy).
local function http(spec)
  local replace, faults = spec:get("replace"), {}
  spec:refuse_keys("patch", "harrow can change only the status of a response")
  replace:refuse_keys("path method body queries headers", "harrow can change only the status of a response")
  spec:refuse_keys("code request_headers response_headers", "harrow selects requests only by port, method and path")
  spec:refuse_keys("tls", "harrow reads only plain HTTP/1.1")
  local path, method = spec:get("path"):text("*"), spec:get("method")
  local requests = { nodes = nodes, clients = true, probes = source.has_pods(),
    port = spec:get("port"):integer(1, 65535),
    method = method.given and method:text() or nil,
    path = path ~= "*" and path:gsub("[[\\]", "\\%0") or nil, -- only * and ? are special in Chaos Mesh
    after = spec:get("target"):choice { Request = false, Response = true } }

  if spec:get("abort"):boolean(false) then
    spec:note_keys("delay replace", "`abort` overrides this, as in Chaos Mesh")
    return source.network("http_abort", requests, {})
  end
  local by, code = units.duration(spec:get("delay"), units.HTTP_DELAY_MAX), replace:get("code")
  if by then
    spec:get("delay"):note("a request from one selected node to another is delayed once, and not at both ends")
    faults[1] = source.network("http_delay", requests, { by = by })
  end
  if code.given then
    if not requests.after then code:refuse("a request has no status; write `target: Response`") end
    code:note("harrow also replaces the headers and the body")
    faults[#faults + 1] = source.network("http_error", requests, { status = code:integer(200, 599) })
  end
  return source.all_of(faults) or spec:refuse("expected abort, delay or replace.code")
end

local function time(spec, step)
  for _, id in spec:get("clockIds"):each("list") do
    id:choice { CLOCK_REALTIME = true, CLOCK_REALTIME_COARSE = true }
  end
  local offset = units.duration(spec:get("timeOffset"):required(), OFFSET_MAX, -OFFSET_MAX)
  return containers.each(container_names(spec), step, function(program)
    return call("clock.skew", nodes, { offset = offset, program = program })
  end)
end

local function stress(spec, step)
  spec:refuse_keys("stressngStressors", "harrow does not run stress-ng; use stressors.cpu")
  spec:get("stressors"):refuse_keys("memory", "harrow has no faults of memory")
  local cpu = spec:get("stressors"):get("cpu")
  if not cpu.given then spec:get("stressors"):refuse("expected `cpu`") end
  local busy = cpu:get("workers"):integer(1, 8192) * cpu:get("load"):integer(1, 100, 100)
  for option in table.concat(cpu:get("options"):texts(), " "):gmatch("%f[^%s\0]%-%S+") do
    if not (option:find("^%-%-cpu") or option:find("^%-%-timeout")) then
      omissions.add(cpu:get("options"), "harrow cannot perform the option " .. option .. " of stress-ng; remove it")
    end
  end
  cpu:note_keys("options", "harrow does not run stress-ng")
  return containers.each(container_names(spec), step, function(program)
    return source.cpu_stress(cpu, busy, busy, program)
  end)
end

local io_actions = {}
for name, action in pairs(io_chaos) do
  io_actions[name] = function(spec, step)
    return containers.each(container_names(spec), step, function(program) return action(spec, program) end)
  end
end

-- `key` is the field that has the spec in a Schedule or a Workflow. A kind `of_containers` reads their names.
local kinds = {
  PodChaos = { key = "podChaos",
    actions = { ["pod-kill"] = pod_kill, ["container-kill"] = container_kill, ["pod-failure"] = pod_failure } },
  NetworkChaos = { key = "networkChaos", actions = { partition = cut, bandwidth = bandwidth, netem = netem,
    delay = netem, loss = netem, duplicate = netem, corrupt = netem } },
  DNSChaos = { key = "dnsChaos", of_containers = true, actions = { error = dns_error, random = dns_random } },
  HTTPChaos = { key = "httpChaos", action = http },
  IOChaos = { key = "ioChaos", of_containers = true, actions = io_actions },
  TimeChaos = { key = "timeChaos", of_containers = true, action = time },
  StressChaos = { key = "stressChaos", of_containers = true, action = stress },
}

-- Returns the step for the spec of a row of `kinds`.
local function step_of(kind, spec)
  spec:refuse_keys("remoteCluster", "a run has only one cluster")
  local step = { on = sample_of(spec), lasts = units.duration(spec:get("duration")) }
  local action = kind.action or spec:get("action"):choice(kind.actions)
  if not kind.of_containers and action ~= container_kill then
    spec:note_keys("containerNames containerName", "the fault hits all programs of the node")
  end
  step.fault = action(spec, step)
  return step
end

return { kinds = kinds, step_of = step_of }
