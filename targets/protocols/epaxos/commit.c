/* The commit protocol (SOSP'13 Figure 2). The command leader sends PreAccept, and commits at once if enough replicas
 * leave the attributes unchanged. Otherwise it sends Accept with the union of their attributes, and then Commit.
 * Recovery also ends in Accept. A reply is sent only after its contents are durable. PreAccept and Accept do not wait
 * for the sender's disk.
 *
 * A command on the fast path costs one sync on each replica. Two of them follow one another: the followers sync before
 * they answer PreAccept, and then the leader syncs its commit. On the slow path, all replicas sync the Accept at the
 * same time instead. The leader's first record and all other commit records start no sync; they become durable with the
 * next one. */
#include "targets/protocols/epaxos/epaxos_internal.h"

void commit_give_way(struct epaxos *e, struct instance *i, uint32_t ballot) {
    if (ballot <= i->p.ballot) return; /* a late refusal of an earlier ballot */
    i->refused_by = ballot;
    i->p.phase = PHASE_IDLE;
    epaxos_set_due(e, i);
}

/* Returns the instance that a request is about, or NULL if the request needs no further answer. Only `driver`, the
 * owner of the request's ballot, may send it. If the instance is committed, the sender gets the commit instead.
 *
 * In Figure 3 of OPODIS'25, a commit that a recovery finds is sent to all replicas. Here only the recovering replica
 * gets it, and the others ask for what they lack (catchup.c). This is argued, not proved, and only termination depends
 * on it. */
struct instance *commit_open(struct epaxos *e, uint8_t from, uint8_t driver, struct epaxos_id id, struct effects *fx) {
    struct instance *i = from == driver ? epaxos_open(e, id) : nullptr;
    if (!i || i->status < EPAXOS_COMMITTED) return i;
    commit_send(e, (uint16_t)(1u << from), i, fx);
    return nullptr;
}

static void refuse(struct epaxos *e, uint8_t to, uint8_t kind, const struct instance *i, struct effects *fx) {
    struct epaxos_message m = {.kind = kind, .id = i->id, .ballot = i->promised, .refused = true};
    epaxos_send(e, to, &m, i->written, fx);
}

/* PreAccept does not wait for the leader's disk, unless the leader is more than EPAXOS_UNSYNCED_MAX (8) instances ahead
 * of it. So after a restart, the leader knows which numbers may be in use; see recover_own_instances in epaxos.c.
 *
 * Returns the write that the PreAccept waits for: that of the oldest instance led here among the 8 before it, or else
 * its own. */
static uint64_t preaccept_barrier(const struct epaxos *e, const struct instance *i) {
    for (uint32_t k = i->id.number > EPAXOS_UNSYNCED_MAX ? i->id.number - EPAXOS_UNSYNCED_MAX : 1; k < i->id.number;
         k++) {
        const struct instance *earlier = epaxos_get(e, (struct epaxos_id){e->c.self, k});
        if (earlier && earlier->lead_written) return earlier->lead_written;
    }
    return i->lead_written;
}

static bool send_preaccept(struct epaxos *e, struct instance *i, uint16_t to, struct effects *fx) {
    struct epaxos_message m = {
        .kind = EPAXOS_PREACCEPT, .id = i->id, .at = i->p.original, .data = epaxos_command(e, i)};
    m.entry_kind = ENTRY_COMMAND;
    return epaxos_send_masked(e, to, &m, preaccept_barrier(e, i), fx);
}

/* Chooses between the fast and the slow path as soon as a fast quorum has answered. This is stricter than Figure 3 of
 * OPODIS'25 in two ways, so its proof still applies:
 *
 * - In the paper, an answer counts as unchanged if it has the same dependencies. Here it must also have the same seq,
 *   both for committing and for recovery.
 * - In the paper, any n - e equal answers allow a fast commit. Here the first n - e answers must be equal, which is a
 *   special case. */
static void preaccept_progress(struct epaxos *e, struct instance *i, struct effects *fx) {
    uint32_t replies = mask_count(i->p.replies);
    if (i->promised > 0 || replies < epaxos_fast_quorum(e->c.nodes) - PLANTED_BUG(e, small_fast_quorum)) return;
    if (i->p.unchanged == i->p.replies || PLANTED_BUG(e, fast_despite_changes)) /* step 11 */
        commit_decide(e, i, ENTRY_COMMAND, &i->p.original, true, fx);
    else
        commit_propose(e, i, 0, ENTRY_COMMAND, &i->p.at, fx);
}

/* Every replica must hold each command until it is executed. So each leader may use only a share of the space, and the
 * commands begun during a partition all fit when it heals. */
