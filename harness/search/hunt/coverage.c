/* Counts what the runs of a hunt did: the moments (named events) that they reached, the operations and workloads that
 * succeeded, the tests that failed, and the CPU time of the programs. */
#include "harness/search/hunt/hunt.h"

#include "harness/search/tally.h"
#include "targets/runtime/schema/tests_field.h"
#include "targets/runtime/target_file.h"

/* A scenario may name other moments in each run. A table holds some 16,000, which a page can still show. */
enum { TABLE_BYTES = 1 << 20, TEXT_BYTES_MAX = 200, STEP_KINDS_MAX = 32 };
/* A workload is reported as untested only after this many runs, because a few runs can all be unknown by chance. */
enum { WORKLOAD_RUNS_MIN = 5 };

/* The records of shards have these numbers. */
enum table { MOMENTS, OPERATIONS, WORKLOADS, TEST_FAILURES, APPLICATIONS, CPU_NS, TABLES };
enum { CPU_RUNS = TABLES }; /* a second group in the table CPU_NS: the runs that it sums up */
struct coverage {
    const struct target *target;
    struct tally *tables[TABLES]; /* apart, so that moments cannot crowd out what decides the verdict */
};

struct counting {
    struct coverage *coverage;
    json_t *log;
    uint64_t seed;
};

static void count(struct counting c, uint32_t table, const char *text, bool happened) {
    tally_count(c.coverage->tables[table], table, text, happened, c.log);
    if (table == MOMENTS && happened) tally_is_lowest(c.coverage->tables[table], table, text, c.seed);
}

struct coverage *coverage_new(const struct run_options *o) {
    struct coverage *c = xmalloc(sizeof *c);
    c->target = o->target;
    for (size_t i = 0; i < TABLES; i++) c->tables[i] = tally_new(TABLE_BYTES);
    return c;
}

void coverage_free(struct coverage *c) {
    for (size_t i = 0; c && i < TABLES; i++) tally_free(c->tables[i]);
    free(c);
}

void coverage_add_log(struct coverage *c, uint64_t seed, const json_t *log) {
    for (size_t i = 0; i < json_array_size(log); i++) {
        uint32_t table;
        const char *text;
        bool happened;
        if (tally_read_entry(json_array_get(log, i), &table, &text, &happened) && table < TABLES)
            count((struct counting){c, .seed = seed}, table, text, happened);
    }
}

static void count_operation(struct counting c, const char *what, const char *name, const char *workload, bool ok) {
    char text[TEXT_BYTES_MAX];
    snprintf(text, sizeof text, "the %s %s%s%s", what, name, *workload ? " of the workload " : "", workload);
    count(c, OPERATIONS, text, ok);
}

/* Counts each kind of step in transactions separately, because all writes may fail while the reads succeed. */
static void count_txn_steps(struct counting c, const struct history *h, const char *workload) {
    uint32_t names[STEP_KINDS_MAX], known = 0;
    bool ok[STEP_KINDS_MAX] = {false};
    for (uint32_t op = 0; op < h->count; op++) {
        const struct value *all = &h->argument[op];
        for (uint32_t n = 0; !h->extra[op] && h->f[op] == OP_TXN && all->kind == VALUE_LIST && n < all->size; n++) {
            const struct value *step = &h->pool[all->first + n];
            if (step->kind != VALUE_LIST || step->size == 0 || h->pool[step->first].kind != VALUE_STRING) continue;
            uint32_t name = h->pool[step->first].string, i = 0;
            while (i < known && names[i] != name) i++;
            if (i == STEP_KINDS_MAX) continue;
            if (i == known) names[known++] = name;
            ok[i] |= h->status[op] == OP_OK;
        }
    }
    for (uint32_t i = 0; i < known; i++) count_operation(c, "step", history_text(h, names[i]), workload, ok[i]);
}

void coverage_add(struct coverage *all, const struct history *h, const struct pool_report *r, uint64_t seed,
                  json_t *log) {
    struct counting c = {all, log, seed};
    const char *workload = r->workload;
    bool tried[OP_CUSTOM + 256] = {false}, ok[OP_CUSTOM + 256] = {false};
    for (uint32_t i = 0; i < h->moments_count; i++) count(c, MOMENTS, h->moments[i].text, h->moments[i].count);
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->extra[op]) continue;
        tried[h->f[op]] = true;
        ok[h->f[op]] |= h->status[op] == OP_OK;
    }
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++)
        if (tried[f]) count_operation(c, "operation", history_function_name(h, f), workload, ok[f]);
    if (ok[OP_TXN]) count_txn_steps(c, h, workload);
    if (*workload) count(c, WORKLOADS, workload, r->verdict != VERDICT_UNKNOWN);
}

/* The name of a failure is a mark, the test, a newline and the message. The mark is "+" if the failure is allowed,
 * "-" if its message is suggested for the list, and otherwise "?". */
