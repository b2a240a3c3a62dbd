/* Catch-up, and the snapshots that it needs. A replica that is behind fetches the missing commits. If the other
 * replicas have forgotten the commits, it asks for a snapshot. While it receives one, it executes nothing. The snapshot
 * must contain every instance that the replica has executed and forgotten. It may lack others that the replica has
 * executed; the replica then executes them again.
 *
 * For each leader, the header of a snapshot gives the number up to which all instances are executed. It also lists the
 * later instances that are executed. */
#include "targets/protocols/epaxos/epaxos_internal.h"

enum { CHUNK_FRAME = 96, WINDOW_MAX = 32 /* chunks under way at once */ };
enum { FETCH_MESSAGES = 8 }; /* the size of one fetch, in messages of full size */

/* Some records before a snapshot are kept, so that others can fetch them and a restart knows which commands
 * interfere. */
static uint64_t first_kept(const struct epaxos *e) {
    uint64_t kept = e->c.limits.log_entries_max / 4;
    uint64_t from = e->log_last > kept ? e->log_last - kept + 1 : 1;
    return from > e->log_first ? from : e->log_first;
}

/* Some old records in the log belong to instances that a new snapshot will not cover, or that are not stable. Before a
 * replica takes the snapshot, it copies these records to the end of its log. It can then drop the log before the
 * position that the snapshot names. The instances that the snapshot has above its frontier are copied, too, for their
 * attributes. */
static void rewrite_live(struct epaxos *e, const uint32_t *frontier, uint64_t keep_from, struct effects *fx) {
    stability_update(e);
    for (uint8_t r = 0; r < e->c.nodes; r++)
        for (uint32_t k = e->rows[r].base; k <= e->rows[r].high; k++) {
            if (k <= frontier[r] && k <= e->rows[r].stable) continue;
            struct instance *i = epaxos_get(e, (struct epaxos_id){r, k});
            bool behind = i->record_index > 0 && i->record_index < keep_from;
            if (behind && !epaxos_is_lost(i)) epaxos_record(e, i, fx);
        }
}

/* Executed instances keep their space until a snapshot covers them. Returns whether they take more than this many
 * eighths of a row, or half that share of the area for commands. */
static bool is_crowded(const struct epaxos *e, uint32_t eighths) {
    if (e->executed_bytes > e->commands_capacity / 16 * eighths) return true;
    for (uint8_t r = 0; r < e->c.nodes; r++)
        if (e->rows[r].frontier - e->snapshot_frontier[r] > e->row_size / 8 * eighths) return true;
    return false;
}

/* Takes a snapshot if one is due. A replica that is sending a snapshot postpones its own next snapshot, which would
 * restart the transfer, until the commands that it has executed meanwhile fill 7/8 of its table of instances for one
 * leader, or 7/16 of its memory for commands.
 *
 * A row ends `row_size` instances after its last snapshot. The no-ops of restarts can reach that end while execution
 * waits for a recovery, which in turn waits for those no-ops. Nothing is executed then, so only `lacks_room` leads to
 * the snapshot that ends this wait. */
void epaxos_maybe_snapshot(struct epaxos *e, struct effects *fx) {
    uint64_t since = e->applied - e->snapshot_index;
    if (e->c.snapshot_entries == 0 || e->snapshot_pending || e->installing || e->receiving || since == 0) return;
    bool serves = e->now < e->serving_until_ns;
    bool enough = since >= e->c.snapshot_entries || snapshot_bytes_due(e->executed_bytes);
    bool due = e->snapshot_wanted || ((enough || e->lacks_room) && !serves) || is_crowded(e, serves ? 7 : 3);
    if (!due) return;
    e->snapshot_pending = true;
    e->snapshot_wanted = e->lacks_room = false;
    e->executed_bytes = 0;
    uint64_t keep_from = first_kept(e);
    for (uint8_t r = 0; r < e->c.nodes; r++) e->pending_frontier[r] = e->rows[r].frontier;
    rewrite_live(e, e->pending_frontier, keep_from, fx);
    struct writer w = effects_scratch(fx);
    w.size = epaxos_header_encode(e, w.data, w.capacity);
    struct bytes header = effects_keep(&w, fx);
    e->log_first = keep_from;
    effect_snapshot_take(e->applied, 1, keep_from, fx)->bytes = header;
}

void epaxos_on_snapshot_taken(struct epaxos *e, uint64_t index, struct effects *fx) {
    e->snapshot_pending = false;
    if (index <= e->snapshot_index) return;
    e->snapshot_index = index;
    memcpy(e->snapshot_frontier, e->pending_frontier, sizeof e->snapshot_frontier);
    epaxos_maybe_snapshot(e, fx);
}

