/* Each slot has one timer, and checks its deadlines when the timer fires. Most operations end long before their
 * deadline, so they do not have to set or cancel a timer. */
#include "harness/worlds/client/slot.h"

enum { LATE_ANSWERS_MANY = 64 }; /* within one try_timeout; more than a few clients get after a pause of a node */
enum { SLOW_PERIODS = 3 }; /* of try_timeout; for so long after they have taken a late result, clients take the next */

static uint64_t now_ns(const struct client_slot *c) {
    return world_now_ns(c->all->world);
}

void slot_reset(struct client_slot *c, struct client_slots *all, uint32_t number) {
    uint8_t nearest[NODES_MAX] = {};
    struct client client = c->client;
    const struct world_config *config = all->config;
    regions_nearest(&config->regions, config->nodes, number, nearest);
    if (config->spares) { /* the founders share the clients as they would without spares */
        uint8_t founders[NODES_MAX] = {};
        regions_nearest(&config->regions, config->nodes - config->spares, number, founders);
        memmove(nearest + 1, nearest, (size_t)((uint8_t *)memchr(nearest, founders[0], config->nodes) - nearest));
        nearest[0] = founders[0];
    }
    client_reset(&client, nearest, config->nodes);
    client.nonce = kv_sequence_base(number);
    *c = (struct client_slot){.all = all, .number = number, .client = client, .timer_ns = UINT64_MAX};
    pools_join(&all->pools, config, &c->member, number, nearest[0]);

    struct client_pool *pool = c->member.pool;
    if (pool && !all->rules.leaderless) /* the own node would only redirect these requests */
        pool->route.is_starting = pool->reads.is_starting = false;
}

static void set_timer(struct client_slot *c) {
    uint64_t due = c->try_deadline_ns < c->op_deadline_ns ? c->try_deadline_ns : c->op_deadline_ns, now = now_ns(c);
    if (due < now) due = now;
    if (c->timer_ns <= due) return;
    c->timer_ns = due;
    c->all->schedule(c->all->world, due, false, c->number);
}

static void renew_token(struct client_slot *c) {
    c->token = ((uint64_t)c->number + 1) << 32 | ((c->token + 1) & UINT32_MAX);
    c->timed_out <<= 1;
}

/* How many tokens the slot has used after this one. */
static uint32_t age_of(const struct client_slot *c, uint64_t token) {
    return (uint32_t)(c->token - token);
}

static bool expects_session(const struct client_slot *c, uint8_t node) {
    return c->early.token && c->early.node == node && now_ns(c) < c->early.deadline_ns;
}

static bool send_request(struct client_slot *c, struct reply_tally *tally) {
    const struct client_slots *all = c->all;
    if (!all->rules.equal_replies) return all->send(c);

    uint8_t own = c->client.node;
    uint32_t nodes = mask_of_first(all->config->nodes - all->config->spares), asked = 0;
    if (all->rules.other_sides) nodes &= ~all->rules.other_sides[c->client.nearest[0]];
    EACH_PLACE(node, nodes) {
        c->client.node = (uint8_t)node;
        if (all->send(c)) asked |= 1u << node;
    }
    c->client.node = own;
    reply_tally_begin_try(tally, asked);
    return asked;
}

static void send_now(struct client_slot *c) {
    uint32_t nodes = c->all->config->nodes, gone = c->all->world->roster.dead | c->all->world->activity.vacant;
    for (uint32_t i = 0; c->client.pending.anywhere && gone >> c->client.node & 1 && i < nodes; i++)
        c->client.node = (uint8_t)((c->client.node + 1u) % nodes);
    renew_token(c);
    if (c->sent_tries++ == 0) {
        c->late_result_ns = 0;
        if (c->all->rules.equal_replies) c->tally = reply_tally_begin(0, c->all->rules.equal_replies);
    }
    c->node_of_try[c->token % TRIES_KEPT] = c->client.node;
    c->send_sequence = 0;
    c->try = (struct try_record){now_ns(c), UINT64_MAX, c->client.op, c->client.node};
    c->is_split = false;
    c->client.outcome = TRY_TIMEOUT; /* unless the node answers */
    c->client.turned_away = false;
    c->try_deadline_ns = c->client.pending.only ? UINT64_MAX : c->try.start_ns + c->all->config->try_timeout_ns;
    set_timer(c);
    /* A second request would leave a session unused, and enough of those make the store expire the others. */
    bool is_sent = c->client.state == CLIENT_OPENING && c->client.tries == 0 && expects_session(c, c->client.node);
    c->waiting = is_sent || send_request(c, &c->tally);
}

