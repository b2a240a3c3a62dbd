-- MariaDB through mysqlclient and libmariadb: one node alone, or several as a Galera cluster in which each node takes
-- writes. Each operation is a transaction on one table of keys and JSON texts, with a round trip for each step.
--
-- `harrow help mariadb` describes the installation, the settings and the limits of this target.

local common = require "lib.common"

local python = "/usr/bin/python3" -- Debian's, which finds Debian's mysqlclient

local client = [[
import json, sys, MySQLdb
UPSERT = "insert into kv values (%(k)s, %(v)s) on duplicate key update v = "
STEPS = {
    "read": "select v from kv where k = %(k)s",
    "write": UPSERT + "values(v)",
    "append": UPSERT + "json_merge_preserve(v, values(v))",
    "add": UPSERT + "cast(v as signed) + cast(values(v) as signed)",
    "delete": "delete from kv where k = %(k)s",
    "cas": "update kv set v = %(v)s where k = %(k)s and v = %(old)s",
}
STEPS["r"], STEPS["w"] = STEPS["read"], STEPS["write"]
FOUND_ROWS, CHANGED, NOT_IN_CLUSTER, DEADLOCK = 2, 1020, 1047, 1213
connections = {}

def run_step(cursor, f, key, value=None):  # returns the step with its answer, or None after a mismatch
    old, new = value if f == "cas" else (None, [value] if f == "append" else value)
    sql = "insert ignore into kv values (%(k)s, %(v)s)" if f == "cas" and old is None else STEPS[f]
    cursor.execute(sql, {"k": str(key), "v": json.dumps(new), "old": json.dumps(old)})
    if f in ("r", "read"): value = json.loads((cursor.fetchone() or ["null"])[0])
    return None if f == "cas" and cursor.rowcount == 0 else [f, key, value]

def perform(f, key, value, address, **_):
    steps, answers = value if f == "txn" else [ [f, key, value] ], []
    for i, step in enumerate(steps, 1):
        if step[0] not in STEPS: return {"type": "fail", "error": f"wrong step {i}: no such step in mariadb"}
    outcome = "retry"  # what an error means at this point
    try:
        if address not in connections:
            connections[address] = MySQLdb.connect(host=address, user="harrow", database="harrow",
                                                   client_flag=FOUND_ROWS)
        outcome, connection = "fail", connections[address]
        for step in steps:
            answers.append(run_step(connection.cursor(), *step))
            if answers[-1] is None:
                connection.rollback()
                return {"type": "fail", "error": "mismatch"}
        outcome = "info"
        connection.commit()
        return {"type": "ok", "value": answers if f == "txn" else answers[0][2]}
    except MySQLdb.Error as error:
        code = error.args[0]
        if code == NOT_IN_CLUSTER and outcome == "fail": outcome = "retry"
        if code in (DEADLOCK, CHANGED): outcome = "fail"  # a conflict rolled it back
        if code != DEADLOCK and address in connections: connections.pop(address).close()
        return {"type": outcome, "error": str(error.args[-1])}

print(json.dumps({"type": "ready"}), flush=True)
for request in map(json.loads, sys.stdin):
    print(json.dumps({"id": request["id"], "node": request["node"], **perform(**request)}), flush=True)
]]

local schema = [[
create database harrow;
create table harrow.kv (k varbinary(250) primary key, v longblob);
flush privileges;
create user harrow;
grant all on *.* to harrow;
]]

-- Starts a server at the position of Galera that is in its data, as Debian's service does. mariadbd-safe does so, too,
-- but it hides the log and the crashes.
local recover = [[
import os, subprocess, sys
log = subprocess.run(sys.argv[1:] + ["--wsrep-recover"], stderr=subprocess.PIPE, text=True).stderr
if "Recovered position: " not in log: sys.exit(log)
os.execv(sys.argv[1], sys.argv[1:] + ["--wsrep-start-position=" + log.split("Recovered position: ")[1].split()[0] ])
]]

