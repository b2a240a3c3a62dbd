-- Turns a run's samples and faults into lanes, for the picture of a failure and for the timeline.
--
-- A lane has a name, bars, and perhaps a height. A bar has a start, a stop, a colour ("#rrggbb" or a name in page.css)
-- and a look, which pen.js explains. It may have a text, a `short` one for little room, and a `tip` for the pointer.
local html = require "reports.html"
local list = require "reports.list"
local text = require "reports.text"
local common = require "reports.run.common"

local NODES_MAX = 32
local PLACES = 32 -- bits of a mask of members
local FAULT_LANES_LEAST, FAULT_LANES_MAX = 2, 30
local BYTES_MAX = 500000 -- of the lanes of one picture
local LATE_WINDOW, LATE_BANDS_MAX = 0.1, 1000

local STATE_KINDS = { role = true, ["no-answer"] = true, ["node-up"] = true, ["node-down"] = true }
local ROLE_LOOKS = { leader = { "lead", "solid" }, candidate = { "info", "tint" }, down = { "ink", "hatched" },
  ["no answer"] = { "late", "hatched" } }
local SEAT_LOOKS = { voter = { "ok", "quiet" }, learner = { "info", "solid" }, outgoing = { "late", "solid" } }
local CHANGE_COLOURS = { done = "good", refused = "fail", ["given up"] = "late" }
-- Black would vanish on a dark page, and red is for the failure.
local FAULT_COLOURS = { ["#111111"] = "ink", ["#d62728"] = "p99" }

local lanes = {}

local Cluster = {} -- follows the samples in the order of time
Cluster.__index = Cluster

-- The `role`, `term` and `cause` of this bar are for the texts of the page, and are not drawn. Many systems do not tell
-- a candidate from a follower that knows no leader, and their target files call both a candidate.
function Cluster:role_bar(state, stop)
  local look = ROLE_LOOKS[state.role] or { "late", "quiet" }
  local has_term = state.term > 0 and state.role ~= "up" and state.role ~= "down"
  local name = state.role == "candidate" and not self.exact_roles and "knows no leader" or state.role
  local why = state.why or {}
  return { start = state.since, stop = stop, colour = look[1], look = look[2], short = name,
    text = has_term and ("%s, term %s%d"):format(name, self.exact_terms and "" or "≥ ", state.term) or name,
    tip = why.logged or why.text, role = state.role, term = has_term and state.term, cause = why.text or why.logged }
end

