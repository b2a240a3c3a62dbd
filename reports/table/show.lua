-- Shows tables of results, in a terminal and on a page. Both get the same tables, and number their footnotes together.
--
-- A table has `columns` and `blocks`, and may have a `title`, a `corner` above its labels, and `notes`. With
-- `prefers_one_part`, a terminal gives long labels lines of their own if all columns then fit side by side.
--   a column  has a name, and may have a word `over` it and the number of a `colour`
--   a block   has rows, and may have a title, a `link`, the `line` of the scenario, and `notes`
--   a row     has a label and its `cells`, and may have a `remark`, a `link`, `notes`, and `is_part` of the row above
--   a cell    has a text, and may have a `share` for its bar, a `range`, `notes`, `is_best`, `is_doubted` and `is_bad`
-- Notes are sentences. Each becomes one footnote, however often it occurs.
local native = require "native"
local chart = require "reports.chart"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local LABEL_COLUMNS_MAX = 44 -- a longer label gets a line of its own
local LABEL_COLUMNS_MIN = 21
local GAP = "  "
local PART_INDENT = (" "):rep(7) -- as wide as the time with which the label of a fault begins

local show = {}

local function notes_of(row) return list.flat { row.notes or {}, table.unpack(list.pluck(row.cells, "notes")) } end

-- Gives each table, block and row the `references` to its footnotes, and returns these. A note that concerns all rows
-- of a block stands beside its title.
local function number_notes(tables)
  local footnotes, numbers = {}, {}
  local function refer(notes)
    local own = list.map(list.groups(notes or {}, tostring), function(same)
      if not numbers[same.key] then
        table.insert(footnotes, same.key)
        numbers[same.key] = #footnotes
      end
      return numbers[same.key]
    end)
    table.sort(own)
    return own[1] and "[" .. table.concat(own, ",") .. "]"
  end

  for _, t in ipairs(tables) do
    t.references = refer(t.notes)
    for _, block in ipairs(t.blocks) do
      local shared = list.filter(block.title and block.rows[2] and block.rows[1].notes, function(note)
        return not list.find(block.rows, function(row) return not list.has(row.notes, note) end)
      end)
      block.references = refer(list.flat { block.notes or {}, shared })
      for _, row in ipairs(block.rows) do row.references = refer(list.without(notes_of(row), shared)) end
    end
  end
  return list.map(footnotes, function(note, i) return ("[%d] %s"):format(i, note) end)
end

local function all_rows(t) return list.flat(list.pluck(t.blocks, "rows")) end

local function widest(texts) return math.max(0, table.unpack(list.map(texts, text.width))) end

-- Returns the texts of a column, each of the same width: two heads, and a cell for each row. Digits stay aligned.
local function column_texts(column, cells)
  local marks = list.map(cells, function(cell) return cell.is_best and " <" or cell.is_doubted and ")" or "" end)
  local bodies = list.map(cells, function(cell) return (cell.is_doubted and "(" or "") .. cell.text end)
  bodies = list.flat { { text.one_line(column.over or ""), text.one_line(column.name) }, bodies }
  local body_width, mark_width = widest(bodies), widest(marks)
  return list.map(bodies, function(body, i)
    return text.pad_left(body, body_width) .. text.pad_right(marks[i - 2] or "", mark_width)
  end)
end

local function joined(...) return (table.concat(list.present { ... }, GAP):gsub(" +$", "")) end

-- Returns the lines of a table with some of its columns. Only the last part has the remarks.
local function part_lines(t, columns, label_width, is_last)
  local lines, at = {}, 0
  local function add(label, references, remark)
    at = at + 1
    if text.width(label) > label_width then table.insert(lines, text.wrap(label)) end
    local line = joined(text.pad_right(text.width(label) > label_width and "" or label, label_width),
      table.concat(list.pluck(columns, at), GAP) .. (references and GAP .. references or ""))
    local fits = not remark or text.width(line .. GAP .. remark) <= native.columns
    table.insert(lines, line ~= "" and joined(line, fits and remark))
    table.insert(lines, not fits and text.wrap("    " .. remark))
  end

  add("")
  add(text.one_line(t.corner or ""), t.references)
  for _, block in ipairs(t.blocks) do
    table.insert(lines, block.title ~= nil and text.wrap(joined(text.one_line(block.title), block.references)))
    for _, row in ipairs(block.rows) do
      add(row.indented, row.references, is_last and row.remark and text.one_line(row.remark))
    end
  end
  return lines
