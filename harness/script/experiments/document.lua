-- The methods with which the translation reads the fields of YAML. A field records that the translation has used it,
-- so that refuse_unused() finds whatever no row knows.
--
-- get() returns a field even for a key that is absent or null. Its `given` is false, and it yields the default.
local core = ...
local yaml = core.import("base/lua/yaml.lua")
local Field, new_field = yaml.Field, yaml.new_field

local BYTES_MAX = 128 << 10 -- EXPERIMENT_BYTES_MAX

-- Refuses each of these keys that has a value.
function Field:refuse_keys(keys, reason)
  for _, key in ipairs(core.words(keys)) do
    local field = self:get(key)
    if field[1] or (field.value or "") ~= "" then field:refuse("%s", reason) end
  end
end

-- Accepts the field and all within it.
function Field:skip()
  self.used = true
  for _, child in ipairs(self) do child:skip() end
end

-- Says in the result how harrow deviates from the field, if that is given. Fields with the same text share a note.
function Field:note(...)
  if not self.given then return end
  local notes, text = self.file.notes, string.format(...)
  local place = self.line .. ": " .. self.path:match("[^.]*$")
  if not notes[text] then notes[#notes + 1], notes[text] = text, {} end
  if not core.contains(notes[text], place) then table.insert(notes[text], place) end
end

-- Accepts these keys with a note.
function Field:note_keys(keys, text)
  for _, key in ipairs(core.words(keys)) do
    self:get(key):note("%s", text)
    self:get(key):skip()
  end
end

function Field:required()
  if self.given then return self end
  local keys = {}
  for _, other in ipairs(self.parent) do keys[#keys + 1] = not other.used and tostring(other.key) or nil end
  local typed = core.nearest(tostring(self.key), keys)
  self:refuse("this field is missing%s", typed and "; is '" .. typed .. "' misspelt?" or "")
end

function Field:get(key)
  local field = self:expect("map").by_key[key] or new_field(self, key)
  field.used = true
  return field
end

-- Iterates over a "list" or a "map".
function Field:each(wanted)
  for _, child in ipairs(self:expect(wanted)) do child.used = true end
  return ipairs(self)
end

-- Without a default, the field is required. That goes for the following methods, too.
function Field:text(default) return self:expect("text").value or default or self:required() end

function Field:texts()
  local texts = {}
  for i, item in self:each("list") do texts[i] = item:text() end
  return texts
end

function Field:number(low, high, default)
  local number = tonumber(self:text(default))
  if number and number >= low and number <= high then return number end
  self:refuse("expected a number from %s to %s, not '%s'", low, high, self.value)
end

function Field:integer(low, high, default)
  return math.tointeger(self:number(low, high, default)) or self:refuse("expected a whole number")
end

-- Returns the row that the field names.
function Field:choice(rows, default)
  local row, names = rows[self:text(default)], {}
  if row ~= nil then return row end
  for name in pairs(rows) do names[#names + 1] = name end
  self:refuse("harrow does not support '%s'; it supports: %s", self.value, table.concat(names, ", "))
end

function Field:boolean(default)
  local text = self:text(tostring(default)):lower()
  if text ~= "true" and text ~= "false" then self:refuse("expected true or false") end
  return text == "true"
end

-- Returns a list of { name, value } as a map. As in a process's environment, an empty value counts as absent.
function Field:variables()
  local map = new_field(self)
  for _, item in self:each("list") do
    local field, value = new_field(self, item:get("name"):text(), item.line), item:get("value"):text("")
    field.given, field.type, field.value = true, "text", value
    if value ~= "" then map:add(field) end
  end
  return map
end

function Field:refuse_unused()
  for _, child in ipairs(self) do
    if child.given and not child.used then
      child:refuse("harrow does not know this field here; correct or remove it")
    end
    child:refuse_unused()
  end
end

-- Returns the field that this one has as JSON in its text.
function Field:json()
  local events = core.yaml_events(self:text("")) or self:refuse("expected JSON")
  for _, event in ipairs(events) do event.line = self.line end
  return yaml.documents_of(self, events)[1] or new_field(self)
end

local function read(name, text)
  if #text > BYTES_MAX then core.fail_in(name, 1, ("cannot read the YAML: more than %d bytes"):format(BYTES_MAX)) end
  local documents, file = yaml.read(name, text)
  file.notes = {}
  return documents, file
end

local function notes_of(file)
  local notes = {}
  for i, text in ipairs(file.notes) do
    notes[i] = ("%s:%s: %s"):format(file.name:match("[^/]*$"), table.concat(file.notes[text], ", line "), text)
  end
  return notes
end

return { read = read, notes_of = notes_of }
