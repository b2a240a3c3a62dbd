-- The generator of a hunt's scenarios: start here. It makes a scenario as data, and data.lua prints that. draw.lua says
-- how it decides.
--
-- A run has a cluster, its settings, a workload, and faults. These come as episodes (episodes.lua), as a storm
-- (storms.lua), as an operator's procedure (procedures.lua), or as a classic experiment (classics.lua).
--
-- plan() collects the choices in the table `run`, from which the later steps read:
--   workload, workloads     its row, and the rows that were offered (workloads.lua)
--   cluster, faults, twins, liars, voters, spares                   (cluster.lua)
--   parts, aims             what faults can aim at                  (aims.lua)
--   size, theme, procedure, times, checks                           (themes.lua)
--   load                                                            (load.lua)
local core = ...
local function import(name) return core.import("harness/script/draw/" .. name .. ".lua") end
local Draw, data, aims, classics = import "draw", import "data", import "aims", import "classics"
local clusters, episodes, faults, fixed_runs = import "cluster", import "episodes", import "faults", import "fixed_runs"
local loads, procedures, settings, storms = import "load", import "procedures", import "settings", import "storms"
local themes, workloads = import "themes", import "workloads"
local decide, where, calls = Draw.decide, Draw.where, data.calls()

local NO_WORKLOAD =
  "-- The target does not support this workload. Replace it with a generator of the target's operations.\n"

local function plan(d, run, classic_turn)
  run.cluster = clusters.choose(d, run)
  run.parts = aims.find(d, run.cluster)
  clusters.offer_faults(d, run)
  run.classic = classics.choose(d, run, classic_turn)
  if run.classic then
    decide("classic", classics.plan, d, run)
  else
    run.size = themes.choose_size(d, run)
    themes.choose(d, run)
    run.load = decide("load", loads.choose, d, run)
    run.times = themes.times(d, run)
  end
  clusters.plan_changes(d, run)
  run.aims = aims.new(d, run)
end

