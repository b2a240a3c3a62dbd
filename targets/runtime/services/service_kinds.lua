-- Splits a service whose target has `kinds` into one service for each kind, so that majorities, faults and digests are
-- per kind. The kind that serves clients keeps the service's name. services.lua runs this file, and gets the list.
local whole, file, core = ...

-- These fields are about reaching the service, so only the serving kind has them.
local serving_fields = { hostname = true, aliases = true, addresses = true, tests = true, operations = true,
  client = true }

local function copy(from, except)
  local to = {}
  for key, value in pairs(core.with_inherited(from, true)) do
    if not (except and except[key]) then to[key] = value end
  end
  return to
end

local function refuse(why) core.fail(whole.name, "its target has kinds, " .. why) end

local function part_of(kind, remaining)
  local part = copy(whole)
  part.kind, part.count = kind.name, math.tointeger(kind.nodes) or remaining
  part.shipped = whole.shipped and not kind.after -- the judge assumes that a shipped service uses no other one
  if kind.serves == false then
    part.name = whole.name .. "-" .. kind.name
    part.given, part.file = copy(whole.given, serving_fields), copy(whole.file, serving_fields)
    part.given.serves = false
    core.check(part.name, part.given)
    if file.services[part.name] then refuse(("and one needs the name %s; rename that service"):format(part.name)) end
  end
  return part
end

-- Each service with such a function owes a leader among its own nodes, which a correct kind may never have.
for _, field in ipairs { "status", "leader", "leaders" } do
  if whole.file[field] then refuse(("so it cannot have `%s`; describe each kind as a service"):format(field)) end
end

local least, can_grow = core.check_kinds(whole.name, whole.target.kinds)
local count = math.tointeger(whole.given.count) or least
if count < least or count > least and not can_grow then
  refuse(("so count must be %s%d, for all kinds together"):format(can_grow and "at least " or "", least))
end

local parts, by_kind, serving = {}, {}, 0
for i, kind in ipairs(whole.target.kinds) do
  local part = part_of(kind, count - least + 1)
  parts[i], by_kind[kind.name], part.after = part, part, by_kind[kind.after]
  if kind.serves ~= false then serving = serving + 1 end
end
if serving ~= 1 then refuse("of which exactly one must serve clients; describe each kind as a service") end
return parts
