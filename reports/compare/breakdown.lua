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
local INTERVALS_MS = { 100, 200, 500, 1000, 2000 } -- each is a sum of the bins that it is at least as long as
local INTERVAL_ANSWERS_MIN = 100 -- chance then moves a rate by about a tenth
local INTERVALS_BEFORE_MIN, INTERVALS_AFTER_MIN, BEFORE_FAULT_MS = 2, 4, 1000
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

-- Returns the bins of a run around one kind of fault, up to a time. Its counts are sums over the faults.
local function bins_of(run, name, last_ms)
  return list.map(run.around and run.around[name], function(bin)
    local from, to, faults, answers, requests, latency_us = table.unpack(bin)
    return from < last_ms
      and { from = from, to = to, faults = faults, answers = answers, requests = requests, latency_us = latency_us }
  end)
end

-- Returns the shortest interval that the bins allow, and in which the slowest target normally has enough answers.
local function interval_ms(c, name, last_ms)
  local widest, faults = 0, 1
  for _, run in ipairs(list.flat(list.pluck(c.targets, "runs"))) do
    for _, bin in ipairs(bins_of(run, name, last_ms)) do
      if bin.from >= 0 then widest, faults = math.max(widest, bin.to - bin.from), math.max(faults, bin.faults) end
    end
  end
  local slowest = figure.sorted(c.targets, { metric = "throughput" })
  local per_ms = slowest[1] and faults * figure.median(slowest[#slowest], "throughput") / 1000 or 0
  local function is_last(ms) return 2 * ms * INTERVALS_AFTER_MIN > last_ms end
  local allowed = list.filter(INTERVALS_MS, function(ms) return ms >= widest end)
  return list.find(allowed, function(ms) return ms * per_ms >= INTERVAL_ANSWERS_MIN or is_last(ms) end)
    or allowed[#allowed]
end

-- Joins bins into intervals. Leaves out an interval that the bins do not fill.
local function intervals_of(bins, width_ms)
  local first_ms = -math.max(BEFORE_FAULT_MS, INTERVALS_BEFORE_MIN * width_ms)
  return list.map(list.groups(bins, function(bin) return bin.from // width_ms * width_ms end), function(own)
    local ms, answers, requests, latency_us = 0, 0, 0, 0
    for _, bin in ipairs(own) do
      ms, answers = ms + bin.to - bin.from, answers + bin.answers / bin.faults
      requests, latency_us = requests + bin.requests, latency_us + bin.latency_us
    end
    return ms == width_ms and own.key >= first_ms and { x = (own.key + ms / 2) / 1000,
      throughput = 1000 * answers / ms, latency = requests > 0 and latency_us / requests / 1000 or nil }
  end)
end

local function around_series(target, name, metric, last_ms, width_ms)
  local intervals = list.flat(list.map(target.runs, function(run)
    return intervals_of(bins_of(run, name, math.ceil(last_ms / width_ms) * width_ms), width_ms)
  end))
  local points = list.map(list.groups(intervals, function(interval) return interval.x end), function(same)
    local low, median, high = list.spread(list.pluck(same, metric))
    return median and { x = same.key, y = median, low = low, high = high }
  end)
  return { name = target.name, points = list.sorted(points, function(p) return p.x end) }
end

local function around_charts(c, faults, number)
  local _, usual, longest = list.spread(list.map(faults, function(f) return (f.end_ms - f.start_ms) / 1000 end))
  local last_ms = 1000 * (longest + AFTER_FAULT_SECONDS)
  local width_ms = interval_ms(c, faults.key, last_ms)
  return list.map({ "throughput", "latency" }, function(metric, i)
    local series = list.map(c.targets, function(t) return around_series(t, faults.key, metric, last_ms, width_ms) end)
    local points = list.flat(list.pluck(series, "points"))
    return points[1] and {
      name = ("compare_fault%d_%s"):format(number, metric), id = i == 1 and "fault" .. number,
      series = series, bands = true, note = "intervals of " .. text.milliseconds(width_ms),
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
