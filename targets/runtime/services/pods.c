/* The field `pod` of a service. This file reads it, and pods.lua executes its actions. The cluster decides when. */
#include "targets/runtime/internal.h"

#include <math.h>

const char *const pod_action_names[POD_ACTIONS] = {"startup", "readiness", "liveness", "pre_stop"};

struct action_table {
    struct pod_probe probe;
    char **words; /* these two are only checked */
    struct third_party_text *headers;
};

#define AT(member) SCHEMA_AT(struct action_table, probe.member)
#define DAY_S 86400
#define JOB_RETRIES 6 /* the default of backoffLimit */

/*| @type HttpAction [target-files/service-fields]
 *| A GET request to a pod's own address. It succeeds with a status from 200 to 399. Redirects to a path or to the same
 *| server are followed, and certificates are not verified.
 *| @option port integer = required -- the TCP port
 *| @option path string = "/" -- the path and query
 *| @option scheme "http"|"https" = "http" -- the protocol
 *| @option headers Texts -- request headers by name */
static const char *const schemes[] = {"http", "https", nullptr};
static const struct schema_field http_fields[] = {
    {"port", SCHEMA_INTEGER, .low = 1, .high = UINT16_MAX, .required = true},
    {"path", SCHEMA_STRING},
    {"scheme", SCHEMA_CHOICE, .choices = schemes},
    {"headers", SCHEMA_MAP, SCHEMA_ITEMS(struct action_table, headers), .item = &text_item},
    {},
};

/*| @type PodAction
 *| What a probe or `pre_stop` does. It has exactly one of these fields.
 *| @option command Words -- runs in the container, and succeeds with status 0
 *| @option http HttpAction -- sends a request
 *| @option tcp integer -- succeeds if this port accepts a connection
 *| @option sleep seconds -- only waits. A probe cannot have it
 *| @type Probe
 *| A startup, readiness or liveness probe of a pod. Of network faults, only those with the option `probes` affect it.
 *|
 *| The first startup or liveness probe comes after `delay` or `interval`, whichever is longer. The first readiness
 *| probe comes after `delay`, but not in the first second unless `interval` is shorter.
 *|
 *| harrow extends the [time limits](target-file.md#time-limits) by the time that the probes may need. In real time, a
 *| probe that fails while the machine is overloaded has its effects, but makes failed checks of liveness unknown.
 *| @options PodAction
 *| @option delay seconds = 0 -- the least time from the start of the container to the first probe
 *| @option interval seconds = 10 -- the time from one probe to the next
 *| @option timeout seconds = 1 -- a probe that takes longer has failed
 *| @option successes integer = 1 -- how many successes in a row count
 *| @option failures integer = 3 -- how many failures in a row count
 *| @option grace seconds = the service's stop_grace -- how long the container may take to stop after this probe */
#define COMMAND SCHEMA_ITEMS(struct action_table, words), .item = &word_item, .low = 1, .high = INFINITY
static const struct schema_field hook_fields[] = {
    {"command", SCHEMA_LIST, COMMAND},
    {"http", SCHEMA_TABLE, .fields = http_fields},
    {"tcp", SCHEMA_INTEGER, .low = 1, .high = UINT16_MAX},
    {"sleep", SCHEMA_SECONDS, .high = DAY_S},
    {},
};
static const struct schema_field probe_fields[] = {
    {"command", SCHEMA_LIST, COMMAND},
    {"http", SCHEMA_TABLE, .fields = http_fields},
    {"tcp", SCHEMA_INTEGER, .low = 1, .high = UINT16_MAX},
    {"delay", SCHEMA_SECONDS, AT(delay_ns), .high = DAY_S},
    {"interval", SCHEMA_SECONDS, AT(interval_ns), .low = 0.01, .high = DAY_S},
    {"timeout", SCHEMA_SECONDS, AT(timeout_ns), .low = 0.001, .high = DAY_S},
    {"successes", SCHEMA_INTEGER, AT(successes), .low = 1, .high = INT32_MAX},
    {"failures", SCHEMA_INTEGER, AT(failures), .low = 1, .high = INT32_MAX},
    {"grace", SCHEMA_SECONDS, AT(grace_ns), .low = 0.001, .high = 3600},
    {},
};

