/* Turns files and folders into tests, and runs their seeds. A file that cannot be loaded becomes a test with an
 * error. */
#include "harness/search/suite/suite.h"

#include <fnmatch.h>
#include <fts.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/embedded.h"
#include "base/file.h"
#include "base/lua/bundle.h"
#include "reports/progress.h"
#include "targets/node/catalogue.h"

#define EXERCISES_BYTES (16u << 20) /* for about 200,000 checks and parts of all tests */
#define CAUSES_BYTES (1u << 20)     /* for about 5,000 causes */
#define SKIPPED_FAULTS "the faults that --without skips"
#define SEEDS_LOADED_MAX 100u /* before a scenario is left out; --for has endless seeds */
#define USUAL_NODES_MIN 3u    /* the built-in nemeses count on a majority and a minority */
#define TEST_WEIGHT_MAX 4u
#define SHORT_RUN_S 3.0           /* of real time; a user who has pressed ^C can wait this long */
#define TIMED_BROKEN_RUNS_MAX 10u /* with --for, a test stops after this many refused or crashed runs */

static struct test *add_test(struct suite *s, const char *file, const char *error) {
    struct test *t = xmalloc(sizeof *t);
    *t = (struct test){.file = xstrdup(file),
                       .name = xstrdup(file),
                       .target = s->loading_for,
                       .error = error ? xstrdup(error) : nullptr,
                       .weight = 1,
                       .figures = json_object(),
                       .limits = json_object(),
                       .baseline = VERDICT_VALID};
    ARRAY_ROOM(s->tests, s->count, s->capacity);
    return s->tests[s->count++] = t;
}

static void choose_seeds(const struct suite *s, struct test *t) {
    struct seed_range range = {1, 3};
    if (s->baseline_path) range.last = s->batch.real_time ? 10 : 30;
    if (s->batch.for_ns) range.last = SUITE_SEEDS_MAX;
    if (s->batch.has_seeds) range = s->batch.seeds;
    if (t->source.seed_known) range.first = range.last = t->options.seed;
    t->options.seed = range.first;
    t->seeds = range.last - range.first < SUITE_SEEDS_MAX ? range.last - range.first + 1 : SUITE_SEEDS_MAX;
}

/* Loads a scenario and adds it as a test. If `script` is not NULL, sets *script, which the caller frees. */
static struct test *load_test(struct suite *s, const char *file, const struct run_request *r, struct script **script) {
    struct error e = {};
    struct source source;
    if (s->batch.load_source(&source, file, &e)) return add_test(s, file, e.text);
    struct test *t = add_test(s, source.name, nullptr);
    t->source = source;
    t->options = source_routed_options(&t->source, r);
    choose_seeds(s, t);

    struct script *loaded;
    if (scenario_check(&t->options, &loaded, &e) || !target_load(t->options.target, &e)) t->error = xstrdup(e.text);
    if (!t->error && script_scenario(loaded)->regression.cause)
        regression_load(s, t, &script_scenario(loaded)->regression);
    if (!t->error && s->baseline) /* other seeds may draw other limits */
        t->options.deadline_ns = scenario_latency_limit_ns(script_scenario(loaded));
    if (script)
        *script = loaded;
    else
        script_free(loaded);
    return t;
}

/* If the scenario expects to catch a mutant, adds a test with that mutant, unless --mutant or --target excludes it. */
static void add_expectation(struct suite *s, struct test *t, const struct expectation *x) {
    const struct mutant *m = mutant_find(x->mutant);
    bool on_target = !*x->target || strcmp(x->target, t->options.target->spec) == 0;
    if (*x->mutant && !m) {
        t->error = xformat("%s: expect: there is no mutant \"%s\"; `harrow mutants` lists them", t->file, x->mutant);
    } else if (!on_target) {
        fprintf(stderr, "left out what %s expects of %s: the target is %s\n", t->file, x->target,
                t->options.target->spec);
    } else if (strcmp(x->mutant, t->options.mutant) == 0) {
        if (!t->expected) t->expected = xstrdup(x->check);
    } else if (m && !s->batch.request.options.mutant) {
        struct run_request with_mutant = s->batch.request;
        const struct protocol *p;
        with_mutant.options.mutant = m->id;
        if (with_mutant.options.target && target_find(t->options.target->spec, m->id, &p, &m, nullptr)) {
            fprintf(stderr, "left out %s with %s: %s has no such mutant\n", t->file, x->mutant,
                    t->options.target->spec);
            return;
        }
        struct test *planted = load_test(s, t->file, &with_mutant, nullptr);
        free(planted->name);
        planted->name = xformat("%s with %s", t->file, x->mutant);
        planted->optional = t->optional;
        planted->expected = xstrdup(x->check);
    }
}

