/* The replicated state machine under every protocol: a map from keys to values with a revision per change, and a
 * table of client sessions that makes each command apply once (Ongaro's thesis, section 6.3).
 *
 * A pure function of the applied commands: no clock, no randomness, no iteration in hash order. Two replicas that
 * applied the same commands have equal kv_hash, which is kept incrementally and costs O(1) to read. Bad bytes in a
 * command never crash: they apply as a KV_BAD_COMMAND result, the same on every replica.
 *
 * A value is a byte string, a 64-bit signed counter, or a list of 64-bit integers. The type is fixed by the first
 * write; put replaces value and type.
 *
 * The store also has the data model of etcd: commands with comparisons and two branches, leases, and watches of changes
 * (primitives.def). It tracks versions, leases and changes only after the first command that contains a primitive.
 * Until then, its snapshots and hashes do not include them. */
#pragma once

#include "base/cluster/operations.h"
#include "targets/protocols/protocol.h"

#define KV_KEY_BYTES_MAX 255
#define KV_VALUE_BYTES_MAX 65536    /* so a list has at most 8192 elements */
#define KV_OPS_MAX 16               /* operations in one command */
#define KV_SESSIONS_MAX 1024        /* beyond this, opening a session expires another; see struct kv_command */
#define KV_SESSIONS_RAISED_MAX 8192 /* twice the clients that harrow allows, since clients abandon sessions */
#define KV_RESULT_BYTES_MAX (KV_OPS_MAX * 16 + (1 << 20))

/* A replica accepts a snapshot of PROTOCOL_SNAPSHOT_BYTES_MAX. The last quarter of that is left for the commands that
 * are in the log when the quota is reached (64 MiB, and the rows' headers), and for leases and changes. */
#define KV_QUOTA_BYTES (PROTOCOL_SNAPSHOT_BYTES_MAX / 4 * 3)

#define KV_LEASES_MAX 1024 /* each renewal scans all leases */
/* The number of changes kept for watches, unless they are large. At twice this number, the older half is compacted. */
#define KV_CHANGES_MAX 4096u

enum kv_value_kind : uint8_t { KV_ABSENT, KV_BYTES, KV_COUNTER, KV_LIST, KV_ROWS /* answers only */ };

/* An argument or result. A list is an array of little-endian int64 in `bytes`. */
struct kv_value {
    enum kv_value_kind kind;
    int64_t counter;    /* KV_COUNTER */
    struct bytes bytes; /* KV_BYTES, KV_LIST, KV_ROWS: see kv_row_next */
};

/* The rows of primitives.def, as functions of a kv_op:
 *   COMPARE    compares a property of the key with `expected`; `value.counter` is KV_COMPARED(what, how)
 *   ELSE       if an earlier comparison fails, the operations after ELSE run instead of those before it, and ELSE
 *              answers 1
 *   REVISION   answers the store's revision after the command
 *   RANGE      answers the keys that begin with `key`, in order, as KV_ROWS; the argument is a limit, or 0
 *   PAGE       RANGE for any number of keys: answers those after the key `expected` (absent: from the first), but
 *              only as many as fit into one answer. An empty answer marks the end
 *   CHANGES    answers the changes of such keys from that revision on, as KV_ROWS. An extra last row gives the
 *              revision up to which the list is complete. If some were compacted, answers the last compacted revision
 *   COMPACT    drops the changes up to that revision
 *   GRANT      creates a lease named `key`; the argument is its time to live in milliseconds
 *   KEEPALIVE  renews the lease; answers its time to live, or 0 if it does not exist
 *   REVOKE     ends the lease and deletes its keys; answers 1, or 0 if it does not exist
 *   EXPIRE     REVOKE, if the lease still has this stamp; the leader proposes it when the lease expires
 *   ATTACH     `key` lives as long as the lease named by the value; a later write detaches it
 *   PAST       answers the value at that revision, if the retained changes determine it
 *   LEASES     answers all leases, as KV_ROWS: the key is the name, the value the milliseconds
 * GRANT to EXPIRE and COMPACT stand alone in their commands. */
enum kv_primitive {
    KV_PRIMITIVES = OP_CUSTOM - 1,
#define PRIMITIVE(constant, ...) KV_##constant,
#include "targets/kv/primitives.def"
#undef PRIMITIVE
    KV_FUNCTIONS,
};
enum kv_compared { KV_OF_VALUE, KV_OF_VERSION, KV_OF_CREATED, KV_OF_CHANGED, KV_OF_LEASE };
enum kv_comparison { KV_EQUAL, KV_UNEQUAL, KV_LESS, KV_GREATER }; /* the last two for numbers only */
#define KV_COMPARED(what, how) ((what) << 2 | (how))

