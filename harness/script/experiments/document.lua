-- Reads YAML into a tree of fields. A field knows its file, line and path, for errors and notes. It also records that
-- the translation has used it, so that refuse_unused() finds whatever no row knows.
--
-- get() returns a field even for a key that is absent or null. Its `given` is false, and it yields the default.
local core = ...

local FIELDS_MAX = 20000 -- after aliases are expanded; ten lines of them can stand for a billion fields
local DEPTH_MAX = 64 -- likewise; this also stops an alias within its own anchor
local NULLS = { "", "~", "null", "Null", "NULL" }
local TAGS = core.words "str int float bool map seq"
local TYPE_NAMES = { text = "a single value", list = "a list", map = "keys with values" }

local Field = {}
Field.__index = Field

local function new_field(parent, key, line)
  local path = parent.path
  if key then path = path .. (math.type(key) and "[" .. key - 1 .. "]" or (path == "" and "" or ".") .. key) end
  return setmetatable({ file = parent.file, line = line or parent.line, key = key, path = path, given = false,
    parent = parent, by_key = {} }, Field)
end

function Field:refuse(...)
  core.fail_in(self.file.name, self.line, (self.path == "" and "" or self.path .. ": ") .. string.format(...))
end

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

function Field:expect(wanted)
  if self.given and self.type ~= wanted then self:refuse("expected %s", TYPE_NAMES[wanted]) end
  return self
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

function Field:add(child)
  if self.by_key[child.key] then child:refuse("this key appears twice") end
  self[#self + 1], self.by_key[child.key] = child, child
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

-- Implements `<<`. The map's own keys win, and then those of the earlier sources.
local function merge(map, sources)
  for _, source in ipairs(sources.type == "list" and sources or { sources }) do
    for _, child in ipairs(source:expect("map")) do
      if not map.by_key[child.key] then map:add(child) end
    end
  end
end

-- Fills the field from the events that begin at `at`, and returns the index after them. An alias reads the events of
-- its anchor again, so that each copy has its own path and is checked by itself.
local function build(field, events, at, depth)
  local event, file = events[at], field.file
  file.fields = file.fields + 1
  if file.fields > FIELDS_MAX or depth > DEPTH_MAX then
    core.fail_in(file.name, field.line, ("with its aliases expanded, the file has more than %d fields or %d levels")
      :format(FIELDS_MAX, DEPTH_MAX))
  end
  if event.type == "alias" then
    build(field, events, event.origin or field:refuse("there is no anchor &%s", event.anchor), depth)
    return at + 1
  end
  if event.tag and not core.contains(TAGS, event.tag:match("^tag:yaml.org,2002:(.*)")) then
    field:refuse("harrow does not support the tag %s", event.tag)
  end

  at = at + 1
  if event.plain and core.contains(NULLS, event.value) then return at end
  field.given, field.type, field.value = true, event.type, event.value
  if event.type == "text" then return at end

  local merged = {}
  while events[at].type ~= "end" do
    local key, line = #field + 1, events[at].line
    if event.type == "map" then
      key, at = events[events[at].origin or at].value or field:refuse("a key must be a single value"), at + 1
    end
    local child = new_field(field, key ~= "<<" and key or nil, line)
    at = build(child, events, at, depth + 1)
    if child.key then field:add(child) else merged[#merged + 1] = child end
  end
  for _, sources in ipairs(merged) do merge(field, sources) end
  return at + 1
end

local function documents_of(parent, events)
  local anchors, documents, at = {}, {}, 1
  for i, event in ipairs(events) do
    if event.type == "alias" then
      event.origin = anchors[event.anchor]
    elseif event.anchor then
      anchors[event.anchor] = i
    end
  end
  while events[at] do
    local document = new_field(parent, nil, events[at].line)
    at = build(document, events, at, 0)
    if document.given then documents[#documents + 1] = document end
  end
  return documents
end

-- Returns the field that this one has as JSON in its text.
function Field:json()
  local events = core.yaml_events(self:text("")) or self:refuse("expected JSON")
  for _, event in ipairs(events) do event.line = self.line end
  return documents_of(self, events)[1] or new_field(self)
end

-- Returns the documents that are not empty, and the table `file` that their fields share.
local function read(name, text)
  local events, problem, line = core.yaml_events(text)
  if not events then core.fail_in(name, line, "cannot read the YAML: " .. problem) end
  local file = { name = name, notes = {}, fields = 0 }
  return documents_of({ file = file, path = "" }, events), file
end

local function notes_of(file)
  local notes = {}
  for i, text in ipairs(file.notes) do
    notes[i] = ("%s:%s: %s"):format(file.name:match("[^/]*$"), table.concat(file.notes[text], ", line "), text)
  end
  return notes
end

return { read = read, notes_of = notes_of }
