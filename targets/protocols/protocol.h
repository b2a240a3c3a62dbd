/* The interface of replication protocols. Each protocol has a directory here, and a line in protocols.def. A
 * protocol is a pure step function: an event goes in, effects come out, and one block of memory holds a replica. It has
 * no clock, no socket, no malloc, and of libc only mem*. The simulator and the node process run protocols through
 * targets/node/replica.h.
 *
 * Effects that change durable state (APPEND, TRUNCATE, META, and writes of snapshots) have numbers: 1, 2, 3, ... since
 * start. The driver writes in that order, and reports with EVENT_PERSISTED how far the disk is. It withholds a SEND
 * with a barrier until that write is durable. A test or a planted bug may break a barrier on purpose.
 *
 * A driver takes all waiting events in one *turn*, and syncs only at its end. A protocol that has `end_turn` may also
 * put off its messages until then, so that many commands share one.
 *
 * start() serves the first start and every restart, so no volatile state can survive by accident. Calling it on used
 * memory resets a replica, and copying state_size() bytes clones one.
 *
 * In a protocol's directory, NAME.h has the overview and the papers, and invariants.c what the simulator checks. A
 * planted bug is a PLANTED_BUG beside the rule that it breaks. mutants.c lists them, each with the paper or bug report
 * that it is modelled on. See also docs/internals/add-a-protocol.md.
 *
 * The files beside this header are shared: replicated_log.h and log_invariants.h serve a log that is one sequence,
 * slots.h and slots_invariants.h a redo log. */
#pragma once

#include "base/cluster/members.h"
#include "base/cluster/store_limits.h"
#include "targets/protocols/moments.h"

#define PROTOCOL_META_MAX 64
#define PROTOCOL_TIMERS_MAX 8 /* the ids of timers are below this */
#define PROTOCOL_SETTINGS_MAX 4
#define PROTOCOL_VALUES_MAX 4                           /* of one setting */
#define PROTOCOL_SNAPSHOT_BYTES_MAX (UINT64_C(1) << 30) /* limits a received snapshot, which is held in memory */

/*| @term store-limits [targets/store]
 *| The limits of the bundled store's log, messages, keys and values.
 *|
 *| At these limits, a replica answers "busy", and clients wait:
 *|
 *| - Entries in memory since the last snapshot: in the simulator, 8,192 entries or 1 MiB by default (`log_entries`; a
 *|   large `snapshot_entries` raises both). On real processes, 64 MiB, and 65,536 entries for the Paxos family or
 *|   131,072 for the others.
 *| - Uncommitted commands: in the simulator, half of those bytes, and 8 MiB on real processes. Multi-Paxos needs room
 *|   to copy them in an election, so its simulated log has four times the bytes. They may use half of the entries, or
 *|   an eighth in Multi-Paxos. So with more than 1,024 clients, the simulated log of the Paxos family has four times
 *|   the entries.
 *| - Waiting reads: 4,096 in the simulator, and 16,384 on real processes.
 *|
 *| Beyond these limits, a replica answers "too large":
 *|
 *| - The size of a message: 16 KiB in the simulator (`message_bytes`); 128 KiB by default on real processes
 *|   (`harrow node --message-bytes`). A command can use all but 128 bytes of a message.
 *| - A key has at most 255 bytes, a value 64 KiB, and a list 8,192 elements. A value must also fit into the command
 *|   that writes it, so the size of a message may limit it further.
 *|
 *| A leader waits when 64 append messages to one follower are unanswered. A replica refuses a received snapshot of more
 *| than 1 GiB; the [quota](kv.md#quota-and-memory) keeps snapshots smaller. EPaxos has further limits, which
 *| `harrow help epaxos` lists. */
