/* A simple model of the store, written from the comments of kv.h, for test_transactions.c. It shares no code with the
 * store. It is one flat struct: a transaction works on a copy, which replaces the original only if all steps succeed.
 * It keeps the contents of every revision, so it needs no log of changes to know the past. */
#pragma once

#include <assert.h>
#include <string.h>

#include "targets/kv/kv.h"

enum { KEYS = 6, LEASE_NAMES = 3, STEPS = 150, VALUE_BYTES = 96, CHANGES = 2 * KEYS * STEPS };
static const char *const key_names[KEYS] = {"", "a", "a/1", "a/2", "b", "b/1"}; /* ascending */
static const char *const lease_names[LEASE_NAMES] = {"x", "y", "z"};

struct model_value {
    uint8_t kind, size, bytes[VALUE_BYTES];
    int64_t counter;
};
struct model_row { /* all zero but the name, if the key is absent */
    const char *name;
    uint64_t changed, created, version, lease;
    struct model_value value;
};
struct model_answer {
    struct model_value value;
    uint32_t rows_count;
    struct model_row *rows; /* of KV_ROWS */
};
struct model_result {
    uint8_t status, failed_at, count;
    uint64_t revision, session;
    struct model_answer answers[KV_OPS_MAX];
};

struct model_data {
    struct model_row rows[KEYS];
    bool written[KEYS], deleted[KEYS]; /* by the present transaction */
};
struct model {
    struct store_limits limits; /* none is 0 */
    struct arena arena;         /* has the rows of answers */
    bool detailed;
    uint64_t revision, compacted;
    struct model_data data;
    struct model_value past[STEPS + 1][KEYS];
    struct model_row changes[CHANGES]; /* those after `compacted` */
    uint32_t changes_count;
    struct model_lease {
        int64_t ttl_ms, stamp; /* 0 if it does not exist */
    } leases[LEASE_NAMES];
    int64_t stamp_last;
    struct model_session {
        bool is_open;
        uint64_t sequence, used_at, result_bytes;
        struct model_result result;
    } sessions[STEPS + 1]; /* by number */
    uint64_t sessions_opened, clock;
};

static int index_of(const char *const *names, size_t count, struct bytes name) {
    size_t at = 0;
    while (at < count && !bytes_equal(bytes_str(names[at]), name)) at++;
    assert(at < count);
    return (int)at;
}

static struct model_value model_number(int64_t n) {
    return (struct model_value){.kind = KV_COUNTER, .counter = n};
}

static struct model_value model_value_of(struct kv_value v) {
    assert(v.bytes.size <= VALUE_BYTES);
    struct model_value out = {.kind = v.kind, .size = (uint8_t)v.bytes.size, .counter = v.counter};
    if (out.size) memcpy(out.bytes, v.bytes.data, out.size);
    return out;
}

static bool same_value(struct model_value a, struct model_value b) {
    return a.kind == b.kind && a.counter == b.counter && a.size == b.size && !memcmp(a.bytes, b.bytes, a.size);
}

static size_t bytes_of_value(struct model_value v) {
    return v.kind == KV_ABSENT ? 1 : v.kind == KV_COUNTER ? 9 : 5u + v.size;
}

static size_t bytes_of_rows(const struct model_row *rows, uint32_t count) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) bytes += 33 + strlen(rows[i].name) + bytes_of_value(rows[i].value);
    return bytes;
}

static bool has_prefix(const char *name, struct bytes prefix) {
    return strlen(name) >= prefix.size && !memcmp(name, prefix.data, prefix.size);
}

static void drop_changes(struct model *m, uint64_t revision) {
    if (revision > m->compacted) m->compacted = revision;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < m->changes_count; i++)
        if (m->changes[i].changed > m->compacted) m->changes[kept++] = m->changes[i];
    m->changes_count = kept;
}

static void add_change(struct model *m, struct model_row row) {
    if (!m->detailed || row.changed <= m->compacted) return;
    assert(m->changes_count < CHANGES);
    m->changes[m->changes_count++] = row;
    while (m->changes_count > 2 * m->limits.changes ||
           bytes_of_rows(m->changes, m->changes_count) > m->limits.change_bytes)
        drop_changes(m, m->changes[m->changes_count / 2].changed);
}

static void next_revision(struct model *m) {
    m->revision++;
    for (int k = 0; k < KEYS; k++) m->past[m->revision][k] = m->data.rows[k].value;
}

struct model_txn {
    struct model *m;
    struct model_data data;
    int order[KEYS], order_count; /* the keys, by their first write or attachment */
};

static void note_key(struct model_txn *t, int k) {
    for (int i = 0; i < t->order_count; i++)
        if (t->order[i] == k) return;
    t->order[t->order_count++] = k;
}

