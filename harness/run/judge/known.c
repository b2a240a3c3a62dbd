/* Tells the violations that the target file lists as known from the others. They stay invalid, but are listed last, so
 * that any other violation becomes the cause of the run.
 *
 * A check of exits or logged failures names only the first of them. So while that one is known, it is taken out of a
 * copy of the facts, and the check runs again. */
#include "harness/run/judge/judge.h"

#include <sys/param.h>

#include "harness/run/judge/recovery.h"

void cause_of_check(const struct check_result *c, char cause[CAUSE_BYTES]) {
    if (c->verdict == VERDICT_INVALID && *c->crash)
        format_cause(cause, CAUSE_BYTES, "%s%s", location_prefix(c).text, c->crash);
    else if (c->verdict == VERDICT_INVALID)
        format_cause(cause, CAUSE_BYTES, "%s%s/%s", location_prefix(c).text, c->name,
                     *c->cause ? c->cause : cause_rows[CAUSE_FAILED].id);
    else
        format_cause(cause, CAUSE_BYTES, "%s%s", location_prefix(c).text, c->name);
}

bool check_has_cause(const struct check_result *c, const char *cause) {
    char own[CAUSE_BYTES];
    if (c->verdict != VERDICT_INVALID) return false;
    cause_of_check(c, own);
    return cause_matches(own, cause);
}

uint64_t known_entries_of(const struct facts *f, const struct check_result *c) {
    const struct known_causes *known = &f->setup.target.known;
    char cause[CAUSE_BYTES];
    if (!c->name || c->verdict != VERDICT_INVALID) return 0;
    struct check_result located = *c;
    locate_violation(f, &located);
    cause_of_check(&located, cause);
    return known_causes_matching(known, cause, c->place, located.lies_in | located.seen_through);
}

static bool is_about(const struct check_result *c, uint8_t node, uint64_t time_ns) {
    return c->nodes >> node & 1 && c->from_ns == time_ns;
}

/* Removes the exit that the result names. What the node had logged goes with it, or its next exit would be named after
 * that. Returns false if there is no such exit. */
static bool remove_exit(struct exit_facts *x, const struct check_result *c) {
    size_t at = 0, kept = 0;
    while (at < x->exits_count && !is_about(c, x->exits[at].node, x->exits[at].time_ns)) at++;
    if (at == x->exits_count) return false;

    for (size_t i = 0; i < x->failures_count; i++)
        if (x->failures[i].node != x->exits[at].node || x->failures[i].time_ns > c->from_ns)
            x->failures[kept++] = x->failures[i];
    x->failures_count = kept;
    memmove(&x->exits[at], &x->exits[at + 1], (--x->exits_count - at) * sizeof *x->exits);
    return true;
}

static bool remove_failure(struct exit_facts *x, const struct check_result *c) {
    size_t at = 0;
    while (at < x->failures_count && !is_about(c, x->failures[at].node, x->failures[at].time_ns)) at++;
    if (at == x->failures_count) return false;
    memmove(&x->failures[at], &x->failures[at + 1], (--x->failures_count - at) * sizeof *x->failures);
    return true;
}

static bool remove_client_incident(struct exit_facts *x, const struct check_result *c) {
    struct client_incidents *all = &x->clients;
    size_t at = 0;
    while (at < all->count && all->list[at].time_ns != c->to_ns) at++;
    if (at == all->count) return false;
    memmove(&all->list[at], &all->list[at + 1], (--all->count - at) * sizeof *all->list);
    return true;
}

static const struct incident_check {
    enum builtin check;
    struct check_result (*judge)(const struct facts *f);
    bool (*remove)(struct exit_facts *x, const struct check_result *c);
} incident_checks[] = {
    {BUILTIN_EXITS, exits_check, remove_exit},
    {BUILTIN_CLIENT_PROGRAMS, client_programs_check, remove_client_incident},
    {BUILTIN_LOGS, logs_check, remove_failure},
    {BUILTIN_ASSERTIONS, assertions_check, remove_failure},
};

static void note_known(struct known_violations *k, uint64_t entries, const struct check_result *c) {
    uint64_t from_ns = c->has_period ? c->from_ns : 0;
    k->first_ns = k->entries ? MIN(k->first_ns, from_ns) : from_ns;
    k->entries |= entries;
    k->nodes |= c->nodes;
}

