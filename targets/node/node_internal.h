/* Private to the node process: its state, and what its files share. */
#pragma once

#include <jansson.h>

#include "targets/node/channel.h"
#include "targets/node/disk_file.h"
#include "targets/node/errand.h"
#include "targets/node/identity.h"
#include "targets/node/node.h"
#include "targets/node/record.h"

enum { ELECTION_BUCKETS = 12, TICK_MS = 50 };
#define CLIENTS_MAX 12000u
#define CALLERS_MAX 256u                                 /* connections to the peer port, before and after HELLO */
#define CONNECTIONS_MAX (CLIENTS_MAX + CALLERS_MAX + 1u) /* The extra one is the control connection. */
#define HTTP_CONNECTIONS_MAX 32u
#define REQUESTS_MAX 65536u                /* unanswered, of all clients */
#define REQUESTS_PER_CLIENT_MAX 16384u     /* unanswered, of one client */
#define HELD_BYTES_MAX ((size_t)256 << 20) /* unfinished frames and unread answers, of all connections */
#define STRANGER_LINES_PER_S 20u           /* limits the log lines that unknown connections can cause */
#define RECONNECT_NS_MAX (500 * NS_PER_MS)
/* A sole founder has no peer to ask whether its directory is really new. So at first it serves no clients, until any
 * node that has joined its cluster has had the time to call. */
#define SOLE_FOUNDER_WAIT_NS (RECONNECT_NS_MAX + 3 * TICK_MS * NS_PER_MS)
#define HELLO_TIMEOUT_NS (10 * NS_PER_S)

struct node;
struct listener {
    uv_poll_t poll;
    int fd;
    bool open;
    void (*on_accept)(struct node *n, int fd);
    struct node *node;
};

struct client;
struct peer_link {
    struct node *node;
    uint8_t place;
    struct member_id id;
    bool is_member;           /* of the replica's configuration */
    uint64_t wanted_until_ns; /* of a node that is no member and has no connection to this one */
    uint64_t heard_ns;        /* the time of its last message */
    struct channel *out;
    struct client *in; /* the newest connection that said HELLO as this peer */
    uint64_t greeting_due_ns, next_try_ns, backoff_ns;
    bool is_greeted;    /* `out` has passed the introduction */
    uint64_t directory; /* the id in that node's identity, if it is a founder's; otherwise 0 */
};

struct peer {
    /* One for the member, and one for another incarnation: a removed node, or a member that this node does not know. */
    struct peer_link links[2];
    uint64_t dropped; /* messages that found no connection or a full queue */
    bool refusal_logged;
};

struct used_members { /* the replica's configuration */
    struct members members;
    uint64_t index;
    bool committed;
};

struct client { /* an accepted connection from a client or a peer */
    struct node *node;
    struct channel *channel;
    uint64_t opened_ns, number; /* `number` is unique, and determines the index in `clients` */
    uint32_t unanswered;
    struct peer_link *peer; /* NULL unless it is a peer that has sent its HELLO */
    bool greeted, from_peers, control;
    bool has_asked;     /* for this node's identity */
    bool is_introduced; /* it is a node, and has shown a matching identity */
    uint64_t directory; /* the id in that identity, if it is a founder's; otherwise 0 */
};

struct request {     /* an unanswered request */
    uint64_t number; /* the replica's token, which determines the index; 0 if free */
    uint64_t token, client_number;
};

struct metrics {
    uint64_t elections, election_sum_ns, election_buckets[ELECTION_BUCKETS];
    uint64_t responses[STATUSES]; /* by enum status */
    uint64_t requests, clients_accepted, clients_refused, slow_readers, snapshots_taken, snapshots_installed;
    uint64_t callers_replaced, memory_hogs, contradictions;
    uint64_t messages, message_bytes; /* that the protocol sent, including lost ones */
};

struct node {
    const struct node_options *o; /* points to `options` */
    struct node_options options;  /* with the recorded number of founders */
    struct error *error;
    uv_loop_t loop;
    struct channel_hub hub;
    struct disk_file disk;
    struct recorder *recorder; /* takes all inputs of the replica */
    const struct replica *replica;
    struct config config;
    char variant[VARIANT_TEXT_MAX]; /* the protocol and its settings, which must be the same on all nodes */
    uint64_t cluster_id, now_ns;
    int exit_status;
    bool stopping, finished;

