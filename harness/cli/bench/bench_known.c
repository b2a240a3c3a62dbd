/* The part of `harrow bench hunt` for real systems: one hunt for each, until it has found all of its known bugs. */
#include <stdatomic.h>
#include <sys/mman.h>

#include "harness/cli/bench/bench.h"
#include "harness/cli/bench/listed_bugs.h"
#include "reports/progress.h"

#define SEEDS_DEFAULT 600u
#define SEEDS_MAX 100000u

struct progress { /* shared with the workers */
    _Atomic uint64_t next;
    _Atomic uint64_t missing; /* a bit for each bug that no run has shown */
    _Atomic uint64_t cpu_ns;  /* of the seeds that have ended */
    struct seed_outcome {
        uint64_t cpu_ns;
        uint64_t bugs; /* a bit for each that it shows */
        bool reported;
    } seeds[SEEDS_MAX];
};

struct bug_hunt {
    const struct known_system *system;
    struct run_batch batch;
    struct run_options options;
    struct progress *progress;
    uint64_t cpu_limit_ns;
    json_t *others;     /* the seeds that failed and are no known bug, by cause */
    json_t *bugs;       /* the rows that have been printed, by the bug's name */
    uint64_t unknown;   /* how many seeds were neither valid nor failed */
    uint64_t counted;   /* the first index that is not counted yet */
    uint64_t seeds;     /* how many of those before it have run, */
    double cpu_seconds; /* and for how long */
};

static uint64_t claim_seed(void *ctx) {
    const struct bug_hunt *h = ctx;
    bool goes_on = atomic_load(&h->progress->missing) && atomic_load(&h->progress->cpu_ns) < h->cpu_limit_ns;
    return goes_on ? atomic_fetch_add(&h->progress->next, 1) : POOL_NO_INDEX;
}

static void run_seed(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct bug_hunt *h = ctx;
    struct seed_outcome *outcome = &h->progress->seeds[index];
    struct run_options o = h->options;
    struct observations seen = {};
    struct run_result result;
    observations_attach(&seen, &o);
    uint64_t before_ns = total_cpu_ns();
    const struct history *history = worker_run(h->batch.store, &o, o.seed + index, interrupted, out, &result);
    outcome->cpu_ns = total_cpu_ns() - before_ns;
    for (size_t i = 0; history && pool_failed(out) && i < result.checks_count; i++) {
        struct failed_run run = {&result.checks[i], history, &seen.logs};
        const struct known_bug *bug = run.check->verdict == VERDICT_INVALID ? known_bug_of(h->system, &run) : nullptr;
        if (bug) outcome->bugs |= UINT64_C(1) << (bug - h->system->bugs);
    }
    atomic_fetch_and(&h->progress->missing, ~outcome->bugs);
    atomic_fetch_add(&h->progress->cpu_ns, outcome->cpu_ns);
    if (history) run_result_free(&result);
    observations_free(&seen);
}

/* Prints the row of a bug with the totals so far, unless it has one. Returns the row. */
static json_t *bug_row(struct bug_hunt *h, const struct known_bug *bug, bool found) {
    if (json_object_get(h->bugs, bug->name)) return json_object_get(h->bugs, bug->name);
    const char *foreseen = bug->symptoms ? "-" : bug->in_mind ? "yes" : "no";
    fprintf(h->batch.out, "  %-24s %-10s %9s %6lu %12.0f%s%s\n", bug->name, foreseen, found ? "found" : "not found",
            h->seeds, h->cpu_seconds, *bug->address ? "  " : "", bug->address);
    fflush(h->batch.out);
    json_t *row = json_pack("{s:s, s:s, s:b, s:b, s:I, s:f, s:i}", "id", bug->name, "address", bug->address, "in_mind",
                            bug->in_mind, "found", found, "seeds", (json_int_t)h->seeds, "cpu_seconds", h->cpu_seconds,
                            "finds", 0);
    json_object_set_new(h->bugs, bug->name, row);
    return row;
}

