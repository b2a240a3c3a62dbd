/* The invariants of EPaxos. They read each replica's redo records as they are written, track which are durable, and
 * keep one verdict on each instance for all replicas. recovery_invariants.c checks the answers in a recovery.
 *
 * Execution orders are compared by predecessors: the last writer of a key when a command on it ran. Replicas that run
 * interfering commands in the same order have the same predecessors. After a snapshot, a replica's predecessor for a
 * key is unknown until it writes that key.
 *
 * The safety argument, from the papers that epaxos.h names:
 *
 * 1. What a replica says about an instance survives a crash (harrow's own rule).
 *    Checked by `durable before promised`, `durable before announced`, `recovery`, `records keep the proposal`.
 * 2. A commit has the unchanged pre-accepts of a fast quorum, or the accepts of a majority (SOSP'13 Figure 2, 4.4).
 *    Checked by `fast commits are recoverable`, `committed means recoverable`.
 * 3. A recovery has the promises of a majority, which report their last votes and cast no lower ones (SOSP'13 Figure 3;
 *    Sutra 2019).
 *    Checked by `prepare quorum`, `promises report all values`, `answers match the records`, `promises are kept`.
 * 4. An answer to TryPreAccept reports a conflict if its sender holds one, has forgotten one, or led one before a crash
 *    (OPODIS'25 Figure 3; harrow's own rule).
 *    Checked by `conflicts are reported`.
 * 5. A recovery gives a command up only for a real conflict, and adds only weak dependencies that a replica knows
 *    (OPODIS'25 Figure 3; harrow's own rule).
 *    Checked by `answers match the records`.
 * 6. A pre-accept names an interfering command even if that has become a no-op. So a conflict can rule out a fast
 *    commit (OPODIS'25 Figure 3).
 *    Checked by `no-ops stay dependencies`.
 * 7. So a recovery proposes what was committed (OPODIS'25 Figure 3).
 *    Checked by `later ballots carry what is chosen`, `one value an instance`.
 * 8. A command, also a read, has the dependencies of a majority that answered after it arrived. A recovery proposes
 *    only a command that a majority has pre-accepted or tried (SOSP'13 Figure 2; OPODIS'25 Figure 3).
 *    Checked by `dependencies rest on a quorum`, `fast commits are recoverable`.
 * 9. Two majorities share a replica. So one of two interfering commands depends on the other (SOSP'13 4.3).
 *    Checked by `interfering commands wait`.
 * 10. Replicas execute the same graph in the same order (SOSP'13 4.3.2).
 *     Checked by `executed means committed`, `dependencies are committed`, `executed once`,
 *     `one order of what interferes`. */
#include <stdlib.h>

#include "targets/kv/kv.h"
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/epaxos/recovery_invariants.h"
#include "targets/protocols/invariants.h"
#include "targets/protocols/quorum.h"

struct stored { /* what a record or a message says about an instance */
    uint32_t promised, accepted;
    uint32_t attributes; /* their hash; 0: any */
    uint8_t status;
};
struct record_write { /* a record under way to the disk */
    uint64_t written;
    struct epaxos_id id;
    uint64_t value;
    struct stored stored;
    bool original;
    struct epaxos_record *fast; /* a fast commit, which counts once durable; owned, with its command appended */
};
struct writes { /* a queue */
    struct record_write *items;
    uint32_t first, count, capacity;
};
struct verdict {                     /* on an instance */
    uint64_t value;                  /* the committed value; 0 if there is none yet */
    uint16_t executed;               /* mask of replicas, since their last boot or snapshot */
    uint16_t witnesses;              /* mask of replicas that have led, pre-accepted or tried it */
    uint16_t unchanged;              /* those that have pre-accepted the leader's attributes */
    uint32_t changed;                /* the last of the other pre-accepts, in `answers`, plus one; 0: none */
    uint32_t ballot;                 /* of the first commit */
    uint32_t proposal;               /* the hash of its leader's dependencies, once another replica has them */
    uint32_t keys_first, keys_count; /* in `keys` */
    uint32_t deps[NODES_MAX];
    uint64_t preaccepted[NODES_MAX]; /* the leader's value, as each disk holds it; 0: it does not */
    struct stored disk[NODES_MAX];   /* the most advanced state on each disk */
};
struct row { /* the instances of one leader, by number */
    struct verdict *verdicts;
    size_t count, capacity;
};
struct key_of_verdict {
    uint32_t number; /* of the key */
    bool reads_only;
    uint64_t written_by; /* its predecessor, plus one; 1 if none; 0 if unknown */
};
struct key_seen {
    uint32_t last_user, last_writer; /* numbers of users, plus one; 0: none */
    uint64_t written_by[NODES_MAX];  /* by what each replica executed: an instance, plus one; 1: none */
};
struct user { /* of a key: a committed command */
    struct epaxos_id id;
    uint32_t before; /* the user before it, plus one; 0: none */
};
struct answer {      /* a pre-accept that changed the leader's attributes */
    uint32_t before; /* the instance's answer before it, plus one; 0: none */
    uint8_t replica;
    uint32_t deps[NODES_MAX];
};

