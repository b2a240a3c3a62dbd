-- Decides which values may be ranked. A winner must stay one with more clients, another timeout or a longer run, so a
-- value that depends on those is only shown. The reason for that is a doubt: one of the tables below.
local figure = require "reports.compare.figure"
local list = require "reports.list"

local P99_OPERATIONS_MIN = 200
local FAST_PATH_PERCENT_MIN = 97 -- ten times as many conflicts then still leave the median on the fast path
local NEED_A_RATE = { "latency_p99", "availability", "served_in_time", "longest_outage", "failover_median",
  "fault_served_in_time", "fault_outage" }

-- `because` completes a sentence. `remedy` names the command that removes the doubt; remedies.c makes those.
local CLIENTS = { because = "there are too few clients", remedy = "clients" }
local TIMEOUT = { because = "the clients' timeout sets the value", remedy = "clients" }
local CLOSED_LOOP = { because = "a closed loop has no fixed load", remedy = "clients" }
local LOAD = { because = "the clients' rate or number sets the value", remedy = "capacity" }
local MIXTURE = { because = "the value depends on how much of a run has faults or surges" }
local LOWER_BOUND = { because = "the best value is only a lower bound" }
local FEW_OPERATIONS = { because = ("a run has fewer than %d answers"):format(P99_OPERATIONS_MIN) }
local UNSUITED = { because = "these runs do not measure it alike for all targets" }

local doubt = {}

local function has_few_operations(t)
  return list.find(t.runs, function(run) return (run.committed or 0) < P99_OPERATIONS_MIN end)
end

-- A p99 under faults is either a normal latency or the length of a stall, depending on whether the stalls hold up 1 %
-- of the requests. The same faults in a longer run can therefore give the opposite order.
local function doubt_of_row(conditions, targets, row)
  local is_tail = row.metric == "latency_p99" or row.metric == "unanswered"
  if is_tail and conditions.faults or (is_tail or row.metric == "latency_p50") and conditions.surges then
    return MIXTURE
  end
  if row.metric == "latency_p99" and list.find(targets, has_few_operations) then return FEW_OPERATIONS end
  if row.metric == "messages_per_op" and conditions.mixed then return UNSUITED end
  return list.has(NEED_A_RATE, row.metric) and conditions.closed_loop and CLOSED_LOOP
end

-- The latency of a saturated target is the length of its queue, which the clients fill. Its throughput still grows with
-- their number, since batches get larger. The best target need not be saturated: more load would only widen its lead.
local function doubt_of_value(conditions, t, row, is_first)
  local f, is_saturated = figure.of(t, row), figure.is_saturated(t)
  if row.metric == "throughput" then return not (t.has_full_load and (is_saturated or is_first)) and LOAD end
  if figure.has_mark(f, "~") then return CLIENTS end
  if figure.has_mark(f, "^") then return TIMEOUT end
  if figure.has_mark(f, "+") and is_first then return LOWER_BOUND end
  if is_saturated and row.unit ~= "1/op" and not list.has(figure.OF_SURGES, row.metric) then return LOAD end

  -- In a closed loop, more clients cause more conflicts.
  local has_conflicts = figure.median(t, "fast_path") < FAST_PATH_PERCENT_MIN
  return row.metric == "latency_p50" and conditions.closed_loop and is_first and has_conflicts and CLOSED_LOOP
end

-- The median of a run lies between those of the requests with and without a fault, so both must agree with it.
local function depends_on_faults(r, row)
  local own = figure.of(r.first, row)
  return list.find(figure.all(r.worse, row), function(other)
    return list.find({ "calm", "faulty" }, function(part)
      return own[part] and other[part] and other[part] <= own[part]
    end)
  end)
end

-- Returns a ranking like figure.rank, or nil and a doubt. The ranking leaves out the targets whose values are in doubt,
-- and lists them as `unranked`, in groups whose key is the doubt. `mixed` has the targets if their simulations differ.
function doubt.rank(conditions, targets, row)
  local general = doubt_of_row(conditions, targets, row)
  if general then return nil, general end

  local first = figure.sorted(targets, row)[1]
  local function doubt_of(t) return doubt_of_value(conditions, t, row, t == first) end
  local measured = figure.measured(targets, row)
  local doubted = list.filter(measured, doubt_of)
  if not measured[2] then return nil, UNSUITED end
  if doubt_of(first) or #measured - #doubted < 2 then return nil, doubt_of(first) or doubt_of(doubted[1]) end

  local r = figure.rank(list.without(measured, doubted), row)
  if depends_on_faults(r, row) then return nil, MIXTURE end
  if doubted[1] and not r.worse[1] then return nil, doubt_of(doubted[1]) end
  r.unranked, r.mixed = list.groups(doubted, doubt_of), conditions.mixed and targets
  return r
end

return doubt
