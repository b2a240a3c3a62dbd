/* harrow scenarios, targets, models and moments: the commands that list what harrow offers. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/embedded.h"
#include "checkers/transactions/transactions.h"
#include "targets/node/catalogue.h"
#include "targets/runtime/target_file.h"
#include "targets/target.h"

static json_t *scenario_json(const struct embedded_file *file) {
    struct error e = {};
    struct script *s = script_load(file->name, bytes_of(file->text, file->size), &(struct script_options){}, &e);
    const struct scenario *k = s ? script_scenario(s) : nullptr;
    const char *name = file->name + strlen("scenarios/");
    json_t *row = json_pack("{s:s%, s:s, s:o, s:i, s:f}", "name", name, strcspn(name, "."), "path", file->name, "doc",
                            json_text(k ? k->doc : e.text), "nodes", k ? (int)(k->world.nodes - k->world.spares) : 0,
                            "time", k ? (double)k->time_ns / 1e9 : 0.0);
    script_free(s);
    return row;
}

static int print_scenario(const struct cli *c, const char *name) {
    const struct embedded_file *file = embedded_find(text_printf("scenarios/%s.lua", name));
    if (!file) {
        struct error e;
        char *nearest = embedded_nearest("scenarios", name);
        error_no_such(&e, "scenario", name, nearest);
        free(nearest);
        return cli_fail(EXIT_USAGE, c, &e);
    }
    json_t *row = scenario_json(file);
    json_object_set_new(row, "text", json_text(file->text));
    if (!c->json) fputs(file->text, stdout);
    cli_print_json(c, row);
    return EXIT_VALID;
}

int command_scenarios(struct cli *c) {
    if (c->arguments_count) return print_scenario(c, c->arguments[0]);
    json_t *rows = json_array();
    for (size_t i = 0; i < embedded_files_count; i++)
        if (embedded_is_in(&embedded_files[i], "scenarios"))
            json_array_append_new(rows, scenario_json(&embedded_files[i]));
    return cli_print(c, "results.scenarios", rows);
}

/* Returns a target's settings. The first value of each is its default; a setting with one value accepts any text. */
static json_t *settings_json(const struct third_party_target *t) {
    json_t *array = json_array();
    size_t count;
    const struct third_party_setting *settings = third_party_settings_all(t, &count);
    for (size_t i = 0; i < count; i++) {
        json_t *values = json_array();
        for (size_t n = 0; n < settings[i].values_count; n++)
            json_array_append_new(values, json_text(settings[i].values[n]));
        json_array_append_new(array, json_pack("{s:s, s:o}", "name", settings[i].name, "values", values));
    }
    return array;
}

static json_t *protocol_settings_json(const struct protocol *p) {
    json_t *array = json_array();
    for (const struct protocol_setting *s = p->settings; s < p->settings + PROTOCOL_SETTINGS_MAX && s->name; s++) {
        json_t *values = json_array();
        for (size_t n = 0; n < PROTOCOL_VALUES_MAX && s->values[n].name; n++)
            json_array_append_new(values, json_text(s->values[n].name));
        json_array_append_new(array, json_pack("{s:s, s:o, s:s?}", "name", s->name, "values", values, "doc", s->doc));
    }
    return array;
}

/* Takes ownership of `settings`. */
static json_t *target_json(const char *name, const char *doc, const char *missing, json_t *settings) {
    return json_pack("{s:s, s:o, s:b, s:o, s:o}", "name", name, "doc", json_text(doc), "bundled",
                     protocol_find(name) != nullptr, "missing", json_text_or_null(missing), "settings", settings);
}

json_t *cli_shipped_targets(void) {
    json_t *rows = json_array();
    for (const struct embedded_file *file = embedded_files; file < embedded_files + embedded_files_count; file++) {
        struct error e = {};
        if (!embedded_is_in(file, "targets")) continue;
        const char *name = basename(file->name);
        const struct target *t = target_get(text_printf("%.*s", (int)strcspn(name, "."), name), &e);
        json_array_append_new(
            rows, t ? target_json(t->name, third_party_doc(t->file), target_missing(t), settings_json(t->file))
                    : target_json(file->name, "cannot be loaded", e.text, json_array()));
    }
    return rows;
}

int command_targets(struct cli *c) {
    json_t *rows = json_array(), *shipped = cli_shipped_targets();
    const struct protocol *p;
    for (size_t i = 0; (p = protocol_at(i)); i++)
        json_array_append_new(rows, target_json(p->name, p->doc, nullptr, protocol_settings_json(p)));
    json_array_extend(rows, shipped);
    json_decref(shipped);
    for (size_t i = json_array_size(rows); c->arguments_count && i-- > 0;)
        if (strcmp(json_text_at(json_array_get(rows, i), "name"), c->arguments[0]) != 0) json_array_remove(rows, i);
    if (json_array_size(rows)) return cli_print(c, "results.targets", rows);
    json_decref(rows);
    return cli_usage(c, "harrow has no target \"%s\"; `harrow targets` lists them", c->arguments[0]);
}

