/* The table of commands. It is outside of cli/ because bench/, compare/, replay/ and suite/ depend on cli/. */
#include "harness/cli/bench/bench.h"
#include "harness/cli/cli.h"
#include "harness/cli/replay/replay.h"
#include "harness/cli/target/target_command.h"
#include "harness/search/compare/compare.h"
#include "harness/search/merge/merge.h"
#include "harness/search/suite/suite.h"

#define OPT(name) OPTION_BIT(OPTION_##name)
#define OUTPUT_OPTIONS (OPT(QUIET) | OPT(JSON))
#define HOSTS_OPTIONS (OPT(HOSTS) | OPT(CONNECT) | OPT(LINKS))
#define RUN_OPTIONS                                                                                                    \
    (OPT(TARGET) | OPT(WORLD) | OPT(MUTANT) | OPT(TIME) | OPT(SET) | OPT(WITHOUT) | OPT(NO_INVARIANTS) | OPT(PCAP) |   \
     OPT(PCAP_SNAP) | OPT(RECORD) | OPT(KEEP_DISKS))

const struct command commands[] = {
#define COMMAND(name, arguments, required, optional, doc, options, help)                                               \
    {#name, arguments, required, optional, command_##name, doc, help, options},
#include "harness/cli/commands.def"
    {0},
};
