/* Runs the seeds of a hunt, and groups the failed and the unknown runs. For a node program, a short run of
 * each of Maelstrom's workloads first shows which one to hunt with. */
#include "harness/search/hunt/hunt.h"

#include <errno.h>
#include <sys/param.h>

#include "base/file.h"
#include "harness/coverage/coverage.h"
#include "harness/run/result/services.h"
#include "harness/run/result/verdict.h"
#include "harness/search/internal.h"
#include "harness/search/tally.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "reports/progress.h"
#include "reports/reports.h"
#include "targets/runtime/target_file.h"

#define FAILURES_MAX 1000u          /* further failures are only counted */
#define LONG_SEED_NS (2 * NS_PER_S) /* the progress then shows how far it is */
#define SAMPLE_MAX 500u             /* seeds whose draws are compared; each takes a few milliseconds */
#define OVER_BUDGET_PARTS 4u        /* a hunt is unknown if more than one in so many runs is cut */
#define REPEATED_BYTES 36864u       /* room for over 200 causes, each of which takes a stored run */
/* In a generated scenario, a bundled protocol shows progress several times a second. So it is in an endless loop. */
#define QUICK_RUN_HANG_NS (15 * NS_PER_S)

static bool restore_seed(void *ctx, const struct pool_report *r, const json_t *detail) {
    const struct hunt *h = ctx;
    uint64_t seed = h->batch.seeds.first + r->index;
    coverage_add_log(h->coverage, seed, json_object_get(detail, "coverage"));
    properties_restore(&h->properties, seed, json_object_get(detail, "properties"));
    hunt_note_repeated(h, r);
    return true;
}

static struct known_causes known_causes_of(const struct hunt *h) {
    return third_party_known_causes(h->options.target->file);
}

static uint64_t hash_of_cause(const char *cause) {
    json_t *key = json_text(cause);
    uint64_t hash = hash_bytes(bytes_str(json_string_value(key)), 0) | 1;
    json_decref(key);
    return hash;
}

/* Whether a line with this label and subject is due. None is for the runs in a shard's record, or of a merge. */
static bool announces(struct hunt *h, const char *label, const char *subject) {
    json_t *key = json_sprintf("%s %lx", label, hash_of_cause(subject));
    bool is_new = !json_object_get(h->announced, json_string_value(key));
    json_object_set_new(h->announced, json_string_value(key), json_true());
    json_decref(key);
    return is_new && h->stores_causes && !h->is_quiet && !(h->batch.shard && !h->batch.shard->start_ns);
}

static bool stores_new_cause(struct hunt *h, const struct pool_report *r) {
    bool is_new = false;
    struct pool_report v;
    for (size_t i = 0; report_violation(r, i, &v); i++) is_new |= announces(h, "stored", report_cause(&v));
    return is_new;
}

/* Prints each cause once, so that a hunt that is killed has still named it. */
static void announce(void *ctx, const struct pool_report *r) {
    struct hunt *h = ctx;
    FILE *out = h->batch.out;
    struct known_causes known = known_causes_of(h);
    uint64_t seed = h->batch.seeds.first + r->index;
    for (size_t i = 0; i < known.count; i++)
        if (r->known >> i & 1 && announces(h, "known", known.items[i].name))
            fprintf(out, "known    seed %lu: %s\n", seed, known.items[i].name);
    struct pool_report v;
    for (size_t i = 0; pool_failed(r) && report_violation(r, i, &v); i++)
        if (announces(h, "found", report_cause(&v)))
            fprintf(out, "found    seed %lu: %s%s\n", seed, cause_label(report_cause(&v)).text,
                    v.refused && v.failed_start ? " (the cluster did not start)" : "");
    if (pool_failed(r) && *r->run && h->keep_going && stores_new_cause(h, r))
        fprintf(out, "stored   seed %lu: %s\n", seed, r->run);
    if (out) fflush(out);
}

