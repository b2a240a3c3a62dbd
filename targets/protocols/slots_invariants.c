/* The checks of slots_invariants.h. They follow the members, too: a configuration that is chosen in a slot governs the
 * slots after it, up to the next one. */
#include "targets/protocols/slots_invariants.h"

#include <stdlib.h>

#include "targets/protocols/quorum.h"

struct configuration {
    uint64_t slot;   /* 0 for the founders */
    uint64_t ballot; /* the lowest at which it was chosen; lower ballots cannot choose anything behind it */
    struct members members;
};
struct former_node { /* its place has a new node */
    uint8_t place;
    uint32_t incarnation;
    uint64_t promised;
};
struct configurations {           /* zero-initialise */
    struct configuration *chosen; /* ascending by slot */
    size_t chosen_count, chosen_capacity;
    struct members *proposed;
    size_t proposed_count, proposed_capacity;
    struct former_node *former;
    size_t former_count, former_capacity;
    uint32_t incarnation[NODES_MAX];
};

static inline const struct configuration *configuration_of(const struct configurations *x, uint64_t slot) {
    const struct configuration *c = &x->chosen[x->chosen_count - 1];
    while (c->slot >= slot && c->slot) c--;
    return c;
}

/* Checks a configuration that a node is the first to accept at some ballot. Returns its number, from 1. */
static uint32_t configurations_propose(struct configurations *x, struct observer *o, uint8_t node, uint64_t slot,
                                       struct bytes value) {
    ARRAY_ROOM(x->proposed, x->proposed_count, x->proposed_capacity);
    struct members *next = &x->proposed[x->proposed_count++];
    const struct members *present = &configuration_of(x, slot)->members;
    struct reader r = {.data = value.data, .size = value.size};
    char from[MEMBERS_TEXT_MAX], to[MEMBERS_TEXT_MAX];
    if (!members_read(&r, next)) *next = (struct members){};
    if (!next->voters || !members_quorums_meet(present, next))
        invariant_broken(o, "successive quorums meet", "n%u proposed (%s) for slot %llu, which is governed by (%s)",
                         node + 1u, members_text(next, to), U(slot), members_text(present, from));
    return (uint32_t)x->proposed_count;
}

/* Returns true if the slot was not yet known to hold a configuration. */
static bool configurations_choose(struct configurations *x, uint64_t slot, uint64_t ballot, uint32_t number) {
    struct configuration *known = &x->chosen[configuration_of(x, slot + 1) - x->chosen];
    if (known->slot == slot && ballot < known->ballot) known->ballot = ballot;
    if (x->chosen[x->chosen_count - 1].slot >= slot) return false;
    ARRAY_ROOM(x->chosen, x->chosen_count, x->chosen_capacity);
    x->chosen[x->chosen_count++] = (struct configuration){slot, ballot, x->proposed[number - 1]};
    return true;
}

static bool has_vote(const struct configurations *x, const struct configuration *c, uint32_t node) {
    return members_voting(&c->members) >> node & 1 && c->members.id[node].incarnation == x->incarnation[node];
}

/* Checks a new leader against the configuration of its first open slot. `promisers` is a mask of the present nodes
 * whose disks promise its ballot or a higher one. */
static void configurations_check_leader(const struct configurations *x, struct observer *o, uint8_t node,
                                        uint64_t ballot, uint32_t promisers) {
    uint64_t commit = o->node[node].commit;
    const struct configuration *c = configuration_of(x, commit + 1);
    char text[MEMBERS_TEXT_MAX];
    /* A voter that has just been removed may lead until one more slot is chosen. */
    if (!has_vote(x, c, node) && !has_vote(x, configuration_of(x, commit), node))
        invariant_broken(o, "only voters lead", "n%u leads from slot %llu on, where the members are (%s)", node + 1u,
                         U(commit + 1), members_text(&c->members, text));
    EACH_PLACE(place, promisers) {
        if (!has_vote(x, c, place)) promisers &= ~(1u << place);
    }
    for (size_t i = 0; i < x->former_count; i++) {
        const struct former_node *f = &x->former[i];
        if (f->promised >= ballot && members_include(&c->members, f->place, f->incarnation))
            promisers |= 1u << f->place;
    }
    if (!members_is_quorum(&c->members, promisers))
        invariant_broken(o, "phase 1 in each configuration",
                         "n%u leads from slot %llu on, but no quorum of its members (%s) has promised ballot %llu",
                         node + 1u, U(commit + 1), members_text(&c->members, text), U(ballot));
}

