-- The timeline of a run and the lists of its operations and log lines. This file writes their frames and their data;
-- the scripts draw them.
local html = require "reports.html"
local limits = require "reports.latency.limits"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"
local common = require "reports.run.common"
local lanes = require "reports.run.lanes"

local WINDOW_SHARE_MAX = 0.4 -- of the run; a wider mark would mark everything, and so nothing
local MARKS_MAX = 60
local LOAD_CURVES = { { "p50", "offered" }, { "ok", "answered in time" }, { "curve1", "retries" } }

--| @term report-limits [commands/stored-runs]
--| What the [timeline](runs.md#the-timeline) in `report.html` shows, and what a report leaves out.
--|
--| - If the scenario records [the nodes' own metrics](node-metrics.md), each series has a plot below the others.
--| - harrow polls third-party nodes for their roles, so a change appears a little late, and a short one may be
--|   missing. The number of elections is therefore a lower bound. A node that stops answering has no role from its last
--|   answer on. `harrow help outage-reports` says more about polled roles and terms.
--| - Beside a failure, the report shows a few log lines that harrow guesses to be relevant. For a simulated run, you
--|   get a better selection with [`harrow explain`](runs.md#third-party-systems).
--| - A report holds at most 110,000 operations, 2 MB of log lines, and 10 MB in total. If the run is larger, the report
--|   shows the part around the failure, or the last part if nothing failed. To see another part, give a range of
--|   seconds: `harrow report RUN --span 120..135`.
--| - If you regenerate a report with `harrow report`, it loses the details that are not in the run database. For
--|   example, it no longer has the diagram of a violation, and it marks the time of a failure only if client operations
--|   were involved.
local timeline = {}

-- Returns the bands that mark the failure: its time, or each operation if they are far apart. An explanation adds when
-- it became certain and visible. An outage has its wait, the moment when it passed the limit, and its disturbance.
function timeline.marks(data)
  local check, spans, x = data.culprit, {}, data.explanation or {}
  if check and check.outage then
    local o = check.outage
    spans = { o, { start = o.overdue }, o.disturbed and { start = o.disturbed } }
  elseif check and check.is_statistical then
    spans = { check.diagnosis and data.failure }
  elseif check and #check.ops > 0 and data.failure.stop - data.failure.start > WINDOW_SHARE_MAX * data.duration then
    spans = list.slice(check.ops, 1, MARKS_MAX)
  elseif check and (#check.ops > 0 or check.verdict == "invalid") then
    spans = { data.failure }
  end
  for _, key in ipairs { "certain", "visible" } do
    if type(x[key]) == "number" and x[key] > 0 and not data.failure.is_outage and not x.statistical then
      table.insert(spans, { start = x[key] })
    end
  end
  return list.map(spans, function(span)
    local mark = { start = span.start, stop = span.stop or span.start, colour = "bad" }
    return common.overlap(mark, data) and mark
  end)
end

local function canvas(name, label) return html.canvas { data_panel = name, role = "img", aria_label = label } end

local function panel(name, title, note)
  return { html.h3 { title, " ", html.small(note) }, canvas(name, title), "\n" }
end

local function elections_of(cluster, service)
  local total, longest = 0, 0
  for _, gap in ipairs(service.leaderless) do
    total, longest = total + gap.stop - gap.start, math.max(longest, gap.stop - gap.start)
  end
  local name, count = service.name == "" and "" or service.name .. ": ", text.plural(service.elections, "election")
  local gaps = ("for %s in all, %s at most"):format(common.duration(total), common.duration(longest))
  if cluster.exact_roles then return ("%s%s, %d won; without a leader %s"):format(name, count, service.won, gaps) end

  local first, last = service.first_term or 0, service.highest_term
  return ("%sat least %s%s, at least %d won; no leader seen %s"):format(name, count,
    last > first and (" in the terms %d to %d"):format(first, last) or "", service.won, gaps)
end

local function elections(cluster)
  local has_roles = list.find(cluster.services, function(service) return service.has_roles end)
  local texts = list.map(cluster.led, function(service) return elections_of(cluster, service) end)
  return has_roles and table.concat(texts, ". ") or "no leader was reported"
end

-- "7 changes: 6 done, 1 refused"
local function changes(all)
  local groups = list.groups(all, function(change) return tostring(change.outcome) end)
  local counts = list.map(groups, function(group) return #group .. " " .. group.key end)
  return text.plural(#all, "change") .. (#all > 0 and ": " or "") .. table.concat(counts, ", ")
end

-- Adds the lanes of each panel to `drawn`.
local function lane_panels(data, drawn)
  local cluster, is_change = data.cluster, {} -- changes are in the panel of the members
  for _, change in ipairs(data.changes) do is_change[change.fault or -1] = true end
  local faults = list.filter(data.faults, function(f) return common.overlap(f, data) and not is_change[f.id] end)
  local nodes = lanes.nodes(cluster, faults)
  for _, service in ipairs(cluster.led) do
    local name = service.name == "" and "no leader" or service.name .. ": no leader"
    table.insert(nodes, { name = name, height = 14, bars = service.leaderless })
  end
  local more = cluster.left_out > 0 and "; and " .. text.plural(cluster.left_out, "more node")
  local panels = {
    { "faults", "Faults", nil, lanes.faults(faults) },
    { "nodes", "Nodes", { elections(cluster), more }, nodes },
    { "members", "Members", changes(data.changes), lanes.members(data) },
  }
  return list.map(panels, function(p)
    local name, title, note, all = table.unpack(p, 1, 4)
    local cut
    drawn[name], cut = lanes.within(all, data)
    drawn.is_cut = drawn.is_cut or cut and true
    return #all > 0 and { panel(name, title, note), cut }
  end)
end

local function plot_panels(data, x)
  local latency = { { "p50", "p50" }, { "p99", "p99" } }
  return {
    x.curve and x.curve[1] and panel("risk", "Chance of failure",
      { "the run is repeated up to a time, and continued with ", x.seeds, " other seeds" }),
    #data.plots.load > 0 and panel("load", "Load", common.legend(LOAD_CURVES)),
    #data.plots.blocks > 0 and {
      panel("throughput", "Throughput", common.legend { { "ok", "ok" },
        { "fail", data.outcomes.fail.is_expected and "found another value, as expected" or "failed" },
        { "info", "no answer" } }),
      panel("latency", "Latency", common.legend(latency)),
    },
    #data.plots.lag > 0 and panel("lag", "Lag",
      { "entries behind the most advanced node, the worst of each ", common.duration(data.plots.lag_width) }),
    data.lists.ops.count > 0 and panel("ops", "Operations"),
    data.lists.lines.count > 0 and panel("logs", "Log lines", "those that pass the filter below"),
  }
end

-- Returns the series that the nodes have reported. Each has a line of { time, value } for each node.
local function recorded_series(data)
  local function by_column(points, column) return list.groups(points, function(point) return point[column] end) end
  return list.map(by_column(data.metrics and data.metrics.points or {}, 1), function(series)
    return { name = series.key, lines = list.map(by_column(series, 2), function(line)
      return { node = line.key, points = list.map(line, function(point) return { point[3], point[4] } end) }
    end) }
  end)
end

local function metric_panels(data, recorded)
  return list.map(recorded, function(series, i)
    local width = data.metrics.width
    local keys = list.map(series.lines, function(line)
      return { "curve" .. (line.node - 1) % 8, common.node(line.node) }
    end)
    return panel("metric" .. i, series.name,
      { common.legend(keys), width and { " the highest of each ", common.duration(width) } })
  end)
end

-- `scope` and `controls` are one more option, and more elements.
local function list_section(l)
  local function option(value, label) return html.option { value = value, label } end
  return page.folded {
    id = l.id, title = l.title, note = l.note,
    html.div { class = "controls",
      html.input { type = "search", id = l.id .. "-filter", placeholder = 'Filter: words, "a phrase", -not' },
      html.select { id = l.id .. "-scope", aria_label = "scope",
        l.scope, option("all", "all the time"), option("shown", "the time shown") },
      html.select { id = l.id .. "-node", aria_label = "node", option("", "any node") },
      l.controls },
    html.div { class = "rows", page.table(l.columns, {}) },
    html.div { class = "controls", html.button { id = l.id .. "-earlier", "Earlier" },
      html.button { id = l.id .. "-later", "Later" }, html.output { id = l.id .. "-count" } },
    list.map(l.cuts, common.note),
  }
end

-- Says what of the operations and of the log lines is not in the page.
local function cuts_of(lists)
  local ops, tries, lines, count = lists.ops, lists.tries, lists.lines, text.count
  local of_ops = list.present {
    ops.count < ops.all and ("This page has %s of %s operations, from %.3f s to %.3f s."):format(count(ops.count),
      count(ops.all), ops.start, ops.stop),
    ops.cut > 0 and ("The texts of %s operations are cut after %d bytes; filters see only that part."):format(
      count(ops.cut), ops.bytes_max),
    tries.left_out > 0 and ("The tries of %s operations did not fit."):format(count(tries.left_out)),
  }
  if lines.count == lines.all then return of_ops, {} end
  return of_ops, { ("This page has %s of %s lines."):format(count(lines.count), count(lines.all)) }
end

function timeline.lists(data)
  local ops, lines, op_cuts, line_cuts = data.lists.ops, data.lists.lines, cuts_of(data.lists)
  if data.culprit and data.culprit.ops_count > ops.offending_max then
    table.insert(op_cuts, ("The first %d offending operations are marked."):format(ops.offending_max))
  end
  return {
    ops.count > 0 and list_section {
      id = "history", title = "History", note = text.plural(ops.all, "operation"), cuts = op_cuts,
      scope = ops.offending ~= "[]" and html.option { value = "around", "around the offending operations" },
      controls = {
        html.select { id = "history-outcome", aria_label = "outcome", html.option { value = "", "any outcome" } },
        html.input { type = "number", min = 0, id = "history-goto", placeholder = "Go to #" },
      },
      columns = { { "#", class = "r" }, { "invoked, s", class = "r" }, { "took", class = "r" },
        { "client", class = "t" }, { "node", class = "t" }, { "outcome", class = "t" }, "operation" },
    },
    lines.count > 0 and list_section {
      id = "logs", title = "Node logs", note = text.plural(lines.all, "line") .. ", in harrow's time", cuts = line_cuts,
      columns = { { "time, s", class = "r" }, { "node", class = "t" }, "line" },
    },
  }
end

local function script_data(data, x, drawn, marks, recorded)
  local lists, names = data.lists, {}
  while common.service(#names + 1) ~= "" do table.insert(names, common.node(#names + 1)) end
  return common.script_data("timeline-data", {
    start = data.start, stop = data.stop, lanes = drawn, marks = marks, late = data.late_bands, lag = data.plots.lag,
    outcomes = common.outcomes, names = names, load = data.plots.load, loadCurves = LOAD_CURVES, metrics = recorded,
    percentiles = list.map(data.plots.bins, function(bin)
      return { start = bin.start, stop = bin.start + data.plots.width, p50 = bin.p50, p99 = bin.p99 }
    end),
    limits = limits.missed_lines(data.latency),
    risk = list.map(x.curve, function(point) return { point.time, point.share } end),
    ops = html.raw(lists.ops.text), offending = html.raw(lists.ops.offending), tries = html.raw(lists.tries.text),
    extra = html.raw(lists.ops.extra), lines = html.raw(lists.lines.text),
    opsKept = { lists.ops.start, lists.ops.stop }, linesKept = { lists.lines.start, lists.lines.stop },
  })
end

-- A page loads no other file, so it can only link to the saved plots.
local function without_scripts(data)
  local links = list.map(data.files, function(file)
    return file.name:find "^%w+%.svg$" and { " ", html.a { href = "./" .. file.name, file.name } }
  end)
  return html.noscript(common.note {
    "The pictures, the history and the logs need JavaScript.", links[1] and " These plots do not:", links,
  })
end

function timeline.section(data)
  local x, drawn, marks, op_cuts, line_cuts = data.explanation or {}, {}, timeline.marks(data), cuts_of(data.lists)
  local panels, recorded = lane_panels(data, drawn), recorded_series(data)
  local function button(name, label, sign) return html.button { id = "zoom-" .. name, aria_label = label, sign } end
  return page.section {
    id = "time",
    without_scripts(data),
    html.div { id = "timeline", tabindex = 0,
      html.div { class = "top",
        html.div { class = "controls", html.h2 "Timeline", canvas("overview", "the part that is shown"),
          html.output { id = "shown" }, button("in", "zoom in", "+"), button("out", "zoom out", "−"),
          button("all", nil, "All"), #marks > 0 and button("failure", nil, "Failure") },
        canvas("axis", "time") },
      panels, plot_panels(data, x), metric_panels(data, recorded), html.div { id = "cursor", hidden = true } },
    common.note {
      #data.faults == 0 and "No fault was injected in this run. " or "A stripe below a node is a fault on it. ",
      #marks > 0 and "Red bands mark the failure. ",
      #data.late_bands > 0 and "Grey bands mark times when harrow or the machine was slow. ",
      "Drag to move. To zoom, pinch, double-click, or turn the wheel with Ctrl. Keys: + − ← → 0 f.",
    },
    (drawn.is_cut or #op_cuts + #line_cuts > 0) and common.note {
      op_cuts[1], " For a page with more detail of the time shown, run ",
      html.code { "harrow report ", data.run.id, " --span ", html.b { id = "span", "FROM..TO" } },
      ". The plots that are saved as files cover all operations.",
    },
    script_data(data, x, drawn, marks, recorded),
  }
end

return timeline
