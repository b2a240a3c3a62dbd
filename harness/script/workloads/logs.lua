-- Logs of events, which readers poll.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local workloads = {}

local POLL_ENTRIES = 10 -- entries at a time
local TRANSACTION_SENDS_MAX = 4

-- Entry N of a log is the key LOG/N, and LOG/next holds the number of entries.
local function send(store, op)
  local _, log, value = table.unpack(op.value[1])
  for _ = 1, common.TRIES do
    local offset = store:txn { { "read", log .. "/next" } }[1]
    local following = { "cas", log .. "/next", { offset, (offset or 0) + 1 } }
    if store:txn { following, { "write", log .. "/" .. (offset or 0), value } } then
      return { { "send", log, { offset or 0, value } } }
    end
  end
  store:fail("others were faster")
end

-- Reads the entries after the last one that this process has seen.
local function poll(store, op)
  local log, steps, entries = op.key, {}, {}
  local next = store.memory[log] or 0
  for i = 1, POLL_ENTRIES do steps[i] = { "read", log .. "/" .. (next + i - 1) } end
  for i, value in pairs(store:txn(steps)) do entries[i] = { next + i - 1, value } end
  store.memory[log] = next + #entries
  return { { "poll", { { log, entries } } } }
end

--| @function log(options?) -> Workload [workloads/queue-workloads]
--| Appends to event logs and polls them, to find lost or skipped entries. Its check is `log`.
--| @option logs integer = 2 -- the number of logs, which are named `log1`, `log2` and so on
--| @option transactional number = 0 -- the fraction of the sends that are transactions of up to four messages. The
--| target needs the operation [`send-all`](target-file.md#queues-and-logs)
--| @option aborts number = 0.2 -- the fraction of these transactions that abort
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example log { logs = 4 }
function workloads.log(given)
  local o = common.options("log", { logs = { 2, 1 }, rate = 100, transactional = 0, aborts = 0.2 }, given)
  local count, half = 0, o.rate == 0 and 0 or math.max(o.rate / 2, 0.001)
  local function message()
    count = count + 1
    return { "send", "log" .. random(o.logs), count }
  end
  local function append() return { f = "send", value = { message() } } end
  local function transact()
    local steps = {}
    for i = 1, random(TRANSACTION_SENDS_MAX) do steps[i] = message() end
    if random() < o.aborts then steps[#steps + 1] = { "abort" } end
    return { f = "send-all", value = steps }
  end
  local senders = (o.clients + 1) // 2
  local function sends()
    local function part(fraction, make) return gen.rate(half == 0 and 0 or math.max(half * fraction, 0.001), make) end
    if o.transactional == 0 then return gen.rate(half, append) end
    if o.transactional == 1 or senders == 1 then
      return gen.rate(half, function() return random() < o.transactional and transact() or append() end)
    end
    -- A fault can block each transaction for seconds. Plain sends have their own clients, so that they continue.
    return common.reserve(senders // 2, part(o.transactional, transact), part(1 - o.transactional, append))
  end
  local function read_from(log, time) return { f = "poll", key = log, value = { { "poll" } }, time = time } end
  local function read() return read_from("log" .. random(o.logs)) end
  local read_to_end = gen.react(function(event, ctx) -- reads each log in turn
    local log = event and event.key or "log1"
    local polled = event and event.type == "ok" and event.value[1][2][1][2]
    if polled and #polled == 0 then log = "log" .. math.tointeger(log:sub(4)) + 1 end
    local time = event and not polled and common.later(ctx, 0.1) or nil
    if math.tointeger(log:sub(4)) <= o.logs then return read_from(log, time) end
  end)
  return generator {
    clients = o.clients,
    recipes = { send = send, poll = poll },
    last_call = function(op, number, reads)
      if reads then return read_from("log1") end
      return { f = op.f == "send-all" and op.f or "send", value = { { "send", "log1", number } } }
    end,
    checks = { "log" },
    final = gen.each_client(read_to_end),
    common.reserve(senders, sends(), gen.rate(half, read)),
  }
end

return common.library(workloads)
