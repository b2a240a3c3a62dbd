-- The index of a run database: the latest job, then trends, then the other results.
--
-- Its rows are as in `harrow runs --json` and in the journal of results. The rows that one command has written to the
-- journal have the same `job`, which begins with the time of writing. A row of a hunt or a test also has the keys of
-- `properties-json` and `seeds_failed`, and its `why` has the remaining lines. In a row of an earlier release, `why`
-- has the first failure instead.
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local baseline = require "reports.table.baseline"
local margins = require "reports.table.margins"
local properties = require "reports.properties"
local text = require "reports.text"

local TREND_POINTS_MAX = 100
local SENTENCE_BYTES_MAX = 1000
local TIME_BYTES = #"2026-01-31T12:00:00Z"
local TRENDS = { { "latency_p50", "latency p50, ms" }, { "latency_p99", "latency p99, ms" },
  { "availability", "availability, %" } }
local COLUMNS = { { "", class = "t" }, "scenario", "target", { "what", class = "t" }, { "started", class = "t" },
  { "took", class = "r" } }

local index = {}

local function has_failed(row) return row.verdict == "invalid" or row.state == "failed" end
local function is_valid(row) return row.verdict == "valid" end

-- It is empty if the scenario did not load.
local function setup_of(row)
  return row.target and ("%s, %s%s"):format(row.target, row.world, row.settings or "") or ""
end

local function href(folder, path)
  local file = io.open(folder .. "/" .. path)
  return file and file:close() and "./" .. path
end

local function link(folder, path, label)
  return href(folder, path) and html.a { href = "./" .. path, label }
end

local function report_link(folder, run, label)
  return run and run ~= "" and link(folder, run .. "/report.html", label)
end

-- Messages put names between backticks.
local function sentence(line)
  if #line > SENTENCE_BYTES_MAX then return html.clip(line, SENTENCE_BYTES_MAX) end
  local parts = {}
  for plain, name in line:gmatch "([^`]*)`([^`]*)`" do table.insert(parts, { plain, html.code(name) }) end
  return { parts, (line:gsub("[^`]*`[^`]*`", "")) }
end

local function seeds_text(row)
  local seeds = text.plural(row.seeds or 0, "seed")
  return (row.seeds_failed or 0) > 0 and ("%s of %s"):format(text.count(row.seeds_failed), seeds) or seeds
end

-- Names the causes of a row, each with a link to its run.
local function causes_line(folder, row)
  local causes = list.map(properties.causes(row), function(cause, i)
    local title = html.value(cause.title and text.capital(cause.title) or cause.name)
    return { i > 1 and ", ", report_link(folder, cause.run, title) or title,
      cause.title and { " (", cause.check, ")" } }
  end)
  return causes[1] and { (row.seeds_failed or 0) > 0 and seeds_text(row) .. " failed: ", causes }
end

local function results_table(folder, rows)
  return page.table(COLUMNS, list.map(rows, function(row)
    local shrunk, causes = report_link(folder, row.shrunk, "shrunk"), causes_line(folder, row)
    local why = { causes and { html.br {}, html.small(causes) } }
    for line in ((row.kind == "test" or not is_valid(row)) and row.why or ""):gmatch "[^\n]+" do
      local command = line:match "^  (.*)" -- commands and paths are indented
      table.insert(why, { html.br {}, html.small(command and html.code(command) or sentence(line)) })
    end
    if row.changes and row.changes.verdict ~= "valid" then
      table.insert(why, 1, { html.br {}, html.small(baseline.title(row.changes) or baseline.headline(row.changes)) })
    end
    local name = text.scenario(row.file, not row.kind)
    return {
      page.chip(has_failed(row) and "invalid" or row.verdict or "unknown", row.verdict or row.state),
      { report_link(folder, row.run, name) or name, shrunk and { ", ", shrunk }, why },
      setup_of(row),
      row.kind and row.kind .. ", " .. text.plural(row.seeds or 0, "seed") or ("run, seed %d"):format(row.seed or 0),
      (row.started_at or ""):gsub("T(.*)Z", " %1 UTC"),
      ("%.1f s"):format(row.wall_seconds or 0),
    }
  end))
end