struct given_up { /* a command that has become a no-op */
    uint32_t number, keys_count;
    struct footprint keys[FOOTPRINT_MAX];
};

struct epaxos_observed {
    struct writes writes[NODES_MAX];
    struct row rows[NODES_MAX];
    uint32_t disk_led[NODES_MAX]; /* the last of its own instances on each replica's disk */
    uint64_t last_sent;           /* the hash of the last message that passed its checks, and of its sender */
    struct map64 key_of;          /* hash -> number of the key, plus one */
    struct key_seen *seen;
    size_t seen_count, seen_capacity;
    struct key_of_verdict *keys;
    size_t keys_count, keys_capacity;
    struct user *user;
    size_t user_count, user_capacity;
    struct answer *answers;
    size_t answers_count, answers_capacity;
    struct given_up given_up[NODES_MAX][NODES_MAX]; /* by witness and leader: the last since the witness's start */
    struct recoveries *recoveries;
};

static struct epaxos_observed *observed(const struct observer *o) {
    return o->state;
}

static void drop_writes(struct writes *w) {
    for (; w->first < w->count; w->first++) free(w->items[w->first].fast);
    w->first = w->count = 0;
}

static void *create(void) {
    struct epaxos_observed *p = xcalloc(1, sizeof *p);
    p->recoveries = recoveries_new();
    return p;
}

static void destroy(void *state) {
    struct epaxos_observed *p = state;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        drop_writes(&p->writes[i]);
        free(p->writes[i].items);
        free(p->rows[i].verdicts);
    }
    map64_free(&p->key_of);
    free(p->seen);
    free(p->keys);
    free(p->user);
    free(p->answers);
    recoveries_free(p->recoveries);
    free(p);
}

static void reset(struct observer *o) {
    struct epaxos_observed *p = observed(o);
    for (uint32_t i = 0; i < o->nodes; i++) {
        drop_writes(&p->writes[i]);
        p->rows[i].count = p->disk_led[i] = 0;
    }
    map64_clear(&p->key_of);
    p->seen_count = p->keys_count = p->user_count = p->answers_count = p->last_sent = 0;
    recoveries_reset(p->recoveries);
}

static const struct verdict *known_of(const struct epaxos_observed *p, struct epaxos_id id) {
    static const struct verdict nothing;
    const struct row *row = &p->rows[id.replica];
    return id.number < row->count ? &row->verdicts[id.number] : &nothing;
}

/* Returns the verdict, creating it if needed. Valid until the next call. */
static struct verdict *verdict_on(struct epaxos_observed *p, struct epaxos_id id) {
    struct row *row = &p->rows[id.replica];
    while (row->count <= id.number) {
        ARRAY_ROOM(row->verdicts, row->count, row->capacity);
        row->verdicts[row->count++] = (struct verdict){};
    }
    return &row->verdicts[id.number];
}

static uint32_t attributes_hash(const struct observer *o, const struct epaxos_attributes *at) {
    return (uint32_t)hash_bytes(bytes_of(at->deps, o->nodes * sizeof at->deps[0]), at->seq) | 1;
}

static uint64_t value_of(const struct epaxos_record *r, uint8_t nodes) {
    uint64_t hash = hash_bytes(bytes_of(r->at.deps, nodes * sizeof r->at.deps[0]), r->at.seq << 8 | r->entry_kind);
    return (r->entry_kind == ENTRY_COMMAND ? hash_bytes(r->command, hash) : hash) | 1;
}

static struct record_write record_write(const struct observer *o, const struct epaxos_record *r, uint64_t written,
                                        struct epaxos_record *fast) {
    struct stored stored = {r->promised, r->accepted, attributes_hash(o, &r->at), r->status};
    return (struct record_write){written, r->id, value_of(r, (uint8_t)o->nodes), stored, r->original, fast};
}

/* Orders the states of an instance, apart from its promise. */
static uint64_t progress(const struct stored *s) {
    return s->status >= EPAXOS_COMMITTED ? UINT64_MAX : (uint64_t)s->accepted << 8 | s->status;
}

