/* Private to epaxos: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/chunks.h"
#include "targets/protocols/common.h"
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/repeats.h"
#include "targets/protocols/text.h"

enum { EPAXOS_TIMER_TICK };
enum {
    BUCKETS = 1024,        /* in the table of keys */
    KEYS_INLINE = 3,       /* keys stored in the instance; longer footprints are recomputed */
    TICK_WORK_MAX = 64,    /* instances for which one tick sends messages */
    FETCH_MAX = 32,        /* commits that one fetch brings */
    BATCH_MAX = 64,        /* messages in one BATCH */
    ATTEMPTS_MAX = 4,      /* doublings of a recovery's back-off */
    POSTPONED_MAX = 8,     /* Prepares of others that delay a recovery; see recovery_on_prepare */
    GIVEN_UP_MAX = 4,      /* instances that a leader tries for one request */
    UNHEARD_TIMEOUTS = 8,  /* how long it then refuses requests, unless a majority answers it */
    PATIENT_ROUNDS = 6,    /* recovery rounds that wait for a replica that still has the instance */
    STATE_EVERY_TICKS = 10 /* between STATE messages of an idle replica */
};
#define NO_SLOT UINT32_MAX

enum epaxos_phase : uint8_t { PHASE_IDLE, PHASE_PREACCEPT, PHASE_ACCEPT, PHASE_PREPARE, PHASE_TRY };

/* The replies collected by the replica that drives an instance, as its leader or for recovery. */
struct proposal {
    enum epaxos_phase phase;
    enum entry_kind entry_kind;
    bool conflict, committed, outvoted, executed; /* TRY: as in the replies */
    uint16_t leaders;                             /* TRY: the leaders of the conflicting commands */
    uint16_t quorum;                              /* TRY: mask of the replicas that answered Prepare */
    uint16_t replies;                             /* mask of replicas, itself included */
    uint16_t unchanged; /* PREACCEPT: mask of those that kept the leader's attributes; PREPARE: that hold them */
    uint32_t ballot;
    uint8_t best_status;    /* PREPARE: of the value in the highest ballot */
    uint32_t best_accepted; /* that ballot */
    struct epaxos_attributes at, original;
};

struct instance { /* the fields that list scans read come first, for the cache */
    struct epaxos_id id;
    enum epaxos_status status;
    enum entry_kind entry_kind;
    bool original; /* pre-accepted with the leader's attributes unchanged */
    bool fast;
    bool has_command;
    bool knows_leader; /* leader_deps are known */
    uint8_t attempts;
    uint8_t postponed;                 /* how often a Prepare of another replica has delayed its recovery here */
    uint8_t given_up;                  /* earlier instances of its command that became no-ops */
    uint8_t waiting;                   /* what a recovery of this one reported in WAITING; 0: none */
    uint32_t list_next, list_previous; /* in the list of its kind */
    uint32_t visit_number, visit_low;  /* Tarjan; number 0: not visited */
    struct epaxos_id waits_for;        /* execution waits until all up to this are committed; 0 if unknown */
    uint64_t due_ns;                   /* when to resend, or to start recovery */
    uint64_t commit_written;           /* the write that makes the commit durable; 0 if none is needed */
    struct epaxos_attributes at;
    uint32_t leader_deps[NODES_MAX];
    uint32_t promised, accepted;
    uint32_t refused_by; /* the highest ballot heard of in a refusal */
    uint32_t command_offset, command_size;
    uint32_t keys_count;
    struct footprint keys[KEYS_INLINE];
    uint64_t token;
    uint64_t lead_written;          /* of the first record, if this replica has led it since its start */
    uint64_t written, record_index; /* of the last record */
    struct proposal p;              /* while its phase is IDLE, the other fields are unused */
    struct sending sending;
};

