/* harrow test: runs the seeds of a suite's tests on several processes, and decides the exit status. */
#include "harness/search/suite/suite_internal.h"

#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/clock.h"

/* Limits for each test in a suite with --for. */
#define TIMED_REPORTS_MAX 10u     /* later failures are listed, but get no report */
#define TIMED_BROKEN_RUNS_MAX 10u /* after this many refused or crashed runs, the test stops */

/* Returns whether test a should get a worker before test b. Spreads the workers, so a hung test blocks no others. */
static bool has_priority(const struct suite *s, const struct test *a, const struct test *b) {
    const struct test_progress *x = a->progress, *y = b->progress;
    if (!s->timed) return x->running < y->running;
    if (!x->spent_ns != !y->spent_ns) return x->spent_ns ? y->running > 0 : x->running == 0;
    return x->spent_ns ? x->spent_ns / a->weight < y->spent_ns / b->weight : x->running < y->running;
}

/* Picks the next run for a worker. Returns the test's index in the upper 32 bits and the seed's offset in the lower. */
static uint64_t claim_next_seed(void *ctx) {
    const struct suite *s = ctx;
    for (;;) {
        size_t best = SIZE_MAX;
        for (size_t i = 0; i < s->count; i++) {
            const struct test *t = s->tests[i];
            if (t->error || t->progress->closed || t->progress->started == t->seeds) continue;
            if (best == SIZE_MAX || has_priority(s, t, s->tests[best])) best = i;
        }
        if (best == SIZE_MAX) return POOL_NO_INDEX;
        struct test_progress *p = s->tests[best]->progress;
        uint64_t seed = p->started;
        if (seed == s->tests[best]->seeds || !atomic_compare_exchange_strong(&p->started, &seed, seed + 1)) continue;
        if (!shard_wants(s->c->shard, (uint64_t)best << 32 | seed)) continue;
        p->running++;
        return (uint64_t)best << 32 | seed;
    }
}

static enum outcome outcome_of(const struct test *t, const struct pool_report *r) {
    if (r->crashed || r->refused) return r->crashed ? OUTCOME_CRASHED : OUTCOME_REFUSED;
    if (r->verdict != VERDICT_INVALID) return r->verdict == VERDICT_VALID ? OUTCOME_VALID : OUTCOME_UNKNOWN;
    return t->expected && (!*t->expected || strcmp(t->expected, r->check) == 0) ? OUTCOME_EXPECTED : OUTCOME_INVALID;
}

static void run_seed(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct suite *s = ctx;
    const struct test *t = s->tests[index >> 32];
    uint64_t start_ns = monotonic_ns();
    bool storing = s->c->given[OPTION_OUT];
    struct run_options o = t->options;
    struct measured measured;
    o.seed += (uint32_t)index;
    o.report = storing && cli_real_time(s->c);
    if (storing || s->baseline)
        worker_measure(cli_rundb_path(s->c), &o, baseline_is_first_edition(s, t), interrupted, out, &measured);
    else
        worker_run(cli_rundb_path(s->c), &o, o.seed, interrupted, out, NULL);
    /* Count the time before the report is written. Otherwise, a failing test would get fewer seeds. */
    t->progress->spent_ns += monotonic_ns() - start_ns;
    bool needs_report = storing && !o.report && !*interrupted && outcome_of(t, out) == OUTCOME_INVALID;
    if (needs_report && (!s->timed || t->progress->reports++ < TIMED_REPORTS_MAX)) {
        struct pool_report stored = {0};
        o.report = true;
        worker_run(cli_rundb_path(s->c), &o, o.seed, interrupted, &stored, NULL);
        if (stored.verdict == VERDICT_INVALID) memcpy(out->run, stored.run, sizeof out->run);
    }
    t->progress->running--;
}

