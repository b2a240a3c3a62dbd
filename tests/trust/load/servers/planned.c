/* planned PLAN: a store of integers whose service times and outages follow a plan, so that a test knows them.
 *
 * A request is the line "read KEY" or "write KEY VALUE", and its answer is a value, "nil" or "refused". Each connection
 * has one request at a time. The plan's times are seconds since the first request:
 *
 *   service AT READ WRITE   the service times of requests that arrive at AT; linear between two such lines
 *   stall FROM TO           the server stands still, as after SIGSTOP
 *   refuse FROM TO          requests that arrive then are refused after their service time
 *   ignore FROM TO          requests that arrive then get no answer
 *   capacity FROM TO RATE   requests that arrive then queue, and RATE a second begin; others do not delay each other
 *   from-start              the times count from the start of the server instead
 */
#define _GNU_SOURCE
#include <err.h>
#include <math.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { PORT = 7000, MAX_LINES = 1024, MAX_KEYS = 1024, MAX_FDS = 4096, WORD_BYTES = 32 };

static struct point {
    double at_s, read_s, write_s;
} points[MAX_LINES];
static struct outage {
    char kind[WORD_BYTES];
    double from_s, to_s, rate_hz;
} outages[MAX_LINES];
static struct entry {
    char key[WORD_BYTES], value[WORD_BYTES];
} entries[MAX_KEYS];
static struct answer {
    double at_s;
    char line[WORD_BYTES + 1]; /* empty if none is pending */
} answers[MAX_FDS];
static size_t point_count, outage_count, entry_count;
static int highest_fd;
static double origin_s = INFINITY; /* so that no outage begins before it */

static double clock_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void read_plan(const char *path) {
    FILE *file = fopen(path, "r");
    if (!file) err(1, "%s", path);
    for (char line[256]; fgets(line, sizeof line, file);) {
        if (point_count == MAX_LINES || outage_count == MAX_LINES) errx(1, "%s has too many lines", path);
        struct point *p = &points[point_count];
        struct outage *o = &outages[outage_count];
        if (sscanf(line, "service %lf %lf %lf", &p->at_s, &p->read_s, &p->write_s) == 3)
            point_count++;
        else if (sscanf(line, "%31s %lf %lf %lf", o->kind, &o->from_s, &o->to_s, &o->rate_hz) >= 3)
            outage_count++;
        else if (strcmp(line, "from-start\n") == 0)
            origin_s = clock_s();
        else
            errx(1, "%s has a wrong line: %s", path, line);
    }
    fclose(file);
    if (point_count == 0) errx(1, "%s has no service times", path);
}

static double plan_time_s(void) {
    return clock_s() - origin_s;
}

static struct timespec clock_at(double plan_s) {
    double s = origin_s + plan_s;
    return (struct timespec){(time_t)s, (long)((s - floor(s)) * 1e9)};
}

static const struct outage *outage_at(const char *kind, double now_s) {
    for (const struct outage *o = outages; o < outages + outage_count; o++)
        if (strcmp(o->kind, kind) == 0 && o->from_s <= now_s && now_s < o->to_s) return o;
    return NULL;
}

static struct point service_at(double now_s) {
    for (size_t i = 1; i < point_count; i++) {
        struct point a = points[i - 1], b = points[i];
        double x = (now_s - a.at_s) / (b.at_s - a.at_s);
        if (now_s < b.at_s)
            return (struct point){now_s, a.read_s + x * (b.read_s - a.read_s), a.write_s + x * (b.write_s - a.write_s)};
    }
    return points[point_count - 1];
}

static struct entry *entry_of(const char *key) {
    for (size_t i = 0; i < entry_count; i++)
        if (strcmp(entries[i].key, key) == 0) return &entries[i];
    if (entry_count == MAX_KEYS) errx(1, "too many keys");
    struct entry *entry = &entries[entry_count++];
    snprintf(entry->key, sizeof entry->key, "%s", key);
    snprintf(entry->value, sizeof entry->value, "nil");
    return entry;
}

/* Returns when the service of a request begins. */
static double queue_request(double now_s) {
    static double free_s;
    const struct outage *limit = outage_at("capacity", now_s);
    if (!limit) return now_s;
    double begin_s = fmax(now_s, free_s);
    free_s = begin_s + 1 / limit->rate_hz;
    return begin_s;
}

static void receive_request(int fd, double now_s) {
    char line[4 * WORD_BYTES] = "", key[WORD_BYTES], value[WORD_BYTES];
    struct answer *answer = &answers[fd];
    int words = read(fd, line, sizeof line - 1) > 0 ? sscanf(line, "%*s %31s %31s", key, value) : 0;
    if (words < 1) {
        answer->line[0] = '\0';
        close(fd);
        return;
    }
    if (isinf(now_s)) {
        origin_s = clock_s();
        now_s = 0;
    }
    if (outage_at("ignore", now_s)) return;

    struct entry *entry = entry_of(key);
    const struct outage *refusal = outage_at("refuse", now_s);
    if (words == 2 && !refusal) snprintf(entry->value, sizeof entry->value, "%s", value);
    struct point service = service_at(now_s);
    answer->at_s = queue_request(now_s) + (words == 2 ? service.write_s : service.read_s);
    snprintf(answer->line, sizeof answer->line, "%s\n", refusal ? "refused" : entry->value);
}

/* Sends the answers that are due, and sets the timer to the next one. */
static void send_answers(int timer, double now_s) {
    double next_s = INFINITY;
    for (int fd = 0; fd <= highest_fd; fd++) {
        struct answer *answer = &answers[fd];
        if (answer->line[0] && answer->at_s <= now_s) {
            send(fd, answer->line, strlen(answer->line), MSG_NOSIGNAL); /* the client may have given up */
            answer->line[0] = '\0';
        } else if (answer->line[0]) {
            next_s = fmin(next_s, answer->at_s);
        }
    }
    struct itimerspec setting = {0};
    if (isfinite(next_s)) setting.it_value = clock_at(next_s);
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &setting, NULL);
}

static void watch(int epoll, int fd) {
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    if (fd >= MAX_FDS || epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) != 0) errx(1, "cannot watch descriptor %d", fd);
    if (fd > highest_fd) highest_fd = fd;
}

int main(int argc, char **argv) {
    if (argc != 2) errx(1, "usage: planned PLAN");
    read_plan(argv[1]);

    int listener = socket(AF_INET, SOCK_STREAM, 0), timer = timerfd_create(CLOCK_MONOTONIC, 0),
        epoll = epoll_create1(0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, MAX_FDS) != 0)
        err(1, "port %d", PORT);
    watch(epoll, listener);
    watch(epoll, timer);

    for (;;) {
        static struct epoll_event events[MAX_FDS];
        int count = epoll_wait(epoll, events, MAX_FDS, -1);
        double now_s = plan_time_s();
        const struct outage *stall = outage_at("stall", now_s);
        if (stall) {
            struct timespec end = clock_at(stall->to_s);
            clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL);
            continue;
        }

        for (int i = 0; i < count; i++) {
            if (events[i].data.fd == listener)
                watch(epoll, accept(listener, NULL, NULL));
            else if (events[i].data.fd != timer)
                receive_request(events[i].data.fd, now_s);
        }
        send_answers(timer, now_s);
    }
}
