/* What Wireshark shows of the store's commands and results: every operation and every status by its name, and every
 * kind of message. The capture is made here, without a network. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "targets/kv/kv.h"
#include "targets/node/identity.h"
#include "targets/node/wire.h"
#include "targets/protocols/chain/chain.h"
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/paxos/paxos.h"
#include "targets/protocols/pbft/pbft.h"
#include "targets/protocols/raft/raft.h"
#include "targets/protocols/vr/vr.h"
#include "targets/protocols/zab/zab.h"
#include "tests/support.h"

#define LINK_RAW_IP 101u
#define PORT 7401u

struct capture {
    FILE *file;
    uint32_t sequence; /* of TCP */
};

static void put_u16_network(uint8_t *at, uint32_t v) {
    at[0] = (uint8_t)(v >> 8);
    at[1] = (uint8_t)v;
}

/* One packet, of IPv4 and TCP, from client to node. */
static void add_packet(struct capture *c, struct bytes frame) {
    uint32_t size = 40 + (uint32_t)frame.size, record[] = {0, 0, size, size};
    uint8_t headers[40] = {[0] = 0x45, [8] = 64, [9] = 6,     [12] = 127, [15] = 1,
                           [16] = 127, [19] = 1, [32] = 0x50, [33] = 0x18 /* PSH, ACK */};
    put_u16_network(headers + 2, size);
    put_u16_network(headers + 20, 40000);
    put_u16_network(headers + 22, PORT);
    put_u16_network(headers + 24, c->sequence >> 16);
    put_u16_network(headers + 26, c->sequence);
    put_u16_network(headers + 34, UINT16_MAX);
    c->sequence += (uint32_t)frame.size;
    assert_int_equal(fwrite(record, sizeof record, 1, c->file), 1);
    assert_int_equal(fwrite(headers, sizeof headers, 1, c->file), 1);
    assert_int_equal(fwrite(frame.data, frame.size, 1, c->file), 1);
}

static void add_frame(struct capture *c, enum wire_type type, struct bytes head, struct bytes body) {
    struct buffer frame = {};
    wire_append(&frame, type, (struct bytes[]){head, body}, 2);
    add_packet(c, bytes_of(frame.data, frame.size));
    buffer_free(&frame);
}

static struct bytes encoded(const struct kv_op *op) {
    static uint8_t bytes[512];
    struct kv_command command = {.ops_count = 1, .ops = {*op}};
    size_t size = kv_command_encode(&command, bytes, sizeof bytes);
    assert_true(size > 0);
    return bytes_of(bytes, size);
}

static void add_request(struct capture *c, const struct kv_op *op) {
    static const uint8_t token[8];
    add_frame(c, WIRE_REQUEST, bytes_of(token, sizeof token), encoded(op));
}

static void add_reply(struct capture *c, struct bytes result) {
    static const uint8_t head[8 + 1 + 1 + 8]; /* token, status, leader, index */
    add_frame(c, WIRE_REPLY, bytes_of(head, sizeof head), result);
}

/* A reply with a row for each key of a store. */
static void add_configuration(struct capture *c) {
    uint8_t payload[MEMBERS_BYTES_MAX], entry[256], message[320];
    struct writer members = {.data = payload, .capacity = sizeof payload},
                  w = {.data = entry, .capacity = sizeof entry};
    members_write(&members, &(struct members){.voters = 011, .outgoing = 03});
    write_u64(&w, 1);
    write_u8(&w, ENTRY_CONFIGURATION);
    write_bytes(&w, bytes_of(payload, members.size));
    struct raft_message m = {.kind = RAFT_APPEND_REQUEST, .term = 1, .entries = 1, .data = bytes_of(entry, w.size)};
    add_frame(c, WIRE_MESSAGE, bytes_of(message, raft_message_encode(&m, message, sizeof message)), bytes_str(""));
}

