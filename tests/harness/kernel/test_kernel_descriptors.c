/* Waiting for descriptors, and reads and writes that block, on the real and on the simulated kernel. */
/* Tier: check no-valgrind */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

#define LONG_MS 100000
#define MANY 300
#define LARGE_BYTES (1u << 20)

static void write_word(long fd) {
    if (write((int)fd, "12345678", 8) != 8) printf("cannot write\n");
}

static void report(long result) {
    printf("%ld %s %s\n", result, outcome(result), timing(LATER_MS));
    start_timing();
}

static void poll_and_select_watch_many_descriptors(void) {
    struct pollfd fds[MANY];
    fd_set set;
    FD_ZERO(&set);
    for (int i = 0; i < MANY; i++) fds[i] = (struct pollfd){eventfd(0, 0), POLLIN};
    for (int i = 0; i < MANY - 1; i++) FD_SET(fds[i].fd, &set);
    later(write_word, fds[MANY - 1].fd);
    report(poll(fds, MANY, LONG_MS));
    later(write_word, fds[MANY - 2].fd);
    report(select(FD_SETSIZE, &set, nullptr, nullptr, nullptr));
    printf("%d %d %d\n", fds[MANY - 1].revents, FD_ISSET(fds[MANY - 2].fd, &set), FD_ISSET(fds[0].fd, &set));
}

static void a_timeout_clears_the_results(void) {
    struct pollfd p = {eventfd(0, 0), POLLIN, POLLERR};
    struct timeval left = {0, LATER_MS * 1000};
    fd_set set;
    FD_ZERO(&set);
    FD_SET(p.fd, &set);
    report(poll(&p, 1, LATER_MS));
    report(select(p.fd + 1, &set, nullptr, nullptr, &left));
    printf("%d %d %ld\n", p.revents, FD_ISSET(p.fd, &set), left.tv_usec);
}

static void select_writes_the_remaining_time(void) {
    struct timeval left = {100, 0};
    int fd = eventfd(0, 0);
    fd_set set;
    FD_ZERO(&set);
    FD_SET(fd, &set);
    later(write_word, fd);
    report(select(fd + 1, &set, nullptr, nullptr, &left));
    long ms = left.tv_sec * 1000 + (left.tv_usec + 500) / 1000;
    printf("%d\n", is_simulated() ? ms == 100000 - LATER_MS : ms <= 100000);
}

static void select_ignores_a_hangup_in_its_set_of_exceptions(void) {
    int ends[2];
    fd_set set;
    if (pipe(ends)) return;
    close(ends[1]);
    FD_ZERO(&set);
    FD_SET(ends[0], &set);
    report(select(ends[0] + 1, nullptr, nullptr, &set, &(struct timeval){0, LATER_MS * 1000}));
}

static void bad_arguments_fail_at_once(void) {
    struct pollfd closed = {999, POLLIN};
    int ends[2];
    if (pipe(ends)) return;
    int ready = poll(&closed, 1, -1);
    printf("%d %d\n", ready, closed.revents == POLLNVAL);
    printf("%s\n", outcome(epoll_wait(999, &(struct epoll_event){}, 1, -1)));
    printf("%s\n", outcome(epoll_wait(ends[0], &(struct epoll_event){}, 1, -1)));
    printf("%s\n", outcome(syscall(SYS_ppoll, nullptr, 0, &(struct timespec){-1, 0}, nullptr, 8)));
    printf("%s\n", outcome(read(ends[1], &(char){}, 1)));
    printf("%s\n", outcome(read(ends[0], &(char){}, 0)));
    printf("%s\n", outcome(read(eventfd(0, 0), &(char){}, 1)));
    printf("%s\n", outcome(recv(ends[0], &(char){}, 1, 0)));
}

static void epoll_reports_an_edge_once(void) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    int fd = eventfd(0, 0), epoll = epoll_create1(0);
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
    later(write_word, fd);
    report(epoll_pwait2(epoll, &event, 1, &(struct timespec){100, 0}, nullptr));
    report(epoll_wait(epoll, &event, 1, LATER_MS));
}

