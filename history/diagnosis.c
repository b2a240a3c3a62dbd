/* Puts a diagnosis into words, for the reason of a check and for reports. */
#include "history/diagnosis.h"

#include "base/clock.h"

static void print_suspect(const struct suspect *s, struct fault_names names, struct buffer *out) {
    const struct history *h = names.history;
    if (s->is_surge || s->fault >= h->faults_count) { /* a stored result may be damaged */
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

static void print_period(const struct diagnosis *d, struct buffer *out) {
    const char *verb = d->trouble == TROUBLE_LOW_RATE ? "lay" : d->misses_in_period == 1 ? "was due" : "were due";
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

    if (suspect_leads(d)) {
        buffer_printf(out, "met ");
        print_suspect(d->suspects, names, out);
    } else {
        print_period(d, out);
        buffer_printf(out, ", beginning ");
        diagnosis_print_onset(d, names, out);
    }
}

void diagnosis_print_details(const struct diagnosis *d, struct fault_names names, struct buffer *out) {
    if (suspect_leads(d)) {
        buffer_printf(out, "%lu of the %lu ", d->misses_in_period, d->misses);
        print_period(d, out);
        buffer_printf(out, ".\n");
    }

    uint64_t rest = d->misses - d->calm_misses;
    for (uint32_t i = 0; i < SUSPECTS_MAX && d->suspects[i].misses; i++) {
        rest -= d->suspects[i].misses;
        if (i == 0 && suspect_leads(d)) continue;
        buffer_printf(out, "%lu %smet ", d->suspects[i].misses, i ? "more " : "");
        print_suspect(&d->suspects[i], names, out);
        buffer_printf(out, ".\n");
    }
    if (rest)
        buffer_printf(out, "%lu met %s.\n", rest,
                      d->suspects[0].misses ? "other faults or surges" : "faults or surges, of which none stands out");
    if (d->calm_misses) buffer_printf(out, "%lu met no fault or surge.\n", d->calm_misses);
}
