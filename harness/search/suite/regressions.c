/* Runs a regression test with enough seeds, and compares how often its cause fails now with the rate in its file. */
#include "harness/search/suite/suite.h"

#include <sys/param.h>

#include "harness/run/result/verdict.h"

/* The seeds of --seed and --seeds are as good as the test's own, except for a weak test, which needs the one that is
 * known to fail. No option makes the test run fewer seeds than its file asks for. */
void regression_load(const struct suite *s, struct test *t, const struct regression *r) {
    const struct run_batch *b = &s->batch;
    t->regression = *r;
    t->regression.cause = xstrdup(r->cause);
    t->regression.check = xstrdup(r->check);
    t->other_causes = json_object();
    if (r->is_weak && t->source.pinned.has_seed) t->options.seed = t->source.pinned.options.seed;

    uint64_t asked = b->has_seeds ? b->seeds.last - b->seeds.first + 1 : b->for_ns ? SUITE_SEEDS_MAX : t->seeds;
    if (b->has_seeds && !r->is_weak) t->options.seed = b->seeds.first;
    t->seeds = MIN(MAX(asked, r->seeds), MIN(SUITE_SEEDS_MAX, SEED_MAX - t->options.seed + 1));
}

void regression_free(struct test *t) {
    free((void *)(uintptr_t)t->regression.cause);
    free((void *)(uintptr_t)t->regression.check);
    json_decref(t->other_causes);
}

static void add_other_cause(struct test *t, const char *cause, json_int_t seed) {
    json_t *key = json_text(cause);
    const json_t *before = json_object_get(t->other_causes, json_string_value(key));
    json_object_set_new(t->other_causes, json_string_value(key),
                        json_pack("{s:I, s:I}", "count", json_integer_at(before, "count") + 1, "seed",
                                  before ? MIN(seed, json_integer_at(before, "seed")) : seed));
    json_decref(key);
}

void regression_add_run(struct test *t, const struct pool_report *r) {
    struct pool_report v;
    for (size_t i = 0; t->regression.cause && r->verdict == VERDICT_INVALID && report_violation(r, i, &v); i++) {
        if (cause_matches(v.cause, t->regression.cause))
            t->failed_again++;
        else
            add_other_cause(t, v.cause, (json_int_t)(t->options.seed + (uint32_t)r->index));
    }
}

bool regression_lacks_seeds(const struct suite *s, const struct test *t) {
    return s->batch.for_ns && !shard_is_part(s->batch.shard) && t->done < t->regression.seeds &&
           !t->counts[OUTCOME_INVALID];
}

json_t *regression_json(const struct test *t) {
    const struct regression *r = &t->regression;
    if (!r->cause) return json_null();
    json_t *out =
        json_pack("{s:o, s:I, s:I, s:I, s:b, s:I, s:o}", "check", json_text(r->check), "failed", (json_int_t)r->failed,
                  "tried", (json_int_t)r->tried, "seeds", (json_int_t)r->seeds, "weak", r->is_weak, "failed_now",
                  (json_int_t)t->failed_again, "other_causes", causes_with_titles(t->other_causes));
    return json_add_cause(out, r->cause);
}

static void describe_other_causes(const struct test *t, struct buffer *out) {
    json_t *rest = json_copy(t->other_causes), *group;
    while (json_object_size(rest)) { /* the lowest seed first, whichever worker came first */
        const char *cause, *first = nullptr;
        json_object_foreach(rest, cause, group) {
            json_int_t later =
                first ? json_integer_at(group, "seed") - json_integer_at(json_object_get(rest, first), "seed") : -1;
            if (later < 0 || (later == 0 && strcmp(cause, first) < 0)) first = cause;
        }
        group = json_object_get(rest, first);
        buffer_printf(out, "another cause failed %lld of %lu, first seed %lld: %s\n", json_integer_at(group, "count"),
                      t->done, json_integer_at(group, "seed"), cause_label(first).text);
        json_object_del(rest, first);
    }
    json_decref(rest);
}

void regression_describe(const struct test *t, struct buffer *out) {
    const struct regression *r = &t->regression;
    if (!r->cause || t->error) return;
    if (t->options.target->has_own_folder) buffer_printf(out, "target: %s\n", t->options.target->spec);
    buffer_printf(out, "cause: %s\n", cause_label(r->cause).text);
    if (r->tried)
        buffer_printf(out, "This cause failed %u of %u seeds when the test was written, and %lu of %lu now.\n",
                      r->failed, r->tried, t->failed_again, t->done);
    else
        buffer_printf(out, "This cause failed %lu of %lu seed%s now. The test has no earlier rate.\n", t->failed_again,
                      t->done, plural(t->done));

    if (r->is_weak) buffer_printf(out, "This test is weak: it may pass although the bug is still there.\n");
    describe_other_causes(t, out);
}
