/* The simulated network: frames on directed links, each with its own latency and condition. A link keeps frames in
 * order unless a fault reorders them. The real switch uses the same code to decide on loss, duplication and
 * corruption. */
#include <stdlib.h>

#include "harness/worlds/sim/sim_internal.h"

enum { NO_FRAME = UINT32_MAX };

static struct sim_link *link_of(struct sim *s, uint32_t from, uint32_t to) {
    return s->links + (from * s->endpoints + to);
}

static void transmit_frame(struct sim *s, uint32_t id, bool was_held);

static void release_held_frames(struct sim *s) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < s->held_count; i++) {
        const struct frame *f = &s->frames[s->held[i]];
        if (f->link->condition.hold)
            s->held[kept++] = s->held[i];
        else
            transmit_frame(s, s->held[i], true);
    }
    s->held_count = kept;
}

void network_refresh(struct sim *s, const uint32_t *links) {
    for (uint8_t from = 0; from < s->endpoints; from++) {
        for (uint32_t rest = links ? links[from] : (1u << s->endpoints) - 1; rest; rest &= rest - 1) {
            uint8_t to = (uint8_t)__builtin_ctz(rest);
            struct sim_link *l = link_of(s, from, to);
            l->condition =
                (struct link_condition){.jitter_ns = s->config.jitter_ns, .rate_bytes_per_s = s->config.bandwidth};
            l->faults = faults_on_link(&s->faults, from, to, &l->condition) + (s->config.bandwidth > 0);
        }
    }
    release_held_frames(s);
}

void network_reset(struct sim *s) {
    s->free_frame = NO_FRAME;
    s->frames_sent = s->held_count = 0;
    s->frames_used = 0;
    for (uint32_t from = 0; from < s->endpoints; from++) {
        for (uint32_t to = 0; to < s->endpoints; to++) {
            uint64_t base_ns = regions_latency_ns(&s->config.regions, s->nodes, from, to, s->config.latency_ns);
            *link_of(s, from, to) = (struct sim_link){.base_ns = base_ns};
        }
    }
    network_refresh(s, nullptr);
}

void sim_network_free(struct sim *s) {
    for (uint32_t i = 0; i < s->frames_count; i++) free(s->frames[i].data);
    free(s->frames);
    free(s->held);
}

NEVER_INLINE static void add_free_frame(struct sim *s) {
    if (s->frames_used == s->frames_count) {
        ARRAY_ROOM(s->frames, s->frames_count, s->frames_capacity);
        s->frames[s->frames_count++] = (struct frame){.data = xmalloc(FRAME_MIN_BYTES), .capacity = FRAME_MIN_BYTES};
    }
    frame_release(s, s->frames_used++);
}

uint32_t frame_new(struct sim *s, struct bytes bytes) {
    if (s->free_frame == NO_FRAME) add_free_frame(s);
    uint32_t id = s->free_frame;
    struct frame *f = s->frames + id;
    s->free_frame = f->next_free;
    if (bytes.size > f->capacity) {
        f->capacity = (uint32_t)bytes.size;
        f->data = xrealloc(f->data, f->capacity);
    }
    f->size = (uint32_t)bytes.size;
    f->corrupted = f->duplicate = false;
    f->cause = s->paths.cause;
    f->wait = NO_WAIT;
    if (bytes.size) memcpy(f->data, bytes.data, bytes.size);
    return id;
}

static void corrupt_frame(struct sim *s, struct frame *f) {
    if (f->size == 0) return;
    f->checksum = hash_bytes(bytes_of(f->data, f->size), 0);
    f->corrupted = true;
    uint64_t bit = prng_below(&s->network_prng, (uint64_t)f->size * 8);
    f->data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
}

uint32_t frame_like(struct sim *s, uint32_t id, struct bytes bytes) {
    uint32_t copy = frame_new(s, bytes);
    struct frame fresh = s->frames[copy];
    s->frames[copy] = s->frames[id];
    s->frames[copy].data = fresh.data;
    s->frames[copy].capacity = fresh.capacity;
    s->frames[copy].size = fresh.size;
    return copy;
}

uint32_t frame_copy(struct sim *s, uint32_t id) {
    uint32_t copy = frame_like(s, id, bytes_of(s->frames[id].data, s->frames[id].size));
    s->frames[copy].duplicate = true;
    return copy;
}

