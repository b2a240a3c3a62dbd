/* The depth-first search for a linearization, after Wing and Gong (J. Parallel Distrib. Comput. 1993). internal.h
 * defines the terms for calls and keys, and the notation of the examples.
 *
 * The search builds a linearization from the front by placing one call at a time, and backtracks at a dead end. A call
 * is ready if every required call that returned before its invocation has been placed. A configuration is the set of
 * placed calls together with the current state. A completion is an order of unplaced calls that extends it to a
 * linearization. In this file, "observers" always means observers that are not yet placed.
 *
 * The search places only calls that are ready and legal, so an order that it finds is a proof. The risk of a shortcut
 * is a false "invalid". Each argument must therefore show that if a configuration can be completed at all, it can be
 * completed by a move that the search still tries. Most arguments use one fact: moving a ready call to the front of a
 * completion never violates real time, because all that must precede it is placed.
 *
 * The shortcuts are numbered, and each has its argument at its function:
 * - Moves that need no choice: 1 place_reads, 2 place_closed_write, 3 due_add.
 * - Choices that are not tried: 4 offer, 5 unobserved_write, 6 offer_optional_sets, 7 offer_any,
 *   17 wastes_last_call.
 * - Dead ends that are seen early: 8 abandons_readers, 9 skips_readers, 10 leaves_chain.
 * - Configurations that are not visited twice: 11 cache_insert, 12 state_to_cache, 13 is_dominated. Rules 11 and 13 are
 *   in search_cache.c.
 * - Ending the search sooner: 14 finished, 15 better, 16 search_in_turns.
 *
 * Of a custom model, only the step function is known (steps.c), so only rules 4, 7, 11, 13 and 15 to 17 apply. */
#include "checkers/linearizability/internal.h"

struct search *search_new(void) {
    return xcalloc(1, sizeof(struct search));
}

void search_free(struct search *s) {
    if (!s) return;
    arena_free(&s->arena);
    cache_free(&s->cache);
    registers_free(&s->registers);
    free(s->undo);
    free(s->frames);
    free(s->choices);
    map64_free(&s->classes);
    free(s);
}

/* Returns whether an unplaced call might produce this state again. It errs towards true, which only costs time. On a
 * key that is not growing, it assumes that any increment can produce any number, that an append can produce any list
 * that ends in its element, and that another change of a list can produce any list. */
static bool can_come_back(const struct search *s, uint32_t state) {
    if (s->p->grows) return false;
    const struct value_entry *e = &s->p->values->entries[state];
    if (e->kind == VALUE_INT && s->on_numbers) return true;
    if (e->kind == VALUE_LIST && (s->on_lists || (state != VALUE_ID_EMPTY && s->appenders[e->last]))) return true;
    return s->supply[state] > 0;
}

/* Rule 8: do not leave a state that is still needed and cannot return. A required observer of that state could never be
 * placed, so the move has no completion. Optional observers do not count, because a completion can leave them out. Nor
 * does `call` itself, if it is a cas that observes the state now.
 *
 * Example: the state is 1, read 1 [8,9] is not ready, and no other write of 1 remains. write 2 [0,20] has to wait. */
static bool abandons_readers(const struct search *s, const struct call *call, uint32_t to) {
    uint32_t from = s->state;
    if (to == from || from >= s->tracked) return false;
    uint32_t need = s->need_ok[from] - (!call->optional && call->guard == from);
    return need > 0 && !can_come_back(s, from);
}

/* For a growing counter, returns the smallest sum above the current one that a read returned. Otherwise, or if there is
 * none, returns NULL. The counter has never been that high, so all reads of that sum are unplaced. */
static const struct ranked_index *next_sum_read(const struct search *s) {
    if (s->sums_read_count == 0) return nullptr;
    const struct value_entry *state = &s->p->values->entries[s->state];
    if (state->kind != VALUE_INT) return nullptr;
    BISECT(uint32_t, at, 0, s->sums_read_count, s->sums_read[at].rank <= state->integer);
    return at < s->sums_read_count ? &s->sums_read[at] : nullptr;
}

/* Rule 9, for growing counters: do not jump over a sum that was read. The counter could never come back down, so that
 * read could never be placed.
 *
 * Example: the sum is 0, and a read returned 2. add 3 cannot be next. */
