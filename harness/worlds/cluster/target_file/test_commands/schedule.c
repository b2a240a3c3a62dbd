/* Decides when test commands run.
 *
 *   before time 0      the set-up signal; then, one at a time, `first` and the suites
 *   in the main phase  two lanes start rounds of commands: one for the drivers and suites, and one for `anytime`
 *   after the faults   those commands end; then, one at a time, `finally`, `eventually`, the suites, and
 *                      the drivers that have not passed since the last fault, each on all of its nodes
 *
 * The choices of a round depend only on the seed and its number, so that shrinking changes few of them. */
#include "harness/worlds/cluster/target_file/test_commands/internal.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"

#define POLL_NS (10 * NS_PER_MS)
#define DEFAULT_TIMEOUT_NS (60 * NS_PER_S)
#define RETRY_NS (NS_PER_S / 4) /* it grows with each failure: a try costs CPU time, and may pass by chance */
#define RETRY_DOUBLINGS_MAX 6u
#define SILENT_NS (3 * NS_PER_S) /* in real time; a longer wait for the set-up signal is shown */

enum tests_progress { TESTS_CONTINUE, TESTS_DONE, TESTS_GAVE_UP };

static uint64_t timeout_ns(const struct test_command *command) {
    return command->field->timeout_ns ? command->field->timeout_ns : DEFAULT_TIMEOUT_NS;
}

static uint64_t elapsed_ns(const struct cluster *c) {
    return host_now_ns(c) - tests_of(c)->origin_ns;
}

static struct test_command *draw_command(struct test_commands *t, uint32_t kinds, struct prng *random) {
    struct test_command *drawn = nullptr;
    uint64_t count = 0;
    for (struct test_command *command = t->list; command < t->list + t->count; command++) {
        bool is_used_up = command->kind == TEST_SINGLETON && command->starts;
        if (kinds >> command->kind & 1 && !is_used_up && prng_below(random, ++count) == 0) drawn = command;
    }
    return drawn;
}

/* A fault blocks the first test that meets it, and has ended when the later tests run. So the suite starts before the
 * fault, by a fraction of its own duration. That fraction is the seed times the golden ratio, modulo 1, which spreads
 * consecutive seeds evenly. It depends on nothing else, so it stays the same when shrinking removes other faults. */
void tests_announce_fault(struct cluster *c, uint64_t time_ns) {
    struct test_commands *t = tests_of(c);
    if (!t) return; /* the start was interrupted */
    double part = (double)(c->seed * UINT64_C(0x9e3779b97f4a7c15)) / 0x1p64;
    uint64_t head_start_ns = (uint64_t)(part * (double)t->suite_ns);
    heap_push(&t->suite_starts, (struct heap_item){time_ns - MIN(time_ns, head_start_ns), ++c->sequence});
}

/* An execution of a suite may cost seconds, and one that meets no new fault has little to find. */
static uint32_t kinds_due(const struct cluster *c, const struct test_lane *lane) {
    struct test_commands *t = tests_of(c);
    const struct history *h = c->world.caller.history;
    const struct heap_item *start = heap_top(&t->suite_starts);
    bool is_before_fault = start && start->time_ns <= elapsed_ns(c) && !has_active_fault(h);
    bool is_due = !c->config.tests.is_sparse || is_before_fault || h->faults_count > t->faults_at_suite;
    return is_due ? lane->kinds : lane->kinds & ~(1u << TEST_SUITE);
}

/* Drops the starts that have passed, and returns the next one. */
static uint64_t next_suite_start_ns(struct cluster *c) {
    struct heap *starts = &tests_of(c)->suite_starts;
    while (starts->count && heap_top(starts)->time_ns <= elapsed_ns(c)) heap_pop(starts);
    return starts->count ? heap_top(starts)->time_ns : UINT64_MAX;
}

/* Short commands would hardly ever overlap by chance, so a round starts several parallel drivers at once. Any other
 * command is alone in its lane, and the pause begins when it has ended. */
