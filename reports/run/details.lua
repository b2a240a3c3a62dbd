-- The folded sections at the end of a run's page: what was run, what the faults did, what the world saw, and files.
local axis = require "reports.axis"
local chart = require "reports.chart"
local html = require "reports.html"
local latency = require "reports.latency"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"
local common = require "reports.run.common"
local lanes = require "reports.run.lanes"

local ROWS_MAX, FAULT_KINDS_MAX, EXAMPLES_MAX, LATE_ROWS_MAX, OPTIONS_MAX, FILES_MAX = 300, 40, 3, 10, 40, 100
local SOURCE_BYTES_MAX = 128 << 10
local SHOWN_ELSEWHERE = { nodes = true, parameters = true, sets = true, set_bytes = true, without = true,
  names_clients = true, pcap_snap_bytes = true, load = true, exact_roles = true, exact_terms = true }
local DURATIONS = { latency = "link, one way", jitter = "jitter", sync_min = "fastest sync", sync_max = "slowest sync" }
local CHANGE_CHIPS = { done = "valid", refused = "fail", ["given up"] = "quiet" }
local LINK_COLUMNS = { "offered", "delivered", "cut", "lost", "over_rate", "delayed", "duplicated", "reordered",
  "corrupted", "damaged", "bytes" }
local QUANTILE_TICKS = { { 0.30103, "p50" }, { 1, "p90" }, { 2, "p99" }, { 3, "p99.9" }, { 4, "p99.99" } }
local LINK_TITLES = { over_rate = "over rate", damaged = "bad checksum" }

local ON_TIME = [[No. harrow issued all operations and forwarded all frames on time, the kernel dropped none, and no
node waited long for a CPU. Any delay in this run was caused by the system under test.]]
local LATE = [[A window counts if harrow was late, or if a node waited for a CPU. harrow does not count this time
against the system: if a check exceeds its time limit only because of it, the verdict is unknown instead of invalid.]]
local LINK_FILES = [[The run directory also contains switch.jsonl (every change of a link, with its time), and for
each node its log ($n/log) and its disk ($n/disk). With --pcap, it contains $n.pcap and so on, for tcpdump and
Wireshark; with --record, $n/recording-1, for harrow replay --node.]]

local details = {}

local function number(title) return { title, class = "r" } end

local function word(title) return { title, class = "t" } end

