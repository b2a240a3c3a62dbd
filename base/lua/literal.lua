-- Writes values as Lua text. Strings are quoted and stay on one line, so nothing in a user's file can become code, or
-- a line that harrow would read as options.
local literal, Code = {}, {}

-- Returns a value that is written as `text` itself. If there is a table `argument`, it follows, as in a call.
function literal.code(text, argument) return setmetatable({ code = text, argument = argument }, Code) end

-- Without `indent`, the text is one short line: keys must be names, and 2.0 becomes 2. With it, each field has a line,
-- and its key is quoted.
function literal.of(value, indent)
  if type(value) == "string" then return (("%q"):format(value):gsub("\n", "n")) end
  if type(value) == "number" and not indent then return ("%.14g"):format(value) end
  if type(value) ~= "table" then return type(value) == "userdata" and "nil" or tostring(value) end -- as for json.null
  if getmetatable(value) == Code then
    return value.code .. (value.argument and " " .. literal.of(value.argument, indent) or "")
  end

  local fields, inner = {}, indent and indent .. "  "
  for key, item in pairs(value) do
    local label = math.type(key) and "" or (indent and "[" .. literal.of(key) .. "]" or key) .. " = "
    fields[#fields + 1] = label .. literal.of(item, inner)
  end
  if not fields[1] then return "{}" end
  if not indent then return "{ " .. table.concat(fields, ", ") .. " }" end
  return "{\n" .. inner .. table.concat(fields, ",\n" .. inner) .. ",\n" .. indent .. "}"
end

return literal
