-- Locks and leader election.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local later, milliseconds = common.later, common.milliseconds
local workloads = {}

local LONG_TTL = 10 -- seconds; of the leases for a lock service

-- A lock is a key that exists while a client holds it. The key is attached to a lease, so it disappears if its holder
-- does. The revision that created it is the fencing token. A client that gets the lock too late releases it.
local function acquire(ttl)
  return function(store, op)
    local began, lease = store.now, common.grant_lease(store, "p", milliseconds(ttl))
    local answers = store:txn {
      { "compare", op.key, { 0, "version =" } },
      { "write", op.key, lease },
      { "attach", op.key, lease },
      { "revision" },
    }
    if not answers or store.now - began > ttl / 2 then
      store:txn { { "revoke", lease } }
      store:fail(answers and "too late" or "somebody else holds it")
    end
    store.memory[op.key] = lease
    return answers[4]
  end
end

-- Removes the lock from the memory of the process, and returns what was stored for it.
local function forget(store, lock)
  local held = store.memory[lock]
  store.memory[lock] = nil
  return held or store:fail("not held")
end

local function release(store, op)
  if store:txn { { "revoke", forget(store, op.key) } }[1] == 0 then store:fail("the lease has ended") end
end

-- Acquires the lock from a lock service, in which clients can wait. Half of the requests use a short lease. The acquire
-- succeeds if the lease will last for the holding time. It also succeeds if the service grants the lock long after the
-- lease expired: that is a bug of the service, which the check should see.
local function acquire_from_service(hold)
  return function(store, op)
    local memory, began, ttl = store.memory, store.now, random(2) == 1 and 2 or LONG_TTL
    local lease = common.grant_lease(store, "p", milliseconds(ttl))
    local answers, reason = store:try { { "lock", op.key, lease } }
    if not answers then
      local has_no_service = store.error_kind == "wrong step" or store.error_kind == "no such step"
      store:txn { { "revoke", lease } }
      return has_no_service and acquire(LONG_TTL)(store, op) or store:fail(reason)
    end
    memory[op.key], memory.service = answers[1], true
    local waited = store.now - began
    if waited + hold > 0.9 * ttl and waited < ttl + 1 then
      store:txn { { "revoke", lease } }
      store:fail("too late")
    end
  end
end

-- A release that succeeds even if the lease has ended.
local function force_release(store, op)
  store:txn { { store.memory.service and "unlock" or "revoke", forget(store, op.key) } }
end

-- The recipes of a lock without fencing. The check counts a client as the holder until it invokes a release that does
-- not fail, so a refused release is recorded as unknown. If a release is not invoked in time, because the run has ended
-- or harrow is late, the lease expires instead. The next client that gets the lock then gives it back.
local function unfenced_recipes(acquire_lock, hold)
  local due = {} -- by lock: when its holder is to release it
  local function guarded_acquire(store, op)
    local token = acquire_lock(store, op)
    if due[op.key] and store.now > due[op.key] then
      force_release(store, op)
      store:fail("the last holder was never told to release it")
    end
    due[op.key] = store.now + hold
    return token
  end
  local function guarded_release(store, op)
    if store.memory[op.key] then due[op.key] = nil end
    store.changed = true
    force_release(store, op)
  end
  return guarded_acquire, guarded_release
end

-- Uses the resource that the lock protects. It rejects a token that is lower than one it has seen.
local function use(store, op)
  local resource = op.key .. "/resource"
  local seen = store:txn { { "read", resource } }[1]
  if seen and seen > op.value then store:fail("a newer holder was here") end
  if not store:txn { { "cas", resource, { seen, op.value } } } then store:fail("somebody else was here") end
  return op.value
end

--| @function lock(options?) -> Workload [workloads/lock-workloads]
--| Acquires and releases locks that expire with a lease. Its check is `fencing`.
--|
--| With fencing, the holder presents its token to a resource. Without fencing, it relies on its clock, and holds the
--| lock for much less time than the lease lasts.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - Comparisons see the current keys.
--|   Scenario `singleton-job`, check `fenced-mutex`, planted bug `store/comparison-lags`.
--| - Revisions rise.
--|   Scenario `fenced-lock`, check `fencing`, planted bug `store/revision-falls`.
--| @option keys integer = 3 -- the number of locks
--| @option ttl seconds = 5 -- the time to live of a lock's lease
--| @option hold seconds = 0.1 -- how long a client holds a lock
--| @option pause seconds = 0.2 -- the mean time that a client waits before it tries to acquire a lock
--| @option fencing boolean = true -- if false, holders present no token, and the check is `fenced-mutex`
--| @option service boolean = false -- if true, clients use etcd's lock service, and the check is `owned-mutex`
--| @option clients integer = 10 -- the number of clients
--| @example lock { keys = 1, ttl = 2 }
function workloads.lock(given)
  local o = common.options("lock",
    { keys = { 3, 1 }, ttl = 5, hold = 0.1, pause = 0.2, fencing = true, service = false }, given)
  o.service = o.service and not common.avoids_known_bugs()
  o.fencing = o.fencing and not o.service
  local client = gen.react(function(event, ctx)
    local acquired = event and event.type == "ok" and event.f == "acquire"
    if acquired and o.fencing then return { f = "use", key = event.key, value = event.value } end
    if acquired or (event and event.f == "use") then
      return { f = "release", key = event.key, time = later(ctx, o.hold) }
    end
    return { f = "acquire", key = "lock" .. random(o.keys), time = later(ctx, exponential(o.pause)) }
  end)
  local recipes = { release = release, use = use }
  -- The bundled store has no lock service either. It is still asked, which keeps the runs of its seeds as they are.
  local asks_service = o.service and (supports "txn:lock" or supports "cluster")
  recipes.acquire = asks_service and acquire_from_service(o.hold) or acquire(o.service and LONG_TTL or o.ttl)
  if not o.fencing then recipes.acquire, recipes.release = unfenced_recipes(recipes.acquire, o.hold) end
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = recipes,
    last_call = function(op, number, reads) return reads and op or { f = "acquire", key = "lock" .. number } end,
    checks = { o.fencing and "fencing" or o.service and "owned-mutex" or "fenced-mutex" },
    gen.each_client(client),
  }
end

--| @function election(options?) -> Workload
--| Elects a leader among the clients with a single lock. A deposed leader must not be obeyed. Its check is `fencing`.
--| @option ttl seconds = 2 -- the time to live of the leader's lease
--| @option reign seconds = 1 -- the time until a leader resigns
--| @option clients integer = 5 -- the number of candidates
--| @example election { clients = 3 }
function workloads.election(given)
  local o = common.options("election", { clients = { 5, 1, 4096 }, ttl = 2, reign = 1 }, given)
  return workloads.lock { clients = o.clients, keys = 1, ttl = o.ttl, hold = o.reign, pause = o.reign / 4 }
end

return common.library(workloads)
