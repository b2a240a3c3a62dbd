-- A comparison as text for a terminal, and as CSV.
local native = require "native"
local breakdown = require "reports.compare.breakdown"
local method = require "reports.compare.method"
local result = require "reports.compare.result"
local list = require "reports.list"
local figure = require "reports.table.figure"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local FAILED_SHOWN_MAX, FAILED_ON_SCREEN = 10, 3
local UNFAIR = "\nNOT A FAIR COMPARISON: %d of %d runs are not valid."

local terminal = {}

-- Returns a table of all metrics of the whole runs.
function terminal.whole_runs(sides, rows)
  local block = { rows = list.map(rows or sides[1].figures, function(row)
    local shown = layout.row(row, sides, row.label)
    for _, cell in ipairs(shown.cells) do cell.is_best = nil end
    shown.notes = nil
    return shown
  end) }
  return { corner = "whole runs", columns = layout.columns(sides), blocks = { block } }
end

-- A run in simulated time is not stored, but the same command repeats it exactly.
function terminal.opening_command(run) return run.open or run.replay end

local function opening_lines(c, targets)
  return { c.simulated_time and "To open a run with its report (any seed works):" or "To open the first runs:",
    table.unpack(list.map(targets, function(t) return "  " .. terminal.opening_command(t.runs[1]) end)) }
end

-- A command is never wrapped, so that it can be copied.
local function remedy_lines(r)
  return list.flat(list.map(r.remedies, function(remedy) return { remedy.purpose, "  " .. remedy.command } end))
end

local function add_ranges(t)
  for _, row in ipairs(list.flat(list.pluck(t.blocks, "rows"))) do
    row.remark = row.remark or list.pluck(row.cells, "range")[1] and table.concat(list.map(row.cells, function(cell)
      return cell.range or cell.text
    end), " | ")
  end
end

function terminal.whole(c)
  local r = result.of(c, "<")
  r.tables = list.flat { r.tables, { r.by_node }, { terminal.whole_runs(c.targets) } }
  list.map(r.tables, add_ranges)
  table.insert(r.legend, c.seeds_count > 1 and "The range of each target's runs follows the medians.")
  return text.lines(list.flat { { result.verdicts { c } .. "." }, list.map(method.describe(c), text.wrap),
    show.text(r.tables, r.legend), breakdown.parts_text(c.targets), { "" }, remedy_lines(r),
    opening_lines(c, c.targets) })
end

function terminal.brief(c)
  local r, failed, slow = result.of(c, "<", true), figure.failed_runs { c }
  local shown = c.simulated_time and { c.targets[1] } or c.targets
  local commands = list.flat { remedy_lines(r), (failed[1] or slow[1]) and {} or opening_lines(c, shown) }
  return text.lines(list.flat { { result.verdicts { c } .. "." }, show.text(r.tables, r.legend),
    { commands[1] ~= nil and "" }, commands })
end

-- Returns the notes and the runs that are not valid, of a comparison, a sweep or the tradeoffs. `choose` picks the
-- runs to show, and `fit` lays out their reasons.
local function problems_text(root, choose, fit)
  local comparisons = root.points or root.comparisons or { root }
  local failed, slow, count = figure.failed_runs(comparisons)
  local notes = root.has_table and method.other_notes(root) or list.pluck(root.notes, "line")
  local lines = list.map(notes, function(note) return text.wrap("note     " .. note) end)
  if slow[1] then
    local excuse = root.points and ", which a sweep allows" or ""
    table.insert(lines, ("\nThe first run that did not meet a limit%s:\n  %s"):format(excuse, slow[1].replay))
  end
  if failed[1] then table.insert(lines, UNFAIR:format(#failed, count)) end

  local shown = choose(failed)
  for _, run in ipairs(shown) do
    local verdict = run.verdict == "none" and "no run" or run.verdict
    table.insert(lines, fit(("  %s, seed %d: %s: %s"):format(run.target, run.seed, verdict, run.why)))
    table.insert(lines, "      " .. run.replay)
  end
  if #failed > #shown then table.insert(lines, "  and " .. text.plural(#failed - #shown, "more run")) end
  return text.lines(lines)
end

function terminal.problems(root)
  return problems_text(root, function(failed) return list.slice(failed, 1, FAILED_SHOWN_MAX) end, tostring)
end

-- Shows one run for each of the first targets, and prefers invalid runs.
function terminal.main_problems(root)
  local function choose(failed)
    local invalid = list.filter(failed, function(run) return run.verdict == "invalid" end)
    local by_target = list.groups(list.flat { invalid, failed }, function(run) return run.target end)
    return list.slice(list.pluck(by_target, 1), 1, FAILED_ON_SCREEN)
  end
  return problems_text(root, choose, text.wrap)
end

-- A number is no formula, so only texts need protection.
function terminal.csv_line(fields)
  return table.concat(list.map(fields, function(field)
    if math.type(field) then return (math.type(field) == "float" and "%.9g" or "%d"):format(field) end
    return native.csv_field(field)
  end), ",")
end

-- A line for each target, seed and figure.
function terminal.csv(c)
  local lines = { "scenario,world,target,seed,verdict,metric,operation,region,unit,value,fault" }
  for _, t in ipairs(c.targets) do
    for _, run in ipairs(t.runs) do
      for _, f in ipairs(run.figures or {}) do
        table.insert(lines, terminal.csv_line {
          c.scenario, t.world, t.name, run.seed, run.verdict, f.metric, f.operation or "", f.region or "", f.unit,
          f.value, f.fault or "",
        })
      end
    end
  end
  return text.lines(lines)
end

return terminal
