/* Runs the tasks of a target file's `upkeep`, such as a compaction. A task may fail, as it may for an operator. The
 * run's log says how each one has ended, and the detail of its fault has its result.
 *
 * A task has had an effect if it has succeeded, or if its node went down while it ran, as at a failpoint. An unknown
 * outcome alone shows nothing: the task may have failed before it did anything. */
#include "harness/worlds/cluster/target_file/internal.h"

#include "base/secrets.h"
#include "targets/runtime/client_events.h"

static_assert(THIRD_PARTY_ARGUMENTS_BYTES_MAX <= TASK_ARGUMENTS_BYTES_MAX, "a fault has room for listed arguments");

void upkeep_open(struct cluster *c, uint32_t first_slot) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    size_t count = 0;
    while (target_task(c->target, count)) count++;
    u->first_slot = first_slot;
    u->counts = xcalloc(count + 1, sizeof *u->counts);
}

/* The row after the last task stays empty. It is that of a name which the file lacks. */
static struct task_counts *counts_of(const struct cluster *c, const char *name) {
    size_t i = 0;
    while (target_task(c->target, i) && strcmp(target_task(c->target, i), name) != 0) i++;
    return &nodes_of(c)->upkeep.counts[i];
}

/* Returns the file's own copy of the name, or NULL with e set. */
static const char *find_task(const struct target *t, const char *name, struct error *e) {
    struct buffer names = {};
    for (size_t i = 0; target_task(t, i); i++)
        if (strcmp(target_task(t, i), name) == 0) return target_task(t, i);
    for (size_t i = 0; target_task(t, i); i++) buffer_printf(&names, "%s%s", i ? ", " : "", target_task(t, i));
    error_set(e, "%s has no task '%s'; its maintenance tasks are %s", t->name, name, (const char *)names.data);
    buffer_free(&names);
    return nullptr;
}

static int check_arguments(const char *text, struct error *e) {
    json_error_t error;
    json_t *value = json_loads(text, JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    if (!value) return error_set(e, "arguments must be JSON text, as in '{\"at\":\"k3\"}': %s", error.text);
    json_decref(value);
    return 0;
}

static void end_run(struct cluster *c, struct task_run *run, enum op_status status, const char *text) {
    run->status = status;
    run->text = text ? history_intern(c->world.caller.history, text) : NO_STRING;
}

static void start_task(struct cluster *c, const char *name, const char *arguments, uint8_t node) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    struct task_runs *runs = &c->world.tasks;
    ARRAY_ROOM(runs->list, runs->count, runs->capacity);
    size_t run = runs->count++;
    runs->list[run] = (struct task_run){.node = node, .status = OP_PENDING, .text = NO_STRING};

    uint32_t unused = 0;
    while (unused < TASKS_MAX && u->tasks[unused].name) unused++;
    counts_of(c, name)->of_node[node].offered++;
    if (!c->node[node].runs || unused == TASKS_MAX) {
        const char *why = c->node[node].runs ? "too many tasks are running" : "the node is down";
        world_no_effect(&c->world, node, name, why);
        end_run(c, &runs->list[run], OP_FAIL, why);
        return;
    }

    u->tasks[unused] = (struct task){name, node, .run = run};
    struct third_party_call call = {
        .f = name, .key = arguments, .node = node, .timeout_ns = TASK_TIMEOUT_NS, .is_upkeep = true};
    third_party_submit(nodes_of(c)->pool, u->first_slot + unused, 0, &call);
}

int upkeep_start(struct cluster *c, const struct fault_spec *spec, struct error *e) {
    const char *name = find_task(c->target, spec->task, e);
    if (!name || (spec->arguments[0] && check_arguments(spec->arguments, e))) return -1;
    EACH_PLACE(node, spec->nodes & ~c->world.activity.vacant) start_task(c, name, spec->arguments, (uint8_t)node);
    return 0;
}

struct fault_evidence upkeep_count(const struct cluster *c, const char *name, uint8_t node, bool at_end) {
    return counts_of(c, name)->of_node[node];
}

void upkeep_on_node_stopped(struct cluster *c, uint8_t node) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    for (struct task *t = u->tasks; t < u->tasks + TASKS_MAX; t++) t->is_interrupted |= t->name && t->node == node;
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

/* A task may return after its fault has ended and was stored. */
static void record_result(struct cluster *c, struct task_run *run, struct bytes json) {
    struct history *h = c->world.caller.history;
    assert(run->fault < h->faults_count);
    struct fault_record *fault = &h->faults[run->fault];
    struct buffer copy = {};
    run->text = history_intern_bytes(h, secrets_hidden_in_json(json, &copy));
    buffer_free(&copy);
    char *detail =
        xformat("%s%s%s returned %s", history_text(h, fault->detail), *history_text(h, fault->detail) ? ", " : "",
                services_node_name(&c->target->services, run->node).text, history_text(h, run->text));
    fault->detail = history_intern(h, detail);
    h->faults_revised |= fault->end_ns != UINT64_MAX;
    free(detail);
}

/* The effects of a fault are counted when it ends, so a task that outlasts it adds its own. */
static void count_effect(struct cluster *c, struct task task) {
    struct history *h = c->world.caller.history;
    struct fault_record *fault = &h->faults[c->world.tasks.list[task.run].fault];
    bool has_ended = fault->end_ns != UINT64_MAX;
    counts_of(c, task.name)->of_node[task.node].affected += !has_ended;
    fault->affected += has_ended;
    h->faults_revised |= has_ended;
}

/* A task that succeeds has a `reason` only if harrow could not keep its result. */
void upkeep_on_done(struct cluster *c, uint32_t slot, enum third_party_status status,
                    const struct third_party_value *result, const char *reason, enum error_kind kind) {
    struct upkeep *u = &nodes_of(c)->upkeep;
    if (status == THIRD_PARTY_INFO) node_still_runs(c, u->tasks[slot - u->first_slot].node); /* notices its exit */
    struct task task = u->tasks[slot - u->first_slot];
    bool failed = status == THIRD_PARTY_FAIL || status == THIRD_PARTY_REFUSED;
    u->tasks[slot - u->first_slot].name = nullptr;
    counts_of(c, task.name)->has_succeeded |= status == THIRD_PARTY_OK;
    bool has_effect = status == THIRD_PARTY_OK || (!failed && task.is_interrupted);
    if (has_effect) count_effect(c, task);

    struct task_run *run = &c->world.tasks.list[task.run];
    end_run(c, run,
            failed                     ? OP_FAIL
            : status == THIRD_PARTY_OK ? OP_OK
                                       : OP_INFO,
            status == THIRD_PARTY_OK ? nullptr : reason);
    if (status == THIRD_PARTY_OK && result->kind == THIRD_PARTY_STRING) record_result(c, run, result->string);
    if (status == THIRD_PARTY_OK && reason)
        world_note_printf(&c->world, NOTE_DROPPED_TASK_RESULT, "harrow left out a result of the task %s: %s", task.name,
                          reason);

    if (status == THIRD_PARTY_OK)
        world_log(&c->world, task.node, "%s is done", task.name);
    else if (has_effect)
        world_log(&c->world, task.node, "%s may not be done: %s", task.name, reason);
    else
        world_no_effect(&c->world, task.node, task.name, reason);
    if (status == THIRD_PARTY_INFO) warn_of_unfinished_task(c);
    if (status != THIRD_PARTY_OK && kind == ERROR_TARGET_FILE) world_note(&c->world, NOTE_BROKEN_UPKEEP);
}
