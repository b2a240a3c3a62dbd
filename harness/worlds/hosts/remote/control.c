/* Carries the control socket of `harrow node` over a link. Each end has a socket, and passes on its frames. */
#include "harness/worlds/hosts/remote/remote_internal.h"

#include "targets/node/channel.h"

#define CONTROL_BYTES_MAX (256u << 10)

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    const struct control *c = ctx;
    link_send(c->link, LINK_CONTROL, c->message,
              json_pack("{s:i, s:I, s:i}", "node", c->node, "process", (json_int_t)c->process, "type", type), payload);
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    ((struct control *)ctx)->channel = NULL;
}

void control_open(struct control *c, struct host *h, int fd, struct link *link, enum message_type message, uint8_t node,
                  uint32_t process) {
    static const struct channel_events events = {.on_frame = on_frame, .on_close = on_close};
    control_close(c);
    *c = (struct control){channel_open(h->hub, fd, CONTROL_BYTES_MAX, &events, c), link, process, (uint8_t)message,
                          node};
}

void control_deliver(struct control *c, const struct link_message *m) {
    if (c->channel && c->process == message_number(m, "process"))
        channel_send(c->channel, (enum wire_type)message_number(m, "type"), &m->data, 1);
}

void control_close(struct control *c) {
    if (c->channel) channel_close(c->channel);
    c->channel = NULL;
}
