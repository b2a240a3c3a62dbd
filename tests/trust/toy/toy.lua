-- The target file of toy.py. Without the setting `bug`, the store is correct.
-- luacheck: read globals fail info json ok retry tcp
local PORT = 7000
local PYTHON = "/usr/bin/python3" -- that of PATH may be a wrapper, which takes ten times as long to start

-- Copies a value, with `change` applied to each string, and `null` in the place of nil.
local function convert(value, change, null)
  if value == nil or value == json.null then return null end
  if type(value) == "string" then return (change(value)) end
  if type(value) ~= "table" then return value end
  local size = value.n or #value
  local list = null and json.array() or { n = size }
  for i = 1, size do list[i] = convert(value[i], change, null) end
  return list
end

-- Keys and values are bytes, which JSON cannot carry.
local function escape(text)
  return text:gsub("[^%w ._-]", function(byte) return ("%%%02X"):format(byte:byte()) end)
end

local function unescape(text)
  return text:gsub("%%(%x%x)", function(digits) return string.char(tonumber(digits, 16)) end)
end

local function call(connection, f, key, value)
  local request = { f = f, key = convert(key, escape, json.null), value = convert(value, escape, json.null) }
  local sent, why = connection:send(json.encode(request) .. "\n")
  if not sent then return { type = "info", error = why } end
  local line, word = connection:receive("line")
  return line and json.decode(line) or { type = "info", error = word }
end

local function outcome(answer)
  if answer.type == "ok" then return ok(convert(answer.value, unescape)) end
  return ({ fail = fail, retry = retry, info = info })[answer.type](answer.error)
end

local function ask(node, f, key, value)
  local connection, why = tcp.connect(node.address, PORT)
  if not connection then return { type = "retry", error = why } end
  local answer = call(connection, f, key, value)
  connection:close()
  return answer
end

local function id_of(node) return (node.incarnation or 0) == 0 and node.name or node.name .. "." .. node.incarnation end
local function place_of(id) return type(id) == "string" and tonumber(id:match("%d+")) or nil end

local operations = {
  cas = function(connection, key, old, new) return outcome(call(connection, "cas", key, { old, new, n = 2 })) end,
  txn = function(connection, _, steps)
    local full = {}
    for i, step in ipairs(steps) do full[i] = { step[1], step[2], step[3], n = 3 } end
    return outcome(call(connection, "txn", nil, full))
  end,
}
for _, f in ipairs { "read", "write", "delete", "append", "add", "set-add" } do
  operations[f] = function(connection, key, value) return outcome(call(connection, f, key, value)) end
end

return {
  doc = "a replicated store with a switch for each of its defects",
  install = { package = "python3", command = PYTHON },
  settings = { bug = "none" },
  lacks = { "compare", "range", "grant" },
  logs = { failures = { "^FATAL" } },
  failover = 5,
  takes_timeouts = true,
  exact_terms = true,
  starts_before_add = true,

  node = function(cluster, node)
    local argv = { PYTHON, "-S", cluster.here .. "/toy.py", id_of(node), node.address,
      tostring(cluster.heartbeat or 0.2), tostring(cluster.election_timeout or 0.6) }
    for _, founder in ipairs(cluster.nodes) do argv[#argv + 1] = founder.name .. "=" .. founder.address end
    return { argv = argv, env = { bug = cluster.settings.bug } }
  end,

  ready = function(_, node) return ask(node, "status").type == "ok" end,
  status = function(_, node)
    local s = ask(node, "status").value
    if not (s and s.role) then return nil end
    return { role = s.role, leader = place_of(s.leader), term = s.term, applied = s.applied, last = s.last }
  end,
  digest = function(_, node)
    local answer = ask(node, "digest")
    if not answer.value then return nil, answer.error end
    return answer.value[1], answer.value[2]
  end,

  list_members = function(_, node)
    local s, list = ask(node, "status").value, {}
    if not (s and s.members) then return nil end
    for i, id in ipairs(s.members) do list[i] = { node = place_of(id), id = id } end
    return list, s.version
  end,
  add_member = function(_, via, node) return outcome(ask(via, "member", id_of(node), node.address)) end,
  remove_member = function(_, via, node, id) return outcome(ask(via, "member", id or id_of(node))) end,

  open = function(_, node) return tcp.connect(node.address, PORT) end,
  close = function(connection) connection:close() end,
  operations = operations,
}
