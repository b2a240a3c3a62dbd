/* Lists the limits of a run's service-level checks with their measured values, for tables and latency reports. */
#include <math.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/json.h"
#include "reports/internal.h"

/* Counts a check that could measure nothing, too. Each percentile is a limit of its own. */
static uint32_t limits_count(const struct check_result *c) {
    if (!check_has(c, TRAIT_OF_SERVICE) || (!c->measured.unit && c->verdict == VERDICT_VALID)) return 0;
    return MAX(c->limits_count, 1);
}

static struct measured_limit limit_of(const struct check_result *c, uint32_t number) {
    struct measurement m =
        c->measured.unit && !c->not_exercised ? c->measured : (struct measurement){"", NAN, NAN, NAN};
    struct measured_limit l = {.verdict = (uint8_t)c->verdict};
    if (c->limits_count) {
        const struct percentile_limit *p = &c->limits[number];
        m = (struct measurement){"seconds", p->seconds, p->at_least ? INFINITY : p->seconds, p->limit};
        /* A check can end as unknown for a reason that no percentile shows. */
        if (p->verdict != VERDICT_INVALID && c->limits_count > 1) l.verdict = (uint8_t)p->verdict;
        l.percent = p->percent;
        l.too_few_clients = p->too_few_clients;
        memcpy(l.operation, p->operation, sizeof l.operation);
        memcpy(l.region, p->region, sizeof l.region);
        memcpy(l.period, p->period, sizeof l.period);
    }

    snprintf(l.check, sizeof l.check, "%s", c->name);
    snprintf(l.unit, sizeof l.unit, "%s", m.unit);
    l.least = m.least;
    l.greatest = m.greatest;
    l.limit = m.limit;
    l.is_minimum = m.is_minimum;
    return l;
}

uint32_t limits_of_checks(const struct check_result *checks, size_t count,
                          struct measured_limit out[MEASURE_LIMITS_MAX]) {
    uint32_t found = 0;
    for (const struct check_result *c = checks; c && c < checks + count; c++)
        for (uint32_t i = 0; i < limits_count(c) && found < MEASURE_LIMITS_MAX; i++) out[found++] = limit_of(c, i);
    return found;
}

static void add_diagnosis(json_t *limit, const struct report_input *in, const struct check_result *c) {
    if (!has_diagnosis(c)) return;
    json_t *options = json_loads(text_or(in->run->options_json, "{}"), 0, nullptr);
    uint32_t places = MIN(in->nodes + (uint32_t)json_integer_at(options, "spares"), FAULT_ENDPOINTS_MAX);
    json_decref(options);

    run_info_name_nodes(in->run); /* a report can have several runs */
    json_t *d = diagnosis_json(in->history, c, places);
    if (in->main_ns && c->diagnosis.to_ns > in->main_ns)
        json_object_set_new(d, "main_end", json_real(ns_to_seconds(in->main_ns)));
    json_object_set_new(limit, "diagnosis", d);
}

static json_t *limit_json(const struct report_input *in, const struct check_result *c, struct measured_limit l) {
    json_t *o = json_pack("{s:o, s:s, s:o, s:o?, s:o?, s:o?, s:b, s:o}", "check", json_text(c->name), "verdict",
                          verdict_name(l.verdict), "unit", json_text(l.unit), "least", json_real(l.least), "greatest",
                          json_real(l.greatest), "limit", json_real(l.limit), "is_minimum", l.is_minimum, "detail",
                          json_text(c->detail));
    if (c->limits_count)
        json_object_update_new(o, json_pack("{s:f, s:o, s:o, s:o, s:b}", "percentile", l.percent, "operation",
                                            json_text(l.operation), "region", json_text(l.region), "period",
                                            json_text(l.period), "too_few_clients", l.too_few_clients));
    if (!c->limits_count || (l.verdict == VERDICT_INVALID && l.limit == c->measured.limit)) add_diagnosis(o, in, c);
    return o;
}

json_t *latency_limits_json(const struct report_input *in) {
    json_t *limits = json_array();
    for (const struct check_result *c = in->checks; c && c < in->checks + in->checks_count; c++)
        for (uint32_t i = 0; i < limits_count(c); i++) json_array_append_new(limits, limit_json(in, c, limit_of(c, i)));
    return limits;
}
