/* Commands: the operations, atomicity by undo, and sessions by which each command applies once.
 *
 * Operations run one after another and each sees what those before it did. A mutation saves what it replaces; if a
 * later operation fails, the saved contents go back in reverse. */
#include "targets/kv/internal.h"

#include <stdckdint.h>
#include <stdlib.h>

struct kv_undo *kv_begin_change(struct kv *kv, const struct kv_entry *target) {
    assert(kv->undo_count < KV_OPS_MAX);
    struct kv_undo *undo = &kv->undo[kv->undo_count++];
    struct bytes value = target->row.value.bytes;
    undo->value.size = 0;
    buffer_reserve(&undo->value, value.size + sizeof(int64_t)); /* an append builds its list here */
    buffer_append(&undo->value, value.data, value.size);
    undo->saved = *target;
    undo->saved.row.value.bytes.data = undo->value.data;
    return undo;
}

/* Gives the key its new value, or deletes it. */
static void end_change(struct kv *kv, const struct kv_entry *target, const struct kv_value *value,
                       uint64_t value_hash) {
    const struct kv_row *before = &target->row;
    uint64_t revision = (kv->partial_order ? before->changed : kv->revision) + 1;
    if (revision > kv->revision_given) kv->revision_given = revision;
    struct kv_entry e = {{before->key, .changed = revision, .created = revision, .version = 1, .value = *value},
                         value_hash};
    if (kv->detailed && kv_exists(target) && kv_exists(&e)) {
        e.row.created = before->created;
        e.row.version = before->version + 1;
        if (kv->planted.keep_first_lease) e.row.lease = before->lease;
        if (kv->planted.version_stands_still && kv->undo_count > 1) e.row.version = before->version;
        if (kv->planted.changed_stands_still && kv->undo_count > 1) e.row.changed = before->changed;
    }
    kv_table_replace(&kv->table, target, &e);
}

static void roll_back(struct kv *kv) {
    if (kv->planted.keep_half) kv->undo_count = 0;
    while (kv->undo_count > 0) kv_table_set(&kv->table, &kv->undo[--kv->undo_count].saved);
}

static struct kv_value counter_value(int64_t n) {
    return (struct kv_value){.kind = KV_COUNTER, .counter = n};
}

static bool is_too_large(struct kv *kv, size_t value_bytes) {
    return kv_at_limit(kv, KV_LIMIT_VALUE_BYTES, value_bytes > kv->limits.value_bytes);
}

static enum kv_status put(struct kv *kv, const struct kv_entry *target, const struct kv_value *value) {
    if (is_too_large(kv, value->bytes.size)) return KV_TOO_LARGE;
    assert(value->kind != KV_ABSENT);
    kv_begin_change(kv, target);
    end_change(kv, target, value, kv_value_hash(value));
    return KV_OK;
}

static enum kv_status delete_key(struct kv *kv, const struct kv_entry *target, struct kv_value *answer) {
    *answer = counter_value(kv_exists(target));
    if (!kv_exists(target)) return KV_OK;
    kv_begin_change(kv, target);
    end_change(kv, target, &(struct kv_value){.kind = KV_ABSENT}, 0);
    return KV_OK;
}

bool kv_value_equal(const struct kv_value *a, const struct kv_value *b) {
    return a->kind == b->kind && a->counter == b->counter && bytes_equal(a->bytes, b->bytes);
}

static enum kv_status cas(struct kv *kv, const struct kv_entry *target, const struct kv_op *op,
                          struct kv_value *answer) {
    if (is_too_large(kv, op->value.bytes.size)) return KV_TOO_LARGE;
    struct kv_value current = target->row.value;
    if (!kv_value_equal(&current, &op->expected)) {
        *answer = current;
        return KV_CAS_MISMATCH;
    }
    return put(kv, target, &op->value);
}

static enum kv_status append(struct kv *kv, const struct kv_entry *target, int64_t element, struct kv_value *answer) {
    if (kv_exists(target) && target->row.value.kind != KV_LIST) return KV_WRONG_TYPE;
    size_t length = target->row.value.bytes.size / sizeof element;
    if (is_too_large(kv, (length + 1) * sizeof element)) return KV_TOO_LARGE;
    *answer = counter_value((int64_t)length + 1);
    if (!kv_exists(target))
        return put(kv, target, &(struct kv_value){.kind = KV_LIST, .bytes = bytes_of(&element, sizeof element)});
    struct buffer *list = &kv_begin_change(kv, target)->value;
    buffer_append(list, &element, sizeof element);
    end_change(kv, target, &(struct kv_value){.kind = KV_LIST, .bytes = bytes_of(list->data, list->size)},
               hash_mix(target->value_hash, (uint64_t)element));
    return KV_OK;
}

