-- Generates the scenario's tables `settings`, `network`, `client` and `cluster`. scenario.lua explains `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local decide, odds, one_of, setting, field = Draw.decide, Draw.odds, Draw.one_of, Draw.setting, Draw.field
local settings = {}

local function unless_zero(value) return value ~= 0 and value or nil end

-- The target's own settings come first, because what it supports depends on them. Also returns those that may vary.
function settings.of_target(d)
  local varied = param("settings", not d.avoid) and varied_settings() or {}
  -- Those of a bundled protocol may rule out the faults or workloads that --set asks for.
  if d.bundled and (d.wanted_faults or d:selection "workload" or d:selection "procedure") then varied = {} end

  -- The defaults of a real system make snapshots and the like too rare for a short run.
  local fraction = d.bundled and 0.25 or target_facts().services and one_of("varied", 0.3, 0.6, 0.9)
    or one_of("varied", 0.6, 0.9, 0.9, 1)
  local values = {}
  for _, s in ipairs(varied) do
    values[s.name] = odds("varies " .. s.name, fraction) and decide("value of " .. s.name, choose, s.values) or nil
  end
  use_settings(values)
  return next(values) and values, varied
end

local function regions(run, latency, evacuates)
  local nodes, placement = run.cluster.nodes, {}
  local near, far = given "latency" and 2 * latency or 0.001, run.aims.anywhere:T(0.1)
  for i = 1, nodes do placement[i] = evacuates and "east" or choose { "east", "west" } end
  placement[1], placement[nodes] = "east", "west"
  return { names = { "east", "west" }, rtt = { { near, far }, { far, near } }, placement = placement }
end

-- With regions, the `storm` gets the fault that goes with them.
function settings.network(d, run, storm)
  local x, timeout, evacuates = run.aims.anywhere, run.cluster.timeout,
    run.procedure and run.procedure.name == "evacuate"
  -- Some systems give up on an answer after a heartbeat interval, which is often a tenth of the election timeout.
  local latency = param("latency", data.rounded(d.bundled and run.theme == "elections"
    and timeout / one_of("latency", 8, 20)
    or math.min(one_of("latency", 0.0002, 0.0005, 0.002, 0.01, 0.03), timeout / (d.bundled and 20 or 50))))
  local network = { latency = latency, jitter = field("jitter", latency / 2) }
  if param("regions", evacuates or not given "latency" and odds("regions", d.bundled and 0.1 or 0.03)) then
    network = { regions = decide("placement", regions, run, latency, evacuates) }
  end

  if network.regions and evacuates then
    storm:every(data.calls("network").delay { nodes = x.nodes, by = x:T(0.6) }, storm:to_the_end())
  elseif network.regions and run.theme == "storm" and d.any_fault and d:may_use "cut" and x.nodes > 1
    and not run.times.faults_end and odds("a region is cut off", 0.3) then
    storm:every(data.calls("partition").region(), decide("region", storm.any_schedule, storm))
  end

  local is_narrow = run.size.small and not run.times.faults_end
    and (run.load.congested or odds("narrow", run.load.bulky and 0.25 or 0.05))
  network.bandwidth = unless_zero(param("bandwidth", is_narrow and 1000000 or 0))
  return network
end

function settings.client(d, run)
  local unit = run.cluster.timeout
  -- The few clients of a short run must not spend it waiting. But on slow links, a healthy cluster needs longer.
  local is_hasty = run.size.name == "short" and run.workload.simple
    and not (run.theme == "elections" or given "latency")
  -- A lying primary can delay every request by 16 election timeouts, so a test of liveness must wait for longer.
  local least = run.liars > 0 and run.times.tests_quorum and 20 or 0
  local timeout = param("timeout", data.rounded(Draw.at_least("try_timeout", 1,
    d.bundled and unit * math.max(least, one_of("timeout", 4, 10, 20))
    or run.load.timeout or is_hasty and math.max(unit * one_of("timeout", 2, 2, 4), 1) or math.max(8 * unit, 2))))
  -- A client of a bundled protocol tries another node after so many election timeouts.
  local patience = (run.times.tests_quorum or run.classic) and 2 or one_of("try_timeout", 2, 4, 20)
  return { timeout = timeout, pinned = run.load.sided and "side" or run.load.pinned,
    try_timeout = d.bundled and param("try_timeout", math.min(timeout, data.rounded(unit * patience))) or nil }
end

-- A hunt does only what a real file system does, unless --set asks for `folder_sync`.
local function filesystem()
  local name = field("filesystem", "ext4", "ext4", "xfs", "btrfs")
  return param("folder_sync", false) and { folder_sync = true } or { filesystem = name }
end

