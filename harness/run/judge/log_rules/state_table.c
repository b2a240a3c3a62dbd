/* Prints the states of nodes as a table, with the columns for which some row has a value. */
#include "harness/run/judge/log_rules/internal.h"

#include <stdio.h>
#include <sys/param.h>

#define STATES_SHOWN_MAX 24u

static const size_t number_offsets[STATE_FIELDS] = {
    [STATE_TERM] = offsetof(struct node_state, term),
    [STATE_LAST] = offsetof(struct node_state, last),
    [STATE_LAST_TERM] = offsetof(struct node_state, last_term),
    [STATE_COMMIT] = offsetof(struct node_state, commit),
    [STATE_COMMIT_TERM] = offsetof(struct node_state, commit_term),
    [STATE_APPLIED] = offsetof(struct node_state, applied),
    [STATE_APPLIED_TERM] = offsetof(struct node_state, applied_term),
    [STATE_HASH] = offsetof(struct node_state, hash),
    [STATE_DURABLE_TERM] = offsetof(struct node_state, durable_term),
    [STATE_DURABLE_LAST] = offsetof(struct node_state, durable_last),
};

static uint64_t number_of(const struct node_state *x, enum state_field field) {
    uint64_t number;
    memcpy(&number, (const char *)x + number_offsets[field], sizeof number);
    return number;
}

static int name_width(const struct facts *f) {
    size_t width = strlen("node");
    for (uint32_t node = 0; node < f->nodes; node++) width = MAX(width, strlen(node_name(node).text));
    return (int)width;
}

static struct phrase show_peers(const struct facts *f, const struct node_state *x, bool match) {
    struct phrase out = {""};
    for (size_t i = 0, size = 0; i < MIN(x->peers_count, NODES_MAX); i++) {
        const struct peer_progress *p = &f->states.reported.peers[x->peers_first + i];
        if (!(match ? p->has_match : p->has_next)) continue;
        size += (size_t)snprintf(out.text + size, sizeof out.text - size, "%s%s:%lu", size ? " " : "",
                                 node_name(p->node).text, match ? p->match : p->next);
    }
    return out;
}

static struct phrase show_members(const struct used_members *m) {
    struct phrase out = show("%lu: %s", m->index, node_names_of(m->voters).text);
    if (m->old_voters) string_append(out.text, sizeof out.text, "; old %s", node_names_of(m->old_voters).text);
    if (m->learners) string_append(out.text, sizeof out.text, "; learners %s", node_names_of(m->learners).text);
    return out;
}

static struct phrase show_field(const struct facts *f, const struct node_state *x, enum state_field field) {
    if (!(x->given >> field & 1)) return show("-");
    switch (field) {
    case STATE_ROLE:
        return show(x->role == ROLE_LEADER ? "leader" : x->role == ROLE_CANDIDATE ? "candidate" : "follower");
    case STATE_VOTE: return show("%s", node_name(x->vote).text);
    case STATE_DURABLE_VOTE: return show("%s", node_name(x->durable_vote).text);
    case STATE_HASH: return show("#%06lx", x->hash & 0xffffff); /* of the node's text, which is not kept */
    case STATE_MATCH:
    case STATE_NEXT: return show_peers(f, x, field == STATE_MATCH);
    case STATE_MEMBERS: return show_members(&x->members);
    default: return show("%lu", number_of(x, field));
    }
}

/* Prints the headings if x is NULL. The remark follows the last column, and may be "". */
static void print_row(const struct facts *f, const struct node_state *x, const int *widths, const char *remark,
                      struct buffer *out) {
    if (x)
        buffer_printf(out, "  %-*s %8.3f s", name_width(f), node_name(x->node).text, ns_to_seconds(x->from_ns));
    else
        buffer_printf(out, "  %-*s %10s", name_width(f), "node", "since");
    int padding = 0;
    for (enum state_field field = 0; field < STATE_FIELDS; field++) {
        if (!widths[field]) continue;
        struct phrase cell = x ? show_field(f, x, field) : show("%s", state_field_names[field]);
        buffer_printf(out, "%*s  %s", padding, "", cell.text);
        padding = widths[field] - (int)strlen(cell.text);
    }
    if (*remark) buffer_printf(out, "%*s  (%s)", padding, "", remark);
    buffer_printf(out, "\n");
}

void print_states(const struct facts *f, const struct node_state *rows, const struct phrase *remarks, size_t count,
                  struct buffer *out) {
    int widths[STATE_FIELDS] = {};
    for (const struct node_state *x = rows; x < rows + count; x++)
        EACH_PLACE(field, x->given & first_nodes(STATE_FIELDS)) {
            size_t width = MAX(strlen(show_field(f, x, field).text), strlen(state_field_names[field]));
            widths[field] = MAX(widths[field], (int)width);
        }
    print_row(f, nullptr, widths, "", out);
    for (size_t i = 0; i < count; i++) print_row(f, &rows[i], widths, remarks ? remarks[i].text : "", out);
}

