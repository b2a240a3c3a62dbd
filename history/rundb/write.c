/* Writes a run. rundb_begin, rundb_progress and rundb_finish are one transaction each. The record of what is saved
 * changes only after a commit, so after a failure (a full disk) the next call writes the same rows again.
 *
 * This file also removes runs, for `harrow runs prune`. */
#include "history/rundb/internal.h"

#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "history/rundb/metrics.h"
#include "history/syntax_internal.h"

#define RUN_NAME_MAX 200u
/* While a run is being written, checkpoints (which call fsync) happen only every 64 MiB. */
#define LOG_PAGES_RUNNING 16384
#define LOG_PAGES_IDLE 1000
#define ROW_NUMBERS_BYTES 64u       /* of an operation's row, with its share of the unused space in a page */
#define ROW_IN_PAGE_BYTES_MAX 1000u /* SQLite puts most of a longer row into pages of its own */
#define PAGE_BYTES 4096u
#define EARLIER_OPS_MAX 4096u /* how far back find_earlier_list searches */

static const char *const statement_sql[STATEMENTS_COUNT] = {
    [INSERT_RUN] =
        "INSERT INTO runs (run, scenario, scenario_path, scenario_text, target, world, mutant, seed,"
        " options_json, state, verdict, detail, started_at, wall_seconds, virtual_seconds, events, trace_hash,"
        " ops_ok, ops_fail, ops_info, faults, writer_pid, writer_start, writer_space)"
        " VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, 'running', '', '', ?, 0, 0, 0, 0, 0, 0, 0, 0, ?, 0, '')",
    [UPDATE_COUNTS] = "UPDATE runs SET ops_ok = ?, ops_fail = ?, ops_info = ?, faults = ? WHERE id = ?",
    [UPDATE_RUN] = "UPDATE runs SET state = ?, verdict = ?, detail = ?, wall_seconds = ?, virtual_seconds = ?,"
                   " events = ?, trace_hash = ?, ops_ok = ?, ops_fail = ?, ops_info = ?, faults = ? WHERE id = ?",
    [INSERT_OP] =
        "REPLACE INTO ops (run_id, op, process, node, f, status, key, argument, result, intended_ns, invoke_ns,"
        " complete_ns, error, final_phase) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
    [INSERT_FAULT] = "REPLACE INTO faults (run_id, fault, name, detail, colour, start_ns, end_ns, affected, offered)"
                     " VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
    [INSERT_SAMPLE] = "INSERT INTO samples (run_id, sample, time_ns, kind, node, role, term, text)"
                      " VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
    [INSERT_EXTRA_READ] = "REPLACE INTO extra_reads (run_id, op) VALUES (?, ?)",
    [INSERT_ERROR_KIND] = "REPLACE INTO error_kinds (run_id, op, kind) VALUES (?, ?, ?)",
    [INSERT_LOAD] = "INSERT INTO loads (run_id, open_loop, closed_loop) VALUES (?, ?, ?)",
    [INSERT_UNSENT] = "INSERT INTO unsent (run_id, number, requests, first_ns, last_ns, waited_ns, client)"
                      " VALUES (?, ?, ?, ?, ?, ?, ?)",
    [INSERT_PARTS] = "INSERT OR REPLACE INTO latency_parts VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
    [INSERT_TRY] = "INSERT INTO tries (run_id, try, op, node, start_ns, end_ns, outcome) VALUES (?, ?, ?, ?, ?, ?, ?)",
    [INSERT_SCOPE] = "REPLACE INTO fault_scopes (run_id, fault, nodes, links, parameters) VALUES (?, ?, ?, ?, ?)",
    [INSERT_CALLEES] = "INSERT INTO callees (run_id, node, nodes) VALUES (?, ?, ?)",
    [INSERT_CUT] = "REPLACE INTO cuts (run_id, fault) VALUES (?, ?)",
    [INSERT_CHECK_FIELDS] = "INSERT INTO check_fields (run_id, number, fields_json) VALUES (?, ?, ?)",
    [INSERT_METRIC] = "REPLACE INTO node_metrics (run_id, time_ns, node, series, value) VALUES (?, ?, ?, ?, ?)",
    [INSERT_CHECK] = "INSERT INTO checks (run_id, number, name, verdict, detail, ops_json) VALUES (?, ?, ?, ?, ?, ?)",
};

