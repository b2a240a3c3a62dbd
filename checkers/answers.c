/* Clients often record what their library returned: `false` for a lock that was not taken or a queue that was full, or
 * a string such as "empty" in place of an element. `false` means that the operation had no effect. A string is
 * ambiguous, so the history is invalid only if it is invalid whatever the string means. */
#include "checkers/key_check.h"

enum { ROLE_PUT = 1, ROLE_TAKE, ROLE_DRAIN, ROLE_GRANT, ROLE_RELEASE };

enum answer {
    ANSWER_PLAIN,
    ANSWER_DECLINED, /* the operation had no effect */
    ANSWER_NO_LIST,  /* a drain returned a status instead of its elements */
    ANSWER_AMBIGUOUS
};

struct answers {
    const struct history *h;
    uint8_t roles[FUNCTIONS_MAX];
    uint32_t true_id, false_id; /* the ids of "true" and "false", or NO_STRING */
    bool elements_scanned, string_elements, empty_element;
    uint32_t first_grant[FUNCTIONS_MAX]; /* by function: the first operation that was not declined, or NONE */
};

static void answers_start(struct answers *a, const struct history *h) {
    static const char names[] = "enqueue push insert dequeue pop delete-min drain acquire generate release";
    static const uint8_t roles[] = {ROLE_PUT,  ROLE_PUT,   ROLE_PUT,   ROLE_TAKE,  ROLE_TAKE,
                                    ROLE_TAKE, ROLE_DRAIN, ROLE_GRANT, ROLE_GRANT, ROLE_RELEASE};
    *a = (struct answers){
        .h = h, .true_id = history_find_string(h, "true"), .false_id = history_find_string(h, "false")};
    roles_find(h, names, a->roles);
    for (uint32_t f = 0; f < FUNCTIONS_MAX; f++) {
        if (a->roles[f]) a->roles[f] = roles[a->roles[f] - 1];
        a->first_grant[f] = NONE;
    }
}

static bool has_string_elements(struct answers *a) {
    const struct history *h = a->h;
    for (uint32_t op = 0; op < h->count && !a->elements_scanned; op++) {
        if (a->roles[h->f[op]] != ROLE_PUT) continue;
        a->string_elements |= h->argument[op].kind == VALUE_STRING;
        a->empty_element |= history_value_is(h, h->argument[op], "");
    }
    a->elements_scanned = true;
    return a->string_elements;
}

static bool was_put(const struct answers *a, struct value v) {
    for (uint32_t op = 0; op < a->h->count; op++)
        if (a->roles[a->h->f[op]] == ROLE_PUT && history_value_equal(a->h, a->h->argument[op], v)) return true;
    return false;
}

/* Returns the type of the result. A result that repeats the argument counts as nil, and `true` has a type of its
 * own. */
static uint32_t kind_of_answer(const struct answers *a, uint32_t op) {
    struct value v = a->h->result[op];
    if (history_value_equal(a->h, v, a->h->argument[op])) return VALUE_NIL;
    return v.kind == VALUE_STRING && v.string == a->true_id ? NONE : v.kind;
}

/* The first acquire certainly took the lock. A later one with another type of result (a string after `true`, nil after
 * a token) may have been refused. */
static enum answer answer_to_grant(struct answers *a, uint32_t op) {
    uint32_t *first = &a->first_grant[a->h->f[op]];
    if (*first == NONE) *first = op;
    return kind_of_answer(a, op) == kind_of_answer(a, *first) ? ANSWER_PLAIN : ANSWER_AMBIGUOUS;
}

static enum answer answer_of(struct answers *a, uint32_t op) {
    const struct history *h = a->h;
    struct value v = h->result[op];
    uint8_t role = a->roles[h->f[op]];
    if (h->status[op] != OP_OK || role == ROLE_NONE) return ANSWER_PLAIN;
    bool is_echo = role != ROLE_GRANT && history_value_equal(h, v, h->argument[op]); /* a lock takes no argument */
    if (v.kind == VALUE_STRING && v.string == a->false_id && !is_echo) return ANSWER_DECLINED;
    if (role == ROLE_GRANT) return answer_to_grant(a, op);
    if (v.kind != VALUE_STRING || (role != ROLE_TAKE && role != ROLE_DRAIN)) return ANSWER_PLAIN;
    if (role == ROLE_DRAIN) return has_string_elements(a) && was_put(a, v) ? ANSWER_PLAIN : ANSWER_NO_LIST;
    bool element = has_string_elements(a) && (a->empty_element || !history_value_is(h, v, ""));
    return element ? ANSWER_PLAIN : ANSWER_AMBIGUOUS;
}

/* Checks again with the ambiguous operations as info. If only the first verdict was invalid, the result is unknown. */
static void judge_ambiguous(const struct history *h, uint32_t op, const struct evidence *e,
                            const struct check_options *o, struct check_result *out) {
    struct check_result plain = *out;
    check_with_evidence(h, e, o, out);
    if (out->verdict == VERDICT_INVALID) {
        check_result_free(&plain);
        return;
    }
    check_result_free(out);
    *out = plain;
    if (plain.verdict != VERDICT_INVALID) return;
    result_start(out, plain.name);
    result_blame(out, op,
                 "operation %u (%s) returned %s, which may mean that it had no effect; if so, record it as `fail`", op,
                 show_function(h, op).text, show_value(h, h->result[op]).text);
    check_result_free(&plain);
}

