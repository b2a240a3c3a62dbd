/* Starts test commands, and records how they end. */
#include "harness/worlds/cluster/target_file/test_commands/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/program.h"
#include "base/text.h"
#include "nemesis/process/process.h"

void test_count_moment(struct cluster *c, const struct test_command *command, uint64_t count) {
    history_moment(c->world.caller.history, tests_text(c, "the test command %s runs", command->name), count);
}

uint32_t tests_running(const struct cluster *c, uint32_t kinds) {
    uint32_t count = 0;
    EACH_BUSY_SLOT(slot, c) count += kinds >> slot->command->kind & 1;
    return count;
}

/* Returns the value of a variable in a list, which may be NULL, or else `otherwise`. */
static const char *value_in(const char *const *env, const char *name_and_sign, const char *otherwise) {
    const char *entry = env ? *environment_find(env, name_and_sign) : nullptr;
    return entry ? entry + strlen(name_and_sign) : otherwise;
}

/* pytest writes a JUnit file only on request. Later options win, so those of the user come last. */
static const char *pytest_options(struct cluster *c, const struct test_slot *slot) {
    static const char name[] = "PYTEST_ADDOPTS=";
    uint8_t place = slot_of_pod(c->world.slots, slot->execution.node);
    const struct host_container *container = place == NODE_NONE ? nullptr : c->host->node[place].containers[0];
    const char *given = container ? value_in(container->env, name, value_in(container->image_env, name, "")) : "";
    return tests_text(c, "%s--junitxml=$ANTITHESIS_OUTPUT_DIR/pytest.xml %s%s", name,
                      slot->command->directory ? "-o cache_dir=/tmp/.pytest_cache " : "",
                      value_in(slot->command->field->env, name, given));
}

/* Outside an image, Python and pytest would leave caches beside the user's files, so that the second run differed from
 * the first. Inside, the caches belong to the run, and save each later execution from compiling again. */
static const char **make_environment(struct cluster *c, const struct test_slot *slot) {
    const struct test_command *command = slot->command;
    const char *folder = slot->folder;
    bool has_image = slot->execution.node != NODE_NONE && node_service(c, slot->execution.node)->image;
    char names[NODES_MAX * sizeof(struct node_label)] = "";
    for (uint32_t node = 0; node < founders_count(c); node++)
        string_append(names, sizeof names, "%s%s", node ? " " : "", node_name(node).text);
    const char *const own[] = {tests_text(c, "ANTITHESIS_OUTPUT_DIR=%s", folder),
                               tests_text(c, "ANTITHESIS_SDK_LOCAL_OUTPUT=%s/%s", folder, host_assertion_files[1]),
                               tests_text(c, "HARROW_NODES=%s", names),
                               "PYTHONUNBUFFERED=1",
                               has_image ? nullptr : "PYTHONDONTWRITEBYTECODE=1",
                               nullptr};
    const char **first = environment_join(own, command->field->env);
    const char **all = environment_join(first, (const char *const[]){pytest_options(c, slot), nullptr});
    free(first);
    return all;
}

static int spawn_command(struct cluster *c, struct test_slot *slot, struct error *e) {
    const struct test_command *command = slot->command;
    int failed = test_make_folder(c, slot, e);
    const char *folder = slot->folder;
    slot->assertions = inside_follow_command(folder, &slot->execution);
    if (failed || host_open_log_file(&slot->output, xformat("%s/output", folder), e)) return -1;
    slot->faults_at_start = c->world.caller.history->faults_count;
    slot->output.tail_bytes = TEST_OUTPUT_BYTES_MAX;
    clock_gettime(CLOCK_REALTIME_COARSE, &slot->real_start);
    if (!c->host->real_time && host_seal_log(&slot->output, e)) return -1;
    int output = c->host->real_time ? host_log_pipe(&slot->output, e) : slot->output.fd;
    if (output < 0) return -1;

    int streams[3] = {open("/dev/null", O_RDONLY | O_CLOEXEC), output, output};
    if (streams[0] < 0) return error_set(e, "cannot open /dev/null: %s", strerror(errno));
    const char **env = make_environment(c, slot);
    struct third_party_tool tool = {command->argv, env, streams, slot->execution.node, command->directory};
    failed = tool_start(&slot->process, &c->host->layout, &tool, e);
    free(env);
    close(streams[0]);
    return failed;
}

