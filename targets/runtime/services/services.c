/* The field `services` of a target file. services.lua and service_calls.lua turn it into the ordinary fields of a file.
 * This file checks the fields of each service for them, and then reads each service as a target file of its own, so
 * that whatever a file can say about its nodes, a service can say about its own. */
#include "targets/runtime/internal.h"

#include <math.h>
#include <stdlib.h>

#include "base/embedded.h"
#include "base/lua/inherit.h"

#define LIST_KEY "harrow.services" /* in the registry: the result of services.lua */
#define FIELDS_MAX 128
#define COUNT_OF(array) (sizeof array / sizeof *array)
#define HEALTH_TIMEOUT_NS (10 * NS_PER_S)
#define POD_GRACE_NS (30 * NS_PER_S) /* as in Kubernetes; pods.lua has it, too */
#define LEADER_TIMEOUT_NS (3 * NS_PER_S)

/* These fields are about a whole cluster, so a service cannot have them, and does not take them from its target. */
static const char *const whole_file_fields[] = {"services",
                                                "kinds",
                                                "upkeep",
                                                "compute_limit",
                                                "takes_timeouts",
                                                "transfer",
                                                "restore",
                                                "list_members",
                                                "add_member",
                                                "remove_member",
                                                "promote_member",
                                                "demote_member",
                                                "starts_before_add",
                                                "may_exit_joining",
                                                "shape",
                                                "allowed_failures",
                                                "sizes",
                                                "routes",
                                                "secrets"};
/* A file with services can have only these. */
static const char *const application_fields[] = {
    "doc",         "services",      "settings",  "open",   "close",    "operations",       "client",     "tests",
    "promises",    "lacks",         "install",   "upkeep", "known",    "coverage",         "failover",   "recovery",
    "start_limit", "compute_limit", "checksums", "ports",  "warnings", "allowed_failures", "uses_names", "routes",
    "secrets",     "steps",         "slow_start"};

struct service_table {
    struct third_party_service service; /* first, since the rows without a member get the whole struct */
    bool once, has_faults, is_stock, from_zero;
    char **words; /* for the fields that only Lua uses */
    struct third_party_text *texts;
};

#define AT(member) SCHEMA_AT(struct service_table, member)
#define WORDS(member) SCHEMA_LIST, SCHEMA_ITEMS(struct service_table, member), .item = &word_item, .high = INFINITY
#define TEXTS SCHEMA_MAP, SCHEMA_ITEMS(struct service_table, texts), .item = &text_item

/*| @type HealthCheck [target-files/service-fields]
 *| A command that tells whether a node of a service is ready.
 *|
 *| If `interval` is below 1 s, the result has a warning. Whatever the interval, harrow checks each node once more
 *| after the last fault, and at once after a restart.
 *| @option command Words = required -- runs on the node, and exits with status 0 if the node is ready
 *| @option interval seconds = 5 -- the pause after a successful check, at least 1 s. After a failed check, the pause
 *|   is a tenth of this, but at least 0.5 s and at most 3 s
 *| @option timeout seconds = 10 -- how long the command may take */
static void read_ready(const struct schema_reader *r, void *table) {
    static const struct schema_field fields[] = {
        {"command", WORDS(words), .low = 1, .required = true},
        {"interval", SCHEMA_SECONDS, AT(service.ready_interval_ns), .low = 0.001, .high = 86400},
        {"timeout", SCHEMA_SECONDS, AT(service.ready_timeout_ns), .low = 0.001, .high = 86400},
        {},
    };
    struct third_party_service *s = table;
    if (lua_type(r->L, -1) == LUA_TNUMBER) {
        schema_read_value(r, &(struct schema_field){.type = SCHEMA_INTEGER, .low = 1, .high = UINT16_MAX}, table);
    } else if (lua_istable(r->L, -1)) {
        s->ready_interval_ns = READY_INTERVAL_NS_DEFAULT;
        s->ready_timeout_ns = HEALTH_TIMEOUT_NS;
        schema_read_value(r, &(struct schema_field){.type = SCHEMA_TABLE, .fields = fields}, table);
    } else if (!lua_isfunction(r->L, -1)) {
        schema_fail(r, r->field, "ready must be the number of a TCP port, { command = { ... } }, or a function");
    }
}

