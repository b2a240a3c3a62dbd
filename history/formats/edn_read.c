/* Reads histories in EDN, as Jepsen and Elle keep them: maps that follow one another, or that are in one vector or
 * list. Each map is split into its fields as raw text. edn_understand then adds what line.c does not know: how the
 * event names its process, operation and key, and what a nemesis did. For Jepsen the order of the events counts, so
 * a time that does not increase is adjusted. */
#include "history/formats/import_internal.h"

#include "history/formats/adapt.h"

static bool is_number(struct bytes raw) {
    return raw.data && (*raw.data == '-' || (*raw.data >= '0' && *raw.data <= '9'));
}

static bool read_type(struct events *ev, struct line *l) {
    struct bytes name;
    if (!line_has(l, FIELD_TYPE))
        return line_has(l, FIELD_F) || line_has(l, FIELD_PROCESS) || ev->rewriter
                   ? line_lacks(ev, FIELD_TYPE)
                   : json_fail(&ev->json,
                               ":type is missing; name its field with --field type=NAME. In the directory of a "
                               "Jepsen test, the events are in history.edn");
    if (!line_name(ev, l, FIELD_TYPE, &name)) return false;
    return events_type(name, &l->event.type) || line_refuse_type(ev, name);
}

/* A client's number, or its name; of an event without a process, a number of its own. */
static bool read_process(struct events *ev, struct line *l) {
    struct bytes name;
    uint64_t number = 0;
    if (!line_at(ev, l, FIELD_PROCESS)) return events_nameless_process(ev, l->event.type, &l->event.process);
    if (!is_number(l->raw[FIELD_PROCESS]))
        return line_name(ev, l, FIELD_PROCESS, &name) && events_named_process(ev, name, &l->event.process);
    if (!line_number(ev, l, FIELD_PROCESS, &number)) return false;
    l->event.process = (uint32_t)number;
    return number <= UINT32_MAX || json_fail(&ev->json, ":process does not fit 32 bits");
}

static struct bytes function_renamed(const struct edn_importer *in, struct bytes f) {
    if (in->format != FORMAT_PORCUPINE_KV) return f;
    return bytes_equal(f, bytes_str("get"))   ? bytes_str("read")
           : bytes_equal(f, bytes_str("put")) ? bytes_str("write")
                                              : f;
}

/* [[:r 1 nil] [:w 2 3]]: also the value of a :read or a :write in Jepsen's long-fork. */
static bool is_micros(const struct history *h, struct value v) {
    if (!events_is_transaction(h, v)) return false;
    for (uint32_t i = 0; i < v.size; i++) {
        struct value step = h->pool[v.first + i];
        struct bytes f = history_text_bytes(h, h->pool[step.first].string);
        if (step.size != 3 || (!bytes_equal(f, bytes_str("r")) && !bytes_equal(f, bytes_str("w")))) return false;
    }
    return true;
}

static bool read_function(struct edn_importer *in, struct line *l) {
    struct events *ev = &in->events;
    struct event *event = &l->event;
    if (!line_name(ev, l, FIELD_F, &event->f)) return false;
    event->f = event->f.data ? function_renamed(in, event->f) : bytes_str("txn");
    bool plain = bytes_equal(event->f, bytes_str("read")) || bytes_equal(event->f, bytes_str("write"));
    if (plain && is_micros(ev->h, event->value)) event->f = bytes_str("txn");
    if (line_has(l, FIELD_F) || events_is_transaction(ev->h, event->value)) return true;
    if (event->type == EVENT_INVOKE) return line_lacks(ev, FIELD_F);
    uint32_t process = ev->nameless;
    if (line_at(ev, l, FIELD_PROCESS)) {
        if (!read_process(ev, l)) return false;
        process = event->process;
    } else if (!ev->nameless_is_open) {
        return line_lacks(ev, FIELD_F);
    }
    return events_open_function(ev, process, &event->f) || line_lacks(ev, FIELD_F);
}

static bool read_key(struct events *ev, struct line *l) {
    struct value key;
    if (!line_value(ev, l, FIELD_KEY, &key)) return false;
    if (key.kind == VALUE_NIL) return true;
    if (key.kind == VALUE_LIST || *l->raw[FIELD_KEY].data == '{')
        return json_fail(&ev->json, ":key must be a name, a string or an integer");
    if (key.kind != VALUE_INT) {
        l->event.key = history_text_bytes(ev->h, key.string);
    } else {
        int size = snprintf(l->key_digits, sizeof l->key_digits, "%lld", (long long)key.integer);
        l->event.key = bytes_of(l->key_digits, (size_t)size);
    }
    l->key_is_number = key.kind == VALUE_INT;
    return events_key_kind(ev, l->event.key, l->key_is_number);
}

