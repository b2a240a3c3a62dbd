/* Measures the pace at which a third-party system has served the workload. */
#include "harness/run/pace.h"

#include "harness/run/internal.h"

uint64_t workload_pace_ns(const struct runner *r) {
    if (r->target->known_store) return 0;
    const struct requests *q = &r->seen.requests;
    uint64_t served = 0;
    for (size_t i = 0; i < q->count; i++) served += q->log[i].served && q->log[i].sent_ns < r->main_end_ns;
    return served ? r->main_end_ns / served : 0;
}
