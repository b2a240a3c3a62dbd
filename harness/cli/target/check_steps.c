/* harrow target check: tries a target in steps, each a short run of steps.lua. It stops at the first step that fails,
 * because the later ones would fail for the same reason.
 *
 * Starting a cluster can cost many CPU seconds, so most steps first share the runs `basics` and `cluster`. They
 * begin alike, and so also show that a seed repeats. A shared run can only let its steps pass: if anything
 * goes wrong in it, each step gets its own run, which shows the cause. */
#include "harness/cli/target/check_steps.h"

#include <errno.h>
#include <math.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "harness/cli/target/rule_advice.h"
#include "history/figures/figures.h"

#define SCENARIO "harness/cli/target/steps.lua"
#define INTERRUPT_POLL_MS 50
#define PROMPT_ANSWER_NS (NS_PER_S / 2)
#define SLOW_START_CALLS 2500u /* until it is ready, a node of etcd makes about 1,100, and one of Ratis 4,700 */
#define SAME_START_NS (3500 * NS_PER_MS) /* for so long after the wait, the shared runs are the same */
#define FAILOVER_MARGIN 3 /* times the measured wait, since an election can end in a tie more than once */

enum outcome { PASSED, SKIPPED, UNKNOWN, FAILED };
static const char *const outcome_names[] = {"ok", "skipped", "unknown", "failed"};

struct step {
    const char *name;
    const char *function; /* an operation that must succeed at least once, by its name in histories; or NULL */
    const char *passed, *fix;
};

static const struct step loads = {"loads", nullptr, "the file is a target, and its system is installed",
                                  "Correct the file, or install the system."};
static const struct step starts = {
    "starts", nullptr, "every node starts, and `ready` returns true",
    "Read the node's log. `node` must run the program in the foreground, listening on node.address.\n"
    "`ready` must ask the same port, and return true once the node serves."};
static const struct step serves = {
    "serves", nullptr, "a client connects and gets answers",
    "`open` must return a connection, and `read` must return ok(nil) for a missing key.\n"
    "`shape` must name the right nodes in `serves`, and the right group for each key."};
static const struct step program_serves = {
    "serves", nullptr, "a client program starts and gets answers",
    "The program must print {\"type\": \"ready\"}, and then one line of JSON for each request, with the value null\n"
    "for a missing key (docs/reference/target-file.md). Its standard error is in client1.log."};
enum { KEY_OPERATIONS = 5 }; /* the first ones, which the model `kv` checks together */
static const struct step operations[] = {
    {"write", "write", "reads return what was written",
     "`write` must return ok, and `read` the value as it was written. If the nodes do not replicate,\n"
     "add --set nodes=1."},
    {"cas", "cas", "it writes only over the expected value",
     "`cas` must write only if the key has the expected value (nil: is absent), and otherwise return\n"
     "fail(\"mismatch\")."},
    {"delete", "delete", "deleted keys are absent",
     "`delete` must return ok, also for a missing key. `read` must then return ok(nil)."},
    {"append", "append", "reads return the lists", "`append` must add one element, and `read` return the whole list."},
    {"add", "add", "reads return the sum", "`add` must add the amount once, and `read` return the sum as a number."},
    {"set-add", "add", "reads return the sets", "`read` must return the set as a list, with each element once."},
    {"txn", "txn", "transactions read what others wrote",
     "`txn` must run all steps atomically, and return ok with { name, key, answer } for each step."},
};
static const struct broker_step { /* of two operations that take the place of a workload's recipes */
    struct step step;
    const char *consumer;
} brokers[] = {
    {{"enqueue", "enqueue", "`dequeue` returns each element once",
      "`dequeue` must remove one element and return it, or return ok(nil) if the queue is empty\n"
      "(docs/reference/target-file.md#queues-and-logs)."},
     "dequeue"},
    {{"send", "send", "`poll` returns the entries in the order of their offsets",
      "`send` must return the entry's offset, and `poll` the entries that the client has not seen yet\n"
      "(docs/reference/target-file.md#queues-and-logs)."},
     "poll"},
    {{"send-all", "send-all", "`poll` returns the entries of committed transactions, and no others",
      "`send-all` must append all its entries or none. If its last step is `abort`, it must abort and return fail\n"
      "(docs/reference/target-file.md#queues-and-logs)."},
     "poll"},
};
static const struct step txn_steps = {
    "steps", nullptr, "every step in `steps` works",
    "List in `steps` only those that `txn` implements. For any other, it should return\n"
    "fail(\"wrong step N: REASON\") at once (docs/reference/target-file.md#transactions)."};
