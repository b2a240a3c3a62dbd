/* A cas that the system refused without the value that it found. A failed operation did not happen, so no model
 * objects to it, and a store that refuses every cas would pass. A false refusal is no proof of a violation, since a
 * client may report other failures as mismatches. So it makes the verdict unknown. */
#include "checkers/explanations/explanations.h"

static bool is_refusal(const struct history *h, uint32_t op) {
    return h->f[op] == OP_CAS && h->status[op] == OP_FAIL && h->result[op].kind == VALUE_NIL &&
           is_pair(h->argument[op]) && history_answered(h, op);
}

/* An operation with an unknown outcome may take effect at any later time. */
static uint64_t end_ns(const struct history *h, uint32_t op) {
    return h->status[op] == OP_OK || h->status[op] == OP_FAIL ? h->complete_ns[op] : UINT64_MAX;
}

static bool precedes(const struct history *h, uint32_t a, uint32_t b) {
    return end_ns(h, a) < h->invoke_ns[b] || (end_ns(h, a) == h->invoke_ns[b] && h->process[a] == h->process[b]);
}

/* Returns a refusal during which the key certainly held the expected value, or NONE. Sets *witness to the earlier read
 * or write that shows this value. */
static uint32_t find_false_refusal(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t *witness) {
    uint32_t refusal = NONE, last_change = NONE; /* of the changes so far, the one that ends last */
    *witness = NONE;
    for (uint32_t i = 0; i < count && (refusal == NONE || !precedes(h, refusal, ops[i])); i++) {
        uint32_t op = ops[i];
        bool alone = last_change == NONE || precedes(h, last_change, op);
        if (h->f[op] != OP_READ && h->status[op] != OP_FAIL) {
            refusal = NONE;
            *witness = alone && h->f[op] == OP_WRITE ? op : NONE;
            if (last_change == NONE || end_ns(h, op) > end_ns(h, last_change)) last_change = op;
        } else if (*witness == NONE) {
            if (alone && is_ok_read(h, op) && h->result[op].kind != VALUE_NIL) *witness = op;
        } else if (is_refusal(h, op) && precedes(h, *witness, op)) {
            struct value held = h->f[*witness] == OP_READ ? h->result[*witness] : h->argument[*witness];
            if (refusal == NONE && history_value_equal(h, held, h->pool[h->argument[op].first])) refusal = op;
        }
    }
    return refusal;
}

void result_review_refusals(const struct history *h, bool may_be_stale, const struct check_options *o,
                            struct check_result *out) {
    uint32_t refusals = 0, refusal = NONE, witness = NONE;
    bool succeeded = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] != OP_CAS) continue;
        refusals += is_refusal(h, op);
        succeeded |= h->status[op] == OP_OK;
    }
    result_left_out(out, refusals, "refusals of a cas", "the value was not reported");
    if (refusals == 0 || (succeeded && (may_be_stale || (o && o->stale_refusals)))) return;
    struct budget b = budget_of(o);
    struct groups keys;
    if (!groups_make(&keys, h, &b)) result_set_budget_spent(&b, out);
    for (uint32_t g = 0; g < keys.count && refusal == NONE; g++)
        refusal = find_false_refusal(h, keys.ops + keys.first[g], keys.first[g + 1] - keys.first[g], &witness);
    memory_free(&keys.memory);
    if (refusal == NONE) return;
    struct phrase what = succeeded ? show("operation %u, a cas, was refused as a mismatch", refusal)
                                   : show("no cas succeeded, not even operation %u", refusal);
    result_set(out, VERDICT_UNKNOWN, "%s, although its key held the expected value %s (operation %u)", what.text,
               show_value(h, h->pool[h->argument[refusal].first]).text, witness);
    result_show_ops(out, h, (uint32_t[]){witness, refusal}, 2);
    out->reason = succeeded ? "a cas was refused although it matched" : "every cas was refused";
}
