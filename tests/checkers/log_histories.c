/* The oracle of logs, which compares everything with everything, and the maker of their histories. */
#include <stdlib.h>

#include "checkers/streams/log_internal.h"
#include "tests/checkers/stream_histories.h"

#define OPS_MAX 24u
#define ENTRIES_MAX 512u
#define NO_OFFSET INT64_MIN

struct entry { /* a message that an operation sent or polled */
    uint32_t op, step;
    bool sent;
    int64_t key, value, offset;
};

struct entries {
    const struct history *h;
    struct entry all[ENTRIES_MAX];
    uint32_t count;
};

static bool is(const struct history *h, uint32_t op, const char *name) {
    return strcmp(history_function_name(h, h->f[op]), name) == 0;
}

static bool has_steps(const struct history *h, uint32_t op) {
    return is(h, op, "send") || is(h, op, "poll") || is(h, op, "txn");
}

static void add_step(struct entries *e, uint32_t op, uint32_t number, struct value step) {
    const struct value *pool = e->h->pool, *parts = &pool[step.first];
    struct entry one = {.op = op, .step = number, .offset = NO_OFFSET};
    if (step.size == 3) {
        one.sent = true;
        one.key = parts[1].integer;
        one.value = parts[2].kind == VALUE_LIST ? pool[parts[2].first + 1].integer : parts[2].integer;
        if (parts[2].kind == VALUE_LIST && pool[parts[2].first].kind == VALUE_INT)
            one.offset = pool[parts[2].first].integer;
        if (one.offset == -1) one.offset = NO_OFFSET;
        e->all[e->count++] = one;
    }
    for (uint32_t k = 0; step.size == 2 && k < parts[1].size; k++) {
        const struct value *key = &pool[pool[parts[1].first + k].first];
        for (uint32_t i = 0; i < key[1].size; i++) {
            const struct value *pair = &pool[pool[key[1].first + i].first];
            one.key = key[0].integer;
            one.offset = pair[0].kind == VALUE_INT ? pair[0].integer : NO_OFFSET;
            one.value = pair[1].integer;
            e->all[e->count++] = one;
        }
    }
}

static bool same_message(const struct entry *a, const struct entry *b) {
    return a->key == b->key && a->value == b->value;
}

static bool succeeded(const struct entries *e, const struct entry *x) {
    return e->h->status[x->op] == OP_OK;
}

/* Its outcome may be unknown, but a poll returned one of its messages. */
static bool took_effect(const struct entries *e, uint32_t op) {
    for (uint32_t i = 0; i < e->count && e->h->status[op] != OP_FAIL; i++)
        for (uint32_t k = 0; k < e->count; k++)
            if (e->all[i].sent && e->all[i].op == op && !e->all[k].sent && succeeded(e, &e->all[k]) &&
                same_message(&e->all[i], &e->all[k]))
                return true;
    return e->h->status[op] == OP_OK;
}

/* What one operation told counts for all, if it took effect. */
static void spread_offsets(struct entries *e) {
    for (uint32_t i = 0; i < e->count; i++)
        if (e->all[i].sent && !took_effect(e, e->all[i].op)) e->all[i].offset = NO_OFFSET;
    for (uint32_t i = 0; i < e->count; i++)
        for (uint32_t k = 0; k < e->count && e->all[i].offset == NO_OFFSET; k++)
            if (same_message(&e->all[i], &e->all[k])) e->all[i].offset = e->all[k].offset;
}

static struct entries *entries_of(const struct history *h) {
    struct entries *e = xcalloc(1, sizeof *e);
    e->h = h;
    for (uint32_t op = 0; op < h->count; op++) {
        bool has_result = h->status[op] == OP_OK || h->result[op].kind == VALUE_LIST;
        struct value steps = has_result ? h->result[op] : h->argument[op];
        for (uint32_t i = 0; has_steps(h, op) && i < steps.size; i++) add_step(e, op, i, h->pool[steps.first + i]);
    }
    spread_offsets(e);
    return e;
}

static const struct entry *sender_of(const struct entries *e, const struct entry *x) {
    const struct entry *sender = nullptr;
    for (uint32_t i = 0; i < e->count; i++) {
        const struct entry *s = &e->all[i];
        if (s->sent && same_message(s, x) && (!sender || e->h->status[s->op] != OP_FAIL)) sender = s;
    }
    return sender;
}