/* Whether a snapshot has every instance that this replica has executed and cannot execute again. */
static bool has_all_forgotten(const struct epaxos *e, const struct epaxos_header *h) {
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        if (h->frontier[r] < e->rows[r].base - 1) return false;
        for (uint32_t k = h->frontier[r] + 1; k <= e->rows[r].ceiling; k++) {
            const struct instance *i = epaxos_get(e, (struct epaxos_id){r, k});
            if (epaxos_is_lost(i) && !epaxos_is_in_snapshot(h, i->id)) return false;
        }
    }
    return true;
}

/* Collects the start of the incoming snapshot, where the driver puts the size of the header and the header. Returns
 * false if the snapshot will not do. */
static bool check_header(struct epaxos *e, const struct epaxos_message *chunk) {
    size_t capacity = epaxos_header_bytes_max(&e->c), end = chunk->offset + chunk->data.size;
    if (end > capacity) end = capacity;
    if (end > chunk->offset) memcpy(e->incoming + chunk->offset, chunk->data.data, end - chunk->offset);
    struct reader r = {.data = e->incoming, .size = end};
    struct bytes header = read_bytes(&r);
    struct epaxos_header h;
    if (r.failed) return !chunk->last;
    return epaxos_header_decode(header, e->c.nodes, &h) && has_all_forgotten(e, &h);
}

/* At offset 0, `index` is the one that the snapshot must exceed. */
static void request_chunk(struct epaxos *e, struct effects *fx) {
    uint64_t useless = e->useless_index[e->receive_from];
    struct epaxos_message m = {.kind = EPAXOS_SNAPSHOT_REQUEST,
                               .index = e->receiver.offset     ? e->receiver.index
                                        : useless > e->applied ? useless
                                                               : e->applied,
                               .offset = e->receiver.offset,
                               .count = e->receive_window};
    for (uint8_t r = 0; r < e->c.nodes; r++) m.vector[r] = e->rows[r].base - 1;
    epaxos_send(e, e->receive_from, &m, 0, fx);
}

/* Call when a chunk was lost or overtaken, so that the chunks after it are useless. */
static void epaxos_ask_for_less(struct epaxos *e, struct effects *fx) {
    e->receive_window = 1;
    request_chunk(e, fx);
}

void epaxos_on_offer(struct epaxos *e, uint8_t from, struct effects *fx) {
    if (e->receiving || e->installing) return;
    e->receiving = true;
    e->receive_from = from;
    e->receive_backoff = (struct backoff){};
    e->receiver = (struct receiver){};
    e->receive_window = 1;
    e->receive_deadline_ns = e->now + 2 * e->c.election_timeout_ns;
    request_chunk(e, fx);
}

/* `left` is the number of chunks that follow without a request. Returns the size of the chunk. */
static size_t send_chunk(struct epaxos *e, uint8_t to, uint64_t offset, uint32_t left, struct effects *fx) {
    struct epaxos_message chunk = {
        .kind = EPAXOS_SNAPSHOT_CHUNK, .index = fx->snapshot_index, .offset = offset, .count = left};
    chunk.data = chunk_at(fx, offset, e->c.limits.message_bytes_max - CHUNK_FRAME, &chunk.last);
    memcpy(chunk.vector, e->snapshot_frontier, sizeof chunk.vector);
    epaxos_send(e, to, &chunk, 0, fx);
    return chunk.data.size;
}

void epaxos_on_request(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    bool reaches = fx->snapshot.size > 0 && (m->offset > 0 || fx->snapshot_index > m->index), beyond = false;
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        reaches = reaches && e->snapshot_frontier[r] >= m->vector[r];
        beyond = beyond || e->snapshot_frontier[r] > e->peer_frontier[from][r];
    }
    if (!reaches || !beyond) { /* a newer one will do, once it reaches as far as the other has forgotten */
        for (uint8_t r = 0; r < e->c.nodes; r++)
            if (e->rows[r].frontier < m->vector[r]) return;
        e->snapshot_wanted = true;
        epaxos_maybe_snapshot(e, fx);
        return;
    }
    e->serving_until_ns = e->now + e->c.election_timeout_ns;
    uint64_t offset = m->index == fx->snapshot_index ? m->offset : 0;
    for (uint32_t left = m->count < WINDOW_MAX ? m->count : WINDOW_MAX; left > 0 && offset < fx->snapshot.size; left--)
        offset += send_chunk(e, from, offset, left - 1, fx);
}