static const struct step runs = {
    "runs", nullptr, "the nodes keep running; no request was sent, which would need `read` or `txn`",
    "Read the node's log. A program that ends by design needs `may_exit`, or as a service `once = true`."};
static const struct step own_tests = {"tests", nullptr, "its tests pass without faults",
                                      "Read the output of the command that failed, and run it again as shown below."};
static const struct step idle_restart = {
    "restart", nullptr, "a killed node is ready again",
    "A node starts again with the files that it has written, so its command must also work with them."};
static const struct step restart = {
    "restart", nullptr, "a killed node is ready again, and no write is lost",
    "`node` is called again with the old directory, so its command must also work there. Keep all data in\n"
    "node.folder. A write without an answer must return info. If all that holds, the system may have a bug."};
static const struct step leader = {
    "leader", nullptr, "harrow finds the leader",
    "`leader` must return the number of the leading node, or `status` the role \"leader\" on that node.\n"
    "In a service with `failover`, another node must lead after the leader is killed."};
static const struct step failover = {
    "failover", nullptr, nullptr,
    "The file promises that the others serve after any node is killed, paused or cut off. If n1 is a primary that\n"
    "nothing replaces, add `required = { 1 }` to the `shape`. If the system needs longer, say so in `failover`.\n"
    "Or else it has a bug."};
static const struct step members = {
    "members", nullptr, "nodes join and leave",
    "`list_members` must return the committed members on every node, with a new `id` for each new node. `node`\n"
    "must join the cluster if node.joins is set. The functions that change a member must return retry while the\n"
    "system is not ready for the change (docs/reference/target-file.md)."};
static const struct step repeats = {
    "repeats", nullptr, "the same seed gives the same run",
    "Run the command below with --repeat 2 to see the first difference. Nodes and clients must not use\n"
    "files outside of node.folder that change. Until then, failures cannot be replayed or shrunk."};
static const struct step local = {
    "local", nullptr, "it also works in real time",
    "`harrow doctor` shows whether this machine supports the local world. Programs take time to start\n"
    "there, so `ready` must not return true too early. --world sim leaves this step out."};

struct shared_steps { /* what the shared runs have shown */
    bool basics, repeats, set_add, leader, members;
    json_t *failovers; /* as for report_failover; NULL unless that step has passed */
};

struct trial {
    struct cli *cli;
    const struct target *target;
    struct run_options options; /* of the last run */
    struct script_set sets[SETS_MAX + 5];
    char failover[32], wait[32];
    uint32_t state_fields; /* mask of enum state_field: what the nodes have reported in any step */
    struct runner *runner;
    struct run_result result;
    struct error error; /* why the last run has no verdict, or "" */
    struct shared_steps shared;
    char *shape; /* as describe_shape returns it, or NULL */
    uint64_t start_calls;
    enum outcome worst;
    bool lacks_load; /* its step `tests` had nothing to run */
    bool has_shown_stray_data;
    json_t *steps;
};

static bool has_stopped(const struct trial *t) {
    return t->worst == FAILED || interrupt_count;
}

static void report(struct trial *t, const struct step *s, enum outcome outcome, const char *why) {
    FILE *out = cli_out(t->cli);
    bool bad = outcome >= UNKNOWN, ran = bad && t->runner;
    char *command = ran ? run_replay_command(&t->options) : nullptr;
    const char *detail = outcome == PASSED ? s->passed : why;
    int first_line = (int)strcspn(detail, "\n");
    fprintf(out, "%-8s %-9s %.*s\n", outcome_names[outcome], s->name, first_line, detail);
    if (detail[first_line]) print_indented(out, detail + first_line + 1, "                   ");
    if (ran) print_failures(out, &t->result.failures, OP_FAIL, t->result.ops_fail);
    if (ran) print_failures(out, &t->result.failures, OP_INFO, t->result.ops_info);
    if (bad) fprintf(out, "\n%s\n", s->fix);
    const char *folder = ran ? runner_folder(t->runner) : nullptr; /* gone if a plain start has replaced the run */
    if (folder && is_folder(folder)) fprintf(out, "The logs are in %s\n", folder);
    if (ran) fprintf(out, "replay   %s\n\n", command);
    fflush(out);
    json_array_append_new(t->steps,
                          json_pack("{s:s, s:s, s:o, s:o, s:o}", "step", s->name, "outcome", outcome_names[outcome],
                                    "detail", json_text(detail), "fix", json_text_or_null(bad ? s->fix : nullptr),
                                    "replay", json_text_or_null(command)));
    if (outcome > t->worst) t->worst = outcome;
    free(command);
}

