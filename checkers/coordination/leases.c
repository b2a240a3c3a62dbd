/* The two checks of leases, which expire unless they are renewed. Each key of the history stands for one lease, and
 * a read returns how many keys of the store the lease still has.
 *
 * check_leases checks that keys live as long as their lease. A service keeps a lease for its TTL after the last
 * renewal. The client only knows when it asked for the renewal, so the check counts from there. It requires only 90%
 * of the TTL, because clocks may run at different rates. No service promises how soon it removes an expired lease,
 * so removal is checked only in the final phase, with a wide margin: a new leader may renew all leases, and some
 * services keep a lease for twice its TTL.
 *
 * check_kept_alive finds leases that expire although their holder kept asking to renew them. A holder asks in time
 * if each request begins within half a TTL after the previous request began, or within a tenth of the TTL after the
 * previous request ended. A lease is lost if an operation finds it expired although its holder has asked in time
 * ever since the last successful renewal. */
#include "checkers/coordination/coordination.h"

#include "checkers/key_check.h"
#include "checkers/lease_limits.h"

enum lease_role { LEASE_GRANT = 1, LEASE_KEEPALIVE, LEASE_REVOKE, LEASE_READ };

static inline uint8_t lease_role_of(const struct key_check *k, uint32_t op) {
    return k->roles[k->h->f[op]];
}

static const char lease_functions[] = "grant keepalive revoke read";

/* A keepalive counts as declined if it returns `false` or a TTL of at most 0, which means that the lease has ended. */
static bool lease_declined(const struct key_check *k, uint32_t op) {
    struct value v = k->h->result[op];
    uint8_t role = lease_role_of(k, op);
    int64_t ttl_ms;
    if (k->h->status[op] != OP_OK || role == LEASE_READ) return k->h->status[op] == OP_FAIL;
    if (role == LEASE_KEEPALIVE && history_integer(k->h, v, &ttl_ms)) return ttl_ms <= 0;
    return history_value_is(k->h, v, "false");
}

static bool lease_succeeded(const struct key_check *k, uint32_t op) {
    return k->h->status[op] == OP_OK && !lease_declined(k, op);
}

/* Without a TTL in its result, a grant has the one that it asked for, and a keepalive has that of the grant. Returns -1
 * if there is none. */
static int64_t lease_ttl_ms(const struct history *h, uint32_t op, uint32_t grant) {
    struct value v = h->result[op];
    int64_t ttl_ms = duration_ms(h, is_pair(v) ? h->pool[v.first] : v);
    if (ttl_ms >= 0 || v.kind == VALUE_LIST) return ttl_ms;
    return op == grant ? duration_ms(h, h->argument[op]) : lease_ttl_ms(h, grant, grant);
}

/* Returns a negative number if the result is malformed. */
static int64_t lease_keys_found(const struct history *h, uint32_t read) {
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
    if (!lease_succeeded(k, op)) return nullptr;
    switch (lease_role_of(k, op)) {
    case LEASE_GRANT: {
        bool fits = lease_ttl_ms(h, op, op) >= 0 &&
                    (v.kind != VALUE_LIST || (history_integer(h, h->pool[v.first + 1], &keys) && keys > 0));
        return fits ? nullptr : "is a grant that did not return the TTL in ms, or [TTL in ms, number of keys]";
    }
    case LEASE_KEEPALIVE:
        if (duration_ms(h, v) >= 0 || v.kind == VALUE_NIL || history_value_is(h, v, "true")) return nullptr;
        return "is a keepalive that did not return the TTL in ms, true or false";
    case LEASE_READ:
        return lease_keys_found(h, op) >= 0 ? nullptr
                                            : "is a read that did not return the number of keys, true or false";
    default: return nullptr;
    }
}

/* Returns the lease's successful grant. Returns NONE if there is none, or if a result is malformed; k->unknown then has
 * the reason. */
static uint32_t lease_find_grant(struct key_check *k, const uint32_t *ops, uint32_t count) {
    const char *why = nullptr;
    uint32_t at = NONE, grant = NONE;
    for (uint32_t i = 0; i < count && !why; i++) {
        at = ops[i];
        why = result_error(k, at);
        if (lease_role_of(k, at) != LEASE_GRANT || lease_declined(k, at)) continue;
        if (grant != NONE) why = "is a second grant for its key, but each key must identify a single lease";
        grant = at;
    }
    if (why) key_unknown(k, "operation %u %s", at, why);
    return !why && grant != NONE && lease_succeeded(k, grant) ? grant : NONE;
}