static void a_read_waits_for_data_or_its_timeout(void) {
    int ends[2], fd = eventfd(0, 0);
    char word[12];
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    later(write_word, fd);
    report(read(fd, word, 8));
    write_word(ends[1]);
    later(write_word, ends[1]);
    report(recv(ends[0], word, sizeof word, MSG_WAITALL));
    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 48000}, sizeof(struct timeval));
    printf("%zd\n", recv(ends[0], word, sizeof word, MSG_WAITALL));
    start_timing();
    const char *name = outcome(read(ends[0], word, 1));
    printf("%s %s\n", name, timing(48));
}

static uint8_t large[LARGE_BYTES];

static void *sum_until_the_end(void *fd) {
    static uint64_t sum;
    uint8_t data[5000];
    sum = 0;
    sleep_ms(LATER_MS);
    for (ssize_t size; (size = read((int)(intptr_t)fd, data, sizeof data)) > 0;)
        for (ssize_t i = 0; i < size; i++) sum = sum * 31 + data[i];
    return &sum;
}

static void a_blocking_write_transfers_everything_in_order(void) {
    uint64_t expected = 0;
    for (size_t i = 0; i < sizeof large; i++) expected = expected * 31 + (large[i] = (uint8_t)(i * i >> 7));
    struct iovec pieces[] = {{large, 300001}, {large, 0}, {large + 300001, sizeof large - 300001}};
    for (int i = 0; i < 3; i++) {
        int ends[2];
        pthread_t reader;
        void *sum;
        if (i < 2 ? pipe(ends) : socketpair(AF_UNIX, SOCK_STREAM, 0, ends)) return;
        pthread_create(&reader, nullptr, sum_until_the_end, (void *)(intptr_t)ends[0]);
        ssize_t size = i == 0   ? write(ends[1], large, sizeof large)
                       : i == 1 ? writev(ends[1], pieces, 3)
                                : sendmsg(ends[1], &(struct msghdr){.msg_iov = pieces, .msg_iovlen = 3}, 0);
        close(ends[1]);
        pthread_join(reader, &sum);
        printf("%zd %d\n", size, *(uint64_t *)sum == expected);
    }
}

static void on_signal(int number) {
}

static void signal_parent(long number) {
    kill(getppid(), (int)number);
}

static void an_interrupted_write_returns_what_it_has_written(void) {
    int ends[2];
    if (pipe(ends)) return;
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART}, nullptr);
    later_in_child(signal_parent, SIGUSR1);
    report(write(ends[1], large, sizeof large) == fcntl(ends[1], F_GETPIPE_SZ));
    printf("%d\n", fcntl(ends[1], F_GETFL) & O_NONBLOCK);
}

static void splice_waits_for_its_input(void) {
    int in[2], out[2];
    if (pipe(in) || pipe(out)) return;
    printf("%s\n", outcome(splice(in[0], nullptr, out[1], nullptr, 100, SPLICE_F_NONBLOCK)));
    later(write_word, in[1]);
    report(splice(in[0], nullptr, out[1], nullptr, 100, 0));
}

static void round_trips_through_pipes_take_little_time(void) {
    int there[2], back[2], trips = 0;
    char byte = 0;
    if (pipe(there) || pipe(back)) return;
    if (fork() == 0) {
        close(there[1]);
        while (read(there[0], &byte, 1) == 1 && write(back[1], &byte, 1) == 1) continue;
        _exit(0);
    }
    while (trips < 1000 && write(there[1], &byte, 1) == 1 && read(back[0], &byte, 1) == 1) trips++;
    printf("%d %s\n", trips, timing(is_simulated() ? 4 : 0)); /* four calls each, of a microsecond */
}

static void a_loop_of_calls_that_never_block_lets_others_run(void) {
    int ends[2];
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    if (fork() == 0) {
        sleep_ms(LATER_MS);
        write_word(ends[1]);
        sleep_ms(LATER_MS);
        write_word(ends[1]);
        sleep_ms(LATER_MS);
        _exit(0);
    }
    close(ends[1]);
    while (recv(ends[0], (char[8]){}, 8, MSG_DONTWAIT) < 0) continue;
    while (poll(&(struct pollfd){ends[0], POLLIN}, 1, 0) == 0) continue;
    while (!(poll(&(struct pollfd){ends[0], 0}, 1, 0))) sched_yield();
    printf("ended\n");
}