-- "eu: n1 n2, 6 clients; us: n3, 4 clients"
local function services_text(services)
  return table.concat(list.map(services, function(s)
    return ("%s (%s)"):format(s.name, s.once and "ran once" or text.plural(#(s.nodes or {}), "node"))
  end), ", ")
end

local function regions_text(regions)
  return table.concat(list.map(regions, function(region)
    return ("%s: %s, %s clients"):format(region.name, table.concat(list.map(region.nodes, common.node), " "),
      region.clients)
  end), "; ")
end

local function surge_fact(surge)
  return { "surge", html.value(("%g times the rate, from %g s %s"):format(surge.factor, surge.from,
    surge.to and ("to %g s"):format(surge.to) or "on")) }
end

local function option_fact(key, value)
  return { html.value(key), html.value(type(value) == "string" and value or common.json(value)) }
end

-- harrow's own options are left out if they are empty, zero, off, or shown in another place. The parameters follow; a
-- scenario may give them any name.
local function option_facts(options)
  local facts = {}
  for _, key in ipairs(list.keys(options)) do
    local value = options[key]
    local is_silent = value == (key == "invariants") or value == 0 or type(value) == "table" and not next(value)
    if not is_silent and not SHOWN_ELSEWHERE[key] then
      table.insert(facts, key == "time_ns" and { "main phase", text.duration(value) } or
        DURATIONS[key] and { DURATIONS[key], common.duration(value) } or
        option_fact(key, key == "regions" and regions_text(value) or key == "services" and services_text(value) or
          value))
    end
  end
  for _, surge in ipairs(options.load and options.load.surges or {}) do table.insert(facts, surge_fact(surge)) end
  for _, key in ipairs(list.keys(options.parameters or {})) do
    local is_overridden = key == "nodes" or key == "time" and options.time_ns ~= 0
    if not is_overridden then table.insert(facts, option_fact(key, options.parameters[key])) end
  end
  return facts
end

-- `figures` are the key figures that the header has no room for.
function details.run(data, figures)
  local run = data.run
  local function fact(name, value) return { name, html.value(value or "—") } end
  local facts = {
    fact("scenario", run.scenario), fact("target", run.target), fact("world", run.world), fact("seed", run.seed),
    fact("mutant", run.mutant or "none"), fact("started", run.started), { "events", text.count(run.events) },
    { "wall time", ("%.3g s"):format(run.wall_seconds) },
    not run.real_time and { "trace hash", html.code(run.trace_hash) } or nil,
  }
  for i, program in ipairs(data.programs or {}) do table.insert(facts, 2 + i, fact("program", program)) end
  facts = list.flat { facts, figures, list.slice(option_facts(data.options), 1, OPTIONS_MAX) }
  local source, lines = run.source or "", {}
  for line in source:sub(1, SOURCE_BYTES_MAX):gmatch("([^\n]*)\n?") do table.insert(lines, html.span { line, "\n" }) end
  return page.folded {
    id = "run", title = "What was run", note = html.value(run.path), html.p(run.doc), page.facts(facts),
    run.source and html.pre { class = "source", lines },
    #source > SOURCE_BYTES_MAX and common.note { "and ", text.plural(#source - SOURCE_BYTES_MAX, "more byte") },
  }
end

-- A fault that touched nothing is called idle: it proves nothing.
function details.faults(data)
  local kinds = list.groups(data.faults, function(fault) return fault.name end)
  local columns = { { "fault", class = "k" }, number "times", number "in all", number "affected", "for example" }
  return #kinds > 0 and page.folded {
    id = "faults", title = "What the faults did",
    common.table(columns, kinds, FAULT_KINDS_MAX, "kind", function(kind)
      local sum = { time = 0, affected = 0, offered = 0 }
      for _, fault in ipairs(kind) do
        sum.time = sum.time + fault.stop - fault.start
        sum.affected, sum.offered = sum.affected + fault.affected, sum.offered + fault.offered
      end
      local examples = list.slice(common.distinct(list.pluck(kind, "title")), 1, EXAMPLES_MAX)
      return { { common.dot(lanes.fault_colour(kind[1])), html.value(kind.key) }, #kind, common.duration(sum.time),
        { lanes.evidence(sum), sum.affected == 0 and { " ", page.chip("unknown", "idle") } },
        html.value(table.concat(examples, "; ")) }
    end),
  }
end

function details.changes(data)
  local columns = { { "change", class = "k" }, number "at", number "took", word "outcome", "why" }
  return #data.changes > 0 and page.folded {
    id = "changes", title = "Membership changes",
    common.table(columns, data.changes, ROWS_MAX, "change", function(change)
      return { html.value(change.what), common.moment(change.start), common.duration(change.time - change.start),
        page.chip(CHANGE_CHIPS[change.outcome] or "unknown", change.outcome), html.value(change.reason) }
    end),
  }
end

local function quantile_chart(curves)
  local series = list.map(curves, function(curve)
    return { name = curve.name, points = list.map(curve.points, function(point)
      return { x = math.log(point[1], 10), y = math.max(point[2], 1e-6) }
    end) }
  end)
  local points = list.flat(list.pluck(series, "points"))
  if not points[1] then return false end
  local x = { low = 0, high = select(3, list.spread(list.pluck(points, "x"))) }
  x.ticks = list.filter(QUANTILE_TICKS, function(tick) return tick[1] <= x.high end)
  local y = axis.of(list.pluck(points, "y"), { log = true, format = axis.milliseconds })
  return { html.h3 "Latency by percentile", chart.grid { { x = x, y = y, series = series } } }
end

function details.latency(data)
  local groups, outcomes = data.latency.groups, data.outcomes
  -- The result of that check already says whether the loop is closed.
  local is_checked = list.find(data.checks, function(check) return check.name == "latency" and not check.is_custom end)
  return page.folded {
    id = "latency", title = "Operations and their latency", note = "measured from the time when each was due",
    html.p {
      text.count(outcomes.ok), " ok. ", text.count(outcomes.fail.count), " failed",
      outcomes.fail.why and ": " .. outcomes.fail.why, ". ",
      text.count(outcomes.info.count), " with an unknown outcome",
      outcomes.pending > 0 and (", %s of them pending"):format(text.count(outcomes.pending)),
      outcomes.info.why and ": " .. outcomes.info.why, ".",
      outcomes.extra > 0 and (" The history also has %s, which harrow added to test single nodes. No metric or plot "
        .. "counts them."):format(text.plural(outcomes.extra, "extra request")),
    },
    latency.table(list.slice(groups, 1, ROWS_MAX)), common.note { table.concat(data.latency.notes, " ") },
    data.latency.closed_loop and not is_checked and common.note { text.CLOSED_LOOP_NOTE },
    outcomes.ok == 0 and common.note { "No operation succeeded." } or quantile_chart(data.plots.quantiles),
  }
