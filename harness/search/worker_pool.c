/* A pool of forked workers that call one function for many indices, such as seeds. Workers take indices in order from a
 * counter in shared memory, and send their reports through one pipe. If a worker dies, the pool reports its index as
 * crashed and starts another worker.
 *
 * With stop_at_failure, the pool cancels the indices above the lowest failing one, and waits for those below it.
 *
 * Runs that are under way at the deadline finish. With on_overdue, they get only a few seconds for that. Then the pool
 * interrupts them as a user would, first once and then twice, and at last it kills their workers. */
#include "harness/search/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "harness/search/run_batch.h"

#define TICK_MS 100
#define REPORT_DELAY_US 20000 /* how long a worker's reports may wait in the pipe */
#define PIPE_BYTES (1 << 20)  /* room for several hundred reports */
#define HANG_DEFAULT_NS (600 * NS_PER_S)
#define TURN_POLL_US 5000
/* These count from the deadline. They leave the caller some of the 10 s that --for may be exceeded by. */
#define OVERDUE_INTERRUPT_NS (3 * NS_PER_S)
#define OVERDUE_ABORT_NS (5 * NS_PER_S)
#define OVERDUE_KILL_NS (7 * NS_PER_S)

struct worker_slot {
    _Atomic uint64_t index;        /* the index that the worker is running */
    _Atomic uint64_t heartbeat_ns; /* the time of the worker's last heartbeat */
    _Atomic uint64_t begin_ns;     /* the time at which it took the index */
    _Atomic int percent;           /* as in struct pool_oldest */
    _Atomic uint64_t outcome;      /* a hash of what pool_announce has said about the run; 0 before that */
    _Atomic uint64_t overdue;      /* the last index that was interrupted for the deadline, plus one */
    volatile sig_atomic_t interrupt;
};
struct shared_state {
    _Atomic uint64_t next, limit; /* workers take the index `next` while it is below `limit` */
    struct worker_slot slots[JOBS_MAX];
    _Atomic bool cannot_record; /* a worker could not write the shard's record, and has set `error` */
    struct error error;
};
struct pool_state {
    const struct pool *pool;
    struct shared_state *shared;
    pid_t pids[JOBS_MAX];
    bool hung[JOBS_MAX], killed_overdue[JOBS_MAX];
    struct progress {
        uint64_t heartbeat_ns, cpu_ns; /* a worker's last heartbeat, and its CPU time when the parent saw that */
    } progress[JOBS_MAX];
    struct pool_report *early; /* for each worker, the last report from pool_announce */
    uint32_t alive;
    struct pool_totals *totals;
    uint64_t checked_ns, resumed_ns; /* when the parent last checked for hangs, and last resumed after a stop */
    int read_end, write_end;
};
static struct worker_slot *own_slot; /* NULL unless this process is a worker */
static const struct pool_state *own_pool;
static_assert(sizeof(struct pool_report) <= PIPE_BUF, "a report must be one atomic write");

bool pool_failed(const struct pool_report *r) {
    return !r->interrupted && ((r->verdict == VERDICT_INVALID && !r->tolerated) || r->refused || r->crashed);
}

void *shared_calloc(size_t size) {
    void *memory = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED) out_of_memory(size);
    return memory;
}

static void lower_index_limit(struct shared_state *s, uint64_t to) {
    uint64_t now = atomic_load(&s->limit);
    while (to < now && !atomic_compare_exchange_weak(&s->limit, &now, to)) {
    }
}

/* An interrupt may have caused a failure, and a record keeps it for ever. So the seed runs again, unless that could
 * lose a failure: in real time, the next run of the seed differs. */
static bool runs_again(const struct shard *shard, const struct pool_report *report) {
    bool disturbed = own_slot->interrupt && !pool_is_overdue();
    return report->interrupted || (disturbed && report->verdict != VERDICT_VALID && !shard->real_time);
}

static bool is_past_deadline(const struct pool *p, uint64_t by_ns) {
    return p->deadline_wall_ns && monotonic_ns() + (p->shard ? p->shard->spent_ns : 0) >= p->deadline_wall_ns + by_ns;
}