static void calls_keep_their_argument_registers(void) {
    long timeout_ms = 1, domain = AF_INET;
#ifdef __x86_64__
    long call = SYS_poll;
    __asm__ volatile("syscall" : "+a"(call), "+d"(timeout_ms) : "D"(0L), "S"(0L) : "rcx", "r11", "memory");
    call = SYS_socket;
    __asm__ volatile("syscall" : "+a"(call), "+D"(domain) : "S"((long)SOCK_STREAM), "d"(0L) : "rcx", "r11");
#endif
    printf("%ld %d\n", timeout_ms, domain == AF_INET);
}

static void epoll_sees_the_data_of_a_terminal_at_once(void) {
    int master = posix_openpt(O_RDWR | O_NOCTTY), epoll = epoll_create1(0), seen = 0;
    int slave = unlockpt(master) ? -1 : open(ptsname(master), O_RDWR | O_NOCTTY);
    struct epoll_event event = {EPOLLIN};
    char word[8];
    epoll_ctl(epoll, EPOLL_CTL_ADD, master, &event);
    for (int i = 0; i < MANY; i++) {
        write_word(slave);
        seen += epoll_wait(epoll, &event, 1, LONG_MS) == 1 && read(master, word, sizeof word) > 0;
    }
    printf("%d\n", seen == MANY);
}

static void a_poll_of_an_unconnected_socket_is_a_finding(void) {
    printf("%d\n", poll(&(struct pollfd){socket(AF_INET, SOCK_STREAM, 0), POLLOUT}, 1, 0));
}

static void an_unconnected_socket_does_not_disturb_other_waits(void) {
    int fd = socket(AF_INET, SOCK_STREAM, 0), other = eventfd(0, 0);
    fd_set writable;
    FD_ZERO(&writable);
    FD_SET(fd, &writable);
    printf("%d\n", select(fd + 1, nullptr, &writable, nullptr, nullptr));
    later(write_word, other);
    report(poll(&(struct pollfd){other, POLLIN}, 1, LONG_MS));
}

static const struct probe probes[] = {
    PROBE(poll_and_select_watch_many_descriptors, "1 ok on time\n1 ok on time\n1 1 0\n"),
    PROBE(a_timeout_clears_the_results, "0 ok on time\n0 ok on time\n0 0 0\n"),
    PROBE(select_writes_the_remaining_time, "1 ok on time\n1\n"),
    PROBE(select_ignores_a_hangup_in_its_set_of_exceptions, "0 ok on time\n"),
    PROBE(bad_arguments_fail_at_once, "1 1\nEBADF\nEINVAL\nEINVAL\nEBADF\nok\nEINVAL\nENOTSOCK\n"),
    PROBE(epoll_reports_an_edge_once, "1 ok on time\n0 ok on time\n"),
    PROBE(a_read_waits_for_data_or_its_timeout, "8 ok on time\n12 ok on time\n4\nEAGAIN on time\n"),
    PROBE(a_blocking_write_transfers_everything_in_order, "1048576 1\n1048576 1\n1048576 1\n"),
    PROBE(an_interrupted_write_returns_what_it_has_written, "1 ok on time\n0\n"),
    PROBE(splice_waits_for_its_input, "EAGAIN\n8 ok on time\n"),
    PROBE(round_trips_through_pipes_take_little_time, "1000 on time\n"),
    PROBE(a_loop_of_calls_that_never_block_lets_others_run, "ended\n"),
    PROBE(calls_keep_their_argument_registers, "1 1\n"),
    PROBE(epoll_sees_the_data_of_a_terminal_at_once, "1\n", .finding = "pseudo-terminal"),
    PROBE(a_poll_of_an_unconnected_socket_is_a_finding, "1\n", .finding = "no POLLHUP"),
    PROBE(an_unconnected_socket_does_not_disturb_other_waits, "1\n1 ok on time\n"),
};

PROBES_MAIN(probes)
