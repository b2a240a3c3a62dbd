/* Imports JSON lines in one pass. Each line is parsed into a struct line, by jsonl_fast_path.c if possible and
 * otherwise by the strict parser in this file; line.c then interprets it. Rare fields stay raw JSON until they are
 * needed. */

#include "history/formats/import_internal.h"

static bool read_process(struct events *ev, struct line *l) {
    struct json *j = &ev->json;
    json_space(j);
    if (j->at < j->end && *j->at == '"') {
        struct bytes text;
        if (!json_string_token(j, &text)) return false;
        l->nemesis = bytes_equal(text, bytes_str("nemesis")) || bytes_equal(text, bytes_str(":nemesis"));
        return l->nemesis || events_named_process(ev, text, &l->event.process);
    }
    if (j->at < j->end && *j->at == 'n') {
        struct bytes null;
        l->seen &= ~(1u << FIELD_PROCESS);
        return json_skip(j, &null);
    }
    uint64_t number;
    if (!json_u64(j, &number)) return false;
    if (number > UINT32_MAX) return json_fail(j, "process does not fit 32 bits");
    l->event.process = (uint32_t)number;
    return true;
}

static bool read_type(struct events *ev, struct line *l) {
    struct json *j = &ev->json;
    struct bytes text;
    json_space(j);
    if (!(j->at < j->end && *j->at == '"' ? json_string_token(j, &text) : json_skip(j, &text))) return false;
    return events_type(text, &l->event.type) || line_refuse_type(ev, text);
}

/* Programs often number their operations. */
static bool read_function(struct json *j, struct line *l) {
    json_space(j);
    return j->at < j->end && *j->at >= '0' && *j->at <= '9' ? json_skip(j, &l->event.f)
                                                            : json_string_token(j, &l->event.f);
}

static bool read_key(struct json *j, struct line *l) {
    json_space(j);
    if (j->at < j->end && *j->at == '"') return json_string_token(j, &l->event.key);
    struct bytes raw;
    if (!json_skip(j, &raw)) return false;
    if (raw.size == 4 && memcmp(raw.data, "null", 4) == 0) {
        l->seen &= ~(1u << FIELD_KEY);
        return true;
    }
    struct decimal d;
    int64_t whole;
    if (raw.size < sizeof l->key_digits && events_is_integer(raw)) {
        memcpy(l->key_digits, raw.data, raw.size);
    } else if (decimal_of(raw, &d) && decimal_integer(&d, &whole)) { /* 1.0 */
        raw.size = (size_t)snprintf(l->key_digits, sizeof l->key_digits, "%lld", (long long)whole);
    } else {
        return json_fail(j, "key must be a string or an integer");
    }
    l->event.key = bytes_of(l->key_digits, raw.size);
    l->key_is_number = true;
    return true;
}

static bool read_time(struct events *ev, uint64_t *out) {
    struct json *j = &ev->json;
    struct bytes text;
    struct decimal d;
    json_space(j);
    bool quoted = j->at < j->end && *j->at == '"';
    if (!(quoted ? json_string_token(j, &text) : json_skip(j, &text))) return false;
    if (quoted && decimal_date(text, out)) return true;
    if (!decimal_of(text, &d))
        return json_fail(
            j,
            "the time must be a number: nanoseconds, or seconds with a fraction; to ignore it, use --field time=none");
    if (d.negative && d.digits) return json_fail(j, "a negative number");
    return decimal_magnitude(&d, out) || events_decimal_time(ev, &d, out);
}

/* Keeps the text too, because a later field may ask for the exact value. */
static bool read_value(struct events *ev, struct line *l) {
    struct json *j = &ev->json;
    json_space(j);
    const uint8_t *start = j->at;
    bool read = json_value(j, &ev->values, &l->event.value);
    l->raw[FIELD_VALUE] = bytes_of(start, (size_t)(j->at - start));
    return read;
}

static bool read_field(struct events *ev, struct line *l, enum field field) {
    struct json *j = &ev->json;
    struct bytes ignored;
    if (field == FIELD_COUNT) return json_skip(j, &ignored);
    if (line_has(l, field)) return json_fail(j, "\"%s\" appears twice", (const char *)line_field_names[field].data);
    l->seen |= 1u << field;
    switch (field) {
    case FIELD_PROCESS: return read_process(ev, l);
    case FIELD_TYPE: return read_type(ev, l);
    case FIELD_F: return read_function(j, l);
    case FIELD_KEY: return read_key(j, l);
    case FIELD_VALUE: return read_value(ev, l);
    case FIELD_TIME: return read_time(ev, &l->event.time_ns);
    default: return json_skip(j, &l->raw[field]);
    }
}

