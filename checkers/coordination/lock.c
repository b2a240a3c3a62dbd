/* Reads the operations of locks, and checks locks that anyone may release, and fencing tokens.
 *
 * All acquires are interchangeable, and so are all releases, so one sweep over the events decides a mutex. Each
 * operation takes effect as late as possible, at its completion. If it is blocked there, the open operation of the
 * other kind that completes first takes effect before it. This choice is safe: in any valid order, that operation can
 * be swapped with the one that the order used.
 *
 * The holder of a lease can lose it at any time, so only the tokens can be checked. A token granted before another
 * acquire began must be smaller, and a resource must not accept a smaller token after a greater one. */
#include "checkers/coordination/lock_internal.h"

static bool is_pair_with_key(const struct history *h, struct value v, const char *name) {
    return is_pair(v) && history_value_is(h, h->pool[v.first], name);
}

bool lock_parse_result(const struct history *h, struct value v, struct value *client, int64_t *token) {
    if (v.kind != VALUE_LIST) return false;
    const struct value *parts = list_items(h, v);
    struct value named = VALUE_OF_NIL;
    int64_t fence = 0;
    if (v.size == 3 && history_integer(h, parts[1], &fence)) named = parts[0];
    for (uint32_t i = 0; i < v.size && parts[i].kind == VALUE_LIST; i++) {
        if (is_pair_with_key(h, parts[i], "client")) named = h->pool[parts[i].first + 1];
        if (is_pair_with_key(h, parts[i], "fence") && !history_integer(h, h->pool[parts[i].first + 1], &fence))
            return false;
    }
    if (!value_is_scalar(named)) return false;
    *client = named;
    *token = fence ? fence : NO_TOKEN;
    return true;
}

bool lock_parse_token(const struct history *h, uint32_t op, bool acquires, int64_t *token) {
    struct value v = acquires ? h->result[op] : h->argument[op], client;
    return history_integer(h, v, token) || lock_parse_result(h, v, &client, token);
}

static bool lock_read(struct lock *l, struct lock_check *c, const uint32_t *ops, uint32_t count) {
    const struct history *h = c->k.h;
    struct memory *m = &c->k.memory;
    uint32_t *kept = memory_take(m, count, sizeof *kept), n = 0;
    *l = (struct lock){.h = h, .roles = memory_take(m, count, 1)};
    l->tokens = c->kind->tokens ? memory_zeros(m, count, sizeof *l->tokens) : nullptr;
    if (c->k.budget.state != BUDGET_LEFT) return false;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        uint8_t role = c->k.roles[h->f[op]];
        if (h->status[op] == OP_FAIL || (role == LOCK_USE && history_value_is(h, h->result[op], "false"))) continue;
        if (l->tokens && role != LOCK_RELEASE && h->status[op] == OP_OK)
            lock_parse_token(h, op, role == LOCK_ACQUIRE, &l->tokens[n]);
        l->roles[n] = role;
        kept[n++] = op;
    }
    return timeline_make(&l->t, h, kept, n, m);
}

struct mutex {
    const struct lock *l;
    struct heap open[2]; /* open releases [0] and acquires [1], by completion; may include applied ones */
    uint8_t *done;
    uint32_t holder; /* the acquire that holds the lock, or NONE */
};

static void apply_to_mutex(struct mutex *m, uint32_t i) {
    m->done[i] = 1;
    m->holder = lock_acquires(m->l, i) ? m->l->t.ops[i] : NONE;
}

/* Applies the open acquire (or release) that completes first. Returns false if there is none. */
static bool apply_earliest_open(struct mutex *m, bool acquires) {
    while (m->open[acquires].count) {
        uint32_t i = (uint32_t)heap_pop(&m->open[acquires]).payload;
        if (m->done[i]) continue;
        apply_to_mutex(m, i);
        return true;
    }
    return false;
}

static void complete_on_mutex(struct mutex *m, uint32_t i, struct finding *f) {
    uint32_t op = m->l->t.ops[i];
    bool acquires = lock_acquires(m->l, i), blocked = acquires == (m->holder != NONE);
    if (!blocked || apply_earliest_open(m, !acquires))
        apply_to_mutex(m, i);
    else
        buffer_printf(finding_start(f, 0, acquires ? CAUSE_MUTUAL_EXCLUSION : CAUSE_UNHELD_RELEASE, OPS(m->holder, op)),
                      "client %s %s", client_of_op(m->l->h, op).text,
                      acquires ? "acquired, but the lock was held, and no release could have taken effect by then"
                               : "released, but nobody could have held the lock");
}

