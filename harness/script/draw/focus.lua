-- Draws the runs of a bundled protocol that focus on one duty. Most runs ask only that the cluster recovers in the end,
-- and a timeout repairs nearly anything: a failed transfer, a forgotten answer, a snapshot that starts again. Here,
-- nothing else goes wrong, so the check can ask for more. Other rows keep up a condition that random faults seldom
-- reach. overload.lua picks their seeds.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local code, either, pick = text.code, text.either, text.pick

-- A round trip takes 10 ms, and a heartbeat comes every 50 of them. So a step that waits for a timer is obvious. A
-- leader is elected within the first 20 s.
local function calm(nodes, fields)
  return code([[
  nodes = %s, network = { latency = 0.005 }, client = { timeout = 30, try_timeout = 2 },
  cluster = { election_timeout = 4, heartbeat = 0.5, reads = %s, snapshot_entries = %s, costs = %s },
%s]], nodes, either('"index"', '"lease"', '"log"'), either(8, 500), either('"none"', '"measured"'), fields)
end

local function without_faults()
  return calm(either(1, 2, 3, 4, 5, 5, 15), code([[
  time = 40, workload = register { clients = 8, rate = %s, keys = 50 },
  checks = { linearizable(), success { from = 20 }, latency { p90 = 0.15, from = 20 }, stable_leader { quiet = 20 } },
]], either(4, 10)))
end

local function transfers()
  return calm(either(2, 3, 4, 5), [[
  time = 36, workload = register { clients = 8, rate = 10, keys = 4 },
  nemesis = function(cluster)
    sleep(20)
    for _ = 1, 8 do
      local successor = choose(cluster:followers())
      cluster:transfer(successor)
      expect("a transfer needs no election timeout", function() return cluster:leader() == successor end, 2)
      sleep(uniform(0.6, 1.6))
    end
  end,
  checks = { linearizable(), latency { max = 3, from = 20 } },
]])
end

local function membership_changes()
  -- The parameter lets a hunt suggest --set members=false for a failure of this run.
  if not param("members", true) then error("--set focus=changes and --set members=false exclude each other", 0) end
  return calm(either(2, 3, 4), [[
  spares = 3, time = 120, workload = register { clients = 8, rate = 3, keys = 4 },
  nemesis = function(cluster)
    local function completes(change)
      local began = now()
      expect("a change needs no election timeout", cluster:change(change) == "done" and now() - began < 3.9)
      sleep(1)
    end
    sleep(20)
    local vacant = cluster:members().vacant
    completes { add = vacant[1] }
    completes { add = vacant[2], remove = choose { "leader", "follower" } }
    completes { remove = choose { "leader", "follower" }, keep_running = chance(0.5) }

    local cut = cluster:start(partition.isolate(vacant[3]))
    expect("the leader gives up on a new node that it cannot reach",
      cluster:change { add = vacant[3], timeout = 80 } == "given up")
    cluster:stop(cut)
  end,
]])
end