struct disk_write { /* a write under way */
    uint64_t written;
    uint8_t kind; /* EFFECT_APPEND, EFFECT_META, EFFECT_SNAPSHOT_RECEIVE */
    enum record_type type;
    uint64_t slot, ballot, hash; /* APPEND; META: ballot; SNAPSHOT_RECEIVE: slot */
};
struct slot_seen {                         /* by one node */
    uint64_t promised, accepted;           /* in memory */
    uint64_t recorded;                     /* the last recorded promise; an acceptance may be higher */
    uint64_t disk_promised, disk_accepted; /* surely on disk */
    uint64_t disk_hash;                    /* of the value at disk_accepted */
};
struct paxos_node {
    struct slot_seen *slots; /* by number */
    size_t slots_capacity;
    uint64_t top;                     /* highest slot seen */
    uint64_t promised, disk_promised; /* of all slots */
    uint64_t disk_snapshot;           /* the last slot in the durable snapshot */
    uint64_t prefix, prefix_ballot;   /* what slots_check_prefix has checked */
    struct disk_write *writes;        /* a queue */
    uint32_t writes_first, writes_count, writes_capacity;
};
struct vote { /* for a value, at one ballot of one slot */
    uint64_t hash;
    uint16_t disks;         /* mask of members; UINT16_MAX once they are a quorum */
    uint16_t acceptors;     /* mask of all nodes whose disks have had it */
    uint32_t configuration; /* its number, if the value is one */
};
struct chosen {
    uint64_t ballot, hash; /* the lowest ballot that a majority was seen to have accepted; 0: none yet */
};
struct slots_observed {
    struct paxos_node node[NODES_MAX];
    struct map64 vote_of; /* (slot, ballot) -> index of votes, plus one */
    struct vote *votes;
    size_t votes_count, votes_capacity;
    struct chosen *chosen; /* by slot */
    size_t chosen_capacity;
    uint64_t committed;     /* the last slot that any node considers chosen */
    struct map64 leader_of; /* ballot -> node + 1 */
    struct configurations configurations;
};

static struct slots_observed *observed(const struct observer *o) {
    return o->state;
}

/*| @term paxos-invariants [targets/invariants]
 *| The rules that the simulator checks in each run of Basic Paxos and Multi-Paxos.
 *|
 *| Only the disks decide whether a value counts as chosen: a quorum of the slot's configuration must hold it with the
 *| same ballot. A disk counts only for the incarnation that the configuration names.
 *|
 *| - The ballot that a replica has promised never decreases. A replica accepts a value only in a ballot that it has
 *|   promised, and never in a ballot below its latest promise.
 *| - There is one value for each slot and ballot, one leader for each ballot, and one chosen value for each slot.
 *| - Once a value is chosen in a ballot, every proposal for this slot with a higher ballot has the same value.
 *| - A promise or an acceptance is on the replica's disk before the replica sends it. So are a ballot that it prepares,
 *|   and the values of earlier ballots that its promise reports. A restarted replica finds everything that was durable,
 *|   with the same values. A promise reports only values that its sender has accepted, with their ballots.
 *| - The last slot that a leader has recorded for an acceptor is on that acceptor's disk, with the leader's value or a
 *|   later one.
 *| - Unless a value really is chosen, no replica treats it as chosen, records it as chosen or applies it.
 *| - A configuration follows only chosen slots, and its quorums intersect those of the one before. The ballot that
 *|   chose it accepts nothing behind it.
 *| - A leader has promises from a quorum of its configuration. It is a voter, or has only just lost its vote.
 *| - No incarnation begins twice with an empty disk.
 *| - Replicas that have applied the same slots have the same state, and a snapshot restores the state at its slot.
 *| - Reads are current: a read reflects everything that was chosen before it was requested. This also tests leases,
 *|   because the simulator knows the true time. */
