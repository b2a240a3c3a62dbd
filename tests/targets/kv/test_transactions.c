/* Random commands on the store and on a simple model (store_model.h). After each command, they must agree on its
 * result, and on all keys, revisions, changes and leases. Half of the seeds have tiny limits. In between, the store is
 * replaced by one that is restored from its snapshot, or loaded from what it has saved. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/support.h"
#include "tests/targets/kv/store_model.h"

struct totals {
    uint32_t statuses[KV_STATUSES];
    uint32_t halfway[KV_STATUSES]; /* failures after a write of the same transaction */
    uint32_t overflows, second_branches, retries, limits_reached;
};

struct trial {
    struct prng random;
    struct model model;
    struct kv *kv;
    const struct kv_rules *rules;
    struct store_limits limits;
    struct buffer saved[STEPS];
    uint32_t saved_count;
    uint32_t plain_steps; /* the first commands have no primitives */
    struct totals *totals;
};

static uint32_t below(struct trial *t, uint64_t count) {
    return (uint32_t)prng_below(&t->random, count);
}

static struct kv_value number(int64_t n) {
    return (struct kv_value){.kind = KV_COUNTER, .counter = n};
}

static struct kv_value name_value(const char *name) {
    return (struct kv_value){.kind = KV_BYTES, .bytes = bytes_str(name)};
}

static int64_t draw_number(struct trial *t) {
    static const int64_t numbers[] = {0, 1, 1, 2, 3, -1, INT64_MAX, INT64_MIN};
    return numbers[below(t, sizeof numbers / sizeof *numbers)];
}

static struct kv_value draw_value(struct trial *t) {
    static const char text[] = "the quick brown fox jumps over the lazy dog";
    switch (below(t, 4)) {
    case 0: return (struct kv_value){.kind = KV_BYTES, .bytes = bytes_of(text + below(t, 2), below(t, 42))};
    case 1: return (struct kv_value){.kind = KV_LIST, .bytes = bytes_of(text, 8 * below(t, 4))};
    default: return number(draw_number(t));
    }
}

/* Mostly what the key holds, so that comparisons succeed. */
static struct kv_value draw_expected(struct trial *t, const struct model_value *v) {
    if (below(t, 4) == 0) return below(t, 4) ? draw_value(t) : (struct kv_value){};
    return (struct kv_value){v->kind, v->counter, bytes_of(arena_copy(&t->model.arena, v->bytes, v->size), v->size)};
}

static int64_t draw_revision(struct trial *t) {
    return (int64_t)(below(t, 4) ? t->model.revision + 1 - below(t, 8) : t->model.compacted - 1 + below(t, 3));
}

static void draw_comparison(struct trial *t, const struct model_row *row, struct kv_op *op) {
    const uint64_t fields[] = {0, row->version, row->created, row->changed, row->lease};
    uint32_t what = below(t, 5);
    op->value = number(below(t, 50) ? KV_COMPARED(what, below(t, 4)) : 99);
    op->expected = what ? number((int64_t)(fields[what] + below(t, 3) - 1)) : draw_expected(t, &row->value);
}

static struct kv_op draw_op(struct trial *t, bool is_plain) {
    static const uint8_t functions[] = {OP_READ,   OP_WRITE,   OP_WRITE,  OP_WRITE,   OP_DELETE,  OP_DELETE,   OP_CAS,
                                        OP_APPEND, OP_SET_ADD, OP_ADD,    KV_COMPARE, KV_COMPARE, KV_REVISION, KV_RANGE,
                                        KV_PAGE,   KV_CHANGES, KV_ATTACH, KV_ATTACH,  KV_LEASES,  KV_PAST,     KV_PAST};
    static const uint8_t long_key[KV_KEY_BYTES_MAX + 1];
    uint8_t f;
    do f = functions[below(t, sizeof functions)];
    while (is_plain && kv_is_primitive(f));

