/* Timers on the simulated kernel. */
/* Tier: check no-valgrind */
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "tests/harness/kernel/probes.h"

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
    timerfd_settime(fd, 0, &every, nullptr);
    if (read(fd, &none, sizeof none) > 0) return;
    poll(&p, 1, -1);
    usleep(1200000); /* two more */
    if (read(fd, &count, sizeof count) < 0) return;
    every.it_value.tv_sec = every.it_interval.tv_nsec = 0;
    timerfd_settime(fd, 0, &every, nullptr);
    signal(SIGALRM, on_signal);
    setitimer(ITIMER_REAL, &alarms, nullptr);
    pause();
    pause();
    sleep(1);
    printf("%lu expiries, signal %d, %u s left\n", count, last_signal, alarm(0));
}

static struct itimerspec after_ms(uint32_t first_ms, uint32_t period_ms) {
    return (struct itimerspec){{period_ms / 1000, period_ms % 1000 * 1000000L},
                               {first_ms / 1000, first_ms % 1000 * 1000000L}};
}

static void set_timerfd(int fd, uint32_t first_ms, uint32_t period_ms) {
    struct itimerspec setting = after_ms(first_ms, period_ms);
    timerfd_settime(fd, 0, &setting, nullptr);
}

static void set_timer(timer_t timer, uint32_t first_ms, uint32_t period_ms) {
    struct itimerspec setting = after_ms(first_ms, period_ms);
    timer_settime(timer, 0, &setting, nullptr);
}

static long expiries(int fd) {
    uint64_t count;
    return read(fd, &count, sizeof count) < 0 ? -1 : (long)count;
}

static void a_timerfd_is_shared_by_dup_and_fork(void) {
    int original = timerfd_create(CLOCK_MONOTONIC, 0), fd = dup(original);
    close(original);
    if (fork() == 0) {
        set_timerfd(fd, 30, 0);
        _exit(0);
    }
    long count = expiries(fd);
    printf("%ld %s\n", count, timing(30));
}

static void a_closed_timerfd_leaves_its_epoll(void) {
    int epoll = epoll_create1(0), fd = timerfd_create(CLOCK_MONOTONIC, 0);
    struct epoll_event event = {EPOLLIN};
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
    set_timerfd(fd, 1, 1);
    printf("%d", epoll_wait(epoll, &event, 1, -1));
    close(fd);
    printf(" %d\n", epoll_wait(epoll, &event, 1, 20));
}

static void a_timerfd_checks_its_arguments_and_forgets_expiries_when_set(void) {
    struct itimerspec value = after_ms(1, 0);
    int fd = timerfd_create(CLOCK_REALTIME, TFD_NONBLOCK);
    puts(outcome(timerfd_create(CLOCK_PROCESS_CPUTIME_ID, 0)));
    puts(outcome(timerfd_create(CLOCK_MONOTONIC, 1)));
    puts(outcome(timerfd_settime(fd, 4, &value, nullptr)));
    puts(outcome(timerfd_settime(fd, 0, &(struct itimerspec){.it_value.tv_nsec = -1}, nullptr)));
    puts(outcome(timerfd_gettime(STDOUT_FILENO, &value)));
    puts(outcome(timerfd_gettime(1000, &value)));
    puts(outcome(write(fd, &value, 8)));
    set_timerfd(fd, 1, 0);
    poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
    puts(outcome(read(fd, &value, 7)));
    set_timerfd(fd, 1000000, 7000);
    puts(outcome(expiries(fd)));
    timerfd_gettime(fd, &value);
    printf("%ld %d\n", (long)value.it_interval.tv_sec, value.it_value.tv_sec > 500 && value.it_value.tv_sec <= 1000);
}

static void jump_forward(struct kernel *k) {
    kernel_set_clock(k, 0, (struct clock_condition){.wall_offset_ns = 100 * (int64_t)NS_PER_S});
}

static void speed_up(struct kernel *k) {
    kernel_set_clock(k, 0, (struct clock_condition){.drift_ppm = 500000});
}

static void absolute_timers_follow_a_jump_or_are_canceled(void) {
    struct itimerspec soon = {.it_value.tv_sec = time(nullptr) + 10}, late = {.it_value.tv_sec = time(nullptr) + 1000};
    int fds[3];
    for (int i = 0; i < 3; i++) fds[i] = timerfd_create(CLOCK_REALTIME, 0);
    timerfd_settime(fds[0], TFD_TIMER_ABSTIME, &soon, nullptr);
    timerfd_settime(fds[1], TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, &late, nullptr);
    set_timerfd(fds[2], 10000, 0);
    for (int i = 0; i < 3; i++) {
        const char *result = outcome(expiries(fds[i]));
        printf("%s %s\n", result, timing(i < 2 ? LATER_MS : 10000));
    }
}

static void offset_program(struct kernel *k) {
    kernel_set_program_offsets(k, 0, (int64_t[PROGRAMS_MAX]){100 * (int64_t)NS_PER_S});
}

static void absolute_times_count_on_the_clock_of_their_program(void) {
    time_t before = time(nullptr);
    struct itimerspec until = {};
    int fd = timerfd_create(CLOCK_REALTIME, 0);
    sleep_ms(1000);
    clock_gettime(CLOCK_REALTIME, &until.it_value);
    printf("%ld", (long)(until.it_value.tv_sec - before) / 100);

    until.it_value.tv_sec++;
    clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &until.it_value, nullptr);
    printf(" %s", timing(2000));
    until.it_value.tv_sec++;
    timerfd_settime(fd, TFD_TIMER_ABSTIME, &until, nullptr);
    expiries(fd);
    printf(" %s\n", timing(3000));
}