/*| @term known-causes [commands/hunting]
 *| How harrow reports the failures that a target file lists as [known](hunts.md#known-causes), and what they can hide.
 *|
 *| In `harrow run` and `harrow test`, a run with a known cause is still invalid, and its reason ends with
 *| `(known: NAME)`.
 *|
 *| In the hunt's JSON, `known` lists the causes that matched each known bug, and `seeds_known` counts the seeds with
 *| only known failures. With `harrow merge --junit`, each known bug that occurred appears as a skipped test case
 *| named `known: NAME`.
 *|
 *| A known bug can still hide others:
 *|
 *| - A known failure of a node, such as a crash, may stall the cluster. If a recovery, availability or performance
 *|   check fails after that, harrow cannot tell whether a new bug is to blame, and reports the check as unknown. The
 *|   hunt still fails if an answer is wrong, replicas diverge, or a different node stays down.
 *| - All checks except `exits`, `logs` and `assertions` report only their worst violation. A known stale read can
 *|   therefore hide a second violation of linearizability in the same run.
 *| - If a known bug crashes a node while the cluster first starts (`start/crash`), the run tests nothing
 *|   else, so it counts as unknown. */

/* The report describes a known violation only if the run has no other. */
static void add_known(struct hunt *h, const struct pool_report *r, uint64_t seed) {
    struct known_causes known = known_causes_of(h);
    h->tolerated += r->tolerated;
    for (size_t i = 0; i < known.count; i++) {
        if (!(r->known >> i & 1)) continue;
        json_t *group = seed_groups_add(h->known, known.items[i].name, r, seed);
        json_int_t stuck = json_integer_at(group, "without_progress") + r->known_has_consequences;
        json_object_set_new(group, "without_progress", json_integer(stuck));
        struct known_cause entry = {.text = known.items[i].text};
        bool is_only_entry = r->known == UINT64_C(1) << i && !pool_failed(r);
        if (is_only_entry || known_causes_matching(&(struct known_causes){&entry, 1}, r->cause, "", 0))
            seed_groups_add(json_object_get(group, "causes"), r->cause, r, seed);
    }
}

static void add_to_sample(struct hunt *h, const struct pool_report *r) {
    struct sampled_seed s = {h->batch.seeds.first + r->index, r->known};
    if (h->sample_count == SAMPLE_MAX && s.seed > h->sample[SAMPLE_MAX - 1].seed) return;
    struct pool_report v;
    for (size_t i = 0; pool_failed(r) && i < SAMPLED_CAUSES_MAX && report_violation(r, i, &v); i++)
        s.cause_hashes[i] = hash_of_cause(report_cause(&v));

    size_t at = h->sample_count < SAMPLE_MAX ? h->sample_count++ : SAMPLE_MAX - 1;
    for (; at > 0 && h->sample[at - 1].seed > s.seed; at--) h->sample[at] = h->sample[at - 1];
    h->sample[at] = s;
}

static void add_failure(struct hunt *h, const struct pool_report *r) {
    h->failed++;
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
    uint64_t seed = h->batch.seeds.first + r->index;
    h->events += r->events;
    h->ops += r->ops;
    h->ops_ok += r->ops_ok;
    h->faults += r->faults;
    h->over_budget += r->is_over_budget;
    if (r->index == 0 && !r->is_over_budget) h->first_hash = r->trace_hash; /* or it costs too much to repeat */
    if (r->index == 0) h->first_differs = r->differs;
    h->last_seed = MAX(h->last_seed, seed);
    findings_collect(&h->findings, r, seed);
    note_counts_add_run(&h->batch.notes, r, seed);
    announce(h, r);
    add_known(h, r, seed);
    add_to_sample(h, r);
    properties_add_report(&h->properties, r, seed);
    if (pool_failed(r)) {
        add_failure(h, r);
    } else if (r->verdict == VERDICT_UNKNOWN) {
        h->unknown++;
        h->not_exercised += r->only_untested;
        seed_groups_add(h->reasons, r->undecided, r, seed);
    }
}

