-- Draws the nemeses of one cluster: which faults exist, how often and how long. Each run uses few of them (swarm
-- testing: Groce et al., ISSTA 2012). scenario.lua explains `run`. The add_ functions add nemeses to the writer `out`.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local where = core.import("harness/script/draw/draw.lua").where
local code, either, T, pick = text.code, text.either, text.timeouts, text.pick
local tagged, leader, power_loss = text.tagged, text.word "leader", text.tagged("power", "disk.power_loss")
local on_one = code("on = %s", text.word "one")
local schedules = {}

-- The fields of every {}, in election timeouts: the wait before each fault, and the optional range of its duration.
function schedules.timed(min, max, shortest, longest)
  return code("min = %s, max = %s%s", T(min), T(max),
    shortest and code(", duration = { %s, %s }", T(shortest), T(longest)) or "")
end
local timed = schedules.timed

schedules.to_the_end = code("max = %s, duration = 86400", T(1))

function schedules.writer(run) return text.writer(run.words.usual, run.cluster.timeout) end

local function until_faults_end(run, schedule)
  return run.times.faults_end and code("before = %.4g, %s", run.times.faults_end, schedule) or schedule
end

local rests = { { 0.2, 1 }, { 1, 4 }, { 3, 10 }, { 10, 30 } }
local durations = { { 0.2, 1 }, { 1, 4 }, { 2, 8 }, { 5, 20 } }

-- A fault that begins later would meet few messages and writes before the run ends.
local function last_start(run) return math.max(run.times.time - run.cluster.timeout, 0.8 * run.times.time) end

-- Other faults hide mild ones, so these come more often, and last longer.
function schedules.any(run, is_mild)
  if run.load.single_fault then -- it must outlast a lease, if there is one
    return code("times = 1, %s", run.workload.timed and timed(0.5, 1.5, 3, 5) or timed(0.5, 1.5, 0.5, 3))
  end
  if run.size.dense then -- a few faults must outlast a lease or a stalled leader
    local schedule = chance(0.8) and timed(0, 1.5, 0.5, 3) or timed(0, 1.5, 2, 8)
    return code("before = %s, %s", ("%.4g"):format(run.times.faults_end or last_start(run)), schedule)
  end
  local rest = run.size.name == "long" and random(2, 4) or random(1, (is_mild or run.size.name == "heavy") and 2 or 3)
  local duration = durations[random(is_mild and 2 or 1, rest == 1 and 3 or 4)]
  return until_faults_end(run, timed(rests[rest][1], rests[rest][2], duration[1], duration[2]))
end

local function severity(row) return row.mild and 1 or row.crashes and 3 or 2 end
local function is_plain(row) return not (row.waits or row.focus or row.alone) end
local function is_severe(row) return not row.mild end
local function starts_at_once(row) return not row.waits end

