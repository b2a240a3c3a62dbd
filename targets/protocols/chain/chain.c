/* Starts and steps a replica of a chain: epochs, proposals, and the dispatch of events. */
#include "targets/protocols/chain/chain_internal.h"

struct order order_arrange(const struct order *before, uint8_t head, uint32_t nodes) {
    struct order o = {.length = 1, .node = {head}};
    nodes &= ~(1u << head);
    for (uint8_t at = 0; at < before->length; at++)
        if (nodes >> before->node[at] & 1) o.node[o.length++] = before->node[at];
    EACH_PLACE(node, nodes & ~order_mask(before)) o.node[o.length++] = (uint8_t)node;
    return o;
}

void chain_send_after(struct chain_node *r, uint32_t nodes, const struct chain_message *m, uint64_t barrier,
                      struct effects *fx) {
    struct writer w = effects_scratch(fx);
    w.size = chain_message_encode(m, w.data, w.capacity);
    struct bytes message = effects_keep(&w, fx);
    if (barrier < r->meta_written) barrier = r->meta_written;
    EACH_PLACE(to, nodes & ~(1u << r->c.self)) effect_send((uint8_t)to, m->kind, message, barrier, fx);
}

void chain_send_all(struct chain_node *r, uint32_t nodes, const struct chain_message *m, struct effects *fx) {
    chain_send_after(r, nodes, m, 0, fx);
}

void chain_set_role(struct chain_node *r, uint8_t role, struct effects *fx) {
    r->role = role;
    effect_role(role, r->epoch, fx);
}

void chain_enter_epoch(struct chain_node *r, uint64_t epoch, uint8_t vote, struct effects *fx) {
    sometimes(fx, r->lead.reads.count, "a query waited while its tail's epoch ended");
    leadership_end(&r->lead, fx);
    leadership_begin(&r->lead, r->now);
    r->order.length = 0;
    r->targets = 0;
    r->head = r->heir = NODE_NONE;
    r->pre_voting = r->waits_for_lease = false;
    r->matched = r->log.commit;
    if (epoch == r->epoch) return;
    r->epoch = epoch;
    r->vote = vote;
    r->meta_written = log_write_vote(epoch, vote, fx);
}

void chain_follow_epoch(struct chain_node *r, uint64_t epoch, uint8_t vote, struct effects *fx) {
    chain_enter_epoch(r, epoch, vote, fx);
    r->failing_ns = 0;
    chain_set_role(r, ROLE_FOLLOWER, fx);
    chain_await_head(r, fx);
}

bool chain_append(struct chain_node *r, uint8_t kind, uint64_t token, struct bytes payload, struct effects *fx) {
    if (!log_write(&r->log, r->epoch, kind, token, payload, fx)) return false;
    r->matched = r->log.last;
    return true;
}

/* The update goes down the chain when it is on this disk. The client gets its answer when the head applies it. */
static void on_propose(struct chain_node *r, uint64_t token, struct bytes command, struct effects *fx) {
    assert(token != 0);
    if (r->role != ROLE_LEADER)
        effect_respond(token, STATUS_NOT_LEADER, r->head, fx);
    else if (r->heir != NODE_NONE || !log_has_room(&r->log, &r->c, command.size) ||
             !chain_append(r, ENTRY_COMMAND, token, command, fx))
        effect_respond(token, STATUS_BUSY, r->head, fx);
}

/* Learns the chain from a message of this epoch. Returns false if the sender has no such place in that chain. */
static bool accept_order(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    const struct order *o = &m->order;
    uint8_t sender = m->kind == CHAIN_HEARTBEAT ? o->node[0] : order_source(o, r->c.self);
    if (from != sender || o->node[0] == r->c.self) return false;
    if (r->order.length) return order_pack(o) == order_pack(&r->order);
    if (o->length < majority_of(r->c.nodes) || order_mask(o) & ~(uint32_t)mask_of_first(r->c.nodes)) return false;
    chain_join(r, o);
    r->pre_voting = false;
    if (r->role != ROLE_FOLLOWER) chain_set_role(r, ROLE_FOLLOWER, fx);
    return true;
}

