/* harrow check and harrow convert: the commands on a history from a file or from the run database. harrow check uses
 * the public library of checkers (checkers/harrow-check.h). */
#include "harness/cli/cli.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/extensions.h"
#include "base/file.h"
#include "checkers/harrow-check.h"
#include "checkers/readings/readings.h"
#include "checkers/synonyms.h"
#include "harness/cli/check_sources.h"
#include "harness/cli/history_folders.h"
#include "harness/run/facts/store.h"
#include "harness/run/judge/judge.h"
#include "harness/run/recheck.h"
#include "history/formats/origin.h"

/* Applies --map, then --rename and --ignore. Adds a caveat if `file` is a doubtful choice from a folder. */
static int apply_renamings(const struct cli *c, const char *file, struct history *h, struct error *e) {
    const char *map = c->given[OPTION_MAP];
    char *name = nullptr;
    struct bytes text = {};
    if (is_folder(c->arguments[0])) note_choice_of_file(c->arguments[0], file, h);
    if (map && access(map, F_OK)) return error_set(e, "--map: the file %s does not exist", map);
    bool failed = map && (script_find(map, &name, &text, e) || script_map_history(name, text, h, e));
    free(name);
    free((void *)(uintptr_t)text.data);
    return failed ? -1 : history_rename(h, c->renamings, c->renamings_count, e);
}

struct check_state {
    harrow_history *history;
    char *name;           /* the path of the file, or the id of the run */
    const char *model;    /* the model that --model names, or the detected model */
    struct run_info info; /* info.run is NULL for a file */
    struct found_order order;
    bool ordered;
    uint64_t deadline_ms;  /* 0: the default */
    bool is_other_reading; /* only its verdict matters */
    bool needs_form;       /* the error may come from names that harrow does not know */
    bool wants_own_checks; /* those of a stored run */
    struct recheck own;
    json_t *own_json; /* their results, or NULL if a model was applied instead */
    struct rundb *rundb;
    struct run_models models; /* of the run that wrote the file, unless the user asks for another check */
};

static void check_state_free(struct check_state *k) {
    found_order_free(&k->order);
    harrow_history_free(k->history);
    run_info_free(&k->info);
    free(k->name);
    recheck_free(&k->own);
    json_decref(k->own_json);
    rundb_close(k->rundb);
}

static int load_stored_run(struct cli *c, struct check_state *k, struct error *e) {
    struct error inner = {};
    struct rundb *s = k->rundb = cli_open_rundb(c, true, &inner);
    if (!s) return error_set(e, "%s is neither a file nor a stored run (%.400s)", c->arguments[0], inner.text);
    int failed =
        rundb_find(s, c->arguments[0], &k->info, e) || rundb_load(s, k->info.run, library_history(k->history), e);
    if (failed) return failed;
    k->name = xstrdup(k->info.run);
    run_info_name_nodes(&k->info);
    return 0;
}

static int load_run_folder(struct cli *c, struct check_state *k, struct error *e) {
    k->rundb = store_find_run(cli_rundb_path(c), c->arguments[0], true, &k->info, e);
    if (!k->rundb) return -1;
    k->name = xstrdup(k->info.run);
    return rundb_load(k->rundb, k->info.run, library_history(k->history), e);
}

static bool is_lua_file(const char *model) {
    return model && has_extension(bytes_str(model), ".lua");
}

static int prepare_import(const struct cli *c, harrow_history *h, enum import_purpose purpose, struct error *e) {
    library_set_purpose(h, purpose);
    if (c->given[OPTION_MAP]) library_keep_records(h);
    for (size_t i = 0; i < c->fields_count; i++)
        if (harrow_history_field(h, c->fields[i])) return error_set(e, "%s", harrow_history_error(h));
    return 0;
}

static int load_files(const struct cli *c, struct check_state *k, struct error *e) {
    struct history_file *files = history_file_at(k->name);
    for (size_t i = 1; i < c->arguments_count; i++) history_file_add(files, c->arguments[i]);
    if (library_import(k->history, files, c->given[OPTION_FORMAT]) == 0) return 0;
    k->needs_form = true;
    return error_set(e, "%s", harrow_history_error(k->history));
}

