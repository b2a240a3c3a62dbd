-- Redis or Valkey with Sentinel. Node 1 is the first primary. A value is stored as its JSON text.
--
-- `harrow help redis-sentinel` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local failure_of = require "lib.redis_failure"
local program = require "lib.redis_program"
local upkeep = require "lib.redis_upkeep"

local port, sentinel_port, group = 6379, 26379, "harrow"

local function ask(node, at_port, ...)
  local connection = redis.connect(node.address, at_port)
  if not connection then return nil end
  local reply, word = connection:command(...)
  connection:close()
  return reply, word
end

-- What the node's sentinel knows of the primary: ip, config-epoch, num-other-sentinels and more. A sentinel that
-- manifests have configured has another name for its group.
local function primary_of(node)
  local fields, list, word = {}, ask(node, sentinel_port, "SENTINEL", "MASTER", group)
  list = list or word == "reply" and (ask(node, sentinel_port, "SENTINEL", "MASTERS") or {})[1] or {}
  for i = 1, #list, 2 do fields[list[i]] = list[i + 1] end
  return fields
end

-- Sends a command to the primary, and returns the outcome. `convert` turns the reply into an outcome.
local function call(client, convert, ...)
  if not client.server then
    client.primary = primary_of(client.node).ip
    if not client.primary then return retry("no sentinel") end
  end
  answered_by(client.primary)
  client.server = client.server or redis.connect(client.primary, port)
  if not client.server then return retry("the primary does not answer") end
  local reply, word, sent, text = client.server:command(...)
  if not word then return convert(reply) end
  if word ~= "reply" or not text:find("READONLY", 1, true) then return failure_of(word, sent, text) end
  client.server:close() -- it has become a replica
  client.server = nil
  return retry("READONLY")
end

local function run_id_at(address)
  return (ask({ address = address }, port, "INFO", "server") or ""):match("run_id:%x+")
end

-- Returns the id of the node that announces an address, or nil. In Kubernetes, that is often a host name or the address
-- of a Service of its own. The node is then the one whose server has the same run id.
local announcers = {}
local function announcer_of(cluster, address)
  announcers[address] = common.id_at(cluster.nodes, address) or announcers[address]
  local wanted = not announcers[address] and run_id_at(address)
  for _, node in ipairs(wanted and cluster.nodes or {}) do
    if run_id_at(node.address) == wanted then announcers[address] = node.id end
  end
  return announcers[address]
end

local function done() return ok(nil) end

local read = [[
local kind = redis.call('TYPE', KEYS[1]).ok
if kind == 'list' then return '[' .. table.concat(redis.call('LRANGE', KEYS[1], 0, -1), ',') .. ']' end
if kind == 'set' then return '[' .. table.concat(redis.call('SORT_RO', KEYS[1], 'ALPHA'), ',') .. ']' end
return redis.call('GET', KEYS[1])]]

local compare_and_set = [[
if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1]]

