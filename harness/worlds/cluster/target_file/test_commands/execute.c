/* Starts test commands, and records how they end. */
#include "harness/worlds/cluster/target_file/test_commands/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/process/process.h"

#define OUTPUT_KEPT_BYTES 8192 /* in the facts; the log has all */

void test_count_moment(struct cluster *c, const struct test_command *command, uint64_t count) {
    history_moment(c->world.caller.history, tests_text(c, "the test command %s runs", command->name), count);
}

uint32_t tests_running(const struct cluster *c, uint32_t kinds) {
    uint32_t count = 0;
    EACH_BUSY_SLOT(slot, c) count += kinds >> slot->command->kind & 1;
    return count;
}

/* Python and pytest would leave caches beside the user's files, so that the second run differed from the first. */
static const char **make_environment(struct cluster *c, const struct test_command *command, const char *folder) {
    char names[NODES_MAX * sizeof(struct node_label)] = "";
    for (uint32_t node = 0; node < founders_count(c); node++)
        string_append(names, sizeof names, "%s%s", node ? " " : "", node_name(node).text);
    const char *const own[] = {tests_text(c, "ANTITHESIS_OUTPUT_DIR=%s", folder),
                               tests_text(c, "ANTITHESIS_SDK_LOCAL_OUTPUT=%s/%s", folder, host_assertion_files[1]),
                               tests_text(c, "HARROW_NODES=%s", names),
                               "PYTHONDONTWRITEBYTECODE=1",
                               "PYTHONUNBUFFERED=1",
                               command->directory ? "PYTEST_ADDOPTS=-o cache_dir=/tmp/.pytest_cache" : NULL,
                               NULL};
    return environment_join(own, command->field->env);
}

static int spawn_command(struct cluster *c, struct test_slot *slot, struct error *e) {
    const struct test_command *command = slot->command;
    int failed = test_make_folder(c, slot, e);
    const char *folder = slot->folder;
    slot->assertions = inside_follow_command(folder, &slot->execution);
    if (failed || host_open_log_file(&slot->output, xformat("%s/output", folder), e)) return -1;
    if (!c->host->real_time && host_seal_log(&slot->output, e)) return -1;
    int output = c->host->real_time ? host_log_pipe(&slot->output, e) : slot->output.fd;
    if (output < 0) return -1;

    int streams[3] = {open("/dev/null", O_RDONLY | O_CLOEXEC), output, output};
    if (streams[0] < 0) return error_set(e, "cannot open /dev/null: %s", strerror(errno));
    const char **env = make_environment(c, command, folder);
    struct third_party_tool tool = {command->argv, env, streams, slot->execution.node, command->directory};
    failed = tool_start(&slot->process, &c->host->layout, &tool, e);
    free(env);
    close(streams[0]);
    return failed;
}

static const char *describe_end(struct cluster *c, const struct test_slot *slot) {
    const struct test_execution *x = &slot->execution;
    if (x->end == TEST_EXITED) return tests_text(c, "exit status %u", x->status);
    if (slot->lost_node) return "ended with its node";
    return x->end == TEST_TIMED_OUT ? "timeout" : x->end == TEST_KILLED ? "killed at the end" : "did not start";
}

static void append_to_log(struct cluster *c, const struct test_slot *slot, const char *output_path) {
    const struct test_execution *x = &slot->execution;
    FILE *log = fopen(tests_text(c, "%s/" TESTS_LOG_FILE, c->config.output.folder), "ae");
    if (log) {
        fprintf(log, "==> %s", slot->command->name);
        if (x->node != NODE_NONE) fprintf(log, " on %s", node_name(x->node).text);
        if (x->phase == TESTS_BEFORE)
            fputs(", before time 0", log);
        else
            fprintf(log, ", from %.3f to %.3f s", ns_to_seconds(x->start_ns), ns_to_seconds(x->end_ns));
        fprintf(log, ": %s\n", describe_end(c, slot));

        char block[1 << 14];
        FILE *output = fopen(output_path, "re");
        for (size_t got; output && (got = fread(block, 1, sizeof block, output));)
            if (fwrite(block, 1, got, log) != got) break;
        if (output) fclose(output);
        fputc('\n', log);
    }
    if (file_close(log)) machine_check(&c->machine, c->config.output.folder, errno);
}

/* Returns the end of the output as UTF-8 without colours and control characters. */
static uint32_t keep_output(struct cluster *c, const char *path) {
    char tail[OUTPUT_KEPT_BYTES];
    struct buffer plain = {0}, text = {0};
    struct bytes rest = without_colours(bytes_of(tail, read_log_tail(path, 0, tail, sizeof tail)), &plain);
    for (const uint8_t *at = rest.data; at < rest.data + rest.size; at++)
        buffer_printf(&text, "%c", *at < ' ' && *at != '\n' ? ' ' : *at);
    json_t *valid = json_text(text.size ? (char *)text.data : "");
    uint32_t id = history_intern(c->world.caller.history, json_string_value(valid));
    json_decref(valid);
    buffer_free(&plain);
    buffer_free(&text);
    return id;
}

static void add_to_history(struct cluster *c, struct test_slot *slot) {
    const struct test_execution *x = &slot->execution;
    struct history *h = c->world.caller.history;
    const char *how = describe_end(c, slot);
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
        command->faults_at_pass = c->world.caller.history->faults_count;
    } else if (x->end == TEST_KILLED) {
        command->was_killed = true;
    } else if (command->kind == TEST_SUITE && x->phase != TESTS_BEFORE) {
        *owed = SUITE_PASSES;
    }
}

static void record_end(struct cluster *c, struct test_slot *slot, enum test_end end) {
    struct test_execution *x = &slot->execution;
    const char *output_path = tests_text(c, "%s/output", slot->folder);
    x->end = (uint8_t)end;
    x->end_ns = host_now_ns(c) - tests_of(c)->origin_ns;
    test_keep_leftovers(c, slot);
    inside_finish_command(c, slot->assertions);
    if (x->output == NO_STRING && (!test_passed(x) || x->broken != NO_STRING)) x->output = keep_output(c, output_path);
    if (c->config.output.folder) append_to_log(c, slot, output_path);
    unlink(output_path);

    struct test_events *events = &c->world.activity.tests;
    ARRAY_ROOM(events->list, events->count, tests_of(c)->events_capacity);
    events->list[events->count++] = *x;
    add_to_history(c, slot);
    if (c->host->ops->hash) c->host->ops->hash(c->host, hash_mix(x->end_ns, (uint64_t)end << 8 | x->status));
    count_result(c, slot->command, x);
    slot->command = NULL;
}

static bool runs_wholly(struct cluster *c, uint8_t node) {
    return node_still_runs(c, node) == c->node[node].programs;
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
    make_printable(e.text);
    x->output = history_intern(h, e.text);
    record_end(c, slot, TEST_NOT_STARTED);
    return true;
}

void test_kill(struct cluster *c, struct test_slot *slot, enum test_end end) {
    tool_kill(&slot->process);
    record_end(c, slot, end);
}

/* The kill of a node may reach a command's child first, and the command may then exit with any status. */
void tests_poll(struct cluster *c) {
    EACH_BUSY_SLOT(slot, c) {
        struct test_execution *x = &slot->execution;
        int status = 0;
        inside_read_command(c, slot->assertions);
        bool has_exited = tool_take_status(&slot->process, &status);
        if (status && x->node != NODE_NONE && !runs_wholly(c, x->node)) slot->lost_node = true;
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
