-- Redis or Valkey, with one primary and its replicas. A value is stored as its JSON text, and a list as a Redis list.
--
-- `harrow help redis` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local failure_of = require "lib.redis_failure"
local program = require "lib.redis_program"
local upkeep = require "lib.redis_upkeep"

local port = 6379

-- A command's reply, or an outcome that says why there is none.
local function call(connection, ...)
  local reply, word, sent, text = connection:command(...)
  if word then return nil, failure_of(word, sent, text) end
  return reply
end

local function decode(text)
  if text == nil then return nil end
  return (json.unpack(text))
end

-- Connects to the primary, and to the node that serves this client's reads.
local function open(cluster, node)
  local primary, word = redis.connect(cluster.nodes[1].address, port)
  if not primary then return nil, word end
  local read = primary
  if cluster.settings.reads == "any" then
    read, word = redis.connect(node.address, port)
    if not read then return nil, word end
  end
  return { primary = primary, read = read }
end

-- KEYS[1] is the key. ARGV: whether it must exist, the expected value, and the new value.
local compare_and_set = [[
local held = redis.call('GET', KEYS[1])
if ARGV[1] == '1' and held ~= ARGV[2] or ARGV[1] == '0' and held then return 0 end
redis.call('SET', KEYS[1], ARGV[3])
return 1]]

