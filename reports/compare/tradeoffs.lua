-- Answers the questions of `harrow tradeoffs`, as sentences, as text for a terminal, and as a page.
local chart = require "reports.chart"
local breakdown = require "reports.compare.breakdown"
local claim = require "reports.compare.claim"
local doubt = require "reports.compare.doubt"
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local compare = require "reports.compare.page"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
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

local function superlative(row)
  if row.more_is_better then return row.unit == "%" and "the highest fraction" or "the highest throughput" end
  return row.unit == "ms" and "the shortest time" or "the fewest"
end

-- Adds to a piece of evidence what it shows: its `claim`, or else `why` it has none.
local function judge(study, e)
  local c = study.comparisons[e.comparison + 1]
  e.c, e.protocols = c, list.slice(c.targets, 1, study.protocols)
  e.row = figure.row(e.protocols, e.metric)
  e.mark = ("[%d]"):format(e.comparison + 1)
  e.title = ("%s%s %s"):format(e.label, e.row and e.row.unit ~= "1/op" and ", " .. e.row.unit or "", e.mark)
  local r, why_not = doubt.rank(figure.conditions(c), e.protocols, e.row or { metric = e.metric })
  if not c.all_valid then
    e.why = "some runs are not valid, so the metrics are not comparable."
  elseif not e.is_ranked then
    e.why = nil -- the figure is only shown
  elseif c.seeds_count < figure.RUNS_MIN then
    e.why = ("it takes at least %d seeds to tell a difference from noise."):format(figure.RUNS_MIN)
  elseif not r then
    e.why = ("not ranked, because %s."):format(why_not.because)
  elseif not r.worse[1] then
    e.why = ("no clear winner, at %s."):format(figure.medians(r.measured, e.row))
  else
    e.claim = claim.make(e.row, r, superlative(e.row))
    e.best = list.pluck(r.best, "name")
  end
  return e
end

local function all_evidence(study)
  return list.flat(list.map(study.questions, function(q)
    return list.map(q.evidence, function(e) return judge(study, e) end)
  end))
end

local function describe_change(from, to)
  local ratios = list.map(to.c.targets, function(t, i)
    local ratio = figure.median(t, to.metric) / figure.median(from.c.targets[i], from.metric)
    return from.c.all_valid and to.c.all_valid and ratio < math.huge and ("%.2f for %s"):format(ratio, t.name)
  end)
  return #ratios > 0 and ("%s %s."):format(to.change, text.list(ratios))
end

-- Returns the sentences that answer a question. `say` turns a claim into text.
local function sentences(question, say)
  local all, first = {}, question.evidence[1]
  for i, e in ipairs(question.evidence) do
    local said = e.claim and say(e.claim) or e.why or ""
    table.insert(all, said ~= "" and text.capital(e.label) .. ": " .. said)
    table.insert(all, e.change ~= nil and describe_change(question.evidence[i - 1], e))
  end
  for _, t in ipairs(list.without(first.c.targets, first.protocols)) do
    table.insert(all, t.name .. " is not ranked: its reads are sequential, not linearizable.")
  end
  return list.present(all)
end

function tradeoffs.answers(study)
  all_evidence(study)
  return list.map(study.questions, function(q) return text.lines(sentences(q, function(made) return made.text end)) end)
end

