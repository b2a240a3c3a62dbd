/* The table of commands: finds and runs a command, prints its help, and completes its words for shells. */
#include "harness/cli/cli.h"

#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/embedded.h"
#include "base/file.h"
#include "checkers/transactions/transactions.h"
#include "harness/cli/kv/kv_command.h"
#include "harness/worlds/hosts/remote/remote.h"
#include "reports/render.h"
#include "targets/node/catalogue.h"

#define OUTPUT_OPTIONS (OPT(QUIET) | OPT(VERBOSE) | OPT(JSON))
#define HOSTS_OPTIONS (OPT(HOSTS) | OPT(CONNECT) | OPT(LINKS))
#define COMMANDS_MAX 64

#define OPT(name) OPTION_BIT(OPTION_##name)
#define RUN_OPTIONS                                                                                                    \
    (OPT(TARGET) | OPT(WORLD) | OPT(MUTANT) | OPT(TIME) | OPT(SET) | OPT(WITHOUT) | OPT(NO_INVARIANTS) | OPT(PCAP) |   \
     OPT(PCAP_SNAP) | OPT(RECORD) | OPT(KEEP_DISKS))

const struct command commands[] = {
#define COMMAND(name, group, arguments, required, optional, doc, options, help)                                        \
    {#name, group, arguments, required, optional, command_##name, doc, help, options},
#include "harness/cli/commands.def"
    {},
};

const struct command *command_find(const char *name) {
    for (const struct command *k = commands; k->name; k++)
        if (strcmp(k->name, name) == 0) return k;
    return nullptr;
}

static int refuse_command(const char *typed) {
    const char *names[COMMANDS_MAX];
    size_t count = 0;
    for (const struct command *k = commands; k->name && count < COMMANDS_MAX; k++) names[count++] = k->name;
    const char *near = nearest_name(typed, names, count);
    fprintf(stderr, "harrow: there is no command \"%s\"%s%s%s; `harrow help` lists them\n", typed,
            near ? ", did you mean \"" : "", near ? near : "", near ? "\"?" : "");
    return EXIT_USAGE;
}

static json_t *command_json(const struct command *k) {
    json_t *options = json_array();
    for (size_t i = 0; options_of(k)[i].name; i++) {
        const struct option_row *row = &options_of(k)[i];
        if (!(k->options & OPTION_BIT(i))) continue;
        json_array_append_new(options, json_pack("{s:s, s:o, s:s?, s:s}", "name", row->name, "letter",
                                                 json_text_or_null((char[]){row->letter, 0}), "value", row->value,
                                                 "doc", row->doc));
    }
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:b}", "name", k->name, "group", k->group, "arguments",
                     k->arguments, "doc", k->doc, "help", k->help, "options", options, "exits_with_verdict",
                     word_is_among(k->name, "run test hunt check replay compare tradeoffs merge maelstrom"));
}

/* Returns the first of these directories, relative to the program's own, that has the file; or null. */
static json_t *find_beside_program(const char *places, const char *file) {
    char self[PATH_MAX], found[PATH_MAX];
    const char *directory = realpath("/proc/self/exe", self) ? dirname(self) : "";
    for (char *rest = strdupa(places), *place; (place = strsep(&rest, " "));)
        if (realpath(text_printf("%s/%s", directory, place), found) && folder_has(found, file)) return json_text(found);
    return json_null();
}

static json_t *all_commands_json(void) {
    json_t *all = json_array();
    for (const struct command *k = commands; k->name; k++) json_array_append_new(all, command_json(k));
    return json_pack("{s:o, s:o, s:o}", "commands", all, "manual",
                     find_beside_program("../share/doc/harrow/docs ../docs ../../docs", "libharrow-check.3"),
                     "reference", find_beside_program("../share/doc/harrow/html html ../html", "target-files.html"));
}

