-- What operators do, as nemeses; see docs/reference/faults.md. A procedure waits for the cluster without a limit. If
-- the run ends first, its verdict is unknown, and the check "recovers" finds the node that was waited for.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local members = core.import("nemesis/members.lua")
local waits = core.import("nemesis/waits.lua")
local wait_until, await_caught_up = waits.wait_until, waits.await_caught_up
local names, contains, without, none = core.names, core.contains, core.without, args.none
local operator = {}

local POLL_SECONDS = 0.02
local STATUS_AGE_SECONDS = 0.5 -- the status of a process is at most this old, unless the node hangs
local TRANSFER_SECONDS, TRANSFER_TRIES = 2, 3

local function mark(text, complete) core.step(text, complete, true) end

--| @type OperatorOptions [faults/operators]
--| The options that every operator takes.
--| @option after seconds = 3 -- the time in the run at which the procedure starts
--| @option during Fault|false -- a fault to inject in the middle of the procedure
--| @option duration Range<seconds> = { 1, 3 } -- how long that fault lasts

-- Reads a procedure's own options, and those that all have.
local function options_of(what, given, defaults)
  defaults.after, defaults.during, defaults.duration = 3, false, { 1, 3 }
  local options = args.options_of(what, given, defaults)
  if options.during then args.check_fault(options.during) end
  args.check_range(what .. ": duration", options.duration)
  for key, default in pairs(defaults) do
    if type(default) == "number" and (type(options[key]) ~= "number" or options[key] < 0) then
      core.fail(what .. ": " .. key .. " must be a number from 0")
    end
  end
  return options
end

-- Starts the fault `during` beside the procedure.
local function disturb(options)
  if not options.during then return end
  spawn(function(cluster)
    sleep(uniform(0, 0.1))
    cluster:during(options.during, args.draw("duration", options.duration))
  end)
end

-- Returns a nemesis that runs body(cluster), which starts faults of the kinds that `needs` lists, with its fields.
local function declare(options, needs, body)
  local function nemesis(cluster)
    if contains(needs, "members") then core.changes_members() end
    body(cluster)
  end
  for _, kind in ipairs(needs) do core.declare(nemesis, kind, needs) end
  return core.inherit(nemesis, { options.during or nil })
end

-- Like declare, for a body that must be complete before the run ends.
local function procedure(text, options, needs, body)
  return declare(options, needs, function(cluster)
    mark(text, false)
    sleep(math.max(0, options.after - now()))
    body(cluster)
    mark(text, true)
    print(text .. " is complete")
  end)
end

-- If one of the nodes `from` leads, asks it to hand over to a voter that is not among them.
local function move_leader_from(cluster, from)
  local function has_moved() return core.leader() and not contains(from, core.leader()) end
  for _ = 1, TRANSFER_TRIES do
    if not contains(from, core.leader()) then return end
    local others = without(without(core.members().voters, from), core.members().dead)
    if #others == 0 or not cluster:transfer(choose(others)) then break end
    if wait_until(has_moved, TRANSFER_SECONDS) then return end
  end
  lib.report(names(from) .. " did not hand over the leadership")
end

-- Sends SIGTERM, and returns the fault's handle when the node has been down for `down` seconds.
local function shut_down(cluster, node, options, name)
  local handle = cluster:inject { kind = "kill", name = name, nodes = { node }, grace = lib.stop_grace { node },
    settings = options.to, detail = names { node } .. (options.to and " to " .. options.to or "") }
  wait_until(function() return not core.status(node).up end)
  sleep(options.down)
  return handle
end