void *slots_observed_new(void) {
    return xcalloc(1, sizeof(struct slots_observed));
}

void slots_observed_free(void *state) {
    struct slots_observed *x = state;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        free(x->node[i].slots);
        free(x->node[i].writes);
    }
    map64_free(&x->vote_of);
    map64_free(&x->leader_of);
    free(x->configurations.chosen);
    free(x->configurations.proposed);
    free(x->configurations.former);
    free(x->votes);
    free(x->chosen);
    free(x);
}

static void erase(struct paxos_node *n) {
    if (n->slots) memset(n->slots, 0, n->slots_capacity * sizeof *n->slots);
    n->top = n->promised = n->disk_promised = n->disk_snapshot = n->prefix = 0;
    n->writes_first = n->writes_count = 0;
}

void slots_observe_enlist(struct observer *o, uint8_t node) {
    struct slots_observed *x = observed(o);
    struct configurations *c = &x->configurations;
    ARRAY_ROOM(c->former, c->former_count, c->former_capacity);
    c->former[c->former_count++] = (struct former_node){node, c->incarnation[node], x->node[node].disk_promised};
    c->incarnation[node] = o->incarnation[node];
    for (const struct former_node *f = c->former; f < c->former + c->former_count; f++)
        if (f->place == node && f->incarnation == c->incarnation[node])
            invariant_broken(o, "an empty disk is a new member",
                             "n%u began with an empty disk, again as incarnation %u", node + 1u, f->incarnation);
    erase(&x->node[node]);
}

void slots_observe_reset(struct observer *o) {
    struct slots_observed *x = observed(o);
    for (uint32_t i = 0; i < NODES_MAX; i++) erase(&x->node[i]);
    struct configurations *c = &x->configurations;
    c->chosen_count = c->proposed_count = c->former_count = 0;
    memset(c->incarnation, 0, sizeof c->incarnation);
    ARRAY_ROOM(c->chosen, c->chosen_count, c->chosen_capacity);
    c->chosen[c->chosen_count++] = (struct configuration){.members.voters = o->founders};
    map64_clear(&x->vote_of);
    map64_clear(&x->leader_of);
    x->votes_count = 0;
    if (x->chosen) memset(x->chosen, 0, x->chosen_capacity * sizeof *x->chosen);
    x->committed = 0;
}

static struct slot_seen *slot_of(struct paxos_node *n, uint64_t slot) {
    INDEX_ROOM(n->slots, slot, n->slots_capacity);
    if (slot > n->top) n->top = slot;
    return &n->slots[slot];
}

static struct chosen *chosen_of(struct slots_observed *x, uint64_t slot) {
    INDEX_ROOM(x->chosen, slot, x->chosen_capacity);
    return &x->chosen[slot];
}

static uint64_t value_hash(uint8_t kind, struct bytes value) {
    return hash_bytes(value, kind) | 1;
}

static uint64_t vote_key(uint64_t slot, uint64_t ballot) {
    return hash_mix(hash_u64(slot), ballot);
}

static struct vote *vote_for(struct slots_observed *x, uint64_t slot, uint64_t ballot, uint64_t hash) {
    bool fresh;
    uint64_t *at = map64_put(&x->vote_of, vote_key(slot, ballot), &fresh);
    if (fresh) {
        ARRAY_ROOM(x->votes, x->votes_count, x->votes_capacity);
        x->votes[x->votes_count++] = (struct vote){.hash = hash};
        *at = x->votes_count;
    }
    return &x->votes[*at - 1];
}

static void queue(struct paxos_node *n, struct disk_write w) {
    QUEUE_ROOM(n->writes, n->writes_first, n->writes_count, n->writes_capacity);
    n->writes[n->writes_count++] = w;
}

