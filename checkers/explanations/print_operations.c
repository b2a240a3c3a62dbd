/* Operations as text: short phrases for messages, aligned tables, and timelines such as this one:
 *
 *     client 2  [write 5]
 *     client 7            [read -> 4]
 *     client 9     [write 6~~~~~~~~~~~~>
 *
 * The columns of a timeline show the order of events, not durations; an operation without an end may take effect
 * at any time. */
#include "base/cluster/node_names.h"
#include "checkers/explanations/explanations.h"
#include "history/formats/origin.h"

struct phrase show(const char *format, ...) {
    struct phrase p;
    va_list args;
    va_start(args, format);
    vsnprintf(p.text, sizeof p.text, format, args);
    va_end(args);
    return p;
}

struct phrase show_buffer(struct buffer *text) {
    struct phrase p = show("%s", buffer_text(text));
    buffer_free(text);
    return p;
}

#define TEXT_PRINT_MAX 200u    /* bytes of a string; longer ones are cut */
#define ALIGNED_BYTES_MAX 100u /* a longer cell widens only its own row */
#define VALUE_PRINT_MAX 2000u  /* bytes of a value with all that is in it, about */

/* As a JSON string; not cut within a character or an escape sequence. */
static void print_string(const struct history *h, uint32_t id, struct buffer *out) {
    size_t begin = out->size, size = begin + TEXT_PRINT_MAX;
    history_value_print(h, string_of(id), out);
    if (out->size <= size + 1) return;
    while ((out->data[size] & 0xc0) == 0x80) size--;
    for (size_t at = begin; at < size; at++) {
        if (out->data[at] != '\\') continue;
        size_t end = at + (out->data[at + 1] == 'u' ? 6 : 2);
        if (end > size) size = at;
        at = end - 1;
    }
    out->size = size;
    buffer_printf(out, "...\" (%zu bytes)", history_text_bytes(h, id).size);
}

/* Shows a text as it is if it fits on a line, and otherwise as a JSON string. */
static struct phrase show_line(const struct history *h, uint32_t id, bool spaces) {
    struct bytes text = history_text_bytes(h, id);
    bool plain = text.size > 0 && text.size <= TEXT_PRINT_MAX;
    for (size_t i = 0; i < text.size; i++)
        plain &= text.data[i] >= (spaces ? ' ' : '!') && text.data[i] != 0x7f && text.data[i] != '"';
    return plain ? show("%s", history_text(h, id)) : show_value(h, string_of(id));
}

struct phrase show_text(const struct history *h, uint32_t id) {
    return show_line(h, id, true);
}

struct phrase show_function(const struct history *h, uint32_t op) {
    uint16_t f = h->f[op];
    return f < OP_CUSTOM ? show("%s", history_function_name(h, f)) : show_text(h, h->custom[f - OP_CUSTOM]);
}

struct phrase show_key(const struct history *h, uint32_t key) {
    return key == NO_STRING ? show("operations without a key") : show("key %s", show_line(h, key, false).text);
}

struct phrase show_duration(uint64_t ns) {
    static const struct {
        uint64_t ns;
        const char *unit;
    } units[] = {{NS_PER_S, "s"}, {NS_PER_MS, "ms"}, {NS_PER_US, "us"}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (ns < units[i].ns) continue;
        uint64_t whole = ns / units[i].ns, tenth = ns % units[i].ns * 10 / units[i].ns;
        if (whole < 100 && tenth) return show("%" PRIu64 ".%" PRIu64 " %s", whole, tenth, units[i].unit);
        return show("%" PRIu64 " %s", whole, units[i].unit);
    }
    return show("%" PRIu64 " ns", ns);
}

struct phrase show_span(const struct history *h, uint64_t ns) {
    if (h->untimed) return show("some time");
    return ns ? show_duration(ns) : show("just"); /* "0 ns before" would suggest that two operations overlap */
}

struct phrase show_gap(const struct history *h, uint32_t earlier, uint32_t later) {
    return show_span(h, h->invoke_ns[later] - h->complete_ns[earlier]);
}

/* What would go far beyond the end is left out. */
static void print_up_to(const struct history *h, struct value v, size_t end, struct buffer *out) {
    if (v.kind == VALUE_STRING) {
        print_string(h, v.string, out);
    } else if (v.kind == VALUE_JSON) {
        text_excerpt(history_text_bytes(h, v.string), VALUE_PRINT_MAX, out);
    } else if (v.kind != VALUE_LIST) {
        history_value_print(h, v, out);
    } else {
        buffer_printf(out, "[");
        for (uint32_t i = 0; i < v.size; i++) {
            if (i) buffer_printf(out, ",");
            bool full = out->size > end;
            if (full || (v.size > LIST_PRINT_MAX && i == LIST_PRINT_MAX / 2)) {
                buffer_printf(out, full ? "..." : "...,");
                i = full ? v.size - 1 : v.size - LIST_PRINT_MAX / 2;
            }
            if (!full) print_up_to(h, h->pool[v.first + i], end, out);
        }
        buffer_printf(out, "]");
    }
}

