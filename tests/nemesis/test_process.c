/*
 * Tests faults of real processes by their visible effects: output, states in /proc, exit statuses, and the times that
 * third-party programs print.
 */
/* Tier: check real-time no-valgrind */
#include "nemesis/process/process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "tests/support.h"

#define PATIENCE_MS 60000
#define WEEK_NS (INT64_C(7) * 86400 * (int64_t)NS_PER_S)

#define RUN(...) ((const char *const[]){__VA_ARGS__, nullptr})

static struct process_options plain(const char *const *argv) {
    return (struct process_options){.argv = argv, .output = -1, .network = -1, .pass = -1};
}

static struct process *start(const struct process_options *o) {
    struct error e = {};
    struct process *p = process_start(o, &e);
    if (!p) fail_msg("%s", e.text);
    return p;
}

static void await_end(struct process *p) {
    struct pollfd f = {.fd = process_fd(p), .events = POLLIN};
    assert_int_equal(poll(&f, 1, PATIENCE_MS), 1);
    assert_true(process_ended(p, nullptr));
}

static void sleep_ms(uint32_t ms) {
    nanosleep(&(struct timespec){ms / 1000, (long)(ms % 1000) * 1000000}, nullptr);
}

static int64_t signed_clock_ns(clockid_t clock) {
    return (int64_t)clock_ns(clock);
}

static void output_environment_folder_and_passed_descriptor(void **state) {
    int out[2], pass[2], status;
    char line[256];
    assert_int_equal(pipe2(out, O_CLOEXEC) | pipe2(pass, O_CLOEXEC), 0);
    struct process_options o =
        plain(RUN("sh", "-c", "echo $COLOUR; pwd; echo passed >&3; ls /proc/self/fd | tr '\\n' ' '; echo; exit 3"));
    o.env = RUN("COLOUR=blue");
    o.directory = "/usr";
    o.output = out[1];
    o.pass = pass[1];
    struct process *p = start(&o);
    read_line(out[0], line, sizeof line);
    assert_string_equal(line, "blue");
    read_line(out[0], line, sizeof line);
    assert_string_equal(line, "/usr");
    read_line(pass[0], line, sizeof line);
    assert_string_equal(line, "passed");
    read_line(out[0], line, sizeof line);
    assert_true(strncmp(line, "0 1 2 3 4 ", 10) == 0 && strlen(line) <= 12); /* 4 is what ls itself opened */
    await_end(p);
    assert_true(process_ended(p, &status));
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 3);
    assert_false(process_kill(p));
    process_free(p);
    for (int i = 0; i < 2; i++) close(out[i]), close(pass[i]);
}

/* Returns 0 if the child did not inherit descriptor 50. */
static int start_on_an_old_kernel(void) {
    if (refuse_close_range() || dup2(1, 50) != 50) return 2;
    struct process_options o = plain(RUN("sh", "-c", "test ! -e /proc/self/fd/50"));
    struct process *p = start(&o);
    int status = -1;
    await_end(p);
    process_ended(p, &status);
    process_free(p);
    return WEXITSTATUS(status);
}