/* Loads what the arguments name: files, standard input, the history in a folder, or else a stored run. */
static int load_input(struct cli *c, struct check_state *k, enum import_purpose purpose, struct error *e) {
    const char *path = c->arguments[0];
    bool standard_input = strcmp(path, "-") == 0;
    progress_show("reading the history");
    k->history = harrow_history_new();
    if (prepare_import(c, k->history, purpose, e)) return -1;
    if (c->arguments_count > 1) {
        k->name = xstrdup(path);
        return load_files(c, k, e);
    }
    if (!standard_input && access(path, F_OK)) {
        if (c->fields_count)
            return error_set(e, "the file %s does not exist, and --field does not apply to a stored run", path);
        return load_stored_run(c, k, e);
    }
    if (k->wants_own_checks && folder_has(path, RUNDB_RUN_FILE)) return load_run_folder(c, k, e);
    k->name = standard_input || !is_folder(path) ? xstrdup(path) : find_history(path);
    if (!k->name && folder_has(path, FACTS_FILE)) return load_run_folder(c, k, e); /* from --no-report */
    if (!k->name)
        return error_set(e,
                         "found no history.edn, history.jsonl or history.txt in the directory %s or its latest run; "
                         "name the history file itself",
                         path);
    return load_files(c, k, e);
}

/* The user's own model or check gets the names and values of the file. */
static int adapt_history(const struct cli *c, struct check_state *k, struct error *e) {
    const char *model = c->given[OPTION_MODEL];
    const struct checker *named = model && !is_lua_file(model) ? checker_find(model) : nullptr;
    if (apply_renamings(c, k->name, library_history(k->history), e)) return -1;
    if ((model && !named) || c->given[OPTION_PROGRAM]) return 0;
    if (adopt_synonyms(library_history(k->history), named, e)) return -1;
    if (k->info.run || c->given[OPTION_INITIAL]) return 0;
    adopt_numbers_as_text(library_history(k->history));
    return adopt_empty_strings(library_history(k->history), k->name, e);
}

/* Returns --deadline in milliseconds, rounded up so that a tiny value does not become 0, which means the default. */
static uint64_t deadline_ms(const struct cli *c) {
    return (c->number[OPTION_DEADLINE] + NS_PER_MS - 1) / NS_PER_MS;
}

/* Takes over the result of the user's own model or check. */
static harrow_result *finish_own_result(const struct check_state *k, struct check_result *r) {
    const char *caveats = library_history(k->history)->caveats;
    result_require_evidence(r);
    if (r->verdict == VERDICT_VALID && !(r->detail && *r->detail)) detail_append(r, "it found no violation");
    if (caveats) result_caveat(r, "%s", caveats);
    return library_result(r);
}

static harrow_result *check_with_program(const struct cli *c, struct check_state *k) {
    const char *const argv[] = {"/bin/sh", "-c", c->given[OPTION_PROGRAM], nullptr};
    const struct check_program p = {argv, ".", k->deadline_ms ? k->deadline_ms * NS_PER_MS : CHECK_PROGRAM_TIMEOUT_NS};
    struct check_result r;
    k->model = c->given[OPTION_PROGRAM];
    catch_interrupts(); /* the program has its own process group, so ^C does not reach it */
    script_check_program("program", &p, library_history(k->history), &interrupt_count, &r);
    return finish_own_result(k, &r);
}

