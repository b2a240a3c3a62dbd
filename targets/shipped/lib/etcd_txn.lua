-- Executes the steps { name, key, argument } of a transaction with etcd's Txn. If one Txn cannot do that, it reads the
-- keys first, and writes on the condition that they have not changed.
local alone = require "lib.etcd_services"
local gateway = require "lib.etcd_gateway"
local call, unanswered, encode, decode = gateway.call, gateway.unanswered, gateway.encode, gateway.decode
local lease_number, range_request = gateway.lease_number, gateway.range_request

-- The things that can be compared, with their names as a comparison target and as a field of a key.
local compared = {
  value = { "VALUE", "value" },
  version = { "VERSION", "version" },
  created = { "CREATE", "create_revision" },
  changed = { "MOD", "mod_revision" },
  lease = { "LEASE", "lease" },
}
local comparisons = { ["="] = "EQUAL", ["!="] = "NOT_EQUAL", ["<"] = "LESS", [">"] = "GREATER" }

-- Returns the subject, the operator and the operand of a compare or cas step.
local function comparison(name, argument)
  if name == "cas" then return "value", "=", argument[1] end
  if type(argument) ~= "table" then return "value", "=", argument end
  local what, how = tostring(argument[2]):match("^(%a*) *(%p*)$")
  what, how = what == "" and "value" or what, how == "" and "=" or how
  assert(compared[what] and comparisons[how], "compare needs a value, or a list such as { 0, \"version =\" }")
  return what, how, argument[1]
end

local function compare_request(key, what, how, operand)
  if what == "value" and operand == nil then what, operand = "created", 0 end
  local target, field = table.unpack(compared[what])
  return { key = base64.encode(key), target = target, result = comparisons[how],
    [field] = what == "value" and encode(operand) or operand }
end

-- Converts a key from etcd's answer to a row. A missing key gets default values.
local function row_of(found)
  ---@type table<string, any>
  local row = { key = found and base64.decode(found.key), value = found and decode(found.value) }
  for what, names in pairs(compared) do
    if what ~= "value" then row[what] = math.tointeger(found and found[names[2]] or 0) end
  end
  return row
end

local function holds(found, how, operand)
  if how == "=" then return json.pack(found) == json.pack(operand) end
  if how == "!=" then return json.pack(found) ~= json.pack(operand) end
  if type(found) ~= "number" or type(operand) ~= "number" then return false end
  return how == "<" and found < operand or how == ">" and found > operand
end

local function put(key, value)
  return { requestPut = { key = base64.encode(key), value = encode(value) } }
end

-- The Txn request for each step. "row" reads all fields of a key.
local requests = {
  read = function(key, _, connection)
    return { requestRange = { key = base64.encode(key), serializable = connection.serializable } }
  end,
  row = function(key) return { requestRange = { key = base64.encode(key) } } end,
  past = function(key, revision) return { requestRange = { key = base64.encode(key), revision = revision } } end,
  range = function(beginning, limit, connection)
    local request = range_request(beginning)
    request.limit, request.serializable = limit, connection.serializable
    return { requestRange = request }
  end,
  write = put,
  cas = function(key, pair) return put(key, pair[2]) end,
  delete = function(key) return { requestDeleteRange = { key = base64.encode(key) } } end,
  attach = function(key, lease)
    return { requestPut = { key = base64.encode(key), ignore_value = true, lease = lease_number(lease) } }
  end,
}

local answers = {
  read = function(found) return found[1] and decode(found[1].value) end,
  past = function(found) return found[1] and decode(found[1].value) end,
  row = function(found) return row_of(found[1]) end,
  range = function(found)
    local rows = {}
    for i, each in ipairs(found) do
      local row = row_of(each)
      rows[i] = { row.key, row.value, row.changed, row.created, row.version }
    end
    return rows
  end,
}

local writes = { write = true, cas = true, delete = true, attach = true }

