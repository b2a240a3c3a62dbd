-- The picture of a failure: the operations that break the promise, and below them the faults and the nodes' roles.
--
-- Operations may be microseconds or minutes apart, so time is not to scale. The axis keeps the order of all moments,
-- gives each gap between two of them a width that grows with its logarithm, and adds room for each operation. What
-- precedes what, and what overlaps, is exact; that is what a violation is about. An outage or a slow period is about
-- lengths instead, so its picture is to scale.
local html = require "reports.html"
local list = require "reports.list"
local text = require "reports.text"
local common = require "reports.run.common"
local elements = require "reports.run.elements"
local lanes = require "reports.run.lanes"
local requests = require "reports.run.requests"

local OPS_MAX = 60
local HIGH_LANES_MAX, OWN_LANES_MAX = 7, 14 -- of operations; more share the lane of their client
local FAULTS_LEAST, FAULTS_MAX = 3, 5
local LEADERS_MAX = 3 -- changes of the leader that get a place on the axis
local DOWNS_MAX = 7 -- causes of "down" below the picture, and times of each
local OP_ROOM, MARGIN_LEFT, MARGIN_RIGHT = 5, 0.9, 1 -- the shortest gap has the width 1
local LABEL_BYTES_USUAL, LABEL_BYTES_MAX = 22, 50 -- a longer label gets more room
local CAUSE_BYTES_MAX = 160 -- an older run has only the log line about an exit, with the end of the node's log
local LEAD_MAX = 2 -- a picture to scale goes back to its cause by at most this many lengths of the trouble
local MARGIN = 0.1 -- on each side of such a picture, as a fraction of what it shows
local ROUNDING = 1e-3 -- seconds; an outage often ends because the next fault begins
local HEIGHT, GAP = 30, 12 -- pixels: of an operation's lane, and between the groups of lanes

local scene = { FAULTS_MAX = FAULTS_MAX, ROUNDING = ROUNDING }

