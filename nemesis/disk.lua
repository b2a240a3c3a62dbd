-- Disk faults: power loss, damaged and lost files, syncs that stall, fail or lie, reads that fail or return wrong data,
-- slow and full disks. Each function returns a fault on the nodes that `who` selects when it starts.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local disk = {}

local on_nodes = lib.on_nodes

--| @function disk.power_loss(who?, options?) -> Fault [faults/disk-faults]
--| Cuts the power of nodes, and restarts them when the fault ends. Each unsynced write is [kept, torn or
--| lost](faults.md#what-a-power-loss-keeps) at random.
--|
--| The disk of a real process follows these rules:
--|
--| - If a write survives, so do the earlier writes to its pages. If an append survives, so do the earlier appends to
--|   that file, and all earlier changes of names and lengths. So an earlier write survives more often than `keep` says.
--| - An append that lies within one page cannot tear. On ext4, it can leave zeros instead.
--| - Unsynced changes of names survive in order. Apart from the first rule, the oldest survives with the probability
--|   `keep`, and the newest at least with its square.
--| - One time in three, all writes to the disk share one fate. The same holds for the writes to each file.
--| - Punching a hole or zeroing a range counts as one write for each contiguous piece of data in that range.
--|
--| The output of a run names up to five files that lost unsynced changes. `harrow show` lists all of them. So does
--| `--json`, under `lost_files`, with the keys `time`, `node`, `file`, `what`, `writes_lost`, `writes_torn` and:
--|
--| - `filesystem`: `ext4`, `xfs`, `btrfs` or `folder_sync`
--| - `change`: `name` or `data` if the file lost a change of that, `old_name` for the source of a lost rename,
--|   `directory` if it is gone or back with its directory, and `damage` if a fault has damaged it
--| - `was_synced`: the file is gone, although it was synced, or a file in it was
--| @arg who Who = "random" -- the nodes that lose power, all at the same instant
--| @option keep Range<probability> = 0.3 -- the probability that an unsynced write survives completely
--| @option tear Range<probability> = 0.2 -- the probability that only a part of it survives
--| @example disk.power_loss("all", { keep = 0, tear = 0 })
function disk.power_loss(who, options)
  options = args.options_of("disk.power_loss", options, { keep = 0.3, tear = 0.2 })
  return on_nodes("power", "power loss", who, options)
end

local function lose_power(name, nodes, field)
  return { kind = "power", name = name, nodes = nodes, detail = core.names(nodes), keep = 1, [field] = true }
end

local function check_file(what, file)
  if file == nil or type(file) == "string" and file ~= "" then return file end
  core.fail(what .. ': file must be a name or a pattern, as in { file = "*.wal" }')
end

--| @function disk.damage(who?, options?) -> Fault
--| Stops nodes, permanently flips one bit on the disk of each, and restarts them when the fault ends.
--|
--| A node may then refuse to start, as the bundled nodes do. The `recovers` check then fails, unless the scenario
--| replaces or destroys that node.
--| @arg who Who = "random" -- the nodes whose disk is damaged
--| @option file string = any file -- a [shell pattern](faults.md#damaged-and-lost-files) for the file, such as
--|   `"*.wal"`
--| @example sleep(1)
--| cluster:during(disk.damage(2), 1)
--| cluster:replace(2)
function disk.damage(who, options)
  lib.check_who(who)
  options = args.options_of("disk.damage", options, { file = args.none }, '{ file = "*.wal" }')
  local file = check_file("disk.damage", options.file)
  return core.declare(lib.primitive("disk damage", core.colours.power, function(cluster)
    local spec = lose_power(nil, cluster:pick(who), "flip")
    spec.file = file
    return spec
  end), "power")
end

--| @function disk.truncate(who?, options?) -> Fault
--| Stops nodes, cuts the end off one file of each, and restarts them when the fault ends.
--|
--| harrow skips the fault unless a majority of the voters would keep their data. See `damaged-files`.
--| @arg who Who = "random" -- the nodes that lose data
--| @option file string = any file -- a [shell pattern](faults.md#damaged-and-lost-files) for the file, such as
--|   `"*.wal"`
--| @option bytes Range<bytes> = { 1, 512 } -- how much data is cut off. Trailing zeros are cut off too, and do not
--|   count towards `bytes`
--| @example sleep(1)
--| cluster:during(disk.truncate(2, { bytes = { 1, 100 } }), 1)
--| cluster:replace(2)
function disk.truncate(who, options)
  options = args.options_of("disk.truncate", options, { file = args.none, bytes = { 1, 512 } })
  local bytes, file = args.draw_whole("disk.truncate: bytes", options.bytes), check_file("disk.truncate", options.file)
  return on_nodes("power", "disk truncation", who, { truncate = bytes }, nil, { keep = 1, file = file })
end

--| @function disk.wipe(who?) -> Fault
--| Kills nodes, and restarts them with an empty disk and an empty `/tmp` when the fault ends. Each node remains the
--| same member of the cluster.
--|
--| Most implementations of Raft and Paxos, including the bundled ones, are not designed to survive this fault.
--|
--| harrow skips the fault unless a majority of the voters would keep their data. See `damaged-files`.
--| @arg who Who = "random" -- the nodes that lose their disk
--| @example nemesis = every { fault = disk.wipe("follower"), times = 1 }
function disk.wipe(who)
  return on_nodes("kill", "disk wipe", who, {}, nil, { wipe = true })
end

--| @function disk.restore(who?, options?) -> Fault
--| Rolls the disks of nodes back to an older state, as when a virtual machine is reverted to a snapshot.
--|
--| harrow stops the nodes briefly to copy their disks. After `age` seconds, it stops them again. When the fault ends,
--| they start from the copies. To restore a whole cluster from a backup, use `operator.restore`.
--| @arg who Who = "random" -- the nodes whose disk is rolled back
--| @option age Range<seconds> = 3 -- the time between the snapshot and the rollback
--| @example disk.restore("follower", { age = 1 })
function disk.restore(who, options)
  lib.check_who(who)
  options = args.options_of("disk.restore", options, { age = 3 })
  return core.declare(lib.primitive("disk restore", core.colours.power, function(cluster)
    local nodes = cluster:pick(who)
    cluster:lift(cluster:inject(lose_power("disk backup", nodes, "backup")))
    sleep(args.draw("disk.restore: age", options.age))
    return lose_power(nil, nodes, "restore")
  end), "power")
end

-- Returns a fault of the kind "disk". `file` is the option of that name.
local function disturb(what, who, strengths, file)
  check_file("disk." .. what, file)
  local built = on_nodes("disk", "disk " .. what:gsub("_", " "), who, strengths, file and function() return file end,
    { file = file })
  return file and core.declare(built, "disk", { file = file }) or built
end

-- Makes the function disk.<what>, whose option `key` sets the fault's `field`.
local function fault(what, key, default, field)
  return function(who, options)
    options = args.options_of("disk." .. what, options, { [key] = default, file = args.none })
    return disturb(what, who, { [field] = options[key] }, options.file)
  end
end

--| @function disk.stall(who?, options?) -> Fault
--| Makes every sync, such as `fsync`, take longer.
--|
--| If you give `disk.stall` or `disk.slow` a delay of an hour or more, such as `math.huge`, the disk hangs: the node's
--| calls block until the fault ends, and then succeed. This makes the leader's syncs hang for 12 seconds:
--|
--|     cluster:during(disk.stall("leader", { by = math.huge }), 12)
--|
--| A delay of less than an hour is not cut short when the fault ends. With `by = 10`, a sync that begins just before
--| the end of the fault still takes 10 seconds. The liveness checks therefore treat the fault as active until that sync
--| returns, or the calling process is killed. With `--hosts`, harrow cannot see the call return, so it assumes that the
--| call takes the full delay.
--| @arg who Who = "random" -- the nodes whose disk stalls
--| @option by Range<seconds> = 0.2 -- the time added to each sync. With `math.huge`, syncs hang until the fault ends
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example disk.stall("leader", { by = math.huge })
disk.stall = fault("stall", "by", 0.2, "stall")

--| @function disk.lie(who?, options?) -> Fault
--| Makes syncs report success without making anything durable. A later power loss can then lose the data.
--| @arg who Who = "random" -- the nodes whose disk lies
--| @option sync Range<probability> = 1 -- the probability that a sync does nothing
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example disk.lie("follower", { sync = 0.5 })
disk.lie = fault("lie", "sync", 1, "sync_lie")

--| @function disk.read_error(who?, options?) -> Fault
--| Makes reads fail with an I/O error.
--|
--| Many systems read their files only when they start, so combine this fault with a restart.
--| @arg who Who = "random" -- the nodes whose reads fail
--| @option read Range<probability> = 0.05 -- the probability that a read fails
--| @option errno integer = 5 -- the number of the error
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example all_of(disk.read_error(2, { read = 1 }), process.restart(2))
function disk.read_error(who, options)
  local o = args.options_of("disk.read_error", options, { read = 0.05, errno = args.none, file = args.none })
  return disturb("read_error", who, { read_error = o.read, errno = o.errno }, o.file)
end

--| @function disk.rot(who?, options?) -> Fault
--| Makes reads return data with one flipped bit. The data on the disk does not change.
--|
--| Many systems read their files only when they start, so combine this fault with a restart.
--| @arg who Who = "random" -- the nodes whose reads are corrupted
--| @option read Range<probability> = 0.01 -- the probability that a read is corrupted
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example all_of(disk.rot(2, { read = 1 }), process.restart(2))
disk.rot = fault("rot", "read", 0.01, "read_rot")

--| @function disk.slow(who?, options?) -> Fault
--| Makes every read and write take longer. In simulated time, it delays each sync instead.
--|
--| A delay can outlast the fault, and a delay of an hour or more makes the disk hang. See `disk.stall`.
--| @arg who Who = "random" -- the nodes whose disk is slow
--| @option by Range<seconds> = 0.01 -- the time added to each call
--| @option read Range<seconds> -- in place of `by`: the time added to each read. This needs real time
--| @option write Range<seconds> -- the same for writes
--| @option sync Range<seconds> -- the same for syncs, in any world
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example disk.slow("leader", { by = 0.05 })
function disk.slow(who, options)
  local o = args.options_of("disk.slow", options,
    { by = 0.01, read = args.none, write = args.none, sync = args.none, file = args.none })
  local delays = { read_delay = o.read, write_delay = o.write, stall = o.sync }
  if next(delays) and options.by then core.fail("disk.slow: by excludes read, write and sync") end
  return disturb("slow", who, next(delays) and delays or { io_delay = o.by }, o.file)
end

--| @function disk.error(who?, options?) -> Fault
--| Makes syncs, writes and reads fail with an I/O error.
--| @arg who Who = "random" -- the nodes whose disk fails
--| @option sync Range<probability> = 0.05 -- the probability that a sync fails
--| @option write Range<probability> = 0 -- the probability that a write fails
--| @option read Range<probability> = 0 -- the probability that a read fails
--| @option errno integer = 5 -- the number of the error, such as 28 for `ENOSPC` or 30 for `EROFS`
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example disk.error("leader", { sync = 0.5 })
function disk.error(who, options)
  local o = args.options_of("disk.error", options,
    { sync = 0.05, write = 0, read = args.none, errno = args.none, file = args.none })
  return disturb("error", who, { sync_error = o.sync, write_error = o.write, read_error = o.read, errno = o.errno },
    o.file)
end

--| @function disk.full(who?, options?) -> Fault
--| Limits the size of the disk, so that writes that need more space fail with `ENOSPC`.
--|
--| `disk.full` counts the data in a node's files, and the space that `fallocate` has reserved. The holes of a sparse
--| file use no space, and a file with several hard links counts once. As on Linux, the write that fills the disk may
--| store only some of its bytes. On a full disk:
--|
--| - A write over existing data or into reserved space succeeds.
--| - Any other write, including one into a hole, fails with `ENOSPC`, and writes nothing.
--| - `fallocate` of new space, also with `FALLOC_FL_KEEP_SIZE` or `FALLOC_FL_ZERO_RANGE`, fails with `ENOSPC`.
--| - `ftruncate` succeeds. If the file grows, it gets a hole. Otherwise, all space after the new end is freed.
--| - A write through `mmap` succeeds, and so does creating a file or directory, although both can fail on ext4.
--| @arg who Who = "random" -- the nodes whose disk is full
--| @option bytes Range<bytes> = 1 -- the total capacity, including the space that is already in use
--| @option file string = all files -- a [pattern](faults.md#faults-of-some-files) for the files, such as `"*.wal"`
--| @example disk.full("leader")
function disk.full(who, options)
  options = args.options_of("disk.full", options, { bytes = 1, file = args.none })
  return disturb("full", who, { capacity = args.draw_whole("disk.full: bytes", options.bytes) }, options.file)
end

return args.library("disk", disk)
