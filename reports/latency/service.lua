-- The service that a run's clients got, for its latency report: availability, the requests served in time, and outages.
local list = require "reports.list"
local text = require "reports.text"

local OUTAGES_SHOWN_MAX = 10 -- JSON has all
local COARSE_POINTS = 2 -- a finer resolution of the availability needs no remark
local ROUNDING = 1e-5 -- seconds
local METRICS = {
  { "availability", "availability", "%", of_threshold = true },
  { "served_in_time", "served in time", "%", of_threshold = true },
  { "longest_outage", "longest outage", "ms", of_threshold = true },
  { "surge_goodput", "goodput in a surge", "ops/s" },
  { "surge_recovery", "surge recovery", "ms", of_threshold = true },
  { "failover_median", "failover, median", "ms" },
  { "first_answer", "first answer after", "ms" },
}

local service = {}

local function amount(value, unit) return (unit == "%" and text.percent or text.figure)(value) .. " " .. unit end

-- The metrics stop there, while a check on the same page follows that outage to its end.
local function ends_in_outage(run)
  local last = run.bins and run.outages[#run.outages]
  return last and last.from + last.ms / 1000 > run.bins[#run.bins].to - ROUNDING
end

local function metric_fact(run, row)
  local metric, name, unit = table.unpack(row)
  local baseline, value = run.baseline or {}, run.figures[metric]
  if not value or metric == "longest_outage" and value == 0 then return nil end
  local is_comparable = not row.of_threshold or baseline.late_after_ms == run.late_after_ms
  local before = is_comparable and (baseline.figures or {})[metric]
  local is_cut = metric == "longest_outage" and ends_in_outage(run)
  local remarks = list.present {
    before and "baseline: " .. amount(before, unit),
    metric == "availability" and run.regions[2] and "in at least one region",
    metric == "availability" and (run.availability_resolution or 0) > COARSE_POINTS
      and ("it may be off by up to %s points"):format(text.figure(run.availability_resolution)),
    is_cut and "the main phase ended during an outage",
    metric == "longest_outage" and run.groups[1].timeout.max and "the clients' timeouts can add to it",
  }
  local bound = (is_cut or metric == "surge_recovery" and run.never_recovered) and "at least " or ""
  return { name, bound .. amount(value, unit), remarks[1] and "(" .. table.concat(remarks, ", ") .. ")" }
end

-- Returns the metrics besides latency, as for page.facts.
function service.facts(run)
  local regions = list.map(run.regions, function(region)
    return { "availability in " .. region.name, amount(region.availability, "%"),
      region.served_in_time and ("(%s served in time)"):format(amount(region.served_in_time, "%")) }
  end)
  return list.flat { list.map(METRICS, function(row) return metric_fact(run, row) end), regions }
end

-- Returns a table of the longest slow periods in the order of their starts, or nil. A period may be a single outage.
function service.outages_table(run)
  local periods = list.groups(run.outages, function(o) return o.period end)
  local function length_ms(p) return 1000 * (p[#p].from - p[1].from) + p[#p].ms end
  local longest = list.slice(list.sorted(periods, function(p) return -length_ms(p) end), 1, OUTAGES_SHOWN_MAX)
  local rows = list.map(list.sorted(longest, function(p) return p.key end), function(p)
    local worst = list.sorted(p, function(o) return -o.ms end)[1]
    return { label = ("%.3f s"):format(p[1].from), remark = p[2] and "slow: answers came in bursts",
      cells = list.map({ length_ms(p), worst.ms, worst.resolution_ms }, function(ms)
        return { text = text.figure(ms) }
      end) }
  end)
  return rows[1] and {
    corner = "start", blocks = { { rows = rows } },
    title = "Outages and slow periods"
      .. (#rows < #periods and (": the %d longest of %d"):format(#rows, #periods) or ""),
    columns = { { over = "length,", name = "ms" }, { over = "longest", name = "wait, ms" },
      { over = "its", name = "resolution" } },
  }
end

return service
