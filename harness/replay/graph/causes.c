/* Chooses the steps that a failure depended on. Every step depends on nearly all earlier ones, so each kind of
 * dependency has a distance, and the steps that are closest to the failure are chosen. */
#include "harness/replay/graph/graph.h"

enum distance { SAME = 0, CLOSE = 1, NEAR = 2, FAR = 4, DISTANCE_MAX = 9, UNREACHED = 100, CHOSEN };
enum { OPS_FOLLOWED = 6, INPUTS_SEARCHED = 64, ANSWERS_SHOWN = 4 };
enum { CANDIDACIES_UNUSUAL = 5 }; /* so many without a leader between them are part of any story */

struct search {
    const struct graph *g;
    uint8_t *distances; /* by step */
    uint32_t end;       /* later steps do not matter */
};

static void reach(struct search *s, uint32_t step, uint32_t distance) {
    if (step < s->end && s->distances[step] != CHOSEN && distance < s->distances[step])
        s->distances[step] = (uint8_t)distance;
}

static bool have_same_name(const char *a, const char *b) {
    size_t size = strcspn(a, " ");
    return size == strcspn(b, " ") && memcmp(a, b, size) == 0;
}

/* A decision rests on a quorum of messages, of which only the last one arrives in the deciding step. The others are the
 * latest of that name from each peer. An answer to a client may rest on any of them, as under a lease. */
static void reach_quorum(struct search *s, uint32_t step, uint32_t distance) {
    const struct graph *g = s->g;
    const struct graph_step *decision = &g->steps[step];
    bool by_peer = decision->peer != NODE_NONE;
    uint32_t heard = by_peer && !step_is_election(g, step) ? 1u << decision->peer : 0, searched = 0;
    for (uint32_t i = decision->previous; i != GRAPH_NONE && searched < INPUTS_SEARCHED; i = g->steps[i].previous) {
        const struct graph_step *input = &g->steps[i];
        if (input->input == INPUT_BOOT || step_effect(g, i, EFFECT_ROLE)) return;
        if (input->peer == NODE_NONE) continue;
        searched++;
        if (by_peer && !have_same_name(input->text, decision->text)) continue;
        bool old = step_gets_old_message(g, i);
        if (heard >> input->peer & 1 && !(old && step_is_election(g, step))) continue;
        heard |= 1u << input->peer;
        reach(s, i, distance + (old ? SAME : step_is_election(g, step) ? CLOSE : FAR));
    }
}

/* A step depends on the steps that gave its node its role, its vote, its configuration and its log. */
static void reach_state(struct search *s, uint32_t step, uint32_t distance) {
    static const uint8_t distances[GRAPH_EFFECT_OTHER + 1] = {
        [EFFECT_ROLE] = NEAR + 1,         [EFFECT_META] = FAR,
        [EFFECT_APPEND] = FAR + 1,        [EFFECT_TRUNCATE] = NEAR + 1,
        [EFFECT_SNAPSHOT_TAKE] = FAR + 2, [EFFECT_SNAPSHOT_RECEIVE] = NEAR + 1,
        [GRAPH_EFFECT_MEMBERS] = NEAR};
    const struct graph *g = s->g;
    uint32_t found = 0;
    bool restarted = false, changed_by_old_message = false;
    for (uint32_t i = g->steps[step].previous; i != GRAPH_NONE; i = g->steps[i].previous) {
        const struct graph_step *earlier = &g->steps[i];
        if (earlier->input == INPUT_BOOT && earlier->cause == GRAPH_NONE) return;
        if (earlier->input == INPUT_BOOT && !restarted) reach(s, i, distance + NEAR);
        restarted |= earlier->input == INPUT_BOOT;
        EACH_EFFECT(e, g, i) {
            if (!distances[e->kind] || found >> e->kind & 1) continue;
            found |= 1u << e->kind;
            bool old = !changed_by_old_message && step_gets_old_message(g, i);
            changed_by_old_message |= old;
            reach(s, i, distance + (old ? NEAR : distances[e->kind]));
        }
    }
}

/* A crash depends on the writes that it found unsynced, and on what the node sent after the first of them. */
static void reach_unsynced_writes(struct search *s, uint32_t crash, uint32_t distance) {
    const struct graph *g = s->g;
    uint32_t first = GRAPH_NONE, senders = 0;
    for (const struct graph_effect *e = g->effects; e < g->effects + g->effects_count; e++) {
        if (e->synced_by != crash) continue;
        reach(s, e->step, distance + (first == GRAPH_NONE || e->step == first ? NEAR : FAR + 2));
        if (first == GRAPH_NONE) first = e->step;
    }
    for (uint32_t i = first; i < crash && senders < 2; i++) {
        if (g->steps[i].node != g->steps[crash].node || !step_effect(g, i, EFFECT_SEND)) continue;
        reach(s, i, distance + CLOSE + senders++);
    }
}

