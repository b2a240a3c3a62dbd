/* The encoding of the chain's messages: kind, flags, epoch, then the fields in messages.def. The input is untrusted, so
 * decoding rejects numbers that could overflow an index computation. */
#include "targets/protocols/chain/chain_internal.h"
#include "targets/protocols/messages.h"
#include "targets/protocols/text.h"

uint64_t order_pack(const struct order *o) {
    uint64_t packed = 0;
    for (uint8_t at = o->length; at-- > 0;) packed = packed << 4 | (o->node[at] + 1u);
    return packed;
}

/* Returns false if the chain is empty, has a gap, or has a node twice. */
static bool order_unpack(uint64_t packed, struct order *o) {
    for (uint32_t seen = 1; packed; packed >>= 4) {
        if (seen >> (packed & 15) & 1) return false;
        seen |= 1u << (packed & 15);
        o->node[o->length++] = (uint8_t)((packed & 15) - 1);
    }
    return o->length > 0;
}

/* A field of messages.def that is coded as order_pack returns it. */
#define ORDER(member) {(has_order = true, &packed), sizeof packed, FIELD_NUMBER, #member},

CODEC code(struct codec *c, struct chain_message *m) {
    bool has_order = false;
    uint64_t packed = c->reads ? 0 : order_pack(&m->order);
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(pre_vote) FLAG(success) FLAG(failed) FLAG(wants_ack) FLAG(last) FLAG(lease));
    CODE_FIELDS(U64(epoch));
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/chain/messages.def"
    default: c->in.failed = true;
    }
    if (c->reads && has_order && !order_unpack(packed, &m->order)) c->in.failed = true;
}

size_t chain_message_encode(const struct chain_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct chain_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

bool chain_message_decode(struct bytes b, struct chain_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    uint64_t all = m->epoch | m->index | m->log_epoch | m->commit | m->answered | m->offset | m->round | m->lease_ns;
    if (m->epoch == 0 || all > UINT64_MAX >> 2 || m->holders >> MEMBERS_MAX) return false;
    if (!codec_read_all(&c)) return false;
    if (m->kind == CHAIN_SNAPSHOT) return m->index > 0 && m->log_epoch > 0 && m->log_epoch <= m->epoch;
    struct batch batch = chain_batch(m);
    return m->kind != CHAIN_UPDATE || batch_is_valid(&batch, m->epoch);
}

bool chain_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct chain_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return chain_message_decode(b, &m);
}

const char *const chain_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/chain/messages.def"
};

size_t chain_message_describe(struct bytes message, char *out, size_t capacity) {
    struct chain_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!chain_message_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, m.pre_vote ? "pre-" : "");
    text_add(&t, chain_message_names[m.kind]);
    text_number(&t, " epoch=", m.epoch);
    if (m.kind == CHAIN_VOTE_REQUEST || m.kind == CHAIN_HEARTBEAT)
        for (uint8_t at = 0; at < m.order.length; at++) text_number(&t, at ? ",n" : " chain=n", m.order.node[at] + 1u);
    if (m.index) text_number(&t, " index=", m.index);
    if (m.entries) text_number(&t, " entries=", m.entries);
    if (m.commit) text_number(&t, " commit=", m.commit);
    if (m.round) text_number(&t, " round=", m.round);
    if (m.lease_ns) text_number(&t, " lease_ms=", m.lease_ns / NS_PER_MS);
    text_add(&t, m.failed ? " failed" : m.lease ? " lease" : "");
    bool answers = m.kind == CHAIN_VOTE_REPLY || m.kind == CHAIN_ACK;
    return text_end(&t, !answers ? "" : m.success ? " yes" : " no");
}