static void test_free(struct test *t) {
    for (size_t n = 0; n < t->results_count; n++) {
        free(t->results[n].check);
        free(t->results[n].why);
        free(t->results[n].run);
        json_decref(t->results[n].causes);
    }
    scenario_source_free(&t->source);
    baseline_free_test(t);
    regression_free(t);
    properties_free(&t->properties);
    json_decref(t->figures);
    json_decref(t->limits);
    json_decref(t->findings);
    json_decref(t->notes);
    void *const owned[] = {t->file, t->name, t->error, t->expected, t->lacks, t->results, t->compared.data, t};
    for (size_t n = 0; n < sizeof owned / sizeof *owned; n++) free(owned[n]);
}

/* Returns what a refused run needed, if the test's target or backend lacks that; or NULL. The caller frees it. */
static char *need_of_refusal(const struct test *t, const struct pool_report *r) {
    capability_mask lacking = run_lacks(&t->options, t->options.target, r->refused_needs);
    if (lacking) return xstrdup(capability_first(lacking)->name);
    return t->has_few_nodes && !r->failed_start ? xformat("at least %u nodes", USUAL_NODES_MIN) : nullptr;
}

static bool skips_all_faults(const struct test *t, uint32_t needs) {
    uint32_t kinds = needs & ((1u << FAULT_KINDS) - 1);
    return kinds && !(kinds & ~t->options.without);
}

/* Returns a declared need of the scenario that the test's target or world lacks, or NULL. The caller frees it. */
static char *unmet_need(const struct test *t, struct script *script) {
    const struct scenario *scenario = script_scenario(script);
    char *need = run_unmet_need(&t->options, scenario);
    bool is_skipped = !need && !scenario->has_own_nemesis && skips_all_faults(t, scenario->certain_needs);
    return is_skipped ? xstrdup(SKIPPED_FAULTS) : need;
}

/* Returns a setting that the scenario needs and the target lacks, as unmet_need does. If the scenario does not even
 * load without it, that is its own error, unless the command line has chosen the target. */
static char *unmet_setting(const struct suite *s, const struct test *t, struct script *script) {
    if (!t->options.target || !target_load(t->options.target, &(struct error){""})) return nullptr;
    if (t->error && !s->batch.request.options.target) return nullptr;
    char *of_failed_load = script ? nullptr : run_lacked_setting(&t->options);
    const char *name = script ? script_scenario(script)->lacked_setting : of_failed_load;
    char *need = name ? xformat("a target with the setting `%s`", name) : nullptr;
    free(of_failed_load);
    return need;
}

/* A scenario that places each node in a region loads only with its own number of nodes. If `--set nodes` has broken
 * it, this returns that number, as unmet_need does. */
static char *unmet_size(const struct test *t) {
    struct script_set sets[2 * SETS_MAX];
    struct run_options o = t->options;
    o.sets = sets;
    o.sets_count = 0;
    for (size_t i = 0; i < t->options.sets_count; i++)
        if (strcmp(t->options.sets[i].key, "nodes") != 0) sets[o.sets_count++] = t->options.sets[i];
    struct script *script = t->error && o.sets_count < t->options.sets_count ? run_load_script(&o, nullptr) : nullptr;
    if (!script) return nullptr;

    const struct world_config *w = &script_scenario(script)->world;
    char *need = w->regions.count ? xformat("%u nodes for its regions", w->nodes - w->spares) : nullptr;
    script_free(script);
    return need;
}

