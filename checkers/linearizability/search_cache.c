/* The configurations that search.c has visited, for its rules 11 and 13. The cache is an append-only store of entries,
 * with two open-addressing tables of offsets into it. `table` finds an equal entry. `groups` finds the list of the
 * entries that differ only in their optional calls. */
#include "checkers/linearizability/internal.h"

#define TABLE_CAPACITY_MIN ((size_t)256)
#define STORE_CAPACITY_MIN ((size_t)1024)
#define GROUP_LOOKS_MAX 64 /* the most entries that is_dominated compares; missing one only costs time */

enum { ENTRY_KEY, ENTRY_NEXT, ENTRY_BITS }; /* words of an entry */

void cache_free(struct cache *k) {
    free(k->store);
    free(k->table);
    free(k->groups);
    *k = (struct cache){};
}

void cache_start(struct cache *k, uint32_t calls, uint32_t ok_words, const uint32_t *words_at,
                 const uint64_t *field_tops) {
    if (k->table_capacity > 16 * ((size_t)calls + TABLE_CAPACITY_MIN)) cache_free(k);
    if (k->table_capacity == 0) {
        k->table_capacity = TABLE_CAPACITY_MIN;
        k->table = xcalloc(k->table_capacity, sizeof *k->table);
        k->groups = xcalloc(k->table_capacity, sizeof *k->groups);
        k->capacity = STORE_CAPACITY_MIN;
        k->store = xmalloc(k->capacity * sizeof *k->store);
    } else if (k->count) {
        memset(k->table, 0, k->table_capacity * sizeof *k->table);
        memset(k->groups, 0, k->table_capacity * sizeof *k->groups);
    }
    k->count = 0;
    k->size = 1; /* offset 0 means a free place */
    k->ok_words = ok_words;
    k->words_at = words_at;
    k->field_tops = field_tops;
}

uint64_t cache_bytes(const struct cache *k) {
    return k->capacity * sizeof *k->store + 2 * k->table_capacity * sizeof *k->table;
}

static uint32_t words_of(const struct cache *k, const uint64_t *entry) {
    return k->words_at[entry[ENTRY_KEY] >> 32];
}

/* Returns the index in the table of an entry with the same key and the same first `words` words of bits, or else the
 * free index where it belongs. */
static size_t place_of(const struct cache *k, const uint32_t *table, const uint64_t *entry, uint32_t words) {
    uint64_t hash = hash_u64(entry[ENTRY_KEY]);
    for (uint32_t i = 0; i < words; i++) hash = hash_mix(hash, entry[ENTRY_BITS + i]);
    size_t place = (size_t)hash & (k->table_capacity - 1);
    for (; table[place]; place = (place + 1) & (k->table_capacity - 1)) {
        const uint64_t *other = k->store + table[place];
        bool same = other[ENTRY_KEY] == entry[ENTRY_KEY];
        if (same && memcmp(other + ENTRY_BITS, entry + ENTRY_BITS, words * sizeof *entry) == 0) break;
    }
    return place;
}

static void enter(struct cache *k, uint32_t at) {
    uint64_t *entry = k->store + at;
    k->table[place_of(k, k->table, entry, words_of(k, entry))] = at;
    if (words_of(k, entry) == k->ok_words) return; /* no optional calls yet: nothing to compare */
    uint32_t *group = &k->groups[place_of(k, k->groups, entry, k->ok_words)];
    entry[ENTRY_NEXT] = *group;
    *group = at;
}

static bool tables_grow(struct cache *k, struct budget *b) {
    if (!budget_claim(b, 2 * k->table_capacity * sizeof *k->table)) return false;
    k->table_capacity *= 2;
    free(k->table);
    free(k->groups);
    k->table = xcalloc(k->table_capacity, sizeof *k->table);
    k->groups = xcalloc(k->table_capacity, sizeof *k->groups);
    for (size_t at = 1; at < k->size; at += ENTRY_BITS + words_of(k, k->store + at)) enter(k, (uint32_t)at);
    return true;
}

