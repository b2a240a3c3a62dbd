/* Finds the wait of a failed liveness check, and counts what the nodes did in it. outage.lua puts that into words. */
#include <sys/param.h>

#include "base/json.h"
#include "reports/run/run.h"

#define ROUNDING_S 1e-6 /* of a measurement */

bool outage_of(const struct check_result *c, struct outage *out) {
    const struct measurement *m = &c->measured;
    if (c->verdict != VERDICT_INVALID || !m->unit || c->from_ns >= c->to_ns || c->to_ns == UINT64_MAX) return false;
    if (!c->quiet_ns && (!check_has(c, TRAIT_HAS_WAIT) || c->awaited == AWAITED_EQUAL_STATES)) return false;
    if (!(m->limit >= 0) || c->quiet_ns > c->from_ns) return false; /* a stored result may be damaged */
    if (!out) return true;

    struct span wait = {c->from_ns, c->to_ns};
    double seconds = ns_to_seconds(c->to_ns - c->from_ns);
    if (c->quiet_ns) {
        *out = (struct outage){{c->quiet_ns, c->to_ns}, c->from_ns, OVERDUE_AT};
    } else if (seconds + ROUNDING_S < m->limit) {
        *out = (struct outage){wait, c->to_ns, OVERDUE_IN_SUM};
    } else {
        /* If only 5 s of a wait of 8 s count, a limit of 3 s had passed after 6 s, wherever the other 3 s lie. */
        bool all_counts = seconds <= m->greatest + ROUNDING_S;
        double after = all_counts ? m->limit : m->limit + seconds - m->least;
        bool is_exact = all_counts && m->least <= seconds + ROUNDING_S;
        *out = (struct outage){wait, c->from_ns + (uint64_t)(1e9 * MAX(0, MIN(after, seconds))),
                               is_exact ? OVERDUE_AT : OVERDUE_BY};
    }
    /* harrow sends probes long after such requests have stopped working, and the cause lies at that earlier time. */
    if (c->awaited == AWAITED_PROBE) out->wait.start_ns = MIN(c->served_ns, c->from_ns);
    if (c->quiet_ns || !has_diagnosis(c)) return true;

    out->wait = (struct span){c->diagnosis.from_ns, c->diagnosis.to_ns};
    if (c->diagnosis.overdue_ns) *out = (struct outage){out->wait, c->diagnosis.overdue_ns, OVERDUE_AT};
    return true;
}

/* Counts the tries at a node by operation and outcome. One that outlasted the wait is "open". */
static json_t *answers_json(const struct history *h, uint32_t node, struct span wait) {
    struct {
        uint32_t count;
        const char *error;
    } tally[OP_CUSTOM + sizeof h->custom / sizeof *h->custom][TRY_OUTCOMES + 1] = {};
    for (uint32_t i = 0; i < h->tries_count; i++) {
        const struct try_record *t = &h->tries[i];
        if (t->node != node || t->op >= h->count || t->outcome == TRY_SESSION) continue;
        if (t->end_ns <= wait.start_ns || t->start_ns >= wait.end_ns) continue;
        uint32_t outcome = t->end_ns < wait.end_ns ? t->outcome : TRY_OUTCOMES;
        tally[h->f[t->op]][outcome].count++;

        /* The error of an operation is that of the try that ended it. */
        bool has_error = t->end_ns == h->complete_ns[t->op] && !history_answered(h, t->op);
        if (has_error && outcome != TRY_TIMEOUT && outcome != TRY_OUTCOMES)
            tally[h->f[t->op]][outcome].error = text_or(history_text(h, h->error[t->op]), nullptr);
    }

    json_t *answers = json_array();
    for (uint32_t outcome = 0; outcome <= TRY_OUTCOMES; outcome++) {
        const char *name = outcome < TRY_OUTCOMES ? history_try_names[outcome] : "open";
        for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
            if (!tally[f][outcome].count) continue;
            json_array_append_new(
                answers, json_pack("{ss so si so}", "outcome", name, "f", raw_text(history_function_name(h, f)),
                                   "count", tally[f][outcome].count, "error", raw_text(tally[f][outcome].error)));
        }
    }
    return answers;
}

/* Returns the most frequent error of the operations that ended in the wait, with its count; or NULL. */
static json_t *main_error_json(const struct history *h, struct span wait) {
    struct map64 counts = {};
    uint64_t most = 0;
    uint32_t error = NO_STRING;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->complete_ns[op] <= wait.start_ns || h->complete_ns[op] > wait.end_ns) continue;
        if (history_answered(h, op) || h->extra[op] || h->error[op] == NO_STRING) continue;
        bool is_new = false;
        uint64_t *count = map64_put(&counts, h->error[op], &is_new);
        *count = is_new ? 1 : *count + 1;
        if (*count > most) error = h->error[op];
        most = MAX(most, *count);
    }
    map64_free(&counts);
    return most ? json_pack("{so sI}", "text", raw_text(history_text(h, error)), "count", (json_int_t)most) : nullptr;
}

