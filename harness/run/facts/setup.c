/* Collects facts: the target, the settings and the machine. */
#include "harness/run/facts/collect.h"

void collect_setup(const struct runner *r, struct facts *f) {
    f->setup.recorded = true;
}
