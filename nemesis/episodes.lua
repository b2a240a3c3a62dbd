-- episodes {}: provokes one situation after another, strikes inside each, and looks whether the cluster gets over it.
--
-- The look judges nothing. If the cluster does not get well, the run can end there, and the usual recovery then gives
-- the verdict. So a shrunk timeline, which has only the faults, fails in the same way.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local waits = core.import("nemesis/waits.lua")
local wait_until, without, none = waits.wait_until, core.without, args.none

local situations, situation_names = {}, {}
for i, row in ipairs(core.import("nemesis/situations.lua")) do
  situations[row.name], situation_names[i] = row, row.name
end

local MOMENT_WAIT = 1 / 2 -- of the patience: a strike whose moment has not come by then begins anyway
local SHORTEST_SECONDS = 0.001 -- of an episode, so that repeating it lets time pass

-- Returns the node that a strike hits. A bystander is hit only once, if there are enough.
local roles = {
  actor = function(_, scene) return scene.actor end,
  partner = function(_, scene) return scene.partner or scene.actor end,
  leader = function(_, scene) return scene.leader end,
  anyone = function(cluster) return cluster:random_node() end,
  bystander = function(cluster, scene)
    local others = without(cluster.nodes, { scene.actor, scene.partner })
    local unhit = without(others, scene.hit)
    return choose(unhit[1] and unhit or others[1] and others or cluster.nodes)
  end,
}

-- Says that an episode has not tested what it describes.
local function report_miss(scene, text, ...)
  core.fallback(("episode %d " .. text):format(scene.number, ...), nil, scene.is_required and "omitted" or "note")
end

local function await_trigger(cluster, scene, strike, node)
  if not strike.when or strike.when == "done" then return node end
  local watched = strike.on == "anyone" and lib.everyone(cluster) or node
  local reached = cluster:await(strike.when, watched, MOMENT_WAIT * scene.patience)
  if not reached then report_miss(scene, 'did not see "%s" in time, and struck without it', strike.when) end
  return reached or node
end

