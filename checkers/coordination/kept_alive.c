/* Finds leases and sessions that expire although their holder kept asking to renew them.
 *
 * A holder asks in time if each request begins within half a TTL after the previous request began, or within a tenth
 * of the TTL after the previous request ended. A lease is lost if an operation finds it expired although its holder
 * has asked in time ever since the last successful renewal. */
#include <inttypes.h>

#include "checkers/coordination/leases_internal.h"

struct kept_alive {
    struct key_check k;
    uint64_t kept; /* leases that were renewed after their first TTL had passed */
};

struct holder { /* the renewal requests for one lease */
    uint64_t ttl_ns;
    uint32_t grant, renewed;      /* the grant, and the last operation that renewed the lease */
    uint32_t last_request, tries; /* the last timely request, and the number of timely requests since `renewed` */
    uint64_t due_ns;              /* the deadline for the next request to be in time */
};

/* Returns the first operation to complete that found the lease expired, or NONE. */
static uint32_t find_first_expiry(const struct key_check *k, const uint32_t *ops, uint32_t count, uint32_t grant) {
    const struct history *h = k->h;
    uint32_t end = NONE;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        if (h->status[op] != OP_OK || h->invoke_ns[op] < h->complete_ns[grant]) continue;
        uint8_t role = lease_role_of(k, op);
        bool gone =
            lease_declined(k, op) ? role == LEASE_KEEPALIVE : role == LEASE_READ && lease_keys_found(h, op) == 0;
        if (gone && (end == NONE || h->complete_ns[op] < h->complete_ns[end])) end = op;
    }
    return end;
}

static void apply_keepalive(const struct key_check *k, struct holder *s, uint32_t op) {
    const struct history *h = k->h;
    if (lease_succeeded(k, op)) {
        s->renewed = op;
        s->tries = 0;
    } else if (h->invoke_ns[op] <= s->due_ns) {
        s->tries++;
    } else {
        return;
    }
    uint64_t on_time_ns = time_after(h->invoke_ns[op], s->ttl_ns / 2);
    uint64_t at_once_ns = time_after(h->complete_ns[op], s->ttl_ns / 10);
    s->last_request = op;
    s->due_ns = on_time_ns > at_once_ns ? on_time_ns : at_once_ns;
}

static bool harrow_was_late(struct key_check *k, uint64_t from_ns, uint64_t to_ns) {
    for (uint32_t i = 0; i < k->h->samples_count && !budget_spent(&k->budget); i++) {
        const struct sample *s = &k->h->samples[i];
        if (s->kind == SAMPLE_LATE && s->time_ns <= to_ns && time_after(s->time_ns, LATE_WINDOW_NS) >= from_ns)
            return true;
    }
    return k->budget.state != BUDGET_LEFT;
}

static void report_lost_lease(struct key_check *k, const struct holder *s, uint32_t end) {
    const struct history *h = k->h;
    struct finding *f = &k->finding;
    if (harrow_was_late(k, h->invoke_ns[s->renewed], h->complete_ns[end])) {
        unknown_note(&k->unknown, h, h->key[end],
                     "the lease expired, but harrow itself was late at that time; use a less busy machine");
        return;
    }
    const uint32_t ops[] = {s->grant, s->renewed, s->last_request, end};
    for (size_t i = 0; i < sizeof ops / sizeof *ops; i++) finding_op(f, ops[i]);
    f->violations = 1;
    buffer_printf(
        &f->line,
        "%s: the lease had expired by %s, although its holder kept asking to renew it; it was last %s at %s for %s",
        show_key(h, h->key[end]).text, show_duration(h->complete_ns[end]).text,
        s->renewed == s->grant ? "granted" : "renewed", show_duration(h->invoke_ns[s->renewed]).text,
        show_duration(s->ttl_ns).text);
    if (s->tries) buffer_printf(&f->line, ", and %u later request%s did not renew it", s->tries, plural(s->tries));
}

/* Returns whether renewals failed for longer than the TTL, and no later operation found the lease alive. */
static bool outcome_is_unknown(const struct key_check *k, const struct holder *s, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->h;
    if (!s->tries || h->complete_ns[s->last_request] <= time_after(h->complete_ns[s->renewed], s->ttl_ns)) return false;
    for (uint32_t i = count; i-- > 0 && h->invoke_ns[ops[i]] >= h->complete_ns[s->last_request];) {
        uint8_t role = lease_role_of(k, ops[i]);
        if (lease_succeeded(k, ops[i]) && (role != LEASE_READ || lease_keys_found(h, ops[i]) > 0)) return false;
    }
    return true;
}

static void judge_lease(struct key_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->h;
    uint32_t grant = lease_find_grant(k, ops, count);
    if (grant == NONE) return;
    uint32_t end = find_first_expiry(k, ops, count, grant);
    uint64_t end_ns = end == NONE ? UINT64_MAX : h->complete_ns[end];
    uint64_t ttl_ns = (uint64_t)lease_ttl_ms(h, grant, grant) * NS_PER_MS;
    struct holder s = {ttl_ns, grant, grant, grant, 0, time_after(h->invoke_ns[grant], ttl_ns / 2)};
    bool revoked = false;
    for (uint32_t i = 0; i < count && h->invoke_ns[ops[i]] <= end_ns && !revoked; i++) {
        uint8_t role = lease_role_of(k, ops[i]);
        revoked = role == LEASE_REVOKE && !lease_declined(k, ops[i]);
        if (role == LEASE_KEEPALIVE && ops[i] > grant) apply_keepalive(k, &s, ops[i]);
    }
    ((struct kept_alive *)k)->kept += h->invoke_ns[s.renewed] > time_after(h->complete_ns[grant], ttl_ns);
    if (end != NONE && !revoked && end_ns <= s.due_ns)
        report_lost_lease(k, &s, end);
    else if (outcome_is_unknown(k, &s, ops, count))
        unknown_note(&k->unknown, h, h->key[grant],
                     "its holder asked in vain for longer than the TTL, and nothing shows whether the lease survived");
}

void check_kept_alive(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct kept_alive all = {.kept = 0};
    if (!key_check_start(&all.k, "kept-alive", lease_functions, h, o, out)) return;
    if (h->untimed) {
        result_set(out, VERDICT_UNKNOWN, "the history has no times, so nothing shows how long a lease lived");
        return;
    }
    if (!key_check_all(&all.k, judge_lease, out)) return;
    if (all.kept == 0)
        result_set(out, VERDICT_UNKNOWN, "no lease was renewed for longer than its TTL, so there is nothing to check");
    else
        result_set(out, VERDICT_VALID,
                   "renewals kept %" PRIu64 " lease%s alive for longer than the TTL; none expired while its holder "
                   "asked to renew it",
                   all.kept, plural(all.kept));
}