-- `options` are those of episodes {}.
local function draw_episodes(d, run, rows, options)
  local moments = run.voters and { table.unpack(run.parts.change_moments) } or {}
  table.move(run.parts.moments, 1, #run.parts.moments, #moments + 1, moments)
  local tables = episodes.new_plan(d, run.aims.strike, where(rows, episodes.can_strike), moments, run.workload.fears,
    run.voters ~= nil)
  -- Only replicas that report how far they are show anything without load.
  tables.may_idle = options.ends_run and run.workload.simple and (d.bundled or supports "status")
  options.after, options.voters = data.rounded(run.times.calm), run.voters
  return episodes.draw(tables, run.times.episodes, options)
end

-- Returns the nemeses, as a storm, to which the settings may add one.
local function draw_nemeses(d, run)
  -- A node that is lost and the faulty minority could be a majority.
  local needs_all = run.times.tests_quorum or run.procedure or run.is_byzantine
  local storm = storms.new(d, run, faults.pool(d, run.faults, needs_all, run.voters ~= nil))
  if run.classic then
    storm[1] = classics.nemesis(d, run)
  elseif run.procedure then
    storm[1] = procedures.draw(d, run, storm.severe)
  elseif run.theme == "episodes" then
    storm[1] = draw_episodes(d, run, storm.rows, given "time" and { repeats = true } or { ends_run = true })
  else
    storm:draw()
  end
  return storm
end

-- Returns the checks, or nil for those of the workload alone.
local function checks_of(d, run, workload, has_faults)
  local own = run.workload.simple and calls[run.workload.name] {} or workload
  if run.classic then return run.checks[1] and { own, table.unpack(run.checks) } end
  if run.times.tests_quorum then
    local limit = data.rounded(themes.quorum_limit(d, run))
    return { run.workload.simple and calls.linearizable() or workload,
      calls.majority_serves { within = limit, optional = not d.bundled or nil },
      d.bundled and calls.catches_up { within = limit } or nil }
  end
  local limit = not run.checks and themes.quiet_limit(d, run, has_faults)
  return run.checks or limit and { own, calls.catches_up { within = limit, optional = true },
    calls.stable_leader { quiet = limit, optional = true } } or nil
end

local function for_cluster(d, run, classic_turn)
  plan(d, run, classic_turn)
  local storm = draw_nemeses(d, run)
  local network = settings.network(d, run, storm)
  local nemeses = { table.unpack(storm) }
  local called = data.called(nemeses)
  local workload = workloads.make(d, run, called["disk.stall"] or called["disk.error"] or called["disk.full"]
    or called["disk.slow"])
  local times = run.times
  return {
    nodes = run.cluster.nodes, twins = run.twins > 0 and run.twins or nil,
    spares = (run.spares or 0) > 0 and Draw.field("spares", run.spares) or nil,
    time = times.time, min_ops = Draw.field("min_ops", 1),
    settle = param("settle", Draw.settle_time(run.cluster.timeout, times.faulty or times.time, d.stated.recovery)),
    stable = d:holds "simulator" or nil,
    cluster = settings.cluster(d, run, called), client = settings.client(d, run), network = network,
    workload = workload, nemesis = nemeses, checks = checks_of(d, run, workload, #nemeses > 0),
  }
end

-- An application has its own nodes and timeouts, so it gets only a light workload here. In most seeds, anything {} does
-- the rest.
local function for_services(d, run, classic_turn)
  data.merge(run, { size = { small = true }, cluster = { timeout = 1 }, times = {}, load = {
    clients = Draw.one_of("clients", 4, 8), rate = Draw.one_of("rate", 5, 10, 20),
      keys = Draw.one_of("keys", 1, 2, 5) } })
  local workload = workloads.make(d, run)
  local nemesis, time, checks = classics.for_services(d, classic_turn)
  if not nemesis then return { workload = workload, nemesis = calls.anything {} } end
  if checks and run.workload.name ~= "tests" then table.insert(checks, 1, workload) end -- harrow checks test commands
  return { workload = workload, nemesis = { nemesis }, checks = checks or nil, time = time, min_ops = 1,
    settle = import("services").settle_time(d, time) }
end

-- For anything {}: returns the nemeses for this cluster, and the length of the run. `fixed_time` is the scenario's own.
local function faults_for(d, cluster, fixed_time)
  local time = fixed_time or math.ceil(math.max(10, 25 * math.min(cluster.timeout, 3)))
  local run = { size = {}, cluster = cluster, parts = aims.find(d, cluster), workload = {}, load = {}, twins = 0,
    liars = 0,
    times = { time = time, calm = math.min(3 * cluster.timeout + 2, time / 4), episodes = 8 } }
  d:assume { membership = false, byzantine = false, lying = false } -- for the scenario to list
  run.aims = aims.new(d, run)
  local rows = faults.pool(d, d:offered(faults.rows, "faults", true))

  -- A short run would see few episodes.
  local fits = #where(rows, episodes.can_strike) > 0
  local is_usual = time >= 20 * cluster.timeout and Draw.odds("episodes", d.bundled and 0.25 or 0.4)
  local has_episodes = param("episodes", fits and (d:selection "situations" ~= nil or is_usual)) and fits
  if has_episodes then return { draw_episodes(d, run, rows, { repeats = true }) }, time end
  local storm = storms.new(d, run, rows)
  decide("faults", storm.add_faults, storm)
  storm:add_tasks()
  return { table.unpack(storm) }, time
end

-- Returns the source text and the seed's choices.
local function generate(only_printed)
  if supports "maelstrom" and not supports "cluster" then return import("node_programs").scenario() end
  local d = Draw.new()
  local fixed = fixed_runs.draw(d)
  if fixed then return fixed, d.choices end

  local own_settings, varied = settings.of_target(d)
  d:look_at_target()
  local classic_turn, ordinal = classics.turn(d)
  local offered, is_supported = workloads.offered(d, only_printed)
  local run = { varied = varied, workloads = offered,
    workload = workloads.choose(d, offered, not classic_turn and ordinal) }
  local scenario = (d.stated.services and for_services or for_cluster)(d, run, classic_turn)
  scenario.settings = own_settings
  if not d.bundled then scenario.early_stop = Draw.field("early_stop", true) end
  if run.times.is_early then scenario.wait_for_ready = false end
  return (is_supported and "" or NO_WORKLOAD) .. data.print(scenario), d.choices
end

--| @function drawn_scenario() -> Scenario [scenarios/generated-scenarios]
--| Returns the scenario that [a hunt](hunts.md) generates from this seed.
--| @example return drawn_scenario()
local function drawn_scenario() return drawn(core.generate_scenario(generate)) end

return { drawn_scenario = drawn_scenario, faults = faults_for }