/* Checks with a model or a check function that the user wrote in Lua. */
static harrow_result *check_with_lua_model(struct cli *c, struct check_state *k, struct error *e) {
    const struct check_options o = {.deadline_ms = k->deadline_ms,
                                    .memory_bytes_max = c->number[OPTION_MEMORY],
                                    .verdict_only = c->given[OPTION_NO_EXPLAIN] || k->is_other_reading,
                                    .order = c->given[OPTION_ORDER] ? &k->order : nullptr};
    const char *path = k->model = c->given[OPTION_MODEL];
    struct check_result r;
    char *name = nullptr;
    struct bytes text = {};
    if (access(path, F_OK)) {
        error_set(e, "the file %s does not exist; --model takes a name that `harrow models` lists, or a Lua file",
                  path);
        return nullptr;
    }
    if (script_find(path, &name, &text, e)) return nullptr;
    struct script *s = script_load_model(name, text, e);
    bool is_function = s && script_scenario(s)->checks_count;
    harrow_result *result = nullptr;
    if (is_function && c->given[OPTION_ORDER]) {
        error_set(e, "--order needs a model, but %s returns a check function", path);
    } else if (is_function) {
        script_check(s, 0, library_history(k->history), &r);
        r.is_custom = true;
        result = finish_own_result(k, &r);
    } else if (s) {
        script_check_model(s, 0, library_history(k->history), &o, &r);
        result = finish_own_result(k, &r);
    }
    k->ordered = result && c->given[OPTION_ORDER] && harrow_result_verdict(result) == HARROW_VALID;
    if (k->ordered) found_order_merge(&k->order, library_history(k->history));
    script_free(s);
    free(name);
    free((void *)(uintptr_t)text.data);
    return result;
}

static bool ignores_fields(const struct check_state *k) {
    const struct origin *origin = library_history(k->history)->origin;
    return origin && origin->ignores_fields;
}

/* Checks against a built-in model. Returns NULL on an error. */
static harrow_result *check_with_builtin_model(struct cli *c, struct check_state *k, struct error *e) {
    const harrow_options o = {.size = sizeof o,
                              .deadline_ms = k->deadline_ms,
                              .memory_bytes_max = c->number[OPTION_MEMORY],
                              .consistency = c->given[OPTION_CONSISTENCY],
                              .verdict_only = c->given[OPTION_NO_EXPLAIN] || k->is_other_reading,
                              .initial = c->given[OPTION_INITIAL]};
    bool choose = !c->given[OPTION_MODEL] && !c->given[OPTION_INITIAL] &&
                  !k->info.run; /* harrow's own histories are not ambiguous */
    k->model = c->given[OPTION_MODEL] ? c->given[OPTION_MODEL] : harrow_check_guess(k->history, &o);
    harrow_result *r = library_check(k->history, choose ? nullptr : k->model, choose, &o);
    k->needs_form = !k->model && ignores_fields(k);
    if (!r) error_set(e, "%s", harrow_history_error(k->history));
    if (!r || !c->given[OPTION_ORDER] || k->is_other_reading || harrow_result_verdict(r) != HARROW_VALID) return r;
    k->ordered = library_order(k->history, k->model, &o, &k->order); /* if that fails, the verdict stays valid */
    if (!k->ordered) fprintf(stderr, "harrow check: --order: %s\n", harrow_history_error(k->history));
    return r;
}

/* Maelstrom's history.edn can lack the results of polls that its history.txt has. Replaces k and the undecided result
 * r if the history.txt beside k's file gives a verdict. */
static harrow_result *retry_with_history_txt(struct cli *c, struct check_state *k, harrow_result *r) {
    struct check_state text = {.history = harrow_history_new(),
                               .deadline_ms = k->deadline_ms,
                               .name = xformat("%s/history.txt", dirname(strdupa(k->name)))};
    struct error ignored = {};
    harrow_result *other = nullptr;
    if (!harrow_history_import_file(text.history, text.name, nullptr) && !adapt_history(c, &text, &ignored)) {
        history_caveat(library_history(text.history), "this is the verdict on history.txt, because %s gave none",
                       basename(strdupa(k->name)));
        other = check_with_builtin_model(c, &text, &ignored);
    }
    bool decided = other && harrow_result_verdict(other) != HARROW_UNKNOWN;
    check_state_free(decided ? k : &text);
    harrow_result_free(decided ? r : other);
    if (decided) *k = text;
    return decided ? other : r;
}

/* These options change the history, or are about one model. */
static bool asks_for_model(const struct cli *c) {
    return c->given[OPTION_MODEL] || c->given[OPTION_CONSISTENCY] || c->given[OPTION_INITIAL] ||
           c->given[OPTION_ORDER] || c->given[OPTION_MAP] || c->renamings_count || c->fields_count ||
           c->given[OPTION_PROGRAM];
}

