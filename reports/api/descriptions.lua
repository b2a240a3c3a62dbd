-- Parses the descriptions of the Lua API, which base/descriptions.sh collects from comments. The help, the definitions
-- for editors and the reference are made from the result. docs/internals/lua-api.md has the format.
local list = require "reports.list"

local descriptions = {}

descriptions.TOPICS = { "scenarios", "workloads", "generators", "faults", "checks", "target-files",
  "applications", "kubernetes", "targets", "commands", "json" }
descriptions.UNITS = { "seconds", "milliseconds", "bytes", "probability", "fraction", "percent", "ppm", "per_second" }

local function one_line(text) return text:gsub("\n", " "):gsub("  +", " "):match("^ ?(.*[^ ])") or "" end

-- Returns the text before and after the separator, or only the whole text.
local function split(text, separator)
  local first, last = text:find(separator, 1, true)
  if not first then return text end
  return text:sub(1, first - 1), text:sub(last + 1)
end

-- Reads "NAME TYPE = DEFAULT -- text" into `value`.
local function read_value(value, text)
  text, value.text = split(one_line(text), " -- ")
  text, value.default = split(text, " = ")
  value.name, value.type = split(text, " ")
  if not value.type then error(value.name .. " needs a type", 0) end
  value.required = value.default == "required"
  value.never_nil = value.required or value.default == "present"
  if value.never_nil then value.default = nil end
  return value
end

local heads = { field = read_value }

heads["function"] = function(entry, text)
  text, entry.returns = split(text, " -> ")
  local name, parameters = text:match("^([%w_.:]+)%((.*)%)$")
  if not name then error("write @function NAME(ARGUMENTS) -> TYPE", 0) end
  entry.name = name
  for parameter, mark in parameters:gmatch("([%w_.]+)(%??)") do
    table.insert(entry.parameters, { name = parameter, optional = mark == "?" })
  end
end

function heads.type(entry, text) entry.name, entry.type = split(text, " = ") end
function heads.term(entry, text) entry.name = text end

