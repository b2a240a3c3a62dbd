-- Looks for races between the threads or processes of a node: many clients work on one key, while harrow preempts
-- threads at system calls and atomic instructions. It needs a third-party system in simulated time.
--   harrow hunt races --target ./store.lua --seeds 1..50
local up_to = param("up_to", 0.003) -- the longest time for which a thread is held
local mix = { read = 2, write = 1, cas = supports "cas" and 2 or nil }

return {
  doc = "Threads are preempted while many clients use one key; for third-party systems in simulated time.",
  time = 3,
  cluster = { processors = 4 },
  workload = register { clients = 10, keys = 1, rate = 1000, mix = mix },
  nemesis = function(cluster) cluster:start(process.preempt("all", { up_to = up_to })) end,
  checks = { linearizable() },
}