static uint32_t judge_offsets(const struct entries *e) {
    uint32_t found = 0;
    for (uint32_t i = 0; i < e->count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            const struct entry *a = &e->all[i], *b = &e->all[k];
            if (a->key != b->key || a->offset == NO_OFFSET || b->offset == NO_OFFSET) continue;
            if (a->offset == b->offset && a->value != b->value) found |= 1u << INCONSISTENT_OFFSETS;
            if (a->offset != b->offset && a->value == b->value) found |= 1u << DUPLICATE;
        }
    }
    return found;
}

static uint32_t judge_sender(const struct entries *e, const struct entry *polled) {
    const struct history *h = e->h;
    const struct entry *s = sender_of(e, polled);
    if (!s) return 1u << GARBAGE_READ;
    if (h->status[s->op] == OP_FAIL) return 1u << G1A;
    if (h->invoke_ns[s->op] > h->complete_ns[polled->op]) return 1u << GARBAGE_READ;
    return s->op == polled->op ? 1u << PRECOMMITTED_READ : 0;
}

static uint32_t last_assignment(const struct history *h, uint32_t before) {
    for (uint32_t op = before; op-- > 0;)
        if (h->process[op] == h->process[before] && h->status[op] != OP_FAIL && !has_steps(h, op)) return op;
    return NONE;
}

static bool has_key(const struct history *h, uint32_t assignment, int64_t key) {
    struct value keys = h->argument[assignment];
    for (uint32_t i = 0; i < keys.size; i++)
        if (h->pool[keys.first + i].integer == key) return true;
    return false;
}

static bool lacks_result(const struct history *h, uint32_t op) {
    for (uint32_t i = 0; has_steps(h, op) && h->status[op] == OP_OK && i < h->result[op].size; i++)
        if (h->pool[h->result[op].first + i].size == 1) return true;
    return false;
}

static bool keeps_position(const struct history *h, uint32_t op, int64_t key) {
    uint32_t before = last_assignment(h, op);
    if (h->final_phase[op]) return false;
    return is(h, op, "assign") && has_key(h, op, key) && (before == NONE || !is(h, before, "subscribe"));
}

/* Did the process give up the key, or lose its client, between these operations? */
static bool keeps_key(const struct history *h, uint32_t from, uint32_t to, int64_t key) {
    for (uint32_t op = from; op < to; op++) {
        if (h->process[op] == h->process[from] && lacks_result(h, op)) return false;
        if (h->process[op] != h->process[from] || h->status[op] == OP_FAIL || has_steps(h, op)) continue;
        if (!keeps_position(h, op, key)) return false;
    }
    return true;
}

static uint32_t judge_steps(const struct entries *e, const struct entry *from, const struct entry *to) {
    const struct history *h = e->h;
    bool same = from->op == to->op;
    uint32_t assignment = last_assignment(h, to->op);
    bool may_jump = lacks_result(h, to->op) || (assignment != NONE && is(h, assignment, "subscribe"));
    if (!same && (may_jump || !keeps_key(h, from->op, to->op, to->key))) return 0;
    if (same && from->step != to->step && may_jump) return 0;
    if (from->offset == NO_OFFSET || to->offset == NO_OFFSET) return 0;
    if (to->offset <= from->offset) return 1u << (same ? INT_NONMONOTONIC_POLL : NONMONOTONIC_POLL);
    for (uint32_t i = 0; i < e->count; i++) {
        const struct entry *x = &e->all[i];
        if (x->key == to->key && x->offset > from->offset && x->offset < to->offset)
            return 1u << (same ? INT_POLL_SKIP : POLL_SKIP);
    }
    return 0;
}

/* The message of the same key that the process polled or sent before this one, as it did this one. */
static const struct entry *same_before(const struct entries *e, uint32_t at) {
    const struct entry *x = &e->all[at];
    while (at-- > 0) {
        const struct entry *y = &e->all[at];
        if (y->op != x->op && !succeeded(e, y) && (!y->sent || e->h->status[y->op] == OP_FAIL)) continue;
        if (y->sent == x->sent && y->key == x->key && e->h->process[y->op] == e->h->process[x->op]) return y;
    }
    return nullptr;
}

static uint32_t judge_sends(const struct entry *from, const struct entry *to) {
    if (from->offset == NO_OFFSET || to->offset == NO_OFFSET || from->offset < to->offset) return 0;
    return 1u << (from->op == to->op ? INT_NONMONOTONIC_SEND : NONMONOTONIC_SEND);
}

