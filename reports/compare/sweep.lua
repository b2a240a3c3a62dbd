-- What a sweep shows: its tables, and the knees of a sweep of the load. Also its text and CSV.
local method = require "reports.compare.method"
local result = require "reports.compare.result"
local terminal = require "reports.compare.terminal"
local list = require "reports.list"
local figure = require "reports.table.figure"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local COLUMNS_MAX = 6 -- more numeric values become rows
local NEAR_PEAK = 0.8
local CLIENTS_MAX = 4096 -- of a scenario
local LIMITS = { -- each has the figure that shows it
  cpu = { "a CPU, which is %s busy", "busiest_node" },
  link = { "a link, which is %s busy", "busiest_link" },
  disk = { "a disk, which is %s busy", "busiest_disk" },
  conflicts = { "conflicts: only %s of the commands take the fast path", "fast_path" },
  queue = { "queues and retries inside the store" },
  clients = { "the clients: more clients would get more" },
  load = { "the offered load: raise the rate to find its own limit" },
  unknown = { "something that harrow has not measured" },
}

local sweep = {}

-- Returns a list of points for each value of the second parameter. Its `key` is "nodes=3", or "" with one parameter.
function sweep.panels(s)
  return list.groups(s.points, function(point) return s.sweep[2] and s.sweep[2] .. "=" .. point.values[2] or "" end)
end

-- Returns the figures that say something. Without faults, the runs may be shorter than a window of availability, and
-- all latency is calm.
function sweep.rows(s)
  local faults = list.find(s.points, function(point) return figure.conditions(point).faults end)
  return list.filter(s.figures, function(row)
    return faults or (not row.metric:find "availability" and row.metric ~= "calm_latency_p50")
  end)
end

local function rate_text(per_second)
  if per_second < 100 then return text.figure(per_second) end
  return text.count(math.tointeger(tonumber(("%.3g"):format(per_second)))) -- three significant digits
end

local function knee_text(curve)
  local said = curve.highest_throughput == 0 and "no metrics"
    or curve.throughput == 0 and "overloaded at every value; peak %s ops/s"
    or curve.has_knee and ("knee at %s ops/s with a p50 of %s ms; peak %%s ops/s")
      :format(rate_text(curve.throughput), text.figure(curve.latency_p50))
    or "no knee up to %s ops/s"
  return said:format(rate_text(curve.highest_throughput))
    .. (curve.all_valid and "" or ", but some runs are not valid")
end

local function limit_text(s, curve)
  local point, limit = s.points[curve.limit_point + 1], LIMITS[curve.limit]
  local target = list.find(point.targets, function(t) return t.name == curve.target end)
  local clients = s.sweep[1] ~= "clients" and target.runs[1].settings and method.setting({ target }, "clients")
  return ("With %s=%s%s, it is limited by %s."):format(s.sweep[1], point.values[1],
    clients and " and clients=" .. clients or "", limit[1]:format(limit[2] and figure.medians({ target }, limit[2])))
end

local function curve_name(s, curve)
  return curve.target .. (s.sweep[2] and (" with %s=%s"):format(s.sweep[2], s.points[curve.point + 1].values[2]) or "")
end

local function curves_by_peak(s) return list.sorted(s.curves, function(curve) return -curve.highest_throughput end) end

-- Returns the knee and the limit of each curve of a sweep of the load.
function sweep.knees(s)
  return list.map(curves_by_peak(s), function(curve)
    return ("%s: %s. %s"):format(curve_name(s, curve), knee_text(curve), limit_text(s, curve))
  end)
end

-- Near the limit of a target, no number of clients is enough.
local function is_near_limit(s, t)
  return list.find(s.curves, function(c)
    return c.target == t.name and not list.has({ "clients", "load" }, c.limit)
      and (t.overloaded or figure.median(t, "throughput") > NEAR_PEAK * c.highest_throughput)
  end)
end

local function advise_clients(s)
  local needed = list.flat(list.map(list.flat(list.pluck(s.points, "targets")), function(t)
    local lacks = not is_near_limit(s, t) and list.find(t.table, function(f) return figure.has_mark(f, "~") end)
    return lacks and list.pluck(t.runs, "clients_needed")
  end))
  local enough = needed[1] and text.round_up(select(3, list.spread(needed)))
  return enough and (enough > CLIENTS_MAX and "Some values need more clients than a run can have."
    or ("About %d clients would be enough for all values, unless the system is saturated."):format(enough))
end

