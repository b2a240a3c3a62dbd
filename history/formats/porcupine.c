/* Logs with a line an event: Jepsen's history.txt,
 *     3 :invoke :write 4
 * with tabs between, which knossos' older files put in brackets; the same among lines that say other things, as in the
 * logs of Jepsen's etcd test that porcupine is tested with,
 *     INFO  jepsen.util - 3 :invoke :write 4
 * and porcupine's logs of a key-value store, which are EDN maps but hold strings that grow. */
#include <ctype.h>

#include "history/formats/adapt.h"
#include "history/formats/import_internal.h"

static void skip_blanks(struct json *j) {
    while (j->at < j->end && (*j->at == ' ' || *j->at == '\t' || *j->at == '\r')) j->at++;
}

/* Points the scanner at what the line of a log says behind "jepsen.util - " or "jepsen.print: "; false if that is no
 * event. */
static bool find_logged(struct events *ev, struct bytes line) {
    struct json *j = &ev->json;
    static const char *const loggers[] = {"jepsen.util", "jepsen.print"};
    const uint8_t *first = nullptr;
    json_start(j, line);
    for (size_t i = 0; i < sizeof loggers / sizeof *loggers; i++) {
        const uint8_t *at =
            memmem(line.data, first ? (size_t)(first - line.data) : line.size, loggers[i], strlen(loggers[i]));
        if (at) first = at, j->at = at + strlen(loggers[i]);
    }
    if (!first) return false;
    if (j->at < j->end && *j->at == ':') j->at++;
    skip_blanks(j);
    if (j->at < j->end && *j->at == '-') j->at++;
    skip_blanks(j);
    const uint8_t *close = j->at < j->end && *j->at == '[' ? memchr(j->at, ']', (size_t)(j->end - j->at)) : nullptr;
    if (close && text_is_event(bytes_of(close + 1, (size_t)(j->end - close) - 1))) {
        history_caveat(ev->h, "the text in brackets before each client was ignored");
        j->at = close + 1;
        return true;
    }
    return j->at < j->end &&
           (text_is_event(bytes_of(j->at, (size_t)(j->end - j->at))) || (*j->at >= '0' && *j->at <= '9'));
}

static void leave_brackets(struct json *j) {
    if (*j->at != '[') return;
    const uint8_t *end = j->end;
    while (end > j->at && end[-1] <= ' ') end--;
    if (end[-1] != ']') return;
    j->end = end - 1;
    j->at++;
}

enum lines { LINES_UNDECIDED, LINES_LOG, LINES_EVENTS, LINES_IN_ERROR };

/* Points the scanner at the event, if the line has one. In a history.txt, every line is an event, or continues the
 * error of the last one. If the first line is no event but names Jepsen, the file is a log. */
static bool find_line(struct events *ev, struct bytes line, enum lines *lines) {
    struct json *j = &ev->json;
    if (*lines == LINES_LOG) return find_logged(ev, line);
    json_start(j, line);
    skip_blanks(j);
    if (j->at == j->end || *j->at == '#' || text_begins_comment(j->at, j->end)) return false;
    const uint8_t *at = j->at;
    while (at < j->end && *at >= '0' && *at <= '9') at++;
    if (at > j->at && j->end - at >= 2 && at[0] == '\t' && at[1] == ':') return true; /* nearly always */
    if (text_is_event(line)) {
        leave_brackets(j);
        return true;
    }
    if (*lines != LINES_UNDECIDED || !memmem(line.data, line.size, "jepsen", 6)) return *lines != LINES_IN_ERROR;
    *lines = LINES_LOG;
    return find_logged(ev, line);
}

/* 3 :invoke :write 4; behind the value there may be an error: in a text as it was printed, in a log as a form, and
 * there also in place of the value. */
static bool take_line(struct edn_importer *in, bool is_text) {
    static const enum field order[] = {FIELD_PROCESS, FIELD_TYPE, FIELD_F, FIELD_VALUE, FIELD_ERROR};
    struct json *j = &in->events.json;
    struct bytes raw;
    memset(&in->line, 0, sizeof in->line);
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        skip_blanks(j);
        if (j->at == j->end) return order[i] >= FIELD_VALUE ? true : json_expected(j, "the rest of an event");
        if (is_text && order[i] == FIELD_ERROR) {
            if (*j->at != '"') line_put(&in->line, FIELD_ERROR, bytes_of(j->at, (size_t)(j->end - j->at)));
            return true;
        }
        if (!edn_skip(j, &raw)) return false;
        line_put(&in->line, order[i], raw);
    }
    skip_blanks(j);
    return j->at == j->end ? true : json_expected(j, "the end of the line");
}

static bool understand_line(struct edn_importer *in, bool is_text) {
    struct line *l = &in->line;
    if (!is_text && line_has(l, FIELD_VALUE) && *l->raw[FIELD_VALUE].data == ':' &&
        *l->raw[FIELD_PROCESS].data != ':') {
        line_put(l, FIELD_ERROR, l->raw[FIELD_VALUE]);
        l->seen &= ~(1u << FIELD_VALUE);
    }
    return edn_understand(in);
}

