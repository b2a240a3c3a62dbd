-- The page of a comparison, and the parts that the pages of sweeps and tradeoffs share with it.
local axis = require "reports.axis"
local chart = require "reports.chart"
local answer = require "reports.compare.answer"
local breakdown = require "reports.compare.breakdown"
local claim = require "reports.compare.claim"
local figure = require "reports.compare.figure"
local terminal = require "reports.compare.terminal"
local gnuplot = require "reports.gnuplot"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local RUNS_SHOWN_MAX = 50
local TIMES_MAX = 600 -- points of one target in the chart of faults
local LEAST_TIME_MS = 1

local compare = {}

function compare.runs_table(runs)
  local columns = { { "target", class = "k" }, { "seed", class = "r" }, { "", class = "t" }, "reason and command" }
  local rows = list.map(list.slice(runs, 1, RUNS_SHOWN_MAX), function(run)
    local chip = run.verdict == "none" and page.chip("unknown", "no run") or page.chip(run.verdict)
    return { run.target, run.seed, chip, { run.why, html.br {}, html.code(run.replay) } }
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
      return { t.name, run.seed, html.code(terminal.opening_command(run)) }
    end)
  end))
  return page.folded {
    id = "runs", class = "stacked", title = "Open a run", note = "each command writes the report of one run",
    page.table({ { "target", class = "k" }, { "seed", class = "r" }, "command" }, rows),
    page.notes { #targets[1].runs > most and "For the other runs, change --seed." },
  }
end

-- Like page.render, but adds the seeds and the verdict of the comparisons, and lists their runs that are not valid.
function compare.render(comparisons, p)
  local failed, _, count, left = figure.failed_runs(comparisons)
  table.insert(p.about, ("seeds %d to %d"):format(table.unpack(comparisons[1].seeds)))
  table.insert(p.about, text.plural(count, failed[1] and "run" or "checked run"))
  table.insert(p.about, left > 0 and "interrupted" or nil)
  if failed[1] then
    p.verdict = list.has(list.pluck(failed, "verdict"), "invalid") and "invalid" or "unknown"
    p.headline = ("%d of %d runs are not valid"):format(#failed, count)
    p.lead = "This is not a fair comparison: the metrics of these runs are not comparable."
    table.insert(p, 1, page.section { id = "faulty", class = p.verdict, compare.runs_table(failed) })
  elseif left > 0 then
    p.verdict, p.lead = "unknown", "The metrics are incomplete."
    p.headline = ("Interrupted after %s of %s"):format(text.count(count), text.plural(count + left, "run"))
  end
  return page.render(p)
end

function compare.columns(first, targets)
  return { { first, class = "k" }, table.unpack(list.map(targets, function(t) return { t.name, class = "r" } end)) }
end

local function greatest(targets, row)
  return select(3, list.spread(list.pluck(figure.all(targets, row), "max"))) or 0
end

local function card(c, topic, previous, a)
  local row, made = topic.row, topic.claim
  local bars = list.map(figure.measured(c.targets, row), function(t)
    local f = figure.of(t, row)
    local marked = made and list.has(made.ranking.best, t)
    return { name = t.name, value = f.median, low = f.min, high = f.max, text = figure.text(f), marked = marked }
  end)
  local causes = made and list.slice(made.causes, made == a.main and 2 or 1)
  return html.div {
    html.h3(row.fault and row.label or text.capital(row.label)),
    chart.bars(bars, greatest(c.targets, row)),
    made and made ~= a.main and page.notes(claim.new_caveats(made, previous and previous.claim)),
    made and causes[1] and page.more(page.notes(causes)),
  }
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

-- Returns a table of the figures whose keys are not among `shown`.
function compare.other_figures(c, shown)
  local rows, zeros = {}, {}
  for _, row in ipairs(c.targets[1].figures) do
    local cells = list.map(c.targets, function(t)
      local f = figure.of(t, row)
      local range = f.min ~= f.max
        and { html.br {}, html.small { figure.number(f.min, f), "–", figure.number(f.max, f) } }
      return { figure.text(f), range }
    end)
    if greatest(c.targets, row) == 0 then
      table.insert(zeros, row.label)
    elseif not list.has(shown, figure.key(row)) then
      table.insert(rows, { row.label, table.unpack(cells) })
    end
  end
  return {
    page.table(compare.columns("", c.targets), rows),
    page.notes(figure.explain_marks(list.pluck(c.targets, "figures"))),
    page.notes { zeros[1] and "Always 0: " .. table.concat(zeros, "; ") .. "." },
  }
end

local function method(c, a)
  return page.folded {
    id = "method", title = "How this was measured",
    html.p(c.doc),
    list.map(a.method, function(paragraph) return not paragraph.is_caveat and html.p(paragraph[1]) end),
    html.p "The metrics leave out the start of each run.",
    (c.simulated_time or c.agreement) and html.p("In the simulator, messages and bytes are those of the protocol. CPU "
      .. "time is that of the whole simulator, including clients, network and invariants; it is the only metric that "
      .. "changes when you repeat the runs."),
    not c.simulated_time and html.p("In the local world, messages and bytes are network frames between nodes, "
      .. "including headers. CPU time is that of the node processes."),
  }
end

local function worlds(c)
  local heads, rows = terminal.agreement(c)
  return page.table(list.map(heads, function(head, i) return { head, class = i < 3 and "k" or "r" } end), rows)
end

-- Also saves the charts in c.folder.
function compare.write(c)
  local a = answer.of(c)
  local function is_regional_latency(topic) return topic.row.region and topic.row.metric == "latency_p50" end
  local topics = list.filter(not c.agreement and a.topics, function(topic) return not is_regional_latency(topic) end)
  local begins_with_regions = not c.agreement and a.topics[1] and is_regional_latency(a.topics[1])
  local latency, throughput, recovery = latency_chart(c), throughput_charts(c), recovery_chart(c)
  local shown = list.map(topics, function(topic) return figure.all(c.targets, topic.row) end)
  local notes = list.flat { figure.explain_marks(shown), answer.caveats(a), a.notes, list.pluck(c.notes, "line") }
  local time_went, around, saved = breakdown.parts(c.targets), breakdown.faults(c)
  saved = latency and list.flat { list.present { latency, recovery }, throughput, saved } or {}
  local lead = a.main
    and list.flat { { a.main.row.fault and a.threshold or a.main.causes[1] }, a.main.caveats } or {}
  local remedies = list.map(a.remedies, function(r)
    return { page.notes { r.purpose }, page.command("Run", r.command) }
  end)
  return compare.render({ c }, {
    kind = "comparison",
    about = { c.scenario, c.world:gsub(",", " and ") .. (c.agreement and " worlds" or " world") },
    headline = a.main and a.main.headline or a.summary:gsub("%.$", ""),
    lead = lead[1] and table.concat(lead, " "),
    command = c.again,
    begins_with_regions and breakdown.regions(c),
    page.section {
      id = "glance", title = "At a glance",
      note = c.agreement and "medians" or "medians, with winners in bold; thin lines span all runs",
      c.agreement and worlds(c),
      html.div { class = "cards", list.map(topics, function(topic, i) return card(c, topic, topics[i - 1], a) end) },
      #notes + #remedies > 0 and html.aside { page.notes(list.without(notes, lead)), remedies },
    },
    around,
    not begins_with_regions and breakdown.regions(c),
    time_went and page.section { id = "parts", title = "Where the time went", note = "ms", time_went },
    latency and page.section {
      title = "Latency", note = "the fraction of the operations that took at most this time", chart.grid { latency },
    },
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
      id = "figures", title = "Other metrics", note = "the median of the runs, and their range",
      compare.other_figures(c, list.map(topics, function(topic) return figure.key(topic.row) end)),
    },
    compare.runs_section { c },
    method(c, a),
  }), gnuplot.save_charts(c.folder, saved)
end

return compare
