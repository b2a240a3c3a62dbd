-- The result of a comparison: its table with the footnotes on the targets, and the commands that remove a doubt.
local method = require "reports.compare.method"
local list = require "reports.list"
local by_node = require "reports.table.by_node"
local doubt = require "reports.table.doubt"
local figure = require "reports.table.figure"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local REMEDIES = {
  { key = "clients" }, -- its purpose names what is wrong with them
  { key = "capacity", purpose = "To compare the highest throughputs:" },
  { key = "leader", purpose = "To compare with the leader in one region:" },
}
local CLIENT_PROBLEMS = { too_few_clients = "Too few clients.", timeout = "The clients' timeout is too long." }
local BY_NODE_HINT = "Requests to a faulty node and to the others differ. --verbose and the page show them apart."

local result = {}

-- Makes sides of the targets of a comparison, as layout.lua needs them.
function result.sides(c)
  local conditions = figure.conditions(c)
  for i, t in ipairs(c.targets) do
    t.conditions, t.rivals, t.colour, t.of = conditions, c.targets, i, "of " .. t.name
  end
  return c.targets
end

-- Adds to a table the footnotes on how the targets of a comparison differ.
function result.annotate(t, c)
  t.notes = list.flat { t.notes or {}, method.caveats(c) }
  for _, block in ipairs(t.blocks) do
    if block.source and block.source.kind == "calm" then
      block.notes = list.flat { block.notes, method.latency_caveats(c.targets) }
    end
    for _, row in ipairs(block.rows) do
      row.notes = list.flat { row.notes or {}, method.row_caveats(c.targets, row.source) }
    end
  end
  return t
end

-- Says what the cells are. `comparisons` may be the points of a sweep.
function result.legend(comparisons, tables, winner)
  local c = comparisons[1]
  local cells = list.flat(list.pluck(list.flat(list.pluck(list.flat(list.pluck(tables, "blocks")), "rows")), "cells"))
  local ended = list.map(list.flat(list.pluck(comparisons, "targets")), figure.runs_done)
  local least, _, most = list.spread(ended)
  if most == 0 then return "No run has metrics." end
  local seeds = (least < most and "up to " or "") .. text.plural(most, "seed")
  local marking = list.pluck(cells, "is_best")[1] and winner .. " marks a clear winner."
    or not c.agreement and c.seeds_count < figure.RUNS_MIN
      and ("It takes %d seeds to tell a difference from noise."):format(figure.RUNS_MIN)
    or c.targets[2] and figure.conditions(c).ranks and "No row has a clear winner."
  return table.concat(list.present {
    most > 1 and ("Medians of %s."):format(seeds) or "One seed.", marking,
    layout.describe_deadline(comparisons),
  }, " ")
end