/* A set is a list without repetitions. */
static enum kv_status set_add(struct kv *kv, const struct kv_entry *target, int64_t element, struct kv_value *answer) {
    bool list = target->row.value.kind == KV_LIST;
    size_t size = list ? target->row.value.bytes.size : 0;
    for (size_t at = 0; at < size; at += sizeof element) {
        if (memcmp(target->row.value.bytes.data + at, &element, sizeof element) != 0) continue;
        *answer = counter_value((int64_t)(size / sizeof element));
        return KV_OK;
    }
    return append(kv, target, element, answer);
}

static enum kv_status add(struct kv *kv, const struct kv_entry *target, int64_t delta, struct kv_value *answer) {
    if (kv_exists(target) && target->row.value.kind != KV_COUNTER) return KV_WRONG_TYPE;
    int64_t sum;
    if (ckd_add(&sum, target->row.value.counter, delta)) return KV_TOO_LARGE;
    *answer = counter_value(sum);
    return put(kv, target, answer);
}

/* Runs one operation. The answer may point into the store: it is good until the next one. */
static enum kv_status run_op(struct kv *kv, const struct kv_op *op, struct kv_value *answer) {
    *answer = (struct kv_value){.kind = KV_ABSENT};
    if (op->key.size > KV_KEY_BYTES_MAX) return KV_TOO_LARGE;
    struct kv_entry target = kv_table_get(&kv->table, op->key);
    switch (op->f) {
    case OP_READ: *answer = target.row.value; return KV_OK;
    case OP_WRITE: return put(kv, &target, &op->value);
    case OP_DELETE: return delete_key(kv, &target, answer);
    case OP_CAS: return cas(kv, &target, op, answer);
    case OP_APPEND: return append(kv, &target, op->value.counter, answer);
    case OP_SET_ADD: return set_add(kv, &target, op->value.counter, answer);
    case OP_ADD: return add(kv, &target, op->value.counter, answer);
    default: return kv_is_primitive(op->f) ? kv_run_primitive(kv, &target, op, answer) : KV_BAD_COMMAND;
    }
}

static void push_value(struct buffer *b, const struct kv_value *v) {
    size_t size = kv_value_encoded_size(v);
    buffer_reserve(b, size);
    struct codec c = codec_writer(b->data + b->size, size);
    kv_code_value(&c, (struct kv_value *)v);
    b->size += size;
}

static void begin_result(struct kv *kv) {
    kv->result.size = 0;
    kv->revision_given = 0;
    kv->revision_answers_count = 0;
    buffer_reserve(&kv->result, KV_RESULT_HEADER_BYTES);
    kv->result.size = KV_RESULT_HEADER_BYTES;
}

/* The header goes in last: it holds the outcome. */
static void end_result(struct kv *kv, enum kv_status status, uint8_t failed_at, uint8_t values_count,
                       uint64_t session) {
    struct kv_result r; /* not cleared: its values are large, and in the buffer already */
    r.status = (uint8_t)status;
    r.failed_at = failed_at;
    r.revision = kv->partial_order ? kv->revision_given : kv->revision;
    r.session = session;
    r.values_count = values_count;
    struct codec c = codec_writer(kv->result.data, KV_RESULT_HEADER_BYTES);
    kv_code_result_header(&c, &r);
    assert(!c.out.failed && c.out.size == KV_RESULT_HEADER_BYTES);
}

static void answer_status(struct kv *kv, enum kv_status status) {
    begin_result(kv);
    end_result(kv, status, 0, 0, 0);
}

/* A later operation of the command may have been the first to change something. */
static void answer_revisions(struct kv *kv) {
    struct kv_value revision = counter_value((int64_t)kv->revision);
    for (uint32_t i = 0; i < kv->revision_answers_count; i++) {
        struct codec c = codec_writer(kv->result.data + kv->revision_answers[i], kv_value_encoded_size(&revision));
        kv_code_value(&c, &revision);
    }
}

static void push_absent(struct kv *kv, uint8_t count) {
    for (uint8_t i = 0; i < count; i++) push_value(&kv->result, &(struct kv_value){});
}

static void answer_failure(struct kv *kv, enum kv_status status, uint8_t failed_at, const struct kv_value *current) {
    begin_result(kv);
    if (status == KV_CAS_MISMATCH) {
        push_absent(kv, failed_at);
        push_value(&kv->result, current);
    }
    roll_back(kv);
    end_result(kv, status, failed_at, status == KV_CAS_MISMATCH ? failed_at + 1 : 0, 0);
}