/* Runs a step of the scenario. Returns false if it has no verdict. */
static bool run_step(struct trial *t, const char *name) {
    run_result_free(&t->result);
    t->error.text[0] = 0;
    t->sets[0].value = name;
    progress_show("trying the step %s", name);
    if (runner_run(t->runner, &t->options, &t->result, &t->error) != 0) return false;
    t->error.text[0] = 0;
    t->state_fields |= t->result.state_fields;
    t->start_calls = MAX(t->start_calls, t->result.start_calls);
    return true;
}

/* Returns when the first operation with this function, or with any, returned ok; or UINT64_MAX. */
static uint64_t first_success_ns(const struct history *h, const char *function) {
    uint64_t first_ns = UINT64_MAX;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK && (!function || strcmp(history_function_name(h, h->f[op]), function) == 0))
            first_ns = MIN(first_ns, h->complete_ns[op]);
    return first_ns;
}

static void set_wait(struct trial *t, const char *seconds) {
    snprintf(t->wait, sizeof t->wait, "%s", seconds);
    if (*seconds) t->sets[t->options.sets_count++] = (struct script_set){"wait", t->wait};
}

/* Nodes may be ready before they have elected a leader. The later steps then wait for as long as the first answer took,
 * and half as long again, since elections vary. Call this after the step `serves`. */
static void allow_for_late_service(struct trial *t) {
    uint64_t first_ns = first_success_ns(runner_history(t->runner), nullptr);
    if (first_ns <= PROMPT_ANSWER_NS || first_ns == UINT64_MAX) return;
    set_wait(t, text_printf("%.0f", ceil(1.5 * ns_to_seconds(first_ns))));
}

static bool has_file_error(const struct run_result *r) {
    const struct check_result *c = run_deciding_check(r);
    return c && builtin_of(c) == BUILTIN_TARGET;
}

/* Without these operations, steps.lua sends no requests. */
static bool is_readable(const struct target *t) {
    return target_has_operation(t, "read") || target_has_operation(t, "txn");
}

/* Data outside a node's directory outlives the run, so it can make a later step fail in a puzzling way. */
static void show_stray_data(struct trial *t) {
    for (size_t i = 0; i < t->result.notes.count && !t->has_shown_stray_data; i++) {
        const struct note *n = &t->result.notes.items[i];
        t->has_shown_stray_data = n->kind == NOTE_STRAY_DATA;
        if (t->has_shown_stray_data) fprintf(cli_out(t->cli), "note     %s\n", n->text);
    }
}

static void judge_run(struct trial *t, const struct step *s) {
    const struct run_result *r = &t->result;
    if (interrupt_count) return;
    show_stray_data(t);
    if (*t->error.text)
        report(t, s, FAILED, t->error.text);
    else if (r->verdict == VERDICT_INVALID || has_file_error(r))
        report(t, s, FAILED, r->why);
    else if (s == &own_tests && r->verdict == VERDICT_VALID && runner_history(t->runner)->count == 0)
        report(t, s, SKIPPED, "the target has no test commands (docs/reference/applications.md#test-commands)");
    else if (s != &own_tests && !s->function && !is_readable(t->target))
        report(t, s, PASSED, nullptr); /* the run is unknown for lack of requests, but the step is about the nodes */
    else if (s != &own_tests && first_success_ns(runner_history(t->runner), s->function) == UINT64_MAX)
        report(t, s, FAILED, "the operation never returned ok");
    else
        report(t, s, r->verdict == VERDICT_VALID ? PASSED : UNKNOWN, r->why);
}

static void pass_step(struct trial *t, const struct step *s) {
    if (!has_stopped(t)) report(t, s, PASSED, nullptr);
}

/* Runs and judges a step, unless there is a reason to skip it. */
static void try_step(struct trial *t, const struct step *s, const char *name, const char *why_skipped) {
    if (has_stopped(t)) return;
    if (why_skipped) {
        report(t, s, SKIPPED, why_skipped);
        return;
    }
    run_step(t, name);
    judge_run(t, s);
}

static bool is_broker(const struct target *t, const struct broker_step *b) {
    return target_has_operation(t, b->step.name) && target_has_operation(t, b->consumer);
}

/* Tries the steps of `txn`, even if the file declares them, since hunts and suites rely on that. */
static void try_txn_steps(struct trial *t) {
    if (has_stopped(t) || !t->target->steps) return;
    struct step_trial trial = run_try_steps(&t->options);
    struct buffer text = {};
    enum outcome outcome = trial.unanswered ? UNKNOWN : PASSED;
    if (t->target->assumes_steps || *trial.failure.text) {
        step_trial_describe(&trial, &text);
    } else if (trial.refused || trial.unanswered) {
        outcome = trial.refused ? FAILED : UNKNOWN;
        buffer_printf(&text, "`steps` lists steps that %s: ", trial.refused ? "failed" : "got no answer");
        steps_print(trial.refused ? trial.refused : trial.unanswered, &text);
        if (trial.refused) buffer_printf(&text, "\nThe first was %s", trial.first_refusal.text);
    }

    struct step step = txn_steps;
    if (text.size) step.passed = (const char *)text.data;
    struct runner *runner = t->runner;
    t->runner = nullptr; /* its last run is not the trial */
    if (!interrupt_count) report(t, &step, outcome, step.passed);
    t->runner = runner;
    buffer_free(&text);
}

