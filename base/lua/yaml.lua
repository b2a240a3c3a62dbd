-- Reads YAML into a tree of fields. A field has its `file`, `line`, `key` and `path`, for errors and notes. Unless it
-- is null, it is `given`, and has a `type`: "text" with a `value`, or "list" or "map" with its children, also `by_key`.
--
-- `core` has yaml_events (yaml.h) and fail_in(file, line, message). Callers limit the size of the text.
local core = ...

local FIELDS_MAX = 20000 -- after aliases are expanded; ten lines of them can stand for a billion fields
local DEPTH_MAX = 64 -- likewise; this also stops an alias within its own anchor
local NULLS = { [""] = true, ["~"] = true, null = true, Null = true, NULL = true }
local TAGS = { str = true, int = true, float = true, bool = true, map = true, seq = true }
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

function Field:expect(wanted)
  if self.given and self.type ~= wanted then self:refuse("expected %s", TYPE_NAMES[wanted]) end
  return self
end

function Field:add(child)
  if self.by_key[child.key] then child:refuse("this key appears twice") end
  self[#self + 1], self.by_key[child.key] = child, child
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
  if event.tag and not TAGS[event.tag:match("^tag:yaml.org,2002:(.*)")] then
    field:refuse("harrow does not support the tag %s", event.tag)
  end

  at = at + 1
  if event.plain and NULLS[event.value] then return at end
  field.given, field.type, field.value, field.plain = true, event.type, event.value, event.plain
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

-- Returns the documents that are not empty, and the table `file` that their fields share.
local function read(name, text)
  local events, problem, line = core.yaml_events(text)
  if not events then core.fail_in(name, line, "cannot read the YAML: " .. problem) end
  local file = { name = name, fields = 0 }
  return documents_of({ file = file, path = "" }, events), file
end

return { Field = Field, new_field = new_field, documents_of = documents_of, read = read }