static bool skips_readers(const struct search *s, uint32_t to) {
    const struct ranked_index *next = next_sum_read(s);
    return next && next->rank < s->p->values->entries[to].integer;
}

/* Records a call in the configuration. The same addition sets a required call's bit, which was clear, or increments the
 * count of an optional call's class. remove_call reverses it. */
static void enter_call(struct search *s, uint32_t c) {
    s->bits[s->slot[c] / 64] += UINT64_C(1) << (s->slot[c] % 64);
}

static void remove_call(struct search *s, uint32_t c) {
    s->bits[s->slot[c] / 64] -= UINT64_C(1) << (s->slot[c] % 64);
}

#define ONE_LESS UINT32_MAX /* adding it subtracts 1, since unsigned sums wrap */

static bool is_optional_set(const struct search *s, uint32_t c) {
    return s->p->calls[c].optional && s->p->calls[c].effect == EFFECT_SET;
}

/* suppliers[value] is a cursor into the list of the optional setters of that value. All setters before the cursor are
 * placed, so offer_suppliers need not scan them. Placing the setter at the cursor advances it by one. Placing a later
 * one leaves it alone, and the scan skips that setter by its `placed` flag. */
static void skip_supplier(struct search *s, uint32_t c) {
    uint32_t *front = &s->suppliers[s->p->calls[c].value];
    assert(*front <= c);
    if (*front == c) *front = s->next_supplier[c];
}

/* Reverses skip_supplier. Moves are undone in reverse order, so the cursor is where placing c left it. If c advanced
 * it, it is at c's successor. Otherwise it is still before c. So the undo record need not store it.
 *
 * Example: the list is A B C, with the cursor at A. Placing B leaves it at A, which is not B's successor, so undoing B
 * changes nothing. Placing A moves it to B, and undoing A moves it back. */
static void restore_supplier(struct search *s, uint32_t c) {
    uint32_t *front = &s->suppliers[s->p->calls[c].value];
    if (*front == s->next_supplier[c]) *front = c;
    assert(*front <= c);
}

/* Returns the state after the call, or NONE if the model refuses it. For a custom model, it reuses the step that
 * offer_any has just computed from the same state. */
static uint32_t state_after(const struct search *s, uint32_t c) {
    const struct call *call = &s->p->calls[c];
    uint32_t class = s->class_of[c];
    if (!s->p->steps) return call_apply(call, s->p->values, s->state);
    if (s->state == s->offered_from && s->class_stamp[class] == s->epoch) return s->class_state[class];
    return steps_next(s->p->steps, s->p->h, s->state, call);
}

/* Places c, which must be ready and whose guard must hold. Returns false, and changes nothing, if the model refuses it
 * or if rule 8 or 9 shows a dead end. */
static bool place(struct search *s, uint32_t c) {
    const struct partition *p = s->p;
    const struct call *call = &p->calls[c];
    assert(!s->placed[c] && (call->guard == GUARD_ANY || call->guard == s->state));
    uint32_t to = state_after(s, c);
    if (to == NONE || abandons_readers(s, call, to) || skips_readers(s, to)) return false;

    assert(s->undo_count < p->count);
    s->undo[s->undo_count++] = (struct undo){.call = c, .state = s->state, .first = s->first};
    s->state = to;
    s->placed[c] = 1;
    if (is_optional_set(s, c)) skip_supplier(s, c);
    s->next[s->prev[c]] = s->next[c];
    s->prev[s->next[c]] = s->prev[c];
    search_count_call(s, call, ONE_LESS);
    enter_call(s, c);

    /* Once `first` has passed a call, it implies that the call is placed, and a later call can use the slot. */
    for (; s->first < p->returns_count && s->placed[p->returns[s->first]]; s->first++)
        remove_call(s, p->returns[s->first]);
    return true;
}

/* Undoes the latest moves until undo_count remain. An unlinked call keeps its own links, and in reverse order they lead
 * to its neighbours again. */
static void take_back(struct search *s, uint32_t undo_count) {
    while (s->undo_count > undo_count) {
        struct undo u = s->undo[--s->undo_count];
        while (s->first > u.first) enter_call(s, s->p->returns[--s->first]);
        remove_call(s, u.call);
        if (is_optional_set(s, u.call)) restore_supplier(s, u.call);
        search_count_call(s, &s->p->calls[u.call], 1);
        s->next[s->prev[u.call]] = u.call;
        s->prev[s->next[u.call]] = u.call;
        s->placed[u.call] = 0;
        s->state = u.state;
    }
}

