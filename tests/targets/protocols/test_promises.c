/* What a message promises or reports must be on its sender's disk, and a decision must follow from those messages. The
 * tests play the replicas, and show the observer what they do. planted.sh shows the other checks of causes with planted
 * bugs. */
/* Tier: check */
#include "targets/protocols/chain/chain.h"
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/invariants.h"
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/paxos/paxos.h"
#include "targets/protocols/raft/raft.h"
#include "targets/protocols/slots.h"
#include "targets/protocols/slots_invariants.h"
#include "targets/protocols/vr/vr.h"
#include "targets/protocols/zab/zab.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { N1, N2, N3, NODES };

static struct observer o;
static uint64_t written, now_ns;
static uint8_t wire[256];

static int end(void **state) {
    if (o.state) o.protocol->invariants->destroy(o.state);
    return 0;
}

static uint64_t read_clock(void *ctx, uint8_t node) {
    return now_ns;
}

static void begin(const struct protocol *p) {
    end(nullptr);
    o = (struct observer){
        p, p->invariants->create(), .nodes = NODES, .founders = 07, .clock_ns = read_clock, .election_timeout_ns = 100};
    now_ns = 0;
    p->invariants->reset(&o);
}

static void show(uint8_t node, struct effect e) {
    e.written = ++written;
    o.protocol->invariants->effect(&o, node, &e);
}

static void sync_disk(uint8_t node) {
    o.protocol->invariants->durable(&o, node, written);
}

static struct bytes text(const char *s) {
    return bytes_of(s, strlen(s));
}

/* n1 sends n2 the message in `wire`. */
static void send_wire(size_t size) {
    show(N1, (struct effect){EFFECT_SEND, wire[0], .to = N2, .bytes = bytes_of(wire, size)});
}

#define ENCODE(function, type, ...) function(&(struct type){__VA_ARGS__}, wire, sizeof wire)
#define RAFT(...) ENCODE(raft_message_encode, raft_message, __VA_ARGS__)
#define CHAIN(...) ENCODE(chain_message_encode, chain_message, __VA_ARGS__)
#define VR(...) ENCODE(vr_message_encode, vr_message, __VA_ARGS__)
#define ZAB(...) ENCODE(zab_message_encode, zab_message, __VA_ARGS__)
#define PAXOS(...) ENCODE(paxos_encode, paxos_message, __VA_ARGS__)
#define MULTIPAXOS(...) ENCODE(multipaxos_encode, multipaxos_message, __VA_ARGS__)
#define EPAXOS(...) epaxos_message_encode(&(struct epaxos_message){__VA_ARGS__}, NODES, wire, sizeof wire)

#define BREAKS(invariant, statement)                                                                                   \
    do {                                                                                                               \
        assert_string_equal(o.broken, "");                                                                             \
        statement;                                                                                                     \
        assert_string_equal(o.broken, invariant);                                                                      \
        o.broken[0] = 0;                                                                                               \
    } while (0)

/* Sends the message before and after a sync of n1's disk. */
#define NEEDS_SYNC(invariant, message)                                                                                 \
    do {                                                                                                               \
        BREAKS(invariant, send_wire(message));                                                                         \
        sync_disk(N1);                                                                                                 \
        BREAKS("", send_wire(message));                                                                                \
    } while (0)

static void vote(uint8_t node, uint64_t term, uint8_t candidate) {
    show(node, (struct effect){EFFECT_META, .term = term, .to = candidate});
}

static void append(uint8_t node, uint64_t index, uint64_t term) {
    show(node, (struct effect){EFFECT_APPEND, .index = index, .term = term});
}

/* In term 2, n1 has an entry of term 1 on its disk, and is replacing it. */
static void begin_replacing(const struct protocol *p) {
    begin(p);
    append(N1, 1, 1);
    vote(N1, 2, NODE_NONE);
    sync_disk(N1);
    show(N1, (struct effect){EFFECT_TRUNCATE, .index = 1});
    append(N1, 1, 2);
}