/* A replica with a full log or a full read queue refuses requests with STATUS_BUSY, so its memory is bounded. */
struct limits {
    uint32_t log_entries_max;   /* entries kept in memory since the last compaction; a power of two */
    uint32_t log_bytes_max;     /* their payloads */
    uint32_t entry_bytes_max;   /* one command */
    uint32_t message_bytes_max; /* one message; at least an entry and its frame */
    uint32_t reads_max;         /* reads waiting for a quorum round or for application */
    uint32_t inflight_max;      /* unanswered append messages per follower */
};

#define FOOTPRINT_MAX 18 /* 16 operations, a session, and the number of sessions */
struct footprint {
    uint64_t key; /* its hash */
    bool reads_only;
};

struct config {
    uint8_t self, nodes;  /* this replica's place, and how many places there are: 0..nodes-1 */
    uint32_t incarnation; /* this replica's; see members.h */
    /* The configuration until the log or a snapshot has one. It is empty on a replica that joins, whose incarnation is
     * not 0. If it is empty on another replica, all places vote. */
    struct members founders;
    uint64_t seed;                /* of the protocol's own randomness (election timeouts) */
    uint64_t election_timeout_ns; /* the minimum; each timeout is random, up to twice this */
    uint64_t heartbeat_ns;
    uint32_t clock_drift_ppm_max; /* lease reads tolerate this difference in rate between two clocks */
    enum read_mode reads;
    uint32_t snapshot_entries;  /* take a snapshot when this many entries were applied since the last; 0: never */
    uint32_t snapshot_trailing; /* entries kept before a snapshot for followers that lag a little */
    struct limits limits;
    const void *rules; /* those of a mutant; NULL selects the correct ones */
    /* Lists the hashes of the keys that a command touches, and returns their number (at most FOOTPRINT_MAX). Two
     * commands interfere if they share a key that at least one of them writes. Needed by protocols that order only
     * interfering commands. */
    uint32_t (*footprint)(struct bytes command, struct footprint *out);
    uint8_t settings[PROTOCOL_SETTINGS_MAX]; /* for each of the protocol's settings, the position of its value */
    /* For the driver: the largest store that is saved whole, and the store's quota. 0 means no limit. */
    uint32_t snapshot_bytes, quota_bytes;
    /* Whether a replica proposes this command because of its clock, so that others must confirm it. May be NULL. */
    bool (*rests_on_clock)(struct bytes command);
    struct store_limits store; /* for the driver */
};

static inline struct members config_founders(const struct config *c) {
    return c->founders.voters || c->incarnation ? c->founders : (struct members){.voters = mask_of_first(c->nodes)};
}

enum entry_kind : uint8_t {
    ENTRY_COMMAND,
    ENTRY_NOOP,
    ENTRY_CONFIGURATION, /* as members_write writes it */
    ENTRY_RECORD,        /* of a redo log */
};

/* The durable log is a sequence of entries with contiguous indices. Raft stores its log in it directly. A protocol that
 * accepts values out of order writes a redo log instead: each entry (ENTRY_RECORD, in the protocol's own encoding)
 * records the state of one slot or instance, the last such record wins, and the index is only a position. */
struct entry {
    uint64_t index, term;
    enum entry_kind kind;
    struct bytes payload;
};

/* Reads the payload of an ENTRY_CONFIGURATION. Returns false if it is malformed, or has no voters. */
static inline bool entry_read_members(struct bytes payload, struct members *m) {
    struct reader r = {.data = payload.data, .size = payload.size};
    return members_read(&r, m) && m->voters && r.offset == r.size;
}

/* What a restart finds on disk. Pointers are valid during start() only. */
struct durable {
    struct bytes meta;
    uint64_t snapshot_index, snapshot_term;
    struct bytes snapshot_header; /* the protocol's own part of the snapshot */
    const struct entry *entries;  /* contiguous and ascending; may begin at or below the snapshot */
    size_t entries_count;
};

/* What a replica must know beside the state hash, before it takes a snapshot from a source that it does not trust. The
 * driver computes it only for a protocol that tolerates Byzantine replicas. */
