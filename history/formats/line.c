/* What the fields of an event mean, in JSON and in EDN (import_internal.h). */
#include "history/formats/import_internal.h"

const struct bytes line_field_names[FIELD_COUNT + 1] = {
#define NAMED(text) {(const uint8_t *)(text), sizeof(text) - 1}
    [FIELD_PROCESS] = NAMED("process"),
    [FIELD_TYPE] = NAMED("type"),
    [FIELD_F] = NAMED("f"),
    [FIELD_KEY] = NAMED("key"),
    [FIELD_VALUE] = NAMED("value"),
    [FIELD_TIME] = NAMED("time"),
    [FIELD_NODE] = NAMED("node"),
    [FIELD_ERROR] = NAMED("error"),
    [FIELD_INTENDED] = NAMED("intended"),
    [FIELD_FINAL] = NAMED("final"),
    [FIELD_RESULT] = NAMED("result"),
    [FIELD_NAME] = NAMED("name"),
    [FIELD_FAULT] = NAMED("fault"),
    [FIELD_COLOUR] = NAMED("colour"),
    [FIELD_AFFECTED] = NAMED("affected"),
    [FIELD_OFFERED] = NAMED("offered"),
    [FIELD_ROLE] = NAMED("role"),
    [FIELD_TERM] = NAMED("term"),
    [FIELD_AFTER] = NAMED("after"),
    [FIELD_START] = NAMED("start"),
    [FIELD_END] = NAMED("end"),
    [FIELD_INDEX] = NAMED("index"),
    [FIELD_UNTIMED] = NAMED("untimed"),
    [FIELD_EXTRA_READ] = NAMED("extra_read"),
    [FIELD_EXACT_JSON] = NAMED("exact_json"),
#undef NAMED
};

#define IGNORED_NAMES_MAX 12u
#define IGNORED_NAME_BYTES_MAX 40u

static void ignore_field(struct events *ev, struct bytes name) {
    bool fresh = false;
    if (ev->ignored.count <= IGNORED_NAMES_MAX) map64_put(&ev->ignored, hash_bytes(name, 0), &fresh);
    if (!fresh) return;
    if (ev->ignored.count > 1) buffer_printf(&ev->ignored_names, ", ");
    if (name.size > IGNORED_NAME_BYTES_MAX) name.size = IGNORED_NAME_BYTES_MAX;
    if (ev->ignored.count > IGNORED_NAMES_MAX)
        buffer_printf(&ev->ignored_names, "and more");
    else
        json_print_string(name, &ev->ignored_names);
}

void line_name_ignored_fields(struct events *ev) {
    for (uint32_t field = FIELD_NAME; field < FIELD_COUNT; field++)
        if ((field != FIELD_AFTER || ev->records.size) && ev->client_fields >> field & 1)
            ignore_field(ev, line_field_names[field]);
    const struct buffer *names = &ev->ignored_names;
    if (names->size) history_caveat(ev->h, "ignored fields: %.*s", (int)names->size, (const char *)names->data);
    ev->h->origin->ignores_fields |= names->size > 0;
}

bool line_lacks(struct events *ev, enum field field) {
    const char *name = (const char *)line_field_names[field].data, *quote = ev->kinds ? "" : "\"";
    const char *others =
        field == FIELD_TYPE  ? ". If the records have no type because all succeeded, use --field ok=null"
        : field == FIELD_END ? ". For a duration, use --field duration=NAME, or 'duration=NAME*1000' if the start has "
                               "a unit that is 1000 times finer (a date counts as nanoseconds)"
                             : "";
    return json_fail(&ev->json, "%s%s%s is missing; name its field with --field %s=NAME%s", ev->kinds ? ":" : quote,
                     name, quote, name, others);
}

bool line_refuse_type(struct events *ev, struct bytes word) {
    int size = word.size < IGNORED_NAME_BYTES_MAX ? (int)word.size : (int)IGNORED_NAME_BYTES_MAX;
    return json_fail(
        &ev->json,
        "the type must be invoke, ok, fail or info. Say what \"%.*s\" means, as in --field ok=WORD, or name "
        "another field with --field type=NAME",
        size, (const char *)word.data);
}

/* Programs in Go write "Process", and some converters from EDN ":process". */
static bool is_spelling_of(struct bytes name, struct bytes usual) {
    if (name.size && name.data[0] == ':') name = bytes_of(name.data + 1, name.size - 1);
    return name.size == usual.size && strncasecmp((const char *)name.data, (const char *)usual.data, name.size) == 0;
}

