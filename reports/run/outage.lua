-- Describes a failed liveness check, for the page and for the terminal: what was missing, from when to when, under
-- which faults, and what each node did meanwhile. `check.outage` comes from outage.c.
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"
local common = require "reports.run.common"
local diagnosis = require "reports.run.diagnosis"
local lanes = require "reports.run.lanes"
local scene = require "reports.run.scene"

local ERROR_BYTES_MAX = 120
local OUTCOMES = { answered = "answered", refused = "refused or failed", timeout = "timed out",
  unknown = "with unknown outcome", open = "still open at the end" }
local ROLES = { up = "running", ["no answer"] = "role unknown" }
local SEEN_ROLES = { leader = "seen as leader", follower = "seen as follower", candidate = "seen without a leader" }
local POLL_LAG = 0.5 -- seconds: the term of the election that ends a wait may be reported this much later
local EACH_TRY = "Each try of a request counts, but harrow's own probes do not. A node may refuse a request just " ..
  "because it does not lead."
local NO_REQUESTS = "The history has no request to these nodes in that time; harrow's own probes are not part of it."

--| @term outage-reports [commands/debugging]
--| How harrow describes an [outage](runs.md#outages) that failed a liveness check.
--|
--| The line of each node has these parts:
--|
--| - role: how long it had each role, and in which terms. `running` means that it has reported no role since it
--|   started.
--| - applied index: the first and the last one that it reported during the wait. If it reported none at the start or
--|   the end of the wait, the times of these reports follow.
--| - cut off from: the nodes to which a partition kept it from sending.
--| - requests: how the clients' tries at this node ended. harrow's own probes are not counted.
--|
--| A bundled node reports each change of its role. harrow polls other nodes, so their lines say only what it saw:
--|
--| - `seen as leader for about 2.0 s`: all answers in that time had this role. The node may have had another role
--|   between two answers.
--| - `seen without a leader`: `status` returned `"candidate"`. Many systems, such as etcd, give the same answer for a
--|   candidate and for a follower that knows no leader.
--| - `role unknown`: a poll got no answer. This lasts from the last answer before it to the next one.
--| - `in term 3 or later`: the node reported term 3, which may be out of date. harrow takes it as the current term only
--|   if the target has no services and declares `exact_terms` or the rule `one_leader`.
--|
--| An outage becomes visible when it passes the limit. If only a part of the wait counts, harrow gives the latest
--| possible time: "passed the limit by". No single step causes a wait. So instead of steps, the explanation of a
--| bundled protocol or a node program counts the messages that each node sent from the start of the wait until that
--| time, for at most 60 s. `harrow help diagnosis` says when an outage begins.
--|
--| When `harrow explain` looks for the faults that an outage needs, a neighbour fails if it has an outage with the same
--| cause, even at another time. It passes if the check is valid or not exercised.
local outage = {}

local function seconds(value) return text.figure(value) .. " s" end

local function names(numbers) return text.list(list.map(numbers, common.node)) end

local function length(o)
  local is_exact = text.figure(o.least) == text.figure(o.greatest)
  return (is_exact and "" or "at least ") .. seconds(o.least)
end

-- Older runs do not say which kind of request was missing.
local function unserved(o) return o.awaited and ("No %s was served"):format(o.awaited) or "Requests went unserved" end

local MISSING = {
  available = function(_, o) return unserved(o) end,
  majority_serves = function(_, o) return unserved(o) .. " by the healthy majority" end,
  new_leader = function() return "A healthy majority had no leader" end,
  catches_up = function(check) return names(check.nodes) .. " did not catch up" end,
  recovers = function() return "The cluster did not recover" end,
  progress = function(check, o)
    local op = check.ops[1] or {}
    return ("No %s%s made progress"):format(op.f, o.awaited == "client" and (" of client %s"):format(op.client) or "")
  end,
}

-- Whether the headline has the whole outage, and not the part of it that the check measured.
function outage.shows_whole(check)
  return check.diagnosis and (check.name == "available" or check.name == "majority_serves")
end

function outage.headline(check)
  local o = check.outage
  if o.disturbed then
    return ("At most %d %% of the throughput was back %.6g s after a disturbance and its backlog; the limit is %.6g %%")
      :format(math.ceil(100 * o.greatest), o.overdue - o.start, 100 * o.limit)
  end
  return ("%s%s %s; the limit is %.14g s"):format(MISSING[check.name](check, o), o.part and " in " .. o.part or "",
    outage.shows_whole(check) and "from " .. common.period(o, 3) or "for " .. length(o), o.limit)
end

-- Returns the parts of a text. `moment` shows a time.
local function times(check, moment)
  local o, counted = check.outage, check.counted
  if o.disturbed then
    return { "The disturbance began at ", moment(o.disturbed), ", and its backlog had ended at ", moment(o.start),
      ". The throughput was due at ", moment(o.overdue), ", and was measured until ", moment(o.stop), "." }
  end

  if counted.is_later_part then
    return { "The wait first passed the limit at ", moment(o.overdue), ". Its longest part that counts lasted ",
      length(o), ", from ", moment(counted.start), " to ", moment(counted.stop), "." }
  end

  local parts = { o.probed and "The wait for harrow's probe began at " or "The wait counts from " }
  local function add(...) table.move({ ... }, 1, select("#", ...), #parts + 1, parts) end
  add(moment(counted.start))
  if o.passed ~= "in_sum" then add(", passed the limit ", o.passed, " ", moment(o.overdue)) end
  add(", and was measured until ", moment(counted.stop),
    outage.shows_whole(check) and (" (%s)."):format(length(o)) or ".")

  local others = o.least - (counted.stop - counted.start)
  if o.passed == "in_sum" then
    add " It passed the limit together with other waits."
  elseif others > scene.ROUNDING then
    add((" Other waits add %s."):format(seconds(others)))
  end
  return parts
end

local function faults(data, o)
  local function describe(fault) return ("%s (%s)"):format(fault.title, common.period(fault, 3)) end
  local active, earlier = scene.faults(data, { start = o.start, stop = o.stop, is_outage = true })
  if #active == 0 then
    return "No fault was active" ..
      (earlier[1] and ". The last one before: " .. describe(earlier[#earlier]) or ", and none came before") .. "."
  end
  local shown = list.map(list.slice(active, 1, scene.FAULTS_MAX), describe)
  return ("Faults in that time: %s%s."):format(table.concat(shown, "; "),
    #active > #shown and ("; and %d more"):format(#active - #shown) or "")
end

local function share(o, total) return total > o.stop - o.start - 1e-6 and "throughout" or "for " .. seconds(total) end

-- "follower in term 1 for 0.302 s; candidate in 14 terms from 2 to 15 for 9.98 s"
local function roles(o, cluster, lane)
  local bars = list.filter(lane.bars, function(bar) return bar.start < o.stop and bar.stop > o.start end)
  return table.concat(list.map(list.groups(bars, function(bar) return bar.role end), function(group)
    local total, terms = 0, common.distinct(list.pluck(group, "term"))
    for _, bar in ipairs(group) do total = total + math.min(bar.stop, o.stop) - math.max(bar.start, o.start) end
    local lowest, _, highest = list.spread(terms)
    local term = #terms > 1 and (" in %d terms from %d to %d"):format(#terms, lowest, highest) or
      lowest and " in term " .. lowest or ""
    if lowest and not cluster.exact_terms then
      term = (" in term %d or later"):format(lowest)
    elseif #terms > 1 and not cluster.exact_roles then
      term = (" in at least %d terms from %d to %d"):format(#terms, lowest, highest)
    end

    local seen = not cluster.exact_roles and SEEN_ROLES[group.key]
    if seen then return ("%s%s for about %.1f s"):format(seen, term, math.max(total, 0.1)) end
    return ("%s%s %s"):format(ROLES[group.key] or group.key, term, share(o, total))
  end), "; ")
end

-- Returns a note on polled roles, or nil. A rise of the term is often the only sign of the elections in a wait.
local function polling_note(o, cluster)
  if cluster.exact_roles or #cluster.led == 0 then return nil end
  local rises = list.map(cluster.led, function(service)
    local before, after = 0, 0
    for _, lane in ipairs(cluster.lanes) do
      for _, bar in ipairs(common.service(lane.number) == service.name and lane.bars or {}) do
        if bar.start <= o.start then before = math.max(before, bar.term or 0) end
        if bar.start <= o.stop + POLL_LAG then after = math.max(after, bar.term or 0) end
      end
    end
    return before > 0 and after > before and ("The highest reported term%s rose from %d to %d by %s. "):format(
      service.name ~= "" and " of " .. service.name or "", before, after, common.moment(o.stop + POLL_LAG, 1))
  end)
  return table.concat(rises) .. "These roles come from samples, which can miss elections."
end

local function progress(node)
  local first, last = node.first_index, node.last_index
  if not first then return "" end
  local indexes = not last and ("%d"):format(first) or first == last and ("still %d"):format(first) or
    ("%d to %d"):format(first, last)
  return indexes .. (node.reported and (" (seen only %s %s)"):format(last and "from" or "at",
    common.period(node.reported, 3)) or "")
end

local function cuts(o, node)
  local groups = list.groups(node.cuts, function(cut) return share(o, cut.seconds) end)
  return table.concat(list.map(groups, function(g) return names(list.pluck(g, "to")) .. " " .. g.key end), "; ")
end

-- "answered: 12 read; refused: 30 write, 8 cas (such as “the store is busy”)"
local function answers(node)
  return table.concat(list.map(list.groups(node.answers, function(a) return a.outcome end), function(group)
    local counts = list.map(group, function(a) return text.count(a.count) .. " " .. a.f end)
    local why = list.pluck(group, "error")[1]
    return ("%s: %s%s"):format(OUTCOMES[group.key], table.concat(counts, ", "),
      why and (" (such as “%s”)"):format(common.one_line(why, ERROR_BYTES_MAX)) or "")
  end), "; ")
end

-- Returns the titles of the columns that have any content, and a row for each node that was a member.
local function node_table(data, o)
  local rows = list.map(data.cluster.lanes, function(lane)
    local node, role = o.nodes[lane.number], roles(o, data.cluster, lane)
    return node and role ~= "" and { lane.name, role, progress(node), cuts(o, node), answers(node) }
  end)
  local function used(cells)
    return list.filter(cells, function(_, i) return list.find(rows, function(row) return row[i] ~= "" end) end)
  end
  return used { "node", "role", "applied index", "cut off from", "requests" }, list.map(rows, used)
end

local function has_requests(o) return list.find(o.nodes, function(node) return node.answers[1] end) end

function outage.as_text(data)
  data.cluster = lanes.cluster(data)
  local lines = {}
  local function say(line) table.insert(lines, (line:gsub("\n", " "))) end
  local function say_outage(check)
    local o, onset = check.outage, diagnosis.onset(check, common.moment)
    local titles, rows = node_table(data, o)
    say(outage.headline(check) .. ".")
    if onset then say("    " .. table.concat(onset)) end
    say("    " .. table.concat(times(check, common.moment)))
    say("    " .. faults(data, o))
    for _, row in ipairs(rows) do
      local cells = list.map(row, function(cell, i)
        return i > 2 and cell ~= "" and (" | %s %s"):format(titles[i], cell)
      end)
      say(("    %s: %s%s"):format(row[1], row[2], table.concat(cells)))
    end
    local note = polling_note(o, data.cluster)
    if note then say("    " .. note) end
  end

  for _, check in ipairs(data.checks) do
    if check.outage then say_outage(check) end
    for i, sentence in ipairs(diagnosis.misses(check) or {}) do say((i > 1 and "    " or "") .. sentence) end
  end
  return text.lines(lines)
end

-- Returns a sentence on what the clients were told, or nil.
function outage.main_error(o)
  return o.error and ("Meanwhile, %s ended with “%s”."):format(text.plural(o.error.count, "request"),
    common.one_line(o.error.text, ERROR_BYTES_MAX))
end

function outage.section(data, check)
  local o = check.outage
  local titles, rows = node_table(data, o)
  return {
    html.p { diagnosis.onset(check, common.time_link) or "", " ", times(check, common.time_link), " ",
      faults(data, o) },
    html.h3 { "What each node did from ", common.moment(o.start), " to ", common.moment(o.stop) },
    page.table(list.map(titles, function(title, i) return { title, class = i == 1 and "k" } end), rows),
    common.note { polling_note(o, data.cluster) or "", " ", has_requests(o) and EACH_TRY or NO_REQUESTS },
  }
end

return outage
