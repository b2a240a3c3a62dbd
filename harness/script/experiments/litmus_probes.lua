-- Translates the probes of a Litmus experiment into those of steps. The meanings are those of litmus-go's pkg/probe and
-- pkg/utils/retry, in the versions 2.0, 2.14 and 3. Litmus 3 writes times with a unit, and Litmus 2 as bare numbers.
local core = ...
local omissions = core.import("harness/script/experiments/omissions.lua")
local selectors = core.import("harness/script/experiments/selectors.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")
local probes = {}

local NO_TIMEOUT = 180 -- seconds for which Litmus waits for a probe that has no limit of its own
local STATUS_DELAY = 2 -- seconds between its looks at its helper pods, and so from a fault's end to the last probes
local ATTEMPTS_MAX = 10000
local MILLISECONDS_MIN = 100 -- a lower bare timeout is from a file that counted it in seconds

local MODES = { SOT = "before", EOT = "after", Edge = "around", Continuous = "during", OnChaos = "during" }
local OF_NUMBERS = { ["=="] = "==", ["!="] = "!=", ["<"] = "<", ["<="] = "<=", [">"] = ">", [">="] = ">=",
  oneOf = "one of", between = "between" }
local OF_STRINGS = { equal = "==", notEqual = "!=", contains = "contains", matches = "matches",
  notMatches = "does not match", oneOf = "one of" }
local CRITERIA = { int = OF_NUMBERS, float = OF_NUMBERS, string = OF_STRINGS }
local API_CLIENTS = { "kubectl", "oc", "helm" }

