/* The checks of recovery_invariants.h. The rules are those of recovery.c.
 *
 * The observer sees an answer only when the disk releases it, and its sender may have moved on by then. So an answer to
 * Prepare is compared with the records that have its ballot as their promise. For TryPreAccept, the observer works out
 * the right answer when the question arrives, and keeps it.
 *
 * A command that needs no recovery costs only its keys, its dependencies and a few bits for each record.
 *
 * A recovering replica also counts its own answers. They are not messages, so a wrong one shows only in what the
 * recovery proposes or commits. An answer to TryPreAccept may report a needless conflict, because the recovery then
 * only waits. */
#include "targets/protocols/epaxos/recovery_invariants.h"

#include <stdlib.h>

#include "targets/kv/kv.h"
#include "targets/protocols/quorum.h"

struct instance_seen {
    uint64_t command, leader_seq;     /* as its leader proposed it; the command's hash, or 0 if there is none yet */
    uint32_t keys_first, keys_count;  /* in `keys` */
    uint32_t leader_deps, deps, weak; /* places in `numbers`; the last two as it was committed */
    uint32_t last_promise, last_try;  /* places in `promises` and `tries`, plus one; 0: none */
    bool is_noop;                     /* as it was committed */

    /* Masks of the replicas that have ever written such a record. */
    uint16_t ever_witnesses; /* it has the command and the leader's dependencies */
    uint16_t ever_unchanged; /* it has pre-accepted the leader's attributes */

    /* Masks of the replicas that hold this now. A restart resets them to what it finds. */
    uint16_t witnesses, committed, has_weak, in_snapshot;
};
struct instances { /* of one leader, by number */
    struct instance_seen *items;
    size_t count, capacity;
};

struct promise {     /* a record with a ballot above 0 */
    uint32_t before; /* the instance's promise before it, plus one; 0: none */
    uint32_t start;  /* of its replica */
    uint32_t promised, accepted;
    uint8_t replica, status;
    bool has_command;
    uint64_t vote; /* see vote_hash */
};

struct conflicts {   /* what a replica held when a TryPreAccept arrived */
    uint32_t before; /* the instance's try before it, plus one; 0: none */
    uint32_t start;  /* of its replica */
    uint32_t ballot;
    uint8_t replica;
    struct epaxos_id conflict; /* one that it must report; its number is 0 if there is none */
    bool committed, outvoted, executed;
    uint16_t leaders;
    uint32_t forgotten[NODES_MAX]; /* the last conflict in its snapshots, which may be a weak dependency instead */
    uint32_t known[NODES_MAX];     /* up to here, it has executed each instance or can tell whether it conflicts */
};

struct replica_seen {
    uint32_t start;               /* counts its boots */
    uint32_t frontier[NODES_MAX]; /* `in_snapshot` is set up to here */
    struct buffer incoming;       /* the first chunks of a snapshot, until they hold its header */
    uint64_t installing;          /* the write of that snapshot; 0: none */
};

struct recoveries {
    struct instances rows[NODES_MAX];
    struct replica_seen replicas[NODES_MAX];
    struct footprint *keys;
    size_t keys_count, keys_capacity;
    uint32_t *numbers; /* vectors with one number for each replica; the first is all zero */
    size_t numbers_count, numbers_capacity;
    struct promise *promises;
    size_t promises_count, promises_capacity;
    struct conflicts *tries;
    size_t tries_count, tries_capacity;
};

struct recoveries *recoveries_new(void) {
    return xcalloc(1, sizeof(struct recoveries));
}

void recoveries_free(struct recoveries *s) {
    for (uint32_t q = 0; q < NODES_MAX; q++) {
        free(s->rows[q].items);
        buffer_free(&s->replicas[q].incoming);
    }
    free(s->keys);
    free(s->numbers);
    free(s->promises);
    free(s->tries);
    free(s);
}

void recoveries_reset(struct recoveries *s) {
    for (uint32_t q = 0; q < NODES_MAX; q++) {
        s->rows[q].count = 0;
        s->replicas[q] = (struct replica_seen){.incoming = s->replicas[q].incoming};
    }
    s->keys_count = s->promises_count = s->tries_count = 0;
    s->numbers_count = NODES_MAX;
    INDEX_ROOM(s->numbers, s->numbers_count, s->numbers_capacity);
}

