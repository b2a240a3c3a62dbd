/* The table of usual names, and the search for a check that knows a history under them (synonyms.h). */
#include "checkers/synonyms.h"

#include <ctype.h>

#include "history/formats/adapt.h"
#include "history/formats/origin.h"

/*| @term synonyms [checks/history-files]
 *| Other names for the operations in a history file.
 *|
 *| The built-in models understand the following synonyms for their operations, regardless of case, `-` and `_`. These
 *| synonyms do not apply to a model that you wrote in Lua.
 *|
 *| - `get` and `load` mean `read`. `put`, `set` and `store` mean `write`.
 *| - `compare-and-set` and `compare-and-swap` mean `cas`. `transaction` means `txn`.
 *| - `increment`, `incr` and `inc` mean an `add` of the value, or of 1 without a value. `decrement`, `decr` and `dec`
 *|   subtract. If they return the counter's value, harrow checks it.
 *| - `del`, `delete` and `remove` mean `delete` or `remove`, whichever the model has.
 *| - `lock`, `try-lock` and `try-acquire` mean `acquire`. `unlock` means `release`.
 *| - `put`, `offer`, `publish` and `produce` mean `enqueue`.
 *| - `take`, `receive`, `consume` and `next-message` mean `dequeue`. `fetch` means `drain`.
 *| - `renew` and `refresh` mean `keepalive`.
 *| - `crash` is ignored. */

#define DECREMENTS "decrement decr dec"

/* A name in two rows is decided by the other operations: put with get is a write, and put with take an enqueue. */
static const struct {
    const char *function, *names;
} synonyms[] = {
    {"read", "get load"},
    {"write", "put set store"},
    {"cas", "compare-and-set compare-and-swap"},
    {"delete", "del remove"},
    {"remove", "del delete"},
    {"add", "increment incr inc " DECREMENTS},
    {"txn", "transaction"},
    {"acquire", "lock try-lock try-acquire"},
    {"release", "unlock"},
    {"enqueue", "put offer publish produce"},
    {"dequeue", "take receive consume next-message"},
    {"drain", "fetch"},
    {"keepalive", "renew refresh"},
    {nullptr, "crash"}, /* a client of Jepsen restarts: ignored unless the check knows it */
};

/* Whether the name is one of the words. Case, hyphens and underscores do not count: tryLock is try-lock. */
static bool is_among(const char *words, const char *name) {
    for (const char *at = name;; at++, words++) {
        at += strspn(at, "-_");
        words += strspn(words, "-");
        if (!*at && (!*words || *words == ' ')) return true;
        if (*at && *at != ' ' && tolower((unsigned char)*at) == *words) continue;
        words = strchr(words, ' ');
        return words && is_among(words + 1, name);
    }
}

static bool uses(const struct history *h, const bool *seen, const char *name) {
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++)
        if (seen[f] && strcmp(history_function_name(h, f), name) == 0) return true;
    return false;
}

/* A history with both get and read means two things by them. Only the ways to acquire or add can be mixed. */
static bool find_rule(const struct history *h, const bool *seen, const struct checker *c, struct renaming *rule) {
    for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++) {
        const char *to = rule->to = synonyms[i].function;
        if (!is_among(synonyms[i].names, rule->from) && !(to && is_among(to, rule->from))) continue;
        if (!to || (is_word_of(c->functions, to) && (!uses(h, seen, to) || is_word_of("acquire add", to)))) return true;
    }
    return false;
}

bool knows_by_usual_name(const struct history *h, const bool *seen, const struct checker *c, const char *name) {
    return is_word_of(c->functions, name) || find_rule(h, seen, c, &(struct renaming){.from = name});
}

/* Returns the number of rules that make all operations known to the check, or -1 if there are no such rules. */
static int find_rules(const struct history *h, const bool *seen, const struct checker *c, struct renaming *rules) {
    int count = 0;
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        rules[count].from = history_function_name(h, f);
        if (!seen[f] || is_word_of(c->functions, rules[count].from)) continue;
        if (!find_rule(h, seen, c, &rules[count++])) return -1;
    }
    return count;
}

