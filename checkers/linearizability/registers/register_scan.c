/* Decides the commonest history, reads and writes of unique integers, for all keys at once. It applies the condition of
 * Gibbons and Korach, (4) in register.c, straight to the columns of the history. Without this file, parsing and
 * checking such a history take 20 to 40 % more instructions.
 *
 * A zone is the write of a value together with its reads. It has a first return f and a last invocation s. Two zones
 * cross if each has its f before the other's s, and the history is linearizable if no zones cross. The steps are:
 * 1. lay_out gives each value a place in the array of zones, and make_zones computes f and s.
 * 2. check_zones visits the zones in the order of their writes. A zone with f before s is "forward". Forward zones must
 *    not overlap, so those of a key form a sorted list. Any other zone crosses only a forward zone that contains it.
 * 3. The first crossing that is found need not be the earliest. So decide_zones cuts the history off just before the
 *    crossing became evident, and continues. The cut shrinks the two zones, and cannot make other zones cross.
 *
 * If two times are equal, the return counts as the earlier event. If the verdict depends on that, or if several
 * operations returned in the instant that shows the violation, register.c decides instead. */
#include "checkers/linearizability/internal.h"

#include <stdlib.h>

#include "base/clock.h"

#define PLACES_PER_OP 2u /* values that need more places than this are hashed */
#define PLACES_MAX (UINT64_C(1) << 31)
#define OPS_PER_CLOCK_READ 16384u
#define STEPS_PER_OP 32u /* limits the walks along the lists, which are long if the zones are far out of order */

struct zone {
    uint64_t first_ns;    /* the first return, or UINT64_MAX */
    uint64_t last_ns;     /* the last invocation */
    uint32_t setter;      /* the write, or NONE */
    uint32_t slot;        /* with a shared table: the slot of the key, or NONE */
    uint32_t older, next; /* its neighbours in the list of forward zones, or NONE */
};

struct scan_key {
    int64_t least, most;              /* the range of the written integers; least > most if there are none */
    uint32_t base, places;            /* where the zones of its values are */
    uint32_t last_added, last_tested; /* the forward zones at which the next walks begin */
    bool used;
};

struct crossing { /* the places of two zones; they are equal if a value was read before its write began */
    uint32_t place, other;
};

struct scan {
    const struct history *h;
    struct budget *budget;
    struct scan_key *keys; /* by slot: the id of the key plus 1, or 0 for operations without a key */
    uint32_t keys_count, keys_used, writes;
    int64_t least, most; /* the range of all written integers */
    bool shared;         /* all keys share one table of places, so a value may belong to only one key */
    bool hashed;         /* the place of a value is its index in the hash table `values` */
    int64_t *values;
    uint32_t values_count;
    struct zone *zones; /* the `places` of values; then those of place_initial, place_unwritten and place_ignored */
    uint32_t places;
    uint32_t *written; /* places, in the order of their writes */
    uint32_t written_count;
    uint32_t returned_zones;           /* the number of zones with a return */
    uint64_t until_ns;                 /* the cut: a later return is ignored */
    uint32_t checked;                  /* the next index of `written` to check */
    uint32_t checked_zones;            /* the number of checked or initial zones with a return */
    uint32_t waiting_from, waiting_to; /* a queue of zones that are not forward; it reuses the start of `written` */
    uint64_t steps_left;
};

static uint32_t slot_of(const struct history *h, uint32_t op) {
    return h->key[op] + 1;
}

static inline const struct value *value_of_op(const struct history *h, uint32_t op) {
    const struct value *columns[] = {h->argument, h->result};
    return columns[h->f[op] == OP_READ] + op;
}

static inline uint32_t place_initial(const struct scan *s, uint32_t slot) {
    return s->places + slot;
}

static inline uint32_t place_unwritten(const struct scan *s) {
    return s->places + s->keys_count;
}

/* A dummy zone for the operations that show nothing. */
static inline uint32_t place_ignored(const struct scan *s) {
    return s->places + s->keys_count + 1;
}

