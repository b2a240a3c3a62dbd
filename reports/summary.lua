-- The tests of a suite in the summary for CI. That is Markdown, in which an empty line ends a block of HTML. So a block
-- has none, except within <pre> at its start.
--
-- Each test is as in `test-json`, and also has its `name`, the lines of its `remarks`, and its `margins`.
local html = require "reports.html"
local list = require "reports.list"
local margins = require "reports.table.margins"
local properties = require "reports.properties"
local text = require "reports.text"

local TESTS_MAX = 25 -- of those that pass, and of the others; GitHub refuses a summary of more than 1 MiB

local summary = {}

local VIEW = { has_commands_for_runs = true }

function VIEW.href() end

function VIEW.command(_, command) return html.div(html.code(text.one_line(command))) end

function VIEW.table(columns, rows)
  local function cells(tag, row)
    return html.tr(list.map(columns, function(column, i)
      return tag { align = column.class == "r" and "right", row[i] }
    end))
  end
  return html.table { cells(html.th, columns), list.map(rows, function(row) return { "\n", cells(html.td, row) } end) }
end

local function heading_of(test)
  local seeds = text.plural(test.seeds, "seed")
  return { html.b(text.one_line(test.name)), ": ", test.verdict, ", ",
    test.invalid > 0 and ("%s of %s failed"):format(text.count(test.invalid), seeds) or seeds,
    test.as_expected and "; " .. text.one_line(test.as_expected) }
end

local function tables_of(test)
  return { "\n", properties.checks_html(test, VIEW), properties.faults_html(test, VIEW) }
end

local function block(markup) return tostring(markup) .. "\n\n" end

local function blocks_of(tests, kind, block_of)
  local blocks = list.map(list.slice(tests, 1, TESTS_MAX), function(test)
    return block(block_of(test)) .. (test.remarks and block(html.pre(test.remarks)) or "")
  end)
  local more = #tests - TESTS_MAX
  return table.concat(blocks) .. (more > 0 and block(("And %d more %s."):format(more, kind)) or "")
end

local function passes(test) return test.verdict == "valid" end

function summary.problems(tests)
  local worst_first = list.sorted(list.filter(tests, function(test) return not passes(test) end),
    function(test) return test.verdict == "invalid" and 1 or 2 end)
  return blocks_of(worst_first, "that did not pass", function(test)
    return html.div { html.p(heading_of(test)), tables_of(test) }
  end)
end

-- The limits, and the tests that pass. Those with remarks come first.
function summary.rest(tests)
  local limits = margins.text(list.pluck(tests, "margins"))
  local passed = list.sorted(list.filter(tests, passes), function(test) return test.remarks and 1 or 2 end)
  return (limits ~= "" and block(html.p(html.b "Limits")) .. block(html.pre(html.clip(limits, math.maxinteger))) or "")
    .. blocks_of(passed, "that passed", function(test)
      return html.details { html.summary(heading_of(test)), tables_of(test) }
    end)
end

return summary
