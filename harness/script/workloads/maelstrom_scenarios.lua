-- The global `maelstrom`: the workloads for node programs, and what their scenarios and hunts have in common.
local core = ...
local workloads, maelstrom = core.import("harness/script/workloads/maelstrom.lua"), {}
for name, make in pairs(workloads) do maelstrom[name] = make end

local function one_or_some() return choose { "random", "random", "some" } end

local function some_partition(cluster)
  return choose { partition.one, partition.halves, cluster.size > 2 and partition.ring or nil }()
end

-- Each kind has what the world must support, and a function(cluster) that draws a fault.
local kinds = {
  partition = { "link", some_partition },
  loss = { "link", function() return network.loss { p = { 0.1, 0.6 } } end },
  delay = { "link", function() return network.delay { by = { 0.05, 1 }, nodes = one_or_some() } end },
  duplicate = { "link", function() return network.duplicate { p = { 0.2, 0.6 } } end },
  late = { "link", function() return network.late { p = { 0.1, 0.5 } } end },
  pause = { "pause", function() return process.pause("random") end },
  clock = { "clock", function() return clock.skew(one_or_some()) end },
  preempt = { "preempt", function() return process.preempt("all") end },
  kill = { "kill", function() return process.kill(one_or_some()) end },
  power = { "power", function() return disk.power_loss(one_or_some()) end },
}
-- What a hunt draws from. Nodes written for Maelstrom do not expect to be restarted.
local ANY = "partition,partition,partition,partition,loss,delay,duplicate,late,pause,clock"

