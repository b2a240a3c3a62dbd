/* Checks that keys live as long as their lease, which expires unless it is renewed. Each key of the history stands
 * for one lease, and a read returns how many keys of the store the lease still has.
 *
 * A service keeps a lease for its TTL after the last renewal. The client only knows when it asked for the renewal, so
 * the check counts from there. It requires only 90% of the TTL, because clocks may run at different rates. No service
 * promises how soon it removes an expired lease, so removal is checked only in the final phase, with a wide margin:
 * a new leader may renew all leases, and some services keep a lease for twice its TTL. */
#include <inttypes.h>
#include <stdlib.h>

#include "checkers/coordination/leases_internal.h"

#define RENEWAL_DELAY_MAX_NS (5 * NS_PER_S) /* a renewal of unknown outcome may take effect this long after its end */

enum lease_violation { LEASE_PARTIAL = 1, LEASE_EARLY = 2, LEASE_REVIVED = 4, LEASE_ENDLESS = 8 };

struct leases {
    struct key_check k;
    uint64_t faults_end_ns;
    uint64_t leases, reads;
    uint64_t unbounded; /* leases that may live forever, because a renewal or a fault never ended */
    bool imported;      /* a file may lack its faults, and the marks of its final reads */
    struct buffer unread;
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
    struct finding *f = &l->all->k.finding;
    f->violations = violation;
    finding_op(f, l->grant);
    finding_op(f, other);
    finding_op(f, op);
    buffer_printf(&f->line, "%s: ", show_key(l->h, l->h->key[op]).text);
    return &f->line;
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
        unknown_note(&l->all->k.unknown, h, h->key[op],
                     "a read found keys long after the lease should have ended; if no fault explains that, mark the "
                     "read with \"final\": true");
}

static void judge_reads_and_keepalives(struct lease *l) {
    struct key_check *k = &l->all->k;
    const struct renewal *longest = NULL;
    uint32_t ended = 0;
    for (uint32_t i = 0; i < l->count && !k->finding.line.size && !budget_spent(&k->budget); i++) {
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
    if (l.gone == NONE)
        unknown_note(&all->unread, k->h, k->h->key[l.grant], "no read shows that its keys vanished with the lease");
}

bool has_leases(const struct history *h) {
    for (uint32_t f = 0; f < h->custom_count; f++)
        if (strcmp(history_text(h, h->custom[f]), "grant") == 0) return true;
    return false;
}

void check_leases(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct leases all = {.faults_end_ns = last_fault_end_ns(h), .imported = o && o->unread_is_valid};
    struct buffer summary = {0};
    bool valid =
        key_check_start(&all.k, "leases", lease_functions, h, o, out) && key_check_all(&all.k, judge_lease, out);
    if (valid && !all.reads) {
        result_set(out, VERDICT_UNKNOWN, "no read followed a grant that succeeded, so there is nothing to check");
    } else if (valid && h->untimed) {
        result_set(out, VERDICT_UNKNOWN,
                   "the history has no times, so nothing shows how long a lease lived; the other rules hold");
    } else if (valid) {
        buffer_printf(&summary,
                      "%" PRIu64 " read%s of %" PRIu64 " lease%s found no keys that vanished early or came back",
                      all.reads, plural(all.reads), all.leases, plural(all.leases));
        result_set_read(out, o, &summary, &all.unread);
        if (all.unbounded)
            result_caveat(out,
                          "the end of %" PRIu64 " lease%s is not checked, because a renewal or a fault never ended",
                          all.unbounded, plural(all.unbounded));
    }
    buffer_free(&summary);
    buffer_free(&all.unread);
}
