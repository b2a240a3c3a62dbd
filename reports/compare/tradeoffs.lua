-- Answers the questions of `harrow tradeoffs`, as sentences, as text for a terminal, and as a page.
local chart = require "reports.chart"
local breakdown = require "reports.compare.breakdown"
local claim = require "reports.compare.claim"
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local compare = require "reports.compare.page"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local NEEDS_MAX = 2 -- in each half of a protocol's advice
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
  if row.more_is_better then return "the highest " .. row.metric end
  return row.unit == "ms" and "the shortest time" or "the fewest"
end

-- Adds to a piece of evidence what it shows: its `claim`, or else `why` it has none.
local function judge(study, question, e)
  local c = study.comparisons[e.comparison + 1]
  e.c, e.topic, e.protocols = c, question.topic, list.slice(c.targets, 1, study.protocols)
  e.row = figure.row(e.protocols, e.metric)
  e.mark = ("[%d]"):format(e.comparison + 1)
  e.title = ("%s%s %s"):format(e.label, e.row and e.row.unit ~= "1/op" and ", " .. e.row.unit or "", e.mark)
  local r = e.row and figure.is_apt(figure.conditions(c), e.row) and figure.rank(e.protocols, e.row)
  if not c.all_valid then
    e.why = "some runs are not valid, so the metrics are not comparable."
  elseif figure.conditions(c).too_few_clients then
    e.why = "there are too few clients to name a winner."
  elseif not e.need then
    e.why = nil -- the figure is only shown
  elseif not r then
    e.why = "these runs cannot tell the protocols apart by this metric."
  elseif c.seeds_count < figure.RUNS_MIN then
    e.why = ("it takes at least %d seeds to tell a difference from noise."):format(figure.RUNS_MIN)
  elseif not r.worse[1] then
    e.why = ("no clear winner, at %s."):format(figure.medians(r.measured, e.row))
  else
    e.claim = claim.make(e.row, r, superlative(e.row))
    e.best, e.worst = list.pluck(r.best, "name"), list.pluck(figure.worst(r.worse, e.row), "name")
  end
  return e
end

local function all_evidence(study)
  return list.flat(list.map(study.questions, function(q)
    return list.map(q.evidence, function(e) return judge(study, q, e) end)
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

-- Returns the evidence in which a protocol is in the `group`, beginning with that which it shares with the fewest
-- others. The figures of one question are much alike, so each gives only one.
local function telling_evidence(evidence, name, group)
  local found = list.filter(evidence, function(e) return list.has(e[group], name) end)
  local by_topic = list.groups(list.sorted(found, function(e) return #e[group] end), function(e) return e.topic end)
  return list.slice(list.pluck(by_topic, 1), 1, NEEDS_MAX)
end

-- Returns the `names` of the protocols that get the same advice, their `wins`, and when to `choose` or `avoid` them.
local function advice(evidence)
  if not list.find(evidence, function(e) return e.claim end) then return {} end
  local all = list.map(evidence[1].protocols, function(t)
    local wins, losses = telling_evidence(evidence, t.name, "best"), telling_evidence(evidence, t.name, "worst")
    local function needs(some)
      return table.concat(list.map(some, function(e) return e.need .. " " .. e.mark end), ", or ")
    end
    return { name = t.name, wins = wins, choose = needs(wins), avoid = needs(losses) }
  end)
  return list.map(list.groups(all, function(a) return a.choose .. "\n" .. a.avoid end), function(same)
    same[1].names = list.pluck(same, "name")
    return same[1]
  end)
end

-- Returns the headline, and a sentence about its cause or nil.
local function headline_of(evidence)
  local decided = list.filter(evidence, function(e) return e.claim end)
  if not decided[1] then return "No protocol is ranked: " .. evidence[1].why:gsub("%.$", "") end
  local wins = list.groups(list.flat(list.pluck(decided, "best")), function(name) return name end)
  wins = list.sorted(wins, function(group) return -#group end)
  local leaders = list.pluck(list.filter(wins, function(group) return #group == #wins[1] end), "key")
  local count = ("%s %s among the best at %d of the %s that tell the protocols apart.")
    :format(text.list(leaders), leaders[2] and "are" or "is", #wins[1], text.plural(#decided, "metric"))
  if #wins[1] == #decided then return text.list(leaders) .. " cannot be beaten in these runs", count end
  return "No protocol is best at everything", count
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
  local lines = list.map(advice(evidence), function(a)
    local sentence = a.wins[1] and "Choose %s if you need %s." or "No metric favours %s."
    local choose = sentence:format(text.list(a.names), a.choose)
    return text.wrap(choose .. (a.avoid ~= "" and (" Not if you need %s."):format(a.avoid) or ""))
  end)
  return text.lines(list.flat {
    { headline_of(evidence) .. "." }, lines, { "" }, matrix_text(evidence),
    { "", "The simulator is a model. --verbose and the page give the methods, the causes and the caveats." },
  })
end

function tradeoffs.whole(study)
  local evidence, lines = all_evidence(study), {}
  for _, q in ipairs(study.questions) do
    local paragraphs = ("Method: " .. q.method .. "\n" .. q.answer):gsub("[^\n]+", text.wrap)
    table.insert(lines, q.question .. "\n" .. paragraphs)
  end
  return text.lines(list.flat {
    lines, list.map(method.remarks(evidence[1].protocols), text.wrap), { "" }, matrix_text(evidence),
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
    return { { e.title, not e.c.all_valid and { " ", page.chip("invalid", "not valid") } }, table.unpack(cells) }
  end))
end

-- The matrix has the numbers, so this has only what explains them, and the targets that it lacks.
local function question_section(q)
  local said = sentences(q, function(made) return table.concat(list.flat { made.causes, made.caveats }, " ") end)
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
        page.more { breakdown.parts(e.c.targets), compare.other_figures(e.c, {}) } }
    end),
  }
end

function tradeoffs.write(study)
  local evidence = all_evidence(study)
  local headline, lead = headline_of(evidence)
  local choices = list.map(advice(evidence), function(a)
    -- The section of the question does not repeat this cause.
    local explained = list.find(a.wins, function(e)
      return list.has(a.names, e.claim.ranking.first.name) and e.claim.causes[1]
    end)
    local cause = explained and { text.capital(explained.label), ": ", table.remove(explained.claim.causes, 1) }
    return { text.list(a.names), { a.choose, cause and html.p { class = "note", cause } }, a.avoid }
  end)
  local columns = { { "", class = "k" }, "Choose it if you need", "Avoid it if you need" }
  return compare.render(study.comparisons, {
    kind = "tradeoffs",
    about = { text.plural(study.protocols, "protocol"), "sim world" },
    headline = headline,
    lead = lead,
    command = study.again,
    #choices > 0 and page.section { id = "advice", class = "advice stacked", page.table(columns, choices) },
    page.section {
      id = "glance", class = "matrix", title = "The evidence",
      note = "medians of the runs" .. (list.flat(list.pluck(evidence, "best"))[1] and "; the best are marked" or ""),
      matrix(evidence), page.notes(explain_marks(evidence)), html.aside(page.notes(workloads(evidence))),
    },
    list.map(study.questions, question_section),
    page.folded {
      id = "limits", title = "What these metrics do not say",
      list.map(LIMITS, function(limit) return html.p { html.b { limit[1], ". " }, limit[2] } end),
      page.notes(evidence[1].c.all_valid and method.remarks(evidence[1].protocols) or {}),
    },
  })
end

return tradeoffs
