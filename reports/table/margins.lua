-- Shows how near the runs of a suite came to the limits of their checks.
--
-- Each test has a `name`, and the `cells` of its limits. They are as in `table-json`, and also have `more_is_better`.
local list = require "reports.list"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local COLUMNS = { { name = "worst run" }, { name = "median" } }

local margins = {}

local function side_of(cell, changed)
  return { table = { setmetatable(changed, { __index = cell }) }, figures = {}, runs = {}, conditions = {} }
end

-- A full bar is the limit, unless a value exceeds that.
local function row_of(cell)
  cell.id = "limit"
  local worst = side_of(cell, { median = cell.more_is_better and cell.min or cell.max })
  local row = layout.row(cell, { worst, side_of(cell, { missed = 0, undecided = 0 }) })
  local most = math.max(cell.limit, cell.max)
  for _, one in ipairs(row.cells) do one.share = most > 0 and one.value / most or 0 end
  return row
end

local function tables_of(tests, corner)
  local blocks = list.map(tests, function(test)
    return test.cells[1] and { title = test.name, rows = list.map(test.cells, row_of) }
  end)
  return { blocks[1] and { corner = corner, columns = COLUMNS, blocks = blocks } }
end

local function lines_of(tables) return text.lines(list.slice(show.text(tables), 2)) end

function margins.of_test(test) return lines_of(tables_of({ { cells = test.cells } }, "limits")) end

function margins.text(tests) return lines_of(tables_of(tests)) end

function margins.html(tests) return show.html(tables_of(tests)) end

return margins
