-- Generates a storm: a few schedules, whose faults overlap by chance for the whole run. It is the episode without a
-- situation, and without a look before the end. scenario.lua explains `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local faults = core.import("harness/script/draw/faults.lua")
local decide, pick, either, odds, one_of = Draw.decide, Draw.pick, Draw.either, Draw.odds, Draw.one_of
local where, merge, rounded, calls = Draw.where, data.merge, data.rounded, data.calls()
local process, partition, network = data.calls "process", data.calls "partition", data.calls "network"
local disk, clock, all_of, staggered = data.calls "disk", data.calls "clock", calls.all_of, calls.staggered
local storms = {}

local FOREVER = 86400 -- seconds

-- A storm is the list of its nemeses, with `d`, `run`, its aim `x`, and the rows of faults that it may use.
local Storm = {}

-- Returns the fields of every {}, from election timeouts: the wait before each fault, and the range of its duration.
function Storm:timed(min, max, shortest, longest)
  local x = self.x
  return { min = x:T(min), max = x:T(max), duration = shortest and { x:T(shortest), x:T(longest) },
    before = self.run.times.faults_end and rounded(self.run.times.faults_end) }
end

function Storm:to_the_end() return { max = self.x:T(1), duration = FOREVER } end

local rests = { { 0.2, 1 }, { 1, 4 }, { 3, 10 }, { 10, 30 } }
local durations = { { 0.2, 1 }, { 1, 4 }, { 2, 8 }, { 5, 20 } }

-- Other faults hide mild ones, so these come more often, and last longer.
function Storm:any_schedule(is_mild)
  local run = self.run
  if run.load.single_fault then -- it must outlast a lease, if there is one
    return merge(run.workload.timed and self:timed(0.5, 1.5, 3, 5) or self:timed(0.5, 1.5, 0.5, 3), { times = 1 })
  end
  if run.size.dense then -- a few faults must outlast a lease or a stalled leader
    local schedule = chance(0.8) and self:timed(0, 1.5, 0.5, 3) or self:timed(0, 1.5, 2, 8)
    -- A fault that begins later would meet few messages and writes before the run ends.
    schedule.before = schedule.before or rounded(math.max(run.times.time - run.cluster.timeout, 0.8 * run.times.time))
    return schedule
  end
  local rest = run.size.name == "long" and random(2, 4) or random(1, (is_mild or run.size.name == "heavy") and 2 or 3)
  local duration = durations[random(is_mild and 2 or 1, rest == 1 and 3 or 4)]
  return self:timed(rests[rest][1], rests[rest][2], duration[1], duration[2])
end

-- The arguments after the fault are tables of further fields.
function Storm:every(fault, ...)
  local fields = merge({ fault = fault, after = self.run.times.calm }, ...)
  fields.after = fields.after > 0 and rounded(fields.after) or nil
  self[#self + 1] = fault and calls.every(fields) or nil
end

function Storm:repeat_episodes(list, schedule, after)
  self[#self + 1] = calls.episodes(merge({ after = rounded(after or self.run.times.calm), before = schedule.before,
    rest = { schedule.min, schedule.max }, repeats = not schedule.times, patience = self.x:T(2),
    optional = true }, list))
end

local function severity(row) return row.mild and 1 or row.crashes and 3 or 2 end
local function is_plain(row) return not (row.waits or row.on or row.alone or row.is_episode) end
local function starts_at_once(row) return not row.waits end

-- Returns several faults as one, which mostly hit the node "there": at once, or the less severe ones first. Of two
-- severe faults of one degree, the second hits other nodes, where it can still have an effect. Also returns
-- whether the first fault is mild.
function Storm:compose(row, others)
  local d, aims, parts, degrees = self.d, self.run.aims, {}, {}
  local chosen = { row, d:choose("second", others), odds("has a third", 0.33) and d:choose("third", others) or nil }
  -- A third crash would find no node that runs. A third-party node may also exit at an error of its disk.
  local may_exit = not d.bundled and core.contains(chosen, faults.named.disk)
  if not d.bundled and #where(chosen, function(part) return part.crashes end) == 3 then chosen[3] = nil end
  for degree = 1, 3 do
    local before = #parts
    for i, part in ipairs(chosen) do
      if severity(part) == degree then
        local is_aimed = (degree == 1 or #parts == before) and (i == 1 or odds("aimed " .. i, 0.7))
          and not (may_exit and part.crashes)
        parts[#parts + 1] = d:make("part " .. i, part, is_aimed and aims.there or aims.nearby)
      end
    end
    degrees[#degrees + 1] = #parts > before and degree or nil
  end
  local is_at_once = #degrees == 1 and odds("at once", 0.5)
  return is_at_once and all_of(table.unpack(parts)) or staggered({ self.x:T(1), self.x:T(2, 4) }, table.unpack(parts)),
    degrees[1] == 1
end

local function nemesis_count(d, run)
  if run.theme == "elections" then return pick(0, 0, 0, 1) end
  if run.times.faults_end then return run.is_byzantine and pick(1, 2, 3) or pick(0, 1, 2) end
  if run.load.single_fault then return 1 end
  if run.size.dense and run.times.is_early then return pick(1, 1, 2) end -- with more, a cluster hardly ever forms
  -- An operation of several steps needs some time between the faults, or none of its kind succeeds.
  if run.size.dense then return run.workload.simple and pick(1, 2, 2, 3, 3) or pick(1, 1, 1, 2) end
  return d.bundled_process and pick(1, 1, 2) or pick(1, 2, 2, 3, 3, 4)
end

-- The first row is often one that the workload fears, and at least one waits for nothing.
function Storm:choose_rows()
  local d, run, rows, has_starter = self.d, self.run, {}, false
  local count, starters = decide("nemeses", nemesis_count, d, run), where(self.rows, starts_at_once)
  local feared = where(self.rows, function(row) return run.workload.fears and run.workload.fears[row.name] end)
  local only = not run.load.single_fault and odds("one kind", 0.15) and d:choose("only", starters)
  local is_feared = feared[1] and (run.load.single_fault or not run.size.dense and odds("feared", 0.5))
  for i = 1, self.rows[1] and count or 0 do
    rows[i] = only or d:choose("fault " .. i, i == 1 and is_feared and feared
      or i == count and not has_starter and starters[1] and starters or self.rows)
    has_starter = has_starter or starts_at_once(rows[i])
  end
  return rows
end

function Storm:add_row(row, is_last, head_start)
  local d, run, moments, fields = self.d, self.run, self.run.parts.moments, {}
  -- Most kinds of messages are sent only after another fault.
  local is_provoked = row.name == "message" and self.severe[1]
  local is_composed = is_provoked and odds("provoked", 0.8)
    or is_plain(row) and not run.load.single_fault and odds("composed", 0.4)
  local fault, is_mild = d:make("form", row, row.on and run.aims.there or self.x), row.mild
  if is_composed then fault, is_mild = self:compose(row, is_provoked and self.severe or self.plain) end

  -- A mild fault has no effect on a node that is silenced, so it gets a head start.
  local schedule, after = decide("schedule", self.any_schedule, self, is_mild), run.times.calm + head_start(is_mild)
  if row.is_episode then return self:repeat_episodes({ fault }, schedule, after) end
  if row.name == "moment" or is_composed and not is_last and moments[1] and odds("at a moment", 0.3) then
    fields.when = decide("moment", choose, moments)
  elseif is_composed or row.on then
    fields.on = not d.bundled and self.x.leader == "leader" and row.on ~= true and row.on
      or decide("on", self.x.one, self.x)
  end
  self:every(fault, schedule, fields, { after = after })
end

function Storm:add_faults()
  local run, rows = self.run, self:choose_rows()
  local has_mild = #where(rows, function(row) return row.mild end) > 0
  local timeouts = not run.size.dense and 3 or has_mild and 1.5 or 0
  local delay = math.min(timeouts * run.cluster.timeout, run.times.time / (run.size.dense and 5 or 8))
  for i, row in ipairs(rows) do
    -- One nemesis hits a cluster that is still forming. The other waits until it has links and disks in use.
    local is_later = i > 1 and run.size.dense and run.times.is_early and not run.times.faults_end
    decide("nemesis " .. i, self.add_row, self, row, i == #rows,
      function(is_mild) return (is_mild and 0 or delay) + (is_later and run.times.time / 3 or 0) end)
  end
end

local function faulty_nodes(run, count)
  local nodes = {}
  for node = 1, run.cluster.nodes do nodes[node] = node end
  if chance(0.4) then nodes = shuffle(nodes) end -- otherwise the first ones, which lead first if leaders take turns
  return { table.unpack(nodes, 1, count) }
end

-- The same nodes get twins again and again. A second nemesis changes who reaches them while they run.
function Storm:add_twins()
  local d = self.d
  local options = merge({ clients = pick(0.5, 0.5, 0.5, 0, 1, "both"),
    both = chance(0.4) and pick("random", "all") or nil,
    empty = not d.stated.prepares and chance(0.25) or nil },
    d:holds "simulator" and pick({}, {}, { lies = true }, { ignores = "random" }) or {})
  local twin = process.twin(faulty_nodes(self.run, self.run.twins), options)
  d:use(faults.named.twin)
  self:every(twin, d.bundled and pick(self:timed(0.2, 2, 4, 20), self:timed(0.2, 2, 1, 6))
    or self:timed(0.2, 2, 10, 20)) -- a process must boot, and its peers must connect again
  if chance(0.5) then self:every(twin, self:any_schedule(true)) end
end

-- The liars get new rules now and then. For a test of liveness, they are the faulty minority, and keep to the same.
function Storm:add_liars()
  local d, run = self.d, self.run
  d:use(faults.named.lie)
  self:every(process.lie(faulty_nodes(run, run.liars)),
    run.times.tests_quorum and self:to_the_end() or pick(self:timed(0, 1, 4, 20), self:timed(0, 1, 1, 6)))
  -- Most kinds of messages are sent only when a leader is replaced or a node catches up.
  if d.any_fault and d:may_use "cut" and d:holds "links" then
    self:every(partition.one(pick("random", "follower", "leader")), self:timed(1, 3, 2, 6))
  end
end

-- One election after another while messages are late, so that those of earlier terms keep arriving.
function Storm:add_elections()
  local d, x = self.d, self.x
  local function slow(options, low, high)
    return network.delay(merge(options, { by = { x:T(low), x:T(high) }, jitter = 0 }))
  end
  if d.bundled then
    self:every(network.late { p = pick(0.15, 0.3), by = { x:T(0.2), x:T(3, 10) } }, self:to_the_end())
  else -- TCP would soon send a late packet again, so whole links are slow
    self:every(slow({ [pick("from", "to")] = "random" }, 0.3, 3), self:timed(0.1, 1, 0.5, 3))
  end

  local cause = supports "transfer" and pick("restarts", "timeouts", "timeouts", "handovers", "handovers")
    or d.bundled and "restarts" or pick("restarts", "timeouts", "timeouts")
  if cause == "handovers" then -- the first successor is slow, so that two handovers overlap
    local strike = { fault = slow({ from = "there" }, 0.3, 2), at = -0.001, lasts = x:T(1.2) }
    self:repeat_episodes({ { situation = "transfer", look = false, strikes = { strike } },
      { situation = "transfer", look = false } }, self:timed(0, 0.5))
  elseif cause == "restarts" and d:may_use "kill" then
    self:every(process.restart("random", { down = 0.01 }), self:timed(0.3, 2), { duration = x:T(0.1) })
  else
    self:every(slow({ from = x.leader }, 1, 2.5), self:timed(0.3, 1, 1, 2.5))
  end
end

-- A missing sync shows only if the other nodes lose their copies, too. A connection must end while it is in use.
function Storm:add_io_faults()
  local d, x, often = self.d, self.x, self:timed(3, 10, 0.2, 2)
  local step, later = { x:T(0.1), x:T(0.5) }, { after = self.run.times.calm + x:T(2) }
  if d:may_use "power stall" and not d.forgets and odds("power", 0.4) then
    self:every(pick(disk.power_loss("all", { keep = pick(0, 0, 0, 0.5), tear = pick(0, 0, 0.3) }),
      staggered(step, disk.stall("all", { by = x:T(1) }), disk.power_loss("all", { keep = 0, tear = 0 }))), often,
      later)
  end
  if d:may_use "pause delay wire" and odds("resets", 0.4) then
    self:every(pick(network.reset { clients = true }, staggered(step,
      pick(process.pause("random"), network.delay { by = x:T(0.5) }), network.reset { clients = pick(true, "only") })),
      often, later)
  end
  -- All disks fill up in the middle of a write.
  if d:holds "fuse" and d:may_use "disk" and not (d.forgets or self.run.times.faults_end) and odds("full", 0.15) then
    self:every(disk.full("all", { bytes = pick(3000, 10000, 30000) }), self:timed(1, 2),
      { after = 0, times = 1, duration = x:T(20) })
  end
end

-- A wrong clock is one mild fault among many, and matters only if the system looks at that clock. So the runs in which
-- it could matter get it more often. Only real processes have a wall clock to misuse.
function Storm:add_clock_faults()
  local run, leased = self.run, self.run.cluster.leased
  local name = self.d.bundled_process and chance(run.workload.timed and 0.5 or leased and 0.25 or 0.08)
    and pick("skew", "jump", "strobe") or leased and chance(0.1) and "drift"
  if not name then return end
  self.d:use(faults.named.clock)
  self:every(clock[name](self.x:some()), self:any_schedule(true))
end

-- Maintenance comes on top of the faults, so that they interrupt it.
function Storm:add_task()
  local d, is_hit = self.d, self.plain[1] and odds("is hit", 0.25)
  local task = calls.upkeep(choose(d:tasks()), is_hit and "there" or self.x:some())
  local schedule = pick({ min = 0.5, max = 2 }, { min = 2, max = 6 })
  if is_hit then
    task, schedule.on = staggered({ 0, 0.05 }, task,
      d:make("form", d:choose("fault", self.plain), self.run.aims.there)),
      self.x:one()
  end
  self:every(task, schedule, { duration = 0.5 })
end

function Storm:add_tasks()
  local size = self.run.size
  if size.name == "quiet" or not self.d:holds "maintains" then return end
  for i = 1, size.dense and one_of("tasks", 0, 0, 0, 0, 1) or one_of("tasks", 0, 1, 1, 3) do
    decide("task " .. i, self.add_task, self)
  end
end

-- For a test of liveness: a minority stays faulty to the end.
function Storm:add_faulty_minority()
  local d, run, x = self.d, self.run, self.x
  local byzantine, outside_quorum = core.byzantine_max(run.cluster.nodes) -- with any, a quorum exceeds a majority
  local schedule = { after = math.max(run.times.calm, run.times.faults_end - x:T(6)), min = x:T(1), max = x:T(6),
    duration = FOREVER }
  local few = pick("leader", "leader", "follower", byzantine > 0 and "random" or "minority")
  local isolated, kill, pause = partition.isolate(few), d:may_use "kill" and process.kill,
    d:may_use "pause" and process.pause
  local stopped = (kill or pause) and either(kill, pause)(few) or isolated

  if not d.bundled then -- `failover` promises nothing about a node that keeps some of its links
    local hangs = d:holds "known_bugs" and d:may_use "stall" and chance(0.25)
    self:every(hangs and disk.stall(few, { by = math.huge }) or pick(stopped, isolated), schedule)
  elseif chance(0.5) then
    self:every(pick(stopped, isolated, byzantine > 0 and isolated or partition.bridge(),
      pick(partition.one_way("followers", "leader"), partition.one_way("leader", "followers"),
        partition.one_way("all", "follower")),
      pick(network.loss { p = 0.5, nodes = "follower" },
        network.late { p = 0.5, by = { x:T(1), x:T(10) }, nodes = "follower" })),
      schedule)
  else -- some nodes lose some of their links, in either direction
    local function cut() return partition.one_way(run.aims.there:pair()) end
    for _ = 1, random(outside_quorum) do self:every(pick(cut(), all_of(cut(), cut())), schedule, { on = x:one() }) end
  end
end

function Storm:add_changes()
  local d, run, x, moments = self.d, self.run, self.x, self.run.parts.change_moments
  local size, pause = { table.unpack(run.voters) }, pick({ 0, 0.5 }, { 0.2, 2 }, { 1, 6 })
  -- Clusters of one or two voters have their own bugs.
  size[2] = size[1] < 3 and chance(0.5) and math.min(size[1] + 1, size[2]) or math.max(x.nodes, size[2] - random(0, 1))
  local how = { size = size, at_once = pick(1, 1, 2, 3), keep_running = pick(0, 0.5, 1) }
  -- It begins before the other faults, which might otherwise hold back every change.
  self[#self + 1] = calls.churn(merge({ after = rounded(run.times.calm / 2), pause = { x:T(pause[1]), x:T(pause[2]) },
    timeout = d.bundled and x:T(4, 15) or math.max(20, x:T(20)), concurrent = pick(1, 1, 2, 3),
    changes = (d.bundled or supports "demote") and chance(0.5)
      and pick("replace", { "add", "remove" }, { "add", "remove", "replace", "learner", "demote" }) or nil }, how))

  -- In a short run, two faults at the same moment would only hide each other.
  local count = math.min(run.size.dense and #moments or 2 * #moments, 2)
  for _ = 1, core.contains(self.rows, faults.named.moment) and count or 0 do
    if chance(0.4) then
      self:every(d:use(faults.named.moment).make(x), self:any_schedule(), { when = choose(moments) })
    end
  end

  -- A leader is asked although it is cut off. That could leave too few voters for a node to be destroyed.
  if not core.contains(self.rows, faults.named.cut) or not chance(0.3)
    or data.called({ table.unpack(self) })["process.destroy"] then return end
  local list = { voters = { chance(0.5) and 1 or size[1], size[2] }, patience = x:T(1) }
  for i = 1, 3 do
    list[i] = { situation = pick("removal", "removal", "join", "replacement"), actor = pick("leader", "follower"),
      keep_running = chance(how.keep_running),
      strikes = { { on = "leader", fault = partition.isolate("there"), at = -0.001, lasts = x:T(2, 4, 7) } } }
  end
  self:repeat_episodes(list, self:timed(1, 8))
end

-- Returns a storm without nemeses, which may use these rows of faults.
function storms.new(d, run, rows)
  local plain = where(rows, is_plain)
  return Draw.extend(Storm, { d = d, run = run, x = run.aims.anywhere, rows = rows, plain = plain,
    severe = where(plain, function(row) return not row.mild end) })
end

-- Adds the nemeses.
function Storm:draw()
  local d, run = self.d, self.run
  local function add(name, is_wanted) return is_wanted and decide(name, self["add_" .. name], self) end
  add("faults", true)
  add("twins", run.twins > 0)
  add("liars", run.liars > 0)
  add("elections", run.theme == "elections")
  add("io_faults", d.bundled_process and d.any_fault)
  add("faulty_minority", run.times.tests_quorum and run.liars == 0)
  add("clock_faults", d.bundled and d.any_fault and d:may_use "clock")
  self:add_tasks()
  add("changes", run.voters)
end

return storms
