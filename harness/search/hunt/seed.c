/* Runs one seed of a hunt in a worker, and stores the lowest seed of each cause. Most seeds pass, so a simulated run is
 * neither stored nor traced from its start. There are two ways to get the stored run:
 *
 *   - Run the seed again. That is cheap for a bundled protocol. It gives a trace, shows whether the failure repeats,
 *     and has no breakpoints, which a program could notice.
 *   - Keep the files of the first run. A hunt of processes does that with --keep-going, since it may have many
 *     costly failures, and after a slow start. With breakpoints, it first waits for one repetition that they have
 *     not changed. */
#include "harness/search/hunt/hunt.h"

#include <unistd.h>

#include "base/file.h"
#include "harness/coverage/coverage.h"
#include "harness/search/internal.h"
#include "harness/search/tally.h"

enum repeated_group { CAUSES, REASONS, STARTS, BREAKPOINTS }; /* of hunt.repeated */
#define HARMLESS "harmless"                                   /* the only name in the last group */

static bool is_set(const volatile sig_atomic_t *interrupted) {
    return interrupted && *interrupted;
}

static bool is_new_failure(const struct pool_report *r) {
    return r->verdict == VERDICT_INVALID && !r->tolerated;
}

static void add_known(const struct run_result *r, struct pool_report *out) {
    out->known = r->known.entries;
    out->tolerated = r->known.is_all;
    out->known_has_consequences = r->known.has_consequences;
}

/* The run's folder has no name before the run, so the trace is written beside it. */
static void move_trace(const char *from, const char *store, struct pool_report *r) {
    char *to = xformat("%s/%s/" TRACE_FILE, store, r->run);
    if (!*r->run || folder_make_parents(to) || rename(from, to)) r->trace_lines = 0;
    unlink(from);
    free(to);
}

bool hunt_store_run(const struct hunt *h, const char *cause, const volatile sig_atomic_t *interrupted,
                    struct pool_report *out) {
    struct error e = {};
    struct run_result result;
    struct traced traced = {};
    struct run_options o = h->options;
    o.seed = h->batch.seeds.first + out->index;
    o.cause = cause;
    o.report = h->with_reports;
    o.progress = pool_heartbeat;
    o.observers.interrupts = interrupted;
    o.observers.shows_slow_start = false;
    o.rundb = rundb_open(h->batch.store, false, &e);
    if (!o.rundb) fprintf(stderr, "harrow hunt: cannot store the failing run: %s\n", e.text);

    struct runner *runner = runner_new();
    char *trace = !h->keep_going && o.rundb ? xformat("%s/trace-of-seed-%lu.txt", h->batch.store, o.seed) : nullptr;
    int status = trace ? run_traced(runner, &o, trace, &traced, &result, &e) : runner_run(runner, &o, &result, &e);
    bool complete = !status && !is_set(interrupted);
    if (status && !is_set(interrupted)) fprintf(stderr, "harrow hunt: cannot repeat seed %lu: %s\n", o.seed, e.text);
    if (complete) {
        worker_describe(&result, out);
        add_known(&result, out);
        out->trace_lines = traced.lines;
    } else if (*result.run_id) {
        (void)rundb_remove(o.rundb, result.run_id, &e); /* it is not the run that failed */
    }
    if (trace) move_trace(trace, h->batch.store, out);

    free(trace);
    run_result_free(&result);
    runner_free(runner);
    rundb_close(o.rundb);
    return complete;
}

void hunt_take_second_run(const struct hunt *h, const struct pool_report *second, struct pool_report *first) {
    bool hashed = !h->options.target->runs_in_process; /* bundled targets are hunted without a hash */
    first->differs = hashed ? second->trace_hash != first->trace_hash
                            : second->events != first->events || second->verdict != first->verdict;
    first->repeated = true;
    first->trace_lines = second->trace_lines;
    memcpy(first->run, second->run, sizeof first->run);
}

void hunt_note_repeated(const struct hunt *h, const struct pool_report *r) {
    struct pool_report v;
    for (size_t i = 0; r->repeated && is_new_failure(r) && report_violation(r, i, &v); i++)
        tally_count(h->repeated, CAUSES, v.cause, true, nullptr);
}

/* Finds the first violation of the run whose cause has no stored run yet. */
static bool find_new_violation(const struct hunt *h, const struct pool_report *r, struct pool_report *out) {
    for (size_t i = 0; report_violation(r, i, out); i++)
        if (!tally_has(h->repeated, CAUSES, out->cause)) return true;
    return false;
}

/* Whether no stored run has this cause or reason yet. A failing run counts as new if any of its causes is. */
static bool is_new(const struct hunt *h, enum repeated_group group, const struct pool_report *r) {
    struct pool_report v;
    return group == REASONS ? !tally_has(h->repeated, group, r->undecided) : find_new_violation(h, r, &v);
}

