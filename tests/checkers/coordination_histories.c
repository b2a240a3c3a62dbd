/* Oracles of locks, leases and tasks. Slow and plain on purpose. */
#include "tests/checkers/coordination_histories.h"

#include <stdlib.h>

#include "tests/checkers/check_histories.h"

#define OPS_MAX 16u
#define CLIENTS 4u /* that results may name; lock_random leaves out the last */

/* Locks: all orders. */

struct lock_state {
    uint32_t held[OPS_MAX]; /* by owner */
    int64_t token, accepted;
    bool has_token; /* the holder got `token` */
};

struct orders {
    const struct history *h;
    enum lock_rule rule;
    uint32_t ops[OPS_MAX], owner[OPS_MAX], before[OPS_MAX]; /* before: those that ended before it began */
    uint32_t count, must, permits;
};

static uint32_t amount_of(const struct orders *o, uint32_t i) {
    struct value v = o->h->argument[o->ops[i]];
    return o->rule == RULE_SEMAPHORE && v.kind == VALUE_INT ? (uint32_t)v.integer : 1;
}

static bool try_acquire(const struct orders *o, uint32_t i, uint32_t owner, struct lock_state *s) {
    bool fenced = o->rule >= RULE_FENCED, reentrant = o->rule == RULE_REENTRANT || o->rule == RULE_REENTRANT_FENCED;
    bool known = o->h->status[o->ops[i]] == OP_OK;
    struct value result = o->h->result[o->ops[i]];
    int64_t token = result.kind == VALUE_LIST ? o->h->pool[result.first + 1].integer : result.integer;
    uint32_t own = s->held[owner], all = 0;
    for (uint32_t k = 0; k < OPS_MAX; k++) all += s->held[k];
    if (o->rule != RULE_FENCING) {
        if ((reentrant && all != own) || all + amount_of(o, i) > o->permits) return false;
        s->held[owner] += amount_of(o, i);
    }
    if (fenced && known) {
        if (reentrant && s->has_token ? token < s->token : token <= s->token) return false;
        s->has_token = true;
        s->token = token;
    }
    return true;
}

static bool try_lock_op(const struct orders *o, uint32_t i, uint32_t owner, struct lock_state *s) {
    const char *f = history_function_name(o->h, o->h->f[o->ops[i]]);
    if (*f == 'a') return try_acquire(o, i, owner, s);
    if (*f == 'u') {
        int64_t token = o->h->argument[o->ops[i]].integer;
        if (token < s->accepted) return false;
        s->accepted = token;
        return true;
    }
    if (o->rule == RULE_FENCING) return true;
    if (s->held[owner] < amount_of(o, i)) return false;
    s->held[owner] -= amount_of(o, i);
    s->has_token &= s->held[owner] > 0;
    return true;
}

static bool try_lock_orders(const struct orders *o, uint32_t placed, const struct lock_state *s) {
    if ((placed & o->must) == o->must) return true;
    for (uint32_t i = 0; i < o->count; i++) {
        if (placed >> i & 1 || o->before[i] & ~placed) continue;
        bool anybody = o->owner[i] == UINT32_MAX;
        for (uint32_t k = 0; k < (anybody ? CLIENTS : 1); k++) {
            struct lock_state next = *s;
            if (try_lock_op(o, i, anybody ? k : o->owner[i], &next) && try_lock_orders(o, placed | 1u << i, &next))
                return true;
        }
    }
    return false;
}

/* Replaces the owners by clients if results name them. */
static void name_owners(struct orders *o) {
    const struct history *h = o->h;
    bool named = false;
    for (uint32_t op = 0; op < h->count; op++) named |= h->result[op].kind == VALUE_LIST;
    for (uint32_t i = 0; i < o->count && named; i++) {
        o->owner[i] = UINT32_MAX;
        for (uint32_t op = 0; op < h->count; op++)
            if (h->process[op] == h->process[o->ops[i]] && h->result[op].kind == VALUE_LIST)
                o->owner[i] = (uint32_t)h->pool[h->result[op].first].integer;
    }
}

static bool lock_holds(const struct history *h, enum lock_rule rule, uint32_t permits, uint32_t key) {
    struct orders o = {.h = h, .rule = rule, .permits = permits};
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->key[op] != key || h->status[op] == OP_FAIL) continue;
        assert(o.count < OPS_MAX);
        o.owner[o.count] = o.count;
        for (uint32_t i = 0; i < o.count; i++) {
            if (h->process[o.ops[i]] == h->process[op]) o.owner[o.count] = o.owner[i];
            if (h->status[o.ops[i]] == OP_OK && h->complete_ns[o.ops[i]] < h->invoke_ns[op])
                o.before[o.count] |= 1u << i;
        }
        if (h->status[op] == OP_OK) o.must |= 1u << o.count;
        o.ops[o.count++] = op;
    }
    name_owners(&o);
    return try_lock_orders(&o, 0, &(struct lock_state){.token = INT64_MIN, .accepted = INT64_MIN});
}

