/* Puts a step of the graph into words: its input, its effects, and what is unusual about it. */
#include "harness/replay/graph/graph.h"

#include <stdarg.h>

#include "reports/reports.h"

enum { EFFECTS_SHOWN = 5, WRITES_SHOWN = 2, OP_TEXT_MAX = 60, APPLIES_COMPARED = 64 };

const struct graph_effect *step_effect(const struct graph *g, uint32_t step, uint8_t kind) {
    EACH_EFFECT(e, g, step) {
        if (e->kind == kind) return e;
    }
    return nullptr;
}

struct graph_state state_before(const struct graph *g, uint32_t step) {
    for (uint32_t i = g->steps[step].previous; i != GRAPH_NONE; i = g->steps[i].previous)
        if (g->steps[i].state.known) return g->steps[i].state;
    return (struct graph_state){};
}

bool step_is_election(const struct graph *g, uint32_t step) {
    return g->steps[step].state.role == ROLE_LEADER && step_effect(g, step, EFFECT_ROLE);
}

bool write_is_unsynced_at_crash(const struct graph *g, const struct graph_effect *e) {
    return e->synced_by != GRAPH_NONE && g->steps[e->synced_by].input == INPUT_DOWN;
}

/* Appends a clause to a list. `out` may be NULL. Returns true. */
PRINTF_LIKE(2, 3) static bool add_clause(struct buffer *out, const char *format, ...) {
    char text[400];
    va_list args;
    if (!out) return true;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    buffer_printf(out, "%s%s", out->size ? "; " : "", text);
    return true;
}

static void name_operation(const struct history *h, uint32_t op, struct buffer *out) {
    if (op >= h->count) return;
    struct buffer text = {};
    op_print_briefly(h, op, &text);
    size_t size = text.size < OP_TEXT_MAX ? text.size : OP_TEXT_MAX;
    while (size && size < text.size && (text.data[size] & 0xc0) == 0x80) size--; /* keeps UTF-8 whole */
    buffer_printf(out, " (operation %u: %.*s%s)", op, (int)size, (char *)text.data, size < text.size ? "..." : "");
    buffer_free(&text);
}

static void name_effect(const struct history *h, const struct graph_effect *e, struct buffer *out) {
    buffer_printf(out, "%s%s", e->text, e->for_session ? " (a new session)" : "");
    if (!e->for_session) name_operation(h, e->op, out);
}

static void name_endpoint(const struct graph *g, uint8_t node, uint32_t message, struct buffer *out) {
    if (node != NODE_NONE)
        buffer_printf(out, " n%u", node + 1u);
    else
        buffer_printf(out, " %s", message == GRAPH_NONE ? "a client" : g->messages[message].outsider);
}

void describe_input(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out) {
    const struct graph_step *s = &g->steps[step];
    buffer_printf(out, s->input == INPUT_MESSAGE ? "n%u gets \"%s\" from" : "n%u %s", s->node + 1u, s->text);
    if (s->input != INPUT_MESSAGE) return;
    name_endpoint(g, s->peer, s->message, out);
    if (s->message != GRAPH_NONE && !g->messages[s->message].for_session)
        name_operation(h, g->messages[s->message].op, out);
    if (s->time_ns - s->began_ns >= NS_PER_S / 10)
        buffer_printf(out, ", sent %.2f s earlier", ns_to_seconds(s->time_ns - s->began_ns));
}

/* A message to several nodes counts as one effect. Of a series of appends or applies, the first and last are named. */
void describe_effects(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out) {
    uint32_t shown = 0, left_out = 0;
    const struct graph_effect *last = nullptr, *last_apply = nullptr;
    EACH_EFFECT(e, g, step) {
        if (e->kind == EFFECT_APPLY) last_apply = e;
    }
    EACH_EFFECT(e, g, step) {
        const struct graph_message *m = e->kind == EFFECT_SEND ? &g->messages[e->message] : nullptr;
        const struct graph_effect *next = graph_effect_at(g, e->next);
        bool series = last && last->kind == e->kind;
        bool again = series && m && m->to != NODE_NONE && strcmp(last->text, e->text) == 0;
        bool within = series && !m && next && next->kind == e->kind;
        bool always = e->rare || e->kind == GRAPH_EFFECT_MEMBERS || e == last_apply;
        if (!again && !always && (within || shown >= EFFECTS_SHOWN)) {
            left_out++;
            continue;
        }
        bool named = m && last && last->op == m->op; /* an answer follows the apply of its operation */
        named |= m && g->opaque && m->request == g->steps[step].message;
        last = e;
        shown += !again;
        if (!again) add_clause(out, m ? "sends \"%s\" to" : "%s", m ? e->text : "");
        if (!m) name_effect(h, e, out);
        if (m) name_endpoint(g, m->to, e->message, out);
        if (m && !m->for_session && !named) name_operation(h, m->op, out);
        if (m && m->lost) buffer_printf(out, " (lost)");
    }
    if (left_out) add_clause(out, "and %u more", left_out);
}

