/* Finds the instances that interfere with a command. A hash table gives the highest instance of each leader that may
 * interfere, and a search down from there compares the keys themselves. So two keys in one bucket cost some time, but
 * neither the fast path nor a wait for an unrelated command.
 *
 * The dependencies of an instance are stored as one number for each leader. If this number is k, the instance depends
 * on all interfering instances of that leader up to number k (SOSP'13 4.5). `seq` is used only to order the commands of
 * a dependency cycle.
 *
 * In Figure 3 of OPODIS'25, dependencies are sets. Its proof still applies, because one number for each leader only
 * adds dependencies. Each instance always depends on the earlier instances of the same leader, so TryPreAccept does not
 * search for conflicts between them. */
#include "targets/protocols/epaxos/epaxos_internal.h"

/* Returns a command's keys: the stored ones, or a fresh list in `made` if there are too many to store. */
static const struct footprint *keys_of(const struct epaxos *e, const struct instance *i, struct footprint *made) {
    if (i->keys_count <= KEYS_INLINE) return i->keys;
    e->c.footprint(epaxos_command(e, i), made);
    return made;
}

static struct touched *bucket_of(const struct epaxos *e, uint64_t key) {
    return &e->touched[hash_u64(key) & (BUCKETS - 1)];
}

static void raise(uint32_t *number, uint32_t to) {
    if (*number < to) *number = to;
}

void epaxos_touch(struct epaxos *e, struct instance *i) {
    struct footprint made[FOOTPRINT_MAX];
    if (!i->has_command) return;
    const struct footprint *keys = keys_of(e, i, made);
    uint8_t r = i->id.replica;
    for (uint32_t k = 0; k < i->keys_count; k++) {
        struct touched *t = bucket_of(e, keys[k].key);
        raise(&t->by[r].access, i->id.number);
        if (t->access_seq < i->at.seq) t->access_seq = i->at.seq;
        if (keys[k].reads_only) continue;
        raise(&t->by[r].write, i->id.number);
        if (t->write_seq < i->at.seq) t->write_seq = i->at.seq;
    }
}

bool epaxos_interfere(const struct epaxos *e, const struct instance *a, const struct instance *b) {
    struct footprint made_a[FOOTPRINT_MAX], made_b[FOOTPRINT_MAX];
    if (!a->has_command || !b->has_command) return false;
    const struct footprint *x = keys_of(e, a, made_a), *y = keys_of(e, b, made_b);
    for (uint32_t i = 0; i < a->keys_count; i++)
        for (uint32_t k = 0; k < b->keys_count; k++)
            if (x[i].key == y[k].key && !(x[i].reads_only && y[k].reads_only)) return true;
    return false;
}

/* Upper bounds for the numbers and the seq of the instances that interfere, executed and forgotten ones included. */
static struct epaxos_attributes bounds_of(const struct epaxos *e, const struct instance *i) {
    struct footprint made[FOOTPRINT_MAX];
    const struct footprint *keys = keys_of(e, i, made);
    struct epaxos_attributes bounds = {};
    for (uint32_t k = 0; k < i->keys_count; k++) {
        const struct touched *t = bucket_of(e, keys[k].key);
        for (uint8_t r = 0; r < e->c.nodes; r++)
            raise(&bounds.deps[r], keys[k].reads_only ? t->by[r].write : t->by[r].access);
        uint64_t seq = keys[k].reads_only ? t->write_seq : t->access_seq;
        if (bounds.seq < seq) bounds.seq = seq;
    }
    return bounds;
}

static uint32_t lower(uint32_t a, uint32_t b) {
    return a < b ? a : b;
}

static bool may_interfere(const struct epaxos *e, const struct instance *i, const struct instance *other) {
    if (other->entry_kind == ENTRY_NOOP && !other->has_command) return !PLANTED_BUG(e, forgets_noops);
    return epaxos_interfere(e, i, other);
}

/* Adds the highest instance of a row that interferes, if it is not above `bound` and `at` lacks it.
 *
 * A command y stays a dependency after it has become a no-op. A replica that has missed the no-op still reports y as a
 * conflict of x. The recovery of x then concludes that those who knew y did not pre-accept x unchanged, and gives x up.
 * In OPODIS'25, a no-op interferes with everything. Here that would make all commands wait for a failed leader's other
 * instances. So `bound`, which still covers y, decides until all before y are committed, or a restart loses y's keys.
 * From then on, the row's `noop` covers y.
 *
 * So at first, a no-op is a dependency only of commands on the keys of the command that it replaced, and later of all
 * new commands. This is argued, not proved: rule 5 of recovery.c requires only that a replica which led or pre-accepted
 * a command goes on naming it as a dependency. Tested by `stale_reads/missed-no-op.lua`. */
static void merge_row(const struct epaxos *e, const struct instance *i, uint8_t r, uint32_t bound,
                      struct epaxos_attributes *at) {
    raise(&at->deps[r], e->rows[r].floor);
    if (!PLANTED_BUG(e, forgets_noops)) raise(&at->deps[r], e->rows[r].noop);
    for (uint32_t k = bound; k > at->deps[r]; k--) {
        const struct instance *other = epaxos_get(e, (struct epaxos_id){r, k});
        if (other && !may_interfere(e, i, other)) continue;
        at->deps[r] = k; /* a forgotten instance may interfere, too */
        if (other && at->seq <= other->at.seq) at->seq = other->at.seq + 1;
    }
}

/* Gives a new command its attributes. A dependency on executed instances delays nothing, so the leader may add such
 * dependencies without comparing keys.
 *
 * After a restart or a snapshot, a replica no longer knows the attributes of old executed instances. For each leader it
 * therefore stores a *floor*, the number of the last such instance. Every new command depends on all instances up to
 * the floor. These instances are executed already, so nobody waits for them. Replicas tell each other their floors. The
 * leader of a new command includes the floors of all replicas in the dependencies that it proposes. The other replicas
 * then have nothing to add, so the fast path remains possible. */
