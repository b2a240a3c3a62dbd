-- The steps that need a separate request to etcd instead of a Txn: watches, compaction, leases and locks.
local gateway = require "lib.etcd_gateway"
local call, unanswered, lease_number = gateway.call, gateway.unanswered, gateway.lease_number

local function done(name, key, answer)
  return ok({ { n = 3, name, key, answer } })
end

local WATCH_S, MORE_S = 0.5, 0.005
local CHANGES_MAX = 1000 -- per answer; the last message from etcd may exceed it

local IDLE_WATCHES, IDLE_KEY = 300, base64.encode("\0idle") -- more than the 128 answers that etcd queues for a stream

-- The requests that open a stream. The first watch gets the id 0, which answers leave out.
local function watch_requests(connection, beginning, first)
  local request = gateway.range_request(beginning)
  request.start_revision = math.max(first, 1) -- 0 would start at the current revision
  local text = json.encode { create_request = request }
  if connection.watches == "progress" then return text .. '{"progress_request":{}}' end
  if connection.watches ~= "shared" then return text end
  local idle = json.encode { create_request = { key = IDLE_KEY, start_revision = request.start_revision } }
  return text .. idle:rep(IDLE_WATCHES)
end

-- Like stream:receive, but skips the answers to the idle watches.
local function receive(stream, seconds)
  while true do
    local line, code = stream:receive(seconds)
    if not line or not line:find('"watch_id":%s*"%d') then return line, code end
  end
end

local function watch_stream(connection, beginning, first)
  local stream = http.connect(connection.url)
  local status, reason = stream:stream(gateway.prefix .. "/watch", watch_requests(connection, beginning, first))
  if not status then
    stream:close()
    return nil, reason
  end
  return { stream = stream, beginning = beginning, next = first }
end

-- Returns the changes up to the member's revision at the start of the watch, or else the next changes. etcd sends all
-- changes of a revision together, so the list is complete up to its last revision. A call that continues from there
-- reuses the stream, as real clients do.
local function watch(connection, beginning, first)
  local open = connection.watch
  if not open or open.beginning ~= beginning or open.next ~= first then
    gateway.end_watch(connection)
    local reason
    open, reason = watch_stream(connection, beginning, first)
    if not open then return nil, reason end
    connection.watch = open
  end
  local upto, changes, wanted = first - 1, {}, open.begun and first
  while #changes < CHANGES_MAX do
    -- Wait for the changes up to the revision at the start of the watch; after that, take only what has arrived.
    local behind = not wanted or upto < wanted
    local line, code = receive(open.stream, behind and WATCH_S or MORE_S)
    local result = line and (json.decode(line) or {}).result
    if not result or result.compact_revision then
      if code ~= "timeout" then gateway.end_watch(connection) end
      sometimes("a watch was overtaken by a compaction", result)
      if result then return { "compacted", math.tointeger(result.compact_revision) } end
      if code ~= "timeout" and #changes == 0 then return nil, code or line or "lost" end
      break
    end
    open.begun = true
    wanted = wanted or math.max(first, math.tointeger(result.header.revision))
    if not (result.created or result.canceled or result.events) then -- progress: all changes so far have been sent
      upto = math.max(upto, math.tointeger(result.header.revision))
    end
    for _, event in ipairs(result.events or {}) do
      local found = event.kv
      upto = math.tointeger(found.mod_revision)
      changes[#changes + 1] = { n = 3, upto, base64.decode(found.key), found.value and gateway.decode(found.value) }
    end
    if result.events and upto < first then break end -- these came unasked; waiting for more could end in a timeout
  end
  open.next = upto + 1
  return { upto, changes }
end

return {
  changes = function(connection, key, first)
    local found, reason = watch(connection, key, first)
    return found and done("changes", key, found) or unanswered(reason, false)
  end,

  compact = function(connection, key, revision)
    local answer, reason, sent = call(connection, "/kv/compaction", { revision = revision })
    return (answer or reason == gateway.COMPACTED) and done("compact", key) or unanswered(reason, sent)
  end,

  grant = function(connection, name, ms)
    local request = { ID = lease_number(name), TTL = (ms + 999) // 1000 }
    local answer, reason, sent = call(connection, "/lease/grant", request)
    return answer and done("grant", name, math.tointeger(answer.TTL) * 1000) or unanswered(reason, sent)
  end,

  keepalive = function(connection, name)
    local answer, reason, sent = call(connection, "/lease/keepalive", { ID = lease_number(name) })
    if not answer then return unanswered(reason, sent) end
    return done("keepalive", name, math.tointeger(answer.result.TTL or 0) * 1000)
  end,

  -- Waits until the lease has the lock. Returns the key that exists while the lock is held.
  lock = function(connection, name, lease)
    local request = { name = base64.encode(name), lease = lease_number(lease) }
    local answer, reason, sent = call(connection, "/lock/lock", request)
    return answer and done("lock", name, base64.decode(answer.key)) or unanswered(reason, sent)
  end,

  unlock = function(connection, key)
    local answer, reason, sent = call(connection, "/lock/unlock", { key = base64.encode(key) })
    return answer and done("unlock", key) or unanswered(reason, sent)
  end,

  revoke = function(connection, name)
    local answer, reason, sent = call(connection, "/kv/lease/revoke", { ID = lease_number(name) })
    if not answer and reason ~= gateway.NO_LEASE then return unanswered(reason, sent) end
    return done("revoke", name, answer and 1 or 0)
  end,
}
