/* Frames: building them into a buffer, finding them in received bytes, and their payloads. */
#include "targets/node/wire.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/codec.h"

/* Type and size are covered through the hash's seed, so that the payload is hashed where it lies. The seed is mixed:
 * XXH3 combines seed and length so simply for up to three bytes that a changed size could go unnoticed. */
static uint32_t checksum(uint8_t type, struct bytes payload) {
    return (uint32_t)hash_bytes(payload, hash_u64((uint64_t)payload.size << 8 | type));
}

/* The second word of a header: the type, and above it a check of type and size. A corrupted size must be detected at
 * once, or the receiver would wait for a longer frame and swallow the following ones. */
static uint32_t type_word(uint8_t type, uint32_t size) {
    return type | (uint32_t)hash_u64((uint64_t)size << 8 | type) << 8;
}

void wire_append(struct buffer *out, enum wire_type type, const struct bytes *parts, size_t parts_count) {
    size_t size = 0;
    for (size_t i = 0; i < parts_count; i++) size += parts[i].size;
    assert(size <= WIRE_PAYLOAD_MAX);
    buffer_reserve(out, WIRE_HEADER_BYTES + size);
    uint8_t *header = out->data + out->size, *at = header + WIRE_HEADER_BYTES;
    for (size_t i = 0; i < parts_count; i++) {
        if (parts[i].size) memcpy(at, parts[i].data, parts[i].size);
        at += parts[i].size;
    }
    struct writer w = {.data = header, .capacity = WIRE_HEADER_BYTES};
    write_u32(&w, WIRE_MAGIC);
    write_u32(&w, type_word((uint8_t)type, (uint32_t)size));
    write_u32(&w, (uint32_t)size);
    write_u32(&w, checksum((uint8_t)type, bytes_of(header + WIRE_HEADER_BYTES, size)));
    out->size += WIRE_HEADER_BYTES + size;
}

static int64_t refuse(const char **why, const char *what) {
    if (why) *why = what;
    return -1;
}

int64_t wire_parse(struct bytes data, enum wire_type *type, struct bytes *payload, const char **why) {
    struct reader r = {.data = data.data, .size = data.size};
    uint32_t magic = read_u32(&r);
    if (r.failed) return 0;
    if (magic != WIRE_MAGIC) return refuse(why, "not a frame of this version of harrow");
    uint32_t word = read_u32(&r), size = read_u32(&r), sum = read_u32(&r);
    if (r.failed) return 0;
    uint8_t kind = (uint8_t)word;
    if (word != type_word(kind, size)) return refuse(why, "a frame with a wrong header");
    if (kind < WIRE_HELLO || kind >= WIRE_TYPES) return refuse(why, "a frame of an unknown type");
    if (size > WIRE_PAYLOAD_MAX) return refuse(why, "a frame that is too large");
    const uint8_t *at = reader_take(&r, size);
    if (!at) return 0;
    if (checksum(kind, bytes_of(at, size)) != sum) return refuse(why, "a frame with a wrong checksum");
    *type = (enum wire_type)kind;
    *payload = bytes_of(at, size);
    return (int64_t)WIRE_HEADER_BYTES + size;
}

size_t wire_missing(struct bytes data) {
    struct reader r = {.data = data.data, .size = data.size};
    uint32_t magic = read_u32(&r);
    if (!r.failed && magic != WIRE_MAGIC) return 0;
    uint32_t word = read_u32(&r), size = read_u32(&r);
    uint8_t kind = (uint8_t)word;
    read_u32(&r);
    if (r.failed) return WIRE_HEADER_BYTES - data.size;
    if (word != type_word(kind, size) || kind < WIRE_HELLO || kind >= WIRE_TYPES || size > WIRE_PAYLOAD_MAX) return 0;
    return data.size - WIRE_HEADER_BYTES < size ? WIRE_HEADER_BYTES + size - data.size : 0;
}