/* Can one come from an operation back to it, by going from each to one that polled its message? */
static uint32_t judge_cycles(const struct entries *e) {
    uint32_t count = e->h->count;
    bool leads[2 * OPS_MAX][2 * OPS_MAX] = {{false}};
    assert(count <= 2 * OPS_MAX);
    for (uint32_t i = 0; i < e->count; i++) {
        const struct entry *x = &e->all[i], *s = x->sent || !succeeded(e, x) ? nullptr : sender_of(e, x);
        if (s && s->op != x->op && e->h->status[s->op] != OP_FAIL) leads[s->op][x->op] = true;
    }
    for (uint32_t by = 0; by < count; by++)
        for (uint32_t from = 0; from < count; from++)
            for (uint32_t to = 0; to < count; to++) leads[from][to] |= leads[from][by] && leads[by][to];
    for (uint32_t op = 0; op < count; op++)
        if (leads[op][op]) return 1u << G1C;
    return 0;
}

static bool reads_key(const struct entries *e, uint32_t poll, int64_t key) {
    const struct history *h = e->h;
    uint32_t assignment = last_assignment(h, poll);
    if (assignment != NONE) return is(h, assignment, "assign") && has_key(h, assignment, key);
    for (uint32_t op = 0; op < h->count; op++)
        if (h->process[op] == h->process[poll] && h->status[op] != OP_FAIL && !has_steps(h, op)) return false;
    for (uint32_t i = 0; i < e->count; i++)
        if (!e->all[i].sent && e->all[i].key == key && h->process[e->all[i].op] == h->process[poll]) return true;
    return false;
}

static bool is_final(const struct entries *e, uint32_t poll) {
    const struct history *h = e->h;
    uint32_t assignment = last_assignment(h, poll);
    bool follows_final = assignment != NONE && is(h, assignment, "assign") && h->final_phase[assignment];
    for (uint32_t i = 0; i < e->count; i++) follows_final &= !e->all[i].sent || e->all[i].op < assignment;
    return follows_final || h->final_phase[poll];
}

/* Did it return nothing, and so did all later polls under the same assign? */
static bool found_the_end(const struct entries *e, uint32_t poll) {
    const struct history *h = e->h;
    uint32_t assignment = last_assignment(h, poll);
    if (!is(h, poll, "poll") || h->status[poll] != OP_OK || lacks_result(h, poll)) return false;
    for (uint32_t i = 0; i < e->count; i++) {
        uint32_t op = e->all[i].op;
        if (op == poll) return false;
        if (!e->all[i].sent && op > poll && assignment != NONE && last_assignment(h, op) == assignment) return false;
    }
    return true;
}

static uint32_t judge_missing(const struct entries *e, const struct entry *sent) {
    const struct history *h = e->h;
    for (uint32_t i = 0; i < e->count; i++)
        if (!e->all[i].sent && succeeded(e, &e->all[i]) && same_message(&e->all[i], sent)) return 0;
    for (uint32_t op = 0; op < h->count; op++)
        if (lacks_result(h, op) && h->complete_ns[op] >= h->invoke_ns[sent->op]) return 0;
    for (uint32_t i = 0; i < e->count && sent->offset != NO_OFFSET; i++)
        if (!e->all[i].sent && succeeded(e, &e->all[i]) && e->all[i].key == sent->key &&
            e->all[i].offset > sent->offset)
            return 1u << LOST_WRITE;
    for (uint32_t op = 0; op < h->count; op++) {
        bool nothing = found_the_end(e, op) && is_final(e, op);
        if (nothing && h->invoke_ns[op] > h->complete_ns[sent->op] && reads_key(e, op, sent->key)) return 1u << UNSEEN;
    }
    return 0;
}

static bool is_consumed(const struct entries *e, const struct entry *x) {
    uint32_t assignment = last_assignment(e->h, x->op);
    return !x->sent && succeeded(e, x) && assignment != NONE && is(e->h, assignment, "subscribe");
}

static uint32_t judge_consumers(const struct entries *e, const struct entry *x) {
    for (const struct entry *y = e->all; y < x; y++)
        if (y->op != x->op && same_message(x, y) && is_consumed(e, x) && is_consumed(e, y))
            return 1u << PROCESSED_TWICE;
    return 0;
}

