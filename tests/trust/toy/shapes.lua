-- The target file of shapes.py.
-- luacheck: read globals fail info json ok retry tcp
local PORT = 7000
local PYTHON = "/usr/bin/python3"

local function call(connection, ...)
  local line = connection:send(json.encode { ... } .. "\n") and connection:receive("line")
  if not line then return "info", "no answer" end
  local answer = json.decode(line)
  return answer[1], answer[2] ~= json.null and answer[2] or nil
end

local function status(_, node)
  local connection = tcp.connect(node.address, PORT)
  if not connection then return nil end
  local kind, answer = call(connection, "status")
  connection:close()
  return kind == "ok" and answer or nil
end

local operations = {}
for _, f in ipairs { "read", "write", "delete" } do
  operations[f] = function(connection, key, value)
    local kind, result = call(connection, f, key, value)
    return ({ ok = ok, fail = fail, retry = retry, info = info })[kind](result)
  end
end

return {
  doc = "correct stores of several shapes",
  install = { package = "python3", command = PYTHON },
  settings = { shape = { "shards", "leaderless", "primary" } },
  node = function(cluster, node)
    local argv = { PYTHON, "-S", cluster.here .. "/shapes.py", cluster.settings.shape, tostring(node.id) }
    for _, other in ipairs(cluster.nodes) do argv[#argv + 1] = other.address end
    return { argv = argv }
  end,
  ready = function(cluster, node) return status(cluster, node) ~= nil end,
  status = status,
  open = function(_, node) return tcp.connect(node.address, PORT) end,
  close = function(connection) connection:close() end,
  operations = operations,
}
