-- etcd 3.3 and later through its JSON gateway.
--
-- `harrow help etcd` describes the installation, the settings and the limits of this target.

local common = require "lib.common"
local gateway = require "lib.etcd_gateway"
local operations = require "lib.operations"
local call, unanswered, url = gateway.call, gateway.unanswered, common.url

-- The variables that each setting sets. A version of etcd that lacks an option ignores its variable.
local variables = {
  pre_vote = { "PRE_VOTE" }, -- off up to etcd 3.4, and on from 3.5
  tick_advance = { "INITIAL_ELECTION_TICK_ADVANCE" },
  batch_limit = { "BACKEND_BATCH_LIMIT" },
  batch_interval = { "BACKEND_BATCH_INTERVAL" },
  freelist = { "EXPERIMENTAL_BACKEND_BBOLT_FREELIST_TYPE", "BACKEND_BBOLT_FREELIST_TYPE" },
  compaction_batch = { "EXPERIMENTAL_COMPACTION_BATCH_LIMIT" },
  catchup_entries = { "EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES" }, -- etcd 3.4 always keeps 5,000
  lease_checkpoints = { "EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT", "EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST" },
  initial_check = { "EXPERIMENTAL_INITIAL_CORRUPT_CHECK" },
  check_interval = { "EXPERIMENTAL_CORRUPT_CHECK_TIME" },
  files_kept = { "MAX_SNAPSHOTS", "MAX_WALS" },
}

-- From 3.7, these experimental options are feature gates, and the others have lost their prefix. etcd 3.6 has both
-- forms but refuses to get both, so the choice needs the version.
local gates = {
  ENABLE_LEASE_CHECKPOINT = "LeaseCheckpoint",
  ENABLE_LEASE_CHECKPOINT_PERSIST = "LeaseCheckpointPersist",
  INITIAL_CORRUPT_CHECK = "InitialCorruptCheck",
}

local function server(settings) return settings.bin == "default" and "etcd" or common.program(settings.bin) end

-- Returns the 7 of etcd 3.7. A server that cannot be asked counts as 3.4.
local function minor_version(settings)
  if settings.version == "default" then return common.minor_of(os.version(server(settings), "--version")) or 4 end
  return common.minor_of(settings.version) or error("the setting version must look like 3.7", 0)
end

