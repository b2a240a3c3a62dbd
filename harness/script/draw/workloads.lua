-- Draws the workload, and writes it with the load from load.lua. draw.lua explains the fields that all rows have. These
-- are for workloads:
--   simple       each request is one cheap operation
--   sequential   harrow can decide its sequential consistency
--   closed_loop  it can run with rate=0
--   timed        its promise depends on time
--   compacts     it needs a hundred operations or so before it has old revisions to compact and to ask for
--   contends     its clients wait in line, so it needs many of them, and time for each to get its turn
--   fears        the faults that endanger its promise
--   own          a target that has these operations can run it without `needs`, and without `txn`
-- The steps of `txn` and the isolation level that a workload needs are in workloads/needs.lua.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local code, either, T, word, pick = text.code, text.either, text.timeouts, text.word, text.pick
local load, keys, clients, watchers = word "load", word "keys", word "clients", word "watchers"
local workloads = {}

-- Leases rely on time, and watches on a log without gaps.
local stopped_time, gaps = { stall = true, pause = true, clock = true }, { absence = true }

-- Simple workloads are cheap, and find most bugs of a protocol. A product has far more code for leases and watches.
-- And what a liar can do depends on what the messages and the store hold.
local rows = {
  { name = "tests", weight = 16, needs = "tests", sequential = true, forms = { "tests {}" } },
  { name = "register", weight = 8, weight_if = { honest_bundled = 40 }, needs = "read write", simple = true,
    sequential = true, closed_loop = true, forms = {
    code("register { %s, keys = %s, mix = { %s }%s }", load, keys, word "mix", word "values") } },
  { name = "append", weight_if = { honest_bundled = 8 }, needs = "read append", simple = true, sequential = true,
    closed_loop = true, forms = { code("append { %s, keys = %s }", load, keys) } },
  { name = "counter", needs = "read add", closed_loop = true, forms = { code("counter { %s }", load) } },
  { name = "set", needs = "read set-add", closed_loop = true, forms = { code("set { %s, keys = %s }", load, keys) } },
  { name = "transactions", weight = 2, needs = "txn", sequential = true, closed_loop = true, forms = {
    code("transactions { %s, keys = %s, lists = %s }", load, keys, word "lists") } },
  { name = "bank", needs = "txn", forms = { code("bank { %s, accounts = %s }", load, either(2, 8)) } },
  { name = "config", needs = "txn", forms = { code("config { %s }", load) } },
  { name = "long_fork", needs = "txn", forms = { code("long_fork { %s }", load) } },
  { name = "write_skew", needs = "compare", forms = { code("write_skew { %s }", load) } },
  { name = "log", needs = "txn", own = "send poll", forms = { code("log { %s%s }", load, word "transactional") } },
  { name = "queue", needs = "order range", own = "enqueue dequeue", forms = { code("queue { %s }", load) } },
  { name = "jobs", needs = "range grant strings", timed = true, forms = {
    code("jobs { %s, rate = %s, visible_after = %s }", clients, word "jobs", either(0.5, 2)) } },
  { name = "lock", needs = "order grant strings", timed = true, forms = {
    code("lock { %s, keys = %s, ttl = %s, hold = %s }", clients, keys, either(1, 5), either(0.1, 0.9)) } },
  { name = "lock_service", needs = "third_party lock txn", timed = true, contends = true, forms = {
    code("lock { %s, keys = 1, hold = 1.2, service = true }", clients) } },
  { name = "election", needs = "order grant strings", timed = true, forms = {
    code("election { %s, ttl = %s, reign = %s }", clients, either(1, 2), either(0.2, 1)) } },
  { name = "leases", weight = 2, weight_if = { third_party = 4 }, needs = "range grant", fears = stopped_time,
    timed = true, forms = {
    code("leases { %s, ttl = %s, renewals = %s, pause = 0.5 }", word "crowd", T(2, 3), word "renewals") } },
  { name = "watch", weight = 3, weight_if = { third_party = 6 }, needs = "revision", fears = gaps, compacts = true,
    forms = { code("watch { %s, watchers = %s, compact = %s }", load, watchers, word "watch_compact") } },
  { name = "registry", needs = "revision grant", fears = gaps, timed = true, forms = {
    code("registry { %s, watchers = %s, services = %s, ttl = %s }", clients, watchers, either(2, 8),
      either(0.5, 2)) } },
  { name = "history", needs = "revision", compacts = true, forms = {
    code("history { %s, compact = %s }", load, word "history_compact") } },
  { name = "revisions", weight = 2, needs = "revision", forms = {
    code("revisions { %s, keys = %s, compact = %s }", load, either(2, 4), word "revisions_compact") } },
}

local NO_WORKLOAD = [[
harrow has no workload for this target: it needs `read` and one of `write`, `append`, `add` and `set-add`; or `txn`
with the step `read` and one of `write` and `append`; or `enqueue` and `dequeue`; or `send` and `poll`.
Give the target `tests`, or hunt with a scenario that sends its operations (docs/guides/hunt.md):
  return { workload = generator { ... }, checks = { ... }, nemesis = anything {} }]]
local NOTE = "-- The target does not support this workload. Replace it with a generator of the target's operations.\n"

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

