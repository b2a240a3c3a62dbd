-- Looks up the figures of targets, and ranks targets by them. harness/search/compare/comparison.h describes the data.
--
-- A row says which figure is meant. It is a cell of any column, or has a metric of the whole run and may have an
-- operation, a region or a kind of fault. A target is worse than another at a figure if the difference is large enough
-- to matter, significant, and greater than the spread of the runs. doubt.lua decides which figures may be ranked.
local native = require "native"
local list = require "reports.list"
local text = require "reports.text"

local SIGNIFICANT = 2.3 -- standard deviations; four runs of each target can reach it
local SHORTEST_OUTAGE_MS = 50 -- a shorter difference may be just the wait for the next operation
local FEWEST_MESSAGES = 0.5 -- for each operation; a smaller difference shows only the size of batches
local SATURATED_PERCENT = 80
local WAITS = { "failover_median", "longest_outage", "recovery", "surge_recovery" }
local MISSING = { runs = 0, median = 0 / 0 } -- so every comparison with it is false

--| @term comparison-thresholds [checks/metric-definitions]
--| How much two targets must differ for a comparison to say so.
--|
--| For a [winner](comparisons.md#winners), the difference between two medians must exceed these thresholds:
--|
--| - percentages, except `busiest_node`: one percentage point.
--| - message counts: both 5 % and half a message per operation.
--| - failovers, outages and recoveries: all of 5 %, 50 ms, and twice the mean time between the worse target's
--|   answers. An outage must also differ by more than the deadline, since a shorter one counts as none.
--| - all others: 5 %.
--|
--| The median of several runs is [marked](comparisons.md#marks) `~` or `^` if half of the runs have that mark, and `+`
--| or `*` if any run does. Quartiles follow definition 7 of Hyndman and Fan (1996).
local figure = {
  NEGLIGIBLE = 0.05, -- of the better median
  ALIKE = 0.25, -- a median further than this from the best is not called best, even if it may be noise
  RUNS_MIN = 4, -- of each target; fewer cannot tell a difference from noise
}

function figure.key(row, block)
  if row.id then return table.concat({ row.kind, block or row.block, row.from or "", row.id }, "\0") end
  return table.concat({ row.metric, row.operation or "", row.region or "", row.fault or "" }, "\0")
end

local function runs_done(target) return list.filter(target.runs, function(run) return run.committed end) end

function figure.runs_done(target) return #runs_done(target) end

function figure.deadline(target) return target.late_after_ms or list.pluck(target.runs, "late_after_ms")[1] end

function figure.has_roles(target)
  if target.has_roles == nil then target.has_roles = list.pluck(target.runs, "has_roles")[1] or false end
  return target.has_roles
end

-- A metric may stand for its row.
function figure.of(target, row)
  if not target.by_key then
    target.by_key = {}
    for _, f in ipairs(list.flat { target.figures, target.table }) do
      target.by_key[figure.key(f)] = f.runs > 0 and f
    end
  end
  if type(row) == "string" then row = { metric = row } end
  return target.by_key[figure.key(row)]
    or row.id and not figure.has_roles(target) and target.by_key[figure.key(row, row.name)] or MISSING
end

function figure.median(target, row) return figure.of(target, row).median end

function figure.measured(targets, row)
  return list.filter(targets, function(t) return figure.of(t, row).runs > 0 end)
end

-- Returns the row with its label and unit, or nil if no target has the figure.
function figure.row(targets, row)
  local target = figure.measured(targets, row)[1]
  return target and figure.of(target, row)
end

function figure.rows(targets, metric)
  return list.filter(targets[1].figures, function(row) return row.metric == metric end)
end

-- Returns a list of { run, value }. It is empty unless all runs that ended have the figure.
function figure.by_run(target, row)
  local f, runs = figure.of(target, row), runs_done(target)
  return list.map(#runs == f.runs and runs, function(run, i) return { run = run, value = f.values[i] } end)
end

function figure.has_mark(f, mark) return (f.marks or ""):find(mark, 1, true) ~= nil end

function figure.number(value, row)
  if row.unit == "" and value % 1 == 0 then return text.count(math.tointeger(value)) end
  return (row.unit == "%" and text.percent or text.figure)(value)
end

-- Returns the figures of all targets in a row.
function figure.all(targets, row)
  return list.map(targets, function(t) return figure.of(t, row) end)
end

function figure.names(targets) return text.list(list.pluck(targets, "name")) end

function figure.with_unit(number, row) return row.unit == "1/op" and number or number .. " " .. row.unit end

-- "2.41 ms", or "2.41 to 2.50 ms" if the medians of the targets differ.
function figure.medians(targets, row)
  local least, _, most = list.spread(list.map(targets, function(t) return figure.median(t, row) end))
  row = figure.of(targets[1], row)
  least, most = figure.number(least, row), figure.number(most, row)
  return figure.with_unit(least == most and least or least .. " to " .. most, row)
end

-- A sweep excuses such a run, and a comparison does not. In both, its metrics are as good as any.
local function is_only_slow(c, t, run)
  if c.parameters then return run.slow end
  return run.only_speed and run.verdict == "invalid" and list.find(t.table, function(f) return (f.missed or 0) > 0 end)
end

-- Returns the runs that are not valid, apart from those that were only slow; then those; the number of runs that ended;
-- and the number of those that an interrupt has left out. Each gets the name of its `target`.
function figure.failed_runs(comparisons)
  local failed, slow, count, left = {}, {}, 0, 0
  for _, c in ipairs(comparisons) do
    for _, t in ipairs(c.targets) do
      for _, run in ipairs(t.runs) do
        run.target, count = t.name, count + 1
        if run.interrupted then
          left = left + 1
        elseif run.verdict ~= "valid" then
          table.insert(is_only_slow(c, t, run) and slow or failed, run)
        end
      end
    end
  end
  return failed, slow, count - left, left
end

function figure.is_saturated(t)
  return figure.median(t, "busiest_node") >= SATURATED_PERCENT or figure.median(t, "busiest_link") >= SATURATED_PERCENT
end

-- The conditions of a comparison decide which figures can tell its targets apart.
function figure.conditions(c)
  local runs, failed, _, _, left = list.flat(list.map(c.targets, runs_done)), figure.failed_runs { c }
  return {
    ranks = not failed[1] and left == 0 and c.seeds_count >= figure.RUNS_MIN and not c.agreement,
    faults = figure.rows(c.targets, "fault_outage")[1] ~= nil,
    surges = figure.row(c.targets, "surge_goodput") ~= nil,
    closed_loop = list.find(runs, function(run) return run.closed_loop end) ~= nil,
    mixed = c.simulated_time and #list.groups(runs, function(run) return run.third_party end) > 1,
  }
end

-- Returns the greatest difference from the median `better` that does not matter.
function figure.margin(row, better, worse)
  local margin = figure.NEGLIGIBLE * better
  if row.unit == "%" and row.metric ~= "busiest_node" then return 1 end
  if row.metric:find "messages" then return math.max(margin, FEWEST_MESSAGES) end
  if not list.has(WAITS, row.metric) then return margin end
  local deadline = row.metric == "longest_outage" and figure.deadline(worse) or 0
  return math.max(margin, SHORTEST_OUTAGE_MS, deadline, 2 * 1000 / figure.median(worse, "throughput"))
end

local function sign(row) return row.more_is_better and -1 or 1 end

local function is_worse(row, target, than)
  local a, b = figure.of(target, row), figure.of(than, row)
  return sign(row) * native.rank_distance(a.values, b.values) >= SIGNIFICANT
    and sign(row) * (a.median - b.median) > figure.margin(row, b.median, target)
    and (a.low > b.high or b.low > a.high)
end

-- Returns the targets that have the figure, with the best first. Medians such as 100 % are often equal. The worst run
-- and then the name decide such a tie, so that the order of --targets changes no conclusion.
function figure.sorted(targets, row)
  local sorted = list.sorted(figure.measured(targets, row), function(t) return t.name end)
  for _, key in ipairs { row.more_is_better and "min" or "max", "median" } do
    sorted = list.sorted(sorted, function(t) return sign(row) * figure.of(t, row)[key] end)
  end
  return sorted
end

-- "2.41 ms for raft and 3.10 ms for epaxos", the best first.
function figure.standings(targets, row)
  return text.list(list.map(figure.sorted(targets, row), function(t)
    return figure.medians({ t }, row) .. " for " .. t.name
  end))
end

-- Returns the target with the best median as `first`, and the lists `measured`, `best` and `worse`. A target that is
-- neither best nor worse has a worse median, but its runs vary too much.
function figure.rank(targets, row)
  local r = { measured = figure.measured(targets, row), first = figure.sorted(targets, row)[1] }
  r.worse = list.filter(r.measured, function(t) return is_worse(row, t, r.first) end)
  r.best = list.filter(list.without(r.measured, r.worse), function(t)
    local best = figure.median(r.first, row)
    local alike = row.unit == "%" and 0 or figure.ALIKE * best -- an availability of 80 % is not like one of 100 %
    return math.abs(figure.median(t, row) - best) <= math.max(alike, figure.margin(row, best, t))
  end)
  return r
end

return figure