static bool read_line(struct events *ev, struct line *l) {
    struct json *j = &ev->json;
    line_start(l);
    if (!json_take(j, '{'))
        return json_fail(j, "a line must be a JSON object: {\"process\":0,\"type\":\"invoke\",...}");
    if (json_take(j, '}')) return true;
    do {
        struct bytes name;
        if (!json_string_token(j, &name)) return false;
        if (!json_take(j, ':')) return json_expected(j, "':'");
        enum field field = line_field_of(ev, name);
        uint32_t already = l->seen;
        if (read_field(ev, l, field)) continue;
        if (!j->ran_out && field < FIELD_COUNT && field != FIELD_TYPE && !(already >> field & 1)) {
            struct error why = j->why;
            json_fail(j, "\"%s\": %s", (const char *)line_field_names[field].data, why.text);
        }
        return false;
    } while (json_has_next(j, '}'));
    return json_take(j, '}') ? true : json_expected(j, "',' or '}'");
}

static bool import_line(struct events *ev, struct line *l, uint32_t pool_count) {
    if (line_has(l, FIELD_EXACT_JSON) && bytes_equal(l->raw[FIELD_EXACT_JSON], bytes_str("true"))) {
        ev->h->pool_count = pool_count;
        if (!line_value(ev, l, FIELD_VALUE, &l->event.value)) return false;
    }
    return line_import_json(ev, l, pool_count);
}

/* Returns the end of the last line that the fast path may read, which needs some readable bytes after the newline. The
 * result is cached, so that a long, incomplete line is searched only once. */
static const uint8_t *fast_path_end(struct text *t) {
    const size_t beyond = JSONL_READ_AHEAD_BYTES;
    size_t size = (size_t)(t->end - t->at), look = size + t->slack;
    if (!t->lines_end && look > beyond) {
        const uint8_t *newline = memrchr(t->at, '\n', look - beyond < size ? look - beyond : size);
        t->lines_end = newline ? newline + 1 : t->at;
    }
    return t->lines_end > t->at ? t->lines_end : t->at;
}

/* Imports lines until the fast path declines one. Returns false if a line is invalid. */
static bool import_by_fast_path(struct fast_path *fast, struct events *ev, struct text *t) {
    const uint8_t *end = fast_path_end(t);
    struct line l;
    ev->json.ran_out = false;
    while (t->at < end) {
        uint32_t pool_count = ev->h->pool_count;
        ev->line++;
        const uint8_t *next = jsonl_fast_path_read(fast, ev, t->at, &l);
        if (!next || line_has(&l, FIELD_EXACT_JSON)) {
            ev->h->pool_count = pool_count;
            ev->line--;
            return true;
        }
        if (!line_import_json(ev, &l, pool_count)) return false;
        t->at = next;
    }
    return true;
}

static int line_error(const struct events *ev, const struct text *t, uint64_t line, struct error *e) {
    return text_error(t, line, ev->json.why.text, e);
}

static bool import_rewritten(void *events) {
    struct events *ev = events;
    uint32_t pool_count = ev->h->pool_count;
    struct line l;
    return read_line(ev, &l) && import_line(ev, &l, pool_count);
}

/* Imports one object, which may span lines. Returns 1, 0 if the file ends inside it, or -1. */
static int import_object(struct events *ev, struct text *t, struct error *e) {
    struct json *j = &ev->json;
    uint32_t pool_count = ev->h->pool_count;
    bool rewrites = ev->rewrites;
    struct bytes raw = {};
    struct line l;
    for (;;) {
        json_start(j, bytes_of(t->at, (size_t)(t->end - t->at)));
        if (rewrites ? json_skip(j, &raw) : read_line(ev, &l)) break;
        ev->h->pool_count = pool_count;
        if (!j->ran_out) return line_error(ev, t, ev->line + text_newlines(t->at, j->at), e);
        int more = text_more(t, e);
        if (more <= 0) return more;
    }
    const uint8_t *past = j->at;
    if (!(rewrites ? rewriter_take(ev->rewriter, ev, raw) : import_line(ev, &l, pool_count)))
        return line_error(ev, t, ev->line, e);
    ev->line += text_newlines(t->at, past);
    t->at = past;
    return 1;
}

