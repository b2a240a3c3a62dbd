/* Reduces a counterexample until no operation can be removed, for any check. It uses delta debugging (Zeller and
 * Hildebrandt 2002) on parts of the history. A removal must not itself cause the violation, so three rules apply.
 *
 * An operation is removed together with the observations that only it explains: a write with its reads, or an enqueue
 * with its dequeue. The check itself shows which those are. A set of operations explains an observation if they are not
 * invalid together when the outcomes of the set count as unknown. If that never held, their starts count as unknown,
 * too.
 *
 * The rest must stay invalid both without the removed operations, and if they return with unknown outcomes. For
 * example, after enqueue 1 and enqueue 2, a dequeue of 2 looks wrong if the dequeue of 1 is simply left out. At first
 * this test includes all removed operations, so that the rest proves the whole invalid. If values repeat, a second pass
 * includes only those that the first pass kept, so that none of the final ones can be spared.
 *
 * The rest must stay invalid for the same reason as the whole. Nothing explains the offending observation, so the first
 * rule does not protect its write. Without that write, a stale read would become a read of a value that nobody
 * wrote. */
#include "checkers/explanations/explanations.h"

struct history history_view(const struct history *h, uint32_t capacity) {
    struct history p = *h;
    p.columns = nullptr;
    p.origin = nullptr;
    p.count = p.capacity = 0;
    history_reserve(&p, capacity);
    return p;
}

static void part_add(struct history *p, const struct history *h, uint32_t op) {
    history_copy_op(p, p->count++, h, op);
}

/* As if its end were not known. */
static void part_add_open(struct history *p, const struct history *h, uint32_t op) {
    part_add(p, h, op);
    uint32_t at = p->count - 1;
    p->status[at] = OP_PENDING;
    p->result[at] = VALUE_OF_NIL;
    p->complete_ns[at] = UINT64_MAX;
}

static void begin_at_once(struct history *p) {
    p->intended_ns[p->count - 1] = p->invoke_ns[p->count - 1] = 0;
}

enum rests { RESTS_UNASKED, RESTS_ON_NONE, RESTS_AT_ANY_TIME, RESTS_IN_TIME }; /* on others: how it is explained */

struct minimizer {
    const struct history *h;
    const struct judge *judge;
    struct budget *budget;
    struct history part;
    uint32_t *ops; /* the operations that are left: indexes into */
    const uint32_t *all;
    uint8_t *rests, *keep, *named; /* by index: enum rests; a trial has it; goes last */
    uint8_t *every;                /* by index: 1 */
    /* By index: twice how many were left when it could not be removed alone; plus 1 if not even without for_all. */
    uint32_t *stays;
    uint8_t **support; /* by index: what it was seen to rest on, a byte for each index; NULL: not looked for */
    uint32_t count, all_count;
    uint64_t work_left; /* operations that may still be judged, in all trials together */
    bool for_all;       /* what has gone before counts, too */
    struct memory memory;
    bool cut_short; /* a trial ended for want of time: what it was about stays, perhaps needlessly */
};

#define TRIAL_NS_MAX (200 * NS_PER_MS)
#define WORK_MAX UINT64_C(1000000) /* a quarter of a second, where an operation is judged in as many microseconds */

static enum verdict judge_the_part(struct minimizer *k, uint32_t *violations) {
    uint64_t now = budget_now_ns(), end = k->budget->deadline_ns, work = k->part.count + 1;
    if (k->work_left < work) k->budget->state = BUDGET_TIME_SPENT;
    if (now >= end || k->work_left < work) return VERDICT_UNKNOWN;
    k->work_left -= work;
    uint64_t limit_ns = end - now < TRIAL_NS_MAX ? end - now : TRIAL_NS_MAX;
    enum verdict verdict = k->judge->verdict(k->judge->context, &k->part, limit_ns, violations);
    k->cut_short |= verdict == VERDICT_UNKNOWN && budget_now_ns() - now >= limit_ns;
    return verdict;
}

