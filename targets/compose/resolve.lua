-- Returns the project that the file core.path describes. Docker Compose resolves YAML, for which it needs no engine.
local core = ...
local findings = core.module "targets/translation/findings"

-- Compose doubles each dollar sign, so that its output is a Compose file again. `on_variable` learns of a single one.
local function unescape(value, on_variable)
  if type(value) == "string" then
    if on_variable and value:gsub("%$%$", ""):find("%$[%a_{]") then on_variable(value) end
    return (value:gsub("%$%$", "$"))
  end
  if type(value) ~= "table" then return value end
  local copy = setmetatable({}, getmetatable(value))
  for key, item in pairs(value) do copy[unescape(key)] = unescape(item, on_variable) end
  return copy
end

local function decode(text)
  local value, why = json.decode((text:gsub("^\u{feff}", "")))
  if value == nil then error(why .. "; use the output of `docker compose config --format json`, in UTF-8", 0) end
  return value
end

--| @term compose [applications/compose-files]
--| How harrow reads a [Compose file](applications.md#compose-files).
--|
--| If the file's name ends in `.yaml` or `.yml`, harrow runs `docker compose -f FILE config --format json`. It falls
--| back to `docker-compose`, version 2 or later. Variables, `.env`, `env_file`, `extends`, `include` and
--| `COMPOSE_PROFILES` work as usual. harrow does not read `compose.override.yaml`.
--|
--| If the name ends in `.json`, the file must be the output of `docker compose config --format json`. Compose writes
--| absolute paths into the JSON file. To use the file on another machine, add `--no-path-resolution`, which keeps the
--| paths relative. harrow resolves them from the directory of the JSON file.
--|
--| If a service's name has dots or more than 31 characters, scenarios and results use a simplified name, which harrow
--| prints in a warning. Programs can still connect to the service by its full name.
-- Returns a function that runs `config` on a file, with a list of global options and then those of `config`.
local function find_compose()
  local is_plugin = core.run("docker", "compose", "version")
  local is_program, version = false, ""
  if not is_plugin then is_program, version = core.run("docker-compose", "version", "--short") end
  if not (is_plugin or is_program) or version:find("^1%.") then
    error("harrow needs `docker compose` or `docker-compose`, version 2 or later, to read YAML; install one, or give "
      .. "harrow the output of `docker compose config --format json` in a file NAME.json", 0)
  end
  return function(path, options, ...)
    local argv = { "compose", table.unpack(options) }
    for _, word in ipairs { "-f", path, "config", ... } do argv[#argv + 1] = word end
    if is_plugin then return core.run("docker", table.unpack(argv)) end
    return core.run("docker-compose", table.unpack(argv, 2))
  end
end

-- Returns the project as it is written, with the services of all profiles if Compose can read those.
local function read_literally(config)
  local succeeded, output = config(core.path, { "--profile=*" }, "--format", "json", "--no-interpolate")
  if not succeeded then succeeded, output = config(core.path, {}, "--format", "json", "--no-interpolate") end
  return succeeded and decode(output) or {}
end

local function at(value, key, ...)
  if key == nil then return value end
  return type(value) == "table" and at(value[key], ...) or nil
end

-- A service for tests often has a profile, so that `docker compose up` leaves it out. Returns the options for the
-- profiles that the suites need. Naming any overrides COMPOSE_PROFILES, so the result then has those, too.
local function profiles_of_suites(literal)
  local profiles = {}
  for name, service in pairs(literal.services or {}) do
    local is_suite = at(service, "x-harrow", "suite") or at(literal, "x-harrow", "services", name, "suite")
    profiles[#profiles + 1] = is_suite and at(service, "profiles", 1) or nil
  end
  for name in (profiles[1] and core.variable("COMPOSE_PROFILES") or ""):gmatch("[^, ]+") do
    profiles[#profiles + 1] = name
  end
  for i, name in ipairs(profiles) do profiles[i] = "--profile=" .. name end
  return profiles
end

--| @term x-harrow
--| The [extension of a Compose file](applications.md#x-harrow) that holds fields of a target file or of a service.
--|
--| You cannot set fields that need a Lua function. Variables such as `${PORT}` are expanded in the top-level
--| `x-harrow`, but not in an `x-harrow` inside a service.
--|
--| Keep the top-level `x-harrow` in your main file, because Compose discards it from files that you load with
--| `include`. harrow warns you if an included file has one, or if it cannot check the file, for example because its
--| path has a variable.
-- Compose drops the extensions of services from its JSON, unless it is told not to replace variables.
local function restore_extensions(project, services)
  for name, literal in pairs(services) do
    local given = (project.services or {})[name]
    for key, value in pairs(given and literal or {}) do
      if key:find("^x%-") and given[key] == nil then
        given[key] = unescape(value, key == "x-harrow" and function(text)
          findings.refuse("services." .. name, key, "Compose does not replace the variable in \"%s\" here; write $$ "
            .. "for a dollar sign, or move it to x-harrow.services at the top of the file", text)
        end)
      end
    end
  end
end

-- Compose warns of variables that are not set, for example, with a time and in any order.
local function note_warnings(errors)
  local texts = {}
  for line in errors:gmatch("[^\n]+") do texts[json.decode(line:match(' msg=(".*")') or "") or line] = true end
  for text in pairs(texts) do findings.note("Compose says: %s", text) end
end

-- Returns the YAML documents of one file, with nothing merged or dropped. Compose passes on the value of an extension
-- unchanged, so it gets a copy in which the documents are the items of such a value.
local function parse_yaml(config, path)
  local lines = { "x-documents:", "-" }
  for line in core.read(path):gsub("^\u{feff}", ""):gmatch("[^\r\n]+") do
    local rest = line:match("^%-%-%-(.*)") or line:match("^%.%.%.(.*)") or line:find("^%%") and "" -- between documents
    lines[#lines + 1] = rest and "-" .. rest or "  " .. line
  end

  local copy = os.tmpname()
  assert(io.open(copy, "w")):write(table.concat(lines, "\n")):close()
  local options = { "--project-name=harrow", "--project-directory=" .. core.folder }
  local succeeded, output = config(copy, options, "--format", "json", "--no-interpolate")
  os.remove(copy)
  return assert(succeeded and decode(output)["x-documents"])
end

local function documents_of(config, path, name)
  local is_parsed, documents = pcall(parse_yaml, config, path)
  if not is_parsed then findings.note("harrow cannot check whether Compose has dropped an x-harrow of %s", name) end
  return is_parsed and documents or {}
end

local function as_table(value) return type(value) == "table" and value or { value ~= json.null and value or nil } end

-- Compose drops the x-harrow at the top of an included file, and does not say which files it has included.
local function note_included(config, document, folder, seen)
  local function absolute(name) return name:find("^/") and name or folder .. "/" .. name end
  for _, item in ipairs(as_table(at(document, "include"))) do
    local names, directory = as_table(at(item, "path") or item), at(item, "project_directory")
    for _, name in ipairs(names) do
      local documents = seen[absolute(name)] and {} or documents_of(config, absolute(name), name)
      seen[absolute(name)] = true
      for _, included in ipairs(documents) do
        if at(included, "x-harrow") then
          findings.note("harrow ignores the x-harrow at the top of the included %s; move it to the main file", name)
        end
        note_included(config, included, directory and absolute(directory) or absolute(names[1]):match("(.*)/"), seen)
      end
    end
  end
end

local function has_service_extension(document)
  for _, service in pairs(as_table(at(document, "services"))) do
    if at(service, "x-harrow") then return true end
  end
  return false
end

local source = core.read(core.path)
core.variable = os.getenv
if core.path:lower():find("%.json$") then return unescape(decode(source)) end

local config = find_compose()
-- Compose also takes variables from the file .env.
function core.variable(name)
  if os.getenv(name) then return os.getenv(name) end
  local succeeded, lines = config(core.path, {}, "--environment")
  return succeeded and ("\n" .. lines):match("\n" .. name:gsub("%p", "%%%0") .. "=([^\n]*)") or nil
end

local literal = read_literally(config)
local succeeded, output, errors = config(core.path, profiles_of_suites(literal), "--format", "json")
if not succeeded then
  error("Compose cannot resolve it: " .. (errors:match(".*%S") or "it took too long, or printed too much"), 0)
end
note_warnings(errors)
local project = unescape(decode(output))
restore_extensions(project, literal.services or {})
for _, document in ipairs(documents_of(config, core.path, "this file")) do
  note_included(config, document, core.folder, {})
  if has_service_extension(document) and not has_service_extension(literal) then
    findings.refuse("", "x-harrow", "Compose has not passed it on for any service; move it to x-harrow.services at "
      .. "the top of the file")
  end
end
for _, extension in ipairs { "yaml", "yml" } do
  local override = core.path:gsub("%a+$", "override." .. extension)
  if core.file_type(override) then findings.note("harrow does not read %s", override) end
end
return project