struct seal {
    uint32_t size; /* of the snapshot; 0 if the seal is unknown */
    uint32_t hash; /* of its contents that the state hash does not cover */
};

enum event_kind {
    EVENT_MESSAGE,
    EVENT_TIMER,
    EVENT_PROPOSE,
    EVENT_READ,
    EVENT_PERSISTED,
    EVENT_SNAPSHOT_TAKEN,     /* the requested snapshot is durable */
    EVENT_SNAPSHOT_INSTALLED, /* a received snapshot is durable and loaded into the state machine */
    EVENT_TRANSFER,
};

struct event {
    enum event_kind kind;
    uint64_t now_ns; /* the node's monotonic clock; its rate may be wrong, it never jumps */
    union {
        struct {
            uint8_t from;
            struct bytes bytes;
            uint32_t incarnation; /* of the sender; its vote or answer counts only if that is the member's */
        } message;
        struct {
            uint8_t id;
        } timer;
        /* Only a protocol with tolerates_byzantine gets the token 0: the driver has refused this request for lack of
         * room, but other replicas may propose it. */
        struct {
            uint64_t token;       /* handed back by APPLY or RESPOND */
            struct bytes command; /* may equal another request's, here or elsewhere */
        } propose;
        struct {
            uint64_t token; /* handed back by READ_READY or RESPOND; not 0 */
            /* With session_reads, the highest index that the client has seen; otherwise 0. A replica that has applied
             * less must wait, or refuse with STATUS_BUSY. */
            uint64_t seen_index;
        } read;
        struct {
            uint64_t written;    /* all writes up to this number are durable */
            uint64_t last_index; /* of the log as of that write */
        } persisted;
        struct {
            uint64_t index, term;
            struct bytes header; /* of an installed snapshot; valid during the step */
            uint64_t state_hash; /* equal on all replicas that have this state */
            struct seal seal;
        } snapshot;
        struct {
            uint8_t to; /* NODE_NONE lets the leader choose */
        } transfer;
    };
};

enum effect_kind : uint8_t {
    EFFECT_APPEND,   /* write: index, term, entry_kind, bytes */
    EFFECT_TRUNCATE, /* write: remove `index` and everything after it */
    EFFECT_META,     /* write: bytes */
    EFFECT_SEND,     /* to, message_kind, bytes, barrier */
    /* Uses index, term, entry_kind and bytes; token is 0 unless the command was proposed here. With orders_all, index
     * is the slot; otherwise it counts the commands applied here. instance identifies the slot or instance on all
     * replicas. */
    EFFECT_APPLY,
    EFFECT_READ_READY, /* token: serve the read from the state machine now; index: the index it waited for */
    EFFECT_RESPOND,    /* token, status, to (leader hint): the request is refused, or its outcome is unknown */
    EFFECT_TIMER,      /* timer, delay_ns: sets or moves the timer; UINT64_MAX cancels it */
    /* Writes a snapshot of the state machine, which is applied up to index and term. The log is kept from index `token`
     * on. bytes is the protocol's header of the snapshot, and may be empty. With keeps_offer, fx->snapshot stays as it
     * is, unless the backlog is too long (backlog.h). */
    EFFECT_SNAPSHOT_TAKE,
    /* index, term, offset, bytes: a chunk of another replica's fx->snapshot, which includes the header. The `last`
     * chunk is a write: the log is kept from index `token` on, or dropped if `reset` is set. */
    EFFECT_SNAPSHOT_RECEIVE,
    EFFECT_ROLE,  /* role, term: for logs, metrics and the leader history */
    EFFECT_FATAL, /* reason: an assertion of the protocol failed; the driver stops the node */
    /* index, entry_kind, bytes: the value of a slot, for the backlog. It precedes the slot's EFFECT_APPLYs, and is
     * needed only if there is not exactly one of them. Observers do not see it. */
    EFFECT_BACKLOG,
};

