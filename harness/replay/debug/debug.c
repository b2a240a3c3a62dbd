/* Repeats a run up to a moment, and hands a node over.
 *
 * A third-party program cannot go on without the simulated kernel, and has harrow as its one tracer. So the debugger
 * gets a core file of it. A bundled protocol runs inside harrow, so the debugger gets a fork of harrow, which can
 * go on. */
#include "harness/replay/debug/internal.h"

#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/worlds/hosts/host.h"
#include "harness/worlds/hosts/simulated/simulated.h"

struct session {
    const struct replay *replay;
    const struct debug_options *how;
    struct until until;
    struct found_step step;
    uint64_t steps;
    struct stops stops;
    struct runner *runner;
    bool has_stopped, is_fork;
    int status;
    struct error error;
};

/* The trace hash is known only at the end of a run, so this compares the operations up to the stop. */
static void warn_if_different(const struct session *s) {
    const struct history *h = runner_history(s->runner);
    struct history *stored = history_new();
    struct error e = {};
    uint32_t op = 0;
    bool is_loaded = replay_load_history(s->replay, stored, &e) == 0;
    while (op < h->count && op < stored->count && h->invoke_ns[op] == stored->invoke_ns[op] &&
           (h->status[op] != OP_OK || h->complete_ns[op] == stored->complete_ns[op]))
        op++;
    if (!is_loaded) fprintf(stderr, "warning: cannot compare this replay with the stored run: %s\n", e.text);
    if (is_loaded && op < h->count)
        fprintf(stderr, "warning: this is not the stored run; they differ at operation %u, at %.6f s\n", op,
                ns_to_seconds(h->invoke_ns[op]));
    history_free(stored);
}

static int save_core(struct session *s, uint8_t node, const struct stopped_thread *threads, size_t count) {
    char *path = xformat("%s/%s.core", s->replay->folder, node_name(node).text), link[64],
         program[PATH_MAX] = "PROGRAM";
    int failed = core_write(path, threads, count, &s->error);
    snprintf(link, sizeof link, "/proc/%d/exe", threads->tid);
    if (!failed) printf("core     %s\nprogram  %s\n", path, realpath(link, program) ? program : threads->program);
    free(path);
    return failed ? EXIT_USAGE : 0;
}

static size_t count_threads(const struct stopped_thread *threads, size_t count, pid_t pid) {
    size_t found = 0;
    for (size_t i = 0; i < count; i++) found += threads[i].pid == pid;
    return found;
}

/* Lists the node's processes. Returns a thread of the one that the user has named. Without a name, prefers the thread
 * that was running, and then the process with the most threads, since a server may have been started by a script. */
static const struct stopped_thread *choose_thread(const struct session *s, const struct stopped_thread *threads,
                                                  size_t count) {
    const struct stopped_thread *best = nullptr;
    size_t best_rank = 0;
    for (const struct stopped_thread *t = threads; t < threads + count; t++) {
        size_t size = count_threads(threads, count, t->pid), rank = t->is_running ? SIZE_MAX : size;
        if (!count_threads(threads, (size_t)(t - threads), t->pid))
            printf("process  %s:%d is %s, with %zu thread%s\n", node_name(s->until.node).text, t->inner_pid, t->program,
                   size, plural(size));
        char id[16];
        snprintf(id, sizeof id, "%d", t->inner_pid);
        if (rank <= best_rank ||
            (*s->how->process && strcmp(s->how->process, id) != 0 && strcmp(s->how->process, t->program) != 0))
            continue;
        best = t;
        best_rank = rank;
    }
    return best;
}

static int hand_over_process(struct session *s) {
    uint8_t node = s->until.node;
    size_t count = 0, kept = 0;
    struct stopped_thread *all = node == NODE_NONE ? nullptr : simulated_threads(s->stops.host, node, &count);
    struct stopped_thread *threads = xcalloc(count + 1, sizeof *threads);
    const struct stopped_thread *first = choose_thread(s, all, count);
    if (first) threads[kept++] = *first;
    for (size_t i = 0; first && i < count; i++)
        if (all[i].pid == first->pid && &all[i] != first) threads[kept++] = all[i];
    if (first && kept < count) printf("chosen   %s:%d\n", node_name(node).text, first->inner_pid);
    int status = EXIT_USAGE;
    if (node == NODE_NONE)
        error_set(&s->error, "the operation has no node; name one, such as n1");
    else if (!first)
        error_set(&s->error, count ? "%s has no such process" : "%s is down at that moment", node_name(node).text);
    else if (s->how->action == DEBUG_WITH_CORE)
        status = save_core(s, node, threads, kept);
    else if (core_write(SIMULATED_FOLDER "/core", threads, kept, &s->error) == 0)
        status = debugger_run(s->how->debugger, &(struct debuggee){first->tid, SIMULATED_FOLDER "/core"});
    free(threads);
    free(all);
    return status;
}

/* Two interrupts end the run at once, and it cleans up as usual. */
static void end_run(struct session *s, int status) {
    s->status = status;
    interrupt_count = 2;
}

static void stop_cluster(struct session *s, uint8_t node, const char *why) {
    if (s->has_stopped || interrupt_count) return;
    s->has_stopped = true;
    warn_if_different(s);
    if (s->until.node == NODE_NONE) s->until.node = node;
    printf("stopped  at %.6f s%s\n", (double)world_now_ns(s->stops.host->user.world) / 1e9, why);
    if (s->how->action == DEBUG_WITH_SHELL)
        printf("shell    the nodes' disks are the directories n1, n2 and so on; `exit` ends the replay and deletes "
               "them\n");
    end_run(s, s->how->action == DEBUG_WITH_SHELL ? shell_run(SIMULATED_FOLDER) : hand_over_process(s));
}