/*| @type LeaderCheck [target-files/service-fields]
 *| A command that tells whether a node of a service leads. harrow runs it on each node, at most twice a second.
 *| @option command Words = required -- exits with status 0 on the leader, and with another status elsewhere
 *| @option timeout seconds = 3 -- how long the command may take. Until then, the node's previous answer counts */
static void read_leader(const struct schema_reader *r, void *table) {
    static const struct schema_field fields[] = {
        {"command", WORDS(words), .low = 1, .required = true},
        {"timeout", SCHEMA_SECONDS, AT(service.leader_timeout_ns), .low = 0.001, .high = 86400},
        {},
    };
    if (lua_istable(r->L, -1)) {
        ((struct third_party_service *)table)->leader_timeout_ns = LEADER_TIMEOUT_NS;
        schema_read_value(r, &(struct schema_field){.type = SCHEMA_TABLE, .fields = fields}, table);
    } else if (!lua_isfunction(r->L, -1)) {
        schema_fail(r, r->field, "leader must be { command = { ... } }, or a function");
    }
}

static const char *const restart_names[] = {"no", "on-failure", "always", nullptr};

/*| @type Service
 *| One service of an application. It needs `command`, `image`, `target` or `node`. Besides its own fields, it can have
 *| the fields of a target file that describe nodes.
 *|
 *| The name of a service consists of letters, digits, `-` and `_`, and has at most 31 characters.
 *|
 *| A service also accepts a target file's node-related fields, such as `node`, `prepare`, `setup`, `status`,
 *| `leader`, `logs`, `rules`, `lacks` and `recovery`. These fields apply only to the service's own nodes:
 *|
 *| - When harrow calls one of the service's functions, `cluster.nodes` lists only that service's nodes, numbered
 *|   from 1. The nodes of another service, such as `db`, are in `cluster.services.db`.
 *| - The service's `setup` runs after its first node has started.
 *| - Names in [`logs.moments`](target-file.md#log-lines) get the service's name as a prefix. For example, a scenario
 *|   refers to `db`'s moment `"a checkpoint starts"` as `"db: a checkpoint starts"`.
 *|
 *| A service may have to wait for its dependencies, so harrow adds their [time limits](target-file.md#time-limits)
 *| (`start_limit` and `recovery`) to the service's own. For example, if `db` has `recovery = 20`, and `app` depends
 *| on `db` and has `recovery = 15`, the application gets 35 seconds to recover. To set the total yourself, put
 *| `recovery` or `start_limit` at the top level of the file.
 *| @options ContainerOptions
 *| @options Target
 *| @field Service.doc string = the name of the service
 *| A one-line description of the service. */
