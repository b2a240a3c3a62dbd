/* The encoding of Zab's messages: kind, flags, epoch, then the fields in messages.def. The input is untrusted, so
 * decoding rejects numbers that could overflow an index computation. */
#include "targets/protocols/messages.h"
#include "targets/protocols/text.h"
#include "targets/protocols/zab/zab_internal.h"

CODEC code(struct codec *c, struct zab_message *m) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(asks) FLAG(stands) FLAG(promised) FLAG(last) FLAG(gap) FLAG(established));
    CODE_FIELDS(U64(epoch));
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/zab/messages.def"
    default: c->in.failed = true;
    }
}

size_t zab_message_encode(const struct zab_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct zab_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

bool zab_message_decode(struct bytes b, struct zab_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    if (!codec_read_all(&c) || m->state > ZAB_LEADING) return false;
    uint64_t all = m->epoch | m->zxid.index | m->history.last.index | m->batch.prev_index | m->commit | m->round |
                   m->offset | m->answered;
    if (all > UINT64_MAX >> 2) return false; /* no run reaches 2^62 of anything */
    if (m->epoch == 0 && m->kind > ZAB_FOLLOWERINFO) return false;
    if (m->zxid.epoch > m->epoch || m->history.last.epoch > m->epoch || m->history.current_epoch > m->epoch)
        return false;
    if (m->kind == ZAB_SNAP) return m->zxid.index > 0 && m->zxid.epoch > 0;
    return (m->kind != ZAB_PING || m->batch.count == 0) && batch_is_valid(&m->batch, m->epoch);
}

static void text_zxid(struct text *t, const char *name, struct zxid zxid) {
    text_number(t, name, zxid.epoch);
    text_number(t, ".", zxid.index);
}

static void describe_fields(struct text *t, const struct zab_message *m) {
    static const char *const states[] = {" looking", " following", " leading"};
    if (m->kind == ZAB_NOTIFICATION) {
        text_add(t, states[m->state]);
        if (m->vote != NODE_NONE) text_number(t, " vote=n", m->vote + 1u);
    }
    if (m->kind == ZAB_NOTIFICATION || m->kind == ZAB_ACKEPOCH) {
        text_number(t, " current=", m->history.current_epoch);
        text_zxid(t, " zxid=", m->history.last);
    }
    if (m->kind == ZAB_DIFF || m->kind == ZAB_PROPOSAL || m->kind == ZAB_PING)
        text_zxid(t, " after=", (struct zxid){m->batch.prev_term, m->batch.prev_index});
    if (m->kind == ZAB_TRUNC || m->kind == ZAB_SNAP)
        text_zxid(t, " zxid=", m->zxid);
    else if (m->zxid.index)
        text_number(t, " index=", m->zxid.index);
    if (m->batch.count) text_number(t, " entries=", m->batch.count);
    if (m->offset) text_number(t, " offset=", m->offset);
    if (m->commit) text_number(t, " commit=", m->commit);
    if (m->round) text_number(t, m->kind >= ZAB_SYNC ? " request=" : " round=", m->round);
}

bool zab_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct zab_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return zab_message_decode(b, &m);
}

const char *const zab_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/zab/messages.def"
};

size_t zab_message_describe(struct bytes message, char *out, size_t capacity) {
    struct zab_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!zab_message_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, zab_message_names[m.kind]);
    text_number(&t, " epoch=", m.epoch);
    describe_fields(&t, &m);
    return text_end(&t, m.gap ? " gap" : m.stands ? " stands" : m.promised ? " promised" : m.last ? " last" : "");
}