struct row {                  /* the instances of one leader: numbers base..base + instances - 1 have a place */
    uint32_t base;            /* lower instances are executed and dropped */
    uint32_t high;            /* the highest number heard of */
    uint32_t frontier;        /* executed up to here */
    uint32_t stable;          /* may be forgotten up to here; see stability.c */
    uint32_t ceiling;         /* the highest executed */
    uint32_t committed;       /* committed up to here */
    uint32_t floor;           /* attributes up to here may be forgotten, so new commands depend on them */
    uint32_t noop;            /* a committed no-op on which all new commands depend; see merge_row */
    uint32_t first_open;      /* at the last tick; 0: none */
    uint32_t behind_ticks;    /* for how many ticks this replica has stayed far behind */
    struct backoff backoff;   /* of fetches */
    uint64_t heard_ns;        /* when the latest message of this leader came */
    uint64_t answered_ns;     /* when the latest commit of the present fetch came, or 0 */
    uint64_t answer_start_ns; /* when its first commit came */
    uint32_t fetched;         /* the last instance that the pending fetch asks for; 0: none */
};

struct touched { /* the highest instances that touched a key in one bucket */
    uint64_t write_seq, access_seq;
    struct {
        uint32_t write, access;
    } by[NODES_MAX];
};

struct list { /* of slots, linked through the instances */
    uint32_t first, last, count;
};

struct frame { /* of the depth-first search */
    uint32_t slot, next;
    uint8_t replica;
};

struct batch { /* messages for one replica that wait for the end of the turn */
    uint8_t *data;
    uint32_t size, count;
    uint64_t barrier;
};

struct epaxos {
    struct config c;
    const struct epaxos_rules *rules;
    struct prng prng;
    uint64_t now, durable_written;
    uint32_t row_size; /* a power of two */
    struct row rows[NODES_MAX];
    uint64_t applied;             /* how many instances are executed */
    struct list open, waiting;    /* uncommitted instances; committed ones that are not executed */
    uint64_t last_commit_written; /* the greatest commit_written */

    bool met_long_chain; /* of dependencies; see execution.c */

    uint32_t unsure; /* before its restart, this replica may have led instances up to here and lost their records */
    bool rejoining;  /* it has restarted, and not yet asked for what it missed */

    uint64_t unheard_until_ns; /* until then it leads nothing; see lead_again */

    uint64_t log_first, log_last; /* of the redo log */
    uint64_t snapshot_index;
    uint32_t snapshot_frontier[NODES_MAX]; /* of the newest durable snapshot */
    bool snapshot_pending, snapshot_wanted;
    bool lacks_room; /* an instance did not fit into its row, but will after the next snapshot */
    uint32_t pending_frontier[NODES_MAX];

    uint32_t peer_frontier[NODES_MAX][NODES_MAX]; /* the executed frontier that each peer reported */
    uint32_t reached[NODES_MAX][NODES_MAX];       /* each peer's last report of which everything is executed here */
    uint32_t awaited[NODES_MAX][NODES_MAX];       /* the report that takes its place next */
    uint32_t peer_floor[NODES_MAX];               /* the highest floor that any peer reported */
    uint32_t sent_frontier[NODES_MAX];
    uint64_t unreported_bytes; /* of the commands executed since the last report */
    uint32_t ticks, fetch_from;
    uint64_t catching_up_until_ns; /* it is far behind, and its fetches are being answered */
    uint64_t link_full_until_ns;   /* see catchup_is_slow */

    bool receiving, installing;
    uint8_t receive_from;
    struct receiver receiver; /* its term is unused, and always 1 */
    uint32_t receive_window;  /* chunks to ask for at once */
    struct backoff receive_backoff;
    uint64_t receive_deadline_ns;      /* when it gives up */
    uint64_t useless_index[NODES_MAX]; /* of each peer's last snapshot that lacked something forgotten here */
    uint64_t serving_until_ns;         /* until then, the current snapshot is being sent */

    uint64_t fast_commits, slow_commits; /* of commands, decided here */
    uint32_t commands_used, commands_live, commands_capacity;
    uint64_t executed_bytes; /* of commands, since the last snapshot was begun */

    struct batch batches[NODES_MAX][2]; /* for each peer: what may leave at once, and what waits for the disk */
    struct repeats repeats;

    struct instance *instances; /* row after row */
    struct frame *frames;
    uint32_t *component;
    struct touched *touched;
    uint8_t *incoming; /* the first epaxos_header_bytes_max bytes of the snapshot that is being received */
    uint8_t *commands;
};