/* A cluster that was restored from a backup may never reach the index that the client saw before. */
static void forget_index_of_old_cluster(struct client_slot *c) {
    if (c->restores == c->all->world->roster.restores) return;
    c->restores = c->all->world->roster.restores;
    c->client.seen_index = 0;
}

static void record_try(struct client_slot *c, struct history *h) {
    if (!h->keeps_tries || c->try.end_ns != UINT64_MAX) return;
    c->try.end_ns = now_ns(c);
    c->try.outcome = c->client.outcome;
    history_add_try(h, c->try);
    if (c->is_split && c->try.outcome == TRY_ANSWERED) history_add_parts(h, c->parts, c->try.end_ns);
}

/* There is only one try: if no answer comes, the client's first write opens the session. */
static void preconnect(struct client_slot *c, uint8_t node, bool needs_session) {
    bool busy = c->client.state != CLIENT_IDLE || c->refusal.verb == CLIENT_DONE;
    if (needs_session) c->missed_session = busy;
    if (busy || expects_session(c, node)) return;
    c->client.node = node;
    if (needs_session && !c->client.session) {
        c->client.op = UINT32_MAX;
        client_request_session(&c->client, &c->all->rules);
        renew_token(c);
        c->early_tally = reply_tally_begin(0, c->all->rules.equal_replies);
        if (send_request(c, &c->early_tally))
            c->early = (struct early_session){c->token, now_ns(c) + c->all->config->try_timeout_ns, node};
    } else if (c->all->connect) {
        c->all->connect(c);
    }
}

static void share_outcome(struct client_slot *c, const struct completion *done) {
    struct client_pool *pool = c->member.pool;
    if (done->status == OP_INFO) pool->route.prepared = nullptr; /* the client has given up its session */
    if (c->client.outcome != TRY_ANSWERED) return;
    route_served(c->route, c->all->world, c->started_ns, c->client.node, c->client.nearest[0], c->client.hinted);
    if (!c->all->config->preconnect || c->client.pending.anywhere) return;

    if (!c->client.reads_only && !pool->has_written) {
        pool->has_written = true;
        pool->route.prepared = nullptr;
    }
    for (struct pool_member *m; (m = route_next_spare(c->route, &c->member));) {
        struct client_slot *spare = (void *)((char *)m - offsetof(struct client_slot, member));
        preconnect(spare, c->route->node, pool->has_written && c->route == &pool->route);
    }
    if (c->missed_session) preconnect(c, pool->route.node, true);
}

/* The client's node may have had no part in the result. */
static void name_answering_node(const struct client_slot *c, struct completion *done) {
    uint32_t agreeing = c->tally.agreeing;
    if (c->client.outcome == TRY_ANSWERED && !c->client.pending.through && agreeing && !(agreeing >> done->node & 1))
        done->node = (uint8_t)__builtin_ctz(agreeing);
}