-- Returns the sides of a panel, point after point. One target is ranked against itself at the other values.
function sweep.sides(s, panel)
  local is_alone, all = not panel[1].targets[2], {}
  local ranks = not s.curves[1] and not list.find(panel, function(point) return not figure.conditions(point).ranks end)
  for _, point in ipairs(panel) do
    local rivals = is_alone and all or {}
    for _, t in ipairs(result.sides(point)) do
      local side = setmetatable({ target = t.name, point = point, has_swept_load = s.curves[1] ~= nil },
        { __index = t })
      side.of = (is_alone and "" or t.of .. " ") .. "with " .. point.values[1]
      side.rivals, rivals[#rivals + 1] = rivals, side
      side[is_alone and "name" or "over"] = point.values[1]
      if is_alone then t.conditions.ranks = ranks else table.insert(all, side) end
    end
  end
  return all
end

local function is_knee(s, side)
  return list.find(s.curves, function(c)
    return c.has_knee and c.target == side.target and s.points[c.point + 1] == side.point
  end)
end

-- Returns the tables of one target: that of its limits, and that of the other blocks. Each value is a line.
local function tables_by_value(s, blocks, sides)
  local parts = list.groups(blocks, function(block) return block.kind == "limits" end)
  return list.map(parts, function(part)
    local t = layout.by_metric(list.map(part, function(block)
      return { title = layout.title(block), lines = list.map(sides, function(side)
        return { label = side.point.values[1], block = block, side = setmetatable({ of = false }, { __index = side }),
          remark = block.kind == "calm" and is_knee(s, side) and "knee" or nil }
      end) }
    end), sides)
    t.corner = s.sweep[1]
    return t
  end)
end

-- Returns the tables and their legend. `winner` names the mark.
function sweep.result(s, winner, is_brief)
  local tables, cut, has_lines = {}, nil, false
  for _, panel in ipairs(sweep.panels(s)) do
    local sides = sweep.sides(s, panel)
    local blocks, where = layout.shown(sides), panel.key ~= "" and "with " .. panel.key or nil
    if is_brief then blocks, cut = layout.for_screen(blocks, sides) end
    has_lines = s.curves[1] or #sides > COLUMNS_MAX and math.type(panel[1].parameters[s.sweep[1]])
    for _, own in ipairs(has_lines and list.groups(sides, function(side) return side.target end) or { sides }) do
      local made = has_lines and tables_by_value(s, blocks, own)
        or { result.annotate(layout.by_side(blocks, own), panel[1]) }
      if made[1] then
        made[1].corner, made[1].notes = s.sweep[1], list.flat { method.caveats(panel[1]), made[1].notes or {} }
        made[1].title = own.key and table.concat({ own.key, where }, " ") or where
      end
      tables = list.flat { tables, made }
    end
  end
  return tables, list.flat { sweep.knees(s), list.present {
    s.curves[1] and "The knee has the highest ratio of throughput to p50. Finer steps can move it and the peak.",
    (has_lines and "Times are in ms. " or "") .. result.legend(s.points, tables, winner),
    method.assumptions(s.points) or false, cut or false, advise_clients(s) } }
end

function sweep.whole_runs(s)
  return list.map(sweep.panels(s), function(panel)
    local t = terminal.whole_runs(sweep.sides(s, panel), sweep.rows(s))
    t.title = panel.key ~= "" and "with " .. panel.key or nil
    return t
  end)
end

local function as_text(s, is_brief)
  local tables, legend = sweep.result(s, "<", is_brief)
  tables = list.flat { tables, is_brief and {} or sweep.whole_runs(s) }
  return text.lines(list.flat { { result.verdicts(s.points) .. "." }, show.text(tables, legend) })
end

function sweep.whole(s) return as_text(s, false) end

function sweep.brief(s) return as_text(s, true) end

-- A line for each point, target and figure.
function sweep.csv(s)
  local lines = { "scenario,world," .. terminal.csv_line(s.sweep)
    .. ",target,metric,operation,region,unit,median,low,high,runs,not_valid,overloaded,fault" }
  local rows = sweep.rows(s)
  for _, point in ipairs(s.points) do
    local values = list.map(s.sweep, function(name, i)
      return math.type(point.parameters[name]) and point.values[i] or terminal.csv_line { point.values[i] }
    end)
    local start = terminal.csv_line { point.scenario, point.world } .. "," .. table.concat(values, ",") .. ","
    for _, t in ipairs(point.targets) do
      for _, row in ipairs(rows) do
        local f = figure.of(t, row)
        lines[#lines + 1] = f.runs > 0 and start .. terminal.csv_line {
          t.name, f.metric, f.operation or "", f.region or "", f.unit, f.median, f.low, f.high, f.runs, t.not_valid,
          t.overloaded and 1 or 0, f.fault or "",
        }
      end
    end
  end
  return text.lines(lines)
end

return sweep