static void check_exclusion(const struct lock *l, struct lock_check *c) {
    struct key_check *k = &c->k;
    struct mutex m = {.l = l, .done = memory_zeros(&k->memory, l->t.count, 1), .holder = NONE};
    if (!memory_claim(&k->memory, 2 * sizeof(struct heap_item) * (uint64_t)l->t.count)) return;
    for (uint32_t at = 0; at < l->t.positions && key_continues(k); at++) {
        uint32_t i = l->t.events[at] & ~EVENT_RETURN;
        if (!(l->t.events[at] & EVENT_RETURN))
            heap_push(&m.open[lock_acquires(l, i)],
                      (struct heap_item){.time_ns = l->t.returned[i], .sequence = i, .payload = i});
        else if (!m.done[i])
            complete_on_mutex(&m, i, &k->finding);
    }
    heap_free(&m.open[0]);
    heap_free(&m.open[1]);
}

void lock_report_tokens(const struct lock *l, uint32_t first, uint32_t second, struct finding *f) {
    uint32_t a = l->t.ops[first], b = l->t.ops[second];
    const char *done = lock_acquires(l, first) ? "granted" : "accepted by the resource";
    const char *to = lock_acquires(l, first) ? "to" : "from";
    struct buffer *line = finding_start(f, 0, CAUSE_FENCING_TOKEN, OPS(a, b));
    if (l->tokens[first] == l->tokens[second])
        buffer_printf(line, "token %" PRId64 " was %s twice", l->tokens[first], done);
    else
        buffer_printf(line, "token %" PRId64 " was %s after %" PRId64, l->tokens[second], done, l->tokens[first]);
    buffer_printf(line, ", %s client %s and then %s client %s", to, client_of_op(l->h, a).text, to,
                  client_of_op(l->h, b).text);
}

/* The rank of a grant is its token. */
static void find_duplicate_token(const struct lock *l, struct ranked_index *grants, uint32_t count,
                                 struct key_check *k) {
    if (!sort_within(&k->budget, grants, count, sizeof *grants, order_ranks)) return;
    for (uint32_t i = 1; i < count; i++) {
        if (grants[i].rank != grants[i - 1].rank) continue;
        lock_report_tokens(l, grants[i - 1].index, grants[i].index, &k->finding);
        return;
    }
}

/* Checks the tokens of one role. An acquire needs a new token, but a use may repeat one. */
static void check_tokens_increase(const struct lock *l, enum lock_role role, struct key_check *k) {
    struct ranked_index *grants = memory_take(&k->memory, l->t.count, sizeof *grants);
    uint32_t count = 0, greatest = NONE;
    for (uint32_t at = 0; at < l->t.positions && grants && !budget_spent(&k->budget); at++) {
        bool ends = l->t.events[at] & EVENT_RETURN;
        uint32_t i = l->t.events[at] & ~EVENT_RETURN;
        if (l->roles[i] != role || l->t.returned[i] == NONE || l->tokens[i] == NO_TOKEN) continue;
        int64_t token = l->tokens[i], most = greatest == NONE ? 0 : l->tokens[greatest];
        if (ends) {
            grants[count++] = (struct ranked_index){token, i};
            if (greatest == NONE || token > most) greatest = i;
        } else if (greatest != NONE && (most > token || (most == token && role == LOCK_ACQUIRE))) {
            lock_report_tokens(l, greatest, i, &k->finding);
            return;
        }
    }
    if (role == LOCK_ACQUIRE) find_duplicate_token(l, grants, count, k);
}

static void check_tokens(const struct lock *l, struct lock_check *c) {
    check_tokens_increase(l, LOCK_ACQUIRE, &c->k);
    if (!c->k.finding.line.size) check_tokens_increase(l, LOCK_USE, &c->k);
}

