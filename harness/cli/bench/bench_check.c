/* harrow bench check: measures the checkers on generated histories. One process generates a history, and another reads
 * and checks it, as `harrow check` would. The benchmark reports the median CPU times of reading and of checking, and
 * the peak memory. Each row of the table has its own goal. */
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "checkers/checkers.h"
#include "harness/cli/bench/bench.h"
#include "harness/cli/bench/histories.h"

#define HISTORY_SEED 1u
#define DEADLINE_MS 10000u
#define REPETITIONS 5u       /* how often each history is read and checked */
#define TOTAL_MS_MAX 10000.0 /* repetitions stop after this total time */
#define PARSE_MS_GOAL 200.0  /* the time allowed for parsing a million operations */
#define MEMORY_MIB_GOAL 256.0

struct row {
    const char *name, *check;
    struct bench_shape shape;
    struct history *(*make)(const struct bench_shape *shape, uint64_t seed); /* NULL selects bench_history */
    double check_ms_goal;                                                    /* the CPU time allowed */
    double parse_ms_goal, memory_mib_goal;                                   /* 0: no goal */
    bool with_stale; /* adds the row NAME-stale, whose history is invalid */
    bool in_memory;  /* the history is too large for a file, so one process generates and checks it */
};

#define MILLION 1000000
#define ROW(name, checker, goal_ms, kind, operations, client_count, key_count)                                         \
    name, .check = checker, .check_ms_goal = goal_ms, .shape.object = kind, .shape.ops = operations,                   \
          .shape.clients = client_count, .shape.keys = key_count
/* Defines a row in which each value is written only once, which is the fastest case for the checker. */
#define UNIQUE_ROW(name, clients, keys, info)                                                                          \
    ROW(name, "register", 50, BENCH_REGISTER, MILLION, clients, keys),                                                 \
        .shape.info_ppm = info, .parse_ms_goal = PARSE_MS_GOAL, .memory_mib_goal = MEMORY_MIB_GOAL, .with_stale = true
/* Defines the row of a check that has its own generator of histories. */
#define GENERATED(name, generator, keys)                                                                               \
    ROW(name, name, 1000, BENCH_REGISTER, MILLION, 10, keys), .make = generator, .memory_mib_goal = 1024,              \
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
    {ROW("register-large", "register", 1000, BENCH_REGISTER, 10 * MILLION, 10, 1), .with_stale = true,
     .in_memory = true},
    {UNIQUE_ROW("keys-1000", 50, 1000, 0)},
    {ROW("cas-chains", "cas-register", 200, BENCH_CAS_REGISTER, MILLION, 10, 1), .with_stale = true},
    {ROW("five-values-10", "register", 2000, BENCH_REGISTER, MILLION, 10, 1), .shape.values = 5},
    {ROW("five-values-50", "register", 10000, BENCH_REGISTER, MILLION / 10, 50, 1), .shape.values = 5,
     .with_stale = true},
    {ROW("list-append", "list-append", 1000, BENCH_LIST_TRANSACTIONS, MILLION, 10, 10), .memory_mib_goal = 1024,
     .with_stale = true},
    {ROW("rw-register", "rw-register", 200, BENCH_REGISTER_TRANSACTIONS, MILLION / 10, 10, 10), .with_stale = true},
    {ROW("fifo", "fifo", 1000, BENCH_QUEUE, MILLION, 10, 1), .with_stale = true},
    {ROW("fifo-info-1", "fifo", 1000, BENCH_QUEUE, MILLION, 50, 1), .shape.info_ppm = 10000, .with_stale = true},
    {ROW("queue", "queue", 1000, BENCH_QUEUE, MILLION, 10, 1)},
    {ROW("total-queue", "total-queue", 1000, BENCH_QUEUE, MILLION, 10, 1)},
    {ROW("stack", "stack", 1000, BENCH_STACK, MILLION, 10, 1), .with_stale = true},
    {ROW("priority-queue", "priority-queue", 1000, BENCH_PRIORITY_QUEUE, MILLION, 10, 1), .with_stale = true},
    {ROW("linearizable-set", "linearizable-set", 1000, BENCH_SET, MILLION, 10, 1), .with_stale = true},
    {ROW("set-full", "set-full", 1000, BENCH_SET, MILLION, 10, 1), .shape.info_ppm = 10000},
    {GENERATED("owned-mutex", bench_mutexes, 10)},
    {GENERATED("reentrant-mutex", bench_reentrant_mutexes, 10)},
    {GENERATED("semaphore", bench_semaphores, 5)},
    {GENERATED("fenced-mutex", bench_mutexes, 10)},
    {GENERATED("reentrant-fenced-mutex", bench_reentrant_mutexes, 10)},
    {GENERATED("fencing", bench_fencing, 10)},
    {GENERATED("leases", bench_leases, 40000)},
    {GENERATED("tasks", bench_tasks, 10)},
    {GENERATED("write-skew", bench_write_skew, 0)},
    {GENERATED("monotonic", bench_monotonic, 1)},
    {GENERATED("sequential-writes", bench_sequential_writes, 0)},
    {GENERATED("causal-reverse", bench_causal_reverse, 5000)},
    {GENERATED("log", bench_logs, 10), .shape.info_ppm = 10000},
    {GENERATED("watch", bench_watches, 10), .shape.info_ppm = 10000},
};

