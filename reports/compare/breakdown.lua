-- Sections that break a comparison down: by kind of fault, and by where the time went.
local axis = require "reports.axis"
local chart = require "reports.chart"
local figure = require "reports.table.figure"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local parts = require "reports.parts"
local text = require "reports.text"

local AFTER_FAULT_SECONDS = 2 -- that a chart shows after the longest fault has ended
local BAND_TOLERANCE = 0.25 -- of a percentile; operations that are further from it on average do not explain it
local BAND_TITLES = { p50 = "All operations at the median", write = "Writes at their median",
  read = "Reads at their median", p99 = "All operations at the p99" }

local breakdown = {}

-- Divides a percentile into parts that add up to it, or returns nil. The band is "p50", "p99", "write" or "read". The
-- proportions are those of the one or two runs that give the median, since other runs may have had another leader.
local function parts_of(target, band)
  local row = (band == "p50" or band == "p99") and "latency_" .. band or { metric = "latency_p50", operation = band }
  local sorted = list.sorted(figure.by_run(target, row), function(one) return one.value end)
  local middle = list.slice(sorted, (#sorted + 1) // 2, #sorted // 2 + 1)
  local ms = parts.mean(list.map(middle, function(one) return one.run.parts_ms[band] end))
  local ratio = ms and parts.sum(ms) / figure.median(target, row)
  if not (ms and math.abs(ratio - 1) <= BAND_TOLERANCE) then return nil end

  for key, value in pairs(ms) do ms[key] = value / ratio end
  return ms, figure.of(target, row)
end

local function bands_of(targets)
  local function has(operation) return figure.row(targets, { metric = "latency_p50", operation = operation }) end
  local bands = has "write" and has "read" and { "write", "read", "p50", "p99" } or { "p50", "p99" }
  return list.map(bands, function(band)
    local bars = list.map(targets, function(t)
      local ms, whole = parts_of(t, band)
      return ms and { name = t.name, ms = ms, sum = whole.median }
    end)
    return bars[1] and { title = BAND_TITLES[band], bars = bars }
  end)
end

function breakdown.parts_text(targets)
  return list.flat(list.map(bands_of(targets), function(band)
    return { "", band.title .. ", ms", table.unpack(list.map(band.bars, function(bar)
      return ("  %s: %s = %s"):format(bar.name, text.figure(bar.sum), parts.text(bar.ms))
    end)) }
  end))
end

function breakdown.parts(targets)
  local cards = list.map(bands_of(targets), function(band)
    local _, _, most = list.spread(list.pluck(band.bars, "sum"))
    return html.div { html.h3(band.title), html.div { class = "bars stacks", list.map(band.bars, function(bar)
      return html.p { html.span(bar.name), parts.bar(bar.ms, most), html.span(text.figure(bar.sum)) }
    end) } }
  end)
  return cards[1] and { parts.legend(), html.div { class = "cards pairs", cards }, page.notes {
    "Each bar divides a percentile like the answered operations near it, in the run with the median value. A bar is "
      .. "missing if their mean latency is more than 25 % away from the percentile." } }
end

-- A bin is { seconds, ops/s, ms }, and `column` chooses one of the last two.
local function around_series(target, name, column, last)
  local bins = list.flat(list.map(target.runs, function(run) return run.around and run.around[name] end))
  local points = list.map(list.groups(bins, function(bin) return bin[1] end), function(same)
    local low, median, high = list.spread(list.pluck(same, column))
    return median and same.key <= last and { x = same.key, y = median, low = low, high = high }
  end)
  return { name = target.name, points = list.sorted(points, function(p) return p.x end) }
end

local function around_charts(c, faults, number)
  local _, usual, longest = list.spread(list.map(faults, function(f) return (f.end_ms - f.start_ms) / 1000 end))
  return list.map({ "throughput", "latency" }, function(metric, i)
    local series = list.map(c.targets, function(t)
      return around_series(t, faults.key, i + 1, longest + AFTER_FAULT_SECONDS)
    end)
    local points = list.flat(list.pluck(series, "points"))
    return points[1] and {
      name = ("compare_fault%d_%s"):format(number, metric), id = i == 1 and "fault" .. number,
      series = series, bands = true,
      fault = faults.key, title = { html.value(faults.key), i == 1 and ": answers per second" or ": mean latency" },
      shades = { { from = 0, to = usual, colour = "fail", opacity = 0.1 } },
      x = axis.of(list.pluck(points, "x"), { log = false, format = axis.seconds }),
      y = axis.of(list.flat { list.pluck(points, "low"), list.pluck(points, "high") },
        { log = i == 2, format = i == 2 and axis.milliseconds }),
    }
  end)
end

-- Returns the section, and its charts.
function breakdown.faults(c)
  local faults = list.flat(list.pluck(list.flat(list.pluck(c.targets, "runs")), "faults"))
  local kinds = list.groups(faults, function(f) return f.name end)
  local charts = list.map(kinds, function(kind, number) return around_charts(c, kind, number) end)
  local missing = list.map(kinds, function(kind, i) return not charts[i][1] and kind.key end)
  return faults[1] and page.section {
    id = "faults", title = "Around each kind of fault", note = "the median and the range of the seeds",
    chart.grid(list.flat(charts), "cards pairs"),
    page.notes {
      "Time counts from the start of each fault, and the shade has their median length. Other faults may fall into "
        .. "the same time. At most the first 200 faults of each run count.",
      missing[1] and "Not shown: " .. text.list(missing) .. ".",
    },
  }, list.flat(charts)
end

return breakdown
