/* Where the fields of an encoded message are, and what they hold. With this, the simulator makes a node lie without
 * knowing its protocol. messages.h fills it in from the protocol's table of messages. */
#pragma once

#include "base/base.h"

enum field_type {
    FIELD_NUMBER,
    /* The next three are payloads. A payload has its size in front, and is the last field. */
    FIELD_BYTES,    /* the sender can make it up */
    FIELD_REQUESTS, /* it holds requests of clients, which the sender cannot make up */
    FIELD_BATCH,    /* the same, as a sequence of commands that each have their size in front */
    FIELD_FLAG,
    FIELD_PER_NODE, /* numbers of four bytes */
    FIELD_CHECKSUM, /* payload_checksum of the payload */
};

static inline bool is_payload(enum field_type type) {
    return type == FIELD_BYTES || type == FIELD_REQUESTS || type == FIELD_BATCH;
}

static inline uint64_t payload_checksum(struct bytes payload) { /* never 0 */
    return hash_bytes(payload, 0) | 1;
}

enum { MESSAGE_FIELDS_MAX = 24 };

struct message_layout {
    uint32_t count;
    struct field_position {
        const char *name; /* as in messages.def; every payload is called "payload" */
        enum field_type type;
        uint32_t offset, size; /* the size of a payload is 0 here */
        uint8_t bit;           /* of a flag */
    } fields[MESSAGE_FIELDS_MAX];
};
