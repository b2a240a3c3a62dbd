/* The encoding of EPaxos messages (kind, flags, then the fields in messages.def), log records and snapshot headers. The
 * input is untrusted, so decoding rejects replicas and numbers that are out of range. */
#include "targets/protocols/epaxos/epaxos_internal.h"
#include "targets/protocols/messages.h"

/* The groups of fields in messages.def. */
#define ID(member) U8(member.replica) U32(member.number)
#define ATTRIBUTES(member) U64(member.seq) PER_NODE(member.deps)
#define COMMAND(member) U8(entry_kind) REQUESTS(member)

CODEC code_message(struct codec *c, struct epaxos_message *m, uint8_t nodes) {
    code_u8(c, &m->kind);
    CODE_FLAGS(FLAG(original) FLAG(refused) FLAG(conflict) FLAG(committed) FLAG(outvoted) FLAG(last) FLAG(executed)
                   FLAG(at.has_weak));
    if (m->at.has_weak) code_numbers(c, m->at.weak, nodes);
    switch (m->kind) {
#define MESSAGE MESSAGE_CASE
#include "targets/protocols/epaxos/messages.def"
    default: c->in.failed = true;
    }
}

size_t epaxos_message_encode(const struct epaxos_message *m, uint8_t nodes, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code_message(&c, (struct epaxos_message *)m, nodes);
    return c.out.failed ? 0 : c.out.size;
}

static bool id_is_sane(struct epaxos_id id, uint8_t nodes) {
    return id.replica < nodes && id.number > 0 && id.number <= EPAXOS_NUMBER_MAX;
}

static bool numbers_are_sane(const uint32_t *numbers, uint8_t nodes) {
    uint32_t highest = 0;
    for (uint8_t i = 0; i < nodes; i++) highest = numbers[i] > highest ? numbers[i] : highest;
    return highest <= EPAXOS_NUMBER_MAX;
}

static bool ballot_is_sane(uint32_t ballot, uint8_t nodes) {
    return ballot == 0 || (ballot_node(ballot) < nodes && ballot_round(ballot) > 0 && ballot <= UINT32_MAX >> 1);
}

static bool message_is_sane(const struct epaxos_message *m, uint8_t nodes) {
    bool has_id = m->kind != EPAXOS_STATE && m->kind < EPAXOS_SNAPSHOT_OFFER;
    if (has_id && !(id_is_sane(m->id, nodes) && numbers_are_sane(m->at.deps, nodes))) return false;
    if (!has_id && !(numbers_are_sane(m->vector, nodes) && numbers_are_sane(m->floor, nodes))) return false;
    if (!ballot_is_sane(m->ballot, nodes) || !ballot_is_sane(m->accepted, nodes)) return false;
    if (m->at.has_weak && !numbers_are_sane(m->at.weak, nodes)) return false;
    if (m->status > EPAXOS_ACCEPTED || (m->entry_kind != ENTRY_COMMAND && m->entry_kind != ENTRY_NOOP)) return false;
    if (m->at.seq >= EPAXOS_SEQ_PRUNED + EPAXOS_SEQ_PRUNED / 2) return false;
    return (m->index | m->offset) <= UINT64_MAX >> 2 && m->count <= UINT32_MAX >> 1;
}

bool epaxos_message_decode(struct bytes b, uint8_t nodes, struct epaxos_message *m) {
    struct codec c = codec_reader(b);
    memset(m, 0, sizeof *m);
    code_message(&c, m, nodes);
    return codec_read_all(&c) && message_is_sane(m, nodes);
}

static uint8_t nodes_of(struct bytes message) {
    struct epaxos_message m;
    for (uint8_t nodes = 1; nodes <= MEMBERS_MAX; nodes++)
        if (epaxos_message_decode(message, nodes, &m)) return nodes;
    return 0;
}

bool epaxos_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out) {
    struct epaxos_message m = {};
    struct codec c = layout_reader(b, out);
    code_message(&c, &m, nodes);
    return epaxos_message_decode(b, nodes, &m);
}

const char *const epaxos_message_names[MESSAGE_KINDS_MAX] = {
#define MESSAGE MESSAGE_NAME
#include "targets/protocols/epaxos/messages.def"
};

