/* libharrow-check's public face (harrow-check.h): handles around a history and a result, and errors that stay with the
 * history. Nothing is decided here. */
#include "checkers/harrow-check.h"

#include "checkers/explanations/explanations.h"
#include "checkers/internal.h"
#include "checkers/transactions/transactions.h"
#include "history/import.h"

struct harrow_history {
    struct history *columns;
    struct import_result import;
    bool imported;
    struct map64 process_state; /* of operations recorded by hand: process -> PROCESS_... or 1 + its open operation */
    uint64_t time_ns;
    struct error error;
    struct buffer described; /* the last operation asked about */
};
struct harrow_result {
    struct check_result result;
};

#define PROCESS_IDLE UINT64_MAX /* a slot that map64_put has just made is 0 */
#define PROCESS_RETIRED (UINT64_MAX - 1)

const char *harrow_check_version(void) {
    return HARROW_CHECK_VERSION;
}

harrow_history *harrow_history_new(void) {
    harrow_history *h = xcalloc(1, sizeof *h);
    h->columns = history_new();
    return h;
}

void harrow_history_free(harrow_history *h) {
    if (!h) return;
    history_free(h->columns);
    map64_free(&h->process_state);
    buffer_free(&h->described);
    free(h);
}

struct history *library_history(harrow_history *h) {
    return h->columns;
}

const char *harrow_history_error(const harrow_history *h) {
    return h->error.text;
}

static void clear(harrow_history *h) {
    history_clear(h->columns);
    map64_clear(&h->process_state);
    h->import = (struct import_result){0};
    h->imported = false;
    h->time_ns = 0;
}

static int format_of(harrow_history *h, const char *name, enum history_format *format) {
    *format = FORMAT_GUESS;
    if (!name || history_format_find(name, format)) return 0;
    return error_set(&h->error, "there is no format \"%s\"", name);
}

/* After an import: its processes go on where they are. */
static int imported(harrow_history *h, int failed) {
    if (failed) {
        history_free(h->columns); /* in no specified state */
        h->columns = history_new();
        clear(h);
        return -1;
    }
    const struct history *c = h->columns;
    for (uint32_t op = 0; op < c->count; op++) {
        uint64_t *state = map64_put(&h->process_state, c->process[op], NULL), end_ns = c->invoke_ns[op];
        *state = c->status[op] == OP_PENDING ? (uint64_t)op + 1
                 : c->status[op] == OP_INFO  ? PROCESS_RETIRED
                                             : PROCESS_IDLE;
        if (c->status[op] != OP_PENDING && c->complete_ns[op] > end_ns) end_ns = c->complete_ns[op];
        if (end_ns > h->time_ns) h->time_ns = end_ns;
    }
    h->imported = true;
    return 0;
}

int harrow_history_import_file(harrow_history *h, const char *path, const char *format_name) {
    enum history_format format;
    clear(h);
    if (format_of(h, format_name, &format)) return -1;
    return imported(h, history_import_file(path, format, h->columns, &h->import, &h->error));
}

int harrow_history_import(harrow_history *h, const void *data, size_t size_bytes, const char *format_name) {
    enum history_format format;
    clear(h);
    if (format_of(h, format_name, &format)) return -1;
    struct bytes text = bytes_of(data, size_bytes);
    return imported(h, history_import(text, "history", format, h->columns, &h->import, &h->error));
}

const char *harrow_history_format(const harrow_history *h) {
    return h->imported ? history_format_name(h->import.format) : "";
}

int harrow_history_cut_short(const harrow_history *h) {
    return h->import.cut_short;
}

uint64_t harrow_history_order_lost(const harrow_history *h) {
    return h->import.order_lost;
}

uint32_t harrow_history_count(const harrow_history *h) {
    return h->columns->count;
}

static int take_time(harrow_history *h, uint64_t time_ns) {
    if (time_ns == UINT64_MAX) return error_set(&h->error, "the time is too large");
    if (time_ns < h->time_ns)
        return error_set(&h->error, "time runs backwards: %llu after %llu", (unsigned long long)time_ns,
                         (unsigned long long)h->time_ns);
    return 0;
}