/* Returns the earliest return of an unplaced required call. A call is ready if and only if it was invoked before
 * that. */
static uint32_t horizon(const struct search *s) {
    const struct partition *p = s->p;
    return s->first < p->returns_count ? p->calls[p->returns[s->first]].returned : NONE;
}

static bool legal(const struct search *s, const struct call *call) {
    return call->guard == GUARD_ANY || call->guard == s->state;
}

/* Rule 1: place a matching read at once. A ready read of the current state can move to the front of any completion. It
 * is legal there, and it changes nothing for other calls, at either position. Returns whether it placed any.
 *
 * Example: the state is 1, and read 1 [0,9] and write 2 [0,9] are ready. The search places the read, and never tries
 * the write first. */
static bool place_reads(struct search *s) {
    bool any = false;
    uint32_t limit = horizon(s);
    for (uint32_t c = s->next[s->head_ok], next; c != s->head_ok && s->p->calls[c].invoked < limit; c = next) {
        if (budget_spent_by(s->budget, 1)) return false;
        next = s->next[c];
        const struct call *call = &s->p->calls[c];
        if (call->effect != EFFECT_NONE || !legal(s, call)) continue;
        bool placed = place(s, c);
        assert(placed);
        any = true;
    }
    return any;
}

/* Rule 2, for register keys: place a write together with all its reads. Suppose that the current state has no
 * observers, a required blind write is ready, and all observers of its value, if any, are ready reads. Move the write
 * and those reads to the front of any completion. No other call observes the old value or the new one. So the rest
 * starts with a blind write, and only a blind write can have followed the moved calls at their old positions. A blind
 * write is legal in any state, so the order stays legal. This function places the write, and rule 1 then places the
 * reads.
 *
 * Example: write 1, read 1, write 2 and read 2 all overlap. The search places them in this order, with no branching.
 * With a further read 1 that is not ready yet, the rule would apply only to write 2. */
static bool place_closed_write(struct search *s) {
    if (!s->p->sets_only || s->need_any[s->state]) return false;

    /* Count the ready reads of each value. */
    uint32_t limit = horizon(s);
    uint64_t stamp = ++s->epoch;
    for (uint32_t c = s->next[s->head_ok]; c != s->head_ok && s->p->calls[c].invoked < limit; c = s->next[c]) {
        if (budget_spent_by(s->budget, 2)) return false;
        const struct call *call = &s->p->calls[c];
        if (call->effect != EFFECT_NONE || call->guard == GUARD_ANY) continue;
        if (s->value_stamp[call->guard] != stamp) s->pending[call->guard] = 0;
        s->value_stamp[call->guard] = stamp;
        s->pending[call->guard]++;
    }

    /* Find a write that has no other observers. */
    for (uint32_t c = s->next[s->head_ok]; c != s->head_ok && s->p->calls[c].invoked < limit; c = s->next[c]) {
        const struct call *call = &s->p->calls[c];
        if (call->effect != EFFECT_SET || call->guard != GUARD_ANY) continue;
        uint32_t ready = s->value_stamp[call->value] == stamp ? s->pending[call->value] : 0;
        if (s->need_any[call->value] != ready) continue;
        bool placed = place(s, c);
        assert(placed);
        return true;
    }
    return false;
}

/* Adds c to the choices of the current configuration.
 *
 * Rule 4: of identical calls, try only the one that returns first. Suppose that A and B are ready and do the same, A
 * returns first, and a completion starts with B. Swap them. The states stay the same. B may take A's later position,
 * because everything that must follow B must also follow A. An optional call counts as returning last. If both are
 * optional, the one that was invoked first stays, and it simply replaces the other in a completion that lacks it.
 *
 * Example: of write 1 [0,3] and write 1 [0,8], the search tries only the first. The second stays available for
 * longer. */
static void offer(struct search *s, uint32_t c, uint64_t stamp) {
    const struct call *calls = s->p->calls;
    uint32_t class = s->class_of[c];
    if (s->class_stamp[class] == stamp) {
        uint32_t *best = &s->choices[s->class_choice[class]];
        if (calls[c].returned < calls[*best].returned) *best = c;
        return;
    }
    s->class_stamp[class] = stamp;
    s->class_choice[class] = s->choices_count;
    assert(s->choices_count < s->choices_capacity);
    s->choices[s->choices_count++] = c;
}