static const struct schema_field service_fields[] = {
    /*| @field Service.target string|table
     *| [A target file that describes the service](applications.md#a-target-as-a-service): the name of a shipped target,
     *| or `require "mydb"` for your own file.
     *|
     *| A field that you set in the service overrides the same field of the target, except that `env` and `files` are
     *| merged.
     *|
     *| When a target runs as a service, harrow does not test its membership changes, leadership transfers,
     *| maintenance tasks or backups. Three other fields of the target apply with a restriction:
     *|
     *| - [`known`](hunts.md#known-causes) matches only failures that lie in this service, or that clients saw
     *|   through this service alone.
     *| - [`coverage`](hunts.md#coverage) applies if the hunt measures no other service, and your file has no
     *|   `coverage` at its top level. Otherwise, the hunt reports that it ignored the field.
     *| - `checksums` lets corrupted frames arrive only if all services except one-shot jobs declare it, or if your
     *|   file does so at its top level. Otherwise, harrow drops these frames and warns you.
     *|
     *| A target with several [kinds of nodes](target-file.md#kinds-of-nodes) becomes one service for each kind. For
     *| example, `k8s = { target = "kubernetes", count = 5 }` gives the service `k8s` with two API servers, and the
     *| service `k8s-etcd` with three nodes. `count` is the total for all kinds, and defaults to the smallest
     *| possible number.
     *|
     *| The kind that serves clients gets the name that you chose, and the fields `hostname`, `aliases`, `addresses`
     *| and `tests`. Other fields apply to all kinds. `after = "k8s"` waits for all kinds.
     *|
     *| Exactly one kind must serve clients, and the target cannot have `status`, `leader` or `leaders`. If your
     *| target does not fit, describe each kind as a separate service. */
    {"target", SCHEMA_ANY},
    /*| @field Service.settings table<string, SettingValue>
     *| Values for the settings of the service's `target`.
     *|
     *| `settings = { fsync = "off" }` configures the target. On the command line, prefix a setting with the name of
     *| its service, as in `--target shop.lua:db_fsync=off`. Write `_` for each `-` in the service's name: the
     *| service `my-db` has the setting `my_db_fsync`. If the name begins with a digit, put `_` before it. A hunt
     *| does not vary these settings, because it tests the application as you deploy it. */
    {"settings", SCHEMA_TABLE},
    /*| @field Service.count integer = 1
     *| The number of instances. Each instance is a node. */
    {"count", SCHEMA_INTEGER, .low = 1, .high = MEMBERS_MAX},
    /*| @field Service.after string|table<integer|string, string>
     *| The services that must be ready before this one first starts, such as `{ "db" }`. With `{ db = "started" }`,
     *| `db` only has to be running.
     *|
     *| `after` applies only to the first start. After a fault, a node restarts even if its dependencies are down. */
    {"after", SCHEMA_ANY},
    /*| @field Service.needs string|string[] = all services
     *| The services without which this one cannot serve. A fault on any other service then
     *| [excuses no outage](checks.md#targets-with-services). */
    {"needs", SCHEMA_ANY},
    /*| @field Service.suite boolean|Tests = false
     *| Makes the service's command [the test suite](applications.md#a-service-as-the-suite). Faults spare the service.
     *| A table has options, such as `timeout`.
     *|
     *| harrow keeps the service's node running with `sleep`, which its image must have, and executes the command
     *| there. Faults spare the node, and hit its links only with the option `clients`, which experiments use. To spare
     *| another service as well, give it `faults: false`. harrow enables the suite's Compose profile, if it has one. In
     *| place of `true`, you can give the options of `tests`, such as `{ timeout: 300 }`. */
    {"suite", SCHEMA_ANY},
    /*| @field Service.once boolean = false
     *| Makes the service a one-shot job, such as a migration. The job must exit with status 0 before its dependents
     *| start and the run begins. */
    {"once", SCHEMA_BOOLEAN, AT(once)},
    /*| @field Service.serves boolean
     *| Whether harrow's clients [send their requests](applications.md#the-workload) to this service.
     *|
     *| By default, clients use the services that no other service depends on.
     *|
     *| If clients use only one service, your file can omit `operations` and use those of the service. For example, a
     *| service with `target = "etcd"` already has operations that read and write keys. */
    {"serves", SCHEMA_BOOLEAN},
    /*| @field Service.faults boolean = true
     *| Whether hunts may aim faults at this service. */
    {"faults", SCHEMA_BOOLEAN, AT(has_faults)},
    /*| @field Service.stock boolean = false
     *| Says that the service runs a stock image, so that hunts do not measure its code coverage.
     *|
     *| In a Compose file, a service without `build` counts as a stock image. To measure its
     *| [code coverage](hunts.md#coverage), give it `x-harrow: { stock: false }`. */
    {"stock", SCHEMA_BOOLEAN, AT(is_stock)},
    /*| @field Service.cache_init boolean = false
     *| In simulated time, each run begins with [the disk of a first start](applications.md#a-cached-first-start),
     *| so that a database initializes only once.
     *|
     *| harrow starts the service once by itself, waits until it listens on all addresses, and stops it. Each
     *| simulated run then begins with a copy of that disk, as if you had run `docker compose up` for the second
     *| time. The result has a note, and the node's log lacks the first start.
     *|
     *| The disk is in [the cache](target-file.md#the-cache-of-prepared-disks), and is made again when the image, the
     *| command, the environment or a mounted file changes. If the program does not listen within 60 s, or does not
     *| stop with status 0, each run begins with an empty disk. So does each run in real time.
     *|
     *| For a Compose file, harrow sets this field on each database: a service with one node, without `depends_on`
     *| and `entrypoint`, whose image has `/docker-entrypoint-initdb.d`. To test your services while the database
     *| initializes, give it `x-harrow: { cache_init: false }`. */
    {"cache_init", SCHEMA_BOOLEAN, AT(service.caches_init)},
    /*| @field Service.stop_grace seconds
     *| How long a node may take to [shut down](applications.md#exits-and-restarts) after its stop signal.
     *|
     *| When a fault ends, harrow lets the node finish its shutdown for up to this time before it restarts the node.
     *| For a pod, the default is 30 s. */
    {"stop_grace", SCHEMA_SECONDS, AT(service.stop_grace_ns), .low = 0.001, .high = 3600},
    /*| @field Service.restart "no"|"on-failure"|"always"
     *| The restart policy, which tells harrow [whether an exit is a failure](applications.md#exits-and-restarts).
     *|
     *| If the field is not set, or is `"no"`, an exit makes the run invalid, unless
     *| [a fault explains it](checks.md#nodes-that-exit-by-themselves). harrow restarts the node after one second. If
     *| the node exits before the workload starts, the run ends with an error.
     *|
     *| With `"always"` or `"on-failure"`, a plain exit is allowed, even before the workload starts. So is a stop
     *| because of a network error. Any other panic, uncaught exception or fatal exit is still a failure, and so is a
     *| crash loop that continues after the faults. With `may_exit = false`, the policy allows no exit.
     *|
     *| With `"always"` or `"on-failure"`, restarts back off as under Docker. The delay begins at 0.1 s and doubles
     *| up to a minute, until the program has run for 10 s. While a node has to start or to recover within a limit,
     *| harrow shortens the delay, so that only the program decides the verdict. If a program exits eight times in
     *| the same way before the run begins, and waits for no other service, harrow reports a wrong set-up and keeps
     *| the logs.
     *|
     *| The container of a pod backs off as under Kubernetes: it restarts at once, and then after 10 s. The delay
     *| doubles up to 5 minutes, until the container has run for 10 minutes.
     *|
     *| A service that exits with status 0 may be a finished job, such as a migration. harrow therefore leaves it
     *| stopped if it has no `ready` field and its `restart` is `"no"` or `"on-failure"`. If the service exits with
     *| status 0 after a restart, harrow cannot tell a finished job from a server that gave up, and the verdict is
     *| unknown. To avoid this, set `once = true` on jobs and `ready` on servers. */
    {"restart", SCHEMA_CHOICE, AT(service.restart), .choices = restart_names},
    /*| @field Service.ready integer|HealthCheck|(fun(cluster: TargetCluster, node: Node): any, any)
     *| [How to tell that a node is ready](applications.md#readiness): a TCP port, a health check or a function. By
     *| default, a node is ready as soon as it runs. */
    {"ready", SCHEMA_ANY, .read = read_ready},
    /*| @field Service.leader LeaderCheck|(fun(cluster: TargetCluster): integer|nil)
     *| [How to find the leader](applications.md#leaders-among-services): a command that succeeds only there, or a
     *| function that returns its number within the service. */
    {"leader", SCHEMA_ANY, .read = read_leader},
    /*| @field Service.pod Pod
     *| Makes the nodes [behave like Kubernetes pods](kubernetes.md#pods). The service needs an `image`. */
    {"pod", SCHEMA_ANY, AT(service.pod), .read = pod_read},
    /*| @field Service.hostname string = the name of the node [target-files/service-names]
     *| The host name that the node's programs see. Other nodes can resolve it, too. */
    {"hostname", SCHEMA_STRING, AT(service.hostname)},
    /*| @field Service.from_zero boolean = false
     *| Names the nodes like the pods of a StatefulSet: `db-0`, `db-1` and so on, even if there is only one. */
    {"from_zero", SCHEMA_BOOLEAN, AT(from_zero)},
    /*| @field Service.namespace string = "default"
     *| The Kubernetes namespace of the nodes, for `routes` and for the selectors of experiments. */
    {"namespace", SCHEMA_STRING, AT(service.pod_namespace)},
    /*| @field Service.subdomain string
     *| The headless route under whose name each node has a name of its own, such as `db-0.SUBDOMAIN`. */
    {"subdomain", SCHEMA_STRING, AT(service.subdomain)},
    /*| @field Service.aliases string[]
     *| Additional names of the service, such as `"db.internal"`. If the service has several nodes,
     *| `db.internal-2` then names the second one. */
    {"aliases", WORDS(service.aliases)},
    /*| @field Service.addresses string[]
     *| Fixed IPv4 addresses outside 10.77.0.0/24, assigned to the service's nodes in round-robin order. A node can have
     *| up to four. A node's names resolve to its first address, which is also `node.address`. */
    {"addresses", WORDS(service.addresses)},
    /*| @field Service.hosts table<string, string>
     *| Names that only this service can resolve, such as `{ ["api.example"] = "172.20.0.9" }`. */
    {"hosts", SCHEMA_MAP, SCHEMA_ITEMS(struct service_table, service.hosts), .item = &text_item},
    /*| @field Service.publish string[]
     *| TCP ports that test commands reach at `localhost`. `"8080:80"` leads from there to port 80 of the first node.
     *|
     *| A published port exists only on the clients' host, where the [commands](applications.md#where-commands-run)
     *| at the top level of the file run. It is not open on your machine. */
    {"publish", WORDS(service.publish)},
    /*| @field Service.command Words = the image's command [target-files/service-fields]
     *| The program and its arguments. Without an image, the program runs in the node's data directory, but a word that
     *| begins with `./` or `../` is a path relative to the target file. */
    {"command", WORDS(words), .low = 1},
    {"args", WORDS(words)},
    /*| @field Service.env Texts
     *| Additional environment variables. */
    {"env", TEXTS},
    /*| @field Service.files Texts
     *| The contents of files to create, by their paths in the node's data directory. */
    {"files", TEXTS},
    /*| @field Service.labels table<string, string>
     *| Labels for the selectors of [experiments](../guides/experiments.md), such as `{ tier = "cache" }`. */
    {"labels", SCHEMA_MAP, SCHEMA_ITEMS(struct service_table, service.labels), .item = &text_item},
    {"directory", SCHEMA_STRING},
    /*| @field Service.user string|integer|boolean = the image's User, or root
     *| The user that runs the program: `USER` or `USER:GROUP`, each a name or a number. True means `nobody`. */
    {"user", SCHEMA_ANY},
    {"groups", WORDS(words)},
    {"mounts", SCHEMA_TABLE},
    {"stdin_open", SCHEMA_BOOLEAN},
    {"stop_signal", SCHEMA_TEXT},
};