static void slot_execute(struct client_slot *c, struct client_action a) {
    struct world *w = c->all->world;
    c->waiting = false;
    record_try(c, w->caller.history);
    if (a.verb == CLIENT_DONE) {
        c->sent_tries = 0;
        c->try_deadline_ns = c->op_deadline_ns = UINT64_MAX;
        c->send_sequence = 0;
        if (c->client.pause_ns) c->rested_ns = now_ns(c) + (c->client.outcome == TRY_ANSWERED ? c->client.pause_ns : 0);
        a.completion.client = c->number;
        if (c->all->rules.equal_replies) name_answering_node(c, &a.completion);
        if (c->all->ended) c->all->ended(w, &a.completion);
        if (c->route) share_outcome(c, &a.completion);
        w->caller.on_complete(w->caller.ctx, &a.completion);
    } else if (a.delay_ns == 0) {
        send_now(c);
    } else {
        c->try_deadline_ns = UINT64_MAX;
        c->send_sequence = c->all->schedule(w, now_ns(c) + a.delay_ns, true, c->number);
    }
}

static void share_move(struct client_slot *c, struct pool_route *route) {
    if (c->route) route_left(route, c->all->world, c->started_ns, c->try.node, c->client.node, c->client.hinted);
}

/* No replica sees the queues of the clients' links, or can refuse a request that waits in them. But they show in a
 * lasting stream of late answers. Clients then keep waiting instead of trying again. A node that returns after a fault
 * gives many late answers, too, but all at once. So there must be many in two periods in a row. */
static void note_late_answer(struct client_slots *all) {
    uint64_t now = world_now_ns(all->world), period_ns = all->config->try_timeout_ns;
    if (now - all->late_since_ns > period_ns) {
        all->had_many_late = all->late_answers >= LATE_ANSWERS_MANY && now - all->late_since_ns <= 2 * period_ns;
        all->late_since_ns = now;
        all->late_answers = 0;
    }
    if (++all->late_answers >= LATE_ANSWERS_MANY && all->had_many_late) all->congested_until_ns = now + 2 * period_ns;
}

/* A *late result* is one for an earlier try of the command that the client still wants. All tries have the same bytes,
 * so it is as true as the answer to the current try. If the store needs longer than try_timeout, there may be no other:
 * a replica joins a retry to the earlier try (requests.c) only if it is a write, and comes to that replica in time.
 *
 * So all clients take late results once a command has got a second one, some time after the first, and for as long as
 * these keep coming. A node that returns after a fault gives some, too, but all at once. The current tries are then
 * about to be answered, and only they show when and where the store served again. */
static bool note_late_result(struct client_slot *c) {
    uint64_t now = now_ns(c), period_ns = c->all->config->try_timeout_ns;
    if (c->all->rules.never_waits) return false;
    if (!c->late_result_ns) c->late_result_ns = now;
    if (now >= c->all->slow_until_ns && now - c->late_result_ns < period_ns / 2) return false;
    c->all->slow_until_ns = now + SLOW_PERIODS * period_ns;
    return true;
}

static bool takes_late_result(struct client_slot *c, uint64_t token, enum status status) {
    uint32_t age = age_of(c, token);
    return status == STATUS_OK && age < c->sent_tries && age < TRIES_KEPT && note_late_result(c);
}

/* With equal_replies, most answers come after their try has ended, because the first few decide it. They are late only
 * if the try timed out. It counts once, so a faulty node cannot make the clients wait by repeating its answers. */
static void note_if_timed_out(struct client_slot *c, uint64_t token) {
    uint32_t age = age_of(c, token);
    if (age >= TRIES_KEPT || !(c->timed_out >> age & 1)) return;
    c->timed_out &= ~(UINT64_C(1) << age);
    note_late_answer(c->all);
}

bool slot_tally(struct client_slot *c, uint8_t node, uint64_t token, enum status *status, uint8_t *hint,
                struct bytes result) {
    bool is_early = token == c->early.token;
    note_if_timed_out(c, token);
    bool ends_try = false;
    if (is_early || (c->waiting && token == c->token))
        ends_try = reply_tally_add(is_early ? &c->early_tally : &c->tally, node, status, *hint, result);
    else if (takes_late_result(c, token, *status))
        ends_try = reply_tally_add_result(&c->tally, node, result);
    if (!ends_try) return false;
    if (*status != STATUS_OK && !c->client.reads_only && c->client.state == CLIENT_BUSY) c->client.ambiguous = true;
    *hint = *status == STATUS_BUSY ? c->client.node : NODE_NONE;
    return true;
}

