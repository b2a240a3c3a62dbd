-- The page of a sweep: its curves, their tables, and the other figures on request.
local axis = require "reports.axis"
local chart = require "reports.chart"
local figure = require "reports.table.figure"
local method = require "reports.compare.method"
local compare = require "reports.compare.page"
local sweep = require "reports.compare.sweep"
local gnuplot = require "reports.gnuplot"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local OWN_TICKS_MAX = 8
local KEY_METRICS = { "throughput", "latency_p50", "latency_p99", "failover_median", "messages_per_op", "availability",
  "served_in_time", "longest_outage", "fault_served_in_time", "fault_outage" } -- always saved
local TIMES = { "latency", "jitter", "sync", "heartbeat", "time", "start" } -- and the timeouts and costs

local sweep_page = {}

-- Values that are not numbers lie at 1, 2, and so on.
local function position(s, point, index)
  local value = point.parameters[s.sweep[1]]
  return math.type(value) and value or index
end

-- A few values, and values that are not numbers, each get a tick.
local function parameter_axis(s, panel)
  local name = s.sweep[1]
  local is_time = list.has(TIMES, name) or name:find "timeout$" or name:find "_cost$"
  local unit = is_time and ", s" or name == "rate" and ", ops/s" or ""
  local ticks = list.map(panel, function(point, i) return { position(s, point, i), point.values[1] } end)
  local numeric = math.type(panel[1].parameters[name])
  local a = axis.of(list.pluck(ticks, 1), { label = name .. unit })
  if numeric and (a.log or #ticks > OWN_TICKS_MAX) then return a end
  local first, last = ticks[1][1], ticks[#ticks][1]
  return { label = a.label, ticks = ticks, low = first - (last - first) / 12, high = last + (last - first) / 12 }
end

local function series_of(s, panel, target, row, against_throughput)
  local points = list.map(panel, function(point, i)
    local t = point.targets[target]
    local f, throughput = figure.of(t, row), figure.median(t, "throughput")
    if f.runs == 0 or against_throughput and throughput == 0 then return nil end
    local p = { x = against_throughput and throughput or position(s, point, i), y = f.median, hollow = t.overloaded }
    -- Under overload the throughput no longer rises, so a band along it would fold over.
    if not (against_throughput and t.overloaded) then p.low, p.high = f.low, f.high end
    p.ring = row.metric:find "^latency" and list.find(s.curves, function(curve)
      return curve.has_knee and curve.target == t.name and s.points[curve.point + 1] == point
    end)
    return p
  end)
  return { name = panel[1].targets[target].name, points = points }
end

-- Returns a chart for each panel. They have the same axes, so that they can be compared by eye.
local function charts_of(s, row, against_throughput)
  local name = "sweep_" .. row.metric .. (against_throughput and "_throughput" or "")
  if row.id or row.operation or row.region or row.fault then name = name .. "_row" .. row.number end
  local panels = sweep.panels(s)
  local charts = list.map(panels, function(panel, number)
    return {
      name = panels[2] and name .. "_" .. number or name, title = text.capital(row.label), note = panel.key,
      series = list.map(panel[1].targets, function(_, t) return series_of(s, panel, t, row, against_throughput) end),
      bands = true, markers = true, id = row.id and number == 1 and "row" .. row.number,
    }
  end)
  local points = list.flat(list.pluck(list.flat(list.pluck(charts, "series")), "points"))
  local x = against_throughput and axis.of(list.pluck(points, "x"), { label = "throughput, ops/s" })
  local values = list.flat { list.pluck(points, "y"), list.pluck(points, "low"), list.pluck(points, "high") }
  for _, one in ipairs(charts) do
    one.x, one.y = x or parameter_axis(s, panels[1]), axis.of(values, { label = row.label })
  end
  return charts
end

-- Returns the charts of the figures of whole runs that vary.
local function other_charts(s)
  local targets = list.flat(list.pluck(s.points, "targets"))
  return list.flat(list.map(sweep.rows(s), function(row)
    local least, _, most = list.spread(list.flat(list.map(targets, function(t) return figure.of(t, row).values end)))
    if row.operation or row.region then
      return row.metric == "latency_p50" and not (row.operation and row.region) and charts_of(s, row)
    end
    return (least ~= most or list.has(KEY_METRICS, row.metric)) and charts_of(s, row)
  end))
end

local function explain_marks(s)
  local runs = s.points[1].seeds_count
  local overloaded = list.find(list.flat(list.pluck(s.points, "targets")), function(t) return t.overloaded end)
  return table.concat(list.present {
    runs == 1 and "Each point is one run, so there are no confidence bands."
      or ("Lines are medians of %d runs, and bands are their %.0f %% confidence intervals.")
        :format(runs, 100 * s.confidence),
    overloaded ~= nil and "A hollow marker means overload: the target fell behind the rate. Its latency then includes "
      .. "the wait for a client, which grows until it reaches the clients' timeout.",
    s.curves[1] and "A ring marks the knee: the measured point with the highest ratio of throughput to median latency. "
      .. "Finer steps can move the knee and the peak.",
  }, " ")
end

-- Returns a chart for each row of the tables, and links the rows to them.
local function table_charts(s, tables)
  local sides, numbers = list.flat(list.map(sweep.panels(s), function(panel) return sweep.sides(s, panel) end)), {}
  local charts = list.map(list.flat(list.pluck(layout.shown(sides), "rows")), function(row, number)
    local label = ("%s: %s"):format(layout.title(row), layout.label(row, sides))
    numbers[figure.key(row)] = number
    return charts_of(s, setmetatable({ number = number, label = label }, { __index = row }))
  end)
  for _, row in ipairs(list.flat(list.pluck(list.flat(list.pluck(tables, "blocks")), "rows"))) do
    local number = row.source and row.source.id and numbers[figure.key(row.source)]
    row.link = number and "#row" .. number
  end
  charts = list.flat(charts)
  for _, one in ipairs(charts) do one.y.label = nil end
  return charts
end

-- Also saves the charts of whole runs in s.folder. Values that are not numbers have only the bars of the table.
function sweep_page.write(s)
  for number, row in ipairs(sweep.rows(s)) do row.number = number - 1 end
  local tables, legend = sweep.result(s, "Bold type")
  local is_numeric, others = math.type(s.points[1].parameters[s.sweep[1]]) ~= nil, other_charts(s)
  local rows = is_numeric and table_charts(s, tables)
  local loads = list.flat(list.map(s.curves[1] and { "latency_p50", "latency_p99" }, function(metric)
    local row = figure.row(list.flat(list.pluck(s.points, "targets")), metric)
    return row and charts_of(s, row, true)
  end))
  return compare.render(s.points, {
    kind = "sweep of " .. text.list(s.sweep),
    about = { s.scenario, s.points[1].world .. " world" },
    headline = ("%s on %s, by %s"):format(s.scenario, figure.names(s.points[1].targets), text.list(s.sweep)),
    command = s.again,
    is_numeric and page.section {
      id = "main", chart.grid(loads, "cards fitted"), not loads[1] and chart.grid(rows, "cards small"),
      page.notes { explain_marks(s), method.assumptions(s.points) },
    },
    page.section { id = "glance", show.html(tables, legend), page.notes(method.other_notes(s)) },
    #loads > 0 and page.section { id = "rows", title = "Each row as a curve", chart.grid(rows, "cards small") },
    page.folded {
      id = "figures", title = "All metrics", note = "of whole runs", is_numeric and chart.grid(others, "cards small"),
      show.html(sweep.whole_runs(s)),
    },
    compare.runs_section(s.points),
    compare.scenario_section(s),
    page.folded {
      id = "method", title = "How this was measured", html.p(s.points[1].doc), html.p(s.method),
      html.p("This page's directory has all metrics in compare.csv and compare.json, and each chart as sweep_*.svg "
        .. "with its data and its gnuplot script."),
    },
  }), gnuplot.save_charts(s.folder, list.flat { loads, others })
end

return sweep_page
