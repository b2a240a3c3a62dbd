/* Clocks, timers and random numbers on the simulated kernel. */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "tests/harness/hosts/kernel/probes.h"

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
    select(0, NULL, NULL, NULL, &(struct timeval){1, 0});
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += 2;
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
    gettimeofday(&day, NULL);
    printf("%.2f %.2f %ld %ld\n", reading(CLOCK_MONOTONIC) - monotonic, reading(CLOCK_REALTIME) - wall,
           (long)time(NULL), (long)day.tv_sec);
}

static void random_numbers_come_from_the_seed(void) {
    uint64_t a = 0, b = 0;
    int file = open("/dev/urandom", O_RDONLY | O_CLOEXEC);
    if (getrandom(&a, sizeof a, 0) != sizeof a || read(file, &b, sizeof b) != sizeof b) return;
    close(file);
    printf("%016lx %016lx %d %p\n", a, b, getpid(), (void *)&a);
}

static volatile sig_atomic_t last_signal;

static void on_signal(int signal_number) {
    last_signal = signal_number;
}

/* Three expiries of a timerfd, two alarms, and the remaining time of a third alarm. */
static void timers_expire_in_simulated_time(void) {
    struct itimerspec every = {.it_interval = {0, 500000000}, .it_value = {1, 0}};
    struct itimerval alarms = {.it_interval = {2, 0}, .it_value = {3, 0}};
    int fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    struct pollfd p = {.fd = fd, .events = POLLIN};
    uint64_t count = 0, none = 0;
    timerfd_settime(fd, 0, &every, NULL);
    if (read(fd, &none, sizeof none) > 0) return;
    poll(&p, 1, -1);
    usleep(1200000); /* two more */
    if (read(fd, &count, sizeof count) < 0) return;
    every.it_value.tv_sec = every.it_interval.tv_nsec = 0;
    timerfd_settime(fd, 0, &every, NULL);
    signal(SIGALRM, on_signal);
    setitimer(ITIMER_REAL, &alarms, NULL);
    pause();
    pause();
    sleep(1);
    printf("%lu expiries, signal %d, %u s left\n", count, last_signal, alarm(0));
}

static const struct probe probes[] = {
    PROBE(sleeping_takes_simulated_time_by_every_clock, "5.00 5.00 1767225605 1767225605\n", .simulated_only = true),
    PROBE(random_numbers_come_from_the_seed, NULL, .depends_on_seed = true),
    PROBE(timers_expire_in_simulated_time, "3 expiries, signal 14, 1 s left\n", .simulated_only = true),
};

PROBES_MAIN(probes)