/* An export names the models of its run. For a stored run, and the history.jsonl of 0.5.0 or earlier, its facts do. */
static void find_run_models(const struct cli *c, struct check_state *k) {
    struct history *h = library_history(k->history);
    struct error e;
    char folder[4096];
    if (asks_for_model(c) || c->arguments_count > 1) return;
    if (h->origin) k->models = h->origin->models;
    if (k->models.count || (!k->info.run && strcmp(basename(strdupa(k->name)), "history.jsonl") != 0)) return;
    if (!k->info.run) snprintf(folder, sizeof folder, "%s", dirname(strdupa(k->name)));
    if ((k->info.run && rundb_run_folder(k->rundb, k->info.run, folder, sizeof folder, &e)) ||
        run_models_load(folder, h, &k->models, &e))
        history_caveat(h, "the models of the run are not known: %s", e.text);
}

/* Returns the first of the worst results. harrow wrote the file, so its names and values need no interpretation. */
static harrow_result *check_with_run_models(const struct cli *c, struct check_state *k, struct error *e) {
    const struct history *h = library_history(k->history);
    harrow_result *worst = nullptr;
    for (const struct run_model *m = k->models.all; m < k->models.all + k->models.count; m++) {
        const harrow_options o = {.size = sizeof o,
                                  .deadline_ms = k->deadline_ms,
                                  .memory_bytes_max = c->number[OPTION_MEMORY],
                                  .consistency =
                                      m->consistency == NO_STRING ? nullptr : history_text(h, m->consistency),
                                  .verdict_only = c->given[OPTION_NO_EXPLAIN] != nullptr};
        harrow_result *r = library_check(k->history, history_text(h, m->name), false, &o);
        if (!r) {
            error_set(e, "%s names a model, but %s", k->name, harrow_history_error(k->history));
            harrow_result_free(worst);
            return nullptr;
        }
        bool is_worse = !worst || harrow_result_verdict(r) > harrow_result_verdict(worst);
        harrow_result_free(is_worse ? worst : r);
        if (is_worse) worst = r, k->model = history_text(h, m->name);
    }
    return worst;
}

/* Returns the result that decides, or NULL if no check of the run could be repeated. */
static harrow_result *repeat_own_checks(const struct cli *c, struct check_state *k) {
    const struct check_options limits = {.deadline_ms = deadline_ms(c),
                                         .memory_bytes_max = c->number[OPTION_MEMORY],
                                         .verdict_only = c->given[OPTION_NO_EXPLAIN]};
    k->own = run_recheck(k->rundb, &k->info, library_history(k->history), limits);
    if (k->own.checks_count == 0) return nullptr;
    k->model = k->own.model;
    k->own_json = run_checks_json(k->own.checks, k->own.checks_count);
    harrow_result *r = library_result(&k->own.checks[k->own.deciding]);
    k->own.checks[k->own.deciding] = (struct check_result){};
    return r;
}

static harrow_result *check_with_model(struct cli *c, struct check_state *k, struct error *e) {
    if (c->given[OPTION_PROGRAM]) return check_with_program(c, k);
    return (is_lua_file(c->given[OPTION_MODEL]) ? check_with_lua_model : check_with_builtin_model)(c, k, e);
}

struct other_reading {
    struct cli *c;
    char *name;
};

static int adapt_other_reading(void *context, harrow_history *h, struct error *e) {
    const struct other_reading *o = context;
    return adapt_history(o->c, &(struct check_state){.history = h, .name = o->name}, e);
}

static harrow_result *check_other_reading(void *context, harrow_history *h, uint64_t deadline_ms) {
    const struct other_reading *o = context;
    struct check_state k = {.history = h, .name = o->name, .deadline_ms = deadline_ms, .is_other_reading = true};
    harrow_result *r = check_with_model(o->c, &k, &(struct error){""});
    found_order_free(&k.order);
    return r;
}

