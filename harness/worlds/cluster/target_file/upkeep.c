/* Runs the tasks of a target file's `upkeep`, such as a compaction. A task may fail, as it may for an operator. The
 * run's log says how each one has ended. */
#include "harness/worlds/cluster/target_file/internal.h"

#define TASK_TIMEOUT_NS (20 * NS_PER_S)

void upkeep_open(struct cluster *c, uint32_t first_slot) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    size_t count = 0;
    while (target_task(c->target, count)) count++;
    u->first_slot = first_slot;
    u->counts = xcalloc(count + 1, sizeof *u->counts);
}

/* The row after the last task stays empty. It is that of a name which the file lacks. */
static struct fault_evidence *counts_of(const struct cluster *c, const char *name, uint8_t node) {
    size_t i = 0;
    while (target_task(c->target, i) && strcmp(target_task(c->target, i), name) != 0) i++;
    return &nodes_of(c)->upkeep.counts[i][node];
}

/* Returns the file's own copy of the name, or NULL with e set. */
static const char *find_task(const struct target *t, const char *name, struct error *e) {
    struct buffer names = {0};
    for (size_t i = 0; target_task(t, i); i++)
        if (strcmp(target_task(t, i), name) == 0) return target_task(t, i);
    for (size_t i = 0; target_task(t, i); i++) buffer_printf(&names, "%s%s", i ? ", " : "", target_task(t, i));
    error_set(e, "%s has no task '%s'; its maintenance tasks are %s", t->name, name, (const char *)names.data);
    buffer_free(&names);
    return NULL;
}

static void start_task(struct cluster *c, const char *name, uint8_t node) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    uint32_t unused = 0;
    while (unused < TASKS_MAX && u->tasks[unused].name) unused++;
    counts_of(c, name, node)->offered++;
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

struct fault_evidence upkeep_count(const struct cluster *c, const char *name, uint8_t node, bool at_end) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    struct fault_evidence counts = *counts_of(c, name, node);
    for (struct task *t = u->tasks; at_end && t < u->tasks + TASKS_MAX; t++) {
        if (!t->name || t->node != node || strcmp(t->name, name) != 0) continue;
        t->counted = true;
        counts.affected++;
    }
    return counts;
}

static void warn_of_unfinished_task(struct cluster *c) {
    world_note(&c->world, NOTE_UNFINISHED_UPKEEP);
}

void upkeep_on_run_end(struct cluster *c) {
    const struct upkeep *u = &nodes_of(c)->upkeep;
    for (const struct task *t = u->tasks; t < u->tasks + TASKS_MAX; t++) {
        if (!t->name) continue;
        world_log(&c->world, t->node, "%s did not finish before the run ended", t->name);
        warn_of_unfinished_task(c);
    }
}

void upkeep_on_done(struct cluster *c, uint32_t slot, enum third_party_status status, const char *reason,
                    enum error_kind kind) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    struct task task = u->tasks[slot - u->first_slot];
    bool failed = status == THIRD_PARTY_FAIL || status == THIRD_PARTY_REFUSED;
    u->tasks[slot - u->first_slot].name = NULL;
    counts_of(c, task.name, task.node)->affected += !failed;
    if (failed)
        world_no_effect(&c->world, task.node, task.name, reason);
    else if (status == THIRD_PARTY_OK)
        world_log(&c->world, task.node, "%s is done", task.name);
    else
        world_log(&c->world, task.node, "%s may not be done: %s", task.name, reason);
    if (status != THIRD_PARTY_OK && (task.counted || !failed)) warn_of_unfinished_task(c);
    if (status != THIRD_PARTY_OK && kind == ERROR_TARGET_FILE) world_note(&c->world, NOTE_BROKEN_UPKEEP);
}