/* Unknown, too, if it is invalid in another way than the whole. */
static enum verdict judge_kept(struct minimizer *k) {
    uint32_t violations = 0;
    k->part.count = 0;
    for (uint32_t i = 0; i < k->count; i++)
        if (k->keep[k->ops[i]]) part_add(&k->part, k->h, k->all[k->ops[i]]);
    if (k->part.count == 0) return VERDICT_VALID;
    enum verdict verdict = judge_the_part(k, &violations);
    bool alike = verdict != VERDICT_INVALID || violations_alike(k->judge->violations, violations);
    return alike ? verdict : VERDICT_UNKNOWN;
}

/* Whatever became of the others? */
static bool kept_is_invalid_anyway(struct minimizer *k) {
    uint32_t any_violations = 0;
    k->part.count = 0;
    for (uint32_t index = 0, i = 0; index < k->all_count; index++) {
        bool left = i < k->count && k->ops[i] == index;
        i += left;
        if (left && k->keep[index]) {
            part_add(&k->part, k->h, k->all[index]);
        } else if (left || k->for_all) {
            part_add_open(&k->part, k->h, k->all[index]);
        }
    }
    return judge_the_part(k, &any_violations) == VERDICT_INVALID;
}

/* By those that are kept. Yes, too, once the budget is spent. */
static bool is_explained(struct minimizer *k, uint32_t index, enum rests how) {
    uint32_t any_violations = 0;
    if (budget_spent_now(k->budget)) return true;
    k->part.count = 0;
    for (uint32_t i = 0; i < k->count; i++) {
        if (how == RESTS_IN_TIME && k->keep[k->ops[i]] && k->ops[i] == index) {
            part_add(&k->part, k->h, k->all[index]);
        } else if (k->keep[k->ops[i]] && k->ops[i] != index) {
            part_add_open(&k->part, k->h, k->all[k->ops[i]]);
            if (how == RESTS_AT_ANY_TIME) begin_at_once(&k->part);
        }
    }
    if (how == RESTS_AT_ANY_TIME) {
        part_add(&k->part, k->h, k->all[index]);
        begin_at_once(&k->part);
        k->part.complete_ns[k->part.count - 1] = 1;
    }
    return judge_the_part(k, &any_violations) != VERDICT_INVALID;
}

static bool returns_something(const struct history *h, uint32_t op) {
    return h->status[op] == OP_OK || (h->status[op] == OP_FAIL && h->result[op].kind != VALUE_NIL);
}

static enum rests how_it_rests(struct minimizer *k, uint32_t index) {
    if (!returns_something(k->h, k->all[index])) return RESTS_ON_NONE;
    if (is_explained(k, index, RESTS_IN_TIME)) return RESTS_IN_TIME;
    return is_explained(k, index, RESTS_AT_ANY_TIME) ? RESTS_AT_ANY_TIME : RESTS_ON_NONE;
}

#define SUPPORT_OPS_MAX 1024u /* of more, each trial asks anew for everyone */

/* Few operations that explain this one: halves, quarters, ... of the others go while it stays explained. With more
 * operations of unknown outcome it stays so, so nobody needs to ask again until one of these few goes. */
static void find_support(struct minimizer *k, uint32_t index, enum rests how) {
    if (how == RESTS_ON_NONE || k->all_count > SUPPORT_OPS_MAX) return;
    for (uint32_t chunk = (k->all_count + 1) / 2; chunk > 0 && !budget_spent_now(k->budget);
         chunk = chunk > 1 ? (chunk + 1) / 2 : 0) {
        for (uint32_t begin = 0; begin < k->all_count; begin += chunk) {
            uint32_t end = k->all_count - begin > chunk ? begin + chunk : k->all_count;
            bool any = false;
            uint8_t before[SUPPORT_OPS_MAX];
            memcpy(before, k->keep + begin, end - begin);
            for (uint32_t i = begin; i < end; i++) {
                any |= k->keep[i] && i != index;
                k->keep[i] = i == index;
            }
            if (any && !is_explained(k, index, how)) memcpy(k->keep + begin, before, end - begin);
        }
    }
    k->support[index] = memory_take(&k->memory, k->all_count, 1);
    memcpy(k->support[index], k->keep, k->all_count);
    memset(k->keep, 1, k->all_count);
}