-- "10 runs: 9 valid, 1 invalid"
function result.verdicts(comparisons)
  local failed, slow, count, left = figure.failed_runs(comparisons)
  if count + left == 0 then return "No run has ended" end
  if not (failed[1] or slow[1]) then
    return left > 0 and ("Interrupted after %s of %s"):format(text.count(count), text.plural(count + left, "run"))
      or count == 1 and "The run is valid" or ("All %s are valid"):format(text.plural(count, "run"))
  end
  return ("%d of %s %s"):format(#(failed[1] and failed or slow), text.plural(count, "run"),
    failed[1] and (#failed == 1 and "is" or "are") .. " not valid" or "did not meet a limit of the scenario")
end

local function remedies_of(c, blocks)
  local keys, problems = { "leader" }, {}
  for _, row in ipairs(list.flat(list.pluck(blocks, "rows"))) do
    for _, t in ipairs(c.targets) do
      local reason = doubt.of_value(t.conditions, t, row) or select(2, layout.ranking(t, row)) or {}
      keys[#keys + 1] = reason.remedy
      if reason.remedy == "clients" then problems[CLIENT_PROBLEMS[reason.key] or "The load has no rate."] = true end
    end
  end
  local seeds = (" --seeds 1..%d"):format(figure.RUNS_MIN)
  return list.map(REMEDIES, function(r)
    local command = list.has(keys, r.key) and c.remedies[r.key]
    if command and c.seeds_count < figure.RUNS_MIN then command = command:gsub(" %-%-seeds %d+%.%.%d+", seeds, 1) end
    return command and { command = command,
      purpose = r.purpose or table.concat(list.keys(problems), " ") .. " Run again with:" }
  end)
end

local function describe_agreement(c)
  local a = c.agreement
  local reversals = list.map(a.reversals, function(r) return ("%s (%s)"):format(text.list(r.targets), r.name) end)
  local order = ("Where two targets differ by more than %d %%, the worlds rank them alike in %d of %s.")
    :format(a.tolerance_percent, a.differing_pairs - #reversals, text.plural(a.differing_pairs, "case"))
  if a.differing_pairs == 0 then
    order = ("No two targets differ by more than %d %% in either world."):format(a.tolerance_percent)
  elseif reversals[1] then
    order = ("%s They disagree about %s."):format(order, table.concat(reversals, "; "))
  end
  local cells = ("The worlds agree within %d %% in %d of %d cells."):format(a.tolerance_percent, a.agreeing, #a.cells)
  return list.present { cells, c.targets[3] and order }
end

local function agreement_table(c)
  local first, second = c.targets[1].world, c.targets[2].world
  local blocks = list.map(list.groups(c.agreement.cells, function(cell) return cell.target end), function(cells)
    return { title = cells.key, rows = list.map(cells, function(cell)
      return { label = cell.label, remark = not cell.agrees and "differs" or nil, cells = {
        { text = text.figure(cell.medians[first]) }, { text = text.figure(cell.medians[second]) },
        { text = text.figure(cell.ratio) } } }
    end) }
  end)
  return { columns = { { name = first }, { name = second }, { name = second .. "/" .. first } }, blocks = blocks }
end

-- Returns the `tables`, their `legend`, and `remedies`, each with a purpose and a command. It may have the table
-- `by_node`. `winner` names the mark.
function result.of(c, winner, is_brief)
  local sides = result.sides(c)
  local blocks, cut = layout.shown(sides), nil
  local r = { remedies = remedies_of(c, blocks) }
  r.by_node = by_node.table(blocks, sides)
  if is_brief then blocks, cut = layout.for_screen(blocks, sides) end
  r.tables = list.present { result.annotate(layout.by_side(blocks, sides), c), c.agreement and agreement_table(c) }
  r.legend = list.present(list.flat { c.agreement and c.all_valid and describe_agreement(c) or {},
    list.present { result.legend({ c }, r.tables, winner), method.assumptions { c } or false, cut or false,
      is_brief and by_node.differ(sides) and BY_NODE_HINT } })
  return r
end

-- Returns a sentence on the winner of a row, or nil. `subject` follows "the lowest".
function result.claim(sides, row, subject)
  local r = layout.ranking(sides[1], row)
  return r and r.worse[1] and ("%s %s the %s %s: %s, against %s."):format(figure.names(r.best),
    r.best[2] and "have" or "has", row.more_is_better and "highest" or "lowest", subject, figure.medians(r.best, row),
    figure.standings(r.worse, row))
end

-- The same result in sentences, for JSON.
function result.conclusions(c)
  local r = result.of(c, "The table")
  local claims = list.map(list.flat(list.pluck(layout.shown(c.targets), "rows")), function(row)
    local name = (row.metric == "served_in_time" and "fraction " or "") .. layout.name(row, c.targets)
    return result.claim(c.targets, row, ("%s (%s)"):format(name, layout.title(row)))
  end)
  return list.flat { { result.verdicts { c } .. "." }, claims, method.describe(c), r.legend,
    list.without(show.footnotes(r.tables), method.describe(c)),
    list.map(r.remedies, function(remedy) return remedy.purpose .. " " .. remedy.command end) }
end

return result
