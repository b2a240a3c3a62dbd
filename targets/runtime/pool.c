/* The pool of workers: one thread and Lua state per client slot, started at the slot's first call. A slot has at most
 * one running call, and one queued behind it if the running one was abandoned. One lock protects all shared data; calls
 * run without it. Workers block all signals, so that the main thread gets them. */
#include "targets/runtime/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/thread.h"
#include "targets/runtime/modules/client_program.h"

#define WORK_BLOCK_BYTES 1024
#define CALL_WITHOUT_IO_NS NS_PER_MS /* the simulated duration of a call without I/O */

static void clear_eventfd(int fd) {
    eventfd_t count;
    eventfd_read(fd, &count);
}

static void work_free(struct work *w) {
    if (!w) return;
    arena_free(&w->memory);
    free(w);
}

/* Queues a finished call for third_party_drain. The caller must hold the pool's lock. */
static void queue_completion(struct third_party_pool *p, struct work *w) {
    *p->done_end = w;
    p->done_end = &w->next;
    eventfd_write(p->event_fd, 1);
}

/* Runs a call, and returns whether its connections can be reused. A call without I/O is charged some simulated time;
 * otherwise a client whose function returns at once would loop forever at one instant. */
static bool run_call(struct slot *sl, struct work *w) {
    struct state *s = &sl->state;
    bool reusable = operation_run(sl, w);
    bool by_node = s->refused && !third_party_has(sl->pool->target, TARGET_CLIENT); /* and not by a client program */
    if (w->status == THIRD_PARTY_FAIL && (w->call.change.given ? s->refused : by_node)) w->status = THIRD_PARTY_REFUSED;
    if (s->io && !s->did_io && !w->call.starts_program && !w->call.looks_at_program && !w->call.preconnects)
        state_wait(s, -1, 0, state_now(s) + CALL_WITHOUT_IO_NS);
    return reusable;
}

static void *worker_main(void *ctx) {
    struct slot *sl = ctx;
    struct third_party_pool *p = sl->pool;
    pthread_mutex_lock(&p->lock);
    while (!p->stop) {
        if (!sl->queued && p->cluster.io) { /* in simulated time, the next call gets a new stack */
            sl->started = false;
            pthread_mutex_unlock(&p->lock);
            return nullptr;
        }
        if (!sl->queued) {
            pthread_cond_wait(&sl->wake, &p->lock);
            continue;
        }
        struct work *w = sl->current = sl->queued;
        sl->queued = nullptr;
        pthread_mutex_unlock(&p->lock);
        bool reusable = run_call(sl, w);
        pthread_mutex_lock(&p->lock);
        sl->current = nullptr;
        bool abandoned = w->abandoned;
        if (abandoned) {
            work_free(w);
            atomic_store(&sl->state.cancelled, p->stop);
            if (!p->stop) clear_eventfd(sl->cancel_fd);
        } else {
            queue_completion(p, w);
        }
        if ((reusable && !abandoned) || p->stop || !sl->state.L) continue;
        pthread_mutex_unlock(&p->lock);
        connections_drop(&sl->state);
        pthread_mutex_lock(&p->lock);
    }
    pthread_mutex_unlock(&p->lock);
    state_close(&sl->state);
    return nullptr;
}

int third_party_thread(const struct third_party_pool *p, pthread_t *thread, void *(*body)(void *), void *ctx) {
    const struct third_party_io *io = p->cluster.io;
    if (io) {
        io->start(io->ctx, body, ctx);
        return 0;
    }
    return thread_start(thread, body, ctx);
}

static void copy_settings(struct third_party_pool *p, const char *const *settings) {
    size_t count = 0;
    while (settings && settings[count] && settings[count + 1]) count += 2;
    const char **copy = arena_alloc(&p->memory, (count + 1) * sizeof *copy);
    for (size_t i = 0; i < count; i++) copy[i] = arena_copy(&p->memory, settings[i], strlen(settings[i]) + 1);
    copy[count] = nullptr;
    p->cluster.settings = copy;
}