/* Takes ownership of `settings`. */
static void add_target_keys(json_t *keys, const char *target, json_t *settings) {
    for (size_t i = 0; i < json_array_size(settings); i++)
        json_object_set_new(json_array_get(settings, i), "target", json_string(target));
    json_array_extend(keys, settings);
    json_array_append_new(keys, json_pack("{s:s, s:s}", "name", target, "shipped", "target"));
    json_decref(settings);
}

static void add_scenario_keys(json_t *keys, const char *name, const struct embedded_file *file) {
    struct script *s = script_load(file->name, bytes_of(file->text, file->size), nullptr, nullptr);
    json_t *parameters = s ? json_loads(script_scenario(s)->options_json, 0, nullptr) : nullptr, *value;
    const char *key;
    json_object_foreach(parameters, key, value) {
        json_array_append_new(keys, json_pack("{s:s, s:s}", "name", key, "scenario", name));
    }
    json_array_append_new(keys, json_pack("{s:s, s:s}", "name", name, "shipped", "scenario"));
    json_decref(parameters);
    script_free(s);
}

json_t *cli_shipped_keys(void) {
    json_t *keys = json_array();
    const struct protocol *p;
    for (size_t i = 0; (p = protocol_at(i)); i++) add_target_keys(keys, p->name, protocol_settings_json(p));
    for (const struct embedded_file *file = embedded_files; file < embedded_files + embedded_files_count; file++) {
        const char *base = basename(file->name);
        char *name = xformat("%.*s", (int)strcspn(base, "."), base);
        if (embedded_is_in(file, "scenarios")) add_scenario_keys(keys, name, file);
        if (embedded_is_in(file, "targets") && target_of(name)->file)
            add_target_keys(keys, name, settings_json(target_of(name)->file));
        free(name);
    }
    return keys;
}

static json_t *model_options_json(const struct checker *model) {
    json_t *list = json_array();
    const struct model_option *o;
    for (size_t i = 0; (o = checker_option(model, i)) != nullptr; i++) {
        struct buffer values = {};
        option_print_values(o, &values);
        json_array_append_new(list, json_pack("{s:s, s:s, s:s%, s:s?}", "name", o->name, "doc", o->doc, "values",
                                              values.data, values.size, "default", o->fallback));
        buffer_free(&values);
    }
    return list;
}

static json_t *model_json(const struct checker *model) {
    struct buffer example = {};
    checker_print_example(model, &example);
    json_t *row = json_pack("{s:s, s:o, s:s, s:s, s:o, s:s%}", "name", model->name, "also", json_text(model->also),
                            "doc", model->doc, "operations", model->functions, "options", model_options_json(model),
                            "example", example.size ? (char *)example.data : "", example.size);
    buffer_free(&example);
    if (!model->takes_consistency) return row;
    json_t *names = json_array();
    for (size_t i = 0; consistency_name(i); i++) json_array_append_new(names, json_string(consistency_name(i)));
    json_object_set_new(row, "consistency", names);
    return row;
}

static int describe_model(const struct cli *c, const char *name) {
    struct error e;
    struct buffer text = {};
    const struct checker *model = checker_find(name);
    if (!model && refuse_check_name(name, &e)) return cli_fail(EXIT_USAGE, c, &e);
    checker_describe(model, &text);
    if (!c->json) printf("%.*s", (int)text.size, (const char *)text.data);
    buffer_free(&text);
    cli_print_json(c, json_pack("[o]", model_json(model)));
    return EXIT_VALID;
}

int command_models(struct cli *c) {
    if (c->arguments_count) return describe_model(c, c->arguments[0]);
    size_t count;
    const struct checker *all = checkers_all(&count);
    json_t *models = json_array();
    for (size_t i = 0; i < count; i++) json_array_append_new(models, model_json(&all[i]));
    if (c->json) return cli_print(c, nullptr, models);
    json_t *consistencies = json_array();
    for (size_t i = 0; consistency_name(i); i++)
        json_array_append_new(consistencies,
                              json_pack("{s:s, s:s}", "name", consistency_name(i), "doc", consistency_doc(i)));
    return cli_print(c, "results.models", json_pack("{s:o, s:o}", "models", models, "consistencies", consistencies));
}

int command_moments(struct cli *c) {
    const char *name = c->arguments_count ? c->arguments[0] : protocol_at(0)->name, *texts[MOMENTS_MAX] = {};
    struct error e;
    struct source source; /* the values are those that a hunt accepts */
    if (cli_source_load(&source, "anything", &e)) return cli_fail(EXIT_INTERNAL, c, &e);
    struct run_options o = cli_source_options(&source, c, name);
    const struct target *t = o.sets_count && scenario_check(&o, nullptr, &e) ? nullptr : target_load(o.target, &e);
    scenario_source_free(&source);
    if (!t) return cli_usage(c, "%s", e.text);
    json_t *array = json_array();
    target_all_moments(t, true, texts);
    for (size_t i = 0; i < MOMENTS_MAX; i++)
        if (texts[i]) json_array_append_new(array, json_text(texts[i]));
    return cli_print(c, "results.moments", array);
}