void coverage_add_application(struct coverage *all, const struct run_result *r, json_t *log) {
    struct counting c = {all, log};
    const char *program;
    json_t *item;
    size_t i;
    json_array_foreach(r->test_failures, i, item) {
        const char *mark = json_true_at(item, "allowed") ? "+" : json_true_at(item, "suggested") ? "-" : "?";
        char *name = xformat("%s%s\n%s", mark, json_text_at(item, "test"), json_text_at(item, "message"));
        count(c, TEST_FAILURES, name, true);
        free(name);
    }
    if (all->target->file) count(c, APPLICATIONS, "exercised", !r->is_idle);
    if (r->cpu) tally_add(all->tables[CPU_NS], CPU_RUNS, "runs", 1, 0);
    json_object_foreach(r->cpu, program, item) {
        tally_add(all->tables[CPU_NS], CPU_NS, program, (uint64_t)(json_number_value(item) * 1e9), 0);
    }
}

struct failure_groups coverage_test_failures(const struct coverage *c) {
    struct failure_groups all = {.has_list = c->target->file && third_party_allowed_failures(c->target->file),
                                 .is_compose = is_translated(c->target->name)};
    size_t size;
    struct tally_row *rows = tally_rows(c->tables[TEST_FAILURES], TEST_FAILURES, &size);
    for (size_t i = 0; i < size; i++) {
        char *name = xstrdup(rows[i].name), *message = name, *marked_test = strsep(&message, "\n");
        if (message && *marked_test)
            failure_groups_add(&all, marked_test + 1, message, rows[i].tried, *name == '+', *name == '-');
        free(name);
    }
    free(rows);
    failure_groups_sort(&all);
    return all;
}

json_t *coverage_cpu(const struct coverage *c, uint64_t *runs) {
    json_t *all = json_object();
    size_t size;
    struct tally_row *rows = tally_rows(c->tables[CPU_NS], CPU_NS, &size);
    for (size_t i = 0; i < size; i++) json_object_set_new(all, rows[i].name, json_real(ns_to_seconds(rows[i].tried)));
    free(rows);

    rows = tally_rows(c->tables[CPU_NS], CPU_RUNS, &size);
    *runs = size ? rows->tried : 0;
    free(rows);
    return all;
}

void coverage_note_if_full(const struct coverage *c, json_t **notes) {
    static const char *const nouns[TABLES] = {"moments", "operations", "workloads", "test failures", "", "programs"};
    for (size_t i = 0; i < TABLES; i++) {
        if (!tally_is_full(c->tables[i])) continue;
        char *text = xformat("the runs have too many different %s, so some were not counted; give them the same names "
                             "in all seeds",
                             nouns[i]);
        note_counts_add(notes, NOTE_TOO_MANY_NAMES, text);
        free(text);
    }
}

json_t *coverage_json(const struct coverage *c) {
    json_t *all = json_object();
    size_t size;
    struct tally_row *rows = tally_rows(c->tables[MOMENTS], MOMENTS, &size);
    for (size_t i = 0; i < size; i++) {
        json_t *name = json_text(rows[i].name); /* a key must be UTF-8 */
        json_int_t runs = json_integer_at(all, json_string_value(name)) + (json_int_t)rows[i].happened;
        json_object_set_new(all, json_string_value(name), json_integer(runs));
        json_decref(name);
    }
    free(rows);
    return all;
}

json_t *coverage_first_seeds(const struct coverage *c) {
    json_t *all = json_object();
    size_t size;
    struct tally_row *rows = tally_rows(c->tables[MOMENTS], MOMENTS, &size);
    for (size_t i = 0; i < size; i++) {
        json_t *name = json_text(rows[i].name);
        if (rows[i].lowest <= SEED_MAX)
            json_object_set_new(all, json_string_value(name), json_integer((json_int_t)rows[i].lowest));
        json_decref(name);
    }
    free(rows);
    return all;
}

static void append_and_free(json_t *list, char *text) {
    json_array_append_new(list, json_text(text));
    free(text);
}

json_t *coverage_untested(const struct coverage *c) {
    json_t *list = json_array();
    bool is_compose = is_translated(c->target->name);
    size_t size;
    struct tally_row *rows = tally_rows(c->tables[OPERATIONS], OPERATIONS, &size);
    for (const struct tally_row *r = rows; r && r < rows + size; r++)
        if (!r->happened)
            append_and_free(list, xformat("%s never succeeded in %lu run%s", r->name, r->tried, plural(r->tried)));
    free(rows);

    rows = tally_rows(c->tables[WORKLOADS], WORKLOADS, &size);
    for (const struct tally_row *r = rows; r && r < rows + size; r++)
        if (r->tried >= WORKLOAD_RUNS_MIN && !r->happened)
            append_and_free(list, xformat("the workload %s was unknown in all of its %lu runs", r->name, r->tried));
    free(rows);

    rows = tally_rows(c->tables[APPLICATIONS], APPLICATIONS, &size);
    if (size && !rows->happened)
        append_and_free(list, xformat("nothing exercised the application: no operation, no test and no assertion. If a "
                                      "service runs your tests, give it %s; to check only recovery, set %s",
                                      is_compose ? "`x-harrow: { suite: true }`" : "`suite = true`",
                                      is_compose ? "`tests: false` under x-harrow" : "`tests = false`"));
    free(rows);
    return list;
}