local function add_words(words, text)
  for word in text:gmatch("[^%s,]+") do words[#words + 1] = word end
end

local tags = {}

function tags.arg(entry, text) table.insert(entry.arguments, read_value({}, text)) end
function tags.option(entry, text) table.insert(entry.options, read_value({}, text)) end
function tags.options(entry, text) add_words(entry.shared, text) end
function tags.alias(entry, text) add_words(entry.aliases, text) end

function tags.example(entry, text)
  local target, code = text:match("^%((%S+)%)(%s.*)")
  code = code or text
  local indent = code:match("^\n( *)") or ""
  table.insert(entry.examples, { target = target, code = code:gsub("\n" .. indent, "\n"):match("^%s*(.-)%s*$") })
end

-- Joins each line that starts with @ and the lines that continue it.
local function blocks_of(source)
  local blocks, last = {}, {}
  for file, line, tag, text in source:gmatch("([^:]+):(%d*):(@?)([^\n]*)\n") do
    if tag == "@" and text:find("^%a") or last.file ~= file then
      local name, rest = (tag .. text):match("^@(%a+)(.*)")
      last = { tag = name or "", file = file, place = file .. ":" .. line, rest or tag .. text }
      blocks[#blocks + 1] = last
    else
      last[#last + 1] = tag .. text
    end
  end
  for _, block in ipairs(blocks) do block.text = table.concat(block, "\n") end
  return blocks
end

-- Returns the paragraphs as Markdown. Code stays as it is, a list has one line for each item, and text has one line.
local function read_paragraphs(body)
  local paragraphs = {}
  for text in (body .. "\n\n"):gmatch("( *%S.-)\n\n") do
    if text:find("^    ") then
      paragraphs[#paragraphs + 1] = text
    else
      local before, items = split("\n" .. text, "\n- ")
      paragraphs[#paragraphs + 1] = before ~= "" and one_line(before) or nil
      paragraphs[#paragraphs + 1] = items and "- " .. items:gsub("\n *(%S+)", function(word)
        return word == "-" and "\n-" or " " .. word
      end)
    end
  end
  return paragraphs
end

-- Most commands show only a few entries, and reading all their bodies would take half of the time.
local lazy_body = {}
function lazy_body.__index(entry, key)
  if key ~= "paragraphs" and key ~= "text" then return nil end
  setmetatable(entry, nil)
  entry.paragraphs = read_paragraphs(entry.body or "")
  entry.text = entry.paragraphs[1]
  return entry[key]
end

local function read_entry(block, previous)
  local entry = { kind = block.tag, file = block.file, place = block.place, parameters = {},
    arguments = {}, options = {}, shared = {}, aliases = {}, examples = {} }
  local line, body = split(block.text, "\n")
  local head, topic, group = line:match("^(.*) %[([%l-]+)/([%w-]+)%]$")
  if not head and not previous then error("the first description in a file must end in [TOPIC/GROUP]", 0) end
  entry.topic, entry.group = topic or previous.topic, group or previous.group
  entry.scope = entry.topic == "target-files" and "target-files" or "scenarios"
  heads[entry.kind](entry, one_line(head or line))

  if entry.kind ~= "term" then entry.owner, entry.key = entry.name:match("^(.*)[.:](.*)") end
  entry.body, entry.text = body, nil
  return setmetatable(entry, lazy_body)
end

-- Returns the list of entries, which also has the `types` by name and the `errors` in the source.
function descriptions.parse(source)
  local api = { types = {}, errors = {} }
  local function read(block)
    local previous = api[#api] and api[#api].file == block.file and api[#api]
    if heads[block.tag] then return table.insert(api, read_entry(block, previous)) end
    if not previous then error("a description starts with @function, @field, @type or @term", 0) end
    if not tags[block.tag] then error("there is no tag @" .. block.tag, 0) end
    tags[block.tag](previous, block.text)
  end
  for _, block in ipairs(blocks_of(source)) do
    local ok, message = pcall(read, block)
    if not ok then table.insert(api.errors, block.place .. ": " .. message) end
  end
  for _, entry in ipairs(api) do
    if entry.kind == "type" then api.types[entry.name] = entry end
  end
  return api
end

function descriptions.built_in() return descriptions.parse(require("native").embedded("gen/api.txt")) end

function descriptions.without_links(markdown) return (markdown:gsub("%[([^][]*)%]%([%w./:#_-]+%.[%w/#_-]+%)", "%1")) end

function descriptions.plain(markdown) return (descriptions.without_links(markdown):gsub("%*%*(%a.-)%*%*", "%1")) end

function descriptions.named(items, name)
  return list.find(items, function(item) return item.name == name end)
end

-- The fields and functions of a type or a library.
function descriptions.members(api, owner)
  return list.filter(api, function(entry) return entry.owner == owner end)
end

-- The entry's own options, and then those that it shares with others and does not redefine.
function descriptions.all_options(api, entry)
  local options, own = list.slice(entry.options, 1), entry.shared[1] and descriptions.members(api, entry.name)
  for _, name in ipairs(entry.shared) do
    local shared = api.types[name] and descriptions.all_options(api, api.types[name]) or {}
    for _, option in ipairs(list.flat { shared, descriptions.members(api, name) }) do
      local key = option.key or option.name
      if not descriptions.named(options, key) and not descriptions.named(own, entry.name .. "." .. key) then
        options[#options + 1] = option
      end
    end
  end
  return options
end

-- Returns a title, and the options and members that a full description lists under it.
function descriptions.contents(api, entry)
  local members = entry.kind == "type" and descriptions.members(api, entry.name) or {}
  return ({ ["function"] = "Options", term = "Keys" })[entry.kind] or "Fields",
    list.flat { descriptions.all_options(api, entry), members }
end

-- What a user writes: `time` for Scenario.time, but `cluster.size` and `cluster:kill`.
function descriptions.written_name(entry)
  if not entry.owner or not entry.owner:find("^%u") then return entry.name end
  if entry.kind == "field" and entry.owner ~= "Cluster" then return entry.key end
  return (entry.name:gsub("^%w-(%u%l*[.:])", string.lower))
end

-- The same with the arguments of a function.
function descriptions.usage(entry)
  local name = descriptions.written_name(entry)
  if entry.kind ~= "function" then return name end
  return ("%s(%s)"):format(name, table.concat(list.pluck(entry.parameters, "name"), ", "))
end

local UNNAMED = { ["[integer]"] = "list items", ["[string]"] = "other keys" }

-- The same in Markdown, for an entry or an option.
function descriptions.label(item) return UNNAMED[item.name] or "`" .. descriptions.usage(item) .. "`" end

-- The item's line in a page of the manual, with its first sentence.
function descriptions.list_line(item)
  return ("- %s: %s"):format(descriptions.label(item), (item.text or ""):match("^(.-%.) [%u`h]") or item.text)
end

-- A type for people to read: "list of seconds or false". Nested types keep the notation of the editor.
function descriptions.readable_type(type)
  if type:find("[({]") or type:find("table<") then return (type:gsub(" ?| ?", " | ")) end
  type = type:gsub("Range<([%w_]+)>", "%1|a range"):gsub("per_second", "rate per second")
  return (type:gsub("(%w+)%[%]%[%]", "list of lists of %1"):gsub("(%w+)%[%]", "list of %1"):gsub(" ?| ?", " or "))
end

return descriptions