static enum kv_status model_write(struct model_txn *t, int k, struct model_value value) {
    if (value.size > t->m->limits.value_bytes) return KV_TOO_LARGE;
    struct model_row *row = &t->data.rows[k];
    uint64_t revision = t->m->revision + 1;
    bool goes_on = t->m->detailed && row->value.kind != KV_ABSENT;
    *row = (struct model_row){row->name, revision, goes_on ? row->created : revision, goes_on ? row->version + 1 : 1,
                              .value = value};
    t->data.written[k] = true;
    note_key(t, k);
    return KV_OK;
}

static enum kv_status model_append(struct model_txn *t, int k, const struct kv_op *op, struct model_value *answer) {
    struct model_value list = t->data.rows[k].value;
    if (list.kind != KV_ABSENT && list.kind != KV_LIST) return KV_WRONG_TYPE;
    *answer = model_number(list.size / 8);
    for (int at = 0; op->f == OP_SET_ADD && at < list.size; at += 8)
        if (!memcmp(list.bytes + at, &op->value.counter, 8)) return KV_OK;

    assert(list.size + 8 <= VALUE_BYTES);
    memcpy(list.bytes + list.size, &op->value.counter, 8);
    list.kind = KV_LIST;
    list.size += 8;
    answer->counter++;
    return model_write(t, k, list);
}

static enum kv_status model_compare(const struct model_row *row, const struct kv_op *op, struct model_value *answer) {
    if (op->value.counter > KV_COMPARED(KV_OF_LEASE, KV_GREATER)) return KV_BAD_COMMAND;
    const uint64_t fields[] = {0, row->version, row->created, row->changed, row->lease};
    int64_t what = op->value.counter / 4;
    struct model_value is = what == KV_OF_VALUE ? row->value : model_number((int64_t)fields[what]);
    struct model_value with = model_value_of(op->expected);
    bool numbers = is.kind == KV_COUNTER && with.kind == KV_COUNTER;
    const bool holds[] = {same_value(is, with), !same_value(is, with), numbers && is.counter < with.counter,
                          numbers && is.counter > with.counter};
    if (holds[op->value.counter % 4]) return KV_OK;
    *answer = is;
    return KV_CAS_MISMATCH;
}

static void begin_rows(struct model *m, struct model_answer *a, size_t room) {
    a->value.kind = KV_ROWS;
    a->rows = arena_alloc(&m->arena, room * sizeof *a->rows);
}

static enum kv_status model_range(struct model_txn *t, const struct kv_op *op, struct model_answer *a) {
    int after = op->f == KV_PAGE && op->expected.kind == KV_BYTES ? index_of(key_names, KEYS, op->expected.bytes) : -1;
    begin_rows(t->m, a, KEYS);
    for (int k = after + 1; k < KEYS && (op->value.counter <= 0 || a->rows_count < op->value.counter); k++) {
        if (t->data.rows[k].value.kind == KV_ABSENT || !has_prefix(key_names[k], op->key)) continue;
        a->rows[a->rows_count++] = t->data.rows[k];
        if (bytes_of_rows(a->rows, a->rows_count) > t->m->limits.value_bytes)
            return op->f == KV_PAGE ? KV_OK : KV_TOO_LARGE;
    }
    return KV_OK;
}

static void model_changes(struct model *m, const struct kv_op *op, struct model_answer *a) {
    if (op->value.counter <= (int64_t)m->compacted) {
        a->value = model_number((int64_t)m->compacted);
        return;
    }
    begin_rows(m, a, m->changes_count + 1);
    uint64_t upto = m->revision;
    for (const struct model_row *c = m->changes; c < m->changes + m->changes_count && c->changed <= upto; c++) {
        if (c->changed < (uint64_t)op->value.counter || !has_prefix(c->name, op->key)) continue;
        a->rows[a->rows_count++] = *c;
        if (bytes_of_rows(a->rows, a->rows_count) > m->limits.answer_bytes) upto = c->changed;
    }
    a->rows[a->rows_count++] = (struct model_row){"", .changed = upto};
}

/* The store no longer knows the value if the oldest change of the key that it keeps is later, and is not the key's
 * first version. */
static enum kv_status model_past(const struct model *m, int k, int64_t revision, struct model_value *answer) {
    if (revision < (int64_t)m->compacted || revision > (int64_t)m->revision) return KV_COMPACTED;
    const struct model_row *oldest = m->changes, *end = m->changes + m->changes_count;
    while (oldest < end && oldest->name != key_names[k]) oldest++;
    if (oldest < end && oldest->changed > (uint64_t)revision && oldest->version != 1) return KV_COMPACTED;
    *answer = m->past[revision][k];
    return KV_OK;
}