/* Waits for the lower seeds, since one of them may have the same cause. Returns whether this seed is the first. */
static bool is_first_with(const struct hunt *h, enum repeated_group group, const struct pool_report *r,
                          const volatile sig_atomic_t *interrupted) {
    for (enum pool_turn turn = TURN_LATER; !*interrupted; turn = pool_await_turn()) {
        if (!is_new(h, group, r) || tally_is_full(h->repeated)) return false;
        if (turn != TURN_LATER) return turn == TURN_NOW;
    }
    return false;
}

/* The failure may be a bug of a system that is not deterministic, so the valid run does not disprove it. */
static void leave_undecided(const struct pool_report *watched, struct pool_report *out) {
    static const char reason[] = "coverage: a run was invalid with breakpoints, and valid without them";
    out->verdict = VERDICT_UNKNOWN;
    snprintf(out->check, sizeof out->check, "coverage");
    snprintf(out->undecided, sizeof out->undecided, "%s", reason);
    snprintf(out->why, sizeof out->why, "%s; use --no-coverage. It failed with %.*s", reason,
             (int)sizeof watched->cause, watched->cause);
}

/* If the breakpoints have made a difference, the run without them decides. Returns whether they have. */
static bool prefer_unwatched(const struct hunt *h, struct pool_report second, struct pool_report *first) {
    if (second.trace_hash == first->trace_hash && second.verdict == first->verdict) return false;
    code_coverage_note_difference(h->code, verdict_name(first->verdict));
    if (first->verdict == VERDICT_INVALID && second.verdict == VERDICT_VALID) leave_undecided(first, &second);
    *first = second;
    return true;
}

static void remove_run(const struct hunt *h, struct pool_report *r) {
    struct error ignored; /* the run then only takes space */
    struct rundb *s = *r->run ? rundb_open(h->batch.store, false, &ignored) : nullptr;
    if (s) (void)rundb_remove(s, r->run, &ignored);
    rundb_close(s);
    *r->run = 0;
}

static void store_if_first(const struct hunt *h, bool watched, const volatile sig_atomic_t *interrupted,
                           struct pool_report *r) {
    struct pool_report second = {.index = r->index}, violation;
    if (!is_new(h, CAUSES, r)) return;
    pool_announce(r, !watched);
    if (!is_first_with(h, CAUSES, r, interrupted) || !find_new_violation(h, r, &violation)) return;
    if (!hunt_store_run(h, strcmp(violation.cause, r->cause) ? violation.cause : nullptr, interrupted, &second)) return;

    if (watched && !prefer_unwatched(h, second, r)) tally_count(h->repeated, BREAKPOINTS, HARMLESS, true, nullptr);
    hunt_take_second_run(h, &second, r);
    if (!is_new_failure(r)) remove_run(h, r);
    hunt_note_repeated(h, r);
}

/* Runs the seed again as the hunt would without coverage. Returns false if that run was not completed. */
static bool run_plainly(const struct hunt *h, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    if (!worker_run(h->batch.store, &h->options, h->batch.seeds.first + out->index, interrupted, out, nullptr))
        return false;
    add_known(worker_last_result(), out);
    return !*interrupted;
}

/* Breakpoints can also leave a run undecided. */
static void confirm_if_first(const struct hunt *h, const volatile sig_atomic_t *interrupted, struct pool_report *r) {
    struct pool_report second = {.index = r->index};
    if (is_first_with(h, REASONS, r, interrupted) && run_plainly(h, interrupted, &second) &&
        !prefer_unwatched(h, second, r))
        tally_count(h->repeated, REASONS, r->undecided, true, nullptr);
}

/* Without a time limit, the hunt does this at its end, and only if no seed has failed. */
static void repeat_first_seed(const struct hunt *h, const volatile sig_atomic_t *interrupted, struct pool_report *r) {
    struct pool_report second = {.index = r->index};
    if (r->index || r->is_over_budget || !h->batch.for_ns || h->options.target->runs_in_process) return;
    pool_announce(r, true);
    r->differs = run_plainly(h, interrupted, &second) && second.trace_hash != r->trace_hash;
}

static bool is_watched(const struct hunt *h) {
    return h->code && code_coverage_has_breakpoints(h->code);
}

struct first_run {
    const struct hunt *hunt;
    uint64_t index;
    const volatile sig_atomic_t *interrupted;
    struct rundb *rundb; /* open if the run was chosen */
};

static struct rundb *choose_first_run(void *ctx, const struct run_result *result) {
    struct first_run *f = ctx;
    const struct hunt *h = f->hunt;
    struct pool_report r = {.index = f->index};
    worker_describe(result, &r);
    add_known(result, &r);
    if (!is_new_failure(&r) || *f->interrupted || !is_new(h, CAUSES, &r)) return nullptr;
    if (is_watched(h) && !tally_has(h->repeated, BREAKPOINTS, HARMLESS)) return nullptr;