local function of_any_bundled(run)
  local timeout = run.cluster.timeout
  return { election_timeout = timeout, heartbeat = param("heartbeat",
    data.rounded(timeout / one_of("heartbeat", 3, 3, 5))),
    reads = run.cluster.read_mode, snapshot_bytes = setting("snapshot_bytes", 64, 1024, 1 << 20, 1 << 20) }
end

local function bundled_process(_, run, called)
  return data.merge(of_any_bundled(run), {
    snapshot_entries = setting("snapshot_entries", 4, 20, 20, 100, 2000),
    segment_bytes = setting("segment_bytes", 512, 8192, 1 << 17, 8 << 20),
    sync = field("sync", { 0.0002, 0.002 }, { 0.002, 0.01 }), clock_drift_ppm = param("clock_drift_ppm", 50000),
    message_bytes = unless_zero(run.load.bulky and param("message_bytes", 0)
      or setting("message_bytes", 512, 2048, 16384, 0)),
  }, called["disk.power_loss"] and filesystem() or {})
end

-- The limit on values also applies to ranges. With less than this, these workloads could read none.
local range_bytes = { queue = 1024, jobs = 1024, leases = 256, registry = 256, revisions = 256 }
-- These workloads delete keys, so a full store gets room again.
local frees_room = { queue = true, jobs = true, lock = true, election = true, leases = true, registry = true }

local function tiny_store(run)
  local limits, name = {}, run.workload.name
  local function lower(limit, p, ...)
    limits[limit] = unless_zero(param(limit, odds("lowers " .. limit, p) and one_of(limit, ...) or 0))
  end
  lower("store_changes", 0.5, 1, 4, 32)
  lower("store_change_bytes", 0.5, 50, 400, 4000)
  lower("store_answer_bytes", 0.5, 1, 100, 400)

  -- The other limits make operations fail, which would leave a test of a quorum's service undecided. So is a run whose
  -- store stays full, although it still checks safety.
  local often, least_bytes = run.times.tests_quorum and 0 or 0.5, range_bytes[name] or 64
  lower("store_sessions", often, 2, 4, 4, 16)
  lower("store_result_bytes", often, 100, 400, 1000)
  lower("store_leases", often, 2, 4, 16)

  -- The check of a restore needs its one set to take elements to the end.
  if run.procedure and run.procedure.name == "restore" then often = 0 end
  lower("store_value_bytes", often, least_bytes, least_bytes, 4 * least_bytes)
  lower("store_quota_bytes", frees_room[name] and often or often / 5, 1000, 2000, 4000)
  return limits
end

local function bundled_protocol(d, run)
  local is_small, lies = run.size.small, run.liars > 0 -- a liar can do most with small queues, and many snapshots
  local log_entries = setting("log_entries", 256, lies and 256 or is_small and 8192 or 1024, 8192)
  local snapshots = is_small and (lies and { 4, 4, 8, 100 } or { 4, 8, 20, 100, 2000 }) or { 20, 200, 2000 }
  local places_leader = d.any_fault and supports "transfer" and not run.times.faults_end and odds("places leader", 0.04)
  return data.merge(of_any_bundled(run), {
    snapshot_entries = param("snapshot_entries",
      math.min(decide("snapshot_entries", choose, snapshots), log_entries // 4)),
    message_bytes = setting("message_bytes", 512, lies and 512 or 2048, 16384), log_entries = log_entries,
    segment_bytes = setting("segment_bytes", 512, 8192, 8 << 20),
    sync = field("sync", { 0.0002, 0.002 }, { 0.0002, 0.002 }, { 0.002, 0.01 }),
    costs = param("costs", odds("costs", 0.15) and "measured" or "none"),
    clock_drift_ppm = setting("clock_drift_ppm", 50000, 50000, 200000),
    leader = places_leader and field("leader", decide("first leader", random, run.cluster.nodes)) or nil,
  }, param("tiny_store", odds("tiny_store", 0.25)) and tiny_store(run) or {})
end

local function third_party(d, run, called)
  local cluster = {}
  if called["disk.power_loss"] then -- Linux may write files back at any time, and does so after 30 seconds
    cluster = data.merge(filesystem(), { writeback = field("writeback", false, 3, 3, run.times.time >= 40 and 30) })
  end
  if supports "preempt" then -- Go has races only with several processors, but they make a run slower
    cluster.processors = called["process.preempt"] and setting("processors", 2, 4, 4)
      or setting("processors", 1, 1, 1, 2)
  end
  -- Slow syncs widen every window between two steps.
  if run.theme == "episodes" and d:holds "preempt syncs" and odds("slow syncs", 0.4) then
    cluster.sync = field("sync", run.aims.anywhere:T(0.01), run.aims.anywhere:T(0.025))
  end
  return next(cluster) and cluster
end

-- `called` is the set of the functions that the nemeses call.
function settings.cluster(d, run, called)
  return (d.bundled_process and bundled_process or d.bundled and bundled_protocol or third_party)(d, run, called)
end

return settings