/* Rule 5, for register keys: an unobserved write stands for all blind writes. Let U be a ready, required blind write
 * whose value has no observers. If a completion starts with another blind write W, move U directly before W. W erases
 * U's value, and at U's old position only a blind write can have followed it. So U is the only blind write to try. A
 * legal cas is still tried, because it needs the current state. Returns U, or NONE.
 *
 * Example: write 7, write 1 and write 2 are ready, and later reads return only 1 and 2. The search starts with write
 * 7. */
static uint32_t unobserved_write(const struct search *s, uint32_t limit) {
    for (uint32_t c = s->next[s->head_ok]; c != s->head_ok && s->p->calls[c].invoked < limit; c = s->next[c]) {
        const struct call *call = &s->p->calls[c];
        if (call->effect == EFFECT_SET && call->guard == GUARD_ANY && s->need_any[call->value] == 0) return c;
    }
    return NONE;
}

/* Offers the ready optional setters of a value, unless the state already has that value (rule 7). blind_too is false if
 * rule 5 excludes blind writes. */
static void offer_suppliers(struct search *s, uint32_t value, uint32_t limit, bool blind_too, uint64_t stamp) {
    if (value == s->state || s->value_stamp[value] == stamp) return;
    s->value_stamp[value] = stamp;
    for (uint32_t c = s->suppliers[value]; c != NONE && s->p->calls[c].invoked < limit; c = s->next_supplier[c]) {
        if (!blind_too && s->optional_guards == 0) return; /* there is no optional cas to look for */
        const struct call *call = &s->p->calls[c];
        if (s->placed[c] || !legal(s, call) || (call->guard == GUARD_ANY && !blind_too)) continue;
        offer(s, c, stamp);
        if (call->guard == GUARD_ANY) blind_too = false; /* later blind writes are identical: rule 4 */
    }
}

/* Rule 6, for register keys: try an optional write only for a ready observer. If an optional write or cas is last in a
 * completion, or is followed by a blind write, it can be deleted. So it is needed only directly before an observer of
 * its value. That observer must be ready already, because an optional call has no return, and so placing it makes
 * nothing ready. The observer may itself be an optional cas.
 *
 * Example: with write 5 [0,?] and read 5 [90,91], the write is not tried until everything that returned before time 90
 * is placed. */
static void offer_optional_sets(struct search *s, uint32_t limit, bool blind_too, uint64_t stamp) {
    for (uint32_t c = s->next[s->head_ok]; c != s->head_ok && s->p->calls[c].invoked < limit; c = s->next[c])
        if (s->p->calls[c].guard != GUARD_ANY) offer_suppliers(s, s->p->calls[c].guard, limit, blind_too, stamp);
    if (s->optional_guards == 0) return;
    for (uint32_t c = s->next[s->head_optional]; c != s->head_optional && s->p->calls[c].invoked < limit;
         c = s->next[c])
        if (s->p->calls[c].guard != GUARD_ANY) offer_suppliers(s, s->p->calls[c].guard, limit, blind_too, stamp);
}

/* Offers the choices on a register key. Reads are never among them, because rule 1 has placed all that could be
 * next. */
static void offer_sets(struct search *s) {
    assert(s->p->sets_only && !s->p->steps);
    uint32_t limit = horizon(s), unobserved = unobserved_write(s, limit);
    uint64_t stamp = ++s->epoch;
    for (uint32_t c = s->next[s->head_ok]; c != s->head_ok && s->p->calls[c].invoked < limit; c = s->next[c]) {
        const struct call *call = &s->p->calls[c];
        if (call->effect == EFFECT_NONE || !legal(s, call)) continue;
        if (call->guard != GUARD_ANY || unobserved == NONE || c == unobserved) offer(s, c, stamp);
    }
    offer_optional_sets(s, limit, unobserved == NONE, stamp);
}

/* Rule 10, for keys with only appends: append only along the longest read. A list only grows, so in a linearization
 * every read is a prefix of the longest read. While a read remains, the state must be a prefix of that read, and so of
 * the longest one. Once no read remains, rule 14 ends the search before this rule could reject anything.
 *
 * Example: the state is (a), and the longest read is (a b c). Only append b is tried. */
