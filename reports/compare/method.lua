-- How the targets of a comparison differ, as footnotes of its table; and its method, in sentences.
local figure = require "reports.table.figure"
local list = require "reports.list"
local text = require "reports.text"

local SAME_TIME_MS = 50 -- faults in real time are never exactly on time
local SLOW_START_MS = 2000 -- a first election usually takes less
local LEADERLESS = "No node of %s reports that it leads, so this is only the time until some node answers a write."
local SURGE = "This holds for the scenario's clients (%s): fewer would shield a system, and their retries add to it."
local READS = { log = "reads through its log", index = "reads with ReadIndex", lease = "reads under a lease",
  ["local"] = "reads locally" }
local SETTINGS = {
  { name = "nodes", phrase = "%s nodes" },
  { name = "clients", phrase = "%s clients" },
  { name = "latency", phrase = "one-way delays of %s for nodes and clients" },
  { name = "sync", phrase = "syncs of %s" },
  { name = "election_timeout", phrase = "election timeout %s", is_of_rows = true },
  { name = "heartbeat", phrase = "heartbeat %s", is_of_rows = true },
  { name = "client_timeout", phrase = "clients that wait %s for a node" },
  { name = "reads", phrase = "read mode %s", is_of_rows = true },
}

local method = {}

local function setting_of(target, name) return (target.runs[1].settings or {})[name] end

-- Returns the value of a setting; or "0.3 s for raft, 1 s for etcd" and true, if the targets that have it differ.
function method.setting(targets, name)
  local having = list.filter(targets, function(t) return setting_of(t, name) end)
  local groups = list.groups(having, function(t) return setting_of(t, name) end)
  if #groups < 2 then return setting_of(targets[1], name), false end
  return table.concat(list.map(groups, function(g) return g.key .. " for " .. figure.names(g) end), ", "), true
end

-- The time for which a client waits for a node has one name for the bundled protocols, and another for the rest.
local function name_for(target, name)
  if name ~= "client_timeout" then return name end
  return target.runs[1].third_party and "timeout" or "try_timeout"
end

-- Says how the targets differ in a setting, by the name that --set takes. Returns nil if they do not differ.
local function difference(targets, name)
  if not select(2, method.setting(targets, name)) then return nil end
  return table.concat(list.map(list.groups(targets, function(t) return name_for(t, name) end), function(same)
    local value, differs = method.setting(same, name)
    return ("The setting %s is %s."):format(same.key, differs and value or value .. " for " .. figure.names(same))
  end), " ")
end

-- Says where targets differ from their papers.
function method.remarks(targets)
  return list.map(list.groups(targets, function(t) return t.runs[1].remark or "" end), function(group)
    return group.key ~= "" and ("Unlike its paper, %s %s."):format(group[1].name, group.key)
  end)
end

local function has_same_faults(a, b)
  return #a.faults == #b.faults and not list.find(a.faults, function(one, i)
    local other = b.faults[i]
    return one.name ~= other.name
      or math.max(math.abs(one.start_ms - other.start_ms), math.abs(one.end_ms - other.end_ms)) > SAME_TIME_MS
  end)
end

local function has_same_load(a, b) return a.schedule_hash == b.schedule_hash end

-- Counts the seeds with which some target differs from the first.
local function count_unequal_seeds(c, is_same)
  return #list.filter(c.targets[1].runs, function(run, i)
    return list.find(c.targets, function(t) return not is_same(run, t.runs[i]) end)
  end)
end

local function describe_kinds(targets)
  local programs = list.filter(targets, function(t) return t.runs[1].third_party end)
  return ("The simulator runs %s as whole programs over TCP, and %s without. That may explain a part of the latency; "
    .. "messages, bytes and CPU time are not comparable."):format(figure.names(programs),
      figure.names(list.without(targets, programs)))
end

local function is_complete(c)
  return not list.find(c.targets, function(t) return figure.runs_done(t) < c.seeds_count end)
end