static void on_chosen(struct observer *o, uint64_t slot, uint64_t ballot, const struct vote *v) {
    struct slots_observed *x = observed(o);
    uint64_t hash = v->hash;
    struct chosen *c = chosen_of(x, slot);
    if (c->ballot && c->hash != hash)
        invariant_broken(o, "one chosen value a slot",
                         "slot %llu: majorities have accepted two values, at ballots %llu and %llu", U(slot),
                         U(c->ballot), U(ballot));
    if (c->ballot == 0 || ballot < c->ballot) *c = (struct chosen){ballot, hash};
    /* What the old members accepted for later slots is void, and nobody can have learnt it. */
    if (v->configuration && configurations_choose(&x->configurations, slot, ballot, v->configuration))
        memset(c + 1, 0, (x->chosen_capacity - slot - 1) * sizeof *c);
}

static void on_configuration(struct observer *o, uint8_t node, const struct slot_record *r, struct vote *v) {
    struct slots_observed *x = observed(o);
    for (uint64_t i = x->committed + 1; i < r->slot; i++)
        if (chosen_of(x, i)->ballot == 0)
            invariant_broken(o, "a configuration follows chosen slots",
                             "n%u proposed a configuration for slot %llu before slot %llu was chosen", node + 1u,
                             U(r->slot), U(i));
    v->configuration = configurations_propose(&x->configurations, o, node, r->slot, r->value);
}

static void check_value(struct observer *o, uint8_t node, const struct slot_record *r, const struct vote *v,
                        uint64_t hash) {
    if (v->hash != hash)
        invariant_broken(
            o, "one value a ballot",
            "n%u accepted a value for slot %llu at ballot %llu, but a different value was accepted earlier "
            "at that ballot",
            node + 1u, U(r->slot), U(r->ballot));
}

static void on_accepted(struct observer *o, uint8_t node, const struct slot_record *r, uint64_t hash) {
    struct paxos_node *n = &observed(o)->node[node];
    struct slot_seen *s = slot_of(n, r->slot);
    uint64_t promised = s->promised > n->promised ? s->promised : n->promised;
    if (r->ballot < s->accepted)
        invariant_broken(o, "accepted ballots rise",
                         "n%u accepted slot %llu at ballot %llu after it had accepted at ballot %llu", node + 1u,
                         U(r->slot), U(r->ballot), U(s->accepted));
    struct vote *v = vote_for(observed(o), r->slot, r->ballot, hash);
    if (r->ballot == s->accepted) { /* it must be the same record, at another place of the log */
        check_value(o, node, r, v, hash);
        return;
    }
    if (r->ballot < promised)
        invariant_broken(o, "promises are kept", "n%u accepted slot %llu at ballot %llu after it had promised %llu",
                         node + 1u, U(r->slot), U(r->ballot), U(promised));
    if (o->protocol->leaderless) /* accepting implies promising */
        s->promised = r->ballot;
    else if (r->ballot > promised)
        invariant_broken(o, "promised >= accepted",
                         "n%u accepted slot %llu at ballot %llu, but has promised only ballot %llu", node + 1u,
                         U(r->slot), U(r->ballot), U(promised));
    s->accepted = r->ballot;
    if (r->kind == ENTRY_CONFIGURATION && !v->configuration) on_configuration(o, node, r, v);
    if (r->ballot == configuration_of(&observed(o)->configurations, r->slot)->ballot)
        invariant_broken(o, "one configuration a ballot",
                         "n%u accepted slot %llu at ballot %llu, which chose a configuration in an earlier slot",
                         node + 1u, U(r->slot), U(r->ballot));
    check_value(o, node, r, v, hash);
    const struct chosen *c = chosen_of(observed(o), r->slot);
    if (c->ballot && r->ballot > c->ballot && hash != c->hash)
        invariant_broken(
            o, "later ballots carry what is chosen",
            "n%u accepted a value for slot %llu at ballot %llu that differs from the one chosen at ballot %llu",
            node + 1u, U(r->slot), U(r->ballot), U(c->ballot));
}

/* The node has learnt from another one that the value is chosen. */
static void on_learnt(struct observer *o, uint8_t node, uint64_t slot, uint64_t hash) {
    const struct chosen *c = chosen_of(observed(o), slot);
    if (c->ballot == 0 || c->hash != hash)
        invariant_broken(o, "learnt means chosen", "n%u recorded a value for slot %llu as chosen, but %s", node + 1u,
                         U(slot),
                         c->ballot ? "a majority of disks holds a different one" : "no majority of disks holds it");
    slot_of(&observed(o)->node[node], slot)->accepted = BALLOT_CHOSEN;
}