static inline size_t zones_size(const struct scan *s) {
    return ((size_t)place_ignored(s) + 1) * sizeof *s->zones;
}

static uint64_t span(int64_t least, int64_t most) {
    return (uint64_t)most - (uint64_t)least;
}

static bool only_reads_and_writes_integers(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] != OP_READ && (h->f[op] != OP_WRITE || h->argument[op].kind != VALUE_INT)) return false;
    return true;
}

static void find_ranges(struct scan *s) {
    const struct history *h = s->h;
    for (uint32_t slot = 0; slot < s->keys_count; slot++)
        s->keys[slot] = (struct scan_key){.least = INT64_MAX, .most = INT64_MIN};
    for (uint32_t op = 0; op < h->count; op++) {
        struct scan_key *k = &s->keys[slot_of(h, op)];
        k->used = true;
        if (h->f[op] != OP_WRITE) continue;
        if (h->argument[op].integer < k->least) k->least = h->argument[op].integer;
        if (h->argument[op].integer > k->most) k->most = h->argument[op].integer;
        s->writes++;
    }
    for (const struct scan_key *k = s->keys; k < s->keys + s->keys_count; k++) {
        s->keys_used += k->used;
        if (k->least < s->least) s->least = k->least;
        if (k->most > s->most) s->most = k->most;
    }
}

/* Hashing keeps runs of this many consecutive values together, because a client that counts up uses them together. */
#define RUN 16u
#define HASHED_EMPTY INT64_MIN

static bool lay_out_hashed(struct scan *s) {
    uint64_t places = 1024;
    while (places < 2 * (uint64_t)s->writes) places *= 2;
    if (places > PLACES_MAX || s->least == HASHED_EMPTY) return false;
    s->places = (uint32_t)places;
    s->hashed = true;
    return true;
}

/* Returns NONE if the table is nearly full, which only reads of unwritten values can cause. */
static uint32_t hashed_place(struct scan *s, int64_t value) {
    uint64_t run = hash_u64((uint64_t)value / RUN) * RUN;
    uint32_t at = (uint32_t)((run + (uint64_t)value % RUN) & (s->places - 1));
    while (s->values[at] != value && s->values[at] != HASHED_EMPTY) at = (at + 1) & (s->places - 1);
    if (s->values[at] == value) return at;
    if (s->values_count >= s->places / 4 * 3 || value == HASHED_EMPTY) return NONE;
    s->values[at] = value;
    s->values_count++;
    return at;
}

/* Gives each key its own range of places if that takes few enough. Otherwise all keys share that of slot 0. */
static bool lay_out(struct scan *s) {
    uint64_t places_max = (uint64_t)PLACES_PER_OP * s->h->count, places = 0;
    if (places_max > PLACES_MAX) places_max = PLACES_MAX;
    for (uint32_t slot = 0; slot < s->keys_count && places < places_max; slot++) {
        struct scan_key *k = &s->keys[slot];
        if (k->least > k->most) continue;
        uint64_t own = span(k->least, k->most);
        if (own >= places_max) places = places_max;
        k->base = (uint32_t)places;
        k->places = (uint32_t)own + 1;
        places += k->places;
    }
    s->shared = places >= places_max;
    bool wide = span(s->least, s->most) >= places_max;
    if (s->shared) places = wide ? 1 : span(s->least, s->most) + 1;
    if (s->shared) s->keys[0] = (struct scan_key){.least = s->least, .places = (uint32_t)places};
    s->places = (uint32_t)places;
    return !s->shared || !wide || lay_out_hashed(s);
}

static inline uint32_t place_of(const struct scan *s, const struct value *v, uint32_t slot) {
    const struct scan_key *k = &s->keys[s->shared ? 0 : slot];
    uint64_t at = (uint64_t)v->integer - (uint64_t)k->least;
    uint32_t otherwise = v->kind == VALUE_NIL ? place_initial(s, slot) : place_unwritten(s);
    return v->kind == VALUE_INT && at < k->places ? k->base + (uint32_t)at : otherwise;
}

