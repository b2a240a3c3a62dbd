-- Gives some seeds of a hunt a classic experiment of classic_rows.lua in place of random faults. Chance would take
-- hundreds of seeds to hold one fault for long enough, with the clients and the check that can judge it.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local Draw = core.import("harness/script/draw/draw.lua")
local schedules = core.import("harness/script/draw/schedules.lua")
local code, either, T, word, pick = text.code, text.either, text.timeouts, text.word, text.pick
local classics = {}

-- After `skip` other seeds, each `step`th seed has an experiment, until `count` seeds have had one. From then on, one
-- seed in `period` has one, since CI starts at any seed. The runs of a bundled protocol are so cheap that its first
-- seeds can go to the workloads. Those of an application go to its links.
local THIRD_PARTY = { skip = 0, step = 2, count = 16, period = 5 }
local BUNDLED = { skip = 30, step = 1, count = 16, period = 23 }
local APPLICATION = { skip = 7, step = 3, count = 4, period = 11 }

local function all_rows() return core.import("harness/script/draw/classic_rows.lua") end -- most seeds need none

-- Returns how many seeds up to this one have an experiment.
local function count_until(seed, pace)
  local last_early = pace.skip + pace.step * pace.count
  if seed <= last_early then return math.max(0, (seed - pace.skip + pace.step - 1) // pace.step) end
  return pace.count + (seed - last_early) // pace.period
end

-- These keys of --set ask for another kind of run, unless they have this value.
local OF_APPLICATION = { time = "", services = "", outlast = "" }
local OF_CLUSTER = { size = "", time = "", procedure = "none", quorum = "false", elections = "false",
  members = "false", twins = "0", liars = "0", wait_for_ready = "true", pinned = "", sided = "false" }

local function conflicting_key(d)
  local first = d.wanted_faults and "faults"
  for key, harmless in pairs(d.stated.services and OF_APPLICATION or OF_CLUSTER) do
    if (given(key) or harmless) ~= harmless and (not first or key < first) then first = key end
  end
  return first
end

-- Returns the number of this seed among those with an experiment, or nil. Also returns its number among the others, by
-- which their workloads take turns. It uses no random number.
function classics.position(d)
  local seed, conflict = core.seed(), conflicting_key(d)
  local is_asked = d:selection "classic" or given "classic" == "any"
  if given "classic" == "none" or conflict and not is_asked then return nil, seed end
  if conflict then error(("--set classic and --set %s exclude each other"):format(conflict), 0) end
  if is_asked then return seed, seed end

  local pace = d.bundled and BUNDLED or d.stated.services and APPLICATION or THIRD_PARTY
  local count = count_until(seed, pace)
  local number = count > count_until(seed - 1, pace) and count or nil
  return number, d.bundled and seed or seed - count + (number and 1 or 0)
end

local function has_leader(d, shape)
  return (d.bundled or supports "leader" or supports "status") and not shape.has_no_leader
end

-- With shards or kinds of nodes, only a declared shape says which nodes can serve.
local function conditions_of(d, cluster, parts, shape)
  local is_known = d.bundled or shape.is_declared or not supports "leaders" and #parts.kinds == 0
  local promises = d.bundled or supports "failover" and (d.stated.failover or shape.assumed_failover) ~= nil
  local takeover = is_known and promises and shape.replaces_any and cluster.nodes >= 3
  return { takeover = takeover, no_takeover = not takeover, wall_clocks = not d.bundled or d.bundled_process,
    known_leader = has_leader(d, shape), promotes = not d.bundled and supports "learners",
    maintains = not d.bundled and given "upkeep" ~= "false" and #schedules.drawn_tasks() > 0,
    quorum = (d.bundled or shape.is_declared) and shape.needs_others,
    changes = supports "membership" and not given "members" and cluster.nodes < select(2, d:size_limits()) }
end

-- The loads of the rows: `reads` for every three writes, the choices of `keys`, and the `operations` of a whole run.
local loads = { usual = { reads = 3, keys = { 2, 5, 20 }, operations = 500 } }
for name, load in pairs {
  writes = { reads = 1 }, -- for a minority. It has no deletes, because that of an absent key needs no quorum
  reads = { reads = 12, keys = { 1, 2 }, operations = 1200 }, -- few clients of a lost leader get stuck in a write
  sectors = { value_bytes = 2000 }, -- a part of such a value can be lost
  snapshots = { reads = 1, deletes = true, keys = { 10, 40 }, operations = 1000 },
} do loads[name] = text.extend(loads.usual, load) end

-- The checks of service need requests that a correct system serves at once, so the simplest workloads come first. Only
-- `register` can have the mix and the values of a special load.
local function workloads_for(row, offered)
  if row.leases then return Draw.where(offered, function(w) return w.name == "leases" or w.name == "lock" end) end
  local simple = Draw.where(offered, function(w) return w.simple end)
  local registers = Draw.where(simple, function(w) return row.load and w.name == "register" end)
  return registers[1] and registers or simple[1] and simple
    or Draw.where(offered, function(w) return not w.timed and w.name ~= "tests" end)
end

local function in_turn_of(d, rows, number)
  local offered = d:offered(rows, "classic", true)
  return offered[1] and offered[(number - 1) % #offered + 1]
end

-- Returns the experiment with this number, or nil if none suits the target. It has the fields of its row, and the
-- `workloads` and the `shape` for it.
function classics.choose(d, number, cluster, parts, offered_workloads)
  local shape = number and core.shape_of(cluster.nodes)
  if not shape then return nil end
  local conditions, rows = conditions_of(d, cluster, parts, shape), {}
  for i, row in ipairs(all_rows()) do
    local workloads = workloads_for(row, offered_workloads)
    rows[i] = text.extend(row, { workloads = workloads, shape = shape, promises = conditions,
      forms = workloads[1] and row.forms or {} })
  end
  return in_turn_of(d:with(conditions), rows, number)
end

local function register_with(load)
  local mix = ("read = %d, write = 3%s%s"):format(load.reads, supports "cas" and pick("", ", cas = 1") or "",
    load.deletes and supports "delete" and ", delete = 2" or "")
  local is_large = load.value_bytes and supports "strings" and not given "value_bytes"
  return code("register { %s, keys = %s, mix = { %s }%s }", word "load", word "keys", mix,
    is_large and ", value_bytes = " .. load.value_bytes or word "values")
end

local function workload_of(classic, load, unit)
  local row, ttl = choose(classic.workloads), T(math.max(8, 2 / unit))
  local form = row.name == "register" and register_with(load)
    or row.name == "leases" and code("leases { %s, ttl = %s, renewals = 1, pause = %s }", word "crowd", ttl, T(0.5))
    or row.name == "lock" and code("lock { %s, keys = 2, ttl = %s, hold = %s }", word "clients", ttl, T(0.5, 6))
  return form and text.extend(row, { forms = { form } }) or row
end

-- Returns the time within which a quorum must serve, and the option `within` of the checks for it. By default, they
-- take it from the target file. The bundled protocols also run with settings that make an election slow.
local function limit_of(d, classic, unit, client_timeout)
  if d.bundled then return 40 * unit, ("within = %g"):format(40 * unit) end
  local limit = (d.stated.failover or classic.shape.assumed_failover) + client_timeout
  if not classic.recovers then return limit, "optional = true" end
  limit = limit + (d.stated.recovery or 10)
  return limit, ("within = %g, optional = true"):format(limit)
end

local function checks_of(d, classic, within)
  local wanted, checks = classic.checks or {}, {}
  checks[#checks + 1] = wanted.serves and ("majority_serves { %s }"):format(within) or nil
  checks[#checks + 1] = wanted.elects and has_leader(d, classic.shape) and ("new_leader { %s }"):format(within) or nil
  checks[#checks + 1] = wanted.refuses and classic.promises.quorum and "minority_refuses { optional = true }" or nil
  return checks[1] and table.concat(checks, ", ")
end

-- A client program is a process, and a few of them must do. Otherwise some clients must be left for the nodes that
-- serve, while the others wait for the faulty one.
local function clients_of(d, classic, name, nodes)
  if classic.leases then return 6 end
  if name == "queue" then return nodes end -- each dequeue with an unknown outcome can excuse a lost element
  return nodes * (not d.bundled and supports "client" and 2 or classic.pinned and 8 or 4)
end

-- Completes the `run` of scenario.lua, which has its cluster and its parts.
function classics.plan(d, classic, run)
  local unit = d.bundled and run.cluster.timeout or math.max(run.cluster.timeout, 0.25)
  local client_timeout = tonumber(given "timeout") or math.max(3 * unit, 1)
  local limit, within = 0, nil
  if classic.outlasts then limit, within = limit_of(d, classic, unit, client_timeout) end

  -- A proof that the limit was missed needs requests that fail after it. Afterwards, the faulty nodes get time to join.
  local outage, calm = classic.outlasts and 1.25 * limit or 0, 4 * unit + 0.5
  local time = math.ceil(calm + outage + (classic.lasts + 4) * unit)
  local checks, load = checks_of(d, classic, within), loads[classic.load or "usual"]
  run.size = { name = "classic", small = true, dense = not d.bundled }
  run.offer = text.extend(run.offer, { twins = 0, liars = 0, byzantine = false })
  run.workload = workload_of(classic, load, unit)
  run.theme = { classic = classic, workload = run.workload, unit = unit, outage = outage, checks = checks }
  run.load = { clients = clients_of(d, classic, run.workload.name, run.cluster.nodes), keys = choose(load.keys),
    rate = math.ceil(math.min(load.operations / time, 60 / unit)), pinned = classic.pinned == true,
    sided = classic.pinned == "side", timeout = not d.bundled and client_timeout or nil }
  run.times = { calm = calm, time = time, faults_end = time, tests_quorum = checks ~= nil }
end

local power_loss = text.tagged("undeclared_disk", text.tagged("power", "disk.power_loss"))

local function add_experiment(d, classic, calm, out)
  out:add_every(code("function(cluster)\n        %s\n      end", d:form_of(classic)), calm,
    code("times = 1, min = 0, max = %s", T(0.5)))
end

-- Returns the nemeses.
function classics.nemeses(d, run)
  local classic, unit = run.theme.classic, run.theme.unit
  local restart = "\n        cluster:during(process.kill(others), 0.01)"
  local words = text.extend(run.words.usual, { all = '"all"',
    outage = ("%.4g"):format(run.theme.outage), crash = either("process.kill", d:may_use "power" and power_loss),
    crash_between_names = d:may_use "power" and code("%s(node, { keep = 0.6, tear = 0 })", power_loss)
      or "process.kill(node)",
    task = text.name_from(schedules.drawn_tasks()),
    absent = either("partition.one", not d.forgets and "process.kill"),
    stalled = run.cluster.nodes > 1 and either('"all"', "cluster:without(leader)") or '"all"',
    slow_syncs_of_node = d:may_use "stall" and d:holds "known_bugs fuse"
      and text.tagged("undeclared_disk", code(", disk.stall(node, { by = %s })", T(0.2))) or "",
    restart_others = d.forgets and "" or either("", restart, restart),
    lost_beside_leader = math.max(classic.shape.spare - 1, 0) })
  local out = text.writer(words, unit)
  given "upkeep" -- no maintenance comes on top of an experiment, whatever --set says
  add_experiment(d, classic, run.times.calm, out)
  if d:holds "durable" and d:may_use "kill" and chance(0.5) then
    d.choices.faults.kill = true
    out:add_every(code('%s("all")', word "crash"), run.times.time - 0.2, "min = 0, max = 0.1, duration = 86400")
  end
  return out
end

local service_traits = {
  disks = function(service) return service.supports.syncs end,
  fails_over = function(service)
    return #service.nodes >= 3 and service.has_leader and service.failover and service.supports.failover
  end,
}

local function choose_for_services(d, number)
  local rows = {}
  for i, row in ipairs(all_rows()) do
    local services = Draw.where(d.stated.services, function(service)
      return row.of_service and service.supports.restarts and not (service.once or service.spared)
        and service_traits[row.of_service](service)
    end)
    rows[i] = text.extend(row, { services = services, forms = services[1] and row.forms or {} })
  end
  return in_turn_of(d:with { takeover = true, no_takeover = false, links = true, durable = true, restarts = true,
    syncs = true, fuse = param("power", true) }, rows, number)
end

-- Returns the nemeses of an application's experiment, its length and its checks; or nil if this seed has none.
function classics.for_services(d)
  local number = classics.position(d)
  local classic = number and choose_for_services(d, number)
  if not classic then return nil end

  -- One service may begin its failover only when another has ended its own.
  local names, limit, service = {}, tonumber(given "timeout") or 5, text.quoted(choose(classic.services).name)
  for i, other in ipairs(classic.services) do names[i] = text.quoted(other.name) end
  for _, other in ipairs(d.stated.services) do limit = limit + (other.failover or 0) end
  local outage, calm = classic.outlasts and 1.25 * limit or 0, 2
  local out = text.writer({ leader = ('{ service = %s, who = "leader" }'):format(service),
    all = "{ " .. table.concat(names, ", ") .. " }", outage = ("%.4g"):format(outage) }, 1)
  add_experiment(d, classic, calm, out)
  return out, math.ceil(calm + outage + classic.lasts + 4), classic.outlasts
    and ("majority_serves { optional = true }, new_leader { service = %s, optional = true }"):format(service)
end

return classics