/* Returns the step in which the node sent the message to which this step's message is the reaction. */
static uint32_t question_of(const struct graph *g, uint32_t step) {
    uint32_t i = g->steps[step].cause;
    if (i != GRAPH_NONE && g->steps[i].input == INPUT_SYNC) i = g->steps[i].cause;
    return i != GRAPH_NONE && g->steps[i].peer == g->steps[step].node ? g->steps[i].cause : GRAPH_NONE;
}

static bool remark_on_message(const struct graph *g, uint32_t step, struct buffer *out) {
    const struct graph_step *s = &g->steps[step];
    if (s->peer == NODE_NONE || s->cause == GRAPH_NONE) return false;
    struct graph_state sender = g->steps[s->cause].state, receiver = state_before(g, step);
    uint32_t question = question_of(g, step), since = question != GRAPH_NONE ? question : s->cause;
    bool old = false, overtaken = false, restarted = false, sender_crashed = false;
    for (uint32_t i = since + 1; i < step; i++) {
        const struct graph_step *t = &g->steps[i];
        overtaken |= t->node == s->node && t->peer == s->peer && t->cause != GRAPH_NONE && t->cause > s->cause;
        restarted |= t->node == s->node && t->input == INPUT_BOOT;
        sender_crashed |= t->node == s->peer && t->input == INPUT_DOWN && i > s->cause;
    }
    if (g->messages[s->message].receiver != step) old = add_clause(out, "this is a second copy of the message");
    if (receiver.role != ROLE_PEER && sender.known && sender.term && sender.term < receiver.term)
        old = add_clause(out, "n%u sent this in %s %lu, and n%u is already in %s %lu", s->peer + 1u, g->term_name,
                         sender.term, s->node + 1u, g->term_name, receiver.term);
    else if (overtaken)
        old = add_clause(out, "later messages from n%u arrived before this one", s->peer + 1u);
    if (restarted)
        old = add_clause(out, "the message %s before n%u restarted",
                         question != GRAPH_NONE ? "answers one from" : "was sent", s->node + 1u);
    if (sender_crashed) old = add_clause(out, "n%u has crashed since it sent the message", s->peer + 1u);
    return old;
}

bool step_gets_old_message(const struct graph *g, uint32_t step) {
    return remark_on_message(g, step, nullptr);
}

static void remark_on_crash(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out) {
    uint32_t count = 0;
    for (const struct graph_effect *e = g->effects; e < g->effects + g->effects_count; e++) {
        if (e->synced_by != step || count++ >= WRITES_SHOWN) continue;
        buffer_printf(out, count == 1 ? "not yet synced: " : ", ");
        name_effect(h, e, out);
    }
    if (count > WRITES_SHOWN) buffer_printf(out, ", and %u more", count - WRITES_SHOWN);
}

static void remark_on_restart(const struct graph *g, uint32_t step, struct buffer *out) {
    struct graph_state before = state_before(g, step), now = g->steps[step].state;
    if (now.known && now.term < before.term)
        add_clause(out, "it is back in %s %lu, and was in %s %lu before the crash", g->term_name, now.term,
                   g->term_name, before.term);
    if (now.known && now.last_index < before.last_index)
        add_clause(out, "its log ends at %lu, and ended at %lu before the crash", now.last_index, before.last_index);
}

/* Remarks on writes that a crash finds unsynced, and on a reply that follows them in the same step. */
static void remark_on_writes(const struct graph *g, uint32_t step, struct buffer *out) {
    const struct graph_step *s = &g->steps[step];
    bool wrote = false, replies = false;
    uint32_t crash = GRAPH_NONE;
    EACH_EFFECT(e, g, step) {
        replies |= wrote && e->kind == EFFECT_SEND && s->peer != NODE_NONE && g->messages[e->message].to == s->peer;
        wrote |= e->written && e->kind != EFFECT_SNAPSHOT_TAKE;
        if (write_is_unsynced_at_crash(g, e)) crash = e->synced_by;
    }
    if (crash != GRAPH_NONE)
        add_clause(out, "it %s at %.4f s before it has synced this", replies ? "has replied, and crashes" : "crashes",
                   ns_to_seconds(g->steps[crash].time_ns));
}