CODEC code_status(struct codec *c, struct wire_status *s, struct bytes *reason) {
    code_u8(c, &s->node);
    code_u8(c, &s->role);
    code_u8(c, &s->leader);
    code_flags(c, &s->serving, &s->recovering);
    code_u64s(c, &s->term, &s->commit_index, &s->applied_index, &s->last_index, &s->state_hash);
    code_u64s(c, &s->fast_commits, &s->slow_commits);
    code_bytes(c, reason);
    if (c->reads ? !codec_read_all(c) : s->messages > 0) code_u64s(c, &s->messages, &s->message_bytes);
}

void wire_status_append(struct buffer *out, const struct wire_status *s) {
    uint8_t bytes[sizeof *s + 8];
    struct codec c = codec_writer(bytes, sizeof bytes);
    struct bytes reason = bytes_of(s->reason, strnlen(s->reason, sizeof s->reason - 1));
    struct wire_status sent = *s; /* the codec also reads, so it takes no constant */
    code_status(&c, &sent, &reason);
    assert(!c.out.failed);
    wire_append(out, WIRE_STATUS, &(struct bytes){bytes, c.out.size}, 1);
}

bool wire_status_decode(struct bytes payload, struct wire_status *s) {
    struct codec c = codec_reader(payload);
    struct bytes reason;
    memset(s, 0, sizeof *s);
    code_status(&c, s, &reason);
    if (!codec_read_all(&c) || reason.size >= sizeof s->reason) return false;
    if (reason.size) memcpy(s->reason, reason.data, reason.size);
    return true;
}

CODEC code_members(struct codec *c, struct wire_members *m, struct bytes *protocol) {
    code_u64(c, &m->cluster);
    code_u8(c, &m->from);
    code_u8(c, &m->to);
    code_u32s(c, &m->to_incarnation, &m->id.incarnation, &m->id.host);
    code_u16(c, &m->id.peer_port);
    code_u16(c, &m->id.client_port);
    code_flags(c, &m->has_joined, &m->committed);
    code_u64(c, &m->index);
    if (!c->reads)
        members_write(&c->out, &m->members);
    else if (!members_read(&c->in, &m->members))
        c->in.failed = true;
    code_bytes(c, protocol);
}

size_t wire_members_encode(const struct wire_members *m, uint8_t out[WIRE_MEMBERS_BYTES_MAX]) {
    struct codec c = codec_writer(out, WIRE_MEMBERS_BYTES_MAX);
    struct bytes protocol = bytes_str(m->protocol);
    code_members(&c, (struct wire_members *)m, &protocol);
    assert(!c.out.failed);
    return c.out.size;
}

bool wire_members_decode(struct bytes payload, struct wire_members *m) {
    struct codec c = codec_reader(payload);
    struct bytes protocol;
    memset(m, 0, sizeof *m);
    code_members(&c, m, &protocol);
    if (!codec_read_all(&c) || protocol.size >= sizeof m->protocol || m->from >= MEMBERS_MAX) return false;
    if (protocol.size) memcpy(m->protocol, protocol.data, protocol.size);
    return true;
}

bool wire_change_decode(struct bytes payload, uint64_t *token, struct member_change *change) {
    struct reader r = {.data = payload.data, .size = payload.size};
    *token = read_u64(&r);
    return member_change_read(&r, change) && r.offset == r.size;
}

bool wire_reply_decode(struct bytes payload, struct wire_reply *reply) {
    struct codec c = codec_reader(payload);
    code_u64(&c, &reply->token);
    code_u8(&c, &reply->status);
    code_u8(&c, &reply->leader);
    code_u64(&c, &reply->index);
    if (c.in.failed) return false;
    reply->result = bytes_of(payload.data + c.in.offset, payload.size - c.in.offset);
    return true;
}

struct sockaddr_in member_peer_address(const struct member_id *id) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(id->peer_port), .sin_addr = {id->host}};
}

struct sockaddr_in member_client_address(const struct member_id *id) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(id->client_port), .sin_addr = {id->host}};
}

const char *address_text(const struct sockaddr_in *address, char out[ADDRESS_TEXT_MAX]) {
    char host[INET_ADDRSTRLEN];
    inet_ntop(AF_INET, &address->sin_addr, host, sizeof host);
    snprintf(out, ADDRESS_TEXT_MAX, "%s:%u", host, ntohs(address->sin_port));
    return out;
}
