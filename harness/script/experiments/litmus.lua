-- Translates a ChaosEngine of Litmus into a step, with one row for each experiment. A row's function gets the variables
-- of the experiment and the step, and returns the fault. The defaults in these functions are those of
-- litmus-go. They apply where neither the engine nor the ChaosExperiment sets a variable.
local core = ...
local containers = core.import("harness/script/experiments/containers.lua")
local kills = core.import("harness/script/experiments/kills.lua")
local omissions = core.import("harness/script/experiments/omissions.lua")
local probes = core.import("harness/script/experiments/litmus_probes.lua")
local targets = core.import("harness/script/experiments/litmus_targets.lua")
local selectors = core.import("harness/script/experiments/selectors.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")
local call, nodes, peers = source.call, source.nodes, source.peers

local STATUS_TIMEOUT = 180 -- seconds for which Litmus waits until the pods are ready
local STOCK_HOG = "md5sum /dev/zero"
local OWN_PODS = "it concerns the pods of Litmus, which harrow does not run"
local OWN_VARIABLES = "LIB LIB_IMAGE LIB_IMAGE_PULL_POLICY TC_IMAGE CONTAINER_RUNTIME SOCKET_PATH PROXY_PORT "
  .. "INSTANCE_ID SET_HELPER_DATA STATUS_CHECK_DELAY STATUS_CHECK_TIMEOUT DEFAULT_HEALTH_CHECK CONTAINER_API_TIMEOUT "
  .. "TERMINATION_GRACE_PERIOD_SECONDS STRESS_IMAGE CHAOS_KILL_COMMAND"

local function list_of(field) return core.words((field:text(""):gsub(",", " "))) end
local function milliseconds(field, default) return field:number(0, 1000 * units.DELAY_MAX, default) / 1000 end

-- Litmus kills, waits for the interval, and then until the pods are ready. It compares the duration only after a whole
-- round. `kill` is a function of kills.lua, and the interval is from `low` to `high` seconds.
local function repeated_kill(step, name, kill, grace, low, high)
  step.repeats_for, step.await_ready = step.lasts, step.status_timeout
  local fault = kill(name, step, grace)
  low, high = math.max(0, low - step.lasts), math.max(step.after_exit or 0, high - step.lasts)
  step.rest = low < high and { low, high } or high
  name:note("the next kill waits until the restarted nodes are ready, for up to %d s", step.await_ready)
  return fault
end

local function pod_delete(env, step, name)
  local interval = env:get("CHAOS_INTERVAL")
  local low, high = interval:range(0, units.TIME_MAX, 10)
  if env:get("RANDOMNESS"):boolean(false) then
    low = interval:text(""):find("-", 1, true) and low or 0
  elseif low < high then
    interval:problem("a range needs RANDOMNESS=true, as in Litmus")
  end
  local pause = step.in_turn == true and env:get("INTER_POD_KILL_INTERVAL_SECONDS"):integer(0, units.TIME_MAX, 0) or 0
  local grace = env:get("FORCE"):boolean(false) and 0 or nil
  return repeated_kill(step, name, kills.delete_pod, grace, low + pause, high + pause)
end

-- Unlike pod-delete, this chooses its pods once. It gives SIGTERM as much time as it waits for the pods.
local function container_kill(env, step, name)
  local interval = env:get("CHAOS_INTERVAL"):integer(0, units.TIME_MAX, 10)
  local grace = env:get("SIGNAL"):choice({ SIGKILL = 0, SIGTERM = step.status_timeout }, "SIGKILL")
  step.same_nodes = true
  local function kill(...) return kills.kill_container(env:get("TARGET_CONTAINER"), ...) end
  return repeated_kill(step, name, kill, grace, interval, interval)
end

