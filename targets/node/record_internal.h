/* The form of a recording: eight bytes of magic, then records, each at a multiple of eight bytes:
 *
 *     u32 size   u32 checksum (low half of XXH3, seeded with the record's offset)   u8 type, fields by type, bytes
 *
 * Little-endian. The size is written last, so that a record is there whole or not at all; zero is the end so far. */
#pragma once

#include "targets/node/record.h"

#define RECORDING_MAGIC UINT64_C(0x0a31636572777268) /* "hrwrec1\n" */
#define RECORDING_VERSION 7
#define RECORDING_VERSION_OLDEST 2 /* It has no members, and up to version 3 there are no turns. */

static inline bool record_is_input(const struct record *r) {
    return (r->type >= RECORD_START && r->type <= RECORD_TRANSFER) ||
           (r->type >= RECORD_MESSAGE_OF && r->type <= RECORD_TURN);
}

struct recording { /* a file that is written through a moving memory map */
    int fd;        /* -1: none */
    uint8_t *window;
    uint64_t window_start, window_bytes, offset;
    struct error error; /* why it ended early */
};
[[nodiscard]] int recording_create(struct recording *w, const char *path, struct error *e);
void recording_put(struct recording *w, const struct record *r); /* does nothing after a failure */
void recording_close(struct recording *w);

/* Whether the file begins as a recording does; *offset is then that of the first record. */
bool recording_begins(struct bytes file, uint64_t *offset);
/* Returns 1 and advances *offset past the record, 0 at the end, or -1 for a damaged record (e gives its offset). */
[[nodiscard]] int recording_next(struct bytes file, uint64_t *offset, struct record *out, struct error *e);

/* recorder.c */
struct disk_answer { /* the result of a disk call */
    const char *call;
    int status;
    void *data; /* NULL if the call returns no data */
    size_t size;
    bool is_list; /* `data` holds up to `status` names */
};
size_t disk_answer_size(const struct disk_answer *a, int status); /* of the data that came with this status */
struct interceptor {
    struct disk disk;             /* must be first; the replica uses it as its disk */
    struct replica_env env;       /* receives the effects; its disk is NULL in a replay */
    uint64_t effects, disk_calls; /* `effects` is the rolling hash of all effects so far */
    int (*answer)(struct interceptor *t, const struct disk_answer *a); /* returns the call's status */
    void (*on_write)(struct interceptor *t, uint32_t file, uint64_t offset, size_t size); /* may be NULL */
};
/* Returns the environment to start the replica with. */
struct replica_env interceptor_env(struct interceptor *t, const struct replica_env *env);
void pass_input(struct replica *r, const struct record *input); /* any but RECORD_START */
uint64_t effects_state(const struct replica *r); /* a hash of all fields that the protocol's `visit` lists */
