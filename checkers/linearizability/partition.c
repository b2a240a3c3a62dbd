/* From a history to partitions: grouping by key (a history is linearizable if and only if each of its objects' is:
 * Herlihy and Wing 1990, theorem 1), and the removal of what cannot matter. */
#include "checkers/linearizability/internal.h"

static bool is_smaller_group(const void *context, uint32_t a, uint32_t b) {
    const uint32_t *sizes = context;
    return sizes[a] < sizes[b];
}

/* `sizes` is indexed by slot: the id of a key plus 1, which is 0 for operations without a key. */
static void fill_groups(struct groups *g, const struct history *h, uint32_t *sizes, struct budget *b) {
    uint32_t count = 0, total = 0;
    for (uint32_t op = 0; op < h->count; op++) sizes[h->key[op] + 1]++;
    for (uint32_t slot = 0; slot <= h->strings.count; slot++)
        if (sizes[slot]) g->key[count++] = slot;
    if (!sort_numbers(g->key, count, is_smaller_group, sizes, b)) return;
    for (; g->count < count; g->count++) {
        uint32_t slot = g->key[g->count]--, size = sizes[slot];
        g->first[g->count] = sizes[slot] = total; /* from now on, the place of the group's next operation */
        total += size;
    }
    g->first[count] = total;
    for (uint32_t op = 0; op < h->count; op++) g->ops[sizes[h->key[op] + 1]++] = op;
}

bool groups_make(struct groups *g, const struct history *h, struct budget *b) {
    uint32_t slots = h->strings.count + 1, keys_max = slots < h->count ? slots : h->count;
    *g = (struct groups){.memory = {.budget = b}};
    g->key = memory_take(&g->memory, keys_max, sizeof *g->key);
    g->first = memory_take(&g->memory, keys_max, sizeof *g->first);
    g->ops = memory_take(&g->memory, h->count, sizeof *g->ops);
    uint32_t *sizes = memory_zeros(&g->memory, slots, sizeof *sizes);
    if (b->state == BUDGET_LEFT) fill_groups(g, h, sizes, b);
    return !budget_spent_now(b);
}

/* Returns the properties of the call's effect. A read has all of them, so that it never changes the class of its
 * key. */
static uint32_t properties_of(const struct call *c) {
    return c->effect == EFFECT_NONE ? UINT32_MAX : c->effect;
}

/* Are all arguments positive, and is their sum small enough not to wrap? */
static bool only_adds_up(const struct partition *p) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        if (p->calls[i].effect == EFFECT_NONE) continue;
        int64_t delta = p->values->entries[p->calls[i].value].integer;
        if (delta <= 0 || (uint64_t)delta > (uint64_t)INT64_MAX - sum) return false;
        sum += (uint64_t)delta;
    }
    return true;
}

/* Classifies the key by the properties that all its calls have in common (base/cluster/operations.def). A shortcut for
 * one class of keys is never applied to another. A growing key must have only numbers or only lists, so that no order
 * of its calls causes a type error. */
static void partition_classify(struct partition *p, uint32_t common) {
    p->sets_only = common & EFFECT_SET;
    p->appends = common & EFFECT_AT_END;
    p->grows = common & (EFFECT_ON_NUMBER | EFFECT_ON_LIST) &&
               (common & EFFECT_GROWS || (common & EFFECT_GROWS_IF_POSITIVE && only_adds_up(p)));
}

static void partition_classify_again(struct partition *p) {
    uint32_t common = UINT32_MAX;
    for (uint32_t i = 0; i < p->count; i++) common &= properties_of(&p->calls[i]);
    partition_classify(p, common);
}

/* May discard the calls. Even an empty partition gets arrays, since pointers into them are computed. */
static void partition_reserve(struct partition *p, uint32_t count) {
    if (count <= p->capacity && p->calls) return;
    free(p->calls);
    free(p->returns);
    p->capacity = count;
    p->calls = xmalloc_large(count * sizeof *p->calls);
    p->returns = xmalloc_large(count * sizeof *p->returns);
}

