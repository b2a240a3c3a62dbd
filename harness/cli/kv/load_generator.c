/* harrow kv bench: generates load from many clients on one libuv loop, and records their latencies in a logarithmic
 * histogram. */
#include "harness/cli/kv/kv_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"

enum { SEND_QUEUE_BYTES_MAX = 1 << 20, RETRY_MS = 20, TRY_TIMEOUT_MS = 2000, TICK_MS = 20 };
enum { PATIENCE_MS_MAX = 8 * TRY_TIMEOUT_MS }; /* limits load_client.patience_ns */

struct load;
struct load_client {
    struct load *load;
    struct channel *channel; /* NULL while not connected */
    uint32_t node, turn;     /* its route; see kv_route_after */
    bool connected, waiting, has_nonce;
    bool reads, served_other; /* the operation is a read; the channel has just served the other kind */
    /* Where reads and writes go to different nodes, the channel for the other kind of operation; or NULL. */
    struct channel *spare;
    uint32_t spare_node;
    uint64_t token, started_ns, sent_ns;
    uint64_t retry_ns; /* when to retry; 0 if no retry is pending */
    /* How long a try may take, if that is more than TRY_TIMEOUT_MS: twice as long as the last one. A client closes the
     * connection of a silent try, so with a fixed limit it would never hear from a slower cluster. */
    uint64_t patience_ns;
    struct buffer command;
    /* With routes.equal_replies, `channel` has only told the protocol, and requests use these instead. */
    struct channel *to_all[NODES_MAX];
    struct reply_tally tally;
};
struct load {
    const struct kv_load_options *o;
    struct kv_load_result *out;
    struct kv_routes routes;
    uv_loop_t loop;
    uv_timer_t tick;
    struct channel_hub hub;
    struct load_client *clients;
    struct prng prng;
    uint64_t start_ns, end_ns;
    struct histogram *latencies;
    uint8_t *value;
    bool over;
    struct error error;
};

static void connect_client(struct load_client *c);
static bool send_to_all(struct load_client *c, const struct bytes parts[2]);

static void build_command(struct load_client *c) {
    const struct kv_load_options *o = c->load->o;
    bool get = o->mix == KV_LOAD_GET || (o->mix == KV_LOAD_MIXED && prng_chance(&c->load->prng, 500000));
    c->served_other = c->started_ns && get != c->reads;
    c->reads = get;
    char key[24];
    int size = snprintf(key, sizeof key, "k%u", (unsigned)prng_below(&c->load->prng, o->keys));
    struct kv_command command;
    command.session = command.sequence = 0; /* use no session: a repeated write is harmless here */
    c->has_nonce = c->load->routes.equal_replies;
    if (c->has_nonce) command.sequence = kv_nonce();
    command.ops_count = 1;
    command.ops[0] = (struct kv_op){.f = get ? OP_READ : OP_WRITE,
                                    .key = bytes_of(key, (size_t)size),
                                    .value = {.kind = KV_BYTES, .bytes = bytes_of(c->load->value, o->value_bytes)}};
    c->command.size = 0;
    buffer_reserve(&c->command, 64 + o->value_bytes);
    c->command.size = kv_command_encode(&command, c->command.data, c->command.capacity);
}

static void send_command(struct load_client *c) {
    c->token++;
    c->sent_ns = uv_hrtime();
    c->retry_ns = 0;
    struct bytes parts[] = {bytes_of(&c->token, sizeof c->token), bytes_of(c->command.data, c->command.size)};
    c->waiting = c->has_nonce ? send_to_all(c, parts) : channel_send(c->channel, WIRE_REQUEST, parts, 2);
    if (!c->waiting) c->retry_ns = c->sent_ns + RETRY_MS * NS_PER_MS;
}

static void swap_channels(struct load_client *c) {
    struct channel *channel = c->spare;
    uint32_t node = c->spare_node;
    c->spare = c->channel;
    c->spare_node = c->node;
    c->channel = channel;
    c->node = node;
    c->served_other = false;
}

static void start_next_operation(struct load_client *c) {
    build_command(c);
    if (c->served_other && c->spare) swap_channels(c);
    c->started_ns = uv_hrtime();
    send_command(c);
}

