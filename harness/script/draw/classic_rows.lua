-- The classic experiments: what an expert tries first. classics.lua says which seeds get them. draw.lua explains the
-- fields that all rows have. These are for experiments:
--   lasts      the most election timeouts that a form takes, apart from the word `outage`
--   outlasts   the form waits for `outage`, which is longer than the system may take to serve again
--   recovers   that limit includes the recovery from an earlier fault
--   checks     what judges it, beside the check of the workload: `serves`, `elects` and `refuses`
--   pinned     the client setting of that name
--   leases     it needs a workload with leases, and any other row one without
--   deletes    its workload has many keys, and deletes some
--   spares     the slots that it needs
--   of_service it suits an application, and hits the services that have this: a leader that `fails_over`, or `disks`
--
-- The conditions `takeover` and `quorum` say that the target promises service without its leader, and no write without
-- a quorum.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local code, either, T, word = text.code, text.either, text.timeouts, text.word
local leader, outage, lost_beside_leader = word "leader", word "outage", word "lost_beside_leader"

local function disk(piece) return text.tagged("undeclared_disk", text.tagged("writes", piece)) end
local power_loss = disk(text.tagged("power", "disk.power_loss"))

-- A transfer may take a millisecond or an election timeout.
local soon = code("uniform(0, choose { %s, %s, %s })", T(0.03), T(0.2), T(1))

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
--| - `snapshot`: a follower misses many writes and deletes, and restarts while it catches up.
--| - `kill_followers`: the followers die, and the leader must acknowledge no write. Then they return without it.
--| - `full_disks`: the disks fill up, and the nodes restart.
--| - `failing_disks`: writes or syncs fail, and the nodes lose power.
--| - `join`: a node restarts while it joins. Then the leader leaves the cluster.
--| - `clock_back`: the leader is cut off, and its wall clock is set back. It must not answer reads with old values.
--| - `leases`: the leader changes while leases or locks have most of their time left.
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
    checks = { serves = true, elects = true, refuses = true }, of_service = "fails_over", forms = {
    outage_by(code("partition.isolate(%s)", leader)) } },
  { name = "cut_leader", needs = "links quorum no_takeover", uses = "cut", lasts = 6, pinned = "side",
    checks = { refuses = true }, forms = { code("cluster:during(partition.isolate(%s), %s)", leader, T(6)) } },
  { name = "lagging_quorum", needs = "links takeover", uses = "cut kill", lasts = 5, outlasts = true, recovers = true,
    checks = { serves = true }, forms = { code([[local leader = cluster:pick(%s)[1]
        local others = shuffle(cluster:without(leader))
        local absence = cluster:start(%s(table.remove(others)))
        sleep(%s)
        local loss = cluster:start(process.kill { leader, table.unpack(others, 1, %s) })
        cluster:stop(absence)
        sleep(%s)
        cluster:stop(loss)]], leader, word "absent", T(3, 5), lost_beside_leader, outage) } },
  -- A node that acknowledges before its sync has ended loses that write. The leader could hide the loss.
  { name = "slow_syncs", needs = "known_bugs durable", uses = "power stall", lasts = 20, forms = {
    code([[for _ = 1, 2 do
          local leader = cluster:pick(%s)[1]
          local stall = cluster:start(%s(%s, { by = %s }))
          sleep(uniform(%s, %s))
          local late = cluster:start(%s(leader, { keep = 0, tear = 0 }))
          if cluster.size > 1 then cluster:during(%s(cluster:without(leader), { keep = 0, tear = 0 }), 0.01) end
          cluster:stop(stall)
          sleep(%s)
          cluster:stop(late)
          sleep(%s)
        end]], leader, disk "disk.stall", word "stalled", T(0.3, 1), T(0.2), T(0.8), power_loss, power_loss, T(5),
      T(3)) } },
  -- A paused leader learns nothing until it answers the requests that have waited for it.
  { name = "pause_leader", needs = "known_bugs takeover", uses = "pause", lasts = 0, outlasts = true, pinned = true,
    checks = { serves = true, elects = true }, of_service = "fails_over", forms = {
    outage_by(code("process.pause(%s)", leader)) } },
  { name = "snapshot", needs = "links durable", uses = "cut kill", lasts = 18, deletes = true, forms = {
    code([[for _ = 1, 2 do
          local behind = choose(cluster:without(cluster:pick(%s)))
          cluster:during(%s(behind), uniform(%s, %s))
          for _ = 1, 3 do
            sleep(%s)
            cluster:during(%s(behind), 0.01)
          end
          sleep(%s)
        end]], leader, word "absent", T(2), T(4), soon, word "crash", T(2)) } },
  { name = "kill_followers", needs = "links quorum durable", uses = "kill", lasts = 12, pinned = true,
    checks = { refuses = true }, forms = { code([[local leader = cluster:pick(%s)
        local deaths = cluster:start(process.kill(cluster:without(leader)))
        sleep(%s)
        local absence = cluster:start(%s(leader))
        cluster:stop(deaths)
        sleep(%s)
        cluster:stop(absence)]], leader, T(6), word "absent", T(6)) } },
  -- Space that was reserved hides a full disk, but a node mostly needs new space when it starts.
  { name = "full_disks", needs = "known_bugs durable syncs fuse", uses = "disk kill", lasts = 7, forms = {
    code([[local full = cluster:start(%s("all", { bytes = %s }))
        sleep(%s)
        cluster:during(process.kill("all"), 0.01)
        sleep(%s)
        cluster:stop(full)
        sleep(%s)]], disk "disk.full", either(1, 2000), T(3), T(2), T(2)) } },
  -- One power loss follows the errors at once, for a node that ignores them. The other comes later, for a node that
  -- exits, and then trusts what it can read.
  { name = "failing_disks", needs = "known_bugs durable", uses = "disk power", lasts = 20, forms = {
    code([[local pauses = shuffle { 0, %s }
        for i, errors in ipairs(shuffle { { sync = %s }, { sync = 0, write = %s } }) do
          cluster:during(%s("all", errors), %s)
          sleep(pauses[i])
          cluster:during(%s("all", { keep = 0, tear = 0 }), 0.01)
          sleep(%s)
        end]], T(6), either(1, 1, 0.5), either(1, 0.3), disk "disk.error", T(1, 2), power_loss, T(5)) } },
  { name = "join", needs = "links durable changes", uses = "members kill", lasts = 16, spares = 1, deletes = true,
    forms = { code([[local new = cluster:members().vacant[1]
        spawn(function(own)
          if own:change { add = { new } } ~= "done" then return end
          sleep(%s)
          own:remove(%s)
        end)
        for _ = 1, 400 do
          if cluster:status(new).up then break end
          sleep(%s)
        end
        for _ = 1, cluster:status(new).up and 2 or 0 do
          sleep(%s)
          cluster:during(%s(new), 0.01)
        end]], T(3), leader, T(0.02), soon, word "crash") } },
  { name = "clock_back", needs = "links takeover wall_clocks", uses = "cut clock", lasts = 8, pinned = "side", forms = {
    code("cluster:during(all_of(partition.isolate(%s), clock.skew(%s, { offset = -60 })), %s)", leader, leader,
      T(8)) } },
  { name = "leases", needs = "takeover", uses = "cut kill", lasts = 20, leases = true, forms = {
    code("cluster:during(%s(%s), %s)", word "absent", leader, T(4, 6)) } },
}
