-- One follower lags, first because of a link with low bandwidth and high latency, then because it gets little processor
-- time. The others must not wait for it, and it must catch up, with a snapshot if necessary.

-- Clients avoid the slow node only on a bundled protocol with a leader. Otherwise they wait, and delay the open loop.
-- So they do if the protocol writes to every replica before it answers.
local led = supports "cluster" and supports "transfer" and supports "slow_minority"
local avoids = led and not supports "follower_reads" -- a read at the slow node must wait for it
local no_delay = avoids and latency { p99 = 0.2, when = "during" } or check("latency", function()
  return true, "not checked: clients of this target may have to wait for the slow node"
end)

return {
  doc = "A follower behind a slow link, or short of CPU time, must not slow the others down.",
  workload = counter { keys = 2, clients = 10, rate = 150 },
  cluster = { snapshot_entries = 200 },
  nemesis = every {
    min = 2, max = 4, duration = { 4, 10 },
    fault = function(cluster)
      cluster:await_leader()
      return choose { network.slow_link { by = 0.1, bytes_per_s = 20000 }, process.slow("follower", { percent = 10 }) }
    end,
  },
  checks = {
    counter(), linearizable(), available { within = 3, during = true },
    catches_up { within = led and 3 or 10, optional = true }, no_delay,
  },
}
