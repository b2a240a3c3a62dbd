-- The page of a run, and that of a checked history. The sections come in the order in which a person asks: did it hold,
-- what broke, when, under which faults, and only then everything else.
local html = require "reports.html"
local latency = require "reports.latency"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"
local common = require "reports.run.common"
local details = require "reports.run.details"
local elements = require "reports.run.elements"
local explanation = require "reports.run.explanation"
local failure = require "reports.run.failure"
local lanes = require "reports.run.lanes"
local promise = require "reports.run.promises"
local requests = require "reports.run.requests"
local story = require "reports.run.story"
local timeline = require "reports.run.timeline"

local CHECKS_MAX, DETAIL_BYTES_MAX = 200, 2000
local DETAILS = { "faults", "changes", "latency", "losses", "findings", "late", "links", "run", "files" }
local LEASE_RESULTS = { -- explain the bare numbers that operations on leases return; by their count
  grant = { "TTL %d ms", "TTL %d ms, keys: %d" }, keepalive = { "TTL %d ms" }, read = { "keys: %d" },
}

local run_page = {}

local function files(suffix, names)
  return list.map(names, function(name) return "reports/run/" .. name .. suffix end)
end

local function detail(reason) return html.clip(reason, DETAIL_BYTES_MAX) end

local function failure_lead(check)
  local sentence, anomaly = failure.sentence(check)
  local expected = check.verdict == "invalid" and not check.outage and promise(check)
  local remark = anomaly and { "In technical terms: ", detail(anomaly) } or expected and { "Expected: ", expected }
  return { detail(sentence), remark and { ". ", html.small(remark) } }
end

local function prepare(data)
  for _, check in ipairs(data.checks) do
    check.ops = elements.annotate(check)
    for _, op in ipairs(check.model == "leases" and check.ops or {}) do
      local words = op.key and (LEASE_RESULTS[op.f] or {})[#op.numbers]
      if words then op.text = ("%s %s → " .. words):format(op.f, op.key, table.unpack(op.numbers)) end
    end
  end
  data.culprit = data.checks[data.culprit]
  requests.prepare(data, data.culprit)
  data.cluster = lanes.cluster(data)
  data.late, data.late_bands, data.windows_count = lanes.late(data)
  explanation.prepare(data)
end

local function voters_range(data)
  local fewest, most = math.huge, 0
  for _, sample in ipairs(common.samples(data, "members")) do
    local voters = 0
    for place = 0, 31 do voters = voters + ((sample.value.voter or 0) >> place & 1) end
    fewest, most = math.min(fewest, voters), math.max(most, voters)
  end
  return fewest < most and ("at first; %d to %d voters"):format(fewest, most)
end

local function key_figures(data)
  local all, run, left_out = data.latency.groups[1], data.run, data.faults_recorded - #data.faults
  return {
    { "nodes", data.nodes, voters_range(data) },
    { "duration", common.duration(run.seconds > 0 and run.seconds or data.duration),
      not run.real_time and "simulated" },
    { "operations", text.count(data.ops_count - data.outcomes.extra), { text.count(data.outcomes.ok), " ok" } },
    { "faults", text.count(#data.faults), left_out > 0 and { "(", text.count(left_out), " left out)" } },
    { "median latency", latency.with_caveats(all, "p50") },
    { "p99 latency", latency.with_caveats(all, "p99") },
  }
end

local function headline(verdict, culprit, passed)
  if verdict == "valid" then return passed end
  if verdict == "unknown" and culprit and culprit.not_exercised then
    return { "Nothing failed, but the check “", html.value(culprit.name), "” was not exercised" }
  end
  if verdict == "unknown" then return "There is not enough evidence for a verdict" end
  return culprit and html.value(failure.headline(culprit)) or "A check failed"
end

local function checks(data)
  local columns = { { "verdict", class = "t" }, { "check", class = "k" }, "detail" }
  return page.section {
    id = "checks", title = "Checks", note = data.run.verdict == "valid" and data.run.doc and detail(data.run.detail),
    #data.checks == 0 and html.p "No check was run, so there is no verdict." or
      common.table(columns, data.checks, CHECKS_MAX, "check", function(check)
        return { page.chip(check.verdict), html.value(check.name), detail(check.detail) }
      end),
  }
end

-- What a reader must know before trusting the figures.
local function warnings(data)
  local notes = list.filter(data.notes, function(note) return type(note) == "string" end)
  local worthless = data.latency.worthless
  if worthless and #notes == 0 then -- it is among the notes, but runs of 0.2.0 and earlier have none
    table.insert(notes, "the latencies of this run are worthless: " .. worthless)
  end
  return #notes > 0 and page.section { id = "warnings", class = "unknown",
    list.map(notes, function(note) return html.p { html.b "Note: ", note } end) }
end

function run_page.of_run(data)
  prepare(data)
  local run, culprit = data.run, data.culprit
  local verdict = (run.verdict == "valid" or run.verdict == "invalid") and run.verdict or "unknown"
  local is_broken = culprit and culprit.verdict == "invalid"
  local reason = run.detail or culprit and culprit.name .. ": " .. culprit.detail
  return page.render {
    kind = "run", verdict = verdict, about = { run.scenario or "unnamed scenario", run.target or "no target", run.id },
    headline = headline(verdict, culprit, "Every check passed"), title = is_broken and story.title(culprit),
    lead = is_broken and failure_lead(culprit) or
      detail(verdict == "valid" and (run.doc or reason or "") or reason or "No reason was recorded."),
    facts = is_broken and failure.facts(data) or key_figures(data),
    command = run.command, command_label = run.real_time and "Replay (in real time, so it will differ)",
    styles = { "reports/table/show.css", table.unpack(files(".css", { "scene", "run" })) },
    scripts = files(".js", { "pen", "scene", "data", "view", "lanes", "plots", "lists", "start" }),
    data.is_span and { timeline.section(data), timeline.lists(data) } or {
      not is_broken and warnings(data), failure.sections(data), is_broken and warnings(data),
      is_broken and not run.real_time and explanation.section(data),
      timeline.section(data), checks(data), timeline.lists(data),
      list.map(DETAILS, function(name) return details[name](data, is_broken and key_figures(data) or {}) end),
    },
  }
end

function run_page.of_history(data)
  prepare(data)
  local check = data.checks[1]
  return page.render {
    kind = "check", verdict = check.verdict,
    about = { data.name, check.name, text.plural(data.ops_count, "operation") },
    headline = headline(check.verdict, check,
      { "The promise holds: ", html.value(promise(check) or ("the check “%s”"):format(check.name)) }),
    title = check.verdict == "invalid" and story.title(check),
    lead = failure_lead(check), facts = #check.ops > 0 and failure.facts(data) or nil,
    styles = files(".css", { "scene" }), scripts = files(".js", { "pen", "scene" }),
    (#check.ops > 0 or check.explanation) and failure.sections(data),
  }
end

return run_page
