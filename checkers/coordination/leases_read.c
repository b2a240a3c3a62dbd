/* Parses the operations on a lease, for leases.c and kept_alive.c. */
#include "checkers/coordination/leases_internal.h"

const char *const lease_functions[] = {"grant", "keepalive", "revoke", "read", NULL};

/* A keepalive counts as declined if it returns `false` or a TTL of at most 0, which means that the lease has ended. */
bool lease_declined(const struct key_check *k, uint32_t op) {
    struct value v = k->h->result[op];
    uint8_t role = lease_role_of(k, op);
    int64_t ttl_ms;
    if (k->h->status[op] != OP_OK || role == LEASE_READ) return k->h->status[op] == OP_FAIL;
    if (role == LEASE_KEEPALIVE && history_integer(k->h, v, &ttl_ms)) return ttl_ms <= 0;
    return history_value_is(k->h, v, "false");
}

bool lease_succeeded(const struct key_check *k, uint32_t op) {
    return k->h->status[op] == OP_OK && !lease_declined(k, op);
}

/* Without a TTL in its result, a grant has the one that it asked for, and a keepalive has that of the grant. Returns -1
 * if there is none. */
int64_t lease_ttl_ms(const struct history *h, uint32_t op, uint32_t grant) {
    struct value v = h->result[op];
    int64_t ttl_ms = duration_ms(h, is_pair(v) ? h->pool[v.first] : v);
    if (ttl_ms >= 0 || v.kind == VALUE_LIST) return ttl_ms;
    return op == grant ? duration_ms(h, h->argument[op]) : lease_ttl_ms(h, grant, grant);
}

/* Returns a negative number if the result is malformed. */
int64_t lease_keys_found(const struct history *h, uint32_t read) {
    struct value v = h->result[read];
    int64_t keys;
    if (history_integer(h, v, &keys)) return keys;
    return history_value_is(h, v, "true") ? 1 : history_value_is(h, v, "false") ? 0 : -1;
}

/* Returns why the result is malformed, or NULL. */
static const char *result_error(const struct key_check *k, uint32_t op) {
    const struct history *h = k->h;
    struct value v = h->result[op];
    int64_t keys;
    if (!lease_succeeded(k, op)) return NULL;
    switch (lease_role_of(k, op)) {
    case LEASE_GRANT: {
        bool fits = lease_ttl_ms(h, op, op) >= 0 &&
                    (v.kind != VALUE_LIST || (history_integer(h, h->pool[v.first + 1], &keys) && keys > 0));
        return fits ? NULL : "is a grant that did not return the TTL in ms, or [TTL in ms, number of keys]";
    }
    case LEASE_KEEPALIVE:
        if (duration_ms(h, v) >= 0 || v.kind == VALUE_NIL || history_value_is(h, v, "true")) return NULL;
        return "is a keepalive that did not return the TTL in ms, true or false";
    case LEASE_READ:
        return lease_keys_found(h, op) >= 0 ? NULL : "is a read that did not return the number of keys, true or false";
    default: return NULL;
    }
}

uint32_t lease_find_grant(struct key_check *k, const uint32_t *ops, uint32_t count) {
    const char *why = NULL;
    uint32_t at = NONE, grant = NONE;
    for (uint32_t i = 0; i < count && !why; i++) {
        at = ops[i];
        why = result_error(k, at);
        if (lease_role_of(k, at) != LEASE_GRANT || lease_declined(k, at)) continue;
        if (grant != NONE) why = "is a second grant for its key, but each key must identify a single lease";
        grant = at;
    }
    if (why) unknown_note(&k->unknown, k->h, k->h->key[at], "operation %u %s", at, why);
    return !why && grant != NONE && lease_succeeded(k, grant) ? grant : NONE;
}
