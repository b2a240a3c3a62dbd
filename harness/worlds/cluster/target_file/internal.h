/* Private to the driver for nodes that a target file describes.
 *   nodes.c           the driver: starts the nodes, reads their state, and passes on the clients' calls
 *   change_members.c  changes the members
 *   prepare.c         runs the commands of `prepare`, and caches their results
 *   states.c          collects what the nodes report about their logs
 *   step_probes.c     runs the probes of steps, such as those of Litmus
 *   test_commands/    runs the workload `tests`
 *   upkeep.c          runs the tasks of `upkeep`
 * The pool of calls has a slot for each client, then one for each node's changes or two for each container's actions,
 * and then those of the tasks and of the probes of steps. */
#pragma once

#include "harness/worlds/cluster/internal.h"

#define TASKS_MAX 16u /* that run at the same time */

struct upkeep {
    uint32_t first_slot; /* of the pool */
    struct task {
        const char *name; /* NULL if the slot is free */
        uint8_t node;
        bool is_interrupted; /* its node has gone down */
        size_t run;          /* its index in world.tasks */
    } tasks[TASKS_MAX];
    struct task_counts { /* for each task of the file */
        struct fault_evidence of_node[NODES_MAX];
        bool has_succeeded;
    } *counts;
};

struct step_probes {
    uint32_t first_slot; /* of the pool */
    struct probe_try {
        bool is_used;
        enum op_status status;
        struct error reason;
    } *tries; /* config.probes of them */
};

struct state_sources {                              /* each array has an item for each node */
    uint32_t lives[NODES_MAX], restores[NODES_MAX]; /* its starts, and roster.restores at the last one */
    uint32_t cut_lines[NODES_MAX];
    size_t latest[NODES_MAX][2];     /* its last answer and line in the list of states, from 1; or 0 */
    size_t capacity, peers_capacity; /* of the lists in struct node_states */
};

struct target_file_nodes {
    struct third_party_target *file; /* loaded anew for each run, because it holds that run's counters */
    char **settings;
    struct third_party_pool *pool;
    struct target_file_members *members; /* NULL if the file cannot change them */
    uint32_t containers_max;             /* of any pod */
    struct upkeep upkeep;
    struct step_probes probes;
    struct state_sources states;
    struct test_commands *tests; /* NULL with another workload */
};

static inline struct target_file_nodes *nodes_of(const struct cluster *c) {
    return c->driver_state;
}

/* nodes.c. Returns the program that a command starts. `folder` is the node's. */
struct host_program program_of_command(const struct third_party_command *command, const char *folder,
                                       const struct container_image *image);

/* client_incidents.c. Both add to the world's activity. The first fails if the client program cannot start. */
[[nodiscard]] int client_incidents_check_start(struct cluster *c, struct error *e);
void client_incidents_collect(struct cluster *c);

/* states.c */
void states_on_start(struct cluster *c, uint8_t node); /* call it after the old log is read, and before the start */
void states_read_answers(struct cluster *c);
void states_on_log_line(struct cluster *c, uint8_t node, struct bytes line, enum line_loss loss, uint64_t time_ns);

/* change_members.c */
extern const struct driver_members target_file_driver_members;
struct target_file_members *target_file_members_new(void);
void target_file_members_free(struct target_file_members *m);
void target_file_members_on_done(struct cluster *c, uint8_t via, enum third_party_status status, const char *reason,
                                 enum error_kind kind);
void target_file_members_on_timer(struct cluster *c); /* handles the TIMER_CLIENT after that of the last client */

/* step_probes.c */
void step_probes_open(struct cluster *c, uint32_t first_slot);
[[nodiscard]] int step_probes_start(struct cluster *c, const char *probe, uint64_t timeout_ns, struct error *e);
enum op_status step_probes_take(struct cluster *c, uint32_t number, struct error *reason);
void step_probes_on_done(struct cluster *c, uint32_t slot, enum third_party_status status, const char *reason);

/* upkeep.c */
void upkeep_open(struct cluster *c, uint32_t first_slot);
void upkeep_on_node_stopped(struct cluster *c, uint8_t node);
void upkeep_on_run_end(struct cluster *c);
[[nodiscard]] int upkeep_start(struct cluster *c, const struct fault_spec *spec, struct error *e);
struct fault_evidence upkeep_count(const struct cluster *c, const char *name, uint8_t node, bool at_end);
void upkeep_on_done(struct cluster *c, uint32_t slot, enum third_party_status status,
                    const struct third_party_value *result, const char *reason, enum error_kind kind);

/* test_commands/; see struct driver. The last three do nothing with another workload. */
[[nodiscard]] int tests_begin(struct cluster *c, struct error *e);
void tests_on_timer(struct cluster *c);
void tests_announce_fault(struct cluster *c, uint64_t time_ns);
bool tests_finish(struct cluster *c, bool settled);
void tests_on_node_stopped(struct cluster *c, uint8_t node);
void tests_stop(struct cluster *c); /* kills the commands that still run, and records that */
void tests_close(struct cluster *c);

/* prepare.c */
[[nodiscard]] int prepare_and_open_host(struct cluster *c, host_maker *make_host, struct error *e);
/* Prepares a node that joins during the run, on the node itself. Call it in place of each start: it starts the next
 * command and sets `preparing` of the node, or else leaves that false. */
[[nodiscard]] int prepare_joining_node(struct cluster *c, const struct third_party_target *file, uint8_t node,
                                       struct error *e);