static void on_append(struct observer *o, uint8_t node, const struct effect *e) {
    struct entry entry = {.index = e->index, .term = e->term, .kind = e->entry_kind, .payload = e->bytes};
    struct slot_record r;
    if (!slot_record_decode(&entry, &r) || r.type == RECORD_FOUND) return;
    uint64_t hash = value_hash(r.kind, r.value);
    if (r.type == RECORD_ACCEPTED) on_accepted(o, node, &r, hash);
    if (r.type == RECORD_CHOSEN) on_learnt(o, node, r.slot, hash);
    if (r.type == RECORD_PROMISED) {
        struct slot_seen *s = slot_of(&observed(o)->node[node], r.slot);
        if (r.ballot < s->promised && r.ballot != s->recorded) /* else the same record at another place */
            invariant_broken(o, "promises rise",
                             "n%u promised ballot %llu for slot %llu after it had promised ballot %llu", node + 1u,
                             U(r.ballot), U(r.slot), U(s->promised));
        if (r.ballot > s->promised) s->promised = r.ballot;
        s->recorded = r.ballot;
    }
    queue(&observed(o)->node[node], (struct disk_write){e->written, EFFECT_APPEND, r.type, r.slot, r.ballot, hash});
}

static void on_meta(struct observer *o, uint8_t node, const struct effect *e) {
    struct paxos_node *n = &observed(o)->node[node];
    if (o->protocol->leaderless) return; /* a commit point, not a promise */
    if (e->term < n->promised)
        invariant_broken(o, "promises rise", "n%u promised ballot %llu after %llu", node + 1u, U(e->term),
                         U(n->promised));
    n->promised = e->term;
    queue(n, (struct disk_write){.written = e->written, .kind = EFFECT_META, .ballot = e->term});
}

static void disk_accepts(struct observer *o, uint8_t node, const struct disk_write *w) {
    struct slot_seen *s = slot_of(&observed(o)->node[node], w->slot);
    if (w->type == RECORD_PROMISED) {
        if (w->ballot > s->disk_promised) s->disk_promised = w->ballot;
        return;
    }
    if (w->ballot >= s->disk_accepted) { /* a boot also finds the earlier records */
        s->disk_accepted = w->ballot;
        s->disk_hash = w->hash;
    }
    if (w->type == RECORD_CHOSEN) return;
    struct vote *v = vote_for(observed(o), w->slot, w->ballot, w->hash);
    v->acceptors |= (uint16_t)(1u << node);
    if (v->disks >> node & 1) return;
    const struct configuration *c = configuration_of(&observed(o)->configurations, w->slot);
    if (w->ballot < c->ballot || !members_include(&c->members, node, o->incarnation[node])) return;
    v->disks |= (uint16_t)(1u << node);
    if (!members_is_quorum(&c->members, v->disks)) return;
    v->disks = UINT16_MAX;
    on_chosen(o, w->slot, w->ballot, v);
}

void slots_observe_durable(struct observer *o, uint8_t node, uint64_t written) {
    struct paxos_node *n = &observed(o)->node[node];
    while (n->writes_first < n->writes_count && n->writes[n->writes_first].written <= written) {
        const struct disk_write *w = &n->writes[n->writes_first++];
        if (w->kind == EFFECT_APPEND) disk_accepts(o, node, w);
        if (w->kind == EFFECT_META) n->disk_promised = w->ballot;
        if (w->kind == EFFECT_SNAPSHOT_RECEIVE && w->slot > n->disk_snapshot) n->disk_snapshot = w->slot;
    }
}

void slots_observe_crash(struct observer *o, uint8_t node) {
    observed(o)->node[node].writes_count = observed(o)->node[node].writes_first = 0;
}

