-- The runs of `harrow target check`. They have one client, so a failure points to the target file, not to a race.
--
-- Two runs are shared by several steps. Both begin with the same restart, so that they can be compared. "basics" goes
-- on with the operations of the model `kv`, and "cluster" with a set, the leader, the failover and the members.
local step, failover = param("step", "serves"), param("failover", 0.0)
local lost_by = param("lost_by", "kill") -- the fault of the step "failover"
local seeks_leader, changes_members = param("seeks_leader", false), param("changes_members", false) -- for "cluster"
local idle = param("wait", 0.0) -- seconds after the start in which the system may not serve yet

local STEP_SECONDS, PATIENCE_SECONDS = 2, 60
local SET_KEY = "k9"
local RESTART_SECONDS = 4 -- check_steps.c compares the shared runs shortly before that
local SHARED_RATE, SHARED_OPERATIONS = 5, 16 -- the second is for each step; a cold JVM needs 0.05 s for each

-- A client program that crashes is started again for each operation, so a high rate would delay the report.
local rate = step == "serves" and 5 or 20

local function options(mix)
  for f in pairs(mix or {}) do
    if not supports(f) then mix[f] = nil end
  end
  return { keys = 2, clients = 1, rate = rate, mix = mix }
end

local function txn()
  return transactions { clients = 1, rate = rate, lists = not supports "txn:w" }
end

local function basic(mix)
  if supports("read") then return register(options(mix)) end
  if supports("txn") then return txn() end
  return generator { clients = 1, gen.sleep(86400) } -- harrow cannot know the arguments of other operations
end

