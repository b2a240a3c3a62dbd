/* Groups the crashes of a run by their cause. */
#include "harness/run/judge/crash_list.h"

#include <signal.h>

#include "harness/run/judge/results.h"

#define CRASHES_MAX 16u /* a node that logs random words could have any number */

struct crash {
    struct failure_place place;
    uint64_t first_ns;
    uint32_t nodes, exits, failures; /* a panic is one of each */
};

struct crash_list {
    struct crash items[CRASHES_MAX]; /* in the order of time */
    size_t count;
    bool is_cut;
};

static void add(struct crash_list *l, const struct failure_place *place, uint8_t node, uint64_t time_ns, bool is_exit) {
    if (!place->cause) return;
    struct crash *c = l->items;
    while (c < l->items + l->count && strcmp(c->place.cause, place->cause) != 0) c++;
    l->is_cut |= c == l->items + CRASHES_MAX;
    if (c == l->items + CRASHES_MAX) return;
    if (c == l->items + l->count) l->items[l->count++] = (struct crash){*place, time_ns};
    if (!c->place.stack) c->place.stack = place->stack;
    c->nodes |= 1u << node;
    c->exits += is_exit;
    c->failures += !is_exit;
}

static struct crash_list find_crashes(const struct facts *f) {
    const struct exit_facts *e = &f->exits;
    struct crash_list l = {};
    size_t failures = e->looks_inside ? e->failures_count : 0;
    for (size_t i = 0, k = 0; i < e->exits_count || k < failures;) {
        if (k < failures && (i == e->exits_count || e->failures[k].time_ns <= e->exits[i].time_ns)) {
            const struct node_failure *x = &e->failures[k++];
            if (!failure_excuse(f, x)) add(&l, &x->place, x->node, x->time_ns, false);
        } else {
            const struct node_exit *x = &e->exits[i++];
            if (!exit_excuse(f, x) && x->signal != SIGKILL) add(&l, &x->place, x->node, x->time_ns, true);
        }
    }
    return l;
}

enum first_crash crash_list_first(const struct facts *f) {
    struct crash_list l = find_crashes(f);
    return !l.count ? FIRST_CRASH_NONE : l.items[0].exits ? FIRST_CRASH_EXIT : FIRST_CRASH_LOGGED;
}

bool crash_list_has_exit(const struct facts *f) {
    struct crash_list l = find_crashes(f);
    for (size_t i = 0; i < l.count; i++)
        if (l.items[i].exits) return true;
    return false;
}

void crash_list_print(const struct facts *f, struct buffer *out) {
    struct crash_list l = find_crashes(f);
    if (l.count == 1 && !l.items[0].place.stack) return;
    if (l.count > 1)
        buffer_printf(out, "The run had %s%zu different crashes:\n", l.is_cut ? "more than " : "", l.count);
    for (const struct crash *c = l.items; c < l.items + l.count; c++) {
        uint32_t times = c->exits > c->failures ? c->exits : c->failures;
        buffer_printf(out, "%s (%u time%s on %s, first at %.1f s)\n", c->place.cause, times, plural(times),
                      node_names_of(c->nodes).text, ns_to_seconds(c->first_ns));
        for (const char *line = c->place.stack; line && *line;) {
            size_t size = strcspn(line, "\n");
            buffer_printf(out, "    at %.*s\n", (int)size, line);
            line += size + (line[size] != 0);
        }
    }
}
