-- The runs that put a bundled protocol under stress, and check its performance. They are whole scenarios without other
-- faults, because a fault could rightly lower the capacity. slowness.lua has more of them.
--
-- A sound store must certainly pass. So a steady load is at most a third of the capacity of the slowest protocol, and
-- the limits are generous. The capacities are small, which keeps the runs cheap.
local core = ...
local data = core.import("harness/script/draw/data.lua")
local pick, merge, calls = core.import("harness/script/draw/draw.lua").pick, data.merge, data.calls()

local BEGIN, WITHIN, WINDOW = 8, 15, 10 -- seconds before a disturbance, to recover from it, and to measure that
local RECOVERS = { calls.linearizable(), calls.throughput_recovers { within = WITHIN } }

-- The CPUs serve at least 77 writes a second. A client sends a request 20 times or more before it gives up, which is
-- how a light load can keep a store overloaded. There are so many clients that no request waits for one.
local function slow_cpus(seconds, disturbance)
  local timeout = pick(30, 40)
  return merge(disturbance, { nodes = pick(3, 3, 5), time = BEGIN + seconds + WITHIN + WINDOW + timeout,
    cluster = { election_timeout = 0.6, heartbeat = 0.2, write_cost = 0.008, apply_cost = 0.004,
      message_cost = 0.00004 },
    client = { timeout = timeout, try_timeout = 1.5 }, network = { latency = 0.001 }, checks = RECOVERS,
    workload = calls.register { clients = 1200, rate = 25, keys = 16, mix = { write = 1 } } })
end

local function surge_on_cpus()
  return slow_cpus(2, { surge = { from = BEGIN, to = BEGIN + 2, factor = pick(12, 16) } })
end

local function slowdown()
  local fault = data.calls("process").slow("all", { percent = pick(3, 5) })
  return slow_cpus(20, { nemesis = calls.every { fault = fault, after = BEGIN, min = 0, max = 0.1, duration = 20,
    times = 1 } })
end

-- The links carry at least 17 writes a second: that is Basic Paxos, and Raft has 40. A large value takes several
-- heartbeats to cross a link. Nothing is lost, so nothing needs to be sent again.
local function narrow_links(load, fields)
  return merge(fields, { nodes = 3, cluster = { election_timeout = 0.6, heartbeat = pick(0.02, 0.03) },
    network = { latency = 0.001, bandwidth = 30000 },
    workload = calls.register(merge(load, { keys = 16, mix = { write = 1 }, value_bytes = 4000 })) })
end

local function full_links()
  return narrow_links({ clients = pick(16, 24), rate = 0 }, { time = 16, client = { timeout = 10, try_timeout = 5 },
    checks = { calls.linearizable(), calls.throughput { at_least = 5, from = 8 } } })
end

-- The clients' links are narrow, too, and no store can refuse a request before it has crossed them. A client sends a
-- request up to 16 times, and so many copies of the steady load would not fit.
local function surge_on_links()
  local timeout = 16
  return narrow_links({ clients = 100, rate = 5 },
    { time = BEGIN + 3 + WITHIN + WINDOW + 2 * timeout, checks = RECOVERS,
    client = { timeout = timeout, try_timeout = random(2) },
    surge = { from = BEGIN, to = BEGIN + 3, factor = pick(10, 20) } })
end

-- Many writes to one key are in flight, and nothing limits the capacity. No protocol needs more than four round trips
-- for the median write. The load is light until a leader is elected and has answered.
local function far_clients()
  local trip = pick(0.2, 0.4)
  local function trips(count) return data.rounded(count * trip) end
  return { nodes = 5, time = trips(60), cluster = { election_timeout = trips(5), heartbeat = trip },
    client = { timeout = trips(60), try_timeout = trips(60) }, network = { latency = trips(0.5) },
    workload = calls.register { clients = 600, rate = 0.5 / trip, keys = 1, mix = { write = 1 } },
    surge = { from = trips(25), factor = pick(40, 48) },
    checks = { calls.linearizable(), calls.latency { p50 = trips(8), from = trips(35), to = trips(45) } } }
end

--| @term overload [scenarios/set-keys]
--| With `--set overload=cpus,links`, every [generated scenario](hunts.md#overload) is one of these tests of
--| overload. `none` turns them off.
--|
--| By default, a bundled protocol has each kind once from seed 47 on, and then one of them in 2 % of its seeds:
--|
--| - `cpus`: a [surge](workloads.md#a-load-that-changes) on slow CPUs, with clients that retry many times. The check is
--|   [`throughput_recovers`](checks.md#throughput_recovers) within 15 s.
--| - `far`: 600 clients far away write to one key. The check is that the median `latency` is at most eight round trips.
--| - `full`: a closed loop writes large values over narrow links. The check is that `throughput` is a third of the
--|   capacity.
--| - `links`: a surge of large values on narrow links. The check is `throughput_recovers` within 15 s.
--| - `slowdown`: slow CPUs become much slower for 20 s. The check is `throughput_recovers` within 15 s.
--|
--| In the following kinds, something stays slow until the run ends, and each client opens its session meanwhile. After
--| a surge, mostly with short faults, `success` must return to 90 %.
--|
--| - `delayed`: the links between the nodes are slow, and a commit may take longer than `try_timeout`.
--| - `disks`: the same with slow syncs.
--| - `narrow`: clients write large values over narrow links.
--| - `replies`: clients read large values, and the answers wait on narrow links.
--|
--| Each steady load is at most a third of what the slowest protocol can serve. These runs have fixed settings, so a
--| hunt with any other `--set` leaves them out, and says so.
return {
  { name = "cpus", make = surge_on_cpus },
  { name = "far", make = far_clients },
  { name = "full", make = full_links },
  { name = "links", make = surge_on_links },
  { name = "slowdown", make = slowdown },
  table.unpack(core.import("harness/script/draw/slowness.lua")),
}