static void model_leases(struct model *m, struct model_answer *a) {
    begin_rows(m, a, LEASE_NAMES);
    for (int64_t stamp = 1; stamp <= m->stamp_last; stamp++)
        for (int l = 0; l < LEASE_NAMES; l++)
            if (m->leases[l].stamp == stamp)
                a->rows[a->rows_count++] =
                    (struct model_row){lease_names[l], .lease = hash_bytes(bytes_str(lease_names[l]), 0),
                                       .value = model_number(m->leases[l].ttl_ms)};
}

static enum kv_status model_step(struct model_txn *t, const struct kv_op *op, struct model_answer *a) {
    if (op->key.size > KV_KEY_BYTES_MAX) return KV_TOO_LARGE;
    int k = index_of(key_names, KEYS, op->key);
    struct model_row *row = &t->data.rows[k];
    switch (op->f) {
    case OP_READ: a->value = row->value; return KV_OK;
    case OP_CAS:
        if (op->value.bytes.size > t->m->limits.value_bytes) return KV_TOO_LARGE;
        if (same_value(row->value, model_value_of(op->expected))) return model_write(t, k, model_value_of(op->value));
        a->value = row->value;
        return KV_CAS_MISMATCH;
    case OP_WRITE: return model_write(t, k, model_value_of(op->value));
    case OP_DELETE:
        a->value = model_number(row->value.kind != KV_ABSENT);
        if (!a->value.counter) return KV_OK;
        *row = (struct model_row){row->name};
        t->data.deleted[k] = true;
        note_key(t, k);
        return KV_OK;
    case OP_APPEND:
    case OP_SET_ADD: return model_append(t, k, op, &a->value);
    case OP_ADD: {
        if (row->value.kind != KV_ABSENT && row->value.kind != KV_COUNTER) return KV_WRONG_TYPE;
        int64_t was = row->value.counter, by = op->value.counter;
        if (by > 0 ? was > INT64_MAX - by : was < INT64_MIN - by) return KV_TOO_LARGE;
        a->value = model_number(was + by);
        return model_write(t, k, a->value);
    }
    case KV_ATTACH:
        if (!t->m->leases[index_of(lease_names, LEASE_NAMES, op->value.bytes)].stamp || row->value.kind == KV_ABSENT)
            return KV_NO_LEASE;
        row->lease = hash_bytes(op->value.bytes, 0);
        note_key(t, k);
        return KV_OK;
    case KV_COMPARE: return model_compare(row, op, &a->value);
    case KV_RANGE:
    case KV_PAGE: return model_range(t, op, a);
    case KV_PAST: return model_past(t->m, k, op->value.counter, &a->value);
    case KV_CHANGES: model_changes(t->m, op, a); return KV_OK;
    case KV_LEASES: model_leases(t->m, a); return KV_OK;
    case KV_REVISION: a->value = model_number(0); return KV_OK; /* known only at the end */
    default: assert(op->f == KV_ELSE); return KV_OK;
    }
}

static void model_commit(struct model_txn *t) {
    struct model *m = t->m;
    if (!t->order_count) return;
    for (int k = 0; k < KEYS; k++) m->data.rows[k] = t->data.rows[k];
    next_revision(m);
    for (int i = 0; i < t->order_count; i++) {
        int k = t->order[i];
        if (t->data.deleted[k] && m->past[m->revision - 1][k].kind != KV_ABSENT)
            add_change(m, (struct model_row){key_names[k], .changed = m->revision});
        if (t->data.written[k] && t->data.rows[k].value.kind != KV_ABSENT) add_change(m, t->data.rows[k]);
    }
}

static struct model_result model_branch(struct model *m, const struct kv_command *c, uint8_t from, uint8_t to) {
    struct model_txn t = {m, m->data};
    struct model_result r = {.count = c->ops_count};
    for (uint8_t i = from; i < to; i++) {
        enum kv_status status = model_step(&t, &c->ops[i], &r.answers[i]);
        if (status == KV_OK) continue;
        struct model_result failure = {(uint8_t)status, i, status == KV_CAS_MISMATCH ? i + 1 : 0};
        failure.answers[i] = r.answers[i];
        return failure;
    }

    model_commit(&t);
    for (uint8_t i = from; i < to; i++)
        if (c->ops[i].f == KV_REVISION) r.answers[i].value.counter = (int64_t)m->revision;
    return r;
}

