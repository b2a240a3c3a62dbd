-- drawn_scenario(): draws the whole scenario of a hunt. It decides what kind of run this is, and joins the parts.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local aims = core.import("harness/script/draw/aims.lua")
local faults = core.import("harness/script/draw/faults.lua")
local operators = core.import("harness/script/draw/operators.lua")
local overload = core.import("harness/script/draw/overload.lua")
local schedules = core.import("harness/script/draw/schedules.lua")
local settings = core.import("harness/script/draw/settings.lua")
local workloads = core.import("harness/script/draw/workloads.lua")
local pick = core.import("harness/script/draw/code.lua").pick

local NODES_MAX = 15

-- Returns the largest of the ascending sizes that does not exceed the wanted one. It has three nodes if any size has.
local function nearest(sizes, wanted)
  local found = sizes[1]
  for _, size in ipairs(sizes) do
    if size <= wanted or found < 3 then found = size end
  end
  return found
end

-- A run costs about as much as it has nodes, so large clusters are rare.
local function third_party_nodes(d)
  local usual, fewest = pick(3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 5, 5, 5, 7), 1
  if d.dense and chance(0.88) then usual = 3 end
  if d.stated.sizes then return nearest(d.stated.sizes, usual) end
  local outline = nodes_of(usual)
  if outline and outline[1].kind == outline[usual].kind then return usual end

  -- The kind without a fixed number gets up to three nodes. A fault that --set asks for may need all three.
  while fewest < NODES_MAX and not nodes_of(fewest) do fewest = fewest + 1 end
  local nodes = math.max(3, fewest + (d.any_fault and pick(0, 1, 1, 2, 2) or 2))
  while nodes > 1 and not nodes_of(nodes) do nodes = nodes - 1 end
  return nodes
end

-- Two seeds in 53 have one or two nodes, which rule out most faults.
local function bundled_nodes(d)
  local usual = d.stated.byzantine and pick(4, 4, 4, 4, 4, 4, 4, 4, 4, 5, 7)
    or d.bundled_process and pick(3, 3, 3, 3, 3, 5) or d.elections and pick(3, 5, 5, 7)
    or pick(3, 3, 3, 3, 5, 5, 5, 4, 7)
  if not d.any_fault or given "quorum" or given "procedure" or given "members" or given "elections" then
    return usual
  end
  local sizes = {}
  for i = 1, 53 do sizes[i] = i > 51 and i - 51 or usual end
  return in_turn(sizes)
end

local function choose_cluster(d)
  d.timeout = param("election_timeout", d.bundled and Draw.at_least("heartbeat", 3, pick(0.15, 0.3, 0.3, 0.5))
    or Draw.stated_timeout(d.stated))
  d.elections = param("elections", d.any_fault and d:holds "known_bugs failover" and d:may_use "delay late transfer"
    and not (given "quorum" or given "procedure") and chance(d.bundled_process and 0.05 or 0.2))
  d.nodes = param("nodes", d.bundled and bundled_nodes(d) or third_party_nodes(d))
  d.read_mode = d.bundled
    and param("reads", supports "session_reads" and "local" or pick("index", "index", "lease", "lease", "log"))
  -- A bad lease shows only if a deposed leader gets a read at the right time, so such runs have more of both.
  d.leased = d.read_mode == "lease" and supports "transfer"
  aims.find(d)
end

-- A node with a twin stays faulty. So a run with twins has no theme that needs all nodes, and loses no other node.
local function choose_twins(d, offered)
  local is_free = not (d.members_wanted or given "quorum" == "true" or (given "procedure" or "none") ~= "none")
  local is_drawn = is_free and core.contains(offered, d.fault_row.twin) and (not d.any_fault or chance(0.5))
  local most = math.min(core.byzantine_max(d.nodes), NODES_MAX - d.nodes)
  d.twins = (is_drawn or given "twins") and param("twins", is_drawn and most or 0) or 0
  if d.twins > 0 and not is_free then error("--set twins needs members=false, quorum=false and procedure=none", 0) end