/* Replaces the result with the first violation of that check that is not known, if there is one. */
static void look_behind_known(const struct facts *all, const struct incident_check *check, struct listed_check *k) {
    struct arena memory = {};
    struct facts f = *all;
    struct exit_facts *x = &f.exits;
    if (x->exits_count) x->exits = arena_copy(&memory, x->exits, x->exits_count * sizeof *x->exits);
    if (x->failures_count) x->failures = arena_copy(&memory, x->failures, x->failures_count * sizeof *x->failures);
    if (x->clients.count)
        x->clients.list = arena_copy(&memory, x->clients.list, x->clients.count * sizeof *x->clients.list);

    struct check_result next = check->judge(&f);
    for (uint64_t entries; (entries = known_entries_of(&f, &next)) && check->remove(x, &next);
         next = check->judge(&f)) {
        note_known(&k->known, entries, &next);
        check_result_free(&next);
    }
    if (next.name && next.verdict == VERDICT_INVALID && !known_entries_of(&f, &next)) {
        check_result_free(&k->result);
        k->result = next;
        k->is_known = false;
    } else {
        check_result_free(&next);
    }
    arena_free(&memory);
}

void known_causes_find(const struct facts *f, struct check_list *c) {
    for (struct listed_check *k = c->items; k && k < c->items + c->count; k++) {
        uint64_t entries = known_entries_of(f, &k->result);
        if (!entries) continue;
        k->is_known = true;
        note_known(&k->known, entries, &k->result);
        for (size_t i = 0; i < sizeof incident_checks / sizeof *incident_checks; i++)
            if (builtin_of(&k->result) == incident_checks[i].check) look_behind_known(f, &incident_checks[i], k);
    }
}

/* A node that has failed may explain a lack of progress from then on. It explains neither a wrong answer, nor that
 * another node cannot start.
 *
 * For example, after a known crash of n1 at 10 s, an outage from 11 s on is unknown. An outage that ended at 8 s
 * stays invalid, and so does a stale read at any time. */
static bool may_follow(const struct facts *f, const struct listed_check *k, const struct listed_check *earlier) {
    const uint32_t of_progress = TRAIT_NEEDS_ANSWERS | TRAIT_NEEDS_SPEED;
    if (!earlier->known.entries || !(earlier->traits & (TRAIT_NEEDS_MACHINE | of_progress))) return false;
    if (!(k->traits & (of_progress | TRAIT_LOAD)) || violation_ended_before(k, earlier->known.first_ns)) return false;
    bool names_dead_nodes = builtin_of(&k->result) == BUILTIN_RECOVERS && recovery_has_dead_node(f);
    return !names_dead_nodes || !(k->result.nodes & ~earlier->known.nodes);
}

static void append_entries(const struct facts *f, struct listed_check *k) {
    const struct known_causes *known = &f->setup.target.known;
    const char *before = k->is_known ? " (known: " : " (besides the known: ";
    for (size_t i = 0; i < known->count && i < KNOWN_CAUSES_MAX; i++) {
        if (!(k->known.entries >> i & 1)) continue;
        detail_append(&k->result, "%s%s", before, known->items[i].name);
        before = ", ";
    }
    detail_append(&k->result, ")");
}

void known_causes_set_aside(const struct facts *f, struct check_list *c) {
    struct listed_check *end = c->items + c->count;
    for (struct listed_check *k = c->items; k < end; k++) {
        if (k->result.verdict == VERDICT_INVALID) continue;
        k->is_known = false; /* an outside cause explains it */
        k->known.entries = 0;
    }

    for (struct listed_check *k = c->items; k < end; k++) {
        if (k->known.entries) append_entries(f, k);
        for (const struct listed_check *other = c->items; other < end && !k->known.entries; other++) {
            if (k->result.verdict != VERDICT_INVALID || !may_follow(f, k, other)) continue;
            downgrade_to_unknown(&k->result, "it may follow from the known failure in %s", other->result.name);
            k->result.reason = "it may follow from a known failure";
            c->known_has_consequences = true;
        }
    }

    for (size_t i = 0, looked_at = 0; looked_at < c->count; looked_at++) {
        struct listed_check k = c->items[i];
        if (k.is_known) {
            memmove(&c->items[i], &c->items[i + 1], (c->count - i - 1) * sizeof k);
            c->items[c->count - 1] = k;
        } else {
            i++;
        }
    }
}