size_t epaxos_message_describe(struct bytes message, char *out, size_t capacity) {
    struct epaxos_message m;
    struct text t = {.out = out, .capacity = capacity};
    uint8_t nodes = nodes_of(message);
    if (nodes == 0 || !epaxos_message_decode(message, nodes, &m)) return text_end(&t, "undecodable");
    text_add(&t, epaxos_message_names[m.kind]);
    if (m.id.number) {
        text_number(&t, " ", m.id.replica + 1u);
        text_number(&t, ".", m.id.number);
    }
    if (m.ballot) text_number(&t, " ballot=", m.ballot);
    if (m.at.seq)
        text_number(&t, m.at.seq >= EPAXOS_SEQ_PRUNED ? " pruned seq=" : " seq=", m.at.seq % EPAXOS_SEQ_PRUNED);
    if (m.count) text_number(&t, " count=", m.count);
    if (m.index) text_number(&t, " index=", m.index);
    if (m.refused) text_add(&t, " no");
    if (m.at.has_weak) text_add(&t, " weak");
    if (m.original) text_add(&t, " unchanged");
    return text_end(&t, m.conflict ? " conflict" : "");
}

CODEC code_record(struct codec *c, struct epaxos_record *rec, uint8_t nodes) {
    code_u8(c, &rec->id.replica);
    code_u32(c, &rec->id.number);
    code_u8(c, &rec->status);
    code_u8(c, &rec->entry_kind);
    bool is_pruned = rec->at.seq >= EPAXOS_SEQ_PRUNED; /* part of the format; seq says the same */
    code_flags(c, &rec->original, &rec->fast, &rec->has_command, &rec->knows_leader, &rec->at.has_weak, &is_pruned);
    if (rec->at.has_weak) code_numbers(c, rec->at.weak, nodes);
    code_u32(c, &rec->promised);
    code_u32(c, &rec->accepted);
    code_u64(c, &rec->at.seq);
    code_numbers(c, rec->at.deps, nodes);
    code_numbers(c, rec->leader_deps, nodes);
    code_bytes(c, &rec->command);
}

size_t epaxos_record_encode(const struct epaxos_record *rec, uint8_t nodes, uint8_t *out, size_t capacity) {
    struct codec c = codec_writer(out, capacity);
    code_record(&c, (struct epaxos_record *)rec, nodes);
    return c.out.failed ? 0 : c.out.size;
}

bool epaxos_record_decode(struct bytes b, uint8_t nodes, struct epaxos_record *rec) {
    struct codec c = codec_reader(b);
    memset(rec, 0, sizeof *rec);
    code_record(&c, rec, nodes);
    return codec_read_all(&c) && id_is_sane(rec->id, nodes) && rec->status <= EPAXOS_EXECUTED;
}

static uint32_t above_bytes(const struct row *row) {
    return row->ceiling > row->frontier ? (row->ceiling - row->frontier + 7) / 8 : 0;
}

size_t epaxos_header_bytes_max(const struct config *c) {
    return sizeof(uint32_t) + c->nodes * (2 * sizeof(uint32_t) + 1) + c->limits.log_entries_max / 8;
}

size_t epaxos_header_encode(const struct epaxos *e, uint8_t *out, size_t capacity) {
    struct writer w = {.data = out, .capacity = capacity};
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        const struct row *row = &e->rows[r];
        write_u32(&w, row->frontier);
        write_u32(&w, above_bytes(row));
        uint8_t *bits = writer_claim(&w, above_bytes(row));
        if (!bits) continue;
        memset(bits, 0, above_bytes(row));
        for (uint32_t k = row->frontier + 1; k <= row->ceiling; k++) {
            const struct instance *i = epaxos_get(e, (struct epaxos_id){r, k});
            uint32_t bit = k - row->frontier - 1;
            if (i && i->status == EPAXOS_EXECUTED) bits[bit / 8] |= (uint8_t)(1u << bit % 8);
        }
    }
    return w.failed ? 0 : w.size;
}

bool epaxos_header_decode(struct bytes b, uint8_t nodes, struct epaxos_header *h) {
    struct reader r = {.data = b.data, .size = b.size};
    memset(h, 0, sizeof *h);
    for (uint8_t i = 0; i < nodes; i++) {
        h->frontier[i] = read_u32(&r);
        h->above_bytes[i] = read_u32(&r);
        h->above[i] = reader_take(&r, h->above_bytes[i]);
    }
    return !r.failed && r.offset == r.size && numbers_are_sane(h->frontier, nodes);
}

bool epaxos_is_in_snapshot(const struct epaxos_header *h, struct epaxos_id id) {
    if (id.number <= h->frontier[id.replica]) return true;
    uint32_t bit = id.number - h->frontier[id.replica] - 1;
    return bit / 8 < h->above_bytes[id.replica] && (h->above[id.replica][bit / 8] >> bit % 8 & 1);
}