    const struct model_row *row = &t->model.data.rows[below(t, KEYS)];
    bool adds = f == OP_APPEND || f == OP_SET_ADD;
    if (adds && row->value.size > 24) f = OP_READ; /* keeps the lists within VALUE_BYTES */
    struct kv_op op = {f, below(t, 200) ? bytes_str(row->name) : bytes_of(long_key, sizeof long_key)};
    if (f == OP_WRITE || f == OP_CAS) op.value = draw_value(t);
    if (f == OP_CAS) op.expected = draw_expected(t, &row->value);
    if (f == OP_APPEND || f == OP_SET_ADD || f == OP_ADD) op.value = number(draw_number(t));
    if (f == KV_COMPARE) draw_comparison(t, row, &op);
    if (f == KV_RANGE || f == KV_PAGE) op.value = number(below(t, 4));
    if (f == KV_PAGE && below(t, 2)) op.expected = name_value(key_names[below(t, KEYS)]);
    if (f == KV_CHANGES || f == KV_PAST) op.value = number(draw_revision(t));
    if (f == KV_ATTACH) op.value = name_value(lease_names[below(t, LEASE_NAMES)]);
    return op;
}

static struct kv_op draw_lone_op(struct trial *t) {
    uint32_t l = below(t, LEASE_NAMES);
    struct bytes name = bytes_str(lease_names[l]);
    switch (below(t, 8)) {
    case 0: return (struct kv_op){KV_COMPACT, bytes_str(""), number(draw_revision(t))};
    case 1: return (struct kv_op){KV_KEEPALIVE, name};
    case 2: return (struct kv_op){KV_REVOKE, name};
    case 3: return (struct kv_op){KV_EXPIRE, name, number(t->model.leases[l].stamp - below(t, 2))};
    default: return (struct kv_op){KV_GRANT, name, number(100 * below(t, 8))};
    }
}

static struct kv_command draw_command(struct trial *t, bool is_plain) {
    struct kv_command c = {};
    if (below(t, 16) == 0) return c; /* opens a session */
    c.ops_count = (uint8_t)(1 + below(t, below(t, 8) ? 5 : KV_OPS_MAX));
    for (uint32_t i = 0, appends = 0; i < c.ops_count; i++) {
        c.ops[i] = draw_op(t, is_plain);
        if ((c.ops[i].f == OP_APPEND || c.ops[i].f == OP_SET_ADD) && ++appends > 8) c.ops[i].f = OP_ADD;
    }
    while (!is_plain && below(t, 3) == 0) c.ops[below(t, c.ops_count)] = (struct kv_op){KV_ELSE, bytes_str("")};
    if (!is_plain && below(t, 6) == 0) {
        if (below(t, 20)) c.ops_count = 1;
        c.ops[c.ops_count - 1] = draw_lone_op(t);
    }

    /* A retry has other operations than the first try, which shows that they do not run. */
    uint64_t opened = t->model.sessions_opened;
    if (opened && below(t, 2)) {
        c.session = opened + 1 - (below(t, 20) ? 1 + below(t, opened < 4 ? opened : 4) : 0);
        uint64_t last = t->model.sessions[c.session].sequence;
        c.sequence = below(t, 4) ? last + 1 + below(t, 2) : last - (last && below(t, 4) == 0);
        t->totals->retries += last && c.sequence == last;
    }
    return c;
}

static bool rows_agree(struct bytes rows, const struct model_answer *a) {
    struct kv_row is;
    for (const struct model_row *row = a->rows; row < a->rows + a->rows_count; row++)
        if (!kv_row_next(&rows, &is) || !bytes_equal(is.key, bytes_str(row->name)) || is.changed != row->changed ||
            is.created != row->created || is.version != row->version || is.lease != row->lease ||
            is.value.bytes.size > VALUE_BYTES || !same_value(model_value_of(is.value), row->value))
            return false;
    return rows.size == 0;
}

static bool answers_agree(struct kv_value is, const struct model_answer *a) {
    if (is.kind != a->value.kind) return false;
    if (is.kind == KV_ROWS) return rows_agree(is.bytes, a);
    return is.bytes.size <= VALUE_BYTES && same_value(model_value_of(is), a->value);
}

