/*
 * steps FILE NODE ADDRESS_OF_N2: executes small programs, each on a TCP connection from n1 to n2 and in a thread of its
 * own. A line of the file is "CASE NODE STEP; STEP; ...". See the table `steps` for what a step can be.
 *
 * Time 0 is when harrow connects to START_PORT. After a step that transfers or closes, the program prints
 * "CASE NUMBER_OF_THE_STEP OUTCOME AMOUNT SECONDS". n1 prints "late" if the machine wakes it up LATE_US too late.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define START_PORT 6999
#define FIRST_PORT 7000
#define PROGRAMS_MAX 64
#define BYTES_MAX (1 << 20) /* of one call */
#define PERIOD 251          /* byte n of a stream is n modulo this */
#define LATE_US 100000
#define FULL_MS 400 /* a socket is full once it has not been writable for so long */

struct program {
    int number, fd;
    char *text;
    long sent, received, amount;
    const char *outcome;
    unsigned char data[BYTES_MAX];
};

static bool is_client;
static in_addr_t server;
static pthread_barrier_t opened, started;
static double start_s;
static unsigned char pattern[BYTES_MAX + PERIOD];

static double now_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9 - start_s;
}

static void sleep_until(double second) {
    double left_s = second - now_s();
    if (left_s > 0) usleep((useconds_t)(left_s * 1e6));
}

static bool fail(struct program *p, const char *outcome) {
    p->outcome = outcome;
    return false;
}

static bool put(struct program *p, long wanted, int flags) {
    for (ssize_t count; wanted; wanted -= count) {
        if ((count = send(p->fd, pattern + p->sent % PERIOD, (size_t)wanted, flags)) < 0)
            return fail(p, strerrorname_np(errno));
        p->sent += count;
        p->amount += count;
    }
    return true;
}

static bool get(struct program *p, long wanted, int flags) {
    ssize_t count = recv(p->fd, p->data, (size_t)wanted, flags);
    if (count <= 0) return fail(p, count ? strerrorname_np(errno) : "end");
    if (memcmp(p->data, pattern + p->received % PERIOD, (size_t)count)) return fail(p, "garbled");
    p->received += count;
    p->amount += count;
    return true;
}

static bool get_all(struct program *p, long wanted) {
    for (long end = p->received + wanted; p->received < end;)
        if (!get(p, end - p->received, 0)) return false;
    return true;
}

static int listen_at(int fd, int port) {
    struct sockaddr_in a = {AF_INET, htons((uint16_t)port)};
    if (bind(fd, (struct sockaddr *)&a, sizeof a) || listen(fd, 8)) exit(1);
    return fd;
}

/* harrow's TCP is closest to CUBIC. Reno is the one that every user may choose. */
static int open_socket(int receive_buffer) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5)) setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
    if (receive_buffer) setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
    return fd;
}

static void step_open(struct program *p, const long *n) {
    struct sockaddr_in a = {AF_INET, htons((uint16_t)(FIRST_PORT + p->number)), {server}};
    p->fd = open_socket((int)n[0]);
    while (is_client && connect(p->fd, (struct sockaddr *)&a, sizeof a)) {
        close(p->fd);
        usleep(20000);
        p->fd = open_socket((int)n[0]);
    }
    if (!is_client) p->fd = accept(listen_at(p->fd, FIRST_PORT + p->number), NULL, NULL);
    pthread_barrier_wait(&opened);
    pthread_barrier_wait(&started);
}

static void step_at(struct program *p, const long *n) {
    sleep_until((double)n[0] / 1e3);
}

static void step_send(struct program *p, const long *n) {
    double first_s = now_s();
    for (long i = 0; i < n[0] && put(p, n[1], 0); i++) sleep_until(first_s + (double)((i + 1) * n[2]) / 1e3);
}

static void step_receive(struct program *p, const long *n) {
    for (double first_s = now_s(); get(p, n[0], 0);)
        if (n[1]) sleep_until(first_s + (double)p->amount / (double)n[1]);
}

static void step_pieces(struct program *p, const long *n) {
    long split = 0;
    for (long i = 1; i <= n[0] && get(p, n[1], 0); i++) {
        split += p->received < i * n[1];
        if (!get_all(p, i * n[1] - p->received)) break;
    }
    p->amount = split * n[1];
}

static void step_ask(struct program *p, const long *n) {
    for (long i = 0; i < n[0] && put(p, n[1], 0) && put(p, n[2], 0) && get_all(p, n[3]); i++) continue;
}

static void step_answer(struct program *p, const long *n) {
    while (get_all(p, n[0]) && put(p, n[1], 0)) continue;
}