static void note(struct events *ev, const struct line *l) {
    struct buffer text = {};
    buffer_append(&text, l->event.f.data, l->event.f.size);
    if (line_at(ev, l, FIELD_VALUE)) {
        buffer_append(&text, " ", 1);
        buffer_append(&text, l->raw[FIELD_VALUE].data, l->raw[FIELD_VALUE].size);
    }
    struct sample s = {.time_ns = l->event.time_ns, .kind = SAMPLE_LOG, .node = NODE_NONE};
    s.text = history_intern_bytes(ev->h, bytes_of(text.data, text.size));
    buffer_free(&text);
    history_sample(ev->h, s);
}

static bool nobodys(struct edn_importer *in, struct line *l) {
    struct events *ev = &in->events;
    uint32_t text;
    bool known;
    if (!line_name(ev, l, FIELD_F, &l->event.f) || !line_text(ev, l, FIELD_VALUE, &text)) return false;
    if (!line_nemesis(ev, l, text, &known)) return false;
    if (!known && l->event.f.data && !events_jepsen_fault(ev, &l->event, text)) note(ev, l);
    return true;
}

/* Seconds with a fraction, or #inst "2026-03-04T05:06:07Z". */
static bool other_time(struct history *h, struct bytes raw, uint64_t *time_ns) {
    struct decimal d;
    const uint8_t *quote = memchr(raw.data, '"', raw.size);
    if (quote) return decimal_date(bytes_of(quote + 1, (size_t)(raw.data + raw.size - quote) - 2), time_ns);
    if (!decimal_of(raw, &d)) return false;
    h->file_unit_ns = events_unit_ns(&d);
    *time_ns = decimal_times(&d, h->file_unit_ns);
    return true;
}

static bool read_time_and_index(struct edn_importer *in, struct line *l) {
    struct events *ev = &in->events;
    uint64_t index = in->index_next, *time_ns = &l->event.time_ns;
    if (!line_number(ev, l, FIELD_INDEX, &index)) return false;
    if (in->index_next == 0) in->index_first = index;
    in->index_gaps |= index > in->index_next && in->index_next > 0;
    /* One that was there before is nobody's place: Elle's samples count for each process by itself. */
    bool again = index < in->index_next && index >= in->index_first && !in->index_gaps;
    if (index < in->index_next && !again)
        return json_fail(&ev->json, ":index decreases, so the events are not in order");
    if (!again) in->index_next = index + line_has(l, FIELD_INDEX);
    struct bytes raw = l->raw[FIELD_TIME];
    bool has_time = line_at(ev, l, FIELD_TIME) && *raw.data != '-'; /* Jepsen's -1: not known */
    if (has_time && !line_number(ev, l, FIELD_TIME, time_ns) && !other_time(ev->h, raw, time_ns)) return false;
    return events_time(ev, has_time, time_ns);
}

/* Belongs to no operation: what the nemesis did or another part of the test, or a client's remark. */
static bool is_nobodys(struct events *ev, const struct line *l) {
    struct bytes process, f;
    uint32_t number = 0;
    bool numbered = is_number(l->raw[FIELD_PROCESS]), info = l->event.type == EVENT_INFO;
    if (numbered && !info) return false;
    if (!line_name(ev, l, FIELD_PROCESS, &process) || !line_name(ev, l, FIELD_F, &f)) return false; /* refused soon */
    if (process.data && bytes_equal(process, bytes_str("nemesis"))) return true;
    if (!info || line_is_record(ev, l) || (process.data && !events_named_process(ev, process, &number))) return false;
    if (events_began(ev)) return !(process.data ? events_is_open(ev, number) : ev->nameless_is_open);
    struct bytes value = l->raw[FIELD_VALUE];
    return !numbered && f.data &&
           !line_looks_like_operation(l, f, is_number(value) || (process.data && value.data && *value.data == '['));
}

