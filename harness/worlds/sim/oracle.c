/* Checks the invariants that all protocols share, and calls each protocol's own (targets/protocols/invariants.h). */
#include <stdlib.h>

#include "harness/worlds/sim/sim_internal.h"
#include "targets/protocols/invariants.h"

struct repeats { /* the unanswered copies of one snapshot chunk */
    uint64_t hash, first_ns;
    uint32_t count;
};

struct oracle {
    struct observer observer;
    const struct invariants *invariants; /* the protocol's invariants while they apply, or NULL */
    bool orders_all;
    bool changed; /* the present step had an effect other than a message */
    bool elected; /* the present step made the node a leader */
    /* The index of a snapshot that the present step took, or 0, and that of the last one checked. */
    uint64_t snapshot, snapshot_checked;
    struct kv *trial;  /* for replica_snapshot_hash */
    uint64_t *hash_at; /* state hash per applied index; 0: not seen */
    size_t hash_capacity, hash_used;
    uint64_t answered, answered_checked; /* the highest index answered to a client, and the highest one checked */
    struct map64 sessions;               /* maps each assigned session to its node + 1 */
    struct repeats repeats[NODES_MAX][NODES_MAX]; /* by sender and receiver */
};

struct oracle *oracle_new(void) {
    return xcalloc(1, sizeof(struct oracle));
}

static void choose_protocol(struct oracle *o, const struct protocol *p) {
    const struct protocol *old = o->observer.protocol;
    o->invariants = p ? p->invariants : nullptr;
    if (old == p) return;
    if (old && old->invariants) old->invariants->destroy(o->observer.state);
    o->observer.protocol = p;
    o->observer.state = o->invariants ? o->invariants->create() : nullptr;
}

void oracle_free(struct oracle *o) {
    if (!o) return;
    choose_protocol(o, nullptr);
    kv_free(o->trial);
    free(o->hash_at);
    map64_free(&o->sessions);
    free(o);
}

void oracle_reset(struct oracle *o, const struct protocol *p, uint32_t nodes, uint16_t founders) {
    choose_protocol(o, p);
    o->orders_all = p->orders_all;
    o->observer.nodes = nodes;
    o->observer.founders = founders;
    o->observer.faulty = 0;
    memset(o->observer.incarnation, 0, sizeof o->observer.incarnation);
    o->observer.input.size = 0;
    memset(o->observer.node, 0, sizeof o->observer.node);
    if (o->hash_at) memset(o->hash_at, 0, o->hash_used * sizeof *o->hash_at);
    o->hash_used = 0;
    map64_clear(&o->sessions);
    memset(o->repeats, 0, nodes * sizeof *o->repeats);
    o->answered = o->answered_checked = o->snapshot = o->snapshot_checked = 0;
    kv_free(o->trial); /* the next run may have other planted bugs */
    o->trial = nullptr;
    o->elected = false;
    o->observer.broken[0] = o->observer.text[0] = 0;
    if (o->invariants) o->invariants->reset(&o->observer);
}

static uint64_t time_of_node(void *sim, uint8_t node) {
    return node_time(&((const struct sim *)sim)->node[node]);
}

static void connect_clocks(struct observer *o, struct sim *s) {
    o->clock_ns = time_of_node;
    o->clock_ctx = s;
    o->election_timeout_ns = s->config.election_timeout_ns;
    o->heartbeat_ns = s->config.heartbeat_ns;
}

void oracle_reset_reads(struct sim *s) {
    connect_clocks(&s->oracle->observer, s);
    const struct invariants *invariants = s->protocol->invariants;
    enum read_mode mode = s->protocol->reads_known >> s->config.reads & 1 ? s->config.reads : READ_LOG;
    bool applies = (mode == READ_INDEX || mode == READ_LEASE) && !s->variant.session_reads;
    map64_free(&s->reads.arrival_of);
    s->reads = (struct reads_observed){.observer = applies && invariants && invariants->meaning ? &s->oracle->observer
                                                                                                : nullptr,
                                       .clock_ns = time_of_node,
                                       .ctx = s,
                                       .election_timeout_ns = s->config.election_timeout_ns,
                                       .drift_ppm_max = s->config.clock_drift_ppm_max,
                                       .leases = mode == READ_LEASE};
    for (uint8_t node = 0; node < s->nodes; node++) reads_observe_reset(&s->reads, node, true);
}