static bool has_step(const struct target *t, const char *operation) {
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (strcmp(operations[i].name, operation) == 0) return true;
    for (const struct broker_step *b = brokers; b < brokers + sizeof brokers / sizeof *brokers; b++)
        if (is_broker(t, b) && (!strcmp(b->step.name, operation) || !strcmp(b->consumer, operation))) return true;
    return strcmp(operation, "read") == 0;
}

/* Whether the run `basics` tries this operation of the target. */
static bool is_tried_with_keys(const struct target *t, const struct step *s) {
    return s < operations + KEY_OPERATIONS && target_has_operation(t, "read") && target_has_operation(t, s->name);
}

static void try_operations(struct trial *t) {
    bool reads = target_has_operation(t->target, "read");
    for (const struct step *s = operations; s < operations + sizeof operations / sizeof *operations; s++) {
        bool checkable = reads || strcmp(s->name, "txn") == 0;
        if (is_tried_with_keys(t->target, s) ? t->shared.basics : t->shared.set_add && !strcmp(s->name, "set-add")) {
            pass_step(t, s);
            continue;
        }
        try_step(t, s, s->name,
                 !target_has_operation(t->target, s->name) ? "the target has no such operation"
                 : checkable                               ? nullptr
                                                           : "its effect cannot be checked without `read`");
    }
    try_txn_steps(t);
    for (const struct broker_step *b = brokers; b < brokers + sizeof brokers / sizeof *brokers; b++)
        if (is_broker(t->target, b)) try_step(t, &b->step, b->step.name, nullptr);

    const char *name;
    for (size_t i = 0; (name = third_party_operation(t->target->file, i)); i++)
        if (!has_step(t->target, name))
            try_step(t, &(struct step){name}, name,
                     "harrow knows no operation of this name; only a generator can use it");
}

static bool can_restart(const struct trial *t) {
    return target_supports(t->target, "restarts");
}

/* Returns the step that shows most of a target, for the steps that repeat one. */
static const char *fullest_step(const struct trial *t) {
    return can_restart(t) ? restart.name : operations[0].name;
}

static void try_repeating(struct trial *t) {
    if (has_stopped(t)) return;
    bool is_real_time = world_is_real_time(t->options.world);
    bool has_first_run = can_restart(t) && !t->shared.basics; /* the step `restart` has just had a run of its own */
    if (!has_first_run && !is_real_time) run_step(t, fullest_step(t));
    uint64_t hash = t->result.trace_hash;
    if (is_real_time)
        report(t, &repeats, SKIPPED, "runs in real time always differ");
    else if (!run_step(t, fullest_step(t)) || interrupt_count)
        judge_run(t, &repeats);
    else
        report(t, &repeats, t->result.trace_hash == hash ? PASSED : FAILED, "two runs of one seed differ");
}

/* The runs of the other steps have checked the rules, so this step only says which. */
static void report_rules(struct trial *t) {
    uint32_t named = t->target->promises.log_rules;
    char *advice = rule_advice(named, t->state_fields);
    report(t, &(struct step){"rules", nullptr, advice}, rules_active(named, t->state_fields) ? PASSED : SKIPPED,
           advice);
    free(advice);
}

/* The guesses are those from the last run. The caller frees the text. */
static char *describe_shape(const struct trial *t) {
    struct buffer text = {};
    if (runner_describe_shape(t->runner, &text))
        buffer_printf(&text, "\nEach run guesses anew. Declare the `shape` instead, for example: shape = { leaders = "
                             "\"one\", serves = \"all\" }");
    return buffer_text(&text);
}

