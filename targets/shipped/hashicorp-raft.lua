-- The Go library hashicorp/raft with BoltDB, inside the service docs/examples/raft-kv.go. Node 1 starts the cluster,
-- and the others join it. A value is stored as JSON, and an absent key as an empty text.
--
-- `harrow help hashicorp-raft` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local operations = require "lib.operations"

local function connect(node)
  return http.connect(common.url(node, 8080))
end

-- Returns the outcome; or nil if the key's text is not `old`.
local function put(connection, key, value, old)
  local path = "/key?name=" .. http.escape(key) .. (old and "&old=" .. http.escape(old) or "")
  local status, body, sent = connection:put(path, value == nil and "" or json.pack(value))
  if status == 200 then return ok(nil) end
  if status == 412 then return nil end
  if status == 503 then return retry(body) end
  return (status or sent) and info(body) or fail(body)
end

-- Returns the key's text and its value; or nil and an outcome.
local function get(connection, key)
  local status, body = connection:get("/key?name=" .. http.escape(key))
  if status ~= 200 then return nil, retry(body) end
  return body, body ~= "" and json.unpack(body) or nil
end

local connection_to = common.kept(connect) -- for status requests

local function ask(node)
  local status, body = connection_to(node):get("/status")
  return status == 200 and json.decode(body) or nil
end

local function id_of(node)
  return node.address .. "/" .. node.incarnation
end

local function change_members(via, path)
  local status, body, sent = connect(via):post(path, "")
  if status == 200 then return ok(nil) end
  if status == 404 then return fail("this raft-kv is from an earlier release; build it again") end
  return (status == 503 or not (status or sent)) and retry(body) or info(body)
end

local roles = { Leader = "leader", Candidate = "candidate", Follower = "follower" }

return {
  doc = "hashicorp/raft with BoltDB, in the small service raft-kv of harrow's examples",
  install = { command = "raft-kv" },
  ports = { client = 8080, peer = 7000 },
  settings = { reads = { "barrier", "local" }, snapshots = { 8192, vary = { 5, 50 } } },
  promises = function(settings) return { reads = settings.reads == "local" and "stale" or "linearizable" } end,
  rules = "raft",
  failover = 5, -- several rounds of an election
  recovery = 30, -- a leader waits up to 10.24 s between two attempts to reach a follower
  takes_timeouts = true, -- the library sends ten heartbeats in each election timeout
  timeouts = function(cluster) return cluster.election_timeout or 0.5, (cluster.election_timeout or 0.5) / 10 end,

  shape = function(cluster)
    return { leaders = "one", serves = "any", serves_reads = cluster.settings.reads == "local" and "all" or "any" }
  end,

  node = function(cluster, node)
    local settings, election = cluster.settings, ("%.3fs"):format(cluster.election_timeout or 0.5)
    local start = node.joins and "-id=" .. id_of(node) or "-join=" .. (node.id > 1 and cluster.nodes[1].address or "")
    return {
      argv = {
        "raft-kv", "-address=" .. node.address, start,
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
    local answer = ask(node)
    if not answer then return nil end
    -- The log store ends before the snapshot if the node has just received one.
    local newest = tonumber(answer.last_log_index) >= tonumber(answer.last_snapshot_index) and "log" or "snapshot"
    return {
      role = roles[answer.state], leader = common.id_at(cluster.places, answer.leader:match("^(.*):7000$")),
      term = answer.term, commit = answer.commit_index, applied = answer.applied_index,
      last = answer["last_" .. newest .. "_index"], last_term = answer["last_" .. newest .. "_term"],
    }
  end,

  transfer = function(_, from, to) connection_to(from):post("/transfer?address=" .. to.address, "") end,

  list_members = function(_, node)
    local status, body = connection_to(node):get("/members")
    if status ~= 200 then return nil end
    local answer, list = json.decode(body), {}
    for i, server in ipairs(answer.Servers) do
      list[i] = { node = server.Address:match("[%d.]+"), id = server.ID, learner = server.Suffrage ~= 0 }
    end
    return list, answer.Index
  end,

  -- The library would give a new voter its vote at once, so each node begins as a learner.
  add_member = function(_, via, node)
    return change_members(via, "/join?learner=true&address=" .. node.address .. "&id=" .. id_of(node))
  end,
  promote_member = function(_, via, node, id)
    return change_members(via, "/join?address=" .. node.address .. "&id=" .. id)
  end,
  demote_member = function(_, via, _, id) return change_members(via, "/demote?id=" .. id) end,
  remove_member = function(_, via, _, id) return change_members(via, "/remove?id=" .. id) end,
  starts_before_add = true,

  open = function(_, node) return connect(node) end,
  close = function(connection) connection:close() end,

  operations = operations.from_versions(get, put),
}

--| @term hashicorp-raft [targets/shipped]
--| Tests the Raft library of Consul, Nomad and Vault, in a small key-value service that uses BoltDB. Build the service
--| first, from `docs/examples` or an installed `share/harrow/examples`:
--|
--|     apt-get install golang-go golang-github-hashicorp-raft-dev golang-github-hashicorp-raft-boltdb-dev
--|     GO111MODULE=off GOPATH=/usr/share/gocode go build -o /usr/local/bin/raft-kv docs/examples/raft-kv.go
--|
--| The target has these settings:
--|
--| - `reads` (default: `barrier`): each read waits for a new log entry. With `local`, any node answers from its own
--|   state.
--| - `snapshots` (default: 8192): the number of log entries between two snapshots.
--|
--| The target has learners, and can demote voters. Its election timeout is 0.5 s, unless the scenario sets
--| `election_timeout`. After the last fault, the system has 30 s to recover.
--|
--| Besides the [known bugs](targets.md#known-bugs-of-real-systems), a hunt may report these failures of version 1.1.2:
--|
--| - A learner is not ready, and has logged "removed ourself, shutting down". During a membership change, a node
--|   without a vote can win an election. It shuts down when it has committed the change.
--|   [#483](https://github.com/hashicorp/raft/pull/483) fixed this.
--| - The term of a node falls after a pause. The library handles heartbeats on a second thread, without a lock. A
--|   heartbeat that arrives while the node starts an election can overwrite the new term with the old one.
--|   [#695](https://github.com/hashicorp/raft/issues/695) describes another race of that thread.
