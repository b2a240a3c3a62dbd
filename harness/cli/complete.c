/* harrow --complete WORD...: prints the completions of the last word, for shells. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/embedded.h"
#include "checkers/transactions/transactions.h"
#include "harness/cli/kv/kv.h"
#include "targets/node/catalogue.h"

PRINTF_LIKE(2, 3) static void offer_word(const char *typed, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *word = xvformat(format, args);
    va_end(args);
    if (strncmp(word, typed, strlen(typed)) == 0) puts(word);
    free(word);
}

static void offer_embedded_files(const char *typed, const char *folder) {
    for (size_t i = 0; i < embedded_files_count; i++) {
        const char *name = strchr(embedded_files[i].name, '/') + 1;
        if (embedded_is_in(&embedded_files[i], folder)) offer_word(typed, "%.*s", (int)strcspn(name, "."), name);
    }
}

static void offer_runs(const char *typed) {
    struct run_info *runs = NULL;
    size_t count = 0;
    offer_word(typed, "last");
    if (cli_list_runs(&(struct cli){0}, &runs, &count, &(struct error){""})) return;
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

void print_completions(char **words, size_t count) {
    const char *typed = count ? words[count - 1] : "", *before = count > 1 ? words[count - 2] : "";
    const struct command *k = count > 1 ? command_find(words[0]) : NULL;
    if (!k || k->run == command_help) {
        for (k = commands; k->name; k++) offer_word(typed, "%s", k->name);
    } else if (*typed == '-') {
        for (size_t i = 0; options_of(k)[i].name; i++)
            if (k->options & OPTION_BIT(i)) offer_word(typed, "--%s", options_of(k)[i].name);
    } else if (strcmp(before, "--mutant") == 0) {
        for (size_t i = 0; mutant_at(i); i++) offer_word(typed, "%s", mutant_at(i)->id);
    } else if (strcmp(before, "--target") == 0 || strcmp(before, "--targets") == 0) {
        for (size_t i = 0; protocol_at(i); i++) offer_word(typed, "%s", protocol_at(i)->name);
        offer_embedded_files(typed, "targets");
    } else if (strcmp(before, "--model") == 0 || k->run == command_models) {
        offer_models(typed);
    } else if (strcmp(before, "--consistency") == 0) {
        for (size_t i = 0; consistency_name(i); i++) offer_word(typed, "%s", consistency_name(i));
    } else if (strcmp(before, "--world") == 0) {
        for (const struct world_kind *kind = world_kinds; kind->name; kind++) offer_word(typed, "%s", kind->name);
    } else if (strcmp(before, "--links") == 0) {
        for (size_t i = 0; i < 3; i++) offer_word(typed, "%s", (const char *[]){"auto", "controller", "direct"}[i]);
    } else if (count == 2 && strcmp(k->name, "target") == 0) {
        offer_word(typed, "new");
        offer_word(typed, "check");
    } else if (count == 2 && k->run == command_maelstrom) {
        offer_word(typed, "test");
        offer_word(typed, "serve");
    } else if (k->run == command_kv) {
        for (const char *const *verb = kv_verbs_after(before); *verb; verb++) offer_word(typed, "%s", *verb);
    } else if (*before != '-' && strstr(k->arguments, "RUN")) {
        offer_runs(typed);
    } else if (*before != '-' && (strstr(k->arguments, "SCENARIO") || strstr(k->arguments, "PATH"))) {
        offer_embedded_files(typed, "scenarios");
    }
}
