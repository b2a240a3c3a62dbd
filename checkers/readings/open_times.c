/* Questions about the starts of operations and the order of events. */
#include <stdio.h>

#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

static long double latest_time(const struct history *h, const char *path) {
    long double latest = 0, time;
    for (uint32_t op = 0; op < sample_size(h); op++)
        if (record_time(field_at(h, h->origin->ops[op].record, path), &time) && time > latest) latest = time;
    return latest;
}

/* Whether the two fields could be the start and the end of each operation. Half of the records must end before the last
 * one starts. Otherwise the fields measure different things, as a client's number and a time do. */
static bool could_be_times(const struct history *h, const char *start, const char *end) {
    uint32_t succeeded = 0, ended = 0, ended_early = 0, lasting = 0;
    long double last_start = -1;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        const struct op_origin *o = &h->origin->ops[op];
        long double from, to;
        if (!record_time(field_at(h, o->record, start), &from)) return false;
        if (o->status != OP_OK) continue;
        succeeded++;
        struct record_text field = field_at(h, o->end_record, end);
        if (h->origin->lacks_starts && record_kind(field) == RECORD_NULL) continue;
        if (!record_time(field, &to) || to < from) return false;
        if (last_start < 0) last_start = latest_time(h, start);
        ended++;
        ended_early += to < last_start;
        lasting += to > from;
    }
    if (h->origin->lacks_starts && (2 * ended_early < ended || 2 * ended < succeeded)) return false;
    bool is_one_time = h->origin->lacks_starts && strcmp(start, end) == 0;
    return (is_one_time || 2 * lasting > ended) && 2 * count_field_values(h, start) > sample_size(h);
}

/* In most operations, a duration is above 0 and at most half of the time. A larger value is another time. */
static bool could_be_duration(const struct history *h, const char *start, const char *duration) {
    uint32_t ended = 0, fitting = 0;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        long double from, length;
        if (h->status[op] != OP_OK) continue;
        if (!record_time(field_at(h, h->origin->ops[op].record, duration), &length)) return false;
        ended++;
        fitting +=
            record_time(field_at(h, h->origin->ops[op].record, start), &from) && length > 0 && 2 * length <= from;
    }
    return 2 * fitting > ended;
}

/* A record with a duration may have the time of its end or of its start. Beside two times, a field with few values is
 * rather a client or a count. */
static void offer_durations(struct question *question, const struct history *h, const struct paths *p, bool has_pair) {
    static const char *const roles[] = {"end", "start"};
    for (uint32_t i = 0; i < p->count * p->count; i++) {
        const char *time = p->all[i / p->count], *duration = p->all[i % p->count];
        if (time == duration || !could_be_times(h, time, time) || !could_be_duration(h, time, duration)) continue;
        if (has_pair && 4 * count_field_values(h, duration) <= 3 * sample_size(h)) continue;
        for (size_t k = 0; k < 2; k++)
            question_offer(question,
                           xformat("\"%s\" is the %s, and \"%s\" the duration in the same unit (else add a factor, "
                                   "as in '%s*1000')",
                                   time, roles[k], duration, duration),
                           xformat("%s=%s\nduration=%s\n", roles[k], time, duration));
    }
}

/* Offers each pair of unused fields that could be times. */
static void offer_times(struct inquiry *q, struct question *question) {
    const struct history *h = q->h->origin->ignores_fields ? inquiry_records(q) : nullptr;
    struct paths p = {};
    if (h && !h->untimed)
        snprintf(p.all[p.count++], sizeof *p.all, "%.119s", field_map_source(&h->origin->fields, RULE_TIME));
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

    if (p.count && h->origin->lacks_starts) offer_durations(question, h, &p, question->others_count > before);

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

void ask_about_durations(struct inquiry *q) {
    const struct origin *origin = q->h->origin;
    if (!origin->time_is_end) return;
    const char *time = field_map_source(&origin->fields, RULE_TIME);
    struct question *question =
        question_ask(q, DOUBT_IF_CURED, xformat("line %u has a duration and only one time", origin->ops[0].line));
    question_confirm(question, show("\"%s\" is the end", time).text, show("end=%s\n", time).text);
    question_offer(question, xformat("\"%s\" is the start", time), xformat("start=%s\n", time));
}

bool keeps_order_unasked(const struct history *h) {
    const struct origin *o = h->origin;
    return o->disorder_line && o->known_tool && o->edn && h->count > REMARK_OPS_MAX &&
           !field_map_has(&o->fields, RULE_ORDER);
}

void ask_for_order(struct inquiry *q) {
    const struct origin *origin = q->h->origin;
    if (origin->lacks_starts || origin->whole_records || inquiry_has_rule(q, RULE_ORDER)) return;
    if ((origin->known_tool && !origin->disorder_line) || keeps_order_unasked(q->h)) return;
    struct question *question;
    if (origin->disorder_line) {
        question =
            question_ask(q, origin->known_tool ? DOUBT_IF_REVERSED : DOUBT_IF_DIFFERENT,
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
