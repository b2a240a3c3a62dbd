/* What `harrow check` does when nobody names a model: the check that the operations and their values suggest judges
 * first (checker_guess). Only if it says invalid, other plausible readings of the same history are tried; where one of
 * them makes it valid, or cannot be decided, the verdict is unknown, and names both readings and the options that
 * choose.
 *
 * Plausible is what a file leaves open, and nothing that would excuse a system:
 * - What a register held at first: a value that was read before anybody began to write it. Not if a read found nothing,
 *   for then that is what it held.
 * - A lock whose acquires all returned numbers may be one that can be lost: the numbers are fencing tokens.
 * - A lock may be one that its holder can acquire again.
 * - A history of nothing but reads lacks the operations that changed what they returned.
 * - Writes of single values between reads that return lists may insert rows into a table.
 *
 * A counter is judged twice: by bounds for all reads, and exactly for those that are marked as final. */
#include "checkers/choose.h"

#include "checkers/explanations/explanations.h"
#include "checkers/transactions/patterns.h"

struct reading {
    const struct checker *checker;
    struct value initial;
    struct buffer words; /* what it takes the history for, and the options that say so */
};

/* Keys and values that were written, and when that first began. A write that failed counts: it may have been seen. */
struct writes {
    const struct history *h;
    struct values values;
    struct map64 begun_ns;
};

struct access { /* of one key */
    struct value key, value;
    bool write;
};
typedef bool access_visitor(void *context, uint32_t op, struct access a); /* false: enough */

static bool visit_micros(const struct history *h, uint32_t op, access_visitor *visit, void *context) {
    struct value list = h->status[op] == OP_OK ? h->result[op] : h->argument[op];
    for (uint32_t i = 0; list.kind == VALUE_LIST && i < list.size; i++) {
        struct value micro = h->pool[list.first + i];
        if (micro.kind != VALUE_LIST || micro.size != 3 || h->pool[micro.first].kind != VALUE_STRING) continue;
        bool write = *history_text(h, h->pool[micro.first].string) != 'r'; /* "r" or "read"; else "w", "append", ... */
        if (!write && h->status[op] != OP_OK) continue;
        if (!visit(context, op, (struct access){h->pool[micro.first + 1], h->pool[micro.first + 2], write}))
            return false;
    }
    return true;
}

/* Goes through what registers were seen to hold, and what was written to them. */
static void visit_accesses(const struct history *h, access_visitor *visit, void *context) {
    bool more = true;
    for (uint32_t op = 0; op < h->count && more; op++) {
        struct value key = VALUE_OF_NIL, argument = h->argument[op];
        if (h->key[op] != NO_STRING) key = (struct value){.kind = VALUE_STRING, .string = h->key[op]};
        if (h->f[op] == OP_TXN) {
            more = visit_micros(h, op, visit, context);
        } else if (h->f[op] == OP_READ && h->status[op] == OP_OK) {
            more = visit(context, op, (struct access){key, h->result[op], false});
        } else if (h->f[op] == OP_WRITE) {
            more = visit(context, op, (struct access){key, argument, true});
        } else if (h->f[op] == OP_CAS && argument.kind == VALUE_LIST && argument.size == 2) {
            if (h->status[op] == OP_OK) more = visit(context, op, (struct access){key, h->pool[argument.first], false});
            more = more && visit(context, op, (struct access){key, h->pool[argument.first + 1], true});
        }
    }
}

static uint64_t id_of(struct writes *w, struct access a) {
    uint64_t key = values_intern(&w->values, w->h, a.key);
    return key << 32 | values_intern(&w->values, w->h, a.value);
}

static bool note_write(void *context, uint32_t op, struct access a) {
    struct writes *w = context;
    bool first;
    if (!a.write) return true;
    uint64_t *begun_ns = map64_put(&w->begun_ns, id_of(w, a), &first);
    if (first) *begun_ns = w->h->invoke_ns[op];
    return true;
}

struct first_value {
    struct writes *writes;
    struct value value; /* NIL: not seen */
    bool found_nothing; /* a read returned NIL */
};