static void step_lane(struct cluster *c, struct test_lane *lane, uint32_t room) {
    struct test_commands *t = tests_of(c);
    if (tests_running(c, lane->kinds & ~(1u << TEST_PARALLEL))) {
        lane->due_ns += POLL_NS;
        return;
    }
    if (elapsed_ns(c) < lane->due_ns) return;

    struct prng random;
    prng_seed(&random, hash_mix(c->seed, lane->rounds), TESTS_STREAM + lane->kinds);
    uint64_t pause_ns = prng_between(&random, 0, 2 * c->config.tests.pause_ns);
    struct test_command *command = draw_command(t, kinds_due(c, lane), &random);
    if (!command) {
        if (kinds_due(c, lane) == lane->kinds) lane->due_ns = UINT64_MAX;
        return;
    }

    if (command->kind != TEST_PARALLEL) room = 1;
    uint32_t running = tests_running(c, lane->kinds);
    if (running >= room) return;
    for (uint64_t left = prng_between(&random, 1, room - running); left > 0; left--) {
        test_start(c, command, 0, prng_next(&random));
        command = draw_command(t, 1u << TEST_PARALLEL, &random);
    }
    lane->rounds++;
    lane->due_ns = elapsed_ns(c) + pause_ns;
}

void tests_on_timer(struct cluster *c) {
    struct test_commands *t = tests_of(c);
    if (t->phase == TESTS_BEFORE) {
        t->phase = TESTS_MAIN;
        t->origin_ns = c->start_ns;
    }
    tests_poll(c);
    if (c->world.roster.recovered_by_ns) t->phase = TESTS_AFTER;

    uint64_t next_ns = elapsed_ns(c) + POLL_NS;
    if (t->phase == TESTS_MAIN) {
        step_lane(c, &t->anytime, 1);
        step_lane(c, &t->drivers, MAX(1, c->config.clients - (t->anytime.due_ns != UINT64_MAX)));
        uint64_t due_ns = MIN(t->drivers.due_ns, t->anytime.due_ns);
        if (!tests_running(c, UINT32_MAX)) next_ns = MAX(next_ns, due_ns);
        uint64_t suite_start_ns = next_suite_start_ns(c);
        next_ns = MIN(next_ns, suite_start_ns);
    }
    bool is_needed = t->phase == TESTS_MAIN ? next_ns != UINT64_MAX : tests_running(c, UINT32_MAX) > 0;
    if (is_needed) cluster_set_timer(c, t->origin_ns + next_ns, TIMER_TESTS, 0);
}

static void add_to_sequence(struct test_commands *t, enum test_kind kind) {
    for (size_t i = 0; i < t->count; i++)
        if (t->list[i].kind == kind) t->sequence.list[t->sequence.count++] = &t->list[i];
}

static void go_to_next_command(struct test_sequence *s) {
    s->done++;
    s->failures = s->passed_nodes = 0;
}

static void accept_pass(struct cluster *c, const struct test_execution *x) {
    struct test_sequence *s = &tests_of(c)->sequence;
    struct test_command *command = s->list[s->done];
    s->due_ns = 0;
    if (*passes_owed(command, x)) return;
    if (x->node != NODE_NONE) s->passed_nodes |= 1u << x->node;
    if (x->phase == TESTS_BEFORE || s->passed_nodes == command->nodes) go_to_next_command(s);
}

/* Evaluates the try that has just ended. Returns false if the command has failed for good. */
static bool accept_result(struct cluster *c, const struct test_execution *x) {
    struct test_sequence *s = &tests_of(c)->sequence;
    s->awaits_result = false;
    if (test_passed(x) && (!x->skipped || s->began_settled)) { /* the judge objects to a skip that lasts */
        accept_pass(c, x);
        return true;
    }

    s->failures++;
    uint32_t doublings = x->phase == TESTS_BEFORE ? MIN(s->failures, RETRY_DOUBLINGS_MAX) : 2 * s->failures;
    /* No pass can clear a final check that has failed. It gets only the try that can prove the failure. */
    bool awaits_settle = x->is_final_check || doublings > RETRY_DOUBLINGS_MAX;
    s->due_ns = awaits_settle ? UINT64_MAX : host_now_ns(c) + (RETRY_NS << doublings);
    bool broke_assertion = x->broken != NO_STRING && c->config.invariants;
    bool is_last_try = s->began_settled || (x->tolerates_faults && !x->skipped);
    return !is_last_try && !broke_assertion && x->end != TEST_NOT_STARTED;
}