static void an_acknowledgement_needs_the_same_entries_on_the_disk(void **state) {
    begin_replacing(&raft_protocol);
    NEEDS_SYNC("durable before acknowledged", RAFT(RAFT_APPEND_REPLY, .success = true, .term = 2, .index = 1));
    begin_replacing(&chain_protocol);
    NEEDS_SYNC("durable before acknowledged", CHAIN(CHAIN_SNAPSHOT_REPLY, .success = true, .epoch = 2, .index = 1));
}

static void an_acknowledgement_may_wait_until_a_later_leader_has_replaced_its_entries(void **state) {
    begin_replacing(&raft_protocol);
    sync_disk(N1);
    vote(N1, 3, NODE_NONE);
    show(N1, (struct effect){EFFECT_TRUNCATE, .index = 1});
    BREAKS("", send_wire(RAFT(RAFT_APPEND_REPLY, .success = true, .term = 2, .index = 1)));
}

static void a_vote_or_a_refusal_needs_its_term(void **state) {
    begin(&raft_protocol);
    vote(N1, 1, N1);
    NEEDS_SYNC("durable before voting", RAFT(RAFT_VOTE_REQUEST, .term = 1));
    vote(N1, 2, NODE_NONE);
    NEEDS_SYNC("durable before acknowledged", RAFT(RAFT_APPEND_REPLY, .term = 2));
    begin(&chain_protocol);
    vote(N1, 1, NODE_NONE);
    sync_disk(N1);
    vote(N1, 1, N2);
    NEEDS_SYNC("durable before voting", CHAIN(CHAIN_VOTE_REPLY, .success = true, .epoch = 1));
}

static void a_view_change_needs_the_reported_log(void **state) {
    begin(&vr_protocol);
    show(N1, (struct effect){EFFECT_META, .bytes = bytes_of(&(struct vr_meta){.view = 2}, sizeof(struct vr_meta))});
    sync_disk(N1);
    append(N1, 1, 1);
    NEEDS_SYNC("durable before told", VR(VR_DO_VIEW_CHANGE, .view = 2, .stamp = {1, 1}));
}

static void write_epochs(uint8_t node, uint64_t accepted, uint64_t current, uint8_t promised_to) {
    struct writer w = {.data = wire, .capacity = sizeof wire};
    write_u64(&w, accepted);
    write_u64(&w, current);
    write_u8(&w, promised_to);
    show(node, (struct effect){EFFECT_META, .bytes = bytes_of(wire, w.size)});
}

static void discovery_needs_the_epoch_and_the_reported_history(void **state) {
    begin(&zab_protocol);
    write_epochs(N1, 1, 0, N1);
    NEEDS_SYNC("durable before promised", ZAB(ZAB_NEWEPOCH, .epoch = 1));
    append(N1, 1, 1);
    NEEDS_SYNC("durable before promised", ZAB(ZAB_ACKEPOCH, .epoch = 1, .history.last = {1, 1}));
}

static void a_leader_counts_only_its_own_entries_on_a_disk(void **state) {
    begin_replacing(&raft_protocol);
    append(N2, 1, 2);
    BREAKS("matched means held", o.protocol->invariants->matched(&o, N2, 2, N1, 1));
    sync_disk(N1);
    BREAKS("", o.protocol->invariants->matched(&o, N2, 2, N1, 1));
}

static void restart(struct bytes meta, const struct entry *entries, size_t count) {
    o.protocol->invariants->crash(&o, N1);
    o.protocol->invariants->boot(&o, N1, &(struct durable){meta, .entries = entries, .entries_count = count});
}

/* Restarts n1 of begin_replacing with one entry of this term, or with 0 none. */
static void restart_replacing(bool synced, uint64_t term) {
    static const uint8_t meta[] = {2, [8] = NODE_NONE};
    begin_replacing(&raft_protocol);
    if (synced) sync_disk(N1);
    restart(bytes_of(meta, sizeof meta), &(struct entry){1, term}, term > 0);
}

static void a_restart_finds_the_durable_log_or_a_later_one(void **state) {
    for (uint64_t term = 0; term <= 2; term++) {
        BREAKS("", restart_replacing(false, term));
        BREAKS(term == 2 ? "" : "recovery", restart_replacing(true, term));
    }
    BREAKS("recovery", restart_replacing(false, 3));
}

