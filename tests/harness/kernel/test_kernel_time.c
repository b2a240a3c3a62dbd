/* Clocks and processor time on the simulated kernel. */
/* Tier: check no-valgrind */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "tests/harness/kernel/probes.h"

static double reading(clockid_t clock) {
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Sleeps with each kind of call, and prints how long that took by each clock. */
static void sleeping_takes_simulated_time_by_every_clock(void) {
    struct timeval day;
    struct timespec until;
    double monotonic = reading(CLOCK_MONOTONIC), wall = reading(CLOCK_REALTIME);
    struct pollfd nobody = {.fd = -1};
    sleep(1);
    usleep(500000);
    poll(&nobody, 1, 500);
    select(0, nullptr, nullptr, nullptr, &(struct timeval){1, 0});
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += 2;
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
    gettimeofday(&day, nullptr);
    printf("%.2f %.2f %ld %ld\n", reading(CLOCK_MONOTONIC) - monotonic, reading(CLOCK_REALTIME) - wall,
           (long)time(nullptr), (long)day.tv_sec);
}

static void read_many_times(int times) {
    while (times--) clock_ns(CLOCK_MONOTONIC);
}

static void readings_never_go_backwards_between_processes(void) {
    uint64_t *seen = mmap(nullptr, sizeof *seen, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (fork() == 0) {
        read_many_times(1000);
        *seen = clock_ns(CLOCK_MONOTONIC);
        _exit(0);
    }
    wait(nullptr);
    printf("%d\n", clock_ns(CLOCK_MONOTONIC) >= *seen);
}

static void no_sleep_looks_too_short(void) {
    read_many_times(2000);
    uint64_t began_ns = clock_ns(CLOCK_MONOTONIC);
    sleep_ms(1);
    printf("%d\n", clock_ns(CLOCK_MONOTONIC) - began_ns >= NS_PER_MS);
}

static atomic_bool done;

static void *finish(void *ctx) {
    sleep_ms(10);
    read_many_times(10000);
    done = true;
    return nullptr;
}

static void a_loop_that_polls_the_clock_lets_other_threads_run(void) {
    pthread_t thread;
    pthread_create(&thread, nullptr, finish, nullptr);
    while (!done) time(nullptr);
    pthread_join(thread, nullptr);
    puts("done");
}

static void a_long_loop_that_polls_the_clock_needs_few_readings(void) {
    uint64_t until_ns = clock_ns(CLOCK_MONOTONIC) + 10 * NS_PER_S, readings = 0;
    while (clock_ns(CLOCK_MONOTONIC) < until_ns) readings++;
    printf("%d %d\n", readings < 4000000, clock_ns(CLOCK_MONOTONIC) - until_ns < 11 * NS_PER_MS);
}

/* Leaves out the alarm clocks, which exist only on some machines. */
static void each_clock_id_works_or_fails_as_on_linux(void) {
    static const clockid_t ids[] = {0, 1, 2, 3, 4, 5, 6, 7, 10, 11, 12, 100, -1, -2, -6, ~4000000 * 8 + 2};
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        struct timespec now;
        printf("%d: %s", ids[i], outcome(clock_gettime(ids[i], &now)));
        printf(" %s", outcome(syscall(SYS_clock_gettime, ids[i], nullptr)));
        if (ids[i] != -1)
            printf(" %s", outcome(syscall(SYS_clock_nanosleep, ids[i], TIMER_ABSTIME, &(struct timespec){}, nullptr)));
        putchar('\n');
    }
    puts(outcome(nanosleep(&(struct timespec){0, 1000000000}, nullptr)));
}

static void on_signal(int signal_number) {
}

static void interrupt(long arg) {
    kill(getpid(), SIGUSR1);
}

static void an_interrupted_sleep_returns_the_remaining_time(void) {
    struct timespec left = {};
    signal(SIGUSR1, on_signal);
    later(interrupt, 0);
    const char *result = outcome(nanosleep(&(struct timespec){1000, 0}, &left));
    printf("%s %d\n", result, left.tv_sec > 500 && left.tv_sec < 1000);
}

static void jump_back(struct kernel *k) {
    kernel_set_clock(k, 0, (struct clock_condition){.wall_offset_ns = -100 * (int64_t)NS_PER_S});
}

static void jump_forward(struct kernel *k) {
    kernel_set_clock(k, 0, (struct clock_condition){.wall_offset_ns = 100 * (int64_t)NS_PER_S});
}

static void slow_down(struct kernel *k) {
    kernel_set_clock(k, 0, (struct clock_condition){.drift_ppm = -900000});
}

static void an_absolute_wait_follows_a_jump_back(void) {
    struct timespec until;
    sem_t never;
    sem_init(&never, 0, 0);
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 2;
    const char *result = outcome(sem_timedwait(&never, &until));
    printf("%s %s\n", result, timing(102000));
}

static void only_an_absolute_sleep_follows_a_jump_forward(void) {
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 2;
    bool absolute = fork() == 0;
    clock_nanosleep(CLOCK_REALTIME, absolute ? TIMER_ABSTIME : 0, absolute ? &until : &(struct timespec){2, 0},
                    nullptr);
    puts(timing(absolute ? LATER_MS : 2000));
}

static void a_slow_clock_never_goes_backwards(void) {
    uint64_t last_ns = 0, backwards = 0;
    sleep_ms(LATER_MS + 1);
    for (int i = 0; i < 20000; i++) {
        uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
        backwards += now_ns <= last_ns;
        last_ns = now_ns;
        if (i % 1000 == 0) sched_yield();
    }
    printf("%lu\n", backwards);
}

/* The probes that set the clock run only in simulated time, even when they are started by hand. */
static void a_program_sets_the_clock_of_its_host(void) {
    if (!is_simulated()) return;
    printf("%s", outcome(clock_settime(CLOCK_REALTIME, &(struct timespec){2000000000, 0})));
    printf(" %ld", (long)time(nullptr));
    printf(" %s", outcome(settimeofday(&(struct timeval){1000000000, 0}, nullptr)));
    printf(" %ld", (long)time(nullptr));
    printf(" %s", outcome(adjtimex(&(struct timex){.modes = ADJ_SETOFFSET, .time = {-5, 0}})));
    printf(" %ld", (long)time(nullptr));
    printf(" %s", outcome(clock_settime(CLOCK_MONOTONIC, &(struct timespec){2000000000, 0})));
    printf(" %s", outcome(clock_settime(CLOCK_REALTIME, &(struct timespec){-1, 0})));
    printf(" %s\n", timing(0));
}

static void set_the_clock_and_stay(void) {
    if (is_simulated()) puts(outcome(clock_settime(CLOCK_REALTIME, &(struct timespec){2000000000, 0})));
    pause();
}

static void setting_the_clock_does_not_reach_another_host(void) {
    sleep(1);
    printf("%ld\n", (long)time(nullptr));
}

static void adjtimex_reads_simulated_time_and_changes_the_speed(void) {
    struct timex state = {}, faster = {.modes = ADJ_TICK, .tick = 11000};
    if (!is_simulated()) return;
    int result = adjtimex(&state);
    printf("%d %ld", result, (long)state.time.tv_sec);
    printf(" %s", outcome(clock_adjtime(CLOCK_REALTIME, &faster)));
    double began = reading(CLOCK_MONOTONIC);
    for (int i = 0; i < 10; i++) sync(); /* each takes 1 ms of simulated time */
    printf(" %ld %.0f ms", faster.tick, (reading(CLOCK_MONOTONIC) - began) * 1000);
    printf(" %s\n", outcome(adjtimex(&(struct timex){.modes = ADJ_OFFSET_SINGLESHOT, .offset = 1000})));
}

static void compute_ms(long ms) {
    uint64_t until_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID) + (uint64_t)ms * NS_PER_MS;
    while (clock_ns(CLOCK_THREAD_CPUTIME_ID) < until_ns) read_many_times(1000);
}

