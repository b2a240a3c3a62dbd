/* The constructors of the checks in harness/run/judge/service, such as new_leader { within = 2 }. */
#include "harness/script/loader/loader.h"

static const struct {
    const char *name, *example;
} service_checks[SERVICE_KINDS] = {
    [SERVICE_NEW_LEADER] = {"new_leader", "new_leader { within = SECONDS }"},
    [SERVICE_STABLE_LEADER] = {"stable_leader", "stable_leader { elections = NUMBER }"},
    [SERVICE_MAJORITY_SERVES] = {"majority_serves", "majority_serves { within = SECONDS }"},
    [SERVICE_MINORITY_REFUSES] = {"minority_refuses", "minority_refuses {}"},
    [SERVICE_LAG] = {"lag", "lag { entries = NUMBER }"},
    [SERVICE_CATCHES_UP] = {"catches_up", "catches_up { within = SECONDS }"},
    [SERVICE_LATENCY] = {"latency", "latency { p99 = SECONDS }"},
    [SERVICE_THROUGHPUT] = {"throughput", "throughput { at_least = OPERATIONS_PER_SECOND }"},
    [SERVICE_SUCCESS] = {"success", "success { at_least = 0.99 }"},
    [SERVICE_MESSAGES] = {"messages", "messages { per_op = NUMBER }"},
};

const char *service_name(enum service_kind kind) {
    return service_checks[kind].name;
}

static bool read_when_option(struct fields *f, struct service_check *check) {
    static const char *const names[WHEN_COUNT] = {"always", "before", "during", "after"};
    size_t when = WHEN_ALWAYS;
    bool given = fields_choice(f, "when", names, WHEN_COUNT, &when);
    check->when = (enum service_when)when;
    return given;
}

/* Creates a service check from its table of options. Upvalue 1 is the enum service_kind. */
static int new_service_check(lua_State *L) {
    struct service_check check = {.kind = (enum service_kind)lua_tointeger(L, lua_upvalueindex(1))};
    const char *name = service_name(check.kind);
    struct fields f = fields_of_argument(L, name, service_checks[check.kind].example);
    bool has_limit = true, has_when = true;
    switch (check.kind) {
    case SERVICE_STABLE_LEADER:
        fields_count(&f, "elections", 0, INT32_MAX, &check.most);
        fields_count(&f, "per_fault", 0, INT32_MAX, &check.per_fault);
        break;
    case SERVICE_LAG: has_limit = fields_count(&f, "entries", 0, INT32_MAX, &check.most); break;
    case SERVICE_LATENCY:
        has_limit = fields_seconds(&f, "p99", 0.000001, SECONDS_MAX, &check.limit_ns);
        has_when = read_when_option(&f, &check);
        break;
    case SERVICE_THROUGHPUT:
        has_limit = fields_number(&f, "at_least", 0.001, 1e9, &check.least);
        read_when_option(&f, &check);
        break;
    case SERVICE_SUCCESS:
        check.least = 1;
        fields_number(&f, "at_least", 0, 1, &check.least);
        read_when_option(&f, &check);
        break;
    case SERVICE_MESSAGES: has_limit = fields_number(&f, "per_op", 0, 1e9, &check.per_op); break;
    case SERVICE_MINORITY_REFUSES: break;
    default: fields_seconds(&f, "within", 0.000001, SECONDS_MAX, &check.limit_ns);
    }
    fields_boolean(&f, "optional", &check.optional);
    if (!has_limit) script_fail(L, "%s: the limit is missing; write %s", name, service_checks[check.kind].example);
    fields_end(&f);
    struct scenario_check *c = checks_push_new(L, has_when || check.optional ? CHECK_SERVICE : CHECK_LATENCY, name);
    c->service = check;
    c->within_ns = check.limit_ns;
    return 1;
}

void service_checks_open(lua_State *L) {
    for (enum service_kind kind = 0; kind < SERVICE_KINDS; kind++) {
        lua_pushinteger(L, kind);
        lua_pushcclosure(L, new_service_check, 1);
        lua_setfield(L, -2, service_name(kind));
    }
}