static void on_message_of_epoch(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    if (m->order.length && !accept_order(r, from, m, fx)) {
        refuse_message(from, fx);
        return;
    }
    switch (m->kind) {
    case CHAIN_HEARTBEAT: chain_on_heartbeat(r, from, fx); break;
    case CHAIN_STATUS: chain_on_status(r, from, m, fx); break;
    case CHAIN_UPDATE: chain_on_update(r, from, m, fx); break;
    case CHAIN_ACK: chain_on_ack(r, from, m, fx); break;
    case CHAIN_SNAPSHOT: chain_on_chunk(r, from, m, fx); break;
    case CHAIN_SNAPSHOT_REPLY: chain_on_chunk_reply(r, from, m, fx); break;
    case CHAIN_CONFIRM: chain_on_confirm(r, from, m, fx); break;
    case CHAIN_CONFIRMED: chain_on_confirmed(r, from, m, fx); break;
    default: chain_on_hand_over(r, from, fx); break;
    }
}

static void on_message(struct chain_node *r, uint8_t from, struct bytes bytes, struct effects *fx) {
    struct chain_message m;
    if (!accept_message(&r->c, from, chain_message_decode(bytes, &m), fx)) return;
    if (m.kind == CHAIN_VOTE_REQUEST) {
        chain_on_vote_request(r, from, &m, fx);
        return;
    }
    /* A granted pre-vote names an epoch that nobody is in yet. */
    if (m.epoch > r->epoch && !(m.pre_vote && m.success && m.kind == CHAIN_VOTE_REPLY))
        chain_follow_epoch(r, m.epoch, NODE_NONE, fx);
    sometimes(fx, m.epoch < r->epoch && m.kind == CHAIN_UPDATE, "an update of an ended epoch arrived");
    if (m.kind == CHAIN_VOTE_REPLY)
        chain_on_vote_reply(r, from, &m, fx);
    else if (m.epoch == r->epoch)
        on_message_of_epoch(r, from, &m, fx);
    else if (m.kind == CHAIN_HEARTBEAT || m.kind == CHAIN_CONFIRM) /* tells the sender that its epoch has ended */
        chain_send(r, from, &(struct chain_message){.kind = CHAIN_VOTE_REPLY, .epoch = r->epoch}, fx);
}

