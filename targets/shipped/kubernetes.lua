-- Two of Kubernetes' API servers, and etcd on the other nodes. A key is a service account with its value in an
-- annotation: unlike with a config map, the answer to its deletion has a resource version.
--
-- `harrow help kubernetes` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local etcd_upkeep = require "lib.etcd_upkeep"
local operations = require "lib.operations"
local url = common.url

local objects = "/api/v1/namespaces/default/serviceaccounts"
local apply = { headers = { ["Content-Type"] = "application/apply-patch+yaml" } } -- creates or overwrites
local queries = { latest = "", cache = "?resourceVersion=0" }

local function connect(cluster, node) return http.connect("https://" .. node.address .. ":6443", cluster.tls) end
local function name_of(key) return "k" .. common.escape(key, "[^a-y%d]", "z%02x") end
local function path_of(key) return objects .. "/" .. name_of(key) end
local function version_of(object) return math.tointeger(object.metadata.resourceVersion) end
local function pair_of(object) return table.unpack(json.unpack(object.metadata.annotations.pair)) end

local function object_of(key, value, version)
  local annotations = { pair = json.pack { key, value } }
  local metadata = { name = name_of(key), resourceVersion = version, annotations = annotations }
  return json.encode { apiVersion = "v1", kind = "ServiceAccount", metadata = metadata }
end

-- Returns the outcome of a change, with its resource version; or nil if the object is absent or has another version.
local function outcome_of(status, body, sent)
  if not status then return sent and info(body) or fail(body) end
  if status < 300 then return ok(version_of(json.decode(body))) end
  if status ~= 404 and status ~= 409 then return info("status " .. status) end
end

local function put(connection, key, value)
  local path = path_of(key) .. "?fieldManager=harrow&force"
  return outcome_of(connection.http:request("PATCH", path, object_of(key, value), apply)) or retry("conflict")
end

local function remove(connection, key) return outcome_of(connection.http:delete(path_of(key))) or ok(nil) end

-- Returns the resource version (false: absent) and the value; or nil and an outcome.
local function get(connection, key, query)
  local status, body = connection.http:get(path_of(key) .. (query or ""))
  if status == 404 then return false end
  if status ~= 200 then return nil, retry(status and "status " .. status or body) end
  local object = json.decode(body)
  return object.metadata.resourceVersion, select(2, pair_of(object))
end

local function replace(connection, key, value, version)
  local method, path = version and "PUT" or "POST", version and path_of(key) or objects
  return outcome_of(connection.http:request(method, path, object_of(key, value, version or nil)))
end

local function list(connection)
  local status, body = connection.http:get(objects .. connection.query)
  if status ~= 200 then return retry(status and "status " .. status or body) end
  local answer, rows = json.decode(body), {}
  for i, object in ipairs(answer.items) do rows[i] = { pair_of(object) } end
  return ok { version_of(answer), rows }
end

