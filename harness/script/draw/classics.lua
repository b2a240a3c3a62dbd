-- Gives some seeds of a hunt a classic experiment of classic_rows.lua in place of random faults. Chance would take
-- hundreds of seeds to hold one fault for long enough, with the clients and the check that can judge it.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local aims = core.import("harness/script/draw/aims.lua")
local faults = core.import("harness/script/draw/faults.lua")
local rows = core.import("harness/script/draw/classic_rows.lua")
local pick, where, extend, calls = Draw.pick, Draw.where, Draw.extend, data.calls()
local classics = {}

-- After `skip` other seeds, each `step`th seed has the next experiment, until `count` seeds have had one. Later seeds
-- have one by chance, since CI starts at any seed. The runs of a bundled protocol are so cheap that its first seeds can
-- go to the workloads. Those of an application go to its links.
local THIRD_PARTY = { skip = 0, step = 2, count = 18, later = 0.07 }
local BUNDLED = { skip = 30, step = 1, count = 16, later = 0.04 }
local APPLICATION = { skip = 7, step = 3, count = 4, later = 0.09 }

-- These keys of --set ask for another kind of run, unless they have this value.
local OF_APPLICATION = { time = "", services = "", outlast = "", episodes = "false" }
local OF_CLUSTER = { size = "", time = "", procedure = "none", quorum = "false", elections = "false",
  episodes = "false",
  situations = "", members = "false", twins = "0", liars = "0", wait_for_ready = "true", pinned = "", sided = "false" }

local function conflicting_key(d)
  local first = d.wanted_faults and "faults"
  for key, harmless in pairs(d.stated.services and OF_APPLICATION or OF_CLUSTER) do
    if (given(key) or harmless) ~= harmless and (not first or key < first) then first = key end
  end
  return first
end

