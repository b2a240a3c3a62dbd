-- The scenario of defects.sh. Its parameters are columns of defects.txt.
local fault = param("fault", "-")
local load = { clients = 3, rate = 12 }
local function with(options)
  for name, value in pairs(load) do options[name] = options[name] or value end
  return options
end

local workloads = {
  register = function() return register(with { keys = 3, mix = { read = 5, write = 3, cas = 2 } }) end,
  -- With few keys, new writes can replace all lost ones before a read notices.
  spread = function() return register(with { keys = 24, mix = { read = 1, write = 1 } }) end,
  writes = function() return register(with { keys = 3, mix = { read = 1, write = 9 } }) end,
  compares = function() return register(with { keys = 1, rate = 30, mix = { read = 2, write = 1, cas = 2 } }) end,
  deletes = function() return register(with { keys = 2, mix = { read = 2, write = 1, delete = 1 } }) end,
  append = function() return append(with { keys = 2 }) end,
  counter = function() return counter(with {}) end,
  set = function() return set(with { keys = 2 }) end,
  lists = function() return transactions(with {}) end,
  registers = function() return transactions(with { lists = false, keys = 2 }) end,
  crowd = function() return register(with { clients = 18, mix = { read = 1, write = 1 } }) end,
  echo = function() return maelstrom.echo(with { nodes = 3 }) end,
  ids = function() return maelstrom.unique_ids(with { nodes = 3 }) end,
  bytes = function()
    local write = function() return { f = "write", key = "k\0\255", value = "a\0" .. random(1000000) } end
    return generator { clients = 3, checks = { "register" },
      gen.stagger(0.1, gen.mix { gen.repeated { f = "read", key = "k\0\255" }, write }) }
  end,
}

-- The timed defects of the toy begin after 2 s, and faults after 3 s.
local function lasting(what, seconds, after)
  return function(cluster)
    sleep(after or 3)
    cluster:during(what, seconds)
  end
end

local nemeses = {
  ["isolate-leader"] = lasting(partition.isolate(1), 4),
  ["isolate-n3"] = lasting(partition.isolate(3), 4),
  ["kill-leader"] = lasting(process.kill(1), 4),
  ["restart-n3"] = lasting(process.kill(3), 0.3),
  ["restart-all"] = lasting(process.kill("all"), 0.3),
  ["power-n3"] = lasting(disk.power_loss(3), 0.3),
  ["power-all"] = lasting(disk.power_loss("all", { keep = 0, tear = 0 }), 0.3),
  ["skew-n3"] = lasting(clock.skew(3), 3, 1),
  ["split-all"] = lasting(partition.groups { { 1 }, { 2 }, { 3 } }, 3),
  ["slow-n2"] = lasting(network.delay { nodes = 2, by = 0.01, jitter = 0.001 }, 5, 2),
  add = function(cluster) sleep(3); cluster:add {} end,
  remove = function(cluster) sleep(3); cluster:remove(3) end,
}

-- The checks that a scenario must ask for. All others come with the workload, or with every run.
local checks = {
  available = function() return available { within = 3 } end,
  new_leader = function() return new_leader { within = 3 } end,
  stable_leader = function() return stable_leader {} end,
  majority_serves = function() return majority_serves { within = 2 } end,
  minority_refuses = function() return minority_refuses {} end,
  lag = function() return lag { entries = 25 } end,
  catches_up = function() return catches_up { within = 2 } end,
  latency = function() return latency { p99 = 0.5, when = fault ~= "-" and "during" or nil } end,
  throughput = function() return throughput { at_least = 9.5 } end,
  success = function() return success { at_least = 0.9 } end,
  messages = function() return messages { per_op = 20 } end,
  progress = function() return progress { f = "cas", within = 4 } end,
  sessions = function() return check "sessions" end,
  ["set-full"] = function() return check "set-full" end,
  echo = function() return check "echo" end,
  ["unique-ids"] = function() return check "unique-ids" end,
}

local wanted = checks[param("check", "")]
local pins = { ["isolate-leader"] = "side", ["isolate-n3"] = "side" }
return {
  nodes = 3,
  spares = fault == "add" and 1 or 0,
  disk_faults = true,
  time = (wanted or fault ~= "-") and 8 or 4,
  settle = 4,
  min_ops = 10,
  client = { pinned = pins[fault], timeout = 2 },
  workload = workloads[param("workload", "register")](),
  nemesis = fault ~= "-" and assert(nemeses[fault]) or nil,
  checks = wanted and { wanted() },
}
