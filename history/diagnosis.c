/* Puts a diagnosis into words, for the reason of a check and for reports. */
#include "history/diagnosis.h"

#include <sys/param.h>

#include "base/clock.h"

#define START_NS_MAX (5 * NS_PER_S) /* misses that go on for longer belong to the fault, and not to its start */

static const char *phrase_of(const struct suspect *s, struct fault_names names) {
    if (!names.phrase || s->is_surge || s->fault >= names.history->faults_count) return nullptr;
    return names.phrase(names.history, &names.history->faults[s->fault], names.nodes);
}

static void print_suspect(const struct suspect *s, struct fault_names names, struct buffer *out) {
    const struct history *h = names.history;
    const char *phrase = phrase_of(s, names);
    if (phrase) {
        buffer_printf(out, "%s", phrase);
    } else if (s->is_surge || s->fault >= h->faults_count) { /* a stored result may be damaged */
        buffer_printf(out, "the %s", s->is_surge ? "surge" : "fault");
    } else {
        const struct fault_record *f = &h->faults[s->fault];
        const char *name = names.title ? names.title(h, f, names.nodes) : history_text(h, f->name);
        buffer_printf(out, "the fault \"%.*s\"", (int)strcspn(name, "\n"), name);
    }

    if (s->to_ns == UINT64_MAX)
        buffer_printf(out, " (from %.3f s on)", ns_to_seconds(s->from_ns));
    else
        buffer_printf(out, " (%.3f s to %.3f s)", ns_to_seconds(s->from_ns), ns_to_seconds(s->to_ns));
}

void diagnosis_print_onset(const struct diagnosis *d, struct fault_names names, struct buffer *out) {
    const struct suspect *s = &d->nearest;
    uint64_t began_ns = diagnosis_began_ns(d);
    names.phrase = nullptr; /* "0.5 s into" needs a period, and "the kill" is a moment */
    switch (d->onset) {
    case ONSET_AT_START: buffer_printf(out, "with "); break;
    case ONSET_DURING: buffer_printf(out, "%.3f s into ", ns_to_seconds(began_ns - s->from_ns)); break;
    case ONSET_AT_END: buffer_printf(out, "at the end of "); break;
    case ONSET_AFTER_END: buffer_printf(out, "%.3f s after the end of ", ns_to_seconds(began_ns - s->to_ns)); break;
    default: buffer_printf(out, "while no fault was in effect"); return;
    }
    print_suspect(s, names, out);
    if (d->others) buffer_printf(out, ", with %u more in effect", d->others);
}

/* If eight kills share the misses, the period says more than the worst of them. */
static bool suspect_leads(const struct diagnosis *d) {
    return 2 * d->suspects[0].misses > d->misses;
}

/* If the misses of the main suspect all began around its start, returns how close to it, in tenths of a second and
 * rounded up. Otherwise returns 0. */
static uint64_t tenths_from_start(const struct diagnosis *d) {
    const struct suspect *s = d->suspects;
    if (!suspect_leads(d) || d->trouble == TROUBLE_LOW_RATE || s->misses != d->misses_in_period) return 0;
    uint64_t before_ns = s->from_ns - MIN(d->from_ns, s->from_ns), after_ns = MAX(d->to_ns, s->from_ns) - s->from_ns;
    uint64_t reach_ns = MAX(before_ns, after_ns);
    return reach_ns < MIN((s->to_ns - s->from_ns) / 2, START_NS_MAX) ? reach_ns / (NS_PER_S / 10) + 1 : 0;
}

static void print_period(const struct diagnosis *d, struct buffer *out) {
    const char *verb = d->trouble == TROUBLE_LOW_RATE ? "lay" : "began";
    buffer_printf(out, "%s between %.3f s and %.3f s", verb, ns_to_seconds(d->from_ns), ns_to_seconds(d->to_ns));
}

void diagnosis_print_misses(const struct diagnosis *d, struct fault_names names, struct buffer *out) {
    assert(d->misses);
    uint64_t count = suspect_leads(d) ? d->suspects[0].misses : d->misses_in_period;
    if (count < d->misses) buffer_printf(out, "%lu of ", count);
    buffer_printf(out, "%s %lu ", count == d->misses && count > 1 ? "all" : "the", d->misses);

    const char *s = plural(d->misses), *unit = d->miss_ns < NS_PER_S ? "ms" : "s";
    double length = (double)d->miss_ns / (d->miss_ns < NS_PER_S ? 1e6 : 1e9);
    if (*d->operation) buffer_printf(out, "%s ", d->operation);
    if (d->trouble == TROUBLE_SLOW) buffer_printf(out, "operation%s over %.9g %s ", s, length, unit);
    if (d->trouble == TROUBLE_UNSERVED) buffer_printf(out, "unserved request%s ", s);
    if (d->trouble == TROUBLE_LOW_RATE) buffer_printf(out, "interval%s of %.9g %s below the minimum ", s, length, unit);

    if (tenths_from_start(d)) {
        buffer_printf(out, "began within %.1f s of %s", (double)tenths_from_start(d) / 10,
                      phrase_of(d->suspects, names) ? "" : "the start of ");
        print_suspect(d->suspects, names, out);
    } else if (suspect_leads(d)) {
        buffer_printf(out, "coincided with ");
        print_suspect(d->suspects, names, out);
    } else {
        print_period(d, out);
        buffer_printf(out, ", the first ");
        diagnosis_print_onset(d, names, out);
    }
}

void diagnosis_print_details(const struct diagnosis *d, struct fault_names names, struct buffer *out) {
    if (suspect_leads(d) && !tenths_from_start(d)) {
        if (d->misses_in_period < d->misses)
            buffer_printf(out, "%lu ", d->misses_in_period);
        else
            buffer_printf(out, "%s ", d->misses == 1 ? "It" : "They");
        print_period(d, out);
        buffer_printf(out, ".\n");
    }

    uint64_t rest = d->misses - d->calm_misses;
    for (uint32_t i = 0; i < SUSPECTS_MAX && d->suspects[i].misses; i++) {
        rest -= d->suspects[i].misses;
        if (i == 0 && suspect_leads(d)) continue;
        buffer_printf(out, "%lu %scoincided with ", d->suspects[i].misses, i ? "more " : "");
        print_suspect(&d->suspects[i], names, out);
        buffer_printf(out, ".\n");
    }
    if (rest)
        buffer_printf(out, "%lu coincided with %s.\n", rest,
                      d->suspects[0].misses ? "other faults or surges" : "faults or surges, of which none stands out");
    if (d->calm_misses) buffer_printf(out, "%lu coincided with no fault or surge.\n", d->calm_misses);
}
