/* Reads the lists in a history's values without trusting their shape. */
#pragma once

#include "history/history.h"

/* Returns NIL if the value is no list, or too short. */
static inline struct value list_element(const struct history *h, struct value list, uint32_t index) {
    return list.kind == VALUE_LIST && index < list.size ? h->pool[list.first + index] : VALUE_OF_NIL;
}
