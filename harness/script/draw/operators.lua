-- Draws what an operator does beside the faults: a procedure, or membership changes.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local schedules = core.import("harness/script/draw/schedules.lua")
local code, either, T, word, pick = text.code, text.either, text.timeouts, text.word, text.pick
local name_from, operators = text.name_from, {}

-- Those that run `alone` have only their own fault: others could make every region look slow, or spoil the backup.
local function procedures(nodes)
  local start = word "start"
  return {
    { name = "restart", needs = "links", uses = "stop", forms = {
      code("operator.restart { down = %s, pause = %s, %s }", T(0.1, 2), T(0.1, 2), start) } },
    { name = "upgrade", needs = "settings links", uses = "stop", forms = {
      code("operator.upgrade { to = %s, down = %s, %s }", word "setting", T(0.1), start) } },
    { name = "replace", needs = "changes", uses = "members destroy", spares = 2, forms = {
      code("operator.replace { who = %s, notice = %s, %s }", word "one", T(0, 4), start) } },
    { name = "reconcile", needs = "changes", uses = "members", spares = 3, forms = {
      code("operator.reconcile { size = { %d, %d }, crash = %s, pause = %s, %s }", nodes + 2, nodes, either(0, 0.4),
        T(1), start) } },
    { name = "evacuate", needs = "changes regions", uses = "members", spares = 3, alone = true, forms = {
      code("operator.evacuate { limit = %s, notice = %s, times = 1, %s }", T(0.5), T(3), start) } },
    -- A restore loses writes by design, so it has its own workload and check.
    { name = "restore", needs = "backup links restore restarts", alone = true, checks = "restored()",
      workload = { name = "set", forms = { code('set { %s, keys = 2, mix = { ["set-add"] = 1 } }', word "load") } },
      forms = { code("operator.restore { age = %s, down = %s, %s }", T(1, 6), T(1), start) } },
  }
end

-- The seconds by which a procedure makes a run longer.
function operators.procedure_time(d, cluster) return 4 * cluster.nodes * cluster.timeout + (d.bundled and 0 or 15) end

-- Returns a row, or false. `varied` lists the target's settings that may vary.
function operators.choose_procedure(d, varied, size, cluster, offer, workload)
  local asked, nodes = d:selection "procedure", cluster.nodes
  local rows = d:with({
    changes = supports "membership" and given "members" ~= "false" and nodes >= 3
      and nodes + 3 <= select(2, d:size_limits()),
    settings = not d.bundled and #varied > 0,
    regions = given "regions" ~= "false" and not given "latency",
    backup = asked ~= nil
      or d:may_use "power" and d.any_fault and workload.name == "register" and param("workload", "any") == "any",
  }):offered(procedures(nodes), "procedure", true)
  local has_room = size.name == "small" and d.any_fault and not offer.members and given "quorum" ~= "true"
    and given "elections" ~= "true"
  -- Only some workloads can give way to that of a restore, so it gets additional turns.
  local restore = d.where(rows, function(row) return row.name == "restore" end)[1]
  local has_time = (tonumber(given "time") or math.huge) >= operators.procedure_time(d, cluster)
  if restore and d.bundled and has_room and has_time and not asked and d.has_turn(2, 67) then return restore end
  return #rows > 0 and (asked or has_room and chance(d.bundled and 0.07 or 0.2) and has_time) and choose(rows)
end

function operators.add_procedure(d, run, pool, out)
  local fault = #pool.severe > 0 and chance(0.7) and d:form_of(choose(pool.severe))
  local start = out:write(code("after = %.4g%s", run.times.calm + run.cluster.timeout,
    fault and code(",\n      during = %s, duration = { %s, %s }", fault, T(1), T(6)) or ""))
  local changed = run.theme.procedure.name == "upgrade" and choose(run.varied)
  local setting = changed and name_from { changed.name .. "=" .. choose(changed.values) }
  out:add(d:form_of(run.theme.procedure), text.extend(run.words.usual, { start = start, setting = setting }))
end

