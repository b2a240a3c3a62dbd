-- Random transactions, and a model of the store that predicts every answer. The workloads use the steps in a few fixed
-- patterns, each with keys of one type. These transactions mix the steps on the same keys, so many of them fail
-- halfway. The `watch` workload tests `changes` and `compact`.
local KEYS, LEASES, TTL_MS = { "a", "a1", "a2", "b" }, { "x", "y" }, 3600000 -- the keys are sorted; no lease expires
local ANSWERED = { read = true, range = true, past = true, revision = true, ["else"] = true, leases = true,
  grant = true, keepalive = true, revoke = true }
local seen = 0 -- the newest revision that the client knows

local function draw_step()
  local f, key, n = choose { "read", "write", "write", "delete", "delete", "cas", "append", "set-add", "set-add", "add",
    "compare", "compare", "range", "past", "attach", "leases" }, choose(KEYS), random(3)
  if f == "compare" then
    local field = choose { "value", "lease", "version", "created", "changed" }
    local how = (field == "value" or field == "lease") and choose { "=", "!=" } or choose { "=", "!=", "<", ">" }
    local near = ({ value = n, lease = 0, version = n - 1 })[field] or math.max(0, seen - random(0, 4))
    return { f, key, { near, field .. " " .. how } }
  end
  local arguments = { cas = { random(3), n }, add = choose { n, math.maxinteger }, range = n - 1,
    past = math.max(0, seen + 1 - random(0, 6)), attach = choose(LEASES) }
  return { f, key, f ~= "read" and f ~= "delete" and (arguments[f] or n) or nil }
end