/* The value of a column. */
struct cell {
    enum { CELL_NULL, CELL_NUMBER, CELL_REAL, CELL_TEXT } kind;
    int64_t number;
    double real;
    struct bytes text;
};

static struct cell int_cell(uint64_t n) { /* stores all 64 bits, in two's complement */
    return (struct cell){.kind = CELL_NUMBER, .number = (int64_t)n};
}

static struct cell real_cell(double n) {
    return (struct cell){.kind = CELL_REAL, .real = n};
}

static struct cell text_cell(const char *t) {
    return (struct cell){.kind = CELL_TEXT, .text = bytes_str(t ? t : "")};
}

static struct cell string_cell(const struct history *h, uint32_t id) {
    return (struct cell){.kind = id == NO_STRING ? CELL_NULL : CELL_TEXT, .text = history_text_bytes(h, id)};
}

static struct cell end_time_cell(uint64_t ns) {
    return ns == UINT64_MAX ? (struct cell){.kind = CELL_NULL} : int_cell(ns);
}

static struct cell node_cell(uint8_t n) {
    return n == NODE_NONE ? (struct cell){.kind = CELL_NULL} : int_cell(n);
}

/* Returns a cell with `v` as JSON. The buffer `json` holds the text until the row is written. */
static struct cell value_cell(const struct history *h, struct value v, struct buffer *json) {
    json->size = 0;
    if (v.kind == VALUE_NIL) return (struct cell){.kind = CELL_NULL};
    history_value_print(h, v, json);
    return (struct cell){.kind = CELL_TEXT, .text = bytes_of(json->data, json->size)};
}

static bool write_row(struct rundb *s, enum statement which, const struct cell *cells, size_t count) {
    sqlite3_stmt **statement = &s->statements[which];
    if (!*statement &&
        sqlite3_prepare_v3(s->db, statement_sql[which], -1, SQLITE_PREPARE_PERSISTENT, statement, nullptr))
        return false;
    assert(count == (size_t)sqlite3_bind_parameter_count(*statement));
    for (int i = 0; i < (int)count; i++) {
        const struct cell *c = &cells[i];
        switch (c->kind) {
        case CELL_NULL: sqlite3_bind_null(*statement, i + 1); break;
        case CELL_NUMBER: sqlite3_bind_int64(*statement, i + 1, c->number); break;
        case CELL_REAL: sqlite3_bind_double(*statement, i + 1, c->real); break;
        case CELL_TEXT:
            sqlite3_bind_text64(*statement, i + 1, (const char *)c->text.data, c->text.size, SQLITE_STATIC,
                                SQLITE_UTF8);
        }
    }
    int rc = sqlite3_step(*statement);
    sqlite3_reset(*statement);
    return rc == SQLITE_DONE;
}
/* Executes the statement `which`, with the cells as its parameters from left to right. */
#define WRITE_ROW(rundb, which, ...)                                                                                   \
    write_row(rundb, which, (const struct cell[]){__VA_ARGS__},                                                        \
              sizeof((const struct cell[]){__VA_ARGS__}) / sizeof(struct cell))

/* Finds the last earlier operation that returned a long list for the same key. A row may refer to that list, because it
 * is saved in the current transaction or an earlier one. */
static bool find_earlier_list(const struct history *h, uint32_t op, uint32_t *earlier) {
    uint32_t end = op < EARLIER_OPS_MAX ? 0 : op - EARLIER_OPS_MAX;
    for (*earlier = op; (*earlier)-- > end;)
        if (h->key[*earlier] == h->key[op] && h->status[*earlier] == OP_OK && h->result[*earlier].kind == VALUE_LIST &&
            h->result[*earlier].size >= LIST_LONG)
            return true;
    return false;
}

/* Returns the cell for a result. For a growing list, it holds only the new elements and refers to an earlier read. */
static struct cell result_cell(const struct history *h, uint32_t op, struct buffer *json) {
    struct value v = h->result[op];
    uint32_t earlier, common = 0;
    if (v.kind == VALUE_LIST && v.size >= LIST_LONG && find_earlier_list(h, op, &earlier))
        common = history_list_common(h, h->result[earlier], v);
    if (common < LIST_LONG) return value_cell(h, v, json);
    v.first += common;
    v.size -= common;
    json->size = 0;
    buffer_printf(json, RUNDB_LIST_PRINT_FORMAT, earlier, common);
    history_value_print(h, v, json);
    buffer_append(json, "}", 1);
    return (struct cell){.kind = CELL_TEXT, .text = bytes_of(json->data, json->size)};
}

