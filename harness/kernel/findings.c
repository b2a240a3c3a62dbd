/* Collects what the simulation could not do. Each finding is kept once for each program's name, with a count. */
#include <stdio.h>

#include "harness/kernel/internal.h"

void report_finding(const struct thread *t, enum finding_kind kind, const char *format, ...) {
    struct kernel *k = t->k;
    struct kernel_finding found = {.kind = kind, .host = t->program->host, .time_ns = k->now_ns, .count = 1};
    va_list args;
    va_start(args, format);
    vsnprintf(found.what, sizeof found.what, format, args);
    va_end(args);
    snprintf(found.program, sizeof found.program, "%s", t->program->name);
    k->halted |= kind == FINDING_STANDSTILL;
    for (size_t i = 0; i < k->findings_count; i++) {
        struct kernel_finding *known = &k->findings[i];
        if (known->kind != kind || strcmp(known->what, found.what) || strcmp(known->program, found.program)) continue;
        known->count++;
        return;
    }
    trace(k, "%s: %s: %s", history_finding_names[kind], found.program, found.what);
    ARRAY_ROOM(k->findings, k->findings_count, k->findings_capacity);
    k->findings[k->findings_count++] = found;
}

const struct kernel_finding *kernel_findings(const struct kernel *k, size_t *count) {
    *count = k->findings_count;
    return k->findings;
}

bool kernel_has_halted(const struct kernel *k) {
    return k->halted;
}
