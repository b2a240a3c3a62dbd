-- Leases: when they end, and their keys with them. docs/workloads.md describes the options.
local core = ...
local common = core.import("harness/lua/workloads/common.lua")
local gen, generator = common.gen, common.generator
local later, milliseconds = common.later, common.milliseconds
local workloads = {}

local LEASE_KEYS = 3

-- `granted` lists the names of all leases.
local function grant(granted)
  return function(store, op)
    local ttl = store:txn { { "grant", op.key, op.value } }[1]
    local steps = {}
    for i = 1, LEASE_KEYS do
      local key = op.key .. "/" .. i
      steps[#steps + 1] = { "write", key, i }
      steps[#steps + 1] = { "attach", key, op.key }
    end
    if random(20) == 1 then store:sleep(1.2 * op.value / 1000) end -- until the lease has ended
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

-- Half of the clients grant leases one after another, renew each some times, and then revoke it or let it end. The
-- others look how many keys of the latest leases there are.
function workloads.leases(given)
  local o = common.options("leases", { ttl = 2, renewals = { 3, 0 }, pause = 0.2 }, given)
  local names, granted = 0, {}
  local owner = gen.react(function(event, ctx)
    local time = later(ctx, exponential(o.pause))
    if event and event.type == "ok" and event.f ~= "revoke" then
      if random(4) == 1 then time = later(ctx, uniform(0.9, 1.1) * o.ttl) end -- just before it ends, or just after
      if random(o.renewals + 1) > 1 then return { f = "keepalive", key = event.key, time = time } end
      if random(2) == 1 then return { f = "revoke", key = event.key, time = time } end
    end
    names = names + 1
    return { f = "grant", key = "lease" .. names, value = milliseconds(o.ttl), time = time }
  end)
  local function reader(ctx)
    local latest = #granted > 0 and granted[random(math.max(1, #granted - 2 * o.clients), #granted)]
    return latest and { f = "read", key = latest, time = later(ctx, exponential(o.pause)) } or gen.sleep(o.pause)
  end
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { grant = grant(granted), keepalive = keepalive, revoke = revoke, read = count_keys },
    checks = { "leases" },
    final = {
      gen.sleep(3 * o.ttl + 11), -- by then every lease has ended, also one that a new leader renewed
      gen.sequential_keys(function(i) return granted[i] end, function() return gen.once { f = "read" } end),
    },
    gen.reserve((o.clients + 1) // 2, gen.each_client(owner), gen.each_client(reader)),
  }
end

return common.library(workloads)
