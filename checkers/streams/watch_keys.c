/* Watches: keys in the order of their text, so that a prefix is a range of them, with a count for each in a Fenwick
 * tree (1994). */
#include "checkers/streams/watch_internal.h"

static struct bytes text_of(const struct watches *w, uint32_t key, char digits[24]) {
    return key_text(w->h, w->keys.keys[key], digits);
}

static bool is_lower_key(const void *context, uint32_t a, uint32_t b) {
    char digits_a[24], digits_b[24];
    return order_texts(text_of(context, a, digits_a), text_of(context, b, digits_b)) < 0;
}

bool key_counts_make(struct key_counts *c, struct watches *w) {
    uint32_t count = w->keys.count;
    *c = (struct key_counts){.w = w};
    c->keys = memory_take(&w->memory, count, sizeof *c->keys);
    c->rank_of_key = memory_take(&w->memory, count, sizeof *c->rank_of_key);
    c->tree = memory_zeros(&w->memory, count, sizeof *c->tree);
    if (w->budget.state != BUDGET_LEFT) return false;
    for (uint32_t i = 0; i < count; i++) c->keys[i] = i;
    if (!sort_numbers(c->keys, count, is_lower_key, w, &w->budget)) return false;
    for (uint32_t i = 0; i < count; i++) c->rank_of_key[c->keys[i]] = i;
    return true;
}

/* The keys of a scope follow all lower ones. */
struct span keys_in(const struct key_counts *c, const struct scope *scope) {
    const struct key_table *t = &c->w->keys;
    char digits[24];
    BISECT(uint32_t, begin, 0, t->count, order_texts(text_of(c->w, c->keys[begin], digits), scope->key) < 0);
    BISECT(uint32_t, end, begin, t->count, scope_has(t->h, scope, t->keys[c->keys[end]]));
    return (struct span){begin, end};
}

void key_count(struct key_counts *c, uint32_t key, int32_t by) {
    for (uint32_t at = c->rank_of_key[key] + 1; at <= c->w->keys.count; at += at & -at) c->tree[at] += (uint32_t)by;
}

static uint32_t counted_below(const struct key_counts *c, uint32_t rank) {
    uint32_t sum = 0;
    for (uint32_t at = rank; at > 0; at -= at & -at) sum += c->tree[at];
    return sum;
}

uint32_t keys_counted(const struct key_counts *c, struct span keys) {
    return counted_below(c, keys.end) - counted_below(c, keys.begin);
}
