/* The named services of an application, as plain data for every layer; see docs/reference/applications.md. */
#pragma once

#include "base/cluster/cluster.h"

#define SERVICES_MAX MEMBERS_MAX /* each has at least one node */
#define SERVICE_NAME_BYTES 32    /* with the NUL */

struct service {
    char name[SERVICE_NAME_BYTES];
    uint32_t nodes;     /* mask; their numbers are consecutive */
    uint32_t needs;     /* mask of the nodes of the services that it directly depends on */
    uint32_t unneeded;  /* mask of the nodes without which it can serve, by its field `needs`; 0 without that */
    uint32_t log_rules; /* mask of enum log_rule */
    bool serves;        /* clients send their requests to it */
    bool once;          /* a job that has ended before the run begins */
    bool spared;        /* a hunt aims no fault at it */
    bool is_suite;      /* its command is a test suite, which harrow runs on its otherwise idle node */
    bool is_shipped;    /* a target file of harrow's describes it */
    bool is_stock;      /* its image has none of the application's own programs */
    bool has_leader;    /* it has a function that could name one: `status`, `leader` or `leaders` */
    bool may_exit;      /* it says so */
    bool restarts;      /* it has a restart policy, and does not say may_exit = false */
    bool from_zero;     /* its nodes are named like the pods of a StatefulSet: db-0, db-1 and so on */
};

struct services {                      /* zeroed for a target without services */
    struct service list[SERVICES_MAX]; /* each comes after those that it depends on */
    uint32_t count;
};

const struct service *service_of_node(const struct services *all, uint32_t node); /* or NULL; `all` may be NULL */
uint32_t services_size(const struct services *all);                               /* the number of their nodes */
/* Returns the nodes without code of the application: suites, stock images, and shipped targets that serve others. */
uint32_t services_third_party_code(const struct services *all);

#define NODE_LABEL_BYTES (SERVICE_NAME_BYTES + 16u)
struct node_label {
    char text[NODE_LABEL_BYTES];
};
/* Returns "db" for the only node of a service, "app-2" for one of several, and "n2" without services. For the
 * services of the current run, base/cluster/node_names.h has a short form. */
struct node_label services_node_name(const struct services *all, uint32_t node);
