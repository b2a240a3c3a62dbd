-- The situations that an episode can provoke. A row has what episodes.lua runs:
--   prepare    function(cluster, scene): leads up to the situation. It may change the scene's `actor` and `partner`,
--              and returns false if the situation is impossible now
--   provoke    function(cluster, scene): begins the situation, and returns when it is over
--   otherwise  the situation that replaces an impossible one; by default "steady"
--   starts     the kind of fault that these functions start, if the world must be ready for it
--
-- and what a hunt needs to generate it (harness/script/draw/draw.lua explains the last three):
--   actors     the values of the option `actor` that make sense
--   away       the range of the option `away`, in election timeouts; the situation then needs an `absence`
--   crashes    that absence must be a crash
--   weight, needs, uses
--
-- A scene has the options of its episode and of episodes {}, the nodes `actor`, `partner` and `leader`, and
-- `is_struck_first` if a strike comes before the situation.
local core = ...
local waits = core.import("nemesis/waits.lua")
local contains = core.contains

local IN_FLIGHT = 1 / 16 -- of the patience: the time in which followers may still get entries of a lost leader
local CANDIDATE_POLL_SECONDS = 0.002 -- an election takes about one round trip and two syncs

local function members() return core.import("nemesis/members.lua") end -- most runs change none

local function send_away(cluster, scene, node)
  cluster.there, cluster.some_peers = node, nil
  local absence = cluster:start(scene.absence)
  function scene.bring_back() cluster:stop(absence) end
  scene.absent = node
end

-- Returns another node that leads; or with `or_campaigns`, one that has only begun to ask for votes.
local function successor(cluster, scene, or_campaigns)
  for _, node in ipairs(cluster:without(scene.leader)) do
    local role = core.status(node).role
    if role == "leader" or or_campaigns and role == "candidate" then return node end
  end
end

local function await_candidate(cluster, scene)
  if not scene.candidacy then
    local function candidate() return successor(cluster, scene, true) end
    return waits.wait_until(candidate, scene.patience, CANDIDATE_POLL_SECONDS)
  end
  sleep(IN_FLIGHT * scene.patience)
  return cluster:await(scene.candidacy, cluster:without(scene.leader), scene.patience)
end

local function await_new_leader(cluster, scene)
  return waits.wait_until(function() return successor(cluster, scene) end, scene.patience)
end

local function lose_leader_until(await_actor)
  return function(cluster, scene)
    if cluster.size < 2 then return false end
    send_away(cluster, scene, scene.leader)
    scene.partner, scene.actor = scene.leader, await_actor(cluster, scene) or choose(cluster:without(scene.leader))
  end
end

local function bring_leader_back(_, scene)
  sleep(scene.away)
  scene.bring_back()
end

local function keep_actor_away(cluster, scene)
  send_away(cluster, scene, scene.actor)
  sleep(scene.away)
end

local function let_actor_catch_up(cluster, scene)
  scene.bring_back()
  local goal = waits.highest(cluster, "applied_index", core.status(scene.actor).kind)
  waits.wait_until(function()
    local status = core.status(scene.actor)
    return status.up and status.role and status.applied_index >= goal
  end, scene.patience)
end

-- harrow would hold the request back while a fault makes it unsafe. An operator cannot know that, and asks anyway.
local function change(cluster, scene, lists)
  lists.timeout, lists.keep_running = scene.patience, scene.keep_running
  if scene.is_struck_first and contains(cluster.nodes, scene.leader) and not core.members().dead[1] then
    lists.via, lists.force = scene.leader, true
  end
  return cluster:change(lists)
end

local function can_grow(scene) return #core.members().voters < scene.voters[2] end

local function take_slot(cluster, scene)
  if not members().vacancies(cluster)[1] then return false end
  scene.actor, scene.partner = members().take_places("episodes", cluster, 1)[1], scene.leader
end

local function take_voter(_, scene)
  local voters = core.members().voters
  return #voters > scene.voters[1] and contains(voters, scene.actor)
end

local function take_learner(cluster, scene)
  local learner = core.members().learners[1]
  if not can_grow(scene) or not learner and take_slot(cluster, scene) == false then return false end
  if not learner then return cluster:change { learners = scene.actor, timeout = scene.patience } == "done" end
  scene.actor, scene.partner = learner, scene.leader
end

local function changing(list)
  return function(cluster, scene) change(cluster, scene, { [list] = scene.actor }) end
end

local ANY, FOLLOWER = { "leader", "follower", "same" }, { "follower", "follower", "same" }

