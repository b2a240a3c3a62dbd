-- The target file of planned.c, for one node. The executable `planned` and the plan must be in this file's folder.
-- luacheck: read globals fail info ok tcp
local PORT = 7000

local function call(connection, request)
  local sent, why = connection:send(request .. "\n")
  if not sent then return info(why) end
  local line, word = connection:receive("line")
  if not line then return info(word) end
  if line == "refused" then return fail(line) end
  return ok(tonumber(line))
end

return {
  doc = "a store whose service times and outages follow a plan",
  settings = { plan = "plan.txt" },
  node = function(cluster)
    return { argv = { cluster.here .. "/planned", cluster.here .. "/" .. cluster.settings.plan } }
  end,
  ready = function(_, node)
    local connection, why = tcp.connect(node.address, PORT)
    if connection then connection:close() end
    return connection ~= nil, why
  end,
  open = function(_, node) return tcp.connect(node.address, PORT) end,
  close = function(connection) connection:close() end,
  operations = {
    read = function(connection, key) return call(connection, "read " .. key) end,
    write = function(connection, key, value) return call(connection, ("write %s %d"):format(key, value)) end,
  },
}
