-- The classic experiments: what an expert tries first, as episodes with fixed choices. classics.lua says which seeds
-- get them, and draw.lua explains the fields that all rows have. `make` returns the options of episodes {}. Further
-- fields:
--   lasts      about how many election timeouts it takes, apart from x.outage
--   outlasts   it waits for x.outage, which is longer than the system may take to serve again
--   recovers   that limit includes the recovery from an earlier fault
--   checks     what judges it, beside the check of the workload: `serves`, `elects` and `refuses`
--   pinned     the client setting of that name
--   leases     it needs a workload with leases, and any other row one without
--   load       a name in the table `loads` of classics.lua, if it needs more than the usual operations
--   spares     the slots that it needs
--   of_service it suits an application, and hits the services that have this: a leader that `fails_over`, or `disks`
--
-- The conditions `takeover` and `quorum` say that the target promises service without its leader, and no write without
-- a quorum. classics.lua defines these.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local faults = core.import("harness/script/draw/faults.lua")
local process, partition, network = data.calls "process", data.calls "partition", data.calls "network"
local disk, clock, all_of = data.calls "disk", data.calls "clock", data.calls().all_of
local pick, merge = Draw.pick, data.merge

local AHEAD, AT_ONCE = -0.001, 0.01 -- seconds: just before the situation, and the length of a crash without a pause

local function strikes(...) return { actor = "leader", strikes = { ... } } end
local function outage_by(fault)
  return function(x) return { { strikes = { { fault = fault(x.leader), lasts = x.outage } } } } end
end
local function absence(x) return Draw.either(partition.one, not x.d.forgets and process.kill)("there") end

local function times(count, make)
  local list = {}
  for i = 1, count do list[i] = make(i) end
  return list
end

-- A fault that goes on during the later episodes, or to the end.
local function from_now_on(fault) return { look = false, strikes = { { fault = fault, lasts = 86400 } } } end

-- Each life of the actor is a little longer than the one before, so it gets one step further with its snapshot. Slow
-- links and syncs make each step last for about that long.
local function crashes_while_catching_up(x)
  local crash, at = faults.crash(x.d), 0
  local list = times(8, function(life)
    at = at + x:T(0.3 * (life + uniform(0, 0.5)))
    return { fault = crash("there"), at = data.rounded(at), lasts = AT_ONCE }
  end)
  local slow = network.delay { nodes = "there", by = x:T(0.05) }
  if x.d:may_use "stall" and x.d:holds "known_bugs fuse" then
    slow = all_of(slow, disk.stall("there", { by = x:T(0.2) }))
  end
  return { { fault = slow, lasts = data.rounded(at + x:T(2)) }, table.unpack(list) }
end

