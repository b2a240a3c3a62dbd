/* The fields of a target file, and how each is read. */
#include "targets/runtime/internal.h"

#include "targets/runtime/schema/secrets_field.h"

/*| @type Words = (string|number)[] [target-files/target-basics]
 *| A list of command-line words. No shell interprets them.
 *| @type Texts = table<string, string|number>
 *| Strings indexed by name, such as environment variables or the contents of files. */
const struct schema_field word_item = {.type = SCHEMA_TEXT, .size = sizeof(char *)};
const struct schema_field text_item = {.type = SCHEMA_TEXT, SCHEMA_AT(struct third_party_text, text)};

bool is_short_name(const char *name) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
    return size > 0 && size < THIRD_PARTY_NAME_MAX && !name[size];
}

/* Stores the first line of the value on top of the stack, if that is a function of the file itself. */
void definition_read_line(const struct schema_reader *r, void *definition) {
    lua_Debug function;
    if (!lua_isfunction(r->L, -1)) return;
    lua_pushvalue(r->L, -1);
    lua_getinfo(r->L, ">S", &function);
    bool is_own = *function.source == '@' && strcmp(function.source + 1, state_of(r->L)->target->file_name) == 0;
    if (is_own) ((struct definition *)definition)->line = function.linedefined;
}

static void read_presence(const struct schema_reader *r, void *flag) {
    *(bool *)flag = true;
}

static void read_warnings(const struct schema_reader *r, void *unused) {
    static const struct schema_field list = {.type = SCHEMA_LIST, .item_size = sizeof(char *), .item = &word_item};
    char **texts = NULL;
    schema_read_value(r, &list, &texts);
    const char *place = lua_pushfstring(r->L, "%s: ", state_of(r->L)->target->file_name);
    for (; *texts; texts++) target_warn(r->L, place, *texts);
}

static const struct schema_field operation_item = {.type = SCHEMA_FUNCTION, .read = definition_read_line};
static const struct schema_field setting_item = {.type = SCHEMA_ANY, .read = setting_read};
static const struct schema_field known_item = {.type = SCHEMA_STRING, SCHEMA_AT(struct known_cause, text)};

#define AT(member) SCHEMA_AT(struct third_party_target, member)
#define ITEMS(member) SCHEMA_COUNTED_ITEMS(struct third_party_target, member)

#define PATTERNS(member) SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct own_code, member), .item = &word_item

static const struct schema_field coverage_fields[] = {
    {"programs", PATTERNS(programs)},
    {"libraries", PATTERNS(libraries)},
    {"include", PATTERNS(include)},
    {"exclude", PATTERNS(exclude)},
    {NULL},
};

/*| @type Target [target-files/target-basics]
 *| The table that a target file returns. It needs `doc`, and either `services` or both `node` and `ready`. */
