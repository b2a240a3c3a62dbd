-- The toy, with a client program in the place of the operations in Lua.
local target = require "toy"
target.open, target.close = nil, nil
target.operations = { "read", "write", "cas", "delete", "append", "add", "set-add", "txn" }
target.client = function(cluster) return { argv = { target.install.command, "-S", cluster.here .. "/client.py" } } end
return target
