/* The benchmarks that run real processes.
 *
 * `harrow bench local` compares the bundled store with etcd on the same machine and network. It measures puts and
 * linearizable gets with 1, 16 and 64 clients, each with one operation at a time. The CPU time is that of the three
 * node processes during the load. Then it fills both stores with a million keys, and measures puts again.
 *
 * `harrow bench third-party` compares the CPU time of a third-party system in simulated time and in real time. The two
 * kinds of run alternate. The CPU time includes harrow and all nodes, from their start.
 *
 * `harrow bench frozen` takes that CPU time for the scenarios in frozen/, which never change. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/embedded.h"
#include "harness/cli/bench/bench.h"

#define CASE_DEFAULT_NS (5 * NS_PER_S)
#define ROUNDS 3
#define FROZEN_FOLDER "harness/cli/bench/frozen/"
enum { FEW_KEYS = 1000, MANY_KEYS = 1000000, KEY_AND_VALUE_BYTES = 116 /* as in data.lua */ };

struct trial { /* one run of a scenario of this folder */
    const char *scenario, *world, *target;
    struct script_set sets[2];
    uint64_t time_ns;              /* 0: as usual */
    bool ends_by_itself;           /* as in struct run_options */
    uint16_t f;                    /* the operation whose latency is measured */
    struct quantiles latency;      /* run_trial sets this and the rest */
    uint64_t nodes_ns, used_ns;    /* the CPU time of the nodes under load, and of the whole run */
    uint64_t warmup_ns, all_count; /* `latency` leaves out the warm-up, and all_count includes it */
    uint64_t peak_memory_bytes;
    uint32_t keys_filled, new_leaders;
    enum verdict verdict;
};

uint64_t total_cpu_ns(void) {
    return clock_ns(CLOCK_PROCESS_CPUTIME_ID) + ended_children_ns();
}

/* Counts the steps of successful transactions, and the leaders that were elected after the first answer. */
static void count_events(struct trial *t, const struct history *h) {
    for (uint32_t i = 0; i < h->count; i++)
        if (h->f[i] == OP_TXN && h->status[i] == OP_OK) t->keys_filled += h->argument[i].size;
    for (uint32_t i = 0; h->count && i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        t->new_leaders += s->kind == SAMPLE_ROLE && s->role == ROLE_LEADER && s->time_ns > h->complete_ns[0];
    }
}

static int run_trial(struct cli *c, struct trial *t, struct error *e) {
    struct source source;
    if (cli_source_load(&source, t->scenario, e)) return -1;
    struct run_options o = cli_source_options(&source, c, t->target);
    for (size_t i = 0; i < 2 && t->sets[i].key; i++) source.sets[o.sets_count++] = t->sets[i];
    o.world = world_named(t->world);
    o.seed = 1;
    o.ends_by_itself = t->ends_by_itself;
    if (t->time_ns) o.time_ns = t->time_ns;
    struct run_result result = {};
    int failed = prepare_process(&o, e) || !(o.rundb = cli_open_rundb(c, false, e));
    struct runner *r = runner_new();
    uint64_t before_ns = total_cpu_ns();
    failed = failed || runner_run(r, &o, &result, e);
    /* Each client's first operation waits for the first election. In a short run, those would decide the p99.9. The
     * warm-up has no limit here, since it may take more than a quarter of such a run. */
    t->warmup_ns = history_start_ns(runner_history(r), UINT64_MAX);
    t->latency = history_latency(runner_history(r), t->f, t->warmup_ns);
    t->all_count = history_latency(runner_history(r), t->f, 0).count;
    count_events(t, runner_history(r));
    runner_free(r); /* ends the nodes, so that their CPU time is counted */
    t->used_ns = total_cpu_ns() - before_ns;
    t->verdict = result.verdict;
    t->nodes_ns = result.counters.cpu_ns;
    t->peak_memory_bytes = result.counters.peak_memory_bytes;
    run_result_free(&result);
    if (o.rundb) rundb_close(o.rundb);
    scenario_source_free(&source);
    return failed;
}

static double to_ms(uint64_t ns) {
    return (double)ns / 1e6;
}

/* Each function that measures a case finishes its line, and returns its metrics. */
static json_t *not_measured(struct cli *c, const struct error *e) {
    fprintf(cli_out(c), "not measured: %s\n", e->text);
    return json_pack("{s:o}", "not_measured", json_text(e->text));
}