struct batch {
    struct rundb *s;
    uint64_t run_id;
    const struct history *h;
    const struct progress *done;
    struct progress next; /* replaces `done` when the transaction commits */
    struct buffer argument, result;
};

static void count_op(struct rundb *s, size_t text_bytes) {
    size_t row_bytes = ROW_NUMBERS_BYTES + text_bytes + text_bytes / 4;
    s->ops_written++;
    s->written.text_bytes += text_bytes;
    s->written.row_bytes += row_bytes > ROW_IN_PAGE_BYTES_MAX ? text_bytes + PAGE_BYTES : row_bytes;
}

struct op_size rundb_op_size(const struct rundb *s) {
    if (s->ops_written == 0) return (struct op_size){0, ROW_NUMBERS_BYTES};
    return (struct op_size){s->written.text_bytes / s->ops_written, s->written.row_bytes / s->ops_written};
}

static bool insert_op(struct batch *p, uint32_t op) {
    const struct history *h = p->h;
    if (h->extra[op] && !WRITE_ROW(p->s, INSERT_EXTRA_READ, int_cell(p->run_id), int_cell(op))) return false;
    if (h->error[op] != NO_STRING &&
        !WRITE_ROW(p->s, INSERT_ERROR_KIND, int_cell(p->run_id), int_cell(op), int_cell(h->error_kind[op])))
        return false;

    struct cell key = string_cell(h, h->key[op]), argument = value_cell(h, h->argument[op], &p->argument);
    struct cell result = result_cell(h, op, &p->result), error = string_cell(h, h->error[op]);
    count_op(p->s, key.text.size + argument.text.size + result.text.size + error.text.size);
    return WRITE_ROW(p->s, INSERT_OP, int_cell(p->run_id), int_cell(op), int_cell(h->process[op]),
                     node_cell(h->node[op]), text_cell(history_function_name(h, h->f[op])),
                     text_cell(history_status_names[h->status[op]]), key, argument, result,
                     int_cell(h->intended_ns[op]), int_cell(h->invoke_ns[op]), end_time_cell(h->complete_ns[op]), error,
                     int_cell(h->final_phase[op]));
}

static bool insert_scope(struct batch *p, uint32_t i) {
    const struct fault_record *f = &p->h->faults[i];
    char links[FAULT_ENDPOINTS_MAX * sizeof "4294967295"] = "";
    size_t senders = FAULT_ENDPOINTS_MAX, used = 0;
    while (senders && !f->links[senders - 1]) senders--;
    for (size_t from = 0; from < senders; from++)
        used += (size_t)snprintf(links + used, sizeof links - used, "%s%u", from ? " " : "", f->links[from]);
    if (f->cuts && !WRITE_ROW(p->s, INSERT_CUT, int_cell(p->run_id), int_cell(i))) return false;
    return WRITE_ROW(p->s, INSERT_SCOPE, int_cell(p->run_id), int_cell(i), int_cell(f->nodes), text_cell(links),
                     text_cell(f->is_left_out ? STORED_LEFT_OUT : f->parameters));
}

static bool insert_fault(struct batch *p, uint32_t i) {
    const struct fault_record *f = &p->h->faults[i];
    return WRITE_ROW(p->s, INSERT_FAULT, int_cell(p->run_id), int_cell(i), text_cell(history_text(p->h, f->name)),
                     string_cell(p->h, f->detail), string_cell(p->h, f->colour), int_cell(f->start_ns),
                     end_time_cell(f->end_ns), int_cell(f->affected), int_cell(f->offered)) &&
           insert_scope(p, i);
}

static bool insert_sample(struct batch *p, uint32_t i) {
    const struct sample *s = &p->h->samples[i];
    return WRITE_ROW(p->s, INSERT_SAMPLE, int_cell(p->run_id), int_cell(i), int_cell(s->time_ns),
                     text_cell(history_sample_names[s->kind]), node_cell(s->node),
                     text_cell(history_role_names[s->role]), int_cell(s->term), string_cell(p->h, s->text));
}

static bool op_is_open(const struct history *h, uint32_t op) {
    return h->status[op] == OP_PENDING;
}

static bool fault_is_open(const struct history *h, uint32_t i) {
    return h->faults[i].end_ns == UINT64_MAX;
}

