/* Counts in how many seeds of a test each check was exercised, and each part of a check that needs its own evidence,
 * such as a kind of fault. The workers count into suite.exercises, in which each test is a group. */
#include "harness/search/suite/suite.h"

#include "harness/run/judge/judge.h"

#define ANY_FAULT "faults: any fault"
#define CALM_LOAD "load: operations without a fault"
#define SKIPPED "skipped: " /* before the name of a check, in the seeds that skipped it */
#define COUNTS_SHOWN_MAX 6u /* in the line of a test, unless all are asked for */

static uint32_t group_of(const struct suite *s, const struct test *t) {
    return (uint32_t)(t->progress - s->progress);
}

/* A scenario may list a check several times, with other limits. These are "latency #1" and "latency #2". */
static char *label_of(const struct run_result *r, const struct check_result *c) {
    size_t count = 0, number = 0;
    for (const struct check_result *other = r->checks; other < r->checks + r->checks_count; other++) {
        count += strcmp(other->name, c->name) == 0;
        if (other == c) number = count;
    }
    return count > 1 ? xformat("%s #%zu", c->name, number) : xstrdup(c->name);
}

/* No seed needs to exercise all parts of a check. So the check itself counts if only some of its parts are missing. */
static bool was_exercised(const struct check_result *c) {
    uint32_t done = 0;
    for (uint32_t i = 0; i < c->exercises_count; i++) done += c->exercises[i].done;
    return c->verdict != VERDICT_UNKNOWN || (done > 0 && done < c->exercises_count);
}

/* An optional check that does not suit the target ends as a note. */
static bool was_skipped(const struct check_result *c) {
    return c->is_note && c->verdict == VERDICT_VALID && (uint32_t)builtin_of(c) < SERVICE_KINDS;
}

/* Returns whether the system served each kind of operation that it got without a fault: those that ended before the
 * first fault by then, and the last calls at any time. Sets *any if there was such an operation. */
static bool serves_without_faults(const struct history *h, bool *any) {
    struct {
        bool ended_early, served_early, called, served;
    } kinds[OP_CUSTOM + 256] = {};
    for (uint32_t op = 0; op < h->count; op++) {
        bool is_load = history_is_load(h, op), is_served = history_answered(h, op);
        bool is_early = is_load && h->faults_count && h->complete_ns[op] < h->faults[0].start_ns;
        kinds[h->f[op]].ended_early |= is_early;
        kinds[h->f[op]].served_early |= is_early && is_served;
        kinds[h->f[op]].called |= !is_load;
        kinds[h->f[op]].served |= is_served;
        *any |= is_early || !is_load;
    }

    for (size_t f = 0; f < sizeof kinds / sizeof *kinds; f++)
        if ((kinds[f].ended_early && !kinds[f].served_early) || (kinds[f].called && !kinds[f].served)) return false;
    return true;
}

/* After a fix, an operation may rightly fail during a fault. But if a write is now refused without one, the test no
 * longer sets up its failure. */
static void add_regression_run(const struct suite *s, const struct test *t, const struct run_result *r, json_t *log) {
    const char *check = t->regression.check;
    bool is_listed = false, has_calm_load = false;
    for (size_t i = 0; i < r->checks_count; i++) is_listed |= strcmp(r->checks[i].name, check) == 0;
    if (!is_listed)
        tally_count(s->exercises, group_of(s, t), check,
                    check_passes_silently(builtin_find(check), t->options.invariants), log);

    bool serves = serves_without_faults(worker_last_history(), &has_calm_load);
    if (has_calm_load) tally_count(s->exercises, group_of(s, t), CALM_LOAD, serves, log);
}

void exercises_add_run(const struct suite *s, const struct test *t, const struct run_result *r, json_t *log) {
    for (const struct check_result *c = r->checks; c < r->checks + r->checks_count; c++) {
        if (c->verdict == VERDICT_UNKNOWN && !c->not_exercised) continue; /* an undecided check shows nothing */
        char *label = label_of(r, c);
        tally_count(s->exercises, group_of(s, t), label, was_exercised(c), log);
        if (was_skipped(c)) {
            char *name = xformat(SKIPPED "%s", label);
            tally_count(s->exercises, group_of(s, t), name, true, log);
            free(name);
        }
        for (uint32_t i = 0; i < c->exercises_count; i++) {
            char *name = xformat("%s: %s", label, c->exercises[i].name);
            tally_count(s->exercises, group_of(s, t), name, c->exercises[i].done, log);
            free(name);
        }
        free(label);
    }
    if (t->regression.check) add_regression_run(s, t, r, log);
}

/* A regression test needs only the check that failed, with its parts, a fault that took effect, and service
 * without it. Shrinking has removed what the other checks need. */
static bool is_required(const struct test *t, const char *name) {
    const char *check = t->regression.check;
    if (!check || strcmp(name, ANY_FAULT) == 0 || strcmp(name, CALM_LOAD) == 0) return true;
    return strncmp(name, check, strlen(check)) == 0 && strchr(": ", name[strlen(check)]);
}