-- Executes the steps in one Txn, with `compare` as extra conditions. Returns their answers; or false if a comparison
-- failed; or nil, the reason, and whether the request may have had an effect.
local function run(connection, steps, compare)
  local request = { compare = json.array(compare), success = json.array() }
  local list, other, places, puts, changes = request.success, #steps + 1, {}, {}, false
  for i, step in ipairs(steps) do
    local name, key, argument = step[1], step[2], step[3]
    if name == "compare" or name == "cas" then
      compare[#compare + 1] = compare_request(key, comparison(name, argument))
    elseif name == "else" then
      list, other, puts = json.array(), i, {}
      request.failure = list
    end
    changes = changes or writes[name]
    if name == "attach" and puts[key] then
      puts[key].lease = lease_number(argument)
    elseif requests[name] then
      list[#list + 1] = requests[name](key, argument, connection)
      places[i], puts[key] = #list, list[#list].requestPut
    end
  end
  -- etcd may answer a Txn from stale data if it has neither a read nor a write.
  if #request.success == 0 then request.success[1] = requests.row("\0") end
  local answer, reason, sent = call(connection, "/kv/txn", request)
  if not answer then return nil, reason, sent and changes end
  if not answer.succeeded and not request.failure then return false end
  local found = { [other] = not answer.succeeded and 1 or nil }
  for i = answer.succeeded and 1 or other + 1, answer.succeeded and other - 1 or #steps do
    local name = steps[i][1]
    if answers[name] then found[i] = answers[name](answer.responses[places[i]].response_range.kvs or {}) end
    if name == "revision" then found[i] = math.tointeger(answer.header.revision) end
  end
  return found
end

local function with(list, element)
  list = json.array(table.move(list or {}, 1, #(list or {}), 1, {}))
  list[#list + 1] = element
  return list
end

-- Steps whose new value depends on the old one: the type that the old value must have, and how to compute the new.
local updates = {
  append = { "table", with },
  ["set-add"] = { "table", function(set, element)
    for _, present in ipairs(set or {}) do
      if present == element then return set end
    end
    return with(set, element)
  end },
  add = { "number", function(count, amount) return (count or 0) + amount end },
}

-- Whether one Txn can execute the steps. A Txn compares before it writes, compares values as strings, and writes each
-- key once.
local function is_native(steps)
  local written, other = {}, false
  for _, step in ipairs(steps) do
    local name, key = step[1], step[2]
    if name == "compare" or name == "cas" then
      local what, how, operand = comparison(name, step[3])
      local exact = what ~= "value" or how == "=" or (how == "!=" and operand == nil)
      if not exact or other or written[key] then return false end
    elseif name == "else" then
      written, other = {}, true
    end
    if updates[name] or (writes[name] and name ~= "attach" and written[key]) then return false end
    if writes[name] then written[key] = true end
  end
  return true
end

-- Evaluates the steps from first to last on the rows that were read. Returns steps for a Txn that writes each key once,
-- and the answers that are already known; nil if a comparison fails; or false and an outcome.
local function evaluate(steps, first, last, rows)
  local plain, known, values, written, ranged = {}, {}, {}, {}, 0
  for key, row in pairs(rows) do values[key] = row.value end
  for i = 1, #steps do plain[i] = { "nothing" } end
  for i = first, last do
    local name, key, argument = table.unpack(steps[i], 1, 3)
    local update = updates[name]
    if name == "compare" or name == "cas" then
      local what, how, operand = comparison(name, argument)
      local found = rows[key][what]
      if what == "value" then found = values[key] end
      if not holds(found, how, operand) then return nil end
      if name == "cas" then name, argument = "write", argument[2] end
    elseif update then
      local value = values[key]
      if value ~= nil and type(value) ~= update[1] then return false, fail("the key holds a " .. type(value)) end
      name, argument = "write", update[2](value, argument)
    end
    if name == "write" or name == "delete" then
      assert(not written[key] or ranged < written[key], "etcd cannot look at a range between two writes of a key")
      for k = first, i do
        if plain[k][2] == key and writes[plain[k][1]] then plain[k] = { "nothing" } end
      end
      values[key], written[key] = argument, i
    end
    if name == "read" and written[key] then
      known[i] = values[key]
    elseif name ~= "compare" then
      plain[i] = { name, key, argument }
    end
    if name == "range" then ranged = i end
  end
  return plain, known
end

-- Reads the keys that the steps depend on, and evaluates the steps. Returns steps, the known answers, and comparisons
-- that hold until someone changes those keys; or nil and an outcome.
local function prepare(connection, steps)
  local reads, rows, guards, other = {}, {}, {}, #steps + 1
  for i, step in ipairs(steps) do
    local name, key = step[1], step[2]
    if name == "else" then other = math.min(other, i) end
    if (updates[name] or name == "compare" or name == "cas") and not rows[key] then
      reads[#reads + 1], rows[key] = { "row", key }, true
    end
  end
  local found, reason = run(connection, reads, {}) ---@type any, any
  if not found then return nil, unanswered(reason, false) end
  for i, read in ipairs(reads) do
    rows[read[2]] = found[i]
    guards[i] = compare_request(read[2], "changed", "=", found[i].changed)
  end
  local plain, known = evaluate(steps, 1, other - 1, rows)
  if plain == nil and other <= #steps then
    plain, known = evaluate(steps, other + 1, #steps, rows)
    if plain then known[other] = 1 end
  end
  if not plain then return nil, known or fail("mismatch") end
  return plain, known, guards
end

-- An attempt that lost a race changed nothing, so it is repeated. One without an answer is not: it may have taken
-- effect.
local function run_all(connection, steps)
  if is_native(steps) then
    local found, reason, sent = run(connection, steps, {})
    if found == false then return nil, fail("mismatch") end
    return found, not found and unanswered(reason, sent)
  end
  while true do
    local plain, known, guards = prepare(connection, steps)
    if not plain then return nil, known end
    local found, reason, sent = run(connection, plain, guards)
    if found then
      for i, answer in pairs(known) do found[i] = answer end
      return found
    end
    if found == nil then return nil, unanswered(reason, sent) end
  end
end

local aliases = { r = "read", w = "write" }
local echoed = { write = true, cas = true, append = true, ["set-add"] = true, add = true }
local others = { compare = true, ["else"] = true, revision = true }

local function orders_values(name, argument)
  if name ~= "compare" then return false end
  local what, how = comparison(name, argument)
  return what == "value" and (how == "<" or how == ">")
end

return function(connection, _, given)
  local name, key, argument = table.unpack(given[1], 1, 3)
  if alone[name] and #given == 1 then return alone[name](connection, key, argument) end
  local steps = {}
  for i, step in ipairs(given) do
    name = aliases[step[1]] or step[1]
    local known = alone[name] or requests[name] or updates[name] or others[name]
    local wrong = not known and "etcd has no such step" or alone[name] and "it must be the only step of its transaction"
      or orders_values(name, step[3]) and "values have no order; compare them with = or !="
    if wrong then return fail(("wrong step %d, '%s': %s"):format(i, step[1], wrong)) end
    steps[i] = { name, step[2], step[3] }
  end
  local found, outcome = run_all(connection, steps)
  if not found then return outcome end
  local results = {}
  for i, step in ipairs(steps) do
    local answer = found[i]
    if echoed[step[1]] then answer = step[3] end
    results[i] = { n = 3, given[i][1], step[2], answer }
  end
  return ok(results)
end