static harrow_result *check_history(struct cli *c, struct check_state *k, struct error *e) {
    progress_show("checking %u operations", harrow_history_count(k->history));
    harrow_result *own = k->info.run && k->wants_own_checks ? repeat_own_checks(c, k) : nullptr;
    if (own) return own;
    if (!k->info.run) find_run_models(c, k);
    if (k->models.count) return check_with_run_models(c, k, e);
    if (adapt_history(c, k, e)) return nullptr;
    uint64_t start_ns = library_now_ns();
    harrow_result *r = check_with_model(c, k, e);
    if (!r) return nullptr;
    bool undecided_log = harrow_result_verdict(r) == HARROW_UNKNOWN && strcmp(harrow_result_check(r), "log") == 0;
    if (undecided_log && is_folder(c->arguments[0])) r = retry_with_history_txt(c, k, r);

    const struct library_steps steps = {&(struct other_reading){c, k->name}, adapt_other_reading, check_other_reading};
    library_review(k->history, &steps, library_time_left_ms(k->deadline_ms, start_ns), r);
    k->ordered &= harrow_result_verdict(r) == HARROW_VALID;
    return r;
}

static harrow_result *apply_stored_doubt(struct check_state *k, harrow_result *r) {
    if (!k->own.doubt.name || harrow_result_verdict(r) == HARROW_INVALID) return r;
    harrow_result_free(r);
    r = library_result(&k->own.doubt);
    k->own.doubt = (struct check_result){};
    return r;
}

static const char *format_name(const struct check_state *k) {
    return k->info.run ? "store" : harrow_history_format(k->history);
}

static json_t *integers_json(const uint32_t *ops, size_t count) {
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) json_array_append_new(list, json_integer(ops[i]));
    return list;
}

static void print_check_json(const struct cli *c, const struct check_state *k, const harrow_result *r) {
    const uint32_t *ops;
    size_t ops_count = harrow_result_operations(r, &ops);
    json_t *root =
        json_pack("{s:o, s:o, s:o, s:s, s:o, s:o, s:I, s:b, s:o, s:s}", "history", json_text(k->name), "model",
                  json_text(k->model), "check", json_text(harrow_result_check(r)), "verdict",
                  harrow_verdict_name(harrow_result_verdict(r)), "detail", json_text(harrow_result_detail(r)),
                  "explanation", json_text(harrow_result_explanation(r)), "operations",
                  (json_int_t)harrow_history_count(k->history), "cut_short", harrow_history_cut_short(k->history),
                  "ops", integers_json(ops, ops_count), "format", format_name(k));
    json_add_evidence(root, library_result_inside(r));
    add_sources_json(c, k->history, r, root);
    if (k->own_json) json_object_set(root, "checks", k->own_json);
    if (k->own.note) json_object_set_new(root, "not_repeated", json_text(k->own.note));
    if (c->given[OPTION_ORDER])
        json_object_set_new(root, "order", k->ordered ? integers_json(k->order.ops, k->order.count) : json_null());
    cli_print_json(c, root);
}

/* Prints the detected format and model, and the other models that fit. */
static void print_detected_model(const struct check_state *k, FILE *out) {
    if (!k->model || harrow_history_count(k->history) == 0) return;
    fprintf(out, "detected format %s, model %s", format_name(k), k->model);
    bool others = false;
    for (size_t i = 0; harrow_check_name(i); i++) {
        if (!harrow_check_understands(k->history, i) || strcmp(harrow_check_name(i), k->model) == 0) continue;
        fprintf(out, "%s%s", others ? ", " : "; the operations also fit --model ", harrow_check_name(i));
        others = true;
    }
    fprintf(out, "\n");
}

static void print_run_models(const struct check_state *k, FILE *out) {
    const struct history *h = library_history(k->history);
    fprintf(out, "detected format %s, model%s", format_name(k), plural(k->models.count));
    for (const struct run_model *m = k->models.all; m < k->models.all + k->models.count; m++) {
        fprintf(out, "%s %s", m == k->models.all ? "" : ",", history_text(h, m->name));
        if (m->consistency != NO_STRING) fprintf(out, " (%s)", history_text(h, m->consistency));
    }
    fprintf(out, ", as in the run; `harrow check RUN` repeats its other checks, too\n");
}

