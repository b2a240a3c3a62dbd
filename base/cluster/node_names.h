/* What people call the nodes: n1, n2 and so on, or "db" and "app-2" if the target has services.
 *
 * Nearly every layer writes messages about nodes, and a process works on one run at a time. So the names are a setting
 * of the process, like a locale. They are set when a run begins, and when a stored run is opened. They are for texts,
 * file names and pages: no verdict depends on them. */
#pragma once

#include "base/cluster/pod_slots.h"
#include "base/cluster/services.h"

void node_names_use(const struct services *all);          /* keeps a copy */
void node_names_use_slots(const struct pod_slots *given); /* after that; an extra slot gets the name of its node */

struct node_label node_name(uint32_t node);      /* services_node_name for those services */
struct node_label node_slot_name(uint32_t slot); /* the same, but "web.slot4" for an extra slot */
uint8_t node_named(struct bytes name); /* also accepts "n2" for a node with another name; NODE_NONE if unknown */

const char *node_service_name(uint32_t node); /* "" without services */
uint32_t node_siblings(uint32_t node);        /* the mask of the nodes of its service; without services, of all */
