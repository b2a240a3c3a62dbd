-- Translates a document of Chaos Mesh into a step: a single fault, or a Schedule or a Workflow around faults.
local core = ...
local faults = core.import("harness/script/experiments/chaos_mesh.lua")
local units = core.import("harness/script/experiments/units.lua")

local STEPS_MAX = 200 -- templates can use each other many times, and each parallel step takes a nemesis
local DEPTH_MAX = 30 -- Lua limits the nesting of tables; this also stops a template that contains itself

local cloud, machines = "harrow has no faults of cloud providers", "harrow does not control other machines"
local refused = {
  AWSChaos = cloud, AzureChaos = cloud, GCPChaos = cloud, PhysicalMachine = machines, PhysicalMachineChaos = machines,
  JVMChaos = "harrow has no faults inside the JVM",
  KernelChaos = "harrow has no faults inside the kernel",
  BlockChaos = "nodes have no block devices; use IOChaos",
  RemoteCluster = "a run has only one cluster",
  StatusCheck = "harrow does not run status checks; use the target's tests or the `available` check",
  Task = "harrow does not run the containers of tasks; write a nemesis in Lua",
}

local kinds = {} -- each has a `key` as in chaos_mesh.lua, and step_of(spec)
for name, kind in pairs(faults.kinds) do
  kinds[name] = { key = kind.key, step_of = function(spec) return faults.step_of(kind, spec) end }
end

local function kind_of(field)
  if refused[field:text()] then field:refuse("%s: %s", field:text(), refused[field:text()]) end
  return field:choice(kinds)
end

local function embedded_step(parent, type_key)
  local kind = kind_of(parent:get(type_key))
  return kind.step_of(parent:get(kind.key):required())
end

-- The step begins with the first round. Its callers add the wait for that.
local function schedule(spec)
  spec:get("historyLimit"):skip() -- how many finished objects Kubernetes keeps
  spec:note_keys("startingDeadlineSeconds", "a round that had to wait starts however late it is")
  local step = { every = spec:get("schedule"):attempt(units.period, spec:get("schedule")) or 1,
    overlap = spec:get("concurrencyPolicy"):choice({ Forbid = false, Allow = true }, "Forbid") }
  step[1] = embedded_step(spec, "type")
  return step
end

local function leaf_step(template, deadline)
  local step = embedded_step(template, "templateType")
  if step.every then return { { rest = step.every }, step, limit = deadline } end
  if deadline and step.fault then -- a kill is over sooner, but the workflow waits for the deadline
    step.lasts = math.min(step.lasts or deadline, deadline)
    step.rest = step.lasts < deadline and deadline - step.lasts
    return step
  end
  return { step, limit = deadline }
end

local function workflow(spec)
  local templates, used, count = {}, {}, 0
  for _, template in spec:get("templates"):each("list") do
    local name = template:get("name")
    if templates[name:text()] then name:refuse("two templates have this name") end
    templates[name:text()] = template
  end

  local function expand(name, depth)
    local template = templates[name:text()] or name:refuse("there is no template '%s'", name:text())
    used[template], count = true, count + 1
    if depth > DEPTH_MAX then name:refuse("a template contains itself, or there are over %d levels", DEPTH_MAX) end
    if count > STEPS_MAX then name:refuse("a workflow can have at most %d steps", STEPS_MAX) end
    local kind, deadline = template:get("templateType"):text(), template:get("deadline")
    if kind == "Suspend" then return { rest = units.duration(deadline:required()) } end
    if kind ~= "Serial" and kind ~= "Parallel" then
      return template:attempt(leaf_step, template, units.duration(deadline)) or {}
    end

    local step = { parallel = kind == "Parallel", limit = units.duration(deadline) }
    for i, child in template:get("children"):required():each("list") do step[i] = expand(child, depth + 1) end
    return step
  end

  local step = expand(spec:get("entry"), 1)
  for _, template in ipairs(spec:get("templates")) do
    if not used[template] then
      template:note("the workflow does not use this template")
      template:skip()
    end
  end
  return step
end

kinds.Schedule = { key = "schedule", step_of = schedule }
kinds.Workflow = { key = "workflow", step_of = workflow }

local function step_of(document)
  local pause = document:get("metadata"):get("annotations"):get("experiment.chaos-mesh.org/pause")
  if pause:boolean(false) then pause:note("harrow runs the experiment although it is paused") end
  local kind, spec = kind_of(document:get("kind")), document:get("spec"):required()
  local scheduler = spec:get("scheduler")
  if not scheduler.given then return kind.step_of(spec) end

  scheduler:note("this is the form of Chaos Mesh 1, which harrow runs as a Schedule")
  return { kind.step_of(spec), every = units.period(scheduler:get("cron")) }
end

return { step_of = step_of }
