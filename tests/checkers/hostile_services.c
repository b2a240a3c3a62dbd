/* Histories for the checks that know only operations of their own, such as leases: those of the benchmark, with results
 * that the service did not give. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "harness/cli/bench/histories.h"
#include "tests/checkers/hostile.h"

#define OPS_MIN 100u      /* in fewer, some services only write, or only read */
#define POOL_MAX 3000000u /* elements of lists in a history */

static const struct bench_service {
    const char *check;
    struct history *(*make)(const struct bench_shape *shape, uint64_t seed);
    uint32_t clients_max; /* all of them have an operation open; where each gets all changes, that is much */
    uint32_t ops_per_key; /* at least */
} services[] = {
    {"leases", bench_leases, 1000, 1},
    {"tasks", bench_tasks, 1000, 1},
    {"fencing", bench_fencing, 1000, 1},
    {"watch", bench_watches, 30, 50},
    {"log", bench_logs, 30, 50},
    {"write-skew", bench_write_skew, 1000, 1},
    {"monotonic", bench_monotonic, 1000, 1},
    {"sequential-writes", bench_sequential_writes, 1000, 1},
};

static struct value lie(const struct hostile *o, struct history *h, struct prng *p) {
    static const int64_t extremes[] = {INT64_MIN, INT64_MAX, -1, 0};
    char text[32];
    uint64_t number = prng_below(p, h->count);
    switch (o->values) {
    case VALUES_FEW: return VALUE_OF_INT((int64_t)number % 5);
    case VALUES_HUGE: return VALUE_OF_INT((int64_t)prng_next(p));
    case VALUES_EXTREME: return VALUE_OF_INT(extremes[number % 4]);
    case VALUES_NIL: return VALUE_OF_NIL;
    case VALUES_NESTED: return history_pair(h, VALUE_OF_INT((int64_t)number), VALUE_OF_NIL);
    case VALUES_STRINGS:
    case VALUES_LONG_STRINGS:
        snprintf(text, sizeof text, "v%" PRIu64, number);
        return (struct value){.kind = VALUE_STRING, .string = history_intern(h, text)};
    default: return VALUE_OF_INT((int64_t)number);
    }
}

/* The same with the lie in place of all of it, or of a part. Lists are copied: arguments may have the same parts. */
static struct value changed(struct history *h, struct prng *p, struct value v, struct value with) {
    if (v.kind != VALUE_LIST || v.size == 0 || h->pool_count + v.size > POOL_MAX || prng_below(p, 4) == 0) return with;
    struct value *items = xmalloc(v.size * sizeof *items);
    memcpy(items, h->pool + v.first, v.size * sizeof *items);
    uint64_t at = prng_below(p, v.size);
    items[at] = changed(h, p, items[at], with);
    v = history_list(h, items, v.size);
    free(items);
    return v;
}

static uint64_t other_time(const struct hostile *o, uint64_t ns) {
    return o->times == TIMES_EQUAL ? 1 : o->times == TIMES_OFTEN_EQUAL ? ns >> 16 : ns;
}

static void spoil(const struct hostile *o, struct history *h) {
    struct prng p;
    prng_seed(&p, o->seed, 2);
    for (uint32_t op = 0; op < h->count; op++) {
        h->invoke_ns[op] = other_time(o, h->invoke_ns[op]);
        h->complete_ns[op] = other_time(o, h->complete_ns[op]);
        if (o->processes_once) h->process[op] = op * 2654435761u;
        if (h->status[op] != OP_OK) continue;
        if (prng_chance(&p, o->lies_ppm)) h->result[op] = changed(h, &p, h->result[op], lie(o, h, &p));
        if (!prng_chance(&p, o->fail_ppm)) continue;
        h->status[op] = OP_FAIL;
        h->result[op] = VALUE_OF_NIL;
    }
    if (o->times == TIMES_LIE) h->complete_ns[prng_below(&p, h->count)] = prng_next(&p) >> 40;
}

struct history *hostile_service_history(const struct hostile *o) {
    const struct bench_service *s = services, *end = services + sizeof services / sizeof *services;
    while (s < end && strcmp(s->check, o->check) != 0) s++;
    if (s == end) return nullptr;
    struct bench_shape shape = {.ops = OPS_MIN + o->ops, .keys = 1 + o->keys, .info_ppm = o->info_ppm};
    if (shape.keys > shape.ops / s->ops_per_key) shape.keys = shape.ops / s->ops_per_key;
    shape.clients = (o->clients < s->clients_max ? o->clients + 1 : s->clients_max) / 2 * 2; /* some work in pairs */
    struct history *h = s->make(&shape, o->seed);
    spoil(o, h);
    return h;
}
