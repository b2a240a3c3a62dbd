/* Finds the marks of the figures of a comparison. text.lua explains each mark, and chooses the one to show. */
#include <math.h>

#include "reports/internal.h"

#define GIVEN_UP_PERCENT_MAX 1 /* with more, the clients' timeout has cut the backlog of a surge short */

static struct marks marks_of_percentile(const struct compare_row *row, const struct measured *m) {
    const struct latency *l = compare_latency(row, m);
    uint32_t bit = row->permille == 500 ? 0 : row->permille == 990 ? 1 : 2;
    return (struct marks){.at_least = l->at_least >> bit & 1,
                          .timeout = l->timeout >> bit & 1,
                          .too_few = m->too_few_clients && l->too_few_clients >> bit & 1,
                          .unsupported = !latency_is_supported(l->count, row->permille)};
}

static struct client_effects effects_on(const struct compare_row *row, const struct measured *m) {
    for (uint32_t i = 0; *row->region && i < m->regions_count; i++)
        if (strcmp(m->regions[i].name, row->region) == 0) return m->region_effects[i];
    for (uint32_t i = 0; *row->fault && i < m->fault_kinds_count; i++)
        if (strcmp(m->fault_kinds[i], row->fault) == 0) return m->fault_effects[i];
    return m->effects;
}

/*| @term service-marks [checks/metric-definitions]
 *| When a comparison marks a metric other than a percentile with `~` or `^`.
 *|
 *| harrow looks at the requests of the metric's block, region or kind of fault, or else at all. They *lack clients* if
 *| more than 0.5 % waited over 10 ms for one, or are `diverted-requests`. They *suffer timeouts* if more than 0.5 %
 *| have a latency that would mark a percentile `^`, and a client waits longer for a node than `late_after` and than
 *| 0.1 s.
 *|
 *| - A fraction served in time gets `~` if they lack clients, and `^` if they suffer timeouts.
 *| - An outage or an availability gets `~` if they lack clients, and there was an outage.
 *| - Outages and failovers leave out timeouts only if harrow sees elections. Otherwise they get `^` if the requests
 *|   suffer timeouts, and the value is at least half of the timeout.
 *| - The metrics of a surge get `~` if the requests lack clients, and there are fewer than 800. That many fill the
 *|   queues of a system.
 *| - `surge_recovery` gets `^` if the system recovered, but more than 1 % of the requests got no answer. The clients
 *|   then shortened the backlog by giving up.
 *|
 *| If a simulated CPU or link is saturated, more clients do not help. Only the metrics of a surge then get `~`. */
struct marks marks_of_metric(enum measure measure, double value, struct client_effects effects,
                             const struct measured *m) {
    bool too_few = effects.too_few && m->clients_to_compare;
    bool limits_surge = effects.too_few && m->clients < FULL_LOAD_CLIENTS;
    bool timeouts = effects.timeouts && m->client_timeout_ns > neutral_timeout_ns(m->threshold);
    bool is_timeout = timeouts && isnan(m->values[MEASURE_LEADERS]) && 2e6 * value >= (double)m->client_timeout_ns;

    switch (measure) {
    case MEASURE_SERVED:
    case MEASURE_REGION_SERVED:
    case MEASURE_FAULT_SERVED: return (struct marks){.too_few = too_few, .timeout = timeouts};
    case MEASURE_AVAILABILITY:
    case MEASURE_REGION_AVAILABILITY: return (struct marks){.too_few = too_few && value < 100};
    case MEASURE_OUTAGE:
    case MEASURE_FAULT_OUTAGE: return (struct marks){.too_few = too_few && value > 0, .timeout = is_timeout};
    case MEASURE_FAILOVER_MEDIAN:
    case MEASURE_FAILOVER_MAX: return (struct marks){.timeout = is_timeout};
    case MEASURE_SURGE_GOODPUT: return (struct marks){.too_few = limits_surge};
    case MEASURE_SURGE_RECOVERY:
        return (struct marks){.at_least = m->levels[m->level].never_recovered,
                              .timeout = !m->levels[m->level].never_recovered &&
                                         m->values[MEASURE_UNANSWERED] > GIVEN_UP_PERCENT_MAX,
                              .too_few = limits_surge};
    case MEASURE_ELECTIONS:
    case MEASURE_LEADERS: return (struct marks){.at_least = m->third_party}; /* polls can miss some */
    default: return (struct marks){};
    }
}

/* A timeout or a lack of clients decides the median only if it applies to half of the runs. */
const char *marks_text(struct marks sum, uint32_t runs) {
    return text_printf("%s%s%s%s", sum.at_least ? "+" : "", 2 * sum.timeout >= runs ? "^" : "",
                       2 * sum.too_few >= runs ? "~" : "", sum.unsupported ? "*" : "");
}

const char *compare_marks(const struct compare_row *row, const struct compared_target *t) {
    struct marks sum = {};
    uint32_t runs = 0;
    for (const struct compared_run *run = t->runs; run < t->runs + t->runs_count; run++) {
        double value = run->done ? compare_value(row, run->measured) : NAN;
        if (isnan(value)) continue;
        struct marks own = row->measure == MEASURES
                               ? marks_of_percentile(row, run->measured)
                               : marks_of_metric(row->measure, value, effects_on(row, run->measured), run->measured);
        sum.at_least += own.at_least;
        sum.timeout += own.timeout;
        sum.too_few += own.too_few;
        sum.unsupported += own.unsupported;
        runs++;
    }
    return runs ? marks_text(sum, runs) : "";
}