/* The command's remaining nodes are down. Whether they may be is for the check `recovers` to say. */
static enum tests_progress skip_nodes(struct cluster *c) {
    struct test_sequence *s = &tests_of(c)->sequence;
    if (s->passed_nodes) {
        world_note(&c->world, NOTE_TESTS_SKIPPED_NODE);
        go_to_next_command(s);
        return TESTS_CONTINUE;
    }
    world_note_printf(&c->world, NOTE_TEST_NOT_STARTED,
                      "the test command %s could not start, because its service was down", s->list[s->done]->name);
    return TESTS_GAVE_UP;
}

/* Repeats each command until it has passed often enough, or a try has failed that began when the system had `settled`.
 * A command that tolerates faults needs no second try, but it may rightly wait for the system until then. */
static enum tests_progress step_sequence(struct cluster *c, bool settled) {
    struct test_commands *t = tests_of(c);
    struct test_sequence *s = &t->sequence;
    const struct test_events *events = &c->world.activity.tests;
    tests_poll(c);
    EACH_BUSY_SLOT(slot, c) {
        if (elapsed_ns(c) < slot->execution.start_ns + timeout_ns(slot->command)) return TESTS_CONTINUE;
        if (!settled && tolerates_faults(slot->command)) return TESTS_CONTINUE;
        test_kill(c, slot, TEST_TIMED_OUT);
    }
    if (s->awaits_result) return accept_result(c, &events->list[events->count - 1]) ? TESTS_CONTINUE : TESTS_GAVE_UP;
    if (s->done == s->count) return TESTS_DONE;

    struct test_command *command = s->list[s->done];
    if (!settled && host_now_ns(c) < s->due_ns) return TESTS_CONTINUE;
    if (!test_start(c, command, s->passed_nodes, hash_mix(c->seed, s->done)))
        return settled ? skip_nodes(c) : TESTS_CONTINUE;
    s->awaits_result = true;
    s->began_settled = settled;
    return TESTS_CONTINUE;
}

/* Lets time pass before time 0. Returns false if the run has halted. */
static bool wait_before_run(struct cluster *c) {
    c->host->ops->run(c->host, host_now_ns(c) + POLL_NS, &c->world.stopping);
    inside_read(c);
    if (world_is_interrupted(&c->world)) supervisor_halt(c, "interrupted while harrow prepared the test commands");
    return !c->world.caveats.halted;
}

static int await_setup_signal(struct cluster *c, struct error *e) {
    uint64_t limit_ns = c->target->start_limit_ns, until_ns = host_now_ns(c) + limit_ns;
    uint64_t show_ns = c->world.caller.observers.shows_slow_start ? monotonic_ns() + SILENT_NS : UINT64_MAX;
    while (!inside_setup_is_complete(c) && host_now_ns(c) < until_ns) {
        if (!wait_before_run(c)) return 0;
        if (monotonic_ns() < show_ns) continue;
        fprintf(stderr, "waiting  up to %g s for a node to send setup_complete\n", ns_to_seconds(limit_ns));
        show_ns = UINT64_MAX;
    }
    if (inside_setup_is_complete(c)) return 0;

    struct error first = inside_first_error(c);
    const char *text =
        tests_text(c,
                   "no node sent setup_complete within %g s; raise start_limit, or set setup_complete "
                   "to false in `tests`%s%s",
                   ns_to_seconds(limit_ns), *first.text ? ". The first error of any node was on " : "", first.text);
    if (tests_of(c)->requires_signal) return error_set(e, "%s", text);
    world_note_printf(&c->world, NOTE_NO_SETUP_SIGNAL, "%s", text);
    return 0;
}

static int run_first_commands(struct cluster *c, struct error *e) {
    struct test_commands *t = tests_of(c);
    struct test_events *events = &c->world.activity.tests;
    enum tests_progress progress = TESTS_CONTINUE;
    events->start_limit_ns = c->target->start_limit_ns;
    for (uint8_t node = 0; node < founders_count(c); node++)
        events->start_limit_ns = MAX(events->start_limit_ns, node_service(c, node)->start_limit_ns);
    add_to_sequence(t, TEST_FIRST);
    add_to_sequence(t, TEST_SUITE);
    for (size_t current = SIZE_MAX; progress == TESTS_CONTINUE && wait_before_run(c);) {
        if (supervisor_check_starts(c, e)) return -1;
        if (current != t->sequence.done) t->origin_ns = host_now_ns(c);
        current = t->sequence.done;
        progress = step_sequence(c, elapsed_ns(c) >= events->start_limit_ns);
    }

    events->failed_before = progress == TESTS_GAVE_UP;
    const struct test_execution *last = events->count ? &events->list[events->count - 1] : nullptr;
    if (!last || last->end != TEST_NOT_STARTED) return 0;
    return error_set(e, "tests: %s", history_text(c->world.caller.history, last->output));
}

