/* What `start`, `step` and the `struct protocol` of every bundled protocol have in common. */
#pragma once

#include "targets/protocols/effects.h"

/* Clears a replica's state and sets its members `c`, `rules`, `now` and `prng`. */
#define STATE_INIT(state, config, correct_rules, now_ns)                                                               \
    do {                                                                                                               \
        memset(state, 0, sizeof *(state));                                                                             \
        (state)->c = *(config);                                                                                        \
        (state)->rules = (config)->rules ? (config)->rules : (correct_rules);                                          \
        (state)->now = (now_ns);                                                                                       \
        prng_seed(&(state)->prng, (config)->seed, now_ns);                                                             \
    } while (0)

static inline void advance_time(uint64_t *now_ns, const struct event *ev) {
    assert(ev->now_ns >= *now_ns);
    *now_ns = ev->now_ns;
}

/* Whether a message is from another member and well-formed. A member's malformed messages are counted. */
static inline bool accept_message(const struct config *c, uint8_t from, bool decoded, struct effects *fx) {
    if (from >= c->nodes || from == c->self) return false;
    if (!decoded) refuse_message(from, fx);
    return decoded;
}

/* The members of `struct protocol` that are static functions of the same name in NAME.c. */
#define REPLICA_FUNCTIONS                                                                                              \
    .state_size = state_size, .start = start, .step = step, .probe = probe, .visit = visit, .check = check
#define PROTOCOL_FUNCTIONS REPLICA_FUNCTIONS, .effects_needed = effects_needed
/* The same for a protocol whose leader sends its log through a struct flow. */
#define LOG_PROTOCOL_FUNCTIONS                                                                                         \
    .matched = matched, .orders_all = true, .effects_needed = log_effects_needed,                                      \
    .scratch_needed = effects_scratch_for_messages, REPLICA_FUNCTIONS

/* Whether so many bytes were applied since the last snapshot that the next is due. The event loop stops while it writes
 * about twice as many, which must take much less than an election timeout. */
static inline bool snapshot_bytes_due(uint64_t bytes) {
    return bytes > (UINT64_C(4) << 20);
}
