-- PostgreSQL through psycopg2 and libpq. Node 1 is the primary, the others are streaming standbys; nobody is promoted.
-- Each operation is a transaction on one table of keys and JSON values, with a round trip for each step.
--
-- `harrow help postgres` describes the installation, the settings and the limits of this target.

local common = require "lib.common"

local python = "/usr/bin/python3" -- Debian's, which finds Debian's psycopg2

local client = [[
import json, sys; sys.modules["ssl"] = None; import psycopg2  # libpq needs no ssl, which is a fifth of the start
primary, isolation, reads = sys.argv[1:]
UPSERT = "insert into kv values (%(k)s, %(v)s) on conflict (k) do update set v = "
STEPS = {
    "read": "select v from kv where k = %(k)s",
    "write": UPSERT + "excluded.v",
    "append": UPSERT + "kv.v || excluded.v",
    "set-add": UPSERT + "kv.v || excluded.v where not kv.v @> excluded.v",
    "add": UPSERT + "to_jsonb(kv.v::bigint + excluded.v::bigint)",
    "delete": "delete from kv where k = %(k)s",
    "cas": "update kv set v = %(v)s where k = %(k)s and v = %(old)s",
}
STEPS["r"], STEPS["w"] = STEPS["read"], STEPS["write"]
connections = {}

def run_step(cursor, f, key, value=None):  # returns the step with its answer, or None after a mismatch
    old, new = value if f == "cas" else (None, [value] if f in ("append", "set-add") else value)
    sql = UPSERT + "kv.v where false" if f == "cas" and old is None else STEPS[f]
    cursor.execute(sql, {"k": str(key), "v": json.dumps(new), "old": json.dumps(old)})
    if f in ("r", "read"): value = (cursor.fetchone() or [None])[0]
    return None if f == "cas" and cursor.rowcount == 0 else [f, key, value]

def perform(f, key, value, address, **_):
    steps, answers = value if f == "txn" else [ [f, key, value] ], []
    for i, step in enumerate(steps, 1):
        if step[0] not in STEPS: return {"type": "fail", "error": f"wrong step {i}: no such step in postgres"}
    if reads == "primary" or any(step[0] not in ("r", "read") for step in steps): address = primary
    outcome = "retry"  # what an error means at this point
    try:
        if address not in connections or connections[address].closed:
            connections[address] = psycopg2.connect(host=address, user="harrow", dbname="postgres",
                                                    sslmode="disable", gssencmode="disable")
            connections[address].set_session(isolation_level=isolation.replace("-", " "))
        outcome = "fail"
        with connections[address] as connection, connection.cursor() as cursor:  # commits at its end
            for step in steps:
                answers.append(run_step(cursor, *step))
                if answers[-1] is None: raise psycopg2.DataError("mismatch")
            outcome = "info"
        return {"type": "ok", "value": answers if f == "txn" else answers[0][2], "node": address}
    except psycopg2.Error as error:
        if error.pgcode in ("40001", "40P01"): outcome = "fail"  # a conflict or a deadlock rolled it back
        return {"type": outcome, "error": str(error).split("\n")[0], "node": address}

print(json.dumps({"type": "ready"}), flush=True)
for request in map(json.loads, sys.stdin):
    print(json.dumps({"id": request["id"], **perform(**request)}), flush=True)
]]

local models = { ["repeatable-read"] = "snapshot-isolation" } -- the other levels have the names of their models

local options = {
  autovacuum_naptime = { "1s" }, bgwriter_delay = { "10ms" }, enable_seqscan = { "off" },
  hot_standby_feedback = { "on" }, max_pred_locks_per_page = { 0 }, wal_buffers = { "32kB" },
  wal_compression = { "on" }, wal_level = { "logical" }, wal_log_hints = { "on" }, wal_sync_method = { "fsync" },
}

-- Returns the folder of the server's programs, or nil if this machine or the image has none.
local function find_bin(settings)
  if settings.bin ~= "default" then return common.program(settings.bin .. "/postgres"):match("(.*)/") end
  local server = os.find("postgres", "/usr/lib/postgresql/*/bin/postgres", "/usr/pgsql-*/bin/postgres",
    "/usr/lib/postgresql*/bin/postgres", "/usr/local/pgsql/bin/postgres")
  return server and server:match("(.*)/")
end

