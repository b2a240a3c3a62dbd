-- What harrow does with each key of the Compose specification, in the form that `docker compose config` gives it.
-- base/lua/reader.lua explains the rows. A key without a row is refused, so a later version of Compose cannot add one
-- unnoticed.
local core = ...
local text, number, boolean, any = { type = "text" }, { type = "number" }, { type = "boolean" }, {}
local function list(item) return { type = "list", item = item } end
local function map(item) return { type = "map", item = item } end
local function refused(reason, ...) return { refused = reason, unless = { ... } } end
local function required(row) return { type = row.type, item = row.item, required = true } end
local function is_extension(key) return key:find("^x%-") and core.did_you_mean(key, { "x-harrow" }) == "" end

--| @term ignored-keys [applications/compose-files]
--| The keys of a Compose file that harrow warns about. It runs the application without them.
--|
--| - The network: published UDP ports, `dns`, `dns_opt`, `dns_search`, `mac_address`, and a network's `ipam`,
--|   `external` and other options.
--| - Limits: the keys for CPU, memory and I/O such as `cpus` and `mem_limit`, `deploy.resources`, `pids_limit`,
--|   `shm_size`, `storage_opt`, `sysctls`, `ulimits`.
--| - Permissions: `cap_add`, `cap_drop`, `read_only`, `security_opt`, `userns_mode`, and the owners and modes of
--|   secrets, configs and tmpfs.
--| - The process: `init: false` (harrow [always runs an init process](applications.md#how-a-node-runs)), and the limits
--|   and delays of restarts.
--| - Management: `annotations`, `attach`, `develop`, `isolation`, `logging`, `platform`, other values of
--|   `pull_policy`, and the rest of `deploy`.
-- `ignored` names further keys. They change how Docker publishes, limits or manages a container, not what runs in it.
local function object(keys, ignored)
  for key in (ignored or ""):gmatch("%S+") do keys[key] = { ignored = true, unless = {} } end
  return { type = "map", keys = keys, is_extension = is_extension }
end

--| @term refused-keys
--| The keys with which harrow does not run a Compose file. They are listed here by reason.
--|
--| - A node has no access to the host: `privileged`, `devices`, `gpus`, `use_api_socket`, `external_links`,
--|   `host-gateway`, network drivers such as `macvlan`, and bind mounts of sockets, devices, `/`, `/proc`, `/sys` and
--|   `/run`.
--| - Nodes share nothing: `network_mode`, `pid`, `ipc`, `uts`, `cgroup`, `volumes_from`, and a volume that several
--|   nodes mount, unless all mounts are read-only or a job hands it on.
--| - There is one network, with IPv4: `ipv6_address`, `link_local_ips`, and an alias that means different services in
--|   different networks.
--| - harrow cannot provide the data: external volumes, volume drivers and their options, `subpath`, mounts of images,
--|   and external secrets and configs.
--| - harrow runs only a container's own program: `post_start`, `pre_stop`, `provider`, `models`, `credential_spec`, and
--|   a `runtime` such as WebAssembly.
--|
--| harrow also refuses any key that it does not know. `targets/compose/keys.lua` lists all keys.
local unresolved = refused("Compose has not resolved it; use the output of `docker compose config --format json`")
local devices = refused("a node has no devices")
local hook = refused("harrow runs no hooks; move the command into the entry point, or into a one-shot service")
local function namespace(what, ...) return refused("each node has its own " .. what, ...) end

local mount = object({
  type = required(text), source = text, target = required(text), read_only = boolean,
  bind = object({ create_host_path = boolean }, "propagation recursive selinux"),
  volume = object({ subpath = refused("harrow mounts only whole volumes") }, "labels nocopy"),
  tmpfs = object({}, "size mode"),
  image = any, -- its type is refused
}, "consistency")

local file_mount = object({ source = required(text), target = text }, "uid gid mode")

local deploy = object({
  replicas = number,
  mode = refused("write x-harrow: { once: true } for a job", "replicated", "global"),
  restart_policy = object({ condition = text }, "delay max_attempts window"),
  resources = object({ reservations = object({ devices = devices }, "cpus memory generic_resources") }, "limits"),
}, "endpoint_mode labels placement rollback_config update_config")

local service = object({
  image = text, build = any, entrypoint = list(text), command = list(text), environment = map(text), user = text,
  working_dir = text, stop_signal = text, restart = text, scale = number, deploy = deploy,
  stdin_open = boolean, tty = boolean, stop_grace_period = text, pull_policy = text, group_add = list(any),
  ports = list(object { target = number, published = any, protocol = text, mode = any, host_ip = any, name = any,
    app_protocol = any }),
  init = { ignored = true, unless = { "true" } }, -- harrow always runs an init process
  expose = any, -- it only documents ports, since all nodes reach each other anyway
  profiles = any, -- Compose has already left out the services that are not enabled
  depends_on = map(object { condition = required(text), required = boolean, restart = boolean }),
  healthcheck = object { test = list(text), disable = boolean, interval = text, timeout = text, retries = number,
    start_period = text, start_interval = { ignored = true, unless = {} } },
  hostname = text, domainname = text, container_name = text, links = list(text), extra_hosts = list(text),
  networks = map(object({ aliases = list(text), ipv4_address = text, priority = number,
    ipv6_address = refused("nodes have only IPv4"), link_local_ips = refused("use ipv4_address") },
    "driver_opts gw_priority interface_name mac_address")),
  volumes = list(mount), tmpfs = list(text), secrets = list(file_mount), configs = list(file_mount),
  labels = map(text), ["x-harrow"] = map(any),

  network_mode = namespace("address in harrow's network, which does not reach the machine's", "bridge", "default"),
  pid = namespace("processes"), uts = namespace("host name"), cgroup = namespace("processes", "private"),
  ipc = namespace("shared memory", "private", "shareable"),
  privileged = refused("a node has no privileges on the machine"),
  use_api_socket = refused("a node cannot reach Docker"),
  external_links = refused("a node cannot reach containers outside the file; add them as services"),
  volumes_from = refused("each node has its own disk"),
  provider = refused("harrow runs only containers"), models = refused("harrow runs only containers"),
  runtime = refused("harrow runs the image's programs directly on Linux", "runc", "crun", "io.containerd.runc.v2"),
  credential_spec = refused("harrow runs only Linux containers"),
  devices = devices, device_cgroup_rules = devices, gpus = devices, post_start = hook, pre_stop = hook,
  env_file = unresolved, extends = unresolved,
}, [[
  annotations attach blkio_config cap_add cap_drop cgroup_parent cpu_count cpu_percent cpu_period cpu_quota
  cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset develop dns dns_opt dns_search isolation
  label_file logging mac_address mem_limit mem_reservation mem_swappiness memswap_limit oom_kill_disable
  oom_score_adj pids_limit platform pull_refresh_after read_only security_opt shm_size storage_opt
  sysctls ulimits userns_mode
]])

local elsewhere = refused("harrow cannot get it from there; use `file`, `content` or `environment`")
local file = object({ name = text, file = text, content = text, environment = text, external = elsewhere,
  driver = elsewhere, driver_opts = elsewhere, template_driver = elsewhere }, "labels")

local new_volume = "each run begins with a new volume on the node's disk; use a bind mount for existing files"
local volume = object({ name = text, external = refused(new_volume), driver = refused(new_volume, "local"),
  driver_opts = refused(new_volume) }, "labels")

local network = object({ name = text, internal = boolean, enable_ipv4 = boolean,
  driver = refused("nodes cannot join the machine's network", "bridge", "overlay") },
  "attachable driver_opts enable_ipv6 external ipam labels")

-- The reader of target files checks the fields of x-harrow.
local settings = { type = "map", keys = setmetatable({ services = map(map(any)) },
  { __index = function() return any end }) }

return object { name = text, version = any, services = required(map(service)), networks = map(network),
  volumes = map(volume), secrets = map(file), configs = map(file), ["x-harrow"] = settings, include = unresolved,
  models = any } -- a service that uses a model is refused
