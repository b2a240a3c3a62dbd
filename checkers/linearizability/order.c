/* The order of events within a key, in linear time: invocations stand in order already; endings are sorted by
 * distribution, and the two are merged. */
#include "checkers/internal.h"

struct events { /* of the operations of a key, which are known by their index among them */
    const struct history *h;
    const uint32_t *ops;
    uint32_t count;
};

static inline uint64_t begin_ns(const struct events *x, uint32_t index) {
    return x->h->invoke_ns[x->ops[index]];
}

static inline uint64_t end_ns(const struct events *x, uint32_t index) {
    return x->h->complete_ns[x->ops[index]];
}

#define ORDER_SCRATCH_WORDS(count) (2 * (size_t)(count) + 1)
#define INSERTION_MAX 32u /* endings of one bucket that are left to the insertion sort */
#define SMALL_MAX 128u    /* endings in all for which buckets do not pay */

/* Stable. Linear where no ending is far from its place. */
static void sort_by_insertion(const struct events *x, uint32_t *e, uint32_t count) {
    uint64_t last_ns = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t held = e[i], k = i;
        uint64_t held_ns = end_ns(x, held);
        if (held_ns >= last_ns) {
            last_ns = held_ns;
            continue;
        }
        for (; k > 0 && end_ns(x, e[k - 1]) > held_ns; k--) e[k] = e[k - 1];
        e[k] = held;
    }
}

struct range {
    uint64_t least, most;
};

static void range_add(struct range *r, uint64_t ns) {
    r->least = ns < r->least ? ns : r->least;
    r->most = ns > r->most ? ns : r->most;
}

/* Stable; from `e`, with times in the range, into `sorted`; `end` is memory for count + 1 words. Buckets of equal
 * width, about as many as endings; one that got too much is sorted likewise by itself. Each level takes more than four
 * bits off the range, so there are at most 16. */
static void sort_by_end(const struct events *x, struct range r, uint32_t *e, uint32_t count, uint32_t *sorted,
                        uint32_t *end) {
    uint64_t least = r.least;
    uint32_t shift = 0, fullest = 0;
    while ((r.most - least) >> shift >= count) shift++;
    uint32_t buckets = (uint32_t)((r.most - least) >> shift) + 1;
    memset(end, 0, ((size_t)buckets + 1) * sizeof *end);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t filled = ++end[((end_ns(x, e[i]) - least) >> shift) + 1];
        fullest = filled > fullest ? filled : fullest;
    }
    for (uint32_t b = 0; b < buckets; b++) end[b + 1] += end[b];
    for (uint32_t i = 0; i < count; i++) sorted[end[(end_ns(x, e[i]) - least) >> shift]++] = e[i];
    uint32_t begin = 0;
    for (uint32_t b = 0; shift > 0 && fullest > INSERTION_MAX && b < buckets; begin = end[b++]) {
        uint32_t size = end[b] - begin;
        if (size <= INSERTION_MAX) continue;
        struct range within = {UINT64_MAX, 0};
        for (uint32_t i = begin; i < end[b]; i++) range_add(&within, end_ns(x, sorted[i]));
        memcpy(e + begin, sorted + begin, size * sizeof *e);
        uint32_t *own_end = xmalloc(((size_t)size + 1) * sizeof *own_end);
        sort_by_end(x, within, e + begin, size, sorted + begin, own_end);
        free(own_end);
    }
    if (shift > 0) sort_by_insertion(x, sorted, count);
}

/* A failed cas that saw another value was a read of that value. A list is not taken for one: histories of Jepsen's
 * kind repeat the argument there. */
static bool failed_cas_that_saw(const struct history *h, uint32_t op) {
    if (h->status[op] != OP_FAIL || !operation_compares(h->f[op])) return false;
    struct value argument = h->argument[op], seen = h->result[op];
    if (!value_is_scalar(seen)) return false;
    return is_pair(argument) && !history_value_equal(h, h->pool[argument.first], seen);
}

static bool returns(const struct history *h, uint32_t op) {
    return h->status[op] == OP_OK || failed_cas_that_saw(h, op);
}

struct judged all_returns(const struct history *h) {
    uint32_t count = 0;
    for (uint32_t op = 0; op < h->count; op++) count += returns(h, op);
    return JUDGED(count, ALL_SUCCESSES);
}