#define RENEWAL_DELAY_MAX_NS (5 * NS_PER_S) /* a renewal of unknown outcome may take effect this long after its end */

enum lease_violation { LEASE_PARTIAL = 1, LEASE_EARLY = 2, LEASE_REVIVED = 4, LEASE_ENDLESS = 8 };
static const enum cause_kind causes[] = {CAUSE_PARTIAL_LEASE, CAUSE_EARLY_LEASE_END, CAUSE_REVIVED_LEASE,
                                         CAUSE_ENDLESS_LEASE};

struct leases {
    struct key_check k;
    uint64_t faults_end_ns;
    uint64_t leases, reads;
    uint64_t unbounded; /* leases that may live forever, because a renewal or a fault never ended */
    bool imported;      /* a file may lack its faults, and the marks of its final reads */
};

struct renewal { /* a grant or keepalive that succeeded */
    uint64_t end_ns;
    uint32_t op;
    uint64_t guaranteed_until_ns;
};

struct lease {
    struct leases *all;
    const struct history *h;
    const uint32_t *ops;
    uint32_t count;
    uint32_t grant;
    int64_t keys, ttl_ms;
    struct renewal *renewals; /* sorted by completion */
    uint32_t renewals_count;
    uint32_t last; /* the renewal that can take effect last; last_ns is its latest possible time */
    uint64_t last_ns;
    uint64_t revoked_ns; /* when the first revoke began */
    uint32_t gone;       /* the first operation to show that the lease has ended, or NONE */
};

static bool began_after(const struct lease *l, uint32_t op, uint32_t other) {
    return l->h->invoke_ns[op] > l->h->complete_ns[other];
}

static void add_renewal(struct lease *l, uint32_t op) {
    const struct history *h = l->h;
    uint64_t latest_ns = h->complete_ns[op];
    if (lease_succeeded(&l->all->k, op)) {
        int64_t ttl_ms = lease_ttl_ms(h, op, l->grant);
        uint64_t guaranteed_until_ns = time_after(h->invoke_ns[op], (uint64_t)ttl_ms * SURE_NS_PER_MS);
        l->renewals[l->renewals_count++] = (struct renewal){latest_ns, op, guaranteed_until_ns};
        if (ttl_ms > l->ttl_ms) l->ttl_ms = ttl_ms;
    } else {
        latest_ns = h->status[op] == OP_PENDING ? UINT64_MAX : time_after(latest_ns, RENEWAL_DELAY_MAX_NS);
    }
    if (latest_ns < l->last_ns) return;
    l->last = op;
    l->last_ns = latest_ns;
}

static bool proves_expiry(const struct lease *l, uint32_t op) {
    if (!lease_succeeded(&l->all->k, op) || !began_after(l, op, l->grant)) return false;
    return lease_role_of(&l->all->k, op) == LEASE_REVOKE ||
           (lease_role_of(&l->all->k, op) == LEASE_READ && lease_keys_found(l->h, op) == 0);
}

static void collect_renewals(struct lease *l) {
    const struct history *h = l->h;
    struct value granted = h->result[l->grant];
    bool counted = granted.kind == VALUE_LIST && history_integer(h, h->pool[granted.first + 1], &l->keys);
    l->revoked_ns = UINT64_MAX;
    l->gone = NONE;
    for (uint32_t i = 0; i < l->count; i++) {
        uint32_t op = l->ops[i];
        uint8_t role = lease_role_of(&l->all->k, op);
        if (lease_declined(&l->all->k, op)) continue;
        if (role == LEASE_GRANT || role == LEASE_KEEPALIVE) add_renewal(l, op);
        if (role == LEASE_READ && !counted && h->status[op] == OP_OK && lease_keys_found(h, op) > l->keys)
            l->keys = lease_keys_found(h, op);
        if (role == LEASE_REVOKE && l->revoked_ns == UINT64_MAX) l->revoked_ns = h->invoke_ns[op];
        if (proves_expiry(l, op) && (l->gone == NONE || h->complete_ns[op] < h->complete_ns[l->gone])) l->gone = op;
    }
    (void)sort_within(&l->all->k.budget, l->renewals, l->renewals_count, sizeof *l->renewals, order_u64);
}

/* Starts a finding with the grant, `other` and `op` as evidence. Returns the line, for the caller to finish. */
static struct buffer *begin_finding(struct lease *l, enum lease_violation violation, uint32_t other, uint32_t op) {
    return finding_start(&l->all->k.finding, violation, causes[__builtin_ctz(violation)], OPS(l->grant, other, op));
}