-- The same for an image without Python.
local recover_in_shell = [[
log=$("$0" "$@" --wsrep-recover 2>&1)
position=${log#*Recovered position: }
[ "$position" != "$log" ] || { echo "$log" >&2; exit 1; }
exec "$0" "$@" "--wsrep-start-position=${position%%[!0-9a-z:,-]*}"
]]

local function server() return os.find("mariadbd", "/usr/libexec/mariadbd") or "/usr/sbin/mariadbd" end

-- Galera's library is installed below the same prefix as the server.
local function galera()
  local prefix, name = server():match("(.*)/.-/") or "", "/libgalera_smm.so"
  local _, path = os.find(prefix .. "/lib/galera" .. name, prefix .. "/lib64/galera" .. name,
    prefix .. "/lib64/galera-4" .. name, prefix .. "/lib" .. name)
  return path or ("/usr/lib/galera" .. name)
end

local function command(program, node, options)
  local argv = { program, "--no-defaults", "--datadir=" .. node.folder .. "/data", "--innodb-buffer-pool-size=32M",
    "--innodb-log-file-size=8M", "--innodb-use-native-aio=0", "--skip-name-resolve" }
  for _, option in ipairs(options) do argv[#argv + 1] = "--" .. option end
  return argv
end

-- The state of a Galera cluster that has just lost power. It forms again by itself, so no node needs a special start.
local function galera_state(cluster, node)
  local function uuid(id) return ("%08x-0000-11ef-8000-000000000000"):format(id) end
  local view = { "my_uuid: " .. uuid(node.id), "#vwbeg", "view_id: 3 " .. uuid(1) .. " 1", "bootstrap: 0" }
  for id = 1, cluster.size do view[#view + 1] = "member: " .. uuid(id) .. " 0" end
  return {
    ["data/gvwstate.dat"] = table.concat(view, "\n") .. "\n#vwend\n",
    ["data/grastate.dat"] = "version: 2.1\nuuid: " .. uuid(255) .. "\nseqno: 0\nsafe_to_bootstrap: 0\n",
  }
end

local varied = {
  ["innodb-adaptive-hash-index"] = { "ON" }, ["innodb-flush-method"] = { "fsync" },
  ["innodb-max-dirty-pages-pct"] = { 1 }, ["innodb-purge-batch-size"] = { 1 }, ["wsrep-slave-threads"] = { 4 },
}

local function run_sql(node, statement)
  return process.run { "mariadb", "--no-defaults", "-h", node.address, "-uharrow", "-e", statement }
end

local function task(statement)
  return function(_, node) return common.program_outcome(run_sql(node, statement)) end
end

return {
  doc = "MariaDB (package mariadb-server) through mysqlclient: alone, or with Galera on several nodes",
  slow_start = true,
  install = function()
    return { package = "mariadb-server galera-4 rsync python3-mysqldb", command = server(),
      version_command = { server(), "--no-defaults", "--version" }, also_needs = { "mariadb-install-db", "mariadb" },
      test_command = { python, "-Bc", "import MySQLdb" } }
  end,
  settings = common.with_options({
    isolation = { "repeatable-read", "serializable", "read-committed" },
    flush = { "1", "0", "2" }, -- innodb_flush_log_at_trx_commit
    reads = { "synced", "local" }, -- whether a node of Galera first catches up with the cluster
  }, varied),
  upkeep = {
    analyze = task "analyze table harrow.kv",
    rewrite_table = task "optimize table harrow.kv",
    flush_tables = task "flush tables",
  },
  recovery = 60, -- a node of Galera may need a copy of all data
  promises = function(s, size)
    -- Galera compares only the writes of transactions on different nodes, so it allows write skew at any level.
    local has_snapshots = s.isolation == "repeatable-read" or size > 1 and s.isolation == "serializable"
    local level = has_snapshots and "snapshot-isolation" or s.isolation
    return { reads = s.reads == "local" and "stale" or "linearizable", transactions = level }
  end,
  user = true,

  prepare = function(cluster, node)
    -- Otherwise a node that has fallen behind could not rejoin, and would be blamed for it.
    if cluster.size > 1 and not os.find("rsync") then error("Galera needs the command rsync; install it", 0) end
    local files = cluster.size > 1 and galera_state(cluster, node) or {}
    if node.id > 1 then return { copy = 1, files = files } end
    files["schema.sql"] = schema
    local options = { "skip-test-db", "force", "extra-file=" .. node.folder .. "/schema.sql" }
    return { files = files, commands = { command("mariadb-install-db", node, options) } }
  end,

  shape = { leaders = "none", serves = "all" },

  node = function(cluster, node)
    local s, addresses = cluster.settings, {}
    local options = { "bind-address=" .. node.address, "socket=/tmp/socket", "innodb-lock-wait-timeout=2",
      "log-warnings=1", "transaction-isolation=" .. s.isolation, "innodb-flush-log-at-trx-commit=" .. s.flush }
    for option, value in common.options_set(s, varied) do options[#options + 1] = option .. "=" .. value end
    if cluster.size == 1 then return { argv = command(server(), node, options) } end
    for i, other in ipairs(cluster.nodes) do addresses[i] = other.address end
    for _, option in ipairs {
      "wsrep-on=ON", "wsrep-provider=" .. galera(), "binlog-format=row",
      "wsrep-cluster-address=gcomm://" .. table.concat(addresses, ","), "wsrep-node-address=" .. node.address,
      "wsrep-provider-options=gcache.size=8M", "wsrep-sync-wait=" .. (s.reads == "synced" and 7 or 0),
    } do options[#options + 1] = option end
    local argv = command(server(), node, options)
    local starter = os.find(python) and { python, "-Sc", recover } or { "sh", "-c", recover_in_shell }
    return { argv = table.move(argv, 1, #argv, 4, starter) }
  end,

  ready = function(_, node)
    local listens, word = tcp.connect(node.address, 3306) -- much cheaper than a program
    if not listens then return false, word end
    listens:close()
    local status, _, why = run_sql(node, "select 1 from harrow.kv limit 1")
    return status == 0, why
  end,

  client = function() return { argv = { python, "-c", client }, base64 = true } end,
  lacks = { "early_faults" }, -- one node must found the cluster, and the others join it
  operations = { "read", "write", "cas", "delete", "append", "add", "txn" },
  steps = { "read", "write", "cas", "delete", "append", "add" },
}

--| @term mariadb [targets/shipped]
--| Tests MariaDB on one node, or a Galera cluster with `--set nodes=3`. Use it with the `isolation` scenario, which
--| `harrow help postgres` describes. Install it with `apt-get install mariadb-server galera-4 rsync python3-mysqldb`.
--| Galera's library must be under the same prefix as `mariadbd`, or in `/usr/lib/galera`.
--|
--| The target has these settings:
--|
--| - `isolation` (default: `repeatable-read`): the isolation level; also `serializable` or `read-committed`.
--| - `flush` (default: 1): `innodb_flush_log_at_trx_commit`: 0, 1 or 2.
--| - `reads` (default: `synced`): a Galera node catches up before each statement. With `local`, Galera's default, reads
--|   may be stale.
--|
--| With `repeatable-read`, the target file promises snapshot isolation, which allows write skew. MariaDB provides that
--| with `innodb_snapshot_isolation`, which is on by default since 11.6.2. Without it, MariaDB also loses updates.
--|
--| For a Galera cluster, the target file promises at most snapshot isolation, because Galera enforces `serializable`
--| only among the transactions of one node. If all nodes are shut down cleanly, the cluster does not recover without an
--| operator.
--|
--| After the last fault, the system has 60 s to recover. The `upkeep` fault can run the tasks `analyze`,
--| `rewrite_table` and `flush_tables`.