enum status : uint8_t {
    STATUS_OK,
    STATUS_NOT_LEADER,
    STATUS_BUSY,
    STATUS_UNKNOWN,
    /* These two come with a `reason`. They answer a change of members; the first also a write to a full store. */
    STATUS_REFUSED,  /* nothing was changed */
    STATUS_GIVEN_UP, /* a learner did not catch up; it stays a learner */
};
#define STATUSES (STATUS_GIVEN_UP + 1)
struct effect { /* enum effect_kind lists the fields that each kind uses */
    enum effect_kind kind;
    uint8_t message_kind;
    enum entry_kind entry_kind;
    uint8_t to, timer;
    enum status status;
    enum role role;
    bool last : 1, reset : 1, keeps_offer : 1;
    bool lazy
        : 1; /* APPEND: starts no sync; it is durable with the next write that does, or when a SEND waits for it */
    uint64_t written; /* write number of a durable effect; an APPEND or TRUNCATE with 0 changes only memory */
    uint64_t token, index, term;
    union {
        uint64_t barrier; /* SEND: withheld until this write is durable; 0: none */
        uint64_t instance, offset, delay_ns;
        const char *reason;
    };
    struct bytes bytes; /* valid until the next call into the protocol */
};

struct backlog;
struct kv_image;

struct effect_set {
    uint32_t kinds;    /* one bit for each effect_kind but SEND */
    uint32_t messages; /* the SENDs: one bit for each kind of message, modulo 32 */
};

/* What a client's command would do to the store if it were a copy of one that has been applied. */
enum copy_effect {
    COPY_DOES_NOTHING,   /* it only reads, or its session has expired, or its session shows that it is not a copy */
    COPY_RENEWS_SESSION, /* its session shows that it is one; the session then counts as used, and outlives others */
    COPY_ACTS_AGAIN,     /* it opens a session, or writes without one */
};

/* One call of start or step fills this, and the driver executes the effects in order. The driver owns the memory, and
 * sizes it with the protocol's effects_needed and scratch_needed. */
struct effects {
    struct effect *items;
    uint32_t count, capacity;
    uint8_t *scratch; /* message bytes built in this step */
    uint32_t scratch_size, scratch_capacity;
    uint64_t written;          /* last write number handed out */
    uint64_t refused_messages; /* since start: malformed messages, and those with impossible numbers */
    uint8_t refused_from;      /* who sent the last of them */
    /* The snapshot on offer to other replicas: the newest durable one without keeps_offer; empty if there is none. The
     * driver sets it before each call. */
    uint64_t snapshot_index, snapshot_term;
    struct bytes snapshot; /* read it with chunks.h: a large one has no `data`, but the next two */
    struct kv_image *snapshot_image;
    struct bytes (*read_image)(struct kv_image *image, uint64_t offset, size_t size);
    const struct backlog *backlog; /* the entries after it; NULL unless the protocol has orders_all */
    struct moments_reached moments;
    uint64_t timeout_random; /* if not 0, election timeouts come from this number instead of the replica's prng */
    bool more_events;        /* this step is part of a turn, so end_turn will follow */
    uint64_t snapshot_hash;  /* the state_hash of the snapshot on offer */
    struct seal snapshot_seal;
    /* Returns the state_hash of the snapshot that this last chunk would complete, or 0 if it is malformed, and sets its
     * seal. May be NULL. */
    uint64_t (*hash_received)(struct effects *fx, uint64_t offset, struct bytes chunk, struct seal *seal);
    /* These two ask the store, which has applied the effects of all earlier steps. They may be NULL. The second is for
     * a command that rests on a clock, and returns whether it can never have an effect any more. */
    enum copy_effect (*effect_of_copy)(struct effects *fx, struct bytes command);
    bool (*is_outdated)(struct effects *fx, struct bytes command);
    /* With tolerates_byzantine, a step for a timer may set this. The driver then offers its newest snapshot, although
     * that had keeps_offer. */
    bool renews_offer;
};

