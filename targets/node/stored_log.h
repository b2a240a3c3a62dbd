/* Checks that a node can start from the log in its data directory, before anything is written. */
#pragma once

#include "targets/protocols/protocol.h"

enum stored_log {
    STORED_LOG_FITS,
    STORED_LOG_UNUSED, /* it fits, and holds no command yet */
    STORED_LOG_MISSING,
    STORED_LOG_UNREADABLE, /* the error names the file */
    STORED_LOG_DIFFERS,    /* it needs another protocol or other options; the error continues "The directory ..." */
};
enum stored_log stored_log_check(struct disk *disk, const struct protocol *p, const struct config *c, struct error *e);
