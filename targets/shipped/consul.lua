-- Consul through its HTTP API; every node is a server. A value is stored as JSON. A lease is a session, a key that is
-- attached to it is a lock of that session, and a revision is an index of the Raft log.
--
-- `harrow help consul` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local operations = require "lib.operations"

local function connect(node)
  return http.connect(common.url(node, 8500))
end

-- The outcome of a request that got no usable answer. A server that knows no leader has passed the request to nobody.
local function unanswered(status, body, sent)
  if not status then return sent and info(body) or fail(body) end
  if body:find("^No cluster leader") then return retry("no leader") end
  return info((body:gsub("[%d.]+:%d+", "ADDRESS")))
end

-- Every key gets a prefix and loses its slashes, because Consul refuses or rewrites some paths.
local function name_of(key)
  return "k" .. common.escape(key, "[^%w-]", "_%02x")
end

-- Returns { value =, index = }, with index 0 if the key is absent; or nil and an outcome.
local function get(connection, key, mode)
  local status, body = connection.http:get("/v1/kv/" .. name_of(key) .. "?" .. mode)
  if status == 404 then return { index = 0 } end
  if status ~= 200 then return nil, retry((body:gsub("[%d.]+:%d+", "ADDRESS"))) end
  local entry = json.decode(body)[1]
  return { value = json.unpack(base64.decode(entry.Value)), index = entry.ModifyIndex }
end

local sessions = {} -- the ids of this client's sessions, by the name of the lease

local function session_of(lease)
  return sessions[lease] or error("a client can use only the leases that it was granted itself", 0)
end

-- A session ends when its node leaves the catalog. So all belong to an entry that stands for no server.
local session_node, registered = "harrow-sessions", false

local function register_session_node(connection)
  local entry = json.encode { Node = session_node, Address = "127.0.0.1" }
  registered = registered or connection.http:put("/v1/catalog/register", entry) == 200
  return registered
end

-- Steps that are alone in their transaction. Each returns its answer, or nil and an outcome.
local alone = {
  grant = function(connection, lease, ms)
    if not register_session_node(connection) then return nil, retry("cannot register the node of the sessions") end
    local none = json.array() -- without health checks, only its TTL ends a session
    local request = { Node = session_node, TTL = ms .. "ms", LockDelay = "0s", Behavior = "delete",
      Checks = none, NodeChecks = none }
    local status, body, sent = connection.http:put("/v1/session/create", json.encode(request))
    if status ~= 200 then return nil, unanswered(status, body, sent) end
    sessions[lease] = json.decode(body).ID
    return ms
  end,

  keepalive = function(connection, lease)
    local status, body, sent = connection.http:put("/v1/session/renew/" .. session_of(lease), "")
    if status == 404 then return 0 end
    if status ~= 200 then return nil, unanswered(status, body, sent) end
    return math.tointeger(json.decode(body)[1].TTL:match("%d+"))
  end,

  -- Consul does not say whether it destroyed a session, so this asks first.
  revoke = function(connection, lease)
    local status, found = connection.http:get("/v1/session/info/" .. session_of(lease) .. "?consistent")
    if status ~= 200 then return nil, retry("no answer about the session") end
    if not found:find(sessions[lease], 1, true) then return 0 end
    local destroyed, body, sent = connection.http:put("/v1/session/destroy/" .. sessions[lease], "")
    if destroyed ~= 200 then return nil, unanswered(destroyed, body, sent) end
    return 1
  end,
}

local function same(a, b)
  return json.pack(a) == json.pack(b)
end

