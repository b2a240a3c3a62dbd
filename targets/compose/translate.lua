-- Returns the text of a target file for a Compose file, or raises an error with a line for each refusal.
-- Docker Compose resolves the YAML into JSON (resolve.lua), and keys.lua has a row for each of its keys.
-- Below, a service has what the Compose file has `given` for it, and its `fields` in the target file.
local core = ...
local findings = core.module "targets/translation/findings"
local target_text = core.module "targets/translation/target_text"
local check, refuse = core.module "targets/compose/check", findings.refuse

local RECOVERY = 10 -- the default of that field of a target file
local START_LIMIT, START_LIMIT_MAX = 60, 86400 -- the default and the greatest start_limit of a target file
local HEALTH_SECONDS, HEALTH_RETRIES = 30, 3 -- Docker's defaults for interval and timeout, and for retries
local STOP_GRACE, STOP_GRACE_MAX = 10, 3600 -- Docker's default for stop_grace_period, and harrow's limit

--| @term scale [applications/compose-keys]
--| In a Compose file, `scale` or `deploy.replicas` is the service's number of nodes. With 0, the service is left out.
--| @alias deploy.replicas
-- Returns the services that have replicas. `own` has their settings from both places for x-harrow.
local function list_services(project, settings)
  local services, taken = {}, {}
  for name in pairs(project.services) do taken[name] = true end
  for name in pairs(settings) do
    if not taken[name] then refuse("", "x-harrow.services", "there is no service %s in the enabled profiles", name) end
  end
  for name, given in pairs(project.services) do
    local own = settings[name] or {}
    for key, value in pairs(given["x-harrow"] or {}) do own[key] = value end
    local count = math.tointeger(own.count or "") or (given.deploy or {}).replicas or given.scale or 1
    services[name] = count ~= 0 and { name = name, short_name = target_text.shorten(name, taken),
      place = "services." .. name, given = given, own = own, count = count, fields = { count = count } } or nil
  end
  if not next(services) then refuse("", "services", "none would run; COMPOSE_PROFILES enables those with profiles") end

  local nodes = 0
  for _, service in pairs(services) do nodes = nodes + service.count end
  if nodes > core.nodes_max then
    refuse("", "services", "they have %d nodes together, and harrow runs at most %d", nodes, core.nodes_max)
    findings.stop_if_refused() -- before the work that grows with the square of their number
  end
  return services
end

local function unless_empty(text) return text ~= "" and text or nil end

local units = { ns = 1e-9, us = 1e-6, ["µs"] = 1e-6, ms = 1e-3, s = 1, m = 60, h = 3600 }

-- Returns the seconds of a time such as "1m30s".
local function seconds_of(service, key, text)
  local seconds = 0
  local rest = text:gsub("(%d+%.?%d*)(%D+)", function(amount, unit)
    seconds = seconds + tonumber(amount) * (units[unit] or 0)
    return units[unit] and ""
  end)
  if rest ~= "" then refuse(service.place, key, "expected a time such as 1m30s, not \"%s\"", text) end
  return seconds
end