/* Counts the ok acquires. Returns false, and sets an unknown result, if an operation lacks a token that it needs. */
static bool count_acquires(const struct lock_check *c, uint64_t *acquired, struct check_result *out) {
    const struct history *h = c->k.h;
    int64_t token;
    bool any_token = false;
    for (uint32_t op = 0; op < h->count; op++) {
        uint8_t role = c->k.roles[h->f[op]];
        if (role == LOCK_RELEASE || h->status[op] != OP_OK) continue;
        *acquired += role == LOCK_ACQUIRE;
        if (!c->kind->tokens) continue;
        if (lock_parse_token(h, op, role == LOCK_ACQUIRE, &token)) {
            any_token |= token != NO_TOKEN;
            continue;
        }
        result_blame(out, op, "%s %u %s no integer token", history_function_name(h, h->f[op]), op,
                     role == LOCK_ACQUIRE ? "returned" : "has");
        return false;
    }
    if (c->kind->tokens && *acquired && !any_token) result_note(out, NOTE_WEAKER_CHECK, "no acquire returned a token");
    return true;
}

/* An acquire by itself cannot be wrong. A refusal of another shows that the lock excludes. */
static void judge_lock(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct lock_check *c = (struct lock_check *)k;
    struct lock l;
    uint32_t answers = 0, last = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (is_unknown_outcome(k->h, ops[i])) continue;
        answers++;
        last = ops[i];
    }
    c->lone_acquires += answers == 1 && k->h->status[last] == OP_OK && k->roles[k->h->f[last]] == LOCK_ACQUIRE;
    if (lock_read(&l, c, ops, count)) c->kind->decide(&l, c);
}

static void judge_locks(const void *what, const struct history *h, const struct check_options *o,
                        struct check_result *out) {
    struct lock_check c = {.kind = what};
    uint64_t acquired = 0;
    if (!key_check_start(&c.k, c.kind->name, c.kind->uses ? "acquire release use" : "acquire release", h, o, out))
        return;
    if (!count_acquires(&c, &acquired, out)) return;
    bool ready = c.kind->decide != check_ownership || owners_find(&c, out);
    bool valid = ready && key_check_all(&c.k, judge_lock, out) && owners_search(&c, o, out);
    element_table_free(&c.owners.names);
    memory_free(&c.owners.memory);
    if (!valid) return;
    result_left_out_quietly(out, c.lone_acquires, "acquires", "no other operation on the lock was answered");
    result_set_valid(out,
                     JUDGED(acquired - c.lone_acquires, c.lone_acquires == acquired && acquired
                                                            ? "locks with two answered operations"
                                                            : "successful acquires"),
                     "%" PRIu64 " acquire%s of %u lock%s", acquired, plural(acquired), c.k.keys, plural(c.k.keys));
    if (c.kind->permits == DEPTH_UNLIMITED && c.owners.held_max > 1)
        result_caveat(out, "an owner held a lock %" PRId64 " times at once, and no limit is set (%s:depth=N)",
                      c.owners.held_max, c.kind->name);
}

/* Returns whether the acquires answer 1 for yes and 0 for no, as GET_LOCK and SETNX do, and not with tokens. */
static bool lock_answers_one_or_zero(const struct history *h) {
    uint32_t first[2] = {NONE, NONE}, holder = NONE; /* the first acquire that may have got the lock */
    bool repeats_argument = true;
    for (uint32_t op = 0; op < h->count; op++) {
        int64_t answer;
        if (!has_name(h, op, "acquire") || h->status[op] == OP_FAIL) continue;
        if (h->status[op] != OP_OK && holder == NONE) holder = op;
        if (h->status[op] != OP_OK || h->result[op].kind == VALUE_NIL) continue;
        if (!history_integer(h, h->result[op], &answer) || answer < 0 || answer > 1) return false;
        if (first[answer] == NONE) first[answer] = op;
        repeats_argument &= history_value_equal(h, h->result[op], h->argument[op]);
    }
    if (first[1] < holder) holder = first[1];
    /* A 0 before all other acquires cannot be a refusal. It may be a token, or a C function's code for success. */
    return !repeats_argument && first[1] != NONE &&
           (first[0] == NONE || h->invoke_ns[holder] <= h->complete_ns[first[0]]);
}

