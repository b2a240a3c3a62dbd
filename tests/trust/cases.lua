-- The scenarios of checks.txt. The parameter `case` selects one.
local function registers(mix) return register { clients = 3, keys = 1, rate = 50, mix = mix } end

-- Says that no read returns a value, which holds only until the first write.
local function reads_nothing(history)
  local reads = 0
  for op in history:ops { f = "read", status = "ok", final = false } do
    if op.result then return false, "a read returned a value", { op.index } end
    reads = reads + 1
  end
  history:judged(reads)
  return true
end

local ignores_writes = linearizable {
  init = function() return 0 end,
  step = function(state, op) return op.f ~= "read" or op.result == nil, state end,
}

local cases = {
  reads = { workload = registers { read = 1, write = 1 }, checks = { check("lua-function", reads_nothing) } },
  writes = { workload = registers { write = 1 }, checks = { check("lua-function", reads_nothing) } },
  model = { workload = registers { read = 1, write = 1 }, checks = { ignores_writes } },
  idle = { workload = generator { clients = 1, gen.sleep(1) }, checks = { available {}, ignores_writes } },
  ["no-fault"] = {
    workload = registers(),
    checks = {
      latency { p99 = 1, when = "during" }, throughput { at_least = 1, when = "during" }, success { when = "during" },
      throughput_recovers { within = 1 },
    },
  },
  ["no-roles"] = { workload = generator { clients = 1, { f = "members", key = "" } }, checks = { stable_leader {} } },
  ["kill-all"] = {
    workload = registers(),
    nemesis = function(cluster) sleep(1); cluster:during(process.kill("all"), 0.2) end,
  },
}

local case = param("case", "")
if case == "trial" then return maelstrom.trial("lin-kv") end
local scenario = assert(cases[case], "no such case")
scenario.nodes, scenario.time, scenario.min_ops = 3, 2, 1
return scenario
