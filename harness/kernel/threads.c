/*
 * The tables of threads and programs, and the run queue. One thread runs at a time, in FIFO order, until it waits. That
 * makes a program's thread pools, garbage collector and JIT compiler deterministic.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/internal.h"

struct program *program_add(struct kernel *k, pid_t pid, uint8_t host) {
    struct program *p = xmalloc(sizeof *p);
    *p = (struct program){.k = k, .pid = pid, .root_pid = pid, .status_fd = -1, .host = host};
    p->started_ns = host_time_ns(k, host, TIME_MONOTONIC);
    p->go_epoll.copy = -1;
    p->pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    ARRAY_ROOM(k->programs, k->programs_count, k->programs_capacity);
    k->programs[k->programs_count++] = p;
    return p;
}

void program_remove(struct program *p) {
    struct kernel *k = p->k;
    size_t i = 0;
    while (k->programs[i] != p) i++;
    memmove(k->programs + i, k->programs + i + 1, (--k->programs_count - i) * sizeof *k->programs);
    timers_remove(p, false);
    processor_on_exit(p);
    go_forget_epoll(p);
    close(p->pidfd);
    if (p->status_fd >= 0) close(p->status_fd);
    free(p);
}

struct thread *thread_add(struct program *p, pid_t tid) {
    struct kernel *k = p->k;
    uint32_t slot = 0;
    while (slot < k->threads_count && k->threads[slot]->state != THREAD_DEAD) slot++;
    if (slot == k->threads_count) {
        ARRAY_ROOM(k->threads, k->threads_count, k->threads_capacity);
        k->threads[k->threads_count++] = xcalloc(1, sizeof(struct thread));
    }
    struct thread *t = k->threads[slot];
    *t = (struct thread){
        .k = k, .program = p, .tid = tid, .slot = slot, .state = THREAD_RUNNING, .wait_generation = t->wait_generation};
    p->threads++;
    return t;
}

/* Removes a thread from the run queue, if it is there. */
static void dequeue(const struct thread *t) {
    struct kernel *k = t->k;
    size_t i = k->queue_first;
    while (i < k->queue_count && k->queue[i] != t) i++;
    if (i < k->queue_count) memmove(k->queue + i, k->queue + i + 1, (--k->queue_count - i) * sizeof *k->queue);
}

void thread_remove(struct thread *t) {
    dequeue(t);
    thread_close_copies(t);
    free(t->copies);
    free(t->descriptors);
    free(t->spin.watched);
    t->program->threads--;
    *t = (struct thread){.k = t->k, .state = THREAD_DEAD, .wait_generation = t->wait_generation + 1};
}

void thread_make_ready(struct thread *t) {
    struct kernel *k = t->k;
    t->state = THREAD_READY;
    t->deferred = false;
    QUEUE_ROOM(k->queue, k->queue_first, k->queue_count, k->queue_capacity);
    k->queue[k->queue_count++] = t;
}

void thread_move_to_front(struct thread *t) {
    struct kernel *k = t->k;
    dequeue(t);
    thread_make_ready(t);
    struct thread **first = k->queue + k->queue_first;
    memmove(first + 1, first, (k->queue_count - k->queue_first - 1) * sizeof *first);
    *first = t;
}

void threads_undefer(struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->threads_count; i++)
        if (k->threads[i]->deferred && k->threads[i]->program->host == host) thread_make_ready(k->threads[i]);
}

void threads_run(struct kernel *k) {
    do {
        while (k->queue_first < k->queue_count) {
            if (k->halted) return;
            preempt_shuffle(k);
            struct thread *t = k->queue[k->queue_first++];
            uint8_t host = t->program->host;
            t->deferred = k->hosts[host].paused || k->hosts[host].paused_programs >> t->program->number & 1 ||
                          t->program->stopped;
            if (t->deferred) continue;
            thread_run(t);
            inodes_update(k, host);
        }
        waits_check(k);
    } while (k->queue_first < k->queue_count);
}

void threads_free(struct kernel *k) {
    for (size_t i = 0; i < k->threads_count; i++) free(k->threads[i]);
    free(k->threads);
    free(k->queue);
    free(k->programs);
    free(k->polled);
}

static pid_t inner_id(pid_t tid) {
    char text[PAGE_BYTES];
    proc_read(tid, "status", text, sizeof text);
    const char *line = strstr(text, "\nNSpid:");
    const char *last = line ? memrchr(line, '\t', strcspn(line + 1, "\n")) : NULL;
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
    struct stopped_thread *all = xcalloc(k->threads_count + 1, sizeof *all);
    *count = 0;
    for (size_t i = 0; i < k->threads_count; i++) {
        const struct thread *t = k->threads[i];
        const struct program *p = t->program;
        if (!p || p->host != host) continue;
        all[(*count)++] = (struct stopped_thread){p->pid,
                                                  t->tid,
                                                  inner_id(p->pid),
                                                  inner_id(t->tid),
                                                  p->name,
                                                  t->state == THREAD_RUNNING,
                                                  t->in_call ? &t->registers : NULL};
    }
    return all;
}

struct program *program_with_pid(const struct kernel *k, uint8_t host, pid_t inner_pid) {
    for (size_t i = 0; i < k->programs_count; i++)
        if (k->programs[i]->host == host && program_inner_pid(k->programs[i]) == inner_pid) return k->programs[i];
    return NULL;
}

struct thread *thread_with_tid(const struct program *p, pid_t inner_tid) {
    for (size_t i = 0; i < p->k->threads_count; i++) {
        struct thread *t = p->k->threads[i];
        if (t->program == p && thread_inner_tid(t) == inner_tid) return t;
    }
    return NULL;
}

void proc_read(pid_t tid, const char *name, char *text, size_t text_size) {
    char path[96];
    snprintf(path, sizeof path, "/proc/%d/%s", tid, name);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = file < 0 ? -1 : read(file, text, text_size - 1);
    if (file >= 0) close(file);
    text[size > 0 ? size : 0] = 0;
}
