/* The benchmarks that run real processes.
 *
 * `harrow bench local` compares the bundled store with etcd on the same machine and network. It measures puts and
 * linearizable gets with 1, 16 and 64 clients, each with one operation at a time. The CPU time is that of the three
 * node processes during the load.
 *
 * `harrow bench third-party` compares the CPU time of a third-party system in simulated time and in real time. The two
 * kinds of run alternate. The CPU time includes harrow and all nodes, from their start. */
#include <stdlib.h>

#include "base/clock.h"
#include "harness/cli/bench/bench.h"

#define CASE_DEFAULT_NS (5 * NS_PER_S)

struct load_case { /* the measurement of one target under one load */
    const char *target, *mix;
    uint32_t clients;
    bool ran;
    double per_second, cpu_us_per_op;
    struct quantiles latency;
    char why[200]; /* the error message, if `ran` is false */
};

static const char *const mixes[] = {"put", "get"};
static const uint32_t loads[] = {1, 16, 64};

static int measure_case(struct cli *c, struct runner *r, struct load_case *cell, struct error *e) {
    struct source source;
    char clients[16];
    snprintf(clients, sizeof clients, "%u", cell->clients);
    if (cli_source_load(&source, "harness/cli/bench/local.lua", e)) return -1;
    struct run_options o = cli_source_options(&source, c);
    source.sets[o.sets_count++] = (struct script_set){.key = "clients", .value = clients};
    source.sets[o.sets_count++] = (struct script_set){.key = "mix", .value = cell->mix};
    o.world = "local";
    o.target = cell->target;
    o.seed = 1;
    o.time_ns = cli_number(c, OPTION_FOR, CASE_DEFAULT_NS);
    struct run_result result;
    int failed = prepare_process(&o, e);
    if (!failed && !(o.rundb = cli_open_rundb(c, false, e))) failed = -1;
    if (!failed) failed = runner_run(r, &o, &result, e);
    if (!failed) {
        uint16_t f = strcmp(cell->mix, "put") == 0 ? OP_WRITE : OP_READ;
        cell->latency = history_latency(runner_history(r), f);
        cell->per_second = (double)cell->latency.count / ((double)o.time_ns / 1e9);
        cell->cpu_us_per_op =
            cell->latency.count ? (double)result.counters.cpu_ns / 1e3 / (double)cell->latency.count : 0;
        cell->ran = true;
        run_result_free(&result);
    }
    if (o.rundb) rundb_close(o.rundb);
    scenario_source_free(&source);
    return failed;
}

static double to_ms(uint64_t ns) {
    return (double)ns / 1e6;
}

static void print_case(FILE *out, const struct load_case *k) {
    if (k->ran)
        fprintf(out, "%-6s %-4s %3u clients  %8.0f /s  p50 %6.2f  p90 %6.2f  p99 %6.2f  p99.9 %6.2f ms  %6.1f us CPU\n",
                k->target, k->mix, k->clients, k->per_second, to_ms(k->latency.p50_ns), to_ms(k->latency.p90_ns),
                to_ms(k->latency.p99_ns), to_ms(k->latency.p999_ns), k->cpu_us_per_op);
    else
        fprintf(out, "%-6s %-4s %3u clients  not measured: %s\n", k->target, k->mix, k->clients, k->why);
    fflush(out);
}

static json_t *case_json(const struct load_case *k) {
    if (!k->ran) return json_pack("{s:s}", "not_measured", k->why);
    return json_pack("{s:f, s:f, s:f, s:f, s:f, s:f}", "per_second", k->per_second, "p50_ms", to_ms(k->latency.p50_ns),
                     "p90_ms", to_ms(k->latency.p90_ns), "p99_ms", to_ms(k->latency.p99_ns), "p999_ms",
                     to_ms(k->latency.p999_ns), "cpu_us_per_op", k->cpu_us_per_op);
}

int bench_local(struct cli *c) {
    static const char *const targets[] = {"raft", "etcd"};
    struct error e = {{0}};
    json_t *figures = json_object();
    FILE *out = cli_out(c);
    struct runner *r = runner_new();
    double puts[2] = {0}, gets[2] = {0}, cpu[2] = {0};
    fprintf(out, "three nodes that sync their disks; each client sends one put or linearizable get at a time;\n"
                 "CPU time per operation is the sum of the three nodes\n");
    fflush(out);
    for (size_t m = 0; m < 2; m++) {
        for (size_t n = 0; n < 3 && !interrupt_count; n++) {
            for (size_t t = 0; t < 2 && !interrupt_count; t++) { /* alternate targets, so noise affects both */
                struct load_case k = {.target = targets[t], .mix = mixes[m], .clients = loads[n]};
                if (measure_case(c, r, &k, &e)) snprintf(k.why, sizeof k.why, "%.190s", e.text);
                print_case(out, &k);
                if (loads[n] == 64) *(m == 0 ? &puts[t] : &gets[t]) = k.per_second;
                if (loads[n] == 64 && m == 0) cpu[t] = k.cpu_us_per_op;
                char *name = xformat("%s_%s_%u", k.target, k.mix, k.clients);
                json_object_set_new(figures, name, case_json(&k));
                free(name);
            }
        }
    }
    runner_free(r);
    bool both = puts[0] > 0 && puts[1] > 0 && gets[1] > 0 && cpu[0] > 0 && cpu[1] > 0;
    if (both) {
        fprintf(out,
                "raft compared with etcd, 64 clients: %.1f times the puts, %.1f times the gets, %.2f times the CPU "
                "time per put\n",
                puts[0] / puts[1], gets[0] / gets[1], cpu[0] / cpu[1]);
        json_object_set_new(figures, "puts_ratio", json_real(puts[0] / puts[1]));
        json_object_set_new(figures, "gets_ratio", json_real(gets[0] / gets[1]));
        json_object_set_new(figures, "cpu_per_put_ratio", json_real(cpu[0] / cpu[1]));
    }
    bench_print_figures(c, "local", figures);
    return both ? EXIT_VALID : EXIT_UNKNOWN;
}

#define ROUNDS 3

uint64_t total_cpu_ns(void) {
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
    int failed = prepare_process(&o, e);
    if (!failed && !(o.rundb = cli_open_rundb(c, false, e))) failed = -1;
    struct runner *r = runner_new();
    uint64_t before_ns = total_cpu_ns();
    if (!failed) failed = runner_run(r, &o, &result, e);
    runner_free(r); /* ends the nodes, so that their CPU time is counted */
    *used_ns = total_cpu_ns() - before_ns;
    if (!failed) run_result_free(&result);
    if (o.rundb) rundb_close(o.rundb);
    scenario_source_free(&source);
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
