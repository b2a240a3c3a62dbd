/*
 * Intercepts a child's syncs and execs: a seccomp filter passes them to a thread of ours (seccomp_unotify(2)). The
 * filter survives exec and fork. It catches native calls and, on x86-64, 32-bit calls.
 *
 * If the child has harrow's file system, only sync and syncfs are caught, which Linux does not pass on to FUSE. They
 * sync that file system. Without one, all calls that sync are caught, except writes with O_SYNC. The thread lets such a
 * call proceed (perhaps after a delay), fails it, or reports success without syncing.
 *
 * A stalled call waits in a heap until it is due, so it does not block other calls.
 *
 * Linux allows a process only one listener, so the same thread receives its calls of execve. It stops a process before
 * the first instruction of each program that it executes, to patch its clock and to record the program. A thread is
 * traced only from the start of its execve to the end, so signals cost nothing extra, and a debugger can attach.
 *
 * It also receives the waits for a child, which go on as soon as children.c has looked for crashes. And in a
 * container, it receives the calls that change the user; see users.h. Finally, it notes when an init calls abort.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"
#include "nemesis/filesystem/filesystem.h"
#include "nemesis/process/internal.h"
#include "nemesis/process/users.h"

#define HANG_POLL_NS (10 * NS_PER_MS) /* how often a sync that hangs checks whether its fault has ended */

enum { WITH_FILESYSTEM = 1, WITH_USERS = 2, WITH_GROUPS = 4, FILTERS = 8 }; /* the bits of a filter's index */
static struct sock_filter code[FILTERS][BPF_MAXINSNS];
static struct sock_fprog programs[FILTERS];

/* Adds notification rules for native execs and waits, and for the syncs of the native ABI and x86's 32-bit ABIs. */
static int add_sync_rules(scmp_filter_ctx filter, size_t index) {
    bool has_filesystem = index & WITH_FILESYSTEM, emulates_users = index & WITH_USERS;
    static const uint32_t interfaces[] = {SCMP_ARCH_X86, SCMP_ARCH_X32};
    static const int calls[] = {SCMP_SYS(sync),      SCMP_SYS(syncfs),          SCMP_SYS(fsync),
                                SCMP_SYS(fdatasync), SCMP_SYS(sync_file_range), SCMP_SYS(msync)};
    int failed = seccomp_attr_set(filter, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_ALLOW) ||
                 seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(execve), 0) ||
                 seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(execveat), 0) ||
                 seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(wait4), 0) ||
                 seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(waitid), 0);
    failed = failed || seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(tkill), 1, SCMP_A1(SCMP_CMP_EQ, SIGABRT)) ||
             seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(tgkill), 1, SCMP_A2(SCMP_CMP_EQ, SIGABRT));
    for (size_t i = 0; emulates_users && i < USER_CALLS && !failed; i++)
        failed = seccomp_rule_add(filter, SCMP_ACT_NOTIFY, user_calls[i], 0);
    if (index & WITH_GROUPS && !failed) failed = seccomp_rule_add(filter, SCMP_ACT_NOTIFY, SCMP_SYS(getgroups), 0);
    for (size_t i = 0; i < sizeof interfaces / sizeof *interfaces && !failed; i++)
        failed = seccomp_arch_add(filter, interfaces[i]);
    for (size_t i = 0; i < (has_filesystem ? 2 : sizeof calls / sizeof *calls) && !failed; i++)
        failed = seccomp_rule_add(filter, SCMP_ACT_NOTIFY, calls[i], 0);
    return failed;
}

void process_export_filter(void *filter, struct sock_fprog *out) {
    int file = memfd_create("filter", MFD_CLOEXEC);
    if (file < 0) return;
    size_t room = BPF_MAXINSNS * sizeof *out->filter;
    ssize_t size = seccomp_export_bpf(filter, file) ? -1 : pread(file, out->filter, room, 0);
    if (size > 0) out->len = (unsigned short)((size_t)size / sizeof *out->filter);
    close(file);
}

static void build_filter_program(void) {
    for (size_t i = 0; i < FILTERS; i++) {
        programs[i].filter = code[i];
        scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
        if (filter && !add_sync_rules(filter, i)) process_export_filter(filter, &programs[i]);
        if (filter) seccomp_release(filter);
    }
}

void syncs_build_filter(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, build_filter_program);
}

/* Installs the filter, if possible (Linux 5.19) with a flag that keeps non-fatal signals from restarting a call. */
static int install_filter(const struct sock_fprog *program) {
    unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER;
#ifdef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
    long listener =
        syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, program);
    if (listener >= 0 || errno != EINVAL) return (int)listener;
#endif
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, program);
}