/* Checks of the same name get numbers, as in a suite. */
static char *label_of(const json_t *checks, size_t index) {
    const char *name = json_text_at(json_array_get(checks, index), "name");
    size_t count = 0, number = 0;
    for (size_t i = 0; i < json_array_size(checks); i++) {
        count += strcmp(json_text_at(json_array_get(checks, i), "name"), name) == 0;
        if (i == index) number = count;
    }
    return count > 1 ? xformat("%s #%zu", name, number) : xstrdup(name);
}

/* Lists the run's checks by verdict. The reason of the deciding check follows later. */
static void print_own_checks(const struct check_state *k, bool with_reasons, FILE *out) {
    const json_t *checks = k->own_json;
    for (enum verdict v = VERDICT_VALID; v <= VERDICT_INVALID; v++) {
        struct buffer names = {}, reasons = {};
        for (size_t i = 0; i < json_array_size(checks); i++) {
            const json_t *check = json_array_get(checks, i);
            if (cli_parse_verdict(json_text_at(check, "verdict")) != v) continue;
            char *label = label_of(checks, i);
            buffer_printf(&names, "%s%s", names.size ? ", " : "", label);
            if (with_reasons && v != VERDICT_VALID && i != k->own.deciding)
                buffer_printf(&reasons, "%s: %s\n", label, json_text_at(check, "detail"));
            free(label);
        }
        if (names.size) print_fitted(out, "%-8s %s\n", verdict_name(v), (const char *)names.data);
        print_indented(out, (char *)reasons.data, "    ");
        buffer_free(&reasons);
        buffer_free(&names);
    }
}

static void print_order(const struct check_state *k, FILE *out) {
    struct buffer text = {};
    buffer_printf(&text, "A valid order of the operations (model %s):\n", k->model);
    check_print_ops(library_history(k->history), k->order.ops, k->order.count, &text);
    fprintf(out, "%.*s\n", (int)text.size, (const char *)text.data);
    buffer_free(&text);
}

static void print_input_name(const struct cli *c, const struct check_state *k, FILE *out) {
    size_t more = c->arguments_count - 1;
    fputs(k->name, out);
    if (more) fprintf(out, " and %zu more file%s", more, plural(more));
}

static void print_check_text(struct cli *c, const struct check_state *k, const harrow_result *r) {
    FILE *out = cli_out(c);
    uint64_t order_lost = harrow_history_order_lost(k->history);
    if (!c->quiet) {
        print_input_name(c, k, out);
        fprintf(out, ": %u operation%s%s\n", harrow_history_count(k->history), plural(harrow_history_count(k->history)),
                harrow_history_cut_short(k->history) ? "; the last line is incomplete and was ignored" : "");
        print_own_checks(k, !cli_is_brief(c), out);
        if (!c->given[OPTION_MODEL] && !c->given[OPTION_PROGRAM] && !k->own_json)
            (k->models.count ? print_run_models : print_detected_model)(k, out);
        if (order_lost)
            print_fitted(
                out,
                "note: events with the same time as the event before them: %lu; harrow treats them as concurrent\n",
                order_lost);
        if (k->info.run && strcmp(k->info.state, "done") != 0)
            fprintf(out, "the run %s %s; harrow checks the part that was recorded\n",
                    strcmp(k->info.state, "failed") == 0 ? "has" : "is", k->info.state);
        if (*harrow_result_explanation(r)) {
            print_counterexample(c, library_result_inside(r), "", SCREEN_LINES - (k->own_json ? 9 : 6));
            fputc('\n', out);
            print_source_lines(c, k->history, r);
        }
    }
    if (k->ordered && !c->json && !c->quiet) print_order(k, out);
    if (k->own.note) print_fitted(out, "note     %s\n", k->own.note);
    const struct check_result *inside = library_result_inside(r);
    char *why = xformat("%s%s: %s", location_prefix(inside).text, harrow_result_check(r), harrow_result_detail(r));
    fprintf(out, "verdict  %s\n", cli_verdict_text((enum verdict)harrow_result_verdict(r), out));
    print_why(c, "why      ", inside, why, &(struct failure_story){});
    free(why);
    print_remedies(c, r);
    if (!c->quiet && library_remedies(r)->has_open_question && ignores_fields(k)) print_field_form(c, k->history, out);
}

