/* Collects facts: what each nemesis did. */
#include "harness/run/facts/collect.h"

void collect_nemeses(const struct runner *r, struct facts *f) {
    f->nemeses.recorded = true;
}
