-- Draws the workload, and writes it with the load from load.lua. draw.lua explains the fields that all rows have. These
-- are for workloads:
--   simple       each request is one cheap operation
--   sequential   harrow can decide its sequential consistency
--   closed_loop  it can run with rate=0
--   timed        its promise depends on time
--   compacts     it needs a hundred operations or so before it has old revisions to compact and to ask for
--   contends     its clients wait in line, so it needs many of them, and time for each to get its turn
--   fears        the faults that endanger its promise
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
    code("transactions { %s, keys = %s, lists = %s }", load, keys, either("true", "false")) } },
  { name = "bank", needs = "txn", forms = { code("bank { %s, accounts = %s }", load, either(2, 8)) } },
  { name = "config", needs = "txn", forms = { code("config { %s }", load) } },
  { name = "long_fork", needs = "txn", forms = { code("long_fork { %s }", load) } },
  { name = "write_skew", needs = "compare", forms = { code("write_skew { %s }", load) } },
  { name = "log", needs = "txn", forms = { code("log { %s }", load) } },
  { name = "queue", needs = "order range", forms = { code("queue { %s }", load) } },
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
    forms = { code("watch { %s, watchers = %s, compact = %s }", load, watchers, either(0, 0, 0.05, 0.2)) } },
  { name = "registry", needs = "revision grant", fears = gaps, timed = true, forms = {
    code("registry { %s, watchers = %s, services = %s, ttl = %s }", clients, watchers, either(2, 8),
      either(0.5, 2)) } },
  { name = "history", needs = "revision", compacts = true, forms = {
    code("history { %s, compact = %s }", load, either(0.05, 0.2)) } },
  { name = "revisions", weight = 2, needs = "revision", forms = {
    code("revisions { %s, keys = %s, compact = %s }", load, either(2, 4), either(0, 0.05)) } },
}

local NO_WORKLOAD = [[
harrow has no workload for this target: it needs `read` and one of `write`, `append`, `add` and `set-add`, or `txn`.
Give the target `tests`, or hunt with a scenario that sends its operations (docs/guides/hunt.md):
  return { workload = generator { ... }, checks = { ... }, nemesis = anything {} }]]
local NOTE = "-- The target does not support this workload. Replace it with a generator of the target's operations.\n"

-- Returns the `row` whose turn it is, whether there are `only_tests` to choose from, and a `comment` for the scenario.
-- No hunt can run without a workload. But a printed scenario is still a starting point for one that the user writes.
function workloads.choose(d, size_name, only_printed)
  local sequential, closed_loop, has_any, fitted = supports "session_reads", tonumber(given "rate") == 0, false, {}
  for _, row in ipairs(rows) do has_any = has_any or d:allows(row) end
  if not (has_any or only_printed) then error(NO_WORKLOAD, 0) end
  for i, row in ipairs(rows) do
    local is_unfit = sequential and not row.sequential or closed_loop and not row.closed_loop
    fitted[i] = is_unfit and text.extend(row, { forms = {} })
      or not has_any and row.name == "register" and text.extend(row, { needs = false }) or row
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
  return text.writer(words, run.cluster.timeout):write(d:form_of(run.workload))
end

return workloads
