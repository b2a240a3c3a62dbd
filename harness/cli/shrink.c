/* Makes a failing run smaller. It tries the edits of harness/hunt/ on the plan of the run, and keeps each after which
 * the run still fails for the same cause. An edit also changes the timing, so later rounds give it more seeds.
 *
 * The lowest try that fails wins, and effort is counted in events. So the result depends neither on the number of
 * workers nor on the machine, unless the time runs out. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/clock.h"

#define WALL_MAX_NS (25 * NS_PER_S)
#define WALL_MAX_EXTERNAL_NS (120 * NS_PER_S)
#define EFFORT_MAX 30000000u /* events, after which nothing more is removed */
#define EFFORT_OF_A_RUN 500u /* beside its events */

struct search {
    const char *cause;
    uint32_t jobs;
    uint64_t deadline_wall_ns, effort, effort_max;
    struct plan best;
    struct pool_report result; /* of its run */
    /* The round under way tries these edits, each with the seed of the best plan, then each with the next seed, ... */
    const struct edit *edit;
    uint32_t *numbers, count;
    struct pool_report lowest;
};

static struct plan candidate(const struct search *s, uint64_t index) {
    struct plan p = plan_copy(&s->best);
    s->edit->apply(&p, s->numbers[index % s->count]);
    if (index >= s->count) p.seed = 1 + hash_mix(s->effort, index) % 9999;
    return p;
}

static void work(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct search *s = ctx;
    struct buffer text = {0};
    struct plan p = candidate(s, index);
    struct run_options o = plan_write(&p, &text);
    pool_run_scenario(NULL, &o, o.seed, interrupted, out, NULL);
    if (out->verdict != VERDICT_INVALID || strcmp(out->cause, s->cause) != 0)
        *out = (struct pool_report){.index = index};
    buffer_free(&text);
    plan_free(&p);
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct search *s = ctx;
    if (r->verdict == VERDICT_INVALID && r->index < s->lowest.index) s->lowest = *r;
}

/* Tries the edits of a family, from the one with the number *next on. True: one of them was kept. */
static bool try_edits(struct search *s, const struct edit *edit, uint32_t *next, uint32_t seeds) {
    if (s->effort >= s->effort_max || monotonic_ns() >= s->deadline_wall_ns || cli_interrupted) return false;
    uint32_t all = edit->count(&s->best);
    s->edit = edit;
    s->numbers = xrealloc(s->numbers, (all + 1) * sizeof *s->numbers);
    s->count = 0;
    for (uint32_t n = *next; n < all; n++) {
        struct plan p = plan_copy(&s->best);
        if (edit->apply(&p, n)) s->numbers[s->count++] = n;
        plan_free(&p);
    }
    uint64_t cost = s->result.events + EFFORT_OF_A_RUN, affordable = (s->effort_max - s->effort) / cost + 1;
    struct pool pool = {.jobs = s->jobs,
                        .count = s->count * seeds < affordable ? s->count * seeds : affordable,
                        .deadline_wall_ns = s->deadline_wall_ns,
                        .stop_at_failure = true,
                        .work = work,
                        .on_report = on_report,
                        .ctx = s};
    s->lowest.index = pool.count;
    bool kept = pool.count && pool_run(&pool, NULL) == 0 && s->lowest.index < pool.count;
    if (kept) {
        struct plan p = candidate(s, s->lowest.index);
        plan_free(&s->best);
        s->best = p;
        s->best.end_ns = s->lowest.end_ns;
        s->result = s->lowest;
        *next = s->numbers[s->lowest.index % s->count];
    }
    s->effort += (s->lowest.index + kept) * cost;
    return kept;
}

static bool try_all(struct search *s, const struct edit *edits, uint32_t seeds) {
    bool progress = false;
    for (const struct edit *edit = edits; edit->count; edit++)
        for (uint32_t next = 0; try_edits(s, edit, &next, seeds);) progress = true;
    return progress;
}

static void remove_all(struct search *s, uint32_t seeds) {
    while (try_all(s, edits_that_remove, seeds)) {
    }
}

static uint32_t one(const struct plan *p) {
    return 1;
}

static bool leave(struct plan *p, uint32_t n) {
    return true;
}

static bool reproduces(struct search *s, uint32_t seeds) {
    return try_edits(s, &(struct edit){one, leave}, &(uint32_t){0}, seeds);
}

/* Lists cannot express everything, such as a nemesis that steers a generator. Then more of the original stays. */
static void find_a_start(struct search *s, uint32_t seeds) {
    if (reproduces(s, seeds)) return;
    s->best.has_ops = false;
    s->best.ops_count = 0;
    if (reproduces(s, seeds)) return;
    s->best.has_timeline = false;
    s->best.events_count = 0;
}

/* "The second vote from n3 is lost" survives a change of the protocol; "a fifth of all messages" needs its seed. */
static void name_messages(struct search *s) {
    struct plan before = plan_copy(&s->best);
    struct pool_report result = s->result;
    bool named = plan_name_messages(&s->best) && reproduces(s, 16);
    if (named) remove_all(s, 1);
    if (named && s->best.events_count <= (before.events_count < 4 ? 4 : before.events_count)) {
        plan_free(&before);
        return;
    }
    plan_free(&s->best);
    s->best = before;
    s->result = result;
}

static void search(struct search *s, bool external) {
    uint64_t wall_ns = external ? WALL_MAX_EXTERNAL_NS : WALL_MAX_NS;
    s->deadline_wall_ns = monotonic_ns() + wall_ns / 4 * 3;
    s->effort_max = external ? UINT64_MAX / 2 : EFFORT_MAX;
    find_a_start(s, external ? 2 : 16);
    for (uint32_t seeds = 1; seeds <= 64; seeds *= 4) remove_all(s, seeds);
    s->deadline_wall_ns += wall_ns / 4;
    s->effort_max += EFFORT_MAX / 4;
    name_messages(s);
    s->effort_max += EFFORT_MAX / 4;
    for (uint32_t seeds = 1; seeds <= 16; seeds *= 16) {
        try_all(s, edits_that_simplify, seeds);
        remove_all(s, 1);
    }
}

int shrink(const struct run_options *o, const struct pool_report *failure, uint32_t jobs, struct shrunk *out,
           struct error *e) {
    struct plan_origin origin;
    struct search s = {.cause = failure->cause, .jobs = jobs, .result = *failure};
    uint64_t start_ns = monotonic_ns();
    int failed = plan_record(o, &origin, &s.best, e);
    if (!failed) {
        search(&s, o->adapter != NULL);
        *out = (struct shrunk){.seed = s.best.seed,
                               .nodes = s.best.world.nodes,
                               .ops = s.result.ops,
                               .faults = s.best.has_timeline ? s.best.events_count : origin.history->faults_count,
                               .wall_seconds = (double)(monotonic_ns() - start_ns) / 1e9};
        buffer_printf(&out->text, "-- Found by harrow hunt%s%s:\n-- %.*s\n", *o->mutant ? " with the mutant " : "",
                      o->mutant, (int)strcspn(s.result.why, "\r\n"), s.result.why);
        plan_write(&s.best, &out->text);
    }
    free(s.numbers);
    plan_free(&s.best);
    plan_origin_free(&origin);
    return failed;
}