/* The invariants of a protocol for crashes rest on every node's disk and messages. With a Byzantine node, they would
 * blame a correct one for believing it. Only the shared invariants remain then, such as "equal states". */
void oracle_add_faulty(struct sim *s, uint32_t nodes) {
    s->oracle->observer.faulty |= (uint16_t)nodes;
    s->reads.observer = nullptr;
    if (!s->protocol->tolerates_byzantine) s->oracle->invariants = nullptr;
}

static bool is_faulty(const struct oracle *o, uint8_t node) {
    return o->observer.faulty >> node & 1;
}

void oracle_enlist(struct oracle *o, uint8_t node, uint32_t incarnation) {
    o->observer.node[node] = (struct node_seen){};
    o->observer.incarnation[node] = incarnation;
    if (o->invariants && o->invariants->enlist) o->invariants->enlist(&o->observer, node);
}

void oracle_boot(struct oracle *o, uint8_t node, const struct durable *d) {
    if (is_faulty(o, node)) return;
    o->changed = true;
    o->observer.node[node] = (struct node_seen){.commit = d->snapshot_index, .applied = d->snapshot_index};
    if (o->invariants && o->invariants->boot) o->invariants->boot(&o->observer, node, d);
}

void oracle_crash(struct oracle *o, uint8_t node) {
    if (is_faulty(o, node)) return;
    o->observer.node[node].role = ROLE_FOLLOWER;
    if (o->invariants && o->invariants->crash) o->invariants->crash(&o->observer, node);
}

void oracle_input(struct oracle *o, struct bytes message, uint8_t from, uint32_t incarnation) {
    o->observer.input_from = from;
    o->observer.input_incarnation = incarnation;
    o->observer.input = message;
}

void oracle_request(struct oracle *o, uint8_t node, struct bytes command) {
    if (o->invariants && o->invariants->requested) o->invariants->requested(&o->observer, node, command);
}

/* Copies at a fixed rate fill any link that is slow enough, but few runs have such a link. So this checks the rate.
 * With the doubling timeout of chunks.h, COPIES copies take three times HEARTBEATS_MIN. */
NEVER_INLINE static void check_repeats(struct oracle *o, uint8_t node, const struct effect *e) {
    enum { COPIES = 6, HEARTBEATS_MIN = 12, HEADER_BYTES = 64 };
    struct repeats *r = &o->repeats[node][e->to];
    uint64_t now_ns = observed_time_ns(&o->observer, node);
    uint64_t hash = hash_bytes(bytes_of(e->bytes.data, e->bytes.size < HEADER_BYTES ? e->bytes.size : HEADER_BYTES), 0);
    if (r->count == 0 || r->hash != hash) *r = (struct repeats){hash, now_ns};
    if (++r->count < COPIES) return;

    r->count = 0;
    if (now_ns - r->first_ns < HEARTBEATS_MIN * o->observer.heartbeat_ns)
        invariant_broken(&o->observer, "repeats back off",
                         "n%u sent n%u the same snapshot chunk %d times in %.0f ms, which can fill a slow link",
                         node + 1u, e->to + 1u, COPIES, (double)(now_ns - r->first_ns) / NS_PER_MS);
}

void oracle_effect(struct oracle *o, uint8_t node, const struct effect *e) {
    if (is_faulty(o, node)) return;
    if (e->kind != EFFECT_SEND)
        o->changed = true;
    else if (o->invariants && o->invariants->chunks >> e->message_kind % 32 & 1)
        check_repeats(o, node, e);
    if (e->kind == EFFECT_SNAPSHOT_TAKE) o->snapshot = e->index;
    if (e->kind == EFFECT_ROLE) {
        o->observer.node[node].role = e->role;
        o->elected = e->role == ROLE_LEADER;
    }
    if (o->invariants && o->invariants->effect) o->invariants->effect(&o->observer, node, e);
}

