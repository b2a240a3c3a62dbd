/* The driver for node programs, which exchange the JSON lines of Maelstrom's protocol on standard input and output.
 * harrow is their network, and plays their clients and services.
 *   nodes.c          the driver: starts the programs, sends them `init`, and reads and writes their lines
 *   router.c         delivers messages, and applies the faults of the links
 *   clients.c        turns operations into requests, and replies into completions
 *   rpc.c            the requests and replies of each workload, error codes, and topologies
 *   replies.c        compares replies with the earlier requests
 *   services.c       lin-kv, seq-kv, lww-kv and lin-tso
 *   node_mistakes.c  describes what a program did wrong
 *   trace.c          shows messages in the trace, among the logs and in explanations */
#pragma once

#include "harness/worlds/cluster/internal.h"

#define INIT_CLIENT "c0" /* sets nodes up; its messages take no time, and no fault disturbs them */
#define LINE_BYTES_MAX (16u << 20)
#define UNDER_WAY_MAX 200000u /* more messages, or more bytes than the next, are a flood */
#define UNDER_WAY_BYTES_MAX (256u << 20)

struct message {
    json_t *json;           /* the whole message, which owns the next three */
    const char *src, *dest; /* "n1", "c4", "lin-kv" */
    json_t *body;           /* an object */
    struct buffer line;     /* as the receiver gets it, with the newline */
    uint8_t from, to;       /* endpoints: below config.nodes a node, otherwise the place of a client or service */
    uint64_t number;        /* counts the messages of a run from 1; a duplicate has that of its original */
    uint64_t sent_ns;       /* on the host's clock */
    uint64_t hash;          /* of its text */
};

struct node_watch { /* what node_mistakes.c knows of a process */
    uint64_t written,
        consumed; /* the bytes that harrow has put into its input, and that it had read at the last look */
    bool has_printed, has_worked, was_asked;         /* any message; one that is not part of the setup; by a client */
    uint32_t unread_s, partial_s, silent_s, setup_s; /* how long it has been stuck in each way */
};

struct node_pipes {
    int input[2], output[2]; /* the program's standard input and output */
    bool open;               /* its process runs */
    struct buffer unsent;    /* from `written` on: what did not fit into `input` yet */
    size_t written;
    struct buffer unread; /* the start of a line from `output` */
    bool is_full;         /* `input` has no room */
    bool initialized;     /* the process has answered `init` */
    bool lacks_topology;  /* it has not answered the `topology` that follows */
    struct node_watch watch;
    uint64_t input_ns; /* the time of its last step in the notes of the trace */
};

enum read_kind { /* what `read` returns; the workloads share the name of this request */
                 READ_ANYTHING,
                 READ_NUMBER,
                 READ_SET,
                 READ_BROADCASTS,
};

struct rpc_call {
    const struct rpc *rpc;
    json_t *body;  /* the request, without its msg_id */
    json_t *steps; /* the steps of a transaction as the workload wrote them, or NULL */
};

struct rpc_outcome {
    enum op_status status;
    enum error_kind kind;
    json_t *result; /* NULL or a new reference; maps have become lists of pairs */
    bool malformed; /* the reply breaks the protocol, and `reason` says how */
    struct error reason;
};

struct rpc_client {
    struct rpc_call call;
    json_int_t sent; /* the number of its requests, and so the msg_id of the last one */
    bool waiting;    /* for the reply to that request */
    uint8_t asked;   /* the node that got it */
    uint64_t token;
    uint32_t op;                /* its latest operation */
    struct rpc_outcome outcome; /* what the operation ends with at `due_ns`, unless a reply comes first */
    uint64_t due_ns;            /* on the host's clock; UINT64_MAX if there is no operation */
};

struct requested { /* what the clients have asked for so far */
    bool writes, appends;
    bool other_shapes;               /* one of the values was a list or null */
    json_t *committed;               /* for each key of Kafka, the highest offset in a commit */
    json_t *acknowledged[NODES_MAX]; /* and the highest that each node acknowledged in the main phase */
};

struct node_programs {
    struct cluster *cluster;
    struct node_pipes node[NODES_MAX];
    int epoll; /* watches the pipes */
    struct router *router;
    struct rpc_client *clients;
    enum read_kind reads; /* of reads without a key, judging by the updates so far */
    struct requested requested;
    struct maelstrom_services *services;
    uint64_t printed; /* the messages of all nodes */
    uint64_t expired; /* the part of their allowance that they did not use in time */
    bool flood_announced, busy_announced;
    struct last_watch {
        uint64_t real_ns, printed;
    } last_watch;
    uint8_t leader; /* or NODE_NONE */
    double leader_term;
    bool has_had_leader;
    uint64_t role_since_ns[NODES_MAX]; /* when each node last began or ceased to be `leader` */
};

static inline const char *message_type(const struct message *message) {
    return json_text_at(message->body, "type");
}

static inline struct node_programs *node_programs_of(const struct cluster *c) {
    return c->driver_state;
}

/* Returns the number in a node's name in messages. All nodes but the last have the same name in harrow's reports. */
static inline uint32_t node_number(const struct cluster *c, uint8_t node) {
    return c->target->counts_from_0 && node + 1u == founders_count(c) ? 0 : node + 1u;
}