static bool is_among(const char *name, const char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0) return true;
    return false;
}

/* The reader's context is the name of the service, or NULL for all of them. */
static void report_in_service(const struct schema_reader *r, const char *field, const char *text, bool fatal) {
    const char *name = r->context;
    struct schema_path all = {.name = "services"}, one = {&all, name};
    text = name ? lua_pushfstring(r->L, "service %s: %s", name, text) : lua_pushfstring(r->L, "services: %s", text);
    report_at(r->L, field_place(r, name ? &one : &all, field), text, fatal);
}

static struct schema_reader service_reader(lua_State *L, const char *name, struct arena *memory) {
    return (struct schema_reader){L, memory, report_in_service, .context = name, .name = "it"};
}

/* Reads the service_fields of the table on top of the stack. */
static struct service_table read_service_fields(struct schema_reader r) {
    struct service_table out = {.service.restart = RESTART_UNSTATED, .has_faults = true};
    struct schema_path key = {};
    r.path = &key;
    for (size_t i = 0; i < COUNT_OF(service_fields); i++, lua_pop(r.L, 1)) {
        key.name = r.name = r.field = service_fields[i].name;
        if (lua_getfield(r.L, -1, r.name) != LUA_TNIL) schema_read_value(&r, &service_fields[i], &out);
    }
    return out;
}