/* Runs the step `failover` with one fault. Returns the longest wait in seconds, or -1 after it has reported why not. */
static double measure_failover(struct trial *t, const char *fault) {
    t->sets[t->options.sets_count++] = (struct script_set){"failover", t->failover};
    t->sets[t->options.sets_count++] = (struct script_set){"lost_by", fault};
    bool has_verdict = run_step(t, failover.name), is_valid = has_verdict && t->result.verdict == VERDICT_VALID;
    if (!is_valid && !interrupt_count) {
        char *why = xformat("after a %s: %s", fault, has_verdict ? t->result.why : t->error.text);
        report(t, &failover, has_verdict && t->result.verdict == VERDICT_UNKNOWN ? UNKNOWN : FAILED, why);
        free(why);
    }
    t->options.sets_count -= 2;
    if (!is_valid || interrupt_count) return -1;

    double longest_s = 0;
    for (size_t i = 0; i < t->result.checks_count; i++) {
        const struct check_result *c = &t->result.checks[i];
        if (builtin_of(c) == BUILTIN_NEW_LEADER || builtin_of(c) == BUILTIN_MAJORITY_SERVES)
            longest_s = MAX(longest_s, c->measured.greatest);
    }
    return longest_s;
}

/* `seconds` has the wait after each fault. The advice is for the slowest. */
static void report_failover(struct trial *t, json_t *seconds) {
    struct buffer text = {};
    double longest_s = 0;
    const char *fault;
    json_t *wait;
    json_object_foreach(seconds, fault, wait) {
        buffer_printf(&text, "%s %.1f s after a %s", text.size ? "," : "it took", json_real_value(wait), fault);
        longest_s = MAX(longest_s, json_real_value(wait));
    }

    double advised_s = ceil(FAILOVER_MARGIN * MAX(longest_s, 1));
    if (t->target->failover_ns)
        buffer_printf(&text, "; the file allows %s s", t->failover);
    else
        buffer_printf(&text,
                      "\nUntil you declare a limit, harrow allows %s s.\nAdd this to the target file: failover = %.0f,",
                      t->failover, advised_s);
    report(t, &(struct step){failover.name, nullptr, (char *)text.data}, PASSED, nullptr);
    json_object_update_new(json_array_get(t->steps, json_array_size(t->steps) - 1),
                           json_pack("{s:O, s:f}", "seconds", seconds, "advised_seconds", advised_s));
    buffer_free(&text);
}

static const char *const failover_faults[] = {"kill", "pause", "partition"};
constexpr size_t FAILOVER_FAULTS = sizeof failover_faults / sizeof *failover_faults;

static bool can_write(const struct target *t) {
    return target_has_operation(t, "write") || is_broker(t, &brokers[0]) || is_broker(t, &brokers[1]);
}

/* The last run tells whether the target promises a failover. Sets t->failover to its limit. */
static bool promises_failover(struct trial *t) {
    snprintf(t->failover, sizeof t->failover, "%g", ns_to_seconds(t->result.failover_ns));
    return t->result.failover_ns && !t->target->services.count && target_supports(t->target, "failover");
}

/* Measures the failover with the checks of a hunt.
 *
 * A kill closes the node's connections, which its peers may notice at once. A pause or a partition leaves them open,
 * so that only a timeout reveals it. Each fault gets a new cluster, so that no recovery prolongs the next wait. */
static void try_failover(struct trial *t) {
    if (has_stopped(t) || !promises_failover(t)) return;
    if (!is_readable(t->target) && !can_write(t->target)) {
        report(t, &failover, SKIPPED, "harrow knows none of the target's operations");
        return;
    }

    json_t *seconds = json_object();
    double wait_s = 0;
    for (size_t i = can_restart(t) ? 0 : 1; i < FAILOVER_FAULTS && wait_s >= 0; i++) {
        wait_s = measure_failover(t, failover_faults[i]);
        json_object_set_new(seconds, failover_faults[i], json_real(wait_s));
    }
    if (wait_s >= 0) report_failover(t, seconds);
    json_decref(seconds);
}

/* Returns the waits after the faults of the run `cluster`. If a node was restarted, that was the first fault. */
static json_t *shared_failovers(const struct trial *t) {
    const struct history *h = runner_history(t->runner);
    struct failover *found = failovers_find(&(struct measure_input){.history = h, .main_ns = t->result.main_ns});
    json_t *seconds = json_object();
    for (size_t i = can_restart(t) ? 0 : 1, at = can_restart(t); i < FAILOVER_FAULTS && at < h->faults_count; i++) {
        const struct failover *f = &found[at++];
        uint64_t wait_ns = f->ready_ns == MEASURE_NEVER ? 0 : f->ready_ns - f->fault_ns;
        if (f->new_leader_ns != MEASURE_NEVER) wait_ns = MAX(wait_ns, f->new_leader_ns);
        json_object_set_new(seconds, failover_faults[i], json_real(ns_to_seconds(wait_ns)));
    }
    free(found);
    return seconds;
}

static bool own_service_names_leader(const struct services *all) {
    for (uint32_t i = 0; i < all->count; i++)
        if (all->list[i].has_leader && !all->list[i].is_shipped) return true;
    return false;
}

