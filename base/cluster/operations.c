/* The table of operations, and how a row is found. */
#include "base/cluster/operations.h"

const struct operation known_operations[OP_CUSTOM] = {
#define OPERATION(constant, recorded, name, alias, command, code, argument, effect)                                    \
    {name, alias, command, code, ARGUMENT_##argument, effect, OP_##recorded},
#include "base/cluster/operations.def"
#undef OPERATION
};

/* The simulator looks up each step of a transaction, and most names differ in their first letter. */
static bool is_name(const char *known, const char *name) {
    return known && *known == *name && strcmp(known, name) == 0;
}

uint16_t operation_named(const char *name) {
    uint16_t f = 0;
    for (; f < OP_CUSTOM; f++) {
        const struct operation *o = &known_operations[f];
        if (is_name(o->name, name) || is_name(o->alias, name)) break;
    }
    return f;
}

uint16_t operation_of_code(uint8_t code) {
    static const uint8_t functions[] = {
#define OPERATION(constant, recorded, name, alias, command, code, ...) [code] = OP_##constant,
#include "base/cluster/operations.def"
#undef OPERATION
    };
    uint8_t f = functions[code];
    return known_operations[f].code == code && code != CODE_NONE ? f : OP_CUSTOM;
}
