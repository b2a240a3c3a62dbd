/* Reports the crashes of the nodes' processes and of tools, with the stack at the signal.
 *
 * A signal that a handler catches need not be a crash: Java and Go get SIGSEGV in their normal work. But a handler may
 * also print a report and then end the process, by the same signal, by abort or by exit. So harrow only notes where
 * each caught signal arrived. If the process ends while a thread is still in that handler, the signal was a crash. */
#include "harness/kernel/tracing/tracing.h"

#include "nemesis/process/crash.h"

/* Only the descendants of tools are not. */
static bool is_reported(const struct program *p) {
    return p->status_fd >= 0 || p->root_pid == p->k->tracer->main[p->host][p->number];
}

/* Reports the oldest signal that a thread has not returned from. `only` is a thread, or 0 for any. */
static void report(struct program *p, pid_t only, int fatal_signal) {
    struct process_crash crash = {.signal = fatal_signal, .of_child = p->pid != p->root_pid};
    uint32_t count = p->crash_signals_count;
    counter_trap_remove();
    for (uint32_t i = count > CRASH_SIGNALS_MAX ? count - CRASH_SIGNALS_MAX : 0; i < count; i++) {
        const struct crash_signal *s = &p->crash_signals[i % CRASH_SIGNALS_MAX];
        if ((only && s->tid != only) || !crash_read_stack(&crash, p->pid, s->tid, s->address)) continue;
        crash.signal = s->signal;
        break;
    }
    p->crash_signals_count = 0;
    if (!crash.signal) return;
    memcpy(crash.program, p->name, sizeof crash.program);
    if (p->status_fd >= 0)
        p->crash = memcpy(xrealloc(p->crash, sizeof crash), &crash, sizeof crash);
    else
        p->k->events->on_crash(p->k->events->ctx, p->host, p->number, &crash);
}

void crash_on_signal(struct thread *t, int signal_number) {
    struct program *p = t->program;
    struct registers r;
    if (!signal_is_crash(signal_number) || !p->k->events->on_crash || !is_reported(p)) return;
    bool is_fatal = signal_has_default_action(t, signal_number);
    /* Go's handler turns a fault into a panic, which prints a better stack. */
    if ((is_fatal || !p->is_go) && registers_get(t, &r))
        p->crash_signals[p->crash_signals_count++ % CRASH_SIGNALS_MAX] =
            (struct crash_signal){t->tid, signal_number, r.rip};
    if (!is_fatal) return;
    findings_on_end(t);
    report(p, 0, signal_number);
}

void crash_on_exit(struct thread *t) {
    if (t->program->pid == t->program->root_pid && is_reported(t->program)) findings_on_end(t);
    if (t->program->crash_signals_count && is_reported(t->program)) report(t->program, t->tid, 0);
}
