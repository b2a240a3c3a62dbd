-- The page of a hunt, with its causes and its coverage, and the coverage as text. The data is that of `hunt --json`.
local chart = require "reports.chart"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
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
  if runs == 0 then return "too few runs to tell whether that still grows" end
  local trend = growth.growing and "still growing" or growth.recent_new > 0 and "hardly growing" or "no longer growing"
  return ("%s: the last %s added %d"):format(trend, runs == 1 and "run" or runs .. " runs", growth.recent_new)
end

local function reached_text(program)
  return ("%d of %d blocks (%d %%)"):format(program.reached, program.blocks,
    100 * program.reached // math.max(program.blocks, 1))
end

-- Returns what there is to say after the blocks that each program reached.
local function remarks(coverage)
  local logs, left_out = coverage.log_lines or {}, coverage.left_out or {}
  return list.present(list.flat {
    { coverage.programs[1] and growth_text(coverage.growth) },
    logs.stand_in and {
      "estimated from the logs, which cannot show what code never ran: "
        .. text.plural(logs.kinds, "distinct message"),
      logs.kinds > 0 and growth_text(logs.growth) or nil,
    } or {},
    coverage.notes,
    { left_out[1] and "not counted as the system's own: " .. table.concat(left_out, ", ") },
  })
end

function hunt.cause_text(group) return group.id and ("%s (%s)"):format(group.id, group.title) or group.name end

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

function hunt.common_text(common)
  return ("%d of %d such seeds have %s, but only %d of %s"):format(common.seeds_with, common.seeds,
    table.concat(common.any_of, " or "), common.other_seeds_with, text.plural(common.other_seeds, "other"))
end

function hunt.known_text(known)
  if known.count == 0 then return ('no seed had a cause with "%s"'):format(known.text) end
  local stuck = known.without_progress > 0
    and ("; %d also lacked progress, which may follow from it"):format(known.without_progress) or ""
  return ("%s, first seed %d%s"):format(text.plural(known.count, "seed"), known.seed, stuck)
end

-- Returns the members of an object, the largest `count` first. Each gets its key as its `name`.
local function by_count(groups)
  local all = list.map(list.keys(groups), function(name)
    groups[name].name = name
    return groups[name]
  end)
  return list.sorted(all, function(group) return -group.count end)
end

local function common_part(common)
  return common and { html.p { hunt.common_text(common), "." }, page.command("Avoid", common.avoid) }
end

local function bar_of(h, group)
  local name = group.id and { html.b(group.title), " ", html.value(group.id) } or html.b(html.value(group.name))
  return chart.bars({ { name = name, value = group.count, marked = true,
    text = text.plural(group.count, "seed") } }, h.seeds_run)
end

local function known_section(h)
  local all = by_count(h.known)
  return all[1] and page.section { title = "Known causes", note = "they do not fail the hunt",
    list.map(all, function(known)
      return html.div {
        class = "cause",
        bar_of(h, known),
        html.p { text.capital(hunt.known_text(known)), "." },
        list.map(by_count(known.causes), function(cause) return html.p { "Seed " .. cause.seed, ": ", cause.why } end),
        known.count > 0 and page.command("Replay", h.replays[known.name]),
        common_part(known.common),
      }
    end) }
end

local function groups_section(h, title, verdict, groups)
  return groups[1] and page.section { class = verdict, title = title, list.map(groups, function(group)
    local replay = h.replays[group.name]
    local is_first = h.report and group.seed == h.first_failure_seed
    local seed, why = "Seed " .. group.seed, group.why
    if why:find(group.name .. ": ", 1, true) == 1 then why = why:sub(#group.name + 3) end
    return html.div {
      class = "cause",
      bar_of(h, group),
      html.p { h.reports[group.run] and html.a { href = ("./%s/report.html"):format(group.run), seed } or seed, ": ",
        why },
      replay and page.command("Replay", replay),
      is_first and h.shrunk and page.command("Shrunk", h.shrunk),
      common_part(group.common),
    }
  end) }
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
    id = "moments", title = "Marked moments", open = h.seeds_failed == 0,
    note = never > 0 and ("%d of %d never happened, so they were not tested"):format(never, #names)
      or "all were seen; they say nothing about other code",
    chart.bars(list.map(names, function(name)
      local runs = h.moments[name]
      local count = runs > 0 and text.plural(runs, "run") or "never"
      return { name = html.value(name), value = runs, text = count, marked = runs == 0 }
    end), h.seeds_run),
  }
end

function hunt.write(h)
  local causes, seeds = by_count(h.causes), text.plural(h.seeds_run, "seed")
  local title = causes[1] and causes[1].title
  local failed = ("%s%d of %s failed, with %s"):format(title and title .. (causes[2] and " and more: " or ": ") or "",
    h.seeds_failed, seeds, text.plural(#causes, "cause"))
  local passed = h.seeds_run == 0 and "No seed was run"
    or h.seeds_known > 0 and ("No new failure in %s, but %d with known causes"):format(seeds, h.seeds_known)
    or h.seeds_unknown == 0 and "No failure in " .. seeds
    or ("No failure, but no verdict for %d of %s"):format(h.seeds_unknown, seeds)
  return page.render {
    kind = "hunt",
    about = { text.scenario(h.scenario), h.mutant or h.target,
      h.interrupted and "interrupted" or ("%.1f s"):format(h.wall_seconds) },
    verdict = h.verdict,
    headline = causes[1] and failed or passed, title = title,
    lead = h.why_unknown ~= "" and text.capital(h.why_unknown) .. ".",
    command = h.command,
    groups_section(h, "Causes", "invalid", causes),
    known_section(h),
    h.notes[1] and page.section { class = "unknown", title = "Notes", list.map(list.pluck(h.notes, "line"), html.p) },
    (h.failed_tests or "") ~= "" and page.section { title = "Tests that failed", html.pre(h.failed_tests) },
    h.untested[1] and page.section { class = "unknown", title = "Not tested", list.map(h.untested, html.p) },
    groups_section(h, "Undecided seeds", "unknown", by_count(h.undecided_reasons)),
    groups_section(h, "Seeds that did not exercise a check or a fault", "unknown", by_count(h.not_exercised_reasons)),
    h.coverage and coverage_section(h.coverage),
    moments_section(h),
  }
end

return hunt
