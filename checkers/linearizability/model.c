/* The sequential models, as translations of operations into calls, and what a call does to a state.
 *
 * Only what a client was told counts: the result of an ok read, the match of an ok cas. Results of writes, adds and
 * appends are not looked at, because importers of other formats find the argument repeated there. */
#include "checkers/linearizability/internal.h"

#define KNOWS(f) (UINT32_C(1) << (f))

/*| @term register [checks/linearizable-models]
 *| A value with the operations read and write. */

/*| @term cas-register [checks/linearizable-models]
 *| A register that also has cas. */

/*| @term kv [checks/linearizable-models]
 *| A key of a store, with read, write, cas, delete, add and append. Both add and append create a missing key. */

/*| @term list [checks/linearizable-models]
 *| A list with read and append. A missing list is empty. */

static const struct model models[] = {
    {.name = "register", .functions = KNOWS(OP_READ) | KNOWS(OP_WRITE)},
    {.name = "cas-register", .functions = KNOWS(OP_READ) | KNOWS(OP_WRITE) | KNOWS(OP_CAS)},
    {.name = "kv", /* add and append create a missing key */
     .functions =
         KNOWS(OP_READ) | KNOWS(OP_WRITE) | KNOWS(OP_CAS) | KNOWS(OP_DELETE) | KNOWS(OP_ADD) | KNOWS(OP_APPEND)},
    {.name = "counter", .functions = KNOWS(OP_READ) | KNOWS(OP_ADD), .nil = {.kind = VALUE_INT}},
    {.name = "list", .functions = KNOWS(OP_READ) | KNOWS(OP_APPEND), .nil = {.kind = VALUE_LIST}},
    {.name = "set", .functions = KNOWS(OP_READ) | KNOWS(OP_SET_ADD), .nil = {.kind = VALUE_LIST}},
};
#define MODELS_COUNT (sizeof models / sizeof *models)
static const struct model *const all[MODELS_COUNT] = {&models[0], &models[1], &models[2],
                                                      &models[3], &models[4], &models[5]};

const struct model *model_find(const char *name) {
    for (size_t i = 0; i < MODELS_COUNT; i++)
        if (strcmp(models[i].name, name) == 0) return &models[i];
    return nullptr;
}

const struct model *const *models_all(size_t *count) {
    *count = MODELS_COUNT;
    return all;
}

const char *model_name(const struct model *m) {
    return m->name;
}

static bool encode_cas(const struct history *h, struct value argument, struct values *values, struct call *c) {
    if (!is_pair(argument)) return false;
    c->guard = values_intern(values, h, h->pool[argument.first]);
    c->value = values_intern(values, h, h->pool[argument.first + 1]);
    c->effect = c->guard == c->value ? EFFECT_NONE : EFFECT_SET;
    return true;
}

/* Sets are lists in order of their elements' ids, so that equal sets are equal. Puts the elements of `set` beyond its
 * prefix `base` in order, and `more`, if that is not NONE. */
static uint32_t sorted_after(struct values *values, uint32_t base, uint32_t set, uint32_t more) {
    uint32_t count = 0, sorted = base;
    for (uint32_t at = set; at != base; at = values->entries[at].prefix) count++;
    uint32_t *ids = xmalloc((count + 1) * sizeof *ids);
    for (uint32_t at = set, i = count; at != base; at = values->entries[at].prefix) ids[--i] = values->entries[at].last;
    if (more != NONE) ids[count++] = more;
    qsort(ids, count, sizeof *ids, order_u32);
    for (uint32_t i = 0; i < count; i++) sorted = values_append(values, sorted, ids[i]);
    free(ids);
    return sorted;
}

static uint32_t set_add(struct values *values, uint32_t set, uint32_t element) {
    uint32_t at = set;
    while (at != VALUE_ID_EMPTY && values->entries[at].last > element) at = values->entries[at].prefix;
    bool present = at != VALUE_ID_EMPTY && values->entries[at].last == element;
    return present ? set : sorted_after(values, at, set, element);
}

/* What an operation of a history does: that which the model knows and which is recorded as this. */
static uint16_t meaning_of(const struct model *m, uint16_t f) {
    if (f >= OP_CUSTOM || m->functions & KNOWS(f)) return f;
    uint16_t meant = 0;
    while (meant < OP_CUSTOM && !(m->functions & KNOWS(meant) && known_operations[meant].recorded == f)) meant++;
    return meant;
}

bool model_encode(const struct model *m, const struct history *h, uint32_t op, struct values *values, struct call *c,
                  const char **why) {
    uint16_t f = meaning_of(m, h->f[op]);
    *why = "is not an operation of this model";
    if (f >= OP_CUSTOM) return false;
    *why = "has an argument of the wrong kind";
    const struct operation *o = &known_operations[f];
    struct value argument = h->argument[op], result = h->result[op];
    c->f = (uint8_t)f;
    c->effect = o->effect;
    c->guard = GUARD_ANY;
    c->value = VALUE_ID_NIL;
    if (o->effect == EFFECT_NONE) {
        c->guard = values_intern(values, h, result.kind == VALUE_NIL ? m->nil : result);
        if (m->functions & KNOWS(OP_SET_ADD) && result.kind == VALUE_LIST)
            c->guard = sorted_after(values, VALUE_ID_EMPTY, c->guard, NONE);
        return true;
    }
    if (o->argument == ARGUMENT_PAIR) {
        *why = "has an argument of the wrong kind; it needs [expected, new]";
        return encode_cas(h, argument, values, c);
    }
    if (o->effect & EFFECT_ON_NUMBER && argument.kind != VALUE_INT) return false;
    if (o->argument != ARGUMENT_NONE) c->value = values_intern(values, h, argument);
    return true;
}

uint32_t call_apply(const struct call *c, struct values *values, uint32_t state) {
    if (c->effect == EFFECT_NONE) return state;
    if (c->effect == EFFECT_SET) return c->value;
    struct value_entry e = values->entries[state];
    if (e.kind == VALUE_NIL && c->effect & EFFECT_ON_LIST) state = VALUE_ID_EMPTY;
    if (e.kind != VALUE_NIL && e.kind != (c->effect & EFFECT_ON_LIST ? VALUE_LIST : VALUE_INT)) return NONE;
    switch (c->f) {
    case OP_ADD: /* sums wrap, as the machine's do */
        if (e.kind == VALUE_NIL) return c->value;
        return values_integer(values, (int64_t)((uint64_t)e.integer + (uint64_t)values->entries[c->value].integer));
    case OP_APPEND: return values_append(values, state, c->value);
    case OP_SET_ADD: return set_add(values, state, c->value);
    default: return NONE;
    }
}