/* These functions return what differs, or NULL. */
static const char *compare_results(struct trial *t, const struct kv_command *c, const struct model_result *expected,
                                   bool as_read) {
    static uint8_t encoded[1 << 14], out[KV_RESULT_BYTES_MAX];
    struct bytes command = bytes_of(encoded, kv_command_encode(c, encoded, sizeof encoded));
    struct kv_result r;
    assert_true(command.size > 0);
    assert_true(kv_result_decode(bytes_of(out, (as_read ? kv_read : kv_apply)(t->kv, command, out, sizeof out)), &r));

    if (r.status != expected->status || r.failed_at != expected->failed_at) return "the status of a result";
    if (r.revision != expected->revision || r.session != expected->session) return "the revision or the session";
    if (r.values_count != expected->count) return "the number of answers";
    for (uint8_t i = 0; i < r.values_count; i++)
        if (!answers_agree(r.values[i], &expected->answers[i])) return "an answer";
    return nullptr;
}

static const char *compare_contents(struct trial *t) {
    struct kv_command c = {};
    for (int k = 0; k < KEYS; k++) {
        struct bytes key = bytes_str(key_names[k]);
        c.ops[c.ops_count++] =
            t->model.detailed ? (struct kv_op){KV_PAGE, key, number(1)} : (struct kv_op){OP_READ, key};
    }
    uint64_t recent = t->model.revision > t->model.compacted ? t->model.revision : t->model.compacted + 1;
    const int64_t starts[] = {0, (int64_t)recent, below(t, 8) ? 0 : (int64_t)t->model.compacted + 1};
    for (int i = 0; t->model.detailed && i < 3; i++)
        c.ops[c.ops_count++] = (struct kv_op){KV_CHANGES, bytes_str(""), number(starts[i])};
    if (t->model.detailed) c.ops[c.ops_count++] = (struct kv_op){KV_LEASES, bytes_str("")};

    struct model_result expected = model_run(&t->model, &c);
    return compare_results(t, &c, &expected, true) ? "the contents, the changes or the leases" : nullptr;
}

static struct kv *new_store(const struct trial *t) {
    struct kv *kv = kv_new(t->rules);
    kv_set_limits(kv, &t->limits);
    kv_set_whole_bytes_max(kv, 64);
    return kv;
}

static const char *restart(struct trial *t) {
    struct kv *next = new_store(t);
    struct buffer *saved = &t->saved[t->saved_count++];
    int failed = 0;
    if (below(t, 3) == 0) {
        kv_snapshot(t->kv, saved);
        struct bytes snapshot = bytes_of(saved->data, saved->size);
        struct kv_command write = {.ops_count = 1, .ops = {{OP_WRITE, bytes_str("a/1"), number(1)}}};
        uint8_t command[64], result[64]; /* the receiver of a snapshot has contents of its own */
        kv_apply(next, bytes_of(command, kv_command_encode(&write, command, sizeof command)), result, sizeof result);
        failed = !kv_can_restore(t->kv, snapshot) || kv_restore(next, snapshot, nullptr);
    } else {
        for (struct buffer *part = saved - kv_save(t->kv, saved); part <= saved && !failed; part++)
            failed = kv_load(next, bytes_of(part->data, part->size), part == saved, nullptr);
    }

    /* With a planted bug, the model must see the difference. */
    bool differs = !t->rules && (kv_hash(next) != kv_hash(t->kv) || kv_changes_hash(next) != kv_changes_hash(t->kv));
    t->totals->limits_reached |= kv_take_limits_reached(t->kv);
    kv_free(t->kv);
    t->kv = next;
    return failed ? "whether its snapshot is valid" : differs ? "the hash after a snapshot" : nullptr;
}

static void count_result(struct totals *n, const struct kv_command *c, const struct model_result *r) {
    bool has_written = false;
    for (uint8_t i = 0; i < r->failed_at; i++)
        has_written = c->ops[i].f == OP_WRITE || (has_written && c->ops[i].f != KV_ELSE);
    n->statuses[r->status]++;
    n->halfway[r->status] += has_written;
    n->overflows += has_written && r->status == KV_TOO_LARGE && c->ops[r->failed_at].f == OP_ADD;
    for (uint8_t i = 0; i < r->count; i++) n->second_branches += c->ops[i].f == KV_ELSE && r->answers[i].value.counter;
}

static const char *run_step(struct trial *t, uint32_t step) {
    struct kv_command c = draw_command(t, step < t->plain_steps);
    bool as_read = !c.session && kv_command_reads_only(&c) && kv_can_read(t->kv, &c) && below(t, 2);
    struct model_result expected = model_apply(&t->model, &c);
    if (!c.session)
        count_result(t->totals, &c, &expected); /* a retry has the result of another command */
    else
        t->totals->statuses[expected.status]++;

    const char *difference = compare_results(t, &c, &expected, as_read);
    if (!difference && below(t, 10) == 0) difference = restart(t);
    return difference ? difference : compare_contents(t);
}

