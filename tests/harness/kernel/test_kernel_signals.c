/* Signals between threads and processes, on the real and on the simulated kernel. */
/* Tier: check no-valgrind */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

#define LONG_MS 100000

static volatile sig_atomic_t handled, handler_tid, handled_value;
static pthread_t main_thread;

static void on_signal(int number, siginfo_t *info, void *context) {
    handled++;
    handler_tid = gettid();
    handled_value = info->si_value.sival_int;
}

static void handle(int number, int flags) {
    main_thread = pthread_self();
    sigaction(number, &(struct sigaction){.sa_sigaction = on_signal, .sa_flags = flags | SA_SIGINFO}, nullptr);
}

static sigset_t block(int number) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    sigprocmask(SIG_BLOCK, &set, nullptr);
    return set;
}

static void signal_main_thread(long number) {
    pthread_kill(main_thread, (int)number);
}

static void signal_parent(long number) {
    kill(getppid(), (int)number);
}

static void do_nothing(long unused) {
}

static void report(long result) {
    const char *name = outcome(result);
    printf("%s %s, %d handled\n", name, timing(LATER_MS), handled);
    handled = 0;
    start_timing();
}

static void a_signal_interrupts_every_kind_of_wait(void) {
    int ends[2];
    sem_t never;
    handle(SIGUSR1, 0);
    sem_init(&never, 0, 0);
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    int epoll = epoll_create1(0);
    for (int i = 0; i < 7; i++) {
        later(signal_main_thread, SIGUSR1);
        switch (i) {
        case 0: report(poll(nullptr, 0, LONG_MS)); break;
        case 1: report(select(0, nullptr, nullptr, nullptr, nullptr)); break;
        case 2: report(epoll_wait(epoll, &(struct epoll_event){}, 1, -1)); break;
        case 3: report(pause()); break;
        case 4: report(sem_wait(&never)); break;
        case 5: report(read(ends[0], &(char){}, 1)); break;
        default: report(usleep(LONG_MS * 1000));
        }
    }
}

static void signal_then_write(long fd) {
    pthread_kill(main_thread, SIGUSR1);
    while (!handled) sleep_ms(1);
    sleep_ms(LATER_MS);
    send((int)fd, "x", 1, 0);
}

static void sa_restart_restarts_a_receive_but_not_a_poll(void) {
    int ends[2];
    handle(SIGUSR1, SA_RESTART);
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    later(signal_main_thread, SIGUSR1);
    report(poll(nullptr, 0, -1));
    later(signal_then_write, ends[1]);
    ssize_t size = recv(ends[0], &(char){}, 1, 0);
    printf("%zd %s, %d handled\n", size, timing(2 * LATER_MS), handled);
}

static void an_interrupted_sleep_returns_the_remaining_time(void) {
    struct timespec left = {100, 0};
    handle(SIGUSR1, 0);
    later(signal_main_thread, SIGUSR1);
    report(nanosleep(&left, &left));
    double seconds = (double)left.tv_sec + (double)left.tv_nsec / 1e9;
    printf("%d\n", seconds > (is_simulated() ? 99.94 : 0) && seconds < (is_simulated() ? 99.96 : 100.01));
}

static void ignored_and_blocked_signals_do_not_end_a_wait(void) {
    signal(SIGUSR1, SIG_IGN);
    handle(SIGUSR2, 0);
    block(SIGUSR2);
    later(signal_main_thread, SIGUSR1);
    later(signal_main_thread, SIGUSR2);
    later_in_child(do_nothing, 0); /* SIGCHLD is ignored by default */
    const char *name = outcome(poll(nullptr, 0, 2 * LATER_MS));
    printf("%s %s\n", name, timing(2 * LATER_MS));
}

static void the_exit_of_a_child_sends_sigchld(void) {
    handle(SIGCHLD, 0);
    later_in_child(do_nothing, 0);
    report(poll(nullptr, 0, LONG_MS));
}

static void signal_own_process(long number) {
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, nullptr);
    kill(getpid(), (int)number);
}

static void a_signal_for_the_process_goes_to_its_main_thread(void) {
    handle(SIGUSR1, 0);
    later(signal_own_process, SIGUSR1);
    report(pause());
    printf("%d\n", handler_tid == getpid());
}

static void send_in_one_way(long way) {
    if (way == 0) sigqueue(getppid(), SIGUSR1, (union sigval){.sival_int = 7});
    if (way == 1) syscall(SYS_tkill, getppid(), SIGUSR1);
    if (way == 2) syscall(SYS_pidfd_send_signal, syscall(SYS_pidfd_open, getppid(), 0), SIGUSR1, nullptr, 0);
    if (way == 3) kill(0, SIGUSR1);
}