static bool store_grow(struct cache *k, size_t more, struct budget *b) {
    size_t wanted = k->capacity * 2 > k->size + more ? k->capacity * 2 : k->size + more;
    if (wanted > UINT32_MAX || !budget_claim(b, (wanted - k->capacity) * sizeof *k->store)) {
        b->state = b->state == BUDGET_LEFT ? BUDGET_MEMORY_SPENT : b->state;
        return false;
    }
    k->store = xrealloc(k->store, wanted * sizeof *k->store);
    k->capacity = wanted;
    return true;
}

/* Returns whether `one` has used at most as many optional calls as `other`, in every class. It compares all counts of a
 * word at once: it sets the spare top bit of each field of `other`, and subtracts `one`. A field borrows from its top
 * bit if and only if `one` has the greater count, and the borrow never reaches the next field.
 *
 * Example, in binary: if `other` has the count 01, then 101 - 001 = 100 keeps the top bit, and 101 - 010 = 011 loses
 * it. */
static bool used_no_more(const struct cache *k, const uint64_t *one, const uint64_t *other, uint32_t words) {
    uint64_t lost = 0;
    for (uint32_t i = k->ok_words; i < words; i++) {
        uint64_t tops = k->field_tops[i];
        lost |= tops & ~((other[ENTRY_BITS + i] | tops) - one[ENTRY_BITS + i]);
    }
    return lost == 0;
}

/* Rule 13: skip a configuration that has used more optional calls. Suppose that a known configuration has the same
 * state and the same required calls, and has used a subset of the optional ones. Every completion of the new
 * configuration also completes the known one, which simply leaves its spare calls out. So if the known one has failed,
 * the new one would fail too. If the known one is still on the current path, the moves since then are a detour of
 * optional calls back to the same state, which no completion needs.
 *
 * Example: one path explains read 1 by write 1 [0,9]. A later path places the same two calls, but also uses up write
 * 1 [0,?]. The later path is skipped.
 *
 * On the way, this function unlinks the members of the group that the new entry dominates, since the new entry rules
 * out all that they would. */
static bool is_dominated(struct cache *k, const uint64_t *entry) {
    uint32_t words = words_of(k, entry), looks = 0;
    if (words == k->ok_words) return false;
    size_t group = place_of(k, k->groups, entry, k->ok_words);
    uint64_t before = 0;
    for (uint64_t at = k->groups[group], next; at && looks < GROUP_LOOKS_MAX; at = next, looks++) {
        uint64_t *other = k->store + at;
        next = other[ENTRY_NEXT];
        if (used_no_more(k, other, entry, words)) return true;
        if (!used_no_more(k, entry, other, words)) {
            before = at;
        } else if (before) {
            k->store[before + ENTRY_NEXT] = next;
        } else if (next) {
            k->groups[group] = (uint32_t)next;
        }
    }
    return false;
}

/* Rule 11: skip a known configuration (Lowe, "Testing for linearizability", 2017). The possible completions depend only
 * on the configuration, not on the path to it. Each move places a call, so no path visits a configuration twice, and
 * the earlier visit must have ended in failure. The cache compares whole entries, so a hash collision cannot change a
 * verdict.
 *
 * Example: "add 1, add 2" and "add 2, add 1" reach the same configuration, which is explored once. */
enum cache_answer cache_insert(struct cache *k, uint32_t first, uint32_t state, const uint64_t *bits,
                               struct budget *b) {
    uint32_t words = k->words_at[first];
    assert(words >= k->ok_words);
    if (k->capacity - k->size < ENTRY_BITS + words && !store_grow(k, ENTRY_BITS + words, b)) return CACHE_FULL;
    if (2 * (k->count + 1) > k->table_capacity && !tables_grow(k, b)) return CACHE_FULL;
    uint64_t *entry = k->store + k->size;
    entry[ENTRY_KEY] = (uint64_t)first << 32 | state;
    memcpy(entry + ENTRY_BITS, bits, words * sizeof *bits);
    if (k->table[place_of(k, k->table, entry, words)] || is_dominated(k, entry)) return CACHE_KNOWN;
    enter(k, (uint32_t)k->size);
    k->size += ENTRY_BITS + words;
    k->count++;
    return CACHE_NEW;
}
