/* What a world in real time measured about itself: the windows in which harrow was late, so that nobody blames the
 * system for them, and what its switch counted on each link. Also the files that power losses changed, and what the
 * simulated kernel could not do. All come as samples with a JSON object as text. */
#include "base/json.h"
#include "reports/internal.h"

#include <inttypes.h>
#include <stdlib.h>

static json_t *sample_object(const struct history *h, const struct sample *s) {
    struct bytes text = history_text_bytes(h, s->text);
    return json_loadb((const char *)text.data, text.size, 0, NULL); /* NULL is an object without members, too */
}

static uint64_t count_of(const json_t *object, const char *name) {
    json_int_t count = json_integer_at(object, name);
    return count > 0 ? (uint64_t)count : 0;
}

/* A window that turned out worse is told again: one of each is left. */
static void late_merge(struct view *v) {
    uint32_t kept = 0;
    if (v->late_count) qsort(v->late, v->late_count, sizeof *v->late, order_u64);
    for (uint32_t i = 0; i < v->late_count; i++) {
        struct late *l = &v->late[i], *last = kept ? &v->late[kept - 1] : NULL;
        if (last && last->start_ns == l->start_ns) {
            if (l->late_ns > last->late_ns) last->late_ns = l->late_ns;
            if (l->dropped > last->dropped) last->dropped = l->dropped;
        } else {
            v->late[kept++] = *l;
        }
    }
    v->late_count = kept;
}

/* Joins windows that are less than a pixel apart. */
static void bands_join(struct view *v) {
    uint64_t pixel_ns = v->end_ns / (CHART_RIGHT - CHART_LEFT);
    for (uint32_t i = 0; i < v->late_count; i++) {
        struct span fresh = {v->late[i].start_ns, v->late[i].start_ns + LATE_WINDOW_NS};
        struct span *last = v->bands_count ? &v->bands[v->bands_count - 1] : NULL;
        if (last && fresh.start_ns <= last->end_ns + pixel_ns)
            last->end_ns = fresh.end_ns;
        else if (v->bands_count < LATE_BANDS_MAX)
            v->bands[v->bands_count++] = fresh;
    }
}

void late_collect(struct view *v) {
    v->real_time = world_is_real_time(v->run->world);
    uint32_t capacity = 0;
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        const struct sample *s = &v->h->samples[i];
        if (s->kind != SAMPLE_LATE) continue;
        ARRAY_ROOM(v->late, v->late_count, capacity);
        json_t *o = sample_object(v->h, s);
        v->late[v->late_count++] = (struct late){s->time_ns, count_of(o, "late_ns"), count_of(o, "dropped")};
        json_decref(o);
    }
    late_merge(v);
    bands_join(v);
}

static int by_lateness(const void *left, const void *right) {
    const struct late *a = left, *b = right;
    return a->late_ns > b->late_ns ? -1 : a->late_ns < b->late_ns ? 1 : order_u64(left, right);
}

static void late_table(struct buffer *out, const struct view *v) {
    struct late *worst = xmalloc(v->late_count * sizeof *worst);
    memcpy(worst, v->late, v->late_count * sizeof *worst);
    qsort(worst, v->late_count, sizeof *worst, by_lateness);
    uint32_t shown = v->late_count < LATE_ROWS_MAX ? v->late_count : LATE_ROWS_MAX;
    buffer_printf(out, "<div class=wide><table class=fit><thead><tr><th class=r>at</th><th class=r>late by</th>"
                       "<th class=r>frames dropped by the kernel</th><th></th></tr></thead><tbody>\n");
    for (uint32_t i = 0; i < shown; i++)
        buffer_printf(out, "<tr><td class=r>%.1f s</td><td class=r>%s</td><td class=r>%s</td><td></td></tr>\n",
                      seconds(worst[i].start_ns), html_duration(worst[i].late_ns), count_text(worst[i].dropped));
    buffer_printf(out, "</tbody></table></div>\n");
    if (shown < v->late_count)
        buffer_printf(out, "<p class=more>the worst %u of %u windows</p>\n", shown, v->late_count);
    free(worst);
}

void section_late(struct buffer *out, const struct view *v) {
    if (!v->real_time && v->late_count == 0) return;
    buffer_printf(out, "<section id=late><h2>Was harrow or the machine slow?</h2>\n");
    if (v->late_count == 0) {
        buffer_printf(out,
                      "<p class=lead>No. harrow issued all operations and forwarded all frames on time, the kernel "
                      "dropped none, and no node waited long for a processor. Any delay in this run was caused by the "
                      "system under test.</p></section>\n");
        return;
    }
    uint64_t worst_ns = 0, dropped = 0, windows = (v->end_ns + LATE_WINDOW_NS - 1) / LATE_WINDOW_NS;
    for (uint32_t i = 0; i < v->late_count; i++) {
        if (v->late[i].late_ns > worst_ns) worst_ns = v->late[i].late_ns;
        dropped += v->late[i].dropped;
    }
    buffer_printf(
        out,
        "<p class=lead>Yes, in <b>%u</b> of %" PRIu64
        " windows of 0.1 s, by up to %s%s. A window counts if harrow was late, or if a node waited for a processor. "
        "The charts mark these "
        "windows with grey bands. harrow does not count this time against the system: if a check exceeds its "
        "time limit only because of it, the verdict is unknown instead of invalid.</p>\n",
        v->late_count, windows, html_duration(worst_ns),
        dropped ? text_printf("; the kernel dropped %s frames", count_text(dropped)) : "");
    late_table(out, v);
    buffer_printf(out, "</section>\n");
}

