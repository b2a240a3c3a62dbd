/* Judges a stored run again. Its facts include its checks, so neither the scenario nor the target file is needed.
 * Without facts, the stored scenario is loaded, and only its checks of the history run. */
#include "harness/run/recheck.h"

#include "base/file.h"
#include "harness/run/facts/collect.h"
#include "harness/run/facts/store.h"
#include "harness/run/judge/judge.h"
#include "harness/run/judge/log_rules/log_rules.h"

static void take_results(struct check_list *c, const struct history *h, struct recheck *out) {
    for (size_t i = c->count; i-- > 0;)
        if (c->items[i].source) out->deciding = i;
    for (size_t i = 0; i < c->count && !out->model; i++) {
        const char *model = scenario_check_model(c->items[i].source, h);
        if (model) out->model = xstrdup(model);
    }
    out->checks = checks_results(c);
    out->checks_count = c->count;
    const struct check_result *worst = deciding_check(out->checks, out->checks_count);
    if (worst) out->deciding = (size_t)(worst - out->checks);
    free(c->items);
}

static void repeat_all_checks(const struct facts *f, struct check_options limits, struct recheck *out) {
    struct check_list c = judge_facts(&(struct judge){.facts = f, .limits = limits});
    struct buffer note = {};
    for (size_t i = 0; i < c.count; i++)
        if (c.items[i].source && is_lua_check(c.items[i].source))
            buffer_printf(&note, "%s%s",
                          note.size ? ", " : "checks in Lua and check programs keep their results from the run: ",
                          c.items[i].result.name);
    out->note = (char *)note.data;
    take_results(&c, f->history, out);
}

static void repeat_history_checks(struct script *script, const struct target *target, const struct history *h,
                                  struct check_options limits, struct buffer *note, struct recheck *out) {
    const struct scenario *s = script_scenario(script);
    struct facts f = {.history = h};
    struct check_list c = {};
    const struct judge j = {.facts = &f, .limits = limits};
    const char *own_rule = nullptr;
    collect_scenario(s, s->target ? s->target : target, &f);
    buffer_printf(note, "; not repeated: ");
    for (size_t i = 0; i < s->checks_count; i++) {
        const struct scenario_check *k = &s->checks[i];
        if (is_lua_check(k) && !k->of_service) own_rule = k->name;
        if (is_lua_check(k) || k->kind == CHECK_SERVICE)
            buffer_printf(note, "%s, ", k->name);
        else
            list_scenario_check(&j, k, &c);
    }
    run_searches(&j, &c);
    buffer_printf(note, "the checks that harrow adds");

    /* A guessed model could ask for more than the scenario's own rule does. */
    if (c.count == 0 && own_rule)
        checks_insert(&c, 0,
                      check_result_new(own_rule, VERDICT_UNKNOWN,
                                       "a check in Lua cannot be repeated, nor can a check program; `harrow show` "
                                       "prints its result, and --model or --program applies another check"),
                      0);
    for (size_t i = 0; i < c.count; i++) result_require_evidence(&c.items[i].result);
    take_results(&c, h, out);
}

static int load_facts(const struct rundb *s, const char *run, struct history *h, struct facts *f, struct error *e) {
    char directory[4096];
    if (rundb_run_folder(s, run, directory, sizeof directory, e) || !folder_has(directory, FACTS_FILE))
        return error_set(e, "the run has no " FACTS_FILE);
    char *path = xformat("%s/" FACTS_FILE, directory);
    int failed = facts_load(path, h, f, e);
    free(path);
    return failed;
}

/* Whether all stored checks of this name have a new result. A model in Lua can have the name of a built-in one. */
static bool was_repeated(const char *name, const struct check_result *stored, size_t count, const struct recheck *r) {
    size_t before = 0, now = 0;
    for (size_t i = 0; i < count; i++) before += strcmp(stored[i].name, name) == 0;
    for (size_t i = 0; i < r->checks_count; i++) now += strcmp(r->checks[i].name, name) == 0;
    return now >= before;
}