-- Returns the faults that began by the end of `span`. Equal faults that overlap become one, with a count.
function scene.faults_until(data, span)
  local faults = {}
  for _, fault in ipairs(data.faults) do
    local last = faults[#faults]
    if fault.start > span.stop then break end
    if last and last.title == fault.title and last.parameters == fault.parameters and last.stop > fault.start then
      last.stop, last.healed, last.count = math.max(last.stop, fault.stop), fault.healed, last.count + 1
    else
      table.insert(faults, setmetatable({ count = 1 }, { __index = fault }))
    end
  end
  return faults
end

-- Returns the faults that were active in `span`, and the earlier ones in the order of their ends.
function scene.faults(data, span)
  if span.is_outage then span = { start = span.start + ROUNDING, stop = span.stop - ROUNDING } end
  local faults = scene.faults_until(data, span)
  local earlier = list.filter(faults, function(fault) return fault.stop < span.start end)
  local active = list.filter(faults, function(fault) return fault.stop >= span.start end)
  earlier = list.sorted(earlier, function(fault) return fault.stop end)
  return active, common.last(earlier, math.max(0, FAULTS_LEAST - #active))
end

-- Returns those of some faults or events that there is room for. The trouble of a period is at its start.
function scene.closest(items, span, count)
  local first = #items - count + 1
  if span.is_outage then
    first = math.min(first, #list.filter(items, function(item) return item.start <= span.start end) - count // 2 + 1)
  end
  return list.slice(items, math.max(first, 1), math.max(first, 1) + count - 1)
end

function scene.cause(cause) return html.clip(cause, CAUSE_BYTES_MAX) end

-- Returns the names of the nodes that served the check's operations, or else of those that its result is about, or
-- else of the one in whose step the failure showed.
function scene.nodes(data, check, span)
  local names = list.map(check.ops, function(op) return not span.is_outage and op.node > 0 and common.node(op.node) end)
  if #names > 0 then return common.distinct(names) end
  if #check.nodes > 0 or span.is_outage or check ~= data.culprit then return list.map(check.nodes, common.node) end
  return list.map(data.steps, function(step) return step.offending and common.node(step.node) end)
end

-- Returns the set of operations at which the violation showed: a cycle, reads with wrong elements, those that fit no
-- order, or else the last.
local function wrong_ops(check)
  local picture, wrong = check.picture or { orders = {}, edges = {} }, {}
  for _, edge in ipairs(picture.edges) do wrong[edge.to] = true end
  for _, op in ipairs(check.ops) do wrong[op.id] = wrong[op.id] or op.is_wrong end
  if next(wrong) then return wrong end
  for _, step in ipairs(picture.orders[1] and picture.orders[1].left or {}) do wrong[step.op.id] = true end
  local last = common.last(list.sorted(check.ops, function(op) return op.stop or op.start end), 1)[1]
  if last and not next(wrong) then wrong[last.id] = true end
  return wrong
end

local function op_lanes(check, ops, wrong, duration)
  local all, by_client, transactions = {}, {}, {}
  for i, op in ipairs(check.picture and check.picture.transactions or {}) do transactions[op.id] = "T" .. i .. ": " end
  for _, op in ipairs(ops) do
    local who = "client " .. op.client .. (op.node > 0 and " on " .. common.node(op.node) or "")
    local lane = #ops > OWN_LANES_MAX and by_client[who]
    if not lane then
      lane = { name = who, bars = {}, height = #ops <= HIGH_LANES_MAX and HEIGHT or nil, stressed = true }
      by_client[who] = lane
      table.insert(all, lane)
    end
    local outcome = op.status == "ok" and "" or
      ("  (%s%s)"):format(common.outcomes[op.status], op.error and ": " .. op.error or "")
    local name, remark = transactions[op.id] or "", op.remark and " — " .. op.remark or ""
    local colour = wrong[op.id] and "bad" or op.status == "pending" and "info" or op.status
    table.insert(lane.bars, { start = op.start, stop = op.stop or duration, colour = colour, look = "boxed", op = op.id,
      text = name .. op.text .. outcome .. remark, tip = "operation #" .. op.id,
      short = op.remark and name .. op.f .. (op.key and " " .. op.key or "") .. " …" .. outcome .. remark })
    if op.status == "info" then -- it may take effect at any later time
      table.insert(lane.bars, { start = op.stop, stop = math.huge, colour = "info", look = "trail" })
    end
  end
  return all
end

-- A failure without operations: the steps of the nodes that have notes, or else only its time.
local function event_lanes(data, check, span)
  local steps = check == data.culprit and span.start == span.stop and data.steps or {}
  local all = list.map(common.last(steps, FAULTS_LEAST), function(step)
    local effects = step.offending and step.effects ~= "" and step.effects
    local time = math.min(step.time, span.stop) -- a step's time is rounded
    if step.offending and span.stop - time < ROUNDING then time = span.stop end
    local bar = { start = time, stop = time, colour = step.offending and "bad" or "ok", look = "point",
      text = effects and step.text .. " → " .. effects or step.text,
      short = effects and common.node(step.node) .. " " .. effects or nil }
    return { name = step.offending and "violation" or "before that", bars = { bar }, height = HEIGHT,
      stressed = true }
  end)
  if list.find(steps, function(step) return step.offending end) then return all end
  local bar = { start = span.start, stop = span.stop, colour = "bad", text = check.detail, short = check.title,
    look = span.start == span.stop and "point" or "boxed" }
  table.insert(all, { name = check.has_time and "violation" or "judged here", bars = { bar }, height = HEIGHT,
    stressed = true })
  return all
end

-- `main` are the bars that need room, and `moments` more times. Returns a function from a time to a share of the width,
-- the span that is shown, and the moments in the order of time.
local function axis_of(main, moments, duration)
  for _, bar in ipairs(main) do
    table.insert(moments, bar.start)
    table.insert(moments, bar.stop)
  end
  moments = common.distinct(moments)
  table.sort(moments)
  local margin = math.max((moments[#moments] - moments[1]) / 20, 1e-3)
  local times = { moments[1] - margin, table.unpack(moments) }
  table.insert(times, moments[#moments] + margin)
  local widths = { [1] = MARGIN_LEFT, [#moments + 1] = MARGIN_RIGHT }
  for i = 2, #moments do widths[i] = 1 + 0.4 * math.log(1 + (times[i + 1] - times[i]) / 1e-4, 10) end
  for _, bar in ipairs(main) do
    local gaps = list.map(times, function(time, i) -- the label of a point stands before it
      return (time >= bar.start and time < bar.stop or bar.look == "point" and time < bar.start) and i
    end)
    local room = OP_ROOM * math.max(1, math.min(#bar.text, LABEL_BYTES_MAX) / LABEL_BYTES_USUAL) ^ 1.5
    for _, i in ipairs(gaps) do widths[i] = math.max(widths[i], 1 + room / #gaps) end
  end
  local edges = { 0 }
  for i, width in ipairs(widths) do edges[i + 1] = edges[i] + width end
  local function share(time)
    local i = 1
    while i < #widths and times[i + 1] <= time do i = i + 1 end
    local part = math.max(0, math.min((time - times[i]) / (times[i + 1] - times[i]), 1))
    return (edges[i] + part * widths[i]) / edges[#edges]
  end
  return share, { start = times[1], stop = math.min(times[#times], duration) }, moments
end

-- The same to scale. It shows `span`, and the last of the moments before it unless that would leave `span` no room.
local function linear_axis(span, moments, duration)
  local first, length = span.start, span.stop - span.start
  moments = list.sorted(list.flat { moments, { span.start, span.stop } }, function(time) return time end)
  for _, time in ipairs(moments) do
    if time < span.start and time >= span.start - LEAD_MAX * length then first = time end
  end
  local margin = MARGIN * (span.stop - first)
  local from, to = first - margin, span.stop + margin
  local function share(time) return math.max(0, math.min((time - from) / (to - from), 1)) end
  return share, { start = from, stop = math.min(to, duration) },
    common.distinct(list.filter(moments, function(time) return time >= from and time <= to end))
end

-- Times in `span` come first, in case there is no room for all. Of those that read the same, only the first is kept.
local function ticks_of(moments, share, span)
  local digits = common.digits(moments[#moments] - moments[1])
  local ticks = list.map(moments, function(time, i)
    local label = common.moment(time, digits)
    return label ~= common.moment(moments[i - 1] or -1, digits) and { at = share(time), text = label, time = time }
  end)
  return list.sorted(ticks, function(tick) return tick.time >= span.start and 0 or 1 end)
end

local function append(all, group)
  for i, lane in ipairs(group) do
    lane.gap = i == 1 and #all > 0 and GAP or nil
    table.insert(all, lane)
  end
end

-- Adds the lanes of faults and nodes to `all`. Returns the moments that they need on the axis, how many faults it
-- left out, and the faults that it added.
local function add_context(all, data, check, span, first)
  local active, earlier = scene.faults(data, span)
  local touching, moments = check == data.culprit and requests.faults(data) or {}, {}
  local faults = touching[1] and touching or list.flat { earlier, scene.closest(active, span, FAULTS_MAX) }
  local left_out = #list.filter(active, function(fault)
    return not list.find(faults, function(drawn) return drawn.id == fault.id end)
  end)
  append(all, list.map(faults, function(fault)
    table.insert(moments, fault.start)
    table.insert(moments, math.min(fault.stop, span.stop))
    first = math.min(first, fault.start)
    local bar, is_earlier = lanes.fault_bar(fault), fault.stop < span.start + (span.is_outage and ROUNDING or 0)
    bar.text = ("%s, from %s%s"):format(bar.text, common.moment(fault.start),
      fault.stop < data.duration and " to " .. common.moment(fault.stop) or "")
    if data.untimed then bar.text = lanes.fault_text(fault) end
    return { name = is_earlier and "earlier fault" or "fault", bars = { bar }, fault = fault }
  end))
  local nodes, involved, elected = lanes.nodes(data.cluster, faults), scene.nodes(data, check, span), {}
  for _, lane in ipairs(nodes) do
    lane.stressed = list.has(involved, lane.name)
    for _, bar in ipairs(lane.bars) do
      if bar.role == "leader" and bar.start > first and bar.start < span.stop then table.insert(elected, bar.start) end
    end
  end
  append(all, nodes)
  table.sort(elected)
  return list.flat { moments, common.last(elected, LEADERS_MAX) }, left_out, faults
end

-- Returns why a node went down at the start of this bar, unless the drawn faults show that.
local function down_cause(data, lane, bar, drawn_faults)
  local function hits(fault)
    return fault.nodes >> (lane.number - 1) & 1 == 1 and math.abs(fault.start - bar.start) < ROUNDING
  end
  local function titles(faults) return common.distinct(list.pluck(list.filter(faults, hits), "title")) end
  if bar.cause then return bar.cause end

  local all = titles(data.faults)
  return #all > #titles(drawn_faults) and ("the fault “%s”"):format(table.concat(all, "” or “"))
end

-- Says why nodes are down in the picture. A node may go down several times, each time for another reason.
local function down_notes(data, shown, drawn_faults)
  local downs = list.flat(list.map(data.cluster.lanes, function(lane)
    return list.map(lane.bars, function(bar)
      local cause = bar.role == "down" and common.overlap(bar, shown) and down_cause(data, lane, bar, drawn_faults)
      return cause and { cause = cause, time = bar.start, node = lane.name }
    end)
  end))
  local groups = list.groups(list.sorted(downs, function(d) return d.time end), function(d) return d.cause end)
  local notes = list.map(common.last(groups, DOWNS_MAX), function(group)
    local places = list.map(common.last(group, DOWNS_MAX), function(d)
      return d.node .. " at " .. common.moment(d.time)
    end)
    local more = #group > #places and ", and " .. text.plural(#group - #places, "earlier time")
    return common.note { html.b { "Cause of “down” (hatched) on ", table.concat(places, ", "), more, ": " },
      scene.cause(group.key) }
  end)
  return { notes, #groups > #notes and common.note { "Not listed: ", text.plural(#groups - #notes, "cause"), "." } }
end

local function span_of(ops)
  local span = { start = math.huge, stop = 0 }
  for _, op in ipairs(ops) do
    span.start, span.stop = math.min(span.start, op.start), math.max(span.stop, op.stop or op.start)
  end
  return span
end

-- A few operations are all drawn, and so is a cycle.
function scene.essential(check)
  local is_cycle = check.picture and #check.picture.edges > 0
  return (is_cycle or #check.ops <= HIGH_LANES_MAX) and check.ops or elements.essential(check.ops)
end

function scene.picture(data, check)
  local essential = scene.essential(check)
  local ops = #check.ops > 0 and list.slice(essential, 1, OPS_MAX) or data.examples or {}
  local is_proof = #check.ops > 0 and not (check == data.culprit and data.failure.is_outage)
  local span = is_proof and span_of(list.slice(check.ops, 1, OPS_MAX)) or data.failure
  local all, main = is_proof and {} or event_lanes(data, check, span), {}
  append(all, op_lanes(check, ops, is_proof and wrong_ops(check) or {}, data.duration))
  for _, lane in ipairs(all) do
    for _, bar in ipairs(lane.bars) do
      if bar.look ~= "trail" then table.insert(main, bar) end
    end
  end
  local context, faults_left_out, faults = add_context(all, data, check, span, span_of(main).start)
  local to_scale = not is_proof and not data.untimed and span.stop > span.start
  local share, shown, moments
  if to_scale then
    share, shown, moments = linear_axis(span, context, data.duration)
    all = list.filter(all, function(lane) return not lane.fault or common.overlap(lane.fault, shown) end)
    faults = list.filter(faults, function(fault) return common.overlap(fault, shown) end)
  else
    share, shown, moments = axis_of(main, context, data.duration)
  end
  local drawn, cut = lanes.within(all, shown, function(bar)
    local placed = { colour = bar.colour, look = bar.look, text = bar.text, short = bar.short, op = bar.op,
      start = share(bar.start), stop = share(bar.stop), tip = bar.tip }
    if data.untimed or not bar.text then return placed end
    placed.tip = (bar.tip and bar.tip .. "\n" or "") .. common.period(bar, math.max(6, common.digits(data.duration)))
    return placed
  end)
  local band = { start = share(span.start), stop = share(span.stop), colour = "bad" }
  local picture = { lanes = drawn, ticks = data.untimed and {} or ticks_of(moments, share, span),
    bands = { not is_proof and band or nil } }
  return {
    html.canvas { role = "img", aria_label = "the failure over time" },
    common.script_data(nil, picture),
    down_notes(data, shown, faults),
    common.note {
      is_proof and "Red: where the violation showed. " or #ops > 0 and "The operations are examples. ",
      to_scale and "Time is to scale." or
        "The order of all starts and ends is exact, but the distances are not to scale.",
      #essential < #check.ops and
        { " Not drawn: ", text.plural(#check.ops - #essential, "operation"), " that only added what was read." },
      check.ops_count - #check.ops + #essential > #ops and
        (" The first %d of %s operations are drawn."):format(#ops, text.count(check.ops_count)),
      faults_left_out > 0 and { " Not drawn: ", text.plural(faults_left_out, "other fault"), " of that period." },
    },
    cut,
  }
end

return scene