bool edn_understand(struct edn_importer *in) {
    struct events *ev = &in->events;
    struct line *l = &in->line;
    uint32_t pool_count = ev->h->pool_count;
    if (ev->h->strings.count > UINT32_MAX - 64) return json_fail(&ev->json, "too many strings");
    if (!read_type(ev, l) || !read_time_and_index(in, l)) return false;
    if (is_nobodys(ev, l)) return nobodys(in, l);
    if (!line_value(ev, l, FIELD_VALUE, &l->event.value) || !read_function(in, l)) return false;
    if (!read_key(ev, l) || !read_process(ev, l)) return false;
    return line_record(ev, l, pool_count);
}

#define RESERVE_OPS 1000u /* of which the rest can be reckoned */

/* Said by harrow's own export in a comment at the top: see history_export. */
static const char mark[] = ";; harrow:", mark_times[] = "exact times", mark_keys[] = "keyed values";

/* The maps of a file have their fields in one order as a rule. */
static uint32_t edn_field_of(struct edn_importer *in, uint32_t before, struct bytes name) {
    struct edn_expected *expected = &in->expected[before];
    if (bytes_equal(name, expected->name)) return expected->field;
    uint32_t field = line_field_of(&in->events, name);
    if (field == FIELD_COUNT && !bytes_equal(name, line_field_names[FIELD_INDEX])) return EDN_FIELDS;
    *expected = (struct edn_expected){line_field_names[field], field};
    return field;
}

/* #jepsen.history.Op{...} is the map. */
static bool take_tags(struct json *j) {
    while (j->at < j->end && *j->at == '#') {
        do j->at++;
        while (j->at < j->end && !edn_is_delimiter(*j->at));
        if (!edn_space(j)) return false;
    }
    return true;
}

static bool take_map(struct edn_importer *in) {
    struct json *j = &in->events.json;
    uint32_t field = EDN_FIELDS;
    memset(&in->line, 0, sizeof in->line);
    if (!take_tags(j)) return false;
    if (j->at == j->end) return json_expected(j, "a map");
    if (*j->at++ != '{')
        return json_fail(j, "an event must be a map: {:process 0, :type :invoke, :f :write, :value 1}");
    for (;;) {
        struct bytes name, raw;
        if (!edn_space(j)) return false;
        if (j->at < j->end && *j->at == '}') break;
        bool keyword = j->at < j->end && *j->at == ':';
        if (j->at < j->end && !keyword)
            return json_fail(j, "found '%c' where a key such as :process was expected%s", *j->at,
                             *j->at == '"' ? "; is this JSON?" : "");
        if (!edn_name(j, &name)) return false;
        if (j->at == j->end) return json_expected(j, "a value"); /* the name may go on in the next piece */
        field = edn_field_of(in, field, name);
        if (!edn_skip(j, &raw)) return false;
        if (field == EDN_FIELDS) continue;
        if (line_has(&in->line, field))
            return json_fail(j, ":%s appears twice", (const char *)line_field_names[field].data);
        line_put(&in->line, field, raw);
    }
    j->at++;
    return true;
}

static bool says(struct bytes text, const char *what) {
    return memmem(text.data, text.size, what, strlen(what)) != nullptr;
}

static void take_mark(struct edn_importer *in, struct bytes comment) {
    if (!text_begins_with(comment, bytes_str(mark))) return;
    in->events.h->origin->known_tool = true;
    if (says(comment, mark_times)) in->events.clock = EVENTS_TIMES;
    if (says(comment, mark_keys)) in->keyed = true;
}

/* Consumes space and comments. 1: something else stands there; 0: nothing does any more. */
static int find_next(struct edn_importer *in, struct text *t, struct error *e) {
    for (;;) {
        const uint8_t *start = t->at;
        while (t->at < t->end && (*t->at <= ' ' || *t->at == ',')) t->at++;
        in->events.line += text_newlines(start, t->at);
        size_t left = (size_t)(t->end - t->at);
        if (left && !text_begins_comment(t->at, t->end)) return 1;
        const uint8_t *newline = left ? memchr(t->at, '\n', left) : nullptr;
        if (!newline && !t->whole) {
            if (text_more(t, e) < 0) return -1;
            continue;
        }
        if (left == 0) return 0;
        const uint8_t *end = newline ? newline : t->end;
        take_mark(in, bytes_of(t->at, (size_t)(end - t->at)));
        t->at = end;
    }
}

static bool import_rewritten(void *importer) {
    return take_map(importer) && edn_understand(importer);
}

