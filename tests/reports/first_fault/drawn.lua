-- One fault that brings out the bug of server.py begins at `at`. Before, during and after it, there are harmless ones.
local bug, at = param("bug", "unsynced"), param("at", 2.5)
local db, fronts = 1, { 2, 3 }
local function front() return fronts[random(#fronts)] end
local function between(low, high) return low + random() * (high - low) end

local causes = {
  unsynced = function() return disk.power_loss(db) end,
  buffered = function() return process.kill(db) end,
  stale = function() return partition.isolate(db) end,
  retry = function() return network.lose_replies { from = db, to = fronts } end,
  halfway = function() return network.lose_replies { from = db, to = front() } end,
  clock = function() return clock.skew(db, { offset = -5 }) end,
}

-- The front ends wait 0.3 s, so shorter delays change nothing. Only `halfway` keeps anything of importance in them.
local harmless = {
  function() return network.delay { by = between(0.005, 0.03) }, between(0.2, 0.8) end,
  function() return process.pause(random(3)), between(0.05, 0.15) end,
  function() return clock.skew(front(), { offset = between(-9, 9) }), between(0.2, 0.8) end,
  function() return disk.slow(db, { by = 0.01 }), between(0.2, 0.8) end,
  bug ~= "halfway" and function() return process.kill(bug == "unsynced" and random(3) or front()), 0.2 end or nil,
}

local orders = 0
local function next_order() -- each is sent three times, as by a customer who retries
  orders = orders + 1
  return { f = "order", key = "cart-" .. orders // 3 }
end

local function shipped(history)
  local found, read = {}, history:ops { f = "read", status = "ok" }()
  if not read then return nil, "the final read failed" end
  for _, cart in ipairs(read.result) do found[cart] = true end
  for order in history:ops { f = "order", status = "ok" } do
    local proof = { read.index }
    for same in history:ops { key = order.key } do table.insert(proof, same.index) end
    if not found[order.key] then return false, order.key .. " was never shipped", proof end
  end
  return true
end

return {
  nodes = 3, time = 6, min_ops = 10, disk_faults = true,
  workload = bug == "halfway" and
    generator { clients = 10, gen.rate(20, next_order), final = { f = "read", key = "shipped" } } or
    (bug == "retry" and append or set) { keys = 2, clients = 10, rate = 30 },
  checks = bug == "halfway" and { check("shipping", shipped) } or nil,
  nemesis = {
    function(cluster)
      sleep(at)
      if at < 6 then cluster:during(causes[bug](), between(0.8, 1.2)) end
    end,
    function(cluster)
      while true do
        sleep(between(0.05, 0.4))
        cluster:during(harmless[random(#harmless)]())
      end
    end,
  },
}
