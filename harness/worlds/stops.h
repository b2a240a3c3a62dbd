/* The places at which a simulated run can be stopped and looked at; see harness/replay/debug. The callbacks only
 * observe, so the run up to the stop is the same as without them. Any of them may be NULL. */
#pragma once

#include "base/base.h"

struct host;

struct replica_step { /* a step that a bundled protocol is about to take */
    uint8_t node;
    uint64_t time_ns;
    uintptr_t function; /* the address of protocol.step */
    const void *state, *event;
};

struct stops {
    void *ctx;
    uint64_t time_ns; /* on_time is called when the run reaches this time, and repeatedly after it */
    void (*on_time)(void *ctx);
    void (*on_operation)(void *ctx, uint32_t op, bool ends);
    void (*on_step)(void *ctx, const struct replica_step *step);
    bool prompt_logs;        /* call on_log_line at the next system call after a line, not at the end of the instant */
    const struct host *host; /* a cluster sets it before it starts a node */
};
