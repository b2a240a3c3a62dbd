/* Turns a key that holds a list, which appends extend and writes replace, into a register key. That reads reveal the
 * order of appends is Elle's idea (Kingsbury and Alvaro, VLDB 2020).
 *
 * A read of the list (a b) shows that append b was applied to (a). If only one call can have done that, it does so in
 * every linearization, so it becomes a cas from (a) to (a b). An append that no read shows becomes a write of a value
 * without observers. Both forms are legal on any list, and after both, no observer can follow until a write replaces
 * the list. If a list could have arisen in two ways, this decider gives up. */
#include "checkers/linearizability/internal.h"

/* Both are a list without elements. */
static bool is_bare(uint32_t value) {
    return value == VALUE_ID_NIL || value == VALUE_ID_EMPTY;
}

static bool holds_list(const struct partition *p, uint32_t value) {
    return is_bare(value) || p->values->entries[value].kind == VALUE_LIST;
}

/* Times are positions plus 1. */
struct versions {
    const struct partition *p;
    uint32_t *next_appender; /* by call: another that appends the same element; NONE */
    uint32_t *version;       /* by call: the list that an append made, if that is known; NONE */
    uint32_t *appender;      /* by element: the first call that appends it; NONE */
    uint32_t *by;            /* by value: the earliest return that shows this list; 0: nobody saw it */
    uint32_t *since;         /* by value: the latest invocation of a call that saw or made it; or 0 */
    uint32_t *writes;        /* by value: calls that set just this list */
    uint32_t *held_once;     /* by value: not zero if the key held it during at most one interval */
};

static void later(uint32_t *time, uint32_t other) {
    if (other > *time) *time = other;
}

/* Indexes the calls, or returns false if the translation does not apply. Of nil and the empty list, only the initial
 * one may occur, so that it is clear what a first element was appended to. An optional cas may expect only the initial
 * value, because it does not prove that the key ever held the list that it expects. */
static bool collect(struct versions *v) {
    const struct partition *p = v->p;
    bool appends = false;
    for (uint32_t c = p->count; c-- > 0;) {
        const struct call *call = &p->calls[c];
        if (is_bare(call->guard) && call->guard != p->initial) return false;
        if (call->optional && call->guard != GUARD_ANY && call->guard != p->initial) return false;
        if (!call->optional && call->guard != GUARD_ANY) {
            uint32_t *by = &v->by[call->guard];
            if (*by == 0 || call->returned + 1 < *by) *by = call->returned + 1;
            later(&v->since[call->guard], call->invoked + 1);
        }
        if (call->effect == EFFECT_SET) {
            if (!holds_list(p, call->value) || (is_bare(call->value) && call->value != p->initial)) return false;
            v->writes[call->value]++;
            later(&v->since[call->value], call->invoked + 1);
        } else if (call->effect & EFFECT_AT_END) {
            v->next_appender[c] = v->appender[call->value];
            v->appender[call->value] = c;
            appends = true;
        } else if (call->effect != EFFECT_NONE) {
            return false;
        }
    }
    return appends;
}

static bool was_seen(const struct versions *v, uint32_t list) {
    return v->by[list] != 0 && v->p->values->entries[list].kind == VALUE_LIST && !is_bare(list);
}

static uint32_t prefix_of(const struct versions *v, uint32_t list) {
    uint32_t prefix = v->p->values->entries[list].prefix;
    return is_bare(prefix) ? v->p->initial : prefix;
}

/* If a list was seen but never written, an append made it, so the key held its prefix earlier. A prefix has a smaller
 * id than its list, so one descending pass reaches all of them. */
static void see_prefixes(struct versions *v) {
    for (uint32_t list = v->p->values->count; list-- > 0;) {
        if (!was_seen(v, list) || v->writes[list]) continue;
        uint32_t *by = &v->by[prefix_of(v, list)];
        if (*by == 0 || v->by[list] < *by) *by = v->by[list];
    }
}

/* Counts the calls that may have appended the list's last element to its prefix, and sets *one to one of them. The key
 * held the prefix only once, so the append follows every call that saw or made the prefix, and cannot have returned
 * before one of those began. Nor can it have begun after the list was seen. */
