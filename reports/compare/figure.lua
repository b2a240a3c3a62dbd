-- Looks up the figures of targets, and ranks targets by them. harness/search/compare/comparison.h describes the data.
--
-- A row says which figure is meant: it has a metric, and may have an operation, a region or a kind of fault. Any figure
-- is also a row. A target is worse than another at a figure if the difference is large enough to matter, significant,
-- and greater than the spread of the runs. doubt.lua decides which figures may be ranked at all.
local native = require "native"
local list = require "reports.list"
local parts = require "reports.parts"
local text = require "reports.text"

local SIGNIFICANT = 2.3 -- standard deviations; four runs of each target can reach it
local SHORTEST_OUTAGE_MS = 50 -- a shorter difference may be just the wait for the next operation
local FEWEST_MESSAGES = 0.5 -- for each operation; a smaller difference shows only the size of batches
local SATURATED_PERCENT = 80
local BAND_TOLERANCE = 0.25 -- of a percentile; operations that are further from it on average do not explain it
local WAITS = { "failover_median", "longest_outage", "fault_outage", "surge_recovery" }
local MISSING = { runs = 0, median = 0 / 0 } -- so every comparison with it is false

--| @term comparison-thresholds [checks/metric-definitions]
--| How much two targets must differ for a comparison to say so.
--|
--| For a [conclusion](comparisons.md#conclusions), the difference between two medians must exceed these thresholds:
--|
--| - percentages, except `busiest_node`: one percentage point.
--| - message counts: both 5 % and half a message per operation.
--| - failovers, outages and `surge_recovery`: all of 5 %, 50 ms, `late_after`, and twice the mean time between the
--|   worse target's answers.
--| - all others: 5 %.
--|
--| The median of several runs is [marked](comparisons.md#marks) `~` or `^` if half of the runs have that mark, and `+`
--| or `*` if any run does. Quartiles follow definition 7 of Hyndman and Fan (1996).
local figure = {
  NEGLIGIBLE = 0.05, -- of the better median
  ALIKE = 0.25, -- a median further than this from the best is not called best, even if it may be noise
  RUNS_MIN = 4, -- of each target; fewer cannot tell a difference from noise
  OF_SURGES = { "surge_goodput", "surge_recovery" },
}

function figure.key(row)
  return table.concat({ row.metric, row.operation or "", row.region or "", row.fault or "" }, "\0")
end

-- A metric may stand for its row.
function figure.of(target, row)
  if not target.by_key then
    target.by_key = {}
    for _, f in ipairs(target.figures) do target.by_key[figure.key(f)] = f.runs > 0 and f end
  end
  return target.by_key[figure.key(row.metric and row or { metric = row })] or MISSING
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

-- The median of a mix of reads and writes can lie anywhere between their medians, so each kind is compared by itself.
function figure.by_kind(targets)
  return figure.row(targets, { metric = "latency_p50", operation = "write" })
    and figure.row(targets, { metric = "latency_p50", operation = "read" })
end

function figure.rows(targets, metric)
  return list.filter(targets[1].figures, function(row) return row.metric == metric end)
end

-- Returns the names of the regions that have clients.
function figure.regions(targets) return list.pluck(figure.rows(targets, "region_availability"), "region") end

-- Returns a list of { run, value }. It is empty unless all runs that ended have the figure.
function figure.by_run(target, row)
  local f, runs = figure.of(target, row), list.filter(target.runs, function(run) return run.committed end)
  return list.map(#runs == f.runs and runs, function(run, i) return { run = run, value = f.values[i] } end)
end

-- Divides a percentile into parts that add up to it, or returns nil. The band is "p50", "p99", "write" or "read". The
-- proportions are those of the one or two runs that give the median, since other runs may have had another leader.
function figure.parts(target, band)
  local row = (band == "p50" or band == "p99") and "latency_" .. band or { metric = "latency_p50", operation = band }
  local sorted = list.sorted(figure.by_run(target, row), function(one) return one.value end)
  local middle = list.slice(sorted, (#sorted + 1) // 2, #sorted // 2 + 1)
  local ms = parts.mean(list.map(middle, function(one) return one.run.parts_ms[band] end))
  local ratio = ms and parts.sum(ms) / figure.median(target, row)
  if not (ms and math.abs(ratio - 1) <= BAND_TOLERANCE) then return nil end

  for key, value in pairs(ms) do ms[key] = value / ratio end
  return ms, figure.of(target, row)
end

function figure.has_mark(f, mark) return (f.marks or ""):find(mark, 1, true) ~= nil end

function figure.mark(f) return text.mark(function(_, mark) return figure.has_mark(f, mark) end) end

function figure.number(value, row) return (row.unit == "%" and text.percent or text.figure)(value) end

function figure.text(f) return figure.number(f.median, f) .. figure.mark(f) end

-- Returns the figures of all targets in a row.
function figure.all(targets, row)
  return list.map(targets, function(t) return figure.of(t, row) end)
end

-- Returns a note for each mark in some lists of figures.
function figure.explain_marks(lists)
  return text.explain_marks(table.concat(list.map(list.flat(lists), figure.mark)))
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

-- "2.41 ms", or "1003 ms (set by the clients' timeout)".
function figure.in_words(target, row)
  local mark = figure.mark(figure.of(target, row)):gsub("%*", "")
  return table.concat({ text.with_caveats(figure.medians({ target }, row), mark) }, " ")
end

-- Returns the targets that had too few clients for some figure, although they were not saturated.
function figure.lacking_clients(targets)
  return list.filter(targets, function(t)
    return list.pluck(t.runs, "clients_needed")[1]
      and list.find(t.figures, function(f) return figure.has_mark(f, "~") end)
  end)
end

-- Returns a number of clients that would have been enough for all runs. It is rounded up, since it is an estimate.
function figure.clients_needed(targets)
  return text.round_up(select(3, list.spread(list.pluck(list.flat(list.pluck(targets, "runs")), "clients_needed"))))
end

-- Returns the runs that are not valid, apart from those that were only slow; then those; the number of runs that ended;
-- and the number of those that an interrupt has left out. Each gets the name of its `target`.
function figure.failed_runs(comparisons)
  local failed, slow, count, left = {}, {}, 0, 0
  for _, t in ipairs(list.flat(list.pluck(comparisons, "targets"))) do
    for _, run in ipairs(t.runs) do
      run.target, count = t.name, count + 1
      if run.interrupted then
        left = left + 1
      elseif run.verdict ~= "valid" then
        table.insert(run.slow and slow or failed, run)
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
  local runs = list.filter(list.flat(list.pluck(c.targets, "runs")), function(run) return run.committed end)
  return {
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
  return math.max(margin, SHORTEST_OUTAGE_MS, worse.late_after_ms, 2 * 1000 / figure.median(worse, "throughput"))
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
    return figure.in_words(t, row) .. " for " .. t.name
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

-- Returns the worst of these targets, and those that are about as bad.
function figure.worst(targets, row)
  local last = figure.rank(targets, row)
  while last.worse[1] do last = figure.rank(last.worse, row) end
  return list.filter(targets, function(t)
    local worst = figure.median(last.first, row)
    return list.has(last.measured, t) or math.abs(figure.median(t, row) - worst) <= figure.ALIKE * worst
  end)
end

return figure