static void refuse_unknown_fields(const struct schema_reader *r) {
    const char *known[FIELDS_MAX];
    size_t count = 0;
    for (; count < COUNT_OF(service_fields); count++) known[count] = service_fields[count].name;
    for (const struct schema_field *row = target_fields; row->name; row++)
        if (!is_among(row->name, known, count) && !is_among(row->name, whole_file_fields, COUNT_OF(whole_file_fields)))
            known[count++] = row->name;

    for (lua_pushnil(r->L); lua_next(r->L, -2); lua_pop(r->L, 2)) {
        const char *field = luaL_tolstring(r->L, -2, nullptr);
        if (is_among(field, whole_file_fields, COUNT_OF(whole_file_fields)))
            schema_fail(r, field, "'%s' is about a whole cluster, so a service cannot have it", field);
        if (!is_among(field, known, count)) schema_report_unknown(r, field, known, count);
    }
}

/* core.check(name, service) raises an error unless the name and the types of the fields are right. */
static int check_service(lua_State *L) {
    struct schema_reader r = service_reader(L, lua_tostring(L, 1), &state_of(L)->scratch);
    if (!is_short_name(r.context)) schema_fail(&r, nullptr, "a name has " SHORT_NAME_RULE);
    if (!lua_istable(L, 2)) schema_fail(&r, nullptr, "write a table, such as { target = \"etcd\", count = 3 }");
    refuse_unknown_fields(&r);
    read_service_fields(r);
    return 0;
}