return {
  doc = "Redis or Valkey with Sentinel (package redis-sentinel): a server and a sentinel on each node",
  install = function()
    local server, sentinel = program "server", program "sentinel"
    return { package = server .. " " .. sentinel, command = sentinel, version_command = { sentinel, "--version" },
      also_needs = { server } }
  end,
  coverage = require "lib.redis_coverage",
  settings = common.with_options(
    { down_after_ms = 1000, min_replicas = 0, appendfsync = { "always", "everysec", "no" } }, upkeep.options),
  upkeep = upkeep.tasks,
  recovery = 30, -- demoting a former primary can take over 10 s
  promises = { reads = "stale" },

  shape = { leaders = "one", serves = "any" },

  node = function(cluster, node)
    local first, settings = cluster.nodes[1].address, cluster.settings
    local both = ("bind %s\nprotected-mode no\n"):format(node.address)
    local server = { "port " .. port, "appendonly yes", "appendfsync " .. settings.appendfsync, 'save ""',
      "repl-diskless-sync-delay 0", "min-replicas-to-write " .. settings.min_replicas, "min-replicas-max-lag 2",
      node.id > 1 and ("replicaof %s %d"):format(first, port) or nil }
    for option, value in common.options_set(settings, upkeep.options) do
      server[#server + 1] = option .. " " .. value
    end
    local sentinel = { "port " .. sentinel_port,
      ("sentinel monitor %s %s %d %d"):format(group, first, port, cluster.size // 2 + 1),
      ("sentinel down-after-milliseconds %s %s"):format(group, settings.down_after_ms),
      ("sentinel failover-timeout %s 5000"):format(group) }
    for i = 2, cluster.size do -- a sentinel would take 10 s to discover them
      sentinel[#sentinel + 1] = ("sentinel known-replica %s %s %d"):format(group, cluster.nodes[i].address, port)
    end
    return {
      programs = {
        { name = "redis", argv = { program "server", node.folder .. "/redis.conf" },
          ready = function() return ask(node, port, "PING") == "PONG" end },
        { name = "sentinel", argv = { program "sentinel", node.folder .. "/sentinel.conf" } },
      },
      files = { ["redis.conf"] = both .. table.concat(server, "\n") .. "\n",
        ["sentinel.conf"] = both .. table.concat(sentinel, "\n") .. "\n" },
    }
  end,

  ready = function(cluster, node)
    local known = tonumber(primary_of(node)["num-other-sentinels"] or -1)
    return known >= cluster.size - 1, "its sentinel does not answer, or does not know all the others"
  end,

  -- A former primary stays one for some seconds after its sentinel has learned of the failover. It no longer leads.
  status = function(cluster, node)
    local text, primary = ask(node, port, "INFO", "replication"), primary_of(node)
    if not text then return nil end
    local follows = text:match("master_host:(%S+)") or node.address
    local leads = follows == node.address and (not primary.ip or announcer_of(cluster, primary.ip) == node.id)
    return { role = leads and "leader" or "follower", leader = announcer_of(cluster, follows),
      term = tonumber(primary["config-epoch"] or 0), applied = tonumber(text:match("master_repl_offset:(%d+)")) }
  end,

  open = function(_, node) return { node = node } end,
  close = function(client) return client.server and client.server:close() end,

  operations = {
    read = function(client, key)
      return call(client, function(text) return ok(text and json.unpack(text)) end, "EVAL", read, 1, key)
    end,
    write = function(client, key, value) return call(client, done, "SET", key, json.pack(value)) end,
    delete = function(client, key) return call(client, done, "DEL", key) end,
    cas = function(client, key, expected, value)
      return call(client, function(swapped) return swapped == 1 and ok(nil) or fail("mismatch") end,
        "EVAL", compare_and_set, 1, key, expected == nil and "" or json.pack(expected), json.pack(value))
    end,
    append = function(client, key, element) return call(client, done, "RPUSH", key, json.pack(element)) end,
    add = function(client, key, amount) return call(client, ok, "INCRBY", key, amount) end,
    ["set-add"] = function(client, key, element) return call(client, done, "SADD", key, json.pack(element)) end,
  },
}

--| @term redis-sentinel [targets/shipped]
--| Tests Redis or Valkey with automatic failover. Install it with `apt-get install redis-server redis-sentinel`. Each
--| node runs the programs `redis` and `sentinel`, and a client asks its node's sentinel for the primary.
--|
--| The target has these settings:
--|
--| - `down_after_ms` (default: 1000): how long the primary must be silent before a failover.
--| - `min_replicas` (default: 0): how many replicas a primary needs to accept writes.
--| - `appendfsync` (default: `always`): when Redis syncs its log: `always`, `everysec` or `no`.
--|
--| After the last fault, the system has 30 s to recover. The `upkeep` fault can run the tasks `rewrite_log`, `snapshot`
--| and `reconnect_replicas`.
--|
--| Expect the `lost-writes` scenario to fail. Replication is asynchronous, so a failover loses acknowledged writes, as
--| Sentinel's documentation says.
--|
--| A hunt may also report a node that never becomes ready. A sentinel of 7.0.15 that starts during read errors can go
--| on without its configuration, and then monitors nothing.
