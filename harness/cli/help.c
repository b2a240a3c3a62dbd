/* Looks up commands by name, and implements harrow help. */
#include "harness/cli/cli.h"

#define SUMMARY_COLUMN 30
#define COMMANDS_MAX 64

static const char exit_statuses[] =
    "Exit status: 0 valid, 1 invalid, 2 unknown, 254 bad usage or scenario, 255 internal error.\n";

const struct command *command_find(const char *name) {
    for (const struct command *k = commands; k->name; k++)
        if (strcmp(k->name, name) == 0) return k;
    return NULL;
}

int refuse_command(const char *typed) {
    const char *names[COMMANDS_MAX];
    size_t count = 0;
    for (const struct command *k = commands; k->name && count < COMMANDS_MAX; k++) names[count++] = k->name;
    const char *near = nearest_name(typed, names, count);
    fprintf(stderr, "harrow: there is no command \"%s\"%s%s%s; `harrow help` lists them\n", typed,
            near ? ", did you mean \"" : "", near ? near : "", near ? "\"?" : "");
    return EXIT_USAGE;
}

void print_usage(FILE *out) {
    fprintf(out, "harrow injects faults into replicated systems and checks whether they stay correct.\n\n");
    for (const struct command *k = commands; k->name; k++) {
        int width = fprintf(out, "  harrow %s %s", k->name, k->arguments);
        if (width >= SUMMARY_COLUMN) fputc('\n', out);
        fprintf(out, "%*s%s\n", width >= SUMMARY_COLUMN ? SUMMARY_COLUMN : SUMMARY_COLUMN - width, "", k->doc);
    }
    fprintf(out, "\nTo begin, try `harrow run leader-kill`. `harrow help COMMAND` explains a command.\n%s",
            exit_statuses);
}

void print_command_help(const struct command *k, FILE *out) {
    fprintf(out, "harrow %s%s%s%s: %s\n", k->name, *k->arguments ? " " : "", k->arguments,
            k->options ? " [OPTIONS]" : "", k->doc);
    if (*k->help) fprintf(out, "\n%s", k->help);
    if (k->options) {
        fprintf(out, "\nOptions:\n");
        options_print(k, out);
    }
    static const char *const with_verdict[] = {"run",     "test",      "hunt",  "check",    "replay",
                                               "compare", "tradeoffs", "merge", "maelstrom"};
    for (size_t i = 0; i < sizeof with_verdict / sizeof *with_verdict; i++)
        if (strcmp(k->name, with_verdict[i]) == 0) fprintf(out, "\n%s", exit_statuses);
}

int command_help(struct cli *c) {
    if (c->arguments_count == 0) {
        print_usage(stdout);
        return EXIT_VALID;
    }
    const struct command *k = command_find(c->arguments[0]);
    if (!k) return refuse_command(c->arguments[0]);
    print_command_help(k, stdout);
    return EXIT_VALID;
}