void print_value(const struct history *h, struct value v, struct buffer *out) {
    print_up_to(h, v, out->size + VALUE_PRINT_MAX, out);
}

struct phrase show_value(const struct history *h, struct value v) {
    struct buffer text = {};
    print_value(h, v, &text);
    return show_buffer(&text);
}

/* Of other functions the result is the argument again, or nothing. */
static bool shows_result(const struct history *h, uint32_t op) {
    if (h->f[op] == OP_READ || !operation_answers(h->f[op])) return h->f[op] == OP_READ;
    return h->result[op].kind != VALUE_NIL && !history_value_equal(h, h->result[op], h->argument[op]);
}

void print_op(const struct history *h, uint32_t op, struct buffer *out) {
    struct value argument = h->argument[op];
    buffer_printf(out, "%s", show_function(h, op).text);
    if (h->f[op] == OP_CAS && is_pair(argument)) {
        buffer_printf(out, " %s to %s", show_value(h, h->pool[argument.first]).text,
                      show_value(h, h->pool[argument.first + 1]).text);
    } else if (argument.kind != VALUE_NIL || h->f[op] == OP_WRITE) {
        buffer_printf(out, " %s", show_value(h, argument).text);
    }
    if (h->status[op] == OP_OK && shows_result(h, op)) buffer_printf(out, " -> %s", show_value(h, h->result[op]).text);
    if (h->status[op] == OP_FAIL) buffer_printf(out, " failed");
}

enum { COLUMN_TOOK = 1, COLUMN_NODE = 3, COLUMNS = 9 };
static const char *const headings[COLUMNS] = {"time s", "took",     "client", "node",  "f",
                                              "key",    "argument", "result", "status"};

/* Appends the cells of an operation's row, each followed by a NUL. */
static void print_cells(const struct history *h, uint32_t op, struct buffer *out) {
    uint64_t at = h->invoke_ns[op];
    uint8_t status = h->status[op], node = history_asked_node(h, op);
    bool has_argument = h->argument[op].kind != VALUE_NIL || h->f[op] == OP_WRITE;
    bool has_result = h->result[op].kind != VALUE_NIL || is_ok_read(h, op);
    const char *outcome = status == OP_INFO ? "unknown outcome" : history_status_names[status];
    buffer_printf(out, "%" PRIu64 ".%06" PRIu64 "%c", at / NS_PER_S, at % NS_PER_S / NS_PER_US, 0);
    buffer_printf(out, "%s%c", status == OP_PENDING ? "" : show_duration(h->complete_ns[op] - at).text, 0);
    buffer_printf(out, "%s%c", client_of_op(h, op).text, 0);
    buffer_printf(out, "%s%c", node == NODE_NONE ? "" : show("%s", node_name(node).text).text, 0);
    buffer_printf(out, "%s%c", show_function(h, op).text, 0);
    buffer_printf(out, "%s%c", h->key[op] == NO_STRING ? "" : show_text(h, h->key[op]).text, 0);
    buffer_printf(out, "%s%c", has_argument ? show_value(h, h->argument[op]).text : "", 0);
    buffer_printf(out, "%s%c", has_result ? show_value(h, h->result[op]).text : "", 0);
    uint8_t recorded = h->origin ? h->origin->ops[op].status : status;
    buffer_printf(out, "%s%s%s%s%c", outcome,
                  recorded == status ? "" : show(" (inferred; the file says %s)", history_status_names[recorded]).text,
                  h->error[op] == NO_STRING ? "" : show(" (%s)", show_text(h, h->error[op]).text).text,
                  h->extra[op] ? " (extra)" : "", 0);
}