#define MINIMIZE_WITH_SUPPORT_MAX 32u /* of more operations, few are asked about often enough to gain from it */

/* On what it rests is asked when that matters first, of all that are left by then: they explain what is among them. */
static bool stays_explained(struct minimizer *k, uint32_t index) {
    if (k->rests[index] == RESTS_UNASKED) {
        uint8_t *trial = k->keep;
        k->keep = k->every;
        k->rests[index] = (uint8_t)how_it_rests(k, index);
        if (k->all_count <= MINIMIZE_WITH_SUPPORT_MAX) find_support(k, index, (enum rests)k->rests[index]);
        k->keep = trial;
    }
    const uint8_t *support = k->support[index];
    bool all = support != nullptr;
    for (uint32_t i = 0; all && i < k->all_count; i++) all = !support[i] || k->keep[i];
    return all || k->rests[index] == RESTS_ON_NONE || is_explained(k, index, (enum rests)k->rests[index]);
}

/* Drops what rests on what was dropped; true if that is anything. */
static bool drop_unexplained(struct minimizer *k) {
    bool any = false;
    for (bool again = true; again && !budget_spent_now(k->budget); any |= again) {
        again = false;
        for (uint32_t i = 0; i < k->count; i++) {
            uint32_t index = k->ops[i];
            if (!k->keep[index] || stays_explained(k, index)) continue;
            k->keep[index] = 0;
            again = true;
        }
    }
    return any;
}

/* Tries without those from begin to end; true if that did. */
static bool leave_out(struct minimizer *k, uint32_t begin, uint32_t end) {
    uint32_t several = 0, *stays = end - begin == 1 ? &k->stays[k->ops[begin]] : &several;
    if (*stays == 2 * k->count + 1 || (k->for_all && *stays == 2 * k->count)) return false;
    *stays = 2 * k->count + 1;
    for (uint32_t i = 0; i < k->count; i++) k->keep[k->ops[i]] = i < begin || i >= end;
    enum verdict verdict = judge_kept(k);
    if (verdict == VERDICT_VALID) return false; /* so all of it is explained */
    if (drop_unexplained(k)) verdict = judge_kept(k);
    if (verdict != VERDICT_INVALID) return false;
    *stays -= k->for_all;
    if (!kept_is_invalid_anyway(k)) return false;
    uint32_t count = 0;
    for (uint32_t i = 0; i < k->count; i++)
        if (k->keep[k->ops[i]]) k->ops[count++] = k->ops[i];
    k->count = count;
    return true;
}

static bool any_named(const struct minimizer *k, uint32_t begin, uint32_t end) {
    bool any = false;
    for (uint32_t i = begin; i < end; i++) any |= k->named[k->ops[i]];
    return any;
}

static void remove_ops(struct minimizer *k, bool named_too) {
    for (uint32_t chunk = k->count > 8 ? k->count / 2 : 1; chunk > 0; chunk /= 2) {
        bool any = false;
        for (uint32_t begin = 0; begin < k->count && !budget_spent_now(k->budget);) {
            uint32_t end = k->count - begin > chunk ? begin + chunk : k->count;
            if ((named_too || !any_named(k, begin, end)) && leave_out(k, begin, end)) {
                any = true;
            } else {
                begin = end;
            }
        }
        if (chunk == 1 && any && k->budget->state == BUDGET_LEFT) chunk = 2; /* what went may have freed others */
    }
}

