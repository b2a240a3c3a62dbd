/* Decides collections with repeated elements, or with takes of unknown outcome, by just-in-time linearization (Lowe,
 * "Testing for linearizability", 2017). A configuration is the content of the collection, and the set of open actions
 * that have taken effect. At each return, the search keeps the configurations in which the returning action has taken
 * effect, or can do so now, perhaps after other open actions.
 *
 * The search of linearizability/ does not serve here. It needs deterministic steps, but a take of unknown outcome may
 * remove any element of a bag. It also keeps all its states, which for a long queue takes quadratic memory. */
#include "checkers/collections/internal.h"

/* A configuration has WORDS_HEAD words, then the elements inside, and for FIFO_AT_LEAST_ONCE the delivered ones. */
enum { WORD_DONE_LOW, WORD_DONE_HIGH, WORD_TOTAL, WORD_INSIDE, WORDS_HEAD };

struct frontier {
    const struct collection *c;
    struct budget *budget;
    struct history *now, *next;     /* their strings are the configurations before and after the current return */
    uint32_t *scratch, *before;     /* the configuration that is being made, and the one that it is made from */
    uint32_t open[SEARCH_OPEN_MAX]; /* actions by slot, or NONE */
    uint64_t claimed_bytes;
};

#define WORDS_PER_WORK 4u /* words that are copied in the time of one access to memory */

/* Adds the configuration if it is new. Returns false if the budget is spent. */
static bool add_config(struct frontier *s, struct history *generation, const uint32_t *config) {
    history_intern_bytes(generation, bytes_of(config, (WORDS_HEAD + config[WORD_TOTAL]) * sizeof *config));
    return budget_claim_up_to(s->budget, &s->claimed_bytes, strings_bytes(s->now) + strings_bytes(s->next));
}

static uint32_t *inside_of(uint32_t *config) {
    return config + WORDS_HEAD;
}

static bool less(const struct collection *c, uint32_t a, uint32_t b) {
    return c->d->kind == PRIORITY_QUEUE ? c->values[a].integer < c->values[b].integer : a < b;
}

static void insert_at(uint32_t *config, uint32_t at, uint32_t element) {
    uint32_t *items = inside_of(config);
    memmove(items + at + 1, items + at, (config[WORD_TOTAL]++ - at) * sizeof *items);
    items[at] = element;
}

static void remove_at(uint32_t *config, uint32_t at) {
    uint32_t *items = inside_of(config);
    memmove(items + at, items + at + 1, (--config[WORD_TOTAL] - at) * sizeof *items);
}

static void put(const struct collection *c, uint32_t *config, uint32_t element) {
    uint32_t at = config[WORD_INSIDE];
    bool sorted = c->d->kind == BAG || c->d->kind == PRIORITY_QUEUE;
    while (sorted && at > 0 && less(c, element, inside_of(config)[at - 1])) at--;
    insert_at(config, at, element);
    config[WORD_INSIDE]++;
}

/* Delivered elements stand behind those inside, sorted, each once. */
static bool was_delivered(uint32_t *config, uint32_t element, uint32_t *at) {
    for (*at = config[WORD_INSIDE]; *at < config[WORD_TOTAL]; ++*at)
        if (inside_of(config)[*at] >= element) return inside_of(config)[*at] == element;
    return false;
}

static void take_at(const struct collection *c, uint32_t *config, uint32_t at) {
    uint32_t element = inside_of(config)[at], place;
    remove_at(config, at);
    config[WORD_INSIDE]--;
    if (c->d->kind == FIFO_AT_LEAST_ONCE && !was_delivered(config, element, &place)) insert_at(config, place, element);
}

/* Where an element that can be taken now stands; from `at` on. NONE. */
static uint32_t takeable(const struct collection *c, uint32_t *config, uint32_t at, uint32_t element) {
    uint32_t inside = config[WORD_INSIDE];
    if (c->d->kind == STACK && at == 0 && inside > 0) at = inside - 1;
    uint32_t end = c->d->kind == BAG || c->d->kind == STACK ? inside : inside < 1 ? inside : 1;
    for (; at < end; at++)
        if (element == NONE || inside_of(config)[at] == element) return at;
    return NONE;
}

static uint64_t done_of(const uint32_t *config) {
    return (uint64_t)config[WORD_DONE_HIGH] << 32 | config[WORD_DONE_LOW];
}

static void set_done(uint32_t *config, uint64_t done) {
    config[WORD_DONE_LOW] = (uint32_t)done;
    config[WORD_DONE_HIGH] = (uint32_t)(done >> 32);
}

