/* The resource limits of harrow, and those of the programs that it tests. See docs/confinement.md#limits. */
#pragma once

#include <stdbool.h>

#include "base/base.h"

/* Raises the soft limits that harrow itself depends on, as far as the hard limits allow. Call it first in main. */
void resources_raise(void);
/* Undoes resources_raise, before an exec of the user's own command. */
void resources_restore(void);

enum resources_state {
    RESOURCES_ENOUGH,
    RESOURCES_LOW,     /* programs can run, but with a lower limit than on other machines */
    RESOURCES_TOO_LOW, /* programs cannot run */
};
/* Compares the hard limits with what programs get. Unless they are enough, `why` names the worst one and the cure. */
enum resources_state resources_check(struct error *why);

/* Gives the calling process the limits and the umask of a node. Safe between fork and exec. */
int resources_set_for_node(bool simulated);