/* Compares the step with what the other nodes had done by then. */
static void remark_on_others(const struct graph *g, uint32_t step, struct buffer *out) {
    const struct graph_step *s = &g->steps[step], *leader = nullptr, *commit = nullptr;
    const struct graph_message *answer = nullptr;
    EACH_EFFECT(e, g, step) {
        const struct graph_message *m = e->kind == EFFECT_SEND ? &g->messages[e->message] : nullptr;
        if (m && m->index != UINT64_MAX && m->request != GRAPH_NONE) answer = m;
    }
    bool elected = step_is_election(g, step), reads = answer && !step_effect(g, step, EFFECT_APPLY);
    if (s->state.role == ROLE_PEER || (!answer && !elected)) return;
    uint64_t by_ns = answer ? g->messages[answer->request].sent_ns : s->time_ns;
    for (const struct graph_step *t = g->steps; t < s; t++) {
        if (t->time_ns <= by_ns && t->state.commit_index > (commit ? commit->state.commit_index : 0)) commit = t;
        if (t->node != s->node && t->state.term >= s->state.term + !elected &&
            step_is_election(g, (uint32_t)(t - g->steps)))
            leader = t;
    }
    if (leader)
        add_clause(out, "n%u became leader in %s %lu at %.4f s", leader->node + 1u, g->term_name, leader->state.term,
                   ns_to_seconds(leader->time_ns));
    const struct graph_effect *own = step_effect(g, step, EFFECT_APPEND); /* a new leader's first entry */
    uint64_t has = reads                                                  ? answer->index
                   : own && !own->is_record && own->term == s->state.term ? own->index - 1
                                                                          : s->state.last_index;
    if (commit && (reads || elected) && commit->state.commit_index > has)
        add_clause(out, "n%u's %s index %lu, but n%u had committed index %lu at %.4f s", s->node + 1u,
                   reads ? "answer reflects" : "log before this term ends at", has, commit->node + 1u,
                   commit->state.commit_index, ns_to_seconds(commit->time_ns));
    if (!reads || !commit || commit->state.commit_index <= has) return;
    uint32_t arrival = g->messages[answer->request].receiver,
             question = s->peer != NODE_NONE ? question_of(g, step) : GRAPH_NONE;
    if (arrival == step) add_clause(out, "n%u answers at once, without asking another node", s->node + 1u);
    if (question < arrival && arrival != GRAPH_NONE)
        add_clause(out, "n%u's message answers one from before the request arrived", s->peer + 1u);
}

struct entry_history {
    const struct graph_effect *applied; /* first, by any node */
    const struct graph_effect *held;    /* in the log of one node, as far as its effects show */
};

/* Looks at an index of the log as it was before the effect `end`. */
static struct entry_history entry_history(const struct graph *g, uint64_t index, const struct graph_effect *end) {
    struct entry_history found = {};
    for (const struct graph_effect *e = g->effects; e < end; e++) {
        if (e->kind == EFFECT_APPLY && e->index == index && !found.applied) found.applied = e;
        if (g->steps[e->step].node != g->steps[end->step].node) continue;
        if (e->kind == EFFECT_APPEND && e->index == index && !e->is_record) found.held = e;
        if ((e->kind == EFFECT_TRUNCATE && e->index <= index) || (e->kind == EFFECT_SNAPSHOT_RECEIVE && e->rare))
            found.held = nullptr;
    }
    return found;
}

static uint64_t last_applied_index(const struct graph *g, const struct graph_effect *end) {
    uint64_t index = 0;
    for (const struct graph_effect *e = g->effects; e < end; e++)
        if (e->kind == EFFECT_APPLY && e->index > index) index = e->index;
    return index;
}

/* Remarks on an applied entry that the step removes, that it applies differently, or that a new leader has not. */
static void remark_on_applied(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out) {
    if (g->steps[step].state.role == ROLE_PEER) return; /* an index may be a count of the node's own */
    uint32_t applies = 0;
    EACH_EFFECT(e, g, step) {
        bool elected = e->kind == EFFECT_ROLE && step_is_election(g, step);
        if (!elected && e->kind != EFFECT_TRUNCATE && (e->kind != EFFECT_APPLY || applies++ >= APPLIES_COMPARED))
            continue;
        uint64_t index = elected ? last_applied_index(g, e) : e->index;
        struct entry_history x = entry_history(g, index, e);
        if (!x.applied) continue;
        if (elected && x.held && x.held->term != x.applied->term)
            add_clause(out, "its log has index %lu of term %lu, but", index, x.held->term);
        else if (e->kind == EFFECT_TRUNCATE && x.held && x.held->term == x.applied->term)
            add_clause(out, "it removes index %lu, although", index);
        else if (e->kind == EFFECT_APPLY && e->op != x.applied->op && !e->for_session)
            add_clause(out, "another entry was applied at this index:");
        else
            continue;
        const struct graph_step *by = &g->steps[x.applied->step];
        buffer_printf(out, " at %.4f s n%u ", ns_to_seconds(by->time_ns), by->node + 1u);
        name_effect(h, x.applied, out);
        return;
    }
}

void describe_remarks(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out) {
    if (g->steps[step].input == INPUT_DOWN) remark_on_crash(g, h, step, out);
    if (g->steps[step].input == INPUT_BOOT) remark_on_restart(g, step, out);
    remark_on_message(g, step, out);
    remark_on_writes(g, step, out);
    remark_on_others(g, step, out);
    if (g->steps[step].input != INPUT_BOOT) remark_on_applied(g, h, step, out);
}
