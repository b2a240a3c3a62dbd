/* Applies the rule absent=, which names a file's own way to say "no such key". The rewriter cannot do this alone,
 * because an operation may be known as a read only after it is renamed. Maelstrom's way needs no rule. */
#include "history/formats/import_internal.h"
#include "history/lists.h"

bool value_is_word_of(const struct history *h, struct value v, const struct field_rule *rule) {
    char digits[24] = "";
    if (v.kind == VALUE_NIL || v.kind == VALUE_LIST) return false;
    if (v.kind == VALUE_INT) snprintf(digits, sizeof digits, "%lld", (long long)v.integer);
    struct bytes word = v.kind == VALUE_INT ? bytes_str(digits) : history_text_bytes(h, v.string);
    return field_name_is(word, rule->source + (*rule->source == ':'));
}

static void clear_if_absent(struct history *h, struct value *v) {
    const struct field_map *m = &h->origin->fields;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++)
        if (rule->role == RULE_ABSENT && !*rule->operation && value_is_word_of(h, *v, rule)) *v = VALUE_OF_NIL;
}

static void clear_reads_of_transaction(struct history *h, struct value steps) {
    for (uint32_t i = 0; i < list_size(steps); i++) {
        struct value step = h->pool[steps.first + i];
        if (list_size(step) == 3 && strcmp(step_name(h, step), "r") == 0) clear_if_absent(h, &h->pool[step.first + 2]);
    }
}

static bool can_find_nothing(const struct history *h, uint16_t f) {
    static const char *const names[] = {"read", "get", "dequeue", "pop"};
    return history_name_index(bytes_str(history_function_name(h, f)), names, sizeof names / sizeof *names) >= 0;
}

static void read_found_nothing(struct history *h, uint32_t op) {
    h->status[op] = h->origin->ops[op].status = OP_OK;
    h->result[op] = VALUE_OF_NIL;
    h->error[op] = NO_STRING;
}

/* With absent=0, a read cannot tell a written 0 from a missing key. So writes of 0 become writes of nil, too. */
void resolve_absent_keys(struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        bool is_read = can_find_nothing(h, h->f[op]);
        if (is_read && h->origin->ops[op].says_absent) read_found_nothing(h, op);
        if (is_read || (h->f[op] == OP_CAS && field_map_names(&h->origin->fields, RULE_FOUND)))
            clear_if_absent(h, &h->result[op]);
        if (h->f[op] == OP_WRITE) clear_if_absent(h, &h->argument[op]);
        if (h->f[op] == OP_TXN) clear_reads_of_transaction(h, h->result[op]);
        for (uint32_t i = 0; h->f[op] == OP_CAS && i < list_size(h->argument[op]); i++)
            clear_if_absent(h, &h->pool[h->argument[op].first + i]);
    }
}

/* Maelstrom records the error 20 of its protocol as [:key-does-not-exist TEXT], in a failed operation. A conversion to
 * JSON has the name as a string. */
static bool is_maelstrom_absence(struct bytes error) {
    return text_begins_with(error, bytes_str("[:key-does-not-exist ")) ||
           text_begins_with(error, bytes_str("[\"key-does-not-exist\""));
}

void resolve_maelstrom_absence(struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_FAIL || h->f[op] != OP_READ || h->key[op] == NO_STRING) continue;
        if (!is_maelstrom_absence(history_text_bytes(h, h->error[op]))) continue;
        read_found_nothing(h, op);
        history_caveat(h, "a read that failed with key-does-not-exist counts as a read of null");
    }
}
