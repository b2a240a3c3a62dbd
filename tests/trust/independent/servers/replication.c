/* Log replication on both sides, the commit rule, the leader's lease, and applying what is committed. */
#include "store.h"

#include <assert.h>

enum { BATCH_ENTRIES = 64, BATCH_BYTES = 65536, WINDOW_ENTRIES = 1024, WINDOW_BYTES = 262144 };

/* The time, but never the same twice, so that stamps also give the order of events. */
Time next_stamp(void) {
    static Time latest;
    Time time = now();
    latest = MAX(time, latest + 1);
    return latest;
}

static Time lease_clock(void) {
    return defect(WALL_CLOCK_LEASE) ? wall_time() : now();
}

void send_to(const Member *member, Message message) {
    message.from = node.id;
    message.from_address = node.address;
    message.to = member->id;
    if (message.term == 0) message.term = node.term;
    net_send(member->address, &message);
}

Peer *find_peer(Id id) {
    for (size_t i = 0; i < node.peer_count; i++)
        if (node.peers[i].member.id == id) return &node.peers[i];
    return NULL;
}

bool is_responsive(const Peer *peer) {
    return peer->heard > 0 && now() < peer->heard + ELECTION_TIMEOUT;
}

/* Makes the leader's peers agree with its latest membership. */
void update_peers(void) {
    for (size_t i = node.peer_count; i-- > 0;) {
        if (find_member(&node.config, node.peers[i].member.id)) continue;
        release(&node.peers[i].image);
        node.peers[i] = node.peers[--node.peer_count];
    }
    for (size_t i = 0; i < node.config.count; i++) {
        Member member = node.config.members[i];
        Peer *peer = find_peer(member.id);
        if (peer)
            peer->member = member;
        else if (member.id != node.id)
            node.peers[node.peer_count++] = (Peer){.member = member, .next = last_index() + 1};
    }
}

void drop_peers(void) {
    while (node.peer_count > 0) release(&node.peers[--node.peer_count].image);
}

uint64_t propose(EntryKind kind, Slice data) {
    log_append(node.term, kind, data);
    disk_note_entry(last_index());
    if (kind == ENTRY_CONFIG) update_peers();
    return last_index();
}

/* The highest value that a quorum of the voters has reached. */
static int64_t quorum_value(int64_t own, int64_t (*value_of)(const Peer *)) {
    int64_t values[MAX_MEMBERS + 1], best = 0;
    size_t count = 0;
    if (is_voter(&node.config, node.id)) values[count++] = own;
    for (size_t i = 0; i < node.peer_count; i++)
        if (node.peers[i].member.voter) values[count++] = value_of(&node.peers[i]);
    for (size_t i = 0; i < count; i++) {
        size_t reached = 0;
        for (size_t j = 0; j < count; j++) reached += values[j] >= values[i];
        if (reached >= quorum()) best = MAX(best, values[i]);
    }
    return best;
}

static int64_t match_of(const Peer *peer) {
    return (int64_t)peer->match;
}

static int64_t confirmation_of(const Peer *peer) {
    return peer->confirmed;
}

static int64_t lease_of(const Peer *peer) {
    return peer->lease_until;
}

bool committed_in_term(void) {
    return term_at(node.commit) == node.term;
}

/* The latest stamp at which this node is known to have been the only leader. */
Time quorum_confirmed(void) {
    return quorum_value(INT64_MAX, confirmation_of);
}

bool holds_lease(void) {
    return !node.lease_forfeited && lease_clock() < quorum_value(INT64_MAX, lease_of);
}

/* Where the leader should try next: at the end of a short log, or before all entries of the conflicting term. */
static uint64_t retry_point(uint64_t rejected) {
    if (rejected > last_index()) return last_index();
    uint64_t index = rejected;
    while (index > node.commit && term_at(index) == term_at(rejected)) index--;
    return index;
}

static void drop_conflict(uint64_t from) {
    assert(from > node.commit);
    say("truncating the log from %" PRIu64, from);
    log_truncate(from);
    if (!defect(MEMBERS_NOT_REVERTED)) node.config = config_at(last_index());
}

void on_append(const Message *message) {
    uint64_t index = message->index;
    if (index >= node.base && (index > last_index() || term_at(index) != message->log_term)) {
        reply_to(message, (Message){.type = APPEND_REPLY, .index = index, .offset = retry_point(index)});
        return;
    }
    for (Slice rest = message->payload; rest.size > 0;) {
        uint64_t term = take_number(&rest);
        EntryKind kind = (EntryKind)take_number(&rest);
        Slice data = take_slice(&rest);
        if (++index <= node.base || term_at(index) == term) continue;
        if (index <= last_index()) drop_conflict(index);
        log_append(term, kind, data);
        disk_note_entry(index);
    }
    uint64_t limit = defect(COMMIT_PAST_MATCH) ? last_index() : index;
    node.commit = MAX(node.commit, MIN(message->commit, limit));
    reply_to(message, (Message){.type = APPEND_REPLY, .flag = true, .index = MAX(index, node.base)});
}

