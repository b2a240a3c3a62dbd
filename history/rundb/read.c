/* Finds and lists runs, and loads their histories. The file may be damaged or edited, so each row is checked against
 * the rules of history.h. */

#include "base/json.h"
#include "history/rundb/internal.h"
#include "history/syntax_internal.h"

#define MATCHING_RUNS_SHOWN 5

static char *copy_column_text(sqlite3_stmt *row, int column) {
    const unsigned char *text = sqlite3_column_text(row, column);
    return xstrdup(text ? (const char *)text : "");
}

static struct bytes column_bytes(sqlite3_stmt *row, int column) {
    const void *text = sqlite3_column_text(row, column);
    return bytes_of(text ? text : "", (size_t)sqlite3_column_bytes(row, column));
}

static bool column_is_null(sqlite3_stmt *row, int column) {
    return sqlite3_column_type(row, column) == SQLITE_NULL;
}

static uint64_t column_u64(sqlite3_stmt *row, int column) {
    return (uint64_t)sqlite3_column_int64(row, column);
}

static sqlite3_stmt *prepare_sql(struct rundb *s, const char *sql, const char *action, struct error *e) {
    sqlite3_stmt *statement = nullptr;
    if (sqlite3_prepare_v2(s->db, sql, -1, &statement, nullptr) != SQLITE_OK) rundb_fail(s, e, action);
    return statement;
}

/* Calls `load` for each row of the query. `id` is bound to its parameter, if it has one. */
static int for_each_row(struct rundb *s, const char *sql, int64_t id, int (*load)(void *ctx, sqlite3_stmt *row),
                        void *ctx, struct error *e) {
    static const char action[] = "reading the run database";
    sqlite3_stmt *row = prepare_sql(s, sql, action, e);
    int step, rc = row ? 0 : -1;
    if (row) sqlite3_bind_int64(row, 1, id);
    while (rc == 0 && (step = sqlite3_step(row)) != SQLITE_DONE)
        rc = step == SQLITE_ROW ? load(ctx, row) : rundb_fail(s, e, action);
    sqlite3_finalize(row);
    return rc;
}

static int ambiguous_name_error(sqlite3_stmt *row, const char *run, const char *first, struct error *e) {
    struct buffer names = {};
    uint64_t count = 1;
    buffer_printf(&names, "%s", first);
    do {
        if (++count <= MATCHING_RUNS_SHOWN) buffer_printf(&names, ", %s", (const char *)sqlite3_column_text(row, 1));
    } while (sqlite3_step(row) == SQLITE_ROW);
    if (count > MATCHING_RUNS_SHOWN) buffer_printf(&names, ", ...");
    error_set(e, "the names of %llu runs begin with \"%.100s\": %s; write more of the name", (unsigned long long)count,
              run, (char *)names.data);
    buffer_free(&names);
    return -1;
}

/* Finds the row id of a run by its name, a unique prefix of it, or "last". An exact name wins over longer ones. */
static int rundb_resolve(struct rundb *s, const char *run, int64_t *id, struct error *e) {
    static const char action[] = "looking for a run";
    bool last = strcmp(run, "last") == 0;
    sqlite3_stmt *row = prepare_sql(s,
                                    last ? "SELECT id, run, 1 FROM runs ORDER BY id DESC LIMIT 1"
                                         : "SELECT id, run, run = ?1 FROM runs WHERE substr(run, 1, length(?1)) = ?1"
                                           " ORDER BY run = ?1 DESC, id DESC",
                                    action, e);
    if (!row) return -1;
    if (!last) sqlite3_bind_text(row, 1, run, -1, SQLITE_STATIC);
    int step = sqlite3_step(row), rc = 0;
    if (step == SQLITE_ROW && (last || run[0])) {
        *id = sqlite3_column_int64(row, 0);
        bool exact = sqlite3_column_int(row, 2) != 0;
        char *name = copy_column_text(row, 1);
        if (!exact && sqlite3_step(row) == SQLITE_ROW) rc = ambiguous_name_error(row, run, name, e);
        free(name);
    } else if (step == SQLITE_DONE || step == SQLITE_ROW) {
        rc = last ? error_set(e, "no run is stored in %s yet", s->dir)
                  : error_set(e, "%s has no run whose name is or begins with \"%.200s\"; `harrow runs` lists the runs",
                              s->dir, run);
    } else {
        rc = rundb_fail(s, e, action);
    }
    sqlite3_finalize(row);
    return rc;
}