NEVER_INLINE static void record_wait(struct sim *s, struct frame *f, uint64_t arrives_ns) {
    bool is_request = is_client(s, f->from);
    f->wait = path_add_wait(s, (struct wait){f->sent_ns, arrives_ns, is_request ? NO_WAIT : f->cause, PART_NETWORK,
                                             f->to, is_request ? WAIT_REQUEST : WAIT_PLAIN});
    if (!is_request || f->client == OPERATOR || f->duplicate || f->token != s->clients[f->client].slot.token) return;

    struct sim_client *c = &s->clients[f->client];
    if (c->request.token != f->token) {
        if (c->slot.sent_tries > 1 && !c->earlier) c->earlier = xcalloc(TRIES_KEPT, sizeof *c->earlier);
        if (c->slot.sent_tries > 1) c->earlier[c->request.token % TRIES_KEPT] = c->request;
        c->request = (struct sent_request){f->token, c->slot.try.start_ns, 0, NO_WAIT};
    }
    if (s->slots.rules.equal_replies && s->node[f->to].probe.role != ROLE_LEADER) return; /* see path_split */
    c->request.arrives_ns = arrives_ns;
    c->request.wait = f->wait;
}

static void schedule_arrival(struct sim *s, struct sim_link *l, uint32_t id, uint64_t delay_ns, bool in_order) {
    struct frame_fate fate = {.copies = 1, .reordered = !in_order, .delay_ns = {delay_ns}};
    uint64_t arrives_ns = link_queue_order(&l->queue, s->now_ns, &fate);
    if (s->paths.wanted) record_wait(s, &s->frames[id], arrives_ns);
    sim_schedule(s, arrives_ns, event_payload(EV_FRAME, s->frames[id].to, id));
}

/* Returns true if a connection reset loses the frame: it was in flight, or was sent before the next handshake ended. */
static bool lost_by_reset(const struct sim_link *l, uint64_t sent_ns) {
    const struct link_condition *c = &l->condition;
    return l->faults && c->reset_ns && sent_ns < c->reset_ns + 2 * (l->base_ns + c->delay_ns);
}

static struct prng *link_random(struct sim *s, uint8_t from, uint8_t to, uint8_t kind) {
    return sim_random(s, &s->network_prng, STREAM_NETWORK, (uint64_t)kind << 16 | (uint64_t)from << 8 | to);
}

static void count_loss(struct sim *s, uint8_t from, uint8_t to) {
    faults_on_frame(&s->faults, from, to, &(struct frame_fate){.copies = 0}, false);
}

bool network_drops(struct sim *s, uint8_t from, uint8_t to, uint8_t kind) {
    const struct sim_link *l = link_of(s, from, to);
    if (!l->faults || !l->condition.cut || l->condition.hold || s->faults.aims || world_is_traced(&s->world))
        return false;
    if (world_byzantine_slots(&s->world)) return false; /* a twin may get the message, and a liar remembers it */
    link_random(s, from, to, kind); /* advances the stream like transmit_frame, so later draws are the same */
    count_loss(s, from, to);
    return true;
}

static struct frame_fate decide_frame_fate(struct sim *s, const struct sim_link *l, const struct frame *f) {
    struct prng *p = link_random(s, f->from, f->to, f->kind);
    if (lost_by_reset(l, s->now_ns)) return (struct frame_fate){.copies = 0};
    if (!l->faults || !s->faults.aims) return frame_decide(&l->condition, l->base_ns, p);
    char name[MESSAGE_NAME_MAX];
    struct link_condition c = l->condition;
    frame_name(s, f, name);
    faults_on_message(&s->faults, f->from, f->to, name, &c);
    return frame_decide(&c, l->base_ns, p);
}

NEVER_INLINE static void transmit_frame(struct sim *s, uint32_t id, bool was_held) {
    struct frame *f = &s->frames[id];
    struct sim_link *l = f->link;
    struct frame_fate fate = decide_frame_fate(s, l, f);
    bool is_limited =
        link_queue_limit(&l->queue, l->condition.rate_bytes_per_s, s->now_ns, f->size + FRAME_HEADER_BYTES, &fate);
    if (is_limited && fate.copies)
        l->busy_ns += (f->size + (uint64_t)FRAME_HEADER_BYTES) * NS_PER_S / l->condition.rate_bytes_per_s;
    if (is_limited) world_queued(&s->world, l->queue.free_at_ns - s->now_ns);
    if (is_limited && !fate.copies && l->condition.rate_bytes_per_s == s->config.bandwidth)
        world_note(&s->world, NOTE_FULL_LINK);
    if (l->faults) faults_on_frame(&s->faults, f->from, f->to, &fate, is_limited);
    if (world_is_traced(&s->world) && !was_held) trace_send(s, f, &fate);
    if (fate.copies == 2) schedule_arrival(s, l, frame_copy(s, id), fate.delay_ns[1], false);
    if (!fate.copies || fate.damaged) { /* the receiving kernel drops a damaged frame */
        frame_release(s, id);
        return;
    }
    if (fate.corrupted) corrupt_frame(s, &s->frames[id]);
    schedule_arrival(s, l, id, fate.delay_ns[0], !fate.reordered);
}

