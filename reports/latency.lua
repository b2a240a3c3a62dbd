-- The latency report as a page, as CSV and as text for a terminal. latency.c makes its figures.
--
-- The caller sets the report's `command` and `verbose`; and of each of its `runs` the `settings`, the `replay` command
-- and the `baseline`.
local native = require "native"
local chart = require "reports.chart"
local gnuplot = require "reports.gnuplot"
local html = require "reports.html"
local charts = require "reports.latency.charts"
local limits = require "reports.latency.limits"
local service = require "reports.latency.service"
local slowest = require "reports.latency.slowest"
local list = require "reports.list"
local page = require "reports.page"
local baseline = require "reports.table.baseline"
local by_node = require "reports.table.by_node"
local layout = require "reports.table.layout"
local show = require "reports.table.show"
local text = require "reports.text"

local RANKS = { "p50", "p90", "p99", "p99.9", "max" }
local REQUESTS_MIN = { p50 = 10, p90 = 10, p99 = 100, ["p99.9"] = 1000 } -- as in column.c
local PHASES = { "before", "during", "after" }
local FAULTS_SHOWN_MAX = 40 -- on the page; the CSV has all

local latency = {}

-- Here and below, a group may come from the baseline file of an older harrow, and then lack some keys.
local function marks(group, rank)
  return text.mark(function(key) return (group[key] or {})[rank] end)
end

local function cell(group, rank)
  local ms, mark = (group.ms or {})[rank], marks(group, rank)
  local note = mark and mark.note
  if mark and mark.key == "unsupported" then
    note = (group.answered or 0) + (group.not_answered or 0) < REQUESTS_MIN[rank] and text.FEW_REQUESTS_NOTE or nil
  end
  return { text = text.figure(ms), is_doubted = note ~= nil, notes = { note } }
end

-- Returns a percentile for a place that cannot explain marks, and a remark or nil.
function latency.with_caveats(group, rank)
  return text.with_caveats((group.ms or {})[rank] and text.duration(group.ms[rank] * 1e6) or "–", marks(group, rank))
end

local function in_words(group, rank) return table.concat({ latency.with_caveats(group, rank) }, " ") end

local function title_of(run) return run.title .. (run.settings ~= "" and ", with" .. run.settings or "") end

-- A fault says nothing about latency if it did nothing, as with --without, or if the cluster was still starting.
local function fault_caveat(run, fault)
  return not fault.has_effect and " (no effect)" or fault.from < run.start.to and " (during the start)" or ""
end

local function fault_title(fault) return fault.title .. fault.roles end

local function changes_of(run) return run.baseline and run.baseline.changes end

local function baseline_group(run, group)
  return list.find((run.baseline or {}).groups, function(other) return other.name == group.name end)
end

function latency.notes(f)
  return list.present {
    f.in_start > 0 and ("The metrics leave out the start: %s sent in the first %s.")
      :format(text.plural(f.in_start, "operation"), text.duration(f.start_ns)),
    f.unanswered > 0 and text.plural(f.unanswered, "operation") .. " failed or timed out.",
    f.unsent > 0 and ("%s%s never sent, because all clients were busy.")
      :format(f.is_estimate and "About " or "", text.plural(f.unsent, "operation was", "operations were")),
    f.clients_needed > 0 and ("There were too few clients. Try --set clients=%d, unless the system is saturated.")
      :format(text.round_up(f.clients_needed)),
    f.late and ("The highest percentiles may be too high: %s."):format(f.late),
  }
end

local function duration(seconds) return text.duration(seconds * 1e9) end

local function sync_time(o)
  return duration(o.sync_min) .. (o.sync_max > o.sync_min and " to " .. duration(o.sync_max) or "")
end

-- Gets the options of a simulated run of real programs.
function latency.assumptions(o)
  return { o.sync_min and text.simulated_speed("the servers", o.latency and duration(o.latency), sync_time(o)) }
end

local function count_cell(count) return { text = count and text.count(count) or "-" } end

local function columns_named(names) return list.map(names, function(name) return { name = name } end) end

local function percentile_cells(group, ranks) return list.map(ranks, function(rank) return cell(group, rank) end) end

