-- What the faults of one cluster can aim at: nodes, links, kinds, programs and moments. A row of faults.lua gets an
-- *aim*, `x`, and asks it for selections such as x:some(). So the same row can hit any node, or only the node "there".
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local pick, extend, unpack = Draw.pick, Draw.extend, table.unpack

local function names_leader() return supports "leader" or supports "leaders" or supports "status" end

-- Returns the parts of the cluster: its kinds, the programs of nodes that have several, the last node of a kind with
-- three or more, and its moments. `d` gets the conditions that follow from these.
local function find(d, cluster)
  local kinds, programs, holders, expendable, count = {}, {}, {}, nil, 0
  for id, node in ipairs(nodes_of(cluster.nodes) or {}) do
    if node.kind and node.kind ~= kinds[#kinds] then kinds[#kinds + 1], count = node.kind, 0 end
    count = count + 1
    if count >= 3 then expendable = id end
    for _, name in ipairs(#node.programs > 1 and node.programs or {}) do
      if not holders[name] then programs[#programs + 1], holders[name] = name, {} end
      table.insert(holders[name], id)
    end
  end
  -- Faults wait for the moments of a membership change only in runs that have changes.
  local of_changes = supports "membership" and moments "change" or {}
  local others = core.without(moments(), of_changes)

  d:assume {
    links = cluster.nodes >= 3, leased = cluster.leased or false, moments = #others > 0,
    fuse = param("power", true), -- real processes need FUSE for most faults of disks
    messages = #message_names() > 0, maintains = #d:tasks() > 0,
    -- Without disks, a cluster of one or two nodes tolerates no crash, so only --set faults gives it one.
    tolerates_crash = not (d.forgets and d.any_fault and cluster.nodes < 3),
    expendable = expendable ~= nil, -- only one node ever loses its data, and the rest of its kind must be a majority
    replaceable = #kinds <= 1 or supports "failover" or not names_leader(), -- see Anywhere:doomed
    fails_over = cluster.nodes >= 3 and #kinds <= 1
      and (d.bundled or supports "failover" and names_leader() and not supports "leaders"),
  }
  local can_stop = d:may_use "kill" or d:may_use "stop" or d:may_use "pause" and not d.avoid
  d:assume { programs = #programs > 0 and can_stop, kinds = #kinds > 1 and (can_stop or d:may_use "cut") }
  return { kinds = kinds, programs = programs, holders = holders, expendable = expendable, moments = others,
    change_moments = of_changes }
end

local Anywhere = {}

-- One of these multiples of the election timeout.
function Anywhere:T(...) return data.rounded(pick(...) * self.timeout) end

function Anywhere:one() return self.only or pick(self.leader, self.leader, "follower", "random") end

function Anywhere:some()
  return self.only or pick(self.leader, self.leader, "follower", "random", "random", "some", "minority", "majority",
    "all")
end

-- A sender and a receiver.
function Anywhere:pair()
  local followers = pick("follower", "followers")
  return unpack(pick({ self.leader, followers }, { followers, self.leader }))
end

-- These two add the fields that select links to the options of a fault.
function Anywhere:links(options)
  local leader = self.leader
  return data.merge(options, pick({}, {}, {}, { nodes = leader }, { nodes = "random" }, { to = leader },
    { from = leader }))
end

function Anywhere:client_links(options)
  return data.merge(options, { clients = "only" },
    pick({}, { from = "all" }, { from = self.leader }, { to = "all" }, { nodes = self.leader }))
end

function Anywhere:expendable() return #self.parts.kinds > 1 and self.parts.expendable or 1 end

-- process.destroy keeps a majority of all nodes, which may not include the only database. So with kinds, it gets the
-- expendable node, too. And a leader that nobody replaces must stay.
function Anywhere:doomed()
  return #self.parts.kinds > 1 and self.parts.expendable or supports "failover" and self:one() or "follower"
end

-- Any fault hits the node "there", or some of its links.
local There = extend(Anywhere, { one = function() return "there" end, some = function() return "there" end })

-- In most systems, two followers send each other nothing. A long run has enough rounds to hit such a link, too. A short
-- one takes all links of a node.
function There:pair()
  local far = self.is_dense and "others" or pick("peer", "peers")
  return unpack(pick({ "there", far }, { far, "there" }))
end

function There:links(options)
  if self.is_dense or chance(0.6) then return data.merge(options, { [pick("nodes", "from", "to")] = "there" }) end
  return data.merge(options, pick({ from = "there", to = "peers" }, { from = "peers", to = "there" }))
end

-- Clients that are not pinned avoid followers.
function There:client_links(options)
  if not self.is_pinned then return Anywhere.client_links(self, options) end
  return data.merge(options, { clients = "only", [pick("nodes", "from", "to")] = "there" })
end

-- The nodes around "there".
local Nearby = extend(Anywhere, {})
function Nearby:one() return self.only or pick("peer", self.leader) end
function Nearby:some() return self.only or pick("peer", "peers", "others", self.leader) end

-- In a strike of an episode, "there" has the role that the strike names, and "peers" is the node that it works with.
local Strike = extend(There, {})
function Strike:some() return self.only or chance(0.8) and "there" or pick("all", "minority", "others") end

function Strike:pair()
  local far = pick("peers", "others")
  return unpack(pick({ "there", far }, { far, "there" }))
end

local function new(d, run)
  local is_dense = run.size.dense and names_leader()
  local function aim(class, leader)
    return extend(class, { d = d, parts = run.parts, timeout = run.cluster.timeout, nodes = run.cluster.nodes,
      only = run.cluster.nodes == 1 and 1, is_dense = is_dense, is_pinned = run.load.pinned, leader = leader })
  end
  -- Each fault would wait 5 s for a leader that the target cannot name, which is most of a short run.
  local leader = run.size.dense and not is_dense and "random" or "leader"
  return { anywhere = aim(Anywhere, leader), there = aim(There, leader), nearby = aim(Nearby, leader),
    strike = aim(Strike, "there") }
end

return { find = find, new = new, names_leader = names_leader }
