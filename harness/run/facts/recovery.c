/* Collects facts: what the cluster did after the faults. */
#include "harness/run/facts/collect.h"

void collect_recovery(const struct runner *r, struct facts *f) {
    f->recovery.healed_ns = r->recovery.healed_ns;
}