static void on_time(void *ctx) {
    stop_cluster(ctx, NODE_NONE, "");
}

static void on_operation(void *ctx, uint32_t op, bool ends) {
    struct session *s = ctx;
    if (op != s->until.number || s->until.kind != (ends ? AT_COMPLETION : AT_INVOCATION)) return;
    char *why = xformat(", when operation %u %s", op, ends ? "ends" : "begins");
    stop_cluster(s, runner_history(s->runner)->node[op], why);
    free(why);
}

static void on_log_line(void *ctx, const struct log_line *line) {
    struct session *s = ctx;
    if (!strstr(line->text, s->until.text) || (s->until.node != NODE_NONE && s->until.node != line->node)) return;
    char *why = xformat(", after %s printed: %s", node_name(line->node).text, line->text);
    stop_cluster(s, line->node, why);
    free(why);
}

static void on_step(void *ctx, const struct replica_step *step) {
    struct session *s = ctx;
    if (++s->steps != s->step.number || interrupt_count) return;
    s->has_stopped = true;
    warn_if_different(s);
    printf("stopped  before the step of line %lu of the trace: %s\n", s->step.line, s->step.input);
    printf("step     the state of %s is at %p, and the event is at %p\n", node_name(step->node).text, step->state,
           step->event);
    bool wants_core = s->how->action == DEBUG_WITH_CORE;
    pid_t pid = fork_dependent(SIGKILL);
    if (pid == 0 && wants_core) _exit(ptrace(PTRACE_TRACEME, 0, 0, 0) || raise(SIGSTOP));
    if (pid == 0) {
        s->is_fork = true;
        debugger_await(s->how->debugger);
        return;
    }
    if (pid < 0) {
        error_set(&s->error, "cannot fork a process for the debugger");
    } else if (wants_core) {
        waitpid(pid, nullptr, 0);
        end_run(s, save_core(s, step->node, &(struct stopped_thread){pid, pid, pid, pid, "harrow"}, 1));
    } else {
        end_run(s, debugger_run(s->how->debugger, &(struct debuggee){pid, nullptr, step->function}));
    }
    if (pid > 0 && kill(pid, SIGKILL) == 0) waitpid(pid, nullptr, 0);
}

/*| @term stop-points [commands/debugging]
 *| Where `harrow replay --until` stops for a [debugger](runs.md#debuggers).
 *|
 *| - `11.95`: a third-party system stops at that time, in seconds. A bundled protocol stops before the node's first
 *|   step from that time on.
 *| - `invoke:412`: a third-party system stops when operation 412 begins. A bundled protocol stops before the node's
 *|   first step after the operation begins.
 *| - `op:412`: a third-party system stops when operation 412 ends. A bundled protocol stops before the node's last step
 *|   before the operation ends.
 *| - `log:TEXT`: a third-party system stops when the node first prints a line with that text. A bundled protocol stops
 *|   before the node's first step whose trace has that text.
 *| - `line:5120`: a bundled protocol stops before the node's last step up to that line of `trace.txt`. This form is not
 *|   supported for a third-party system.
 *| - `failure` (default): a third-party system stops when the failure became visible. A bundled protocol stops before
 *|   the node's last step up to the failure.
 *|
 *| With `--debug auto`, the node depends on `--until`. For example, `op:412` selects the node that handled operation
 *| 412, and `log:TEXT` selects the node that printed the text. harrow exits with the debugger's status. If the replay
 *| never reaches the `--until` point, or the node is down then, the status is 254. */
static int set_stops(struct session *s, const struct run_info *info, struct run_options *o, struct error *e) {
    struct until *m = &s->until;
    if (m->kind == AT_FAILURE && until_find_failure(o, info, m, e)) return -1;
    if (o->target->runs_in_process) {
        if (until_find_step(o, m, &s->step, e)) return -1;
        s->stops.on_step = on_step;
    } else if (m->kind == AT_TIME) {
        s->stops.on_time = on_time;
        s->stops.time_ns = m->number;
    } else if (m->kind == AT_TEXT) {
        s->stops.prompt_logs = true;
        o->observers.on_log_line = on_log_line;
        o->observers.log_ctx = s;
    } else {
        s->stops.on_operation = on_operation;
    }
    o->observers.stops = &s->stops;
    return 0;
}

int replay_debug(struct replay *r, const struct debug_options *how, struct error *e) {
    if (how->action == DEBUG_WITH_DEBUGGER && debugger_check(how->debugger, e)) return -1;
    struct session s = {r, how, how->until, .stops.ctx = &s, .runner = runner_new()};
    struct run_result result = {};
    struct run_options o = r->options;
    int failed = set_stops(&s, &r->info, &o, e) || runner_run(s.runner, &o, &result, e);
    if (s.is_fork) _exit(verdict_status(result.verdict));
    if (!s.has_stopped && !failed) error_set(e, NEVER_COMES, result.virtual_seconds);
    if (!s.has_stopped && interrupt_count) error_set(e, "interrupted before the stop");
    if (s.has_stopped) *e = s.error;
    run_result_free(&result);
    runner_free(s.runner);
    return s.has_stopped && !*s.error.text ? s.status : -1;
}