static uint64_t used_ms(const struct rusage *u) {
    return (uint64_t)((u->ru_utime.tv_sec + u->ru_stime.tv_sec) * 1000 +
                      (u->ru_utime.tv_usec + u->ru_stime.tv_usec) / 1000);
}

static void *compute(void *ctx) {
    compute_ms(30);
    return nullptr;
}

static void only_a_busy_thread_uses_processor_time(void) {
    struct rusage usage;
    pthread_t thread;
    clockid_t own, process;
    if (pthread_getcpuclockid(pthread_self(), &own) || clock_getcpuclockid(getpid(), &process)) return;
    uint64_t own_ns = clock_ns(own), process_ns = clock_ns(process);
    pthread_create(&thread, nullptr, compute, nullptr);
    pthread_join(thread, nullptr);
    sleep_ms(100);
    getrusage(RUSAGE_SELF, &usage);
    printf("%d %d %d\n", clock_ns(own) - own_ns < (is_simulated() ? 1 : 100) * NS_PER_MS,
           clock_ns(process) - process_ns >= 30 * NS_PER_MS, used_ms(&usage) >= 29);
}

static sem_t request, reply;

static void *serve_requests(void *ctx) {
    while (sem_wait(&request) == 0) sem_post(&reply);
    return nullptr;
}