void epaxos_choose_attributes(const struct epaxos *e, struct instance *i) {
    struct epaxos_attributes bounds = bounds_of(e, i);
    i->at.seq = bounds.seq + 1;
    if (i->at.seq < EPAXOS_SEQ_PRUNED && execution_may_prune(e)) i->at.seq += EPAXOS_SEQ_PRUNED;
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        i->at.deps[r] = lower(bounds.deps[r], e->rows[r].frontier);
        raise(&i->at.deps[r], e->snapshot_frontier[r]);
        raise(&i->at.deps[r], e->peer_floor[r]);
        merge_row(e, i, r, bounds.deps[r], &i->at);
    }
    raise(&i->at.deps[e->c.self], e->unsure);
    i->at.deps[e->c.self] = lower(i->at.deps[e->c.self], i->id.number - 1);
}

/* The leader's own row is left alone: the leader knew its earlier instances, and its later ones wait for this one. */
void epaxos_merge_known(const struct epaxos *e, struct instance *i) {
    struct epaxos_attributes bounds = bounds_of(e, i);
    for (uint8_t r = 0; r < e->c.nodes; r++)
        if (r != i->id.replica) merge_row(e, i, r, bounds.deps[r], &i->at);
}

/* OPODIS'25, Figure 3, lines 84 to 90: what interferes with `i`, is not among its dependencies and does not depend on
 * it. What is committed counts with the dependencies that it has, what is not with those that its leader gave it. */
static void conflict_with(const struct epaxos *e, const struct instance *i, const struct instance *other,
                          struct epaxos_message *reply) {
    bool committed = other->status >= EPAXOS_COMMITTED;
    if (!other->has_command || !(committed ? other->entry_kind == ENTRY_COMMAND : other->knows_leader)) return;
    const uint32_t *deps = committed ? other->at.deps : other->leader_deps;
    if (deps[i->id.replica] >= i->id.number || !epaxos_interfere(e, i, other)) return;
    if (committed && epaxos_reach(&other->at, i->id.replica) >= i->id.number) {
        reply->executed = true;
        return;
    }
    uint32_t allowed = epaxos_fast_quorum(e->c.nodes) + epaxos_majority(e) - e->c.nodes; /* n - f - e */
    reply->conflict = true;
    reply->committed |= committed || PLANTED_BUG(e, calls_conflicts_committed);
    reply->outvoted |= other->waiting > allowed;
    reply->leaders |= (uint16_t)(1u << other->id.replica);
}

/* Fills in the answer to TryPreAccept for the instance `i`, to which its leader gave the dependencies `deps`.
 *
 * In Figure 3 of OPODIS'25, replicas never forget. A replica that has forgotten some instances cannot list all
 * conflicts for TryPreAccept. In the first six ballot rounds of a recovery, it therefore reports a possible conflict,
 * together with the conflicts that it does know. The recovering replica then does not propose the command, and waits
 * for a replica that knows more. This is safe, because such a conflict only prevents the command from being proposed.
 *
 * The replica that knows more may never return. So from the seventh round on, a replica that has forgotten instances
 * answers differently: for each leader, it gives the number up to which it has forgotten them. Let x be the command to
 * recover. The recovery proposes x with the leader's attributes, and adds these numbers as *weak dependencies*. If an
 * instance up to these numbers interferes with x and does not depend on x, it is executed before x. Weak dependencies
 * are harrow's own addition. The following is an argument for their safety, not a proof:
 *
 * - A replica gives these numbers only if each instance up to them meets one of two conditions: the replica has
 *   executed the instance, or it can tell whether the instance conflicts with x. So if a weak dependency puts a command
 *   before x, some replica has already executed this command without executing x first.
 * - If x was committed on the fast path, none of these commands interferes with x. So the order of execution is the
 *   same whether a replica holds x with its weak dependencies or without them.
 * - If x was not committed on the fast path, all replicas hold the same weak dependencies, and execute the forgotten
 *   commands before x.
 * - Two commands are never weak dependencies of each other. Suppose that x is committed and has y only as a weak
 *   dependency. Then some replica has executed y. If a recovery of y finds x, it proposes y with the attributes that
 *   the leader of y chose, and adds no weak dependencies. */
void epaxos_conflicts(const struct epaxos *e, const struct instance *i, const uint32_t *deps,
                      struct epaxos_message *reply) {
    struct epaxos_attributes bounds = bounds_of(e, i);
    if (epaxos_is_unsure(e)) reply->conflict = true;
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        const struct row *row = &e->rows[r];
        if (r == i->id.replica || (bounds.deps[r] <= deps[r] && row->floor <= deps[r])) continue;
        uint32_t from = deps[r] + 1, forgotten = row->floor >= row->base ? row->floor : row->base - 1;
        if (forgotten >= from && ballot_round(i->promised) <= PATIENT_ROUNDS) {
            reply->conflict = true; /* it may conflict */
        } else if (forgotten >= from) {
            reply->at.has_weak = true;
            reply->at.weak[r] = forgotten;
        }
        for (uint32_t k = from > row->base ? from : row->base; k <= row->high; k++) {
            const struct instance *other = epaxos_get(e, (struct epaxos_id){r, k});
            bool unknown = other->status < EPAXOS_COMMITTED && !other->knows_leader;
            if (unknown && k <= forgotten) reply->conflict = true; /* it must not become a weak dependency unseen */
            conflict_with(e, i, other, reply);
        }
    }
}