struct kv_op {
    uint8_t f; /* enum op_function, of those with a code, or enum kv_primitive */
    struct bytes key;
    struct kv_value value;    /* the new value; of ARGUMENT_INTEGER, .counter is the element or delta */
    struct kv_value expected; /* of a cas; kind KV_ABSENT means "only if absent" */
};
uint8_t kv_function_named(const char *name); /* its name in a txn; KV_FUNCTIONS if unknown */
/* Whether the function belongs to etcd's data model (primitives.def). */
static inline bool kv_is_primitive(uint8_t f) {
    return f > KV_PRIMITIVES;
}
/* Whether the function must be alone in its command, because its changes cannot be undone. */
static inline bool kv_stands_alone(uint8_t f) {
    return f == KV_COMPACT || (f >= KV_GRANT && f <= KV_EXPIRE);
}
enum kv_status : uint8_t {
    KV_OK,
    KV_CAS_MISMATCH, /* the command had no effect at all */
    KV_WRONG_TYPE,   /* no effect */
    KV_TOO_LARGE,    /* exceeds a limit of this header, or overflows a counter; no effect */
    KV_NO_SESSION,   /* the session is unknown or expired, so an earlier try may or may not have been applied */
    KV_STALE,        /* the sequence number is 0 or older than the session's last, so its result is gone */
    KV_BAD_COMMAND,
    KV_NO_LEASE,     /* ATTACH: no lease has this name */
    KV_UNSUPPORTED,  /* in partial order, COMPARE and ELSE work, but the other primitives do not */
    KV_COMPACTED,    /* PAST: the value is not known any more */
    KV_LEASE_EXISTS, /* GRANT: a lease has this name already */
};
#define KV_STATUSES (KV_LEASE_EXISTS + 1)

/* A command has a session (0 for none, which means at least once), a sequence number that increases within the session,
 * and up to KV_OPS_MAX operations. They are atomic: if one fails, none takes effect. Sequence numbers may have gaps. A
 * command without operations and without a session opens a session, and returns it in the result's `session`. Its
 * `sequence` announces how many clients there are; more than KV_SESSIONS_MAX raise the limit for this command. */
struct kv_command {
    uint64_t session, sequence; /* a read has no session; its sequence may be the highest index that the client saw */
    uint8_t ops_count;
    struct kv_op ops[KV_OPS_MAX];
};
/* A store that was restored from a backup gives out the later session numbers again. So a client counts its sequence
 * numbers from this base, with a tag of 31 bits that no other client has. The first command binds a session to its tag,
 * and a command with another tag gets KV_NO_SESSION. */
#define KV_SEQUENCE_TAGGED (UINT64_C(1) << 63)
static inline uint64_t kv_sequence_base(uint32_t tag) {
    return KV_SEQUENCE_TAGGED | (uint64_t)tag << 32;
}

/* Replica sessions. Ordinary sessions get consecutive numbers, and an opening may expire any of them. So in partial
 * order, an opening interferes with every other opening, and with every command in such a session.
 *
 * To avoid that, the replica that takes an opening can choose the session's number: this flag, its own number, and a
 * counter. Each replica has KV_SESSIONS_RAISED_MAX *positions*, which its counter goes round. A new session expires
 * only the one at its position, so it interferes only with the commands of those two. Releases before 0.5.0 do not
 * know these sessions. */
#define KV_REPLICA_SESSION (UINT64_C(1) << 63)
#define KV_OPENING_BYTES 17 /* of an encoded opening */
static inline bool kv_command_opens_session(const struct kv_command *c) {
    return c->session == 0 && c->ops_count == 0;
}

struct kv_result {
    enum kv_status status;
    uint8_t failed_at; /* index of the operation that failed */
    uint64_t revision; /* the store's revision after the command */
    uint64_t session;  /* of an opened session */
    uint8_t values_count;
    /* One value for each operation, KV_ABSENT if it returns nothing. After KV_CAS_MISMATCH, values[failed_at] is the
     * actual value. After any other failure there are no values. */
    struct kv_value values[KV_OPS_MAX];
};

/* Coding. Encoders return the size written, 0 if it did not fit. Decoders return false on any malformed input; the
 * decoded pointers refer to the given bytes. */
size_t kv_command_encode(const struct kv_command *c, uint8_t *out, size_t capacity);
bool kv_command_decode(struct bytes b, struct kv_command *c);
size_t kv_result_encode(const struct kv_result *r, uint8_t *out, size_t capacity);
bool kv_result_decode(struct bytes b, struct kv_result *r);
bool kv_command_reads_only(const struct kv_command *c); /* all operations are reads */
bool kv_command_ends_lease(struct bytes command);       /* an EXPIRE, which only replicas propose */
/* Whether it opens a session, or is a client's write without one. The store cannot recognize a copy of those. */
bool kv_command_acts_each_time(struct bytes command);