enum field line_field_named(struct bytes name) {
    static const struct {
        const char *name;
        enum field field;
    } others[] = {
        {"final?", FIELD_FINAL},             /* Jepsen's name for it */
        {"seek-to-beginning?", FIELD_FINAL}, /* Jepsen's Kafka test marks only the assign that begins its final phase */
        {"start_time", FIELD_START},
        {"startTime", FIELD_START},
        {"end_time", FIELD_END},
        {"endTime", FIELD_END},
    };
    for (enum field i = 0; i < FIELD_INDEX; i++)
        if (is_spelling_of(name, line_field_names[i])) return i;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (is_spelling_of(name, bytes_str(others[i].name))) return others[i].field;
    return FIELD_COUNT;
}

enum field line_field_of(struct events *ev, struct bytes name) {
    enum field field = line_field_named(name);
    if (field != FIELD_COUNT) return field;
    if (is_spelling_of(name, line_field_names[FIELD_INDEX])) {
        /* Jepsen's events have an index, and are in that order, whatever their times. EDN has its own rule. */
        if (!ev->kinds) ev->clock = EVENTS_ORDER;
        ev->has_index = true;
        return FIELD_INDEX;
    }
    ignore_field(ev, name);
    return FIELD_COUNT;
}

static bool has_raw(const struct line *l) {
    return l->seen >> FIELD_RAW;
}

bool line_at(struct events *ev, const struct line *l, uint32_t field) {
    struct bytes raw = l->raw[field];
    if (!line_has(l, field)) return false;
    if (ev->kinds ? bytes_equal(raw, bytes_str("nil")) : bytes_equal(raw, bytes_str("null"))) return false;
    ev->json.at = raw.data;
    ev->json.end = raw.data + raw.size;
    return true;
}

static bool fail_field(struct events *ev, uint32_t field) {
    const char *name = (const char *)line_field_names[field].data;
    struct error why = ev->json.why;
    return json_fail(&ev->json, ev->kinds ? ":%s: %s" : "\"%s\": %s", name, why.text);
}

bool line_number(struct events *ev, const struct line *l, uint32_t field, uint64_t *out) {
    if (!line_at(ev, l, field)) return true;
    return (ev->kinds ? edn_u64(&ev->json, out) : json_u64(&ev->json, out)) || fail_field(ev, field);
}

bool line_name(struct events *ev, const struct line *l, uint32_t field, struct bytes *out) {
    *out = bytes_of(nullptr, 0);
    if (!line_at(ev, l, field)) return true;
    return (ev->kinds ? edn_name(&ev->json, out) : json_string_token(&ev->json, out)) || fail_field(ev, field);
}

static bool is_true(const struct line *l, enum field field) {
    return line_has(l, field) && bytes_equal(l->raw[field], bytes_str("true"));
}

/* Reads a value of a line with the mark exact_json, which exports of 0.7.0 and earlier have. In EDN, it is a
 * string of JSON text. The scanner is at the field. */
static bool read_exact_value(struct events *ev, struct bytes text, struct value *out) {
    if (ev->kinds && !edn_name(&ev->json, &text)) return false;
    struct json inner = {};
    json_start(&inner, text);
    bool read =
        (json_exact_value(&inner, &ev->values, out) && json_done(&inner)) || json_fail(&ev->json, "%s", inner.why.text);
    json_free(&inner);
    return read;
}

bool line_value(struct events *ev, const struct line *l, uint32_t field, struct value *out) {
    *out = VALUE_OF_NIL;
    if (!line_at(ev, l, field)) return true;
    if (field != FIELD_KEY && is_true(l, FIELD_EXACT_JSON))
        return read_exact_value(ev, l->raw[field], out) || fail_field(ev, field);
    return (ev->kinds ? edn_value(&ev->json, &ev->values, ev->kinds, out) : json_value(&ev->json, &ev->values, out)) ||
           fail_field(ev, field);
}

bool line_text(struct events *ev, const struct line *l, uint32_t field, uint32_t *out) {
    struct bytes text = l->raw[field];
    *out = NO_STRING;
    if (!line_at(ev, l, field)) return true;
    bool quoted = *text.data == '"' || (ev->kinds && *text.data == ':');
    if (quoted && !line_name(ev, l, field, &text)) return false;
    *out = history_intern_bytes(ev->h, text);
    return true;
}

static uint8_t node_of(struct events *ev, const struct line *l) {
    struct bytes name;
    return line_name(ev, l, FIELD_NODE, &name) && name.data ? events_node(name) : NODE_NONE;
}