/* Lets a late result from this node end the current try, or a new one if the client is between two tries. */
static void return_to_node(struct client_slot *c, uint8_t node) {
    if (c->all->rules.equal_replies) node = c->client.node; /* each try has gone to all nodes */
    if (c->client.node != node) c->client.hinted = false;
    c->client.node = c->try.node = node;
    c->client.turned_away = false;
    if (c->try.end_ns != UINT64_MAX) c->try = (struct try_record){c->try.end_ns, UINT64_MAX, c->client.op, node};
}

static bool awaits_early_session(struct client_slot *c, enum status status, struct bytes result) {
    uint8_t node = c->early.node;
    c->early = (struct early_session){};
    if (c->client.state != CLIENT_OPENING) {
        if (status == STATUS_OK && !c->client.session) client_take_session(&c->client, result);
        return false;
    }
    if (c->waiting && c->try.node == node) return true;
    if (status != STATUS_OK || !c->sent_tries || !note_late_result(c)) return false;
    return_to_node(c, node);
    return true;
}

bool slot_awaits(struct client_slot *c, uint64_t token, enum status status, struct bytes result) {
    if (token == c->early.token) return awaits_early_session(c, status, result);
    bool is_current = c->waiting && token == c->token;
    if (!is_current || now_ns(c) - c->try.start_ns > c->all->config->try_timeout_ns) note_late_answer(c->all);
    if (is_current || !takes_late_result(c, token, status)) return is_current;
    return_to_node(c, c->node_of_try[token % TRIES_KEPT]);
    return true;
}

void slot_on_reply(struct client_slot *c, struct prng *p, enum status status, uint8_t leader, struct bytes result) {
    if (status == STATUS_OK) c->sent_tries = 0; /* the next try, if any, has another command */
    if (status == STATUS_OK && c->client.state == CLIENT_OPENING) c->opened_ns = now_ns(c);
    struct client_action a =
        client_on_reply(&c->client, &c->all->rules, c->all->world->caller.history, p, status, leader, result);
    if (a.verb == CLIENT_SEND) share_move(c, c->route);
    /* A pool that has left its own node doubles the load of another, which may keep that one overloaded. */
    if (c->client.turned_away && c->route) c->route->retry_ns = 0;
    slot_execute(c, a);
}

void slot_on_connection_lost(struct client_slot *c, struct prng *p) {
    struct client_action a = client_on_connection_lost(&c->client, &c->all->rules, p);
    share_move(c, c->route);
    slot_execute(c, a);
}

/* One timeout is enough for both reads and writes to leave a silent node. */
static void on_try_timeout(struct client_slot *c) {
    if (now_ns(c) < c->all->congested_until_ns && !c->all->rules.never_waits) {
        world_note(c->all->world, NOTE_PATIENT_CLIENTS);
        c->try_deadline_ns = c->all->congested_until_ns;
        set_timer(c);
        return;
    }
    c->timed_out |= 1;
    struct client_action a = client_on_try_timeout(&c->client, &c->all->rules);
    share_move(c, &c->member.pool->route);
    share_move(c, &c->member.pool->reads);
    share_move(c, &c->member.pool->local);
    slot_execute(c, a);
}

static struct pool_route *route_of(const struct client_slot *c, const struct world_op *op) {
    const struct client_rules *rules = &c->all->rules;
    struct client_pool *pool = c->member.pool;
    bool local_reads = rules->session_reads || c->all->config->reads == READ_LOCAL;
    if (!local_reads && !rules->two_hints && (op->f != OP_TXN || op->argument.size != 1)) return &pool->route;

    const char *why;
    struct kv_command command;
    if (!kv_from_op(c->all->world->caller.history, op, &command, &why) || !kv_command_reads_only(&command))
        return &pool->route;
    bool is_later_step = c->token && c->client.op == op->op; /* a recipe may expect to see its own writes */
    if (local_reads || (!is_later_step && command.ops_count == 1 && command.ops[0].f == KV_CHANGES))
        return &pool->local;
    return rules->two_hints ? &pool->reads : &pool->route;
}

