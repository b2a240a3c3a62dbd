/*
 * Builds the seccomp filters from the table in syscalls.def. They select the calls at which a thread stops.
 *
 * Every program has the base filter. A second filter adds reads and writes. Go programs run without it for speed, until
 * they get a descriptor that may block: their own sockets and pipes never do. For the same reason it adds epoll_pwait
 * with a timeout of zero, which Go's scheduler calls about 40 times per request, but never in a busy loop.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/sockios.h>
#include <seccomp.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/resources.h"
#include "harness/kernel/tracing/tracing.h"

#define REASON_MEMORY "changes or reads only memory"
#define REASON_PROCESS "changes or reads only the settings of a process"
#define REASON_TRACED "ptrace reports it, and the new or ending thread waits for its turn"
#define REASON_DESCRIPTORS "changes or reads only the state of a descriptor"
#define REASON_FILES "works on files, which only one thread uses at a time"
#define REASON_IPC "works on objects of the node's own IPC namespace, and does not wait"
#define REASON_CONSTANT "always gives the same answer on one machine"
#define REASON_PRIVILEGED "needs a capability that nodes do not have"
#define REASON_REMOVED "Linux has no such call"

#define STOP SCMP_ACT_TRACE(0)
#define COUNT(array) (sizeof(array) / sizeof *(array))

static const struct syscall_row {
    struct kernel_syscall description;
    bool is_watched;
} rows[] = {
#define EMULATED(number, name, handler) [number] = {{#name, SYSCALL_EMULATED}},
#define WATCHED(number, name, handler) [number] = {{#name, SYSCALL_EMULATED}, true},
#define NATIVE(number, name, reason) [number] = {{#name, SYSCALL_NATIVE, REASON_##reason}},
#define UNSUPPORTED(number, name, errno_value) [number] = {{#name, SYSCALL_UNSUPPORTED, .error = (errno_value)}},
#include "harness/kernel/syscalls.def"
};

const struct kernel_syscall *kernel_syscall(uint32_t number) {
    return number < COUNT(rows) && rows[number].description.name ? &rows[number].description : nullptr;
}

/* Arguments with which a call passes the base filter, although it has a handler. */
static const struct exception {
    enum syscall_number call;
    struct scmp_arg_cmp condition;
} exceptions[] = {
    {CALL_write, {0, SCMP_CMP_GT, STDERR_FILENO}},      /* the trace shows what programs print */
    {CALL_mmap, {2, SCMP_CMP_MASKED_EQ, PROT_EXEC, 0}}, /* only the code of libraries is patched */
    {CALL_mmap, {3, SCMP_CMP_MASKED_EQ, MAP_ANONYMOUS, MAP_ANONYMOUS}},
    {CALL_mmap, {3, SCMP_CMP_MASKED_EQ, MAP_SHARED, MAP_SHARED}},
    {CALL_epoll_pwait, {3, SCMP_CMP_EQ, 0}},
    {CALL_fcntl, {1, SCMP_CMP_LT, F_SETLKW}}, /* the commands that block or ask for signals lie between these */
    {CALL_fcntl, {1, SCMP_CMP_GT, F_NOTIFY}},
    {CALL_ioctl, {1, SCMP_CMP_LT, SIOCOUTQ}}, /* the most common of those that handle_ioctl would let pass */
    {CALL_ioctl, {1, SCMP_CMP_GT, SIOCOUTQNSD}},
    {CALL_ioctl, {1, SCMP_CMP_EQ, FIONBIO}},
    {CALL_ioctl, {1, SCMP_CMP_EQ, FIOCLEX}},
    {CALL_close, {0, SCMP_CMP_GE, 0}}, /* until a socket has a linger time */
    {CALL_openat, {2, SCMP_CMP_MASKED_EQ, O_TMPFILE, O_DIRECTORY}},
    {CALL_setrlimit, {0, SCMP_CMP_NE, RLIMIT_CPU}},
    {CALL_pipe2, {1, SCMP_CMP_MASKED_EQ, O_NONBLOCK, O_NONBLOCK}},
    {CALL_socketpair, {1, SCMP_CMP_MASKED_EQ, SOCK_NONBLOCK, SOCK_NONBLOCK}},
};