-- The table of `harrow show`. Each of run.kinds is a name and the counts of four outcomes.
function latency.operations_text(run)
  local outcomes = list.find(run.kinds, function(kind) return kind[5] > 0 end) and 4 or 3
  local rows = list.map(run.kinds, function(kind)
    local group = list.find(list.slice(run.groups, 2), function(one) return one.name == kind[1] end) or {}
    return { label = kind[1], cells = list.flat { list.map(list.slice(kind, 2, 1 + outcomes), count_cell),
      percentile_cells(group, { "p50", "p90", "p99", "max" }) } }
  end)
  local columns = columns_named(list.flat { list.slice({ "ok", "failed", "no answer", "open" }, 1, outcomes),
    { "p50 ms", "p90 ms", "p99 ms", "max ms" } })
  local notes = list.flat { run.notes, { run.closed_loop and text.CLOSED_LOOP_NOTE,
    run.worthless and ("The latencies are worthless: %s."):format(run.worthless) or false } }
  local t = { corner = "operation", columns = columns, blocks = { { rows = rows } } }
  return text.lines(list.slice(show.text({ t }, notes), 2))
end

-- Returns a table with more percentiles of some groups. `names` may replace theirs.
local function groups_table(groups, names)
  local rows = list.map(groups, function(group, i)
    return { label = names and names[i] or group.name,
      cells = list.flat { percentile_cells(group, RANKS),
        { count_cell(group.answered), count_cell(group.not_answered) } } }
  end)
  return { corner = "latency, ms", columns = columns_named(list.flat { RANKS, { "answered", "not answered" } }),
    blocks = { { rows = rows } } }
end

function latency.table(groups, names) return show.html { groups_table(groups, names) } end

local function beside_baseline(run)
  local groups, names = {}, {}
  for _, group in ipairs(run.groups) do
    local before = baseline_group(run, group)
    groups = list.flat { groups, { group, before } }
    names = list.flat { names, { group.name, before and "  baseline" } }
  end
  return groups_table(groups, names)
end

