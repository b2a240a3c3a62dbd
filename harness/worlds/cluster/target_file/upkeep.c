/* Runs the tasks of a target file's `upkeep`, such as a compaction. A task may fail, as it may for an operator. The
 * run's log says how each one has ended. */
#include "harness/worlds/cluster/target_file/internal.h"

#define TASK_TIMEOUT_NS (20 * NS_PER_S)

/* Returns the file's own copy of the name, or NULL with e set. */
static const char *find_task(const struct target *t, const char *name, struct error *e) {
    struct buffer names = {0};
    for (size_t i = 0; target_task(t, i); i++)
        if (strcmp(target_task(t, i), name) == 0) return target_task(t, i);
    for (size_t i = 0; target_task(t, i); i++) buffer_printf(&names, "%s%s", i ? ", " : "", target_task(t, i));
    error_set(e, "%s has no task '%s'; its upkeep is %s", t->name, name, (const char *)names.data);
    buffer_free(&names);
    return NULL;
}

static void start_task(struct cluster *c, const char *name, uint8_t node) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    uint32_t unused = 0;
    while (unused < TASKS_MAX && u->tasks[unused].name) unused++;
    u->counts[node].offered++;
    if (!c->node[node].runs || unused == TASKS_MAX) {
        world_no_effect(&c->world, node, name, c->node[node].runs ? "too many tasks are running" : "the node is down");
        return;
    }
    u->tasks[unused] = (struct task){name, node};
    struct third_party_call call = {
        .f = name, .key = "", .node = node, .timeout_ns = TASK_TIMEOUT_NS, .is_upkeep = true};
    third_party_submit(nodes_of(c)->pool, u->first_slot + unused, 0, &call);
}

int upkeep_start(struct cluster *c, const struct fault_spec *spec, struct error *e) {
    const char *name = find_task(c->target, spec->task, e);
    if (!name) return -1;
    EACH_PLACE(node, spec->nodes & ~c->world.activity.vacant) start_task(c, name, (uint8_t)node);
    return 0;
}

struct fault_evidence upkeep_count(const struct cluster *c, uint8_t node, bool at_end) {
    const struct upkeep *u = &nodes_of(c)->upkeep;
    struct fault_evidence counts = u->counts[node];
    for (uint32_t i = 0; i < TASKS_MAX && at_end; i++) counts.affected += u->tasks[i].name && u->tasks[i].node == node;
    return counts;
}

void upkeep_on_done(struct cluster *c, uint32_t slot, enum third_party_status status, const char *reason,
                    enum error_kind kind) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    struct task task = u->tasks[slot - u->first_slot];
    bool failed = status == THIRD_PARTY_FAIL || status == THIRD_PARTY_REFUSED;
    u->tasks[slot - u->first_slot].name = NULL;
    u->counts[task.node].affected += !failed;
    if (failed)
        world_no_effect(&c->world, task.node, task.name, reason);
    else if (status == THIRD_PARTY_OK)
        world_log(&c->world, task.node, "%s is done", task.name);
    else
        world_log(&c->world, task.node, "%s may not be done: %s", task.name, reason);
    if (failed && kind == ERROR_TARGET_FILE)
        world_warn(&c->world, "a task of `upkeep` has hit a bug in the target file; the run's log has the error");
}
