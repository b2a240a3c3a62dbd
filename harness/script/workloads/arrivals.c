/* Each origin has its own stream of random numbers, and knows only its oldest request that has not been sent. While
 * its clients are busy, that request falls behind the clock, so a queue of any length needs no memory.
 *
 * The requests of an origin prefer its nodes in turn, so that each node gets some. A request takes the free client with
 * the lowest number. Spare clients are therefore never used, and cannot change a run. */
#include "harness/script/workloads/arrivals.h"

#include <math.h>
#include <stdlib.h>

#define STREAM_ORIGINS UINT64_C(0x5b00000000)
#define GAP_MAX_NS 1e18 /* longer than any run, and far from an overflow */

struct sender {
    struct client_home home;
    uint32_t client;
    uint32_t node_end; /* the index after the last sender with the same home */
};

struct origin {
    struct prng prng;
    uint64_t interval_ns, due_ns; /* the mean interval, and the oldest request */
    uint32_t first, end;          /* its senders */
    uint32_t preferred;           /* the first sender of the node whose turn it is */
    uint32_t unsent_end;          /* one more than the index of its latest row in history.unsent; 0: none */
};

struct arrivals {
    struct arrivals_config config;
    struct sender *senders; /* sorted by region, node and number */
    uint64_t end_ns;        /* UINT64_MAX until it is closed */
    uint32_t origins_count;
    struct origin origins[];
};

size_t arrivals_size(uint32_t clients_count) {
    return sizeof(struct arrivals) + clients_count * (sizeof(struct origin) + sizeof(struct sender));
}

static int by_home(const void *left, const void *right) {
    const struct sender *a = left, *b = right;
    if (a->home.region != b->home.region) return a->home.region - b->home.region;
    if (a->home.node != b->home.node) return a->home.node - b->home.node;
    return order_u32(&a->client, &b->client);
}

static void list_senders(struct arrivals *a) {
    const struct arrivals_config *c = &a->config;
    struct sender *s = a->senders;
    for (uint32_t i = 0; i < c->clients_count; i++) {
        s[i].client = c->clients ? c->clients[i] : i;
        s[i].home = c->layout.homes ? c->layout.homes[s[i].client] : (struct client_home){.weight = 1};
    }
    qsort(s, c->clients_count, sizeof *s, by_home);

    for (uint32_t i = c->clients_count; i-- > 0;) {
        bool same = i + 1 < c->clients_count && s[i].home.region == s[i + 1].home.region &&
                    s[i].home.node == s[i + 1].home.node;
        s[i].node_end = same ? s[i + 1].node_end : i + 1;
    }
}

/* Returns the sum of the regions' weights. */
static uint32_t list_origins(struct arrivals *a) {
    const struct sender *s = a->senders;
    uint32_t weights = 0;
    for (uint32_t i = 0; i < a->config.clients_count; i = s[i].node_end) {
        bool new_region = i == 0 || s[i].home.region != s[i - 1].home.region;
        if (new_region) weights += s[i].home.weight;
        if (new_region || a->config.layout.pinned)
            a->origins[a->origins_count++] = (struct origin){.first = i, .preferred = i};
        a->origins[a->origins_count - 1].end = s[i].node_end;
    }
    return weights;
}

static uint32_t origins_in_region(const struct arrivals *a, uint8_t region) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < a->origins_count; i++) count += a->senders[a->origins[i].first].home.region == region;
    return count;
}

static void seed_origins(struct arrivals *a) {
    for (uint32_t i = 0; i < a->origins_count; i++)
        prng_seed(&a->origins[i].prng, hash_mix(a->config.seed, a->config.number), STREAM_ORIGINS + i);
}

/* Returns when the request is due that would follow time_ns by gap_ns at the normal rate. A surge makes the gap pass
 * faster by its factor. For example, if a surge of 4 begins at 10 s, a gap of 3 s after 9 s ends at 10.5 s. A Poisson
 * process remains one under such a change of time, and the requests before the first surge keep their times. */
static uint64_t after_gap(const struct arrivals *a, uint64_t time_ns, uint64_t gap_ns) {
    const struct surges *all = a->config.surges;
    for (uint32_t i = 0; all && i < all->count; i++) {
        const struct surge *s = &all->items[i];
        if (s->to_ns <= time_ns) continue;
        if (time_ns + gap_ns <= s->from_ns) break;
        if (time_ns < s->from_ns) {
            gap_ns -= s->from_ns - time_ns;
            time_ns = s->from_ns;
        }

        double needed_ns = fmin((double)gap_ns / s->factor, GAP_MAX_NS), left_ns = (double)(s->to_ns - time_ns);
        if (needed_ns <= left_ns) return time_ns + (uint64_t)ceil(needed_ns);
        gap_ns = (uint64_t)fmax((double)gap_ns - left_ns * s->factor, 0);
        time_ns = s->to_ns;
    }
    return time_ns + gap_ns;
}