void oracle_durable(struct oracle *o, uint8_t node, uint64_t written) {
    if (is_faulty(o, node)) return;
    if (o->invariants && o->invariants->durable) o->invariants->durable(&o->observer, node, written);
}

static void check_state_hash(struct oracle *o, uint8_t node, uint64_t applied, const struct replica *r) {
    uint64_t hash = replica_state_hash(r);
    INDEX_ROOM(o->hash_at, applied, o->hash_capacity);
    if (applied >= o->hash_used) o->hash_used = applied + 1;
    if (o->hash_at[applied] == 0)
        o->hash_at[applied] = hash | 1;
    else if (o->hash_at[applied] != (hash | 1))
        invariant_broken(
            &o->observer, "equal states",
            "n%u applied entries up to %llu, but its state differs from that of another replica at that index",
            node + 1u, U(applied));
}

/* Restoring is costly, so only a snapshot that is ahead of all checked ones is checked. If the step has applied more
 * since, the state at its index is known only from another replica. */
static void check_snapshot(struct oracle *o, uint8_t node, uint64_t applied, const struct replica *r) {
    uint64_t index = o->snapshot, expected = o->orders_all && index < o->hash_used ? o->hash_at[index] : 0;
    if (index == applied) expected = replica_state_hash(r) | 1;
    if (!expected) return;
    o->snapshot_checked = index;
    if (expected != (replica_snapshot_hash(r, &o->trial) | 1))
        invariant_broken(&o->observer, "snapshots hold their state",
                         "n%u took a snapshot at index %llu that does not restore the state at that index", node + 1u,
                         U(index));
}

static void check_answered(struct oracle *o, uint8_t node) {
    uint64_t committed =
        o->invariants && o->invariants->committed ? o->invariants->committed(&o->observer) : UINT64_MAX;
    if (o->answered > committed)
        invariant_broken(&o->observer, "answered means committed",
                         "n%u answered a client for index %llu, but only %llu entries are committed", node + 1u,
                         U(o->answered), U(committed));
    o->answered_checked = o->answered;
}

NEVER_INLINE static void check_change(struct oracle *o, uint8_t node, const struct probe *p, const struct replica *r) {
    struct node_seen *n = o->observer.node + node;
    if (p->term < n->term)
        invariant_broken(&o->observer, "terms rise", "n%u went from term %llu back to %llu", node + 1u, U(n->term),
                         U(p->term));
    if (p->commit_index < n->commit)
        invariant_broken(&o->observer, "commit index rises", "n%u lowered its commit index from %llu to %llu",
                         node + 1u, U(n->commit), U(p->commit_index));
    bool committed;
    o->observer.members = replica_members(r, &o->observer.members_index, &committed);
    if (o->invariants && o->invariants->step) o->invariants->step(&o->observer, node, p);
    if (p->applied_index > p->commit_index)
        invariant_broken(&o->observer, "applied within committed",
                         "n%u applied %llu entries, but only %llu are committed", node + 1u, U(p->applied_index),
                         U(p->commit_index));
    if (o->orders_all && p->applied_index != n->applied) check_state_hash(o, node, p->applied_index, r);
    if (o->snapshot > o->snapshot_checked && replica_running(r)) check_snapshot(o, node, p->applied_index, r);
    o->snapshot = 0;
    n->term = p->term;
    n->last = p->last_index;
    n->commit = p->commit_index;
    n->applied = p->applied_index;
    n->voting = members_voting(o->observer.members); /* they change only with the log, or with what is applied */
    o->changed = false;
}

/* Checks that what a leader has recorded about a follower is on that follower's disk. The leader may still have a
 * record of a node that has left, whose slot now has a new disk. */
