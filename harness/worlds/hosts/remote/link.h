/* The connection between the controller and one agent, the same at both ends. A thread of its own does the input and
 * output and exchanges pings, so a busy event loop never looks like a lost host. All functions may be called from any
 * thread. Only link_wait and link_free block. */
#pragma once

#include <jansson.h>

#include "base/base.h"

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