static void record_report(struct pool_state *r, const struct pool_report *report) {
    struct shard *shard = r->pool->shard;
    struct error e;
    if (!runs_again(shard, report) && shard_append(shard, report, &e) &&
        !atomic_exchange(&r->shared->cannot_record, true)) {
        r->shared->error = e;
        lower_index_limit(r->shared, 0);
    }
    json_decref(shard->detail);
    shard->detail = nullptr;
}

static void run_worker(struct pool_state *r, uint32_t worker) {
    struct shared_state *s = r->shared;
    struct worker_slot *slot = own_slot = &s->slots[worker];
    worker_reset();
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGINT, SIG_IGN); /* the parent forwards interrupts through the slot */
    signal(SIGTERM, SIG_IGN);
    for (;;) {
        const struct pool *p = r->pool;
        if (is_past_deadline(p, 0)) break;
        uint64_t index = atomic_fetch_add(&s->next, 1);
        if (p->claim && index < p->count) index = p->claim(p->ctx);
        if (index >= atomic_load(&s->limit)) break;
        if (!shard_wants(p->shard, index)) continue;
        atomic_store(&slot->heartbeat_ns, monotonic_ns());
        atomic_store(&slot->begin_ns, atomic_load(&slot->heartbeat_ns));
        atomic_store(&slot->percent, -1);
        atomic_store(&slot->outcome, 0);
        atomic_store(&slot->index, index);
        struct pool_report report = {.index = index};
        p->work(p->ctx, index, &slot->interrupt, &report);
        if (index >= atomic_load(&s->limit)) report.interrupted = true; /* a lower index has failed meanwhile */
        if (p->stop_at_failure && pool_failed(&report)) lower_index_limit(s, index + 1);
        if (p->shard) record_report(r, &report);
        if (write(r->write_end, &report, sizeof report) != (ssize_t)sizeof report) _exit(1);
        atomic_store(&slot->index, POOL_NO_INDEX);
    }
    /* Announce the exit, so that the parent need not wait for its next tick. ops_ok carries the worker's number. */
    struct pool_report exit_notice = {.index = POOL_NO_INDEX, .ops_ok = worker};
    _exit(write(r->write_end, &exit_notice, sizeof exit_notice) == (ssize_t)sizeof exit_notice ? 0 : 1);
}

static int start_worker(struct pool_state *r, uint32_t worker, struct error *e) {
    struct worker_slot *slot = &r->shared->slots[worker];
    slot->interrupt = 0;
    r->hung[worker] = r->killed_overdue[worker] = false;
    fflush(nullptr);
    pid_t pid = fork();
    if (pid < 0)
        return error_set(e, "cannot start a worker process: %s; use fewer --jobs, or raise ulimit -u", strerror(errno));
    if (pid == 0) run_worker(r, worker);
    r->pids[worker] = pid;
    r->alive++;
    return 0;
}

/* Waits for a worker that has announced its exit. */
static void wait_for_worker(struct pool_state *r, uint32_t worker) {
    waitpid(r->pids[worker], nullptr, 0);
    r->pids[worker] = 0;
    r->alive--;
}

static void deliver_report(struct pool_state *r, const struct pool_report *report) {
    r->totals->done++;
    r->totals->crashed += report->crashed;
    r->totals->refused += report->refused;
    if (r->pool->on_report) r->pool->on_report(r->pool->ctx, report);
}

static bool was_overdue(const struct pool_state *r, uint64_t index) {
    for (uint32_t i = 0; i < r->pool->jobs; i++)
        if (atomic_load(&r->shared->slots[i].overdue) == index + 1) return index < atomic_load(&r->shared->limit);
    return false;
}

static void take_early_report(struct pool_state *r, const struct pool_report *report) {
    for (uint32_t i = 0; i < r->pool->jobs; i++)
        if (atomic_load(&r->shared->slots[i].index) == report->index) r->early[i] = *report;
    if (r->pool->on_early_report) r->pool->on_early_report(r->pool->ctx, report);
}

