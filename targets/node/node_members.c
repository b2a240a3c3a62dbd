/* Follows the members of the cluster, tells peers and clients of them, joins a cluster, and decides whether a leader
 * passes a change of the members to its replica.
 *
 * The protocol and the connections go by the replica's own configuration. Nodes also tell each other of committed
 * configurations, because a leader does not tell a node that it has removed. That news only decides what the node says
 * to its clients and in its log. */
#include <stdio.h>
#include <stdlib.h>

#include "targets/node/node_internal.h"

bool node_is_out(const struct node *n) {
    return n->known.has_joined && !members_include(&n->known.members, n->o->self, n->known.id.incarnation);
}

void members_describe(const struct node *n, bool for_clients, struct wire_members *out) {
    *out = n->known;
    out->to = WIRE_CLIENT;
    if (for_clients && n->known.members.voters) return;
    out->members = n->used.members;
    out->index = n->used.index;
    out->committed = n->used.committed;
}

json_t *members_json(const struct members *m, uint8_t leader) {
    json_t *list = json_array();
    EACH_PLACE(place, members_all(m)) {
        struct sockaddr_in peer = member_peer_address(&m->id[place]), client = member_client_address(&m->id[place]);
        char peer_text[ADDRESS_TEXT_MAX], client_text[ADDRESS_TEXT_MAX];
        json_array_append_new(list, json_pack("{s:i, s:I, s:s, s:b, s:s, s:s}", "node", (int)place + 1, "incarnation",
                                              (json_int_t)m->id[place].incarnation, "status", member_status(m, place),
                                              "leader", place == leader, "peer_address", address_text(&peer, peer_text),
                                              "client_address", address_text(&client, client_text)));
    }
    return list;
}

const char *member_status(const struct members *m, uint32_t place) {
    return m->voters >> place & 1 ? "voter" : m->outgoing >> place & 1 ? "outgoing" : "learner";
}

static void log_unsaved(struct node *n, const struct error *e) {
    node_log_stranger(n, LOG_ERROR, "members_not_saved", json_pack("{s:s}", "reason", e->text));
}

bool members_begin_changes(struct node *n) {
    struct error e;
    if (n->changed) return true;
    if (incarnation_save(n, &e)) {
        log_unsaved(n, &e);
        return false;
    }
    peers_send_members(n);
    return true;
}

static void log_removal(struct node *n) {
    node_log(
        n, LOG_WARNING, "removed",
        json_pack("{s:s}", "reason",
                  "this node was removed from the cluster, and serves no requests; stop it and delete its folder"));
}

void members_learn(struct node *n, const struct members *m, uint64_t index) {
    struct error e;
    bool was_out = node_is_out(n), had_joined = n->known.has_joined;
    if (index <= n->known.index) return;
    n->known.members = *m;
    n->known.index = index;
    n->known.has_joined |= members_include(m, n->o->self, n->known.id.incarnation);
    if (incarnation_save(n, &e)) log_unsaved(n, &e);
    if (n->known.has_joined && !had_joined) node_log(n, LOG_INFO, "joined", nullptr);
    if (node_is_out(n) && !was_out) log_removal(n);
    n->members_unsent = true;
}

void members_follow_replica(struct node *n) {
    struct used_members now = n->used;
    const struct replica *r = n->replica;
    char text[MEMBERS_TEXT_MAX];
    if (replica_running(r)) now.members = *replica_members(r, &now.index, &now.committed);
    bool differs = !members_equal(&now.members, &n->used.members);
    if (differs || now.index != n->used.index || now.committed != n->used.committed) {
        n->used = now;
        n->members_unsent = true;
        if (differs && now.index)
            node_log(n, LOG_INFO, "members", json_pack("{s:s}", "members", members_text(&now.members, text)));
        if (now.committed) members_learn(n, &now.members, now.index);
        peers_follow_members(n);
    }
    if (n->members_unsent && n->changed) peers_send_members(n);
    if (n->members_unsent && n->o->protocol->change) clients_send_members(n);
    n->members_unsent = false;
}

