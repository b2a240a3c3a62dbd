/* The top of the page: the banner with verdict, reason and replay command; what was run; and the table of checks. */
#include "history/failures.h"
#include "reports/internal.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/json.h"

#define OPTIONS_MAX 40u
#define DURING_MAX 6u
#define DETAIL_BYTES_MAX 2000u

static const struct outcome {
    const char *verdict, *title, *sign; /* sign: a path in SVG */
} outcomes[] = {
    {"valid", "Valid", "M9 15.5l4.2 4.3L21.5 11"},
    {"invalid", "Invalid", "M10 10l10 10M20 10L10 20"},
    {"unknown", "Unknown", "M11 11.5a4 4 0 1 1 5.5 3.7c-1 .5-1.5 1.2-1.5 2.3M15 22v.1"},
};

static const char *detail(const char *text) {
    return html_clip(bytes_str(text_or(text, "")), DETAIL_BYTES_MAX);
}

/* Which faults were active while the offending operations ran: half of the answer, so it belongs to the top. */
static void banner_during(struct buffer *out, const struct view *v) {
    const struct history *h = v->h;
    uint32_t names[DURING_MAX], count = 0, n;
    const char *list = "", *more = "";
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *f = &h->faults[i];
        if (f->start_ns > v->window.end_ns || f->end_ns < v->window.start_ns) continue;
        for (n = 0; n < count && names[n] != f->name;) n++;
        if (n < count) continue;
        if (count == DURING_MAX) {
            more = " and more";
            break;
        }
        list = text_printf("%s%s%s", list, count ? ", " : "", html_string(h, f->name));
        names[count++] = f->name;
    }
    buffer_printf(out, "<p class=during>Between %.3f s and %.3f s, %s</p>\n", seconds(v->window.start_ns),
                  seconds(v->window.end_ns),
                  count ? text_printf("under: <b>%s</b>%s", list, more) : "while no fault was active.");
}

void section_banner(struct buffer *out, const struct view *v) {
    const struct run_info *run = v->run;
    const struct outcome *o = outcomes;
    while (o->sign != outcomes[2].sign && strcmp(o->verdict, text_or(run->verdict, "")) != 0) o++;
    const char *why = *o->verdict == 'v' ? "Every check passed." : "No reason was recorded.";
    if (text_or(run->detail, NULL))
        why = detail(run->detail);
    else if (v->culprit)
        why = text_printf("%s: %s", html(v->culprit->name),
                          detail(text_or(v->culprit->detail, verdict_name(v->culprit->verdict))));
    buffer_printf(out,
                  "<header class=\"banner %s\"><div class=inside>\n<p class=over>harrow \u00b7 %s \u00b7 %s</p>\n<h1>"
                  "<svg viewBox=\"0 0 30 30\" fill=none stroke=#fff stroke-width=3 stroke-linecap=round "
                  "aria-hidden=true><circle cx=15 cy=15 r=13 /><path d=\"%s\"/></svg>%s</h1>\n<p class=why>%s</p>\n",
                  o->verdict, html(text_or(run->scenario, "unnamed scenario")), html(text_or(run->run, "unnamed run")),
                  o->sign, o->title, why);
    if (v->has_window) banner_during(out, v);
    if (text_or(v->in->replay_command, NULL))
        buffer_printf(out, "<div class=replay><b>%s</b><code>%s</code><button type=button>Copy</button></div>\n",
                      v->real_time ? "Run again" : "Replay", html(v->in->replay_command));
    buffer_printf(out, "</div></header>\n");
}

static void fact(struct buffer *out, const char *name, const char *value) {
    buffer_printf(out, "<div><dt>%s</dt><dd>%s</dd></div>\n", name, value);
}

static void fact_text(struct buffer *out, const char *name, const char *text) {
    fact(out, name, html_value(text_or(text, "\u2014")));
}

/* "eu: n1 n2, 6 clients; us: n3, 4 clients" */
static const char *regions_text(const json_t *regions) {
    const char *text = "";
    size_t i, k;
    json_t *region, *node;
    json_array_foreach(regions, i, region) {
        const char *name = text_or(json_string_at(region, "name"), "?");
        text = text_printf("%s%s%s:", text, i ? "; " : "", html_value(name));
        json_array_foreach(json_object_get(region, "nodes"), k, node) text =
            text_printf("%s n%" JSON_INTEGER_FORMAT, text, json_integer_value(node));
        text = text_printf("%s, %" JSON_INTEGER_FORMAT " clients", text, json_integer_at(region, "clients"));
    }
    return text;
}

/* Options that say nothing: absent, empty, zero, off, or told elsewhere in the list. */
static bool option_is_silent(const char *key, const json_t *value) {
    if (strcmp(key, "nodes") == 0 || strcmp(key, "time") == 0 || strcmp(key, "sets") == 0) return true;
    if (strcmp(key, "spares") == 0) return true;
    if (strcmp(key, "without") == 0 || strcmp(key, "pcap_snap_bytes") == 0) return true; /* in the replay command */
    if (strcmp(key, "invariants") == 0) return json_is_true(value); /* on is the rule; off must be told */
    return json_is_null(value) || json_is_false(value) || (json_is_integer(value) && json_integer_value(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0);
}

/* One entry a fact; the entries of an object stand for it. */
static void option_facts(struct buffer *out, json_t *options, bool inside, size_t *shown) {
    const char *key;
    json_t *value;
    json_object_foreach(options, key, value) {
        if (option_is_silent(key, value)) continue;
        if (json_is_object(value) && !inside) {
            option_facts(out, value, true, shown);
        } else if (++*shown > OPTIONS_MAX) {
            return;
        } else if (strcmp(key, "time_ns") == 0 && !inside) {
            fact(out, "main phase", html_duration((uint64_t)json_integer_value(value)));
        } else if (strcmp(key, "regions") == 0) {
            fact(out, "regions", regions_text(value));
        } else {
            char *text = shorten_json_numbers(json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT));
            fact(out, html_value(key), html_value(json_is_string(value) ? json_string_value(value) : text));
            free(text);
        }
    }
}

