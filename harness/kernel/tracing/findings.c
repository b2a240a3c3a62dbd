/* Keeps the findings: what the simulation could not do for a thread. */
#include <stdio.h>
#include <unistd.h>

#include "harness/kernel/tracing/tracing.h"

#define PERIOD_GAP_NS NS_PER_S /* failed calls that follow each other so closely are kept as one period */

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
    tracer->unsupported = kind == FINDING_UNSUPPORTED ? &tracer->findings[i] : nullptr;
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

static void add_failed_call(const struct program *p, bool ended_process) {
    struct kernel_finding *f = &p->k->tracer->findings[p->failed_call.finding];
    uint64_t now_ns = p->k->now_ns;
    for (size_t i = f->failed_count; i-- > 0 && !ended_process;) {
        struct kernel_failed_calls *c = &f->failed[i];
        if (c->host != p->host || c->error != p->failed_call.error) continue;
        if (c->ended_process || now_ns > c->last_ns + PERIOD_GAP_NS) break;
        c->last_ns = now_ns;
        return;
    }
    ARRAY_ROOM(f->failed, f->failed_count, f->failed_capacity);
    f->failed[f->failed_count++] =
        (struct kernel_failed_calls){p->host, p->failed_call.error, now_ns, now_ns, ended_process};
}

/* Whether a thread makes this call to print its last words or to abort. Any other call shows that it goes on. */
static bool may_be_giving_up(const struct thread *t) {
    switch (t->call) {
    case CALL_write:
    case CALL_writev: return t->args[0] == STDOUT_FILENO || t->args[0] == STDERR_FILENO;
    case CALL_getrandom: /* this and the next are from malloc */
    case CALL_mmap:
    case CALL_rt_sigaction:
    case CALL_tkill:
    case CALL_tgkill: return true;
    default: return false;
    }
}

void findings_on_call(struct thread *t) {
    struct program *p = t->program;
    const struct tracer *tracer = t->k->tracer;
    if (tracer->unsupported && t->answered && syscall_result(t) < 0) {
        p->failed_call.tid = t->tid;
        p->failed_call.finding = (size_t)(tracer->unsupported - tracer->findings);
        p->failed_call.error = (int)-syscall_result(t);
        add_failed_call(p, false);
    } else if (p->failed_call.tid == t->tid && !may_be_giving_up(t)) {
        p->failed_call.tid = 0;
    }
}

void findings_on_end(struct thread *t) {
    if (t->program->failed_call.tid == t->tid) add_failed_call(t->program, true);
    t->program->failed_call.tid = 0;
}

const struct kernel_finding *kernel_findings(const struct kernel *k, size_t *count) {
    *count = k->tracer->findings_count;
    return k->tracer->findings;
}

bool kernel_has_halted(const struct kernel *k) {
    return k->halted;
}
