/* Checks safety while a run goes on. Each check judges the whole history so far, in a forked process. That process
 * shares the history's memory, cannot change the run, and returns all its memory when it ends. In real time, it runs
 * at the lowest priority while the run goes on. In simulated time, the run waits for it.
 *
 * The checks may cost a fixed fraction of the run's own work, so the next one begins when the run has paid for the
 * last. Cheap checks are therefore frequent, and the intervals grow with the history. In simulated time, work and cost
 * are estimated from counts of events and steps, so that a seed stops at the same time on every machine. */
#include "harness/run/early_checks.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "checkers/work_clock.h"
#include "harness/run/facts/collect.h"
#include "harness/run/judge/prefix.h"
#include "history/lists.h"
#include "nemesis/process/process.h"

#define LONG_RUN_NS (120 * NS_PER_S) /* a shorter run is checked early only to stop it */
#define INTERVAL_NS_MIN (10 * NS_PER_S)
#define WORK_PER_COST 10u                /* the checks get a tenth of the run's work */
#define ADVANCE_NS_MAX (200 * NS_PER_MS) /* what they may spend before the run has paid for it */
#define LIMIT_NS_MAX (60 * NS_PER_S)     /* of one check, as at the end of the run */
#define STOP_STEP_NS (100 * NS_PER_MS)   /* a run stops at a multiple of this, which messages print exactly */
#define PAUSE_NS_MAX (30 * NS_PER_MS)    /* a fork pauses the run, for longer the more memory it has */
#define WAIT_POLL_MS 100

/* Rough CPU times. The work clock counts searches, but not all passes over the history. */
#define RUN_EVENT_NS 1000u
#define RUN_VALUE_NS 500u /* the work of a workload in Lua is no event, but shows in the lists that it makes */
#define FORK_NS (2 * NS_PER_MS)
#define CHECK_OPERATION_NS 150u
#define CHECK_VALUE_NS 15u
#define CHECK_ELEMENT_NS 2u /* of a result; reads of a growing list share their values, but each is compared */

static bool keys_are_known(const struct scenario *s) {
    return s->workload_source != nullptr; /* the workload is from the library */
}

static uint64_t total_work_ns(const struct runner *r) {
    if (r->world->real_time) return clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    uint64_t values = r->scenario->workload_config ? 0 : r->history->pool_count;
    return r->world->activity.events * RUN_EVENT_NS + values * RUN_VALUE_NS;
}

static uint64_t cost_of_passes_ns(const struct history *h) {
    uint64_t ns = (uint64_t)h->pool_count * CHECK_VALUE_NS;
    for (uint32_t op = 0; op < h->count; op++)
        ns += CHECK_OPERATION_NS + (uint64_t)list_size(h->result[op]) * CHECK_ELEMENT_NS;
    return ns;
}

void early_checks_begin(struct runner *r) {
    const struct run_options *o = r->options;
    const struct scenario *s = r->scenario;
    struct early_checks *x = r->early;
    *x = (struct early_checks){};
    r->seen.early = (struct early_violation){};
    if (!o->fail_fast && !(o->on_violation && o->rundb && r->time_ns >= LONG_RUN_NS)) return;

    for (size_t i = 0; i < s->checks_count; i++) x->active |= can_judge_prefix(&s->checks[i], keys_are_known(s));
    if (!x->active && o->fail_fast)
        error_set(&x->problem, "--fail-fast had no effect, because each check of this scenario needs the whole run");
    x->start_work_ns = total_work_ns(r);
    x->began_ns = now_ns(r);
}

/* Changes the history, so only the child process may call it. The final reads may begin at any moment, and a target
 * with stale reads need not show them the latest writes. So the operations of that time count as still open. */