static bool continues_digits(struct value v, struct bytes digits) {
    char text[24];
    size_t size = v.kind == VALUE_INT ? (size_t)snprintf(text, sizeof text, "%lld", (long long)v.integer) : 0;
    return size > digits.size && memcmp(text, digits.data, digits.size) == 0;
}

/* Whether a read of a register returned a number with which no longer number in the history begins. If that number was
 * cut short, nobody had written the whole one. */
static bool is_whole_read(const struct edn_importer *in, struct bytes value) {
    const struct history *h = in->events.h;
    bool whole = events_is_integer(value) && bytes_equal(in->line.raw[FIELD_F], bytes_str(":read"));
    for (uint32_t op = 0; whole && op < h->count; op++)
        whole =
            h->f[op] <= OP_CAS && !continues_digits(h->argument[op], value) && !continues_digits(h->result[op], value);
    for (uint32_t i = 0; whole && i < h->pool_count; i++) whole = !continues_digits(h->pool[i], value);
    return whole;
}

/* Whether the line that take_line has read ends with a value that cannot be the beginning of another. */
static bool ends_with_whole_value(const struct edn_importer *in) {
    struct bytes value = in->line.raw[FIELD_VALUE];
    if (!line_has(&in->line, FIELD_VALUE) || value.data + value.size != in->events.json.end) return false;
    return is_whole_read(in, value) || bytes_equal(value, bytes_str("nil")) || memchr("[({\"", value.data[0], 4) ||
           bytes_equal(bytes_of(value.data, value.size > 1 ? 2 : 1), bytes_str("#{"));
}

static bool begins_test(struct bytes line) {
    return memmem(line.data, line.size, "jepsen.core", 11) && memmem(line.data, line.size, "Running test", 12);
}

int edn_read_lines(struct edn_importer *in, struct text *t, struct import_result *result, struct error *e) {
    struct json *j = &in->events.json;
    struct bytes line;
    bool ended = false, is_text = in->format == FORMAT_JEPSEN_TXT;
    enum lines lines = is_text ? LINES_UNDECIDED : LINES_LOG;
    unsigned long long skipped = 0;  /* the first line of a log that resembles an event, but was not read */
    unsigned long long next_run = 0; /* the line in which a second test began */
    int rc;
    in->events.line = t->title_lines;
    while ((rc = text_line(t, &line, &ended, e)) > 0) {
        in->events.line++;
        if (!ended && in->events.line == 1 && memchr(line.data, '\r', line.size))
            return error_set(e, "%s: lines must end with newlines, not only with carriage returns", t->name);
        if (!ended && lines == LINES_IN_ERROR && isdigit(line.data[0])) lines = LINES_EVENTS; /* a cut event */
        if (!find_line(&in->events, line, &lines)) {
            if (lines == LINES_LOG && !skipped && memmem(line.data, line.size, "\t:invoke\t", 9))
                skipped = in->events.line;
            if (lines == LINES_LOG && in->events.h->count && !next_run && begins_test(line)) next_run = in->events.line;
            continue;
        }
        if (next_run)
            return error_set(e, "%s:%llu: another test begins here; split the log, and check each run by itself",
                             t->name, next_run);
        bool taken = take_line(in, is_text);
        if (!ended && !(taken && ends_with_whole_value(in))) { /* ":write 1" may be the beginning of ":write 12" */
            result->cut_short = true;
            history_caveat(in->events.h,
                           "the last line is incomplete and was ignored; if it is complete, end it with a newline");
            break;
        }
        if (!ended) history_caveat(in->events.h, "the last line has no newline, but was taken to be complete");
        bool has_error = taken && (j->at < j->end || j->end[-1] == '\t'); /* Jepsen prints it with its newlines */
        if (lines != LINES_LOG) lines = has_error ? LINES_IN_ERROR : LINES_EVENTS;
        if (taken && understand_line(in, is_text)) continue;
        bool resembles_event = memmem(line.data, line.size, "\t:", 2) || memmem(line.data, line.size, " :", 2);
        return error_set(e, "%s:%llu: %s", t->name, (unsigned long long)in->events.line,
                         resembles_event ? j->why.text : "this line is not an event such as 0 :invoke :write 1");
    }
    if (skipped)
        history_caveat(in->events.h, "operations in an unknown layout were skipped, first in line %llu", skipped);
    text_note_ignored(t, false, in->events.h);
    result->lines = in->events.line;
    return rc < 0 ? -1 : 0;
}

/* What was put or appended, by key. A string that was read is such pieces in a row. They are told apart if none of a
 * key's pieces is the beginning of another (a prefix code): then it can be taken apart in one way at most. */
struct piece {
    uint32_t key, string;
};

struct pieces {
    const struct history *h;
    struct piece *all; /* by key, then bytewise, each once */
    size_t count;
};