local function faults_table(run, group, most)
  local rows = list.map(list.slice(run.faults, 1, most), function(fault, i)
    return { label = ("%.1f s  %s%s"):format(fault.from, fault_title(fault), fault_caveat(run, fault)),
      cells = list.map(group.faults[i], function(part) return cell(part, "p99") end) }
  end)
  return rows[1] and { corner = "p99 around each fault, ms", columns = columns_named(PHASES),
    blocks = { { rows = rows } },
    notes = { #run.faults > #rows and "The CSV has the later faults." or nil } }
end

-- Returns the table of a run, in which each block is a line, and its legend.
local function result_of(run, is_brief)
  local side = { table = run.table or {}, figures = {}, has_roles = true, late_after_ms = run.late_after_ms,
    by_node = run.by_node, conditions = { closed_loop = run.closed_loop } }
  local blocks, cut = list.filter(layout.shown({ side }, true), function(block) return block.kind ~= "limits" end), nil
  if is_brief then blocks, cut = layout.for_screen(blocks, { side }) end
  local lines = list.flat(list.map(blocks, function(block)
    local at = block.from and ("%.1f s  "):format(block.from) or ""
    return { { label = at .. layout.title(block), block = block, side = side, link = "#" .. run.run },
      table.unpack(by_node.lines(block, side)) }
  end))
  local t = layout.by_metric({ { lines = lines } }, { side })
  t.prefers_one_part = true
  return t, { "Times are in ms. " .. layout.describe_deadline { run }, cut }
end

-- What the table lacks.
local function describe_totals(run)
  local all = run.groups[1]
  local requests = text.plural(all.answered + all.not_answered, "request")
  local counts = all.not_answered == 0 and ("All %s were answered."):format(requests)
    or ("Of %s, %s got no answer."):format(requests, text.count(all.not_answered))
  return all.ms.max and ("%s The p99.9 is %s, and the maximum %s."):format(counts, in_words(all, "p99.9"),
    in_words(all, "max"))
end

local function summary_text(run, verbose)
  local main, legend = result_of(run, not verbose)
  local tables = list.present { main, (verbose or run.baseline) and beside_baseline(run) }
  local notes = list.flat { list.present(legend), { describe_totals(run) }, run.notes }
  if verbose then
    tables = list.flat { tables, list.present { service.outages_table(run), faults_table(run, run.groups[1]) } }
    notes = list.flat { notes, list.map(service.facts(run), function(fact)
      return ("%s: %s"):format(text.capital(fact[1]), table.concat(fact, " ", 2))
    end) }
  end
  return text.lines(list.flat {
    { text.wrap(("%s: %s"):format(title_of(run), run.verdict)) }, limits.lines(run),
    { changes_of(run) ~= nil and baseline.verdict_line(changes_of(run)) or false },
    { run.baseline and run.baseline.title and "baseline: " .. run.baseline.title }, show.text(tables, notes),
  })
end

local function worthless(run, name)
  return run and run.worthless and ("The latencies of %s are worthless: %s."):format(name, run.worthless)
end

function latency.text(report)
  local warnings = list.map(report.runs, function(run)
    local has_missed = run.worthless and list.find(run.limits, function(limit) return limit.verdict == "invalid" end)
    return text.lines(list.map(list.present { worthless(run, run.run),
      has_missed and "The checks allow for that, so a limit that is marked FAIL was missed anyway.",
      worthless(run.baseline, "the baseline") }, text.wrap))
  end)
  local summaries = list.map(report.runs, function(run) return summary_text(run, report.verbose) end)
  return table.concat(warnings) .. text.lines(summaries)
end

function latency.csv(report)
  local lines = {
    "run,phase,fault,fault_name,start_s,end_s,operation,region,ok,not_ok,p50_ms,p90_ms,p99_ms,p999_ms,max_ms",
  }
  for _, run in ipairs(report.runs) do
    local function add(phase, group, part, fault)
      local ms = list.map(RANKS, function(rank) return part.ms[rank] and ("%.6f"):format(part.ms[rank]) or "" end)
      table.insert(lines, ("%s,%s,%s,%s,%.6f,%.6f,%s,%s,%d,%d,%s"):format(
        native.csv_field(run.run), phase, fault or "", fault and native.csv_field(run.faults[fault].name) or "",
        part.from, part.to, native.csv_field(group.operation), native.csv_field(group.region), part.answered,
        part.not_answered, table.concat(ms, ",")))
    end
    for _, group in ipairs(run.groups) do add("run", group, group) end
    add("start", run.groups[1], run.start)
    for _, group in ipairs(run.groups) do
      for _, interval in ipairs(group.intervals) do add("interval", group, interval) end
      for fault, around in ipairs(group.faults) do
        for i, phase in ipairs(PHASES) do add(phase, group, around[i], fault) end
      end
    end
  end
  return text.lines(lines)
end

-- Runs of earlier releases lack the times of links and syncs.
local function settings_of(run)
  local o = run.options or {}
  local p = o.parameters or {}
  return list.present {
    math.type(p.rate or false) and { "rate", p.rate == 0 and "no limit" or p.rate .. " ops/s" },
    math.type(p.clients or false) and { "clients", p.clients },
    o.nodes and { "nodes", o.nodes },
    o.latency and { "link, one way", duration(o.latency), "jitter " .. duration(o.jitter) },
    o.sync_min and { "sync", sync_time(o) },
  }
end

local function baseline_section(run)
  return page.section {
    title = "Against the baseline", changes_of(run) and baseline.html(changes_of(run)),
    html.h3 { "This run, and the baseline: ", run.baseline.title }, show.html { beside_baseline(run) },
  }
end

-- Also adds to `saved` the charts that become files.
local function run_section(report, run, number, saved)
  local is_alone = not report.runs[2]
  local by_group, overview = charts.of_run(run, "run" .. number, RANKS, fault_title)
  for _, one in ipairs(list.flat { by_group, overview }) do table.insert(saved, one) end
  local function has_missed(group)
    return list.find(limits.missed(run), function(limit) return limits.is_of(limit, group) end)
  end
  local missed = list.map(run.groups, function(group, i) return i > 1 and has_missed(group) and by_group[i] end)
  local shown = list.flat { missed, list.present { by_group[1] }, overview }
  local others = list.map(run.groups, function(group, i)
    return i > 1 and html.details {
      html.summary { "Only ", html.value(group.name) },
      not has_missed(group) and by_group[i] and chart.lines(by_group[i]),
      show.html { faults_table(run, group, FAULTS_SHOWN_MAX) },
    }
  end)
  run.start.name = "the start"
  return (is_alone and page.section or page.folded) {
    id = run.run, title = not is_alone and { "Run ", number, " ", page.chip(run.verdict) },
    note = not is_alone and title_of(run),
    not is_alone and { page.facts(settings_of(run)), run.replay and page.command("Replay", run.replay) },
    html.div { class = "aligned", list.map(shown, chart.lines) },
    page.notes { ("Each latency covers the operations that were due within %s, so it can rise just before a fault.")
      :format(text.duration(run.groups[1].intervals[1].to * 1e9)) },
    html.h3 "The run after its start",
    latency.table(list.flat { run.groups, { run.start } }),
    page.notes(list.without(run.notes, run.assumptions)),
    page.facts(service.facts(run)),
    show.html(list.present { service.outages_table(run), faults_table(run, run.groups[1], FAULTS_SHOWN_MAX) }),
    slowest.table(run),
    others,
    page.notes { { run.run, ": ", html.a { href = ("run%d.hlog"):format(number), "HdrHistogram log" } } },
  }
end

-- Sets the headline and the lead of the page. Anything that makes the figures doubtful comes first.
local function add_verdict(p, runs)
  local spoilt = list.filter(runs, function(run) return run.worthless end)
  local failed = list.find(runs, function(run) return run.verdict ~= "valid" end)
  local missed = not runs[2] and limits.missed(runs[1]) or {}
  p.headline = runs[2] and "The latencies of " .. text.plural(#runs, "run") or runs[1].title
  if spoilt[1] then
    p.verdict, p.badge, p.headline = "unknown", "worthless", "These latencies say nothing about the system"
    p.lead = table.concat(list.map(spoilt, function(run) return worthless(run, run.run) end), " ")
  elseif failed then
    p.verdict, p.badge = failed.verdict, failed.verdict == "invalid" and "a check failed" or "verdict unknown"
  end
  local changes = not runs[2] and changes_of(runs[1])
  if changes and changes.verdict == "invalid" then
    p.verdict, p.badge, p.headline = "invalid", "regression", baseline.title(changes)
    p.lead = ("%s. %s"):format(baseline.headline(changes), p.lead or "This is a typical run of the suite.")
  elseif missed[1] and not spoilt[1] then
    p.headline = limits.sentence(missed[1]):gsub("^t", "T")
    p.lead = list.map(missed, function(limit) return limit.check == missed[1].check and limits.diagnosis(limit) end)[1]
  end
  p.lead = p.lead or runs[2]
    and "Each is a single run. harrow compare uses several seeds to tell a difference from noise."
end

local function result_section(runs)
  return page.section { id = "glance", list.map(runs, function(run)
    local t, legend = result_of(run)
    t.title = runs[2] and run.name .. run.settings or nil
    return show.html({ t }, list.flat { list.present(legend), { describe_totals(run) }, run.assumptions })
  end) }
end

-- Also saves charts in report.folder.
function latency.write(report)
  local runs = report.runs
  for i, run in ipairs(runs) do run.name = ("run %d on %s"):format(i, run.target) end
  local names = list.pluck(runs, "name")
  local overlay = runs[2] and charts.overlay(runs, names) or {}
  local saved = list.slice(overlay, 1)
  local p = {
    kind = "latency report", styles = { "reports/table/show.css" },
    about = { runs[2] and text.plural(#runs, "run") or title_of(runs[1]) },
    facts = not runs[2] and settings_of(runs[1]),
    command = not runs[2] and runs[1].replay,
    list.map(runs, function(run) return run.baseline and baseline_section(run) end),
    limits.section(runs),
    result_section(runs),
    runs[2] and page.section {
      id = "overlay", chart.grid(overlay, "cards fitted"), html.h3 "The runs after their starts",
      latency.table(list.pluck(list.pluck(runs, "groups"), 1), list.map(runs, function(run)
        return run.name .. run.settings
      end)),
    },
    list.map(runs, function(run, number) return run_section(report, run, number, saved) end),
    page.notes { { "Latency counts from the time at which an operation was due. All metrics are in ",
      html.a { href = "latency.csv", "latency.csv" }, ". This page is from ", html.code(report.command), "." } },
  }
  add_verdict(p, runs)
  return page.render(p), gnuplot.save_charts(report.folder, list.present(saved))
end

return latency