struct runs {
    struct rundb *s;
    struct run_info *items;
    size_t count, capacity;
};

static int load_run(void *ctx, sqlite3_stmt *row) { /* columns in the order of the schema */
    struct runs *runs = ctx;
    ARRAY_ROOM(runs->items, runs->count, runs->capacity);
    struct run_info *out = &runs->items[runs->count++];
    *out = (struct run_info){
        .run = copy_column_text(row, 1),
        .scenario = copy_column_text(row, 2),
        .scenario_path = copy_column_text(row, 3),
        .scenario_text = copy_column_text(row, 4),
        .target = copy_column_text(row, 5),
        .world = copy_column_text(row, 6),
        .mutant = copy_column_text(row, 7),
        .seed = column_u64(row, 8),
        .options_json = copy_column_text(row, 9),
        .state = copy_column_text(row, 10),
        .verdict = copy_column_text(row, 11),
        .detail = copy_column_text(row, 12),
        .started_at = copy_column_text(row, 13),
        .wall_seconds = sqlite3_column_double(row, 14),
        .virtual_seconds = sqlite3_column_double(row, 15),
        .events = column_u64(row, 16),
        .trace_hash = column_u64(row, 17),
        .ops_ok = column_u64(row, 18),
        .ops_fail = column_u64(row, 19),
        .ops_info = column_u64(row, 20),
        .faults = column_u64(row, 21),
    };
    if (strcmp(out->state, "running") != 0 || writer_is_alive(runs->s, column_u64(row, 0))) return 0;
    free(out->state);
    out->state = xstrdup("interrupted");
    return 0;
}

static int select_runs(struct rundb *s, const char *sql, int64_t id, struct run_info **out, size_t *count,
                       struct error *e) {
    struct runs runs = {.s = s};
    int rc = for_each_row(s, sql, id, load_run, &runs, e);
    if (rc) run_infos_free(runs.items, runs.count);
    *out = rc ? nullptr : runs.items;
    *count = rc ? 0 : runs.count;
    return rc;
}

int rundb_list(struct rundb *s, struct run_info **out, size_t *count, struct error *e) {
    return select_runs(s, "SELECT * FROM runs ORDER BY id DESC", 0, out, count, e);
}

int rundb_find(struct rundb *s, const char *run, struct run_info *out, struct error *e) {
    int64_t id;
    struct run_info *found;
    size_t count;
    if (rundb_resolve(s, run, &id, e)) return -1;
    if (select_runs(s, "SELECT * FROM runs WHERE id = ?", id, &found, &count, e)) return -1;
    if (count == 0) return error_set(e, "run %s has just been deleted", run);
    *out = found[0];
    free(found);
    return 0;
}

void run_info_free(struct run_info *r) {
    char *const owned[] = {r->run,    r->scenario,     r->scenario_path, r->scenario_text, r->target, r->world,
                           r->mutant, r->options_json, r->state,         r->verdict,       r->detail, r->started_at};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++) free(owned[i]);
    *r = (struct run_info){};
}

void run_infos_free(struct run_info *runs, size_t count) {
    for (size_t i = 0; i < count; i++) run_info_free(&runs[i]);
    free(runs);
}

static bool has_table(const struct rundb *s, const char *name) {
    return sqlite3_table_column_metadata(s->db, nullptr, name, nullptr, nullptr, nullptr, nullptr, nullptr, nullptr) ==
           SQLITE_OK;
}

struct checks {
    struct check_row *items;
    size_t count, capacity;
};