int syncs_install_filter(const struct process_options *o) {
    const struct sock_fprog *program = &programs[(o->filesystem ? WITH_FILESYSTEM : 0) +
                                                 o->emulates_users * WITH_USERS + (o->groups.count ? WITH_GROUPS : 0)];
    if (o->emulates_users && users_install_filter(false)) return -1;
    int listener = install_filter(program);
    if (listener >= 0 || errno != EACCES) return listener;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return -1; /* required for an unprivileged user */
    return install_filter(program);
}

enum answer { ANSWER_CONTINUE, ANSWER_FAIL, ANSWER_SUCCEED };

struct call {
    uint64_t id;
    enum answer answer;
    bool can_fail;         /* false for sync, which has no result */
    struct disk_sync sync; /* what it syncs of the file system */
};

struct syncs {
    struct process *process;
    int listener, wake;
    pthread_t thread;
    atomic_bool is_released;
    struct seccomp_notif_resp *response;
    struct filesystem *filesystem; /* may be NULL */
    struct heap due;               /* the stalled calls; `payload` is a struct call * */
    uint64_t sequence;
    pthread_mutex_t lock; /* protects the members below */
    struct disk_condition condition;
    struct prng prng;
    struct disk_counters counters;
};

/* Ends and frees an intercepted call. A failure to answer is ignored: it means that the process has died meanwhile. */
static void send_answer(struct syncs *s, struct call *c) {
    int error = c->answer == ANSWER_FAIL ? EIO : s->filesystem ? filesystem_end_sync(s->filesystem, &c->sync) : 0;
    s->response->id = c->id;
    s->response->error = c->can_fail ? -error : 0;
    s->response->flags = c->answer == ANSWER_CONTINUE ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0;
    free(c);
    /* sync cannot report that the power is off. Its caller would acknowledge a lost write before it is killed. */
    if (error && s->filesystem && filesystem_is_off(s->filesystem)) return;
    seccomp_notify_respond(s->listener, s->response);
}

static enum answer choose_answer(struct syncs *s, uint64_t *stall_ns) {
    pthread_mutex_lock(&s->lock);
    const struct disk_condition *c = &s->condition;
    enum answer a = ANSWER_CONTINUE;
    s->counters.syncs++;
    *stall_ns = c->sync_stall_ns;
    if (*stall_ns) disk_count_delay(&s->counters, monotonic_ns(), *stall_ns);
    if (c->sync_error_ppm && prng_chance(&s->prng, c->sync_error_ppm)) {
        a = ANSWER_FAIL;
        s->counters.sync_errors++;
    } else if (c->sync_lie_ppm && prng_chance(&s->prng, c->sync_lie_ppm)) {
        a = ANSWER_SUCCEED;
        s->counters.syncs_lied++;
    }
    pthread_mutex_unlock(&s->lock);
    return a;
}

/* Begins a sync of the file system, unless the call is a syncfs of another one. */
static enum answer sync_filesystem(struct syncs *s, const struct seccomp_notif *request, struct call *c) {
    char path[48];
    snprintf(path, sizeof path, "/proc/%u/fd/%d", request->pid, (int)request->data.args[0]);
    if (c->can_fail && !filesystem_holds(path)) return ANSWER_CONTINUE;
    c->sync = filesystem_begin_sync(s->filesystem);
    return ANSWER_SUCCEED;
}

/* A thread of p's waits to enter execve. Call this, let the thread go on, and pass the result to exec_end. */
static bool exec_begin(struct process *p, pid_t thread) {
    pthread_mutex_lock(&p->exec_lock);
    if (p->exited_traced) return false;
    if (ptrace(PTRACE_SEIZE, thread, nullptr, PTRACE_O_TRACEEXEC | PTRACE_O_TRACESYSGOOD) == 0) return true;
    if (errno == EPERM) error_set(&p->unpatched, "harrow cannot trace it; allow ptrace, and detach other tracers");
    return false;
}

/* Waits for the only tracee of this thread, whose id may change in the exec. Leaves the exit of p to its parent. */
static bool await_stop(struct process *p, siginfo_t *info) {
    while (waitid(P_ALL, 0, info, WEXITED | WNOWAIT | __WALL | __WNOTHREAD))
        if (errno != EINTR) return false;
    if (info->si_code == CLD_TRAPPED) return true;
    p->exited_traced = info->si_pid == p->pid;
    if (!p->exited_traced) waitpid(info->si_pid, nullptr, __WALL | WNOHANG);
    return false;
}

static void change_user(pid_t pid) {
    if (users_change_is_due(pid) && inject_call_after_exec(pid, SYS_unshare, CLONE_NEWUSER) && users_finish_change(pid))
        fprintf(stderr, "harrow: cannot change the user of a program; allow user namespaces\n");
}

