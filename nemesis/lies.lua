-- Draws the rules of process.lie. A rule has the fields of the primitive fault "lie".
local core = ...

local RULES_MAX = 4
local of_numbers = { "plus_one", "minus_one", "zero", "huge", "earlier" }
local of_payloads = { "changed", "changed", "changed", "empty", "empty", "earlier" }

local function where(list, condition)
  local found = {}
  for _, item in ipairs(list) do found[#found + 1] = condition(item) and item or nil end
  return found
end

-- Chooses a field first, and then either all messages that have it or one of them, since most kinds are rarely sent.
-- `kinds` are the messages to choose from, each with its `name` and its `fields`.
local function draw_change(rule, kinds)
  local numbers, has_payload = {}, false
  for _, kind in ipairs(kinds) do
    for _, name in ipairs(kind.fields) do
      if name == "payload" then has_payload = true else numbers[#numbers + 1] = name end
    end
  end
  rule.field = rule.field or has_payload and chance(0.55) and "payload" or #numbers > 0 and choose(numbers) or "payload"
  rule.how = choose(rule.field == "payload" and of_payloads or of_numbers)
  return where(kinds, function(kind) return core.contains(kind.fields, rule.field) end)
end

local function draw_rule(given, peers)
  local rule = { message = given.message, field = given.field, receivers = given.receivers, copies = given.copies }
  local kinds, clients = core.message_kinds()
  kinds = where(kinds, function(kind) return kind.name == (given.message or kind.name) end)
  if #kinds == 0 or not given.field and chance(0.25) then
    rule.how = choose { given.copies and "repeated" or "withheld", "repeated", "earlier" }
  else
    kinds = draw_change(rule, kinds)
  end

  if not rule.message and #kinds > 0 and chance(0.5) then rule.message = choose(kinds).name end
  if rule.how == "withheld" and not (rule.message or rule.receivers) and chance(0.3) then
    rule.client = random(clients)
  elseif not rule.receivers and rule.message ~= "answer" and #peers > 1 and chance(0.5) then
    rule.receivers = table.move(shuffle(peers), 1, random(#peers - 1), 1, {})
    table.sort(rule.receivers)
  end
  local repeats = rule.how == "repeated" or chance(rule.how == "changed" and 0.5 or 0.15) -- changed copies all differ
  if repeats and not rule.copies and rule.how ~= "withheld" then
    rule.copies = choose { 3, 1000, 1000 }
  end
  return rule
end

-- Returns a few rules. They keep the fields that `given` has, and some are only for some of the `peers`.
local function draw(given, peers)
  local rules = {}
  for i = 1, random(2, RULES_MAX) do rules[i] = draw_rule(given, peers) end
  return rules
end

return { draw = draw }
