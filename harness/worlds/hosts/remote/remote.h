/* The host that runs nodes on several machines, in real time. On each machine, an agent runs the local host with its
 * share of the nodes. The controller runs the local host with the clients, and sends each request about a node to that
 * node's agent. It waits for agents only before time 0 and after the last operation. */
#pragma once

#include "harness/worlds/hosts/host.h"

/* Reads the list of hosts and prepares to reach them. Call it before namespaces_enter. A second call does nothing. */
[[nodiscard]] int remote_prepare(const struct hosts_options *o, struct error *e);
host_maker remote_host_new;
/* Serves one run as `harrow agent`. Returns only if it cannot begin. */
[[nodiscard]] int agent_serve(struct error *e);