-- Returns the turn of this seed's experiment, or nil if it has none. Also returns the seed's number among the early
-- ones without an experiment, by which their workloads take turns.
function classics.turn(d)
  local seed, conflict = core.seed(), conflicting_key(d)
  local is_asked = d:selection "classic" or given "classic" == "any"
  if given "classic" == "none" or conflict and not is_asked then return nil, seed end
  Draw.refuse_if(conflict, ("classic and --set %s exclude each other"):format(conflict))
  if is_asked then return seed, seed end

  local pace = d.bundled and BUNDLED or d.stated.services and APPLICATION or THIRD_PARTY
  local since = seed - pace.skip - 1
  local begun = math.max(0, math.min(since // pace.step + 1, pace.count))
  if since >= pace.step * pace.count then
    return Draw.odds("classic", pace.later) and Draw.decide("experiment", random, 1 << 20) or nil, seed - begun
  end
  return since >= 0 and since % pace.step == 0 and begun or nil, seed - begun
end

local function in_turn_of(d, fitted, turn)
  local offered = d:offered(fitted, "classic", true)
  return offered[1] and offered[(turn - 1) % #offered + 1]
end

-- With shards or kinds of nodes, only a declared shape says which nodes can serve.
local function conditions_of(d, run, shape)
  local nodes = run.cluster.nodes
  local is_known = d.bundled or shape.is_declared or not supports "leaders" and #run.parts.kinds == 0
  local promises = d.bundled or supports "failover" and (d.stated.failover or shape.assumed_failover) ~= nil
  local takeover = is_known and promises and shape.replaces_any and nodes >= 3
  return { takeover = takeover, no_takeover = not takeover, wall_clocks = not d:holds "simulator",
    known_leader = (d.bundled or aims.names_leader() and not supports "leaders") and not shape.has_no_leader,
    promotes = not d.bundled and supports "learners", quorum = (d.bundled or shape.is_declared) and shape.needs_others,
    changeable = supports "membership" and not given "members" and nodes < select(2, d:size_limits()) }
end

-- The checks of service need requests that a correct system serves at once, so the simplest workloads come first. Only
-- `register` can have the mix and the values of a special load.
local function workloads_for(row, offered)
  if row.leases then return where(offered, function(w) return w.name == "leases" or w.name == "lock" end) end
  local simple = where(offered, function(w) return w.simple end)
  local registers = where(simple, function(w) return row.load and w.name == "register" end)
  return registers[1] and registers or simple[1] and simple
    or where(offered, function(w) return not w.timed and w.name ~= "tests" end)
end

-- Returns the experiment of this turn, or nil if none suits the target. It has the fields of its row, and the
-- `workloads` and the `shape` for it.
function classics.choose(d, run, turn)
  local shape, fitted = turn and core.shape_of(run.cluster.nodes), {}
  if not shape then return nil end
  d:assume(conditions_of(d, run, shape))
  for i, row in ipairs(rows) do
    local workloads = workloads_for(row, run.workloads)
    fitted[i] = extend(row, { workloads = workloads, shape = shape, is_unfit = not workloads[1] })
  end
  return in_turn_of(d, fitted, turn)
end

-- The loads of the rows: `reads` for every three writes, the choices of `keys`, and the `operations` of a whole run.
local loads = { usual = { reads = 3, keys = { 2, 5, 20 }, operations = 500 } }
for name, load in pairs {
  writes = { reads = 1 }, -- for a minority. It has no deletes, because that of an absent key needs no quorum
  reads = { reads = 12, keys = { 1, 2 }, operations = 1200 }, -- few clients of a lost leader get stuck in a write
  sectors = { value_bytes = 12000 }, -- such a value has pages of its own, which can be lost
  snapshots = { reads = 1, deletes = true, keys = { 10, 40 }, operations = 1000 },
} do loads[name] = extend(loads.usual, load) end

local COLD_LOAD = 0.4 -- of the operations, for a slow start: the first ones of a JVM cost five times as much

-- Leases and locks must outlast the change of the leader.
local function workload_of(classic, unit)
  local row, ttl = choose(classic.workloads), math.max(8 * unit, 2)
  local own = {
    leases = function(w) return calls.leases { clients = w.crowd, ttl = ttl, renewals = 1, pause = 0.5 * unit } end,
    lock = function(w) return calls.lock { clients = w.clients, keys = 2, ttl = ttl, hold = pick(0.5, 6) * unit } end,
  }
  return row, own[row.name]
end

-- Returns the time within which a quorum must serve, and the options of the checks for it. By default, they take that
-- time from the target file. The bundled protocols also run with settings that make an election slow.
local function limit_of(d, classic, unit, client_timeout)
  if d.bundled then return 40 * unit, { within = data.rounded(40 * unit) } end
  local limit = (d.stated.failover or classic.shape.assumed_failover) + client_timeout
  if classic.recovers then limit = limit + (d.stated.recovery or 10) end
  return limit, { within = classic.recovers and limit, optional = true }
end

local function checks_of(d, classic, options)
  local wanted = classic.checks or {}
  return core.without({ wanted.serves and calls.majority_serves(options) or false,
    wanted.elects and d:holds "known_leader" and calls.new_leader(options) or false,
    wanted.refuses and d:holds "quorum" and calls.minority_refuses { optional = true } or false }, false)
end

-- A client program is a process, and a few of them must do. Otherwise some clients must be left for the nodes that
-- serve, while the others wait for the faulty one.
local function clients_of(d, classic, name, nodes)
  if classic.leases then return 6 end
  if name == "queue" then return nodes end -- each dequeue with an unknown outcome can excuse a lost element
  return nodes * (not d.bundled and supports "client" and 2 or classic.pinned and 8 or 4)
end

-- Completes the `run` of scenario.lua, which has its cluster and its parts.
function classics.plan(d, run)
  local classic, unit = run.classic, d.bundled and run.cluster.timeout or math.max(run.cluster.timeout, 0.25)
  local client_timeout = tonumber(given "timeout") or math.max(3 * unit, 1)
  local limit, options = 0, nil
  if classic.outlasts then limit, options = limit_of(d, classic, unit, client_timeout) end

  -- A proof that the limit was missed needs requests that fail after it. Afterwards, the faulty nodes get time to join.
  local outage, calm = data.rounded(1.25 * limit), 3 * unit + 0.5
  local length, load = calm + outage + (classic.lasts + 4) * unit, loads[classic.load or "usual"]
  local operations = load.operations * (d:holds "slow_start" and COLD_LOAD or 1)
  local row, make = workload_of(classic, unit)
  run.workload, run.checks = extend(d:use(row), { make = make }), checks_of(d, classic, options)
  run.size, run.theme, run.twins, run.liars = { name = "classic", small = true, dense = not d.bundled }, "classic", 0, 0
  run.load = { clients = clients_of(d, classic, row.name, run.cluster.nodes), keys = choose(load.keys), time = length,
    rate = math.ceil(math.min(operations / length, 60 / unit)), pinned = classic.pinned == true,
    sided = classic.pinned == "side", timeout = not d.bundled and client_timeout or nil, value_bytes = load.value_bytes,
    mix = { read = load.reads, write = 3, cas = supports "cas" and chance(0.5) and 1 or nil,
      delete = load.deletes and supports "delete" and 2 or nil } }
  local time = math.ceil(length + (classic.lasts + 16) * unit) -- a limit, since the episodes end the run
  run.times = { calm = calm, time = time, faulty = length, faults_end = time, tests_quorum = run.checks[1] ~= nil,
    unit = unit, outage = outage }
  run.spares = classic.spares
end

local function call_episodes(d, classic, x, options)
  local list = d:make("classic", classic, x)
  return calls.episodes(data.merge({ rest = { x:T(1), x:T(2) }, patience = x:T(12), optional = true }, options, list))
end

function classics.nemesis(d, run)
  local x = extend(run.aims.anywhere, { timeout = run.times.unit, outage = run.times.outage, all = "all",
    spare = run.classic.shape.spare })
  local call = call_episodes(d, run.classic, x, { after = data.rounded(run.times.calm), ends_run = true })
  if d:holds "durable" and d:may_use "kill" and Draw.odds("last crash", 0.5) then
    d.choices.faults.kill = true
    table.insert(call.arguments[1],
      { look = false, strikes = { { fault = Draw.decide("crash", faults.crash, d)("all"), lasts = 86400 } } })
  end
  return call
end

local service_traits = {
  disks = function(service) return service.supports.syncs end,
  fails_over = function(service)
    return #service.nodes >= 3 and service.has_leader and service.failover and service.supports.failover
  end,
}

local function choose_for_services(d, turn)
  local fitted = {}
  for i, row in ipairs(rows) do
    local services = where(d.stated.services, function(service)
      return row.of_service and service.supports.restarts and not (service.once or service.spared)
        and service_traits[row.of_service](service)
    end)
    fitted[i] = extend(row, { services = services, is_unfit = not services[1] })
  end
  d:assume { takeover = true, no_takeover = false, links = true, durable = true, restarts = true, syncs = true,
    fuse = param("power", true) }
  return in_turn_of(d, fitted, turn)
end

-- Returns the nemesis of an application's experiment, its length and its checks; or nil if this seed has none.
function classics.for_services(d, turn)
  local classic = turn and choose_for_services(d, turn)
  if not classic then return nil end

  -- One service may begin its failover only when another has ended its own.
  local names, limit, service = {}, tonumber(given "timeout") or 5,
    Draw.decide("service", choose, classic.services).name
  for i, other in ipairs(classic.services) do names[i] = other.name end
  for _, other in ipairs(d.stated.services) do limit = limit + (other.failover or 0) end
  local outage, calm = classic.outlasts and 1.25 * limit or 0, 2
  local x = { leader = { service = service, who = "leader" }, all = names, outage = outage,
    T = function(_, n) return n end }
  return call_episodes(d, classic, x, { after = calm - 1, patience = 3 }), math.ceil(calm + outage + classic.lasts + 4),
    classic.outlasts and { calls.majority_serves { optional = true },
      calls.new_leader { service = service, optional = true } }
end

return classics