static json_t *print_latency(struct cli *c, const struct quantiles *q, uint64_t time_ns) {
    double per_second = (double)q->count / ns_to_seconds(time_ns);
    fprintf(cli_out(c), "%8.0f /s  p50 %6.2f  p90 %6.2f  p99 %6.2f  p99.9 %6.2f ms", per_second, to_ms(q->p50_ns),
            to_ms(q->p90_ns), to_ms(q->p99_ns), to_ms(q->p999_ns));
    return json_pack("{s:f, s:f, s:f, s:f, s:f}", "per_second", per_second, "p50_ms", to_ms(q->p50_ns), "p90_ms",
                     to_ms(q->p90_ns), "p99_ms", to_ms(q->p99_ns), "p999_ms", to_ms(q->p999_ns));
}

static json_t *measure_load(struct cli *c, const char *target, const char *mix, const char *clients) {
    struct trial t = {"harness/cli/bench/local.lua",
                      "local",
                      target,
                      {{"clients", clients}, {"mix", mix}},
                      cli_number(c, OPTION_FOR, CASE_DEFAULT_NS),
                      .f = strcmp(mix, "put") == 0 ? OP_WRITE : OP_READ};
    struct error e = {};
    int failed = run_trial(c, &t, &e);
    fprintf(cli_out(c), "%-6s %-4s %3s clients  ", target, mix, clients);
    if (failed) return not_measured(c, &e);

    json_t *metrics = print_latency(c, &t.latency, t.warmup_ns < t.time_ns ? t.time_ns - t.warmup_ns : t.time_ns);
    double cpu_us = t.all_count ? (double)t.nodes_ns / 1e3 / (double)t.all_count : 0;
    fprintf(cli_out(c), "  %6.1f us CPU\n", cpu_us);
    json_object_set_new(metrics, "cpu_us_per_op", json_real(cpu_us));
    return metrics;
}

static json_t *measure_with_keys(struct cli *c, const char *target, uint32_t keys) {
    uint64_t time_ns = cli_number(c, OPTION_FOR, CASE_DEFAULT_NS);
    char count[16], seconds[32];
    snprintf(count, sizeof count, "%u", keys);
    snprintf(seconds, sizeof seconds, "%g", ns_to_seconds(time_ns));
    struct trial t = {"harness/cli/bench/data.lua", "local",      target, {{"count", count}, {"seconds", seconds}},
                      .ends_by_itself = true,       .f = OP_WRITE};
    struct error e = {};
    fflush(cli_out(c));
    int failed = interrupt_count ? error_set(&e, "interrupted") : run_trial(c, &t, &e);
    if (!failed && t.keys_filled != keys) failed = error_set(&e, "only %u keys were written", t.keys_filled);
    fprintf(cli_out(c), "%-6s put %7u keys  ", target, keys);
    if (failed) return not_measured(c, &e);

    json_t *metrics = print_latency(c, &t.latency, time_ns);
    fprintf(cli_out(c), "  %4.0f MB  %u new leader%s\n", (double)t.peak_memory_bytes / 1e6, t.new_leaders,
            plural(t.new_leaders));
    json_object_update_new(metrics, json_pack("{s:I, s:I}", "peak_memory_bytes", (json_int_t)t.peak_memory_bytes,
                                              "new_leaders", (json_int_t)t.new_leaders));
    return metrics;
}

/* Returns 0 unless both cases have the figure. */
static double ratio(const json_t *all, const char *raft, const char *etcd, const char *figure) {
    double divisor = json_number_at(json_object_get(all, etcd), figure);
    return divisor > 0 ? json_number_at(json_object_get(all, raft), figure) / divisor : 0;
}

static void measure_large_store(struct cli *c, json_t *all) {
    FILE *out = cli_out(c);
    fprintf(out, "\n64 clients, keys of 16 bytes and values of 100; filling etcd takes minutes; memory is the peak of "
                 "the largest node\n");
    json_object_set_new(all, "raft_few_keys", measure_with_keys(c, "raft", FEW_KEYS));
    json_object_set_new(all, "raft_many_keys", measure_with_keys(c, "raft", MANY_KEYS));
    json_object_set_new(all, "etcd_many_keys", measure_with_keys(c, "etcd", MANY_KEYS));

    double puts = ratio(all, "raft_many_keys", "raft_few_keys", "per_second");
    double memory = json_number_at(json_object_get(all, "raft_many_keys"), "peak_memory_bytes");
    if (puts > 0)
        fprintf(out, "raft with a million keys: %.2f times its puts with a thousand; memory is %.1f times the data\n",
                puts, memory / (double)MANY_KEYS / (double)KEY_AND_VALUE_BYTES);
}