/* The value is one byte. In Basic Paxos, that is a proposer's number without any commands. */
static struct entry slot_record(uint8_t type, uint64_t slot, uint64_t ballot, uint8_t value) {
    struct writer w = {.data = wire, .capacity = sizeof wire};
    write_u64(&w, slot);
    write_u8(&w, type);
    write_u8(&w, ENTRY_COMMAND);
    write_u8(&w, value);
    return (struct entry){1, ballot, ENTRY_RECORD, bytes_of(wire, w.size)};
}

static void write_record(uint8_t node, struct entry e) {
    show(node, (struct effect){EFFECT_APPEND, .entry_kind = e.kind, .term = e.term, .bytes = e.payload});
}

/* n1 writes the record, after n3 has promised its ballot. */
static void write_slot(uint8_t type, uint64_t slot, uint64_t ballot) {
    write_record(N3, slot_record(RECORD_PROMISED, slot, ballot, 0));
    sync_disk(N3);
    write_record(N1, slot_record(type, slot, ballot, 1));
}

static void paxos_needs_its_ballot_and_the_reported_value(void **state) {
    begin(&paxos_protocol);
    write_slot(RECORD_PROMISED, 1, 16);
    NEEDS_SYNC("durable before promised", PAXOS(PAXOS_PREPARE, .slot = 1, .ballot = 16));
    write_slot(RECORD_ACCEPTED, 1, 16);
    write_slot(RECORD_PROMISED, 1, 33);
    sync_disk(N1);
    BREAKS("", send_wire(
                   PAXOS(PAXOS_PROMISE, .success = true, .slot = 1, .ballot = 33, .accepted = 16, .data = text("\1"))));
    BREAKS("durable before accepted", send_wire(PAXOS(PAXOS_PROMISE, .success = true, .slot = 1, .ballot = 33,
                                                      .accepted = 16, .data = text("\2"))));
    struct entry other = slot_record(RECORD_ACCEPTED, 1, 16, 2);
    restart(bytes_of(nullptr, 0), &other, 1);
    assert_non_null(strstr(o.text, "another value"));
}

static void multipaxos_needs_its_ballot_and_every_slot_of_a_prefix(void **state) {
    begin(&multipaxos_protocol);
    vote(N1, 16, NODE_NONE);
    NEEDS_SYNC("durable before promised", MULTIPAXOS(MULTIPAXOS_PREPARE, .ballot = 16, .slot = 1));
    write_slot(RECORD_ACCEPTED, 2, 16);
    sync_disk(N1);
    write_slot(RECORD_ACCEPTED, 1, 16);
    NEEDS_SYNC("durable before accepted",
               MULTIPAXOS(MULTIPAXOS_ACCEPTED, .success = true, .ballot = 16, .slot = 3, .index = 2));
}

/* A promise of this ballot that reports slot 1 as accepted at ballot 16. */
static size_t promise_with_value(uint64_t ballot) {
    uint8_t page[64];
    struct writer w = {.data = page, .capacity = sizeof page};
    multipaxos_entry_write(&w, MULTIPAXOS_PROMISE, &(struct multipaxos_entry){1, 16, ENTRY_COMMAND, text("\1")});
    return MULTIPAXOS(MULTIPAXOS_PROMISE, .success = true, .ballot = ballot, .slot = 1, .entries = 1,
                      .data = bytes_of(page, w.size));
}

static void a_promise_needs_the_values_of_earlier_ballots(void **state) {
    begin(&multipaxos_protocol);
    vote(N1, 16, NODE_NONE);
    sync_disk(N1);
    write_slot(RECORD_ACCEPTED, 1, 16);
    BREAKS("", send_wire(promise_with_value(16))); /* the answer to a duplicate */
    begin(&multipaxos_protocol);
    vote(N1, 33, NODE_NONE);
    sync_disk(N1);
    BREAKS("durable before accepted", send_wire(promise_with_value(33)));
}

static const struct epaxos_id first = {N1, 1};