local function read_comparison(probe, criteria, value)
  if criteria.given then criteria.value = criteria:text():gsub("^%u", string.lower) end
  probe.relation = criteria:choice(CRITERIA[probe.type])
  local text, is_list = value:text(probe.type == "string" and "" or nil), probe.relation == "one of"
  is_list = is_list or probe.relation == "between"
  if not is_list and text:find(",") then value:note("harrow compares with the whole value, but Litmus with ''") end

  local values = {}
  for item in is_list and (text:match("^%s*%[(.*)%]%s*$") or text):gmatch("[^,]+") or text:gmatch(".*") do
    if probe.type ~= "string" then
      item = item:find(probe.type == "int" and "^%s*[+-]?%d+%s*$" or "^[%s%d.eE+-]+$") and tonumber(item)
      if not (item and math.abs(item) < 1e14) then value:refuse("expected a value of type %s", probe.type) end
    end
    values[#values + 1] = item
  end
  if not values[probe.relation == "between" and 2 or 1] then value:refuse("expected a list, as in 200,299") end
  probe.value = is_list and values or values[1]
end

-- A target without pods has only the short names of its services. The map can also name one for any other host.
local function own_url(field)
  local scheme, host, rest = field:text():match("^%s*(https?://)([^/?#:]+)(.-)%s*$")
  if not scheme then field:refuse("expected a URL such as http://web:8080/") end
  local file, list = field.file, core.services()
  if file.map[host] then file.mapped[host] = true end
  if scheme == "https://" then field:note("harrow does not verify the certificate") end
  return scheme .. (file.map[host] or list and list[1].pod and host or selectors.short_host(host)) .. rest
end

-- Each of these two fills in the probe, and returns why harrow cannot run it, or nil.
local function read_http(probe, inputs)
  local methods = inputs:get("method"):required()
  local method = methods:get("get").given and methods:get("get") or methods:get("post"):required()
  if method.key == "get" then methods:note_keys("post", "`get` overrides this, as in Litmus") end
  if inputs:get("url"):text():find("{{", 1, true) then return "its URL is a template" end
  inputs:get("insecureSkipVerify"):boolean(false)
  probe.url, probe.type = own_url(inputs:get("url")), "int"
  if probe.url:find("^%a+://[^/]*@") then return "its URL has a password" end
  read_comparison(probe, method:get("criteria"), method:get("responseCode"))
  if method.key == "get" then return end

  local content_type, path = method:get("contentType"):text(""), method:get("bodyPath")
  probe.body, probe.content_type = method:get("body"):text(""), content_type ~= "" and content_type or nil
  if probe.body == "" and path:text("") ~= "" then return "its body is a file of Litmus's pod" end
  if probe.body == "" then method:get("body"):refuse("a POST request needs a body, as in Litmus") end
end

local function has_word(command, word) return command:find("%f[%w_.-]" .. word .. "%f[^%w_.-]") end

local function read_command(probe, inputs, experiment)
  local command, pod, env = inputs:get("command"):text(), inputs:get("source"), {}
  if command:find("{{.-ProbeArtifacts") then return "its command uses the output of another probe" end
  for _, client in ipairs(API_CLIENTS) do
    if has_word(command, client) then return "it runs " .. client .. ", and a run has no API server" end
  end

  local has_pod = pod.type == "map" or pod:text("inline") ~= "inline" -- Litmus 2.0 has only the name of an image there
  local inherits = not has_pod or pod.type == "map" and pod:get("inheritInputs"):boolean(false)
  local lists = { inherits and experiment.env or {}, pod.type == "map" and pod:get("env"):variables() or {} }
  for i, list in ipairs(lists) do
    for _, field in ipairs(list) do
      local is_needed = field.key:find("^[%a_][%w_]*$") and (i == 2 or command:find("%${?" .. field.key .. "%f[^%w_]"))
      if is_needed and field.is_indirect then return "its variable " .. field.key .. " has `valueFrom`" end
      if is_needed then env[field.key] = field.value end
    end
  end
  local components = experiment.spec:get("components")
  for _, list in ipairs { components:get("configMaps"), components:get("secrets"),
    pod.type == "map" and pod:get("volumeMount") or nil } do
    for _, mount in list:each("list") do
      local path = mount:get("mountPath"):text("")
      if path ~= "" and command:find(path, 1, true) then return "it reads the volume at " .. path end
    end
  end
  if has_pod then pod:note("the command runs with the programs of this machine, and not in this image") end
  pod:skip()

  local comparator = inputs:get("comparator"):required()
  local kind = comparator:get("type")
  kind.value = kind:text():lower()
  kind:choice(CRITERIA)
  probe.command, probe.env, probe.type = command, next(env) and source.map(env), kind.value
  read_comparison(probe, comparator:get("criteria"), comparator:get("value"))
end

local function is_bare(field) return field:text(""):find("^%d+$") ~= nil end

local function seconds_of(field)
  if is_bare(field) then return field:number(0, units.DELAY_MAX) end
  return field:text("") ~= "" and units.duration(field, units.DELAY_MAX) or 0
end

-- Litmus 2 first had `responseTimeout` for requests, and later took `probeTimeout`. Both count milliseconds.
local function request_timeout(field, old)
  local old_ms = old:number(0, 1000 * units.DELAY_MAX, 0)
  if not is_bare(field) then return seconds_of(field) end
  local ms = field:number(0, 1000 * units.DELAY_MAX)
  if old.given or ms >= MILLISECONDS_MIN then return (old.given and old_ms or ms) / 1000 end
  field:note("harrow takes this for seconds; write a unit, as in 5s or 5ms")
  return ms
end

local function read_timing(probe, properties, inputs)
  local limit, interval = properties:get("probeTimeout"), seconds_of(properties:get("interval"))
  local attempts = properties:get("attempt"):integer(0, ATTEMPTS_MAX, 0)
  local retries, is_old = properties:get("retry"):integer(0, ATTEMPTS_MAX, 0), is_bare(limit)
  local timeout = probe.url and request_timeout(limit, inputs:get("responseTimeout")) or seconds_of(limit)
  attempts = attempts > 0 and attempts or is_old and retries + 1 or math.max(1, retries)
  if is_old and probe.command then -- each attempt repeats the command for that time, and never interrupts it
    attempts, timeout = attempts * math.max(1, math.ceil(timeout / math.max(interval, 1))), 0
    interval = math.max(interval, 1)
  end

  -- Litmus also waits for the interval after a try that has succeeded, unless that is a command's last attempt.
  local rests = probe.url or is_old or attempts > 1
  probe.pause = seconds_of(properties:get("probePollingInterval")) + (rests and interval or 0)
  probe.timeout, probe.attempts, probe.interval = timeout > 0 and timeout or NO_TIMEOUT, attempts, interval
  probe.delay = math.max(seconds_of(properties:get("initialDelay")), seconds_of(properties:get("initialDelaySeconds")))
  if probe.when ~= "during" then probe.pause = nil end
  if probe.delay == 0 then probe.delay = nil end

  if properties:get("stopOnFailure"):boolean(false) then
    properties:get("stopOnFailure"):note("the experiment goes on after a probe has failed")
  end
  properties:get("verbosity"):skip()
  properties:get("evaluationTimeout"):skip() -- Litmus does not use it for these probes
end

local readers = { httpprobe = { "httpProbe/inputs", read_http }, cmdprobe = { "cmdProbe/inputs", read_command } }
local refused = { k8sprobe = "a run has no API server", promprobe = "harrow does not query Prometheus",
  sloprobe = "harrow does not query monitoring services" }

-- Returns nil for a probe that does not run.
local function probe_of(item, experiment)
  local name, kind = item:get("name"):text(), item:get("type")
  if omissions.is_left_out(item, name) then return end
  local reader, obstacle = readers[kind:text():lower()], refused[kind:text():lower()]
  if not (reader or obstacle) then kind:refuse("expected httpProbe, cmdProbe, k8sProbe or promProbe") end

  local probe, inputs = { name = name }, reader and item:get(reader[1]):required()
  obstacle = obstacle or reader[2](probe, inputs, experiment)
  if obstacle then return omissions.add(item, ("harrow cannot run the probe %s: %s"):format(name, obstacle), name) end
  probe.when = item:get("mode"):choice(MODES)
  read_timing(probe, item:get("runProperties"), inputs)
  for _, other in ipairs(item) do -- ChaosCenter writes the empty inputs of all other types
    if not other.used and (other.key == "data" or other.key:find("Probe/inputs$")) then other:skip() end
  end
  return probe
end

-- `probe_time` is the most that probes can add to the length of the step.
local function attach(step, probe)
  local round = (probe.delay or 0) + probe.attempts * (probe.timeout + probe.interval + 1)
  step.probes, step.probe_time = step.probes or {}, (step.probe_time or 0) + 2 * round
  table.insert(step.probes, probe)
end

-- Returns the step `whole` with the probes of an experiment. That has the `step` of its fault, which is within `whole`
-- or the same, its `duration`, the fields `engine` and `spec`, and its variables `env`.
function probes.add(whole, experiment)
  local outer, fault, has_last_round = { whole }, experiment.step, false
  for _, item in experiment.spec:get("probe"):each("list") do
    local probe = item:attempt(probe_of, item, experiment)
    if probe then
      probe.limit = item:get("mode"):text() == "OnChaos" and experiment.duration or nil
      attach(probe.limit and fault or outer, probe)
      has_last_round = has_last_round or probe.when == "after" or probe.when == "around"
    end
  end

  if has_last_round then -- Litmus's health check comes first
    local variable = experiment.env:get("DEFAULT_HEALTH_CHECK"):boolean(true)
    if experiment.engine:get("defaultHealthCheck"):boolean(variable) then
      fault.await_ready = fault.await_ready or fault.status_timeout
    end
    outer.rest = STATUS_DELAY
  end
  return outer.probes and outer or whole
end

-- ChaosCenter keeps its probes in a database. An engine names them in an annotation, and gets them only when it runs.
function probes.check_references(engine)
  local field, defined = engine:get("metadata"):get("annotations"):get("probeRef"), {}
  if field:text("") == "" then return end
  for _, experiment in engine:get("spec"):get("experiments"):each("list") do
    for _, item in experiment:get("spec"):get("probe"):each("list") do defined[item:get("name"):text()] = true end
  end
  for _, item in field:json():each("list") do
    local name = item:get("name"):text(item:get("probeID"):text("?"))
    if not (defined[name] or omissions.is_left_out(field, name)) then
      omissions.add(field, "the probe " .. name .. " is only in ChaosCenter; add it to the experiment's `probe`", name)
    end
  end
end

return probes
