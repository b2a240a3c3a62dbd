-- Decides which values may win. A winner must stay one with more clients, another timeout or a longer run, so a value
-- that depends on those is only shown. The reason for that is a doubt: one of the tables below, or of text.MARKS.
local figure = require "reports.table.figure"
local list = require "reports.list"
local text = require "reports.text"

local FAST_PATH_PERCENT_MIN = 97 -- ten times as many conflicts then still leave the median on the fast path
local NEED_A_RATE = { "latency_p99", "availability", "served_in_time", "longest_outage", "failover_median", "recovery" }

-- A doubt with a `note` puts the value in parentheses. One with a `row_note` only keeps its row from having a winner.
-- `remedy` names the command that removes the doubt; remedies.c makes those.
local CLOSED_LOOP = { note = text.CLOSED_LOOP_NOTE, remedy = "clients" }
local FEW_REQUESTS = { note = text.FEW_REQUESTS_NOTE }
local CONFLICTS = { row_note = "No winner: in a closed loop, the number of clients sets how many commands conflict.",
  remedy = "clients" }
local LOAD = { row_note = "No winner: the clients' rate or number sets these values.", remedy = "capacity" }
local MIXTURE = { row_note = "No winner: these values depend on how much of a run has faults or surges." }
local PATIENCE = {} -- how many requests get no answer depends on the clients' timeout, as the row's footnote says
local UNSUITED = { row_note = "No winner: these runs do not measure this alike for all targets." }

local doubt = {}

local function is_latency(row) return row.metric:find "^latency" ~= nil end

-- Returns why a value says more about the test than about the system, or nil.
function doubt.of_value(conditions, t, row)
  local f = figure.of(t, row)
  if row.id == "unanswered" and f.median > 0 then -- these include the requests that found no free client
    local served = doubt.of_value(conditions, t, setmetatable({ id = "served_in_time" }, { __index = row }))
    return served and served.key == "too_few_clients" and served or nil
  end
  -- A target also falls behind the rate if faults or surges take enough of the run. That says nothing of a block.
  local is_queued = t.overloaded and is_latency(row) and not (row.id and (conditions.faults or conditions.surges))
  local mark = text.mark(function(key, character)
    return key == "overloaded" and is_queued or figure.has_mark(f, character)
  end)
  if mark then return mark.key == "unsupported" and row.id and FEW_REQUESTS or mark end
  local hides_stalls = list.has(NEED_A_RATE, row.metric) or row.metric == "latency_p50" and row.kind == "fault"
  return conditions.closed_loop and hides_stalls and CLOSED_LOOP or nil
end

-- A p99 of a whole run is either a normal latency or the length of a stall, depending on whether the stalls hold up 1 %
-- of the requests. The same faults in a longer run can therefore give the opposite order.
local function doubt_of_row(conditions, targets, row)
  local is_mixed = row.kind ~= "calm" and row.kind ~= "fault" and (conditions.faults or conditions.surges)
    and row.metric ~= "surge_goodput"
  if is_mixed and (is_latency(row) or row.metric == "unanswered" or row.id and row.unit ~= "ms") then return MIXTURE end
  if row.id == "unanswered" then return PATIENCE end
  local deadlines_differ = list.groups(targets, function(t) return figure.deadline(t) or 0 end)[2]
  return (row.metric == "messages_per_op" and conditions.mixed or deadlines_differ and not is_latency(row)) and UNSUITED
end

-- The latency of a saturated target is the length of its queue, which the clients fill. Its throughput still grows with
-- their number, since batches get larger. The best target need not be saturated: more load would only widen its lead.
local function doubt_of_rank(conditions, t, row, is_first)
  local own, is_saturated = doubt.of_value(conditions, t, row), figure.is_saturated(t)
  if row.metric == "throughput" then return not (t.has_full_load and (is_saturated or is_first)) and LOAD end
  if own and (is_first or own.key ~= "at_least") then return own end -- a lower bound can still lose
  if is_saturated and row.unit ~= "1/op" and not row.metric:find "^surge" then return LOAD end

  local has_conflicts = figure.median(t, "fast_path") < FAST_PATH_PERCENT_MIN
  return row.metric == "latency_p50" and conditions.closed_loop and is_first and has_conflicts and CONFLICTS
end

-- Returns a ranking like figure.rank, or nil and possibly a doubt. The ranking leaves out the targets whose values are
-- in doubt.
function doubt.rank(conditions, targets, row)
  local general, measured = doubt_of_row(conditions, targets, row), figure.measured(targets, row)
  if general or not measured[2] then return nil, measured[2] and general end

  local first = figure.sorted(targets, row)[1]
  local function doubt_of(t) return doubt_of_rank(conditions, t, row, t == first) end
  local doubted = list.filter(measured, doubt_of)
  if doubt_of(first) or #measured - #doubted < 2 then return nil, doubt_of(first) or doubt_of(doubted[1]) end
  return figure.rank(list.without(measured, doubted), row), doubted[1] and doubt_of(doubted[1])
end

return doubt