static void report_early_expiry(struct lease *l, const struct renewal *r, uint32_t op) {
    int64_t ttl_ms = lease_ttl_ms(l->h, r->op, l->grant);
    struct buffer *line = begin_finding(l, LEASE_EARLY, r->op, op);
    buffer_printf(line, "a read found no keys %s after the lease was %s for %s",
                  show_duration(l->h->complete_ns[op] - l->h->invoke_ns[r->op]).text,
                  r->op == l->grant ? "granted" : "renewed", show_duration((uint64_t)ttl_ms * NS_PER_MS).text);
}

static void report_revived_lease(struct lease *l, uint32_t op) {
    bool revoked = lease_role_of(&l->all->k, l->gone) == LEASE_REVOKE,
         read = lease_role_of(&l->all->k, op) == LEASE_READ;
    buffer_printf(begin_finding(l, LEASE_REVIVED, l->gone, op), "%s after %s",
                  read ? "a read found keys" : "a keepalive succeeded",
                  revoked ? "the lease had been revoked" : "a read had found none");
}

static void report_endless_lease(struct lease *l, uint64_t since_ns, uint32_t op) {
    struct buffer *line = begin_finding(l, LEASE_ENDLESS, l->last, op);
    buffer_printf(line, "a read found keys %s after the last renewal and the last fault; the lease should live for %s",
                  show_duration(l->h->invoke_ns[op] - since_ns).text,
                  show_duration((uint64_t)l->ttl_ms * NS_PER_MS).text);
}

/* Checks the read `op`. `longest` is the renewal, among those completed before the read, whose guarantee ends last. */
static void judge_read(struct lease *l, uint32_t op, const struct renewal *longest) {
    const struct history *h = l->h;
    int64_t found = history_value_is(h, h->result[op], "true") ? l->keys : lease_keys_found(h, op);
    uint64_t end_ns = h->complete_ns[op];
    uint64_t since_ns = l->last_ns > l->all->faults_end_ns ? l->last_ns : l->all->faults_end_ns;
    bool overdue = found && h->invoke_ns[op] > time_after(since_ns, lease_ends_within_ns(l->ttl_ms));
    if (found && found != l->keys)
        buffer_printf(begin_finding(l, LEASE_PARTIAL, NONE, op),
                      "a read found %" PRId64 " of the %" PRId64 " keys of the lease", found, l->keys);
    else if (!found && !h->untimed && end_ns < longest->guaranteed_until_ns && end_ns < l->revoked_ns)
        report_early_expiry(l, longest, op);
    else if (found && l->gone != NONE && began_after(l, op, l->gone))
        report_revived_lease(l, op);
    else if (overdue && h->final_phase[op])
        report_endless_lease(l, since_ns, op);
    else if (overdue && l->all->imported)
        key_unknown(&l->all->k,
                    "a read found keys long after the lease should have ended; if no fault explains that, mark the "
                    "read with \"final\": true");
}

static void judge_reads_and_keepalives(struct lease *l) {
    struct key_check *k = &l->all->k;
    const struct renewal *longest = nullptr;
    uint32_t ended = 0;
    for (uint32_t i = 0; i < l->count && key_continues(k); i++) {
        uint32_t op = l->ops[i];
        uint8_t role = lease_role_of(&l->all->k, op);
        if (!lease_succeeded(&l->all->k, op) || !began_after(l, op, l->grant)) continue;
        for (; ended < l->renewals_count && l->renewals[ended].end_ns < l->h->invoke_ns[op]; ended++)
            if (!longest || l->renewals[ended].guaranteed_until_ns > longest->guaranteed_until_ns)
                longest = &l->renewals[ended];
        if (role == LEASE_READ) {
            l->all->reads++;
            judge_read(l, op, longest);
        } else if (role == LEASE_KEEPALIVE && l->gone != NONE && began_after(l, op, l->gone)) {
            report_revived_lease(l, op);
        }
    }
}

static void judge_lease(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct leases *all = (struct leases *)k;
    struct lease l = {.all = all, .h = k->h, .ops = ops, .count = count};
    l.grant = lease_find_grant(k, ops, count);
    if (l.grant == NONE) return;
    l.renewals = memory_take(&k->memory, count, sizeof *l.renewals);
    if (!l.renewals) return;
    collect_renewals(&l);
    judge_reads_and_keepalives(&l);
    all->leases++;
    all->unbounded += l.gone == NONE && (l.last_ns == UINT64_MAX || all->faults_end_ns == UINT64_MAX);
    if (l.gone == NONE && k->unread_count++ == 0)
        k->unread = show("%s: no read shows that its keys vanished with the lease", show_key(k->h, k->key).text);
}

