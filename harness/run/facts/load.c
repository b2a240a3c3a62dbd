/* Collects facts: what the workload has tested. */
#include "harness/run/facts/collect.h"

void collect_load(const struct runner *r, struct facts *f) {
    f->load.min_ops = r->scenario->min_ops;
}