/* A scenario may draw its faults, so the first seed does not speak for the others. */
static bool later_seed_can_run(const struct test *t) {
    bool can_run = false;
    for (uint64_t n = 1; n < t->seeds && n < SEEDS_LOADED_MAX && !can_run; n++) {
        struct run_options o = t->options;
        o.seed += n;
        struct script *script = run_load_script(&o, &(struct error){""});
        char *need = script ? unmet_need(t, script) : nullptr;
        can_run = script && !need;
        free(need);
        script_free(script);
    }
    return can_run;
}

static void leave_out(struct suite *s, struct test *t, const char *need) {
    if (!s->left_out) s->left_out = json_array();
    json_array_append_new(s->left_out, json_pack("{s:o, s:o, s:o}", "scenario", result_text(t->file), "target",
                                                 result_text(t->target ? t->target : t->options.target->spec), "needs",
                                                 result_text(need)));
    fprintf(stderr, "left out %s%s%s: it needs %s\n", t->file, t->target ? " on " : "", t->target ? t->target : "",
            need);
    test_free(t);
}

/* A regression test may pin a mutant. With several targets, it is meant for those that have the mutant. */
static bool lacks_pinned_mutant(const struct test *t) {
    const struct protocol *p;
    const struct mutant *m;
    const char *mutant = t->source.pinned.options.mutant;
    return t->target && mutant_find(mutant ? mutant : "") && strcmp(mutant, t->options.mutant) == 0 &&
           target_find(t->target, mutant, &p, &m, nullptr);
}

/* A collection of scenarios serves all targets. So unless a scenario was named, an unmet need is no reason to fail.
 * If the scenario loads, `required` gets its lua_bundle_list. It may be NULL. */
static void add_file(struct suite *s, const char *file, bool is_named, struct buffer *required) {
    struct script *script = nullptr;
    struct test *t = load_test(s, file, &s->batch.request, &script);
    if (!is_named && lacks_pinned_mutant(t)) {
        leave_out(s, s->tests[--s->count], "the mutant that it pins");
        script_free(script);
        return;
    }
    char *need = is_named || t->error ? nullptr : unmet_need(t, script);
    if (required && !t->error) lua_bundle_list(file, t->source.text, required);
    if (need && later_seed_can_run(t)) {
        free(need);
        need = nullptr;
    }
    if (!need && !is_named) need = unmet_setting(s, t, script);
    if (!need && !is_named) need = unmet_size(t);
    if (need) {
        leave_out(s, s->tests[--s->count], need);
        free(need);
        script_free(script);
        return;
    }
    t->optional = !is_named;
    if (!t->error && t->optional && embedded_find(t->file)) {
        const struct scenario *k = script_scenario(script);
        t->has_few_nodes = k->nemeses && k->world.nodes - k->world.spares < USUAL_NODES_MIN;
    }
    for (size_t i = 0; !t->error && i < script_scenario(script)->expectations_count; i++)
        add_expectation(s, t, &script_scenario(script)->expectations[i]);
    script_free(script);
}

