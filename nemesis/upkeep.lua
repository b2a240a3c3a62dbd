-- Upkeep: what operators do to a healthy system, such as a compaction. The target file defines the tasks.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")

local json = core.open_json()
local POLL_SECONDS = 0.01

local function encode(task, arguments)
  local is_encoded, text = pcall(json.encode, arguments)
  if not is_encoded then core.fail(("upkeep: the arguments of %s are not JSON: %s"):format(task, text)) end
  if #text <= core.task_arguments_max() then return text end
  core.fail(("upkeep: the arguments of %s have %d bytes as JSON, but can have at most %d; "
    .. "let the task compute the rest"):format(task, #text, core.task_arguments_max()))
end

local function draw_arguments(task)
  local listed = core.task_arguments(task)
  return listed and listed[1] and choose(listed)
end

--| @function upkeep(task, who?, arguments?) -> Fault [faults/process-faults]
--| Starts a [maintenance task](target-file.md#settings-and-maintenance-for-hunts) of the target, such as a compaction.
--| The task may continue after the fault has ended.
--| @arg task string -- the name of a task in the target file's `upkeep` table
--| @arg who Who = "random" -- the nodes that run the task
--| @arg arguments any = one of those that the target file lists, if any -- a value for the task's function. It must fit
--|   into 500 bytes of JSON
--| @example(etcd) upkeep("defragment", "leader")
local function upkeep(task, who, arguments)
  if type(task) ~= "string" then core.fail('upkeep: expected the name of a task, as in upkeep("compact", "leader")') end
  local given = arguments ~= nil and encode(task, arguments)
  lib.check_who(who)
  return core.declare(lib.primitive(task, core.colours.upkeep, function(cluster)
    local nodes = cluster:pick(who)
    local text = given or draw_arguments(task)
    return { kind = "upkeep", nodes = nodes, task = task, arguments = text,
      detail = core.names(nodes) .. (text and " " .. text or "") }
  end), "upkeep")
end

--| @type TaskOutcome [faults/cluster-actions]
--| How a maintenance task has ended.
--| @option status "ok"|"fail"|"info" = present -- the task took effect, did not, or may have
--| @option result any -- with `"ok"`, the value that the task has returned
--| @option error string -- otherwise, the reason

--| @function Cluster:upkeep(task, who?, arguments?) -> TaskOutcome
--| Runs a [maintenance task](target-file.md#tasks-with-arguments-and-results) on one node, and waits for its outcome.
--| The fault lasts as long as the task.
--| @arg task string -- the name of a task in the target file's `upkeep` table
--| @arg who Who = "random" -- the node that runs the task
--| @arg arguments any = as for `upkeep` -- a value for the task's function
--| @example(etcd) print(cluster:upkeep("defragment", "leader").status)
local function run(cluster, task, who, arguments)
  local nodes = cluster:pick(who)
  if #nodes ~= 1 then
    core.fail(("cluster:upkeep: expected one node, not %d; the fault upkeep runs a task on several"):format(#nodes))
  end

  local handle = cluster:start(upkeep(task, nodes, arguments))
  while not core.task_outcome(handle.state.id) do sleep(POLL_SECONDS) end
  cluster:stop(handle)

  local status, text = core.task_outcome(handle.state.id)
  if status ~= "ok" then return { status = status, error = text } end
  return { status = status, result = text and json.decode(text, "exact") }
end

return { upkeep = args.strict("upkeep", upkeep), run = run }