/* core.check_kinds(name, kinds) returns their least number of nodes and whether more will do, or raises an error. */
static int check_kinds(lua_State *L) {
    struct schema_reader r = service_reader(L, lua_tostring(L, 1), &state_of(L)->scratch);
    struct kinds kinds = {};
    r.name = r.field = "kinds";
    kinds_read(&r, &kinds);
    lua_pushinteger(L, services_size(&kinds.smallest));
    lua_pushboolean(L, kinds.growing != 0);
    return 2;
}

/* core.fail(name, text, field?, key?) raises an error at the line of the service, its field, or a key in that. */
static int fail_in_service(lua_State *L) {
    struct schema_reader r = service_reader(L, lua_tostring(L, 1), nullptr);
    struct schema_path field = {.name = lua_tostring(L, 3)};
    if (field.name) r.path = &field;
    schema_fail(&r, lua_tostring(L, 4), "%s", luaL_checkstring(L, 2));
}

/* Pushes the function of the embedded file targets/NAME.lua, if there is one. */
static bool push_embedded(lua_State *L, const char *name) {
    const char *chunk = lua_pushfstring(L, "=targets/%s.lua", name);
    const struct embedded_file *file = embedded_find(chunk + 1);
    if (file && luaL_loadbufferx(L, file->text, file->size, chunk, "t") != LUA_OK) lua_error(L);
    return file;
}

/* core.shipped(name, globals) returns the function of a shipped file, or nothing. */
static int compile_shipped(lua_State *L) {
    if (!push_embedded(L, luaL_checkstring(L, 1))) return 0;
    lua_pushvalue(L, 2);
    lua_setupvalue(L, -2, 1);
    return 1;
}

/* core.shared(index [, text]) gets or sets the result of a service's setup(), for all Lua states. */
static int access_shared(lua_State *L) {
    const struct third_party_service *s = third_party_service(state_of(L)->target, (size_t)lua_tointeger(L, 1) - 1);
    if (s && lua_isstring(L, 2) && !s->file->shared) s->file->shared = xstrdup(lua_tostring(L, 2));
    lua_pushstring(L, s ? s->file->shared : nullptr);
    return 1;
}