static inline struct effect *effect_add(struct effects *fx, enum effect_kind kind) {
    assert(fx->count < fx->capacity);
    struct effect *e = &fx->items[fx->count++];
    memset(e, 0, sizeof *e);
    e->kind = (uint8_t)kind;
    return e;
}

/* The numbers that every protocol reports about a replica. They are cheap enough to read after every event. */
struct probe {
    enum role role;
    uint8_t vote, leader;
    uint64_t term, first_index, last_index, commit_index, applied_index, durable_index;
    /* Commands that this replica has committed since its start, in one round trip and in more. Both are 0 for a
     * protocol without a fast path. */
    uint64_t fast_commits, slow_commits;
    uint64_t refused_messages; /* as in struct effects: set by the driver */
    uint8_t refused_from;
    bool recovering; /* it has restarted, and counts as failed until others have told it its state; see `forgets` */
    uint64_t lease_end_ns; /* with lease reads, it serves them without asking until this time; 0 if it has no lease */
};

/* Receives the fields of a replica's state in a fixed order, for dumps and state hashes. */
struct visitor {
    void *ctx;
    void (*word)(void *ctx, const char *name, uint64_t value);
};

/* Whether a replica has this planted bug. To read the correct protocol, take every PLANTED_BUG as false. */
#define PLANTED_BUG(replica, bug) ((replica)->rules->bug)

/* A planted bug, chosen at run time. */
struct mutant {
    const char *id;           /* "raft/no-vote-fsync": the protocol's name comes first */
    const char *catalogue_id; /* its row in the list of known bugs: "R2" */
    const char *scenario;     /* a scenario that exposes it */
    const char *doc, *source;
    bool client_visible;
    const void *rules;         /* the protocol's rules with one of them broken; NULL: the correct ones */
    uint32_t unbarriered_mask; /* message kinds that are sent without waiting for the disk (bit per kind) */
    const struct kv_rules *kv_rules;
    const char *settings; /* those of the protocol with which alone the bug exists, such as "disk=none"; may be NULL */
    bool needs_folder_sync; /* no real file system shows it, so its hunt needs --set folder_sync=true */
    bool trusts_one_reply;  /* a bug of the clients; see tolerates_byzantine */
};

struct protocol_value {
    const char *name;
    /* A replica loses its state in a crash. The protocol is correct only while fewer than half of the replicas are down
     * or `recovering` (struct probe). */
    bool forgets;
    /* Any replica serves reads from its own state, in the order of the client's session (seen_index). They are
     * sequential, not linearizable. The driver sets config.reads to READ_LOCAL, which must be in reads_known. */
    bool session_reads;
};

/* A variant of a protocol that the user can choose, as in `--target NAME:SETTING=VALUE`. */
struct protocol_setting {
    const char *name, *doc;
    struct protocol_value values[PROTOCOL_VALUES_MAX]; /* the first is the default */
};

/* A counter that only this protocol has, for the metrics of its nodes. */
struct protocol_counter {
    const char *name, *help;              /* such as "fast_commits_total"; the prefix harrow_ is added */
    uint64_t (*value)(const void *state); /* since start */
};

struct invariants;
struct message_layout;

#define MESSAGE_KINDS_MAX 32

enum { COMMAND_OVERHEAD_BYTES = 128 }; /* the most that a message adds to a command */

struct log_format { /* lets `harrow node` refuse the log of another protocol, or of other options */
    /* Returns the least message_bytes_max with which a replica can send this entry, or 0 if the protocol cannot have
     * written it. NULL if the log holds commands instead of records. */
    size_t (*message_bytes)(const struct entry *e, uint8_t nodes);
    size_t meta_bytes[2]; /* the sizes of its meta block, once it has written one */
    /* Returns -1 and sets e if the meta block was written with another configuration. May be NULL. */
    int (*check_meta)(const struct config *c, struct bytes meta, struct error *e);
};