/* Handles all reports in the pipe. */
static void read_reports(struct pool_state *r) {
    struct pool_report report;
    struct pollfd ready = {.fd = r->read_end, .events = POLLIN};
    while (poll(&ready, 1, 0) > 0 && (ready.revents & POLLIN)) {
        if (read(r->read_end, &report, sizeof report) != (ssize_t)sizeof report) return;
        if (report.index == POOL_NO_INDEX)
            wait_for_worker(r, (uint32_t)report.ops_ok);
        else if (report.is_early)
            take_early_report(r, &report);
        else if (!report.interrupted)
            deliver_report(r, &report);
        else if (was_overdue(r, report.index))
            r->pool->on_overdue(r->pool->ctx, report.index);
    }
}

static uint64_t cpu_time_of(pid_t pid) { /* 0 if it is unknown */
    clockid_t clock;
    struct timespec t;
    if (clock_getcpuclockid(pid, &clock) || clock_gettime(clock, &t)) return 0;
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

static uint64_t late_hang_timeout_ns(const struct pool *p) {
    return p->hang_ns ? p->hang_ns : HANG_DEFAULT_NS;
}

static uint64_t hang_timeout_ns(const struct pool_state *r, uint32_t worker) {
    const struct pool *p = r->pool;
    if (p->early_hang_ns && atomic_load(&r->shared->slots[worker].percent) < 100) return p->early_hang_ns;
    return late_hang_timeout_ns(p);
}

static void report_crash(struct pool_state *r, uint32_t worker, uint64_t index, int status) {
    struct pool_report report = {.index = index, .verdict = VERDICT_UNKNOWN, .crashed = true};
    snprintf(report.check, sizeof report.check, "internal-error");
    if (r->hung[worker])
        snprintf(report.why, sizeof report.why, "internal error: harrow hung for %lu s in this run and was killed",
                 hang_timeout_ns(r, worker) / NS_PER_S);
    else if (WIFEXITED(status) &&
             WEXITSTATUS(status) == EXIT_INTERNAL) /* main() exits like this when memory runs out */
        snprintf(report.why, sizeof report.why, "harrow ran out of memory in this run; try fewer --jobs");
    else if (WIFEXITED(status))
        snprintf(report.why, sizeof report.why, "internal error: harrow exited in this run with status %d",
                 WEXITSTATUS(status));
    else if (WTERMSIG(status) == SIGKILL)
        snprintf(report.why, sizeof report.why,
                 "harrow was killed in this run, perhaps because this machine ran out of memory; try fewer --jobs");
    else
        snprintf(report.why, sizeof report.why, "internal error: harrow crashed in this run: %s",
                 strsignal(WTERMSIG(status)));
    if (r->pool->stop_at_failure) lower_index_limit(r->shared, index + 1);
    if (r->pool->shard) shard_add_crash(r->pool->shard, &report);
    deliver_report(r, &report);
}

static void report_killed_overdue(struct pool_state *r, uint32_t worker, uint64_t index) {
    const struct pool_report *early = &r->early[worker];
    if (index >= atomic_load(&r->shared->limit)) return;
    if (!early->is_early || early->index != index) {
        r->pool->on_overdue(r->pool->ctx, index);
        return;
    }
    if (r->pool->shard) shard_add_crash(r->pool->shard, early);
    deliver_report(r, early);
}

/* Finds the workers that died without announcing their exit, and replaces them. */
static int replace_dead_workers(struct pool_state *r, struct error *e) {
    for (uint32_t i = 0; i < r->pool->jobs; i++) {
        int status = 0;
        siginfo_t info = {};
        if (!r->pids[i] || waitid(P_PID, (id_t)r->pids[i], &info, WEXITED | WNOHANG | WNOWAIT) || !info.si_pid)
            continue;
        read_reports(r); /* the worker's last reports may still be in the pipe */
        if (!r->pids[i]) continue;
        waitpid(r->pids[i], &status, 0);
        r->pids[i] = 0;
        r->alive--;
        uint64_t index = atomic_exchange(&r->shared->slots[i].index, POOL_NO_INDEX);
        if (r->killed_overdue[i]) {
            report_killed_overdue(r, i, index);
            continue;
        }
        if (index == POOL_NO_INDEX) return error_set(e, "a worker process exited unexpectedly with status %d", status);
        report_crash(r, i, index, status);
        if (atomic_load(&r->shared->next) < atomic_load(&r->shared->limit) && start_worker(r, i, e)) return -1;
    }
    return 0;
}

/* Returns how many interrupts the deadline stands for by now. The third is a kill. */
static int overdue_interrupts(const struct pool *p) {
    if (!p->on_overdue) return 0;
    return is_past_deadline(p, OVERDUE_INTERRUPT_NS) + is_past_deadline(p, OVERDUE_ABORT_NS) +
           is_past_deadline(p, OVERDUE_KILL_NS);
}

/* The early limit counts CPU time, so that a busy machine cannot make a run look like an endless loop. */
static bool is_hung(struct pool_state *r, uint32_t worker, uint64_t now) {
    uint64_t heartbeat_ns = atomic_load(&r->shared->slots[worker].heartbeat_ns);
    uint64_t alive = MAX(heartbeat_ns, r->resumed_ns), limit_ns = hang_timeout_ns(r, worker);
    if (now > alive && now - alive >= late_hang_timeout_ns(r->pool)) return true;

    struct progress *seen = &r->progress[worker];
    uint64_t cpu_ns = cpu_time_of(r->pids[worker]);
    if (seen->heartbeat_ns != heartbeat_ns) *seen = (struct progress){heartbeat_ns, cpu_ns};
    return cpu_ns >= seen->cpu_ns + limit_ns;
}

/* Interrupts the runs that are no longer needed, and kills the workers that hang. */
static void cancel_runs_and_kill_hung(struct pool_state *r) {
    uint64_t limit = atomic_load(&r->shared->limit), now = monotonic_ns();
    if (now - r->checked_ns > NS_PER_S) r->resumed_ns = now; /* after Ctrl-Z, restart the hang timeouts */
    r->checked_ns = now;
    int overdue = overdue_interrupts(r->pool);
    if (interrupt_count) atomic_store(&r->shared->next, r->pool->count);
    for (uint32_t i = 0; i < r->pool->jobs; i++) {
        struct worker_slot *slot = &r->shared->slots[i];
        uint64_t index = atomic_load(&slot->index);
        if (!r->pids[i] || index == POOL_NO_INDEX) continue;
        if (overdue && !interrupt_count) atomic_store(&slot->overdue, index + 1);
        slot->interrupt = index >= limit ? 2 : MAX(interrupt_count, MIN(overdue, 2));
        if (overdue > 2) r->killed_overdue[i] = kill(r->pids[i], SIGKILL) == 0;
        if (!is_hung(r, i, now)) continue;
        r->hung[i] = true;
        kill(r->pids[i], SIGKILL);
    }
}

static int supervise_workers(struct pool_state *r, struct error *e) {
    while (r->alive > 0) {
        struct pollfd ready = {.fd = r->read_end, .events = POLLIN};
        if (r->totals->done > 200) usleep(REPORT_DELAY_US / r->pool->jobs); /* leaves more CPU to the workers */
        (void)poll(&ready, 1, TICK_MS);
        read_reports(r);
        if (replace_dead_workers(r, e)) return -1;
        cancel_runs_and_kill_hung(r);
        if (r->pool->on_tick) r->pool->on_tick(r->pool->ctx);
    }
    read_reports(r);
    return 0;
}

static void kill_all_workers(struct pool_state *r) {
    for (uint32_t i = 0; i < r->pool->jobs; i++) {
        if (!r->pids[i]) continue;
        kill(r->pids[i], SIGKILL);
        waitpid(r->pids[i], nullptr, 0);
    }
}

static bool replay_report(void *ctx, const struct pool_report *report) {
    struct pool_state *r = ctx;
    const struct pool *p = r->pool;
    if (report->index >= p->count || !p->restore(p->ctx, report, p->shard->detail)) return false;
    if (p->stop_at_failure && pool_failed(report)) lower_index_limit(r->shared, report->index + 1);
    deliver_report(r, report);
    return true;
}

int pool_run(const struct pool *p, struct error *e) {
    int ends[2], failed = 0;
    if (pipe(ends)) return error_set(e, "cannot create a pipe for the worker processes: %s", strerror(errno));
    (void)fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES);
    struct pool_state r = {
        .pool = p, .shared = shared_calloc(sizeof *r.shared), .read_end = ends[0], .write_end = ends[1]};
    r.totals = p->totals ? p->totals : &(struct pool_totals){};
    r.early = xcalloc(p->jobs, sizeof *r.early);
    const struct pool_state *outer = own_pool;
    own_pool = &r;
    atomic_store(&r.shared->limit, p->count);
    for (uint32_t i = 0; i < p->jobs; i++) atomic_store(&r.shared->slots[i].index, POOL_NO_INDEX);
    if (p->shard) failed = shard_replay(p->shard, p->deadline_wall_ns != 0, replay_report, &r, e);
    bool merging = p->shard && !shard_is_part(p->shard);
    for (uint32_t i = 0; i < p->jobs && i < p->count && !failed && !merging; i++) failed = start_worker(&r, i, e);
    if (!failed) failed = supervise_workers(&r, e);
    if (!failed && r.shared->cannot_record) failed = error_set(e, "%s", r.shared->error.text);
    if (!failed && shard_is_part(p->shard) && !interrupt_count) failed = shard_complete(p->shard, r.totals->done, e);
    if (failed) kill_all_workers(&r);
    close(r.read_end);
    close(r.write_end);
    free(r.early);
    munmap(r.shared, sizeof *r.shared);
    own_pool = outer;
    return failed;
}

