/* The mechanisms of membership: nodes that join and leave, and the operator's requests for changes. A request and its
 * answer cross the links of client 0, so faults on those links affect them. */
#include <stdio.h>

#include "harness/worlds/sim/sim_internal.h"

/* The operator waits for an answer in periods of a few election timeouts. It waits for more than one period only while
 * the leader works on the request, which is long enough to hear that the leader has given up. */
enum { PERIOD_ELECTION_TIMEOUTS = 3, PERIODS_MAX = 10 };

static bool view_of(struct world *w, uint8_t node, struct members_view *out) {
    const struct sim_node *n = &((struct sim *)w)->node[node];
    if (!n->up) return false;
    out->members = *replica_members(n->replica, &out->version, &out->committed);
    return out->members.voters != 0;
}

static struct member_id enlist(struct world *w, uint8_t node) {
    struct sim *s = (struct sim *)w;
    struct sim_node *n = &s->node[node];
    assert(w->activity.vacant >> node & 1);
    struct disk_counters counters = n->disk.counters; /* the run's totals, and the evidence of faults */
    sim_disk_clear(&n->disk);
    n->disk.counters = counters;
    n->incarnation++;
    n->probe = (struct probe){.leader = NODE_NONE};
    w->activity.vacant &= ~(1u << node);
    faults_reapply(&s->faults, node);
    if (checks_reads(s)) reads_observe_reset(&s->reads, node, true);
    if (s->config.invariants) oracle_enlist(s->oracle, node, n->incarnation);
    if (world_is_traced(w))
        trace_node(s, TRACED_STEP, node, "is set up with an empty disk, as incarnation %u", n->incarnation);
    sim_hash_word(s, hash_mix(node, n->incarnation));
    node_start_soon(n);
    return (struct member_id){.incarnation = n->incarnation};
}

static void retire(struct world *w, uint8_t node) {
    struct sim *s = (struct sim *)w;
    if (w->activity.vacant >> node & 1) return;
    if (world_is_traced(w)) trace_node(s, TRACED_STEP, node, "is retired");
    node_crash(&s->node[node], nullptr);
    faults_vacate(&s->faults, node);
    w->activity.vacant |= 1u << node;
}

static void end_request_at(struct sim *s, uint64_t time_ns, uint64_t token) {
    sim_schedule(s, time_ns, event_payload(EV_CHANGE_END, 0, token));
}

static void wait_a_period(struct sim *s, struct change_request *r) {
    r->periods++;
    end_request_at(s, s->now_ns + PERIOD_ELECTION_TIMEOUTS * s->config.election_timeout_ns, r->token);
}

static void ask(struct world *w, uint8_t via, const struct member_change *change, uint64_t tag) {
    struct sim *s = (struct sim *)w;
    struct change_request r = {.token = ++s->requests_made, .tag = tag, .node = via, .sent = s->node[via].up};
    if (r.sent)
        wait_a_period(s, &r);
    else
        end_request_at(s, s->now_ns + NS_PER_MS, r.token);
    ARRAY_ROOM(s->requests, s->requests_count, s->requests_capacity);
    s->requests[s->requests_count++] = r;
    if (!r.sent) return;
    uint8_t bytes[MEMBERS_BYTES_MAX];
    struct writer out = {.data = bytes, .capacity = sizeof bytes};
    member_change_write(&out, change);
    clients_send(s, OPERATOR, via, r.token, bytes_of(bytes, out.size));
}

const struct membership_ops sim_membership = {.view = view_of, .enlist = enlist, .retire = retire, .ask = ask};

static bool read_change(const struct frame *f, struct member_change *change) {
    struct reader in = {.data = f->data, .size = f->size};
    return member_change_read(&in, change);
}

/* Returns NULL if the request has ended. */
static struct change_request *find_request(struct sim *s, uint64_t token) {
    for (uint32_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].token == token) return &s->requests[i];
    return nullptr;
}

static void end_request(struct sim *s, struct change_request *r, enum change_answer answer, const char *text) {
    uint64_t tag = r->tag;
    *r = s->requests[--s->requests_count];
    s->world.caller.on_change_answer(s->world.caller.ctx, tag, answer, text);
}

/* A request expires when the operator stops waiting. Otherwise a late one could undo later changes at any time. */
void members_on_request(struct sim_node *n, const struct frame *f) {
    struct member_change change;
    struct change_request *r = find_request(n->sim, f->token);
    if (!r || !read_change(f, &change)) return;
    r->received = true;
    replica_change(n->replica, node_clock(n), f->token, &change);
}

void members_on_answer(struct sim *s, const struct frame *f) {
    static const enum change_answer answers[STATUSES] = {
        [STATUS_OK] = ANSWER_ACCEPTED,     [STATUS_NOT_LEADER] = ANSWER_TRY_AGAIN, [STATUS_BUSY] = ANSWER_TRY_AGAIN,
        [STATUS_UNKNOWN] = ANSWER_UNKNOWN, [STATUS_REFUSED] = ANSWER_REFUSED,      [STATUS_GIVEN_UP] = ANSWER_GIVEN_UP};
    struct change_request *r = find_request(s, f->token);
    char text[200];
    if (!r) return;
    if (f->status == STATUS_REFUSED || f->status == STATUS_GIVEN_UP)
        snprintf(text, sizeof text, "%.*s", (int)f->size, (const char *)f->data);
    else
        snprintf(text, sizeof text, "%s",
                 f->status == STATUS_OK        ? ""
                 : f->status == STATUS_UNKNOWN ? "the leader stepped down"
                                               : replica_status_names[f->status]);
    end_request(s, r, answers[f->status], text);
}

void members_on_no_answer(struct sim *s, uint64_t token) {
    struct change_request *r = find_request(s, token);
    if (!r) return;
    if (!r->sent)
        end_request(s, r, ANSWER_TRY_AGAIN, "the node is down");
    else if (r->received && r->periods < PERIODS_MAX && s->world.ops->leader(&s->world) == r->node)
        wait_a_period(s, r);
    else
        end_request(s, r, ANSWER_UNKNOWN, "no answer");
}

void members_on_crash(struct sim *s, uint8_t node) {
    for (uint32_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].node == node) end_request_at(s, s->now_ns + NS_PER_MS, s->requests[i].token);
}

void members_request_text(const struct frame *f, char *out, size_t size) {
    struct member_change c = {};
    read_change(f, &c);
    const struct {
        const char *verb;
        uint16_t places;
    } parts[] = {{"add", c.voters}, {"learners", c.learners}, {"remove", c.remove}};
    snprintf(out, size, "change");
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (parts[i].places) string_append(out, size, " %s %s", parts[i].verb, node_names_of(parts[i].places).text);
}