static int load_check(void *ctx, sqlite3_stmt *row) {
    struct checks *checks = ctx;
    ARRAY_ROOM(checks->items, checks->count, checks->capacity);
    checks->items[checks->count++] =
        (struct check_row){copy_column_text(row, 0), copy_column_text(row, 1), copy_column_text(row, 2),
                           copy_column_text(row, 3), copy_column_text(row, 4)};
    return 0;
}

int rundb_checks(struct rundb *s, const char *run, struct check_row **out, size_t *count, struct error *e) {
    const char *sql = has_table(s, "check_fields")
                          ? "SELECT name, verdict, detail, ops_json, fields_json FROM checks"
                            " LEFT JOIN check_fields USING (run_id, number) WHERE run_id = ? ORDER BY number"
                          : "SELECT name, verdict, detail, ops_json, NULL FROM checks WHERE run_id = ? ORDER BY number";
    struct checks checks = {};
    int64_t id;
    int rc = rundb_resolve(s, run, &id, e) ? -1 : for_each_row(s, sql, id, load_check, &checks, e);
    if (rc) check_rows_free(checks.items, checks.count);
    *out = rc ? nullptr : checks.items;
    *count = rc ? 0 : checks.count;
    return rc;
}

void check_rows_free(struct check_row *rows, size_t count) {
    for (size_t i = 0; i < count; i++) {
        free(rows[i].name);
        free(rows[i].verdict);
        free(rows[i].detail);
        free(rows[i].ops_json);
        free(rows[i].fields_json);
    }
    free(rows);
}

struct loader {
    struct rundb *s;
    const char *run;
    struct history *h;
    struct json json;
    struct value_builder values;
    struct error *e;
};

static int row_error(struct loader *l, const char *what, int64_t number, const char *why) {
    return error_set(l->e, "cannot read %s %lld of run %s in %s (%s); the file is damaged or was edited", what,
                     (long long)number, l->run, l->s->path, why);
}

static bool load_value(struct loader *l, sqlite3_stmt *row, int column, uint16_t f, struct value *out) {
    *out = VALUE_OF_NIL;
    if (column_is_null(row, column)) return true;
    json_start(&l->json, column_bytes(row, column));
    return (f < OP_CUSTOM ? json_value : json_exact_value)(&l->json, &l->values, out) && json_done(&l->json);
}

/* Loads an operation's result, which may take its first elements from the list that an earlier operation returned.
 * No object of a user looks like such a reference, because its keys are sorted: "first" would come before "of". */
static bool load_result(struct loader *l, sqlite3_stmt *row, int column, uint16_t f, struct value *out) {
    const struct history *h = l->h;
    struct bytes text = column_bytes(row, column);
    uint32_t of, first;
    int prefix_size = 0;
    if (text.size == 0 || text.data[0] != '{') return load_value(l, row, column, f, out);
    if (sscanf((const char *)text.data, RUNDB_LIST_SCAN_FORMAT, &of, &first, &prefix_size) != 2 || prefix_size == 0)
        return f >= OP_CUSTOM && load_value(l, row, column, f, out);
    json_start(&l->json, bytes_of(text.data + prefix_size, text.size - (size_t)prefix_size));
    if (!json_value(&l->json, &l->values, out) || out->kind != VALUE_LIST) return false;
    if (!json_take(&l->json, '}') || !json_done(&l->json)) return false;
    if (of >= h->count || h->result[of].kind != VALUE_LIST || first > h->result[of].size) return false;
    if (h->pool_count > UINT32_MAX / 4) return false; /* a short row could otherwise exhaust memory */
    *out = history_list_after(l->h, h->result[of], first, *out);
    return true;
}

static uint32_t load_string(struct loader *l, sqlite3_stmt *row, int column) {
    return column_is_null(row, column) ? NO_STRING : history_intern_bytes(l->h, column_bytes(row, column));
}

