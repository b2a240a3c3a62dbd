/* Parses the command line and runs the command. */
#include "harness/cli/cli.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/resources.h"
#include "harness/worlds/hosts/remote/remote.h"
#include "reports/console.h"

/* Flushes standard output, and returns the exit status. A failed write, as to a full disk, must not exit with 0. */
static int flush_output(int status) {
    bool failed = fflush(stdout) != 0 || ferror(stdout);
    if (!failed) return status;
    fprintf(stderr, "harrow: standard output could not be written\n");
    return status == EXIT_INVALID ? status : EXIT_INTERNAL;
}

/* Exits after a failed allocation. Flushes standard output first, because it may already hold a verdict. */
static void exit_out_of_memory(void) {
    struct error limit;
    fflush(stdout);
    if (resources_may_be_fatal(&limit)) fprintf(stderr, "harrow: %s\n", limit.text);
    _exit(EXIT_INTERNAL);
}

/* Returns whether the command prints data (a value, a history or a scenario) that must reach its reader unchanged. */
static bool prints_data(const struct command *k) {
    return k && (k->run == command_kv || k->run == command_convert || k->run == command_draw);
}

int main(int argc, char **argv) {
    const uint16_t one = 1;
    assert(*(const uint8_t *)&one == 1); /* base.h encodes numbers in little-endian memory order */
    resources_raise();
    signal(SIGCHLD, SIG_DFL); /* if the parent ignored it, harrow could not wait for its children */
    memory_exhausted = exit_out_of_memory;
    json_set_alloc_funcs(xmalloc, free);
    console_open(argc > 1 && prints_data(command_find(argv[1])));
    if (argc < 2) {
        print_usage(stderr);
        return EXIT_USAGE;
    }
    if (strcmp(argv[1], "--version") == 0) {
        printf("harrow %s\n", HARROW_VERSION);
        return flush_output(EXIT_VALID);
    }
    if (strcmp(argv[1], "--build") == 0) { /* for hosts/remote/start.sh */
        printf("%s\n", harrow_build);
        return flush_output(EXIT_VALID);
    }
    if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0) {
        print_usage(stdout);
        return flush_output(EXIT_VALID);
    }
    if (strcmp(argv[1], "--complete") == 0) {
        print_completions(argv + 2, (size_t)argc - 2);
        return flush_output(EXIT_VALID);
    }
    struct error e = {{0}};
    if (strcmp(argv[1], "agent") == 0 && argc == 2 && agent_serve(&e)) { /* started by --hosts */
        fprintf(stderr, "%s\n", e.text);
        return EXIT_INTERNAL;
    }
    struct cli *c = xcalloc(1, sizeof *c);
    c->command = command_find(argv[1]);
    bool help_asked = false;
    int status;
    if (!c->command) {
        status = refuse_command(argv[1]);
    } else if (options_parse(c, argc - 2, argv + 2, &help_asked, &e)) {
        status = cli_fail(EXIT_USAGE, c, &e);
    } else if (help_asked) {
        print_command_help(c->command, stdout);
        status = EXIT_VALID;
    } else {
        status = c->command->run(c);
    }
    free(c);
    return flush_output(status);
}
