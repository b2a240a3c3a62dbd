/* Runs probes on the real and on the simulated kernel, and reports in TAP. */
#include "tests/harness/kernel/probes.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/process/confinement.h"

#define FOLDER "/run/harrow-test"
#define SIMULATED_LIMIT_NS (1200 * NS_PER_S)
#define LATE_MS 3
#define OUTPUT_BYTES_MAX (1u << 20)

static uint64_t began_ns;

bool is_simulated(void) {
    return getenv("PROBE_SIMULATED");
}

void sleep_ms(uint32_t ms) {
    struct timespec left = {ms / 1000, (long)(ms % 1000 * NS_PER_MS)};
    while (nanosleep(&left, &left)) continue;
}

const char *outcome(long result) {
    return result < 0 ? strerrorname_np(errno) : "ok";
}

void start_timing(void) {
    began_ns = clock_ns(CLOCK_MONOTONIC);
}

const char *timing(uint32_t ms) {
    uint64_t passed_ns = clock_ns(CLOCK_MONOTONIC) - began_ns;
    /* Linux counts some timeouts in ticks of up to 10 ms. */
    if (passed_ns + (is_simulated() ? NS_PER_MS : 10 * NS_PER_MS) < ms * NS_PER_MS) return "early";
    return is_simulated() && passed_ns > (ms + LATE_MS) * NS_PER_MS ? "late" : "on time";
}

struct delayed {
    void (*action)(long arg);
    long arg;
    pid_t caller;
};

static bool is_asleep(pid_t tid) {
    char path[64], text[512] = "";
    snprintf(path, sizeof path, "/proc/%d/stat", tid);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    const char *name_end = read(file, text, sizeof text - 1) > 0 ? strrchr(text, ')') : nullptr;
    close(file);
    return !name_end || name_end[2] == 'S' || name_end[2] == 'Z';
}

static void run_delayed(struct delayed d) {
    sleep_ms(LATER_MS);
    while (!is_simulated() && !is_asleep(d.caller)) sleep_ms(1);
    d.action(d.arg);
}

static void *run_delayed_thread(void *ctx) {
    struct delayed d = *(struct delayed *)ctx;
    free(ctx);
    run_delayed(d);
    return nullptr;
}