static void inherited_descriptors_are_closed_on_old_kernels_too(void **state) {
    int status = -1;
    pid_t child = fork();
    if (child == 0) _exit(start_on_an_old_kernel());
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

static void expect_failure(const struct process_options *o, const char *part) {
    struct error e = {};
    assert_null(process_start(o, &e));
    if (!strstr(e.text, part) || !strstr(e.text, o->argv[0]))
        fail_msg("'%s' and '%s' not in: %s", o->argv[0], part, e.text);
    assert_int_equal(waitpid(-1, nullptr, WNOHANG), -1); /* nothing was left */
    assert_int_equal(errno, ECHILD);
}

static void failed_starts_are_explained(void **state) {
    char folder[] = "/tmp/harrow-process-XXXXXX", script[64];
    assert_non_null(mkdtemp(folder));
    snprintf(script, sizeof script, "%s/script", folder);
    int fd = open(script, O_CREAT | O_WRONLY | O_CLOEXEC, 0700);
    assert_int_equal(write(fd, "#!/no/such/shell\n", 17), 17);
    close(fd);
    struct process_options o = plain(RUN("no-such-program-here"));
    expect_failure(&o, "PATH");
    o = plain(RUN("/no/such/program"));
    expect_failure(&o, "No such file");
    o = plain(RUN("/etc/passwd"));
    expect_failure(&o, "Permission denied");
    assert_null(process_start(&o, nullptr));
    assert_int_equal(errno, EACCES);
    o = plain(RUN(script));
    expect_failure(&o, "interpreter");
    o.patch_clock = true;
    expect_failure(&o, "interpreter");
    o = plain(RUN("true"));
    o.directory = "/no/such/folder";
    expect_failure(&o, "/no/such/folder");
    o = plain(RUN("true"));
    o.network = STDERR_FILENO;
    expect_failure(&o, "network namespace");
    unlink(script);
    rmdir(folder);
}

static void signals_are_as_after_login(void **state) {
    int out[2];
    char line[256];
    sigset_t usr1;
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    sigemptyset(&usr1);
    sigaddset(&usr1, SIGUSR1);
    sigprocmask(SIG_BLOCK, &usr1, nullptr);
    signal(SIGPIPE, SIG_IGN);
    struct process_options o = plain(RUN("grep", "-E", "SigBlk|SigIgn", "/proc/self/status"));
    o.output = out[1];
    struct process *p = start(&o);
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &usr1, nullptr);
    read_line(out[0], line, sizeof line);
    assert_string_equal(line, "SigBlk:\t0000000000000000");
    read_line(out[0], line, sizeof line);
    unsigned long long ignored = 1;
    assert_int_equal(sscanf(line, "SigIgn: %llx", &ignored), 1);
    assert_int_equal(ignored & ~(3ULL << 31), 0); /* the C library reserves the signals 32 and 33 */
    process_free(p);
    close(out[0]), close(out[1]);
}

static void a_kill_also_ends_the_children(void **state) {
    int status, out[2];
    char byte;
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    struct process_options o = plain(RUN("sh", "-c", "sleep 1000 & echo; wait"));
    o.output = out[1];
    struct process *p = start(&o);
    close(out[1]);
    assert_int_equal(read(out[0], &byte, 1), 1);
    assert_false(process_ended(p, nullptr));
    uint64_t cpu_ns = process_cpu_ns(p);
    assert_true(process_kill(p));
    assert_true(process_ended(p, &status));
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    assert_int_equal(kill(process_pid(p), 0), -1);
    assert_int_equal(read(out[0], &byte, 1), 0); /* the child `sleep` also held the pipe */
    assert_false(process_kill(p));
    assert_true(process_cpu_ns(p) > 0 && process_cpu_ns(p) >= cpu_ns);
    assert_false(process_pause(p));
    process_resume(p);
    process_slow(p, 50);
    process_signal(p, SIGTERM);
    process_free(p);
    close(out[0]);
}

/* The child executes nothing after it has written. A dying parent closes its seccomp listener just before Linux sends
 * the signal, and an exec in that moment would fail, so that the shell prints a message. */
static void a_child_dies_with_its_parent(void **state) {
    int out[2], never[2];
    char byte;
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    assert_int_equal(pipe2(never, O_CLOEXEC), 0);
    pid_t parent = fork();
    if (parent == 0) {
        struct process_options o = plain(RUN("sh", "-c", "echo; read line <&3"));
        o.pass = never[0];
        o.output = out[1];
        o.patch_clock = process_clock_unavailable() == nullptr;
        process_start(&o, nullptr);
        for (;;) pause();
    }
    close(out[1]);
    assert_int_equal(read(out[0], &byte, 1), 1);
    kill(parent, SIGKILL);
    assert_int_equal(waitpid(parent, nullptr, 0), parent);
    struct pollfd f = {.fd = out[0], .events = POLLIN};
    assert_int_equal(poll(&f, 1, PATIENCE_MS), 1);
    assert_int_equal(read(out[0], &byte, 1), 0);
    close(out[0]);
    close(never[0]);
    close(never[1]);
}

static char state_of(pid_t pid) {
    char path[64], state = '?';
    snprintf(path, sizeof path, "/proc/%d/stat", pid);
    FILE *f = fopen(path, "r");
    if (f) {
        assert_int_equal(fscanf(f, "%*d %*s %c", &state), 1);
        fclose(f);
    }
    return state;
}