struct third_party_pool *third_party_pool_new(const struct third_party_target *t, const struct third_party_cluster *c,
                                              uint32_t slots, struct error *e) {
    assert(c->size >= 1 && c->size <= NODES_MAX);
    struct third_party_pool *p = xcalloc(1, sizeof *p);
    p->target = t;
    p->cluster = *c;
    copy_settings(p, c->settings);
    p->done_end = &p->done;
    pthread_mutex_init(&p->lock, nullptr);
    p->slots = xcalloc(slots, sizeof *p->slots);
    bool failed = (p->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0;
    for (; p->slots_count < slots && !failed; p->slots_count++) {
        struct slot *sl = &p->slots[p->slots_count];
        sl->pool = sl->state.pool = p;
        sl->state.caller = p->slots_count;
        sl->state.client = p->slots_count + 1;
        pthread_cond_init(&sl->wake, nullptr);
        sl->cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        failed = sl->cancel_fd < 0;
    }
    if (!failed) failed = poll_init(p) || shared_program_open(p);
    if (!failed) return p;
    error_set(e, "%s: cannot open a file descriptor for each of %u clients: %s; increase `ulimit -n`", t->file_name,
              slots, strerror(errno));
    third_party_pool_free(p);
    return nullptr;
}

void third_party_pool_free(struct third_party_pool *p) {
    if (!p) return;
    pthread_mutex_lock(&p->lock);
    p->stop = true;
    for (uint32_t i = 0; i < p->slots_count; i++) {
        struct slot *sl = &p->slots[i];
        atomic_store(&sl->state.cancelled, true);
        if (sl->cancel_fd >= 0) eventfd_write(sl->cancel_fd, 1);
        pthread_cond_signal(&sl->wake);
    }
    pthread_mutex_unlock(&p->lock);
    poll_end(p);
    for (uint32_t i = 0; i < p->slots_count; i++) {
        struct slot *sl = &p->slots[i];
        if (sl->started && !p->cluster.io) pthread_join(sl->thread, nullptr);
        if (p->cluster.io) { /* a simulated worker never resumes, so clean up for it */
            state_close(&sl->state);
            work_free(sl->current);
        }
        work_free(sl->queued);
        pthread_cond_destroy(&sl->wake);
        if (sl->cancel_fd >= 0) close(sl->cancel_fd);
    }
    shared_program_close(p);
    client_events_free(&p->client_events);
    log_matcher_free(p->client_matcher);
    for (struct work *w = p->done, *next; w; w = next) {
        next = w->next;
        work_free(w);
    }
    if (p->event_fd >= 0) close(p->event_fd);
    pthread_mutex_destroy(&p->lock);
    arena_free(&p->memory);
    free(p->slots);
    free(p);
}

int third_party_pool_fd(const struct third_party_pool *p) {
    return p->event_fd;
}

static struct third_party_value copy_value(struct arena *a, const struct third_party_value *v) {
    struct third_party_value copy = *v;
    if (v->kind == THIRD_PARTY_STRING || v->kind == THIRD_PARTY_JSON) {
        copy.string = bytes_of(arena_copy(a, v->string.data, v->string.size), v->string.size);
    } else if (v->kind == THIRD_PARTY_LIST) {
        struct third_party_value *list = arena_alloc(a, v->list_size * sizeof *list);
        for (uint32_t i = 0; i < v->list_size; i++) list[i] = copy_value(a, &v->list[i]);
        copy.list = list;
    }
    return copy;
}

static bool has_string(const struct third_party_value *v) {
    bool has = v->kind == THIRD_PARTY_STRING;
    for (uint32_t i = 0; v->kind == THIRD_PARTY_LIST && i < v->list_size && !has; i++) has = has_string(&v->list[i]);
    return has;
}

void third_party_submit(struct third_party_pool *p, uint32_t slot, uint64_t token,
                        const struct third_party_call *call) {
    assert(slot < p->slots_count && call->node < p->cluster.size);
    struct work *w = xcalloc(1, sizeof *w);
    w->memory.block_size = WORK_BLOCK_BYTES;
    w->pool = p;
    w->slot = slot;
    w->token = token;
    w->call = *call;
    w->route.first = w->route.last = (uint8_t)call->node;
    w->deadline_ns = third_party_now(p->cluster.io) + call->timeout_ns;
    w->call.f = arena_copy(&w->memory, call->f, strlen(call->f) + 1);
    if (!call->key_size) w->call.key_size = strlen(call->key);
    w->call.key = arena_copy(&w->memory, call->key, w->call.key_size + 1);
    w->call.argument = copy_value(&w->memory, &call->argument);
    if (has_string(&call->argument)) p->texts = true;
    struct slot *sl = &p->slots[slot];
    pthread_mutex_lock(&p->lock);
    assert(!sl->queued && (!sl->current || sl->current->abandoned));
    if (!sl->started) sl->started = third_party_thread(p, &sl->thread, worker_main, sl) == 0;
    if (sl->started) {
        sl->queued = w;
        pthread_cond_signal(&sl->wake);
    } else {
        work_fail(w, THIRD_PARTY_FAIL, "cannot start a thread for this client");
        queue_completion(p, w);
    }
    pthread_mutex_unlock(&p->lock);
}

static struct third_party_route route_of(const struct work *w) {
    return (struct third_party_route){w->route.first, w->route.last};
}

struct third_party_route third_party_abandon(struct third_party_pool *p, uint32_t slot) {
    struct slot *sl = &p->slots[slot];
    struct third_party_route route = {NODE_NONE, NODE_NONE};
    pthread_mutex_lock(&p->lock);
    work_free(sl->queued);
    sl->queued = nullptr;
    if (sl->current && !sl->current->abandoned) {
        route = route_of(sl->current);
        sl->current->abandoned = true;
        atomic_store(&sl->state.cancelled, true);
        eventfd_write(sl->cancel_fd, 1);
    }
    for (struct work *w = p->done; w; w = w->next) {
        if (w->slot != slot || w->abandoned) continue;
        route = route_of(w);
        w->abandoned = true;
    }
    pthread_mutex_unlock(&p->lock);
    return route;
}

static struct work *pop_completion(struct third_party_pool *p) {
    pthread_mutex_lock(&p->lock);
    struct work *w = p->done;
    if (w) {
        p->done = w->next;
        if (!p->done) p->done_end = &p->done;
    }
    pthread_mutex_unlock(&p->lock);
    return w;
}

void third_party_drain(struct third_party_pool *p, void *ctx, third_party_on_done *on_done) {
    /* Handle only the calls completed so far, so the loop ends even if on_done submits more. Later ones signal anew. */
    clear_eventfd(p->event_fd);
    size_t count = 0;
    pthread_mutex_lock(&p->lock);
    for (struct work *w = p->done; w; w = w->next) count++;
    pthread_mutex_unlock(&p->lock);
    for (struct work *w; count > 0 && (w = pop_completion(p)); count--) {
        if (!w->abandoned)
            on_done(ctx, w->slot, w->token, w->status, &w->result, w->reason, w->error_kind, route_of(w));
        work_free(w);
    }
}
