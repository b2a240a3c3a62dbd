/* libharrow-check's public face (harrow-check.h): handles around a history and a result, and errors that stay with the
 * history. Nothing is decided here. */
#include "checkers/harrow-check.h"

#include "checkers/explanations/explanations.h"
#include "checkers/internal.h"
#include "checkers/readings/readings.h"
#include "checkers/transactions/transactions.h"
#include "history/formats/import.h"
#include "history/formats/origin.h"

struct harrow_history {
    struct history *columns;
    struct import_result import;
    bool imported;
    struct field_map *fields; /* NULL if there are no rules */
    bool keeps_records;
    enum import_purpose purpose;
    struct history_file *file;  /* of the last import */
    enum history_format format; /* that was asked for */
    struct map64 process_state; /* of operations recorded by hand: process -> PROCESS_... or 1 + its open operation */
    uint64_t time_ns;
    struct error error;
    struct buffer described; /* the last operation asked about */
};
struct harrow_result {
    struct check_result result;
    struct remedies remedies;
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
    history_file_free(h->file);
    free(h->fields);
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
    h->import = (struct import_result){};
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
        uint64_t *state = map64_put(&h->process_state, c->process[op], nullptr), end_ns = c->invoke_ns[op];
        *state = c->status[op] == OP_PENDING ? (uint64_t)op + 1
                 : c->status[op] == OP_INFO  ? PROCESS_RETIRED
                                             : PROCESS_IDLE;
        if (c->status[op] != OP_PENDING && c->complete_ns[op] > end_ns) end_ns = c->complete_ns[op];
        if (end_ns > h->time_ns) h->time_ns = end_ns;
    }
    h->imported = true;
    return 0;
}

int library_import(harrow_history *h, struct history_file *file, const char *format_name) {
    clear(h);
    history_file_free(h->file);
    h->file = file;
    if (format_of(h, format_name, &h->format)) return -1;
    const struct import_options o = {h->format, h->fields, h->keeps_records, h->purpose};
    return imported(h, history_file_import(file, &o, h->columns, &h->import, &h->error));
}

int harrow_history_import_file(harrow_history *h, const char *path, const char *format_name) {
    return library_import(h, history_file_at(path), format_name);
}

int harrow_history_import(harrow_history *h, const void *data, size_t size_bytes, const char *format_name) {
    return library_import(h, history_file_of(bytes_of(data, size_bytes), "history"), format_name);
}

int harrow_history_field(harrow_history *h, const char *rule) {
    if (!h->fields) h->fields = xcalloc(1, sizeof *h->fields);
    if (!rule) h->fields->count = 0;
    return rule ? field_map_add(h->fields, rule, &h->error) : 0;
}

void library_keep_records(harrow_history *h) {
    h->keeps_records = true;
}

void library_set_purpose(harrow_history *h, enum import_purpose purpose) {
    h->purpose = purpose;
}

struct history_file *library_file(const harrow_history *h) {
    return h->file;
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
    history_forget_origin(h->columns); /* the file no longer has the whole history */
    uint32_t op = history_invoke(h->columns, time_ns, time_ns, process, NODE_NONE, f, id, value);
    *map64_put(&h->process_state, process, nullptr) = (uint64_t)op + 1;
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
    history_forget_origin(c);
    history_complete(c, op, time_ns, status, value, NO_STRING);
    *map64_put(&h->process_state, c->process[op], nullptr) = status == OP_INFO ? PROCESS_RETIRED : PROCESS_IDLE;
    h->time_ns = time_ns;
    return 0;
}

static const struct checker *checker_at(size_t i) {
    size_t count;
    const struct checker *all = checkers_all(&count);
    return i < count ? &all[i] : nullptr;
}

const char *harrow_check_name(size_t i) {
    return checker_at(i) ? checker_at(i)->name : nullptr;
}

const char *harrow_check_doc(size_t i) {
    return checker_at(i) ? checker_at(i)->doc : nullptr;
}

const char *harrow_check_also(size_t i) {
    return checker_at(i) && checker_at(i)->also ? checker_at(i)->also : checker_at(i) ? "" : nullptr;
}

const char *harrow_check_functions(size_t i) {
    return checker_at(i) ? checker_at(i)->functions : nullptr;
}

/* Of an older program the options are shorter; what is missing is zero. */
static harrow_options whole_options(const harrow_options *given) {
    harrow_options o = {};
    if (given) memcpy(&o, given, given->size < sizeof o ? given->size : sizeof o);
    return o;
}

const char *harrow_check_guess(const harrow_history *h, const harrow_options *given) {
    const struct checker *c = checker_guess(h->columns, whole_options(given).consistency != nullptr);
    return c ? c->name : nullptr;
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
    if (operation >= c->count) return nullptr;
    h->described.size = 0;
    print_op(c, operation, &h->described);
    return buffer_text(&h->described);
}

const struct check_result *library_result_inside(const harrow_result *r) {
    return &r->result;
}

static const struct checker *checker_for(harrow_history *h, const char *name, struct check_options *o) {
    const struct checker *c = name ? checker_find(name) : checker_guess(h->columns, o->consistency != nullptr);
    if (!c && name) {
        refuse_check_name(name, &h->error);
    } else if (!c) {
        refuse_history(h->columns, o->consistency != nullptr, &h->error);
    } else if (name && model_options_parse(c, name, h->columns, o, &h->error)) {
        return nullptr;
    } else if (o->initial.kind != VALUE_NIL && !c->takes_initial) {
        error_set(&h->error, "an initial value does not apply to %s, only to register, cas-register and multi-register",
                  c->name);
        return nullptr;
    } else if (o->consistency && !c->takes_consistency) {
        error_set(&h->error, "a consistency model applies only to list-append and rw-register, not to %s", c->name);
        return nullptr;
    }
    return c;
}