/* Returns the place of the value that the operation reads or writes, or NONE if the hash table is full. */
static inline uint32_t place_of_op(struct scan *s, uint32_t op) {
    const struct value *v = value_of_op(s->h, op);
    if (s->hashed && v->kind == VALUE_INT) return hashed_place(s, v->integer);
    return place_of(s, v, slot_of(s->h, op));
}

static inline bool has_returned(const struct scan *s, uint32_t op) {
    return (s->h->status[op] == OP_OK) & (s->h->complete_ns[op] <= s->until_ns);
}

/* A write that has not returned may still have happened. */
static inline bool may_write(const struct scan *s, uint32_t op) {
    return (s->h->f[op] == OP_WRITE) & (s->h->status[op] != OP_FAIL);
}

/* Adds operations to their zones. Returns false if a value is written twice, or belongs to two keys. The loop avoids
 * branches, because reads and writes alternate at random. */
static bool add_ops(struct scan *s, uint32_t from, uint32_t to) {
    const struct history *h = s->h;
    bool repeated = false;
    for (uint32_t op = from; op < to; op++) {
        bool returned = has_returned(s, op), write = may_write(s, op);
        uint32_t place = place_of_op(s, op);
        if (place == NONE) return false;
        bool counts = returned | write;
        struct zone *z = &s->zones[counts ? place : place_ignored(s)];
        uint64_t end_ns = returned ? h->complete_ns[op] : UINT64_MAX;
        s->returned_zones += returned & (z->first_ns == UINT64_MAX);
        z->first_ns = end_ns < z->first_ns ? end_ns : z->first_ns;
        z->last_ns = h->invoke_ns[op];
        repeated |= write & (z->setter != NONE);
        z->setter = write ? op : z->setter;
        s->written[s->written_count] = place;
        s->written_count += write;
        if (!s->shared || place >= s->places || !counts) continue;
        repeated |= z->slot != NONE && z->slot != slot_of(h, op);
        z->slot = slot_of(h, op);
    }
    return !repeated;
}

static bool make_zones(struct scan *s) {
    uint32_t count = s->h->count;
    memset(s->zones, 0xff, zones_size(s));
    for (uint32_t from = 0, to; from < count; from = to) {
        to = count - from > OPS_PER_CLOCK_READ ? from + OPS_PER_CLOCK_READ : count;
        if (budget_spent_now(s->budget) || !add_ops(s, from, to)) return false;
    }
    return true;
}

static inline struct scan_key *key_of(const struct scan *s, const struct zone *z) {
    return &s->keys[slot_of(s->h, z->setter)];
}

/* Starts the list of forward zones of each key with the initial value, which precedes all operations. */
static void begin_lists(struct scan *s) {
    s->steps_left = STEPS_PER_OP * (uint64_t)s->h->count;
    for (uint32_t slot = 0; slot < s->keys_count; slot++) {
        struct zone *z = &s->zones[place_initial(s, slot)];
        bool read = z->first_ns != UINT64_MAX;
        s->checked_zones += read;
        if (!read) z->last_ns = 0;
        z->first_ns = 0;
        s->keys[slot].last_added = s->keys[slot].last_tested = place_initial(s, slot);
    }
}

/* Walks along a list from `at`, and returns the last zone whose first return is not after now_ns. */
static inline uint32_t walk(struct scan *s, uint32_t at, uint64_t now_ns) {
    const struct zone *zones = s->zones;
    for (; zones[at].first_ns > now_ns && s->steps_left; s->steps_left--) at = zones[at].older;
    for (uint32_t next; s->steps_left; s->steps_left--, at = next) {
        next = zones[at].next;
        if (next == NONE || zones[next].first_ns > now_ns) break;
    }
    return at;
}

static bool crossed(struct crossing *found, uint32_t place, uint32_t other) {
    *found = (struct crossing){place, other};
    return false;
}