/* The next two return why their step is skipped, or NULL. */
static const char *without_leader(const struct trial *t) {
    if (t->target->services.count && !own_service_names_leader(&t->target->services))
        return "no service of your own has `leader` or `status`";
    if (runner_has_no_leader(t->runner)) return "the `shape` says that there is no leader";
    return target_names_leader(t->target) ? nullptr : "without `leader` or `status`, no fault can aim at the leader";
}

static const char *without_members(const struct target *t) {
    if (!t->changes_members) return "without `list_members`, no scenario can change the membership";
    return mask_count(third_party_sizes(t->file)) == 1 ? "`sizes` leaves no room for another node" : nullptr;
}

/* Without `read`, a shared run sends no requests, or only writes. */
static bool can_share_runs(const struct target *t) {
    return target_has_operation(t, "read") || !is_readable(t);
}

static bool run_shared(struct trial *t, const char *name) {
    t->options.ends_by_itself = true;
    t->options.mark_ns = t->target->services.count ? 0 : (uint64_t)atoi(t->wait) * NS_PER_S + SAME_START_NS;
    bool has_verdict = run_step(t, name);
    t->options.ends_by_itself = false;
    if (!has_verdict || interrupt_count || has_file_error(&t->result)) return false;
    return runner_history(t->runner)->count ? t->result.verdict == VERDICT_VALID : t->result.verdict != VERDICT_INVALID;
}

static void try_basics(struct trial *t) {
    t->shared.basics = can_share_runs(t->target) && run_shared(t, "basics");
    for (const struct step *s = operations; t->shared.basics && s < operations + KEY_OPERATIONS; s++)
        if (is_tried_with_keys(t->target, s))
            t->shared.basics = first_success_ns(runner_history(t->runner), s->function) != UINT64_MAX;
}

/* The last run must be `basics`, which tells what the target promises. If there is nothing to add, it is repeated. */
static void try_cluster(struct trial *t) {
    const struct target *target = t->target;
    uint32_t sizes = third_party_sizes(target->file);
    bool goes_on = !target->services.count && can_write(target), has_leader = goes_on && !without_leader(t);
    bool has_failover = has_leader && !target->several_leaders && promises_failover(t);
    bool has_members = goes_on && !without_members(target) && (!sizes || sizes >> (t->result.nodes + 1));
    bool has_set = goes_on && target_has_operation(target, "read") && target_has_operation(target, "set-add");
    bool adds_steps = has_leader || has_members || has_set;
    if (!adds_steps && world_is_real_time(t->options.world)) return;

    struct trace_mark first = t->result.mark;
    size_t count = t->options.sets_count;
    t->sets[t->options.sets_count++] = (struct script_set){"seeks_leader", has_leader ? "true" : "false"};
    t->sets[t->options.sets_count++] = (struct script_set){"failover", has_failover ? t->failover : "0"};
    t->sets[t->options.sets_count++] = (struct script_set){"changes_members", has_members ? "true" : "false"};
    bool passes = run_shared(t, adds_steps ? "cluster" : "basics");
    t->options.sets_count = count;

    struct trace_mark second = t->result.mark;
    t->shared =
        (struct shared_steps){.basics = true,
                              .repeats = first.hash && first.time_ns == second.time_ns && first.hash == second.hash,
                              .set_add = passes && has_set,
                              .leader = passes && has_leader,
                              .members = passes && has_members,
                              .failovers = passes && has_failover ? shared_failovers(t) : nullptr};
}

static void try_start(struct trial *t) {
    try_basics(t);
    bool failed = t->result.failed_start && *t->error.text; /* another try would only double the wait */
    bool started = t->shared.basics || (!failed && !interrupt_count && run_step(t, serves.name));
    struct step start = starts;
    if (!t->result.failed_start) start.fix = "Correct what the message names."; /* such as the `shape` */
    if (strstr(t->error.text, "the client program"))
        start.fix = "The client program must print {\"type\": \"ready\"} and keep running. It does not inherit your\n"
                    "environment. Its standard error is in client.log, or in client1.log if it is not shared.";
    if (!interrupt_count) report(t, &start, started ? PASSED : FAILED, t->error.text);
    const struct step *answers = target_supports(t->target, "client") ? &program_serves : &serves;
    if (!has_stopped(t)) judge_run(t, is_readable(t->target) ? answers : &runs);
    if (!has_stopped(t)) allow_for_late_service(t);
    if (!has_stopped(t) && *t->wait) try_basics(t);
}