/* A record of n1's first instance, as a no-op. */
static struct bytes instance_record(uint8_t status, uint32_t ballot) {
    struct epaxos_record r = {first, status, ENTRY_NOOP, .promised = ballot};
    if (status == EPAXOS_ACCEPTED) r.accepted = ballot;
    return bytes_of(wire, epaxos_record_encode(&r, NODES, wire, sizeof wire));
}

static void write_instance(uint8_t node, uint8_t status, uint32_t ballot) {
    show(node, (struct effect){EFFECT_APPEND, .bytes = instance_record(status, ballot)});
}

static void epaxos_needs_the_state_of_the_instance(void **state) {
    begin(&epaxos_protocol);
    write_instance(N2, EPAXOS_NONE, 16);
    sync_disk(N2);
    write_instance(N1, EPAXOS_NONE, 16);
    NEEDS_SYNC("durable before promised", EPAXOS(EPAXOS_PREPARE, .id = first, .ballot = 16));
    write_instance(N1, EPAXOS_ACCEPTED, 16);
    NEEDS_SYNC("durable before promised", EPAXOS(EPAXOS_ACCEPT_REPLY, .id = first, .ballot = 16));
    BREAKS("durable before promised",
           send_wire(EPAXOS(EPAXOS_PREPARE_REPLY, .id = first, .ballot = 16, .accepted = 16, .status = EPAXOS_ACCEPTED,
                            .entry_kind = ENTRY_NOOP, .at.seq = 7)));
    BREAKS("recovery", restart(bytes_of(nullptr, 0), &(struct entry){.payload = instance_record(EPAXOS_NONE, 16)}, 1));
}

static void epaxos_proposes_only_a_little_ahead_of_the_disk(void **state) {
    begin(&epaxos_protocol);
    write_instance(N1, EPAXOS_NONE, 0);
    NEEDS_SYNC("durable before announced",
               EPAXOS(EPAXOS_PREACCEPT, .id = {N1, EPAXOS_UNSYNCED_MAX + 1}, .data = text("\1")));
}

static void accept_on(uint32_t nodes) {
    begin(&epaxos_protocol);
    EACH_PLACE(node, nodes) {
        write_instance((uint8_t)node, EPAXOS_ACCEPTED, 0);
        sync_disk((uint8_t)node);
    }
}

static void a_slow_commit_needs_a_majority_and_a_report_needs_the_commit(void **state) {
    accept_on(01);
    BREAKS("committed means recoverable", write_instance(N1, EPAXOS_COMMITTED, 0));
    accept_on(03);
    write_instance(N1, EPAXOS_COMMITTED, 0);
    show(N1, (struct effect){EFFECT_APPLY, .instance = epaxos_name(first)});
    NEEDS_SYNC("durable before promised", EPAXOS(EPAXOS_STATE, .vector = {1}));
}

/* A user's protocol may report `matched` only for its metrics, and count entries that are not durable yet. */
static void a_protocol_with_slots_chooses_the_check_of_matched(void **state) {
    const struct invariants own = {SLOTS_INVARIANTS};
    assert_null(own.matched);
    assert_non_null(multipaxos_protocol.invariants->matched);
}

/* The message in `wire` causes the next effects. */
static void take_input(uint8_t from, size_t size) {
    o.input = bytes_of(wire, size);
    o.input_from = from;
}

static void receive(uint8_t node, uint8_t from, size_t size) {
    take_input(from, size);
    o.protocol->invariants->received(&o, node);
    o.input.size = 0;
}

static void write_view(uint8_t node, uint64_t view) {
    show(node, (struct effect){EFFECT_META, .bytes = bytes_of(&(struct vr_meta){view}, sizeof(struct vr_meta))});
}

/* n1 has two entries of term 1, and has entered term 2 with this vote. */
static void begin_election(const struct protocol *p, uint8_t candidate) {
    begin(p);
    append(N1, 1, 1);
    append(N1, 2, 1);
    if (p == &vr_protocol)
        write_view(N1, 2);
    else if (p == &zab_protocol)
        write_epochs(N1, 2, 0, candidate);
    else
        vote(N1, 2, candidate);
    sync_disk(N1);
}

