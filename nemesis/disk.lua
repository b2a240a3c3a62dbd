-- Disks: power loss under unsynced writes, syncs that stall, fail or lie, reads that fail or rot, slow disks, no space
-- left. Each function returns a fault on the nodes that `who` means when it starts.
local core = ...
local lib = core.import("nemesis/cluster.lua")
local disk = {}

local on_nodes = lib.on_nodes

-- The machines lose power: every write that was not synced survives whole with probability keep, in part with tear, and
-- is gone otherwise. They start again at the end. who may be several nodes at once, also all.
function disk.power_loss(who, options)
  options = lib.options_of("disk.power_loss", options, { keep = 0.3, tear = 0.2 })
  return on_nodes("power", "power loss", who, options)
end

local function lose_power(name, nodes, field)
  return { kind = "power", name = name, nodes = nodes, detail = lib.names(nodes), keep = 1, [field] = true }
end

-- The nodes go down, and one bit of the data on each disk is flipped for good. They start again at the end.
function disk.damage(who)
  lib.check_who(who)
  return lib.primitive("disk damage", lib.colours.power, function(cluster)
    return lose_power(nil, cluster:pick(who), "flip")
  end)
end

-- The nodes restart once, so that harrow can take images of their disks. After `age` seconds they go down, and at the
-- end they start from these images.
function disk.restore(who, options)
  lib.check_who(who)
  options = lib.options_of("disk.restore", options, { age = 3 })
  return lib.primitive("disk restore", lib.colours.power, function(cluster)
    local nodes = cluster:pick(who)
    cluster:lift(cluster:inject(lose_power("disk backup", nodes, "backup")))
    sleep(lib.draw("disk.restore: age", options.age))
    return lose_power(nil, nodes, "restore")
  end)
end

-- Makes the function disk.<what> with one option, which is the strength of that field.
local function fault(what, key, default, field)
  return function(who, options)
    options = lib.options_of("disk." .. what, options, { [key] = default })
    return on_nodes("disk", "disk " .. what:gsub("_", " "), who, { [field] = options[key] })
  end
end

disk.stall = fault("stall", "by", 0.2, "stall") -- every sync takes `by` seconds longer
disk.lie = fault("lie", "sync", 1, "sync_lie") -- so many syncs make nothing durable
disk.read_error = fault("read_error", "read", 0.05, "read_error") -- so many reads fail
disk.rot = fault("rot", "read", 0.01, "read_rot") -- so many reads return one flipped bit
-- Every read and write takes `by` seconds longer. Simulated, it is paid once, at the sync that waits for the writes.
disk.slow = fault("slow", "by", 0.01, "io_delay")

-- Syncs and writes fail with an input/output error, each with its probability.
function disk.error(who, options)
  options = lib.options_of("disk.error", options, { sync = 0.05, write = 0 })
  return on_nodes("disk", "disk error", who, { sync_error = options.sync, write_error = options.write })
end

-- No file system space is left beyond `bytes`.
function disk.full(who, options)
  options = lib.options_of("disk.full", options, { bytes = 1 })
  return on_nodes("disk", "disk full", who, { capacity = lib.draw_whole("disk.full: bytes", options.bytes) })
end

return lib.library("disk", disk)