static void on_overdue(void *ctx, uint64_t index) {
    const struct hunt *h = ctx;
    json_int_t seed = (json_int_t)(h->batch.seeds.first + index);
    size_t at = 0;
    while (at < json_array_size(h->cut_seeds) && json_integer_value(json_array_get(h->cut_seeds, at)) < seed) at++;
    json_array_insert_new(h->cut_seeds, at, json_integer(seed));
}

static void show_progress(void *ctx) {
    const struct hunt *h = ctx;
    const struct run_batch *b = &h->batch;
    uint64_t count = b->seeds.last - b->seeds.first + 1;
    if (shard_is_part(b->shard)) count = count / b->shard->count + 1;
    char left[96] = "";
    if (b->for_ns || b->totals.done) snprintf(left, sizeof left, ", %.0f s left", batch_seconds_left(b, count));
    struct pool_oldest oldest = pool_oldest();
    if (oldest.age_ns >= LONG_SEED_NS) {
        string_append(left, sizeof left, "; seed %lu ", b->seeds.first + oldest.index);
        if (oldest.percent < 0)
            string_append(left, sizeof left, "starts its nodes");
        else
            string_append(left, sizeof left, oldest.percent < 100 ? "is at %d %%" : "recovers", oldest.percent);
    }
    progress_show("%lu seed%s, %.0f per minute, %lu failed%s", b->totals.done, plural(b->totals.done),
                  (double)b->totals.done / batch_seconds(b) * 60, h->failed, left);
}

static json_t *known_groups(const struct hunt *h) {
    struct known_causes known = known_causes_of(h);
    json_t *groups = json_object();
    for (size_t i = 0; i < known.count; i++) {
        json_t *name = json_text(known.items[i].name);
        json_object_set_new(groups, json_string_value(name),
                            json_pack("{s:o, s:i, s:i, s:{}}", "text", json_text(known.items[i].text), "count", 0,
                                      "without_progress", 0, "causes"));
        json_decref(name);
    }
    return groups;
}

static bool sample_has_cause(const struct sampled_seed *s, uint64_t hash) {
    for (size_t i = 0; i < SAMPLED_CAUSES_MAX; i++)
        if (s->cause_hashes[i] == hash) return true;
    return false;
}

/* Adds "common" to each cause, and to each known one. */
static void add_commonalities(const struct hunt *h) {
    struct commonalities *c = commonalities_new(h);
    bool has_cause[SAMPLE_MAX];
    const char *name;
    json_t *group;
    size_t entry = 0;
    json_object_foreach(h->properties.causes, name, group) {
        uint64_t hash = hash_of_cause(name);
        for (size_t i = 0; i < h->sample_count; i++) has_cause[i] = sample_has_cause(&h->sample[i], hash);
        json_object_set_new(group, "common", commonalities_of(c, has_cause));
    }
    json_object_foreach(h->known, name, group) {
        for (size_t i = 0; i < h->sample_count; i++) has_cause[i] = h->sample[i].known >> entry & 1;
        json_object_set_new(group, "common", commonalities_of(c, has_cause));
        json_object_del(group, "why"); /* the run may have had another cause, too */
        entry++;
    }
    commonalities_free(c);
}

/* Without this folder, the hunt runs a failing seed again to store it. */
static char *make_scratch(const struct hunt *h) {
    const struct target *t = h->options.target;
    if (!(h->keep_going || t->starts_slowly) || !h->stores_causes || h->batch.real_time || t->runs_in_process)
        return nullptr;
    char *pattern = xformat("%s/harrow-hunt-XXXXXX", temporary_folder());
    char *path = mkdtemp(pattern) ? realpath(pattern, nullptr) : nullptr;
    free(pattern);
    return path;
}

