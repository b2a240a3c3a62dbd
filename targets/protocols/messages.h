/* Turns a protocol's table of messages, its file messages.def, into C. Each row describes one kind of message:
 *
 *     MESSAGE(code on the wire, constant, name in traces, fields)
 *
 * A message begins with its code, a byte of flags, and a header that is the same for all kinds. The fields follow,
 * little-endian. Each names a member of the protocol's struct for messages. Wireshark reads the same table
 * (targets/node/dissector.lua), and so does the fault `lie` (layout.h).
 *
 * Define MESSAGE as MESSAGE_CASE or MESSAGE_NAME, and include the table, which undefines MESSAGE at its end. */
#pragma once

#include "base/codec.h"
#include "targets/protocols/layout.h"

struct message_field {
    void *at; /* a struct bytes for a payload */
    size_t size;
    enum field_type type;
    const char *name;
};

/* The types of fields; layout.h explains some of them. The compound literals make the compiler check the type of the
 * member. */
#define U8(member) {(uint8_t *){&m->member}, 1, FIELD_NUMBER, #member},
#define U16(member) {(uint16_t *){&m->member}, 2, FIELD_NUMBER, #member},
#define U32(member) {(uint32_t *){&m->member}, 4, FIELD_NUMBER, #member},
#define U64(member) {(uint64_t *){&m->member}, 8, FIELD_NUMBER, #member},
#define CHECKSUM(member) {(uint64_t *){&m->member}, 8, FIELD_CHECKSUM, #member},
#define PER_NODE(member) {(uint32_t *){m->member}, 4u * nodes, FIELD_PER_NODE, #member}, /* needs a variable `nodes` */
#define BYTES(member) {(struct bytes *){&m->member}, 0, FIELD_BYTES, "payload"},
#define REQUESTS(member) {(struct bytes *){&m->member}, 0, FIELD_REQUESTS, "payload"},
#define BATCH(member) {(struct bytes *){&m->member}, 0, FIELD_BATCH, "payload"},
#define FLAG(member) {(bool *){&m->member}, 0, FIELD_FLAG, #member}, /* only in CODE_FLAGS */
/* These two differ from their encoding only in Wireshark. */
#define COUNT(member) U32(member)        /* a number of entries */
#define ENTRIES(member) REQUESTS(member) /* those entries */

/* Adds the fields that the codec is about to read to its layout. */
CODEC note_message_fields(const struct codec *c, const struct message_field *fields, size_t count) {
    struct message_layout *l = c->layout;
    assert(l->count + count <= MESSAGE_FIELDS_MAX);
    uint32_t offset = (uint32_t)c->in.offset;
    for (size_t i = 0; i < count; offset += (uint32_t)fields[i++].size)
        l->fields[l->count++] =
            (struct field_position){fields[i].name, fields[i].type, offset, (uint32_t)fields[i].size, (uint8_t)i};
}

CODEC code_message_flags(struct codec *c, const struct message_field *fields, size_t count) {
    bool *flags[8];
    if (c->layout) note_message_fields(c, fields, count);
#pragma GCC unroll 8
    for (size_t i = 0; i < count; i++) flags[i] = fields[i].at;
    codec_each_flag(c, flags, count);
}

/* The loops are unrolled, so a message costs one check of its size, and then one copy for each field. */
CODEC code_message_fields(struct codec *c, const struct message_field *fields, size_t count) {
    size_t size = 0;
    if (c->layout) note_message_fields(c, fields, count);
#pragma GCC unroll 16
    for (size_t i = 0; i < count; i++) size += fields[i].size;
    const uint8_t *from = c->reads ? reader_take(&c->in, size) : nullptr;
    uint8_t *to = c->reads ? nullptr : writer_claim(&c->out, size);
    if (c->reads ? c->in.failed : c->out.failed) return;
    size_t offset = 0;
#pragma GCC unroll 16
    for (size_t i = 0; i < count; offset += fields[i++].size) {
        if (is_payload(fields[i].type))
            code_bytes(c, fields[i].at);
        else if (c->reads)
            memcpy(fields[i].at, from + offset, fields[i].size);
        else
            memcpy(to + offset, fields[i].at, fields[i].size);
    }
}

/* These are for a function with the codec `c` and the message `m`. The first two code its flags and its header, and the
 * third is a case of a switch on the kind. */
#define CODE_FLAGS(fields) CODE_LIST(code_message_flags, fields)
#define CODE_FIELDS(fields) CODE_LIST(code_message_fields, fields)
#define MESSAGE_CASE(code, constant, name, fields)                                                                     \
    case constant: CODE_LIST(code_message_fields, fields); break;
#define CODE_LIST(function, ...)                                                                                       \
    do {                                                                                                               \
        const struct message_field list[] = {__VA_ARGS__{nullptr, 0}};                                                 \
        function(c, list, sizeof list / sizeof *list - 1);                                                             \
    } while (0)
#define MESSAGE_NAME(code, constant, name, fields) [constant] = name,

/* Returns a codec that reads the message, and lists its fields in `out`, even if the message is cut short. */
static inline struct codec layout_reader(struct bytes message, struct message_layout *out) {
    struct codec c = codec_reader(message);
    c.layout = out;
    out->count = 0;
    return c;
}
