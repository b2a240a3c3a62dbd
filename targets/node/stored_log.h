/* Checks that a node can start from the log in its data directory, before anything is written. */
#pragma once

#include "targets/protocols/protocol.h"

#define ENTRY_FRAME_BYTES 128u /* of a message, these are not for its command */

/* Fails if the log was written by another protocol, or needs other options than those in `c`. The error continues a
 * sentence about the directory. A log that cannot be read passes, because the replica reports that at its start.
 * `exists` is set unless the directory has no log at all. */
int stored_log_check(struct disk *disk, const struct protocol *p, const struct config *c, bool *exists,
                     struct error *e);
