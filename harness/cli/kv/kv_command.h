/* kv: implements `harrow kv`, the command-line client for a running cluster of the bundled store. */
#pragma once

#include <netinet/in.h>

#include "harness/run/command.h"
#include "targets/kv/kv.h"
#include "targets/node/channel.h"
#include "targets/node/replies.h"

#define KV_LOAD_CLIENTS_MAX 10000
#define KV_FROM_NOW INT64_MAX

enum kv_load_mix { KV_LOAD_PUT, KV_LOAD_GET, KV_LOAD_MIXED /* half puts, half gets */ };
struct kv_load_options {
    const struct sockaddr_in *nodes; /* client addresses, ordered by node number */
    size_t nodes_count;
    uint32_t clients, keys, value_bytes;
    enum kv_load_mix mix;
    uint64_t seconds;
    const volatile sig_atomic_t *interrupted; /* may be NULL */
};
struct kv_load_result {
    uint64_t ok, refused, lost; /* refused: the node was busy or not the leader; lost: no answer came */
    uint64_t connects, elapsed_ns;
    uint64_t p50_ns, p90_ns, p99_ns, p999_ns, max_ns; /* latency of successful operations, with retries; within 1 % */
    uint64_t processor_ns;                            /* CPU time of the load generator */
};
/* Runs clients in this thread. Each has its own connection, follows the leader, and sends one operation at a time.
 * The answers are not checked. Returns -1 if the options are bad or no node can be reached. */
[[nodiscard]] int kv_load_run(const struct kv_load_options *o, struct kv_load_result *out, struct error *e);

struct kv_options {
    const char *const *arguments; /* the verb and its arguments */
    size_t arguments_count;
    const char *nodes; /* "HOST:PORT,HOST:PORT,...", ordered by node number */
    uint64_t timeout_ns;
    bool json;
    bool learner;                /* member add gives no vote */
    const char *lease;           /* the lease that put attaches the key to; may be NULL */
    uint64_t limit;              /* the most keys that range prints; 0 means all keys */
    int64_t from_revision;       /* the revision at which watch starts, or KV_FROM_NOW */
    const char *mix;             /* the operations that bench sends: "put", "get" or "mixed" */
    struct kv_load_options load; /* the options of bench; kv_bench fills in `nodes` and `mix` */
};
const char *const *kv_verbs_after(const char *word); /* for completions; the list ends with NULL */

/* The addresses at which a client tries the cluster. Routes below NODES_MAX are those that the user gave. Once the
 * members have changed, nodes tell them to their clients, and route NODES_MAX + i leads to the member at place i. */
#define KV_ROUTES_MAX (2 * NODES_MAX)
static_assert(KV_ROUTES_MAX <= 64, "a set of routes is a 64-bit mask");
#define KV_NO_ROUTE UINT32_MAX
struct kv_routes {
    struct sockaddr_in given[NODES_MAX];
    uint32_t given_count;
    uint64_t index; /* of the newest configuration heard of; 0: none, and `members` is empty */
    struct members members;
    struct sockaddr_in of_member[NODES_MAX]; /* of the last member at each place */
    uint32_t equal_replies; /* if not 0, a request goes to all given nodes, and needs so many equal results */
};
void kv_routes_learn(struct kv_routes *r, struct bytes hello);
struct sockaddr_in kv_route_address(const struct kv_routes *r, uint32_t route);
uint32_t kv_route_to(const struct kv_routes *r, uint8_t place); /* prefers a given route; may return KV_NO_ROUTE */
uint32_t kv_routes_list(const struct kv_routes *r, uint32_t out[KV_ROUTES_MAX]); /* members first; returns the count */
/* The route to try after this one has failed. Set *turn to 0 after a success, so that members are tried first. */
uint32_t kv_route_after(const struct kv_routes *r, uint32_t route, uint32_t *turn);

