-- Translates a ChaosEngine of Litmus into a step, with one row for each experiment. A row's function gets the variables
-- of the experiment and the step, and returns the fault. The defaults are those of litmus-go.
local core = ...
local selectors = core.import("harness/script/experiments/selectors.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")
local call, nodes, peers = source.call, source.nodes, source.peers

local POD_GRACE = 30 -- seconds; the default of Kubernetes
local OWN_PODS = "it concerns the pods of Litmus, which harrow does not run"
local OWN_VARIABLES = "LIB LIB_IMAGE LIB_IMAGE_PULL_POLICY TC_IMAGE CONTAINER_RUNTIME SOCKET_PATH PROXY_PORT "
  .. "INSTANCE_ID SET_HELPER_DATA STATUS_CHECK_DELAY STATUS_CHECK_TIMEOUT DEFAULT_HEALTH_CHECK CONTAINER_API_TIMEOUT "
  .. "TERMINATION_GRACE_PERIOD_SECONDS"

local function list_of(field) return core.words((field:text(""):gsub(",", " "))) end
local function milliseconds(field, default) return field:number(0, 1000 * units.DELAY_MAX, default) / 1000 end

-- Litmus kills, waits for the interval, and repeats that until the duration is over.
local function repeated_kill(env, step, is_forced, name)
  if env:get("RANDOMNESS"):boolean(false) then env:get("RANDOMNESS"):refuse("harrow needs a fixed CHAOS_INTERVAL") end
  local interval = env:get("CHAOS_INTERVAL"):integer(1, units.TIME_MAX, 10)
  step.limit, step.every = step.lasts, interval
  step.lasts = math.min(is_forced and units.RESTART or POD_GRACE, interval / 2)
  step.rest = interval - step.lasts
  name:note("the node restarts after %g s, %s", step.lasts, units.KEPT)
  return is_forced and call("process.kill", nodes) or call("process.terminate", nodes, { grace = step.lasts })
end

local function pod_delete(env, step, name) return repeated_kill(env, step, env:get("FORCE"):boolean(false), name) end

local function container_kill(env, step, name)
  return repeated_kill(env, step, env:get("SIGNAL"):choice({ SIGKILL = true, SIGTERM = false }, "SIGKILL"), name)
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
  if not (hosts.given or addresses.given) then return { from = nodes, clients = true, filter = filter } end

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
    local p = units.probability(env:get("NETWORK_PACKET_" .. word .. "_PERCENTAGE"), 100)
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
  local links = env:get("POLICY_TYPES"):choice({ egress = out, ingress = { from = out.to, to = nodes },
    all = step.peers and { between = { nodes, peers } } or { nodes = nodes } }, "all")
  return source.network("loss", links, { p = 1, clients = out.clients, filter = out.filter,
    from_opener = (links.from or links.to) and true })
end

local function dns_error(env, _, name)
  name:note("harrow answers SERVFAIL, whereas Litmus sends the query back")
  local names = selectors.dns_names(env:get("TARGET_HOSTNAMES"):json():texts())
  local pattern = env:get("MATCH_SCHEME"):choice({ exact = "%s", substring = "*%s*" }, "exact")
  for i, host in ipairs(names or {}) do names[i] = pattern:format(host) end
  return call("dns.fail", { nodes = nodes, names = names, error = "servfail" })
end

local function dns_spoof(env)
  local faults = {}
  for i, host in env:get("SPOOF_MAP"):json():each("map") do
    faults[i] = call("dns.wrong", { nodes = nodes, names = selectors.dns_names { host.key },
      address = selectors.hosts(host, { host:text() }) })
  end
  return source.all_of(faults) or env:get("SPOOF_MAP"):refuse('expected names, as in {"db": "cache"}')
end

-- Litmus's proxy acts on the response, so the request takes effect.
local function http(fault, env, options)
  return source.network(fault, { to = nodes, clients = true, after = true,
    port = env:get("TARGET_SERVICE_PORT"):integer(1, 65535, 80), p = env:get("TOXICITY"):integer(1, 100, 100) / 100 },
    options)
end

local function http_latency(env)
  return http("http_delay", env, { by = env:get("LATENCY"):number(1, 1000 * units.HTTP_DELAY_MAX, 6000) / 1000 })
end

local function http_status(env)
  local field = env:get("STATUS_CODE")
  local codes = list_of(field)
  for i, code in ipairs(codes) do
    codes[i] = tonumber(code:match("^[2-5]%d%d$") or field:refuse("expected a status"))
  end
  if not codes[1] then field:refuse("name the status, or several to choose from") end
  env:note_keys("MODIFY_RESPONSE_BODY RESPONSE_BODY CONTENT_TYPE CONTENT_ENCODING", "harrow sends its own body")
  return http("http_error", env, { status = codes[2] and call("choose", codes) or codes[1] })