static void check_matched(struct oracle *o, uint8_t node, const struct probe *p, const struct replica *r) {
    struct observer *seen = &o->observer;
    uint32_t places = o->elected ? mask_of_first(seen->nodes) : seen->input.size ? 1u << seen->input_from : 0;
    EACH_PLACE(place, places & ~(1u << node)) {
        bool committed;
        uint8_t member = (uint8_t)place;
        uint64_t index = replica_matched(r, member), members_index;
        if (index && members_include(replica_members(r, &members_index, &committed), member, seen->incarnation[member]))
            o->invariants->matched(seen, node, p->term, member, index);
    }
}

static void on_received(struct oracle *o, uint8_t node) {
    struct observer *seen = &o->observer;
    if (o->invariants->chunk_answers >> seen->input.data[0] % 32 & 1) o->repeats[node][seen->input_from].count = 0;
    if (o->invariants->received) o->invariants->received(seen, node);
}

void oracle_step(struct oracle *o, uint8_t node, const struct probe *p, const struct replica *r) {
    if (is_faulty(o, node)) {
        o->observer.input.size = 0;
        return;
    }

    struct node_seen *n = o->observer.node + node;
    if (o->observer.input.size && o->invariants) on_received(o, node);
    if (o->changed || p->term != n->term || p->last_index != n->last || p->commit_index != n->commit ||
        p->applied_index != n->applied)
        check_change(o, node, p, r);
    if (o->answered != o->answered_checked) check_answered(o, node);
    if (p->role == ROLE_LEADER && o->invariants && o->invariants->matched) check_matched(o, node, p, r);
    o->elected = false;
    o->observer.input.size = 0;
    n->leader = p->leader;
}

void oracle_answered(struct oracle *o, uint64_t index) {
    if (o->orders_all && index > o->answered) o->answered = index;
}

uint64_t oracle_read_floor(const struct oracle *o) {
    return o->invariants && o->invariants->reads_see_commits ? o->invariants->committed(&o->observer) : o->answered;
}

void oracle_read(struct oracle *o, uint8_t node, uint64_t floor, uint64_t index) {
    if (o->orders_all && index < floor)
        invariant_broken(
            &o->observer, "reads are current",
            "n%u answered a read from index %llu although index %llu had been committed before the read was requested",
            node + 1u, U(index), U(floor));
}

void oracle_session_read(struct oracle *o, uint8_t node, uint64_t seen, uint64_t index) {
    if (index < seen)
        invariant_broken(&o->observer, "reads keep a session's order",
                         "n%u answered a read from index %llu although the client had already seen index %llu",
                         node + 1u, U(index), U(seen));
}

void oracle_session(struct oracle *o, uint8_t node, uint64_t session) {
    if (is_faulty(o, node)) return;
    bool fresh;
    uint64_t *assigned_by = map64_put(&o->sessions, session, &fresh);
    if (!fresh)
        invariant_broken(&o->observer, "sessions are given once",
                         "n%u assigned session number %llu, which n%llu had already assigned", node + 1u, U(session),
                         U(*assigned_by));
    *assigned_by = node + 1u;
}

/* With more faulty nodes than the protocol tolerates, they may well agree on the truth. */
void oracle_believed(struct oracle *o, uint32_t client, uint32_t nodes) {
    struct observer *seen = &o->observer;
    uint32_t faulty = seen->faulty & mask_of_first(seen->nodes);
    if (!(nodes & ~faulty) && mask_count(faulty) <= byzantine_max(seen->protocol, seen->nodes))
        invariant_broken(seen, "reply certificate", "client %u accepted a result that no correct node had sent",
                         client + 1);
}

void oracle_assertion(struct oracle *o, uint8_t node, const char *text) {
    if (is_faulty(o, node)) return;
    invariant_broken(&o->observer, "assertion", "n%u stopped itself: %s", node + 1u, text);
}

const char *oracle_violation(const struct oracle *o, const char **invariant) {
    if (!o->observer.broken[0]) return nullptr;
    if (invariant) *invariant = o->observer.broken;
    return o->observer.text;
}
