/* Checks locks and semaphores that anyone may release, and fencing tokens.
 *
 * A semaphore is a number between zero and its permits. All acquires are interchangeable, and so are all releases, so
 * one sweep over the events decides it. Each operation takes effect as late as possible, at its completion. If it is
 * blocked there, the open operation of the other kind that completes first takes effect before it. This choice is safe:
 * in any valid order, that operation can be swapped with the one that the order used.
 *
 * The holder of a lease can lose it at any time, so only the tokens can be checked. A token granted before another
 * acquire began must be smaller, and a resource must not accept a smaller token after a greater one. */
#include "checkers/coordination/lock_internal.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *const functions[] = {"acquire", "release", NULL};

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
    *l = (struct lock){.h = h};
    l->ops = memory_take(m, count, sizeof *l->ops);
    l->roles = memory_take(m, count, 1);
    l->tokens = c->kind->tokens ? memory_zeros(m, count, sizeof *l->tokens) : NULL;
    l->invoked = memory_take(m, count, sizeof *l->invoked);
    l->returned = memory_take(m, count, sizeof *l->returned);
    l->event = memory_take(m, 2 * (uint64_t)count, sizeof *l->event);
    if (c->k.budget.state != BUDGET_LEFT) return false;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        uint8_t role = c->k.roles[h->f[op]];
        if (h->status[op] == OP_FAIL || (role == LOCK_USE && history_value_is(h, h->result[op], "false"))) continue;
        if (l->tokens && role != LOCK_RELEASE && h->status[op] == OP_OK)
            lock_parse_token(h, op, role == LOCK_ACQUIRE, &l->tokens[l->count]);
        l->roles[l->count] = role;
        l->ops[l->count++] = op;
    }
    l->positions = l->count + order_events(h, l->ops, l->count, l->invoked, l->returned);
    for (uint32_t i = 0; i < l->count; i++) {
        l->event[l->invoked[i]] = i;
        if (l->returned[i] != NONE) l->event[l->returned[i]] = i + l->count;
    }
    return true;
}

struct semaphore {
    const struct lock *l;
    struct heap open[2]; /* open releases [0] and acquires [1], by completion; may include applied ones */
    uint8_t *done;
    uint32_t permits, held;
    uint32_t *granted; /* acquires that have taken effect, in order */
    uint32_t granted_count;
};

static void apply_to_semaphore(struct semaphore *s, uint32_t i) {
    s->done[i] = 1;
    if (lock_acquires(s->l, i)) {
        s->held++;
        s->granted[s->granted_count++] = i;
    } else {
        s->held--;
    }
}

/* Applies the open acquire (or release) that completes first. Returns false if there is none. */
static bool apply_earliest_open(struct semaphore *s, bool acquires) {
    while (s->open[acquires].count) {
        uint32_t i = (uint32_t)heap_pop(&s->open[acquires]).payload;
        if (s->done[i]) continue;
        apply_to_semaphore(s, i);
        return true;
    }
    return false;
}

static void report_blocked_operation(const struct semaphore *s, uint32_t i, struct finding *f) {
    const struct lock *l = s->l;
    bool acquires = lock_acquires(l, i);
    f->anomaly = acquires ? ACQUIRED_WHILE_HELD : RELEASED_UNHELD;
    buffer_printf(&f->line, "%s: client %u %s, but ", show_key(l->h, l->h->key[l->ops[i]]).text,
                  (unsigned)l->h->process[l->ops[i]], acquires ? "acquired" : "released");
    if (acquires && s->permits == 1)
        buffer_printf(&f->line, "the lock was held, and no release could have taken effect by then");
    else if (acquires)
        buffer_printf(&f->line, "all %u permits were taken, and no release could have taken effect by then",
                      s->permits);
    else
        buffer_printf(&f->line, "nobody could have held the lock");
    for (uint32_t k = 0; acquires && k < s->permits; k++) finding_op(f, l->ops[s->granted[s->granted_count - 1 - k]]);
    finding_op(f, l->ops[i]);
}

static void sweep_semaphore_events(struct semaphore *s, struct budget *b, struct finding *f) {
    const struct lock *l = s->l;
    for (uint32_t at = 0; at < l->positions; at++) {
        uint32_t i = l->event[at];
        if (budget_spent(b)) return;
        if (i < l->count) {
            heap_push(&s->open[lock_acquires(l, i)],
                      (struct heap_item){.time_ns = l->returned[i], .sequence = i, .payload = i});
            continue;
        }
        i -= l->count;
        if (s->done[i]) continue;
        bool blocked = lock_acquires(l, i) ? s->held == s->permits : s->held == 0;
        if (blocked && !apply_earliest_open(s, !lock_acquires(l, i))) {
            report_blocked_operation(s, i, f);
            return;
        }
        apply_to_semaphore(s, i);
    }
}

static void check_permits(const struct lock *l, struct lock_check *c) {
    struct key_check *k = &c->k;
    struct semaphore s = {.l = l, .permits = c->kind->permits};
    s.done = memory_zeros(&k->memory, l->count, 1);
    s.granted = memory_take(&k->memory, l->count, sizeof *s.granted);
    if (!s.done || !s.granted || !budget_claim(&k->budget, 2 * sizeof(struct heap_item) * (uint64_t)l->count)) return;
    sweep_semaphore_events(&s, &k->budget, &k->finding);
    heap_free(&s.open[0]);
    heap_free(&s.open[1]);
}

