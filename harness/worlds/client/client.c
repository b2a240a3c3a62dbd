/* The client's state machine: opens a session, sends the command, follows the leader and retries. */
#include "harness/worlds/client/client.h"

#include "targets/node/catalogue.h"
#include "targets/target.h"

#define BACKOFF_NS (20 * NS_PER_MS)
#define PAUSE_MAX_NS NS_PER_S
#define COMMAND_BYTES_MIN 256

static uint32_t equal_replies(const struct protocol *p, const struct mutant *m, uint32_t nodes) {
    if (!p || !p->tolerates_byzantine) return 0;
    return m && m->trusts_one_reply ? 1 : byzantine_max(p, nodes) + 1;
}

struct client_rules client_rules_of(const struct world_config *c, const struct world *w) {
    const struct mutant *m = c->mutant && *c->mutant ? mutant_find(c->mutant) : nullptr;
    const struct target *t = target_for_mutant(target_of(c->target ? c->target : ""), c->mutant);
    uint64_t pause_max_ns = c->op_timeout_ns / 4; /* so an operation gets several tries */
    if (pause_max_ns == 0 || pause_max_ns > PAUSE_MAX_NS) pause_max_ns = PAUSE_MAX_NS;
    return (struct client_rules){.nodes = c->nodes,
                                 .clients = c->clients - c->extra_clients,
                                 .two_hints = t->promises.session_order || t->reads_elsewhere,
                                 .session_reads = t->promises.session_order,
                                 .timeout_fails = m && m->kv_rules && m->kv_rules->timeout_fails,
                                 .never_waits = m && m->kv_rules && m->kv_rules->admit_all,
                                 .pinned = c->clients_pinned,
                                 .world = w,
                                 .other_sides = c->clients_stay_on_side ? w->roster.other_sides : nullptr,
                                 .backoff_ns = BACKOFF_NS,
                                 .pause_max_ns = pause_max_ns,
                                 .equal_replies = equal_replies(t->protocol, m, c->nodes - c->spares),
                                 .has_regions = c->regions.count,
                                 .leaderless = t->protocol && t->protocol->leaderless};
}

void client_reset(struct client *c, const uint8_t *nearest, uint32_t nodes) {
    struct buffer command = c->command;
    command.size = 0;
    *c = (struct client){.node = nearest[0], .command = command};
    memcpy(c->nearest, nearest, nodes);
}

void client_free(struct client *c) {
    buffer_free(&c->command);
}

static struct client_action send_after(uint64_t delay_ns) {
    return (struct client_action){.verb = CLIENT_SEND, .delay_ns = delay_ns};
}

static struct client_action end_op(struct client *c, struct history *h, enum op_status status, struct value result,
                                   const char *error) {
    c->state = CLIENT_IDLE;
    if (status == OP_INFO && c->outcome == TRY_ANSWERED) c->outcome = TRY_UNKNOWN;
    if (status == OP_INFO) c->session = c->sequence = 0; /* the client continues as a new process */
    return (struct client_action){.verb = CLIENT_DONE,
                                  .completion = {.op = c->op,
                                                 .node = c->node,
                                                 .status = status,
                                                 .result = result,
                                                 .error = error ? history_intern(h, error) : NO_STRING}};
}

static struct client_action fail_op(struct client *c, struct history *h, enum error_kind kind, const char *error) {
    struct client_action a = end_op(c, h, OP_FAIL, VALUE_OF_NIL, error);
    a.completion.error_kind = kind;
    return a;
}

void client_request_session(struct client *c, const struct client_rules *rules) {
    c->command.size = 0;
    buffer_reserve(&c->command, COMMAND_BYTES_MIN);
    struct kv_command opening = {.sequence = rules->equal_replies ? ++c->nonce : rules->clients};
    c->command.size = kv_command_encode(&opening, c->command.data, c->command.capacity);
}

void client_take_session(struct client *c, struct bytes result) {
    struct kv_result r;
    if (kv_result_decode(result, &r) && r.status == KV_OK) c->session = r.session;
}

/* Encodes and sends the command, or first a request for a session if one is needed. Retries send the same bytes. */
static struct client_action encode_and_send(struct client *c, const struct client_rules *rules, struct history *h) {
    const char *why = nullptr;
    struct kv_command command;
    command.session = command.sequence = 0;
    if (!kv_from_op(h, &c->pending, &command, &why))
        return fail_op(c, h, c->pending.f == OP_TXN && command.ops_count ? ERROR_WRONG_STEP : ERROR_OTHER, why);
    c->reads_only = kv_command_reads_only(&command);
    if (!c->reads_only && c->session == 0) { /* open a session first */
        client_request_session(c, rules);
        c->state = CLIENT_OPENING;
        return send_after(0);
    }
    if (!c->reads_only) {
        if (c->sequence == 0) c->sequence = kv_sequence_base(c->op); /* no other session of this run has this tag */
        command.session = c->session;
        command.sequence = ++c->sequence;
    } else if (rules->session_reads) {
        command.sequence = c->seen_index;
    } else if (rules->equal_replies) {
        command.sequence = ++c->nonce;
    }
    c->state = CLIENT_BUSY;
    buffer_reserve(&c->command, COMMAND_BYTES_MIN);
    size_t size;
    c->command.size = 0;
    while ((size = kv_command_encode(&command, c->command.data, c->command.capacity)) == 0) {
        if (c->command.capacity > (1u << 21))
            return fail_op(c, h, ERROR_OTHER, "the operation is too large for the store");
        buffer_reserve(&c->command, 2 * c->command.capacity);
    }
    c->command.size = size;
    return send_after(0);
}

