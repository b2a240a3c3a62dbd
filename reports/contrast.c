/* How the failing run of a third-party system differs from its neighbours: the faults that it needs, and the log lines
 * that the passing ones lack. harness/search/explain/contrast.c computes both. */
#include "base/json.h"
#include "reports/internal.h"

enum { FINDINGS_MAX = 3, LINKS_MAX = 4, LINE_BYTES_MAX = 400 };

static int count(const json_t *object, const char *key) {
    return (int)json_integer_at(object, key);
}

static bool is_needed(const json_t *experiment, const char *answer) {
    return strcmp(json_text_at(experiment, "needed"), answer) == 0;
}

static const char *share(const json_t *experiment, const char *key) {
    const json_t *t = json_object_get(experiment, key);
    return count(t, "runs") ? text_printf("%d of %d", count(t, "failed"), count(t, "runs")) : "-";
}

static const char *evidence(const json_t *experiment, const char *it) {
    return text_printf("%s runs fail without %s, and %s with %s", share(experiment, "without"), it,
                       share(experiment, "with"), it);
}

static const char *period(const json_t *fault) {
    if (!json_is_number(json_object_get(fault, "end")))
        return text_printf("from %.2f s", json_number_at(fault, "time"));
    return text_printf("%.2f to %.2f s", json_number_at(fault, "time"), json_number_at(fault, "end"));
}

static int count_faults(const json_t *c, const char *answer) {
    size_t i;
    int found = 0;
    const json_t *fault;
    json_array_foreach(json_object_get(c, "faults"), i, fault) found += is_needed(fault, answer);
    return found;
}

static const char *together_text(const json_t *c) {
    const json_t *t = json_object_get(c, "together");
    if (!json_is_object(t)) return "";
    int spare = count_faults(c, "no");
    if (is_needed(t, "no")) return text_printf("The run still fails if %d faults are left out together.", spare);
    if (is_needed(t, "unknown"))
        return text_printf("Each of %d faults can be left out alone. Whether all of them can is unknown.", spare);
    return text_printf("Each of %d faults can be left out alone, but %snot all of them: %s.", spare,
                       is_needed(t, "yes") ? "" : "probably ", evidence(t, "them"));
}

static const char *runs_text(const json_t *c) {
    struct buffer b = {0};
    int runs = count(c, "failing") + count(c, "passing"), later = count(c, "later_faults");
    buffer_printf(&b, "harrow made %d similar run%s of %.1f s, without some faults or with other timing: ", runs,
                  plural((uint64_t)runs), json_number_at(c, "until"));
    buffer_printf(&b, "%d failed, %d passed.", count(c, "failing"), count(c, "passing"));
    if (count(c, "not_counted"))
        buffer_printf(&b, " Not counted: %d that did not finish, had another result, or repeated a run.",
                      count(c, "not_counted"));
    if (later) buffer_printf(&b, " %d more fault%s began after the failure.", later, plural((uint64_t)later));
    if (json_true_at(c, "stopped_early")) buffer_printf(&b, " It stopped early; a longer --for may decide more.");
    return (const char *)text_keep(&b).data;
}

static const char *legend(const json_t *c) {
    struct buffer b = {0};
    if (count_faults(c, "yes")) buffer_printf(&b, "yes: chance gives such counts at most once in 50 times. ");
    if (count_faults(c, "probably")) buffer_printf(&b, "probably: chance gives such counts at most once in 5 times. ");
    if (count_faults(c, "no")) buffer_printf(&b, "no: a run without this one fault failed, too. ");
    if (count_faults(c, "unknown")) buffer_printf(&b, "unknown: too few runs failed with it, or passed without it. ");
    b.size -= b.size > 0;
    return text_or((const char *)text_keep(&b).data, "");
}