/* third_party_has knows each of these that is a function or true. */
const struct schema_field target_fields[] = {
    /*| @field Target.doc string = required [target-files/target-basics]
     *| A one-line description of the system, which `harrow targets` shows.
     *| @example doc = "mydb, a replicated key-value store" */
    {"doc", SCHEMA_STRING, AT(doc), .required = true},
    /*| @field Target.install Install|(fun(settings: TargetSettings): Install)
     *| [What must be installed](target-file.md#the-installed-program-and-its-version), and how to find its version.
     *|
     *| If a setting chooses which program runs, make `install` a function.
     *|
     *| - `version_command` and `test_command` run on your machine, outside the simulation, and must finish within
     *|   10 s.
     *| - If harrow cannot find out the version, it identifies the program by its hash, or a container image by its
     *|   digest.
     *| - When the nodes run on other machines (`--hosts`), harrow looks for `command` and runs `version_command` on
     *|   those machines. It ignores `also_needs` and `test_command`.
     *| @example install = { package = "mydb", command = "mydb", version_command = { "mydb", "--version" } } */
    {"install", SCHEMA_ANY, .read = install_check_fields},
    /*| @field Target.image string
     *| The [container image](applications.md#container-images) in which the nodes run: a name, an archive or a
     *| directory.
     *|
     *| An image can also come from the command line, as in `--target etcd:image=etcd.tar`. The server then need not
     *| be installed on your machine, so harrow ignores the target's `install` field. `harrow help image-sources`
     *| says where harrow looks for an image.
     *| @example image = "postgres:16" */
    {"image", SCHEMA_STRING, AT(image)},
    /*| @field Target.ports table
     *| Documents the ports that the nodes use. harrow ignores this field.
     *| @example ports = { client = 2379, peer = 2380 } */
    {"ports", SCHEMA_TABLE},
    /*| @field Target.warnings string[]
     *| Warnings that harrow prints once and repeats in each result.
     *| @example warnings = { "authentication is turned off in this test" } */
    {"warnings", SCHEMA_ANY, .read = read_warnings},
    /*| @field Target.secrets table<string|integer, string|{ file: string }>
     *| Values that harrow [keeps out of its results](runs.md#secrets).
     *|
     *| An item is a value, or `{ file = PATH }`. A relative path starts at the target file's directory. Warnings and
     *| references call an item by its key.
     *| @example secrets = { password = "correct horse" } */
    {"secrets", SCHEMA_ANY, .read = secrets_read},
    /*| @field Target.node fun(cluster: TargetCluster, node: Node): NodeCommand
     *| Returns [the command that starts a node](target-file.md#starting-a-node). harrow calls it before each start.
     *| @example node = function(cluster, node) return { argv = { "mydb", "--listen", node.address } } end */
    {"node", SCHEMA_FUNCTION, .required = true},
    /*| @field Target.prepare fun(cluster: TargetCluster, node: Node): Preparation|false|nil [target-files/target-steps]
     *| Returns the files and commands that initialize a node's disk, such as `initdb`. harrow calls it once for each
     *| node, before any node starts.
     *|
     *| The result is nil, or a `Preparation`. harrow keeps only the files that end up in `node.folder`. It treats
     *| them as durable, so your commands need not call `fsync`. In simulated time, harrow caches the prepared disk:
     *| see `harrow help disk-cache`.
     *| @example prepare = function(cluster, node) return { commands = { { "initdb", "data" } } } end */
    {"prepare", SCHEMA_FUNCTION},
    /*| @field Target.setup fun(cluster: TargetCluster): any, any
     *| Initializes the running system, for example by creating a table. It runs once, as soon as a node has started.
     *| Its result becomes `cluster.shared`.
     *|
     *| `setup` and `started` reach the nodes over the network, as clients do. A call of either function fails if it
     *| raises an error, returns false, or returns nil and a reason. harrow repeats a failed call until `start_limit`
     *| has passed. If a node restarts while its `started` is running, harrow cancels that call.
     *|
     *| The result of `setup` must be a value that `json.encode` accepts. Until `setup` has succeeded,
     *| `cluster.shared` is nil, so `prepare` and the first calls of `node` cannot use it.
     *| @example setup = function(cluster) return http.connect("http://n1:8080"):put("/tables/test", "") == 200 end */
    {"setup", SCHEMA_FUNCTION},
    /*| @field Target.started fun(cluster: TargetCluster, node: Node): any, any
     *| Does what a node needs after each start, such as unsealing it. It runs after `setup` and before `ready`.
     *|
     *| harrow repeats a failed call, as it does for `setup`.
     *| @example started = function(cluster, node)
     *|   return http.connect("http://" .. node.address .. ":8080"):post("/unseal", cluster.shared.key) == 200
     *| end */
    {"started", SCHEMA_FUNCTION},
    /*| @field Target.user boolean = false [target-files/target-basics]
     *| Runs the nodes as [a user other than root](target-file.md#a-user-other-than-root).
     *|
     *| The nodes run as `nobody` (65534), without capabilities. You do not need root for this, because a user
     *| namespace maps `nobody` to your own user. For the same reason, a node can still access your files.
     *| @example user = true */
    {"user", SCHEMA_BOOLEAN},
    /*| @field Target.ready fun(cluster: TargetCluster, node: Node): any, any [target-files/observer]
     *| Returns true if the node serves requests. Otherwise it returns false, and optionally a reason. Before a
     *| run begins, harrow waits until each server is ready.
     *| @example ready = function(cluster, node) return tcp.connect(node.address, 8080) ~= nil, "the port is closed" end
     */
    {"ready", SCHEMA_FUNCTION, .required = true},
    /*| @field Target.leader fun(cluster: TargetCluster): integer|nil
     *| Returns the number of the leader, or nil. Without this function, harrow takes the node with the highest term
     *| among those whose `status` says that they lead.
     *| @example leader = function(cluster) return 1 end */
    {"leader", SCHEMA_FUNCTION},
    /*| @field Target.leaders fun(cluster: TargetCluster): integer[]|nil [target-files/target-shapes]
     *| Returns the numbers of all nodes that [lead a shard](target-file.md#several-leaders). A file cannot have both
     *| `leader` and `leaders`.
     *|
     *| In a scenario, `"leader"` then selects any one leader, while `"leaders"` and `cluster:leaders()` give all of
     *| them. The `recovers` check requires only that some node leads after the faults, not that every shard has a
     *| leader.
     *| @example leaders = function(cluster) return { 1, 4 } end */
    {"leaders", SCHEMA_FUNCTION},
    /*| @field Target.kinds NodeKind[]
     *| Divides the nodes into [kinds](target-file.md#kinds-of-nodes), such as metadata servers and data servers.
     *|
     *| In a scenario, `cluster:kind("meta")` returns the nodes of a kind. A fault selects them with
     *| `{ kind = "meta", count = 2 }`, where `count` is 1 by default and can be `"all"`. When a fault refers to a
     *| majority, it means more than half of all nodes, whatever their kinds. Checks use the quorums of the
     *| [shape](target-file.md#the-shape-of-a-system).
     *|
     *| Hunts also aim faults at the nodes of one kind (`--set faults=kind`). If a kind has no fixed number of nodes,
     *| like `data` above, a hunt gives it one to three nodes. To avoid erasing the last copy of any data, a hunt
     *| destroys, wipes or damages at most one node per run. It picks that node from a kind that has at least three
     *| nodes.
     *| @example kinds = { { name = "meta", nodes = 3, serves = false }, { name = "data", after = "meta" } } */
    {"kinds", SCHEMA_ANY, AT(kinds), .read = kinds_read},
    /*| @field Target.sizes integer[] = any size
     *| The numbers of nodes with which a cluster can start. Hunts use only these, and their membership changes stay
     *| between the smallest and the largest.
     *| @example sizes = { 3, 5 } */
    {"sizes", SCHEMA_TABLE, AT(sizes), .read = sizes_read},
    /*| @field Target.shape Shape|(fun(cluster: TargetCluster): Shape)
     *| Declares [what the nodes owe](target-file.md#the-shape-of-a-system): their groups, quorums and leaders, and
     *| which of them must serve.
     *|
     *| If the shape depends on the settings or the number of nodes, make `shape` a function of the cluster.
     *| `groups`, `voters` and `quorum` do not work with membership changes. A target with
     *| [services](applications.md#services) has no `shape`.
     *| @example shape = { leaders = "one", serves = "all" } */
    {"shape", SCHEMA_ANY, AT(has_shape), .read = read_presence}, /* see shape_field.c */
    /*| @field Target.services table<string, Service> [target-files/target-basics]
     *| Describes an application as [named services](applications.md#services), each with its own command and readiness
     *| check.
     *| @example return {
     *|   doc = "a shop",
     *|   services = { db = { target = "postgres" }, app = { command = { "./shop" }, ready = 8080, after = "db" } },
     *| } */
    {"services", SCHEMA_TABLE}, /* see services.c */
    /*| @field Target.routes Route[] [target-files/target-basics]
     *| Gives services [stable addresses and the names of a Kubernetes cluster](kubernetes.md#services-and-names).
     *|
     *| Even an empty list changes how names resolve; see `harrow help cluster-dns`. A file can have up to 256 routes.
     *| @example return {
     *|   doc = "a shop",
     *|   services = { app = { command = { "./shop" }, ready = 8080 } },
     *|   routes = {
     *|     { name = "shop", address = "10.96.0.11", to = { "app" }, ports = { { port = 80, target = 8080 } } },
     *|   },
     *| } */
    {"routes", SCHEMA_TABLE}, /* see routes_field.c */
    /*| @field Target.status fun(cluster: TargetCluster, node: Node): StatusReport|false|nil [target-files/observer]
     *| Returns the node's role, term and log indices, or nil. Faults use it to find the leader, and checks use it to
     *| judge elections and replication.
     *|
     *| Roles are case-insensitive. `"primary"` and `"master"` also mean leader. `"replica"`, `"secondary"`,
     *| `"standby"`, `"backup"`, `"slave"` and `"learner"` mean follower. harrow warns about any other role, and
     *| treats it as follower.
     *|
     *| If a node is unreachable, `status` can raise an error or return nil. harrow then records `no-answer` in the
     *| history, and treats the node's role as unknown until the node answers again. If `status` returns nil although
     *| its request got an answer, harrow concludes that the node has no role. A second result can give the reason,
     *| which harrow shows if it never finds a leader.
     *|
     *| The `lag`, `catches_up` and `recovers` checks find a lagging replica by comparing the `applied` indices that
     *| `status` reports. They compare two nodes only if both have the same [kind](target-file.md#kinds-of-nodes) and
     *| report the same `group`.
     *|
     *| - If your system has shards, declare them in its [shape](target-file.md#the-shape-of-a-system). If the system
     *|   itself assigns nodes to shards, return the name of the node's shard as `group`.
     *| - If a node votes but stores no data, give it a `group` of its own, so that it is not mistaken for a lagging
     *|   replica.
     *| - If your file defines [`leaders`](target-file.md#several-leaders), harrow assumes that the system has
     *|   shards, so it compares only nodes that report a `group`.
     *| - If a node always reports the index 0, harrow leaves it out of the comparison.
     *| @example status = function(cluster, node)
     *|   local status, body = http.connect("http://" .. node.address .. ":8080"):get("/status")
     *|   local state = status == 200 and json.decode(body)
     *|   return state and { role = state.role, term = state.term, applied = state.applied_index }
     *| end */
    {"status", SCHEMA_FUNCTION},
    /*| @field Target.client fun(cluster: TargetCluster): ClientCommand [target-files/target-clients]
     *| Returns the command of a [client program](target-file.md#client-programs), which runs the operations with the
     *| system's own driver. It replaces `open` and `close`.
     *|
     *| harrow starts one copy of the program for each client, or [one for all](target-file.md#a-shared-program),
     *| outside the nodes. The program does not run in the target file's directory, so use `cluster.here` to name your
     *| files. It also [answers other calls](target-file.md#other-calls-to-a-client-program), such as `setup` and
     *| `status`, if you write `"client"` in place of their functions.
     *|
     *| - Print log messages to standard error. If a line on standard output is not a valid answer, the run's verdict
     *|   is unknown. After three invalid lines, harrow stops using the program.
     *| - If the program exits or does not answer in time, the outcome is `info`, and harrow restarts the program.
     *|   Without a fault, [a crash or a hang](target-file.md#crashes-and-hangs-of-a-client-program) is a failure.
     *| - The program has 30 s to become ready. Its start-up time does not count towards the latency of any
     *|   operation.
     *| @example return {
     *|   doc = "mydb with its Python driver",
     *|   node = function() return { argv = { "mydb" } } end,
     *|   ready = function(cluster, node) return tcp.connect(node.address, 8080) ~= nil end,
     *|   client = function(cluster) return { argv = { "python3", cluster.here .. "/client.py" } } end,
     *|   operations = { "read", "write" },
     *| } */
    {"client", SCHEMA_FUNCTION},
    /*| @field Target.tests string|false|TestCommand|Tests [target-files/target-basics]
     *| [Your own executables](applications.md#test-commands) as the workload and the check. The file then needs no
     *| operations.
     *|
     *| The value has one of these forms:
     *|
     *| - `"./tests"` is a directory of commands that are named after their kind, relative to the target file.
     *| - `{ "pytest", "-q" }` is one command, which runs without a shell.
     *| - `{ { "pytest" }, { "./orders.sh" }, timeout = 120 }` is a list of commands, with the options of `Tests`.
     *| - `false` means no commands, not even those in the image.
     *|
     *| By default, harrow looks for commands where the Antithesis testing platform expects them: in the directory
     *| `/opt/antithesis/test/v1` of each service's container.
     *| @example tests = "./tests"
     *| @example tests = { { "pytest", "-q" }, { "./orders.sh", tolerates_faults = true } } */
    {"tests", SCHEMA_ANY, AT(tests), .read = tests_field_read},
    /*| @field Target.allowed_failures string[]
     *| The [failures of a test suite that faults may cause](applications.md#failures-during-faults), each as a part
     *| of the message or as the name of a test. With this list, any other failure is invalid.
     *|
     *| An item allows a failure if it is a part of the message, in any letter case, or if it is the whole name of
     *| the test. An empty list allows nothing. The list never excuses a failure before the first fault, or after the
     *| time for recovery. `harrow help test-output` says where the names and messages come from.
     *| @example allowed_failures = { "Connection refused", "status 503" } */
    {"allowed_failures", SCHEMA_LIST, SCHEMA_ITEMS(struct third_party_target, allowed_failures), .item = &word_item,
     .read = allowed_failures_check},
    /*| @field Target.open fun(cluster: TargetCluster, node: Node): any, any [target-files/target-clients]
     *| Connects a client to a node. Returns the connection, which can be any value, or else nil and a reason.
     *|
     *| Each client keeps one connection to each node. After `info`, an error or a timeout, harrow closes the
     *| connection, so that a late answer cannot be mistaken for the answer to the next request.
     *| @example open = function(cluster, node) return redis.connect(node.address) end */
    {"open", SCHEMA_FUNCTION, .required = true},
    /*| @field Target.close fun(connection: any): any
     *| Closes a connection that `open` returned.
     *| @example close = function(connection) connection:close() end */
    {"close", SCHEMA_FUNCTION},
    /*| @field Target.operations Operations|string[]
     *| A function for each operation that the system supports. With `client`, this is a list of the operations' names
     *| instead, by default `read`, `write` and `cas`.
     *|
     *| A value is nil, a 64-bit integer, a string of any bytes, or a list. A list can have a million elements and 16
     *| levels of nesting. If the last element of a list is nil, put the list's length in the field `n`, as
     *| `table.pack` does.
     *|
     *| A read must return each value as it was written. Because many stores return numbers as text, harrow converts
     *| a result such as `"5"` to 5, provided that the workload writes no strings. The text must be exactly the
     *| number, without even a trailing newline.
     *|
     *| Strings can contain NUL bytes, so encode a value before you put it in a URL, a header or a command line.
     *|
     *| If an operation returns an unsupported value, such as `1.5` or `{ a = 1 }`, harrow normally reports an error
     *| in the target file. Reads are an exception, because the system itself may have corrupted the data. If the
     *| first value that was read in the run was well-formed, harrow assumes that your `read` function works. It then
     *| records later malformed values as JSON strings, and the checks see a value that nobody wrote.
     *| @example operations = { read = function(connection, key) return ok(connection:command("GET", key)) end } */
    {"operations", SCHEMA_MAP, ITEMS(operations), .item = &operation_item, .required = true},
    /*| @field Target.steps string[] = harrow tries them
     *| The [steps](target-file.md#transactions) that the operation `txn` supports. Hunts and suites use only the
     *| workloads that need no others. `harrow target check` prints the list.
     *| @example steps = { "read", "write", "append" } */
    {"steps", SCHEMA_TABLE, AT(steps), .read = steps_read},
    /*| @field Target.settings table<string, SettingValue|SettingChoices> [target-files/target-basics]
     *| Declares the [settings](target-file.md#settings) that a user can change with `--target FILE:NAME=VALUE`. Give
     *| each its default, or a list of the allowed values with the default first.
     *|
     *| Reading an undeclared setting gives nil. harrow warns if the name looks like a typo, such as `cache_md`. If
     *| the name is intended, `rawget(cluster.settings, "cache_md")` avoids the warning.
     *| @example settings = { reads = { "leader", "any" }, fsync = true, snapshot_count = { 10000, vary = { 5, 100 } } }
     */
    {"settings", SCHEMA_MAP, ITEMS(settings), .item = &setting_item},
    /*| @field Target.upkeep table<string, Task> [target-files/target-hunts]
     *| Maintenance tasks by name, such as a compaction or the split of a shard. Hunts and the `upkeep` fault run them.
     *|
     *| A scenario runs a task with a fault such as `upkeep("defragment", "leader")`. The task has 20 s to return
     *| [an outcome](target-file.md#the-four-outcomes), and harrow does not retry it. Up to 16 tasks can run at once.
     *|
     *| A task must not change the data that clients see. If a task discards old revisions of keys, give it a name
     *| that begins with `compact`. The name tells the `watch` check that the system may now refuse to watch from an
     *| old revision.
     *|
     *| If a task returns `fail`, harrow records that the fault had no effect. A task whose outcome is unknown is
     *| assumed to have taken effect.
     *| @example upkeep = {
     *|   save = function(_, node) return ok(assert(redis.connect(node.address)):command("SAVE")) end,
     *| } */
    {"upkeep", SCHEMA_MAP, ITEMS(upkeep), .item = &task_item, .read = tasks_read_lines},
    /*| @field Target.failover seconds [target-files/target-timing]
     *| The time within which the system promises to replace a lost leader. It is the default limit of the [liveness
     *| checks](checks.md#service-level-checks). Without it, harrow allows 30 s, which makes hunts slower. `harrow
     *| target check` measures the failover after a kill, a pause and a partition, and prints a value to declare.
     *| @example failover = 5 */
    {"failover", SCHEMA_SECONDS, AT(failover_ns), .low = 0.001, .high = 86400},
    /*| @field Target.recovery seconds = 10
     *| The time that the system may take to recover after the last fault. A scenario's `settle` overrides it.
     *| @example recovery = 30 */
    {"recovery", SCHEMA_SECONDS, AT(recovery_ns), .low = 0.1, .high = 86400},
    /*| @field Target.compute_limit seconds = 30
     *| In simulated time, the CPU time that a program may use without blocking. See `busy-loops`.
     *| @example compute_limit = 60 */
    {"compute_limit", SCHEMA_SECONDS, AT(compute_limit_ns), .low = 0.001, .high = 86400},
    /*| @field Target.start_limit seconds = 60
     *| The time within which all nodes must become ready at the start of a run.
     *| @example start_limit = 120 */
    {"start_limit", SCHEMA_SECONDS, AT(start_limit_ns), .low = 0.001, .high = 86400},
    /*| @field Target.takes_timeouts boolean|(fun(cluster: TargetCluster): any, any) = false
     *| Declares that the file passes `cluster.election_timeout` and `cluster.heartbeat` on to the system. If the
     *| scenario sets either, harrow raises `failover` to at least ten election timeouts.
     *|
     *| If the system cannot always use these two values, give a function. It returns one result for each value: nil, or
     *| the reason why the system gets a different one, such as a minimum. The run's result reports the reason.
     *| @example takes_timeouts = true */
    {"takes_timeouts", SCHEMA_BOOLEAN, .or_function = true},
    /*| @field Target.timeouts fun(cluster: TargetCluster): seconds|nil, seconds|nil
     *| Returns the election timeout and the heartbeat interval that the system actually uses. Comparisons and hunts
     *| take them into account.
     *| @example timeouts = function(cluster) return cluster.election_timeout or 1, cluster.heartbeat or 0.1 end */
    {"timeouts", SCHEMA_FUNCTION},
    /*| @field Target.checksums boolean = false [target-files/guarantees]
     *| Declares that the system's messages have their own checksums, so harrow may [corrupt
     *| them](faults.md#the-network).
     *| @example checksums = true */
    {"checksums", SCHEMA_BOOLEAN},
    /*| @field Target.uses_names boolean = false
     *| Declares that the nodes find each other by name, so harrow may [move them](faults.md#names-and-addresses) to new
     *| addresses. Leave it out if the file gives one node the `address` of another.
     *|
     *| At the top of a file with services, it is the default for each service without a `target`. It is true for a
     *| Compose file. A service with fixed addresses never moves.
     *| @example uses_names = true */
    {"uses_names", SCHEMA_BOOLEAN},
    /*| @field Target.stays_down boolean = false [target-files/target-exits]
     *| Tells harrow not to restart a node that has exited by itself.
     *| @example stays_down = true */
    {"stays_down", SCHEMA_BOOLEAN},
    /*| @field Target.waits_for_restart boolean = false
     *| Declares that a node stops working after a failed write, so harrow restarts it when that fault ends.
     *| @example waits_for_restart = true */
    {"waits_for_restart", SCHEMA_BOOLEAN},
    /*| @field Target.may_exit boolean = false
     *| Declares that nodes [exit by design](checks.md#nodes-that-exit-by-themselves). A runtime error still fails.
     *| @example may_exit = true */
    {"may_exit", SCHEMA_BOOLEAN},
    /*| @field Target.may_crash string[]
     *| Lua patterns for the [crashes and exceptions](checks.md#crashes-and-their-places) that are not failures.
     *| @example may_crash = { "in probe_cpu", "CancelledError" } */
    {"may_crash", SCHEMA_TABLE, AT(may_crash), .read = may_crash_read},
    /*| @field Target.logs LogPatterns [target-files/target-internals]
     *| Patterns for the [log lines](target-file.md#log-lines) that show a failure or can trigger a fault.
     *| @example logs = { failures = { "^FATAL" }, moments = { ["it sends a snapshot"] = "sending snapshot" } } */
    {"logs", SCHEMA_TABLE, AT(logs), .read = logs_read},
    /*| @field Target.known table<string, string> [target-files/target-hunts]
     *| Up to 64 [known failures](hunts.md#known-causes) that do not fail a hunt. Each entry has a name of your
     *| choice, and the id of a cause or a part of its detail.
     *| @example known = { ["stale reads"] = "linearizable/stale-read" } */
    {"known", SCHEMA_MAP, SCHEMA_ITEMS(struct third_party_target, known.items), .item = &known_item,
     .count_offset = offsetof(struct third_party_target, known.count)},
    /*| @field Target.coverage table
     *| Selects the code whose [coverage](hunts.md#coverage) a hunt measures, with lists of shell patterns.
     *| @option programs string[] -- the file names of the programs to measure
     *| @option libraries string[] -- the file names of the shared libraries to measure
     *| @option include string[] -- the packages, source files and functions to count
     *| @option exclude string[] -- the packages, source files and functions to leave out
     *| @example coverage = { libraries = { "libstorage.so*" }, exclude = { "*.pb.go" } } */
    {"coverage", SCHEMA_TABLE, AT(own_code), .fields = coverage_fields},
    /*| @field Target.sdk_in_command boolean = false [target-files/target-internals]
     *| Declares that only the program in `install.command` can make [assertions](target-file.md#assertions). harrow
     *| then sets the Antithesis SDK's environment variables only if that program may contain the SDK.
     *|
     *| Setting the variables changes the run that a seed produces. harrow omits them if the program is a binary without
     *| the text `ANTITHESIS_`, and does not run in a container image.
     *| @example sdk_in_command = true */
    {"sdk_in_command", SCHEMA_BOOLEAN},
    /*| @field Target.exact_terms boolean|(fun(settings: TargetSettings): boolean) = false
     *| Declares that `status` reports each node's current term. This enables the rules `one_leader` and
     *| `monotonic_term`.
     *| @example exact_terms = true */
    {"exact_terms", SCHEMA_BOOLEAN, .or_function = true},
    /*| @field Target.rules string|string[]|false|(fun(settings: TargetSettings): string|string[]|false|nil)
     *| The [rules of a replicated log](log-rules.md) that the nodes must obey: `"raft"`, `"paxos"` or the names of
     *| single rules. A minus sign before a name excludes that rule.
     *| @example rules = { "raft", "-one_vote" } */
    {"rules", SCHEMA_ANY},
    /*| @field Target.digest fun(cluster: TargetCluster, node: Node): string|number|false|nil, any
     *| Returns a [hash or dump of the node's data](target-file.md#digests), and optionally the version of that data.
     *| The replicas must agree at the end of a run.
     *|
     *| The function `digest` has 5 s to return a hash and an optional version, such as the applied index. It must
     *| read the node's own copy of the data, not the leader's. Return false for a node that stores no data. On
     *| failure, return nil and a reason.
     *|
     *| At the end of a run, the `recovers` check waits up to `settle` seconds for the nodes to agree. The check is
     *| invalid if two nodes have the same version but different digests. It is unknown if a digest is missing or the
     *| versions differ.
     *| @example digest = function(_, node) return (assert(redis.connect(node.address)):command("DEBUG", "DIGEST")) end
     */
    {"digest", SCHEMA_FUNCTION},
    /*| @field Target.metrics fun(cluster: TargetCluster, node: Node): string|false|nil, Tls|nil
     *| Returns the URL of the node's [Prometheus endpoint](node-metrics.md), or nil if it has none. For `https`, it
     *| also returns the certificates.
     *| @example metrics = function(_, node) return "http://" .. node.address .. ":9100/metrics" end */
    {"metrics", SCHEMA_FUNCTION},
    /*| @field Target.promises Promises|(fun(settings: table, size: integer): Promises) [target-files/guarantees]
     *| The consistency that the system guarantees, if that is weaker than linearizability or strict serializability.
     *|
     *| If a built-in consistency check such as `linearizable` fails, harrow checks the history again, this time
     *| against the promises:
     *|
     *| - If the history also breaks the promises, the verdict is invalid. For example, stale reads do not excuse a
     *|   lost write.
     *| - If it keeps the promises, the verdict is unknown, because the check asked for more than the system
     *|   promises.
     *| - If it keeps them only because you weakened them with a setting, as in `etcd:reads=serializable`, the
     *|   verdict is invalid, to show what the setting breaks.
     *|
     *| A scenario that a hunt generates asks only for what the system promises, so it is valid in both of these cases.
     *| The exception is a setting that makes reads stale. Hunts and suites leave out the workloads that need a higher
     *| isolation level, such as `write_skew` under snapshot isolation.
     *|
     *| If the guarantees depend on the settings or the number of nodes, make `promises` a function. The function
     *| must work for every cluster size from 1 to 29.
     *| @example promises = { reads = "stale", transactions = "snapshot-isolation" } */
    {"promises", SCHEMA_TABLE, .or_function = true},
    /*| @field Target.transfer fun(cluster: TargetCluster, from: Node, to: Node): any [target-files/target-operators]
     *| Asks the leader `from` to transfer its leadership to the node `to`.
     *| @example transfer = function(cluster, from, to)
     *|   http.connect("http://" .. from.address .. ":8080"):post("/transfer", to.name)
     *| end */
    {"transfer", SCHEMA_FUNCTION},
    /*| @field Target.restore fun(cluster: TargetCluster, node: Node): NodeCommand
     *| Returns the command with which `operator.restore` restores a backup. The command starts on a copy of another
     *| node's disk, and must turn it into this node's data.
     *|
     *| `restore` returns `argv` and optionally `env`. harrow runs this command on the node while the server is
     *| stopped. It retries until the command exits with status 0, so the command must be safe to run more than once.
     *| @example restore = function(cluster, node) return { argv = { "mydb", "restore", "--name", node.name } } end */
    {"restore", SCHEMA_FUNCTION},
    /*| @field Target.list_members fun(cluster: TargetCluster, node: Node): Member[]|nil, any [target-files/member-api]
     *| Returns the committed membership as this node sees it, or nil. An optional second result is a version number
     *| that never decreases, such as a log index.
     *|
     *| harrow calls `list_members` after each call of `status`.
     *| @example list_members = function(cluster, node)
     *|   local status, body = http.connect("http://" .. node.address):get("/members")
     *|   if status ~= 200 then return nil end
     *|   local members = {}
     *|   for i, member in ipairs(json.decode(body)) do members[i] = { node = member.address, id = member.id } end
     *|   return members
     *| end */
    {"list_members", SCHEMA_FUNCTION},
    /*| @field Target.add_member fun(cluster: TargetCluster, via: Node, node: Node, as_learner: boolean): Outcome
     *| Asks the node `via` to add `node` to the cluster. The function may add the node as a learner even if
     *| `as_learner` is false. harrow then calls `promote_member`.
     *|
     *| The functions that add, promote, demote and remove a member have 5 s to return
     *| [an outcome](target-file.md#the-four-outcomes). If a function returns `fail`, harrow gives up. After any
     *| other outcome, harrow repeats the call until `list_members` shows the change. Your function should therefore
     *| return `ok` if the system answers with an error such as "already a member".
     *|
     *| When a fault changes several members, harrow handles them one at a time. It adds the new members before it
     *| demotes or removes the old ones. However, if a member that is to be removed is down, harrow removes it first.
     *| If harrow gives up halfway, it does not undo the completed steps.
     *| @example add_member = function(cluster, via, node, as_learner)
     *|   local status, body = http.connect("http://" .. via.address):put("/members/" .. node.address, "")
     *|   return status == 200 and ok() or retry(body)
     *| end */
    {"add_member", SCHEMA_FUNCTION},
    /*| @field Target.promote_member fun(cluster: TargetCluster, via: Node, node: Node, id: string|nil): Outcome
     *| Asks `via` to make the learner `node` a voter, once that node is ready. Without this function, harrow adds no
     *| learners.
     *| @example promote_member = function(cluster, via, node, id)
     *|   local status, body = http.connect("http://" .. via.address):put("/voters/" .. node.address, "")
     *|   return status == 200 and ok() or retry(body)
     *| end */
    {"promote_member", SCHEMA_FUNCTION},
    /*| @field Target.demote_member fun(cluster: TargetCluster, via: Node, node: Node, id: string|nil): Outcome
     *| Asks `via` to turn the voter `node` into a learner, which must keep running. `node` may be the leader. The file
     *| also needs `promote_member`.
     *| @example demote_member = function(cluster, via, node, id)
     *|   local status, body = http.connect("http://" .. via.address):delete("/voters/" .. node.address)
     *|   return status == 200 and ok() or retry(body)
     *| end */
    {"demote_member", SCHEMA_FUNCTION},
    /*| @field Target.remove_member fun(cluster: TargetCluster, via: Node, node: Node, id: string|nil): Outcome
     *| Asks `via` to remove `node`, whose `id` comes from `list_members`. The removed node may then exit.
     *|
     *| The time limit and the retries are those of `add_member`.
     *| @example remove_member = function(cluster, via, node, id)
     *|   local status, body = http.connect("http://" .. via.address):delete("/members/" .. node.address)
     *|   return status == 200 and ok() or retry(body)
     *| end */
    {"remove_member", SCHEMA_FUNCTION},
    /*| @field Target.starts_before_add boolean = false
     *| Starts a new node at once. By default, harrow starts it only after it has been added.
     *| @example starts_before_add = true */
    {"starts_before_add", SCHEMA_BOOLEAN},
    /*| @field Target.may_exit_joining boolean = false
     *| Allows a new node to exit until it has been ready once. harrow restarts the node.
     *| @example may_exit_joining = true */
    {"may_exit_joining", SCHEMA_BOOLEAN},
    /*| @field Target.lacks OptionalFeature[] [target-files/target-hunts]
     *| The [features that the system lacks](target-file.md#features-that-a-system-lacks). Hunts leave out the faults
     *| and workloads that need them.
     *|
     *| For each feature, hunts leave out the following:
     *|
     *| - `"restarts"`: restarts of nodes
     *| - `"syncs"`: power losses, and faults of `fsync`
     *| - `"failover"`: the permanent loss of a leader
     *| - `"early_faults"`: [faults during the first start](scenarios.md#faults-during-the-start), for a system that
     *|   needs an undisturbed bootstrap
     *| - `"strings"`: string values, so clients write only integers
     *| - `"compare"`: workloads with the transaction step `compare`
     *| - `"revision"`: workloads with revisions, including watches
     *| - `"range"`: workloads with range reads, and those with revisions
     *| - `"lock"`: the lock service
     *| - `"grant"`: leases, and the lock service
     *|
     *| The last five exclude steps of `txn`, for suites as well; the field `steps` does that more exactly.
     *| `harrow target check` skips the steps that need a missing feature. If the system runs only with certain numbers
     *| of nodes, list them in `sizes`.
     *| @example lacks = { "range", "grant" } */
    {"lacks", SCHEMA_TABLE, AT(lacks), .read = lacks_read},
    /*| @field Target.survives_damage boolean = false
     *| Declares that a node repairs corrupted files, so hunts may use `disk.damage`.
     *| @example survives_damage = true */
    {"survives_damage", SCHEMA_BOOLEAN},
    /*| @field Target.survives_restore boolean = false
     *| Declares that a node can start from an old copy of its disk, so hunts may use `disk.restore`.
     *| @example survives_restore = true */
    {"survives_restore", SCHEMA_BOOLEAN},
    /*| @field Target.survives_truncation boolean = false
     *| Declares that a node fetches the lost end of a file from its peers, so hunts may use `disk.truncate`.
     *| @example survives_truncation = true */
    {"survives_truncation", SCHEMA_BOOLEAN},
    /*| @field Target.survives_wipe boolean = false
     *| Declares that a node with an empty disk fetches its data from its peers, so hunts may use `disk.wipe`.
     *| @example survives_wipe = true */
    {"survives_wipe", SCHEMA_BOOLEAN},
    /*| @field Target.repaired_files string = all files
     *| A pattern for [the files](faults.md#damaged-and-lost-files) that hunts may damage or truncate.
     *| @example survives_damage = true, repaired_files = "*.wal" */
    {"repaired_files", SCHEMA_STRING, AT(repaired_files)},
    {NULL},
};

