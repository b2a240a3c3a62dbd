-- A claim says who is best at a figure, who comes next, and why. Each function `explain_*` returns a sentence or nil.
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local list = require "reports.list"
local parts = require "reports.parts"
local text = require "reports.text"

local SLOW_START_MS = 2000 -- a first election usually takes less
local SECOND_CAUSE_SHARE = 0.25 -- of a difference; a smaller second part is not named

local claim = {}

local function band_of(row) return row.operation or row.metric == "latency_p99" and "p99" or "p50" end

-- Says where one target spends its extra time.
local function explain_latency(row, slow, fast)
  local more, less = figure.parts(slow, band_of(row)), figure.parts(fast, band_of(row))
  if not (more and less) then return nil end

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

-- The leader's region can change a latency more than the protocol does.
local function explain_leader(t, row)
  local runs = list.filter(figure.by_run(t, row), function(one) return one.run.leader_region end)
  local regions = list.groups(list.sorted(runs, function(one) return one.value end), function(one)
    return one.run.leader_region
  end)
  if not regions[2] then
    return regions[1] and ("This holds with the leader of %s in %s."):format(t.name, regions[1].key)
  end
  local values = list.map(regions, function(same)
    return ("%s ms in %s"):format(text.figure(select(2, list.spread(list.pluck(same, "value")))), same.key)
  end)
  return ("The leader's region varies by seed, and gives %s %s."):format(t.name, text.list(values))
end

local function add_latency(row, r, next, worst, cause, caveat)
  cause(explain_latency(row, next.first, r.first))
  cause(worst[1] and explain_latency(row, figure.rank(worst, row).first, r.first))
  for _, region in ipairs(row.metric ~= "latency_p99" and figure.regions(r.best) or {}) do
    caveat(explain_region(row.operation, region, r, next.best))
  end
  caveat(explain_leader(r.first, row))
  caveat(explain_leader(next.first, row))
  caveat(r.mixed and method.kinds(r.mixed))
  caveat(row.operation == "read" and method.difference(r.measured, "reads"))
end

local function add_failover(row, r, caveat)
  local leaderless = list.without(r.best, figure.measured(r.best, "leaders"))
  caveat(row.metric == "failover_median" and leaderless[1] and ("No node of %s reports that it leads, so this is only "
    .. "the time until some node answers a write."):format(figure.names(leaderless)))
  caveat(method.difference(r.measured, "election_timeout")
    and "With different election timeouts, this compares settings rather than systems.")
end

local function explain_surge(r)
  return ("This holds for the scenario's clients (%s): fewer would shield a system from the surge, and their retries "
    .. "add to it."):format((method.setting(r.measured, "clients")))
end

local function compare_medians(row, r, next_best, worst, rest)
  local medians = ("%s, against %s for %s")
    :format(figure.medians(r.best, row), figure.medians(next_best, row), figure.names(next_best))
  if not worst[1] then return medians end
  return ("%s, and %s%s for %s")
    :format(medians, #worst == #rest and "" or "at worst ", figure.medians(worst, row), figure.names(worst))
end

-- A low median or a quick recovery can hide that many other requests fare badly. `r.serving_best` may list the
-- targets that the reader already knows to serve more.
local function explain_late(r)
  local row = figure.row(r.measured, "served_in_time")
  local served = row and figure.rank(r.measured, row)
  local late = served and list.filter(r.best, function(t) return list.has(served.worse, t) end) or {}
  return late[1] and not list.has(r.serving_best or {}, served.first)
    and ("But over the whole run, %s serves more requests in time than %s.")
      :format(served.first.name, figure.names(late))
end

local function explain_slow_start(r)
  local quickest = figure.sorted(r.measured, { metric = "first_answer" })[1]
  local slow = list.filter(quickest and r.best, function(t)
    return figure.median(t, "first_answer") > figure.median(quickest, "first_answer") + SLOW_START_MS
  end)
  return slow[1] and ("This leaves out the start, in which %s answers over %d s earlier than %s.")
    :format(quickest.name, SLOW_START_MS // 1000, figure.names(slow))
end

function claim.verdict(r, best) return figure.names(r.best) .. (r.best[2] and " have " or " has ") .. best end

-- `r` is a result of doubt.rank in which some target is worse, and `best` is a phrase such as "the lowest p99". Returns
-- the row, the ranking, the `verdict` ("raft has the lowest p99"), the same with figures as `headline`, the `causes`,
-- the `caveats`, which could reverse the verdict and must stand beside it, and the whole `text`.
function claim.make(row, r, best)
  local next = figure.rank(r.worse, row)
  local rest = list.without(r.worse, next.best)
  local worst, unclear = figure.worst(rest, row), list.without(list.without(r.measured, r.best), r.worse)
  local made = { row = row, ranking = r, causes = {}, caveats = {} }
  made.verdict = claim.verdict(r, best)
  made.headline = ("%s: %s against %s")
    :format(made.verdict, figure.medians(r.best, row), figure.in_words(next.first, row))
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
  for _, same in ipairs(r.unranked) do
    caveat(("This leaves out %s, because %s."):format(figure.names(same), same.key.because))
  end

  local is_latency = row.metric == "latency_p50" or row.metric == "latency_p99"
  if is_latency then add_latency(row, r, next, worst, cause, caveat) end
  if row.fault or row.metric == "failover_median" then add_failover(row, r, caveat) end
  caveat(list.has(figure.OF_SURGES, row.metric) and explain_surge(r))
  if is_latency or row.metric == "throughput" or row.unit == "1/op" then
    for _, remark in ipairs(method.remarks(list.flat { r.best, next.best })) do caveat(remark) end
  end
  caveat(row.unit ~= "1/op" and row.metric ~= "throughput" and explain_late(r))
  caveat(explain_slow_start(r))
  return made
end

-- Returns the caveats of a claim that the reader has not just seen beside the previous one.
function claim.new_caveats(made, previous) return list.without(made.caveats, previous and previous.caveats or {}) end

return claim
