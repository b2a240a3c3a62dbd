/* Converts operations to commands of the bundled store, and its results to values of the history.
 *
 * A register's value is stored as bytes: 'i' and eight bytes for an integer, 's' and the text for a string. */
#include <stdio.h>
#include <stdlib.h>

#include "harness/worlds/client/client.h"

enum { SCRATCH_MAX = 2 * KV_VALUE_BYTES_MAX };    /* a cas has two values */
static thread_local uint8_t scratch[SCRATCH_MAX]; /* bytes that one command refers to until it is encoded */

static bool encode_value(const struct history *h, struct value v, size_t *used, struct kv_value *out,
                         const char **why) {
    if (v.kind == VALUE_NIL) {
        *out = (struct kv_value){.kind = KV_ABSENT};
        return true;
    }
    const void *data = &v.integer;
    size_t size = sizeof v.integer;
    char tag = 'i';
    if (v.kind == VALUE_STRING) {
        struct bytes text = history_text_bytes(h, v.string);
        data = text.data;
        size = text.size;
        tag = 's';
    } else if (v.kind != VALUE_INT) {
        return false;
    }
    if (size + 1 > KV_VALUE_BYTES_MAX || size + 1 > SCRATCH_MAX - *used) {
        *why = "too large";
        return false;
    }
    uint8_t *at = scratch + *used;
    at[0] = (uint8_t)tag;
    memcpy(at + 1, data, size);
    *out = (struct kv_value){.kind = KV_BYTES, .bytes = bytes_of(at, size + 1)};
    *used += size + 1;
    return true;
}

static bool convert_op(const struct history *h, uint16_t f, uint32_t key, struct value argument, size_t *used,
                       struct kv_op *out, const char **why) {
    *out = (struct kv_op){.f = (uint8_t)f, .key = history_text_bytes(h, key)};
    *why = "the store has no such operation";
    if (f >= OP_CUSTOM || known_operations[f].code == CODE_NONE) return false;
    *why = history_argument_wrong(f, argument);
    if (*why) return false;
    *why = "the store supports only whole numbers and strings";
    switch ((enum argument_kind)known_operations[f].argument) {
    case ARGUMENT_VALUE: return encode_value(h, argument, used, &out->value, why);
    case ARGUMENT_PAIR:
        return encode_value(h, h->pool[argument.first], used, &out->expected, why) &&
               h->pool[argument.first + 1].kind != VALUE_NIL &&
               encode_value(h, h->pool[argument.first + 1], used, &out->value, why);
    case ARGUMENT_INTEGER: out->value = (struct kv_value){.kind = KV_COUNTER, .counter = argument.integer}; break;
    case ARGUMENT_NONE:
    case ARGUMENT_OPERATIONS: break;
    }
    return true;
}

/* Parses a comparison such as "version >". The defaults are "value" and "=". Returns KV_BAD_COMPARISON for other
 * text. */
#define KV_BAD_COMPARISON (-1)
static int64_t parse_comparison(const char *text) {
    static const char *const what[] = {"value", "version", "created", "changed", "lease"};
    static const char *const how[] = {"=", "!=", "<", ">"};
    int64_t compared = KV_OF_VALUE;
    for (int64_t i = 0; i < 5; i++) {
        size_t size = strlen(what[i]);
        if (strncmp(text, what[i], size) != 0) continue;
        compared = i;
        text += size;
    }
    text += strspn(text, " ");
    for (int64_t i = 0; i < 4; i++)
        if (strcmp(text, how[i]) == 0) return KV_COMPARED(compared, i);
    return *text ? KV_BAD_COMPARISON : KV_COMPARED(compared, KV_EQUAL);
}

/* Converts the argument of a "compare" step: a list such as [value, "version ="], or the value alone. */
static bool convert_comparison(const struct history *h, struct value argument, size_t *used, struct kv_op *out,
                               const char **why) {
    struct value with = argument;
    int64_t how = KV_COMPARED(KV_OF_VALUE, KV_EQUAL);
    if (argument.kind == VALUE_LIST) {
        const struct value *e = &h->pool[argument.first];
        *why = "it needs a value, or a list of a value and a comparison such as \"version =\"";
        if (argument.size != 2 || e[1].kind != VALUE_STRING) return false;
        with = e[0];
        how = parse_comparison(history_text(h, e[1].string));
    }
    out->value = (struct kv_value){.kind = KV_COUNTER, .counter = how};
    if (how == KV_BAD_COMPARISON) return false;
    *why = "values have no order; compare them with = or !=";
    if (how == KV_COMPARED(KV_OF_VALUE, KV_LESS) || how == KV_COMPARED(KV_OF_VALUE, KV_GREATER)) return false;
    *why = "the store supports only whole numbers and strings";
    if (how >> 2 == KV_OF_VALUE) return encode_value(h, with, used, &out->expected, why);
    *why = "it needs a whole number to compare with";
    out->expected = (struct kv_value){.kind = KV_COUNTER, .counter = with.integer};
    return with.kind == VALUE_INT;
}