-- The strike begins `at` seconds after its trigger, which it awaits from `delay` seconds on.
local function launch(scene, strike, delay, at)
  spawn(function(cluster)
    if delay > 0 then sleep(delay) end
    local node = await_trigger(cluster, scene, strike, roles[strike.on](cluster, scene))
    if at > 0 then sleep(at) end -- even a sleep of 0 would let a node go on from its step
    local peer = node == scene.actor and scene.partner or scene.actor
    cluster.there, cluster.some_peers = node, node == scene.actor and scene.partners or peer ~= node and { peer } or nil
    scene.hit[#scene.hit + 1] = node

    local fault = cluster:start(strike.fault)
    scene.waiting = scene.waiting - 1
    sleep(args.draw("episodes: lasts", strike.lasts))
    cluster:stop(fault)
    scene.unfinished = scene.unfinished - 1
  end)
end

-- Returns when the situation is over.
local function play(cluster, scene, row)
  local times, lead = {}, 0
  for i, strike in ipairs(scene.strikes) do
    times[i] = args.draw("episodes: at", strike.at)
    lead = math.max(lead, -times[i])
  end
  scene.is_struck_first = lead > 0

  local function launch_all(are_at_end, delay)
    for i, strike in ipairs(scene.strikes) do
      if (strike.when == "done") == are_at_end then launch(scene, strike, delay + math.min(times[i], 0), times[i]) end
    end
  end
  launch_all(false, lead)
  sleep(lead)
  sleep(0) -- the strikes must await their moments before the situation begins
  if row.provoke then row.provoke(cluster, scene) end
  launch_all(true, 0)
end

local function new_scene(cluster, episode, options, last_hit)
  local scene = setmetatable({ hit = {}, waiting = #episode.strikes, unfinished = #episode.strikes,
    patience = options.patience, voters = options.voters or { 1, math.huge } }, { __index = episode })
  scene.is_required = not (options.optional or options.repeats)
  scene.away = args.draw("episodes: away", episode.away)
  scene.leader = not core.services() and lib.await_leader(cluster, core.hides_roles() and 0 or options.patience)
    or cluster:random_node()

  local followers = cluster:without(scene.leader)
  local follower = followers[1] and choose(followers)
  local same = episode.actor == "same" and core.contains(cluster.nodes, last_hit) and last_hit
  scene.actor = same or episode.actor ~= "leader" and follower or scene.leader
  scene.partner = scene.actor == scene.leader and follower or scene.actor ~= scene.leader and scene.leader or nil
  return scene
end

-- Returns the row of the episode's situation, or of one that is possible in its place.
local function prepare(cluster, scene)
  local row, tried = scene.row, {}
  while row.prepare and row.prepare(cluster, scene) == false do
    tried[row] = true
    row = situations[row.otherwise or "steady"]
    if tried[row] then row = situations.steady end
  end
  if row ~= scene.row then
    report_miss(scene, 'had "%s" in place of "%s", which was impossible', row.name, scene.row.name)
  end
  return row
end

local function compact(cluster, scene)
  for _, node in ipairs(cluster:without(scene.absent)) do cluster:upkeep(scene.task, node) end
end

-- Returns whether the cluster is well again. A write may cure a replica that is stuck, so an idle episode looks first.
local function look(cluster, scene)
  local function await_replicas() return core.services() or waits.await_caught_up(cluster, scene.patience) end
  wait_until(function() return scene.unfinished == 0 end)
  if scene.idle and not await_replicas() then return false end
  core.set_idle(false)
  local healed = now()
  return wait_until(function() return core.has_progressed(healed) end, scene.patience) and await_replicas()
end

-- Returns whether the cluster is well again, and the node that was hit last.
local function run_episode(cluster, episode, options, last_hit)
  core.begin_episode()
  local scene = new_scene(cluster, episode, options, last_hit)
  local row = prepare(cluster, scene)
  core.set_idle(episode.idle)
  if episode.task and episode.situation ~= "task" then compact(cluster, scene) end
  play(cluster, scene, row)
  wait_until(function() return scene.waiting == 0 end)
  return not episode.look or look(cluster, scene), scene.hit[#scene.hit] or scene.actor
end

local function check_choice(what, value, choices)
  if core.contains(choices, value) then return value end
  core.fail(("episodes: %s must be one of %s, not %s"):format(what, table.concat(choices, ", "), tostring(value)))
end

--| @type Strike [faults/schedules]
--| One fault of an [episode](faults.md#episodes).
--| @option fault Fault = required -- the fault. In it, `"there"` is the node of `on`. `"peers"` is the actor, or its
--|   partner if `"there"` is the actor
--| @option on string = "actor" -- `"actor"`, `"partner"`, `"leader"` (of the time before the situation), `"bystander"`
--|   (neither actor nor partner), or `"anyone"`, which with a moment is the first node to reach it
--| @option when string = the start of the situation -- a [moment](hunts.md#moments) of that node, such as
--|   `"after rename"`; or `"done"` for the end of the situation. If the moment does not come within half of
--|   `patience`, the fault begins anyway, and the result says so
--| @option at Range<seconds> = 0 -- the time from then until the fault begins. Without `when`, it can be negative
--| @option lasts Range<seconds> = 1 -- how long the fault lasts
local function read_strike(given)
  local strike = args.options_of("a strike", given, { fault = none, on = "actor", when = none, at = 0, lasts = 1 },
    'strikes = { { fault = process.kill("there"), at = 0.01 } }')
  args.check_fault(strike.fault)
  check_choice("`on`", strike.on, { "actor", "partner", "leader", "bystander", "anyone" })
  args.check_range("episodes: lasts", strike.lasts)
  local at = args.check_range("episodes: at", strike.at)
  if strike.when and type(strike.when) ~= "string" then core.fail("episodes: `when` must be the name of a moment") end
  if strike.when and type(at) ~= "function" and (tonumber(at) or at[1]) < 0 then
    core.fail("episodes: a strike cannot come before its `when`; let `at` be 0 or more")
  end
  return strike
end

--| @type Episode
--| A situation, and the strikes inside it.
--| @option situation string|Nemesis = "steady" -- one of `harrow help episode-situations`; or a nemesis that ends, such
--|   as an operator's procedure
--| @option actor string = "follower" -- who acts, if the situation leaves that open: `"leader"`, `"follower"`, or
--|   `"same"` for the node that the previous episode hit last
--| @option strikes Strike[] = {} -- the faults
--| @option absence Fault = partition.one("there") -- how the situation takes a node away
--| @option away Range<seconds> = 1 -- how long that node stays away
--| @option candidacy string -- for `election`: the moment at which a follower counts as a candidate. Without it, harrow
--|   polls the roles, and may miss a short election. `"before sync"` suits a system that stores its votes. A
--|   [log line](target-file.md#log-lines) of the candidate suits any
--| @option task string -- the maintenance task of the situation `task`. Before any other situation, each node that is
--|   not away runs it, for example to compact its log
--| @option keep_running boolean = false -- a node that the situation removes stays up
--| @option service Who = "all" -- for the situation `request`: the nodes among which the actor is
--| @option idle boolean = false -- the workload starts no operations, from the situation's start until the replicas
--|   have caught up
--| @option look boolean = true -- if false, the next episode begins as soon as this situation is over and all its
--|   strikes have begun
local function read_episode(given)
  local episode = args.options_of("an episode", given, { situation = "steady", actor = "follower", strikes = {},
    absence = none, away = 1, candidacy = none, task = none, keep_running = false, service = none, idle = false,
    look = true }, '{ situation = "transfer", strikes = { ... } }')
  local situation, strikes = episode.situation, {}
  episode.row = type(situation) == "function" and { provoke = function(cluster) situation(cluster) end }
    or situations[check_choice("`situation`", situation, situation_names)]
  check_choice("`actor`", episode.actor, { "leader", "follower", "same" })
  args.check_range("episodes: away", episode.away)
  lib.check_who(episode.service)
  if episode.row.away then episode.absence = args.check_fault(episode.absence or partition.one("there")) end
  if situation == "task" and not episode.task then core.fail('episodes: the situation "task" needs the option task') end
  if situation == "request" and not core.services() then core.fail('episodes: "request" needs services') end
  if type(episode.strikes) ~= "table" or next(episode.strikes) and not episode.strikes[1] then
    core.fail("episodes: `strikes` must be a list, as in strikes = { { fault = ... } }")
  end
  for i, strike in ipairs(episode.strikes) do strikes[i] = read_strike(strike) end
  episode.strikes = strikes
  return episode
end

-- Tells the loader what the world must offer for the episode.
local function declare(nemesis, episode)
  local parts = {}
  for _, strike in ipairs(episode.strikes) do
    parts[#parts + 1] = strike.fault
    if strike.when and strike.when ~= "done" then core.declare(nemesis, nil, { when = strike.when }) end
  end
  parts[#parts + 1] = episode.row.away and episode.absence or nil
  parts[#parts + 1] = type(episode.situation) == "function" and episode.situation or nil
  if episode.task then core.declare(nemesis, "upkeep") end
  core.declare(nemesis, episode.row.starts, { when = episode.candidacy })
  core.inherit(nemesis, parts)
end

local function read_options(given)
  local named, list = {}, {}
  if type(given) ~= "table" or not given[1] then
    core.fail('episodes: expected a list of episodes, as in episodes { { situation = "transfer", strikes = { ... } } }')
  end
  for key, value in pairs(given) do
    if math.type(key) == "integer" then list[key] = read_episode(value) else named[key] = value end
  end
  for number, episode in ipairs(list) do episode.number = number end
  local options = args.options_of("episodes", named, { after = 0, before = math.huge, patience = 10, rest = 0,
    voters = none, repeats = false, ends_run = false, optional = false })
  for _, key in ipairs { "after", "before", "patience" } do
    if type(options[key]) ~= "number" or options[key] < 0 then core.fail("episodes: " .. key .. " must be seconds") end
  end
  args.check_range("episodes: rest", options.rest)
  if options.voters and type(args.check_range("episodes: voters", options.voters)) ~= "table" then
    core.fail("episodes: voters must be the smallest and the largest number of voters, as in voters = { 3, 5 }")
  end
  return options, list
end

--| @function episodes(options) -> Nemesis
--| Runs [episodes](faults.md#episodes) one after another. Each provokes a situation, injects faults at given points of
--| it, heals them, and waits until the cluster has made progress.
--|
--| The cluster has made progress once an operation other than a read has succeeded, and all members have caught up.
--| @option [integer] Episode -- the episodes
--| @option after seconds = 0 -- the time in the run at which the first rest begins
--| @option before seconds = no limit -- no episode starts later than this time in the run
--| @option rest Range<seconds> = 0 -- the wait before each episode
--| @option patience seconds = 10 -- the longest wait for each thing that should happen, such as an election, a
--|   membership change or progress
--| @option voters integer[] = any number -- the smallest and the largest number of voters after a membership change
--| @option repeats boolean = false -- begin again after the last episode
--| @option ends_run boolean = false -- end the main phase after the last episode, and after one without progress. No
--|   later fault can then cure a stuck cluster before the [recovery](checks.md#recovery) judges it
--| @option optional boolean = false -- the run needs only some of the episodes. Otherwise, it is unknown if it ends
--|   before the last is complete. Without `repeats`, it is also unknown if a moment or a situation did not come
--| @example episodes { after = 2, repeats = true,
--|   { situation = "transfer", strikes = { { fault = process.kill("there"), at = { 0, 0.01 } } } } }
local function episodes(given)
  local options, list = read_options(given)
  local function nemesis(cluster)
    local function mark(number, is_done)
      if not options.optional then core.step("episode " .. number, is_done, true) end
    end
    for number = 1, #list do mark(number, false) end
    sleep(math.max(0, options.after - now()))
    local count, is_well, last_hit = 0, true, nil
    while (count < #list or options.repeats) and (is_well or not options.ends_run) do
      local rest = math.max(SHORTEST_SECONDS, args.draw("episodes: rest", options.rest))
      core.announce_fault(rest)
      sleep(rest)
      if now() > options.before then break end
      is_well, last_hit = run_episode(cluster, list[count % #list + 1], options, last_hit)
      count = count + 1
      if count <= #list then mark(count, true) end
    end
    if options.ends_run then core.end_main_phase() else core.set_idle(false) end
  end
  for _, episode in ipairs(list) do declare(nemesis, episode) end
  return nemesis
end

return { episodes = args.strict("episodes", episodes) }