local function add_faults_of_changes(d, run, pool, tags, out, sizes, how) -- the last two are fields of churn {}
  local named, moments, calm = run.offer.named, run.parts.change_moments, run.times.calm
  local function is_drawn(name, p) return core.contains(pool.faults, named[name]) and chance(p) end
  -- In a short run, two faults at the same moment would only hide each other.
  for _ = 1, #named.moment.forms > 0 and math.min(run.size.dense and #moments or 2 * #moments, 2) or 0 do
    local fault, moment, schedule = d:form_of(named.moment), choose(moments), schedules.any(run)
    if is_drawn("moment", 0.4) then out:add_every(fault, calm, schedule, code("when = %s", name_from { moment })) end
  end

  -- A leader is asked although it is cut off. That could leave too few voters for a node to be destroyed.
  if tags.destroy or not is_drawn("cut", 0.3) then return end
  out:add_every(code([[function(cluster)
        local leader = cluster:pick(%s)[1]
        local cut = cluster:start(partition.isolate(leader))
        churn { times = %s, pause = 0, via = leader, force = true, timeout = %s,
          %s, %s }(cluster)
        sleep(%s)
        cluster:stop(cut)
      end]], word "leader", word "requests", T(1), either(sizes, 'changes = "remove", size = { 1, cluster.size }'), how,
    T(1, 3, 6)), calm, schedules.timed(1, 8), nil,
    text.extend(run.words.usual, { requests = d.bundled and 1 or either(1, 2, 4) }))
end

-- Some runs have membership changes. Returns their nemeses, and the number of spare slots that they need, or nil.
-- `tags` are those of the other faults.
function operators.changes(d, run, pool, tags)
  local out, nodes, smallest, largest = schedules.writer(run), run.cluster.nodes, d:size_limits()
  local fits = d.any_fault and d:may_use "members" and supports "membership"
    and not (run.times.faults_end or pool.loses_data or run.load.single_fault or run.offer.twins > 0)
    and not (run.size.dense and run.times.is_early) -- harrow changes nothing before the first nodes have all joined
  -- Changes double the cost of a short run. Their bugs are in the log, which the simple workloads test as well as any.
  local fraction = d.bundled and 0.17 or not run.size.dense and 0.3 or run.workload.simple and 0.33 or 0.02
  local is_drawn = fits and smallest < largest and chance(fraction)
  given "min_voters" -- every seed accepts it, although only some have changes
  if not param("members", run.offer.members or is_drawn) then return out end

  local spares = math.min(d.bundled and pick(1, 1, 2, 3, 4) or pick(1, 2, 2), largest - nodes) -- one is soon reused
  local fewest = math.min(nodes, math.max(smallest, param("min_voters", pick(1, 2, 3, 3))))
  local most = math.max(nodes, nodes + spares - random(0, 1))
  -- Clusters of one or two voters have their own bugs.
  if fewest < 3 and chance(0.5) then most = math.min(fewest + 1, largest) end
  local sizes = ("size = { %d, %d }"):format(fewest, most)
  local how = ("at_once = %d, keep_running = %s"):format(pick(1, 1, 2, 3), pick(0, 0.5, 1))
  local changes = (d.bundled or supports "demote") and either("", "", "", 'changes = "replace", ',
    'changes = { "add", "remove" }, ', 'changes = { "add", "remove", "replace", "learner", "demote" }, ') or ""
  local pause = pick({ 0, 0.5 }, { 0.2, 2 }, { 1, 6 })

  -- It begins before the other faults, which might otherwise hold back every change.
  out:add(code("churn { after = %.4g, pause = { %s, %s }, timeout = %s, concurrent = %s,\n      %s%s, %s }",
    run.times.calm / 2, T(pause[1]), T(pause[2]), d.bundled and T(4, 15) or math.max(20, 20 * run.cluster.timeout),
    either(1, 1, 2, 3), changes, sizes, how))
  add_faults_of_changes(d, run, pool, tags, out, sizes, how)
  return out, spares
end

return operators