end

local function offer_faults(d)
  d.conditions.byzantine = (given "twins" ~= nil or core.byzantine_max(d.nodes) > 0) and supports "twins"
  if not d.conditions.byzantine and supports "twins" and (d:selection "faults" or {}).twin then
    error("--set faults=twin: this target and cluster tolerate no twin; add --set twins=1 to have one anyway", 0)
  end
  local rows = faults.rows(d)
  d.fault_row = {}
  for _, row in ipairs(rows) do d.fault_row[row.name] = row end
  local offered = d:offered(rows, "faults", true)
  d.faults = core.without(offered, { d.fault_row.members, d.fault_row.twin })

  d.members_wanted = param("members", not d.any_fault and core.contains(offered, d.fault_row.members))
  if param("faults", "any") == "members" and not d.members_wanted then
    error("--set faults=members and --set members=false leave no fault", 0)
  end
  if d.members_wanted and not supports "membership" then
    error("--set members=true: this target's membership is fixed", 0)
  end
  choose_twins(d, offered)
end

-- Many cheap runs find most bugs. Only long and heavy ones fill logs, queues and tables.
--
-- For a third-party system, a small run costs several times as much as a short one, so its weight is low.
-- Within short runs, too, what costs much is rare: large clusters, maintenance, membership changes and large values.
local function choose_size(d)
  local conditions, wants_procedure = d.conditions, given "procedure" and given "procedure" ~= "none"
  conditions.long_runs = given "size" ~= nil or d.bundled and not d.bundled_process -- processes cost too much
  local boots_twins = (d.twins or 0) > 0 and not given "size" -- a short run would end before they are ready
  conditions.short_runs = not (d.bundled or wants_procedure or boots_twins or given "quorum" == "true")
  conditions.promises = d.stated.failover ~= nil and supports "failover" and supports "status"
  conditions.shared = conditions.short_runs and not given "size"
  d.choices.size = {} -- twins may undo an earlier choice
  d.size = d:use(choose(d:offered({
    { name = "short", weight = 94, needs = "short_runs" },
    { name = "small", weight = 95, weight_if = { shared = 3 } },
    { name = "quiet", weight = 3, needs = "short_runs promises" },
    { name = "long", weight = 4, needs = "long_runs" },
    { name = "heavy", needs = "long_runs bundled" },
  }, "size"))).name
  d.dense = d.size == "short" or d.size == "quiet" -- a quiet run begins like a short one
  d.small = d.dense or d.size == "small"
end