static bool load_node(sqlite3_stmt *row, int column, uint8_t *out) {
    int64_t node = column_is_null(row, column) ? NODE_NONE : sqlite3_column_int64(row, column);
    *out = (uint8_t)node;
    return node >= 0 && node <= NODE_NONE;
}

static int load_op(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    struct history *h = l->h;
    int64_t op = sqlite3_column_int64(row, 0), process = sqlite3_column_int64(row, 1);
    uint64_t intended_ns = column_u64(row, 8), invoke_ns = column_u64(row, 9), complete_ns = column_u64(row, 10);
    uint8_t node;
    struct value argument, result;
    struct bytes name = column_bytes(row, 3);
    if (op != h->count) return row_error(l, "operation", op, "operations before it are missing");
    if (h->count == UINT32_MAX - 1) return row_error(l, "operation", op, "too many operations");
    if (process < 0 || process > UINT32_MAX) return row_error(l, "operation", op, "process");
    if (!load_node(row, 2, &node)) return row_error(l, "operation", op, "node");
    if (name.size == 0 || memchr(name.data, 0, name.size)) return row_error(l, "operation", op, "f");
    uint16_t f = history_function(h, (const char *)name.data);
    if (f == FUNCTION_NONE) return row_error(l, "operation", op, "more than 256 kinds of functions");
    int status = history_name_index(column_bytes(row, 4), history_status_names, 4);
    if (status < 0) return row_error(l, "operation", op, "status");
    if (!load_value(l, row, 6, f, &argument)) return row_error(l, "operation", op, "argument");
    if (!load_result(l, row, 7, f, &result)) return row_error(l, "operation", op, "result");
    if (intended_ns > invoke_ns || (op && invoke_ns < h->invoke_ns[op - 1]))
        return row_error(l, "operation", op, "invoke_ns");
    if ((status == OP_PENDING) != column_is_null(row, 10)) return row_error(l, "operation", op, "complete_ns");
    history_invoke(h, invoke_ns, intended_ns, (uint32_t)process, node, f, load_string(l, row, 5), argument);
    h->final_phase[op] = sqlite3_column_int(row, 12) != 0;
    if (status == OP_PENDING) return 0;
    if (complete_ns < invoke_ns || complete_ns == UINT64_MAX) return row_error(l, "operation", op, "complete_ns");
    history_complete(h, (uint32_t)op, complete_ns, (enum op_status)status, result, load_string(l, row, 11));
    return 0;
}

static int load_fault(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    struct fault_record fault = {
        .name = history_intern_bytes(l->h, column_bytes(row, 1)),
        .detail = load_string(l, row, 2),
        .colour = load_string(l, row, 3),
        .start_ns = column_u64(row, 4),
        .end_ns = column_is_null(row, 5) ? UINT64_MAX : column_u64(row, 5),
        .affected = column_u64(row, 6),
        .offered = column_u64(row, 7),
    };
    int64_t number = sqlite3_column_int64(row, 0);
    if (number != l->h->faults_count) return row_error(l, "fault", number, "faults before it are missing");
    if (fault.end_ns < fault.start_ns) return row_error(l, "fault", number, "end_ns");
    history_fault_add(l->h, fault);
    return 0;
}

static int load_scope(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    if (column_u64(row, 0) >= l->h->faults_count) return row_error(l, "fault", sqlite3_column_int64(row, 0), "scope");
    struct fault_record *f = &l->h->faults[column_u64(row, 0)];
    char *links = copy_column_text(row, 2), *at = links, *parameters = copy_column_text(row, 3);
    f->nodes = (uint32_t)column_u64(row, 1);
    for (size_t from = 0; from < FAULT_ENDPOINTS_MAX; from++) f->links[from] = (uint32_t)strtoul(at, &at, 10);
    f->is_left_out = strcmp(parameters, STORED_LEFT_OUT) == 0;
    snprintf(f->parameters, sizeof f->parameters, "%s", f->is_left_out ? "" : parameters);
    /* Runs up to 0.6.0 have no rows in the table `cuts`. These were the parameters of their cuts. */
    f->cuts = strcmp(parameters, "cut") == 0 || strcmp(parameters, "cut, unreachable") == 0;
    free(links);
    free(parameters);
    return 0;
}

