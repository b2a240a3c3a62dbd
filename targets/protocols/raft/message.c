/* The encoding of Raft's messages: kind, flags, term, then the fields in messages.def. The input is untrusted, so
 * decoding rejects numbers that could overflow an index computation. */
#include "targets/protocols/messages.h"
#include "targets/protocols/raft/raft_internal.h"

CODEC code(struct codec *c, struct raft_message *m) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(pre_vote) FLAG(transfer) FLAG(success) FLAG(last));
    CODE_FIELDS(U64(term));
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/raft/messages.def"
    default: c->in.failed = true;
    }
}

size_t raft_message_encode(const struct raft_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct raft_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

/* Inlined, because the invariants decode each message again and need only a few of its fields. */
ALWAYS_INLINE bool raft_message_parse(struct bytes b, struct raft_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    return codec_read_all(&c);
}

ALWAYS_INLINE bool raft_message_decode(struct bytes b, struct raft_message *m) {
    if (!raft_message_parse(b, m)) return false;
    uint64_t all = m->term | m->index | m->log_term | m->commit | m->round | m->rejected | m->offset;
    if (m->term == 0 || all > UINT64_MAX >> 2) return false; /* no run reaches 2^62 of anything */
    if (m->kind == RAFT_SNAPSHOT_REQUEST) return m->index > 0 && m->log_term > 0 && m->log_term <= m->term;
    if (m->kind != RAFT_APPEND_REQUEST) return true;
    struct batch batch = raft_batch(m);
    return batch_is_valid(&batch, m->term);
}

static void describe_configurations(struct text *t, struct bytes entries) {
    struct reader r = {.data = entries.data, .size = entries.size};
    for (struct entry e; r.offset < r.size && batch_next(&r, &e);) {
        struct members m;
        if (e.kind != ENTRY_CONFIGURATION || !entry_read_members(e.payload, &m)) continue;
        text_add(t, " configuration");
        text_number(t, " voters=", mask_count(m.voters));
        if (m.outgoing) text_number(t, " outgoing=", mask_count(m.outgoing));
        if (m.learners) text_number(t, " learners=", mask_count(m.learners));
    }
}

bool raft_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct raft_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return raft_message_decode(b, &m);
}

const char *const raft_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/raft/messages.def"
};

size_t raft_message_describe(struct bytes message, char *out, size_t capacity) {
    struct raft_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!raft_message_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, m.pre_vote ? "pre-" : "");
    text_add(&t, raft_message_names[m.kind]);
    text_number(&t, " term=", m.term);
    if (m.kind != RAFT_VOTE_REPLY && m.kind != RAFT_TIMEOUT_NOW) text_number(&t, " index=", m.index);
    if (m.log_term) text_number(&t, " log_term=", m.log_term);
    if (m.kind == RAFT_APPEND_REQUEST) {
        text_number(&t, " entries=", m.entries);
        text_number(&t, " commit=", m.commit);
        describe_configurations(&t, m.data);
    }
    if (m.round) text_number(&t, " round=", m.round);
    bool answers = m.kind == RAFT_VOTE_REPLY || m.kind == RAFT_APPEND_REPLY;
    return text_end(&t, !answers ? "" : m.success ? " yes" : " no");
}