bool exercises_restore(const struct suite *s, const struct test *t, const struct pool_report *r, const json_t *log) {
    uint32_t group;
    const char *name;
    bool done;
    if (r->only_untested && !json_array_size(log)) return false;
    for (size_t i = 0; i < json_array_size(log); i++)
        if (!tally_read_entry(json_array_get(log, i), &group, &name, &done) || group != group_of(s, t)) return false;
    for (size_t i = 0; tally_read_entry(json_array_get(log, i), &group, &name, &done); i++)
        tally_count(s->exercises, group, name, done, nullptr);
    return true;
}

static int order_rarest_first(const void *a, const void *b) {
    const struct tally_row *x = a, *y = b;
    return x->happened != y->happened ? order_u64(&x->happened, &y->happened) : strcmp(x->name, y->name);
}

static struct tally_row *rarest_first(const struct suite *s, const struct test *t, size_t *count) {
    *count = 0;
    struct tally_row *rows = t->progress ? tally_rows(s->exercises, group_of(s, t), count) : nullptr;
    if (rows) qsort(rows, *count, sizeof *rows, order_rarest_first);
    return rows;
}

bool exercises_are_missing(const struct suite *s, const struct test *t) {
    bool has_all_seeds = test_is_complete(s, t) && t->due == t->seeds; /* of a shard, the merge decides */
    if (!has_all_seeds || t->expected || t->counts[OUTCOME_INVALID]) return false;
    size_t count;
    struct tally_row *rows = rarest_first(s, t, &count);
    bool missing = false;
    for (size_t i = 0; i < count; i++) missing |= !rows[i].happened && is_required(t, rows[i].name);
    free(rows);
    return missing;
}

json_t *exercises_json(const struct suite *s, const struct test *t) {
    size_t count;
    struct tally_row *rows = rarest_first(s, t, &count);
    json_t *all = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(
            all, json_pack("{s:o, s:I}", "name", json_text(rows[i].name), "seeds", (json_int_t)rows[i].happened));
    free(rows);
    return all;
}

static const char *skipped_check(const struct tally_row *row) { /* NULL if the row is about something else */
    return strncmp(row->name, SKIPPED, strlen(SKIPPED)) == 0 ? row->name + strlen(SKIPPED) : nullptr;
}

static void describe_skipped(const struct tally_row *rows, size_t count, struct buffer *out) {
    size_t skipped = 0;
    for (size_t i = 0; i < count; i++)
        if (skipped_check(&rows[i]))
            buffer_printf(out, "%s`%s`", skipped++ ? ", " : "skipped ", skipped_check(&rows[i]));
    if (skipped) buffer_printf(out, "; `harrow run` says why\n");
}

/* A failure may cut its run short, so a test with failures has no gaps and no counts. */
static bool has_failures(const struct test *t) {
    return t->expected || t->counts[OUTCOME_INVALID];
}

static bool shows_gaps(const struct suite *s, const struct test *t) {
    return exercises_are_missing(s, t) || (t->regression.cause && t->done == t->seeds);
}

void exercises_describe_gaps(const struct suite *s, const struct test *t, struct buffer *out) {
    if (has_failures(t)) return;
    size_t count;
    struct tally_row *rows = rarest_first(s, t, &count);
    describe_skipped(rows, count, out);

    bool are_missing = exercises_are_missing(s, t), is_due = shows_gaps(s, t);
    size_t gaps = 0;
    for (; is_due && gaps < count && !rows[gaps].happened; gaps++)
        buffer_printf(out, "%s`%s`", gaps ? ", " : "no seed exercised ", rows[gaps].name);
    if (gaps)
        buffer_printf(out, are_missing ? "; try more seeds, or change the scenario\n"
                                       : "; that is allowed in a regression test\n");
    free(rows);
}

void exercises_describe_counts(const struct suite *s, const struct test *t, struct buffer *out) {
    if (has_failures(t)) return;
    size_t count, partial = 0;
    struct tally_row *rows = rarest_first(s, t, &count);
    bool has_gaps = shows_gaps(s, t);
    for (size_t at = 0; at < count; at++) {
        if (skipped_check(&rows[at]) || (has_gaps && !rows[at].happened)) continue;
        if ((rows[at].happened >= t->done || !is_required(t, rows[at].name)) && !s->verbose) continue;
        if (++partial == 1)
            buffer_printf(out, "exercised `%s` in %lu of %lu seed%s", rows[at].name, rows[at].happened, t->done,
                          plural(t->done));
        else if (partial <= COUNTS_SHOWN_MAX || s->verbose)
            buffer_printf(out, ", `%s` in %lu", rows[at].name, rows[at].happened);
    }
    if (partial > COUNTS_SHOWN_MAX && !s->verbose)
        buffer_printf(out, ", and %zu more (see --verbose)", partial - COUNTS_SHOWN_MAX);
    if (partial) buffer_printf(out, "%s\n", t->due < t->seeds ? "; the merge adds the other shards" : "");
    free(rows);
}