static bool leaves_chain(const struct search *s, const struct call *call) {
    if (!s->p->appends) return false;
    uint32_t list = s->state == VALUE_ID_NIL ? VALUE_ID_EMPTY : s->state;
    uint32_t longer = values_find_append(s->p->values, list, call->value);
    return longer >= s->tracked || !s->on_chain[longer];
}

/* Rule 3, for growing counters: place an increment that is due. Let S be the smallest sum above the current one that a
 * read returned. An increment that returned before a read of S was invoked must be part of S. No read sees a sum in
 * between, and addition commutes, so it can move ahead of the other increments that lead to S. So if such an increment
 * is the next call to return, it is the only choice. A read of the current sum that is still unplaced cannot be lost by
 * this: after rule 1 it is not ready, so it must follow the increment in any order. Returns the increment, or NONE.
 *
 * Example: with add 1 [0,2], add 2 [0,9] and read 3 [3,4], only add 1 is tried first. */
static uint32_t due_add(const struct search *s) {
    const struct ranked_index *next = next_sum_read(s);
    if (!next || horizon(s) >= next->index) return NONE;
    assert(s->p->grows);
    uint32_t c = s->p->returns[s->first];
    return s->p->calls[c].effect == EFFECT_NONE ? NONE : c;
}

/* Rule 17, for custom models: an optional call must matter to the next call. Suppose that the last move placed an
 * optional call A, and that B now leads to the state `to`, as it would have without A. A has no return, so B was ready
 * before it. The configuration before A therefore has the move B too, which gives the same state and leaves A spare. By
 * rule 13, that reaches all that "A, B" would. If this rule skips that move as well, the argument repeats for a shorter
 * path. This is rule 6 without knowing what a write is: the model's answers show that B erases A.
 *
 * Example: of 40 writes with unknown outcomes, the search has placed write 5 [0,?]. Any other write gives the same
 * state with or without it, so only a read of 5 is tried next. That makes 40 paths instead of 2^40. */
static bool wastes_last_call(const struct search *s, const struct call *call, uint32_t to) {
    if (!s->p->steps || s->undo_count == 0) return false;
    const struct undo *last = &s->undo[s->undo_count - 1];
    return s->p->calls[last->call].optional && steps_next(s->p->steps, s->p->h, last->state, call) == to;
}

/* Offers the choices on any key that is not a register key.
 *
 * Rule 7: skip an optional call that would change nothing. Deleting it from the front of a completion leaves all states
 * as they were, and no linearization has to contain it.
 *
 * Example: write 1 [0,?] is not tried while the state is 1. It stays available for later. */
static void offer_any(struct search *s) {
    assert(!s->p->grows || s->observers > 0); /* rule 10 needs a remaining read */
    const uint32_t limit = horizon(s), heads[2] = {s->head_ok, s->head_optional};
    uint64_t stamp = ++s->epoch;
    s->offered_from = s->state;
    for (uint32_t list = 0; list < 2; list++) {
        for (uint32_t c = s->next[heads[list]]; c != heads[list] && s->p->calls[c].invoked < limit; c = s->next[c]) {
            const struct call *call = &s->p->calls[c];
            if (call->effect == EFFECT_NONE || !legal(s, call) || leaves_chain(s, call)) continue;
            if (call->optional || s->p->steps) {
                uint32_t to = state_after(s, c);
                if (to == NONE || (call->optional && to == s->state) || wastes_last_call(s, call, to)) continue;
                s->class_state[s->class_of[c]] = to;
            }
            offer(s, c, stamp);
        }
    }
}

/* Rule 15: try promising choices first. Returns whether to try a before b. This changes only the order of the choices,
 * so it cannot make a verdict wrong.
 *
 * Required calls come before optional ones: a configuration that has used fewer optional calls can reach everything
 * that the others can, so rule 13 then skips those. Within each group, the search prefers a write of the value that the
 * next call to return needs, or with a custom model a call that keeps the state. Then it prefers the earliest return.
 *
 * Example: if read 2 is the next call to return, write 2 is tried before write 1. */
