-- The page of a comparison, and the parts that the pages of sweeps and tradeoffs share with it.
local axis = require "reports.axis"
local chart = require "reports.chart"
local breakdown = require "reports.compare.breakdown"
local method = require "reports.compare.method"
local result = require "reports.compare.result"
local terminal = require "reports.compare.terminal"
local gnuplot = require "reports.gnuplot"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local figure = require "reports.table.figure"
local show = require "reports.table.show"

local RUNS_SHOWN_MAX = 50
local TIMES_MAX = 600 -- points of one target in the chart of faults
local LEAST_TIME_MS = 1

local compare = {}

-- A stored run lies beside the page.
local function seed_link(run) return run.run and html.a { href = run.run .. "/report.html", run.seed } or run.seed end

local function runs_table(runs)
  local columns = { { "target", class = "k" }, { "seed", class = "r" }, { "", class = "t" }, "reason and command" }
  local rows = list.map(list.slice(runs, 1, RUNS_SHOWN_MAX), function(run)
    local chip = run.verdict == "none" and page.chip("unknown", "no run") or page.chip(run.verdict)
    return { run.target, seed_link(run), chip, { run.why, html.br {}, html.code(run.replay) } }
  end)
  local more = #runs > #rows and ("And %d more."):format(#runs - #rows)
  return html.div { class = "stacked", page.table(columns, rows), page.notes { more } }
end