static int compare_pieces(const void *a, const void *b, void *history) {
    const struct piece *x = a, *y = b;
    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    return text_order(history_text_bytes(history, x->string), history_text_bytes(history, y->string));
}

static bool is_text(const struct history *h, struct value v) {
    return v.kind == VALUE_STRING && history_text_bytes(h, v.string).size > 0;
}

static void collect_pieces(struct pieces *p, struct history *h) {
    size_t kept = 0;
    p->h = h;
    p->all = xmalloc(h->count * sizeof *p->all);
    for (uint32_t op = 0; op < h->count; op++)
        if ((h->f[op] == OP_WRITE || h->f[op] == OP_APPEND) && is_text(h, h->argument[op]))
            p->all[p->count++] = (struct piece){h->key[op], h->argument[op].string};
    if (p->count) qsort_r(p->all, p->count, sizeof *p->all, compare_pieces, h);
    for (size_t i = 0; i < p->count; i++)
        if (kept == 0 || p->all[i].key != p->all[kept - 1].key || p->all[i].string != p->all[kept - 1].string)
            p->all[kept++] = p->all[i];
    p->count = kept;
}

static int refuse_prefixes(const struct pieces *p, const char *name, struct error *e) {
    for (size_t i = 1; i < p->count; i++) {
        struct bytes a = history_text_bytes(p->h, p->all[i - 1].string);
        struct bytes b = history_text_bytes(p->h, p->all[i].string);
        if (p->all[i].key != p->all[i - 1].key || !text_begins_with(b, a)) continue;
        return error_set(e,
                         "%s: \"%.40s\" and \"%.40s\" are written to key \"%.40s\"; because one is a prefix of the "
                         "other, harrow cannot tell which of them a read returned",
                         name, (const char *)a.data, (const char *)b.data, history_text(p->h, p->all[i].key));
    }
    return 0;
}

static bool is_not_greater(const struct pieces *p, struct piece piece, uint32_t key, struct bytes text) {
    return piece.key != key ? piece.key < key : text_order(history_text_bytes(p->h, piece.string), text) <= 0;
}

/* Returns the key's piece that the text begins with, or NULL. It is the greatest that is not greater than the text. */
static const struct piece *first_piece(const struct pieces *p, uint32_t key, struct bytes text) {
    BISECT(size_t, at, 0, p->count, is_not_greater(p, p->all[at], key, text));
    if (at == 0 || p->all[at - 1].key != key) return nullptr;
    return text_begins_with(text, history_text_bytes(p->h, p->all[at - 1].string)) ? &p->all[at - 1] : nullptr;
}

/* The pieces of a string in a row; what is no piece stays one element, which nobody wrote. "" is nothing, as is a key
 * that is missing. */
static struct value taken_apart(const struct pieces *p, struct history *h, uint32_t key, struct value v,
                                struct buffer *row) {
    if (v.kind != VALUE_STRING) return v;
    struct bytes text = history_text_bytes(h, v.string);
    if (text.size == 0) return VALUE_OF_NIL;
    row->size = 0;
    while (text.size) {
        const struct piece *piece = first_piece(p, key, text);
        uint32_t string = piece ? piece->string : history_intern_bytes(h, text);
        struct value element = {.kind = VALUE_STRING, .string = string};
        size_t size = history_text_bytes(h, string).size;
        buffer_append(row, &element, sizeof element);
        text = bytes_of(text.data + size, text.size - size);
    }
    return history_list(h, (const struct value *)(const void *)row->data, (uint32_t)(row->size / sizeof(struct value)));
}

int split_appended_strings(struct history *h, const char *name, struct error *e) {
    struct pieces p = {};
    struct buffer row = {};
    bool grows = false;
    for (uint32_t op = 0; op < h->count; op++) grows |= h->f[op] == OP_APPEND;
    if (grows) collect_pieces(&p, h);
    int rc = refuse_prefixes(&p, name, e);
    for (uint32_t op = 0; rc == 0 && op < h->count; op++) {
        struct value *v = h->f[op] == OP_READ ? &h->result[op] : &h->argument[op];
        bool empty = v->kind == VALUE_STRING && history_text_bytes(h, v->string).size == 0;
        if (grows && h->f[op] == OP_APPEND && empty)
            rc = error_set(e, "%s: an append of \"\" has no effect; remove it", name);
        else if (grows && (h->f[op] == OP_READ || h->f[op] == OP_WRITE))
            *v = taken_apart(&p, h, h->key[op], *v, &row);
        else if (empty)
            *v = VALUE_OF_NIL;
        for (uint32_t i = 0; h->f[op] == OP_CAS && v->kind == VALUE_LIST && i < v->size; i++)
            if (history_value_is(h, h->pool[v->first + i], "")) h->pool[v->first + i] = VALUE_OF_NIL;
    }
    buffer_free(&row);
    free(p.all);
    return rc;
}
