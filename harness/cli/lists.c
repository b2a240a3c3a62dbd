/* harrow scenarios, targets, models and moments: the commands that list what harrow offers. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/embedded.h"
#include "checkers/transactions/transactions.h"
#include "targets/node/catalogue.h"
#include "targets/runtime/target_file.h"
#include "targets/target.h"

static void list_scenario(struct cli *c, const struct embedded_file *file, json_t *array) {
    struct error e = {{0}};
    struct script_options o = {0};
    struct script *s = script_load(file->name, bytes_of(file->text, file->size), &o, &e);
    const struct scenario *k = s ? script_scenario(s) : NULL;
    char *name = xstrdup(file->name + strlen("scenarios/"));
    name[strlen(name) - strlen(".lua")] = 0;
    if (c->json)
        json_array_append_new(array, json_pack("{s:s, s:s, s:o, s:I, s:f}", "name", name, "path", file->name, "doc",
                                               json_text(k ? k->doc : e.text), "nodes",
                                               (json_int_t)(k ? k->world.nodes - k->world.spares : 0), "time",
                                               k ? (double)k->time_ns / 1e9 : 0.0));
    else if (k)
        printf("%-21s %2u nodes %5.0f s  %s\n", name, k->world.nodes - k->world.spares, (double)k->time_ns / 1e9,
               k->doc ? k->doc : "");
    else
        printf("%-21s does not load: %s\n", name, e.text);
    free(name);
    if (s) script_free(s);
}

int command_scenarios(struct cli *c) {
    json_t *array = json_array();
    for (size_t i = 0; i < embedded_files_count; i++)
        if (embedded_is_in(&embedded_files[i], "scenarios")) list_scenario(c, &embedded_files[i], array);
    cli_print_json(c, array);
    return EXIT_VALID;
}

/* Prints the settings as --target takes them, in lines that begin below the target's description. */
static void print_settings(const json_t *settings) {
    enum { INDENT = 15, WRAP_COLUMN = 80 };
    size_t i, n;
    int column = 0;
    json_t *setting, *value;
    json_array_foreach(settings, i, setting) {
        column += printf("%*s:%s=", column ? 0 : INDENT, "", json_string_at(setting, "name"));
        json_array_foreach(json_object_get(setting, "values"), n, value) {
            column += printf("%s%s", n ? "|" : "", json_string_value(value));
        }
        if (column < WRAP_COLUMN && i + 1 < json_array_size(settings)) continue;
        putchar('\n');
        column = 0;
    }
}

/* Appends a target to `array` and, without --json, prints it. Takes ownership of `settings`. */
static void list_target(struct cli *c, const char *name, const char *doc, const char *missing, json_t *settings,
                        json_t *array) {
    json_array_append_new(array, json_pack("{s:s, s:o, s:b, s:o, s:o}", "name", name, "doc", json_text(doc), "bundled",
                                           protocol_find(name) != NULL, "missing", json_text_or_null(missing),
                                           "settings", settings));
    if (c->json) return;
    printf("%-14s %s%s%s%s\n", name, doc, missing ? " (" : "", missing ? missing : "", missing ? ")" : "");
    size_t i;
    json_t *setting;
    print_settings(settings);
    json_array_foreach(settings, i, setting) {
        const char *text = json_string_at(setting, "doc");
        if (text) printf("%15s%s: %s\n", "", json_string_at(setting, "name"), text);
    }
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

static void list_third_party_target(struct cli *c, const struct embedded_file *file, json_t *array) {
    struct error e = {{0}};
    struct third_party_target *t = third_party_load(file->name, bytes_of(file->text, file->size), &e);
    if (t) {
        list_target(c, third_party_name(t), third_party_doc(t), third_party_missing(t), settings_json(t), array);
    } else {
        list_target(c, file->name, "cannot be loaded", e.text, json_array(), array);
    }
    third_party_free(t);
}

int command_targets(struct cli *c) {
    json_t *array = json_array();
    for (size_t i = 0; protocol_at(i); i++)
        list_target(c, protocol_at(i)->name, protocol_at(i)->doc, NULL, protocol_settings_json(protocol_at(i)), array);
    for (size_t i = 0; i < embedded_files_count; i++) {
        const struct embedded_file *file = &embedded_files[i];
        if (embedded_is_in(file, "targets")) list_third_party_target(c, file, array);
    }
    cli_print_json(c, array);
    return EXIT_VALID;
}

static json_t *consistency_list(void) {
    json_t *list = json_array();
    for (size_t i = 0; consistency_name(i); i++) json_array_append_new(list, json_string(consistency_name(i)));
    return list;
}

static void print_consistencies(void) {
    printf("\nConsistency models for list-append and rw-register (--consistency):\n");
    for (size_t i = 0; consistency_name(i); i++) printf("  %-34s %s\n", consistency_name(i), consistency_doc(i));
    printf("\n`harrow models NAME` shows the options of a model, and a history that it accepts.\n");
}

static json_t *model_options_json(const struct checker *model) {
    json_t *list = json_array();
    const struct model_option *o;
    for (size_t i = 0; (o = checker_option(model, i)) != NULL; i++) {
        struct buffer values = {0};
        option_print_values(o, &values);
        json_array_append_new(list, json_pack("{s:s, s:s, s:s%, s:s?}", "name", o->name, "doc", o->doc, "values",
                                              values.data, values.size, "default", o->fallback));
        buffer_free(&values);
    }
    return list;
}

int command_models(struct cli *c) {
    size_t count = 1;
    struct error e;
    const struct checker *all = c->arguments_count ? checker_find(c->arguments[0]) : checkers_all(&count);
    if (!all && refuse_check_name(c->arguments[0], &e)) return cli_fail(EXIT_USAGE, c, &e);
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        const char *also = all[i].also ? all[i].also : "";
        struct buffer text = {0};
        (c->json ? checker_print_example : checker_describe)(&all[i], &text);
        json_t *row = json_pack("{s:s, s:s, s:s, s:s, s:o, s:s%}", "name", all[i].name, "also", also, "doc", all[i].doc,
                                "operations", all[i].functions, "options", model_options_json(&all[i]), "example",
                                text.size ? (char *)text.data : "", text.size);
        if (!c->json && c->arguments_count) printf("%.*s", (int)text.size, (const char *)text.data);
        buffer_free(&text);
        if (all[i].takes_consistency) json_object_set_new(row, "consistency", consistency_list());
        json_array_append_new(array, row);
        if (c->json || c->arguments_count) continue;
        printf("%-18s %s: %s%s%s%s\n", all[i].name, all[i].doc, all[i].functions, *also ? " (also: " : "", also,
               *also ? ")" : "");
    }
    if (!c->json && !c->arguments_count) print_consistencies();
    cli_print_json(c, array);
    return EXIT_VALID;
}

int command_moments(struct cli *c) {
    const char *name = c->arguments_count ? c->arguments[0] : protocol_at(0)->name, *texts[MOMENTS_MAX] = {0};
    struct error e;
    const struct target *t = target_get(name, &e);
    if (!t) return cli_usage(c, "%s", e.text);
    json_t *array = json_array();
    target_all_moments(t, true, texts);
    for (size_t i = 0; i < MOMENTS_MAX; i++) {
        if (texts[i]) json_array_append_new(array, json_text(texts[i]));
        if (texts[i] && !c->json) puts(texts[i]);
    }
    cli_print_json(c, array);
    return EXIT_VALID;
}