int kv_key_order(struct bytes a, struct bytes b); /* bytewise */

/* A key in the result of RANGE or CHANGES. A deleted key has the value KV_ABSENT. */
struct kv_row {
    struct bytes key;
    uint64_t changed, created; /* revisions */
    uint64_t version;          /* how often it was written since it was created */
    uint64_t lease;            /* hash of its name; 0: none */
    struct kv_value value;
};
bool kv_row_next(struct bytes *rows, struct kv_row *row); /* consumes one row; false at the end or on bad bytes */

/* Lists the distinct hashes of an encoded command's keys and session, and returns their number (0 for a malformed
 * command). Two commands commute if they share no hash, or both only read the shared ones. */
uint32_t kv_footprint(struct bytes command, struct footprint out[FOOTPRINT_MAX]);

struct kv_rules {                     /* the store's planted bugs; all false in correct code */
    bool forget_sessions_in_snapshot; /* K1 */
    bool timeout_fails;               /* K8, a bug of the client */
    bool refuse_cas_unordered;        /* P9 */
    /* planted_bugs.c describes these. */
    bool keep_half, half_after_restart, revision_falls, range_lags, compare_lags;
    bool expire_locally, expire_renewed, expire_at_failover, leave_a_key, attach_to_nothing, renew_nothing,
        forget_leases_in_snapshot;
    bool skip_after_compaction, forget_changes_in_snapshot, hide_expiry, compact_too_much;
    bool ignore_sync_errors, trust_page_cache, refuse_torn_tail; /* bugs of the write-ahead log */
    bool skip_parent_sync;                                       /* a bug of the node process */
    bool keep_keys_at_restore;
    bool past_is_present, past_misses_deletion, apply_refused;
    bool version_stands_still, changed_stands_still, forget_created_in_snapshot;
    bool less_or_equal, skip_else, limit_keeps_last, keep_first_lease, refuse_grants, never_expire;
    bool admit_all; /* a bug of the replica's driver and the client */
};

extern const struct mutant kv_mutants[]; /* the store's bugs, for every protocol; ends with id NULL */

struct kv;
struct kv *kv_new(const struct kv_rules *rules);
/* For protocols that order only interfering commands (kv_footprint). Makes the state independent of the order of the
 * others: each key counts its own revisions, a result has the highest revision that its command assigned, and sessions
 * expire in the order of their opening, beyond KV_SESSIONS_RAISED_MAX. An opening that announces no clients, as in
 * earlier releases, fails with KV_TOO_LARGE beyond KV_SESSIONS_MAX. */
void kv_set_partial_order(struct kv *kv, bool on);
/* Lowers the limits of an empty store. The limits of this header are the usual ones, and the highest. */
void kv_set_limits(struct kv *kv, const struct store_limits *limits);
enum kv_limit {
    KV_LIMIT_SESSIONS,     /* a session expired */
    KV_LIMIT_RESULT_BYTES, /* the same */
    KV_LIMIT_LEASES,       /* a grant was refused */
    KV_LIMIT_CHANGES,      /* the store compacted by itself */
    KV_LIMIT_CHANGE_BYTES, /* the same */
    KV_LIMIT_ANSWER_BYTES, /* the answer to a watch was split */
    KV_LIMIT_VALUE_BYTES,  /* a value, an element or a range was refused */
    KV_LIMIT_QUOTA_BYTES,  /* a command was refused */
    KV_LIMITS,
};
/* Returns the mask of the limits that have had an effect since the last call. It is not part of the state. */
uint32_t kv_take_limits_reached(struct kv *kv);
void kv_free(struct kv *kv);
void kv_clear(struct kv *kv); /* empties the store */

/* Applies a command (encoded) and encodes its result into `out`. KV_RESULT_BYTES_MAX suffices, except for very many
 * rows. A retry of the session's last sequence number returns the stored result and changes nothing. Returns the
 * result's size, 0 if it did not fit: the command is applied all the same. Results stored for retries may take 16 MiB
 * in all; beyond that the least recently used sessions expire early. */
size_t kv_apply(struct kv *kv, struct bytes command, uint8_t *out, size_t capacity);
/* Encodes the opening of this replica's next session, whose number is the command's `sequence`. The caller keeps
 * *counter between calls, and starts it at 0. Only for partial order. */
struct bytes kv_next_opening(const struct kv *kv, uint8_t replica, uint64_t *counter, uint8_t out[KV_OPENING_BYTES]);
/* Runs a read-only command on the present state, without session bookkeeping. Not read-only: KV_BAD_COMMAND. */
size_t kv_read(struct kv *kv, struct bytes command, uint8_t *out, size_t capacity);
/* Whether kv_read can serve this command. The first command with a primitive must go through the log, so that all
 * replicas start to track versions, leases and changes at the same point. */
