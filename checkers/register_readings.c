/* What a history of registers leaves open: what they held at first, and whether writes are missing from it. */
#include "checkers/choose.h"

#include "checkers/internal.h"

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

struct value held_at_first(const struct history *h, struct budget *b) {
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

bool has_only_reads(const struct history *h) {
    bool changes = false;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] != OP_READ && (h->f[op] != OP_TXN || contradicts_itself(h, op))) return false;
    visit_accesses(h, note_change, &changes);
    return !changes;
}

/* As in Jepsen's tests of comments: `write 1`, `write 2`, `read -> [1,2]`. No register returns what nobody wrote. */
bool writes_insert(const struct history *h) {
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
