-- Compares a Compose project with the rows of keys.lua.
local core = ...
local findings = core.module "targets/translation/findings"

local type_names = { text = "a text", number = "a whole number", boolean = "true or false", list = "a list",
  map = "a mapping" }

local function type_of(value)
  if type(value) == "table" then return getmetatable(value) and "list" or "map" end -- json.decode marks lists
  if type(value) == "string" then return not value:find("%z") and "text" end
  return math.type(value) == "integer" and value >= 0 and "number" or type(value) == "boolean" and "boolean"
end

local function asks_for_nothing(row, value)
  for _, harmless in ipairs(row.unless) do
    if value == harmless then return true end
  end
  return value == false or value == "" or type(value) == "table" and next(value) == nil
end

local function join(path, key) return path == "" and key or path .. "." .. key end

local check

local function check_keys(rows, value, place, path)
  local known, is_sound = {}, true
  for key, row in pairs(rows) do
    known[#known + 1] = key
    if value[key] == json.null then value[key] = nil end
    if value[key] ~= nil or row.required then
      is_sound = check(row, value[key], place, join(path, key)) and is_sound
    end
  end
  for key in pairs(value) do
    local is_extension = key:find("^x%-")
    local advice = not rows[key] and core.did_you_mean(key, is_extension and { "x-harrow" } or known)
    if advice and (advice ~= "" or not is_extension) then
      findings.refuse(place, join(path, key), "harrow does not know this key here%s",
        key == "x-harrow" and "" or advice)
    end
  end
  return is_sound
end

-- Compares a value with its row of keys.lua, and removes its nulls. Returns whether it has the types that the row says.
function check(row, value, place, path)
  if row.unless and not asks_for_nothing(row, value) then
    if row.refused then findings.refuse(place, path, row.refused) else findings.ignore(place, path) end
  elseif row.type and row.type ~= type_of(value) then
    findings.refuse(place, path, "expected %s, as `docker compose config --format json` writes it",
      type_names[row.type])
    return false
  end
  if row.keys then return check_keys(row.keys, value, place, path) end

  local is_sound = true
  for key, item in pairs(row.item and value or {}) do
    -- A null is a network without options, or a variable that the user's environment does not have.
    if item == json.null and row.type == "map" then value[key] = row.item.keys and {} or nil end
    if value[key] ~= nil and place == "" then
      is_sound = check(row.item, value[key], path:sub(1, -2) .. " " .. key, "") and is_sound
    elseif value[key] ~= nil then
      is_sound = check(row.item, value[key], place, path) and is_sound
    end
  end
  return is_sound
end

return check