-- ARGV[1]: a list of steps { name, key, expected or new value, new value of a cas }, with values as their JSON texts,
-- and false for none. It writes only when all comparisons have held, since Redis does not undo what a script has done.
local run_steps = [[
local values, writes, answers = {}, {}, {}
local function look(key)
  if values[key] == nil then
    local list = redis.call('TYPE', key).ok == 'list'
    values[key] = list and redis.call('LRANGE', key, 0, -1) or not list and redis.call('GET', key)
  end
  return values[key]
end
local function text(held)
  return type(held) == 'table' and '[' .. table.concat(held, ',') .. ']' or held
end
local function range(beginning, limit)
  local keys, rows = redis.call('KEYS', '*'), {}
  table.sort(keys)
  for _, key in ipairs(keys) do
    local within = key:sub(1, #beginning) == beginning and (limit == 0 or #rows < limit)
    if within then table.insert(rows, { key, text(look(key)) }) end
  end
  return rows
end
for i, step in ipairs(cjson.decode(ARGV[1])) do
  local name, key, value, new = unpack(step)
  local held = look(key)
  answers[i] = false
  if name == 'compare' or name == 'cas' then
    if held ~= value then return 0 end
    value = new
  end
  if name == 'read' then
    answers[i] = text(held)
  elseif name == 'range' then
    if #writes > 0 then return redis.error_reply('ERR a range must stand before all writes') end
    answers[i] = range(key, value)
  elseif name == 'append' then
    if type(held) == 'string' then return redis.error_reply('WRONGTYPE it is not a list') end
    values[key] = held or {}
    table.insert(values[key], value)
    table.insert(writes, { 'RPUSH', key, value })
  elseif name == 'delete' then
    values[key] = false
    table.insert(writes, { 'DEL', key })
  elseif name ~= 'compare' then
    values[key] = value
    table.insert(writes, { 'SET', key, value })
  end
end
for _, write in ipairs(writes) do redis.call(unpack(write)) end
return answers]]

local function encoded(value)
  return value ~= nil and json.pack(value)
end

-- Converts each step for run_steps. A step that converts to nil is not supported.
local steps = {
  read = function(key) return { "read", key } end,
  write = function(key, value) return { "write", key, json.pack(value) } end,
  cas = function(key, pair) return { "cas", key, encoded(pair[1]), json.pack(pair[2]) } end,
  append = function(key, element) return { "append", key, json.pack(element) } end,
  delete = function(key) return { "delete", key } end,
  range = function(beginning, limit) return { "range", beginning, limit or 0 } end,
  compare = function(key, with)
    if type(with) ~= "table" then return { "compare", key, encoded(with) } end
    if with[2] == "version =" and with[1] == 0 then return { "compare", key, false } end
    if with[2] == "value =" or with[2] == "=" then return { "compare", key, encoded(with[1]) } end
  end,
}
steps.r, steps.w = steps.read, steps.write

local function rows_of(found)
  for _, row in ipairs(found) do row[2] = decode(row[2]) end
  return found
end

-- Converts the script's reply for the steps that return something other than their argument.
local answered = { read = decode, range = rows_of, compare = function() end }

-- The JSON of Redis's scripts accepts any bytes in a string, so this undoes what json.pack has done to a key.
local function with_raw_keys(request)
  return (json.pack(request):gsub('{"base64":"(.-)"}', function(key)
    return '"' .. common.escape(base64.decode(key), '[%c"\\]', "\\u%04x") .. '"'
  end))
end

local function txn(connection, _, given)
  local request, results = {}, {}
  for i, step in ipairs(given) do
    request[i] = steps[step[1]] and steps[step[1]](step[2], step[3])
    if not request[i] then return fail("Redis has no such step of a transaction: " .. step[1]) end
  end
  local answers, failure = call(connection.primary, "EVAL", run_steps, 0, with_raw_keys(request))
  if failure then return failure end
  if answers == 0 then return fail("mismatch") end
  for i, step in ipairs(given) do
    local answer, take = step[3], answered[request[i][1]]
    if take then answer = take(answers[i]) end
    results[i] = { n = 3, step[1], step[2], answer }
  end
  return ok(results)
end

return {
  doc = "Redis or Valkey (package redis-server): one primary (node 1) and replicas, without failover",
  install = function()
    local server = program "server"
    return { package = server, command = server, version_command = { server, "--version" } }
  end,
  coverage = require "lib.redis_coverage",
  steps = { "read", "write", "delete", "cas", "append", "compare", "range" },
  lacks = { "failover" },
  ports = { client = port },
  settings = common.with_options({ reads = { "primary", "any" }, appendfsync = { "everysec", "always", "no" } },
    upkeep.options),
  upkeep = upkeep.tasks,
  recovery = 30, -- after a partition, replication waits for TCP to retransmit
  promises = function(settings) return { reads = settings.reads == "any" and "stale" or "linearizable" } end,

  shape = function(cluster)
    local readers = cluster.settings.reads == "any" and "all" or "any"
    return { voters = { 1 }, leaders = "one", serves = "any", serves_reads = readers } -- nothing replaces the primary
  end,

  node = function(cluster, node)
    local argv = {
      program "server", "--port", port, "--bind", node.address, "--protected-mode", "no", "--dir", node.folder,
      "--appendonly", "yes", "--appendfsync", cluster.settings.appendfsync, "--save", "",
      "--repl-diskless-sync-delay", 0, -- by default, a new replica of Redis 7 stays empty for 5 s
    }
    if node.id > 1 then
      for _, word in ipairs { "--replicaof", cluster.nodes[1].address, port } do argv[#argv + 1] = word end
    end
    for option, value in common.options_set(cluster.settings, upkeep.options) do
      table.move({ "--" .. option, value }, 1, 2, #argv + 1, argv)
    end
    return { argv = argv }
  end,

  ready = function(_, node)
    local connection = redis.connect(node.address, port)
    return connection ~= nil and connection:command("PING") == "PONG"
  end,

  leader = function()
    return 1
  end,

  status = function(_, node)
    local connection = redis.connect(node.address, port)
    local text = connection and connection:command("INFO", "replication")
    if type(text) ~= "string" then return nil end
    local offset = math.tointeger(tonumber(text:match("master_repl_offset:(%d+)")))
    return {
      role = text:find("role:master", 1, true) and "leader" or "follower",
      leader = 1,
      applied = offset,
      last = offset,
    }
  end,

  open = open,

  close = function(connection)
    connection.primary:close()
    connection.read:close()
  end,

  operations = {
    read = function(connection, key)
      local kind, failure = call(connection.read, "TYPE", key)
      if failure then return failure end
      local reply
      if kind == "list" then
        reply, failure = call(connection.read, "LRANGE", key, 0, -1)
        if failure then return failure end
        for i, text in ipairs(reply) do reply[i] = decode(text) end
        return ok(reply)
      end
      reply, failure = call(connection.read, "GET", key)
      return failure or ok(decode(reply))
    end,

    write = function(connection, key, value)
      local _, failure = call(connection.primary, "SET", key, json.pack(value))
      return failure or ok(value)
    end,

    delete = function(connection, key)
      local _, failure = call(connection.primary, "DEL", key)
      return failure or ok(nil)
    end,

    cas = function(connection, key, expected, value)
      local exists, held = "0", ""
      if expected ~= nil then exists, held = "1", json.pack(expected) end
      local done, failure = call(connection.primary, "EVAL", compare_and_set, 1, key, exists, held, json.pack(value))
      if failure then return failure end
      return done == 1 and ok(nil) or fail("mismatch")
    end,

    append = function(connection, key, element)
      local _, failure = call(connection.primary, "RPUSH", key, json.pack(element))
      return failure or ok(nil)
    end,

    add = function(connection, key, amount)
      local count, failure = call(connection.primary, "INCRBY", key, amount)
      return failure or ok(count)
    end,

    txn = txn,
  },
}

--| @term redis [targets/shipped]
--| Tests Redis 7 or later, or Valkey. Install it with `apt-get install redis-server`. Node 1 is the primary,
--| replication is asynchronous, and there is no failover. The `lag` check counts bytes, not log entries.
--|
--| The target runs `redis-server` or `valkey-server`, whichever comes first in `PATH`.
--|
--| The target has these settings:
--|
--| - `reads` (default: `primary`): with `any`, the client's own node answers, and may return stale data.
--| - `appendfsync` (default: `everysec`): when Redis syncs its log: `everysec`, `always` or `no`.
--|
--| After the last fault, the system has 30 s to recover. The `upkeep` fault can run the tasks `rewrite_log`, `snapshot`
--| and `reconnect_replicas`.
--|
--| With `everysec`, expect a hunt to report lost writes after a power loss, or after a crash while the disk stalls.
