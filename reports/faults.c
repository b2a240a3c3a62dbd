/* Faults: their rows in the timeline, and the table of evidence, which says for each name how often it was started,
 * how long it lasted and what it really touched. A fault that touched nothing is called idle: it proves nothing. */
#include <stdlib.h>

#include "base/json.h"
#include "reports/timeline.h"

#define TABLE_DETAILS_MAX 3u

struct kind { /* all faults of one name */
    uint32_t name, count, details[TABLE_DETAILS_MAX], details_count;
    uint64_t total_ns, affected, offered;
    const char *colour;
};

struct kinds {
    struct kind rows[FAULT_ROWS_MAX];
    uint32_t count;
    uint32_t left_out; /* faults of further names */
};

static struct kind *kind_of(struct kinds *k, uint32_t name) {
    for (uint32_t i = 0; i < k->count; i++)
        if (k->rows[i].name == name) return &k->rows[i];
    if (k->count == FAULT_ROWS_MAX) return NULL;
    k->rows[k->count] = (struct kind){.name = name};
    return &k->rows[k->count++];
}

static void kinds_collect(struct kinds *k, const struct view *v) {
    *k = (struct kinds){0};
    for (uint32_t i = 0; i < v->h->faults_count; i++) {
        const struct fault_record *f = &v->h->faults[i];
        struct kind *row = kind_of(k, f->name);
        if (!row) {
            k->left_out++;
            continue;
        }
        row->count++;
        row->colour = row->colour ? row->colour : fault_colour(v->h, f);
        row->total_ns += fault_end_ns(f, v->end_ns) - f->start_ns;
        row->affected += f->affected;
        row->offered += f->offered;
        bool known = f->detail == NO_STRING;
        for (uint32_t d = 0; d < row->details_count; d++) known |= row->details[d] == f->detail;
        if (!known && row->details_count < TABLE_DETAILS_MAX) row->details[row->details_count++] = f->detail;
    }
}

static const char *evidence(uint64_t affected, uint64_t offered) {
    return offered ? text_printf("%s of %s", count_text(affected), count_text(offered)) : count_text(affected);
}

/* "n1 n3 clients". The clients of each region follow the nodes. */
static void endpoints_print(struct buffer *out, uint32_t mask, uint32_t nodes) {
    for (uint32_t i = 0, printed = 0; i < FAULT_ENDPOINTS_MAX; i++) {
        if (!(mask >> i & 1)) continue;
        if (printed++) buffer_printf(out, " ");
        if (i < nodes)
            buffer_printf(out, "n%u", i + 1);
        else
            buffer_printf(out, i == nodes ? "clients" : "clients-%u", i - nodes + 1);
    }
}

/* "n1 n2 -> n3, n4 <-> n5": senders with the same receivers share an arrow. */
static void links_print(struct buffer *out, const struct fault_record *f, uint32_t nodes) {
    uint32_t done = 0;
    for (uint32_t i = 0; i < FAULT_ENDPOINTS_MAX; i++) {
        if (!f->links[i] || done >> i & 1) continue;
        uint32_t senders = 0, receivers = f->links[i];
        for (uint32_t k = i; k < FAULT_ENDPOINTS_MAX; k++) senders |= (uint32_t)(f->links[k] == receivers) << k;
        senders &= ~done;
        bool both = !(receivers & (done | senders));
        for (uint32_t k = 0; k < FAULT_ENDPOINTS_MAX; k++) both &= !(receivers >> k & 1) || f->links[k] == senders;
        if (done) buffer_printf(out, ", ");
        endpoints_print(out, senders, nodes);
        buffer_printf(out, both ? " \u2194 " : " \u2192 ");
        endpoints_print(out, receivers, nodes);
        done |= senders | (both ? receivers : 0);
    }
}

const char *nodes_text(uint32_t mask) {
    struct buffer text = {0};
    endpoints_print(&text, mask, FAULT_ENDPOINTS_MAX);
    return (const char *)text_keep(&text).data;
}

const char *fault_links_text(const struct view *v, const struct fault_record *f) {
    struct buffer text = {0};
    json_t *options = json_loads(text_or(v->run->options_json, "{}"), 0, NULL);
    links_print(&text, f, v->in->nodes + (uint32_t)json_integer_at(options, "spares"));
    json_decref(options);
    return (const char *)text_keep(&text).data;
}

static void fault_print(struct buffer *out, const struct view *v, const struct fault_record *f) {
    const char *text = text_or(fault_links_text(v, f), text_or(history_text(v->h, f->detail), nodes_text(f->nodes)));
    if (*f->parameters && strcmp(text, f->parameters) != 0) text = text_printf("%s (%s)", text, f->parameters);
    buffer_printf(out, "[%lu,%lu,\"%s\",%u,", microseconds(f->start_ns), microseconds(fault_end_ns(f, v->end_ns)),
                  fault_colour(v->h, f), f->nodes);
    script_string(out, history_text_bytes(v->h, f->name), VALUE_BYTES_MAX);
    buffer_printf(out, ",");
    script_string(out, bytes_str(text), 2 * VALUE_BYTES_MAX);
    buffer_printf(out, ",\"affected %s%s\"],", evidence(f->affected, f->offered),
                  f->end_ns == UINT64_MAX ? "; never healed" : "");
}

void timeline_faults(struct timeline *t) {
    const struct view *v = t->v;
    struct bars bars = {0};
    for (uint32_t i = 0; i < v->h->faults_count; i++) {
        const struct fault_record *f = &v->h->faults[i];
        if (!is_shown(v, f->start_ns, f->end_ns)) continue;
        if (bars.json.size > TIMELINE_BARS_BYTES_MAX)
            bars.left_out++;
        else
            fault_print(&bars.json, v, f);
    }
    if (bars.json.size) timeline_panel(t, "faults", "Faults", "an arrow is a link, from sender to receiver");
    if (v->h->faults_count == 0) buffer_printf(t->out, "<p class=more>No fault was injected in this run.</p>\n");
    bars_finish(&bars, t, "faults");
}

void fault_table(struct buffer *out, const struct view *v) {
    if (v->h->faults_count == 0) return;
    struct kinds *k = xmalloc(sizeof *k);
    kinds_collect(k, v);
    buffer_printf(out,
                  "<h3>What the faults did</h3><div class=wide><table><thead><tr><th>fault</th><th class=r>times</th>"
                  "<th class=r>in all</th><th class=r>affected</th><th>for example</th></tr></thead><tbody>\n");
    for (uint32_t n = 0; n < k->count; n++) {
        const struct kind *row = &k->rows[n];
        const char *details = "";
        for (uint32_t d = 0; d < row->details_count; d++)
            details = text_printf("%s%s<span class=quiet>%s</span>", details, d ? ", " : "",
                                  html_string(v->h, row->details[d]));
        buffer_printf(out,
                      "<tr><td class=k><i class=dot style=\"background:%s\"></i>%s</td><td class=r>%u</td>"
                      "<td class=r>%s</td><td class=r>%s%s</td><td>%s</td></tr>\n",
                      row->colour, html_string(v->h, row->name), row->count, html_duration(row->total_ns),
                      evidence(row->affected, row->offered),
                      row->affected ? "" : " <span class=\"chip unknown\">idle</span>", details);
    }
    buffer_printf(out, "</tbody></table></div>\n");
    if (k->left_out) buffer_printf(out, "<p class=more>and %u faults of further kinds</p>", k->left_out);
    free(k);
}
