/* Starts and stops the twins of nodes (nemesis/twins.h). The host routes their packets, and the driver starts each with
 * the identity of its original. */
#include "harness/worlds/cluster/internal.h"

bool can_have_twins(const struct target *t, const struct hosts_options *hosts) {
    return !hosts->names && !t->services.count;
}
