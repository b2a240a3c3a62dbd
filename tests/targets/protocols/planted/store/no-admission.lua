-- store/no-admission fails throughput_recovers.
-- harrow: --target raft --seed 1 --time 100
local scenario = (function()
-- A steady load, a disturbance from 5 s to 15 s, and the steady load again. A system that keeps working on requests
-- whose clients have given up may never return to its earlier throughput: a metastable failure.
--   harrow run overload --set disturbance=slowdown
--   harrow run overload --target etcd --set rate=15 --set factor=50
local function one_of(name, default, other)
  local value = param(name, default)
  if value ~= default and value ~= other then
    error(("--set %s=%s: expected %s or %s"):format(name, value, default, other), 0)
  end
  return value
end

-- In simulated time, work takes almost no time, so the scenario has to set a capacity. In the simulator, the bundled
-- protocols get slow CPUs, which serve 75 to 160 writes a second. Other targets get large values and narrow links,
-- which carry about 150.
local in_simulator = supports "cluster" and not supports "preempt"
local on_cpus = one_of("limit", in_simulator and "cpus" or "links", in_simulator and "links" or "cpus") == "cpus"
local bandwidth = param("bandwidth", on_cpus and 0 or 100000)

local has_surge = one_of("disturbance", "surge", "slowdown") == "surge"
local rate, factor = param("rate", on_cpus and 25 or 10), param("factor", on_cpus and 15 or 30)
local within, timeout = param("within", 15), param("timeout", on_cpus and 30 or 10)

local function slowdown(cluster)
  sleep(5)
  cluster:during(on_cpus and process.slow("all", { percent = math.ceil(100 / factor) })
    or network.rate { bytes_per_s = math.ceil(bandwidth / factor) }, 10)
end

return {
  doc = "A surge of the load, or a slowdown of the cluster: does the throughput return afterwards?",
  time = 25 + within + 2 * timeout, min_ops = 100,
  cluster = on_cpus and { write_cost = 0.008, apply_cost = 0.004, election_timeout = 0.6, heartbeat = 0.1 } or nil,
  client = { timeout = timeout, try_timeout = on_cpus and math.min(1.5, timeout) or nil },
  network = { latency = 0.001, bandwidth = bandwidth },
  workload = register { clients = on_cpus and 1000 or 300, rate = rate, keys = 100, mix = { write = 1 },
    value_bytes = not on_cpus and supports "strings" and 4000 or 0 },
  surge = has_surge and { from = 5, to = 15, factor = factor } or nil,
  nemesis = not has_surge and slowdown or nil,
  checks = { linearizable(), throughput_recovers { within = within } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = {},
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
