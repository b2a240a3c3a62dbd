/*
 * Tests a confinement on a kernel without mount_setattr, that it kills its programs when it ends, and that
 * faults reach all of them.
 * tests/harness/worlds/hosts/confinement.sh tests what nodes can reach.
 */
/* Tier: check no-valgrind */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <seccomp.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/process/process.h"
#include "tests/support.h"

#define MOUNT_SETATTR_NUMBER 442 /* on every architecture */

static const struct confinement_options options = {"test", "", -1};

/* Runs a shell script in the confinement. Returns its status, or -1 if it did not start. */
static int run_script(struct confinement *c, const char *script, int output) {
    const char *const argv[] = {"sh", "-c", script, nullptr};
    struct error e;
    int status = -1;
    struct process_options o = {.argv = argv, .output = output, .network = -1, .pass = -1, .confinement = c};
    pid_t pid = process_spawn(&o, &e);
    if (pid > 0) waitpid(pid, &status, 0);
    return status;
}

static int confine_on_an_old_kernel(void) {
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    if (seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), MOUNT_SETATTR_NUMBER, 0) || seccomp_load(filter)) return 2;
    if (refuse_close_range()) return 2;
    if (mount("none", "/tmp", "tmpfs", 0, nullptr) || mkdir("/tmp/a b", 0755) ||
        mount("none", "/tmp/a b", "tmpfs", MS_NOEXEC, nullptr))
        return 3;
    struct error e;
    struct confinement *c = confinement_new(&options, &e);
    if (!c) return 4;
    confinement_show(c, "--folder=/tmp/a b,other");
    int status = run_script(c,
                            "set -e; flags() { grep -F \" $1 \" /proc/self/mountinfo | tail -n 1 | cut -d ' ' -f 6; }\n"
                            "flags /proc/sys | grep ^ro; flags /sys | grep ^ro; flags /dev | grep '^ro.*nodev'\n"
                            "flags '/tmp/a\\040b' | grep '^rw.*nodev,noexec'; : >/dev/null",
                            STDERR_FILENO);
    confinement_free(c);
    return status != 0;
}

static void old_kernels_protect_the_same_mounts(void **state) {
    int status = -1;
    pid_t child = fork();
    if (child == 0) _exit(confine_on_an_old_kernel());
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void a_daemon_ends_with_its_confinement(void **state) {
    struct error e;
    int ends[2];
    char byte;
    assert_int_equal(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
    struct confinement *c = confinement_new(&options, &e);
    assert_non_null(c);
    assert_int_equal(run_script(c, "setsid sleep 1000 &", ends[1]), 0);
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), -1); /* the daemon holds the pipe open */
    confinement_free(c);
    assert_int_equal(read(ends[0], &byte, 1), 0);
    close(ends[0]);
}

struct daemon {
    struct confinement *confinement;
    struct process *parent;
    int ask, hear;
};

/* Starts a daemon in a session of its own, which answers each line with the time on its own clock. */
static struct daemon start_daemon(void) {
    static const char *const argv[] = {
        "sh", "-c", "setsid -f bash -c 'echo; while read -r <&3; do echo $EPOCHSECONDS; done'; exec sleep 1000",
        nullptr};
    struct error e;
    int ask[2], hear[2];
    char line[8];
    assert_int_equal(pipe2(ask, O_CLOEXEC) | pipe2(hear, O_CLOEXEC), 0);
    struct process_options o = {.argv = argv, .output = hear[1], .network = -1, .pass = ask[0]};
    o.patch_clock = !process_clock_unavailable();
    assert_non_null(o.confinement = confinement_new(&options, &e));
    struct daemon d = {o.confinement, process_start(&o, &e), ask[1], hear[0]};
    if (!d.parent) fail_msg("%s", e.text);
    close(ask[0]);
    close(hear[1]);
    read_line(d.hear, line, sizeof line);
    return d;
}