static void add_notes(struct hunt *h) {
    json_t **notes = &h->batch.notes;
    coverage_note_if_full(h->coverage, notes);
    properties_note_if_full(&h->properties, notes);
    if (tally_is_full(h->repeated)) note_counts_add(notes, NOTE_TOO_MANY_CAUSES, nullptr);
    if (!h->failed && h->batch.totals.done > h->unknown && !h->faults) note_counts_add(notes, NOTE_NO_FAULTS, nullptr);

    size_t cut = json_array_size(h->cut_seeds);
    struct buffer text = {};
    for (size_t i = 0; i < cut; i++)
        buffer_printf(&text, "%s%lld", i ? ", " : "", json_integer_value(json_array_get(h->cut_seeds, i)));
    if (cut)
        note_counts_add(notes, NOTE_CUT_SEEDS,
                        text_printf("the time of --for ran out during %s %s, which %s not count",
                                    cut > 1 ? "the seeds" : "seed", buffer_text(&text), cut > 1 ? "do" : "does"));
    buffer_free(&text);
}

/*| @term hunt-limits [commands/hunting]
 *| How a [hunt](hunts.md#hunts) keeps to its time, and which runs it stores.
 *|
 *| A hunt has these limits:
 *|
 *| - It stops hunting within 10 s of the `--for` limit. Runs in progress get 3 more seconds, and are then interrupted.
 *|   harrow leaves interrupted runs out of the result, and lists their seeds under `cut_seeds` in the JSON. In real
 *|   time, however, it still reports a violation that an interrupted run has found.
 *| - [Shrinking](runs.md#shrinking) gets the rest of `--for`, but at least 5 s. If that is not enough, harrow keeps the
 *|   smallest run so far, and prints the command that continues with it.
 *| - It lists at most 1,000 failures, and only counts the rest.
 *| - With `--world local`, it runs one seed at a time, stores every run, and does not shrink.
 *|
 *| For each cause, a hunt stores the run with the lowest seed. Even if the hunt is killed, `harrow runs` lists these
 *| runs. A hunt that stops at its first failure also writes that run's events to `trace.txt`.
 *|
 *| For speed, a simulated hunt stores nothing while it tries a seed. With `--keep-going` or `slow_start`, a hunt of
 *| processes stores a new cause from the run that found it, without a trace. Any other hunt runs the seed again to
 *| store it, and so does the first failure under [coverage](hunts.md#coverage). If the second run differs from the
 *| first, the failure is not repeatable, so harrow warns and does not shrink it.
 *|
 *| A hunt stores runs for at most about 200 causes, and `--for` or a signal can stop it before a run is stored. In the
 *| JSON, a cause without a stored run has `"run": null`. To get the run, use the seed's `replay` command under
 *| `failures`.
 *|
 *| A run that makes no progress for 10 minutes is killed, and fails as an internal error. A generated scenario of a
 *| bundled protocol gets only 15 seconds of CPU time, so a hunt soon reports an endless loop in a protocol.
 *| @term event-budget
 *| The number of events after which a simulated run with `early_stop` is [stopped](hunts.md#runs-that-stop-early).
 *|
 *| An event is a packet or a timer. The budget starts at 100,000. It grows by 2,000 a second for each node, by 500 for
 *| each operation, and by 20,000 for each test command. The JSON counts the runs that were cut in
 *| `seeds_over_budget`. */
int hunt_run(struct hunt *h, struct error *e) {
    bool is_quick = h->is_generated && h->options.target->runs_in_process && !h->batch.real_time;
    struct pool p = {.count = h->batch.seeds.last - h->batch.seeds.first + 1,
                     .early_hang_ns = is_quick ? QUICK_RUN_HANG_NS : 0,
                     .stop_at_failure = !h->keep_going,
                     .work = hunt_run_seed,
                     .on_report = on_report,
                     .on_overdue = on_overdue,
                     .on_early_report = announce,
                     .on_tick = show_progress,
                     .restore = restore_seed,
                     .ctx = h};
    h->properties = properties_new(true);
    h->reasons = json_object();
    h->findings = json_array();
    h->known = known_groups(h);
    h->cut_seeds = json_array();
    h->announced = json_object();
    h->sample = xcalloc(SAMPLE_MAX, sizeof *h->sample);
    h->repeated = tally_new(REPEATED_BYTES);
    h->coverage = coverage_new(&h->options);
    h->scratch = make_scratch(h);
    int failed = hunt_code_open(h, e) ? -1 : batch_run(&h->batch, p, e);
    if (h->scratch) folder_remove(h->scratch);
    json_t *unsorted = h->reasons;
    h->reasons = seed_groups_sorted(unsorted);
    json_decref(unsorted);
    add_notes(h);
    if (!failed) add_commonalities(h);
    return failed;
}

