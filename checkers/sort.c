/* Sorting within a budget: items by qsort in runs, which are merged; and numbers that stand for something. */
#include "checkers/internal.h"

#define RUN 65536u /* items that are sorted without a look at the clock: some milliseconds */

typedef int order_function(const void *a, const void *b);

/* Merges the first items, `left` of them, with those behind them. `spare` has room for the first ones. */
static void merge_items(struct budget *b, uint8_t *items, uint64_t left, uint64_t count, size_t size,
                        order_function *order, uint8_t *spare) {
    uint8_t *a = spare, *a_end = spare + left * size, *c = items + left * size, *end = items + count * size;
    if (order(c - size, c) <= 0) return;
    memcpy(spare, items, left * size);
    for (uint8_t *out = items; a < a_end && !budget_spent(b); out += size) {
        uint8_t **next = c < end && order(c, a) < 0 ? &c : &a;
        memcpy(out, *next, size);
        *next += size;
    }
}

bool sort_within(struct budget *b, void *items, uint64_t count, size_t size, order_function *order) {
    if (count <= RUN) {
        if (count) qsort(items, count, size, order);
        return !budget_spent_by(b, (uint32_t)count);
    }
    struct memory memory = {.budget = b};
    uint8_t *all = items, *spare = memory_take(&memory, count, size);
    for (uint64_t at = 0; at < count && spare && !budget_spent_now(b); at += RUN)
        qsort(all + at * size, count - at < RUN ? count - at : RUN, size, order);
    for (uint64_t run = RUN; run < count && spare; run *= 2)
        for (uint64_t at = 0; at + run < count && !budget_spent_now(b); at += 2 * run)
            merge_items(b, all + at * size, run, count - at < 2 * run ? count - at : 2 * run, size, order, spare);
    memory_free(&memory);
    return b->state == BUDGET_LEFT;
}

int order_ranks(const void *a, const void *b) {
    const struct ranked_index *x = a, *y = b;
    if (x->rank != y->rank) return x->rank < y->rank ? -1 : 1;
    return x->index < y->index ? -1 : x->index > y->index;
}

/* Runs that are in order already stay as they are, so what is nearly sorted takes nearly linear time. */
static void merge_numbers(const uint32_t *from, uint32_t middle, uint32_t count, uint32_t *to, before_function *before,
                          const void *context) {
    uint32_t i = 0, k = middle;
    if (middle >= count || !before(context, from[middle], from[middle - 1])) {
        memcpy(to, from, count * sizeof *to);
        return;
    }
    for (uint32_t at = 0; at < count; at++)
        to[at] = k == count || (i < middle && !before(context, from[k], from[i])) ? from[i++] : from[k++];
}

bool sort_numbers(uint32_t *numbers, uint32_t count, before_function *before, const void *context, struct budget *b) {
    struct memory memory = {.budget = b};
    uint32_t *from = numbers, *to = memory_take(&memory, count, sizeof *to);
    for (uint64_t run = 1; to && run < count; run *= 2) {
        for (uint64_t at = 0; at < count && !budget_spent_by(b, (uint32_t)run); at += 2 * run) {
            uint32_t size = (uint32_t)(count - at < 2 * run ? count - at : 2 * run);
            merge_numbers(from + at, (uint32_t)run, size, to + at, before, context);
        }
        uint32_t *swapped = from;
        from = to;
        to = swapped;
    }
    if (to && from != numbers) memcpy(numbers, from, count * sizeof *numbers);
    memory_free(&memory);
    return b->state == BUDGET_LEFT;
}

bool completes_before(const void *history, uint32_t a, uint32_t b) {
    const struct history *h = history;
    return h->complete_ns[a] < h->complete_ns[b];
}
