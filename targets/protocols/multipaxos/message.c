/* The encoding of Multi-Paxos messages: kind, flags, ballot, then the fields in messages.def. The input is untrusted,
 * so decoding rejects numbers that could overflow a computation. */
#include "targets/protocols/messages.h"
#include "targets/protocols/multipaxos/multipaxos_internal.h"

CODEC code(struct codec *c, struct multipaxos_message *m) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(canvass) FLAG(handover) FLAG(success) FLAG(last));
    CODE_FIELDS(U64(ballot));
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/multipaxos/messages.def"
    default: c->in.failed = true;
    }
}

size_t multipaxos_encode(const struct multipaxos_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct multipaxos_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

void multipaxos_entry_write(struct writer *w, uint8_t message_kind, const struct multipaxos_entry *e) {
    if (message_kind == MULTIPAXOS_PROMISE) {
        write_u64(w, e->slot);
        write_u64(w, e->ballot);
    }
    write_u8(w, e->kind);
    write_bytes(w, e->value);
}

NEVER_INLINE static bool is_configuration(struct bytes value) {
    struct members m;
    return entry_read_members(value, &m);
}

bool multipaxos_entry_next(struct reader *r, uint8_t message_kind, struct multipaxos_entry *e) {
    e->slot = e->ballot = 0;
    if (message_kind == MULTIPAXOS_PROMISE) {
        e->slot = read_u64(r);
        e->ballot = read_u64(r);
    }
    e->kind = read_u8(r);
    e->value = read_bytes(r);
    return !r->failed && (e->kind <= ENTRY_NOOP || (e->kind == ENTRY_CONFIGURATION && is_configuration(e->value)));
}

/* A promise's entries must ascend from its first slot, and have ballots that precede the promise. */
static bool entries_are_valid(const struct multipaxos_message *m) {
    struct reader r = {.data = m->data.data, .size = m->data.size};
    struct multipaxos_entry e;
    uint64_t next = m->slot;
    for (uint32_t i = 0; i < m->entries; i++) {
        if (!multipaxos_entry_next(&r, m->kind, &e)) return false;
        if (m->kind == MULTIPAXOS_ACCEPT) continue;
        if (e.slot < next || e.slot > UINT64_MAX >> 2 || e.ballot == 0 || e.ballot > m->ballot) return false;
        next = e.slot + 1;
    }
    return r.offset == r.size;
}

bool multipaxos_decode(struct bytes b, struct multipaxos_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    uint64_t all = m->ballot | m->slot | m->index | m->held | m->commit | m->round | m->offset | m->answered;
    if (m->ballot == 0 || all > UINT64_MAX >> 2) return false; /* no run reaches 2^62 of anything */
    if (!codec_read_all(&c)) return false;
    switch (m->kind) {
    case MULTIPAXOS_PREPARE: return m->slot > 0;
    case MULTIPAXOS_PROMISE:
        /* The next page must start after this one. */
        return m->slot > 0 && entries_are_valid(m) && (m->index == 0 || m->index > m->slot);
    case MULTIPAXOS_ACCEPT: return m->slot > 0 && entries_are_valid(m);
    case MULTIPAXOS_SNAPSHOT: return m->index > 0;
    default: return true;
    }
}

static void describe_configurations(const struct multipaxos_message *m, struct text *t) {
    struct reader r = {.data = m->data.data, .size = m->data.size};
    struct multipaxos_entry e;
    struct members members;
    char text[MEMBERS_TEXT_MAX];
    while (r.offset < r.size && multipaxos_entry_next(&r, m->kind, &e)) {
        if (e.kind != ENTRY_CONFIGURATION || !entry_read_members(e.value, &members)) continue;
        text_add(t, " members=(");
        text_add(t, members_text(&members, text));
        text_add(t, ")");
    }
}

bool multipaxos_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct multipaxos_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return multipaxos_decode(b, &m);
}

const char *const multipaxos_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/multipaxos/messages.def"
};

size_t multipaxos_describe(struct bytes message, char *out, size_t capacity) {
    struct multipaxos_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!multipaxos_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, m.canvass ? "canvass-" : "");
    text_add(&t, multipaxos_message_names[m.kind]);
    text_ballot(&t, m.ballot);
    if (m.slot) text_number(&t, " slot=", m.slot);
    if (m.entries) text_number(&t, " entries=", m.entries);
    if (m.index) text_number(&t, " index=", m.index);
    if (m.kind == MULTIPAXOS_ACCEPT) text_number(&t, " commit=", m.commit);
    if (m.entries) describe_configurations(&m, &t);
    bool answers = m.kind == MULTIPAXOS_ACCEPTED || m.kind == MULTIPAXOS_PROMISE;
    return text_end(&t, !answers ? "" : m.success ? " yes" : " no");
}
