-- What the faults of one cluster can aim at: nodes, links, kinds, programs and moments. faults.lua refers to these by
-- words and conditions.
local core = ...
local text = core.import("harness/script/draw/code.lua")
local code, either, extend = text.code, text.either, text.extend

local function names_leader() return supports "leader" or supports "leaders" or supports "status" end

-- Returns the parts of the cluster: its kinds, the programs of nodes that have several, the last node of a kind with
-- three or more, its moments, and the conditions that all these give to the rows.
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

  local conditions = {
    links = cluster.nodes >= 3, durable = not d.forgets, kinds = #kinds > 1, leased = cluster.leased or false,
    fuse = param("power", true), -- real processes need FUSE for most faults of disks
    moments = #others > 0, messages = #message_names() > 0,
    -- Without disks, a cluster of one or two nodes tolerates no crash, so only --set faults draws one.
    tolerates_crash = not (d.forgets and d.any_fault and cluster.nodes < 3),
    expendable = expendable ~= nil, -- only one node ever loses its data, and the rest of its kind must be a majority
    replaceable = #kinds <= 1 or supports "failover" or not names_leader(), -- see the word `doomed`
  }
  return { kinds = kinds, programs = programs, holders = holders, expendable = expendable, moments = others,
    change_moments = of_changes, conditions = conditions }
end

-- In most systems, two followers send each other nothing. A long run has enough rounds to hit another link, too, but a
-- short one must aim at those of the leader.
local function busy_links(leader)
  return either(', nodes = "there"', ', from = "there"', ', to = "there"'),
    either('"there", "others"', '"others", "there"', leader .. ', "follower"', '"follower", ' .. leader)
end

-- Returns three sets of words: the `usual` ones, `focused` ones with which any fault hits the node "there" or some of
-- its links, and `nearby` ones for the nodes around it.
local function words(cluster, parts, is_dense, is_pinned)
  -- Each fault would wait 5 s for a leader that the target cannot name, which is most of a short run.
  local leader = is_dense and not names_leader() and '"random"' or '"leader"'
  local follower, any, only = '"follower"', '"random"', cluster.nodes == 1 and 1
  local one, of_kind = only or either(leader, leader, follower, any), #parts.kinds > 1 and parts.expendable
  local usual = { leader = leader, one = one, expendable = of_kind or 1,
    some = only or either(leader, leader, follower, any, any, '"some"', '"minority"', '"majority"', '"all"'),
    clientside = code('clients = "only"%s',
      either("", ', from = "all"', ", from = " .. leader, ', to = "all"', ", nodes = " .. leader)),
    links = either("", "", "", ", nodes = " .. leader, ", nodes = " .. any, ", to = " .. leader, ", from = " .. leader),
    pair = either(leader .. ', "follower"', leader .. ', "followers"', '"follower", ' .. leader,
      '"followers", ' .. leader),
    -- process.destroy keeps a majority of all nodes, which may not include the only database. So with kinds, it gets
    -- that one node, too, unless the node may be a leader that nobody replaces.
    doomed = of_kind or supports "failover" and one or follower }

  local focused = extend(usual, { one = '"there"', some = '"there"',
    links = either(', nodes = "there"', ', from = "there"', ', to = "there"', ', from = "there", to = "peers"',
      ', from = "peers", to = "there"'),
    pair = either('"there", "peers"', '"there", "peer"', '"peers", "there"', '"peer", "there"'),
    -- Clients that are not pinned avoid followers.
    clientside = is_pinned and code('clients = "only", %s = "there"', either("nodes", "from", "to")) or nil })
  if is_dense and names_leader() then focused.links, focused.pair = busy_links(leader) end
  local nearby = extend(usual, { one = only or either('"peer"', leader),
    some = only or either('"peer"', '"peers"', '"others"', leader) })
  return { usual = usual, focused = focused, nearby = nearby }
end

return { find = find, words = words }
