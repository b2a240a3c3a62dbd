-- The plots of a run that are not part of its page: those that gnuplot saves as files, and one for the terminal.
local gnuplot = require "reports.gnuplot"
local list = require "reports.list"
local text = require "reports.text"
local common = require "reports.run.common"
local lanes = require "reports.run.lanes"
local timeline = require "reports.run.timeline"

local WIDTH = 1120 -- pixels
local SHADE = 'set object rect from %.9f, graph 0 to %.9f, graph 1 fc rgb "%s" fs transparent solid %.2f noborder'
local QUANTILE_AXIS = [=[set xrange [0:*]
set xtics ("p0" 0, "p50" 0.30103, "p90" 1, "p99" 2, "p99.9" 3, "p99.99" 4, "p99.999" 5, "p99.9999" 6)]=]
local SHAPES = { ok = 7, fail = 2, info = 9 } -- they differ as well as the colours
local BLOCKS = { [0] = " ", "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█" }
local RATE_ROWS, LATENCY_ROWS, LABEL_COLUMNS, LEGEND_COLUMNS, LETTERS = 3, 4, 10, 76, 26

local plots = {}

local function ms(seconds) return math.max(seconds, 1e-9) * 1e3 end -- a logarithmic axis has no zero

local function colour(name) return ('lc rgb "%s"'):format(gnuplot.colour(name)) end

local function rows(items, format) return table.concat(list.map(items, format)) end