static void list_defined_fields(const struct schema_reader *r, struct third_party_target *t) {
    size_t size = sizeof target_fields / sizeof *target_fields * sizeof *t->fields;
    struct definition *next = t->fields = memset(arena_alloc(r->memory, size), 0, size);
    for (const struct schema_field *row = target_fields; row->name; row++, lua_pop(r->L, 1)) {
        int type = lua_getfield(r->L, -1, row->name);
        if (type != LUA_TFUNCTION && !(type == LUA_TBOOLEAN && lua_toboolean(r->L, -1))) continue;
        next->name = row->name;
        definition_read_line(r, next++);
    }
}

static void check_unit(const struct schema_reader *r, const char *field, uint64_t time_ns) {
    if (time_ns < 1000 * NS_PER_S) return;
    struct error text;
    error_set(&text, "%s is %g seconds, which few runs can exceed; write %g if you meant milliseconds", field,
              ns_to_seconds(time_ns), ns_to_seconds(time_ns) / 1000);
    r->report(r, field, text.text, false);
}

void target_fields_read(const struct schema_reader *r, struct third_party_target *t) {
    schema_read(r, target_fields, t);
    check_unit(r, "failover", t->failover_ns);
    check_unit(r, "recovery", t->recovery_ns);
    list_defined_fields(r, t);
    if (third_party_has(t, "leader") && third_party_has(t, "leaders"))
        schema_fail(r, "leaders", "a target has either 'leader' or 'leaders', not both");
}
