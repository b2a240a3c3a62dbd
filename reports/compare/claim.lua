-- A claim says who is best at a figure, who comes next, and why. Each function `explain_*` returns a sentence or nil.
local figure = require "reports.compare.figure"
local method = require "reports.compare.method"
local list = require "reports.list"
local text = require "reports.text"

local UNEXPLAINED = 0.5 -- the share of a difference by which the sum of its parts may miss it
local SECOND_CAUSE_SHARE = 0.25 -- of a difference; a smaller second part is not named
local QUEUE, UNSENT = 3, 5 -- places in the parts of a run
local PLACES = { "on the network", "waiting for disks", "queued for a CPU or a round",
  "waiting for a leader or a retry" }

local claim = {}

local function band_of(row) return row.operation or row.metric == "latency_p99" and "p99" or "p50" end

local function parts_of(target, band)
  return list.map(target.runs, function(run) return run.parts[band] end)
end

local function median_part(target, band, part)
  return select(2, list.spread(list.pluck(parts_of(target, band), part))) or 0 / 0
end

-- Returns true if most of the time in queues is a wait for harrow's own clients.
local function lacks_clients(target, band)
  local excess_ms = 0
  for _, parts in ipairs(parts_of(target, band)) do excess_ms = excess_ms + 2 * parts[UNSENT] - parts[QUEUE] end
  return excess_ms > 0
end

-- Says where one target spends its extra time, if the parts of both latencies add up to about their figures.
local function explain_latency(row, slow, fast)
  local band, slow_sum, fast_sum = band_of(row), 0, 0
  local parts = list.map(PLACES, function(place, i)
    local part = { place = place, slow = median_part(slow, band, i), fast = median_part(fast, band, i) }
    slow_sum, fast_sum = slow_sum + part.slow, fast_sum + part.fast
    return part
  end)
  local slow_ms, fast_ms = figure.median(slow, row), figure.median(fast, row)
  local explains = math.abs(slow_ms - slow_sum) + math.abs(fast_ms - fast_sum) <= UNEXPLAINED * (slow_ms - fast_ms)
  if not (explains and slow_sum > fast_sum) then return nil end
  -- In a stall, any number of clients would be waiting. So they are too few only if typical operations wait, too.
  if lacks_clients(slow, band) and lacks_clients(slow, "p50") then parts[QUEUE].place = "waiting for a free client" end
  parts = list.sorted(parts, function(part) return part.fast - part.slow end)
  local named = parts[2].slow - parts[2].fast < SECOND_CAUSE_SHARE * (slow_sum - fast_sum) and 1 or 2
  local places = list.map(list.slice(parts, 1, named), function(part)
    return ("%s (%s ms against %s)"):format(part.place, text.figure(part.slow), text.figure(part.fast))
  end)
  return ("%s spends more time than %s %s."):format(slow.name, fast.name, text.list(places))
end

-- The median of all clients can hide that some gain nothing over the next best targets. A target that is far behind may
-- favour one region by chance, so it does not count.
local function explain_region(row, r, next_best)
  if row.metric ~= "latency_p50" or row.operation or not row.region then return nil end
  local others, own = figure.rank(next_best, row), figure.median(r.first, row)
  return others.first and figure.median(others.first, row) - own <= figure.NEGLIGIBLE * own
    and ("Clients in %s gain nothing: their median is %s, against %s for %s.")
      :format(row.region, figure.medians(r.best, row), figure.medians(others.best, row), figure.names(others.best))
end

local function explain_idle(targets)
  local idle = list.filter(targets, function(t) return figure.median(t, "busiest_node") < figure.SATURATED_PERCENT end)
  return idle[1] and ("But the busiest node of %s works only %s of the time: the limit is the number of clients or of "
    .. "commands in flight."):format(figure.names(idle), figure.medians(idle, "busiest_node"))
end

-- Names the targets whose failover is about the time until they have a new leader.
local function explain_elections(row, targets)
  local electing = list.filter(targets, function(t)
    local failover = figure.median(t, row)
    return figure.median(t, "leaders") > 0
      and math.abs(failover - figure.median(t, "new_leader_median")) <= figure.ALIKE * failover
  end)
  local least, _, most = list.spread(list.flat(list.map(electing, function(t) return figure.of(t, row).values end)))
  return least and ("The failover of %s is the time to get a new leader, including the election timeout; the seeds "
    .. "give %s to %s ms."):format(figure.names(electing), text.figure(least), text.figure(most))
end

-- A failover ends with the first answer, but a cluster may stall after that.
local function explain_stalls(winners)
  local stalling = list.filter(winners, function(t)
    local failover = figure.median(t, "failover_max")
    return figure.median(t, "longest_outage") > failover + figure.margin({ metric = "longest_outage" }, failover, t)
  end)
  return stalling[1] and ("But %s can stall after the first answer: the longest outage is %s.")
    :format(figure.names(stalling), figure.medians(stalling, "longest_outage"))
end

-- If no leader is lost, the failover is only the wait for the next write.
local function add_failover(row, r, cause, caveat)
  local spared = list.filter(r.best, function(t) return figure.median(t, row) <= figure.margin(row, 0, t) end)
  local leaderless = list.filter(spared, function(t)
    return figure.of(t, "leaders").runs == 0 and not t.runs[1].third_party
  end)
  spared = list.without(spared, leaderless)
  cause(explain_elections(row, r.worse))
  caveat(leaderless[1] and ("There is no leader to replace in %s, so this is only the time until another node answers "
    .. "a write. Commands that conflict with those of the lost node may wait much longer.")
    :format(figure.names(leaderless)))
  cause(spared[1] and ("Most of these faults do not interrupt %s at all."):format(figure.names(spared)))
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
  if row.metric:find "latency" then
    cause(explain_latency(row, next.first, r.first))
    cause(worst[1] and explain_latency(row, figure.rank(worst, row).first, r.first))
  end
  if row.metric:find "latency_p50" and row.operation ~= "read" then
    for _, regional in ipairs(r.first.figures) do caveat(explain_region(regional, r, next.best)) end
  end
  if row.metric == "throughput" then caveat(explain_idle(r.worse)) end
  if row.metric == "failover_median" then add_failover(row, r, cause, caveat) end
  if row.metric == "failover_median" or row.metric == "availability" then
    local _, differs = method.setting(r.measured, "election_timeout")
    caveat(differs and "With different election timeouts, this compares settings rather than systems.")
  end
  return made
end

return claim