static int compare_entry_names(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* Removes the tests from `first` on that are not scenarios themselves, but parts of one. */
static void leave_out_required(struct suite *s, size_t first, const char *required) {
    size_t kept = first;
    for (size_t i = first; i < s->count; i++) {
        struct test *t = s->tests[i];
        char *line = xformat("\n%s\n", t->file);
        if (t->error && strstr(required, line)) {
            fprintf(stderr, "left out %s: a scenario requires it, and it does not run alone\n", t->file);
            test_free(t);
        } else {
            s->tests[kept++] = t;
        }
        free(line);
    }
    s->count = kept;
}

static bool is_scenario(const FTSENT *file) {
    if (file->fts_name[0] == '.') return false;
    return fnmatch("*.lua", file->fts_name, FNM_CASEFOLD) == 0 ||
           (file->fts_info == FTS_F && script_is_experiment(file->fts_path));
}

static void add_folder(struct suite *s, const char *path) {
    struct buffer required = {};
    struct error e;
    size_t before = s->count, left_out = json_array_size(s->left_out);
    FTS *tree = fts_open((char *[]){(char *)(uintptr_t)path, nullptr}, FTS_LOGICAL | FTS_NOCHDIR, compare_entry_names);
    for (FTSENT *entry; tree && (entry = fts_read(tree));) {
        if (entry->fts_info == FTS_D) {
            /* The Lua files beside a run database belong to runs, and are not tests. */
            bool skipped = entry->fts_name[0] == '.' || folder_has(entry->fts_path, "harrow.db") ||
                           folder_has(entry->fts_path, RUNDB_RUN_FILE);
            if (entry->fts_level > 0 && skipped) fts_set(tree, entry, FTS_SKIP);
        } else if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR) {
            error_set(&e, "cannot read the directory %s: %s", entry->fts_path, strerror(entry->fts_errno));
            add_test(s, entry->fts_path, e.text);
        } else if (entry->fts_info != FTS_DP && is_scenario(entry)) {
            add_file(s, entry->fts_path, false, &required);
        }
    }
    if (tree) fts_close(tree);
    if (required.size) leave_out_required(s, before, (const char *)required.data);
    buffer_free(&required);
    error_set(&e, "the directory %s contains no scenario %s", path,
              json_array_size(s->left_out) > left_out ? "that can run on this target" : "(*.lua)");
    if (s->count == before) add_test(s, path, e.text);
}

static void add_builtin_scenarios(struct suite *s) {
    size_t before = s->count;
    for (size_t i = 0; i < embedded_files_count; i++)
        if (embedded_is_in(&embedded_files[i], "scenarios")) add_file(s, embedded_files[i].name, false, nullptr);
    if (s->count == before) add_test(s, "scenarios", "no built-in scenario can run on this target; write one for it");
}

static void add_argument(struct suite *s, const char *argument) {
    struct stat info;
    bool exists = stat(argument, &info) == 0;
    if (exists && S_ISDIR(info.st_mode))
        add_folder(s, argument);
    else if (!exists && (strcmp(argument, "scenarios") == 0 || strcmp(argument, "scenarios/") == 0))
        add_builtin_scenarios(s);
    else
        add_file(s, argument, true, nullptr);
}

static void add_arguments(struct suite *s, const char *const *paths, size_t count) {
    for (size_t i = 0; i < count; i++) add_argument(s, paths[i]);
    if (count == 0) add_builtin_scenarios(s);
}

/* Reports a bad target once, instead of once for each scenario. */
static int check_target(const struct suite *s, const char *name, struct error *e) {
    const struct protocol *p;
    const struct mutant *m;
    const char *mutant = s->batch.request.options.mutant;
    if (mutant_find(name)) return error_set(e, "%s is a mutant, not a target; use --mutant", name);
    if (!target_exists(name) && !target_get(name, e)) return -1;
    if (mutant && !mutant_find(mutant)) return error_no_such(e, "mutant", mutant, mutant_nearest(mutant));
    if (mutant && target_find(name, mutant, &p, &m, nullptr))
        return error_set(e, "there is no mutant \"%s\" of %s; `harrow mutants` lists them", mutant, name);
    return 0;
}

/* Each target gets the tests that it would get from --target. */
static int add_arguments_for_each_target(struct suite *s, const char *const *paths, size_t count, struct error *e) {
    struct target_list list;
    if (target_list_parse(s->targets, &s->memory, &list, e)) return -1;
    for (size_t i = 0; i < list.count; i++)
        if (check_target(s, list.names[i], e)) return -1;

    for (size_t i = 0; i < list.count; i++) {
        s->batch.request.options.target = target_named(s->loading_for = list.names[i]);
        add_arguments(s, paths, count);
    }
    for (struct test **t = s->tests; t < s->tests + s->count; t++) {
        char *name = xformat("%s on %s", (*t)->name, (*t)->target);
        free((*t)->name);
        (*t)->name = name;
    }
    return 0;
}

