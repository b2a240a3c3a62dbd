-- Prints the JSON of commands as text. A brief printer gets a summary that fits one screen.
local discoveries = require "reports.discoveries"
local hunt_report = require "reports.hunt"
local list = require "reports.list"
local properties = require "reports.properties"
local text = require "reports.text"

local results = {}

-- The shipped scenarios, by what they are for.
local SCENARIO_GROUPS = {
  { "Start here", "calm leader-kill leader-isolation power-loss packet-storm swarm lua-workload lua-check" },
  { "Faults", [[bridge clock-skew disk-stall hot-key leader-restart majority-split one-way-cut races recovery-race
    restart-in-election slow-follower snapshot-storm twins]] },
  { "Old leaders", "deposed-leader failover-reads figure-eight lagging-leader lease-reads lost-writes stale-reads" },
  { "Operating", [[backup-restore churn interrupted-change reconcile replace-node resize
    rolling-restart rolling-upgrade slow-region]] },
  { "Speed", "costly-updates geo-3 geo-5 overload region-loss saturation" },
  { "Transactions", "bank fresh-keys geo-bank isolation list-append" },
  { "Coordination", [[config-rollout event-log fenced-lock heartbeats leader-election leases lock-service orchestrator
    service-discovery singleton-job stalled-leader work-queue]] },
  { "Revisions", [[crash-in-compaction defragment-in-catch-up list-and-watch old-revisions revisions watch
    watch-after-cut watch-ahead]] },
  { "Gossip", "hash-ring membership" },
  { "Node programs", [[broadcast echo g-counter g-set kafka lin-kv pn-counter txn-list-append txn-rw-register
    unique-ids]] },
}

-- Scenarios that test nearly the same as a listed one. They get a row of their own only with --verbose.
local VARIANTS = {
  ["leader-kill"] = "leader-crash-recovery", ["rolling-restart"] = "careful-restart", ["replace-node"] = "dead-node",
  ["slow-follower"] = "slow-replica",
}

-- The models, by what a user wants to check. The usual choice comes first in each group.
local MODEL_GROUPS = {
  { "Registers", "register cas-register kv sessions" },
  { "Transactions", "list-append rw-register multi-register bank" },
  { "Single anomalies", "long-fork write-skew monotonic sequential-writes causal-reverse" },
  { "Counters and lists", "counter g-counter pn-counter append list" },
  { "Sets", "set-full set linearizable-set g-set broadcast stable-latency" },
  { "Queues", "queue fifo fifo-at-least-once total-queue tasks priority-queue stack" },
  { "Locks", "mutex owned-mutex reentrant-mutex semaphore fenced-lock fencing fenced-mutex reentrant-fenced-mutex" },
  { "Leases", "leases kept-alive" },
  { "Watches and logs", "watch watchers revisions old-reads log" },
  { "Replies", "unique-ids echo" },
}
local COMMON_CONSISTENCIES = [[strict-serializable serializable snapshot-isolation repeatable-read read-committed
  read-uncommitted sequential causal]]

local function names(items) return table.concat(list.pluck(items, "name"), " ") end