static void switch_node(struct load_client *c, uint32_t node, uint64_t pause_ns) {
    if (c->channel) channel_close(c->channel);
    c->channel = nullptr;
    c->connected = c->waiting = c->served_other = false;
    c->node = node;
    c->retry_ns = uv_hrtime() + pause_ns;
    if (pause_ns == 0) connect_client(c);
}

static void note_duration_of_try(struct load_client *c, uint64_t now) {
    c->patience_ns = MIN(2 * (now - c->sent_ns), PATIENCE_MS_MAX * NS_PER_MS);
}

static uint8_t route_of(const struct load_client *c, const struct channel *channel) {
    uint8_t route = 0;
    while (c->to_all[route] != channel) route++;
    return route;
}

static void on_reply(struct load_client *c, const struct channel *channel, struct bytes payload) {
    struct load *l = c->load;
    struct wire_reply r;
    uint64_t now = uv_hrtime();
    if (!wire_reply_decode(payload, &r) || r.token != c->token || !c->waiting) return;
    if (c->has_nonce) {
        enum status status = r.status;
        if (channel == c->channel || !reply_tally_add(&c->tally, route_of(c, channel), &status, r.leader, r.result))
            return;
        r.status = (uint8_t)status;
    } else if (l->routes.equal_replies) { /* the node has refused the command */
        start_next_operation(c);
        return;
    }
    c->waiting = false;
    if (r.status == STATUS_OK) {
        l->out->ok++;
        note_duration_of_try(c, now);
        c->turn = 0;
        histogram_add(l->latencies, now - c->started_ns);
        if (!l->over) start_next_operation(c);
        return;
    }
    l->out->refused++;
    uint32_t hint = kv_route_to(&l->routes, r.leader);
    if (r.status != STATUS_NOT_LEADER) {
        c->retry_ns = now + RETRY_MS * NS_PER_MS;
    } else if (hint != KV_NO_ROUTE && hint != c->node) {
        if (c->served_other) swap_channels(c); /* there was no spare channel, and this one becomes it */
        switch_node(c, hint, 0);
    } else {
        switch_node(c, kv_route_after(&l->routes, c->node, &c->turn), RETRY_MS * NS_PER_MS);
    }
}

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    if (type == WIRE_REPLY) on_reply(ctx, channel, payload);
    if (type == WIRE_HELLO) kv_routes_learn(&((struct load_client *)ctx)->load->routes, payload);
}

static void on_close_of_one(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct load_client *c = ctx;
    c->to_all[route_of(c, channel)] = nullptr;
}

static bool send_to_all(struct load_client *c, const struct bytes parts[2]) {
    static const struct channel_events of_one = {.on_frame = on_frame, .on_close = on_close_of_one};
    struct load *l = c->load;
    uint32_t sent = 0;
    c->tally = kv_routes_tally(&l->routes);
    EACH_PLACE(route, c->tally.awaited) {
        struct channel **channel = &c->to_all[route];
        if (!*channel &&
            (*channel = channel_connect(&l->hub, &l->routes.given[route], SEND_QUEUE_BYTES_MAX, &of_one, c, nullptr)))
            channel_send_client_hello(*channel, false);
        sent += *channel && channel_send(*channel, WIRE_REQUEST, parts, 2);
    }
    return sent;
}

static void on_connect(void *ctx, struct channel *channel) {
    struct load_client *c = ctx;
    c->connected = true;
    c->load->out->connects++;
    channel_send_client_hello(channel, false);
    if (c->started_ns)
        send_command(c); /* retry the current operation */
    else
        start_next_operation(c);
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct load_client *c = ctx;
    struct load *l = c->load;
    if (channel == c->spare) {
        c->spare = nullptr;
        return;
    }
    c->channel = nullptr;
    l->out->lost += c->waiting;
    if (l->out->connects == 0 && !*l->error.text) error_set(&l->error, "cannot connect to any node: %s", why);
    switch_node(c, kv_route_after(&l->routes, c->node, &c->turn), RETRY_MS * NS_PER_MS);
}

static const struct channel_events events = {.on_frame = on_frame, .on_connect = on_connect, .on_close = on_close};

