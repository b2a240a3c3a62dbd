-- steps {}: a nemesis of nested steps that run in sequence, in parallel or repeatedly. Experiments translate to it.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local probes = core.import("nemesis/probes.lua")
local services = core.import("nemesis/services.lua")

local NEVER = 1e7 -- seconds; no run lasts this long
local POLL = 0.01 -- seconds between two looks at the parallel steps, or at the nodes
local INSTANT = 1e-6 -- seconds; sums of times are not exact

--| @type NodeSample [scenarios/experiments]
--| The nodes that a step chooses at random each time it starts. By default, it takes all of `who`.
--| @option who Who = required -- the candidates
--| @option count integer -- take at most this many
--| @option percent percent -- take this percentage, rounded up
--| @option round_down boolean = false -- round `percent` down, but take at least one node
--| @option up_to_percent percent -- take a random percentage from 0 to this, rounded up
local sample_fields = { who = "any", count = "number", percent = "number", round_down = "boolean",
  up_to_percent = "number" }

--| @type Step
--| A fault, or a list of steps. A step with only `rest` waits.
--| @option [integer] Step -- the steps within this one, which run in sequence
--| @option parallel boolean = false -- they run at the same time instead
--| @option fault fun(nodes: Who, peers: Who): Fault -- returns the fault for the chosen nodes. harrow also calls it
--|   once while the scenario loads, to learn what the fault needs
--| @option on NodeSample = all nodes -- chooses `nodes`
--| @option peers NodeSample = all nodes -- chooses `peers`. A single node is not its own peer if there is another
--| @option lasts seconds = no limit -- how long the fault lasts
--| @option after_exit seconds -- for faults that stop nodes, in place of `lasts`. Each node restarts this long after it
--|   has exited, and a pod's container after its back-off. The step does not wait for that
--| @option rest Range<seconds> = 0 -- the wait after the fault, or after the steps
--| @option await_ready seconds -- after the rest, wait until the nodes and their services are ready. If that takes
--|   longer than this, the step ends, and the run is not valid
--| @option in_turn boolean = false -- each of the nodes gets the fault and the rest by itself, one after another
--| @option repeats_for seconds -- the fault repeats until this time has passed. A round that has begun is completed
--| @option same_nodes boolean = false -- these repetitions keep their nodes. With `in_turn`, each node gets that time
--| @option every seconds -- the step repeats, with at least this time from one start to the next
--| @option overlap boolean = false -- a repetition does not wait for the previous one to end
--| @option limit seconds = no limit -- the step and all its faults end after this time
--| @option ends_run boolean = false -- the main phase ends after this step, even if the scenario has time left
--| @option probes StepProbe[] -- what must hold before, during or after the step, including its rest
--| @option omitted string[] -- what the step should do, but harrow cannot. The run is then not valid
--| @option notes string[] -- warnings for the result of the run
--| @option pods table<string, integer> -- the nodes that names of pods stand for. It is an error if one does not exist
local step_fields = { parallel = "boolean", fault = "function", on = "table", peers = "table", lasts = "number",
  after_exit = "number", rest = "table", await_ready = "number", in_turn = "boolean", repeats_for = "number",
  same_nodes = "boolean", every = "number", overlap = "boolean", limit = "number", ends_run = "boolean",
  probes = "table", omitted = "table", notes = "table", pods = "table" }

local function check_fields(given, types)
  if type(given) ~= "table" then core.fail("steps: expected a table, as in steps { { rest = 1 } }") end
  for key, value in pairs(given) do
    local wanted = types[key] or types == step_fields and math.type(key) and "table"
    if not wanted then core.fail("steps: unknown field '" .. tostring(key) .. "'; see `harrow help Step`", given) end
    if key == "rest" and type(value) == "table" then args.check_range("steps: rest", value) end
    if key == "rest" and type(value) ~= "table" then wanted = "number" end
    if wanted ~= "any" and type(value) ~= wanted then core.fail("steps: " .. key .. " must be a " .. wanted, given) end
    if wanted == "number" and value < 0 then core.fail("steps: " .. key .. " cannot be negative", given) end
  end
end

