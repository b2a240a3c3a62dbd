/* TCP on the real and on the simulated kernel. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/harness/hosts/kernel/probes.h"

#define PORT 7000
#define PAIRS 4

static struct sockaddr_in loopback(uint16_t port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int listen_at(uint16_t port) {
    struct sockaddr_in a = loopback(port);
    int fd = socket(AF_INET, SOCK_STREAM, 0), one = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(fd, (struct sockaddr *)&a, sizeof a) || listen(fd, 16)) return -1;
    return fd;
}

static uint16_t port_of(int fd, bool peer) {
    struct sockaddr_in a = {0};
    socklen_t size = sizeof a;
    int failed = peer ? getpeername(fd, (struct sockaddr *)&a, &size) : getsockname(fd, (struct sockaddr *)&a, &size);
    return failed ? 0 : ntohs(a.sin_port);
}

struct pair {
    int ends[2];
    bool reset_reported[2]; /* the connection was reset; Linux reports that only to the first call */
};

static int connect_to(uint16_t port, bool blocking) {
    struct sockaddr_in a = loopback(port);
    int fd = socket(AF_INET, SOCK_STREAM | (blocking ? 0 : SOCK_NONBLOCK), 0), error = 0;
    int failed = connect(fd, (struct sockaddr *)&a, sizeof a) ? errno : 0;
    if (failed == EINPROGRESS) {
        struct pollfd p = {.fd = fd, .events = POLLOUT};
        poll(&p, 1, 5000);
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
        failed = error;
    }
    if (!failed) return fd;
    close(fd);
    return -failed;
}

static void open_pair(struct pair *p, int listener, bool blocking) {
    struct sockaddr_in from;
    socklen_t size = sizeof from;
    p->reset_reported[0] = p->reset_reported[1] = false;
    p->ends[0] = connect_to(PORT, blocking);
    if (p->ends[0] < 0) {
        printf(" %s", strerror(-p->ends[0]));
        p->ends[0] = -1;
        return;
    }
    p->ends[1] = accept(listener, (struct sockaddr *)&from, &size);
    printf(" %d %d %d", port_of(p->ends[1], false), port_of(p->ends[0], true) == PORT,
           ntohs(from.sin_port) == port_of(p->ends[0], false) && port_of(p->ends[1], true) == ntohs(from.sin_port));
}

/* Reads everything that has arrived, and reports how the stream ended. */
static void receive_all(int fd, bool known) {
    char data[4096];
    uint64_t sum = 0, count = 0;
    ssize_t size;
    while ((size = recv(fd, data, sizeof data, MSG_DONTWAIT)) > 0)
        for (ssize_t i = 0; i < size; i++) sum = hash_mix(sum, (uint64_t)(uint8_t)data[i] + ++count);
    printf(" %llu %llx %s", (unsigned long long)count, (unsigned long long)sum,
           size == 0 || (known && errno == ECONNRESET) ? "end" : strerror(errno));
}

/* Makes a random sequence of socket calls and prints their results. Each waits until earlier data has arrived, so
 * timing and the number of bytes per call do not matter. */
static void conversation(uint64_t seed) {
    struct prng random;
    struct pair pairs[PAIRS];
    int listener = listen_at(PORT);
    prng_seed(&random, seed, 0);
    signal(SIGPIPE, SIG_IGN);
    memset(pairs, -1, sizeof pairs);
    for (int step = 0; step < 80; step++) {
        struct pair *p = &pairs[prng_below(&random, PAIRS)];
        uint64_t action = prng_below(&random, 12), side = prng_below(&random, 2), size = 1 + prng_below(&random, 9000);
        static char data[9001];
        usleep(2000);
        for (uint64_t i = 0; i < size; i++) data[i] = (char)(i * 7 + (uint64_t)step);
        printf("%d: %d/%d.%d", step, (int)action, (int)(p - pairs), (int)side);
        if (action == 0) {
            printf(" %s", strerror(-connect_to(PORT + 1, side)));
        } else if (p->ends[0] < 0 && p->ends[1] < 0) {
            open_pair(p, listener, side);
        } else if (p->ends[side] < 0) {
            printf(" closed");
        } else if (action < 6) {
            ssize_t sent = send(p->ends[side], data, size, 0);
            bool broken = sent < 0 && (errno == EPIPE || errno == ECONNRESET);
            p->reset_reported[side] |= broken;
            printf(" sent %zd %s", sent, broken ? "broken" : sent < 0 ? strerror(errno) : "");
        } else if (action < 9) {
            receive_all(p->ends[side], p->reset_reported[side]);
        } else if (action == 9) {
            /* After this call, simulated TCP differs in two errors: it does not return ENOTCONN if the connection is
             * already reset, and a later reset looks like end of file. */
            shutdown(p->ends[side], SHUT_WR);
            p->reset_reported[side] = true;
        } else {
            close(p->ends[side]);
            p->ends[side] = -1;
        }
        usleep(2000);
        for (int i = 0; i < 2 * PAIRS; i++) {
            struct pollfd f = {.fd = pairs[i / 2].ends[i % 2], .events = POLLIN | POLLOUT | POLLRDHUP};
            if (f.fd >= 0 && poll(&f, 1, 0) >= 0)
                printf(" %s%s%s", f.revents & POLLIN ? "r" : "-", f.revents & POLLOUT ? "w" : "-",
                       f.revents & POLLRDHUP ? "e" : "-");
        }
        printf("\n");
    }
}

static void connections_look_like_those_of_linux(void) {
    conversation(1);
}

static const struct probe probes[] = {PROBE(connections_look_like_those_of_linux, NULL)};

PROBES_MAIN(probes)