/* A client asks a node that is no member only after a hint, or for as long as that node serves it. */
static bool may_ask_node(const struct client *c, const struct client_rules *rules, uint8_t node) {
    if (rules->world && rules->world->activity.vacant >> node & 1) return false;
    return !rules->other_sides || !(rules->other_sides[c->nearest[0]] >> node & 1);
}

static bool is_member(const struct client_rules *rules, uint8_t node) {
    return !rules->world || !((rules->world->roster.non_members | rules->world->activity.vacant) >> node & 1);
}

/* If the client's own node has been removed, the nearest voter becomes its own. */
static void follow_members(struct client *c, const struct client_rules *rules) {
    if (is_member(rules, c->nearest[0])) return;
    for (uint32_t at = 1; at < rules->nodes; at++) {
        uint8_t node = c->nearest[at];
        if (!is_member(rules, node) || rules->world->roster.non_voters >> node & 1) continue;
        memmove(c->nearest + 1, c->nearest, at);
        c->nearest[0] = node;
        if (c->pinned) c->node = node;
        return;
    }
}

struct client_action client_begin(struct client *c, const struct client_rules *rules, struct history *h,
                                  const struct world_op *op) {
    assert(c->state == CLIENT_IDLE);
    c->pending = *op;
    c->op = op->op;
    c->tries = 0;
    c->ambiguous = c->turned_away = false;
    c->pinned = rules->pinned && !op->anywhere && !op->through;
    c->through = op->anywhere ? 0 : op->through;
    follow_members(c, rules);
    if (c->pinned || !may_ask_node(c, rules, c->node)) c->node = c->nearest[0];
    if (op->through) c->node = (uint8_t)(op->through - 1);
    return encode_and_send(c, rules, h);
}

/* Chooses the next node in c->nearest that the client may ask. */
static void move_to_next_node(struct client *c, const struct client_rules *rules) {
    uint32_t at = 0;
    while (c->nearest[at] != c->node) at++;
    /* With regions, a client that loses its leader starts again at its own node. */
    bool home = c->hinted && at > 0 && rules->has_regions;
    do at = (at + 1) % rules->nodes;
    while (at && !(is_member(rules, c->nearest[at]) && may_ask_node(c, rules, c->nearest[at])));
    c->node = c->through ? (uint8_t)(c->through - 1) : c->nearest[home ? 0 : at];
    c->hinted = false;
}

static struct client_action retry_on_next_node(struct client *c, const struct client_rules *rules, uint8_t leader,
                                               struct prng *p) {
    bool hinted = !c->pinned && leader < rules->nodes && leader != c->node && may_ask_node(c, rules, leader);
    c->tries++;
    follow_members(c, rules);
    if (hinted) {
        c->node = leader;
        c->hinted = true;
    } else if (!c->pinned) {
        move_to_next_node(c, rules);
    }
    bool at_once = hinted && c->tries <= rules->nodes; /* outdated leader hints may form a cycle */
    return send_after(at_once ? 0 : prng_between(p, rules->backoff_ns / 2, rules->backoff_ns * 3 / 2));
}

/* An overloaded node is still the right one to ask. The pause doubles with each refusal, and halves with each answer.
 * After an answer, it also precedes the client's next operation. Otherwise the clients that have just been served would
 * take all room, and the others would starve. */
static struct client_action wait_for_room(struct client *c, const struct client_rules *rules, struct prng *p) {
    c->tries++;
    c->turned_away = true;
    c->pause_ns = c->pause_ns ? 2 * c->pause_ns : rules->backoff_ns;
    if (c->pause_ns > rules->pause_max_ns) c->pause_ns = rules->pause_max_ns;
    return send_after(prng_between(p, c->pause_ns / 2, c->pause_ns * 3 / 2));
}