static int load_cut(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    if (column_u64(row, 0) >= l->h->faults_count) return row_error(l, "fault", sqlite3_column_int64(row, 0), "cut");
    l->h->faults[column_u64(row, 0)].cuts = true;
    return 0;
}

static int load_sample(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    struct sample sample = {.time_ns = column_u64(row, 1), .term = column_u64(row, 5), .text = load_string(l, row, 6)};
    int64_t number = sqlite3_column_int64(row, 0);
    int kind = history_name_index(column_bytes(row, 2), history_sample_names, SAMPLE_KINDS);
    int role = history_name_index(column_bytes(row, 4), history_role_names, ROLES);
    if (kind < 0) return row_error(l, "sample", number, "kind");
    if (!load_node(row, 3, &sample.node)) return row_error(l, "sample", number, "node");
    if (role < 0) return row_error(l, "sample", number, "role");
    sample.kind = (uint8_t)kind;
    sample.role = (uint8_t)role;
    history_sample(l->h, sample);
    return 0;
}

static int load_try(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    struct try_record t = {column_u64(row, 3), column_u64(row, 4), (uint32_t)column_u64(row, 1)};
    int outcome = history_name_index(column_bytes(row, 5), history_try_names, TRY_OUTCOMES);
    if (column_u64(row, 1) >= l->h->count || !load_node(row, 2, &t.node) || t.end_ns < t.start_ns || outcome < 0)
        return row_error(l, "try", sqlite3_column_int64(row, 0), "op, node, end_ns or outcome");
    t.outcome = (uint8_t)outcome;
    history_add_try(l->h, t);
    return 0;
}

static int load_parts(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    if (column_u64(row, 0) >= l->h->count) return row_error(l, "latency parts", sqlite3_column_int64(row, 0), "op");
    struct try_parts p = {.op = (uint32_t)column_u64(row, 0)};
    for (int part = 0; part < LATENCY_PARTS; part++) p.ns[part] = column_u64(row, 1 + part);
    ARRAY_ROOM(l->h->parts, l->h->parts_count, l->h->parts_capacity);
    l->h->parts[l->h->parts_count++] = p;
    return 0;
}

static int load_extra_read(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    if (column_u64(row, 0) >= l->h->count) return row_error(l, "extra read", sqlite3_column_int64(row, 0), "op");
    l->h->extra[column_u64(row, 0)] = 1;
    return 0;
}

/* In runs of earlier releases, which lack these rows, errors keep the kind that their text gives them. */
static int load_error_kind(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    uint64_t op = column_u64(row, 0), kind = column_u64(row, 1);
    if (op >= l->h->count) return row_error(l, "error kind", sqlite3_column_int64(row, 0), "op");
    l->h->error_kind[op] = kind < ERROR_KINDS ? (uint8_t)kind : ERROR_OTHER;
    return 0;
}

static int load_callees(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    uint8_t node;
    if (!load_node(row, 0, &node) || node >= NODES_MAX)
        return row_error(l, "row of callees", sqlite3_column_int64(row, 0), "node");
    l->h->callees[node] = (uint32_t)column_u64(row, 1);
    return 0;
}

static int load_loops(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    l->h->loops = (column_u64(row, 0) ? LOOP_OPEN : 0) | (column_u64(row, 1) ? LOOP_CLOSED : 0);
    return 0;
}

static int load_unsent(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    struct unsent_requests u = {.count = (uint32_t)column_u64(row, 1),
                                .first_ns = column_u64(row, 2),
                                .last_ns = column_u64(row, 3),
                                .waited_ns = column_u64(row, 4),
                                .client = (uint32_t)column_u64(row, 5)};
    if (u.count == 0 || u.last_ns < u.first_ns)
        return row_error(l, "unsent requests", sqlite3_column_int64(row, 0), "requests or last_ns");
    history_add_unsent(l->h, u);
    return 0;
}