-- Every step is one that an operator may take, and each must work whatever came before. The restarts make the nodes
-- find the members in their snapshots, and the transfers give the lead to nodes that have had other roles.
local function membership_walk()
  if not param("members", true) then error("--set focus=walk and --set members=false exclude each other", 0) end
  return code([[
  nodes = %s, spares = 2, time = 90, client = { timeout = 10, try_timeout = 0.5 },
  cluster = { election_timeout = 0.5, heartbeat = 0.2, snapshot_entries = %s },
  workload = register { clients = 4, rate = %s, keys = 4 },
  nemesis = function(cluster)
    local function completes(change)
      change.keep_running = chance(0.5)
      expect("each change of a healthy cluster completes", cluster:change(change) == "done")
    end
    local function lead(node)
      for _ = 1, 5 do
        if cluster:leader() == node then return end
        cluster:transfer(node)
        sleep(0.6)
      end
    end
    while now() < 75 do
      expect("a healthy cluster has a leader", function() return cluster:leader() ~= nil end, 10)
      local m, step = cluster:members(), random(8)
      local voter = choose(m.voters)
      for _, node in ipairs(m.voters) do
        if node == cluster:leader() and chance(0.5) then voter = node end
      end
      local newcomer = choose { m.learners[1] or m.vacant[1] or false, m.vacant[1] or m.learners[1] or false }
      if step == 1 and #m.voters > 1 then
        completes { learners = voter }
      elseif step == 2 and #m.voters > 1 then
        completes { remove = voter }
      elseif step == 3 and newcomer then
        completes { add = newcomer, remove = voter }
      elseif step <= 5 and newcomer then
        completes { add = newcomer }
        if chance(0.5) then lead(newcomer) end
      elseif step == 6 then
        lead(choose(m.voters))
      end
      if chance(0.4) then cluster:during(choose { process.kill("all"), process.kill("random") }, 0.05) end
    end
  end,
]], either(1, 2, 3), either(1, 2, 5, 500), either(2, 10))
end

-- A snapshot has many chunks, each takes a round trip, and the others take several new snapshots meanwhile.
local function catch_up_under_load()
  return code([[
  nodes = %s, time = 22, network = { latency = 0.001 }, client = { timeout = 5, try_timeout = 0.5 },
  cluster = { election_timeout = 0.5, heartbeat = 0.1, snapshot_entries = %s, message_bytes = 2048, log_entries = %s },
  workload = register { clients = 10, rate = 50, keys = 300, mix = { write = 1 }, value_bytes = 1800 },
  nemesis = function(cluster)
    sleep(3)
    local node = cluster:pick("follower")[1]
    cluster:during(%s(node), 6)
    local goal = cluster:status(cluster:without(node)[1]).applied_index + 100
    cluster:start(network.delay { nodes = node, by = 0.05, jitter = 0 })
    expect("a distant node catches up under load",
      function() return (cluster:status(node).applied_index or 0) >= goal end, 12)
  end,
]], either(4, 4, 5), either(8, 20), either(256, 256, 8192), either("process.kill", "partition.isolate"))
end

-- The payloads go round the memory of the log, and fill it while a quorum is missing. Most values of `register` would
-- be far below its `value_bytes`.
local function large_values()
  return code([[
  nodes = %s, time = 7, client = { timeout = 3, try_timeout = 0.6 },
  cluster = { snapshot_entries = %s, segment_bytes = %s },
  workload = generator { clients = %s, gen.rate(50, function()
    local key, value = "k" .. random(6), random(1 << 30) .. ("x"):rep(random(5000, 15000))
    return chance(0.1) and { f = "read", key = key } or { f = "write", key = key, value = value }
  end) },
  nemesis = anything { faults = { "kill", "cut", "pause", "loss" } },
]], either(3, 3, 4, 5), either(20, 2000, 2000), either(1 << 17, 8 << 20), either(10, 100))
end

