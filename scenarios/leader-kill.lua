-- Repeatedly kills the leader with SIGKILL. The next leader must have everything that it acknowledged.
return {
  doc = "Kill the leader, let the rest elect another, start it again.",
  workload = register { keys = 8, clients = 10, rate = 200 },
  nemesis = every { min = 4, max = 7, duration = { 1, 4 }, fault = process.kill("leader") },
  checks = {
    linearizable(), available { within = 3 }, new_leader { optional = true }, majority_serves { optional = true },
  },
}
