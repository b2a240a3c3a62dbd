/* The event heap. Each item has four adjacent children, which halves the depth of a binary heap. A pop leaves a hole at
 * the top. Most events schedule another one, which then sinks from the hole in one pass. Otherwise the hole moves down
 * to a leaf along the smallest children, and the last item rises from there.
 *
 * The earliest items are kept in a short sorted array, which holds all events of a quiet cluster. */
#include "base/base.h"

#include <stdlib.h>

static inline u128 order_of(const struct heap_item *item) {
    return (u128)item->time_ns << 64 | item->sequence;
}

static inline void sift_up(struct heap_item *items, size_t at, struct heap_item item) {
    u128 order = order_of(&item);
    while (at > 0) {
        size_t parent = (at - 1) / 4;
        if (order_of(&items[parent]) <= order) break;
        items[at] = items[parent];
        at = parent;
    }
    items[at] = item;
}

/* The least of the children of `at`, of which the first is at `child`. */
static inline size_t least_child(const struct heap_item *items, size_t child, size_t count) {
    if (child + 4 > count) {
        size_t least = child;
        for (size_t other = child + 1; other < count; other++)
            if (order_of(&items[other]) < order_of(&items[least])) least = other;
        return least;
    }
    size_t left = child + (order_of(&items[child + 1]) < order_of(&items[child]));
    size_t right = child + 2 + (order_of(&items[child + 3]) < order_of(&items[child + 2]));
    return order_of(&items[right]) < order_of(&items[left]) ? right : left;
}

void heap_close_hole(struct heap *h) {
    size_t count = h->count - h->front_count, at = 0;
    h->hole = false;
    if (count == 0) return;
    struct heap_item last = h->items[count];
    for (size_t child; (child = 4 * at + 1) < count;) {
        size_t least = least_child(h->items, child, count);
        h->items[at] = h->items[least];
        at = least;
    }
    sift_up(h->items, at, last);
}

static void sink_from_top(struct heap_item *items, size_t count, struct heap_item item) {
    u128 order = order_of(&item);
    size_t at = 0;
    for (size_t child; (child = 4 * at + 1) < count;) {
        size_t least = least_child(items, child, count);
        if (order <= order_of(&items[least])) break;
        items[at] = items[least];
        at = least;
    }
    items[at] = item;
}

NEVER_INLINE static void place_behind(struct heap *h, uint64_t time_ns, uint64_t sequence, uint64_t payload) {
    struct heap_item item = {time_ns, sequence, payload};
    size_t count = h->count++ - h->front_count;
    if (h->hole) {
        h->hole = false;
        sink_from_top(h->items, count + 1, item);
        return;
    }
    ARRAY_ROOM(h->items, count, h->capacity);
    sift_up(h->items, count, item);
}

NEVER_INLINE static void spill_front(struct heap *h) {
    struct heap_item latest = h->front[0];
    memmove(h->front, h->front + 1, --h->front_count * sizeof *h->front);
    h->count--;
    place_behind(h, latest.time_ns, latest.sequence, latest.payload);
}

ALWAYS_INLINE void heap_place(struct heap *h, uint64_t time_ns, uint64_t sequence, uint64_t payload) {
    struct heap_item item = {time_ns, sequence, payload};
    u128 order = order_of(&item);
    if (h->count > h->front_count && (h->hole || order > order_of(&h->items[0]))) {
        place_behind(h, time_ns, sequence, payload);
        return;
    }
    struct heap_item *at = h->front + h->front_count;
    for (; at > h->front && order_of(at - 1) < order; at--) at[0] = at[-1];
    *at = item;
    h->count++;
    if (++h->front_count == HEAP_FRONT_MAX) spill_front(h);
}

void heap_clear(struct heap *h) {
    h->count = h->front_count = 0;
    h->hole = false;
}

void heap_free(struct heap *h) {
    free(h->items);
    *h = (struct heap){};
}