/* Returns what speaks against a run without facts, apart from the checks that were repeated. */
static struct check_result stored_doubt(struct rundb *s, const struct run_info *info, const struct recheck *r) {
    static const char name[] = "stored";
    struct check_row *rows;
    size_t count;
    struct error e;
    if (strcmp(info->state, "failed") == 0)
        return check_result_new(name, VERDICT_UNKNOWN, "an error ended the run: %s", info->detail);
    if (rundb_checks(s, info->run, &rows, &count, &e)) return check_result_new(name, VERDICT_UNKNOWN, "%s", e.text);

    struct check_result *stored = run_checks_of_rows(rows, count), out = NOTHING_TO_REPORT;
    for (size_t i = 0; i < count; i++)
        if (was_repeated(stored[i].name, stored, count, r)) stored[i].verdict = VERDICT_VALID;
    const struct check_result *worst = deciding_check(stored, count);
    if (worst)
        out = check_result_new(name, VERDICT_UNKNOWN, "`%s` was %s in the run, and cannot be repeated: %s", worst->name,
                               verdict_name(worst->verdict), worst->detail);
    run_checks_free(stored, count);
    check_rows_free(rows, count);
    return out;
}

/*| @term stored [checks/check-details]
 *| Reports what `harrow check RUN` could not repeat, because the run has no usable facts.
 *|
 *| A run has no usable facts if it was killed, if it comes from [an early
 *| release](releases.md#promises-of-compatibility), or if its facts are damaged. `harrow check RUN` then applies
 *| only the scenario's built-in models to the history. It cannot repeat checks such as `available`.
 *|
 *| - If the scenario checks its history only in Lua or with programs, the verdict is unknown.
 *| - If the scenario does not check its history, or no longer loads, harrow chooses a model.
 *| - The verdict is at best unknown if an error ended the run, or if a check that was not valid could not be
 *|   repeated. The `stored` check then quotes the earlier result. */
struct recheck run_recheck(struct rundb *s, const struct run_info *info, struct history *h,
                           struct check_options limits) {
    struct recheck out = {};
    struct facts f = {};
    struct error e;
    if (load_facts(s, info->run, h, &f, &e) == 0) {
        repeat_all_checks(&f, limits, &out);
        facts_free(&f);
        return out;
    }

    struct buffer note = {};
    struct run_options o;
    buffer_printf(&note, "%s", e.text);
    struct stored_options *stored = run_options_of(info, &o, &e);
    if (stored) o.target = target_of(info->target);
    struct script *script = stored ? run_load_script(&o, &e) : nullptr;
    if (script)
        repeat_history_checks(script, o.target, h, limits, &note, &out);
    else
        buffer_printf(&note, "; none of its checks was repeated, since its scenario does not load: %s", e.text);
    out.note = (char *)note.data;
    out.doubt = stored_doubt(s, info, &out);
    script_free(script);
    stored_options_free(stored);
    return out;
}

void recheck_free(struct recheck *r) {
    run_checks_free(r->checks, r->checks_count);
    check_result_free(&r->doubt);
    free(r->model);
    free(r->note);
}

int run_models_load(const char *folder, struct history *h, struct run_models *out, struct error *e) {
    struct facts f;
    if (!folder_has(folder, FACTS_FILE)) return 0;
    char *path = xformat("%s/" FACTS_FILE, folder);
    int failed = facts_load(path, h, &f, e);
    free(path);
    if (failed) return -1;
    *out = scenario_checks_models(f.setup.checks, f.setup.checks_count, target_has_weak_reads(&f.setup.target), h);
    facts_free(&f);
    return 0;
}

char *run_states_before(const char *folder, struct history *h, const struct check_result *violation) {
    struct facts f;
    struct buffer table = {};
    char *path = xformat("%s/" FACTS_FILE, folder);
    if (facts_load(path, h, &f, &(struct error){""}) == 0) {
        print_states_before(&f, violation, &table);
        facts_free(&f);
    }
    free(path);
    return (char *)table.data;
}