/* NULL: the budget is spent. */
static uint32_t *copy_of_before(struct frontier *s) {
    if (budget_spent_by(s->budget, s->before[WORD_TOTAL] / WORDS_PER_WORK + 1)) return nullptr;
    memcpy(s->scratch, s->before, (WORDS_HEAD + s->before[WORD_TOTAL]) * sizeof *s->scratch);
    return s->scratch;
}

/* Has the action take effect in the configuration `before`, in each way it can. */
static bool step(struct frontier *s, const struct action *a, uint64_t done, struct history *into) {
    const struct collection *c = s->c;
    uint32_t *made = copy_of_before(s), place;
    if (!made) return false;
    set_done(made, done);
    if (a->kind == ACTION_PUT) {
        put(c, made, a->element);
        return add_config(s, into, made);
    }
    if (a->kind == ACTION_EMPTY) return made[WORD_INSIDE] > 0 || add_config(s, into, made);
    bool again = c->d->kind == FIFO_AT_LEAST_ONCE && a->kind == ACTION_TAKE;
    if (again && was_delivered(made, a->element, &place) && !add_config(s, into, made)) return false;
    for (uint32_t at = 0; (at = takeable(c, s->before, at, a->element)) != NONE; at++) {
        made = copy_of_before(s);
        if (!made) return false;
        set_done(made, done);
        take_at(c, made, at);
        if (!add_config(s, into, made)) return false;
        if (a->kind == ACTION_TAKE) break;
    }
    return true;
}

/* All that can happen in one configuration up to the return of what is in the slot. */
static bool expand(struct frontier *s, uint32_t slot) {
    uint64_t done = done_of(s->before), bit = UINT64_C(1) << slot;
    if (done & bit) {
        set_done(s->before, done & ~bit);
        return add_config(s, s->next, s->before);
    }
    for (uint32_t i = 0; i < SEARCH_OPEN_MAX; i++) {
        if (s->open[i] == NONE || (done >> i & 1)) continue;
        const struct action *a = &s->c->actions[s->open[i]];
        if (!step(s, a, i == slot ? done : done | UINT64_C(1) << i, i == slot ? s->next : s->now)) return false;
    }
    return true;
}

static enum decision advance(struct frontier *s, uint32_t slot) {
    history_clear(s->next);
    if (budget_spent_by(s->budget, (uint32_t)(s->next->strings.by_hash.capacity / WORDS_PER_WORK))) return UNDECIDED;
    for (uint32_t i = 0; i < s->now->strings.count; i++) {
        struct bytes config = history_text_bytes(s->now, i);
        if (budget_spent(s->budget)) return UNDECIDED;
        memcpy(s->before, config.data, config.size);
        if (!expand(s, slot)) return UNDECIDED;
    }
    struct history *swapped = s->now;
    s->now = s->next;
    s->next = swapped;
    return s->now->strings.count ? DECIDED_VALID : DECIDED_INVALID;
}

static enum decision walk(struct frontier *s) {
    const struct collection *c = s->c;
    enum decision d = DECIDED_VALID;
    for (uint32_t at = 0; at < c->positions && d == DECIDED_VALID; at++) {
        uint32_t action = c->events[at] & ~EVENT_RETURN, slot = 0;
        bool returns = c->events[at] & EVENT_RETURN;
        while (slot < SEARCH_OPEN_MAX && s->open[slot] != (returns ? action : NONE)) slot++;
        if (slot == SEARCH_OPEN_MAX) return UNDECIDED;
        if (returns) d = advance(s, slot);
        s->open[slot] = returns ? NONE : action;
    }
    return d;
}

enum decision collection_search(const struct collection *c, struct budget *b) {
    struct memory memory = {.budget = b};
    uint64_t words = (uint64_t)c->count + WORDS_HEAD + 1;
    uint32_t *scratch = memory_zeros(&memory, 2 * words, sizeof *scratch);
    if (!scratch) return UNDECIDED;
    struct frontier s = {c, b, history_new(), history_new(), .scratch = scratch, .before = scratch + words};
    /* A block holds several of the largest configurations, so that it can be reused when they have grown. */
    s.now->strings.arena.block_size = s.next->strings.arena.block_size = 4 * words * sizeof *scratch;
    memset(s.open, 0xff, sizeof s.open);
    enum decision d = add_config(&s, s.now, scratch) ? walk(&s) : UNDECIDED;
    history_free(s.now);
    history_free(s.next);
    budget_release(b, s.claimed_bytes);
    memory_free(&memory);
    return d;
}
