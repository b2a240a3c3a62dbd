/* Collects facts: how nodes ended, and which failures they reported. */
#include "harness/run/facts/collect.h"

void collect_exits(const struct runner *r, struct facts *f) {
    f->exits.looks_inside = r->options->invariants;
}