static off_t size_of(int fd) {
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    return st.st_size;
}

static void await_growth(int fd) {
    off_t size = size_of(fd);
    for (uint32_t ms = 0; size_of(fd) == size; ms++) {
        assert_true(ms < PATIENCE_MS);
        sleep_ms(1);
    }
}

/* A pause lets the kernel finish a write that waits for the disk. The process stops before it runs its own code. */
static void await_stop(const struct process *p) {
    for (uint32_t ms = 0; state_of(process_pid(p)) != 'T'; ms++) {
        assert_true(ms < PATIENCE_MS);
        sleep_ms(1);
    }
}

static void a_paused_process_makes_no_progress(void **state) {
    FILE *file = tmpfile();
    struct process_options o = plain(RUN("sh", "-c", "while :; do echo tick; done"));
    o.output = fileno(file);
    struct process *p = start(&o);
    await_growth(o.output);
    for (int round = 0; round < 20; round++) {
        assert_true(process_pause(p));
        await_stop(p);
        off_t size = size_of(o.output);
        sleep_ms(20);
        assert_int_equal(size_of(o.output), size);
        process_resume(p);
        await_growth(o.output);
    }
    process_slow(p, 50); /* the duty cycle must not wake a paused process */
    assert_true(process_pause(p));
    await_stop(p);
    off_t size = size_of(o.output);
    sleep_ms(100);
    assert_int_equal(size_of(o.output), size);
    process_slow(p, 100);
    sleep_ms(20);
    assert_int_equal(state_of(process_pid(p)), 'T');
    process_resume(p);
    await_growth(o.output);
    process_pause(p);
    assert_true(process_kill(p)); /* a paused process can be killed */
    process_free(p);
    fclose(file);
}

#define PERIOD_NS (10 * NS_PER_MS)

struct share {
    uint64_t cpu_ns, stops, periods;
};

static struct share share_of_a_second(struct process *p) {
    int64_t began = signed_clock_ns(CLOCK_MONOTONIC);
    uint64_t cpu_ns = process_cpu_ns(p), stops = process_slow_stops(p);
    sleep_ms(1000);
    struct share s = {process_cpu_ns(p) - cpu_ns, process_slow_stops(p) - stops, 0};
    s.periods = (uint64_t)(signed_clock_ns(CLOCK_MONOTONIC) - began) / PERIOD_NS;
    return s;
}

static void a_slowed_process_gets_its_share(void **state) {
    struct process_options o = plain(RUN("sh", "-c", "while :; do :; done"));
    struct process *p = start(&o), *other = start(&o);
    int64_t began = signed_clock_ns(CLOCK_MONOTONIC);
    process_slow(p, 10);
    process_slow(other, 60);
    bool kept = false; /* a busy machine may stop it late, but not every time */
    for (int second = 0; second < PATIENCE_MS / 1000 && !kept; second++) {
        struct share s = share_of_a_second(p);
        kept = s.stops >= 10 && s.cpu_ns <= s.periods * 4 * NS_PER_MS;
        printf("# 10 %%: %.0f ms in %ju periods of 10 ms\n", (double)s.cpu_ns / 1e6, s.periods);
    }
    assert_true(kept);
    uint64_t periods = (uint64_t)(signed_clock_ns(CLOCK_MONOTONIC) - began) / PERIOD_NS;
    assert_in_range(process_slow_stops(p), 10, periods + 10);
    process_kill(other); /* while it is slowed */
    process_slow(p, 0);
    uint64_t before = process_cpu_ns(p);
    for (uint32_t ms = 0, last = 0; process_cpu_ns(p) < before + 300 * NS_PER_MS; ms += 10) {
        assert_true(ms < PATIENCE_MS && last == 0);
        sleep_ms(10);
    }
    process_slow(p, 1);
    process_free(other);
    process_free(p);
    o.argv = RUN("sleep", "0.05"); /* ends by itself while it is slowed */
    p = start(&o);
    process_slow(p, 30);
    await_end(p);
    process_free(p);
}

static void require_clock(void) {
    const char *why = process_clock_unavailable();
    if (!why) return;
    skip_because(why);
}