static uint8_t place_of_else(const struct kv_command *c) {
    uint8_t at = 0;
    while (at < c->ops_count && c->ops[at].f != KV_ELSE) at++;
    return at;
}

static void commit(struct kv *kv) {
    kv->revision += kv->undo_count > 0;
    answer_revisions(kv);
    if (kv->detailed) kv_note_changes(kv);
    kv->undo_count = 0;
}

/* Runs the operations from begin to end. Returns false if one failed. The result then reports the failure, unless it
 * was a comparison with an ELSE, in which case nothing has changed. */
static bool run_branch(struct kv *kv, const struct kv_command *c, uint8_t begin, uint8_t end, bool other_branch) {
    bool half = kv->planted.half_after_restart && kv->restarted && c->ops_count > 1;
    for (uint8_t i = begin; i < end; i++) {
        struct kv_value answer;
        if (half && i > 0 && kv->undo_count) { /* something was written, and the rest is lost */
            push_absent(kv, 1);
            kv->restarted = false;
            continue;
        }
        if (kv->planted.skip_else && begin > 0 && c->ops[i].f == OP_WRITE) {
            push_absent(kv, 1);
            continue;
        }
        enum kv_status status = run_op(kv, &c->ops[i], &answer);
        if (status == KV_COMPACTED && kv->planted.apply_refused && run_branch(kv, c, i + 1, end, false)) commit(kv);
        if (status == KV_OK) {
            if (c->ops[i].f == KV_REVISION) kv->revision_answers[kv->revision_answers_count++] = kv->result.size;
            push_value(&kv->result, &answer);
            continue;
        }
        kv->branch_left = other_branch && status == KV_CAS_MISMATCH;
        if (kv->branch_left)
            roll_back(kv);
        else
            answer_failure(kv, status, i, &answer);
        return false;
    }
    return true;
}

static void run_ops(struct kv *kv, const struct kv_command *c) {
    uint8_t other = place_of_else(c);
    begin_result(kv);
    kv->branch_left = false;
    if (run_branch(kv, c, 0, other, other < c->ops_count)) {
        push_absent(kv, c->ops_count - other);
    } else {
        if (!kv->branch_left) return;
        begin_result(kv);
        push_absent(kv, other);
        push_value(&kv->result, &(struct kv_value){.kind = KV_COUNTER, .counter = 1});
        if (!run_branch(kv, c, other + 1, c->ops_count, false)) return;
    }
    commit(kv);
    end_result(kv, KV_OK, 0, c->ops_count, 0);
}

/* The limit depends only on the command, so a log that earlier releases could serve is applied as they apply it. */
static void open_session(struct kv *kv, uint64_t sequence) {
    struct kv_sessions *s = &kv->sessions;
    uint32_t limit = kv->partial_order || sequence > KV_SESSIONS_MAX ? KV_SESSIONS_RAISED_MAX : KV_SESSIONS_MAX;
    if (limit > kv->limits.sessions) limit = kv->limits.sessions;
    if (kv->partial_order && sequence == 0 && s->count - s->replica_count >= KV_SESSIONS_MAX) {
        answer_status(kv, KV_TOO_LARGE);
        return;
    }
    bool has_number = kv->partial_order && (sequence & KV_REPLICA_SESSION);
    uint32_t count_before = s->count;
    const struct kv_session *session = kv_session_open(s, has_number ? sequence : s->id_last + 1, limit);
    kv_at_limit(kv, KV_LIMIT_SESSIONS, s->count == count_before);
    begin_result(kv);
    end_result(kv, KV_OK, 0, 0, session->id);
}

/* See kv_sequence_base. */
static bool belongs_to_another_client(const struct kv_session *session, uint64_t sequence) {
    bool tagged = (session->sequence | sequence) & KV_SEQUENCE_TAGGED;
    return tagged && session->sequence != 0 && session->sequence >> 32 != sequence >> 32;
}

static void run_in_session(struct kv *kv, const struct kv_command *c) {
    struct kv_session *session = kv_session_find(&kv->sessions, c->session);
    if (!session || belongs_to_another_client(session, c->sequence)) {
        answer_status(kv, KV_NO_SESSION);
        return;
    }
    kv_session_touch(&kv->sessions, session);
    if (c->sequence > session->sequence) {
        run_ops(kv, c);
        kv_session_store(&kv->sessions, session, c->sequence, bytes_of(kv->result.data, kv->result.size));
        kv_at_limit(kv, KV_LIMIT_RESULT_BYTES, kv_sessions_trim(&kv->sessions, kv->limits.result_bytes));
        return;
    }
    kv_session_rehash(&kv->sessions, session);
    if (c->sequence == session->sequence && session->result.size) {
        kv->result.size = 0;
        buffer_append(&kv->result, session->result.data, session->result.size);
    } else {
        answer_status(kv, KV_STALE);
    }
}