const char *test_describe_end(struct cluster *c, const struct test_slot *slot) {
    const struct test_execution *x = &slot->execution;
    if (x->end == TEST_EXITED) return tests_text(c, "exit status %u", x->status);
    if (slot->lost_node) return "ended with its node";
    return x->end == TEST_TIMED_OUT ? "timeout" : x->end == TEST_KILLED ? "killed at the end" : "did not start";
}

static void add_to_history(struct cluster *c, struct test_slot *slot) {
    const struct test_execution *x = &slot->execution;
    struct history *h = c->world.caller.history;
    const char *how = test_describe_end(c, slot);
    if (x->phase == TESTS_BEFORE) {
        world_log(&c->world, NODE_NONE, "the test command %s ran before time 0: %s", slot->command->name, how);
        return;
    }

    enum op_status status = test_passed(x)                                      ? OP_OK
                            : x->end == TEST_KILLED || x->end == TEST_TIMED_OUT ? OP_INFO
                                                                                : OP_FAIL;
    history_complete(h, x->op, x->end_ns, status, VALUE_OF_NIL, status == OP_OK ? NO_STRING : history_intern(h, how));
    slot->restarts += status == OP_INFO;
}

static void count_result(const struct cluster *c, struct test_command *command, const struct test_execution *x) {
    uint8_t *owed = passes_owed(command, x);
    if (test_passed(x)) {
        command->passes++;
        if (*owed) --*owed;
        command->faults_at_pass = x->skipped ? 0 : c->world.caller.history->faults_count;
    } else if (x->end == TEST_KILLED) {
        command->was_killed = true;
    } else if (command->kind == TEST_SUITE && x->phase >= (c->config.tests.is_sparse ? TESTS_AFTER : TESTS_MAIN)) {
        *owed = SUITE_PASSES;
    }
}

static void record_end(struct cluster *c, struct test_slot *slot, enum test_end end) {
    struct test_execution *x = &slot->execution;
    x->end = (uint8_t)end;
    x->end_ns = host_now_ns(c) - tests_of(c)->origin_ns;
    test_keep_leftovers(c, slot);
    inside_finish_command(c, slot->assertions);
    test_keep_output(c, slot);
    if (slot->command->kind == TEST_SUITE) {
        /* If a fault began after its first tests and still lasts, a suite that has passed runs again. */
        const struct history *h = c->world.caller.history;
        tests_of(c)->faults_at_suite = test_passed(x) && has_active_fault(h) ? slot->faults_at_start : h->faults_count;
        if (x->phase == TESTS_BEFORE) tests_of(c)->suite_ns = x->end_ns - x->start_ns;
    }

    struct test_events *events = &c->world.activity.tests;
    ARRAY_ROOM(events->list, events->count, tests_of(c)->events_capacity);
    events->list[events->count++] = *x;
    add_to_history(c, slot);
    if (c->host->ops->hash) c->host->ops->hash(c->host, hash_mix(x->end_ns, (uint64_t)end << 8 | x->status));
    count_result(c, slot->command, x);
    slot->command = nullptr;
}

static bool runs_wholly(struct cluster *c, uint8_t node) {
    return node_still_runs(c, node) == c->node[node].programs && !*c->node[node].pod.init_name;
}

/* Returns NODE_NONE if none of the nodes can run a command now. In real time, harrow itself would wait for a
 * very slow disk that has the executable, and could not end that fault. */