int tests_begin(struct cluster *c, struct error *e) {
    if (c->world.caveats.halted) return 0;
    struct test_commands *t = nodes_of(c)->tests = xcalloc(1, sizeof *t);
    t->slots = xcalloc(c->config.clients, sizeof *t->slots);
    t->drivers.kinds = TEST_DRIVERS;
    t->anytime.kinds = 1u << TEST_ANYTIME;
    if (tests_discover(c, e) || (t->expects_signal && await_setup_signal(c, e)) || run_first_commands(c, e)) return -1;
    if (!t->count) world_note(&c->world, NOTE_NO_TESTS);
    if (!c->world.activity.tests.failed_before) cluster_set_timer(c, host_now_ns(c), TIMER_TESTS, 0);
    return 0;
}

/* A command that had to be killed may only have waited on a connection that a fault broke; a new execution shows
 * whether the system makes it hang. One that has never passed may be meant to run for ever. */
static bool runs_once_more(const struct cluster *c, const struct test_command *command) {
    if (!tolerates_faults(command) || command->kind == TEST_SINGLETON || !command->passes) return false;
    return command->outlasted || command->faults_at_pass < c->world.caller.history->faults_count;
}

/* A `finally` may rely on what the drivers do last, so it does not follow one that was killed. */
static void plan_last_commands(struct cluster *c) {
    struct test_commands *t = tests_of(c);
    struct test_sequence *s = &t->sequence;
    *s = (struct test_sequence){};
    add_to_sequence(t, TEST_FINALLY);
    for (size_t i = 0; i < t->count; i++)
        if (t->list[i].was_killed && TEST_DRIVERS >> t->list[i].kind & 1) s->done = s->count;
    c->world.activity.tests.finally_skipped = (uint32_t)s->done;

    add_to_sequence(t, TEST_EVENTUALLY);
    add_to_sequence(t, TEST_SUITE);
    for (struct test_command *command = t->list; command < t->list + t->count; command++)
        if (runs_once_more(c, command)) s->list[s->count++] = command;
}

/* A command that should run again and again, but has never passed, probably loops for ever. */
static uint64_t kill_time_ns(const struct test_commands *t, const struct test_slot *slot) {
    bool seems_endless = !slot->command->passes && slot->command->kind != TEST_SINGLETON;
    return (seems_endless ? t->origin_ns + slot->execution.start_ns : t->recovered_ns) + timeout_ns(slot->command);
}

bool tests_finish(struct cluster *c, bool settled) {
    struct test_commands *t = tests_of(c);
    if (!t->recovered_ns) t->recovered_ns = host_now_ns(c);
    if (!t->drained) {
        t->phase = TESTS_AFTER;
        EACH_BUSY_SLOT(slot, c) {
            if (host_now_ns(c) < kill_time_ns(t, slot)) continue;
            slot->command->outlasted = true;
            test_kill(c, slot, TEST_KILLED);
        }
        if (tests_running(c, UINT32_MAX)) return false;
        t->drained = true;
        plan_last_commands(c);
    }

    enum tests_progress progress = step_sequence(c, settled);
    c->world.activity.tests.finished = progress == TESTS_DONE;
    return progress != TESTS_CONTINUE;
}

void tests_stop(struct cluster *c) {
    if (!tests_of(c)) return;
    EACH_BUSY_SLOT(slot, c) test_kill(c, slot, TEST_KILLED);
    tests_finish_leftovers(c);
}

void tests_close(struct cluster *c) {
    struct test_commands *t = tests_of(c);
    if (!t) return;
    tests_stop(c);
    free(c->world.activity.tests.list);
    free(c->world.activity.tests.failures);
    for (size_t i = 0; i < t->count; i++) map64_free(&t->list[i].skipped_tests);
    heap_free(&t->suite_starts);
    arena_free(&t->memory);
    free(t->slots);
    free(t);
}
