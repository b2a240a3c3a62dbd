-- What a sweep shows: the knees of a sweep of the load, or else the figures that change most. Also its text and CSV.
local claim = require "reports.compare.claim"
local doubt = require "reports.compare.doubt"
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local terminal = require "reports.compare.terminal"
local list = require "reports.list"
local text = require "reports.text"

local LEADING_MAX = 3
local NEAR_PEAK = 0.8
local KEY_METRICS = { "throughput", "latency_p50", "latency_p99", "failover_median", "messages_per_op" }
local NAMES = { -- of the figures that may lead
  failover_median = "failover", latency_p50 = "the median latency", latency_p99 = "the p99", throughput = "throughput",
  availability = "availability", fast_path = "the fraction on the fast path",
  unanswered = "the fraction without an answer",
  surge_goodput = "the goodput during a surge", surge_recovery = "the recovery after a surge",
  messages_per_op = "the number of messages", syncs_per_op = "the number of disk syncs",
}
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

local function overall_rows(s)
  return list.filter(sweep.rows(s), function(row) return not (row.operation or row.region or row.fault) end)
end

function sweep.key_rows(s)
  return list.filter(overall_rows(s), function(row) return list.has(KEY_METRICS, row.metric) end)
end

-- Returns the points of a panel at which a target has its lowest and its highest median, if they clearly differ.
local function change_of(panel, target, row)
  local points = list.filter(panel, function(p) return figure.of(p.targets[target], row).runs > 0 end)
  local sorted = list.sorted(points, function(p) return figure.median(p.targets[target], row) end)
  if not sorted[2] then return nil end
  local low, high = sorted[1].targets[target], sorted[#sorted].targets[target]
  local least, most = figure.of(low, row), figure.of(high, row)
  local difference = most.median - least.median
  return difference > figure.margin(row, least.median, high) and most.low > least.high and {
    size = difference / (row.unit == "%" and 100 or most.median),
    panel = panel, low_point = sorted[1], high_point = sorted[#sorted],
  }
end

-- The median of a mix of reads and writes can lie anywhere between theirs, so those two replace it.
local function candidate_rows(s)
  local kinds = list.filter(sweep.rows(s), function(row)
    return row.metric == "latency_p50" and not row.region and (row.operation == "read" or row.operation == "write")
  end)
  if not kinds[2] then return overall_rows(s) end
  return list.flat { kinds, list.filter(overall_rows(s), function(row) return row.metric ~= "latency_p50" end) }
end

-- Returns the figures that change most with the first parameter. Each has its row and its greatest `change`.
function sweep.leading(s)
  local figures = list.map(candidate_rows(s), function(row)
    if not NAMES[row.metric] then return nil end
    local changes, sum = {}, 0
    for _, panel in ipairs(sweep.panels(s)) do
      for target in ipairs(panel[1].targets) do changes[#changes + 1] = change_of(panel, target, row) or nil end
    end
    for _, change in ipairs(changes) do sum = sum + change.size end
    return sum > 0 and { row = row, sum = sum, change = list.sorted(changes, function(c) return -c.size end)[1] }
  end)
  return list.slice(list.sorted(figures, function(f) return -f.sum end), 1, LEADING_MAX)
end

-- Returns the claim of a point, if it has a winner among all targets.
local function claim_at(point, row, best)
  local r = point.all_valid and point.seeds_count >= figure.RUNS_MIN
    and doubt.rank(figure.conditions(point), point.targets, row)
  return r and r.worse[1] and not r.unranked[1] and claim.make(row, r, best)
end

-- Gives the figure of each target at a point, the best first.
local function standings(s, point, row)
  return ("With %s=%s, it is %s."):format(s.sweep[1], point.values[1], figure.standings(point.targets, row))
end

-- The headline names a winner only if it wins at every value.
local function answer_by_change(s)
  local first = sweep.leading(s)[1]
  if not first then return ("No main metric changes clearly with %s"):format(s.sweep[1]) end
  local row, change = first.row, first.change
  local name = NAMES[row.metric] .. (row.operation and " of " .. row.operation .. "s" or "")
  local panel = change.panel.key ~= "" and " at " .. change.panel.key or ""
  local changes = ("%s changes most with %s%s"):format(text.capital(name), s.sweep[1], panel)
  local easy, hard = change.low_point, change.high_point
  if row.more_is_better then easy, hard = hard, easy end
  local lead = table.concat({ standings(s, hard, row), standings(s, easy, row) }, " ")

  local best = ("the %s %s"):format(row.more_is_better and "highest" or "lowest", name:gsub("^the ", ""))
  local claims = list.map(change.panel, function(point) return claim_at(point, row, best) end)
  if #claims < #change.panel or list.groups(claims, function(made) return made.verdict end)[2] then
    return changes, lead
  end
  return ("%s with every %s%s"):format(claims[1].verdict, s.sweep[1], panel),
    table.concat({ changes .. ".", lead, table.unpack(claim_at(easy, row, best).caveats) }, " ")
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

local function answer_by_peak(s)
  local curves = curves_by_peak(s)
  local peak = curves[1].highest_throughput
  local best = list.filter(curves, function(c) return c.highest_throughput >= (1 - figure.NEGLIGIBLE) * peak end)
  local names = text.list(list.map(best, function(curve) return curve_name(s, curve) end))
  local headline = ("%s %s %s ops/s"):format(names, best[2] and "reach about" or "reaches", rate_text(peak))
  local open = list.map(curves, function(c)
    return (list.has({ "clients", "load" }, c.limit) or not c.has_knee and c.throughput > 0) and curve_name(s, c)
  end)
  if open[1] then return headline, ("Beyond this sweep, %s may reach more."):format(text.list(open)) end
  return headline .. (#best < #curves and ", the highest throughput with this workload" or "")
end

-- Near the limit of a target, no number of clients is enough.
local function is_near_limit(s, t)
  return s.curves[1] and t.overloaded or list.find(s.curves, function(c)
    return c.target == t.name and not list.has({ "clients", "load" }, c.limit)
      and figure.median(t, "throughput") > NEAR_PEAK * c.highest_throughput
  end)
end

local function describe_too_few_clients(s)
  local lacking = {}
  local values = list.map(s.points, function(point)
    local here = list.filter(figure.lacking_clients(point.targets), function(t) return not is_near_limit(s, t) end)
    lacking = list.flat { lacking, here }
    return here[1] and table.concat(point.values, "/")
  end)
  return values[1] and ("With %s=%s, there are too few clients for some metrics. %s"):format(
    table.concat(s.sweep, "/"), table.concat(values, ","), list.has(s.sweep, "clients")
      and ("About %d would do, unless the system is saturated."):format(figure.clients_needed(lacking))
      or method.advise_clients(lacking))
end

-- Returns the headline, and sentences about its cause or nil.
function sweep.answer(s)
  local headline, cause = (s.curves[1] and answer_by_peak or answer_by_change)(s)
  local noise = s.points[1].seeds_count < figure.RUNS_MIN
    and ("With fewer than %d seeds, a difference may be noise."):format(figure.RUNS_MIN)
  local closed = list.find(s.points, function(point) return figure.conditions(point).closed_loop end)
  local said = list.present { cause, noise, describe_too_few_clients(s), closed and text.CLOSED_LOOP_NOTE }
  local lead = table.concat(said, " ")
  return headline, lead ~= "" and lead or nil
end

local function mark_of(t, row)
  local of_target = { not_valid = t.not_valid > 0, overloaded = t.overloaded }
  return text.mark(function(key, mark) return of_target[key] or figure.has_mark(figure.of(t, row), mark) end)
end

-- Returns a row for each value of the first parameter. Each cell ends with its mark or a space.
function sweep.cells(panel, row)
  return list.map(panel, function(point)
    return { point.values[1], table.unpack(list.map(point.targets, function(t)
      return figure.number(figure.median(t, row), row) .. text.pad_right(mark_of(t, row), 1)
    end)) }
  end)
end

-- Returns the notes below the tables of these rows.
function sweep.notes(s, rows)
  local marks = list.map(list.flat(list.pluck(s.points, "targets")), function(t)
    return table.concat(list.map(rows, function(row) return mark_of(t, row) end))
  end)
  return list.present(list.flat { { "Each value is the median of its runs." }, text.explain_marks(table.concat(marks)),
    { method.threshold(s.points) } })
end

local function as_text(s, rows, last_line)
  local headline, cause = sweep.answer(s)
  local heads = { s.sweep[1], table.unpack(list.map(s.points[1].targets, function(t) return t.name .. " " end)) }
  local parts = { { s.all_valid and text.wrap(table.concat({ headline .. ".", cause }, " ")) },
    list.map(sweep.knees(s), text.wrap), { s.curves[1] and "Finer steps can move the knee and the peak." } }
  for _, row in ipairs(rows) do
    for _, panel in ipairs(sweep.panels(s)) do
      table.insert(parts, { "", row.label .. (panel.key ~= "" and ", with " .. panel.key or "") })
      table.insert(parts, text.table({ heads, table.unpack(sweep.cells(panel, row)) }, text.pad_left, text.pad_left))
    end
  end
  table.insert(parts, list.flat { { "" }, list.map(sweep.notes(s, rows), text.wrap), { last_line } })
  return text.lines(list.flat(parts))
end

function sweep.whole(s) return as_text(s, sweep.key_rows(s)) end

function sweep.brief(s)
  local first = not s.curves[1] and sweep.leading(s)[1]
  return as_text(s, { first and first.row or sweep.key_rows(s)[1] }, "--verbose prints the tables of more metrics.")
end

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
