-- The answer of a comparison: who is best at each figure, what that costs elsewhere, and what the scenario cannot tell.
local claim = require "reports.compare.claim"
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local list = require "reports.list"
local text = require "reports.text"

-- A topic without `best` is named only as a price. One without a `name` is not reported as undecided.
local TOPICS = {
  { metric = "calm_latency_p50", name = "median latency", best = "lowest", price = "a higher median latency" },
  { metric = "latency_p50", operation = "write", name = "median latency of writes", best = "lowest",
    price = "slower writes" },
  { metric = "latency_p50", operation = "read", name = "median latency of reads", best = "lowest",
    price = "slower reads" },
  { metric = "latency_p99", name = "p99", best = "lowest", price = "a higher p99 of all operations" },
  { metric = "failover_median", name = "failover", best = "shortest", price = "a longer failover" },
  { metric = "availability", name = "availability", best = "highest", price = "a lower availability" },
  { metric = "throughput", name = "throughput", best = "highest", price = "a lower throughput" },
  { metric = "unanswered", best = "fewest unanswered operations", price = "more unanswered operations" },
  { metric = "longest_outage", price = "a longer worst outage" },
  { metric = "busiest_node", price = "more load on the busiest node" },
  { metric = "messages_per_op", price = "more messages per operation" },
  { metric = "syncs_per_op", price = "more disk syncs per operation" },
}
local OF_FAULTS = { "failover_median", "availability", "longest_outage", "region_availability" }
local MEDIAN, WRITES, READS = TOPICS[1], TOPICS[2], TOPICS[3]

local answer = {}

-- Returns the topics by which the targets can be compared, each with its row and its ranking.
local function rank_topics(c, conditions)
  local first = c.targets[1]
  local by_kind = figure.by_kind(c.targets)
  return list.map(list.without(TOPICS, by_kind and { MEDIAN } or { WRITES, READS }), function(topic)
    local row = figure.row(c.targets, topic == MEDIAN and figure.of(first, MEDIAN).runs == 0 and "latency_p50" or topic)
    return row and figure.is_apt(conditions, row)
      and setmetatable({ row = row, ranking = figure.rank(c.targets, row), priced = {} }, { __index = topic })
  end)
end

local function is_same(targets, others) return #targets == #others and #list.without(targets, others) == 0 end

-- Names the topics at which all the winners are worse than the best target. Each figure is given only once.
local function price_of(winners, topics, conditions, failover)
  local prices = list.map(topics, function(topic)
    if #list.without(winners, topic.ranking.worse) > 0 then return nil end
    local of_outages = topic.metric == "longest_outage" or topic.metric == "availability"
    if of_outages and not topic.claim and failover then return nil end -- the failover says the same
    local known = topic.claim or #list.without(winners, topic.priced) < #winners
    local price = topic.price .. (topic.metric == "latency_p99" and conditions.faults and " under these faults" or "")
    local first = topic.ranking.first
    topic.priced = list.flat { topic.priced, winners }
    return known and price or ("%s (%s, against %s for %s)")
      :format(price, figure.medians(winners, topic.row), figure.medians({ first }, topic.row), first.name)
  end)
  return prices[1] and ("The price is %s."):format(text.list(prices))
end

local function make_claims(topics, conditions)
  local failover
  local claims = list.map(topics, function(topic)
    local r = topic.ranking
    local repeats_failover = topic.metric == "availability" and failover and is_same(failover.ranking.best, r.best)
    if not topic.best or not r.worse[1] or repeats_failover then return nil end
    local best = "the " .. topic.best .. (topic.name and " " .. topic.name or "")
    if topic.row.metric == "calm_latency_p50" and conditions.faults then best = best .. " without faults" end
    topic.claim = claim.make(topic.row, r, best)
    if topic.metric == "failover_median" then failover = topic.claim end
    return topic.claim
  end)
  for i, made in ipairs(claims) do
    local winners = made.ranking.best
    if not list.find(list.slice(claims, i + 1), function(later) return is_same(later.ranking.best, winners) end) then
      made.price = price_of(winners, topics, conditions, failover)
    end
  end
  if not conditions.faults then return claims, claims[1] end
  return claims, failover or list.find(claims, function(made) return made.row.metric == "availability" end)
end

local function describe_outages(c)
  local row = figure.row(c.targets, "longest_outage")
  if not row then return nil end
  local values = c.targets[4] and figure.medians(figure.measured(c.targets, row), row)
  return ("Under these faults, the median of each run's longest outage is %s.")
    :format(values or figure.standings(c.targets, row))
end

local function describe_worst_region(c)
  local cells = list.flat(list.map(figure.region_rows(c.targets), function(row)
    return list.map(figure.measured(c.targets, row), function(t) return { t = t, f = figure.of(t, row) } end)
  end))
  local worst = list.sorted(cells, function(cell) return cell.f.median end)[1]
  return worst and figure.text(worst.f) ~= "100"
    and ("The worst region is %s, with an availability of %s %% for %s.")
      :format(worst.f.region, figure.text(worst.f), worst.t.name)