enum { USERS_LOOKED_AT = 32 }; /* only this many of a key's latest users are checked */

static void check_visibility(struct observer *o, struct epaxos_id id, const uint32_t *deps, uint32_t last) {
    struct epaxos_observed *p = observed(o);
    for (uint32_t looked = 0; last && looked < USERS_LOOKED_AT; looked++) {
        const struct user *u = &p->user[last - 1];
        last = u->before;
        if (u->id.replica == id.replica && u->id.number == id.number) continue;
        if (deps[u->id.replica] >= u->id.number || known_of(p, u->id)->deps[id.replica] >= id.number) continue;
        invariant_broken(o, "interfering commands wait",
                         "instances %u.%u and %u.%u interfere, and neither is among the other's dependencies",
                         id.replica + 1u, id.number, u->id.replica + 1u, u->id.number);
        return;
    }
}

static uint32_t add_user(struct epaxos_observed *p, struct epaxos_id id, uint32_t before) {
    ARRAY_ROOM(p->user, p->user_count, p->user_capacity);
    p->user[p->user_count++] = (struct user){id, before};
    return (uint32_t)p->user_count;
}

static uint32_t number_of_key(struct observer *o, uint64_t hash) {
    struct epaxos_observed *p = observed(o);
    bool fresh;
    uint64_t *number = map64_put(&p->key_of, hash, &fresh);
    if (fresh) {
        ARRAY_ROOM(p->seen, p->seen_count, p->seen_capacity);
        struct key_seen *seen = &p->seen[p->seen_count++];
        *seen = (struct key_seen){};
        for (uint32_t q = 0; q < o->nodes; q++) seen->written_by[q] = 1;
        *number = p->seen_count;
    }
    return (uint32_t)*number - 1;
}

/* Each key has two lists: its writers, and all of its users; a reader looks at the first only. */
static void use_keys(struct observer *o, struct epaxos_id id, struct verdict *v, struct bytes command) {
    struct epaxos_observed *p = observed(o);
    struct footprint touched[FOOTPRINT_MAX];
    v->keys_count = kv_footprint(command, touched);
    v->keys_first = (uint32_t)p->keys_count;
    for (uint32_t k = 0; k < v->keys_count; k++) {
        bool reads_only = touched[k].reads_only;
        uint32_t key = number_of_key(o, touched[k].key);
        ARRAY_ROOM(p->keys, p->keys_count, p->keys_capacity);
        p->keys[p->keys_count++] = (struct key_of_verdict){.number = key, .reads_only = reads_only};
        struct key_seen *seen = &p->seen[key];
        check_visibility(o, id, v->deps, reads_only ? seen->last_writer : seen->last_user);
        seen->last_user = add_user(p, id, seen->last_user);
        if (!reads_only) seen->last_writer = add_user(p, id, seen->last_writer);
    }
}

static void on_commit(struct observer *o, uint8_t node, const struct epaxos_record *r, uint64_t value) {
    struct verdict *v = verdict_on(observed(o), r->id);
    if (v->value == value) return;
    if (v->value) {
        invariant_broken(o, "one value an instance",
                         "n%u committed instance %u.%u with a command or attributes that differ from an earlier commit",
                         node + 1u, r->id.replica + 1u, r->id.number);
        return;
    }
    v->value = value;
    v->ballot = r->accepted;
    for (uint8_t q = 0; q < o->nodes; q++) v->deps[q] = epaxos_reach(&r->at, q);
    if (r->entry_kind == ENTRY_COMMAND) use_keys(o, r->id, v, r->command);
}

/* A fast commit survives any F crashes if that many disks hold the leader's attributes: all but e, of a majority, with
 * n >= 2e + F - 1 (OPODIS'25; with 2F + 1 replicas that of SOSP'13 section 4.4). */
static void check_fast_quorum(struct observer *o, uint8_t node, struct epaxos_id id, uint64_t value) {
    const struct verdict *v = known_of(observed(o), id);
    uint32_t crashes = (o->nodes - 1u) / 2, needed = o->nodes - crashes, holders = 0;
    while (2 * (o->nodes - needed) + crashes > o->nodes + 1u) needed++;
    for (uint32_t q = 0; q < o->nodes; q++) holders += v->preaccepted[q] == value;
    if (holders < needed)
        invariant_broken(
            o, "fast commits are recoverable",
            "n%u committed instance %u.%u on the fast path with its attributes on %u disks, but %u are needed",
            node + 1u, id.replica + 1u, id.number, holders, needed);
}

