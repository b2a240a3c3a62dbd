-- A recipe implements an operation that the store does not have, such as acquiring a lock, with several transactions.
-- The history contains only the operation, from its invocation to its completion.
--
-- A recipe is a function(store, op) that returns the result of the operation. op is { f, key, value, client }.
--   store:txn { step, ... }   runs an atomic transaction. Returns the answers of the steps, or nil if a comparison
--                             failed. docs/reference/workloads.md lists the steps
--   store:try { step, ... }   like txn, but returns nil and the reason if the target refuses the transaction
--   store:sleep(seconds)      waits, while the operation stays in progress
--   store:fail(reason)        ends the operation as failed, which means that it had no effect
--   store.memory              a table that lasts as long as the client's process in the history
--   store.now, store.process  the seconds since the start, and the number of the process
-- If a transaction gets no answer, the outcome of the operation is unknown. If one is refused, the operation fails,
-- unless one of its earlier transactions changed something: then its outcome is unknown, too.
local core = ...

local Store = { __name = "store" }
Store.__index = Store
local Ended = { __name = "end of a recipe" }

local reads = { r = true, read = true, compare = true, range = true, changes = true, revision = true, ["else"] = true }

local function has_else(steps)
  for _, step in ipairs(steps) do
    if step[1] == "else" then return true end
  end
end

function Store:txn(steps)
  if type(steps) ~= "table" then
    core.fail('store:txn expects a list of steps, as in store:txn { { "read", "x" } }, not a ' .. type(steps))
  end
  local status, result, reason = coroutine.yield("txn", steps)
  if status == "mistake" then core.fail("store:txn: " .. reason) end
  if status ~= "ok" then return nil, reason end
  local answers = {}
  for i, step in ipairs(steps) do
    answers[i] = result[i][3]
    if step[1] == "revision" and not answers[i] and not has_else(steps) then
      error(setmetatable({ status = "info", reason = "the answer lacks the revision" }, Ended), 0)
    end
    self.changed = self.changed or not reads[step[1]]
  end
  return answers
end

function Store:try(steps)
  self.in_try = true
  local answers, reason = self:txn(steps)
  self.in_try = false
  return answers, reason
end

function Store:sleep(seconds)
  coroutine.yield("sleep", core.nanoseconds(seconds, "store:sleep"))
end

function Store:fail(reason)
  error(setmetatable({ reason = reason }, Ended), 0)
end

-- Runs the recipe up to its next transaction or pause. Returns "txn" and the steps, or "sleep" and nanoseconds, or the
-- operation's final status, result and reason.
local function resume(co, ...)
  local ok, value, what = coroutine.resume(co, ...)
  if ok and coroutine.status(co) == "dead" then return "ok", value end
  if ok and (value == "txn" or value == "sleep") then return value, what end
  if ok then core.fail("coroutine.yield cannot pause a recipe; use store:sleep(seconds)") end
  if getmetatable(value) == Ended then return value.status or "fail", nil, value.reason end
  error(value, 0)
end

-- Returns a function that is called with the time and, after each step, with its status, result, error and error kind.
local function start(recipe, op, process, memory)
  local store = setmetatable({ process = process, memory = memory, changed = false }, Store)
  local co
  return function(now, status, value, reason, error_kind)
    store.now, store.error_kind = now / 1e9, error_kind
    if not co then
      co = coroutine.create(recipe)
      return resume(co, store, op)
    end
    local recipe_handles_it = status == "fail" and (error_kind == "mismatch" or store.in_try)
    if status == "ok" or recipe_handles_it then return resume(co, status, value, reason) end
    -- The target can never execute this step, so the scenario is wrong. Store:txn raises an error with its line.
    if status == "fail" and error_kind == "wrong step" then return resume(co, "mistake", nil, reason) end
    return (status == "info" or store.changed) and "info" or "fail", nil, reason
  end
end

return { start = start }
