/* Coding of commands and results. Every form that a decoder accepts is one that the encoder writes for the same
 * meaning, so decoding and encoding again gives the same bytes. */
#include "targets/kv/internal.h"

CODEC code_op(struct codec *c, struct kv_op *op) {
    if (c->reads) *op = (struct kv_op){};
    uint8_t code = kv_code_of(op->f);
    uint16_t key_size = (uint16_t)op->key.size;
    if (op->key.size > UINT16_MAX) c->out.failed = true;
    code_u8(c, &code);
    code_u16(c, &key_size);
    kv_code_raw(c, &op->key, key_size);
    if (c->reads) op->f = kv_function_of_code(code);
    if (op->f == KV_FUNCTIONS) {
        c->in.failed = true;
        return;
    }
    switch ((enum argument_kind)kv_argument_of(op->f)) {
    case ARGUMENT_PAIR: kv_code_value(c, &op->expected); /* fall through */
    case ARGUMENT_VALUE:
        kv_code_value(c, &op->value);
        if (c->reads && (op->value.kind == KV_ABSENT || op->value.kind == KV_ROWS || op->expected.kind == KV_ROWS))
            c->in.failed = true;
        break;
    case ARGUMENT_INTEGER:
        if (c->reads) op->value.kind = KV_COUNTER;
        code_u64(c, (uint64_t *)&op->value.counter);
        break;
    case ARGUMENT_NONE:
    case ARGUMENT_OPERATIONS: break;
    }
}

CODEC code_command(struct codec *c, struct kv_command *command) {
    code_u64s(c, &command->session, &command->sequence);
    code_u8(c, &command->ops_count);
    if (command->ops_count > KV_OPS_MAX) c->in.failed = true;
    for (size_t i = 0; i < command->ops_count && !c->in.failed; i++) code_op(c, &command->ops[i]);
}

struct kv_command_head kv_command_head(struct bytes command) {
    struct codec c = codec_reader(command);
    struct kv_command_head head = {};
    code_u64s(&c, &head.session, &head.sequence);
    return head;
}

size_t kv_command_encode(const struct kv_command *command, uint8_t *out, size_t capacity) {
    assert(command->ops_count <= KV_OPS_MAX);
    struct codec c = codec_writer(out, capacity);
    code_command(&c, (struct kv_command *)command);
    return c.out.failed ? 0 : c.out.size;
}

bool kv_command_decode(struct bytes b, struct kv_command *command) {
    struct codec c = codec_reader(b);
    code_command(&c, command);
    return codec_read_all(&c);
}

bool kv_command_reads_only(const struct kv_command *c) {
    for (size_t i = 0; i < c->ops_count; i++) {
        uint8_t f = c->ops[i].f;
        bool lists = f == KV_RANGE || f == KV_PAGE || f == KV_CHANGES || f == KV_LEASES;
        if (f != OP_READ && !lists && f != KV_REVISION && f != KV_PAST) return false;
    }
    return c->ops_count > 0;
}

bool kv_command_ends_lease(struct bytes command) {
    struct kv_command c;
    return kv_command_decode(command, &c) && c.ops_count == 1 && c.ops[0].f == KV_EXPIRE;
}

bool kv_command_acts_each_time(struct bytes command) {
    struct kv_command c;
    if (kv_command_head(command).session || !kv_command_decode(command, &c)) return false;
    return !kv_command_reads_only(&c) && !kv_command_ends_lease(command);
}

bool kv_row_next(struct bytes *rows, struct kv_row *row) {
    struct codec c = codec_reader(*rows);
    *row = (struct kv_row){};
    if (rows->size == 0) return false;
    kv_code_row(&c, row);
    if (c.in.failed) return false;
    *rows = bytes_of(rows->data + c.in.offset, rows->size - c.in.offset);
    return true;
}

CODEC code_result(struct codec *c, struct kv_result *r) {
    kv_code_result_header(c, r);
    if (c->reads && (r->status >= KV_STATUSES || r->values_count > KV_OPS_MAX)) c->in.failed = true;
    for (size_t i = 0; i < r->values_count && !c->in.failed; i++) kv_code_value(c, &r->values[i]);
}

size_t kv_result_encode(const struct kv_result *r, uint8_t *out, size_t capacity) {
    assert(r->values_count <= KV_OPS_MAX);
    struct codec c = codec_writer(out, capacity);
    code_result(&c, (struct kv_result *)r);
    return c.out.failed ? 0 : c.out.size;
}

bool kv_result_decode(struct bytes b, struct kv_result *r) {
    struct codec c = codec_reader(b);
    code_result(&c, r);
    return codec_read_all(&c);
}