/* Raises each test's weight, which is its share of the --for time, by one for each stored failure of its scenario. */
static void set_weights(struct suite *s) {
    struct run_info *runs = nullptr;
    size_t count = 0;
    if (store_list_runs(s->batch.store, &runs, &count, nullptr)) return;
    for (struct test **t = s->tests; t < s->tests + s->count; t++)
        for (size_t i = 0; i < count && !(*t)->error && (*t)->weight < TEST_WEIGHT_MAX; i++)
            (*t)->weight += strcmp(runs[i].verdict, "invalid") == 0 && strcmp(runs[i].scenario_path, (*t)->file) == 0;
    run_infos_free(runs, count);
}

/*| @term suite-scenarios [commands/suites]
 *| Which scenarios a suite runs or leaves out, on one target or on several.
 *|
 *| A scenario that contains an error counts as one failed test (status 254), and the others still run. When it searches
 *| for scenarios, harrow skips hidden directories, stored runs, and Lua files that are only modules of another
 *| scenario.
 *|
 *| A run gets a [note](runs.md#notes) if it ends before a nemesis function has begun one of its kinds of fault. That
 *| does not affect the verdict.
 *|
 *| With `--targets`, each target gets the tests that it would get with `--target`, so the list also replaces a target
 *| that a scenario pins. The tests have names such as `chaos/split.lua on raft`, and each has a `target` in the JSON.
 *| They share the time of `--for`, the limit of `--max-unknown`, the `--out` directory and the
 *| [baseline](hunts.md#baselines) file.
 *|
 *| If a target lacks something that a scenario needs, harrow leaves the scenario out for that target and says so. That
 *| can be a kind of fault, an operation, a step of `txn`, an isolation level, a setting, a number of nodes, or the
 *| mutant that the scenario pins. JUnit lists the scenario as skipped. harrow leaves out no scenario that you named
 *| yourself, and it is an error if no scenario of a directory is left. */
int suite_load(struct suite *s, const char *const *paths, size_t count) {
    const struct run_batch *b = &s->batch;
    struct error *e = &s->error;
    if (s->baseline_path && baseline_load(s, e)) return -1;
    if (!s->batch.for_ns && b->seeds.last - b->seeds.first >= SUITE_SEEDS_MAX)
        return error_set(e,
                         "--seeds needs both limits and at most a billion seeds, as in --seeds 1..300; or add --for");
    if (!s->targets)
        add_arguments(s, paths, count);
    else if (add_arguments_for_each_target(s, paths, count, e))
        return -1;
    for (size_t i = 0; i < s->count; i++)
        if (!s->tests[i]->error && prepare_process(&s->tests[i]->options, e)) return -1;
    for (size_t i = 0; i < s->count; i++) {
        struct test *t = s->tests[i];
        uint64_t first = 0, step = shard_is_part(b->shard) ? b->shard->count : 1;
        while (first < t->seeds && !shard_owns(b->shard, (uint64_t)i << 32 | first)) first++;
        t->due = (t->seeds - first + step - 1) / step;
        if (!t->error) shard_add_input(b->shard, &t->options);
    }
    if (s->batch.for_ns) set_weights(s);
    return shard_open(b->shard, b->out, e);
}

void suite_free(struct suite *s) {
    json_decref(s->baseline);
    json_decref(s->left_out);
    for (size_t i = 0; i < s->count; i++) test_free(s->tests[i]);
    free(s->tests);
    arena_free(&s->memory);
    tally_free(s->exercises);
    tally_free(s->stored_causes);
    if (s->progress) munmap(s->progress, (s->capacity + 1) * sizeof *s->progress);
}

/* Returns whether test a should get a worker before test b. Spreads the workers, so a hung test blocks no others. */
static bool has_priority(const struct suite *s, const struct test *a, const struct test *b) {
    const struct test_progress *x = a->progress, *y = b->progress;
    if (!s->batch.for_ns) return x->running < y->running;
    if (!x->spent_ns != !y->spent_ns) return x->spent_ns ? y->running > 0 : x->running == 0;
    return x->spent_ns ? x->spent_ns / a->weight < y->spent_ns / b->weight : x->running < y->running;
}

