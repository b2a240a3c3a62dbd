/* Runs comparisons in one pool of workers. Each worker writes the figures of its runs to shared memory. Runs that are
 * not valid are reported prominently, because the figures of an incorrect system are not comparable. */
#include "harness/search/compare/internal.h"

#define NOT_VALID_SHOWN_MAX 10u

struct batch {
    struct compare *const *all;
    uint64_t runs, reports;
    struct progress_line line;
};

/* Returns the comparison that an index of the pool belongs to, and makes the index one of its results. */
static struct compare *locate(const struct batch *b, uint64_t *index) {
    struct compare *const *k = b->all;
    while (*index >= compare_runs_count(*k)) *index -= compare_runs_count(*k++);
    return *k;
}

static void run_target(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    struct compare *k = locate(ctx, &index);
    struct run_options o = k->sides[index % k->sides_count].options;
    o.seed = k->seeds.first + index / k->sides_count;
    o.report = cli_real_time(k->c);
    worker_measure(cli_rundb_path(k->c), &o, false, interrupted, out, &k->results[index].measured);
    if (k->c->shard) k->c->shard->detail = shard_detail_of(&k->results[index].measured, sizeof(struct measured));
}

static bool restore_run(void *ctx, const struct pool_report *r, const json_t *detail) {
    uint64_t index = r->index;
    struct compare *k = locate(ctx, &index);
    return !r->measured || shard_detail_get(detail, &k->results[index].measured, sizeof(struct measured));
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct batch *b = ctx;
    uint64_t index = r->index;
    struct compare *k = locate(b, &index);
    k->results[index].report = *r;
    k->results[index].reported = true;
    b->reports++;
}

static void on_tick(void *ctx) {
    struct batch *b = ctx;
    uint64_t done = b->reports;
    double seconds_left = done ? progress_line_seconds(&b->line) / (double)done * (double)(b->runs - done) : 0;
    progress_line_text(&b->line, "%lu of %lu runs, %.0f s left", done, b->runs, seconds_left);
}

static void add_run(struct compare *k, struct target_runs *s, uint32_t number) {
    struct compared_target *t = &k->targets[s - k->sides];
    uint64_t index = (uint64_t)number * k->sides_count + (uint64_t)(s - k->sides);
    struct shared_result *result = &k->results[index];
    struct pool_report *r = &result->report;
    struct compared_run *run = &s->runs[number];
    struct run_options o = s->options;
    o.seed = k->seeds.first + number;
    run->seed = o.seed;
    run->replay = run_replay_command(&o);
    run->why = result->reported ? r->why : "the run did not finish";
    run->done = result->reported && !r->refused && !r->crashed;
    run->verdict = run->done ? r->verdict : VERDICT_UNKNOWN;
    run->measured = &result->measured;
    /* The scenario's limits on speed are for its own parameters. Too few operations are excused only by overload. */
    run->slow = k->c->sweeps_count && run->done && r->only_speed &&
                (result->measured.overloaded || strcmp(r->check, "load") != 0);
    if (k->c->sweeps_count && !run->slow && r->verdict == VERDICT_INVALID && *r->undecided) {
        size_t used = strlen(r->why); /* the reason may be a limit on speed, which alone would be excused */
        snprintf(r->why + used, sizeof r->why - used, "; also unknown: %s", r->undecided);
    }
    if (!run->done)
        t->broken++;
    else if (run->slow)
        t->slow++;
    else if (run->verdict == VERDICT_VALID)
        t->valid++;
    else if (run->verdict == VERDICT_INVALID)
        t->invalid++;
    else
        t->unknown++;
}

static void build_comparison(struct compare *k) {
    for (uint32_t i = 0; i < k->sides_count; i++) {
        struct target_runs *s = &k->sides[i];
        s->runs = xcalloc(k->seeds_count, sizeof *s->runs);
        k->targets[i] = (struct compared_target){.name = s->name, .runs = s->runs, .runs_count = k->seeds_count};
        for (uint32_t n = 0; n < k->seeds_count; n++) add_run(k, s, n);
    }
    k->command = run_compare_command(&k->common, k->c->given[OPTION_TARGETS], k->seeds.last);
    k->comparison = (struct comparison){.scenario = k->source->name,
                                        .doc = k->doc,
                                        .world = k->sides[0].options.world,
                                        .command = k->command,
                                        .simulated_time = !cli_real_time(k->c),
                                        .targets = k->targets,
                                        .targets_count = k->sides_count};
}

