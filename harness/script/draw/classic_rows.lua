-- The classic experiments: what an expert tries first. classics.lua says which seeds get them. draw.lua explains the
-- fields that all rows have. These are for experiments:
--   lasts      the most election timeouts that a form takes, apart from the word `outage`
--   outlasts   the form waits for `outage`, which is longer than the system may take to serve again
--   recovers   that limit includes the recovery from an earlier fault
--   checks     what judges it, beside the check of the workload: `serves`, `elects` and `refuses`
--   pinned     the client setting of that name
--   leases     it needs a workload with leases, and any other row one without
--   load       a name in the table `loads` of classics.lua, if it needs more than the usual operations
--   spares     the slots that it needs
--   of_service it suits an application, and hits the services that have this: a leader that `fails_over`, or `disks`
--
-- The conditions `takeover` and `quorum` say that the target promises service without its leader, and no write without
-- a quorum. classics.lua defines these and the words.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local code, either, T, word = text.code, text.either, text.timeouts, text.word
local leader, outage, absent = word "leader", word "outage", word "absent"

local function disk(piece) return text.tagged("undeclared_disk", text.tagged("writes", piece)) end
local power_loss, stall = disk(text.tagged("power", "disk.power_loss")), disk "disk.stall"

-- Each life of `node` is a little longer than the one before, so it gets one step further with its snapshot. Slow links
-- and syncs make each step last for about that long.
local crashes_while_catching_up = code([[local slow = cluster:start(all_of(network.delay { nodes = node, by = %s }%s))
        for life = 1, 8 do
          sleep((life + uniform(0, 0.5)) * %s)
          cluster:during(%s(node), 0.01)
        end
        sleep(%s)
        cluster:stop(slow)]], T(0.05), word "slow_syncs_of_node", T(0.3), word "crash", T(2))

