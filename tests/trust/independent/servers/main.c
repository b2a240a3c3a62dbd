/* A replicated key-value store with Raft: the command line, the start of a node, and its main loop.
 *
 *   store ID ADDRESS SNAPSHOT_EVERY DEFECT [ID=ADDRESS]...
 *
 * The pairs are the founding members. A node that joins a running cluster gets none. Files go to the current
 * directory. */
#define _GNU_SOURCE
#include "store.h"

#include <arpa/inet.h>
#include <stdlib.h>

Node node;

static uint32_t parse_address(const char *text) {
    struct in_addr address;
    if (inet_pton(AF_INET, text, &address) != 1) die("bad address %s", text);
    return address.s_addr;
}

/* All founders begin with the same first entry, which names them. */
static void bootstrap(char **founders) {
    Config config = {.index = 1};
    for (; *founders; founders++) {
        char *end;
        Id id = strtoull(*founders, &end, 10);
        if (id == 0 || *end != '=' || config.count == MAX_MEMBERS) die("bad founder %s", *founders);
        config.members[config.count++] = (Member){.id = id, .address = parse_address(end + 1), .voter = true};
    }
    if (config.count > 0) {
        Buffer data = {0};
        put_config(&data, &config);
        node.term = 1;
        log_append(node.term, ENTRY_CONFIG, view(&data));
        release(&data);
    }
    disk_rewrite_log();
}

static void run_round(void) {
    net_receive(node.role == LEADER ? node.heartbeat_due : node.election_due);
    if (node.role == LEADER)
        leader_tick();
    else
        election_tick();
    disk_sync();
    if (node.role == LEADER) leader_commit();
    apply_committed();
    report_state();
    if (node.role == LEADER) {
        clients_serve_reads();
        leader_send();
    }
    net_flush();
    if (node.applied - node.snapshot.index >= node.snapshot_every) snapshot_take();
}

int main(int argc, char **arguments) {
    if (argc < 5) die("usage: store ID ADDRESS SNAPSHOT_EVERY DEFECT [ID=ADDRESS]...");
    node.id = strtoull(arguments[1], NULL, 10);
    node.address = parse_address(arguments[2]);
    node.snapshot_every = strtoull(arguments[3], NULL, 10);
    if (node.id == 0 || node.snapshot_every == 0) die("ID and SNAPSHOT_EVERY must be positive numbers");
    select_defect(arguments[4]);

    if (!disk_load()) bootstrap(arguments + 5);
    say("started in term %" PRIu64 " with entries up to %" PRIu64, node.term, last_index());
    net_listen();
    election_start();
    for (;;) run_round();
}