/*| @term leases [checks/coordination-models]
 *| Checks that a lease and its keys expire neither too early nor too late. [Leases](coordination.md#leases) has the
 *| operations and the rules.
 *|
 *| To test expiry, end all faults, and wait for more than 3 × TTL + 15 s. Then read every lease, and mark these reads
 *| with [`"final": true`](histories.md#json). Without the mark, a lease that lives too long makes the verdict unknown
 *| instead of invalid, because a fault may have delayed its expiry.
 *|
 *| - If no read finds that a lease has ended, the history does not test expiry. The verdict is then unknown for
 *|   harrow's own runs, but valid for an imported history.
 *| - Without timestamps, harrow cannot check when leases expire, so the verdict is unknown at best.
 *| - A `grant` or renewal with an unknown outcome may take effect late, so the `leases` model gives the lease 5 s more
 *|   to expire. If the operation is still in progress when the history ends, the lease need not expire at all. */

void check_leases(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct leases all = {
        .k.key_noun = "lease", .faults_end_ns = last_fault_end_ns(h), .imported = o && o->unread_is_valid};
    bool valid =
        key_check_start(&all.k, "leases", lease_functions, h, o, out) && key_check_all(&all.k, judge_lease, out);
    if (valid && h->untimed) {
        result_set(out, VERDICT_UNKNOWN,
                   "the history has no times, so nothing shows how long a lease lived; the other rules hold");
    } else if (valid) {
        result_left_out_quietly(out, all.k.unread_count, "ends of a lease", "no read shows that the keys vanished");
        result_set_read(out, JUDGED(all.reads, "reads of granted leases"), o, all.k.unread.text,
                        "%" PRIu64 " read%s of %" PRIu64 " lease%s found no keys that vanished early or came back",
                        all.reads, plural(all.reads), all.leases, plural(all.leases));
        result_left_out(out, all.unbounded, "deadlines of a lease", "a renewal or a fault never ended");
    }
}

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
    if (harrow_was_late(k, h->invoke_ns[s->renewed], h->complete_ns[end])) {
        key_unknown(k, "the lease expired, but harrow itself was late at that time; use a less busy machine");
        return;
    }
    struct buffer *line =
        finding_start(&k->finding, 1, CAUSE_LOST_RENEWAL, OPS(s->grant, s->renewed, s->last_request, end));
    buffer_printf(
        line, "the lease had expired by %s, although its holder kept asking to renew it; it was last %s at %s for %s",
        show_duration(h->complete_ns[end]).text, s->renewed == s->grant ? "granted" : "renewed",
        show_duration(h->invoke_ns[s->renewed]).text, show_duration(s->ttl_ns).text);
    if (s->tries) buffer_printf(line, ", and %u later request%s did not renew it", s->tries, plural(s->tries));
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

static void judge_renewals(struct key_check *k, const uint32_t *ops, uint32_t count) {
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
    /* A lease is evidence if it was renewed after its first TTL had passed. */
    k->judged += h->invoke_ns[s.renewed] > time_after(h->complete_ns[grant], ttl_ns);
    if (end != NONE && !revoked && end_ns <= s.due_ns)
        report_lost_lease(k, &s, end);
    else if (outcome_is_unknown(k, &s, ops, count))
        key_untested(k,
                     "its holder asked in vain for longer than the TTL, and nothing shows whether the lease survived");
}

/*| @term kept-alive [checks/coordination-models]
 *| Requires a lease to survive as long as its holder keeps sending `keepalive` requests, even if a fault makes these
 *| requests fail. An expiry is a violation only if the holder sent every request on time. A request is on time if it
 *| starts within half a TTL of the previous request's start, or within a tenth of a TTL of its end.
 *|
 *| The verdict is unknown in three cases:
 *|
 *| - No lease was kept alive for longer than its TTL.
 *| - A lease expired while the machine was too busy for harrow to send the renewals on time.
 *| - A holder's renewals failed for longer than the TTL, and nothing shows whether its lease survived. */

void check_kept_alive(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct key_check k = {.judged = 0};
    if (!key_check_start(&k, "kept-alive", lease_functions, h, o, out)) return;
    if (h->untimed) {
        result_set(out, VERDICT_UNKNOWN, "the history has no times, so nothing shows how long a lease lived");
        return;
    }
    if (!key_check_all(&k, judge_renewals, out)) return;
    result_set_valid(out, JUDGED(k.judged, "leases renewed beyond their TTL"),
                     "renewals kept %" PRIu64 " lease%s alive for longer than the TTL; none expired while its holder "
                     "asked to renew it",
                     k.judged, plural(k.judged));
}
