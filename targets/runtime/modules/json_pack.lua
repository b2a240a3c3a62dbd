-- Adds json.pack and json.unpack, which are json.encode and json.decode for values whose strings may hold any bytes.
-- JSON has only UTF-8, and many systems refuse NUL, so any other string becomes { "base64": TEXT }.
local json = ...

local function wrap(value)
  if type(value) == "string" and (value:find("\0", 1, true) or not utf8.len(value)) then
    return { base64 = base64.encode(value) }
  end
  if type(value) ~= "table" then return value end
  local copy = setmetatable({}, getmetatable(value))
  for key, part in pairs(value) do copy[key] = wrap(part) end
  return copy
end

local function unwrap(value)
  if type(value) ~= "table" then return value end
  if type(value.base64) == "string" then return base64.decode(value.base64) or value end
  for key, part in pairs(value) do value[key] = unwrap(part) end
  return value
end

--| @function json.pack(value) -> string [target-files/target-encodings]
--| Like `json.encode`, but accepts any bytes. A string with NUL or invalid UTF-8 becomes `{"base64":"/w=="}`.
--| @arg value any -- the value to encode
--| @example print(json.pack { 1, "\xff" })
function json.pack(value)
  local is_text, text = pcall(json.encode, value)
  return is_text and not text:find("\\u0000", 1, true) and text or json.encode(wrap(value))
end

--| @function json.unpack(text, mode?) -> any, string|nil
--| Decodes the result of `json.pack`. Returns the value, or else nil and an error message.
--| @arg text string -- the JSON text
--| @arg mode "exact" -- as in `json.decode`
--| @example assert(json.unpack('{"base64":"/w=="}') == "\xff")
function json.unpack(text, mode)
  local value, why = json.decode(text, mode)
  if why then return nil, why end
  if text:find('"base64"', 1, true) then return (unwrap(value)) end
  return value
end
