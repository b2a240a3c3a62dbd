/* The unit of a history's times, for checks that compare them with timeouts. Whole numbers are nanoseconds by default.
 * In a file, they may look like a recent date in another unit, but so does the uptime of a machine in nanoseconds. If
 * the durations do not settle it, the history is checked in both units. */
#include "checkers/internal.h"

const struct model_option time_unit_option = {
    .name = "time-unit", .doc = "the unit of the history's times", .words = "ns us ms s", .fallback = "ns"};
static const struct unit {
    const char *symbol, *name;
    uint64_t ns;
} units[] = {{"ns", "nanoseconds", 1},
             {"us", "microseconds", NS_PER_US},
             {"ms", "milliseconds", NS_PER_MS},
             {"s", "seconds", NS_PER_S}};

#define RECENT_S_MIN UINT64_C(1400000000) /* 2014 */
#define RECENT_S_MAX UINT64_C(2200000000) /* 2039 */

/* Returns the unit in which the first time is a recent date, or nanoseconds. */
static const struct unit *unit_of_date(const struct history *h) {
    for (size_t i = 1; i < sizeof units / sizeof *units; i++) {
        uint64_t seconds = h->invoke_ns[0] / (NS_PER_S / units[i].ns);
        if (seconds >= RECENT_S_MIN && seconds <= RECENT_S_MAX) return &units[i];
    }
    return units;
}

/* No service answers most requests within a microsecond. */
static bool too_fast_for_nanoseconds(const struct history *h) {
    int64_t votes = 0;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK) votes += h->complete_ns[op] - h->invoke_ns[op] < NS_PER_US ? 1 : -1;
    return votes > 0;
}

/* Times with fractions were converted when the file was read, perhaps from a greater unit. */
static uint64_t scale(const struct history *h, uint64_t time, const struct unit *unit, bool *fits) {
    if (time == UINT64_MAX) return time;
    if (h->file_unit_ns > unit->ns) return time / (h->file_unit_ns / unit->ns);
    uint64_t factor = h->file_unit_ns ? unit->ns / h->file_unit_ns : unit->ns;
    *fits &= time < UINT64_MAX / factor;
    return time * factor;
}

static void check_scaled(const struct checker *c, const struct history *h, const struct unit *unit,
                         const struct check_options *o, struct check_result *out) {
    struct memory m = {};
    struct history scaled = *h;
    bool fits = true;
    scaled.intended_ns = scaled.invoke_ns = memory_take(&m, h->count, sizeof(uint64_t));
    scaled.complete_ns = memory_take(&m, h->count, sizeof(uint64_t));
    scaled.faults = memory_take(&m, h->faults_count, sizeof *h->faults);
    scaled.samples_count = 0; /* only harrow's own runs have samples that a check reads */
    for (uint32_t op = 0; op < h->count; op++) {
        scaled.invoke_ns[op] = scale(h, h->invoke_ns[op], unit, &fits);
        scaled.complete_ns[op] = scale(h, h->complete_ns[op], unit, &fits);
    }
    for (uint32_t i = 0; i < h->faults_count; i++) {
        scaled.faults[i] = h->faults[i];
        scaled.faults[i].start_ns = scale(h, h->faults[i].start_ns, unit, &fits);
        scaled.faults[i].end_ns = scale(h, h->faults[i].end_ns, unit, &fits);
    }
    if (fits) {
        c->check(&scaled, o, out);
    } else {
        result_start(out, c->name);
        result_set(out, VERDICT_UNKNOWN, "the times are too large to be %s", unit->name);
    }
    memory_free(&m);
}

/* Names the smallest unit in which the history would be valid, if there is one. */
static void suggest_unit(const struct checker *c, const struct history *h, const struct budget *b,
                         const struct check_options *o, struct check_result *out) {
    bool valid = false;
    for (size_t i = 1; i < sizeof units / sizeof *units && !valid; i++) {
        struct check_options left = budget_left_as_options(b, o);
        struct check_result r;
        left.verdict_only = true;
        check_scaled(c, h, &units[i], &left, &r);
        valid = r.verdict == VERDICT_VALID;
        if (valid)
            result_caveat(out, "valid if the times are %s (--model %s:time-unit=%s)", units[i].name, c->name,
                          units[i].symbol);
        check_result_free(&r);
    }
}

/*| @term time-unit [checks/model-options]
 *| The unit of a file's times, for models that check timeouts: `ns`, `us`, `ms` or `s`. The default is `ns`, but harrow
 *| recognizes Unix timestamps in the other units. */

void check_in_time_unit(const struct checker *c, const struct history *h, const struct check_options *o,
                        struct check_result *out) {
    bool timed = h->count && !h->untimed;
    bool guess = timed && !h->file_unit_ns && o && o->guess_time_unit && !option_given(o, &time_unit_option);
    bool fast = guess && too_fast_for_nanoseconds(h);
    const struct unit *unit = guess ? unit_of_date(h) : &units[timed ? option_value(o, &time_unit_option) : 0];
    if (guess && !fast && unit->ns == NS_PER_S) unit = units; /* a run may well begin after 2 s */
    struct budget b = budget_of(o);
    if (unit == units) {
        c->check(h, o, out);
        if (fast && out->verdict == VERDICT_INVALID) suggest_unit(c, h, &b, o, out);
        return;
    }
    check_scaled(c, h, unit, o, out);
    if (fast) result_caveat(out, "the times were read as %s since 1970 (time-unit=%s)", unit->name, unit->symbol);
    if (fast || !guess) return;
    struct check_options left = budget_left_as_options(&b, o);
    struct check_result as_date = *out;
    c->check(h, &left, out);
    if (out->verdict != as_date.verdict)
        result_set(out, VERDICT_UNKNOWN,
                   "%s if the times are %s since 1970 (--model %s:time-unit=%s), but %s if they are nanoseconds "
                   "(time-unit=ns)",
                   verdict_name(as_date.verdict), unit->name, c->name, unit->symbol, verdict_name(out->verdict));
    check_result_free(&as_date);
}
