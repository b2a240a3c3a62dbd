-- The target file of store.py.
-- luacheck: read globals info ok tcp
local function request(connection, line)
  local sent, why = connection:send(line .. "\n")
  if not sent then return info(why) end
  local answer, reason = connection:receive("line")
  return answer and ok(math.tointeger(tonumber(answer))) or info(reason)
end

return {
  doc = "A store that makes writes durable in many ways, not all of them correct.",
  settings = { mode = "fsync" },
  node = function(cluster, node)
    return { argv = { "/usr/bin/python3", "-IS", cluster.here .. "/store.py", node.address, cluster.settings.mode } }
  end,
  ready = function(_, node)
    local connection = tcp.connect(node.address, 7000)
    if connection then connection:close() end
    return connection ~= nil
  end,
  open = function(_, node) return tcp.connect(node.address, 7000) end,
  close = function(connection) connection:close() end,
  operations = {
    read = request,
    write = function(connection, key, value) return request(connection, key .. " " .. value) end,
  },
}
