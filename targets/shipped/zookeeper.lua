-- ZooKeeper over its own protocol. A key is a znode. A value is stored as JSON; a deleted key is a znode without data,
-- so that its version keeps growing.
--
-- `harrow help zookeeper` describes the installation, the settings and the limits of this target.

local common = require "lib.common"

local client_port, peer_port, election_port = 2181, 2888, 3888

local operation = { create = 1, get = 4, set = 5, sync = 9 }
local done, no_node, bad_version, node_exists = 0, -101, -103, -110

local function frame(body)
  return string.pack(">s4", body)
end

local function receive(socket)
  local size, word = socket:receive(4)
  if not size then return nil, word end
  return socket:receive(string.unpack(">I4", size))
end

-- Opens a new session with a timeout of one minute, which the server's configuration allows.
local function open(cluster, node)
  local socket, word = tcp.connect(node.address, client_port)
  if not socket then return nil, word end
  socket:send(frame(string.pack(">i4i8i4i8s4B", 0, 0, 60000, 0, ("\0"):rep(16), 0)))
  local answer
  answer, word = receive(socket)
  if not answer then return nil, word end -- the node has no leader
  return { socket = socket, sent = 0, reads = cluster.settings.reads }
end

-- The node's status text; this needs no session.
local function ask(node)
  local socket = tcp.connect(node.address, client_port)
  if not socket then return nil end
  socket:send("srvr")
  local text = socket:receive("all")
  socket:close()
  return text
end

-- Returns the error code and the rest of the answer; or nil, a failure code, and whether the request may have had an
-- effect.
local function call(connection, kind, body)
  connection.sent = connection.sent + 1
  local request = string.pack(">i4i4", connection.sent, operation[kind]) .. body
  local complete, word, sent = connection.socket:send(frame(request))
  if not complete then return nil, word, sent end
  local answer
  answer, word = receive(connection.socket)
  if not answer then return nil, word, true end
  local _, _, code, at = string.unpack(">i4i8i4", answer)
  return code, answer:sub(at)
end

local reserved = { ["."] = true, [".."] = true, zookeeper = true }

-- Every key is a child of the root. Bytes that a znode's name cannot contain are escaped as in a URL.
local function path(key)
  local name = common.escape(key, reserved[key] and "^." or "[%c/%%\128-\255]")
  return string.pack(">s4", "/" .. (name == "" and "%" or name))
end

-- A write that expects an impossible version changes nothing, but a quorum still has to order it.
local function catch_up(connection, key)
  if connection.reads ~= "quorum" then return call(connection, "sync", path(key)) end
  return call(connection, "set", path(key) .. string.pack(">s4i4", "", 0x7fffffff))
end

-- Returns whether the key could be read, its value, and its znode's version (nil if there is no znode).
local function get(connection, key, current)
  local code, answer
  if current then
    code, answer = catch_up(connection, key)
    if not code then return false, answer end
  end
  code, answer = call(connection, "get", path(key) .. "\0")
  if not code then return false, answer end
  if code == no_node then return true end
  if code ~= done then return false, "error " .. code end
  local text, at = string.unpack(">s4", answer)
  local version = string.unpack(">i4", answer, at + 32) -- after two transactions and two times
  return true, text ~= "" and json.unpack(text) or nil, version
end

-- Sets the data if the znode has this version (-1: any; nil: create it). Returns true; false if the version differs; or
-- nil and an outcome.
local function set(connection, key, text, version)
  local code, answer, sent
  if version then
    code, answer, sent = call(connection, "set", path(key) .. string.pack(">s4i4", text, version))
  else
    local everybody = string.pack(">i4i4s4s4", 1, 31, "world", "anyone")
    code, answer, sent = call(connection, "create", path(key) .. string.pack(">s4", text) .. everybody .. "\0\0\0\0")
  end
  if not code then return nil, sent and info(answer) or fail(answer) end
  if code == done then return true end
  if code == no_node or code == bad_version or code == node_exists then return false end
  return nil, info("error " .. code)
end

-- Reads, changes and conditionally writes a value, until no other write interferes. change() returns nil and an outcome
-- if there is nothing to write.
local function update(connection, key, change)
  while true do
    local found, value, version = get(connection, key, true)
    if not found then return retry(value) end
    local new, outcome = change(value)
    if outcome then return outcome end
    local written, failure = set(connection, key, json.pack(new), version)
    if written then return ok(nil) end
    if failure then return failure end
  end
end

local options = {
  snapCount = { 10, 100 }, forceSnapshotSync = { "true" }, ["snapshot.compression.method"] = { "gz" },
  txnLogSizeLimitInKb = { 4 }, maxBatchSize = { 1 }, flushDelay = { 5 }, ["learner.asyncSending"] = { "true" },
}