    struct error e;
    pool_announce(&r, true);
    if (!is_first_with(h, CAUSES, &r, f->interrupted)) return nullptr;
    if (tally_has(h->repeated, CAUSES, r.cause)) return nullptr; /* a second run must follow the new cause */
    if (!(f->rundb = rundb_open(h->batch.store, false, &e)))
        fprintf(stderr, "harrow hunt: cannot store the failing run: %s\n", e.text);
    return f->rundb;
}

/* Like worker_run, but also stores the run if the hunt keeps first runs, and this one has a new cause. */
static const struct history *run_first(const struct hunt *h, struct run_options o,
                                       const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    if (!h->scratch) return worker_run(h->batch.store, &o, o.seed, interrupted, out, nullptr);
    char *scratch = xformat("%s/%lu", h->scratch, o.seed);
    struct first_run first = {h, out->index, interrupted};
    o.keeper = &(struct run_keeper){scratch, choose_first_run, &first, h->with_reports};
    const struct history *history = worker_run(h->batch.store, &o, o.seed, interrupted, out, nullptr);
    out->repeated = history && first.rundb;
    rundb_close(first.rundb);
    free(scratch);
    return history;
}

static void repeat_if_needed(const struct hunt *h, const volatile sig_atomic_t *interrupted, struct pool_report *r) {
    bool watched = is_watched(h);
    if (watched && r->verdict == VERDICT_UNKNOWN && !r->only_untested) {
        pool_announce(r, false);
        confirm_if_first(h, interrupted, r);
    } else if (!is_new_failure(r)) {
        repeat_first_seed(h, interrupted, r);
    }
    if (is_new_failure(r)) store_if_first(h, watched, interrupted, r);
}

/* A simulated run that is not stored leaves no logs, so a failed start is repeated. With --keep-going, all seeds may
 * fail like that, and one set of logs for each cause is enough. */
static void store_failed_start(const struct hunt *h, const volatile sig_atomic_t *interrupted,
                               struct pool_report *out) {
    struct run_options o = h->options;
    struct pool_report second = {.index = out->index};
    if (h->batch.real_time || !h->stores_causes || *interrupted) return;
    const char *cause = *out->cause ? out->cause : out->check;
    if (h->keep_going && out->index && tally_has(h->repeated, STARTS, cause)) return;
    tally_count(h->repeated, STARTS, cause, true, nullptr);
    o.report = true;
    worker_run(h->batch.store, &o, h->batch.seeds.first + out->index, interrupted, &second, nullptr);
    if (second.failed_start && !*interrupted) *out = second;
}

static void count_last_run(const struct hunt *h, const struct history *history, const struct pool_report *r) {
    struct shard *shard = h->batch.shard;
    uint64_t seed = h->batch.seeds.first + r->index;
    json_t *detail = shard ? shard->detail = json_pack("{s:[], s:[]}", "coverage", "properties") : nullptr;
    coverage_add(h->coverage, history, r, seed, json_object_get(detail, "coverage"));
    coverage_add_application(h->coverage, worker_last_result(), json_object_get(detail, "coverage"));
    properties_count_last_run(&h->properties, seed, json_object_get(detail, "properties"));
}

void hunt_run_seed(void *hunt, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct hunt *h = hunt;
    struct run_options o = h->options;
    o.seed = h->batch.seeds.first + index;
    if (h->code) {
        o.observers.coverage = o.observers.log_ctx = h->code;
        o.observers.on_log_line = code_coverage_add_log_line;
        code_coverage_begin_run(h->code, o.seed);
    }
    const struct history *history = run_first(h, o, interrupted, out);
    if (history) add_known(worker_last_result(), out);
    hunt_note_repeated(h, out);
    if (out->refused && out->known) { /* the run has tested nothing, so it is unknown */
        out->refused = false;
        snprintf(out->undecided, sizeof out->undecided, "start: a known crash kept the cluster from starting");
    }

    if (out->failed_start && !out->known && !out->interrupted && o.target->file) {
        store_failed_start(h, interrupted, out);
        out->refused = true; /* the other seeds would fare no better */
        history = nullptr;
    }

    /* An interrupted run is not the run of its seed, so it is compared with no other. If --for has cut it, it counts
     * only in real time, where no seed can be repeated. */
    bool is_cut = *interrupted && out->verdict != VERDICT_VALID;
    if (is_cut && pool_is_overdue() && !h->batch.real_time) out->interrupted = true;
    if (history && h->with_moments && !out->interrupted) count_last_run(h, history, out);
    if (history && h->stores_causes && !h->batch.real_time && !*interrupted) {
        repeat_if_needed(h, interrupted, out);
        o = h->options; /* without coverage */
        o.seed = h->batch.seeds.first + index;
        if (!pool_failed(out)) worker_store_for_notes(h->batch.claimed_notes, h->batch.store, o, interrupted, out);
    }
    if (h->code) code_coverage_end_run(h->code, !out->interrupted);
}
