/* harrow bench sim: measures runs per minute and events per second on one core. It uses the same runner as a hunt, with
 * disks, history, invariants and checks. A second scenario measures events per second under a saturating load. */
#include "harness/cli/bench/bench.h"

#include "base/clock.h"

#define DURATION_DEFAULT_NS (5 * NS_PER_S)

struct run_totals {
    uint64_t runs, events, ops_ok, not_valid;
    double wall_seconds, cpu_seconds, virtual_seconds; /* CPU time is below wall time on a shared core */
    char why[256];                                     /* the message of the first run that was not valid */
};

static void add_to_totals(struct run_totals *t, const struct run_result *r) {
    t->runs++;
    t->events += r->events;
    t->ops_ok += r->ops_ok;
    t->virtual_seconds += r->virtual_seconds;
    if (r->verdict != VERDICT_VALID && !t->not_valid++) snprintf(t->why, sizeof t->why, "%s", r->why);
}

static double cpu_now_seconds(void) {
    return (double)clock_ns(CLOCK_PROCESS_CPUTIME_ID) / 1e9;
}

/* Runs seeds 1, 2, ... until the time is over, and at least two. The first run is not counted, because it allocates the
 * memory that later runs reuse. Returns an exit status. */
static int run_seeds_for(struct cli *c, struct runner *r, const char *scenario, uint64_t wall_ns, struct run_totals *t,
                         struct error *e) {
    struct source source;
    if (cli_source_load(&source, scenario, e)) return EXIT_INTERNAL;
    struct run_options o = cli_source_options(&source, c, nullptr);
    uint64_t start_ns = monotonic_ns(), now_ns = start_ns;
    o.output.skip_hash = true; /* a hunt skips the trace hash, too */
    double cpu_start = cpu_now_seconds();
    int status = !target_load(o.target, e) || scenario_check(&o, nullptr, e) ? EXIT_USAGE : 0;
    for (o.seed = 1; !status && !interrupt_count && (o.seed <= 2 || now_ns - start_ns < wall_ns); o.seed++) {
        struct run_result result;
        status = runner_run(r, &o, &result, e) ? EXIT_INTERNAL : 0;
        if (status) break;
        now_ns = monotonic_ns();
        if (o.seed > 1) {
            add_to_totals(t, &result);
        } else {
            start_ns = now_ns;
            cpu_start = cpu_now_seconds();
        }
        run_result_free(&result);
    }
    t->wall_seconds = (double)(now_ns - start_ns) / 1e9;
    t->cpu_seconds = cpu_now_seconds() - cpu_start;
    scenario_source_free(&source);
    return status;
}

static double per_second(const struct run_totals *t, uint64_t count) {
    return t->wall_seconds > 0 ? (double)count / t->wall_seconds : 0;
}

static void print_totals(FILE *out, const char *name, const struct run_totals *t) {
    fprintf(out,
            "%-12s %lu schedules in %.2f s (%.2f s of CPU time): %.0f schedules/min, %.0f events/s, %.0f "
            "operations/s, %.0f x real time\n",
            name, t->runs, t->wall_seconds, t->cpu_seconds, per_second(t, t->runs) * 60, per_second(t, t->events),
            per_second(t, t->ops_ok), t->wall_seconds > 0 ? t->virtual_seconds / t->wall_seconds : 0);
    if (t->not_valid) fprintf(out, "%-12s runs that are not valid: %lu; the first one: %s\n", "", t->not_valid, t->why);
}

/* Returns the figures as JSON. events_per_second is from the busy scenario; a light load has mostly timer ticks. */
static json_t *sim_figures(const struct run_totals *flips, const struct run_totals *busy) {
    return json_pack("{s:f, s:f, s:f, s:f, s:f, s:f, s:I, s:I, s:I}", "schedules_per_minute",
                     per_second(flips, flips->runs) * 60, "events_per_second", per_second(busy, busy->events),
                     "link_flips_events_per_second", per_second(flips, flips->events), "busy_operations_per_second",
                     per_second(busy, busy->ops_ok), "wall_seconds", flips->wall_seconds + busy->wall_seconds,
                     "cpu_seconds", flips->cpu_seconds + busy->cpu_seconds, "schedules", (json_int_t)flips->runs,
                     "events", (json_int_t)(flips->events + busy->events), "not_valid",
                     (json_int_t)(flips->not_valid + busy->not_valid));
}

int bench_sim(struct cli *c) {
    struct error e = {};
    struct run_totals flips = {}, busy = {};
    uint64_t wall_ns = cli_number(c, OPTION_FOR, DURATION_DEFAULT_NS);
    struct runner *r = runner_new();
    int status = run_seeds_for(c, r, "harness/cli/bench/link-flips.lua", wall_ns, &flips, &e);
    if (!status) status = run_seeds_for(c, r, "harness/cli/bench/busy.lua", wall_ns, &busy, &e);
    runner_free(r);
    if (status) return cli_fail(status, c, &e);
    FILE *out = cli_out(c);
    fprintf(out, "one CPU core; five simulated %s nodes with disks; history, invariants and checks are enabled\n",
            cli_text(c, OPTION_TARGET, "raft"));
    print_totals(out, "link-flips", &flips);
    print_totals(out, "busy", &busy);
    bench_print_figures(c, "sim", sim_figures(&flips, &busy));
    if (flips.not_valid + busy.not_valid) return EXIT_UNKNOWN;
    return EXIT_VALID;
}