-- CPU_CORES=0 means a worker for each CPU.
local function cpu_hog(env, step, name)
  local command = env:get("CHAOS_INJECT_COMMAND")
  if name:text() == "pod-cpu-hog-exec" and command:text(STOCK_HOG) ~= STOCK_HOG then
    omissions.add(command, "harrow does not run CHAOS_INJECT_COMMAND; remove it to only slow the node down")
  end
  local cores, most_cores = env:get("CPU_CORES"):range(0, 8192, 0)
  local load, most_load = env:get("CPU_LOAD"):range(0, 100, 100)
  return containers.each(env:get("TARGET_CONTAINER"), step, function(program)
    return source.cpu_stress(name, math.max(1, math.max(1, cores) * load // 1),
      math.max(1, math.max(1, most_cores) * most_load // 1), program)
  end)
end

-- Returns a tcpdump expression, or nil. After a "!", the ports are the ones to spare.
local function port_filter(env)
  local terms, spares = {}, nil
  for key, side in pairs { SOURCE_PORTS = "src", DESTINATION_PORTS = "dst" } do
    local field = env:get(key)
    local is_negated = field:text(""):find("^!") ~= nil
    for _, word in ipairs(list_of(field)) do
      if spares == not is_negated then field:refuse("either both lists of ports begin with '!', or neither") end
      spares = is_negated
      terms[#terms + 1] = side .. " port " .. (word:match("^!?(%d+)$") or field:refuse("expected ports, as in 80,443"))
    end
  end
  return terms[1] and (spares and "not (%s)" or "%s"):format(table.concat(terms, " or "))
end

-- Returns the LinkOptions of what the pods send.
local function egress(env, step)
  local hosts, addresses, filter = env:get("DESTINATION_HOSTS"), env:get("DESTINATION_IPS"), port_filter(env)
  env:note_keys("CORRELATION", "harrow treats each packet independently")
  if not (hosts.given or addresses.given) then -- netem is then the pod's root queue (network-chaos/helper/netem.go)
    return { from = nodes, clients = true, probes = source.has_pods(), filter = filter }
  end

  local field, names = hosts.given and hosts or addresses, list_of(hosts)
  for _, address in ipairs(list_of(addresses)) do names[#names + 1] = address end
  if filter then field:note("a packet must match both the destinations and the ports") end
  step.peers = { who = selectors.hosts(field, names) }
  return { from = nodes, to = peers, filter = filter }
end

local function network_latency(env, step)
  local by, jitter = milliseconds(env:get("NETWORK_LATENCY"), 2000), milliseconds(env:get("JITTER"), 0)
  return source.netem_delay(egress(env, step), by, jitter)
end

local function random_packets(fault, word, checksums)
  return function(env, step)
    local low, high = env:get("NETWORK_PACKET_" .. word .. "_PERCENTAGE"):range(0, 100, 100)
    local p = low < high and { low / 100, high / 100 } or low / 100
    return source.network(fault, egress(env, step), { p = p, checksums = checksums })
  end
end

local function rate_limit(env, step)
  env:note_keys("BURST LIMIT MIN_BURST PEAK_RATE", "harrow uses its own queue, and allows no bursts")
  return source.network("rate", egress(env, step), { bytes_per_s = units.rate(env:get("NETWORK_BANDWIDTH"), "1mbit") })
end

-- This is a network policy, which applies to all pods with the label.
local function network_partition(env, step, name)
  env:refuse_keys("POD_SELECTOR NAMESPACE_SELECTOR PORTS", "harrow makes no exceptions; use DESTINATION_HOSTS")
  name:note("harrow also cuts connections that were open before, as only some network plugins do, and spares DNS")
  step.on = { who = step.on.who }
  local out = egress(env, step)
  out.probes = nil -- no policy separates a pod from its own machine
  local links = env:get("POLICY_TYPES"):choice({ egress = out, ingress = { from = out.to, to = nodes },
    all = step.peers and { between = { nodes, peers } } or { nodes = nodes } }, "all")
  return source.network("loss", links, { p = 1, clients = out.clients, filter = out.filter,
    from_opener = (links.from or links.to) and true })
end

local function dns_error(env, step, name)
  containers.check(env:get("TARGET_CONTAINER"), step)
  name:note("harrow answers SERVFAIL, whereas Litmus sends the query back")
  local names = selectors.dns_names(env:get("TARGET_HOSTNAMES"):json():texts())
  local pattern = env:get("MATCH_SCHEME"):choice({ exact = "%s", substring = "*%s*" }, "exact")
  for i, host in ipairs(names or {}) do names[i] = pattern:format(host) end
  return call("dns.fail", { nodes = nodes, names = names, error = "servfail" })
end

local function dns_spoof(env, step)
  containers.check(env:get("TARGET_CONTAINER"), step)
  local faults = {}
  for i, host in env:get("SPOOF_MAP"):json():each("map") do
    faults[i] = call("dns.wrong", { nodes = nodes, names = selectors.dns_names { host.key },
      address = selectors.hosts(host, { host:text() }) })
  end
  return source.all_of(faults) or env:get("SPOOF_MAP"):refuse('expected names, as in {"db": "cache"}')
end

-- Litmus's proxy acts on the response, so the request takes effect.
local function http(fault, env, options)
  return source.network(fault, { to = nodes, clients = true, probes = source.has_pods(), after = true,
    port = env:get("TARGET_SERVICE_PORT"):integer(1, 65535, 80), p = env:get("TOXICITY"):integer(1, 100, 100) / 100 },
    options)
end

local function http_latency(env)
  return http("http_delay", env, { by = env:get("LATENCY"):number(1, 1000 * units.HTTP_DELAY_MAX, 6000) / 1000 })
end

local ANY_STATUS = { 200, 201, 202, 204, 300, 301, 302, 304, 307, 400, 401, 403, 404, 500, 501, 502, 503, 504 }

local function http_status(env)
  local field = env:get("STATUS_CODE")
  local codes = list_of(field)
  for i, code in ipairs(codes) do
    codes[i] = tonumber(code:match("^[2-5]%d%d$") or field:refuse("expected a status"))
  end
  if not codes[1] then codes = ANY_STATUS end
  if env:get("MODIFY_RESPONSE_BODY"):text("true"):lower() == "true" then
    omissions.add(env:get("RESPONSE_BODY"), "harrow cannot send RESPONSE_BODY; remove it to change only the status")
  end
  env:note_keys("MODIFY_RESPONSE_BODY RESPONSE_BODY CONTENT_TYPE CONTENT_ENCODING", "harrow sends its own body")
  return http("http_error", env, { status = codes[2] and call("choose", codes) or codes[1] })
end

-- During a wait of a second or more, the timeouts of clients would expire first.
local function http_reset(env)
  local field = env:get("RESET_TIMEOUT")
  local wait = milliseconds(field, 0)
  if wait >= 1 then omissions.add(field, "harrow cannot wait before a reset; remove RESET_TIMEOUT to reset at once") end
  if wait > 0 and wait < 1 then field:note("harrow resets at once") end
  return http("http_abort", env, {})
end

-- Each row has the function, and the default of TOTAL_CHAOS_DURATION. `stock` has the variables in which Litmus's stock
-- ChaosExperiment differs from the defaults.
local experiments = {
  ["pod-delete"] = { pod_delete, 30, stock = { TOTAL_CHAOS_DURATION = "15", CHAOS_INTERVAL = "5", FORCE = "true" } },
  ["container-kill"] = { container_kill, 20 },
  ["pod-cpu-hog"] = { cpu_hog, 60, stock = { CPU_CORES = "1" } },
  ["pod-cpu-hog-exec"] = { cpu_hog, 60, stock = { CPU_CORES = "1" } },
  ["pod-network-latency"] = { network_latency, 60 },
  ["pod-network-loss"] = { random_packets("loss", "LOSS"), 60 },
  ["pod-network-duplication"] = { random_packets("duplicate", "DUPLICATION"), 60 },
  ["pod-network-corruption"] = { random_packets("corrupt", "CORRUPTION", "broken"), 60 },
  ["pod-network-rate-limit"] = { rate_limit, 60 },
  ["pod-network-partition"] = { network_partition, 30, stock = { TOTAL_CHAOS_DURATION = "60" }, at_once = true },
  ["pod-dns-error"] = { dns_error, 60 },
  ["pod-dns-spoof"] = { dns_spoof, 60 },
  ["pod-http-latency"] = { http_latency, 60, stock = { LATENCY = "2000" } },
  ["pod-http-status-code"] = { http_status, 60 },
  ["pod-http-reset-peer"] = { http_reset, 60 },
}

-- Adds the variables of the file's ChaosExperiment with this name, or else those of the stock one.
local function add_defaults(env, name, row, objects)
  for _, object in ipairs(objects) do
    local is_definition = object.type == "map" and object:get("kind"):text("") == "ChaosExperiment"
    if is_definition and object:get("metadata"):get("name"):text() == name:text() then
      for _, field in ipairs(object:get("spec"):get("definition"):get("env"):variables()) do
        if not env.by_key[field.key] then env:add(field) end
      end
      return
    end
  end

  local assumed = {}
  for key, value in pairs(row.stock or {}) do
    if env:add_default(key, value, name.line) then assumed[#assumed + 1] = key .. "=" .. value end
  end
  if assumed[1] then name:note("harrow assumes the stock ChaosExperiment, with %s", table.concat(assumed, ", ")) end
end

-- Litmus passes any variable to the experiment, which ignores those that it does not know.
local function check_variables(env)
  for _, field in ipairs(env) do
    if field.used and field.is_indirect then field:problem("harrow cannot read `valueFrom`; write the value") end
  end
  env:note_keys(OWN_VARIABLES, OWN_PODS)
  local container = env.by_key.TARGET_CONTAINER
  if not (container and container.used) then env:note_keys("TARGET_CONTAINER", "the fault hits the whole node") end
  env:note_keys("NETWORK_INTERFACE", "a node has only one network interface")
  env:note_keys("POD_TERMINATION_ORDER", "the nodes take turns in the order of their numbers")
  for _, field in ipairs(env) do
    if not field.used then field:note("harrow ignores this variable") end
  end
end

local function is_serial(field)
  if field.given then field.value = field.value:lower() end
  return field:choice({ parallel = false, serial = true, random = call("choose", { true, false }) }, "parallel")
end

local function experiment_step(engine, item, objects)
  local name, spec = item:get("name"), item:get("spec")
  local row, components = name:choice(experiments), spec:get("components")
  local env, timeouts = components:get("env"):variables(), components:get("statusCheckTimeouts")
  add_defaults(env, name, row, objects)
  spec:note_keys("rank", "the experiments run in the order of the file")
  components:note_keys("nodeSelector tolerations resources configMaps secrets experimentImage "
    .. "experimentImagePullSecrets experimentAnnotations", OWN_PODS)
  timeouts:note_keys("delay", "harrow notices at once that a node is ready")
  env:refuse_keys("NODE_LABEL", "a run has no Kubernetes nodes; select by labels")

  local timeout = timeouts:get("timeout"):integer(0, units.DELAY_MAX, 0)
  local step = { lasts = env:get("TOTAL_CHAOS_DURATION"):integer(1, units.TIME_MAX, row[2]),
    in_turn = not row.at_once and is_serial(env:get("SEQUENCE")),
    status_timeout = timeout > 0 and timeout or STATUS_TIMEOUT }
  local duration = step.lasts
  step.on, step.turns = engine:get("selectors"):attempt(targets.sample_of, engine, env)
  step.on = step.on or { who = "all" }
  step.fault = row[1](env, step, name)
  local ramp = env:get("RAMP_TIME"):integer(0, units.TIME_MAX, 0)
  check_variables(env)
  return probes.add(ramp > 0 and { { rest = ramp }, step, rest = ramp } or step,
    { step = step, duration = duration, engine = engine, spec = spec, env = env })
end

-- `objects` are all documents of the file.
local function step_of(document, objects)
  local kind = document:get("kind")
  if not kind:choice { ChaosEngine = true, ChaosExperiment = false, ChaosResult = false } then
    if kind:text() == "ChaosResult" then kind:note("harrow skips this document, which is not an experiment") end
    return document:skip()
  end

  local spec, step = document:get("spec"), {}
  spec:note_keys("chaosServiceAccount jobCleanUpPolicy components annotationCheck monitoring auxiliaryAppInfo "
    .. "terminationGracePeriodSeconds", OWN_PODS)
  spec:note_keys("defaultHealthCheck", "harrow always checks that the nodes recover")
  if spec:get("engineState"):choice({ active = false, stop = true }, "active") then
    spec:get("engineState"):note("harrow runs the experiment although it is stopped")
  end
  probes.check_references(document)
  for i, item in spec:get("experiments"):each("list") do
    step[i] = item:attempt(experiment_step, spec, item, objects) or {}
  end
  for _, key in ipairs { "appinfo", "selectors" } do -- after a refusal, no experiment may have read them
    if document.has_problem then spec:get(key):skip() end
  end
  return step[2] and step or step[1] or spec:get("experiments"):refuse("expected at least one experiment")
end

return { step_of = step_of }