static bool has_primitives(const struct kv_command *c) {
    for (uint8_t i = 0; i < c->ops_count; i++)
        if (kv_is_primitive(c->ops[i].f)) return true;
    return false;
}

static bool is_well_formed(const struct kv_command *c) {
    for (uint8_t i = 0; c->ops_count > 1 && i < c->ops_count; i++)
        if (kv_stands_alone(c->ops[i].f)) return false;
    return true;
}

static size_t copy_result(const struct kv *kv, uint8_t *out, size_t capacity) {
    if (kv->result.size > capacity) return 0;
    memcpy(out, kv->result.data, kv->result.size);
    return kv->result.size;
}

size_t kv_apply(struct kv *kv, struct bytes command, uint8_t *out, size_t capacity) {
    struct kv_command c;
    bool known = kv_command_decode(command, &c) && is_well_formed(&c);
    if (known && has_primitives(&c)) kv_begin_details(kv);
    if (!known)
        answer_status(kv, KV_BAD_COMMAND);
    else if (c.session != 0)
        run_in_session(kv, &c);
    else if (c.ops_count == 0)
        open_session(kv, c.sequence);
    else
        run_ops(kv, &c);
    /* The command takes effect even if the caller has no room for the result. */
    return copy_result(kv, out, capacity);
}

bool kv_can_read(const struct kv *kv, const struct kv_command *c) {
    return kv->detailed || kv->partial_order || !has_primitives(c);
}

size_t kv_read(struct kv *kv, struct bytes command, uint8_t *out, size_t capacity) {
    struct kv_command c;
    if (!kv_command_decode(command, &c) || !kv_command_reads_only(&c) || !kv_can_read(kv, &c)) {
        answer_status(kv, KV_BAD_COMMAND);
        return copy_result(kv, out, capacity);
    }
    begin_result(kv);
    kv->revision_given = kv->revision;
    enum kv_status status = KV_OK;
    uint8_t i = 0;
    for (; i < c.ops_count; i++) {
        struct kv_value answer;
        status = run_op(kv, &c.ops[i], &answer);
        if (status != KV_OK) break;
        push_value(&kv->result, &answer);
    }
    if (status != KV_OK) begin_result(kv);
    end_result(kv, status, status == KV_OK ? 0 : i, status == KV_OK ? c.ops_count : 0, 0);
    return copy_result(kv, out, capacity);
}

size_t kv_refusal(const struct kv *kv, const struct kv_command *c, uint8_t *out, size_t capacity) {
    if (!kv->planted.refuse_cas_unordered || c->ops_count != 1 || c->ops[0].f != OP_CAS) return 0;
    struct kv_entry target = kv_table_get(&kv->table, c->ops[0].key);
    struct kv_value current = target.row.value;
    if (kv_value_equal(&current, &c->ops[0].expected)) return 0;
    struct kv_result result = {.status = KV_CAS_MISMATCH, .revision = kv->revision, .values_count = 1};
    result.values[0] = current;
    return kv_result_encode(&result, out, capacity);
}

bool kv_has_passed(const struct kv *kv, struct bytes command) {
    struct kv_command_head c = kv_command_head(command);
    const struct kv_session *session = c.session ? kv_session_find(&kv->sessions, c.session) : nullptr;
    return session && c.sequence <= session->sequence;
}

bool kv_exceeds_quota(struct kv *kv, const struct kv_command *c, uint64_t quota_bytes) {
    if (kv->table.rows_bytes + kv->sessions.results_bytes < quota_bytes) return false;
    const struct kv_session *session = c->session ? kv_session_find(&kv->sessions, c->session) : nullptr;
    if (session && session->sequence == c->sequence) return false; /* a retry only fetches its result */
    for (uint8_t i = 0; i < c->ops_count; i++) {
        uint8_t f = c->ops[i].f;
        if (kv_at_limit(kv, KV_LIMIT_QUOTA_BYTES, f != OP_READ && f != OP_DELETE && !kv_is_primitive(f))) return true;
    }
    return false;
}

