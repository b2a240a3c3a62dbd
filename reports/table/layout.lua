-- Arranges the cells of reports/column.c as tables for show.lua. The scenario fixes the blocks and their rows, and the
-- command fixes the sides: targets, the values of a sweep, or one run.
--
-- A side has a `name`, its cells as `table`, and the `conditions` of figure.conditions. It may have a word `over` its
-- name, the number of a `colour`, and `rivals`: the sides, including itself, among which a winner is marked.
local doubt = require "reports.table.doubt"
local figure = require "reports.table.figure"
local list = require "reports.list"
local text = require "reports.text"

local FAULT_BLOCKS_ON_SCREEN = 8
local KIND_ORDER = { limits = 1, calm = 2, fault = 3, surge = 3, region = 4, whole = 5 }
local METRICS = { -- each has its order, and its name in two parts
  limit = { 0 }, throughput = { 1, "", "throughput" }, surge_goodput = { 1, "", "goodput" },
  latency_p50 = { 2, nil, "p50" }, latency_p99 = { 2, nil, "p99" }, longest_outage = { 3, "longest", "outage" },
  served_in_time = { 4, "within" }, unanswered = { 5, "not", "answered" }, failover_median = { 6, "", "failover" },
  recovery = { 7, "", "recovery" }, surge_recovery = { 7, "", "recovery" }, requests = { 8, "", "requests" },
}
local LIMITED = { -- what a check limits, unless its name says so
  available = "wait", majority_serves = "wait", new_leader = "time", stable_leader = "elections",
  catches_up = "time", progress = "wait", throughput_recovers = "throughput", messages = "per operation",
}
local ALWAYS_IN_A_RUN = { "longest_outage", "served_in_time" }
local OWED_TIME = "This wait counts only the time in which the cluster had to serve, so an outage can be longer."
local RECOVERY = "Recovery is the time from the end of the fault until requests are fast again."
local DEFINITIONS = { -- by check or metric
  available = OWED_TIME, majority_serves = OWED_TIME, recovery = RECOVERY, surge_recovery = RECOVERY,
  unanswered = "Not answered: a request failed, timed out, or still waited for a client when the run ended.",
}

local layout = {}

local function is_fault(block) return KIND_ORDER[block.kind] == KIND_ORDER.fault end

local function words(...) return table.concat(list.without(list.present { ... }, { "" }), " ") end

-- Returns the deadline of some sides, or nil if they differ in it.
local function deadline_of(sides)
  local least, _, most = list.spread(list.map(sides, figure.deadline))
  return least == most and least and text.milliseconds(least) or nil
end

-- Returns the name of a row in two parts, without its unit.
local function name_of(row, deadline)
  if row.metric ~= "limit" then
    return METRICS[row.metric][2] or row.operation or "", METRICS[row.metric][3] or deadline or "deadline"
  end
  local subject = row.percentile and words(row.operation, ("p%.10g"):format(row.percentile),
    row.region and "in " .. row.region, row.period)
  subject = subject or LIMITED[row.check] and row.check .. ": " .. LIMITED[row.check] or row.check
  return subject, words(row.more_is_better and "at least" or "at most", ("%.9g"):format(row.limit), row.unit)
end

function layout.name(row, sides) return words(name_of(row, deadline_of(sides))) end

-- "write p99, ms"
function layout.label(row, sides)
  return layout.name(row, sides) .. (row.metric ~= "limit" and row.unit ~= "" and ", " .. row.unit or "")
end

function layout.title(block)
  return (block.kind == "region" and "whole run, clients in " or "") .. (block.label or block.block)
end

-- A side without roles has one block for each kind of fault. It fills the rows of that kind for all roles.
local function cells_of(sides)
  local with_roles = {}
  for _, cell in ipairs(list.flat(list.pluck(list.filter(sides, figure.has_roles), "table"))) do
    with_roles[cell.name] = with_roles[cell.name] or cell.block ~= cell.name and cell.block
  end
  return list.flat(list.map(sides, function(side)
    return list.map(side.table, function(cell)
      local title = not figure.has_roles(side) and is_fault(cell) and with_roles[cell.name]
      return title and setmetatable({ block = title }, { __index = cell }) or cell
    end)
  end))
end

-- Returns the blocks of some sides in their fixed order. Each is like a cell, and has `rows`, which are cells too.
function layout.blocks(sides)
  local groups = list.groups(cells_of(sides), function(c) return ("%s %s %s"):format(c.kind, c.from, c.block) end)
  local blocks = list.map(groups, function(cells)
    local rows = list.pluck(list.groups(cells, function(cell) return cell.id end), 1)
    return { kind = rows[1].kind, block = rows[1].block, name = rows[1].name, from = rows[1].from,
      label = rows[1].label, start = list.spread(list.pluck(cells, "start")), line = list.pluck(cells, "line")[1],
      rows = list.sorted(rows, function(row) return METRICS[row.metric][1] end) }
  end)
  return list.sorted(list.sorted(blocks, function(b) return b.start end), function(b) return KIND_ORDER[b.kind] end)