/* Any other first commit follows an Accept. A disk may have accepted the same value again since, in a later ballot. */
static void check_slow_quorum(struct observer *o, uint8_t node, const struct record_write *w) {
    const struct verdict *v = known_of(observed(o), w->id);
    if (v->value) return;
    uint32_t holders = 0;
    for (uint32_t q = 0; q < o->nodes; q++)
        holders += v->disk[q].status == EPAXOS_ACCEPTED && v->disk[q].attributes == w->stored.attributes;
    if (holders < majority_of(o->nodes))
        invariant_broken(o, "committed means recoverable",
                         "n%u committed instance %u.%u when only %u of %u disks had accepted it", node + 1u,
                         w->id.replica + 1u, w->id.number, holders, o->nodes);
}

static void hold(struct epaxos_observed *p, uint8_t node, const struct record_write *w) {
    struct verdict *v = verdict_on(p, w->id);
    struct stored *disk = &v->disk[node];
    if (w->stored.status == EPAXOS_PREACCEPTED && w->original) v->preaccepted[node] = w->value;
    uint32_t promised = disk->promised > w->stored.promised ? disk->promised : w->stored.promised;
    if (progress(&w->stored) >= progress(disk)) *disk = w->stored;
    disk->promised = promised;
    if (w->id.replica == node && w->id.number > p->disk_led[node]) p->disk_led[node] = w->id.number;
}

/* Whether `have` includes `wanted`, or what has superseded it. */
static bool covers(const struct stored *have, const struct stored *wanted) {
    if (have->promised < wanted->promised) return false;
    if (progress(have) != progress(wanted)) return progress(have) > progress(wanted);
    return !wanted->attributes || have->attributes == wanted->attributes;
}

static void durable(struct observer *o, uint8_t node, uint64_t written) {
    struct writes *writes = &observed(o)->writes[node];
    while (writes->first < writes->count && writes->items[writes->first].written <= written) {
        const struct record_write *w = &writes->items[writes->first++];
        hold(observed(o), node, w);
        if (!w->fast) continue;
        check_fast_quorum(o, node, w->id, w->value);
        on_commit(o, node, w->fast, w->value);
        free(w->fast);
    }
    recoveries_observe_durable(observed(o)->recoveries, o, node, written);
}

static void crash(struct observer *o, uint8_t node) {
    drop_writes(&observed(o)->writes[node]);
}

/* The replica executes again from its snapshot, so the earlier writers of each key become unknown. */
static void forget_execution(struct observer *o, uint8_t node, bool whole) {
    struct epaxos_observed *p = observed(o);
    for (uint32_t r = 0; r < o->nodes; r++)
        for (size_t i = 0; i < p->rows[r].count; i++) p->rows[r].verdicts[i].executed &= (uint16_t)~(1u << node);
    for (size_t i = 0; i < p->seen_count; i++) p->seen[i].written_by[node] = whole;
}

/* A boot must find the durable state of the instances that are still in its log. */
static void boot(struct observer *o, uint8_t node, const struct durable *d) {
    struct epaxos_observed *p = observed(o);
    struct map64 found = {};
    struct epaxos_record r;
    bool fresh;
    forget_execution(o, node, d->snapshot_index == 0);
    recoveries_observe_boot(p->recoveries, o, node, d);
    for (uint32_t q = 0; q < o->nodes; q++) p->given_up[node][q].number = 0;
    for (size_t i = 0; i < d->entries_count; i++) {
        if (!epaxos_record_decode(d->entries[i].payload, (uint8_t)o->nodes, &r)) {
            invariant_broken(o, "recovery", "n%u found a record that cannot be decoded", node + 1u);
            break;
        }
        *map64_put(&found, epaxos_name(r.id), &fresh) = i; /* the last record wins */
    }
    for (size_t i = 0; i < d->entries_count && epaxos_record_decode(d->entries[i].payload, (uint8_t)o->nodes, &r);
         i++) {
        struct record_write w = record_write(o, &r, 0, nullptr);
        bool is_last = *map64_get(&found, epaxos_name(r.id)) == i;
        if (is_last && !covers(&w.stored, &known_of(p, r.id)->disk[node]))
            invariant_broken(o, "recovery", "n%u forgot what was durable of instance %u.%u", node + 1u,
                             r.id.replica + 1u, r.id.number);
        hold(p, node, &w);
        if (is_last) recoveries_observe_record(p->recoveries, o, node, &r);
        if (r.status >= EPAXOS_COMMITTED) on_commit(o, node, &r, w.value);
    }
    map64_free(&found);
}

