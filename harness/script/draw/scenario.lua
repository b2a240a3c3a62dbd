-- drawn_scenario(): draws the whole scenario of a hunt. for_cluster() lists the steps. Each takes the earlier choices
-- that it needs, and returns its own. The late steps need most of the early choices, and get them together as `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local aims = core.import("harness/script/draw/aims.lua")
local classics = core.import("harness/script/draw/classics.lua")
local faults = core.import("harness/script/draw/faults.lua")
local loads = core.import("harness/script/draw/load.lua")
local operators = core.import("harness/script/draw/operators.lua")
local overload = core.import("harness/script/draw/overload.lua")
local schedules = core.import("harness/script/draw/schedules.lua")
local settings = core.import("harness/script/draw/settings.lua")
local workloads = core.import("harness/script/draw/workloads.lua")
local text = core.import("harness/script/draw/code.lua")
local pick, extend, concat = text.pick, text.extend, table.concat

local NODES_MAX = 15

local function refuse_if(is_wrong, message) if is_wrong then error("--set " .. message, 0) end end

-- Returns the largest of the ascending sizes that does not exceed the wanted one. It has three nodes if any size has.
local function nearest(sizes, wanted)
  local found = sizes[1]
  for _, size in ipairs(sizes) do
    if size <= wanted or found < 3 then found = size end
  end
  return found
end

-- A run costs about as much as it has nodes, so large clusters are rare.
local function third_party_nodes(d, size)
  local usual, fewest = pick(3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 5, 5, 5, 7), 1
  if size.dense and chance(0.88) then usual = 3 end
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
local function bundled_nodes(d, for_elections)
  local usual = d.stated.byzantine and pick(4, 4, 4, 4, 4, 4, 4, 4, 4, 5, 7)
    or d.bundled_process and pick(3, 3, 3, 3, 3, 5) or for_elections and pick(3, 5, 5, 7)
    or pick(3, 3, 3, 3, 5, 5, 5, 4, 7)
  local is_free = d.any_fault and not (given "quorum" or given "procedure" or given "members" or given "elections")
  local turn = is_free and Draw.turn(53) or 0
  return turn > 51 and turn - 51 or usual
end

-- `timeout` is the election timeout. A cluster that is made `for_elections` may still get another theme.
local function choose_cluster(d, size)
  local timeout = param("election_timeout", d.bundled and Draw.at_least("heartbeat", 3, pick(0.15, 0.3, 0.3, 0.5))
    or Draw.stated_timeout(d.stated))
  local elections = param("elections", d.any_fault and d:holds "known_bugs failover" and d:may_use "delay late transfer"
    and not (given "quorum" or given "procedure") and chance(d.bundled_process and 0.05 or 0.2))
  local nodes = param("nodes", d.bundled and bundled_nodes(d, elections) or third_party_nodes(d, size))
  local read_mode = d.bundled
    and param("reads", supports "session_reads" and "local" or pick("index", "index", "lease", "lease", "log"))
  -- A bad lease shows only if a deposed leader gets a read at the right time, so such runs have more of both.
  local leased = read_mode == "lease" and supports "transfer"
  return { timeout = timeout, for_elections = elections, nodes = nodes, read_mode = read_mode, leased = leased }
end

-- Returns how many nodes get twins, and how many lie. Such a node stays faulty, so a run has only one of the two
-- kinds, no theme that needs all nodes, and loses no other node.
local function choose_byzantine(d, nodes, offers_twins, offers_liars, wants_members)
  local is_free = not wants_members and (given "procedure" or "none") == "none"
  local may_twin = is_free and given "quorum" ~= "true" and (given "liars" or "0") == "0"
  local draws_twins = may_twin and offers_twins
    and (not (d.any_fault or offers_liars) or chance(offers_liars and d.any_fault and 0.35 or 0.5))
  local most = core.byzantine_max(nodes)
  local twins = (draws_twins or given "twins")
    and param("twins", draws_twins and math.min(most, NODES_MAX - nodes) or 0) or 0
  refuse_if(twins > 0 and not may_twin, "twins needs members=false, quorum=false, liars=0 and procedure=none")

  local draws_liars = is_free and offers_liars and twins == 0 and (not d.any_fault or chance(0.75))
  local liars = (draws_liars or given "liars") and param("liars", draws_liars and most or 0) or 0
  refuse_if(liars > 0 and not is_free, "liars needs members=false and procedure=none")
  return twins, liars
end

-- Whether the run may have the fault `name`, which needs the `feature`. --set may ask for more nodes with it than the
-- target tolerates; that key has the feature's name.
local function may_be_byzantine(d, cluster, name, feature)
  local may = (given(feature) ~= nil or core.byzantine_max(cluster.nodes) > 0) and supports(feature)
  refuse_if(not may and supports(feature) and (d:selection "faults" or {})[name],
    ("faults=%s: this target and cluster tolerate no %s; add --set %s=1 to have one anyway")
      :format(name, name, feature))
  return may
end

-- Returns the offer: the rows of the `faults` to choose from, all rows by name, whether --set asks for changes of the
-- `members`, the numbers of `twins` and `liars`, and whether it has either (`byzantine`).
local function offer_faults(d, cluster, parts)
  local conditions = { byzantine = may_be_byzantine(d, cluster, "twin", "twins"),
    lying = may_be_byzantine(d, cluster, "lie", "liars") }
  local rows, named = faults.rows(d, cluster, parts), {}
  for _, row in ipairs(rows) do named[row.name] = row end
  local offered = d:with(conditions):offered(rows, "faults", true)

  -- A run records the first default of a parameter, so `members` gets its default only once that has been drawn.
  local members = not d.any_fault and core.contains(offered, named.members)
  if given "members" then members = param("members", members) end
  refuse_if(given "faults" == "members" and not members, "faults=members and --set members=false leave no fault")
  refuse_if(members and not supports "membership", "members=true: this target's membership is fixed")
  local twins, liars = choose_byzantine(d, cluster.nodes, core.contains(offered, named.twin),
    core.contains(offered, named.lie), members)
  return { faults = core.without(offered, { named.members, named.twin, named.lie }), named = named, members = members,
    twins = twins, liars = liars, byzantine = twins + liars > 0 }
end

local function promises_failover(d) return d.stated.failover ~= nil and supports "failover" and supports "status" end

-- Many cheap runs find most bugs. Only long and heavy ones fill logs, queues and tables.
--
-- For a third-party system, a small run costs several times as much as a short one, so its weight is low.
-- Within short runs, too, what costs much is rare: large clusters, maintenance, membership changes and large values.
local function choose_size(d, twins)
  local wants_procedure = given "procedure" and given "procedure" ~= "none"
  local boots_twins = twins > 0 and not given "size" -- a short run would end before they are ready
  local short_runs = not (d.bundled or wants_procedure or boots_twins or given "quorum" == "true")
  local long_runs = given "size" ~= nil or d.bundled and not d.bundled_process -- processes cost too much
  return choose(d:with({ short_runs = short_runs, long_runs = long_runs, promises = promises_failover(d),
    shared = short_runs and not given "size" }):offered({
    { name = "short", weight = 94, needs = "short_runs", small = true, dense = true },
    { name = "small", weight = 95, weight_if = { shared = 3 }, small = true },
    { name = "quiet", weight = 3, needs = "short_runs promises", small = true, dense = true }, -- begins like "short"
    { name = "long", weight = 4, needs = "long_runs" },
    { name = "heavy", needs = "long_runs bundled" },
  }, "size"))
end

-- A run has at most one theme: an operator's `procedure`, many `elections`, or a quorum that must keep serving. The
-- theme also has the `workload`, since a procedure may bring its own instead of `usual`.
local function choose_theme(d, varied, size, cluster, parts, offer, usual)
  local procedure = operators.choose_procedure(d, varied, size, cluster, offer, usual)
  if offer.byzantine then procedure = false end
  local workload = procedure and procedure.workload or usual

  local fits = workload.simple == true and cluster.nodes >= 3
  local elections = param("elections",
    cluster.for_elections and fits and size.small == true and size.name ~= "quiet" and not procedure)
  refuse_if(elections and cluster.nodes < 3, "elections=true needs --set nodes=3 or more")

  -- With shards or kinds of nodes, a majority of all nodes is no quorum.
  local can_test_quorum = offer.liars > 0 and cluster.nodes >= 4 or fits and (d.bundled
    or d.stated.failover ~= nil and supports "failover" and not supports "leaders" and #parts.kinds == 0)
  local quorum = param("quorum", can_test_quorum and size.name ~= "heavy" and not size.dense
    and (offer.liars > 0 or d.any_fault and d:may_use "cut")
    and not (offer.members or procedure or elections or offer.twins > 0) and chance(offer.liars > 0 and 0.75 or 0.25))

  refuse_if(elections and (quorum or procedure), "elections=true needs quorum=false and procedure=none")
  refuse_if(procedure and (quorum or offer.members), "procedure needs quorum=false and members=false")
  refuse_if(quorum and offer.members, "quorum=true needs fixed members; use --set members=false")
  refuse_if(quorum and not can_test_quorum, "quorum=true needs --set nodes=3 or more, --set workload=register,append, "
    .. "and a bundled protocol or a target file with `failover` and without shards or kinds")
  return { procedure = procedure, elections = elections, wants_quorum = quorum, workload = workload,
    liars = offer.liars }
end

-- The time for a quorum to serve again. A third-party system may first have to recover from the earlier faults, and a
-- client may wait for a faulty node. With liars, each may be the primary in turn, for 16 election timeouts.
local function quorum_limit(d, timeout, theme)
  if d.bundled then return (theme.liars > 0 and 14 + 16 * theme.liars or 40) * timeout end
  local client_timeout = tonumber(given "timeout") or math.max(8 * timeout, 2)
  return (d.stated.recovery or 10) + (d.stated.failover or 0) + client_timeout
end

-- Returns the times: faults start between `calm` and `faults_end`, or else the run's `time`. In a dense run, they begin
-- at once, and with `is_early` before the nodes are ready. A workload that is not simple first sets itself up.
local function plan_dense_times(d, size, timeout, offer, workload, load)
  local can_be_early = d:holds "early_faults" and workload.simple and #offer.faults > 0
  local is_early = not param("wait_for_ready", not (can_be_early and chance(0.4)))
  local calm = is_early and 0 or workload.simple and pick(0, 0.5 * timeout) or timeout + 0.5
  if size.name ~= "quiet" then -- a start takes some of the time
    return { is_early = is_early, calm = calm, time = param("time", math.ceil((is_early and 1.5 or 1) * load.time)) }
  end
  local faulty = load.time / 2
  local time = param("time", math.ceil(3 * faulty + d.stated.failover + (d.stated.recovery or 10) + 20 * timeout))
  return { is_early = is_early, calm = calm, time = time, faults_end = math.min(faulty, time / 4) }
end

-- Returns the times of any other run. It `tests_quorum` if its theme wants that, and there is time for it.
local function plan_times(d, size, cluster, theme, load)
  local timeout, time, quorum = cluster.timeout, load.time, theme.wants_quorum
  local is_early = not d.bundled and not param("wait_for_ready", true)

  -- The system first gets time to serve, or the faults might leave nothing to check. A few runs disturb its start, too.
  local calm = (chance(0.03) or is_early) and 0 or 3 * timeout + (theme.workload.simple and 0.5 or 2)
  local limit = quorum_limit(d, timeout, theme)
  local ending = d.bundled and 2 * limit or limit + 6 * timeout -- no new faults
  if theme.procedure then time = time + operators.procedure_time(d, cluster) end
  if quorum and size.small then time = (d.bundled and 20 or 10) * timeout end
  time = param("time", quorum and math.ceil(calm + time + ending) or time + calm // 1)

  local tests_quorum = quorum and time > calm + ending -- or the test could not fail
  refuse_if(quorum and not tests_quorum and given "quorum",
    ("quorum=true needs a time of more than %g seconds"):format(calm + ending))
  return { is_early = is_early, calm = math.min(calm, time / 4), time = time, tests_quorum = tests_quorum,
    faults_end = tests_quorum and time - ending or theme.procedure and time / 2 }
end

-- Completes a `run` without a classic experiment: the theme, the load and the times.
local function plan_run(d, run)
  local size, cluster, offer = d:use(run.size), run.cluster, run.offer
  run.theme = choose_theme(d, run.varied, size, cluster, run.parts, offer, run.turn.row)
  run.workload, run.load = run.theme.workload, loads.choose(d, size, cluster, run.theme)
  run.times = size.dense and plan_dense_times(d, size, cluster.timeout, offer, run.workload, run.load)
    or plan_times(d, size, cluster, run.theme, run.load)
end

-- Returns the nemeses, and the patience of the clients, whose random number comes between theirs.
local function choose_faults(d, run, pool)
  if run.theme.classic then return classics.nemeses(d, run), 2 end
  local out = schedules.writer(run)
  schedules.add_faults(d, run, pool, out)
  if run.offer.twins > 0 then schedules.add_twins(d, run, out) end
  if run.offer.liars > 0 then schedules.add_liars(d, run, out) end
  if run.theme.elections then schedules.add_elections(d, run.times.calm, out) end
  if d.bundled_process and d.any_fault and not run.theme.procedure then schedules.add_io_faults(d, run, out) end
  schedules.add_upkeep(d, run, pool, out)
  local patience = pick(2, 4, 20)
  if run.times.tests_quorum and run.offer.liars == 0 then schedules.add_faulty_minority(d, run, out) end
  if run.theme.procedure then operators.add_procedure(d, run, pool, out) end
  return out, run.times.tests_quorum and 2 or patience
end

-- Only a run with a long time without faults can show that a follower stays behind, or that a leader is not stable.
local function checks_of_quiet_time(d, run, time, has_faults)
  local is_quiet, faults_end = not d.bundled and (run.size.name == "quiet" or not has_faults), run.times.faults_end
  if not (is_quiet and promises_failover(d) and run.workload.simple and run.cluster.nodes > 1) then return end
  -- After a fault, a system may still elect leaders and copy data. It may back off for as long as the faults lasted.
  local limit = (has_faults or run.times.is_early)
    and d.stated.failover + (d.stated.recovery or 10) + (faults_end or time) or d.stated.failover
  if time <= limit + (faults_end or 0) then return end
  return ("%s {}, catches_up { within = %g, optional = true }, stable_leader { quiet = %g, optional = true }")
    :format(run.workload.name, limit, limit)
end

local function checks_of(d, run, workload, time, has_faults)
  if run.theme.classic then
    local own = run.workload.simple and run.workload.name .. " {}" or workload
    return run.theme.checks and ("  checks = { %s,\n    %s },\n"):format(own, run.theme.checks) or ""
  end
  local limit = run.times.tests_quorum and quorum_limit(d, run.cluster.timeout, run.theme)
  local checks = limit and (d.bundled and "%s, majority_serves { within = %g }, catches_up { within = %g }"
      or "%s, majority_serves { within = %g, optional = true }")
      :format(run.workload.simple and "linearizable()" or workload, limit, limit)
    or run.theme.procedure and run.theme.procedure.checks or checks_of_quiet_time(d, run, time, has_faults)
  return checks and "  checks = { " .. checks .. " },\n" or ""
end

-- Returns the field for the nodes that the cluster gets later. `spares` is what membership changes need, if any.
local function slots_of(run, spares)
  if run.offer.twins > 0 then return " twins = " .. run.offer.twins .. "," end
  spares = spares or (run.theme.procedure or run.theme.classic or {}).spares or 0
  return spares > 0 and " spares = " .. Draw.field("spares", spares) .. "," or ""
end

-- Returns the fields that only processes have.
local function start_and_stop(d, is_early, tags)
  local disks = tags.undeclared_disk and " disk_faults = true," or ""
  if d.bundled then return d.bundled_process and disks or "" end
  return (" early_stop = %s,%s%s"):format(Draw.field("early_stop", true), is_early and " wait_for_ready = false," or "",
    disks)
end

local TEMPLATE = [[
%sreturn {
  nodes = %s,%s time = %g, settle = %g, min_ops = %s,%s
  client = { %s },
  network = { %s },
  workload = %s,
  nemesis = {
%s  },
%s}
]]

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
--| - a [classic experiment](hunts.md#classic-experiments) in place of all that follows: for a third-party system, the
--|   odd seeds up to 31, and then 1 run in 5; for a bundled protocol, seeds 31 to 46, and then 1 run in 23; for an
--|   application, seeds 8, 11, 14 and 17, and then 1 run in 11.
--| - two or three faults around one node, together or in sequence; some wait for a [moment](hunts.md#moments): a third
--|   of the nemeses.
--| - [membership changes](faults.md#membership-changes), down to one voter, in addition to the other faults: 1 run in
--|   7; for third-party systems, 1 `short` run in 3 of `register` and `append` whose start is undisturbed, 1 in 50
--|   of other workloads, and 1 `small` run in 4.
--| - an [operator procedure](faults.md#what-operators-do): 1 `small` run in 5; for a bundled protocol, 1 in 13, of
--|   which a third restore a backup.
--| - as many [twins](../guides/byzantine.md) as the target tolerates, in addition to the other faults: 1 run in 2. For
--|   a third-party system, that run is `small`. PBFT in the simulator has them in 1 run in 3, and as many liars in
--|   1 run in 2. Most of those lie to the end, while the other nodes must serve requests and catch up.
--| - repeated elections, while late messages from earlier terms keep arriving: 1 run in 8.
--| - only a quorum is healed, as in TigerBeetle's simulator: 1 run in 8 of a bundled protocol. The quorum must serve
--|   requests within 40 election timeouts, which exposes livelocks.
--| - a [test of overload](hunts.md#overload), without other faults: 1 run in 97 of a bundled protocol in the simulator.
--| - links or disks that [stay slow](hunts.md#overload): another 1 run in 97.
--| - a [focused run](hunts.md#focused-runs) in place of any other but these two: 2 runs in 11 of a bundled protocol in
--|   the simulator. The other fractions leave these runs out.
--| - a log of only 256 entries: 1 run in 3 of a bundled protocol. These runs always heal all nodes, because a small log
--|   has [limits](kv.md#quota-and-memory).
--| - tiny [limits of the store](kv.md#lower-limits): 10 runs in 41 of a bundled protocol in the simulator. Such a run
--|   lowers each limit with a probability of 1/2, but the quota with 1/10 unless its workload deletes keys. If it heals
--|   only a quorum, it lowers only the limits of watches. A restore keeps the usual quota and size of values.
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
--|   once, and follow each other closely. These are 94 % of third-party runs. Some are *busy*, with 40 to 90 operations
--|   per timeout: half of the runs of `register`, `append`, `counter`, `set` and `transactions`, and 1 in 20 of other
--|   workloads without leases. Three in four are busy if a run costs much anyway, because the target has a client
--|   program, `prepare`, or an election timeout of 2 s or more.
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
local function for_cluster(d, own_settings, varied, only_printed)
  -- The size and the cluster. A third-party system's nodes depend on the size, but twins then need another size.
  local first_size = not d.bundled and choose_size(d, 0)
  local cluster = choose_cluster(d, first_size)
  local parts = aims.find(d, cluster)
  d = d:with(parts.conditions)
  local offer = offer_faults(d, cluster, parts)
  local size = (d.bundled or offer.twins > 0 and not given "size") and choose_size(d, offer.twins) or first_size

  -- The workload, and either a classic experiment or a theme, with the load and the times for it.
  local number, ordinal = classics.position(d)
  local for_workloads = extend(d, { ordinal = ordinal }):with { honest_bundled = d.bundled and offer.liars == 0 }
  local turn = workloads.choose(for_workloads, size.name, only_printed)
  local run = { varied = varied, size = size, cluster = cluster, parts = parts, offer = offer, turn = turn }
  local classic = classics.choose(d, number, cluster, parts, turn.offered)
  if classic then classics.plan(d, classic, run) else plan_run(d, run) end
  local times = run.times
  run.words = aims.words(cluster, parts, run.size.dense, run.load.pinned)

  -- The faults, and what adapts to them.
  local pool = schedules.choose_pool(d, run)
  local nemeses, patience = choose_faults(d, run, pool)
  local network, region_faults = settings.network(d, run)
  local client = settings.client(d, run, patience)
  local cluster_settings, extra_time = settings.cluster(d, run, nemeses.tags)
  local changes, spares = operators.changes(d, run, pool, nemeses.tags)
  local slots, time = slots_of(run, spares), times.time + extra_time
  if nemeses.tags.writes then run.load = loads.for_disk_faults(run) end
  local workload = workloads.write(d, run, time, nemeses.tags)
  local settle = param("settle", Draw.settle_time(cluster.timeout, time, d.stated.recovery))
  local clock_faults = schedules.clock_faults(d, run)
  local checks = checks_of(d, run, workload, time, #nemeses + #region_faults + #changes + #clock_faults > 0)
  cluster_settings = settings.with_tiny_store(d, run, cluster_settings)

  return TEMPLATE:format(turn.comment, cluster.nodes, slots, time, settle, Draw.field("min_ops", 1),
    start_and_stop(d, times.is_early, nemeses.tags) .. cluster_settings .. own_settings, client, network, workload,
    concat(nemeses) .. concat(region_faults) .. concat(changes) .. concat(clock_faults), checks)
end

-- Returns the fields of an application's scenario that follow its workload.
local function faults_of_services(d, row, workload)
  local nemeses, time, checks = classics.for_services(d)
  if not nemeses then return "  nemesis = anything {},\n" end
  local own_check = row.name == "tests" and "" or workload .. ",\n    " -- harrow adds the check of test commands
  return ("  time = %g, settle = %g, min_ops = 1,%s\n  nemesis = {\n%s  },\n%s"):format(time,
    core.import("harness/script/draw/services.lua").settle_time(d, time),
    nemeses.tags.undeclared_disk and " disk_faults = true," or "", concat(nemeses),
    checks and "  checks = { " .. own_check .. checks .. " },\n" or "")
end

-- An application has its own nodes and timeouts, so only a light workload is drawn here. In most seeds, anything {}
-- does the rest.
local function for_services(d, own_settings, only_printed)
  local turn = workloads.choose(d, "small", only_printed)
  local run = { size = { small = true }, cluster = { timeout = 1 }, turn = turn, workload = turn.row, times = {},
    load = { clients = pick(4, 8), rate = pick(5, 10, 20), keys = pick(1, 2, 5) } }
  local workload = workloads.write(d, run, nil, {})
  return ("%sreturn {%s\n  workload = %s,\n%s}\n"):format(turn.comment, start_and_stop(d, false, {}) .. own_settings,
    workload, faults_of_services(d, turn.row, workload))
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
  if supports "maelstrom" and not supports "cluster" then return maelstrom.draw() end
  local d = Draw.new()
  local under_stress = overload.draw(d)
  if under_stress then return under_stress, d.choices end

  local own_settings, varied = settings.of_target(d)
  d = d:with_target()
  if d.stated.services then return for_services(d, own_settings, only_printed), d.choices end
  return for_cluster(d, own_settings, varied, only_printed), d.choices
end

--| @function drawn_scenario() -> Scenario [scenarios/generated-scenarios]
--| Returns the scenario that [a hunt](hunts.md) generates from this seed.
--| @example return drawn_scenario()
local function drawn_scenario() return drawn(core.generate_scenario(generate)) end

return { drawn_scenario = drawn_scenario }