static uint8_t choose_node(struct cluster *c, uint32_t nodes, uint64_t choice) {
    uint8_t usable[NODES_MAX], count = 0;
    EACH_PLACE(node, nodes) {
        struct node_condition condition = faults_on_node(&c->faults, (uint8_t)node);
        if (c->host->real_time && condition.disk.io_delay_ns >= NS_PER_S) continue;
        if (runs_wholly(c, (uint8_t)node) && !condition.paused && !condition.down) usable[count++] = (uint8_t)node;
    }
    return count ? usable[choice % count] : NODE_NONE;
}

bool test_start(struct cluster *c, struct test_command *command, uint32_t except, uint64_t choice) {
    struct test_commands *t = tests_of(c);
    struct history *h = c->world.caller.history;
    uint8_t node = choose_node(c, command->nodes & ~except, choice);
    uint32_t client = 0;
    while (client < c->config.clients && t->slots[client].command) client++;
    if (client == c->config.clients || (command->nodes && node == NODE_NONE)) return false;

    struct test_slot *slot = &t->slots[client];
    struct test_execution *x = &slot->execution;
    *slot = (struct test_slot){command, .restarts = slot->restarts};
    *x = (struct test_execution){.name = history_intern(h, command->name),
                                 .op = UINT32_MAX,
                                 .start_ns = host_now_ns(c) - t->origin_ns,
                                 .node = node,
                                 .phase = (uint8_t)t->phase,
                                 .tolerates_faults = tolerates_faults(command),
                                 .is_driver = TEST_DRIVERS >> command->kind & 1,
                                 .is_final_check = command->kind == TEST_FINALLY || command->kind == TEST_EVENTUALLY,
                                 .broken = NO_STRING,
                                 .unreadable = NO_STRING,
                                 .output = NO_STRING};
    if (t->phase != TESTS_BEFORE) {
        x->op = history_invoke(h, x->start_ns, x->start_ns, client + slot->restarts * c->config.clients, node,
                               history_function(h, command->name), NO_STRING, VALUE_OF_NIL);
        h->final_phase[x->op] = t->phase == TESTS_AFTER;
        h->loops |= LOOP_CLOSED;
    }
    command->starts++;
    test_count_moment(c, command, 1);

    struct error e;
    if (spawn_command(c, slot, &e) == 0) return true;
    e = message_text(bytes_str(e.text));
    make_printable(e.text);
    x->output = history_intern(h, e.text);
    record_end(c, slot, TEST_NOT_STARTED);
    return true;
}

void test_kill(struct cluster *c, struct test_slot *slot, enum test_end end) {
    tool_kill(&slot->process);
    record_end(c, slot, end);
}

/* In real time, the exit of a pod's command is reported only after harrow has reaped the test commands beside it. */
static bool has_lost_node(struct cluster *c, uint8_t node) {
    if (node == NODE_NONE) return false;
    struct confinement *place = c->host->confinement[slot_of_pod(c->world.slots, node)];
    return !runs_wholly(c, node) || (c->host->real_time && confinement_init_has_ended(place));
}

/* The kill of a node may reach a command's child first, and the command may then exit with any status. */
void tests_poll(struct cluster *c) {
    EACH_BUSY_SLOT(slot, c) {
        struct test_execution *x = &slot->execution;
        int status = 0;
        inside_read_command(c, slot->assertions);
        host_trim_log(&slot->output);
        bool has_exited = tool_take_status(&slot->process, &status);
        if (status && has_lost_node(c, x->node)) slot->lost_node = true;
        x->status = (uint8_t)status;
        if (has_exited && (status == 0 || !slot->lost_node))
            record_end(c, slot, TEST_EXITED);
        else if (slot->lost_node)
            test_kill(c, slot, TEST_KILLED);
    }
}

/* In real time, the node cannot reboot until harrow has reaped its commands. The simulated kernel does that itself. */
void tests_on_node_stopped(struct cluster *c, uint8_t node) {
    if (!tests_of(c)) return;
    EACH_BUSY_SLOT(slot, c) {
        if (slot->execution.node != node) continue;
        slot->lost_node = true;
        if (c->host->real_time) tool_kill(&slot->process);
    }
}
