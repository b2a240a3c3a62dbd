/* The clients of the wire protocol. Each client opens one connection to each node, on first use. */
#include "harness/worlds/cluster/internal.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "harness/worlds/client/slot.h"
#include "targets/node/channel.h"

#define SEND_BUFFER_BYTES_MAX (4u << 20)

struct bundled_client {
    struct client_slot slot;
    struct channel *channels[NODES_MAX]; /* NULL if the client is not connected to that node */
};

struct bundled_clients {
    struct client_slots slots;
    struct bundled_client client[];
};

static struct cluster *cluster_of(const struct client_slot *c) {
    return (struct cluster *)c->all->world;
}

static uint8_t node_of(const struct bundled_client *c, const struct channel *channel) {
    uint8_t node = 0;
    while (c->channels[node] != channel) node++;
    return node;
}

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    struct bundled_client *c = ctx;
    struct client_slot *slot = &c->slot;
    struct cluster *cluster = cluster_of(slot);
    struct wire_reply r;
    if (type != WIRE_REPLY || !wire_reply_decode(payload, &r)) return;
    if (!slot->waiting || r.token != slot->token || node_of(c, channel) != slot->client.node)
        return; /* ignores the reply to an earlier attempt */
    cluster->world.activity.events++;
    client_saw(&slot->client, r.status, r.index);
    slot_execute(slot, client_on_reply(&slot->client, &slot->all->rules, cluster->world.caller.history,
                                       &cluster->host->client_prng, r.status, r.leader, r.result));
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct bundled_client *c = ctx;
    struct client_slot *slot = &c->slot;
    struct cluster *cluster = cluster_of(slot);
    uint8_t node = node_of(c, channel);
    c->channels[node] = NULL;
    if (!slot->waiting || slot->client.node != node) return;
    if (sent_all) /* the node may have executed the request */
        slot_execute(slot, client_on_connection_lost(&slot->client, &slot->all->rules, &cluster->host->client_prng));
    else
        slot_execute(slot, client_on_reply(&slot->client, &slot->all->rules, cluster->world.caller.history,
                                           &cluster->host->client_prng, STATUS_BUSY, NODE_NONE, bytes_of(NULL, 0)));
}

static const struct channel_events channel_events = {.on_frame = on_frame, .on_close = on_close};

static struct channel *get_or_open_channel(struct bundled_client *c, uint8_t node) {
    struct cluster *cluster = cluster_of(&c->slot);
    struct host *h = cluster->host;
    if (c->channels[node]) return c->channels[node];
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(WIRE_CLIENT_PORT)};
    to.sin_addr.s_addr = inet_addr(h->layout.nodes[node].address);
    h->ops->enter(h, regions_client_endpoint(&cluster->config.regions, cluster->config.nodes, c->slot.number));
    c->channels[node] = channel_connect(h->hub, &to, SEND_BUFFER_BYTES_MAX, &channel_events, c, NULL);
    h->ops->enter(h, (uint8_t)cluster->config.nodes);
    if (!c->channels[node]) return NULL;
    uint8_t hello[10] = {[8] = WIRE_CLIENT, [9] = node};
    struct bytes part = bytes_of(hello, sizeof hello);
    channel_send(c->channels[node], WIRE_HELLO, &part, 1);
    return c->channels[node];
}

static bool send_command(struct client_slot *c) {
    struct channel *channel = get_or_open_channel((struct bundled_client *)c, c->client.node);
    uint8_t token[8];
    memcpy(token, &c->token, 8);
    struct bytes parts[2] = {bytes_of(token, 8), bytes_of(c->client.command.data, c->client.command.size)};
    return channel && channel_send(channel, WIRE_REQUEST, parts, 2);
}

static uint64_t schedule_client_timer(struct world *w, uint64_t time_ns, bool send, uint32_t client) {
    struct cluster *c = (struct cluster *)w;
    cluster_set_timer(c, c->start_ns + time_ns, send ? TIMER_CLIENT_SEND : TIMER_CLIENT, client);
    return time_ns; /* the due time also serves as the timer's id, in slot->send_sequence */
}

struct bundled_clients *bundled_clients_new(struct cluster *c) {
    struct bundled_clients *all = xcalloc(1, sizeof *all + c->config.clients * sizeof *all->client);
    all->slots = (struct client_slots){&c->world, &c->config, client_rules_of(&c->config, &c->world), send_command,
                                       schedule_client_timer};
    for (uint32_t i = 0; i < c->config.clients; i++) slot_reset(&all->client[i].slot, &all->slots, i);
    return all;
}

void bundled_clients_free(struct bundled_clients *all) {
    for (struct bundled_client *c = all->client; c < all->client + all->slots.config->clients; c++) {
        for (uint32_t node = 0; node < NODES_MAX; node++)
            if (c->channels[node]) channel_close(c->channels[node]);
        client_free(&c->slot.client);
    }
    free(all);
}

uint8_t bundled_clients_submit(struct bundled_clients *all, uint32_t client, const struct world_op *op) {
    return slot_submit(&all->client[client].slot, op);
}

void bundled_clients_on_timer(struct bundled_clients *all, uint32_t client, bool send) {
    struct client_slot *slot = &all->client[client].slot;
    if (!send)
        slot_on_timer(slot);
    else if (slot->send_sequence && world_now_ns(all->slots.world) >= slot->send_sequence)
        slot_on_send(slot, slot->send_sequence);
}
