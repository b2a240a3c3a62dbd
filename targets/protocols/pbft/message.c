/* The encoding of PBFT's messages: kind, flags, view, then the fields in messages.def. The sender may be faulty, so
 * decoding checks all that needs no state. */
#include "targets/protocols/messages.h"
#include "targets/protocols/pbft/pbft_internal.h"
#include "targets/protocols/text.h"

#define NUMBER_MAX (UINT64_MAX >> 2) /* no run reaches it, and sums below it do not overflow */

CODEC code(struct codec *c, struct pbft_message *m) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(last) FLAG(status.active) FLAG(status.suspects));
    CODE_FIELDS(U64(view));
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/pbft/messages.def"
    default: c->in.failed = true;
    }
}

size_t pbft_message_encode(const struct pbft_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct pbft_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

bool pbft_has_batch(uint8_t kind) {
    return kind == PBFT_REQUEST || kind == PBFT_PRE_PREPARE || kind == PBFT_EXECUTED || kind == PBFT_BATCH;
}

bool pbft_batch_next(struct bytes *batch, struct bytes *command) {
    struct reader r = {.data = batch->data, .size = batch->size};
    if (batch->size == 0) return false;
    *command = read_bytes(&r);
    if (!r.failed) *batch = bytes_of(r.data + r.offset, r.size - r.offset);
    return !r.failed;
}

static uint32_t count_requests(struct bytes batch) { /* UINT32_MAX if it is malformed */
    uint32_t count = 0;
    for (struct bytes command; pbft_batch_next(&batch, &command);) count++;
    return batch.size ? UINT32_MAX : count;
}

/* The claims must be in order, within the sender's window, and about earlier views. */
static bool report_is_valid(struct bytes data, uint64_t view) {
    struct pbft_report r;
    if (data.size < offsetof(struct pbft_report, claims) || data.size > sizeof r) return false;
    memcpy(&r, data.data, data.size);
    if (r.count > data.size || pbft_report_bytes(&r).size != data.size) return false;
    if (r.view != view || (r.low | r.checkpoints.latest) > NUMBER_MAX) return false;

    uint64_t least = r.low + 1;
    for (const struct pbft_claim *c = r.claims; c < r.claims + r.count; least = c++->sequence) {
        if (c->sequence < least || c->sequence > r.low + PBFT_WINDOW_MAX || !c->digest) return false;
        if (c->pre_prepared >= view || c->prepared > c->pre_prepared) return false;
    }
    return true;
}

bool pbft_message_decode(struct bytes b, struct pbft_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    const struct pbft_status *s = &m->status;
    uint64_t all = m->view | m->sequence | m->offset | s->executed | s->low | s->top | s->offer;
    if (!codec_read_all(&c) || m->view == 0 || all > NUMBER_MAX) return false;

    if (m->kind == PBFT_VIEW_CHANGE) return report_is_valid(m->data, m->view);
    if (m->kind == PBFT_STATUS)
        return m->data.size == sizeof(struct pbft_holdings) || m->data.size == sizeof(struct pbft_checkpoints);
    if (!pbft_has_batch(m->kind)) return true;
    return count_requests(m->data) <= PBFT_BATCH_REQUESTS_MAX &&
           (m->kind == PBFT_REQUEST || m->digest == pbft_digest(m->data));
}

bool pbft_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct pbft_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return pbft_message_decode(b, &m);
}

const char *const pbft_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/pbft/messages.def"
};

size_t pbft_message_describe(struct bytes message, char *out, size_t capacity) {
    struct pbft_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!pbft_message_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, pbft_message_names[m.kind]);
    text_number(&t, " view=", m.view);
    if (m.sequence) text_number(&t, " sequence=", m.sequence);
    if (m.digest) text_number(&t, " digest=", m.digest % 1000000); /* enough to tell two apart */
    if (pbft_has_batch(m.kind)) text_number(&t, " requests=", count_requests(m.data));
    if (m.offset) text_number(&t, " offset=", m.offset);
    if (m.kind == PBFT_VIEW_CHANGE) text_number(&t, " of n", m.origin + 1u);
    if (m.kind == PBFT_STATUS) {
        text_number(&t, " executed=", m.status.executed);
        text_number(&t, " stable=", m.status.low);
        if (!m.status.active) text_add(&t, " changing");
    }
    return text_end(&t, m.status.suspects ? " suspects" : "");
}
