/* Records the series that the scenario's `metrics` names. Scrapes come from the observer, so they bypass the faults of
 * the network. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>

#include "targets/runtime/observation/scrapers.h"

/*| @term missing-metrics [target-files/target-details]
 *| Why a run can lack values of [the nodes' Prometheus metrics](node-metrics.md).
 *|
 *| Missing metrics never fail a run. The result has a note in these cases:
 *|
 *| - The target has no endpoint. This includes node programs, and bundled protocols inside the simulator.
 *| - A node never answered in Prometheus' format, or the line of a selected series was malformed or over 2,000 bytes
 *|   long.
 *| - A node only answered with redirects that harrow does not follow. It follows up to 10, to any port of the same
 *|   node.
 *| - No node ever reported a series that the scenario names.
 *| - The run had more than 64 series or 2 million values. harrow keeps the first ones.
 *|
 *| A report holds about 20,000 values. If the run has more, each plot shows the highest value of each period, and
 *| says so. `harrow report RUN --span 120..135` shows more detail. */

void metrics_begin(struct cluster *c) {
    struct host *h = c->host;
    if (!c->config.metrics.count) return;
    if (!c->metrics_file || !third_party_has(c->metrics_file, TARGET_METRICS)) {
        world_note_printf(&c->world, NOTE_NO_METRICS, "no metrics were recorded, because %s",
                          c->metrics_file ? "the target file has no function `metrics`"
                                          : "a node program has no metrics endpoint");
        return;
    }

    h->ops->enter(h, OBSERVER_ENDPOINT);
    c->scrapers = scrapers_start(c->metrics_file, &h->layout, &c->config.metrics, c->start_ns);
    h->ops->enter(h, (uint8_t)c->config.nodes);
}

void metrics_read(struct cluster *c) {
    if (c->scrapers) scrapers_take(c->scrapers, &c->world.activity.metrics);
}

void metrics_finish(struct cluster *c) {
    if (!c->scrapers) return;
    uint32_t nodes = first_nodes(c->config.nodes) & ~c->world.activity.vacant & ~extra_slots(c->world.slots);
    for (const char *const *note = scrapers_notes(c->scrapers, nodes); *note; note++)
        world_note_printf(&c->world, NOTE_NO_METRICS, "%s", *note);
}

void metrics_close(struct cluster *c) {
    scrapers_free(c->scrapers);
    free(c->world.activity.metrics.list);
}