/* Returns for how long faults cut the link to each node. They are in the order of their starts, and may overlap. */
static json_t *cuts_json(const struct history *h, uint32_t node, uint32_t places, struct span wait) {
    json_t *cuts = json_array();
    for (uint32_t peer = 0; peer < places; peer++) {
        uint64_t total_ns = 0, counted_ns = wait.start_ns;
        for (uint32_t i = 0; i < h->faults_count && peer != node; i++) {
            const struct fault_record *f = &h->faults[i];
            uint64_t from_ns = MAX(f->start_ns, counted_ns), to_ns = MIN(f->end_ns, wait.end_ns);
            if (from_ns >= to_ns || !(f->links[node] >> peer & 1) || !f->cuts) continue;
            total_ns += to_ns - from_ns;
            counted_ns = to_ns;
        }
        if (total_ns)
            json_array_append_new(cuts, json_pack("{si sf}", "to", peer + 1, "seconds", ns_to_seconds(total_ns)));
    }
    return cuts;
}

/* Adds the first and the last applied index that each node reported in the wait. If these are not from the first
 * and the last sample, it also adds their times. */
static void add_indexes(json_t *nodes, const struct history *h, struct span wait) {
    struct span all = {UINT64_MAX}, reported[FAULT_ENDPOINTS_MAX] = {};
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind != SAMPLE_APPLIED || s->time_ns < wait.start_ns || s->time_ns >= wait.end_ns) continue;
        uint64_t applied[FAULT_ENDPOINTS_MAX];
        history_sample_applied(h, s, applied, FAULT_ENDPOINTS_MAX);
        all = (struct span){MIN(all.start_ns, s->time_ns), s->time_ns};
        for (size_t n = 0; n < json_array_size(nodes); n++) {
            if (applied[n] == APPLIED_UNKNOWN) continue;
            json_t *node = json_array_get(nodes, n);
            bool is_first = !json_object_get(node, "first_index");
            json_object_set_new(node, is_first ? "first_index" : "last_index", json_integer((json_int_t)applied[n]));
            reported[n] = (struct span){is_first ? s->time_ns : reported[n].start_ns, s->time_ns};
        }
    }

    for (size_t n = 0; n < json_array_size(nodes); n++)
        if (reported[n].start_ns != all.start_ns || reported[n].end_ns != all.end_ns)
            json_object_set_new(json_array_get(nodes, n), "reported",
                                json_pack("{sf sf}", "start", ns_to_seconds(reported[n].start_ns), "stop",
                                          ns_to_seconds(reported[n].end_ns)));
}

json_t *outage_json(const struct history *h, const struct check_result *c, uint32_t places) {
    static const char *const overdue[] = {[OVERDUE_AT] = "at", [OVERDUE_BY] = "by", [OVERDUE_IN_SUM] = "in_sum"};
    static const char *const awaited[AWAITED_KINDS] = {
        [AWAITED_REQUEST] = "request", [AWAITED_READ] = "read", [AWAITED_WRITE] = "write", [AWAITED_CLIENT] = "client"};
    struct outage o;
    if (!outage_of(c, &o)) return nullptr;
    assert(places <= FAULT_ENDPOINTS_MAX && c->awaited < AWAITED_KINDS);

    json_t *nodes = json_array();
    for (uint32_t node = 0; node < places; node++)
        json_array_append_new(nodes, json_pack("{so so}", "answers", answers_json(h, node, o.wait), "cuts",
                                               cuts_json(h, node, places, o.wait)));
    add_indexes(nodes, h, o.wait);

    /* json_real gives NULL for an infinite bound. */
    return json_pack("{so* so* sf sf sf ss ss* so* so* so* so* so so*}", "part", *c->part ? raw_text(c->part) : nullptr,
                     "probed", c->awaited == AWAITED_PROBE ? json_real(ns_to_seconds(c->from_ns)) : nullptr, "start",
                     ns_to_seconds(o.wait.start_ns), "stop", ns_to_seconds(o.wait.end_ns), "overdue",
                     ns_to_seconds(o.overdue_ns), "passed", overdue[o.overdue], "awaited", awaited[c->awaited], "least",
                     json_real(c->measured.least), "greatest", json_real(c->measured.greatest), "limit",
                     json_real(c->measured.limit), "disturbed",
                     c->quiet_ns ? json_real(ns_to_seconds(c->disturbed_ns)) : nullptr, "nodes", nodes, "error",
                     main_error_json(h, o.wait));
}