--| @term entrypoint
--| `entrypoint` and `command` work as in Compose. Setting `entrypoint` discards the image's command, so an empty
--| `entrypoint` needs a `command`.
--|
--| @term environment
--| `environment`, `user`, `group_add`, `working_dir`, `stop_signal` and `stop_grace_period` work as in Compose.
--| However, a variable without a value keeps its value from the image.
--| @alias group_add working_dir stop_grace_period
--|
--| @term tty
--| In a Compose file, `tty` or `stdin_open` keeps standard input open, so a shell waits instead of exiting. There is no
--| terminal.
local function translate_program(service)
  local given, fields, own = service.given, service.fields, service.own
  local args = own.args or given.command
  if own.command then
    fields.command = own.command
  elseif given.entrypoint then -- even an empty one also discards the image's command
    fields.command = table.move(given.entrypoint, 1, #given.entrypoint, 1, {})
    if fields.command[1] == "" then fields.command = {} end
    for _, word in ipairs(args or {}) do table.insert(fields.command, word) end
    if #fields.command == 0 then refuse(service.place, "entrypoint", "it is empty, so the service needs a command") end
  else
    fields.args = args
  end
  if not own.command then own.args = nil end -- they are in `fields` now, and must not override those again
  own.command = nil
  fields.groups = given.group_add and given.group_add[1] and given.group_add
  local grace = unless_empty(given.stop_grace_period)
  grace = grace and seconds_of(service, "stop_grace_period", grace) or STOP_GRACE
  if grace > STOP_GRACE_MAX then findings.ignore(service.place, "a stop_grace_period beyond one hour") end
  fields.stop_grace = math.max(0.001, math.min(grace, STOP_GRACE_MAX))
  fields.env, fields.user = given.environment, unless_empty(given.user)
  fields.directory = unless_empty(given.working_dir) or "." -- that of the image
  fields.stop_signal = unless_empty(given.stop_signal)
  fields.stdin_open = given.stdin_open or given.tty or nil
  if given.tty then findings.ignore(service.place, "the terminal of tty") end
end

local restart_policies = { no = "no", none = "no", ["on-failure"] = "on-failure", always = "always", any = "always",
  ["unless-stopped"] = "always" }

--| @term deploy.restart_policy
--| In a Compose file, `restart` or `deploy.restart_policy` says which exits are
--| [expected](applications.md#exits-and-restarts).
local function translate_restart(service)
  local policy = (service.given.deploy or {}).restart_policy
  local text = policy and (policy.condition or "any") or unless_empty(service.given.restart) or "no"
  if text:find(":") then findings.ignore(service.place, "the limit of restart") end
  service.fields.restart = restart_policies[text:match("^[^:]*")]
    or refuse(service.place, "restart", "expected no, always, on-failure or unless-stopped, not \"%s\"", text)
end

local conditions = { service_started = "started", service_healthy = "ready", service_completed_successfully = "ready" }

--| @term depends_on
--| In a Compose file, sets the order in which the services first start. `service_completed_successfully` makes the
--| dependency a one-shot job.
local function translate_dependencies(project, services, service)
  service.fields.after = {}
  for name, dependency in pairs(service.given.depends_on or {}) do
    local other, condition = services[name], dependency.condition
    if not conditions[condition] then
      refuse(service.place, "depends_on", "harrow does not know the condition %s", condition)
    elseif other then
      service.fields.after[other.short_name] = conditions[condition]
      if condition == "service_completed_successfully" then other.fields.once = true end
      if condition == "service_healthy" and dependency.required ~= false then other.awaited_by = service end
    elseif not project.services[name] and dependency.required ~= false then
      refuse(service.place, "depends_on", "there is no service %s", name)
    end
  end
end

local function shell_word(text) return text:find("^[%w_./-]+$") and text or "'" .. text:gsub("'", "'\\''") .. "'" end

-- harrow pulls only an image that it lacks, so it cannot follow the other policies.
local pull_policies = { never = true, build = true, missing = true, if_not_present = true }

--| @term build
--| For a service with `build`, harrow uses the image that Compose last built, even if the sources are newer. harrow
--| builds nothing.
--|
--| @term pull_policy
--| In a Compose file, says whether harrow may pull a service's image. With `never` or `build`, harrow asks no registry.
--| Otherwise, it pulls only an image that it lacks.
-- Loads the service's image, and returns its configuration.
local function load_image(project, service)
  local given = service.given
  local name = service.own.image or given.image or given.build and project.name and project.name .. "-" .. service.name
  if type(name) ~= "string" then return refuse(service.place, "image", "expected the name of an image") end
  local path = name:find("^/") and name or core.folder .. "/" .. name
  local is_file = service.own.image and core.file_type(path)
  -- With a tag, the image redis cannot be mistaken for a folder of that name.
  service.fields.image = (service.own.image or name:find(":[^/]*$")) and name or name .. ":latest"
  local may_pull = given.pull_policy ~= "never" and given.pull_policy ~= "build"
  if not pull_policies[given.pull_policy or "missing"] then findings.ignore(service.place, "pull_policy") end
  local config, why, is_database = core.image(is_file and path or service.fields.image, may_pull)
  service.is_database = is_database
  if config then return json.decode(config) end
  if not given.build then return refuse(service.place, "image", "%s", why) end
  refuse(service.place, "build", "harrow does not build images; run `docker compose -f %s build %s` (%s)",
    shell_word(core.path), shell_word(service.name), why)
end

-- Returns a time of the health check, or else the image's nanoseconds. Zero means that it is not set.
local function health_seconds(service, key, image_ns)
  local seconds = seconds_of(service, "healthcheck." .. key, (service.given.healthcheck or {})[key] or "")
  if seconds == 0 then seconds = (tonumber(image_ns or 0) or 0) / 1e9 end
  return seconds > 0 and seconds or nil
end

local function table_at(object, key) return type(object[key]) == "table" and object[key] or {} end

--| @term healthcheck
--| In a Compose file, the command that succeeds when the node is [ready](applications.md#readiness). Without this key,
--| harrow uses the image's `HEALTHCHECK`.
--|
--| To give slow services enough time, harrow derives two [time limits](target-file.md#time-limits) from the
--| `healthcheck` settings:
--|
--| - `start_limit`, the time that the whole application has to start, is 60 s. Each service with a health check extends
--|   it by `start_period` + `retries` × `interval`.
--| - `recovery`, the time that a service has to recover after the faults, is 10 s + `start_period` + 2 × `timeout`. In
--|   this sum, an unset value counts as 0.
-- Returns for how many seconds Docker would wait until the service is healthy.
local function translate_health(service, image)
  local given, inherited = service.given.healthcheck or {}, table_at(image, "Healthcheck")
  local test = table_at(given, "test")[1] and given.test or table_at(inherited, "Test")
  if given.disable or (test[1] or "NONE") == "NONE" then
    if service.awaited_by and not service.own.ready then
      refuse(service.awaited_by.place, "depends_on", "%s cannot become healthy: it has no healthcheck", service.name)
    end
    return 0
  end

  local shell = table_at(image, "Shell")[1] and image.Shell or { "/bin/sh", "-c" }
  local command = test[1] == "CMD-SHELL" and shell or {}
  if test[1] ~= "CMD" and test[1] ~= "CMD-SHELL" or not test[2] then
    refuse(service.place, "healthcheck.test", "expected NONE, or CMD or CMD-SHELL and a command")
  end
  local interval = health_seconds(service, "interval", inherited.Interval) or HEALTH_SECONDS
  local timeout = health_seconds(service, "timeout", inherited.Timeout)
  local start_period = health_seconds(service, "start_period", inherited.StartPeriod) or 0
  service.fields.ready = { command = table.move(test, 2, #test, #command + 1, command), interval = interval,
    timeout = timeout or HEALTH_SECONDS }
  -- A restart may take as long as a start. One check may then still be running, and the next one must end.
  service.fields.recovery = math.min(RECOVERY + start_period + 2 * (timeout or 0), START_LIMIT_MAX)
  local retries = given.retries or tonumber(inherited.Retries or "") or HEALTH_RETRIES
  return start_period + retries * interval
end

-- A suite needs its whole command, because harrow runs that beside the node's own process.
local function translate_suite(service, image)
  local fields = service.fields
  if service.given.healthcheck then findings.ignore(service.place, "the healthcheck of a suite") end
  if fields.command then return end
  local words, args = table_at(image, "Entrypoint"), fields.args or table_at(image, "Cmd")
  fields.command, fields.args = table.move(args, 1, #args, #words + 1, words), nil
end

local project = check(core.module "targets/compose/resolve")
local file = project["x-harrow"] or {}
local services = list_services(project, file.services or {})
for _, service in pairs(services) do
  translate_program(service)
  translate_restart(service)
  translate_dependencies(project, services, service)
end
core.module "targets/compose/networks" (project, services)
local secrets = core.module "targets/compose/mounts" (project, services)
findings.stop_if_refused() -- before the images, which may take minutes to fetch

local start_limit = START_LIMIT
file.services = {}
for _, service in pairs(services) do
  local image = load_image(project, service)
  if image and service.own.suite then
    translate_suite(service, image)
  elseif image then
    start_limit = start_limit + translate_health(service, image)
  end
  -- A database's own entry point initializes only its volume, so that can be cached, unless it needs other nodes.
  local is_alone = service.count == 1 and not next(service.given.depends_on or {})
  service.fields.cache_init = service.is_database and is_alone and not service.fields.command or nil
  service.fields.labels = service.given.labels
  service.fields.stock = not (service.given.build or service.own.coverage or file.coverage) or nil
  for key, value in pairs(service.own) do service.fields[key] = value end
  file.services[service.short_name] = service.fields
end
findings.stop_if_refused()

target_text.add_secrets(file, secrets)
file.doc = file.doc or "the services of a Compose file"
if file.uses_names == nil then file.uses_names = true end
file.start_limit = file.start_limit or math.min(start_limit, START_LIMIT_MAX)
file.warnings = findings.warnings()
return target_text.of(file, "a Compose file")