static bool add_forward(struct scan *s, uint32_t place, struct crossing *found) {
    struct zone *z = &s->zones[place];
    struct scan_key *k = key_of(s, z);
    uint32_t older = walk(s, k->last_added, z->first_ns), next = s->zones[older].next;
    if (s->zones[older].last_ns >= z->first_ns) return crossed(found, older, place);
    if (next != NONE && s->zones[next].first_ns <= z->last_ns) return crossed(found, place, next);
    z->older = older;
    z->next = next;
    s->zones[older].next = place;
    if (next != NONE) s->zones[next].older = place;
    k->last_added = place;
    return true;
}

static void remove_forward(struct scan *s, uint32_t place) {
    struct zone *z = &s->zones[place];
    struct scan_key *k = key_of(s, z);
    s->zones[z->older].next = z->next;
    if (z->next != NONE) s->zones[z->next].older = z->older;
    if (k->last_added == place) k->last_added = z->older;
    if (k->last_tested == place) k->last_tested = z->older;
    z->older = z->next = NONE;
}

/* A zone that is not forward waits until all writes that began before its last invocation have been checked. */
static bool check_waiting(struct scan *s, uint64_t began_ns, struct crossing *found) {
    for (; s->waiting_from < s->waiting_to; s->waiting_from++) {
        uint32_t place = s->written[s->waiting_from];
        const struct zone *z = &s->zones[place];
        if (z->last_ns >= began_ns) break;
        if (z->first_ns > s->until_ns) continue;
        struct scan_key *k = key_of(s, z);
        k->last_tested = walk(s, k->last_tested, z->last_ns);
        if (s->zones[k->last_tested].last_ns >= z->first_ns) return crossed(found, k->last_tested, place);
    }
    return true;
}

/* Returns false if the zone crosses one of those that were checked before. */
static bool check_zone(struct scan *s, uint32_t place, struct crossing *found) {
    const struct zone *z = &s->zones[place];
    uint64_t began_ns = s->h->invoke_ns[z->setter];
    if (began_ns >= z->first_ns) return crossed(found, place, place);
    if (!check_waiting(s, began_ns, found)) return false;
    if (z->first_ns <= z->last_ns) return add_forward(s, place, found);
    s->written[s->waiting_to++] = place;
    return true;
}

/* Continues where the last call stopped. Returns false if two zones cross, or if the budget is spent. */
static bool check_zones(struct scan *s, struct crossing *found) {
    for (uint32_t i = s->checked; i < s->written_count; i++) {
        uint32_t place = s->written[i];
        const struct zone *z = &s->zones[place];
        s->checked = i;
        if (i % OPS_PER_CLOCK_READ == 0 && budget_spent_now(s->budget)) return false;
        if (z->first_ns == UINT64_MAX) continue;
        if (z->first_ns <= s->until_ns && !check_zone(s, place, found)) return false;
        s->checked_zones++;
    }
    s->checked = s->written_count;
    return check_waiting(s, UINT64_MAX, found);
}

/* Returns the first operation that was invoked at now_ns or later. */
static uint32_t first_invoked(const struct history *h, uint64_t now_ns) {
    return (uint32_t)first_at_or_after(h->invoke_ns, h->count, now_ns);
}

/* Considers the operations of a zone that were invoked at after_ns or later, and returns when the first was known to
 * have happened, or UINT64_MAX. A read is known when it returns, and the write when its value is first seen. Sets
 * *exact to false if that operation was invoked exactly at after_ns. */
static uint64_t known_ns(struct scan *s, uint32_t place, uint64_t after_ns, bool *exact) {
    const struct history *h = s->h;
    uint64_t known = UINT64_MAX;
    for (uint32_t op = first_invoked(h, after_ns); op < h->count && h->invoke_ns[op] <= s->until_ns; op++) {
        bool write = may_write(s, op);
        if (h->invoke_ns[op] > known) break;
        if (!(write || has_returned(s, op)) || place_of_op(s, op) != place) continue;
        uint64_t ns = write ? s->zones[place].first_ns : h->complete_ns[op];
        if (ns >= known) continue;
        known = ns;
        *exact = h->invoke_ns[op] > after_ns;
    }
    return known;
}