static struct filter {
    struct sock_filter code[BPF_MAXINSNS];
    struct sock_fprog program;
} base_filter, io_filter, close_filter, names_filter;

static int add_base_rules(scmp_filter_ctx filter) {
    int failed = 0;
    for (int call = 0; call < (int)COUNT(rows); call++)
        if (rows[call].description.kind == SYSCALL_NATIVE || (rows[call].is_watched && call != CALL_write))
            failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
    for (size_t i = 0; i < COUNT(exceptions); i++)
        failed |= seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, (int)exceptions[i].call, 1, &exceptions[i].condition);
    for (uint64_t id = 0; id < RLIM_NLIMITS; id++) {
        if (id == RLIMIT_CPU || resource_is_per_user(id)) continue;
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, CALL_getrlimit, 1, SCMP_A0(SCMP_CMP_EQ, id));
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, CALL_prlimit64, 1, SCMP_A1(SCMP_CMP_EQ, id));
    }
    return failed;
}

static int add_io_rules(scmp_filter_ctx filter) {
    int failed = seccomp_rule_add(filter, STOP, CALL_epoll_pwait, 0);
    for (int call = 0; call < (int)COUNT(rows); call++)
        if (rows[call].is_watched) failed |= seccomp_rule_add(filter, STOP, call, 0);
    return failed;
}

static int add_close_rule(scmp_filter_ctx filter) {
    return seccomp_rule_add(filter, STOP, CALL_close, 0);
}

static int add_names_rules(scmp_filter_ctx filter) {
    static const int calls[] = {CALL_rename, CALL_renameat, CALL_renameat2, CALL_unlink, CALL_unlinkat, CALL_rmdir};
    int failed = 0;
    for (size_t i = 0; i < COUNT(calls); i++) failed |= seccomp_rule_add(filter, STOP, calls[i], 0);
    return failed;
}

static bool build(struct filter *f, uint32_t default_action, int (*add_rules)(scmp_filter_ctx filter)) {
    if (f->program.len) return true;
    f->program.filter = f->code;
    scmp_filter_ctx filter = seccomp_init(default_action);
    if (filter && !add_rules(filter)) process_export_filter(filter, &f->program);
    if (filter) seccomp_release(filter);
    return f->program.len;
}

int filters_prepare(struct error *e) {
    if (build(&base_filter, STOP, add_base_rules) && build(&io_filter, SCMP_ACT_ALLOW, add_io_rules) &&
        build(&close_filter, SCMP_ACT_ALLOW, add_close_rule) && build(&names_filter, SCMP_ACT_ALLOW, add_names_rules))
        return 0;
    return error_set(e, "cannot build the system call filter (libseccomp)");
}

int filter_install(void) {
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &base_filter.program);
}

static void add_filter(struct thread *t, const struct filter *f, bool *is_added, const char *calls) {
    if (*is_added) return;
    *is_added = true;
    const uint64_t header[2] = {f->program.len, SCRATCH_PAGE + sizeof(struct sock_fprog)};
    const uint64_t args[6] = {SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, SCRATCH_PAGE};
    memory_write(t, SCRATCH_PAGE, header, sizeof header);
    memory_write(t, header[1], f->code, f->program.len * sizeof *f->code);
    if (syscall_execute_as(t, CALL_seccomp, args) && !t->unhandled)
        report_finding(t, FINDING_WRONG_ANSWER, "harrow cannot intercept its %s", calls);
    t->answered = false; /* that was not the thread's own call */
}

void program_watch_io(struct thread *t) {
    add_filter(t, &io_filter, &t->program->watches_io, "reads and writes");
}

void program_watch_close(struct thread *t) {
    add_filter(t, &close_filter, &t->program->watches_close, "calls of close");
}

void program_watch_names(struct thread *t) {
    add_filter(t, &names_filter, &t->program->watches_names, "renames and removals");
}

void handle_pipe(struct thread *t) {
    program_watch_io(t);
}
