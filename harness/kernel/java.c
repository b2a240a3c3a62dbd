/*
 * A hot loop in Java wakes a compiler thread, and goes on in the interpreter without another call. The compiler would
 * get no turn, so the loop would stay slow, and its counters would hide from spin.c that it waits. So a thread that
 * wakes a compiler waits until that has no more to do. Unlike preemption, this does not depend on real time.
 */
#include "harness/kernel/internal.h"

/* A new thread has its creator's name at first. A compiler's creator is the main thread, or another compiler. */
static bool is_compiler(struct thread *t) {
    char *name = t->spin.java_name;
    if (!*name || !strcmp(name, "java\n")) proc_read(t->tid, "comm", name, sizeof t->spin.java_name);
    return strstr(name, " Compiler");
}

void java_await_compilers(struct thread *t) {
    const struct kernel *k = t->k;
    if (strcmp(t->program->name, "java")) return;
    for (size_t i = 0; i < k->threads_count; i++) {
        struct thread *other = k->threads[i];
        bool is_ahead = other->state == THREAD_WAITING && (other->wait == WAIT_BUSY || other->wait == WAIT_CLOCK);
        if (other->program != t->program || (other->state != THREAD_READY && !is_ahead) || !is_compiler(other))
            continue;
        uint64_t until_ns = is_ahead ? deadline_time_ns(k, t->program->host, other->deadline) : 0;
        if (!is_compiler(t)) thread_hold(t, until_ns > k->now_ns ? until_ns - k->now_ns : 0);
        return;
    }
}

bool java_handle_futex(struct thread *t) {
    if (t->call != CALL_futex || t->wake || strcmp(t->program->name, "java")) return false;
    handle_futex(t);
    if (t->answered && syscall_result(t) > 0) java_await_compilers(t);
    return true;
}