static inline bool invoke(struct events *ev, struct line *l) {
    struct event *event = &l->event;
    uint32_t op;
    event->intended_ns = event->time_ns;
    event->node = NODE_NONE;
    event->final_phase = false;
    if (has_raw(l)) {
        if (!line_number(ev, l, FIELD_INTENDED, &event->intended_ns)) return false;
        event->node = node_of(ev, l);
        event->final_phase = is_true(l, FIELD_FINAL);
        ev->marked_untimed |= is_true(l, FIELD_UNTIMED);
    }
    if (!events_invoke(ev, event, &op)) return false;
    if (has_raw(l) && is_true(l, FIELD_EXTRA_READ)) ev->h->extra[op] = 1;
    return true;
}

/* A list that grows: the line may have only what comes behind the first `after` elements of the last one. */
static bool extend_earlier_list(struct events *ev, const struct line *l, uint32_t op, struct value *list) {
    uint64_t after = 0;
    if (has_raw(l) && !ev->kinds && !line_number(ev, l, FIELD_AFTER, &after)) return false;
    if (after == 0 && (list->size < LIST_LONG || ev->unseen)) return true;
    bool fits = after <= UINT32_MAX / 4 && ev->h->pool_count <= UINT32_MAX / 4; /* few bytes can ask for a long list */
    if ((after == 0 && !fits) || (fits && history_list_read(ev->h, ev->h->key[op], (uint32_t)after, list))) return true;
    return json_fail(&ev->json,
                     "\"after\" is %llu, but no earlier read of this key returned a list of that many elements",
                     (unsigned long long)after);
}

/* "result" counts beside the argument, or where there is no value. Inlined, since half of all lines pass here. */
static inline __attribute__((always_inline)) bool complete(struct events *ev, struct line *l, uint32_t pool_count) {
    struct event *event = &l->event;
    uint32_t op = 0, error = NO_STRING;
    if (event->type == EVENT_INFO && events_began(ev) && !events_is_open(ev, event->process))
        return true; /* a remark */
    if (!events_match(ev, event, &op)) return false;
    struct value result = events_result(ev, event, op, pool_count);
    if (has_raw(l)) {
        bool same = event->value.kind == VALUE_NIL || history_value_equal(ev->h, event->value, ev->h->argument[op]);
        if (same && line_has(l, FIELD_RESULT) && !line_value(ev, l, FIELD_RESULT, &result)) return false;
        if (!line_text(ev, l, FIELD_ERROR, &error)) return false;
        if (is_true(l, FIELD_FINAL)) ev->h->final_phase[op] = 1;
    }
    if (result.kind == VALUE_LIST && event->type == EVENT_OK && !extend_earlier_list(ev, l, op, &result)) return false;
    events_complete(ev, event, op, result, error);
    return true;
}

bool line_record(struct events *ev, struct line *l, uint32_t pool_count) {
    l->event.has_value = line_has(l, FIELD_VALUE);
    l->event.has_result = line_has(l, FIELD_RESULT);
    if (line_is_record(ev, l)) {
        ev->client_fields |= l->seen & ~(1u << FIELD_START | 1u << FIELD_END);
        l->event.node = node_of(ev, l);
        l->event.final_phase = is_true(l, FIELD_FINAL);
        return records_add(ev, l);
    }
    ev->client_fields |= l->seen;
    return l->event.type == EVENT_INVOKE ? invoke(ev, l) : complete(ev, l, pool_count);
}

static bool fault(struct events *ev, const struct line *l, bool start, uint32_t detail) {
    struct fault_record record = {.detail = detail, .start_ns = l->event.time_ns, .end_ns = UINT64_MAX};
    uint64_t number = 0, affected = 0, offered = 0;
    struct bytes name, colour;
    if (!line_number(ev, l, FIELD_FAULT, &number)) return false;
    if (!start)
        return line_number(ev, l, FIELD_AFFECTED, &affected) && line_number(ev, l, FIELD_OFFERED, &offered) &&
               events_fault_stop(ev, number, l->event.time_ns, affected, offered);
    if (!line_name(ev, l, FIELD_NAME, &name) || !line_name(ev, l, FIELD_COLOUR, &colour)) return false;
    record.name = name.data ? history_intern_bytes(ev->h, name) : NO_STRING;
    record.colour = colour.data ? history_intern_bytes(ev->h, colour) : NO_STRING;
    return events_fault_start(ev, number, record);
}

static bool sample(struct events *ev, const struct line *l, int kind, uint32_t text) {
    struct sample s = {.time_ns = l->event.time_ns, .kind = (uint8_t)kind, .node = node_of(ev, l), .text = text};
    struct bytes role;
    if (!line_number(ev, l, FIELD_TERM, &s.term) || !line_name(ev, l, FIELD_ROLE, &role)) return false;
    int number = role.data ? history_name_index(role, history_role_names, ROLES) : 0;
    if (number < 0) return json_fail(&ev->json, "role must be \"follower\", \"candidate\" or \"leader\"");
    s.role = (uint8_t)number;
    history_sample(ev->h, s);
    return true;
}

