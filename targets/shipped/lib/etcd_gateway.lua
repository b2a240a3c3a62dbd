-- Requests to etcd's JSON gateway, and what its errors mean. The gateway encodes keys and values in base64, and 64-bit
-- numbers as strings. A value is stored as JSON; a missing key is nil.
local gateway = { prefix = "/v3" }

local as_json = { headers = { ["Content-Type"] = "application/json" } } -- or harrow parses each request to find out

-- The body of a successful answer; else nil, the reason, and whether the request may have had an effect. The request is
-- a table, or its JSON text.
function gateway.call(connection, path, request)
  local text = type(request) == "string" and request or json.encode(request)
  local status, body, sent = connection.http:post(gateway.prefix .. path, text, as_json)
  if not status then return nil, body, sent end
  local answer = json.decode(body)
  if status == 404 and type(answer) ~= "table" and gateway.prefix == "/v3" then
    gateway.prefix = "/v3beta" -- etcd 3.3 uses this prefix
    return gateway.call(connection, path, request)
  end
  if status == 200 and type(answer) == "table" and not answer.error then return answer end
  local reason = type(answer) == "table" and (answer.error or answer.message) ---@type any
  if type(reason) == "table" then reason = reason.message end -- a stream wraps its error in a table
  reason = type(reason) == "string" and reason or ("HTTP status " .. status)
  -- A member forwards a renewal to the leader again and again. It may lose its leader after one of them has arrived.
  local may_be_forwarded = path == "/lease/keepalive" and reason == gateway.NO_LEADER
  return nil, reason, may_be_forwarded or not gateway.busy[reason]
end

gateway.NO_LEADER = "etcdserver: no leader"

-- Errors with which etcd refuses a request before proposing it: too many proposals, no leader, or no vote. A retry is
-- safe.
gateway.busy = { ["etcdserver: too many requests"] = true, [gateway.NO_LEADER] = true }
gateway.busy["etcdserver: rpc not supported for learner"] = true

gateway.COMPACTED = "etcdserver: mvcc: required revision has been compacted"
gateway.NO_LEASE = "etcdserver: requested lease not found"

-- Errors that mean that nothing was changed and a retry would fail too.
local refused = {
  [gateway.NO_LEASE] = true,
  [gateway.COMPACTED] = true,
  ["etcdserver: key is not provided"] = true,
  ["etcdserver: request is too large"] = true,
  ["etcdserver: lease already exists"] = true,
  ["etcdserver: key not found"] = true,
  ["etcdserver: duplicate key given in txn request"] = true,
  ["etcdserver: mvcc: required revision is a future revision"] = true,
}

function gateway.unanswered(reason, sent)
  sometimes("a request waited while the leader changed", reason == "etcdserver: leader changed")
  if gateway.busy[reason] and not sent then return retry(reason) end
  return sent and not refused[reason] and info(reason) or fail(reason)
end

function gateway.encode(value)
  return base64.encode(json.pack(value))
end

function gateway.decode(text)
  return json.unpack(base64.decode(text))
end

function gateway.lease_number(name)
  local number = 0x4bf29ce484222325
  for i = 1, #name do number = (number ~ name:byte(i)) * 0x100000001b3 end -- FNV-1a
  return number & math.maxinteger
end

-- A request for all keys with this prefix.
function gateway.range_request(beginning)
  if beginning == "" then return { key = base64.encode("\0"), range_end = base64.encode("\0") } end
  local stem = beginning:match("^(.*[^\255])") -- the byte 255 has no successor
  local following = stem and stem:sub(1, -2) .. string.char(stem:byte(-1) + 1) or "\0"
  return { key = base64.encode(beginning), range_end = base64.encode(following) }
end

function gateway.end_watch(connection)
  if connection.watch then connection.watch.stream:close() end
  connection.watch = nil
end

return gateway