/* Picks the next run for a worker. Returns the test's index in the upper 32 bits and the seed's offset in the lower. */
static uint64_t claim_next_seed(void *ctx) {
    const struct suite *s = ctx;
    for (;;) {
        size_t best = SIZE_MAX;
        uint64_t best_running = 0;
        for (size_t i = 0; i < s->count; i++) {
            const struct test *t = s->tests[i];
            if (t->error || t->progress->closed || t->progress->started == t->seeds) continue;
            uint64_t running = t->progress->running;
            if (best != SIZE_MAX && !has_priority(s, t, s->tests[best])) continue;
            best = i;
            best_running = running;
        }
        if (best == SIZE_MAX) return POOL_NO_INDEX;

        /* If another worker has taken this test meanwhile, choose again. Otherwise one test that hangs could get all
         * workers at the start. */
        struct test_progress *p = s->tests[best]->progress;
        if (!atomic_compare_exchange_strong(&p->running, &best_running, best_running + 1)) continue;
        uint64_t seed = p->started, index = (uint64_t)best << 32 | seed;
        if (seed < s->tests[best]->seeds && atomic_compare_exchange_strong(&p->started, &seed, seed + 1) &&
            shard_wants(s->batch.shard, index))
            return index;
        p->running--;
    }
}

static enum outcome outcome_of(const struct test *t, const struct pool_report *r) {
    if (r->crashed || r->refused) return r->crashed ? OUTCOME_CRASHED : OUTCOME_REFUSED;
    if (r->verdict == VERDICT_VALID) return OUTCOME_VALID;
    if (r->verdict == VERDICT_UNKNOWN) return r->only_untested ? OUTCOME_NOT_EXERCISED : OUTCOME_UNDECIDED;
    return t->expected && (!*t->expected || strcmp(t->expected, r->check) == 0) ? OUTCOME_EXPECTED : OUTCOME_INVALID;
}

/* Runs a failing seed again, to store it with its report. After the first signal, that is still done for a short run,
 * unless the signal has cut it short: the whole run might take long. */
static void store_failure(const struct suite *s, struct run_options o, const volatile sig_atomic_t *interrupted,
                          struct pool_report *failure) {
    const struct run_result *first = worker_last_result();
    bool is_whole = !*interrupted || first->main_ns >= first->time_ns || *first->invariant;
    bool is_short = is_whole && failure->wall_seconds < SHORT_RUN_S;
    if (*interrupted > is_short) return;

    struct pool_report stored = {};
    o.report = true;
    worker_run(s->batch.store, &o, o.seed, is_short ? nullptr : interrupted, &stored, nullptr);
    if (stored.verdict == VERDICT_INVALID) memcpy(failure->run, stored.run, sizeof failure->run);
}

/* Each cause gets the stored run of its lowest seed. Another seed is stored only if it has ended before that one. */
static void store_if_first(const struct suite *s, struct run_options o, uint64_t index,
                           const volatile sig_atomic_t *interrupted, struct pool_report *failure) {
    struct pool_report violation;
    char cause[CAUSE_BYTES] = "";
    bool is_first = false;
    for (size_t i = 0; report_violation(failure, i, &violation); i++) {
        if (!tally_is_lowest(s->stored_causes, (uint32_t)(index >> 32), violation.cause, (uint32_t)index)) continue;
        if (!is_first && i > 0) o.cause = memcpy(cause, violation.cause, sizeof cause);
        is_first = true;
    }
    if (is_first) store_failure(s, o, interrupted, failure);
}

static void count_last_run(const struct suite *s, uint32_t test, uint64_t seed) {
    json_t *detail = s->batch.shard
                         ? s->batch.shard->detail = json_pack("{s:[], s:[], s:[]}", "exercises", "limits", "properties")
                         : nullptr;
    exercises_add_run(s, s->tests[test], worker_last_result(), json_object_get(detail, "exercises"));
    margins_send(s, test, worker_last_result(), json_object_get(detail, "limits"));
    properties_count_last_run(&s->tests[test]->properties, seed, json_object_get(detail, "properties"));
}

