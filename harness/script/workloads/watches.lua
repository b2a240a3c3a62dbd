-- Watches, service discovery by watches, and reads of old revisions.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local later, milliseconds = common.later, common.milliseconds
local workloads = {}

local function put(store, op)
  return store:txn { { "write", op.key, op.value }, { "revision" } }[2]
end

local function put_all(store, op)
  local steps = { { "revision" } }
  for i, pair in ipairs(op.value) do table.insert(steps, i, { "write", pair[1], pair[2] }) end
  return store:txn(steps)[#steps]
end

local function remove(store, op)
  local answers = store:txn { { "compare", op.key, { 0, "version >" } }, { "delete", op.key }, { "revision" } }
  return answers and answers[3]
end

local function changes(store, op)
  return store:txn { { "changes", op.key, op.value } }[1]
end

--| @function watch(options?) -> Workload [workloads/watch-workloads]
--| Finds watch events that are lost, repeated or out of order. Its check is `watch`.
--|
--| Most clients write and delete keys, sometimes several at once, and occasionally compact. The others watch all keys
--| or a prefix, and resume after the last revision that they saw. Half of the watchers sometimes restart from an
--| earlier revision.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A compaction keeps all later revisions.
--|   Scenario `watch`, check `watch`, planted bug `store/compacts-too-much`.
--| - A watch misses no change after a compaction.
--|   Scenario `watch`, check `watch`, planted bug `store/watch-after-compaction`.
--| - A watch misses no change after a snapshot.
--|   Scenario `watch`, check `watch`, planted bug `store/watch-after-snapshot`.
--| @option keys integer = 8 -- the number of keys under each of two prefixes
--| @option watchers integer = 4 -- how many of the clients watch
--| @option compact fraction = 0.01 -- the fraction of the writers' operations that compact
--| @option rate per_second = 100 -- the operations of all writers, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example watch { watchers = 2 }
function workloads.watch(given)
  local o = common.options("watch", { keys = { 8, 1 }, watchers = { 4, 0 }, rate = 100, compact = 0.01 }, given)
  local written, revision, compacted, avoid = 0, 0, 0, common.avoids_known_bugs()
  local function key() return (random(2) == 1 and "a" or "b") .. random(o.keys) end
  local function writer()
    written = written + 1
    if random() < o.compact then
      compacted = math.max(compacted, revision - random(20))
      return { f = "compact", value = compacted }
    end
    if random(5) == 1 then return { f = "remove", key = key() } end
    if random(5) > 1 then return { f = "put", key = key(), value = written } end
    return { f = "put-all", value = { { "a1", written }, { "b1", written } } }
  end
  local prefixes = { "", "a", "b" }
  local watcher = gen.react(function(event, ctx)
    local last, time = event and event.type == "ok" and event.value, later(ctx, exponential(0.1))
    local seen = last and last[last[1] == "compacted" and 2 or 1] or 0
    revision = math.max(revision, seen)
    if not last or (event.client % 2 == 0 and random(10) == 1) then -- restart
      local at_compaction = random(2) == 1 and compacted > 0 and not avoid
      local from = at_compaction and compacted or math.max(1, compacted + 1, seen - random(40) + 2)
      return { f = "watch", key = prefixes[random(3)], value = from, time = time }
    end
    return { f = "watch", key = event.key, value = seen + 1, time = time }
  end)
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { put = put, ["put-all"] = put_all, remove = remove, compact = common.compact, watch = changes },
    last_call = function(op, number, reads) return reads and op or { f = "put", key = "a1", value = number } end,
    checks = { "watch" },
    final = gen.each_client(gen.once { f = "watch", key = "", value = 1 }),
    common.reserve(o.watchers, gen.each_client(watcher), gen.rate(o.rate, writer)),
  }
end