static void read_action(const struct schema_reader *r, const struct schema_field *fields, struct pod_probe *out) {
    static const char *const kinds[] = {"command", "http", "tcp", "sleep"};
    /* pods.lua has these defaults, too. */
    struct action_table table = {
        {true, .interval_ns = 10 * NS_PER_S, .timeout_ns = NS_PER_S, .successes = 1, .failures = 3}};
    schema_read_value(r, &(struct schema_field){.type = SCHEMA_TABLE, .fields = fields}, &table);
    *out = table.probe;

    size_t count = 0;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++, lua_pop(r->L, 1))
        count += lua_getfield(r->L, -1, kinds[i]) != LUA_TNIL;
    if (count != 1)
        schema_fail(r, r->field, "%s needs exactly one of command, http%s", r->name,
                    fields == hook_fields ? ", tcp and sleep" : " and tcp");
}

static void read_probe(const struct schema_reader *r, void *probe) {
    read_action(r, probe_fields, probe);
}

static void read_hook(const struct schema_reader *r, void *hook) {
    read_action(r, hook_fields, hook);
}

static void read_name(const struct schema_reader *r, void *name) {
    if (!is_short_name(*(const char **)name)) schema_fail(r, r->field, "%s must have " SHORT_NAME_RULE, r->name);
}

/*| @type ContainerLife
 *| The probes and the hook of one container.
 *| @option startup Probe -- must succeed before the other probes run. If it fails, the container restarts
 *| @option readiness Probe -- decides whether the container is ready. Without it, it is ready once it has started
 *| @option liveness Probe -- if it fails, the container restarts
 *| @option pre_stop PodAction -- runs before the stop signal, within the grace period. The container then has at least
 *|   2 s more
 *| @type Sidecar
 *| A further container of a pod. The function `node` returns its program in `sidecars`, and its log is `NAME.log`.
 *| @option name string = required -- its name in faults and results
 *| @option after_init integer -- makes it an init container that keeps running. It starts after this many ordinary
 *|   ones, and the next waits until it has started. It stops after the containers that have started later
 *| @options ContainerLife */
#define LIFE_FIELDS(type, actions)                                                                                     \
    {"startup", SCHEMA_ANY, SCHEMA_AT(type, actions[POD_STARTUP]), .read = read_probe},                                \
        {"readiness", SCHEMA_ANY, SCHEMA_AT(type, actions[POD_READINESS]), .read = read_probe},                        \
        {"liveness", SCHEMA_ANY, SCHEMA_AT(type, actions[POD_LIVENESS]), .read = read_probe}, {                        \
        "pre_stop", SCHEMA_ANY, SCHEMA_AT(type, actions[POD_PRE_STOP]), .read = read_hook                              \
    }
static const struct schema_field sidecar_fields[] = {
    {"name", SCHEMA_STRING, SCHEMA_AT(struct pod_container, name), .required = true, .read = read_name},
    {"after_init", SCHEMA_INTEGER, SCHEMA_AT(struct pod_container, after_init), .high = INT32_MAX},
    LIFE_FIELDS(struct pod_container, actions),
    {},
};

static void read_sidecar(const struct schema_reader *r, void *container) {
    ((struct pod_container *)container)->is_init = lua_getfield(r->L, -1, "after_init") != LUA_TNIL;
}

static const struct schema_field sidecar_item = {.type = SCHEMA_TABLE, .fields = sidecar_fields, .read = read_sidecar};

