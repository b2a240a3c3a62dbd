-- The scenario of `harrow hunt` without one. The seed draws the cluster, the workload, and which faults exist, how
-- often and how long. Each run uses few of them (swarm testing: Groce et al., ISSTA 2012). The result is the text of an
-- ordinary scenario, which `harrow draw` prints. --set fixes each param.
local function pick(...) return choose { ... } end

-- Third-party systems keep their own timeouts, and a run of theirs costs a thousand times as much.
local bundled = supports "cluster"
local timeout = param("election_timeout", bundled and pick(0.15, 0.3, 0.3, 0.5) or 1)
local nodes = param("nodes", bundled and pick(3, 3, 3, 3, 5, 5, 5, 4, 7) or 3)
local all_moments = moments()

-- In a template, <a|b> becomes a or b, 2T becomes twice the election timeout, and $name becomes one of `words`.
local words = {
  one = '<"leader"|"leader"|"follower"|"random">',
  some = '<"leader"|"leader"|"follower"|"random"|"random"|"some"|"minority"|"majority"|"all">',
  links = '<|||, nodes = "leader"|, nodes = "random"|, to = "leader"|, from = "leader">',
}
local function alternative(list)
  local found = {}
  for word in list:gmatch("[^|]*") do found[#found + 1] = word end
  return choose(found)
end
local function fill(template)
  return (template:gsub("<([^>]*)>", alternative):gsub("%$(%a+)", words):gsub("<([^>]*)>", alternative)
    :gsub("([%d.]+)T", function(times) return ("%.4g"):format(times * timeout) end))
end

-- Rows are { name, weight, template, ... }; `needs` is for supports(). Returns those that --set names, or all.
local function offered(rows, parameter)
  local wanted, names, out = param(parameter, "any"), {}, {}
  local list = "," .. wanted .. ","
  for _, row in ipairs(rows) do
    if row[2] > 0 and (not row.needs or supports(row.needs)) then
      names[#names + 1], names[row[1]] = row[1], true
      if wanted == "any" or list:find("," .. row[1] .. ",", 1, true) then
        for i = #out + 1, #out + row[2] do out[i] = row end
      end
    end
  end
  for name in wanted:gmatch("[^,]*") do
    if not (names[name] or wanted == "any" or parameter == "faults" and wanted == "none") then
      error(("--set %s=%s: this target and cluster have %s"):format(parameter, name, table.concat(names, ", ")), 0)
    end
  end
  return out
end
local function template_of(row) return row[random(3, #row)] end

local avoid = param("known_bugs", "find") == "avoid"
local linked = nodes >= 3 and 1 or 0
local faults = offered({
  { "kill", 4, "process.kill($some)", "process.restart($some, { down = <0.01|0.1> })" },
  { "power", 2, "disk.power_loss($some, { keep = <0|0.3|0.9>, tear = <0|0.3> })" },
  { "destroy", linked, "process.destroy($one)" },
  { "cut", 6 * linked, "partition.one($one)", "partition.one($one)", "partition.<halves|bridge|ring>()",
    'partition.majority_minority { leader = "minority" }', 'partition.one_way("leader", "<follower|followers>")',
    'partition.one_way("<follower|followers>", "leader")' },
  { "loss", 3 * linked, "network.loss { p = <0.1|0.3|0.5>$links }" },
  { "disorder", 2 * linked, "network.duplicate { p = <0.2|0.5>$links }",
    "network.reorder { p = <0.1|0.3>, jitter = <0.1|0.3|1>T$links }", needs = "disorder" },
  { "late", avoid and 0 or 4 * linked, "network.late { p = <0.05|0.2|0.5>, by = { 1T, <3|10>T }$links }" },
  { "delay", avoid and 0 or 3 * linked, 'network.delay { to = "leader", by = { 0.4T, 0.95T }, jitter = 0 }',
    "network.delay { by = <0.2|1|5>T, jitter = 0$links }" },
  { "lag", avoid and 0 or (bundled and 2 or 8) * linked,
    'all_of(network.lag { to = "leader", by = <1.4|3.5>T, step = 0.7T }, '
      .. '<partition.one_way("leader", "followers")|network.delay { from = "leader", by = 9T }>)' },
  { "clog", avoid and 0 or 2 * linked, "network.clog { nodes = $some, step = { 0.1T, 2T } }" },
  { "pause", avoid and 0 or 2, "process.pause($some)", 'process.pause("leader")', "process.slow($some)" },
  { "clock", 1, "clock.<drift|drift|skew>($some)" },
  { "stall", avoid and 0 or bundled and 1 or 5, "disk.stall($one, { by = <0.2|1|8|8>T })" },
  { "transfer", 2 * linked, "function(cluster) cluster:transfer(cluster:random_node()) end", needs = "transfer" },
  { "cascade", bundled and linked or 0, [[function(cluster)
        cluster:start(partition.one_way("leader", "follower"))
        sleep(uniform(0.5T, 1.5T))
        cluster:isolate("leader")
        cluster:during(<process.kill|disk.power_loss>("follower"), 0.01)
        sleep(<1|3>T)
        cluster:heal()
      end]] },
  { "moment", #all_moments > 0 and 6 * linked or 0, 'process.restart("there", { down = 0.01 })',
    'process.pause("there")', 'disk.power_loss("there", { keep = 0 })', 'partition.one("there")',
    'network.clog { nodes = "there" }', 'network.delay { <from|to> = "there", by = { 1T, 5T } }' },
  { "damage", linked, "disk.damage(1)", needs = "survives_damage" },
  { "restore", linked, "disk.restore(1)", needs = "survives_restore" },
}, "faults")
if nodes == 1 then words.one, words.some = "1", "1" end

local plain = bundled and 8 or 2 -- the protocols have more to gain from cheap runs than from the store's features
local workload = choose(offered({
  { "register", 5 * plain, "register { $load, keys = $keys, mix = { read = <1|3|9|60>, write = 3$cas } }" },
  { "append", plain, "append { $load, keys = $keys }", needs = "append" },
  { "counter", 1, "counter { $load }", needs = "add" },
  { "set", 1, "set { $load, keys = $keys }", needs = "set-add" },
  { "transactions", 2, "transactions { $load, keys = $keys, lists = <true|false> }", needs = "txn" },
  { "bank", 1, "bank { $load, accounts = <2|8> }", needs = "txn" },
  { "config", 1, "config { $load }", needs = "txn" },
  { "long_fork", 1, "long_fork { $load }", needs = "txn" },
  { "write_skew", 1, "write_skew { $load }", needs = "txn" },
  { "log", 1, "log { $load }", needs = "txn" },
  { "queue", 1, "queue { $load }", needs = "order" },
  { "jobs", 1, "jobs { $clients, rate = 5, visible_after = <0.5|2> }", needs = "order" },
  { "lock", 1, "lock { $clients, keys = $keys, ttl = <1|5>, hold = <0.1|1> }", needs = "order" },
  { "lock_service", bundled and 0 or 1, "lock { $clients, keys = 1, hold = 1.2, service = true }", needs = "order" },
  { "election", 1, "election { $clients, ttl = <1|2>, reign = <0.2|1> }", needs = "order" },
  { "leases", 3, "leases { $clients, ttl = <2|3>T, renewals = <3|40>, pause = 0.5 }", needs = "order" },
  { "watch", 2, "watch { $load, watchers = $watchers, compact = <0|0.05|0.2> }", needs = "order" },
  { "registry", 1, "registry { $clients, watchers = $watchers, ttl = <0.5|2> }", needs = "order" },
  { "history", 1, "history { $load }", needs = "order" },
}, "workload"))

-- Many clients that stay with their nodes: so somebody still asks a leader that has been deposed.
local simple = workload[1] == "register" or workload[1] == "append"
local pinned = param("pinned", simple and chance(bundled and 0.4 or 0.7))
local crowd = pinned and (not bundled or supports "transfer")
local clients = param("clients", crowd and pick(60, 200) or simple and pick(3, 10, 20) or pick(4, 8))
local rate = param("rate", not bundled and 30 or crowd and pick(30, 100) or simple and pick(10, 20, 60) or pick(10, 30))
words.clients, words.watchers = "clients = " .. clients, clients // 2
words.load = words.clients .. ", rate = " .. rate
words.keys = param("keys", pick(1, 1, 2, 5))
words.cas = supports "cas" and "<|, cas = 2>" or ""

local nemesis, checks = {}, ""
local function is_plain(row) return row[1] ~= "moment" and not row[3]:find("^function") end
for i = 1, #faults > 0 and pick(1, 2, 2, 3, 3, 4) or 0 do
  local row, second = choose(faults), choose(faults)
  local when = row[1] == "moment" and ('when = "%s", '):format(choose(all_moments)) or ""
  local fault = template_of(row)
  if chance(0.3) and is_plain(row) and is_plain(second) then
    fault = "all_of(" .. fault .. ", " .. template_of(second) .. ")"
  end
  nemesis[i] = "    every { " .. when .. fill("fault = " .. fault
    .. ",\n      <min = 0.2T, max = 1T|min = 1T, max = 4T|min = 3T, max = 10T>,"
    .. " duration = { <0.2T, 1T|1T, 4T|2T, 8T|5T, 20T> } },\n")
end

-- Now and then a test of liveness instead: one fault that stays, but leaves a majority that has to go on.
local tries = pick(2, 4, 20)
if bundled and simple and not pinned and nodes >= 3 and param("faults", "any") == "any" and chance(0.1) then
  nemesis = { fill("    every { fault = <process.kill($one)|process.pause($one)|partition.one($one)|"
    .. 'partition.one_way("followers", "leader")|partition.one_way("leader", "followers")>,\n'
    .. "      min = 3T, max = 6T, duration = 86400 },\n") }
  checks, tries = fill("  checks = { linearizable(), available { within = 40T, during = true } },\n"), 2
end

local latency = param("latency", math.min(pick(0.0002, 0.0005, 0.002, 0.01, 0.03), timeout / 20))
local network = ("latency = %g, jitter = %g"):format(latency, latency / 2)
if param("regions", chance(0.1)) then
  local placement = {}
  for i = 1, nodes do placement[i] = '"<east|west>"' end
  network = fill('regions = { names = { "east", "west" }, rtt = { { 0.001, 0.1T }, { 0.1T, 0.001 } },\n'
    .. "    placement = { " .. table.concat(placement, ", ") .. " } }")
end

local patience = param("timeout", timeout * (bundled and pick(4, 10, 20) or 8))
local cluster = ([[
  cluster = { election_timeout = %g, heartbeat = %.3g, reads = %q, snapshot_entries = %s, message_bytes = %s,
    sync = %s },
]]):format(timeout, param("heartbeat", timeout / pick(3, 3, 5)),
  param("reads", pick("index", "index", "lease", "lease", "log")),
  param("snapshot_entries", pick(4, 8, 20, 100, 2000)), param("message_bytes", pick(512, 2048, 16384)),
  pick("{ 0.0002, 0.002 }", "{ 0.0002, 0.002 }", "{ 0.002, 0.01 }"))

return drawn(([[
return {
  nodes = %s, time = %g, settle = %d, min_ops = 1, stable = true,
%s  client = { timeout = %g, try_timeout = %g, pinned = %s },
  network = { %s },
  workload = %s,
  nemesis = {
%s  },
%s}
]]):format(nodes, param("time", bundled and 10 or 20), math.ceil(30 + 40 * timeout), bundled and cluster or "",
  patience, param("try_timeout", math.min(patience, timeout * tries)), pinned, network, fill(template_of(workload)),
  table.concat(nemesis), checks))
