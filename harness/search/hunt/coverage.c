/* Counts which moments (named events) the runs of a hunt reached, and which operations and workloads succeeded. The
 * hash tables are in shared memory. They have no locks, because a worker may die at any time. */
#include "harness/search/hunt/hunt.h"

#include <stdatomic.h>
#include <sys/mman.h>

#include "base/lua_bundle.h"

enum { TABLE_ROWS = 1024, TEXT_BYTES_MAX = 200, STEP_KINDS_MAX = 32 };
/* A workload is reported as untested only after this many runs, because a few runs can all be unknown by chance. */
enum { WORKLOAD_RUNS_MIN = 5 };

struct counter {
    _Atomic uint64_t hash, tried, runs; /* `runs` counts the runs that reached the moment or succeeded */
    char text[TEXT_BYTES_MAX];
};

struct coverage {
    struct counter moments[TABLE_ROWS], operations[TABLE_ROWS], workloads[TABLE_ROWS];
};

static void count_in_table(struct counter *rows, struct bytes text, bool happened) {
    uint64_t hash = hash_bytes(text, 0) | 1;
    for (uint32_t i = 0; i < TABLE_ROWS; i++) {
        struct counter *r = &rows[(hash / 2 + i) % TABLE_ROWS];
        uint64_t found = r->hash;
        if (!found && atomic_compare_exchange_strong(&r->hash, &found, hash))
            snprintf(r->text, sizeof r->text, "%.*s", (int)text.size, text.data);
        else if (found != hash)
            continue;
        r->tried++;
        if (happened) r->runs++;
        return;
    }
}

/* Finds the calls of sometimes() in the source, so that moments that no run reaches are listed, too. */
static void find_sometimes_calls(struct coverage *c, struct bytes file) {
    static const char name[] = "sometimes";
    const uint8_t *at = file.data, *end = file.data + file.size;
    while ((at = memmem(at, (size_t)(end - at), name, strlen(name)))) {
        const uint8_t *line = memrchr(file.data, '\n', (size_t)(at - file.data));
        line = line ? line + 1 : file.data;
        if (memmem(line, (size_t)(at - line), LUA_BUNDLE_MARGIN, strlen(LUA_BUNDLE_MARGIN)) == line)
            line += strlen(LUA_BUNDLE_MARGIN);
        bool comment = memmem(line, (size_t)(at - line), "--", 2);
        for (at += strlen(name); at < end && (*at == '(' || *at == ' ');) at++;
        const uint8_t *closing_quote =
            at < end && (*at == '"' || *at == '\'') ? memchr(at + 1, *at, (size_t)(end - at - 1)) : NULL;
        if (!comment && closing_quote && closing_quote + 1 < end && strchr(",)\r\n", closing_quote[1]) &&
            !memchr(at, '\\', (size_t)(closing_quote - at)))
            count_in_table(c->moments, bytes_of(at + 1, (size_t)(closing_quote - at - 1)), false);
    }
}

struct coverage *coverage_new(const struct run_options *o) {
    struct coverage *c = shared_calloc(sizeof *c);
    find_sometimes_calls(c, o->scenario_text);
    if (target_of(o->target)->text.size) find_sometimes_calls(c, target_of(o->target)->text);
    return c;
}

void coverage_free(struct coverage *c) {
    if (c) munmap(c, sizeof *c);
}

enum table { MOMENTS, OPERATIONS, WORKLOADS };
struct tally {
    struct coverage *coverage;
    json_t *log;
};

static void count(struct tally c, json_int_t table, const char *text, bool happened) {
    struct coverage *all = c.coverage;
    struct counter *rows = table == MOMENTS ? all->moments : table == OPERATIONS ? all->operations : all->workloads;
    count_in_table(rows, bytes_str(text), happened);
    if (c.log) json_array_append_new(c.log, json_pack("[I, o, i]", table, json_text(text), happened));
}

void coverage_add_log(struct coverage *c, const json_t *log) {
    for (size_t i = 0; i < json_array_size(log); i++) {
        json_int_t table;
        const char *text;
        int happened;
        if (json_unpack(json_array_get(log, i), "[I, s, i]", &table, &text, &happened) == 0)
            count((struct tally){c}, table, text, happened);
    }
}

static void count_operation(struct tally c, const char *what, const char *name, const char *workload, bool ok) {
    char text[TEXT_BYTES_MAX];
    snprintf(text, sizeof text, "the %s %s%s%s", what, name, *workload ? " of the workload " : "", workload);
    count(c, OPERATIONS, text, ok);
}

/* Counts each kind of step in transactions separately, because all writes may fail while the reads succeed. */
static void count_txn_steps(struct tally c, const struct history *h, const char *workload) {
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

void coverage_add(struct coverage *all, const struct history *h, const char *workload, enum verdict verdict,
                  json_t *log) {
    struct tally c = {all, log};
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
    if (*workload) count(c, WORKLOADS, workload, verdict != VERDICT_UNKNOWN);
}

json_t *coverage_json(const struct coverage *c) {
    json_t *all = json_object();
    for (const struct counter *r = c->moments; r < c->moments + TABLE_ROWS; r++)
        if (r->text[0]) json_object_set_new(all, r->text, json_integer((json_int_t)r->runs));
    return all;
}

/* Inserts the text in sorted order, and frees it. Without sorting, the order would depend on the workers' timing. */
static void insert_sorted(json_t *list, char *text) {
    size_t at = 0;
    while (at < json_array_size(list) && strcmp(json_string_value(json_array_get(list, at)), text) < 0) at++;
    json_array_insert_new(list, at, json_text(text));
    free(text);
}

json_t *coverage_untested(const struct coverage *c) {
    json_t *list = json_array();
    for (const struct counter *r = c->operations; r < c->operations + TABLE_ROWS; r++) {
        uint64_t tried = r->tried;
        if (tried && !r->runs)
            insert_sorted(list, xformat("%s never succeeded in %lu run%s", r->text, tried, plural(tried)));
    }
    for (const struct counter *r = c->workloads; r < c->workloads + TABLE_ROWS; r++) {
        uint64_t tried = r->tried;
        if (tried >= WORKLOAD_RUNS_MIN && !r->runs)
            insert_sorted(list, xformat("the workload %s was unknown in all of its %lu runs", r->text, tried));
    }
    return list;
}
