/* Clients of third-party targets. The world provides the clock and the pool that executes their calls. */
#pragma once

#include "harness/worlds/world.h"
#include "targets/runtime/third_party.h"

struct third_party_client;
struct third_party_clients { /* the world sets every field except the last three */
    const struct world_config *config;
    struct world_caller caller;
    const uint32_t *other_sides; /* as in struct world */
    const uint32_t *non_members; /* as in struct world */
    uint32_t nodes;
    uint32_t not_serving;                    /* as in struct world */
    const struct third_party_target *target; /* NULL, like the pool, if the world ends each call itself in time */
    struct third_party_pool *pool;
    struct prng *prng;
    void *ctx;
    uint64_t (*now_ns)(void *ctx);
    void (*wake_at)(void *ctx, uint64_t time_ns, uint32_t slot); /* calls third_party_clients_on_timer */
    /* Calls third_party_submit on behalf of the client, from that client's position in the network. */
    void (*submit)(void *ctx, uint32_t slot, uint64_t token, const struct third_party_call *call);
    struct third_party_client *list;
    uint32_t left_out; /* *non_members when the clients last looked */
    bool started;
};

void third_party_clients_open(struct third_party_clients *x);
void third_party_clients_close(struct third_party_clients *x);
/* The first call starts the client programs. Returns whether each of them is ready or has failed to start. */
bool third_party_clients_start(struct third_party_clients *x);
uint8_t third_party_clients_submit(struct third_party_clients *x, uint32_t slot, const struct world_op *op);
void third_party_clients_on_timer(struct third_party_clients *x, uint32_t slot);
third_party_on_done third_party_clients_on_done; /* takes the clients as its context */
