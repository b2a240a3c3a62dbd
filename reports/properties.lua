-- The table of a hunt, or of a suite's test: a row for each check, and one for each kind of fault. The terminal, the
-- pages and the summary for CI show the rows of this module.
--
-- A `result` has a `verdict` and the keys of `properties-json`. A row of the journal from an earlier release lacks
-- those keys, and so has no rows.
local html = require "reports.html"
local list = require "reports.list"
local text = require "reports.text"

-- The outcomes of a check in a seed, from the worst to the best.
local OUTCOMES = {
  { key = "failed", words = "failed", verdict = "invalid" },
  { key = "expected", words = "failed as expected" },
  { key = "known", words = "with a known cause" },
  { key = "undecided", words = "undecided", verdict = "unknown" },
  { key = "held", words = "held", verdict = "valid" },
  { key = "not_exercised", words = "not exercised" },
  { key = "stopped", words = "stopped early" },
}
local CAUSES_ON_SCREEN, ROWS_ON_SCREEN = 3, 6
local CAUSE_COLUMNS_MIN = 60 -- in a narrower terminal, the details of a cause begin further left

local properties = {}

-- Returns copies of the members of an object, sorted by their keys. Each has its key as `name`.
function properties.named(object)
  return list.map(list.keys(object), function(name)
    return setmetatable({ name = name }, { __index = object[name] })
  end)
end

local function commonest_first(groups)
  local by_seed = list.sorted(properties.named(groups), function(group) return group.seed end)
  return list.sorted(by_seed, function(group) return -group.count end)
end

function properties.causes(result) return commonest_first(result.causes) end

