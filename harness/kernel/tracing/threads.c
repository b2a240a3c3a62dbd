/* What Linux knows about traced threads and programs: their ids, their signals and their real CPU time. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "harness/kernel/tracing/tracing.h"

#define IGNORED_BY_DEFAULT (SIGNAL_BIT(SIGCHLD) | SIGNAL_BIT(SIGCONT) | SIGNAL_BIT(SIGURG) | SIGNAL_BIT(SIGWINCH))
#define STATUS_BYTES 4096

void tracer_free(struct tracer *tracer) {
    watchdog_free(tracer->watchdog);
    for (size_t i = 0; i < tracer->threads_count; i++) free(tracer->threads[i]);
    free(tracer->threads);
    free(tracer->programs);
    for (size_t i = 0; i < tracer->findings_count; i++) free(tracer->findings[i].failed);
    free(tracer->findings);
    free(tracer->cpu_uses);
    free(tracer);
}

/* Returns the id in the node's PID namespace, which is the last one in the line NSpid, or 0 if the thread is gone. */
static pid_t inner_id(pid_t tid) {
    char text[PAGE_BYTES];
    proc_read(tid, "status", text, sizeof text);
    const char *line = strstr(text, "\nNSpid:");
    const char *last = line ? memrchr(line, '\t', strcspn(line + 1, "\n")) : nullptr;
    return last ? atoi(last) : 0;
}

pid_t thread_inner_tid(struct thread *t) {
    if (!t->inner_tid) t->inner_tid = inner_id(t->tid);
    return t->inner_tid;
}

pid_t program_inner_pid(struct program *p) {
    if (!p->inner_pid) p->inner_pid = inner_id(p->pid);
    return p->inner_pid;
}

struct stopped_thread *kernel_threads(const struct kernel *k, uint8_t host, size_t *count) {
    struct stopped_thread *all = xcalloc(k->tracer->threads_count + 1, sizeof *all);
    *count = 0;
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        const struct thread *t = k->tracer->threads[i];
        const struct program *p = t->program;
        if (!p || p->host != host) continue;
        struct stopped_thread *s = &all[(*count)++];
        *s = (struct stopped_thread){p->pid, t->tid, inner_id(p->pid), inner_id(t->tid), p->name};
        s->is_running = t->state == THREAD_RUNNING;
        s->registers = t->in_call ? &t->registers : nullptr;
    }
    return all;
}

struct confinement *program_confinement(const struct program *p) {
    return confinement_container(kernel_confinement(p->k, p->host), p->container);
}

bool in_same_pid_namespace(const struct program *a, const struct program *b) {
    return a->host == b->host && (a->container == b->container || confinement_family(program_confinement(a)) >= 0);
}

struct program *program_with_pid(const struct program *asker, pid_t inner_pid) {
    const struct tracer *tracer = asker->k->tracer;
    for (size_t i = 0; i < tracer->programs_count; i++)
        if (in_same_pid_namespace(tracer->programs[i], asker) && program_inner_pid(tracer->programs[i]) == inner_pid)
            return tracer->programs[i];
    return nullptr;
}

struct thread *thread_with_tid(const struct program *p, pid_t inner_tid) {
    for (size_t i = 0; i < p->k->tracer->threads_count; i++) {
        struct thread *t = p->k->tracer->threads[i];
        if (t->program == p && thread_inner_tid(t) == inner_tid) return t;
    }
    return nullptr;
}

void proc_read(pid_t tid, const char *name, char *text, size_t text_size) {
    char path[96];
    snprintf(path, sizeof path, "/proc/%d/%s", tid, name);
    read_file_at(AT_FDCWD, path, text, text_size);
}

DIR *proc_open_folder(pid_t tid, const char *name) {
    char path[96];
    snprintf(path, sizeof path, "/proc/%d/%s", tid, name);
    return opendir(path);
}

char proc_state(pid_t tid) {
    char text[512];
    proc_read(tid, "stat", text, sizeof text);
    const char *name_end = strrchr(text, ')');
    return name_end ? name_end[2] : 0;
}

struct signal_state signal_state_read(struct thread *t) {
    char text[STATUS_BYTES];
    unsigned long own = 0, shared = 0, blocked = 0, ignored = 0, caught = 0;
    proc_read(t->tid, "status", text, sizeof text);
    const char *at = strstr(text, "\nSigPnd:");
    if (at)
        sscanf(at, " SigPnd: %lx ShdPnd: %lx SigBlk: %lx SigIgn: %lx SigCgt: %lx", &own, &shared, &blocked, &ignored,
               &caught);
    uint64_t by_default = t->program->is_init ? SIGNAL_BIT(SIGKILL) | SIGNAL_BIT(SIGSTOP) : ~IGNORED_BY_DEFAULT;
    struct signal_state s = {own, shared, ~blocked & ~ignored & (caught | by_default), caught | ignored};
    t->may_have_signal = (own | shared) & (s.interrupting | blocked);
    return s;
}

bool signal_is_deliverable(struct thread *t) {
    struct signal_state s = signal_state_read(t);
    return (s.own | s.shared) & s.interrupting;
}

/* Leaves the thread's state as it is, so that looking for crashes cannot change a run. */
bool signal_has_default_action(const struct thread *t, int signal_number) {
    struct thread copy = *t;
    return !(signal_state_read(&copy).changed & SIGNAL_BIT(signal_number));
}

uint64_t kernel_cpu_ns(const struct kernel *k) {
    uint64_t used_ns = ended_children_ns();
    clockid_t clock;
    for (size_t i = 0; i < k->tracer->programs_count; i++)
        if (clock_getcpuclockid(k->tracer->programs[i]->pid, &clock) == 0) used_ns += clock_ns(clock);
    return used_ns;
}

void program_count_cpu(struct program *p) {
    struct tracer *tracer = p->k->tracer;
    clockid_t clock;
    if (clock_getcpuclockid(p->pid, &clock)) return;

    size_t i = 0;
    while (i < tracer->cpu_uses_count &&
           (tracer->cpu_uses[i].host != p->host || strcmp(tracer->cpu_uses[i].program, p->name)))
        i++;
    if (i == tracer->cpu_uses_count) {
        ARRAY_ROOM(tracer->cpu_uses, tracer->cpu_uses_count, tracer->cpu_uses_capacity);
        tracer->cpu_uses[tracer->cpu_uses_count++] = (struct kernel_cpu_use){p->host};
        memcpy(tracer->cpu_uses[i].program, p->name, sizeof p->name);
    }
    uint64_t used_ns = clock_ns(clock);
    tracer->cpu_uses[i].used_ns += used_ns - p->counted_cpu_ns;
    p->counted_cpu_ns = used_ns;
}

const struct kernel_cpu_use *kernel_cpu_uses(struct kernel *k, size_t *count) {
    for (size_t i = 0; i < k->tracer->programs_count; i++) program_count_cpu(k->tracer->programs[i]);
    *count = k->tracer->cpu_uses_count;
    return k->tracer->cpu_uses;
}