-- Returns a checked copy of the step. `all` collects the faults, the names of their steps, notes and pods.
local function prepare(given, all)
  check_fields(given, step_fields)
  local step = args.copy(given)
  if step.repeats_for and not ((step.lasts or 0) > 0 or step.rest and step.rest ~= 0) then
    core.fail("steps: repeats_for needs `lasts` or `rest` above 0", given)
  end
  if step.every == 0 then core.fail("steps: every must be above 0", given) end
  if step.fault and step[1] then core.fail("steps: a step has either a fault or further steps", given) end
  for _, key in ipairs(core.words "on peers lasts after_exit await_ready in_turn repeats_for same_nodes") do
    if step[key] and not step.fault then core.fail("steps: " .. key .. " needs a fault", given) end
    if type(step[key]) == "table" then
      check_fields(step[key], sample_fields)
      lib.check_who(step[key].who or core.fail("steps: " .. key .. ' needs `who`, as in { who = "leader" }', given))
    end
  end

  for _, note in ipairs(step.notes or {}) do table.insert(all.notes, note) end
  for _, text in ipairs(step.omitted or {}) do table.insert(all.omitted, text) end
  step.probes = step.probes and probes.prepare(step.probes, all.names)
  for name, node in pairs(step.pods or {}) do all.pods[name] = node end
  if step.fault then
    step.shutdowns = 0
    local fault = args.check_fault(step.fault("all", "all"))
    table.insert(all.faults, fault)
    step.name = (fault.name or "fault") .. " #" .. #all.faults
    table.insert(all.names, step.name)
  end
  for i, child in ipairs(step) do step[i] = prepare(child, all) end
  return step
end

