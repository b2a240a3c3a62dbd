-- Draws the runs that put a bundled protocol under stress, and check its performance. They are whole scenarios without
-- other faults, because a fault could rightly lower the capacity. slowness.lua and focus.lua have similar runs.
--
-- A sound store must certainly pass. So a steady load is at most a third of the capacity of the slowest protocol, and
-- the limits are generous. The capacities are small, which keeps the runs cheap.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local Draw = core.import("harness/script/draw/draw.lua")
local slowness = core.import("harness/script/draw/slowness.lua")
local code, either, pick = text.code, text.either, text.pick
local overload = {}

local PERIOD, FIRST_SEED = 97, 30 -- one seed in 97, after those that give each workload its first turn
local FIRST_SLOW_SEED = 86 -- another one in 97 has a row of slowness.lua
local FOCUS_PERIOD, FIRST_FOCUSED_SEED = 11, 47 -- two in 11 have a row of focus.lua, after the classic experiments
local BEGIN, WITHIN, WINDOW = 8, 15, 10 -- seconds before a disturbance, to recover from it, and to measure that

-- The CPUs serve at least 77 writes a second. A client sends a request 20 times or more before it gives up, which is
-- how a light load can keep a store overloaded. There are so many clients that no request waits for one.
local function slow_cpus(seconds, disturbance)
  local timeout = pick(30, 40)
  return code([[
  nodes = %s, time = %s,
  cluster = { election_timeout = 0.6, heartbeat = 0.2, write_cost = 0.008, apply_cost = 0.004, message_cost = 0.00004 },
  client = { timeout = %s, try_timeout = 1.5 },
  network = { latency = 0.001 },
  workload = register { clients = 1200, rate = 25, keys = 16, mix = { write = 1 } },
  %s,
  checks = { linearizable(), throughput_recovers { within = %s } },
]], either(3, 3, 5), BEGIN + seconds + WITHIN + WINDOW + timeout, timeout, disturbance, WITHIN)
end

local function surge_on_cpus()
  return slow_cpus(2, code("surge = { from = %s, to = %s, factor = %s }", BEGIN, BEGIN + 2, either(12, 16)))
end

local function slowdown()
  return slow_cpus(20, code('nemesis = every { fault = process.slow("all", { percent = %s }),\n'
    .. "    after = %s, min = 0, max = 0.1, duration = 20, times = 1 }", either(3, 5), BEGIN))
end

-- The links carry at least 17 writes a second: that is Basic Paxos, and Raft has 40. A large value takes several
-- heartbeats to cross a link. Nothing is lost, so nothing needs to be sent again.
local function narrow_links(time, client, load, rest)
  return code([[
  nodes = 3, time = %s,
  cluster = { election_timeout = 0.6, heartbeat = %s },
  client = { %s },
  network = { latency = 0.001, bandwidth = 30000 },
  workload = register { %s, keys = 16, mix = { write = 1 }, value_bytes = 4000 },
  %s,
]], time, either(0.02, 0.03), client, load, rest)
end

local function full_links()
  return narrow_links(16, "timeout = 10, try_timeout = 5", code("clients = %s, rate = 0", either(16, 24)),
    "checks = { linearizable(), throughput { at_least = 5, from = 8 } }")
end

-- The clients' links are narrow, too, and no store can refuse a request before it has crossed them. A client sends a
-- request up to 16 times, and so many copies of the steady load would not fit.
local function surge_on_links()
  local timeout = 16
  return narrow_links(BEGIN + 3 + WITHIN + WINDOW + 2 * timeout, code("timeout = %s, try_timeout = %s", timeout,
    either(1, 2)), "clients = 100, rate = 5", code([[surge = { from = %s, to = %s, factor = %s },
  checks = { linearizable(), throughput_recovers { within = %s } }]], BEGIN, BEGIN + 3, either(10, 20), WITHIN))
end