static bool run_model(struct events *ev, const struct line *l, uint32_t consistency) {
    struct run_models *models = &ev->h->origin->models;
    uint32_t name;
    if (!line_text(ev, l, FIELD_NAME, &name)) return false;
    if (models->count == RUN_MODELS_MAX) return json_fail(&ev->json, "more than %u models", RUN_MODELS_MAX);
    models->all[models->count++] = (struct run_model){name, consistency};
    return true;
}

bool line_nemesis(struct events *ev, const struct line *l, uint32_t text, bool *known) {
    struct bytes f = l->event.f;
    bool start = bytes_equal(f, bytes_str("start"));
    *known = true;
    if (line_has(l, FIELD_FAULT) && (start || bytes_equal(f, bytes_str("stop")))) return fault(ev, l, start, text);
    if (line_has(l, FIELD_NAME) && bytes_equal(f, bytes_str("model"))) return run_model(ev, l, text);
    int kind = line_has(l, FIELD_TERM) ? history_name_index(f, history_sample_names, SAMPLE_KINDS) : -1;
    if (kind >= 0) return sample(ev, l, kind, text);
    *known = false;
    return true;
}

static bool nemesis(struct events *ev, const struct line *l) {
    struct value v = l->event.value;
    bool known;
    uint32_t text = v.kind == VALUE_STRING ? v.string : NO_STRING;
    if (!line_nemesis(ev, l, text, &known)) return false;
    if (!known && line_has(l, FIELD_PROCESS)) events_jepsen_fault(ev, &l->event, text);
    if (!known || v.kind == VALUE_NIL || v.kind == VALUE_STRING) return true;
    return json_fail(&ev->json, "the value of a fault or a sample must be a string");
}

bool line_looks_like_operation(const struct line *l, struct bytes f, bool has_data) {
    char name[16];
    snprintf(name, sizeof name, "%.*s", (int)(f.size < sizeof name ? f.size : sizeof name), (const char *)f.data);
    return has_data || line_has(l, FIELD_KEY) || operation_named(name) != OP_CUSTOM;
}

/* Without a process, an info is nobody's; other events belong to the one before them. Without a function, a value that
 * is a transaction tells it. */
static bool understand_missing(struct events *ev, struct line *l, uint32_t missing) {
    struct event *event = &l->event;
    if (missing >> FIELD_F & 1 && events_is_transaction(ev->h, event->value)) {
        event->f = bytes_str("txn");
        missing &= ~(1u << FIELD_F);
    }
    if (missing >> FIELD_F & 1 && line_has(l, FIELD_TYPE) && event->type != EVENT_INVOKE && !l->nemesis &&
        (line_has(l, FIELD_PROCESS) || ev->nameless_is_open) &&
        events_open_function(ev, line_has(l, FIELD_PROCESS) ? event->process : ev->nameless, &event->f))
        missing &= ~(1u << FIELD_F);
    if (missing & ~(1u << FIELD_PROCESS))
        return line_lacks(ev, (enum field)__builtin_ctz(missing & ~(1u << FIELD_PROCESS)));
    if (!missing) return true;
    l->nemesis =
        event->type == EVENT_INFO && !ev->nameless_is_open && !line_is_record(ev, l) &&
        (events_began(ev) ||
         !line_looks_like_operation(l, event->f, event->value.kind != VALUE_NIL && event->value.kind != VALUE_STRING));
    return l->nemesis || events_nameless_process(ev, event->type, &event->process);
}

bool line_import_json(struct events *ev, struct line *l, uint32_t pool_count) {
    const uint32_t needed = 1u << FIELD_PROCESS | 1u << FIELD_TYPE | 1u << FIELD_F;
    if ((l->seen & needed) != needed && !understand_missing(ev, l, needed & ~l->seen)) return false;
    if (ev->h->strings.count > UINT32_MAX - 8) return json_fail(&ev->json, "too many strings");
    bool record = line_is_record(ev, l) && !l->nemesis;
    if (!record && !events_time(ev, line_has(l, FIELD_TIME), &l->event.time_ns)) return false;
    if (l->nemesis) return nemesis(ev, l);
    if (!line_has(l, FIELD_KEY))
        l->event.key.data = nullptr;
    else if (!events_key_kind(ev, l->event.key, l->key_is_number))
        return false;
    return line_record(ev, l, pool_count);
}
