/* Sets of nodes in a target with services. `all` may have no services. */
#pragma once

#include "base/cluster/members.h"
#include "base/cluster/services.h"

#define EACH_SERVICE(s, all) for (const struct service *s = (all)->list; (s) < (all)->list + (all)->count; (s)++)

const struct service *service_named(const struct services *all, const char *name); /* or NULL */
uint32_t services_one_shot_nodes(const struct services *all);
uint32_t services_serving_nodes(const struct services *all);
/* Returns the nodes that are taken for the members of one cluster, although each is a service of its own: those that
 * can say whether they lead. A shipped target is a whole cluster, so it is not among them. Never returns just one. */
uint32_t services_separate_members(const struct services *all);
/* Returns the nodes of the node's service. Without services, all bits are set. */
uint32_t services_siblings(const struct services *all, uint32_t node);