void lock_report_tokens(const struct lock *l, uint32_t first, uint32_t second, struct finding *f) {
    const struct history *h = l->h;
    uint32_t a = l->ops[first], b = l->ops[second];
    const char *done = lock_acquires(l, first) ? "granted" : "accepted by the resource";
    buffer_printf(&f->line, "%s: ", show_key(h, h->key[a]).text);
    f->anomaly = "a fencing token did not grow";
    if (l->tokens[first] == l->tokens[second])
        buffer_printf(&f->line, "token %" PRId64 " was %s twice", l->tokens[first], done);
    else
        buffer_printf(&f->line, "token %" PRId64 " was %s after %" PRId64, l->tokens[second], done, l->tokens[first]);
    buffer_printf(&f->line, ", %s client %u and then %s client %u", lock_acquires(l, first) ? "to" : "from",
                  (unsigned)h->process[a], lock_acquires(l, first) ? "to" : "from", (unsigned)h->process[b]);
    finding_op(f, a);
    finding_op(f, b);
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
    struct ranked_index *grants = memory_take(&k->memory, l->count, sizeof *grants);
    uint32_t count = 0, greatest = NONE;
    for (uint32_t at = 0; at < l->positions && grants && !budget_spent(&k->budget); at++) {
        bool ends = l->event[at] >= l->count;
        uint32_t i = l->event[at] - (ends ? l->count : 0);
        if (l->roles[i] != role || l->returned[i] == NONE || l->tokens[i] == NO_TOKEN) continue;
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

static void judge_lock(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct lock_check *c = (struct lock_check *)k;
    struct lock l;
    if (lock_read(&l, c, ops, count)) c->kind->decide(&l, c);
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
    if (c->kind->tokens && *acquired && !any_token) result_caveat(out, "no acquire returned a token");
    return true;
}

/* An acquire by itself cannot be wrong. A refusal of another shows that the lock excludes. */
static void count_and_judge(struct key_check *k, const uint32_t *ops, uint32_t count) {
    uint32_t answers = 0, last = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (k->h->status[ops[i]] != OP_OK && k->h->status[ops[i]] != OP_FAIL) continue;
        answers++;
        last = ops[i];
    }
    ((struct lock_check *)k)->lone_acquires +=
        answers == 1 && k->h->status[last] == OP_OK && k->roles[k->h->f[last]] == LOCK_ACQUIRE;
    judge_lock(k, ops, count);
}

static void judge_locks(const void *what, const struct history *h, const struct check_options *o,
                        struct check_result *out) {
    static const char *const functions_with_use[] = {"acquire", "release", "use", NULL};
    struct lock_check c = {.kind = what};
    uint64_t acquired = 0;
    if (!key_check_start(&c.k, c.kind->name, c.kind->uses ? functions_with_use : functions, h, o, out)) return;
    if (!count_acquires(&c, &acquired, out)) return;
    bool ready = !c.kind->by_owner || owners_find(&c, out);
    bool valid = ready && key_check_all(&c.k, count_and_judge, out) && owners_search(&c, o, out);
    owners_free(&c.owners);
    if (!valid) return;
    result_judged(out, acquired - c.lone_acquires,
                  c.lone_acquires == acquired && acquired ? "locks with two answered operations"
                                                          : "successful acquires");
    result_left_out_quietly(out, c.lone_acquires, "acquires", "no other operation on the lock was answered");
    result_set(out, VERDICT_VALID, "%" PRIu64 " acquire%s of %u lock%s", acquired, plural(acquired), c.k.keys,
               plural(c.k.keys));
    if (c.kind->permits == DEPTH_UNLIMITED && c.owners.held_max > 1)
        result_caveat(out, "an owner held a lock %" PRId64 " times at once, and no limit is set (%s:depth=N)",
                      c.owners.held_max, c.kind->name);
}

/* Returns whether the acquires answer 1 for yes and 0 for no, as GET_LOCK and SETNX do, and not with tokens. */
static bool lock_answers_one_or_zero(const struct history *h) {
    uint8_t roles[FUNCTIONS_MAX];
    uint32_t first[2] = {NONE, NONE}, holder = NONE; /* the first acquire that may have got the lock */
    bool repeats_argument = true;
    roles_find(h, functions, roles);
    for (uint32_t op = 0; op < h->count; op++) {
        int64_t answer;
        if (roles[h->f[op]] != LOCK_ACQUIRE || h->status[op] == OP_FAIL) continue;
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

void check_lock(const struct history *h, const struct lock_kind *kind, const struct check_options *o,
                struct check_result *out) {
    const struct evidence e = {.check = judge_locks, .what = kind, .object = kind->by_owner ? NULL : kind->name};
    if (kind->tokens || !lock_answers_one_or_zero(h)) {
        check_answered(h, &e, o, out);
        return;
    }
    struct history answered = *h;
    answered.status = memcpy(xmalloc_large(h->count), h->status, h->count);
    uint32_t failed = fail_zero_answers(h, answered.status);
    check_answered(&answered, &e, o, out);
    if (failed) result_caveat(out, "%u result%s of 0 or null taken to mean \"no\"", failed, plural(failed));
    free(answered.status);
}

void check_mutex(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_lock(h, &(const struct lock_kind){.name = "mutex", .decide = check_permits, .permits = 1}, o, out);
}

void check_semaphore(const struct history *h, uint32_t permits, const struct check_options *o,
                     struct check_result *out) {
    assert(permits > 0);
    check_lock(h, &(const struct lock_kind){.name = "semaphore", .decide = check_permits, .permits = permits}, o, out);
}

void check_fenced_lock(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_lock(h, &(const struct lock_kind){.name = "fenced-lock", .decide = check_tokens, .tokens = true}, o, out);
}

void check_fencing(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const struct lock_kind kind = {.name = "fencing", .decide = check_tokens, .tokens = true, .uses = true};
    check_lock(h, &kind, o, out);
}
