-- What the page says about a check that did not pass: its picture, the notes and events around it, and its evidence.
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"
local common = require "reports.run.common"
local diagnosis = require "reports.run.diagnosis"
local lanes = require "reports.run.lanes"
local outage = require "reports.run.outage"
local requests = require "reports.run.requests"
local scene = require "reports.run.scene"
local story = require "reports.run.story"

local CHECKS_MAX = 5 -- that get a section
local NOTES_MAX, FAULTS_MAX, CHANGES_MAX = 6, 7, 8 -- in the list of events
local CONTEXT_OPEN, LINES_OPEN = 5, 2 -- of faults and roles, and of log lines; the others show on request
local CLAUSES_MAX = 4 -- of a cycle that is told in one sentence
local LINE_BYTES_MAX = 600
local LEAD_IN = 15 -- seconds: the events begin at most this long before the failure
local STATUS_LAG = 0.5 -- seconds: harrow may learn this late of a third-party node's role

local failure = {}

local function quiet(content) return { " ", html.span { class = "quiet", content } } end

-- Names the same faults as the picture.
local function titles(faults, span)
  local shown, words, stop = scene.closest(faults, span, scene.FAULTS_MAX), "", nil
  for _, fault in ipairs(shown) do
    words = words .. (not stop and "" or fault.start >= stop and ", then " or "; ") .. fault.title
    stop = math.max(stop or 0, fault.stop)
  end
  return html.value(words), #faults > #shown and
    (span.is_outage and "and " or "after ") .. text.plural(#faults - #shown, "other")
end

-- The reason of a check of transactions only names the anomaly. Its picture has the keys, clients and values.
local function transactions_sentence(picture)
  local clauses = list.pluck(picture.edges, "text")
  clauses[#clauses + 1] = picture.conclusion
  if #clauses == 0 or #clauses > CLAUSES_MAX then return nil end
  local clients = list.map(picture.transactions, function(op, i) return ("T%d: client %s"):format(i, op.client) end)
  return table.concat(clauses, "; ") .. (#clients > 0 and " (" .. table.concat(clients, ", ") .. ")" or "")
end

-- The title of a violation, with what tells it from others of its kind.
function failure.headline(check)
  local subject = check.outage and outage.headline(check) or check.rule or
    not check.title and check.name
  return story.title(check) .. (subject and ": " .. subject or "")
end

-- Returns the sentence below the headline, and the check's reason if that is another text.
function failure.sentence(check)
  local plain = check.picture and transactions_sentence(check.picture)
  if plain then return plain, check.detail end
  return check.detail
end

-- The key facts for the header: when, where, and under which faults.
function failure.facts(data)
  local span, nodes = data.failure, scene.nodes(data, data.culprit, data.failure)
  local active, earlier = scene.faults(data, span)
  local facts = { data.culprit.has_time and not data.untimed and { "when", common.period(span) } or nil }
  local function add(...) table.insert(facts, { ... }) end
  local lies_in, seen_through = common.services(data.culprit.lies_in), common.services(data.culprit.seen_through)
  if lies_in[1] then add("in the service", lies_in[1]) end
  if seen_through[1] then add("seen through", table.concat(seen_through, " or "), "the cause may be in any service") end
  if #nodes > 0 or span.is_outage and not data.culprit.is_statistical then
    add(#nodes == 1 and "node" or "nodes", #nodes > 0 and table.concat(nodes, " ") or "the whole cluster")
  end
  local latest, sets = earlier[#earlier], data.options and data.options.sets or {}
  local settings = list.map(list.keys(sets), function(key)
    local time_ns = key == "time" and data.options.time_ns or 0
    return time_ns > 0 and ("time=%.10g (from --time)"):format(time_ns / 1e9) or ("%s=%s"):format(key, sets[key])
  end)
  if #settings > 0 then add("settings", html.value(table.concat(settings, " "))) end
  if data.run and data.run.mutant then add("planted bug", html.value(data.run.mutant)) end
  local touching = requests.faults(data)
  if not data.culprit.has_time then
    add("faults in the run", text.count(#data.faults))
  elseif touching[1] then
    add("touched by", html.value(table.concat(list.pluck(touching, "title"), "; ")),
      #data.faults > #touching and ("(%d of %d faults)"):format(#touching, #data.faults))
  elseif #active > 0 then
    local has_ended = list.find(active, function(fault) return fault.stop < span.stop - 1e-3 end)
    add(has_ended and "faults in that period" or "faults at that time", titles(active, span))
  elseif latest then
    add("faults at that time", "none")
    add("latest fault", html.value(latest.title), { "ended at ", common.moment(latest.stop) })
  elseif data.run then -- a file need not record its faults
    add("faults at that time", "none", "and none before")
  end
  local losses = story.losses(data, data.culprit)
  if losses[1] then add("lost from disks", html.value(losses[1]), html.value(table.concat(losses, " ", 2))) end
  return facts
end

-- A note on a node's step leads with its remark, and folds what the node got and sent.
local function notes(data)
  local findings = list.filter(data.explanation and data.explanation.findings, function(finding)
    return not data.culprit.has_period or (finding.time or 0) <= data.failure.stop + STATUS_LAG
  end)
  local items = list.map(list.slice(findings, 1, NOTES_MAX), function(finding)
    local step = list.find(data.steps, function(s) return s.time == finding.time and s.node == finding.node end)
    if not step then return html.li { finding.text, finding.time and { " (", common.time_link(finding.time), ")" } } end
    if step.remarks == "" then return end
    local summary = { common.time_link(step.time), " ", html.b(common.node(step.node)), " — ", step.remarks }
    return html.li(html.details { html.summary(summary), html.code(finding.text) })
  end)
  local more = #findings > NOTES_MAX and html.li { "and ", #findings - NOTES_MAX, " more in explanation.json" }
  return #items > 0 and { html.h3 "Notes", html.ul { class = "notes", items, more } }
end

local function fault_dot(fault) return common.dot(lanes.fault_colour(fault)) end

local function fault_events(add, data)
  local faults = scene.faults_until(data, data.failure)
  local recent = list.filter(faults, function(fault) return fault.stop >= data.failure.start - LEAD_IN end)
  local touching = requests.faults(data)
  local shown = touching[1] and touching or scene.closest(recent, data.failure, FAULTS_MAX)
  for _, fault in ipairs(shown) do
    local is_later = data.failure.is_outage and fault.start > data.failure.stop - scene.ROUNDING
    add(fault.start, 0, { fault_dot(fault), html.b(html.value(lanes.fault_text(fault))), quiet {
      fault.count > 1 and fault.count .. " times on top of each other, ",
      fault.healed and fault.stop < data.duration and "until " .. common.moment(fault.stop) or "to the end of the run",
      is_later and "; it began only at the end of that period" or
        fault.stop >= data.failure.stop and ", still active at the failure",
    } })
  end
  return #faults - #shown
end

-- Returns nil for a change that the story does without, such as a follower's next term.
local function change_text(cluster, lane, before, bar)
  if bar.role == "down" then return { "goes down", bar.cause and { ": ", scene.cause(bar.cause) } } end
  if bar.role == "leader" then
    local others = list.map(cluster.lanes, function(other)
      local function leads(b) return b.role == "leader" and b.start <= bar.start and b.stop > bar.start end
      local is_rival = other ~= lane and common.service(other.number) == common.service(lane.number)
      return is_rival and list.find(other.bars, leads) and other.name
    end)
    return { "is ", html.b { "leader", bar.term and { " in term ", bar.term,
      not cluster.exact_terms and " or later" } },
      #others > 0 and "; not yet seen to step down: " .. table.concat(others, " ") }
  end
  if before.role == "leader" and bar.role == "no answer" then return "is last seen as leader, then is silent" end
  return before.role == "down" and "starts again" or before.role == "leader" and "no longer leads: " .. bar.text
end

local function role_events(add, data)
  local changes, notable = {}, { leader = true, down = true }
  for _, lane in ipairs(data.cluster.lanes) do
    for i, bar in ipairs(lane.bars) do
      local before = lane.bars[i - 1] or {}
      local is_known = bar.start <= data.failure.stop + (bar.role == "down" and 0 or STATUS_LAG)
      if is_known and (notable[bar.role] or notable[before.role]) then
        table.insert(changes, { lane, before, bar, start = bar.start })
      end
    end
  end
  changes = list.sorted(changes, function(change) return change.start end)
  for _, change in ipairs(scene.closest(changes, data.failure, CHANGES_MAX)) do
    add(change[3].start, change[1].number, change_text(data.cluster, table.unpack(change)))
  end
  return #changes - CHANGES_MAX
end

-- The most telling log lines come first.
local function line_events(add, hints)
  for i, line in ipairs(hints) do
    local remark = line.rare and "rare in passing runs" or
      { line.program and line.program ~= "" and { "logged by ", html.value(line.program), " " },
        line.count > 1 and ("(%s similar lines)"):format(text.count(line.count)) }
    local content = { html.code { tabindex = 0, html.clip(line.text, LINE_BYTES_MAX) }, quiet(remark) }
    add(line.time, line.node, content, (line.rare or i <= LINES_OPEN) and "line" or "line extra")
  end
end

local function event_list(data)
  local events = {}
  local function add(time, node, content, class)
    table.insert(events, { start = time, node = node, content = content, class = class })
  end
  local left_out = list.map({
    { fault_events(add, data), "other fault" },
    { role_events(add, data), "other change of a role", "other changes of roles" },
  }, function(part) return part[1] > 0 and text.plural(table.unpack(part)) end)
  line_events(add, data.hints)
  events = list.sorted(events, function(event) return event.start end)
  local context = list.filter(events, function(event) return not event.class end)
  local open = scene.closest(context, data.failure, CONTEXT_OPEN)
  for _, event in ipairs(list.without(context, open)) do event.class = "extra" end
  local extra = #list.filter(events, function(event) return (event.class or ""):find("extra") end)
  local longest = 0 -- of the names of nodes
  local items = list.map(events, function(event)
    local cells = { common.time_link(event.start), html.b(common.node(event.node)), html.div(event.content) }
    longest = math.max(longest, #common.node(event.node))
    return { html.li { class = event.class, cells }, "\n" }
  end)
  return #events > 0 and {
    html.h3 { "Events", html.small " click a time to see it in the timeline" },
    extra > 0 and common.fold(text.plural(extra, "more event"), nil),
    html.ol { class = "events", style = longest > 3 and ("--node:%dch"):format(longest + 2) or nil, items },
    common.note {
      #left_out > 0 and "Not shown: " .. text.list(left_out) .. ". ",
      list.find(data.hints, function(line) return not line.rare end) and
        "Which log lines matter is a guess, from their words and times.",
    },
  }
end

local function order_table(picture, order)
  local rows = { { "", "", quiet "at first", html.code(html.value(picture.initial)) } }
  local function add(step, mark, class, state)
    table.insert(rows, { html.span { data_op = step.op.id, mark }, step.op.client, html.code(html.value(step.op.text)),
      state, class = class })
  end
  for i, step in ipairs(order.steps) do add(step, i, "step", html.code(html.value(step.text))) end
  for _, step in ipairs(order.left) do add(step, "✗", "rest", { "not in this order: it ", html.value(step.text) }) end
  local columns = { { "", class = "r" }, { "client", class = "t" }, "operation", "state after it" }
  return html.div { class = "order", page.table(columns, rows) }
end

local function orders(picture)
  local count = #picture.orders
  local function button(label, steps, others, sign)
    return html.button { data_steps = steps, data_orders = others, aria_label = label, sign }
  end
  local rank = "how far the operations can be explained" .. ((count > 1 or picture.orders_cut) and
    ("; one of %s%d of this length"):format(picture.orders_cut and "at least " or "", count) or "")
  return count > 0 and common.fold({ "Longest valid order ", html.small(rank) }, {
    html.div { class = "controls", role = "toolbar",
      button("one operation back", -1, 0, "←"), button("one operation on", 1, 0, "→"),
      count > 1 and { button("the order before", 0, -1, "↑"), button("the next order", 0, 1, "↓") },
      html.output { aria_live = "polite" } },
    list.map(picture.orders, function(order) return order_table(picture, order) end),
  })
end

-- The edges of a causal anomaly need not form one cycle, and those of a long cycle are cut.
local function cycle(picture)
  local edges, names = picture.edges, {}
  for i, op in ipairs(picture.transactions) do names[op.id] = "T" .. i end
  local function arrow(edge)
    return { html.b(names[edge.from.id]), html.span { class = "arrow " .. edge.kind, edge.kind } }
  end
  local is_open = list.find(edges, function(edge, i) return edge.to ~= edges[i % #edges + 1].from.id end)
  return #edges > 0 and {
    html.h3(is_open and "Which transaction comes before which" or "The cycle: T1 would have to come before itself"),
    not is_open and html.p { class = "cycle", list.map(edges, arrow), html.b "T1" },
    html.ul { class = "notes", list.map(edges, function(edge)
      return html.li { html.b { names[edge.from.id], " before ", names[edge.to] }, ": ", edge.text }
    end) },
    not is_open and common.note("ww: the second transaction overwrites the first; wr: it reads what the first " ..
      "wrote; rw: it overwrites what the first read; process, realtime: it started after the first ended."),
  }
end

local function op_table(data, check)
  local columns = { { "#", class = "r" }, { "invoked", class = "r" }, { "completed", class = "r" },
    { "took", class = "r" }, { "client", class = "t" }, { "node", class = "t" }, { "outcome", class = "t" },
    "operation" }
  local digits = math.max(6, common.digits(data.duration))
  local function time(seconds) return seconds and not data.untimed and common.moment(seconds, digits) end
  local rows = list.map(check.ops, function(op)
    return { data.run and common.op_link(op) or op.id, time(op.start), time(op.stop),
      time(op.stop) and common.duration(op.stop - op.start), op.client, common.node(op.node), common.outcome(op.status),
      { html.code(html.value(op.text)), op.error and quiet(html.value(op.error)), op.final and quiet "(final phase)",
        op.extra and quiet "(extra)" } }
  end)
  local more = check.ops_count - #rows
  return common.fold("The offending operations as a table",
    { page.table(columns, rows), more > 0 and common.note { "and ", text.plural(more, "more operation") } })
end

local function evidence(data, check, has_story)
  local has_picture = has_story or #check.ops > 0 and not check.outage
  local words = check.explanation and html.pre(check.explanation)
  local is_output = check.shows_output -- what the command printed says the most
  local misses = diagnosis.misses(check)
  return html.div {
    class = has_picture and "scene",
    has_picture and scene.picture(data, check),
    misses and html.p(table.concat(misses, " ")),
    check.outage and { outage.section(data, check), has_story and data.traffic },
    is_output and words and { check.verdict ~= "valid" and html.h3 "Output", words },
    check.picture and { orders(check.picture), cycle(check.picture) },
    has_story and { data.touches and requests.section(data, check, fault_dot), notes(data), event_list(data) },
    #check.ops > 0 and op_table(data, check),
    not is_output and words and (has_picture and common.fold("As the terminal shows it", words) or words),
  }
end

-- The first failure is open. The others have a section if they have operations, an explanation or a diagnosis.
function failure.sections(data)
  local first = data.culprit and data.culprit.verdict == "invalid" and data.culprit
  local others = list.filter(data.checks, function(check)
    local has_failed_tests = check.shows_output and check.explanation
    local has_evidence = #check.ops > 0 or check.explanation or check.outage or check.diagnosis
    return check ~= first and (has_failed_tests or check.verdict ~= "valid" and has_evidence)
  end)
  others = list.sorted(others, function(check) return check.verdict == "invalid" and 0 or 1 end)
  local more = #others - (CHECKS_MAX - 1)
  return {
    first and page.section { id = "opening", evidence(data, first, data.run ~= nil) },
    list.map(list.slice(others, 1, CHECKS_MAX - 1), function(check)
      local title = check.verdict == "invalid" and failure.headline(check) or
        check.verdict == "valid" and "Tests that failed during faults" or
        check.not_exercised and "What was not exercised" or "What is undecided"
      return page.folded { class = check.verdict, title = html.value(title), note = html.value(check.name),
        open = not first, html.p(check.detail), evidence(data, check) }
    end),
    more > 0 and common.note { text.plural(more, "more check"), " did not pass; see the table." },
  }
end

return failure