/* Sets the limit of the store, and returns that of the model. */
static uint32_t draw_limit(struct trial *t, bool is_tiny, uint32_t *limit, uint32_t from, uint32_t to, uint32_t usual) {
    *limit = is_tiny && below(t, 2) ? from + below(t, 1 + below(t, to - from + 1)) : 0;
    return *limit ? *limit : usual;
}

static void draw_limits(struct trial *t, bool is_tiny) {
    struct store_limits *l = &t->limits, *m = &t->model.limits;
    m->sessions = draw_limit(t, is_tiny, &l->sessions, 1, 6, 1024);
    m->result_bytes = draw_limit(t, is_tiny, &l->result_bytes, 1, 600, 16 << 20);
    m->leases = draw_limit(t, is_tiny, &l->leases, 1, 2, 1024);
    m->changes = draw_limit(t, is_tiny, &l->changes, 1, 12, 4096);
    m->change_bytes = draw_limit(t, is_tiny, &l->change_bytes, 1, 1500, 8 << 20);
    m->answer_bytes = draw_limit(t, is_tiny, &l->answer_bytes, 1, 300, 32 << 10);
    m->value_bytes = draw_limit(t, is_tiny, &l->value_bytes, 8, below(t, 2) ? 40 : 300, 64 << 10);
}

static const char *run_seed(uint32_t seed, const struct kv_rules *rules, struct totals *totals, uint32_t *step) {
    struct trial *t = xcalloc(1, sizeof *t);
    t->rules = rules;
    t->totals = totals;
    prng_seed(&t->random, seed, 0);
    draw_limits(t, seed % 2);
    t->plain_steps = below(t, 30);
    for (int k = 0; k < KEYS; k++) t->model.data.rows[k].name = key_names[k];
    t->kv = new_store(t);

    const char *difference = nullptr;
    for (*step = 0; *step < STEPS && !(difference = run_step(t, *step)); ++*step) continue;

    totals->limits_reached |= kv_take_limits_reached(t->kv);
    kv_free(t->kv);
    for (uint32_t i = 0; i < t->saved_count; i++) buffer_free(&t->saved[i]);
    arena_free(&t->model.arena);
    free(t);
    return difference;
}

static void the_store_agrees_with_the_model(void **state) {
    struct totals n = {};
    for (uint32_t seed = first_seed(), step; seed < first_seed() + rounds(4000); seed++) {
        const char *difference = run_seed(seed, nullptr, &n, &step);
        if (difference) fail_msg("seed %u, command %u: the store and the model differ in %s", seed, step, difference);
    }

    for (int status = 0; status < KV_STATUSES; status++) assert_true(n.statuses[status] || status == KV_UNSUPPORTED);
    const int reasons[] = {KV_CAS_MISMATCH, KV_WRONG_TYPE, KV_TOO_LARGE, KV_NO_LEASE, KV_COMPACTED, KV_BAD_COMMAND};
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) assert_true(n.halfway[reasons[i]]);
    assert_true(n.overflows && n.second_branches && n.retries);
    assert_int_equal(n.limits_reached, (1u << KV_LIMIT_QUOTA_BYTES) - 1); /* replicas apply the quota */
}

/* These bugs are in the clients, the log, the replica or its clock. */
static bool is_outside_the_state_machine(const struct kv_rules *r) {
    return r->timeout_fails || r->admit_all || r->expire_locally || r->expire_at_failover || r->ignore_sync_errors ||
           r->trust_page_cache || r->refuse_torn_tail || r->skip_parent_sync;
}

static void the_model_finds_each_planted_bug(void **state) {
    for (const struct mutant *m = kv_mutants; m->id; m++) {
        if (is_outside_the_state_machine(m->kv_rules)) continue;
        uint32_t seed = 1, step;
        while (seed <= 200 && !run_seed(seed, m->kv_rules, &(struct totals){}, &step)) seed++;
        if (seed > 200) fail_msg("%s was not found", m->id);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_store_agrees_with_the_model),
        cmocka_unit_test(the_model_finds_each_planted_bug),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
