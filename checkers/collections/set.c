/* Jepsen's two accounts of sets (jepsen.checker/set and set-full), with its definitions, but for this: what failed
 * did not happen, so it must not be read; and a read that has an element twice is wrong.
 *
 * Of each element, set-full compares the last read that has it with the last that does not; reads are ordered by
 * their invocations. The last that does not is found from the last read backwards: the elements that all reads so
 * far have had get fewer, and each is asked for in at most one read that does not have it, so this is linear in what
 * was read.
 *
 * The stable latency of an element of a set is the time from its acknowledgement to the start of the last read that
 * lacks it, or 0 if no later read does. Maelstrom reports these times for broadcasts. */
#include "checkers/collections/set_internal.h"

#include <inttypes.h>
#include <stdlib.h>

/* What nobody can have added when the read ended. */
static bool unexpected(const struct set_history *s, uint32_t element, const struct set_read *r) {
    const struct member *m = &s->members[element];
    return m->add == NONE || m->invoked > r->returned;
}

/* Whoever adds [key 1] and reads 1 has left out the key. */
static void compare_kinds(const struct set_history *s, uint32_t read, struct finding *f) {
    if (s->table.values[read].kind == VALUE_LIST) return;
    for (uint32_t e = 0; e < s->table.count; e++) {
        if (s->members[e].add == NONE || s->table.values[e].kind != VALUE_LIST) continue;
        buffer_printf(&f->line, "; lists were added, such as %s", show_value(s->h, s->table.values[e]).text);
        finding_op(f, s->members[e].add);
        return;
    }
}

static void find_bad_elements(struct set_history *s, const struct set_read *r, uint32_t stamp, struct set_verdict *v) {
    struct finding *f = &v->k.finding;
    uint64_t count = 0;
    uint32_t never_added = NONE;
    for (uint32_t i = 0; i < r->size; i++) {
        uint32_t e = element_find(&s->table, r->elements[i]);
        if (!unexpected(s, e, r)) continue;
        set_name(s, e, ++count, "read, but never added", f);
        never_added = e;
    }
    if (count) compare_kinds(s, never_added, f);
    uint32_t twice = set_read_duplicate(s, r, stamp);
    if (twice != NONE && v->repeats_allowed) {
        v->repeating++;
        twice = NONE;
    }
    if (twice != NONE) set_name(s, twice, 1, "twice in one read", f);
    f->violations |= (count ? SET_NEVER_ADDED : 0u) | (twice != NONE ? SET_TWICE : 0u);
    if (f->line.size) finding_op(f, r->op);
}

static void judge_set(struct set_history *s, struct budget *b, struct set_verdict *v) {
    if (s->reads_count == 0) {
        unknown_note(&v->k.unknown, s->h, s->key, "the set was never read");
        return;
    }
    const struct set_read *last = &s->reads[s->reads_count - 1];
    uint64_t lost = 0, later = 0;
    find_bad_elements(s, last, 1, v);
    v->earlier_reads += s->reads_count - 1;
    for (uint32_t e = 0; e < s->table.count && !budget_spent(b); e++) {
        const struct member *m = &s->members[e];
        bool read = s->stamps[e] == 1;
        v->recovered += read && m->returned == NONE && m->add != NONE;
        v->stable |= read;
        if (read || m->returned == NONE) continue;
        if (m->returned < last->invoked)
            set_name(s, e, ++lost, "lost", &v->k.finding);
        else
            later++;
    }
    if (lost) {
        buffer_printf(&v->k.finding.line, " (%" PRIu64 " lost)", lost);
        v->k.finding.violations |= SET_LOST;
        finding_op(&v->k.finding, last->op);
    } else if (later) {
        v->never_read += later;
        unread_note(&v->unread, s->h, s->key, "adds");
    }
}

void check_set(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_sets(h, "set", o, out, judge_set);
}

struct sight { /* of an element: indexes of reads, or NONE */
    uint32_t present, absent;
    uint32_t known; /* position from which on it must be there */
    uint64_t known_ns;
};

static void see_present(struct set_history *s, struct sight *sights) {
    for (uint32_t r = 0; r < s->reads_count; r++) {
        const struct set_read *read = &s->reads[r];
        for (uint32_t i = 0; i < read->size; i++) {
            struct sight *sight = &sights[element_find(&s->table, read->elements[i])];
            sight->present = r;
            if (read->returned >= sight->known) continue;
            sight->known = read->returned;
            sight->known_ns = s->h->complete_ns[read->op];
        }
    }
}

static bool see_absent(struct set_history *s, struct sight *sights, uint32_t *always, struct budget *b) {
    uint32_t count = s->table.count;
    for (uint32_t e = 0; e < count; e++) always[e] = e;
    for (uint32_t r = s->reads_count; r-- > 0 && count > 0 && !budget_spent_now(b);) {
        uint32_t kept = 0, stamp = s->reads_count + 1 + r;
        set_read_duplicate(s, &s->reads[r], stamp);
        for (uint32_t i = 0; i < count; i++) {
            if (s->stamps[always[i]] == stamp)
                always[kept++] = always[i];
            else
                sights[always[i]].absent = r;
        }
        count = kept;
    }
    return b->state == BUDGET_LEFT;
}

