/* A lie keeps a message's checksum valid, and forges no request of a client. */
/* Tier: check */
#include "harness/worlds/sim/falsify.h"
#include "targets/kv/kv.h"
#include "targets/node/catalogue.h"
#include "targets/protocols/pbft/pbft.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void add_command(struct writer *batch, struct kv_op op, uint8_t command[64], struct bytes *out) {
    *out = bytes_of(command, kv_command_encode(&(struct kv_command){.ops_count = 1, .ops = {op}}, command, 64));
    write_bytes(batch, *out);
}

static void a_changed_batch_has_only_true_requests_and_own_commands(void **state) {
    uint8_t commands[3][64], payload[256], encoded[512];
    struct bytes read, revoke, expire;
    struct writer batch = {.data = payload, .capacity = sizeof payload};
    add_command(&batch, (struct kv_op){OP_READ, bytes_str("k")}, commands[0], &read);
    add_command(&batch, (struct kv_op){KV_REVOKE, bytes_str("l")}, commands[1], &revoke);
    add_command(&batch, (struct kv_op){KV_EXPIRE, bytes_str("l"), {KV_COUNTER, 7}}, commands[2], &expire);
    struct pbft_message truth = {PBFT_PRE_PREPARE, .view = 1, .sequence = 1, .data = bytes_of(payload, batch.size)};
    truth.digest = pbft_digest(truth.data);
    size_t size = pbft_message_encode(&truth, encoded, sizeof encoded);

    uint32_t shorter = 0, longer = 0, made_up = 0;
    for (uint64_t random = 0; random < 2000; random++) {
        struct laid_message m = {};
        struct pbft_message lie;
        buffer_append(&m.bytes, encoded, size);
        assert_true(pbft_protocol.lay_out(bytes_of(encoded, size), 4, &m.layout));
        falsify(&m, &(struct falsehood){LIE_CHANGED, "payload", random});
        assert_true(pbft_message_decode(bytes_of(m.bytes.data, m.bytes.size), &lie));

        for (struct reader r = {.data = lie.data.data, .size = lie.data.size}; r.offset < r.size;) {
            struct bytes command = read_bytes(&r);
            assert_true(bytes_equal(command, read) || bytes_equal(command, revoke) || kv_command_ends_lease(command));
            made_up += kv_command_ends_lease(command) && !bytes_equal(command, expire);
        }
        shorter += lie.data.size < truth.data.size;
        longer += lie.data.size > truth.data.size;
        buffer_free(&m.bytes);
    }
    assert_true(shorter > 100 && longer > 100 && made_up > 100);
}

static void every_message_of_every_protocol_has_a_layout(void **state) {
    for (size_t i = 0; protocol_at(i); i++) {
        for (uint8_t kind = 0; kind < MESSAGE_KINDS_MAX; kind++) {
            struct message_layout l = {};
            if (!protocol_message_kind(protocol_at(i), kind, &l)) continue;
            assert_true(l.count > 1);
            for (const struct field_position *f = l.fields; f < l.fields + l.count; f++) {
                assert_ptr_equal(layout_find(&l, f->name), f);
                assert_true(strlen(f->name) < 32);
                assert_true(!is_payload(f->type) || f == l.fields + l.count - 1);
            }
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_changed_batch_has_only_true_requests_and_own_commands),
        cmocka_unit_test(every_message_of_every_protocol_has_a_layout),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