struct arrivals *arrivals_init(void *memory, const struct arrivals_config *c) {
    assert(c->rate_hz > 0);
    struct arrivals *a = memory;
    *a = (struct arrivals){
        .config = *c, .end_ns = UINT64_MAX, .senders = (struct sender *)(a->origins + c->clients_count)};
    list_senders(a);
    a->config.clients = nullptr; /* the caller may free them */
    uint32_t weights = list_origins(a);
    seed_origins(a);

    double interval_ns = (double)NS_PER_S / c->rate_hz;
    for (uint32_t i = 0; i < a->origins_count; i++) {
        struct origin *o = &a->origins[i];
        struct client_home home = a->senders[o->first].home;
        o->interval_ns = (uint64_t)(interval_ns * weights * origins_in_region(a, home.region) / home.weight);
        /* Steady origins begin one after the other, so that their requests alternate. */
        uint64_t gap_ns = c->steady ? (uint64_t)(interval_ns * (i + 1)) : prng_exponential(&o->prng, o->interval_ns);
        o->due_ns = after_gap(a, c->start_ns, gap_ns);
    }
    return a;
}

void arrivals_reseed(struct arrivals *a, uint64_t seed) {
    if (seed == a->config.seed) return;
    a->config.seed = seed;
    seed_origins(a);
}

static void advance(const struct arrivals *a, struct origin *o) {
    o->due_ns = after_gap(a, o->due_ns, a->config.steady ? o->interval_ns : prng_exponential(&o->prng, o->interval_ns));
    o->preferred = a->senders[o->preferred].node_end;
    if (o->preferred == o->end) o->preferred = o->first;
}

/* Counts the origin's oldest request as unsent, and goes on to the next. */
static void drop(const struct arrivals *a, struct origin *o, uint64_t waited_ns) {
    struct history *h = a->config.history;
    struct unsent_requests *row = h && o->unsent_end ? &h->unsent[o->unsent_end - 1] : nullptr;
    if (row && o->due_ns - row->first_ns < UNSENT_SPAN_NS && row->waited_ns == waited_ns) {
        row->last_ns = o->due_ns;
        row->count++;
    } else if (h) {
        history_add_unsent(h,
                           (struct unsent_requests){o->due_ns, o->due_ns, waited_ns, 1, a->senders[o->first].client});
        o->unsent_end = h->unsent_count;
    }
    advance(a, o);
}

static void drop_expired(const struct arrivals *a, struct origin *o, uint64_t now_ns) {
    uint64_t timeout_ns = a->config.layout.timeout_ns;
    while (timeout_ns && o->due_ns + timeout_ns <= now_ns && o->due_ns < a->end_ns) drop(a, o, timeout_ns);
}

static const struct sender *free_sender(const struct arrivals *a, const struct origin *o, client_test *is_free,
                                        const void *ctx) {
    uint32_t i = o->preferred;
    do {
        if (is_free(ctx, a->senders[i].client)) return &a->senders[i];
        if (++i == o->end) i = o->first;
    } while (i != o->preferred);
    return nullptr;
}

void arrivals_oldest(const struct arrivals *a, struct arrival *next) {
    for (uint32_t i = 0; i < a->origins_count; i++)
        if (a->origins[i].due_ns < next->due_ns) *next = (struct arrival){a->origins[i].due_ns, next->client, i};
}

bool arrivals_next(struct arrivals *a, uint64_t now_ns, client_test *is_free, const void *ctx, struct arrival *out) {
    out->due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < a->origins_count; i++) {
        struct origin *o = &a->origins[i];
        drop_expired(a, o, now_ns);
        const struct sender *s = o->due_ns < out->due_ns ? free_sender(a, o, is_free, ctx) : nullptr;
        if (s) *out = (struct arrival){o->due_ns, s->client, i};
    }
    if (out->due_ns == UINT64_MAX) return false;

    if (out->due_ns >= a->end_ns) arrivals_oldest(a, out);
    return true;
}

void arrivals_take(struct arrivals *a, uint32_t origin, uint64_t time_ns) {
    assert(origin < a->origins_count);
    if (time_ns > a->origins[origin].due_ns)
        arrivals_skip(a, time_ns);
    else
        advance(a, &a->origins[origin]);
}

void arrivals_skip(struct arrivals *a, uint64_t until_ns) {
    for (struct origin *o = a->origins; o < a->origins + a->origins_count; o++) {
        if (o->due_ns >= until_ns) continue;
        o->due_ns = until_ns;
        advance(a, o);
    }
}

bool arrivals_close(struct arrivals *a, uint64_t end_ns, uint64_t now_ns) {
    bool waiting = false;
    a->end_ns = end_ns;
    for (struct origin *o = a->origins; o < a->origins + a->origins_count; o++) {
        drop_expired(a, o, now_ns);
        waiting |= o->due_ns < end_ns;
    }
    return waiting;
}

void arrivals_stop(struct arrivals *a, uint64_t now_ns) {
    for (struct origin *o = a->origins; o < a->origins + a->origins_count; o++) {
        drop_expired(a, o, now_ns);
        while (o->due_ns < now_ns && o->due_ns < a->end_ns) drop(a, o, 0);
    }
}