static const struct link_column {
    const char *name, *title;
    bool always; /* else only where some link has it */
} link_columns[] = {
    {"offered", "offered", true},
    {"delivered", "delivered", true},
    {"cut", "cut", false},
    {"lost", "lost", false},
    {"over_rate", "over rate", false},
    {"delayed", "delayed", false},
    {"duplicated", "duplicated", false},
    {"reordered", "reordered", false},
    {"corrupted", "corrupted", false},
    {"damaged", "bad checksum", false},
    {"bytes", "bytes", true},
};
#define LINK_COLUMNS (sizeof link_columns / sizeof *link_columns)

static const char *end_of(const json_t *link, const char *which) {
    return html_value(text_or(json_string_at(link, which), "?"));
}

static void link_row(struct buffer *out, const json_t *link, const bool shown[LINK_COLUMNS]) {
    buffer_printf(out, "<tr><td class=k>%s \u2192 %s</td>", end_of(link, "from"), end_of(link, "to"));
    for (size_t i = 0; i < LINK_COLUMNS; i++)
        if (shown[i]) buffer_printf(out, "<td class=r>%s</td>", count_text(count_of(link, link_columns[i].name)));
    buffer_printf(out, "</tr>\n");
}

static void link_table(struct buffer *out, const json_t *links) {
    bool shown[LINK_COLUMNS];
    for (size_t i = 0; i < LINK_COLUMNS; i++) {
        shown[i] = link_columns[i].always;
        for (size_t n = 0; n < json_array_size(links); n++)
            shown[i] |= count_of(json_array_get(links, n), link_columns[i].name) > 0;
    }
    buffer_printf(out, "<div class=wide><table><thead><tr><th>link</th>");
    for (size_t i = 0; i < LINK_COLUMNS; i++)
        if (shown[i]) buffer_printf(out, "<th class=r>%s</th>", link_columns[i].title);
    buffer_printf(out, "</tr></thead><tbody>\n");
    for (size_t n = 0; n < json_array_size(links) && n < LINK_ROWS_MAX; n++)
        link_row(out, json_array_get(links, n), shown);
    buffer_printf(out, "</tbody></table></div>\n");
    if (json_array_size(links) > LINK_ROWS_MAX)
        buffer_printf(out, "<p class=more>and %zu more links</p>\n", json_array_size(links) - (size_t)LINK_ROWS_MAX);
}

void section_links(struct buffer *out, const struct view *v) {
    json_t *links = json_array();
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        const struct sample *s = &v->h->samples[i];
        json_t *link = s->kind == SAMPLE_LINK ? sample_object(v->h, s) : NULL;
        if (link) json_array_append_new(links, link);
    }
    if (json_array_size(links)) {
        buffer_printf(out, "<section id=links><h2>Traffic on the links<small>frames in each direction, counted by "
                           "harrow's switch</small></h2>\n");
        link_table(out, links);
        buffer_printf(
            out, "<p class=note>The folder of this page also contains <code>switch.jsonl</code> (every change of a "
                 "link, with its time), and for each node its log (<code>n1/log</code>) and its disk "
                 "(<code>n1/disk</code>). With --pcap, it contains <code>n1.pcap</code> and so on, for tcpdump and "
                 "Wireshark; with --record, <code>n1/recording-1</code>, for harrow replay --node.</p></section>\n");
    }
    json_decref(links);
}

void section_lost_files(struct buffer *out, const struct view *v) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        const struct sample *s = &v->h->samples[i];
        if (s->kind != SAMPLE_LOSS || count++ >= LOSS_ROWS_MAX) continue;
        if (count == 1)
            buffer_printf(out, "<section id=losses><h2>Files that power losses changed<small>these changes were not "
                               "synced</small></h2>\n<div class=wide><table><thead><tr><th class=r>time, s</th>"
                               "<th>node</th><th>file</th><th>what happened</th></tr></thead><tbody>\n");
        json_t *loss = sample_object(v->h, s);
        buffer_printf(out, "<tr><td class=r>%.3f</td><td>%s</td><td><code>%s</code></td><td>%s</td></tr>\n",
                      seconds(s->time_ns), node_name(s->node), html(json_string_at(loss, "file")),
                      html(json_string_at(loss, "what")));
        json_decref(loss);
    }
    if (count == 0) return;
    buffer_printf(out, "</tbody></table></div>\n");
    if (count > LOSS_ROWS_MAX)
        buffer_printf(out, "<p class=more>and %u more; <code>harrow show</code> lists them</p>\n",
                      count - LOSS_ROWS_MAX);
    buffer_printf(out, "</section>\n");
}

void section_findings(struct buffer *out, const struct view *v) {
    bool any = false;
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        if (v->h->samples[i].kind != SAMPLE_FINDING) continue;
        if (!any)
            buffer_printf(out, "<section id=findings><h2>Limits of the simulation<small>unsupported calls fail as on "
                               "a Linux that lacks them</small></h2>\n<div class=wide><table><thead><tr>"
                               "<th class=r>first at, s</th><th class=r>times</th><th>kind</th><th>node</th>"
                               "<th>program</th><th>what</th></tr></thead><tbody>\n");
        any = true;
        json_t *finding = sample_object(v->h, &v->h->samples[i]);
        buffer_printf(out, "<tr><td class=r>%.3f</td><td class=r>%lld</td>", json_number_at(finding, "time"),
                      json_integer_at(finding, "count"));
        static const char *const columns[] = {"kind", "node", "program", "what"};
        for (size_t c = 0; c < sizeof columns / sizeof *columns; c++)
            buffer_printf(out, "<td>%s</td>", html(json_string_at(finding, columns[c])));
        buffer_printf(out, "</tr>\n");
        json_decref(finding);
    }
    if (any) buffer_printf(out, "</tbody></table></div>\n</section>\n");
}