/* Marks the operations that returned 0 or nil as failed, if others of their kind returned 1. Returns their number. */
static uint32_t fail_zero_answers(const struct history *h, uint8_t *status) {
    bool returned_one[FUNCTIONS_MAX] = {false};
    uint32_t failed = 0;
    int64_t answer;
    for (uint32_t op = 0; op < h->count; op++)
        returned_one[h->f[op]] |= status[op] == OP_OK && history_integer(h, h->result[op], &answer) && answer == 1;
    for (uint32_t op = 0; op < h->count; op++) {
        bool no = h->result[op].kind == VALUE_NIL || (history_integer(h, h->result[op], &answer) && answer == 0);
        if (status[op] != OP_OK || !no || !returned_one[h->f[op]]) continue;
        status[op] = OP_FAIL;
        failed++;
    }
    return failed;
}

const struct model_option permits_option = {
    .name = "permits", .doc = "the number of permits", .min = 1, .max = 1000000, .fallback = "2", .always_named = true};
const struct model_option amounts_option = {
    .name = "amounts",
    .doc = "whether a number as the value of an acquire or release says how many permits it takes or returns",
    .words = YES_OR_NO,
    .fallback = "yes"};
const struct model_option depth_option = {
    .name = "depth",
    .doc = "how many times the owner may hold the lock; no limit, or 2 if results name clients as in Hazelcast's test",
    .min = 1,
    .max = 1000000000};

static const struct lock_kind kinds[] = {
    {"mutex", check_exclusion},
    {"fenced-lock", check_tokens, .tokens = true},
    {"fencing", check_tokens, .tokens = true, .uses = true},
    {"owned-mutex", check_ownership},
    {"fenced-mutex", check_ownership, .tokens = true},
    {"reentrant-mutex", check_ownership, .reentrant = true},
    {"reentrant-fenced-mutex", check_ownership, .reentrant = true, .tokens = true},
    {"semaphore", check_ownership, .shared = true},
};

static uint32_t permits_of(const struct lock_kind *kind, const struct history *h, const struct check_options *o) {
    if (!kind->reentrant) return kind->shared ? option_value(o, &permits_option) : 1;
    if (option_given(o, &depth_option)) return option_value(o, &depth_option);
    return results_name_clients(h) ? 2 : DEPTH_UNLIMITED;
}

/* In Hazelcast's test, a value identifies its operation instead. */
static bool values_are_amounts(const struct history *h, const struct check_options *o) {
    int64_t amount;
    for (uint32_t op = 0; op < h->count; op++)
        if (history_integer(h, h->argument[op], &amount) && amount != 1)
            return option_given(o, &amounts_option) ? option_value(o, &amounts_option) : !results_name_clients(h);
    return false;
}

/*| @term mutex [checks/lock-models]
 *| A linearizable lock that has one holder at a time, and that anyone may release.
 *|
 *| In all lock models, an operation counts as failed if its type is `fail` or its result is `false`.
 *|
 *| In the models without tokens, `acquire` can also return 1 for success and 0 or `null` for failure, like Redis's
 *| `SETNX`. But if an `acquire` returned 0 before anyone could have held the lock, 0 may be a token or a code for
 *| success, so harrow does not take it as a refusal. */

/*| @term fenced-lock [checks/lock-models]
 *| A holder may lose the lock, but each `acquire` returns a greater token than any that was granted before it began. */

/*| @term fencing [checks/lock-models]
 *| Like `fenced-lock`, and the resource never accepts a `use` of a smaller token after a greater one. */

void check_lock(const char *name, const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct lock_kind *row = kinds;
    while (strcmp(row->name, name) != 0) row++;
    struct lock_kind kind = *row;
    kind.permits = permits_of(row, h, o);
    kind.amounts = kind.shared && values_are_amounts(h, o);
    const struct evidence e = {.check = judge_locks,
                               .what = &kind,
                               .object = kind.decide == check_ownership ? nullptr : name,
                               .words = KEEP_DETAIL};
    struct history answered = with_own_statuses(h);
    uint32_t failed = !kind.tokens && lock_answers_one_or_zero(h) ? fail_zero_answers(h, answered.status) : 0;
    check_answered(&answered, &e, o, out);
    free(answered.status);
    if (failed) result_caveat(out, "%u result%s of 0 or null taken to mean \"no\"", failed, plural(failed));
    if (kind.amounts && !option_given(o, &amounts_option))
        result_caveat(out, "values are taken as numbers of permits, unless amounts=no is set");
}