/* The replica asks for chunks in bursts, whose size doubles while all chunks arrive in order, and falls to one when a
 * chunk is missing. */
void epaxos_on_chunk(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    if (!e->receiving || e->installing || from != e->receive_from) return;
    if (m->index <= e->applied) return;
    if (m->offset == 0) {
        if (e->receiver.index == m->index && e->receiver.offset > 0) return; /* a duplicate */
    } else if (m->index != e->receiver.index) {
        return;
    }
    bool gap = m->index == e->receiver.index && m->offset > e->receiver.offset;
    if (gap && e->receive_window > 1) epaxos_ask_for_less(e, fx);
    if (chunk_judge(&e->receiver, m->index, 1, m->offset, m->data.size) != CHUNK_WANTED) return;
    if (!check_header(e, m)) {
        e->useless_index[from] = m->index;
        e->receiving = false;
        execution_run(e, fx);
        return;
    }
    uint64_t keep_from = first_kept(e);
    if (m->last) rewrite_live(e, m->vector, keep_from, fx);
    chunk_take(&e->receiver, m->data, m->last, fx)->token = keep_from;
    backoff_on_answer(&e->receive_backoff);
    e->receive_deadline_ns = e->now + 2 * e->c.election_timeout_ns;
    if (m->last) {
        e->log_first = keep_from;
        e->receiving = false;
        e->installing = true;
    } else if (m->count == 0) {
        if (e->receive_window < WINDOW_MAX) e->receive_window *= 2;
        request_chunk(e, fx);
    }
}

/* The snapshot covers this instance, so the outcome of a request that waits for it is unknown. */
static void skip(struct epaxos *e, struct instance *i, struct effects *fx) {
    if (i->status == EPAXOS_EXECUTED) return;
    if (i->token) effect_respond(i->token, STATUS_UNKNOWN, NODE_NONE, fx);
    i->token = 0;
    i->p.phase = PHASE_IDLE;
    epaxos_delist(e, i->status == EPAXOS_COMMITTED ? &e->waiting : &e->open, i);
    if (i->status != EPAXOS_COMMITTED) {
        epaxos_forget(e, i);
        i->entry_kind = ENTRY_COMMAND;
    }
    i->commit_written = 0;
    i->status = EPAXOS_EXECUTED;
}

static void skip_row(struct epaxos *e, uint8_t r, uint32_t frontier, struct effects *fx) {
    struct row *row = &e->rows[r];
    for (uint32_t k = row->frontier + 1; k <= frontier && k <= row->high; k++)
        skip(e, epaxos_get(e, (struct epaxos_id){r, k}), fx);
    if (frontier > row->high) {
        for (uint32_t k = row->base; k <= row->high; k++) epaxos_forget(e, epaxos_get(e, (struct epaxos_id){r, k}));
        row->base = frontier + 1;
        row->high = row->committed = frontier;
    }
    if (row->frontier < frontier) row->frontier = frontier;
    if (row->committed < frontier) row->committed = frontier;
    if (row->ceiling < frontier) row->ceiling = frontier;
    if (row->floor < frontier) row->floor = frontier;
}

static void skip_above(struct epaxos *e, uint8_t r, const struct epaxos_header *h, struct effects *fx) {
    struct row *row = &e->rows[r];
    for (uint32_t bit = 0; bit < h->above_bytes[r] * 8; bit++) {
        if (!(h->above[r][bit / 8] >> bit % 8 & 1)) continue;
        uint32_t number = h->frontier[r] + 1 + bit;
        struct instance *i = epaxos_open(e, (struct epaxos_id){r, number});
        assert(i || number < row->base);
        if (!i) continue; /* executed here, and forgotten */
        skip(e, i, fx);
        if (row->ceiling < number) row->ceiling = number;
        if (row->floor < number) row->floor = number;
    }
}

/* Updates the instances after the state machine has loaded a snapshot with this header. */
void epaxos_take_over(struct epaxos *e, uint64_t index, const struct epaxos_header *h, struct effects *fx) {
    e->applied = e->snapshot_index = index;
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        e->snapshot_frontier[r] = h->frontier[r];
        skip_row(e, r, h->frontier[r], fx);
        skip_above(e, r, h, fx);
        execution_advance(e, r);
    }
}

/* Makes the instances that were executed here, but are not in the snapshot, wait for execution again. */
static void undo_row(struct epaxos *e, uint8_t r, const struct epaxos_header *h) {
    struct row *row = &e->rows[r];
    for (uint32_t k = h->frontier[r] + 1; k <= row->ceiling; k++) {
        struct instance *i = epaxos_get(e, (struct epaxos_id){r, k});
        if (i->status != EPAXOS_EXECUTED || epaxos_is_in_snapshot(h, i->id)) continue;
        i->status = EPAXOS_COMMITTED;
        i->visit_number = 0;
        epaxos_enlist(e, &e->waiting, i);
    }
    if (row->frontier > h->frontier[r]) row->frontier = h->frontier[r];
}