/* Prepares the operations that a rule turns into adds: a missing amount is 1, and that of a decrement is negative. */
static void set_amounts(struct history *h, const struct renaming *rule) {
    if (!rule->to || strcmp(rule->to, "add") != 0 || is_among("add", rule->from)) return;
    uint16_t f = history_function(h, rule->from);
    bool down = is_among(DECREMENTS, rule->from);
    for (uint32_t op = 0; op < h->count; op++) {
        struct value *amount = &h->argument[op];
        if (h->f[op] != f) continue;
        struct op_origin *origin = h->origin ? &h->origin->ops[op] : &(struct op_origin){};
        if (!origin->has_result && history_value_equal(h, *amount, h->result[op])) h->result[op] = VALUE_OF_NIL;
        if (amount->kind == VALUE_LIST && amount->size == 2) amount = &h->pool[amount->first + 1]; /* [key amount] */
        int64_t n = 1;
        origin->got_default_amount = amount->kind == VALUE_NIL;
        if (amount->kind == VALUE_NIL) history_caveat(h, "%s without a value counts 1", rule->from);
        if (amount->kind == VALUE_NIL || history_integer(h, *amount, &n))
            *amount = VALUE_OF_INT(down && n > 0 ? -n : n);
    }
    if (down) history_caveat(h, "%s subtracts", rule->from);
}

int adopt_synonyms(struct history *h, const struct checker *c, struct error *e) {
    struct renaming rules[OP_CUSTOM + 256];
    bool seen[OP_CUSTOM + 256] = {false};
    size_t checks_count = 1;
    const struct checker *checks = c ? c : checkers_all(&checks_count), *first = nullptr;
    for (uint32_t op = 0; op < h->count; op++) seen[h->f[op]] = true;
    for (size_t i = 0; i < checks_count; i++) {
        int count = find_rules(h, seen, &checks[i], rules);
        if (count == 0 && (c || checker_understands(&checks[i], h))) return 0;
        if (count > 0 && !first) first = &checks[i];
    }
    size_t count = first ? (size_t)find_rules(h, seen, first, rules) : 0;
    for (size_t i = 0; i < count; i++) set_amounts(h, &rules[i]);
    return history_rename(h, rules, count, e);
}

static bool has_text(const struct history *h, struct value v) {
    for (uint32_t i = 0; v.kind == VALUE_LIST && i < v.size; i++)
        if (has_text(h, h->pool[v.first + i])) return true;
    return v.kind == VALUE_STRING;
}

/* The value that may be a number as text, or NULL. In a store with increments, a write may set a counter. */
static struct value *number_of(struct history *h, uint32_t op, bool adds) {
    bool is_argument = h->f[op] == OP_ADD || (adds && h->f[op] == OP_WRITE);
    struct value *v = is_argument ? &h->argument[op] : h->f[op] == OP_READ ? &h->result[op] : nullptr;
    return v && v->kind != VALUE_NIL ? v : nullptr;
}

void adopt_numbers_as_text(struct history *h) {
    bool texts = false, writes = false, reads = false, adds = false, plain_reads = false;
    int64_t number;
    for (uint32_t op = 0; op < h->count && !adds; op++) adds = h->f[op] == OP_ADD;
    for (uint32_t op = 0; op < h->count; op++) {
        const struct value *v = number_of(h, op, adds);
        if (h->f[op] > OP_CAS && h->f[op] != OP_ADD && h->f[op] != OP_DELETE) return;
        if (v ? !history_integer(h, *v, &number) : has_text(h, h->argument[op])) return;
        writes |= h->f[op] == OP_WRITE || h->f[op] == OP_CAS;
        reads |= v && h->f[op] == OP_READ;
        texts |= v && v->kind == VALUE_STRING;
        plain_reads |= v && h->f[op] == OP_READ && v->kind == VALUE_INT;
        if (plain_reads && writes) return; /* a register that returns numbers, too */
    }
    if (!texts || !reads || !(adds || writes)) return;
    for (uint32_t op = 0; op < h->count; op++) {
        struct value *v = number_of(h, op, adds);
        if (v && history_integer(h, *v, &number)) *v = VALUE_OF_INT(number);
    }
    history_caveat(h, "strings of digits were taken for numbers");
}

int adopt_empty_strings(struct history *h, const char *name, struct error *e) {
    bool appends = false, deletes = false, reads = false, empty = false, only_strings = true;
    for (uint32_t op = 0; op < h->count; op++) {
        bool read = h->f[op] == OP_READ;
        struct value v = read ? h->result[op] : h->argument[op];
        appends |= h->f[op] == OP_APPEND;
        deletes |= h->f[op] == OP_DELETE;
        if (h->f[op] == OP_DELETE || (read && h->status[op] != OP_OK)) continue;
        if (read ? v.kind == VALUE_NIL : h->f[op] > OP_CAS && h->f[op] != OP_APPEND) return 0;
        only_strings &= v.kind == VALUE_STRING;
        reads |= read;
        empty |= read && history_value_is(h, v, "");
    }
    if (appends ? !reads || !only_strings : !deletes || !empty) return 0;
    if (empty) history_caveat(h, "\"\" was taken for a missing key");
    if (appends) history_caveat(h, "append was taken to extend a string, which is shown as a list of its parts");
    return split_appended_strings(h, name, e);
}