static uint32_t touch(struct footprint *out, uint32_t count, uint64_t key, bool reads_only) {
    for (uint32_t i = 0; i < count; i++) {
        if (out[i].key != key) continue;
        out[i].reads_only &= reads_only;
        return count;
    }
    out[count] = (struct footprint){key, reads_only};
    return count + 1;
}

static_assert(KV_OPS_MAX + 2 <= FOOTPRINT_MAX, "a footprint has room for what a command touches");

static uint64_t session_hash(uint64_t session) {
    return hash_mix(UINT64_C(0x73657373), session);
}

uint32_t kv_footprint(struct bytes command, struct footprint out[FOOTPRINT_MAX]) {
    struct kv_command c;
    uint32_t count = 0;
    if (!kv_command_decode(command, &c)) return 0;

    bool opens = kv_command_opens_session(&c);
    uint64_t session = opens ? c.sequence : c.session;
    if (session & KV_REPLICA_SESSION) {
        count = touch(out, count, session_hash(kv_session_position(session)), false);
    } else if (opens) { /* writes session 0, so that numbers are assigned in one order */
        count = touch(out, count, session_hash(0), false);
    } else if (session != 0) { /* reads session 0, so that it follows its opening */
        count = touch(out, count, session_hash(0), true);
        count = touch(out, count, session_hash(session), false);
    }
    for (uint8_t i = 0; i < c.ops_count; i++)
        count = touch(out, count, kv_key_hash(c.ops[i].key), c.ops[i].f == OP_READ || c.ops[i].f == KV_COMPARE);
    return count;
}

struct kv *kv_new(const struct kv_rules *rules) {
    struct kv *kv = xcalloc(1, sizeof *kv);
    if (rules) kv->planted = *rules;
    kv_set_limits(kv, &(struct store_limits){});
    return kv;
}

static uint32_t lowered(uint32_t limit, uint32_t usual) {
    assert(limit <= usual);
    return limit ? limit : usual;
}

void kv_set_limits(struct kv *kv, const struct store_limits *l) {
    assert(kv->table.count == 0 && kv->sessions.count == 0);
    kv->limits = (struct store_limits){.sessions = lowered(l->sessions, KV_SESSIONS_RAISED_MAX),
                                       .result_bytes = lowered(l->result_bytes, KV_SESSION_RESULTS_BYTES_MAX),
                                       .leases = lowered(l->leases, KV_LEASES_MAX),
                                       .changes = lowered(l->changes, KV_CHANGES_MAX),
                                       .change_bytes = lowered(l->change_bytes, KV_CHANGES_BYTES_MAX),
                                       .answer_bytes = lowered(l->answer_bytes, KV_ROWS_BYTES_MAX),
                                       .value_bytes = lowered(l->value_bytes, KV_VALUE_BYTES_MAX)};
}

uint32_t kv_take_limits_reached(struct kv *kv) {
    uint32_t reached = kv->limits_reached;
    kv->limits_reached = 0;
    return reached;
}

void kv_set_partial_order(struct kv *kv, bool on) {
    kv->partial_order = kv->sessions.partial_order = on;
}

void kv_clear(struct kv *kv) {
    kv->revision = 0;
    kv->detailed = false;
    kv->restarted = true;
    kv_table_clear(&kv->table);
    kv_parts_begin(kv);
    kv_sessions_clear(&kv->sessions);
    kv_leases_clear(&kv->leases);
    kv_changes_clear(&kv->changes);
}

void kv_free(struct kv *kv) {
    if (!kv) return;
    kv_table_clear(&kv->table);
    free(kv->parts.ends);
    kv_sessions_free(&kv->sessions);
    kv_leases_free(&kv->leases);
    kv_changes_free(&kv->changes);
    buffer_free(&kv->rows);
    for (size_t i = 0; i < KV_OPS_MAX; i++) buffer_free(&kv->undo[i].value);
    buffer_free(&kv->result);
    free(kv);
}

uint64_t kv_revision(const struct kv *kv) {
    return kv->revision;
}

uint64_t kv_hash(const struct kv *kv) {
    uint64_t sessions = hash_mix(hash_mix(kv->sessions.hash, kv->sessions.id_last), kv->sessions.clock);
    uint64_t table = kv->detailed ? kv->table.detailed_hash : kv->table.hash;
    uint64_t hash = hash_mix(hash_mix(table, kv->revision), sessions);
    uint64_t changes = hash_mix(kv->changes.hash, kv->changes.compacted);
    return kv->detailed ? hash_mix(hash_mix(hash, hash_mix(kv->leases.hash, kv->leases.stamp_last)), changes) : hash;
}
