-- Serf (Debian's package serf): membership by gossip, through the agent's RPC port, which speaks MessagePack.
-- The only operation, `members`, returns { the asked node, { the nodes that it sees alive } }, all as numbers.
--
-- `harrow help serf` describes the installation, the settings and the limits of this target.

local common = require "lib.common"

local rpc_port = 7373

local function header(command)
  return "\x82\xa7Command" .. string.char(0xa0 + #command) .. command .. "\xa3Seq\x01"
end

local function take(socket, size)
  if size == 0 then return "" end
  local bytes, word = socket:receive(size)
  return bytes or error(word, 0)
end

-- The types of MessagePack that are followed by a number: what it counts, and its size.
local sized = {
  [0xcc] = { "number", 1 }, [0xcd] = { "number", 2 }, [0xd0] = { "number", 1 }, [0xd1] = { "number", 2 },
  [0xc4] = { "string", 1 }, [0xda] = { "string", 2 }, [0xdc] = { "list", 2 }, [0xde] = { "map", 2 },
}

-- Reads one value. It knows only the types that a list of members has.
local function decode(socket)
  local first = take(socket, 1):byte()
  local kind, count
  if first < 0x80 then return first end
  if first == 0xc0 then return nil end
  if first < 0xc0 then
    kind, count = first < 0x90 and "map" or first < 0xa0 and "list" or "string", first & (first < 0xa0 and 15 or 31)
  else
    local form = sized[first] or error(("unknown type 0x%x of MessagePack"):format(first), 0)
    kind, count = form[1], string.unpack(">I" .. form[2], take(socket, form[2]))
  end
  if kind == "number" then return count end
  if kind == "string" then return take(socket, count) end
  local values = {}
  for i = 1, count do
    local key = kind == "map" and decode(socket) or i
    values[key] = decode(socket)
  end
  return values
end

local function call(socket, command, body)
  local complete, word = socket:send(header(command) .. body)
  local reason = complete and decode(socket).Error or word
  if reason ~= "" then error(reason, 0) end
end

local function open(cluster, node)
  local socket, word = tcp.connect(node.address, rpc_port)
  if not socket then return nil, word end
  local greeted, reason = pcall(call, socket, "handshake", "\x81\xa7Version\x01")
  if not greeted then return nil, reason end
  return { socket = socket, id = node.id, cluster = cluster }
end

local function alive(connection)
  local socket = connection.socket
  call(socket, "members", "")
  local ids = {}
  for _, member in ipairs(decode(socket).Members) do
    if member.Status == "alive" then ids[#ids + 1] = common.id_named(connection.cluster, member.Name) end
  end
  table.sort(ids)
  return ids
end

local options = { snapshot_path = { "snapshot" } }

return {
  doc = "Serf (package serf): membership by gossip, accessed through its RPC port",
  install = { package = "serf", command = "serf", version_command = { "serf", "version" } },
  ports = { client = rpc_port, gossip = 7946 },
  settings = common.with_options({ profile = { "lan", "local", "wan" }, reconnect = "1s" }, options),

  shape = { leaders = "none", serves = "all", quorum = 1 },

  node = function(cluster, node)
    local config = {
      node_name = node.name, bind = node.address, rpc_addr = node.address .. ":" .. rpc_port,
      retry_join = common.other_addresses(cluster.nodes, node), retry_interval = "1s",
      profile = cluster.settings.profile, reconnect_interval = cluster.settings.reconnect,
    }
    for option, value in common.options_set(cluster.settings, options) do config[option] = value end
    return { argv = { "serf", "agent", "-config-file=serf.json" }, files = { ["serf.json"] = json.encode(config) } }
  end,

  -- An agent is ready when it has joined another one.
  ready = function(cluster, node)
    local connection, reason = open(cluster, node)
    if not connection then error(reason, 0) end
    local answered, ids = pcall(alive, connection)
    connection.socket:close()
    if not answered then error(ids, 0) end
    return #ids >= math.min(2, cluster.size)
  end,

  open = open,

  close = function(connection)
    connection.socket:close()
  end,

  operations = {
    members = function(connection)
      local answered, ids = pcall(alive, connection)
      return answered and ok({ connection.id, ids }) or fail(ids)
    end,
  },
}

--| @term serf [targets/shipped]
--| Tests Serf's gossip-based membership. Install it with `apt-get install serf`. The target's only operation is
--| `members`, which returns the node's number and the list of the nodes that it considers alive.
--|
--| The target has these settings:
--|
--| - `profile` (default: `lan`): the timing of the failure detector: `lan`, `local` or `wan`.
--| - `reconnect` (default: `1s`): the time between two attempts to reach a failed member. Such an attempt is what ends
--|   a long partition. Serf's own default is `30s`.
--|
--| After the last fault, the system has 10 s to recover.
--|
--| Two scenarios work with any target that has a `members` operation:
--|
--| - In `membership`, the other nodes must notice a lost node, and all nodes must agree again after the fault.
--| - In `hash-ring`, each node assigns keys to the members that it considers alive, by consistent hashing. After a
--|   partition has healed, no two nodes may claim the same key.
--|
--| Both scenarios give the nodes 12 s to agree, which you can change with `--set within=SECONDS`. That limit is a
--| reasonable expectation for `profile=lan`, but Serf does not promise it.
--|
--| `harrow hunt` has no workload for Serf, so give it a scenario. `harrow draw --target serf` prints one to start from,
--| in which you must replace the workload.