local function choose_nodes(cluster, sample, avoided)
  if not sample then return cluster.nodes end
  local nodes = cluster:pick(sample.who)
  local percent = sample.up_to_percent and random(0, sample.up_to_percent) or sample.percent or 100
  local share = #nodes * percent / 100
  local count = sample.count or sample.round_down and math.max(1, math.floor(share)) or math.ceil(share)
  if #nodes > 1 then nodes = core.without(nodes, avoided) end
  return subset(nodes, math.min(count, #nodes))
end

local function has_passed(deadline) return now() + INSTANT >= deadline end

local function wait(seconds, deadline)
  if seconds > 0 and not has_passed(deadline) then sleep(math.min(seconds, deadline - now())) end
end

local function rest(step, deadline) wait(args.draw("steps: rest", step.rest or 0), deadline) end

-- Each node gets a fault of its own, because the end of a fault also ends the grace period of all its nodes.
local function shut_down(step, nodes, peers)
  for _, node in ipairs(nodes) do
    step.shutdowns = step.shutdowns + 1
    spawn(function(cluster)
      local handle = cluster:start(step.fault({ node }, peers))
      while core.status(node).stopping or core.status(node).backs_off do sleep(POLL) end
      sleep(step.after_exit)
      cluster:stop(handle)
      step.shutdowns = step.shutdowns - 1
    end)
  end
end

-- Returns one of these nodes, or of their services, that is not ready.
local function unready_node(step, nodes)
  for _, node in ipairs(nodes) do
    for _, sibling in ipairs((services.of_node(node) or { nodes = { node } }).nodes) do
      if not core.status(sibling).up then return sibling end
    end
  end
  return step.shutdowns > 0 and nodes[1] or nil
end

-- Returns false if the step gives up.
local function await_ready(step, nodes, deadline)
  local gives_up = now() + step.await_ready
  while unready_node(step, nodes) and not has_passed(deadline) do
    if has_passed(gives_up) then
      core.fallback(("not ready after a wait of %g s, so the step %s ended"):format(step.await_ready, step.name),
        { unready_node(step, nodes) }, "omitted")
      return false
    end
    sleep(POLL)
  end
  return true
end

-- Injects the fault once. The step has had its turn once the last of its nodes has. Returns false if it gives up.
local function run_turn(cluster, step, turn, deadline)
  local nodes, handle = type(turn.nodes) == "table" and turn.nodes or { turn.nodes }, nil
  if nodes[1] and turn.peers[1] and not has_passed(deadline) then
    if step.after_exit then shut_down(step, nodes, turn.peers) end
    handle = not step.after_exit and cluster:start(step.fault(turn.nodes, turn.peers))
  end
  if turn.is_last then core.step(step.name, true) end

  wait(step.after_exit and 0 or step.lasts or NEVER, deadline)
  if handle then cluster:stop(handle) end
  rest(step, deadline)
  return not step.await_ready or await_ready(step, nodes, deadline)
end

-- Calls `action` at least once, and then until the time has passed. Returns false as soon as `action` does.
local function repeat_for(seconds, deadline, action)
  local ends = math.min(deadline, now() + (seconds or 0))
  repeat
    if not action() then return false end
  until has_passed(ends)
  return true
end

local function run_round(cluster, step, deadline)
  local nodes = choose_nodes(cluster, step.on)
  local peers = choose_nodes(cluster, step.peers, #nodes == 1 and nodes or nil)
  if not (nodes[1] and peers[1]) then
    core.fallback("the random percentage of the step " .. step.name .. " chose no node, which is legal")
  end
  local groups = step.in_turn and nodes[1] and nodes or { nodes }
  for i, group in ipairs(groups) do
    local turn = { nodes = group, peers = peers, is_last = i == #groups }
    local function action() return run_turn(cluster, step, turn, deadline) end
    if not repeat_for(step.same_nodes and step.repeats_for, deadline, action) then return false end
  end
  return true
end

local function run_fault(cluster, step, deadline)
  if has_passed(deadline) then
    if not step.had_turn then core.fallback("a limit had passed before the first turn of the step " .. step.name) end
    return core.step(step.name, true)
  end
  step.had_turn = true
  local function action() return run_round(cluster, step, deadline) end
  repeat_for(not step.same_nodes and step.repeats_for, deadline, action)
end

local run

local function run_parallel(step, deadline)
  local running = #step
  for _, child in ipairs(step) do
    spawn(function(cluster)
      run(cluster, child, deadline)
      running = running - 1
    end)
  end
  while running > 0 do sleep(POLL) end
end

local function run_once(cluster, step, deadline)
  local end_probes = step.probes and probes.begin(step.probes)
  if step.fault then
    run_fault(cluster, step, deadline)
  elseif step.parallel then
    run_parallel(step, deadline)
  else
    for _, child in ipairs(step) do run(cluster, child, deadline) end
  end
  if not step.fault then rest(step, deadline) end
  if end_probes then end_probes() end
  if step.ends_run then core.end_main_phase() end
end

-- No step is ever interrupted. Each gets the earliest deadline of those around it, and ends its own fault by then. The
-- steps after a deadline are still visited, so that only those which the end of the run cuts off count as missed.
function run(cluster, step, deadline)
  deadline = math.min(deadline, now() + (step.limit or NEVER))
  if not step.every then return run_once(cluster, step, deadline) end
  repeat
    local next_start = now() + step.every
    if step.overlap then
      spawn(function(other) run_once(other, step, deadline) end)
    else
      run_once(cluster, step, deadline)
    end
    wait(next_start - now(), deadline)
  until has_passed(deadline)
end

local function check_pods(cluster, pods)
  local missing, highest = {}, 0
  for name, node in pairs(pods) do
    if node > #cluster.nodes then missing[#missing + 1] = ("the pod %s is node %d"):format(name, node) end
    highest = math.max(highest, node)
  end
  if not missing[1] then return end
  core.fail(("%s, but the last node is %d; use --set nodes=%d, or --set map=POD:NODE")
    :format(table.concat(missing, ", "), #cluster.nodes, highest))
end

--| @function steps(step) -> Nemesis
--| Injects faults in sequence, in parallel or repeatedly. harrow translates experiments into a call of this function.
--|
--| If the run ends before one of the faults has had its turn on all its nodes, the verdict is unknown.
--| @arg step Step -- the outermost step
--| @example nemesis = steps {
--|   { rest = 1 },
--|   { every = 3, lasts = 1, on = { who = "followers", count = 2 }, fault = function(n) return process.kill(n) end },
--| }
local function steps(step)
  local all = { faults = {}, names = {}, notes = {}, omitted = {}, pods = {} }
  step = prepare(step, all)
  return core.inherit(function(cluster)
    check_pods(cluster, all.pods)
    for _, note in ipairs(all.notes) do core.note(note) end
    for _, text in ipairs(all.omitted) do core.fallback(text, nil, "omitted") end
    for _, name in ipairs(all.names) do core.step(name, false) end
    run(cluster, step, NEVER)
  end, all.faults)
end

return { steps = args.strict("steps", steps) }