-- harrow cannot search another host, so there it assumes Debian 12's folder.
local function bin_of(settings) return find_bin(settings) or "/usr/lib/postgresql/15/bin" end

-- Returns a task of upkeep that runs the statements on the primary, whichever node it is given.
local function on_primary(...)
  local statements = table.concat({ ... }, ";\n")
  return function(cluster)
    local psql = { bin_of(cluster.settings) .. "/psql", "-X", "-vON_ERROR_STOP=1", "-Uharrow", "-dpostgres", "-h",
      cluster.nodes[1].address }
    return common.program_outcome(process.run(psql, { stdin = statements }))
  end
end

-- By default, each checkpoint removes log that a standby may still need. The setting was renamed in version 13.
local keep_log = [[
read -r version <data/PG_VERSION
if [ "${version%.*}" -lt 13 ]; then setting="wal_keep_segments = 1000000"; else setting="wal_keep_size = 1TB"; fi
echo "$setting" >>data/postgresql.conf
]]

-- Logs in, runs the query if there is one, and logs out; much cheaper than psql. Returns all that the server sent.
local function ask(node, query)
  local connection, word = tcp.connect(node.address, 5432)
  if not connection then return nil, word end
  connection:send(string.pack(">i4i4", 39, 3 << 16) .. "user\0harrow\0database\0postgres\0\0"
    .. (query and string.pack(">c1i4z", "Q", #query + 5, query) or "") .. "X\0\0\0\4")
  local answer = connection:receive("all") or ""
  connection:close()
  return answer
end

local ready_for_query, too_many_clients = "Z\0\0\0\5", "\0C53300"

local function serves(answer) return (answer:find(ready_for_query) or answer:find(too_many_clients)) ~= nil end

return {
  doc = "PostgreSQL (package postgresql) through psycopg2: a primary (node 1) and standbys, without failover",
  install = function(s)
    local bin, server = find_bin(s), bin_of(s) .. "/postgres"
    return { package = "postgresql python3-psycopg2", command = server, version_command = { server, "--version" },
      also_needs = { bin and bin .. "/initdb" or "postgres" }, test_command = { python, "-Bc", "import psycopg2" },
      hint = "the setting bin names the directory of initdb and postgres, as in --target postgres:bin=DIR" }
  end,
  settings = common.with_options({
    bin = "default",
    isolation = { "serializable", "repeatable-read", "read-committed" },
    fsync = { "on", "off" },
    standbys = { "asynchronous", "synchronous" },
    reads = { "primary", "any" },
  }, options),
  upkeep = {
    checkpoint = on_primary("select pg_switch_wal()", "checkpoint"),
    vacuum = on_primary("vacuum (freeze, analyze) kv"),
    rewrite_table = on_primary("vacuum full kv"),
    reindex = on_primary("reindex table kv"),
  },
  recovery = 30, -- after a partition, replication waits for TCP to retransmit
  promises = function(s)
    return { reads = s.reads == "any" and "stale" or "linearizable", transactions = models[s.isolation] or s.isolation }
  end,
  slow_start = true,
  user = true,
  lacks = { "failover" },
  logs = { failures = { "%] PANIC: ", "^TRAP: ", "terminated by signal %d+: [AS]" }, -- Aborted, Segmentation fault
           moments = { ["a checkpoint starts"] = "checkpoint starting", ["recovery starts"] = "redo starts at" } },

  prepare = function(cluster, node)
    if node.id > 1 then return { copy = 1, files = { ["data/standby.signal"] = "" } } end
    local bin = bin_of(cluster.settings)
    return { commands = {
      { bin .. "/initdb", "-D", "data", "-U", "harrow", "-A", "trust", "--no-locale", "-EUTF8", "--wal-segsize=1" },
      { bin .. "/postgres", "--single", "-D", "data", "-c", "exit_on_error=on", "postgres",
        stdin = "create table kv (k text primary key, v jsonb)" },
      cluster.size > 1 and { "sh", "-ec", keep_log } or nil,
    } }
  end,

  shape = function(cluster)
    local standbys_read = cluster.settings.reads == "any" and cluster.settings.isolation ~= "serializable"
    -- Nothing replaces the primary. With synchronous standbys, a commit also waits for a majority.
    return { required = { 1 }, voters = cluster.settings.standbys == "asynchronous" and { 1 } or nil,
      leaders = "one", serves = "any", serves_reads = standbys_read and "all" or "any" }
  end,

  node = function(cluster, node)
    local s = cluster.settings
    local argv = {
      bin_of(s) .. "/postgres", "-D", "data", "--listen_addresses=" .. node.address, "--unix_socket_directories=",
      "--hba_file=" .. node.folder .. "/hba.conf", "--shared_buffers=16MB", "--deadlock_timeout=50ms",
      "--fsync=" .. s.fsync, "--wal_retrieve_retry_interval=200ms", "--log_error_verbosity=terse",
      ("--primary_conninfo=host=%s user=harrow application_name=%s"):format(cluster.nodes[1].address, node.name),
    }
    if s.standbys == "synchronous" and cluster.size > 1 then -- a commit waits until a majority of the nodes has it
      argv[#argv + 1] = ("--synchronous_standby_names=any %d (*)"):format(cluster.size // 2)
    end
    for option, value in common.options_set(s, options) do argv[#argv + 1] = "--" .. option .. "=" .. value end
    return { argv = argv, files = { ["hba.conf"] = "host all all all trust\nhost replication all all trust\n" },
      stop_signal = "SIGINT" } -- after SIGTERM, it waits for its clients to leave
  end,

  ready = function(_, node)
    local answer, word = ask(node)
    if not answer then return false, word end
    return serves(answer), answer:match("\0M([^\0]*)") -- the message of an error
  end,
  status = function(cluster, node)
    if cluster.size == 1 then return nil end -- there is nothing to compare, and each question costs a process
    local position = node.id == 1 and "pg_current_wal_flush_lsn()" or "pg_last_wal_replay_lsn()"
    local answer = ask(node, "select " .. position) or ""
    if not serves(answer) then return nil end
    local high, low = answer:match("(%x+)/(%x+)C\0\0\0.SELECT")
    return { applied = high and tonumber(high, 16) << 32 | tonumber(low, 16) }
  end,
  leader = function() return 1 end,

  client = function(cluster)
    local s = cluster.settings
    return { argv = { python, "-c", client, cluster.nodes[1].address, s.isolation, s.reads }, base64 = true }
  end,
  operations = { "read", "write", "cas", "delete", "append", "add", "set-add", "txn" },
  steps = { "read", "write", "cas", "delete", "append", "add", "set-add" },
}

--| @term postgres [targets/shipped]
--| Tests PostgreSQL, and is known to work with versions 14 to 18. Install it with
--| `apt-get install postgresql python3-psycopg2`. Node 1 is the primary, and the other nodes are standbys that are
--| never promoted.
--|
--| The `isolation` scenario checks transactions against a [consistency model](models.md#transactions). Choose the model
--| with `--set consistency=MODEL`; the default is `serializable`. Choose the fault with `--set fault=none`, `kill`,
--| `power` or `partition`.
--|
--| The target has these settings:
--|
--| - `isolation` (default: `serializable`): `repeatable-read` is snapshot isolation, and allows write skew (G2-item).
--|   `read-committed` also allows read skew (G-single).
--| - `fsync` (default: `on`): with `off`, a power loss destroys data, as PostgreSQL's manual says.
--| - `standbys` (default: `asynchronous`): with `synchronous`, a commit waits until a majority of the nodes has it.
--| - `reads` (default: `primary`): with `any`, a read-only transaction may go to a standby and see stale data. A
--|   standby refuses `serializable`.
--| - `bin` (default: detected): the directory of `initdb`, `postgres` and `psql`. A relative path starts at your
--|   working directory.
--|
--| If you do not set `bin`, harrow looks for `postgres` in `PATH`. Failing that, it takes the newest version in
--| `/usr/lib/postgresql/*`, `/usr/pgsql-*`, `/usr/lib/postgresql*` or `/usr/local/pgsql`. If the nodes run in a
--| container image, harrow searches the image instead. It cannot search the machines in `--hosts`, so set `bin` if they
--| have a different version than yours.
--|
--| A `PANIC`, a failed assertion or a crash in the server's log counts as a
--| [failure](checks.md#nodes-that-exit-by-themselves). The `lag` check counts bytes, not log entries.
--|
--| After the last fault, the system has 30 s to recover. The `upkeep` fault can run the tasks `checkpoint`, `vacuum`,
--| `rewrite_table` and `reindex`, all on the primary.