static inline uint32_t epaxos_majority(const struct epaxos *e) {
    return majority_of(e->c.nodes);
}
static inline uint32_t epaxos_slot(const struct epaxos *e, struct epaxos_id id) {
    return id.replica * e->row_size + (id.number & (e->row_size - 1));
}
/* Whether the instance was executed through a snapshot, so that its command and attributes are unknown here. */
static inline bool epaxos_is_lost(const struct instance *i) {
    return i->status == EPAXOS_EXECUTED && i->entry_kind == ENTRY_COMMAND && !i->has_command;
}

/* Whether this replica may have forgotten commands that it led. It cannot vouch for a lack of conflicts then. */
static inline bool epaxos_is_unsure(const struct epaxos *e) {
    return e->rows[e->c.self].committed < e->unsure;
}

/* message.c */
extern const char *const epaxos_message_names[MESSAGE_KINDS_MAX];
bool epaxos_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t epaxos_message_describe(struct bytes message, char *out, size_t capacity);
size_t epaxos_header_bytes_max(const struct config *c); /* with the size in front of it */
size_t epaxos_header_encode(const struct epaxos *e, uint8_t *out, size_t capacity);
bool epaxos_is_in_snapshot(const struct epaxos_header *h, struct epaxos_id id);

/* instances.c */
size_t epaxos_log_memory(const struct config *c);
void epaxos_log_init(struct epaxos *e, uint8_t *memory);
/* Returns NULL if the number is below the row's base or above its high. */
struct instance *epaxos_get(const struct epaxos *e, struct epaxos_id id);
/* Like epaxos_get, but makes room and raises the row's high. Returns NULL below the base, or if there is no room. */
struct instance *epaxos_open(struct epaxos *e, struct epaxos_id id);
struct bytes epaxos_command(const struct epaxos *e, const struct instance *i);
bool epaxos_has_room(const struct epaxos *e, size_t size);
bool epaxos_keep_command(struct epaxos *e, struct instance *i, struct bytes command);
void epaxos_tidy(struct epaxos *e); /* call before a step, while no pointers to commands exist */
void epaxos_record(struct epaxos *e, struct instance *i, struct effects *fx);
void epaxos_record_lazily(struct epaxos *e, struct instance *i, struct effects *fx); /* starts no sync */
/* With `in_snapshot`, the command is kept only for other replicas. `index` is the record's log index. */
void epaxos_restore_record(struct epaxos *e, const struct epaxos_record *r, bool in_snapshot, uint64_t index);
void epaxos_enlist(struct epaxos *e, struct list *l, struct instance *i);
void epaxos_delist(struct epaxos *e, struct list *l, struct instance *i);
void epaxos_forget(struct epaxos *e, struct instance *i); /* drops an executed instance's command and attributes */

/* interference.c */
void epaxos_touch(struct epaxos *e, struct instance *i);
void epaxos_choose_attributes(const struct epaxos *e, struct instance *i); /* of a command that this replica leads */
void epaxos_merge_known(const struct epaxos *e, struct instance *i); /* adds what the command's leader did not know */
bool epaxos_interfere(const struct epaxos *e, const struct instance *a, const struct instance *b);
/* Fills in the conflict fields of a reply to TryPreAccept, for `i` with these dependencies. */
void epaxos_conflicts(const struct epaxos *e, const struct instance *i, const uint32_t *deps,
                      struct epaxos_message *reply);
static inline bool epaxos_same(const struct epaxos_attributes *a, const struct epaxos_attributes *b, uint8_t nodes) {
    return a->seq == b->seq && memcmp(a->deps, b->deps, nodes * sizeof a->deps[0]) == 0;
}

/* outbox.c */
size_t outbox_memory(const struct config *c);
void outbox_init(struct epaxos *e, uint8_t *memory);
void outbox_flush(struct epaxos *e, struct effects *fx);
void epaxos_send(struct epaxos *e, uint8_t to, const struct epaxos_message *m, uint64_t barrier, struct effects *fx);
/* Returns false if it has held a request or a commit back from a peer, because a copy is still on its way. */
bool epaxos_send_masked(struct epaxos *e, uint16_t to, const struct epaxos_message *m, uint64_t barrier,
                        struct effects *fx);