-- Many writes to one key are in flight, and nothing limits the capacity. No protocol needs more than four round trips
-- for the median write. The load is light until a leader is elected and has answered.
local function far_clients()
  local trip = pick(0.2, 0.4)
  local function trips(count) return ("%g"):format(count * trip) end
  return code([[
  nodes = 5, time = %s,
  cluster = { election_timeout = %s, heartbeat = %s },
  client = { timeout = %s, try_timeout = %s },
  network = { latency = %s },
  workload = register { clients = 600, rate = %s, keys = 1, mix = { write = 1 } },
  surge = { from = %s, factor = %s },
  checks = { linearizable(), latency { p50 = %s, from = %s, to = %s } },
]], trips(60), trips(5), trips(1), trips(60), trips(60), trips(0.5), ("%g"):format(0.5 / trip), trips(25),
    either(40, 48), trips(8), trips(35), trips(45))
end

local rows = {
  { name = "cpus", write = surge_on_cpus },
  { name = "far", write = far_clients },
  { name = "full", write = full_links },
  { name = "links", write = surge_on_links },
  { name = "slowdown", write = slowdown },
}

--| @term overload [scenarios/set-keys]
--| With `--set overload=cpus,links`, every [generated scenario](hunts.md#overload) is one of these tests of
--| overload. `none` turns them off.
--|
--| By default, some seeds of a bundled protocol take these kinds in turn, from seed 30 on:
--|
--| - `cpus`: a [surge](workloads.md#a-load-that-changes) on slow CPUs, with clients that retry many times. The check is
--|   [`throughput_recovers`](checks.md#throughput_recovers) within 15 s.
--| - `far`: 600 clients far away write to one key. The check is that the median `latency` is at most eight round trips.
--| - `full`: a closed loop writes large values over narrow links. The check is that `throughput` is a third of the
--|   capacity.
--| - `links`: a surge of large values on narrow links. The check is `throughput_recovers` within 15 s.
--| - `slowdown`: slow CPUs become much slower for 20 s. The check is `throughput_recovers` within 15 s.
--|
--| From seed 86 on, as many seeds take the following kinds in turn. Something stays slow until the run ends, and each
--| client opens its session meanwhile. After a surge, mostly with short faults, `success` must return to 90 %.
--|
--| - `delayed`: the links between the nodes are slow, and a commit may take longer than `try_timeout`.
--| - `disks`: the same with slow syncs.
--| - `narrow`: clients write large values over narrow links.
--| - `replies`: clients read large values, and the answers wait on narrow links.
--|
--| Each steady load is at most a third of what the slowest protocol can serve. These runs have fixed settings, so a
--| hunt with any other `--set` leaves them out, and says so.

local function focused_row(d, number)
  local offered = d:offered(core.import("harness/script/draw/focus.lua"), "focus", true)
  return offered[1] and offered[(number - 1) % #offered + 1]
end

-- The rows take turns, so that a short hunt has each. Any other --set asks for something that these runs may not have.
local function choose_row(d)
  if not d.bundled or d.bundled_process then return nil end
  d = d:with { durable = not supports "forgets" }
  if given "overload" then
    local all = table.move(slowness, 1, #slowness, #rows + 1, { table.unpack(rows) })
    local offered = d:offered(all, "overload", true)
    return #offered > 0 and in_turn(offered) or nil
  end
  if given "focus" then return focused_row(d, core.seed()) end
  if core.has_sets() then return nil end
  if Draw.turn(PERIOD) == FIRST_SLOW_SEED then
    return in_turn(Draw.where(slowness, function(row) return d:allows(row) end))
  end
  local turn = Draw.turn(PERIOD * #rows)
  if turn % PERIOD == FIRST_SEED then return rows[turn // PERIOD + 1] end

  local since = core.seed() - FIRST_FOCUSED_SEED
  local place = since >= 0 and ({ [0] = 1, [6] = 2 })[since % FOCUS_PERIOD]
  return place and focused_row(d, since // FOCUS_PERIOD * 2 + place) or nil
end

-- Returns the source text of the scenario, or nil if this seed has another kind of run.
function overload.draw(d)
  local row = choose_row(d)
  if not row then return nil end
  local fields, definitions = d:use(row).write()
  return (definitions or "")
    .. text.writer():write(code("return {\n  settle = 60, min_ops = 1, stable = true,\n%s}\n", fields))
end

return overload