static const struct order pair = {2, {N1, N2}};

static void a_report_names_the_last_entry(void **state) {
    for (uint64_t last = 1; last <= 3; last++) {
        const char *expected = last == 2 ? "" : "the log ends as reported";
        begin_election(&raft_protocol, N1);
        BREAKS(expected, send_wire(RAFT(RAFT_VOTE_REQUEST, .term = 2, .index = last, .log_term = 1)));
        begin_election(&chain_protocol, N1);
        BREAKS(expected,
               send_wire(CHAIN(CHAIN_VOTE_REQUEST, .epoch = 2, .order = pair, .index = last, .log_epoch = 1)));
        begin_election(&vr_protocol, N2);
        BREAKS(expected, send_wire(VR(VR_DO_VIEW_CHANGE, .view = 2, .stamp = {1, last})));
        begin_election(&zab_protocol, N2);
        BREAKS(expected, send_wire(ZAB(ZAB_ACKEPOCH, .epoch = 2, .history.last = {1, last})));
    }
}

static void a_vote_request_needs_the_reported_log(void **state) {
    begin_election(&raft_protocol, N1);
    append(N1, 3, 1);
    NEEDS_SYNC("durable before voting", RAFT(RAFT_VOTE_REQUEST, .term = 2, .index = 3, .log_term = 1));
    begin_election(&chain_protocol, N1);
    append(N1, 3, 1);
    NEEDS_SYNC("durable before voting",
               CHAIN(CHAIN_VOTE_REQUEST, .epoch = 2, .order = pair, .index = 3, .log_epoch = 1));
}

/* n1 reports, in term 2, that its log ends at this index of term 1. */
static void report_end(uint64_t last) {
    if (o.protocol == &raft_protocol) send_wire(RAFT(RAFT_VOTE_REQUEST, .term = 2, .index = last, .log_term = 1));
    if (o.protocol == &chain_protocol)
        send_wire(CHAIN(CHAIN_VOTE_REQUEST, .epoch = 2, .order = pair, .index = last, .log_epoch = 1));
    if (o.protocol == &vr_protocol) send_wire(VR(VR_DO_VIEW_CHANGE, .view = 2, .stamp = {1, last}));
    if (o.protocol == &zab_protocol) send_wire(ZAB(ZAB_ACKEPOCH, .epoch = 2, .history.last = {1, last}));
}

static const struct protocol *const with_logs[] = {&raft_protocol, &chain_protocol, &vr_protocol, &zab_protocol};

static void a_report_waits_until_a_truncation_is_durable(void **state) {
    for (size_t i = 0; i < sizeof with_logs / sizeof *with_logs; i++) {
        begin_election(with_logs[i], N1);
        show(N1, (struct effect){EFFECT_TRUNCATE, .index = 2});
        BREAKS("the disk ends as reported", report_end(1));
        sync_disk(N1);
        BREAKS("", report_end(1));
    }
}

static void the_sync_that_releases_a_report_may_cover_later_entries(void **state) {
    for (size_t i = 0; i < sizeof with_logs / sizeof *with_logs; i++) {
        begin_election(with_logs[i], N1);
        show(N1, (struct effect){EFFECT_TRUNCATE, .index = 2});
        append(N1, 2, 1);
        append(N1, 3, 1);
        sync_disk(N1);
        BREAKS("", report_end(1));
        BREAKS("the disk ends as reported", report_end(4));

        append(N1, 4, 1); /* that sync has released all its messages by now */
        BREAKS("the disk ends as reported", report_end(1));
    }
}

/* With disk=none, n1 is in this view with one entry. It answers n2, which has started for the second time. */
static void answer_recovery(uint64_t view, struct vr_message answer) {
    uint8_t question[64];
    struct vr_message recovery = {VR_RECOVERY, .vector = {NODES, {0, 2}}};
    begin(&vr_protocol);
    show(N1, (struct effect){EFFECT_META, .bytes = bytes_of(&(struct vr_meta){.starts = 1}, sizeof(struct vr_meta))});
    show(N1, (struct effect){EFFECT_ROLE, .role = ROLE_FOLLOWER, .term = view});
    append(N1, 1, 1);
    o.input = bytes_of(question, vr_message_encode(&recovery, question, sizeof question));
    send_wire(vr_message_encode(&answer, wire, sizeof wire));
    o.input = (struct bytes){};
}

