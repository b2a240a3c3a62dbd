/* Private to targets/runtime: gives libcurl and OpenSSL the time and the random numbers of a simulated run. */
#pragma once

#include "targets/runtime/target_file.h"

/* Until library_leave, each clock that this thread reads shows the simulated time of `io`, and OpenSSL draws from
 * `random`. NULL stands for the machine's clocks, or OpenSSL's own generator. Leave before you wait or raise a Lua
 * error, because the simulator and other calls then run on the same thread. */
void library_enter(const struct third_party_io *io, struct prng *random);
void library_leave(void);
