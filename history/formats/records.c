/* Files with one record for each operation, which has both of its times:
 *     {"process":0,"type":"ok","f":"read","value":1,"start":50,"end":60}
 * The records may be in any order. They are collected, and then imported as invocations and completions. */

#include "history/formats/import_internal.h"

struct record {
    struct event event; /* its texts are interned */
    struct value result;
    struct decimal start, end;
    uint64_t line;
    uint32_t error, text;
    bool key_is_number, says_absent, has_end;
};

struct record_event {
    uint64_t time_ns, start_ns, end_ns;
    size_t index; /* twice that of the record, plus 1 for its completion */
};

static bool read_time(struct events *ev, const struct line *l, enum field field, struct decimal *out) {
    const char *name = (const char *)line_field_names[field].data;
    if (!line_at(ev, l, field)) return line_lacks(ev, field);
    struct bytes text = l->raw[field];
    const uint8_t *quote = memchr(text.data, '"', text.size), *last = text.data + text.size - 1;
    if (quote && quote < last) text = bytes_of(quote + 1, (size_t)(last - quote) - 1);
    *out = (struct decimal){};
    if (decimal_date(text, &out->digits) || (decimal_of(text, out) && !out->negative)) return true;
    return json_fail(&ev->json, "\"%s\" must be a time from 0 on: nanoseconds, seconds with a fraction, or a date",
                     name);
}

bool records_add(struct events *ev, const struct line *l) {
    struct record r = {.event = l->event, .line = ev->line, .text = ev->record, .key_is_number = l->key_is_number};
    if (!read_time(ev, l, FIELD_START, &r.start)) return false;
    r.end = r.start; /* an info may take effect at any later time */
    r.says_absent = ev->says_absent;
    r.has_end = line_has(l, FIELD_END);
    if (r.event.type != EVENT_INFO && !line_at(ev, l, FIELD_END)) {
        r.event.type = EVENT_INFO;
        r.says_absent = false;
        ev->unfinished++;
    }
    if (r.event.type != EVENT_INFO && !read_time(ev, l, FIELD_END, &r.end)) return false;
    if (!line_value(ev, l, FIELD_RESULT, &r.result) || !line_text(ev, l, FIELD_ERROR, &r.error)) return false;
    r.event.f = history_text_bytes(ev->h, events_intern(ev, r.event.f));
    if (r.event.key.data) r.event.key = history_text_bytes(ev->h, events_intern(ev, r.event.key));
    buffer_append(&ev->records, &r, sizeof r);
    return true;
}

/* At equal times, the operation that began first goes first, so a process ends one before it starts the next. */
static int compare_events(const void *a, const void *b) {
    const struct record_event *x = a, *y = b;
    if (x->time_ns != y->time_ns) return x->time_ns < y->time_ns ? -1 : 1;
    if (x->start_ns != y->start_ns) return x->start_ns < y->start_ns ? -1 : 1;
    if (x->end_ns != y->end_ns) return x->end_ns < y->end_ns ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

static bool import_event(struct events *ev, const struct record *r, const struct record_event *at) {
    struct event event = r->event;
    uint32_t op = 0;
    ev->line = r->line;
    ev->record = r->text;
    ev->says_absent = r->says_absent;
    event.time_ns = event.intended_ns = at->time_ns;
    if (at->end_ns == UINT64_MAX) return json_fail(&ev->json, "the time is too large");
    if (at->end_ns < at->start_ns)
        return json_fail(
            &ev->json,
            "\"end\" is earlier than \"start\"; if an end of 0 means that there was no answer, use --field end.info=0");
    if (at->index % 2 == 0) {
        if (event.key.data && !events_key_kind(ev, event.key, r->key_is_number)) return false;
        if (!events_invoke(ev, &event, &op)) return false;
        if (ev->h->f[op] == OP_READ) ev->h->argument[op] = VALUE_OF_NIL;
        return true;
    }
    if (!events_match(ev, &event, &op)) return false;
    struct value result = r->result.kind != VALUE_NIL ? r->result : events_result(ev, &event, op, ev->h->pool_count);
    events_complete(ev, &event, op, result, r->error);
    return true;
}

/* With a coarse clock, several operations of a process can begin and end at one time. */
static void note_ties(struct history *h) {
    struct map64 last = {}; /* by process: its last operation */
    bool tie = false, first;
    for (uint32_t op = 0; op < h->count && !tie; op++) {
        uint64_t *before = map64_put(&last, h->process[op], &first);
        tie = !first && h->invoke_ns[*before] == h->complete_ns[op];
        *before = op;
    }
    map64_free(&last);
    if (tie) history_caveat(h, "records of one client with equal times were taken in the order of the file");
}

/* If no record has an end, the file has another name for it. */
static bool require_ends(struct events *ev, const struct record *records, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (records[i].has_end) return true;
    return !ev->unfinished || line_lacks(ev, FIELD_END);
}

int records_import(struct events *ev, const struct text *t, struct error *e) {
    if (!ev->records.size) return 0;
    const struct record *records = (const void *)ev->records.data;
    size_t count = ev->records.size / sizeof *records;
    uint64_t whole, unit_ns = 1;
    ev->line = records[0].line;
    bool ok = !ev->h->count || json_fail(&ev->json, "this operation has a start, so all others need one, and no time");
    ok = ok && require_ends(ev, records, count);
    for (size_t i = 0; i < count; i++)
        if (!decimal_magnitude(&records[i].start, &whole) || !decimal_magnitude(&records[i].end, &whole))
            ev->h->file_unit_ns = unit_ns = events_unit_ns(&records[i].start);
    struct record_event *all = xmalloc(2 * count * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        uint64_t start_ns = decimal_times(&records[i].start, unit_ns), end_ns = decimal_times(&records[i].end, unit_ns);
        all[2 * i] = (struct record_event){start_ns, start_ns, end_ns, 2 * i};
        all[2 * i + 1] = (struct record_event){end_ns, start_ns, end_ns, 2 * i + 1};
    }
    qsort(all, 2 * count, sizeof *all, compare_events);
    ev->clock = EVENTS_TIMES;
    ev->h->untimed = false;
    ev->h->origin->whole_records = true;
    for (size_t i = 0; ok && i < 2 * count; i++) ok = import_event(ev, &records[all[i].index / 2], &all[i]);
    free(all);
    note_ties(ev->h);
    return ok ? 0 : text_error(t, ev->line, ev->json.why.text, e);
}