/* Runs in a child (this program, executed again): prints its clocks for every byte on descriptor 3. */
static int print_clocks(void) {
    char byte;
    while (read(3, &byte, 1) == 1) {
        struct timeval tv;
        struct timezone zone;
        time_t coarse, same = time(&coarse);
        bool odd = same != coarse || gettimeofday(&tv, &zone) || clock_gettime(1000, &(struct timespec){}) != -1 ||
                   errno != EINVAL || gettimeofday(&tv, nullptr);
        printf("%lld %lld %lld %lld %lld %d\n", (long long)signed_clock_ns(CLOCK_REALTIME),
               (long long)signed_clock_ns(CLOCK_MONOTONIC), (long long)signed_clock_ns(CLOCK_BOOTTIME),
               (long long)time(nullptr), (long long)tv.tv_sec * 1000000 + tv.tv_usec, odd);
        fflush(stdout);
    }
    return 0;
}

struct clock_child {
    struct process *process;
    int ask, hear;
};
struct clock_readings {
    long long wall_ns, monotonic_ns, boot_ns, time_s, timeofday_us;
};

static struct clock_child clock_child_start(void) {
    int ask[2], hear[2];
    assert_int_equal(pipe2(ask, O_CLOEXEC) | pipe2(hear, O_CLOEXEC), 0);
    struct process_options o = plain(RUN("/proc/self/exe", "--print-clocks"));
    o.pass = ask[0];
    o.output = hear[1];
    o.patch_clock = true;
    struct clock_child t = {start(&o), ask[1], hear[0]};
    close(ask[0]);
    close(hear[1]);
    return t;
}

static void clock_child_end(struct clock_child *t) {
    process_free(t->process);
    close(t->ask);
    close(t->hear);
}

static struct clock_readings read_child_clocks(struct clock_child *t) {
    struct clock_readings seen;
    char line[256];
    int odd;
    assert_int_equal(write(t->ask, "?", 1), 1);
    read_line(t->hear, line, sizeof line);
    assert_int_equal(sscanf(line, "%lld %lld %lld %lld %lld %d", &seen.wall_ns, &seen.monotonic_ns, &seen.boot_ns,
                            &seen.time_s, &seen.timeofday_us, &odd),
                     6);
    assert_false(odd);
    return seen;
}

/* Checks that its clocks are ours plus these offsets, by reading ours before and after. */
static void expect_clocks(struct clock_child *t, int64_t wall_offset_ns, int64_t monotonic_offset_ns) {
    int64_t wall = signed_clock_ns(CLOCK_REALTIME), monotonic = signed_clock_ns(CLOCK_MONOTONIC),
            boot = signed_clock_ns(CLOCK_BOOTTIME);
    struct clock_readings seen = read_child_clocks(t);
    int64_t wall_after = signed_clock_ns(CLOCK_REALTIME);
    assert_true(seen.wall_ns >= wall + wall_offset_ns && seen.wall_ns <= wall_after + wall_offset_ns);
    assert_true(seen.monotonic_ns >= monotonic + monotonic_offset_ns);
    assert_true(seen.monotonic_ns <= signed_clock_ns(CLOCK_MONOTONIC) + monotonic_offset_ns);
    assert_true(seen.boot_ns >= boot + monotonic_offset_ns);
    assert_true(seen.timeofday_us >= (wall + wall_offset_ns) / 1000 && seen.timeofday_us <= seen.wall_ns / 1000);
    assert_true(seen.time_s >= (wall + wall_offset_ns) / 1000000000 - 1);
    assert_true(seen.time_s <= (wall_after + wall_offset_ns) / 1000000000);
}

static void an_offset_moves_the_wall_clocks_alone(void **state) {
    require_clock();
    struct clock_child t = clock_child_start();
    struct error e = {};
    expect_clocks(&t, 0, 0);
    static const int64_t offsets[] = {3600 * (int64_t)NS_PER_S, -86400 * (int64_t)NS_PER_S, 1, 0,
                                      (int64_t)40 * 365 * 86400 * (int64_t)NS_PER_S};
    for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
        if (process_clock(t.process, (struct clock_condition){.wall_offset_ns = offsets[i]}, &e))
            fail_msg("%s", e.text);
        expect_clocks(&t, offsets[i], 0);
    }
    assert_int_equal(process_clock(t.process, (struct clock_condition){}, &e), 0);
    expect_clocks(&t, 0, 0);
    assert_int_equal(process_clock(t.process, (struct clock_condition){.drift_ppm = 1000000}, &e), -1);
    assert_non_null(strstr(e.text, "ppm"));
    expect_clocks(&t, 0, 0);
    clock_child_end(&t);
}

