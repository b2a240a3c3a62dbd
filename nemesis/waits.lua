-- Waits for states of the cluster, which operators and episodes share.
local core = ...

local POLL_SECONDS = 0.02

-- Returns the condition's result once it holds; or false after `seconds`, which is by default never.
local function wait_until(condition, seconds, poll_seconds)
  local deadline = now() + (seconds or math.huge)
  while true do
    local result = condition()
    if result or now() >= deadline then return result or false end
    sleep(poll_seconds or POLL_SECONDS)
  end
end

local function highest(cluster, index, kind)
  local most = 0
  for _, node in ipairs(cluster.nodes) do
    local status = core.status(node)
    if status.up and status.kind == kind then most = math.max(most, status[index]) end
  end
  return most
end

-- Waits until each member runs, and has applied what any of them had applied when it ran. Shards have no common index.
-- Returns false if that takes longer than the optional `seconds`.
local function await_caught_up(cluster, seconds)
  local deadline = now() + (seconds or math.huge)
  for _, node in ipairs(cluster.nodes) do
    local goal
    local function has_caught_up()
      local status = core.status(node)
      if status.dead or not core.contains(cluster.nodes, node) then return true end
      if not status.up or status.paused then return false end
      goal = goal or core.leaders() and 0 or highest(cluster, "applied_index", status.kind)
      return status.applied_index >= goal
    end
    if not wait_until(has_caught_up, deadline - now()) then return false end
  end
  return true
end

return { wait_until = wait_until, await_caught_up = await_caught_up, highest = highest }