--| @function history(options?) -> Workload
--| Writes registers, and reads an old revision in the same transaction. If that revision has been compacted, the write
--| must not happen. Its checks are `register` and `old-reads`.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A refused transaction changes nothing.
--|   Scenario `old-revisions`, check `register`, planted bug `store/refused-write-applied`.
--| - A read of an old revision returns the value of that time.
--|   Scenario `old-revisions`, check `old-reads`, planted bug `store/past-is-present`.
--| @option keys integer = 3 -- the number of keys
--| @option compact fraction = 0.05 -- the fraction of writes that first compact old revisions
--| @option rate per_second = 60 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example history { compact = 0.1 }
function workloads.history(given)
  local o = common.options("history", { keys = { 3, 1 }, rate = 60, compact = 0.05 }, given)
  local written, revision, avoid = 0, 0, common.avoids_known_bugs()
  local function write()
    written = written + 1
    return { f = "write", key = "k" .. random(o.keys), value = written }
  end
  local function read() return { f = "read", key = "k" .. random(o.keys) } end
  local function read_key(store, op) return store:txn { { "read", op.key } }[1] end
  local function write_key(store, op)
    if random() < o.compact and revision > 10 then store:txn { { "compact", "", revision - 10 } } end
    store.changed = false -- compaction changes no register, so a write that is refused after it still fails
    local steps = { { "write", op.key, op.value }, { "revision" } }
    local before = revision - random(avoid and 5 or 30)
    if before > 0 then table.insert(steps, 1, { "past", op.key, before }) end
    local answers = store:txn(steps)
    revision = answers[#steps]
    return before > 0 and { n = 3, revision, before, answers[1] } or { n = 3, revision }
  end
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { read = read_key, write = write_key },
    last_call = function(op, number) return { f = "write", key = op.key, value = number } end,
    checks = { "register", "old-reads" },
    gen.rate(o.rate, gen.mix { read, write }),
  }
end

local function register_service(ttl)
  return function(store, op)
    local lease = op.key .. " " .. op.value
    local granted = store:txn { { "grant", lease, milliseconds(ttl) } }[1]
    local answers = store:txn { { "write", op.key, op.value }, { "attach", op.key, lease }, { "revision" } }
    return { answers[3], granted }
  end
end

local function list(store, op)
  local answers = store:txn { { "range", op.key }, { "revision" } }
  local pairs = {}
  for i, row in ipairs(answers[1]) do pairs[i] = { row[1], row[2] } end
  return { answers[2], pairs }
end

local TTL_TO_AWAIT_MAX = 30 -- the final phase is too short for the end of a longer lease

--| @function registry(options?) -> Workload
--| Tests service discovery. Services register under a lease, and deregister or stop responding. Other clients list the
--| services and then watch them. Its check is `watch`.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A watch reports keys that vanish with their lease.
--|   Scenario `service-discovery`, check `watch`, planted bug `store/silent-expiry`.
--| - A key lives as long as the lease of its last write.
--|   Scenario `service-discovery`, check `watch`, planted bug `store/key-keeps-old-lease`.
--| - A service that falls silent vanishes from the registry.
--|   Scenario `service-discovery`, check `watch`, planted bug `store/lease-never-ends`.
--| @option services integer = 8 -- the number of service names
--| @option watchers integer = 4 -- how many of the clients watch
--| @option ttl seconds = 2 -- the time to live of a registration
--| @option pause seconds = 0.3 -- the mean time between the operations of a service
--| @option clients integer = 10 -- the number of clients
--| @example registry { services = 4 }
function workloads.registry(given)
  local o = common.options("registry", { services = { 8, 1 }, watchers = { 4, 0 }, ttl = 2, pause = 0.3 }, given)
  local count = 0
  local service = gen.react(function(event, ctx)
    local time = later(ctx, exponential(o.pause))
    if event and event.type == "ok" and event.f == "register" and random(3) == 1 then
      return { f = "remove", key = event.key, time = time }
    end
    count = count + 1
    return { f = "register", key = "service" .. random(o.services), value = count, time = time }
  end)
  local watcher = gen.react(function(event, ctx)
    local last, time = event and event.type == "ok" and event.value, later(ctx, exponential(0.1))
    local lost = not last or last[1] == "compacted"
    if lost or random(10) == 1 then return { f = "list", key = "service", time = time } end
    return { f = "watch", key = "service", value = last[1] + 1, time = time }
  end)
  local watch_all = gen.react(function(event, ctx) -- so that all lists can be compared with the changes
    local last = event and event.type == "ok" and event.value
    if last and (last[1] == "compacted" or #last[2] == 0) then return nil end
    local time = event and not last and later(ctx, 0.1) or nil
    return { f = "watch", key = "service", value = last and last[1] + 1 or 1, time = time }
  end)
  -- After this sleep all leases have expired, even if etcd raised their TTL to two seconds.
  local last_list = { gen.sleep(3 * math.max(o.ttl, 2) + 11), common.until_ok { f = "list", key = "service" } }
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { register = register_service(o.ttl), remove = remove, list = list, watch = changes },
    last_call = function(op, number, reads)
      return reads and op or { f = "register", key = "service1", value = number }
    end,
    checks = { "watch" },
    final = gen.phases(o.ttl <= TTL_TO_AWAIT_MAX and last_list or {}, gen.each_client(watch_all)),
    common.reserve(o.watchers, gen.each_client(watcher), gen.each_client(service)),
  }
end

return common.library(workloads)