/* A report may have only some fields. The numbers that it lacks stay as an earlier report had them. */
static void update_row(struct node_state *row, const struct node_state *x) {
    struct node_state old = *row;
    *row = *x;
    if (old.life != x->life || old.log != x->log) return;
    if (!state_has(x, STATE_BIT(ROLE))) row->role = old.role;
    row->given |= old.given & STATE_BIT(ROLE);
    EACH_PLACE(field, old.given & ~x->given & first_nodes(STATE_FIELDS)) {
        if (!number_offsets[field]) continue;
        memcpy((char *)row + number_offsets[field], (const char *)&old + number_offsets[field], sizeof row->term);
        row->given |= 1u << field;
    }

    /* A vote belongs to its term. */
    if (!(x->given & (STATE_BIT(TERM) | STATE_BIT(VOTE)))) {
        row->vote = old.vote;
        row->given |= old.given & STATE_BIT(VOTE);
    }
    if (!(x->given & (STATE_BIT(DURABLE_TERM) | STATE_BIT(DURABLE_VOTE)))) {
        row->durable_vote = old.durable_vote;
        row->given |= old.given & STATE_BIT(DURABLE_VOTE);
    }
}

/* Returns when the violation became certain, or UINT64_MAX if the result does not say. */
static uint64_t time_of_violation(const struct history *h, const struct check_result *violation) {
    uint64_t time_ns = 0;
    if (violation->ops_count == 0) return violation->has_period ? violation->to_ns : UINT64_MAX;
    for (uint32_t i = 0; i < violation->ops_count; i++) {
        uint32_t op = violation->ops[i];
        time_ns = MAX(time_ns, h->status[op] == OP_OK ? h->complete_ns[op] : h->invoke_ns[op]);
    }
    return time_ns;
}

/* Returns a remark if the process that made the report has ended or fallen silent by that time, or else "". */
static struct phrase describe_downtime(const struct history *h, const struct node_state *report, uint64_t time_ns) {
    uint64_t down_ns = 0, silent_ns = 0;
    bool is_down = false;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->node != report->node || s->time_ns > time_ns) continue;
        if (s->kind == SAMPLE_NO_ANSWER) silent_ns = s->time_ns;
        if (s->kind == SAMPLE_ROLE) silent_ns = 0;
        if (s->kind == SAMPLE_NODE_DOWN && !is_down) down_ns = s->time_ns;
        if (s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP) is_down = s->kind == SAMPLE_NODE_DOWN;
    }

    if (is_down) return show("down since %.3f s", ns_to_seconds(down_ns));
    if (down_ns > report->from_ns) return show("before its restart");
    return show("%s", silent_ns > report->from_ns ? "before it stopped answering" : "");
}

void append_node_states(const struct facts *f, struct check_result *violation) {
    const struct node_states *all = &f->states.reported;
    struct node_state rows[NODES_MAX] = {};
    uint64_t time_ns = time_of_violation(f->history, violation);
    for (size_t i = 0; i < all->count && time_ns != UINT64_MAX; i++)
        if (all->list[i].from_ns <= time_ns) update_row(&rows[all->list[i].node], &all->list[i]);
    size_t count = 0;
    for (size_t node = 0; node < NODES_MAX; node++)
        if (rows[node].given && (!violation->lies_in || violation->lies_in >> node & 1)) rows[count++] = rows[node];
    if (count == 0) return;
    struct phrase remarks[NODES_MAX];
    for (size_t i = 0; i < count; i++) remarks[i] = describe_downtime(f->history, &rows[i], time_ns);

    struct buffer text = {};
    if (violation->explanation && *violation->explanation) buffer_printf(&text, "%s", violation->explanation);
    if (text.size && text.data[text.size - 1] != '\n') buffer_printf(&text, "\n");
    buffer_printf(&text, "What the nodes had last reported at %.3f s:\n", ns_to_seconds(time_ns));
    print_states(f, rows, remarks, count, &text);
    free(violation->explanation);
    violation->explanation = (char *)text.data;
}

static bool changes_role_or_term(const struct node_state *before, const struct node_state *after) {
    return !before->given || before->life != after->life || before->role != after->role || before->term != after->term;
}

/* Inserts the row by its time. If there is no room, the oldest row goes. */
static void keep_latest(struct node_state rows[STATES_SHOWN_MAX], size_t *count, struct node_state row) {
    if (*count == STATES_SHOWN_MAX && row.from_ns < rows[0].from_ns) return;
    if (*count == STATES_SHOWN_MAX) memmove(rows, rows + 1, --*count * sizeof *rows);
    size_t at = (*count)++;
    for (; at > 0 && rows[at - 1].from_ns > row.from_ns; at--) rows[at] = rows[at - 1];
    rows[at] = row;
}

void print_states_before(const struct facts *f, const struct check_result *violation, struct buffer *out) {
    const struct node_states *all = &f->states.reported;
    uint64_t time_ns = time_of_violation(f->history, violation);
    size_t left[NODES_MAX] = {}, count = 0;
    for (size_t i = 0; i < all->count && time_ns != UINT64_MAX; i++)
        left[all->list[i].node] += all->list[i].from_ns <= time_ns;

    struct node_state latest[NODES_MAX] = {}, rows[STATES_SHOWN_MAX];
    for (size_t i = 0; i < all->count; i++) {
        const struct node_state *x = &all->list[i];
        if (!left[x->node] || x->from_ns > time_ns) continue;
        struct node_state before = latest[x->node];
        update_row(&latest[x->node], x);
        if (--left[x->node] < 2 || changes_role_or_term(&before, &latest[x->node]))
            keep_latest(rows, &count, latest[x->node]);
    }
    if (count) print_states(f, rows, nullptr, count, out);
}
