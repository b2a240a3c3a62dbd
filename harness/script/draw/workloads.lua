-- Chooses the workload, and gives it the load from load.lua, as the argument `w` of `make`. draw.lua explains the
-- fields that all rows have. These are for workloads:
--   simple       each request is one cheap operation
--   sequential   harrow can decide its sequential consistency
--   closed_loop  it can run with rate=0
--   timed        its promise depends on time
--   compacts     it needs a hundred operations or so before it has old revisions to compact and to ask for
--   contends     its clients wait in line, so it needs many of them, and time for each to get its turn
--   fears        the faults and situations that endanger its promise
--   own          a target that has these operations can run it without `needs`, and without `txn`
-- The steps of `txn` and the isolation level that a workload needs are in workloads/needs.lua.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local pick, either, extend, calls = Draw.pick, Draw.either, Draw.extend, data.calls()
local workloads = {}

-- Leases rely on time, and watches on a log without gaps.
local stopped_time, gaps = { stall = true, pause = true, clock = true }, { absence = true, catch_up = true }

local function compacting(...) return supports "txn:compact" and pick(...) or 0 end

-- Simple workloads are cheap, and find most bugs of a protocol. A product has far more code for leases and watches.
-- And what a liar can do depends on what the messages and the store hold.
local rows = {
  { name = "tests", weight = 16, needs = "tests", sequential = true,
    make = function(w) return calls.tests(w.is_sparse and { sparse = true, pause = 0 } or {}) end },
  { name = "register", weight = 8, weight_if = { honest_bundled = 40, log_only = 16, product = 4 },
    needs = "read write", simple = true, sequential = true, closed_loop = true,
    make = function(w) return calls.register(w:load { keys = w.keys, mix = w.mix, value_bytes = w.value_bytes }) end },
  { name = "append", weight_if = { honest_bundled = 8 }, needs = "read append", simple = true, sequential = true,
    closed_loop = true, make = function(w) return calls.append(w:load { keys = w.keys }) end },
  { name = "counter", needs = "read add", closed_loop = true, make = function(w) return calls.counter(w:load {}) end },
  { name = "set", needs = "read set-add", closed_loop = true,
    make = function(w) return calls.set(w:load { keys = w.keys }) end },
  -- Registers do not show the order of their versions, so a check of a weaker level often stays undecided.
  { name = "transactions", weight = 2, needs = "txn", sequential = true, closed_loop = true, make = function(w)
    local may_lack_lists = supports "txn:w" and supports "serializable"
    return calls.transactions(w:load { keys = w.keys,
      lists = supports "txn:append" and (not may_lack_lists or chance(0.5)) })
  end },
  { name = "bank", needs = "txn", make = function(w) return calls.bank(w:load { accounts = pick(2, 8) }) end },
  { name = "config", needs = "txn", make = function(w) return calls.config(w:load {}) end },
  { name = "long_fork", needs = "txn", make = function(w) return calls.long_fork(w:load {}) end },
  { name = "write_skew", needs = "compare", make = function(w) return calls.write_skew(w:load {}) end },
  { name = "log", needs = "txn", own = "send poll",
    make = function(w)
      return calls.log(w:load { transactional = supports "send-all" and pick(0.2, 0.5, 0.8) or nil })
    end },
  { name = "queue", needs = "order range", own = "enqueue dequeue",
    make = function(w) return calls.queue(w:load {}) end },
  { name = "jobs", needs = "range grant strings", timed = true, make = function(w)
    return calls.jobs { clients = w.clients, rate = w.job_rate, visible_after = pick(0.5, 2) }
  end },
  { name = "lock", needs = "order grant strings", timed = true, make = function(w)
    return calls.lock { clients = w.clients, keys = w.keys, ttl = pick(1, 5), hold = pick(0.1, 0.9) }
  end },
  { name = "lock_service", weight = 2, needs = "third_party lock txn", timed = true, contends = true,
    make = function(w) return calls.lock { clients = w.clients, keys = 1, hold = 1.2, service = true } end },
  { name = "election", needs = "order grant strings", timed = true,
    make = function(w) return calls.election { clients = w.clients, ttl = pick(1, 2), reign = pick(0.2, 1) } end },
  { name = "leases", weight = 2, weight_if = { third_party = 5 }, needs = "range grant", fears = stopped_time,
    timed = true, make = function(w)
      return calls.leases { clients = w.crowd, ttl = data.rounded(pick(2, 3) * w.timeout), pause = 0.5,
        renewals = either(40, 40, not w.single_fault and 3) }
    end },
  { name = "watch", weight = 3, weight_if = { third_party = 12 }, needs = "revision", fears = gaps, compacts = true,
    make = function(w)
      return calls.watch(w:load { watchers = w.clients // 2, compact = compacting(0, 0, 0.05, 0.2) })
    end },
  { name = "registry", needs = "revision grant", fears = gaps, timed = true, make = function(w)
    return calls.registry { clients = w.clients, watchers = w.clients // 2, services = pick(2, 8), ttl = pick(0.5, 2) }
  end },
  { name = "history", needs = "revision", compacts = true,
    make = function(w) return calls.history(w:load { compact = compacting(0.05, 0.2) }) end },
  { name = "revisions", weight = 2, weight_if = { third_party = 3 }, needs = "revision",
    make = function(w) return calls.revisions(w:load { keys = pick(2, 4), compact = compacting(0, 0.05) }) end },
}

local NO_WORKLOAD = [[
harrow has no workload for this target: it needs `read` and one of `write`, `append`, `add` and `set-add`; or `txn`
with the step `read` and one of `write` and `append`; or `enqueue` and `dequeue`; or `send` and `poll`.
Give the target `tests`, or hunt with a scenario that sends its operations (docs/guides/hunt.md):
  return { workload = generator { ... }, checks = { ... }, nemesis = anything {} }]]

local without_txn = { tests = true, register = true, append = true, counter = true, set = true }

-- Asking for a step of `txn` may start a cluster. That is needless if --set names only workloads without `txn`, and the
-- target has them.
local function may_need_steps(d)
  local wanted = d:selection "workload"
  for _, row in ipairs(rows) do
    if wanted and wanted[row.name] and without_txn[row.name] and d:allows(row) then wanted[row.name] = nil end
  end
  return not wanted or next(wanted) ~= nil
end

-- Returns the row as it applies to a third-party target, which may lack something that it needs.
local function for_third_party(d, row, with_steps)
  if without_txn[row.name] then return row end
  if not with_steps then return extend(row, { is_unfit = true }) end

  local needs = core.import("harness/script/workloads/needs.lua")
  if row.own and d:holds(row.own) then return extend(row, { needs = false }) end
  local fits = d:holds(row.needs) and needs.are_met(row.name)
  if row.name == "transactions" then fits = d:holds "txn:r txn:w" or d:holds "txn:r txn:append" end
  -- The recipes of `jobs` would be replaced by the target's operations of the same names, which are those of `queue`.
  if row.name == "jobs" then fits = fits and not (supports "enqueue" or supports "dequeue") end
  return fits and row or extend(row, { is_unfit = true })
end

-- Returns the rows to choose from, and whether the target supports any. No hunt can run without a workload. But a
-- scenario that is `only_printed` is still a starting point for one that the user writes.
function workloads.offered(d, only_printed)
  local sequential, closed_loop, has_any, fitted = supports "session_reads", tonumber(given "rate") == 0, false, {}
  local with_steps = not d.bundled and may_need_steps(d)
  for i, row in ipairs(rows) do
    fitted[i] = d.bundled and row or for_third_party(d, row, with_steps)
    has_any = has_any or d:allows(fitted[i])
  end
  if not (has_any or only_printed) then error(NO_WORKLOAD, 0) end
  for i, row in ipairs(fitted) do
    local is_unfit = sequential and not row.sequential or closed_loop and not row.closed_loop
    fitted[i] = is_unfit and extend(row, { is_unfit = true })
      or not has_any and row.name == "register" and extend(rows[i], { needs = false }) or row
  end
  return d:offered(fitted, "workload"), has_any
end

-- The first seeds take each workload once, and `ordinal` counts them.
function workloads.choose(d, offered, ordinal)
  local needs_simple = given "size" == "quiet" or given "quorum" == "true" or given "elections" == "true"
  local simple = needs_simple and Draw.where(offered, function(row) return row.simple end) or {}
  if simple[1] then offered = simple end
  local is_product = not d.bundled and #Draw.where(offered, function(row) return not without_txn[row.name] end) > 0
  d:assume { product = is_product, log_only = not (d.bundled or is_product) }
  return offered[ordinal] or d:choose("workload", offered)
end

local function draw_mix(d, run, rate, on_disk)
  local needs_writes = run.times.tests_quorum or on_disk or d.bundled_process or run.load.many_keys or run.size.dense
    or not run.size.small or run.theme == "episodes"
  local reads = needs_writes and pick(1, 1, 3) or run.cluster.leased and pick(3, 9, 60, 60) or pick(1, 3, 9, 60)
  if rate < 30 then reads = math.min(reads, 9) end -- or the faults may begin before the first write
  if not d.bundled and rate * run.cluster.timeout < 5 then reads = 1 end
  return { read = reads, write = 3, cas = supports "cas" and reads < 60 and chance(0.5) and 2 or nil,
    delete = supports "delete" and reads < 9 and chance(run.load.many_keys and 0.6 or 0.25) and 2 or nil }
end

local function draw_value_bytes(d, run, rate)
  if run.load.value_bytes then return supports "strings" and run.load.value_bytes or 0 end
  local is_affordable = d.bundled or not d.stated.services and rate * run.load.time * run.cluster.nodes < 4000
  local is_large = supports "strings" and is_affordable
    and (run.load.congested or chance(run.size.dense and 0.04 or 0.15))
  return is_large and (d.bundled and pick(300, 2000, 20000) or 60000) or 0
end

local function with_load(w, options) return data.merge(options, { clients = w.clients, rate = w.rate }) end

-- Returns the call of the workload. If it is `on_disk`, the run has faults that need writes to hit.
function workloads.make(d, run, on_disk)
  if #run.workloads == 1 and run.workload.name == "tests" then -- it reads --set clients itself
    Draw.refuse_if(given "rate", "rate: test commands have no rate; try --set clients")
    return d:make("workload", run.workload, { is_sparse = d.stated.only_suites })
  end

  -- A pinned client gets most requests refused, unless its node leads. Nearly every run of episodes has some fault of a
  -- disk, and lasts long, so it gets fewer writes for that.
  local writes_per_timeout = run.theme == "episodes" and 10 or 20
  local least = d.bundled and (run.load.pinned and 100 or on_disk and 60)
    or on_disk and run.size.name == "short" and run.workload.simple
      and writes_per_timeout / math.max(run.cluster.timeout, 0.25)
  local wanted = math.ceil(math.max(run.load.rate, least or 0))
  local clients = param("clients", run.load.clients)
  local rate = param("rate", run.size.small and wanted or math.min(wanted, math.ceil(20000 / run.times.time)))
  local value_bytes = param("value_bytes", Draw.decide("value_bytes", draw_value_bytes, d, run, rate))
  local is_crowded = run.size.small and not run.size.dense and not supports "client"
  return d:make("workload", run.workload, { load = with_load, clients = clients, rate = rate,
    crowd = param("clients", is_crowded and 4 * clients or clients), job_rate = param("rate", d.bundled and 10 or 5),
    keys = param("keys", run.load.keys), mix = run.load.mix or Draw.decide("mix", draw_mix, d, run, rate, on_disk),
    value_bytes = value_bytes ~= 0 and value_bytes or nil, timeout = run.cluster.timeout,
    single_fault = run.load.single_fault })
end

return workloads
