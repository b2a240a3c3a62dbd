/* Counts the offered load of a time, and how much of it was useful. The check throughput_recovers and the page of a run
 * show the same counts. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/sort.h"
#include "history/figures/figures.h"

struct load_served load_between(const struct due_operations *d, struct span when, uint64_t timeout_ns) {
    struct load_served n = {};
    BISECT(size_t, first, 0, d->count, d->ops[first].due_ns < when.start_ns);
    for (const struct due_operation *r = d->ops + first; r < d->ops + d->count && r->due_ns < when.end_ns; r++) {
        n.offered += r->count;
        n.useful += r->answered && r->latency_ns <= timeout_ns;
    }
    return n;
}

struct retries retries_of(const struct history *h) {
    struct retries out = {.start_ns = xmalloc((h->tries_count + (size_t)1) * sizeof *out.start_ns)};
    bool *has_failed = xcalloc(h->count + (size_t)1, sizeof *has_failed); /* the latest try of each operation */
    for (uint32_t i = 0; i < h->tries_count; i++) {
        const struct try_record *t = &h->tries[i];
        if (has_failed[t->op] && history_is_load(h, t->op)) out.start_ns[out.count++] = t->start_ns;
        has_failed[t->op] = t->outcome != TRY_ANSWERED && t->outcome != TRY_SESSION;
    }
    free(has_failed);
    sort_by_u64(out.start_ns, out.count, sizeof *out.start_ns);
    return out;
}

size_t retries_between(const struct retries *r, struct span when) {
    return first_at_or_after(r->start_ns, r->count, when.end_ns) -
           first_at_or_after(r->start_ns, r->count, when.start_ns);
}
