/* What an event of Jepsen's or Elle's means beyond line.c: how it names its process, operation and key, and what its
 * nemesis did. The order of the events is Jepsen's truth, so it counts, and times give way where they do not rise. */
#include <stdio.h>
#include <stdlib.h>

#include "history/edn_internal.h"

static bool is_number(struct bytes raw) {
    return raw.data && (*raw.data == '-' || (*raw.data >= '0' && *raw.data <= '9'));
}

static bool read_type(struct events *ev, struct line *l) {
    struct bytes name;
    if (!line_has(l, FIELD_TYPE))
        return json_fail(&ev->json, ":type is missing; in the folder of a Jepsen test, the events are in history.edn");
    if (!line_name(ev, l, FIELD_TYPE, &name)) return false;
    return events_type(name, &l->event.type) || json_fail(&ev->json, ":type must be :invoke, :ok, :fail or :info");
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
    return json_fail(&ev->json, ":f is missing");
}

static bool read_key(struct events *ev, struct line *l) {
    struct value key;
    if (!line_value(ev, l, FIELD_KEY, &key)) return false;
    if (key.kind == VALUE_NIL) return true;
    if (key.kind == VALUE_LIST) return json_fail(&ev->json, ":key must be a name, a string or an integer");
    if (key.kind == VALUE_STRING) {
        l->event.key = history_text_bytes(ev->h, key.string);
    } else {
        int size = snprintf(l->key_digits, sizeof l->key_digits, "%lld", (long long)key.integer);
        l->event.key = bytes_of(l->key_digits, (size_t)size);
    }
    return events_key_kind(ev, l->event.key, key.kind == VALUE_INT);
}

static void note(struct events *ev, const struct line *l) {
    struct buffer text = {0};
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
    uint32_t number = ev->nameless;
    bool numbered = is_number(l->raw[FIELD_PROCESS]), info = l->event.type == EVENT_INFO;
    if (numbered && !info) return false;
    if (!line_name(ev, l, FIELD_PROCESS, &process) || !line_name(ev, l, FIELD_F, &f)) return false; /* refused soon */
    if (process.data && bytes_equal(process, bytes_str("nemesis"))) return true;
    if (!info || (process.data && !events_named_process(ev, process, &number))) return false;
    if (events_began(ev)) return !events_is_open(ev, number);
    return !numbered && f.data && !bytes_equal(f, bytes_str("txn"));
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

int edn_read(struct text *t, struct history *h, struct import_result *result, struct error *e) {
    struct edn_importer *in = xcalloc(1, sizeof *in);
    bool store = result->format == FORMAT_PORCUPINE_KV;
    in->format = result->format;
    events_start(&in->events, h, EVENTS_ORDER);
    in->events.kinds = &in->kinds;
    int rc = (store || in->format == FORMAT_EDN ? edn_read_events : edn_read_lines)(in, t, result, e);
    if (in->events.clock == EVENTS_TIMES) result->order_lost = in->events.order_lost;
    if (rc == 0 && !events_finish(&in->events, in->keyed))
        rc = error_set(e, "%s: %s", t->name, in->events.json.why.text);
    events_free(&in->events);
    free(in->kinds.of);
    free(in);
    return rc || !store ? rc : split_appended_strings(h, t->name, e);
}
