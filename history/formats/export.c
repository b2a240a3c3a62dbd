/* A history as JSON lines or as EDN (import.h). Events leave in order of time; at equal times an operation's completion
 * stands before every later invocation, so that no process seems to act while its operation is open.
 *
 * The two notations differ in how a field is named and in what a name may be written as; the fields are the same. In
 * EDN the first line says, in a comment, what Jepsen's notation leaves open: that the times are meant, and whether
 * values are [key value]. */

#include "history/formats/import_internal.h"

#define OUTPUT_BYTES ((size_t)1 << 16)

/* What stands between invocations, in this order at equal times. */
enum event_kind { FAULT_START, FAULT_END, SAMPLE, COMPLETION };

struct exporter {
    const struct history *h;
    const struct run_models *models; /* may be NULL */
    FILE *out;
    struct buffer text;
    struct heap events; /* to come: by time, kind and number */
    bool edn;
    bool keyed;              /* EDN: values are [key value] */
    bool shorter;            /* JSON lines: of a list that grows, only what each read adds */
    struct map64 lists_read; /* by key: the operation that returned the last long list */
};

static void put(struct buffer *b, const char *text) {
    buffer_append(b, text, strlen(text));
}

static void end_event(struct exporter *x) {
    put(&x->text, "}\n");
}

static void put_name(struct exporter *x, const char *name) {
    struct buffer *b = &x->text;
    bool first = b->data[b->size - 1] == '{';
    put(b, x->edn ? (first ? ":" : ", :") : first ? "\"" : ",\"");
    put(b, name);
    put(b, x->edn ? " " : "\":");
}

static void put_u64(struct exporter *x, const char *name, uint64_t number) {
    put_name(x, name);
    json_print_u64(number, &x->text);
}

static void put_true(struct exporter *x, const char *name) {
    put_name(x, name);
    put(&x->text, "true");
}

static bool is_keyword(struct bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && (i == 0 || !((c >= '0' && c <= '9') || (c != 0 && strchr("-_?!*", c))))) return false;
    }
    return text.size > 0;
}

/* A name out of a small set: a keyword in EDN if it can be one. */
static void print_word(const struct exporter *x, struct bytes text, struct buffer *b) {
    if (!x->edn || !is_keyword(text)) {
        json_print_string(text, b);
        return;
    }
    put(b, ":");
    buffer_append(b, text.data, text.size);
}

static void put_word(struct exporter *x, const char *name, struct bytes text) {
    put_name(x, name);
    print_word(x, text, &x->text);
}

static void put_text(struct exporter *x, const char *name, struct bytes text) {
    put_name(x, name);
    json_print_string(text, &x->text);
}

static void put_node(struct exporter *x, uint8_t node) {
    char name[8];
    if (node == NODE_NONE) return;
    snprintf(name, sizeof name, "n%u", node + 1u);
    put_text(x, "node", bytes_str(name));
}

/* Whether a name in quotes is an integer, as in {"1": 5}. An import for built-in models takes it for that number. */
static bool is_integer_name(struct bytes name) {
    char *digits = xformat("%.*s", (int)name.size - 2, name.data + 1),
         *again = xformat("%lld", strtoll(digits, nullptr, 10));
    bool is_integer = strcmp(digits, again) == 0;
    free(digits);
    free(again);
    return is_integer;
}

/* Strings, numbers, booleans and brackets are the same in both notations. */
static void edn_print_json(struct bytes json, uint32_t depth, struct buffer *b) {
    struct json_token t;
    for (uint8_t before = 0; json_next_token(&json, &t); before = *t.text.data) {
        uint8_t first = *t.text.data;
        struct bytes inside = first == '"' ? bytes_of(t.text.data + 1, t.text.size - 2) : t.text;
        depth += (uint32_t)json_depth_change(t);
        if (first == 'n') {
            put(b, "nil");
            json = bytes_of(json.data + strlen("ull"), json.size - strlen("ull"));
        } else if (first == ':' || first == ',') {
            put(b, " ");
        } else if (t.kind == JSON_TOKEN_NAME && is_integer_name(t.text)) {
            buffer_append(b, inside.data, inside.size);
        } else if (first == '"' && before == '[' && depth > 1 && is_keyword(inside)) { /* [:append 1 2] */
            buffer_printf(b, ":%.*s", (int)inside.size, inside.data);
        } else {
            buffer_append(b, t.text.data, t.text.size);
        }
    }
}