static int take_value(harrow_history *h, const char *json, struct value *out) {
    *out = VALUE_OF_NIL;
    return json ? history_value_parse(h->columns, bytes_str(json), out, &h->error) : 0;
}

int64_t harrow_history_invoke(harrow_history *h, uint64_t time_ns, uint32_t process, const char *function,
                              const char *key, const char *argument) {
    struct value value;
    const uint64_t *state = map64_get(&h->process_state, process);
    if (state && *state == PROCESS_RETIRED)
        return error_set(&h->error,
                         "client %u starts an operation after one with an unknown outcome; use a new process number",
                         process);
    if (state && *state != PROCESS_IDLE)
        return error_set(&h->error, "client %u starts an operation while its operation %llu is still open", process,
                         (unsigned long long)(*state - 1));
    if (take_time(h, time_ns) || take_value(h, argument, &value)) return -1;
    uint16_t f = function && *function ? history_function(h->columns, function) : FUNCTION_NONE;
    if (f == FUNCTION_NONE)
        return error_set(&h->error,
                         "the function name is missing, or the history has more than 256 different functions");
    uint32_t id = key ? history_intern(h->columns, key) : NO_STRING;
    uint32_t op = history_invoke(h->columns, time_ns, time_ns, process, NODE_NONE, f, id, value);
    *map64_put(&h->process_state, process, NULL) = (uint64_t)op + 1;
    h->time_ns = time_ns;
    return op;
}

static int status_of(harrow_history *h, const char *name, enum op_status *status) {
    for (*status = OP_OK; *status <= OP_INFO; (*status)++)
        if (name && strcmp(name, history_status_names[*status]) == 0) return 0;
    return error_set(&h->error, "a status is \"ok\", \"fail\" or \"info\", not \"%s\"", name ? name : "NULL");
}

int harrow_history_complete(harrow_history *h, uint64_t time_ns, int64_t operation, const char *status_name,
                            const char *result) {
    enum op_status status;
    struct value value;
    struct history *c = h->columns;
    if (operation < 0 || operation >= c->count || c->status[operation] != OP_PENDING)
        return error_set(&h->error, "there is no open operation %lld", (long long)operation);
    if (status_of(h, status_name, &status) || take_time(h, time_ns) || take_value(h, result, &value)) return -1;
    uint32_t op = (uint32_t)operation;
    history_complete(c, op, time_ns, status, value, NO_STRING);
    *map64_put(&h->process_state, c->process[op], NULL) = status == OP_INFO ? PROCESS_RETIRED : PROCESS_IDLE;
    h->time_ns = time_ns;
    return 0;
}

static const struct checker *checker_at(size_t i) {
    size_t count;
    const struct checker *all = checkers_all(&count);
    return i < count ? &all[i] : NULL;
}

const char *harrow_check_name(size_t i) {
    return checker_at(i) ? checker_at(i)->name : NULL;
}

const char *harrow_check_doc(size_t i) {
    return checker_at(i) ? checker_at(i)->doc : NULL;
}

const char *harrow_check_also(size_t i) {
    return checker_at(i) && checker_at(i)->also ? checker_at(i)->also : checker_at(i) ? "" : NULL;
}

const char *harrow_check_functions(size_t i) {
    return checker_at(i) ? checker_at(i)->functions : NULL;
}

/* Of an older program the options are shorter; what is missing is zero. */
static harrow_options whole_options(const harrow_options *given) {
    harrow_options o = {0};
    if (given) memcpy(&o, given, given->size < sizeof o ? given->size : sizeof o);
    return o;
}

const char *harrow_check_guess(const harrow_history *h, const harrow_options *given) {
    const struct checker *c = checker_guess(h->columns, whole_options(given).consistency != NULL);
    return c ? c->name : NULL;
}