static bool better(const struct search *s, uint32_t a, uint32_t b) {
    const struct call *calls = s->p->calls;
    uint32_t wanted = s->first < s->p->returns_count ? calls[s->p->returns[s->first]].guard : GUARD_ANY;
    bool a_wanted = calls[a].effect == EFFECT_SET && calls[a].value == wanted;
    bool b_wanted = calls[b].effect == EFFECT_SET && calls[b].value == wanted;
    if (calls[a].optional != calls[b].optional) return calls[b].optional;
    if (s->p->steps) {
        a_wanted = s->class_state[s->class_of[a]] == s->state;
        b_wanted = s->class_state[s->class_of[b]] == s->state;
    }
    if (a_wanted != b_wanted) return a_wanted;
    return calls[a].returned < calls[b].returned;
}

static int by_promise(const void *a, const void *b, void *s) {
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    if (better(s, x, y)) return -1;
    if (better(s, y, x)) return 1;
    return x < y ? -1 : x > y;
}

#define INSERTION_MAX 32u

/* Sorts the choices by rule 15. They were found roughly in the order of their invocations, which suits an insertion
 * sort. */
static void sort_choices(struct search *s, uint32_t begin) {
    if (s->choices_count - begin > INSERTION_MAX) {
        qsort_r(s->choices + begin, s->choices_count - begin, sizeof *s->choices, by_promise, s);
        return;
    }
    for (uint32_t i = begin + 1; i < s->choices_count; i++) {
        uint32_t c = s->choices[i], at = i;
        for (; at > begin && better(s, c, s->choices[at - 1]); at--) s->choices[at] = s->choices[at - 1];
        s->choices[at] = c;
    }
}

/* Opens a frame with room for choices_max choices, which the caller adds. Returns false if memory runs out. */
static bool push_frame(struct search *s, uint32_t choices_max) {
    while (s->choices_capacity - s->choices_count < choices_max)
        if (!budget_grow(s->budget, (void **)&s->choices, &s->choices_capacity, sizeof *s->choices)) return false;
    if (!BUDGET_ROOM(s->budget, s->frames, s->frames_count, s->frames_capacity)) return false;
    uint32_t begin = s->choices_count;
    s->frames[s->frames_count++] = (struct frame){.undo_count = s->undo_count, .begin = begin, .next = begin};
    return true;
}

/* Opens a frame with the choices of the current configuration, the best first. */
static bool open_frame(struct search *s) {
    assert(s->first < s->p->returns_count && !s->placed[s->p->returns[s->first]]);
    uint32_t begin = s->choices_count;
    if (!push_frame(s, s->p->count - s->undo_count)) return false;
    uint32_t due = due_add(s);
    if (due != NONE) {
        offer(s, due, ++s->epoch);
    } else if (s->p->sets_only) {
        offer_sets(s);
    } else {
        offer_any(s);
    }
    sort_choices(s, begin);
    return true;
}

/* Rule 14, for register keys and growing keys: stop when no required observer remains. The remaining required calls are
 * legal in every state, so they can follow in the order of their invocations, which respects real time. This is the
 * only rule that says "valid" without a complete order. On other keys an append could meet a number, so all required
 * calls must be placed.
 *
 * Example: after the last read, 20 overlapping writes remain. The key is valid without ordering them. */
static bool finished(const struct search *s) {
    return s->first == s->p->returns_count || (s->observers == 0 && (s->p->sets_only || s->p->grows));
}

/* Rule 12, for register keys: treat all states without observers as one. From such a state, only a blind write is
 * legal, and it erases the difference. So they all have the same completions. An optional cas counts as an observer
 * here, because a completion may use it.
 *
 * Example: two paths place the same calls, and end in the states 1 and 2. If all observers of 1 and 2 are placed, the
 * second path is skipped. */
static uint32_t state_to_cache(const struct search *s) {
    if (!s->p->sets_only) return s->state;
    assert(s->state < s->tracked); /* setters compute no new values */
    return s->need_any[s->state] ? s->state : NONE;
}

enum arrival { ARRIVED_NEW, ARRIVED_BEFORE, ARRIVED_AT_END, ARRIVED_WITHOUT_BUDGET };

/* Runs after each move. Applies rules 1 and 2 for as long as possible, and opens a frame if the resulting configuration
 * is new. */
static enum arrival arrive(struct search *s) {
    while (!s->p->steps && (place_reads(s) || place_closed_write(s))) continue;
    if (s->budget->state != BUDGET_LEFT) return ARRIVED_WITHOUT_BUDGET;
    if (s->first > s->first_max) s->first_max = s->first;
    if (finished(s)) return ARRIVED_AT_END;