end

local function some_median(sides, row, holds)
  return list.find(sides, function(side) return holds(figure.median(side, row)) end) ~= nil
end

-- Rows that would have nothing to say in a healthy run appear only if they have.
local function is_shown(row, sides, has_faults)
  local metric = row.metric
  if metric == "throughput" then
    return list.find(sides, function(s) return s.conditions.closed_loop or s.overloaded or s.has_swept_load end)
  elseif metric == "served_in_time" then
    return is_fault(row) or has_faults and row.kind ~= "calm" or some_median(sides, row, function(v) return v < 100 end)
  elseif metric == "longest_outage" or metric == "unanswered" or metric == "recovery" then
    return is_fault(row) and metric == "longest_outage" or some_median(sides, row, function(v) return v > 0 end)
  end
  return metric ~= "requests"
end

-- Returns the blocks with the rows that a result shows. The percentiles of the whole run depend on how much of it has
-- faults, so only a single run has them.
function layout.shown(sides, is_single_run)
  local blocks = layout.blocks(sides)
  local has_faults = list.find(blocks, is_fault) ~= nil
  return list.filter(blocks, function(block)
    block.rows = list.filter(block.rows, function(row)
      if block.kind == "whole" and not (has_faults and (is_single_run or not row.requests)) then return false end
      return is_shown(row, sides, has_faults) or is_single_run and list.has(ALWAYS_IN_A_RUN, row.metric)
    end)
    return block.rows[1]
  end)
end

local function late_requests(block, sides)
  local function row(id) return setmetatable({ id = id }, { __index = block }) end
  return math.max(table.unpack(list.map(sides, function(side)
    local late = figure.median(side, row "requests") * (100 - figure.median(side, row "served_in_time"))
    return late > 0 and late or 0
  end)))
end