static bool has_share(const struct epaxos *e, size_t size) {
    const struct row *row = &e->rows[e->c.self];
    uint32_t share = e->commands_capacity / (2u * e->c.nodes);
    size_t used = 0;
    for (uint32_t k = row->frontier + 1; k <= row->high; k++)
        used += epaxos_command(e, epaxos_get(e, (struct epaxos_id){e->c.self, k})).size;
    return used == 0 || used + size <= share;
}

/* Other replicas drop old instances to open new ones, so a leader stays close to those that are stable. */
static bool may_lead(const struct epaxos *e, size_t size) {
    const struct row *row = &e->rows[e->c.self];
    return size > 0 && size <= e->c.limits.entry_bytes_max && row->high < EPAXOS_NUMBER_MAX && row->high >= e->unsure &&
           row->high - row->stable < e->row_size / 2 && epaxos_has_room(e, size) &&
           e->commands_live <= e->commands_capacity / 2 && has_share(e, size);
}

bool commit_lead(struct epaxos *e, uint64_t token, struct bytes command, struct effects *fx) {
    const struct row *row = &e->rows[e->c.self];
    if (row->high - row->stable >= e->row_size / 2) stability_update(e);
    struct epaxos_id id = {e->c.self, row->high + 1};
    bool is_ready = e->now >= e->unheard_until_ns && !catchup_is_slow(e);
    struct instance *i = is_ready && may_lead(e, command.size) ? epaxos_open(e, id) : nullptr;
    if (!i || !epaxos_keep_command(e, i, command)) return false;
    epaxos_choose_attributes(e, i);
    i->status = EPAXOS_PREACCEPTED;
    i->original = i->knows_leader = true;
    i->token = token;
    memcpy(i->leader_deps, i->at.deps, sizeof i->leader_deps);
    epaxos_touch(e, i);
    epaxos_record_lazily(e, i, fx);
    i->lead_written = i->written;
    uint16_t self = (uint16_t)(1u << e->c.self);
    i->p =
        (struct proposal){.phase = PHASE_PREACCEPT, .replies = self, .unchanged = self, .at = i->at, .original = i->at};
    epaxos_set_due(e, i);
    send_preaccept(e, i, epaxos_others(e), fx);
    preaccept_progress(e, i, fx);
    return true;
}

void commit_on_preaccept_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = epaxos_get(e, m->id);
    if (!i || i->p.phase != PHASE_PREACCEPT || m->id.replica != e->c.self) return;
    uint16_t bit = (uint16_t)(1u << from);
    if (m->refused) commit_give_way(e, i, m->ballot); /* someone recovers it */
    if (m->refused || i->p.replies & bit) return;
    i->p.replies |= bit;
    if (m->original) i->p.unchanged |= bit;
    for (uint8_t r = 0; r < e->c.nodes; r++) /* step 14 */
        if (i->p.at.deps[r] < m->at.deps[r] && !PLANTED_BUG(e, omits_union)) i->p.at.deps[r] = m->at.deps[r];
    if (i->p.at.seq < m->at.seq) i->p.at.seq = m->at.seq;
    preaccept_progress(e, i, fx);
}

static void accept(struct epaxos *e, struct instance *i, uint32_t ballot, uint8_t entry_kind,
                   const struct epaxos_attributes *at, struct effects *fx) {
    assert(ballot >= i->promised); /* a promise is kept */
    i->promised = i->accepted = ballot;
    i->status = EPAXOS_ACCEPTED;
    i->entry_kind = entry_kind;
    i->at = *at;
    epaxos_touch(e, i);
    epaxos_record(e, i, fx);
}

static bool send_accept(struct epaxos *e, struct instance *i, uint16_t to, bool with_command, struct effects *fx) {
    struct epaxos_message m = {
        .kind = EPAXOS_ACCEPT, .id = i->id, .ballot = i->p.ballot, .at = i->p.at, .entry_kind = i->p.entry_kind};
    if (m.entry_kind == ENTRY_COMMAND && with_command) m.data = epaxos_command(e, i);
    return epaxos_send_masked(e, to, &m, 0, fx);
}

/* Returns whether it committed. This replica's own vote counts once it is durable. */
static bool accept_progress(struct epaxos *e, struct instance *i, struct effects *fx) {
    if (i->written <= e->durable_written) i->p.replies |= (uint16_t)(1u << e->c.self);
    if (mask_count(i->p.replies) < epaxos_majority(e)) return false;
    commit_decide(e, i, i->p.entry_kind, &i->p.at, false, fx);
    return true;
}

void commit_on_persisted(struct epaxos *e, struct effects *fx) {
    uint32_t work = 0;
    for (uint32_t slot = e->open.first; slot != NO_SLOT && work < TICK_WORK_MAX;) {
        struct instance *i = &e->instances[slot];
        slot = i->list_next;
        if (i->p.phase == PHASE_ACCEPT) work += accept_progress(e, i, fx);
    }
}