/* An event, or a discarded form. */
static bool take_event(struct edn_importer *in, bool whole) {
    struct json *j = &in->events.json;
    if (*j->at == '#' && j->end - j->at >= 2 && j->at[1] == '_') {
        if (!edn_space(j)) return false;
        return j->at < j->end || whole ? true : json_expected(j, "an event");
    }
    struct events *ev = &in->events;
    struct bytes raw;
    ev->h->origin->known_tool |= *j->at == '#';
    if (ev->rewrites) return edn_skip(j, &raw) && rewriter_take(ev->rewriter, ev, raw);
    if (!take_map(in)) return false;
    const uint8_t *past = j->at, *end = j->end;
    bool understood = edn_understand(in);
    j->ran_out = false; /* the map was complete */
    if (!understood) return false;
    j->at = past;
    j->end = end;
    return true;
}

/* With as much of the file as it needs. 1: taken; 0: the file ends inside it. */
static int next_event(struct edn_importer *in, struct text *t, struct error *e) {
    struct json *j = &in->events.json;
    for (;;) {
        json_start(j, bytes_of(t->at, (size_t)(t->end - t->at)));
        if (take_event(in, t->whole)) break;
        if (!j->ran_out) {
            bool inside = j->at >= t->at && j->at <= t->end;
            uint64_t line = in->events.line + (inside ? text_newlines(t->at, j->at) : 0);
            return text_error(t, line, j->why.text, e);
        }
        int more = text_more(t, e);
        if (more <= 0) return more;
    }
    in->events.line += text_newlines(t->at, j->at);
    t->at = j->at;
    return 1;
}

/* Reads events that are EDN forms. */
static int edn_read_events(struct edn_importer *in, struct text *t, struct import_result *result, struct error *e) {
    uint8_t close = 0;
    bool closed = false;
    int rc;
    in->events.line = t->lines_before + t->title_lines + 1;
    while ((rc = find_next(in, t, e)) > 0) {
        bool opens = *t->at == '[' || *t->at == '(';
        if (closed && !opens) {
            json_fail(&in->events.json, "'%c' found after the end of the history", *t->at);
            return text_error(t, in->events.line, in->events.json.why.text, e);
        }
        if (opens && (closed || (!close && (in->events.times == TIMES_UNDECIDED || t->lines_before)))) {
            closed = false;
            close = *t->at++ == '[' ? ']' : ')';
            continue;
        }
        if (close && *t->at == close) {
            t->at++;
            closed = true;
            continue;
        }
        rc = next_event(in, t, e);
        if (rc < 0) return -1;
        if (rc == 0) break;
        if (in->events.h->count == RESERVE_OPS) text_reserve(t, in->events.h);
    }
    if (rc < 0) return -1;
    bool is_cut_short = t->at < t->end || (close && !closed);
    text_note_ignored(t, is_cut_short, in->events.h);
    rewriter_end_list(in->events.rewriter);
    result->cut_short |= is_cut_short;
    result->lines = in->events.line;
    return 0;
}

static int edn_read_files(struct edn_importer *in, struct text *t, struct import_result *result, struct error *e) {
    int rc;
    do rc = edn_read_events(in, t, result, e);
    while (rc == 0 && (rc = text_next_file(t, result->lines, e)) > 0);
    return rc ? rc : rewriter_finish(in->events.rewriter, &in->events, t, e);
}

int edn_read(struct text *t, const struct import_options *o, struct history *h, struct import_result *result,
             struct error *e) {
    struct edn_importer *in = xcalloc(1, sizeof *in);
    bool store = result->format == FORMAT_PORCUPINE_KV;
    in->format = result->format;
    events_start(&in->events, h, o, EVENTS_ORDER);
    in->events.kinds = &in->kinds;
    in->events.rewriter = rewriter_new(&in->events, o, import_rewritten, in);
    h->origin->edn = true;
    h->origin->known_tool = in->format != FORMAT_EDN;
    h->origin->has_columns = !store && in->format != FORMAT_EDN;
    int rc = (h->origin->has_columns ? edn_read_lines : edn_read_files)(in, t, result, e);
    if (in->events.clock == EVENTS_TIMES) result->order_lost = in->events.order_lost;
    if (rc == 0) rc = records_import(&in->events, t, e);
    if (rc == 0 && !events_finish(&in->events, in->keyed))
        rc = error_set(e, "%s: %s", t->name, in->events.json.why.text);
    if (rc == 0) events_number_processes(&in->events);
    events_free(&in->events);
    free(in->kinds.of);
    free(in);
    return rc || !store || o->purpose == IMPORT_FOR_USER ? rc : split_appended_strings(h, t->name, e);
}