static struct early_report judge_history_so_far(struct runner *r, uint64_t limit_ns) {
    struct early_report report = {};
    struct facts f = {.history = r->history, .nodes = r->scenario->world.nodes, .late = find_late_windows(r)};
    collect_setup(r, &f);
    collect_exits(r, &f);
    history_cut(r->history, now_ns(r) - (f.setup.target.stale_reads ? FINAL_READ_AGE_NS : 0));

    checks_use_work_clock(true);
    report.cost_ns = FORK_NS;
    const struct judge j = {&f, .limits.deadline_ms = limit_ns / NS_PER_MS + 1};
    for (size_t i = 0; i < f.setup.checks_count && !*report.check; i++) {
        if (!can_judge_prefix(&f.setup.checks[i], keys_are_known(r->scenario))) continue;
        struct check_result found = judge_prefix(&j, &f.setup.checks[i]);
        report.cost_ns += cost_of_passes_ns(r->history);
        if (!found.name) continue;
        snprintf(report.check, sizeof report.check, "%s", found.name);
        snprintf(report.detail, sizeof report.detail, "%s", found.detail);
        mark_if_cut(report.detail, sizeof report.detail);
        memcpy(report.cause, found.cause, sizeof report.cause);
        report.index = (uint32_t)i;
    }
    report.cost_ns += checks_work_done_ns();
    return report;
}

/* Writes one byte when it has closed the run's files and sockets, and then the report. */
static _Noreturn void run_child(struct runner *r, int pipe, uint64_t limit_ns) {
    static_assert(sizeof(struct early_report) <= PIPE_BUF, "a report must be one atomic write");
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGINT, SIG_IGN); /* the parent ends it */
    signal(SIGTERM, SIG_IGN);
    if (dup2(pipe, 0) < 0 || close_descriptors_from(1, false) || write(0, "", 1) != 1) _exit(1);
    if (r->world->real_time) setpriority(PRIO_PROCESS, 0, 19);
    struct early_report report = judge_history_so_far(r, limit_ns);
    _exit(write(0, &report, sizeof report) != (ssize_t)sizeof report);
}

static void give_up(struct runner *r, const char *why) {
    r->early->active = false;
    error_set(&r->early->problem, "from %.1f s on, harrow did not check the history until the run had ended: %s",
              ns_to_seconds(r->early->began_ns), why);
}

static void start_check(struct runner *r, uint64_t limit_ns) {
    struct early_checks *x = r->early;
    int ends[2];
    x->began_ns = now_ns(r);
    x->checked_ops = r->history->count;
    if (pipe2(ends, O_CLOEXEC)) {
        give_up(r, strerror(errno));
        return;
    }

    uint64_t before_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    pid_t child = fork();
    if (child == 0) run_child(r, ends[1], limit_ns);
    uint64_t pause_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID) - before_ns;
    x->long_pauses = r->world->real_time && pause_ns > PAUSE_NS_MAX ? x->long_pauses + 1 : 0;
    if (child < 0) give_up(r, strerror(errno));
    close(ends[1]);
    /* A socket that the run closes must really be closed, so the run waits until the child has no copy of it. */
    while (read(ends[0], &(char){}, 1) < 0 && errno == EINTR) {
    }
    if (child < 0) close(ends[0]);
    x->child = MAX(child, 0);
    x->pipe = ends[0];
}

/* Starts a check if the earlier ones are paid for, and the whole run can pay for this one, too. */
static void start_check_if_due(struct runner *r) {
    struct early_checks *x = r->early;
    uint64_t now = now_ns(r);
    if (now - x->began_ns < INTERVAL_NS_MIN || r->history->count == x->checked_ops) return;

    double earned_ns = (double)(total_work_ns(r) - x->start_work_ns) / WORK_PER_COST;
    double planned_ns = earned_ns * (double)r->time_ns / (double)now;
    /* With fail_fast, even a run that could not pay for any check gets some. */
    double advance_ns = r->options->fail_fast ? ADVANCE_NS_MAX : MIN(planned_ns / 5, ADVANCE_NS_MAX);
    double growth = (double)r->history->count / MAX(x->checked_ops, 1);
    double expected_ns = x->spent_ns ? FORK_NS + (double)(x->last.cost_ns - FORK_NS) * growth : 0;
    double left_ns = planned_ns + advance_ns - (double)x->spent_ns;
    if ((double)x->spent_ns > earned_ns + advance_ns || expected_ns > left_ns) return;

    /* A search that cannot decide leaves most of the budget to later checks, which may find a plain violation. */
    start_check(r, (uint64_t)MIN(MAX(2 * expected_ns, left_ns / 4), LIMIT_NS_MAX));
}