end

-- The columns that do not fit go into further parts, which repeat the labels.
local function table_lines(t)
  for _, block in ipairs(t.blocks) do
    for _, row in ipairs(block.rows) do
      row.indented = (block.title and GAP or "") .. (row.is_part and PART_INDENT or "") .. text.one_line(row.label)
    end
  end
  local rows = all_rows(t)
  local columns = list.map(t.columns, function(column, i)
    return column_texts(column, list.map(rows, function(row) return row.cells[i] end))
  end)
  local space = native.columns - widest(list.pluck(rows, "references")) - #GAP
  local spare = space - list.sum(list.map(columns, function(texts) return #GAP + text.width(texts[1]) end))
  local most = math.min(LABEL_COLUMNS_MAX, native.columns // 2)
  if t.prefers_one_part and spare >= LABEL_COLUMNS_MIN then most = math.min(most, spare) end
  local label_width = widest(list.filter({ t.corner or "", table.unpack(list.pluck(rows, "indented")) }, function(label)
    return text.width(label) <= most
  end))
  local room = space - label_width

  local parts, used = {}, math.huge
  for _, texts in ipairs(columns) do
    used = used + #GAP + text.width(texts[1])
    if used > room then parts[#parts + 1], used = {}, #GAP + text.width(texts[1]) end
    table.insert(parts[#parts], texts)
  end
  return list.flat(list.map(parts, function(part, i)
    return list.flat { { "", i == 1 and t.title ~= nil and text.wrap(text.one_line(t.title)) },
      part_lines(t, part, label_width, i == #parts) }
  end))
end

-- Returns lines, of which the first is empty. The sentences of the `legend` come before the footnotes.
function show.text(tables, legend)
  local footnotes = number_notes(tables)
  local below = list.map(list.flat { list.present(legend or {}), footnotes }, function(note)
    return text.wrap(text.one_line(note))
  end)
  return list.present(list.flat { list.flat(list.map(tables, table_lines)), { below[1] ~= nil and "" }, below })
end

-- Returns the footnotes without their numbers.
function show.footnotes(tables)
  return list.map(number_notes(tables), function(note) return (note:gsub("^%S+ ", "")) end)
end

local function named(part, name)
  name = html.value(name)
  return { part.link and html.a { href = part.link, name } or name, part.references and html.sup(part.references) }
end

local function cell_html(cell, column)
  return html.td {
    class = "r" .. (cell.is_best and " marked" or cell.is_bad and " bad" or cell.is_doubted and " quiet" or ""),
    title = cell.range and "all runs: " .. cell.range, cell.is_doubted and "(" .. cell.text .. ")" or cell.text,
    cell.share and chart.bar({ value = cell.share, colour = cell.colour or column.colour }, 1),
  }
end

local function table_html(t)
  local heads = list.map(t.columns, function(column)
    return html.th { class = "r", column.over and { html.value(column.over), " ", html.br {} },
      html.value(column.name) }
  end)
  local bodies = list.map(t.blocks, function(block)
    return html.tbody {
      block.title and html.tr(html.th { class = "block", colspan = #heads + 1, named(block, block.title),
        block.line and html.small { " ", html.a { href = "#line" .. block.line, "line ", block.line } } }),
      list.map(block.rows, function(row)
        local label = html.td { class = row.is_part and "k part" or "k", named(row, row.label),
          row.remark and html.small { html.br {}, row.remark } }
        return { html.tr { label, list.map(row.cells, function(c, i) return cell_html(c, t.columns[i]) end) }, "\n" }
      end),
    }
  end)
  local head = html.thead(html.tr { html.th(named(t, t.corner or "")), heads })
  local class = t.columns[4] and "wide matrix" or "wide matrix narrow"
  return { t.title and html.h3(html.value(t.title)), html.div { class = class, html.table { head, bodies } } }
end

function show.html(tables, legend)
  local notes = list.flat { list.present(legend or {}), number_notes(tables) }
  return html.div { class = "result", html.div(list.map(tables, table_html)),
    notes[1] and html.div { class = "footnotes", page.notes(notes) } }
end

return show