-- Many runs in simulated time differ only in their seed, so the first few stand for all.
function compare.runs_section(comparisons)
  local targets = list.flat(list.pluck(comparisons, "targets"))
  local most = comparisons[1].simulated_time and math.max(1, RUNS_SHOWN_MAX // #targets) or math.maxinteger
  local rows = list.flat(list.map(targets, function(t)
    return list.map(list.slice(t.runs, 1, most), function(run)
      return { t.name, seed_link(run), html.code(terminal.opening_command(run)) }
    end)
  end))
  return page.folded {
    id = "runs", class = "stacked", title = "Open a run", note = "each command writes the report of one run",
    page.table({ { "target", class = "k" }, { "seed", class = "r" }, "command" }, rows),
    page.notes { #targets[1].runs > most and "For the other runs, change --seed." },
  }
end

function compare.scenario_section(result_of_command)
  local lines = {}
  for line in (result_of_command.source or ""):gsub("\r\n", "\n"):gmatch "([^\n]*)\n?" do
    table.insert(lines, { html.span { id = "line" .. #lines + 1, line }, "\n" })
  end
  return page.folded { id = "scenario", title = "The scenario", note = result_of_command.scenario, html.pre(lines) }
end

-- Like page.render, but adds the seeds and the verdict of the comparisons, and lists their runs that are not valid.
function compare.render(comparisons, p)
  local failed, slow, _, left = figure.failed_runs(comparisons)
  table.insert(p.about, ("seeds %d to %d"):format(table.unpack(comparisons[1].seeds)))
  p.lead, p.styles = result.verdicts(comparisons) .. ".", { "reports/table/show.css" }
  if failed[1] then
    p.verdict = list.has(list.pluck(failed, "verdict"), "invalid") and "invalid" or "unknown"
    p.lead = p.lead .. " This is not a fair comparison: the metrics of these runs are not comparable."
    table.insert(p, 1, page.section { id = "faulty", class = p.verdict, runs_table(failed) })
  elseif left > 0 then
    p.verdict, p.lead = "unknown", p.lead .. " The metrics are incomplete."
  elseif slow[1] and not comparisons[1].parameters then
    p.verdict, p.badge = "invalid", "limit missed"
  end
  if slow[1] then
    table.insert(p, 2, page.folded { id = "slow", title = "The runs that did not meet a limit", runs_table(slow) })
  end
  return page.render(p)
end

local function latency_chart(c)
  local series = list.map(c.targets, function(t)
    return { name = t.name, points = list.map(t.latencies, function(p) return { x = p[1], y = p[2] } end) }
  end)
  local latencies = list.pluck(list.flat(list.pluck(series, "points")), "x")
  return #latencies > 0 and {
    name = "compare_latency",
    series = series,
    x = axis.of(latencies, { log = true, format = axis.milliseconds }),
    y = axis.of({ 0, 100 }, { format = function(share) return ("%g %%"):format(share) end }),
  }
end

-- The darker a shade is, the more runs had a fault at that time.
local function throughput_chart(target, number)
  local runs = list.filter(target.runs, function(run) return run.rates end)
  local points, shades = {}, {}
  for bin in ipairs(runs[1] and runs[1].rates or {}) do
    local from, to = (bin - 1) * runs[1].bin_seconds, bin * runs[1].bin_seconds
    local low, median, high = list.spread(list.pluck(list.pluck(runs, "rates"), bin))
    local faulty = #list.filter(runs, function(run)
      return list.find(run.faults, function(f) return f.start_ms < 1000 * to and f.end_ms > 1000 * from end)
    end)
    table.insert(points, { x = (from + to) / 2, y = median, low = low, high = high })
    if faulty > 0 then table.insert(shades, { from = from, to = to, colour = "late", opacity = faulty / #runs / 4 }) end
  end
  local series = { { name = target.name, colour = number, points = points } }
  return { name = "compare_throughput_" .. number, title = target.name, series = series, shades = shades, bands = true }
end

local function throughput_charts(c)
  local charts = list.map(c.targets, throughput_chart)
  local points = list.flat(list.map(charts, function(one) return one.series[1].points end))
  for _, one in ipairs(charts) do
    one.x = axis.of(list.pluck(points, "x"), { log = false, format = axis.seconds })
    one.y = axis.of(list.pluck(points, "high"), { log = false })
  end
  return charts
end

-- One point for each fault, beside each other so that equal times do not hide each other.
local function recovery_chart(c)
  local series = list.map(c.targets, function(t, place)
    local faults, points = list.flat(list.pluck(t.runs, "faults")), {}
    for n = 1, #faults, #faults // TIMES_MAX + 1 do
      local x = place + 0.12 * (n * 7 % 11 / 5 - 1)
      local failover, recovery = faults[n].moved and faults[n].failover_ms, faults[n].recovery_ms
      if failover then table.insert(points, { x = x - 0.18, y = math.max(failover, LEAST_TIME_MS) }) end
      if recovery then table.insert(points, { x = x + 0.18, y = math.max(recovery, LEAST_TIME_MS), hollow = true }) end
    end
    return { name = t.name, points = points }
  end)
  local times = list.pluck(list.flat(list.pluck(series, "points")), "y")
  return #times > 0 and {
    name = "compare_recovery", series = series, markers = true, scattered = true,
    x = { low = 0.5, high = #series + 0.5, ticks = list.map(series, function(s, place) return { place, s.name } end) },
    y = axis.of(times, { log = true, format = axis.milliseconds }),
  }
end

local function method_section(c)
  return page.folded {
    id = "method", title = "How this was measured", html.p(c.doc), list.map(method.describe(c), html.p),
    (c.simulated_time or c.agreement) and html.p("In the simulator, messages and bytes are those of the protocol. CPU "
      .. "time is that of the whole simulator, including clients, network and invariants; it is the only metric that "
      .. "changes when you repeat the runs."),
    not c.simulated_time and html.p("In the local world, messages and bytes are network frames between nodes, "
      .. "including headers. CPU time is that of the node processes."),
  }
end

-- A block of faults leads to the charts around its kind, and any other block of latencies to their distribution.
local function link_charts(t, around)
  for _, block in ipairs(list.filter(t.blocks, function(b) return b.source and b.source.kind ~= "limits" end)) do
    local name = block.source.name
    local own = list.find(around, function(one)
      return one.id and (name:match "^[^,]*" == one.fault or name:find(one.fault .. " from ", 1, true) == 1)
    end)
    block.link = own and "#" .. own.id or block.source.kind == "fault" and "#faults" or "#latency"
    for _, row in ipairs(block.rows) do row.link = block.link end
  end
end

-- Also saves the charts in c.folder.
function compare.write(c)
  local r = result.of(c, "Bold type")
  local latency, throughput, recovery = latency_chart(c), throughput_charts(c), recovery_chart(c)
  local time_went, around, around_charts = breakdown.parts(c.targets), breakdown.faults(c)
  local saved = latency and list.flat { list.present { latency, recovery }, throughput, around_charts } or {}
  local remedies = list.map(r.remedies, function(remedy)
    return { page.notes { remedy.purpose }, page.command("Run", remedy.command) }
  end)
  link_charts(r.tables[1], around_charts)
  return compare.render({ c }, {
    kind = "comparison",
    about = { c.scenario, c.world:gsub(",", " and ") .. (c.agreement and " worlds" or " world") },
    headline = ("%s on %s"):format(c.scenario, figure.names(c.targets)),
    command = c.again,
    page.section {
      id = "glance", show.html(r.tables, r.legend),
      #method.other_notes(c) + #remedies > 0 and html.aside { page.notes(method.other_notes(c)), remedies },
    },
    around,
    r.by_node and page.section {
      id = "nodes", title = "Faults on one node", note = "the requests to that node, and those to the others",
      show.html { r.by_node },
    },
    latency and page.section {
      id = "latency", title = "Latency", note = "the fraction of the operations that took at most this time",
      chart.grid { latency },
    },
    time_went and page.section { id = "parts", title = "Where the time went", note = "ms", time_went },
    page.folded {
      title = "Throughput over time",
      note = "ops/s: the median and the range of the runs; the darker the shade, the more runs had a fault",
      html.div { class = "cards small", list.map(throughput, chart.lines) },
    },
    recovery and page.folded {
      title = "Each fault", note = "● failover, ○ recovery",
      html.div { class = "wide roomy", chart.lines(recovery) },
      page.notes { "Failover lasts from the start of a fault until the cluster can answer a write. Recovery lasts from "
        .. "its end until throughput reaches half its normal level. Times below 1 ms are drawn at 1 ms." },
    },
    page.folded {
      id = "figures", title = "All metrics", note = "of whole runs", show.html { terminal.whole_runs(c.targets) },
    },
    compare.runs_section { c },
    compare.scenario_section(c),
    method_section(c),
  }), gnuplot.save_charts(c.folder, saved)
end

return compare
