-- Draws the load of a run: its clients, rate and keys, and the time that these need. workloads.lua explains the fields
-- of a workload's row.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local pick, extend = text.pick, text.extend

-- Returns whether the clients are `pinned` to their nodes, or `sided`. If they are `crowded`, many are pinned, so that
-- some still ask a deposed leader. Not with client programs, since each is a process.
local function place_clients(d, cluster, theme)
  local simple, p = theme.workload.simple or false, d.bundled and not cluster.leased and 0.3 or 0.7
  local pinned = given "pinned" ~= "side" -- "side" is left to the setting of that name
    and param("pinned", simple and not theme.wants_quorum and given "sided" ~= "true" and chance(p))
  local sided = param("sided", d.bundled and simple and not pinned and chance(0.3))
  if pinned and sided then error("--set pinned=true and --set sided=true exclude each other", 0) end
  local may_crowd = d.bundled and not d.bundled_process and supports "transfer" or not (d.bundled or supports "client")
  return { pinned = pinned, sided = sided, crowded = pinned and may_crowd }
end

-- Whether a short run gets ten times the usual operations. That fills logs, and puts requests into the short windows
-- that a fault opens. Simple operations add little to the cost of a start and of an idle cluster. Others cost more, and
-- are nearly free only if the file declares a costly run: client programs, disks to prepare, or long timeouts.
local function is_busy(d, size, cluster, row, single_fault)
  if size.name ~= "short" or single_fault or row.timed then return false end
  local is_costly = supports "client" or d.stated.prepares or cluster.timeout >= 2
  return chance(is_costly and 0.75 or row.closed_loop and 0.5 or 0.05)
end

-- The next three functions return the clients, the rate, the keys and the time of a load.
local function busy_load(cluster)
  local unit = math.max(cluster.timeout, 0.25)
  local count = supports "client" and cluster.nodes + 2 or pick(2, 4) * cluster.nodes
  return count, math.ceil(pick(40, 60, 90) / unit), pick(2, 5, 20), math.ceil(8 * unit)
end

-- Many bugs need few operations.
local function dense_load(size, cluster, row, pinned, single_fault)
  local unit, is_long = math.max(cluster.timeout, 0.25), single_fault or row.contends
  local per_unit = size.name == "quiet" and 2 or row.compacts and (is_long and 10 or pick(10, 20))
    or pick(3, 5, 5, 10, row.simple and 30 or 3) -- some logs must grow until the nodes take snapshots
  local count = row.compacts and 2 * cluster.nodes or is_long and 10 or row.simple and pinned and cluster.nodes + 2
    or pick(3, 4)
  local time = math.ceil((is_long and 14 or 8) * math.max(unit, row.timed and 1 or 0))
  return count, math.ceil(per_unit / unit), pick(1, 1, 2), time
end

local function small_load(d, cluster, theme, placed)
  local simple, crowded = theme.workload.simple, placed.crowded
  local count = crowded and pick(60, 200)
    or simple and pick((placed.pinned or placed.sided) and cluster.nodes + 2 or 3, 10, 20) or pick(4, 8)
  if d.bundled then
    return count, crowded and pick(30, 100) or simple and pick(10, 20, 60) or pick(15, 30), pick(1, 1, 2, 5), 10
  end
  -- The load follows the system's timeouts, and a run with much load is shorter.
  local scale = math.min(math.max(cluster.timeout, 0.25), 3)
  local rate = simple and pick(3, 10, 30, 30, 30, 100, cluster.nodes > 5 and 10 or 100) or pick(15, 30, 30, 60)
  local time = math.ceil((rate > 60 and 14 or 20) * scale)
  if theme.wants_quorum then count, rate = 10, 10 end -- it is long, and some wait for faulty nodes
  return count, math.ceil(rate / scale), pick(1, 1, 2, 5), time
end

-- Returns the load: the fields of place_clients, `clients`, `rate`, `keys`, the `time` for that, and the flags below.
local function choose_load(d, size, cluster, theme)
  local row, quorum, new = theme.workload, theme.wants_quorum, place_clients(d, cluster, theme)
  -- Some promises can break only after a fault, when the cluster has moved on: a lease must have been renewed
  -- elsewhere, or a node must have missed changes. Dense faults leave no time for that. So half of the runs of such a
  -- workload have a single fault, one that it fears, and go on for long enough to show the consequences.
  new.single_fault = size.dense and row.fears ~= nil and chance(0.5)
  if is_busy(d, size, cluster, row, new.single_fault) then
    new.clients, new.rate, new.keys, new.time = busy_load(cluster)
  elseif size.dense then
    new.clients, new.rate, new.keys, new.time = dense_load(size, cluster, row, new.pinned, new.single_fault)
  elseif size.small then
    new.clients, new.rate, new.keys, new.time = small_load(d, cluster, theme, new)
  elseif size.name == "long" then
    new.clients, new.rate = new.crowded and 60 or 10, row.simple and pick(150, 300) or 100
    new.keys, new.time = pick(6, 16), pick(40, 60)
  else
    new.clients, new.rate = row.simple and pick(200, 600, 1200) or 40, row.simple and pick(1000, 2000) or 300
    new.keys, new.time = 16, 6
  end
  if row.name ~= "register" then return new end

  if not size.small and chance(0.3) then new.keys = 2000 end -- snapshots of many chunks
  -- Long runs are too rare to combine many keys with deletes, or with a replica that must catch up.
  local is_cheap = size.small and d.bundled and not d.bundled_process
  new.many_keys = new.keys == 2000 or is_cheap and d.has_turn(quorum and 14 or 2, 43)
  if is_cheap and new.many_keys then new.keys, new.rate = 200, math.max(new.rate, quorum and 30 or 60) end
  new.congested = is_cheap and not (quorum or theme.procedure) and d.has_turn(2, 61) -- large values on narrow links

  -- Large values fill the buffers of sockets, so that frames are read and written in parts.
  new.bulky = d.bundled_process and not quorum and chance(0.7)
  if new.bulky and size.small then new.keys, new.rate = pick(2, 8, 40), pick(60, 120) end
  return new
end

-- A fault of the disk needs writes to hit, so a short run with one gets more of them.
local function load_for_disk_faults(run)
  local least = run.size.name == "short" and run.workload.simple and 20 / math.max(run.cluster.timeout, 0.25) or 0
  return extend(run.load, { rate = math.max(run.load.rate, math.ceil(least)) })
end

return { choose = choose_load, for_disk_faults = load_for_disk_faults }
