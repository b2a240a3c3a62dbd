-- Compares the fields of yaml.lua with a schema, for Compose files, manifests and experiments. It adds methods to them.
--
-- A fixed schema is a tree of rows, for Field:read(). Where the schema depends on the values, as in experiments, the
-- caller asks for each field with get(), and refuse_unused() then finds the rest.
--
-- One error lists all problems of a file (problems.lua, as `file.problems`). So problem() only records one, and the
-- caller goes on with some valid value. Where it cannot, refuse() also leaves the innermost attempt().
local core = ...
local yaml = core.import("base/lua/yaml.lua")
local Field = yaml.Field

local BOOLEANS = { ["true"] = true, yes = true, on = true, ["false"] = false, no = false, off = false } -- YAML 1.1
local TYPE_NAMES = { text = "a single value", number = "a whole number", boolean = "true or false", list = "a list",
  map = "keys with values" }
local REFUSED = {} -- the error that refuse() raises

function Field:problem(...)
  self.file.problems:add(self.file.name, self.line, self:path(), string.format(...))
  local field = self
  while field do field.has_problem, field = true, field.parent end
end

-- A problem within the field is probably the cause of this one, which is then left out.
function Field:refuse(...)
  if not self.has_problem then self:problem(...) end
  error(REFUSED)
end

-- Returns the results of `read`, or nothing if that refuses a field. This field is then not checked any further.
function Field:attempt(read, ...)
  local results = table.pack(pcall(read, ...))
  if results[1] then return table.unpack(results, 2, results.n) end
  if results[2] ~= REFUSED then error(results[2], 0) end
  self:skip()
end

function Field:expect(wanted)
  if self.given and self.type ~= wanted then self:refuse("expected %s", TYPE_NAMES[wanted]) end
  return self
end

-- Returns a field even for a key that is absent or null. Its `given` is false.
function Field:get(key)
  local field = self:expect("map").by_key[key] or yaml.new_field(self, key)
  self.asked = self.asked or {}
  field.used, self.asked[key] = true, true
  return field
end

-- Accepts the field and all within it.
function Field:skip()
  self.used = true
  for _, child in ipairs(self) do child:skip() end
end

local function report_unknown(field, known)
  local names = {}
  for key in pairs(known) do names[#names + 1] = tostring(key) end
  local advice = core.did_you_mean(tostring(field.key), names)
  field:problem("harrow does not know this field here%s", advice == "" and "; correct or remove it" or advice)
end

function Field:refuse_unused()
  for _, child in ipairs(self) do
    if child.given and not child.used then report_unknown(child, self.asked or {}) else child:refuse_unused() end
  end
end

-- Returns a text, a number or a boolean, or nil after a problem.
local function read_scalar(field, type)
  local text, value = field.value, nil
  if text and type == "number" then
    local octal = text:match("^0o?([0-7]+)$")
    value = octal and tonumber(octal, 8) or text:find("^%d+$") and math.tointeger(tonumber(text)) or nil
  elseif text and type == "boolean" then
    value = BOOLEANS[text:lower()]
  elseif text and type == "text" and not text:find("\0", 1, true) then
    value = text
  end
  if value ~= nil then return value end
  field.file.is_malformed = true
  field:problem("expected %s%s", TYPE_NAMES[type], field.file.type_advice or "")
end

local function asks_for_nothing(field, row)
  for _, harmless in ipairs(row.unless) do
    if field.value == harmless then return true end
  end
  if field.type == "text" then return field.value == "" or BOOLEANS[field.value:lower()] == false end
  for _, child in ipairs(field) do
    if child.given then return false end
  end
  return true
end

local function read_choice(field, row)
  for _, name in ipairs(row.choices) do
    if field.value == name then return name end
  end
  if field.value ~= "" then field:problem("harrow supports only %s", table.concat(row.choices, ", ")) end
  return row.default
end

local function read_keys(field, row)
  local result = {}
  for _, child in ipairs(field) do
    if row.keys[child.key] then
      result[child.key] = child:read(row.keys[child.key])
    elseif child.given and not (row.is_extension and row.is_extension(child.key)) then
      report_unknown(child, row.keys)
    end
  end
  for key, inner in pairs(row.keys) do
    -- Kubernetes cannot tell 0 from a number that is not set.
    if inner.default and (result[key] or 0) == 0 then result[key] = inner.default end
    if inner.required and not (field.by_key[key] or {}).given then
      field.file.is_malformed = true
      field:problem("%s is missing", key)
    end
  end
  return result
end

local function read_items(field, row)
  local result = {}
  for _, child in ipairs(field) do
    if row.type == "map" and row.item.keys and not child.given then child.given, child.type = true, "map" end
    local item = child:read(row.item)
    if item == nil and row.item.type == "text" then item = field.file.null_text end
    result[row.type == "list" and #result + 1 or child.key] = item
  end
  return result
end

-- Returns the plain value of a field, or nil for a null and for what harrow ignores or refuses. A row has one of:
--
--   type              "text" (perhaps with `choices`), "number" or "boolean". It can be `required`, or have a `default`
--   type and item     a "list" or a "map" of such rows. A null among texts becomes `file.null_text`
--   type and keys     a "map" with a row for each key. is_extension(key) can accept other keys
--   refused, ignored  a reason, or true for a call of file.ignore(field). `unless` lists values that ask for nothing
--   nothing           the result is the field itself, or its `decoded` value if it has one
--
-- `file.origins` gets the field of each table. After a wrong type or a missing key, `file.is_malformed` is set.
function Field:read(row)
  if not self.given or row.unless and asks_for_nothing(self, row) then return nil end
  if row.refused then self:problem(row.refused) elseif row.ignored then self.file.ignore(self) end
  if row.unless then return nil end
  if not row.type then return self.decoded == nil and self or self.decoded end
  if row.choices and self.value then return read_choice(self, row) end
  if self.type ~= row.type or self.value then return (read_scalar(self, row.type)) end

  local result = (row.keys and read_keys or read_items)(self, row)
  self.file.origins[result] = self
  return result
end

return yaml
