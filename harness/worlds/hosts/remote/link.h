/* The connections between the hosts of a run.
 *
 * agent_link.c connects the controller and one agent, the same at both ends. A thread of its own does the input and
 * output and exchanges pings, so a busy event loop never looks like a lost host. Its functions may be called from any
 * thread. Only link_wait and link_free block. */
#pragma once

#include <jansson.h>

#include "nemesis/fault.h"

#define LINK_SILENCE_NS (4 * NS_PER_S) /* a peer that sends nothing for this long is lost */
#define LINK_CHUNK_BYTES (32u << 10)   /* send bulk data in pieces of this size: a message is never interrupted */
#define LINK_MESSAGE_BYTES (64u << 20) /* the largest message */

/* Messages of one lane arrive in order. Control overtakes frames, and frames overtake bulk data. */
enum link_lane { LINK_CONTROL, LINK_BULK };

struct link;
struct link_message {
    uint8_t type;      /* chosen by the sender */
    json_t *json;      /* NULL if none was sent */
    struct bytes data; /* both are valid until the next link_receive */
};
struct link_status {
    int64_t offset_ns;      /* the peer's monotonic clock minus ours, from the fastest ping */
    int64_t wall_offset_ns; /* the same for the time of day */
    uint64_t round_trip_ns; /* of that ping, or 0 before the first; the offsets are exact to half of it */
    uint64_t frames_sent, frames_dropped;
};

/* Takes over the descriptors, which may be the same. `errors` is a file with the peer's standard error, or -1. */
struct link *link_new(int in, int out, int errors);
/* Sends what is queued, and waits until the peer has closed its end or is lost. Accepts NULL. */
void link_free(struct link *k);

/* Queues a message, and takes over `json`, which may be NULL. Does nothing if the peer is lost. */
void link_send(struct link *k, enum link_lane lane, uint8_t type, json_t *json, struct bytes data);
/* Returns whether to queue more bulk data now. After false, link_fd becomes readable when there is room again. */
bool link_has_room(struct link *k);

/* For uv_poll: becomes readable when there is a message, room or a loss. Then call link_receive until it is false. */
int link_fd(const struct link *k);
bool link_receive(struct link *k, struct link_message *out); /* one thread only */
/* Like link_receive, but waits. Returns false if the peer is lost or the time is up. */
bool link_wait(struct link *k, struct link_message *out, uint64_t timeout_ns);
/* Returns why the peer is lost, or NULL. Messages that arrived before can still be received. */
const char *link_lost(struct link *k);

/* Sends `head` and `frame` as one piece. Returns false if the queue is full, and counts the frame as dropped. */
bool link_send_frame(struct link *k, struct bytes head, struct bytes frame);
/* The link's thread calls `handler` for each piece. After a call with NULL returns, the old handler is not running. */
void link_on_frame(struct link *k, void (*handler)(void *ctx, struct bytes piece), void *ctx);

struct link_status link_status(struct link *k);
/* Returns by how much the slowest ping since the last call, answered or not, was slower than the fastest of all. */
uint64_t link_take_delay_ns(struct link *k);

/* For the agent: ends this process as soon as the peer is lost, whatever its other threads are doing. */
void link_exit_when_lost(struct link *k);
/* Appends the last lines of the file `errors` to the text of `e`. */
void link_describe_errors(int errors, struct error *e);

/* tunnel.c connects the switches of a run's hosts. Host 0 is the controller, and the agents are numbered from 1.
 * Packets travel through the controller, over the agents' standard input and output, unless two hosts have a direct
 * link. The tunnel takes over the frames of the connections (link_on_frame), and needs no other message or loop. */
#define TUNNEL_HOSTS_MAX ENDPOINTS_MAX

enum tunnel_links { LINKS_AUTO, LINKS_CONTROLLER, LINKS_DIRECT };

struct net_switch;
struct tunnel_options {
    struct net_switch *net_switch;
    uint8_t self, hosts; /* this host's number, and the number of hosts including the controller */
    int socket; /* an unbound UDP socket (AF_INET) of the host's own network, or -1; the tunnel takes it over */
    uint8_t host_of[ENDPOINTS_MAX + 1];  /* where each endpoint lives, and the observer */
    struct link *link[TUNNEL_HOSTS_MAX]; /* the connection to each host; an agent has only link[0] */
    const char *name[TUNNEL_HOSTS_MAX];  /* on the controller: the agents' names, which must outlive the tunnel */
};

struct tunnel *tunnel_new(const struct tunnel_options *o);
void tunnel_free(struct tunnel *t); /* before the switch and the connections are freed; accepts NULL */

/* On the controller, once every agent has its tunnel: looks for direct links, which takes at most a few seconds. With
 * LINKS_DIRECT, it is an error if two hosts cannot reach each other. Also shifts the agents' captures to this clock. */
[[nodiscard]] int tunnel_connect(struct tunnel *t, enum tunnel_links links, struct error *e);
/* On the controller after the run: asks the agents which links they used and what those dropped, and has them flush
 * their captures. Returns an object for the result. Its member "summary" is one line for people. */
json_t *tunnel_report(struct tunnel *t);

/* direct.c has the direct links, over UDP and IPv4. Every datagram is encrypted and authenticated with the run's
 * secret, and is accepted once, by the one host for which it was made. Its functions may be called from any thread. */
#define DIRECT_HOSTS_MAX ENDPOINTS_MAX
#define DIRECT_SECRET_BYTES 32u
#define DIRECT_ADDRESSES_MAX 16u
#define DIRECT_SEARCH_NS (10 * NS_PER_S) /* how long a host's addresses are probed */

struct direct_offer { /* where a host may be reached, in network byte order */
    uint16_t port, count;
    uint32_t address[DIRECT_ADDRESSES_MAX];
};
struct direct_status {
    uint32_t reached;  /* a mask of the hosts that answer probes */
    uint32_t broken;   /* a mask of the hosts that stopped answering at some time */
    uint64_t rejected; /* datagrams that were forged, altered, replayed or meant for another host */
};

/* Takes over `socket`, an unbound UDP socket or -1. Packets that arrive go to the switch. */
struct direct *direct_new(uint8_t self, int socket, struct net_switch *net_switch);
void direct_free(struct direct *d);
void direct_make_secret(uint8_t secret[DIRECT_SECRET_BYTES]);
/* Opens a port, once. Returns an offer for the other hosts, which has no addresses if that failed. */
struct direct_offer direct_open(struct direct *d, const uint8_t secret[DIRECT_SECRET_BYTES]);
void direct_add_host(struct direct *d, uint8_t host, const struct direct_offer *offer); /* starts to probe it */
bool direct_send(struct direct *d, uint8_t host, struct bytes packet); /* false if there is no link to the host now */
struct direct_status direct_status(struct direct *d);
