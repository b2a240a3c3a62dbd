/* Records all inputs of one replica in a file, from which the replica can be replayed alone, without sockets, clock or
 * disk. A recorder stands before the replica: it writes each input to the file and then passes it on. The results of
 * disk calls are inputs, too.
 *
 * The file is a shared mapping, so it survives the death of the process at any moment. The replay of a node that was
 * killed or failed an assertion ends with its last input.
 *
 * Each input carries the rolling hash of all earlier effects (messages, answers, timers, disk writes), and a checkpoint
 * every 256 inputs holds the hashes of the state. So a replay reports the first input at which it diverges. */
#pragma once

#include "targets/node/catalogue.h"
#include "targets/node/replica.h"

#define RECORD_CHECKPOINT_INPUTS 256

enum record_type : uint8_t {
    RECORD_HEADER = 1, /* u16 version, u32 size and name of the protocol; bytes: the mutant's id */
    RECORD_START,      /* input, config; bytes: u32 incarnation, founders, u32 snapshot, quota, segment bytes, u16 0 */
    RECORD_STOP,       /* input */
    RECORD_MESSAGE,    /* input, u8 from; bytes: the message */
    RECORD_TIMER,      /* input, u8 id */
    RECORD_REQUEST,    /* input, u64 token; bytes: the command */
    RECORD_SYNCED,     /* input, u64 cookie, u32 status */
    RECORD_TRANSFER,   /* input, u8 to */
    RECORD_DISK,       /* u64 number of the call, u32 what it returned; bytes: what it read */
    RECORD_CHECKPOINT, /* u64 inputs, effects, state hash, protocol hash (0: not taken), u8 running */
    RECORD_END,        /* the same */
    RECORD_MESSAGE_OF, /* input, u8 from, u32 incarnation, which is not 0; bytes: the message */
    RECORD_CHANGE,     /* input, u64 token; bytes: a struct member_change */
    RECORD_TURN,       /* input, without a time */
    RECORD_TYPES,
};

struct record { /* enum record_type lists the fields; "input" means u64 now_ns, u64 effects */
    enum record_type type;
    uint8_t node; /* from, to, or the timer's id */
    bool running;
    int32_t status;
    uint32_t incarnation, segment_bytes;
    uint64_t now_ns, effects;
    uint64_t number; /* token, cookie, number of a disk call, inputs */
    uint64_t state_hash, protocol_hash;
    struct config config;
    struct member_change change;
    struct bytes protocol;
    struct bytes bytes; /* points into the file */
};

struct recorder;

/* Creates a replica with a recorder. With path NULL, nothing is recorded. At bytes_max the recording ends cleanly and
 * the replica keeps running. Returns NULL and sets e if the file cannot be written. */
struct recorder *recorder_new(const struct protocol *p, const struct mutant *m, const struct config *c,
                              const char *path, uint64_t bytes_max, struct error *e);
void recorder_free(struct recorder *r); /* also frees the replica, and ends the recording cleanly */
/* For the calls that are not inputs, such as replica_probe. */
struct replica *recorder_replica(struct recorder *r);
/* Returns why the recording has stopped (a full disk or the size limit), or NULL. The replica keeps running. */
const char *recorder_error(const struct recorder *r);

[[nodiscard]] int recorder_start(struct recorder *r, const struct config *c, const struct replica_env *env,
                                 uint64_t now_ns, struct error *e); /* as replica_start */
/* Takes any other input. RECORD_TURN ends the turn and begins the next, unless there was no input. */
void recorder_input(struct recorder *r, struct record input);

struct replay_report {
    char protocol[VARIANT_TEXT_MAX], mutant[64]; /* mutant: empty if none */
    uint8_t self, nodes;
    uint64_t inputs, starts, first_ns, last_ns;
    bool cut;            /* the end record is missing: the process died, or the file was copied too early */
    uint64_t cut_offset; /* bytes */
    bool differs;        /* the replay diverged from the recording; the next fields say where */
    uint64_t differs_input, differs_ns;
    char differs_what[256];
    const char *broken; /* the first local invariant that did not hold, NULL if all held */
    uint64_t broken_input, broken_ns;
    char stopped[256]; /* why the replica stopped itself; empty if it did not */
    bool running;      /* at the end */
    struct probe probe;
    uint64_t state_hash;
};

/* Replays a whole recording. `trace`, if not NULL, gets a line for each input and effect. Returns -1 if the file is not
 * a recording, names an unknown protocol or mutant, or is damaged (e gives the offset). `out` then describes the replay
 * up to that point. */
[[nodiscard]] int recording_replay(struct bytes file, void (*trace)(void *ctx, const char *line), void *ctx,
                                   struct replay_report *out, struct error *e);
