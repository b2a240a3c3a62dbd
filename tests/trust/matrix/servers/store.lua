-- The target file of store.py.
-- luacheck: read globals fail info json ok os.sleep retry tcp
local PORT = 7000

-- Copies a value, with `null` in the place of nil and json.null.
local function convert(value, null)
  if value == nil or value == json.null then return null end
  if type(value) ~= "table" then return value end
  local size = value.n or #value
  local list = null and json.array() or { n = size }
  for i = 1, size do list[i] = convert(value[i], null) end
  return list
end

local function call(connection, steps)
  local sent, why = connection:send(json.encode(convert(steps, json.null)) .. "\n")
  if not sent then return nil, why end
  local line, word = connection:receive("line")
  return line and json.decode(line), word
end

-- Returns the outcome, whose value is result(answers). The pauses in this file save CPU time.
local function transact(connection, steps, result)
  local answers, why = call(connection, steps)
  os.sleep(answers == "not now" and 0.2 or 0.02)
  if not answers then return info(why) end
  if type(answers) == "string" then return (answers == "no leader" and retry or fail)(answers) end
  return ok(result(convert(answers)))
end

local operations = {}
for _, f in ipairs { "read", "write", "delete", "append", "add", "set-add", "cas" } do
  operations[f] = function(connection, key, value, new)
    if f == "cas" then value = { value, new, n = 2 } end
    return transact(connection, { { f, key, value, n = 3 } }, function(answers) return answers[1] end)
  end
end

function operations.txn(connection, _, given)
  local steps = {}
  for i, step in ipairs(given) do steps[i] = { step[1], step[2], step[3], n = 3 } end
  return transact(connection, steps, function(answers)
    for i, step in ipairs(steps) do step[3] = answers[i] end
    return steps
  end)
end

local watched = {} -- the observer's connection to each node, since a new one costs more than the question

local function ask(node)
  watched[node.id] = watched[node.id] or tcp.connect(node.address, PORT)
  local answer = watched[node.id] and call(watched[node.id], {})
  if not answer then watched[node.id] = nil end
  return answer
end

return {
  doc = "a store for every workload, with a switch for each gross defect",
  settings = { defect = "none", onset = 0, record = "" },
  shape = { leaders = "one", serves = "all" },
  failover = 2,
  node = function(cluster, node)
    local argv = { cluster.here .. "/store.py", tostring(node.id - 1) }
    for _, peer in ipairs(cluster.nodes) do argv[#argv + 1] = peer.address end
    return { argv = argv, env = cluster.settings }
  end,
  ready = function(_, node) return ask(node) ~= nil end,
  status = function(_, node)
    os.sleep(0.3)
    local answer = ask(node)
    return answer and { role = answer.leader == node.id - 1 and "leader" or "follower" }
  end,
  open = function(_, node) return tcp.connect(node.address, PORT) end,
  close = function(connection) connection:close() end,
  operations = operations,
}