/* Creates the instance if needed. The result is valid until the next call. */
static struct instance_seen *instance_of(struct recoveries *s, struct epaxos_id id) {
    struct instances *row = &s->rows[id.replica];
    while (row->count <= id.number) {
        ARRAY_ROOM(row->items, row->count, row->capacity);
        row->items[row->count++] = (struct instance_seen){};
    }
    return &row->items[id.number];
}

static bool is_vector(const struct recoveries *s, const struct observer *o, uint32_t place, const uint32_t *vector) {
    return memcmp(s->numbers + place, vector, o->nodes * sizeof *vector) == 0;
}

/* Returns the place of a copy of the vector. That is `likely` if it has the same numbers. */
static uint32_t keep_vector(struct recoveries *s, const struct observer *o, uint32_t likely, const uint32_t *vector) {
    if (is_vector(s, o, likely, vector)) return likely;
    uint32_t place = (uint32_t)s->numbers_count;
    for (uint32_t q = 0; q < o->nodes; q++) {
        ARRAY_ROOM(s->numbers, s->numbers_count, s->numbers_capacity);
        s->numbers[s->numbers_count++] = vector[q];
    }
    return place;
}

static uint64_t command_hash(struct bytes command) {
    return hash_bytes(command, 0) | 1;
}

static uint64_t vote_hash(const struct observer *o, uint8_t entry_kind, const struct epaxos_attributes *at) {
    size_t size = o->nodes * sizeof at->deps[0];
    uint64_t hash = hash_bytes(bytes_of(at->deps, size), at->seq << 8 | entry_kind);
    return at->has_weak ? hash_bytes(bytes_of(at->weak, size), hash) : hash;
}

static bool has_leader_attributes(const struct recoveries *s, const struct observer *o, const struct instance_seen *i,
                                  const struct epaxos_attributes *at) {
    return at->seq == i->leader_seq && is_vector(s, o, i->leader_deps, at->deps);
}

/* A leader may use a number again after a crash, if no message has named it. So its latest proposal counts.
 *
 * The same proposal comes again when its leader restarts, or copies the record behind a snapshot. Others may have
 * committed the instance by then, so this must leave the committed dependencies alone. */
static void note_proposal(struct recoveries *s, const struct observer *o, struct instance_seen *i,
                          const struct epaxos_record *r) {
    i->command = command_hash(r->command);
    i->leader_seq = r->at.seq;
    i->leader_deps = keep_vector(s, o, i->leader_deps, r->at.deps);

    struct footprint keys[FOOTPRINT_MAX];
    i->keys_first = (uint32_t)s->keys_count;
    i->keys_count = kv_footprint(r->command, keys);
    for (uint32_t k = 0; k < i->keys_count; k++) {
        ARRAY_ROOM(s->keys, s->keys_count, s->keys_capacity);
        s->keys[s->keys_count++] = keys[k];
    }
}

/* Replicas that hold a commit with weak dependencies hold the same ones. Others may hold it as a fast commit. */
static void note_commit(struct recoveries *s, const struct observer *o, uint8_t node, struct instance_seen *i,
                        const struct epaxos_record *r) {
    i->committed |= (uint16_t)(1u << node);
    i->is_noop = r->entry_kind == ENTRY_NOOP;
    i->deps = keep_vector(s, o, i->deps ? i->deps : i->leader_deps, r->at.deps);
    if (!r->at.has_weak) return;
    i->has_weak |= (uint16_t)(1u << node);
    i->weak = keep_vector(s, o, i->weak, r->at.weak);
}

static void note_promise(struct recoveries *s, const struct observer *o, uint8_t node, struct instance_seen *i,
                         const struct epaxos_record *r) {
    ARRAY_ROOM(s->promises, s->promises_count, s->promises_capacity);
    s->promises[s->promises_count++] = (struct promise){.before = i->last_promise,
                                                        .start = s->replicas[node].start,
                                                        .promised = r->promised,
                                                        .accepted = r->accepted,
                                                        .replica = node,
                                                        .status = r->status,
                                                        .has_command = r->has_command,
                                                        .vote = vote_hash(o, r->entry_kind, &r->at)};
    i->last_promise = (uint32_t)s->promises_count;
}

