/*
 * The seccomp filters, which select the calls at which a thread stops. Every program has the base filter.
 *
 * A second filter adds reads and writes. Go programs run without it for speed, until they get a descriptor that may
 * block: their own sockets and pipes never do. For the same reason it adds epoll_pwait with a timeout of zero, which
 * Go's scheduler calls about 40 times per request, but never in a busy loop.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/sockios.h>
#include <seccomp.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/resources.h"
#include "harness/kernel/internal.h"
#include "nemesis/process/process.h"

#define STOP SCMP_ACT_TRACE(0)
#define COUNT(array) (sizeof(array) / sizeof *(array))

static const int native_calls[] = {
#define EMULATED(number, name, handler)
#define WATCHED EMULATED
#define NATIVE(number, name, reason) number,
#define UNSUPPORTED EMULATED
#include "harness/kernel/syscalls.def"
};

static const int watched_calls[] = {
#define EMULATED(number, name, handler)
#define WATCHED(number, name, handler) number,
#define NATIVE EMULATED
#define UNSUPPORTED EMULATED
#include "harness/kernel/syscalls.def"
};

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
    {CALL_fcntl, {1, SCMP_CMP_LT, F_SETLKW}}, /* only F_SETLKW and F_OFD_SETLKW block */
    {CALL_fcntl, {1, SCMP_CMP_GT, F_OFD_SETLKW}},
    {CALL_ioctl, {1, SCMP_CMP_LT, SIOCGSTAMP}}, /* only SIOCGSTAMP and SIOCGSTAMPNS would show real time */
    {CALL_ioctl, {1, SCMP_CMP_GT, SIOCGSTAMPNS}},
    {CALL_openat, {2, SCMP_CMP_MASKED_EQ, O_TMPFILE, O_DIRECTORY}},
    {CALL_setrlimit, {0, SCMP_CMP_NE, RLIMIT_CPU}},
    {CALL_pipe2, {1, SCMP_CMP_MASKED_EQ, O_NONBLOCK, O_NONBLOCK}},
    {CALL_socketpair, {1, SCMP_CMP_MASKED_EQ, SOCK_NONBLOCK, SOCK_NONBLOCK}},
};

static struct filter {
    struct sock_filter code[BPF_MAXINSNS];
    struct sock_fprog program;
} base_filter, io_filter;

static int add_base_rules(scmp_filter_ctx filter) {
    int failed = 0;
    for (size_t i = 0; i < COUNT(native_calls); i++)
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, native_calls[i], 0);
    for (size_t i = 0; i < COUNT(watched_calls); i++)
        if (watched_calls[i] != CALL_write) failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, watched_calls[i], 0);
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
    for (size_t i = 0; i < COUNT(watched_calls); i++) failed |= seccomp_rule_add(filter, STOP, watched_calls[i], 0);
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
    if (build(&base_filter, STOP, add_base_rules) && build(&io_filter, SCMP_ACT_ALLOW, add_io_rules)) return 0;
    return error_set(e, "cannot build the system call filter (libseccomp)");
}

int filter_install(void) {
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &base_filter.program);
}

void program_watch_io(struct thread *t) {
    if (t->program->watches_io) return;
    t->program->watches_io = true;
    const uint64_t header[2] = {io_filter.program.len, SCRATCH_PAGE + sizeof(struct sock_fprog)};
    const uint64_t args[6] = {SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, SCRATCH_PAGE};
    memory_write(t, SCRATCH_PAGE, header, sizeof header);
    memory_write(t, header[1], io_filter.code, io_filter.program.len * sizeof *io_filter.code);
    if (syscall_execute_as(t, CALL_seccomp, args) && !t->unhandled)
        report_finding(t, FINDING_WRONG_ANSWER, "harrow cannot intercept its reads and writes");
    syscall_forget_answer(t);
}

void handle_pipe(struct thread *t) {
    program_watch_io(t);
}
