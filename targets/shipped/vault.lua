-- Vault with its integrated Raft storage: the key-value engine, version 2, through the HTTP API. A value is stored as
-- JSON, and a deleted key as an empty text. Node 1 is initialised with one unseal key, the others join it, and each
-- node is unsealed after each start.
--
-- `harrow help vault` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local operations = require "lib.operations"

local function open(cluster, node)
  return { http = http.connect(common.url(node, 8200)), token = cluster.shared and cluster.shared.token }
end

-- Returns the status and the decoded answer; or nil, a reason, and whether the request was sent.
local function call(connection, method, path, request, timeout)
  local options = { headers = { ["X-Vault-Token"] = connection.token }, timeout = timeout }
  local status, body, sent = connection.http:request(method, "/v1/" .. path, request and json.encode(request), options)
  if not status then return nil, body, sent end
  local answer = json.decode(body)
  return status, type(answer) == "table" and answer or {}
end

local function reason_of(status, answer)
  if not status then return answer end
  return status .. " " .. (answer.errors and answer.errors[1] or ""):gsub("%s+", " ")
end

local operator = common.kept(function(node, cluster) return open(cluster, node) end)

-- Returns the answer to a request of the operator; or nil and a reason.
local function ask(cluster, node, ...)
  local status, answer = call(operator(node, cluster), ...)
  if status and status < 300 then return answer end
  return nil, reason_of(status, answer)
end

-- Returns true if the node is unsealed; else harrow calls it again.
local function unseal(cluster, node, key)
  local function is_open() return (ask(cluster, node, "GET", "sys/seal-status") or {}).sealed == false end
  if is_open() then return true end
  local patient = cluster.settings.unseal == "once"
  local answer, reason = ask(cluster, node, "PUT", "sys/unseal", { key = key }, not patient and 0.3 or nil)
  while answer and patient and not is_open() do os.sleep(0.1) end
  return is_open(), reason
end

local secrets -- they outlast a failed setup, because a node can be initialised only once

local function setup(cluster)
  local first = cluster.nodes[1]
  local function post(path, request) return assert(ask(cluster, first, "POST", path, request)) end
  secrets = secrets or post("sys/init", { secret_shares = 1, secret_threshold = 1 })
  operator(first, cluster).token = secrets.root_token
  assert(unseal(cluster, first, secrets.keys[1]))
  post("sys/storage/raft/autopilot/configuration", { server_stabilization_time = "1s" })
  post("sys/mounts/kv", { type = "kv", options = { version = "2" } })
  return { key = secrets.keys[1], token = secrets.root_token }
end

local function path(key)
  return "kv/data/k" .. common.escape(key, "[^%w-]", "_%02x")
end

-- Returns the version (0: absent) and the value; or nil and an outcome.
local function get(connection, key)
  local status, answer = call(connection, "GET", path(key))
  if status == 200 then
    local text = answer.data.data.value
    return answer.data.metadata.version, text ~= "" and json.unpack(text) or nil
  end
  if reason_of(status, answer) == "404 " then return 0 end -- with an error, it is the engine that is missing
  return nil, retry(reason_of(status, answer))
end

-- Returns the outcome; or nil if the key has another version. A redirect (307) is unknown: a standby also sends one
-- when it has forwarded the request and then lost its connection to the active node.
local function put(connection, key, value, version)
  local request = { data = { value = value == nil and "" or json.pack(value) }, options = { cas = version } }
  local status, answer, sent = call(connection, "POST", path(key), request)
  if status == 200 then return ok(nil) end
  local reason = reason_of(status, answer)
  if status == 400 and reason:find("check-and-set", 1, true) then return nil end
  if reason == "503 Vault is sealed" then return retry(reason) end
  return (status or sent) and info(reason) or fail(reason)
end

local raft_options = { snapshot_threshold = { 20 }, snapshot_interval = { "1s" }, trailing_logs = { 10 } }

local function task(method, api_path)
  return function(cluster, node) return common.http_outcome(call(open(cluster, node), method, api_path)) end
end

return {
  doc = "Vault with integrated Raft storage: the key-value engine, accessed through its HTTP API",
  install = { command = "vault", version_command = { "vault", "version" } },
  ports = { client = 8200, peer = 8201 },
  settings = common.with_options({ unseal = { "once", "repeat" } }, raft_options),
  promises = { reads = "stale" }, -- the active node reads its own copy, also just after it has been deposed
  recovery = 30, -- a leader waits up to 10.24 s between two attempts to reach a follower
  upkeep = {
    backup = task("GET", "sys/storage/raft/snapshot"),
    rotate_key = task("POST", "sys/rotate"),
    step_down = task("POST", "sys/step-down"),
  },
  logs = { moments = { -- Go's panics are failures by default
    ["it becomes the leader of Raft"] = "entering leader state",
    ["it becomes the active node"] = "acquired lock, enabling active operation",
    ["it steps down"] = "leadership lost, stopping active operation",
  } },

  shape = { leaders = "one", serves = "all" },

  node = function(cluster, node)
    local config = {
      disable_mlock = true, api_addr = common.url(node, 8200), cluster_addr = "https://" .. node.address .. ":8201",
      listener = { tcp = { address = node.address .. ":8200", tls_disable = true } },
      storage = { raft = {
        path = node.folder, node_id = node.name, performance_multiplier = "1",
        autopilot_reconcile_interval = "2s", autopilot_update_interval = "1s",
        retry_join = node.id > 1 and json.encode { { leader_api_addr = common.url(cluster.nodes[1], 8200) } } or nil,
      } },
    }
    for option, value in common.options_set(cluster.settings, raft_options) do
      config.storage.raft[option] = tostring(value)
    end
    return { argv = { "vault", "server", "-config=vault.json" }, files = { ["vault.json"] = json.encode(config) } }
  end,

  setup = setup,
  started = function(cluster, node) return unseal(cluster, node, cluster.shared.key) end,

  -- All nodes must be voters, or the first fault would meet a smaller cluster than the scenario means.
  ready = function(cluster, node)
    local answer, reason = ask(cluster, node, "GET", "sys/storage/raft/configuration")
    if not answer then return false, reason end
    local _, voters = json.encode(answer):gsub('"voter":true', "")
    return voters == cluster.size, "not all nodes are voters"
  end,

  -- The leader is the active node. The last one wins if there are two.
  leader = function(cluster)
    local active
    for _, node in ipairs(cluster.nodes) do
      if (ask(cluster, node, "GET", "sys/leader", nil, 0.2) or {}).is_self then active = node.id end
    end
    return active
  end,

  open = open,
  close = function(connection) connection.http:close() end,

  operations = operations.from_versions(get, put),
}

--| @term vault [targets/shipped]
--| Tests Vault's key-value engine on its integrated Raft storage, and is known to work with 2.0.1. Install it with
--| `conda install -c conda-forge vault`.
--|
--| After each start of a node, harrow sends it the unseal key once. With `unseal=repeat`, harrow sends the key until
--| the node reports that it is unsealed, as an impatient script does.
--|
--| The target file declares that reads may be stale. Vault's active node answers reads from its local data, and after a
--| pause it may not yet know that it was deposed.
--|
--| After the last fault, the system has 30 s to recover. The `upkeep` fault can run the tasks `backup`, `rotate_key`
--| and `step_down`.