static bool must_join(const struct node *n) {
    const struct members *m = &n->known.members;
    if (!n->o->join_count || node_is_out(n)) return false;
    return !n->known.has_joined || (!n->o->as_learner && !(m->voters >> n->o->self & 1));
}

static void start_joining(struct node *n) {
    const struct node_options *o = n->o;
    n->joining = (struct errand){.hub = &n->hub,
                                 .kind = ERRAND_ADD,
                                 .newcomer = o->peers[o->self],
                                 .as_learner = o->as_learner,
                                 .seeds_count = o->join_count,
                                 .view = n->known};
    memcpy(n->joining.seeds, o->join, sizeof o->join);
}

void members_open(struct node *n) {
    if (node_is_out(n)) log_removal(n);
    if (must_join(n)) start_joining(n);
    n->members_unsent = true;
    n->join_warning_ns = uv_hrtime() + 2 * NS_PER_S;
    members_follow_replica(n);
}

void members_tick(struct node *n) {
    struct errand *j = &n->joining;
    if (!j->hub) return;
    errand_tick(j);
    if (!must_join(n) || j->outcome == ERRAND_DONE) {
        errand_close(j);
        j->hub = nullptr;
        return;
    }
    if (j->outcome == ERRAND_REFUSED && !n->known.has_joined) {
        struct error e;
        error_set(&e, "cannot join the cluster: %s", j->why);
        j->hub = nullptr;
        node_give_up(n, NODE_REFUSED, e.text);
        return;
    }
    if (uv_hrtime() < n->join_warning_ns) return;
    n->join_warning_ns = uv_hrtime() + 5 * NS_PER_S;
    node_log(n, LOG_WARNING, "join_pending", json_pack("{s:o?}", "reason", json_string(j->why)));
    if (j->outcome != ERRAND_PENDING) start_joining(n);
}

/* Nodes that get a vote count as reachable, since they must catch up first. */
static int check_quorum(const struct node *n, const struct member_change *change, struct error *why) {
    const struct members *m = &n->used.members;
    uint32_t reachable = peers_reachable(n) | (change->voters & ~m->voters);
    struct members result = {.voters = (m->voters | change->voters) & (uint16_t)~(change->remove | change->learners)};
    if (!(m->voters & ~result.voters) || members_is_quorum(&result, reachable)) return 0;
    return error_set(why,
                     "the cluster would lose its quorum, because the leader cannot reach n%d; start or remove that "
                     "node first",
                     __builtin_ffs((int)(result.voters & ~reachable)));
}

static int check_addresses(const struct members *next, struct error *why) {
    EACH_PLACE(place, members_all(next)) {
        if (next->id[place].host != INADDR_ANY) continue;
        return error_set(why, "the leader knows n%u as 0.0.0.0, where new nodes cannot reach it; correct --peers",
                         place + 1);
    }
    return 0;
}

enum status changes_admit(struct node *n, const struct member_change *change, bool may_lose_quorum, struct error *why) {
    struct members next;
    struct probe p;
    *why->text = 0;
    if (!n->o->protocol->change) return STATUS_OK; /* The replica refuses it. */
    replica_probe(n->replica, &p);
    if (p.role != ROLE_LEADER) return STATUS_NOT_LEADER;
    members_follow_replica(n);
    if (members_step(&n->used.members, change, UINT32_MAX, &next) != CHANGE_NEXT) return STATUS_OK; /* no new entry */
    if (check_addresses(&next, why) || (!may_lose_quorum && check_quorum(n, change, why))) return STATUS_REFUSED;
    return members_begin_changes(n) ? STATUS_OK : STATUS_BUSY;
}

void members_close(struct node *n) {
    errand_close(&n->joining);
}
