-- A claim says who is best at a figure, who comes next, and why. Each function `explain_*` returns a sentence or nil.
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local list = require "reports.list"
local parts = require "reports.parts"
local text = require "reports.text"

local UNEXPLAINED = 0.5 -- the share of a difference by which the sum of its parts may miss it
local SECOND_CAUSE_SHARE = 0.25 -- of a difference; a smaller second part is not named

local claim = {}

local function band_of(row) return row.operation or row.metric == "latency_p99" and "p99" or "p50" end

-- Says where one target spends its extra time, if the parts of both latencies add up to about their figures.
local function explain_latency(row, slow, fast)
  local more, less = figure.parts(slow, band_of(row)), figure.parts(fast, band_of(row))
  if not (more and less) then return nil end
  local slow_ms, fast_ms = figure.median(slow, row), figure.median(fast, row)
  local missed = math.abs(slow_ms - parts.sum(more)) + math.abs(fast_ms - parts.sum(less))
  if missed > UNEXPLAINED * (slow_ms - fast_ms) then return nil end

  local function excess(part) return more[part.key] - less[part.key] end
  local sorted = list.sorted(parts.ALL, function(part) return -excess(part) end)
  local named = excess(sorted[2]) < SECOND_CAUSE_SHARE * (parts.sum(more) - parts.sum(less)) and 1 or 2
  local places = list.map(list.slice(sorted, 1, named), function(part)
    return ("%s (%s ms against %s)"):format(part.place, text.figure(more[part.key]), text.figure(less[part.key]))
  end)
  return ("%s spends more time than %s %s."):format(slow.name, fast.name, text.list(places))
end

-- The median of all clients can hide that some gain little over the next best targets. A target that is far behind may
-- favour one region by chance, so it does not count.
local function explain_region(operation, region, r, next_best)
  local row = { metric = "latency_p50", operation = operation, region = region }
  local own, other = figure.sorted(r.best, row)[1], figure.sorted(next_best, row)[1]
  return own and other and figure.median(other, row) <= (1 + figure.NEGLIGIBLE) * figure.median(own, row)
    and ("But in %s, the median of %ss is %s.")
      :format(region, operation or "all operation", figure.standings({ own, other }, row))
end

-- The parts and the regions cover all operations, so they say nothing about those that met no fault.
local function add_latency(row, r, next, worst, cause, caveat)
  if row.metric == "calm_latency_p50" and list.flat(list.pluck(r.first.runs, "faults"))[1] then return end
  cause(explain_latency(row, next.first, r.first))
  cause(worst[1] and explain_latency(row, figure.rank(worst, row).first, r.first))
  for _, regional in ipairs(row.metric ~= "latency_p99" and figure.region_rows(r.best) or {}) do
    caveat(explain_region(row.operation, regional.region, r, next.best))
  end
end

-- A failover ends with the first answer, but a cluster may stall after that.
local function explain_stalls(winners)
  local stalling = list.filter(winners, function(t)
    local failover = figure.median(t, "failover_max")
    return figure.median(t, "longest_outage") > failover + figure.margin({ metric = "longest_outage" }, failover, t)
  end)
  return stalling[1] and ("But for %s, the median of each run's longest outage is %s.")
    :format(figure.names(stalling), figure.medians(stalling, "longest_outage"))
end

local function add_failover(r, cause, caveat)
  local electing = figure.measured(r.measured, "new_leader_median")
  local leaderless = list.without(r.best, figure.measured(r.best, "leaders"))
  cause(electing[1] and ("The time until there is a new leader is %s.")
    :format(figure.standings(electing, "new_leader_median")))
  caveat(leaderless[1] and ("No node of %s reports that it leads, so this is only the time until some node answers a "
    .. "write."):format(figure.names(leaderless)))
  caveat(explain_stalls(r.best))
end

local function compare_medians(row, r, next_best, worst, rest)
  local medians = ("%s, against %s for %s")
    :format(figure.medians(r.best, row), figure.medians(next_best, row), figure.names(next_best))
  if not worst[1] then return medians end
  return ("%s, and %s%s for %s")
    :format(medians, #worst == #rest and "" or "at worst ", figure.medians(worst, row), figure.names(worst))
end

-- `r` is a ranking in which some target is worse, and `best` is a phrase such as "the lowest p99". Returns the row, the
-- ranking, the `verdict` ("raft has the lowest p99"), the same with figures as `headline`, the `causes` and
-- `caveats`, and the whole `text`.
function claim.make(row, r, best)
  local next = figure.rank(r.worse, row)
  local rest = list.without(r.worse, next.best)
  local worst, unclear = figure.worst(rest, row), list.without(list.without(r.measured, r.best), r.worse)
  local made = { row = row, ranking = r, causes = {}, caveats = {} }
  made.verdict = ("%s %s %s"):format(figure.names(r.best), r.best[2] and "have" or "has", best)
  made.headline = figure.text(figure.of(r.first, row)):find "[+^]" and made.verdict
    or ("%s: %s against %s"):format(made.verdict, figure.medians(r.best, row), figure.in_words(next.first, row))
  made.text = ("%s: %s."):format(made.verdict, compare_medians(row, r, next.best, worst, rest))

  local function adder(sentences)
    return function(sentence)
      if not sentence then return end
      table.insert(sentences, sentence)
      made.text = made.text .. " " .. sentence
    end
  end
  local cause, caveat = adder(made.causes), adder(made.caveats)

  caveat(unclear[1] and ("The difference from %s (%s) may be noise.")
    :format(figure.names(unclear), figure.medians(unclear, row)))
  caveat(figure.text(figure.of(r.first, row)):find "%+"
    and ("But the value of %s is only a lower bound, since some operations got no answer."):format(r.first.name))
  if row.metric:find "latency" then add_latency(row, r, next, worst, cause, caveat) end
  if row.metric == "failover_median" then add_failover(r, cause, caveat) end
  if row.metric == "failover_median" or row.metric == "availability" then
    local _, differs = method.setting(r.measured, "election_timeout")
    caveat(differs and "With different election timeouts, this compares settings rather than systems.")
  end
  return made
end

return claim
