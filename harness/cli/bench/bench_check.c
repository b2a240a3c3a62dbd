/* harrow bench check: measures the checkers on generated histories. One process generates a history, and another reads
 * and checks it, as `harrow check` would. The benchmark reports the median CPU times of reading and of checking, and
 * the peak memory. The goals are ratios, so that they hold on any machine: checking is compared with reading the same
 * history, reading with a general JSON parser, and memory with the number of operations. */
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "checkers/checkers.h"
#include "harness/cli/bench/bench.h"
#include "harness/cli/bench/histories.h"

#define HISTORY_SEED 1u
#define DEADLINE_MS 10000u
#define REPETITIONS 5u       /* how often each history is read and checked */
#define TOTAL_MS_MAX 10000.0 /* repetitions stop after this total time */
#define MILLION 1000000
#define FILE_OPS_MAX MILLION /* a longer history stays in memory, and its time to read is extrapolated from this many */
#define JANSSON_BYTES (4u << 20) /* jansson's time for a file is extrapolated from this part */
#define PARSE_RATIO_GOAL 0.05

struct row {
    const char *name, *check;
    struct bench_shape shape;
    struct history *(*make)(const struct bench_shape *shape, uint64_t seed); /* NULL selects bench_history */
    double check_ratio_goal;  /* the CPU time of the check, divided by that of reading */
    double parse_ratio_goal;  /* the CPU time of reading, divided by jansson's; 0: no goal */
    double bytes_per_op_goal; /* of peak memory; 0: no goal */
    bool with_stale;          /* adds the row NAME-stale, whose history is invalid */
};

#define ROW(name, checker, ratio, kind, operations, client_count, key_count)                                           \
    name, .check = checker, .check_ratio_goal = ratio, .shape.object = kind, .shape.ops = operations,                  \
                                                       .shape.clients = client_count, .shape.keys = key_count
/* Defines a row in which each value is written only once, which is the fastest case for the checker. */
#define UNIQUE_ROW(name, clients, keys, info)                                                                          \
    ROW(name, "register", 1, BENCH_REGISTER, MILLION, clients, keys),                                                  \
        .shape.info_ppm = info, .parse_ratio_goal = PARSE_RATIO_GOAL, .bytes_per_op_goal = 256, .with_stale = true
/* Defines the row of a check that has its own generator of histories. */
#define GENERATED(name, ratio, generator, keys)                                                                        \
    ROW(name, name, ratio, BENCH_REGISTER, MILLION, 10, keys), .make = generator, .bytes_per_op_goal = 1024,           \
        .with_stale = true

