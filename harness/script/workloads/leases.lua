-- Workloads that test when leases and their keys expire.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local later, milliseconds = common.later, common.milliseconds
local workloads = {}

local LEASE_KEYS = 3

-- `granted` collects the names of all leases. With `sometimes_late`, keys are sometimes attached after the lease
-- expired.
local function grant(granted, sometimes_late)
  return function(store, op)
    local ttl = store:txn { { "grant", op.key, op.value } }[1]
    local steps = {}
    for i = 1, LEASE_KEYS do
      local key = op.key .. "/" .. i
      steps[#steps + 1] = { "write", key, i }
      steps[#steps + 1] = { "attach", key, op.key }
    end
    if sometimes_late and random(20) == 1 then store:sleep(1.2 * op.value / 1000) end
    store:txn(steps)
    granted[#granted + 1] = op.key
    return { ttl, LEASE_KEYS }
  end
end

local function keepalive(store, op)
  local ttl = store:txn { { "keepalive", op.key } }[1]
  if ttl == 0 then store:fail("there is no such lease") end
  return ttl
end

local function revoke(store, op)
  if store:txn { { "revoke", op.key } }[1] == 0 then store:fail("there is no such lease") end
end

local function count_keys(store, op)
  return #store:txn { { "range", op.key .. "/" } }[1]
end

-- Reads a random lease among the `latest` most recent ones.
local function reader(granted, latest, pause)
  return function(ctx)
    if #granted == 0 then return gen.sleep(math.max(pause, 0.001)) end
    local lease = granted[random(math.max(1, #granted - latest), #granted)]
    return { f = "read", key = lease, time = later(ctx, exponential(pause)) }
  end
end

-- Reads each lease after all must have expired, including those that a new leader renewed.
local function final_reads(granted, ttl)
  return {
    common.final_sleep(3 * ttl + 11),
    gen.sequential_keys(function(i) return granted[i] end, function() return gen.once { f = "read" } end),
  }
end

--| @function leases(options?) -> Workload [workloads/lock-workloads]
--| Finds leases that expire too early or never, and keys that outlive their lease. Its check is `leases`.
--|
--| Half of the clients grant one lease after another, renew it a few times, and then revoke it or let it expire. The
--| others count the keys of the latest leases.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - The store grants leases.
--|   Scenario `leases`, check `recovers`, planted bug `store/no-leases`.
--| - A lease lasts for its TTL after a renewal.
--|   Scenario `leases`, check `leases`, planted bug `store/lease-renewed-too-late`.
--| - A lease that is not renewed ends.
--|   Scenario `leases`, check `leases`, planted bug `store/lease-never-ends`.
--| - A lease ends for all clients at once.
--|   Scenario `leases`, check `leases`, planted bug `store/lease-by-local-clock`.
--| - All keys of a lease vanish with it.
--|   Scenario `leases`, check `leases`, planted bug `store/lease-leaves-keys`.
--| - No key can be attached to a lease that has ended.
--|   Scenario `leases`, check `leases`, planted bug `store/key-without-lease`.
--| - A lease that has ended cannot be renewed.
--|   Scenario `leases`, check `leases`, planted bug `store/ended-lease-renewed`.
--| @option ttl seconds = 2 -- the time to live of a lease
--| @option renewals integer = 3 -- how often a lease is renewed, on average
--| @option pause seconds = 0.2 -- the mean time between the operations of a client
--| @option clients integer = 10 -- the number of clients
--| @example leases { ttl = 3 }
function workloads.leases(given)
  local o = common.options("leases", { ttl = 2, renewals = { 3, 0 }, pause = 0.2 }, given)
  local names, granted = 0, {}
  local owner = gen.react(function(event, ctx)
    local time = later(ctx, exponential(o.pause))
    if event and event.type == "ok" and event.f ~= "revoke" then
      if random(4) == 1 then time = later(ctx, uniform(0.9, 1.1) * o.ttl) end -- around the expiry
      if random(o.renewals + 1) > 1 then return { f = "keepalive", key = event.key, time = time } end
      if random(2) == 1 then return { f = "revoke", key = event.key, time = time } end
    end
    names = names + 1
    return { f = "grant", key = "lease" .. names, value = milliseconds(o.ttl), time = time }
  end)
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { grant = grant(granted, true), keepalive = keepalive, revoke = revoke, read = count_keys },
    last_call = function(_, number) return { f = "grant", key = "lease" .. number, value = milliseconds(o.ttl) } end,
    checks = { "leases" },
    final = final_reads(granted, o.ttl),
    gen.reserve((o.clients + 1) // 2, gen.each_client(owner), gen.each_client(reader(granted, 2 * o.clients, o.pause))),
  }
end

local function count_leased_keys(store, op)
  local answers = store:txn { { "compare", op.key .. "/1", { 0, "lease !=" } }, { "range", op.key .. "/" } }
  return answers and #answers[2] or 0
end

--| @function heartbeats(options?) -> Workload
--| Shows whether sessions survive a fault, if their clients keep renewing them. Its checks are `kept-alive` and
--| `leases`.
--|
--| Half of the clients each hold one lease as a session, and renew it three times per TTL. They retry quickly after a
--| failure, and take a new lease only when they learn that theirs has expired. The others read the leases.
--|
--| A session that expires is not necessarily a bug, because no store promises that sessions survive every fault.
--| Your `ttl` may just be too short.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A lease that is renewed survives a failover.
--|   Scenario `heartbeats`, check `kept-alive`, planted bug `store/lease-ends-at-failover`.
--| - A key stays attached to its lease.
--|   Scenario `heartbeats`, check `leases`, planted bug `store/leases-not-in-snapshot`.
--| @option ttl seconds = 5 -- the time to live of a session
--| @option clients integer = 10 -- the number of clients, at least 2
--| @example heartbeats { ttl = 2 }
function workloads.heartbeats(given)
  local o = common.options("heartbeats", { clients = { 10, 2, 4096 }, ttl = 5 }, given)
  local holders, names, granted, last_request = (o.clients + 1) // 2, 0, {}, {}
  local function timed(recipe)
    return function(store, op)
      last_request[op.key] = store.now
      return recipe(store, op)
    end
  end
  local function renew(store, op) return store:txn { { "keepalive", op.key } }[1] end
  local holder = gen.react(function(event, ctx)
    local ok = event and event.type == "ok"
    local wait = ok and math.max(0, (last_request[event.key] or 0) + o.ttl / 3 - ctx.time) or o.ttl / 20
    if ok and event.value ~= 0 or event and not ok and event.f == "keepalive" then
      return { f = "keepalive", key = event.key, time = later(ctx, wait) }
    end
    names = names + 1
    return { f = "grant", key = "lease" .. names, value = milliseconds(o.ttl), time = later(ctx, uniform(0, wait)) }
  end)
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { grant = timed(grant(granted)), keepalive = timed(renew), read = count_leased_keys },
    last_call = function(_, number) return { f = "grant", key = "lease" .. number, value = milliseconds(o.ttl) } end,
    checks = { "kept-alive", "leases" },
    final = final_reads(granted, o.ttl),
    gen.reserve(holders, gen.each_client(holder), gen.each_client(reader(granted, holders, o.ttl / 10))),
  }
end

return common.library(workloads)
