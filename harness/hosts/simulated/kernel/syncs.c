/* Syncs of files take simulated time. */
#include "harness/hosts/simulated/kernel/internal.h"

void handle_sync(struct thread *t) {
    struct kernel *k = t->k;
    if (t->wake) return;
    uint64_t duration_ns = k->events->on_sync(k->events->ctx, t->program->host);
    trace(k, "%s syncs for %llu us", host_name(k, t->program->host).text,
          (unsigned long long)(duration_ns / NS_PER_US));
    kernel_hash_add(k, hash_mix(k->now_ns, t->program->host));
    t->deadline = (struct deadline){TIME_SIMULATED, k->now_ns + duration_ns};
    thread_wait(t, WAIT_DISK);
}

void file_on_write(struct thread *t, int copy) {
}
