-- Draws the scenario's tables `settings`, `network`, `client` and `cluster`. Each function returns source text.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local Draw = core.import("harness/script/draw/draw.lua")
local schedules = core.import("harness/script/draw/schedules.lua")
local code, T, pick, field = text.code, text.timeouts, text.pick, Draw.field
local settings = {}

-- The target's own settings come first, because what it supports depends on them. Also returns those that may vary.
function settings.of_target(d)
  local varied = param("settings", not d.avoid) and varied_settings() or {}
  -- Those of a bundled protocol may rule out the faults or workloads that --set asks for.
  if d.bundled and (d.wanted_faults or d:selection "workload" or d:selection "procedure") then varied = {} end

  -- The defaults of a real system make snapshots and the like too rare for a short run.
  local fraction = d.bundled and 0.25 or target_facts().services and pick(0.3, 0.6, 0.9) or pick(0.6, 0.9, 0.9, 1)
  local values, lines = {}, {}
  for _, setting in ipairs(varied) do
    if chance(fraction) then
      values[setting.name] = choose(setting.values)
      lines[#lines + 1] = ("    [%q] = %q,\n"):format(setting.name, values[setting.name])
    end
  end
  use_settings(values)
  return #lines > 0 and "\n  settings = {\n" .. table.concat(lines) .. "  }," or "", varied
end

-- Also adds the fault that goes with the regions.
local function regions(d, run, out, latency, evacuates)
  local nodes, placement, near = run.cluster.nodes, {}, given "latency" and 2 * latency or 0.001
  for i = 1, nodes do placement[i] = evacuates and '"east"' or text.name_from { "east", "west" } end
  placement[1], placement[nodes] = '"east"', '"west"'
  if evacuates then
    out:add_every(code("network.delay { nodes = %d, by = %s }", nodes, T(0.6)), run.times.calm, schedules.to_the_end)
  elseif d.any_fault and d:may_use "cut" and not run.times.faults_end and nodes > 1 and chance(0.3) then
    out:add_every("partition.region()", run.times.calm, schedules.any(run))
  end
  return out:write(code('regions = { names = { "east", "west" }, rtt = { { %s, %s }, { %s, %s } },\n'
    .. "    placement = { %s } }", near, T(0.1), T(0.1), near, text.joined(placement, ", ")))
end

-- Also returns the nemeses that go with the network.
function settings.network(d, run)
  local out, timeout, procedure = schedules.writer(run), run.cluster.timeout, run.theme.procedure
  local latency = param("latency", run.theme.elections and timeout / pick(8, 20)
    or math.min(pick(0.0002, 0.0005, 0.002, 0.01, 0.03), timeout / 20))
  local plain = ("latency = %g, jitter = %s"):format(latency, field("jitter", ("%g"):format(latency / 2)))
  local evacuates = procedure and procedure.name == "evacuate"
  local fields = param("regions", evacuates or not given "latency" and chance(0.1))
    and regions(d, run, out, latency, evacuates) or plain

  local is_narrow = run.size.small and not run.times.faults_end
    and (run.load.congested or chance(run.load.bulky and 0.25 or 0.05))
  local bandwidth = param("bandwidth", is_narrow and 1000000 or 0)
  return bandwidth > 0 and fields .. ", bandwidth = " .. bandwidth or fields, out
end

-- A client of a bundled protocol tries another node after `patience` election timeouts.
function settings.client(d, run, patience)
  local unit = run.cluster.timeout
  -- The few clients of a short run must not spend it waiting. But on slow links, a healthy cluster needs longer.
  local is_hasty = run.size.name == "short" and run.workload.simple and not (run.theme.elections or given "latency")
  -- A lying primary can delay every request by 16 election timeouts, so a test of liveness must wait for longer.
  local least = run.offer.liars > 0 and run.times.tests_quorum and 20 or 0
  local timeout = param("timeout", Draw.at_least("try_timeout", 1, d.bundled and unit * math.max(least, pick(4, 10, 20))
    or run.load.timeout or is_hasty and math.max(unit * pick(2, 2, 4), 1) or math.max(8 * unit, 2)))
  local fields = ("timeout = %g, pinned = %s"):format(timeout, run.load.sided and '"side"' or run.load.pinned)
  if not d.bundled then return fields end
  return ("%s, try_timeout = %g"):format(fields, param("try_timeout", math.min(timeout, unit * patience)))
end

-- A hunt does only what a real file system does, unless --set asks for `folder_sync`.
local function filesystem()
  local drawn = field("filesystem", pick('"ext4"', '"ext4"', '"xfs"', '"btrfs"'))
  local is_strict = param("folder_sync", false)
  return is_strict and "folder_sync = true" or "filesystem = " .. drawn
end

local function bundled_process(d, run, tags)
  local message_bytes = param("message_bytes", not run.load.bulky and pick(512, 2048, 16384, 0) or 0) -- 0: the default
  return ([[

  cluster = { election_timeout = %g, heartbeat = %.3f, reads = %q, snapshot_entries = %s, segment_bytes = %s,
    snapshot_bytes = %s, sync = %s, clock_drift_ppm = %s%s%s },]]):format(run.cluster.timeout,
    param("heartbeat", run.cluster.timeout / pick(3, 3, 5)), run.cluster.read_mode,
    param("snapshot_entries", pick(4, 20, 20, 100, 2000)), param("segment_bytes", pick(512, 8192, 1 << 17, 8 << 20)),
    param("snapshot_bytes", pick(64, 1024, 1 << 20, 1 << 20)),
    field("sync", pick("{ 0.0002, 0.002 }", "{ 0.002, 0.01 }")), param("clock_drift_ppm", 50000),
    message_bytes ~= 0 and ", message_bytes = " .. message_bytes or "",
    tags.power and ", " .. filesystem() or ""), 0
end

local function bundled_protocol(d, run)
  local cluster, is_small = run.cluster, run.size.small
  local lies = run.offer.liars > 0 -- a liar can do most with small queues, and with frequent snapshots in many chunks
  local log_entries = param("log_entries", pick(256, lies and 256 or is_small and 8192 or 1024, 8192))
  local snapshot_entries = math.min(is_small and (lies and pick(4, 4, 8, 100) or pick(4, 8, 20, 100, 2000))
    or pick(20, 200, 2000), log_entries // 4)
  return ([[ stable = true,
  cluster = { election_timeout = %g, heartbeat = %.3g, reads = %q, snapshot_entries = %s, message_bytes = %s,
    log_entries = %s, segment_bytes = %s, snapshot_bytes = %s, sync = %s, costs = %q,
    clock_drift_ppm = %s%s },]]):format(cluster.timeout, param("heartbeat", cluster.timeout / pick(3, 3, 5)),
    cluster.read_mode, param("snapshot_entries", snapshot_entries),
    param("message_bytes", pick(512, lies and 512 or 2048, 16384)), log_entries,
    param("segment_bytes", pick(512, 8192, 8 << 20)),
    param("snapshot_bytes", pick(64, 1024, 1 << 20, 1 << 20)),
    field("sync", pick("{ 0.0002, 0.002 }", "{ 0.0002, 0.002 }", "{ 0.002, 0.01 }")),
    param("costs", chance(0.15) and "measured" or "none"), param("clock_drift_ppm", pick(50000, 50000, 200000)),
    d.any_fault and supports "transfer" and not run.times.faults_end and chance(0.04)
      and ", leader = " .. field("leader", random(cluster.nodes)) or ""), 0
end

local function third_party(_, run, tags)
  -- Linux may write files back at any time, and does so after 30 seconds. That needs a longer run.
  local fields, writeback = {}, tags.power and pick(false, 3, 3, not run.size.dense and 30)
  if tags.power then
    fields[1] = ("writeback = %s, %s"):format(field("writeback", writeback), filesystem())
  end
  if supports "preempt" then -- Go has races only with several processors, but they make a run slower
    local processors = tags.preempt and pick(2, 4, 4) or pick(1, 1, 1, 2)
    fields[#fields + 1] = "processors = " .. param("processors", processors)
  end
  return #fields > 0 and ("\n  cluster = { %s },"):format(table.concat(fields, ", ")) or "", writeback == 30 and 20 or 0
end

-- `tags` are those of the faults. Also returns the seconds by which these settings make the run longer.
function settings.cluster(d, run, tags)
  return (d.bundled_process and bundled_process or d.bundled and bundled_protocol or third_party)(d, run, tags)
end

-- The limit on values also applies to ranges. With less than this, these workloads could read none.
local range_bytes = { queue = 1024, jobs = 1024, leases = 256, registry = 256, revisions = 256 }
-- These workloads delete keys, so a full store gets room again.
local frees_room = { queue = true, jobs = true, lock = true, election = true, leases = true, registry = true }

-- Adds tiny limits of the store to the text of settings.cluster. Call it last, so that no other choice depends on it.
function settings.with_tiny_store(d, run, cluster)
  if not d.bundled or d.bundled_process or not param("tiny_store", d.has_turn(10, 41)) then return cluster end
  local fields, name = {}, run.workload.name
  local function lower(setting, fraction, ...)
    local value = param(setting, chance(fraction) and pick(...) or 0)
    if value ~= 0 then fields[#fields + 1] = (",\n    %s = %s"):format(setting, value) end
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
  if run.theme.procedure and run.theme.procedure.name == "restore" then often = 0 end
  lower("store_value_bytes", often, least_bytes, least_bytes, 4 * least_bytes)
  lower("store_quota_bytes", frees_room[name] and often or often / 5, 1000, 2000, 4000)
  return (cluster:gsub(" },$", table.concat(fields) .. " },"))
end

return settings
