-- The method of a comparison, in sentences: the settings that the targets share and those that differ, what their
-- leader is, and whether they all got the same faults and the same load. All runs must be done.
local figure = require "reports.compare.figure"
local list = require "reports.list"
local text = require "reports.text"

local SAME_TIME_MS = 50 -- faults in real time are never exactly on time
local CLIENTS_MAX = 4096 -- of a scenario
local SETTINGS = {
  { name = "nodes", phrase = "%s nodes" },
  { name = "clients", phrase = "%s clients" },
  { name = "latency", phrase = "one-way delays of %s for nodes and clients" },
  { name = "sync", phrase = "syncs of %s" },
  { name = "election_timeout", phrase = "election timeout %s" },
  { name = "heartbeat", phrase = "heartbeat %s" },
  { name = "client_timeout", phrase = "clients that wait %s for a node" },
  { name = "reads", phrase = "read mode %s" },
}

local method = {}

local function setting_of(target, name) return target.runs[1].settings[name] end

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
function method.difference(targets, name)
  if not select(2, method.setting(targets, name)) then return nil end
  return table.concat(list.map(list.groups(targets, function(t) return name_for(t, name) end), function(same)
    local value, differs = method.setting(same, name)
    return ("The setting `%s` is %s."):format(same.key, differs and value or value .. " for " .. figure.names(same))
  end), " ")
end

-- States the threshold of some comparisons, such as the points of a sweep.
function method.threshold(comparisons)
  local least, _, most = list.spread(list.pluck(comparisons, "late_after_ms"))
  local is_guess = list.has(list.pluck(comparisons, "late_after_source"), "guessed")
  return most > 0 and ("An answer is late, and a wait is an outage, after %s ms (--set late_after).%s"):format(
    (least == most and "%g" or "%g to %g"):format(least, most),
    is_guess and " That is a guess, because too few answers preceded the first fault or surge." or "")
end

-- Says where targets differ from their papers.
function method.remarks(targets)
  return list.map(list.groups(targets, function(t) return t.runs[1].remark end), function(group)
    return group.key ~= "" and ("Unlike its paper, %s %s."):format(group[1].name, group.key)
  end)
end

-- Says how to get enough clients. Some of the targets must have had too few.
function method.advise_clients(targets)
  local needed = figure.clients_needed(targets)
  if needed > CLIENTS_MAX then return "This rate needs more clients than a run can have, so lower it." end
  return ("Use --set clients=%d, or a lower rate if the system is saturated."):format(needed)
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

local function describe_faults(c)
  local unequal, leader = count_unequal_seeds(c, has_same_faults), method.setting(c.targets, "leader")
  local sentence = unequal == 0 and "All targets get the same faults at the same times."
    or ("The faults differ between the targets in %d of %s, since they depend on the state of the cluster.")
      :format(unequal, text.plural(#c.targets[1].runs, "seed"))
  return { sentence .. (leader and " The leader is " .. leader .. "." or ""), is_caveat = unequal > 0 }
end

-- For a comparison in simulated time of bundled protocols with other targets.
function method.kinds(targets)
  local programs = list.filter(targets, function(t) return t.runs[1].third_party end)
  return ("The simulator runs %s as whole programs over TCP, and %s without a kernel or TCP. That may explain a part "
    .. "of the latency; messages, bytes and CPU time are not comparable.")
    :format(figure.names(programs), figure.names(list.without(targets, programs)))
end

-- Returns paragraphs. Each is { text }, with `is_caveat` if a reader of the figures must know it.
function method.describe(c, conditions)
  local shared, differing = {}, {}
  for _, setting in ipairs(SETTINGS) do
    local value, differs = method.setting(c.targets, setting.name)
    if differs then
      table.insert(differing, method.difference(c.targets, setting.name))
    elseif not list.find(c.targets, function(t) return not setting_of(t, setting.name) end) then
      table.insert(shared, setting.phrase:format(value))
    end
  end
  local load = "The load differs between the targets: a closed loop or their settings make operations due at different "
    .. "times."
  return list.present(list.flat {
    { #shared > 0 and { "Method: " .. table.concat(shared, ", ") .. "." } },
    list.map(differing, function(sentence) return { sentence, is_caveat = true } end),
    list.map(method.remarks(c.targets), function(remark) return { remark } end),
    { conditions.mixed and { method.kinds(c.targets), is_caveat = true } },
    { conditions.faults and describe_faults(c) },
    { count_unequal_seeds(c, has_same_load) > 0 and { load, is_caveat = true } },
    { conditions.closed_loop and { text.CLOSED_LOOP_NOTE, is_caveat = true } },
  })
end

return method