static struct client_action on_result(struct client *c, const struct client_rules *rules, struct history *h,
                                      struct bytes result) {
    struct kv_result r;
    c->pause_ns = c->pause_ns > rules->backoff_ns ? c->pause_ns / 2 : 0;
    c->outcome = c->state == CLIENT_OPENING ? TRY_SESSION : TRY_ANSWERED;
    if (!kv_result_decode(result, &r)) return end_op(c, h, OP_INFO, VALUE_OF_NIL, "undecodable result");
    if (c->state == CLIENT_OPENING) {
        if (r.status != KV_OK) return fail_op(c, h, ERROR_OTHER, "no session");
        c->session = r.session;
        c->ambiguous = false; /* a second session does no harm */
        return encode_and_send(c, rules, h);
    }
    switch ((enum kv_status)r.status) {
    case KV_OK: return end_op(c, h, OP_OK, kv_to_value(h, &c->pending, &r), nullptr);
    case KV_CAS_MISMATCH: {
        struct client_action a = end_op(c, h, OP_FAIL, kv_to_value(h, &c->pending, &r), "cas mismatch");
        a.completion.error_kind = ERROR_MISMATCH;
        return a;
    }
    case KV_WRONG_TYPE: return fail_op(c, h, ERROR_OTHER, "wrong type");
    case KV_TOO_LARGE: {
        struct kv_command command;
        const char *why;
        bool appends = kv_from_op(h, &c->pending, &command, &why) && r.failed_at < command.ops_count &&
                       (command.ops[r.failed_at].f == OP_APPEND || command.ops[r.failed_at].f == OP_SET_ADD);
        return fail_op(c, h, appends ? ERROR_LIST_FULL : ERROR_OTHER, "too large");
    }
    case KV_BAD_COMMAND: return fail_op(c, h, ERROR_OTHER, "bad command");
    case KV_NO_LEASE: return fail_op(c, h, ERROR_OTHER, "no such lease");
    case KV_LEASE_EXISTS: return fail_op(c, h, ERROR_OTHER, "the lease exists already");
    case KV_COMPACTED: return fail_op(c, h, ERROR_OTHER, "compacted");
    case KV_UNSUPPORTED: return fail_op(c, h, ERROR_OTHER, "not supported by this protocol");
    case KV_NO_SESSION:
    case KV_STALE: break;
    }
    return end_op(c, h, OP_INFO, VALUE_OF_NIL, "session expired");
}

void client_saw(struct client *c, enum status status, uint64_t index) {
    if (status == STATUS_OK && index != NO_INDEX && index > c->seen_index) c->seen_index = index;
}

struct client_action client_on_reply(struct client *c, const struct client_rules *rules, struct history *h,
                                     struct prng *p, enum status status, uint8_t leader, struct bytes result) {
    assert(c->state != CLIENT_IDLE);
    c->outcome = status == STATUS_UNKNOWN ? TRY_UNKNOWN : TRY_REFUSED;
    if (c->pending.only && status != STATUS_OK) {
        if (!c->reads_only && (c->ambiguous || status == STATUS_UNKNOWN)) /* the recipe of a read may use the log */
            return end_op(c, h, OP_INFO, VALUE_OF_NIL, "the node cannot serve now");
        bool redirects = status == STATUS_NOT_LEADER;
        struct client_action a = fail_op(c, h, ERROR_OTHER, redirects ? "not the leader" : "the node cannot serve now");
        a.completion.refused = redirects;
        return a;
    }
    switch (status) {
    case STATUS_OK: return on_result(c, rules, h, result);
    case STATUS_UNKNOWN: /* the command left the node's log; its sequence number makes a retry safe */
        c->ambiguous = true;
        break;
    case STATUS_NOT_LEADER:
        /* Opening a session and reading change no data, so they can fail even after an ambiguous try. */
        if (c->pinned && (!c->ambiguous || c->reads_only || c->state == CLIENT_OPENING))
            return fail_op(c, h, ERROR_OTHER, "not the leader");
        break;
    case STATUS_REFUSED: /* an earlier try may still take effect */
        return c->ambiguous ? end_op(c, h, OP_INFO, VALUE_OF_NIL, "the store is full")
                            : fail_op(c, h, ERROR_OTHER, "the store is full");
    case STATUS_GIVEN_UP: /* answers only changes of the members */
    case STATUS_BUSY:
        if (leader == c->node && !rules->never_waits) return wait_for_room(c, rules, p);
        leader = NODE_NONE;
        break;
    }
    return retry_on_next_node(c, rules, leader, p);
}

struct client_action client_on_try_timeout(struct client *c, const struct client_rules *rules) {
    c->ambiguous = true;
    c->tries++;
    follow_members(c, rules);
    if (!c->pinned) move_to_next_node(c, rules);
    return send_after(0);
}

struct client_action client_on_connection_lost(struct client *c, const struct client_rules *rules, struct prng *p) {
    c->ambiguous = true;
    c->outcome = TRY_UNKNOWN;
    return retry_on_next_node(c, rules, NODE_NONE, p);
}

struct client_action client_on_op_timeout(struct client *c, struct history *h) {
    /* The client keeps its session, since opening another would add to the load. */
    if (c->turned_away && !c->ambiguous) return fail_op(c, h, ERROR_OTHER, "the store is busy");
    return end_op(c, h, OP_INFO, VALUE_OF_NIL, c->state == CLIENT_OPENING ? "timeout (opening a session)" : "timeout");
}