void pool_heartbeat(void *ctx, double fraction, const struct history *h) {
    if (!own_slot) return;
    atomic_store(&own_slot->heartbeat_ns, monotonic_ns());
    if (h) atomic_store(&own_slot->percent, (int)(100 * fraction));
}

struct pool_oldest pool_oldest(void) {
    struct pool_oldest oldest = {};
    for (uint32_t i = 0; i < own_pool->pool->jobs; i++) {
        const struct worker_slot *slot = &own_pool->shared->slots[i];
        uint64_t index = atomic_load(&slot->index), begin_ns = atomic_load(&slot->begin_ns);
        uint64_t age_ns = monotonic_ns() - begin_ns;
        if (index != POOL_NO_INDEX && age_ns > oldest.age_ns)
            oldest = (struct pool_oldest){index, age_ns, atomic_load(&slot->percent)};
    }
    return oldest;
}

void pool_announce(const struct pool_report *report, bool is_certain) {
    struct pool_report early = *report;
    const char *outcome = report->verdict == VERDICT_UNKNOWN ? report->undecided : report->cause;
    early.is_early = true;
    atomic_store(&own_slot->outcome, hash_bytes(bytes_str(outcome), report->verdict) | 1);
    if (report->index >= atomic_load(&own_pool->shared->limit)) return;
    if (is_certain && own_pool->pool->stop_at_failure && pool_failed(report))
        lower_index_limit(own_pool->shared, report->index + 1);
    if (write(own_pool->write_end, &early, sizeof early) != (ssize_t)sizeof early) _exit(1);
}

static bool comes_first(const struct worker_slot *other) {
    if (atomic_load(&other->index) >= atomic_load(&own_slot->index)) return false;
    uint64_t outcome = atomic_load(&other->outcome);
    return own_pool->pool->stop_at_failure || !outcome || outcome == atomic_load(&own_slot->outcome);
}

enum pool_turn pool_await_turn(void) {
    bool is_later = false;
    for (uint32_t i = 0; i < own_pool->pool->jobs; i++) is_later |= comes_first(&own_pool->shared->slots[i]);
    if (atomic_load(&own_slot->index) >= atomic_load(&own_pool->shared->limit)) return TURN_CANCELLED;
    if (!is_later) return TURN_NOW;
    pool_heartbeat(nullptr, 0, nullptr);
    usleep(TURN_POLL_US);
    return TURN_LATER;
}

bool pool_is_overdue(void) {
    return atomic_load(&own_slot->overdue) == atomic_load(&own_slot->index) + 1;
}
