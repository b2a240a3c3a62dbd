/* What traces and logs call statuses, roles and effects. */
#include <stdio.h>

#include "targets/node/replica.h"

const char *const replica_status_names[4] = {"ok", "not leader", "busy", "unknown"};
const char *const replica_role_names[4] = {"follower", "candidate", "leader", "peer"};

bool effect_text(const struct effect *e, char *out, size_t size) {
    unsigned long long index = e->index, term = e->term;
    switch ((enum effect_kind)e->kind) {
    case EFFECT_APPEND:
        snprintf(out, size, "appends index %llu of term %llu, %zu bytes", index, term, e->bytes.size);
        return true;
    case EFFECT_TRUNCATE: snprintf(out, size, "removes its log from index %llu on", index); return true;
    case EFFECT_META:
        snprintf(out, size, e->to == NODE_NONE ? "writes term %llu, no vote" : "writes term %llu, vote n%u", term,
                 e->to + 1u);
        return true;
    case EFFECT_APPLY: snprintf(out, size, "applies index %llu of term %llu", index, term); return true;
    case EFFECT_ROLE: snprintf(out, size, "is %s of term %llu", replica_role_names[e->role & 3], term); return true;
    case EFFECT_SNAPSHOT_TAKE: snprintf(out, size, "takes a snapshot at index %llu", index); return true;
    case EFFECT_SNAPSHOT_RECEIVE: snprintf(out, size, "receives bytes of a snapshot at index %llu", index); return true;
    default: return false;
    }
}