local function kind_named(name)
  if kinds[name] then return kinds[name] end
  local names = {}
  for known in pairs(kinds) do names[#names + 1] = known end
  core.fail(("there is no fault '%s'; the faults are %s"):format(name, table.concat(names, ", ")))
end

local function kinds_asked(default)
  local names, any = {}, ANY .. (supports "preempt" and ",preempt" or "")
  local excluded = {} -- by a word such as -loss; such words alone mean all other faults
  local words = param("faults", default):gsub("%f[^,%z]%-([^,]*)", function(name)
    excluded[name] = kind_named(name)
    return ""
  end)
  for word in (next(excluded) and not words:find("[^,]") and "any" or words):gmatch("[^,]+") do
    for name in (word == "any" and any or word == "none" and "" or word):gmatch("[^,]+") do
      names[#names + 1] = kind_named(name) and not excluded[name] and name or nil
    end
  end
  return names
end

--| @function maelstrom.fault(name) -> function [workloads/maelstrom-helpers]
--| Returns a function that chooses a random fault of one kind, for the `fault` option of `every`.
--| @arg name string -- a kind that the `faults` parameter of `maelstrom.scenario` accepts
--| @example nemesis = every { fault = maelstrom.fault "partition" }
function maelstrom.fault(name)
  local kind = kind_named(name)
  return core.declare(kind[2], kind[1])
end

--| @function maelstrom.params(defaults?) -> table
--| Declares the parameters `nodes`, `rate` and `clients`, and returns their values as options for a workload.
--| @arg defaults table<string, number|string|boolean> -- further parameters, with their defaults
--| @example workload = maelstrom.txn_list_append(maelstrom.params { keys = 4 })
function maelstrom.params(defaults)
  local o = { nodes = param("nodes", 5), rate = param("rate", 20) }
  for name, default in pairs(defaults or {}) do o[name] = param(name, default) end
  o.clients, o.rate = o.clients or param("clients", o.nodes), o.rate ~= 0 and o.rate or nil
  return o
end

--| @function maelstrom.consistency(name) -> Check[]
--| Declares the `consistency` parameter, and returns a check for each isolation level in it.
--| @arg name string -- `"list-append"` or `"rw-register"`
--| @example workload = maelstrom.txn_list_append {}, checks = maelstrom.consistency "list-append"
function maelstrom.consistency(name)
  local checks = {}
  for model in param("consistency", "strict-serializable"):gmatch("[^, ]+") do
    checks[#checks + 1] = check(name, { consistency = model })
  end
  return checks
end

--| @function maelstrom.stable_latency() -> Check
--| Declares the parameters `stable_median` and `stable_max`, in seconds. Returns a `stable-latency` check with these
--| limits.
--| @example(own) workload = maelstrom.g_set {}, checks = { check "g-set", maelstrom.stable_latency() }
function maelstrom.stable_latency()
  local function limit(name)
    local seconds = param(name, 0)
    return seconds ~= 0 and math.ceil(seconds * 1000 - 0.5) or nil
  end
  return check("stable-latency", { median_ms = limit("stable_median"), max_ms = limit("stable_max") })
end

local function availability(share)
  if share < 0 or share > 1 then core.fail("--set availability=" .. share .. ": expected a fraction from 0 to 1") end
  return core.of_service(check("availability", function(history)
    if #history == 0 then
      history:judged(0)
      return nil, "there were no operations"
    end
    local ok = 0
    for _ in history:ops { status = "ok" } do ok = ok + 1 end
    return ok / #history >= share, ("%d of %d operations succeeded; %g %% must"):format(ok, #history, 100 * share)
  end))
end

-- The first fault begins early, so that a short run has one, too.
local function nemesis(name, interval)
  local fault = maelstrom.fault(name)
  return function(cluster)
    sleep(uniform(0.5, 1) * math.min(interval, 3))
    while true do
      cluster:during(fault(cluster), uniform(0.5, 1.5) * interval)
      sleep(uniform(0.5, 1.5) * interval)
    end
  end
end

--| @function maelstrom.scenario(scenario) -> Scenario
--| Declares the parameters that all of Maelstrom's scenarios have. It adds the faults and checks that they ask for.
--| `--set` accepts these names in each of the shipped scenarios:
--|
--| - `nodes`: the number of nodes, up to [the limit](scenarios.md#fields). The default is 5.
--| - `time`: the length of the main phase in seconds. The default is 20.
--| - `clients`: the number of clients. Each talks to one node. The default is one per node, but two per node for
--|   `lin-kv`.
--| - `rate`: operations per second of all clients. Here, 0 means no operations. The default is 20.
--| - `faults`: any of `partition`, `loss`, `delay`, `duplicate`, `late`, `pause`, `clock`, `preempt`, `kill` and
--|   `power`, separated by commas. `any` means all except `kill` and `power`. The default is `none`.
--| - `interval`: the mean duration of a fault, and of the pause after it, in seconds. The default is 10.
--| - `availability`: the fraction of operations that must succeed. The default is no limit.
--| - `messages_per_op`: the largest allowed number of messages between servers per operation. The default is no
--|   limit.
--| @arg scenario Scenario -- a scenario that has `checks`
--| @example return maelstrom.scenario { workload = register { rate = 20 }, checks = { linearizable() } }
function maelstrom.scenario(s)
  local interval, share, per_op = param("interval", 10), param("availability", 0), param("messages_per_op", 0)
  if interval <= 0 then core.fail("--set interval=" .. interval .. ": expected more than 0 seconds") end
  s.nodes, s.time, s.min_ops = param("nodes", 5), s.time or 20, s.min_ops or 1
  s.client = s.client or {}
  if s.client.pinned == nil then s.client.pinned = supports "maelstrom" end
  if param("rate", 20) == 0 then s.operations = {} end
  s.nemesis = type(s.nemesis) == "table" and s.nemesis[1] and s.nemesis or { s.nemesis }
  local seen = {}
  for _, name in ipairs(kinds_asked("none")) do
    if not seen[name] then seen[name], s.nemesis[#s.nemesis + 1] = true, nemesis(name, interval) end
  end
  if not s.checks then core.fail("maelstrom.scenario: the field checks is missing") end
  if share ~= 0 then table.insert(s.checks, availability(share)) end
  if per_op ~= 0 then table.insert(s.checks, messages { per_op = per_op }) end
  return s
end

local function generator() return core.import("harness/script/draw/node_programs.lua") end

--| @function maelstrom.draw() -> string
--| Returns the source of the scenario that a hunt generates for a node program. It has the workload in
--| `--set workload=NAME`.
--| @example return given("workload") and drawn(maelstrom.draw()) or { time = 10, workload = register {} }
function maelstrom.draw() return generator().scenario() end

-- A node may acknowledge a request that it has misunderstood. So a read must return a write, with the right type.
local function proves_service(op, wanted_type)
  local function is_data(v) return type(v) == wanted_type and v ~= 0 and (type(v) ~= "table" or #v > 0) end
  for _, step in ipairs(op.f == "txn" and op.result or {}) do
    if step[1] == "r" and is_data(step[3]) then return true end
  end
  return op.f == "read" and is_data(op.result) or op.f == "echo" or op.f == "generate" or op.f == "send"
end

--| @function maelstrom.trial(name) -> Scenario
--| Returns a short scenario whose `serves` check is valid if the node program implements a workload. A hunt uses it to
--| detect the workload. The scenario lasts 8 s, so that the nodes can elect a leader.
--| @arg name string -- the workload, such as `"g-set"`
--| @example(own) return maelstrom.trial "lin-kv"
function maelstrom.trial(name)
  local s = drawn(generator().trial(name))
  local has_lists = name == "broadcast" or name == "g-set" or name == "txn-list-append"
  s.checks = { check("serves", function(history)
    for op in history:ops { status = "ok" } do
      if proves_service(op, has_lists and "table" or "number") then return true end
    end
    return nil, "no reply fits the workload"
  end) }
  return s
end

return { kinds = kinds, kinds_asked = kinds_asked, workloads = workloads, maelstrom = maelstrom }
