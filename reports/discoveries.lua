-- Says whether a longer hunt is still finding anything, from the seeds at which its causes and its moments first
-- appeared. The data is that of `hunt --json`. Seeds stand for time, so that -j and shards do not change the answer.
local axis = require "reports.axis"
local chart = require "reports.chart"
local list = require "reports.list"
local text = require "reports.text"

local SEEDS_MIN = 10 -- fewer show no trend

local discoveries = {}

-- Returns the kinds that have appeared. Each has its `noun` and its sorted `seeds`.
local function kinds_of(h)
  local function values(object, value)
    return list.sorted(list.map(list.keys(object), function(key) return value(object[key]) end),
      function(seed) return seed end)
  end
  local function seed_of(group) return group.seed end
  local kinds = {
    { noun = "cause", colour = 5, seeds = values(h.causes, seed_of) },
    { noun = "known cause", colour = 2, seeds = values(h.known, seed_of) },
    { noun = "moment", colour = 1, seeds = values(h.moment_seeds, function(seed) return seed end) },
  }
  return list.filter(kinds, function(kind) return kind.seeds[1] and h.seeds_run >= SEEDS_MIN end)
end

-- Returns the answer in words, or nil. It compares the halves of the seeds: doubling the hunt is likely to find about
-- as much as its last doubling did, or less.
function discoveries.text(h)
  local kinds = kinds_of(h)
  if not kinds[1] then return nil end
  local middle, latest = h.first_seed + (h.last_seed - h.first_seed + 1) // 2, 0
  local found = list.map(kinds, function(kind)
    local new = #list.filter(kind.seeds, function(seed) return seed >= middle end)
    latest = math.max(latest, kind.seeds[#kind.seeds])
    return ("%d of %s"):format(new, text.plural(#kind.seeds, kind.noun))
  end)
  if latest >= middle then
    return ("Seeds %d to %d still added %s. A longer hunt may find more."):format(middle, h.last_seed, text.list(found))
  end
  local all = list.map(kinds, function(kind) return text.plural(#kind.seeds, kind.noun) end)
  return ("%s had appeared by seed %d. Seeds %d to %d added nothing new."):format(text.list(all), latest, latest + 1,
    h.last_seed)
end

local function steps_of(h, kind)
  local points = { { x = 0, y = 0 } }
  for _, seeds in ipairs(list.groups(kind.seeds, function(seed) return seed end)) do
    local x, before = seeds.key - h.first_seed + 1, points[#points].y
    table.insert(points, { x = x, y = before })
    table.insert(points, { x = x, y = before + #seeds })
  end
  table.insert(points, { x = h.last_seed - h.first_seed + 1, y = #kind.seeds })
  return points
end

local function whole_numbers(most, label)
  local a = axis.of({ 0, most }, { log = false, label = label })
  a.ticks = list.filter(a.ticks, function(tick) return math.abs(tick[1] - math.floor(tick[1] + 0.5)) < 1e-9 end)
  return a
end

-- Returns a chart for each kind, since a hunt may have a hundred moments and one cause.
function discoveries.charts(h)
  local label = h.first_seed == 1 and "seed" or ("seeds, counted from seed %d"):format(h.first_seed)
  return list.map(kinds_of(h), function(kind)
    local title = text.capital(kind.noun) .. "s so far"
    return chart.lines {
      title = title, name = title, note = ("the last new one at seed %d"):format(kind.seeds[#kind.seeds]),
      x = whole_numbers(h.last_seed - h.first_seed + 1, label), y = whole_numbers(#kind.seeds),
      series = { { name = kind.noun, colour = kind.colour, points = steps_of(h, kind) } },
    }
  end)
end

return discoveries
