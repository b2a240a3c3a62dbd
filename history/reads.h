/* Tells reads from other operations. */
#pragma once

#include "history/history.h"

/* Returns the name of a step [name, key, argument], or NO_STRING if the value is not a step. */
static inline uint32_t name_of_step(const struct history *h, struct value step) {
    bool named = step.kind == VALUE_LIST && step.size && h->pool[step.first].kind == VALUE_STRING;
    return named ? h->pool[step.first].string : NO_STRING;
}

/* Returns true for a read, and for a transaction of only reads. */
static inline bool operation_is_read(const struct history *h, uint32_t op) {
    struct value steps = h->argument[op];
    if (h->f[op] != OP_TXN || steps.kind != VALUE_LIST) return h->f[op] == OP_READ;
    for (uint32_t i = 0; i < steps.size; i++)
        if (operation_named(history_text(h, name_of_step(h, h->pool[steps.first + i]))) != OP_READ) return false;
    return true;
}
