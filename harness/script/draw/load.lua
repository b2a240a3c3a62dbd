-- Chooses the load of a run: its clients, rate and keys, and the time that these need. workloads.lua explains the
-- fields of a workload's row, and scenario.lua `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local pick, odds = Draw.pick, Draw.odds

-- Returns whether the clients are `pinned` to their nodes, or `sided`. If they are `crowded`, many are pinned, so that
-- some still ask a deposed leader. Not with client programs, since each is a process.
local function place_clients(d, run)
  local simple, p = run.workload.simple or false, d.bundled and not run.cluster.leased and 0.3 or 0.7
  local pinned = given "pinned" ~= "side" -- "side" is left to the setting of that name
    and param("pinned", simple and run.theme ~= "quorum" and given "sided" ~= "true" and odds("pinned", p))
  local sided = param("sided", d.bundled and simple and not pinned and odds("sided", 0.3))
  Draw.refuse_if(pinned and sided, "pinned=true and --set sided=true exclude each other")
  local may_crowd = d:holds "simulator transfer" or not (d.bundled or supports "client")
  return { pinned = pinned, sided = sided, crowded = pinned and may_crowd }
end

-- Whether a short run gets ten times the usual operations. That fills logs, and puts requests into the short windows
-- that a fault opens. Simple operations add little to the cost of a start and of an idle cluster. Others cost more, and
-- are nearly free only if the file declares a costly run: client programs, disks to prepare, or long timeouts.
local function is_busy(d, run, load)
  if run.size.name ~= "short" or load.single_fault or run.workload.timed then return false end
  local is_costly = supports "client" or d.stated.prepares or run.cluster.timeout >= 2
  if run.theme == "episodes" and d:holds "slow_start" then return odds("busy", 0.1) end -- it has many of them
  local usual = run.theme == "episodes" and 0.2 or 0.4
  return odds("busy", is_costly and 0.75 or run.workload.closed_loop and usual or 0.05)
end

-- The next four functions return the clients, the rate, the keys and the time of a load.
local function busy_load(_, run)
  local nodes, unit = run.cluster.nodes, math.max(run.cluster.timeout, 0.25)
  local count = supports "client" and nodes + 2 or pick(2, 4) * nodes
  local per_unit = run.theme == "episodes" and pick(20, 30, 50) or pick(40, 60, 90) -- episodes take longer
  return count, math.ceil(per_unit / unit), pick(2, 5, 20), math.ceil(8 * unit)
end

-- Many bugs need few operations.
local function dense_load(_, run, load)
  local row, nodes, unit = run.workload, run.cluster.nodes, math.max(run.cluster.timeout, 0.25)
  local is_long = load.single_fault or row.contends
  local per_unit = run.size.name == "quiet" and 2 or row.compacts and (is_long and 10 or pick(10, 20))
    or row.simple and run.theme == "episodes" and pick(5, 8, 12) -- a node that is away must miss enough
    or pick(3, 5, 5, 10, row.simple and 30 or 3) -- some logs must grow until the nodes take snapshots
  local count = row.compacts and 2 * nodes or is_long and 10 or row.simple and load.pinned and nodes + 2 or pick(3, 4)
  local time = math.ceil((is_long and 14 or 8) * math.max(unit, row.timed and 1 or 0))
  return count, math.ceil(per_unit / unit), pick(1, 1, 2), time
end

local function small_load(d, run, load)
  local simple, cluster = run.workload.simple, run.cluster
  local count = load.crowded and pick(60, 200)
    or simple and pick((load.pinned or load.sided) and cluster.nodes + 2 or 3, 10, 20) or pick(4, 8)
  if d.bundled then
    return count, load.crowded and pick(30, 100) or simple and pick(10, 20, 60) or pick(15, 30), pick(1, 1, 2, 5), 10
  end
  -- The load follows the system's timeouts, and a run with much load is shorter.
  local scale = math.min(math.max(cluster.timeout, 0.25), 3)
  local rate = simple and pick(3, 10, 30, 30, 30, 100, cluster.nodes > 5 and 10 or 100) or pick(15, 30, 30, 60)
  local time = math.ceil((rate > 60 and 14 or 20) * scale)
  if run.theme == "quorum" then count, rate = 10, 10 end -- it is long, and some wait for faulty nodes
  return count, math.ceil(rate / scale), pick(1, 1, 2, 5), time
end

local function large_load(_, run, load)
  local simple = run.workload.simple
  if run.size.name == "heavy" then
    return simple and pick(200, 600, 1200) or 40, simple and pick(1000, 2000) or 300, 16, 6
  end
  return load.crowded and 60 or 10, simple and pick(150, 300) or 100, pick(6, 16), pick(40, 60)
end

local function vary_registers(d, run, load)
  local is_small, tests_quorum = run.size.small, run.theme == "quorum"
  if not is_small and odds("thousands of keys", 0.3) then load.keys = 2000 end -- snapshots of many chunks
  -- Long runs are too rare to combine many keys with deletes, or with a replica that must catch up.
  local is_cheap = is_small and d:holds "simulator"
  load.many_keys = load.keys == 2000 or is_cheap and odds("many keys", tests_quorum and 0.5 or 0.05)
  if is_cheap and load.many_keys then load.keys, load.rate = 200, math.max(load.rate, tests_quorum and 30 or 60) end
  -- Large values on narrow links.
  load.congested = is_cheap and not tests_quorum and run.theme ~= "procedure" and odds("congested", 0.035)

  -- Large values fill the buffers of sockets, so that frames are read and written in parts.
  load.bulky = d.bundled_process and not tests_quorum and odds("bulky", 0.7)
  load.value_bytes = load.bulky and 65000 or nil
  if load.bulky and is_small then load.keys, load.rate = pick(2, 8, 40), pick(60, 120) end
end

-- Returns the load: the fields of place_clients, `clients`, `rate`, `keys`, the `time` for that, and the flags above.
local function choose_load(d, run)
  local load, size = place_clients(d, run), run.size
  -- Some promises can break only after a fault, when the cluster has moved on: a lease must have been renewed
  -- elsewhere, or a node must have missed changes. A dense storm leaves no time for that. So half of the storms of such
  -- a workload have a single fault, one that it fears, and go on for long enough to show the consequences.
  load.single_fault = size.dense and run.theme == "storm" and run.workload.fears ~= nil and odds("single fault", 0.5)
  local draw = is_busy(d, run, load) and busy_load or size.dense and dense_load or size.small and small_load
    or large_load
  load.clients, load.rate, load.keys, load.time = draw(d, run, load)
  if run.workload.name == "register" then vary_registers(d, run, load) end
  return load
end

return { choose = choose_load }
