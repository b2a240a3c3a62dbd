-- The runs of `harrow target check`. They have one client, so a failure points to the target file, not to a race.
local step, failover = param("step", "serves"), param("failover", 0.0)
local lost_by = param("lost_by", "kill") -- the fault of the step "failover"
local idle = param("wait", 0.0) -- seconds after the start in which the system may not serve yet

local STEP_SECONDS = 2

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

-- Does the work of the steps for the operations of the model `kv` in one cluster. Each step gets its own keys.
local function single_keys()
  local ops, final_reads = {}, {}
  local function add_step(f, keys, cycle)
    if not supports(f) then return end
    for i = 0, STEP_SECONDS * rate - 1 do
      local name = cycle[i % #cycle + 1]
      local value = name ~= "read" and name ~= "delete" and #ops + 1 or nil
      if supports(name) then ops[#ops + 1] = { f = name, key = keys[random(#keys)], value = value } end
    end
    for _, key in ipairs(keys) do final_reads[#final_reads + 1] = { f = "read", key = key } end
  end
  add_step("write", { "k1", "k2" }, { "read", "write" })
  add_step("delete", { "k3", "k4" }, { "delete", "read", "write", "read" })
  add_step("append", { "k5", "k6" }, { "read", "append" })
  add_step("add", { "k7", "k8" }, { "read", "add" })
  return generator {
    clients = 1, final = final_reads,
    gen.phases(gen.sleep(idle), supports "cas" and comparisons() or {}, gen.rate(rate, ops)),
  }
end

-- It never reads, because not every system promises that its writes survive a failover. The keys are those of the
-- workloads, since a system may have to declare them.
local function writes()
  local f = supports "write" and "write" or supports "enqueue" and "enqueue" or supports "send" and "send"
  if not f then return basic { read = 1 } end
  local count = 0
  return generator { clients = 3, gen.rate(10, function()
    count = count + 1
    if f == "send" then return { f = f, value = { { "send", "log1", count } } } end
    return { f = f, key = f == "enqueue" and "queue" or "k0", value = count }
  end) }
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
  keys = single_keys,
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
local function cluster_size()
  local last = math.max(#sizes - (step == "members" and 1 or 0), 1)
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

local scenario = {
  doc = "The step '" .. step .. "' of harrow target check.",
  nodes = not services and cluster_size() or nil, spares = 0, time = STEP_SECONDS, settle = 60, min_ops = 1,
  workload = workloads[step] and workloads[step]() or basic { read = 1, write = 1 },
}

if step == "cas" then
  scenario.checks = { linearizable() }
elseif step == "keys" then
  scenario.checks, scenario.time = { linearizable() }, 10 * STEP_SECONDS -- the workload ends sooner
elseif step == "tests" then
  scenario.time = 5
elseif step == "restart" and services then
  local victims = restartable_services()
  scenario.time = 2 + 2 * #victims
  scenario.nemesis = victims[1] and function(cluster)
    for _, service in ipairs(victims) do
      sleep(1)
      cluster:during(process.kill(service.nodes[#service.nodes]), 1)
    end
  end
elseif step == "restart" then
  scenario.time = 4
  scenario.nemesis = function(cluster)
    sleep(1)
    local node = cluster:leader() == cluster.size and 1 or cluster.size
    cluster:kill(node)
    sleep(1)
    cluster:start_node(node)
  end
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
  local stop = ({ kill = process.kill, pause = process.pause, partition = partition.isolate })[lost_by]
  scenario.time, scenario.client, scenario.extra_reads = rounds * (outage + 5), { timeout = 1 }, false
  scenario.checks = { majority_serves { optional = true }, knows_leader and new_leader { optional = true } or nil }
  scenario.nemesis = function(cluster)
    for node = 1, rounds do
      sleep(4)
      cluster:during(stop(knows_leader and "leader" or node), outage)
    end
  end
elseif step == "members" then
  local demand, learners, demotes = expect, supports("learners"), supports("demote")
  scenario.spares, scenario.time = 1, 40
  -- The place is used twice, so a file that confuses its two nodes fails.
  scenario.nemesis = function(cluster)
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

local nemesis = scenario.nemesis
scenario.time = scenario.time + idle
if nemesis and idle > 0 then
  scenario.nemesis = function(cluster)
    sleep(idle)
    nemesis(cluster)
  end
end
return scenario