static uint32_t count_makers(const struct versions *v, uint32_t list, uint32_t *one) {
    assert(v->held_once[prefix_of(v, list)]);
    uint32_t count = 0, since = v->since[prefix_of(v, list)], by = v->by[list];
    for (uint32_t c = v->appender[v->p->values->entries[list].last]; c != NONE; c = v->next_appender[c]) {
        const struct call *call = &v->p->calls[c];
        if (call->invoked + 1 >= by || (!call->optional && call->returned + 1 <= since)) continue;
        *one = c;
        count++;
    }
    return count;
}

/* Finds the append that made a list, after its prefix has been handled. Returns false if the list may have arisen in
 * two ways. If no call can have made it, it gets no setter, and the decider for registers reports the violation. */
static bool name_version(struct versions *v, uint32_t list) {
    uint32_t prefix = prefix_of(v, list), maker = v->appender[v->p->values->entries[list].last];
    bool several = maker != NONE && v->next_appender[maker] != NONE;
    if (v->writes[list]) {
        if (maker != NONE && (!v->held_once[prefix] || count_makers(v, list, &maker))) return false;
        v->held_once[list] = v->writes[list] == 1;
        return true;
    }
    v->held_once[list] = v->held_once[prefix];
    if (several) {
        uint32_t makers = v->held_once[prefix] ? count_makers(v, list, &maker) : 2;
        if (makers > 1) return false;
        if (makers == 0) return true;
    }
    later(&v->since[list], v->since[prefix]);
    if (maker == NONE || v->version[maker] != NONE) return true;
    later(&v->since[list], v->p->calls[maker].invoked + 1);
    v->version[maker] = list;
    return true;
}

static bool name_all(struct versions *v, struct budget *b) {
    see_prefixes(v);
    v->held_once[v->p->initial] = v->writes[v->p->initial] == 0;
    for (uint32_t list = 0; list < v->p->values->count; list++)
        if (was_seen(v, list) && (budget_spent(b) || !name_version(v, list))) return false;
    return true;
}

/* Turns each append into a cas, or, if nobody saw it, into a write of a new value that equals no other. */
static void replace_appends(const struct versions *v, struct partition *named) {
    struct values *values = named->values;
    for (uint32_t c = 0; c < named->count; c++) {
        struct call *call = &named->calls[c];
        if (!(call->effect & EFFECT_AT_END)) continue;
        uint32_t version = v->version[c];
        if (version == NONE) {
            call->value = values_copy(values, call->value);
        } else {
            uint32_t prefix = values->entries[version].prefix;
            call->guard = is_bare(prefix) ? named->initial : prefix;
            call->value = version;
        }
        call->effect = EFFECT_SET;
    }
    named->sets_only = true;
    named->grows = named->appends = false;
}

#define COPY_BYTES_PER_CALL (sizeof(struct call) + sizeof(uint32_t) + sizeof(struct value_entry))

/* Decides a translated copy of the partition, and removes the new values afterwards. */
static enum decision decide_versions(struct search *s, const struct versions *v, struct budget *b) {
    struct partition named = {};
    uint32_t values_count = v->p->values->count;
    partition_copy(v->p, &named);
    replace_appends(v, &named);
    enum decision decision = partition_decide(s, &named, b);
    values_truncate(named.values, values_count);
    partition_free(&named);
    return decision;
}

enum decision lists_decide(struct search *s, struct partition *p, struct budget *b) {
    if (p->sets_only || p->returns_count == 0) return UNDECIDED;
    struct memory m = {.budget = b};
    struct versions v = {.p = p,
                         .next_appender = memory_nones(&m, p->count, sizeof *v.next_appender),
                         .version = memory_nones(&m, p->count, sizeof *v.version),
                         .appender = memory_nones(&m, p->values->count, sizeof *v.appender),
                         .by = memory_zeros(&m, p->values->count, sizeof *v.by),
                         .since = memory_zeros(&m, p->values->count, sizeof *v.since),
                         .writes = memory_zeros(&m, p->values->count, sizeof *v.writes),
                         .held_once = memory_zeros(&m, p->values->count, sizeof *v.held_once)};
    bool fits = memory_claim(&m, p->count * COPY_BYTES_PER_CALL) && b->state == BUDGET_LEFT;
    enum decision decision = fits && collect(&v) && name_all(&v, b) ? decide_versions(s, &v, b) : UNDECIDED;
    memory_free(&m);
    return decision;
}