void epaxos_on_installed(struct epaxos *e, uint64_t index, struct bytes bytes, struct effects *fx) {
    struct epaxos_header h;
    e->installing = false;
    if (!epaxos_header_decode(bytes, e->c.nodes, &h) || !has_all_forgotten(e, &h)) {
        effect_add(fx, EFFECT_FATAL)->reason = "a snapshot from another replica has no valid header";
        return;
    }
    for (uint8_t r = 0; r < e->c.nodes; r++) undo_row(e, r, &h);
    epaxos_take_over(e, index, &h, fx);
    execution_run(e, fx);
}

/* Returns the next peer in turn that has executed the instance, as a mask; 0 if there is none. */
static uint16_t executed_by(const struct epaxos *e, struct epaxos_id id) {
    for (uint8_t k = 0; k < e->c.nodes; k++) {
        uint8_t q = (uint8_t)((e->fetch_from + k) % e->c.nodes);
        if (q != e->c.self && e->peer_frontier[q][id.replica] >= id.number) return (uint16_t)(1u << q);
    }
    return 0;
}

static void fetch(struct epaxos *e, uint16_t from, uint8_t replica, struct effects *fx) {
    struct row *row = &e->rows[replica];
    if (!from || row->committed == EPAXOS_NUMBER_MAX) return;
    struct epaxos_message m = {.kind = EPAXOS_FETCH, .id = {replica, row->committed + 1}, .count = FETCH_MAX};
    row->fetched = row->committed + FETCH_MAX;
    row->answered_ns = 0;
    epaxos_send_masked(e, from, &m, 0, fx);
}

static bool is_far_behind(const struct epaxos *e, uint8_t replica) {
    return executed_by(e, (struct epaxos_id){replica, e->rows[replica].committed + FETCH_MAX / 2});
}

/* A replica that is far behind gets answers as large as a chunk, so it repeats its request like one for a chunk. An
 * answer may bring less than was asked for, so it counts as complete when its commits stop coming. */
static bool awaits_fetch(struct epaxos *e, uint8_t replica) {
    struct row *row = &e->rows[replica];
    if (!row->fetched || !is_far_behind(e, replica)) {
        row->backoff = (struct backoff){};
        return false;
    }

    if (!row->answered_ns) return !backoff_is_due(&row->backoff);
    return e->now - row->answered_ns < e->c.heartbeat_ns / 2;
}

bool catchup_will_bring(const struct epaxos *e, struct epaxos_id id) {
    return e->now < e->catching_up_until_ns && executed_by(e, id);
}

/* Whether this replica has been far behind for a whole tick, and the fetched commits fill a link. Answers to its
 * proposals would queue behind those, and the commands of all replicas would wait for the proposals. Being behind is
 * not enough: a replica that gets a leader's commits through a distant peer is always behind, although its links are
 * free.
 *
 * If the commits of one answer arrive over more than a heartbeat, the link is full. The replica then refuses new
 * commands until it has nearly caught up. A constant latency does not cause this, because it delays all commits
 * alike. */
bool catchup_is_slow(const struct epaxos *e) {
    if (e->now >= e->link_full_until_ns) return false;
    for (uint8_t r = 0; r < e->c.nodes; r++)
        if (e->rows[r].behind_ticks > 1) return true;
    return false;
}

/* Whether the next commit of a row may still be in a queue on the way from its leader. Other peers cannot know that,
 * and their copies would take the capacity that shortens the queue. The commit is lost if the leader's messages have
 * stopped, or if its report of the execution, which it sends later, has arrived. */
static bool may_be_queued(const struct epaxos *e, uint8_t replica) {
    const struct row *row = &e->rows[replica];
    if (PLANTED_BUG(e, repeats_payloads) || !row->heard_ns) return false;
    return e->now - row->heard_ns < e->c.heartbeat_ns && e->peer_frontier[replica][replica] <= row->committed &&
           !is_far_behind(e, replica);
}

/* Asks for the commits that a peer has executed. A leader may also have commits that it cannot execute, because it
 * lacks one of this replica's. So if execution has waited for a row since the last tick, its leader is asked. */