/* Returns "" if the runs without a failure are enough for a verdict. */
static const char *why_unknown(const struct hunt *h, const json_t *untested) {
    const struct run_batch *b = &h->batch;
    uint64_t runs = b->totals.done, tolerated = h->tolerates_unknown ? runs / 2 : 0;
    if (h->failed || *shard_gaps(b->shard)) return shard_gaps(b->shard);
    if (b->shard && !shard_is_part(b->shard) && !b->for_ns && runs <= b->seeds.last - b->seeds.first)
        return "the records of the shards lack some seeds; start the shards again";
    if (h->unknown > tolerated) return json_string_at(json_object_iter_value(json_object_iter(h->reasons)), "why");
    if (h->over_budget > runs / OVER_BUDGET_PARTS)
        return "more than a quarter of the runs used up their budget of events, and were cut; look for a node that "
               "spins or floods the others, or let the runs go on with --set early_stop=false";
    if (h->contradicts_record) return "the first seed runs differently here than in its shard; has the system changed?";
    if (json_array_size(untested)) return json_string_value(json_array_get(untested, 0));
    return interrupt_count                 ? "interrupted"
           : runs                          ? ""
           : json_array_size(h->cut_seeds) ? "no run was completed within --for"
                                           : "no run was completed";
}

static json_t *causes_json(const struct pool_report *r) {
    json_t *causes = json_array();
    struct pool_report v;
    for (size_t i = 0; report_violation(r, i, &v); i++) json_array_append_new(causes, json_text(report_cause(&v)));
    return causes;
}

static json_t *failures_json(const struct hunt *h) {
    json_t *array = json_array();
    node_names_use(&h->options.target->services); /* only the workers have made runs */
    for (const struct pool_report *f = h->failures; f && f < h->failures + h->failures_count; f++) {
        uint64_t seed = h->batch.seeds.first + f->index;
        json_array_append_new(array,
                              json_pack("{s:I, s:o, s:o, s:o}", "seed", (json_int_t)seed, "check", json_text(f->check),
                                        "why", json_text(f->why), "replay", replay_command_json(&h->options, seed)));
        json_t *failure = json_array_get(array, json_array_size(array) - 1);
        json_add_cause(failure, report_cause(f));
        json_add_location(failure, f->lies_in, f->seen_through);
        json_object_set_new(failure, "causes", causes_json(f));
    }
    return array;
}

static json_t *known_json(const struct hunt *h) {
    json_t *all = json_deep_copy(h->known), *group;
    const char *name;
    json_object_foreach(all, name, group) {
        json_object_set_new(group, "causes", causes_with_titles(json_object_get(group, "causes")));
    }
    return all;
}

static json_t *replays_of_known(const struct hunt *h) {
    json_t *replays = json_object(), *group;
    const char *cause;
    json_object_foreach(h->known, cause, group) {
        if (json_integer_at(group, "count"))
            json_object_set_new(replays, cause,
                                replay_command_json(&h->options, (uint64_t)json_integer_at(group, "seed")));
    }
    return replays;
}

static void add_application(const struct hunt *h, json_t *root) {
    struct failure_groups groups = coverage_test_failures(h->coverage);
    struct buffer text = {}, line = {};
    failure_groups_print(&groups, "seed", &text);
    if (groups.count && !groups.has_list) failure_groups_suggest(&groups, &line);
    json_object_set_new(root, "test_failures", failure_groups_json(&groups));
    json_object_update_new(json_object_get(root, UNPRINTED),
                           json_pack("{s:o, s:o}", "failed_tests", json_text(buffer_text(&text)), "suggested_line",
                                     json_text_or_null(buffer_text(&line))));
    buffer_free(&line);
    buffer_free(&text);
    failure_groups_free(&groups);
}