static bool note_read(void *context, uint32_t op, struct access a) {
    struct first_value *f = context;
    if (a.write) return true;
    f->found_nothing = a.value.kind == VALUE_NIL;
    if (f->found_nothing) return false;
    if (f->value.kind != VALUE_NIL) return true;
    const uint64_t *begun_ns = map64_get(&f->writes->begun_ns, id_of(f->writes, a));
    if (!begun_ns || *begun_ns > f->writes->h->complete_ns[op]) f->value = a.value;
    return true;
}

#define ACCESS_BYTES 64u /* in the tables of `writes`, at most */

/* The value that registers seem to have held before anybody wrote them; NIL if nothing speaks for one. */
static struct value held_at_first(const struct history *h, struct budget *b) {
    uint64_t bytes = ((uint64_t)h->count + h->pool_count) * ACCESS_BYTES;
    if (!budget_claim(b, bytes)) return VALUE_OF_NIL;
    struct writes writes = {.h = h};
    struct first_value first = {.writes = &writes, .value = VALUE_OF_NIL};
    values_clear(&writes.values);
    visit_accesses(h, note_write, &writes);
    visit_accesses(h, note_read, &first);
    values_free(&writes.values);
    map64_free(&writes.begun_ns);
    budget_release(b, bytes);
    return first.found_nothing ? VALUE_OF_NIL : first.value;
}

static bool note_change(void *context, uint32_t op, struct access a) {
    bool *changes = context;
    *changes |= a.write;
    return !*changes;
}

/* What a step [read, key, value] returned; [read, key] found nothing. */
static struct value found_by(const struct history *h, struct value step) {
    return step.size > 2 ? h->pool[step.first + 2] : VALUE_OF_NIL;
}

/* Of a key two values in one transaction: whoever wrote them, it should have seen but one. */
static bool contradicts_itself(const struct history *h, uint32_t op) {
    struct value list = h->result[op];
    for (uint32_t i = 0; list.kind == VALUE_LIST && i < list.size; i++) {
        struct value one = h->pool[list.first + i];
        for (uint32_t k = 0; k < i && one.kind == VALUE_LIST && one.size > 1; k++) {
            struct value other = h->pool[list.first + k];
            bool same_key = other.kind == VALUE_LIST && other.size > 1 &&
                            history_value_equal(h, h->pool[one.first + 1], h->pool[other.first + 1]);
            if (same_key && !history_value_equal(h, found_by(h, one), found_by(h, other))) return true;
        }
    }
    return false;
}

static bool has_only_reads(const struct history *h) {
    bool changes = false;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] != OP_READ && (h->f[op] != OP_TXN || contradicts_itself(h, op))) return false;
    visit_accesses(h, note_change, &changes);
    return !changes;
}

/* As in Jepsen's tests of comments: `write 1`, `write 2`, `read -> [1,2]`. No register returns what nobody wrote. */
static bool writes_insert(const struct history *h) {
    bool written = false, listed = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] != OP_READ && h->f[op] != OP_WRITE) return false;
        if (h->f[op] == OP_WRITE && h->argument[op].kind == VALUE_LIST) return false;
        written |= h->f[op] == OP_WRITE;
        if (h->f[op] == OP_WRITE || h->status[op] != OP_OK || h->result[op].kind == VALUE_NIL) continue;
        if (h->result[op].kind != VALUE_LIST) return false;
        listed = true;
    }
    return written && listed;
}

/* Another reading than the first that the history leaves open; false: there is none. */
static bool other_reading(const struct history *h, const struct checker *first, struct budget *b, struct reading *r) {
    bool transactions = strcmp(first->name, "rw-register") == 0 || strcmp(first->name, "multi-register") == 0;
    *r = (struct reading){.checker = first, .initial = VALUE_OF_NIL};
    if (!transactions && !first->takes_initial) return false;
    r->initial = held_at_first(h, b);
    if (r->initial.kind == VALUE_NIL) return false;
    if (transactions) r->checker = checker_find("multi-register");
    struct buffer value = {0};
    history_value_print(h, r->initial, &value);
    const char *quote = r->initial.kind == VALUE_INT ? "" : "'", *text = buffer_text(&value);
    buffer_printf(&r->words, "registers that initially hold %s (%s--initial %s%s%s)", text,
                  transactions ? "--model multi-register " : "", quote, text, quote);
    buffer_free(&value);
    return true;
}