static void reach_causes(struct search *s, uint32_t step, uint32_t distance) {
    const struct graph *g = s->g;
    const struct graph_step *at = &g->steps[step];
    bool direct = at->input != INPUT_MESSAGE || step_gets_old_message(g, step);
    reach(s, at->cause, distance + (direct ? SAME : NEAR));
    if (at->input == INPUT_DOWN) reach_unsynced_writes(s, step, distance);
    if (at->input == INPUT_DOWN || at->input == INPUT_BOOT) return;
    reach_state(s, step, distance);
    bool commits = at->state.role != ROLE_FOLLOWER && at->state.commit_index > state_before(g, step).commit_index;
    bool decides = distance == SAME && (!g->opaque || at->peer != NODE_NONE);
    if (decides || commits || step_is_election(g, step)) reach_quorum(s, step, distance);
    EACH_EFFECT(e, g, step) {
        uint32_t request = e->kind == EFFECT_SEND ? g->messages[e->message].request : GRAPH_NONE;
        if (request == GRAPH_NONE) continue;
        reach(s, g->messages[request].receiver, distance + NEAR);
        break;
    }
}

/* Follows an entry, given by its operation or else its index: where it was written, applied first, removed and lost. */
static void reach_entry(struct search *s, uint32_t op, uint64_t index, uint32_t distance) {
    const struct graph *g = s->g;
    uint64_t held[NODES_MAX] = {}, term = UINT64_MAX;
    uint32_t appliers = 0;
    for (const struct graph_effect *e = g->effects; e < g->effects + g->effects_count && e->step < s->end; e++) {
        uint8_t node = g->steps[e->step].node;
        bool matches = op != GRAPH_NONE ? e->op == op && !e->for_session : e->index == index && !e->is_record;
        if (e->kind == EFFECT_APPEND && matches) {
            reach(s, e->step, distance + (e->term != term ? CLOSE : held[node] && e->is_record ? FAR + 2 : FAR));
            if (write_is_unsynced_at_crash(g, e)) reach(s, e->synced_by, distance + CLOSE);
            held[node] = e->index;
            term = e->term;
        } else if (e->kind == EFFECT_APPLY && matches) {
            if (!(appliers >> node & 1)) reach(s, e->step, distance + (appliers ? FAR + 2 : CLOSE));
            appliers |= 1u << node;
        } else if (e->kind == EFFECT_TRUNCATE && e->index <= held[node]) {
            reach(s, e->step, distance + CLOSE);
            held[node] = 0;
        }
    }
}

/* Follows the entries that the failing step touched, and those that its answer or its log lacks. */
static void reach_entries_of_failure(struct search *s, uint32_t failure) {
    const struct graph *g = s->g;
    uint32_t kinds = 0;
    EACH_EFFECT(e, g, failure) {
        uint64_t answered = e->kind == EFFECT_SEND ? g->messages[e->message].index : UINT64_MAX;
        bool touches = e->kind == EFFECT_APPEND || e->kind == EFFECT_APPLY || e->kind == EFFECT_TRUNCATE;
        if ((!touches && answered == UINT64_MAX) || kinds >> e->kind & 1) continue;
        kinds |= 1u << e->kind;
        if (!e->is_record) reach_entry(s, GRAPH_NONE, touches ? e->index : answered + 1, CLOSE);
        if (e->op != GRAPH_NONE) reach_entry(s, e->op, 0, CLOSE);
    }
    uint64_t committed = 0, known = state_before(g, failure).last_index;
    for (uint32_t i = 0; i < failure; i++)
        if (g->steps[i].state.commit_index > committed) committed = g->steps[i].state.commit_index;
    if (committed)
        reach_entry(s, GRAPH_NONE, committed > known ? known + 1 : committed, committed > known ? NEAR : FAR);
}

/* A node program shows no entries. So this follows the news of a request instead: each node that may have heard it
 * passes it on with its next message to each node that has not. */
