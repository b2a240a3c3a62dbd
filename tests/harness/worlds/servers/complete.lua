-- toy.lua with every field that gives a target a capability. A loop beside the server looks up a name, if asked to.
-- luacheck: read globals ok
local target = require "toy"
local node = target.node
local SCRIPT = [[
echo starting
if [ "$lookups" = yes ]; then while sleep 0.2; do getent hosts n1; done & fi
exec "$@"]]

target.settings.lookups = { "no", "yes" }
target.uses_names = true
target.logs.moments = { ["a node recovered its log"] = "^starting" }
target.upkeep = { rest = function() return ok() end }
target.tests = { "true" }

function target.restore() return { argv = { "true" } } end

function target.node(cluster, ...)
  local command = node(cluster, ...)
  command.argv = { "sh", "-c", SCRIPT, "sh", table.unpack(command.argv) }
  command.env.lookups = cluster.settings.lookups
  return command
end

return target
