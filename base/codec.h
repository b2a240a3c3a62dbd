/* A codec lets one function both encode and decode a message, by listing its fields in order. The format is that of
 * `struct writer` and `struct reader` (base.h). Encoding changes no field, so the message may be const. */
#pragma once

#include "base/base.h"

struct codec {
    bool reads;
    struct reader in;              /* if it reads */
    struct writer out;             /* if it writes */
    struct message_layout *layout; /* usually NULL; see targets/protocols/messages.h */
};

/* Functions that take a codec are inlined into the encoder and the decoder, where `reads` is a constant. */
#define CODEC static inline __attribute__((always_inline)) void

static inline struct codec codec_reader(struct bytes from) {
    return (struct codec){.reads = true, .in = {.data = from.data, .size = from.size}};
}

static inline struct codec codec_writer(uint8_t *to, size_t capacity) {
    return (struct codec){.out = {.data = to, .capacity = capacity}};
}

/* Whether decoding succeeded and consumed the whole input. */
static inline bool codec_read_all(const struct codec *c) {
    return !c->in.failed && c->in.offset == c->in.size;
}

CODEC code_u8(struct codec *c, uint8_t *field) {
    if (c->reads)
        *field = read_u8(&c->in);
    else
        write_u8(&c->out, *field);
}

CODEC code_u16(struct codec *c, uint16_t *field) {
    if (c->reads)
        *field = read_u16(&c->in);
    else
        write_u16(&c->out, *field);
}

CODEC code_u32(struct codec *c, uint32_t *field) {
    if (c->reads)
        *field = read_u32(&c->in);
    else
        write_u32(&c->out, *field);
}

CODEC code_u64(struct codec *c, uint64_t *field) {
    if (c->reads)
        *field = read_u64(&c->in);
    else
        write_u64(&c->out, *field);
}

CODEC code_bytes(struct codec *c, struct bytes *field) {
    if (c->reads)
        *field = read_bytes(&c->in);
    else
        write_bytes(&c->out, *field);
}

CODEC codec_each_u64(struct codec *c, uint64_t *const *fields, size_t count) {
    const uint8_t *from = c->reads ? reader_take(&c->in, 8 * count) : nullptr;
    uint8_t *to = c->reads ? nullptr : writer_claim(&c->out, 8 * count);
#pragma GCC unroll 8
    for (size_t i = 0; i < count; i++) {
        if (from) memcpy(fields[i], from + 8 * i, 8);
        if (to) memcpy(to + 8 * i, fields[i], 8);
        if (c->reads && !from) *fields[i] = 0;
    }
}

CODEC codec_each_u32(struct codec *c, uint32_t *const *fields, size_t count) {
#pragma GCC unroll 8
    for (size_t i = 0; i < count; i++) code_u32(c, fields[i]);
}

/* Up to eight flags in a byte, the first in its lowest bit. Reading fails if another bit is set. */
CODEC codec_each_flag(struct codec *c, bool *const *flags, size_t count) {
    uint8_t bits = c->reads ? read_u8(&c->in) : 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < count; i++) {
        if (c->reads)
            *flags[i] = bits >> i & 1;
        else
            bits |= (uint8_t)(*flags[i] << i);
    }
    if (!c->reads) write_u8(&c->out, bits);
    if (c->reads && bits >> count) c->in.failed = true;
}

/* An array of numbers, copied as it is in memory. */
CODEC code_numbers(struct codec *c, uint32_t *numbers, size_t count) {
    size_t size = count * sizeof *numbers;
    const uint8_t *from = c->reads ? reader_take(&c->in, size) : (uint8_t *)numbers;
    void *to = c->reads ? numbers : (void *)writer_claim(&c->out, size);
    if (from && to) memcpy(to, from, size);
}

/* code_u64s(c, &first, &second, ...), code_flags(c, &first, &second, ...) */
#define code_u64s(c, ...) CODEC_EACH(codec_each_u64, c, uint64_t, __VA_ARGS__)
#define code_u32s(c, ...) CODEC_EACH(codec_each_u32, c, uint32_t, __VA_ARGS__)
#define code_flags(c, ...) CODEC_EACH(codec_each_flag, c, bool, __VA_ARGS__)
#define CODEC_EACH(function, c, type, ...)                                                                             \
    function(c, (type *const[]){__VA_ARGS__}, sizeof((type *const[]){__VA_ARGS__}) / sizeof(type *))
