/* Sets up the process, and runs the command line. */
#include "harness/cli/cli.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/resources.h"
#include "reports/console.h"
#include "reports/render.h"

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
    int status = cli_main(argc, argv);
    if (render_has_failed && status != EXIT_INVALID) status = EXIT_INTERNAL;
    if (fflush(stdout) == 0 && !ferror(stdout)) return status;
    fprintf(stderr, "harrow: standard output could not be written\n"); /* as to a full disk; the status must not be 0 */
    return status == EXIT_INVALID ? status : EXIT_INTERNAL;
}