/* Checks the nearest dependency on each replica. The earlier ones were checked with earlier commands. */
static void check_closure(struct observer *o, uint8_t node, struct epaxos_id id, const uint32_t *deps) {
    const struct epaxos_observed *p = observed(o);
    for (uint8_t q = 0; q < o->nodes; q++) {
        if (deps[q] == 0 || known_of(p, (struct epaxos_id){q, deps[q]})->value) continue;
        invariant_broken(o, "dependencies are committed",
                         "n%u executed instance %u.%u before its dependency %u.%u was committed", node + 1u,
                         id.replica + 1u, id.number, q + 1u, deps[q]);
        return;
    }
}

static void on_apply(struct observer *o, uint8_t node, const struct effect *e) {
    struct epaxos_observed *p = observed(o);
    struct epaxos_id id = {(uint8_t)(e->instance & 15), (uint32_t)(e->instance >> 4)};
    struct verdict *v = verdict_on(p, id);
    if (!v->value) {
        invariant_broken(o, "executed means committed", "n%u executed instance %u.%u, which nobody committed",
                         node + 1u, id.replica + 1u, id.number);
        return;
    }
    if (v->executed >> node & 1)
        invariant_broken(o, "executed once", "n%u executed instance %u.%u twice", node + 1u, id.replica + 1u,
                         id.number);
    v->executed |= (uint16_t)(1u << node);
    check_closure(o, node, id, v->deps);
    for (uint32_t k = 0; k < v->keys_count; k++) {
        struct key_of_verdict *key = &p->keys[v->keys_first + k];
        uint64_t *last = &p->seen[key->number].written_by[node];
        if (*last && key->written_by && *last != key->written_by)
            invariant_broken(
                o, "one order of what interferes",
                "n%u and another replica executed instance %u.%u in different orders relative to the writes of its key",
                node + 1u, id.replica + 1u, id.number);
        if (*last) key->written_by = *last;
        if (!key->reads_only) *last = e->instance + 1;
    }
}

static struct epaxos_record *copy_of(const struct epaxos_record *r) {
    struct epaxos_record *copy = xmalloc(sizeof *copy + r->command.size);
    uint8_t *command = (uint8_t *)(copy + 1);
    if (r->command.size) memcpy(command, r->command.data, r->command.size);
    *copy = *r;
    copy->command = bytes_of(command, r->command.size);
    return copy;
}

static bool interferes(const struct given_up *g, struct bytes command) {
    struct footprint keys[FOOTPRINT_MAX];
    for (uint32_t k = kv_footprint(command, keys); k-- > 0;)
        for (uint32_t i = 0; i < g->keys_count; i++)
            if (g->keys[i].key == keys[k].key && !(g->keys[i].reads_only && keys[k].reads_only)) return true;
    return false;
}

/* "interfering commands wait" covers the commands that commit. Recovery relies on the others being named, too. */
static void check_given_up(struct observer *o, uint8_t node, const struct epaxos_record *r) {
    for (uint8_t q = 0; q < o->nodes; q++) {
        const struct given_up *g = &observed(o)->given_up[node][q];
        if (g->number > r->at.deps[q] && q != r->id.replica && interferes(g, r->command))
            invariant_broken(o, "no-ops stay dependencies",
                             "n%u pre-accepted instance %u.%u without the dependency %u.%u, which interfered with it "
                             "before it became a no-op",
                             node + 1u, r->id.replica + 1u, r->id.number, q + 1u, g->number);
    }
}

static void note_witness(struct observer *o, uint8_t node, struct verdict *v, const struct epaxos_record *r) {
    struct epaxos_observed *p = observed(o);
    uint16_t bit = (uint16_t)(1u << node);
    if (r->status == EPAXOS_PREACCEPTED && !(v->witnesses & bit)) check_given_up(o, node, r);
    v->witnesses |= bit;

    if (r->status == EPAXOS_PREACCEPTED && r->original) {
        v->unchanged |= bit;
    } else if (r->status == EPAXOS_PREACCEPTED && !r->promised) {
        ARRAY_ROOM(p->answers, p->answers_count, p->answers_capacity);
        struct answer *a = &p->answers[p->answers_count++];
        *a = (struct answer){v->changed, node};
        memcpy(a->deps, r->at.deps, sizeof a->deps);
        v->changed = (uint32_t)p->answers_count;
    } else if (r->status == EPAXOS_COMMITTED && r->entry_kind == ENTRY_NOOP && r->has_command) {
        struct given_up *g = &p->given_up[node][r->id.replica];
        g->number = r->id.number;
        g->keys_count = kv_footprint(r->command, g->keys);
    }
}

