/* The history as flat tables: no allocation for a transaction or a key, keys and versions as dense numbers. Each key
 * has a small table of its versions in one common array; as histories mostly work on few keys at a time, it stays in
 * the cache. */
#include "checkers/transactions/internal.h"

struct reader_state {
    struct tables *t;
    uint32_t read_id, write_id; /* ids of the last names seen of each kind: histories repeat them */
};

static uint64_t payload(struct value v) {
    return v.kind == VALUE_INT ? (uint64_t)v.integer : v.string;
}

static bool same_scalar(struct value a, struct value b) {
    return a.kind == b.kind && payload(a) == payload(b);
}

static uint32_t hash_scalar(struct value v) {
    return (uint32_t)((payload(v) + v.kind) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
}

static bool unfit(struct tables *t, uint32_t op, const char *why) {
    if (!t->unfit) {
        t->unfit = why;
        t->unfit_op = op;
    }
    return false;
}

/* Interned names have one id each, so a name is compared as text only once. */
static bool micro_kind(struct reader_state *r, struct value f, enum micro_kind *kind) {
    if (f.kind != VALUE_STRING) return false;
    if (f.string == r->read_id || f.string == r->write_id) {
        *kind = f.string == r->read_id ? MICRO_READ : MICRO_WRITE;
        return true;
    }
    const char *name = history_text(r->t->h, f.string);
    bool lists = r->t->workload == TRANSACTIONS_LIST_APPEND;
    if (is_word_of("r read", name)) {
        r->read_id = f.string;
        *kind = MICRO_READ;
    } else if (is_word_of(lists ? "append" : "w write", name)) {
        r->write_id = f.string;
        *kind = MICRO_WRITE;
    } else {
        return false;
    }
    return true;
}

static bool add_micro(struct reader_state *r, uint32_t txn, enum micro_kind kind, struct value key, struct value v) {
    struct tables *t = r->t;
    if (!value_is_scalar(key)) return unfit(t, txn, "has a key that is neither an integer nor a string");
    if (kind == MICRO_WRITE && !value_is_scalar(v) && t->h->f[txn] != OP_DELETE)
        return unfit(t, txn, "writes a value that is neither an integer nor a string");
    bool known = kind == MICRO_READ && t->status[txn] == OP_OK;
    if (known && t->workload == TRANSACTIONS_LIST_APPEND && v.kind != VALUE_LIST && v.kind != VALUE_NIL)
        return unfit(t, txn, "reads a value that is not a list");
    if (known && t->workload == TRANSACTIONS_RW_REGISTER && !value_is_scalar(v) && v.kind != VALUE_NIL)
        return unfit(t, txn, "reads a value that is neither an integer nor a string");
    if (v.kind == VALUE_NIL && t->workload == TRANSACTIONS_LIST_APPEND) v = (struct value){.kind = VALUE_LIST};
    t->micros[t->first[txn + 1]++] = (struct micro){
        .key = element_number(&t->key_table, key),
        .kind = kind,
        .known = known,
        .version = VERSION_NONE,
        .value = v,
    };
    return true;
}

static bool read_list(struct reader_state *r, uint32_t op) {
    struct tables *t = r->t;
    const struct history *h = t->h;
    bool results = t->status[op] == OP_OK && h->result[op].kind == VALUE_LIST;
    struct value list = results ? h->result[op] : h->argument[op];
    if (list.kind != VALUE_LIST) return unfit(t, op, "is not a list of [f, key, value]");
    for (uint32_t i = 0; i < list.size; i++) {
        struct value v = h->pool[list.first + i];
        enum micro_kind kind;
        if (v.kind != VALUE_LIST || v.size < 2 || v.size > 3 || !micro_kind(r, h->pool[v.first], &kind))
            return unfit(t, op, "has a part that is not [f, key, value], or whose f this check does not know");
        if (!add_micro(r, op, kind, h->pool[v.first + 1], v.size > 2 ? h->pool[v.first + 2] : VALUE_OF_NIL))
            return false;
        if (!results) t->micros[t->first[op + 1] - 1].known = 0;
    }
    return true;
}

static bool read_single(struct reader_state *r, uint32_t op) {
    const struct history *h = r->t->h;
    struct value key = string_of(h->key[op]);
    bool read = h->f[op] == OP_READ;
    return add_micro(r, op, read ? MICRO_READ : MICRO_WRITE, key, read ? h->result[op] : h->argument[op]);
}

static bool read_delete(struct reader_state *r, uint32_t op) {
    if (r->t->h->argument[op].kind != VALUE_NIL) return unfit(r->t, op, "is a delete with a value; give only its key");
    return read_single(r, op);
}

/* A compare-and-set reads and writes at once; one that failed, and says which other value it met, has read. */
static bool read_cas(struct reader_state *r, uint32_t op) {
    struct tables *t = r->t;
    const struct history *h = t->h;
    struct value key = string_of(h->key[op]), pair = h->argument[op];
    if (!is_pair(pair)) return unfit(t, op, "does not have a pair [expected, new] as its value");
    if (t->status[op] == OP_FAIL && value_is_scalar(h->result[op]) &&
        !same_scalar(h->result[op], h->pool[pair.first])) {
        t->status[op] = OP_OK;
        t->happened[op] = 1;
        return add_micro(r, op, MICRO_READ, key, h->result[op]);
    }
    return add_micro(r, op, MICRO_READ, key, h->pool[pair.first]) &&
           add_micro(r, op, MICRO_WRITE, key, h->pool[pair.first + 1]);
}

bool account_in(const struct history *h, struct value read, uint32_t i, struct value *account, struct value *balance) {
    struct value v = h->pool[read.first + i];
    int64_t number;
    *account = is_pair(v) ? h->pool[v.first] : VALUE_OF_INT(i);
    *balance = is_pair(v) ? h->pool[v.first + 1] : v;
    if (history_integer(h, *balance, &number)) *balance = VALUE_OF_INT(number);
    return is_pair(v) || balance->kind == VALUE_INT;
}

/* Only reads with a result count in Jepsen's bank: its transfers say nothing that the check needs. */
static bool read_balances(struct reader_state *r, uint32_t op) {
    const struct history *h = r->t->h;
    struct value read = is_ok_read(h, op) ? h->result[op] : VALUE_OF_NIL, account, balance;
    if (read.kind == VALUE_NIL) r->t->status[op] = OP_FAIL;
    for (uint32_t i = 0; i < list_size(read); i++)
        if (account_in(h, read, i, &account, &balance) &&
            !add_micro(r, op, MICRO_READ, account, balance.kind == VALUE_LIST ? VALUE_OF_NIL : balance))
            return false;
    return true;
}

#define BLOCK 32u
#define BLOCK_MICROS (8 * BLOCK)

/* Loads what a block of transactions consists of, before anything is decided by it: so memory is waited for once, and
 * not for one micro-operation after another, since a branch on what is not there yet ends all looking ahead. */
static void load_block(const struct history *h, uint32_t op) {
    uint32_t parts[BLOCK_MICROS], count = 0, end = h->count - op < BLOCK ? h->count : op + BLOCK;
    uint64_t sum = 0;
    for (; op < end; op++) {
        struct value list = h->status[op] == OP_OK ? h->result[op] : h->argument[op];
        for (uint32_t i = 0; i < list_size(list) && count < BLOCK_MICROS; i++) {
            const struct value *part = &h->pool[list.first + i];
            if (part->kind == VALUE_LIST && part->size == 3) parts[count++] = part->first;
        }
    }
    for (uint32_t i = 0; i < count; i++) sum += h->pool[parts[i]].kind + h->pool[parts[i] + 2].kind;
    __asm__ volatile("" : : "r"(sum));
}

static bool read_transaction(struct reader_state *r, uint32_t op) {
    uint16_t f = r->t->h->f[op], writes = r->t->workload == TRANSACTIONS_LIST_APPEND ? OP_APPEND : OP_WRITE;
    r->t->first[op + 1] = r->t->first[op];
    if (r->t->workload == TRANSACTIONS_BALANCES) return read_balances(r, op);
    if (f == OP_TXN) return read_list(r, op);
    if (f == OP_READ || f == writes) return read_single(r, op);
    if (f == OP_CAS && writes == OP_WRITE) return read_cas(r, op);
    if (f == OP_DELETE && writes == OP_WRITE) return read_delete(r, op);
    return unfit(r->t, op, "is not of this workload");
}

static uint32_t *version_slot(const struct tables *t, uint32_t key, struct value v) {
    uint32_t *slots = t->slots + t->slots_first[key], size = t->slots_first[key + 1] - t->slots_first[key];
    uint32_t at = hash_scalar(v) & (size - 1);
    while (slots[at] && !same_scalar(t->micros[t->written[slots[at]]].value, v)) at = (at + 1) & (size - 1);
    return &slots[at];
}

uint32_t tables_find(const struct tables *t, uint32_t key, struct value v) {
    if (!value_is_scalar(v) || t->slots_first[key + 1] == t->slots_first[key]) return VERSION_NONE;
    uint32_t version = *version_slot(t, key, v);
    return version ? version : VERSION_NONE;
}

static void size_slots(struct tables *t) {
    t->slots_first = memory_zeros(&t->memory, t->keys, sizeof *t->slots_first);
    if (!t->slots_first) return;
    for (uint32_t m = 0; m < t->first[t->count]; m++)
        t->slots_first[t->micros[m].key + 1] += t->micros[m].kind == MICRO_WRITE;
    for (uint32_t k = 0; k < t->keys; k++) {
        uint32_t size = 0, writes = t->slots_first[k + 1];
        while (writes && size < 2 * writes) size = size ? 2 * size : 2;
        t->slots_first[k + 1] = t->slots_first[k] + size;
    }
    t->slots = memory_zeros(&t->memory, t->slots_first[t->keys], sizeof *t->slots);
}

/* A failed write may have been tried again with the same value: then the value is the other's. A delete always
 * repeats a state, since a key is missing at first. */
static bool enter_version(struct tables *t, uint32_t version, uint32_t txn) {
    const struct micro *m = &t->micros[t->written[version]];
    uint32_t *slot = version_slot(t, m->key, m->value);
    bool deletes = m->value.kind == VALUE_NIL;
    if (!deletes && (*slot == 0 || t->status[t->writer[*slot]] == OP_FAIL)) {
        *slot = version;
        return true;
    }
    t->repeats = t->status[txn] != OP_FAIL;
    return !t->repeats || unfit(t, txn,
                                deletes ? "deletes a key, which repeats its initial state"
                                        : "writes a value that was written to the key before");
}

static bool number_versions(struct tables *t) {
    struct memory *memory = &t->memory;
    uint32_t *latest = memory_zeros(memory, t->keys, sizeof *latest);
    uint64_t count = (uint64_t)t->keys + t->first[t->count];
    t->writer = memory_take(memory, count, sizeof *t->writer);
    t->written = memory_take(memory, count, sizeof *t->written);
    t->own_before = memory_take(memory, count, sizeof *t->own_before);
    t->last_of_writer = memory_take(memory, count, 1);
    size_slots(t);
    if (t->budget->state != BUDGET_LEFT) return false;
    t->versions = t->keys;
    for (uint32_t k = 0; k < t->keys; k++) {
        t->writer[k] = t->written[k] = NONE;
        t->last_of_writer[k] = 1;
    }
    bool good = true;
    for (uint32_t txn = 0; txn < t->count && good && !budget_spent(t->budget); txn++) {
        for (uint32_t m = t->first[txn]; m < t->first[txn + 1] && good; m++) {
            if (t->micros[m].kind != MICRO_WRITE) continue;
            uint32_t v = t->versions++, before = latest[t->micros[m].key];
            t->micros[m].version = v & VERSION_NONE;
            t->writer[v] = txn;
            t->written[v] = m;
            t->last_of_writer[v] = 1;
            t->own_before[v] = before && t->writer[before] == txn ? before : VERSION_NONE;
            if (t->own_before[v] != VERSION_NONE) t->last_of_writer[before] = 0;
            latest[t->micros[m].key] = v;
            good = enter_version(t, v, txn);
        }
    }
    return good && t->budget->state == BUDGET_LEFT;
}

void tables_observe(struct tables *t, uint32_t version) {
    uint32_t txn = t->writer[version];
    if (txn != NONE && t->status[txn] != OP_FAIL) t->happened[txn] = 1;
}

void tables_order(struct tables *t, const struct pairs *p) {
    memory_free(&t->next_memory);
    t->next_first = memory_zeros(&t->next_memory, (uint64_t)t->versions + 1, sizeof *t->next_first);
    t->next = memory_take(&t->next_memory, p->count, sizeof *t->next);
    if (!t->next_first || !t->next) return;
    for (uint32_t i = 0; i < p->count; i++) t->next_first[p->of[i].from + 2]++;
    for (uint32_t v = 0; v <= t->versions; v++) t->next_first[v + 1] += t->next_first[v];
    for (uint32_t i = 0; i < p->count; i++) t->next[t->next_first[p->of[i].from + 1]++] = p->of[i].to;
}

/* Invocations are sorted, and few begin while one runs: so the search goes out from the transaction itself. */
static uint32_t first_after(const struct tables *t, uint32_t txn) {
    const uint64_t *invoke_ns = t->h->invoke_ns;
    uint64_t end_ns = t->h->complete_ns[txn];
    uint32_t low = txn, step = 1;
    while (low + step < t->count && invoke_ns[low + step] <= end_ns) {
        low += step;
        step *= 2;
    }
    uint32_t high = low + step < t->count ? low + step : t->count;
    BISECT(uint32_t, first, low + 1, high, invoke_ns[first] <= end_ns);
    return first;
}

static void order_in_time(struct tables *t) {
    struct map64 latest = {};
    for (uint32_t txn = 0; txn < t->count; txn++) {
        t->next_in_process[txn] = NONE;
        t->after[txn] = t->status[txn] == OP_OK ? first_after(t, txn) : t->count;
        if (t->status[txn] == OP_FAIL) continue;
        bool first = false;
        uint64_t *before = map64_put(&latest, t->h->process[txn], &first);
        if (!first && t->status[*before] == OP_OK) t->next_in_process[*before] = txn;
        *before = txn;
    }
    map64_free(&latest);
}

static uint64_t count_micros(const struct history *h, enum transactions_workload w) {
    uint64_t count = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        uint32_t a = h->argument[op].kind == VALUE_LIST ? h->argument[op].size : 1;
        uint32_t b = h->result[op].kind == VALUE_LIST ? h->result[op].size : 1;
        count += w == TRANSACTIONS_BALANCES ? b : h->f[op] == OP_CAS ? 2 : h->f[op] != OP_TXN ? 1 : a > b ? a : b;
    }
    return count;
}