static void step_fill(struct program *p, const long *n) {
    do
        while (put(p, n[0], MSG_DONTWAIT)) continue;
    while (!strcmp(p->outcome, "EAGAIN") && poll(&(struct pollfd){p->fd, POLLOUT}, 1, FULL_MS));
}

static void step_queued(struct program *p, const long *n) {
    int queued = 0;
    ioctl(p->fd, SIOCOUTQ, &queued);
    p->amount = queued;
}

static void step_shut(struct program *p, const long *n) {
    if (shutdown(p->fd, SHUT_WR)) fail(p, strerrorname_np(errno));
}

static void step_close(struct program *p, const long *n) {
    close(p->fd);
}

static void step_linger(struct program *p, const long *n) {
    setsockopt(p->fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, (int)n[0]}, sizeof(struct linger));
}

static const struct step {
    const char *name;
    void (*run)(struct program *p, const long *numbers); /* NULL sets an option to the first number */
    bool prints;
    int level, option;
} steps[] = {
    {"open", step_open},             /* SO_RCVBUF or 0; the first step, which waits for time 0 */
    {"at", step_at},                 /* milliseconds */
    {"send", step_send, true},       /* writes, bytes of each, milliseconds between them */
    {"receive", step_receive, true}, /* bytes of a read, bytes per second or 0; up to the end or an error */
    {"pieces", step_pieces, true},   /* messages, bytes of each; the amount is that of those that came in pieces */
    {"ask", step_ask, true},         /* requests, bytes of the first and the second write, bytes of the answer */
    {"answer", step_answer, true},   /* bytes of a request, bytes of the answer; up to the end or an error */
    {"fill", step_fill, true},       /* bytes of a write; until the socket is full */
    {"queued", step_queued, true},
    {"shut", step_shut, true},
    {"close", step_close, true},
    {"linger", step_linger}, /* seconds */
    {"send_buffer", .level = SOL_SOCKET, SO_SNDBUF},
    {"keepalive", .level = SOL_SOCKET, SO_KEEPALIVE},
    {"no_delay", .level = IPPROTO_TCP, TCP_NODELAY},
    {"user_timeout", .level = IPPROTO_TCP, TCP_USER_TIMEOUT},
    {"idle", .level = IPPROTO_TCP, TCP_KEEPIDLE},
    {"interval", .level = IPPROTO_TCP, TCP_KEEPINTVL},
    {"probes", .level = IPPROTO_TCP, TCP_KEEPCNT},
};

static void *run_program(void *ctx) {
    struct program *p = ctx;
    char *text, name[32];
    for (int i = 0; (text = strsep(&p->text, ";")); i++) {
        long n[4] = {0};
        const struct step *s = steps;
        sscanf(text, "%31s %ld %ld %ld %ld", name, &n[0], &n[1], &n[2], &n[3]);
        while (strcmp(s->name, name))
            if (++s == steps + sizeof steps / sizeof *steps) exit(1);
        p->outcome = "ok";
        p->amount = 0;
        if (s->run)
            s->run(p, n);
        else if (setsockopt(p->fd, s->level, s->option, &(int){(int)n[0]}, sizeof(int)))
            exit(1);
        if (s->prints) dprintf(STDOUT_FILENO, "%d %d %s %ld %.3f\n", p->number, i, p->outcome, p->amount, now_s());
    }
    return NULL;
}

int main(int argc, char **argv) {
    static struct program programs[PROGRAMS_MAX];
    FILE *file = fopen(argv[1], "r");
    unsigned count = 0;
    is_client = atoi(argv[2]) == 1;
    server = inet_addr(argv[3]);
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < sizeof pattern; i++) pattern[i] = (unsigned char)(i % PERIOD);
    for (int node; fscanf(file, "%d %d %m[^\n]", &programs[count].number, &node, &programs[count].text) == 3;)
        count += node == atoi(argv[2]);
    pthread_barrier_init(&opened, NULL, count + 1);
    pthread_barrier_init(&started, NULL, count + 1);
    int starter = socket(AF_INET, SOCK_STREAM, 0);
    if (is_client) listen_at(starter, START_PORT);
    for (unsigned i = 0; i < count; i++) pthread_create(&(pthread_t){0}, NULL, run_program, &programs[i]);
    pthread_barrier_wait(&opened);
    accept(is_client ? starter : listen_at(starter, START_PORT), NULL, NULL);
    start_s = now_s();
    pthread_barrier_wait(&started);
    for (;;) {
        double before_s = now_s();
        usleep(LATE_US / 2);
        if (is_client && now_s() - before_s > 1.5 * LATE_US / 1e6) dprintf(STDOUT_FILENO, "late\n");
    }
}
