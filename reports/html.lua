-- Builds HTML and SVG. Every string is escaped, unless html.raw marks it, so users' text can never become markup.
--
--   html.p { class = "note", "seed ", 7, html.b(name), failed and "failed", { "a", "list" } }
--
-- Any name that this file does not define is an element. In an attribute's name, "_" stands for "-". Children and
-- attributes that are nil or false are left out.
local native = require "native"
local list = require "reports.list"

local TEXT_BYTES_MAX = 32 << 10
local VALUE_BYTES_MAX = 240
local VOID = { br = true, hr = true, input = true, meta = true }

local html = {}
local Markup = { __tostring = function(markup) return markup.text end }

function html.raw(text) return setmetatable({ text = text }, Markup) end

-- Escapes text, and makes control characters, bidirectional characters and invalid UTF-8 visible. If the text is longer
-- than bytes_max, a note replaces its middle.
function html.clip(text, bytes_max) return html.raw(native.escape(text or "", bytes_max)) end

-- For a key, a value or an error in a table.
function html.value(text) return html.clip(text, VALUE_BYTES_MAX) end

local function append(out, child)
  if getmetatable(child) == Markup then
    out[#out + 1] = child.text
  elseif type(child) == "table" then
    for _, item in ipairs(list.present(child)) do append(out, item) end
  elseif child then
    out[#out + 1] = native.escape(tostring(child), TEXT_BYTES_MAX)
  end
end

local function attribute(name, value)
  name = name:gsub("_", "-")
  if value == true then return " " .. name end
  if math.type(value) == "float" then value = ("%.6g"):format(value) end
  return (' %s="%s"'):format(name, native.escape(tostring(value)))
end

local function element(tag, content)
  local out = { "<" .. tag }
  if type(content) == "table" and getmetatable(content) ~= Markup then
    for _, name in ipairs(list.keys(content)) do
      if content[name] then out[#out + 1] = attribute(name, content[name]) end
    end
  end
  out[#out + 1] = ">"
  append(out, content)
  if not VOID[tag] then out[#out + 1] = "</" .. tag .. ">" end
  return html.raw(table.concat(out))
end

return setmetatable(html, {
  __index = function(_, tag)
    return function(content) return element(tag, content) end
  end,
})
