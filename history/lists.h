/* Reads the lists in a history's values without trusting their shape. */
#pragma once

#include "history/history.h"

static inline struct value string_of(uint32_t id) {
    return (struct value){.kind = VALUE_STRING, .string = id};
}

static inline bool is_pair(struct value v) {
    return v.kind == VALUE_LIST && v.size == 2;
}

static inline uint32_t list_size(struct value v) { /* 0 if it is no list */
    return v.kind == VALUE_LIST ? v.size : 0;
}

/* Returns the elements of a list. A history without elements has no pool, and C forbids adding even 0 to NULL. */
static inline const struct value *list_items(const struct history *h, struct value v) {
    return list_size(v) ? &h->pool[v.first] : nullptr;
}

/* Returns NIL if the value is no list, or too short. */
static inline struct value list_element(const struct history *h, struct value list, uint32_t index) {
    return list.kind == VALUE_LIST && index < list.size ? h->pool[list.first + index] : VALUE_OF_NIL;
}

/* Returns the name that a step of a transaction begins with, such as "r" in ["r", 1, null], or "" if it has none. */
static inline const char *step_name(const struct history *h, struct value step) {
    struct value name = list_element(h, step, 0);
    return name.kind == VALUE_STRING ? history_text(h, name.string) : "";
}