static bool includes(const struct observer *o, const uint32_t *deps, const uint32_t *part) {
    for (uint32_t q = 0; q < o->nodes; q++)
        if (deps[q] < part[q]) return false;
    return true;
}

/* This is the rule for reads, too. An instance begins when its command arrives, so each answer is later than that, and
 * one of a majority knows any command that had committed by then. A recovery counts witnesses instead of dependencies,
 * because TryPreAccept adds none. */
static void check_dependencies(struct observer *o, uint8_t node, const struct verdict *v,
                               const struct epaxos_record *r) {
    const struct answer *answers = observed(o)->answers;
    uint32_t counted = r->accepted ? v->witnesses : includes(o, r->at.deps, r->leader_deps) ? v->unchanged : 0;
    for (uint32_t i = v->changed; i; i = answers[i - 1].before)
        if (includes(o, r->at.deps, answers[i - 1].deps)) counted |= 1u << answers[i - 1].replica;
    if (mask_count(counted) < majority_of(o->nodes))
        invariant_broken(o, "dependencies rest on a quorum",
                         "n%u proposed instance %u.%u with the dependencies of only %u of %u replicas", node + 1u,
                         r->id.replica + 1u, r->id.number, mask_count(counted), o->nodes);
}

/* The owner of a ballot accepts its own proposal first. Every replica has promised ballot 0. */
static void check_proposal(struct observer *o, uint8_t node, const struct verdict *v, const struct epaxos_record *r) {
    uint32_t promises = 0;
    for (uint32_t q = 0; q < o->nodes; q++) promises += q == node || v->disk[q].promised >= r->accepted;
    if (promises < majority_of(o->nodes))
        invariant_broken(o, "prepare quorum",
                         "n%u proposed for instance %u.%u in ballot %u, which no quorum has promised", node + 1u,
                         r->id.replica + 1u, r->id.number, r->accepted);
    if (v->value && r->accepted > v->ballot && v->value != value_of(r, (uint8_t)o->nodes))
        invariant_broken(
            o, "later ballots carry what is chosen",
            "n%u proposed a value for instance %u.%u in ballot %u that differs from the one committed in ballot %u",
            node + 1u, r->id.replica + 1u, r->id.number, r->accepted, v->ballot);
    if (r->entry_kind == ENTRY_COMMAND) check_dependencies(o, node, v, r);
}

/* After a durable promise, a replica votes in no lower ballot. A pre-accept and a fast commit belong to ballot 0. */
static bool breaks_promise(const struct stored *disk, const struct epaxos_record *r) {
    if (r->promised < disk->promised) return true;
    bool votes = r->status == EPAXOS_PREACCEPTED || r->status == EPAXOS_ACCEPTED || r->fast;
    struct stored next = {.accepted = r->accepted, .status = r->status};
    return r->accepted < disk->promised && votes && progress(&next) > progress(disk);
}

/* A recovery asks what the leader proposed, and who pre-accepted that unchanged. A restart must not change that. */
static void check_knowledge(struct observer *o, uint8_t node, struct verdict *v, const struct epaxos_record *r) {
    if (r->status != EPAXOS_PREACCEPTED && r->status != EPAXOS_TRIED) return;
    uint32_t proposal = (uint32_t)hash_bytes(bytes_of(r->leader_deps, o->nodes * sizeof *r->leader_deps), 0) | 1;
    /* A leader that loses its record before anyone has seen the proposal may use the number again. */
    if (!v->proposal && node != r->id.replica) v->proposal = proposal;
    if (!r->knows_leader || (v->proposal && proposal != v->proposal) || (v->preaccepted[node] && !r->original))
        invariant_broken(o, "records keep the proposal",
                         "n%u recorded instance %u.%u without what it had learnt from the proposal of its leader",
                         node + 1u, r->id.replica + 1u, r->id.number);
}

static void check_record(struct observer *o, uint8_t node, const struct epaxos_record *r) {
    struct verdict *v = verdict_on(observed(o), r->id);
    check_knowledge(o, node, v, r);
    if (breaks_promise(&v->disk[node], r))
        invariant_broken(o, "promises are kept",
                         "n%u changed instance %u.%u in a lower ballot after it had promised %u", node + 1u,
                         r->id.replica + 1u, r->id.number, v->disk[node].promised);
    if (r->knows_leader) note_witness(o, node, v, r);
    if (r->status == EPAXOS_ACCEPTED && node == (r->accepted ? ballot_node(r->accepted) : r->id.replica))
        check_proposal(o, node, v, r);
}

