-- Draws what an operator does beside the faults: a procedure, or membership changes.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local schedules = core.import("harness/script/draw/schedules.lua")
local code, either, T, word, pick = text.code, text.either, text.timeouts, text.word, text.pick
local operators = {}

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

-- Returns a row, or false.
function operators.choose_procedure(d)
  local conditions, asked = d.conditions, d:selection "procedure"
  conditions.changes = supports "membership" and given "members" ~= "false" and d.nodes >= 3
    and d.nodes + 3 <= select(2, d:size_limits())
  conditions.settings = not d.bundled and #d.varied > 0
  conditions.regions = given "regions" ~= "false" and not given "latency"
  conditions.backup = asked ~= nil
    or d:may_use "power" and d.any_fault and d.workload.name == "register" and param("workload", "any") == "any"

  local rows = d:offered(procedures(d.nodes), "procedure", true)
  local has_room = d.size == "small" and d.any_fault and not d.members_wanted and given "quorum" ~= "true"
    and given "elections" ~= "true"
  -- Only some workloads can give way to that of a restore, so it gets additional turns.
  local restore = d.where(rows, function(row) return row.name == "restore" end)[1]
  if restore and d.bundled and has_room and not asked and d.has_turn(2, 67) then return restore end
  return #rows > 0 and (asked or has_room and chance(d.bundled and 0.07 or 0.2)) and choose(rows)
end

function operators.add_procedure(d)
  local fault = #d.severe_faults > 0 and chance(0.7) and d:form_of(choose(d.severe_faults))
  d.words.start = d:write(code("after = %.4g%s", d.calm + d.timeout,
    fault and code(",\n      during = %s, duration = { %s, %s }", fault, T(1), T(6)) or ""))
  local changed = d.procedure.name == "upgrade" and choose(d.varied)
  d.words.setting = changed and text.name_from { changed.name .. "=" .. choose(changed.values) }
  d:add(d:form_of(d.procedure))
end

-- `sizes` and `how` are fields of churn {}.
local function add_faults_of_changes(d, sizes, how)
  local function is_drawn(name, p) return core.contains(d.faults, d.fault_row[name]) and chance(p) end
  for _ = 1, #d.change_moments > 0 and #d.fault_row.moment.forms > 0 and 2 or 0 do
    local fault, moment, schedule = d:form_of(d.fault_row.moment), choose(d.change_moments), schedules.any(d)
    if is_drawn("moment", 0.4) then
      d:add_every(fault, d.calm, schedule, code("when = %s", text.name_from { moment }))
    end
  end

  -- A leader is asked although it is cut off. That could leave too few voters for a node to be destroyed.
  if d.tags.destroy or not is_drawn("cut", 0.3) then return end
  d.words.requests = d.bundled and 1 or either(1, 2, 4)
  d:add_every(code([[function(cluster)
        local leader = cluster:pick("leader")[1]
        local cut = cluster:start(partition.isolate(leader))
        churn { times = %s, pause = 0, via = leader, force = true, timeout = %s,
          %s, %s }(cluster)
        sleep(%s)
        cluster:stop(cut)
      end]], word "requests", T(1), either(sizes, 'changes = "remove", size = { 1, cluster.size }'), how, T(1, 3, 6)),
    d.calm, schedules.timed(1, 8))
end

-- Adds membership changes to some runs. Returns the number of spare slots that they need, or nil.
function operators.add_changes(d)
  local fits = d.any_fault and d:may_use "members" and supports "membership"
    and not (d.faults_end or d.loses_data or d.single_fault or (d.twins or 0) > 0)
  local smallest, largest = d:size_limits()
  -- Changes double the cost of a short run. Their bugs are in the log, which the simple workloads test as well as any.
  local fraction = d.bundled and 0.17 or not d.dense and 0.3 or d.workload.simple and 0.2 or 0.02
  local is_drawn = fits and smallest < largest and chance(fraction)
  if not param("members", d.members_wanted or is_drawn) then return nil end

  local spares = math.min(d.bundled and pick(1, 1, 2, 3, 4) or pick(1, 2, 2), largest - d.nodes) -- one is soon reused
  local fewest = math.min(d.nodes, math.max(smallest, param("min_voters", pick(1, 2, 3, 3))))
  local most = math.max(d.nodes, d.nodes + spares - random(0, 1))
  -- Clusters of one or two voters have their own bugs.
  if fewest < 3 and chance(0.5) then most = math.min(fewest + 1, largest) end
  local sizes = ("size = { %d, %d }"):format(fewest, most)
  local how = ("at_once = %d, keep_running = %s"):format(pick(1, 1, 2, 3), pick(0, 0.5, 1))
  local changes = d.bundled and either("", "", "", 'changes = "replace", ', 'changes = { "add", "remove" }, ',
    'changes = { "add", "remove", "replace", "learner", "demote" }, ') or ""
  local pause = pick({ 0, 0.5 }, { 0.2, 2 }, { 1, 6 })

  -- It begins before the other faults, which might otherwise hold back every change.
  d:add(code("churn { after = %.4g, pause = { %s, %s }, timeout = %s, concurrent = %s,\n      %s%s, %s }", d.calm / 2,
    T(pause[1]), T(pause[2]), d.bundled and T(4, 15) or math.max(20, 20 * d.timeout), either(1, 1, 2, 3), changes,
    sizes, how))
  add_faults_of_changes(d, sizes, how)
  return spares
end

return operators
