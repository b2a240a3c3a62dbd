-- A cluster whose nodes do nothing. What they seem to report follows from the time and from the setting `defects`, a
-- list such as "term+commit". Nothing is ever stored: a write has an unknown outcome, and a read finds no value.
-- luacheck: read globals fail info ok os process
local function has(cluster, defect) return cluster.settings.defects:find(defect, 1, true) ~= nil end

local function status(cluster, node)
  local age = os.clock()
  local s = { role = node.id == 1 and "leader" or "follower", leader = 1, term = 7, commit = 500 }
  if has(cluster, "busy") then s.commit = 500 + math.floor(10 * math.min(age, 20)) end
  if has(cluster, "lags") and node.id == 3 and age < 16 then s.commit = math.min(s.commit, 510) end
  if has(cluster, "stuck") and age > 2 and (node.id < 3 or age > 18.5) then s.commit = 501 end
  s.applied = s.commit

  if has(cluster, "commit") and age > 1 and age < 1.5 then s.commit, s.applied = 10, nil end
  if has(cluster, "term") and age > 2 and age < 3 then s.term = 1 end
  if has(cluster, "elects") and age > 12 then s.term = 8 end
  if has(cluster, "no_leader") and age > 2 then s.role, s.leader, s.term = "candidate", nil, 7 + math.floor(age) end
  if has(cluster, "deaf") and node.id == 3 and age > 2 then s.leader = nil end
  for _ = 1, has(cluster, "storm") and node.id == 1 and age > 3.5 and 5000 or 0 do os.sleep(0.00001) end
  return s
end

-- With `wedges`, nothing is served during the first second, nor ever after n1 has started twice.
local function read(client)
  local cluster = client.cluster
  if has(cluster, "locked") then return fail("no password") end
  if not has(cluster, "wedges") then return ok(nil) end
  local _, starts = process.run({ "cat", "starts" }, { node = 1 })
  return os.clock() > 1.8 and starts == "\n" and ok(nil) or fail("wedged")
end

-- Each start adds a line to the log. With `fragile`, a node whose first start was cut short never starts again.
local NODE = [[
echo started
echo >>starts
[ "$1" = fragile ] && [ -e begun ] && [ ! -e done ] && echo "half a directory" && exit 1
: >begun
sleep 0.5
: >done
exec sleep 100000
]]

return {
  doc = "a cluster that follows a script",
  settings = { defects = "none" },
  rules = "raft", failover = 5, start_limit = 3, sizes = { 3, 5 }, lacks = { "restarts", "syncs", "strings" },
  node = function(cluster) return { argv = { "sh", "-c", NODE, "sh", cluster.settings.defects } } end,
  status = status,
  ready = function(cluster, node)
    return os.clock() > 0.6 and not has(cluster, "broken") and status(cluster, node).leader ~= nil
  end,
  open = function(cluster) return { cluster = cluster } end,
  operations = { read = read, write = function() return info("no answer") end },
}
