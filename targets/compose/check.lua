-- Compares a Compose project with the rows of keys.lua. Compose has resolved it, so its fields have no lines.
local core = ...
local findings = core.module "targets/translation/findings"
local yaml = core.module "base/lua/reader"

local LIST = getmetatable(json.decode "[]")

local function fill(field, value)
  if value == json.null then return field end
  field.given, field.decoded = true, value
  if type(value) ~= "table" then
    field.type, field.value = "text", tostring(value)
    return field
  end
  field.type = getmetatable(value) == LIST and "list" or "map"
  for key, item in pairs(value) do field:add(fill(yaml.new_field(field, key), item)) end
  return field
end

-- The warning names each key once, with the services, networks or volumes that have it.
local function ignore(field)
  local keys = {}
  while field.parent.parent.key do
    if not math.type(field.key) then table.insert(keys, 1, field.key) end
    field = field.parent
  end
  findings.ignore(field:path(), table.concat(keys, "."))
end

-- Returns the project without nulls and without what harrow ignores. Raises the error if the rest cannot be translated.
return function(project)
  local file = { name = core.path, problems = findings.problems, origins = {}, ignore = ignore,
    type_advice = ", as `docker compose config --format json` writes it" }
  local root = fill(yaml.new_field({ file = file }), project)
  root.given = true -- null is no project
  project = root:read(core.module "targets/compose/keys")
  if file.is_malformed then findings.stop_if_refused() end
  return project
end