int bench_local(struct cli *c) {
    static const char *const targets[] = {"raft", "etcd"}, *const mixes[] = {"put", "get"};
    static const char *const clients[] = {"1", "16", "64"};
    json_t *figures = json_object();
    FILE *out = cli_out(c);
    fprintf(out,
            "three nodes that sync their disks; each client sends one put or linearizable get at a time;\n"
            "CPU time per operation is the sum of the three nodes; the other metrics leave out the first election\n");
    for (size_t m = 0; m < 2; m++) {
        for (size_t n = 0; n < 3; n++) {
            for (size_t t = 0; t < 2 && !interrupt_count; t++) { /* alternate targets, so noise affects both */
                fflush(out);
                char name[32];
                snprintf(name, sizeof name, "%s_%s_%s", targets[t], mixes[m], clients[n]);
                json_object_set_new(figures, name, measure_load(c, targets[t], mixes[m], clients[n]));
            }
        }
    }
    double puts = ratio(figures, "raft_put_64", "etcd_put_64", "per_second");
    double gets = ratio(figures, "raft_get_64", "etcd_get_64", "per_second");
    double cpu = ratio(figures, "raft_put_64", "etcd_put_64", "cpu_us_per_op");
    bool both = puts > 0 && gets > 0 && cpu > 0;
    if (both) {
        fprintf(out,
                "raft compared with etcd, 64 clients: %.1f times the puts, %.1f times the gets, %.2f times the CPU "
                "time per put\n",
                puts, gets, cpu);
        json_object_update_new(
            figures, json_pack("{s:f, s:f, s:f}", "puts_ratio", puts, "gets_ratio", gets, "cpu_per_put_ratio", cpu));
    }
    if (!interrupt_count) measure_large_store(c, figures);
    bench_print_figures(c, "local", figures);
    return both ? EXIT_VALID : EXIT_UNKNOWN;
}

int bench_third_party(struct cli *c) {
    static const char *const rates[] = {"10", "100"}, *const worlds[] = {"sim", "local"};
    struct error e = {};
    json_t *figures = json_object();
    FILE *out = cli_out(c);
    fprintf(out, "three nodes for ten seconds; CPU time of harrow and all nodes, median of %d runs\n", ROUNDS);
    for (size_t i = 0; i < 2; i++) {
        double used_s[2][ROUNDS];
        for (size_t round = 0; round < ROUNDS; round++) {
            for (size_t w = 0; w < 2; w++) {
                struct trial t = {
                    "harness/cli/bench/real.lua", worlds[w], cli_text(c, OPTION_TARGET, "etcd"), {{"rate", rates[i]}}};
                if (run_trial(c, &t, &e)) return cli_fail(EXIT_INTERNAL, c, &e);
                used_s[w][round] = ns_to_seconds(t.used_ns);
            }
        }
        double seconds[] = {spread_of(used_s[0], ROUNDS).median, spread_of(used_s[1], ROUNDS).median};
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

/* An invalid run ends early, so its time would mean nothing. */
int bench_frozen(struct cli *c) {
    struct error e = {};
    json_t *figures = json_object();
    const char *target = cli_text(c, OPTION_TARGET, "etcd");
    fprintf(cli_out(c), "%s in simulated time; CPU time of harrow and all nodes\n", target);
    for (const struct embedded_file *f = embedded_files; f < embedded_files + embedded_files_count; f++) {
        if (interrupt_count || strncmp(f->name, FROZEN_FOLDER, strlen(FROZEN_FOLDER)) != 0) continue;
        struct trial t = {f->name, "sim", target};
        const char *base = basename(f->name), *name = text_printf("%.*s", (int)strcspn(base, "."), base);
        fprintf(cli_out(c), "%-10s ", name);
        fflush(cli_out(c));
        json_t *row = json_object();
        json_object_set_new(figures, name, row);
        if (run_trial(c, &t, &e) || (t.verdict == VERDICT_INVALID && error_set(&e, "the run is invalid"))) {
            json_object_update_new(row, not_measured(c, &e));
            continue;
        }
        fprintf(cli_out(c), "%6.2f s\n", ns_to_seconds(t.used_ns));
        json_object_set_new(row, "cpu_s", json_real(ns_to_seconds(t.used_ns)));
    }
    bench_print_figures(c, "frozen", figures);
    return *e.text || interrupt_count ? EXIT_UNKNOWN : EXIT_VALID;
}