static void on_append(struct observer *o, uint8_t node, const struct effect *e) {
    struct epaxos_record r;
    if (!epaxos_record_decode(e->bytes, (uint8_t)o->nodes, &r)) {
        invariant_broken(o, "records decode", "n%u wrote a record that cannot be decoded", node + 1u);
        return;
    }
    if (r.accepted > r.promised)
        invariant_broken(o, "accepted as promised", "n%u accepted instance %u.%u in a ballot that it had not promised",
                         node + 1u, r.id.replica + 1u, r.id.number);
    check_record(o, node, &r);
    recoveries_observe_record(observed(o)->recoveries, o, node, &r);

    /* A fast commit counts when it is on its leader's disk. Any other commit counts at once. */
    bool committed = r.status >= EPAXOS_COMMITTED, fast = committed && r.fast && r.id.replica == node;
    struct writes *w = &observed(o)->writes[node];
    QUEUE_ROOM(w->items, w->first, w->count, w->capacity);
    w->items[w->count++] = record_write(o, &r, e->written, fast ? copy_of(&r) : nullptr);
    if (!committed || fast) return;
    check_slow_quorum(o, node, &w->items[w->count - 1]);
    on_commit(o, node, &r, w->items[w->count - 1].value);
}

static void check_stored(struct observer *o, uint8_t node, struct epaxos_id id, struct stored promise) {
    const struct stored *disk = &known_of(observed(o), id)->disk[node];
    if (!covers(disk, &promise))
        invariant_broken(o, "durable before promised", "n%u sent %s instance %u.%u before that was on its disk",
                         node + 1u, disk->promised < promise.promised ? "a ballot of" : "its state of", id.replica + 1u,
                         id.number);
}

/* Every ballot in a message is promised by its sender. A reply also reports the sender's state of the instance. */
static struct stored promise_of(const struct observer *o, const struct epaxos_message *m) {
    if (m->refused) return (struct stored){.promised = m->ballot};
    switch (m->kind) {
    case EPAXOS_PREACCEPT_REPLY: return (struct stored){0, 0, attributes_hash(o, &m->at), EPAXOS_PREACCEPTED};
    case EPAXOS_ACCEPT_REPLY: return (struct stored){m->ballot, m->ballot, 0, EPAXOS_ACCEPTED};
    case EPAXOS_PREPARE_REPLY: return (struct stored){m->ballot, m->accepted, attributes_hash(o, &m->at), m->status};
    case EPAXOS_TRY_PREACCEPT_REPLY: return (struct stored){.promised = m->ballot, .status = EPAXOS_TRIED};
    default: return (struct stored){.promised = m->ballot};
    }
}

/* While a promise waits for the disk, its sender votes only in that ballot or later ones. */
static void check_reported_vote(struct observer *o, uint8_t node, const struct epaxos_message *m) {
    const struct stored *disk = &known_of(observed(o), m->id)->disk[node];
    struct stored reported = {.accepted = m->accepted, .status = m->status};
    bool voted = disk->status == EPAXOS_PREACCEPTED || disk->status == EPAXOS_ACCEPTED;
    if (voted && disk->accepted < m->ballot && progress(&reported) < progress(disk))
        invariant_broken(o, "promises report all values",
                         "n%u promised ballot %u without reporting its value of ballot %u for instance %u.%u",
                         node + 1u, m->ballot, disk->accepted, m->id.replica + 1u, m->id.number);
}

/* Others may forget what a STATE reports as executed. An instance that came in a snapshot has no record. */
static void check_frontier(struct observer *o, uint8_t node, const uint32_t *frontier) {
    for (uint8_t q = 0; q < o->nodes; q++) {
        struct epaxos_id id = {q, frontier[q]};
        if (known_of(observed(o), id)->executed >> node & 1)
            check_stored(o, node, id, (struct stored){.status = EPAXOS_COMMITTED});
    }
}