static void edn_print(const struct exporter *x, struct value v, uint32_t depth, struct buffer *b) {
    if (v.kind == VALUE_NIL) {
        put(b, "nil");
    } else if (v.kind == VALUE_JSON) {
        edn_print_json(history_text_bytes(x->h, v.string), depth, b);
    } else if (v.kind != VALUE_LIST) {
        history_value_print(x->h, v, b);
    } else {
        put(b, "[");
        for (uint32_t i = 0; i < v.size; i++) {
            struct value element = x->h->pool[v.first + i];
            if (i) put(b, " ");
            if (i == 0 && depth > 0 && element.kind == VALUE_STRING)
                print_word(x, history_text_bytes(x->h, element.string), b); /* [:append 1 2] */
            else
                edn_print(x, element, depth + 1, b);
        }
        put(b, "]");
    }
}

static void put_value(struct exporter *x, const char *name, uint32_t op, struct value v) {
    struct buffer *b = &x->text;
    uint32_t key = x->h->key[op];
    put_name(x, name);
    if (!x->edn) {
        history_value_print(x->h, v, b);
        return;
    }
    if (x->keyed) {
        put(b, "[");
        json_print_string(history_text_bytes(x->h, key), b);
        put(b, " ");
    }
    edn_print(x, v, x->keyed, b);
    if (x->keyed) put(b, "]");
}

static void put_operation(struct exporter *x, uint32_t op, const char *type, struct value value) {
    const struct history *h = x->h;
    put(&x->text, "{");
    put_u64(x, "process", h->process[op]);
    put_word(x, "type", bytes_str(type));
    put_word(x, "f", bytes_str(history_function_name(h, h->f[op])));
    if (h->key[op] != NO_STRING && !x->keyed) put_text(x, "key", history_text_bytes(h, h->key[op]));
    put_value(x, "value", op, value);
}

static void put_invocation(struct exporter *x, uint32_t op) {
    const struct history *h = x->h;
    put_operation(x, op, "invoke", h->argument[op]);
    put_node(x, h->node[op]);
    if (h->intended_ns[op] != h->invoke_ns[op]) put_u64(x, "intended", h->intended_ns[op]);
    if (h->final_phase[op]) put_true(x, "final");
    if (h->extra[op]) put_true(x, "extra_read");
    if (h->untimed && op == 0) put_true(x, "untimed");
    put_u64(x, "time", h->invoke_ns[op]);
    end_event(x);
}

/* How many of the list's first elements need not be written, as the last one of the same key began with them. */
static uint32_t already_written(struct exporter *x, uint32_t op) {
    const struct history *h = x->h;
    struct value v = h->result[op];
    bool first;
    if (!x->shorter || h->status[op] != OP_OK || v.kind != VALUE_LIST || v.size < LIST_LONG) return 0;
    uint64_t *last = map64_put(&x->lists_read, h->key[op], &first);
    uint32_t common = first ? 0 : history_list_common(h, h->result[*last], v);
    *last = op;
    return common < LIST_LONG ? 0 : common;
}

