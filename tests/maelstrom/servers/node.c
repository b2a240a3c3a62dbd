/* A node program for the workloads echo and broadcast. It sends all its values to each peer ten times a second, and
 * logs each fault that it can see in these messages, in its clocks and on its disk. Link it with jansson. */
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PERIOD_MS 100
#define LATE_MS 400
#define NODES_MAX 32
#define ROUNDS_MAX 4096

static json_t *me, *nodes, *values;
static bool heard[NODES_MAX][ROUNDS_MAX];
static json_int_t rounds, newest[NODES_MAX];

static json_int_t now_ms(clockid_t clock) {
    struct timespec t;
    clock_gettime(clock, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void send_to(json_t *dest, json_t *body) {
    json_t *message = json_pack("{s:O, s:O, s:o}", "src", me, "dest", dest, "body", body);
    json_dumpf(message, stdout, JSON_COMPACT);
    putchar('\n');
    fflush(stdout);
    json_decref(message);
}

static void learn(json_t *value) {
    for (size_t i = 0; i < json_array_size(values); i++)
        if (json_equal(json_array_get(values, i), value)) return;
    json_array_append(values, value);
}

static void on_gossip(int peer, const json_t *body) {
    json_int_t round = json_integer_value(json_object_get(body, "round")) % ROUNDS_MAX;
    const json_t *theirs = json_object_get(body, "values");
    if (heard[peer][round]) fputs("saw a duplicate\n", stderr);
    if (!heard[peer][round] && round < newest[peer]) fputs("saw a wrong order\n", stderr);
    if (round > newest[peer] + 1) fputs("saw a gap\n", stderr);
    if (now_ms(CLOCK_REALTIME) - json_integer_value(json_object_get(body, "time")) > LATE_MS)
        fputs("saw an old message\n", stderr);
    heard[peer][round] = true;
    if (round > newest[peer]) newest[peer] = round;
    for (size_t i = 0; i < json_array_size(theirs); i++) learn(json_array_get(theirs, i));
}

/* Appends a byte to a file, and returns how many it had before. */
static long count_start(const char *name, bool syncs) {
    int file = open(name, O_WRONLY | O_CREAT | O_APPEND, 0644), folder = open(".", O_RDONLY);
    long before = lseek(file, 0, SEEK_END);
    if (fsync(folder) || write(file, "x", 1) != 1 || (syncs && fsync(file))) exit(1);
    return before;
}

static void handle(const json_t *message) {
    json_t *src = json_object_get(message, "src"), *body = json_object_get(message, "body");
    const char *type = json_string_value(json_object_get(body, "type"));
    if (strcmp(type, "gossip") == 0) {
        on_gossip(atoi(json_string_value(src) + 1), body);
        return;
    }
    json_t *reply = json_pack("{s:s+, s:O}", "type", type, "_ok", "in_reply_to", json_object_get(body, "msg_id"));
    if (strcmp(type, "init") == 0) {
        me = json_incref(json_object_get(body, "node_id"));
        nodes = json_incref(json_object_get(body, "node_ids"));
        long synced = count_start("synced", true), unsynced = count_start("unsynced", false);
        if (strcmp(json_string_value(me), "n0") == 0) fputs("saw the name n0\n", stderr);
        if (synced) fprintf(stderr, "saw a restart %s data\n", unsynced < synced ? "that lost" : "with all");
    }
    if (strcmp(type, "echo") == 0) json_object_set(reply, "echo", json_object_get(body, "echo"));
    if (strcmp(type, "broadcast") == 0) learn(json_object_get(body, "message"));
    if (strcmp(type, "read") == 0) json_object_set(reply, "messages", values);
    send_to(src, reply);
}

static void gossip(void) {
    static json_int_t last_ms, last_offset_ms;
    json_int_t now = now_ms(CLOCK_MONOTONIC), offset_ms = now_ms(CLOCK_REALTIME) - now;
    if (rounds && now - last_ms > PERIOD_MS + LATE_MS) fputs("saw a stall\n", stderr);
    if (rounds++ && llabs(offset_ms - last_offset_ms) > LATE_MS) fputs("saw the clock jump\n", stderr);
    last_ms = now;
    last_offset_ms = offset_ms;
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (!json_equal(json_array_get(nodes, i), me))
            send_to(json_array_get(nodes, i), json_pack("{s:s, s:I, s:I, s:O}", "type", "gossip", "round", rounds,
                                                        "time", now + offset_ms, "values", values));
}

int main(void) {
    static char input[1 << 20];
    size_t size = 0;
    values = json_array();
    for (json_int_t due_ms = 0;;) {
        json_int_t now = now_ms(CLOCK_MONOTONIC);
        if (me && now >= due_ms) {
            gossip();
            due_ms = now + PERIOD_MS;
        }
        if (poll(&(struct pollfd){.events = POLLIN}, 1, me ? (int)(due_ms - now) : -1) <= 0) continue;
        ssize_t got = read(STDIN_FILENO, input + size, sizeof input - size);
        if (got <= 0) return 0;
        size += (size_t)got;
        for (char *end; (end = memchr(input, '\n', size));) {
            json_t *message = json_loadb(input, (size_t)(end - input), 0, NULL);
            handle(message);
            json_decref(message);
            memmove(input, end + 1, size -= (size_t)(end + 1 - input));
        }
    }
}
