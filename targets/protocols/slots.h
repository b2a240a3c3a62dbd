/* The state of a Paxos protocol that chooses one value for each slot of a sequence: what each slot has promised and
 * accepted. It is stored in a redo log (ENTRY_RECORD, protocol.h). Slots are accepted in any order, so a record's place
 * in the log is unrelated to its slot number. The last record about a slot wins.
 *
 * Memory is bounded: there is a window of slots above the base, and a ring of records. A snapshot covers the slots up
 * to the base. */
#pragma once

#include "targets/protocols/log.h"

enum record_type : uint8_t {
    RECORD_ACCEPTED, /* the slot's value at a ballot */
    RECORD_PROMISED, /* a promise for one slot, without a value */
    RECORD_FOUND,    /* a value that another acceptor reported; ignored after a restart */
    RECORD_CHOSEN,   /* the chosen value, which overrides what was accepted here */
    RECORD_KINDS
};

#define BALLOT_CHOSEN (UINT64_MAX >> 2) /* the ballot of a chosen record; above all real ballots */

/* In a log entry, the term holds the ballot, and the payload holds the other fields. */
struct slot_record {
    uint64_t slot, ballot;
    enum record_type type;
    enum entry_kind kind;
    struct bytes value;
};
bool slot_record_decode(const struct entry *e, struct slot_record *out);

struct slot {
    uint64_t number;                             /* 0 if the slot is unused */
    uint64_t ballot;                             /* at which the value was accepted; 0 if none was */
    uint64_t promised;                           /* a promise for this slot only */
    uint64_t token;                              /* of the request that waits for it; 0: none */
    uint64_t written;                            /* write number of the accepted record */
    uint64_t place, promised_place, found_place; /* where its last record of each type is; 0 if none */
    uint64_t found_ballot, found_for;            /* the ballot of the found value, and of the phase 1 that found it */
    uint32_t acks;                               /* mask of replicas that accepted at `ballot` */
};
struct slots {
    struct slot *ring;
    uint32_t window; /* a power of two */
    uint64_t base;   /* this slot and those before are only in the snapshot */
    uint64_t top;    /* the highest slot with a value; base if there is none */

    struct log log; /* of records, by their places; an item's term is the ballot, its token the slot */

    uint64_t snapshot_index;                    /* of the newest durable one */
    bool snapshot_pending;                      /* being taken */
    uint64_t snapshot_base, snapshot_keep_from; /* the first slot and place to keep after the next snapshot */
    uint64_t compacted_at;                      /* the log's last place when a snapshot was last requested */
};

size_t slots_memory(const struct limits *l);
void slots_init(struct slots *s, const struct limits *l, void *memory);
/* Loads the records of `d` that concern slots above the snapshot. */
void slots_recover(struct slots *s, const struct durable *d);

bool slots_in_window(const struct slots *s, uint64_t number);
/* Returns NULL if the slot is unused or outside the window. */
struct slot *slots_get(const struct slots *s, uint64_t number);
uint64_t slots_accepted_at(const struct slots *s, uint64_t number); /* the ballot; 0: nothing is accepted */
/* The value of the record at this place: a slot's `place` or found_place. Valid until the next step. */
struct bytes slots_value(const struct slots *s, uint64_t place, uint8_t *kind);

/* Appends a record and returns its slot; NULL if it is outside of the window or the log has no room. */
struct slot *slots_record(struct slots *s, const struct slot_record *r, struct effects *fx);
/* slots_record for an accepted value. */
struct slot *slots_accept(struct slots *s, uint64_t number, uint64_t ballot, uint8_t kind, struct bytes value,
                          struct effects *fx);
/* How full the log is, in 1/256: the larger of the shares of its bytes and of its places. */
uint32_t slots_used(const struct slots *s);
/* A snapshot is due above SLOTS_FULL, which is low because an election rewrites the unchosen slots and the values found
 * for them. Above SLOTS_CROWDED it is due even if nothing was applied. */
#define SLOTS_FULL 64
#define SLOTS_CROWDED 128
/* The space above this share is reserved for the next slot to commit, and for rewriting live records. */
#define SLOTS_RESERVED_FROM 192
/* Requests a snapshot. Keeps `trailing` slots before it for replicas that lag a little, unless the log is full. */
struct effect *slots_take_snapshot(struct slots *s, uint64_t applied, uint64_t term, uint32_t trailing,
                                   struct effects *fx);
/* Call when the last chunk of a snapshot has arrived. Returns the first place to keep; records of later slots stay. */
uint64_t slots_receive_snapshot(struct slots *s, uint64_t index, struct effects *fx);
/* Call when a taken or received snapshot is durable. Drops the slots and records that it covers. */
void slots_on_snapshot(struct slots *s, uint64_t index);

/* The parts of a protocol's `visit` and `check` that concern its slots. */
void slots_visit(const struct slots *s, bool with_promises, const struct visitor *v);
const char *slots_check(const struct slots *s, uint64_t commit, uint64_t applied);