int harrow_check_understands(const harrow_history *h, size_t i) {
    return checker_at(i) && checker_understands(checker_at(i), h->columns);
}

uint64_t library_now_ns(void) {
    return budget_now_ns();
}

uint64_t library_time_left_ms(uint64_t deadline_ms, uint64_t start_ns) {
    struct budget whole = budget_of(&(struct check_options){.deadline_ms = deadline_ms});
    uint64_t whole_ms = (whole.deadline_ns - whole.start_ns) / NS_PER_MS,
             used_ms = (budget_now_ns() - start_ns) / NS_PER_MS;
    return used_ms < whole_ms ? whole_ms - used_ms : 1;
}

harrow_result *library_check(harrow_history *h, const char *check, bool choose, const harrow_options *given) {
    struct check_options o;
    if (options_of(h, given, &o)) return nullptr;
    const struct checker *c = checker_for(h, check, &o);
    if (!c) return nullptr;
    struct budget b = budget_of(&o);
    harrow_result *r = xcalloc(1, sizeof *r);
    if (choose) {
        check_chosen(c, h->columns, &o, &r->result);
    } else {
        checker_check(c, h->columns, &o, &r->result);
    }
    o = budget_left_as_options(&b, &o);
    if (is_word_of("counter kv", c->name)) review_totals(h->columns, &o, &r->result, &r->remedies);
    if (h->columns->caveats) result_caveat(&r->result, "%s", h->columns->caveats);
    return r;
}

/* Another reading of a file has a handle of its own. Only one exists at a time. */
struct rereading {
    harrow_history *first, *other;
    const struct library_steps *steps;
};

static struct history *load_reading(void *context, const struct field_map *fields, bool keeps_records,
                                    struct error *e) {
    struct rereading *r = context;
    harrow_history *h = harrow_history_new();
    const struct import_options o = {r->first->format, fields, keeps_records || r->first->keeps_records,
                                     r->first->purpose};
    h->imported = true;
    if (history_file_import(r->first->file, &o, h->columns, &h->import, e) ||
        (r->steps->adapt && r->steps->adapt(r->steps->context, h, e))) {
        harrow_history_free(h);
        return nullptr;
    }
    assert(!r->other);
    r->other = h;
    return h->columns;
}

static bool check_reading(void *context, uint64_t deadline_ms, enum verdict *verdict) {
    struct rereading *r = context;
    harrow_result *result = r->steps->check(r->steps->context, r->other, deadline_ms);
    if (result) *verdict = result->result.verdict;
    bool checked = result != nullptr;
    harrow_result_free(result);
    return checked;
}

static void drop_reading(void *context) {
    struct rereading *r = context;
    harrow_history_free(r->other);
    r->other = nullptr;
}

void library_review(harrow_history *h, const struct library_steps *steps, uint64_t deadline_ms, harrow_result *r) {
    struct rereading rereading = {.first = h, .steps = steps};
    const struct file_judge judge = {&rereading, load_reading, check_reading, drop_reading};
    if (h->file) review_readings(&judge, h->columns, deadline_ms, &r->result, &r->remedies);
}

const struct remedies *library_remedies(const harrow_result *r) {
    return &r->remedies;
}

struct plain_check {
    const char *name;
    harrow_options options;
};

static harrow_result *check_again(void *context, harrow_history *h, uint64_t deadline_ms) {
    struct plain_check *k = context;
    k->options.deadline_ms = deadline_ms;
    return library_check(h, k->name, false, &k->options);
}

harrow_result *harrow_check(harrow_history *h, const char *check, const harrow_options *given) {
    uint64_t start_ns = budget_now_ns();
    harrow_result *r = library_check(h, check, false, given);
    struct plain_check k = {check, whole_options(given)};
    k.options.size = sizeof k.options;
    k.options.verdict_only = true;
    const struct library_steps steps = {&k, nullptr, check_again};
    if (r) library_review(h, &steps, library_time_left_ms(k.options.deadline_ms, start_ns), r);
    return r;
}

bool library_order(harrow_history *h, const char *check, const harrow_options *given, struct found_order *f) {
    struct check_options o;
    const struct checker *c = options_of(h, given, &o) ? nullptr : checker_for(h, check, &o);
    return c && find_order(c, h->columns, &o, f, &h->error);
}

static_assert((int)HARROW_VALID == (int)VERDICT_VALID && (int)HARROW_UNKNOWN == (int)VERDICT_UNKNOWN &&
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
    if (i >= r->result.left_out_count) return nullptr;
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
    remedies_free(&r->remedies);
    free(r);
}

static const struct picture_order *order_at(const harrow_result *r, size_t i) {
    const struct picture *p = r->result.picture;
    return p && i < p->orders_count ? &p->orders[i] : nullptr;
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
    if (!o || k > o->steps_count) return nullptr;
    return k ? o->steps[k - 1].text : r->result.picture->initial;
}

const char *harrow_result_left_over(const harrow_result *r, size_t i, size_t k, uint32_t *operation) {
    const struct picture_order *o = order_at(r, i);
    if (!o || k >= o->left_count) return nullptr;
    if (operation) *operation = o->left[k].op;
    return o->left[k].text;
}

const char *harrow_result_edge(const harrow_result *r, size_t i, uint32_t *from, uint32_t *to, const char **kind) {
    const struct picture *p = r->result.picture;
    if (!p || i >= p->edges_count) return nullptr;
    const struct picture_edge *e = &p->edges[i];
    if (from) *from = e->from;
    if (to) *to = e->to;
    if (kind) *kind = e->kind;
    return e->text;
}
