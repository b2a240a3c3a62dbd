/* harrow node: runs one replica of the bundled store as a process. It has its own table of options (node.def), because
 * they describe one member of a cluster and not a run. */
#include "harness/cli/cli.h"

#include <sys/stat.h>

#include "harness/cli/kv/kv_command.h"
#include "targets/node/catalogue.h"
#include "targets/node/node.h"

enum {
#define OPTION(name, ...) NODE_##name,
#include "harness/cli/node.def"
    NODE_OPTIONS
};
static_assert((int)NODE_OPTIONS <= (int)OPTIONS_COUNT, "struct cli has room for them");

static int parse_reads(const char *text, uint64_t *out) { /* sets *out to an enum read_mode */
    return parse_choice(text, read_mode_names, READ_MODES, out);
}

static int parse_log_level(const char *text, uint64_t *out) { /* sets *out to an enum log_level */
    return parse_choice(text, (const char *const[]){"error", "warning", "info", "debug"}, 4, out);
}

const struct option_row node_options[] = {
#define OPTION(name, ...) [NODE_##name] = {__VA_ARGS__},
#include "harness/cli/node.def"
    [NODE_OPTIONS] = {},
};

/* These convert the number of an option to the type of its member, for each unit in settings.def. */
#define FROM_NUMBER(number) (uint32_t)(number)
#define FROM_MILLISECONDS(number) (number) * NS_PER_MS
#define FROM_READ_MODE(number) (enum read_mode)(number)

static bool is_socket(int fd) {
    struct stat st;
    return fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode);
}

int command_node(struct cli *c) {
    struct error e = {};
    if (!c->given[NODE_ID] || !c->given[NODE_PEERS] == !c->given[NODE_LISTEN] || !c->given[NODE_DATA])
        return cli_usage(c, "harrow node needs --id N, --data DIR, and either --peers HOST:PORT,... to found a cluster "
                            "or --listen HOST:PORT to join one; see `harrow help node`");
    if (c->given[NODE_INCARNATION] && !c->given[NODE_CONTROL]) return cli_usage(c, "--incarnation needs --control");
    if (c->given[NODE_CONTROL] && !is_socket((int)c->number[NODE_CONTROL]))
        return cli_usage(c, "--control %s is not the descriptor of a socket that this process has inherited",
                         c->given[NODE_CONTROL]);
    struct node_options o = {
        .self = (uint8_t)(c->number[NODE_ID] - 1),
        .metrics_port = (uint16_t)c->number[NODE_METRICS],
        .data = c->given[NODE_DATA],
        .cluster = cli_text(c, NODE_CLUSTER, NODE_CLUSTER_DEFAULT),
        .as_learner = c->given[NODE_LEARNER] != nullptr,
        .incarnation = (uint32_t)c->number[NODE_INCARNATION],
#define NODE_OPTION(name, member, unit, standard, ...) .member = FROM_##unit(cli_number(c, NODE_##name, standard)),
#include "harness/worlds/settings.def"
        .seed = cli_number(c, NODE_SEED, cli_random_seed()),
        .control = c->given[NODE_CONTROL] ? (int)c->number[NODE_CONTROL] : -1,
        .record = c->given[NODE_RECORD],
        .record_bytes_max = cli_number(c, NODE_RECORD_MAX, 1024) << 20,
        .log_level = (enum log_level)cli_number(c, NODE_LOG_LEVEL, LOG_INFO),
    };
    if (o.heartbeat_ns >= o.election_timeout_ns)
        return cli_usage(c, "--heartbeat %lu must be less than --election-timeout %lu", o.heartbeat_ns / NS_PER_MS,
                         o.election_timeout_ns / NS_PER_MS);
    struct node_addresses a = {c->given[NODE_PEERS], c->given[NODE_LISTEN], c->given[NODE_CLIENTS],
                               c->given[NODE_JOIN]};
    const char *variant = cli_text(c, NODE_PROTOCOL, NODE_PROTOCOL_DEFAULT);
    if (target_find(variant, c->given[NODE_MUTANT], &o.protocol, &o.mutant, &e) ||
        variant_parse(o.protocol, o.mutant, variant, o.settings, &e) || node_addresses_parse(&a, &o, &e))
        return cli_fail(EXIT_USAGE, c, &e);
    int status = node_run(&o, &e);
    return status == NODE_STOPPED ? EXIT_VALID : cli_fail(status, c, &e);
}