-- Returns the items that the words name, in the order of the words.
local function named(items, words)
  local found = {}
  for name in words:gmatch("%S+") do
    found[#found + 1] = list.find(items, function(item) return item.name == name end)
  end
  return found
end

local function print_scenario(out, s, scenarios)
  local variant = VARIANTS[s.name]
  local remark = variant and not out.verbose and " (variant: " .. variant .. ")" or ""
  out:line("  %-22s %-7s %3.0f s  %s%s", s.name, text.plural(s.nodes, "node"), s.time, s.doc, remark)
  if variant and out.verbose then print_scenario(out, named(scenarios, variant)[1], scenarios) end
end

function results.scenarios(out, scenarios)
  for _, group in ipairs(SCENARIO_GROUPS) do
    local members = named(scenarios, group[2])
    if out.brief then
      out:describe(group[1], names(members), 14)
    else
      out:line("%s", group[1])
      for _, scenario in ipairs(members) do print_scenario(out, scenario, scenarios) end
    end
  end
  out:line("`harrow scenarios NAME` prints one%s.", out.brief and ", and --verbose says what each does" or "")
end

local function print_settings(out, settings)
  local words = list.map(settings, function(s) return (":%s=%s"):format(s.name, table.concat(s.values, "|")) end)
  if #words > 0 then out:describe("", table.concat(words, " "), 15) end
  for _, setting in ipairs(settings) do
    if setting.doc then out:describe("", setting.name .. ": " .. setting.doc, 15) end
  end
end

function results.targets(out, targets)
  local has_settings = out.verbose or #targets == 1
  for _, target in ipairs(targets) do
    if out.brief and not has_settings then
      local line = ("%-14s %s%s"):format(target.name, target.missing and "(not installed) " or "", target.doc)
      out:line("%s", #line > out.columns and line:sub(1, out.columns - 3):gsub(" %S*$", " ...") or line)
    else
      out:line("%-14s %s%s", target.name, target.doc, target.missing and " (" .. target.missing .. ")" or "")
      if has_settings then print_settings(out, target.settings) end
    end
  end
  if not has_settings then out:line("`harrow targets NAME` describes one, with its settings.") end
end

function results.models(out, all)
  if out.brief then
    for _, group in ipairs(MODEL_GROUPS) do out:describe(group[1], names(named(all.models, group[2])), 20) end
    local common = named(all.consistencies, COMMON_CONSISTENCIES)
    out:line()
    out:describe("--consistency", ("%s, and %d more"):format(names(common), #all.consistencies - #common), 20)
    return out:line("`harrow models NAME` describes a model, and --verbose all of them.")
  end
  for _, group in ipairs(MODEL_GROUPS) do
    out:line("%s", group[1])
    for _, m in ipairs(named(all.models, group[2])) do
      out:line("  %-22s %s: %s%s", m.name, m.doc, m.operations, m.also == "" and "" or " (also: " .. m.also .. ")")
    end
  end
  out:line("\nConsistency models for list-append and rw-register (--consistency):")
  for _, consistency in ipairs(all.consistencies) do out:line("  %-34s %s", consistency.name, consistency.doc) end
  out:line("\n`harrow models NAME` shows the options of a model, and a history that it accepts.")
end

function results.moments(out, moments)
  for _, moment in ipairs(moments) do out:line("%s", moment) end
end

function results.mutants(out, mutants)
  local row = "%-34s %-4s %-18s %-8s %s"
  out:line(row, "id", "no.", "scenario", "clients", "what it does")
  for _, m in ipairs(mutants) do
    out:line(row, m.id, m.catalogue_id, m.scenario or "-", m.client_visible and "visible" or "-", m.doc)
  end
end

function results.mutants_by_prefix(out, mutants)
  local groups = {}
  for _, mutant in ipairs(mutants) do
    local prefix = mutant.id:match("[^/]*")
    groups[prefix] = groups[prefix] or {}
    table.insert(groups[prefix], mutant.id)
  end
  for _, prefix in ipairs(list.keys(groups)) do
    out:line("%-11s %s, such as %s", prefix, text.plural(#groups[prefix], "planted bug"), groups[prefix][1])
  end
  out:line("`harrow mutants raft` describes those of raft, and --verbose all of them.")
end

function results.mutants_in_markdown(out, mutants)
  out:line("| row | mutant | what it does | source |\n|---|---|---|---|")
  for _, m in ipairs(mutants) do out:line("| %s | `%s` | %s | %s |", m.catalogue_id, m.id, m.doc, m.source) end
end

function results.runs(out, runs)
  local run_width, target_width = 0, #"target"
  for _, r in ipairs(runs) do
    run_width, target_width = math.max(run_width, #r.run), math.max(target_width, #r.target)
  end
  local function padded(cell, width) return cell .. (" "):rep(width - #cell) end
  local function row(run, outcome, target, seed, ...)
    local figures = out.brief and "" or (" %7s %6s  %-16.16s %9s %9s"):format(...)
    local line = ("%s %-11s %s %10s%s"):format(padded(run, run_width), outcome, padded(target, target_width), seed,
      figures)
    out:line("%s  %s", line, select(-1, ...))
  end
  row("run", "outcome", "target", "seed", "ops ok", "faults", "started (UTC)", "took", "size", "settings")
  out:each(runs, 20, function(r)
    row(r.run, r.outcome, r.target, r.seed, r.ops.ok, r.faults, r.started_at, ("%.1f s"):format(r.wall_seconds),
      ("%.1f MB"):format(r.bytes / 1e6), r.world .. r.settings)
  end)
end

-- The brief form describes only what does not work.
function results.doctor(out, features)
  local working = {}
  for _, f in ipairs(features) do
    if f.what == "host" then out:line() end
    if out.brief and not f.fix and f.what ~= "host" and f.what ~= "build" then
      local version = f.program and f.program.version
      if not f.host then working[#working + 1] = f.what .. (version and "-" .. version:match("^[%w.]+") or "") end
    elseif out.brief then
      out:describe(("%-14s %s"):format(f.what, f.state), f.fix or f.detail, 24)
    else
      out:line("%-14s %-8s %s", f.what, f.state, f.detail)
      if f.fix then out:line("%23s -> %s", "", f.fix) end
    end
  end
  if out.brief then out:describe("works here", table.concat(working, " ") .. "; --verbose describes them", 15) end
end

local function print_known_causes(out, hunt)
  if next(hunt.known) then out:line("known causes, which do not fail the hunt:") end
  for _, known in ipairs(properties.named(hunt.known)) do
    out:line("  %s: %s", known.name, hunt_report.known_text(known))
    for _, cause in ipairs(properties.causes(known)) do out:line("    cause: %s", cause.id or cause.name) end
    if known.common then
      out:line("    %s", properties.common_text(known.common))
      out:line("    to avoid it: %s", known.common.avoid)
    end
  end
end

local function print_moments(out, moments)
  local all = list.keys(moments)
  local missed = list.filter(all, function(moment) return moments[moment] == 0 end)
  if #missed > 0 then
    out:line("never happened, so not tested:")
    out:each(missed, 4, function(moment) out:line("  %s", moment) end)
  elseif #all > 0 then
    out:line("moments  %s", hunt_report.all_moments_text(#all))
  end
end

local function print_tables(out, result, checks, faults, margin)
  if checks[1] then out:line() end
  properties.print_checks(out, result, checks, margin)
  if faults[1] then out:line() end
  properties.print_faults(out, faults, margin)
  if checks[1] or faults[1] then out:line() end
end

local function with_causes(checks) return list.filter(checks, function(row) return row.causes[1] end) end

function results.hunt(out, hunt)
  print_tables(out, hunt, properties.checks(hunt), properties.faults(hunt), "")
  print_known_causes(out, hunt)
  print_moments(out, hunt.moments)
  local trend = discoveries.text(hunt)
  if trend then out:line("trend    %s", trend) end
end

-- For a quiet hunt, and for one that has ended at a failure. The result of that run follows.
function results.hunt_problems(out, hunt)
  local is_told_below = out.brief and hunt.seeds_failed == 1 and #hunt.failures[1].causes == 1
  if not is_told_below then properties.print_checks(out, hunt, with_causes(properties.checks(hunt)), "") end
  print_known_causes(out, hunt)
end

function results.test(out, test) print_tables(out, test, properties.checks(test), properties.faults(test), "    ") end

-- For a test among others that has not passed. Its checks may all have held, as when it is slower than its baseline.
function results.test_problems(out, test)
  local idle = list.filter(properties.faults(test), function(row) return row.remark and test.verdict == "unknown" end)
  local checks = properties.checks(test)
  if list.pluck(checks, "has_problem")[1] then properties.print_checks(out, test, checks, "    ") end
  properties.print_faults(out, idle, "    ")
end

return results