static void reach_news(struct search *s, uint32_t first) {
    const struct graph *g = s->g;
    uint32_t heard_in[NODES_MAX], told[NODES_MAX] = {}; /* a step; a mask of nodes */
    for (size_t i = 0; i < NODES_MAX; i++) heard_in[i] = i == g->steps[first].node ? first : GRAPH_NONE;
    for (uint32_t i = first; i < s->end; i++) {
        uint8_t node = g->steps[i].node;
        if (i < heard_in[node]) continue;
        if (i == heard_in[node]) reach(s, i, i == first ? CLOSE : FAR);
        if (g->steps[i].input == INPUT_DOWN) {
            reach(s, i, NEAR);
            heard_in[node] = GRAPH_NONE;
        }
        EACH_EFFECT(e, g, i) {
            const struct graph_message *m = &g->messages[e->message];
            if (m->to == NODE_NONE || heard_in[m->to] < i || told[node] >> m->to & 1) continue;
            told[node] |= 1u << m->to;
            reach(s, i, m->lost ? NEAR : FAR);
            if (m->receiver < heard_in[m->to]) heard_in[m->to] = m->receiver;
        }
    }
}

/* Shows an election that led nowhere: the candidate's next messages from its peers. */
static void reach_candidacy(struct search *s, uint32_t step, uint32_t distance) {
    const struct graph_step *steps = s->g->steps;
    reach(s, step, distance);
    for (uint32_t i = step + 1, answers = 0; i < s->end && answers < ANSWERS_SHOWN; i++) {
        if (steps[i].node != steps[step].node) continue;
        if (steps[i].peer == NODE_NONE && steps[i].input != INPUT_SYNC) return;
        reach(s, i, distance);
        answers += steps[i].peer != NODE_NONE;
    }
}

/* Without a step in which the failure showed, as in a check of liveness, it takes what each node did last, too. */
static void reach_context(struct search *s, uint64_t until_ns, bool with_last_steps) {
    const struct graph *g = s->g;
    uint32_t elections = 0, crashes = 0, changes = 0, candidacies = 0, nodes = 0;
    for (uint32_t i = s->end; i-- > 0;) {
        const struct graph_step *step = &g->steps[i];
        if (step->time_ns > until_ns) continue;
        if (step_is_election(g, i)) reach(s, i, NEAR + 1 + NEAR * elections++);
        if (step->input == INPUT_DOWN) reach(s, i, FAR + 1 + crashes++);
        if (step->state.role == ROLE_LEADER && step_effect(g, i, GRAPH_EFFECT_MEMBERS)) reach(s, i, NEAR + changes++);
        if (step_is_election(g, i)) candidacies = 0;
        bool campaigns = step->state.role == ROLE_CANDIDATE && step_effect(g, i, EFFECT_META);
        if (campaigns && ++candidacies == CANDIDACIES_UNUSUAL && elections <= 1) reach_candidacy(s, i, NEAR);
        if (!with_last_steps || nodes >> step->node & 1 || step->effects == GRAPH_NONE) continue;
        nodes |= 1u << step->node;
        reach(s, i, NEAR);
    }
}

struct causes causes_find(const struct graph *g, uint32_t failure, const struct check_result *c, uint64_t context_ns) {
    struct search s = {g, xmalloc(g->steps_count + 1), failure == GRAPH_NONE ? g->steps_count : failure + 1};
    memset(s.distances, UNREACHED, g->steps_count);
    reach(&s, failure, SAME);
    if (failure != GRAPH_NONE) reach_entries_of_failure(&s, failure);
    for (uint32_t i = c->ops_count > OPS_FOLLOWED ? c->ops_count - OPS_FOLLOWED : 0; i < c->ops_count; i++) {
        uint32_t answer = graph_answer(g, c->ops[i]);
        if (answer != GRAPH_NONE) reach(&s, g->messages[answer].sender, CLOSE);
        reach_entry(&s, c->ops[i], 0, CLOSE);
        uint32_t request = answer != GRAPH_NONE && g->opaque ? g->messages[answer].request : GRAPH_NONE;
        if (request != GRAPH_NONE && g->messages[request].receiver != GRAPH_NONE)
            reach_news(&s, g->messages[request].receiver);
    }
    reach_context(&s, context_ns, failure == GRAPH_NONE);
    struct causes found = {};
    while (s.end) {
        uint32_t closest = 0;
        for (uint32_t i = 0; i < s.end; i++)
            if (s.distances[i] <= s.distances[closest]) closest = i;
        uint32_t distance = s.distances[closest];
        if (distance > DISTANCE_MAX || found.count == CAUSES_MAX) break;
        s.distances[closest] = CHOSEN;
        found.steps[found.count++] = closest;
        reach_causes(&s, closest, distance);
    }
    free(s.distances);
    return found;
}