void recoveries_observe_record(struct recoveries *s, const struct observer *o, uint8_t node,
                               const struct epaxos_record *r) {
    struct instance_seen *i = instance_of(s, r->id);
    uint16_t bit = (uint16_t)(1u << node);
    bool preaccepts = r->status == EPAXOS_PREACCEPTED;
    if (preaccepts && node == r->id.replica && !r->promised) note_proposal(s, o, i, r);
    if (preaccepts && has_leader_attributes(s, o, i, &r->at)) i->ever_unchanged |= bit;
    if (r->knows_leader) {
        i->witnesses |= bit;
        i->ever_witnesses |= bit;
    }

    if (r->status >= EPAXOS_COMMITTED)
        note_commit(s, o, node, i, r);
    else if (r->promised)
        note_promise(s, o, node, i, r);
}

static void note_header(struct recoveries *s, const struct observer *o, uint8_t node, struct bytes header) {
    struct epaxos_header h;
    if (!epaxos_header_decode(header, (uint8_t)o->nodes, &h)) return;
    uint16_t bit = (uint16_t)(1u << node);
    for (uint8_t q = 0; q < o->nodes; q++) {
        uint32_t *frontier = &s->replicas[node].frontier[q];
        while (*frontier < h.frontier[q]) instance_of(s, (struct epaxos_id){q, ++*frontier})->in_snapshot |= bit;
        for (uint32_t k = 0; k < 8 * h.above_bytes[q]; k++)
            if (h.above[q][k / 8] >> k % 8 & 1)
                instance_of(s, (struct epaxos_id){q, h.frontier[q] + 1 + k})->in_snapshot |= bit;
    }
}

void recoveries_observe_boot(struct recoveries *s, const struct observer *o, uint8_t node, const struct durable *d) {
    struct replica_seen *replica = &s->replicas[node];
    *replica = (struct replica_seen){.start = replica->start + 1, .incoming = replica->incoming};

    uint16_t others = (uint16_t)~(1u << node);
    for (uint32_t q = 0; q < o->nodes; q++)
        for (size_t k = 0; k < s->rows[q].count; k++) {
            struct instance_seen *i = &s->rows[q].items[k];
            i->witnesses &= others;
            i->committed &= others;
            i->has_weak &= others;
            i->in_snapshot &= others;
        }
    if (d->snapshot_index) note_header(s, o, node, d->snapshot_header);
}

/* A snapshot begins with the size of its header, and the header. Returns false if that has not arrived in full. */
static bool read_header(const struct buffer *incoming, struct bytes *header) {
    struct reader r = {.data = incoming->data, .size = incoming->size};
    *header = read_bytes(&r);
    return !r.failed;
}

void recoveries_observe_snapshot(struct recoveries *s, const struct observer *o, uint8_t node, const struct effect *e) {
    if (e->kind == EFFECT_SNAPSHOT_TAKE) {
        note_header(s, o, node, e->bytes);
        return;
    }

    struct replica_seen *replica = &s->replicas[node];
    struct bytes header;
    if (e->offset == 0) replica->incoming.size = 0;
    if (!read_header(&replica->incoming, &header)) buffer_append(&replica->incoming, e->bytes.data, e->bytes.size);
    if (e->last) replica->installing = e->written;
}

/* A replica installs a snapshot as soon as it is durable, before it takes the next message. */
void recoveries_observe_durable(struct recoveries *s, const struct observer *o, uint8_t node, uint64_t written) {
    struct replica_seen *replica = &s->replicas[node];
    struct bytes header;
    if (!replica->installing || written < replica->installing) return;
    replica->installing = 0;
    if (read_header(&replica->incoming, &header)) note_header(s, o, node, header);
}

static bool interfere(const struct recoveries *s, const struct instance_seen *x, const struct instance_seen *y) {
    for (uint32_t i = 0; i < x->keys_count; i++)
        for (uint32_t k = 0; k < y->keys_count; k++) {
            struct footprint a = s->keys[x->keys_first + i], b = s->keys[y->keys_first + k];
            if (a.key == b.key && !(a.reads_only && b.reads_only)) return true;
        }
    return false;
}

/* The most pre-accepts that a waiting recovery can have found. It would not wait if the leader had answered. */
static uint32_t count_preaccepts(const struct instance_seen *i, struct epaxos_id id) {
    return mask_count(i->ever_unchanged & ~(1u << id.replica));
}