static void add_cpu(const struct hunt *h, json_t *root) {
    uint64_t runs;
    json_t *cpu = coverage_cpu(h->coverage, &runs);
    if (runs || h->options.target->services.count) cpu_add_json(root, cpu);
    if (runs) json_object_set_new(root, "seeds_per_cpu_minute", json_real((double)runs / cpu_total_seconds(cpu) * 60));
    json_object_set_new(json_object_get(root, UNPRINTED), "cpu", cpu);
}

/* If nothing succeeded, the cause is not in single operations. */
static json_t *untested_json(const struct hunt *h) {
    json_t *untested = coverage_untested(h->coverage);
    if (h->ops_ok || !h->ops || json_array_size(untested) == 0) return untested;
    json_decref(untested);
    return json_pack("[s]", "everything: the nodes never served an operation");
}

/*| @term hunt-json [json/results]
 *| The result of `harrow hunt`.
 *| @option scenario string -- the name of the scenario
 *| @option target string -- the target, with its settings
 *| @option mutant string -- the planted bug, or null
 *| @option verdict string -- `valid`, `invalid` or `unknown`
 *| @option seeds_run integer -- the number of seeds that ran
 *| @option seeds_unknown integer -- how many of them are unknown
 *| @option seeds_not_exercised integer -- how many of `seeds_unknown` are unknown only because a check was not
 *|   exercised
 *| @option seeds_failed integer -- the number of seeds that failed
 *| @option seeds_known integer -- the number of seeds with only known failures
 *| @option seeds_over_budget integer -- the number of runs that used up their budget of events
 *| @option cut_seeds integer[] -- the seeds whose runs `--for` interrupted
 *| @option failures object[] -- the failures, each with its `seed`, `check`, `why`, and the command `replay` that runs
 *|   the seed again. A seed counts for every check and rule that it breaks: `causes` lists their ids. The one that
 *|   decided the run has `cause_id` and `cause_title`
 *| @option first_failure_seed integer -- the lowest seed that failed, or null
 *| @option causes object -- each [cause](hunts.md#causes), with its `id`, `title`, `check`, `count` and lowest
 *|   `seed`. The keys are the ids
 *| @option checks object -- the outcomes of each check; `properties-json` has the details of this key and of `causes`
 *| @option fault_kinds object -- how many faults of each kind started and took effect, as in `properties-json`
 *| @option known object -- the causes that matched each known bug
 *| @option unknown_reasons object -- why runs were unknown
 *| @option undecided_reasons object -- the part of `unknown_reasons` for undecided runs
 *| @option not_exercised_reasons object -- the part of `unknown_reasons` for runs that did not exercise a check
 *| @option findings object[] -- as in `run-json`, each with its number of `seeds`
 *| @option test_failures object[] = absent -- as in `run-json`, but it counts seeds
 *| @option cpu_seconds object = absent -- as in `run-json`, summed over the first run of each seed
 *| @option kernel_cpu_seconds seconds = absent -- the same for that key
 *| @option seeds_per_cpu_minute number = absent -- the number of those runs per minute of `cpu_seconds`
 *| @option untested string[] -- the operations that never succeeded, or that nothing exercised the application
 *| @option moments object -- the number of runs that reached each moment
 *| @option moment_seeds object -- the lowest seed that reached each moment
 *| @option coverage object -- null, or the coverage; see `coverage-json`
 *| @option wall_seconds seconds -- the real time that the hunt took
 *| @option events integer -- the number of events in all runs
 *| @option faults integer -- the number of faults in all runs
 *| @option schedules_per_minute number -- the number of runs per minute
 *| @option interrupted boolean -- true if a signal ended the hunt
 *| @option run string -- the id of the stored run of the first failure, or null
 *| @option report string -- the path of that run's report, or null
 *| @option shrunk string -- the command that runs the shrunk scenario, or null
 *| @option shrinking object -- null, or the keys of `shrink-json`
 *| @option page string -- the path of the hunt's report, or null
 *| @option notes object[] -- the notes of all runs, each once, as in `notes-json`
 *| @option shards object = absent -- the [problems that a merge found](hunts.md#shards)
 *| @option version string -- the release of harrow */
