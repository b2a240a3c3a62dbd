-- Shows the two parts of a fault on one node: the requests to that node, and those to the others. A side of layout.lua
-- has their cells as `by_node`.
local figure = require "reports.table.figure"
local layout = require "reports.table.layout"
local list = require "reports.list"

local PARTS = { "node", "others" }
local APART = 2 -- the factor between the percentiles of the two parts from which their sum hides something
local DEFINITION = "A request went to a node if any of its tries did."

local by_node = {}

-- Returns a side with only the cells of the parts.
local function view_of(side)
  return { table = side.by_node or {}, figures = {}, runs = side.runs or {}, name = side.name, of = side.of,
    colour = side.colour, conditions = side.conditions, late_after_ms = figure.deadline(side),
    has_roles = figure.has_roles(side) }
end

-- Returns the part of a block, with those of its rows that a part has. Returns nil if no view has it.
local function part_of(block, kind, views)
  local rows = list.map(block.rows, function(row)
    local own = setmetatable({ kind = kind }, { __index = row })
    return figure.row(views, own) and own
  end)
  return rows[1] and setmetatable({ kind = kind, rows = rows }, { __index = block })
end

local function label_of(part, views)
  return part.kind == "others" and "to other nodes" or "to " .. (figure.row(views, part.rows[1]).node or "that node")
end

-- Returns the lines that follow a block in layout.by_metric.
function by_node.lines(block, side)
  local views = { view_of(side) }
  return list.map(block.kind == "fault" and PARTS, function(kind)
    local part = part_of(block, kind, views)
    return part and { label = label_of(part, views), block = part, side = views[1], is_part = true,
      notes = { kind == "node" and DEFINITION or nil } }
  end)
end

-- Returns a table with a column for each side, or nil.
function by_node.table(blocks, sides)
  local views = list.map(sides, view_of)
  local parts = list.flat(list.map(blocks, function(block)
    return block.kind == "fault" and list.map(PARTS, function(kind) return part_of(block, kind, views) end)
  end))
  return parts[1] and { corner = "by node", notes = { DEFINITION }, columns = layout.columns(views),
    blocks = list.map(parts, function(part)
      return { title = ("%s: %s"):format(layout.title(part), label_of(part, views)),
        rows = list.map(part.rows, function(row) return layout.row(row, views) end) }
    end) }
end

-- Whether some percentile of a fault is much higher in one of its parts than in the other.
function by_node.differ(sides)
  return list.find(list.map(sides, view_of), function(view)
    return list.find(view.table, function(cell)
      if cell.kind ~= "node" or not cell.metric:find "^latency" or figure.has_mark(cell, "*") then return false end
      local other = figure.median(view, setmetatable({ kind = "others" }, { __index = cell }))
      return cell.median > APART * other or other > APART * cell.median
    end)
  end) ~= nil
end

return by_node