int command_check(struct cli *c) {
    struct error e = {};
    struct check_state k = {.wants_own_checks = !asks_for_model(c), .deadline_ms = deadline_ms(c)};
    harrow_result *r = nullptr;
    const char *html = c->given[OPTION_HTML];
    int status = EXIT_USAGE;
    if (c->given[OPTION_PROGRAM] && (c->given[OPTION_MODEL] || c->given[OPTION_CONSISTENCY] ||
                                     c->given[OPTION_INITIAL] || c->given[OPTION_ORDER] || c->given[OPTION_MEMORY]))
        return cli_usage(c, "--program cannot be combined with --model, --consistency, --initial, --order or --memory");
    if (html && result_check_writable(html, &e)) return cli_fail(status, c, &e);
    bool is_own = c->given[OPTION_PROGRAM] || is_lua_file(c->given[OPTION_MODEL]);
    if (load_input(c, &k, is_own ? IMPORT_FOR_USER : IMPORT_FOR_MODELS, &e) || !(r = check_history(c, &k, &e))) {
        cli_fail(status, c, &e);
        if (k.needs_form) print_field_form(c, k.history, stderr);
    } else {
        r = apply_stored_doubt(&k, r);
        status = verdict_status((enum verdict)harrow_result_verdict(r));
        print_check_text(c, &k, r);
        if (c->json) print_check_json(c, &k, r);
        if (html && report_counterexample(html, k.name, library_history(k.history), library_result_inside(r), &e))
            status = cli_write_failed(status, c, &e);
    }
    harrow_result_free(r);
    check_state_free(&k);
    return status;
}

/* Writes a temporary file and renames it, so that a failure leaves the old file intact. Devices, pipes and symbolic
 * links are written in place. */
static int export_to_file(const struct history *h, const struct run_models *models, enum history_format format,
                          const char *path, struct error *e) {
    struct stat info;
    bool in_place = lstat(path, &info) == 0 && !S_ISREG(info.st_mode);
    char *file = in_place ? xstrdup(path) : xformat("%s.%ld.tmp", path, (long)getpid());
    FILE *out = fopen(file, "we");
    int rc = out ? history_export_with_models(h, models, format, out, e)
                 : error_set(e, "cannot write %s: %s", path, strerror(errno));
    if (out && fclose(out) && rc == 0) rc = error_set(e, "cannot write %s: %s", path, strerror(errno));
    if (!in_place && rc == 0 && rename(file, path)) rc = error_set(e, "cannot write %s: %s", path, strerror(errno));
    if (!in_place && rc) unlink(file);
    free(file);
    return rc;
}

int command_convert(struct cli *c) {
    struct check_state k = {};
    struct error e = {};
    enum history_format to = (enum history_format)cli_number(c, OPTION_TO, FORMAT_JSONL);
    const char *output = c->given[OPTION_OUTPUT];
    int status = EXIT_VALID;
    /* A map that was written for `check` with a built-in model must get the same values here. */
    enum import_purpose purpose = c->given[OPTION_MAP] ? IMPORT_FOR_MODELS : IMPORT_FOR_EXPORT;
    if ((output && result_check_writable(output, &e)) || load_input(c, &k, purpose, &e) ||
        apply_renamings(c, k.name, library_history(k.history), &e)) {
        status = cli_fail(EXIT_USAGE, c, &e);
        if (k.needs_form) print_field_form(c, k.history, stderr);
    } else {
        const struct history *h = library_history(k.history);
        find_run_models(c, &k);
        if (!c->quiet) {
            print_input_name(c, &k, stderr);
            fprintf(stderr, ": %s, %u operation%s%s%s\n", format_name(&k), h->count, plural(h->count),
                    h->caveats ? "; " : "", h->caveats ? h->caveats : "");
        }
        if (h->origin && origin_has_doubts(h->origin))
            fprintf(stderr, "note: the output has only one reading of this file; `harrow check` on the original tells "
                            "whether the verdict depends on that\n");
        if (output ? export_to_file(h, &k.models, to, output, &e)
                   : history_export_with_models(h, &k.models, to, stdout, &e))
            status = cli_write_failed(status, c, &e);
    }
    check_state_free(&k);
    return status;
}