/* Whether the value of a completion is its result: else it is the argument again, and the result stands beside it. */
static bool value_is_result(const struct history *h, uint32_t op) {
    uint16_t f = h->f[op];
    if (h->status[op] != OP_OK || !operation_answers(f)) return false;
    bool is_no_echo = h->origin && h->origin->ops[op].has_result && h->argument[op].kind != VALUE_NIL;
    if (f >= OP_CUSTOM && is_no_echo && history_value_equal(h, h->argument[op], h->result[op])) return false;
    if (f < OP_CUSTOM || !events_takes_argument(h, f)) return true;
    return h->result[op].kind == VALUE_NIL || history_value_equal(h, h->argument[op], h->result[op]);
}

static void put_completion(struct exporter *x, uint32_t op) {
    const struct history *h = x->h;
    uint32_t after = already_written(x, op);
    struct value result = h->result[op];
    result.first += after;
    result.size -= after;
    bool is_result = value_is_result(h, op);
    put_operation(x, op, history_status_names[h->status[op]], is_result ? result : h->argument[op]);
    if (!is_result && result.kind != VALUE_NIL) put_value(x, "result", op, result);
    if (after) put_u64(x, "after", after);
    if (h->error[op] != NO_STRING) put_text(x, "error", history_text_bytes(h, h->error[op]));
    put_u64(x, "time", h->complete_ns[op]);
    end_event(x);
}

static void begin_aside(struct exporter *x, const char *f) {
    put(&x->text, "{");
    put_word(x, "process", bytes_str("nemesis"));
    put_word(x, "type", bytes_str("info"));
    put_word(x, "f", bytes_str(f));
}

static void put_fault(struct exporter *x, uint32_t index, bool start) {
    const struct fault_record *fault = &x->h->faults[index];
    begin_aside(x, start ? "start" : "stop");
    put_u64(x, "fault", index);
    put_text(x, "name", history_text_bytes(x->h, fault->name));
    if (start && fault->detail != NO_STRING) put_text(x, "value", history_text_bytes(x->h, fault->detail));
    if (start && fault->colour != NO_STRING) put_text(x, "colour", history_text_bytes(x->h, fault->colour));
    if (!start) put_u64(x, "affected", fault->affected);
    if (!start) put_u64(x, "offered", fault->offered);
    put_u64(x, "time", start ? fault->start_ns : fault->end_ns);
    end_event(x);
}

static void put_sample(struct exporter *x, const struct sample *s) {
    begin_aside(x, history_sample_names[s->kind]);
    put_node(x, s->node);
    if (s->kind != SAMPLE_NO_ANSWER || s->role) put_word(x, "role", bytes_str(history_role_names[s->role]));
    put_u64(x, "term", s->term);
    if (s->text != NO_STRING) put_text(x, "value", history_text_bytes(x->h, s->text));
    put_u64(x, "time", s->time_ns);
    end_event(x);
}

static void put_model(struct exporter *x, const struct run_model *model) {
    begin_aside(x, "model");
    put_text(x, "name", history_text_bytes(x->h, model->name));
    if (model->consistency != NO_STRING) put_text(x, "value", history_text_bytes(x->h, model->consistency));
    put_u64(x, "time", 0);
    end_event(x);
}

static uint64_t place_of(enum event_kind kind, uint64_t number) {
    return (uint64_t)kind << 32 | number;
}

static void expect(struct exporter *x, uint64_t time_ns, enum event_kind kind, uint32_t number) {
    heap_push(&x->events, (struct heap_item){.time_ns = time_ns, .sequence = place_of(kind, number)});
}

static void expect_asides(struct exporter *x) {
    const struct history *h = x->h;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        expect(x, h->faults[i].start_ns, FAULT_START, i);
        if (h->faults[i].end_ns != UINT64_MAX) expect(x, h->faults[i].end_ns, FAULT_END, i);
    }
    for (uint32_t i = 0; i < h->samples_count; i++) expect(x, h->samples[i].time_ns, SAMPLE, i);
}

static void put_event(struct exporter *x, enum event_kind kind, uint32_t number) {
    if (kind == COMPLETION)
        put_completion(x, number);
    else if (kind == SAMPLE)
        put_sample(x, &x->h->samples[number]);
    else
        put_fault(x, number, kind == FAULT_START);
}