static int options_of(harrow_history *h, const harrow_options *given, struct check_options *out) {
    const harrow_options o = whole_options(given);
    *out = (struct check_options){.deadline_ms = o.deadline_ms,
                                  .memory_bytes_max = o.memory_bytes_max,
                                  .consistency = o.consistency,
                                  .unread_is_valid = h->imported, /* a file may end anywhere; a run reads at its end */
                                  .guess_time_unit = h->imported,
                                  .verdict_only = o.verdict_only};
    if (o.consistency && !consistency_known(o.consistency))
        return error_set(&h->error, "there is no consistency model \"%s\"; `harrow models` lists them", o.consistency);
    return take_value(h, o.initial, &out->initial);
}

harrow_result *library_result(const struct check_result *r) {
    harrow_result *result = xcalloc(1, sizeof *result);
    result->result = *r;
    return result;
}

const char *harrow_history_describe(harrow_history *h, uint32_t operation) {
    const struct history *c = h->columns;
    if (operation >= c->count) return NULL;
    h->described.size = 0;
    print_op(c, operation, &h->described);
    return buffer_text(&h->described);
}

const struct check_result *library_result_inside(const harrow_result *r) {
    return &r->result;
}

static const struct checker *checker_for(harrow_history *h, const char *name, struct check_options *o) {
    const struct checker *c = name ? checker_find(name) : checker_guess(h->columns, o->consistency != NULL);
    if (!c && name) {
        refuse_check_name(name, &h->error);
    } else if (!c) {
        refuse_history(h->columns, o->consistency != NULL, &h->error);
    } else if (name && model_options_parse(c, name, h->columns, o, &h->error)) {
        return NULL;
    } else if (o->initial.kind != VALUE_NIL && !c->takes_initial) {
        error_set(&h->error, "an initial value does not apply to %s, only to register, cas-register and multi-register",
                  c->name);
        return NULL;
    } else if (o->consistency && !c->takes_consistency) {
        error_set(&h->error, "a consistency model applies only to list-append and rw-register, not to %s", c->name);
        return NULL;
    }
    return c;
}

int harrow_check_understands(const harrow_history *h, size_t i) {
    return checker_at(i) && checker_understands(checker_at(i), h->columns);
}

#define RENUMBERED_SHOWN_MAX 8u

/* Says what the file calls the processes that the result names, if the import gave them other numbers. */
static void name_renumbered(const harrow_history *h, struct check_result *r) {
    const struct history *c = h->columns;
    struct value names = h->import.renumbered;
    if (names.kind != VALUE_LIST || (uint64_t)names.first + names.size > c->pool_count) return;
    struct map64 shown = {0};
    struct buffer text = {0};
    for (uint32_t i = 0; i < r->ops_count && shown.count <= RENUMBERED_SHOWN_MAX; i++) {
        uint32_t process = c->process[r->ops[i]], nth = process - h->import.first_renumbered;
        bool fresh = false;
        if (nth < names.size) map64_put(&shown, process, &fresh);
        if (fresh && shown.count > RENUMBERED_SHOWN_MAX)
            buffer_printf(&text, ", and so on");
        else if (fresh)
            buffer_printf(&text, "%s%u is %s in the file", text.size ? ", " : "", process,
                          show_value(c, c->pool[names.first + nth]).text);
    }
    if (text.size)
        result_caveat(r, "harrow renumbered clients that are names or go on after an unknown outcome: %s",
                      buffer_text(&text));
    buffer_free(&text);
    map64_free(&shown);
}

static harrow_result *judge(harrow_history *h, const char *check, const harrow_options *given, bool choose) {
    struct check_options o;
    if (options_of(h, given, &o)) return NULL;
    const struct checker *c = checker_for(h, check, &o);
    if (!c) return NULL;
    struct check_result r;
    if (choose) {
        check_chosen(c, h->columns, &o, &r);
    } else {
        checker_check(c, h->columns, &o, &r);
    }
    name_renumbered(h, &r);
    if (h->columns->caveats) result_caveat(&r, "%s", h->columns->caveats);
    return library_result(&r);
}

