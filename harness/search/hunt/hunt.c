/* Runs the seeds of a hunt on the pool, and groups the failed and the unknown runs. */
#include "base/json.h"
#include "harness/search/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "harness/search/shard.h"

#define FAILURES_MAX 1000u /* further failures are only counted */

static void run_seed(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    struct hunt *h = ctx;
    const struct history *history =
        worker_run(h->rundb_path, &h->options, h->seeds.first + index, interrupted, out, NULL);
    if (!history || !h->with_coverage) return;
    coverage_add(h->coverage, history, out->workload, out->verdict, h->shard ? h->shard->detail = json_array() : NULL);
}

static bool restore_seed(void *ctx, const struct pool_report *r, const json_t *detail) {
    const struct hunt *h = ctx;
    coverage_add_log(h->coverage, detail);
    return true;
}

static void add_to_group(const struct hunt *h, json_t *groups, const char *name, const struct pool_report *r) {
    json_t *key = json_text(name);
    name = json_string_value(key);
    const json_t *known = json_object_get(groups, name);
    json_int_t seed = (json_int_t)(h->seeds.first + r->index), count = json_integer_at(known, "count") + 1;
    if (!known || seed < json_integer_at(known, "seed"))
        json_object_set_new(groups, name, json_pack("{s:I, s:o}", "seed", seed, "why", json_text(r->why)));
    json_object_set_new(json_object_get(groups, name), "count", json_integer(count));
    json_decref(key);
}

static bool group_sorts_before(const json_t *group, const json_t *other) {
    json_int_t more = json_integer_at(group, "count") - json_integer_at(other, "count");
    return more ? more > 0 : json_integer_at(group, "seed") < json_integer_at(other, "seed");
}

/* Sorts the groups by size, the largest first. Frees the argument. */
static json_t *sort_groups(json_t *groups) {
    json_t *sorted = json_object(), *group;
    while (json_object_size(groups)) {
        const char *name, *first = NULL;
        json_object_foreach(groups, name, group) {
            if (!first || group_sorts_before(group, json_object_get(groups, first))) first = name;
        }
        json_object_set(sorted, first, json_object_get(groups, first));
        json_object_del(groups, first);
    }
    json_decref(groups);
    return sorted;
}

static void add_failure(struct hunt *h, const struct pool_report *r) {
    h->failed++;
    add_to_group(h, h->causes, *r->cause ? r->cause : r->check, r);
    if (h->failures_count == FAILURES_MAX) { /* keep the lowest seeds, which may arrive late in a merge */
        if (r->index > h->failures[FAILURES_MAX - 1].index) return;
        h->failures_count--;
    }
    size_t at = h->failures_count++;
    h->failures = xrealloc(h->failures, h->failures_count * sizeof *h->failures);
    for (; at > 0 && h->failures[at - 1].index > r->index; at--) h->failures[at] = h->failures[at - 1];
    h->failures[at] = *r;
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct hunt *h = ctx;
    h->runs++;
    h->events += r->events;
    h->ops_ok += r->ops_ok;
    if (r->index == 0) h->first_hash = r->trace_hash;
    findings_collect(&h->findings, r, h->seeds.first + r->index);
    if (pool_failed(r)) {
        add_failure(h, r);
    } else if (r->verdict == VERDICT_UNKNOWN) {
        h->unknown++;
        add_to_group(h, h->reasons, r->undecided, r);
    }
}

static void on_tick(void *ctx) {
    const struct hunt *h = ctx;
    if (h->progress) h->progress(h->progress_ctx, h);
}

int hunt_run(struct hunt *h, struct error *e) {
    uint64_t start_ns = monotonic_ns();
    struct pool p = {.jobs = h->jobs,
                     .count = h->seeds.last - h->seeds.first + 1,
                     .deadline_wall_ns = h->for_ns ? start_ns + h->for_ns : 0,
                     .stop_at_failure = !h->keep_going,
                     .work = run_seed,
                     .on_report = on_report,
                     .on_tick = on_tick,
                     .shard = h->shard,
                     .restore = restore_seed,
                     .ctx = h};
    h->causes = json_object();
    h->reasons = json_object();
    h->coverage = coverage_new(&h->options);
    int failed = pool_run(&p, e);
    h->wall_seconds = (double)(monotonic_ns() - start_ns + (h->shard ? h->shard->spent_ns : 0)) / 1e9;
    h->reasons = sort_groups(h->reasons);
    h->moments = coverage_json(h->coverage);
    h->untested = coverage_untested(h->coverage);
    return failed;
}

void hunt_free(struct hunt *h) {
    free(h->failures);
    json_decref(h->causes);
    json_decref(h->reasons);
    json_decref(h->findings);
    json_decref(h->moments);
    json_decref(h->untested);
    coverage_free(h->coverage);
}

const char *hunt_why_unknown(const struct hunt *h) {
    uint64_t tolerated = h->tolerates_unknown ? h->runs / 2 : 0;
    const json_t *most_common = json_object_iter_value(json_object_iter(h->reasons));
    if (*shard_gaps(h->shard)) return shard_gaps(h->shard);
    if (h->shard && !shard_is_part(h->shard) && !h->for_ns && h->runs <= h->seeds.last - h->seeds.first)
        return "the records of the shards lack some seeds; start the shards again";
    if (h->unknown > tolerated) return json_string_at(most_common, "why");
    if (json_array_size(h->untested)) return json_string_value(json_array_get(h->untested, 0));
    return interrupt_count ? "interrupted" : h->runs == 0 ? "no run was completed" : "";
}

enum verdict hunt_verdict(const struct hunt *h) {
    if (h->failed) return h->failures[0].verdict == VERDICT_INVALID ? VERDICT_INVALID : VERDICT_UNKNOWN;
    return *hunt_why_unknown(h) ? VERDICT_UNKNOWN : VERDICT_VALID;
}
