/* Single-decree Paxos, run once for each slot (Lamport, "The Part-Time Parliament", 1998, section 2; "Paxos Made
 * Simple", 2001, sections 2.2 and 2.3). There is no leader. Each replica proposes its own clients' commands, through
 * both phases, in the first slot that it does not know to be chosen. If two proposers collide, the refused one waits a
 * random time. Waiting requests are proposed together, as one value, and a replica that sees another one propose offers
 * its requests to that one. The slots form one sequence.
 *
 * The store does not use a register for each key, as CASPaxos does (Rystsov 2018), because a command can change up to
 * 16 keys and a session, and all these changes must take effect together.
 *
 * ../slots_invariants.h has the safety argument.
 *
 * Public: the wire messages, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/protocol.h"

enum paxos_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/paxos/messages.def"
};

#define PAXOS_BATCH_MAX 1024 /* commands in one value */

struct paxos_message {
    enum paxos_message_kind kind;
    bool success; /* PROMISE, ACCEPTED: not refused */
    union {
        bool last;          /* SNAPSHOT: final chunk */
        bool takes_offers;  /* PREPARE, ACCEPT: always set, because nodes of 0.7.0 read it */
        bool answers_pings; /* CHOSEN: likewise */
    };
    enum entry_kind value_kind; /* PROMISE, ACCEPT */
    /* The slot concerned. CHOSEN: that of the first value. FETCH: the first one wanted. SNAPSHOT: its last slot.
     * READ_REPLY: the answer. OFFER: the first one that may have the batch. */
    uint64_t slot;
    uint64_t ballot;   /* in a refusal, the promised ballot; SNAPSHOT: that of its last slot */
    uint64_t accepted; /* PROMISE: the ballot of the value, 0: none */
    uint64_t commit;   /* CHOSEN: the sender knows of all slots up to here */
    uint64_t round;    /* READ, READ_REPLY; PING, PONG: the stamp of the ping */
    uint64_t offset;   /* FETCH, SNAPSHOT: of the chunk */
    uint32_t values;   /* CHOSEN: how many in data */
    struct bytes data; /* PROMISE, ACCEPT, OFFER: the value; CHOSEN: the values; SNAPSHOT: the chunk */
};

/* Returns the size, or 0 if it did not fit. */
size_t paxos_encode(const struct paxos_message *m, uint8_t *out, size_t capacity);
/* Returns false for an unknown kind, a wrong length or malformed values. */
bool paxos_decode(struct bytes b, struct paxos_message *m);
bool paxos_value_is_valid(uint8_t kind, struct bytes value);
/* Takes the next value of a CHOSEN. */
bool paxos_value_next(struct reader *r, uint8_t *kind, struct bytes *value);

struct paxos_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool shares_ballots, keeps_first_value, counts_old_promises, accepts_without_promise, small_quorum;
    bool reads_ignore_accepts, reuses_read_rounds, repeats_payloads, fixes_deadlines;
};

extern const struct protocol paxos_protocol;
extern const struct invariants paxos_invariants;
extern const struct mutant paxos_mutants[];