static void timers_follow_drift(void) {
    signal(SIGALRM, on_signal);
    alarm(3);
    pause();
    puts(timing(3000));
}

static sigset_t block(int signal_number) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, signal_number);
    pthread_sigmask(SIG_BLOCK, &set, nullptr);
    return set;
}

static timer_t signal_timer(clockid_t clock, int signal_number, int value) {
    struct sigevent event = {
        .sigev_notify = SIGEV_SIGNAL, .sigev_signo = signal_number, .sigev_value.sival_int = value};
    timer_t timer;
    if (timer_create(clock, &event, &timer)) abort();
    return timer;
}

static void posix_timers_queue_one_signal_each_and_count_overruns(void) {
    sigset_t set = block(SIGRTMIN);
    timer_t periodic = signal_timer(CLOCK_MONOTONIC, SIGRTMIN, 7), once = signal_timer(CLOCK_REALTIME, SIGRTMIN, 8);
    siginfo_t info;
    set_timer(periodic, 10, 10);
    set_timer(once, 25, 0);
    sleep_ms(55);
    sigwaitinfo(&set, &info);
    printf("%d %d %d %d\n", info.si_code == SI_TIMER, info.si_value.sival_int,
           is_simulated() ? info.si_overrun == 4 : info.si_overrun >= 4, timer_getoverrun(periodic) == info.si_overrun);
    sigwaitinfo(&set, &info);
    printf("%d %d\n", info.si_value.sival_int, info.si_overrun);
    printf("%s", outcome(timer_delete(periodic)));
    printf(" %s\n", outcome(timer_getoverrun(periodic)));
}

static sem_t called;

static void on_expiry(union sigval value) {
    printf("%d %s\n", value.sival_int, timing(20));
    sem_post(&called);
}

static void a_posix_timer_calls_a_function_or_stays_silent(void) {
    struct sigevent call = {
        .sigev_notify = SIGEV_THREAD, .sigev_value.sival_int = 5, .sigev_notify_function = on_expiry};
    struct itimerspec left;
    timer_t calling, silent;
    sem_init(&called, 0, 0);
    if (timer_create(CLOCK_MONOTONIC, &call, &calling) ||
        timer_create(CLOCK_BOOTTIME, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &silent))
        return;
    set_timer(silent, 1, 1000000);
    set_timer(calling, 20, 0);
    sem_wait(&called);
    timer_gettime(silent, &left);
    printf("%d\n", left.it_value.tv_sec > 500);
    puts(outcome(timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_signo = 1000}, &silent)));
}

static void timers_on_processor_time_expire_only_while_a_thread_is_busy(void) {
    static const int signals[] = {SIGVTALRM, SIGPROF, SIGUSR1};
    for (int i = 0; i < 3; i++) {
        last_signal = 0;
        signal(signals[i], on_signal);
        if (i < 2)
            setitimer(i ? ITIMER_PROF : ITIMER_VIRTUAL, &(struct itimerval){.it_value.tv_usec = 20000}, nullptr);
        else
            set_timer(signal_timer(CLOCK_THREAD_CPUTIME_ID, SIGUSR1, 0), 20, 0);
        sleep_ms(40);
        bool waited = !is_simulated() || !last_signal;
        while (!last_signal) clock_ns(CLOCK_MONOTONIC);
        printf("%d %d\n", waited, last_signal == signals[i]);
    }
}

static void fork_clears_an_alarm(void) {
    alarm(1000);
    if (fork() == 0) {
        printf("%u\n", alarm(0));
        return;
    }
    wait(nullptr);
    printf("%d\n", alarm(0) > 500);
}

static void exec_keeps_an_alarm_and_deletes_posix_timers(void) {
    int status;
    if (fork() == 0) {
        set_timer(signal_timer(CLOCK_MONOTONIC, SIGUSR1, 0), 1000, 0);
        alarm(2);
        execlp("sleep", "sleep", "10", nullptr);
    }
    wait(&status);
    printf("%s %s\n", sigabbrev_np(WTERMSIG(status)), timing(2000));
}

static const struct probe probes[] = {
    PROBE(timers_expire_in_simulated_time, "3 expiries, signal 14, 1 s left\n", .simulated_only = true),
    PROBE(a_timerfd_is_shared_by_dup_and_fork, "1 on time\n"),
    PROBE(a_closed_timerfd_leaves_its_epoll, "1 0\n"),
    PROBE(a_timerfd_checks_its_arguments_and_forgets_expiries_when_set, nullptr),
    PROBE(absolute_timers_follow_a_jump_or_are_canceled, "ok on time\nECANCELED on time\nok on time\n",
          .act = jump_forward),
    PROBE(absolute_times_count_on_the_clock_of_their_program, "1 on time on time\n", .act = offset_program),
    PROBE(timers_follow_drift, "on time\n", .act = speed_up),
    PROBE(posix_timers_queue_one_signal_each_and_count_overruns, "1 7 1 1\n8 0\nok EINVAL\n"),
    PROBE(a_posix_timer_calls_a_function_or_stays_silent, "5 on time\n1\nEINVAL\n"),
    PROBE(timers_on_processor_time_expire_only_while_a_thread_is_busy, "1 1\n1 1\n1 1\n", .finding = "polled"),
    PROBE(fork_clears_an_alarm, "0\n1\n"),
    PROBE(exec_keeps_an_alarm_and_deletes_posix_timers, "ALRM on time\n", .simulated_only = true),
};

PROBES_MAIN(probes)