bool oracle_lock(const struct history *h, enum lock_rule rule, uint32_t permits) {
    for (uint32_t op = 0; op < h->count; op++)
        if (!lock_holds(h, rule, permits, h->key[op])) return false;
    return true;
}

struct history *lock_random(struct prng *p, bool named, uint32_t amount_max) {
    struct history *h = history_new();
    uint32_t process[CLIENTS] = {0, 1, 2, 3};
    uint64_t free_ns[CLIENTS] = {};
    int64_t token = 10;
    for (uint64_t i = 0, count = 3 + prng_below(p, 7); i < count; i++) {
        uint32_t client = (uint32_t)prng_below(p, CLIENTS - 1);
        uint64_t now_ns = 100 * (i + 1), end_ns = now_ns + (prng_below(p, 3) ? 0u : 200u) + 1 + i;
        bool acquires = i == 0 || prng_below(p, 2), known = prng_below(p, 5) < 3;
        if (free_ns[client] > now_ns) process[client] += CLIENTS;
        free_ns[client] = end_ns;
        struct value amount = named ? VALUE_OF_NIL : VALUE_OF_INT(1 + (int64_t)prng_below(p, amount_max));
        uint32_t op = history_invoke(h, now_ns, now_ns, process[client], NODE_NONE,
                                     history_function(h, acquires ? "acquire" : "release"), NO_STRING, amount);
        token += prng_below(p, 4) > 0;
        const struct value parts[] = {VALUE_OF_INT(client), VALUE_OF_INT(token), VALUE_OF_INT(op)};
        struct value result = !known ? VALUE_OF_NIL : named ? history_list(h, parts, 3) : parts[1];
        history_complete(h, op, end_ns, known ? OP_OK : OP_INFO, result, NO_STRING);
        if (!known && prng_below(p, 4)) process[client] += CLIENTS;
    }
    return h;
}

/* Leases: each rule as the manual states it. */

#define TTL_NS (10 * NS_PER_MS)
#define KEYS 2

static bool is_named(const struct history *h, uint32_t op, const char *name) {
    return strcmp(history_function_name(h, h->f[op]), name) == 0;
}

static bool renews(const struct history *h, uint32_t op) {
    return h->status[op] != OP_FAIL && (is_named(h, op, "grant") || is_named(h, op, "keepalive"));
}

static bool reads(const struct history *h, uint32_t op, uint32_t grant) {
    return h->status[op] == OP_OK && is_named(h, op, "read") && h->invoke_ns[op] > h->complete_ns[grant];
}

static bool is_early(const struct history *h, uint32_t read) {
    uint64_t invoked_ns = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (is_named(h, op, "revoke") && h->status[op] != OP_FAIL && h->invoke_ns[op] <= h->complete_ns[read])
            return false;
        if (renews(h, op) && h->status[op] == OP_OK && h->complete_ns[op] < h->invoke_ns[read])
            invoked_ns = h->invoke_ns[op] > invoked_ns ? h->invoke_ns[op] : invoked_ns;
    }
    return h->result[read].integer == 0 && h->complete_ns[read] < invoked_ns + TTL_NS * 9 / 10;
}

static bool is_endless(const struct history *h, uint32_t read) {
    uint64_t last_ns = 0;
    for (uint32_t f = 0; f < h->faults_count; f++)
        if (h->faults[f].end_ns > last_ns) last_ns = h->faults[f].end_ns;
    for (uint32_t op = 0; op < h->count; op++) {
        uint64_t end_ns = h->complete_ns[op] + (h->status[op] == OP_INFO ? 5 * NS_PER_S : 0);
        if (renews(h, op) && h->status[op] == OP_PENDING) return false;
        if (renews(h, op) && end_ns > last_ns) last_ns = end_ns;
    }
    return h->final_phase[read] && h->result[read].integer && h->invoke_ns[read] > last_ns + 3 * TTL_NS + 10 * NS_PER_S;
}

/* Did `before` show the end, and `op` that the lease still lives? */
static bool is_back(const struct history *h, uint32_t grant, uint32_t before, uint32_t op) {
    bool revoked =
        is_named(h, before, "revoke") && h->status[before] == OP_OK && h->invoke_ns[before] > h->complete_ns[grant];
    bool ended = revoked || (reads(h, before, grant) && h->result[before].integer == 0);
    bool lives =
        h->status[op] == OP_OK && (is_named(h, op, "keepalive") || (reads(h, op, grant) && h->result[op].integer));
    return ended && lives && h->complete_ns[before] < h->invoke_ns[op];
}

bool oracle_lease(const struct history *h) {
    uint32_t grant = 0;
    while (grant < h->count && !(is_named(h, grant, "grant") && h->status[grant] == OP_OK)) grant++;
    for (uint32_t op = 0; op < h->count && grant < h->count; op++) {
        for (uint32_t before = 0; before < h->count; before++)
            if (is_back(h, grant, before, op)) return false;
        if (!reads(h, op, grant)) continue;
        if (h->result[op].integer != 0 && h->result[op].integer != KEYS) return false;
        if (is_early(h, op) || is_endless(h, op)) return false;
    }
    return true;
}

