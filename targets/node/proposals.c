/* The table of proposals.h. An id is the number of an entry, and how often that was used. The free entries form a
 * list. */
#include "targets/node/proposals.h"

#include <stdlib.h>

uint64_t proposals_add(struct proposals *all, struct proposed p) {
    assert(p.token != 0);
    uint32_t number;
    if (all->first_free) {
        number = all->first_free - 1;
        all->first_free = all->items[number].next_free;
        p.uses = (uint16_t)(all->items[number].uses + 1);
    } else {
        ARRAY_ROOM(all->items, all->count, all->capacity);
        number = all->count++;
    }
    all->items[number] = p;
    all->latest[p.session % PROPOSALS_BUCKETS] = number;
    return (uint64_t)p.uses << 32 | number;
}

bool proposals_remove(struct proposals *all, uint64_t id, struct proposed *out) {
    uint32_t number = (uint32_t)id;
    assert(number < all->count);
    struct proposed *p = &all->items[number];
    if (!p->token || p->uses != id >> 32) return false;
    *out = *p;
    p->token = 0;
    p->next_free = all->first_free;
    all->first_free = number + 1;
    return true;
}

struct proposed *proposals_find(const struct proposals *all, uint64_t session, uint64_t sequence) {
    uint32_t number = all->latest[session % PROPOSALS_BUCKETS];
    if (session == 0 || number >= all->count) return nullptr;
    struct proposed *p = &all->items[number];
    return p->token && p->session == session && p->sequence == sequence ? p : nullptr;
}

void proposals_clear(struct proposals *all) {
    all->count = all->first_free = 0;
}

void proposals_free(struct proposals *all) {
    free(all->items);
}