/* Returns the paths of the pages in the manual's directory, which may be NULL. */
static json_t *manual_pages(const char *manual) {
    json_t *pages = json_array();
    glob_t found = {};
    if (manual && glob(text_printf("%s/{,*/,*/*/}*.md", manual), GLOB_BRACE, nullptr, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++) json_array_append_new(pages, json_text(found.gl_pathv[i]));
    globfree(&found);
    return pages;
}

static void write_reference(const char *directory) {
    json_t *all = all_commands_json();
    json_object_set_new(all, "directory", json_text(directory));
    json_object_set_new(all, "keys", cli_shipped_keys());
    json_object_set_new(all, "pages", manual_pages("docs"));
    render_text("api.site.write", all);
    json_decref(all);
}

/* Returns an array of all that `harrow help` explains: the names of the Lua API and the commands. */
static json_t *help_names(const char *typed) {
    json_t *text = json_text(typed), *names = render_list("api.lookup.names", text);
    for (const struct command *k = commands; k->name; k++) json_array_append_new(names, json_string(k->name));
    json_decref(text);
    return names;
}

/* Returns the command whose usage has this subcommand, such as `runs` for "prune"; or NULL. */
static const struct command *command_with_verb(const char *verb) {
    for (const struct command *k = commands; k->name; k++)
        for (char *rest = strdupa(k->arguments), *word; (word = strsep(&rest, " |[]"));)
            if (*word >= 'a' && *word <= 'z' && strcmp(word, verb) == 0) return k;
    return nullptr;
}

/* Returns what the user typed, and all that the help searches besides the descriptions. */
static json_t *question_json(const char *typed) {
    json_t *asked = all_commands_json();
    json_object_set_new(asked, "name", json_text(typed));
    json_object_set_new(asked, "keys", strpbrk(typed, ".:/") ? json_array() : cli_shipped_keys());
    json_object_set_new(asked, "pages", manual_pages(json_string_value(json_object_get(asked, "manual"))));
    return asked;
}

static bool has_name(const json_t *names, const char *name) {
    for (size_t i = 0; i < json_array_size(names); i++)
        if (strcmp(json_string_value(json_array_get(names, i)), name) == 0) return true;
    return false;
}

static int refuse_help(const char *typed, const json_t *all) {
    size_t count = json_array_size(all);
    const char **names = xcalloc(count, sizeof *names);
    for (size_t i = 0; i < count; i++) names[i] = json_string_value(json_array_get(all, i));
    const char *near = nearest_name(typed, names, count);
    fprintf(stderr, "harrow: there is no help for \"%s\"%s\n", typed,
            near ? text_printf("; did you mean \"%s\"?", near) : "");
    fputs("`harrow help` lists the commands, and `harrow help api` the Lua API.\n", stderr);
    free(names);
    return EXIT_USAGE;
}

/* Returns all that `harrow help` takes, in the form of what was typed. */
static json_t *all_names(const char *typed, const json_t *keys) {
    json_t *names = help_names(typed);
    for (size_t i = 0; i < json_array_size(keys); i++)
        json_array_append(names, json_object_get(json_array_get(keys, i), "name"));
    return names;
}

static void add_option_names(json_t *names, const char *typed) {
    for (const struct command *k = commands; k->name; k++)
        for (size_t i = 0; options_of(k)[i].name; i++)
            if (k->options & OPTION_BIT(i))
                json_array_append_new(names, json_sprintf("%s%s", *typed == '-' ? "--" : "", options_of(k)[i].name));
}

/* Each call of Lua parses all descriptions, so the usual case makes only one. */
static int explain(const struct cli *c, const char *typed) {
    json_t *asked = question_json(typed), *keys = json_object_get(asked, "keys");
    const struct command *owner = command_with_verb(typed);
    json_t *names = owner ? all_names(typed, keys) : nullptr;
    int status = EXIT_VALID;
    if (owner && !has_name(names, typed)) {
        status = cli_print(c, "help.command", command_json(owner));
    } else if (!cli_print_text(c, "api_help.explain", asked)) {
        if (!names) names = all_names(typed, keys);
        add_option_names(names, typed);
        status = refuse_help(typed, names);
    }
    json_decref(names);
    json_decref(asked);
    return status;
}

int command_help(struct cli *c) {
    if (c->arguments_count == 0) return cli_print(c, "help.overview", all_commands_json());
    const char *typed = c->arguments[0];
    if (*typed == '-') typed = text_printf("%.*s", (int)strcspn(typed, "="), typed); /* --seed=1 asks for --seed */
    for (size_t i = 1; i < c->arguments_count; i++) typed = text_printf("%s %s", typed, c->arguments[i]);

    const struct command *k = command_find(c->arguments[0]);
    if (!k || c->arguments_count > 2) return explain(c, typed);
    cli_print(c, "help.command", command_json(k));
    if (c->arguments_count == 2 && !command_with_verb(c->arguments[1]))
        return cli_print(c, "api_help.further", question_json(typed));
    return cli_print(c, "api_help.mention", json_string(k->name));
}

int command_demo(struct cli *c) {
    char self[4096];
    if (realpath("/proc/self/exe", self))
        execlp("bash", "bash", "-c", embedded_find("harness/cli/demo.sh")->text, "demo", self, cli_rundb_path(c),
               nullptr);
    return cli_usage(c, "cannot start bash: %s", strerror(errno));
}

PRINTF_LIKE(2, 3) static void offer_word(const char *typed, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *word = xvformat(format, args);
    va_end(args);
    const char *item = strchr(typed, ',') ? strrchr(typed, ',') + 1 : typed; /* the last one of a list */
    if (strncmp(word, item, strlen(item)) == 0) printf("%.*s%s\n", (int)(item - typed), typed, word);
    free(word);
}

static void offer_embedded_files(const char *typed, const char *folder) {
    for (size_t i = 0; i < embedded_files_count; i++) {
        const char *name = strchr(embedded_files[i].name, '/') + 1;
        if (embedded_is_in(&embedded_files[i], folder)) offer_word(typed, "%.*s", (int)strcspn(name, "."), name);
    }
}

static void offer_help(const char *typed) {
    json_t *names = help_names(typed);
    for (size_t i = 0; i < json_array_size(names); i++)
        offer_word(typed, "%s", json_string_value(json_array_get(names, i)));
    json_decref(names);
}

static void offer_runs(const char *typed) {
    struct run_info *runs = nullptr;
    size_t count = 0;
    offer_word(typed, "last");
    if (store_list_runs(cli_rundb_path(&(struct cli){}), &runs, &count, nullptr)) return;
    for (size_t i = 0; i < count; i++) offer_word(typed, "%s", runs[i].run);
    run_infos_free(runs, count);
}

static void offer_models(const char *typed) {
    size_t count;
    const struct checker *all = checkers_all(&count), *model = checker_find(typed);
    const char *colon = strrchr(typed, ':');
    for (size_t i = 0; i < count; i++) offer_word(typed, "%s", all[i].name);
    for (size_t i = 0; model && colon && checker_option(model, i); i++)
        offer_word(typed, "%.*s:%s=", (int)(colon - typed), typed, checker_option(model, i)->name);
}

/* Offers the words in lower case of a usage, such as "new NAME|check FILE". */
static void offer_literals(const char *typed, const char *usage) {
    for (char *rest = strdupa(usage), *word; (word = strsep(&rest, " |[]"));)
        if (*word >= 'a' && *word <= 'z') offer_word(typed, "%s", word);
}

/* Prints the completions of the last word. */
static void print_completions(char **words, size_t count) {
    const char *typed = count ? words[count - 1] : "", *before = count > 1 ? words[count - 2] : "";
    const struct command *k = count > 1 ? command_find(words[0]) : nullptr;
    int option = k && *before == '-' && before[1] ? option_find(k, before) : -1;
    const char *name = option < 0 ? "" : options_of(k)[option].name;
    if (!k) {
        for (k = commands; k->name; k++) offer_word(typed, "%s", k->name);
    } else if (k->run == command_help) {
        offer_help(typed);
    } else if (*typed == '-') {
        for (size_t i = 0; options_of(k)[i].name; i++)
            if (k->options & OPTION_BIT(i)) offer_word(typed, "--%s", options_of(k)[i].name);
    } else if (strcmp(name, "mutant") == 0) {
        for (size_t i = 0; mutant_at(i); i++) offer_word(typed, "%s", mutant_at(i)->id);
    } else if (word_is_among(name, "target targets") || k->run == command_targets) {
        for (size_t i = 0; protocol_at(i); i++) offer_word(typed, "%s", protocol_at(i)->name);
        offer_embedded_files(typed, "targets");
    } else if (strcmp(name, "model") == 0 || k->run == command_models) {
        offer_models(typed);
    } else if (strcmp(name, "consistency") == 0) {
        for (size_t i = 0; consistency_name(i); i++) offer_word(typed, "%s", consistency_name(i));
    } else if (word_is_among(name, "world worlds")) {
        for (enum world_kind world = 0; world < WORLD_KINDS; world++) offer_word(typed, "%s", world_names[world]);
    } else if (option >= 0 && options_of(k)[option].value) {
        offer_literals(typed, options_of(k)[option].value);
    } else if (k->run == command_kv) {
        for (const char *const *verb = kv_verbs_after(before); *verb; verb++) offer_word(typed, "%s", *verb);
    } else if (strstr(k->arguments, "RUN")) {
        offer_runs(typed);
    } else if (word_is_among(k->name, "run test hunt draw compare scenarios")) {
        offer_embedded_files(typed, "scenarios");
    } else if (count == 2) {
        offer_literals(typed, k->arguments);
    }
}

/* A server, a client or a debugger keeps the terminal to itself. */
static bool shows_progress(const struct cli *c) {
    if (c->quiet || word_is_among(c->command->name, "node kv demo maelstrom")) return false;
    return !c->given[OPTION_DEBUG] && !c->given[OPTION_SHELL];
}

/* This comes before all else, because the number of jobs, the scenario and the stored run depend on the world. */
static void choose_default_world(struct cli *c) {
    if (!word_is_among(c->command->name, "run test hunt compare") || c->given[OPTION_WORLD] || c->given[OPTION_WORLDS])
        return;
    const char *targets = cli_text(c, OPTION_TARGETS, c->given[OPTION_TARGET]);
    if (targets && cli_needs_real_time(targets, cli_out(c))) c->given[OPTION_WORLD] = "local";
}

/* A file that cannot be written counts as bad usage, unless the machine is to blame. A write can fail in many places,
 * and also in a worker, so this looks at the disk instead. */
static int blame_full_disk(const struct cli *c) {
    bool has_output = options_of(c->command) != maelstrom_options && options_of(c->command) != node_options &&
                      c->command->options & OPT(OUT);
    if (!has_output || !cli_disk_is_full(c)) return EXIT_USAGE;
    fprintf(stderr, "harrow %s: the disk of %s is full\n", c->command->name, cli_rundb_path(c));
    return EXIT_INTERNAL;
}

static int run_command(const char *name, int argc, char **argv) {
    struct error e = {};
    struct cli c = {.command = command_find(name)};
    bool help_asked = false;
    if (!c.command) return refuse_command(name);
    if (options_parse(&c, argc, argv, &help_asked, &e)) return cli_fail(EXIT_USAGE, &c, &e);
    if (help_asked) return cli_print(&(struct cli){}, "help.command", command_json(c.command));
    choose_default_world(&c);
    if (shows_progress(&c)) progress_start();
    progress_show("harrow %s", name);
    int status = c.command->run(&c);
    progress_hide();
    return status == EXIT_USAGE ? blame_full_disk(&c) : status;
}

int cli_main(int argc, char **argv) {
    struct error e = {};
    if (argc < 2) {
        stdout = stderr; /* here the help is an error message */
        command_help(&(struct cli){});
        return EXIT_USAGE;
    }
    if (strcmp(argv[1], "agent") == 0 && argc == 2 && agent_serve(&e)) { /* started by --hosts */
        fprintf(stderr, "%s\n", e.text);
        return EXIT_INTERNAL;
    }
    if (strcmp(argv[1], "--version") == 0)
        printf("harrow %s\n", HARROW_VERSION);
    else if (strcmp(argv[1], "--build") == 0) /* for hosts/remote/start.sh */
        printf("%s\n", harrow_build);
    else if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)
        command_help(&(struct cli){});
    else if (strcmp(argv[1], "--man") == 0) /* for the Makefile */
        cli_print(&(struct cli){}, "help.man", all_commands_json());
    else if (strcmp(argv[1], "--reference") == 0 && argc == 3) /* for the Makefile */
        write_reference(argv[2]);
    else if (strcmp(argv[1], "--definitions") == 0) /* for the Lua language server */
        fputs(render_text("api.editor.definitions", nullptr), stdout);
    else if (strcmp(argv[1], "--complete") == 0)
        print_completions(argv + 2, (size_t)argc - 2);
    else
        return run_command(argv[1], argc - 2, argv + 2);
    return EXIT_VALID;
}
