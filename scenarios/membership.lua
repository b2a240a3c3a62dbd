-- For systems that keep a list of members by gossip. One node is cut off until the others have given it up, and
-- returns. Then one is killed. `within` seconds after each of the three events, all views must be right. The view of
-- the node that is cut off does not count meanwhile: a detector that hears from nobody doubts itself, and takes longer.
local nodes, within = param("nodes", 5), param("within", 12)
local period, cut_off, killed = within + 3, random(nodes), random(nodes)

local function all_but(gone)
  local view = {}
  for node = 1, nodes do
    if node ~= gone then view[#view + 1] = node end
  end
  return table.concat(view, " ")
end

local function views(history)
  local cut, kill = table.unpack(history:faults())
  if not kill then
    history:judged(0)
    return nil, "the run is too short for all three events"
  end
  local events = { { at = cut.started, gone = cut_off }, { at = cut.ended }, { at = kill.started, gone = killed } }
  local judged, slowest = {}, 0
  for op in history:ops { f = "members", status = "ok", final = false } do
    local observer, seen, last = op.result[1], table.concat(op.result[2], " "), #events
    while last > 0 and events[last].at > op.completed do last = last - 1 end
    if last > 0 and observer ~= events[last].gone then
      local right, age = all_but(events[last].gone), op.completed - events[last].at
      if seen ~= right and age > within then
        local text = "%.1f s after the last change, n%d sees the nodes %s alive instead of %s"
        return false, text:format(age, observer, seen, right), { op.index }
      end
      if seen ~= right then slowest = math.max(slowest, age) end
      judged[last] = age > within
    end
  end
  if not (judged[1] and judged[2] and judged[3]) then
    history:judged(0)
    return nil, "too few answers to judge all three events"
  end
  return true, ("all views were right at most %.1f s after each change"):format(slowest)
end

return {
  doc = "Members notice a node that is cut off or dead, and all views agree after healing; for gossip, as in Serf.",
  needs = "members",
  nodes = nodes,
  time = 3 + 3 * period,
  min_ops = 100,
  client = { pinned = true, timeout = 1 },
  workload = generator { clients = nodes, gen.each_client(gen.delay(0.25, gen.repeated { f = "members", key = "" })) },
  nemesis = function(cluster)
    sleep(3)
    cluster:during(partition.one(cut_off), period)
    sleep(period)
    cluster:start(process.kill(killed))
  end,
  checks = { check("views", views) },
}
