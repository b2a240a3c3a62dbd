-- Draws charts for pages. Positions are percentages, so a chart fits any width while its text keeps its size.
local axis = require "reports.axis"
local html = require "reports.html"
local list = require "reports.list"
local text = require "reports.text"

local SIZE = 1000 -- of the square in which curves are drawn before it is stretched
local COLOURS, DASHES = 8, 7 -- in page.css

local chart = {}

local function percent(share) return ("%.2f%%"):format(100 * share) end

-- The dashes tell curves apart where they coincide, and in print.
local function classes(series, index)
  return ("series c%d d%d"):format(((series.colour or index) - 1) % COLOURS, (index - 1) % DASHES)
end

local function legend(all)
  return html.p { class = "legend", list.map(all, function(series, i)
    local sample = html.svg { width = 30, height = 10, html.path { class = "curve", d = "M0 5H30" } }
    return html.span { class = classes(series, i), sample, series.name }
  end) }
end

-- Returns a path through the values `key` of the points. A point without a value leaves a gap.
local function path(c, points, key, command)
  return table.concat(list.map(points, function(p)
    local step = p[key] and ("%s%.1f %.1f"):format(command, SIZE * axis.place(c.x, p.x),
      SIZE * (1 - axis.place(c.y, p[key])))
    if step and command == "M" then step = step .. "h0" end -- a single point shows as a dot
    command = step and "L" or "M"
    return step
  end))
end

local function band(c, points)
  points = list.filter(points, function(p) return p.low end)
  local back = list.map(points, function(_, i) return points[#points + 1 - i] end)
  return html.path { class = "band", d = path(c, points, "low", "M") .. path(c, back, "high", "L") }
end

local function marker(c, series, p)
  local x, y = percent(axis.place(c.x, p.x)), percent(1 - axis.place(c.y, p.y))
  local title = html.title { series.name, ": ", text.figure(p.y) }
  return {
    html.circle { class = p.hollow and "hollow", cx = x, cy = y, r = 3, title },
    p.ring and html.circle { class = "ring", cx = x, cy = y, r = 8 },
  }
end

local function curve(c, series, index)
  return html.g {
    class = classes(series, index),
    not c.scattered and html.svg {
      viewBox = ("0 0 %d %d"):format(SIZE, SIZE),
      preserveAspectRatio = "none",
      c.bands and band(c, series.points),
      html.path { class = "curve", d = path(c, series.points, "y", "M") },
    },
    c.markers and list.map(series.points, function(p) return p.y and marker(c, series, p) end),
  }
end

local function grid(c)
  local across = list.map(c.y.ticks, function(tick)
    local y = percent(1 - axis.place(c.y, tick[1]))
    return { html.line { x2 = "100%", y1 = y, y2 = y }, html.text { class = "y", x = -8, y = y, dy = 4, tick[2] } }
  end)
  local along = list.map(c.x.ticks, function(tick)
    local x = percent(axis.place(c.x, tick[1]))
    return { html.line { x1 = x, x2 = x, y2 = "100%" }, html.text { x = x, y = "100%", dy = 18, tick[2] } }
  end)
  return html.g { class = "axes", across, along, html.text { x = "50%", y = "100%", dy = 36, c.x.label } }
end

local function shade(c, s)
  local from, to = axis.place(c.x, s.from), axis.place(c.x, s.to)
  return html.rect {
    x = percent(from), width = percent(math.max(to - from, 1 / SIZE)), height = "100%",
    fill = "var(--" .. s.colour .. ")", fill_opacity = s.opacity, s.label and html.title(s.label),
  }
end

-- A name stands above the plot, where it covers no data.
local function shade_name(c, s)
  return s.name and html.text { class = "fault-name", x = percent(axis.place(c.x, s.from)), y = -5, s.name }
end

-- Every other label is on the left, so that close limits stay readable.
local function limit(c, line, index)
  local y, is_right = percent(1 - axis.place(c.y, line.y)), index % 2 == 1
  return html.g { class = "limit", html.line { x2 = "100%", y1 = y, y2 = y },
    html.text { x = is_right and "100%" or 4, y = y, dy = -4, text_anchor = is_right and "end", line.label } }
end

-- The cells of one darkness are one path, which keeps the page small.
local function heat(c)
  local function outline(cell)
    local left, right = SIZE * axis.place(c.x, cell.from), SIZE * axis.place(c.x, cell.to)
    return ("M%.0f %.0fH%.0fV%.0fH%.0f"):format(left, SIZE * (1 - axis.place(c.y, cell.low)), right,
      SIZE * (1 - axis.place(c.y, cell.high)), left)
  end
  return html.svg { class = "heat", viewBox = ("0 0 %d %d"):format(SIZE, SIZE), preserveAspectRatio = "none",
    list.map(list.groups(c.cells, function(cell) return cell.opacity end), function(cells)
      return html.path { fill_opacity = cells.key, d = table.concat(list.map(cells, outline)) }
    end) }
end

-- A chart has a `title`, the axes `x` and `y`, and `series`. Each of those has a `name`, `points`, and optionally the
-- number of its `colour`. A point has x and y, and may have `low` and `high`, and be `hollow` or have a `ring`.
-- `bands` and `markers` show these, and `scattered` leaves out the lines. Each of the `shades` has from, to, colour,
-- opacity and label, and a `name` that is always visible. Each of the `limits` has y and a label. Each of the `cells`
-- of a heat map has from, to, low, high and opacity. With `legend`, the chart has its own. It may have an `id`.
function chart.lines(c)
  return html.figure {
    id = c.id, class = c.x.label and "labelled",
    html.figcaption { c.title, c.note and html.small { " ", c.note } },
    c.legend and legend(c.series),
    html.div { class = list.pluck(c.shades, "name")[1] and "frame with-names" or "frame", html.svg {
      class = "plot", role = "img", aria_label = c.name,
      list.map(c.shades, function(s) return shade(c, s) end),
      grid(c),
      c.cells and heat(c),
      list.map(c.series, function(series, i) return curve(c, series, i) end),
      list.map(c.shades, function(s) return shade_name(c, s) end),
      list.map(c.limits, function(line, i) return limit(c, line, i) end),
    } },
  }
end

-- Shows charts side by side, with one legend.
function chart.grid(charts, class)
  return charts[1] and { legend(charts[1].series), html.div { class = class, list.map(charts, chart.lines) } }
end

-- Draws a bar for the share `value` / `most`, and a line from `low` to `high`.
function chart.bar(bar, most)
  most = most > 0 and most or 1
  return html.svg {
    class = bar.colour and ("bar coloured c%d"):format((bar.colour - 1) % COLOURS) or "bar",
    html.rect { width = percent(bar.value / most), height = "100%", rx = 2 },
    bar.low and html.line { x1 = percent(bar.low / most), x2 = percent(bar.high / most), y1 = "50%", y2 = "50%" },
  }
end

-- Each bar has a name, a value and its `text`, and may be `marked` or have the number of a `colour`.
function chart.bars(bars, most)
  return html.div { class = "bars", list.map(bars, function(bar)
    return html.p { class = bar.marked and "marked", html.span(bar.name), chart.bar(bar, most), html.span(bar.text) }
  end) }
end

return chart