-- Returns the class path and the server's jar: those of Apache's archive if its bin is in PATH, or else Debian's.
local function find_classes()
  local home = (os.find("zkServer.sh") or ""):match("(.*)/bin/")
  local jar = home and os.find(home .. "/lib/zookeeper-[0-9]*.jar")
  if jar then return home .. "/lib/*:" .. home .. "/conf", jar end
  return "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar", "/usr/share/java/zookeeper.jar"
end

return {
  doc = "ZooKeeper (package zookeeper), accessed through its own protocol",
  install = function()
    local classes, jar = find_classes()
    return { package = "zookeeper", command = jar, also_needs = { "java" },
      version_command = { "java", "-cp", classes, "org.apache.zookeeper.Version" } }
  end,
  ports = { client = client_port, peer = peer_port, election = election_port },
  slow_start = true,
  settings = common.with_options({ reads = { "sync", "quorum", "local" }, tick = 500 }, options),
  failover = 20, -- followers wait five ticks for a silent leader; this allows ticks of up to 2 s
  recovery = 30, -- a server that looks for a leader waits longer after each attempt
  promises = function(settings) return { reads = settings.reads == "quorum" and "linearizable" or "stale" } end,

  shape = { leaders = "one", serves = "all" },

  node = function(cluster, node)
    local lines = {
      "dataDir=" .. node.folder, "clientPort=" .. client_port, "clientPortAddress=" .. node.address,
      "tickTime=" .. cluster.settings.tick, "initLimit=10", "syncLimit=5", "maxSessionTimeout=60000",
      "maxClientCnxns=0", "admin.enableServer=false", "",
    }
    for option, value in common.options_set(cluster.settings, options) do
      table.insert(lines, #lines, option .. "=" .. value)
    end
    local hosts = {} -- Java asks for the name of each address, and there is no DNS
    for i, other in ipairs(cluster.nodes) do
      hosts[i] = other.address .. " " .. other.name .. "\n"
      lines[#lines] = "server." .. i .. "=" .. other.address .. ":" .. peer_port .. ":" .. election_port
      lines[#lines + 1] = ""
    end
    return {
      argv = {
        "java", "-Xmx256m", "-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true", "-Dzookeeper.preAllocSize=1024",
        "-Djdk.net.hosts.file=hosts", "-Dorg.slf4j.simpleLogger.showDateTime=true",
        "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS", "-cp", (find_classes()),
        "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg",
      },
      files = {
        ["zoo.cfg"] = table.concat(lines, "\n"),
        hosts = table.concat(hosts),
        myid = node.id .. "\n",
      },
    }
  end,

  ready = function(_, node)
    return (ask(node) or ""):find("Mode: ", 1, true) ~= nil
  end,

  status = function(_, node)
    local text = ask(node) or ""
    local mode, zxid = text:match("Mode: (%a+)"), math.tointeger(text:match("Zxid: (0x%x+)"))
    if not mode then return nil end
    local leads = mode == "leader" or mode == "standalone"
    local epoch, count = zxid >> 32, zxid & 0xffffffff
    return { role = leads and "leader" or "follower", term = epoch, epoch = epoch, applied = count, last = count }
  end,

  open = open,

  close = function(connection)
    connection.socket:close()
  end,

  operations = with_update(update, {
    read = function(connection, key)
      local found, value = get(connection, key, connection.reads ~= "local")
      return found and ok(value) or retry(value)
    end,

    write = function(connection, key, value)
      local text, version = json.pack(value), -1 ---@type string, integer?
      while true do
        local written, failure = set(connection, key, text, version)
        if written then return ok(nil) end
        if failure then return failure end
        version = not version and -1 or nil
      end
    end,

    delete = function(connection, key)
      local written, failure = set(connection, key, "", -1)
      return written == nil and failure or ok(nil)
    end,
  }),
}

--| @term zookeeper [targets/shipped]
--| Tests ZooKeeper 3.5 or later. Install it with `apt-get install zookeeper`, or put the `bin` directory of Apache's
--| archive in `PATH`. Each key is a znode.
--|
--| The target has these settings:
--|
--| - `reads` (default: `sync`): each read follows a `sync`, and is rarely stale. With `quorum`, the client writes
--|   first, which makes the read linearizable. With `local`, reads are often stale.
--| - `tick` (default: 500): `tickTime` in ms.
--|
--| A `sync` asks the node to catch up with the leader. It involves no quorum, which is why the read can still be stale
--| (ZooKeeper Internals, "Consistency Guarantees").
--|
--| With `folder_sync`, a power loss can destroy synced transactions, because ZooKeeper does not sync the directory of a
--| new log (compare ZOOKEEPER-2003). That cannot happen on ext4, XFS or btrfs.
--|
--| If a write fails while a node begins a new log, the log has no header. The node then exits at each start with an
--| `EOFException`. This is [ZOOKEEPER-2332](https://github.com/apache/zookeeper/pull/2141), which later versions fix.
--|
--| After the last fault, the system has 30 s to recover.