static void a_replica_without_a_disk_answers_from_its_memory(void **state) {
    const char *invariant = "answers match the state";
    const struct vr_message right = {VR_RECOVERY_RESPONSE, .view = 3, .vector = {NODES, {1, 2}}, .stamp = {1, 1}};
    struct vr_message short_log = right, old_vector = right, own_view = right;
    short_log.stamp = (struct viewstamp){};
    old_vector.vector.starts[N2] = 1;
    own_view.view = 4;
    BREAKS("", answer_recovery(3, right));
    BREAKS(invariant, answer_recovery(2, right));
    BREAKS(invariant, answer_recovery(3, short_log));
    BREAKS(invariant, answer_recovery(3, old_vector));
    BREAKS(invariant, answer_recovery(4, own_view));
}

static void a_voter_refuses_an_earlier_log(void **state) {
    for (uint64_t last = 1; last <= 2; last++) {
        const char *expected = last == 2 ? "" : "election restriction";
        begin_election(&raft_protocol, NODE_NONE);
        take_input(N2, RAFT(RAFT_VOTE_REQUEST, .term = 2, .index = last, .log_term = 1));
        BREAKS(expected, vote(N1, 2, N2));
        begin_election(&chain_protocol, NODE_NONE);
        take_input(N2, CHAIN(CHAIN_VOTE_REQUEST, .epoch = 2, .order = pair, .index = last, .log_epoch = 1));
        BREAKS(expected, vote(N1, 2, N2));
    }
}

static void append_for(const struct protocol *p, struct bytes message) {
    uint8_t copy[sizeof wire];
    memcpy(copy, message.data, message.size);
    begin_election(p, N2);
    o.node[N1].last = 2;
    o.input = bytes_of(copy, message.size);
    append(N1, 3, 1);
    o.input = (struct bytes){};
}

static void a_message_of_an_earlier_term_changes_no_log(void **state) {
    for (uint64_t term = 1; term <= 2; term++) {
        const char *expected = term == 2 ? "" : "earlier terms are refused";
        BREAKS(expected, append_for(&raft_protocol, bytes_of(wire, RAFT(RAFT_APPEND_REQUEST, .term = term))));
        BREAKS(expected, append_for(&vr_protocol, bytes_of(wire, VR(VR_PREPARE, .view = term))));
        BREAKS(expected, append_for(&zab_protocol, bytes_of(wire, ZAB(ZAB_PROPOSAL, .epoch = term))));
        BREAKS(expected,
               append_for(&chain_protocol, bytes_of(wire, CHAIN(CHAIN_UPDATE, .epoch = term, .order = pair))));
    }
}

static void a_new_leader_takes_the_latest_log_of_its_quorum(void **state) {
    for (uint64_t last = 1; last <= 2; last++) {
        const char *expected = last == 2 ? "" : "the latest log wins";
        begin_election(&zab_protocol, N2);
        for (uint64_t i = 1; i <= last; i++) append(N2, i, 1);
        send_wire(ZAB(ZAB_ACKEPOCH, .promised = true, .epoch = 2, .history.last = {1, 2}));
        BREAKS(expected, write_epochs(N2, 2, 2, N2));

        begin_election(&vr_protocol, N2);
        for (uint64_t i = 1; i <= last; i++) append(N2, i, 1);
        write_view(N2, 2);
        receive(N2, N1, VR(VR_DO_VIEW_CHANGE, .view = 2, .stamp = {1, 2}));
        show(N2, (struct effect){EFFECT_ROLE, .role = ROLE_LEADER, .term = 2});
        BREAKS(expected, vr_invariants.step(&o, N2, &(struct probe){.term = 2, .last_index = last}));
    }
}

