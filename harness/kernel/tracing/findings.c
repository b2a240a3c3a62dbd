/* Keeps the findings: what the simulation could not do for a thread. */
#include <stdio.h>

#include "harness/kernel/tracing/tracing.h"

/* Each finding is kept once for each program's name, with a count. */
static struct kernel_finding *count_finding(const struct thread *t, enum finding_kind kind, const char *what) {
    struct kernel *k = t->k;
    struct tracer *tracer = k->tracer;
    struct kernel_finding *f = tracer->findings;
    size_t i = 0;
    while (i < tracer->findings_count &&
           (f[i].kind != kind || strcmp(f[i].what, what) || strcmp(f[i].program, t->program->name)))
        i++;
    if (i == tracer->findings_count) {
        ARRAY_ROOM(tracer->findings, tracer->findings_count, tracer->findings_capacity);
        f = &tracer->findings[tracer->findings_count++];
        *f = (struct kernel_finding){.kind = kind, .host = t->program->host, .time_ns = k->now_ns};
        snprintf(f->what, sizeof f->what, "%s", what);
        snprintf(f->program, sizeof f->program, "%s", t->program->name);
        trace(k, "%s: %s: %s", history_finding_names[kind], f->program, f->what);
    }
    tracer->findings[i].count++;
    return &tracer->findings[i];
}

void report_finding(const struct thread *t, enum finding_kind kind, const char *format, ...) {
    char what[sizeof t->k->tracer->findings->what];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    t->k->halted |= kind == FINDING_STANDSTILL;
    count_finding(t, kind, what);
}

void report_delay(const struct thread *t, struct delay delay, const char *why) {
    const struct kernel_events *events = t->k->events;
    struct kernel_finding *f = count_finding(t, FINDING_DELAYED, why);
    f->delay_ns += delay.sum_ns;
    if (delay.longest_ns > f->longest_hold_ns) f->longest_hold_ns = delay.longest_ns;
    if (events->on_delay) events->on_delay(events->ctx, t->program->host, delay.from_ns);
}

const struct kernel_finding *kernel_findings(const struct kernel *k, size_t *count) {
    *count = k->tracer->findings_count;
    return k->tracer->findings;
}

bool kernel_has_halted(const struct kernel *k) {
    return k->halted;
}