/* Begins the Accept round, for the slow path or for a recovery. A leader's first Accept omits the command, which its
 * PreAccept has already carried. */
void commit_propose(struct epaxos *e, struct instance *i, uint32_t ballot, uint8_t entry_kind,
                    const struct epaxos_attributes *at, struct effects *fx) {
    struct epaxos_attributes value = *at; /* `at` may point into the proposal */
    assert(i->promised == ballot && i->status < EPAXOS_COMMITTED);
    if (entry_kind != ENTRY_NOOP && !i->has_command) { /* only a liar's answers lead here */
        effect_add(fx, EFFECT_FATAL)->reason = "another replica has reported a command, but has not sent it";
        return;
    }
    accept(e, i, ballot, entry_kind, &value, fx);
    i->p = (struct proposal){.phase = PHASE_ACCEPT, .entry_kind = entry_kind, .ballot = ballot, .at = value};
    epaxos_set_due(e, i);

    /* In ballot 0, the PreAccept has brought the command to a majority. A replica that lacks it does not answer. */
    send_accept(e, i, epaxos_others(e), ballot > 0, fx);
}

void commit_on_accept_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = epaxos_get(e, m->id);
    if (!i || i->p.phase != PHASE_ACCEPT) return;
    if (m->refused) commit_give_way(e, i, m->ballot);
    if (m->refused || m->ballot != i->p.ballot) return;
    i->p.replies |= (uint16_t)(1u << from);
    accept_progress(e, i, fx);
}

/* The leader of an unfinished instance sends its messages again after half an election timeout. If a majority has
 * answered by then, but not a fast quorum, the leader takes the slow path. If the last copies may still be on their
 * way, it tries again at the next tick. */
void commit_on_due(struct epaxos *e, struct instance *i, struct effects *fx) {
    uint16_t missing = (uint16_t)(epaxos_others(e) & ~i->p.replies);
    epaxos_set_due(e, i);
    if (i->p.phase == PHASE_ACCEPT) {
        if (!accept_progress(e, i, fx) && !send_accept(e, i, missing, true, fx)) i->due_ns = e->now;
    } else if (mask_count(i->p.replies) >= epaxos_majority(e)) {
        commit_propose(e, i, 0, ENTRY_COMMAND, &i->p.at, fx);
    } else if (!send_preaccept(e, i, missing, fx)) {
        i->due_ns = e->now;
    }
}

/* Resends what one replica has not answered, for the own instances from number `first` on. */
void commit_resend_to(struct epaxos *e, uint8_t to, uint32_t first, struct effects *fx) {
    uint16_t bit = (uint16_t)(1u << to);
    for (uint32_t k = 0; k < TICK_WORK_MAX; k++) {
        struct instance *i = epaxos_get(e, (struct epaxos_id){e->c.self, first + k});
        if (!i) return;
        if (i->p.phase == PHASE_PREACCEPT && !(i->p.replies & bit)) send_preaccept(e, i, bit, fx);
        if (i->p.phase == PHASE_ACCEPT && !(i->p.replies & bit)) send_accept(e, i, bit, true, fx);
    }
}

void commit_send(struct epaxos *e, uint16_t to, const struct instance *i, struct effects *fx) {
    struct epaxos_message m = {.kind = EPAXOS_COMMIT, .id = i->id, .at = i->at, .entry_kind = i->entry_kind};
    if (m.entry_kind == ENTRY_COMMAND) {
        if (!i->has_command) return; /* executed and forgotten; the sender needs a snapshot */
        m.data = epaxos_command(e, i);
    }
    epaxos_send_masked(e, to, &m, i->commit_written, fx);
}

static void commit(struct epaxos *e, struct instance *i, uint8_t entry_kind, const struct epaxos_attributes *at,
                   struct effects *fx) {
    i->status = EPAXOS_COMMITTED;
    i->entry_kind = entry_kind;
    i->at = *at;
    i->p.phase = PHASE_IDLE;
    epaxos_delist(e, &e->open, i);
    epaxos_enlist(e, &e->waiting, i);
    epaxos_touch(e, i);
    for (uint8_t r = 0; r < e->c.nodes; r++)
        if (epaxos_reach(at, r) > e->rows[r].high) epaxos_open(e, (struct epaxos_id){r, epaxos_reach(at, r)});
    if (i->fast)
        epaxos_record(e, i, fx);
    else
        epaxos_record_lazily(e, i, fx); /* a recovery would find the same value */
}

/* A leader that learns that a recovery has replaced its command with a no-op proposes the command in a new instance.
 * After four no-ops it answers "busy", and does so to all requests for eight timeouts, or until a majority answers it.
 * Otherwise a leader that only one replica hears would keep blocking the others' commands. It must refuse new commands,
 * too, because the clients that time out on this delay try again, and would prolong it. */