static void add_range(struct capture *c) {
    static uint8_t out[KV_RESULT_BYTES_MAX];
    struct kv *kv = kv_new(nullptr);
    struct kv_op write = {.f = OP_WRITE, .key = bytes_str("k"), .value = {.kind = KV_COUNTER, .counter = 7}};
    struct kv_op range = {.f = KV_RANGE, .value = {.kind = KV_COUNTER}};
    kv_apply(kv, encoded(&range), out, sizeof out); /* the store counts versions from then on */
    for (int i = 0; i < 3; i++) kv_apply(kv, encoded(&write), out, sizeof out);
    size_t size = kv_apply(kv, encoded(&range), out, sizeof out);
    add_reply(c, bytes_of(out, size));
    kv_free(kv);
}

/* The dissector that the build has put beside the folder of the tests. */
static char *dissector_path(void) {
    char path[4096];
    ssize_t size = readlink("/proc/self/exe", path, sizeof path - 1);
    for (int i = 0; i < 4 && size > 0; i++) /* up from tests/targets/node/test_dissector */
        while (size > 0 && path[--size] != '/') continue;
    return xformat("%.*s/wireshark.lua", (int)size, path);
}

/* What tshark prints for the filter, up to the size of `out`; false if there is no tshark. */
static bool dissects(const char *capture, const char *filter, const char *fields, char *out, size_t size) {
    if (system("command -v tshark >/dev/null") != 0) return false;
    char *dissector = dissector_path();
    char *command = xformat("tshark -r '%s' -X lua_script:'%s' -Y '%s' -T fields -e %s 2>/dev/null", capture, dissector,
                            filter, fields);
    FILE *output = popen(command, "r");
    assert_non_null(output);
    out[fread(out, 1, size - 1, output)] = 0;
    free(command);
    free(dissector);
    assert_int_equal(pclose(output), 0);
    return true;
}

#define OP(function, ...) {.f = function, .key = {(const uint8_t *)"k", 1}, __VA_ARGS__}
#define TEXT .value = {.kind = KV_BYTES, .bytes = {(const uint8_t *)"l", 1}}

static const struct {
    const char *shown;
    struct kv_op op;
} requests[] = {
    {"get k", OP(OP_READ)},
    {"put k", OP(OP_WRITE, TEXT)},
    {"set-add k", OP(OP_SET_ADD)},
    {"compare k version <", OP(KV_COMPARE, .value = {KV_COUNTER, KV_COMPARED(KV_OF_VERSION, KV_LESS), {}})},
    {"else k", OP(KV_ELSE)},
    {"revision k", OP(KV_REVISION)},
    {"range k", OP(KV_RANGE)},
    {"changes k", OP(KV_CHANGES)},
    {"compact k", OP(KV_COMPACT)},
    {"grant k", OP(KV_GRANT)},
    {"keepalive k", OP(KV_KEEPALIVE)},
    {"revoke k", OP(KV_REVOKE)},
    {"expire k", OP(KV_EXPIRE)},
    {"attach k", OP(KV_ATTACH, TEXT)},
};
static const char *const statuses[] = {"ok",    "cas mismatch", "wrong type", "too large",   "no session",
                                       "stale", "bad command",  "no lease",   "unsupported", "compacted"};

static struct capture begin_capture(char *path) {
    static const uint32_t header[] = {0xa1b2c3d4, 4 << 16 | 2, 0, 0, 1 << 16, LINK_RAW_IP};
    struct capture c = {.file = fdopen(mkstemp(path), "wb"), .sequence = 1};
    assert_non_null(c.file);
    assert_int_equal(fwrite(header, sizeof header, 1, c.file), 1);
    return c;
}