-- A run has at most one theme: an operator's procedure, many elections, or a quorum that must keep serving.
local function choose_theme(d)
  d.procedure = operators.choose_procedure(d)
  if d.twins > 0 then d.procedure, d.choices.procedure = nil, {} end
  d.workload = d.procedure and d.procedure.workload or d.workload

  local fits = d.workload.simple == true and d.nodes >= 3
  d.elections = param("elections", d.elections and fits and d.small and d.size ~= "quiet" and not d.procedure)
  if d.elections and d.nodes < 3 then error("--set elections=true needs --set nodes=3 or more", 0) end

  -- With shards or kinds of nodes, a majority of all nodes is no quorum.
  local can_test_quorum = fits
    and (d.bundled or d.stated.failover ~= nil and supports "failover" and not supports "leaders" and #d.kinds == 0)
  d.quorum = param("quorum", can_test_quorum and d.size ~= "heavy" and not d.dense and d.any_fault and d:may_use "cut"
    and not (d.members_wanted or d.procedure or d.elections or d.twins > 0) and chance(0.25))

  if d.elections and (d.quorum or d.procedure) then
    error("--set elections=true needs quorum=false and procedure=none", 0)
  elseif d.procedure and (d.quorum or d.members_wanted) then
    error("--set procedure needs quorum=false and members=false", 0)
  elseif d.quorum and d.members_wanted then
    error("--set quorum=true needs fixed members; use --set members=false", 0)
  elseif d.quorum and not can_test_quorum then
    error("--set quorum=true needs --set nodes=3 or more, --set workload=register,append, and a bundled protocol or a "
      .. "target file with `failover` and without shards or kinds", 0)
  end
end

-- The time for a quorum to serve again. A third-party system may first have to recover from the earlier faults, and a
-- client may wait for a faulty node.
local function quorum_limit(d)
  if d.bundled then return 40 * d.timeout end
  local client_timeout = tonumber(given "timeout") or math.max(8 * d.timeout, 2)
  return (d.stated.recovery or 10) + (d.stated.failover or 0) + client_timeout
end

-- The time after a fault in which a system may still elect leaders and copy data. It may back off for as long as the
-- faults have lasted.
local function recovery_limit(d)
  if #d.nemeses == 0 and not d.is_early then return d.stated.failover end
  return d.stated.failover + (d.stated.recovery or 10) + (d.faults_end or d.time)
end

-- Faults begin at once, in some runs before the nodes are ready. A workload that is not simple first sets itself up.
local function plan_dense_time(d)
  local can_be_early = d:holds "early_faults" and d.workload.simple and #d.faults > 0
  d.is_early = not param("wait_for_ready", not (can_be_early and chance(0.4)))
  d.calm = d.is_early and 0 or d.workload.simple and pick(0, 0.5 * d.timeout) or d.timeout + 0.5
  if d.size ~= "quiet" then
    d.time = param("time", d.time)
    return
  end
  local faulty = d.time / 2
  d.time = param("time", math.ceil(3 * faulty + d.stated.failover + (d.stated.recovery or 10) + 10 * d.timeout))
  d.faults_end = math.min(faulty, d.time / 4)
end

-- Faults start between d.calm and d.faults_end, or else d.time.
local function plan_time(d)
  if d.dense then return plan_dense_time(d) end
  d.is_early = not d.bundled and not param("wait_for_ready", true)

  -- The system first gets time to serve, or the faults might leave nothing to check. A few runs disturb its start, too.
  local calm = (chance(0.03) or d.is_early) and 0 or 3 * d.timeout + (d.workload.simple and 0.5 or 2)
  local ending = d.bundled and 2 * quorum_limit(d) or quorum_limit(d) + 6 * d.timeout -- without new faults
  local time = d.time
  if d.procedure then time = time + 4 * d.nodes * d.timeout + (d.bundled and 0 or 15) end
  if d.quorum and d.small then time = (d.bundled and 20 or 10) * d.timeout end
  d.time = param("time", d.quorum and math.ceil(calm + time + ending) or time + calm // 1)

  if d.quorum and d.time <= calm + ending then -- too short for the test to fail
    d.quorum = param("quorum", false)
    if d.quorum then error(("--set quorum=true needs a time of more than %g seconds"):format(calm + ending), 0) end
  end
  d.calm = math.min(calm, d.time / 4)
  d.faults_end = d.quorum and d.time - ending or d.procedure and d.time / 2
end

-- Only a run with a long time without faults can show that a follower stays behind, or that a leader is not stable.
local function checks_of_quiet_time(d)
  local is_quiet = d.size == "quiet" or #d.nemeses == 0
  if d.bundled or not (is_quiet and d.conditions.promises and d.workload.simple and d.nodes > 1) then return end
  local limit = recovery_limit(d)
  if d.time <= limit + (d.faults_end or 0) then return end
  return ("%s {}, catches_up { within = %g, optional = true }, stable_leader { quiet = %g, optional = true }")
    :format(d.workload.name, limit, limit)
end

local function checks_of(d)
  local checks = d.procedure and d.procedure.checks or checks_of_quiet_time(d)
  if d.quorum then
    checks = (d.bundled and "linearizable(), majority_serves { within = %g }, catches_up { within = %g }"
      or "linearizable(), majority_serves { within = %g, optional = true }"):format(quorum_limit(d), quorum_limit(d))
  end
  return checks and "  checks = { " .. checks .. " },\n" or ""
end

-- Returns the fields that only processes have.
local function start_and_stop(d)
  if d.bundled then return d.bundled_process and d.tags.undeclared_disk and " disk_faults = true," or "" end
  return (" early_stop = %s,%s"):format(Draw.field("early_stop", true), d.is_early and " wait_for_ready = false," or "")
end

--| @term hunt-frequencies [commands/hunting]
--| How often a hunt generates each workload, run size and feature.
--|
--| Starting at seed 1, a hunt uses each supported workload once before it repeats any. On the bundled Raft, for
--| example, seeds 1 to 19 cover all 19 workloads. Later seeds favour some workloads, such as `register`. A workload can
--| miss its turn if the seed also chooses a `restore` procedure, or a setting that rules the workload out, such as
--| Zab's `reads=local`.
--|
--| By default, harrow generates each feature this often:
--|
--| - two or three faults around one node, together or in sequence; some wait for a [moment](hunts.md#moments): a third
--|   of the nemeses.
--| - [membership changes](faults.md#membership-changes), down to one voter, in addition to the other faults: 1 run in
--|   7; for third-party systems, 1 `short` run in 5 of `register` and `append`, 1 in 50 of other workloads, and 1
--|   `small` run in 4.
--| - an [operator procedure](faults.md#what-operators-do): 1 `small` run in 5; for a bundled protocol, 1 in 13, of
--|   which a third restore a backup.
--| - as many [twins](../guides/byzantine.md) as the target tolerates, in addition to the other faults: 1 run in 2. For
--|   a third-party system, that run is `small`.
--| - repeated elections, while late messages from earlier terms keep arriving: 1 run in 8.
--| - only a quorum is healed, as in TigerBeetle's simulator: 1 run in 8 of a bundled protocol. The quorum must serve
--|   requests within 40 election timeouts, which exposes livelocks.
--| - a [test of overload](hunts.md#overload), without other faults: 1 run in 97 of a bundled protocol in the simulator.
--| - a log of only 256 entries: 1 run in 3 of a bundled protocol. These runs always heal all nodes, because a small log
--|   has [limits](kv.md#quota-and-memory).
--| - a minority stays killed, paused or isolated, or its disks hang: 1 `small` run in 12, if the target file has
--|   `failover`. The other nodes must serve within the sum of the target's `recovery` and `failover` times and the
--|   client timeout.
--| - 3, 4, 5 or 7 nodes, or the nearest of the target file's `sizes`: 93 %, 1.5 %, 4.5 % and 1 % of third-party runs.
--| - a single fault in 14 election timeouts, so that the cluster has time to move on without the faulty node: half of
--|   the `short` runs of `leases`, `watch` and `registry`.
--| - faults [during the start](scenarios.md#faults-during-the-start): 2 in 5 of the `short` and `quiet` runs of
--|   `register` and `append`, unless the target file has `setup` or lacks `"early_faults"`.
--|
--| Each run has one of these sizes:
--|
--| - size `short`: 8 election timeouts, with mostly 3 to 10 operations per timeout, and at most 30. Faults begin at
--|   once, and follow each other closely. These are 94 % of third-party runs.
--| - size `quiet`: a few faults, and then a long time without any. In it, every follower must catch up, and no election
--|   may happen. A run without any fault has these checks, too. This size is used in 3 % of third-party runs, if the
--|   target file has `failover` and `status`.
--| - size `small`: about 11 s and a few hundred operations. For a third-party system, the run lasts 14 or 20 election
--|   timeouts, with 3 to 100 operations per timeout. These are 95 % of bundled runs; 3 % of third-party runs.
--| - size `long`: up to 60 s and 18,000 operations. These are 4 % of bundled runs.
--| - size `heavy`: up to 1,200 clients and 2,000 operations per second. These are 1 % of bundled runs.
--|
--| One run in 17 of a bundled protocol has many keys, to test snapshots that are too large for one message: 200 in a
--| `small` run, and otherwise 2,000. More than half of these runs delete keys, and as many check that replicas catch
--| up. One run in 6 of `process=true` moves the wall clock.
local function for_cluster(d, own_settings)
  if not d.bundled then choose_size(d) end -- the number of nodes depends on it
  choose_cluster(d)
  offer_faults(d)
  if d.bundled or d.twins > 0 and not given "size" then choose_size(d) end
  d.workload = workloads.choose(d)
  choose_theme(d)
  workloads.size(d)
  plan_time(d)

  schedules.add_faults(d, d.workload.fears)
  if d.twins > 0 then schedules.add_twins(d) end
  if d.elections then schedules.add_elections(d) end
  if d.bundled_process and d.any_fault and not d.procedure then schedules.add_io_faults(d) end
  schedules.add_upkeep(d)
  local patience = pick(2, 4, 20)
  if d.quorum then schedules.add_faulty_minority(d) end
  if d.procedure then operators.add_procedure(d) end

  local links = settings.network(d)
  local client = settings.client(d, d.quorum and 2 or patience)
  local cluster = settings.cluster(d)
  local spares = operators.add_changes(d) or d.procedure and d.procedure.spares or 0
  local slots = d.twins > 0 and " twins = " .. d.twins .. ","
    or spares > 0 and " spares = " .. Draw.field("spares", spares) .. "," or ""
  local workload, settle = workloads.write(d), param("settle", d:settle_time())
  schedules.add_clock_faults(d)
  return ([[
return {
  nodes = %s,%s time = %g, settle = %g, min_ops = %s,%s
  client = { %s },
  network = { %s },
  workload = %s,
  nemesis = {
%s  },
%s}
]]):format(d.nodes, slots, d.time, settle,
    Draw.field("min_ops", 1), start_and_stop(d) .. cluster .. own_settings, client, links,
    workload, table.concat(d.nemeses), checks_of(d))
end

-- An application has its own nodes and timeouts, so only a light workload is drawn here. anything {} does the rest.
local function for_services(d, own_settings)
  d.workload, d.timeout, d.small = workloads.choose(d), 1, true
  d.clients, d.rate, d.keys = pick(4, 8), pick(5, 10, 20), pick(1, 2, 5)
  return ("return {%s\n  workload = %s,\n  nemesis = anything {},\n}\n")
    :format(start_and_stop(d) .. own_settings, workloads.write(d))
end

--| @term node-program-hunts [commands/hunting]
--| What a hunt generates for a node program.
--|
--| If you do not set `workload`, harrow uses short runs to detect which [workload](workloads.md#node-programs) the
--| program serves. These runs cannot tell Maelstrom's two counter workloads apart. harrow chooses `pn-counter` if the
--| program's file name contains `pn-counter` or `pn_counter`, and otherwise `g-counter`.
--|
--| A generated scenario for a node program has 3 or 5 nodes and up to three nemeses. By default, it uses `faults=any`,
--| which means all faults except the crashes `kill` and `power`. To add those, pass `--set faults=any,kill,power`.
--| `--set` also accepts `nodes`, `time`, `latency`, `clients`, `rate`, `timeout`, `keys`, `consistency`, `topology` and
--| `converge`.

-- Returns the source text and the seed's choices.
local function generate(only_printed)
  local d = Draw.new()
  if not d.bundled and supports "maelstrom" then return maelstrom.draw() end
  d.only_printed, d.comment = only_printed, ""
  d:read_fault_parameters()
  local under_stress = overload.draw(d)
  if under_stress then return under_stress, d.choices end

  local own_settings = settings.of_target(d)
  local text = (d.stated.services and for_services or for_cluster)(d, own_settings)
  return d.comment .. text, d.choices
end

--| @function drawn_scenario() -> Scenario [scenarios/generated-scenarios]
--| Returns the scenario that [a hunt](hunts.md) generates from this seed.
--| @example return drawn_scenario()
local function drawn_scenario() return drawn(core.generate_scenario(generate)) end

return { drawn_scenario = drawn_scenario }