-- Shades pixel by pixel, so that thousands of faults give few shades. Of spans at once, the later one shows.
local function time_axis(data)
  local pixel, colours = (data.stop - data.start) / WIDTH, {}
  local settings = { ('set xrange [%.9f:%.9f]\nset format x "%%g s"'):format(data.start, data.stop) }
  for _, spans in ipairs { data.faults, (select(2, lanes.late(data))), timeline.marks(data) } do
    for _, span in ipairs(spans) do
      local shade = span.colour:find("^#") and span.colour or gnuplot.colour(span.colour)
      local first, last = (span.start - data.start) // pixel, (span.stop - data.start) // pixel
      for at = math.max(first, 0), math.min(last, WIDTH - 1) do colours[at] = shade end
    end
  end
  local from = 0
  for to = 1, WIDTH do
    if colours[to] ~= colours[from] then
      settings[#settings + 1] = colours[from] and
        SHADE:format(data.start + from * pixel, data.start + to * pixel, colours[from], 0.16)
      from = to
    end
  end
  return table.concat(settings, "\n")
end

local function throughput(data)
  local bins, width = data.plots.bins, data.plots.width
  local function row(bin, time)
    local covered = math.max(math.min(data.stop - bin.start, width), width / 4) -- a sliver at the end is not blown up
    return ("%.6f %.6g %.6g %.6g\n"):format(time, bin.ok / covered, bin.fail / covered, bin.info / covered)
  end
  local stacked = { { "$2+$3+$4", "info" }, { "$2+$3", "fail" }, { "$2", "ok" } }
  return {
    name = "throughput",
    settings = { time_axis(data), 'set yrange [0:*]\nset format y "%g/s"' },
    data = "# bin_start_s ok_per_s fail_per_s info_per_s\n" ..
      rows(bins, function(bin) return row(bin, bin.start) end) ..
      row(bins[#bins], data.stop),
    curves = list.map(stacked, function(sum)
      return ('"throughput.dat" using 1:(%s) with fillsteps fs solid 1 noborder %s title "%s"'):format(sum[1],
        colour(sum[2]), common.outcomes[sum[2]])
    end),
  }
end

-- Adds a block of points with latencies, and widens the plot's range for them.
local function add_block(plot, comment, points)
  plot.blocks = plot.blocks + 1
  plot.data = plot.data .. comment .. rows(points, function(point)
    plot.least, plot.most = math.min(plot.least, ms(point[2])), math.max(plot.most, ms(point[2]))
    return ("%.6f %.6g\n"):format(point[1], ms(point[2]))
  end) .. "\n\n"
  plot.settings[2] = gnuplot.latency_axis("y", plot.least, plot.most)
  return ('"%s.dat" index %d'):format(plot.name, plot.blocks - 1)
end

local function latency_plot(name, comment, x_axis)
  return { name = name, data = comment, settings = { x_axis }, curves = {}, blocks = 0, least = math.huge, most = 0 }
end

local function latency(data)
  local plot = latency_plot("latency", "# invoked_s latency_ms, one block per status; thinned\n", time_axis(data))
  for _, p99 in ipairs(list.pluck(data.plots.bins, "p99")) do plot.most = math.max(plot.most, ms(p99)) end
  for _, block in ipairs(data.plots.blocks) do
    local source = add_block(plot, ("# %s: %d of %d operations\n"):format(block.status, #block.points, block.count),
      block.points)
    table.insert(plot.curves, ('%s with points pt %d ps 0.4 %s title "%s"'):format(source, SHAPES[block.status],
      colour(block.status), common.outcomes[block.status]))
    if block.status == "ok" then
      -- A bin without any is a gap in the curves. Not an empty line: two of those would begin a new block.
      plot.data = plot.data .. "# per bin of time: middle_s p50_ms p99_ms\n" .. rows(data.plots.bins, function(bin)
        return ("%.6f %s\n"):format(math.min(bin.start + data.plots.width / 2, data.stop),
          bin.p50 and ("%.6g %.6g"):format(ms(bin.p50), ms(bin.p99)) or "NaN NaN")
      end) .. "\n\n"
      plot.blocks = plot.blocks + 1
      for column, name in ipairs { "p50", "p99" } do
        table.insert(plot.curves, ('"" index 1 using 1:%d with lines lw 1.6 %s title "%s"'):format(column + 1,
          colour(name), name))
      end
    end
  end
  return plot
end

local function quantiles(data)
  local plot = latency_plot("quantiles", "# -log10(1 - quantile) latency_ms, one block per function\n",
    QUANTILE_AXIS)
  plot.curves = list.map(data.plots.quantiles, function(curve, i)
    local points = list.map(curve.points, function(point) return { math.log(point[1], 10), point[2] / 1e3 } end)
    return ('%s with lines lw 1.8 %s title "%s"'):format(add_block(plot, "", points), colour("curve" .. i - 1),
      gnuplot.label(curve.name))
  end)
  return plot
end

-- The axis is logarithmic in 1 + lag, so that it has a place for 0.
local function lag(data)
  local all, ticks, worst, known = data.plots.lag, { '"0" 0' }, 10, {}
  local numbers = rows(all, function(row)
    return ("%.6f"):format(row[1]) .. rows({ table.unpack(row, 2) }, function(value, node)
      worst, known[node] = math.max(worst, value or 0), known[node] or value
      return value and (" %.0f"):format(value) or " NaN"
    end) .. "\n"
  end)
  local decades = math.ceil(math.log(worst, 10))
  for decade = 1, decades do ticks[decade + 1] = ('"%.0f" %g'):format(10 ^ decade, math.log(1 + 10 ^ decade, 10)) end
  return {
    name = "lag",
    settings = { time_axis(data), ("set yrange [-0.05:%g]\nset ytics (%s)"):format(decades * 1.05,
      table.concat(ticks, ", ")) },
    data = "# time_s, then for each node the highest applied index minus its own; NaN: unknown\n" .. numbers,
    curves = list.map(known, function(_, node)
      local curve = '"lag.dat" using 1:(log10(1+$%d)) with lines lw 1.4 dt %d %s title "%s"'
      return known[node] and
        curve:format(node + 1, 1 + (node - 1) // 8, colour("curve" .. (node - 1) % 8), common.node(node))
    end),
  }
end

-- Returns why plots are missing, or "".
function plots.save(data)
  if #data.plots.blocks == 0 then return "no operation was completed: there is nothing to plot" end
  data.culprit = data.checks[data.culprit]
  local drawn = {}
  for _, make in ipairs { throughput, latency, lag, quantiles } do
    local plot = make(data)
    plot.width = WIDTH
    if #plot.curves > 0 then drawn[#drawn + 1] = plot end
  end
  return gnuplot.save(data.folder, drawn, data.plot_timeout_ms) or ""
end

local function text_row(label, content)
  return (" "):rep(LABEL_COLUMNS - utf8.len(label)) .. label .. " │" .. content .. "\n"
end

-- `share` gives the height of a bin from 0 to 1, or nil. Any height is seen.
local function text_rows(bins, count, top, bottom, share)
  local lines = {}
  for row = count, 1, -1 do
    table.insert(lines, text_row(row == count and top or row == 1 and bottom or "", rows(bins, function(bin)
      local eighths = share(bin) and math.max(1, math.ceil(share(bin) * count * 8)) or 0
      return BLOCKS[math.max(0, math.min(eighths - (row - 1) * 8, 8))]
    end)))
  end
  return table.concat(lines)
end

-- Each name of a fault has a letter; where several are active at once, there is a star.
local function text_faults(data)
  local row, letters, legend, is_full = list.map(data.bins, function() return " " end), {}, "", false
  for i, name in ipairs(list.slice(common.distinct(list.pluck(data.faults, "name")), 1, LETTERS)) do
    letters[name] = string.char(64 + i)
    local entry = ("  %s %s"):format(letters[name], gnuplot.label(name))
    if not is_full then
      is_full = #legend + #entry + 4 > LEGEND_COLUMNS
      legend = legend .. (is_full and " ..." or entry)
    end
  end
  for _, fault in ipairs(data.faults) do
    local letter = letters[fault.name]
    for i = fault.start // data.width + 1, letter and math.min(fault.stop // data.width + 1, #row) or 0 do
      row[i] = (row[i] == " " or row[i] == letter) and letter or "*"
    end
  end
  return #data.faults > 0 and text_row("faults", table.concat(row)) .. legend .. "\n" or ""
end

-- At most 14 lines of 78 columns. Latency is logarithmic, from a power of ten below the least p99 to the greatest.
function plots.as_text(data)
  if not data.any then return "no operation was completed, so there is nothing to plot\n" end
  local most, least, slowest = 1, math.huge, 1e-9
  for _, bin in ipairs(data.bins) do
    most, least, slowest = math.max(most, bin.ok), math.min(least, bin.p99 or least), math.max(slowest, bin.p99 or 0)
  end
  local rate, low = most / data.width, 10 ^ math.ceil(math.log(math.max(math.min(least, slowest), 1e-9), 10) - 1)
  local middle, last, columns = common.duration(data.stop / 2), common.duration(data.stop), #data.bins
  local top = rate < 1e4 and ("%.0f ok/s"):format(rate) or text.figure(rate / 1e3) .. "k ok/s"
  local half = (columns + #middle) // 2
  return "throughput and p99 latency over time\n" ..
    text_rows(data.bins, RATE_ROWS, top, "0", function(bin) return bin.ok > 0 and bin.ok / most end) ..
    text_rows(data.bins, LATENCY_ROWS, common.duration(slowest), common.duration(low),
      function(bin) return bin.p99 and math.log(math.max(bin.p99, low) / low, slowest / low) end) ..
    text_faults(data) ..
    ("%s └%s\n%s 0%s%s%s%s\n"):format((" "):rep(LABEL_COLUMNS), ("─"):rep(columns), (" "):rep(LABEL_COLUMNS + 1),
      (" "):rep(half - 1 - #middle), middle, (" "):rep(columns - half - #last), last)
end

return plots
