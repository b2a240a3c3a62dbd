/* The panels of the timeline that consist of bars: each node's role and term, the members over time, and the faults.
 * Also the tables of what the changes of members and the faults did. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/json.h"
#include "history/member_samples.h"
#include "reports/internal.h"

#define NODE_NUMBERS 256u

#define TABLE_DETAILS_MAX 3u

struct bars { /* the rows of one panel, as elements of a JSON array */
    struct buffer json;
    uint32_t left_out;
};

/* `colour` is a name of the palette. */
static void bars_add(struct bars *b, const struct view *v, const char *row, struct span when, const char *colour,
                     const char *text) {
    if (!is_shown(v, when.start_ns, when.end_ns)) return;
    if (b->json.size > TIMELINE_BARS_BYTES_MAX) {
        b->left_out++;
        return;
    }
    buffer_printf(&b->json, "[\"%s\",%lu,%lu,\"%s\",", row, microseconds(when.start_ns), microseconds(when.end_ns),
                  colour);
    script_string(&b->json, bytes_str(text), VALUE_BYTES_MAX);
    buffer_printf(&b->json, "],");
}

static void bars_finish(struct bars *b, struct timeline *t, const char *name) {
    timeline_array(t, name, &b->json);
    if (b->left_out)
        timeline_note_cut(t, t->out, text_printf("The last %s bars did not fit.", count_text(b->left_out)));
}

enum state { STATE_UP, STATE_FOLLOWER, STATE_CANDIDATE, STATE_LEADER, STATE_PEER, STATE_DOWN, STATE_ABSENT };

struct lane {
    uint32_t row; /* NODE_ROWS_MAX or more: the node is not drawn */
    enum state state;
    bool down;
    bool absent; /* it is no member, so it is not drawn as down */
    bool left;   /* it was removed and has not started since; the next node in its place does not inherit `down` */
    uint64_t since_ns, term;
};

struct tally {
    struct lane lanes[NODE_NUMBERS];
    bool roles;       /* some node reported a role of a protocol with leaders */
    uint32_t leaders; /* at this moment */
    uint64_t leaderless_since_ns, leaderless_longest_ns, leaderless_total_ns;
    uint32_t elections, elected;
    uint64_t candidacy_term; /* the highest term in which anyone stood */
    struct bars bars;
};

static void bar_add(struct tally *t, const struct view *v, uint32_t node, uint64_t end_ns) {
    static const char *const looks[][2] = {{"up", "muted"},    {"follower", "muted"}, {"candidate", "info"},
                                           {"leader", "lead"}, {"peer", "muted"},     {"down", "ink"}};
    const struct lane *l = &t->lanes[node];
    if (l->state == STATE_ABSENT || l->row >= NODE_ROWS_MAX) return;
    if (l->since_ns == end_ns && l->state != STATE_LEADER) return;
    const char *text = looks[l->state][0];
    if (l->term && l->state != STATE_UP && l->state != STATE_DOWN)
        text = text_printf("%s, term %" PRIu64, text, l->term);
    bars_add(&t->bars, v, node_name((uint8_t)node), (struct span){l->since_ns, end_ns}, looks[l->state][1], text);
}

static void leaderless_end(struct tally *t, const struct view *v, uint64_t now_ns) {
    uint64_t gap_ns = now_ns - t->leaderless_since_ns;
    t->leaderless_total_ns += gap_ns;
    if (gap_ns > t->leaderless_longest_ns) t->leaderless_longest_ns = gap_ns;
    if (t->roles && gap_ns)
        bars_add(&t->bars, v, "cluster", (struct span){t->leaderless_since_ns, now_ns}, "bad", "no leader");
}

static void lane_turn(struct tally *t, const struct view *v, uint32_t node, enum state state, uint64_t term,
                      uint64_t now_ns) {
    struct lane *l = &t->lanes[node];
    if (l->state == state && l->term == term) return;
    bar_add(t, v, node, now_ns);
    bool led = l->state == STATE_LEADER, leads = state == STATE_LEADER;
    if ((state == STATE_CANDIDATE || leads) && term > t->candidacy_term) {
        t->candidacy_term = term;
        t->elections++;
    }
    t->elected += leads;
    if (t->elections < t->elected) t->elections = t->elected; /* of a target that tells no terms */
    if (leads && !led && t->leaders++ == 0) leaderless_end(t, v, now_ns);
    if (led && !leads && --t->leaders == 0) t->leaderless_since_ns = now_ns;
    l->state = state;
    l->term = term;
    l->since_ns = now_ns;
}

