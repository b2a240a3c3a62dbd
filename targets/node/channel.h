/* A non-blocking connection on a libuv loop, with bounded queues. It delivers frames in order, or closes. Nodes and
 * clients use it. All frames sent during one iteration of the loop are written together at its end, so a busy loop
 * batches its writes and an idle one adds no delay. */
#pragma once

#include <netinet/in.h>
#include <uv.h>

#include "targets/node/wire.h"

struct channel_hub { /* shared by the channels of one loop; a prepare handle flushes them */
    uv_loop_t *loop;
    struct channel *dirty; /* the list of channels with data to write */
    uv_prepare_t prepare;
    uint32_t open;          /* channels that are not freed yet */
    struct buffer received; /* the shared read buffer; a channel keeps only its unfinished frame */
    size_t held_bytes;      /* unfinished frames and unwritten data of all channels */
    uint64_t frames_in, frames_out, bytes_in, bytes_out;
    uint64_t events; /* how often a socket was ready */
    /* Returns a socket that becomes writable once it connects or fails, or -1. A simulated network replaces it. */
    int (*connect)(struct channel_hub *hub, const struct sockaddr_in *to, struct error *e);
};
void channel_hub_init(struct channel_hub *hub, uv_loop_t *loop);
void channel_hub_close(struct channel_hub *hub); /* after all channels are closed; run the loop once more */
/* Closes the hub, and then its loop. All channels and other handles of the loop must be closed or closing. */
void channel_hub_close_loop(struct channel_hub *hub);
/* Writes the queued data now, for callers that step the loop themselves. */
void channel_hub_flush(struct channel_hub *hub);

struct channel_events {
    /* A frame has arrived. The payload is valid during the call, which may close the channel. */
    void (*on_frame)(void *ctx, struct channel *c, enum wire_type type, struct bytes payload);
    void (*on_connect)(void *ctx, struct channel *c); /* an outgoing connection is established; may be NULL */
    /* The connection has ended, and the channel is freed after this call. channel_close does not cause it. `sent_all`
     * is true if the kernel accepted every byte given to channel_send. */
    void (*on_close)(void *ctx, struct channel *c, const char *why, bool sent_all);
};

struct channel;
/* channel_open takes over a connected, non-blocking stream socket; channel_connect creates one. Both set TCP_NODELAY
 * where it applies. out_bytes_max limits the queue of unwritten data. */
struct channel *channel_open(struct channel_hub *hub, int fd, size_t out_bytes_max, const struct channel_events *ev,
                             void *ctx);
struct channel *channel_connect(struct channel_hub *hub, const struct sockaddr_in *to, size_t out_bytes_max,
                                const struct channel_events *ev, void *ctx,
                                struct error *e); /* returns NULL and sets e on failure */
/* Returns false and queues nothing if the queue is full or the channel is closing. */
bool channel_send(struct channel *c, enum wire_type type, const struct bytes *parts, size_t parts_count);
/* Greets any node of any cluster as a client, or as a visitor (wire.h). */
bool channel_send_client_hello(struct channel *c, bool as_visitor);
bool channel_send_members(struct channel *c, enum wire_type type, const struct wire_members *m);
bool channel_send_change(struct channel *c, uint64_t token, const struct member_change *change);
void channel_flush(struct channel *c);   /* like channel_hub_flush, for one channel */
int channel_fd(const struct channel *c); /* for socket options; the channel still owns it */
bool channel_connected(const struct channel *c);
bool channel_got_bad_frame(const struct channel *c); /* for on_close: whether that is why it ended */
size_t channel_queued_bytes(const struct channel *c);
/* How fast the queue has drained since the socket became full. UINT64_MAX while the connection keeps up. */
uint64_t channel_rate_bytes_per_s(const struct channel *c);
size_t channel_held_bytes(const struct channel *c); /* its share of the hub's held_bytes */
/* Discards queued data. No event follows, and the channel is freed in the next iteration of the loop. */
void channel_close(struct channel *c);