struct reply_tally kv_routes_tally(const struct kv_routes *r); /* awaits each given address once */
uint64_t kv_nonce(void);                                       /* see targets/node/replies.h */

struct kv_node {
    char name[128]; /* the address as the user wrote it */
    struct sockaddr_in address;
    struct kv_cluster *cluster;
    struct channel *channel; /* NULL while not connected */
    bool is_silent;          /* a try has timed out, and its connection stays open for a late result */
};
struct kv_cluster {
    struct kv_routes routes;
    struct kv_node nodes[KV_ROUTES_MAX]; /* by route */
    uint32_t node, turn;                 /* the route to try first; see kv_route_after */
    uint32_t served[2];  /* the route that answered the last write [0] and the last read [1], plus one; or 0 */
    uint64_t seen_index; /* the highest index in an answer; local reads keep the order with it */
    uint64_t timeout_ns, deadline_ns;
    siginfo_t interrupt; /* the last SIGINT or SIGTERM that kv_pause or kv_call saw; si_signo is 0 if none */
    uint64_t interrupted_ns;
    uint64_t token;       /* matches a reply with its try */
    uint64_t first_token; /* that of the first try of the current command */
    bool ambiguous;       /* a command was sent, and its outcome is unknown */
    bool is_full;         /* the last command was refused because of the store's quota */
    char why[400];        /* the last error */
    struct buffer reply;  /* the memory of the last result of kv_perform */

    uv_loop_t loop;
    uv_timer_t timer;
    struct channel_hub hub;
    /* The remaining fields hold the state of the current kv_ask call. */
    struct kv_node *asked; /* NULL if all are asked */
    enum wire_type wanted;
    struct buffer *answer;
    bool sent, answered, timed_out;
    struct reply_tally tally; /* of a request to all nodes */
    enum status tallied;
};

/* Parses "HOST:PORT,HOST:PORT,...", the value of --`option`. Returns the number of addresses, or -1. */
[[nodiscard]] int kv_addresses(const char *option, const char *text, struct sockaddr_in *out, struct error *e);
struct node_addresses { /* the options of `harrow node` with these names; each may be NULL */
    const char *peers, *listen, *clients, *join;
};
struct node_options;
[[nodiscard]] int node_addresses_parse(const struct node_addresses *a, struct node_options *o, struct error *e);
/* Initializes a client for the nodes "HOST:PORT,HOST:PORT,...". Call kv_cluster_close even if this function fails. */
[[nodiscard]] int kv_cluster_parse(struct kv_cluster *k, const char *text, struct error *e);
void kv_cluster_close(struct kv_cluster *k);
/* Sends a frame on one route, and copies the payload of the first answer of type `want`. A WIRE_REPLY must carry
 * k->token. If `want` is WIRE_TYPES, waits only until the frame is sent. On failure, returns -1 and sets k->why;
 * k->sent says whether the frame may have arrived. */
int kv_ask(struct kv_cluster *k, uint32_t node, enum wire_type type, struct bytes frame, enum wire_type want,
           uint64_t try_ns, struct buffer *answer);
/* Tries a command on one node after another until it has a result, which points into *memory. Returns -1 at the
 * deadline, after an interrupt or with k->is_full; k->ambiguous says whether the command may have taken effect. */
int kv_call(struct kv_cluster *k, const struct kv_command *c, struct buffer *memory, struct kv_result *result);

struct kv_listing {
    struct kv_row *rows; /* sorted by key */
    size_t count, capacity;
    struct bytes leases; /* the answer to KV_LEASES */
    uint64_t revision;
    struct arena memory;
};
/* Lists at most `limit` keys (0: all), as of one revision. Prints any error, and returns an exit status. The caller
 * frees the listing even after an error. */
int kv_list(const struct kv_options *c, struct kv_cluster *k, struct bytes prefix, uint64_t limit,
            struct kv_listing *l);
void kv_listing_free(struct kv_listing *l);
