/* harrow bench third-party: compares the CPU time of a third-party system in simulated time and in real time. The two
 * kinds of run alternate. The CPU time includes harrow and all nodes, from their start. */
#include <stdlib.h>

#include "base/clock.h"
#include "harness/cli/bench/bench_internal.h"

#define ROUNDS 3

static uint64_t total_cpu_ns(void) {
    return clock_ns(CLOCK_PROCESS_CPUTIME_ID) + ended_children_ns();
}

static int time_run(struct cli *c, const char *world, const char *rate, uint64_t *used_ns, struct error *e) {
    struct source source;
    if (cli_source_load(&source, "harness/cli/bench/real.lua", e)) return -1;
    struct run_options o = cli_source_options(&source, c);
    source.sets[o.sets_count++] = (struct script_set){.key = "rate", .value = rate};
    o.world = world;
    o.target = cli_text(c, OPTION_TARGET, "etcd");
    o.seed = 1;
    struct run_result result;
    int failed = cli_prepare_process(&o, e);
    if (!failed && !(o.rundb = cli_open_rundb(c, false, e))) failed = -1;
    struct runner *r = runner_new();
    uint64_t before_ns = total_cpu_ns();
    if (!failed) failed = runner_run(r, &o, &result, e);
    runner_free(r); /* ends the nodes, so that their CPU time is counted */
    *used_ns = total_cpu_ns() - before_ns;
    if (!failed) run_result_free(&result);
    if (o.rundb) rundb_close(o.rundb);
    cli_source_free(&source);
    return failed;
}

int bench_third_party(struct cli *c) {
    static const char *const rates[] = {"10", "100"}, *const worlds[] = {"sim", "local"};
    struct error e = {{0}};
    json_t *figures = json_object();
    FILE *out = cli_out(c);
    fprintf(out, "three nodes for ten seconds; CPU time of harrow and all nodes, median of %d runs\n", ROUNDS);
    for (size_t i = 0; i < 2; i++) {
        uint64_t used_ns[2][ROUNDS];
        for (size_t round = 0; round < ROUNDS; round++)
            for (size_t w = 0; w < 2; w++)
                if (time_run(c, worlds[w], rates[i], &used_ns[w][round], &e)) return cli_fail(EXIT_INTERNAL, c, &e);
        double seconds[2];
        for (size_t w = 0; w < 2; w++) {
            qsort(used_ns[w], ROUNDS, sizeof **used_ns, order_u64);
            seconds[w] = (double)used_ns[w][ROUNDS / 2] / 1e9;
        }
        fprintf(out, "%3s operations a second: %.2f s in simulated time, %.2f s in real time\n", rates[i], seconds[0],
                seconds[1]);
        fflush(out);
        char *name = xformat("rate_%s", rates[i]);
        json_object_set_new(figures, name, json_pack("{s:f, s:f}", "sim_cpu_s", seconds[0], "local_cpu_s", seconds[1]));
        free(name);
    }
    bench_print_figures(c, "real", figures);
    return EXIT_VALID;
}
