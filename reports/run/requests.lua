-- The requests that the first failed check blames, with their tries, the faults that touched them, and log lines. The
-- terminal and the page show the same rows. requests.c finds the faults.
local html = require "reports.html"
local list = require "reports.list"
local text = require "reports.text"
local common = require "reports.run.common"
local elements = require "reports.run.elements"

--| @term touched [commands/debugging]
--| Which faults `why` and the report name first: those that touched the requests that the check blames.
--|
--| A request uses the node that got it, the nodes to which that has connected during the run, and so on. In the
--| simulator of the bundled protocols, and in runs of earlier releases, it uses all nodes. A fault touches it if the
--| fault took effect on one of these nodes, or on a link between them, in one of these ways. The first ranks highest:
--|
--| 1. It was active during a try that got no answer. Of several, first the kind that did so most often.
--| 2. It came after a request and before the last one, and a node lost files. For an element of a set or a list,
--|    "after" means after the last read that returned it.
--| 3. It held up a try for over 10 times the median, cut off the try's node, gave it a wrong clock during two requests,
--|    or took a node down within 1 s after a try. That may also be a worker that uses the same nodes. The less likely
--|    coincidence comes first.
--| 4. It took a node down later, but before the last request.
--| 5. It was active during any other try, or began within 1 s after one.
--|
--| If a check blames a node and no operations, harrow names the faults that began or ended shortly before, on that node
--| or on what it uses. The order is a heuristic: a fault that touched a request may be harmless, and one that did not
--| may be the cause. `harrow shrink` finds out.
local requests = {}

local FAULTS_MAX, OPS_MAX, TRIES_MAX = 3, 6, 3 -- that are shown
local OP_BYTES_MAX, LINE_BYTES_MAX = 36, 200 -- in the terminal
local PAGE_BYTES_MAX = 400
local COINCIDENCE_RANK = 3 -- see `hows` in requests.c
local WEAK = { during = true, between = true, clock = true } -- named only if no fault did more
local TRY_OUTCOMES = { answered = "answered", refused = "refused", timeout = "no answer", unknown = "no answer" }
local EFFECTS = {
  unanswered = "touched a request that got no answer",
  lost_files = "touched these requests: files were lost between them",
  down_soon = "touched these requests: a node went down right after one",
  held_up = "touched a request that was held up",
  cut = "touched a request: its node lacked a link",
  down = "touched these requests: a node went down between them",
  clocks = "touched several requests: their node had a wrong clock",
  clock = "touched a request",
  during = "touched a request",
  between = "touched these requests: it came between them",
  before = "touched that node just before",
}

local function is_stronger(a, b)
  if a.rank ~= b.rank then return a.rank < b.rank end
  if a.distance ~= b.distance then return a.distance < b.distance end
  return a.fault > b.fault -- the later one began nearer to the request
end

-- Sets `data.requests` to the operations that matter, and `data.touches` to the most telling touch of each fault.
-- The check's operations must be annotated.
function requests.prepare(data, check)
  if not data.node_touches then return end
  local best, clocks = {}, {}
  local function note(touch, op)
    touch.op = op and op.id
    local other = clocks[touch.fault]
    if touch.how == "clock" and other and other.op ~= touch.op then -- a clock matters where two times are compared
      touch.how, touch.rank, touch.distance = "clocks", COINCIDENCE_RANK, touch.distance * other.distance
    elseif touch.how == "clock" then
      clocks[touch.fault] = touch
    end
    if not best[touch.fault] or is_stronger(touch, best[touch.fault]) then best[touch.fault] = touch end
  end
  data.requests = check.picture and check.picture.edges[1] and check.ops or elements.essential(check.ops)
  for _, touch in ipairs(data.node_touches) do note(touch) end
  for _, op in ipairs(data.requests) do
    for _, touch in ipairs(list.flat(list.pluck(op.tries, "touches"))) do note(touch, op) end
  end
  data.touches = list.map(data.faults, function(fault) return best[fault.id] end)
  table.sort(data.touches, is_stronger)
end

-- Returns the faults to name, the most telling first. Each has its `touch`.
function requests.faults(data)
  local by_id, touches = {}, data.touches or {}
  for _, fault in ipairs(data.faults) do by_id[fault.id] = fault end
  local strong = list.filter(touches, function(touch) return not WEAK[touch.how] end)
  return list.map(list.slice(strong[1] and strong or touches, 1, FAULTS_MAX), function(touch)
    return setmetatable({ touch = touch, count = 1 }, { __index = by_id[touch.fault] })
  end)
end

-- '"n2 killed" (1.000 s to 1.800 s)'
function requests.fault_text(data, fault)
  local has_ended = fault.healed and fault.stop < data.duration
  return ('"%s" (%s)'):format(fault.title:match "[^\n]*",
    has_ended and common.period(fault, 3) or "from " .. common.moment(fault.start) .. " on")
end

-- Returns a sentence on the most telling fault, or nil.
function requests.first_fault(data)
  local fault = requests.faults(data)[1]
  return fault and ("The fault %s %s."):format(requests.fault_text(data, fault), EFFECTS[fault.touch.how])
end

-- Counts the faults that are not named, or returns nil.
function requests.other_faults(data)
  local what = data.touches[1].how == "before" and "that node" or "these requests"
  local less, untouched = #data.touches - #requests.faults(data), #data.faults - #data.touches
  local parts = list.present {
    less > 0 and ("%s touched %s, too"):format(text.plural(less, "more fault"), what),
    untouched > 0 and (less > 0 and text.plural(untouched, "other") .. " did not" or
      ("%s did not touch %s"):format(text.plural(untouched, "other fault"), what)),
  }
  return parts[1] and table.concat(parts, ", and ") .. "." or nil