static void report_lost(const struct set_history *s, uint32_t element, const struct sight *sight, struct finding *f) {
    const struct set_read *absent = &s->reads[sight->absent];
    uint64_t begin_ns = s->h->invoke_ns[absent->op];
    buffer_printf(&f->line, "lost: %s", show_value(s->h, s->table.values[element]).text);
    if (sight->present == NONE) {
        buffer_printf(&f->line, ", acknowledged %s before the start of a read that lacks it; no read ever returned it",
                      show_span(s->h, begin_ns - sight->known_ns).text);
    } else {
        const struct set_read *present = &s->reads[sight->present];
        buffer_printf(&f->line, ", last seen in a read that began %s before one that lacks it",
                      show_span(s->h, begin_ns - s->h->invoke_ns[present->op]).text);
        finding_op(f, present->op);
    }
    const struct member *m = &s->members[element];
    finding_op(f, m->sure != NONE ? m->sure : m->add);
    finding_op(f, absent->op);
}

static void judge_element(const struct set_history *s, uint32_t e, const struct sight *sight, struct set_verdict *v,
                          uint64_t *lost) {
    uint32_t present = sight->present == NONE ? 0 : sight->present + 1;
    uint32_t absent = sight->absent == NONE ? 0 : sight->absent + 1;
    bool known = sight->known != NONE;
    bool absent_late = known && absent && sight->known < s->reads[sight->absent].invoked;
    if (present > absent) {
        v->stable = true;
        v->recovered += s->members[e].returned == NONE;
        uint64_t stale_ns = absent_late ? s->h->invoke_ns[s->reads[sight->absent].op] - sight->known_ns : 0;
        if (v->latencies) buffer_append(v->latencies, &stale_ns, sizeof stale_ns);
        v->stale += absent_late;
        if (stale_ns >= v->stale_ns_max && !s->h->untimed) v->stale_ns_max = stale_ns;
    } else if (absent_late) {
        if (++*lost == 1) report_lost(s, e, sight, &v->k.finding);
    } else {
        v->never_read += s->members[e].returned != NONE;
    }
}

void judge_set_full(struct set_history *s, struct budget *b, struct set_verdict *v) {
    if (s->reads_count == 0) {
        unknown_note(&v->k.unknown, s->h, s->key, "the set was never read");
        return;
    }
    for (uint32_t r = 0; r < s->reads_count && !v->k.finding.line.size && !budget_spent_now(b); r++)
        find_bad_elements(s, &s->reads[r], r + 1, v);
    struct sight *sights = memory_take(&v->k.memory, s->table.count, sizeof *sights);
    uint32_t *always = memory_take(&v->k.memory, s->table.count, sizeof *always); /* seen by all reads so far */
    if (v->k.finding.line.size || !sights || !always) return;
    uint64_t lost = 0;
    for (uint32_t e = 0; e < s->table.count; e++) {
        const struct member *m = &s->members[e];
        sights[e] = (struct sight){NONE, NONE, m->returned, m->sure == NONE ? 0 : s->h->complete_ns[m->sure]};
    }
    see_present(s, sights);
    if (see_absent(s, sights, always, b)) {
        v->stable = false;
        for (uint32_t e = 0; e < s->table.count; e++) judge_element(s, e, &sights[e], v, &lost);
        v->k.finding.more = lost > 1 ? lost - 1 : 0;
        if (lost) v->k.finding.violations |= SET_LOST;
        if (!lost && !v->stable) unknown_note(&v->k.unknown, s->h, s->key, "no element was seen to persist");
    }
}

void check_set_full(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_sets(h, "set-full", o, out, judge_set_full);
}

const struct model_option median_ms_option = {
    .name = "median-ms", .doc = "the limit of the median stable latency", .max = UINT32_MAX};
const struct model_option max_ms_option = {
    .name = "max-ms", .doc = "the limit of the longest stable latency", .max = UINT32_MAX};

/* Prints a figure, and returns whether it is within the limit that the option may set. */
static bool print_figure(const char *name, uint64_t ns, const struct check_options *o, const struct model_option *limit,
                         struct buffer *out) {
    bool within = !limit || !option_given(o, limit) || ns <= option_value(o, limit) * NS_PER_MS;
    buffer_printf(out, ", %s %s", name, show_duration(ns).text);
    if (!within) buffer_printf(out, " (over the limit)");
    return within;
}

void check_stable_latency(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct buffer latencies = {0}, text = {0};
    struct set_verdict v = {.judge = judge_set_full, .repeats_allowed = true, .latencies = &latencies};
    bool judged = set_judge_keys(&v, "stable-latency", h, o, out);
    size_t count = latencies.size / sizeof(uint64_t);
    if (judged && h->untimed) {
        result_set(out, VERDICT_UNKNOWN, "not measured, because the file has no times");
    } else if (judged && count) {
        uint64_t *ns = (void *)latencies.data;
        qsort(ns, count, sizeof *ns, order_u64);
        bool good = print_figure("median", ns[count / 2], o, &median_ms_option, &text);
        print_figure("p95", ns[count * 95 / 100], o, NULL, &text);
        print_figure("p99", ns[count * 99 / 100], o, NULL, &text);
        good &= print_figure("max", ns[count - 1], o, &max_ms_option, &text);
        result_judged(out, count, "elements that persisted");
        result_left_out(out, v.never_read, "elements", NEVER_READ);
        result_set(out, good ? VERDICT_VALID : VERDICT_INVALID, "%zu element%s%s", count, plural(count),
                   buffer_text(&text));
    } else if (judged) {
        result_judged(out, 0, "elements that persisted");
        result_set(out, VERDICT_VALID, "0 elements");
    } else if (out->verdict == VERDICT_INVALID) { /* the check of the set reports that */
        check_result_free(out);
        result_start(out, "stable-latency");
        result_set(out, VERDICT_UNKNOWN, "not measured, because elements were lost or never added");
    }
    buffer_free(&latencies);
    buffer_free(&text);
}
