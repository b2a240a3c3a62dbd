-- The runs of a bundled protocol whose links or disks stay slow to the end. Other runs heal all faults before
-- they ask for service, and so miss a store that is stuck only while something is slow.
--
-- A *condition* says what is slow, and gives timeouts and a steady load that suit it. All conditions then get the same
-- kind of run: some calm time, a surge with short faults, time to recover, and a window in which requests must be
-- served. No client connects in advance, so each opens its session while the store is slow.
--
-- A sound store must certainly pass. So the steady load is at most a third of the capacity of the slowest protocol.
local core = ...
local data = core.import("harness/script/draw/data.lua")
local pick, rounded, calls = core.import("harness/script/draw/draw.lua").pick, data.rounded, data.calls()
local process, network = data.calls "process", data.calls "network"

local ELECTION_TIMEOUT = 0.6
local CALM, SURGE, RECOVERY, WINDOW = 12, 24, 40, 24 -- in election timeouts
local WINDOW_REQUESTS = 30 -- a lighter load gets a longer window

local function seconds(timeouts) return rounded(timeouts * ELECTION_TIMEOUT) end

-- Each message or sync takes a `step`. No protocol needs more than 12 of them for a commit, and admission control
-- always has room for 12 commands. A try may end before the quickest commit, but an operation has time for five slow
-- ones.
local function slow_steps(step, fault)
  return { fault = fault, try_timeout = step * pick(1.5, 1.5, 1.5, 3, 20), timeout = 60 * step, rate = 1 / (3 * step),
    clients = 100, value_bytes = pick(0, 0, 1000), reads = pick(0, 0, 1, 9), surge = pick(2, 4, 15) }
end

local function delayed_links()
  local step = ELECTION_TIMEOUT / pick(4, 6)
  return slow_steps(step, network.delay { by = rounded(step), jitter = rounded(step / 10) })
end

-- An election takes two syncs in a row. With the slowest disks, a store can only keep the leader that it has.
local function slow_disks()
  local step = ELECTION_TIMEOUT / pick(1.25, 1.25, 4, 6)
  local condition = slow_steps(step, data.calls("disk").slow("all", { by = rounded(step) }))
  condition.forbids_elections = step > ELECTION_TIMEOUT / 4
  return condition
end

-- A link carries a full message within an election timeout. Raft serves 44 writes a second, and Basic Paxos 19.
local function narrow_links()
  return { fault = network.rate { bytes_per_s = 30000, clients = chance(1 / 3) },
    try_timeout = pick(0.5, 1, 2), timeout = pick(3, 6), rate = 5, clients = 300, value_bytes = 4000, reads = 0 }
end

-- The link from one node to the clients carries about 100 answers a second. No node sees the queue on it.
local function narrow_replies()
  return { fault = network.rate { bytes_per_s = 60000, from = "all", clients = "only" }, try_timeout = pick(0.5, 1),
    timeout = pick(8, 16), rate = 25, clients = 500, value_bytes = 4000, reads = pick(9, 19) }
end

local function short_faults(until_timeouts)
  local options = { after = seconds(CALM + 2), before = seconds(until_timeouts), rest = { 0, seconds(2) },
    patience = 0,
    optional = true }
  for i = 1, 8 do
    local fault = pick(process.kill("leader"), process.kill("all"), process.pause("leader"),
      data.calls("partition").halves(), network.loss { p = 0.3 })
    options[i] = { strikes = { { fault = fault, lasts = { seconds(2), seconds(8) } } } }
  end
  return calls.episodes(options)
end

-- The recovery begins when the surge's last request has waited one `timeout` for a client, and one for an answer.
local function fields_for(c)
  local timeout, surge_end = c.timeout / ELECTION_TIMEOUT, CALM + SURGE
  local window = surge_end + 2 * timeout + RECOVERY
  local window_end = window + math.max(WINDOW, WINDOW_REQUESTS / c.rate / ELECTION_TIMEOUT)
  local time = seconds(window_end + timeout)
  return { nodes = pick(3, 4, 5, 5), time = time, preconnect = false, network = { latency = 0.001 },
    cluster = { election_timeout = ELECTION_TIMEOUT, heartbeat = seconds(1 / pick(3, 5)) },
    client = { timeout = rounded(c.timeout), try_timeout = rounded(c.try_timeout) },
    workload = calls.register { clients = c.clients, rate = rounded(c.rate), keys = 50,
      mix = { read = c.reads, write = 1 }, value_bytes = c.value_bytes },
    surge = { from = seconds(CALM), to = seconds(surge_end), factor = c.surge or pick(4, 15, 15) },
    nemesis = { calls.every { fault = c.fault, after = c.forbids_elections and seconds(CALM / 2) or 0, min = 0,
      max = 0.001, duration = time, times = 1 },
      not c.forbids_elections and chance(0.8) and short_faults(surge_end - 4) or nil },
    checks = { calls.linearizable(), calls.success { at_least = 0.9, from = seconds(window),
      to = seconds(window_end) } } }
end

-- These vary more than the rows of overload.lua, so they get most of the later seeds.
local function row(name, weight, condition, needs)
  return { name = name, weight = weight, needs = needs, make = function() return fields_for(condition()) end }
end

return { row("delayed", 4, delayed_links), row("disks", 12, slow_disks, "durable"), row("narrow", 8, narrow_links),
  row("replies", 2, narrow_replies) }
