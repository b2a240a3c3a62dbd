-- The run in which harrow tries the steps of a target's `txn`; step_trial.c reads its history. One client sends the
-- requests of each step in turn, with the step's name as the key of the operation. A step ends at its first request
-- that fails in all attempts, so the last operation with its name tells whether it works.
local ATTEMPTS, START_LIMIT_S, PAUSE_NS = 3, 30, 100000000
local KEY, VALUE, ABSENT, LEASE, TTL_MS = "trial/key", 7007, "trial/absent", "trial-lease", 60000
local write = { "write", KEY, VALUE }

local answers = {} -- of the steps that have worked; true for one without an answer
local function revision() return answers.revision or 1 end
local function changes() return { { "changes", KEY, revision() } } end

-- Some servers acknowledge a step that they do not know, and answer with nil or with its argument. These tests notice
-- only that. A stricter one would hide a bug from the hunt.
local function is_number(answer) return math.type(answer) == "integer" end
local function is_list(answer) return type(answer) == "table" end
local function is_value(answer) return answer == VALUE end

-- The requests of each step, in the forms that the workloads use. All comparisons hold. `accepts` gets the last answer
-- of the last request.
local rows = {
  { "r", { { n = 3, "r", KEY } } },
  { "w", { { "w", KEY, VALUE } } },
  { "read", { { n = 3, "r", KEY } }, { { "read", KEY } } },
  { "write", { { "w", KEY, VALUE } }, { write } },
  { "delete", { { "delete", ABSENT } } },
  { "cas", { { "cas", "trial/cas", { nil, 1 } } } },
  { "append", { { "append", "trial-list", 1 } } },
  { "add", { { "add", "trial-sum", 1 }, { n = 3, "r", "trial-sum" } }, accepts = is_number },
  { "set-add", { { "set-add", "trial-set", 1 }, { n = 3, "r", "trial-set" } }, accepts = is_list },
  { "compare", { { "compare", KEY, VALUE }, write }, { { "compare", ABSENT, { 0, "version =" } }, write } },
  { "else", { { "compare", KEY, { 0, "changed >" } }, { "compare", ABSENT, { 1, "created <" } }, write, { "else" },
    write } },
  { "range", { { "range", KEY } }, { { "range", KEY, 10 } }, accepts = is_list },
  { "revision", { write, { "revision" } }, accepts = is_number },
  { "changes", function() -- the workloads with watches also need this comparison
    return answers.compare and { { "compare", KEY, { 0, "version >" } }, write } or changes()
  end, changes, accepts = is_list },
  { "past", function() return { { "past", KEY, revision() } } end, accepts = is_value },
  { "compact", function() return { { "compact", "", revision() } } end },
  { "grant", { { "grant", LEASE, TTL_MS } }, accepts = is_number },
  { "keepalive", { { "keepalive", LEASE } }, accepts = is_number },
  { "attach", { { "write", "trial/leased", 1 }, { "attach", "trial/leased", LEASE } } },
  { "lock", { { "lock", "trial-lock", LEASE } }, accepts = function(key) return key ~= nil and key ~= LEASE end },
  { "unlock", function() return { { "unlock", answers.lock or "trial-lock" } } end,
    accepts = function() return answers.lock end },
  { "revoke", { { "revoke", LEASE } }, accepts = is_number },
}

local wanted = {} -- the target file may have ruled some out
for _, row in ipairs(rows) do wanted[#wanted + 1] = supports("txn:" .. row[1]) and row or nil end

-- Nodes may be ready before they serve. These requests have no key.
local first_writes, sent = { { "w", KEY, VALUE }, { "append", "trial-start", 1 }, write }, 0
local function await_service(event, ctx)
  if event and event.type == "ok" or ctx.time > START_LIMIT_S then return nil end
  sent = sent + 1
  return { f = "txn", value = { first_writes[(sent - 1) % #first_writes + 1] }, time = ctx.now + PAUSE_NS }
end

local at, request, attempt = 1, 2, 1 -- indexes in `wanted` and in its row

-- Returns whether the successful request has the answers that the workloads need.
local function take_answer(row, event)
  local results = is_list(event.result) and event.result or {}
  local last = results[#event.value]
  if not is_list(last) or not row[request + 1] and row.accepts and not row.accepts(last[3]) then return false end
  if not row[request + 1] then answers[row[1]] = last[3] or true end
  return true
end

local function next_request(event, ctx)
  local row = wanted[at]
  if not (event and event.key) then
    local op = await_service(event, ctx)
    if op then return op end
  elseif event.type == "ok" and not take_answer(row, event) then
    return { f = "ignored step", key = row[1] }
  elseif event.type == "ok" and row[request + 1] then
    request, attempt = request + 1, 1
  elseif event.type ~= "ok" and event.f == "txn" and attempt < ATTEMPTS then
    attempt = attempt + 1
  else
    at, request, attempt = at + 1, 2, 1
  end

  row = wanted[at]
  if not row then return nil end
  local steps = type(row[request]) == "function" and row[request]() or row[request]
  return { f = "txn", key = row[1], value = steps, time = ctx.now + (attempt > 1 and PAUSE_NS or 0) }
end

return {
  doc = "Tries the steps of the target's transactions.",
  nodes = nodes_of(3) and 3 or nil, time = 300, settle = 0.1, min_ops = 1, extra_reads = false,
  client = { timeout = 4 },
  workload = generator {
    clients = 1,
    recipes = { ["ignored step"] = function(store) store:fail("its answer does not fit the step") end },
    gen.each_client(gen.react(next_request)),
  },
}
