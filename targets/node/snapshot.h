/* A replica's snapshot: the size of the protocol's header, that header, and the store. Other replicas always get the
 * whole store. On disk, a large store is spread over several files (kv_save), each of which has this form. */
#pragma once

#include "targets/kv/kv.h"
#include "targets/wal/wal.h"

struct snapshot {           /* zero-initialise */
    struct buffer data;     /* all of it; with an image, only up to the end of the header */
    struct kv_image *image; /* only of a large store */
};

/* Executes an EFFECT_SNAPSHOT_TAKE. Returns the write number. */
uint64_t snapshot_take(struct snapshot *s, struct kv *kv, struct wal *wal, const struct effect *take);
/* Loads the empty store from the disk, and sets `s` to its snapshot. */
[[nodiscard]] int snapshot_load(struct snapshot *s, struct kv *kv, struct wal *wal, const struct wal_recovered *found,
                                struct error *e);
/* These two are for a snapshot whose `data` came from another replica. */
bool snapshot_is_valid(const struct snapshot *s, const struct kv *kv);
void snapshot_install(struct snapshot *s, struct kv *kv); /* it must be valid */

uint64_t snapshot_size(const struct snapshot *s); /* as other replicas get it */
struct bytes snapshot_header(const struct snapshot *s);
struct bytes snapshot_store(const struct snapshot *s);             /* encodes all of it, so only for checks */
void snapshot_offer(const struct snapshot *s, struct effects *fx); /* lets the protocol send it */
void snapshot_clear(struct snapshot *s);                           /* keeps the buffer */
void snapshot_free(struct snapshot *s);
