/*
 * Sends each packet of the switch over a direct link, or else through the controller. The tunnels' own messages take
 * the second way: the controller sends the secret, each host then offers its addresses to all others, and the
 * controller asks for their states until all have found each other. Both ends are the same build, so messages are
 * plain structures.
 */
#include "harness/worlds/hosts/remote/link.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/clock.h"
#include "nemesis/switch/switch.h"

#define AUTO_SEARCH_NS NS_PER_S /* with LINKS_AUTO, the run starts after this time, and the search goes on */
#define ASK_INTERVAL_NS (10 * NS_PER_MS)

enum kind { PACKET, SECRET, OFFER, QUESTION, STATE };

struct head {
    uint8_t kind, from, to;
};
struct host_state {
    uint64_t round; /* of the question that it answers */
    struct direct_status direct;
    uint64_t direct_frames, relayed_frames; /* sent by this host */
    uint64_t dropped_frames;                /* on their way to this host */
};

struct tunnel {
    struct tunnel_options options;
    struct direct *direct;
    _Atomic uint64_t direct_frames, relayed_frames;
    uint64_t round;
    pthread_mutex_t lock;                      /* for `state` */
    struct host_state state[TUNNEL_HOSTS_MAX]; /* on the controller: the last answer of each host */
};

static struct link *link_towards(const struct tunnel *t, uint8_t host) {
    return t->options.link[t->options.self ? 0 : host];
}

static void send_message(struct tunnel *t, enum kind kind, uint8_t to, const void *body, size_t size) {
    struct head h = {(uint8_t)kind, t->options.self, to};
    link_send_frame(link_towards(t, to), bytes_of(&h, sizeof h), bytes_of(body, size));
}

static void send_packet(void *ctx, uint8_t endpoint, struct bytes packet) {
    struct tunnel *t = ctx;
    uint8_t host = t->options.host_of[endpoint];
    if (direct_send(t->direct, host, packet)) {
        t->direct_frames++;
    } else {
        t->relayed_frames++;
        send_message(t, PACKET, host, packet.data, packet.size);
    }
}

static void open_and_offer(struct tunnel *t, const uint8_t *secret) {
    struct direct_offer offer = direct_open(t->direct, secret);
    for (uint8_t host = 0; host < t->options.hosts; host++)
        if (host != t->options.self) send_message(t, OFFER, host, &offer, sizeof offer);
}

static struct host_state own_state(struct tunnel *t, uint64_t round) {
    struct switch_lateness l;
    switch_lateness(t->options.net_switch, &l);
    return (struct host_state){round, direct_status(t->direct), t->direct_frames, t->relayed_frames, l.tunnel_dropped};
}

static void handle_message(struct tunnel *t, struct head h, struct bytes body) {
    union {
        struct direct_offer offer;
        struct host_state state;
        uint64_t round;
    } m = {};
    memcpy(&m, body.data, body.size < sizeof m ? body.size : sizeof m);
    if (h.kind == OFFER) {
        direct_add_host(t->direct, h.from, &m.offer);
    } else if (h.kind == SECRET && h.to && body.size == DIRECT_SECRET_BYTES) {
        open_and_offer(t, body.data);
    } else if (h.kind == QUESTION && h.to) {
        switch_sync_captures(t->options.net_switch, link_status(t->options.link[0]).wall_offset_ns);
        struct host_state state = own_state(t, m.round);
        send_message(t, STATE, 0, &state, sizeof state);
    } else if (h.kind == STATE) {
        pthread_mutex_lock(&t->lock);
        t->state[h.from] = m.state;
        pthread_mutex_unlock(&t->lock);
    }
}

static void on_piece(void *ctx, struct bytes piece) {
    struct tunnel *t = ctx;
    struct head h;
    if (piece.size < sizeof h) return;
    memcpy(&h, piece.data, sizeof h);
    if (h.from >= t->options.hosts || h.to >= t->options.hosts) return;
    struct bytes body = bytes_of(piece.data + sizeof h, piece.size - sizeof h);
    if (h.to != t->options.self)
        link_send_frame(link_towards(t, h.to), bytes_of(&h, sizeof h), body);
    else if (h.kind == PACKET)
        switch_receive(t->options.net_switch, body);
    else
        handle_message(t, h, body);
}

struct tunnel *tunnel_new(const struct tunnel_options *o) {
    assert(o->self < o->hosts && o->hosts <= TUNNEL_HOSTS_MAX);
    struct tunnel *t = xmalloc(sizeof *t);
    *t = (struct tunnel){*o, direct_new(o->self, o->socket, o->net_switch), .lock = PTHREAD_MUTEX_INITIALIZER};
    t->options.name[0] = "the controller";
    for (uint8_t host = 0; host < o->hosts; host++)
        if (o->link[host]) link_on_frame(o->link[host], on_piece, t);
    switch_tunnel(o->net_switch, send_packet, t);
    return t;
}

void tunnel_free(struct tunnel *t) {
    if (!t) return;
    switch_tunnel(t->options.net_switch, nullptr, nullptr);
    for (uint8_t host = 0; host < t->options.hosts; host++)
        if (t->options.link[host]) link_on_frame(t->options.link[host], nullptr, nullptr);
    direct_free(t->direct);
    free(t);
}

/* Gets a new state from every host that is not lost. Returns a host that gave none, or 0. A question is repeated,
 * because a full queue drops it. */