/* Imports up to the start of the next line. Handles objects that span or share lines, the brackets of an enclosing
 * array, and comments. Returns 1, 0 at the end of the file, or -1. */
enum array { ARRAY_NONE, ARRAY_OPEN, ARRAY_CLOSED };
static int import_strictly(struct events *ev, enum array *array, struct text *t, bool *is_cut_short, struct error *e) {
    bool after_object = false;
    int rc = t->at < t->end ? 1 : text_more(t, e);
    if (rc <= 0) return rc;
    ev->line++;
    for (;;) {
        while (t->at < t->end && (*t->at == ' ' || *t->at == '\t' || *t->at == '\r' || *t->at == ',')) t->at++;
        if (t->at == t->end) {
            rc = text_more(t, e);
            if (rc <= 0) return rc;
        } else if (*t->at == '\n') {
            t->at++;
            return 1;
        } else if (text_begins_comment(t->at, t->end)) {
            struct bytes comment;
            bool ended;
            return text_line(t, &comment, &ended, e);
        } else if (*t->at == '[' && (*array == ARRAY_CLOSED ||
                                     (*array == ARRAY_NONE && (ev->times == TIMES_UNDECIDED || t->lines_before)))) {
            t->at++;
            *array = ARRAY_OPEN;
        } else if (*t->at == ']' && *array == ARRAY_OPEN) {
            t->at++;
            *array = ARRAY_CLOSED;
        } else if (after_object && *t->at != '{') {
            json_start(&ev->json, bytes_of(t->at, 1));
            json_expected(&ev->json, "the end");
            return line_error(ev, t, ev->line, e);
        } else {
            rc = import_object(ev, t, e);
            if (rc == 0) *is_cut_short = true;
            if (rc <= 0) return rc;
            after_object = true;
        }
    }
}

static int import_lines(struct events *ev, struct text *t, struct import_result *result, struct error *e) {
    int rc = 1;
    struct fast_path fast_path;
    enum array array = ARRAY_NONE;
    jsonl_fast_path_start(&fast_path);
    bool is_cut_short = false;
    ev->line = t->lines_before + t->title_lines;
    while (rc > 0) {
        bool first = ev->line == t->title_lines;
        if (!ev->rewrites && !import_by_fast_path(&fast_path, ev, t)) return line_error(ev, t, ev->line, e);
        if (first) text_reserve(t, ev->h);
        rc = import_strictly(ev, &array, t, &is_cut_short, e);
    }
    is_cut_short |= array == ARRAY_OPEN;
    text_note_ignored(t, is_cut_short, ev->h);
    rewriter_end_list(ev->rewriter);
    result->cut_short |= is_cut_short;
    result->lines = ev->line;
    return rc;
}

#define INDEX_LOOK_BYTES ((size_t)65536)

int jsonl_read(struct text *t, const struct import_options *o, struct history *h, struct import_result *result,
               struct error *e) {
    struct events *ev = xmalloc(sizeof *ev);
    size_t size = (size_t)(t->end - t->at), look = size < INDEX_LOOK_BYTES ? size : INDEX_LOOK_BYTES;
    events_start(ev, h, o, EVENTS_TIMES);
    ev->rewriter = rewriter_new(ev, o, import_rewritten, ev);
    ev->index_ahead = memmem(t->at, look, "\"index\":", 8) || memmem(t->at, look, "\":index\":", 9);
    int rc;
    do rc = import_lines(ev, t, result, e);
    while (rc == 0 && (rc = text_next_file(t, result->lines, e)) > 0);
    if (rc == 0) rc = rewriter_finish(ev->rewriter, ev, t, e);
    if (ev->clock == EVENTS_TIMES) result->order_lost = ev->order_lost;
    if (rc == 0) rc = records_import(ev, t, e);
    if (rc == 0 && !events_finish(ev, false)) rc = error_set(e, "%s: %s", t->name, ev->json.why.text);
    if (rc == 0) events_number_processes(ev);
    events_free(ev);
    free(ev);
    return rc;
}