local function watch(connection, _, from)
  local status, body = connection.http:get(objects .. "?watch&timeoutSeconds=1&resourceVersion=" .. from - 1)
  if status ~= 200 then return retry(status and "status " .. status or body) end
  local upto, changes = from - 1, {}
  for line in body:gmatch("[^\n]+") do
    local event = json.decode(line)
    if event.object.code == 410 then -- the error names a revision only if it comes from the cache, and not from etcd
      return ok { n = 2, "compacted", math.tointeger(event.object.message:match("%((%d+)%)")) }
    end
    if event.type == "ERROR" then return fail(event.object.message) end
    local key, value = pair_of(event.object)
    upto = version_of(event.object)
    changes[#changes + 1] = { n = 3, upto, key, event.type ~= "DELETED" and value or nil }
  end
  return ok { upto, changes }
end

local etcd_options = { ["snapshot-count"] = { 20 } }
local api_options = { ["etcd-compaction-interval"] = { "5s" }, ["storage-media-type"] = { "application/json" } }

local function with_flags(argv, settings, options)
  for option, value in common.options_set(settings, options) do argv[#argv + 1] = "--" .. option .. "=" .. value end
  return argv
end

-- The default is as close to 1.32 as the server allows (`harrow help kubernetes` says why). It can emulate three
-- earlier versions, and has no such option before 1.31. Returns nil if it is to run as its own version.
local function emulated_version(settings)
  if settings.version ~= "default" then return settings.version end
  local own = common.minor_of(os.version("kube-apiserver", "--version")) or 32
  return own >= 32 and "1." .. math.max(32, own - 3) or nil
end

-- Returns a task of etcd that takes a member of etcd in place of an API server.
local function on_etcd(task)
  return function(cluster, node) return task(cluster, cluster.kinds.etcd[(node.id - 1) % #cluster.kinds.etcd + 1]) end
end

return {
  doc = "Kubernetes' API server on etcd: updates by resource version, lists and watches",
  install = { command = "kube-apiserver", version_command = { "kube-apiserver", "--version" },
    also_needs = { "etcd" } },
  settings = common.with_options({
    reads = { "latest", "cache" },
    version = "default",
  }, etcd_options, api_options),
  upkeep = { defragment = on_etcd(etcd_upkeep.defragment), backup = on_etcd(etcd_upkeep.backup) },
  recovery = 30, -- an API server backs off between its attempts to reach etcd
  promises = function(settings) return { reads = settings.reads == "cache" and "stale" or "linearizable" } end,
  may_exit = true, -- an API server gives up if it starts without etcd, and expects to be started again
  kinds = { { name = "etcd", serves = false }, { name = "api", nodes = 2, after = "etcd" } },

  shape = function(cluster)
    local groups = { etcd = { name = "etcd", nodes = {} }, api = { name = "api", nodes = {}, quorum = 1 } }
    for _, node in ipairs(cluster.nodes) do table.insert(groups[node.kind].nodes, node) end
    return { leaders = "none", serves = "all", groups = { groups.etcd, groups.api } } -- this file asks for no roles
  end,

  node = function(cluster, node)
    local members, stores, tls = {}, {}, cluster.tls
    for i, etcd in ipairs(cluster.kinds.etcd) do
      members[i], stores[i] = etcd.name .. "=" .. url(etcd, 2380), url(etcd, 2379)
    end
    if node.kind == "etcd" then
      return { argv = with_flags({ "etcd", "--name=" .. node.name, "--initial-cluster=" .. table.concat(members, ","),
        "--listen-client-urls=" .. url(node, 2379), "--advertise-client-urls=" .. url(node, 2379),
        "--listen-peer-urls=" .. url(node, 2380), "--initial-advertise-peer-urls=" .. url(node, 2380),
      }, cluster.settings, etcd_options) }
    end
    local version = emulated_version(cluster.settings)
    local argv = { "kube-apiserver", "--etcd-servers=" .. table.concat(stores, ","), "--client-ca-file=ca.pem",
      "--bind-address=" .. node.address, "--tls-cert-file=node.pem", "--tls-private-key-file=node.key",
      "--service-account-key-file=node.pem", "--service-account-signing-key-file=node.key",
      "--service-account-issuer=harrow", version and "--emulated-version=" .. version }
    return { argv = with_flags(argv, cluster.settings, api_options),
      files = { ["ca.pem"] = tls.ca, ["node.pem"] = tls.certificate, ["node.key"] = tls.key } }
  end,

  ready = function(cluster, node)
    if node.kind == "etcd" then return http.connect(url(node, 2379)):get("/version") == 200 end
    return connect(cluster, node):get("/readyz") == 200
  end,

  open = function(cluster, node) return { http = connect(cluster, node), query = queries[cluster.settings.reads] } end,
  close = function(connection) connection.http:close() end,

  operations = operations.from_versions(get, replace, {
    read = function(connection, key)
      local version, value = get(connection, key, connection.query)
      return version == nil and value or ok(value)
    end,
    write = put, delete = remove, put = put, remove = remove, list = list, watch = watch,
  }),
}

--| @term kubernetes [targets/shipped]
--| Tests the Kubernetes API server without other components, and is known to work with 1.34.3 on etcd 3.4.23. Install
--| it with `conda install -c conda-forge kubernetes-server`, and put `etcd` in `PATH`.
--|
--| The last two nodes are API servers ([kind](target-file.md#kinds-of-nodes) `api`), and the others run etcd (kind
--| `etcd`). The `list-and-watch` scenario checks [watches](coordination.md#watches).
--|
--| The target has these settings:
--|
--| - `reads` (default: `latest`): with `cache`, reads and lists ask for `resourceVersion=0`, which an API server
--|   answers from its cache.
--| - `version` (default: 1.32, or the nearest possible): the version that the API server emulates, at most three minor
--|   versions before its own. Set it if the server runs in a container image, or if the machines in `--hosts` have a
--|   different version than yours.
--|
--| After the last fault, the system has 30 s to recover. The `upkeep` fault can run the tasks `defragment` and
--| `backup`, both on etcd.
--|
--| - harrow does not count a node's exit as a failure, because an API server exits by design if it starts without etcd.
--| - A run becomes very slow while etcd has no leader, because the API servers retry their watches in a tight loop.
--| - The target emulates version 1.32 by default, because later versions busy-wait during start-up. The simulator
--|   interrupts the loop only after many seconds (see `harrow help busy-loops`), and the run may
--|   then not be reproducible. Kubernetes 1.36 and later cannot emulate 1.32, so test them with `--world local`.