void partition_part(const struct partition *p, const uint8_t *keep, uint32_t now, struct partition *into) {
    struct partition part = *p;
    uint32_t *moved = xmalloc_large(p->count * sizeof *moved);
    part.count = part.returns_count = 0;
    for (uint32_t i = 0; i < p->count; i++)
        if (keep[i] != LEAVE_OUT) moved[i] = part.count++;
    partition_reserve(into, part.count);
    part.calls = into->calls;
    part.returns = into->returns;
    part.capacity = into->capacity;
    for (uint32_t i = 0; i < p->count; i++) {
        if (keep[i] == LEAVE_OUT) continue;
        struct call *c = &part.calls[moved[i]];
        *c = p->calls[i];
        if (keep[i] == KEEP_BLIND) c->guard = GUARD_ANY;
        if (c->returned > now) c->returned = NONE;
        c->optional = c->returned == NONE;
    }
    for (uint32_t i = 0; i < p->returns_count; i++) {
        uint32_t c = p->returns[i];
        if (keep[c] != LEAVE_OUT && !part.calls[moved[c]].optional) part.returns[part.returns_count++] = moved[c];
    }
    free(moved);
    partition_classify_again(&part);
    *into = part;
}

#define DROP_PASSES_MAX 8 /* a chain of optional cas may need one pass per link; leaving some is only slower */

/* For register keys: drops optional setters whose value has no observer. Take write 7 [0,?], where nothing observes 7.
 * In a linearization, only a blind write can directly follow it, so the order stays legal without it. Conversely, a
 * linearization of the rest is one of the whole, in which the write never took effect.
 *
 * Dropping a cas also removes an observer, so another pass may drop more. */
void partition_drop_unobserved(struct partition *p) {
    if (!p->sets_only || p->returns_count == p->count) return;
    uint32_t *observers = xcalloc(p->values->count, sizeof *observers);
    uint8_t *keep = xmalloc(p->count);
    memset(keep, KEEP, p->count);
    for (uint32_t i = 0; i < p->count; i++)
        if (p->calls[i].guard != GUARD_ANY) observers[p->calls[i].guard]++;
    bool again = true, any = false;
    for (uint32_t pass = 0; again && pass < DROP_PASSES_MAX; pass++) {
        again = false;
        for (uint32_t i = p->count; i-- > 0;) {
            const struct call *c = &p->calls[i];
            if (!c->optional || !keep[i] || observers[c->value]) continue;
            keep[i] = LEAVE_OUT;
            any = true;
            if (c->guard != GUARD_ANY && --observers[c->guard] == 0) again = true;
        }
    }
    if (any) partition_part(p, keep, NONE - 1, p);
    free(observers);
    free(keep);
}

/* A failed cas that reported the value it found becomes a read of that value. order.c gives no other failed operation a
 * return. */
static bool encode(const struct partition *p, const struct model *m, struct call *c, const char **why) {
    if (p->steps) return steps_encode(p->steps, p->h, c);
    if (!model_encode(m, p->h, c->op, p->values, c, why)) return false;
    if (p->h->status[c->op] == OP_FAIL && !c->optional) {
        c->guard = values_intern(p->values, p->h, p->h->result[c->op]);
        c->effect = EFFECT_NONE;
    }
    return true;
}

/* Returns false for a call that can be dropped: a failed operation had no effect, and a read without a result fits
 * anywhere. So no read that remains is optional. */
static bool says_something(const struct history *h, const struct call *c) {
    if (c->effect == EFFECT_NONE && c->guard == GUARD_ANY) return false;
    return !c->optional || (h->status[c->op] != OP_FAIL && c->effect != EFFECT_NONE);
}

#define VALUES_AT_ONCE 64u /* values claimed in advance, so that most operations need no claim of their own */

struct room { /* the number of values that fit, and the memory that is claimed for them */
    uint64_t values, bytes;
};

static bool scalar_fits(const struct partition *p, struct value x, struct budget *b, struct room *room) {
    uint64_t bytes = values_growth(p->values, x);
    return bytes == 0 || budget_claim_up_to(b, &room->bytes, bytes);
}

/* Returns whether the budget has the time and memory to intern an operation's values. PARTITION_BYTES_PER_OP already
 * covers the entries of scalars. */
static bool values_fit(const struct partition *p, uint32_t op, struct budget *b, struct room *room) {
    const struct history *h = p->h;
    if (h->argument[op].kind != VALUE_LIST && h->result[op].kind != VALUE_LIST)
        return !budget_spent_by(b, 4) && scalar_fits(p, h->argument[op], b, room) &&
               scalar_fits(p, h->result[op], b, room);
    uint64_t more = values_in(h, h->argument[op]) + values_in(h, h->result[op]);
    if (budget_spent_by(b, more < BUDGET_WORK_MAX / 8 ? 8 * (uint32_t)more : BUDGET_WORK_MAX)) return false;
    if (p->values->count + more <= room->values) return true;
    more += VALUES_AT_ONCE;
    room->values = p->values->count + more;
    return budget_claim_up_to(b, &room->bytes, values_bytes_with(p->values, more));
}

