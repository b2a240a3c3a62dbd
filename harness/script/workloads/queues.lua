-- Queues and tasks.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local later, milliseconds = common.later, common.milliseconds
local TRIES = common.TRIES
local workloads = {}

-- An element is a key QUEUE/ELEMENT. The client that deletes the key has dequeued it.
local function enqueue(store, op)
  store:txn { { "write", op.key .. "/" .. op.value, op.value } }
end

local function dequeue(store, op)
  for _ = 1, TRIES do
    local found = store:txn { { "range", op.key .. "/", 10 } }[1]
    if #found == 0 then return nil end
    local element = found[random(#found)]
    if store:txn { { "compare", element[1], element[2] }, { "delete", element[1] } } then return element[2] end
  end
  store:fail("others were faster")
end

-- A dequeue from an empty queue writes nothing.
local function last_call(op, number, reads)
  return reads and op or { f = "enqueue", key = "queue", value = number }
end

-- Each client dequeues until it finds the queue empty, and pauses briefly after a failure.
local function drain(f)
  return gen.each_client(gen.react(function(event, ctx)
    local failed = event and event.type ~= "ok"
    if event and not failed and not event.value then return nil end
    return { f = f, key = "queue", time = later(ctx, failed and 0.1 or 0) }
  end))
end

--| @function queue(options?) -> Workload [workloads/queue-workloads]
--| Enqueues and dequeues elements, to find any that are lost or delivered twice. Its check is `queue`.
--|
--| It tests this [guarantee](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A range has all keys with its prefix.
--|   Scenario `work-queue`, check `queue`, planted bug `store/range-lags`.
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example queue { rate = 50 }
function workloads.queue(given)
  local o = common.options("queue", { rate = 100 }, given)
  local count = 0
  local function put()
    count = count + 1
    return { f = "enqueue", key = "queue", value = count }
  end
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { enqueue = enqueue, dequeue = dequeue },
    last_call = last_call,
    checks = { "queue" },
    final = drain("dequeue"),
    gen.rate(o.rate, gen.mix { put, gen.repeated { f = "dequeue", key = "queue" } }),
  }
end

-- A task is a key QUEUE/ID whose value counts its deliveries. A worker takes it by creating QUEUE:taken/ID under a
-- lease. When the lease expires, the task is visible again. A receipt is "LEASE ID".
local function add_task(store, op)
  store:txn { { "write", op.key .. "/" .. op.value, 0 } }
end

-- Returns the id and delivery count of one of the oldest visible tasks, or nil if there is none.
local function first_visible(store, queue)
  local limit = 16
  while true do
    local found = store:txn { { "range", queue .. "/", limit }, { "range", queue .. ":taken/" } }
    local taken = {}
    for _, row in ipairs(found[2]) do taken[row[1]:match("/(.*)")] = true end
    local visible = {}
    for _, row in ipairs(found[1]) do
      local id = row[1]:match("/(.*)")
      if not taken[id] then visible[#visible + 1] = { id, row[2] } end
    end
    if #visible > 0 then return table.unpack(visible[random(#visible)]) end
    if #found[1] < limit then return nil end
    limit = 4 * limit
  end
end

local function take_task(deliveries)
  return function(store, op)
    for _ = 1, TRIES do
      local id, count = first_visible(store, op.key)
      if not id then return nil end
      local task, taken = op.key .. "/" .. id, op.key .. ":taken/" .. id
      local steps = { { "compare", taken, { 0, "version =" } }, { "compare", task, count } }
      if count == deliveries then
        table.move({ { "delete", task }, { "write", op.key .. ":dead/" .. id, math.tointeger(id) } }, 1, 2, 3, steps)
        store:txn(steps)
      else
        local lease = common.grant_lease(store, "t", op.value)
        local rest = { { "write", task, count + 1 }, { "write", taken, lease }, { "attach", taken, lease } }
        table.move(rest, 1, 3, 3, steps)
        if store:txn(steps) then return { math.tointeger(id), lease .. " " .. id, count + 1 } end
        store:txn { { "revoke", lease } }
      end
    end
    store:fail("others were faster")
  end
end

local function ack(store, op)
  local lease, id = op.value:match("(.*) (.*)")
  local taken = op.key .. ":taken/" .. id
  local steps = { { "compare", taken, lease }, { "delete", op.key .. "/" .. id }, { "delete", taken } }
  if not store:txn(steps) then store:fail("the receipt has expired") end
end

local function nack(store, op)
  if store:txn { { "revoke", op.value:match("(.*) ") } }[1] == 0 then store:fail("the receipt has expired") end
end

local function dead_letter(store, op)
  return dequeue(store, { key = op.key .. ":dead", value = op.value })
end

--| @function jobs(options?) -> Workload
--| Runs a task queue, whose tasks must survive their workers. Its check is `tasks`.
--|
--| Half of the clients add tasks, and the others are workers. A worker acknowledges most tasks, but rejects some and
--| abandons others.
--| @option rate per_second = 30 -- new tasks; it cannot be 0
--| @option visible_after seconds = 2 -- the time after which an unacknowledged task can be delivered again
--| @option deliveries integer = 3 -- the number of deliveries after which a task goes to the dead-letter queue
--| @option clients integer = 10 -- the number of clients, at least 2
--| @example jobs { visible_after = 1 }
function workloads.jobs(given)
  local o = common.options("jobs",
    { clients = { 10, 2, 4096 }, rate = 30, visible_after = 2, deliveries = { 3, 1 } }, given)
  common.require_rate("jobs", o) -- or the workers could never finish the tasks
  local count, timeout = 0, milliseconds(o.visible_after)
  local function add()
    count = count + 1
    return { f = "enqueue", key = "queue", value = count }
  end
  local worker = gen.react(function(event, ctx)
    local task, roll = event and event.f == "dequeue" and event.type == "ok" and event.value, random(20)
    local time = later(ctx, exponential(o.clients / o.rate / 8)) -- fast enough to keep up with the producers
    if not task or roll == 1 then return { f = "dequeue", key = "queue", value = timeout, time = time } end
    return { f = roll == 2 and "nack" or "ack", key = "queue", value = task[2], time = time }
  end)
  local finish = gen.react(function(event, ctx)
    local failed, task = event and event.type ~= "ok", event and event.type == "ok" and event.value
    if event and event.f == "dequeue" and not failed and not task then return nil end
    if event and event.f == "dequeue" and task then return { f = "ack", key = "queue", value = task[2] } end
    return { f = "dequeue", key = "queue", value = timeout, time = later(ctx, failed and 0.1 or 0) }
  end)
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = {
      enqueue = add_task, dequeue = take_task(o.deliveries), ack = ack, nack = nack, ["dead-letter"] = dead_letter,
    },
    last_call = last_call,
    checks = { "tasks" },
    final = {
      common.final_sleep(2 * math.max(o.visible_after, 2) + 1), -- etcd grants no lease of less than two seconds
      gen.synchronize(gen.each_client(finish)),
      gen.synchronize(drain("dead-letter")),
    },
    common.reserve((o.clients + 1) // 2, gen.each_client(worker), gen.rate(o.rate, add)),
  }
end

return common.library(workloads)
