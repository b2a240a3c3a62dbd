-- The page of a sweep: latency against throughput or the figures that change most, and the others on request.
local axis = require "reports.axis"
local chart = require "reports.chart"
local figure = require "reports.compare.figure"
local compare = require "reports.compare.page"
local sweep = require "reports.compare.sweep"
local gnuplot = require "reports.gnuplot"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local OWN_TICKS_MAX = 8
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
  if row.operation or row.region or row.fault then name = name .. "_row" .. row.number end
  local panels = sweep.panels(s)
  local charts = list.map(panels, function(panel, number)
    return {
      name = panels[2] and name .. "_" .. number or name, title = text.capital(row.label), note = panel.key,
      series = list.map(panel[1].targets, function(_, t) return series_of(s, panel, t, row, against_throughput) end),
      bands = true, markers = true,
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

-- Returns the charts of the figures that vary, and a text for each figure that does not.
local function other_charts(s, shown)
  local targets, charts, constants = list.flat(list.pluck(s.points, "targets")), {}, {}
  for _, row in ipairs(list.without(sweep.rows(s), shown)) do
    local least, _, most = list.spread(list.flat(list.map(targets, function(t) return figure.of(t, row).values end)))
    local is_overall = not row.operation and not row.region
    if is_overall and least == most then
      table.insert(constants, row.label .. ": " .. text.figure(least))
    elseif is_overall or row.metric == "latency_p50" and not (row.operation and row.region) then
      table.insert(charts, charts_of(s, row))
    end
  end
  return list.flat(charts), constants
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

local function tables(s)
  local cited = list.flat { list.pluck(sweep.leading(s), "row"), list.filter(sweep.rows(s), function(row)
    return s.curves[1] and list.has({ "busiest_node", "busiest_link", "busiest_disk", "fast_path" }, row.metric)
  end) }
  local rows = list.pluck(list.groups(list.flat { sweep.key_rows(s), cited }, figure.key), 1)
  local all = list.map(rows, function(row)
    return list.map(sweep.panels(s), function(panel)
      local columns = compare.columns(s.sweep[1], panel[1].targets)
      return { html.h3 { row.label, html.small(panel.key) }, page.table(columns, sweep.cells(panel, row)) }
    end)
  end)
  return { all, page.notes(sweep.notes(s, rows)) }
end

-- Also saves the charts in s.folder.
function sweep_page.write(s)
  for number, row in ipairs(sweep.rows(s)) do row.number = number - 1 end
  local is_load = s.curves[1] ~= nil
  local rows = is_load and list.filter(sweep.key_rows(s), function(row) return row.metric:find "^latency" end)
    or list.pluck(sweep.leading(s), "row")
  if not rows[1] then rows = list.slice(sweep.key_rows(s), 1, 3) end
  local main = list.flat(list.map(rows, function(row) return charts_of(s, row, is_load) end))
  local others, constants = other_charts(s, is_load and {} or rows)
  local headline, cause = sweep.answer(s)
  local _, slow = figure.failed_runs(s.points)
  return compare.render(s.points, {
    kind = "sweep of " .. text.list(s.sweep),
    about = { s.scenario, s.points[1].world .. " world" },
    headline = headline,
    lead = cause,
    command = s.again,
    page.section {
      id = "main", title = is_load and "Latency against throughput" or "The main metrics",
      chart.grid(main, "cards fitted"), list.map(sweep.knees(s), html.p),
      html.aside { page.notes { explain_marks(s) }, page.notes(list.pluck(s.notes, "line")) },
    },
    page.folded {
      id = "curves", title = "Other metrics", note = "against " .. s.sweep[1], chart.grid(others, "cards small"),
      page.notes { constants[1] and "The same in all runs that have them: " .. table.concat(constants, "; ") .. "." },
    },
    page.folded { id = "figures", title = "Tables", tables(s) },
    compare.runs_section(s.points),
    #slow > 0 and page.folded {
      id = "slow", title = text.plural(#slow, "run") .. " missed the scenario's limits on speed",
      note = "they are points of the curves; their other checks passed", compare.runs_table(slow),
    },
    page.folded {
      id = "method", title = "How this was measured", html.p(s.points[1].doc), html.p(s.method),
      html.p("This page's directory has all metrics in compare.csv and compare.json, and each chart as sweep_*.svg "
        .. "with its data and its gnuplot script."),
    },
  }), gnuplot.save_charts(s.folder, list.flat { main, others })
end

return sweep_page
