/* Says why operations took as long as they did: the means of the parts of their latencies in one run. */
#include <math.h>
#include <stdlib.h>

#include "base/sort.h"
#include "history/figures/figures.h"

#define ROUNDING 1e-7 /* 0.55 has no exact binary form, which must not move a whole rank */

static const struct {
    uint16_t f;      /* the kind of operations, or FUNCTION_NONE for all */
    double from, to; /* shares of these operations, in the order of their latencies */
} bands[PARTS_BANDS] = {
    [BAND_ALL] = {FUNCTION_NONE, 0, 1},         [BAND_P50] = {FUNCTION_NONE, 0.45, 0.55},
    [BAND_P99] = {FUNCTION_NONE, 0.985, 0.995}, [BAND_WRITE_P50] = {OP_WRITE, 0.45, 0.55},
    [BAND_READ_P50] = {OP_READ, 0.45, 0.55},
};

struct split {
    uint64_t latency_ns;
    uint64_t parts_ns[LATENCY_PARTS];
    uint16_t f;
};

/* Returns for each operation the parts of its last answered try, or NULL. The caller frees the array. */
static const struct try_parts **find_answers(const struct history *h) {
    const struct try_parts **answers = xcalloc(h->count + (size_t)1, sizeof(const struct try_parts *));
    for (uint32_t i = 0; i < h->parts_count; i++) answers[h->parts[i].op] = &h->parts[i];
    return answers;
}

static void average(const struct split *sorted, size_t count, enum parts_band band, struct measured *out) {
    struct split *kept = xmalloc((count + 1) * sizeof *kept);
    size_t kept_count = 0;
    for (size_t i = 0; i < count; i++)
        if (bands[band].f == FUNCTION_NONE || bands[band].f == sorted[i].f) kept[kept_count++] = sorted[i];
    size_t from = (size_t)(bands[band].from * (double)kept_count + ROUNDING),
           to = (size_t)ceil(bands[band].to * (double)kept_count - ROUNDING);
    struct split sum = {};
    for (size_t i = from; i < to; i++)
        for (size_t part = 0; part < LATENCY_PARTS; part++) sum.parts_ns[part] += kept[i].parts_ns[part];
    double to_mean_ms = kept_count ? 1 / (double)(to - from) / (double)NS_PER_MS : NAN;
    for (size_t part = 0; part < LATENCY_PARTS; part++)
        out->parts_ms[band][part] = (double)sum.parts_ns[part] * to_mean_ms;
    free(kept);
}

/*| @term time_network [checks/metrics]
 *| The network's part of the mean latency, beside `time_disk`, `time_queue` and `time_leader`. They cover the answered
 *| operations, are in ms, and exist only in the simulator. `time_leader` is the part "retry". `time_queue` includes
 *| `time_cpu` and `time_client`, which is the wait for a free client.
 *| @alias time_disk time_queue time_leader time_cpu time_client */

void measure_parts(const struct measure_input *in, struct measured *out) {
    const struct history *h = in->history;
    const struct try_parts **answers = find_answers(h);
    struct split *all = xmalloc((h->parts_count + (size_t)1) * sizeof *all);
    size_t count = 0;
    for (uint32_t op = 0; op < h->count && h->keeps_parts == PARTS_OF_ALL; op++) {
        if (!answers[op] || !measure_is_committed(in, op)) continue;
        struct split *s = &all[count++];
        *s = (struct split){h->complete_ns[op] - h->intended_ns[op], .f = h->f[op]};
        memcpy(s->parts_ns, answers[op]->ns, sizeof s->parts_ns);
        s->parts_ns[PART_LEADER] += s->latency_ns - parts_sum_ns(answers[op]); /* a pause after its last step */
    }
    sort_by_u64(all, count, sizeof *all);
    for (enum parts_band band = 0; band < PARTS_BANDS; band++) average(all, count, band, out);
    memcpy(&out->values[MEASURE_PARTS], out->parts_ms[BAND_ALL], sizeof out->parts_ms[BAND_ALL]);
    /* The released metric time_queue includes these two. */
    out->values[MEASURE_PARTS + (int)PART_QUEUE] +=
        out->parts_ms[BAND_ALL][PART_CPU] + out->parts_ms[BAND_ALL][PART_CLIENT];
    free(all);
    free(answers);
}
