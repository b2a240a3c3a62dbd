-- Recipes: functions that carry out an operation which the store does not have, such as acquiring a lock, by several
-- transactions. The history has the operation alone, from its invocation to its end.
--
-- A recipe is function(store, op); op is { f, key, value, client }. What it returns is the result of the operation.
--   store:txn { step, ... }   runs a transaction, of which all or nothing happens. Returns the answers of the steps, or
--                             nil if a comparison did not hold. docs/workloads.md lists the steps
--   store:try { step, ... }   the same, but if the target refuses the transaction, returns nil and the reason
--   store:sleep(seconds)      waits; the operation goes on
--   store:fail(reason)        ends the operation: it had no effect
--   store.memory              a table that lasts as long as the process of the history
--   store.now, store.process  seconds since the start; the number of the process
-- If a transaction is not answered, the operation ends as unknown. If one is refused, the operation failed, unless an
-- earlier transaction of it changed something: then it is unknown, too.
local core = ...

local Store = { __name = "store" }
Store.__index = Store
local Ended = { __name = "end of a recipe" }

local reads = { r = true, read = true, compare = true, range = true, changes = true, revision = true, ["else"] = true }

local function branches(steps)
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
    if step[1] == "revision" and not answers[i] and not branches(steps) then
      error(setmetatable({ status = "info", reason = "the answer lacks the revision" }, Ended), 0)
    end
    self.changed = self.changed or not reads[step[1]]
  end
  return answers
end

function Store:try(steps)
  self.tries = true
  local answers, reason = self:txn(steps)
  self.tries = false
  return answers, reason
end

function Store:sleep(seconds)
  coroutine.yield("sleep", core.nanoseconds(seconds, "store:sleep"))
end

function Store:fail(reason)
  error(setmetatable({ reason = reason }, Ended), 0)
end

-- Runs the recipe up to its next transaction or pause: "txn" and the steps, "sleep" and nanoseconds, or how the
-- operation ended, the result, the reason.
local function resume(co, ...)
  local fine, value, what = coroutine.resume(co, ...)
  if fine and coroutine.status(co) == "dead" then return "ok", value end
  if fine and (value == "txn" or value == "sleep") then return value, what end
  if fine then core.fail("coroutine.yield cannot pause a recipe; use store:sleep(seconds)") end
  if getmetatable(value) == Ended then return value.status or "fail", nil, value.reason end
  error(value, 0)
end

-- Returns a function that is called with the time, and then with the status, result and error of each step.
local function start(recipe, op, process, memory)
  local store = setmetatable({ process = process, memory = memory, changed = false }, Store)
  local co
  return function(now, status, value, reason)
    store.now = core.seconds(now)
    if not co then
      co = coroutine.create(recipe)
      return resume(co, store, op)
    end
    local mismatch = status == "fail" and reason and reason:find("mismatch", 1, true)
    local tried = status == "fail" and store.tries
    if status == "ok" or mismatch or tried then return resume(co, status, value, reason) end
    -- So says a target of a step that it could never carry out: then the scenario is wrong, and its line is to be told.
    if status == "fail" and reason and reason:find("^wrong step %d") then return resume(co, "mistake", nil, reason) end
    return (status == "info" or store.changed) and "info" or "fail", nil, reason
  end
end

return { start = start }
