/* Adds up the throughput and the latency around all faults of each kind, aligned at their starts. */
#include <sys/param.h>

#include "base/clock.h"
#include "history/figures/figures.h"

/* The bins are the same for all runs, so that their spread can be shown. They are narrow where a failover happens. A
 * chart joins them into intervals of one length. Shards store them by their index, so the order stays. */
struct around_bin around_bin_at(uint32_t bin) {
    static const struct step {
        uint32_t bins;
        int64_t from_ms, width_ms;
    } steps[] = {{30, -1000, 100}, {16, 2000, 500}, {10, 10000, 2000}, {1, -2000, 1000}, {1, -4000, 2000}};
    assert(bin < AROUND_BINS);
    const struct step *s = steps;
    for (; bin >= s->bins; s++) bin -= s->bins;
    return (struct around_bin){s->from_ms + bin * s->width_ms, s->from_ms + (bin + 1) * s->width_ms};
}

/* Returns NULL if there are too many kinds. */
static struct around_faults *find_or_add_kind(struct measured *m, const char *name) {
    for (uint32_t i = 0; i < m->around_count; i++)
        if (strcmp(m->around[i].name, name) == 0) return &m->around[i];
    if (m->around_count == AROUND_KINDS_MAX) return nullptr;
    memcpy(m->around[m->around_count].name, name, MEASURE_NAME_BYTES);
    return &m->around[m->around_count++];
}

void measure_around_faults(const struct due_operations *due, const uint64_t *answers_ns, size_t answers_count,
                           struct measured *out) {
    for (const struct fault_time *f = out->faults; f < out->faults + out->faults_count; f++) {
        struct around_faults *a = find_or_add_kind(out, f->name);
        for (uint32_t bin = 0; a && bin < AROUND_BINS; bin++) {
            int64_t from_ns = (int64_t)f->start_ns + around_bin_at(bin).from_ms * (int64_t)NS_PER_MS,
                    to_ns = (int64_t)f->start_ns + around_bin_at(bin).to_ms * (int64_t)NS_PER_MS;
            if (from_ns < (int64_t)out->warmup_ns || to_ns > (int64_t)out->main_ns) continue;
            a->faults[bin]++;
            a->answers[bin] += first_at_or_after(answers_ns, answers_count, (uint64_t)to_ns) -
                               first_at_or_after(answers_ns, answers_count, (uint64_t)from_ns);

            BISECT(size_t, at, 0, due->count, due->ops[at].due_ns < (uint64_t)from_ns);
            for (; at < due->count && due->ops[at].due_ns < (uint64_t)to_ns; at++) {
                a->requests[bin] += due->ops[at].count;
                a->latency_us[bin] += due->ops[at].latency_ns / NS_PER_US * due->ops[at].count;
            }
        }
    }
}