/* Converts one of the primitives that targets/kv/kv.h describes. */
static bool convert_primitive(const struct history *h, uint8_t f, uint32_t key, struct value argument, size_t *used,
                              struct kv_op *out, const char **why) {
    *out = (struct kv_op){.f = f, .key = history_text_bytes(h, key)};
    if (f == KV_COMPARE) return convert_comparison(h, argument, used, out, why);
    out->value = (struct kv_value){.kind = KV_COUNTER, .counter = argument.kind == VALUE_INT ? argument.integer : 0};
    *why = "it needs a number of milliseconds above 0";
    if (f == KV_GRANT) return out->value.counter > 0;
    if (f != KV_ATTACH) return true;
    *why = "it needs the name of a lease";
    if (argument.kind != VALUE_STRING) return false;
    out->value = (struct kv_value){.kind = KV_BYTES, .bytes = history_text_bytes(h, argument.string)};
    return true;
}

/* Converts one step of a transaction, given as [f, key, value]. */
static bool convert_step(const struct history *h, struct value element, size_t *used, struct kv_op *out,
                         const char **why) {
    *why = "a step is a list { f, key, value }";
    if (element.kind != VALUE_LIST || element.size < 1) return false;
    const struct value *e = &h->pool[element.first];
    if (e[0].kind != VALUE_STRING || (element.size > 1 && e[1].kind != VALUE_STRING)) return false;
    uint8_t f = kv_function_named(history_text(h, e[0].string));
    struct value argument = element.size > 2 ? e[2] : VALUE_OF_NIL;
    if (f < KV_FUNCTIONS && kv_is_primitive(f))
        return convert_primitive(h, f, element.size > 1 ? e[1].string : NO_STRING, argument, used, out, why);
    *why = "the store has no such step";
    if (f == KV_FUNCTIONS) return false;
    *why = "it needs a key";
    if (element.size < 2) return false;
    return convert_op(h, f, e[1].string, argument, used, out, why);
}

static const char *similar_step_name(const char *name) {
    static const char *const names[] = {
#define OPERATION(constant, recorded, name, ...) name,
#include "base/cluster/operations.def"
#undef OPERATION
#define PRIMITIVE(constant, name, ...) name,
#include "targets/kv/primitives.def"
#undef PRIMITIVE
    };
    return nearest_name(name, names, sizeof names / sizeof *names);
}

/* Prefixes the reason with the number and name of the step. The result is valid until the next call. */
static const char *describe_wrong_step(const struct history *h, uint32_t number, struct value step, const char *why) {
    static thread_local char text[300];
    bool named = step.kind == VALUE_LIST && step.size && h->pool[step.first].kind == VALUE_STRING;
    const char *name = named ? history_text(h, h->pool[step.first].string) : nullptr;
    const char *near = name && kv_function_named(name) == KV_FUNCTIONS ? similar_step_name(name) : nullptr;
    snprintf(text, sizeof text, "wrong step %u%s%.60s%s: %s%s%s%s", number, name ? ", '" : "", name ? name : "",
             name ? "'" : "", why, near ? "; did you mean '" : "", near ? near : "", near ? "'?" : "");
    return text;
}

bool kv_from_op(const struct history *h, const struct world_op *op, struct kv_command *out, const char **why) {
    size_t used = 0;
    out->ops_count = op->f != OP_TXN;
    if (op->f != OP_TXN) return convert_op(h, op->f, op->key, op->argument, &used, &out->ops[0], why);
    *why = "txn needs 1 to 16 operations";
    if (op->argument.kind != VALUE_LIST || op->argument.size == 0 || op->argument.size > KV_OPS_MAX) return false;
    out->ops_count = (uint8_t)op->argument.size;
    for (uint32_t i = 0; i < op->argument.size; i++) {
        struct value step = h->pool[op->argument.first + i];
        bool ok = convert_step(h, step, &used, &out->ops[i], why);
        if (ok && op->argument.size > 1 && kv_stands_alone(out->ops[i].f)) {
            *why = "it must be the only step of its transaction";
            ok = false;
        }
        if (ok) continue;
        *why = describe_wrong_step(h, i + 1, step, *why);
        return false;
    }
    return true;
}