static const struct row rows[] = {
    {UNIQUE_ROW("register-10", 10, 1, 0)},
    {UNIQUE_ROW("register-10-info-1", 10, 1, 10000)},
    {UNIQUE_ROW("register-10-info-5", 10, 1, 50000)},
    {UNIQUE_ROW("register-50", 50, 1, 0)},
    {UNIQUE_ROW("register-50-info-1", 50, 1, 10000)},
    {UNIQUE_ROW("register-50-info-5", 50, 1, 50000)},
    {UNIQUE_ROW("register-100", 100, 1, 0)},
    {UNIQUE_ROW("register-100-info-1", 100, 1, 10000)},
    {UNIQUE_ROW("register-100-info-5", 100, 1, 50000)},
    {ROW("register-large", "register", 1, BENCH_REGISTER, 10 * MILLION, 10, 1), .with_stale = true},
    {UNIQUE_ROW("keys-1000", 50, 1000, 0)},
    {ROW("cas-chains", "cas-register", 1, BENCH_CAS_REGISTER, MILLION, 10, 1), .with_stale = true},
    {ROW("five-values-10", "register", 4, BENCH_REGISTER, MILLION, 10, 1), .shape.values = 5},
    {ROW("five-values-50", "register", 4, BENCH_REGISTER, MILLION / 10, 50, 1), .shape.values = 5, .with_stale = true},
    {ROW("list-append", "list-append", 0.9, BENCH_LIST_TRANSACTIONS, MILLION, 10, 10), .bytes_per_op_goal = 1024,
     .with_stale = true},
    {ROW("rw-register", "rw-register", 1.5, BENCH_REGISTER_TRANSACTIONS, MILLION / 10, 10, 10), .with_stale = true},
    {ROW("fifo", "fifo", 1.5, BENCH_QUEUE, MILLION, 10, 1), .with_stale = true},
    {ROW("fifo-info-1", "fifo", 1.5, BENCH_QUEUE, MILLION, 50, 1), .shape.info_ppm = 10000, .with_stale = true},
    {ROW("queue", "queue", 1.5, BENCH_QUEUE, MILLION, 10, 1)},
    {ROW("total-queue", "total-queue", 1.5, BENCH_QUEUE, MILLION, 10, 1)},
    {ROW("stack", "stack", 3, BENCH_STACK, MILLION, 10, 1), .with_stale = true},
    {ROW("priority-queue", "priority-queue", 2, BENCH_PRIORITY_QUEUE, MILLION, 10, 1), .with_stale = true},
    {ROW("linearizable-set", "linearizable-set", 1.5, BENCH_SET, MILLION, 10, 1), .with_stale = true},
    {ROW("set-full", "set-full", 1.5, BENCH_SET, MILLION, 10, 1), .shape.info_ppm = 10000},
    {GENERATED("owned-mutex", 1, bench_mutexes, 10)},
    {GENERATED("reentrant-mutex", 1, bench_reentrant_mutexes, 10)},
    {GENERATED("semaphore", 1, bench_semaphores, 5)},
    {GENERATED("fenced-mutex", 1, bench_mutexes, 10)},
    {GENERATED("reentrant-fenced-mutex", 1, bench_reentrant_mutexes, 10)},
    {GENERATED("fencing", 1, bench_fencing, 10)},
    {GENERATED("leases", 1, bench_leases, 40000)},
    {GENERATED("tasks", 1.5, bench_tasks, 10)},
    {GENERATED("write-skew", 1, bench_write_skew, 0)},
    {GENERATED("monotonic", 1, bench_monotonic, 1)},
    {GENERATED("sequential-writes", 1, bench_sequential_writes, 0)},
    {GENERATED("causal-reverse", 1, bench_causal_reverse, 5000)},
    {GENERATED("log", 1, bench_logs, 10), .shape.info_ppm = 10000},
    {GENERATED("watch", 1.5, bench_watches, 10), .shape.info_ppm = 10000},
};

struct row_figures { /* child processes fill in this struct, in shared memory */
    const struct row *row;
    bool stale;
    const char *path; /* of the history, or of a shorter one of the same shape */
    bool measured;
    uint32_t operations;
    enum verdict verdict;
    uint32_t parses, checks; /* how often the history was parsed, and how often checked */
    double parse_ms, jansson_ms, first_check_ms, check_ms;
    uint64_t memory_bytes; /* peak memory use; 0 if it was not measured */
    char detail[200];
};

static struct history *generate_history(const struct row_figures *f, uint32_t ops_max) {
    struct bench_shape shape = f->row->shape;
    if (shape.ops > ops_max) shape.ops = ops_max;
    shape.stale = f->stale;
    return (f->row->make ? f->row->make : bench_history)(&shape, HISTORY_SEED);
}

static double cpu_ms(void) {
    return (double)clock_ns(CLOCK_PROCESS_CPUTIME_ID) / 1e6;
}

static uint64_t peak_memory_bytes(void) {
    struct rusage used;
    getrusage(RUSAGE_SELF, &used);
    return (uint64_t)used.ru_maxrss * 1024;
}

static void measure_check(const struct history *h, struct row_figures *f) {
    const struct check_options o = {.deadline_ms = DEADLINE_MS};
    double times_ms[REPETITIONS], all = 0;
    uint32_t checks = 0;
    while (checks < REPETITIONS && all < TOTAL_MS_MAX) {
        struct check_result r = {};
        double begin = cpu_ms();
        checker_check(checker_find(f->row->check), h, &o, &r);
        all += times_ms[checks++] = cpu_ms() - begin;
        f->verdict = r.verdict;
        snprintf(f->detail, sizeof f->detail, "%s", r.detail);
        check_result_free(&r);
    }
    f->checks = checks;
    f->first_check_ms = times_ms[0];
    f->check_ms = spread_of(times_ms, checks).median;
    f->operations = h->count;
}

/* Returns the history, or NULL with the error in f->detail. */
static struct history *measure_read(struct row_figures *f) {
    double times_ms[REPETITIONS], all = 0;
    struct history *h = nullptr;
    while (f->parses < REPETITIONS && all < TOTAL_MS_MAX) {
        struct error e = {};
        history_free(h);
        h = history_new();
        double begin = cpu_ms();
        if (history_import_file(f->path, FORMAT_JSONL, h, nullptr, &e)) {
            snprintf(f->detail, sizeof f->detail, "%.190s", e.text);
            history_free(h);
            return nullptr;
        }
        all += times_ms[f->parses++] = cpu_ms() - begin;
    }
    f->parse_ms = spread_of(times_ms, f->parses).median;
    return h;
}