NEVER_INLINE static void hold_or_transmit(struct sim *s, uint32_t id) {
    struct frame *f = s->frames + id;
    if (!f->link->condition.hold) {
        transmit_frame(s, id, false);
        return;
    }
    count_loss(s, f->from, f->to);
    if (world_is_traced(&s->world)) trace_send(s, f, &(struct frame_fate){.copies = 1});
    ARRAY_ROOM(s->held, s->held_count, s->held_capacity);
    s->held[s->held_count++] = id;
}

ALWAYS_INLINE void network_send_direct(struct sim *s, uint32_t id) {
    struct frame *f = s->frames + id;
    struct sim_link *l = f->link = link_of(s, f->from, f->to);
    f->sent_ns = s->now_ns;
    f->serial = ++s->frames_sent;
    if (l->faults || world_is_traced(&s->world)) {
        hold_or_transmit(s, id);
        return;
    }
    struct link_condition healthy = {.jitter_ns = s->config.jitter_ns};
    schedule_arrival(s, l, id, frame_delay(&healthy, l->base_ns, link_random(s, f->from, f->to, f->kind)), true);
}

ALWAYS_INLINE void network_send(struct sim *s, uint32_t id) {
    if (world_byzantine_slots(&s->world))
        lies_send(s, id);
    else
        network_send_direct(s, id);
}

/* Returns true if the node has no process, but its machine has power. */
static bool refuses_connections(const struct sim_node *n) {
    return !n->up && !n->lost_power;
}

/* Whether a frame that has crossed its link reaches the receiver. */
NEVER_INLINE static bool is_received(struct sim *s, const struct frame *f, bool down) {
    if (f->link->condition.cut || lost_by_reset(f->link, f->sent_ns)) { /* a cut also loses the frames in flight */
        count_loss(s, f->from, f->to);
        if (world_is_traced(&s->world)) trace_arrival(s, f, "LOSES (link cut or reset in flight)");
        return false;
    }
    bool intact = !f->corrupted || hash_bytes(bytes_of(f->data, f->size), 0) == f->checksum;
    if (world_is_traced(&s->world))
        trace_arrival(s, f, down ? "MISSES (down)" : intact ? nullptr : "DISCARDS (bad checksum)");
    if (down && intact && !f->duplicate && is_client(s, f->from) && refuses_connections(&s->node[f->to])) {
        clients_refuse(s, f);
        return false;
    }
    /* Clients use connections, which discard duplicates. Otherwise a late copy could take effect after its original was
     * refused, and the client would wrongly record a failure. */
    return intact && !down && !(f->duplicate && (is_client(s, f->from) || is_client(s, f->to)));
}

ALWAYS_INLINE void network_deliver(struct sim *s, uint32_t id, struct sim_node *n) {
    struct frame *f = s->frames + id;
    struct bytes bytes = bytes_of(f->data, f->size);
    bool down = n && !n->up;
    if (!s->config.output.skip_hash) sim_hash_word(s, hash_bytes(bytes, (uint64_t)f->from << 8 | f->to));
    bool undisturbed = !f->link->faults && !f->corrupted && !f->duplicate && !down && !world_is_traced(&s->world);
    if (!undisturbed && !is_received(s, f, down)) return;
    f->from = world_identity(&s->world, f->from); /* no receiver can tell a twin from its original */
    if (!n) {
        if (f->client == OPERATOR)
            members_on_answer(s, f);
        else
            clients_on_answer(s, f);
        return;
    }
    count_message(s, n->id, bytes.size);
    path_take_input(n, f->wait);
    if (f->kind) oracle_input(s->oracle, bytes, f->from, f->incarnation);
    if (!f->kind && s->slots.rules.equal_replies && s->config.invariants) oracle_request(s->oracle, n->id, bytes);
    if (f->kind && checks_reads(s)) reads_observe_message(&s->reads, n->id, &f->read_note);
    if (!is_client(s, f->from))
        replica_message_of(n->replica, node_clock(n), f->from, f->incarnation, bytes);
    else if (f->client == OPERATOR)
        members_on_request(n, f);
    else
        replica_request(n->replica, node_clock(n), f->token, bytes);
    node_after_step(n);
}
