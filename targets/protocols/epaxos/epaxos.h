/* Egalitarian Paxos for a fixed membership. Each replica leads its own clients' commands, and only commands that
 * interfere are ordered. The commit protocol, optimized fast quorum and execution follow Moraru, Andersen and Kaminsky,
 * "There Is More Consensus in Egalitarian Parliaments" (SOSP'13). Ballots follow Sutra, "On the correctness of
 * Egalitarian Paxos" (2019, arXiv 1906.10917). Recovery follows Ryabinin, Gotsman and Sutra, "Making Democracy Work"
 * (OPODIS'25, arXiv 2511.02743), whose Validate is called TryPreAccept here.
 *
 * Each command is an *instance*, named by its leader and a number: 3.17 is the 17th command that n3 led. An instance
 * has two *attributes*: its dependencies and a sequence number, `seq`. The dependencies are the interfering commands
 * that must be executed first.
 *
 * Of 2F + 1 replicas, F may crash. To commit in one round trip, a leader needs a *fast quorum*:
 * `F + floor((F + 1) / 2)` replicas including itself, so 3 of 5.
 *
 * 1. The leader sends the command with the attributes that it knows (PreAccept). The other replicas answer with these
 *    attributes, and add interfering commands that the leader did not know.
 * 2. If all answers of a fast quorum have the leader's attributes unchanged, the command is committed after one round
 *    trip. This is the *fast path*.
 * 3. Otherwise the leader proposes the union of all dependencies to a majority (Accept), which takes a second round
 *    trip. This is the *slow path*.
 * 4. A replica executes a command after all its dependencies are committed. The leader then answers the client. This
 *    makes the store linearizable: when a client gets its answer, all dependencies of its command are committed. A new
 *    command that begins after this answer cannot be one of these dependencies, so every replica executes the new
 *    command later.
 *
 * commit.c, interference.c and execution.c implement these steps (SOSP'13 4.3 and 4.4). recovery.c finishes the
 * instances of a leader that has failed. instances.c stores instances, stability.c decides which may be forgotten, and
 * catchup.c serves a replica that is behind. invariants.c has the safety argument.
 *
 * Public: messages and log records, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/protocol.h"

#define EPAXOS_NUMBER_MAX (UINT32_MAX - 1) /* a replica refuses commands after leading this many instances */
#define EPAXOS_UNSYNCED_MAX 8              /* instances that a leader proposes ahead of its disk; see commit.c */

/* A command whose seq is at least this is ordered with pruning; see execution.c. */
#define EPAXOS_SEQ_PRUNED (UINT64_C(1) << 62)

/* Instances are named (replica, number), numbers from 1. A ballot is round * 16 + the replica that runs it; 0 is the
 * command leader's own, which needs no prepare. */
struct epaxos_id {
    uint8_t replica;
    uint32_t number;
};

/* The instance's number in EFFECT_APPLY, which is the same on all replicas. */
static inline uint64_t epaxos_name(struct epaxos_id id) {
    return (uint64_t)id.number << 4 | id.replica;
}

/* A command's dependencies. It follows the interfering instances of each replica i up to number deps[i]. */
struct epaxos_attributes {
    uint64_t seq;
    uint32_t deps[NODES_MAX];
    /* Added by a recovery, for what replicas have forgotten. The command also follows the instances up to these
     * numbers, unless they depend on it. See epaxos_conflicts in interference.c. */
    bool has_weak;
    uint32_t weak[NODES_MAX];
};

/* The last instance of this replica that must be committed before the command can be executed. */
static inline uint32_t epaxos_reach(const struct epaxos_attributes *at, uint8_t replica) {
    return at->has_weak && at->weak[replica] > at->deps[replica] ? at->weak[replica] : at->deps[replica];
}

enum epaxos_status : uint8_t {
    EPAXOS_NONE,        /* unknown, or only promised */
    EPAXOS_TRIED,       /* known only from a recovery's TryPreAccept */
    EPAXOS_PREACCEPTED, /* in ballot 0 */
    EPAXOS_ACCEPTED,
    EPAXOS_COMMITTED,
    EPAXOS_EXECUTED,
};

enum epaxos_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/epaxos/messages.def"
};