static void move_returns(struct partition *p, const uint32_t *moved) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < p->returns_count; i++)
        if (moved[p->returns[i]] != NONE) p->returns[kept++] = moved[p->returns[i]];
    p->returns_count = kept;
}

/* Translates the calls, which already have their positions. Drops those that say nothing, and renumbers the returns. */
static bool partition_encode(struct partition *p, const struct model *m, const uint32_t *ops, struct budget *b,
                             uint32_t *bad_op, const char **why) {
    struct room room = {};
    uint64_t claimed_before = b->memory_bytes;
    uint32_t kept = 0, common = UINT32_MAX, *moved = nullptr;
    bool known = true;
    for (uint32_t i = 0; i < p->count; i++) {
        uint32_t later = ops[i + LOOK_AHEAD < p->count ? i + LOOK_AHEAD : i];
        __builtin_prefetch(&p->h->f[later]);
        __builtin_prefetch(&p->h->argument[later]);
        __builtin_prefetch(&p->h->result[later]);
        struct call *c = &p->calls[kept]; /* built in place, since copying it right away would stall the CPU */
        c->invoked = p->calls[i].invoked;
        c->returned = p->calls[i].returned;
        c->op = ops[i];
        c->optional = c->returned == NONE;
        *why = nullptr;
        *bad_op = c->op;
        known = (p->steps || values_fit(p, c->op, b, &room)) && encode(p, m, c, why);
        if (!known) break;
        bool stays = says_something(p->h, c);
        if (!stays && !moved) {
            moved = xmalloc_large(p->count * sizeof *moved);
            for (uint32_t k = 0; k < i; k++) moved[k] = k;
        }
        if (moved) moved[i] = stays ? kept : NONE;
        if (!stays) continue;
        common &= properties_of(c);
        kept++;
    }
    if (moved && known) move_returns(p, moved);
    free(moved);
    budget_release(b, b->memory_bytes - claimed_before); /* each decider makes its own claim */
    p->count = kept;
    if (known) partition_classify(p, common);
    return known;
}

bool partition_make(struct partition *p, const struct model *m, const struct history *h, uint32_t key,
                    const uint32_t *ops, uint32_t count, struct budget *b, uint32_t *bad_op, const char **why) {
    partition_reserve(p, count);
    if (p->values->count == 0) values_clear(p->values);
    values_reserve(p->values, count);
    p->h = h;
    p->key = key;
    p->count = count;
    p->initial = p->steps ? p->steps->initial : values_intern(p->values, h, m->nil);
    if (p->steps) steps_begin(p->steps, b);
    static_assert(sizeof(struct call) % sizeof(uint32_t) == 0, "calls are whole words apart");
    size_t stride = sizeof(struct call) / sizeof(uint32_t);
    p->returns_count = order_events_into(h, ops, count, &p->calls->invoked, &p->calls->returned, stride, p->returns);
    return partition_encode(p, m, ops, b, bad_op, why);
}

void partition_copy(const struct partition *p, struct partition *into) {
    partition_reserve(into, p->count);
    struct call *calls = into->calls;
    uint32_t *returns_of = into->returns, capacity = into->capacity;
    *into = *p;
    into->calls = calls;
    into->returns = returns_of;
    into->capacity = capacity;
    memcpy(calls, p->calls, p->count * sizeof *calls);
    memcpy(returns_of, p->returns, p->returns_count * sizeof *returns_of);
}

void partition_prefix(const struct partition *p, uint32_t returns_count, struct partition *into) {
    assert(returns_count > 0 && returns_count <= p->returns_count);
    uint32_t end = p->calls[p->returns[returns_count - 1]].returned;
    uint8_t *keep = xmalloc(p->count);
    for (uint32_t i = 0; i < p->count; i++) {
        const struct call *c = &p->calls[i];
        keep[i] = c->invoked < end && !(c->returned > end && c->effect == EFFECT_NONE);
    }
    partition_part(p, keep, end, into);
    free(keep);
}

void partition_read_instead(const struct partition *p, uint32_t c, uint32_t value, struct partition *into) {
    partition_copy(p, into);
    into->calls[c].guard = value;
    into->calls[c].effect = EFFECT_NONE;
    partition_classify_again(into);
}

void partition_free(struct partition *p) {
    free(p->calls);
    free(p->returns);
    *p = (struct partition){};
}

uint64_t partition_bytes(const struct partition *p) {
    return (uint64_t)p->capacity * (sizeof *p->calls + sizeof *p->returns) + values_bytes(p->values);
}
