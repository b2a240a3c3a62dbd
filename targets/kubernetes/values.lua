-- Turns the fields of YAML into plain values, as the rows of fields.lua say, and remembers where each came from.
local core = ...
local findings = core.module "targets/translation/findings"
local values = {}

local BOOLEANS = { ["true"] = true, yes = true, on = true, ["false"] = false, no = false, off = false } -- YAML 1.1
local TYPE_NAMES = { text = "a single value", number = "a whole number", boolean = "true or false", list = "a list",
  map = "keys with values" }

local origins = {} -- the field of each table

local function refuse_field(field, ...)
  findings.refuse(field.file.name .. ":" .. field.line, field.path, ...)
end

-- Refuses a table that values.read has returned, or one of its keys.
function values.refuse(value, key, ...) refuse_field(origins[value].by_key[key] or origins[value], ...) end

local function asks_for_nothing(row, field)
  for _, harmless in ipairs(row.unless) do
    if field.value == harmless then return true end
  end
  if field.type == "text" then return field.value == "" or BOOLEANS[field.value:lower()] == false end
  for _, child in ipairs(field) do
    if child.given then return false end
  end
  return true
end

local function number_of(text)
  local octal = text:match("^0o?([0-7]+)$")
  return octal and tonumber(octal, 8) or text:find("^%d+$") and math.tointeger(tonumber(text)) or nil
end

local function read_scalar(row, field)
  if row.type == "number" then return number_of(field.value) end
  if row.type == "boolean" then return BOOLEANS[field.value:lower()] end
  if field.value:find("%z") then return nil end
  if not row.choices then return field.value end
  for _, name in ipairs(row.choices) do
    if field.value == name then return name end
  end
  if field.value ~= "" then refuse_field(field, "harrow supports only %s", table.concat(row.choices, ", ")) end
  return row.default
end

local function read_keys(rows, field, result)
  local known = {}
  for key in pairs(rows) do known[#known + 1] = key end
  for _, child in ipairs(field) do
    if rows[child.key] then
      result[child.key] = values.read(rows[child.key], child)
    elseif child.given then
      refuse_field(child, "harrow does not know this field here%s", core.did_you_mean(child.key, known))
    end
  end
  for key, row in pairs(rows) do
    -- Kubernetes cannot tell 0 from a number that is not set.
    if row.default and (result[key] or 0) == 0 then result[key] = row.default end
    if row.required and not (field.by_key[key] or {}).given then refuse_field(field, "%s is missing", key) end
  end
end

-- Returns nil for a null, and for what harrow ignores or refuses. With a row that has no type, returns the field.
function values.read(row, field)
  if not field.given then return nil end
  if row.unless then
    if asks_for_nothing(row, field) then return nil end
    return row.refused and refuse_field(field, row.refused) or row.ignored and findings.ignore("", field.key) or nil
  end
  if not row.type then return field end

  local result
  if row.keys and field.type == "map" then
    result = {}
    read_keys(row.keys, field, result)
  elseif row.item and field.type == row.type then
    result = {}
    for _, child in ipairs(field) do
      local item = values.read(row.item, child)
      if item == nil and row.item.type == "text" then item = "" end -- as in the API server
      result[row.type == "list" and #result + 1 or child.key] = item
    end
  elseif not (row.keys or row.item) and field.type == "text" then
    result = read_scalar(row, field)
  end
  if result == nil then refuse_field(field, "expected %s", TYPE_NAMES[row.type]) end
  if type(result) == "table" then origins[result] = field end
  return result
end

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

-- Returns the text at a path of keys below a field, or nil.
function values.text_at(field, key, ...)
  if not (field and key) then return field and field.value end
  return values.text_at(field.by_key[key], ...)
end

values.refuse_field = refuse_field
return values
