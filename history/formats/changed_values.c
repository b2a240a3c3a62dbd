/* An ok event may have another value than its invocation. For Jepsen and knossos, it replaces the argument:
 * {:invoke :write 5} {:ok :write 6} wrote 6. But people also record the system's reply there, such as a revision, the
 * new length of a list, or the previous value.
 *
 * The reads may refute one of the two readings: under it, they return values that nobody wrote, and under the other
 * they do not. Otherwise the file is ambiguous. The import then takes the more likely reading and notes that in the
 * origin, so that the other one gets checked too. */
#include "history/formats/import_internal.h"

static bool is_boolean(const struct history *h, struct value v) {
    return events_is_boolean(h, v, "true") || events_is_boolean(h, v, "false");
}

/* Whether `completed` is the invoked value with its blanks filled in, as [nil 3] and [7 3]. */
static bool fills_in(const struct history *h, struct value invoked, struct value completed) {
    if (invoked.kind != VALUE_LIST || completed.kind != VALUE_LIST)
        return invoked.kind == VALUE_NIL || history_value_equal(h, invoked, completed);
    bool fills = invoked.size == completed.size;
    for (uint32_t i = 0; fills && i < invoked.size; i++)
        fills = fills_in(h, h->pool[invoked.first + i], h->pool[completed.first + i]);
    return fills;
}

enum meaning { MEANS_ARGUMENT, MEANS_REPLY, MEANS_EITHER };

static enum meaning meaning_of(const struct history *h, uint32_t op) {
    struct value completed = h->result[op], argument = h->argument[op];
    if (h->f[op] == OP_DELETE || (h->f[op] == OP_CAS && completed.kind != VALUE_LIST)) return MEANS_REPLY;
    bool is_users_own = h->origin->purpose == IMPORT_FOR_USER && h->f[op] >= OP_CUSTOM;
    if (is_users_own && argument.kind != VALUE_NIL) return MEANS_REPLY; /* so the check gets both values */
    if (fills_in(h, argument, completed)) return MEANS_ARGUMENT;
    if (completed.kind != argument.kind || is_boolean(h, completed) != is_boolean(h, argument)) return MEANS_REPLY;
    return !value_is_scalar(completed) && h->origin->known_tool ? MEANS_ARGUMENT : MEANS_EITHER;
}

enum { WAS_READ = 1, WAS_INVOKED = 2, WAS_COMPLETED = 4 };

/* Sets bits for each integer and string in the value. Only the reads add entries. */
static void mark_values(const struct history *h, struct value v, uint64_t bits, struct map64 *marks) {
    for (uint32_t i = 0; v.kind == VALUE_LIST && i < v.size; i++) mark_values(h, h->pool[v.first + i], bits, marks);
    if (!value_is_scalar(v)) return;
    uint64_t hash = value_hash(v);
    if (bits == WAS_READ || map64_get(marks, hash)) *map64_put(marks, hash, nullptr) |= bits;
}

/* Counts the values that were read and have exactly these marks, and then forgets them. */
static uint32_t take_marked(const struct history *h, struct value v, uint64_t bits, struct map64 *marks) {
    uint32_t count = 0;
    for (uint32_t i = 0; v.kind == VALUE_LIST && i < v.size; i++)
        count += take_marked(h, h->pool[v.first + i], bits, marks);
    if (!value_is_scalar(v)) return count;
    uint64_t hash = value_hash(v);
    const uint64_t *marked = map64_get(marks, hash);
    if (!marked || *marked != (WAS_READ | bits)) return 0;
    *map64_put(marks, hash, nullptr) = 0;
    return 1;
}

static bool is_reading(const struct history *h, uint32_t op) {
    return operation_answers(h->f[op]) && (h->f[op] < OP_CUSTOM || !events_takes_argument(h, h->f[op]));
}

struct evidence {
    uint32_t for_reply, for_argument; /* values that were read, and that only this reading explains */
    bool lists_read;
};

