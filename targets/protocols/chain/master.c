/* The duties of the paper's master (section 3), which the head performs: it detects failures, removes failed nodes
 * from the chain, and extends the chain with nodes that have caught up. Each change is a new epoch (election.c). */
#include "targets/protocols/chain/chain_internal.h"

/* Long enough to try several chains, and short enough for another head to serve within ten election timeouts. */
enum { REPAIR_TIMEOUTS = 4 };

/* The first chain follows no failure, so it is trusted unless it commits nothing within a heartbeat. */
static bool is_in_doubt(const struct chain_node *r) {
    if (r->epoch > 1) return !chain_is_proven(r);
    return !chain_has_worked(r) && r->now - r->began_ns >= r->c.heartbeat_ns;
}

/* The head sends heartbeats to all nodes, and each answers with how much of the log it has.
 *
 * Spares probe their links and tell the head which are silent. So do the nodes of a new chain, until it is *proven*: it
 * has committed an entry and lasted three election timeouts. The first chain probes only if it commits nothing. The
 * head keeps and proposes only chains that avoid the silent links, and whose tail reaches a majority. */
static void send_heartbeats(struct chain_node *r, struct effects *fx) {
    uint32_t trusted = is_in_doubt(r) ? 0 : order_mask(&r->order);
    struct chain_message m = {.kind = CHAIN_HEARTBEAT, .epoch = r->epoch, .order = r->order};
    chain_send_all(r, mask_of_first(r->c.nodes), &m, fx);
    struct chain_message ask = {.kind = CHAIN_CONFIRM, .epoch = r->epoch, .wants_ack = true};
    chain_send_all(r, mask_of_first(r->c.nodes) & ~trusted, &ask, fx);
    EACH_PLACE(node, trusted) r->watched[node].silent = 0;
}

/* A former tail may serve queries until its lease ends, or until it learns of this epoch. A vote reports the lease that
 * the voter has granted. The new head forwards nothing until that lease has ended, or the former tail has joined the
 * new epoch. */
static bool lease_is_outstanding(const struct chain_node *r) {
    EACH_PLACE(holder, mask_of_first(r->c.nodes) & ~r->votes) {
        if (r->now < r->leased_until_ns[holder]) return true;
    }
    return false;
}

/* Only an entry of this epoch can commit those before it. If the log is crowded, the head adds that entry only when the
 * chain has proved to work, so that epochs that commit nothing cannot fill the log. */
static void open_epoch(struct chain_node *r, struct effects *fx) {
    if (r->waits_for_lease) r->waits_for_lease = lease_is_outstanding(r);
    if (log_term(&r->log, r->log.last) != r->epoch &&
        (log_has_room(&r->log, &r->c, 0) || r->watched[order_tail(&r->order)].held == r->log.last))
        chain_append(r, ENTRY_NOOP, 0, bytes_of(nullptr, 0), fx);
    chain_advance(r, fx);
}

void chain_become_head(struct chain_node *r, struct effects *fx) {
    for (uint8_t i = 0; i < r->c.nodes; i++) r->watched[i] = (struct watched){.progress_ns = r->now};
    r->lap_ns = r->now;
    r->lap_commit = 0;
    r->waits_for_lease = lease_is_outstanding(r) && !PLANTED_BUG(r, ignores_old_lease);
    sometimes(fx, true, "a node became the head");
    sometimes(fx, r->waits_for_lease, "a new head waited for the lease of a former tail");
    sometimes(fx, r->log.last > r->log.commit, "a new head had unacknowledged updates");
    chain_set_role(r, ROLE_LEADER, fx);
    chain_join(r, &r->proposed);
    r->matched = r->log.last;
    send_heartbeats(r, fx);
    open_epoch(r, fx);
}

static void note_progress(struct chain_node *r, uint8_t node, uint64_t held, uint64_t received) {
    struct watched *w = &r->watched[node];
    if (held > w->held || received != w->received) w->progress_ns = r->now;
    if (held > w->held) w->held = held;
    w->received = received;
}

void chain_hand_over_if_ready(struct chain_node *r, struct effects *fx) {
    if (r->heir == NODE_NONE) return;
    bool in_chain = order_mask(&r->order) >> r->heir & 1;
    if (r->watched[r->heir].held < r->log.last && !(in_chain && r->log.commit == r->log.last)) return;
    chain_send(r, r->heir, &(struct chain_message){.kind = CHAIN_HAND_OVER, .epoch = r->epoch}, fx);
}

void chain_on_status(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    if (r->role != ROLE_LEADER || m->index > r->log.last) return;
    r->watched[from].heard_ns = r->now;
    r->watched[from].failed = m->failed;
    r->votes |= 1u << from;
    note_progress(r, from, m->index, m->offset);
    open_epoch(r, fx);
    chain_hand_over_if_ready(r, fx);
}

void chain_on_heartbeat(struct chain_node *r, uint8_t from, struct effects *fx) {
    bool changed = r->role != ROLE_FOLLOWER;
    r->contact_ns = r->now;
    r->head = from;
    r->pre_voting = false;
    if (chain_is_proven(r)) r->found_no_chain = false;
    if (changed) chain_set_role(r, ROLE_FOLLOWER, fx);
    chain_await_head(r, fx);
    struct chain_message status = {.kind = CHAIN_STATUS,
                                   .epoch = r->epoch,
                                   .failed = chain_tail_has_failed(r),
                                   .index = chain_held(r),
                                   .offset = r->log.receiver.offset};
    chain_send(r, from, &status, fx);
}

struct health {       /* masks of nodes */
    uint32_t alive;   /* answers heartbeats, or has not had the time to */
    uint32_t working; /* also takes what its predecessor has; a broken link or a stalled disk prevents that */
};