static void connect_client(struct load_client *c) {
    struct load *l = c->load;
    struct error e = {};
    struct sockaddr_in to = kv_route_address(&l->routes, c->node);
    c->retry_ns = 0;
    c->sent_ns = uv_hrtime();
    c->channel = channel_connect(&l->hub, &to, SEND_QUEUE_BYTES_MAX, &events, c, &e);
    if (c->channel) return;
    if (l->out->connects == 0) l->error = e;
    c->node = kv_route_after(&l->routes, c->node, &c->turn);
    c->retry_ns = uv_hrtime() + RETRY_MS * NS_PER_MS;
}

static void stop_load(struct load *l) {
    l->over = true;
    l->out->elapsed_ns = uv_hrtime() - l->start_ns;
    for (uint32_t i = 0; i < l->o->clients; i++) {
        if (l->clients[i].channel) channel_close(l->clients[i].channel);
        if (l->clients[i].spare) channel_close(l->clients[i].spare);
        l->clients[i].channel = l->clients[i].spare = nullptr;
        for (uint32_t route = 0; route < MEMBERS_MAX; route++)
            if (l->clients[i].to_all[route]) channel_close(l->clients[i].to_all[route]);
    }
    uv_timer_stop(&l->tick);
    uv_stop(&l->loop);
}

/* Handles the retries and timeouts of all clients. Both are rare, so one tick is cheaper than a timer per client. */
static void on_tick(uv_timer_t *timer) {
    struct load *l = timer->data;
    uint64_t now = uv_hrtime();
    if (now >= l->end_ns || (l->o->interrupted && *l->o->interrupted)) {
        stop_load(l);
        return;
    }
    for (uint32_t i = 0; i < l->o->clients; i++) {
        struct load_client *c = &l->clients[i];
        bool silent =
            (c->waiting || !c->connected) && now - c->sent_ns > MAX(TRY_TIMEOUT_MS * NS_PER_MS, c->patience_ns);
        if (c->retry_ns && now >= c->retry_ns) {
            if (c->channel)
                send_command(c);
            else
                connect_client(c);
        } else if (c->channel && silent) {
            l->out->lost += c->waiting;
            if (c->waiting) note_duration_of_try(c, now);
            switch_node(c, kv_route_after(&l->routes, c->node, &c->turn), 0);
        }
    }
}

static int check_options(const struct kv_load_options *o, struct error *e) {
    if (o->nodes_count == 0 || o->nodes_count > MEMBERS_MAX)
        return error_set(e, "the benchmark supports 1 to %d nodes, not %zu", MEMBERS_MAX, o->nodes_count);
    if (o->clients == 0 || o->clients > KV_LOAD_CLIENTS_MAX)
        return error_set(e, "the benchmark supports 1 to %d clients, not %u", KV_LOAD_CLIENTS_MAX, o->clients);
    if (o->keys == 0 || o->value_bytes > KV_VALUE_BYTES_MAX)
        return error_set(e, "the benchmark needs at least one key, and values of at most %d bytes", KV_VALUE_BYTES_MAX);
    return 0;
}

static void start_load(struct load *l) {
    uint64_t seed = uv_hrtime();
    prng_seed(&l->prng, seed, 0);
    for (uint32_t i = 0; i < l->o->value_bytes; i++) l->value[i] = (uint8_t)('a' + prng_below(&l->prng, 26));
    l->start_ns = uv_hrtime();
    l->end_ns = l->start_ns + l->o->seconds * NS_PER_S;
    for (uint32_t i = 0; i < l->o->clients; i++) {
        l->clients[i] = (struct load_client){.load = l, .token = (uint64_t)i << 32};
        connect_client(&l->clients[i]);
    }
}

