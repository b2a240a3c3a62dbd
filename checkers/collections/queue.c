/* Decides bags, queues and priority queues whose elements are put once each. An element is then certainly inside from
 * the end of its put to the start of its take.
 *
 * A FIFO queue is invalid if and only if one of these holds, each of which takes one sweep over the events:
 * - An element came out without or before going in, or twice.
 * - Two elements came out in a certainly wrong order: a was put before b, but taken after b or never. An example is
 *   enqueue a [0,1], enqueue b [2,3], dequeue b [4,5], where the brackets hold the start and the end.
 * - A take found the queue empty, although at all times some element was certainly inside. It need not be the same one:
 *   if a is inside from 1 to 5, and b from 4 to 9, an empty dequeue [2,8] is invalid.
 * See Henzinger, Sezgin and Vafeiadis, "Aspect-oriented linearizability proofs" (CONCUR 2013), and Bouajjani, Emmi,
 * Enea and Hamza, "On reducing linearizability to state reachability" (ICALP 2015).
 *
 * At an instant at which no element is certainly inside, the collection may be empty. If a linearization has elements
 * inside then, each of them has a put that has not ended or a take that has begun. So it can enter later or leave
 * earlier, in the same order as before. This holds for queues, stacks, priority queues and bags alike.
 *
 * In a priority queue, a delete-min that returned v needs an instant at which no smaller element is certainly inside,
 * as if it found the collection of the smaller elements empty. v itself blocks no smaller element. So the elements are
 * checked in ascending order, each against the smaller ones: Lee and Mathur, "Efficient Decrease-and-Conquer
 * Linearizability Monitoring" (arXiv 2410.04581). The intervals in which something is certainly inside only grow, so
 * they are kept as disjoint sets (Tarjan 1975). */
#include "checkers/collections/internal.h"

struct phrase show_element(const struct collection *c, uint32_t element) {
    return show_value(c->h, c->values[element]);
}

static void put_and_take(const struct collection *c, uint32_t element, struct finding *f) {
    const struct item *item = &c->items[element];
    if (item->put != NONE) finding_op(f, c->actions[item->put].op);
    if (item->take != NONE) finding_op(f, c->actions[item->take].op);
}

/* Of elements that were delivered several times: which delivery was the first is known from all of them only. */
static void deliveries(const struct collection *c, const uint8_t *wanted, struct finding *f) {
    for (uint32_t i = 0; i < c->count; i++)
        if (c->actions[i].kind == ACTION_TAKE && wanted[c->actions[i].element]) finding_op(f, c->actions[i].op);
}

static bool surely_inside(const struct item *item) {
    return item->puts && item->put_returned < item->take_invoked;
}

/* By gap: of the items that are put before it, the one that stays the longest. */
static uint32_t *longest_stays(const struct collection *c, const struct value *below) {
    uint32_t *longest = xmalloc(((size_t)c->positions + 1) * sizeof *longest), best = NONE;
    longest[0] = NONE;
    for (uint32_t at = 0; at < c->positions; at++) {
        const struct action *a = &c->actions[c->events[at] & ~EVENT_RETURN];
        bool put = (c->events[at] & EVENT_RETURN) && a->kind == ACTION_PUT && surely_inside(&c->items[a->element]);
        if (put && below && c->values[a->element].integer >= below->integer) put = false;
        if (put && (best == NONE || c->items[a->element].take_invoked > c->items[best].take_invoked)) best = a->element;
        longest[at + 1] = best;
    }
    return longest;
}

#define CHAIN_PRINT_MAX 8u

/* Names a chain of elements such that one of them is in the collection in every gap from low to high. If `below` is not
 * NULL, uses only smaller elements. */
static void describe_chain(const struct collection *c, uint32_t low, uint32_t high, const struct value *below,
                           struct finding *f) {
    uint32_t *longest = longest_stays(c, below), count = 0;
    uint8_t *again = xcalloc((size_t)c->elements + 1, 1);
    for (uint32_t gap = low; gap <= high; count++) {
        uint32_t element = longest[gap];
        if (element == NONE || c->items[element].take_invoked < gap) break;
        if (count < CHAIN_PRINT_MAX)
            buffer_printf(&f->line, "%s%s", count ? ", then " : "", show_element(c, element).text);
        put_and_take(c, element, f);
        again[element] = c->items[element].takes > 1;
        gap = c->items[element].take_invoked + 1;
    }
    if (count > CHAIN_PRINT_MAX) buffer_printf(&f->line, ", ... (%u in all)", count);
    deliveries(c, again, f);
    free(again);
    free(longest);
}

static void report_never_empty(const struct collection *c, const struct action *a, struct finding *f) {
    finding_op(f, a->op);
    buffer_printf(&f->line, "client %s found it empty, but it was never empty during that operation: ",
                  client_of_op(c->h, a->op).text);
    describe_chain(c, a->invoked + 1, a->returned, nullptr, f);
}

