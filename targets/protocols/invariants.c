/* What the invariants of all protocols share. */
#include <stdio.h>

#include "targets/protocols/invariants.h"

void invariant_broken(struct observer *o, const char *invariant, const char *format, ...) {
    if (o->broken[0]) return;
    va_list args;
    va_start(args, format);
    snprintf(o->broken, sizeof o->broken, "%s", invariant);
    vsnprintf(o->text, sizeof o->text, format, args);
    va_end(args);
}

void *index_room(void *items, size_t *capacity, uint64_t index, size_t item_size) {
    size_t wanted = index + index / 8 + 1024; /* all of it becomes resident, since it is cleared */
    items = xrealloc(items, wanted * item_size);
    memset((char *)items + *capacity * item_size, 0, (wanted - *capacity) * item_size);
    *capacity = wanted;
    return items;
}
