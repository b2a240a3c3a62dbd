/* A radix sort that begins with the lowest digit. It counts from the least key, so latencies of up to 8 s, in
 * nanoseconds, take three passes. */
#include "base/sort.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/base.h"

constexpr unsigned DIGIT_BITS = 11;
constexpr size_t DIGITS = 1u << DIGIT_BITS;

struct pass {
    size_t count, item_words;
    uint64_t least;
    unsigned shift;
};

static size_t digit_of(const struct pass *p, const uint64_t *item) {
    return (*item - p->least) >> p->shift & (DIGITS - 1);
}

static void distribute(const struct pass *p, const uint64_t *from, uint64_t *to) {
    size_t starts[DIGITS + 1] = {};
    const uint64_t *end = from + p->count * p->item_words;
    for (const uint64_t *item = from; item < end; item += p->item_words) starts[digit_of(p, item) + 1]++;
    for (size_t digit = 1; digit < DIGITS; digit++) starts[digit] += starts[digit - 1];

    for (const uint64_t *item = from; item < end; item += p->item_words) {
        uint64_t *place = to + starts[digit_of(p, item)]++ * p->item_words;
        for (size_t word = 0; word < p->item_words; word++) memcpy(place + word, item + word, sizeof *place);
    }
}

void sort_by_u64(void *items, size_t count, size_t item_bytes) {
    assert(item_bytes >= sizeof(uint64_t) && item_bytes % sizeof(uint64_t) == 0);
    struct pass p = {count, item_bytes / sizeof(uint64_t), UINT64_MAX};
    uint64_t *from = items, greatest = 0;
    bool is_sorted = true;
    for (size_t i = 0; i < count; i++) {
        uint64_t key = from[i * p.item_words];
        is_sorted &= key >= greatest;
        p.least = MIN(p.least, key);
        greatest = MAX(greatest, key);
    }
    if (is_sorted) return;

    uint64_t *spare = xmalloc(count * item_bytes), *to = spare;
    for (; p.shift < 64 && (greatest - p.least) >> p.shift; p.shift += DIGIT_BITS) {
        uint64_t *filled = to;
        distribute(&p, from, to);
        to = from;
        from = filled;
    }
    if (from == spare) memcpy(items, spare, count * item_bytes);
    free(spare);
}