/* A boot must find everything that was durable. What it finds is then known to be on the disk. */
void slots_observe_boot(struct observer *o, uint8_t node, const struct durable *d) {
    struct paxos_node *n = &observed(o)->node[node];
    struct reader meta = {.data = d->meta.data, .size = d->meta.size};
    uint64_t promised = o->protocol->leaderless || !d->meta.size ? 0 : read_u64(&meta);
    if (promised < n->disk_promised)
        invariant_broken(
            o, "recovery",
            "n%u restarted with a promise for ballot %llu, although its promise for ballot %llu was durable", node + 1u,
            U(promised), U(n->disk_promised));
    if (d->snapshot_index < n->disk_snapshot)
        invariant_broken(o, "recovery",
                         "n%u restarted with a snapshot of slot %llu, although one of slot %llu was durable", node + 1u,
                         U(d->snapshot_index), U(n->disk_snapshot));
    n->promised = n->disk_promised = o->node[node].term = promised;
    n->disk_snapshot = d->snapshot_index;
    for (uint64_t i = 1; i <= n->top; i++) n->slots[i].promised = n->slots[i].accepted = n->slots[i].recorded = 0;
    for (size_t i = 0; i < d->entries_count; i++) {
        struct slot_record r;
        if (!slot_record_decode(&d->entries[i], &r) || r.type == RECORD_FOUND) continue;
        struct slot_seen *s = slot_of(n, r.slot);
        *(r.type == RECORD_PROMISED ? &s->promised : &s->accepted) = r.ballot;
        if (r.type == RECORD_PROMISED) s->recorded = r.ballot;
        struct disk_write found = {0, EFFECT_APPEND, r.type, r.slot, r.ballot, value_hash(r.kind, r.value)};
        if (r.type != RECORD_PROMISED && r.ballot == s->disk_accepted && found.hash != s->disk_hash)
            invariant_broken(o, "recovery", "n%u restarted with another value for slot %llu", node + 1u, U(r.slot));
        disk_accepts(o, node, &found);
    }
    for (uint64_t i = d->snapshot_index + 1; i <= n->top; i++) {
        struct slot_seen *s = &n->slots[i];
        if (s->accepted < s->disk_accepted || s->promised < s->disk_promised)
            invariant_broken(o, "recovery", "n%u forgot what it had accepted or promised for slot %llu", node + 1u,
                             U(i));
    }
}

/* Whether the disk has the slot's value of this ballot, or what supersedes it: a later one, or the chosen one. */
static bool disk_holds(struct observer *o, uint8_t node, uint64_t slot, uint64_t ballot) {
    struct paxos_node *n = &observed(o)->node[node];
    if (slot <= n->disk_snapshot) return true;
    const struct slot_seen *s = slot_of(n, slot);
    return s->disk_accepted >= ballot || (s->disk_accepted && s->disk_hash == chosen_of(observed(o), slot)->hash);
}

void slots_check_answer(struct observer *o, uint8_t node, uint64_t slot, uint64_t ballot, bool accepted) {
    const struct slot_seen *s = slot_of(&observed(o)->node[node], slot);
    if (accepted ? !disk_holds(o, node, slot, ballot) : s->disk_promised < ballot && s->disk_accepted < ballot)
        invariant_broken(
            o, accepted ? "durable before accepted" : "durable before promised",
            "n%u sent ballot %llu of slot %llu, but its disk has the promise %llu and a value accepted at %llu",
            node + 1u, U(ballot), U(slot), U(s->disk_promised), U(s->disk_accepted));
}

void slots_check_prefix(struct observer *o, uint8_t node, uint64_t last, uint64_t ballot) {
    struct paxos_node *n = &observed(o)->node[node];
    if (ballot != n->prefix_ballot && n->prefix > o->node[node].commit) n->prefix = o->node[node].commit;
    n->prefix_ballot = ballot;
    while (n->prefix < last) slots_check_answer(o, node, ++n->prefix, ballot, true);
}

/* Whether the node's disk has ever had exactly this record, even if a later value or a snapshot has replaced it. */
static bool has_accepted(const struct slots_observed *x, uint8_t node, const struct slot_record *r) {
    const uint64_t *at = map64_get(&x->vote_of, vote_key(r->slot, r->ballot));
    return at && x->votes[*at - 1].acceptors >> node & 1 && x->votes[*at - 1].hash == value_hash(r->kind, r->value);
}

