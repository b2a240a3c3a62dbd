/* Decides what only the whole file shows (events_finish): whether the values contain keys or versions, and which
 * comparisons have failed. */
#include "history/formats/import_internal.h"

/* [[:append 1 2] [:r 1 nil]] */
bool events_is_transaction(const struct history *h, struct value v) {
    for (uint32_t i = 0; v.kind == VALUE_LIST && i < v.size; i++) {
        struct value step = h->pool[v.first + i];
        if (step.kind != VALUE_LIST || step.size < 2 || h->pool[step.first].kind != VALUE_STRING) return false;
    }
    return v.kind == VALUE_LIST && v.size > 0;
}

bool events_is_log_answer(const struct history *h, struct value v) {
    if (v.kind != VALUE_LIST || v.size == 0 || h->pool[v.first].kind != VALUE_LIST) return false;
    struct value step = h->pool[v.first], name = step.size ? h->pool[step.first] : VALUE_OF_NIL;
    if (name.kind != VALUE_STRING) return false;
    return strcmp(history_text(h, name.string), "send") == 0 || strcmp(history_text(h, name.string), "poll") == 0;
}

static bool keeps_values(const struct history *h) {
    return h->origin && h->origin->purpose != IMPORT_FOR_MODELS;
}

bool events_is_boolean(const struct history *h, struct value v, const char *word) {
    return v.kind == (keeps_values(h) ? VALUE_JSON : VALUE_STRING) && strcmp(history_text(h, v.string), word) == 0;
}

static bool is_pair(const struct history *h, struct value v) {
    return v.kind == VALUE_LIST && v.size == 2 && value_is_scalar(h->pool[v.first]);
}

/* nil, or [nil nil]: a value with a version, neither known yet. */
static bool is_unknown(const struct history *h, struct value v) {
    bool unknown = v.kind == VALUE_NIL || (v.kind == VALUE_LIST && v.size > 0);
    for (uint32_t i = 0; unknown && v.kind == VALUE_LIST && i < v.size; i++)
        unknown = h->pool[v.first + i].kind == VALUE_NIL;
    return unknown;
}

/* [key old new] */
static bool is_flat_cas(const struct history *h, uint32_t op, struct value v) {
    return h->f[op] == OP_CAS && v.kind == VALUE_LIST && v.size == 3 && value_is_scalar(h->pool[v.first]);
}

/* The [key value] or [key old new] of an operation, or nil. */
static struct value pair_of(const struct history *h, uint32_t op) {
    if (is_pair(h, h->argument[op]) || is_flat_cas(h, op, h->argument[op])) return h->argument[op];
    bool only_in_result = h->argument[op].kind == VALUE_NIL && is_pair(h, h->result[op]);
    return only_in_result ? h->result[op] : VALUE_OF_NIL;
}

/* A read that returned a list without the key that it asked for. */
static bool returned_no_key(const struct history *h, uint32_t op, struct value pair) {
    struct value v = h->result[op];
    if (h->f[op] != OP_READ || v.kind != VALUE_LIST || pair.kind == VALUE_NIL) return false;
    return !is_pair(h, v) || !history_value_equal(h, h->pool[v.first], h->pool[pair.first]);
}

/* Sets and lists whose elements are put in as [key element]: a read that returned [key elements] names the key, even if
 * it did not ask for it. */
static bool returned_key_and_elements(const struct history *h, uint32_t op) {
    struct value v = h->result[op];
    return h->f[op] == OP_READ && is_pair(h, v) && h->pool[v.first + 1].kind == VALUE_LIST;
}

static bool takes_no_argument(const struct history *h, uint16_t f) {
    static const char *const names[] = {"acquire", "release", "dequeue", "drain", "pop", "delete-min", "delete"};
    return history_name_index(bytes_str(history_function_name(h, f)), names, sizeof names / sizeof *names) >= 0;
}

/* Jepsen lifts a test to many keys by making every value [key value] (jepsen.independent). A file does not say so, but
 * a read that asks for [key nil] does, or a cas with [key [old new]]: if there is one, and all values are pairs, except
 * where an operation never got an answer. A set of pairs looks the same until it is read: the list lacks the key. */
static bool values_are_keyed(struct history *h) {
    bool certain = false, likely = false, elements_read = false, replaced = false;
    for (uint32_t op = 0; op < h->count; op++) {
        struct value pair = pair_of(h, op);
        bool silent = h->argument[op].kind == VALUE_NIL && h->status[op] != OP_OK;
        if (h->key[op] != NO_STRING || (pair.kind == VALUE_NIL && !silent)) return false;
        if (returned_no_key(h, op, pair)) return false;
        elements_read |= returned_key_and_elements(h, op);
        replaced |= h->f[op] == OP_WRITE || h->f[op] == OP_CAS || h->f[op] == OP_TXN;
        if (pair.kind == VALUE_NIL || pair.first != h->argument[op].first) continue;
        struct value second = h->pool[pair.first + 1];
        if (h->f[op] == OP_READ && is_unknown(h, second)) certain = true;
        if (h->f[op] == OP_CAS && (pair.size == 3 || (second.kind == VALUE_LIST && second.size == 2))) certain = true;
        if (h->f[op] == OP_TXN && events_is_transaction(h, second)) certain = true;
        if (!certain && !likely && second.kind == VALUE_NIL) likely = takes_no_argument(h, h->f[op]);
    }
    certain |= elements_read && !replaced;
    if (likely && !certain) history_caveat(h, "the first part of each value was taken for its key, as in [key nil]");
    return certain || likely;
}