/* These steps check what the user's functions report about a cluster. Most applications have none. */
static void try_cluster_steps(struct trial *t) {
    if (t->shared.repeats)
        pass_step(t, &repeats);
    else
        try_repeating(t);
    if (!has_stopped(t) && !t->shape) t->shape = describe_shape(t);
    if (!t->target->services.count) pass_step(t, &(struct step){"shape", nullptr, t->shape});

    if (t->shared.leader)
        pass_step(t, &leader);
    else
        try_step(t, &leader, leader.name, without_leader(t));
    if (t->shared.failovers && !has_stopped(t))
        report_failover(t, t->shared.failovers);
    else
        try_failover(t);

    if (t->shared.members)
        pass_step(t, &members);
    else if (!t->target->services.count)
        try_step(t, &members, members.name, without_members(t->target));
    if (!has_stopped(t) && (!t->target->services.count || own_service_names_leader(&t->target->services)))
        report_rules(t);
}

static void advise_on_start(const struct trial *t) {
    if (has_stopped(t) || t->target->starts_slowly || t->start_calls < SLOW_START_CALLS) return;
    fprintf(cli_out(t->cli),
            "note     a node makes %lu system calls until it is ready. So that hunts restart it less often,\n"
            "         add this to the target file: slow_start = true,\n",
            t->start_calls);
}

static void try_all_steps(struct trial *t) {
    try_start(t);
    if (t->shared.basics && !has_stopped(t)) {
        t->shape = describe_shape(t); /* before the members change */
        try_cluster(t);
    }
    if (third_party_operation(t->target->file, 0)) try_operations(t);
    if (target_supports(t->target, "tests")) {
        try_step(t, &own_tests, own_tests.name, nullptr);
        t->lacks_load = t->result.is_idle;
    }
    const struct step *restarts = is_readable(t->target) ? &restart : &idle_restart;
    if (t->shared.basics && can_restart(t))
        pass_step(t, restarts);
    else
        try_step(t, restarts, restart.name, can_restart(t) ? nullptr : "the file lists \"restarts\" in `lacks`");
    try_cluster_steps(t);
    advise_on_start(t);
    json_decref(t->shared.failovers);
    free(t->shape);
}

static void try_local_world(struct trial *t) {
    t->options.world = WORLD_LOCAL;
    try_step(t, &local, fullest_step(t), nullptr);
}

static int try_with_runner(struct trial *t, void (*steps)(struct trial *), struct error *e) {
    if (!(t->options.rundb = cli_open_rundb(t->cli, false, e))) return -1;
    t->runner = runner_new();
    steps(t);
    run_result_free(&t->result);
    runner_free(t->runner);
    rundb_close(t->options.rundb);
    return 0;
}

