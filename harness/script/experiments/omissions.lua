-- The parts of a file that harrow does not perform, although the verdict depends on them. Each keeps the run from being
-- valid. A part with a name stops doing so if the user leaves it out. A harmless difference is only a note.
local core = ...
local services = core.import("nemesis/services.lua")
local omissions = {}

local ACTIVE_KINDS = core.words "Job CronJob Pod NetworkPolicy VirtualService" -- they can be a test, a load or a fault

-- `without` is the option of experiment().
function omissions.prepare(file, without)
  if type(without) ~= "table" or next(without) and not without[1] then
    core.fail('experiment: write without = { "NAME" }')
  end
  file.omitted, file.without = {}, {}
  for _, name in ipairs(without) do file.without[tostring(name)] = false end
  for name in param("without", ""):gmatch("[^,]+") do file.without[name] = false end
end

-- Returns whether the user leaves out the part with this name, which is in the field.
function omissions.is_left_out(field, name)
  if field.file.without[name] == nil then return false end
  field.file.without[name] = true
  field:note("harrow leaves out %s, as you asked", name)
  field:skip()
  return true
end

-- Records that harrow does not perform the field, if that is given. `name` is that by which it can be left out.
function omissions.add(field, text, name)
  if not field.given then return end
  local file = field.file
  text = ("%s:%d: %s"):format(file.name:match("[^/]*$"), field.line, text)
  if name then text = ("%s; to run the rest without it, use --set without=%s"):format(text, name) end
  if not core.contains(file.omitted, text) then table.insert(file.omitted, text) end
  field:skip()
end

-- Call this for a document that is not an experiment. A workload may be there because the file is also the target.
function omissions.check_skipped(root)
  local kind = root:get("kind")
  if not core.contains(ACTIVE_KINDS, kind:text()) then return end
  local name = root:get("metadata"):get("name"):text(kind:text())
  if services.named(name) or omissions.is_left_out(kind, name) then return end
  omissions.add(kind, ("harrow does not apply the %s %s"):format(kind:text(), name), name)
end

-- Returns the texts for the field `omitted` of a step, and adds a note about the names that the file lacks.
function omissions.of(file, notes)
  local unused = {}
  for name, is_used in pairs(file.without) do unused[#unused + 1] = not is_used and name or nil end
  if unused[1] then notes[#notes + 1] = file.name .. " has no part named " .. table.concat(unused, ", ") end
  return file.omitted
end

return omissions