void slots_check_report(struct observer *o, uint8_t node, const struct slot_record *r) {
    slots_check_answer(o, node, r->slot, r->ballot, true);
    const struct slot_seen *s = slot_of(&observed(o)->node[node], r->slot);
    if (s->disk_accepted == r->ballot && s->disk_hash != value_hash(r->kind, r->value))
        invariant_broken(o, "durable before accepted",
                         "n%u reported a value for slot %llu at ballot %llu, but its disk has another one", node + 1u,
                         U(r->slot), U(r->ballot));
    if (r->ballot != BALLOT_CHOSEN && !has_accepted(observed(o), node, r))
        invariant_broken(o, "promises report only votes",
                         "n%u reported a value for slot %llu at ballot %llu, which it has never accepted", node + 1u,
                         U(r->slot), U(r->ballot));
}

/* While a promise waits for the disk, its sender accepts values only of that ballot or later ones. */
void slots_check_omissions(struct observer *o, uint8_t node, uint64_t ballot, uint64_t first, uint64_t last,
                           uint64_t reported) {
    const struct paxos_node *n = &observed(o)->node[node];
    for (uint64_t i = first; i <= last && i <= n->top; i++)
        if (n->slots[i].disk_accepted > reported && n->slots[i].disk_accepted < ballot)
            invariant_broken(o, "promises report all values",
                             "n%u promised ballot %llu without reporting its value of ballot %llu for slot %llu",
                             node + 1u, U(ballot), U(n->slots[i].disk_accepted), U(i));
}

void slots_check_end(struct observer *o, uint8_t node, uint64_t last) {
    const struct paxos_node *n = &observed(o)->node[node];
    for (uint64_t i = last + 1; i <= n->top; i++)
        if (n->slots[i].disk_accepted)
            invariant_broken(o, "the log ends as reported",
                             "n%u said that its values end at slot %llu, but its disk has one for slot %llu", node + 1u,
                             U(last), U(i));
}

/* P2c: a quorum has promised the ballot, and either none of them has a value, or the proposed one has their highest
 * ballot. The disks still show what the promises reported, unless one has been wiped or has accepted a later ballot. */
static void check_phase_1(struct observer *o, uint8_t node, const struct slot_record *r, const struct members *m) {
    uint64_t accepted[NODES_MAX], adopted = 0; /* the highest ballot at which a disk has the proposed value */
    uint32_t promisers = 0, agreeing = 0;
    for (uint8_t i = 0; i < o->nodes; i++) {
        struct paxos_node *n = &observed(o)->node[i];
        const struct slot_seen *s = r->slot <= n->top ? &n->slots[r->slot] : &(const struct slot_seen){};
        bool wiped = members_voting(m) >> i & 1 && m->id[i].incarnation != o->incarnation[i];
        if (wiped || s->disk_accepted >= r->ballot) return;
        accepted[i] = s->disk_accepted;
        if (n->disk_promised >= r->ballot || s->disk_promised >= r->ballot) promisers |= 1u << i;
        if (accepted[i] > adopted && s->disk_hash == value_hash(r->kind, r->value)) adopted = accepted[i];
    }

    EACH_PLACE(i, promisers) agreeing |= (uint32_t)(accepted[i] <= adopted) << i;
    if (members_is_quorum(m, agreeing)) return;
    if (members_is_quorum(m, promisers))
        invariant_broken(
            o, "the latest value wins",
            "n%u proposed a value for slot %llu at ballot %llu, but its quorum has accepted another one last",
            node + 1u, U(r->slot), U(r->ballot));
    else
        invariant_broken(o, "prepare quorum", "n%u proposed for slot %llu at ballot %llu, which no quorum has promised",
                         node + 1u, U(r->slot), U(r->ballot));
}