static void push_core(lua_State *L) {
    static const luaL_Reg functions[] = {{"check", check_service},
                                         {"check_kinds", check_kinds},
                                         {"fail", fail_in_service},
                                         {"shipped", compile_shipped},
                                         {"shared", access_shared},
                                         {"resolve_paths", resolve_paths_for_lua},
                                         {"with_inherited", inherit_keys_for_lua},
                                         {nullptr, nullptr}};
    luaL_newlib(L, functions);
    lua_pushinteger(L, MEMBERS_MAX);
    lua_setfield(L, -2, "nodes_max");

    lua_newtable(L);
    for (size_t i = 0; i < COUNT_OF(whole_file_fields); i++) {
        lua_pushstring(L, whole_file_fields[i]);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    lua_setfield(L, -2, "whole_file_fields");

    lua_newtable(L);
    for (size_t i = 0; i < COUNT_OF(service_fields); i++) {
        lua_pushboolean(L, true);
        lua_setfield(L, -2, service_fields[i].name);
    }
    lua_setfield(L, -2, "service_fields");
}

static void refuse_fields_of_nodes(lua_State *L, int file) {
    struct schema_reader r = result_reader(L, nullptr);
    for (const struct schema_field *row = target_fields; row->name; row++, lua_pop(L, 1)) {
        if (lua_getfield(L, file, row->name) == LUA_TNIL) continue;
        if (is_among(row->name, application_fields, COUNT_OF(application_fields))) continue;
        bool can_move = !is_among(row->name, whole_file_fields, COUNT_OF(whole_file_fields));
        schema_fail(&r, row->name, "a target with services cannot have '%s'%s", row->name,
                    can_move ? " at its top; move it into a service" : "");
    }
}

void services_open(lua_State *L) {
    int file = lua_gettop(L), core = file + 1;
    bool has_services = lua_getfield(L, file, "services") != LUA_TNIL;
    lua_pop(L, 1);
    if (!has_services) return;
    refuse_fields_of_nodes(L, file);

    push_core(L);
    push_embedded(L, "runtime/services/services");
    lua_pushvalue(L, file);
    lua_pushvalue(L, core);
    lua_call(L, 2, 1);
    lua_setfield(L, LUA_REGISTRYINDEX, LIST_KEY);

    push_embedded(L, "runtime/services/service_calls");
    lua_pushvalue(L, file);
    lua_pushvalue(L, core);
    lua_getfield(L, LUA_REGISTRYINDEX, LIST_KEY);
    lua_call(L, 3, 0);

    if (state_of(L)->target->service_number) {
        lua_getfield(L, LUA_REGISTRYINDEX, LIST_KEY);
        lua_rawgeti(L, -1, state_of(L)->target->service_number);
        lua_getfield(L, -1, "description");
        lua_replace(L, file);
    }
    lua_settop(L, file);
}

/* Returns a mask or a boolean from the table at `item`. */
static uint32_t number_at(lua_State *L, int item, const char *name) {
    lua_Integer value = lua_getfield(L, item, name) == LUA_TNUMBER ? lua_tointeger(L, -1) : lua_toboolean(L, -1);
    lua_pop(L, 1);
    return (uint32_t)value;
}

/* Adds the patterns of a service to those of the file, for only its nodes. Its moments get its name as a prefix. */
static void add_log_patterns(const struct schema_reader *r, const struct service *s, const struct log_patterns *own,
                             struct log_patterns *all) {
    for (const struct log_pattern *p = own->items; p < own->items + own->count; p++) {
        struct log_pattern *to = all->items, *end = to + all->count;
        while (to < end && (p->moment || to->kind != p->kind || strcmp(to->pattern, p->pattern) != 0)) to++;
        if (to == end) {
            if (all->count++ == LOG_PATTERNS_MAX)
                schema_fail(r, nullptr, "logs: together, the services have more than %u patterns", LOG_PATTERNS_MAX);
            *to = *p;
            to->exempt = UINT32_MAX;
        }
        to->exempt &= ~s->nodes;
        if (!p->moment) continue;
        const char *name = lua_pushfstring(r->L, "%s: %s", s->name, p->moment);
        to->moment = arena_copy(r->memory, name, strlen(name) + 1);
        lua_pop(r->L, 1);
    }
}

/* Likewise for its known causes. A known failure of one service must not hide the same failure of another. */
static void add_known_causes(const struct schema_reader *r, const struct service *s, const struct known_causes *own,
                             struct known_causes *all) {
    if (!own->count) return;
    struct known_cause *items = arena_alloc(r->memory, (all->count + own->count) * sizeof *items);
    for (size_t i = 0; i < all->count; i++) items[i] = all->items[i];
    for (size_t i = 0; i < own->count; i++, lua_pop(r->L, 1)) {
        const char *name = lua_pushfstring(r->L, "%s: %s", s->name, own->items[i].name);
        items[all->count++] =
            (struct known_cause){arena_copy(r->memory, name, strlen(name) + 1), own->items[i].text, s->nodes};
    }
    all->items = items;
}

/* Reads the item of services.lua's list that is on top of the stack. */
static void read_service(lua_State *L, struct third_party_target *t, uint32_t index) {
    int item = lua_gettop(L);
    lua_getfield(L, item, "name");
    struct schema_reader r = service_reader(L, lua_tostring(L, -1), &t->memory);
    lua_getfield(L, item, "given");
    struct service_table given = read_service_fields(r);

    struct third_party_target *own = arena_alloc(&t->memory, sizeof *own);
    *own = (struct third_party_target){.file_name = t->file_name,
                                       .folder = t->folder,
                                       .name = t->name,
                                       .text = t->text,
                                       .hash = t->hash,
                                       .logs = *third_party_log_patterns(nullptr),
                                       .start_limit_ns = t->start_limit_ns,
                                       .service_number = index + 1};
    lua_getfield(L, item, "description");
    target_fields_read(&r, own);

    struct service *s = &t->services.list[index];
    *s = (struct service){.nodes = number_at(L, item, "nodes"),
                          .needs = number_at(L, item, "needs"),
                          .unneeded = number_at(L, item, "unneeded"),
                          .serves = number_at(L, item, "serves"),
                          .once = given.once,
                          .spared = given.once || !given.has_faults,
                          .is_suite = number_at(L, item, "is_suite"),
                          .is_stock = given.is_stock,
                          .from_zero = given.from_zero,
                          .is_shipped = number_at(L, item, "shipped"),
                          .has_leader = third_party_has(own, TARGET_STATUS) || names_leaders(own),
                          .may_exit = third_party_has(own, TARGET_MAY_EXIT),
                          .restarts = number_at(L, item, "restarts")};
    strcpy(s->name, r.context);
    add_log_patterns(&r, s, &own->logs, &t->logs);
    add_known_causes(&r, s, &own->known, &t->known);

    if (given.service.pod.given && !given.service.stop_grace_ns) given.service.stop_grace_ns = POD_GRACE_NS;
    given.service.file = own;
    given.service.awaits = number_at(L, item, "awaits");
    given.service.has_ready = number_at(L, item, "has_ready");
    given.service.may_complete =
        given.once || (!given.service.has_ready &&
                       (given.service.restart == RESTART_NO || given.service.restart == RESTART_ON_FAILURE));
    t->service_details[index] = given.service;
}

/* With two nodes of `app`, no service can have the name app-1. */
static void refuse_equal_names(lua_State *L, const struct services *all) {
    for (const struct service *s = all->list; s < all->list + all->count; s++) {
        struct schema_reader r = service_reader(L, s->name, nullptr);
        for (uint32_t node = 0; service_of_node(all, node); node++)
            if (!(s->nodes >> node & 1) && strcmp(services_node_name(all, node).text, s->name) == 0)
                schema_fail(&r, nullptr, "a node of %s has this name, too; rename one",
                            service_of_node(all, node)->name);
    }
}

void services_read(lua_State *L, struct third_party_target *t) {
    int list = lua_gettop(L) + 1;
    if (lua_getfield(L, LUA_REGISTRYINDEX, LIST_KEY) == LUA_TTABLE) {
        t->logs.count = 0;
        for (; lua_rawgeti(L, list, t->services.count + 1) != LUA_TNIL; t->services.count++, lua_settop(L, list))
            read_service(L, t, t->services.count);
        refuse_equal_names(L, &t->services);
        for (uint32_t node = 0; node < services_size(&t->services); node++) {
            struct schema_reader r = service_reader(L, service_of_node(&t->services, node)->name, &t->memory);
            service_names_read(&r, t, node);
        }
    }
    lua_settop(L, list - 1);
}

const struct services *third_party_services(const struct third_party_target *t) {
    return &t->services;
}

const struct third_party_service *third_party_service(const struct third_party_target *t, size_t i) {
    return t && i < t->services.count ? &t->service_details[i] : nullptr;
}

const struct third_party_service *third_party_service_of(const struct third_party_target *t, uint32_t node) {
    const struct service *s = t ? service_of_node(&t->services, node) : nullptr;
    return s ? &t->service_details[s - t->services.list] : nullptr;
}

const struct third_party_target *file_of_node(const struct third_party_target *t, uint32_t node) {
    const struct third_party_service *s = third_party_service_of(t, node);
    return s ? s->file : t;
}

uint8_t peer_numbered(const struct services *all, uint32_t size, uint32_t node, lua_Integer number) {
    const struct service *s = service_of_node(all, node);
    uint32_t peers = s ? s->nodes : first_nodes(size);
    return number >= 1 && number <= __builtin_popcount(peers) ? (uint8_t)(__builtin_ctz(peers) + number - 1)
                                                              : NODE_NONE;
}

void services_push_item(lua_State *L, uint32_t node) {
    const struct services *all = &state_of(L)->target->services;
    if (state_of(L)->cluster) node = node_of_slot(host_names_slots(state_of(L)->cluster->names), node);
    lua_getfield(L, LUA_REGISTRYINDEX, LIST_KEY);
    lua_rawgeti(L, -1, service_of_node(all, node) - all->list + 1);
    lua_remove(L, -2);
}

void push_node_number(lua_State *L, int at) {
    if (!state_of(L)->target->services.count || lua_getfield(L, at, "number") == LUA_TNIL) lua_getfield(L, at, "id");
}