--| @term classic [scenarios/set-keys]
--| With `--set classic=kill_leader,power_loss`, every [generated scenario](hunts.md#classic-experiments) is one of
--| these classic experiments. `any` stands for all that suit the target, `-NAME` excludes one, and `none` all.
--|
--| - `kill_leader`, `pause_leader`: the leader is killed or paused for longer than the failover. The others must serve.
--| - `power_loss`: all nodes lose power under load, several times.
--| - `cut_leader`: the leader is cut off for longer than the failover. The others must serve, and its side must
--|   acknowledge no write. If nothing replaces the leader, only the latter is checked.
--| - `lagging_quorum`: a follower misses many writes, and returns just as the leader is lost. Only a quorum is left,
--|   which must serve.
--| - `slow_syncs`: syncs are slow when all nodes lose power, and the leader comes back last.
--| - `snapshot`: a follower misses many writes and deletes, and restarts again and again while it catches up.
--| - `kill_followers`: the followers die, and the leader must acknowledge no write. Then they return without it.
--| - `full_disks`: the disks fill up, and the nodes may restart. They must work again once there is room.
--| - `failing_disks`: writes or syncs fail, and the nodes lose power.
--| - `succession`: one leader after another is cut off, and returns just after the next has been elected.
--| - `join`: a node restarts again and again while it joins. Then the leader leaves the cluster.
--| - `missed_change`: a follower misses a membership change. Then a leader that is cut off is asked for another.
--| - `failed_transfer`: the leader hands over to a node that has just been cut off. The others must serve.
--| - `clock_back`: the leader is cut off, and its wall clock is set back. It must not answer reads with old values.
--| - `new_voter`: a learner of a third-party system restarts and is promoted. The leader is killed at once, and the
--|   others must serve.
--| - `leases`: the leader changes while leases or locks have most of their time left.
--| - `crash_in_upkeep`: a node of a third-party system crashes during a maintenance task, each time at another step.
--| - `races`: the threads of a third-party system are preempted. Each leader is cut off while its predecessor catches
--|   up.
--|
--| Half of these runs end with a crash of all nodes, so that the final reads come from what the disks have.
--|
--| An application gets `power_loss` for all services at once. It gets the three experiments on leaders for each service
--| that has three or more nodes, reports its leader, and declares `failover`.
return {
  { name = "kill_leader", needs = "takeover", uses = "kill", lasts = 0, outlasts = true,
    checks = { serves = true, elects = true }, of_service = "fails_over", make = outage_by(process.kill) },

  { name = "power_loss", needs = "durable", uses = "power", lasts = 15, of_service = "disks", make = function(x)
    local fault = disk.power_loss(x.all, { keep = pick(0, 0, 0.3), tear = pick(0, 0.5) })
    return merge(times(3, function() return { strikes = { { fault = fault, lasts = x:T(0.1) } } } end),
      { rest = { x:T(1), x:T(2.5) } })
  end },

  { name = "cut_leader", needs = "links takeover", uses = "cut", lasts = 0, outlasts = true, pinned = "side",
    load = "writes", checks = { serves = true, elects = true, refuses = true }, of_service = "fails_over",
    make = outage_by(partition.isolate) },
  { name = "cut_leader", needs = "links quorum no_takeover", uses = "cut", lasts = 6, pinned = "side", load = "writes",
    checks = { refuses = true },
    make = function(x) return { strikes { fault = partition.isolate("there"), lasts = x:T(6) } } end },

  -- The new leader has to bring the follower up to date before it can commit anything. Slow links prolong that time,
  -- and after a restart it does not even know what was committed.
  { name = "lagging_quorum", needs = "links takeover", uses = "cut kill delay", lasts = 11, outlasts = true,
    recovers = true, checks = { serves = true }, make = function(x)
      local list = times(math.max(x.spare, 1), function(i)
        return { on = i == 1 and "leader" or "bystander", fault = process.kill("there"), at = AHEAD,
          lasts = data.rounded(x:T(6) + x.outage) }
      end)
      list[#list + 1] = { fault = network.delay { by = x:T(0.1) }, lasts = x:T(6) }
      if not x.d.forgets and chance(2 / 3) then
        list[#list + 1] = { fault = process.kill("others"), at = AHEAD, lasts = AT_ONCE }
      end
      return { { situation = "catch_up", absence = absence(x), away = x:T(3, 5), strikes = list } }
    end },

  -- A node that acknowledges before its sync has ended loses that write, but the leader could hide the loss. The second
  -- round tears the writes instead.
  { name = "slow_syncs", needs = "known_bugs durable", uses = "power stall", lasts = 20, load = "sectors",
    make = function(x)
      local stall = disk.stall(x.nodes > 1 and pick("all", "others") or "all", { by = x:T(0.3, 1) })
      return times(2, function(round)
        local writes, at = round == 1 and { keep = 0, tear = 0 } or { keep = 0.3, tear = 0.7 }, x:T(uniform(0.2, 0.8))
        return strikes({ fault = stall, lasts = data.rounded(at + AT_ONCE) },
          { fault = disk.power_loss("there", writes), at = at, lasts = x:T(5) },
          x.nodes > 1 and { fault = disk.power_loss("others", writes), at = at, lasts = AT_ONCE } or nil)
      end)
    end },

  -- A paused leader learns nothing until it answers the requests that have waited for it.
  { name = "pause_leader", needs = "known_bugs takeover", uses = "pause", lasts = 0, outlasts = true, pinned = true,
    checks = { serves = true, elects = true }, of_service = "fails_over", make = outage_by(process.pause) },

  { name = "snapshot", needs = "links durable", uses = "cut kill delay", lasts = 20, load = "snapshots",
    make = function(x)
      return { { situation = "catch_up", absence = absence(x), away = x:T(6), strikes = crashes_while_catching_up(x) } }
    end },

  { name = "kill_followers", needs = "links quorum durable", uses = "kill", lasts = 12, pinned = true, load = "writes",
    checks = { refuses = true }, make = function(x)
      return { strikes({ fault = process.kill("others"), lasts = x:T(6.01) },
        { fault = absence(x), at = x:T(6), lasts = x:T(6) }) }
    end },

  -- Space that was reserved hides a full disk, but a node mostly needs new space when it starts.
  { name = "full_disks", needs = "known_bugs durable syncs fuse", uses = "disk kill", lasts = 7, make = function(x)
    return { strikes({ fault = disk.full("all", { bytes = pick(1, 300) }), lasts = x:T(5) },
      chance(0.5) and { fault = process.kill("all"), at = x:T(3), lasts = AT_ONCE } or nil) }
  end },

  -- A power loss follows the errors at once for a node that ignores them, or that tries again. Another comes later, for
  -- a node that exits, and then trusts what it can read.
  { name = "failing_disks", needs = "known_bugs durable", uses = "disk power", lasts = 28, load = "sectors",
    make = function(x)
      local function round(errors, length, wait)
        return strikes({ fault = disk.error("all", errors), lasts = x:T(length) },
          { fault = disk.power_loss("all", { keep = 0, tear = 0 }), at = x:T(length + wait), lasts = AT_ONCE })
      end
      local list = times(3, function() return round({ sync = 0.3 }, 0.4, 0) end) -- before a snapshot can repair it
      list[4], list[5] = round({ sync = 1 }, 2, 6), round({ sync = 0, write = pick(1, 0.3) }, 2, 0)
      return shuffle(list)
    end },

  -- Each leader is cut off with entries that only it has, and returns when its successor has hardly begun. This is the
  -- pattern of figure 8 in Ongaro and Ousterhout's paper on Raft.
  { name = "succession", needs = "links takeover known_leader", uses = "cut delay", lasts = 36, pinned = true,
    make = function(x)
      local list = times(16, function(i)
        return { situation = "new_leader", away = { 0, x:T(0.03, 0.1, 0.5) }, look = i % 4 == 0 }
      end)
      return { rest = 0, from_now_on(network.delay { by = x:T(0.03, 0.06) }), table.unpack(list) }
    end },

  { name = "join", needs = "links durable changeable", uses = "members kill delay", lasts = 24, spares = 1,
    load = "snapshots", make = function(x)
      return { rest = x:T(3), { situation = "join", strikes = crashes_while_catching_up(x) },
        { situation = "removal", actor = "leader" } }
    end },

  -- The removals reach no other node, so their leader must take them back: under load perhaps with a snapshot, and
  -- without load by truncating its log. Then that node should lead again.
  { name = "missed_change", needs = "links takeover changeable", uses = "members cut", lasts = 36, spares = 1,
    load = "snapshots", make = function(x)
      local function cut(role, timeouts)
        return { { on = role, fault = partition.isolate("there"), at = AHEAD, lasts = x:T(timeouts) } }
      end
      return { { situation = "join", strikes = cut("bystander", 8) },
        { situation = "removal", strikes = cut("leader", 5) },
        { situation = "removal", strikes = cut("leader", 5), idle = true },
        supports "transfer" and { situation = "transfer", actor = "same" } or { situation = "new_leader" } }
    end },

  { name = "failed_transfer", needs = "links takeover transfer", uses = "cut", lasts = 0, outlasts = true,
    checks = { serves = true }, make = function(x)
      return { { situation = "transfer", strikes = { { fault = partition.isolate("there"), at = AHEAD,
        lasts = x.outage } } } }
    end },

  -- A read is stale only if the successor is elected before the leader steps down, which takes several attempts.
  { name = "clock_back", needs = "links takeover wall_clocks", uses = "cut clock", lasts = 26, pinned = "side",
    load = "reads", make = function(x)
      local fault = all_of(partition.isolate("there"), clock.skew("there", { offset = -60 }))
      return times(5, function() return strikes { fault = fault, lasts = x:T(3) } end)
    end },

  -- Slow links keep the new voter behind, so it may not know yet that it has a vote. Four voters need that vote.
  { name = "new_voter", needs = "links takeover changeable promotes", uses = "members kill delay", lasts = 24,
    spares = 1,
    outlasts = true, recovers = true, checks = { serves = true }, make = function(x)
      return { { situation = "learner" },
        { situation = "restart", actor = "same", absence = process.kill("there"), away = AT_ONCE },
        { situation = "promotion", strikes = {
          { fault = network.delay { nodes = "there", by = x:T(0.02, 0.2) }, lasts = x:T(2) },
          { on = "leader", when = "done", fault = process.kill("there"), lasts = x.outage } } } }
    end },

  { name = "leases", needs = "takeover", uses = "cut kill", lasts = 20, leases = true, make = function(x)
    return { strikes({ fault = absence(x), lasts = x:T(4, 6) }), { strikes = {}, look = false }, rest = x:T(6) }
  end },

  -- A node may clean up after it has answered, so a crash can also come after the end of the task.
  { name = "crash_in_upkeep", needs = "known_bugs durable syncs fuse maintains", uses = "kill stall", lasts = 40,
    load = "snapshots", make = function(x)
      local steps = { "after rename", "after unlink", "before rename", "before sync 2", "after unlink 2",
        "after sync 3",
        "after rename 2", "done" }
      local task, actor = choose(x.d:tasks()), pick("leader", "follower")
      return times(#steps, function(i)
        local crash = x.d:may_use "power" and chance(0.5) and disk.power_loss("there", { keep = 0.6, tear = 0 })
        local strike = supports "io_steps" and { when = steps[i] } or { at = x:T(0.03 * i) }
        return { situation = "task", task = task, actor = i == 1 and actor or "same",
          strikes = { merge(strike, { fault = crash or process.kill("there"), lasts = AT_ONCE }) } }
      end)
    end },

  -- Races are likely when a leader steps down: one thread stops others that still send entries or a snapshot.
  { name = "races", needs = "third_party preempt links takeover", uses = "preempt cut", lasts = 24, load = "snapshots",
    make = function(x)
      local list = times(5, function(i) return { situation = "new_leader", away = x:T(2), look = i == 5 } end)
      return { rest = { 0, x:T(0.3, 0.8) }, from_now_on(process.preempt("all", { up_to = pick(0.003, 0.02) })),
        table.unpack(list) }
    end },
}
