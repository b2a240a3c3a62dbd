-- The faults that a hunt generates for one cluster. draw.lua explains the fields that all rows have, and aims.lua the
-- argument of `make`. These are for faults:
--   strikes     its weight in an episode, by default 1; `weight` is that in a storm
--   mild        it changes only messages and syncs that happen, so it has no effect on a node that is silenced
--   crashes     it ends what other faults can do to its node
--   may_crash   it has a crash among its parts
--   on          it needs the node "there", and a storm chooses that from these nodes; true for any
--   alone       it is never a part of a combined fault
--   is_episode  `make` returns an episode instead of a fault; only a storm uses it
--   waits       what it waits for may never come
--   loses_data  its node needs the others to get its data back
--   lasting     its node may not count for a majority afterwards
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local pick, either = Draw.pick, Draw.either
local process, partition, network = data.calls "process", data.calls "partition", data.calls "network"
local disk, clock, all_of, staggered = data.calls "disk", data.calls "clock", data.calls().all_of,
  data.calls().staggered

local function restart(who) return process.restart(who, { down = 0.01 }) end

-- The nodes of a third-party system may send each other only datagrams, but its clients mostly have connections.
local function reset(x, who) return network.reset { nodes = who, clients = not x.d.bundled or nil } end

-- A network fault on up to three kinds of messages, since most kinds are rarely sent.
local function on_messages(x)
  local fault, options = table.unpack(pick({ network.loss, { p = pick(0.5, 1, 1) } }, { network.duplicate, { p = 1 } },
    { network.late, { p = pick(0.5, 1), by = { x:T(1), x:T(3, 10) } } },
    { network.late, { p = 1, nth = random(3), by = { x:T(1), x:T(10) } } }))
  local parts = { table.unpack(shuffle(message_names()), 1, 3) }
  for i, name in ipairs(parts) do
    local own = data.merge({ message = name }, options)
    parts[i] = fault(i > 1 and x:links(own) or own)
  end
  return all_of(table.unpack(parts))
end

-- Returns a function that stops a process, or false if none may be used.
local function way_to_stop(d)
  local kill, pause = d:may_use "kill" and process.kill, d:may_use "pause" and not d.avoid and process.pause
  local terminate = d:may_use "stop" and process.terminate
  return (kill or terminate or pause) and either(kill, kill, terminate, pause, pause)
end

local function crash(d) return either(d:may_use "kill" and process.kill, d:may_use "power" and disk.power_loss) end