struct row_figures { /* child processes fill in this struct, in shared memory */
    const struct row *row;
    bool stale;
    const char *path; /* of the history, or NULL if it stays in memory */
    bool measured;
    uint32_t operations;
    enum verdict verdict;
    uint32_t parses, checks; /* how often the history was parsed, and how often checked */
    double parse_ms, first_check_ms, check_ms;
    uint64_t memory_bytes; /* peak memory use; 0 if it was not measured */
    char detail[200];
};

static struct history *generate_history(const struct row_figures *f) {
    struct bench_shape shape = f->row->shape;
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
        struct check_result r = {0};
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
    struct history *h = NULL;
    while (f->parses < REPETITIONS && all < TOTAL_MS_MAX) {
        struct error e = {{0}};
        history_free(h);
        h = history_new();
        double begin = cpu_ms();
        if (history_import_file(f->path, FORMAT_JSONL, h, NULL, &e)) {
            snprintf(f->detail, sizeof f->detail, "%.190s", e.text);
            history_free(h);
            return NULL;
        }
        all += times_ms[f->parses++] = cpu_ms() - begin;
    }
    f->parse_ms = spread_of(times_ms, f->parses).median;
    return h;
}

static bool measure_history(struct row_figures *f) {
    struct history *h = f->path ? measure_read(f) : generate_history(f);
    if (!h) return false;
    measure_check(h, f);
    if (f->path) f->memory_bytes = peak_memory_bytes();
    return true;
}

static bool write_history_file(struct row_figures *f) {
    FILE *out = fopen(f->path, "w");
    if (out && history_export(generate_history(f), FORMAT_JSONL, out, &(struct error){""}) == 0 && fclose(out) == 0)
        return true;
    snprintf(f->detail, sizeof f->detail, "cannot write the history to %.100s", f->path);
    return false;
}

/* Calls `run` in a child process, so that each peak of memory is measured separately. Returns false on failure. */
static bool run_in_child(bool (*run)(struct row_figures *), struct row_figures *f) {
    int status;
    fflush(NULL);
    pid_t child = fork();
    if (child == 0) _exit(!run(f));
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static bool measure_row(struct row_figures *f) {
    if (f->row->in_memory) return run_in_child(measure_history, f);
    const char *folder = getenv("TMPDIR");
    char *path = xformat("%s/harrow-bench-XXXXXX", folder ? folder : "/tmp");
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

static bool meets_goal(const struct row *row, const struct row_figures *f) {
    return f->measured && f->verdict == expected_verdict(f) && f->check_ms <= row->check_ms_goal &&
           (row->parse_ms_goal == 0 || f->parse_ms <= row->parse_ms_goal) &&
           (row->memory_mib_goal == 0 || memory_mib(f) <= row->memory_mib_goal);
}

static void print_row(FILE *out, const struct row *row, const char *name, const struct row_figures *f) {
    if (!f->measured) {
        fprintf(out, "%-26s not measured: %s\n", name, f->detail[0] ? f->detail : "the process that measured it died");
        return;
    }
    bool correct = f->verdict == expected_verdict(f);
    fprintf(out, "%-26s %8u  check %7.1f of %5.0f ms", name, f->operations, f->check_ms, row->check_ms_goal);
    if (f->memory_bytes) fprintf(out, "  parse %6.1f ms  memory %4.0f MiB", f->parse_ms, memory_mib(f));
    fprintf(out, "  %s%s%s, goal %s", verdict_name(f->verdict),
            correct ? "" : ", but another verdict was expected: ", correct ? "" : f->detail,
            meets_goal(row, f) ? "met" : "missed");
    if (f->check_ms > row->check_ms_goal) fprintf(out, "; the check is too slow");
    if (row->parse_ms_goal > 0 && f->parse_ms > row->parse_ms_goal)
        fprintf(out, "; parsing may take %.0f ms", row->parse_ms_goal);
    if (row->memory_mib_goal > 0 && memory_mib(f) > row->memory_mib_goal)
        fprintf(out, "; memory may be %.0f MiB", row->memory_mib_goal);
    fputc('\n', out);
    fflush(out);
}

static void add_goal_to_json(json_t *out, const char *name, double goal) {
    if (goal > 0) json_object_set_new(out, name, json_real(goal));
}

static json_t *row_json(const struct row *row, const struct row_figures *f) {
    if (!f->measured) return json_pack("{s:s, s:b}", "not_measured", f->detail, "goal_met", 0);
    json_t *out = json_pack("{s:I, s:s, s:s, s:f, s:f, s:i}", "operations", (json_int_t)f->operations, "verdict",
                            verdict_name(f->verdict), "expected", verdict_name(expected_verdict(f)), "check_ms",
                            f->check_ms, "first_check_ms", f->first_check_ms, "checks", (int)f->checks);
    if (f->memory_bytes) {
        json_object_set_new(out, "parse_ms", json_real(f->parse_ms));
        json_object_set_new(out, "parses", json_integer(f->parses));
        json_object_set_new(out, "memory_mib", json_real(memory_mib(f)));
    }
    add_goal_to_json(out, "check_ms_goal", row->check_ms_goal);
    add_goal_to_json(out, "parse_ms_goal", row->parse_ms_goal);
    add_goal_to_json(out, "memory_mib_goal", row->memory_mib_goal);
    json_object_set_new(out, "goal_met", json_boolean(meets_goal(row, f)));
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
        print_row(cli_out(c), row, name, f);
        json_object_set_new(figures, name, row_json(row, f));
        t->measured++;
        t->correct += f->measured && f->verdict == expected_verdict(f);
        t->met += meets_goal(row, f);
        munmap(f, sizeof *f);
    }
    free(name);
}

int bench_check(struct cli *c) {
    json_t *figures = json_object();
    struct row_counts t = {0};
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
