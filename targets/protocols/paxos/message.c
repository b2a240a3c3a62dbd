/* The encoding of Basic Paxos messages: kind, flags, value kind, slot, then the fields in messages.def. The input is
 * untrusted, so decoding rejects numbers that could overflow a computation. */
#include "targets/protocols/messages.h"
#include "targets/protocols/paxos/paxos_internal.h"

CODEC code(struct codec *c, struct paxos_message *m) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(success) FLAG(last));
    CODE_FIELDS(U8(value_kind) U64(slot));
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/paxos/messages.def"
    default: c->in.failed = true;
    }
}

size_t paxos_encode(const struct paxos_message *m, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code(&c, (struct paxos_message *)m);
    return c.out.failed ? 0 : c.out.size;
}

/* A value of commands is the proposer's number, followed by size-prefixed commands. */
bool paxos_value_is_valid(uint8_t kind, struct bytes value) {
    if (kind == ENTRY_NOOP) return value.size == 0;
    struct reader r = {.data = value.data, .size = value.size};
    if (kind != ENTRY_COMMAND || read_u8(&r) >= MEMBERS_MAX) return false;
    uint32_t commands = 0;
    for (; !r.failed && r.offset < r.size; commands++) read_bytes(&r);
    return !r.failed && commands <= PAXOS_BATCH_MAX;
}

bool paxos_value_next(struct reader *r, uint8_t *kind, struct bytes *value) {
    *kind = read_u8(r);
    *value = read_bytes(r);
    return !r->failed && paxos_value_is_valid(*kind, *value);
}

static bool values_are_valid(const struct paxos_message *m) {
    struct reader r = {.data = m->data.data, .size = m->data.size};
    for (uint32_t i = 0; i < m->values; i++) {
        uint8_t kind;
        struct bytes value;
        if (!paxos_value_next(&r, &kind, &value)) return false;
    }
    return r.offset == r.size;
}

bool paxos_decode(struct bytes b, struct paxos_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code(&c, m);
    uint64_t all = m->slot | m->ballot | m->accepted | m->commit | m->round | m->offset;
    if (all > UINT64_MAX >> 3) return false; /* no run reaches 2^61 of anything: all ballots are below BALLOT_CHOSEN */
    if (!codec_read_all(&c)) return false;
    switch (m->kind) {
    case PAXOS_PREPARE:
    case PAXOS_ACCEPTED: return m->slot > 0 && m->ballot > 0;
    case PAXOS_ACCEPT: return m->slot > 0 && m->ballot > 0 && paxos_value_is_valid(m->value_kind, m->data);
    case PAXOS_PROMISE:
        return m->slot > 0 && m->ballot > 0 && (m->accepted == 0 || paxos_value_is_valid(m->value_kind, m->data));
    case PAXOS_CHOSEN: return m->slot > 0 && values_are_valid(m);
    case PAXOS_OFFER: return m->slot > 0 && paxos_value_is_valid(ENTRY_COMMAND, m->data);
    case PAXOS_FETCH:
    case PAXOS_SNAPSHOT: return m->slot > 0;
    default: return true;
    }
}

bool paxos_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct paxos_message m = {};
    struct codec c = layout_reader(b, out);
    code(&c, &m);
    return paxos_decode(b, &m);
}

const char *const paxos_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/paxos/messages.def"
};

size_t paxos_describe(struct bytes message, char *out, size_t capacity) {
    struct paxos_message m;
    struct text t = {.out = out, .capacity = capacity};
    if (!paxos_decode(message, &m)) return text_end(&t, "undecodable");
    text_add(&t, paxos_message_names[m.kind]);
    text_number(&t, " slot=", m.slot);
    if (m.ballot && m.kind != PAXOS_SNAPSHOT) text_ballot(&t, m.ballot);
    if (m.accepted) text_number(&t, " accepted=", m.accepted);
    if (m.kind == PAXOS_CHOSEN) {
        text_number(&t, " values=", m.values);
        text_number(&t, " commit=", m.commit);
    }
    bool answers = m.kind == PAXOS_PROMISE || m.kind == PAXOS_ACCEPTED;
    return text_end(&t, !answers ? "" : m.success ? " yes" : " no");
}