local function draw_transaction()
  if chance(0.15) then
    local f = choose { "grant", "grant", "keepalive", "revoke" }
    return { f = "transact", value = { { f, choose(LEASES), TTL_MS } } }
  end
  local steps = {}
  for i = 1, random(4) do steps[i] = draw_step() end
  if chance(0.3) then table.move({ { "else" }, draw_step(), draw_step() }, 1, 3, #steps + 1, steps) end
  table.insert(steps, random(#steps + 1), { "revision" })
  return { f = "transact", value = steps }
end

local function text_of(value)
  if type(value) ~= "table" then return tostring(value) end
  local parts = {}
  for i, item in ipairs(value) do parts[i] = text_of(item) end
  return "[" .. table.concat(parts, " ") .. "]"
end

local function result_of(steps, answers)
  if not answers then return "refused" end
  local shown = {}
  for i, step in ipairs(steps) do shown[i] = ANSWERED[step[1]] and answers[i] or "-" end
  return text_of(shown)
end

local function transact(store, op)
  local answers = store:try(op.value)
  for i, step in ipairs(op.value) do seen = step[1] == "revision" and answers and answers[i] or seen end
  return result_of(op.value, answers)
end

-- The model. A row is never modified, so a transaction needs only a shallow copy of the rows. `leases` is a set of
-- names, and also lists them in the order of their last grant or renewal.
local revision, rows_at, leases = 0, { [0] = {} }, {}
local ABSENT = { version = 0, created = 0, changed = 0, lease = 0 }

local function copy(t)
  local new = {}
  for key, value in pairs(t) do new[key] = value end
  return new
end

local function compare(row, with, text)
  local field, how = text:match("(%a+) (.*)")
  local is = row[field]
  if field == "value" and row.kind ~= "register" then is = nil end
  return how == "=" and is == with or how == "!=" and is ~= with or how == "<" and is < with or how == ">" and is > with
end

-- If the first transaction of a key wrote it twice, the store cannot tell that the key was absent before.
local function knows_past(key, wanted)
  for at = 1, revision do
    if rows_at[at][key] and at > wanted then return rows_at[at][key].version == 1 end
    if rows_at[at][key] then break end
  end
  return wanted <= revision
end

-- Returns "ok" and the answer, or "mismatch", or "refused".
local function run_step(t, f, key, argument)
  local row = t.rows[key] or ABSENT
  local function put(kind, value)
    t.has_changed, t.rows[key] = true, { kind = kind, value = value, changed = revision + 1, lease = 0,
      created = row.kind and row.created or revision + 1, version = row.version + 1 }
  end
  if f == "compare" and not compare(row, argument[1], argument[2]) then return "mismatch" end
  if f == "cas" and not compare(row, argument[1], "value =") then return "mismatch" end
  if f == "write" or f == "cas" then put("register", f == "cas" and argument[2] or argument) end
  if f == "delete" and row.kind then t.has_changed, t.rows[key] = true, nil end
  if f == "add" then
    if (row.kind or "counter") ~= "counter" or (row.value or 0) > math.maxinteger - argument then return "refused" end
    put("counter", (row.value or 0) + argument)
  elseif f == "append" or f == "set-add" then
    if (row.kind or "list") ~= "list" then return "refused" end
    local list = copy(row.value or {})
    for _, element in ipairs(list) do
      if f == "set-add" and element == argument then return "ok" end
    end
    list[#list + 1] = argument
    put("list", list)
  elseif f == "attach" then
    if not (row.kind and leases[argument]) then return "refused" end
    t.has_changed, t.rows[key] = true, copy(row)
    t.rows[key].lease = argument
  elseif f == "past" then
    if not knows_past(key, argument) then return "refused" end
    return "ok", (rows_at[argument][key] or ABSENT).value
  elseif f == "range" then
    local found = {}
    for _, name in ipairs(KEYS) do
      local r = name:sub(1, #key) == key and (argument == 0 or #found < argument) and t.rows[name]
      if r then found[#found + 1] = { name, r.value, r.changed, r.created, r.version } end
    end
    return "ok", found
  elseif f == "leases" then
    local found = {}
    for i, name in ipairs(leases) do found[i] = { name, TTL_MS, 0, 0, 0 } end
    return "ok", found
  end
  return "ok", f == "read" and row.value or nil
end

local function commit(t)
  if t.has_changed then revision, rows_at[revision + 1] = revision + 1, t.rows end
end

-- Returns the answers, or nil and the status of the step that has failed.
local function run_branch(steps, from, to, answers)
  local t = { rows = copy(rows_at[revision]) }
  for i = from, to do
    local status
    status, answers[i] = run_step(t, table.unpack(steps[i]))
    if status ~= "ok" then return nil, status end
  end
  commit(t)
  for i = from, to do answers[i] = steps[i][1] == "revision" and revision or answers[i] end
  return answers
end

local function run_on_lease(f, lease)
  local existed, t = leases[lease], { rows = copy(rows_at[revision]) }
  if f == "grant" and existed then return nil end
  for i, name in ipairs(leases) do
    if name == lease then table.remove(leases, i) end
  end
  leases[lease] = f == "grant" or f == "keepalive" and existed
  if leases[lease] then table.insert(leases, lease) end
  if f == "grant" then return { TTL_MS } end
  if f == "keepalive" then return { existed and TTL_MS or 0 } end
  for key, row in pairs(rows_at[revision]) do
    if row.lease == lease then t.has_changed, t.rows[key] = true, nil end
  end
  commit(t)
  return { existed and 1 or 0 }
end

local function run_transaction(steps)
  if #steps == 1 then return run_on_lease(table.unpack(steps[1])) end
  local other = 1
  while steps[other] and steps[other][1] ~= "else" do other = other + 1 end
  local answers, status = run_branch(steps, 1, other - 1, {})
  return answers or status == "mismatch" and steps[other] and run_branch(steps, other + 1, #steps, { [other] = 1 })
end

-- One client sends the transactions, so their order is known. Its timeout outlasts the faults, so it gets each answer,
-- if need be from its session.
local function follows_the_model(history)
  revision, rows_at, leases = 0, { [0] = {} }, {}
  for op in history:ops { f = "transact" } do
    if op.status ~= "ok" then return false, "a transaction was not answered", { op.index } end
    local expected = result_of(op.argument, run_transaction(op.argument))
    if op.result ~= expected then
      return false, ("%s gave %s instead of %s"):format(text_of(op.argument), op.result, expected), { op.index }
    end
  end
  return true
end

return {
  settle = 60, min_ops = 1, stable = true,
  nodes = 3, time = 8, client = { timeout = 30, try_timeout = 0.1 },
  cluster = { snapshot_entries = choose { 8, 50 }, snapshot_bytes = choose { 64, 1 << 20 },
    reads = choose { "index", "log" } },
  workload = generator { clients = 1, ordered = true, recipes = { transact = transact },
    gen.rate(50, draw_transaction) },
  nemesis = {
    every { fault = process.restart("leader"), min = 1, max = 3 },
    every { fault = network.loss { p = 0.2, clients = "only" }, min = 1, max = 2, duration = 0.5 },
  },
  checks = { check("the store follows its model", follows_the_model) },
}