/* Adds what the replica holds about the instance `other`, which is not among the dependencies of `id`. */
static void add_conflict(const struct recoveries *s, const struct observer *o, struct epaxos_id id,
                         struct epaxos_id other, struct conflicts *c) {
    const struct instance_seen *x = &s->rows[id.replica].items[id.number];
    const struct instance_seen *y = &s->rows[other.replica].items[other.number];
    uint32_t bit = 1u << c->replica;
    bool committed = (y->committed | y->in_snapshot) & bit, has_record = (y->committed | y->witnesses) & bit;
    /* A crash may have taken a leader's record. Others still count on the leader as one who knows the command. */
    bool has_led = other.replica == c->replica && y->ever_witnesses & ~bit;
    if (!(committed || has_record || has_led) || (committed && y->is_noop)) return;
    if (s->numbers[(committed ? y->deps : y->leader_deps) + id.replica] >= id.number || !interfere(s, x, y)) return;

    if (y->has_weak & bit && s->numbers[y->weak + id.replica] >= id.number) {
        c->executed = true;
        return;
    }
    if (y->in_snapshot & bit)
        c->forgotten[other.replica] = other.number;
    else
        c->conflict = other;

    uint32_t allowed = epaxos_fast_quorum((uint8_t)o->nodes) + majority_of(o->nodes) - o->nodes; /* n - f - e */
    c->committed |= committed;
    c->outvoted |= count_preaccepts(y, other) > allowed;
    c->leaders |= (uint16_t)(1u << other.replica);
}

/* This takes time for each instance after the dependencies, like the replica's own search. The instances of the same
 * leader never conflict, because the later one depends on the earlier one. */
static void note_try(struct recoveries *s, const struct observer *o, uint8_t node, const struct epaxos_message *m) {
    struct instance_seen *x = instance_of(s, m->id);
    struct conflicts c = {
        .before = x->last_try, .start = s->replicas[node].start, .ballot = m->ballot, .replica = node};
    for (uint8_t q = 0; q < o->nodes; q++) {
        c.known[q] = m->at.deps[q];
        for (uint32_t k = m->at.deps[q] + 1; k < s->rows[q].count && q != m->id.replica; k++) {
            const struct instance_seen *y = &s->rows[q].items[k];
            if (c.known[q] == k - 1 && (y->witnesses | y->committed | y->in_snapshot) >> node & 1) c.known[q] = k;
            add_conflict(s, o, m->id, (struct epaxos_id){q, k}, &c);
        }
    }

    ARRAY_ROOM(s->tries, s->tries_count, s->tries_capacity);
    s->tries[s->tries_count++] = c;
    x->last_try = (uint32_t)s->tries_count;
}

void recoveries_observe_input(struct recoveries *s, const struct observer *o, uint8_t node) {
    struct epaxos_message m;
    if (o->input.size && o->input.data[0] == EPAXOS_TRY_PREACCEPT &&
        epaxos_message_decode(o->input, (uint8_t)o->nodes, &m))
        note_try(s, o, node, &m);
}

/* Returns what is wrong with an answer to Prepare, or NULL. A repeated Prepare may find a later record of its ballot,
 * so any of them will do. A record that repeats a vote must not have changed it, so all of them must agree. */
static const char *find_wrong_vote(struct recoveries *s, const struct observer *o, uint8_t node,
                                   const struct epaxos_message *m) {
    const struct instance_seen *i = instance_of(s, m->id);
    bool is_recorded = false, needs_command = false, votes = m->status >= EPAXOS_PREACCEPTED;
    for (uint32_t at = i->last_promise; at; at = s->promises[at - 1].before) {
        const struct promise *p = &s->promises[at - 1];
        if (p->replica != node || p->start != s->replicas[node].start) continue;
        if (p->status != m->status || p->accepted != m->accepted) continue;
        if (votes && p->vote != vote_hash(o, m->entry_kind, &m->at)) return "another value than it has voted for";
        is_recorded |= p->promised == m->ballot;
        needs_command |= votes && p->has_command && m->entry_kind == ENTRY_COMMAND;
    }
    if (!is_recorded) return "a status and ballot that it did not have when it promised";

    /* A replica may also pass on a command that it knows only from another answer, and has not recorded. */
    if (m->data.size ? command_hash(m->data) != i->command : needs_command)
        return m->data.size ? "another command than the leader's" : "no command, although it has voted for one";
    if (m->status == EPAXOS_PREACCEPTED && m->original != has_leader_attributes(s, o, i, &m->at))
        return m->original ? "changed attributes as the leader's" : "the leader's attributes as changed";
    return nullptr;
}