/* With the option exactly-once. */
uint32_t oracle_log(const struct history *h) {
    struct entries *e = entries_of(h);
    uint32_t found = judge_offsets(e), structure = found;
    for (uint32_t i = 0; i < e->count; i++) {
        const struct entry *x = &e->all[i], *before = same_before(e, i);
        if (!x->sent && succeeded(e, x)) found |= judge_sender(e, x);
        if (before && !structure && !x->sent) found |= judge_steps(e, before, x);
        if (before && !structure && x->sent && h->status[x->op] != OP_FAIL) found |= judge_sends(before, x);
        if (!structure) found |= judge_consumers(e, x);
        if (x->sent && !structure && took_effect(e, x->op)) found |= judge_missing(e, x);
    }
    if (!structure) found |= judge_cycles(e);
    free(e);
    return found;
}

struct client {
    uint32_t process, op;
    enum { IDLE, INVOKED, DONE } stage;
    enum op_status end;
    uint32_t next[4], old[4]; /* by key: what to poll next */
    bool subscribed;
    struct value result;
};

struct broker {
    struct prng *p;
    const struct stream_shape *shape;
    struct history *h;
    int64_t values[4][4 * OPS_MAX], offsets[4][4 * OPS_MAX]; /* by key */
    uint32_t counts[4];
    struct client clients[8];
    uint64_t now_ns;
    uint32_t processes, subscribers; /* the first operations are that many subscribes */
    int64_t value;
};

static bool wrong(struct broker *b) {
    return prng_chance(b->p, b->shape->wrong_ppm);
}

static struct value word(struct broker *b, const char *text) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern(b->h, text)};
}

static struct value new_step(struct broker *b, bool sends) {
    struct value parts[3] = {word(b, sends ? "send" : "poll"), VALUE_OF_INT((int64_t)prng_below(b->p, b->shape->keys)),
                             VALUE_OF_INT(b->value)};
    b->value += sends;
    return history_list(b->h, parts, sends ? 3 : 1);
}

static void invoke(struct broker *b, struct client *c) {
    static const char *const names[] = {"send", "send", "send", "poll",   "poll",      "poll",
                                        "poll", "txn",  "txn",  "assign", "subscribe", "crash"};
    const char *name = names[prng_below(b->p, prng_below(b->p, 4) ? 9 : 12)];
    if (b->h->count < b->subscribers) name = "subscribe";
    struct value parts[4];
    uint32_t count = 1 + (name[0] == 't') * (uint32_t)prng_below(b->p, 3);
    bool steps = name[0] == 's' ? name[1] == 'e' : name[0] == 'p' || name[0] == 't';
    for (uint32_t i = 0; steps && i < count; i++)
        parts[i] = new_step(b, name[0] == 's' || (name[0] == 't' && prng_below(b->p, 2)));
    if (!steps) count = 0;
    for (uint32_t k = 0; !steps && k < b->shape->keys; k++)
        if (prng_below(b->p, 3)) parts[count++] = VALUE_OF_INT(k);
    c->op = history_invoke(b->h, b->now_ns, b->now_ns, c->process, NODE_NONE, history_function(b->h, name), NO_STRING,
                           history_list(b->h, parts, count));
    b->h->final_phase[c->op] = b->h->count > b->shape->ops / 3 * 2 && (!steps || prng_below(b->p, 3));
    c->end = prng_chance(b->p, b->shape->info_ppm) ? OP_INFO : prng_chance(b->p, b->shape->fail_ppm) ? OP_FAIL : OP_OK;
    c->stage = INVOKED;
    c->result = VALUE_OF_NIL;
}

static struct value send(struct broker *b, const struct client *c, struct value step) {
    const struct value *given = &b->h->pool[step.first];
    struct value parts[3] = {given[0], given[1], given[2]};
    uint32_t k = (uint32_t)parts[1].integer, at = b->counts[k];
    int64_t offset = at ? b->offsets[k][at - 1] + 1 + (int64_t)prng_below(b->p, 2) : 0;
    if (!wrong(b) && (c->end != OP_FAIL || wrong(b))) {
        b->values[k][at] = parts[2].integer;
        b->offsets[k][at] = offset - (at && wrong(b));
        b->counts[k]++;
    }
    struct value unknown = prng_below(b->p, 2) ? VALUE_OF_NIL : VALUE_OF_INT(-1);
    parts[2] = history_pair(b->h, prng_below(b->p, 8) ? VALUE_OF_INT(offset) : unknown, parts[2]);
    return history_list(b->h, parts, 3);
}