static void on_tick(struct chain_node *r, struct effects *fx) {
    effect_timer(TIMER_TICK, r->c.heartbeat_ns, fx);
    if (r->role == ROLE_CANDIDATE)
        chain_candidate_tick(r, fx);
    else if (r->role == ROLE_LEADER)
        chain_head_tick(r, fx);
    chain_links_tick(r, fx);
    chain_tail_tick(r, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct chain_node *r = state;
    advance_time(&r->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(r, ev->message.from, ev->message.bytes, fx); break;
    case EVENT_TIMER:
        if (ev->timer.id == TIMER_ELECTION) chain_on_election_timer(r, fx);
        if (ev->timer.id == TIMER_TICK) on_tick(r, fx);
        break;
    case EVENT_PROPOSE: on_propose(r, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: chain_on_query(r, ev->read.token, fx); break;
    case EVENT_PERSISTED:
        r->written = ev->persisted.written;
        log_on_persisted(&r->log, ev);
        chain_count_votes(r, fx);
        chain_advance(r, fx);
        break;
    case EVENT_SNAPSHOT_TAKEN:
        log_on_snapshot_taken(&r->log, ev);
        chain_snapshot_if_due(r, fx);
        break;
    case EVENT_SNAPSHOT_INSTALLED: chain_on_installed(r, ev, fx); break;
    case EVENT_TRANSFER: chain_on_transfer(r, ev->transfer.to, fx); break;
    }
}

static size_t state_size(const struct config *c) {
    return sizeof(struct chain_node) + log_start_memory(c);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct chain_rules correct;
    struct chain_node *r = state;
    STATE_INIT(r, c, &correct, now_ns);
    log_start(&r->log, &r->lead, c, d, r + 1, fx);
    log_read_vote(d->meta, &r->epoch, &r->vote);
    r->restart_epoch = r->epoch;
    /* A node that restarts has forgotten the lease that it may have granted. */
    if (d->meta.size) chain_grant_lease(r, mask_of_first(c->nodes));
    chain_follow_epoch(r, r->epoch, r->vote, fx);
    effect_timer(TIMER_TICK, c->heartbeat_ns, fx);
}

static void probe(const void *state, struct probe *out) {
    const struct chain_node *r = state;
    *out = (struct probe){.role = r->role, .vote = r->vote, .leader = r->head, .term = r->epoch};
    out->lease_end_ns = r->lead.lease_until_ns;
    log_probe(&r->log, out);
}

static uint64_t matched(const void *state, uint8_t node) {
    const struct chain_node *r = state;
    return r->role == ROLE_LEADER && node < r->c.nodes ? r->watched[node].held : 0;
}

static void visit(const void *state, const struct visitor *v) {
    const struct chain_node *r = state;
    v->word(v->ctx, "epoch", r->epoch);
    v->word(v->ctx, "vote", r->vote);
    v->word(v->ctx, "role", r->role);
    v->word(v->ctx, "chain", order_pack(&r->order));
    v->word(v->ctx, "matched", r->matched);
    log_visit_indices(&r->log, v);
    v->word(v->ctx, "round", r->lead.round);
    log_visit_entries(&r->log, v);
}

static const char *check(const void *state) {
    const struct chain_node *r = state;
    if (r->matched < r->log.commit || r->matched > r->log.last) return "commit <= matched <= last log index";
    if ((r->role == ROLE_LEADER) != (r->order.length && r->order.node[0] == r->c.self)) return "the head leads";
    return log_check(&r->log);
}

/*| @term chain [targets/protocols]
 *| The bundled store on chain replication.
 *|
 *| It follows van Renesse and Schneider, *Chain Replication for Supporting High Throughput and Availability* (OSDI
 *| 2004). Updates enter at the *head* and pass from node to node. The *tail* commits them, and answers all queries. For
 *| faults, checks and reports, the head is the leader. An update takes one pass along the chain and back to the head,
 *| and all nodes of the chain sync it. The members of the cluster are fixed.
 *|
 *| Unlike in the paper, a majority votes for each chain, so every change of the chain counts as an election and begins
 *| a new *epoch*. A chain always has a majority of the nodes. So it survives as many failures as Raft, and acknowledged
 *| updates are on a majority of the disks. Any majority whose nodes reach each other is enough.
 *|
 *| - If the head is silent for an election timeout, the nodes ask for votes in the order of the chain, so its successor
 *|   usually becomes the head. The tail serves meanwhile.
 *| - If a middle node or the tail is silent, the head proposes the chain without it. Each node sends its unacknowledged
 *|   updates again. If they exceed one message, it first asks its successor which of them that one lacks.
 *| - If a node takes nothing from its predecessor for an election timeout, because a link is cut or a disk stalls, the
 *|   head removes it. If its own disk stalls, it steps down.
 *| - If too few nodes would remain, the head adds *spares*, the nodes outside the chain. Updates wait until these have
 *|   the history.
 *| - If a node returns, it is a spare. The tail sends it the log or a snapshot. When it has caught up, it becomes the
 *|   new tail.
 *|
 *| A slow node slows every update, since the head removes only nodes that make no progress. So `slow-follower` sets no
 *| limit on the chain's latency.
 *|
 *| Beside `log` and `local`, there are two [read modes](kv.md#reads). With `index`, the tail answers when a majority
 *| has confirmed that it knows no later epoch. This is linearizable whatever the clocks do. With `lease`, it answers at
 *| once, as in the paper. It renews its lease with a majority at each heartbeat. This is linearizable if no clock's
 *| rate is off by more than `clock_drift_ppm`. Clocks beyond the bound can make a query stale, but cannot lose an
 *| update.
 *|
 *| The scenario `costly-updates` has the costs of the paper's simulation. With a share *u* of updates
 *| (`--set updates=0.3`), the head needs 50 *u* ms for each operation and the tail 5 + 15 *u* ms, and the slower limits
 *| the throughput. The acknowledgement through the head adds one hop to the latency, but does not change this limit.
 *|
 *| Raft is slower there than the paper's primary with backups, which computes an update before it sends it. Raft
 *| applies an entry after the commit, and its followers apply one batch before they acknowledge the next, so their 20
 *| ms add to the leader's 50. `--set apply_cost=0` removes this cost. */
const struct protocol chain_protocol = {
    .name = "chain",
    .doc = "Chain replication (van Renesse and Schneider 2004); a majority decides each chain",
    .invariants = &chain_invariants,
    .mutants = chain_mutants,
    .reads_elsewhere = true,
    .leader_title = "the head",
    .remark = "answers writes from the head, syncs before each hop, and has a majority confirm the tail unless it "
              "holds a lease",
    .waits_for_all = true,
    .reads_known = 1u << READ_LOG | 1u << READ_INDEX | 1u << READ_LEASE | 1u << READ_LOCAL,
    .end_turn = chain_end_turn,
    .describe = chain_message_describe,
    .message_names = chain_message_names,
    .lay_out = chain_message_lay_out,
    LOG_PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){.meta_bytes = {9}},
};
