-- The result of comparing a test with its baseline: a table of the rows that changed, and the advice below it.
--
-- harness/search/suite/baseline.c makes the `changes` that these functions get. They have the test's `name`, `verdict`
-- and number of `runs`, the `tolerance`, the baseline's deadline as `late_after_ms`, the titles of the blocks that were
-- too `rare`, and `rows`. They may have lines of `notes`, the `command` that shows a typical run, and
-- the `link` and `sync` times that are `assumed` for real programs.
--
-- A row is named like a cell of `table-json`. It may have the medians `before` and `now`, and a `state`: "regression",
-- "better", or a key of DOUBTS. `unreadable` counts the values in the file that are not numbers.
local html = require "reports.html"
local list = require "reports.list"
local figure = require "reports.table.figure"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local RARE_NAMED_MAX = 3
local KIND_ORDER = { calm = 1, faults = 3, whole = 4 } -- the blocks of faults and surges come second
local COLUMNS = { { name = "baseline" }, { name = "now" }, { name = "change" } }
local DOUBTS = {
  noise = "Noise can explain this change.",
  undecided = "To decide, the baseline and this test each need at least %d runs with this value.",
  unmeasured = "The baseline has this value, but no run has measured it.",
  new = "The baseline lacks this value, so it was not compared.",
  unreadable = "--update-baseline records this value again.",
}
local ACCEPT = "To accept the new values, add --update-baseline."
local UNREADABLE = "The baseline file has values that are not numbers. They were left out."

local baseline = {}

local function unit_of(row) return (row.metric == "availability" or row.metric == "served_in_time") and "%" or "ms" end

local function name_of(row, c) return row.metric == "availability" and row.metric or layout.name(row, { c }) end

local function number(value, row) return value and figure.number(value, { unit = unit_of(row) }) or "-" end

local function change_of(row)
  if not (row.before and row.now) then return "-" end
  local sign, difference = row.now < row.before and "-" or "+", math.abs(row.now - row.before)
  if unit_of(row) == "%" then return sign .. ("%.1f pts"):format(difference) end
  if row.before == 0 then return sign .. text.figure(difference) .. " ms" end
  local percent = 100 * difference / row.before
  return sign .. (percent < 9.95 and "%.1f %%" or "%.0f %%"):format(percent)
end

local function row_of(row, c)
  local most, doubt = math.max(row.before or 0, row.now or 0), DOUBTS[row.state]
  local function cell(value) return { text = number(value, row), share = value and most > 0 and value / most } end
  return {
    label = name_of(row, c) .. ", " .. unit_of(row), remark = row.state == "better" and "better" or nil,
    notes = list.present { doubt and doubt:format(c.runs_min), row.unreadable > 0 and UNREADABLE },
    cells = { cell(row.before), cell(row.now),
      { text = change_of(row), is_bad = row.state == "regression", is_doubted = doubt and row.before and row.now } },
  }
end

local function blocks_of(c)
  local rows = list.sorted(c.rows, function(row) return KIND_ORDER[row.kind] or 2 end)
  return list.groups(rows, function(row) return row.block end)
end

local function tables_of(c)
  local blocks = list.map(blocks_of(c), function(rows)
    return { title = rows.key, rows = list.map(rows, function(row) return row_of(row, c) end) }
  end)
  return { blocks[1] and { columns = COLUMNS, blocks = blocks } }
end

local function legend_of(c)
  local rare = #c.rare > RARE_NAMED_MAX and text.plural(#c.rare, "kind") .. " of fault"
    or text.list(list.map(c.rare, function(title) return '"' .. title .. '"' end))
  return list.present {
    c.rows[1] and c.assumed and text.simulated_speed("the servers", c.assumed.link, c.assumed.sync) or false,
    c.rows[1] and ("Medians of %s. --tolerance allows %d %% more time, downtime or late requests."):format(
      text.plural(c.runs, "run"), c.tolerance),
    c.rare[1] and ("Too few runs had %s for a comparison of its own."):format(rare),
  }
end

local function advice_of(c)
  local lines = {}
  for line in (c.notes or ""):gmatch "[^\n]+" do table.insert(lines, text.capital(line) .. ".") end
  return list.flat { lines, { c.verdict == "invalid" and ACCEPT or nil } }
end

function baseline.headline(c)
  if c.verdict == "invalid" then return c.name .. " is slower than its baseline" end
  if list.has(list.pluck(c.rows, "state"), "undecided") then return c.name .. " may be slower than its baseline" end
  if c.verdict ~= "valid" then return c.name .. " was compared with only a part of its baseline" end
  return ("%s meets its baseline%s"):format(c.name,
    c.rows[1] and "" or (": no metric is more than %d %% worse"):format(c.tolerance))
end

-- Returns "Failover: 397 to 530 ms", or nil if nothing has regressed.
function baseline.title(c)
  local worse = list.filter(list.flat(blocks_of(c)), function(row) return row.state == "regression" end)
  local row = list.find(worse, function(one) return one.metric == "failover_median" end) or worse[1]
  if not row then return nil end
  local subject = row.metric == "served_in_time" and "answered " or row.metric:find "^latency" and not row.operation
    and "latency " or ""
  return ("%s: %s to %s %s"):format(text.capital(subject .. name_of(row, c)), number(row.before, row),
    number(row.now, row), unit_of(row))
end

-- For the latency report of a typical run. Returns nil if nothing has regressed.
function baseline.verdict_line(c)
  return baseline.title(c) and text.wrap(("FAIL  %s. %s, in the median of %s."):format(baseline.headline(c),
    baseline.title(c), text.plural(c.runs, "run")))
end

function baseline.text(c)
  return text.lines(list.flat { { text.one_line(baseline.headline(c)) }, show.text(tables_of(c), legend_of(c)),
    advice_of(c), c.command and { "To see a typical run beside the baseline's:", "  " .. c.command } or {} })
end

function baseline.html(c)
  return { show.html(tables_of(c), legend_of(c)),
    list.map(advice_of(c), function(line) return html.p { class = "note", line } end) }
end

return baseline
