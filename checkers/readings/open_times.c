/* Questions about the starts of operations and the order of events. */
#include <stdio.h>

#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

/* Whether the two fields could be the start and the end of each operation. */
static bool could_be_times(const struct history *h, const char *start, const char *end) {
    uint32_t ended = 0, lasting = 0;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        const struct op_origin *o = &h->origin->ops[op];
        long double from, to;
        if (!record_time(field_at(h, o->record, start), &from)) return false;
        if (o->status != OP_OK) continue;
        if (!record_time(field_at(h, o->end_record, end), &to) || to < from) return false;
        ended++;
        lasting += to > from;
    }
    bool is_one_time = h->origin->lacks_starts && strcmp(start, end) == 0;
    return (is_one_time || 2 * lasting > ended) && 2 * count_field_values(h, start) > sample_size(h);
}

/* In most operations, a duration is above 0 and less than the start. */
static bool could_be_duration(const struct history *h, const char *start, const char *duration) {
    uint32_t ended = 0, fitting = 0;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        long double from, length;
        if (h->status[op] != OP_OK) continue;
        if (!record_time(field_at(h, h->origin->ops[op].record, duration), &length)) return false;
        ended++;
        fitting += record_time(field_at(h, h->origin->ops[op].record, start), &from) && length > 0 && length < from;
    }
    return 2 * fitting > ended;
}

/* Offers each pair of unused fields that could be times. */
static void offer_times(struct inquiry *q, struct question *question) {
    const struct history *h = q->h->origin->ignores_fields ? inquiry_records(q) : NULL;
    struct paths p = {0};
    for (uint32_t op = 0; h && op < sample_size(h); op++) {
        paths_collect(&p, h, h->origin->ops[op].record, PATHS_UNUSED | PATHS_SCALAR);
        paths_collect(&p, h, h->origin->ops[op].end_record, PATHS_UNUSED | PATHS_SCALAR);
    }
    uint32_t before = question->others_count;
    for (uint32_t i = 0; i < p.count * p.count; i++) {
        const char *start = p.all[i / p.count], *end = p.all[i % p.count];
        if ((start == end && h->origin->lacks_starts) || !could_be_times(h, start, end)) continue;
        if (h->origin->lacks_starts)
            question_offer(question, xformat("\"%s\" and \"%s\" are the start and the end", start, end),
                           xformat("start=%s\nend=%s\n", start, end));
        else if (start == end)
            question_offer(question, xformat("\"%s\" is the time", start), xformat("time=%s\norder=time\n", start));
        else
            question_offer(question, xformat("\"%s\" and \"%s\" are the times", start, end),
                           xformat("time=%s,%s\norder=time\n", end, start));
    }

    /* One field may be a duration. */
    for (uint32_t i = 0; i < p.count * p.count && h->origin->lacks_starts; i++) {
        const char *start = p.all[i / p.count], *duration = p.all[i % p.count];
        if (start != duration && could_be_times(h, start, start) && could_be_duration(h, start, duration))
            question_offer(question,
                           xformat("\"%s\" is the start, and \"%s\" the duration in the same unit (else add a factor, "
                                   "as in '%s*1000')",
                                   start, duration, duration),
                           xformat("start=%s\nduration=%s\n", start, duration));
    }

    /* With only one time for each operation, the lines may at least be out of order. */
    bool has_pair = question->others_count > before;
    for (uint32_t i = 0; i < p.count && h->origin->lacks_starts && h->untimed && !has_pair; i++)
        if (could_be_times(h, p.all[i], p.all[i]))
            question_offer(question,
                           xformat("the operations ran one after the other, in the order of \"%s\"", p.all[i]),
                           xformat("time=%s\norder=time\nstart=end\n", p.all[i]));
}

/* The first reading lets each operation begin at any time, so its violations are certain. A history that is valid even
 * if each operation began just as it ended is valid with any starts. */
void ask_for_starts(struct inquiry *q) {
    if (!q->h->origin->lacks_starts || q->verdict != VERDICT_VALID) return;
    struct question *question = question_ask(
        q, DOUBT_IF_DIFFERENT,
        xformat("line %u has neither an invocation nor \"start\", so the operation may have begun at any time",
                q->h->origin->ops[0].line));
    offer_times(q, question);
    question_offer(question, xstrdup("the operations ran one after the other, and never overlapped"),
                   xstrdup("start=end\n"));
}

/* Jepsen's index numbers the events. Another field of that name may be an index in a log. */
static bool index_counts_events(struct inquiry *q) {
    const struct history *h = inquiry_records(q);
    long double before = -1, invoked, ended;
    for (uint32_t op = 0; h && op < sample_size(h); op++) {
        const struct op_origin *o = &h->origin->ops[op];
        if (!record_time(field_at(h, o->record, "index"), &invoked) || invoked <= before) return false;
        if (o->end_line && (!record_time(field_at(h, o->end_record, "index"), &ended) || ended <= invoked))
            return false;
        before = invoked;
    }
    return true;
}

void ask_for_order(struct inquiry *q) {
    const struct origin *origin = q->h->origin;
    if (origin->lacks_starts || origin->whole_records || inquiry_has_rule(q, RULE_ORDER)) return;
    if (origin->known_tool && (origin->edn || !origin->disorder_line || index_counts_events(q))) return;
    struct question *question;
    if (origin->disorder_line) {
        question =
            question_ask(q, DOUBT_IF_DIFFERENT,
                         xformat("the \"time\" of line %u is earlier than the one before it", origin->disorder_line));
        question_offer(question, xstrdup("the times give the order of the events"), xstrdup("order=time\n"));
    } else if (q->h->untimed && origin->ignores_fields) {
        question = question_ask(q, DOUBT_IF_REVERSED, xformat("line %u has no \"time\"", origin->ops[0].line));
        offer_times(q, question);
    } else {
        return;
    }
    question_confirm(question, "the lines are in the order of the events", "order=line\n");
}
