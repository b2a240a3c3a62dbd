-- Collects what harrow refuses and ignores in the user's files, so that the user learns all of it at once.
-- A `place` is the path of a Compose file's service, such as "services.db", or "" for the top of the file.
local core = ...
local findings = {}
local ignored, notes = {}, {}

local function add_once(list, text)
  if not list[text] then list[#list + 1], list[text] = text, true end
end

function findings.refuse(place, key, reason, ...)
  findings.problems:add(core.path, nil, place .. (place ~= "" and key ~= "" and "." or "") .. key, reason:format(...))
end

function findings.ignore(place, key)
  ignored[key] = ignored[key] or {}
  if place ~= "" then add_once(ignored[key], place:match("%.(.*)")) end
end

function findings.note(text, ...) add_once(notes, text:format(...)) end

function findings.stop_if_refused()
  if findings.problems[1] then error(table.concat(findings.problems:lines(), "\n"), 0) end
end

findings.problems = core.module("base/lua/problems").new(findings.stop_if_refused)

function findings.warnings()
  local parts = {}
  for key, names in pairs(ignored) do
    parts[#parts + 1] = #names > 0 and ("%s (%s)"):format(key, table.concat(names, ", ")) or key
  end
  if #parts == 0 then return { table.unpack(notes) } end
  return { "harrow ignores " .. table.concat(parts, ", "), table.unpack(notes) }
end

return findings
