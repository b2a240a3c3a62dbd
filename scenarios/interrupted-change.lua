-- The members of a small cluster change quickly, and the leader crashes or is cut off at each step of a change. A
-- target without such moments gets the same faults at random times.
--   harrow hunt interrupted-change --mutant raft/joint-left-early
local function fault()
  return choose { process.kill("leader"), partition.one("leader") }
end

local nemeses = {
  churn { pause = { 0, 0.6 }, size = { 2, 5 }, at_once = 3, keep_running = 0.5 },
  every { min = 4, max = 12, duration = { 0.1, 1.5 }, fault = fault },
}
-- Of the moments of a bundled protocol, these are the steps of its leader.
local steps = {
  ["a leader added or removed one voter"] = true, ["a leader removed itself from the voters"] = true,
  ["a leader entered a joint configuration"] = true, ["a leader left a joint configuration"] = true,
  ["a leader was elected in a joint configuration"] = true, ["a leader committed a configuration"] = true,
  ["a leader began phase 1 in a new configuration"] = true,
}
for _, moment in ipairs(moments "change") do
  if steps[moment] or not supports "cluster" then
    nemeses[#nemeses + 1] = every { when = moment, min = 1, max = 12, duration = { 0.1, 1.5 }, fault = fault }
  end
end

return {
  doc = "The leader crashes or is cut off in the middle of membership changes.",
  nodes = 3,
  time = 30,
  workload = register { keys = 2, clients = 3, rate = 30 },
  cluster = { snapshot_entries = 20 },
  nemesis = nemeses,
  checks = { linearizable() },
}
