-- Where the time of a latency went. Its parts are a table of milliseconds, with the keys below.
local html = require "reports.html"
local list = require "reports.list"
local text = require "reports.text"

local parts = {}

parts.ALL = {
  { key = "network", name = "network", place = "on the network" },
  { key = "disk", name = "disk", place = "waiting for disks" },
  { key = "cpu", name = "CPU", place = "working or waiting for a CPU" },
  { key = "queue", name = "queue", place = "queued behind other requests" },
  { key = "retry", name = "retry", place = "waiting for a leader or a retry" },
  { key = "client", name = "no free client", place = "waiting for a free client" },
}

function parts.sum(ms) return list.sum(list.map(parts.ALL, function(part) return ms[part.key] end)) end

-- Unlike medians, means still add up. Returns nil for an empty list.
function parts.mean(all)
  local mean = {}
  for _, part in ipairs(parts.ALL) do mean[part.key] = list.sum(list.pluck(all, part.key)) / #all end
  return all[1] and mean
end

-- "network 85.5, disk 2.20"
function parts.text(ms)
  return table.concat(list.map(parts.ALL, function(part)
    return ms[part.key] >= 0.0005 and part.name .. " " .. text.figure(ms[part.key])
  end), ", ")
end

local function colour(number) return ("var(--curve%d)"):format(number - 1) end

function parts.legend()
  return html.p { class = "legend", list.map(parts.ALL, function(part, i)
    return html.span { html.span { class = "dot", style = "background:" .. colour(i) }, part.name }
  end) }
end

-- Draws a stacked bar whose whole width stands for `most`, with the numbers below it.
function parts.bar(ms, most)
  local function percent(value) return ("%.2f%%"):format(100 * value / most) end
  local used = 0
  local pieces = list.map(parts.ALL, function(part, i)
    local value = ms[part.key]
    used = used + value
    return value > 0
      and html.rect { x = percent(used - value), width = percent(value), height = "100%", fill = colour(i) }
  end)
  return html.span { class = "stack", html.svg { class = "bar", pieces }, html.small(parts.text(ms)) }
end

return parts