enum decision empties_decide(const struct collection *c, struct budget *b, struct finding *f) {
    if (c->empties == 0) return DECIDED_VALID;
    uint64_t bytes = ((uint64_t)c->positions + 2) * sizeof(uint32_t);
    if (!budget_claim(b, 2 * bytes)) return UNDECIDED;
    int32_t *change = xcalloc(2 * ((size_t)c->positions + 2), sizeof *change), inside = 0;
    uint32_t *open_gaps = (uint32_t *)change + c->positions + 2; /* at which nothing is surely inside, up to a gap */
    for (uint32_t e = 0; e < c->elements; e++) {
        if (!surely_inside(&c->items[e])) continue;
        change[c->items[e].put_returned + 1]++;
        if (c->items[e].take_invoked < c->positions) change[c->items[e].take_invoked + 1]--;
    }
    for (uint32_t gap = 0; gap <= c->positions; gap++) {
        inside += change[gap];
        open_gaps[gap] = (gap ? open_gaps[gap - 1] : 0) + (inside == 0);
    }
    enum decision d = DECIDED_VALID;
    for (uint32_t i = 0; i < c->count && d == DECIDED_VALID; i++) {
        const struct action *a = &c->actions[i];
        if (budget_spent(b)) d = UNDECIDED;
        if (a->kind != ACTION_EMPTY || open_gaps[a->returned] > open_gaps[a->invoked]) continue;
        d = DECIDED_INVALID;
        if (f) report_never_empty(c, a, f);
    }
    free(change);
    budget_release(b, 2 * bytes);
    return d;
}

enum decision bag_decide(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept) {
    return empties_decide(c, b, f);
}

static void report_overtaken(const struct collection *c, uint32_t first, uint32_t second, struct finding *f) {
    const struct item *late = &c->items[first];
    uint8_t *again = xcalloc((size_t)c->elements + 1, 1);
    buffer_printf(&f->line, "%s was %s before %s", show_element(c, first).text, c->d->put_past,
                  show_element(c, second).text);
    if (late->take == NONE)
        buffer_printf(&f->line, ", which was %s while the first was still in the queue", c->d->taken);
    else
        buffer_printf(&f->line, ", but %s after it", c->d->taken);
    put_and_take(c, first, f);
    put_and_take(c, second, f);
    again[first] = late->takes > 1;
    again[second] = c->items[second].takes > 1;
    deliveries(c, again, f);
    free(again);
}

enum decision fifo_decide(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept) {
    uint32_t latest = NONE; /* of the elements that are put: the one whose take begins last */
    for (uint32_t at = 0; at < c->positions; at++) {
        const struct action *a = &c->actions[c->events[at] & ~EVENT_RETURN];
        if (budget_spent(b)) return UNDECIDED;
        if (a->kind != ACTION_PUT) continue;
        const struct item *item = &c->items[a->element];
        if (c->events[at] & EVENT_RETURN) {
            if (latest == NONE || item->take_invoked > c->items[latest].take_invoked) latest = a->element;
        } else if (latest != NONE && c->items[latest].take_invoked > item->take_returned) {
            if (f) report_overtaken(c, latest, a->element, f);
            return DECIDED_INVALID;
        }
    }
    return empties_decide(c, b, f);
}

static void report_not_least(const struct collection *c, uint32_t element, uint32_t low, uint32_t high,
                             struct finding *f) {
    put_and_take(c, element, f);
    buffer_printf(&f->line,
                  "%s was %s, but a smaller element was in the queue all the time: ", show_element(c, element).text,
                  c->d->taken);
    describe_chain(c, low, high, &c->values[element], f);
}

/* The root of a gap in `next` is the first gap from there on in which nothing is certainly inside. */
static enum decision decide_ranked(const struct collection *c, const struct ranked_index *ranked, uint32_t *next,
                                   struct budget *b, struct finding *f) {
    for (uint32_t i = 0; i < c->elements; i++) {
        const struct item *item = &c->items[ranked[i].index];
        if (budget_spent(b)) return UNDECIDED;
        if (!item->puts) continue;
        if (item->take_invoked < c->positions) {
            uint32_t low = item->take_invoked > item->put_invoked ? item->take_invoked + 1 : item->put_invoked + 1;
            uint32_t high = item->take_returned < c->positions ? item->take_returned : c->positions;
            if (find_root(next, low) > high) {
                if (f) report_not_least(c, ranked[i].index, low, high, f);
                return DECIDED_INVALID;
            }
        }
        if (item->put_returned >= item->take_invoked) continue;
        uint32_t end = item->take_invoked < c->positions ? item->take_invoked : c->positions;
        for (uint32_t gap = find_root(next, item->put_returned + 1); gap <= end; gap = find_root(next, gap))
            next[gap] = gap + 1;
    }
    return empties_decide(c, b, f);
}

enum decision priority_queue_decide(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept) {
    struct memory memory = {.budget = b};
    uint32_t *next = memory_take(&memory, (uint64_t)c->positions + 1, sizeof *next);
    struct ranked_index *ranked = memory_take(&memory, c->elements, sizeof *ranked);
    for (uint32_t gap = 0; next && gap < c->positions + 2; gap++) next[gap] = gap;
    for (uint32_t e = 0; ranked && e < c->elements; e++) ranked[e] = (struct ranked_index){c->values[e].integer, e};
    bool sorted = next && ranked && sort_within(b, ranked, c->elements, sizeof *ranked, order_ranks);
    enum decision d = sorted ? decide_ranked(c, ranked, next, b, f) : UNDECIDED;
    memory_free(&memory);
    return d;
}
