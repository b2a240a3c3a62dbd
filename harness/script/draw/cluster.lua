-- Chooses the cluster of a run, its Byzantine nodes and its membership changes. scenario.lua explains `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local faults = core.import("harness/script/draw/faults.lua")
local pick, odds, refuse_if = Draw.pick, Draw.odds, Draw.refuse_if
local clusters = {}

local NODES_MAX = 15
local SMALL_SEEDS = 20 -- with a slow start, these have three nodes

-- Returns the largest of the ascending sizes that does not exceed the wanted one. It has three nodes if any size has.
local function nearest(sizes, wanted)
  local found = sizes[1]
  for _, size in ipairs(sizes) do
    if size <= wanted or found < 3 then found = size end
  end
  return found
end

-- Some bugs of a replicated log need a leader, its successor and a node that is away. A run costs about as much as it
-- has nodes, so only the simple workloads, which test the log as well as any, often get that many.
local function third_party_nodes(d, run)
  local usual, fewest = odds("large", run.workload.simple and 0.4 or 0.06) and pick(4, 5, 5, 5, 5, 5, 5, 7) or 3, 1
  if d:holds "slow_start" then -- the first red run should be cheap to shrink
    usual = core.seed() > SMALL_SEEDS and odds("stays large", 0.4) and math.min(usual, 5) or 3
  end
  if d.stated.sizes then return nearest(d.stated.sizes, usual) end
  local outline = nodes_of(usual)
  if outline and outline[1].kind == outline[usual].kind then return usual end

  -- The kind without a fixed number gets up to three nodes. A fault that --set asks for may need all three.
  while fewest < NODES_MAX and not nodes_of(fewest) do fewest = fewest + 1 end
  local nodes = math.max(3, fewest + (d.any_fault and pick(0, 1, 1, 2, 2) or 2))
  while nodes > 1 and not nodes_of(nodes) do nodes = nodes - 1 end
  return nodes
end

-- One or two nodes rule out most faults and kinds of run.
local function bundled_nodes(d)
  local is_free = d.any_fault
    and not (given "quorum" or given "procedure" or given "members" or given "elections" or d:selection "situations")
  if is_free and odds("tiny", 0.04) then return random(2) end
  return d.stated.byzantine and pick(4, 4, 4, 4, 4, 4, 4, 4, 4, 5, 7) or d.bundled_process and pick(3, 3, 3, 3, 3, 5)
    or pick(3, 3, 3, 3, 3, 3, 5, 5, 5, 4, 7)
end

-- `timeout` is the election timeout.
function clusters.choose(d, run)
  local timeout = param("election_timeout",
    d.bundled and Draw.at_least("heartbeat", 3, Draw.one_of("election_timeout", 0.15, 0.3, 0.3, 0.5))
    or Draw.stated_timeout(d.stated))
  local read_mode = d.bundled and (supports "session_reads" and param("reads", "local")
    or Draw.setting("reads", "index", "index", "lease", "lease", "log"))
  -- A bad lease shows only if a deposed leader gets a read at the right time, so such runs have more of both.
  return { timeout = timeout, read_mode = read_mode, leased = read_mode == "lease" and supports "transfer",
    nodes = param("nodes", Draw.decide("nodes", d.bundled and bundled_nodes or third_party_nodes, d, run)) }
end

-- Whether the run may have the fault `name`, which needs the `feature`. --set may ask for more nodes with it than the
-- target tolerates; that key has the feature's name.
local function may_be_byzantine(d, nodes, name, feature)
  local may = (given(feature) ~= nil or core.byzantine_max(nodes) > 0) and supports(feature)
  refuse_if(not may and supports(feature) and d.wanted_faults and d.wanted_faults[name],
    ("faults=%s: this target and cluster tolerate no %s; add --set %s=1 to have one anyway"):format(name, name,
      feature))
  return may
end

-- Returns how many nodes get twins, and how many lie. Such a node stays faulty, so a run has only one of the two
-- kinds, and loses no other node.
local function choose_byzantine(d, run)
  local offers_twins, offers_liars = core.contains(run.faults, faults.named.twin),
    core.contains(run.faults, faults.named.lie)
  local is_free = not run.wants_members and (given "procedure" or "none") == "none" and given "episodes" ~= "true"
    and not d:selection "situations"
  local may_twin = is_free and given "quorum" ~= "true" and (given "liars" or "0") == "0"
  local draws_twins = may_twin and offers_twins
    and (not (d.any_fault or offers_liars) or odds("twins", offers_liars and d.any_fault and 0.35 or 0.5))
  local most = core.byzantine_max(run.cluster.nodes)
  local twins = (draws_twins or given "twins")
    and param("twins", draws_twins and math.min(most, NODES_MAX - run.cluster.nodes) or 0) or 0
  refuse_if(twins > 0 and not may_twin,
    "twins needs members=false, quorum=false, liars=0, episodes=false and procedure=none")

  local draws_liars = is_free and offers_liars and twins == 0 and (not d.any_fault or odds("liars", 0.75))
  local liars = (draws_liars or given "liars") and param("liars", draws_liars and most or 0) or 0
  refuse_if(liars > 0 and not is_free, "liars needs members=false, episodes=false and procedure=none")
  return twins, liars
end

-- Adds the rows of the `faults` that are offered, whether --set `wants_members` to change, the numbers of `twins` and
-- `liars`, and whether the run `is_byzantine`.
function clusters.offer_faults(d, run)
  local nodes = run.cluster.nodes
  d:assume { byzantine = may_be_byzantine(d, nodes, "twin", "twins"),
    lying = may_be_byzantine(d, nodes, "lie", "liars") }
  run.faults = d:offered(faults.rows, "faults", true)

  -- A run records the first default of a parameter, so `members` gets its default only once that has been chosen.
  run.wants_members = not d.any_fault and core.contains(run.faults, faults.named.members)
  for _, row in ipairs(core.import("nemesis/situations.lua")) do
    run.wants_members = run.wants_members or row.starts == "members"
      and (d:selection "situations" or {})[row.name] ~= nil
  end
  if given "members" then run.wants_members = param("members", run.wants_members) end
  refuse_if(given "faults" == "members" and not run.wants_members,
    "faults=members and --set members=false leave no fault")
  refuse_if(run.wants_members and not supports "membership", "members=true: this target's membership is fixed")

  run.twins, run.liars = choose_byzantine(d, run)
  run.is_byzantine = run.twins + run.liars > 0
end

-- Some runs have membership changes. These get the range of their `voters`, and `spares`.
function clusters.plan_changes(d, run)
  local nodes, smallest, largest = run.cluster.nodes, d:size_limits()
  local fits = d.any_fault and d:may_use "members" and supports "membership" and smallest < largest
    and not (run.times.faults_end or run.load.single_fault or run.is_byzantine)
    and not (run.size.dense and run.times.is_early) -- harrow changes nothing before the first nodes have all joined
  -- Changes double the cost of a short run. Their bugs are in the log, which the simple workloads test as well as any.
  local fraction = run.size.dense and not run.workload.simple and 0.02 or run.theme == "episodes" and 0.4
    or d.bundled and 0.22 or 0.3
  given "min_voters" -- every seed accepts it, although only some have changes
  if not param("members", run.wants_members or fits and odds("members", fraction)) then return end

  run.spares = math.min(d.bundled and Draw.one_of("spares", 1, 1, 2, 3, 4) or Draw.one_of("spares", 1, 2, 2),
    largest - nodes)
  run.voters = { math.min(nodes, math.max(smallest, Draw.setting("min_voters", 1, 2, 2, 3))), nodes + run.spares }
end

return clusters