int compares_run(struct compare *const *all, size_t count, struct error *e) {
    struct batch b = {.all = all};
    uint64_t total = 0;
    for (size_t i = 0; i < count; i++) {
        all[i]->results = shared_calloc(compare_runs_count(all[i]) * sizeof *all[i]->results);
        for (uint32_t n = 0; n < compare_runs_count(all[i]); n++, total++) {
            if (shard_owns(all[i]->c->shard, total)) {
                b.runs++;
            } else {
                all[i]->results[n].elsewhere = true;
                all[i]->elsewhere_count++;
            }
        }
    }
    struct pool p = {
        .jobs = cli_jobs(all[0]->c),
        .count = total,
        .work = run_target,
        .on_report = on_report,
        .on_tick = on_tick,
        .shard = all[0]->c->shard,
        .restore = restore_run,
        .ctx = &b,
    };
    progress_line_start(&b.line, all[0]->c);
    catch_interrupts();
    int failed = pool_run(&p, e);
    progress_line_clear(&b.line);
    for (size_t i = 0; i < count && !failed; i++) build_comparison(all[i]);
    return failed;
}

static uint32_t count_not_valid(const struct compare *k) {
    uint32_t count = compare_runs_count(k) - k->elsewhere_count;
    for (uint32_t i = 0; i < k->sides_count; i++) count -= k->targets[i].valid + k->targets[i].slow;
    return count;
}

bool all_runs_valid(const struct compare *k) {
    return count_not_valid(k) == 0;
}

static void print_runs_not_valid(const struct compare *k, uint32_t *shown, FILE *out) {
    for (uint32_t i = 0; i < k->sides_count; i++) {
        for (uint32_t n = 0; n < k->seeds_count; n++) {
            const struct compared_run *run = &k->targets[i].runs[n];
            if (k->results[n * k->sides_count + i].elsewhere) continue;
            if ((run->done && run->verdict == VERDICT_VALID) || run->slow || *shown == NOT_VALID_SHOWN_MAX) continue;
            ++*shown;
            fprintf(out, "  %s, seed %lu: %s: %s\n      %s\n", k->targets[i].name, run->seed,
                    run->done ? cli_verdict_text(run->verdict, out) : "no run", run->why, run->replay);
        }
    }
}

void compares_print_not_valid(struct compare *const *all, size_t count, FILE *out) {
    uint32_t not_valid = 0, shown = 0, runs = 0;
    for (size_t i = 0; i < count; i++) {
        not_valid += count_not_valid(all[i]);
        runs += compare_runs_count(all[i]) - all[i]->elsewhere_count;
    }
    if (not_valid == 0) return;
    fprintf(out,
            "\n"
            "NOT A FAIR COMPARISON: %u of %u runs are not valid, so their figures are not comparable.\n",
            not_valid, runs);
    for (size_t i = 0; i < count; i++) print_runs_not_valid(all[i], &shown, out);
    if (shown < not_valid) fprintf(out, "  and %u more\n", not_valid - shown);
}

int compares_status(struct compare *const *all, size_t count) {
    bool valid = true, refused = false, lacking = *shard_gaps(all[0]->c->shard);
    if (interrupt_count) return EXIT_UNKNOWN;
    for (struct compare *const *k = all; k < all + count; k++) {
        uint32_t lost = 0; /* runs that the merged shards have not recorded */
        for (uint32_t i = 0; i < compare_runs_count(*k); i++) {
            if ((*k)->results[i].report.crashed) return EXIT_INTERNAL;
            refused |= (*k)->results[i].report.refused;
            lost += (*k)->c->shard && !(*k)->results[i].reported && !(*k)->results[i].elsewhere;
        }
        valid &= count_not_valid(*k) == lost;
        lacking |= lost > 0;
    }
    return refused ? EXIT_USAGE : !valid ? EXIT_INVALID : lacking ? EXIT_UNKNOWN : EXIT_VALID;
}