void later(void (*action)(long arg), long arg) {
    struct delayed *d = xmalloc(sizeof *d);
    pthread_t thread;
    sigset_t all, before;
    *d = (struct delayed){action, arg, gettid()};
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_create(&thread, nullptr, run_delayed_thread, d);
    pthread_detach(thread);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

pid_t later_in_child(void (*action)(long arg), long arg) {
    struct delayed d = {action, arg, gettid()};
    pid_t child = fork();
    if (child) return child;
    run_delayed(d);
    _exit(0);
}

struct trial {
    const struct probe *probe;
    struct kernel *k;
    char folder[64];
    int output, status;
    pid_t pid;
    bool ended;
    uint64_t hash;
    char *text, *findings;
};

/* With the sanitizers, each probe takes half a second to start. So only one in this many runs, except at night. */
#define BRIEF_STEP 4u

static char own_path[512];

static struct trial trial_new(const struct probe *probe) {
    struct trial t = {
        .probe = probe, .folder = FOLDER "/probe-XXXXXX", .output = memfd_create("output", 0), .status = -1};
    if (!mkdtemp(t.folder)) abort();
    fcntl(t.output, F_SETFL, O_APPEND);
    return t;
}

static void read_output(struct trial *t) {
    t->text = xcalloc(OUTPUT_BYTES_MAX + 1, 1);
    if (pread(t->output, t->text, OUTPUT_BYTES_MAX, 0) < 0) abort();
    close(t->output);
}

static void trial_free(struct trial *t) {
    free(t->text);
    free(t->findings);
}

static bool bring_loopback_up(void) {
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && ioctl(fd, SIOCSIFFLAGS, &request) == 0;
}

static struct trial start_real(const struct probe *probe) {
    struct trial t = trial_new(probe);
    if ((t.pid = fork())) return t;
    const char *const environment[] = {"PATH=/usr/bin:/bin", "ASAN_OPTIONS=detect_leaks=0", nullptr};
    setpgid(0, 0);
    for (int i = 1; i < NSIG; i++) signal(i, SIG_DFL);
    if (unshare(CLONE_NEWNET | CLONE_NEWIPC) == 0 && bring_loopback_up() && chdir(t.folder) == 0 &&
        dup2(t.output, STDOUT_FILENO) >= 0 && dup2(t.output, STDERR_FILENO) >= 0 &&
        confinement_drop_capabilities() == 0)
        execle(own_path, "probe", probe->name, nullptr, environment);
    _exit(1);
}

static void finish_real(struct trial *t) {
    waitpid(t->pid, &t->status, 0);
    read_output(t);
}

/* A callback may start a program, which would inherit the trap and crash. */
static void assert_no_counter_trap(void) {
    int mode = PR_TSC_ENABLE;
    prctl(PR_GET_TSC, &mode);
    assert(mode == PR_TSC_ENABLE);
}

static void on_time(void *ctx, uint64_t payload) {
    assert_no_counter_trap();
    static const char *const environment[] = {"PATH=/usr/bin:/bin", "ASAN_OPTIONS=detect_leaks=0", "PROBE_SIMULATED=1",
                                              nullptr};
    struct trial *t = ctx;
    const char *const argv[] = {"probe", t->probe->name, nullptr};
    struct kernel_program p = {
        .path = own_path, .argv = argv, .environment = environment, .directory = t->folder, .output = t->output};
    struct error e;
    if (payload) {
        t->probe->act(t->k);
    } else if (kernel_start(t->k, 0, &p, &e)) {
        dprintf(t->output, "%s\n", e.text);
        t->ended = true;
    } else if (t->probe->peer) {
        p.argv = (const char *const[]){"probe", t->probe->name, "peer", nullptr};
        t->ended = kernel_start(t->k, 1, &p, &e);
    }
}

static bool on_idle(void *ctx) {
    assert_no_counter_trap();
    return false;
}

static void on_probe_exit(void *ctx, uint8_t host, uint8_t number, int status) {
    assert_no_counter_trap();
    struct trial *t = ctx;
    t->status = status;
    t->ended = true;
}

static uint64_t on_sync(void *ctx, uint8_t host, uint64_t stall_ns) {
    return NS_PER_MS;
}

static uint32_t on_packet(void *ctx, uint8_t from, uint8_t to, struct wire_packet p, uint64_t delay_ns[2]) {
    delay_ns[0] = NS_PER_MS;
    return 1;
}

static bool on_arrival(void *ctx, uint8_t from, uint8_t to, struct wire_packet p, uint64_t sent_ns) {
    return true;
}

static char *describe_findings(const struct kernel *k) {
    size_t count;
    const struct kernel_finding *found = kernel_findings(k, &count);
    struct buffer text = {};
    for (size_t i = 0; i < count; i++) buffer_printf(&text, "%s\n", found[i].what);
    buffer_append(&text, "", 1);
    return (char *)text.data;
}

static struct trial run_simulated(const struct probe *probe, uint64_t seed) {
    struct trial t = trial_new(probe);
    struct kernel_events events = {.ctx = &t,
                                   .on_time = on_time,
                                   .on_idle = on_idle,
                                   .on_exit = on_probe_exit,
                                   .on_sync = on_sync,
                                   .on_packet = on_packet,
                                   .on_arrival = on_arrival};
    struct kernel_options o = {.seed = seed, .hosts = probe->peer ? 2 : 1, .folder = FOLDER, .events = &events};
    struct error e;
    if (!(t.k = kernel_new(&o, &e))) {
        printf("Bail out! %s\n", e.text);
        exit(1);
    }
    for (uint8_t host = 0; host < o.hosts; host++) confinement_share(kernel_confinement(t.k, host), FOLDER);
    kernel_set_timer(t.k, 0, 0);
    if (probe->act) kernel_set_timer(t.k, LATER_MS * NS_PER_MS, 1);
    kernel_run(t.k, SIMULATED_LIMIT_NS, &t.ended);
    t.hash = hash_mix(kernel_hash(t.k), kernel_now(t.k));
    t.findings = describe_findings(t.k);
    kernel_free(t.k);
    read_output(&t);
    return t;
}

/* Prints the first line in which two outputs differ. Returns whether they are equal. */
static bool expect_same(const char *name_a, const char *a, const char *name_b, const char *b) {
    size_t line = 0, at = 0;
    for (; a[at] && a[at] == b[at]; at++)
        if (a[at] == '\n') line = at + 1;
    if (a[at] == b[at]) return true;
    printf("# %10s: %.*s\n", name_a, (int)strcspn(a + line, "\n"), a + line);
    printf("# %10s: %.*s\n", name_b, (int)strcspn(b + line, "\n"), b + line);
    return false;
}

static bool expect(bool holds, const char *otherwise, const char *detail) {
    if (!holds) printf("# %s\n# %s\n", otherwise, detail);
    return holds;
}

static bool has_expected_findings(const struct trial *t) {
    const char *wanted = t->probe->finding, *first_end = strchr(t->findings, '\n');
    return wanted ? strstr(t->findings, wanted) && !first_end[1] : !first_end;
}

/* With the sanitizers, one simulated run is enough. */
static bool is_quick(void) {
    return getenv("HARROW_TEST_QUICK");
}

static bool judge(const struct probe *probe, struct trial *real) {
    struct trial first = run_simulated(probe, 1), second = is_quick() ? (struct trial){} : run_simulated(probe, 1);
    bool ok = expect(first.status == 0 && first.text[0], "it failed or did not end in simulated time", first.text);
    ok &= expect(has_expected_findings(&first), "the findings are not as expected", first.findings);
    ok &= !probe->expected || expect_same("simulated", first.text, "expected", probe->expected);
    ok &= is_quick() || (expect_same("first run", first.text, "second run", second.text) &&
                         expect(first.hash == second.hash, "two runs have different trace hashes", ""));
    if (real->pid) {
        finish_real(real);
        ok &= expect(real->status == 0, "it failed on the real kernel", real->text) &&
              expect_same("simulated", first.text, "real", real->text);
    }
    if (probe->depends_on_seed && !is_quick()) {
        struct trial other = run_simulated(probe, 2);
        ok &= expect(strcmp(first.text, other.text), "another seed gives the same output", first.text);
        trial_free(&other);
    }
    trial_free(&first);
    trial_free(&second);
    trial_free(real);
    return ok;
}

static int run_one(const char *name, bool as_peer, const struct probe *probes, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (strcmp(probes[i].name, name)) continue;
        start_timing();
        (as_peer ? probes[i].peer : probes[i].run)();
        return 0;
    }
    fprintf(stderr, "there is no probe %s\n", name);
    return 1;
}