local function environment(settings)
  local env, features = { ETCD_LOGGER = "zap", ETCD_LOG_OUTPUTS = "stderr" }, {}
  for setting, names in pairs(variables) do
    local value = settings[setting]
    for _, name in ipairs(value ~= "default" and names or {}) do
      local stable = name:match("^EXPERIMENTAL_(.*)")
      if not stable or minor_version(settings) < 7 then
        env["ETCD_" .. name] = value
      elseif gates[stable] then
        features[#features + 1] = gates[stable] .. "=" .. value
      else
        env["ETCD_" .. stable] = value
      end
    end
  end
  table.sort(features)
  env.ETCD_FEATURE_GATES = features[1] and table.concat(features, ",")
  return env
end

-- From 3.6, only etcdutl restores. The one beside the server has the server's version.
local function restorer(settings)
  if settings.etcdctl ~= "default" then return common.program(settings.etcdctl) end
  if minor_version(settings) < 6 then return "etcdctl" end
  local folder = server(settings):match("^.*/")
  return folder and os.find(common.quote_pattern(folder) .. "etcdutl") or "etcdutl"
end

-- The election timeout and the heartbeat in ms, and for each the reason if it is not the scenario's.
local function timeouts(cluster)
  local election, heartbeat = cluster.settings.election, cluster.settings.heartbeat
  if not cluster.election_timeout or election ~= "default" or heartbeat ~= "default" then
    local why = "the target's settings election and heartbeat replace it"
    return election == "default" and 1000 or election, heartbeat == "default" and 100 or heartbeat, why, why
  end
  local function in_ms(seconds)
    local ms = math.ceil(seconds * 1000 - 1e-6)
    return ms, ms - seconds * 1000 > ms / 10 and "etcd takes whole milliseconds"
  end
  local why_election, why_heartbeat
  election, why_election = in_ms(cluster.election_timeout)
  heartbeat, why_heartbeat = in_ms(cluster.heartbeat)
  if heartbeat > election // 5 then
    heartbeat = election // 5
    why_heartbeat = "etcd allows a fifth of the election timeout, so it is " .. heartbeat .. " ms"
  end
  return election, heartbeat, why_election, why_heartbeat
end

local asking = common.kept(function(node) return { http = http.connect(url(node, 2379)) } end) -- for status requests

local numbers -- node numbers, by member id

-- The Raft library prints member ids in hexadecimal, and the gateway in decimal. Both have 64 bits without a sign.
local function node_with_id(hexadecimal)
  for decimal, number in pairs(numbers or {}) do
    local id = 0
    for digit in decimal:gmatch("%d") do id = id * 10 + tonumber(digit) end
    if ("%x"):format(id) == hexadecimal then return number end
  end
end

-- Requests a member's status, and learns which node has which member id.
local function ask(cluster, node)
  local connection = asking(node)
  if not numbers and not node.joins then -- a learner does not list the members
    local list = call(connection, "/cluster/member/list", {})
    if not list or not list.members then return nil end
    local found = {}
    for _, member in ipairs(list.members) do
      for _, other in ipairs(cluster.nodes) do
        if member.name == other.name then found[member.ID] = other.id end
      end
    end
    numbers = found
  end
  local answer = call(connection, "/maintenance/status", {})
  if not answer or not numbers or numbers[answer.header.member_id] then return answer end
  numbers = nil -- a restore has given the members new ids
end

-- A change of members that has happened already counts as a success. etcd refuses changes until a learner has caught
-- up, and until the member has been connected to the others for 5 s. Returns nil if there is no room for a learner.
local function change_members(via, action, request, already)
  local answer, reason, sent = call(asking(via), "/cluster/member/" .. action, request)
  if answer or reason:find(already) then return ok(nil) end
  if reason:find("too many learner") then return nil end
  local later = reason:find("unhealthy cluster") or reason:find("not enough started") or reason:find("in sync with")
  return (later or gateway.busy[reason] or not sent) and retry(reason) or info(reason)
end

return {
  doc = "etcd (package etcd-server), accessed through its JSON gateway",
  install = function(settings)
    return { package = "etcd-server", command = server(settings), version_command = { server(settings), "--version" },
      hint = "or name the program with the setting bin" }
  end,
  coverage = { -- consensus, storage and the services; from 3.5 on, the packages have other prefixes
    include = {
      "go.etcd.io/bbolt",
      "go.etcd.io/?(etcd/)raft?(/v3)?(/confchange|/quorum|/tracker)",
      "go.etcd.io/etcd/?(server/?(v3/)?(storage/))@(mvcc|?(mvcc/)backend|lease|wal)",
      "go.etcd.io/etcd/?(server/?(v3/))etcdserver?(/apply|/txn)",
      "go.etcd.io/etcd/?(server/?(v3/))etcdserver/api/@(membership|rafthttp|snap|v3compactor|v3election|v3lock|v3rpc)",
      "go.etcd.io/etcd/client?(/)v3/concurrency",
      "go.etcd.io/etcd/pkg/?(v3/)@(idutil|schedule|wait)",
    },
  },
  sdk_in_command = true,
  ports = { client = 2379, peer = 2380 },
  settings = {
    reads = { "linearizable", "serializable" },
    heartbeat = "default",
    election = "default",
    snapshot_count = { 100000, vary = { 5, 20, 100 } },
    pre_vote = { "default", "false", "true", vary = { "false", "true" } },
    tick_advance = { "default", vary = { "false" } },
    batch_limit = { "default", vary = { 1, 5 } },
    batch_interval = { "default", vary = { "10ms", "2s" } },
    freelist = { "default", vary = { "array", "map" } },
    compaction_batch = { "default", vary = { 1, 10 } },
    catchup_entries = { "default", vary = { 1, 20 } },
    lease_checkpoints = { "default", vary = { "true" } },
    initial_check = { "default", vary = { "true" } },
    check_interval = { "default", vary = { "1s", "5s" } },
    files_kept = { "default", vary = { 2 } },
    terms = { "applied", "exact" },
    watches = { "single", "progress", "shared", vary = { "progress", "shared" } },
    bin = "default",
    etcdctl = "default",
    version = "default",
  },
  upkeep = require "lib.etcd_upkeep",
  promises = function(settings)
    return { reads = settings.reads == "serializable" and "stale" or "linearizable", catches_up = true }
  end,
  takes_timeouts = function(cluster) return select(3, timeouts(cluster)) end,
  timeouts = function(cluster)
    local election, heartbeat = timeouts(cluster)
    return election / 1000, heartbeat / 1000
  end,
  rules = function(settings) -- etcd does not report its last index, so `last` is the commit index
    return settings.terms == "exact" and { "raft", "-committed_survive" } or { "monotonic_applied", "monotonic_commit" }
  end,
  failover = 8, -- seconds to replace a lost leader: several election timeouts, since an election can end in a tie

  shape = { leaders = "one", serves = "all" },

  node = function(cluster, node)
    local members = { node.joins and node.name .. "=" .. url(node, 2380) or nil }
    for _, other in ipairs(node.joins and cluster.members or cluster.nodes) do
      if not (node.joins and other == node) then members[#members + 1] = other.name .. "=" .. url(other, 2380) end
    end
    local election, heartbeat = timeouts(cluster)
    local argv = {
      server(cluster.settings),
      "--name", node.name, "--data-dir", node.folder .. "/data",
      "--listen-client-urls", url(node, 2379), "--advertise-client-urls", url(node, 2379),
      "--listen-peer-urls", url(node, 2380), "--initial-advertise-peer-urls", url(node, 2380),
      "--initial-cluster", table.concat(members, ","), "--initial-cluster-state", node.joins and "existing" or "new",
      "--initial-cluster-token", "harrow" .. cluster.nodes[1].folder,
      "--heartbeat-interval", heartbeat,
      "--election-timeout", election,
      "--snapshot-count", cluster.settings.snapshot_count,
    }
    return { argv = argv, env = environment(cluster.settings) }
  end,

  -- Makes a member of a new cluster from the database file of another one. After a crash, it can run again.
  restore = function(cluster, node)
    local script = [[set -e
      [ -e backup.db ] || { mv data/member/snap/db backup.db; sync; }
      rm -rf data
      "$@" backup.db --data-dir data --skip-hash-check
      sync
      rm backup.db
      sync]]
    local members = {}
    for i, other in ipairs(cluster.nodes) do members[i] = other.name .. "=" .. url(other, 2380) end
    return { argv = {
      "sh", "-c", script, "restore", restorer(cluster.settings),
      "snapshot", "restore", "--name", node.name,
      "--initial-cluster", table.concat(members, ","), "--initial-cluster-token", "restored" .. cluster.nodes[1].folder,
      "--initial-advertise-peer-urls", url(node, 2380),
    } }
  end,

  -- /health writes to the Raft log, and hangs without a quorum. So it is asked only until it has once succeeded.
  ready = function(_, node)
    local member = asking(node)
    local status, body = member.http:get(member.was_healthy and "/version" or "/health")
    member.was_healthy = status == 200 and (member.was_healthy or body:find('"health":"true"', 1, true) ~= nil)
    return member.was_healthy
  end,

  status = function(cluster, node)
    local answer = ask(cluster, node)
    if not answer then return nil end
    local leads, term = answer.leader == answer.header.member_id, answer.raftTerm -- that of the last applied entry
    local campaigns, vote, match = not answer.leader or answer.leader == "0", nil, nil -- or it only knows no leader
    if cluster.settings.terms == "exact" then
      local status, body = asking(node).http:get("/debug/vars")
      local raft = status == 200 and body:match('"raft%.status": (%b{})')
      if not raft then return nil end
      leads, term = raft:find('"StateLeader"') ~= nil, raft:match('"term":(%d+)')
      campaigns = raft:find('"State%a*Candidate"') ~= nil
      vote, match = node_with_id(raft:match('"vote":"(%x+)"')), {}
      for id, index in raft:gmatch('"(%x+)":{"match":(%d+)') do
        if node_with_id(id) then match[node_with_id(id)] = index end
      end
    end
    return {
      role = leads and "leader" or campaigns and "candidate" or "follower",
      leader = numbers and numbers[answer.leader],
      term = math.tointeger(term),
      applied = math.tointeger(answer.raftAppliedIndex),
      last = math.tointeger(answer.raftIndex),
      commit = answer.raftIndex, vote = vote, match = match,
    }
  end,

  -- The member's own copy of the first keys, with their values, revisions and leases. The gateway of etcd 3.4 has no
  -- path to its hash of the keys. From 3.6, the spaces in an answer differ between builds, so it is encoded anew.
  digest = function(_, node)
    local request = gateway.range_request("")
    request.serializable, request.limit = true, 10000
    local answer, reason = call(asking(node), "/kv/range", request)
    if not answer then return nil, reason end
    return json.encode { kvs = answer.kvs, count = answer.count }, answer.header.revision
  end,

  metrics = function(_, node) return url(node, 2379) .. "/metrics" end,

  transfer = function(cluster, from, to)
    ask(cluster, from) -- fills in the member ids
    for member, id in pairs(numbers or {}) do
      if id == to.id then call(asking(from), "/maintenance/transfer-leadership", { targetID = member }) end
    end
  end,

  -- A learner lists the members only on its peer port. An index that it applied between two equal lists is the version.
  list_members = function(cluster, node)
    local member, list = asking(node), {}
    member.peer = member.peer or http.connect(url(node, 2380))
    local code, body = member.peer:get("/members")
    if code ~= 200 then return nil end
    numbers = {}
    for id, peer, rest in body:gmatch('"id":(%d+),"peerURLs":%["(.-)"(.-)}') do -- ids need all 64 bits
      for _, place in ipairs(cluster.places) do
        if peer == url(place, 2380) then numbers[id] = place.id end
      end
      list[#list + 1] = { node = numbers[id], id = id, learner = rest:find('"isLearner":true') ~= nil }
    end
    if body == member.listed then return list, member.version end
    local status = call(member, "/maintenance/status", {})
    member.listed, member.version = status and body, status and math.tointeger(status.raftAppliedIndex)
  end,

  -- A new voter begins as a learner, unless the only room for a learner is taken.
  add_member = function(_, via, node, as_learner)
    local function add(learner)
      return change_members(via, "add", { peerURLs = { url(node, 2380) }, isLearner = learner }, "URLs already exists")
    end
    return add(true) or as_learner and fail("etcd allows only one learner") or add(false)
  end,
  promote_member = function(_, via, _, id) return change_members(via, "promote", { ID = id }, "a learner member$") end,
  remove_member = function(_, via, _, id) return change_members(via, "remove", { ID = id }, "member not found") end,
  may_exit_joining = true, -- if no member answers, or one has another list of members

  open = function(cluster, node)
    local address, watches = url(node, 2379), cluster.settings.watches
    local serializable = cluster.settings.reads == "serializable"
    return { url = address, http = http.connect(address), serializable = serializable, watches = watches }
  end,

  close = function(connection)
    gateway.end_watch(connection)
    connection.http:close()
  end,

  steps = { "read", "write", "delete", "cas", "append", "add", "set-add", "compare", "else", "range", "revision",
    "changes", "past", "compact", "grant", "keepalive", "attach", "revoke", "lock", "unlock" },
  operations = operations.from_txn(require "lib.etcd_txn", { "append", "set-add", "add" }, {
    read = function(connection, key)
      local request = { key = base64.encode(key), serializable = connection.serializable }
      local answer, reason = call(connection, "/kv/range", request)
      if not answer then return unanswered(reason, false) end
      local found = answer.kvs and answer.kvs[1]
      return ok(found and gateway.decode(found.value))
    end,

    write = function(connection, key, value)
      local request = { key = base64.encode(key), value = gateway.encode(value) }
      local answer, reason, sent = call(connection, "/kv/put", request)
      return answer and ok(value) or unanswered(reason, sent)
    end,

    delete = function(connection, key)
      local answer, reason, sent = call(connection, "/kv/deleterange", { key = base64.encode(key) })
      return answer and ok(nil) or unanswered(reason, sent)
    end,
  }),
}

--| @term etcd [targets/shipped]
--| Tests etcd 3.3 or later through its JSON gateway. Install it with `apt-get install etcd-server`. Restoring a backup
--| also needs `etcd-client`.
--|
--| The target has these settings:
--|
--| - `reads` (default: `linearizable`): with `serializable`, one member answers alone, and may return stale data.
--| - `heartbeat`, `election` (default: 100, 1000): the heartbeat interval and election timeout in ms. If you set
--|   neither, a scenario's timeouts apply.
--| - `pre_vote` (default: `default`): `true` or `false`. etcd's own default is off up to 3.4, and on in later versions.
--| - `snapshot_count` (default: 100000): the number of log entries between two snapshots.
--| - `watches` (default: `single`): with `progress`, each watch requests a progress notification. With `shared`, each
--|   watch shares its stream with 300 watches of a key that never changes.
--| - `terms` (default: `applied`): `applied` checks only that the commit and applied indices never decrease. `exact`
--|   also checks the [rules](log-rules.md) for leaders, terms, votes and match indices. It needs one more request for
--|   each status, which changes the run of a seed. With `applied`, a node reports the term of its last applied entry,
--|   and counts as a candidate whenever it knows no leader. Use `exact` to see which node campaigns in which term.
--| - `bin` (default: `etcd` in `PATH`): the server. A relative path starts at your working directory.
--| - `etcdctl` (default: `etcdctl`): the program that restores a backup. From etcd 3.6, the default is the `etcdutl`
--|   beside `bin` or in `PATH`.
--| - `version` (default: detected): the server's version, such as `3.7`. If harrow cannot detect it on this machine, it
--|   assumes 3.4.
--|
--| Set `version` if etcd runs in a container image, or if the machines in `--hosts` have a different etcd than yours.
--| If harrow mistakes etcd 3.7 for an older version, settings such as `compaction_batch` have no effect, because 3.7
--| renamed the options.
--|
--| Setting a tuning option such as `compaction_batch` changes etcd's environment. In simulated time, this changes the
--| trace hash, even if the value is etcd's default.
--|
--| After the last fault, the system has 10 s to recover. The `upkeep` fault can run the tasks `compact`, `defragment`,
--| `backup`, `inspect`, `update_member`, `edit_users` and `fill_log`. `compact` keeps 10 revisions. `fill_log` sends 64
--| MB of writes that etcd logs but refuses, so that it begins a new log file. This roughly doubles the CPU time of a
--| run.
--|
--| - etcd allows only one learner. It accepts a membership change only after its members have been connected for 5 s.
--| - etcd 3.4 keeps 5,000 log entries for lagging members, so a member rarely needs a snapshot in a short run. To force
--|   one, lower `snapshot_count` and restart the other members while it is behind. They then keep only the entries
--|   after their last snapshot.
--| - Hunts do not enable etcd's automatic compaction, because harrow must know which revisions have been discarded to
--|   judge whether etcd was right to refuse a watch.
--|
--| Besides the [known bugs](targets.md#known-bugs-of-real-systems), a hunt may report these failures:
--|
--| - A node stays down with "discovery failed" and "has already been bootstrapped". If the run says that `data/member`
--|   is gone, this is the known bug "unsynced member folder", which appears only with `folder_sync`.
--| - On 3.4.23, `list-append` or `rw-register` finds G-single-item-realtime, and one transaction only reads. This is
--|   probably the stale read #20418, because the same faults cause both.
--| - On 3.4.23, a read returns an old value after the leader was paused. This is probably #20418, too.
--| - After failed syncs and a power loss, a node with a longer log than the new leader's never becomes ready. The cause
--|   is unconfirmed; the other nodes seem to have acknowledged entries that were only in their page caches.
--| - On 3.4.23, two members that join at the same time hang while starting. The cause is unconfirmed; they seem to wait
--|   for each other.