struct lease_maker {
    struct prng *p;
    struct history *h;
    uint64_t now_ns, expires_ns;
    uint32_t wrong_ppm;
};

/* The result at a moment within the operation. */
static struct value lease_answer(struct lease_maker *m, const char *f, uint64_t at_ns, enum op_status *status) {
    bool lives = at_ns < m->expires_ns;
    if (prng_chance(m->p, m->wrong_ppm)) lives = !lives;
    if (*f == 'g' || (*f == 'k' && lives)) m->expires_ns = at_ns + TTL_NS + prng_below(m->p, TTL_NS);
    if (strcmp(f, "revoke") == 0 && *status != OP_FAIL) m->expires_ns = 0;
    if (*f == 'g') return history_pair(m->h, VALUE_OF_INT(TTL_NS / NS_PER_MS), VALUE_OF_INT(KEYS));
    if (*f == 'k' && !lives && *status == OP_OK) *status = OP_FAIL;
    if (*f == 'k') return VALUE_OF_INT(TTL_NS / NS_PER_MS);
    bool part = prng_chance(m->p, m->wrong_ppm / 8);
    return strcmp(f, "read") == 0 ? VALUE_OF_INT(part ? 1 : lives ? KEYS : 0) : VALUE_OF_NIL;
}

static void lease_op(struct lease_maker *m, const char *f, uint64_t length_ns) {
    struct history *h = m->h;
    uint64_t took_ns = 1 + prng_below(m->p, length_ns), at_ns = m->now_ns;
    if (m->wrong_ppm) at_ns += prng_below(m->p, took_ns); /* so later ones may come first */
    enum op_status status = prng_below(m->p, 10) ? OP_OK : prng_below(m->p, 4) ? OP_INFO : OP_FAIL;
    uint32_t op =
        history_invoke(h, m->now_ns, m->now_ns, h->count, NODE_NONE, history_function(h, f), NO_STRING, VALUE_OF_NIL);
    struct value result = lease_answer(m, f, at_ns, &status);
    history_complete(h, op, m->now_ns + took_ns, status, status == OP_OK ? result : VALUE_OF_NIL, NO_STRING);
}

struct history *lease_random(struct prng *p, uint32_t wrong_ppm) {
    static const char *const names[] = {"read", "read", "read", "keepalive", "keepalive", "revoke"};
    struct lease_maker m = {.p = p, .h = history_new(), .now_ns = NS_PER_MS, .wrong_ppm = wrong_ppm};
    uint64_t ops = 2 + prng_below(p, 8), most = 6 - prng_below(p, 2);
    uint32_t fault = history_fault_start(m.h, 0, "kill", nullptr, nullptr);
    lease_op(&m, "grant", 2 * NS_PER_MS);
    for (uint64_t i = 0; i < ops; i++) {
        m.now_ns += 1 + prng_below(p, 6 * NS_PER_MS);
        lease_op(&m, names[prng_below(p, most)], 4 * NS_PER_MS);
    }
    history_fault_end(m.h, fault, m.now_ns + prng_below(p, 4 * NS_PER_S), 1, 1);
    for (uint64_t i = prng_below(p, 3); i; i--) {
        m.now_ns += 8 * NS_PER_S + prng_below(p, 8 * NS_PER_S);
        lease_op(&m, "read", NS_PER_MS);
        m.h->final_phase[m.h->count - 1] = 1;
    }
    return m.h;
}

/* Changes. */

static bool acts_again(const struct history *h, uint32_t op) {
    for (uint32_t later = op + 1; later < h->count; later++)
        if (h->process[later] == h->process[op]) return true;
    return false;
}

void change_an_operation(struct prng *p, struct history *h) {
    uint32_t op = (uint32_t)prng_below(p, h->count);
    struct value *v = &h->result[op];
    if (v->kind == VALUE_LIST && v->size) v = &h->pool[v->first + prng_below(p, v->size)];
    if (h->status[op] == OP_OK && v->kind == VALUE_INT && prng_below(p, 2)) {
        v->integer += prng_below(p, 2) ? 1 : -1;
    } else if (h->status[op] == OP_OK) {
        h->status[op] = prng_below(p, 2) || acts_again(h, op) ? OP_FAIL : OP_INFO;
    } else if (h->status[op] == OP_FAIL) {
        h->status[op] = OP_OK;
        h->result[op] = VALUE_OF_INT((int64_t)prng_below(p, 4));
    }
}

struct history *history_part(const struct history *h, const uint32_t *ops, uint32_t count) {
    struct history *part = history_of(h, ops, count);
    for (uint32_t i = 0; i < count; i++) part->final_phase[i] = h->final_phase[ops[i]];
    for (uint32_t f = 0; f < h->faults_count; f++) history_fault_add(part, h->faults[f]);
    return part;
}