/* The indexes of the operations that return, in order of time; returns how many. */
static uint32_t order_returns(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t *order) {
    const struct events x = {h, ops, count};
    uint32_t n = 0;
    uint64_t last_ns = 0;
    bool in_order = true;
    struct range range = {UINT64_MAX, 0};
    for (uint32_t i = 0; i < count; i++) {
        uint64_t ns = end_ns(&x, i);
        uint32_t later = ops[i + LOOK_AHEAD < count ? i + LOOK_AHEAD : i];
        __builtin_prefetch(&h->complete_ns[later]);
        __builtin_prefetch(&h->invoke_ns[later]);
        __builtin_prefetch(&h->status[later]);
        if (!returns(h, ops[i])) continue;
        order[n++] = i;
        range_add(&range, ns);
        in_order &= last_ns <= ns;
        last_ns = ns;
    }
    if (in_order) return n;
    if (n <= SMALL_MAX) {
        sort_by_insertion(&x, order, n);
        return n;
    }
    uint32_t *scratch = xmalloc_large(ORDER_SCRATCH_WORDS(n) * sizeof *scratch);
    memcpy(scratch, order, n * sizeof *order);
    sort_by_end(&x, range, scratch, n, order, scratch + n);
    free(scratch);
    return n;
}

/* Whether one process made all events of an instant. They start at invocation i and at order[j]. */
static bool is_one_process(const struct events *x, uint32_t i, const uint32_t *order, uint32_t j, uint32_t ends) {
    const uint32_t *process_of = x->h->process;
    uint32_t process = process_of[x->ops[i]];
    uint64_t now_ns = begin_ns(x, i);
    bool alone = true;
    for (; i < x->count && begin_ns(x, i) == now_ns; i++) alone &= process_of[x->ops[i]] == process;
    for (; j < ends && end_ns(x, order[j]) == now_ns; j++) alone &= process_of[x->ops[order[j]]] == process;
    return alone;
}

uint32_t order_events_into(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t *invoked,
                           uint32_t *returned, size_t stride, uint32_t *order) {
    const struct events x = {h, ops, count};
    uint32_t ends = order_returns(h, ops, count, order), i = 0, position = 0;
    for (uint32_t k = 0; k < count; k++) returned[k * stride] = NONE;
    bool alone = false; /* one process made all events at the time of the current ending */
    for (uint32_t j = 0; j < ends; j++) {
        uint64_t now_ns = end_ns(&x, order[j]);
        while (i < count && begin_ns(&x, i) < now_ns) invoked[i++ * stride] = position++;
        if (i < count && begin_ns(&x, i) == now_ns && (j == 0 || end_ns(&x, order[j - 1]) < now_ns))
            alone = is_one_process(&x, i, order, j, ends);
        while (i < count && begin_ns(&x, i) == now_ns && (!alone || i <= order[j])) invoked[i++ * stride] = position++;
        returned[order[j] * stride] = position++;
    }
    while (i < count) invoked[i++ * stride] = position++;
    return ends;
}

uint32_t order_events(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t *invoked,
                      uint32_t *returned) {
    uint32_t *order = xmalloc_large(count * sizeof *order);
    uint32_t ends = order_events_into(h, ops, count, invoked, returned, 1, order);
    free(order);
    return ends;
}

bool timeline_make(struct timeline *t, const struct history *h, const uint32_t *ops, uint32_t count, struct memory *m) {
    *t = (struct timeline){.ops = ops, .count = count};
    t->invoked = memory_take(m, count, sizeof *t->invoked);
    t->returned = memory_take(m, count, sizeof *t->returned);
    t->events = memory_take(m, 2 * (uint64_t)count, sizeof *t->events);
    uint64_t scratch_bytes = ORDER_SCRATCH_WORDS(count) * sizeof *ops;
    if (m->budget->state != BUDGET_LEFT || !budget_claim(m->budget, scratch_bytes)) return false;
    t->positions = count + order_events_into(h, ops, count, t->invoked, t->returned, 1, t->events);
    budget_release(m->budget, scratch_bytes);
    for (uint32_t i = 0; i < count; i++) {
        t->events[t->invoked[i]] = i;
        if (t->returned[i] != NONE) t->events[t->returned[i]] = i | EVENT_RETURN;
    }
    return true;
}
