/* Describes a replica's effects for traces. */
#include <stdio.h>

#include "targets/node/replica.h"
#include "targets/protocols/text.h"

const char *const replica_status_names[STATUSES] = {"ok", "not leader", "busy", "unknown", "refused", "given up"};
const char *const replica_role_names[4] = {"follower", "candidate", "leader", "peer"};

/* Describes an effect in the terms of Paxos. Returns false if they are the same as Raft's. */
static bool ballot_effect_text(const struct protocol *p, const struct effect *e, struct text t) {
    if (e->kind == EFFECT_APPEND) {
        text_number(&t, "writes record ", e->index);
    } else if (e->kind == EFFECT_APPLY) {
        text_number(&t, "applies command ", e->index);
    } else if (e->kind == EFFECT_META && p->leaderless) {
        text_number(&t, "writes its commit index ", e->term);
    } else if (e->kind == EFFECT_META || e->kind == EFFECT_ROLE) {
        text_add(&t, e->kind == EFFECT_META ? "promises" : "is ");
        if (e->kind == EFFECT_ROLE) text_add(&t, replica_role_names[e->role & 3]);
        if (e->kind == EFFECT_ROLE && e->term) text_add(&t, " in");
        if (e->term) text_ballot(&t, e->term);
    }
    return text_end(&t, "") > 0;
}

bool effect_text(const struct protocol *p, const struct effect *e, char *out, size_t size) {
    if (p->ballots && ballot_effect_text(p, e, (struct text){.out = out, .capacity = size})) return true;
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