static void ops_failures(struct buffer *out, const struct failures *f, enum op_status status, uint64_t total) {
    if (total == 0) return;
    struct buffer text = {0};
    failures_print(f, status, total, &text);
    buffer_printf(out, "<p class=more>Why %s: %s</p>\n",
                  status == OP_FAIL ? "operations failed" : "results are unknown",
                  html_clip(text_keep(&text), TEXT_BYTES_MAX));
}

static void ops_share(struct buffer *out, const struct history *h) {
    static const struct {
        enum op_status status;
        const char *colour, *meaning;
    } parts[] = {{OP_OK, "ok", "ok, took effect"},
                 {OP_FAIL, "fail", "fail, had no effect"},
                 {OP_INFO, "info", "info, unknown"},
                 {OP_PENDING, "muted", "pending, no answer"}};
    uint64_t counts[4] = {0};
    for (uint32_t i = 0; i < h->count; i++) counts[h->status[i]]++;
    buffer_printf(out, "<div class=share role=img aria-label=\"operations by outcome\">");
    for (size_t i = 0; i < 4; i++)
        if (counts[parts[i].status])
            buffer_printf(out, "<i style=\"flex:%" PRIu64 ";background:var(--%s)\"></i>", counts[parts[i].status],
                          parts[i].colour);
    buffer_printf(out, "</div><p class=legend><span><b>%s</b> operations</span>", count_text(h->count));
    for (size_t i = 0; i < 4; i++)
        if (counts[parts[i].status] || parts[i].status != OP_PENDING)
            buffer_printf(out, "<span><i class=dot style=\"background:var(--%s)\"></i><b>%s</b> %s</span>",
                          parts[i].colour, count_text(counts[parts[i].status]), parts[i].meaning);
    buffer_printf(out, "</p>\n");
    struct failures why;
    failures_find(h, FUNCTION_NONE, &why);
    ops_failures(out, &why, OP_FAIL, counts[OP_FAIL]);
    ops_failures(out, &why, OP_INFO, counts[OP_INFO] + counts[OP_PENDING]);
    failures_free(&why);
}

void section_facts(struct buffer *out, const struct view *v) {
    const struct run_info *run = v->run;
    json_t *options = json_loads(text_or(run->options_json, "{}"), 0, NULL);
    buffer_printf(out, "<section id=run><h2>What was run</h2>\n");
    if (text_or(v->in->doc, NULL)) buffer_printf(out, "<p class=doc>%s</p>\n", html(v->in->doc));
    buffer_printf(out, "<dl class=facts>\n");
    fact_text(out, "scenario", run->scenario);
    fact_text(out, "target", run->target);
    fact_text(out, "world", run->world);
    fact(out, "seed", text_printf("%" PRIu64, run->seed));
    fact_text(out, "mutant", text_or(run->mutant, "none"));
    fact(out, "nodes", text_printf("%u%s", v->in->nodes, members_range_text(v->h)));
    if (json_integer_at(options, "spares"))
        fact(out, "spares", count_text((uint64_t)json_integer_at(options, "spares")));
    fact_text(out, "started", run->started_at);
    fact(out, "ran for",
         text_printf("%.6g s <small>in %.3g s of wall time</small>",
                     run->virtual_seconds > 0 ? run->virtual_seconds : seconds(v->end_ns), run->wall_seconds));
    fact(out, "events", count_text(run->events));
    fact(out, "faults", count_text(v->h->faults_count));
    if (!v->real_time) fact(out, "trace hash", text_printf("<code>%016" PRIx64 "</code>", run->trace_hash));
    size_t shown = 0;
    option_facts(out, options, false, &shown);
    json_decref(options);
    buffer_printf(out, "</dl>\n");
    ops_share(out, v->h);
    buffer_printf(out, "</section>\n");
}

void section_checks(struct buffer *out, const struct view *v) {
    buffer_printf(out, "<section id=checks><h2>Checks</h2>\n");
    if (v->in->checks_count == 0) {
        buffer_printf(out, "<p class=missing>No check was run, so there is no verdict.</p></section>\n");
        return;
    }
    buffer_printf(out, "<table class=fit><thead><tr><th class=t>verdict</th><th "
                       "class=t>check</th><th>detail</th></tr></thead><tbody>\n");
    for (size_t i = 0; i < v->in->checks_count && i < CHECK_ROWS_MAX; i++) {
        const struct check_result *c = &v->in->checks[i];
        const char *verdict = verdict_name(c->verdict);
        buffer_printf(out,
                      "<tr><td class=t><span class=\"chip %s\">%s</span></td><td class=\"k t\">%s</td><td>%s</td>"
                      "</tr>\n",
                      verdict, verdict, html_value(text_or(c->name, "unnamed")), detail(c->detail));
    }
    buffer_printf(out, "</tbody></table>\n");
    if (v->in->checks_count > CHECK_ROWS_MAX)
        buffer_printf(out, "<p class=more>and %zu more checks</p>\n", v->in->checks_count - CHECK_ROWS_MAX);
    buffer_printf(out, "</section>\n");
}
