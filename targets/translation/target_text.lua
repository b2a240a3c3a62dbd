-- Writes the target file of a translation.
local core = ...
local findings = core.module "targets/translation/findings"
local literal = core.module "base/lua/literal"
local target_text = {}

local TEXT_BYTES_MAX = 7 << 20 -- a replay reads it, with the shipped modules that it uses, as a file of 8 MiB

-- Returns less than the size of the value's text. Writing that text would take far longer.
local function bytes_of(value)
  local bytes = type(value) == "string" and #value or 1
  for key, item in pairs(type(value) == "table" and value or {}) do bytes = bytes + bytes_of(key) + bytes_of(item) end
  return bytes
end

-- Returns a name that a target file allows and no other service has.
function target_text.shorten(name, taken)
  local base = name:gsub("[^%w_-]", "_")
  local short, number = base:sub(1, core.name_max), 1
  while short ~= name and taken[short] do
    number = number + 1
    short = base:sub(1, core.name_max - #("_" .. number)) .. "_" .. number
  end
  taken[short] = true
  if short ~= name then findings.note("in scenarios and results, the service %s is called %s", name, short) end
  return short
end

-- Completes the field `secrets`, which has those that the user has given in x-harrow, with those that the translation
-- has found and with the passwords in the variables of the services.
function target_text.add_secrets(file, found)
  local given = file.secrets
  if given ~= nil and type(given) ~= "table" then return end -- the target file's reader refuses it
  for key, value in pairs(given or {}) do found[found[key] and "x-harrow/" .. key or key] = value end
  file.secrets = next(found) and found
  local warning = core.module "targets/runtime/services/passwords" (file, core.can_mask)
  if warning then findings.note("%s", warning) end
end

-- Since its keys are quoted, harrow finds no line for an error in a field. That would be a line of this text, and not
-- of the user's file.
function target_text.of(file, origin)
  local text = bytes_of(file) <= TEXT_BYTES_MAX
    and ("-- harrow has translated %s into this target file.\nreturn %s\n"):format(origin, literal.of(file, ""))
  if not text or #text > TEXT_BYTES_MAX then
    error("its services have more than 7 MiB of settings, variables and files; leave out some of them", 0)
  end
  return text
end

return target_text