static void lead_again(struct epaxos *e, struct instance *i, struct effects *fx) {
    uint64_t token = i->token;
    i->token = 0;
    uint8_t given_up = (uint8_t)(i->given_up + 1);
    if (given_up == GIVEN_UP_MAX) e->unheard_until_ns = e->now + UNHEARD_TIMEOUTS * e->c.election_timeout_ns;
    if (given_up < GIVEN_UP_MAX && commit_lead(e, token, epaxos_command(e, i), fx))
        epaxos_get(e, (struct epaxos_id){e->c.self, e->rows[e->c.self].high})->given_up = given_up;
    else
        effect_respond(token, STATUS_BUSY, NODE_NONE, fx);
}

static void committed(struct epaxos *e, struct instance *i, struct effects *fx) {
    if (i->token && i->entry_kind == ENTRY_NOOP) lead_again(e, i, fx);
    execution_advance(e, i->id.replica);
    execution_run(e, fx);
}

/* Commits an instance that was decided here.
 *
 * The leader syncs a fast commit before it tells anybody, because recovery trusts its answer that it has not committed.
 * Without this sync, two leaders could restart while a third replica is down, and neither would know which of their two
 * conflicting commands the third had helped to commit. The papers need no such sync, because their replicas do not
 * restart. */
void commit_decide(struct epaxos *e, struct instance *i, uint8_t entry_kind, const struct epaxos_attributes *at,
                   bool fast, struct effects *fx) {
    assert(!fast || i->promised == 0); /* rule 2 of recovery.c: no fast commit after an answer to Prepare */
    struct epaxos_attributes value = *at;
    i->fast = fast;
    e->unheard_until_ns = 0;
    sometimes(fx, fast, "only its leader knew of a fast commit");
    if (entry_kind == ENTRY_COMMAND) *(fast ? &e->fast_commits : &e->slow_commits) += 1;
    commit(e, i, entry_kind, &value, fx);
    if (fast) i->commit_written = e->last_commit_written = i->written;
    commit_send(e, epaxos_others(e), i, fx);
    committed(e, i, fx);
}

void commit_on_preaccept(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = commit_open(e, from, m->id.replica, m->id, fx);
    if (!i) return;
    if (i->promised > 0 || i->status == EPAXOS_ACCEPTED) {
        if (i->promised > 0) refuse(e, from, EPAXOS_PREACCEPT_REPLY, i, fx);
        return;
    }
    if (i->status == EPAXOS_NONE) {
        if (epaxos_is_unsure(e) || !epaxos_keep_command(e, i, m->data)) return;
        i->at = m->at;
        epaxos_merge_known(e, i);
        i->original = epaxos_same(&i->at, &m->at, e->c.nodes);
        i->status = EPAXOS_PREACCEPTED;
        i->knows_leader = true;
        memcpy(i->leader_deps, m->at.deps, sizeof i->leader_deps);
        epaxos_touch(e, i);
        epaxos_record(e, i, fx);
        epaxos_set_due(e, i);
    }
    struct epaxos_message reply = {.kind = EPAXOS_PREACCEPT_REPLY, .id = i->id, .at = i->at, .original = i->original};
    epaxos_send(e, from, &reply, i->written, fx);
}

void commit_on_accept(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = commit_open(e, from, m->ballot ? ballot_node(m->ballot) : m->id.replica, m->id, fx);
    if (!i) return;
    if (m->ballot < i->promised) {
        refuse(e, from, EPAXOS_ACCEPT_REPLY, i, fx);
        return;
    }
    if (m->entry_kind == ENTRY_COMMAND && !epaxos_keep_command(e, i, m->data)) return;
    if (i->p.phase != PHASE_IDLE && i->p.ballot < m->ballot) i->p.phase = PHASE_IDLE;
    if (i->status != EPAXOS_ACCEPTED || i->accepted != m->ballot) {
        accept(e, i, m->ballot, m->entry_kind, &m->at, fx);
        epaxos_set_due(e, i);
    }
    struct epaxos_message reply = {.kind = EPAXOS_ACCEPT_REPLY, .id = i->id, .ballot = m->ballot};
    epaxos_send(e, from, &reply, i->written, fx);
}

/* In Figure 3 of OPODIS'25, a replica takes a commit only if its own current ballot is the ballot of that commit. Here
 * it takes a commit in any ballot. The proof still applies, because only one value can be committed. */
void commit_on_commit(struct epaxos *e, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = epaxos_open(e, m->id);
    if (!i || i->status >= EPAXOS_COMMITTED) return;
    if (m->entry_kind == ENTRY_COMMAND && !epaxos_keep_command(e, i, m->data)) return;
    commit(e, i, m->entry_kind, &m->at, fx);
    committed(e, i, fx);
}
