/* Divides the reports into series, and finds those that are steady.
 *
 * A node may read the fields of an answer at different times. It may say "leader" and then, after it has stepped down,
 * read the next term and its vote in that term. But a term never comes back. So if the answers before and after it have
 * the same term and role, the node had that term all the time. If one answer came twice, each of its fields was read
 * once between two equal readings of the term, since a program reads them in the same order each time.
 *
 * A role does come back. The answer before may have read "leader" in term 4, and then term 5 as a candidate, so that
 * this one still has the match indices of term 4. The role is certain if the answers on both sides are steady, too. */
#include "harness/run/judge/log_rules/internal.h"

static bool agree(const struct node_state *a, const struct node_state *b) {
    const uint32_t office = STATE_BIT(ROLE) | STATE_BIT(TERM);
    return a && (a->given & office) == (b->given & office) && a->role == b->role && a->term == b->term;
}

static bool agree_on_members(const struct node_state *a, const struct node_state *b) {
    return a && a->given & b->given & STATE_BIT(MEMBERS) && have_same_members(a, b);
}

static void find_certain_roles(struct rule_search *s) {
    for (size_t i = 0; i < s->count; i++) {
        struct state_context *next = &s->contexts[i];
        next->is_role_certain = s->states[i].is_logged || s->states[i].is_repeated;
        if (!next->is_steady || !agree(next->previous, &s->states[i])) continue;

        struct state_context *middle = &s->contexts[next->previous - s->states];
        if (agree(middle->previous, next->previous) && s->contexts[middle->previous - s->states].is_steady)
            middle->is_role_certain = true;
    }
}

/* Rules that combine the term with another field use only confirmed answers. An answer to `status` is "confirmed" if
 * the node gave it twice in a row, or if the answers before and after it have the same term and role. For
 * `one_leader`, two consecutive answers with the same term and role are enough. Since indices can also change during
 * an answer, harrow compares `last` and `next` with the `commit` and `match` of earlier answers. A node can lose and
 * regain the leadership during an answer. So the rules about a leader's `match`, `next` and `commit` also require
 * that the answers on both sides are confirmed, unless the node gave its answer twice in a row.
 *
 * The field is_steady marks a confirmed answer. A log line describes one instant, so it is always confirmed. */
void find_series(struct rule_search *s) {
    struct map64 latest = {}; /* by series: the index of its last report so far */
    for (size_t i = 0; i < s->count; i++) {
        const struct node_state *x = &s->states[i];
        struct state_context *context = &s->contexts[i];
        bool is_new;
        uint64_t source = (uint64_t)x->life << 16 | (uint64_t)x->node << 8 | x->is_logged;
        uint64_t *before = map64_put(&latest, hash_mix(x->log, source), &is_new);
        context->is_steady = x->is_logged || x->is_repeated;
        context->has_steady_members = context->is_steady && state_has(x, STATE_BIT(MEMBERS));
        context->series = is_new ? s->series_count++ : s->contexts[*before].series;

        if (!is_new) {
            assert(*before < i);
            struct state_context *middle = &s->contexts[*before];
            context->previous = &s->states[*before];
            middle->is_steady |= agree(middle->previous, context->previous) && agree(context->previous, x);
            middle->has_steady_members |=
                agree_on_members(middle->previous, context->previous) && agree_on_members(context->previous, x);
        }
        *before = i;
    }
    map64_free(&latest);
    find_certain_roles(s);
}