-- The line starts from zero, so that noise looks small. `values` has the latest first.
local function trend(label, values)
  local least, _, most = list.spread(values)
  local points = list.map(values, function(value, i)
    return ("%.1f,%.1f"):format(100 - 100 * (i - 1) / (#values - 1), 29 - 26 * value / math.max(most, 1e-9))
  end)
  local line = html.polyline { class = "curve", points = table.concat(points, " ") }
  return html.p {
    html.span(label),
    html.svg { class = "trend", viewBox = "0 0 100 30", preserveAspectRatio = "none", line },
    html.span { html.b(text.figure(values[1])), " ", html.small { text.figure(least), "–", text.figure(most) } },
  }
end

local function trends(rows)
  local measured = list.filter(rows, function(row) return is_valid(row) and next(row.figures or {}) end)
  local groups = list.groups(measured, function(row) return row.file .. "\0" .. setup_of(row) end)
  local cards = list.map(groups, function(group)
    local lines = list.map(TRENDS, function(figure)
      local values = list.slice(list.pluck(list.pluck(group, "figures"), figure[1]), 1, TREND_POINTS_MAX)
      return values[2] and trend(figure[2], values)
    end)
    local title = html.h3 { group[1].file, " ", html.small(setup_of(group[1])) }
    return lines[1] and html.div { title, html.div { class = "bars", lines } }
  end)
  return cards[1] and page.section {
    title = "Trends", note = "of valid results, from old to new; the latest value and the range",
    html.div { class = "cards", cards },
  }
end

-- Of the same second, a row of the journal counts as later than a run, which that job may have stored.
local function latest_first(rows)
  for number, row in ipairs(rows) do
    local time = (row.job or row.started_at or ""):sub(1, TIME_BYTES)
    row.order = ("%s %d %010d"):format(time, row.kind and 1 or 0, number)
  end
  table.sort(rows, function(a, b) return a.order > b.order end)
  return rows
end

local function headline_of(job)
  local failed, unknown = #list.filter(job, has_failed), #job - #list.filter(job, is_valid)
  local verdict = failed > 0 and "invalid" or unknown > 0 and "unknown" or "valid"
  local subject = "The latest " .. (job[1].kind or "run")
  if not job[2] and (job[1].seeds_failed or 0) > 0 then
    return verdict, ("%s failed in %s"):format(subject, seeds_text(job[1]))
  elseif not job[2] then
    return verdict, subject .. ({ valid = " passed", invalid = " failed", unknown = " has no verdict" })[verdict]
  elseif verdict == "valid" then
    return verdict, ("%s passed all %d scenarios"):format(subject, #job)
  end
  return verdict, ("%s: %d failed, %d unknown, %d valid"):format(subject, failed, unknown - failed, #job - unknown)
end

-- The table of a test that has passed is folded, unless the job has no other.
local function table_section(folder, row, is_alone)
  local view = { table = page.table, command = page.command, seeds = row.seeds }
  function view.href(run) return href(folder, run .. "/report.html") end
  local checks, faults = properties.checks_html(row, view), properties.faults_html(row, view)
  local section = (is_valid(row) and not is_alone) and page.folded or page.section
  return checks and section {
    class = not is_valid(row) and row.verdict, title = text.scenario(row.file),
    note = ("%s; %s%s"):format(setup_of(row), seeds_text(row), (row.seeds_failed or 0) > 0 and " failed" or ""),
    html.div { class = "stacked properties", checks }, faults and html.div { class = "faults", faults },
  }
end

local function changes_section(row)
  local c = row.changes
  return c and (c.rows[1] or c.verdict ~= "valid") and page.section {
    title = baseline.headline(c), baseline.html(c), c.command and page.command("A typical run", c.command),
  }
end

local function folded_results(folder, title, rows)
  return rows[1]
    and page.folded { class = "stacked", title = title, note = #rows, page.filter(), results_table(folder, rows) }
end

function index.write(store)
  local rows = latest_first(list.filter(store.results, function(row) return type(row) == "table" and row.file end))
  local p = { kind = "index", about = { store.folder }, headline = "There are no results yet",
    styles = { "reports/table/show.css" } }
  if not rows[1] then return page.render(p) end
  local function is_latest(row) return row == rows[1] or row.job and row.job == rows[1].job end
  local job = list.sorted(list.filter(rows, is_latest), function(row)
    return has_failed(row) and 1 or is_valid(row) and 3 or 2
  end)
  local others = list.filter(rows, function(row) return not is_latest(row) end)
  local rest = list.filter(others, function(row) return not has_failed(row) end)
  p.verdict, p.headline = headline_of(job)
  p.lead = job[1].kind == "hunt" and link(store.folder, "hunt.html", "The page of this hunt")
  p[1] = page.section { id = "latest", class = "stacked", results_table(store.folder, job) }
  local limited, regression = list.pluck(job, "margins"), job[1].changes and baseline.title(job[1].changes)
  if regression and not job[2] then p.headline, p.lead = regression, baseline.headline(job[1].changes) .. "." end
  p[2] = { list.map(job, changes_section),
    list.map(job, function(row) return table_section(store.folder, row, not job[2]) end) }
  p[3] = limited[1] and page.section { id = "limits", title = "Limits", margins.html(limited) }
  p[4] = trends(rows)
  p[5] = folded_results(store.folder, "Other failures", list.filter(others, has_failed))
  p[6] = folded_results(store.folder, "Other results", rest)
  return page.render(p)
end

return index
