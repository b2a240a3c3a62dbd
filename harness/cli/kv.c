/* harrow kv: passes the options to harness/cli/kv/. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "harness/cli/kv/kv.h"

int command_kv(struct cli *c) {
    const char *nodes = cli_text(c, OPTION_NODES, getenv("HARROW_NODES"));
    uint64_t seconds = cli_number(c, OPTION_SECONDS, 5 * NS_PER_S) / NS_PER_S;
    return kv_main(&(struct kv_options){
        .arguments = c->arguments,
        .arguments_count = c->arguments_count,
        .nodes = nodes && *nodes ? nodes : "127.0.0.1:7401",
        .timeout_ns = cli_number(c, OPTION_TIMEOUT, 5 * NS_PER_S),
        .json = c->json,
        .learner = c->given[OPTION_LEARNER] != NULL,
        .lease = c->given[OPTION_LEASE],
        .limit = c->number[OPTION_LIMIT],
        .from_revision = (int64_t)cli_number(c, OPTION_REV, KV_FROM_NOW),
        .mix = cli_text(c, OPTION_MIX, "put"),
        .load = {.clients = (uint32_t)cli_number(c, OPTION_CLIENTS, 16),
                 .keys = (uint32_t)cli_number(c, OPTION_KEYS, 1000),
                 .value_bytes = (uint32_t)cli_number(c, OPTION_VALUE_BYTES, 16),
                 .seconds = seconds ? seconds : 1,
                 .interrupted = &interrupt_count},
    });
}