static const char *lines_note(const json_t *x) {
    const json_t *c = json_object_get(x, "contrast");
    if (!count(c, "passing")) return "No similar run passed, so there are no logs to compare.";
    if (!json_array_size(json_object_get(x, "lines"))) return "No log line sets this run apart from the passing ones.";
    int more = count(x, "lines_left_out");
    return text_printf("Lines are compared without their numbers and ids. They are hints, and may be mere effects.%s",
                       more ? text_printf(" %d weaker line%s left out.", more, more == 1 ? " is" : "s are") : "");
}

static const char *source(const json_t *line) {
    return text_printf("n%d%s%s", count(line, "node"), *json_text_at(line, "program") ? "/" : "",
                       json_text_at(line, "program"));
}

static const char *runs_with(const json_t *c, const json_t *line, const char *key) {
    return text_printf("%d of %d", count(line, key), count(c, key));
}

static const char *repeats_text(const json_t *line) {
    return count(line, "repeats") ? text_printf(" (and %d more like it)", count(line, "repeats")) : "";
}

static const char *late_packets_text(const json_t *x) {
    size_t i;
    struct buffer b = {0};
    const json_t *link, *late = json_object_get(x, "late_packets"), *links = json_object_get(late, "links");
    if (!json_array_size(links)) return "";
    buffer_printf(&b, "From %.2f s until an offending operation ended at %.2f s, packets arrived late.",
                  json_number_at(late, "time"), json_number_at(late, "end"));
    json_array_foreach(links, i, link) {
        if (i == LINKS_MAX) break;
        buffer_printf(&b, " n%d got %d that n%d had sent from %.2f to %.2f s, up to %.2f s earlier.", count(link, "to"),
                      count(link, "packets"), count(link, "from"), json_number_at(link, "first_sent"),
                      json_number_at(link, "last_sent"), json_number_at(link, "delay"));
    }
    if (json_array_size(links) > LINKS_MAX) buffer_printf(&b, " In all, %zu links had some.", json_array_size(links));
    return (const char *)text_keep(&b).data;
}

static void add_finding(json_t *findings, const char *text) {
    if (*text) json_array_append_new(findings, json_pack("{s:s}", "text", text));
}

void report_contrast_findings(json_t *x) {
    const json_t *c = json_object_get(x, "contrast");
    if (!json_object_get(x, "findings")) json_object_set_new(x, "findings", json_array());
    json_t *findings = json_object_get(x, "findings");
    size_t i, all = (size_t)(count_faults(c, "yes") + count_faults(c, "probably")), needed = all;
    const json_t *fault;
    json_array_foreach(json_object_get(c, "faults"), i, fault) {
        if ((!is_needed(fault, "yes") && !is_needed(fault, "probably")) || needed-- > FINDINGS_MAX) continue;
        add_finding(findings, text_printf("The failure %sneeds this fault, %s: %s. %s.",
                                          is_needed(fault, "yes") ? "" : "probably ", period(fault),
                                          json_text_at(fault, "text"), evidence(fault, "it")));
    }
    if (all > FINDINGS_MAX)
        add_finding(findings, text_printf("It also needs %zu earlier fault%s; see the table below.", all - FINDINGS_MAX,
                                          all - FINDINGS_MAX == 1 ? "" : "s"));
    add_finding(findings, together_text(c));
    add_finding(findings, late_packets_text(x));
    texts_free();
}

/* A server's line must not send commands to the terminal. */
static const char *for_terminal(const char *text) {
    struct buffer b = {0};
    struct bytes rest = bytes_str(text);
    while (rest.size && b.size < LINE_BYTES_MAX) {
        struct bytes before = rest;
        uint32_t c = utf8_take(&rest);
        bool is_safe = c >= ' ' && (c < 0x7f || c >= 0xa0) && !character_misleads(c);
        buffer_append(&b, is_safe ? (const void *)before.data : " ", is_safe ? before.size - rest.size : 1);
    }
    buffer_printf(&b, "%s", rest.size ? "..." : "");
    return (const char *)text_keep(&b).data;
}

