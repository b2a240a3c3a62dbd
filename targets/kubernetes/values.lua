-- Reads manifests with base/lua/reader.lua, and remembers where each of their values came from.
local core = ...
local findings = core.module "targets/translation/findings"
local yaml = core.module "base/lua/reader"
local values = { refuse_field = yaml.Field.problem }

local FIELDS_MAX = 100000 -- in a file; a workload has a few hundred

local origins = {} -- the field of each table

-- Returns the documents of a file. `is_unread` is as in base/lua/yaml.lua. As in the API server, a null is a text.
function values.documents(path, text, is_unread)
  return yaml.read({ name = path, fields_max = FIELDS_MAX, is_unread = is_unread, problems = findings.problems,
    origins = origins, null_text = "", ignore = function(field) findings.ignore("", field.key) end }, text)
end

function values.read(row, field) return field:read(row) end

-- Refuses a table that values.read has returned, or one of its keys.
function values.refuse(value, key, ...) (origins[value].by_key[key] or origins[value]):problem(...) end

-- Returns a field of harrow's own settings with the types that YAML 1.2 gives it.
function values.plain(field)
  if not field.given then return nil end
  if field.type == "text" then
    if field.plain and (field.value == "true" or field.value == "false") then return field.value == "true" end
    return field.plain and tonumber(field.value) or (field.value:gsub("%$%$", "$"))
  end
  local result = {}
  for _, child in ipairs(field) do result[field.type == "list" and #result + 1 or child.key] = values.plain(child) end
  origins[result] = field
  return result
end

-- Returns the field at a path of keys below a field, or nil.
function values.field_at(field, key, ...)
  if not (field and key) then return field end
  return values.field_at(field.by_key[key], ...)
end

function values.text_at(...) return (values.field_at(...) or {}).value end

-- Returns the field that describes the pods of an object, or nil.
function values.pod_spec(root)
  if values.text_at(root, "kind") == "Pod" then return root.by_key.spec end
  return values.field_at(root, "spec", "template", "spec")
end

return values