/* As Erlang's scheduler does, it polls between the requests that it hands to another thread. */
static void a_thread_that_works_with_another_is_held_only_briefly(void) {
    pthread_t thread;
    sem_init(&request, 0, 0);
    sem_init(&reply, 0, 0);
    pthread_create(&thread, nullptr, serve_requests, nullptr);
    uint64_t began_ns = monotonic_ns();
    for (int i = 0; i < 2000; i++) {
        poll(nullptr, 0, 0);
        sem_post(&request);
        sem_wait(&reply);
    }
    uint64_t took_ns = monotonic_ns() - began_ns;
    printf("%d %d\n", took_ns >= 3 * NS_PER_MS, took_ns < 15 * NS_PER_MS);
}

static void work_in_slices(size_t count) {
    for (size_t i = 0; i < count; i++) poll(nullptr, 0, 0);
}

static void work_between_polls_costs_only_its_calls(void) {
    for (int round = 0; round < 5; round++) {
        sleep_ms(1);
        start_timing();
        work_in_slices(3000);
        printf("%s\n", timing(3));
    }
}

static void a_long_job_between_polls_is_reported_as_delayed(void) {
    work_in_slices(10200);
    puts("done");
}

static volatile bool may_stop;

static void allow_stop(long unused) {
    may_stop = true;
}

static void time_passes_in_a_loop_that_only_sets_a_signal_handler(void) {
    later(allow_stop, 0);
    sleep_ms(LATER_MS - 2);
    for (int i = 0; !may_stop; i++) signal(SIGUSR1, i % 2 ? SIG_IGN : SIG_DFL);
    puts(timing(LATER_MS));
}

static void write_byte(long fd) {
    if (write((int)fd, "x", 1) != 1) puts("the write failed");
}

/* Skipping a second in steps of a microsecond would take a million calls. */
static void a_thread_that_only_polls_skips_time_and_is_woken_at_once(void) {
    int ends[2], calls = 0;
    if (pipe(ends)) return;
    if (fork() == 0) {
        sleep_ms(1002);
        write_byte(ends[1]);
        pause();
    }
    uint64_t due_ns = monotonic_ns() + 1002 * NS_PER_MS;
    while (poll(&(struct pollfd){ends[0], POLLIN}, 1, 0) == 0) calls++;
    printf("%d %d\n", calls < 11000, monotonic_ns() < due_ns + 300 * NS_PER_US);
}

