/* The hash table of a tally. It has no locks, because a worker may die at any time: an entry is written in full, and
 * then one atomic step puts it at the head of its chain. Entries are identified by their offsets, and never removed. */
#include "harness/search/tally.h"

#include <stdatomic.h>
#include <sys/mman.h>

#include "harness/search/search.h"

#define CHAINS 1024u

struct tally_entry {
    _Atomic uint64_t tried, happened;
    _Atomic uint64_t rank; /* UINT64_MAX minus the lowest value, so that a new entry has 0 */
    uint32_t next, group;
    char name[];
};

struct tally { /* the entries follow it */
    uint64_t size_bytes;
    _Atomic uint64_t used_bytes;
    _Atomic uint32_t heads[CHAINS]; /* 0 ends a chain */
};

struct tally *tally_new(uint32_t size_bytes) {
    assert(size_bytes <= UINT32_MAX - sizeof(struct tally));
    struct tally *t = shared_calloc(sizeof *t + size_bytes);
    t->size_bytes = sizeof *t + size_bytes;
    t->used_bytes = sizeof *t;
    return t;
}

void tally_free(struct tally *t) {
    if (t) munmap(t, t->size_bytes);
}

static struct tally_entry *entry_at(const struct tally *t, uint32_t offset) {
    return offset ? (struct tally_entry *)((uintptr_t)t + offset) : nullptr;
}

/* Returns 0 if there is no room. */
static uint32_t new_entry(struct tally *t, uint32_t group, const char *name) {
    size_t name_size = strlen(name) + 1, unit = alignof(struct tally_entry);
    size_t size = sizeof(struct tally_entry) + (name_size + unit - 1) / unit * unit;
    uint64_t offset = atomic_fetch_add(&t->used_bytes, size);
    if (offset + size > t->size_bytes) return 0;
    struct tally_entry *e = (struct tally_entry *)((uintptr_t)t + offset);
    e->group = group;
    memcpy(e->name, name, name_size);
    return (uint32_t)offset;
}

static uint32_t chain_of(uint32_t group, const char *name) {
    return hash_bytes(bytes_str(name), group) % CHAINS;
}

static struct tally_entry *find_from(const struct tally *t, uint32_t first, uint32_t group, const char *name) {
    struct tally_entry *e = entry_at(t, first);
    while (e && (e->group != group || strcmp(e->name, name) != 0)) e = entry_at(t, e->next);
    return e;
}

bool tally_has(const struct tally *t, uint32_t group, const char *name) {
    return find_from(t, t->heads[chain_of(group, name)], group, name);
}

/* If another worker adds the same name meanwhile, the new entry stays unused. */
static struct tally_entry *find_or_add(struct tally *t, uint32_t group, const char *name) {
    _Atomic uint32_t *head = &t->heads[chain_of(group, name)];
    for (uint32_t first = *head, added = 0;;) {
        struct tally_entry *found = find_from(t, first, group, name);
        if (found) return found;
        if (!added) added = new_entry(t, group, name);
        if (!added) return nullptr;
        entry_at(t, added)->next = first;
        if (atomic_compare_exchange_strong(head, &first, added)) return entry_at(t, added);
    }
}

void tally_count(struct tally *t, uint32_t group, const char *name, bool happened, json_t *log) {
    if (log) { /* the log holds only UTF-8, and a resumed shard must count under the same name */
        json_t *text = json_text(name);
        name = json_string_value(text);
        json_array_append_new(log, json_pack("[I, o, i]", (json_int_t)group, text, happened));
    }
    tally_add(t, group, name, 1, happened);
}

void tally_add(struct tally *t, uint32_t group, const char *name, uint64_t tried, uint64_t happened) {
    struct tally_entry *e = find_or_add(t, group, name);
    if (!e) return;
    e->tried += tried;
    e->happened += happened;
}

bool tally_is_lowest(struct tally *t, uint32_t group, const char *name, uint64_t value) {
    struct tally_entry *e = find_or_add(t, group, name);
    uint64_t rank = UINT64_MAX - value, best = e ? e->rank : UINT64_MAX;
    while (best < rank)
        if (atomic_compare_exchange_weak(&e->rank, &best, rank)) return true;
    return false;
}

bool tally_read_entry(const json_t *entry, uint32_t *group, const char **name, bool *happened) {
    *group = (uint32_t)json_integer_value(json_array_get(entry, 0));
    *name = json_string_value(json_array_get(entry, 1));
    *happened = json_integer_value(json_array_get(entry, 2));
    return json_is_integer(json_array_get(entry, 0)) && *name && json_is_integer(json_array_get(entry, 2));
}

bool tally_is_full(const struct tally *t) {
    return t->used_bytes > t->size_bytes;
}

static int order_rows(const void *a, const void *b) {
    return strcmp(((const struct tally_row *)a)->name, ((const struct tally_row *)b)->name);
}

struct tally_row *tally_rows(const struct tally *t, uint32_t group, size_t *count) {
    struct tally_row *rows = nullptr;
    size_t used = 0, capacity = 0;
    for (uint32_t chain = 0; chain < CHAINS; chain++) {
        for (const struct tally_entry *e = entry_at(t, t->heads[chain]); e; e = entry_at(t, e->next)) {
            if (e->group != group || !e->tried) continue;
            ARRAY_ROOM(rows, used, capacity);
            rows[used++] = (struct tally_row){e->name, e->tried, e->happened, UINT64_MAX - e->rank};
        }
    }
    if (rows) qsort(rows, used, sizeof *rows, order_rows);
    *count = used;
    return rows;
}
