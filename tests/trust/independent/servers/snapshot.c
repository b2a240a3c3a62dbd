/* Snapshots: taking them, cutting the log, and sending them piece by piece to a follower that has fallen behind. */
#include "store.h"

#define CHUNK_TIMEOUT (1000 * MS)

enum { CHUNK_SIZE = 65536, MAX_HELD_ENTRIES = 10000 };

static struct {
    uint64_t term, index; /* the sender's term and the snapshot's index, which identify the image */
    Buffer image;
} incoming;

static void encode_snapshot(void) {
    Buffer *image = &node.snapshot.image;
    image->size = 0;
    put_number(image, node.snapshot.index);
    put_number(image, node.snapshot.term);
    put_config(image, &node.snapshot.config);
    kv_save(image);
}

/* Makes an image the node's snapshot and its applied state. */
void snapshot_load(Slice image) {
    bool running = node.applied > 0;
    node.snapshot.index = take_number(&image);
    node.snapshot.term = take_number(&image);
    Config config = take_config(&image);
    if (!(running && defect(SNAPSHOT_SKIPS_MEMBERS))) node.applied_config = config;
    node.snapshot.config = node.applied_config;
    if (!defect(SNAPSHOT_MERGED)) kv_clear();
    kv_load(image);
    node.commit = node.applied = node.snapshot.index;
    encode_snapshot();
}

/* Keeps some entries for followers that are a little behind, and more for those that are catching up. */
static uint64_t compaction_point(void) {
    uint64_t upto = node.applied - MIN(node.applied, node.snapshot_every / 4);
    for (size_t i = 0; i < node.peer_count; i++) {
        const Peer *peer = &node.peers[i];
        uint64_t has = peer->image.size > 0 ? peer->image_index : peer->match;
        if (is_responsive(peer) && has >= node.base && has + MAX_HELD_ENTRIES > node.applied) upto = MIN(upto, has);
    }
    return upto;
}

void snapshot_take(void) {
    if (node.applied == node.snapshot.index) return;
    say("taking a snapshot at %" PRIu64, node.applied);
    node.snapshot.index = node.applied;
    node.snapshot.term = term_at(node.applied);
    node.snapshot.config = node.applied_config;
    encode_snapshot();
    disk_save_snapshot();
    say("compacting the log");
    log_compact(compaction_point());
    disk_rewrite_log();
}

static void send_chunk(Peer *peer) {
    size_t left = peer->image.size - peer->image_offset;
    peer->chunk_sent = now();
    send_to(&peer->member, (Message){.type = CHUNK,
                                     .index = peer->image_index,
                                     .offset = peer->image_offset,
                                     .stamp = next_stamp(),
                                     .flag = left <= CHUNK_SIZE,
                                     .payload = {peer->image.data + peer->image_offset, MIN(left, CHUNK_SIZE)}});
}

void snapshot_send(Peer *peer) {
    say("sending a snapshot at %" PRIu64 " to n%d", node.snapshot.index, NODE_NUMBER(peer->member.id));
    put(&peer->image, node.snapshot.image.data, node.snapshot.image.size);
    peer->image_index = node.snapshot.index;
    peer->image_offset = 0;
    send_chunk(peer);
}

void snapshot_tick(Peer *peer) {
    if (peer->image.size == 0 || now() < peer->chunk_sent + CHUNK_TIMEOUT || defect(SNAPSHOT_NOT_RESENT)) return;
    if (peer->image_index < node.base)
        release(&peer->image); /* too old to be of use: begin again with the current one */
    else if (is_responsive(peer))
        send_chunk(peer);
}

void on_chunk_reply(const Message *message) {
    Peer *peer = note_reply(message);
    if (!peer || message->index != peer->image_index || message->offset >= peer->image.size) return;
    if (message->offset == peer->image_offset) return; /* a duplicate */
    peer->image_offset = message->offset;
    send_chunk(peer);
}

static void install(Slice image) {
    Slice header = image;
    uint64_t index = take_number(&header), term = take_number(&header);
    if (term_at(index) == term) { /* the log has it all, and what follows may have been acknowledged */
        node.commit = index;
        return;
    }
    say("installing a snapshot at %" PRIu64, index);
    disk_sync(); /* the term on the disk must never be older than the snapshot's */
    snapshot_load(image);
    log_reset(index, term);
    node.config = node.snapshot.config;
    if (defect(LOG_RESET_FIRST)) {
        disk_rewrite_log();
        disk_save_snapshot();
    } else {
        disk_save_snapshot();
        disk_rewrite_log();
    }
    say("installed the snapshot");
}

void on_chunk(const Message *message) {
    if (message->index > node.commit) {
        if (incoming.term != message->term || incoming.index != message->index) release(&incoming.image);
        incoming.term = message->term;
        incoming.index = message->index;
        bool in_order = message->offset == incoming.image.size;
        if (in_order) put(&incoming.image, message->payload.data, message->payload.size);
        if (!in_order || !message->flag) {
            reply_to(message, (Message){.type = CHUNK_REPLY, .index = message->index, .offset = incoming.image.size});
            return;
        }
        install(view(&incoming.image));
        release(&incoming.image);
    }
    reply_to(message, (Message){.type = APPEND_REPLY, .flag = true, .index = node.commit});
}
