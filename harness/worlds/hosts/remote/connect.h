/* The hosts of --hosts, and how an agent is started on each.
 *   host_list.c  parses --hosts and --connect
 *   connect.c    runs the hosts' commands outside the namespaces of the run, and finds or copies harrow there
 *   start.sh     the part of that which runs on the host */
#pragma once

#include <signal.h>

#include "harness/worlds/hosts/remote/link.h"

#define HOSTS_MAX 64u

struct host_entry {
    const char *name;
    const char *folder; /* NULL for the default, ~/.cache/harrow */
    char **command;     /* ends with NULL; runs `sh` on the host */
};
struct host_list {
    uint32_t count;
    struct host_entry host[HOSTS_MAX];
    struct arena arena;
    int launcher; /* the socket to the launcher, or -1 */
};

/* `hosts` is names with commas between them, or a file. `connect` is the command, or NULL for ssh. */
struct host_list *host_list_parse(const char *hosts, const char *connect, struct error *e);
void host_list_free(struct host_list *list);

/* Forks the process that runs the hosts' commands. Call it once, BEFORE namespaces_enter, because ssh needs the user's
 * own network and identity. The list then serves any number of runs, also in forked workers. */
[[nodiscard]] int launcher_start(struct host_list *list, struct error *e);
/* Returns an unbound UDP socket of the network outside the namespaces, or -1. */
int launcher_socket(const struct host_list *list);

/* Starts an agent for one run on each of the first `count` hosts, in parallel, and waits until all have answered a
 * ping. On failure or an interrupt, none is left, and the error names the host. link_free ends an agent. */
[[nodiscard]] int agents_start(const struct host_list *list, uint32_t count, const volatile sig_atomic_t *interrupts,
                               struct link **links, struct error *e);
/* Returns the rows of `harrow doctor --json` on that host, or NULL. */
json_t *host_examine(const struct host_list *list, uint32_t host, struct error *e);

/* The first call of `harrow agent`. Makes an empty folder for the run, enters the namespaces, and returns the link to
 * the controller. When that is lost or closed, the process exits, which ends its nodes. The folder is removed however
 * the agent ends. Print the error to standard error: the controller shows it. */
struct link *agent_begin(const char **folder, struct error *e);