-- In a workload with one client, every comparison would hold. Here half of them must fail.
local function comparisons()
  local ops = {}
  for _, pair in ipairs { table.pack(7, 8), table.pack(nil, 1), table.pack(nil, 9), { 1, 2 }, { 1, 3 }, { 2, 4 } } do
    ops[#ops + 1] = { f = "cas", key = "k0", value = pair }
    ops[#ops + 1] = { f = "read", key = "k0" }
  end
  return ops
end

local function cas()
  return generator { clients = 1, gen.sleep(idle), comparisons() }
end

-- Returns the operations of the steps for the model `kv`, and their final reads. Each step gets its own keys.
local function single_keys()
  local ops, final_reads = {}, {}
  local function add_step(f, keys, cycle)
    if not supports(f) then return end
    for i = 0, SHARED_OPERATIONS - 1 do
      local name = cycle[i % #cycle + 1]
      local value = name ~= "read" and name ~= "delete" and #ops + 1 or nil
      if supports(name) then ops[#ops + 1] = { f = name, key = keys[random(#keys)], value = value } end
    end
    for _, key in ipairs(keys) do final_reads[#final_reads + 1] = { f = "read", key = key } end
  end
  add_step("write", { "k1", "k2" }, { "write", "read" })
  add_step("delete", { "k3", "k4" }, { "delete", "read", "write", "read" })
  add_step("append", { "k5", "k6" }, { "read", "append" })
  add_step("add", { "k7", "k8" }, { "read", "add" })
  return gen.phases(supports "cas" and comparisons() or {}, gen.rate(rate, ops)), final_reads
end

local write_name = supports "write" and "write" or supports "enqueue" and "enqueue" or supports "send" and "send"
local last_value = 1000 -- above those of the other operations

-- The keys are those of the workloads, since a system may have to declare them.
local function next_write()
  last_value = last_value + 1
  if write_name == "send" then return { f = write_name, value = { { "send", "log1", last_value } } } end
  return { f = write_name, key = write_name == "enqueue" and "queue" or "k0", value = last_value }
end

-- It never reads, because not every system promises that its writes survive a failover.
local function writes()
  return write_name and generator { clients = 3, gen.rate(10, next_write) } or basic { read = 1 }
end

local nemesis_is_done

-- The main phase ends with the workload, so this one ends soon after the nemesis, if it can.
local function reads_during_nemesis()
  if not supports "read" then return basic { read = 1 } end
  local left = STEP_SECONDS * rate
  return generator { clients = 1, gen.rate(rate, function()
    if nemesis_is_done then left = left - 1 end
    return left > 0 and { f = "read", key = "k" .. random(2) - 1 } or nil
  end) }
end

local workloads = {
  failover = writes,
  serves = function() return basic { read = 1 } end,
  members = reads_during_nemesis,
  leader = function() return basic { read = 1 } end, -- not every system promises that writes survive the leader
  cas = cas,
  delete = function() return basic { read = 2, write = 1, delete = 1 } end,
  append = function() return append(options()) end,
  add = function() return counter(options()) end,
  ["set-add"] = function() return set(options()) end,
  txn = txn,
  enqueue = function() return queue { clients = 1, rate = rate } end,
  send = function() return log { clients = 2, rate = rate } end, -- one sends, and the other polls
  ["send-all"] = function() return log { clients = 2, rate = rate, transactional = 0.8 } end,
  tests = function() return tests {} end,
}

local services, sizes = target_facts().services, target_facts().sizes or { 3 }

-- Returns the smallest size with a majority that survives a crash, or else the largest. A node may have to join.
local function cluster_size(has_room)
  local last = math.max(#sizes - (has_room and 1 or 0), 1)
  for i = 1, last do
    if sizes[i] >= 3 or i == last then return sizes[i] end
  end
end

-- The services that a hunt may kill.
local function restartable_services()
  local found = {}
  for _, service in ipairs(services) do
    if service.supports.restarts and not (service.once or service.spared) then found[#found + 1] = service end
  end
  return found
end

-- Finds the leader of the cluster or of a list of services, and kills it. Returns the nemesis and its time.
local function leader_trial(service, size, promised_failover)
  local demand = expect -- a scenario that calls expect by its name must do so in every run
  local restarts, fails_over = service or supports("restarts"), service or supports("failover")
  local wait, suffix = 5 + 2 * promised_failover, service and " in " .. table.concat(service, ", ") or ""
  return function(cluster)
    local function leader() return cluster:leader(service) end
    demand("some node is the leader" .. suffix, function() return leader() ~= nil end, wait)
    local old = leader()
    if not (old and restarts) then return end
    cluster:kill(old)
    if promised_failover > 0 and fails_over and (size or cluster.size) >= 3 then
      demand("another node takes over" .. suffix, function() return (leader() or old) ~= old end, wait)
    end
    sleep(1)
    cluster:start_node(old)
  end, wait + (promised_failover > 0 and wait or 0) + 2
end

-- Kills a follower, or a node of each service, and starts it again. Returns the nemesis, or nil, and its time.
local function restart_trial()
  if not services then
    return function(cluster)
      sleep(1)
      local node = cluster:leader() == cluster.size and 1 or cluster.size
      cluster:kill(node)
      sleep(1)
      cluster:start_node(node)
    end, RESTART_SECONDS
  end
  local victims = restartable_services()
  return victims[1] and function(cluster)
    for _, service in ipairs(victims) do
      sleep(1)
      cluster:during(process.kill(service.nodes[#service.nodes]), 1)
    end
  end, 2 + 2 * #victims
end

-- The place is used twice, so a file that confuses its two nodes fails.
local function members_trial()
  local demand, learners, demotes = expect, supports("learners"), supports("demote")
  return function(cluster)
    local function change(what, request)
      local outcome, reason = cluster["change"](cluster, request) -- by its name, all steps would need it
      return demand(what .. " (" .. outcome .. (reason and reason ~= "" and ": " .. reason or "") .. ")",
        outcome == "done")
    end
    local new = { cluster.size + 1 }
    sleep(1)
    local _ = change("a node joins", { add = new }) and change("it leaves", { remove = new })
      and (not learners or change("a learner joins in its slot", { learners = new }))
      and change("its slot gets a voter again", { add = new })
      and (not demotes or change("that voter becomes a learner", { learners = new }))
    nemesis_is_done = true
  end
end

local ways_to_stop = { kill = process.kill, pause = process.pause, partition = partition.isolate }
local last_served = 0 -- in a shared run: the value of the latest write that has succeeded

-- A shared run only shows that steps pass. So it ends at its first doubt, and the runs of the single steps say more.
local function await(what, condition, seconds)
  local deadline = now() + seconds
  while not condition() do
    if now() >= deadline then error("waited in vain until " .. what, 0) end
    sleep(0.05)
  end
end

-- Waits until all nodes run, and have applied what any of them has.
local function await_nodes(cluster)
  local goal = 0
  for _, node in ipairs(cluster.nodes) do goal = math.max(goal, cluster:status(node).applied_index) end
  for _, node in ipairs(cluster.nodes) do
    await("all nodes have caught up", function()
      local status = cluster:status(node)
      return status.up and (status.applied_index >= goal or status.applied_index == 0)
    end, PATIENCE_SECONDS)
  end
end

-- No recovery may prolong the wait after the next fault.
local function await_calm(cluster)
  await_nodes(cluster)
  local sent = last_value
  await("a write succeeds", function() return last_served > sent and cluster:leader() end, PATIENCE_SECONDS)
  sleep(0.5)
end

-- Each fault lasts only until another node has taken over.
local function lose_leaders(cluster, names)
  for _, name in ipairs(names) do
    await_calm(cluster)
    local old, sent = cluster:leader(), last_value
    local fault = cluster:start(ways_to_stop[name](old))
    local function has_successor() return (cluster:leader() or old) ~= old and last_served > sent end
    await("another node serves", has_successor, failover)
    cluster:stop(fault)
  end
  await_calm(cluster)
end

-- Returns the nemeses of the run "cluster" after its basics, in their order.
local function later_trials()
  local trials, names = {}, supports "restarts" and { "kill", "pause", "partition" } or { "pause", "partition" }
  if failover > 0 then
    trials[1] = function(cluster) lose_leaders(cluster, names) end
  elseif seeks_leader then
    trials[1] = leader_trial(nil, nil, 0)
  end
  trials[#trials + 1] = changes_members and members_trial() or nil
  return trials
end

-- One client adds the elements 1, 2, 3 and so on, so each read has only one right answer.
local function growing_set()
  local ops = {}
  for element = 1, SHARED_OPERATIONS // 2 do
    ops[#ops + 1] = { f = "set-add", key = SET_KEY, value = element }
    ops[#ops + 1] = { f = "read", key = SET_KEY }
  end
  return gen.rate(rate, ops)
end

local function reads_whole_set(history)
  local added = 0
  for op in history:ops { key = SET_KEY } do
    if op.f ~= "read" then
      added = added + 1
    else
      local seen = {}
      for _, element in ipairs(type(op.result) == "table" and op.result or {}) do seen[element] = true end
      for element = 1, added do
        if not seen[element] or #op.result ~= added then return false, "a read of the set is wrong" end
      end
    end
  end
  return true
end

local function read_or_write()
  last_value = last_value + 1
  local f = write_name == "write" and last_value % 2 == 0 and "write" or "read"
  return { f = f, key = "k" .. random(2), value = f == "write" and last_value or nil }
end

local function write_during_nemesis() return not nemesis_is_done and next_write() or nil end

local function share_run(scenario)
  local restart, restart_time = restart_trial()
  local own_ops, final_reads, trials = {}, nil, {}
  if step == "basics" then
    if supports "read" then own_ops, final_reads = single_keys() end
    scenario.checks = { linearizable() }
  else
    trials = later_trials()
    if supports "read" and supports "set-add" then
      own_ops, scenario.checks = growing_set(), { check("whole set", reads_whole_set) }
    end
  end

  local phase = "start" -- then "restart" after the first success, "operations", and "trials"
  local function enter(name) return function() phase = name end end
  local function watch(g, ctx, event)
    local has_failed = event.type == "info" or event.type == "fail" and event.f ~= "cas"
    if has_failed and (phase == "start" or phase == "operations") then error("an operation has failed", 0) end
    if event.type == "ok" and phase == "start" then phase = "restart" end
    if event.type == "ok" and event.f == write_name then last_served = last_value end
    return gen.update(g, ctx, event)
  end
  local first_ops = supports "read" and gen.time_limit(restart_time, gen.delay(1 / SHARED_RATE, read_or_write))
  local writes_in_trials = gen.delay(1 / SHARED_RATE, write_during_nemesis)
  scenario.workload = generator { clients = 1, final = final_reads, gen.on_update(watch, gen.phases(gen.sleep(idle),
    first_ops or gen.sleep(restart_time), enter "operations", own_ops, enter "trials",
    trials[1] and writes_in_trials or {})) }

  if not supports "restarts" then restart = nil end
  scenario.nemesis = (restart or trials[1]) and function(cluster)
    sleep(idle)
    if restart then restart(cluster) end
    if trials[1] then await("the operations are done", function() return phase == "trials" end, math.huge) end
    for _, trial in ipairs(trials) do trial(cluster) end
    nemesis_is_done = true
  end or nil

  local has_room = not target_facts().sizes or sizes[#sizes] > cluster_size()
  scenario.spares = not services and supports "membership" and has_room and 1 or 0
  scenario.time, scenario.client = 600, { timeout = 1 } -- the workload ends sooner
  return scenario
end

local scenario = {
  doc = "The step '" .. step .. "' of harrow target check.",
  nodes = not services and cluster_size(step == "members") or nil, spares = 0, time = STEP_SECONDS,
  settle = PATIENCE_SECONDS, min_ops = 1,
}
if step == "basics" or step == "cluster" then return share_run(scenario) end
scenario.workload = workloads[step] and workloads[step]() or basic { read = 1, write = 1 }

if step == "cas" then
  scenario.checks = { linearizable() }
elseif step == "tests" then
  scenario.time = 5
elseif step == "restart" then
  scenario.nemesis, scenario.time = restart_trial()
elseif step == "leader" and services then
  local trials, members, members_failover = {}, {}, 0
  local function add_trial(...)
    local trial, time = leader_trial(...)
    trials[#trials + 1], scenario.time = trial, scenario.time + time
  end
  for _, service in ipairs(restartable_services()) do
    if service.is_member then
      members[#members + 1], members_failover = service.name, math.max(members_failover, service.failover or 0)
    elseif service.has_leader then
      add_trial({ service.name }, #service.nodes, service.failover or 0)
    end
  end
  if members[1] then add_trial(members, #members, members_failover) end
  scenario.nemesis = trials[1] and function(cluster)
    for i = #trials, 1, -1 do trials[i](cluster) end -- each before those that it depends on
  end
elseif step == "leader" then
  scenario.nemesis, scenario.time = leader_trial(nil, nil, 0)
elseif step == "failover" then
  -- If the leader is not known, a fault on each node in turn is sure to hit it.
  local knows_leader, outage = supports "leader" or supports "status", failover + math.min(failover, 5) + 3
  local rounds = knows_leader and 1 or tonumber(given "nodes") or scenario.nodes
  scenario.time, scenario.client, scenario.extra_reads = rounds * (outage + 5), { timeout = 1 }, false
  scenario.checks = { majority_serves { optional = true }, knows_leader and new_leader { optional = true } or nil }
  scenario.nemesis = function(cluster)
    for node = 1, rounds do
      sleep(4)
      cluster:during(ways_to_stop[lost_by](knows_leader and "leader" or node), outage)
    end
  end
elseif step == "members" then
  scenario.spares, scenario.time, scenario.nemesis = 1, 40, members_trial()
end

local nemesis = scenario.nemesis
scenario.time = scenario.time + idle
if nemesis and idle > 0 then
  scenario.nemesis = function(cluster)
    sleep(idle)
    nemesis(cluster)
  end
end
return scenario
