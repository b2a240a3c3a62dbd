-- Chooses the size of a run, its theme, and its times. scenario.lua explains `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local episodes = core.import("harness/script/draw/episodes.lua")
local procedures = core.import("harness/script/draw/procedures.lua")
local odds, refuse_if, where = Draw.odds, Draw.refuse_if, Draw.where
local themes = {}

-- Many cheap runs find most bugs. Only long and heavy ones fill logs, queues and tables. For a third-party system, a
-- small run costs several times as much as a short one. In a `dense` run, the faults begin at once.
local sizes = {
  { name = "short", weight = 94, needs = "short_runs", small = true, dense = true },
  { name = "small", weight = 95, weight_if = { shared = 3 }, small = true },
  { name = "quiet", weight = 3, needs = "short_runs promises", small = true, dense = true }, -- begins like "short"
  { name = "long", weight = 4, needs = "long_runs" },
  { name = "heavy", needs = "long_runs bundled" },
}

local function promises_failover(d) return d.stated.failover ~= nil and supports "failover" and supports "status" end

function themes.choose_size(d, run)
  local boots_twins = run.twins > 0 and not given "size" -- a short run would end before they are ready
  local short_runs = not (d.bundled or d:selection "procedure" and given "procedure" ~= "none" or boots_twins
    or given "quorum" == "true")
  local is_free = given "episodes" ~= "true" and not d:selection "situations"
  d:assume { short_runs = short_runs, shared = short_runs and not given "size",
    long_runs = given "size" ~= nil or d:holds "simulator", -- processes cost too much
    promises = promises_failover(d) and (given "size" ~= nil or run.workload.simple == true and is_free) }
  return d:use(d:choose("size", d:offered(sizes, "size")))
end

local WARM_WEIGHT = 6 -- the factor for episodes, which make the most of a slow start
local WARM_EPISODES = 6 -- such a run has so many, and twice the usual number on top

-- The key of --set with a theme's name asks for it, or excludes it. `lacks` is the error if it is impossible then.
local rows = {
  { name = "storm", weight = 45, weight_if = { log_of_third_party = 22 } },
  { name = "episodes", weight = 22, weight_if = { log_of_third_party = 70 }, needs = "strikes", usually = "busy_size",
    lacks = "a fault that can be a strike; transfer, behind, cascade, moment and members cannot" },
  { name = "elections", weight = 12, weight_if = { third_party = 5 }, needs = "links",
    usually = "simple busy_size any_fault known_bugs failover", uses = "delay late transfer",
    lacks = "--set nodes=3 or more" },
  { name = "quorum", weight = 28, weight_if = { has_liars = 150 }, needs = "quorums", fixes_members = true,
    usually = "roomy_size minorities", lacks = "--set nodes=3 or more, --set workload=register,append, and a bundled "
      .. "protocol or a target file with `failover` and without shards or kinds" },
  { name = "procedure", weight = 10, weight_if = { third_party = 3 }, needs = "procedures", fixes_members = true,
    usually = "any_fault busy_size has_time", lacks = "another procedure" },
}

local function is_asked(d, name)
  if name == "procedure" then return d:selection(name) ~= nil and given(name) ~= "none" end
  return given(name) == "true" or name == "episodes" and d:selection "situations" ~= nil
end

local function assume_conditions(d, run, offered_procedures)
  local size, simple, honest = run.size, run.workload.simple == true, not run.is_byzantine
  -- With shards or kinds of nodes, a majority of all nodes is no quorum.
  local has_quorum = d.bundled or d.stated.failover ~= nil and d:holds "failover" and not supports "leaders"
    and #run.parts.kinds == 0
  d:assume { simple = simple, has_liars = run.liars > 0, log_of_third_party = simple and not d.bundled,
    busy_size = size.small == true and size.name ~= "quiet", roomy_size = not size.dense and size.name ~= "heavy",
    strikes = honest and #where(run.faults, episodes.can_strike) > 0, procedures = honest and #offered_procedures > 0,
    quorums = run.liars > 0 and run.cluster.nodes >= 4 or simple and d:holds "links" and has_quorum and run.twins == 0,
    minorities = run.liars > 0 or d.any_fault and d:may_use "cut",
    has_time = (tonumber(given "time") or math.huge) >= procedures.time(d, run.cluster) }
end

-- Adds the `theme`, and for that of a procedure its row, which may bring its own workload and checks.
function themes.choose(d, run)
  local offered_procedures = procedures.offered(d, run)
  assume_conditions(d, run, offered_procedures)
  local asked = where(rows, function(row) return is_asked(d, row.name) end)
  local row = asked[1] or d:choose("theme", where(rows, function(row)
    return d:allows(row) and d:holds(row.usually) and not (row.fixes_members and run.wants_members)
      and given(row.name) ~= "false" and not (row.name == "episodes" and given "wait_for_ready" == "false")
  end), function(row) return d:weight(row) * (row.name == "episodes" and d:holds "slow_start" and WARM_WEIGHT or 1) end)
  refuse_if(asked[2], asked[2] and ("%s and --set %s exclude each other"):format(row.name, asked[2].name))
  refuse_if(not d:holds(row.needs), ("%s=%s needs %s"):format(row.name, given(row.name) or "true", row.lacks))
  refuse_if(row.fixes_members and run.wants_members, row.name .. " needs fixed members; use --set members=false")

  run.theme = row.name
  for _, name in ipairs { "episodes", "elections", "quorum" } do param(name, row.name == name) end
  if row.name ~= "procedure" then return end
  run.procedure = d:choose("procedure", offered_procedures)
  run.workload, run.checks, run.spares = run.procedure.workload or run.workload, run.procedure.checks,
    run.procedure.spares
end

-- The time for a quorum to serve again. A third-party system may first have to recover from the earlier faults, and a
-- client may wait for a faulty node. With liars, each may be the primary in turn, for 16 election timeouts.
function themes.quorum_limit(d, run)
  local timeout = run.cluster.timeout
  if d.bundled then return (run.liars > 0 and 14 + 16 * run.liars or 40) * timeout end
  return (d.stated.recovery or 10) + (d.stated.failover or 0) + (tonumber(given "timeout") or math.max(8 * timeout, 2))
end

-- The next three functions return the times. Faults start between `calm` and `faults_end`, or else the run's `time`.
-- With `is_early`, they begin before the nodes are ready. `faulty` is the longest time without healing, if that is less
-- than the whole run. A workload that is not simple first sets itself up.
local function times_of_episodes(d, run)
  local timeout = run.cluster.timeout
  -- The bugs of other workloads depend more on their own settings, of which each run has one set.
  local count = Draw.decide("episodes", choose,
    d.bundled and { 3, 5, 8 } or run.workload.simple and { 3, 5, 8, 12 } or { 2, 3, 4 })
  if d:holds "slow_start" then count = WARM_EPISODES + 2 * count end
  run.load.time = 5 * count * timeout
  param("wait_for_ready", true)
  return { episodes = count, calm = run.workload.simple and timeout or 2 * timeout + 1, faulty = 16 * timeout,
    time = param("time", math.ceil(2 * episodes.PATIENCE * count * timeout)) } -- a limit, unless --set gives it
end

local function dense_times(d, run)
  local timeout, simple, length = run.cluster.timeout, run.workload.simple, run.load.time
  local can_be_early = d:holds "early_faults" and simple and #run.faults > 0
  local is_early = not param("wait_for_ready", not (can_be_early and odds("early", 0.4)))
  local calm = is_early and 0 or simple and Draw.one_of("calm", 0, 0.5 * timeout) or timeout + 0.5
  if run.size.name ~= "quiet" then -- a start takes some of the time
    return { is_early = is_early, calm = calm, time = param("time", math.ceil((is_early and 1.5 or 1) * length)) }
  end
  local time = param("time", math.ceil(1.5 * length + d.stated.failover + (d.stated.recovery or 10) + 20 * timeout))
  return { is_early = is_early, calm = calm, time = time, faults_end = math.min(length / 2, time / 4) }
end

-- The run `tests_quorum` if its theme wants that, and there is time for it.
local function roomy_times(d, run)
  local timeout, time, quorum = run.cluster.timeout, run.load.time, run.theme == "quorum"
  local is_early = not d.bundled and not param("wait_for_ready", true)

  -- The system first gets time to serve, or the faults might leave nothing to check. A few runs disturb its start, too.
  local calm = (odds("early", 0.03) or is_early) and 0 or 3 * timeout + (run.workload.simple and 0.5 or 2)
  local limit = themes.quorum_limit(d, run)
  local ending = d.bundled and 2 * limit or limit + 6 * timeout -- no new faults
  if run.procedure then time = time + procedures.time(d, run.cluster) end
  if quorum and run.size.small then time = (d.bundled and 20 or 10) * timeout end
  time = param("time", math.ceil(quorum and calm + time + ending or time + calm // 1))

  local tests_quorum = quorum and time > calm + ending -- or the test could not fail
  refuse_if(quorum and not tests_quorum and given "quorum",
    ("quorum=true needs a time of more than %g seconds"):format(calm + ending))
  return { is_early = is_early, calm = math.min(calm, time / 4), time = time, tests_quorum = tests_quorum,
    faults_end = tests_quorum and time - ending or run.procedure and time / 2 }
end

function themes.times(d, run)
  local is_dense = run.size.dense and not run.procedure
  return (run.theme == "episodes" and times_of_episodes or is_dense and dense_times or roomy_times)(d, run)
end

-- Returns the limit for the checks of a quiet time, or nil. Only a run with a long time without faults can show that a
-- follower stays behind, or that a leader is not stable.
function themes.quiet_limit(d, run, has_faults)
  local is_quiet, times = not d.bundled and (run.size.name == "quiet" or not has_faults), run.times
  if not (is_quiet and promises_failover(d) and run.workload.simple and run.cluster.nodes > 1) then return nil end
  -- After a fault, a system may still elect leaders and copy data. It may back off for as long as the faults lasted.
  local limit = d.stated.failover
    + ((has_faults or times.is_early) and (d.stated.recovery or 10) + (times.faults_end or times.time) or 0)
  return times.time > limit + (times.faults_end or 0) and limit or nil
end

return themes
