-- How harrow starts SYSTEM, and how it reads and writes.
-- As written, it fits a server with GET and PUT of /k/KEY. Change the lines marked EDIT, and try the file with
-- `harrow target check`. docs/reference/target-file.md describes all fields and functions.
local PORT = 8080 -- EDIT

-- For other protocols there are tcp.connect, redis.connect and process.run.
local function connect(node)
  return http.connect("http://" .. node.address .. ":" .. PORT)
end

local function path(key)
  return "/k/" .. http.escape(key) -- EDIT
end

return {
  doc = "SYSTEM",

  -- harrow looks for this command in PATH before a run. Add `package` to say how to install it.
  install = { command = "SYSTEM" }, -- EDIT

  -- What --target FILE:NAME=VALUE can set, as cluster.settings.NAME. The first value of a list is the default.
  settings = {},

  -- What the nodes owe. Use leaders = "none" without a leader, and serves = "all" if clients can use every node.
  shape = { leaders = "one", serves = "any" }, -- EDIT

  -- The seconds within which the other nodes serve again after the leader is lost. `harrow target check` measures
  -- that, and prints the value. If nothing replaces the leader, add voters = { 1 } to the shape instead.
  failover = nil, -- EDIT

  -- Called before each start of a node, which has an id, a name, an address and a folder. The program must stay in
  -- the foreground, listen on node.address, and keep its data in node.folder. The result can also have `env`, and
  -- `files`, which maps paths in the folder to their contents. cluster.here is the folder of this file.
  -- For several programs on a node, see docs/reference/target-file.md. To create a database first, see
  -- docs/guides/your-own-system.md.
  node = function(cluster, node)
    local peers = {}
    for i, peer in ipairs(cluster.nodes) do peers[i] = peer.address .. ":" .. PORT end
    return {
      argv = { "SYSTEM", "--listen", peers[node.id], "--peers", table.concat(peers, ",") }, -- EDIT
    }
  end,

  -- Returns true when the node serves requests. harrow calls it throughout the run.
  ready = function(cluster, node)
    local status, reason = connect(node):get(path("ready"))
    assert(status, reason)
    return status == 200 or status == 404 -- EDIT
  end,

  -- Faults that aim at the leader need this. Return the role "leader" or "follower", with `term` if there is one.
  -- For Raft or Paxos, add the indices and the field `rules`; see docs/reference/log-rules.md.
  status = function(cluster, node)
    return { role = node.id == 1 and "leader" or "follower" } -- EDIT: ask the node
  end,

  -- Scenarios such as `churn` and `replace-node` need these; see docs/reference/target-file.md. A node that joins later
  -- has node.joins set, and finds the others in cluster.members. The last two functions return outcomes, as operations
  -- do.
  --   list_members = function(cluster, node) return { { node = 1, id = "a" }, { node = 2, id = "b" } }, version end,
  --   add_member = function(cluster, via, node, as_learner) ... end,
  --   remove_member = function(cluster, via, node, id) ... end,

  -- harrow keeps one connection for each client and node. To use the system's own driver instead, replace the rest
  -- of this file with a client program; see docs/guides/your-own-system.md.
  open = function(cluster, node) return connect(node) end,
  close = function(connection) connection:close() end,

  -- Each operation returns one of four outcomes. A wrong outcome leads to a wrong verdict.
  --   ok(value)      it happened
  --   fail(reason)   it did not happen, and never will
  --   retry(reason)  it did not happen, but may succeed later or on another node
  --   info(reason)   it may have happened; choose this for a write if in doubt
  -- Workloads can also use cas, delete, append, add, set-add and txn, or enqueue and dequeue, or send and poll.
  operations = {
    read = function(connection, key)
      local status, body = connection:get(path(key))
      if status == 200 then return ok(json.unpack(body)) end -- EDIT
      if status == 404 then return ok(nil) end
      return fail(status and "status " .. status or body)
    end,

    write = function(connection, key, value)
      local status, reason, sent = connection:put(path(key), json.pack(value)) -- EDIT
      if status == 200 then return ok(value) end
      if status then return info("status " .. status) end
      return sent and info(reason) or fail(reason)
    end,
  },
}