static void exec_end(struct process *p, pid_t thread, bool traced) {
    siginfo_t info = {};
    /* Makes it stop also if the exec fails. ESRCH means that the exec has already changed its id. */
    if (traced && ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr)) assert(errno == ESRCH);
    while (traced && await_stop(p, &info)) {
        int event = info.si_status >> 8;
        struct error e;
        if (event == PTRACE_EVENT_EXEC && p->on_exec) p->on_exec(p->ctx, info.si_pid);
        bool unpatched = event == PTRACE_EVENT_EXEC && p->patch_clock && clock_patch(p, info.si_pid, &e);
        if (event == PTRACE_EVENT_EXEC) change_user(info.si_pid);
        if (ptrace(PTRACE_DETACH, info.si_pid, nullptr, event ? 0 : info.si_status)) continue; /* it was killed */
        if (unpatched) p->unpatched = e;
        break;
    }
    pthread_mutex_unlock(&p->exec_lock);
}

static bool is_exec(const struct seccomp_data *call) {
    return call->arch == seccomp_arch_native() && (call->nr == SYS_execve || call->nr == SYS_execveat);
}

static bool is_wait(const struct seccomp_data *call) {
    return call->arch == seccomp_arch_native() && (call->nr == SYS_wait4 || call->nr == SYS_waitid);
}

static bool is_abort(const struct seccomp_data *call) {
    return call->arch == seccomp_arch_native() && (call->nr == SYS_tkill || call->nr == SYS_tgkill);
}