end

function details.late(data)
  local windows, worst, dropped = data.late, 0, 0
  if not data.run.real_time and #windows == 0 then return false end
  for _, window in ipairs(windows) do worst, dropped = math.max(worst, window.late_ns), dropped + window.dropped end
  local section = { id = "late", title = "Was harrow or the machine slow?", note = #windows > 0 and "yes" or "no" }
  section[1] = #windows == 0 and html.p(ON_TIME)
  section[2] = #windows > 0 and {
    html.p { "Yes, in ", html.b(#windows), " of ", data.windows_count, " windows of 0.1 s, by up to ",
      text.duration(worst), dropped > 0 and "; the kernel dropped " .. text.plural(dropped, "frame"), ". ", LATE },
    common.table({ number "at", number "late by", number "frames dropped by the kernel" },
      list.sorted(windows, function(window) return -window.late_ns end), LATE_ROWS_MAX, "window", function(window)
        return { ("%.1f s"):format(window.time), text.duration(window.late_ns), text.count(window.dropped) }
      end),
  }
  return page.folded(section)
end

function details.links(data)
  local links = list.filter(list.pluck(common.samples(data, "link"), "value"), function(link) return next(link) end)
  local function count(link, key) return math.max(0, math.tointeger(link[key]) or 0) end
  local keys = list.filter(LINK_COLUMNS, function(key)
    return key == "delivered" or list.find(links, function(link) return count(link, key) > 0 end)
  end)
  local columns = { { "link", class = "k" },
    table.unpack(list.map(keys, function(key) return number(LINK_TITLES[key] or key) end)) }
  return #links > 0 and page.folded {
    id = "links", title = "Traffic on the links", note = "frames in each direction, counted by harrow's switch",
    common.table(columns, links, ROWS_MAX, "link", function(link)
      return { html.value(("%s → %s"):format(link.from or "?", link.to or "?")),
        table.unpack(list.map(keys, function(key) return text.count(count(link, key)) end)) }
    end),
    common.note((LINK_FILES:gsub("%$n", common.node(1)))),
  }
end

function details.losses(data)
  local losses = common.samples(data, "loss")
  return #losses > 0 and page.folded {
    id = "losses", title = "Files that power losses changed",
    note = "these changes were not synced; harrow show lists all",
    common.table({ number "at", word "node", "file", "what happened" }, losses, ROWS_MAX, "file", function(loss)
      return { common.moment(loss.time), common.node(loss.node), html.code(loss.value.file), loss.value.what }
    end),
  }
end

function details.findings(data)
  local findings = list.pluck(common.samples(data, "finding"), "value")
  local columns = { number "first at", number "times", word "kind", word "node", word "program", "what" }
  return #findings > 0 and page.folded {
    id = "findings", title = "Limits of the simulation", note = "unsupported calls fail as on a Linux that lacks them",
    page.table(columns, list.map(findings, function(f)
      return { common.moment(tonumber(f.time) or 0), f.count, f.kind, f.node, f.program, f.what }
    end)),
  }
end

local function file_item(file)
  local link = file.name:gsub("[^%w%-_.~]", function(c) return ("%%%02X"):format(c:byte()) end)
  local size = file.size and (file.size < 1 << 10 and text.plural(file.size, "byte") or
    file.size < 1 << 20 and ("%.1f KiB"):format(file.size / 2 ^ 10) or ("%.1f MiB"):format(file.size / 2 ^ 20))
  return html.li { html.a { href = "./" .. link, file.name }, " ", html.small(size) }
end

function details.files(data)
  local files = list.filter(data.files, function(file)
    return not (file.name:find("^%.") or file.name:find("%.tmp$") or file.name == "report.html")
  end)
  return page.folded {
    id = "files", title = "Files of this run",
    note = data.plots_missing and "plots are missing: " .. data.plots_missing or "with the plots as .svg",
    html.ul { class = "files", list.map(list.slice(files, 1, FILES_MAX), file_item) },
    #files > FILES_MAX and common.note { "and ", text.plural(#files - FILES_MAX, "more file") },
  }
end

return details