struct span {
    int64_t least, most;
};

/* How far its wall clock is ahead of ours: it was read between our readings. */
static struct span wall_ahead(struct clock_child *t) {
    int64_t before = signed_clock_ns(CLOCK_REALTIME);
    struct clock_readings seen = read_child_clocks(t);
    return (struct span){seen.wall_ns - signed_clock_ns(CLOCK_REALTIME), seen.wall_ns - before};
}

/* Lets the clock drift for at least the given time. Returns an upper bound of how long it drifted. */
static struct span drift_for(struct clock_child *t, int32_t ppm, int64_t ns) {
    struct clock_readings last = read_child_clocks(t);
    int64_t before = signed_clock_ns(CLOCK_MONOTONIC);
    assert_int_equal(process_clock(t->process, (struct clock_condition){.drift_ppm = ppm}, nullptr), 0);
    int64_t begun = signed_clock_ns(CLOCK_MONOTONIC);
    while (signed_clock_ns(CLOCK_MONOTONIC) < begun + ns) {
        struct clock_readings now = read_child_clocks(t);
        assert_true(now.monotonic_ns > last.monotonic_ns && now.boot_ns > last.boot_ns);
        last = now;
    }
    int64_t ending = signed_clock_ns(CLOCK_MONOTONIC);
    assert_int_equal(process_clock(t->process, (struct clock_condition){}, nullptr), 0);
    return (struct span){ending - begun, signed_clock_ns(CLOCK_MONOTONIC) - before};
}

static void a_drift_changes_both_clocks_and_its_error_stays(void **state) {
    require_clock();
    struct clock_child t = clock_child_start();
    static const int32_t drifts[] = {100000, -100000};
    for (size_t i = 0; i < 2; i++) {
        struct span before = wall_ahead(&t);
        struct span drifted = drift_for(&t, drifts[i], 1000 * (int64_t)NS_PER_MS);
        uint64_t wall_ns, monotonic_ns;
        assert_int_equal(process_clock_read(t.process, &wall_ns, &monotonic_ns), 0);
        struct clock_readings seen = read_child_clocks(&t);
        assert_true(seen.wall_ns >= (int64_t)wall_ns && seen.monotonic_ns >= (int64_t)monotonic_ns);
        struct span after = wall_ahead(&t);
        struct span gained = {after.least - before.most, after.most - before.least};
        int64_t one = drifted.least / 1000000 * drifts[i], other = drifted.most / 1000000 * drifts[i];
        printf("# %d ppm over %.3f to %.3f s: %.3f to %.3f ms\n", drifts[i], (double)drifted.least / 1e9,
               (double)drifted.most / 1e9, (double)gained.least / 1e6, (double)gained.most / 1e6);
        assert_true(gained.most > (one < other ? one : other) - (int64_t)NS_PER_MS);
        assert_true(gained.least < (one < other ? other : one) + (int64_t)NS_PER_MS);
    }
    clock_child_end(&t);
}

static void date_prints_the_changed_clock(void **state) {
    require_clock();
    int out[2];
    char line[64];
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    struct process_options o = plain(RUN("bash", "-c", "while :; do printf '%(%s)T\\n' -1; sleep 0.01; done"));
    o.output = out[1];
    o.patch_clock = true;
    struct process *p = start(&o);
    int64_t week_ago_s = (signed_clock_ns(CLOCK_REALTIME) - WEEK_NS) / (int64_t)NS_PER_S, said_s;
    assert_int_equal(process_clock(p, (struct clock_condition){.wall_offset_ns = -WEEK_NS}, nullptr), 0);
    do { /* its earlier output comes first, perhaps from an earlier second */
        read_line(out[0], line, sizeof line);
        said_s = atoll(line);
    } while (said_s >= week_ago_s + WEEK_NS / 2 / (int64_t)NS_PER_S);
    assert_in_range(said_s, week_ago_s - 1, (signed_clock_ns(CLOCK_REALTIME) - WEEK_NS) / (int64_t)NS_PER_S);
    process_free(p);
    o.argv = RUN("date", "+%s");
    p = start(&o);
    await_end(p);
    assert_int_equal(process_clock(p, (struct clock_condition){.wall_offset_ns = 1}, nullptr), -1);
    process_free(p);
    close(out[0]), close(out[1]);
}

