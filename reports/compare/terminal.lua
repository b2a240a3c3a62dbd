-- A comparison as text for a terminal, and as CSV.
local native = require "native"
local answer = require "reports.compare.answer"
local breakdown = require "reports.compare.breakdown"
local figure = require "reports.compare.figure"
local list = require "reports.list"
local text = require "reports.text"

local FAILED_SHOWN_MAX, FAILED_ON_SCREEN = 10, 3
local SCREEN_LINES = 26 -- of 30; the heading and the path of the page take the others
local ROWS_MIN = 4
local UNFAIR = "\nNOT A FAIR COMPARISON: %d of %d runs are not valid."
local SLOW = [[

note     %s missed the scenario's limits on speed, which a sweep allows. The first:
         %s
         %s]]

local terminal = {}

-- "19 valid, 1 invalid"
function terminal.verdicts(target)
  local v, left = target.verdicts, #list.pluck(target.runs, "interrupted")
  local kinds = { { v.valid, "valid" }, { v.invalid, "invalid" }, { v.unknown, "unknown" }, { v.none - left, "broken" },
    { left, "not run" } }
  local counts = list.map(kinds, function(kind) return kind[1] > 0 and table.concat(kind, " ") end)
  return counts[1] and table.concat(counts, ", ") or "no run"
end

local function with_range(f)
  return figure.text(f)
    .. (f.min == f.max and "" or ("  %s..%s"):format(figure.number(f.min, f), figure.number(f.max, f)))
end

local function figures_table(c, rows, cell, pad)
  local lines = { { "", table.unpack(list.pluck(c.targets, "name")) } }
  local shown = {}
  table.insert(lines, { "runs", table.unpack(list.map(c.targets, terminal.verdicts)) })
  for _, row in ipairs(rows) do
    local figures = figure.all(c.targets, row)
    table.insert(lines, { text.one_line(row.label), table.unpack(list.map(figures, cell)) })
    table.insert(shown, figures)
  end
  return list.flat { text.table(lines, text.pad_right, pad), figure.explain_marks(shown) }
end

-- Returns the heads and the rows of a table.
function terminal.agreement(c)
  local first, second = c.targets[1].world, c.targets[2].world
  return { "", "", first, second, second .. "/" .. first, "" }, list.map(c.agreement.cells, function(cell)
    return { cell.target, cell.label, text.figure(cell.medians[first]), text.figure(cell.medians[second]),
      text.figure(cell.ratio), cell.agrees and "" or "differs" }
  end)
end

local function agreement_table(c)
  local heads, rows = terminal.agreement(c)
  return text.table({ heads, table.unpack(rows) }, text.pad_right, text.pad_right)
end

-- A run in simulated time is not stored, but the same command repeats it exactly.
function terminal.opening_command(run) return run.open or run.replay end

local function opening_lines(c)
  return { c.simulated_time and "To open a run with its report (any seed works):" or "To open the first runs:",
    table.unpack(list.map(c.targets, function(t) return "  " .. terminal.opening_command(t.runs[1]) end)) }
end

-- A command is never wrapped, so that it can be copied.
local function remedy_lines(a)
  return list.flat(list.map(a.remedies, function(r) return { r.purpose, "  " .. r.command } end))
end

function terminal.whole(c)
  local a = answer.of(c)
  return text.lines(list.flat {
    list.map(answer.paragraphs(a), text.wrap),
    remedy_lines(a),
    { "" },
    c.agreement and list.flat { agreement_table(c), { "" } } or {},
    { "each metric: median  minimum..maximum of all runs" },
    figures_table(c, c.targets[1].figures, with_range, text.pad_right),
    breakdown.parts_text(c.targets),
    { "" },
    opening_lines(c),
  })
end

-- The answer comes first, with what limits it. The table follows, and the next commands are last.
local function brief_text(c, a, topics, opening)
  local cut = c.agreement and 0 or #a.topics - #topics
  local left_out = cut > 0 and (", without %s that did not fit"):format(text.plural(cut, "row")) or ""
  return text.lines(list.flat {
    list.map(list.flat { { a.summary }, answer.verdicts(a), a.notes, answer.caveats(a) }, text.wrap),
    { "" },
    c.agreement and agreement_table(c) or figures_table(c, list.pluck(topics, "row"), figure.text, text.pad_left),
    { ("These are medians%s. --verbose prints the method, all causes, and all metrics."):format(left_out), "" },
    remedy_lines(a),
    opening,
  }):gsub("\n\n$", "\n")
end

function terminal.brief(c)
  local a = answer.of(c)
  return (brief_text(c, a, a.topics, opening_lines(c)))
end

local function count_lines(lines) return select(2, lines:gsub("\n", "")) end

-- Like `brief`, but leaves out what does not fit one screen: first the commands for all targets but one, and then the
-- rows that have no winner, from the last.
function terminal.screen(c)
  local a, problems = answer.of(c), terminal.main_problems(c)
  local topics, opening = list.slice(a.topics, 1, #a.topics), opening_lines(c)
  local function fits() return count_lines(brief_text(c, a, topics, opening) .. problems) <= SCREEN_LINES end

  if figure.failed_runs({ c })[1] then opening = {} end -- the runs that failed come with their commands
  if not fits() and c.simulated_time then opening = list.slice(opening, 1, 2) end
  for _, kept_if in ipairs { "best", "claim" } do
    for i = #topics, 1, -1 do
      if not topics[i][kept_if] and #topics > ROWS_MIN and not fits() then table.remove(topics, i) end
    end
  end
  return (brief_text(c, a, topics, opening))
end

-- Returns the notes and the runs that are not valid, of a comparison, a sweep or the tradeoffs. `choose` picks the
-- runs to show, and `fit` lays out their reasons.
local function problems_text(root, choose, fit)
  local comparisons = root.points or root.comparisons or { root }
  local failed, slow, count = figure.failed_runs(comparisons)
  local lines = list.map(root.notes, function(note) return text.wrap("note     " .. note.line) end)
  if slow[1] then table.insert(lines, SLOW:format(text.plural(#slow, "run"), slow[1].why, slow[1].replay)) end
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
  return problems_text(root, choose, function(line) return (text.wrap(line):gsub("\n", "\n  ")) end)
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