/* Returns the child's exit status, or -1. Passes an interrupt on to it. */
static int await_child(pid_t child) {
    int status;
    pid_t ended;
    for (bool told = false; (ended = waitpid(child, &status, WNOHANG)) == 0; poll(nullptr, 0, INTERRUPT_POLL_MS))
        if (interrupt_count && !told) told = kill(child, SIGTERM) == 0;
    return ended == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/* A simulated run changes the mounts of its process for good, and the local world cannot use them. So a child runs the
 * simulated steps. It exits with the worst outcome, and leaves the steps and then the wait in a file. */
static int try_both_worlds(struct trial *t, struct error *e) {
    int file = memfd_create("steps", MFD_CLOEXEC);
    fflush(nullptr);
    pid_t child = file < 0 ? -1 : fork();
    if (child < 0) return error_set(e, "cannot start a process: %s", strerror(errno));
    if (child == 0) {
        bool failed = try_with_runner(t, try_all_steps, e) && cli_fail(EXIT_USAGE, t->cli, e);
        json_array_append_new(t->steps, json_string(t->wait));
        _exit(failed || json_dumpfd(t->steps, file, 0) ? EXIT_INTERNAL : (int)t->worst);
    }
    int worst = await_child(child);
    json_decref(t->steps);
    t->steps = lseek(file, 0, SEEK_SET) == 0 ? json_loadfd(file, 0, nullptr) : nullptr;
    close(file);
    if (worst < 0 || worst > (int)FAILED || !t->steps)
        return error_set(e, "the simulated steps ended without a result");
    t->worst = (enum outcome)worst;
    size_t last = json_array_size(t->steps) - 1;
    set_wait(t, json_string_value(json_array_get(t->steps, last)));
    json_array_remove(t->steps, last);
    return try_with_runner(t, try_local_world, e);
}

static void add_sets(struct trial *t) {
    size_t count = 0;
    t->sets[count++] = (struct script_set){"step", serves.name};
    for (size_t i = 0; i < t->options.sets_count; i++) t->sets[count++] = t->options.sets[i];
    t->options.sets = t->sets;
    t->options.sets_count = count;
}

/* Returns -1 and sets e for a mistake on the command line. */
static int try_target(struct trial *t, struct source *source, const char *spec, struct error *e) {
    t->options = cli_source_options(source, t->cli, spec);
    t->target = target_load(t->options.target, e);
    if (t->target && target_need_file(t->target, e)) return -1;
    const char *problem = t->target ? target_missing(t->target) : e->text;
    if (problem) {
        report(t, &loads, FAILED, problem);
        return 0;
    }
    t->options.seed = cli_number(t->cli, OPTION_SEED, 1);
    t->options.steps.is_known = true; /* only try_txn_steps tries them */
    add_sets(t);
    if (scenario_check(&t->options, nullptr, e) || prepare_process(&t->options, e) || cli_check_rundb(t->cli, e))
        return -1;
    report(t, &loads, PASSED, nullptr);
    catch_interrupts();
    return t->cli->given[OPTION_WORLD] ? try_with_runner(t, try_all_steps, e) : try_both_worlds(t, e);
}

/* Names the capabilities that the target lacks only because its file lacks a field. */
static void print_missing_fields(FILE *out, const struct target *target) {
    static const struct {
        uint32_t capability;
        const char *field;
        bool with_services; /* a file with services can have it, too */
    } fields[] = {{1u << FAULT_MEMBERS, "list_members"},
                  {FAULT_NEW_CLUSTER, "restore"},
                  {1u << FAULT_UPKEEP, "upkeep", true},
                  {FAULT_MOMENTS, "logs.moments", true},
                  {FAULT_MOVES, "uses_names", true}};
    uint32_t offered = capabilities_offered(target, BACKEND_KERNEL);
    size_t count = 0;
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (offered & fields[i].capability || (target->services.count && !fields[i].with_services)) continue;
        if (fields[i].capability == FAULT_MOVES && target->uses_names) continue; /* its addresses are fixed */
        fprintf(out, "%s%s (`%s`)", count++ ? ", " : "note     its file could add ",
                capability_first(fields[i].capability)->name, fields[i].field);
    }
    if (count) fputc('\n', out);
}

/* The hunt itself knows best whether it has a workload for the target. */
static void print_next_step(struct cli *c, const struct trial *t) {
    struct source source;
    struct error e;
    if (cli_source_load(&source, "anything", &e)) return;
    struct run_options o = t->options;
    o.scenario_name = source.name;
    o.scenario_text = source.text;
    o.sets_count = 0;
    struct script *drawn = run_load_script(&o, &e);
    const char *how = drawn ? ": harrow hunt"
                            : ", write a scenario with a generator for its operations and `nemesis = anything "
                              "{}`\n(docs/guides/hunt.md), and run: harrow hunt SCENARIO";
    fprintf(cli_out(c), "\nThe target works. To look for bugs%s --target %s", how, o.target->spec);
    for (size_t i = 0; i < t->options.sets_count; i++)
        if (strcmp(t->sets[i].key, "nodes") == 0) fprintf(cli_out(c), " --set nodes=%s", t->sets[i].value);
    fputc('\n', cli_out(c));
    if (t->lacks_load)
        fprintf(cli_out(c), "First give it tests. If a service runs them, set its `suite` to true (under x-harrow for "
                            "Compose or manifests).\n");
    script_free(drawn);
    scenario_source_free(&source);
}

int target_check(struct cli *c, const char *spec) {
    if (c->given[OPTION_IMAGE]) return cli_usage(c, "--image is for `target new`; write %s:image=IMAGE", spec);
    if (c->given[OPTION_CLIENT]) return cli_usage(c, "--client is for `target new`");
    struct error e = {};
    struct source source;
    if (cli_source_load(&source, SCENARIO, &e)) return cli_fail(EXIT_INTERNAL, c, &e);
    struct trial t = {.cli = c, .steps = json_array()};
    int failed = try_target(&t, &source, spec, &e);
    scenario_source_free(&source);
    if (failed) {
        json_decref(t.steps);
        return cli_fail(EXIT_USAGE, c, &e);
    }
    int status = t.worst == FAILED ? EXIT_INVALID : t.worst == UNKNOWN || interrupt_count ? EXIT_UNKNOWN : EXIT_VALID;
    if (interrupt_count) fprintf(cli_out(c), "Interrupted; the remaining steps were not tried.\n");
    if (status == EXIT_VALID) print_missing_fields(cli_out(c), t.target);
    if (status == EXIT_VALID) print_next_step(c, &t);
    cli_print_json(c, json_pack("{s:o, s:o}", "target", json_text(spec), "steps", t.steps));
    return status;
}