/* Returns when the crossing became evident, or UINT64_MAX. Sets *exact to false if it depends on equal times. */
static uint64_t evident_at_ns(struct scan *s, const struct crossing *c, bool *exact) {
    bool other_exact = true;
    const struct zone *a = &s->zones[c->place], *b = &s->zones[c->other];
    if (a == b) {
        *exact = s->h->invoke_ns[a->setter] > a->first_ns;
        return a->first_ns;
    }
    uint64_t a_ns = known_ns(s, c->place, b->first_ns, exact);
    uint64_t b_ns = known_ns(s, c->other, a->first_ns, &other_exact);
    *exact &= other_exact;
    return a_ns > b_ns ? a_ns : b_ns;
}

/* Reduces a zone to the operations that returned before the cut. */
static void cut_zone(struct scan *s, uint32_t place) {
    struct zone *z = &s->zones[place];
    bool initial = place >= s->places, forward = z->older != NONE;
    if (z->first_ns <= s->until_ns) {
        z->last_ns = initial ? 0 : s->h->invoke_ns[z->setter];
        uint32_t end = first_invoked(s->h, s->until_ns);
        for (uint32_t op = initial ? 0 : z->setter; op < end; op++)
            if (has_returned(s, op) && place_of_op(s, op) == place) z->last_ns = s->h->invoke_ns[op];
    }
    if (!forward || (z->first_ns <= s->until_ns && z->first_ns <= z->last_ns)) return;
    remove_forward(s, place);
    s->written[s->waiting_to++] = place;
}

/* Returns when a read first returned a value that nobody wrote, and may_write *place to its zone. */
static uint64_t unwritten_ns(struct scan *s, uint32_t *place) {
    uint64_t known = UINT64_MAX;
    for (uint32_t op = 0; op < s->h->count; op++) {
        uint32_t at = place_of_op(s, op);
        bool initial = at >= s->places && at < place_unwritten(s);
        if (!has_returned(s, op) || initial || s->zones[at].setter != NONE || s->h->complete_ns[op] >= known) continue;
        known = s->h->complete_ns[op];
        *place = at;
    }
    return known;
}

/* Returns the first operation of the two zones that returned at now_ns, or NONE. */
static uint32_t returned_at(struct scan *s, const struct crossing *c, uint64_t now_ns) {
    const struct history *h = s->h;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] <= now_ns; op++) {
        if (h->complete_ns[op] != now_ns || h->status[op] != OP_OK) continue;
        uint32_t place = place_of_op(s, op);
        if (place == c->place || place == c->other) return op;
    }
    return NONE;
}

/* Returns when the write of the value began, or when its first read returned if that is earlier. */
static uint64_t began_ns(const struct scan *s, uint32_t place) {
    const struct zone *z = &s->zones[place];
    uint64_t set_ns = z->setter == NONE ? 0 : s->h->invoke_ns[z->setter];
    return set_ns < z->first_ns ? set_ns : z->first_ns;
}

/* Collects the operations on the crossing values; for a value that nobody wrote, only its reader. Returns false if
 * another operation of the key returned in the same instant as `last`. */
static bool find_ops(struct scan *s, const struct crossing *c, uint32_t last, struct scan_finding *found) {
    const struct history *h = s->h;
    uint64_t from_ns = began_ns(s, c->place), other_ns = began_ns(s, c->other);
    uint32_t capacity = 0, at_once = 0;
    if (other_ns < from_ns) from_ns = other_ns;
    found->key = h->key[last];
    for (uint32_t op = 0; op < h->count; op++) {
        bool ok = h->status[op] == OP_OK;
        if (h->key[op] != found->key || !(ok || may_write(s, op))) continue;
        found->whole.calls++;
        found->whole.returns += ok;
        found->whole.position += ok & (h->complete_ns[op] < h->complete_ns[last]);
        at_once += ok & (h->complete_ns[op] == h->complete_ns[last]);
        if (h->complete_ns[op] < from_ns) continue;
        uint32_t place = place_of_op(s, op);
        if (op != last && (place == place_unwritten(s) || (place != c->place && place != c->other))) continue;
        ARRAY_ROOM(found->ops, found->ops_count, capacity);
        found->ops[found->ops_count++] = op;
    }
    return at_once == 1;
}