/* "later ballots carry what is chosen" covers chosen slots. A ballot of an earlier configuration can choose nothing. */
void slots_check_proposal(struct observer *o, uint8_t node, const struct effect *e) {
    struct slot_record r;
    if (ballot_node(e->term) != node) return;
    if (!slot_record_decode(&(struct entry){e->index, e->term, e->entry_kind, e->bytes}, &r)) return;
    const struct configuration *c = configuration_of(&observed(o)->configurations, r.slot);
    if (r.type == RECORD_ACCEPTED && r.ballot > c->ballot && !chosen_of(observed(o), r.slot)->ballot)
        check_phase_1(o, node, &r, &c->members);
}

void slots_observe_matched(struct observer *o, uint8_t leader, uint64_t ballot, uint8_t member, uint64_t slot) {
    if (!disk_holds(o, member, slot, ballot))
        invariant_broken(o, "matched means held",
                         "n%u, leader of ballot %llu, counts on n%u for its value of slot %llu, which that disk lacks",
                         leader + 1u, U(ballot), member + 1u, U(slot));
}

void slots_check_promise(struct observer *o, uint8_t node, uint64_t ballot) {
    uint64_t promised = observed(o)->node[node].disk_promised;
    if (promised < ballot)
        invariant_broken(o, "durable before promised", "n%u sent ballot %llu, but the promise on its disk is %llu",
                         node + 1u, U(ballot), U(promised));
}

static void on_leader(struct observer *o, uint8_t node, uint64_t ballot) {
    bool fresh;
    uint64_t *leader = map64_put(&observed(o)->leader_of, ballot, &fresh);
    if (!fresh && *leader != node + 1u)
        invariant_broken(o, "one leader a ballot", "ballot %llu has two leaders: n%llu and n%u", U(ballot), U(*leader),
                         node + 1u);
    *leader = node + 1u;
    uint32_t promisers = 0;
    for (uint32_t i = 0; i < o->nodes; i++) promisers |= (uint32_t)(observed(o)->node[i].disk_promised >= ballot) << i;
    const struct configurations *x = &observed(o)->configurations;
    if (x->chosen_count > 1) configurations_check_leader(x, o, node, ballot, promisers);
}

static void on_apply(struct observer *o, uint8_t node, const struct effect *e) {
    /* Basic Paxos applies a value in parts, so on_learnt checks it instead. */
    const struct chosen *c = chosen_of(observed(o), e->instance);
    if (c->ballot && c->hash != value_hash(e->entry_kind, e->bytes))
        invariant_broken(o, "what is applied is chosen",
                         "n%u applied a value for slot %llu that differs from the chosen one", node + 1u,
                         U(e->instance));
}

void slots_observe_effect(struct observer *o, uint8_t node, const struct effect *e) {
    switch ((enum effect_kind)e->kind) {
    case EFFECT_APPEND: on_append(o, node, e); break;
    case EFFECT_META: on_meta(o, node, e); break;
    case EFFECT_APPLY:
        if (!o->protocol->leaderless) on_apply(o, node, e);
        break;
    case EFFECT_ROLE:
        if (e->role == ROLE_LEADER) on_leader(o, node, e->term);
        break;
    case EFFECT_SNAPSHOT_RECEIVE:
        if (!e->last) break;
        if (e->index > observed(o)->committed)
            invariant_broken(o, "snapshots are committed", "n%u received a snapshot of slot %llu, which is not chosen",
                             node + 1u, U(e->index));
        queue(&observed(o)->node[node],
              (struct disk_write){.written = e->written, .kind = EFFECT_SNAPSHOT_RECEIVE, .slot = e->index});
        break;
    default: break;
    }
}

void slots_observe_step(struct observer *o, uint8_t node, const struct probe *p) {
    struct slots_observed *x = observed(o);
    for (uint64_t i = o->node[node].commit + 1; i <= p->commit_index; i++)
        if (i > x->committed && chosen_of(x, i)->ballot == 0)
            invariant_broken(o, "committed means chosen",
                             "n%u treated slot %llu as chosen, but no value for it is on a majority of disks",
                             node + 1u, U(i));
    if (p->commit_index > x->committed) x->committed = p->commit_index;
}

uint64_t slots_observed_committed(const struct observer *o) {
    return observed(o)->committed;
}