    switch (cache_insert(&s->cache, s->first, state_to_cache(s), s->bits, s->budget)) {
    case CACHE_NEW: return open_frame(s) ? ARRIVED_NEW : ARRIVED_WITHOUT_BUDGET;
    case CACHE_KNOWN: return ARRIVED_BEFORE;
    case CACHE_FULL: break;
    }
    return ARRIVED_WITHOUT_BUDGET;
}

/* Estimates the work for the top frame, for the budget: a fixed part for scanning the calls, and a part for each
 * choice. */
static uint32_t frame_work(const struct search *s) {
    uint32_t offered = s->frames_count ? s->choices_count - s->frames[s->frames_count - 1].begin : 0;
    return BUDGET_WORK_MAX / BUDGET_CALLS_MAX + 8 * offered;
}

/* Counts a move, and returns the number of moves since the search last got past a further return. */
static uint64_t moves_without_progress(struct search *s) {
    if (s->first_max > s->first_stuck) s->moves = 0;
    s->first_stuck = s->first_max;
    return s->moves++;
}

/* Makes the next move of a depth-first search. Returns false if none is left. */
static bool move_depth_first(struct search *s) {
    while (s->frames_count) {
        struct frame *f = &s->frames[s->frames_count - 1];
        take_back(s, f->undo_count);
        assert(s->undo_count == f->undo_count && f->next <= s->choices_count);
        if (f->next == s->choices_count) {
            s->choices_count = f->begin;
            s->frames_count--;
        } else if (place(s, s->choices[f->next++])) {
            return true;
        }
    }
    return false;
}

/* The limits of the thrifty search of rule 16. For this search, a dead end is a configuration in which only optional
 * choices are left. The limits say how far it backtracks from there, for how many moves it looks for another path, and
 * how many of the optional choices it remembers. */
#define LOOK_BACK_FRAMES 24u
#define LOOK_BACK_CALLS 256u
#define LOOK_BACK_MOVES 200u
#define DEAD_END_CHOICES 16u

struct dead_end {
    bool known;
    uint32_t base;                                /* the search backtracks no further than this frame */
    uint32_t first;                               /* the return that could not be reached */
    uint32_t moves;                               /* since the search began to backtrack */
    uint32_t calls[LOOK_BACK_CALLS], calls_count; /* the path from `base` to the dead end */
    uint32_t choices[DEAD_END_CHOICES], choices_count;
};

static void note_dead_end(struct search *s, struct dead_end *d) {
    uint32_t top = s->frames_count - 1, base = top, undo_count = s->frames[top].undo_count;
    while (base > 0 && top - base < LOOK_BACK_FRAMES && undo_count - s->frames[base - 1].undo_count <= LOOK_BACK_CALLS)
        base--;
    assert(undo_count - s->frames[base].undo_count <= LOOK_BACK_CALLS);
    *d = (struct dead_end){.known = true, .base = base, .first = s->first};
    for (uint32_t i = s->frames[base].undo_count; i < undo_count; i++) d->calls[d->calls_count++] = s->undo[i].call;
    for (uint32_t i = s->frames[top].next; i < s->choices_count && d->choices_count < DEAD_END_CHOICES; i++)
        d->choices[d->choices_count++] = s->choices[i];
}

/* Replays the path to the dead end. Each move succeeded before from the same configuration, so it succeeds again. The
 * untried choices of the frames above `base` are lost, which is why this search is incomplete. */
static void return_to_dead_end(struct search *s, struct dead_end *d) {
    if (s->frames_count > d->base + 1) s->choices_count = s->frames[d->base + 1].begin;
    s->frames_count = d->base + 1;
    take_back(s, s->frames[d->base].undo_count);
    for (uint32_t i = 0; i < d->calls_count; i++) {
        bool placed = place(s, d->calls[i]);
        assert(placed);
    }
    d->known = false;
}

/* Makes the next move of the thrifty search. At a dead end, it first tries the required choices of recent frames. If
 * none gets further, it returns there and uses an optional call. Returns false if no move or no memory is left. */
