/* Collects the states that the nodes report, from the answers of status() and from their logs. */
#include "harness/worlds/cluster/target_file/internal.h"

#include "base/cluster/service_sets.h"
#include "base/text.h"

#define STATES_MAX 2000000u /* about 300 MB */
/* Without rules, the states are only shown with a failure, so it is enough to keep some. */
#define SHOWN_PERIOD_NS (100 * NS_PER_MS)

static bool has_equal_peers(const struct node_states *all, const struct node_state *old, const struct state_report *r) {
    for (uint32_t i = 0; i < old->peers_count; i++) {
        const struct peer_progress *a = &all->peers[old->peers_first + i], *b = &r->peers[i];
        if (a->node != b->node || a->has_match != b->has_match || a->has_next != b->has_next || a->match != b->match ||
            a->next != b->next)
            return false;
    }
    return true;
}

static bool has_same_office(const struct node_state *a, const struct node_state *b) {
    return a->life == b->life && a->log == b->log && a->given == b->given && a->role == b->role && a->term == b->term;
}

static bool is_equal(const struct node_states *all, const struct node_state *a, const struct state_report *r) {
    const struct node_state *b = &r->state;
    return has_same_office(a, b) && a->epoch == b->epoch && a->vote == b->vote && a->last == b->last &&
           a->last_term == b->last_term && a->commit == b->commit && a->commit_term == b->commit_term &&
           a->applied == b->applied && a->applied_term == b->applied_term && a->hash == b->hash &&
           a->durable_term == b->durable_term && a->durable_vote == b->durable_vote &&
           a->durable_last == b->durable_last && have_same_members(a, b) && a->peers_count == b->peers_count &&
           has_equal_peers(all, a, r);
}

/* Nodes have the same log if they are of one kind and group, and no backup was restored between their starts. In a
 * system with several leaders, a node that names no group may have a log of its own. */
static uint64_t log_of(const struct cluster *c, const struct node_state *s) {
    const struct service *part = service_of_node(&c->parts, s->node);
    uint64_t group = s->log || !target_of_node(c->target, s->node)->several_leaders ? s->log : s->node + 1u;
    return hash_mix(hash_bytes(bytes_str(part ? part->name : ""), group), nodes_of(c)->states.restores[s->node]);
}

static uint8_t count_voters(const struct cluster *c, uint8_t node) {
    uint32_t voters = first_nodes(c->config.nodes) & ~c->world.roster.non_voters;
    return (uint8_t)mask_count(voters & services_siblings(&c->parts, node));
}

static void add_state(struct cluster *c, struct state_report *r, uint64_t time_ns) {
    struct node_states *all = &c->world.activity.states;
    struct node_state *s = &r->state;
    if (!*all->ignored && *r->ignored) snprintf(all->ignored, sizeof all->ignored, "%s", r->ignored);
    if (!s->given || world_is_byzantine(&c->world, s->node)) return;
    s->from_ns = s->to_ns = time_ns;
    s->life = nodes_of(c)->states.lives[s->node];
    s->log = log_of(c, s);
    s->voters = count_voters(c, s->node);

    size_t *latest = &nodes_of(c)->states.latest[s->node][s->is_logged];
    struct node_state *old = *latest ? &all->list[*latest - 1] : nullptr;
    if (old && is_equal(all, old, r)) {
        old->to_ns = time_ns;
        old->is_repeated = true;
        return;
    }
    if (old && !target_of_node(c->target, s->node)->promises.log_rules && has_same_office(old, s) &&
        time_ns < old->from_ns + SHOWN_PERIOD_NS)
        return;
    if (all->count == STATES_MAX) {
        all->dropped++;
        *latest = 0;
        return;
    }

    s->peers_first = (uint32_t)all->peers_count;
    for (uint32_t i = 0; i < s->peers_count; i++) {
        ARRAY_ROOM(all->peers, all->peers_count, nodes_of(c)->states.peers_capacity);
        all->peers[all->peers_count++] = r->peers[i];
    }
    ARRAY_ROOM(all->list, all->count, nodes_of(c)->states.capacity);
    all->list[all->count++] = *s;
    *latest = all->count;
}

static void add_answer(void *cluster, struct state_report *r, uint64_t host_ns) {
    add_state(cluster, r, run_time_ns(cluster, host_ns));
}

void states_read_answers(struct cluster *c) {
    third_party_take_states(nodes_of(c)->pool, c, add_answer);
}

void states_on_start(struct cluster *c, uint8_t node) {
    third_party_node_starts(nodes_of(c)->pool, node);
    states_read_answers(c);
    nodes_of(c)->states.lives[node]++;
    nodes_of(c)->states.restores[node] = c->world.roster.restores;
}

void states_on_log_line(struct cluster *c, uint8_t node, struct bytes line, enum line_loss loss, uint64_t time_ns) {
    struct node_states *all = &c->world.activity.states;
    struct state_report report;
    *report.ignored = 0;
    struct state_sources *sources = &nodes_of(c)->states;
    if (world_is_byzantine(&c->world, node)) return;
    enum state_line kind = third_party_read_state_line(nodes_of(c)->pool, node, line, &report);
    if (loss == LOST_STATE || (loss == LOST_TEXT && kind == STATE_LINE_CUT)) {
        if (all->unread_lines++ == 0)
            string_append(all->first_unread, sizeof all->first_unread, "%s: a line of more than 1 MiB",
                          node_name(node).text);
        return;
    }

    if (kind == STATE_LINE_NONE) return;
    if (kind == STATE_LINE_READ) {
        add_state(c, &report, time_ns);
    } else if (kind == STATE_LINE_CUT && sources->cut_lines[node] < sources->lives[node]) {
        sources->cut_lines[node]++; /* the end of a process can cut off one line */
        all->cut_lines++;
    } else if (all->unread_lines++ == 0) {
        string_append(all->first_unread, sizeof all->first_unread, "%s: %.200s", node_name(node).text,
                      *report.ignored ? report.ignored : message_text(line).text);
    }
}