static bool is_interrupted(const struct runner *r) {
    return r->options->observers.interrupts && *r->options->observers.interrupts;
}

/* The child frees its memory after it has reported. Returns whether it has ended. */
static bool child_has_ended(struct runner *r) {
    struct pollfd closed = {.fd = r->early->pipe};
    while (poll(&closed, 1, r->world->real_time ? 0 : WAIT_POLL_MS) <= 0)
        if (r->world->real_time || is_interrupted(r)) return false;
    return true;
}

static void reap_child(struct early_checks *x) {
    while (waitpid(x->child, nullptr, 0) < 0 && errno == EINTR) {
    }
    close(x->pipe);
    x->child = 0;
}

static void report_violation(struct runner *r) {
    struct early_checks *x = r->early;
    const struct run_options *o = r->options;
    x->active = false;
    r->seen.early = (struct early_violation){x->last.detail, x->last.cause, x->last.index, now_ns(r)};
    if (o->on_violation && o->rundb) o->on_violation(o->progress_ctx, now_ns(r), x->last.check, x->last.detail);
    /* The phase ends as if its time were up, so a run with this `--time` has the same trace. */
    uint64_t end_ns = (now_ns(r) / STOP_STEP_NS + 1) * STOP_STEP_NS;
    if (o->fail_fast && end_ns < r->loop.until_ns) r->failed_fast_ns = r->loop.until_ns = end_ns;
}

void early_checks_step(struct runner *r) {
    struct early_checks *x = r->early;
    if (!x->active || r->main_end_ns || r->halt != HALT_NONE || now_ns(r) >= r->loop.until_ns) return;
    if (!x->child) start_check_if_due(r);
    if (!x->child || !child_has_ended(r)) return;

    bool reported = read(x->pipe, &x->last, sizeof x->last) == (ssize_t)sizeof x->last;
    reap_child(x);
    x->spent_ns += x->last.cost_ns;
    if (!reported)
        give_up(r, "the process that checked it died, perhaps for lack of memory");
    else if (*x->last.check)
        report_violation(r);
    else if (x->long_pauses > 1) /* one may be chance */
        give_up(r, "it had become so large that each check would have delayed the nodes' messages");
}

void early_checks_end(struct runner *r) {
    if (!r->early->child) return;
    kill(r->early->child, SIGKILL);
    reap_child(r->early);
}

void early_checks_note(const struct runner *r, struct run_result *out) {
    const struct early_checks *x = r->early;
    notes_printf(&out->notes, NOTE_NO_EARLY_CHECKS, "%s", x->problem.text);
    if (r->failed_fast_ns)
        notes_printf(&out->notes, NOTE_FAILED_FAST,
                     "--fail-fast ended the main phase after %.1f of %g s, because the `%s` check had failed",
                     ns_to_seconds(r->failed_fast_ns), ns_to_seconds(r->time_ns), x->last.check);
    if (r->seen.early.detail && out->verdict != VERDICT_INVALID) /* for example, a host may have been lost since */
        notes_printf(&out->notes, NOTE_UNCONFIRMED,
                     "the checks at the end could not confirm a violation that harrow found at %.1f s: %s: %s",
                     ns_to_seconds(r->seen.early.found_ns), x->last.check, x->last.detail);
}