static void every_way_to_send_a_signal_wakes_its_receiver(void) {
    handle(SIGUSR1, 0);
    for (long way = 0; way < 4; way++) {
        later_in_child(send_in_one_way, way);
        report(pause());
        if (way == 0) printf("%d\n", handled_value);
    }
}

static void waits_with_a_mask_take_a_blocked_signal(void) {
    sigset_t none, now;
    sigemptyset(&none);
    handle(SIGUSR1, SA_RESTART);
    block(SIGUSR1);
    int epoll = epoll_create1(0);
    for (int i = 0; i < 4; i++) {
        later_in_child(signal_parent, SIGUSR1);
        switch (i) {
        case 0: report(sigsuspend(&none)); break;
        case 1: report(ppoll(nullptr, 0, &(struct timespec){100, 0}, &none)); break;
        case 2: report(pselect(0, nullptr, nullptr, nullptr, nullptr, &none)); break;
        default: report(epoll_pwait(epoll, &(struct epoll_event){}, 1, -1, &none));
        }
    }
    report(ppoll(nullptr, 0, &(struct timespec){0, LATER_MS * NS_PER_MS}, &none));
    sigprocmask(SIG_BLOCK, nullptr, &now);
    printf("still blocked: %d\n", sigismember(&now, SIGUSR1));
    raise(SIGUSR1);
    printf("%s\n", outcome(ppoll(nullptr, 0, nullptr, &none)));
}

static void sigtimedwait_takes_a_signal_or_times_out(void) {
    sigset_t set = block(SIGUSR1);
    report(sigtimedwait(&set, nullptr, &(struct timespec){0, LATER_MS * NS_PER_MS}));
    later_in_child(signal_parent, SIGUSR1);
    report(sigwaitinfo(&set, nullptr));
    printf("%s\n", outcome(sigtimedwait(&set, nullptr, &(struct timespec){})));
}

/* This is how the processes of PostgreSQL wake each other. */
static void a_signalfd_becomes_ready(void) {
    sigset_t set = block(SIGURG);
    struct signalfd_siginfo info;
    struct epoll_event event = {.events = EPOLLIN};
    int fd = signalfd(-1, &set, 0), epoll = epoll_create1(0);
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
    later_in_child(signal_parent, SIGURG);
    report(epoll_wait(epoll, &event, 1, LONG_MS) - 1);
    printf("%d %d\n", epoll_wait(epoll, &event, 1, LONG_MS), poll(&(struct pollfd){fd, POLLIN}, 1, LONG_MS));
    report(poll(nullptr, 0, LATER_MS)); /* the signal is still pending */
    printf("%zd\n", read(fd, &info, sizeof info));
    later_in_child(signal_parent, SIGURG);
    report(read(fd, &info, sizeof info));
}

static void sleep_forever(long unused) {
    for (;;) pause();
}

static void sleep_in_two_threads(long unused) {
    later(sleep_forever, 0);
    sleep_forever(0);
}

static void a_fatal_signal_ends_all_threads_of_a_waiting_process(void) {
    static const int signals[] = {SIGTERM, SIGKILL};
    for (size_t i = 0; i < 2; i++) {
        int status;
        pid_t child = later_in_child(sleep_in_two_threads, 0);
        sleep_ms(3 * LATER_MS);
        kill(child, signals[i]);
        waitpid(child, &status, 0);
        printf("%d\n", WTERMSIG(status));
    }
}

static void write_one_byte(long fd) {
    send((int)fd, "x", 1, 0);
    sleep_forever(0);
}

static void a_stopped_process_does_nothing_until_it_continues(void) {
    int ends[2], status;
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    pid_t child = fork();
    if (child == 0 && read(ends[1], &(char){}, 1) == 1) write_one_byte(ends[1]);
    sleep_ms(LATER_MS);
    kill(child, SIGSTOP);
    waitpid(child, &status, WUNTRACED);
    send(ends[0], "x", 1, 0);
    printf("stopped %d, %d ready\n", WIFSTOPPED(status), poll(&(struct pollfd){ends[0], POLLIN}, 1, LATER_MS));
    kill(child, SIGCONT);
    waitpid(child, &status, WCONTINUED);
    printf("continued %d, %d ready\n", WIFCONTINUED(status), poll(&(struct pollfd){ends[0], POLLIN}, 1, LONG_MS));
    kill(child, SIGKILL);
}