/*| @type Pod
 *| How the nodes of a service behave [as pods](kubernetes.md#pods). The probes are those of the first container.
 *| @option owner "stateful-set"|"replica-set"|"daemon-set"|"job"|"none" = "stateful-set" -- the controller that
 *|   replaces a pod. With "replica-set", the new pod starts beside the old one, on the same volumes. With
 *|   "daemon-set", it has a new name too, but waits until the old one is gone
 *| @option ordered boolean = false -- a pod is created only while all pods before it are ready, as in a StatefulSet
 *| @option retries integer = 6 -- how often a job may fail. Unless it has a `restart` policy, each try is a new pod
 *| @option share_processes boolean = false -- the containers see and can signal each other's processes, and no command
 *|   is [process 1](kubernetes.md#process-1)
 *| @option name string -- the name of the first container, for faults with `program`
 *| @option sidecars Sidecar[] -- up to 8 further containers
 *| @options ContainerLife */
static const char *const owners[] = {[OWNER_STATEFUL_SET] = "stateful-set",
                                     [OWNER_REPLICA_SET] = "replica-set",
                                     [OWNER_DAEMON_SET] = "daemon-set",
                                     [OWNER_JOB] = "job",
                                     [OWNER_NONE] = "none",
                                     nullptr};
static const struct schema_field pod_fields[] = {
    {"owner", SCHEMA_CHOICE, SCHEMA_AT(struct pod_options, owner), .choices = owners},
    {"ordered", SCHEMA_BOOLEAN, SCHEMA_AT(struct pod_options, is_ordered)},
    {"share_processes", SCHEMA_BOOLEAN, SCHEMA_AT(struct pod_options, shares_pids)},
    {"retries", SCHEMA_INTEGER, SCHEMA_AT(struct pod_options, retries), .high = INT32_MAX},
    {"name", SCHEMA_STRING, SCHEMA_AT(struct pod_options, first.name), .read = read_name},
    {"sidecars", SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct pod_options, sidecars), .item = &sidecar_item,
     .high = THIRD_PARTY_PROGRAMS_MAX},
    LIFE_FIELDS(struct pod_options, first.actions),
    {},
};

void pod_read(const struct schema_reader *r, void *options) {
    struct pod_options *pod = options;
    *pod = (struct pod_options){.given = true, .retries = JOB_RETRIES};
    schema_read_value(r, &(struct schema_field){.type = SCHEMA_TABLE, .fields = pod_fields}, pod);
    for (uint32_t i = 1; i <= pod->sidecars_count; i++)
        for (uint32_t other = pod->first.name ? 0 : 1; other < i; other++)
            if (strcmp(pod_container(pod, other)->name, pod_container(pod, i)->name) == 0)
                schema_fail(r, r->field, "two containers have the name '%s'", pod_container(pod, i)->name);
}

const struct pod_options *third_party_pod(const struct third_party_target *t, uint32_t node) {
    const struct third_party_service *s = third_party_service_of(t, node);
    return s && s->pod.given ? &s->pod : nullptr;
}

uint32_t third_party_containers_max(const struct third_party_target *t) {
    uint32_t most = 0;
    for (size_t i = 0; third_party_service(t, i); i++) {
        const struct pod_options *pod = &third_party_service(t, i)->pod;
        if (pod->given && pod->sidecars_count >= most) most = (uint32_t)pod->sidecars_count + 1;
    }
    return most;
}

uint32_t third_party_replaced_at_once(const struct third_party_target *t) {
    uint32_t nodes = 0;
    for (size_t i = 0; third_party_service(t, i); i++)
        if (third_party_service(t, i)->pod.owner == OWNER_REPLICA_SET) nodes |= t->services.list[i].nodes;
    return nodes;
}

bool third_party_has_pods(const struct third_party_target *t) {
    return third_party_containers_max(t) > 0;
}

int pod_action_call(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    state_of(L)->trusts_any_server = true; /* its slot runs nothing else */
    services_push_item(L, w->call.node);
    lua_getfield(L, -1, "run_pod_action");
    lua_pushstring(L, w->call.f);
    state_push_node(L, w->call.node);
    lua_pushinteger(L, w->call.program);
    lua_call(L, 3, 1);
    if (lua_isnil(L, -1))
        w->status = THIRD_PARTY_OK;
    else
        work_fail(w, THIRD_PARTY_FAIL, message_on_top(L).text);
    return 0;
}
