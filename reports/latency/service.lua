-- The service that a run's clients got, for its latency report: availability, the requests served in time, and outages.
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local OUTAGES_SHOWN_MAX = 10 -- JSON has all
local COARSE_POINTS = 2 -- a finer resolution of the availability needs no note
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
local SOURCES = {
  measured = "(the default; --set late_after=SECONDS changes it for a new run)",
  guessed = "(a guess, since too few answers preceded the first fault or surge; run with --set late_after=SECONDS)",
}

local service = {}

local function amount(value, unit) return (unit == "%" and text.percent or text.figure)(value) .. " " .. unit end

function service.worst_region(run)
  local worst = list.sorted(run.regions, function(region) return region.availability end)[1]
  return worst and worst.availability < run.figures.availability and worst
end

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
    is_cut and "the main phase ended during an outage",
    metric == "longest_outage" and run.groups[1].timeout.max and "the clients' timeouts can add to it",
  }
  local bound = (is_cut or metric == "surge_recovery" and run.never_recovered) and "at least " or ""
  return { name, bound .. amount(value, unit), remarks[1] and "(" .. table.concat(remarks, ", ") .. ")" }
end

-- Returns the threshold and the metrics besides latency, as for page.facts.
function service.facts(run)
  local threshold = { "late after", ("%.9g ms"):format(run.late_after_ms), SOURCES[run.late_after_source] }
  local regions = list.map(run.regions, function(region)
    return { "availability in " .. region.name, amount(region.availability, "%"),
      region.served_in_time and ("(%s served in time)"):format(amount(region.served_in_time, "%")) }
  end)
  return list.flat { list.map(METRICS, function(row) return metric_fact(run, row) end), regions, { threshold } }
end

function service.coarse_note(run)
  local points = run.availability_resolution or 0
  return points > COARSE_POINTS and ("The availability may be off by up to %s points, because few requests tested "
    .. "the ends of the outages. Use a higher rate or more clients."):format(text.figure(points))
end

-- Returns the longest outages in the order of their starts, and a title.
local function outage_rows(run)
  local longest = list.slice(list.sorted(run.outages, function(o) return -o.ms end), 1, OUTAGES_SHOWN_MAX)
  local rows = list.map(list.sorted(longest, function(o) return o.from end), function(o)
    return { ("%.3f s"):format(o.from), amount(o.ms, "ms"), amount(o.resolution_ms, "ms") }
  end)
  return rows, #rows < #run.outages and ("The %d longest of %d outages"):format(#rows, #run.outages) or "Outages"
end

function service.outages_text(run)
  local rows, title = outage_rows(run)
  local heads = { title:lower() .. ", from", "length", "resolution" }
  return rows[1] and text.table(list.flat { { heads }, rows }, text.pad_right, text.pad_left) or {}
end

function service.outages_table(run)
  local rows, title = outage_rows(run)
  local columns = { { "first try in vain", class = "k" }, { "length", class = "r" }, { "resolution", class = "r" } }
  return rows[1] and { html.h3(title), page.table(columns, rows), page.notes { service.coarse_note(run) } }
end

return service