static void fetch_row(struct epaxos *e, uint8_t replica, struct effects *fx) {
    struct row *row = &e->rows[replica];
    uint16_t from = may_be_queued(e, replica) ? 0 : executed_by(e, (struct epaxos_id){replica, row->committed + 1});
    bool open = row->committed < row->high, stuck = open && row->first_open == row->committed + 1;
    if (!from && stuck && e->waiting.count > 0) from = (uint16_t)(1u << replica & epaxos_others(e));
    row->behind_ticks = is_far_behind(e, replica) ? row->behind_ticks + 1 : 0;
    row->first_open = open ? row->committed + 1 : 0;
    if (awaits_fetch(e, replica)) return;
    row->fetched = 0;
    fetch(e, from, replica, fx);
}

/* The commits of one answer are sent together. Latency delays them all alike, but a slow link spreads them out. */
static void note_fetched_commit(struct epaxos *e, uint8_t replica) {
    struct row *row = &e->rows[replica];
    if (!row->answered_ns) {
        backoff_on_answer(&row->backoff);
        row->answer_start_ns = e->now;
    }
    row->answered_ns = e->now;
    if (!is_far_behind(e, replica)) return;

    e->catching_up_until_ns = e->now + e->c.election_timeout_ns;
    if (e->now - row->answer_start_ns > e->c.heartbeat_ns) e->link_full_until_ns = e->catching_up_until_ns;
}

/* Once a fetch has brought all that it could, the next one does not wait for a tick. */
void catchup_on_commit(struct epaxos *e, uint8_t from, struct epaxos_id id, struct effects *fx) {
    struct row *row = &e->rows[id.replica];
    if (id.number <= row->fetched && id.number + FETCH_MAX > row->fetched) note_fetched_commit(e, id.replica);
    if (row->behind_ticks && !is_far_behind(e, id.replica)) row->behind_ticks = 0;

    if (row->fetched == 0 || row->committed < row->fetched) return;
    row->fetched = 0;
    bool behind = row->committed + FETCH_MAX / 2 < row->high || e->peer_frontier[from][id.replica] > row->committed;
    if (behind) fetch(e, (uint16_t)(1u << from), id.replica, fx);
}

static void send_commits(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    size_t room = FETCH_MESSAGES * (size_t)e->c.limits.message_bytes_max;
    for (uint32_t k = 0; k < m->count && k < FETCH_MAX; k++) {
        struct epaxos_id id = {m->id.replica, m->id.number + k};
        const struct row *row = &e->rows[id.replica];
        const struct instance *i = epaxos_get(e, id);
        bool forgotten = id.number < row->base || (i && epaxos_is_lost(i));
        if (forgotten) {
            struct epaxos_message offer = {.kind = EPAXOS_SNAPSHOT_OFFER, .index = fx->snapshot_index};
            epaxos_send(e, from, &offer, 0, fx);
            return;
        }
        if (!i) return;
        if (!epaxos_is_committed(e, i)) continue;
        size_t size = i->command_size + (size_t)e->c.limits.message_bytes_max / 8;
        if (size > room) return;
        room -= size;
        commit_send(e, (uint16_t)(1u << from), i, fx);
    }
}

/* A replica that lacks a leader's commits may also have missed its proposals and its report. A leader sends its
 * commits, and repeats the PreAccepts and Accepts that this replica has not answered. */
void catchup_on_fetch(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    send_commits(e, from, m, fx);
    if (m->id.replica != e->c.self || m->count < FETCH_MAX) return; /* a single instance is asked of all replicas */
    commit_resend_to(e, from, m->id.number, fx);
    stability_report_to(e, (uint16_t)(1u << from), fx);
}

/* After a restart, asks each leader for what was missed, as soon as this replica can answer PreAccepts again. */
void catchup_rejoin(struct epaxos *e, struct effects *fx) {
    if (!e->rejoining || epaxos_is_unsure(e)) return;
    e->rejoining = false;
    for (uint8_t r = 0; r < e->c.nodes; r++) fetch(e, (uint16_t)(1u << r & epaxos_others(e)), r, fx);
}

void catchup_on_tick(struct epaxos *e, struct effects *fx) {
    e->ticks++;
    e->fetch_from++;
    stability_on_tick(e, fx);
    epaxos_maybe_snapshot(e, fx); /* one that was postponed for a transfer may be all that execution waits for */
    if (e->installing) return;
    if (e->receiving && e->now < e->receive_deadline_ns) {
        if (backoff_is_due(&e->receive_backoff)) epaxos_ask_for_less(e, fx);
        return;
    }
    if (e->receiving) {
        e->receiving = false;
        execution_run(e, fx);
    }
    for (uint8_t r = 0; r < e->c.nodes; r++) fetch_row(e, r, fx);
}