/* Measures how long jansson would take to parse each line of the file. */
static void measure_jansson(struct row_figures *f) {
    double times_ms[REPETITIONS];
    char *line = nullptr;
    size_t capacity = 0;
    FILE *in = fopen(f->path, "r");
    assert(in); /* it has just been read */
    fseek(in, 0, SEEK_END);
    double file_bytes = (double)ftell(in);
    for (uint32_t i = 0; i < REPETITIONS; i++) {
        rewind(in);
        double begin = cpu_ms();
        size_t bytes = 0;
        for (ssize_t size; bytes < JANSSON_BYTES && (size = getline(&line, &capacity, in)) > 0; bytes += (size_t)size)
            json_decref(json_loadb(line, (size_t)size, 0, nullptr));
        times_ms[i] = (cpu_ms() - begin) * file_bytes / (double)bytes;
    }
    f->jansson_ms = spread_of(times_ms, REPETITIONS).median;
    free(line);
    fclose(in);
}

static bool measure_history(struct row_figures *f) {
    struct history *h = measure_read(f);
    if (!h) return false;
    if (f->row->parse_ratio_goal > 0) measure_jansson(f);
    bool in_memory = f->row->shape.ops > FILE_OPS_MAX;
    if (in_memory) {
        f->parse_ms *= (double)f->row->shape.ops / FILE_OPS_MAX;
        history_free(h);
        h = generate_history(f, UINT32_MAX);
    }
    measure_check(h, f);
    if (!in_memory) f->memory_bytes = peak_memory_bytes();
    return true;
}

static bool write_history_file(struct row_figures *f) {
    FILE *out = fopen(f->path, "w");
    if (out && history_export(generate_history(f, FILE_OPS_MAX), FORMAT_JSONL, out, &(struct error){""}) == 0 &&
        fclose(out) == 0)
        return true;
    snprintf(f->detail, sizeof f->detail, "cannot write the history to %.100s", f->path);
    return false;
}