end

-- Of many operations, it keeps those that a named fault touched, and then the last ones.
local function shown_ops(ops, faults)
  local touched = list.pluck(list.pluck(faults, "touch"), "op")
  local kept = list.filter(ops, function(op) return list.has(touched, op.id) end)
  kept = list.flat { kept, common.last(list.without(ops, kept), OPS_MAX - #kept) }
  return list.sorted(kept, function(op) return op.id end)
end

-- Returns the tries that are shown: all that may have had an effect, and the last refusals that fit.
local function shown_tries(op)
  local refused = list.filter(op.tries, function(try) return try.outcome == "refused" end)
  local spare = list.slice(refused, 1, math.max(0, #op.tries - TRIES_MAX))
  return common.last(list.without(op.tries, spare), TRIES_MAX)
end

-- Returns a row for each try, and how many operations that leaves out. A row has `op` if it is that one's first, and
-- its `events` are faults and log lines in the order of time. A fault stands at the request that it tells most about.
local function rows_of(data, check)
  local faults, rows = requests.faults(data), {}
  local ops = shown_ops(data.requests, faults)
  for _, op in ipairs(ops) do
    local tries = shown_tries(op)
    local unplaced = list.filter(faults, function(fault) return fault.touch.op == op.id end)
    for i, try in ipairs(tries[1] and tries or { { node = op.node, start = op.start, touches = {}, lines = {} } }) do
      local is_last = i >= #tries
      local here = list.filter(unplaced, function(fault) return is_last or list.has(try.touches, fault.touch) end)
      unplaced = list.without(unplaced, here)
      table.insert(rows, { op = i == 1 and op, start = try.start, node = common.node(try.node),
        outcome = is_last and common.outcomes[op.status] or TRY_OUTCOMES[try.outcome], status = is_last and op.status,
        error = is_last and op.error, hidden = i == 1 and #op.tries - #tries or 0,
        events = list.sorted(list.flat { here, try.lines }, function(event) return event.time or event.start end) })
    end
  end
  return rows, check.ops_count - #check.ops + #data.requests - #ops
end

local function who(op) return op.final and "final" or "client " .. op.client end

local function earlier_tries(row)
  return row.hidden > 0 and (" (after %s)"):format(text.plural(row.hidden, "try", "tries"))
end

-- Returns the lines for a terminal.
function requests.lines(data, check)
  local rows, more = rows_of(data, check)
  local widths, lines = { 0, 0, 0, 0 }, {}
  for _, row in ipairs(rows) do
    row.cells = { common.moment(row.start), row.op and who(row.op) or "",
      row.op and common.one_line(row.op.text, OP_BYTES_MAX) or "again", row.node }
    for i, cell in ipairs(row.cells) do widths[i] = math.max(widths[i], text.width(cell)) end
  end

  for _, row in ipairs(rows) do
    local cells = list.map(row.cells, function(cell, i)
      return (i == 1 and text.pad_left or text.pad_right)(cell, widths[i])
    end)
    table.insert(lines, ("  %s  %s%s"):format(table.concat(cells, "  "), row.outcome, earlier_tries(row) or ""))
    for _, event in ipairs(row.events) do
      table.insert(lines, (" "):rep(widths[1] + 4) .. (event.title and "fault " .. requests.fault_text(data, event) or
        ("%s logged: %s"):format(common.node(event.node), common.one_line(event.text, LINE_BYTES_MAX))))
    end
  end
  if more > 0 then table.insert(lines, "  and " .. text.plural(more, "more operation")) end
  return lines
end

local function event_html(data, event, fault_dot)
  if event.title then return html.div { fault_dot(event), html.b(html.value(requests.fault_text(data, event))) } end
  return html.div { common.time_link(event.time), " ", html.b(common.node(event.node)), " ",
    html.code(html.clip(event.text, PAGE_BYTES_MAX)) }
end

-- `fault_dot` returns the mark that a fault has in the picture.
function requests.section(data, check, fault_dot)
  local rows, more = rows_of(data, check)
  local items = list.map(rows, function(row)
    local request = row.op and { common.op_link(row.op), " ", who(row.op), ": ",
      html.code(html.clip(row.op.text, PAGE_BYTES_MAX)) } or "again"
    return { html.li { class = "op", common.time_link(row.start), html.div {
      html.div { request, row.node ~= "" and { " to ", html.b(row.node) }, " ",
        row.status and common.outcome(row.status) or row.outcome, earlier_tries(row),
        row.op and row.op.remark and { " ", html.b(html.value(row.op.remark)) },
        row.error and { " ", html.span { class = "quiet", html.value(row.error) } } },
      list.map(row.events, function(event) return event_html(data, event, fault_dot) end),
    } }, "\n" }
  end)
  return rows[1] and {
    html.h3 { "Requests", html.small " each try, the faults that touched it, and what its nodes logged" },
    html.ol { class = "events requests", items },
    common.note {
      more > 0 and { "Not shown: ", text.plural(more, "more operation"), ". " },
      data.touches[1] and { requests.other_faults(data), " To learn which faults are needed: ",
        html.code { "harrow shrink ", data.run.id } },
    },
  }
end

return requests