-- Messages are lost, or later than an election timeout, so that elections and recoveries compete. Then as many nodes
-- as the cluster tolerates go down, and only some kinds of their last messages arrive. The others must finish what
-- these have begun, in half of the rounds after a restart.
local function competition()
  local nodes = pick(3, 5, 5, 5, 5, 7)
  local _, outside_quorum = core.byzantine_max(nodes)
  return code([[
  nodes = %s, time = 33, client = { timeout = 2, try_timeout = 0.3 },
  cluster = { election_timeout = 0.15, heartbeat = 0.05, snapshot_entries = %s, log_entries = 1024 },
  workload = register { clients = 30, rate = %s, keys = %s },
  nemesis = function(cluster)
    for _ = 1, 3 do
      sleep(1)
      local doomed = { table.unpack(shuffle(cluster:without {}), 1, %s) }
      local noise = cluster:start(all_of(network.loss { p = %s }, network.late { p = %s, by = { 0.05, 0.5 } }))
      for _ = 1, choose { 0, 2, 4 } do
        cluster:during(choose { partition.halves(), partition.ring(), partition.bridge(), partition.one("random"),
          process.kill("random") }, uniform(0.1, 0.8))
      end
      local losses = {}
      for _, name in ipairs(MESSAGES) do
        local to = choose { "all", "all", "majority" }
        if chance(0.4) then losses[#losses + 1] = network.loss { p = 1, message = name, from = doomed, to = to } end
      end
      cluster:during(all_of(network.loss { p = 0.1 }, table.unpack(losses)), uniform(0.1, 0.6))

      local deaths = cluster:start(process.kill(doomed))
      if chance(0.5) then cluster:during(process.kill("all"), 0.01) end
      sleep(choose { 0, 1 })
      cluster:stop(noise)
      sleep(7)
      cluster:stop(deaths)
    end
  end,
  checks = { linearizable(), majority_serves { within = 6 }, catches_up { within = 6 } },
]], nodes, either(4, 20, 200), either(10, 20), either(1, 2, 4), outside_quorum, either(0.1, 0.3), either(0.1, 0.3)),
    "local MESSAGES = message_names()\n"
end

local function all_steps()
  return code([[
  nodes = 3, time = 8, client = { timeout = 30, try_timeout = 0.1 },
  cluster = { snapshot_entries = %s, snapshot_bytes = %s, reads = %s },
  workload = generator { clients = 1, ordered = true, recipes = { transact = transact },
    gen.rate(50, draw_transaction) },
  nemesis = {
    every { fault = process.restart("leader"), min = 1, max = 3 },
    every { fault = network.loss { p = 0.2, clients = "only" }, min = 1, max = 2, duration = 0.5 },
  },
  checks = { check("the store follows its model", follows_the_model) },
]], either(8, 50), either(64, 1 << 20), either('"index"', '"log"')),
    core.import("harness/script/draw/store_model.lua").text
end

--| @term focus [scenarios/set-keys]
--| With `--set focus=calm,transfers`, every [generated scenario](hunts.md#focused-runs) is one of these focused runs
--| of a bundled protocol. `none` turns them off.
--|
--| By default, two seeds in 11 take the kinds that suit the protocol in turn, from seed 47 on:
--|
--| - `calm`: there are no faults. Every operation must succeed, nine in ten within 15 round trips, and the leader must
--|   stay. A heartbeat comes only every 50 round trips, so an answer that waits for a timer is too late.
--| - `competition`: messages are lost or late. Then a minority goes down, and only some kinds of its last messages
--|   arrive. The others must serve and catch up within 40 election timeouts. This kind has three turns.
--| - `steps`: one client sends random [transactions](workloads.md#steps-of-a-transaction) while leaders restart and
--|   answers are lost. Each must get the answer that a model of the store predicts.
--| - `transfers`: each leadership transfer in a healthy cluster must end within half an election timeout.
--| - `changes`: each membership change in a healthy cluster must end within an election timeout. The leader must give
--|   up on a new node that it cannot reach.
--| - `walk`: dozens of membership changes of all kinds follow each other, between transfers and restarts. Each must
--|   complete.
--| - `catch_up`: a distant node needs a snapshot of many chunks, and must catch up while the load goes on.
--| - `large`: large values go round the memory of the log, under a few faults.
--|
--| These runs have fixed settings, so a hunt with any other `--set` leaves them out.
return {
  { name = "calm", write = without_faults },
  { name = "competition", write = competition, weight = 3, needs = "durable", uses = "loss late cut kill" },
  { name = "steps", write = all_steps, needs = "order durable", uses = "kill clients" },
  { name = "transfers", write = transfers, needs = "transfer", uses = "transfer" },
  { name = "changes", write = membership_changes, needs = "membership", uses = "members cut" },
  { name = "walk", write = membership_walk, needs = "membership", uses = "members kill transfer" },
  { name = "catch_up", write = catch_up_under_load, uses = "kill cut delay" },
  { name = "large", write = large_values },
}
