/* Turns the arguments of harrow test into tests. A file that cannot be loaded becomes a test with an error. */
#include "harness/search/suite/suite_internal.h"

#include <fnmatch.h>
#include <fts.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/embedded.h"
#include "targets/node/catalogue.h"

#define SEEDS_MAX UINT64_C(1000000000)
#define TEST_WEIGHT_MAX 4u

static struct test *add_test(struct suite *s, const char *file, const char *error) {
    struct test *t = xmalloc(sizeof *t);
    *t = (struct test){.file = xstrdup(file),
                       .name = xstrdup(file),
                       .error = error ? xstrdup(error) : NULL,
                       .weight = 1,
                       .figures = json_object(),
                       .baseline = VERDICT_VALID};
    ARRAY_ROOM(s->tests, s->count, s->capacity);
    return s->tests[s->count++] = t;
}

static void choose_seeds(const struct suite *s, struct test *t) {
    struct seed_range range = {1, 3};
    if (s->c->given[OPTION_BASELINE]) range.last = cli_real_time(s->c) ? 10 : 30;
    if (s->timed) range.last = SEEDS_MAX;
    if (s->c->given[OPTION_SEEDS]) range = s->c->seeds;
    if (t->source.seed_known) range.first = range.last = t->options.seed;
    t->options.seed = range.first;
    t->seeds = range.last - range.first < SEEDS_MAX ? range.last - range.first + 1 : SEEDS_MAX;
}

/* Loads a scenario and adds it as a test. If `script` is not NULL, sets *script, which the caller frees. */
static struct test *load_test(struct suite *s, const char *file, const struct cli *c, struct script **script) {
    struct error e = {{0}};
    struct source source;
    if (cli_source_load(&source, file, &e)) return add_test(s, file, e.text);
    struct test *t = add_test(s, source.name, NULL);
    t->source = source;
    t->options = cli_source_options(&t->source, c);
    choose_seeds(s, t);
    if (cli_source_check(&t->options, script, &e) || !target_get(t->options.target, &e)) t->error = xstrdup(e.text);
    return t;
}

/* If the scenario expects to catch a mutant, adds a test with that mutant, unless --mutant or --target excludes it. */
static void add_expectation(struct suite *s, struct test *t, const struct expectation *x) {
    const struct mutant *m = mutant_find(x->mutant);
    bool on_target = !*x->target || strcmp(x->target, t->options.target) == 0;
    if (*x->mutant && !m) {
        t->error = xformat("%s: expect: there is no mutant \"%s\"; `harrow mutants` lists them", t->file, x->mutant);
    } else if (on_target && strcmp(x->mutant, t->options.mutant) == 0) {
        if (!t->expected) t->expected = xstrdup(x->check);
    } else if (m && on_target && !s->c->given[OPTION_MUTANT]) {
        struct cli with_mutant = *s->c;
        const struct protocol *p;
        with_mutant.given[OPTION_MUTANT] = m->id;
        if (with_mutant.given[OPTION_TARGET] && target_find(t->options.target, m->id, &p, &m, NULL)) return;
        struct test *planted = load_test(s, t->file, &with_mutant, NULL);
        free(planted->name);
        planted->name = xformat("%s with %s", t->file, x->mutant);
        planted->expected = xstrdup(x->check);
    }
}

static void test_free(struct test *t) {
    for (size_t n = 0; n < t->results_count; n++) {
        free(t->results[n].check);
        free(t->results[n].why);
        free(t->results[n].run);
    }
    cli_source_free(&t->source);
    json_decref(t->figures);
    json_decref(t->findings);
    void *const owned[] = {t->file, t->name, t->error, t->expected, t->results, t->compared.data, t};
    for (size_t n = 0; n < sizeof owned / sizeof *owned; n++) free(owned[n]);
}

/* Returns what the scenario needs and the test's target or world lacks, or NULL. The caller frees it. */
static char *unmet_need(const struct test *t, const struct scenario *scenario) {
    const struct target *target = target_of(t->options.target);
    if (scenario_needs_program(scenario) && !target->is_program) return xstrdup("a node program");
    if (scenario->operation && !target_has_operation(target, scenario->operation))
        return xformat("a target file with the operation `%s`", scenario->operation);
    if (scenario->needs & FAULT_CORRUPTION && target->is_program) return xstrdup("messages that can be corrupted");
    if (scenario->needs & FAULT_SETTINGS && target->runs_in_process && !world_is_real_time(t->options.world))
        return xstrdup(fault_capability(FAULT_SETTINGS));
    if (scenario->needs & FAULT_NEW_CLUSTER && !target->restores) return xstrdup(fault_capability(FAULT_NEW_CLUSTER));
    if (scenario->needs & FAULT_NEW_CLUSTER && t->options.hosts.names) return xstrdup("all nodes on one machine");
    if ((scenario->needs >> FAULT_MEMBERS & 1 || scenario->world.spares) && !target->changes_members)
        return xstrdup("a target whose members can change");
    bool can_preempt = !target->runs_in_process && !world_is_real_time(t->options.world);
    return scenario->needs >> FAULT_PREEMPT & 1 && !can_preempt ? xstrdup(fault_capability(1u << FAULT_PREEMPT)) : NULL;
}

