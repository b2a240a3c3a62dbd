/* The driver's side of targets/protocols/backlog.h: it records applied entries, and drops those of a newer snapshot. */
#pragma once

#include "targets/protocols/backlog.h"

/* Empties the backlog, which then follows this snapshot. A zeroed backlog is empty, too. */
void backlog_reset(struct backlog *b, uint64_t index, uint64_t term);
/* Records an EFFECT_APPLY or EFFECT_BACKLOG. Ignores all but the first of each index, and never leaves a gap. */
void backlog_add(struct backlog *b, const struct effect *applied);
/* Drops the entries that this newer snapshot covers. */
void backlog_compact(struct backlog *b, uint64_t index, uint64_t term);
/* Whether a replica would be better served by a new snapshot, or the backlog takes too much memory. */
bool backlog_is_too_long(const struct backlog *b, size_t snapshot_bytes, const struct config *c);
void backlog_free(struct backlog *b);
