/* What `harrow check` does when nobody names a model. The check that the operations and their values suggest
 * (checker_guess) runs first. Then its rivals run: the other models that fit, and that could reverse its verdict. If
 * one does, the result names both. It is unknown if something in the file speaks for the rival. Otherwise the verdict
 * stands, so that a weaker model never excuses a system.
 *
 * A file also leaves open what a register held at first, and whether operations are missing. */

#include "checkers/key_check.h"
#include "checkers/transactions/transactions.h"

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
    for (uint32_t i = 0; i < list_size(list); i++) {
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
        if (h->key[op] != NO_STRING) key = string_of(h->key[op]);
        if (h->f[op] == OP_TXN) {
            more = visit_micros(h, op, visit, context);
        } else if (h->f[op] == OP_READ && h->status[op] == OP_OK) {
            more = visit(context, op, (struct access){key, h->result[op], false});
        } else if (h->f[op] == OP_WRITE) {
            more = visit(context, op, (struct access){key, argument, true});
        } else if (h->f[op] == OP_CAS && is_pair(argument)) {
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
    bool found_nothing;   /* a read returned NIL */
    struct map64 keys;    /* the ids of those in `by_key` */
    struct buffer by_key; /* struct access: the result of held_at_first */
};

static bool note_read(void *context, uint32_t op, struct access a) {
    struct first_value *f = context;
    if (a.write) return true;
    f->found_nothing = a.value.kind == VALUE_NIL;
    if (f->found_nothing) return false;
    uint64_t id = id_of(f->writes, a);
    const uint64_t *begun_ns = map64_get(&f->writes->begun_ns, id);
    bool fresh = false;
    if (!begun_ns || *begun_ns > f->writes->h->complete_ns[op]) map64_put(&f->keys, id >> 32, &fresh);
    if (fresh) buffer_append(&f->by_key, &a, sizeof a);
    return true;
}

#define ACCESS_BYTES 64u /* in the tables of `writes`, at most */

/* Returns a struct access for each key from which a value was read before anybody began to write it. Returns none if a
 * read found nothing. */
static struct buffer held_at_first(const struct history *h, struct budget *b) {
    uint64_t bytes = ((uint64_t)h->count + h->pool_count) * ACCESS_BYTES;
    if (!budget_claim(b, bytes)) return (struct buffer){};
    struct writes writes = {.h = h};
    struct first_value first = {.writes = &writes};
    values_clear(&writes.values);
    visit_accesses(h, note_write, &writes);
    visit_accesses(h, note_read, &first);
    values_free(&writes.values);
    map64_free(&writes.begun_ns);
    budget_release(b, bytes);
    map64_free(&first.keys);
    if (first.found_nothing) first.by_key.size = 0;
    return first.by_key;
}

static uint32_t write_step_name(const struct history *h) {
    uint32_t name = history_find_string(h, "w");
    return name != NO_STRING ? name : history_find_string(h, "write");
}

/* Returns a copy of h that begins with a write of each value. It has its own columns and pool, and shares the rest. */
static struct history with_first_writes(const struct history *h, const struct access *first, uint32_t count,
                                        bool transactions) {
    struct history copy = history_view(h, h->count + count);
    uint32_t name = write_step_name(h), process = 0;
    copy.overridden = nullptr;
    copy.pool_capacity = h->pool_count + 4 * count;
    copy.pool = xmalloc_large(copy.pool_capacity * sizeof *copy.pool);
    if (h->pool_count) memcpy(copy.pool, h->pool, h->pool_count * sizeof *copy.pool);
    for (uint32_t op = 0; op < h->count; op++) {
        history_copy_op(&copy, count + op, h, op);
        copy.invoke_ns[count + op]++; /* after the writes */
        if (h->complete_ns[op] < UINT64_MAX - 1) copy.complete_ns[count + op]++;
        if (h->process[op] >= process) process = h->process[op] + 1;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct value v = first[i].value;
        uint32_t key = transactions || first[i].key.kind == VALUE_NIL ? NO_STRING : first[i].key.string;
        if (transactions) {
            struct value micro = history_list(&copy, (struct value[]){string_of(name), first[i].key, v}, 3);
            v = history_list(&copy, &micro, 1);
        }
        history_invoke(&copy, 0, 0, process + i, NODE_NONE, transactions ? OP_TXN : OP_WRITE, key, v);
        history_complete(&copy, i, 0, OP_OK, transactions ? v : VALUE_OF_NIL, NO_STRING);
    }
    copy.count += h->count;
    return copy;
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
    for (uint32_t i = 0; i < list_size(list); i++) {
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

static bool inserts_rows(const struct history *h) {
    return writes_insert(h) && is_sequential_writes(h);
}

/* Returns whether acquires returned different answers, other than 1 and 0 or their own argument. */
static bool returns_tokens(const struct history *h) {
    uint32_t first = NONE;
    bool differ = false, only_flags = true;
    for (uint32_t op = 0; op < h->count && (!differ || only_flags); op++) {
        struct value v = h->result[op];
        if (h->status[op] != OP_OK || v.kind == VALUE_NIL || history_value_equal(h, v, h->argument[op])) continue;
        if (!has_name(h, op, "acquire")) continue;
        if (first == NONE) first = op;
        differ |= !history_value_equal(h, v, h->result[first]);
        only_flags &= v.kind == VALUE_INT && (v.integer == 0 || v.integer == 1);
    }
    return differ && !only_flags;
}

/* A quick test that spares most large histories a second check: integer tokens that grow in the order in which their
 * acquires completed are in order. */
static bool tokens_may_fall(const struct history *h) {
    if (!returns_tokens(h)) return false;
    struct budget b = budget_of(nullptr);
    struct map64 last = {}; /* by key */
    uint32_t *ops = xmalloc_large(h->count * sizeof *ops), count = 0;
    for (uint32_t op = 0; op < h->count; op++)
        if (has_name(h, op, "acquire") && h->status[op] == OP_OK) ops[count++] = op;
    bool grow = sort_numbers(ops, count, completes_before, h, &b), first;
    for (uint32_t i = 0; i < count && grow; i++) {
        struct value token = h->result[ops[i]];
        uint64_t *previous = map64_put(&last, h->key[ops[i]], &first);
        grow = token.kind == VALUE_INT && (first || token.integer > (int64_t)*previous);
        *previous = (uint64_t)token.integer;
    }
    map64_free(&last);
    free(ops);
    return !grow;
}

static bool has_final_reads(const struct history *h) {
    return h->count && memchr(h->final_phase, 1, h->count);
}

static bool subtracts(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] == OP_ADD && h->argument[op].kind == VALUE_INT && h->argument[op].integer < 0) return true;
    return false;
}

static bool is_g_counter(const struct history *h) {
    return has_final_reads(h) && !subtracts(h);
}

static bool is_pn_counter(const struct history *h) {
    return has_final_reads(h) && subtracts(h);
}

static bool always(const struct history *h) {
    return true;
}

enum {
    STRICTER = 1, /* it may reject what the first model accepts */
    WEAKER = 2,   /* it may accept what the first model rejects */
    BINDING = 4,  /* its violations count, whichever model is meant */
};
static const struct rival {
    const char *first, *model;
    uint32_t relation;
    bool (*suggested)(const struct history *h); /* does the file speak for it? NULL: it merely fits */
    const char *words;
} rivals[] = {
    {"register", "sequential-writes", WEAKER | BINDING, inserts_rows, "writes that insert rows"},
    {"counter", "g-counter", WEAKER | BINDING, is_g_counter, "a counter whose reads may be stale until the final ones"},
    {"counter", "pn-counter", WEAKER | BINDING, is_pn_counter,
     "a counter whose reads may be stale until the final ones"},
    {"counter", "kv", STRICTER, nullptr, "a linearizable counter"},
    {"set-full", "g-set", WEAKER, has_final_reads, "a set whose reads may repeat elements"},
    {"set-full", "g-set", STRICTER | WEAKER, nullptr, "an eventually consistent set"},
    {"set-full", "linearizable-set", STRICTER, nullptr, "a linearizable set"},
    {"set-full", "monotonic", STRICTER, nullptr, "rows [value, time] whose values must grow"},
    {"queue", "total-queue", STRICTER | WEAKER, nullptr, "a queue that must deliver each element at least once"},
    {"queue", "fifo", STRICTER, nullptr, "a first-in, first-out queue"},
    {"queue", "fifo-at-least-once", WEAKER, nullptr, "a queue that may deliver an element again"},
    {"mutex", "fenced-mutex", STRICTER, tokens_may_fall, "a lock with fencing tokens"},
    {"mutex", "fenced-lock", WEAKER, returns_tokens, "a lock that can be lost"},
    {"mutex", "reentrant-mutex", WEAKER, always, "a lock that its holder can acquire again"},
    {"mutex", "owned-mutex", STRICTER, nullptr, "a lock that only its holder can release"},
};

/* A rival that merely fits changes no verdict, so it must not slow down the check of a large history. */
#define REMARK_VALUES_MAX 5000u
#define REMARK_NS_MAX (250 * NS_PER_MS)

struct choice {
    const struct checker *first;
    const struct history *h;
    const struct check_options *o;
    struct budget budget;
    struct buffer untried; /* the names of rivals that were skipped or ran out of time */
    struct check_result *out;
};

/* Makes the verdict unknown. `valid` describes the reading that accepts the history. The result holds the violation of
 * `model`, and keeps its counterexample. */
static void doubt(const char *valid, const char *model, struct check_result *out) {
    struct buffer text = {};
    if (out->explanation) {
        buffer_printf(&text, "With --model %s:\n%s", model, out->explanation);
        result_explain(out, &text);
    }
    result_set(out, VERDICT_UNKNOWN, "%s, but invalid with --model %s: %s", valid, model, out->detail);
}

static void swap_results(struct check_result *a, struct check_result *b) {
    struct check_result old = *a;
    *a = *b;
    *b = old;
}

static bool could_reverse(const struct rival *rival, enum verdict v) {
    return rival->relation & (v == VERDICT_VALID ? STRICTER : v == VERDICT_INVALID ? WEAKER : 0u);
}

/* Runs a rival that the file suggests. Returns true if it has decided the verdict. One that runs out of time has not
 * agreed with the first model: a slow machine must not give a verdict that a faster one would withhold. */
static bool try_suggested(struct choice *c, const struct rival *rival) {
    struct check_options left = budget_left_as_options(&c->budget, c->o);
    struct check_result r;
    left.verdict_only |= !(rival->relation & (STRICTER | BINDING));
    checker_check(checker_find(rival->model), c->h, &left, &r);
    bool decided = true;
    if (r.verdict == VERDICT_INVALID && rival->relation & BINDING) {
        swap_results(c->out, &r);
    } else if (r.verdict == VERDICT_INVALID && c->out->verdict == VERDICT_VALID) {
        swap_results(c->out, &r);
        doubt(show("valid with --model %s", c->first->name).text, rival->model, c->out);
    } else if (r.verdict == VERDICT_VALID && c->out->verdict == VERDICT_INVALID) {
        doubt(show("valid for %s (--model %s)", rival->words, rival->model).text, c->first->name, c->out);
    } else if (r.verdict == VERDICT_UNKNOWN && budget_spent_now(&c->budget) && could_reverse(rival, c->out->verdict)) {
        struct phrase undecided = show("not decided in time for %s (--model %s)", rival->words, rival->model);
        if (c->out->verdict == VERDICT_INVALID)
            doubt(undecided.text, c->first->name, c->out);
        else
            result_set(c->out, VERDICT_UNKNOWN, "valid with --model %s, but %s", c->first->name, undecided.text);
    } else {
        decided = false;
    }
    check_result_free(&r);
    return decided;
}

/* Runs a rival that merely fits, and adds a remark if it disagrees. Returns false if it could not be tried. */
static bool try_fitting(struct choice *c, const struct rival *rival) {
    if ((uint64_t)c->h->count + c->h->pool_count > REMARK_VALUES_MAX) return false;
    struct budget share = budget_share(&c->budget, REMARK_NS_MAX);
    struct check_options left = budget_left_as_options(&share, c->o);
    struct check_result r;
    left.verdict_only = true;
    checker_check(checker_find(rival->model), c->h, &left, &r);
    bool known = r.verdict != VERDICT_UNKNOWN;
    if (known && r.verdict != c->out->verdict)
        result_caveat(c->out, "%s for %s (--model %s)", r.verdict == VERDICT_VALID ? "valid" : "not valid",
                      rival->words, rival->model);
    check_result_free(&r);
    return known || !budget_spent_now(&share);
}

/* Returns true if a rival has decided the verdict. */
static bool try_rivals(struct choice *c) {
    for (const struct rival *r = rivals; r < rivals + sizeof rivals / sizeof *rivals; r++) {
        if (strcmp(r->first, c->first->name) != 0) continue;
        if (!(r->relation & BINDING) && !could_reverse(r, c->out->verdict)) continue;
        if (r->suggested && !r->suggested(c->h)) continue;
        if (r->suggested && try_suggested(c, r)) return true;
        bool (*fits)(const struct history *h) = checker_find(r->model)->fits;
        if (r->suggested && !budget_spent_now(&c->budget)) continue;
        if (!r->suggested && ((fits && !fits(c->h)) || try_fitting(c, r))) continue;
        buffer_printf(&c->untried, "%s%s", c->untried.size ? ", " : "", r->model);
    }
    if (c->untried.size) result_caveat(c->out, "too large to compare with --model %s", buffer_text(&c->untried));
    return false;
}

/* Describes in `why` how the verdict changes if all registers held this value before the first write. */
static void try_initial_value(struct choice *c, struct value initial, bool transactions, struct buffer *why) {
    struct check_options left = budget_left_as_options(&c->budget, c->o);
    struct check_result r;
    struct buffer value = {};
    left.verdict_only = true;
    left.initial = initial;
    checker_check(transactions ? checker_find("multi-register") : c->first, c->h, &left, &r);
    history_value_print(c->h, initial, &value);
    const char *quote = initial.kind == VALUE_INT ? "" : "'", *text = buffer_text(&value);
    if (r.verdict != VERDICT_INVALID)
        buffer_printf(why, "%s for registers that initially hold %s (%s--initial %s%s%s)",
                      r.verdict == VERDICT_VALID ? "valid" : "not decided", text,
                      transactions ? "--model multi-register " : "", quote, text, quote);
    if (r.verdict == VERDICT_UNKNOWN) buffer_printf(why, ": %s", r.detail);
    buffer_free(&value);
    check_result_free(&r);
}

/* The same, if each key began with a value of its own. */
static void try_initial_values(struct choice *c, const struct access *first, uint32_t count, bool transactions,
                               struct buffer *why) {
    struct check_options left = budget_left_as_options(&c->budget, c->o);
    struct history copy = with_first_writes(c->h, first, count, transactions);
    struct check_result r;
    left.verdict_only |= transactions; /* their reasons would have the numbers of the copy */
    checker_check(transactions ? checker_find("multi-register") : c->first, &copy, &left, &r);
    if (r.verdict != VERDICT_INVALID)
        buffer_printf(why, "%s if each key began with a value of its own (begin the file with a write of each)",
                      r.verdict == VERDICT_VALID ? "valid" : "not decided");
    else if (!left.verdict_only && strcmp(r.detail, c->out->detail) != 0)
        result_caveat(c->out, "also invalid if each key began with a value of its own: %s", r.detail);
    check_result_free(&r);
    free(copy.columns);
    free(copy.pool);
}

/* The model of watches takes the results of puts for revisions, but puts alone do not show that they are. */
static bool has_only_puts(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (!has_name(h, op, "put")) return false;
    return true;
}

/* Tries the readings of an invalid history that are not a matter of the model. */
static void try_other_readings(struct choice *c) {
    struct buffer why = {};
    bool transactions = is_word_of("rw-register multi-register", c->first->name);
    struct buffer held = transactions || c->first->takes_initial ? held_at_first(c->h, &c->budget) : (struct buffer){};
    const struct access *first = (const void *)held.data;
    uint32_t count = (uint32_t)(held.size / sizeof *first);
    if (count) try_initial_value(c, first[0].value, transactions, &why);
    bool writes = !transactions || write_step_name(c->h) != NO_STRING;
    if (!why.size && count > 1 && writes && !has_only_reads(c->h))
        try_initial_values(c, first, count, transactions, &why);
    buffer_free(&held);
    if (!why.size && has_only_reads(c->h))
        buffer_printf(&why, "valid if the operations that changed the values are missing from the file");
    if (!why.size && writes_insert(c->h))
        buffer_printf(&why,
                      "perhaps valid if each write inserts an element (use --model %s, or rename the writes to add "
                      "for a set)",
                      is_sequential_writes(c->h) ? "sequential-writes" : "causal-reverse");
    if (!why.size && has_only_puts(c->h)) buffer_printf(&why, "valid if the results of put are not revisions");
    if (why.size) doubt(buffer_text(&why), c->first->name, c->out);
    if (strcmp(c->first->name, "stack") == 0)
        result_caveat(c->out, "for a queue, use --rename push=enqueue --rename pop=dequeue");
    if (strcmp(c->first->name, "counter") == 0 && c->h->untimed && !has_final_reads(c->h))
        result_caveat(c->out,
                      "if reads may be stale, use --model %s on a file that marks the final reads, as Maelstrom's "
                      "history.edn does and its history.txt does not",
                      subtracts(c->h) ? "pn-counter" : "g-counter");
    buffer_free(&why);
}

/*| @term model-choice [checks/history-files]
 *| How `harrow check` chooses a model if you name none. It looks at the operations and their values:
 *|
 *| - read, write, cas: `register`, `cas-register`.
 *| - read, add, if reads return numbers: `counter`.
 *| - read, add, if reads return lists, or the added elements are strings: `set-full`.
 *| - read, add, if reads return maps with `:val` and `:sts`: `monotonic`.
 *| - read, append: `append`.
 *| - read and transfer, or only reads, if reads return balances by account: `bank`.
 *| - txn, if some transactions append, or all are read-only and return lists: `list-append`.
 *| - txn, if some transactions write, or all are read-only and return single values: `rw-register`.
 *| - txn, send, poll, if the steps are sends and polls: `log`.
 *| - enqueue, dequeue, if dequeues return a message with its receipt: `tasks`.
 *| - Otherwise the operations alone decide: for example, `queue` for enqueue and dequeue, and `mutex` for acquire and
 *|   release.
 *|
 *| It never chooses `semaphore`.
 *|
 *| When harrow chooses the model itself, it also tries the other models that fit. A model that could only add a remark
 *| is tried if the file has at most 5,000 operations and list elements in total. A model that could make the verdict
 *| unknown is tried on a file of any size. harrow tries no other models with `--model` or `--initial`, on a stored run
 *| or its export, or in the C library. If the time runs out on a model that could change the verdict, that is unknown.
 *|
 *| Sometimes the verdict depends on a fact about your system that the file does not state. harrow then reports unknown,
 *| and you supply the fact with an option:
 *|
 *| - Do registers have an initial value? This question arises when a read returned a value before any write of it
 *|   began, and no read found a register empty. Answer it with `--initial`, or an initial write to each key.
 *| - Can the holder of a lock lose it? This question arises when each `acquire` returned a token. Answer it with
 *|   `--model fenced-lock` or `fenced-mutex`.
 *| - Is the lock reentrant? This question arises when a holder acquired it again. Answer it with `--model
 *|   reentrant-mutex`.
 *| - May reads be stale? This question arises when some reads of a counter are marked as final. Answer it with an
 *|   [eventually consistent](models.md#eventually-consistent) model.
 *| - Does a write add an element? This question arises when writes have single values, but all reads return lists.
 *|   Answer it with [`causal-reverse`, `sequential-writes`](models.md#patterns-of-weak-isolation), or `--rename
 *|   write=add`.
 *| - Is the file complete? This question arises when it has only reads. Answer it with `--model`. */

void check_chosen(const struct checker *first, const struct history *h, const struct check_options *o,
                  struct check_result *out) {
    struct choice c = {.first = first, .h = h, .o = o, .budget = budget_of(o), .out = out};
    checker_check(first, h, o, out);
    if (o && o->consistency) return;
    if (!try_rivals(&c) && out->verdict == VERDICT_INVALID) try_other_readings(&c);
    buffer_free(&c.untried);
}
