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

/*| @type HttpAction [target-files/service-fields]
 *| A GET request to a pod's own address. It succeeds with a status from 200 to 399. Redirects to a path or to the same
 *| server are followed, and certificates are not verified.
 *| @option port integer = required -- the TCP port
 *| @option path string = "/" -- the path and query
 *| @option scheme "http"|"https" = "http" -- the protocol
 *| @option headers Texts -- request headers by name */
static const char *const schemes[] = {"http", "https", NULL};
static const struct schema_field http_fields[] = {
    {"port", SCHEMA_INTEGER, .low = 1, .high = UINT16_MAX, .required = true},
    {"path", SCHEMA_STRING},
    {"scheme", SCHEMA_CHOICE, .choices = schemes},
    {"headers", SCHEMA_MAP, SCHEMA_ITEMS(struct action_table, headers), .item = &text_item},
    {NULL},
};

/*| @type PodAction
 *| What a probe or `pre_stop` does. It has exactly one of these fields.
 *| @option command Words -- runs in the container, and succeeds with status 0
 *| @option http HttpAction -- sends a request
 *| @option tcp integer -- succeeds if this port accepts a connection
 *| @option sleep seconds -- only waits. A probe cannot have it
 *| @type Probe
 *| A startup, readiness or liveness probe of a pod. Network faults do not affect it, but pauses and slow disks do.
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
    {NULL},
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
    {NULL},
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

/*| @type Pod
 *| How the nodes of a service behave [as pods](kubernetes.md#pods).
 *| @option ordered boolean = false -- a pod is created only while all pods before it are ready, as in a StatefulSet
 *| @option startup Probe -- must succeed before the other probes run. If it fails, the container restarts
 *| @option readiness Probe -- decides whether the pod is ready. Without it, a pod is ready once it has started
 *| @option liveness Probe -- if it fails, the container restarts
 *| @option pre_stop PodAction -- runs before the stop signal, within the grace period. The container then has at least
 *|   2 s more */
static const struct schema_field pod_fields[] = {
    {"ordered", SCHEMA_BOOLEAN, SCHEMA_AT(struct pod_options, is_ordered)},
    {"startup", SCHEMA_ANY, SCHEMA_AT(struct pod_options, actions[POD_STARTUP]), .read = read_probe},
    {"readiness", SCHEMA_ANY, SCHEMA_AT(struct pod_options, actions[POD_READINESS]), .read = read_probe},
    {"liveness", SCHEMA_ANY, SCHEMA_AT(struct pod_options, actions[POD_LIVENESS]), .read = read_probe},
    {"pre_stop", SCHEMA_ANY, SCHEMA_AT(struct pod_options, actions[POD_PRE_STOP]), .read = read_hook},
    {NULL},
};

void pod_read(const struct schema_reader *r, void *options) {
    schema_read_value(r, &(struct schema_field){.type = SCHEMA_TABLE, .fields = pod_fields}, options);
    ((struct pod_options *)options)->given = true;
}

const struct pod_options *third_party_pod(const struct third_party_target *t, uint32_t node) {
    const struct third_party_service *s = third_party_service_of(t, node);
    return s && s->pod.given ? &s->pod : NULL;
}

bool third_party_has_pods(const struct third_party_target *t) {
    for (size_t i = 0; third_party_service(t, i); i++)
        if (third_party_service(t, i)->pod.given) return true;
    return false;
}

int pod_action_call(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    state_of(L)->trusts_any_server = true; /* its slot runs nothing else */
    services_push_item(L, w->call.node);
    lua_getfield(L, -1, "run_pod_action");
    lua_pushstring(L, w->call.f);
    state_push_node(L, w->call.node);
    lua_call(L, 2, 1);
    if (lua_isnil(L, -1))
        w->status = THIRD_PARTY_OK;
    else
        work_fail(w, THIRD_PARTY_FAIL, message_on_top(L).text);
    return 0;
}