/* messages.def lists the fields of each kind. All others are zero. */
struct epaxos_message {
    enum epaxos_message_kind kind;
    bool original;          /* attributes are still those of the command leader */
    bool refused;           /* *_REPLY: the sender has promised `ballot` to another replica */
    bool conflict;          /* TRY_PREACCEPT_REPLY: a command interferes, and neither depends on the other */
    bool committed;         /* TRY_PREACCEPT_REPLY: a conflicting command is committed */
    union {                 /* one flag on the wire */
        bool outvoted;      /* TRY_PREACCEPT_REPLY: a WAITING reported too many pre-accepts for a conflicting command */
        bool answers_pings; /* all other kinds: always set, because nodes of 0.7.0 read it */
    };
    bool executed; /* TRY_PREACCEPT_REPLY: some replica has executed the instance, as a weak dependency shows */
    union {        /* one flag on the wire */
        bool last; /* SNAPSHOT_CHUNK */
        bool takes_batches; /* all other kinds: always set, because nodes of 0.7.0 read it */
    };
    enum epaxos_status status; /* PREPARE_REPLY */
    enum entry_kind entry_kind;
    uint16_t leaders; /* TRY_PREACCEPT_REPLY: mask of the leaders of the conflicting commands */
    uint32_t ballot, accepted, count;
    struct epaxos_id id;
    struct epaxos_attributes at;
    uint32_t vector[NODES_MAX]; /* STATE, SNAPSHOT_*: the last executed instance of each replica */
    uint32_t floor[NODES_MAX];  /* STATE */
    uint64_t index, offset;     /* SNAPSHOT_*; in PING and PONG, the offset is the stamp of the ping */
    struct bytes data;          /* the command; SNAPSHOT_CHUNK: the chunk; BATCH: the messages */
};

/* Returns the size, or 0 if it did not fit. `nodes` is how many numbers a vector has. */
size_t epaxos_message_encode(const struct epaxos_message *m, uint8_t nodes, uint8_t *out, size_t capacity);
/* False on anything malformed: unknown kind, wrong length, replicas or numbers out of range. */
bool epaxos_message_decode(struct bytes b, uint8_t nodes, struct epaxos_message *m);

/* A record of the redo log, with the durable state of an instance. The last record wins. */
struct epaxos_record {
    struct epaxos_id id;
    enum epaxos_status status;
    enum entry_kind entry_kind;
    bool original, fast;            /* fast: committed by its leader without an accept round */
    bool has_command, knows_leader; /* leader_deps are known */
    uint32_t promised, accepted;
    struct epaxos_attributes at;
    uint32_t leader_deps[NODES_MAX]; /* as in the leader's PreAccept, or in a TryPreAccept */
    struct bytes command;
};
size_t epaxos_record_encode(const struct epaxos_record *r, uint8_t nodes, uint8_t *out, size_t capacity);
bool epaxos_record_decode(struct bytes b, uint8_t nodes, struct epaxos_record *r);

/* The header of a snapshot: all instances up to `frontier` are in it, and some above it. */
struct epaxos_header {
    uint32_t frontier[NODES_MAX];
    uint32_t above_bytes[NODES_MAX]; /* of a bit map: bit i is instance frontier + 1 + i */
    const uint8_t *above[NODES_MAX];
};
bool epaxos_header_decode(struct bytes b, uint8_t nodes, struct epaxos_header *h);

/* The pre-accepts that a fast commit needs, including the leader's.
 *
 * Of n replicas, f = n - majority may crash. A fast quorum has n - e replicas, so the fast path tolerates e crashes.
 * OPODIS'25 requires `n >= 2e + f - 1` and `e <= f`, and harrow uses the largest such e. For odd n, this fast quorum
 * equals `F + floor((F + 1) / 2)` of SOSP'13. For even n it does not: for 4 and 6 replicas, that formula gives less
 * than a majority, and for 10 and 14 replicas it gives a quorum that is too small for recovery. */
static inline uint32_t epaxos_fast_quorum(uint8_t nodes) {
    uint32_t tolerated = (nodes - 1u) / 2, absent = (nodes - tolerated + 1) / 2;
    return nodes - (absent < tolerated ? absent : tolerated);
}

struct epaxos_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool fast_despite_changes, small_fast_quorum, omits_union, orders_by_seq_alone, executes_early, forgets_noops;
    bool has_one_ballot, never_tries, ignores_leader, ignores_conflicts, trusts_own_preaccept, records_no_promise;
    bool never_prunes, repeats_payloads;
    bool hides_original, calls_conflicts_committed;
};

extern const struct protocol epaxos_protocol;
extern const struct invariants epaxos_invariants;
extern const struct mutant epaxos_mutants[];