-- Returns the row as it applies to a third-party target: without forms if the target lacks something that it needs.
local function for_third_party(d, row, with_steps)
  if without_txn[row.name] then return row end
  if not with_steps then return text.extend(row, { forms = {} }) end

  local needs = core.import("harness/script/workloads/needs.lua")
  if row.own and d:holds(row.own) then return text.extend(row, { needs = false }) end
  local fits = d:holds(row.needs) and needs.are_met(row.name)
  if row.name == "transactions" then fits = d:holds "txn:r txn:w" or d:holds "txn:r txn:append" end
  -- The recipes of `jobs` would be replaced by the target's operations of the same names, which are those of `queue`.
  if row.name == "jobs" then fits = fits and not (supports "enqueue" or supports "dequeue") end
  return fits and row or text.extend(row, { forms = {} })
end

-- Returns the `row` whose turn it is, whether there are `only_tests` to choose from, and a `comment` for the scenario.
-- No hunt can run without a workload. But a printed scenario is still a starting point for one that the user writes.
function workloads.choose(d, size_name, only_printed)
  local sequential, closed_loop, has_any, fitted = supports "session_reads", tonumber(given "rate") == 0, false, {}
  local with_steps = not d.bundled and may_need_steps(d)
  for i, row in ipairs(rows) do
    fitted[i] = d.bundled and row or for_third_party(d, row, with_steps)
    has_any = has_any or d:allows(fitted[i])
  end
  if not (has_any or only_printed) then error(NO_WORKLOAD, 0) end
  for i, row in ipairs(fitted) do
    local is_unfit = sequential and not row.sequential or closed_loop and not row.closed_loop
    fitted[i] = is_unfit and text.extend(row, { forms = {} })
      or not has_any and row.name == "register" and text.extend(rows[i], { needs = false }) or row
  end

  local offered = d:offered(fitted, "workload")
  local only_tests = #d.where(offered, function(row) return row.name ~= "tests" end) == 0
  if only_tests and given "rate" then error("--set rate: test commands have no rate; try --set clients", 0) end
  local simple = size_name == "quiet" and d.where(offered, function(row) return row.simple end) or {}
  return { row = d:in_turn(simple[1] and simple or offered), offered = offered,
    only_tests = only_tests, comment = has_any and "" or NOTE }
end

local function draw_mix(d, run, rate, on_disk)
  local needs_writes = run.times.tests_quorum or on_disk or d.bundled_process or run.load.many_keys or run.size.dense
    or not run.size.small
  local reads = needs_writes and pick(1, 1, 3) or run.cluster.leased and pick(3, 9, 60, 60) or pick(1, 3, 9, 60)
  if rate < 30 then reads = math.min(reads, 9) end -- or the faults may begin before the first write
  if not d.bundled and rate * run.cluster.timeout < 5 then reads = 1 end
  local cas = supports "cas" and reads < 60 and pick("", ", cas = 2") or ""
  local deletes = supports "delete" and reads < 9 and chance(run.load.many_keys and 0.6 or 0.25)
  return ("read = %d, write = 3%s%s"):format(reads, cas, deletes and ", delete = 2" or "")
end

local function draw_value_bytes(d, run, rate, time)
  if run.load.bulky then return 65000 end
  local is_affordable = d.bundled or not d.stated.services and rate * time * run.cluster.nodes < 4000
  local is_large = supports "strings" and is_affordable
    and (run.load.congested or chance(run.size.dense and 0.04 or 0.15))
  return is_large and (d.bundled and pick(300, 2000, 20000) or 60000) or 0
end

-- Adds the options of workloads that depend on the steps of the target's `txn`.
local function add_step_words(words)
  local compacts, appends = supports "txn:compact", supports "txn:append"
  -- Registers do not show the order of their versions, so a check of a weaker level often stays undecided.
  words.lists = either(appends and "true", supports "txn:w" and (supports "serializable" or not appends) and "false")
  words.watch_compact = compacts and either(0, 0, 0.05, 0.2) or 0
  words.history_compact = compacts and either(0.05, 0.2) or 0
  words.revisions_compact = compacts and either(0, 0.05) or 0
end

-- Returns the source text of the workload for a run of `time` seconds, adapted to the `tags` of the faults.
function workloads.write(d, run, time, tags)
  local tests = run.turn.only_tests and d:form_of(run.workload) -- it reads --set clients itself
  if tests then return d.stated.only_suites and "tests { sparse = true, pause = 0 }" or tests end

  -- A fault of the disk needs writes to hit. A pinned client gets most requests refused, unless its node leads.
  local wanted = math.max(run.load.rate, d.bundled and (run.load.pinned and 100 or tags.writes and 60) or 0)
  local count = param("clients", run.load.clients)
  local rate = param("rate", run.size.small and wanted or math.min(wanted, math.ceil(20000 / time)))
  local is_crowded = run.size.small and not run.size.dense and not supports "client"
  local words = { clients = "clients = " .. count, load = "clients = " .. count .. ", rate = " .. rate,
    crowd = "clients = " .. param("clients", is_crowded and 4 * count or count), watchers = count // 2,
    renewals = run.load.single_fault and 40 or either(3, 40, 40), keys = param("keys", run.load.keys),
    jobs = param("rate", d.bundled and 10 or 5), mix = draw_mix(d, run, rate, tags.writes) }
  local value_bytes = param("value_bytes", draw_value_bytes(d, run, rate, time))
  words.values = value_bytes ~= 0 and ", value_bytes = " .. value_bytes or ""
  words.transactional = supports "send-all" and code(", transactional = %s", either(0.2, 0.5, 0.8)) or ""
  if not without_txn[run.workload.name] then add_step_words(words) end
  return text.writer(words, run.cluster.timeout):write(d:form_of(run.workload))
end

return workloads