local function roll(name, options)
  return procedure("the rolling " .. name, options, { "kill", settings = options.to }, function(cluster)
    local done, middle = {}, random(cluster.size)
    while true do
      await_caught_up(cluster)
      local left = without(without(cluster.nodes, done), core.members().dead)
      if #left == 0 then return end
      local node = choose(left)
      done[#done + 1] = node
      sleep(options.pause)
      move_leader_from(cluster, { node })
      if #done == middle then disturb(options) end
      cluster:lift(shut_down(cluster, node, options, name))
    end
  end)
end

--| @function operator.restart(options?) -> Nemesis
--| Performs a rolling restart. For each node in a random order, it moves the leadership away, sends SIGTERM, restarts
--| the node, and waits until all nodes have caught up.
--| @option down seconds = 1 -- how long each node stays down
--| @option pause seconds = 1 -- the wait before each node
--| @options OperatorOptions
--| @example time = 20, nemesis = operator.restart { down = 0.5, during = partition.isolate("leader") }
function operator.restart(given)
  return roll("restart", options_of("operator.restart", given, { down = 1, pause = 1 }))
end

--| @function operator.upgrade(options) -> Nemesis
--| Performs a rolling upgrade: a rolling restart in which each node comes back with new target settings.
--|
--| To start an upgraded node, harrow calls the target file's `node` function with the settings given in `to`. All other
--| functions of the target file, such as those of the clients, still see the old settings. Nodes that join after the
--| upgrade start with the new settings.
--|
--| For etcd, the setting `bin` is the path of the etcd binary to run. For a bundled protocol in real time, it is the
--| path of another build of harrow. `bin=default` selects the usual program: the etcd in `PATH`, or the harrow that
--| runs the test.
--| @option to string = required -- the new settings, as in `"bin=/opt/etcd-3.5/etcd"`. Separate several with colons
--| @option down seconds = 1 -- how long each node stays down
--| @option pause seconds = 1 -- the wait before each node
--| @options OperatorOptions
--| @example(raft:process=true) time = 20, nemesis = operator.upgrade { to = param("to", "bin=default") }
function operator.upgrade(given)
  local options = options_of("operator.upgrade", given, { down = 1, pause = 1, to = none })
  if type(options.to) ~= "string" or not options.to:find("^[%a_][%w_]*=") then
    core.fail("operator.upgrade: `to` must name settings of the target, as in { to = \"bin=/opt/etcd-3.5/etcd\" }")
  end
  core.foresee(options.to)
  return roll("upgrade", options)
end

-- Returns the next change towards `size` voters, or nil and whether the cluster has them. It depends only on what the
-- members show. A new node is a learner first, if the target has learners.
local function next_change(cluster, size, lost, learners)
  local view = core.members()
  if view.outgoing[1] then return nil, false end
  for _, node in ipairs(cluster.nodes) do
    if contains(view.dead, node) or contains(lost, node) then return { remove = { node } } end
  end
  if view.learners[1] then return { [#view.voters < size and "add" or "remove"] = { view.learners[1] } } end
  if #view.voters > size then return { remove = members.least_needed(cluster, view.voters, 1) } end
  if #view.voters == size or not members.vacancies(cluster)[1] then return nil, #view.voters == size end
  return { [learners and "learners" or "add"] = members.take_places("operator", cluster, 1) }
end

--| @function operator.replace(options?) -> Nemesis
--| Kills one node permanently, removes it from the cluster, and adds a new node.
--| @option who Who = "random" -- the node that dies
--| @option notice seconds = 2 -- how long the operator takes to notice the dead node
--| @options OperatorOptions
--| @example time = 15, nemesis = operator.replace { who = "leader" }
function operator.replace(given)
  local options = options_of("operator.replace", given, { who = "random", notice = 2 })
  lib.check_who(options.who)
  return procedure("the replacement", options, { "kill", "members" }, function(cluster)
    local size, node = #core.members().voters, cluster:pick(options.who)[1]
    cluster:start(process.destroy(node))
    sleep(options.notice)
    disturb(options)
    cluster:replace(node)
    wait_until(function() -- finishes what a fault has interrupted
      local change, reached = next_change(cluster, size, {})
      if change then members.carry_out(cluster, {}, change) end
      return reached
    end)
    await_caught_up(cluster)
  end)
end

-- Returns the members that have been down for `seconds`. `since` is the operator's memory.
local function down_for(cluster, seconds, since)
  local lost = {}
  for _, node in ipairs(lib.everyone(cluster)) do
    since[node] = not core.status(node).up and contains(cluster.nodes, node) and (since[node] or now()) or nil
    if since[node] and now() - since[node] >= seconds then lost[#lost + 1] = node end
  end
  return lost
end

--| @function operator.reconcile(options) -> Nemesis
--| Runs a control loop, like a Kubernetes operator. It changes one member at a time until the cluster has `size`
--| voters, and replaces nodes that stay down.
--| @option size integer|integer[] = required -- the desired number of voters, or a list of numbers to reach in turn
--| @option crash probability = 0 -- the probability that the operator crashes during a change and forgets that change
--| @option notice seconds = 5 -- a node that is down for this long is replaced
--| @option pause seconds = 0.5 -- the wait before each step
--| @options OperatorOptions
--| @example time = 20, nemesis = operator.reconcile { size = { 5, 3 }, crash = 0.2 }
function operator.reconcile(given)
  local options = options_of("operator.reconcile", given, { size = none, crash = 0, notice = 5, pause = 0.5 })
  local sizes, learners = type(options.size) == "table" and options.size or { options.size }, supports "learners"
  for i = 1, math.max(1, #sizes) do members.check_count("operator.reconcile: size", sizes[i]) end
  if options.crash >= 1 then core.fail("operator.reconcile: crash must be a probability below 1") end
  local since = {}

  -- Returns whether the cluster has the size. A crash ends the asking, whatever has become of the request.
  local function reconcile(cluster, size)
    sleep(math.max(options.pause, POLL_SECONDS))
    local change, reached = next_change(cluster, size, down_for(cluster, options.notice, since), learners)
    if not change then return reached end
    if not chance(options.crash) then
      members.carry_out(cluster, {}, change)
      return false
    end
    change.kind, change.name = "members", "member change"
    change.timeout = uniform(0.001, 0.05)
    cluster:inject(change)
    print("the operator crashes during a change of " .. names(change.add or change.learners or change.remove))
    since = {}
    sleep(uniform(0, 1))
    return false
  end

  local resize = procedure("the reconciliation", options, { "members" }, function(cluster)
    for _, size in ipairs(sizes) do
      if size > #lib.everyone(cluster) then core.fail("operator.reconcile: raise `spares` for the size " .. size) end
      disturb(options)
      repeat until reconcile(cluster, size)
      print("the operator sees " .. size .. " voters")
    end
  end)
  return core.inherit(function(cluster)
    resize(cluster)
    while true do reconcile(cluster, sizes[#sizes]) end
  end, { resize })
end

-- Returns the nodes that run, but take more than `seconds` to apply the leader's next entry. Its latest entry may be
-- so old that even a late node has it.
local function late_nodes(cluster, leader, seconds)
  local old = core.status(leader).last_index
  while core.leader() == leader and core.status(leader).last_index == old do sleep(seconds / 25) end
  local index, late = core.status(leader).last_index, {}
  sleep(seconds)
  for _, node in ipairs(cluster.nodes) do
    local status = core.status(node)
    if status.up and status.applied_index < index then late[#late + 1] = node end
  end
  return late
end

-- Returns the regions in which all members are late. If no member but the leader is in time, it is the leader's region.
local function slow_regions(cluster, limit)
  local leader, slow = core.leader(), {}
  if not leader then
    sleep(limit)
    return slow
  end
  local late = late_nodes(cluster, leader, limit)
  local leader_is_far = #without(without(cluster.nodes, late), leader) == 0
  for _, name in ipairs(cluster.regions) do
    local nodes = cluster:region(name)
    if leader_is_far then
      slow[name] = contains(nodes, leader)
    else
      slow[name] = #nodes > 0 and #without(nodes, late) == 0
    end
  end
  return slow
end

-- Returns the region, other than those `left`, that has a vacant place and the fewest members.
local function refuge(cluster, left)
  local best
  for _, name in ipairs(without(cluster.regions, left)) do
    if members.vacancies(cluster, name)[1] and (not best or #cluster:region(name) < #cluster:region(best)) then
      best = name
    end
  end
  return best or core.fail("operator.evacuate: no other region has a vacant slot; raise `spares` in the scenario")
end

local function evacuate(cluster, name, left, options)
  local text = "the move out of the region " .. name
  mark(text, false)
  left[#left + 1] = name
  disturb(options)
  local size = #core.members().voters
  wait_until(function()
    local node = cluster:region(name)[1]
    if node and #core.members().voters > size then cluster:remove(node) -- an earlier try has added the new node
    elseif node then cluster:replace(node, { region = refuge(cluster, left) })
    elseif #core.members().voters < size then cluster:add { region = refuge(cluster, left) }
    else return true end
  end)
  mark(text, true)
  print(text .. " is complete")
end

--| @function operator.evacuate(options?) -> Nemesis
--| Watches the replication lag, and replaces the nodes of a slow region with nodes in other regions. If all nodes but
--| the leader lag, it moves the leadership instead.
--|
--| The scenario needs at least two regions. A run in which this operator has nothing to do can still be valid.
--| @option limit seconds = 0.2 -- a region is slow if all its nodes take longer than this to apply a new entry
--| @option notice seconds = 3 -- how long a region must be slow before the operator acts
--| @option times number = no limit -- the maximum number of regions to evacuate
--| @options OperatorOptions
--| @example return {
--|   nodes = 3, time = 15, workload = register {},
--|   network = { regions = { names = { "us", "eu" }, placement = { "us", "us", "eu" },
--|     rtt = { { 0.001, 0.08 }, { 0.08, 0.001 } } } },
--|   nemesis = operator.evacuate { limit = 0.03, times = 1 },
--| }
function operator.evacuate(given)
  local options = options_of("operator.evacuate", given, { limit = 0.2, notice = 3, times = math.huge })
  if options.limit == 0 then core.fail("operator.evacuate: limit must be above 0") end
  return declare(options, { "members", reacts = true }, function(cluster)
    if core.fixed() then core.fail("operator.evacuate: this target has a fixed membership") end
    if #cluster.regions < 2 then core.fail("operator.evacuate: the scenario needs at least two regions") end
    sleep(math.max(0, options.after - now()))
    local since, left = {}, {}
    while #left < options.times do
      local slow = slow_regions(cluster, options.limit)
      for _, name in ipairs(cluster.regions) do
        since[name] = slow[name] and (since[name] or now()) or nil
        if since[name] and now() - since[name] >= options.notice then
          print("the region " .. name .. " has been slow for " .. options.notice .. " s")
          -- From the leader's region, all others look slow. So the leader moves, and the measuring starts again.
          local nodes = cluster:region(name)
          if contains(nodes, core.leader()) then
            move_leader_from(cluster, nodes)
          else
            evacuate(cluster, name, left, options)
          end
          since = {}
          break
        end
      end
    end
  end)
end

local times -- of the backup's begin, of its image, and of the restore

-- Waits for a leader that has applied everything that was acknowledged before the call, and returns it. It then has
-- applied an entry that no node had at that time. The last wait lets a store write out what it has applied.
local function await_current_leader(cluster)
  while true do
    sleep(STATUS_AGE_SECONDS)
    local leader = core.leader()
    local goal = leader and waits.highest(cluster, "last_index", core.status(leader).kind)
    local function is_current() return core.leader() == leader and core.status(leader).applied_index > goal end
    if leader and wait_until(is_current, 2) and not wait_until(function() return not is_current() end, 0.5) then
      return leader
    end
  end
end

--| @function operator.restore(options?) -> Nemesis
--| Backs up the disk of a node that has all acknowledged writes. Later it stops all nodes, and they form a new cluster
--| from that backup.
--|
--| Writes after the backup are lost by design, so use the `set` workload and only the `restored` check. The clients
--| must keep writing, because harrow takes the backup only after it has seen the leader apply a new write. The scenario
--| must have no spare slots.
--|
--| The history of such a run is not linearizable. The simulator stops checking a bundled protocol's invariants when
--| `operator.restore` restores the backup.
--| @option age seconds = 3 -- the time between the backup and the restore
--| @option down seconds = 1 -- how long nodes stay down for the backup, and for the restore
--| @options OperatorOptions
--| @example time = 15, workload = set {}, nemesis = operator.restore { age = 2 }, checks = { restored() }
function operator.restore(given)
  local options = options_of("operator.restore", given, { age = 3, down = 1 })
  return procedure("the backup and restore", options, { "kill", "power", restore_from = true }, function(cluster)
    local began = now()
    disturb(options)
    local node = await_current_leader(cluster)
    move_leader_from(cluster, { node })
    local stopped = shut_down(cluster, node, options, "stop for backup")
    cluster:lift(cluster:inject { kind = "power", name = "backup", nodes = { node }, detail = names { node }, keep = 1,
      backup = true })
    local taken = now()
    cluster:lift(stopped)
    sleep(options.age)
    times = { began = began, taken = taken, restored = now() }
    local lost = cluster:inject { kind = "power", name = "restore", nodes = cluster.nodes, restore_from = node,
      detail = "all from the backup of " .. names { node } }
    sleep(options.down)
    cluster:lift(lost)
    disturb(options)
    await_caught_up(cluster)
  end)
end

-- Returns the elements of each key in its last final read, and these reads.
local function final_sets(history)
  local sets, reads = {}, {}
  for op in history:ops { f = "read", status = "ok", final = true } do reads[op.key] = op end
  for key, op in pairs(reads) do
    sets[key] = {}
    for _, element in ipairs(op.result or {}) do sets[key][element] = true end
  end
  return sets, reads
end

local function check_restore(history)
  if not times then
    history:judged(0)
    return nil, "the run ended before operator.restore had restored the cluster"
  end
  for op in history:ops() do
    if op.f ~= "add" and (op.f ~= "read" or op.result and type(op.result) ~= "table") then
      return nil, "this check needs the workload set"
    end
  end
  local sets, reads = final_sets(history)
  local counts = { before = 0, after = 0, later = 0, gone = 0 }
  for op in history:ops { f = "add" } do
    local set = sets[op.key]
    if not set then return nil, "no final read of " .. op.key .. " succeeded" end
    local present, ok = set[op.argument], op.status == "ok"
    local when = ok and (op.completed < times.began and "before" or op.invoked > times.restored and "after")
    if when and not present then
      return false, "element " .. op.argument .. " of " .. op.key .. " is missing, although it was acknowledged "
        .. (when == "before" and "before the backup began" or "after the restore"), { op.index, reads[op.key].index }
    end
    if when then counts[when] = counts[when] + 1 end
    if ok and op.invoked > times.taken and op.completed < times.restored then
      counts.later, counts.gone = counts.later + 1, counts.gone + (present and 0 or 1)
    end
    if op.status ~= "fail" then set[op.argument] = nil end
  end
  for key, set in pairs(sets) do
    if next(set) then
      return false, "element " .. next(set) .. " of " .. key .. " was never written", { reads[key].index }
    end
  end
  if counts.before == 0 or counts.after == 0 then
    return nil, "no set-add was acknowledged " .. (counts.before == 0 and "before the backup" or "after the restore")
  end
  if counts.later > 0 and counts.gone == 0 then return nil, "nothing was lost, so the backup was not restored" end
  return true, ("the new cluster has all %d elements from before the backup and all %d from after the restore; of %d "
    .. "that were added between the image and the restore, %d are lost, as expected"):format(counts.before,
    counts.after, counts.later, counts.gone)
end

--| @function restored() -> Check
--| Checks the result of `operator.restore` with the `set` workload. The final reads must have every element that was
--| acknowledged before the backup or after the restore, and no element that was never written.
--| @example time = 15, workload = set {}, nemesis = operator.restore {}, checks = { restored() }
local function restored() return check("restored", check_restore) end

return { operator = args.library("operator", operator).operator, restored = args.strict("restored", restored) }