static bool restore_seed(void *ctx, const struct pool_report *r, const json_t *detail) {
    const struct suite *s = ctx;
    return (uint32_t)r->index < s->tests[r->index >> 32]->seeds;
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct suite *s = ctx;
    struct test *t = s->tests[r->index >> 32];
    enum outcome outcome = outcome_of(t, r);
    while (t->results_count <= (uint32_t)r->index) {
        ARRAY_ROOM(t->results, t->results_count, t->results_capacity);
        t->results[t->results_count++] = (struct seed_result){0};
    }
    t->results[(uint32_t)r->index] =
        outcome == OUTCOME_VALID
            ? (struct seed_result){outcome, r->wall_seconds}
            : (struct seed_result){outcome, r->wall_seconds, xstrdup(r->check), xstrdup(r->why), xstrdup(r->run)};
    if (!t->done++ || r->ops_ok < t->ops_ok_min) t->ops_ok_min = r->ops_ok;
    findings_collect(&t->findings, r, t->options.seed + (uint32_t)r->index);
    t->counts[outcome]++;
    t->ops_ok += r->ops_ok;
    t->seconds += r->wall_seconds;
    s->done++;
    s->unknown += outcome == OUTCOME_UNKNOWN && !t->expected;
    if (outcome == OUTCOME_VALID && r->measured) baseline_add_run(t, r);
    uint64_t broken = t->counts[OUTCOME_CRASHED] + t->counts[OUTCOME_REFUSED];
    if (s->timed && (outcome == OUTCOME_EXPECTED || broken >= TIMED_BROKEN_RUNS_MAX)) t->progress->closed = true;
    if (t->done == t->due) test_print(s, t);
}

/* Rewrites the JUnit file regularly, so that it is current even after kill -9. A pipe is written only once, at the
 * end. */
static void on_tick(void *ctx) {
    struct suite *s = ctx;
    struct stat info;
    const char *junit = s->c->given[OPTION_JUNIT];
    uint64_t now_ns = monotonic_ns();
    if (s->interrupts_seen != interrupt_count) {
        s->interrupts_seen = interrupt_count;
        s->next_junit_ns = 0;
        suite_print_running(s);
    }
    progress_line_text(&s->line, "%lu runs in %.0f s", s->done, progress_line_seconds(&s->line));
    if (!junit || now_ns < s->next_junit_ns) return;
    if (lstat(junit, &info) || S_ISREG(info.st_mode))
        suite_write_junit(s, NULL); /* only the final write reports errors */
    s->next_junit_ns = now_ns + NS_PER_S / 2 + 50 * (monotonic_ns() - now_ns);
}

bool test_is_complete(const struct suite *s, const struct test *t) {
    bool stopped = interrupt_count || *shard_gaps(s->c->shard);
    return !t->error && (t->done == t->due || (s->timed && s->ended && t->done && !stopped));
}

enum verdict test_expectation(const struct test *t) {
    if (!t->expected || t->counts[OUTCOME_EXPECTED]) return VERDICT_VALID;
    if (t->due < t->seeds) return VERDICT_VALID; /* another shard may have the failure, so the merge decides */
    return t->counts[OUTCOME_VALID] == t->seeds ? VERDICT_INVALID : VERDICT_UNKNOWN;
}

/* Returns the test's verdict, ignoring unknown runs; --max-unknown limits their share of the whole suite instead. */
static enum verdict verdict_without_unknown_runs(const struct suite *s, const struct test *t) {
    bool finished = test_is_complete(s, t) && !t->counts[OUTCOME_CRASHED] && !t->counts[OUTCOME_REFUSED];
    if (t->counts[OUTCOME_INVALID]) return VERDICT_INVALID;
    return finished ? verdict_merge(test_expectation(t), t->baseline) : VERDICT_UNKNOWN;
}

enum verdict test_verdict(const struct suite *s, const struct test *t) {
    bool unknown = t->counts[OUTCOME_UNKNOWN] && !t->expected;
    return verdict_merge(verdict_without_unknown_runs(s, t), unknown ? VERDICT_UNKNOWN : VERDICT_VALID);
}