/* Counts the seeds in their order, so that a row does not depend on which worker is faster. */
static void count_seeds(struct bug_hunt *h) {
    for (; h->counted < SEEDS_MAX && (h->batch.ended || h->progress->seeds[h->counted].reported); h->counted++) {
        const struct seed_outcome *outcome = &h->progress->seeds[h->counted];
        h->seeds += outcome->reported;
        h->cpu_seconds += ns_to_seconds(outcome->cpu_ns);
        for (uint64_t left = outcome->bugs; left; left &= left - 1) {
            json_t *row = bug_row(h, &h->system->bugs[__builtin_ctzll(left)], true);
            json_object_set_new(row, "finds", json_integer(json_integer_at(row, "finds") + 1));
        }
    }
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct bug_hunt *h = ctx;
    h->progress->seeds[r->index].reported = true;
    note_counts_add_run(&h->batch.notes, r, h->options.seed + r->index);
    count_seeds(h);
    progress_show("%lu seed%s, %zu found in %.0f CPU seconds", h->seeds, plural(h->seeds), json_object_size(h->bugs),
                  h->cpu_seconds);
    h->unknown += !pool_failed(r) && r->verdict == VERDICT_UNKNOWN;
    if (!pool_failed(r) || h->progress->seeds[r->index].bugs) return;
    json_t *cause = json_text(*r->cause ? r->cause : r->why);
    const char *name = json_string_value(cause);
    if (!json_object_get(h->others, name)) json_object_set_new(h->others, name, json_array());
    json_array_append_new(json_object_get(h->others, name), json_integer((json_int_t)(h->options.seed + r->index)));
    json_decref(cause);
}

static void report_hunt(FILE *out, struct bug_hunt *h, json_t *row) {
    json_t *bugs = json_array(), *seeds;
    const char *cause;
    count_seeds(h);
    size_t found = json_object_size(h->bugs);
    for (const struct known_bug *bug = h->system->bugs; bug->name; bug++)
        json_array_append(bugs, bug_row(h, bug, false));
    json_object_foreach(h->others, cause, seeds) {
        fprintf(out, "  no known bug: %zu seed%s, such as %lld: %s\n", json_array_size(seeds),
                plural(json_array_size(seeds)), json_integer_value(json_array_get(seeds, 0)), cause);
    }
    fprintf(out, "  found: %zu of %zu in %.0f CPU seconds; unknown: %lu of %lu seed%s\n", found, json_array_size(bugs),
            h->cpu_seconds, h->unknown, h->batch.totals.done, plural(h->batch.totals.done));
    json_object_set_new(row, "cpu_seconds", json_real(h->cpu_seconds));
    json_object_set_new(row, "seeds_unknown", json_integer((json_int_t)h->unknown));
    json_object_update_new(row,
                           json_pack("{s:I, s:I, s:o, s:O}", "first_seed", (json_int_t)h->options.seed, "seeds_run",
                                     (json_int_t)h->batch.totals.done, "bugs", bugs, "other_failures", h->others));
    note_counts_report(h->batch.notes, row);
    note_counts_print(out, row, "note     ");
    json_decref(h->batch.notes);
}

static int hunt_system(const struct cli *c, const struct known_system *system, struct run_options o, json_t *row,
                       struct error *e) {
    struct seed_range range = {1, c->given[OPTION_FOR] ? SEEDS_MAX : SEEDS_DEFAULT};
    if (c->given[OPTION_SEEDS]) range = c->seeds;
    if (range.last - range.first >= SEEDS_MAX) return error_set(e, "this benchmark runs at most %u seeds", SEEDS_MAX);
    o.seed = range.first;
    if (scenario_check(&o, nullptr, e) || prepare_process(&o, e)) return -1;
    struct bug_hunt h = {.system = system,
                         .batch = cli_batch(c),
                         .options = o,
                         .progress = shared_calloc(sizeof *h.progress),
                         .cpu_limit_ns = cli_number(c, OPTION_FOR, UINT64_MAX),
                         .others = json_object(),
                         .bugs = json_object()};
    h.batch.seeds = range;
    h.batch.for_ns = 0; /* the result should not depend on what else the machine does */
    fprintf(h.batch.out, "  %-24s %-10s %9s %6s %12s\n", "bug", "foreseen", "", "seeds", "CPU seconds");
    fflush(h.batch.out);
    for (size_t i = 0; system->bugs[i].name; i++) h.progress->missing |= UINT64_C(1) << i;
    struct pool pool = {.count = range.last - range.first + 1,
                        .claim = claim_seed,
                        .work = run_seed,
                        .on_report = on_report,
                        .ctx = &h};
    int failed = batch_run(&h.batch, pool, e);
    if (!failed) report_hunt(cli_out(c), &h, row);
    json_decref(h.others);
    json_decref(h.bugs);
    munmap(h.progress, sizeof *h.progress);
    return failed;
}