static uint8_t collect_states(struct tunnel *t, struct host_state states[TUNNEL_HOSTS_MAX]) {
    uint64_t round = ++t->round, end_ns = monotonic_ns() + LINK_SILENCE_NS;
    for (;;) {
        pthread_mutex_lock(&t->lock);
        memcpy(states, t->state, sizeof t->state);
        pthread_mutex_unlock(&t->lock);
        uint8_t silent = 0;
        bool waiting = false;
        for (uint8_t host = 1; host < t->options.hosts; host++) {
            if (states[host].round == round) continue;
            silent = host;
            waiting |= !link_lost(t->options.link[host]);
            send_message(t, QUESTION, host, &round, sizeof round);
        }
        states[0] = own_state(t, round);
        if (!waiting || monotonic_ns() > end_ns) return silent;
        nanosleep(&(struct timespec){.tv_nsec = (long)ASK_INTERVAL_NS}, nullptr);
    }
}

/* Finds a host that does not reach another. */
static bool find_missing_link(const struct tunnel *t, const struct host_state *states, uint8_t *from, uint8_t *to) {
    for (*from = 0; *from < t->options.hosts; ++*from)
        for (*to = 0; *to < t->options.hosts; ++*to)
            if (*from != *to && !(states[*from].direct.reached >> *to & 1)) return true;
    return false;
}

int tunnel_connect(struct tunnel *t, enum tunnel_links links, struct error *e) {
    if (links != LINKS_CONTROLLER) {
        uint8_t secret[DIRECT_SECRET_BYTES];
        direct_make_secret(secret);
        for (uint8_t host = 1; host < t->options.hosts; host++) send_message(t, SECRET, host, secret, sizeof secret);
        open_and_offer(t, secret);
        explicit_bzero(secret, sizeof secret);
    }
    uint64_t end_ns = monotonic_ns() + (links == LINKS_DIRECT ? DIRECT_SEARCH_NS : AUTO_SEARCH_NS);
    struct host_state states[TUNNEL_HOSTS_MAX];
    uint8_t from, to;
    do {
        if ((from = collect_states(t, states))) {
            const char *why = link_lost(t->options.link[from]);
            return error_set(e, "host %s: %s", t->options.name[from], why ? why : "its agent does not answer");
        }
        if (links == LINKS_CONTROLLER || !find_missing_link(t, states, &from, &to)) return 0;
    } while (monotonic_ns() < end_ns);
    if (links == LINKS_AUTO) return 0;
    return error_set(e,
                     "--links direct: %s cannot reach %s over UDP at any of its IPv4 addresses; allow UDP between "
                     "them, or use --links auto",
                     t->options.name[from], t->options.name[to]);
}

static json_t *summarize(const struct host_state *sum, const char *used, size_t broken) {
    struct buffer b = {};
    if (sum->direct_frames && sum->relayed_frames)
        buffer_printf(&b, "%s: %" PRIu64 " frame%s direct, %" PRIu64 " through the controller", used,
                      sum->direct_frames, plural(sum->direct_frames), sum->relayed_frames);
    else
        buffer_printf(&b, sum->direct_frames ? "direct" : "through the controller");
    if (broken) buffer_printf(&b, "; %zu direct link%s broke", broken, plural(broken));
    if (sum->dropped_frames)
        buffer_printf(&b, "; %" PRIu64 " frame%s dropped between hosts", sum->dropped_frames,
                      plural(sum->dropped_frames));
    if (sum->direct.rejected)
        buffer_printf(&b, "; %" PRIu64 " unauthenticated or replayed datagram%s rejected", sum->direct.rejected,
                      plural(sum->direct.rejected));
    json_t *text = json_string((const char *)b.data);
    buffer_free(&b);
    return text;
}

json_t *tunnel_report(struct tunnel *t) {
    struct host_state states[TUNNEL_HOSTS_MAX], sum = {};
    collect_states(t, states);
    json_t *relayed = json_array(), *broken = json_array();
    for (uint8_t a = 0; a < t->options.hosts; a++) {
        sum.direct_frames += states[a].direct_frames;
        sum.relayed_frames += states[a].relayed_frames;
        sum.dropped_frames += states[a].dropped_frames;
        sum.direct.rejected += states[a].direct.rejected;
        for (uint8_t b = a + 1; b < t->options.hosts; b++) {
            const struct direct_status *x = &states[a].direct, *y = &states[b].direct;
            json_t *list = (x->broken >> b | y->broken >> a) & 1     ? broken
                           : (x->reached >> b & y->reached >> a) & 1 ? nullptr
                                                                     : relayed;
            if (list) json_array_append_new(list, json_pack("[s,s]", t->options.name[a], t->options.name[b]));
        }
    }
    const char *used = !sum.direct_frames ? "controller" : sum.relayed_frames ? "mixed" : "direct";
    return json_pack("{s:s, s:o, s:I, s:I, s:I, s:I, s:o, s:o}", "used", used, "summary",
                     summarize(&sum, used, json_array_size(broken)), "direct_frames", (json_int_t)sum.direct_frames,
                     "controller_frames", (json_int_t)sum.relayed_frames, "dropped_frames",
                     (json_int_t)sum.dropped_frames, "rejected_datagrams", (json_int_t)sum.direct.rejected,
                     "without_direct_link", relayed, "broken_links", broken);
}