static bool allocate(struct tables *t) {
    uint64_t micros = count_micros(t->h, t->workload), count = t->h->count;
    if (count > TRANSACTIONS_MAX || micros >= VERSION_NONE / 2) return unfit(t, 0, "is one of too many");
    t->status = memory_take(&t->memory, count, 1);
    t->happened = memory_take(&t->memory, count, 1);
    t->first = memory_take(&t->memory, count, sizeof *t->first);
    t->after = memory_take(&t->memory, count, sizeof *t->after);
    t->next_in_process = memory_take(&t->memory, count, sizeof *t->next_in_process);
    t->micros = memory_take(&t->memory, micros, sizeof *t->micros);
    if (t->budget->state != BUDGET_LEFT) return false;
    t->first[0] = 0;
    return true;
}

bool tables_read(struct tables *t, const struct history *h, enum transactions_workload w, bool unique,
                 struct budget *b) {
    *t = (struct tables){.h = h, .budget = b, .workload = w, .memory = {.budget = b}, .next_memory = {.budget = b}};
    struct reader_state r = {.t = t, .read_id = NO_STRING, .write_id = NO_STRING};
    element_table_start(&t->key_table, h, b);
    if (!allocate(t)) return false;
    t->count = h->count;
    bool good = true;
    for (uint32_t op = 0; op < h->count && good && !budget_spent(b); op++) {
        if (op % BLOCK == 0) load_block(h, op);
        t->status[op] = h->status[op] == OP_PENDING ? OP_INFO : h->status[op];
        t->happened[op] = t->status[op] == OP_OK;
        good = read_transaction(&r, op);
    }
    t->keys = t->key_table.count;
    if (!good || b->state != BUDGET_LEFT) return false;
    order_in_time(t);
    return !unique || number_versions(t);
}

void tables_free(struct tables *t) {
    element_table_free(&t->key_table);
    memory_free(&t->memory);
    memory_free(&t->next_memory);
}
