-- The result of `harrow tradeoffs`: a table with a block for each question, as text, as a page, and as sentences.
local breakdown = require "reports.compare.breakdown"
local method = require "reports.compare.method"
local compare = require "reports.compare.page"
local result = require "reports.compare.result"
local terminal = require "reports.compare.terminal"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local figure = require "reports.table.figure"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local LIMITS = {
  { "Simplicity", "No run can measure how hard a protocol is to understand or to implement." },
  { "Community and tools", "They belong to products such as etcd and ZooKeeper, and are not measured." },
  { "The simulator is a model", "A node has one CPU with a fixed cost for each message, byte, sync and command. "
    .. "These costs are the same for all protocols, so work that only one of them does is free. Quote ratios "
    .. "rather than absolute numbers." },
  { "These are harrow's implementations", "Another implementation may batch, read or time out differently. The metrics "
    .. "do not rank products; harrow compare can run those." },
}

local tradeoffs = {}

-- Adds to a piece of evidence its comparison `c`, its `sides`, and its `row`.
local function resolve(study, e)
  e.c = study.comparisons[e.comparison + 1]
  local rivals = {}
  e.sides = list.map(list.slice(result.sides(e.c), 1, study.protocols), function(t, i)
    rivals[i] = setmetatable({ rivals = e.is_ranked and rivals or false }, { __index = t })
    return rivals[i]
  end)
  e.row = figure.row(e.sides, e.metric) or { metric = e.metric, unit = "1/op" }
  return e
end

local function describe_change(from, to)
  local ratios = list.map(to.c.targets, function(t, i)
    local ratio = figure.median(t, to.metric) / figure.median(from.c.targets[i], from.metric)
    return from.c.all_valid and to.c.all_valid and ratio < math.huge and ("%.2f for %s"):format(ratio, t.name)
  end)
  return #ratios > 0 and ("%s %s."):format(to.change, text.list(ratios))
end

-- The settings for sequential reads are measured, but have no column.
local function describe_others(e)
  local others = figure.measured(list.slice(e.c.targets, #e.sides + 1), e.metric)
  return others[1]
    and ("With reads that are sequential, and not linearizable: %s."):format(figure.standings(others, e.row))
end

local function block_of(study, q)
  return { title = q.topic, link = "#" .. q.topic:gsub("%W", "-"), rows = list.map(q.evidence, function(e)
    resolve(study, e)
    local row = layout.row(e.row, e.sides, e.label .. (e.row.unit ~= "1/op" and ", " .. e.row.unit or ""))
    row.notes = list.present(list.flat { { "Workload: " .. e.workload, describe_others(e) or false,
      not e.c.all_valid and "Some of these runs are not valid, so their metrics are not comparable." }, row.notes,
      method.row_caveats(e.sides, e.row) })
    return row
  end) }
end

local function table_of(study, winner)
  local t = { blocks = list.map(study.questions, function(q) return block_of(study, q) end) }
  local first = study.questions[1].evidence[1]
  t.columns, t.notes = layout.columns(first.sides), method.remarks(first.sides)
  local seeds = first.c.seeds_count
  return { t }, { ("Medians of %s. %s The simulator is a model, and other workloads can give another order."):format(
    text.plural(seeds, "seed"), seeds < figure.RUNS_MIN and ("It takes %d to tell a difference from noise."):format(
      figure.RUNS_MIN) or winner .. " marks a clear winner.") }
end

local function answer_of(q)
  return list.present(list.flat(list.map(q.evidence, function(e, i)
    local claim = result.claim(e.sides, e.row, "value")
    return { ("%s: %s"):format(text.capital(e.label), claim or figure.standings(e.sides, e.row) .. "."),
      e.change ~= nil and describe_change(q.evidence[i - 1], e), describe_others(e) or false }
  end)))
end

function tradeoffs.answers(study)
  table_of(study, "")
  return list.map(study.questions, function(q) return text.lines(answer_of(q)) end)
end

function tradeoffs.brief(study)
  return text.lines(list.flat { { result.verdicts(study.comparisons) .. "." }, show.text(table_of(study, "<")) })
end

function tradeoffs.whole(study)
  return text.lines(list.map(study.questions, function(q)
    return q.question .. "\n" .. text.wrap("Method: " .. q.method) .. "\n"
  end)) .. tradeoffs.brief(study)
end

local function question_section(q)
  local commands = list.groups(q.evidence, function(e) return e.c.again end)
  return page.folded {
    id = q.topic:gsub("%W", "-"), title = q.topic, note = q.question, html.p(q.method),
    list.map(q.evidence, function(e, i) return e.change and html.p(describe_change(q.evidence[i - 1], e)) end),
    list.map(commands, function(command)
      local c = command[1].c
      return { page.command("Replay", command.key), page.more { breakdown.parts(c.targets),
        show.html({ terminal.whole_runs(c.targets) }, { layout.describe_deadline { c } }) } }
    end),
  }
end

function tradeoffs.write(study)
  return compare.render(study.comparisons, {
    kind = "tradeoffs",
    about = { text.plural(study.protocols, "protocol"), "sim world" },
    headline = "The tradeoffs of " .. figure.names(list.slice(study.comparisons[1].targets, 1, study.protocols)),
    command = study.again,
    page.section { id = "glance", show.html(table_of(study, "Bold type")),
      page.notes(list.pluck(study.notes, "line")) },
    list.map(study.questions, question_section),
    page.folded {
      id = "limits", title = "What these metrics do not say",
      list.map(LIMITS, function(limit) return html.p { html.b { limit[1], ". " }, limit[2] } end),
    },
  })
end

return tradeoffs