uint32_t answers_to_statuses(const struct history *h, uint8_t *status, bool doubt) {
    struct answers a;
    uint32_t ambiguous = NONE;
    answers_start(&a, h);
    for (uint32_t op = 0; op < h->count; op++) {
        enum answer answer = answer_of(&a, op);
        if (answer == ANSWER_DECLINED) status[op] = OP_FAIL;
        if (answer == ANSWER_NO_LIST || (answer == ANSWER_AMBIGUOUS && doubt)) status[op] = OP_INFO;
        if (answer == ANSWER_AMBIGUOUS && ambiguous == NONE) ambiguous = op;
    }
    return ambiguous;
}

struct history with_own_statuses(const struct history *h) {
    struct history copy = *h;
    copy.status = xmalloc_large(h->count);
    if (h->count) memcpy(copy.status, h->status, h->count);
    return copy;
}

void check_answered(const struct history *h, const struct evidence *e, const struct check_options *o,
                    struct check_result *out) {
    struct budget whole = budget_of(o);
    struct history answered = with_own_statuses(h);
    uint32_t ambiguous = answers_to_statuses(h, answered.status, false);
    check_with_evidence(&answered, e, o, out);
    if (ambiguous != NONE && out->verdict != VERDICT_VALID) {
        struct check_options left = budget_left_as_options(&whole, o);
        answers_to_statuses(h, answered.status, true);
        judge_ambiguous(&answered, ambiguous, e, &left, out);
    }
    free(answered.status);
}

static bool only_writes(const struct history *h, struct value steps) {
    for (uint32_t i = 0; i < list_size(steps); i++)
        if (!is_word_of("w write append", step_name(h, h->pool[steps.first + i]))) return false;
    return steps.kind == VALUE_LIST;
}

static bool is_blind(const struct history *h, const uint8_t *blind, uint32_t op) {
    return blind[h->f[op]] || (h->f[op] == OP_TXN && only_writes(h, h->argument[op]));
}

struct read_coverage {
    uint64_t changes, unread; /* acknowledged changes; those that began after all reads of their key had ended */
    uint32_t unread_keys;     /* keys that were changed, and of which no change was read */
    bool any_read;
    bool asked_again; /* a key that can be read was asked for after a change; refusing that may be right */
};

/* An operation without a key, such as a transaction, may concern every key. */
static struct read_coverage find_coverage(const struct history *h, const uint8_t *blind) {
    uint64_t *read_ns = xcalloc((size_t)h->strings.count + 1, sizeof *read_ns); /* by key: just after its last read */
    uint64_t keyless_ns = 0, last_ns = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!history_answered(h, op) || is_blind(h, blind, op)) continue;
        uint64_t *of_key = h->key[op] == NO_STRING ? &keyless_ns : &read_ns[h->key[op]], ns = h->complete_ns[op] + 1;
        if (ns > *of_key) *of_key = ns;
        if (ns > last_ns) last_ns = ns;
    }

    struct read_coverage c = {.any_read = last_ns > 0};
    bool *changed = xcalloc((size_t)h->strings.count + 1, sizeof *changed); /* by key */
    for (uint32_t op = 0; op < h->count; op++) {
        uint32_t key = h->key[op];
        c.asked_again |= h->f[op] == OP_READ && key != NO_STRING && changed[key] && read_ns[key];
        if (h->status[op] != OP_OK || !is_blind(h, blind, op)) continue;
        bool unread = h->invoke_ns[op] >= keyless_ns && h->invoke_ns[op] >= (key == NO_STRING ? last_ns : read_ns[key]);
        c.changes++;
        c.unread += unread;
        if (key == NO_STRING) continue;
        c.unread_keys += unread && !changed[key];
        changed[key] = true;
    }
    free(changed);
    free(read_ns);
    return c;
}

/* Whether an operation both read and changed the state, as a cas does. The next one then tests that change. */
static bool has_updates(const struct history *h, const uint8_t *blind) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK && h->f[op] != OP_READ && !is_blind(h, blind, op)) return true;
    return false;
}

void result_require_reads(const struct history *h, const struct check_options *o, struct check_result *out) {
    if (out->verdict != VERDICT_VALID || !out->judged || strcmp(out->judged_what, ALL_SUCCESSES) != 0) return;
    uint8_t blind[FUNCTIONS_MAX];
    roles_find(h, "write delete add append enqueue push insert", blind);
    struct read_coverage c = find_coverage(h, blind);
    result_left_out_quietly(out, c.unread, "changes", NEVER_READ);
    bool needs_reads = o && o->needs_reads;
    if (!c.any_read) {
        result_judged(out, 0, needs_reads ? "successful reads" : optional_reads);
        result_note(out, NOTE_NOTHING_READ, "nothing was read, so nothing shows whether the changes took effect");
        return;
    }

    if (c.unread < out->judged) out->judged -= c.unread;
    if (needs_reads && c.changes && c.unread == c.changes && !c.asked_again && !has_updates(h, blind))
        result_judged(out, 0, "reads of a changed key");
    if (c.unread_keys)
        result_caveat(out, "%u key%s changed, but never read afterwards", c.unread_keys,
                      c.unread_keys == 1 ? " was" : "s were");
}