static bool has_version(const struct target *t, const char *version) {
    json_t *program = target_program(t);
    bool has = version ? strcmp(json_text_at(program, "version"), version) == 0 : program != nullptr;
    json_decref(program);
    return has;
}

int bench_known_bugs(struct cli *c, const char *scenario, json_t *rows, struct error *e) {
    const char *chosen = c->given[OPTION_TARGET];
    struct source source;
    int failed = cli_source_load(&source, scenario, e);
    if (failed) return -1;
    for (const struct known_system *s = known_systems; s->target && !failed && !interrupt_count; s++) {
        const struct target *t = target_of(s->target);
        if (chosen && strcmp(bench_target_name(c), t->name) != 0) continue;
        struct run_options o = cli_source_options(&source, c, chosen ? chosen : t->name);
        char *spec = xformat("%s%s", s->target, o.target->spec + third_party_name_size(o.target->spec));
        t = target_get(spec, e); /* the user's settings come last, so they win */
        free(spec);
        if ((failed = t ? 0 : -1)) break;
        o.target = t;
        bool skipped = !has_version(t, s->version);
        json_t *row =
            json_pack("{s:s, s:s?, s:b}", "target", o.target->spec, "version", s->version, "skipped", skipped);
        json_array_append_new(rows, row);
        fprintf(cli_out(c), "%s %s%s\n", o.target->spec, s->version ? s->version : "of any version",
                !skipped     ? ""
                : s->version ? ": skipped, this version is not installed"
                             : ": skipped, it is not installed");
        if (!skipped) failed = hunt_system(c, s, o, row, e);
    }
    scenario_source_free(&source);
    if (!failed && !json_array_size(rows) && chosen)
        return error_set(e, "the benchmark has no known bugs of %s; list them with --bugs FILE", chosen);
    return failed;
}

/* `setting` may be NULL. */
static int hunt_listed(struct cli *c, struct source *source, const struct known_bug *bugs, const char *setting,
                       json_t *rows, struct error *e) {
    struct run_options o = cli_source_options(source, c, c->given[OPTION_TARGET]);
    char *spec = xformat("%s%s%s", o.target->spec, setting ? ":" : "", setting ? setting : "");
    o.target = target_get(spec, e);
    free(spec);
    if (!o.target) return -1;

    json_t *row = json_pack("{s:s, s:n, s:b}", "target", o.target->spec, "version", "skipped", false);
    json_array_append_new(rows, row);
    fprintf(cli_out(c), "%s\n", o.target->spec);
    return hunt_system(c, &(struct known_system){.bugs = bugs}, o, row, e);
}

static void print_total(FILE *out, const json_t *rows) {
    size_t listed = 0, found = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *bugs = json_object_get(json_array_get(rows, i), "bugs");
        listed += json_array_size(bugs);
        for (size_t k = 0; k < json_array_size(bugs); k++) found += json_true_at(json_array_get(bugs, k), "found");
    }
    fprintf(out, "in all: found %zu of %zu\n", found, listed);
}

int bench_listed_bugs(struct cli *c, const char *scenario, json_t *rows, struct error *e) {
    struct source source;
    struct known_bug *bugs = listed_bugs_read(c->given[OPTION_BUGS], e), shared[BUGS_MAX + 1] = {};
    if (!bugs) return -1;
    int failed = cli_source_load(&source, scenario, e);
    if (failed) goto out;

    size_t count = 0;
    for (const struct known_bug *bug = bugs; bug->name; bug++)
        if (!bug->setting) shared[count++] = *bug;
    if (count) failed = hunt_listed(c, &source, shared, nullptr, rows, e);
    for (const struct known_bug *bug = bugs; bug->name && !failed && !interrupt_count; bug++)
        if (bug->setting) failed = hunt_listed(c, &source, (struct known_bug[]){*bug, {}}, bug->setting, rows, e);
    if (!failed && json_array_size(rows) > 1) print_total(cli_out(c), rows);
    scenario_source_free(&source);
out:
    listed_bugs_free(bugs);
    return failed;
}
