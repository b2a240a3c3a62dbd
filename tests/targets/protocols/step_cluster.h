/* A cluster of replicas of any protocol, for tests. It uses only protocol.h: no driver, no store and no real disk. A
 * test either delivers each message and syncs each disk itself, or lets time pass with step_run. The state machine is
 * the sequence of applied commands. The protocol's local invariants are checked after every step.
 *
 * With `transcribes` set, a step returns its effects as text, without timers. @n is a write number, and ^n marks a
 * message that is withheld until write n is durable:
 *     append 3/2@5    cut 4@6    meta term 2 vote n1@1    n2: append term=2 index=3 yes^5    apply 3    read 7 at 3
 *     refuse 7 not leader n2     leader of 2    take 8 keep 5@9    receive 8/2+0 4 bytes last reset@9    fatal why */
#pragma once

#include "targets/node/backlog_store.h"
#include "targets/protocols/protocol.h"

enum { STEP_NODES_MAX = 7, STEP_TIMERS = PROTOCOL_TIMERS_MAX, STEP_APPLIED_MAX = 8192 };

struct step_message {
    uint8_t from, to, kind;
    struct bytes bytes;
    uint64_t barrier, due_ns;
    uint32_t incarnation; /* of the sender */
};
struct step_answer {
    uint64_t token, index;
    uint8_t status; /* enum status; STATUS_OK if the command was applied or the read was served */
};
struct step_node {
    void *state;
    struct config config;
    struct effects fx;
    bool up;
    const char *fatal; /* why the replica stopped itself */
    uint8_t role;
    uint64_t clock_ahead_ns;      /* of the cluster's clock */
    uint64_t timers[STEP_TIMERS]; /* due times on the node's clock; UINT64_MAX if not set */
    struct buffer transcript;     /* of the last step */

    /* What is on the disk. */
    struct bytes meta, snapshot;
    uint64_t snapshot_index, snapshot_term;
    struct entry *entries;
    size_t entries_count, entries_capacity;
    uint64_t durable, log_last; /* the number of the last durable write, and the last index as of that write */

    bool stalled;          /* only step_sync makes writes durable */
    struct effect *writes; /* that are not durable yet */
    size_t writes_count, writes_capacity;
    struct step_message *withheld; /* until their barriers are durable */
    size_t withheld_count, withheld_capacity;
    struct buffer receiving; /* the chunks of a snapshot so far */
    struct backlog backlog;  /* in use if a test points fx.backlog at it */
    bool keeps_offer;        /* of a snapshot that is older than the one on the disk */

    /* The state machine, and its answers. */
    uint64_t applied[STEP_APPLIED_MAX], applied_count; /* the hash of each applied command */
    uint64_t applied_index, log_hash;                  /* log_hash covers all entries up to there, with their terms */
    struct step_answer *answers;
    uint32_t answers_count, answers_capacity;
    uint32_t reads_ready, refused, unknown;
};
struct step_cluster {
    const struct protocol *protocol;
    uint8_t nodes;
    uint64_t now_ns;
    struct prng prng;
    struct step_node node[STEP_NODES_MAX];
    struct step_message *messages; /* in flight, in the order of sending */
    size_t messages_count, messages_capacity;
    uint32_t cut[STEP_NODES_MAX]; /* by sender: a mask of the receivers whose messages are lost on arrival */
    uint32_t loss_ppm, double_ppm;
    uint64_t latency_ns;              /* one way; 1 ms by default */
    uint64_t jitter_ns;               /* with 0, messages arrive in order */
    uint64_t sent[32], delivered[32]; /* by kind of message */
    size_t snapshot_bytes;            /* snapshots are padded to this size */
    bool transcribes;
    bool compares_logs; /* after each applied entry; the protocol must apply every index, with one term everywhere */
    uint64_t log_hashes[2 * STEP_APPLIED_MAX]; /* by index: the log_hash of the first replica that applied it */
    struct arena arena;                        /* owns all bytes of messages and disks */
};

struct config step_config(void); /* small limits and frequent snapshots; step_new sets self, nodes and seed */
struct step_cluster *step_new(const struct protocol *p, uint8_t nodes, const struct config *config, uint64_t seed);
void step_free(struct step_cluster *c);

/* One step of one replica. Each returns the transcript, which is valid until the replica's next step. */
const char *step_event(struct step_cluster *c, uint8_t node, struct event ev); /* sets ev.now_ns */
const char *step_receive(struct step_cluster *c, uint8_t node, uint8_t from, struct bytes message);
const char *step_propose(struct step_cluster *c, uint8_t node, uint64_t token, const char *command);
const char *step_read(struct step_cluster *c, uint8_t node, uint64_t token);
const char *step_transfer(struct step_cluster *c, uint8_t node, uint8_t to);
const char *step_change(struct step_cluster *c, uint8_t node, uint64_t token, struct member_change change);
const char *step_fire(struct step_cluster *c, uint8_t node, uint8_t timer);    /* advances its clock to the timer */
const char *step_sync(struct step_cluster *c, uint8_t node, uint64_t written); /* up to this write number */
const char *step_restart(struct step_cluster *c, uint8_t node);                /* a stalled disk stays stalled */

/* Puts a new node with an empty disk in the place, and returns its id. Places outside config.founders start down. */
struct member_id step_enlist(struct step_cluster *c, uint8_t node);
void step_crash(struct step_cluster *c, uint8_t node);        /* loses the writes that are not durable */
void step_boot(struct step_cluster *c, uint8_t node);         /* if it is down */
void step_release_disk(struct step_cluster *c, uint8_t node); /* ends a stall */
void step_stall_disks(struct step_cluster *c, bool stalled);
void step_sync_all(struct step_cluster *c);
void step_advance(struct step_cluster *c, uint8_t node, uint64_t ns); /* the node's clock; fires no timer */
void step_isolate(struct step_cluster *c, uint8_t node, bool isolated);
void step_deliver(struct step_cluster *c, uint8_t from, uint8_t to); /* the messages in flight now, in order */
void step_drop(struct step_cluster *c, uint8_t from, uint8_t to);
/* Delivers messages and syncs disks until none are left. No time passes. */
void step_settle(struct step_cluster *c);
/* Delivers messages and fires timers in order of time, until `ns` have passed. */
void step_run(struct step_cluster *c, uint64_t ns);
/* Sends requests under random crashes, disk stalls, cuts, loss, duplication and reordering. Then heals all faults and
 * runs for ten seconds. Returns how many requests were answered with STATUS_OK. */
uint32_t step_storm(struct step_cluster *c, uint32_t requests);

uint64_t step_clock(const struct step_cluster *c, uint8_t node);
size_t step_in_flight(const struct step_cluster *c, uint8_t from, uint8_t to);
uint8_t step_leader(const struct step_cluster *c); /* NODE_NONE unless there is exactly one */
const struct step_answer *step_answer(const struct step_cluster *c, uint8_t node, uint64_t token);
struct probe step_probe(const struct step_cluster *c, uint8_t node);
/* Aborts if two replicas applied different commands at one position, or if a replica stopped itself. */
void step_expect_agreement(const struct step_cluster *c);
bool step_converged(const struct step_cluster *c); /* all are up and have applied all commands that any one knows */
