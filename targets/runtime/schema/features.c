/* What a target file declares that it can do: its fields `lacks`, `steps` and `sizes`. */
#include "targets/runtime/internal.h"

#include "base/cluster/service_sets.h"
#include "base/cluster/steps.h"

/*| @type OptionalFeature = ProtocolFeature|"restarts"|"syncs"|"strings"|"early_faults" [target-files/target-basics]
 *| A feature that a target file can list in `lacks`.
 *| @type ProtocolFeature = "compare"|"range"|"revision"|"grant"|"lock"|"failover"
 *| An optional feature that clients can see. */
static const char *const optional_features[] = {"compare",  "range",    "revision", "grant",   "lock",
                                                "failover", "restarts", "syncs",    "strings", "early_faults"};

#define HISTORY_STEPS (STEP_BIT(CHANGES) | STEP_BIT(PAST) | STEP_BIT(COMPACT))
#define LEASE_STEPS (STEP_BIT(GRANT) | STEP_BIT(KEEPALIVE) | STEP_BIT(REVOKE) | STEP_BIT(ATTACH))
#define LOCK_STEPS (STEP_BIT(LOCK) | STEP_BIT(UNLOCK))

/* The optional features that stand for steps of `txn`. */
static const struct step_feature {
    const char *name;
    uint32_t needed;   /* a target with these steps has the feature */
    uint32_t excluded; /* by naming it in `lacks` */
} step_features[] = {
    {"compare", STEP_BIT(COMPARE), STEP_BIT(COMPARE) | STEP_BIT(ELSE)},
    {"range", STEP_BIT(RANGE), STEP_BIT(RANGE) | HISTORY_STEPS},
    {"revision", STEP_BIT(REVISION) | STEP_BIT(RANGE), STEP_BIT(REVISION) | HISTORY_STEPS},
    {"grant", STEP_BIT(GRANT), LEASE_STEPS | LOCK_STEPS},
    {"lock", STEP_BIT(LOCK), LOCK_STEPS},
    {},
};

bool third_party_is_assumed(const char *feature) {
    return !strcmp(feature, "failover") || !strcmp(feature, "restarts") || !strcmp(feature, "syncs") ||
           !strcmp(feature, "strings");
}

/* Returns the feature's bit for `lacks`, or 0 if a file cannot list it there. */
static uint32_t feature_bit(const char *name) {
    for (uint32_t i = 0; i < sizeof optional_features / sizeof *optional_features; i++)
        if (strcmp(optional_features[i], name) == 0) return 1u << i;
    return 0;
}

void lacks_read(const struct schema_reader *r, void *mask) {
    for (lua_pushnil(r->L); lua_next(r->L, -2); lua_pop(r->L, 2)) {
        const char *name = luaL_tolstring(r->L, -1, nullptr);
        if (!feature_bit(name))
            schema_fail(
                r, r->field,
                "'lacks' can list compare, range, revision, grant, lock, failover, restarts, syncs, strings and "
                "early_faults, but not '%s'%s",
                name,
                did_you_mean(r->L, name, optional_features, sizeof optional_features / sizeof *optional_features));
        *(uint32_t *)mask |= feature_bit(name);
    }
}

void steps_read(const struct schema_reader *r, void *mask) {
    for (lua_pushnil(r->L); lua_next(r->L, -2); lua_pop(r->L, 2)) {
        const char *name = luaL_tolstring(r->L, -1, nullptr);
        if (!step_named(name))
            schema_fail(r, r->field, "'steps' must list steps of a transaction, such as read and write, but not '%s'%s",
                        name, did_you_mean(r->L, name, step_names, TXN_STEPS));
        *(uint32_t *)mask |= steps_with_short_names(step_named(name));
    }
    if (!*(uint32_t *)mask) schema_fail(r, r->field, "'steps' is empty; list them, as in { \"read\", \"write\" }");
}

uint32_t third_party_steps(const struct third_party_target *t, bool *is_declared) {
    uint32_t steps = t->steps ? t->steps : ALL_STEPS;
    for (const struct step_feature *f = step_features; f->name; f++)
        if (t->lacks & feature_bit(f->name)) steps &= ~f->excluded;
    *is_declared = t->steps != 0;
    return third_party_has_operation(t, "txn") ? steps : 0;
}

uint32_t third_party_steps_of_feature(const struct third_party_target *t, const char *feature) {
    if (!t || third_party_has_operation(t, feature)) return 0;
    for (const struct step_feature *f = step_features; f->name; f++)
        if (strcmp(f->name, feature) == 0) return f->needed;
    return 0;
}

void sizes_read(const struct schema_reader *r, void *mask) {
    for (lua_pushnil(r->L); lua_next(r->L, -2); lua_pop(r->L, 1)) {
        lua_Integer size = lua_isinteger(r->L, -2) && lua_type(r->L, -1) == LUA_TNUMBER ? lua_tointeger(r->L, -1) : 0;
        if (size < 1 || size > (lua_Integer)MEMBERS_MAX)
            schema_fail(r, r->field, "'sizes' must list numbers of nodes from 1 to %u, as in { 3, 5 }", MEMBERS_MAX);
        *(uint32_t *)mask |= 1u << size;
    }
    if (!*(uint32_t *)mask) schema_fail(r, r->field, "'sizes' is empty; list the numbers of nodes, as in { 3, 5 }");
}

bool third_party_supports(const struct third_party_target *t, const char *feature) {
    if (t->lacks & feature_bit(feature)) return false;
    if (third_party_is_assumed(feature)) return true;
    if (strcmp(feature, "early_faults") == 0) return !third_party_has(t, TARGET_SETUP) && !t->services.count;
    if (strcmp(feature, "tests") == 0) return third_party_prefers_tests(t);
    if (strcmp(feature, "learners") == 0 && third_party_has(t, TARGET_PROMOTE_MEMBER)) return true;
    if (strcmp(feature, "order") == 0) return third_party_has_operation(t, "txn");
    return third_party_has_operation(t, feature) || is_function_or_true(t, feature);
}

uint32_t third_party_sizes(const struct third_party_target *t) {
    return t ? t->sizes : 0;
}

int third_party_check_size(const struct third_party_target *t, uint32_t founders, struct error *e) {
    if (!third_party_sizes(t) || t->sizes >> founders & 1) return 0;
    char list[64] = "";
    uint32_t rest = t->sizes, nearest = 0;
    EACH_PLACE(size, t->sizes) {
        rest &= ~(1u << size);
        string_append(list, sizeof list, "%s%u", !*list ? "" : rest ? ", " : " or ", size);
        if (!nearest || size < founders) nearest = size;
    }
    return error_set(e, "a cluster of %s can have %s node%s, not %u; try --set nodes=%u", t->name, list,
                     t->sizes == 1u << 1 ? "" : "s", founders, nearest);
}
