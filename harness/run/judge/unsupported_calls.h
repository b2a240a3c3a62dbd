/* Tells whether a crash is a limit of harrow: the result of a call that the simulated kernel does not support. */
#pragma once

#include "harness/run/judge/facts.h"

#define UNSUPPORTED_CALL_EXCUSE "an unsupported call"

/* Returns the calls that led to an exit or a logged failure, or NULL. `node` is NODE_NONE for a client program. Such a
 * crash is not the program's failure, and check_outside_causes makes the run unknown. */
const struct failed_calls *unsupported_call_before(const struct facts *f, uint8_t node, uint64_t time_ns,
                                                   const struct failure_place *place);
