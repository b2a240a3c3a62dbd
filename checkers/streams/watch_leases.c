/* Watches: did a registered key vanish before its lease had ended, or stay long after? The limits are those of the
 * check of leases. A removal is judged only if the change before it is known, and no `remove` can have made it. */
#include "checkers/streams/watch_internal.h"

#include "checkers/lease_limits.h"

struct registered { /* of one key */
    uint32_t rank;  /* of its latest change, + 1 */
    uint32_t unknown_removes;
};

/* 0: the operation is no register that tells it. */
static int64_t ttl_ms_of(const struct watches *w, uint32_t op) {
    const struct history *h = w->h;
    if (op == NONE || w->roles[h->f[op]] != ROLE_REGISTER || h->status[op] != OP_OK) return 0;
    int64_t ttl_ms = 0;
    if (h->result[op].kind == VALUE_LIST) (void)history_integer(h, h->pool[h->result[op].first + 1], &ttl_ms);
    return is_duration(VALUE_OF_INT(ttl_ms)) ? ttl_ms : 0;
}

static void count_unknown_removes(struct watches *w, struct registered *keys) {
    const struct history *h = w->h;
    for (uint32_t op = 0; op < h->count && !budget_spent(&w->budget); op++) {
        if (w->roles[h->f[op]] != ROLE_REMOVE || !is_unknown_outcome(h, op) || h->key[op] == NO_STRING) continue;
        uint32_t key = key_number(&w->keys, string_of(h->key[op]));
        if (key != NONE) keys[key].unknown_removes++;
    }
}

/* `witness` returned the removal or a later revision, so the key was gone by its end. */
static void judge_removal(struct watches *w, struct registered *key, uint32_t registration,
                          const struct change *removal, uint32_t witness) {
    const struct history *h = w->h;
    int64_t ttl_ms = ttl_ms_of(w, registration);
    if (ttl_ms <= 0 || h->complete_ns[witness] < h->invoke_ns[registration]) return;
    uint64_t lived_ns = h->complete_ns[witness] - h->invoke_ns[registration];
    w->expiries++;
    if (lived_ns / SURE_NS_PER_MS >= (uint64_t)ttl_ms) return;
    if (key->unknown_removes) {
        key->unknown_removes--;
        return;
    }
    watches_violate(w, RULE_EARLY, OPS(registration, removal->watch, witness),
                    "%s vanished in revision %" PRId64 ", at most %s after operation %u registered it for %" PRId64
                    " ms",
                    show_value(h, w->keys.values[removal->key]).text, w->revisions[removal->revision].number,
                    show_duration(lived_ns).text, registration, ttl_ms);
}

static void judge_listed(struct watches *w, const struct list *list, const struct registered *keys,
                         const uint32_t *ranks, uint64_t faults_end_ns) {
    const struct history *h = w->h;
    for (uint32_t i = 0; i < list->pairs.size && !w->decided && !budget_spent(&w->budget); i++) {
        const struct value *pair = &h->pool[h->pool[list->pairs.first + i].first];
        uint32_t key = key_number(&w->keys, pair[0]);
        const struct revision *latest = keys[key].rank ? &w->revisions[ranks[keys[key].rank - 1]] : nullptr;
        int64_t ttl_ms = latest ? ttl_ms_of(w, latest->op) : 0;
        if (ttl_ms <= 0 || !history_value_equal(h, h->argument[latest->op], pair[1])) continue;
        uint64_t since_ns = h->complete_ns[latest->op] > faults_end_ns ? h->complete_ns[latest->op] : faults_end_ns;
        if (h->invoke_ns[list->op] <= time_after(since_ns, lease_ends_within_ns(ttl_ms))) continue;
        watches_violate(
            w, RULE_ENDLESS, OPS(latest->op, list->op),
            "operation %u listed %s %s after its registration and the last fault; it should live for %" PRId64 " ms",
            list->op, show_value(h, pair[0]).text, show_duration(h->invoke_ns[list->op] - since_ns).text, ttl_ms);
    }
}

void watches_judge_leases(struct watches *w, const uint32_t *ranks) {
    if (w->mortal.count == 0) return;
    struct registered *keys = memory_zeros(&w->memory, w->keys.count, sizeof *keys);
    uint32_t *witnesses = memory_take(&w->memory, w->revisions_count, sizeof *witnesses);
    if (w->budget.state != BUDGET_LEFT) return;
    count_unknown_removes(w, keys);
    for (uint32_t rank = w->revisions_count, first = NONE; rank-- > 0;) {
        uint32_t op = w->revisions[ranks[rank]].known_by;
        if (first == NONE || w->returned[op] < w->returned[first]) first = op;
        witnesses[rank] = first;
    }
    for (uint32_t rank = 0; rank < w->revisions_count && !watches_stop(w); rank++) {
        const struct revision *r = &w->revisions[ranks[rank]];
        for (uint32_t c = r->first; c != NONE && !w->decided && !budget_spent(&w->budget); c = w->changes[c].next) {
            struct registered *key = &keys[w->changes[c].key];
            const struct revision *before = key->rank ? &w->revisions[ranks[key->rank - 1]] : nullptr;
            bool all_known = before && (uint64_t)r->number - (uint64_t)before->number == rank + 1 - key->rank;
            if (all_known && r->op == NONE && !r->swept && w->changes[c].value.kind == VALUE_NIL)
                judge_removal(w, key, before->op, &w->changes[c], witnesses[rank]);
            key->rank = rank + 1;
        }
    }
    uint64_t faults_end_ns = last_fault_end_ns(w->h);
    for (uint32_t i = 0; i < w->lists_count && !watches_stop(w); i++)
        if (w->h->final_phase[w->lists[i].op]) judge_listed(w, &w->lists[i], keys, ranks, faults_end_ns);
}