/* A client stays with the leader, since its own node would only redirect it there, unless every node serves. */
static void take_route(struct client_slot *c, const struct world_op *op) {
    const struct world *w = c->all->world;
    struct client_pool *pool = c->member.pool;
    struct pool_route *r = c->route = route_of(c, op);
    uint8_t home = c->client.nearest[0];
    if (r->node != home && (r == &pool->local || (!r->hinted && r->node != w->ops->leader(w))))
        route_try_home(r, w, pool->endpoint, home);
    c->client.node = r->node;
    c->client.hinted = r->hinted;
}

/* Returns what is left of the client's pause. A client that has been idle for another pause forgets the overload. So
 * does one that sends a probe or a final read, since the pause would count as the time to recover. */
static uint64_t remaining_pause_ns(struct client_slot *c, const struct world_op *op, uint64_t now) {
    if (op->through || op->anywhere || now > c->rested_ns + c->client.pause_ns) c->client.pause_ns = c->rested_ns = 0;
    return c->rested_ns > now ? c->rested_ns - now : 0;
}

uint8_t slot_submit(struct client_slot *c, const struct world_op *op) {
    const struct client_slots *all = c->all;
    uint64_t now = now_ns(c);
    c->op_deadline_ns = now + (op->timeout_ns ? op->timeout_ns : all->config->op_timeout_ns);
    c->try_deadline_ns = UINT64_MAX;
    c->started_ns = now;
    c->route = nullptr;
    forget_index_of_old_cluster(c);
    if (!op->through) take_route(c, op);
    struct client_action a = client_begin(&c->client, &all->rules, all->world->caller.history, op);
    uint8_t node = c->client.node;
    if (a.verb == CLIENT_DONE) { /* on_complete must not be called from inside submit */
        c->refusal = a;
        c->route = nullptr;
        c->op_deadline_ns = now;
        set_timer(c);
    } else {
        if (c->client.pause_ns) a.delay_ns = remaining_pause_ns(c, op, now);
        if (a.delay_ns) renew_token(c); /* a late answer to the last operation must not seem to be for this one */
        slot_execute(c, a);
    }
    return node;
}

/* A client gives up its session with a write whose outcome is unknown. But if opening that session has taken most of
 * the write's time, the next write would fare no better, so it keeps the session. Its next sequence number is higher,
 * so the store applies the two writes in order, or the first not at all. */
static void on_op_timeout(struct client_slot *c, uint64_t now) {
    uint64_t session = c->client.session, sequence = c->client.sequence;
    c->timed_out |= c->waiting;
    struct client_action end = client_on_op_timeout(&c->client, c->all->world->caller.history);
    if (c->opened_ns > c->started_ns + (now - c->started_ns) / 2) {
        c->client.session = session;
        c->client.sequence = sequence;
    }

    end.completion.node = c->try.node; /* the client may have chosen the next node, but has not asked it */
    if (c->all->rules.timeout_fails) end.completion.status = OP_FAIL;
    slot_execute(c, end);
}

void slot_on_timer(struct client_slot *c) {
    uint64_t now = now_ns(c);
    if (c->timer_ns > now) return; /* an earlier timer has replaced this timer */
    c->timer_ns = UINT64_MAX;
    if (c->refusal.verb == CLIENT_DONE) {
        struct client_action refusal = c->refusal;
        c->refusal.verb = CLIENT_SEND;
        slot_execute(c, refusal);
    } else if (c->client.state == CLIENT_IDLE) {
        return;
    } else if (now >= c->op_deadline_ns) {
        on_op_timeout(c, now);
    } else if (now >= c->try_deadline_ns) {
        on_try_timeout(c);
    } else {
        set_timer(c);
    }
}

void slot_on_send(struct client_slot *c, uint64_t sequence) {
    if (c->client.state != CLIENT_IDLE && c->send_sequence == sequence) send_now(c);
}
