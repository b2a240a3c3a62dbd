-- Tells a violation in a title and a few sentences: what happened, when, and after which faults and losses of files.
local list = require "reports.list"
local text = require "reports.text"
local common = require "reports.run.common"
local elements = require "reports.run.elements"
local outage = require "reports.run.outage"
local requests = require "reports.run.requests"
local scene = require "reports.run.scene"

local FAULTS_MAX = 2 -- in a sentence
local LOSSES_MAX = 2
local LOSS_RANKS = { damage = 1, name = 2, data = 3 } -- the other kinds of change only follow from these

local story = {}

-- The nodes of an outage are those that had to serve, and the others may be to blame. A stale read is the last of its
-- operations, because it began after the write that it missed.
local function node_of(check)
  if check.is_stale_read then return check.ops[1] and check.ops[#check.ops].node end
  return #check.nodes == 1 and not check.diagnosis and check.nodes[1]
end

-- "Stale read on n3"
function story.title(check)
  local node = common.node(node_of(check))
  return text.capital(check.title or "Failed check") .. (node ~= "" and " on " .. node or "")
end

local function circumstances(data, check)
  local function describe(fault) return requests.fault_text(data, fault) end

  local span = data.failure
  local start, stop = common.moment(span.start), common.moment(span.stop)
  local when = start == stop and "It happened at " .. stop or ("It happened between %s and %s"):format(start, stop)
  local first = requests.first_fault(data)
  if first then
    local lines = check.ops[1] and { first, table.unpack(requests.lines(data, check)) } or { when .. ". " .. first }
    local others = list.map(list.slice(requests.faults(data), 2), describe)
    if others[1] and not check.ops[1] then table.insert(lines, ("So did %s."):format(text.list(others))) end
    lines[#lines + 1] = requests.other_faults(data)
    return table.concat(lines, "\n")
  end

  local active, earlier = scene.faults(data, span)
  if active[1] then
    local shown = list.map(scene.closest(active, span, FAULTS_MAX), describe)
    if #active > #shown then table.insert(shown, text.plural(#active - #shown, "other")) end
    return ("%s, under the fault%s %s."):format(when, active[2] and "s" or "", text.list(shown))
  end
  local count = #scene.faults_until(data, span)
  if count > 1 then
    return ("%s, after %d faults. Any of them may be the cause; the last was %s."):format(when, count,
      describe(earlier[#earlier]))
  end
  return when .. (earlier[1] and ", after the fault " .. describe(earlier[#earlier]) or ", before any fault") .. "."
end

-- Returns what each node lost in one power loss before the failure. If the check shows operations, that is the first
-- one after the last but one began, which is usually the write that was lost. Otherwise it is the last one. If the
-- check blames nodes that have lost files, only these count.
local function losses_before(data, check)
  local all, chosen = common.samples(data, "loss"), {}
  local from = #check.ops > 1 and check.ops[#check.ops - 1].start or math.huge
  for _, loss in ipairs(all) do
    local is_before = not check.has_time or loss.time <= data.failure.stop
    if is_before and (chosen[loss.node] or 0) < from then chosen[loss.node] = loss.time end
  end
  all = list.filter(all, function(loss) return loss.time == chosen[loss.node] end)
  local of_blamed = list.filter(all, function(loss) return list.has(check.nodes, loss.node) end)
  return of_blamed[1] and of_blamed or all
end

-- A node that cannot start often names the file in the end of its log, which the check quotes.
local function is_named(file, check)
  local name = file:match("[^/]*$"):gsub("%p", "%%%0")
  return (" " .. check.detail .. " "):find("[%s/\"']" .. name .. "[%s:,\"']") ~= nil
end

-- Names the most telling of those losses: synced data or a file that the check names, then names, then unsynced data.
-- Otherwise, the latest.
function story.losses(data, check)
  local shown = {}
  for i, loss in ipairs(losses_before(data, check)) do
    local rank = LOSS_RANKS[loss.value.change or "data"]
    if rank and (loss.value.was_synced or is_named(loss.value.file, check)) then rank = 0 end
    if rank then table.insert(shown, { loss = loss, rank = rank, index = i }) end
  end
  table.sort(shown, function(a, b)
    if a.rank ~= b.rank then return a.rank < b.rank end
    if a.loss.time ~= b.loss.time then return a.loss.time > b.loss.time end
    return a.index < b.index
  end)

  local lines = list.map(list.slice(shown, 1, LOSSES_MAX), function(item)
    local loss, model = item.loss, item.loss.value.filesystem
    return ("After the power loss of %s at %s%s, %s %s."):format(common.node(loss.node), common.moment(loss.time),
      model and (model == "folder_sync" and " with " or " on ") .. model or "", loss.value.file, loss.value.what)
  end)
  if #shown > #lines then
    table.insert(lines, ("%s changed, too."):format(text.plural(#shown - #lines, "more file")))
  end
  return lines
end

-- Whether `recovers` found that the same outage never ended.
local function is_endless(data, o)
  return list.find(data.checks, function(check)
    return check.name == "recovers" and check.outage and check.diagnosis and check.outage.start <= o.start
  end)
end

-- Returns the members of `struct failure_story`.
function story.texts(data)
  local check = data.checks[data.culprit]
  check.ops = elements.annotate(check)
  requests.prepare(data, check)
  local o, d = check.outage, check.diagnosis
  local reason, first = "", not d and check.has_time and circumstances(data, check)
  if o and outage.shows_whole(check) then -- the check's reason also has the length of the part that counts
    reason = outage.headline(check):gsub("^%u", string.lower) ..
      (check.caveats and "; " .. check.caveats or "") .. "."
    first = ("It began %s%s."):format(d.onset, is_endless(data, o) and ", and the cluster never recovered" or "")
  elseif d then
    local from, to = check.detail:find(data.bare_diagnosis, 1, true)
    reason = from and check.detail:sub(1, from - 1) .. (d.misses or d.onset) .. check.detail:sub(to + 1) or ""
  end
  return { story.title(check), reason,
    text.lines { first or false, o and outage.main_error(o) or false, table.unpack(story.losses(data, check)) },
    check.ops[1] and requests.first_fault(data) and "lists requests" or "" }
end

return story
