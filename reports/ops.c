/* What went wrong, check by check: the reason, the explanation, the offending operations as a lane chart and as a
 * table. Also how one operation is written down wherever the page names it. */
#include "reports/internal.h"

const char *node_name(uint8_t node) {
    return node == NODE_NONE ? "\u2014" : text_printf("n%u", node + 1u);
}

struct value op_micros(const struct history *h, uint32_t op) {
    bool read = h->status[op] == OP_OK && h->result[op].kind == VALUE_LIST;
    struct value list = read ? h->result[op] : h->argument[op];
    return h->f[op] == OP_TXN && list.kind == VALUE_LIST ? list : VALUE_OF_NIL;
}

typedef void value_printer(const struct history *h, struct value v, struct buffer *out);

/* Reads of a growing list differ at their ends. Printing all of each would take quadratic time. */
static void value_print_briefly(const struct history *h, struct value v, struct buffer *out) {
    enum { HEAD = 2, TAIL = 6 };
    if (v.kind != VALUE_LIST || v.size <= 2 * (HEAD + TAIL)) {
        history_value_print(h, v, out);
        return;
    }
    for (uint32_t i = 0; i < v.size; i++) {
        if (i == HEAD) {
            buffer_printf(out, ",\u2026 %u more \u2026", v.size - HEAD - TAIL);
            i = v.size - TAIL;
        }
        buffer_printf(out, i ? "," : "[");
        value_print_briefly(h, h->pool[v.first + i], out);
    }
    buffer_printf(out, "]");
}

static void micro_print_with(value_printer *print, const struct history *h, struct value micro, struct buffer *out) {
    for (uint32_t i = 0; micro.kind == VALUE_LIST && i < micro.size; i++) {
        struct value v = h->pool[micro.first + i];
        if (i) buffer_printf(out, " ");
        if (v.kind == VALUE_STRING && i < 2) {
            struct bytes text = history_text_bytes(h, v.string);
            buffer_append(out, text.data, text.size);
        } else {
            print(h, v, out);
        }
    }
}

void micro_print(const struct history *h, struct value micro, struct buffer *out) {
    micro_print_with(history_value_print, h, micro, out);
}

static void op_print_with(value_printer *print, const struct history *h, uint32_t op, struct buffer *out) {
    struct value micros = op_micros(h, op), argument = h->argument[op], result = h->result[op];
    for (uint32_t i = 0; i < micros.size; i++) {
        if (i) buffer_printf(out, "; ");
        micro_print_with(print, h, h->pool[micros.first + i], out);
    }
    if (micros.size) return;
    buffer_printf(out, "%s", history_function_name(h, h->f[op]));
    if (h->key[op] != NO_STRING) {
        struct bytes key = history_text_bytes(h, h->key[op]);
        buffer_printf(out, " ");
        buffer_append(out, key.data, key.size);
    }
    if (argument.kind != VALUE_NIL) {
        buffer_printf(out, " ");
        print(h, argument, out);
    }
    bool read_nothing = h->status[op] == OP_OK && argument.kind == VALUE_NIL && h->f[op] != OP_DELETE;
    if (result.kind != VALUE_NIL || read_nothing) {
        buffer_printf(out, " \u2192 ");
        print(h, result, out);
    }
}

void op_print(const struct history *h, uint32_t op, struct buffer *out) {
    op_print_with(history_value_print, h, op, out);
}

void op_print_briefly(const struct history *h, uint32_t op, struct buffer *out) {
    op_print_with(value_print_briefly, h, op, out);
}

struct bytes op_text(const struct history *h, uint32_t op) {
    struct buffer text = {0};
    op_print(h, op, &text);
    return text_keep(&text);
}