/* Checks that the daemon is gone before its confinement ends. */
static void expect_gone(struct daemon *d) {
    char byte;
    fcntl(d->hear, F_SETFL, O_NONBLOCK);
    assert_int_equal(read(d->hear, &byte, 1), 0);
    process_free(d->parent);
    confinement_free(d->confinement);
    close(d->ask);
    close(d->hear);
}

static void a_pause_and_a_kill_reach_a_daemon(void **state) {
    struct daemon d = start_daemon();
    char line[32];
    assert_true(process_pause(d.parent));
    assert_int_equal(write(d.ask, "\n", 1), 1);
    assert_int_equal(poll(&(struct pollfd){.fd = d.hear, .events = POLLIN}, 1, 200), 0);
    process_resume(d.parent);
    read_line(d.hear, line, sizeof line);
    assert_true(process_kill(d.parent));
    expect_gone(&d);
}

static void count_stopped_shells(void *count, int folder, pid_t id) {
    char line[64] = "";
    int file = openat(folder, "stat", O_RDONLY | O_CLOEXEC);
    *(int *)count += read(file, line, sizeof line - 1) > 0 && strstr(line, "(bash) T");
    close(file);
}

static void slowness_and_the_exit_of_its_parent_reach_a_daemon(void **state) {
    struct daemon d = start_daemon();
    process_slow(d.parent, 10);
    for (int stopped = 0, ms = 0; !stopped; ms++) {
        assert_true(ms < 60000);
        poll(nullptr, 0, 1);
        confinement_each_process(d.confinement, count_stopped_shells, &stopped);
    }
    process_signal(d.parent, SIGTERM);
    assert_int_equal(poll(&(struct pollfd){.fd = process_fd(d.parent), .events = POLLIN}, 1, 60000), 1);
    assert_true(process_ended(d.parent, nullptr));
    expect_gone(&d);
}

static void a_clock_fault_reaches_a_daemon(void **state) {
    if (process_clock_unavailable()) skip_because(process_clock_unavailable());
    struct daemon d = start_daemon();
    char line[32];
    for (int64_t offset_s = 86400; offset_s >= -86400; offset_s -= 86400) {
        struct clock_condition c = {.wall_offset_ns = offset_s * (int64_t)NS_PER_S};
        time_t before = time(nullptr);
        assert_int_equal(process_clock(d.parent, c, nullptr), 0);
        assert_int_equal(write(d.ask, "\n", 1), 1);
        read_line(d.hear, line, sizeof line);
        assert_in_range(atoll(line), before + offset_s, time(nullptr) + offset_s + 1);
    }
    process_kill(d.parent);
    expect_gone(&d);
}

/* A kill must not hang, wherever it meets an exec. */
static void processes_can_be_killed_in_the_middle_of_an_exec(void **state) {
    static const char *const argv[] = {"sh", "-c", "for i in 1 2; do sh -c \"$0\" \"$0\" & done; eval \"$0\"",
                                       "/no/such/program; exec sh -c \"$0\" \"$0\"", nullptr};
    struct error e;
    struct process_options o = {.argv = argv, .output = -1, .network = -1, .pass = -1};
    o.patch_clock = !process_clock_unavailable();
    assert_non_null(o.confinement = confinement_new(&options, &e));
    for (int i = 0; i < 40; i++) {
        struct process *p = process_start(&o, &e);
        if (!p) fail_msg("%s", e.text);
        poll(nullptr, 0, i % 8);
        if (i % 2) assert_true(process_pause(p));
        assert_true(process_kill(p));
        process_free(p);
    }
    confinement_free(o.confinement);
}

int main(void) {
    struct error e;
    if (namespaces_enter(&e)) {
        printf("skip confinement: %s\n", e.text);
        return 0;
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_daemon_ends_with_its_confinement),
                                       cmocka_unit_test(a_pause_and_a_kill_reach_a_daemon),
                                       cmocka_unit_test(slowness_and_the_exit_of_its_parent_reach_a_daemon),
                                       cmocka_unit_test(a_clock_fault_reaches_a_daemon),
                                       cmocka_unit_test(processes_can_be_killed_in_the_middle_of_an_exec),
                                       cmocka_unit_test(old_kernels_protect_the_same_mounts)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
