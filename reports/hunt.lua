-- The page of a hunt, with its table and its coverage, and the coverage as text. The data is that of `hunt --json`.
local chart = require "reports.chart"
local discoveries = require "reports.discoveries"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local properties = require "reports.properties"
local text = require "reports.text"

local TEXT_ROWS_MAX = 5
local LISTS = { "packages", "files", "functions" }

local hunt = {}

local function unreached_text(part)
  local has_lines = (part.lines or 0) > 0
  local all = has_lines and part.lines or part.blocks
  return ("%d of %d %s%s"):format(part.unreached, all, has_lines and "line" or "block", all == 1 and "" or "s")
end

local function unreached(coverage, name)
  return list.filter(coverage[name], function(part) return (part.unreached or 0) > 0 end)
end

local function growth_text(growth)
  local runs = growth and growth.recent_runs or 0
  if runs == 0 then return "too few runs to tell whether the coverage still grows" end
  local trend = growth.growing and "still growing" or growth.recent_new > 0 and "hardly growing" or "no longer growing"
  return ("%s: the last %s added %d"):format(trend, runs == 1 and "run" or runs .. " runs", growth.recent_new)
end

local function reached_text(program)
  return ("%d of %d blocks (%d %%)"):format(program.reached, program.blocks,
    100 * program.reached // math.max(program.blocks, 1))
end

-- Returns the lines that follow those of the programs.
local function remarks(coverage)
  local logs, left_out = coverage.log_lines or {}, coverage.left_out or {}
  return list.present(list.flat {
    { coverage.programs[1] and growth_text(coverage.growth) },
    logs.stand_in and {
      "estimated from the logs, which cannot show what code never ran: "
        .. text.plural(logs.kinds, "distinct message"),
      logs.kinds > 0 and (coverage.programs[1] and "the logs: " or "") .. growth_text(logs.growth) or nil,
    } or {},
    coverage.notes,
    { left_out[1] and "not counted as the system's own: " .. table.concat(left_out, ", ") },
  })
end

function hunt.coverage(coverage)
  local programs = list.map(coverage.programs, function(p) return p.name .. ": reached " .. reached_text(p) end)
  return text.lines(list.map(list.flat { programs, remarks(coverage) }, function(line, i)
    return text.pad_right(i == 1 and "coverage" or "", 9) .. line
  end)) .. (coverage.lcov and "lcov     " .. coverage.lcov .. "\n" or "")
end

function hunt.unreached(coverage)
  return table.concat(list.map(LISTS, function(name)
    local lines = list.map(list.slice(unreached(coverage, name), 1, TEXT_ROWS_MAX), function(part)
      local program = coverage.programs[2] and " (" .. part.program .. ")" or ""
      return ("%22s  %s%s"):format(unreached_text(part), part.name, program)
    end)
    return lines[1] and name .. " with the most code that no run reached:\n" .. text.lines(lines)
  end))
end

function hunt.all_moments_text(count)
  return count == 1 and "The marked event occurred." or ("All %d marked events occurred."):format(count)
end

function hunt.known_text(known)
  if known.count == 0 then return ('no seed had a cause with "%s"'):format(known.text) end
  local stuck = known.without_progress > 0
    and ("; in %d, the cluster also stalled, perhaps because of this bug"):format(known.without_progress) or ""
  return ("%s, first seed %d%s"):format(text.plural(known.count, "seed"), known.seed, stuck)
end

local function known_section(h)
  local all = list.sorted(properties.named(h.known), function(known) return -known.count end)
  local rows = list.map(all, function(known)
    return { html.b(html.value(known.name)), {
      html.div { text.capital(hunt.known_text(known)), "." },
      list.map(properties.causes(known), function(c) return html.div { "Seed " .. c.seed, ": ", c.why } end),
      known.count > 0 and page.command("Replay", h.replays[known.name]),
      known.common and { html.div { properties.common_text(known.common), "." },
        page.command("Avoid", known.common.avoid) },
    } }
  end)
  return rows[1] and page.section { class = "stacked properties", title = "Known causes",
    note = "they do not fail the hunt", page.table({ "name", "seeds" }, rows) }
end

local function table_sections(h)
  local view = { table = page.table, command = page.command, seeds = h.seeds_run }
  function view.href(run) return h.stored[run].report and ("./%s/report.html"):format(run) end
  function view.more(cause) return h.shrunk and cause.run == h.run and page.command("Shrunk", h.shrunk) end
  local checks, faults = properties.checks_html(h, view), properties.faults_html(h, view)
  return checks and page.section { id = "checks", class = "stacked properties", title = "Checks", checks },
    faults and page.section { id = "faults", class = "faults", title = "Faults", faults }
end

local function trend_section(h)
  local trend = discoveries.text(h)
  return trend and page.section { id = "trend", title = "Is the hunt still finding anything?",
    html.p { class = "answer", trend }, html.div { class = "cards fitted", discoveries.charts(h) } }
end

local function tests_section(h)
  local rows = list.map(h.test_failures, function(group)
    return { text.count(group.count), html.value(group.test), group.message, not h.suggested_line
      and (group.allowed and page.chip("valid", "allowed") or page.chip("invalid", "not allowed")) }
  end)
  return rows[1] and page.section { id = "tests", class = "properties", title = "Tests that failed during faults",
    page.table({ { "seeds", class = "r" }, "test", "failure", { "", class = "t" } }, rows),
    h.suggested_line and {
      html.p { "harrow cannot tell which of these are bugs. Add this line to the target, and keep only the failures ",
        "that faults may cause. Any other failure is then invalid." },
      page.command("Add", h.suggested_line),
    } }
end

local function coverage_section(coverage)
  local bars = list.map(coverage.programs, function(p)
    return { name = p.name, value = p.reached / math.max(p.blocks, 1), text = reached_text(p), marked = true }
  end)
  local tables = list.map(LISTS, function(name)
    local rows = list.map(unreached(coverage, name), function(part)
      return { html.value(part.name), html.value(part.program), unreached_text(part) }
    end)
    return rows[1] and html.details {
      html.summary { "The ", name, " with the most code that no run reached" },
      page.table({ "name", "program", { "not reached", class = "r" } }, rows),
    }
  end)
  local logs = coverage.log_lines or {}
  local kinds = logs.stand_in and html.details {
    html.summary "Kinds of log lines",
    page.table({ { "first seed", class = "t" }, "example" }, list.map(logs.examples, function(kind)
      return { kind.seed, html.value(kind.text) }
    end)),
  }
  return page.section {
    id = "coverage", title = "Code coverage", note = coverage.json and "the whole lists are in " .. coverage.json,
    chart.bars(bars, 1),
    page.notes(list.map(remarks(coverage), function(remark) return text.capital(remark) .. "." end)),
    tables, kinds,
  }
end

local function moments_section(h)
  local names = list.sorted(list.keys(h.moments), function(name) return h.moments[name] end)
  local never = #list.filter(names, function(name) return h.moments[name] == 0 end)
  return names[1] and page.folded {
    id = "moments", title = "Marked moments", open = h.seeds_failed == 0 and never > 0,
    note = never > 0 and ("%d of %d never happened, so they were not tested"):format(never, #names)
      or hunt.all_moments_text(#names),
    chart.bars(list.map(names, function(name)
      local runs = h.moments[name]
      local count = runs > 0 and text.plural(runs, "run") or "never"
      return { name = html.value(name), value = runs, text = count, marked = runs == 0 }
    end), h.seeds_run),
  }
end

function hunt.write(h)
  local causes, seeds = properties.causes(h), text.plural(h.seeds_run, "seed")
  local title = causes[1] and not causes[2] and causes[1].title and text.capital(causes[1].title)
  local failed = ("%s of %s failed"):format(text.count(h.seeds_failed), seeds)
  failed = causes[2] and ("%s, with %d causes"):format(failed, #causes) or title and title .. ": " .. failed or failed
  local passed = h.seeds_run == 0 and "No seed was run"
    or h.seeds_known > 0 and ("No new failure in %s, but %d with known causes"):format(seeds, h.seeds_known)
    or h.seeds_unknown == 0 and "No failure in " .. seeds
    or ("No failure, but no verdict for %d of %s"):format(h.seeds_unknown, seeds)
  local checks, faults = table_sections(h)
  local trend = trend_section(h)
  return page.render {
    kind = "hunt",
    about = { text.scenario(h.scenario), h.mutant or h.target,
      h.interrupted and "interrupted" or ("%.1f s"):format(h.wall_seconds) },
    verdict = h.verdict,
    headline = causes[1] and failed or passed, title = title,
    lead = h.why_unknown ~= "" and text.capital(h.why_unknown) .. ".",
    command = h.command,
    h.verdict == "valid" and trend, -- the next question after a green hunt
    checks,
    known_section(h),
    h.untested[1] and page.section { class = "unknown", title = "Not tested", list.map(h.untested, html.p) },
    h.notes[1] and page.section { class = "unknown", title = "Notes", list.map(list.pluck(h.notes, "line"), html.p) },
    tests_section(h),
    h.verdict ~= "valid" and trend,
    faults,
    h.coverage and coverage_section(h.coverage),
    moments_section(h),
  }
end

return hunt
