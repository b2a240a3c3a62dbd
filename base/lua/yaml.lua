-- Reads YAML into a tree of fields. A field has its `file`, `line`, `key` and `parent`, for errors and notes. Unless it
-- is null, it is `given`, and has a `type`: "text" with a `value`, or "list" or "map" with its children, also `by_key`.
--
-- The fields of one text share the table `file`. It has the `name`, the greatest number of fields, `fields_max`, and
-- perhaps a function is_unread(map, key), which says for which keys no fields are needed.
--
-- `core` has the functions of yaml.h, and fail_in(file, line, message). Callers limit the size of the text.
local core = ...

local DEPTH_MAX = 64 -- after aliases are expanded
local TEMPLATE_LINES = 3 -- the parser may stop this far behind the {{ that has confused it
local NULLS = { [""] = true, ["~"] = true, null = true, Null = true, NULL = true }
local TAGS = { str = true, int = true, float = true, bool = true, map = true, seq = true }
local TOO_LARGE = "with its aliases expanded, the file has more than %s; remove what the run does not need"

local Field = {}
Field.__index = Field

local function new_field(parent, key, line)
  return setmetatable({ file = parent.file, line = line or parent.line, key = key, given = false, parent = parent,
    by_key = {} }, Field)
end

-- Returns a text such as spec.ports[0].name.
function Field:path()
  local path, key = self.parent.path and self.parent:path() or "", self.key
  if not key then return path end
  return path .. (math.type(key) and "[" .. key - 1 .. "]" or (path == "" and "" or ".") .. key)
end

-- Helm's braces are also those of YAML, so the parser's own message for a template is a riddle.
local function fail(file, line, message)
  local number, braces = 0, nil
  for text in (file.text or ""):gmatch("[^\n]*") do
    number = number + 1
    if number > line then break end
    if number > line - TEMPLATE_LINES and text:find("{{", 1, true) then braces = number end
  end
  core.fail_in(file.name, braces or line, message .. (braces and "; if {{ begins a template here, render it first, "
    .. "as with `helm template`, and give harrow the output" or ""))
end

local function fail_at(field, message)
  fail(field.file, field.line, (field:path() == "" and "" or field:path() .. ": ") .. message)
end

local function count_field(field, depth)
  local file = field.file
  file.fields = (file.fields or 0) + 1
  if file.fields > file.fields_max or depth > DEPTH_MAX then
    core.fail_in(file.name, field.line, TOO_LARGE:format(("%d fields or %d levels"):format(file.fields_max, DEPTH_MAX)))
  end
end

function Field:add(child)
  if self.by_key[child.key] then fail_at(child, "this key appears twice") end
  self[#self + 1], self.by_key[child.key] = child, child
end

-- Implements `<<`. The map's own keys win, and then those of the earlier sources.
local function merge(map, sources)
  for _, source in ipairs(sources.type == "list" and sources or { sources }) do
    if source.given and source.type ~= "map" then fail_at(source, "expected keys with values after <<") end
    for _, child in ipairs(source) do
      count_field(child, 0)
      if not map.by_key[child.key] then map:add(child) end
    end
  end
end

-- Fills the field from the event at `at`. An alias reads the events of its anchor again, so that each copy has its own
-- path and is checked by itself. No message shows an alias or a tag, since that may be a password without quotes.
local function build(field, events, at, depth)
  local event, is_unread = events[events[at].origin or at], field.file.is_unread
  count_field(field, depth)
  if event.type == "alias" then fail_at(field, "no anchor has the name after this *; put the value in quotes") end
  if event.tag and not TAGS[event.tag:match("^tag:yaml.org,2002:(.*)")] then
    fail_at(field, "harrow does not support the tag after this !; put the value in quotes")
  end
  if event.plain and NULLS[event.value] then return end
  field.given, field.type, field.value, field.plain = true, event.type, event.value, event.plain
  if event.type == "text" then return end

  local merged = {}
  at = (events[at].origin or at) + 1
  while at < event.after do
    local key, line = #field + 1, events[at].line
    if event.type == "map" then
      key, at = events[events[at].origin or at].value, at + 1
      if not key then fail_at(new_field(field, nil, line), "a key must be a single value") end
    end
    if not (is_unread and is_unread(field, key)) then
      local child = new_field(field, key ~= "<<" and key or nil, line)
      build(child, events, at, depth + 1)
      if child.key then field:add(child) else merged[#merged + 1] = child end
    end
    at = events[at].after or at + 1
  end
  for _, sources in ipairs(merged) do merge(field, sources) end
end

local function documents_of(parent, events)
  local documents, at = {}, 1
  while events[at] do
    local document = new_field(parent, nil, events[at].line)
    build(document, events, at, 0)
    if document.given then documents[#documents + 1] = document end
    at = events[at].after or at + 1
  end
  return documents
end

-- As core.yaml_events, but raises the error for a text beyond the limits.
local function events_of(name, text)
  local events, problem, line, is_limit = core.yaml_events(text)
  if is_limit then core.fail_in(name, line, TOO_LARGE:format(problem)) end
  return events, problem, line
end

-- Returns the documents that are not empty.
local function read(file, text)
  local events, problem, line = events_of(file.name, text)
  file.text = text
  if not events then fail(file, line, "cannot read the YAML: " .. problem) end
  return documents_of({ file = file }, events)
end

return { Field = Field, new_field = new_field, documents_of = documents_of, events_of = events_of, read = read }