void contrast_text(const json_t *x, struct buffer *out) {
    size_t i;
    const json_t *item, *c = json_object_get(x, "contrast"), *faults = json_object_get(c, "faults");
    if (*late_packets_text(x)) buffer_printf(out, "%s\n\n", late_packets_text(x));
    buffer_printf(out, "%s\n\n", runs_text(c));
    if (json_array_size(faults))
        buffer_printf(out, "Which faults the failure needs:\n  needed    fail without  fail with  fault\n");
    json_array_foreach(faults, i, item) {
        buffer_printf(out, "  %-8s  %12s  %9s  %s: %s\n", json_text_at(item, "needed"), share(item, "without"),
                      share(item, "with"), period(item), for_terminal(json_text_at(item, "text")));
    }
    if (json_array_size(faults)) buffer_printf(out, "%s\n", legend(c));
    if (*together_text(c)) buffer_printf(out, "%s\n", together_text(c));
    if (json_array_size(json_object_get(x, "lines")))
        buffer_printf(out, "\nLog lines that the passing runs lack, or mostly lack:\n");
    json_array_foreach(json_object_get(x, "lines"), i, item) {
        buffer_printf(out, "  %8.3f s  %s  in %s passing and %s failing runs%s\n      %s\n",
                      json_number_at(item, "time"), for_terminal(source(item)), runs_with(c, item, "passing"),
                      runs_with(c, item, "failing"), repeats_text(item), for_terminal(json_text_at(item, "text")));
    }
    buffer_printf(out, "%s\n", lines_note(x));
}

static void faults_print(struct buffer *out, const json_t *c) {
    size_t i;
    const json_t *fault;
    buffer_printf(out, "<h3>Which faults the failure needs</h3><table class=fit><thead><tr><th class=t>time<th>fault"
                       "<th class=t>needed<th class=r>fail without it<th class=r>fail with it</thead><tbody>\n");
    json_array_foreach(json_object_get(c, "faults"), i, fault) {
        buffer_printf(out,
                      "<tr%s><td class=t>%s<td>%s<td class=t data-name=needed><b>%s</b>"
                      "<td class=r data-name=\"fail without it\">%s<td class=r data-name=\"fail with it\">%s\n",
                      is_needed(fault, "yes") ? " class=hot" : "", period(fault),
                      html_value(json_text_at(fault, "text")), html_value(json_text_at(fault, "needed")),
                      share(fault, "without"), share(fault, "with"));
    }
    buffer_printf(out, "</tbody></table><p class=more>%s<p class=note>%s</p>\n", together_text(c), legend(c));
}

static void lines_print(struct buffer *out, const json_t *c, const json_t *lines) {
    size_t i;
    const json_t *line;
    buffer_printf(out, "<h3>Log lines that the passing runs lack, or mostly lack</h3><table class=fit><thead><tr>"
                       "<th class=t>time<th class=t>node<th>line<th class=r>in passing runs"
                       "<th class=r>in failing runs</thead><tbody>\n");
    json_array_foreach(lines, i, line) {
        buffer_printf(out,
                      "<tr><td class=t><a class=jump href=\"#time\" data-time=\"%.6f\">%.3f s</a><td class=t>%s"
                      "<td><code>%s</code>%s<td class=r data-name=\"in passing runs\">%s"
                      "<td class=r data-name=\"in failing runs\">%s\n",
                      json_number_at(line, "time"), json_number_at(line, "time"), html_value(source(line)),
                      html_clip(bytes_str(json_text_at(line, "text")), LINE_BYTES_MAX), repeats_text(line),
                      runs_with(c, line, "passing"), runs_with(c, line, "failing"));
    }
    buffer_printf(out, "</tbody></table>\n");
}

void contrast_print(struct buffer *out, const json_t *x) {
    const json_t *c = json_object_get(x, "contrast"), *lines = json_object_get(x, "lines");
    buffer_printf(out, "<p class=note>%s</p>\n", runs_text(c));
    if (json_array_size(json_object_get(c, "faults"))) faults_print(out, c);
    if (json_array_size(lines)) lines_print(out, c, lines);
    buffer_printf(out, "<p class=note>%s</p>\n", lines_note(x));
}