/* Writes new operations or faults, and replaces those that have ended since the last call. */
static bool write_rows(struct batch *p, const struct saved_rows *done, struct saved_rows *next, uint32_t count,
                       bool (*is_open)(const struct history *, uint32_t), bool (*insert)(struct batch *, uint32_t)) {
    assert(count >= done->count);
    *next = (struct saved_rows){.count = count};
    for (size_t i = 0; i < done->open_count + (count - done->count); i++) {
        bool saved = i < done->open_count;
        uint32_t row = saved ? done->open[i] : done->count + (uint32_t)(i - done->open_count);
        bool open = is_open(p->h, row);
        if (!(saved && open) && !insert(p, row)) return false;
        if (!open) continue;
        ARRAY_ROOM(next->open, next->open_count, next->open_capacity);
        next->open[next->open_count++] = row;
    }
    return true;
}

static bool any_open_row_ended(const struct history *h, const struct saved_rows *done,
                               bool (*is_open)(const struct history *, uint32_t)) {
    size_t i = 0;
    while (i < done->open_count && is_open(h, done->open[i])) i++;
    return i < done->open_count;
}

static bool has_unsaved_rows(const struct progress *done, const struct history *h) {
    return h->faults_revised || h->count > done->ops.count || h->faults_count > done->faults.count ||
           h->samples_count > done->samples || any_open_row_ended(h, &done->ops, op_is_open) ||
           any_open_row_ended(h, &done->faults, fault_is_open);
}

static bool batch_write(struct batch *p) {
    const struct history *h = p->h;
    const struct progress *done = p->done;
    struct progress *next = &p->next;
    if (!write_rows(p, &done->ops, &next->ops, h->count, op_is_open, insert_op)) return false;
    if (!write_rows(p, &done->faults, &next->faults, h->faults_count, fault_is_open, insert_fault)) return false;
    for (uint32_t i = 0; h->faults_revised && i < done->faults.count; i++)
        if (!insert_fault(p, i)) return false;
    for (next->samples = done->samples; next->samples < h->samples_count; next->samples++)
        if (!insert_sample(p, next->samples)) return false;
    return true;
}

static void batch_end(struct batch *p, struct progress *done, bool committed) {
    struct progress *old = committed ? done : &p->next;
    free(old->ops.open);
    free(old->faults.open);
    if (committed) *done = p->next;
    buffer_free(&p->argument);
    buffer_free(&p->result);
}

static struct run_writer **find_writer(struct rundb *s, const char *run) {
    struct run_writer **at = &s->writers;
    while (*at && strcmp((*at)->run, run) != 0) at = &(*at)->next;
    return at;
}

static int not_begun_error(const struct rundb *s, const char *run, struct error *e) {
    return error_set(e, "run %s was not started in %s by this process, or is already finished", run, s->dir);
}

int rundb_progress(struct rundb *s, const char *run, const struct history *h, struct error *e) {
    char action[RUN_NAME_MAX + 32];
    struct run_writer *w = *find_writer(s, run);
    if (!w) return not_begun_error(s, run, e);
    if (!has_unsaved_rows(&w->done, h)) return 0;
    snprintf(action, sizeof action, "storing run %s", run);
    if (rundb_begin_transaction(s, action, e)) return -1;
    struct batch p = {.s = s, .run_id = w->id, .h = h, .done = &w->done};
    uint64_t counts[4] = {};
    for (uint32_t op = 0; op < h->count; op++) counts[h->status[op]]++;
    bool written = batch_write(&p) && WRITE_ROW(s, UPDATE_COUNTS, int_cell(counts[OP_OK]), int_cell(counts[OP_FAIL]),
                                                int_cell(counts[OP_INFO]), int_cell(h->faults_count), int_cell(w->id));
    int rc = rundb_end_transaction(s, written ? 0 : rundb_fail(s, e, action), action, e);
    batch_end(&p, &w->done, rc == 0);
    return rc;
}

int rundb_add_metrics(struct rundb *s, const char *run, const struct metric_point *points, size_t count,
                      struct error *e) {
    static const char action[] = "storing the nodes' metrics";
    const struct run_writer *w = *find_writer(s, run);
    if (!w) return not_begun_error(s, run, e);
    if (rundb_begin_transaction(s, action, e)) return -1;
    bool written = true;
    for (const struct metric_point *p = points; written && p < points + count; p++) /* SQLite stores NAN as NULL */
        written = WRITE_ROW(s, INSERT_METRIC, int_cell(w->id), int_cell(p->time_ns), int_cell(p->node),
                            text_cell(p->series), real_cell(p->value));
    return rundb_end_transaction(s, written ? 0 : rundb_fail(s, e, action), action, e);
}