static void op_row(struct buffer *out, const struct view *v, uint32_t op) {
    const struct history *h = v->h;
    const char *number = v->in ? text_printf("<a class=jump data-op=%u href=\"#time\">%u</a>", op, op)
                               : text_printf("%u", op); /* the page of a counterexample has no timeline */
    const char *status = history_status_names[h->status[op]], *completed = "", *took = "";
    if (h->complete_ns[op] != UINT64_MAX) {
        completed = text_printf("%.6f", seconds(h->complete_ns[op]));
        took = html_duration(h->complete_ns[op] - h->invoke_ns[op]);
    }
    buffer_printf(out,
                  "<tr data-op=%u><td class=r>%s</td><td class=r>%.6f</td><td class=r>%s</td><td class=r>%s</td>"
                  "<td class=t>%u</td><td class=t>%s</td><td class=t><span class=\"chip %s\">%s</span></td>"
                  "<td><code>%s</code>",
                  op, number, seconds(h->invoke_ns[op]), completed, took, h->process[op], node_name(h->node[op]),
                  status, status, html_clip(op_text(h, op), VALUE_BYTES_MAX));
    if (h->error[op] != NO_STRING) buffer_printf(out, " <span class=quiet>%s</span>", html_string(h, h->error[op]));
    buffer_printf(out, "%s</td></tr>\n", h->final_phase[op] ? " <span class=quiet>(final phase)</span>" : "");
}

static void op_table(struct buffer *out, const struct view *v, const uint32_t *ops, uint32_t count) {
    buffer_printf(out, "<div class=wide><table class=fit><thead><tr><th class=r>#</th><th class=r>invoked, s</th>"
                       "<th class=r>completed, s</th><th class=r>took</th><th class=t>process</th><th "
                       "class=t>node</th><th class=t>outcome</th>"
                       "<th>operation</th></tr></thead><tbody>\n");
    uint32_t shown = 0;
    for (uint32_t i = 0; i < count && shown < OP_ROWS_MAX; i++) {
        if (ops[i] >= v->h->count) continue;
        op_row(out, v, ops[i]);
        shown++;
    }
    buffer_printf(out, "</tbody></table></div>\n");
    if (count > shown) buffer_printf(out, "<p class=more>and %s more operations</p>\n", count_text(count - shown));
}

/* With a picture, the words are what a terminal shows: the same again. */
static void words_print(struct buffer *out, const struct check_result *c) {
    if (!text_or(c->explanation, NULL)) return;
    buffer_printf(out, "%s<pre class=why>%s</pre>\n%s", c->picture ? "<details><summary>Show as text</summary>" : "",
                  html(c->explanation), c->picture ? "</details>\n" : "");
}

void failure_print(struct buffer *out, const struct view *v, const struct check_result *c) {
    bool invalid = c->verdict == VERDICT_INVALID;
    buffer_printf(out, "<section class=%s><h2>%s: %s</h2>\n", invalid ? "bad-edge" : "unsure-edge",
                  invalid ? "What went wrong" : "What is undecided", html_value(text_or(c->name, "unnamed check")));
    if (!strstr(text_or(v->run->detail, ""), text_or(c->detail, ""))) /* else the banner has it already */
        buffer_printf(out, "<p class=lead>%s</p>\n", html(c->detail));
    if (!c->picture) words_print(out, c);
    buffer_printf(out, "<div class=picture>\n");
    if (c->ops_count) {
        buffer_printf(out, "<h3>Offending operations<small>one lane per process, from invocation to completion</small>"
                           "</h3>\n");
        lane_chart(out, v, c->ops, c->ops_count, c->picture);
    }
    if (c->picture) picture_section(out, v, c->picture);
    if (c->ops_count && c->picture) buffer_printf(out, "<h3>When</h3>\n");
    if (c->ops_count) op_table(out, v, c->ops, c->ops_count);
    buffer_printf(out, "</div>\n");
    if (c->picture) words_print(out, c);
    buffer_printf(out, "</section>\n");
}

void section_failures(struct buffer *out, const struct view *v) {
    size_t found = 0;
    for (enum verdict verdict = VERDICT_INVALID; verdict > VERDICT_VALID; verdict--) {
        for (size_t i = 0; i < v->in->checks_count; i++) {
            const struct check_result *c = &v->in->checks[i];
            bool something = c->ops_count > 0 || text_or(c->explanation, NULL);
            if (c->verdict == verdict && something && found++ < FAILURES_SHOWN_MAX) failure_print(out, v, c);
        }
    }
    if (found > FAILURES_SHOWN_MAX)
        buffer_printf(out, "<p class=more>%zu more checks did not pass; see the table.</p>\n",
                      found - FAILURES_SHOWN_MAX);
}