/* "Persist before you answer": what a message says must be durable before it is sent. */
static void check_message(struct observer *o, uint8_t node, struct bytes message) {
    const struct epaxos_observed *p = observed(o);
    struct epaxos_message m;
    if (!epaxos_message_decode(message, (uint8_t)o->nodes, &m)) return;
    if (m.kind <= EPAXOS_TRY_PREACCEPT_REPLY) check_stored(o, node, m.id, promise_of(o, &m));
    if (m.kind == EPAXOS_PREPARE_REPLY && !m.refused) check_reported_vote(o, node, &m);
    if (m.kind >= EPAXOS_PREPARE_REPLY) recoveries_check_message(p->recoveries, o, node, &m);
    if (m.kind == EPAXOS_STATE) check_frontier(o, node, m.vector);
    if (m.kind == EPAXOS_COMMIT && !known_of(p, m.id)->value)
        invariant_broken(o, "durable before announced",
                         "n%u announced its commit of instance %u.%u before it was durable", node + 1u,
                         m.id.replica + 1u, m.id.number);
    if (m.kind == EPAXOS_PREACCEPT && m.id.number > (uint64_t)p->disk_led[node] + EPAXOS_UNSYNCED_MAX)
        invariant_broken(o, "durable before announced",
                         "n%u proposed its instance %u, but its disk ends at instance %u", node + 1u, m.id.number,
                         p->disk_led[node]);
    struct reader r = {.data = m.data.data, .size = m.data.size};
    for (uint32_t k = 0; m.kind == EPAXOS_BATCH && k < m.count; k++) check_message(o, node, read_bytes(&r));
}

/* Checks only the first copy of a broadcast. */
static void on_send(struct observer *o, uint8_t node, struct bytes message) {
    uint64_t hash = hash_bytes(message, node);
    if (hash != observed(o)->last_sent) check_message(o, node, message);
    if (!o->broken[0]) observed(o)->last_sent = hash;
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    switch ((enum effect_kind)e->kind) {
    case EFFECT_APPEND: on_append(o, node, e); break;
    case EFFECT_APPLY: on_apply(o, node, e); break;
    case EFFECT_SEND: on_send(o, node, e->bytes); break;
    case EFFECT_SNAPSHOT_TAKE: recoveries_observe_snapshot(observed(o)->recoveries, o, node, e); break;
    case EFFECT_SNAPSHOT_RECEIVE:
        recoveries_observe_snapshot(observed(o)->recoveries, o, node, e);
        if (e->last) forget_execution(o, node, false);
        break;
    default: break;
    }
}

static void received(struct observer *o, uint8_t node) {
    if (o->input.data[0] == EPAXOS_TRY_PREACCEPT) recoveries_observe_input(observed(o)->recoveries, o, node);
}

/*| @term epaxos-invariants [targets/invariants]
 *| The rules that the simulator checks in each run of EPaxos.
 *|
 *| Beside the rules of ballots and quorums, it checks these:
 *|
 *| - `one value an instance`: all replicas that commit an instance commit the same command, `seq` and dependencies.
 *| - `interfering commands wait`: if two committed commands interfere, one is a dependency of the other. Each new
 *|   command is compared with the latest 32 commands that used its keys.
 *| - `one order of what interferes`: for each key of a command, all replicas agree on which write was the last one
 *|   before this command.
 *| - `dependencies are committed`: the dependencies of an executed command are committed.
 *| - `fast commits are recoverable`: at the time of a fast commit, the leader's attributes are on the disks of a fast
 *|   quorum.
 *| - `executed means committed`, `executed once`: a replica executes only committed commands, and each of them once.
 *| - `durable before promised`: a ballot, and the state of an instance in a reply, are on the replica's disk before the
 *|   replica sends them. So is the commit of an instance that it reports as executed.
 *| - `answers match the records`: an answer to Prepare has the status, ballots, attributes and command that its sender
 *|   recorded with that promise, and says correctly whether the attributes are the leader's. An answer to TryPreAccept
 *|   claims only what its sender's records and snapshots show. WAITING counts only real pre-accepts.
 *| - `conflicts are reported`: an answer to TryPreAccept reports a conflict if its sender has a record of one, or led
 *|   one before a crash. A conflict in a snapshot may be a weak dependency instead.
 *| - `durable before announced`: a fast commit is on its leader's disk before the leader sends it, and a leader
 *|   proposes at most 8 instances ahead of its disk.
 *| - `committed means recoverable`: at the time of any other commit, a majority of the disks has accepted its
 *|   attributes.
 *| - `snapshots hold their state`: a snapshot restores the state that the replica had when it took the snapshot.
 *| - `records keep the proposal`: every record of a pre-accepted or tried instance has the dependencies that its leader
 *|   proposed. A replica that has durably pre-accepted them unchanged goes on saying so.
 *| - `accepted as promised`: a replica accepts an instance only in a ballot that it has promised.
 *| - `recovery`: after a restart a replica still has the ballots, status and attributes that were on its disk. */
const struct invariants epaxos_invariants = {
    .create = create,
    .destroy = destroy,
    .reset = reset,
    .boot = boot,
    .crash = crash,
    .effect = effect,
    .durable = durable,
    .received = received,
};
