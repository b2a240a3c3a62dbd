/* The checks of what third-party nodes say about themselves: their logs, assertions, terms and digests. The first three
 * are listed only if they have something to report. See docs/inside.md. */
#include "harness/run/judge/judge.h"

#include <stdio.h>

#define DIGEST_POLL_NS (100 * NS_PER_MS)

static struct check_result describe(const struct runner *r, const char *name, enum verdict verdict,
                                    const struct node_failure *f) {
    const char *text = history_text(r->history, f->text);
    int summary = f->summary_size ? (int)f->summary_size : (int)strlen(text);
    return check_result_new(name, verdict, "%.*s (n%u at %.1f s)%s", summary, text, f->node + 1u, seconds(f->time_ns),
                            text + summary);
}

static const struct node_failure *first_of_kind(const struct world *w, enum failure_kind kind) {
    for (size_t i = 0; i < w->failures_count; i++)
        if (w->failures[i].kind == kind) return &w->failures[i];
    return NULL;
}

/* A failure in the log is excused whenever an exit at that time would be. */
static const char *explain_line(const struct runner *r, const struct node_failure *f) {
    struct node_exit x = {.time_ns = f->time_ns, .node = f->node, .starting = f->starting};
    const char *fault = injector_explain_exit(&r->injector, &x);
    if (fault || f->kind != FAILURE_PANIC) return fault;
    if (members_were_removing(r, f->node, f->time_ns)) return "its removal";
    return f->stopping ? "SIGTERM" : r->target->may_exit ? "may_exit" : NULL;
}

struct check_result logs_check(const struct runner *r) {
    const struct node_failure *excused = NULL, *wrong = first_of_kind(r->world, FAILURE_WRONG_PATTERN);
    if (!r->options->invariants) return NOTHING_TO_REPORT;
    for (size_t i = 0; i < r->world->failures_count; i++) {
        const struct node_failure *f = &r->world->failures[i];
        if (f->kind != FAILURE_LINE && f->kind != FAILURE_PANIC) continue;
        if (!explain_line(r, f)) return describe(r, "logs", VERDICT_INVALID, f);
        if (!excused) excused = f;
    }
    if (wrong) return describe(r, "logs", VERDICT_UNKNOWN, wrong);
    if (!excused) return NOTHING_TO_REPORT;
    struct check_result out = describe(r, "logs", VERDICT_VALID, excused);
    detail_append(&out, ", which %s explains", explain_line(r, excused));
    return out;
}

struct check_result assertions_check(const struct runner *r) {
    const struct node_failure *broken = first_of_kind(r->world, FAILURE_ASSERTION);
    const struct node_failure *wrong = first_of_kind(r->world, FAILURE_WRONG_ASSERTION);
    if (!r->options->invariants) return NOTHING_TO_REPORT;
    if (broken) return describe(r, "assertions", VERDICT_INVALID, broken);
    if (wrong) return describe(r, "assertions", VERDICT_UNKNOWN, wrong);
    if (!r->world->has_assertions) return NOTHING_TO_REPORT;
    return check_result_new("assertions", VERDICT_VALID, "the nodes evaluated assertions, and none was broken");
}

void terms_observe(struct runner *r, uint8_t node, uint64_t term) {
    struct terms *t = &r->seen.terms;
    bool is_new;
    if (!term || t->conflict[0]) return;
    uint64_t *leader = map64_put(&t->leaders, term ^ (uint64_t)r->world->restores << 48, &is_new);
    t->count += is_new;
    if (is_new) *leader = node;
    if (*leader == node) return;
    snprintf(t->conflict, sizeof t->conflict, "n%lu and n%u both led term %lu (n%u at %.1f s)", *leader + 1, node + 1u,
             term, node + 1u, seconds(now_ns(r)));
}

struct check_result terms_check(const struct runner *r) {
    const struct terms *t = &r->seen.terms;
    if (!r->options->invariants || !r->target->promises.exact_terms) return NOTHING_TO_REPORT;
    if (t->conflict[0]) return check_result_new("terms", VERDICT_INVALID, "%s", t->conflict);
    if (t->count == 0)
        return check_result_new("terms", VERDICT_UNKNOWN, "`status` never reported a leader with a term above 0");
    return check_result_new("terms", VERDICT_VALID, "%lu term%s with one leader", t->count, plural(t->count));
}

static const char *kind_of(const struct runner *r, uint8_t node) {
    return r->world->ops->node_status(r->world, node).kind;
}

/* Returns whether the nodes of each kind have the same digest.
 * If not, says why in `problem` (they differ) or in `undecided`. */
static bool digests_agree(const struct runner *r, struct recovery *v) {
    struct node_digest all[RUN_NODES_MAX];
    uint32_t compared = 0;
    v->undecided[0] = 0;
    for (uint8_t i = 0; i < r->scenario->world.nodes; i++) {
        if (absent_nodes(r) >> i & 1) continue;
        const struct node_digest *d = &all[i];
        r->world->ops->digest(r->world, i, &all[i]);
        if (d->state == DIGEST_MISSING)
            snprintf(v->undecided, sizeof v->undecided, "n%u gave no digest of its state: %.300s", i + 1u, d->why.text);
        if (d->state != DIGEST_KNOWN) continue;
        for (uint8_t j = 0; j < i; j++) {
            if (!(compared >> j & 1) || kind_of(r, j) != kind_of(r, i)) continue;
            if (strcmp(all[j].version, d->version) != 0) {
                snprintf(v->undecided, sizeof v->undecided,
                         "the digests cannot be compared: n%u is at version %s, and n%u at %s", j + 1u, all[j].version,
                         i + 1u, d->version);
            } else if (all[j].hash != d->hash) {
                v->undecided[0] = 0;
                recovery_set_problem(v, "the states of n%u and n%u differ", j + 1u, i + 1u);
                return recovery_add_detail(v, "%s%s; their digests are %s and %s", *d->version ? " at version " : "",
                                           d->version, all[j].text, d->text);
            }
        }
        compared |= 1u << i;
    }
    v->digests = v->undecided[0] ? 0 : (uint32_t)__builtin_popcount(compared);
    return !v->undecided[0];
}

void digests_compare(struct runner *r) {
    struct recovery *v = &r->recovery;
    if (!r->target->has_digest || !r->options->invariants || !v->recovered || v->undecided[0]) return;
    uint64_t from_ns = now_ns(r);
    while (!digests_agree(r, v) && !runner_stopped(r)) {
        if (!recovery_timed_out(r, from_ns)) {
            loop_run(r, NULL, now_ns(r) + DIGEST_POLL_NS, false);
            continue;
        }
        if (v->undecided[0]) return;
        v->recovered = false;
        v->diverged = true;
        v->from_ns = from_ns;
        v->until_ns = now_ns(r);
        return;
    }
    if (runner_stopped(r)) snprintf(v->undecided, sizeof v->undecided, "the run ended before the digests were equal");
}