static bool is_valid_run_name(const char *run) {
    size_t size = strspn(run, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return size > 0 && size <= RUN_NAME_MAX && run[size] == 0 && run[0] != '.' && strcmp(run, "last") != 0;
}

static int insert_run(struct rundb *s, const struct run_info *run, const char *action, uint64_t *id, struct error *e) {
    char now[32];
    time_t seconds = time(nullptr);
    struct tm utc;
    strftime(now, sizeof now, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&seconds, &utc));
    bool written = WRITE_ROW(
        s, INSERT_RUN, text_cell(run->run), text_cell(run->scenario), text_cell(run->scenario_path),
        text_cell(run->scenario_text), text_cell(run->target), text_cell(run->world), text_cell(run->mutant),
        int_cell(run->seed), text_cell(run->options_json),
        text_cell(run->started_at && run->started_at[0] ? run->started_at : now), int_cell((uint64_t)getpid()));
    if (!written && sqlite3_extended_errcode(s->db) == SQLITE_CONSTRAINT_UNIQUE)
        return error_set(e, "%s: %s already has a run with this name", action, s->dir);
    if (!written) return rundb_fail(s, e, action);
    *id = (uint64_t)sqlite3_last_insert_rowid(s->db);
    return writer_lock(s, *id, e);
}

int rundb_begin(struct rundb *s, const struct run_info *run, struct error *e) {
    char action[RUN_NAME_MAX + 32];
    uint64_t id = 0;
    if (!run->run || !is_valid_run_name(run->run))
        return error_set(e,
                         "\"%.100s\" cannot be the name of a run: use letters, digits, '.', '_' and '-', at most %u "
                         "characters, and not \"last\"",
                         run->run ? run->run : "", RUN_NAME_MAX);
    snprintf(action, sizeof action, "beginning run %s", run->run);
    if (rundb_begin_transaction(s, action, e)) return -1;
    int rc = rundb_end_transaction(s, insert_run(s, run, action, &id, e), action, e);
    if (rc) {
        if (id) writer_unlock(s, id);
        return rc;
    }
    struct run_writer *w = xcalloc(1, sizeof *w);
    *w = (struct run_writer){.next = s->writers, .run = xstrdup(run->run), .id = id};
    s->writers = w;
    sqlite3_wal_autocheckpoint(s->db, LOG_PAGES_RUNNING);
    return 0;
}

static bool insert_checks(struct rundb *s, uint64_t run_id, const struct check_row *checks, size_t checks_count) {
    for (size_t i = 0; i < checks_count; i++) {
        const struct check_row *c = &checks[i];
        const char *ops = c->ops_json && c->ops_json[0] ? c->ops_json : "[]";
        if (!WRITE_ROW(s, INSERT_CHECK, int_cell(run_id), int_cell(i), text_cell(c->name), text_cell(c->verdict),
                       text_cell(c->detail), text_cell(ops)))
            return false;
        if (c->fields_json &&
            !WRITE_ROW(s, INSERT_CHECK_FIELDS, int_cell(run_id), int_cell(i), text_cell(c->fields_json)))
            return false;
    }
    return true;
}

/* Tries are written only at the end, so that storing them does not make a run in real time late. */
static bool insert_tries(struct rundb *s, uint64_t run_id, const struct history *h) {
    for (uint32_t i = 0; i < h->tries_count; i++) {
        const struct try_record *t = &h->tries[i];
        if (!WRITE_ROW(s, INSERT_TRY, int_cell(run_id), int_cell(i), int_cell(t->op), node_cell(t->node),
                       int_cell(t->start_ns), int_cell(t->end_ns), text_cell(history_try_names[t->outcome])))
            return false;
    }
    return true;
}

static bool insert_callees(struct rundb *s, uint64_t run_id, const struct history *h) {
    for (uint8_t node = 0; node < NODES_MAX; node++)
        if (h->callees[node] &&
            !WRITE_ROW(s, INSERT_CALLEES, int_cell(run_id), node_cell(node), int_cell(h->callees[node])))
            return false;
    return true;
}