/* Calls `run` in a child process, so that each peak of memory is measured separately. Returns false on failure. */
static bool run_in_child(bool (*run)(struct row_figures *), struct row_figures *f) {
    int status;
    fflush(nullptr);
    pid_t child = fork();
    if (child == 0) _exit(!run(f));
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static bool measure_row(struct row_figures *f) {
    char *path = xformat("%s/harrow-bench-XXXXXX", temporary_folder());
    int file = mkstemp(path);
    f->path = path;
    bool done = file >= 0 && run_in_child(write_history_file, f) && run_in_child(measure_history, f);
    if (file >= 0) {
        close(file);
        unlink(path);
    }
    free(path);
    return done;
}

static enum verdict expected_verdict(const struct row_figures *f) {
    return f->stale ? VERDICT_INVALID : VERDICT_VALID;
}

static double memory_mib(const struct row_figures *f) {
    return (double)f->memory_bytes / (1 << 20);
}

struct goals { /* what the ratios of a row allow on this machine; 0: no goal */
    double check_ms, parse_ms, memory_mib;
};

static struct goals goals_of(const struct row_figures *f) {
    const struct row *row = f->row;
    return (struct goals){row->check_ratio_goal * f->parse_ms, row->parse_ratio_goal * f->jansson_ms,
                          row->bytes_per_op_goal * f->operations / (1 << 20)};
}

static bool exceeds(double figure, double goal) {
    return goal > 0 && figure > goal;
}

static bool meets_goal(const struct row_figures *f) {
    struct goals g = goals_of(f);
    return f->measured && f->verdict == expected_verdict(f) && !exceeds(f->check_ms, g.check_ms) &&
           !exceeds(f->parse_ms, g.parse_ms) && !exceeds(memory_mib(f), g.memory_mib);
}

static void print_row(FILE *out, const char *name, const struct row_figures *f) {
    if (!f->measured) {
        fprintf(out, "%-26s not measured: %s\n", name, f->detail[0] ? f->detail : "the process that measured it died");
        return;
    }
    struct goals g = goals_of(f);
    bool correct = f->verdict == expected_verdict(f);
    fprintf(out, "%-26s %8u  check %7.1f ms  parse %6.1f ms  ratio %5.2f of %-3g", name, f->operations, f->check_ms,
            f->parse_ms, f->check_ms / f->parse_ms, f->row->check_ratio_goal);
    if (f->memory_bytes) fprintf(out, "  memory %4.0f MiB", memory_mib(f));
    fprintf(out, "  %s%s%s, goal %s", verdict_name(f->verdict),
            correct ? "" : ", but another verdict was expected: ", correct ? "" : f->detail,
            meets_goal(f) ? "met" : "missed");
    if (exceeds(f->check_ms, g.check_ms)) fprintf(out, "; the check is too slow");
    if (exceeds(f->parse_ms, g.parse_ms))
        fprintf(out, "; parsing may take %g of jansson's %.0f ms", f->row->parse_ratio_goal, f->jansson_ms);
    if (exceeds(memory_mib(f), g.memory_mib))
        fprintf(out, "; memory may be %g bytes for each operation", f->row->bytes_per_op_goal);
    fputc('\n', out);
    fflush(out);
}

static void add_goal_to_json(json_t *out, const char *name, double goal) {
    if (goal > 0) json_object_set_new(out, name, json_real(goal));
}

static json_t *row_json(const struct row_figures *f) {
    if (!f->measured) return json_pack("{s:s, s:b}", "not_measured", f->detail, "goal_met", 0);
    json_t *out = json_pack("{s:I, s:s, s:s, s:f, s:f, s:i}", "operations", (json_int_t)f->operations, "verdict",
                            verdict_name(f->verdict), "expected", verdict_name(expected_verdict(f)), "check_ms",
                            f->check_ms, "first_check_ms", f->first_check_ms, "checks", (int)f->checks);
    json_object_set_new(out, "parse_ms", json_real(f->parse_ms));
    json_object_set_new(out, "parses", json_integer(f->parses));
    json_object_set_new(out, "check_ratio", json_real(f->check_ms / f->parse_ms));
    if (f->jansson_ms > 0) json_object_set_new(out, "parse_ratio", json_real(f->parse_ms / f->jansson_ms));
    if (f->memory_bytes) json_object_set_new(out, "memory_mib", json_real(memory_mib(f)));

    struct goals g = goals_of(f);
    add_goal_to_json(out, "check_ratio_goal", f->row->check_ratio_goal);
    add_goal_to_json(out, "parse_ratio_goal", f->row->parse_ratio_goal);
    add_goal_to_json(out, "check_ms_goal", g.check_ms);
    add_goal_to_json(out, "parse_ms_goal", g.parse_ms);
    add_goal_to_json(out, "memory_mib_goal", g.memory_mib);
    json_object_set_new(out, "goal_met", json_boolean(meets_goal(f)));
    return out;
}

struct row_counts {
    uint32_t measured, correct, met;
};

/* Returns true if `name` begins with `wanted`. If `wanted` is the full name of a row, only that row matches. */
static bool is_row_selected(const char *name, const char *wanted) {
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (strcmp(rows[i].name, wanted) == 0) return strcmp(name, wanted) == 0;
    return strncmp(name, wanted, strlen(wanted)) == 0;
}

static void bench_row(struct cli *c, const struct row *row, bool stale, json_t *figures, struct row_counts *t) {
    char *name = xformat("%s%s", row->name, stale ? "-stale" : "");
    if (is_row_selected(name, c->arguments_count > 1 ? c->arguments[1] : "") && !interrupt_count) {
        struct row_figures *f = shared_calloc(sizeof *f);
        *f = (struct row_figures){row, stale};
        f->measured = measure_row(f);
        print_row(cli_out(c), name, f);
        json_object_set_new(figures, name, row_json(f));
        t->measured++;
        t->correct += f->measured && f->verdict == expected_verdict(f);
        t->met += meets_goal(f);
        munmap(f, sizeof *f);
    }
    free(name);
}

int bench_check(struct cli *c) {
    json_t *figures = json_object();
    struct row_counts t = {};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        bench_row(c, &rows[i], false, figures, &t);
        if (rows[i].with_stale) bench_row(c, &rows[i], true, figures, &t);
    }
    if (t.measured == 0 && !interrupt_count) {
        json_decref(figures);
        return cli_usage(c, "no row of this benchmark begins with \"%s\"; `harrow bench check` prints all rows",
                         c->arguments[1]);
    }
    if (t.measured > 1) fprintf(cli_out(c), "%u of %u rows meet their goals\n", t.met, t.measured);
    bench_print_figures(c, "check", figures);
    return t.correct == t.measured ? EXIT_VALID : EXIT_UNKNOWN;
}