--| @term cluster-faults [commands/hunting]
--| The names that `--set faults` accepts for a target without services.
--|
--| - processes: `kill`, `stop` (SIGTERM, failed starts), `destroy`, `reboot` (repeated restarts of one node or all;
--|   third-party only), `pause`, `preempt`, `clock`, `program` (one of a node's programs), `kind` (nodes of one kind).
--| - network: `cut`, `loss`, `disorder`, `late`, `delay`, `lag`, `clog`, `wire` (corruption, resets, low bandwidth),
--|   `message` (some kinds of messages), `distant` (a node hears some peers late, and cannot reach them), `resend` (a
--|   connection ends while answers are lost or late; third-party only), `clients`.
--| - disks: `power`, `torn` (a power loss during a sync), `stall`, `disk` (errors, a full or slow disk), `unreadable`
--|   (at a restart). Also `damage`, `truncate`, `wipe` and `restore`, if the target file says that the system survives
--|   them.
--| - cluster: `absence` (the others restart while a node is cut off), `behind` (a fault hits a node that is catching
--|   up; third-party only), `transfer`, `cascade`, `moment`, `members`, and `twin` and `lie` if the target tolerates
--|   Byzantine nodes. `--set twins=N` gives N nodes a twin in every run, and `--set liars=N` makes N nodes lie, even if
--|   the target tolerates fewer.
--| @term never-generated
--| The few faults and settings that no hunt generates.
--|
--| A hunt can generate every fault, fault option, setting and procedure except these:
--|
--| - `disk.lie`, `sync_lie`: a node that loses synced data can break the guarantees of any protocol.
--| - `disk.rot`, `read_rot`: a log cannot distinguish a flipped bit in its last write from a torn write, so it drops
--|   that write.
--| - `corrupt_regardless`: a system that relies on TCP's checksum cannot detect corruption that bypasses the checksum.
--| - `filter`, `port`, `http_method`, `http_path`, `names`: they require knowing the system's ports, requests or names.
--| - `from_opener`: generated faults select links by the direction of packets, which includes these packets.
--| - `old_address`, `address`, `address_of`: most applications trust that a name leads to the right service.
--| - `stale`: a move with `names_after` has the same effect.
--| - `of_clients`: it would test the test commands, and not the system.
--| - `idle`, `probe_requests`, `probe_replies`: they reproduce details of Kubernetes for imported experiments.
--| - `errno`: `disk.error` and `disk.full` already give the errors that real disks give.
--| - `read_delay`, `write_delay`: they work only in real time.
--| - `disk_faults`, `name_faults`: generated nemeses declare what they need.
--| - `folder_sync`: it is stricter than any real file system. `--set folder_sync=true` asks for it.
--| - `partition.groups`, `network.slow_link`, `network.storm`: they are special cases or combinations of generated
--|   faults.
--| - `byte_cost`, `sync_cost`, `read_cost`: a hunt uses `costs = "measured"`, which sets them all.
--| - `late_after`, `traceparent`: they are meant for measuring and tracing.
--| - `extra_reads`: it is on by default, and turning it off would only hide violations.
local rows = {
  { name = "kill", weight = 4, strikes = 8, needs = "tolerates_crash restarts", crashes = true, make = function(x)
    return pick(process.kill(x:some()), process.restart(x:some(), { down = pick(0.01, 0.1) }))
  end },
  { name = "stop", needs = "tolerates_crash restarts", crashes = true, make = function(x)
    return pick(process.terminate(x:some(), { grace = pick(0.01, 10) }),
      process.start_failure(x:some(), { times = random(2) }))
  end },
  { name = "power", weight = 2, strikes = 5, needs = "tolerates_crash restarts syncs fuse", crashes = true,
    make = function(x)
      return disk.power_loss(x:some(), { keep = pick(0, 0.3, 0.9), tear = pick(0, 0.3) })
    end },
  -- A power loss during a sync.
  { name = "torn", weight_if = { third_party = 4 }, needs = "known_bugs durable", uses = "power stall", on = true,
    make = function(x)
      return staggered({ x:T(0.1), x:T(0.5) }, disk.stall("there", { by = x:T(1) }),
        disk.power_loss("there", { keep = 0, tear = 1 }))
    end },
  { name = "destroy", needs = "durable expendable replaceable", alone = true, lasting = true,
    make = function(x) return process.destroy(x:doomed()) end },
  { name = "cut", weight = 6, strikes = 12, needs = "links", make = function(x)
    return pick(partition.one(x:one()), partition.isolate(x:one(), pick(false, { clients = true }) or nil),
      pick(partition.halves(), partition.bridge(), partition.ring()),
      partition.majority_minority { leader = "minority" }, partition.one_way(x:pair()), partition.one_way(x:pair()))
  end },
  -- A node misses what happens to the others.
  { name = "absence", weight_if = { third_party = 6 }, needs = "links", uses = "cut kill", on = true, may_crash = true,
    make = function(x)
      return staggered({ x:T(1), x:T(4) }, partition.one("there"), restart(pick("others", "others", "peers")))
    end },
  -- A node falls behind, perhaps so far that it needs a snapshot, and is disturbed while it catches up.
  { name = "behind", weight = 4, needs = "third_party links", uses = "cut", is_episode = true, make = function(x)
    local kill = x.d:may_use "kill" and process.kill("there")
    local fault = either(partition.one("there"), partition.one_way("there", "others"), kill, kill)
    return { situation = "catch_up", actor = pick("leader", "follower"), away = { x:T(2), x:T(6) }, look = false,
      strikes = { { on = pick("actor", "partner"), fault = fault, at = { 0, x:T(0.2, 1.5) },
        lasts = { x:T(0.1), x:T(2) } } } }
  end },
  -- TCP hides duplicates. But a node sends its messages again if their answers are lost with the connection.
  { name = "resend", weight = 4, strikes = 2, needs = "third_party links", uses = "cut delay", on = true,
    make = function(x)
      return staggered({ x:T(0.2), x:T(1) }, pick(partition.one_way(x:pair()),
        network.delay { nodes = "there", by = { x:T(0.1), x:T(0.6) } }), reset(x, "there"))
    end },
  -- A node starts from what it has written after its previous start. If all restart, none can repair the others.
  { name = "reboot", weight = 5, needs = "third_party links", uses = "kill", crashes = true,
    make = function(x)
      return pick(process.restart(random(3), { down = pick(0.01, 0.01, x:T(1)) }), restart "all")
    end },
  { name = "loss", weight = 3, needs = "links", mild = true,
    make = function(x) return network.loss(x:links { p = pick(0.1, 0.3, 0.5) }) end },
  { name = "disorder", weight = 2, needs = "links disorder", mild = true, make = function(x)
    return pick(network.duplicate(x:links { p = pick(0.2, 0.5) }),
      network.reorder(x:links { p = pick(0.1, 0.3), jitter = x:T(0.1, 0.3, 1) }))
  end },
  { name = "wire", needs = "links", mild = true, make = function(x)
    return pick(network.corrupt(x:links { p = pick(0.02, 0.2) }),
      network.corrupt(x:links { p = 0.2, checksums = "broken" }),
      reset(x, x:some()), network.rate(x:links { bytes_per_s = pick(20000, 100000) }))
  end },
  { name = "message", weight = 4, strikes = 3, needs = "messages links", mild = true, waits = true,
    make = on_messages },
  { name = "late", weight = 4, needs = "known_bugs links", mild = true,
    make = function(x) return network.late(x:links { p = pick(0.1, 0.2, 0.5), by = { x:T(1), x:T(3, 10) } }) end },
  { name = "delay", weight = 3, strikes = 3, needs = "known_bugs links", mild = true, make = function(x)
    return pick(network.delay { to = x.leader, by = { x:T(0.4), x:T(0.95) }, jitter = 0 },
      network.delay(x:links { by = x:T(0.2, 1, 5), jitter = 0 }))
  end },
  -- The followers of a third-party leader may send nothing but answers, so those must lag before it falls silent.
  { name = "lag", weight = 2, weight_if = { third_party = 8 }, needs = "known_bugs links", mild = true,
    make = function(x)
      local lag = network.lag { to = x.leader, by = x:T(1.4, 3.5), step = x:T(0.7) }
      local silence = pick(partition.one_way(x.leader, "all"), network.delay { from = x.leader, by = x:T(9) })
      return x.d.bundled and all_of(lag, silence) or staggered(x:T(0.3), lag, silence)
    end },
  -- A node keeps some peers, and hears the others late. Two followers may never talk, so the leader is one of those.
  { name = "distant", weight = 2, needs = "known_bugs links", on = "follower", make = function(x)
    local far = not x.d.bundled and x.leader == "leader" and "leader" or "peers"
    return all_of(network.lag { from = far, to = "there", by = x:T(1.4, 3.5), step = x:T(0.5) },
      partition.one_way("there", far))
  end },
  { name = "clog", weight = 2, needs = "known_bugs links",
    make = function(x) return network.clog { nodes = x:some(), step = { x:T(0.1), x:T(2) } } end },
  { name = "pause", weight = 2, strikes = 4, needs = "known_bugs",
    make = function(x) return pick(process.pause(x:some()), process.pause(x.leader), process.slow(x:some())) end },
  { name = "clients", weight = 3, mild = true, make = function(x)
    return pick(network.loss(x:client_links { p = pick(0.2, 0.5, 1) }),
      network.late(x:client_links { p = pick(0.2, 0.5), by = { x:T(1), x:T(5, 25) } }),
      x.d.bundled and network.delay(x:client_links { by = x:T(1, 3), jitter = 0 })
      or network.reset { clients = "only" })
  end },
  { name = "clock", mild = true,
    make = function(x) return clock[chance(0.5) and "drift" or pick("skew", "jump", "strobe")](x:some()) end },
  { name = "preempt", weight = 6, strikes = 2, weight_if = { bundled_process = 1 }, needs = "preempt", mild = true,
    make = function(x)
      if x.d.bundled then return process.preempt(x:some(), { up_to = pick(0.003, 0.02), calls_only = true }) end
      return process.preempt(pick("all", "all", x.leader),
        { up_to = pick(0.001, 0.003, 0.02), calls_only = chance(0.25) or nil })
    end },
  { name = "stall", strikes = 2, weight_if = { third_party = 5 }, needs = "known_bugs durable syncs", mild = true,
    make = function(x)
      return pick(disk.stall(x:one(), { by = x:T(0.2, 1, 8, 8) }), disk.stall(x.leader, { by = x:T(8) }))
    end },
  -- A node may stop at an error of its disk. One that then forgets its state would be a crash too many.
  { name = "disk", weight = 2, strikes = 2, needs = "known_bugs durable restarts syncs fuse", mild = true,
    make = function(x)
      return pick(disk.error(x:some(), { sync = pick(0.1, 0.5), write = pick(0, 0, 0.1) }),
        disk.full(x:some(), { bytes = pick(1, x.d.bundled and 2000 or 300) }),
        disk.slow(x:some(), { by = x:T(0.01, 0.1) }))
    end },
  { name = "unreadable", needs = "known_bugs durable fuse", uses = "kill", on = true,
    make = function() return all_of(disk.read_error("there", { read = pick(0.3, 0.7) }), restart "there") end },
  { name = "transfer", weight = 2, weight_if = { leased = 5 }, needs = "links transfer", is_episode = true,
    make = function() return { situation = "transfer", look = false } end },
  -- A follower misses the leader's last messages. Then the leader is lost, and another follower restarts.
  { name = "cascade", weight_if = { leased = 3 }, needs = "links bundled", uses = "cut kill", may_crash = true,
    is_episode = true, make = function(x)
      local wait, rest = x:T(uniform(0.5, 1.5)), x:T(1, 3)
      return { actor = "leader", strikes = {
        { fault = partition.one_way("there", "peers"), lasts = wait + rest },
        { fault = partition.isolate("there"), at = wait, lasts = rest },
        { on = "bystander", fault = crash(x.d)("there"), at = wait, lasts = 0.01 } } }
    end },
  { name = "moment", weight = 6, needs = "moments links", waits = true, may_crash = true, make = function(x)
    local d, kill = x.d, x.d:may_use "kill"
    local faults = core.without({ kill and restart "there", d:may_use "pause" and process.pause("there"),
      d:may_use "power" and disk.power_loss("there", { keep = 0 }) or kill and process.kill("there"),
      d:may_use "cut" and partition.one("there"), d:may_use "clog" and network.clog { nodes = "there" },
      d:may_use "delay" and network.delay { [pick("from", "to")] = "there", by = { x:T(1), x:T(5) } } }, false)
    return faults[1] and choose(faults)
  end },
  { name = "damage", needs = "survives_damage restarts fuse expendable", crashes = true, loses_data = true,
    make = function(x)
      local file = x.d.stated.repaired_files
      return disk.damage(x:expendable(), file and { file = file })
    end },
  { name = "truncate", needs = "survives_truncation restarts fuse expendable", crashes = true, loses_data = true,
    make = function(x)
      return disk.truncate(x:expendable(), { bytes = { 1, pick(16, 512, 100000) }, file = x.d.stated.repaired_files })
    end },
  { name = "restore", needs = "survives_restore restarts fuse expendable", crashes = true, loses_data = true,
    make = function(x) return disk.restore(x:expendable()) end },
  { name = "wipe", weight = 2, needs = "survives_wipe restarts expendable", crashes = true, loses_data = true,
    make = function(x) return disk.wipe(x:expendable()) end },
  { name = "members", needs = "membership" }, -- these three come on top of the other faults
  { name = "twin", needs = "byzantine" },
  { name = "lie", needs = "lying" },
  { name = "program", weight = 8, strikes = 6, needs = "programs", crashes = true, make = function(x)
    local name = choose(x.parts.programs)
    local holders = x.parts.holders[name]
    return way_to_stop(x.d)(#holders == x.nodes and x:some() or pick(holders, table.unpack(holders)),
      { program = name })
  end },
  { name = "kind", weight = 6, strikes = 4, needs = "kinds", crashes = true, make = function(x)
    local stop = way_to_stop(x.d)
    local fault = either(stop, stop, x.d:may_use "power" and disk.power_loss, x.d:may_use "cut" and partition.one)
    return fault { kind = choose(x.parts.kinds), count = chance(0.5) and "all" or nil }
  end },
}

local named = {}
for _, row in ipairs(rows) do named[row.name] = row end

-- Returns those of the offered rows that go together in one run. If it `needs_all` its nodes, none is lost.
local function pool(d, offered, needs_all, has_changes)
  local function is_lasting(row) return row.lasting or d.forgets and (row.crashes or row.may_crash) end
  -- A node needs the others to get its data back. So such a run destroys no node, and changes no members.
  local loses_data = not (needs_all or has_changes) and Draw.odds("loses data", 0.5)
    and #Draw.where(offered, function(row) return row.loses_data end) > 0
  return Draw.where(offered, function(row)
    if not row.make or needs_all and (is_lasting(row) or row.loses_data) then return false end
    return not d.any_fault or (loses_data and row ~= named.destroy or not (loses_data or row.loses_data))
  end)
end

return { rows = rows, named = named, pool = pool, crash = crash }