int kv_load_run(const struct kv_load_options *o, struct kv_load_result *out, struct error *e) {
    if (check_options(o, e)) return -1;
    struct load l = {.o = o, .out = out, .routes.given_count = (uint32_t)o->nodes_count};
    memcpy(l.routes.given, o->nodes, o->nodes_count * sizeof *o->nodes);
    memset(out, 0, sizeof *out);
    if (uv_loop_init(&l.loop) != 0)
        return error_set(e, "cannot create an event loop; raise the limit of open files (ulimit -n)");
    l.clients = xcalloc(o->clients, sizeof *l.clients);
    l.latencies = xcalloc(1, sizeof *l.latencies);
    l.value = xmalloc(o->value_bytes + 1);
    channel_hub_init(&l.hub, &l.loop);
    uv_timer_init(&l.loop, &l.tick);
    l.tick.data = &l;
    uv_timer_start(&l.tick, on_tick, TICK_MS, TICK_MS);
    uint64_t processor = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    start_load(&l);
    uv_run(&l.loop, UV_RUN_DEFAULT);
    out->processor_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID) - processor;
    out->p50_ns = histogram_quantile(l.latencies, 500);
    out->p90_ns = histogram_quantile(l.latencies, 900);
    out->p99_ns = histogram_quantile(l.latencies, 990);
    out->p999_ns = histogram_quantile(l.latencies, 999);
    out->max_ns = l.latencies->max;
    uv_close((uv_handle_t *)&l.tick, nullptr);
    channel_hub_close_loop(&l.hub);
    for (uint32_t i = 0; i < o->clients; i++) buffer_free(&l.clients[i].command);
    free(l.clients);
    free(l.latencies);
    free(l.value);
    if (mask_count(kv_routes_tally(&l.routes).awaited) < l.routes.equal_replies)
        return error_set(e, "a result needs the replies of %u nodes; list all nodes in --nodes",
                         l.routes.equal_replies);
    if (out->connects) return 0;
    *e = l.error;
    return -1;
}

static void print_load(const struct kv_options *c, const struct kv_load_options *o, const struct kv_load_result *r) {
    double seconds = (double)r->elapsed_ns / 1e9, rate = (double)r->ok / seconds;
    double client_us = r->ok ? (double)r->processor_ns / 1e3 / (double)r->ok : 0;
    if (c->json) {
        kv_print_json(c,
                      json_pack("{s:I, s:f, s:I, s:f, s:I, s:I, s:f, s:f, s:f, s:f, s:f, s:f}", "clients",
                                (json_int_t)o->clients, "seconds", seconds, "ok", (json_int_t)r->ok, "ops_per_second",
                                rate, "refused", (json_int_t)r->refused, "lost", (json_int_t)r->lost, "p50_ms",
                                (double)r->p50_ns / 1e6, "p90_ms", (double)r->p90_ns / 1e6, "p99_ms",
                                (double)r->p99_ns / 1e6, "p999_ms", (double)r->p999_ns / 1e6, "max_ms",
                                (double)r->max_ns / 1e6, "client_us_per_op", client_us));
        return;
    }
    printf("%u client%s, %.1f s: %lu operation%s, %.0f per second", o->clients, plural(o->clients), seconds, r->ok,
           plural(r->ok), rate);
    printf("; %lu refused, %lu without an answer\n", r->refused, r->lost);
    printf("latency p50 %.3f ms, p90 %.3f ms, p99 %.3f ms, p99.9 %.3f ms, max %.3f ms\n", (double)r->p50_ns / 1e6,
           (double)r->p90_ns / 1e6, (double)r->p99_ns / 1e6, (double)r->p999_ns / 1e6, (double)r->max_ns / 1e6);
    printf("the clients used %.2f us of CPU time per operation\n", client_us);
}

int kv_bench(const struct kv_options *c, struct kv_cluster *k) {
    struct kv_load_options o = c->load;
    o.nodes = k->routes.given;
    o.nodes_count = k->routes.given_count;
    const char *mix = c->mix;
    if (strcmp(mix, "put") != 0 && strcmp(mix, "get") != 0 && strcmp(mix, "mixed") != 0)
        return kv_usage("--mix cannot be \"%s\"; use put, get or mixed", mix);
    o.mix = strcmp(mix, "put") == 0 ? KV_LOAD_PUT : strcmp(mix, "get") == 0 ? KV_LOAD_GET : KV_LOAD_MIXED;
    catch_interrupts();
    struct kv_load_result r;
    struct error e = {};
    if (kv_load_run(&o, &r, &e)) {
        fprintf(stderr, "harrow kv: %s\n", e.text);
        return EXIT_UNKNOWN;
    }
    print_load(c, &o, &r);
    return r.ok ? EXIT_VALID : EXIT_UNKNOWN;
}