/* What another client is about to send to this key. */
static bool look_ahead(const struct broker *b, const struct client *c, uint32_t key, struct value *value) {
    for (const struct client *other = b->clients; other < b->clients + b->shape->clients; other++) {
        struct value steps = other->stage == INVOKED ? b->h->argument[other->op] : VALUE_OF_NIL;
        for (uint32_t i = 0; other != c && steps.kind == VALUE_LIST && i < steps.size; i++) {
            struct value step = b->h->pool[steps.first + i];
            if (step.kind != VALUE_LIST || step.size != 3 || b->h->pool[step.first + 1].integer != key) continue;
            *value = b->h->pool[step.first + 2];
            return true;
        }
    }
    return false;
}

static struct value poll(struct broker *b, struct client *c, const uint32_t *visible) {
    struct value keys[4], messages[8 * OPS_MAX];
    uint32_t keys_count = 0;
    for (uint32_t k = 0; k < b->shape->keys; k++) {
        uint32_t count = 0, end = wrong(b) ? b->counts[k] : visible[k];
        if (wrong(b) && c->next[k]) c->next[k]--;
        if (prng_below(b->p, 3) == 0 && end > c->next[k]) end--;
        for (; c->next[k] < end; c->next[k]++) {
            if (wrong(b)) continue;
            int64_t value = wrong(b) && wrong(b) ? 99 : b->values[k][c->next[k]];
            messages[count++] = history_pair(b->h, VALUE_OF_INT(b->offsets[k][c->next[k]]), VALUE_OF_INT(value));
        }
        struct value early;
        if (wrong(b) && look_ahead(b, c, k, &early)) messages[count++] = history_pair(b->h, VALUE_OF_NIL, early);
        if (count) keys[keys_count++] = history_pair(b->h, VALUE_OF_INT(k), history_list(b->h, messages, count));
    }
    return history_pair(b->h, word(b, "poll"), history_list(b->h, keys, keys_count));
}

static void happen(struct broker *b, struct client *c) {
    struct value argument = b->h->argument[c->op], parts[4];
    uint32_t visible[4];
    c->result = VALUE_OF_NIL;
    memcpy(visible, b->counts, sizeof visible);
    memcpy(c->old, c->next, sizeof c->old);
    if (!has_steps(b->h, c->op)) {
        bool assigns = is(b->h, c->op, "assign") && !c->subscribed;
        for (uint32_t k = 0; k < 4; k++)
            if (!assigns || !has_key(b->h, c->op, k) || wrong(b))
                c->next[k] = (uint32_t)prng_below(b->p, b->counts[k] + 1);
        c->subscribed = is(b->h, c->op, "subscribe");
        return;
    }
    for (uint32_t i = 0; i < argument.size; i++) {
        struct value step = b->h->pool[argument.first + i];
        parts[i] = step.size == 3 ? send(b, c, step) : poll(b, c, visible);
        if (step.size == 1 && prng_below(b->p, 40) == 0) parts[i] = step; /* the result was not recorded */
    }
    c->result = history_list(b->h, parts, argument.size);
}

static void advance(struct broker *b, struct client *c) {
    b->now_ns++;
    if (c->stage == IDLE) {
        if (b->h->count < b->shape->ops) invoke(b, c);
    } else if (c->stage == INVOKED) {
        if (c->end != OP_INFO || prng_below(b->p, 2)) happen(b, c);
        c->stage = DONE;
    } else {
        if (c->end != OP_INFO || prng_below(b->p, 2))
            history_complete(b->h, c->op, b->now_ns, c->end,
                             c->end == OP_OK || prng_below(b->p, 2) ? c->result : VALUE_OF_NIL, NO_STRING);
        if (c->end == OP_FAIL) memcpy(c->next, c->old, sizeof c->next);
        if (c->end == OP_INFO) c->process = b->processes++;
        c->stage = IDLE;
    }
}

struct history *log_random(struct prng *p, const struct stream_shape *shape) {
    struct broker b = {.p = p, .shape = shape, .h = history_new(), .processes = shape->clients, .value = 1};
    assert(shape->ops <= OPS_MAX && shape->clients <= 8 && shape->keys <= 4);
    if (prng_below(p, 8) == 0) b.subscribers = shape->clients;
    for (uint32_t c = 0; c < shape->clients; c++) b.clients[c].process = c;
    for (uint32_t step = 0; step < 5 * shape->ops; step++) advance(&b, &b.clients[prng_below(p, shape->clients)]);
    return b.h;
}