/* A collection of scenarios serves all targets. So unless a scenario was named, an unmet need is no reason to fail. */
static void add_file(struct suite *s, const char *file, bool is_named) {
    struct script *script = NULL;
    struct test *t = load_test(s, file, s->c, &script);
    char *need = is_named || t->error ? NULL : unmet_need(t, script_scenario(script));
    if (need) {
        fprintf(stderr, "left out %s: it needs %s\n", file, need);
        free(need);
        test_free(s->tests[--s->count]);
        script_free(script);
        return;
    }
    if (!t->error) t->note = cli_size_warning(script_scenario(script), t->options.target);
    for (size_t i = 0; !t->error && i < script_scenario(script)->expectations_count; i++)
        add_expectation(s, t, &script_scenario(script)->expectations[i]);
    script_free(script);
}

static int compare_entry_names(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* Returns whether the folder holds a run database. The Lua files in such a folder belong to runs, and are not tests. */
static bool has_rundb(const char *folder) {
    char *database = xformat("%s/harrow.db", folder), *of_one_run = xformat("%s/" RUNDB_RUN_FILE, folder);
    bool found = access(database, F_OK) == 0 || access(of_one_run, F_OK) == 0;
    free(database);
    free(of_one_run);
    return found;
}

static void add_folder(struct suite *s, const char *path) {
    struct error e;
    size_t before = s->count;
    FTS *tree = fts_open((char *[]){(char *)(uintptr_t)path, NULL}, FTS_LOGICAL | FTS_NOCHDIR, compare_entry_names);
    for (FTSENT *entry; tree && (entry = fts_read(tree));) {
        if (entry->fts_info == FTS_D) {
            bool skipped = entry->fts_name[0] == '.' || has_rundb(entry->fts_path);
            if (entry->fts_level > 0 && skipped) fts_set(tree, entry, FTS_SKIP);
        } else if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR) {
            error_set(&e, "cannot read the folder %s: %s", entry->fts_path, strerror(entry->fts_errno));
            add_test(s, entry->fts_path, e.text);
        } else if (entry->fts_info != FTS_DP && fnmatch("*.lua", entry->fts_name, FNM_PERIOD) == 0) {
            add_file(s, entry->fts_path, false);
        }
    }
    if (tree) fts_close(tree);
    error_set(&e, "the folder %s contains no scenario (*.lua)", path);
    if (s->count == before) add_test(s, path, e.text);
}

static void add_builtin_scenarios(struct suite *s) {
    for (size_t i = 0; i < embedded_files_count; i++)
        if (embedded_is_in(&embedded_files[i], "scenarios")) add_file(s, embedded_files[i].name, false);
}

static void add_argument(struct suite *s, const char *argument) {
    struct stat info;
    bool exists = stat(argument, &info) == 0;
    if (exists && S_ISDIR(info.st_mode))
        add_folder(s, argument);
    else if (!exists && (strcmp(argument, "scenarios") == 0 || strcmp(argument, "scenarios/") == 0))
        add_builtin_scenarios(s);
    else
        add_file(s, argument, true);
}

/* Raises each test's weight, which is its share of the --for time, by one for each stored failure of its scenario. */
static void set_weights(struct suite *s) {
    struct error ignored;
    struct run_info *runs = NULL;
    size_t count = 0;
    if (cli_list_runs(s->c, &runs, &count, &ignored)) return;
    for (struct test **t = s->tests; t < s->tests + s->count; t++)
        for (size_t i = 0; i < count && !(*t)->error && (*t)->weight < TEST_WEIGHT_MAX; i++)
            (*t)->weight += strcmp(runs[i].verdict, "invalid") == 0 && strcmp(runs[i].scenario_path, (*t)->file) == 0;
    run_infos_free(runs, count);
}

int suite_load(struct suite *s, struct error *e) {
    const struct cli *c = s->c;
    if (!s->timed && c->seeds.last - c->seeds.first >= SEEDS_MAX)
        return error_set(e,
                         "--seeds needs both limits and at most a billion seeds, as in --seeds 1..300; or add --for");
    for (size_t i = 0; i < c->arguments_count; i++) add_argument(s, c->arguments[i]);
    if (c->arguments_count == 0) add_builtin_scenarios(s);
    for (size_t i = 0; i < s->count; i++)
        if (!s->tests[i]->error && cli_prepare_process(&s->tests[i]->options, e)) return -1;
    for (size_t i = 0; i < s->count; i++) {
        struct test *t = s->tests[i];
        uint64_t first = 0, step = shard_is_part(c->shard) ? c->shard->count : 1;
        while (first < t->seeds && !shard_owns(c->shard, (uint64_t)i << 32 | first)) first++;
        t->due = (t->seeds - first + step - 1) / step;
        if (!t->error) shard_add_input(c->shard, &t->options);
    }
    if (s->timed) set_weights(s);
    return shard_open(c->shard, cli_out(c), e);
}

void suite_free(struct suite *s) {
    for (size_t i = 0; i < s->count; i++) test_free(s->tests[i]);
    free(s->tests);
    json_decref(s->baseline);
}
