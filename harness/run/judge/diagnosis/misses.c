/* Explains a missed limit of latency, success or throughput by its misses, such as the slow requests.
 *
 * The "excess" of a time is its fraction of all misses, less its fraction of all other trials. It ranks both periods
 * and faults. A mere count of the misses would not do: a harmless fault that lasts for the whole run meets all of them,
 * but has an excess of 0. A slow disk that meets 95 % of the slow writes and 3 % of the fast ones has 0.92. */
#include "harness/run/judge/diagnosis/diagnosis.h"

#include <stdlib.h>
#include <sys/param.h>

#define EXCESS_MIN 0.3 /* if no period has this much, the misses are spread over the run */
#define RISK_FACTOR 2  /* a fault stands out if misses are this much more frequent in it than without faults */

struct tally {
    uint64_t misses, others;
};

void trials_add(struct trials *all, struct trial t) {
    ARRAY_ROOM(all->items, all->count, all->capacity);
    all->items[all->count++] = t;
}

static struct tally with_trial(struct tally sum, const struct trial *t) {
    *(t->missed ? &sum.misses : &sum.others) += t->count;
    return sum;
}

static double excess(struct tally part, struct tally whole) {
    return (double)part.misses / (double)whole.misses - (double)part.others / (double)MAX(whole.others, 1);
}

static double risk(struct tally t) {
    return t.misses ? (double)t.misses / (double)(t.misses + t.others) : 0;
}

/* Finds the period with the greatest excess, as a maximum subarray; or else takes that of all misses. */
static void find_period(const struct trials *all, struct tally whole, struct diagnosis *d) {
    d->from_ns = UINT64_MAX;
    d->misses_in_period = whole.misses;
    for (const struct trial *t = all->items; t < all->items + all->count; t++) {
        if (!t->missed) continue;
        d->from_ns = MIN(d->from_ns, t->time_ns);
        d->to_ns = t->time_ns;
    }

    struct tally sum = {};
    double best = EXCESS_MIN;
    for (const struct trial *t = all->items, *first = t; t < all->items + all->count; t++) {
        sum = with_trial(sum, t);
        if (excess(sum, whole) <= 0) {
            sum = (struct tally){};
            first = t + 1;
        } else if (excess(sum, whole) > best) {
            best = excess(sum, whole);
            d->from_ns = first->time_ns;
            d->to_ns = t->time_ns;
            d->misses_in_period = sum.misses;
        }
    }
}

struct slice { /* of the sorted trials */
    size_t first, end;
};

static struct slice trials_meeting(const struct trials *all, const struct suspect *s, uint64_t miss_ns) {
    BISECT(size_t, first, 0, all->count, all->items[first].time_ns + miss_ns <= s->from_ns);
    BISECT(size_t, end, first, all->count, all->items[end].time_ns < s->to_ns);
    return (struct slice){first, end};
}

/* The suspects are sorted by their starts. */
static struct tally tally_calm(const struct trials *all, const struct suspect *suspects, size_t count,
                               uint64_t miss_ns) {
    struct tally calm = {};
    for (size_t i = 0, next = 0; i <= count; i++) {
        struct slice met = i < count ? trials_meeting(all, &suspects[i], miss_ns) : (struct slice){all->count};
        for (; next < met.first; next++) calm = with_trial(calm, &all->items[next]);
        next = MAX(next, met.end);
    }
    return calm;
}

/* Returns the suspect with the greatest excess among those that stand out, or one without misses. Its trials are then
 * taken out, so that a fault which merely overlaps it does not come second. */
static struct suspect take_suspect(struct trials *all, const struct suspect *suspects, size_t count, uint64_t miss_ns,
                                   struct tally calm) {
    struct tally *before = xcalloc(all->count + 1, sizeof *before);
    for (size_t i = 0; i < all->count; i++) before[i + 1] = with_trial(before[i], &all->items[i]);

    struct suspect best = {};
    double most = 0;
    for (const struct suspect *s = suspects; s < suspects + count; s++) {
        struct slice met = trials_meeting(all, s, miss_ns);
        struct tally own = {before[met.end].misses - before[met.first].misses,
                            before[met.end].others - before[met.first].others};
        if (!own.misses || risk(own) < RISK_FACTOR * risk(calm)) continue;
        if (best.misses && excess(own, before[all->count]) <= most) continue;
        most = excess(own, before[all->count]);
        best = *s;
        best.misses = own.misses;
    }
    free(before);

    struct slice taken = trials_meeting(all, &best, miss_ns);
    for (size_t i = taken.first; i < taken.end; i++) all->items[i].count = 0;
    return best;
}

static int order_suspects(const void *left, const void *right) {
    const struct suspect *a = left, *b = right;
    if (a->from_ns != b->from_ns) return order_u64(&a->from_ns, &b->from_ns);
    return a->is_surge != b->is_surge ? a->is_surge - b->is_surge : order_u32(&a->fault, &b->fault);
}

static void find_suspects(const struct facts *f, struct trials *all, struct diagnosis *d) {
    size_t count;
    struct suspect *suspects = suspects_of(f, &count);
    qsort(suspects, count, sizeof *suspects, order_suspects);
    struct tally calm = tally_calm(all, suspects, count, d->miss_ns);
    d->calm_misses = calm.misses;
    for (uint32_t i = 0; i < SUSPECTS_MAX; i++) d->suspects[i] = take_suspect(all, suspects, count, d->miss_ns, calm);
    free(suspects);
}

static int order_trials(const void *left, const void *right) {
    const struct trial *a = left, *b = right;
    return a->time_ns != b->time_ns ? order_u64(&a->time_ns, &b->time_ns) : a->missed - b->missed;
}

struct diagnosis locate_misses(const struct facts *f, enum trouble trouble, uint64_t miss_ns, struct trials *all) {
    struct tally whole = {};
    for (size_t i = 0; i < all->count; i++) whole = with_trial(whole, &all->items[i]);
    struct diagnosis d = {(uint8_t)trouble, .miss_ns = miss_ns, .misses = whole.misses};
    if (d.misses) {
        qsort(all->items, all->count, sizeof *all->items, order_trials);
        find_period(all, whole, &d);
        find_suspects(f, all, &d);

        uint64_t length_ns = trouble == TROUBLE_LOW_RATE ? miss_ns : 0; /* of one trial */
        d.noticed_ns = d.from_ns + length_ns;
        d.to_ns = MIN(d.to_ns + length_ns, f->end_ns);
    }
    free(all->items);
    *all = (struct trials){};
    return d;
}