static bool insert_parts(struct rundb *s, uint64_t run_id, const struct history *h) {
    for (const struct try_parts *p = h->parts; p && p < h->parts + h->parts_count; p++) {
        if (h->intended_ns[p->op] + parts_sum_ns(p) != h->complete_ns[p->op]) continue; /* an earlier step */
        if (!WRITE_ROW(s, INSERT_PARTS, int_cell(run_id), int_cell(p->op), int_cell(p->ns[PART_NETWORK]),
                       int_cell(p->ns[PART_DISK]), int_cell(p->ns[PART_QUEUE]), int_cell(p->ns[PART_LEADER]),
                       int_cell(p->ns[PART_CPU]), int_cell(p->ns[PART_CLIENT])))
            return false;
    }
    return true;
}

static bool insert_load(struct rundb *s, uint64_t run_id, const struct history *h) {
    for (uint32_t i = 0; i < h->unsent_count; i++) {
        const struct unsent_requests *u = &h->unsent[i];
        if (!WRITE_ROW(s, INSERT_UNSENT, int_cell(run_id), int_cell(i), int_cell(u->count), int_cell(u->first_ns),
                       int_cell(u->last_ns), int_cell(u->waited_ns), int_cell(u->client)))
            return false;
    }
    return WRITE_ROW(s, INSERT_LOAD, int_cell(run_id), int_cell((h->loops & LOOP_OPEN) != 0),
                     int_cell((h->loops & LOOP_CLOSED) != 0));
}

static bool update_run(struct rundb *s, uint64_t run_id, const struct run_info *run) {
    return WRITE_ROW(s, UPDATE_RUN, text_cell(run->state), text_cell(run->verdict), text_cell(run->detail),
                     real_cell(run->wall_seconds), real_cell(run->virtual_seconds), int_cell(run->events),
                     int_cell(run->trace_hash), int_cell(run->ops_ok), int_cell(run->ops_fail), int_cell(run->ops_info),
                     int_cell(run->faults), int_cell(run_id));
}

static void writer_forget(struct rundb *s, struct run_writer **at) {
    struct run_writer *w = *at;
    *at = w->next;
    writer_unlock(s, w->id);
    run_writer_free(w);
}

int rundb_finish(struct rundb *s, const struct run_info *run, const struct history *h, const struct check_row *checks,
                 size_t checks_count, struct error *e) {
    char action[RUN_NAME_MAX + 32];
    struct run_writer **at = find_writer(s, run->run), *w = *at;
    if (!w) return not_begun_error(s, run->run, e);
    snprintf(action, sizeof action, "finishing run %s", run->run);
    if (!w->next && w == s->writers) sqlite3_wal_autocheckpoint(s->db, LOG_PAGES_IDLE);
    if (rundb_begin_transaction(s, action, e)) return -1;
    struct batch p = {.s = s, .run_id = w->id, .h = h, .done = &w->done};
    bool written = (!h || (batch_write(&p) && insert_tries(s, w->id, h) && insert_parts(s, w->id, h) &&
                           insert_callees(s, w->id, h) && insert_load(s, w->id, h))) &&
                   update_run(s, w->id, run) && insert_checks(s, w->id, checks, checks_count);
    int rc = rundb_end_transaction(s, written ? 0 : rundb_fail(s, e, action), action, e);
    if (h) batch_end(&p, &w->done, rc == 0);
    if (rc == 0) writer_forget(s, at);
    return rc;
}

int rundb_remove_folder(const char *dir, const char *run, struct error *e) {
    if (!*run || *run == '.' || strchr(run, '/')) return error_set(e, "\"%s\" is not the name of a run", run);
    char *folder = xformat("%s/%s", dir, run);
    int failed =
        folder_remove(folder) && errno != ENOENT ? error_set(e, "cannot remove %s: %s", folder, strerror(errno)) : 0;
    free(folder);
    return failed;
}

/* Removes the folder first: if that fails, the run is still listed, and the user can try again. This works on a nearly
 * full disk, because freed pages are not overwritten and the log is checkpointed after each run. */
int rundb_remove(struct rundb *s, const char *run, struct error *e) {
    if (rundb_remove_folder(s->dir, run, e)) return -1;
    char *sql = sqlite3_mprintf("PRAGMA secure_delete=OFF; DELETE FROM runs WHERE run = %Q", run);
    int failed = rundb_sql(s, sql, "removing a run", e);
    sqlite3_free(sql);
    sqlite3_wal_checkpoint_v2(s->db, nullptr, SQLITE_CHECKPOINT_PASSIVE, nullptr, nullptr);
    return failed;
}

int rundb_compact(struct rundb *s, struct error *e) {
    return rundb_sql(s, "VACUUM", "compacting the run database", e);
}