-- It is normal that a seed does not exercise a check, so those reasons matter only if there is no verdict.
local function groups_of(result)
  local function of_outcome(key, groups)
    return list.map(commonest_first(groups), function(group)
      local prefix = group.check .. ": "
      group.outcome = key
      group.title = text.capital(group.title or group.name:sub(1, #prefix) == prefix and group.name:sub(#prefix + 1)
        or key == "failed" and "error" or key == "undecided" and "undecided" or "not exercised")
      return group
    end)
  end
  return list.flat {
    of_outcome("failed", result.causes),
    of_outcome("undecided", result.undecided_reasons),
    result.verdict == "unknown" and of_outcome("not_exercised", result.not_exercised_reasons) or {},
  }
end

-- A seed may also be unknown for a reason that no check of its run gives, such as a failed start. An error in the
-- scenario or in harrow is a cause without an id.
local function check_row(name, counts, groups)
  local row = { name = name, causes = list.filter(groups, function(group) return group.check == name end) }
  row.parts = list.map(OUTCOMES, function(outcome)
    local in_groups = list.sum(list.map(row.causes, function(g) return g.outcome == outcome.key and g.count end))
    local count = (counts[outcome.key] or 0) > 0 and counts[outcome.key] or in_groups
    local is_error = outcome.key == "failed" and row.causes[1] and not list.pluck(row.causes, "id")[1]
      and row.causes[1].outcome == "failed"
    return count > 0 and { count = count, key = outcome.key, verdict = outcome.verdict,
      text = text.count(count) .. " " .. (is_error and "not completed" or outcome.words) }
  end)
  row.seeds = table.concat(list.pluck(row.parts, "text"), ", ")
  local worst = row.parts[1] and row.parts[1].key
  row.rank = worst == "failed" and 1 or row.causes[1] and 2 or worst ~= "held" and 3 or row.parts[2] and 4 or 5
  row.has_problem = row.rank <= 3
  return worst and worst ~= "stopped" and row
end

-- Returns a row for each check, failures first. It has the `name`, the `parts` of its seeds, the same as the text
-- `seeds`, `has_problem`, and its `causes`. Those are groups of the result, each with its `outcome` and a `title`.
-- A check that another failure has stopped in all seeds has no row.
function properties.checks(result)
  local groups, all = groups_of(result), {}
  for _, group in ipairs(groups) do all[group.check] = {} end
  for name, counts in pairs(result.checks or {}) do all[name] = counts end
  local rows = list.map(list.keys(all), function(name) return check_row(name, all[name], groups) end)
  rows = list.sorted(rows, function(row) return -row.parts[1].count end)
  return list.sorted(rows, function(row) return row.rank end)
end

-- Returns a row for each kind of fault: first those that never took effect, which have a `remark`, then the commonest.
function properties.faults(result)
  local rows = properties.named(result.fault_kinds)
  for _, row in ipairs(rows) do
    row.remark = row.took_effect == 0
      and (row.why and ("seed %d: %s"):format(row.seed, row.why) or "no run shows why")
  end
  return list.sorted(rows, function(row) return row.remark and math.mininteger or -row.started end)
end

function properties.common_text(common)
  return ("%d of %d such seeds have %s, but only %d of %s"):format(common.seeds_with, common.seeds,
    table.concat(common.any_of, " or "), common.other_seeds_with, text.plural(common.other_seeds, "other"))
end

local function count_text(cause) return "(" .. text.plural(cause.count, "seed") .. ")" end
local function seed_text(cause) return (cause.count > 1 and "first seed " or "seed ") .. cause.seed end
local function stored_of(result, cause) return (result.stored or {})[cause.run] or {} end

local function widest(heading, cells)
  return math.max(#heading, table.unpack(list.map(cells, text.width)))
end

-- Only a brief printer breaks lines, so that programs can search the output.
local function print_cell(out, head, cell)
  cell = text.one_line(cell)
  if out.brief then out:wrap(head, cell) else out:line("%s%s", head, cell) end
end

local function print_cause(out, result, cause, head, indent)
  local stored = stored_of(result, cause)
  print_cell(out, head, cause.title .. " " .. count_text(cause))
  print_cell(out, indent, seed_text(cause) .. ": " .. cause.why)
  if cause.id then out:line("%scause: %s", indent, text.one_line(cause.id)) end
  if cause.common then
    print_cell(out, indent, properties.common_text(cause.common))
    out:line("%sto avoid it: %s", indent, cause.common.avoid)
  end
  out:line("%s%s", indent, cause.replay)
  if stored.show then out:line("%s%s", indent, stored.show) end
  if stored.explain and cause.id then out:line("%s%s  # finds the cause", indent, stored.explain) end
end

function properties.print_checks(out, result, rows, margin)
  if not rows[1] then return end
  local explained = list.filter(rows, function(row) return row.causes[1] end)
  local name_width = widest("check", list.pluck(rows, "name")) + 2
  local seeds_width = widest("seeds", list.pluck(explained, "seeds")) + 2
  local function head_of(name, seeds)
    return margin .. text.pad_right(text.one_line(name), name_width) .. seeds
  end
  local blank = head_of("", (" "):rep(seeds_width))
  local indent = out.brief and #blank + CAUSE_COLUMNS_MIN > out.columns and margin .. "    " or blank

  out:line("%s", head_of("check", explained[1] and text.pad_right("seeds", seeds_width) .. "cause" or "seeds"))
  out:each(rows, math.max(ROWS_ON_SCREEN, #explained), function(row)
    if not row.causes[1] then return out:line("%s", head_of(row.name, row.seeds)) end
    local head = head_of(row.name, text.pad_right(row.seeds, seeds_width))
    out:each(row.causes, CAUSES_ON_SCREEN, function(cause)
      print_cause(out, result, cause, cause == row.causes[1] and head or blank, indent)
    end, indent)
  end, margin)
end

function properties.print_faults(out, rows, margin)
  if not rows[1] then return end
  local width = widest("fault", list.pluck(rows, "name"))
  local function head_of(name, started, took_effect)
    return ("%s%s  %7s  %11s"):format(margin, text.pad_right(text.one_line(name), width), started, took_effect)
  end
  out:line("%s", head_of("fault", "started", "took effect"))
  out:each(rows, math.max(ROWS_ON_SCREEN, #list.pluck(rows, "remark")), function(row)
    local head = head_of(row.name, text.count(row.started), text.count(row.took_effect))
    if row.remark then print_cell(out, head .. "  ", row.remark) else out:line("%s", head) end
  end, margin)
end

local function cause_cell(result, cause, view)
  local title = html.b(html.value(text.one_line(cause.title)))
  local href = cause.run and view.href(cause.run)
  local stored = stored_of(result, cause)
  return {
    html.div { href and html.a { href = href, title } or title, " ", html.small(count_text(cause)) },
    html.div { text.capital(seed_text(cause)), ": ", text.one_line(cause.why) },
    cause.id and html.div(html.small(html.code(text.one_line(cause.id)))),
    view.command("Replay", cause.replay),
    view.has_commands_for_runs and stored.replay and view.command("From its directory", stored.replay),
    view.more and view.more(cause),
    cause.common and { html.div { properties.common_text(cause.common), "." },
      view.command("Avoid", cause.common.avoid) },
  }
end

local function seeds_cell(row, seeds)
  local used = 0
  local function percent(count) return ("%.2f%%"):format(100 * count / seeds) end
  local words = list.map(row.parts, function(part, i)
    return { i > 1 and ", ", html.span { class = "n", part.verdict == "invalid" and html.b(part.text) or part.text } }
  end)
  return { html.div(words), seeds and seeds > 0 and html.svg { class = "bar", list.map(row.parts, function(part)
    used = used + part.count
    return html.rect { class = part.verdict, x = percent(used - part.count),
      width = percent(part.count), height = "100%" }
  end) } }
end

-- Returns the table of the checks, with a row for each cause; or nil. The `view` has:
--   table(columns, rows), command(label, command)   as in reports/page.lua
--   href(run)               returns the link to a stored run, or nil
--   seeds                   optional: the number of seeds for which a full bar stands
--   more(cause)             optional: returns the end of a cause's cell
--   has_commands_for_runs   optional: a stored run gets a command, since it can have no link
function properties.checks_html(result, view)
  local rows, has_causes = {}, false
  for _, row in ipairs(properties.checks(result)) do
    local first = row.causes[1]
    has_causes = has_causes or first
    table.insert(rows, { html.value(text.one_line(row.name)), seeds_cell(row, view.seeds),
      first and cause_cell(result, first, view) })
    for _, cause in ipairs(list.slice(row.causes, 2)) do
      table.insert(rows, { class = "further", false, false, cause_cell(result, cause, view) })
    end
  end
  local columns = { { "check", class = "k" }, { "seeds", class = "seeds" }, has_causes and "cause" or "" }
  return rows[1] and view.table(columns, rows)
end

function properties.faults_html(result, view)
  local faults = properties.faults(result)
  local rows = list.map(faults, function(row)
    return { html.value(text.one_line(row.name)), text.count(row.started),
      row.remark and html.b "0" or text.count(row.took_effect), row.remark and text.capital(text.one_line(row.remark)) }
  end)
  local columns = { { "fault", class = "k" }, { "started", class = "r" }, { "took effect", class = "r" } }
  if rows[1] and faults[1].remark then table.insert(columns, "why not") end
  return rows[1] and view.table(columns, rows)
end

return properties