bool kv_can_read(const struct kv *kv, const struct kv_command *c);
/* Whether the command's session exists, and has executed this command or a later one. */
bool kv_has_passed(const struct kv *kv, struct bytes command);
/* Whether the store is full and the command would write a value. Replicas ask before they propose a command, and always
 * apply what is in the log, so they agree with releases that have no quota. */
bool kv_exceeds_quota(struct kv *kv, const struct kv_command *c, uint64_t quota_bytes);

struct kv_lease {
    struct buffer name;
    uint64_t name_hash, ttl_ms;
    uint64_t stamp; /* changes with each grant and renewal */
};
const struct kv_lease *kv_leases(const struct kv *kv, uint32_t *count);
uint64_t kv_leases_stamp(const struct kv *kv); /* the newest stamp of any lease */
/* Whether this is an EXPIRE of a lease that has ended or was renewed since. No stamp is given twice, so that lasts. */
bool kv_expiry_is_outdated(const struct kv *kv, struct bytes command);

/* Tracks when the store's leases expire, on the leader's clock. The leader then proposes a command that ends the lease,
 * and the order in the log decides whether a renewal came first. A new leader restarts all countdowns, so a lease may
 * outlive its time to live, but never ends early. */
struct lease_clock { /* zero-initialise */
    struct lease_time {
        uint64_t stamp, due_ns;
    } *items;
    uint32_t count, capacity;
    uint64_t stamp; /* of the newest lease that it has seen */
    bool leads;
    bool expires_at_failover; /* a planted bug: a new leader expires all leases */
};

void lease_clock_lead(struct lease_clock *l, bool leads);
/* Updates the deadlines of new, renewed and ended leases. drift_ppm is how much too fast the clock may run. */
void lease_clock_follow(struct lease_clock *l, const struct kv *kv, uint64_t now_ns, uint32_t drift_ppm);
uint64_t lease_clock_due(const struct lease_clock *l); /* the earliest deadline, or UINT64_MAX */
/* Encodes the command that ends an expired lease, and returns its size, or 0 if none has expired. If the command is
 * lost, a later call returns it again. */
size_t lease_clock_expire(struct lease_clock *l, const struct kv *kv, uint64_t now_ns, uint8_t *out, size_t capacity);
void lease_clock_free(struct lease_clock *l);

/* For the mutant that refuses a mismatching compare-and-set locally, without ordering it. Returns the size of the
 * result, or 0 if the command must be ordered. In correct code it always returns 0. */
size_t kv_refusal(const struct kv *kv, const struct kv_command *c, uint8_t *out, size_t capacity);

uint64_t kv_revision(const struct kv *kv);
uint64_t kv_hash(const struct kv *kv);                     /* of keys, values, revisions and sessions */
void kv_snapshot(const struct kv *kv, struct buffer *out); /* appends; equal states give equal bytes */
[[nodiscard]] int kv_restore(struct kv *kv, struct bytes snapshot, struct error *e); /* -1 leaves kv empty */
bool kv_can_restore(const struct kv *kv, struct bytes snapshot);
/* kv_hash covers all of a snapshot except the rows of the changes that watches read. It has their running hash, but a
 * snapshot only states that, since compacted rows are part of it. This function hashes those rows. */
uint64_t kv_changes_hash(const struct kv *kv);
/* Returns the kv_hash that `trial` would have after kv_restore, or 0 if that would fail. Also sets its kv_changes_hash,
 * unless that pointer is NULL. Leaves `trial` empty. */
uint64_t kv_snapshot_hash(struct kv *trial, struct bytes snapshot, uint64_t *changes_hash);

/* Saving to disk. A store with rows of up to this many bytes is saved whole, and a larger one in parts, each in
 * proportion to the changes since the last (snapshot_parts.c). With the default, 0, every store is saved whole. */
void kv_set_whole_bytes_max(struct kv *kv, uint64_t bytes);
/* Appends a snapshot or a part. Returns how many of the preceding ones are needed to load it. A snapshot that was
 * restored counts as one of them. */
uint32_t kv_save(struct kv *kv, struct buffer *out);
/* Call on an empty store with each needed result of kv_save, oldest first. -1 leaves kv empty. */
[[nodiscard]] int kv_load(struct kv *kv, struct bytes saved, bool is_last, struct error *e);
bool kv_saves_parts(const struct kv *kv); /* whether it was large when it was last saved or loaded */

/* An image reads like `prefix` followed by the present kv_snapshot, whatever happens to the store later. The cost of
 * making one does not depend on the number of keys. */
struct kv_image *kv_image_new(const struct kv *kv, struct bytes prefix);
void kv_image_free(struct kv_image *image);
uint64_t kv_image_size(const struct kv_image *image);
struct bytes kv_image_read(struct kv_image *image, uint64_t offset, size_t size); /* valid until the next read */
