/* Turns a protocol's table of messages, its file messages.def, into C. Each row describes one kind of message:
 *
 *     MESSAGE(code on the wire, constant, name in traces, fields)
 *
 * A message begins with its code, a byte of flags, and a header that is the same for all kinds. The fields follow,
 * little-endian. Each names a member of the protocol's struct for messages. Wireshark reads the same table
 * (targets/node/dissector.lua).
 *
 * Define MESSAGE as MESSAGE_CASE or MESSAGE_NAME, and include the table, which undefines MESSAGE at its end. */
#pragma once

#include "base/codec.h"

struct message_field {
    void *at;
    size_t size;
    bool is_bytes; /* `at` is a struct bytes, and `size` is 0; only the last field may be one */
};

/* The types of fields. The compound literals make the compiler check the type of the member. */
#define U8(member) {(uint8_t *){&m->member}, 1},
#define U16(member) {(uint16_t *){&m->member}, 2},
#define U32(member) {(uint32_t *){&m->member}, 4},
#define U64(member) {(uint64_t *){&m->member}, 8},
#define PER_NODE(member) {(uint32_t *){m->member}, 4u * nodes}, /* an array; needs the variable `nodes` */
#define BYTES(member) {(struct bytes *){&m->member}, 0, true},  /* with their size in front */
/* These two differ from their encoding only in Wireshark. */
#define COUNT(member) U32(member)     /* a number of entries */
#define ENTRIES(member) BYTES(member) /* those entries */

/* The loops are unrolled, so a message costs one check of its size, and then one copy for each field. */
CODEC code_message_fields(struct codec *c, const struct message_field *fields, size_t count) {
    size_t size = 0;
#pragma GCC unroll 16
    for (size_t i = 0; i < count; i++) size += fields[i].size;
    const uint8_t *from = c->reads ? reader_take(&c->in, size) : NULL;
    uint8_t *to = c->reads ? NULL : writer_claim(&c->out, size);
    if (c->reads ? c->in.failed : c->out.failed) return;
    size_t offset = 0;
#pragma GCC unroll 16
    for (size_t i = 0; i < count; offset += fields[i++].size) {
        if (fields[i].is_bytes)
            code_bytes(c, fields[i].at);
        else if (c->reads)
            memcpy(fields[i].at, from + offset, fields[i].size);
        else
            memcpy(to + offset, fields[i].at, fields[i].size);
    }
}

/* A case of a switch on the kind, in a function with the codec `c` and the message `m`. */
#define MESSAGE_CASE(code, constant, name, fields)                                                                     \
    case constant: {                                                                                                   \
        const struct message_field list[] = {fields{NULL, 0}};                                                         \
        code_message_fields(c, list, sizeof list / sizeof *list - 1);                                                  \
        break;                                                                                                         \
    }
#define MESSAGE_NAME(code, constant, name, fields) [constant] = name,