static int flush(struct exporter *x, size_t at_least, struct error *e) {
    if (x->text.size < at_least) return 0;
    if (fwrite(x->text.data, 1, x->text.size, x->out) != x->text.size)
        return error_set(e, "cannot write the history: %s", strerror(errno));
    x->text.size = 0;
    return 0;
}

/* Writes everything that stands before the invocation of `op` at time_ns. */
static int put_until(struct exporter *x, uint64_t time_ns, uint32_t op, struct error *e) {
    const struct heap_item *next;
    while ((next = heap_top(&x->events)) && next->time_ns <= time_ns) {
        if (next->time_ns == time_ns && next->sequence >= place_of(COMPLETION, op)) break;
        uint64_t place = heap_pop(&x->events).sequence;
        put_event(x, (enum event_kind)(place >> 32), (uint32_t)place);
        if (flush(x, OUTPUT_BYTES, e)) return -1;
    }
    return flush(x, OUTPUT_BYTES, e);
}

static int put_all(struct exporter x, struct error *e) {
    const struct history *h = x.h;
    int rc = 0;
    for (uint32_t i = 0; x.models && i < x.models->count; i++) put_model(&x, &x.models->all[i]);
    expect_asides(&x);
    for (uint32_t op = 0; op < h->count && (rc = put_until(&x, h->invoke_ns[op], op, e)) == 0; op++) {
        put_invocation(&x, op);
        if (h->status[op] != OP_PENDING) expect(&x, h->complete_ns[op], COMPLETION, op);
    }
    if (rc == 0) rc = put_until(&x, UINT64_MAX, UINT32_MAX, e);
    if (rc == 0) rc = flush(&x, 0, e);
    if (rc == 0 && fflush(x.out)) rc = error_set(e, "cannot write the history: %s", strerror(errno));
    heap_free(&x.events);
    map64_free(&x.lists_read);
    buffer_free(&x.text);
    return rc;
}

int history_export_short(const struct history *h, const struct run_models *models, FILE *out, struct error *e) {
    return put_all((struct exporter){.h = h, .models = models, .out = out, .shorter = true}, e);
}

static bool is_deep(const struct history *h, struct value v, uint32_t depth) {
    bool deep = depth == VALUE_DEPTH_MAX;
    struct bytes json = v.kind == VALUE_JSON ? history_text_bytes(h, v.string) : (struct bytes){};
    for (struct json_token t; !deep && json_next_token(&json, &t); deep = depth == VALUE_DEPTH_MAX)
        depth += (uint32_t)json_depth_change(t);
    for (uint32_t i = 0; !deep && v.kind == VALUE_LIST && i < v.size; i++)
        deep = is_deep(h, h->pool[v.first + i], depth + 1);
    return deep;
}

int history_export_with_models(const struct history *h, const struct run_models *models, enum history_format format,
                               FILE *out, struct error *e) {
    if (format == FORMAT_JSONL) return put_all((struct exporter){.h = h, .models = models, .out = out}, e);
    if (format != FORMAT_EDN)
        return error_set(e, "harrow can write jsonl and edn, but not %s", history_format_name(format));
    bool keyed = h->count > 0;
    for (uint32_t op = 0; keyed && op < h->count; op++) /* a pair is one level more */
        keyed = h->key[op] != NO_STRING && !is_deep(h, h->argument[op], 1) && !is_deep(h, h->result[op], 1);
    fprintf(out, ";; harrow: exact times%s\n", keyed ? ", keyed values" : "");
    return put_all((struct exporter){.h = h, .models = models, .out = out, .edn = true, .keyed = keyed}, e);
}

int history_export(const struct history *h, enum history_format format, FILE *out, struct error *e) {
    return history_export_with_models(h, nullptr, format, out, e);
}