static void the_clock_stays_changed_after_an_exec(void **state) {
    require_clock();
    int out[2], go[2];
    char line[64];
    struct error e = {};
    assert_int_equal(pipe2(out, O_CLOEXEC) | pipe2(go, O_CLOEXEC), 0);
    struct process_options o =
        plain(RUN("sh", "-c", "read x <&3; /no/such/program 2>/dev/null; date +%s; exec sh -c 'exec date +%s'"));
    o.output = out[1];
    o.pass = go[0];
    o.patch_clock = true;
    struct process *p = start(&o);
    time_t before = time(nullptr), week = WEEK_NS / (int64_t)NS_PER_S;
    assert_int_equal(process_clock(p, (struct clock_condition){.wall_offset_ns = WEEK_NS}, &e), 0);
    close(go[1]);
    for (int i = 0; i < 2; i++) { /* of a child, and of the process itself */
        read_line(out[0], line, sizeof line);
        assert_in_range(atoll(line), before + week, time(nullptr) + week + 1);
    }
    process_free(p);
    close(go[0]);
    o = plain(RUN("sleep", "1000"));
    p = start(&o);
    assert_int_equal(process_clock(p, (struct clock_condition){.wall_offset_ns = 1}, &e), -1);
    assert_non_null(strstr(e.text, "patch_clock"));
    process_free(p);
    close(out[0]), close(out[1]);
}

static void etcd_logs_the_changed_clock(void **state) {
    require_clock();
    if (system("command -v etcd >/dev/null 2>&1") != 0) skip_because("etcd is not installed");
    int out[2];
    char folder[] = "/tmp/harrow-process-XXXXXX", line[4096], day[32], *clean;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    struct process_options o =
        plain(RUN("etcd", "--data-dir", folder, "--listen-client-urls", "http://127.0.0.1:0", "--advertise-client-urls",
                  "http://127.0.0.1:1", "--listen-peer-urls", "http://127.0.0.1:0"));
    o.output = out[1];
    o.patch_clock = true;
    struct process *p = start(&o);
    assert_int_equal(process_clock(p, (struct clock_condition){.wall_offset_ns = -WEEK_NS}, nullptr), 0);
    time_t ago = time(nullptr) - WEEK_NS / (int64_t)NS_PER_S;
    strftime(day, sizeof day, "%Y-%m-%d", localtime(&ago));
    do read_line(out[0], line, sizeof line);
    while (!strstr(line, day)); /* Go's clock, not libc's */
    process_free(p);
    clean = xformat("rm -rf %s", folder);
    assert_int_equal(system(clean), 0);
    free(clean);
    close(out[0]), close(out[1]);
}

int main(int argc, char **argv) {
    if (argc == 2 && strcmp(argv[1], "--print-clocks") == 0) return print_clocks();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(output_environment_folder_and_passed_descriptor),
        cmocka_unit_test(inherited_descriptors_are_closed_on_old_kernels_too),
        cmocka_unit_test(failed_starts_are_explained),
        cmocka_unit_test(signals_are_as_after_login),
        cmocka_unit_test(a_kill_also_ends_the_children),
        cmocka_unit_test(a_child_dies_with_its_parent),
        cmocka_unit_test(a_paused_process_makes_no_progress),
        cmocka_unit_test(a_slowed_process_gets_its_share),
        cmocka_unit_test(an_offset_moves_the_wall_clocks_alone),
        cmocka_unit_test(a_drift_changes_both_clocks_and_its_error_stays),
        cmocka_unit_test(date_prints_the_changed_clock),
        cmocka_unit_test(the_clock_stays_changed_after_an_exec),
        cmocka_unit_test(etcd_logs_the_changed_clock),
    };
    return cmocka_run_group_tests_name("process", tests, nullptr, nullptr);
}