-- Each service has its own leader and terms. A target without services counts as one, with the name "".
function Cluster:service(name)
  local service = list.find(self.services, function(s) return s.name == name end)
  if service then return service end
  table.insert(self.services,
    { name = name, leaderless = {}, leaderless_since = 0, leaders = 0, highest_term = 0, elections = 0, won = 0 })
  return self.services[#self.services]
end

function Cluster:node(number)
  self.nodes[number] = self.nodes[number] or
    { role = "absent", term = 0, since = 0, bars = {}, service = self:service(common.service(number)) }
  return self.nodes[number]
end

function Cluster:end_leaderless(service)
  local gap = { start = service.leaderless_since, stop = self.now, colour = "bad", look = "tint",
    text = self.exact_roles and "no leader" or "no leader seen" }
  if gap.stop > gap.start then table.insert(service.leaderless, gap) end
end

-- A node counts as leader while it says so itself: two may do so at once, in different terms.
function Cluster:turn(node, role, term, why)
  if node.role == role and node.term == term then return end
  local service, led, leads = node.service, node.role == "leader", role == "leader"
  if node.role ~= "absent" and (node.since < self.now or led) then
    table.insert(node.bars, self:role_bar(node, self.now))
  end
  if (leads or role == "candidate") and term > service.highest_term then
    service.highest_term, service.elections = term, service.elections + 1
    service.first_term = service.first_term or term
  end
  -- A leader that answers again after a silence has won nothing.
  if leads and not (node.role == "no answer" and node.led_term == term) then service.won = service.won + 1 end
  node.led_term = led and node.term
  if leads and not led and service.leaders == 0 then self:end_leaderless(service) end
  service.leaders = service.leaders + (leads and 1 or 0) - (led and 1 or 0)
  if led and service.leaders == 0 then service.leaderless_since = self.now end
  node.role, node.term, node.since, node.why = role, term, self.now, why
end

-- A node that is no member is not drawn as down. `why` is the sample of the change, if there is one.
function Cluster:show_down(node, why)
  self:turn(node, not node.down and "up" or node.absent and "absent" or "down", node.term, why)
end

function Cluster:follow_members(members)
  for number = 1, PLACES do
    local node, absent = self:node(number), members >> (number - 1) & 1 == 0
    if absent ~= (node.absent or false) then
      if node.left then node.down = false end -- the next node in its place has not gone down
      node.absent, node.left = absent, absent
      if node.down then self:show_down(node) end
      if absent and node.role == "up" then self:turn(node, "absent", node.term) end
    end
  end
end

function Cluster:follow(sample)
  local node = self:node(sample.node)
  self.now = sample.time
  if sample.kind == "role" then
    node.service.has_roles = node.service.has_roles or sample.role ~= "peer"
    node.down = false
    self:turn(node, sample.role, sample.term)
  elseif sample.kind == "no-answer" then
    self:turn(node, "no answer", 0)
  elseif sample.kind == "node-down" or sample.kind == "node-up" then
    node.down = sample.kind == "node-down"
    node.left = node.left and node.down
    -- A bundled node reports its role while it boots, before the simulator records that it is up.
    local has_role = node.role == "leader" or node.role == "follower" or node.role == "candidate"
    if node.down or not (has_role and node.since == self.now) then self:show_down(node, sample) end
  elseif sample.kind == "members" and type(sample.value) == "table" and sample.value.voter then
    self:follow_members(sample.value.voter | sample.value.learner | sample.value.outgoing)
  end
end

local function has_twins(data) return data.options and data.options.twins end

local function mark_as_twin(bars)
  for _, bar in ipairs(bars) do bar.text, bar.short = "twin: " .. bar.text, "twin" end
end

-- Returns the samples in the order of time. A silence moves back to the node's last answer, but not past another sample
-- of its state.
local function dated_samples(data)
  local now, changed = 0, {}
  local samples = list.map(data.samples, function(sample)
    now = math.max(now, sample.time)
    local seen_ns = sample.kind == "no-answer" and type(sample.value) == "table" and tonumber(sample.value.last_seen_ns)
    local time = seen_ns and math.max(math.min(seen_ns / 1e9, now), changed[sample.node] or 0) or now
    if STATE_KINDS[sample.kind] then changed[sample.node] = time end
    return time == sample.time and sample or setmetatable({ time = time }, { __index = sample })
  end)
  return list.sorted(samples, function(sample) return sample.time end)
end

-- Returns what the nodes did: `lanes` with their roles, and the services that are `led`. Each of those has counts, and
-- the bars of the times that were `leaderless`. With `exact_roles`, the nodes reported each change. With `exact_terms`,
-- they reported their current terms. Both are nil if that is unknown, as in runs of earlier releases.
function lanes.cluster(data)
  local cluster = setmetatable({ nodes = {}, lanes = {}, services = {}, now = 0, left_out = 0 }, Cluster)
  local options = data.options or {}
  cluster.exact_roles, cluster.exact_terms = options.exact_roles, options.exact_terms
  for number = 1, data.nodes do cluster:node(number).role = "up" end
  for _, given in ipairs(common.service(1) ~= "" and options.services or {}) do
    local service = cluster:service(given.name)
    service.once, service.is_single = given.once, #(given.nodes or {}) == 1
  end
  for _, sample in ipairs(dated_samples(data)) do cluster:follow(sample) end
  cluster.now = data.duration
  cluster.led = list.filter(cluster.services, function(s) return s.has_roles and not s.is_single end)
  for _, service in ipairs(cluster.led) do
    if service.leaders == 0 then cluster:end_leaderless(service) end
    service.elections = math.max(service.elections, service.won) -- of a target that tells no terms
  end
  for number = 1, 255 do
    local node = cluster:node(number)
    cluster:turn(node, "absent", 0)
    if has_twins(data) and number > data.nodes then mark_as_twin(node.bars) end
    if #node.bars > 0 and #cluster.lanes == NODES_MAX then
      cluster.left_out = cluster.left_out + 1
    elseif #node.bars > 0 and not node.service.once then -- which has ended before the run
      table.insert(cluster.lanes, { name = common.node(number), number = number, bars = node.bars })
    end
  end
  return cluster
end

function lanes.fault_colour(fault) return FAULT_COLOURS[fault.colour] or fault.colour end

-- Returns the lanes of the nodes, with a stripe for each fault that hit the node.
function lanes.nodes(cluster, faults)
  return list.map(cluster.lanes, function(lane)
    local bars = list.slice(lane.bars, 1)
    for _, fault in ipairs(faults) do
      if fault.nodes >> (lane.number - 1) & 1 == 1 then
        table.insert(bars, { start = fault.start, stop = fault.stop, colour = lanes.fault_colour(fault),
          look = "stripe" })
      end
    end
    return { name = lane.name, bars = bars }
  end)
end

function lanes.evidence(fault)
  return text.count(fault.affected) .. (fault.offered > 0 and " of " .. text.count(fault.offered) or "")
end

-- "delay from n1 to n2 (delay 0.3 s)"
function lanes.fault_text(fault)
  local is_told = fault.parameters == "" or fault.parameters == fault.detail
  return is_told and fault.title or ("%s (%s)"):format(fault.title, fault.parameters)
end

function lanes.fault_bar(fault)
  local tip = ("%s %s\naffected %s%s"):format(fault.name, fault.detail, lanes.evidence(fault),
    fault.healed and "" or "; never healed")
  return { start = fault.start, stop = fault.stop, colour = lanes.fault_colour(fault), look = "tint",
    text = lanes.fault_text(fault), short = fault.title, tip = tip }
end

-- There are as many lanes as faults at once. Each fault takes the lane that has been free the longest, which leaves the
-- most room for labels.
function lanes.faults(faults)
  local all = {}
  local function free_since(lane) return lane.bars[#lane.bars].stop end
  for _, fault in ipairs(faults) do
    local best = all[1]
    for _, lane in ipairs(all) do
      if free_since(lane) < free_since(best) then best = lane end
    end
    if #all < FAULT_LANES_LEAST or free_since(best) > fault.start and #all < FAULT_LANES_MAX then
      best = { name = "", bars = {} }
      table.insert(all, best)
    end
    table.insert(best.bars, lanes.fault_bar(fault))
  end
  return all
end

local function seat_lane(samples, number, duration)
  local bars, open = {}, nil
  for _, sample in ipairs(samples) do
    local seat = list.find({ "voter", "outgoing", "learner" }, function(name)
      return (sample.value[name] or 0) >> (number - 1) & 1 == 1
    end)
    if open and open.text ~= seat then open.stop, open = sample.time, nil end
    if seat and not open then
      open = { start = sample.time, stop = duration, colour = SEAT_LOOKS[seat][1], look = SEAT_LOOKS[seat][2],
        text = seat }
      table.insert(bars, open)
    end
  end
  return #bars > 0 and { name = common.node(number), bars = bars } or nil
end

-- There are none if the members are fixed.
function lanes.members(data)
  if has_twins(data) then return {} end
  local samples, all = common.samples(data, "members"), {}
  for number = 1, PLACES do all[#all + 1] = seat_lane(samples, number, data.duration) end
  local changes = list.map(data.changes, function(change)
    return { start = change.start, stop = change.time, colour = CHANGE_COLOURS[change.outcome] or "unsure",
      look = "tint",
      text = ("%s: %s"):format(change.what, change.outcome) }
  end)
  if #all > 0 then table.insert(all, { name = "changes", bars = changes }) end
  return all
end

-- Returns the windows in which harrow was late, in the order of time, and the bands that close ones form. A window
-- that turned out worse has several samples.
function lanes.late(data)
  local windows, bands = {}, {}
  for _, sample in ipairs(list.sorted(common.samples(data, "late"), function(s) return s.time end)) do
    if #windows == 0 or windows[#windows].time ~= sample.time then
      table.insert(windows, { time = sample.time, late_ns = 0, dropped = 0 })
    end
    for _, key in ipairs { "late_ns", "dropped" } do
      windows[#windows][key] = math.max(windows[#windows][key], math.tointeger(sample.value[key]) or 0)
    end
    if #bands == 0 or sample.time > bands[#bands].stop + data.duration / LATE_BANDS_MAX then
      table.insert(bands, { start = sample.time, colour = "late" })
    end
    bands[#bands].stop = sample.time + LATE_WINDOW
  end
  return windows, bands, math.ceil(data.duration / LATE_WINDOW)
end

local function drawn_part(bar)
  local copy = {}
  for key, value in pairs(bar) do copy[key] = value end
  copy.role, copy.term, copy.cause = nil, nil, nil
  return copy
end

-- Returns lanes for common.json with the bars that lie in `span`, and a note if some did not fit. `place` may change
-- a copy of each bar.
function lanes.within(all, span, place)
  local left_out = 0
  local kept = list.map(all, function(lane)
    local room = BYTES_MAX / #all
    local bars = list.map(lane.bars, function(bar)
      if not common.overlap(bar, span) then return end
      if room < 0 then
        left_out = left_out + 1
        return
      end
      local json = common.json((place or drawn_part)(bar))
      room = room - #json
      return html.raw(json)
    end)
    return { name = lane.name, height = lane.height, gap = lane.gap, stressed = lane.stressed, bars = bars }
  end)
  return kept, left_out > 0 and common.note { "The last ", text.plural(left_out, "bar"), " did not fit." }
end

return lanes
