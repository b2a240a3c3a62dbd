-- When and how a run went wrong, for the page and for the terminal; `x` is the content of explanation.json.
--
-- Of a bundled protocol, it shows the steps that led to the failure. Of a third-party system, it shows how the failing
-- run differs from similar ones: the faults that it needs, and the log lines that the passing runs lack. Of an outage,
-- it shows the faults that it needs, and the messages of the wait instead of steps. Of a missed limit on many
-- requests, it shows only the faults that it needs.
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"
local common = require "reports.run.common"

local FINDINGS_MAX, LINKS_MAX, LINE_BYTES_MAX, NODES_MAX, LANE_WIDTH = 3, 4, 400, 32, 64
local BRIEF_STEP_LINES, BRIEF_LINES_MAX, BRIEF_LINE_BYTES = 18, 3, 160
local LINES_TITLE = "Log lines that the passing runs lack, or mostly lack"
local STATES_TITLE = "What the nodes reported before it: each new role or term, and their last two states"
local ANSWERS = {
  { "yes", "if the fault made no difference, or a third of the runs failed without it, this answer would come at " ..
    "most once in 50 times" },
  { "probably", "the runs did not suffice for yes. If the fault made no difference, or a third of the runs failed " ..
    "without it, this answer would come at most once in 5 times" },
  { "no", "a run without this one fault failed, too" },
  { "unknown", "the runs did not suffice, because too few failed with it, or passed without it" },
}
local TOO_FEW_RUNS = "An earlier release gave these answers, from too few runs to rely on yes or probably."

local explanation = {}

local function is_positive(count) return (count or 0) > 0 end

local function share(t) return t and is_positive(t.runs) and ("%d of %d"):format(t.failed, t.runs) or "-" end

local function evidence(experiment, it)
  return ("%s runs fail without %s, and %s with %s"):format(share(experiment.without), it, share(experiment.with), it)
end

local function period(fault)
  return fault["end"] and ("%.2f to %.2f s"):format(fault.time, fault["end"]) or ("from %.2f s"):format(fault.time)
end

local function count_needed(c, answer) return #list.filter(c.faults, function(f) return f.needed == answer end) end

local function needed_faults(c)
  return list.filter(c.faults, function(fault) return fault.needed == "yes" or fault.needed == "probably" end)
end

local function need(fault)
  local what = fault.phrase and ("%s, %s"):format(fault.phrase, period(fault)) or
    ("this fault, %s: %s"):format(period(fault), fault.text)
  return ("The failure %sneeds %s."):format(fault.needed == "yes" and "" or "probably ", what)
end

local function together(c)
  local t, spare = c.together, count_needed(c, "no")
  if not t then return nil end
  if t.needed == "no" then return ("The run still fails if %d faults are left out together."):format(spare) end
  if t.needed == "unknown" then
    return needed_faults(c)[1] and "It may need more faults. Run `harrow shrink last`." or
      "No cause found yet. Run `harrow shrink last`."
  end
  return ("The failure %sneeds at least one of %d faults, but no particular one: %s."):format(
    t.needed == "yes" and "" or "probably ", spare, evidence(t, "them"))
end

local function runs(c)
  local s = ("harrow made %s of %.1f s, without some faults or with other timing: %d failed, %d passed."):format(
    text.plural(c.failing + c.passing, "similar run"), c["until"], c.failing, c.passing)
  if is_positive(c.other_seeds) then
    s = s .. (" It also left faults out of %s with other seeds."):format(text.plural(c.other_seeds, "run"))
  end
  if is_positive(c.not_counted) then
    s = s .. (" Not counted: %d that did not finish, had another result, or repeated a run."):format(c.not_counted)
  end
  if is_positive(c.later_faults) then
    s = s .. (" %s began after the failure."):format(text.plural(c.later_faults, "more fault"))
  end
  return s .. (c.stopped_early and " It stopped early; a longer --for may decide more." or "")