json_t *hunt_json(const struct hunt *h, int *status) {
    const struct run_batch *b = &h->batch;
    json_t *untested = untested_json(h), *failures = failures_json(h);
    const char *why = why_unknown(h, untested);
    enum verdict verdict = h->failed || *why ? VERDICT_UNKNOWN : VERDICT_VALID;
    for (size_t i = 0; i < h->failures_count; i++) verdict = verdict_merge(verdict, h->failures[i].verdict);
    *status = batch_status(b, verdict);
    json_t *first_seed = json_object_get(json_array_get(failures, 0), "seed");
    json_t *root = json_object();
    json_object_set_new(root, "scenario", result_text(h->options.scenario_name));
    json_object_set_new(root, "target", json_text(h->options.target->spec));
    json_object_set_new(root, "mutant", json_text_or_null(h->options.mutant));
    json_object_set_new(root, "verdict", json_text(verdict_name(verdict)));
    json_object_set_new(root, "seeds_run", json_integer((json_int_t)b->totals.done));
    json_object_set_new(root, "seeds_unknown", json_integer((json_int_t)h->unknown));
    json_object_set_new(root, "seeds_not_exercised", json_integer((json_int_t)h->not_exercised));
    json_object_set_new(root, "seeds_failed", json_integer((json_int_t)h->failed));
    json_object_set_new(root, "seeds_known", json_integer((json_int_t)h->tolerated));
    json_object_set_new(root, "seeds_over_budget", json_integer((json_int_t)h->over_budget));
    json_object_set(root, "cut_seeds", h->cut_seeds);
    json_object_set_new(root, "failures", failures);
    json_object_set_new(root, "known", known_json(h));
    json_object_set(root, "unknown_reasons", h->reasons);
    json_object_set(root, "findings", h->findings);
    json_object_set_new(root, "untested", untested);
    json_object_set_new(root, "moments", coverage_json(h->coverage));
    json_object_set_new(root, "moment_seeds", coverage_first_seeds(h->coverage));
    json_object_set(root, "first_failure_seed", first_seed ? first_seed : json_null());
    json_object_set_new(root, "wall_seconds", json_real(b->wall_seconds));
    json_object_set_new(root, "events", json_integer((json_int_t)h->events));
    json_object_set_new(root, "faults", json_integer((json_int_t)h->faults));
    json_object_set_new(root, "schedules_per_minute", json_real((double)b->totals.done / b->wall_seconds * 60));
    json_object_set_new(root, "interrupted", json_boolean(interrupt_count));
    json_object_set_new_nocheck(root, UNPRINTED,
                                json_pack("{s:I, s:I, s:I, s:o, s:o}", "first_seed", (json_int_t)b->seeds.first,
                                          "last_seed", (json_int_t)h->last_seed, "ops_ok", (json_int_t)h->ops_ok,
                                          "replays", replays_of_known(h), "why_unknown", result_text(why)));
    properties_add_json(&h->properties, &h->options, b->store, root);
    if (h->options.target->file) add_application(h, root);
    add_cpu(h, root);
    return root;
}

void hunt_free(struct hunt *h) {
    free(h->failures);
    json_decref(h->batch.notes);
    properties_free(&h->properties);
    json_decref(h->reasons);
    json_decref(h->findings);
    json_decref(h->known);
    json_decref(h->cut_seeds);
    json_decref(h->announced);
    free(h->sample);
    free(h->scratch);
    tally_free(h->repeated);
    coverage_free(h->coverage);
    code_coverage_free(h->code);
}

/* The simple ones come last, since a node often still serves the exercises that it began with. A node for g-counter may
 * accept negative numbers, too, so pn-counter is chosen only by the name of the program. */
