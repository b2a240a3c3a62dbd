-- Finds what a name in `harrow help NAME` stands for in the Lua API.
local descriptions = require "reports.api.descriptions"
local list = require "reports.list"

local api = descriptions.built_in()
local lookup = { api = api }

local field_of = {} -- the field that holds a type: "cluster" for ClusterSettings
for _, entry in ipairs(api) do
  for type in (entry.kind == "field" and entry.type or ""):gmatch("%u%w+") do
    field_of[type] = field_of[type] or entry.key
  end
end

-- The ways in which a name can refer to an entry. Each function returns the entry's names of that kind.
local WAYS = {}

function WAYS.exact(entry)
  local path = field_of[entry.owner] and field_of[entry.owner] .. "." .. entry.key
  local names = list.present { entry.name, descriptions.written_name(entry), path }
  if entry.kind == "type" or entry.owner then names[#names + 1] = entry.name:lower() end
  return list.flat { names, entry.aliases }
end

function WAYS.listed(entry)
  if entry.kind == "type" then return {} end
  return { entry.topic, entry.group, entry.owner and entry.owner:match("^%l.*") }
end

function WAYS.related(entry)
  local names = { entry.key }
  for value in (entry.kind == "type" and entry.type or ""):gmatch('"([%w_]+)"') do names[#names + 1] = value end
  for _, option in ipairs(entry.options) do
    if option.name:find("^%a") then
      names[#names + 1] = option.name
      names[#names + 1] = (field_of[entry.name] or descriptions.written_name(entry)) .. "." .. option.name
    end
  end
  return names
end

-- Returns the entries that have this name (`exact`), that are in a topic, group or library of this name (`listed`), and
-- whose name ends in it or that have it as an option or a value (`related`).
-- "api/" before the name sets it apart from a command.
function lookup.find(typed)
  local name, found = typed:gsub("^api/", ""), {}
  for way, names_of in pairs(WAYS) do
    found[way] = list.filter(api, function(entry) return list.has(names_of(entry), name) end)
  end
  found.related = list.without(found.related, list.flat { found.exact, found.listed })
  return found
end

-- All names that lookup.find knows, in the form of the one that was typed.
function lookup.names(typed)
  local prefix, names = typed:match("^api/") or "", { api = true }
  for _, entry in ipairs(api) do
    for _, names_of in pairs(WAYS) do
      for _, name in ipairs(names_of(entry)) do names[prefix .. name] = true end
    end
  end
  return list.keys(names)
end

return lookup