/* Returns an instance that the answer should have reported; its number is 0 if there is none. Any conflict keeps the
 * recovery from proposing the command, so one flag covers them all. */
static struct epaxos_id find_omission(const struct observer *o, const struct conflicts *c,
                                      const struct epaxos_message *m) {
    if (m->conflict) return (struct epaxos_id){};
    for (uint8_t q = 0; q < o->nodes; q++)
        if (c->forgotten[q] > (m->at.has_weak ? m->at.weak[q] : 0)) return (struct epaxos_id){q, c->forgotten[q]};
    return c->conflict;
}

/* Returns what else is wrong with an answer to TryPreAccept, or NULL. The first three claims turn the command into a
 * no-op. Without them, or with a needless `conflict`, the recovery only waits. */
static const char *find_wrong_claim(const struct observer *o, const struct conflicts *c,
                                    const struct epaxos_message *m) {
    if (m->committed && !c->committed) return "a committed conflict, but holds none";
    if (m->outvoted && !c->outvoted) return "a conflict with many pre-accepts, but holds none";
    if (m->leaders & ~c->leaders) return "the leader of a conflict that it does not hold";
    if (m->executed && !c->executed) return "that it is executed, but holds no commit that shows this";
    if (!m->executed && c->executed) return "no execution, although a weak dependency shows one";
    for (uint8_t q = 0; m->at.has_weak && !m->conflict && q < o->nodes; q++)
        if (m->at.weak[q] > c->known[q]) return "a weak dependency on an instance that it does not know";
    return nullptr;
}

/* The question may have come more than once, so the answer must fit one of its arrivals since the replica's start. A
 * conflict need not be durable yet: the commands and pre-accepts that rule out a fast commit still do so after a
 * crash. */
static void check_conflicts(struct recoveries *s, struct observer *o, uint8_t node, const struct epaxos_message *m) {
    recoveries_observe_input(s, o, node); /* an answer that needs no sync leaves before the step ends */
    struct epaxos_id omitted = {};
    const char *claim = "its conflicts without being asked";
    for (uint32_t at = instance_of(s, m->id)->last_try; at; at = s->tries[at - 1].before) {
        const struct conflicts *c = &s->tries[at - 1];
        if (c->replica != node || c->start != s->replicas[node].start || c->ballot != m->ballot) continue;
        omitted = find_omission(o, c, m);
        claim = find_wrong_claim(o, c, m);
        if (!omitted.number && !claim) return;
    }

    if (omitted.number)
        invariant_broken(o, "conflicts are reported",
                         "n%u answered TryPreAccept for instance %u.%u without its conflict with %u.%u", node + 1u,
                         m->id.replica + 1u, m->id.number, omitted.replica + 1u, omitted.number);
    else
        invariant_broken(o, "answers match the records", "n%u answered TryPreAccept for instance %u.%u and reported %s",
                         node + 1u, m->id.replica + 1u, m->id.number, claim);
}

void recoveries_check_message(struct recoveries *s, struct observer *o, uint8_t node, const struct epaxos_message *m) {
    if (m->kind == EPAXOS_PREPARE_REPLY && !m->refused) {
        const char *wrong = find_wrong_vote(s, o, node, m);
        if (wrong)
            invariant_broken(o, "answers match the records", "n%u answered Prepare for instance %u.%u and reported %s",
                             node + 1u, m->id.replica + 1u, m->id.number, wrong);
    } else if (m->kind == EPAXOS_TRY_PREACCEPT_REPLY && !m->refused) {
        check_conflicts(s, o, node, m);
    } else if (m->kind == EPAXOS_WAITING) {
        uint32_t count = count_preaccepts(instance_of(s, m->id), m->id);
        if (m->count > count)
            invariant_broken(
                o, "answers match the records",
                "n%u reported %u pre-accept%s of instance %u.%u beside the leader's, but there are only %u", node + 1u,
                m->count, plural(m->count), m->id.replica + 1u, m->id.number, count);
    }
}