static void a_sleep_on_the_processor_clock_waits_for_other_threads(void) {
    later(compute_ms, 1000000);
    int result = clock_nanosleep(CLOCK_PROCESS_CPUTIME_ID, 0, &(struct timespec){0, 5 * NS_PER_MS}, nullptr);
    printf("%d %s\n", result, timing(LATER_MS + 4));
    _exit(0);
}

static volatile clock_t child_ticks;

static void on_child(int signal_number, siginfo_t *info, void *context) {
    child_ticks = info->si_utime + 100 * info->si_stime;
}

static void the_processor_time_of_a_child_goes_to_its_parent(void) {
    struct rusage child, children;
    struct tms before, after;
    siginfo_t info;
    sigaction(SIGCHLD, &(struct sigaction){.sa_sigaction = on_child, .sa_flags = SA_SIGINFO | SA_RESTART}, nullptr);
    pid_t pid = later_in_child(compute_ms, 40);
    waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT);
    times(&before);
    wait4(pid, nullptr, 0, &child);
    clock_t uptime_ticks = times(&after);
    getrusage(RUSAGE_CHILDREN, &children);
    printf("%ld %ld %ld %lu %lu %ld\n", child_ticks, before.tms_cutime, after.tms_cutime, used_ms(&child) / 10,
           used_ms(&children) / 10, uptime_ticks / 100);
}

static const struct probe probes[] = {
    PROBE(sleeping_takes_simulated_time_by_every_clock, "5.00 5.00 1767225605 1767225605\n", .simulated_only = true),
    PROBE(readings_never_go_backwards_between_processes, "1\n"),
    PROBE(no_sleep_looks_too_short, "1\n"),
    PROBE(a_loop_that_polls_the_clock_lets_other_threads_run, "done\n", .finding = "polled"),
    PROBE(a_long_loop_that_polls_the_clock_needs_few_readings, "1 1\n", .simulated_only = true, .finding = "polled"),
    PROBE(each_clock_id_works_or_fails_as_on_linux, nullptr),
    PROBE(an_interrupted_sleep_returns_the_remaining_time, "EINTR 1\n"),
    PROBE(an_absolute_wait_follows_a_jump_back, "ETIMEDOUT on time\n", .act = jump_back),
    PROBE(only_an_absolute_sleep_follows_a_jump_forward, "on time\non time\n", .act = jump_forward),
    PROBE(a_slow_clock_never_goes_backwards, "0\n", .act = slow_down),
    PROBE(a_program_sets_the_clock_of_its_host, "ok 2000000000 ok 1000000000 ok 999999995 EINVAL EINVAL on time\n",
          .simulated_only = true),
    PROBE(setting_the_clock_does_not_reach_another_host, "ok\n1767225601\n", .peer = set_the_clock_and_stay),
    PROBE(adjtimex_reads_simulated_time_and_changes_the_speed, "0 1767225600 ok 11000 11 ms EPERM\n",
          .simulated_only = true, .finding = "ADJ_OFFSET"),
    PROBE(only_a_busy_thread_uses_processor_time, "1 1 1\n"),
    PROBE(a_thread_that_works_with_another_is_held_only_briefly, "1 1\n", .simulated_only = true),
    PROBE(work_between_polls_costs_only_its_calls, "on time\non time\non time\non time\non time\n",
          .simulated_only = true),
    PROBE(time_passes_in_a_loop_that_only_sets_a_signal_handler, "on time\n", .simulated_only = true),
    PROBE(a_long_job_between_polls_is_reported_as_delayed, "done\n", .simulated_only = true, .finding = "polled"),
    PROBE(a_thread_that_only_polls_skips_time_and_is_woken_at_once, "1 1\n", .simulated_only = true),
    PROBE(a_sleep_on_the_processor_clock_waits_for_other_threads, "0 on time\n"),
    PROBE(the_processor_time_of_a_child_goes_to_its_parent, "4 0 4 4 4 1000\n", .simulated_only = true),
};

PROBES_MAIN(probes)
