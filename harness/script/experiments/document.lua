-- Reads the file of an experiment, and adds to the methods of base/lua/reader.lua those that only experiments need.
-- A field that is not given yields the default.
local core = ...
local Problems = core.import("base/lua/problems.lua")
local yaml = core.import("base/lua/reader.lua")
local Field, new_field = yaml.Field, yaml.new_field

local BYTES_MAX, FIELDS_MAX = 128 << 10, 40000 -- the former is EXPERIMENT_BYTES_MAX
local MESSAGE_MAX = 900 -- bytes; with the name of the file, they must fit into a struct error
local ADVICE_MAX = 400 -- bytes of those that the problems leave to the advice

-- Refuses each of these keys that has a value.
function Field:refuse_keys(keys, reason)
  for _, key in ipairs(core.words(keys)) do
    local field = self:get(key)
    if field[1] or (field.value or "") ~= "" then field:problem("%s", reason) end
    field:skip()
  end
end

-- Says in the result how harrow deviates from the field, if that is given. Fields with the same text share a note.
function Field:note(...)
  if not self.given then return end
  local notes, text = self.file.notes, string.format(...)
  local place = self.line .. ": " .. self:path():match("[^.]*$")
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
  self:problem("expected a number from %s to %s, not '%s'", low, high, self.value)
  return high
end

function Field:integer(low, high, default)
  return math.tointeger(self:number(low, high, default)) or self:refuse("expected a whole number")
end

-- Returns both ends of a range such as "30-70", or a single number twice.
function Field:range(low, high, default)
  local from, to = self:text(""):match("^(%d+)%-(%d+)$")
  if not from then
    local number = self:number(low, high, default)
    return number, number
  end
  from, to = tonumber(from), tonumber(to)
  if low <= from and from <= to and to <= high then return from, to end
  self:problem("expected a range within %s-%s, not '%s'", low, high, self.value)
  return high, high
end

-- Returns the row that the field names.
function Field:choice(rows, default)
  local row, names = rows[self:text(default)], {}
  if row ~= nil then return row end
  for name in pairs(rows) do names[#names + 1] = name end
  local report = default and self.problem or self.refuse
  report(self, "harrow does not support '%s'; it supports: %s", self.value, table.concat(names, ", "))
  return rows[default]
end

-- Litmus's variables are texts, in which YAML's yes and no mean nothing.
function Field:boolean(default)
  local text = self:text(tostring(default)):lower()
  if text ~= "true" and text ~= "false" then self:problem("expected true or false") end
  return text == "true"
end

-- Returns a list of { name, value } as a map. As in a process's environment, an empty value counts as absent.
function Field:variables()
  local map = new_field(self)
  for _, item in self:each("list") do
    local field, value = new_field(map, item:get("name"):text(), item.line), item:get("value"):text("")
    if value ~= "" then field.given, field.type, field.value = true, "text", value end
    field.is_indirect = item:get("valueFrom").given
    item:get("valueFrom"):skip()
    map.by_key[field.key] = field -- the last one wins
    map[#map + 1] = field
  end
  return map
end

-- Gives a map of variables() a value, unless it names that variable, even with an empty value. Returns the new field.
function Field:add_default(key, value, line)
  if self.by_key[key] then return nil end
  local field = new_field(self, key, line)
  field.given, field.type, field.value = true, "text", value
  self:add(field)
  return field
end

-- Returns the field that this one has as JSON in its text.
function Field:json()
  local events = core.yaml_events(self:text("")) or self:refuse("expected JSON")
  for _, event in ipairs(events) do event.line = self.line end
  return yaml.documents_of(self, events)[1] or new_field(self)
end

local function notes_of(file)
  local notes = {}
  for i, text in ipairs(file.notes) do
    notes[i] = ("%s:%s: %s"):format(file.name:match("[^/]*$"), table.concat(file.notes[text], ", line "), text)
  end
  return notes
end

-- Raises the error for the problems of the file, if it has any.
local function stop_if_refused(file, advice)
  local first = file.problems[1]
  if not first then return end
  local lines = file.problems:lines(MESSAGE_MAX - math.min(#(advice or ""), ADVICE_MAX))
  local message = table.concat(lines, "\n  "):sub(#first.place + 3) -- core.fail_in adds that place
  if advice then message = message .. (file.problems[2] and "\n  " or "; ") .. advice end
  if #message > MESSAGE_MAX then message = message:sub(1, MESSAGE_MAX):gsub("[\128-\255]+$", "") .. "..." end
  core.fail_in(file.name, first.line, message)
end

local function read(name, text)
  if #text > BYTES_MAX then core.fail_in(name, 1, ("cannot read the YAML: more than %d bytes"):format(BYTES_MAX)) end
  local file = { name = name, fields_max = FIELDS_MAX, notes = {} }
  file.problems = Problems.new(function() stop_if_refused(file) end)
  return yaml.read(file, text), file
end

return { read = read, notes_of = notes_of, stop_if_refused = stop_if_refused }
