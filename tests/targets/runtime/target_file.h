/* For tests of third-party targets: a target made of a few operations, one call at a time, and a small server in a
 * thread, on a port of its own. */
#pragma once

#include "targets/runtime/target_file.h"

#include <pthread.h>
#include <stdatomic.h>

#define PATIENCE_NS (60 * NS_PER_S) /* for calls that end at once, even if the machine stalls */
#define SHORT_NS (2 * NS_PER_S)     /* for calls that must start but never end */

struct answer {
    bool done;
    enum third_party_status status;
    enum third_party_kind kind;
    int64_t integer;
    uint32_t list_size;
    int64_t last;
    char text[600]; /* of a string, or the reason */
    uint64_t token;
    enum error_kind error_kind;
};

struct answer pool_await(struct third_party_pool *p);
struct answer pool_call(struct third_party_pool *p, const char *f, struct third_party_value argument,
                        uint64_t timeout_ns);

static const struct third_party_value nothing = {.kind = THIRD_PARTY_NIL};

static inline struct third_party_value integer(int64_t i) {
    return (struct third_party_value){.kind = THIRD_PARTY_INT, .integer = i};
}

/* A target with these operations. The connection that they get is the server's port, or what the expression `open`
 * makes of `port`. */
struct fixture {
    struct third_party_target *target;
    struct third_party_pool *pool;
};
struct fixture target_start(const char *operations, uint16_t port);
struct fixture target_start_open(const char *open, const char *operations, uint16_t port);
void target_end(struct fixture f);

/* Accepts one connection after another. To what each receives, until `until` occurs, it sends the answer, or closes the
 * connection when there is none. */
struct server {
    int fd;
    uint16_t port;
    const char *until, *answer;
    bool silent;                  /* it never answers */
    bool closes;                  /* it closes the connection after each answer */
    const char *late;             /* its first answer, sent when the next request comes over the same connection */
    _Atomic int requests, closed; /* counts of requests and of closed connections */
    char last[4096];              /* the last request */
    pthread_t thread;
};
void server_start(struct server *s, const char *until, const char *answer);
void server_end(struct server *s); /* after the clients have closed their connections */
/* A port on which nobody listens, and nobody else will, until the descriptor is closed. */
int deaf_port(uint16_t *port);