static bool take_key(struct events *ev, struct value key, uint32_t *out) {
    char digits[24] = "";
    struct bytes text = key.kind == VALUE_STRING ? history_text_bytes(ev->h, key.string) : bytes_of(digits, 0);
    if (key.kind == VALUE_INT) text.size = (size_t)snprintf(digits, sizeof digits, "%lld", (long long)key.integer);
    if (!events_key_kind(ev, text, key.kind == VALUE_INT)) return false;
    *out = events_intern(ev, text);
    return true;
}

static struct value without_key(const struct history *h, uint32_t op, struct value v, struct value key) {
    if (is_flat_cas(h, op, v)) return (struct value){.kind = VALUE_LIST, .size = 2, .first = v.first + 1};
    bool paired = is_pair(h, v) && history_value_equal(h, h->pool[v.first], key);
    return paired ? h->pool[v.first + 1] : v;
}

static bool split_values(struct events *ev) {
    struct history *h = ev->h;
    uint32_t some_key = NO_STRING;
    for (uint32_t op = 0; op < h->count; op++) {
        struct value pair = pair_of(h, op);
        if (pair.kind == VALUE_NIL) continue;
        struct value key = h->pool[pair.first];
        if (!take_key(ev, key, &h->key[op])) return false;
        h->argument[op] = without_key(h, op, h->argument[op], key);
        h->result[op] = without_key(h, op, h->result[op], key);
        some_key = h->key[op];
    }
    for (uint32_t op = 0; op < h->count; op++) /* without an answer it agrees with every key */
        if (h->key[op] == NO_STRING && h->argument[op].kind == VALUE_NIL) h->key[op] = some_key;
    return true;
}

/* [version value], where the version may not be known. */
static bool is_versioned(const struct history *h, struct value v) {
    if (v.kind == VALUE_NIL) return true;
    return v.kind == VALUE_LIST && v.size == 2 && h->pool[v.first].kind <= VALUE_INT;
}

/* As in Jepsen's test of etcd: reads ask for [nil nil]. */
static bool values_have_versions(const struct history *h) {
    bool certain = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] > OP_CAS || !is_versioned(h, h->argument[op]) || !is_versioned(h, h->result[op])) return false;
        certain |= h->f[op] == OP_READ && h->argument[op].kind == VALUE_LIST && is_unknown(h, h->argument[op]);
    }
    return certain;
}

/* A write that may have happened without telling its version could be any that was read. */
static bool versions_are_known(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] != OP_READ && h->status[op] != OP_FAIL &&
            (h->argument[op].kind == VALUE_NIL || h->pool[h->argument[op].first].kind == VALUE_NIL))
            return false;
    return true;
}

static struct value versioned(struct history *h, int64_t version, struct value v) {
    return history_pair(h, VALUE_OF_INT(version), v);
}

/* [n [old new]]: each write makes the version one higher. */
static struct value cas_of_versions(struct history *h, struct value v) {
    struct value version = h->pool[v.first], values = h->pool[v.first + 1];
    if (version.kind == VALUE_NIL || values.kind != VALUE_LIST || values.size != 2) return values;
    struct value old = versioned(h, version.integer - 1, h->pool[values.first]);
    return history_pair(h, old, versioned(h, version.integer, h->pool[values.first + 1]));
}

/* With all versions known, a value is [version value], and no value comes twice; else it goes without. */
static void settle_versions(struct history *h) {
    bool known = versions_are_known(h);
    for (uint32_t op = 0; op < h->count; op++) {
        struct value *argument = &h->argument[op], *result = &h->result[op];
        if (h->f[op] == OP_READ) *argument = VALUE_OF_NIL;
        if (is_unknown(h, *result)) *result = VALUE_OF_NIL;
        if (known && h->f[op] == OP_CAS && argument->kind == VALUE_LIST)
            *argument = cas_of_versions(h, *argument);
        else if (!known && argument->kind == VALUE_LIST)
            *argument = h->pool[argument->first + 1];
        if (!known && result->kind == VALUE_LIST) *result = h->pool[result->first + 1];
    }
}

/* Some converters from EDN keep the colons: [":w", 4, 1]. */
static void drop_colons(struct history *h, struct value steps) {
    for (uint32_t i = 0; steps.kind == VALUE_LIST && i < steps.size; i++) {
        struct value step = h->pool[steps.first + i];
        if (step.kind != VALUE_LIST || step.size == 0 || h->pool[step.first].kind != VALUE_STRING) continue;
        const char *name = history_text(h, h->pool[step.first].string);
        if (*name == ':') h->pool[step.first].string = history_intern(h, name + strspn(name, ":"));
    }
}