-- Returns the footnotes of a whole table.
function method.caveats(c)
  local conditions = figure.conditions(c)
  local loop = { conditions.closed_loop and text.CLOSED_LOOP_NOTE or nil }
  if not is_complete(c) then return loop end
  local unequal = count_unequal_seeds(c, has_same_faults)
  return list.present(list.flat {
    loop,
    list.map(SETTINGS, function(s) return not s.is_of_rows and difference(c.targets, s.name) end),
    { conditions.mixed and describe_kinds(c.targets) },
    { unequal > 0 and ("The faults differ between the targets in %d of %s, since they depend on the state of the "
      .. "cluster."):format(unequal, text.plural(c.seeds_count, "seed")) },
    { not conditions.closed_loop and count_unequal_seeds(c, has_same_load) > 0
      and "The load differs between the targets, because of their settings." },
  })
end

-- Says what the metrics of real programs rest on in simulated time. Returns nil if no target is such a program.
function method.assumptions(comparisons)
  local programs = list.filter(list.flat(list.pluck(comparisons, "targets")), function(t)
    return t.simulated_time and t.runs[1] and t.runs[1].third_party
  end)
  local function values(name)
    local all = list.groups(list.map(programs, function(t) return setting_of(t, name) end), tostring)
    return all[1] and table.concat(list.pluck(all, "key"), " or ")
  end
  local names = list.groups(programs, function(t) return t.name:match "^[^:@]*" end)
  return programs[1] and text.simulated_speed(text.list(list.pluck(names, "key")), values "latency", values "sync")
end

-- Returns the lines of the runs' notes, without the one that is among the footnotes of the table.
function method.other_notes(root)
  return list.map(root.notes, function(note) return note.id ~= "check/closed-loop" and note.line end)
end

-- The leader's region can change a latency more than the protocol does.
local function describe_leader(t)
  local regions = list.groups(list.pluck(t.runs, "leader_region"), tostring)
  local counts = list.map(regions, function(same) return ("%s (%s)"):format(same.key, text.plural(#same, "seed")) end)
  return regions[1]
    and ("The leader of %s was in %s."):format(t.name, regions[2] and text.list(counts) or regions[1].key)
end

local function describe_slow_start(targets)
  local quickest = figure.sorted(targets, { metric = "first_answer" })[1]
  local slow = list.filter(quickest and targets, function(t)
    return figure.median(t, "first_answer") > figure.median(quickest, "first_answer") + SLOW_START_MS
  end)
  return slow[1] and ("This leaves out the start, in which %s answers over %d s earlier than %s.")
    :format(quickest.name, SLOW_START_MS // 1000, figure.names(slow))
end

-- Returns the footnotes of the latencies without a fault.
function method.latency_caveats(targets)
  return list.flat { targets[2] and method.remarks(targets) or {}, list.map(targets, describe_leader),
    { describe_slow_start(targets) } }
end

function method.row_caveats(targets, row)
  if row.metric == "failover_median" or row.metric == "longest_outage" then
    local leaderless = list.without(figure.measured(targets, row), figure.measured(targets, "leaders"))
    return list.present { difference(targets, "election_timeout") or false,
      row.metric == "failover_median" and leaderless[1] and LEADERLESS:format(figure.names(leaderless)) }
  elseif row.metric == "surge_goodput" or row.metric == "surge_recovery" then
    return { SURGE:format((method.setting(targets, "clients"))) }
  end
  local modes = list.groups(list.filter(row.operation == "read" and targets, function(t)
    return setting_of(t, "reads")
  end), function(t) return setting_of(t, "reads") end)
  return { modes[2] and table.concat(list.map(modes, function(same)
    return figure.names(same) .. " " .. READS[same.key]:gsub("^reads", same[2] and "read" or "reads")
  end), "; ") .. "." }
end

-- Returns sentences on what the targets share, and on the settings of single rows.
function method.describe(c)
  if not is_complete(c) then return {} end
  local shared = list.map(SETTINGS, function(setting)
    local value, differs = method.setting(c.targets, setting.name)
    local is_shared = not differs and not list.find(c.targets, function(t) return not setting_of(t, setting.name) end)
    return is_shared and setting.phrase:format(value)
  end)
  local has_faults, leader = figure.conditions(c).faults, method.setting(c.targets, "leader")
  return list.present(list.flat {
    { shared[1] ~= nil and "Method: " .. table.concat(shared, ", ") .. "." },
    list.map(SETTINGS, function(s) return s.is_of_rows and difference(c.targets, s.name) end),
    { has_faults and count_unequal_seeds(c, has_same_faults) == 0
      and "All targets get the same faults at the same times." },
    { has_faults and "The leader is " .. leader .. "." },
    { "The metrics leave out the start of each run." },
  })
end

return method