static const char *const workloads[] = {"broadcast",       "lin-kv",          "g-set", "g-counter",  "pn-counter",
                                        "txn-list-append", "txn-rw-register", "kafka", "unique-ids", "echo"};

static bool is_named_after(const char *program, const char *workload) {
    char *name = xstrdup(basename(program));
    for (char *at = name; (at = strchr(at, '_'));) *at = '-';
    bool found = strstr(name, workload);
    free(name);
    return found;
}

struct furthest_try {
    uint64_t progress; /* successful operations, and messages to other nodes and services */
    struct error why;
};

/* Without namespaces, a try must run in real time. Its nodes then need a run directory, which is not kept. */
static int run_try(struct run_options o, struct run_result *result, struct error *e) {
    if (!namespaces_skipped()) return run_once(&o, result, e);

    char *folder = xformat("%s/harrow-XXXXXX", temporary_folder());
    int failed = mkdtemp(folder) ? 0 : error_set(e, "cannot create the directory %s: %s", folder, strerror(errno));
    if (!failed) {
        progress_show("trying the workload %s", o.scenario_name);
        o.world = WORLD_LOCAL;
        o.rundb = rundb_open(folder, false, e);
        failed = !o.rundb || run_once(&o, result, e);
        rundb_close(o.rundb);
        folder_remove(folder);
    }
    free(folder);
    return failed;
}

static bool serves(const struct run_options *hunt, const char *workload, struct furthest_try *furthest) {
    char *text = xformat("return maelstrom.trial \"%s\"", workload);
    struct run_options o = {.scenario_name = workload,
                            .scenario_text = bytes_str(text),
                            .target = hunt->target,
                            .world = WORLD_SIM,
                            .mutant = hunt->mutant,
                            .seed = 1,
                            .invariants = true,
                            .observers.interrupts = hunt->observers.interrupts};
    struct run_result result;
    bool served = false;
    if (run_try(o, &result, &furthest->why) == 0) {
        for (const struct check_result *c = result.checks; c < result.checks + result.checks_count; c++)
            served |= strcmp(c->name, "serves") == 0 && c->verdict == VERDICT_VALID;
        uint64_t progress = result.ops_ok + result.messages.servers;
        if (progress > furthest->progress || !*furthest->why.text) {
            error_set(&furthest->why, "%s: %s", workload, result.why);
            furthest->progress = progress;
        }
        run_result_free(&result);
    }
    free(text);
    return served;
}

static const char *first_served(const struct run_options *o, struct furthest_try *furthest) {
    for (int named = 1; named >= 0; named--) /* the name of the program saves time, but proves nothing */
        for (size_t i = 0;
             i < sizeof workloads / sizeof *workloads && !(o->observers.interrupts && *o->observers.interrupts); i++)
            if (is_named_after(o->target->name, workloads[i]) == named && serves(o, workloads[i], furthest))
                return workloads[i];
    return nullptr;
}

/* Many programs rely on the ids of Maelstrom's --node-count. With others, they may crash or stay silent. */
const char *hunt_find_workload(const struct run_options *o, struct error *e) {
    struct furthest_try furthest = {};
    const char *found = first_served(o, &furthest);
    if (found) return found;
    char *spec = xformat("%s:first_id=0", o->target->spec);
    struct run_options from_0 = *o;
    from_0.target = target_of(spec);
    found = o->target->counts_from_0 ? nullptr : first_served(&from_0, &(struct furthest_try){});
    if (found)
        error_set(e,
                  "%s serves the workload %s only if the ids of the nodes begin at n0, as with Maelstrom's "
                  "--node-count. Here they begin at n1, so add :first_id=0 to the target",
                  o->target->spec, found);
    else
        error_set(e,
                  "%s seems to serve none of Maelstrom's workloads; name one with --set workload=NAME. The best try "
                  "was %s",
                  o->target->spec, furthest.why.text);
    free(spec);
    return nullptr;
}
