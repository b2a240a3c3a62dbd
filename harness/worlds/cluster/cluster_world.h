/* The world of real processes, on any host (hosts/host.h) and for any target (targets/target.h). It supervises the
 * nodes, decides what each fault means for a node, and runs the clients.
 *
 * Time 0 is the moment when all nodes first answer requests. A cluster lasts for one run. */
#pragma once

#include "harness/worlds/hosts/host.h"

/* Starts a cluster. On failure, returns NULL and sets e to what could not be started, and why. */
struct world *cluster_new(const struct world_config *config, struct world_caller caller, host_maker *make_host,
                          struct error *e);