static void a_recovered_replica_has_what_was_committed(void **state) {
    const struct vr_meta meta = {.starts = 1};
    for (uint64_t last = 0; last <= 1; last++) {
        begin(&vr_protocol);
        show(N2, (struct effect){EFFECT_META, .bytes = bytes_of(&meta, sizeof meta)});
        show(N2, (struct effect){EFFECT_ROLE, .role = ROLE_LEADER, .term = 2});
        receive(N2, N1, VR(VR_DO_VIEW_CHANGE, .view = 2));
        append(N1, 1, 2);
        append(N2, 1, 2);
        vr_invariants.step(&o, N2, &(struct probe){.term = 2, .last_index = 1, .commit_index = 1});

        restart(bytes_of(&meta, sizeof meta), nullptr, 0);
        receive(N1, N2, VR(VR_RECOVERY_RESPONSE, .view = 2));
        receive(N1, N3, VR(VR_RECOVERY_RESPONSE, .view = 2));
        if (last) append(N1, 1, 2);
        BREAKS(last ? "" : "recovered logs are complete",
               vr_invariants.step(&o, N1, &(struct probe){.term = 2, .last_index = last}));
    }
}

static void a_vote_for_a_chain_reports_the_rest_of_a_lease(void **state) {
    begin_election(&chain_protocol, N2);
    receive(N1, N3, CHAIN(CHAIN_CONFIRM, .lease = true, .epoch = 2));
    now_ns = 40;
    vote(N1, 3, N2);
    sync_disk(N1);
    for (uint64_t ns = 59; ns <= 60; ns++)
        BREAKS(ns == 60 ? "" : "votes report leases",
               send_wire(CHAIN(CHAIN_VOTE_REPLY, .success = true, .epoch = 3, .holders = 1u << N3, .lease_ns = ns)));
}

/* n1 has accepted the value 1 for slot 1 at ballot 16, and has promised n2's ballot 33. */
static void begin_second_ballot(const struct protocol *p) {
    begin(p);
    vote(N1, 16, NODE_NONE);
    write_slot(RECORD_PROMISED, 1, 16);
    sync_disk(N1);
    write_slot(RECORD_ACCEPTED, 1, 16);
    vote(N1, 33, NODE_NONE);
    write_record(N1, slot_record(RECORD_PROMISED, 1, 33, 0));
    sync_disk(N1);
}

static void an_acceptor_hides_no_value(void **state) {
    const char *invariant = "promises report all values";
    begin_second_ballot(&paxos_protocol);
    BREAKS(invariant,
           send_wire(PAXOS(PAXOS_PROMISE, .success = true, .value_kind = ENTRY_NOOP, .slot = 1, .ballot = 33)));
    BREAKS("the log ends as reported", send_wire(PAXOS(PAXOS_READ_REPLY, .slot = 0)));
    BREAKS("", send_wire(PAXOS(PAXOS_READ_REPLY, .slot = 1)));

    begin_second_ballot(&multipaxos_protocol);
    BREAKS(invariant, send_wire(MULTIPAXOS(MULTIPAXOS_PROMISE, .success = true, .ballot = 33, .slot = 1)));
    BREAKS("", send_wire(promise_with_value(33)));

    accept_on(01);
    struct epaxos_record r = {first, EPAXOS_ACCEPTED, ENTRY_NOOP, .promised = 17};
    show(N1,
         (struct effect){EFFECT_APPEND, .bytes = bytes_of(wire, epaxos_record_encode(&r, NODES, wire, sizeof wire))});
    sync_disk(N1);
    BREAKS(invariant, send_wire(EPAXOS(EPAXOS_PREPARE_REPLY, .id = first, .ballot = 17)));
}

static void an_acceptor_invents_no_vote(void **state) {
    begin_second_ballot(&paxos_protocol);
    write_record(N3, slot_record(RECORD_ACCEPTED, 1, 16, 1));
    sync_disk(N3); /* the value is chosen now */
    BREAKS("promises report only votes", send_wire(PAXOS(PAXOS_PROMISE, .success = true, .slot = 1, .ballot = 33,
                                                         .accepted = 18, .data = text("\2"))));
}

