/* Runs the user's test commands as the workload; see docs/reference/applications.md. They start like the programs of
 * process.run, and each execution is an operation of the history.
 *   discover.c   finds the commands, and chooses those of this run
 *   execute.c    starts a command, and records how it ends
 *   leftovers.c  keeps the files of an execution for the programs that it leaves in the background
 *   output.c     keeps a part of its output, and finds the tests that failed; reports/ reads their reports
 *   schedule.c   decides what runs before, during and after the faults */
#pragma once

#include "harness/worlds/cluster/target_file/internal.h"
#include "targets/runtime/schema/tests_field.h"
#include "targets/runtime/tool.h"

#define TEST_COMMANDS_MAX 200u           /* each name is a function of the history, which has room for 256 */
#define TEST_OUTPUT_BYTES_MAX (1u << 20) /* harrow keeps so much of the end of an execution's output */
#define TESTS_STREAM 0x7e57u             /* of random numbers */
#define SUITE_PASSES 5u /* in a row after a failure; a suite that fails half the time has a chance of 1 in 32 */

/* Masks of enum test_kind. */
#define TEST_DRIVERS (1u << TEST_SUITE | 1u << TEST_PARALLEL | 1u << TEST_SERIAL | 1u << TEST_SINGLETON)
#define TEST_TOLERANT (1u << TEST_PARALLEL | 1u << TEST_SERIAL | 1u << TEST_SINGLETON | 1u << TEST_ANYTIME)

struct test_command {
    const char *name, *template; /* a command without a template belongs to all */
    const char *const *argv;
    const char *directory; /* NULL: that of its node */
    const struct tests_field *field;
    enum test_kind kind;
    uint32_t nodes; /* mask of those on which it can run; 0: beside the clients */
    bool is_listed; /* and not found in a folder */

    uint32_t starts, passes;
    uint8_t passes_owed[NODES_MAX]; /* by a suite, where it has failed since time 0 */
    uint32_t faults_at_pass;        /* how many faults had begun when it last passed */
    uint32_t tests_passed;          /* in its last execution that passed before the faults */
    struct map64 skipped_tests;     /* the hashes of the names that this execution skipped */
    bool was_killed;                /* at least once */
    bool outlasted;                 /* it still ran at its timeout after the recovery */
};

struct test_slot {                /* stands for a client */
    struct test_command *command; /* NULL if the slot is free */
    struct test_execution execution;
    struct tool_process process;
    const char *folder;
    struct timespec real_start; /* on the clock of file times */
    struct host_log output;
    struct command_assertions *assertions;
    uint32_t restarts;        /* after an unknown outcome, a client goes on as a new process */
    uint32_t faults_at_start; /* how many had begun */
    bool lost_node;
};

struct test_lane { /* starts one round of commands after another */
    uint32_t kinds, rounds;
    uint64_t due_ns;
};

struct test_commands {
    struct test_command list[TEST_COMMANDS_MAX];
    size_t count;
    bool expects_signal, requires_signal;
    struct test_slot *slots;
    size_t events_capacity, failures_capacity;
    uint64_t logged_bytes;
    uint32_t faults_at_suite; /* how many faults had begun when a suite last ran */
    uint64_t suite_ns;        /* how long a suite took before time 0 */
    struct heap suite_starts; /* the times at which a sparse suite starts ahead of a fault */
    uint32_t starts;
    struct test_leftovers {
        struct test_folder *folders;
        struct host_log *pipes; /* those that a program still has open */
        size_t folders_count, folders_capacity, pipes_count, pipes_capacity;
    } leftovers;
    enum test_phase phase;
    uint64_t origin_ns; /* on the host's clock: the times of executions count from here */
    struct test_lane drivers, anytime;
    struct test_sequence { /* the commands before or after the faults, which run one at a time */
        struct test_command *list[TEST_COMMANDS_MAX];
        size_t count, done;
        uint32_t failures, passed_nodes; /* of the current command; the second is a mask */
        bool awaits_result, began_settled;
        uint64_t due_ns;
    } sequence;
    uint64_t recovered_ns; /* 0 until the nodes are healthy after the faults */
    bool drained;          /* since then, the commands of the main phase have ended */
    struct arena memory;
};

static inline struct test_commands *tests_of(const struct cluster *c) {
    return nodes_of(c)->tests;
}

static inline bool has_active_fault(const struct history *h) {
    for (uint32_t i = 0; i < h->faults_count; i++)
        if (h->faults[i].end_ns == UINT64_MAX) return true;
    return false;
}

static inline bool tolerates_faults(const struct test_command *command) {
    return TEST_TOLERANT >> command->kind & 1;
}

static inline uint8_t *passes_owed(struct test_command *command, const struct test_execution *x) {
    return &command->passes_owed[x->node == NODE_NONE ? 0 : x->node];
}

#define EACH_BUSY_SLOT(slot, c)                                                                                        \
    for (struct test_slot *slot = tests_of(c)->slots; slot < tests_of(c)->slots + (c)->config.clients; slot++)         \
        if (slot->command)

/* discover.c. Call it while the nodes run, since it looks at their files. */
[[nodiscard]] int tests_discover(struct cluster *c, struct error *e);
const char *tests_text(struct cluster *c, const char *format, ...) PRINTF_LIKE(2, 3); /* the history owns it */

/* leftovers.c */
[[nodiscard]] int test_make_folder(struct cluster *c, struct test_slot *slot, struct error *e);
void test_keep_leftovers(struct cluster *c, struct test_slot *slot); /* call it just before its end is recorded */
void tests_finish_leftovers(struct cluster *c); /* reads the late assertions, and removes the files */

/* output.c. Call it just before the end of an execution is recorded. */
void test_keep_output(struct cluster *c, struct test_slot *slot);

/* execute.c */
const char *test_describe_end(struct cluster *c, const struct test_slot *slot);
uint32_t tests_running(const struct cluster *c, uint32_t kinds); /* counts the commands of these kinds */
/* Returns false if no slot is free, or none of the command's nodes outside the mask `except` runs.
 * `choice` selects among these. */
bool test_start(struct cluster *c, struct test_command *command, uint32_t except, uint64_t choice);
void tests_poll(struct cluster *c); /* records the commands that have ended */
void test_kill(struct cluster *c, struct test_slot *slot, enum test_end end);
/* Counts starts, so that a hunt can list the commands that no run has started. */
void test_count_moment(struct cluster *c, const struct test_command *command, uint64_t count);