harrow_result *harrow_check(harrow_history *h, const char *check, const harrow_options *given) {
    return judge(h, check, given, false);
}

bool library_order(harrow_history *h, const char *check, const harrow_options *given, struct found_order *f) {
    struct check_options o;
    const struct checker *c = options_of(h, given, &o) ? NULL : checker_for(h, check, &o);
    return c && find_order(c, h->columns, &o, f, &h->error);
}

harrow_result *library_choose(harrow_history *h, const harrow_options *given) {
    return judge(h, NULL, given, true);
}

_Static_assert((int)HARROW_VALID == (int)VERDICT_VALID && (int)HARROW_UNKNOWN == (int)VERDICT_UNKNOWN &&
                   (int)HARROW_INVALID == (int)VERDICT_INVALID,
               "the public verdicts are the checkers' own");

harrow_verdict harrow_result_verdict(const harrow_result *r) {
    return (harrow_verdict)r->result.verdict;
}

const char *harrow_verdict_name(harrow_verdict verdict) {
    return verdict_name((enum verdict)verdict);
}

static const char *text_or_empty(const char *text) {
    return text ? text : "";
}

const char *harrow_result_check(const harrow_result *r) {
    return text_or_empty(r->result.name);
}

const char *harrow_result_detail(const harrow_result *r) {
    return text_or_empty(r->result.detail);
}

const char *harrow_result_explanation(const harrow_result *r) {
    return text_or_empty(r->result.explanation);
}

const char *harrow_result_judged(const harrow_result *r, uint64_t *count) {
    if (count) *count = r->result.judged;
    return r->result.judged_what;
}

const char *harrow_result_left_out(const harrow_result *r, size_t i, uint64_t *count, const char **why) {
    if (i >= r->result.left_out_count) return NULL;
    const struct left_out *l = &r->result.left_out[i];
    if (count) *count = l->count;
    if (why) *why = l->why;
    return l->what;
}

size_t harrow_result_operations(const harrow_result *r, const uint32_t **operations) {
    if (operations) *operations = r->result.ops;
    return r->result.ops_count;
}

void harrow_result_free(harrow_result *r) {
    if (!r) return;
    check_result_free(&r->result);
    free(r);
}

static const struct picture_order *order_at(const harrow_result *r, size_t i) {
    const struct picture *p = r->result.picture;
    return p && i < p->orders_count ? &p->orders[i] : NULL;
}

int harrow_result_maybe_fewer(const harrow_result *r) {
    return r->result.maybe_fewer;
}

size_t harrow_result_orders(const harrow_result *r) {
    const struct picture *p = r->result.picture;
    return p ? p->orders_count : 0;
}

size_t harrow_result_order_length(const harrow_result *r, size_t i) {
    const struct picture_order *o = order_at(r, i);
    return o ? o->steps_count : 0;
}

uint32_t harrow_result_order_operation(const harrow_result *r, size_t i, size_t k) {
    const struct picture_order *o = order_at(r, i);
    return o && k < o->steps_count ? o->steps[k].op : UINT32_MAX;
}

const char *harrow_result_order_state(const harrow_result *r, size_t i, size_t k) {
    const struct picture_order *o = order_at(r, i);
    if (!o || k > o->steps_count) return NULL;
    return k ? o->steps[k - 1].text : r->result.picture->initial;
}

const char *harrow_result_left_over(const harrow_result *r, size_t i, size_t k, uint32_t *operation) {
    const struct picture_order *o = order_at(r, i);
    if (!o || k >= o->left_count) return NULL;
    if (operation) *operation = o->left[k].op;
    return o->left[k].text;
}

const char *harrow_result_edge(const harrow_result *r, size_t i, uint32_t *from, uint32_t *to, const char **kind) {
    const struct picture *p = r->result.picture;
    if (!p || i >= p->edges_count) return NULL;
    const struct picture_edge *e = &p->edges[i];
    if (from) *from = e->from;
    if (to) *to = e->to;
    if (kind) *kind = e->kind;
    return e->text;
}
