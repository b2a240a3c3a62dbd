/* Renames, changes or drops the operations of a history (adapt.h). The import interprets values by the name of their
 * operation, so part of its work is done again under the new names. */
#include "history/formats/adapt.h"

#include "history/formats/import_internal.h"

#define FUNCTIONS_MAX (OP_CUSTOM + 256)
#define FUNCTION_DROPPED (FUNCTION_NONE - 1)

/* For an operation that has become a write or the like. Its ok value is the system's reply, such as a revision or the
 * previous value, unless the invocation had no value. */
static void interpret_completion(struct history *h, uint32_t op) {
    uint16_t f = h->f[op];
    if (h->status[op] != OP_OK || (operation_answers(f) && !events_takes_argument(h, f))) return;
    bool is_answer = f == OP_DELETE || (f == OP_CAS && h->result[op].kind != VALUE_LIST);
    bool is_late = h->argument[op].kind == VALUE_NIL && h->result[op].kind != VALUE_NIL && !is_answer;
    if (is_late) h->argument[op] = h->result[op];
    if (h->origin) h->origin->ops[op].got_argument_late |= is_late;
    bool is_total =
        f == OP_ADD && h->origin && (h->origin->ops[op].got_default_amount || h->origin->ops[op].has_result);
    if (f < OP_CUSTOM && !is_total && history_value_equal(h, h->argument[op], h->result[op]))
        h->result[op] = VALUE_OF_NIL;
}

/* Some checks recognize a history by the names in its table of functions. */
static void forget_unused_functions(struct history *h) {
    uint16_t number[FUNCTIONS_MAX] = {};
    uint32_t kept = 0;
    for (uint32_t op = 0; op < h->count; op++) number[h->f[op]] = 1;
    for (uint32_t i = 0; i < h->custom_count; i++) {
        if (!number[OP_CUSTOM + i]) continue;
        number[OP_CUSTOM + i] = (uint16_t)(OP_CUSTOM + kept);
        h->custom[kept++] = h->custom[i];
    }
    h->custom_count = kept;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] >= OP_CUSTOM) h->f[op] = number[h->f[op]];
}

/* If the ok value has overridden the argument, `edit` sees both, as they were in the file. */
static enum edit edit_operation(struct history *h, uint32_t op, edit_function *edit, void *context) {
    uint16_t f = h->f[op];
    struct value argument = h->argument[op], result = h->result[op];
    struct value invoked = h->overridden ? h->overridden[op] : VALUE_OF_NIL;
    if (invoked.kind != VALUE_NIL) h->argument[op] = invoked, h->result[op] = argument;
    enum edit what = edit(context, h, op);
    if (h->f[op] != f) interpret_completion(h, op);
    if (invoked.kind == VALUE_NIL) return what;
    if (h->f[op] == f && history_value_equal(h, h->argument[op], invoked) &&
        history_value_equal(h, h->result[op], argument))
        h->argument[op] = argument, h->result[op] = result;
    else
        h->overridden[op] = VALUE_OF_NIL;
    return what;
}

int history_edit(struct history *h, edit_function *edit, void *context, struct error *e) {
    uint32_t kept = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        enum edit what = edit_operation(h, op, edit, context);
        if (what == EDIT_FAILED) return -1;
        if (what != EDIT_KEEP) continue;
        if (h->overridden) h->overridden[kept] = h->overridden[op];
        if (h->origin) h->origin->ops[kept] = h->origin->ops[op];
        history_copy_op(h, kept++, h, op);
    }
    h->count = kept;
    forget_unused_functions(h);
    struct events *ev = xcalloc(1, sizeof *ev); /* the new names may show that the values are [key value] */
    ev->h = ev->values.h = h;
    int rc = events_finish(ev, false) ? 0 : error_set(e, "%s", ev->json.why.text);
    events_free(ev);
    free(ev);
    return rc;
}

static enum edit rename_operation(void *context, struct history *h, uint32_t op) {
    uint16_t f = ((const uint16_t *)context)[h->f[op]];
    if (f == FUNCTION_DROPPED) return EDIT_DROP;
    h->f[op] = f;
    return EDIT_KEEP;
}

/* Names may be written as keywords, with a colon. */
static const char *plain_name(const char *name) {
    return name[0] == ':' && name[1] ? name + 1 : name;
}

int history_rename(struct history *h, const struct renaming *rules, size_t count, struct error *e) {
    uint16_t renamed[FUNCTIONS_MAX];
    uint32_t uses[FUNCTIONS_MAX] = {};
    bool changed = false;
    for (uint32_t op = 0; count && op < h->count; op++) uses[h->f[op]]++;
    for (uint16_t f = 0; f < FUNCTIONS_MAX; f++) {
        const char *name = uses[f] ? history_function_name(h, f) : nullptr, *to = name;
        for (size_t i = 0; name && i < count; i++)
            if (strcasecmp(plain_name(rules[i].from), name) == 0) to = rules[i].to ? plain_name(rules[i].to) : nullptr;
        renamed[f] = to ? history_function(h, to) : FUNCTION_DROPPED;
        if (renamed[f] == FUNCTION_NONE) return error_set(e, "more than 256 different operations");
        if (!name || renamed[f] == f) continue;
        changed = true;
        if (to)
            history_caveat(h, "%s was taken for %s", name, to);
        else
            history_caveat(h, "%s was ignored (%u operation%s)", name, uses[f], uses[f] == 1 ? "" : "s");
    }
    return changed ? history_edit(h, rename_operation, renamed, e) : 0;
}
