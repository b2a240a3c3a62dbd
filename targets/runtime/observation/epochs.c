/* Joins indices that start again in each epoch into one count. An epoch continues from the highest index that had been
 * reported when it was first seen, and no index of an earlier epoch counts beyond that.
 *
 * For example, the nodes have reported 16 in epoch 1. Then 3 in epoch 2 counts as 19, and a later 18 in epoch 1 as 16.
 * So entries that nobody had reported are left out, and no node seems further behind than it is. */
#include "targets/runtime/internal.h"

#include <sys/param.h>

uint64_t epochs_join(struct epochs *all, uint64_t group, uint64_t number, uint64_t index) {
    struct epoch *own = nullptr;
    uint64_t highest = 0, limit = UINT64_MAX;
    for (size_t i = 0; i < all->count; i++) {
        struct epoch *e = &all->list[i];
        if (e->group != group) continue;
        if (e->number == number) own = e;
        if (e->number > number) limit = MIN(limit, e->first);
        highest = MAX(highest, e->highest);
    }
    if (!own) {
        ARRAY_ROOM(all->list, all->count, all->capacity);
        own = &all->list[all->count++];
        *own = (struct epoch){group, number, .first = MIN(highest, limit)};
    }

    uint64_t joined = MIN(own->first + index, limit);
    own->highest = MAX(own->highest, joined);
    return joined;
}