/* nodes.c */
void leader_on_message(struct node_programs *np, const struct message *message);
bool pipes_write(struct node_programs *np, uint8_t node, struct bytes line); /* false if too much waits already */

/* router.c */
struct router *router_new(void);
void router_free(struct router *r);
void router_on_line(struct node_programs *np, uint8_t node, struct bytes line);
void router_on_timer(struct node_programs *np);
[[nodiscard]] int router_link_fault(struct cluster *c, struct active_fault *f, bool begins, struct error *e);
/* Sends a message of a client or service, and takes over `body`. `from` is the sender's endpoint: that of
 * regions_client_endpoint, or config.nodes for a service. No answer comes from inside this call. A message to a
 * node that is down is lost. */
void router_send(struct node_programs *np, uint8_t from, const char *src, const char *dest, json_t *body);
/* The same from the place of the services. If `dest` has a twin and `copy` is one of the two, only that one gets it. */
void router_send_to_copy(struct node_programs *np, uint8_t copy, const char *src, const char *dest, json_t *body);

/* clients.c. A client's name is "c" and a number above 0, with (number - 1) % config.clients as its slot. Its timers
 * are of the kind TIMER_CLIENT. The router owns each message that it passes to a function. */
void rpc_clients_open(struct node_programs *np);
void rpc_clients_close(struct node_programs *np);
/* Called when a process has answered `init`, after a restart too. May send it messages, such as `topology`. */
void rpc_clients_on_init(struct node_programs *np, uint8_t node);
uint8_t rpc_clients_submit(struct cluster *c, uint32_t client, const struct world_op *op);
void rpc_clients_send(struct cluster *c, uint32_t client, uint64_t token, const struct third_party_call *what);
void rpc_clients_on_timer(struct node_programs *np, uint32_t client);
void rpc_clients_receive(struct node_programs *np, const struct message *message);

/* rpc.c. No function here keeps state or sends anything. */
/* Returns -1 if the protocol has no request for the operation; `refusal` is then its outcome. */
int rpc_call_make(struct rpc_call *call, const struct history *h, const struct world_op *op, enum read_kind reads,
                  struct rpc_outcome *refusal);
struct rpc_outcome rpc_call_outcome(const struct rpc_call *call, json_t *reply);
void rpc_call_free(struct rpc_call *call);
/* Maps the name of each node to a list of names. */
json_t *topology_neighbors(enum topology topology, uint32_t nodes, uint32_t first_number);

/* replies.c */
void replies_note_request(struct requested *r, const json_t *body);
/* Takes a reply whose outcome is ok. Returns -1 and sets the outcome's reason if it cannot be right. */
int replies_check(struct node_programs *np, const struct rpc_client *client, const json_t *reply,
                  struct rpc_outcome *outcome);

/* services.c */
bool service_exists(const char *name);
void services_receive(struct node_programs *np, const struct message *message);
struct maelstrom_services *services_new(uint64_t seed);
void services_free(struct maelstrom_services *s); /* accepts NULL */
/* Executes a node's request to the named service, and returns the body of the reply. */
json_t *services_answer(struct maelstrom_services *s, const char *name, uint8_t node, const json_t *body,
                        uint64_t now_ns);

/* node_mistakes.c */
enum mistake {
    MISTAKE_NOT_JSON,    /* a debug print, or broken JSON */
    MISTAKE_NO_MESSAGE,  /* JSON without the strings `src` and `dest` and the object `body` */
    MISTAKE_SOURCE,      /* `src` is no node, client or service; a node that forwards a request may keep its `src` */
    MISTAKE_DESTINATION, /* `dest` is no node, client or service */
    MISTAKE_LONG_LINE,   /* from here on, the program may be correct */
    MISTAKE_DEEP_JSON,
    MISTAKE_FIRST_ID, /* `dest` is n0, but the ids begin at n1 */
    MISTAKE_FLOOD,    /* too many messages are under way */
};
#define WATCH_TIMER UINT32_MAX /* in place of a client's number */
/* Ends the run for a mistake of a node, with the line that shows it. */
void mistake_report(struct node_programs *np, uint8_t node, enum mistake kind, struct bytes line);
void mistake_in_reply(struct node_programs *np, uint8_t node, const char *text); /* the text continues "n1 ..." */
[[nodiscard]] int mistake_in_program(const char *path, struct error *e); /* checks that the file can be started */
void mistakes_on_message(struct node_programs *np, const struct message *message); /* when it is sent */
void mistakes_on_stop(struct node_programs *np, uint8_t node);
void mistakes_on_end(struct cluster *c);       /* after the host has added its findings */
void mistakes_watch(struct node_programs *np); /* looks for nodes that are stuck, and sets WATCH_TIMER to do so again */

/* trace.c */
void trace_process(struct node_programs *np, uint8_t node, bool starts);
void trace_sent(struct node_programs *np, const struct message *message, const struct frame_fate *fate);
/* `lost` says why the receiver does not get the message, or is NULL. */
void trace_arrived(struct node_programs *np, const struct message *message, const char *lost);