    uv_prepare_t after_iteration;
    uv_timer_t timers[REPLICA_TIMERS], tick, status_timer, stop_timer, restart_timer;
    uv_signal_t signals[2];
    struct listener peer_listener, client_listener, http_listener;
    struct http_connection *http[HTTP_CONNECTIONS_MAX]; /* NULL: free */

    struct identity identity;
    /* Masks of the peers whose identity does not match, and of those of them to which a new node gives way. */
    uint32_t differs_from, overruled_by;
    uint64_t serves_from_ns;   /* see SOLE_FOUNDER_WAIT_NS; 0 once it has passed */
    struct wire_members known; /* this node's incarnation, and the newest committed members that it has heard of */
    struct used_members used;
    bool changed; /* the cluster has begun to change its members; `known` is saved in the folder */
    bool members_unsent;
    struct errand joining; /* its hub is NULL unless the node is joining */
    uint64_t join_warning_ns;

    struct peer peers[NODES_MAX];
    struct peer_link *speaker;               /* the sender of the message being handled, or NULL */
    struct client *clients[CONNECTIONS_MAX]; /* by number, modulo their count; NULL: free */
    uint64_t client_number;                  /* the last one assigned */
    /* Callers are those on the peer port; clients_count includes them. */
    uint32_t clients_count, callers_count, clients_limit;
    bool clients_full; /* and this was logged */
    struct client *control;
    struct request *requests;
    uint64_t request_number; /* the last one assigned */
    uint32_t requests_unanswered;
    bool fatal, fatal_assertion;                      /* the replica has stopped itself, and this is not handled yet */
    uint8_t fatal_peer;                               /* the speaker at the fatal error, or NODE_NONE */
    bool recording_ended;                             /* and this was logged */
    uint32_t stranger_lines, stranger_lines_left_out; /* in this second */
    uint64_t stranger_lines_since_ns;
    char reason[120]; /* why it does not serve; empty while it does */
    bool disk_full, serving;
    struct probe seen;          /* as last reported */
    struct wire_status status;  /* as last sent */
    uint64_t election_began_ns; /* 0: none */
    struct metrics metrics;
};

/* node.c */
uint64_t node_now(struct node *n);                                 /* CLOCK_MONOTONIC, never backwards */
void node_stop(struct node *n);                                    /* gracefully */
void node_give_up(struct node *n, int status, const char *reason); /* stops the process with an error */
const char *node_trouble(const struct node *n);                    /* why it serves no clients, or NULL */
void node_status(struct node *n, struct wire_status *out);

/* node_peers.c */
[[nodiscard]] int peers_open(struct node *n, struct error *e);
void peers_tick(struct node *n);
/* A callback for struct replica_env. */
void peers_send(void *node, uint8_t to, uint8_t message_kind, struct bytes message);
struct peer_link *peers_link(struct node *n, uint8_t place, struct member_id id); /* finds or creates it */
const struct peer_link *peers_member(const struct node *n, uint8_t place);        /* NULL if there is none */
uint32_t peers_reachable(const struct node *n); /* the mask of this node and the members that are connected to it */
/* Records the founder behind this link, if its connections in both directions now show the same directory. */
void peers_meet(struct peer_link *p);
/* Whether messages may pass on a connection with this `directory`, which is 0 unless it leads to a founder. */
bool peers_is_recorded(const struct peer_link *p, uint64_t directory);
void peers_disconnect(struct peer_link *p); /* closes the outgoing connection */
void peers_follow_members(struct node *n);
void peers_send_members(struct node *n);
void peers_close(struct node *n);
[[nodiscard]] int listener_open(struct listener *l, struct node *n, const struct sockaddr_in *at, const char *what,
                                void (*on_accept)(struct node *n, int fd), struct error *e);
void listener_close(struct listener *l);

/* node_clients.c */
[[nodiscard]] int clients_open(struct node *n, struct error *e);
void clients_tick(struct node *n);         /* closes connections that have not sent HELLO in time */
void clients_limit_memory(struct node *n); /* closes the largest connections while the total exceeds HELD_BYTES_MAX */
void clients_respond(void *node, uint64_t request, enum status status, uint8_t leader, struct bytes result,
                     uint64_t index); /* a callback for struct replica_env */
