/* The encoding of VR's messages: kind, flags, view, crash vector, then the fields in messages.def. The input is
 * untrusted, so decoding rejects numbers that could overflow an index computation. */
#include "targets/protocols/messages.h"
#include "targets/protocols/text.h"
#include "targets/protocols/vr/vr_internal.h"

static bool has_batch(uint8_t kind) {
    return kind == VR_PREPARE || kind == VR_COMMIT || kind == VR_START_VIEW || kind == VR_NEW_STATE;
}

CODEC code(struct codec *c, struct vr_message *m) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(last));
    CODE_FIELDS(U64(view));
    code_u8(c, &m->vector.count);
    if (c->in.failed || m->vector.count > MEMBERS_MAX) return;
    code_numbers(c, m->vector.starts, m->vector.count);
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/vr/messages.def"
    default: c->in.failed = true;
    }
}

size_t vr_message_encode(const struct vr_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct vr_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

bool vr_message_decode(struct bytes b, struct vr_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    uint64_t all = m->view | m->batch.prev_index | m->commit | m->round | m->stamp.op | m->op | m->snapshot | m->offset;
    if (all > UINT64_MAX >> 2) return false; /* no run reaches 2^62 of anything */
    if (!codec_read_all(&c) || m->vector.count > MEMBERS_MAX) return false;
    if (m->view == 0) return m->kind == VR_SUSPECT || m->kind == VR_RECOVERY;
    if (m->stamp.view > m->view || m->batch.prev_term > m->view) return false;
    if (m->kind == VR_CHECKPOINT) return m->stamp.op > 0 && m->stamp.view > 0;
    return batch_is_valid(&m->batch, m->view);
}

bool vr_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct vr_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return vr_message_decode(b, &m);
}

const char *const vr_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/vr/messages.def"
};

size_t vr_message_describe(struct bytes message, char *out, size_t capacity) {
    struct vr_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!vr_message_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, vr_message_names[m.kind]);
    text_number(&t, " view=", m.view);
    if (has_batch(m.kind)) {
        text_number(&t, " op=", m.batch.prev_index + m.batch.count);
        if (m.kind != VR_COMMIT) text_number(&t, " entries=", m.batch.count);
        text_number(&t, " commit=", m.commit);
    }
    if (m.kind == VR_PREPARE_OK) text_number(&t, " op=", m.op);
    if (m.stamp.op) {
        text_number(&t, " op=", m.stamp.op);
        text_number(&t, " log_view=", m.stamp.view);
    }
    if (m.offset) text_number(&t, " offset=", m.offset);
    if (m.round) text_number(&t, " round=", m.round);
    if (m.kind == VR_SUSPECT && m.successor != NODE_NONE) text_number(&t, " successor=n", m.successor + 1u);
    for (uint8_t i = 0; i < m.vector.count; i++) text_number(&t, i ? "," : " starts=", m.vector.starts[i]);
    return text_end(&t, "");
}