void check_print_ops(const struct history *h, const uint32_t *ops, uint32_t count, struct buffer *out) {
    int widths[COLUMNS] = {};
    struct buffer cells = {};
    for (size_t column = 0; column < COLUMNS; column++) buffer_printf(&cells, "%s%c", headings[column], 0);
    for (uint32_t i = 0; i < count; i++) print_cells(h, ops[i], &cells);
    const char *text = buffer_text(&cells), *end = text + cells.size;
    size_t column = 0;
    for (const char *cell = text; cell < end; cell += strlen(cell) + 1, column = (column + 1) % COLUMNS)
        if (strlen(cell) <= ALIGNED_BYTES_MAX && (int)strlen(cell) > widths[column]) widths[column] = (int)strlen(cell);
    for (const char *cell = text; cell < end; cell += strlen(cell) + 1, column = (column + 1) % COLUMNS) {
        if (column == COLUMNS - 1)
            buffer_printf(out, "%s\n", cell);
        else if (!h->untimed || column > COLUMN_TOOK)
            buffer_printf(out, column <= COLUMN_NODE ? "%*s  " : "%-*s  ", widths[column], cell);
    }
    buffer_free(&cells);
}

#define LANES_OPS_MAX 24u
#define LANES_WIDTH_MAX 130u

struct bar {
    uint32_t begin, end, lane; /* columns; end is NONE for an operation without an end */
    struct buffer label;
};
struct lane {
    uint32_t process, end; /* the first column that is free */
};

static uint32_t at_least(uint32_t a, uint32_t b) {
    return a > b ? a : b;
}

/* Gives each event a column, in order; a bar is as long as its label at least. Returns the width of the drawing. */
static uint32_t lay_out(struct bar *bars, uint32_t count, const uint32_t *invoked, const uint32_t *returned) {
    uint32_t column = 0, width = 0;
    for (uint32_t position = 0; position < 2 * count; position++) {
        for (uint32_t i = 0; i < count; i++) {
            uint32_t label = (uint32_t)bars[i].label.size;
            if (invoked[i] == position) {
                bars[i].begin = column++;
                bars[i].end = NONE;
                width = at_least(width, bars[i].begin + label + 4);
            } else if (returned[i] == position) {
                bars[i].end = at_least(column, bars[i].begin + label + 1);
                column = bars[i].end + 1;
                width = at_least(width, column);
            }
        }
    }
    return width;
}

/* One lane per process, and one more where bars of a process would overlap. Returns the number of lanes. */
static uint32_t assign_lanes(const struct history *h, const uint32_t *ops, struct bar *bars, uint32_t count,
                             uint32_t width, struct lane *lanes) {
    uint32_t lanes_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t process = h->process[ops[i]], lane = 0;
        while (lane < lanes_count && (lanes[lane].process != process || lanes[lane].end > bars[i].begin)) lane++;
        if (lane == lanes_count) lanes[lanes_count++].process = process;
        lanes[lane].end = bars[i].end == NONE ? width : bars[i].end + 1;
        bars[i].lane = lane;
    }
    return lanes_count;
}

static void draw_bar(const struct bar *bar, uint32_t width, char *row) {
    uint32_t end = bar->end == NONE ? width - 1 : bar->end;
    memset(row + bar->begin, bar->end == NONE ? '~' : '-', end - bar->begin);
    row[bar->begin] = '[';
    row[end] = bar->end == NONE ? '>' : ']';
    memcpy(row + bar->begin + 1, bar->label.data, bar->label.size);
}

void print_lanes(const struct history *h, const uint32_t *ops, uint32_t count, struct buffer *out) {
    if (count == 0 || count > LANES_OPS_MAX) return;
    struct bar bars[LANES_OPS_MAX] = {};
    struct lane lanes[LANES_OPS_MAX];
    uint32_t invoked[LANES_OPS_MAX], returned[LANES_OPS_MAX];
    order_events(h, ops, count, invoked, returned);
    for (uint32_t i = 0; i < count; i++) print_op(h, ops[i], &bars[i].label);
    uint32_t width = lay_out(bars, count, invoked, returned);
    if (width <= LANES_WIDTH_MAX) {
        uint32_t lanes_count = assign_lanes(h, ops, bars, count, width, lanes);
        uint32_t name_width = 6;
        for (uint32_t i = 0; i < count; i++)
            name_width = at_least(name_width, (uint32_t)strlen(client_of_op(h, ops[i]).text));
        for (uint32_t lane = 0; lane < lanes_count; lane++) {
            char row[LANES_WIDTH_MAX];
            memset(row, ' ', width);
            for (uint32_t i = 0; i < count; i++)
                if (bars[i].lane == lane) draw_bar(&bars[i], width, row);
            uint32_t used = width;
            while (row[used - 1] == ' ') used--;
            buffer_printf(out, "client %-*s %.*s\n", (int)name_width, client_name(h, lanes[lane].process).text,
                          (int)used, row);
        }
    }
    for (uint32_t i = 0; i < count; i++) buffer_free(&bars[i].label);
}