static bool move_thriftily(struct search *s, struct dead_end *d) {
    if (s->first > d->first) d->known = false;
    d->moves++;
    while (s->frames_count) {
        struct frame *f = &s->frames[s->frames_count - 1];
        take_back(s, f->undo_count);
        bool left = f->next < s->choices_count, optional = left && s->p->calls[s->choices[f->next]].optional;
        bool enough = d->known && d->moves >= LOOK_BACK_MOVES;
        if (left && !optional && !enough) {
            if (place(s, s->choices[f->next++])) return true;
            continue;
        }
        if (optional && !d->known) note_dead_end(s, d);
        if (d->known && (enough || s->frames_count - 1 == d->base)) {
            return_to_dead_end(s, d);
            if (!push_frame(s, d->choices_count)) return false;
            memcpy(s->choices + s->choices_count, d->choices, d->choices_count * sizeof *d->choices);
            s->choices_count += d->choices_count;
            if (place(s, s->choices[s->frames[s->frames_count - 1].next++])) return true;
            continue;
        }
        s->choices_count = f->begin;
        s->frames_count--;
    }
    return false;
}

/* Searches from the start with an empty cache, and gives up after stall_max moves without progress. Only the complete
 * search can say "invalid", and only if the budget cut nothing short. */
static enum decision search_run(struct search *s, struct partition *p, bool thrifty, uint64_t stall_max) {
    struct dead_end d = {.known = false};
    uint64_t values_claimed = values_bytes(p->values);
    search_set_up(s, p);
    for (enum arrival arrival = arrive(s); moves_without_progress(s) < stall_max; arrival = arrive(s)) {
        if (arrival == ARRIVED_AT_END) return DECIDED_VALID;
        if (arrival == ARRIVED_WITHOUT_BUDGET || budget_spent_by(s->budget, frame_work(s))) return UNDECIDED;
        if (!budget_claim_up_to(s->budget, &values_claimed, values_bytes(p->values))) return UNDECIDED;
        if (thrifty ? move_thriftily(s, &d) : move_depth_first(s)) continue;
        return !thrifty && s->budget->state == BUDGET_LEFT ? DECIDED_INVALID : UNDECIDED;
    }
    return UNDECIDED;
}

#define STALL_MAX 4096u /* a search that makes good progress needs fewer */
#define THRIFTY_STALL_MAX (UINT64_C(1) << 20)

/* Rule 16, for register keys and custom models: try a heuristic when the search stalls. The complete search uses an
 * optional call wherever one helps. Late in a long history, it may then lack one, and the wrong choice lies too far
 * back to be revised in time. So after STALL_MAX moves without progress, a thrifty search starts. Before it uses an
 * optional call, it backtracks a little to look for a way without one. It discards choices, so only its "valid" counts.
 * If it finds no order, the complete search starts again. Few histories need more than the first turn.
 *
 * Example: the first search uses write 1 [0,?] for an early read, which swapping two writes would also have explained.
 * Thousands of calls later, another read needs that write. The thrifty search still has it. */
static enum decision search_in_turns(struct search *s, struct partition *p) {
    if ((!p->sets_only && !p->steps) || p->returns_count == p->count) return search_run(s, p, false, UINT64_MAX);
    enum decision d = search_run(s, p, false, STALL_MAX);
    if (d == UNDECIDED && s->budget->state == BUDGET_LEFT) d = search_run(s, p, true, THRIFTY_STALL_MAX);
    if (d == UNDECIDED && s->budget->state == BUDGET_LEFT) d = search_run(s, p, false, UINT64_MAX);
    return d;
}

#define BYTES_PER_CALL 128 /* of the arrays that search_set_up allocates */
#define BYTES_PER_VALUE 72

enum decision search_decide(struct search *s, struct partition *p, struct budget *b) {
    s->budget = b;
    if (p->steps) steps_begin(p->steps, b);
    uint64_t claimed_before = b->memory_bytes;
    s->first_max = 0;
    uint64_t fixed = (uint64_t)p->count * BYTES_PER_CALL + (uint64_t)p->values->count * BYTES_PER_VALUE;
    fixed += partition_bytes(p) + cache_bytes(&s->cache);
    fixed += (uint64_t)s->frames_capacity * sizeof *s->frames + (uint64_t)s->choices_capacity * sizeof *s->choices;
    if (budget_spent_now(b) || !budget_claim(b, fixed)) return UNDECIDED;
    if (s->undo_capacity < p->count) {
        s->undo_capacity = p->count;
        s->undo = xrealloc(s->undo, s->undo_capacity * sizeof *s->undo);
    }
    enum decision decision = search_in_turns(s, p);
    budget_release(b, b->memory_bytes - claimed_before);
    return decision;
}
