/* The operations that harrow knows, as constants and as a table; both are made from operations.def. */
#pragma once

#include "base/base.h"

enum op_function {
#define OPERATION(constant, ...) OP_##constant,
#include "base/cluster/operations.def"
#undef OPERATION
    OP_CUSTOM, /* a history numbers other names from here up */
};

enum argument_kind : uint8_t {
    ARGUMENT_NONE,
    ARGUMENT_VALUE,
    ARGUMENT_PAIR, /* the expected value and the new one */
    ARGUMENT_INTEGER,
    ARGUMENT_OPERATIONS, /* a list of [name, key, argument] */
};

/* What an operation does to the value of its key, as properties that can be combined; EFFECT_SET excludes the others.
 * The checkers' pruning rules rely on them, so a row may claim only what holds for every argument and value. A test
 * compares each row with a brute-force search. */
enum operation_effect : uint8_t {
    EFFECT_NONE = 0,               /* does not change the value */
    EFFECT_SET = 1,                /* the value after it depends on the argument alone */
    EFFECT_ON_NUMBER = 2,          /* turns a number or an absent value into a number; fails on others */
    EFFECT_ON_LIST = 4,            /* turns a list or an absent value into a list; fails on others */
    EFFECT_GROWS = 8,              /* a series of such operations never returns to an earlier value */
    EFFECT_GROWS_IF_POSITIVE = 16, /* the same if all arguments are positive and their sum fits 64 bits */
    EFFECT_AT_END = 32,            /* appends the argument to the list */
    EFFECT_OTHER = 64,             /* nothing is known */
};

#define CODE_NONE UINT8_MAX
struct operation {
    const char *name;    /* in scenarios, target files and histories */
    const char *alias;   /* Jepsen's name for it inside transactions, or NULL */
    const char *command; /* its command in `harrow kv`; NULL if the store lacks it */
    uint8_t code;        /* its code on the wire and in the store's logs, or CODE_NONE */
    enum argument_kind argument;
    enum operation_effect effect;
    uint8_t recorded; /* enum op_function: the name under which histories record it, as checks expect */
};
extern const struct operation known_operations[OP_CUSTOM];

uint16_t operation_named(const char *name); /* by name or alias; OP_CUSTOM if unknown */
uint16_t operation_of_code(uint8_t code);   /* OP_CUSTOM if unknown */

/* Whether it can fail because the value is not the expected one. Such a failure reveals the actual value. */
static inline bool operation_compares(uint16_t f) {
    return f < OP_CUSTOM && known_operations[f].argument == ARGUMENT_PAIR;
}

/* Whether its result carries information. The other operations return their argument, or nothing. */
static inline bool operation_answers(uint16_t f) {
    return f >= OP_CUSTOM || known_operations[f].effect == EFFECT_NONE || known_operations[f].effect == EFFECT_OTHER;
}