static void a_proposal_follows_from_the_promises_of_a_quorum(void **state) {
    begin_second_ballot(&paxos_protocol);
    BREAKS("prepare quorum", write_record(N2, slot_record(RECORD_ACCEPTED, 1, 33, 1)));
    for (uint8_t value = 1; value <= 2; value++) {
        begin_second_ballot(&paxos_protocol);
        write_record(N2, slot_record(RECORD_PROMISED, 1, 33, 0));
        sync_disk(N2);
        BREAKS(value == 1 ? "" : "the latest value wins", write_record(N2, slot_record(RECORD_ACCEPTED, 1, 33, value)));
    }
}

static void an_epaxos_recovery_keeps_the_rules_of_paxos(void **state) {
    accept_on(03);
    write_instance(N1, EPAXOS_COMMITTED, 0);
    BREAKS("prepare quorum", write_instance(N2, EPAXOS_ACCEPTED, 17));
    write_instance(N3, EPAXOS_NONE, 17);
    sync_disk(N3);
    BREAKS("", write_instance(N2, EPAXOS_ACCEPTED, 17));
    BREAKS("promises are kept", write_instance(N3, EPAXOS_ACCEPTED, 0));
    struct epaxos_record other = {first, EPAXOS_ACCEPTED, ENTRY_NOOP, .promised = 17, .accepted = 17, .at.seq = 7};
    size_t size = epaxos_record_encode(&other, NODES, wire, sizeof wire);
    BREAKS("later ballots carry what is chosen",
           show(N2, (struct effect){EFFECT_APPEND, .bytes = bytes_of(wire, size)}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_acknowledgement_needs_the_same_entries_on_the_disk),
        cmocka_unit_test(an_acknowledgement_may_wait_until_a_later_leader_has_replaced_its_entries),
        cmocka_unit_test(a_vote_or_a_refusal_needs_its_term),
        cmocka_unit_test(a_view_change_needs_the_reported_log),
        cmocka_unit_test(discovery_needs_the_epoch_and_the_reported_history),
        cmocka_unit_test(a_leader_counts_only_its_own_entries_on_a_disk),
        cmocka_unit_test(a_restart_finds_the_durable_log_or_a_later_one),
        cmocka_unit_test(paxos_needs_its_ballot_and_the_reported_value),
        cmocka_unit_test(multipaxos_needs_its_ballot_and_every_slot_of_a_prefix),
        cmocka_unit_test(a_promise_needs_the_values_of_earlier_ballots),
        cmocka_unit_test(a_protocol_with_slots_chooses_the_check_of_matched),
        cmocka_unit_test(epaxos_needs_the_state_of_the_instance),
        cmocka_unit_test(epaxos_proposes_only_a_little_ahead_of_the_disk),
        cmocka_unit_test(a_slow_commit_needs_a_majority_and_a_report_needs_the_commit),
        cmocka_unit_test(a_report_names_the_last_entry),
        cmocka_unit_test(a_vote_request_needs_the_reported_log),
        cmocka_unit_test(a_report_waits_until_a_truncation_is_durable),
        cmocka_unit_test(the_sync_that_releases_a_report_may_cover_later_entries),
        cmocka_unit_test(a_replica_without_a_disk_answers_from_its_memory),
        cmocka_unit_test(a_voter_refuses_an_earlier_log),
        cmocka_unit_test(a_message_of_an_earlier_term_changes_no_log),
        cmocka_unit_test(a_new_leader_takes_the_latest_log_of_its_quorum),
        cmocka_unit_test(a_recovered_replica_has_what_was_committed),
        cmocka_unit_test(a_vote_for_a_chain_reports_the_rest_of_a_lease),
        cmocka_unit_test(an_acceptor_hides_no_value),
        cmocka_unit_test(an_acceptor_invents_no_vote),
        cmocka_unit_test(a_proposal_follows_from_the_promises_of_a_quorum),
        cmocka_unit_test(an_epaxos_recovery_keeps_the_rules_of_paxos),
    };
    return cmocka_run_group_tests(tests, nullptr, end);
}