-- A form is the body of a function of the cluster.
local function outage_by(fault) return code("cluster:during(%s, %s)", fault, outage) end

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
--| - `crash_in_upkeep`: a node of a third-party system crashes during a maintenance task, each time a little later.
--| - `races`: the threads of a third-party system are preempted. Each leader is cut off while its predecessor catches
--|   up.
--|
--| Half of these runs end with a crash of all nodes, so that the final reads come from what the disks have.
--|
--| An application gets `power_loss` for all services at once. It gets the three experiments on leaders for each service
--| that has three or more nodes, reports its leader, and declares `failover`.
return {
  { name = "kill_leader", needs = "takeover", uses = "kill", lasts = 0, outlasts = true,
    checks = { serves = true, elects = true }, of_service = "fails_over", forms = {
    outage_by(code("process.kill(%s)", leader)) } },

  { name = "power_loss", needs = "durable", uses = "power", lasts = 15, of_service = "disks", forms = {
    code([[for _ = 1, 3 do
          cluster:during(%s(%s, { keep = %s, tear = %s }), %s)
          sleep(uniform(%s, %s))
        end]], power_loss, word "all", either(0, 0, 0.3), either(0, 0.5), T(0.1), T(3), T(4.5)) } },

  { name = "cut_leader", needs = "links takeover", uses = "cut", lasts = 0, outlasts = true, pinned = "side",
    load = "writes", checks = { serves = true, elects = true, refuses = true }, of_service = "fails_over", forms = {
    outage_by(code("partition.isolate(%s)", leader)) } },
  { name = "cut_leader", needs = "links quorum no_takeover", uses = "cut", lasts = 6, pinned = "side", load = "writes",
    checks = { refuses = true }, forms = { code("cluster:during(partition.isolate(%s), %s)", leader, T(6)) } },

  -- The new leader has to bring the follower up to date before it can commit anything. Slow links prolong that time,
  -- and after a restart it does not even know what was committed.
  { name = "lagging_quorum", needs = "links takeover", uses = "cut kill delay", lasts = 11, outlasts = true,
    recovers = true, checks = { serves = true }, forms = { code([[local leader = cluster:pick(%s)[1]
        local others = shuffle(cluster:without(leader))
        local absence = cluster:start(%s(table.remove(others)))
        sleep(%s)
        local loss = cluster:start(process.kill { leader, table.unpack(others, 1, %s) })%s
        cluster:stop(absence)
        cluster:during(network.delay { by = %s }, %s)
        sleep(%s)
        cluster:stop(loss)]], leader, absent, T(3, 5), word "lost_beside_leader", word "restart_others", T(0.1), T(6),
      outage) } },

  -- A node that acknowledges before its sync has ended loses that write, but the leader could hide the loss. The second
  -- round tears the writes instead.
  { name = "slow_syncs", needs = "known_bugs durable", uses = "power stall", lasts = 20, load = "sectors", forms = {
    code([[for _, writes in ipairs { { keep = 0, tear = 0 }, { keep = 0.3, tear = 0.7 } } do
          local leader = cluster:pick(%s)[1]
          local stall = cluster:start(%s(%s, { by = %s }))
          sleep(uniform(%s, %s))
          local late = cluster:start(%s(leader, writes))
          if cluster.size > 1 then cluster:during(%s(cluster:without(leader), writes), 0.01) end
          cluster:stop(stall)
          sleep(%s)
          cluster:stop(late)
          sleep(%s)
        end]], leader, stall, word "stalled", T(0.3, 1), T(0.2), T(0.8), power_loss, power_loss, T(5), T(3)) } },

  -- A paused leader learns nothing until it answers the requests that have waited for it.
  { name = "pause_leader", needs = "known_bugs takeover", uses = "pause", lasts = 0, outlasts = true, pinned = true,
    checks = { serves = true, elects = true }, of_service = "fails_over", forms = {
    outage_by(code("process.pause(%s)", leader)) } },

  { name = "snapshot", needs = "links durable", uses = "cut kill delay", lasts = 20, load = "snapshots", forms = {
    code([[local node = choose(cluster:without(cluster:pick(%s)))
        cluster:during(%s(node), %s)
        %s]], leader, absent, T(6), crashes_while_catching_up) } },

  { name = "kill_followers", needs = "links quorum durable", uses = "kill", lasts = 12, pinned = true, load = "writes",
    checks = { refuses = true }, forms = { code([[local leader = cluster:pick(%s)
        local deaths = cluster:start(process.kill(cluster:without(leader)))
        sleep(%s)
        local absence = cluster:start(%s(leader))
        cluster:stop(deaths)
        sleep(%s)
        cluster:stop(absence)]], leader, T(6), absent, T(6)) } },

  -- Space that was reserved hides a full disk, but a node mostly needs new space when it starts.
  { name = "full_disks", needs = "known_bugs durable syncs fuse", uses = "disk kill", lasts = 7, forms = {
    code([[local full = cluster:start(%s("all", { bytes = %s }))
        sleep(%s)
        cluster:during(process.kill("all"), 0.01)
        sleep(%s)
        cluster:stop(full)
        sleep(%s)]], disk "disk.full", either(1, 300), T(3), T(2), T(2)),
    code([[cluster:during(%s("all", { bytes = %s }), %s)
        sleep(%s)]], disk "disk.full", either(1, 300), T(3), T(4)) } },

  -- A power loss follows the errors at once for a node that ignores them, or that tries again. Another comes later, for
  -- a node that exits, and then trusts what it can read.
  { name = "failing_disks", needs = "known_bugs durable", uses = "disk power", lasts = 28, load = "sectors", forms = {
    code([[local rounds = { { { sync = 0.1 }, 0 }, { { sync = 1 }, %s }, { { sync = 0, write = %s }, 0 } }
        for _, round in ipairs(shuffle(rounds)) do
          cluster:during(%s("all", round[1]), %s)
          sleep(round[2])
          cluster:during(%s("all", { keep = 0, tear = 0 }), 0.01)
          sleep(%s)
        end]], T(6), either(1, 0.3), disk "disk.error", T(2), power_loss, T(5)) } },

  -- Each leader is cut off with entries that only it has, and returns when its successor has hardly begun. This is the
  -- pattern of figure 8 in Ongaro and Ousterhout's paper on Raft.
  { name = "succession", needs = "links takeover known_leader", uses = "cut delay", lasts = 36, pinned = "side",
    forms = { code([[local slow, cut = cluster:start(network.delay { by = %s })
        for _ = 1, 6 do
          local leader, earlier = cluster:pick("leader")[1], cut
          cut = cluster:start(partition.isolate(leader))
          if earlier then cluster:stop(earlier) end
          for _ = 1, 100 do
            if (cluster:leader() or leader) ~= leader then break end
            sleep(%s)
          end
          sleep(uniform(0, %s))
        end
        cluster:stop(cut)
        cluster:stop(slow)]], T(0.03, 0.06), T(0.06), T(0.5, 1)) } },

  { name = "join", needs = "links durable changes", uses = "members kill delay", lasts = 24, spares = 1,
    load = "snapshots", forms = { code([[local node = cluster:members().vacant[1]
        sleep(%s)
        spawn(function(own)
          if own:change { add = { node } } ~= "done" then return end
          sleep(%s)
          own:remove(%s)
        end)
        for _ = 1, 400 do
          if cluster:status(node).up then break end
          sleep(%s)
        end
        if not cluster:status(node).up then return end
        %s]], T(3), T(10), leader, T(0.02), crashes_while_catching_up) } },

  -- The second change reaches no other node, so its leader must take it back. Then that node should lead again.
  { name = "missed_change", needs = "links takeover changes", uses = "members cut", lasts = 36, spares = 1,
    load = "snapshots", forms = { code([[local absence = cluster:start(partition.one("follower"))
        cluster:add { timeout = %s }
        sleep(%s)
        cluster:stop(absence)
        sleep(%s)
        local leader = cluster:pick(%s)[1]
        local cut = cluster:start(partition.isolate(leader))
        cluster:remove(choose(cluster:without(leader)), { via = leader, force = true, timeout = %s })
        sleep(%s)
        cluster:stop(cut)
        sleep(%s)
        if not cluster:transfer(leader) then cluster:during(partition.isolate(%s), %s) end]],
      T(10), T(5), T(4), leader, T(1), T(4), T(4), leader, T(4)) } },

  { name = "failed_transfer", needs = "links takeover transfer", uses = "cut", lasts = 0, outlasts = true,
    checks = { serves = true }, forms = { code([[local successor = cluster:pick("follower")[1]
        local cut = cluster:start(partition.isolate(successor))
        cluster:transfer(successor)
        sleep(%s)
        cluster:stop(cut)]], outage) } },

  -- A read is stale only if the successor is elected before the leader steps down, which takes several attempts.
  { name = "clock_back", needs = "links takeover wall_clocks", uses = "cut clock", lasts = 26, pinned = "side",
    load = "reads", forms = { code([[for _ = 1, 5 do
          local leader = cluster:pick(%s)
          cluster:during(all_of(partition.isolate(leader), clock.skew(leader, { offset = -60 })), %s)
          sleep(%s)
        end]], leader, T(3), T(2)) } },

  -- Slow links keep the new voter behind, so it may not know yet that it has a vote. Four voters need that vote.
  { name = "new_voter", needs = "links takeover changes promotes", uses = "members kill delay", lasts = 24, spares = 1,
    outlasts = true, recovers = true, checks = { serves = true },
    forms = { code([[local node = cluster:members().vacant[1]
        if cluster:change { learners = { node }, timeout = %s } ~= "done" then return end
        sleep(%s)
        cluster:during(process.kill(node), 0.01)
        sleep(%s)
        local slow = cluster:start(network.delay { nodes = node, by = %s })
        local outcome = cluster:change { add = { node }, timeout = %s }
        cluster:stop(slow)
        if outcome == "done" then cluster:during(process.kill(%s), %s) end]],
      T(8), T(2), T(4), T(0.02, 0.2), T(10), leader, outage) } },

  { name = "leases", needs = "takeover", uses = "cut kill", lasts = 20, leases = true, forms = {
    code("cluster:during(%s(%s), %s)", absent, leader, T(4, 6)) } },

  -- Simulated file operations take no time, so a random crash rarely falls between two of them. Slow syncs make it
  -- likely that the power fails during a sync, and the disk then keeps only a prefix of the unsynced renames and
  -- deletions. The task first runs once, to measure its duration. The crashes are spread over that time and one more
  -- sync, because a node may clean up after it has answered.
  { name = "crash_in_upkeep", needs = "known_bugs durable syncs fuse maintains", uses = "kill stall", lasts = 40,
    load = "snapshots", forms = { code([[local node, task, began = cluster:random_node(), %s, now()
        local stall = cluster:start(%s(node, { by = %s }))
        cluster:upkeep(task, node)
        local seconds = math.min(now() - began, %s) + %s
        for round = 0, 7 do
          sleep(%s)
          cluster:during(upkeep(task, node), seconds * (round + uniform(0, 1)) / 8)
          cluster:during(%s, 0.01)
        end
        cluster:stop(stall)]], word "task", stall, T(0.1), T(2), T(0.1), T(3.5), word "crash_between_names") } },

  -- Races are likely when a leader steps down: one thread stops others that still send entries or a snapshot.
  { name = "races", needs = "third_party preempt links takeover", uses = "preempt cut", lasts = 24, load = "snapshots",
    forms = { code([[local preemption = cluster:start(%s("all", { up_to = %s }))
        for _ = 1, 5 do
          cluster:during(partition.isolate(%s), %s)
          sleep(uniform(0, %s))
        end
        cluster:stop(preemption)]], text.tagged("preempt", "process.preempt"), either(0.003, 0.02), leader, T(4),
      T(0.3, 0.8)) } },
}