static void run_seed(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct suite *s = ctx;
    const struct test *t = s->tests[index >> 32];
    uint64_t start_ns = monotonic_ns();
    struct run_options o = t->options;
    struct measured measured;
    o.seed += (uint32_t)index;
    o.report = s->stores && s->batch.real_time;
    if (s->stores || s->baseline)
        worker_measure(s->batch.store, &o, interrupted, out, &measured);
    else
        worker_run(s->batch.store, &o, o.seed, interrupted, out, nullptr);
    if (!out->refused && !out->crashed && !out->interrupted) count_last_run(s, (uint32_t)(index >> 32), o.seed);
    if (out->measured) baseline_share_run(t, (uint32_t)index, &measured);
    /* Count the time before the report is written. Otherwise, a failing test would get fewer seeds. */
    t->progress->spent_ns += monotonic_ns() - start_ns;
    if (s->stores && !o.report && outcome_of(t, out) == OUTCOME_INVALID) store_if_first(s, o, index, interrupted, out);
    if (s->stores && out->measured) worker_store_for_notes(s->batch.claimed_notes, s->batch.store, o, interrupted, out);
    t->progress->running--;
}

static bool restore_seed(void *ctx, const struct pool_report *r, const json_t *detail) {
    const struct suite *s = ctx;
    struct test *t = s->tests[r->index >> 32];
    if ((uint32_t)r->index >= t->seeds || !exercises_restore(s, t, r, json_object_get(detail, "exercises")))
        return false;
    margins_restore(t, json_object_get(detail, "limits"));
    properties_restore(&t->properties, t->options.seed + (uint32_t)r->index, json_object_get(detail, "properties"));
    return true;
}

static void announce(const struct suite *s, struct test *t) {
    if (t->announced) return;
    t->announced = true;
    s->on_test(s->ctx, t);
}

/* Returns what only the runs of a scenario have shown that it needs in vain, or NULL. */
static const char *lacking_need(const struct test *t) {
    return t->optional && skips_all_faults(t, t->asked_needs) ? SKIPPED_FAULTS : t->lacks;
}

static json_t *causes_of(const struct pool_report *r) {
    json_t *causes = json_array();
    struct pool_report v;
    for (size_t i = 0; report_violation(r, i, &v); i++) json_array_append_new(causes, json_text(v.cause));
    return causes;
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct suite *s = ctx;
    struct test *t = s->tests[r->index >> 32];
    enum outcome outcome = outcome_of(t, r);
    margins_receive(s);
    while (t->results_count <= (uint32_t)r->index) {
        ARRAY_ROOM(t->results, t->results_count, t->results_capacity);
        t->results[t->results_count++] = (struct seed_result){};
    }
    t->results[(uint32_t)r->index] =
        outcome == OUTCOME_VALID
            ? (struct seed_result){outcome, r->wall_seconds, .run = *r->run ? xstrdup(r->run) : nullptr}
            : (struct seed_result){outcome,         r->wall_seconds, xstrdup(r->check),
                                   xstrdup(r->why), xstrdup(r->run), .broke_invariant = *r->invariant};
    if (outcome == OUTCOME_INVALID) t->results[(uint32_t)r->index].causes = causes_of(r);
    memcpy(t->results[(uint32_t)r->index].figures, r->figures, sizeof r->figures);
    if (!t->done++ || r->ops_ok < t->ops_ok_min) t->ops_ok_min = r->ops_ok;
    findings_collect(&t->findings, r, t->options.seed + (uint32_t)r->index);
    note_counts_add_run(&t->notes, r, t->options.seed + (uint32_t)r->index);
    if (t->optional && !t->lacks && r->refused) t->lacks = need_of_refusal(t, r);
    t->asked_needs |= r->asked_needs;
    t->counts[outcome]++;
    if (outcome == OUTCOME_EXPECTED)
        properties_add_expected(&t->properties, r);
    else
        properties_add_report(&t->properties, r, t->options.seed + (uint32_t)r->index);
    regression_add_run(t, r);
    t->ops_ok += r->ops_ok;
    t->seconds += r->wall_seconds;
    if (outcome == OUTCOME_VALID && r->measured) baseline_add_run(t, r);
    if (s->batch.for_ns && (outcome == OUTCOME_EXPECTED || test_broken_runs(t) >= TIMED_BROKEN_RUNS_MAX))
        t->progress->closed = true;
    if (t->done == t->due && !lacking_need(t) && (!s->baseline || t->counts[OUTCOME_INVALID])) announce(s, t);
}