static void lane_show_down(struct tally *t, const struct view *v, uint32_t node, uint64_t now_ns) {
    const struct lane *l = &t->lanes[node];
    lane_turn(t, v, node, !l->down ? STATE_UP : l->absent ? STATE_ABSENT : STATE_DOWN, l->term, now_ns);
}

static void lanes_follow_members(struct tally *t, const struct view *v, uint32_t members, uint64_t now_ns) {
    for (uint32_t node = 0; node < MEMBERS_MAX; node++) {
        struct lane *l = &t->lanes[node];
        if (l->absent != (members >> node & 1)) continue;
        l->absent = !l->absent;
        if (l->left) l->down = false;
        l->left = l->absent;
        if (l->down) lane_show_down(t, v, node, now_ns);
        if (l->absent && l->state == STATE_UP) lane_turn(t, v, node, STATE_ABSENT, l->term, now_ns);
    }
}

static void tally_run(struct tally *t, const struct view *v) {
    static const enum state states[ROLES] = {STATE_FOLLOWER, STATE_CANDIDATE, STATE_LEADER, STATE_PEER};
    uint64_t now_ns = 0;
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        const struct sample *s = &v->h->samples[i];
        if (s->time_ns > now_ns) now_ns = s->time_ns;
        struct members m;
        if (s->kind == SAMPLE_ROLE) {
            t->lanes[s->node].down = false;
            lane_turn(t, v, s->node, states[s->role], s->term, now_ns);
        } else if (s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP) {
            t->lanes[s->node].down = s->kind == SAMPLE_NODE_DOWN;
            t->lanes[s->node].left &= s->kind == SAMPLE_NODE_DOWN;
            lane_show_down(t, v, s->node, now_ns);
        } else if (history_sample_members(v->h, s, &m)) {
            lanes_follow_members(t, v, members_all(&m), now_ns);
        }
    }
    for (uint32_t node = 0; node < NODE_NUMBERS; node++) bar_add(t, v, node, v->end_ns);
    if (t->leaders == 0) leaderless_end(t, v, v->end_ns);
}

/* Returns how many nodes have a row. */
static uint32_t rows_assign(struct tally *t, const struct view *v) {
    bool seen[NODE_NUMBERS] = {false};
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        const struct sample *s = &v->h->samples[i];
        bool about_node = s->kind == SAMPLE_ROLE || s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP;
        t->roles |= s->kind == SAMPLE_ROLE && s->role != ROLE_PEER;
        seen[s->node] |= about_node;
    }
    uint32_t rows = 0;
    for (uint32_t node = 0; node < NODE_NUMBERS; node++)
        t->lanes[node].row = seen[node] || node < v->in->nodes ? rows++ : NODE_ROWS_MAX;
    return rows;
}

/* A node counts as leader while it says so itself: two may do so at once, in different terms. */
void timeline_nodes(struct timeline *timeline) {
    struct tally *t = xcalloc(1, sizeof *t);
    uint32_t rows = rows_assign(t, timeline->v);
    for (uint32_t node = timeline->v->in->nodes; node < NODE_NUMBERS; node++) t->lanes[node].state = STATE_ABSENT;
    tally_run(t, timeline->v);
    const char *legend =
        text_printf("%s%s%s%s; a stripe is a fault on that node", timeline_key("lead", "leader"),
                    timeline_key("info", "candidate"), timeline_key("ink", "down"), timeline_key("bad", "no leader"));
    if (rows) timeline_panel(timeline, "nodes", "Nodes", t->roles ? legend : "no leader was reported");
    if (t->roles)
        buffer_printf(timeline->out,
                      "<p class=more>Elections: %u started, %u won. Without a leader for %s in all, %s at most.</p>\n",
                      t->elections, t->elected, html_duration(t->leaderless_total_ns),
                      html_duration(t->leaderless_longest_ns));
    if (rows > NODE_ROWS_MAX) buffer_printf(timeline->out, "<p class=more>and %u more nodes</p>", rows - NODE_ROWS_MAX);
    bars_finish(&t->bars, timeline, "nodes");
    free(t);
}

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
    const char *text = text_printf("%zu change%s", all, plural(all)), *separator = ":";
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
    return text_finish(&text);
}

const char *fault_links_text(const struct view *v, const struct fault_record *f) {
    struct buffer text = {0};
    links_print(&text, f, v->in->nodes + (uint32_t)json_integer_at(v->options, "spares"));
    return text_finish(&text);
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

/* A fault that touched nothing is called idle: it proves nothing. */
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