static bool is_chosen(const struct probe *probe) {
    const char *part = getenv("PROBE"); /* runs only the probes whose names contain it */
    return !part || strstr(probe->name, part);
}

int probes_main(int argc, char **argv, const struct probe *probes, size_t count) {
    struct error e;
    setvbuf(stdout, nullptr, _IONBF, 0);
    if (argc > 1) return run_one(argv[1], argc > 2, probes, count);
    const char *why = namespaces_enter(&e) ? e.text : kernel_unavailable();
    if (why) {
        printf("skip programs in simulated time: %s\n", why);
        return 0;
    }
    if (readlink("/proc/self/exe", own_path, sizeof own_path - 1) < 0 || (mkdir("/run", 0755) && errno != EEXIST) ||
        mount("tmpfs", "/run", "tmpfs", 0, nullptr) || mkdir(FOLDER, 0755)) {
        perror("cannot prepare the test");
        return 1;
    }
    struct trial *real = xcalloc(count, sizeof *real);
    bool all_ok = true;
    for (size_t i = 0; i < count; i++) {
        const struct probe *p = &probes[i];
        if (p->unavailable && p->unavailable()) continue;
        if (is_chosen(p) && !is_quick() && !p->simulated_only && !p->depends_on_seed && !p->act && !p->peer)
            real[i] = start_real(p);
    }
    for (size_t i = 0; i < count; i++) {
        if (!is_chosen(&probes[i])) continue;
        if (getenv("HARROW_TEST_BRIEF") && i % BRIEF_STEP) {
            printf("skip %s: it takes too long in a slow variant\n", probes[i].name);
            continue;
        }
        if (probes[i].unavailable && probes[i].unavailable()) {
            printf("skip %s: %s\n", probes[i].name, probes[i].unavailable());
            continue;
        }
        bool ok = judge(&probes[i], &real[i]);
        printf("%sok %zu - %s\n", ok ? "" : "not ", i + 1, probes[i].name);
        all_ok &= ok;
    }
    free(real);
    return !all_ok;
}