static struct value string_of(struct history *h, struct bytes text) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(h, text)};
}

static struct value value_from_kv(struct history *h, uint32_t key, const struct kv_value *v) {
    if (v->kind == KV_COUNTER) return VALUE_OF_INT(v->counter);
    if (v->kind == KV_LIST) {
        uint32_t n = (uint32_t)(v->bytes.size / 8);
        struct value *elements = xmalloc((n + 1) * sizeof *elements);
        for (uint32_t i = 0; i < n; i++) {
            int64_t x;
            memcpy(&x, v->bytes.data + 8 * (size_t)i, 8);
            elements[i] = VALUE_OF_INT(x);
        }
        struct value list = history_list_share(h, key, history_list(h, elements, n));
        free(elements);
        return list;
    }
    if (v->kind == KV_BYTES && v->bytes.size == 9 && v->bytes.data[0] == 'i') {
        int64_t x;
        memcpy(&x, v->bytes.data + 1, 8);
        return VALUE_OF_INT(x);
    }
    if (v->kind == KV_BYTES && v->bytes.size > 0) return string_of(h, bytes_of(v->bytes.data + 1, v->bytes.size - 1));
    return VALUE_OF_NIL;
}

/* Returns [[key, value, changed, created, version], ...], or with `changes` [upto, [[revision, key, value], ...]]. */
static struct value value_from_rows(struct history *h, struct bytes rows, bool changes) {
    struct kv_row row;
    struct value *list = nullptr, last = VALUE_OF_NIL;
    uint32_t count = 0, capacity = 0;
    while (kv_row_next(&rows, &row)) {
        struct value value = value_from_kv(h, NO_STRING, &row.value), changed = VALUE_OF_INT((int64_t)row.changed);
        struct value found[] = {string_of(h, row.key), value, changed, VALUE_OF_INT((int64_t)row.created),
                                VALUE_OF_INT((int64_t)row.version)};
        struct value change[] = {changed, found[0], value};
        last = changed;
        if (changes && rows.size == 0) break; /* the last row only holds the revision `upto` */
        ARRAY_ROOM(list, count, capacity);
        list[count++] = changes ? history_list(h, change, 3) : history_list(h, found, 5);
    }
    struct value all = history_list(h, list, count);
    free(list);
    return changes ? history_pair(h, last, all) : all;
}

/* Converts the answer to one step of a transaction. */
static struct value convert_step_answer(struct history *h, uint8_t f, uint32_t key, const struct kv_value *v) {
    if (v->kind == KV_ROWS) return value_from_rows(h, v->bytes, f == KV_CHANGES);
    if (f == KV_CHANGES) return history_pair(h, string_of(h, bytes_str("compacted")), VALUE_OF_INT(v->counter));
    return value_from_kv(h, key, v);
}

struct value kv_to_value(struct history *h, const struct world_op *op, const struct kv_result *r) {
    bool refused = r->status == KV_CAS_MISMATCH;
    if (op->f == OP_READ || (op->f == OP_CAS && refused))
        return r->values_count ? value_from_kv(h, op->key, &r->values[0]) : VALUE_OF_NIL;
    if (refused) return VALUE_OF_NIL;
    if (op->f != OP_TXN) return op->argument;
    struct value results[KV_OPS_MAX];
    for (uint32_t i = 0; i < op->argument.size; i++) {
        struct value step = h->pool[op->argument.first + i], e[3] = {VALUE_OF_NIL, VALUE_OF_NIL, VALUE_OF_NIL};
        for (uint32_t k = 0; k < step.size && k < 3; k++) e[k] = h->pool[step.first + k];
        uint8_t f = kv_function_named(history_text(h, e[0].string));
        if ((f == OP_READ || kv_is_primitive(f)) && i < r->values_count) /* a liar's answer may lack values */
            e[2] = convert_step_answer(h, f, e[1].kind == VALUE_STRING ? e[1].string : NO_STRING, &r->values[i]);
        results[i] = history_list(h, e, 3);
    }
    return history_list(h, results, op->argument.size);
}
