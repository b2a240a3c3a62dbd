/* Decides what only the whole file shows (events_finish): whether the values contain keys, and what the argument of
 * an operation was if only its completion has one.
 *
 * An ok event may also have a different value than its invocation. For knossos and Jepsen it replaces the argument:
 * {:invoke :write 5} {:ok :write 6} wrote 6. But people also record the system's reply there, such as the new length
 * of a list. The reads decide: if they return the values of the invocations, the ok values are replies. */
#include "history/import_internal.h"

static bool is_boolean(const struct history *h, struct value v) {
    return history_value_is(h, v, "true") || history_value_is(h, v, "false");
}

enum meaning { MEANS_ARGUMENT, MEANS_REPLY, MEANS_EITHER /* the reads decide */ };

static enum meaning meaning_of(const struct history *h, uint32_t op) {
    struct value completed = h->result[op], argument = h->argument[op];
    if (h->f[op] == OP_DELETE || (h->f[op] == OP_CAS && completed.kind != VALUE_LIST)) return MEANS_REPLY;
    if (argument.kind == VALUE_NIL) return MEANS_ARGUMENT;
    if (completed.kind != argument.kind || is_boolean(h, completed) != is_boolean(h, argument)) return MEANS_REPLY;
    return completed.kind == VALUE_LIST ? MEANS_ARGUMENT : MEANS_EITHER;
}

static uint64_t hash_of(struct value v) { /* of an integer or a string */
    return hash_u64((v.kind == VALUE_INT ? (uint64_t)v.integer : v.string) * 2 + (v.kind == VALUE_INT));
}

static void collect_values(const struct history *h, struct value v, struct map64 *read) {
    bool fresh;
    for (uint32_t i = 0; v.kind == VALUE_LIST && i < v.size; i++) collect_values(h, h->pool[v.first + i], read);
    if (value_is_scalar(v)) map64_put(read, hash_of(v), &fresh);
}

/* Returns whether reads returned more arguments than ok values of this function. A single match of a number
 * could be a coincidence. */
static bool arguments_were_read(const struct history *h, uint16_t f, const uint32_t *ops, size_t count,
                                const struct map64 *read) {
    size_t arguments = 0, completed = 0, needed = 2;
    for (size_t i = 0; i < count; i++) {
        if (h->f[ops[i]] != f || meaning_of(h, ops[i]) != MEANS_EITHER) continue;
        if (h->argument[ops[i]].kind == VALUE_STRING) needed = 1;
        arguments += map64_get(read, hash_of(h->argument[ops[i]])) != NULL;
        completed += map64_get(read, hash_of(h->result[ops[i]])) != NULL;
    }
    return arguments >= needed && arguments > completed;
}

/* For counters: returns whether the reads are closer to the sum of the arguments than to that of the ok values. */
static bool arguments_were_summed(const struct history *h) {
    struct map64 highest = {0}; /* by key */
    double arguments = 0, completed = 0, read = 0;
    bool lists = false, fresh;
    for (uint32_t op = 0; op < h->count; op++) {
        struct value result = h->result[op];
        if (h->status[op] != OP_OK) continue;
        if (h->f[op] == OP_ADD && h->argument[op].kind == VALUE_INT) {
            arguments += (double)h->argument[op].integer;
            completed += (double)(result.kind == VALUE_INT ? result.integer : h->argument[op].integer);
        }
        lists |= h->f[op] == OP_READ && result.kind == VALUE_LIST;
        if (h->f[op] != OP_READ || result.kind != VALUE_INT) continue;
        uint64_t *most = map64_put(&highest, h->key[op], &fresh);
        if (!fresh && result.integer <= (int64_t)*most) continue;
        read += (double)result.integer - (fresh ? 0 : (double)(int64_t)*most);
        *most = (uint64_t)result.integer;
    }
    map64_free(&highest);
    return !lists && __builtin_fabs(arguments - read) < __builtin_fabs(completed - read);
}

static void resolve_changed_values(struct history *h, const uint32_t *ops, size_t count) {
    struct map64 read = {0};
    uint8_t is_reply[OP_CUSTOM + 256] = {0}; /* by function: 0 not known yet, 1 yes, 2 no */
    for (uint32_t op = 0; op < h->count; op++) {
        bool answers = operation_answers(h->f[op]) && (h->f[op] < OP_CUSTOM || !events_takes_argument(h, h->f[op]));
        if (answers && h->status[op] == OP_OK) collect_values(h, h->result[op], &read);
    }
    for (size_t i = 0; i < count; i++) {
        uint16_t f = h->f[ops[i]];
        if (is_reply[f]) continue;
        bool yes =
            arguments_were_read(h, f, ops, count, &read) || (f == OP_ADD && count > 1 && arguments_were_summed(h));
        is_reply[f] = yes ? 1 : 2;
        if (yes)
            history_caveat(h, "the values in the ok events of %.40s were taken as replies, not as arguments",
                           history_function_name(h, f));
    }
    for (size_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        enum meaning meaning = meaning_of(h, op);
        if (meaning == MEANS_ARGUMENT || (meaning == MEANS_EITHER && is_reply[h->f[op]] == 2)) {
            if (!h->overridden) h->overridden = xcalloc(h->count, sizeof *h->overridden);
            if (meaning == MEANS_EITHER) h->overridden[op] = h->argument[op];
            h->argument[op] = h->result[op];
            if (h->f[op] < OP_CUSTOM) h->result[op] = VALUE_OF_NIL;
        }
    }
    map64_free(&read);
}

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

void events_number_processes(const struct events *ev, struct import_result *result) {
    if (!ev->added_processes) return;
    struct history *h = ev->h;
    uint32_t first_added = UINT32_MAX - ev->added_processes + 1, next = 0;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->process[op] < first_added && h->process[op] >= next) next = h->process[op] + 1;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->process[op] >= first_added) h->process[op] = next + (UINT32_MAX - h->process[op]);
    result->first_renumbered = next;
    result->renumbered = history_list(h, (const void *)ev->added_names.data, ev->added_processes);
}

bool events_finish(struct events *ev, bool keyed) {
    struct history *h = ev->h;
    if (ev->records.size && !records_import(ev)) return false;
    if (ev->unseen_ended)
        history_caveat(h, "the file has no invocations, so each operation may have begun at any time before its end");
    h->untimed |= ev->marked_untimed;
    line_name_ignored_fields(ev);
    if ((keyed || values_are_keyed(h)) && !split_values(ev)) return false;
    if (ev->changed_values.size)
        resolve_changed_values(h, (const uint32_t *)(const void *)ev->changed_values.data,
                               ev->changed_values.size / sizeof(uint32_t));
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] == OP_CAS && h->status[op] == OP_OK && history_value_is(h, h->result[op], "false")) {
            h->status[op] = OP_FAIL; /* the cas did not match */
            h->result[op] = VALUE_OF_NIL;
        }
        if (h->f[op] == OP_TXN) {
            drop_colons(h, h->argument[op]);
            drop_colons(h, h->result[op]);
        }
        /* The kind of an error depends on the function and its argument, which are final only now. */
        if (h->error[op] != NO_STRING || h->error_kind[op] != ERROR_OTHER)
            h->error_kind[op] =
                (uint8_t)history_error_kind(h, h->f[op], h->argument[op], h->status[op], history_text(h, h->error[op]));
    }
    if (values_have_versions(h)) settle_versions(h);
    return true;
}
