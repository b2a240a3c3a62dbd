-- churn {}: a nemesis that keeps changing the members. It draws each change from those that fit the current members,
-- the pending changes and the vacant places.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local members = core.import("nemesis/members.lua")
local without, idle = core.without, members.idle

local CHANGES = { "add", "remove", "replace", "learner", "demote" }

-- What a change can work with. `grow` and `shrink` are the voters that may still be added and removed, whichever of
-- the pending changes get done.
local function survey(cluster, options)
  local view = core.members()
  local most, fewest = view.voters, view.voters
  for _, spec in ipairs(members.pending()) do
    most, fewest = members.union(most, spec.add or {}), without(without(fewest, spec.remove), spec.learners)
  end
  return { voters = idle(view.voters), learners = idle(view.learners), vacant = #members.vacancies(cluster),
    grow = options.size[2] - #most, shrink = #fewest - options.size[1] }
end

local function places(cluster, count) return members.take_places("churn", cluster, count) end

-- Returns `count` voters to remove: the leader in one of three cases, and otherwise first those that are down.
local function victims(cluster, state, count)
  local leader = core.leader()
  if not core.contains(state.voters, leader) or not chance(1 / 3) then
    return members.least_needed(cluster, state.voters, count)
  end
  return members.union({ leader }, members.least_needed(cluster, without(state.voters, leader), count - 1))
end

-- For each kind of change: limit(state) is the most nodes that it can have now, and plan returns its steps.
local kinds = {
  add = {
    limit = function(state) return math.min(state.grow, state.vacant) end,
    plan = function(cluster, _, count) return { { add = places(cluster, count) } } end,
  },
  remove = {
    limit = function(state) return math.min(state.shrink, #state.voters) end,
    plan = function(cluster, state, count) return { { remove = victims(cluster, state, count) } } end,
  },
  demote = {
    limit = function(state) return #state.learners == 0 and math.min(state.shrink, #state.voters) or 0 end,
    plan = function(cluster, state, count) return { { learners = victims(cluster, state, count) } } end,
  },
  learner = {
    limit = function(state) return #state.learners == 0 and state.vacant or 0 end,
    plan = function(cluster, _, count) return { { learners = places(cluster, count) } } end,
  },
  replace = {
    limit = function(state) return math.min(state.vacant, #state.voters) end,
    plan = function(cluster, state, count, options)
      local old, new = victims(cluster, state, count), places(cluster, count)
      if count > 1 or options.at_once > 1 and chance(0.5) then return { { add = new, remove = old } } end
      local add, remove = { add = new }, { remove = old }
      return cluster:status(old[1]).up and { add, remove } or { remove, add }
    end,
  },
}

-- Returns the steps of the next change, or nil if none is possible. Undoing what earlier changes have left comes
-- first: a size out of bounds, and learners.
local function next_steps(cluster, options)
  local state, view = survey(cluster, options), core.members()
  local possible = {}
  if #view.voters < options.size[1] and kinds.add.limit(state) > 0 then
    possible[1] = kinds.add
  elseif #view.voters > options.size[2] and kinds.remove.limit(state) > 0 then
    possible[1] = kinds.remove
  else
    for _, name in ipairs(options.changes) do
      if kinds[name].limit(state) > 0 then possible[#possible + 1] = kinds[name] end
    end
  end
  if state.learners[1] and (#possible == 0 or chance(0.5)) then
    return { { [state.grow > 0 and chance(0.75) and "add" or "remove"] = { choose(state.learners) } } }
  end
  if #possible == 0 then return nil end
  local kind = choose(possible)
  return kind.plan(cluster, state, random(math.min(options.at_once, kind.limit(state))), options)
end

local function change_once(cluster, options)
  local steps = next_steps(cluster, options)
  if not steps then return end
  local how = { force = options.force, via = options.via, timeout = options.timeout,
    keep_running = chance(options.keep_running) }
  members.carry_out(cluster, how, table.unpack(steps))
end

local function read_options(given)
  if type(given) == "table" and given.clients and given.active then core.fail("write churn {}, with the braces") end
  local options = args.options_of("churn", given, {
    pause = { 1, 4 }, size = args.none, changes = { "add", "remove", "replace", "learner" }, at_once = 1,
    concurrent = 1, keep_running = 0, force = false, via = args.none, timeout = args.none, times = math.huge,
    after = 0, before = math.huge },
    "churn { pause = 2, size = { 3, 7 } }")
  args.check_range("churn: pause", options.pause)
  local pause = type(options.pause) == "table" and options.pause or { options.pause, options.pause }
  if type(pause[1]) == "number" and (pause[1] < 0 or pause[1] > pause[2]) then
    core.fail("churn: pause must be seconds from 0, or { low, high }")
  end
  lib.check_who(options.via)
  members.check_count("churn: at_once", options.at_once)
  if members.check_count("churn: concurrent", options.concurrent) > 15 then
    core.fail("churn: concurrent can be at most 15, the most slots of a cluster")
  end
  for _, key in ipairs { "timeout", "times", "after", "before" } do
    if options[key] ~= nil and type(options[key]) ~= "number" then
      core.fail("churn: " .. key .. ": expected a number, not a " .. type(options[key]))
    end
  end
  if type(options.force) ~= "boolean" then core.fail("churn: force must be true or false") end
  local keep = options.keep_running
  options.keep_running = keep == true and 1 or keep or 0
  if type(options.keep_running) ~= "number" or options.keep_running < 0 or options.keep_running > 1 then
    core.fail("churn: keep_running must be true, false, or a probability from 0 to 1")
  end
  if type(options.changes) == "string" then options.changes = { options.changes } end
  if type(options.changes) ~= "table" or #options.changes == 0 or without(options.changes, CHANGES)[1] then
    core.fail("churn: changes must be a list of some of: " .. table.concat(CHANGES, ", "))
  end
  local size = options.size
  if size and (type(size) ~= "table" or #size ~= 2 or members.check_count("churn: the smallest size", size[1])
      > members.check_count("churn: the largest size", size[2])) then
    core.fail("churn: size must be the smallest and the largest number of voters, as in size = { 3, 7 }")
  end
  return options
end

--| @function churn(options?) -> Nemesis [faults/membership-changes]
--| Keeps making random membership changes.
--|
--| When `churn` removes a node, it picks the leader one time in three, and otherwise prefers a node that is down. When
--| it adds a learner, it promotes or removes that learner in a later change.
--|
--| The shipped scenario `churn` runs this nemesis together with faults. Choose the faults with `--set faults=KIND`,
--| where KIND is `all` (the default), `none`, `process`, `network`, `disk` or `clock`.
--| @option pause Range<seconds> = { 1, 4 } -- the wait before each change
--| @option size integer[] -- the smallest and largest number of voters, as in `{ 3, 7 }`. By default, these are 3 (or
--|   `nodes`, if that is less) and `nodes` + 2. During a replacement, the number can be outside this range
--| @option changes string|string[] = { "add", "remove", "replace", "learner" } -- the kinds of change to make.
--|   `"learner"` adds a learner. You can also list `"demote"`, which turns a voter into a learner, if the target
--|   has that feature (`supports "demote"`)
--| @option at_once integer = 1 -- the maximum number of nodes that one change adds or removes
--| @option concurrent integer = 1 -- the maximum number of changes that are pending at the same time
--| @option keep_running boolean|probability = false -- whether a removed node stays up, or the probability that it does
--| @option times number = no limit -- the number of changes to try
--| @option after seconds = 0 -- the time in the run at which the first wait begins
--| @option before seconds = no limit -- no change starts later than this time in the run
--| @option via Who = the leader -- the node to which harrow sends the requests
--| @option timeout seconds = 20 -- harrow stops requesting a change after this long without progress
--| @option force boolean = false -- request a change even if the cluster would lose its quorum
--| @example churn { pause = 1, size = { 3, 7 } }
local function churn(given)
  local options = read_options(given)
  local function nemesis(cluster)
    core.changes_members()
    local places_count, count = #lib.everyone(cluster), 0
    options.size = options.size or { math.min(3, cluster.size), math.min(cluster.size + 2, places_count) }
    if options.size[2] > places_count then
      core.fail("churn: the largest size is " .. options.size[2] .. ", but the scenario has only " .. places_count
        .. " slots; raise `spares`, up to 15 slots in all")
    end
    if places_count == cluster.size and cluster.size <= options.size[1] then
      core.fail("churn: no slot is vacant, and no node may leave; raise `spares`, or lower the smallest size")
    end
    local function keep_changing(own)
      sleep(math.max(0, options.after - now()))
      while true do
        sleep(math.max(0.01, args.draw("churn: pause", options.pause, own)))
        if count >= options.times or now() > options.before then return end
        count = count + 1
        change_once(own, options)
      end
    end
    for _ = 2, options.concurrent do spawn(keep_changing) end
    keep_changing(cluster)
  end
  args.churns[nemesis] = true
  return core.declare(nemesis, "members")
end

return { churn = args.strict("churn", churn) }
