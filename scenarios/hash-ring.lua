-- Each node builds a consistent hash ring from the members that it sees alive, as Ringpop does, and serves the keys
-- that this ring gives to itself. While views differ, a key can have two owners. The check measures for how long, and
-- requires that this ends `within` seconds after the partition.
local nodes, within, cut = param("nodes", 5), param("within", 12), param("cut", 12)
local KEYS, POINTS = 100, 20 -- POINTS for each node on the ring

local function hash(text)
  local number = 0
  for i = 1, #text do number = (number ~ number >> 29 ~ text:byte(i)) * 0x2545f4914f6cdd1d end
  return number
end

-- For each key, all nodes in the order in which they follow it on the ring, once for each of their points.
local function successors()
  local lists = {}
  for key = 1, KEYS do
    local points, place = {}, hash("key " .. key)
    for i = 1, nodes * POINTS do points[i] = { node = i % nodes + 1, distance = (hash("point " .. i) - place) >> 1 } end
    table.sort(points, function(a, b) return a.distance < b.distance end)
    lists[key] = points
  end
  return lists
end

-- How many keys have more than one node that takes itself for the owner. views[node] is a set of nodes.
local function contested(ring, views)
  local count = 0
  for _, points in ipairs(ring) do
    local owners = 0
    for node, view in pairs(views) do
      local at = 1
      while points[at] and not view[points[at].node] do at = at + 1 end
      if points[at] and points[at].node == node then owners = owners + 1 end
    end
    if owners > 1 then count = count + 1 end
  end
  return count
end

local function owners(history)
  local fault, ring, views, texts = history:faults()[1], successors(), {}, {}
  local keys, most, total, before, last, latest = 0, 0, 0, 0, 0, nil
  if not (fault and fault.ended) then
    history:judged(0)
    return nil, "the partition did not end"
  end
  for op in history:ops { f = "members", status = "ok", final = false } do
    if keys > 0 and op.invoked > fault.started then total, last = total + op.invoked - before, op.invoked end
    local node, text = op.result[1], table.concat(op.result[2], " ")
    if texts[node] ~= text then
      views[node], texts[node] = {}, text
      for _, member in ipairs(op.result[2]) do views[node][member] = true end
      keys, latest = contested(ring, views), op.index
    end
    if op.invoked > fault.started then most = math.max(most, keys) end
    before = op.invoked
  end
  local after = math.max(0, last - fault.ended)
  local text = ("up to %d of %d keys had two owners, for %.1f s in all, and until %.1f s after healing")
    :format(most, KEYS, total, after)
  if after > within then return false, text, { latest } end
  if before < fault.ended + within then
    history:judged(0)
    return nil, "the answers end too early; so far " .. text
  end
  return true, text
end

return {
  doc = "Measures for how long a hash ring over the members' views gives a key two owners; for gossip, as in Serf.",
  needs = "members",
  nodes = nodes,
  time = 3 + cut + within + 2,
  min_ops = 100,
  client = { pinned = true, timeout = 1 },
  workload = generator { clients = nodes, gen.each_client(gen.delay(0.1, gen.repeated { f = "members", key = "" })) },
  nemesis = function(cluster)
    sleep(3)
    cluster:during(partition.halves(), cut)
  end,
  checks = { check("owners", owners) },
}