#define CROSSINGS_MAX 64u /* each can cost a pass over all operations */

static enum decision decide_zones(struct scan *s, struct scan_finding *found) {
    struct crossing c, first = {0};
    bool exact = true, c_exact = true;
    begin_lists(s);
    for (uint32_t crossings = 0; !check_zones(s, &c); crossings++) {
        if (s->steps_left == 0 || budget_spent_now(s->budget) || crossings == CROSSINGS_MAX) return UNDECIDED;
        uint64_t now_ns = evident_at_ns(s, &c, &c_exact);
        if (now_ns == 0) return UNDECIDED;
        if (now_ns <= s->until_ns) {
            first = c;
            exact = c_exact;
            s->until_ns = now_ns - 1;
        }
        cut_zone(s, c.place);
        cut_zone(s, c.other);
    }
    if (s->steps_left == 0) return UNDECIDED;
    if (s->checked_zones < s->returned_zones) {
        uint64_t now_ns = unwritten_ns(s, &c.place);
        if (now_ns == 0) return UNDECIDED;
        if (now_ns <= s->until_ns) {
            first = (struct crossing){c.place, c.place};
            exact = true;
            s->until_ns = now_ns - 1;
        }
    }
    if (s->until_ns == UINT64_MAX) return DECIDED_VALID;
    uint32_t last = exact ? returned_at(s, &first, s->until_ns + 1) : NONE;
    return last != NONE && find_ops(s, &first, last, found) ? DECIDED_INVALID : UNDECIDED;
}

static enum decision scan_zones(struct scan *s, struct scan_finding *found) {
    size_t values_bytes = s->hashed ? s->places * sizeof *s->values : 0;
    size_t written_bytes = ((size_t)s->writes + 1) * sizeof *s->written;
    uint64_t bytes = zones_size(s) + values_bytes + written_bytes;
    if (!budget_claim(s->budget, bytes)) return UNDECIDED;
    uint8_t *memory = xmalloc_large(bytes); /* one block: the smaller part alone would not get large pages */
    s->zones = (struct zone *)memory;
    s->values = (int64_t *)(memory + zones_size(s));
    s->written = (uint32_t *)(memory + zones_size(s) + values_bytes);
    for (uint32_t i = 0; s->hashed && i < s->places; i++) s->values[i] = HASHED_EMPTY;
    enum decision decision = make_zones(s) ? decide_zones(s, found) : UNDECIDED;
    free(memory);
    budget_release(s->budget, bytes);
    return decision;
}

enum decision register_scan(const struct model *m, const struct history *h, struct budget *b,
                            struct scan_finding *found) {
    struct scan s = {.h = h,
                     .budget = b,
                     .keys_count = h->strings.count + 1,
                     .least = INT64_MAX,
                     .most = INT64_MIN,
                     .until_ns = UINT64_MAX};
    const uint32_t functions = UINT32_C(1) << OP_READ | UINT32_C(1) << OP_WRITE;
    *found = (struct scan_finding){0};
    if (m->nil.kind != VALUE_NIL || (m->functions & functions) != functions || budget_spent_now(b)) return UNDECIDED;
    if (s.keys_count > h->count || !only_reads_and_writes_integers(h)) return UNDECIDED;
    s.keys = xmalloc(s.keys_count * sizeof *s.keys);
    find_ranges(&s);
    enum decision decision = s.writes && !budget_spent_now(b) && lay_out(&s) ? scan_zones(&s, found) : UNDECIDED;
    found->keys = s.keys_used;
    free(s.keys);
    return decision;
}