struct protocol {
    const char *name, *doc;
    const struct invariants *invariants;     /* what an outside observer can check (invariants.h); may be NULL */
    const struct mutant *mutants;            /* ends with id NULL; may be NULL */
    const struct protocol_counter *counters; /* ends with name NULL; may be NULL */
    bool leaderless;                         /* there is no leader; any replica accepts commands */
    bool ballots;         /* its terms are the ballots of quorum.h, and its log holds records, not commands */
    bool orders_all;      /* all replicas apply one sequence; otherwise only interfering commands are ordered */
    uint32_t reads_known; /* one bit for each supported read_mode; the driver falls back to READ_LOG */
    size_t (*state_size)(const struct config *c);
    uint32_t (*effects_needed)(const struct config *c); /* most effects of one step */
    uint32_t (*scratch_needed)(const struct config *c); /* most message bytes of one step */
    void (*start)(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx);
    void (*step)(void *state, const struct event *ev, struct effects *fx);
    /* Sends what the steps of a turn have put off. It happens at the time of the last step. May be NULL. */
    void (*end_turn)(void *state, struct effects *fx);
    void (*probe)(const void *state, struct probe *out);
    /* The last index that a leader knows this follower to hold; 0 if unknown or on a non-leader. May be NULL. */
    uint64_t (*matched)(const void *state, uint8_t node);
    /* The configuration that the replica uses, valid until the next step. *index is that of its entry, or 0 for the
     * founders. It is committed if *committed is set. NULL if the protocol's membership is fixed. */
    const struct members *(*members)(const void *state, uint64_t *index, bool *committed);
    /* A step that asks for a change of the members. RESPOND hands back the token when the change has committed or
     * has failed. NULL like `members`. */
    void (*change)(void *state, uint64_t now_ns, uint64_t token, const struct member_change *c, struct effects *fx);
    void (*visit)(const void *state, const struct visitor *v);
    const char *(*check)(const void *state); /* returns the violated local invariant, or NULL */
    /* Describes a message in one line, for traces. Returns the length. */
    size_t (*describe)(struct bytes message, char *out, size_t capacity);
    struct protocol_setting settings[PROTOCOL_SETTINGS_MAX];
    const struct log_format *log_format; /* may be NULL */
    /* Reads are served by another replica than writes, so a client keeps one hint (`to` of RESPOND) for each. */
    bool reads_elsewhere;
    const char *leader_title; /* for reports, such as "the head"; NULL if it is simply the elected node */
    bool waits_for_all;       /* a write waits for every working replica, not only for the fastest quorum */
    const char *remark;       /* for comparisons: how it differs from its paper in a way that figures show, or NULL */
    bool lacks_transfer;      /* it has a leader, but ignores EVENT_TRANSFER */
    bool lacks_restore;       /* it has a leader, but cannot form a new cluster from copies of one replica's disk */
    /* Uncommitted commands may take only an eighth of its log instead of half, because an election copies them. */
    bool copies_entries;
    /* MESSAGE_KINDS_MAX names, or NULLs, with which `describe` begins. Hunts aim faults at them. May be NULL. */
    const char *const *message_names;
    /* Without orders_all: whether the driver may open replica sessions (kv.h). May be NULL. */
    bool (*allows_replica_sessions)(const void *state);
    /* It stays correct while up to byzantine_max() replicas do anything at all. A client sends each request to all
     * replicas, and needs the same answer from one more than that. */
    bool tolerates_byzantine;
    /* Finds the fields of a message, and returns whether it is well-formed. The fault `lie` needs this, and
     * message_names. May be NULL. */
    bool (*lay_out)(struct bytes message, uint8_t nodes, struct message_layout *out);
};

static inline uint32_t byzantine_max(const struct protocol *p, uint32_t nodes) {
    return p->tolerates_byzantine ? (nodes - 1) / 3 : 0;
}
/* The least size at which any two quorums share a correct node: 2f + 1 of 3f + 1. */
static inline uint32_t byzantine_quorum(uint32_t nodes, uint32_t f) {
    return (nodes + f) / 2 + 1;
}
