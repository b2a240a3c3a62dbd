/* The members over time: a row for each node with the times when it was a voter, a learner or an outgoing voter, and
 * a row of the changes, coloured by their outcome. Also the table of the changes, and their summary for a terminal. */
#include "history/members.h"
#include "base/json.h"
#include "reports/timeline.h"

enum seat { SEAT_NONE, SEAT_VOTER, SEAT_LEARNER, SEAT_OUTGOING, SEATS };
static const char *const seat_names[SEATS] = {"", "voter", "learner", "outgoing"};
static const char *const seat_colours[SEATS] = {"", "ok", "info", "ink"};

static const struct outcome {
    const char *name, *colour, *chip;
} outcomes[] = {{"done", "good", "valid"},
                {"refused", "fail", "fail"},
                {"given up", "muted", "quiet"},
                {"unknown", "unsure", "unknown"}};
#define OUTCOMES (sizeof outcomes / sizeof *outcomes)

static double seconds_field(const json_t *change, const char *key) {
    double s = json_number_at(change, key);
    return s > 0 && s < 1e9 ? s : 0;
}

static const struct outcome *outcome_of(const json_t *change) {
    const struct outcome *o = outcomes;
    while (o < outcomes + OUTCOMES - 1 && strcmp(o->name, json_text_at(change, "outcome")) != 0) o++;
    return o;
}

/* For example: "7 changes: 6 done, 1 refused" */
static const char *outcomes_text(const json_t *changes) {
    size_t counts[OUTCOMES] = {0}, all = json_array_size(changes);
    for (size_t i = 0; i < all; i++) counts[outcome_of(json_array_get(changes, i)) - outcomes]++;
    const char *text = text_printf("%zu change%s", all, all == 1 ? "" : "s"), *separator = ":";
    for (size_t i = 0; i < OUTCOMES; i++) {
        if (counts[i] == 0) continue;
        text = text_printf("%s%s %zu %s", text, separator, counts[i], outcomes[i].name);
        separator = ",";
    }
    return text;
}

struct overview {
    uint32_t ever;         /* mask of the places that had a member; 0 if the history has no members */
    uint32_t fewest, most; /* voters */
};

static struct overview overview_of(const struct history *h) {
    struct overview o = {.fewest = NODES_MAX};
    struct members m;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        if (!history_sample_members(h, &h->samples[i], &m)) continue;
        uint32_t voters = mask_count(m.voters);
        o.ever |= members_all(&m);
        if (voters < o.fewest) o.fewest = voters;
        if (voters > o.most) o.most = voters;
    }
    return o;
}

const char *members_range_text(const struct history *h) {
    struct overview o = overview_of(h);
    return o.fewest < o.most ? text_printf(" <small>at first; %u to %u voters</small>", o.fewest, o.most) : "";
}

static enum seat seat_of(const struct members *m, uint32_t place) {
    if (m->voters >> place & 1) return SEAT_VOTER;
    if (m->outgoing >> place & 1) return SEAT_OUTGOING;
    return m->learners >> place & 1 ? SEAT_LEARNER : SEAT_NONE;
}

static void seats_add(struct bars *bars, const struct view *v, uint32_t ever) {
    enum seat seats[NODES_MAX] = {SEAT_NONE};
    uint64_t since_ns[NODES_MAX] = {0};
    for (uint32_t i = 0; i <= v->h->samples_count; i++) {
        struct members m = {0}; /* after the last sample, all bars end */
        bool last = i == v->h->samples_count;
        if (!last && !history_sample_members(v->h, &v->h->samples[i], &m)) continue;
        uint64_t now_ns = last ? v->end_ns : v->h->samples[i].time_ns;
        EACH_PLACE(place, ever) {
            enum seat old = seats[place];
            if (seat_of(&m, place) == old) continue;
            if (old != SEAT_NONE)
                bars_add(bars, v, node_name((uint8_t)place), (struct span){since_ns[place], now_ns}, seat_colours[old],
                         seat_names[old]);
            seats[place] = seat_of(&m, place);
            since_ns[place] = now_ns;
        }
    }
}

void timeline_members(struct timeline *t) {
    uint32_t ever = overview_of(t->v->h).ever;
    if (!ever) return;
    json_t *changes = history_changes(t->v->h);
    struct bars bars = {0};
    seats_add(&bars, t->v, ever);
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *c = json_array_get(changes, i);
        struct span when = {(uint64_t)(seconds_field(c, "start") * 1e9), (uint64_t)(seconds_field(c, "time") * 1e9)};
        bars_add(&bars, t->v, "change", when, outcome_of(c)->colour,
                 text_printf("%s: %s", json_text_at(c, "what"), outcome_of(c)->name));
    }
    timeline_panel(t, "members", "Members",
                   text_printf("%s%s%s%s", outcomes_text(changes), timeline_key("ok", "voter"),
                               timeline_key("info", "learner"), timeline_key("ink", "outgoing voter")));
    bars_finish(&bars, t, "members");
    json_decref(changes);
}

void change_table(struct buffer *out, const struct view *v) {
    json_t *changes = history_changes(v->h);
    size_t count = json_array_size(changes);
    if (count)
        buffer_printf(out, "<h3>What became of the changes of members</h3><div class=\"wide logs\"><table class=fit>"
                           "<thead><tr><th class=t>change</th><th class=r>at</th><th class=r>took</th>"
                           "<th class=t>outcome</th><th>why</th></tr></thead><tbody>\n");
    for (size_t i = 0; i < count && i < CHANGE_ROWS_MAX; i++) {
        const json_t *c = json_array_get(changes, i);
        double start = seconds_field(c, "start"), took = seconds_field(c, "time") - start;
        buffer_printf(out,
                      "<tr><td class=\"k t\">%s</td><td class=r>%.3f s</td><td class=r>%s</td>"
                      "<td class=t><span class=\"chip %s\">%s</span></td><td>%s</td></tr>\n",
                      html_value(json_text_at(c, "what")), start, html_duration(took > 0 ? (uint64_t)(took * 1e9) : 0),
                      outcome_of(c)->chip, outcome_of(c)->name, html_value(json_text_at(c, "reason")));
    }
    if (count) buffer_printf(out, "</tbody></table></div>\n");
    if (count > CHANGE_ROWS_MAX)
        buffer_printf(out, "<p class=more>and %zu more changes</p>\n", count - CHANGE_ROWS_MAX);
    json_decref(changes);
}

void report_changes(FILE *out, const json_t *changes, size_t limit) {
    size_t not_done = 0;
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *c = json_array_get(changes, i);
        if (outcome_of(c) != outcomes && not_done++ < limit)
            fprintf(out, "    %s at %.3f s: %s: %s\n", json_text_at(c, "what"), seconds_field(c, "start"),
                    outcome_of(c)->name, json_text_at(c, "reason"));
    }
    if (not_done > limit)
        fprintf(out, "    and %zu more changes that were not done; harrow show lists them\n", not_done - limit);
}
