-- The probes of steps: requests or commands that must succeed before, during or after a step. This file decides when
-- they run and what their results mean. targets/runtime/step_probe.lua performs each try.
local core = ...
local args = core.import("nemesis/arguments.lua")
local json = core.open_json()
local probes = {}

local POLL = 0.01 -- seconds between two looks at a try
local SPARE_TIME = 10 -- seconds beyond its timeout that a try has for loading and comparing

--| @type StepProbe [scenarios/experiments]
--| A request or a command that a step sends from the clients' side, like a [probe of Litmus](../guides/experiments.md).
--| The `expectations` check reports its results.
--|
--| A round has up to `attempts` tries, and succeeds as soon as one does. A round that fails ends the probe and makes
--| the run invalid. The verdict is unknown instead if its first try failed before any fault began, or if harrow cannot
--| perform it, for example because a program is missing or a host is outside the cluster. Until a command has
--| succeeded once, harrow also assumes that if it reports a missing or read-only file.
--| @option name string = required -- its name in the result
--| @option when "before"|"during"|"after"|"around" = "during" -- one round before the step, rounds while it lasts,
--|   one round after it, or one before and one after. Without a `delay`, the step waits for the first round
--| @option url string -- requests this URL, follows redirects, and compares the status. Certificates are not verified
--| @option body string -- sends this with POST, in place of GET
--| @option content_type string -- the type of the body
--| @option command string -- in place of `url`: runs this with bash, and compares its output without the white space
--|   around it. It must exit with status 0. It sees this machine's files, but can write only to the clients' `/tmp`
--| @option env table<string, string> -- further variables of the command
--| @option type "int"|"float"|"string" = "int" -- how to read the result. A text that is not a number counts as 0
--| @option relation string = "==" -- `==`, `!=` or `one of`; for numbers also `<`, `<=`, `>`, `>=` or `between`; for
--|   strings also `contains`, `matches` or `does not match`. The last two take a regular expression of `grep -P`
--| @option value any = required -- what to compare with; a list for `one of` and `between`
--| @option timeout seconds = 1 -- the limit for each try
--| @option attempts integer = 1 -- the tries of a round
--| @option interval seconds = 0 -- the wait between these tries
--| @option pause seconds = 1 -- the wait between two rounds
--| @option delay seconds = 0 -- the wait before the first round, and before the one after the step
--| @option limit seconds = no limit -- no round begins later than this after the start of the step
local FIELDS = { name = "string", when = "string", url = "string", body = "string", content_type = "string",
  command = "string", env = "table", type = "string", relation = "string", value = "any", timeout = "number",
  attempts = "number", interval = "number", pause = "number", delay = "number", limit = "number" }
local DEFAULTS = { when = "during", type = "int", relation = "==", timeout = 1, attempts = 1, interval = 0, pause = 1,
  delay = 0, limit = math.huge }
local SENT_FIELDS = core.words "url body content_type command env type relation value timeout"
local OF_NUMBERS = { "==", "!=", "one of", "<", "<=", ">", ">=", "between" }
local RELATIONS = { int = OF_NUMBERS, float = OF_NUMBERS,
  string = { "==", "!=", "one of", "contains", "matches", "does not match" } }

local function check(given, holds, message)
  if not holds then core.fail("steps: " .. message .. "; see `harrow help StepProbe`", given) end
end

-- Returns the expected value as text.
local function check_value(given, probe)
  local is_list = probe.relation == "one of" or probe.relation == "between"
  local values, wanted, texts = is_list and probe.value or { probe.value }, probe.type == "string" and "string", {}
  check(given, type(values) == "table" and values[probe.relation == "between" and 2 or 1] ~= nil,
    "the probe needs " .. (is_list and "a list as its value" or "a value"))
  for i, value in ipairs(values) do
    check(given, type(value) == (wanted or "number"), "the probe's value must be a " .. (wanted or "number"))
    texts[i] = wanted and "'" .. value .. "'" or tostring(value)
  end
  return table.concat(texts, probe.relation == "between" and " and " or ", ")
end

local function shorten(text, bytes)
  text = core.mask(text):gsub("%s+", " ")
  return #text > bytes and text:sub(1, bytes):gsub("[\128-\255]+$", "") .. "..." or text
end