-- What a step does to the row of its key. It returns false if its comparison does not hold.
local effects = {
  read = function() end,
  write = function(row, value) row.value, row.verb = value, "set" end,
  delete = function(row) row.value, row.verb = nil, "delete" end,
  attach = function(row, lease) row.session, row.verb = session_of(lease), "lock" end,
  compare = function(row, value) return same(row.value, type(value) ~= "table" and value or nil) end,
  cas = function(row, pair)
    if not same(row.value, pair[1]) then return false end
    row.value, row.verb = pair[2], "set"
  end,
  append = function(row, element)
    local list = row.value or {}
    row.value, row.verb = table.move(list, 1, #list, 1, {}), "set" -- a copy: an earlier read has the old list
    row.value[#list + 1] = element
  end,
  add = function(row, amount) row.value, row.verb = (row.value or 0) + amount, "set" end,
}
effects.r, effects.w = effects.read, effects.write
local blind = { write = true, w = true, delete = true }

-- Reads the keys that the steps depend on, and evaluates the steps. Returns their answers, and a transaction that
-- writes the results if none of these keys has changed; or nil and an outcome.
local function evaluate(connection, steps)
  local rows, keys, answers, request = {}, {}, {}, {}
  for i, step in ipairs(steps) do
    local name, key, argument = table.unpack(step, 1, 3)
    if effects[name] and not rows[key] then
      local row, outcome = {}, nil
      if not blind[name] then row, outcome = get(connection, key, "consistent") end
      if not row then return nil, outcome end
      local verb = row.index == 0 and "check-not-exists" or "check-index"
      if row.index then request[#request + 1] = { KV = { Verb = verb, Key = name_of(key), Index = row.index } } end
      rows[key], keys[#keys + 1] = row, key
    end
    if effects[name] and effects[name](rows[key], argument) == false then return nil, fail("mismatch") end
    if effects[name] == effects.read then argument = rows[key].value end
    answers[i] = { n = 3, name, key, argument }
  end
  for _, key in ipairs(keys) do
    local row = rows[key]
    local text = row.value and base64.encode(json.pack(row.value))
    local write = { Verb = row.verb, Key = name_of(key), Value = text, Session = row.session }
    if row.verb then request[#request + 1] = { KV = write } end
  end
  return answers, request
end

local function txn(connection, _, steps)
  local name, key, argument = table.unpack(steps[1], 1, 3)
  if alone[name] and #steps == 1 then
    local answer, outcome = alone[name](connection, key, argument)
    return outcome or ok({ { n = 3, name, key, answer } })
  end
  for i, step in ipairs(steps) do
    local odd = step[1] == "compare" and type(step[3]) == "table" and not same(step[3], { 0, "version =" })
    if odd or not (effects[step[1]] or step[1] == "revision" and i > 1) then
      return fail(("wrong step %d, '%s': the target file of Consul cannot do this"):format(i, step[1]))
    end
  end
  while true do
    local answers, request = evaluate(connection, steps)
    if not answers then return request end
    local status, body, sent = connection.http:put("/v1/txn?consistent", json.encode(request))
    if status == 200 then
      local results, stored = json.decode(body).Results, request[#request].KV.Value -- only then is there an index
      for _, answer in ipairs(answers) do
        if answer[1] == "revision" then answer[3] = stored and results[#results].KV.ModifyIndex end
      end
      return ok(answers)
    end
    if status ~= 409 then return unanswered(status, body, sent) end
    if body:find("invalid session") then return fail("the session has ended") end
    if body:find("already held") then return fail("another session holds the key") end
  end
end

local connection_to = common.kept(connect) -- for status requests

local function ask(node, path)
  local status, body = connection_to(node):get(path)
  return status == 200 and body or ""
end

local formed -- the founders have all been voters
local listed, version -- the last list of servers, and the index of a write that followed it

local options = { raft_snapshot_threshold = { 20 }, raft_snapshot_interval = { "1s" }, raft_trailing_logs = { 10 } }

return {
  doc = "Consul: keys, transactions, sessions and locks, accessed through its HTTP API",
  install = { command = "consul", version_command = { "consul", "version" } },
  ports = { client = 8500, peer = 8300, gossip = 8301 },
  steps = { "read", "write", "delete", "cas", "append", "add", "compare", "revision", "grant", "keepalive", "attach",
    "revoke" },
  settings = common.with_options({ reads = { "consistent", "default", "stale" }, node_id = { "fixed", "file" } },
    options),
  upkeep = { backup = function(_, node) return common.http_outcome(connect(node):get("/v1/snapshot?stale")) end },
  recovery = 30, -- a leader waits up to 10.24 s between two attempts to reach a follower
  promises = function(settings) return { reads = settings.reads == "consistent" and "linearizable" or "stale" } end,

  shape = { leaders = "one", serves = "all" },

  node = function(cluster, node)
    local others = common.other_addresses(node.joins and cluster.members or cluster.nodes, node)
    local id = ("%08d-0000-0000-0000-%012d"):format(node.incarnation, node.id)
    local config = {
      server = true, node_name = node.name, data_dir = "data",
      bootstrap_expect = not node.joins and cluster.size or nil,
      node_id = cluster.settings.node_id == "fixed" and id or nil,
      -- Only the scenario removes servers. With spare places, a new one gets its vote sooner.
      autopilot = { cleanup_dead_servers = false,
        server_stabilization_time = #cluster.places > cluster.size and "1s" or nil },
      bind_addr = node.address, client_addr = node.address, retry_join = others, retry_interval = "1s",
      disable_update_check = true, disable_anonymous_signature = true, disable_host_node_id = true,
      ports = { dns = -1, serf_wan = -1 }, performance = { raft_multiplier = 1 }, session_ttl_min = "1s",
      limits = { http_max_conns_per_client = 10000 }, -- all clients share one address
    }
    for option, value in common.options_set(cluster.settings, options) do config[option] = value end
    local files = { ["consul.json"] = json.encode(config) }
    return { argv = { "consul", "agent", "-config-file=consul.json" }, files = files }
  end,

  -- All founders must become voters, or the first fault would meet a smaller cluster than the scenario means.
  ready = function(cluster, node)
    local _, voters = ask(node, "/v1/operator/raft/configuration?stale"):gsub('"Voter":true', "")
    formed = formed or node.joins or voters == cluster.size
    return formed and ask(node, "/v1/status/leader"):find(":8300") ~= nil
  end,

  status = function(cluster, node)
    local address = ask(node, "/v1/status/leader"):match('^"([%d.]*)')
    local leader = common.id_at(cluster.places, address)
    if leader then return { role = leader == node.id and "leader" or "follower", leader = leader } end
    return address and { role = "candidate" }
  end,

  -- The leader's list may not be committed yet. It is if a write succeeds between two equal lists.
  list_members = function(_, node)
    local servers, list, text = (json.decode(ask(node, "/v1/operator/raft/configuration")) or {}).Servers, {}, ""
    if not servers then return nil end
    for i, server in ipairs(servers) do
      list[i] = { node = server.Address:match("[%d.]+"), id = server.ID, learner = not server.Voter }
      text = text .. server.ID .. tostring(server.Voter)
    end
    if text == listed then return list, version end
    -- A key that is only set to the value that it has keeps its index.
    local write = json.encode {
      { KV = { Verb = "delete", Key = "members" } }, { KV = { Verb = "set", Key = "members" } },
    }
    local status, body = connection_to(node):put("/v1/txn", write)
    if status == 200 then listed, version = text, json.decode(body).Results[1].KV.ModifyIndex end
  end,

  add_member = function() return ok(nil) end, -- the node joins by gossip, and the leader's autopilot promotes it

  -- The leader would add a live server again, so that one must leave by itself. It then exits.
  remove_member = function(_, via, node)
    local status, body, sent = connect(node):put("/v1/agent/leave", "", { timeout = 2 })
    if not (status or sent) then status, body, sent = connect(via):put("/v1/agent/force-leave/" .. node.name, "") end
    if status == 200 then return ok(nil) end
    return (status or sent) and info(body) or retry(body)
  end,

  open = function(cluster, node) return { http = connect(node), reads = cluster.settings.reads } end,
  close = function(connection) connection.http:close() end,

  operations = operations.from_txn(txn, { "write", "delete", "append", "add" }, {
    read = function(connection, key)
      local row, outcome = get(connection, key, connection.reads)
      return outcome or ok(row.value)
    end,
  }),
}

--| @term consul [targets/shipped]
--| Tests Consul's servers, and is known to work with 1.7.3. Install it with `conda install -c conda-forge consul`.
--|
--| The target has these settings:
--|
--| - `reads` (default: `consistent`): the leader confirms that it still leads, so reads are linearizable. With
--|   `default`, the leader trusts its lease. With `stale`, any server answers.
--| - `node_id` (default: `fixed`): the node's id is in its configuration. With `file`, the node generates and stores
--|   its id, which is Consul's default. Consul does not sync that file.
--|
--| After the last fault, the system has 30 s to recover. The `upkeep` fault can run the task `backup`.
--|
--| For the [lock and lease workloads](coordination.md), the target uses Consul's sessions as leases, and Raft indices
--| as fencing tokens.
--|
--| The target does not support learners, because Consul's Autopilot promotes every new server to a voter within 10 s.
--| Autopilot does so even if harrow has meanwhile abandoned the membership change.