end

local function legend(c)
  if not c.other_seeds then return TOO_FEW_RUNS end
  return table.concat(list.map(ANSWERS, function(answer)
    return count_needed(c, answer[1]) > 0 and ("%s: %s."):format(table.unpack(answer))
  end), "\n")
end

-- If the states explain the failure, nobody misses the log lines.
local function has_lines_note(x) return x.lines and (x.lines[1] or not x.states) end

local function lines_note(x)
  if x.contrast.passing == 0 then return "No similar run passed, so there are no logs to compare." end
  if #(x.lines or {}) == 0 then return "No log line sets this run apart from the passing ones." end
  return "Lines are compared without their numbers and ids. They are hints, and may be mere effects." ..
    (is_positive(x.lines_left_out) and
      (" %s left out."):format(text.plural(x.lines_left_out, "weaker line is", "weaker lines are")) or "")
end

-- Returns where a line came from, in how many passing and failing runs it is, and how often it repeats.
local function line_facts(c, line)
  return common.node(line.node) .. ((line.program or "") ~= "" and "/" .. line.program or ""),
    ("%d of %d"):format(line.passing, c.passing), ("%d of %d"):format(line.failing, c.failing),
    is_positive(line.repeats) and (" (and %d more like it)"):format(line.repeats) or ""
end

local function late_packets(late)
  if not late or #(late.links or {}) == 0 then return nil end
  local links = list.map(list.slice(late.links, 1, LINKS_MAX), function(link)
    return (" %s got %d that %s had sent from %.2f to %.2f s, up to %.2f s earlier."):format(common.node(link.to),
      link.packets, common.node(link.from), link.first_sent, link.last_sent, link.delay)
  end)
  local all = #late.links > LINKS_MAX and (" In all, %d links had some."):format(#late.links) or ""
  return ("From %.2f s until an offending operation ended at %.2f s, packets arrived late.%s%s"):format(late.time,
    late["end"], table.concat(links), all)
end