void clients_forget(struct node *n);  /* after a restart of the replica: answers all pending requests as unknown */
void clients_send_members(struct node *n);
void clients_close(struct node *n);
void node_client_accept(struct node *n, int fd, bool from_peers, bool control);
void node_client_close(struct client *c);
void control_send_status(struct node *n, const struct wire_status *s);

/* node_identity.c */
/* Sets `identity`, `known`, and the incarnation and founders of the config. Writes nothing if it refuses the start. */
[[nodiscard]] int identity_open(struct node *n, struct error *e);
void identity_record(struct node *n, uint8_t place, uint64_t directory); /* durably; logs a failure */

/* node_introductions.c */
[[nodiscard]] int peers_ask_before_start(struct node *n, struct error *e); /* fails if their answers forbid the start */
struct identity introduction_of(const struct node *n);                     /* what it shows to its peers */
void introduction_ask(struct channel *c);
void introduction_send(const struct node *n, struct channel *c);
bool introduction_read(enum wire_type type, struct bytes payload, struct identity *out);
/* Takes the answer of the peer `place`. Returns 0 if it matches, 1 if that peer must be refused, and -1 if this node
 * must stop. Sets e in both of these cases. */
[[nodiscard]] int introduction_judge(struct node *n, uint8_t place, const struct sockaddr_in *at,
                                     const struct identity *other, struct error *e);
[[nodiscard]] int introduction_judge_caller(struct node *n, const struct identity *other,
                                            struct error *e);                    /* the same */
void introduction_forget(struct node *n, uint8_t place);                         /* that peer no longer answers */
void introduction_compare_options(struct node *n, const struct identity *other); /* logs warnings */

/* node_incarnation.c */
struct members founders_of_options(const struct node_options *o);
/* Sets `known`, and the incarnation and founders of the config. Writes nothing; incarnation_complete does that. */
[[nodiscard]] int incarnation_load(struct node *n, struct error *e);
[[nodiscard]] int incarnation_complete(struct node *n, struct error *e);
[[nodiscard]] int incarnation_save(struct node *n, struct error *e);
/* Appends the commands that replace this node to the error, if it can be replaced. Returns -1. */
int advise_replacement(const struct node *n, struct error *e);

/* node_members.c */
void members_open(struct node *n);
void members_follow_replica(struct node *n); /* notices a new configuration of the replica */
void members_learn(struct node *n, const struct members *committed, uint64_t index);
/* Must succeed before the replica sees any change of the members. Fails if the disk does. */
bool members_begin_changes(struct node *n);
/* Describes the replica's configuration, or, `for_clients`, the newest committed one that the node has heard of. */
void members_describe(const struct node *n, bool for_clients, struct wire_members *out);
bool node_is_out(const struct node *n); /* it knows that it was removed */
void members_tick(struct node *n);
void members_close(struct node *n);
/* Returns STATUS_OK if the replica may get the change, and otherwise the answer to the client. */
enum status changes_admit(struct node *n, const struct member_change *change, bool may_lose_quorum, struct error *why);

/* node_http.c */
#define HTTP_REQUEST_BYTES_MAX 8192
struct http_request {
    uint8_t method; /* such as HTTP_GET */
    char path[64];
    bool from_web_page; /* it has the header Origin, which browsers send with each POST */
    bool has_chunks;
    struct bytes body;
};
/* Returns 1 if `text` holds a whole request, 0 if more must come, and -1 with e set if it is invalid. */
[[nodiscard]] int http_request_parse(const char *text, size_t size, struct http_request *out, struct error *e);
/* Parse the bodies of POST /join and POST /leave. An empty body leaves *place as it is. */
[[nodiscard]] int http_join_parse(struct bytes body, struct sockaddr_in *address, bool *as_learner, struct error *e);
[[nodiscard]] int http_leave_parse(struct bytes body, uint8_t *place, struct error *e);
[[nodiscard]] int node_http_open(struct node *n, struct error *e);
void node_http_tick(struct node *n);
void node_http_close(struct node *n);

/* node_monitoring.c */
void node_metrics_print(struct node *n, struct buffer *out);
/* Takes ownership of `fields`, which is an object or NULL. */
void node_log(struct node *n, enum log_level level, const char *event_type, json_t *fields);
/* For events that unknown connections can cause. Logs a few lines each second, and then the number left out. */
void node_log_stranger(struct node *n, enum log_level level, const char *event_type, json_t *fields);
void node_log_tick(struct node *n);