local function prepare(given)
  check(given, type(given) == "table", "a probe must be a table")
  for key, value in pairs(given) do
    check(given, FIELDS[key], "a probe has no field '" .. tostring(key) .. "'")
    check(given, FIELDS[key] == "any" or type(value) == FIELDS[key], key .. " must be a " .. FIELDS[key])
    check(given, FIELDS[key] ~= "number" or value >= 0, key .. " cannot be negative")
  end
  local probe = args.copy(given)
  for key, value in pairs(DEFAULTS) do probe[key] = probe[key] or value end
  check(given, probe.name and not probe.url ~= not probe.command, "a probe needs a name, and a url or a command")
  check(given, not probe.url or probe.url:find("^https?://"), "the url must begin with http:// or https://")
  check(given, core.contains(core.words "before during after around", probe.when), "unknown value of `when`")
  check(given, core.contains(RELATIONS[probe.type] or {}, probe.relation), "this type has no such relation")
  check(given, probe.attempts >= 1 and probe.timeout > 0, "attempts and timeout must be above 0")

  local subject = probe.url and "the status of " .. probe.url or "the output of `" .. probe.command .. "`"
  probe.claim = ("%s %s %s"):format(shorten(subject, 100), probe.relation,
    shorten(check_value(given, probe), 50))
  probe.sent = {}
  for _, key in ipairs(SENT_FIELDS) do probe.sent[key] = probe[key] end
  core.declare_probe()
  return probe
end

-- Returns checked copies of the probes. Each adds an event to `events`, so that a run which ends too early is unknown.
function probes.prepare(list, events)
  local copies = {}
  for i, given in ipairs(list) do
    copies[i] = prepare(given)
    copies[i].event = ("last round of the probe %s #%d"):format(copies[i].name, #events + 1)
    events[#events + 1] = copies[i].event
  end
  return copies
end

local function try(probe)
  local number, problem = core.start_probe(json.encode(probe.sent), probe.timeout + SPARE_TIME)
  if not number then return "info", problem end
  while true do
    sleep(POLL)
    local status, reason = core.probe_outcome(number)
    if status == "ok" then probe.sent.has_succeeded = true end
    if status then return status, reason end
  end
end

local function give_up(probe, what, reason, advice)
  core.fallback(("the probe %s %s: %s; %s, or leave the probe out (for an experiment: --set without=%s)")
    :format(probe.name, what, reason, advice or "correct that", probe.name), nil, "omitted")
end

-- Returns whether the round has succeeded.
local function run_round(probe)
  local began, status, reason = now(), try(probe)
  local follows_fault = core.has_had_fault()
  for _ = 2, probe.attempts do
    if status ~= "fail" then break end
    sleep(probe.interval)
    status, reason = try(probe)
  end

  if status == "info" then
    give_up(probe, "cannot run", reason)
  elseif status == "fail" and not follows_fault then
    give_up(probe, ("failed at %.1f s, before any fault, so it tested nothing"):format(began),
      reason, "correct that, begin later (--set after=SECONDS)")
  else
    core.record_probe("the probe " .. probe.name, status == "fail" and probe.claim .. "; " .. reason or nil, began,
      probe.attempts * (probe.timeout + probe.interval) - probe.interval)
  end
  return status == "ok"
end

local function run_once(probe)
  if probe.delay > 0 then sleep(probe.delay) end
  return run_round(probe)
end

-- Runs rounds until `watch.is_over`. While `watch.busy` is above 0, the step waits for rounds that have begun.
local function keep_running(probe, watch)
  local ends = now() + probe.limit
  watch.begun[probe] = probe.delay == 0
  if probe.delay == 0 and not run_round(probe) then return end
  spawn(function()
    sleep(probe.delay > 0 and probe.delay or probe.pause)
    while not watch.is_over and now() < ends do
      watch.begun[probe], watch.busy = true, watch.busy + 1
      local holds = run_round(probe)
      watch.busy = watch.busy - 1
      if not holds then return end
      sleep(probe.pause)
    end
  end)
end

-- Runs what comes before a step, and starts what runs beside it. Returns the function to call after the step.
function probes.begin(list)
  local watch, has_failed = { busy = 0, begun = {} }, {}
  for _, probe in ipairs(list) do
    if probe.when == "before" or probe.when == "around" then has_failed[probe] = not run_once(probe) end
    if probe.when == "before" then core.step(probe.event, true) end
    if probe.when == "during" then keep_running(probe, watch) end
  end

  return function()
    watch.is_over = true
    while watch.busy > 0 do sleep(POLL) end
    for _, probe in ipairs(list) do
      if watch.begun[probe] == false then give_up(probe, "never ran", "its delay is longer than its step") end
      if (probe.when == "after" or probe.when == "around") and not has_failed[probe] then run_once(probe) end
      core.step(probe.event, true)
    end
  end
end

return probes