/* `meanings` is by operation, and MEANS_EITHER for those in question. */
static struct evidence weigh_reads(const struct history *h, const uint8_t *meanings, uint16_t f) {
    struct evidence e = {};
    struct map64 marks = {};
    for (uint32_t op = 0; op < h->count; op++) {
        if (!is_reading(h, op) || h->status[op] != OP_OK) continue;
        mark_values(h, h->result[op], WAS_READ, &marks);
        e.lists_read |= h->result[op].kind == VALUE_LIST;
    }
    for (uint32_t op = 0; op < h->count; op++) {
        if (is_reading(h, op)) continue;
        bool is_open = meanings[op] == MEANS_EITHER && h->f[op] == f;
        mark_values(h, h->argument[op], is_open ? WAS_INVOKED : WAS_INVOKED | WAS_COMPLETED, &marks);
        if (is_open) mark_values(h, h->result[op], WAS_COMPLETED, &marks);
    }
    for (uint32_t op = 0; op < h->count; op++) {
        if (meanings[op] != MEANS_EITHER || h->f[op] != f) continue;
        e.for_reply += take_marked(h, h->argument[op], WAS_INVOKED, &marks);
        e.for_argument += take_marked(h, h->result[op], WAS_COMPLETED, &marks);
    }
    map64_free(&marks);
    return e;
}

static void note_doubt(struct origin *origin, uint32_t op, bool is_reply) {
    if (origin->changed_line) return;
    origin->changed_line = origin->ops[op].end_line;
    origin->changed_is_reply = is_reply;
}

/* Decides for the function of this operation, the first one of it in question. */
static enum meaning choose_meaning(struct history *h, const uint8_t *meanings, uint32_t op) {
    struct origin *origin = h->origin;
    if (field_map_says(&origin->fields, RULE_COMPLETION, "argument")) return MEANS_ARGUMENT;
    if (field_map_has(&origin->fields, RULE_COMPLETION) || field_map_says(&origin->fields, RULE_RESULT, "value"))
        return MEANS_REPLY;
    struct evidence e = weigh_reads(h, meanings, h->f[op]);
    if (h->f[op] == OP_ADD && h->argument[op].kind == VALUE_INT && !e.lists_read) { /* reads of a sum refute nothing */
        note_doubt(origin, op, true);
        return MEANS_REPLY;
    }

    /* In Jepsen's formats, the ok value is the argument by definition, so one read against that may be the bug. */
    bool is_of_jepsen = origin->edn || origin->known_tool;
    uint32_t needed = is_of_jepsen && h->argument[op].kind != VALUE_STRING ? 2 : 1;
    bool is_reply =
        e.for_reply == e.for_argument ? !is_of_jepsen : e.for_reply > e.for_argument && e.for_reply >= needed;
    bool is_certain = is_reply ? e.for_reply && !e.for_argument : e.for_argument && !e.for_reply;
    if (!is_certain) note_doubt(origin, op, is_reply);
    history_caveat(h, "the values in the ok events of %.40s were taken as %s", history_function_name(h, h->f[op]),
                   is_reply ? "replies, not as arguments" : "arguments, in place of the invoked ones");
    return is_reply ? MEANS_REPLY : MEANS_ARGUMENT;
}

void resolve_changed_values(struct history *h, const uint32_t *ops, size_t count) {
    uint8_t *meanings = xcalloc(h->count, 1), chosen[OP_CUSTOM + 256];
    memset(chosen, MEANS_EITHER, sizeof chosen);
    for (size_t i = 0; i < count; i++) meanings[ops[i]] = (uint8_t)meaning_of(h, ops[i]);
    for (size_t i = 0; i < count; i++)
        if (meanings[ops[i]] == MEANS_EITHER && chosen[h->f[ops[i]]] == MEANS_EITHER)
            chosen[h->f[ops[i]]] = (uint8_t)choose_meaning(h, meanings, ops[i]);

    for (size_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        if ((meanings[op] == MEANS_EITHER ? chosen[h->f[op]] : meanings[op]) == MEANS_REPLY) continue;
        if (!h->overridden) h->overridden = xcalloc(h->count, sizeof *h->overridden);
        if (meanings[op] == MEANS_EITHER) h->overridden[op] = h->argument[op];
        h->origin->ops[op].got_argument_late = h->argument[op].kind == VALUE_NIL;
        h->argument[op] = h->result[op];
        if (h->f[op] < OP_CUSTOM) h->result[op] = VALUE_OF_NIL;
    }
    free(meanings);
}
