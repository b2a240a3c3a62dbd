/* toy: primary and backups without consensus, the example of docs/internals/add-a-protocol.md. */
#pragma once

#include "targets/protocols/protocol.h"

enum toy_message_kind { /* each message begins with its kind (8 bits) and the sender's view (64 bits) */
                        TOY_REPLICATE = 1, /* an entry of the log; a heartbeat, when empty */
                        TOY_BEHIND,        /* asks for entries that are missing */
};

extern const struct invariants toy_invariants;
extern const struct mutant toy_mutants[];