/* Other locks that the operations of a mutex may be about. Where these checks do not know, as for want of tokens, the
 * history is of no such lock. */
static void find_other_lock(const struct history *h, struct budget *b, const struct check_options *o,
                            struct buffer *why) {
    static const struct {
        const char *model, *words;
    } locks[] = {{"fenced-lock", "a lock that can be lost"},
                 {"reentrant-mutex", "a lock that its holder can acquire again"}};
    for (size_t i = 0; i < sizeof locks / sizeof *locks && why->size == 0; i++) {
        struct check_options left = budget_left_as_options(b, o);
        struct check_result r = {.verdict = VERDICT_INVALID};
        left.verdict_only = true;
        checker_check(checker_find(locks[i].model), h, &left, &r);
        if (r.verdict == VERDICT_VALID) buffer_printf(why, "valid for %s (--model %s)", locks[i].words, locks[i].model);
        check_result_free(&r);
    }
}

/* The first reading's counterexample stays, under its name. */
static void doubt(const struct checker *first, struct buffer *why, struct check_result *out) {
    struct buffer text = {0};
    if (out->explanation) {
        buffer_printf(&text, "With --model %s:\n%s", first->name, out->explanation);
        result_explain(out, &text);
    }
    buffer_printf(why, ", but invalid with --model %s: %s", first->name, out->detail);
    result_set(out, VERDICT_UNKNOWN, "%s", buffer_text(why));
}

/* The final reads of a linearizable counter return sums that pn-counter allows, too. */
static void check_final_sums(const struct history *h, struct budget *b, const struct check_options *o,
                             struct check_result *out) {
    const struct checker *exact = checker_find("pn-counter");
    struct check_options left = budget_left_as_options(b, o);
    struct check_result r = {.verdict = VERDICT_VALID};
    checker_check(exact, h, &left, &r);
    if (r.verdict == VERDICT_INVALID) {
        struct check_result valid = *out;
        *out = r;
        r = valid;
    }
    check_result_free(&r);
}

void check_chosen(const struct checker *first, const struct history *h, const struct check_options *o,
                  struct check_result *out) {
    struct budget b = budget_of(o);
    checker_check(first, h, o, out);
    if (out->verdict != VERDICT_INVALID && strcmp(first->name, "counter") == 0) check_final_sums(h, &b, o, out);
    if (out->verdict != VERDICT_INVALID || (o && o->consistency)) return;
    struct reading other;
    struct check_result r = {.verdict = VERDICT_INVALID};
    if (other_reading(h, first, &b, &other)) {
        struct check_options left = budget_left_as_options(&b, o);
        left.verdict_only = true;
        left.initial = other.initial;
        checker_check(other.checker, h, &left, &r);
    }
    struct buffer why = {0};
    if (strcmp(first->name, "mutex") == 0) {
        find_other_lock(h, &b, o, &why);
    } else if (r.verdict == VERDICT_VALID) {
        buffer_printf(&why, "valid for %s", buffer_text(&other.words));
    } else if (r.verdict == VERDICT_UNKNOWN) {
        buffer_printf(&why, "not decided for %s: %s", buffer_text(&other.words), r.detail);
    } else if (has_only_reads(h)) {
        buffer_printf(&why, "valid if the operations that changed the values are missing from the file");
    } else if (writes_insert(h)) {
        buffer_printf(&why,
                      "perhaps valid if each write inserts an element (use --model %s, or rename the writes to add "
                      "for a set)",
                      is_sequential_writes(h) ? "sequential-writes" : "causal-reverse");
    }
    if (why.size) doubt(first, &why, out);
    buffer_free(&why);
    buffer_free(&other.words);
    check_result_free(&r);
}
