/* Tells a client program that hangs from one that waits for its server. */
#pragma once

#include "harness/run/judge/disturbances.h"

enum hang {
    HANG_NONE,     /* the system may have kept the request waiting */
    HANG_POSSIBLE, /* it did not, but this machine may have been slow */
    HANG_CERTAIN,
};

/* Judges an overdue request. `all` are the disturbances of the client program. */
enum hang hang_of(const struct facts *f, struct disturbances all, const struct client_incident *x);
/* Returns for how much longer a request must stay open to be a certain hang, if the system has served again since this
 * time of the run. */
uint64_t hang_wait_ns(uint64_t served_ns, uint64_t timeout_ns);