void outbox_on_message(struct epaxos *e, uint8_t from, const struct epaxos_message *m); /* notes what it answers */
static inline uint16_t epaxos_others(const struct epaxos *e) {
    return (uint16_t)other_places(&e->c);
}

/* epaxos.c */
void epaxos_set_due(struct epaxos *e, struct instance *i);

/* commit.c */
bool commit_lead(struct epaxos *e, uint64_t token, struct bytes command, struct effects *fx);
/* Returns the instance that a message is about. Returns NULL if the sender does not drive it, if there is no room, or
 * if it is committed; in the last case the sender gets the commit. */
struct instance *commit_open(struct epaxos *e, uint8_t from, uint8_t driver, struct epaxos_id id, struct effects *fx);
void commit_give_way(struct epaxos *e, struct instance *i, uint32_t ballot); /* another replica has a higher ballot */
void commit_on_persisted(struct epaxos *e, struct effects *fx);
void commit_on_due(struct epaxos *e, struct instance *i, struct effects *fx);
void commit_resend_to(struct epaxos *e, uint8_t to, uint32_t first, struct effects *fx);
void commit_propose(struct epaxos *e, struct instance *i, uint32_t ballot, uint8_t entry_kind,
                    const struct epaxos_attributes *at, struct effects *fx);
void commit_decide(struct epaxos *e, struct instance *i, uint8_t entry_kind, const struct epaxos_attributes *at,
                   bool fast, struct effects *fx);
void commit_send(struct epaxos *e, uint16_t to, const struct instance *i, struct effects *fx);
void commit_on_preaccept(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void commit_on_preaccept_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void commit_on_accept(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void commit_on_accept_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void commit_on_commit(struct epaxos *e, const struct epaxos_message *m, struct effects *fx);

/* recovery.c */
void recovery_on_due(struct epaxos *e, struct instance *i, struct effects *fx);
void recovery_on_prepare(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void recovery_on_prepare_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void recovery_on_try(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void recovery_on_try_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void recovery_on_waiting(struct epaxos *e, const struct epaxos_message *m);

/* execution.c */
bool epaxos_is_committed(const struct epaxos *e, const struct instance *i); /* and may be announced */
bool execution_may_prune(const struct epaxos *e); /* whether new commands get EPAXOS_SEQ_PRUNED */
void execution_run(struct epaxos *e, struct effects *fx);
void execution_advance(struct epaxos *e, uint8_t replica); /* the row's committed and frontier */

/* stability.c */
void stability_update(struct epaxos *e);
void stability_report_to(struct epaxos *e, uint16_t to, struct effects *fx);
void stability_on_tick(struct epaxos *e, struct effects *fx);
void stability_on_executed(struct epaxos *e, struct effects *fx);
void stability_on_state(struct epaxos *e, uint8_t from, const struct epaxos_message *m);

/* catchup.c */
bool catchup_is_slow(const struct epaxos *e);
void catchup_on_tick(struct epaxos *e, struct effects *fx);
void catchup_rejoin(struct epaxos *e, struct effects *fx);
void catchup_on_commit(struct epaxos *e, uint8_t from, struct epaxos_id id, struct effects *fx);
/* Whether the commit is about to be fetched. Recovering it as well would only load the links. */
bool catchup_will_bring(const struct epaxos *e, struct epaxos_id id);
void catchup_on_fetch(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void epaxos_maybe_snapshot(struct epaxos *e, struct effects *fx);
void epaxos_on_snapshot_taken(struct epaxos *e, uint64_t index, struct effects *fx);
void epaxos_on_offer(struct epaxos *e, uint8_t from, struct effects *fx);
void epaxos_on_request(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void epaxos_on_chunk(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx);
void epaxos_on_installed(struct epaxos *e, uint64_t index, struct bytes header, struct effects *fx);
void epaxos_take_over(struct epaxos *e, uint64_t index, const struct epaxos_header *h, struct effects *fx);