end

local function http_reset(env)
  if milliseconds(env:get("RESET_TIMEOUT"), 0) > 0 then env:get("RESET_TIMEOUT"):note("harrow resets at once") end
  return http("http_abort", env, {})
end

-- Each row has the function, and the default of TOTAL_CHAOS_DURATION.
local experiments = {
  ["pod-delete"] = { pod_delete, 30 },
  ["container-kill"] = { container_kill, 20 },
  ["pod-network-latency"] = { network_latency, 60 },
  ["pod-network-loss"] = { random_packets("loss", "LOSS"), 60 },
  ["pod-network-duplication"] = { random_packets("duplicate", "DUPLICATION"), 60 },
  ["pod-network-corruption"] = { random_packets("corrupt", "CORRUPTION", "broken"), 60 },
  ["pod-network-rate-limit"] = { rate_limit, 60 },
  ["pod-network-partition"] = { network_partition, 30 },
  ["pod-dns-error"] = { dns_error, 60 },
  ["pod-dns-spoof"] = { dns_spoof, 60 },
  ["pod-http-latency"] = { http_latency, 60 },
  ["pod-http-status-code"] = { http_status, 60 },
  ["pod-http-reset-peer"] = { http_reset, 60 },
}

-- Returns the sample, and the most nodes that it can have if that is known.
local function sample_of(app, env)
  local selection, pods = selectors.all(app), env:get("TARGET_PODS")
  local percent = env:get("PODS_AFFECTED_PERC"):integer(0, 100, 0)
  if pods.given then -- it overrides the rest
    app:skip()
    selection:pods(pods, list_of(pods))
    return { who = selection:who() }, selection.nodes and #selection.nodes
  end

  local label = app:get("applabel"):required()
  app:get("appkind"):skip() -- a service stands for any kind of workload
  selection:namespaces(app:get("appns"), list_of(app:get("appns")))
  for _, term in ipairs(list_of(label)) do
    local key, negation, value = term:match("^([^!=]+)(!?)==?(.*)$")
    if not key then label:refuse("expected labels such as app=db,tier!=cache") end
    selection[negation == "" and "label" or "without_label"](selection, label, key, { value })
  end
  if percent == 0 then return { who = selection:who(), count = 1 }, 1 end
  return { who = selection:who(), percent = percent, round_down = true },
    selection.nodes and math.max(1, #selection.nodes * percent // 100)
end

local function experiment_step(app, item)
  local name, spec = item:get("name"), item:get("spec")
  local translate, duration = table.unpack(name:choice(experiments))
  local env = spec:get("components"):get("env"):variables()
  spec:note_keys("probe", "harrow does not run probes; its own checks and the target's tests give the verdict")
  spec:note_keys("rank", "the experiments run in the order of the file")
  spec:get("components"):note_keys("nodeSelector tolerations resources configMaps secrets statusCheckTimeouts "
    .. "experimentImage experimentImagePullSecrets experimentAnnotations", OWN_PODS)
  env:note_keys(OWN_VARIABLES, OWN_PODS)
  env:note_keys("TARGET_CONTAINER", "the fault hits all programs of the node")
  env:note_keys("NETWORK_INTERFACE", "a node has only one network interface")
  env:refuse_keys("NODE_LABEL", "a run has no Kubernetes nodes; select by labels")

  local step = { lasts = env:get("TOTAL_CHAOS_DURATION"):integer(1, units.TIME_MAX, duration),
    in_turn = env:get("SEQUENCE"):choice({ parallel = false, serial = true }, "parallel") }
  step.on, step.turns = sample_of(app, env)
  step.fault = translate(env, step, name)
  local ramp = env:get("RAMP_TIME"):integer(0, units.TIME_MAX, 0)
  env:refuse_unused()
  return ramp > 0 and { { rest = ramp }, step, rest = ramp } or step
end

local function step_of(document)
  document:get("kind"):choice { ChaosEngine = true }
  local spec, step = document:get("spec"), {}
  spec:refuse_keys("selectors", "select the pods with appinfo or TARGET_PODS")
  spec:note_keys("chaosServiceAccount jobCleanUpPolicy components annotationCheck monitoring auxiliaryAppInfo "
    .. "defaultHealthCheck terminationGracePeriodSeconds", OWN_PODS)
  if spec:get("engineState"):choice({ active = false, stop = true }, "active") then
    spec:get("engineState"):note("harrow runs the experiment although it is stopped")
  end
  for i, item in spec:get("experiments"):each("list") do step[i] = experiment_step(spec:get("appinfo"), item) end
  return step[2] and step or step[1] or spec:get("experiments"):refuse("expected at least one experiment")
end

return { step_of = step_of }