-- Keeps the blocks of faults with the most late requests. Also returns a sentence about the others, or nil.
function layout.for_screen(blocks, sides)
  local faults = list.sorted(list.filter(blocks, is_fault), function(b) return -late_requests(b, sides) end)
  if #faults <= FAULT_BLOCKS_ON_SCREEN + 3 then return blocks end
  return list.without(blocks, list.slice(faults, FAULT_BLOCKS_ON_SCREEN + 1)),
    ("These %d faults had the most late requests. --verbose and the page have all %d."):format(FAULT_BLOCKS_ON_SCREEN,
      #faults)
end

-- Returns the ranking of a side's rivals at a row, or nil and possibly a doubt.
function layout.ranking(side, row)
  local rivals, key = side.rivals, figure.key(row)
  if not (rivals and rivals[2] and side.conditions.ranks) or row.metric == "limit" then return nil end
  rivals.rankings = rivals.rankings or {}
  rivals.rankings[key] = rivals.rankings[key] or { doubt.rank(side.conditions, rivals, row) }
  return rivals.rankings[key][1], rivals.rankings[key][2]
end

local function cell_of(side, row)
  local f, ranking = figure.of(side, row), layout.ranking(side, row)
  if f.runs == 0 then return { text = "-" } end
  local own = doubt.of_value(side.conditions, side, row)
  return {
    text = figure.number(f.median, f), value = f.median, colour = side.colour, notes = { own and own.note },
    is_doubted = own ~= nil, is_bad = (f.missed or 0) > 0, limit = f.limit,
    is_best = ranking and ranking.worse[1] and list.has(list.pluck(ranking.best, "table"), side.table),
    range = f.min ~= f.max and figure.number(f.min, f) .. ".." .. figure.number(f.max, f),
  }
end

local function add_bars(cells)
  local _, _, most = list.spread(list.pluck(cells, "value"))
  most = math.max(most or 0, table.unpack(list.pluck(cells, "limit"))) -- so a bar shows the margin
  for _, cell in ipairs(cells) do cell.share = cell.value and (most > 0 and cell.value / most or 0) end
  return cells
end

local function full_name(side) return words(side.over, side.name) end

-- "missed in 5 of 5 runs of raft"
local function describe_misses(row, sides)
  local said = list.map({ "missed", "undecided" }, function(key)
    local counts = list.map(sides, function(side)
      local f = figure.of(side, row)
      return (f[key] or 0) > 0 and words(("%d of %s"):format(f[key], text.plural(f.runs, "run")), side.of)
    end)
    return counts[1] and key .. " in " .. text.list(counts)
  end)
  return said[1] and table.concat(said, "; ")
end

-- Says which sides have a value in only some of their runs.
local function describe_rare(row, sides, what)
  local counts = list.map(sides, function(side)
    local runs, all = figure.of(side, row).runs, figure.runs_done(side)
    return runs > 0 and runs < all and words(("%d of %d runs"):format(runs, all), side.of)
  end)
  return counts[1] and ("Only %s had %s."):format(text.list(counts), what)
end

local function block_notes(block, sides)
  local without = list.filter(block.name ~= block.block and sides, function(side) return not figure.has_roles(side) end)
  local requests = setmetatable({ id = "requests" }, { __index = block })
  local spared = list.filter(sides, function(s) return figure.of(s, requests).runs == 0 and figure.runs_done(s) > 0 end)
  without = list.without(without, spared)
  return list.present {
    is_fault(block) and describe_rare(requests, sides, "this fault"),
    is_fault(block) and spared[1] and ("No run %s had this fault."):format(text.list(list.pluck(spared, "of"))),
    without[1] and ("No leader of %s is known, so its values cover all faults of this kind."):format(
      text.list(list.map(without, full_name))),
  }
end

local function describe_late_failovers(row, sides)
  local late = list.filter(sides, function(side) return figure.of(side, row).late end)
  return late[1] and words("A failover", text.list(list.pluck(late, "of")),
    "outlasted the fault. Its length may then be that of the fault and a restart of the same leader.")
end

local function definition(row) return DEFINITIONS[row.check or row.metric] end

local function row_notes(row, sides)
  local doubts = list.map(sides, function(side) return (select(2, layout.ranking(side, row)) or {}).row_note end)
  return list.present(list.flat { doubts, {
    row.metric == "failover_median" and describe_rare(row, sides, "a failover") or false,
    describe_late_failovers(row, sides) or false,
  } })
end

-- Returns a row of a table with a cell for each side.
function layout.row(row, sides, label)
  return { label = label or layout.label(row, sides), source = row,
    notes = list.flat { row_notes(row, sides), { definition(row) } },
    cells = add_bars(list.map(sides, function(side) return cell_of(side, row) end)),
    remark = row.metric == "limit" and describe_misses(row, sides) or nil }
end

function layout.columns(sides)
  return list.map(sides, function(side) return { name = side.name, over = side.over, colour = side.colour } end)
end

-- Returns a table with a column for each side. Its blocks and rows have their `source`.
function layout.by_side(blocks, sides)
  local t = { columns = layout.columns(sides), blocks = list.map(blocks, function(block)
    return { title = layout.title(block), source = block, line = block.line, notes = block_notes(block, sides),
      rows = list.map(block.rows, function(row) return layout.row(row, sides) end) }
  end) }
  if blocks[1] and not deadline_of(sides) then
    local cells = list.map(sides, function(side) return { text = text.figure(figure.deadline(side)) } end)
    table.insert(t.blocks, 1, { rows = { { label = "deadline, ms", cells = cells, source = {} } } })
  end
  return t
end

-- Returns a table with a column for each metric. Each of `groups` has `lines`, and may have a title. A line has a
-- label, a `block` and a `side`, and may have a remark and a link.
function layout.by_metric(groups, sides)
  local lines = list.flat(list.pluck(groups, "lines"))
  local rows = list.flat(list.pluck(list.pluck(lines, "block"), "rows"))
  local metrics = list.sorted(list.pluck(list.groups(rows, function(row) return row.id end), 1), function(row)
    return METRICS[row.metric][1]
  end)
  local columns = list.map(metrics, function(row)
    local over, name = name_of(row, deadline_of(sides))
    add_bars(list.map(lines, function(line)
      local b = line.block
      local own = setmetatable({ kind = b.kind, block = b.block, name = b.name, from = b.from or false },
        { __index = row })
      local cell = cell_of(line.side, own)
      if cell.value and row.unit == "%" then cell.text = cell.text .. " %" end
      line.cells = list.flat { line.cells or {}, { cell } }
      if cell.value then line.notes = list.flat { line.notes or {}, row_notes(own, { line.side }) } end
      local misses = row.metric == "limit" and describe_misses(own, { line.side })
      if misses then line.remark = words(line.remark, ("%s: %s."):format(words(over, name), misses)) end
      return cell
    end))
    if row.unit == "ops/s" and over == "" then return { over = name, name = row.unit } end
    return { over = over, name = name }
  end)
  return { columns = columns, notes = list.map(metrics, definition),
    blocks = list.map(groups, function(g) return { title = g.title, rows = g.lines } end) }
end

-- States the deadline of some results, such as the points of a sweep.
function layout.describe_deadline(results)
  local least, _, most = list.spread(list.pluck(results, "late_after_ms"))
  local sources = list.pluck(results, "late_after_source")
  local source = list.has(sources, "guessed") and "a guess; set late_after"
    or list.has(sources, "limit") and "the scenario's limit"
    or not list.has(sources, "set") and "--set late_after changes it"
  return (most or 0) > 0 and ("Deadline: %s%s. Only a longer wait is an outage."):format(
    text.milliseconds(least) .. (most > least and " to " .. text.milliseconds(most) or ""),
    source and " (" .. source .. ")" or "")
end

return layout
