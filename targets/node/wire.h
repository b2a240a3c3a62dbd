/* The wire protocol of the bundled store: frames over TCP, between nodes, from clients to nodes, and from a node to
 * its parent process. Little-endian. A frame is a header of 16 bytes and a payload:
 *
 *     u32 magic "hrw1"   u8 type   u24 header check   u32 payload size   u32 checksum
 *
 * The header check is the low 24 bits of hash_u64(size << 8 | type); the checksum is the low half of the payload's
 * XXH3, seeded with the same hash. A frame that is too large, of another version or fails a check ends the connection:
 * TCP's checksum is not enough, since a switch may fix it. The first frame on every connection is a HELLO.
 *
 * From the first change of the members on, nodes greet each other with MEMBERS instead, and repeat it when the members
 * change. Clients then get the same payload as a HELLO. A visitor is a client that adds one byte to its HELLO. It may
 * use either port, and always gets the members.
 *
 * Before its greeting, a node exchanges identities with its peer: see node_introductions.c. */
#pragma once

#include <netinet/in.h>

#include "targets/node/catalogue.h"

#define WIRE_MAGIC UINT32_C(0x31777268)
#define WIRE_HEADER_BYTES 16
#define WIRE_PAYLOAD_MAX (2u << 20)
#define WIRE_PEER_PORT 7400
#define WIRE_CLIENT_PORT 7401
#define WIRE_METRICS_PORT 7402

enum wire_type {
    WIRE_HELLO = 1, /* u64 cluster, u8 from (a node, or WIRE_CLIENT), u8 to; from a node then its protocol's variant */
    WIRE_MESSAGE,   /* a protocol's message, whole. To the parent process: a text that describes a bad frame. */
    WIRE_REQUEST,   /* u64 token, then an encoded kv_command. Many may be outstanding; answers come in any order. */
    WIRE_REPLY,     /* u64 token, u8 status (enum status), u8 leader hint, u64 index, then an encoded kv_result */
    WIRE_STATUS,    /* struct wire_status: the answer to ASK, and unasked on a control connection */
    WIRE_ASK,       /* no payload; requests a STATUS */
    WIRE_TRANSFER,  /* u8 to: requests a transfer of leadership (from clients and the control connection) */
    WIRE_MEMBERS,   /* struct wire_members */
    WIRE_CHANGE,    /* u64 token, then a struct member_change. The REPLY may end with a reason, as text. */
    WIRE_IDENTITY,  /* struct identity */
    WIRE_TYPES,
};
#define WIRE_CLIENT UINT8_MAX
#define WIRE_VISITOR_HELLO_BYTES 11
#define WIRE_VISITOR_IS_NODE 1 /* in the last of these bytes */

struct wire_status { /* encoded in this order */
    uint8_t node;
    enum role role;
    uint8_t leader;
    bool serving;    /* false if the node has stopped serving; `reason` says why */
    bool recovering; /* as in struct probe; shares a byte with `serving` */
    uint64_t term, commit_index, applied_index, last_index, state_hash;
    uint64_t fast_commits, slow_commits; /* as in struct probe */
    char reason[120];
    /* Sent to other nodes. Only a control connection gets these. */
    uint64_t messages, message_bytes;
};

struct wire_members { /* who a node is, and which members it knows; encoded in this order */
    uint64_t cluster;
    uint8_t from, to; /* `to` is a node or WIRE_CLIENT */
    uint32_t to_incarnation;
    struct member_id id; /* of the sender */
    bool has_joined;     /* the sender is or was a member */
    bool committed;
    uint64_t index; /* of the configuration; 0 for the founders */
    struct members members;
    char protocol[VARIANT_TEXT_MAX];
};
#define WIRE_MEMBERS_BYTES_MAX (40 + VARIANT_TEXT_MAX + MEMBERS_BYTES_MAX)

struct wire_reply {
    uint64_t token;
    enum status status;
    uint8_t leader;
    uint64_t index;
    struct bytes result;
};

/* Appends a frame of the concatenated parts. */
void wire_append(struct buffer *out, enum wire_type type, const struct bytes *parts, size_t parts_count);
/* Parses the frame at the start of `data`. Returns its size and sets *type and *payload, which points into data.
 * Returns 0 if the frame is incomplete, and -1 with *why set if it is invalid. */
int64_t wire_parse(struct bytes data, enum wire_type *type, struct bytes *payload, const char **why);

/* The number of bytes that an incomplete frame lacks: of its header, or of its payload once the header is complete.
 * Returns 0 for a complete or invalid frame. */
size_t wire_missing(struct bytes data);

void wire_status_append(struct buffer *out, const struct wire_status *s); /* a whole frame */
bool wire_status_decode(struct bytes payload, struct wire_status *s);
size_t wire_members_encode(const struct wire_members *m, uint8_t out[WIRE_MEMBERS_BYTES_MAX]); /* only the payload */
bool wire_members_decode(struct bytes payload, struct wire_members *m);
bool wire_change_decode(struct bytes payload, uint64_t *token, struct member_change *change);
bool wire_reply_decode(struct bytes payload, struct wire_reply *reply);

struct sockaddr_in member_peer_address(const struct member_id *id);
struct sockaddr_in member_client_address(const struct member_id *id);
#define ADDRESS_TEXT_MAX 24
const char *address_text(const struct sockaddr_in *address, char out[ADDRESS_TEXT_MAX]); /* HOST:PORT; returns `out` */