end

local function describe_no_failover(c)
  local without = list.without(c.targets, figure.measured(c.targets, "failover_median"))
  return without[1] and ("harrow saw no fault move the service of %s to another node, so there is no failover.")
    :format(figure.names(without))
end

local function describe_rare_failovers(c)
  local sentences = list.map(figure.measured(c.targets, "failover_median"), function(t)
    local runs = figure.of(t, "failover_median").runs
    return runs < #t.runs and ("Only %d of the %d runs of %s had a failover."):format(runs, #t.runs, t.name)
  end)
  return sentences[1] and table.concat(sentences, " ")
end

local function describe_timeouts(c, conditions)
  local delayed = list.filter(c.targets, function(t)
    return figure.has_mark(figure.of(t, "latency_p99"), "^")
  end)
  return #delayed > 0
    and ("The p99 of %s depends on the clients' timeout (%s), which delays %s of the operations.%s"):format(
      figure.names(delayed), method.setting(delayed, "client_timeout") or "",
      figure.medians(delayed, "delayed_by_timeout"),
      conditions.faults and " Failover, outage and availability leave that wait out." or "")
end

local function describe_too_few_clients(c)
  local lacking = figure.lacking_clients(c.targets)
  local example = list.find(lacking[1].figures, function(f) return figure.has_mark(f, "~") end)
  return ("Requests to %s waited for a free client. For example, that raised the %s of %s by more than 10 %%. %s")
    :format(figure.names(lacking), example.label:gsub(", ms$", ""), lacking[1].name, method.advise_clients(lacking))
end

local function describe_undecided(topics)
  local names = list.map(topics, function(topic)
    return topic.ranking.measured[2] and not topic.ranking.worse[1] and topic.name
  end)
  return #names > 0 and ("These runs show no clear winner in %s."):format(text.list(names))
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
  return { cells, c.targets[3] and order }
end

-- Returns the ranked `topics`, the `claims` and the `main` one, the paragraphs of the `method`, and `notes`. Without
-- a main claim, `summary` is the answer. With faults, both are about those. `region` names the worst region.
function answer.of(c)
  local conditions = figure.conditions(c)
  local a = { conditions = conditions, topics = rank_topics(c, conditions), claims = {}, method = {} }
  if list.find(c.targets, function(t) return t.verdicts.valid < c.seeds_count end) then
    a.notes = { c.interrupted and "The comparison was interrupted, so its metrics are incomplete."
      or "Some runs are not valid, so their metrics are not comparable." }
  elseif c.agreement then
    a.notes = list.present(list.flat { describe_agreement(c),
      { conditions.too_few_clients and describe_too_few_clients(c) },
      { conditions.closed_loop and text.CLOSED_LOOP_NOTE } })
  elseif conditions.too_few_clients then
    a.method = method.describe(c, conditions)
    a.notes = { "There are too few clients to name a winner.", describe_too_few_clients(c) }
  elseif c.seeds_count < figure.RUNS_MIN then
    a.method = method.describe(c, conditions)
    a.notes = { ("It takes at least %d seeds to tell a difference from noise."):format(figure.RUNS_MIN) }
  else
    a.method = method.describe(c, conditions)
    a.claims, a.main = make_claims(a.topics, conditions)
    a.summary = conditions.faults and describe_outages(c) or describe_undecided(a.topics)
    a.notes = list.present {
      conditions.faults and not a.main and describe_outages(c),
      conditions.faults and describe_no_failover(c),
      describe_timeouts(c, conditions),
      describe_undecided(a.topics),
      not conditions.saturated and "Throughput is not compared, because no CPU or link is saturated.",
    }
  end
  if c.all_valid then a.notes[#a.notes + 1] = describe_rare_failovers(c) end
  a.region = c.all_valid and describe_worst_region(c)
  a.summary = a.summary or a.notes[1] or "These runs show no clear winner."
  return a
end

-- Returns the topics that are not 0 for all targets: the main one, those about faults, those with a claim, the rest.
function answer.shown_topics(c, a)
  local shown = list.filter(a.topics, function(topic)
    return list.find(c.targets, function(t) return figure.median(t, topic.row) > 0 end)
  end)
  local regions = list.map(a.region and figure.region_rows(c.targets), function(row) return { row = row } end)
  return list.sorted(list.flat { shown, regions }, function(topic)
    if topic.claim and topic.claim == a.main then return 1 end
    return list.has(OF_FAULTS, topic.row.metric) and 2 or topic.claim and 3 or 4
  end)
end

-- Returns the paragraphs of the method that a reader of the figures must know.
function answer.caveats(a)
  return list.map(a.method, function(paragraph) return paragraph.is_caveat and paragraph[1] end)
end

-- Returns the whole answer as a list of paragraphs.
function answer.conclusions(c)
  local a = answer.of(c)
  local claims = list.map(a.claims, function(made) return table.concat({ made.text, made.price }, " ") end)
  return list.flat { list.pluck(a.method, 1), claims, { a.region or nil }, a.notes }
end

return answer
