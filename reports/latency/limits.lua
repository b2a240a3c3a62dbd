-- The limits of a run's scenario in a latency report: each with its measured value and its result.
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local RESULTS = { valid = "pass", invalid = "FAIL", unknown = "unknown" }
local SUBJECTS = {
  latency = "the checked percentile", success = "the fraction served", available = "the longest wait that counts",
  majority_serves = "the majority's longest outage", new_leader = "the longest time without a leader",
  stable_leader = "the number of elections", catches_up = "the longest time to catch up", lag = "the largest lag",
  messages = "the number of messages per operation", throughput_recovers = "the throughput that came back",
  progress = "the longest time without progress",
}

local limits = {}

local function amount(limit, value, number)
  if limit.unit == "fraction" then return number(100 * value) .. " %" end
  if limit.unit == "operations per second" then return number(value) .. " ops/s" end
  if limit.unit ~= "seconds" then return value % 1 == 0 and ("%.0f"):format(value) or number(value) end
  return value < 1 and number(1000 * value) .. " ms" or number(value) .. " s"
end

local function exact(value) return ("%.9g"):format(value) end

local function allowed(limit) return amount(limit, limit.limit, exact) end

-- A value that would look like its limit gets all its digits.
local function measured(limit)
  local function shown(value)
    local rounded = amount(limit, value, text.figure)
    return rounded == amount(limit, limit.limit, text.figure) and amount(limit, value, exact) or rounded
  end
  if not limit.greatest then return "at least " .. shown(limit.least) end
  local least, greatest = shown(limit.least), shown(limit.greatest)
  return least == greatest and least or least .. " to " .. greatest
end

local function subject(limit)
  if not limit.percentile then return SUBJECTS[limit.check] or limit.check end
  return table.concat(list.present { ("p%.10g"):format(limit.percentile),
    limit.operation ~= "" and "of " .. limit.operation, limit.region ~= "" and "in " .. limit.region,
    limit.period ~= "" and limit.period }, " ")
end

-- "p99 is 303 ms; the limit is 10 ms"
function limits.sentence(limit)
  if not (limit.least and limit.limit) then return subject(limit) .. " was not measured" end
  return ("%s is %s%s; the %s is %s"):format(subject(limit), measured(limit),
    limit.too_few_clients and " (with too few clients)" or "", limit.is_minimum and "minimum" or "limit",
    allowed(limit))
end

function limits.missed(run) return list.filter(run.limits, function(limit) return limit.verdict == "invalid" end) end

-- Says where a limit was missed, or returns nil. A check follows a wait to its end, unlike the metrics beside it.
function limits.diagnosis(limit)
  local d = limit.diagnosis
  if not d then return nil end
  if d.misses then return text.capital(d.misses) .. "." end
  return ("The trouble began at about %.3f s, %s."):format(d.began, d.onset) .. (d.main_end and
    (" The check followed it until %.3f s, but the metrics end with the main phase, at %.3f s."):format(d.stop,
      d.main_end) or "")
end

function limits.lines(run)
  return list.map(run.limits, function(limit)
    local why = limit.verdict == "unknown" and limit.detail or limits.diagnosis(limit)
    return text.wrap(("%-8s %s: %s"):format(RESULTS[limit.verdict], limit.check, limits.sentence(limit)))
      .. (why and "\n" .. text.wrap("  " .. why:gsub("%c", " ")) or "")
  end)
end

function limits.section(runs)
  local rows = list.flat(list.map(runs, function(run)
    return list.map(run.limits, function(limit)
      return { page.chip(limit.verdict, RESULTS[limit.verdict]:lower()), { runs[2] and run.name .. ": ", limit.check },
        { limits.sentence(limit), page.more(page.notes { limit.detail }) } }
    end)
  end))
  local columns = { { "result", class = "t" }, { "check", class = "k" }, "measured value and limit" }
  return rows[1] and page.section { id = "limits", class = "stacked", title = "Limits", page.table(columns, rows) }
end

local function line(limit)
  return limit.percentile and { y = 1000 * limit.limit, label = ("%s of %s: %s"):format(
    limit.verdict == "invalid" and "missed limit" or "limit", subject(limit), allowed(limit)) }
end

function limits.is_of(limit, group) return limit.operation == group.operation and limit.region == group.region end

-- Returns the lines for a chart of a group's latencies, in ms. A chart of single operations can also show the limits
-- that a part of the group has missed.
function limits.of_latency(run, group, with_missed)
  return list.map(run.limits, function(limit)
    return (limits.is_of(limit, group) or with_missed and limit.verdict == "invalid") and line(limit)
  end)
end

function limits.missed_lines(run) return list.map(limits.missed(run), line) end

function limits.of_throughput(run)
  return list.map(run.limits, function(limit)
    return limit.check == "throughput" and limit.limit and { y = limit.limit, label = "minimum: " .. allowed(limit) }
  end)
end

return limits