static struct health assess(struct chain_node *r) {
    struct health h = {};
    note_progress(r, r->c.self, chain_held(r), 0);
    r->watched[r->c.self].heard_ns = r->now;
    r->watched[r->c.self].failed = false;
    for (uint8_t i = 0; i < r->c.nodes; i++) {
        struct watched *w = &r->watched[i];
        uint64_t offered = i == r->c.self ? r->log.last : r->watched[order_source(&r->order, i)].held;
        if (w->held >= offered || r->waits_for_lease) w->progress_ns = r->now;
        if (!chain_is_recent(r, w->heard_ns ? w->heard_ns : r->began_ns)) continue;
        h.alive |= 1u << i;
        if (!w->failed && chain_is_recent(r, w->progress_ns) && !chain_lacks_links(r, i)) h.working |= 1u << i;
    }
    return h;
}

/* Returns the nodes that hold all that was committed one election timeout ago, and could be the tail. It looks once in
 * each such period. */
static uint32_t caught_up(struct chain_node *r) {
    uint32_t nodes = 0;
    if (chain_is_recent(r, r->lap_ns)) return 0;
    for (uint8_t i = 0; i < r->c.nodes; i++)
        if (r->lap_commit && r->watched[i].held >= r->lap_commit && chain_may_be_tail(r, i)) nodes |= 1u << i;
    r->lap_ns = r->now;
    r->lap_commit = chain_has_worked(r) ? r->log.commit : 0;
    return nodes;
}

/* Keeps the order of the `kept` nodes, and fills the chain up to a majority. The head cannot tell a broken link from a
 * stalled disk at once, so if it needs nodes that do not work, it tries any chain that the known links allow. Returns
 * false if there is none. */
static bool plan_chain(struct chain_node *r, uint32_t kept, struct health h, struct order *next) {
    struct order wanted = order_arrange(&r->order, r->c.self, kept);
    *next = (struct order){.length = 1, .node = {r->c.self}};
    if (mask_count(h.working) >= majority_of(r->c.nodes)) {
        for (uint8_t at = 1; at < wanted.length; at++)
            if (chain_may_follow(r, next, wanted.node[at])) next->node[next->length++] = wanted.node[at];
        if (chain_complete(r, next, h.working)) return true;
    }
    next->length = 1;
    return chain_complete(r, next, h.alive);
}

/* The probes do not reveal every cause of a failure, so the head has only a limited time to find a chain that lasts. */
static bool repair_is_overdue(struct chain_node *r, uint32_t failed) {
    if (!failed && chain_is_proven(r)) r->failing_ns = 0;
    if (failed && !r->failing_ns) r->failing_ns = r->now;
    return failed && r->now - r->failing_ns > REPAIR_TIMEOUTS * r->c.election_timeout_ns;
}

/* A head that finds no chain steps down. It does so at once if the links allow none. Whatever the probes say, it also
 * steps down if its chains still fail four election timeouts after the first failure, and none was proven in between.
 * Until some chain is proven, it then waits four more election timeouts before it asks for votes, so that another node
 * becomes the head. */
static void repair_chain(struct chain_node *r, struct health h, struct effects *fx) {
    uint32_t present = order_mask(&r->order), joining = caught_up(r) & h.working & ~present;
    uint32_t failed = present & ~h.working & ~(1u << r->c.self);
    bool overdue = repair_is_overdue(r, failed);
    if (!failed && !joining) return;
    struct order next;
    if (overdue || !plan_chain(r, (present & ~failed) | joining, h, &next)) {
        r->found_no_chain = true;
        chain_follow_epoch(r, r->epoch, r->vote, fx);
        return;
    }
    uint8_t tail = order_tail(&r->order);
    if (order_pack(&next) == order_pack(&r->order) && !r->watched[tail].failed) return;
    sometimes(fx, !(order_mask(&next) >> tail & 1), "the tail was being removed");
    sometimes(fx, present & ~order_mask(&next) & ~(1u << tail), "a middle node was being removed");
    sometimes(fx, order_mask(&next) & ~present, "the chain was being extended");
    chain_campaign(r, next, fx);
}

void chain_head_tick(struct chain_node *r, struct effects *fx) {
    struct health h = assess(r);
    uint32_t majority = majority_of(r->c.nodes);
    bool own_disk_stalls = !(h.working >> r->c.self & 1) && mask_count(h.working) >= majority;
    if (mask_count(h.alive) < majority || own_disk_stalls) {
        chain_follow_epoch(r, r->epoch, r->vote, fx);
        return;
    }
    if (r->heir != NODE_NONE && !chain_is_recent(r, r->transfer_ns)) r->heir = NODE_NONE;
    if (chain_is_proven(r)) r->found_no_chain = false;
    repair_chain(r, h, fx);
    if (r->role != ROLE_LEADER) return;
    send_heartbeats(r, fx);
    open_epoch(r, fx);
}

void chain_on_transfer(struct chain_node *r, uint8_t to, struct effects *fx) {
    if (r->role != ROLE_LEADER || r->c.nodes == 1) return;
    if (to == NODE_NONE) to = r->order.node[1];
    if (to >= r->c.nodes || to == r->c.self) return;
    r->heir = to;
    r->transfer_ns = r->now;
    chain_hand_over_if_ready(r, fx);
}

/* The former head leaves the chain, since it may be about to stop. Otherwise it soon joins again as the tail. */
void chain_on_hand_over(struct chain_node *r, uint8_t from, struct effects *fx) {
    if (from != r->head || r->log.installing) return;
    uint32_t nodes = order_mask(&r->order) | 1u << r->c.self;
    if (mask_count(nodes) > majority_of(r->c.nodes)) nodes &= ~(1u << from);
    chain_campaign(r, order_arrange(&r->order, r->c.self, nodes), fx);
}