-- Returns several faults as one, which mostly hit the node "there": at once, or the less severe ones first. Of two
-- severe faults of one degree, the second hits other nodes, where it can still have an effect. Also returns
-- whether the first fault is mild.
local function compose(d, words, out, row, others)
  local chosen, parts, degrees = { row, choose(others), chance(0.33) and choose(others) or nil }, {}, {}
  -- A third crash would find no node that runs. A third-party node may also exit at an error of its disk.
  local may_exit = not d.bundled and #where(chosen, function(part) return part.name == "disk" end) > 0
  if not d.bundled and #where(chosen, function(part) return part.crashes end) == 3 then chosen[3] = nil end
  for degree = 1, 3 do
    local before = #parts
    for _, part in ipairs(chosen) do
      if severity(part) == degree then
        local aimed = (degree == 1 or #parts == before) and (part == row or chance(0.7))
          and not (may_exit and part.crashes)
        parts[#parts + 1] = out:write(d:form_of(part), aimed and words.focused or words.nearby)
      end
    end
    degrees[#degrees + 1] = #parts > before and degree or nil
  end
  local list, at_once = table.concat(parts, ",\n        "), #degrees == 1 and chance(0.5)
  return at_once and code("all_of(%s)", list) or code("staggered({ %s, %s }, %s)", T(1), T(2, 4), list), degrees[1] == 1
end

-- Returns the pool: those of the offered `faults` that go together in this run, the `plain` ones among them, which can
-- be parts of others, the `severe` ones among those, and whether any `loses_data`.
function schedules.choose_pool(d, run)
  local offer, faults = run.offer, run.offer.faults
  local function keep(condition) faults = where(faults, condition) end
  -- A node that is lost and the faulty minority could be a majority.
  local needs_all = run.times.tests_quorum or run.theme.procedure or offer.byzantine
  if needs_all then keep(function(row) return not (row.lasting or row.loses_data) end) end
  -- A node needs the others to get its data back. So such a run destroys no node, and changes no members.
  local loses_data = d.any_fault and #where(faults, function(row) return row.loses_data end) > 0
    and not offer.members and chance(0.5)
  if loses_data then keep(function(row) return row.name ~= "destroy" end) end
  if d.any_fault and not loses_data then keep(function(row) return not row.loses_data end) end

  local starters = where(faults, starts_at_once)
  if #starters > 0 and not run.load.single_fault and chance(0.15) then faults = { choose(starters) } end
  local plain = where(faults, is_plain)
  return { faults = faults, plain = plain, severe = where(plain, is_severe), loses_data = loses_data }
end

local function nemesis_count(d, run, faults)
  if #faults == 0 or run.theme.procedure and run.theme.procedure.alone then return 0 end
  if run.theme.elections then return pick(0, 0, 0, 1) end
  if run.times.faults_end then return run.offer.byzantine and pick(1, 2, 3) or pick(0, 1, 2) end
  if run.load.single_fault then return 1 end
  if run.size.dense and run.times.is_early then return pick(1, 1, 2) end -- with more, a cluster hardly ever forms
  -- An operation of several steps needs some time between the faults, or none of its kind succeeds.
  if run.size.dense then return run.workload.simple and pick(1, 2, 2, 3, 3) or pick(1, 1, 1, 2) end
  return d.bundled_process and pick(1, 1, 2) or pick(1, 2, 2, 3, 3, 4)
end

-- The first row is often one that the workload fears, and at least one waits for nothing.
local function choose_rows(d, run, faults)
  local fears, rows, has_starter, count = run.workload.fears or {}, {}, false, nemesis_count(d, run, faults)
  local feared, starters = where(faults, function(row) return fears[row.name] end), where(faults, starts_at_once)
  for i = 1, count do
    rows[i] = choose(i == 1 and #feared > 0 and (run.load.single_fault or not run.size.dense and chance(0.5)) and feared
      or i == count and not has_starter and #starters > 0 and starters or faults)
    has_starter = has_starter or starts_at_once(rows[i])
  end
  return rows
end

function schedules.add_faults(d, run, pool, out)
  local rows, moments = choose_rows(d, run, pool.faults), run.parts.moments
  local has_mild = #where(rows, function(row) return row.mild end) > 0
  for i, row in ipairs(rows) do
    local fault, at_moment = d:form_of(row), row.name == "moment"
    -- Most kinds of messages are sent only after another fault.
    local provoked = row.name == "message" and #pool.severe > 0
    local composed = provoked and chance(0.8) or is_plain(row) and not run.load.single_fault and chance(0.4)
    local begins_mildly = row.mild
    if composed then
      fault, begins_mildly = compose(d, run.words, out, row, provoked and pool.severe or pool.plain)
      at_moment = i < #rows and #moments > 0 and chance(0.3)
    end
    local aim = at_moment and code("when = %s", text.name_from(moments)) or (composed or row.focus) and on_one
    -- A mild fault has no effect on a node that is silenced, so it gets a head start.
    local head_start = not run.size.dense and 3 or has_mild and 1.5 or 0
    local longest = run.times.time / (run.size.dense and 5 or 8)
    local delay = begins_mildly and 0 or math.min(head_start * run.cluster.timeout, longest)
    -- One nemesis hits a cluster that is still forming. The other waits until it has links and disks in use.
    if i > 1 and run.size.dense and run.times.is_early and not run.times.faults_end then
      delay = delay + run.times.time / 3
    end
    out:add_every(fault, run.times.calm + delay, schedules.any(run, begins_mildly), aim)
  end
end

local function faulty_nodes(run, count)
  local nodes = {}
  for node = 1, run.cluster.nodes do nodes[node] = node end
  if chance(0.4) then nodes = shuffle(nodes) end -- otherwise the first ones, which lead first if leaders take turns
  return table.concat(nodes, ", ", 1, math.min(count, run.cluster.nodes))
end

-- The same nodes get twins again and again. A second nemesis changes who reaches them while they run.
function schedules.add_twins(d, run, out)
  local twin = code("process.twin({ %s }, { clients = %s%s%s%s })", faulty_nodes(run, run.offer.twins),
    either(0.5, 0.5, 0.5, 0, 1, '"both"'), either("", "", "", ', both = "random"', ', both = "all"'),
    d.stated.prepares and "" or either("", "", "", ", empty = true"),
    d.bundled and not d.bundled_process and either("", "", ", lies = true", ', ignores = "random"') or "")
  d:use(run.offer.named.twin)
  local schedule = d.bundled and pick(timed(0.2, 2, 4, 20), timed(0.2, 2, 1, 6))
    or timed(0.2, 2, 10, 20) -- a process must boot, and its peers must connect again
  out:add_every(twin, run.times.calm, until_faults_end(run, schedule))
  if chance(0.5) then out:add_every(twin, run.times.calm, schedules.any(run, true)) end
end

-- The liars get new rules now and then. For a test of liveness, they are the faulty minority, and keep to the same.
function schedules.add_liars(d, run, out)
  local lie = code("process.lie { %s }", faulty_nodes(run, run.offer.liars))
  d:use(run.offer.named.lie)
  out:add_every(lie, run.times.calm,
    run.times.tests_quorum and schedules.to_the_end or pick(timed(0, 1, 4, 20), timed(0, 1, 1, 6)))
  -- Most kinds of messages are sent only when a leader is replaced or a node catches up.
  if d.any_fault and d:may_use "cut" and d:holds "links" then
    out:add_every(code("partition.one(%s)", either('"random"', '"follower"', leader)), run.times.calm,
      until_faults_end(run, timed(1, 3, 2, 6)))
  end
end

-- One election after another while messages are late, so that those of earlier terms keep arriving.
function schedules.add_elections(d, calm, out)
  if d.bundled then
    out:add_every(code("network.late { p = %s, by = { %s, %s } }", either(0.15, 0.3), T(0.2), T(3, 10)), calm,
      schedules.to_the_end)
  else -- TCP would soon send a late packet again, so whole links are slow
    out:add_every(code('network.delay { %s = "random", by = { %s, %s }, jitter = 0 }', either("from", "to"), T(0.3),
      T(3)), calm, timed(0.1, 1, 0.5, 3))
  end

  local restarts = { fault = 'process.restart("random", { down = 0.01 })',
    schedule = code("%s, duration = %s", timed(0.3, 2), T(0.1)) }
  local timeouts = { fault = code("network.delay { from = %s, by = { %s, %s }, jitter = 0 }", leader, T(1), T(2.5)),
    schedule = timed(0.3, 1, 1, 2.5) }
  -- The first successor is slow, so that two handovers overlap.
  local handovers = { schedule = timed(0.2, 1), fault = code([[function(cluster)
        local successor = cluster:random_node()
        local slow = cluster:start(network.delay { from = successor, by = { %s, %s }, jitter = 0 })
        cluster:transfer(successor)
        sleep(uniform(0, %s))
        cluster:transfer(cluster:random_node())
        sleep(%s)
        cluster:stop(slow)
      end]], T(0.3), T(2), T(0.2), T(1)) }
  local cause = supports "transfer" and pick(restarts, timeouts, timeouts, handovers, handovers)
    or d.bundled and restarts or pick(restarts, timeouts, timeouts)
  if cause == restarts and not d:may_use "kill" then cause = timeouts end
  out:add_every(cause.fault, calm, cause.schedule)
end

-- A missing sync shows only if the other nodes lose their copies, too. A connection must end while it is in use.
function schedules.add_io_faults(d, run, out)
  local function add_often(...)
    out:add_every(pick(...), run.times.calm + 2 * run.cluster.timeout, until_faults_end(run, timed(3, 10, 0.2, 2)))
  end
  if d:may_use "power stall" and not d.forgets and chance(0.4) then
    add_often(code('%s("all", { keep = %s, tear = %s })', power_loss, either(0, 0, 0, 0.5), either(0, 0, 0.3)),
      code('staggered({ %s, %s }, %s("all", { by = %s }), %s("all", { keep = 0, tear = 0 }))',
        T(0.1), T(0.5), tagged("writes", "disk.stall"), T(1), power_loss))
  end
  if d:may_use "pause delay wire" and chance(0.4) then
    add_often(code("staggered({ %s, %s }, %s,\n        network.reset { clients = %s })", T(0.1), T(0.5),
      either('process.pause("random")', code("network.delay { by = %s }", T(0.5))), either("true", '"only"')),
      "network.reset { clients = true }")
  end
  -- All disks fill up in the middle of a write.
  if d:holds "fuse" and d:may_use "disk" and not (d.forgets or run.times.faults_end) and chance(0.15) then
    out:add_every(tagged("writes", code('disk.full("all", { bytes = %s })', either(3000, 10000, 30000))), 0,
      code("times = 1, %s, duration = %s", timed(1, 2), T(20)))
  end
end

-- A wrong clock is one mild fault among many, and matters only if the system looks at that clock. So the runs in which
-- it could matter get it more often. Only real processes have a wall clock to misuse.
function schedules.clock_faults(d, run)
  local out, leased = schedules.writer(run), run.cluster.leased
  if not (d.bundled and d.any_fault and d:may_use "clock") then return out end
  if run.theme.procedure or run.theme.classic then return out end
  local fault = d.bundled_process and d.has_turn(run.workload.timed and 18 or leased and 9 or 3, 37)
      and code("clock.%s(%s)", either("skew", "jump", "strobe"), text.word "some")
    or leased and d.has_turn(5, 59) and code("clock.drift(%s)", text.word "some")
  if not fault then return out end
  d:use(run.offer.named.clock)
  out:add_every(fault, run.times.calm, schedules.any(run, true))
  return out
end

-- A task with an empty list of arguments is only for scenarios that pass their own.
local function is_drawn(task)
  local listed = core.task_arguments(task)
  return not listed or #listed > 0
end

function schedules.drawn_tasks() return where(upkeep_tasks(), is_drawn) end

-- Maintenance comes on top of the faults, so that they interrupt it.
function schedules.add_upkeep(d, run, pool, out)
  local tasks, focused = param("upkeep", not d.avoid) and schedules.drawn_tasks() or {}, run.words.focused
  if #tasks == 0 or run.size.name == "quiet" then return end
  for _ = 1, run.size.dense and pick(0, 0, 0, 0, 1) or pick(0, 1, 1, 3) do
    local task = code("upkeep(%s, %s)", text.name_from(tasks), text.word "some")
    local fault = #pool.plain > 0 and chance(0.25) and d:form_of(choose(pool.plain))
    if fault then task = out:write(code("staggered({ 0, 0.05 }, %s, %s)", task, fault), focused) end
    out:add_every(task, run.times.calm, code("%s, duration = 0.5", either("min = 0.5, max = 2", "min = 2, max = 6")),
      fault and on_one)
  end
end

-- For a test of liveness: a minority stays faulty to the end.
function schedules.add_faulty_minority(d, run, out)
  local byzantine, outside_quorum = core.byzantine_max(run.cluster.nodes) -- with any, a quorum exceeds a majority
  local words = text.extend(run.words.usual,
    { few = text.name_from { "leader", "leader", "follower", byzantine > 0 and "random" or "minority" } })
  local after = math.max(run.times.calm, run.times.faults_end - 6 * run.cluster.timeout)
  local function add(fault, aim) out:add_every(fault, after, code("%s, duration = 86400", timed(1, 6)), aim, words) end
  local few, kill, pause = text.word "few", d:may_use "kill" and "kill", d:may_use "pause" and "pause"
  local isolated = code("partition.isolate(%s)", few)
  local stopped = (kill or pause) and code("process.%s(%s)", either(kill, pause), few) or isolated

  if not d.bundled then -- `failover` promises nothing about a node that keeps some of its links
    local hangs = d:holds "known_bugs" and d:may_use "stall" and chance(0.25)
    add(hangs and tagged("writes", code("disk.stall(%s, { by = math.huge })", few)) or pick(stopped, isolated))
  elseif chance(0.5) then
    add(pick(stopped, isolated, byzantine > 0 and isolated or "partition.bridge()",
      code("partition.one_way(%s)", either('"followers", "leader"', '"leader", "followers"', '"all", "follower"')),
      either('network.loss { p = 0.5, nodes = "follower" }',
        code('network.late { p = 0.5, by = { %s, %s }, nodes = "follower" }', T(1), T(10)))))
  else -- some nodes lose some of their links, in either direction
    local cut = code("partition.one_way(%s)", text.word "pair")
    for _ = 1, random(outside_quorum) do
      add(out:write(either(cut, code("all_of(%s, %s)", cut, cut)), run.words.focused), on_one)
    end
  end
end

return schedules
