-- Most commands use the same key, so they do not commute. A protocol that orders all commands is unaffected, but one
-- that orders only conflicting commands loses its fast path. Sometimes a node restarts, and others finish its commands.
--   harrow run hot-key --target epaxos --set conflict=1
local conflict = param("conflict", 0.8) -- the share of operations on that key

return {
  doc = "Most commands are on one key, while nodes restart now and then.",
  time = 60,
  workload = register { clients = 80, keys = 4, rate = 150, conflict = conflict },
  nemesis = every { min = 5, max = 9, fault = process.restart("random", { down = 1 }) },
  checks = { linearizable(), available { within = 3 } },
}