static void on_tick(void *ctx) {
    const struct suite *s = ctx;
    margins_receive(s); /* or a full pipe would keep a worker from its report */
    s->on_tick(s->ctx);
    progress_show("%lu run%s", s->batch.totals.done, plural(s->batch.totals.done));
}

/* A function of the scenario reveals its needs only when it runs. A test that has found a failure stays. */
static void leave_out_refused(struct suite *s) {
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct test *t = s->tests[i];
        bool is_last = (kept == 0 || s->tests[kept - 1]->target != t->target) &&
                       (i + 1 == s->count || s->tests[i + 1]->target != t->target); /* no target passes untested */
        if (lacking_need(t) && !t->counts[OUTCOME_INVALID] && !t->counts[OUTCOME_CRASHED] && !is_last) {
            s->batch.totals.done -= t->done;
            s->batch.totals.refused -= t->counts[OUTCOME_REFUSED];
            leave_out(s, t, lacking_need(t));
        } else {
            s->tests[kept++] = t;
        }
    }
    s->count = kept;
}

/*| @term suite-time [commands/suites]
 *| How a suite divides the time of `--for`, and how it reacts to signals.
 *|
 *| `--for 10m` runs as many seeds as fit into ten minutes, and lets the last runs finish. Each scenario is then one
 *| JUnit test case.
 *|
 *| Scenarios that have failed before get more of the time: twice as much after one failure, three times as much after
 *| two, and at most four times as much. harrow finds these failures in the run database, so keep the `--out` directory
 *| from one CI job to the next.
 *|
 *| You can stop a suite with SIGTERM or Ctrl-C:
 *|
 *| - The first signal ends the runs in progress, and gives each check one more second to finish. `--out` still stores a
 *|   failing run that had ended and took less than 3 s.
 *| - The second signal skips the wait for recovery, and writes no reports.
 *| - The third signal exits at once.
 *|
 *| Signals less than a second apart count as one, because the `timeout` command sends its signal twice. */
int suite_run(struct suite *s) {
    struct pool p = {.count = (uint64_t)s->count << 32,
                     .claim = claim_next_seed,
                     .work = run_seed,
                     .on_report = on_report,
                     .on_tick = on_tick,
                     .restore = restore_seed,
                     .ctx = s};
    s->exercises = tally_new(EXERCISES_BYTES);
    s->stored_causes = tally_new(CAUSES_BYTES);
    s->progress = shared_calloc((s->capacity + 1) * sizeof *s->progress);
    for (size_t i = 0; i < s->count; i++) {
        s->tests[i]->progress = &s->progress[i];
        s->tests[i]->properties = properties_new(false);
        if (s->tests[i]->error) announce(s, s->tests[i]);
    }
    baseline_prepare(s);
    if (margins_open(s)) return -1;
    int failed = batch_run(&s->batch, p, &s->error);
    margins_close(s);
    if (failed) return -1;
    leave_out_refused(s);
    for (size_t i = 0; i < s->count; i++) properties_note_if_full(&s->tests[i]->properties, &s->tests[i]->notes);
    if (tally_is_full(s->exercises))
        return error_set(&s->error, "the checks, faults and expectations have too many different names to count; "
                                    "split the suite, or give them the same names in all seeds");
    return 0;
}

void suite_announce_rest(const struct suite *s) {
    for (size_t i = 0; i < s->count; i++) announce(s, s->tests[i]);
}