void events_number_processes(struct events *ev) {
    if (!ev->added_processes) return;
    struct history *h = ev->h;
    uint32_t first_added = UINT32_MAX - ev->added_processes + 1, next = 0;
    uint32_t *numbers = xcalloc(ev->added_processes, sizeof *numbers); /* at first 1 for those with an operation */
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->process[op] >= first_added) numbers[UINT32_MAX - h->process[op]] = 1;
        if (h->process[op] < first_added && h->process[op] >= next) next = h->process[op] + 1;
    }

    h->first_alias = next;
    h->aliases = (void *)ev->aliases.data;
    ev->aliases = (struct buffer){};
    for (uint32_t i = 0; i < ev->added_processes; i++) {
        if (!numbers[i]) continue;
        numbers[i] = next++;
        h->aliases[h->aliases_count++] = h->aliases[i];
    }
    for (uint32_t op = 0; op < h->count; op++)
        if (h->process[op] >= first_added) h->process[op] = numbers[UINT32_MAX - h->process[op]];
    free(numbers);
}

/* Returns whether a cas says by its answer that it did not match. That is the case if it answers false,
 * unless it expected false. Under the rule found=, its answer is instead the value that it found. */
static bool cas_has_failed(const struct history *h, uint32_t op, bool answers_are_found) {
    struct value pair = h->argument[op], answer = h->result[op];
    bool is_pair = pair.kind == VALUE_LIST && pair.size == 2;
    if (is_pair && history_value_equal(h, answer, h->pool[pair.first])) return false;
    if (!answers_are_found) return events_is_boolean(h, answer, "false");
    return is_pair && h->origin->ops[op].has_result && !history_value_equal(h, answer, pair);
}

static void fail_refused_cas(struct history *h) {
    bool answers_are_found = h->origin && field_map_names(&h->origin->fields, RULE_FOUND), any = false;
    for (uint32_t op = 0; op < h->count; op++) {
        bool has_ended = h->status[op] == OP_OK || h->status[op] == OP_FAIL;
        if (h->f[op] != OP_CAS || !has_ended || !cas_has_failed(h, op, answers_are_found)) continue;
        any |= h->status[op] == OP_OK;
        h->status[op] = OP_FAIL;
        if (!answers_are_found) h->result[op] = VALUE_OF_NIL;
    }
    if (any && !answers_are_found)
        history_caveat(h, "a cas that ends ok with the answer false was taken to have failed");
}

/* Notes what the import has supplied or left out. */
static void finish_origin(struct events *ev) {
    struct origin *origin = ev->h->origin;
    const struct field_map *m = &origin->fields;
    bool has_own_names = field_map_has(m, RULE_PROCESS) || field_map_has(m, RULE_TYPE) || field_map_has(m, RULE_F);
    origin->known_tool |= ev->has_index && !has_own_names; /* any recorder may number its events */
    origin->lacks_starts |= ev->unseen_ended && !field_map_says(&origin->fields, RULE_START, "end");
    if (ev->unseen_ended && origin->lacks_starts)
        history_caveat(ev->h,
                       "the file has no invocations, so each operation may have begun at any time before its end");
    if (ev->unfinished)
        history_caveat(ev->h, "the outcome of %u operation%s without an end is unknown", ev->unfinished,
                       plural(ev->unfinished));
    line_name_ignored_fields(ev);
    report_unmatched_words(ev->h);
}

/* Until now, a list could have a VALUE_JSON as an element, so that [key value] could be split. */
static void join_json(struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        h->argument[op] = json_joined(h, h->argument[op]);
        h->result[op] = json_joined(h, h->result[op]);
        if (h->overridden) h->overridden[op] = json_joined(h, h->overridden[op]);
    }
}

bool events_finish(struct events *ev, bool keyed) {
    struct history *h = ev->h;
    h->untimed |= ev->marked_untimed;
    if (h->origin) finish_origin(ev);
    if ((keyed || values_are_keyed(h)) && !split_values(ev)) return false;
    if (ev->changed_values.size)
        resolve_changed_values(h, (const uint32_t *)(const void *)ev->changed_values.data,
                               ev->changed_values.size / sizeof(uint32_t));
    if (h->origin && field_map_has(&h->origin->fields, RULE_ABSENT)) resolve_absent_keys(h);
    if (h->origin) resolve_maelstrom_absence(h);
    fail_refused_cas(h);
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] == OP_TXN && !keeps_values(h)) {
            drop_colons(h, h->argument[op]);
            drop_colons(h, h->result[op]);
        }
        /* The kind of an error depends on the function and its argument, which are final only now. */
        if (h->error[op] != NO_STRING || h->error_kind[op] != ERROR_OTHER)
            h->error_kind[op] =
                (uint8_t)history_error_kind(h, h->f[op], h->argument[op], h->status[op], history_text(h, h->error[op]));
    }
    if (!keeps_values(h) && values_have_versions(h)) settle_versions(h);
    if (keeps_values(h) && h->has_json) join_json(h);
    return true;
}