local function headline_of(evidence)
  local decided = #list.pluck(evidence, "claim")
  if decided == 0 then return "No protocol is ranked: " .. evidence[1].why:gsub("%.$", "") end
  return ("The protocols clearly differ in %d of %d ranked metrics"):format(decided, #list.pluck(evidence, "is_ranked"))
end

-- Returns how the protocols differ from their papers, which can change any row of the matrix.
local function remarks(evidence) return evidence[1].c.all_valid and method.remarks(evidence[1].protocols) or {} end

-- Returns the caveats of one row of the matrix, or why it has no winner.
local function caveats_of(e, evidence)
  return e.claim and list.without(e.claim.caveats, remarks(evidence)) or { e.why }
end

local function explain_marks(evidence)
  return figure.explain_marks(list.map(evidence, function(e) return figure.all(e.protocols, e.metric) end))
end

local function workloads(evidence)
  return { "Each answer holds for its workload, and other workloads can rank the protocols differently:",
    table.unpack(list.map(list.groups(evidence, function(e) return e.mark end), function(same)
      return same.key .. " " .. same[1].workload
    end)) }
end

local function matrix_text(evidence)
  local rows = list.map(evidence, function(e)
    return { e.title, table.unpack(list.map(figure.all(e.protocols, e.metric), figure.text)) }
  end)
  table.insert(rows, 1, { "medians", table.unpack(list.pluck(evidence[1].protocols, "name")) })
  return list.flat { text.table(rows, text.pad_right, text.pad_left), explain_marks(evidence), { "" },
    workloads(evidence) }
end

function tradeoffs.brief(study)
  local evidence = all_evidence(study)
  local lines = list.map(list.pluck(evidence, "claim")[1] and evidence, function(e)
    local said = list.flat { { e.claim and e.claim.verdict .. "." }, caveats_of(e, evidence) }
    return said[1] and text.wrap(text.capital(e.label) .. ": " .. table.concat(said, " "))
  end)
  return text.lines(list.flat {
    { headline_of(evidence) .. "." }, lines, list.map(remarks(evidence), text.wrap), { "" }, matrix_text(evidence),
    { "", "The simulator is a model. --verbose and the page give the methods and the causes." },
  })
end

function tradeoffs.whole(study)
  local evidence, lines = all_evidence(study), {}
  for _, q in ipairs(study.questions) do
    local paragraphs = ("Method: " .. q.method .. "\n" .. q.answer):gsub("[^\n]+", text.wrap)
    table.insert(lines, q.question .. "\n" .. paragraphs)
  end
  return text.lines(list.flat {
    lines, list.map(remarks(evidence), text.wrap), { "" }, matrix_text(evidence),
    { "", "The simulator is a model; the page says what these metrics leave out." },
  })
end

local function matrix(evidence)
  return page.table(compare.columns("", evidence[1].protocols), list.map(evidence, function(e)
    local _, _, most = list.spread(list.pluck(figure.all(figure.measured(e.protocols, e.metric), e.metric), "median"))
    local cells = list.map(e.protocols, function(t)
      local f = figure.of(t, e.metric)
      return html.div { class = list.has(e.best, t.name) and "marked", data_name = t.name, figure.text(f),
        f.runs > 0 and chart.bar({ value = f.median }, most) }
    end)
    local chip = not e.c.all_valid and { " ", page.chip("invalid", "not valid") }
    return { { e.title, chip, page.notes { table.concat(caveats_of(e, evidence), " ") } }, table.unpack(cells) }
  end))
end

-- The matrix has the numbers, so this has only what explains them, and the targets that it lacks.
local function question_section(q)
  local said = sentences(q, function(made) return table.concat(made.causes, " ") end)
  local unranked = list.flat(list.map(q.evidence, function(e)
    return list.map(list.without(e.c.targets, e.protocols), function(t)
      return ("%s, %s: %s."):format(t.name, e.title, figure.text(figure.of(t, e.metric)))
    end)
  end))
  local commands = list.groups(q.evidence, function(e) return e.c.again end)
  return page.folded {
    title = q.topic, note = q.question,
    list.map(said, html.p), page.notes(unranked), page.notes { q.method },
    list.map(commands, function(command)
      local e = command[1]
      return { page.command("Replay " .. e.mark, command.key),
        page.more { breakdown.parts(e.c.targets), compare.other_figures(e.c, {}),
          page.notes { method.threshold { e.c } } } }
    end),
  }
end

function tradeoffs.write(study)
  local evidence = all_evidence(study)
  return compare.render(study.comparisons, {
    kind = "tradeoffs",
    about = { text.plural(study.protocols, "protocol"), "sim world" },
    headline = headline_of(evidence),
    command = study.again,
    page.section {
      id = "glance", class = "matrix", title = "The evidence",
      note = "medians of the runs" .. (list.flat(list.pluck(evidence, "best"))[1] and "; the best are marked" or ""),
      matrix(evidence), page.notes(explain_marks(evidence)), page.notes(remarks(evidence)),
      html.aside { page.notes(workloads(evidence)), page.notes(list.pluck(study.notes, "line")) },
    },
    list.map(study.questions, question_section),
    page.folded {
      id = "limits", title = "What these metrics do not say",
      list.map(LIMITS, function(limit) return html.p { html.b { limit[1], ". " }, limit[2] } end),
    },
  })
end

return tradeoffs