static void end_lease(struct model *m, int l) {
    bool any = false;
    for (struct model_row *row = m->data.rows; row < m->data.rows + KEYS; row++) {
        if (row->lease != hash_bytes(bytes_str(lease_names[l]), 0)) continue;
        *row = (struct model_row){row->name};
        add_change(m, (struct model_row){row->name, .changed = m->revision + 1});
        any = true;
    }
    if (any) next_revision(m);
    m->leases[l] = (struct model_lease){};
}

static enum kv_status model_alone(struct model *m, const struct kv_op *op, struct model_value *answer) {
    int64_t argument = op->value.counter;
    if (op->f == KV_COMPACT) {
        if (argument < 0 || argument > (int64_t)m->revision) return KV_TOO_LARGE;
        drop_changes(m, (uint64_t)argument);
        return KV_OK;
    }

    int l = index_of(lease_names, LEASE_NAMES, op->key);
    struct model_lease *lease = &m->leases[l];
    uint32_t count = 0;
    for (int i = 0; i < LEASE_NAMES; i++) count += m->leases[i].stamp != 0;
    if (op->f == KV_GRANT && lease->stamp) return KV_LEASE_EXISTS;
    if (op->f == KV_GRANT && (argument <= 0 || count == m->limits.leases)) return KV_TOO_LARGE;
    if (op->f == KV_GRANT) lease->ttl_ms = argument;
    if (op->f == KV_GRANT || op->f == KV_KEEPALIVE) {
        if (lease->ttl_ms) lease->stamp = ++m->stamp_last;
        *answer = model_number(lease->ttl_ms);
    } else {
        *answer = model_number(lease->stamp && (op->f == KV_REVOKE || argument == lease->stamp));
        if (answer->counter) end_lease(m, l);
    }
    return KV_OK;
}

static struct model_result model_run(struct model *m, const struct kv_command *c) {
    struct model_result r = {};
    uint8_t other = 0;
    while (other < c->ops_count && c->ops[other].f != KV_ELSE) other++;
    if (c->ops_count == 1 && kv_stands_alone(c->ops[0].f)) {
        r.status = (uint8_t)model_alone(m, &c->ops[0], &r.answers[0].value);
        r.count = r.status == KV_OK;
    } else {
        r = model_branch(m, c, 0, other);
    }
    if (r.status == KV_CAS_MISMATCH && other < c->ops_count) {
        r = model_branch(m, c, other + 1, c->ops_count);
        if (r.status == KV_OK) r.answers[other].value = model_number(1);
    }
    r.revision = m->revision;
    return r;
}

static void expire_sessions(struct model *m, uint64_t count_max, uint64_t bytes_max) {
    for (;;) {
        struct model_session *oldest = nullptr;
        uint64_t count = 0, bytes = 0;
        for (struct model_session *s = m->sessions; s <= m->sessions + m->sessions_opened; s++) {
            if (!s->is_open) continue;
            count++;
            bytes += s->result_bytes;
            if (!oldest || s->used_at < oldest->used_at) oldest = s;
        }
        if (count <= 1 || (count <= count_max && bytes <= bytes_max)) return;
        oldest->is_open = false;
    }
}

static struct model_result model_in_session(struct model *m, const struct kv_command *c) {
    struct model_session *s = &m->sessions[c->session];
    if (!s->is_open) return (struct model_result){KV_NO_SESSION, .revision = m->revision};
    s->used_at = ++m->clock;
    if (c->sequence == 0 || c->sequence < s->sequence) return (struct model_result){KV_STALE, .revision = m->revision};
    if (c->sequence == s->sequence) return s->result;

    s->sequence = c->sequence;
    s->result = model_run(m, c);
    s->result_bytes = 19;
    for (const struct model_answer *a = s->result.answers; a < s->result.answers + s->result.count; a++)
        s->result_bytes += bytes_of_value(a->value) + bytes_of_rows(a->rows, a->rows_count);
    expire_sessions(m, UINT64_MAX, m->limits.result_bytes);
    return s->result;
}

static struct model_result model_apply(struct model *m, const struct kv_command *c) {
    bool has_primitive = false;
    for (uint8_t i = 0; i < c->ops_count; i++) {
        if (c->ops_count > 1 && kv_stands_alone(c->ops[i].f))
            return (struct model_result){KV_BAD_COMMAND, .revision = m->revision};
        has_primitive |= kv_is_primitive(c->ops[i].f);
    }
    if (has_primitive && !m->detailed) {
        m->detailed = true;
        m->compacted = m->revision;
    }
    if (c->session) return model_in_session(m, c);
    if (c->ops_count) return model_run(m, c);

    m->sessions[++m->sessions_opened] = (struct model_session){true, .used_at = ++m->clock};
    expire_sessions(m, m->limits.sessions, UINT64_MAX);
    return (struct model_result){KV_OK, .revision = m->revision, .session = m->sessions_opened};
}
