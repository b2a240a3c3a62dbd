-- The Go library hashicorp/raft with BoltDB, inside the service docs/examples/raft-kv.go. Node 1 starts the cluster,
-- and the others join it. A value is stored as JSON, and an absent key as an empty text.
--
-- reads=barrier puts an entry into the log before each read; local reads the node's own state.

local function connect(node)
  return http.connect("http://" .. node.address .. ":8080")
end

-- Returns the outcome; or nil if the key's text is not `old`.
local function put(connection, key, value, old)
  local path = "/key?name=" .. http.escape(key) .. (old and "&old=" .. http.escape(old) or "")
  local status, body, sent = connection:put(path, value == nil and "" or json.encode(value))
  if status == 200 then return ok(nil) end
  if status == 412 then return nil end
  if status == 503 then return retry(body) end
  return (status or sent) and info(body) or fail(body)
end

-- Returns the key's text and its value; or nil and an outcome.
local function get(connection, key)
  local status, body = connection:get("/key?name=" .. http.escape(key))
  if status ~= 200 then return nil, retry(body) end
  return body, body ~= "" and json.decode(body) or nil
end

local function update(connection, key, change)
  while true do
    local old, value = get(connection, key)
    if not old then return value end
    local new, outcome = change(value)
    outcome = outcome or put(connection, key, new, old)
    if outcome then return outcome end
  end
end

local kept = {} -- connections for status requests, by node

local function ask(node)
  kept[node.id] = kept[node.id] or connect(node)
  local status, body = kept[node.id]:get("/status")
  return status == 200 and json.decode(body) or nil
end

local roles = { Leader = "leader", Candidate = "candidate", Follower = "follower" }

return {
  doc = "hashicorp/raft with BoltDB, in the small service raft-kv of harrow's examples",
  install = { command = "raft-kv" },
  ports = { client = 8080, peer = 7000 },
  settings = { reads = { "barrier", "local" }, snapshots = 8192 },
  promises = function(settings) return { reads = settings.reads == "local" and "stale" or "linearizable" } end,
  failover = 5, -- several rounds of an election
  takes_timeouts = true, -- the library sends ten heartbeats in each election timeout

  node = function(cluster, node)
    local settings, election = cluster.settings, ("%.3fs"):format(cluster.election_timeout or 0.5)
    return {
      argv = {
        "raft-kv", "-address=" .. node.address, "-join=" .. (node.id > 1 and cluster.nodes[1].address or ""),
        "-reads=" .. settings.reads, "-election=" .. election, "-snapshots=" .. settings.snapshots,
      },
    }
  end,

  -- A node hears from a leader only after it has joined.
  ready = function(_, node)
    local answer = ask(node)
    return answer ~= nil and answer.leader ~= ""
  end,

  status = function(cluster, node)
    local answer, leader = ask(node), nil
    if not answer then return nil end
    for _, other in ipairs(cluster.nodes) do
      if answer.leader == other.address .. ":7000" then leader = other.id end
    end
    return {
      role = roles[answer.state], leader = leader,
      applied = math.tointeger(answer.applied_index), last = math.tointeger(answer.last_log_index),
      term = math.tointeger(answer.term),
    }
  end,

  open = function(_, node) return connect(node) end,
  close = function(connection) connection:close() end,

  operations = with_update(update, {
    read = function(connection, key)
      local text, value = get(connection, key)
      return text and ok(value) or value
    end,
    write = function(connection, key, value) return put(connection, key, value) end,
    delete = function(connection, key) return put(connection, key, nil) end,
  }),
}