--| @term episode-situations [faults/schedules]
--| The situations of an [episode](faults.md#episodes), with the node that is their *actor*.
--|
--| The *partner* is the leader. If the leader is the actor, it is a follower. A situation is over at the time that is
--| given in brackets.
--|
--| - `steady`: nothing happens but the load. The option `actor` chooses the node.
--| - `election`: the leader gets the `absence`, and the situation begins when another node stands for election. That
--|   node is the actor, and the old leader its partner (`away` seconds later, when the old leader returns).
--| - `new_leader`: the same, but it begins when the actor leads.
--| - `restart`, `catch_up`: the actor gets the `absence` for `away` seconds, and the situation begins when it returns
--|   (it has caught up). A hunt makes the first a short crash, and the second so long that it may need a snapshot.
--| - `transfer`: the leader is asked to hand over to the actor (the actor leads).
--| - `task`: the actor runs the maintenance `task` (the task has ended).
--| - `join`, `learner`: the actor is a new voter, or a new learner (the change has an outcome, as for the next four).
--| - `promotion`: the actor is a learner that gets a vote. If there is none, one joins first.
--| - `demotion`, `removal`: the actor loses its vote, or leaves.
--| - `replacement`: one change adds a new node, and removes the actor. The new node is its partner.
--| - `request`: on a target with services, the actor is a node of `service`. Its partner is a service that it has
--|   called, or else one that has called it.
--|
--| If a membership change is impossible, because no slot is vacant or the voters would leave their range, harrow makes
--| the opposite change. Any other situation that the cluster cannot have becomes `steady`. The result says so.
return {
  { name = "steady", weight = 6, needs = "one_cluster", actors = ANY },
  { name = "election", weight = 4, needs = "fails_over", away = { 0.03, 6 },
    prepare = lose_leader_until(await_candidate), provoke = bring_leader_back },
  { name = "new_leader", weight = 4, needs = "fails_over", away = { 0.03, 6 },
    prepare = lose_leader_until(await_new_leader), provoke = bring_leader_back },
  { name = "restart", weight = 4, needs = "one_cluster durable", actors = ANY, away = { 0.02, 0.5 }, crashes = true,
    prepare = keep_actor_away, provoke = let_actor_catch_up },
  { name = "catch_up", weight = 8, needs = "one_cluster links", actors = ANY, away = { 2, 12 },
    prepare = keep_actor_away, provoke = let_actor_catch_up },
  { name = "transfer", weight = 4, needs = "one_cluster links transfer", uses = "transfer", actors = FOLLOWER,
    provoke = function(cluster, scene)
      if not cluster:transfer(scene.actor) then return end
      waits.wait_until(function() return core.leader() == scene.actor end, scene.patience / 4)
    end },
  { name = "task", weight = 4, needs = "maintains", actors = ANY, starts = "upkeep",
    provoke = function(cluster, scene) cluster:upkeep(scene.task, scene.actor) end },

  { name = "join", weight = 6, needs = "changes", starts = "members", otherwise = "removal",
    prepare = function(cluster, scene) return can_grow(scene) and take_slot(cluster, scene) end,
    provoke = changing "add" },
  { name = "learner", weight = 2, needs = "changes learners", starts = "members", otherwise = "promotion",
    prepare = take_slot, provoke = changing "learners" },
  { name = "promotion", weight = 4, needs = "changes learners", starts = "members", otherwise = "removal",
    prepare = take_learner, provoke = changing "add" },
  { name = "demotion", weight = 2, needs = "changes demote", actors = ANY, starts = "members", otherwise = "promotion",
    prepare = take_voter, provoke = changing "learners" },
  { name = "removal", weight = 6, needs = "changes", actors = ANY, starts = "members", otherwise = "join",
    prepare = take_voter, provoke = changing "remove" },
  { name = "replacement", weight = 3, needs = "changes", actors = ANY, starts = "members", otherwise = "removal",
    prepare = function(cluster, scene)
      local old = scene.actor
      if not contains(core.members().voters, old) or take_slot(cluster, scene) == false then return false end
      scene.actor, scene.partner = old, scene.actor
    end,
    provoke = function(cluster, scene) change(cluster, scene, { add = scene.partner, remove = scene.actor }) end },

  { name = "request", needs = "application", prepare = function(cluster, scene)
    local aim = { on = scene.service, link = random(1 << 20) }
    if not core.import("nemesis/aim.lua").choose_nodes(cluster, aim, 0) then return false end
    scene.actor, scene.partners = cluster.there, cluster.some_peers
    scene.partner = choose(scene.partners)
  end },
}