bool suite_has_too_many_unknown(const struct suite *s) {
    return s->unknown * 100 > s->done * s->c->number[OPTION_MAX_UNKNOWN];
}

static int finish_suite(struct suite *s) {
    struct error e = {{0}};
    enum verdict verdict = suite_has_too_many_unknown(s) ? VERDICT_UNKNOWN : VERDICT_VALID;
    bool crashed = false, refused = false;
    for (size_t i = 0; i < s->count; i++) test_print(s, s->tests[i]);
    int write_failed = s->baseline && baseline_compare(s, &e);
    if (s->baseline_unused || *shard_gaps(s->c->shard)) verdict = verdict_merge(verdict, VERDICT_UNKNOWN);
    for (size_t i = 0; i < s->count; i++) {
        const struct test *t = s->tests[i];
        verdict = verdict_merge(verdict, verdict_without_unknown_runs(s, t));
        crashed |= t->counts[OUTCOME_CRASHED] > 0;
        refused |= t->error || t->counts[OUTCOME_REFUSED];
    }
    if (s->c->given[OPTION_OUT]) {
        suite_log(s);
        write_failed |= interrupt_count < 2 && cli_write_index(s->c, &e);
        cli_warn_if_rundb_large(s->c);
    }
    suite_print_end(s, verdict);
    int status = cli_verdict_status(verdict);
    if (verdict != VERDICT_INVALID && (crashed || refused)) status = crashed ? EXIT_INTERNAL : EXIT_USAGE;
    return write_failed ? cli_write_failed(status, s->c, &e) : status;
}

static int run_suite(struct suite *s, struct test_progress *shared) {
    struct pool p = {.jobs = cli_jobs(s->c),
                     .count = (uint64_t)s->count << 32,
                     .deadline_wall_ns = s->timed ? monotonic_ns() + s->c->number[OPTION_FOR] : 0,
                     .claim = claim_next_seed,
                     .work = run_seed,
                     .on_report = on_report,
                     .on_tick = on_tick,
                     .shard = s->c->shard,
                     .restore = restore_seed,
                     .ctx = s};
    for (size_t i = 0; i < s->count; i++) {
        s->tests[i]->progress = &shared[i];
        if (s->tests[i]->error) test_print(s, s->tests[i]);
    }
    catch_interrupts();
    s->next_junit_ns = 0;
    int failed = pool_run(&p, &s->error);
    progress_line_clear(&s->line);
    s->ended = true;
    return failed ? cli_fail(EXIT_INTERNAL, s->c, &s->error) : finish_suite(s);
}

static int prepare_suite(struct suite *s, struct error *e) {
    const struct cli *c = s->c;
    return (c->given[OPTION_SUMMARY] && cli_check_writable(c->given[OPTION_SUMMARY], e)) || baseline_load(s, e) ||
           suite_load(s, e) || ((cli_real_time(c) || c->given[OPTION_OUT]) && cli_check_rundb(c, e));
}

static int test_scenarios(struct cli *c) {
    struct error e = {{0}};
    struct suite s = {.c = c, .timed = c->given[OPTION_FOR]};
    if (c->given[OPTION_JUNIT] && cli_check_writable(c->given[OPTION_JUNIT], &e)) return cli_fail(EXIT_USAGE, c, &e);
    on_tick(&s);
    progress_line_start(&s.line, c);
    bool refused = prepare_suite(&s, &s.error);
    size_t size = (s.count + 1) * sizeof(struct test_progress);
    void *shared = shared_calloc(size);
    int status = refused ? cli_fail(EXIT_USAGE, c, &s.error) : run_suite(&s, shared);
    if (c->given[OPTION_JUNIT] && suite_write_junit(&s, &e)) status = cli_write_failed(status, c, &e);
    if (suite_write_summary(&s, &e) && !refused) status = cli_write_failed(status, c, &e);
    munmap(shared, size);
    suite_free(&s);
    return status;
}

int command_test(struct cli *c) {
    return cli_run_shard(c, test_scenarios);
}