static int load_options(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    json_t *options = json_loads((const char *)sqlite3_column_text(row, 0), 0, nullptr);
    l->h->open_loop = json_number_at(json_object_get(options, "parameters"), "rate") > 0;
    /* The stored messages of earlier releases have process numbers, and the tables beside them must match. */
    if (json_true_at(options, "names_clients")) l->h->clients = (uint32_t)json_integer_at(options, "clients");
    json_decref(options);
    return 0;
}

/* Checks that all operations and faults were loaded: at a damaged page, a query may end early without an error. */
static int check_row_counts(void *ctx, sqlite3_stmt *row) {
    struct loader *l = ctx;
    uint64_t ops = column_u64(row, 0), faults = column_u64(row, 1);
    if (l->h->count >= ops && l->h->faults_count >= faults) return 0;
    return error_set(l->e,
                     "cannot read run %s in %s: only %u of %lu operations and %u of %lu faults are left; the file is "
                     "damaged or was edited",
                     l->run, l->s->path, l->h->count, ops, l->h->faults_count, faults);
}

int rundb_load(struct rundb *s, const char *run, struct history *out, struct error *e) {
    struct loader l = {.s = s, .run = run, .h = out, .values = {.h = out}, .e = e};
    int64_t id;
    history_clear(out);
    /* A transaction gives a consistent snapshot while another process writes the run. */
    if (rundb_resolve(s, run, &id, e) || rundb_sql(s, "BEGIN", "reading a history", e)) return -1;
    static const struct {
        const char *sql;
        int (*load)(void *, sqlite3_stmt *);
        const char *added; /* the table's name, if files of earlier releases lack it */
    } tables[] = {
        {"SELECT op, process, node, f, status, key, argument, result, intended_ns, invoke_ns, complete_ns, error,"
         " final_phase FROM ops WHERE run_id = ? ORDER BY op",
         load_op},
        {"SELECT fault, name, detail, colour, start_ns, end_ns, affected, offered FROM faults WHERE run_id = ?"
         " ORDER BY fault",
         load_fault},
        {"SELECT sample, time_ns, kind, node, role, term, text FROM samples WHERE run_id = ? ORDER BY sample",
         load_sample},
        {"SELECT options_json FROM runs WHERE id = ?", load_options},
        {"SELECT ops_ok + ops_fail + ops_info, faults FROM runs WHERE id = ?", check_row_counts},
        {"SELECT fault, nodes, links, parameters FROM fault_scopes WHERE run_id = ?", load_scope, "fault_scopes"},
        {"SELECT fault FROM cuts WHERE run_id = ?", load_cut, "cuts"},
        {"SELECT node, nodes FROM callees WHERE run_id = ?", load_callees, "callees"},
        {"SELECT try, op, node, start_ns, end_ns, outcome FROM tries WHERE run_id = ? ORDER BY try", load_try, "tries"},
        {"SELECT op, network_ns, disk_ns, queue_ns, retry_ns, cpu_ns, client_ns FROM latency_parts WHERE run_id = ?",
         load_parts, "latency_parts"},
        {"SELECT op FROM extra_reads WHERE run_id = ?", load_extra_read, "extra_reads"},
        {"SELECT op, kind FROM error_kinds WHERE run_id = ?", load_error_kind, "error_kinds"},
        {"SELECT open_loop, closed_loop FROM loads WHERE run_id = ?", load_loops, "loads"},
        {"SELECT number, requests, first_ns, last_ns, waited_ns, client FROM unsent WHERE run_id = ? ORDER BY number",
         load_unsent, "unsent"},
    };
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof tables / sizeof *tables; i++)
        if (!tables[i].added || has_table(s, tables[i].added))
            rc = for_each_row(s, tables[i].sql, id, tables[i].load, &l, e);
    sqlite3_exec(s->db, "COMMIT", nullptr, nullptr, nullptr);
    json_free(&l.json);
    free(l.values.stack);
    return rc;
}