/* Sends the next batch of entries, or none. A peer that needs a snapshot gets an append that matches any log. */
static void send_append(Peer *peer, bool with_entries) {
    uint64_t previous = peer->next > node.base ? peer->next - 1 : 0;
    Buffer batch = {0};
    while (with_entries && peer->next <= MIN(last_index(), previous + BATCH_ENTRIES) && batch.size < BATCH_BYTES)
        put_entry(&batch, entry_at(peer->next++));
    send_to(&peer->member, (Message){.type = APPEND,
                                     .index = previous,
                                     .log_term = term_at(previous),
                                     .commit = node.commit,
                                     .stamp = next_stamp(),
                                     .payload = view(&batch)});
    release(&batch);
}

/* Any reply in this term shows that the peer followed this leader after the request was sent. */
Peer *note_reply(const Message *message) {
    Peer *peer = find_peer(message->from);
    if (!peer) return NULL;
    Time lease_now = lease_clock();
    peer->heard = now();
    if (message->stamp > peer->confirmed) {
        peer->confirmed = message->stamp;
        peer->lease_until = lease_now - (peer->heard - message->stamp) + LEASE;
    }
    return peer;
}

void on_append_reply(const Message *message) {
    Peer *peer = note_reply(message);
    if (!peer) return;
    if (message->flag) {
        assert(message->index <= last_index());
        peer->match = MAX(peer->match, message->index);
        peer->next = MAX(peer->next, peer->match + 1);
        if (peer->next == peer->match + 1) peer->probing = false;
        if (peer->match >= MIN(peer->image_index, node.base)) release(&peer->image);
        return;
    }
    bool outdated = message->index <= peer->match || (peer->probing && message->index != peer->next - 1);
    if (outdated) return;
    peer->next = MAX(peer->match, MIN(message->offset, message->index - 1)) + 1;
    peer->probing = true;
    send_append(peer, false);
}

void leader_tick(void) {
    Time time = now(), confirmed = quorum_confirmed();
    if (MAX(confirmed, node.elected) < time - QUORUM_TIMEOUT) {
        step_down();
    } else if (node.successor && time >= node.handover_due && !defect(HANDOVER_NEVER_ENDS)) {
        say("giving up the transfer of leadership");
        node.successor = 0;
    }
}

void leader_commit(void) {
    uint64_t index = (uint64_t)quorum_value((int64_t)node.durable.last, match_of);
    if (index > node.commit && (term_at(index) == node.term || defect(OLD_TERM_COMMIT))) node.commit = index;
}

static bool can_send_entries(const Peer *peer) {
    return !peer->probing && peer->next > node.base && peer->next <= last_index() &&
           (peer->match == 0 || peer->next - peer->match <= WINDOW_ENTRIES) &&
           net_backlog(peer->member.address) < WINDOW_BYTES;
}

void leader_send(void) {
    bool heartbeat = now() >= node.heartbeat_due;
    bool removed = !is_voter(&node.config, node.id) && node.config.index <= node.commit;
    if (heartbeat) node.heartbeat_due = now() + HEARTBEAT;
    for (size_t i = 0; i < node.peer_count; i++) {
        Peer *peer = &node.peers[i];
        snapshot_tick(peer);
        if (peer->next <= node.base && peer->image.size == 0 && is_responsive(peer)) snapshot_send(peer);
        if ((heartbeat || removed) && !can_send_entries(peer)) send_append(peer, false);
        while (can_send_entries(peer)) send_append(peer, true);
        if (heartbeat && peer->member.id == node.successor && peer->match == last_index()) {
            node.lease_forfeited = true;
            send_to(&peer->member, (Message){.type = TIMEOUT_NOW});
        }
    }
    if (removed) step_down();
}

void apply_committed(void) {
    while (node.applied < node.commit) {
        const Entry *entry = entry_at(++node.applied);
        Slice data = view(&entry->data);
        bool matched = entry->kind != ENTRY_COMMAND || kv_apply(data);
        if (entry->kind == ENTRY_CONFIG) {
            node.applied_config = take_config(&data);
            say("applied a membership of %zu nodes", node.applied_config.count);
        }
        if (node.role == LEADER) clients_applied(node.applied, matched);
    }
}