-- Sums up the contrast in a list of sentences. `rest` says where the faults are listed that it leaves out.
local function findings_of(x, rest)
  local c = x.contrast or {}
  local needed = needed_faults(c)
  local texts = list.map(common.last(needed, FINDINGS_MAX), function(fault)
    return need(fault) .. (" %s."):format(evidence(fault, "it"))
  end)
  if #needed > FINDINGS_MAX then
    local more = text.plural(#needed - FINDINGS_MAX, "earlier fault")
    table.insert(texts, ("It also needs %s; see %s."):format(more, rest))
  end
  texts[#texts + 1] = together(c)
  texts[#texts + 1] = late_packets(x.late_packets)
  return texts
end

function explanation.findings(x) return findings_of(x, "the table below") end

local function summary(x)
  if x.statistical then return "This limit applies to many requests together, so no single step broke it." end
  local visible = ("became visible at %.3f s."):format(x.visible or 0)
  if not x.certain then return "The failure " .. visible end
  if x.certain == 0 then
    return ("The failure does not depend on chance: all %d other seeds failed, too. It %s"):format(x.seeds, visible)
  end
  local likely, certain = ("%.3f s"):format(x.likely or 0), ("%.3f s"):format(x.certain)
  if likely == certain then return ("From %s, the failure was certain. It %s"):format(certain, visible) end
  return ("The failure was likely from %s, and certain from %s. It %s"):format(
    is_positive(x.likely) and likely or "the start", certain, visible)
end

-- Says on which file systems the failure happens. Returns nil if no power loss has changed a file.
function explanation.filesystems(x)
  if not x.filesystems then return nil end
  local failing, passing, untried = {}, {}, {}
  for _, tried in ipairs(x.filesystems) do
    if tried.fails then
      if tried.name ~= "folder_sync" then table.insert(failing, tried.name) end
    elseif tried.runs > 0 then
      table.insert(passing, ("in %s on %s"):format(text.plural(tried.runs, "run"), tried.name))
    else
      table.insert(untried, tried.name)
    end
  end
  return table.concat {
    failing[1] and ("It happens on %s."):format(text.list(failing)) or "It was seen only with folder_sync.",
    passing[1] and (" It did not happen %s."):format(table.concat(passing, ", or ")) or "",
    untried[1] and (" There was no time left to try %s."):format(text.list(untried)) or "",
  }
end

local function selection(x)
  return x.recorded_from and
    ("These are the closest causes%s, not all steps. The bug may come before its first symptom."):format(
      x.recorded_from > 0 and (" since %.3f s"):format(x.recorded_from) or "")
end

local function state_text(s)
  local role = s.role ~= "peer" and ("%s in %s %d, "):format(s.role, s.term_name or "term", s.term) or ""
  return ("%slog to %d, durable to %d, committed to %d"):format(role, s.last, s.durable, s.commit)
end

-- Of a third-party system, harrow sees no steps. A node program has both steps and a contrast.
local function steps_of(x)
  local steps = not x.traffic and (not x.contrast or x.recorded_from) and x.steps or {}
  for _, step in ipairs(steps) do step.effects, step.remarks = step.effects or "", step.remarks or "" end
  return steps
end

-- Returns the steps that the findings are about.
local function noted_steps(x)
  return list.filter(steps_of(x), function(step)
    return step.node and (step.offending or
      list.find(x.findings, function(finding) return finding.time == step.time and finding.node == step.node end))
  end)
end

local function one_line(line) return common.one_line(line, LINE_BYTES_MAX) end

-- Returns a title, a row for each sender and kind of message, and a note.
local function traffic_table(t)
  local rows = list.map(t.messages, function(m)
    local receivers = list.map(m.to, function(to)
      return ("%s to %s%s"):format(text.count(to.sent), to.node > 0 and common.node(to.node) or "clients",
        to.lost > 0 and (" (%s lost)"):format(to.lost == to.sent and "all" or text.count(to.lost)) or "")
    end)
    return { common.node(m.from), one_line((m.request and m.request .. " → " or "") .. m.last),
      table.concat(receivers, ", ") }
  end)
  return ("What the nodes sent from %.3f s to %.3f s"):format(t.time, t["end"]), rows,
    (#rows == 0 and "No node sent a message." or "Similar messages share a row, which shows the last one.") ..
    (t.left_out > 0 and (" Not shown: %s."):format(text.plural(t.left_out, "other message")) or "")
end

local function print_traffic(t, say)
  local title, rows, note = traffic_table(t)
  say("\n%s:", title)
  for _, row in ipairs(rows) do say("  %s  %s: %s", table.unpack(row)) end
  say("%s", note)
end

local function traffic(t)
  local title, rows, note = traffic_table(t)
  for _, row in ipairs(rows) do row[2] = html.code(row[2]) end
  return { html.h3(title), #rows > 0 and page.table({ { "node", class = "k" }, "message", "how many" }, rows),
    common.note(note) }
end

local function print_step(step, say)
  say("%2s %8.4f s  %s", step.offending and "=>" or "", step.time, step.text)
  if step.effects ~= "" then say("%18s%s", "", step.effects) end
  if step.remarks ~= "" then say("%18sNote: %s", "", step.remarks) end
  if step.offending and step.state then say("%18snow %s", "", state_text(step.state)) end
  if step.offending then say("%18sThis is where it showed: line %d of the trace.", "", step.line or 0) end
end

local function print_steps(x, say)
  local curve = x.curve or {}
  if #curve > 0 then say("Of %d runs that switch to another seed at the given time, this many fail:", x.seeds) end
  for i, point in ipairs(curve) do
    if i == 1 or point.failed ~= curve[i - 1].failed then
      say("  from %8.4f s %3d  %s", point.time, point.failed, ("#"):rep(20 * point.failed // x.seeds))
    end
  end
  if x.traffic then return print_traffic(x.traffic, say) end
  say(selection(x) and "\n%s" or "", selection(x))
  for _, step in ipairs(steps_of(x)) do print_step(step, say) end
end

local function print_contrast(x, say)
  local c, late = x.contrast, late_packets(x.late_packets)
  for _, fault in ipairs(needed_faults(c)) do say("%s", one_line(need(fault))) end
  say("%s%s\n", late and late .. "\n\n" or "", runs(c))
  if #c.faults > 0 then
    say "Which faults the failure needs:\n  needed    fail with  fail without  without, other seeds  fault"
  end
  for _, fault in ipairs(c.faults) do
    say("  %-8s  %9s  %12s  %20s  %s: %s", fault.needed, share(fault.with), share(fault.without),
      share(fault.other_seeds), period(fault), one_line(fault.text))
  end
  if #c.faults > 0 then say("%s", legend(c)) end
  if together(c) then say("%s", together(c)) end
  for i, line in ipairs(x.lines or {}) do
    local source, passing, failing, repeats = line_facts(c, line)
    if i == 1 then say("\n%s:", LINES_TITLE) end
    say("  %8.3f s  %s  in %s passing and %s failing runs%s\n      %s", line.time, one_line(source), passing, failing,
      repeats, one_line(line.text))
  end
  if has_lines_note(x) then say("%s", lines_note(x)) end
end

function explanation.as_text(x)
  local lines = {}
  local function say(format, ...) table.insert(lines, format:format(...) .. "\n") end
  local has_steps = not x.contrast or x.recorded_from
  say("%s\n\n%s", x.why, summary(x))
  if x.filesystems then say("%s", explanation.filesystems(x)) end
  if x.states then say("\n%s:\n%s", STATES_TITLE, x.states) end
  if has_steps then print_steps(x, say) end
  if has_steps and x.contrast then say "" end
  if x.contrast then print_contrast(x, say) end
  return table.concat(lines)
end

local function step_text(step)
  local lines = {}
  print_step(step, function(format, ...)
    table.insert(lines, (text.wrap(format:format(...)):gsub("\n", "\n" .. (" "):rep(18))))
  end)
  return text.lines(lines)
end

-- Returns the text of the last steps that fit, and how many steps that leaves out. If any step has a note, it shows
-- only the steps with notes, the faults, and the step of the failure.
local function main_steps(x)
  local all, noted = steps_of(x), noted_steps(x)
  local has_notes = list.find(noted, function(step) return step.remarks ~= "" end)
  local chosen = has_notes and list.filter(all, function(step) return not step.node or list.has(noted, step) end) or all
  local shown, room = {}, BRIEF_STEP_LINES
  for i = #chosen, 1, -1 do
    local lines = step_text(chosen[i])
    room = room - select(2, lines:gsub("\n", ""))
    if room < 0 and shown[1] then break end
    table.insert(shown, 1, lines)
  end
  return table.concat(shown), #all - #shown
end

local function print_brief_contrast(x, say)
  local c, findings = x.contrast, findings_of(x, "--verbose")
  say ""
  for _, finding in ipairs(findings) do say("%s", finding) end
  if not findings[1] and #c.faults > 0 then
    say(count_needed(c, "unknown") > 0 and "The runs did not suffice to say which faults the failure needs." or
      "The run also fails without its fault.")
  end
  local undecided = list.filter(c.faults, function(fault) return fault.needed == "unknown" end)
  for _, fault in ipairs(list.slice(undecided, 1, c.stopped_early and FINDINGS_MAX or 0)) do
    local counts = is_positive(fault.without.runs) and ("; %s runs fail without it"):format(share(fault.without)) or ""
    say("Undecided, %s: %s%s.", period(fault), fault.text, counts)
  end
  if c.stopped_early then say "harrow stopped early; a longer --for may decide more." end
  for i, line in ipairs(list.slice(x.lines or {}, 1, BRIEF_LINES_MAX)) do
    if i == 1 then say("\n%s:", LINES_TITLE) end
    say("  %8.3f s  %s  %s", line.time, one_line((line_facts(c, line))), common.one_line(line.text, BRIEF_LINE_BYTES))
  end
  if x.lines and x.lines[1] then
    local more = #x.lines - BRIEF_LINES_MAX
    say("They are hints, and may be mere effects.%s", more > 0 and (" --verbose has %d more."):format(more) or "")
  end
end

-- The answer, without the evidence. An outage has been described before, so its `why` is left out.
function explanation.as_brief_text(x)
  local lines = {}
  local function say(format, ...) table.insert(lines, text.wrap(format:format(...)) .. "\n") end
  if not x.traffic then say("%s", x.why) end
  say("%s", summary(x))
  if x.filesystems then say("%s", explanation.filesystems(x)) end
  if x.states then table.insert(lines, ("\n%s:\n%s"):format(STATES_TITLE, x.states)) end
  local steps, others = main_steps(x)
  if steps ~= "" then table.insert(lines, "\n" .. steps) end
  if x.contrast then print_brief_contrast(x, say) end
  local more = others > 0 and text.plural(others, "more step") .. " and " or ""
  say("\nThe report and --verbose have %sthe evidence.", more)
  return table.concat(lines)
end

local function contrast(x)
  local c = x.contrast
  local faults = list.map(c.faults, function(fault)
    return { period(fault), html.value(fault.text), html.b(fault.needed), share(fault.with), share(fault.without),
      share(fault.other_seeds) }
  end)
  local lines = list.map(x.lines, function(line)
    local source, passing, failing, repeats = line_facts(c, line)
    return { common.time_link(line.time), html.value(source),
      { html.code(html.clip(line.text, LINE_BYTES_MAX)), repeats }, passing, failing }
  end)
  return {
    common.note(runs(c)),
    #faults > 0 and { html.h3 "Which faults the failure needs",
      page.table({ { "time", class = "t" }, "fault", { "needed", class = "t" }, { "fail with it", class = "r" },
        { "fail without it", class = "r" }, { "without it, other seeds", class = "r" } }, faults),
      common.note { together(c), " ", legend(c) } },
    #lines > 0 and { html.h3(LINES_TITLE),
      page.table({ { "time", class = "t" }, { "node", class = "t" }, "line", { "in passing runs", class = "r" },
        { "in failing runs", class = "r" } }, lines) },
    has_lines_note(x) and common.note(lines_note(x)),
  }
end

-- The diagram stands beside the rows of text, which all have one height; so its coordinates are percentages.
local function diagram(x, steps)
  local function left(node) return ("%.2f%%"):format(100 * (node - 0.5) / x.nodes) end
  local function top(row) return ("%.2f%%"):format(100 * (row - 0.5) / #steps) end
  local lives, arrows, circles = {}, {}, {}
  for node = 1, math.min(x.nodes, NODES_MAX) do
    lives[node] = { html.line { class = "life", x1 = left(node), x2 = left(node), y1 = 0, y2 = "100%" },
      html.text { x = left(node), y = -8, common.node(node) } }
  end
  for row, step in ipairs(steps) do
    local wrong, state = step.offending and " wrong" or "", step.state or {}
    local from = row - 0.5 -- the step that sent the message, or between the rows where that step would stand
    for i = row - 1, 1, -1 do
      local line, sent = steps[i].line or 0, step.sent_line or 0
      if line > 0 and line >= sent then from = line == sent and i or i - 0.5 end
    end
    arrows[row] = step.from and
      html.line { class = "message" .. wrong, x1 = left(step.from), y1 = top(from), x2 = left(step.node),
        y2 = top(row) }
    circles[row] = step.node and html.g { class = "is-" .. (step.down and "down" or state.role or "") .. wrong,
      html.circle { cx = left(step.node), cy = top(row), r = 10 },
      html.text { x = left(step.node), y = top(row), dy = 4,
        step.down and "✕" or is_positive(state.term) and state.term } }
  end
  local tip = html.marker { id = "arrowhead", viewBox = "0 0 8 8", refX = 19, refY = 4, markerUnits = "userSpaceOnUse",
    markerWidth = 8, markerHeight = 8, orient = "auto", html.path { d = "M0 0L8 4L0 8z" } }
  return html.svg { role = "img", aria_label = "Nodes and messages", tip, lives, arrows, circles }
end

local function story(x, steps)
  local rows = list.map(steps, function(step)
    return { html.p { class = step.offending and "wrong" or not step.node and "cause", html.span {
      html.time(("%.4f s"):format(step.time)), " ", html.b(step.text), step.effects ~= "" and " → " .. step.effects,
      step.remarks ~= "" and { " ", html.mark(step.remarks) },
      html.small { step.state and state_text(step.state),
        step.offending and { " · ", html.a { href = "#line" .. (step.line or 0), "where it showed, in the trace" } } },
    } }, "\n" }
  end)
  local key = x.contrast and "" or "a circle shows the term or round, and is filled for a leader; "
  return {
    html.h3 { "The steps that matter", html.small { " time runs down; ", key, "arrows are messages" } },
    html.div { class = "story", style = ("--lanes:min(%dpx,38%%)"):format(LANE_WIDTH * x.nodes), rows,
      diagram(x, steps) },
    common.note(selection(x)),
  }
end

local function content(x)
  local steps, trace = steps_of(x), x.trace or {}
  local lines = list.map(trace.lines, function(line, i)
    return { html.span { id = "line" .. trace.first_line + i - 1, line }, "\n" }
  end)
  return {
    html.p(summary(x)), x.filesystems and html.p(explanation.filesystems(x)),
    x.states and { html.h3(STATES_TITLE), html.pre(x.states) },
    x.contrast and contrast(x), #steps > 0 and story(x, steps),
    #lines > 0 and { html.h3 { "The trace up to the failure", html.small { " from line ", trace.first_line, "; ",
      html.code "harrow replay", " writes all of it to trace.txt" } }, html.pre { class = "trace", lines } },
  }
end

-- Writes the section, and tries all that other parts of the page read. A damaged file then counts as missing.
function explanation.prepare(data)
  local x = data.explanation
  data.steps = {}
  if not x then return end
  local is_readable, shown = pcall(function()
    for _, point in ipairs(x.curve or {}) do point.share = point.failed / x.seeds end
    for _, finding in ipairs(x.findings or {}) do assert(finding.text and math.type(finding.time or 0)) end
    data.steps = noted_steps(x)
    data.traffic = x.traffic and traffic(x.traffic)
    return content(x)
  end)
  data.story = is_readable and shown or html.p { "explanation.json is damaged: ", shown }
  if not is_readable then data.explanation, data.steps = nil, {} end
end

function explanation.section(data)
  local x, has_steps = data.explanation, not (data.culprit.outage or data.culprit.is_statistical)
  local hint = not (x and (x.contrast or #(x.curve or {}) > 0)) and (has_steps or #data.faults > 0) and
    { html.code { "harrow explain ", data.run.id },
      has_steps and " finds out when the failure became certain." or " finds out which faults were needed." }
  if not x then return { data.story, common.note(hint) } end
  if x.statistical and not x.contrast then return common.note(hint) end
  if not has_steps then
    return { hint and common.note(hint),
      page.folded { id = "story", title = "How it went wrong", open = x.contrast ~= nil, data.story } }
  end
  return page.folded { id = "story", title = "How it went wrong, step by step", open = x.contrast ~= nil,
    data.story, hint and common.note(hint) }
end

return explanation