/* Adds a HELLO of the protocol, and a message of each kind up to `last`. */
#define ADD_EACH_KIND(c, protocol, last, size)                                                                         \
    do {                                                                                                               \
        static const uint8_t hello[10] = {[9] = 1};                                                                    \
        uint8_t out[256];                                                                                              \
        add_frame(c, WIRE_HELLO, bytes_of(hello, sizeof hello), bytes_str(#protocol));                                 \
        for (struct protocol##_message m = {.kind = 1}; m.kind <= last; m.kind++)                                      \
            add_frame(c, WIRE_MESSAGE, bytes_of(out, size), bytes_str(""));                                            \
    } while (0)

/* Wireshark and the encoder read messages.def separately. If they disagree, a message ends too early or too late. */
static void check_each_kind_of_message(void) {
    char path[] = "/tmp/harrow-dissector-XXXXXX", shown[16384];
    struct capture c = begin_capture(path);
    ADD_EACH_KIND(&c, raft, RAFT_TIMEOUT_NOW, raft_message_encode(&m, out, sizeof out));
    ADD_EACH_KIND(&c, multipaxos, MULTIPAXOS_HANDOVER, multipaxos_encode(&m, out, sizeof out));
    ADD_EACH_KIND(&c, paxos, PAXOS_OFFER, paxos_encode(&m, out, sizeof out));
    ADD_EACH_KIND(&c, epaxos, EPAXOS_SNAPSHOT_CHUNK, epaxos_message_encode(&m, 3, out, sizeof out));
    ADD_EACH_KIND(&c, vr, VR_RECOVERY_RESPONSE, vr_message_encode(&m, out, sizeof out));
    ADD_EACH_KIND(&c, chain, CHAIN_HAND_OVER, chain_message_encode(&m, out, sizeof out));
    ADD_EACH_KIND(&c, pbft, PBFT_STATE, pbft_message_encode(&m, out, sizeof out));
    ADD_EACH_KIND(&c, zab, ZAB_SYNCED, zab_message_encode(&m, out, sizeof out));
    fclose(c.file);
    assert_true(dissects(path, "harrow", "_ws.col.Info", shown, sizeof shown));
    unlink(path);
    assert_null(strstr(shown, "malformed"));
    assert_non_null(strstr(shown, "MESSAGE NEW_STATE view 0 index 0 log_view 0 commit 0 last_index 0, 0 entries\n"));
    assert_non_null(strstr(shown, "MESSAGE STATE executed 0 0 0\n"));
    assert_non_null(strstr(shown, "MESSAGE SYNCED accepted_epoch 0 round 0 commit 0\n"));
}

static void wireshark_shows_operations_and_results_by_name(void **state) {
    char path[] = "/tmp/harrow-dissector-XXXXXX", out[4096];
    struct capture c = begin_capture(path);
    struct buffer expected = {};
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        add_request(&c, &requests[i].op);
        buffer_printf(&expected, "REQUEST %s\n", requests[i].shown);
    }
    for (uint8_t status = 0; status < sizeof statuses / sizeof *statuses; status++) {
        uint8_t bytes[64];
        struct kv_result r = {.status = status};
        add_reply(&c, bytes_of(bytes, kv_result_encode(&r, bytes, sizeof bytes)));
        buffer_printf(&expected, "REPLY %s\n", statuses[status]);
    }
    add_range(&c);
    buffer_printf(&expected, "REPLY ok\n");
    add_configuration(&c);
    buffer_printf(&expected, "MESSAGE APPEND_REQUEST term 1 index 0 log_term 0 commit 0 round 0, 1 entries, "
                             "configuration (voters n1 n4, outgoing n1 n2)\n");
    uint8_t identity[IDENTITY_BYTES_MAX];
    size_t size = identity_encode(&(struct identity){.protocol = "zab", .place = 1}, identity);
    add_frame(&c, WIRE_IDENTITY, bytes_of(identity, size), bytes_str(""));
    buffer_printf(&expected, "IDENTITY n2, zab\n");
    fclose(c.file);
    bool there = dissects(path, "harrow", "_ws.col.Info", out, sizeof out);
    if (there) assert_string_equal(out, (const char *)expected.data);
    if (there) assert_true(dissects(path, "harrow.kv.version", "harrow.kv.version", out, sizeof out));
    if (there) assert_string_equal(out, "3\n");
    if (there) check_each_kind_of_message();
    buffer_free(&expected);
    unlink(path);
    if (!there) skip_because("tshark is not installed");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(wireshark_shows_operations_and_results_by_name)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