static void let_continue(struct syncs *s, const struct seccomp_notif *request) {
    *s->response = (struct seccomp_notif_resp){.id = request->id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    seccomp_notify_respond(s->listener, s->response);
}

static void answer_user_call(struct syncs *s, const struct seccomp_notif *request) {
    bool is_done = users_note_call((pid_t)request->pid, request->data.nr, request->data.args[0], request->data.args[1]);
    *s->response =
        (struct seccomp_notif_resp){.id = request->id, .flags = is_done ? 0 : SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    seccomp_notify_respond(s->listener, s->response);
}

static void answer_getgroups(struct syncs *s, const struct seccomp_notif *request) {
    int result =
        users_get_groups((pid_t)request->pid, &s->process->groups, request->data.args[0], request->data.args[1]);
    *s->response = (struct seccomp_notif_resp){.id = request->id, .val = result, .error = result < 0 ? result : 0};
    seccomp_notify_respond(s->listener, s->response);
}

static void delay_call(struct syncs *s, struct call *c) {
    uint64_t wait_ns = c->sync.duration_ns < DISK_HANG_NS ? c->sync.duration_ns : HANG_POLL_NS;
    heap_push(&s->due, (struct heap_item){monotonic_ns() + wait_ns, s->sequence++, (uintptr_t)c});
}

static bool disk_hangs(struct syncs *s) {
    if (s->filesystem) return filesystem_condition_now(s->filesystem).sync_stall_ns >= DISK_HANG_NS;
    pthread_mutex_lock(&s->lock);
    bool hangs = s->condition.sync_stall_ns >= DISK_HANG_NS;
    pthread_mutex_unlock(&s->lock);
    return hangs;
}

static void receive_sync_call(struct syncs *s) {
    struct seccomp_notif *request; /* allocated each time, because the kernel requires it zeroed */
    if (seccomp_notify_alloc(&request, nullptr)) return;
    bool received = seccomp_notify_receive(s->listener, request) == 0; /* fails if the process died after poll */
    if (received && is_exec(&request->data)) {
        bool traced = exec_begin(s->process, (pid_t)request->pid);
        let_continue(s, request);
        exec_end(s->process, (pid_t)request->pid, traced);
    } else if (received && is_wait(&request->data)) {
        process_look_for_crashes(s->process);
        let_continue(s, request);
    } else if (received && is_abort(&request->data)) {
        struct process *p = s->process;
        if (p->is_init && syscall(SYS_tgkill, p->pid, request->pid, 0) == 0) p->has_aborted = true;
        let_continue(s, request);
    } else if (received && request->data.arch == seccomp_arch_native() && is_user_call(request->data.nr)) {
        answer_user_call(s, request);
    } else if (received && request->data.arch == seccomp_arch_native() && request->data.nr == SYS_getgroups) {
        answer_getgroups(s, request);
    } else if (received) {
        struct call *c = xcalloc(1, sizeof *c);
        c->id = request->id;
        c->can_fail = request->data.nr != seccomp_syscall_resolve_name_arch(request->data.arch, "sync");
        c->answer = s->filesystem ? sync_filesystem(s, request, c) : choose_answer(s, &c->sync.duration_ns);
        delay_call(s, c);
    }
    seccomp_notify_free(request, nullptr);
}

static struct call *pop_call(struct syncs *s) {
    return (struct call *)(uintptr_t)heap_pop(&s->due).payload;
}

static void answer_due_calls(struct syncs *s) {
    uint64_t now = monotonic_ns();
    while (heap_top(&s->due) && heap_top(&s->due)->time_ns <= now) {
        struct call *c = pop_call(s);
        if (c->sync.duration_ns >= DISK_HANG_NS && disk_hangs(s))
            delay_call(s, c);
        else
            send_answer(s, c);
    }
}

static void syncs_free(struct syncs *s) {
    if (s->wake >= 0) close(s->wake);
    close(s->listener);
    while (heap_top(&s->due)) free(pop_call(s));
    heap_free(&s->due);
    seccomp_notify_free(nullptr, s->response);
    free(s);
}

/* The thread calls this when it ends, and so does syncs_detach. The later of the two frees everything. */
static void release(struct syncs *s) {
    if (!atomic_exchange(&s->is_released, true)) return;
    s->process->syncs = nullptr;
    s->process->pid = 0;
    process_free(s->process);
    syncs_free(s);
}

static void *serve_sync_calls(void *ctx) {
    struct syncs *s = ctx;
    struct pollfd fds[2] = {{.fd = s->listener, .events = POLLIN}, {.fd = s->wake, .events = POLLIN}};
    while (!fds[1].revents) {
        const struct heap_item *next = heap_top(&s->due);
        struct timespec wait = {};
        if (next) {
            uint64_t now = monotonic_ns(), left = next->time_ns > now ? next->time_ns - now : 0;
            wait = (struct timespec){(time_t)(left / NS_PER_S), (long)(left % NS_PER_S)};
        }
        if (ppoll(fds, 2, next ? &wait : nullptr, nullptr) < 0) continue; /* EINTR */
        answer_due_calls(s);
        if (fds[0].revents & POLLIN)
            receive_sync_call(s);
        else if (fds[0].revents)
            break; /* all filtered processes have exited */
    }
    release(s);
    return nullptr;
}

struct syncs *syncs_start(int listener, struct filesystem *filesystem, struct process *p, struct error *e) {
    struct syncs *s = xmalloc(sizeof *s);
    *s = (struct syncs){p, listener, eventfd(0, EFD_CLOEXEC), .filesystem = filesystem,
                        .lock = PTHREAD_MUTEX_INITIALIZER};
    prng_seed(&s->prng, 0, 0);
    int error = s->wake < 0 ? errno : -seccomp_notify_alloc(nullptr, &s->response);
    if (!error) error = thread_start(&s->thread, serve_sync_calls, s);
    if (error == 0) return s;
    error_set(e, "cannot watch %s: %s; seccomp user notification needs Linux 5.5 or later", p->name, strerror(error));
    syncs_free(s);
    errno = error;
    return nullptr;
}

void process_syncs(struct process *p, const struct disk_condition *c, uint64_t seed) {
    struct syncs *s = p->syncs;
    if (!s) return;
    pthread_mutex_lock(&s->lock);
    s->condition = *c;
    prng_seed(&s->prng, seed, 0);
    pthread_mutex_unlock(&s->lock);
}

struct disk_counters process_sync_counters(const struct process *p) {
    struct syncs *s = p->syncs;
    if (!s) return (struct disk_counters){};
    pthread_mutex_lock(&s->lock);
    struct disk_counters c = s->counters;
    pthread_mutex_unlock(&s->lock);
    return c;
}

void syncs_stop(struct syncs *s) {
    eventfd_write(s->wake, 1);
    pthread_join(s->thread, nullptr);
    syncs_free(s);
}

void syncs_detach(struct syncs *s) {
    pthread_detach(s->thread);
    release(s);
}

const char *process_syncs_unavailable(void) {
    static char why[160];
    syncs_build_filter();
    pid_t child = fork();
    if (child == 0)
        _exit(syncs_install_filter(&(struct process_options){}) >= 0 ? 0 : errno > 0 && errno < 255 ? errno : 255);
    int status = 0;
    while (child > 0 && waitpid(child, &status, 0) == -1 && errno == EINTR) continue;
    if (child > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0) return nullptr;
    snprintf(why, sizeof why, "seccomp user notifications are not allowed here: %s (they need Linux 5.0 or later)",
             child > 0 && WIFEXITED(status) ? strerror(WEXITSTATUS(status)) : "cannot create a child process");
    return why;
}