static struct minimizer minimizer_make(const struct history *h, const struct judge *judge, const uint32_t *all,
                                       uint32_t count, struct budget *b) {
    struct minimizer k = {.h = h, .judge = judge, .budget = b, .all = all, .count = count, .all_count = count};
    k.work_left = WORK_MAX;
    k.part = history_view(h, count + 1);
    k.ops = memory_take(&k.memory, count, sizeof *k.ops);
    k.rests = memory_zeros(&k.memory, count, 1);
    k.keep = memory_take(&k.memory, count, 1);
    k.named = memory_zeros(&k.memory, count, 1);
    k.stays = memory_zeros(&k.memory, count, sizeof *k.stays);
    k.support = memory_zeros(&k.memory, count, sizeof *k.support);
    k.every = memory_take(&k.memory, count, 1);
    memset(k.keep, 1, count);
    memset(k.every, 1, count);
    for (uint32_t i = 0; i < count; i++) k.ops[i] = i;
    return k;
}

static void minimizer_free(struct minimizer *k) {
    free(k->part.columns);
    memory_free(&k->memory);
}

bool minimize_ops(const struct history *h, const struct judge *judge, const struct check_result *named, uint32_t *ops,
                  uint32_t *count, bool *maybe_fewer, struct budget *b) {
    *maybe_fewer = true;
    if (budget_spent_now(b)) return false;
    struct minimizer k = minimizer_make(h, judge, ops, *count, b);
    k.for_all = true;
    for (uint32_t i = 0, n = 0; i < *count; i++) {
        while (n < named->ops_count && named->ops[n] < ops[i]) n++;
        k.named[i] = n < named->ops_count && named->ops[n] == ops[i];
    }
    bool invalid = judge_kept(&k) == VERDICT_INVALID;
    if (invalid) {
        remove_ops(&k, false);
        remove_ops(&k, true);
        k.for_all = false;
        if (k.count < k.all_count) {
            remove_ops(&k, false);
            remove_ops(&k, true);
        }
        for (uint32_t i = 0; i < k.count; i++) ops[i] = ops[k.ops[i]];
        *count = k.count;
    }
    *maybe_fewer = b->state != BUDGET_LEFT || k.cut_short;
    minimizer_free(&k);
    return invalid;
}

/* Of the whole history, for those that only others than the listed explain. */
static void find_support_for(struct minimizer *k, const uint8_t *listed, uint32_t op) {
    if (!returns_something(k->h, op)) return;
    memcpy(k->keep, listed, k->all_count);
    if (is_explained(k, op, RESTS_IN_TIME)) return;
    memset(k->keep, 1, k->all_count);
    find_support(k, op, how_it_rests(k, op));
}

uint32_t add_explanations(const struct history *h, const struct judge *judge, uint32_t *ops, uint32_t count,
                          struct budget *b) {
    assert(h->count <= SUPPORT_OPS_MAX);
    uint32_t *all = xmalloc(((size_t)h->count + 1) * sizeof *all);
    for (uint32_t op = 0; op < h->count; op++) all[op] = op;
    struct minimizer k = minimizer_make(h, judge, all, h->count, b);
    uint8_t *listed = k.named;
    for (uint32_t i = 0; i < count; i++) listed[ops[i]] = 1;
    for (uint32_t i = 0; i < count && !budget_spent_now(b); i++) { /* those that are added, too */
        find_support_for(&k, listed, ops[i]);
        const uint8_t *support = k.support[ops[i]];
        for (uint32_t op = 0; support && op < h->count; op++) {
            if (!support[op] || listed[op]) continue;
            listed[op] = 1;
            ops[count++] = op;
        }
    }
    count = 0;
    for (uint32_t op = 0; op < h->count; op++)
        if (listed[op]) ops[count++] = op;
    minimizer_free(&k);
    free(all);
    return count;
}

bool explain_each_other(const struct history *h, const struct judge *judge, const uint32_t *ops, uint32_t count,
                        struct budget *b) {
    if (budget_spent_now(b)) return true;
    struct minimizer k = minimizer_make(h, judge, ops, count, b);
    bool all_explained = true;
    for (uint32_t i = 0; i < count && all_explained; i++)
        all_explained = !returns_something(h, ops[i]) || is_explained(&k, i, RESTS_IN_TIME);
    minimizer_free(&k);
    return all_explained;
}
