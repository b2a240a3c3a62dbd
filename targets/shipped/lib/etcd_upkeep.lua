-- What operators do to a running etcd. No task changes a key or the revision, so every workload can run beside it.
local common = require "lib.common"
local gateway = require "lib.etcd_gateway"

local REVISIONS_KEPT = 10
local LOG_FILE_BYTES, REQUEST_BYTES = 64 * 1000 * 1000, 1500 * 1000 -- the first is fixed in etcd

local function connect(node) return { http = http.connect(common.url(node, 2379)) } end

-- Makes a task from a function(ask, node). ask(path, request) returns etcd's answer, or ends the task with its error.
local function task(steps)
  return function(_, node)
    local connection = connect(node)
    steps(function(path, request)
      local answer, reason = gateway.call(connection, path, request or {})
      return answer or error(reason, 0)
    end, node)
    return ok(nil)
  end
end

local upkeep = {}

upkeep.compact = task(function(ask)
  local revision = math.tointeger(ask("/maintenance/status").header.revision)
  ask("/kv/compaction", { revision = math.max(1, revision - REVISIONS_KEPT), physical = true })
end)

upkeep.defragment = task(function(ask) ask("/maintenance/defragment") end)

-- What a monitor asks: the hash of the database, the alarms, and the leases with their keys.
upkeep.inspect = task(function(ask)
  ask("/maintenance/hash")
  ask("/maintenance/alarm", { action = "GET" })
  for _, lease in ipairs(ask("/lease/leases").leases or {}) do
    ask("/lease/timetolive", { ID = lease.ID, keys = true })
  end
end)

-- Gives the member the address that it has already, which is a change of the configuration nevertheless.
upkeep.update_member = task(function(ask, node)
  local id = ask("/maintenance/status").header.member_id
  ask("/cluster/member/update", { ID = id, peerURLs = { common.url(node, 2380) } })
end)

-- Creates a user with a role, and removes both. Authentication stays off.
upkeep.edit_users = task(function(ask)
  local name, key = "operator" .. math.random(1 << 30), base64.encode("key")
  ask("/auth/role/add", { name = name })
  ask("/auth/role/grant", { name = name, perm = { permType = "READWRITE", key = key } })
  ask("/auth/user/add", { name = name, options = { no_password = true } })
  ask("/auth/user/grant", { user = name, role = name })
  ask("/auth/user/list")
  ask("/auth/user/get", { name = name })
  ask("/auth/role/list")
  ask("/auth/role/get", { role = name })
  ask("/auth/user/revoke", { name = name, role = name })
  ask("/auth/role/revoke", { role = name, key = key })
  ask("/auth/user/delete", { name = name })
  ask("/auth/role/delete", { role = name })
end)

-- Downloads a snapshot of the database, as `etcdctl snapshot save` does.
function upkeep.backup(_, node)
  local status, body = connect(node).http:post(gateway.prefix .. "/maintenance/snapshot", "{}")
  if status == 200 and not body:find('"error"', 1, true) then return ok(nil) end
  return fail(body:match('"message":"(.-)"') or body:sub(1, 100))
end

local function bytes_logged(connection)
  local _, metrics = connection.http:get("/metrics")
  return tonumber(metrics:match("\netcd_disk_wal_write_bytes_total (%S+)") or error("no count of logged bytes", 0))
end

-- Fills a file of the write-ahead log, so that etcd cuts it and begins the next one. Each request is a write with a
-- lease that does not exist: etcd logs it, and then refuses it. This is costly, so a process fills only one file.
function upkeep.fill_log(_, node)
  local connection, request = connect(node), nil
  while bytes_logged(connection) <= LOG_FILE_BYTES do
    request = request or
      json.encode { key = base64.encode("filler"), value = ("AAAA"):rep(REQUEST_BYTES // 3), lease = 1 }
    local _, reason = gateway.call(connection, "/kv/put", request)
    if reason ~= gateway.NO_LEASE then return info(reason) end
  end
  return ok(nil)
end

return upkeep