static void a_child_dies_with_its_parent_if_it_asks_to(void) {
    int ends[2];
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    if (fork() == 0) {
        int ready[2];
        socketpair(AF_UNIX, SOCK_STREAM, 0, ready);
        if (fork() == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0) write_one_byte(ready[1]);
        _exit(read(ready[0], &(char){}, 1) != 1);
    }
    close(ends[1]);
    printf("%zd\n", read(ends[0], &(char){}, 1));
}

static void send_sigterm(struct kernel *k) {
    kernel_signal(k, 0, 0, SIGTERM);
}

static void a_signal_from_harrow_reaches_a_program_that_waits(void) {
    handle(SIGTERM, 0);
    report(pause());
}

static int written_fd;

/* The caller is a thread that stays, because harrow looks for signals anyway when a process exits. */
static void write_character(long character) {
    if (write(written_fd, &(char){(char)character}, 1) != 1) printf("cannot write\n");
    sleep_forever(0);
}

static void await_sigio(bool with_ioctl) {
    int ends[2];
    handle(SIGIO, 0);
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    written_fd = ends[1];
    fcntl(ends[0], F_SETFL, O_ASYNC);
    if (with_ioctl ? ioctl(ends[0], FIOSETOWN, &(int){getpid()}) : fcntl(ends[0], F_SETOWN, getpid())) return;
    later(write_character, 'x');
    report(pause());
}

static void sigio_ends_a_wait_after_fcntl(void) {
    await_sigio(false);
}

static void sigio_ends_a_wait_after_ioctl(void) {
    await_sigio(true);
}

static void control_c_ends_a_wait(void) {
    written_fd = posix_openpt(O_RDWR | O_NOCTTY);
    unlockpt(written_fd);
    if (fork() == 0) {
        handle(SIGINT, 0);
        if (setsid() < 0 || open(ptsname(written_fd), O_RDWR) < 0) _exit(1);
        later(write_character, '\3');
        report(pause());
        _exit(0);
    }
    wait(nullptr);
}

#define INTERRUPTED "EINTR on time, 1 handled\n"
#define ENDED "ok on time, 0 handled\n"

static const struct probe probes[] = {
    PROBE(a_signal_interrupts_every_kind_of_wait,
          INTERRUPTED INTERRUPTED INTERRUPTED INTERRUPTED INTERRUPTED INTERRUPTED INTERRUPTED),
    PROBE(sa_restart_restarts_a_receive_but_not_a_poll, INTERRUPTED "1 on time, 1 handled\n"),
    PROBE(an_interrupted_sleep_returns_the_remaining_time, INTERRUPTED "1\n"),
    PROBE(ignored_and_blocked_signals_do_not_end_a_wait, "ok on time\n"),
    PROBE(the_exit_of_a_child_sends_sigchld, INTERRUPTED),
    PROBE(a_signal_for_the_process_goes_to_its_main_thread, INTERRUPTED "1\n"),
    PROBE(every_way_to_send_a_signal_wakes_its_receiver, INTERRUPTED "7\n" INTERRUPTED INTERRUPTED INTERRUPTED),
    PROBE(waits_with_a_mask_take_a_blocked_signal,
          INTERRUPTED INTERRUPTED INTERRUPTED INTERRUPTED ENDED "still blocked: 1\nEINTR\n"),
    PROBE(sigtimedwait_takes_a_signal_or_times_out, "EAGAIN on time, 0 handled\n" ENDED "EAGAIN\n"),
    PROBE(a_signalfd_becomes_ready, ENDED "1 1\n" ENDED "128\n" ENDED),
    PROBE(a_fatal_signal_ends_all_threads_of_a_waiting_process, "15\n9\n"),
    PROBE(a_stopped_process_does_nothing_until_it_continues, "stopped 1, 0 ready\ncontinued 1, 1 ready\n"),
    PROBE(a_child_dies_with_its_parent_if_it_asks_to, "0\n"),
    PROBE(a_signal_from_harrow_reaches_a_program_that_waits, INTERRUPTED, .act = send_sigterm),
    PROBE(sigio_ends_a_wait_after_fcntl, INTERRUPTED),
    PROBE(sigio_ends_a_wait_after_ioctl, INTERRUPTED),
    PROBE(control_c_ends_a_wait, INTERRUPTED, .finding = "pseudo-terminal"),
};

PROBES_MAIN(probes)
