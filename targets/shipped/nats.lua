-- NATS JetStream as a key-value store. The bucket is configured as NATS's own clients do it, with a replica on each
-- node. A value is stored as JSON; a deleted key has an empty message. A conditional write names the last message that
-- it has seen: that of its key, as NATS's clients do, or that of the whole stream.
--
-- `harrow help nats` describes the installation, the settings and the limits of this target.

local common = require "lib.common"

local client_port, cluster_port, monitor_port = 4222, 6222, 8222
local stream, subjects = "KV_harrow", "$KV.harrow."
local subject_bytes_max = 3500 -- the server closes a connection that sends a line of more than 4,096 bytes

-- Values of JetStream's err_code. A write that lost a race gets 10071, or since NATS 2.11 gets 10164 if the other write
-- is not yet committed. Both mean that nothing was written, so the outcome is not unknown: if NATS stores such a write
-- anyway, the checks must see it.
local no_message_found = 10037
local lost_race = { [10071] = true, [10164] = true }

-- A subject has no blanks, no wildcards, and no empty part between dots. Such bytes of a key are escaped as in a URL.
local function subject_of(key)
  local name = common.escape(key, "[%c %%*>\128-\255]")
  if ("." .. name .. "."):find("..", 1, true) then name = common.escape(name, "%.") end
  assert(#name <= subject_bytes_max, "a key of " .. #key .. " bytes is too long for a subject of NATS")
  return subjects .. (name == "" and "%" or name)
end

local function connect(node)
  local socket, word = tcp.connect(node.address, client_port)
  if not socket then return nil, word end
  local line
  line, word = socket:receive("line")
  if not line then return nil, word end
  local info = json.decode(line:match("^INFO (.*)"))
  -- Unique in the cluster, and for each start of the server: another client must not get a late answer.
  local inbox = "_INBOX." .. info.server_id .. "." .. info.client_id .. "."
  socket:send('CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB ' .. inbox .. "* 1\r\n")
  return { socket = socket, inbox = inbox, requests = 0 }
end

-- Returns the headers, content and subject of the next message, or nil and a failure code.
local function receive(socket)
  while true do
    local line, word = socket:receive("line")
    if not line then return nil, word end
    if line == "PING" then socket:send("PONG\r\n") end
    if line:find("^-ERR") then return nil, line end
    local kind, subject = line:match("^(H?MSG) (%S+) 1 ")
    if subject then -- the line ends with the size of the headers, if any, and the total size
      local headers_size = kind == "HMSG" and math.tointeger(line:match("(%d+) %d+$")) or 0
      local text
      text, word = socket:receive(math.tointeger(line:match("%d+$")) + 2)
      if not text then return nil, word end
      return text:sub(1, headers_size), text:sub(headers_size + 1, -3), subject
    end
  end
end

-- The headers and the content of the answer; else nil, a reason, and whether the request may have had an effect.
-- Each request has its own subject for answers, since a deposed leader may answer, too.
local function request(connection, subject, content, header)
  connection.requests = connection.requests + 1
  local inbox = connection.inbox .. connection.requests
  local headers = "NATS/1.0\r\n" .. (header and header .. "\r\n" or "") .. "\r\n"
  local line = table.concat({ "HPUB", subject, inbox, #headers, #headers + #content }, " ")
  local done, word, sent = connection.socket:send(line .. "\r\n" .. headers .. content .. "\r\n")
  if not done then return nil, word, sent end
  local answer, to
  repeat
    headers, answer, to = receive(connection.socket)
    if not headers then return nil, answer, true end
  until to == inbox
  if headers:find("^NATS/1.0 503") then return nil, "no responders", false end
  return headers, answer
end

-- The answer of JetStream; else nil, a reason, whether the request may have had an effect, and the err_code.
local function call(connection, subject, content, header)
  local headers, text, sent = request(connection, subject, content, header)
  if not headers then return nil, text, sent end
  local answer = json.decode(text)
  if answer.error then
    return nil, answer.error.description, answer.error.code >= 500, answer.error.err_code
  end
  return answer
end

-- Whether the leader answered; the value, or the reason; the number of the key's last message (0: there is none).
local function get(connection, key)
  local content = json.encode { last_by_subj = subject_of(key) }
  local answer, reason, _, code = call(connection, "$JS.API.STREAM.MSG.GET." .. stream, content)
  if code == no_message_found then return true, nil, 0 end
  if not answer then return false, reason end
  local data = answer.message.data
  return true, data and json.unpack(base64.decode(data)), answer.message.seq
end

local function get_direct(connection, key)
  local headers, text = request(connection, "$JS.API.DIRECT.GET." .. stream .. "." .. subject_of(key), "")
  if not headers then return false, text end
  local failure = headers:match("^NATS/1.0 (%d+)")
  if failure and failure ~= "404" then return false, "status " .. failure end
  return true, text ~= "" and json.unpack(text) or nil
end

local function unanswered(reason, sent)
  if reason == "no responders" then return retry(reason) end
  return sent and info(reason) or fail(reason)
end

local function put(connection, key, text)
  local answer, reason, sent = call(connection, subject_of(key), text)
  return answer and ok(nil) or unanswered(reason, sent)
end

-- Reads, changes and conditionally writes a value, until no other write interferes. change() returns nil and an outcome
-- if there is nothing to write.
local function update(connection, key, change)
  while true do
    local whole, reason
    if connection.expect == "stream" then
      whole, reason = call(connection, "$JS.API.STREAM.INFO." .. stream, "")
      if not whole then return retry(reason) end
    end
    local found, value, sequence = get(connection, key)
    if not found then return retry(value) end
    local new, outcome = change(value)
    if outcome then return outcome end
    local condition = whole and "Nats-Expected-Last-Sequence: " .. whole.state.last_seq
      or "Nats-Expected-Last-Subject-Sequence: " .. sequence
    local done, why, sent, code = call(connection, subject_of(key), json.pack(new), condition)
    if done then return ok(nil) end
    if not lost_race[code] then return unanswered(why, sent) end
  end
end

local function bucket_settings(cluster)
  local compression = cluster.settings.compression
  return json.encode {
    name = stream, subjects = { subjects .. ">" }, num_replicas = cluster.size,
    max_msgs_per_subject = math.tointeger(cluster.settings.history),
    compression = compression ~= "none" and compression or nil,
    storage = "file", retention = "limits", discard = "new", allow_direct = true, allow_rollup_hdrs = true,
  }
end

-- Returns a task of upkeep that sends a request about the stream. content(cluster) returns its text.
local function stream_task(action, content)
  return function(cluster, node)
    local connection, word = connect(node)
    if not connection then return fail(word) end
    local answer, reason = call(connection, "$JS.API.STREAM." .. action .. "." .. stream, content(cluster))
    return answer and ok(nil) or fail(reason)
  end
end

-- Creates the bucket. This also succeeds if it exists with the same settings.
local function make_bucket(cluster, node)
  local connection = connect(node)
  if not connection then return false end
  local answer = call(connection, "$JS.API.STREAM.CREATE." .. stream, bucket_settings(cluster))
  connection.socket:close()
  return answer ~= nil
end

local made = false
local monitor = common.kept(function(node) return http.connect(common.url(node, monitor_port)) end)

return {
  doc = "NATS JetStream (package nats-server): a key-value bucket with a replica on each of up to 5 nodes",
  install = { package = "nats-server", command = "nats-server", version_command = { "nats-server", "--version" } },
  sdk_in_command = true,
  ports = { client = client_port, cluster = cluster_port, monitor = monitor_port },
  settings = {
    reads = { "leader", "direct" },
    expect = { "key", "stream" },
    terms = { "none", "exact" },
    replicas = { "unchecked", "compared" },
    history = { 1, vary = { 2, 64 } }, -- the values that the bucket keeps of each key
    cipher = { "none", "chachapoly", "aes", vary = { "chachapoly", "aes" } }, -- for the files
    compression = { "none", "s2", vary = { "s2" } }, -- NATS 2.9 ignores it
  },
  upkeep = {
    step_down = stream_task("LEADER.STEPDOWN", function() return "" end),
    update_stream = stream_task("UPDATE", bucket_settings),
  },
  exact_terms = function(settings) return settings.terms == "exact" end,
  -- After a partition, NATS waits for TCP to retransmit. The node that was cut off then campaigns although it cannot
  -- win, and each request for votes restarts the others' election timers. So it wastes one more election of about 5 s
  -- with a probability of one in three.
  recovery = 60,
  promises = { reads = "stale" }, -- a leader that has been deposed still answers reads

  shape = { leaders = "one", serves = "all" },

  node = function(cluster, node)
    local cipher = cluster.settings.cipher
    local lines = {
      "server_name: " .. node.name,
      "listen: " .. node.address .. ":" .. client_port,
      "http: " .. node.address .. ":" .. monitor_port,
      "jetstream { store_dir: data, max_mem: 64M, max_file: 1G"
        .. (cipher ~= "none" and ", key: harrow, cipher: " .. cipher or "") .. " }",
    }
    if cluster.size > 1 then
      local routes = {}
      for i, other in ipairs(cluster.nodes) do routes[i] = "nats://" .. other.address .. ":" .. cluster_port end
      local listen = node.address .. ":" .. cluster_port
      lines[5] = "cluster { name: harrow, listen: " .. listen .. ", routes: [" .. table.concat(routes, ", ") .. "] }"
    end
    local text = table.concat(lines, "\n") .. "\n"
    return { argv = { "nats-server", "-c", "nats.conf" }, files = { ["nats.conf"] = text } }
  end,

  lacks = { "early_faults" }, -- `ready` also makes the bucket
  ready = function(cluster, node)
    if node.id == 1 and not made then made = make_bucket(cluster, node) end
    return (made or node.id > 1) and monitor(node):get("/healthz") == 200
  end,

  status = function(cluster, node)
    local status, body = monitor(node):get("/jsz?streams=true")
    local bucket = status == 200 and body:match('"stream_detail"(.*)')
    if not bucket then return nil end
    local name = cluster.size == 1 and node.name or bucket:match('"leader": "(.-)"')
    local last = math.tointeger(bucket:match('"last_seq": (%d+)'))
    local leads, term = name == node.name, nil
    if cluster.settings.terms == "exact" then
      status, body = monitor(node):get("/raftz?acc=$G")
      if status == 200 then leads, term = body:find('"LEADER"') ~= nil, body:match('"term": (%d+)') end
    end
    return {
      term = term and math.tointeger(term),
      role = leads and "leader" or name and "follower" or "candidate",
      leader = common.id_named(cluster, name),
      applied = last,
      last = last,
    }
  end,

  -- NATS gives no hash of a replica, but replicas with the same messages have the same counts.
  digest = function(cluster, node)
    if cluster.settings.replicas ~= "compared" then return false end
    local status, body = monitor(node):get("/jsz?streams=true")
    local state = status == 200 and body:match('"stream_detail".-"state": (%b{})')
    if not state then return nil, status and "it has no stream" or body end
    local messages, bytes = state:match('"messages": (%d+)'), state:match('"bytes": (%d+)')
    return messages .. " messages of " .. bytes .. " bytes", state:match('"last_seq": (%d+)')
  end,

  open = function(cluster, node)
    local connection, word = connect(node)
    if not connection then return nil, word end
    connection.expect = cluster.settings.expect
    connection.get = cluster.settings.reads == "direct" and get_direct or get
    return connection
  end,

  close = function(connection)
    connection.socket:close()
  end,

  operations = with_update(update, {
    read = function(connection, key)
      local found, value = connection.get(connection, key)
      return found and ok(value) or retry(value)
    end,

    write = function(connection, key, value)
      return put(connection, key, json.pack(value))
    end,

    delete = function(connection, key)
      return put(connection, key, "")
    end,
  }),
}

--| @term nats [targets/shipped]
--| Tests a key-value bucket of NATS JetStream 2.9 or later, on up to 5 nodes. Install it with
--| `apt-get install nats-server`. harrow's target file declares that reads may be stale, because a deposed NATS leader
--| still answers them.
--|
--| The target has these settings:
--|
--| - `reads` (default: `leader`): with `direct`, any replica answers, as it does for NATS's own clients.
--| - `expect` (default: `key`): with `key`, a conditional write fails if its key has changed since the client read it.
--|   With `stream`, it fails if any key has changed.
--| - `terms` (default: `none`): `exact` checks that no term has two leaders, and that terms never decrease. It needs a
--|   cluster of NATS 2.11 or later.
--| - `replicas` (default: `unchecked`): with `compared`, the replicas must be equal at the end, in their counts of
--|   messages and bytes.
--|
--| After the last fault, the system has 60 s to recover. The `upkeep` fault can run the tasks `step_down` and
--| `update_stream`.
--|
--| Expect two failures with NATS 2.9.10:
--|
--| - Two conflicting conditional writes can both succeed, even without faults, because only the leader checks the
--|   condition, before it replicates the write. With `expect=stream`, every replica checks it.
--| - After a restart under load, the sequence numbers of the replicas can drift apart, which makes `recovers` invalid.
--|   A similar upstream report is [#4174](https://github.com/nats-io/nats-server/issues/4174).
--|
--| Besides the [known bugs](targets.md#known-bugs-of-real-systems), a hunt may report these failures:
--|
--| - A write is lost after power losses. This is the known bug #7564.
--| - On 2.15.1, healthy replicas hold different messages under the same sequence number after power losses. The cause
--|   is unconfirmed.
