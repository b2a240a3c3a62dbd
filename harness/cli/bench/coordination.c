/* Generates histories of locks, leases and task queues. As in histories.c, the invocation, effect and completion of an
 * operation are events on one heap. */
#include "harness/cli/bench/histories.h"

#include <stdio.h>
#include <stdlib.h>

#define STEP_MEAN_NS (100 * NS_PER_US)
#define TIMEOUT_NS (2 * NS_PER_MS)
#define LATE_MEAN_NS (10 * NS_PER_MS)
#define NOBODY UINT32_MAX

enum step { STEP_BEGIN, STEP_EFFECT, STEP_END };

struct client {
    uint32_t process;
    uint32_t key, held; /* the lock that the client holds, and how many times it has acquired the lock */
    struct value token; /* the fencing token, or the receipt of its current task, or NIL */
};

struct call { /* the state of one operation */
    uint32_t client, key;
    bool unknown;
    enum op_status status;
    struct value result;
    uint64_t certain_until_ns; /* for a read of a lease: the lease's keys certainly exist until this time */
};

struct simulation {
    const struct bench_shape *shape;
    struct history *h;
    struct prng prng;
    struct heap events;
    uint64_t sequence;
    struct client *clients;
    struct call *calls;
    uint32_t calls_capacity, processes;
    uint32_t *key_ids;
    bool bug_planted;
    void (*begin)(struct simulation *w, uint64_t now_ns, uint32_t client);
    void (*effect)(struct simulation *w, uint64_t now_ns, uint32_t op); /* sets the status and the result of the call */
    void (*end)(struct simulation *w, uint64_t now_ns, uint32_t op);    /* delivers the result to the client */
};

static void schedule(struct simulation *w, uint64_t now_ns, uint64_t mean_ns, enum step step, uint32_t subject) {
    uint64_t time_ns = now_ns + 1 + prng_exponential(&w->prng, mean_ns);
    heap_push(&w->events, (struct heap_item){time_ns, w->sequence++, (uint64_t)step << 32 | subject});
}

static uint32_t record_invocation(struct simulation *w, uint64_t now_ns, uint32_t client, const char *f, uint32_t key,
                                  struct value argument) {
    uint32_t op = w->h->count;
    ARRAY_ROOM(w->calls, op, w->calls_capacity);
    w->calls[op] = (struct call){.client = client, .key = key, .status = OP_OK};
    history_invoke(w->h, now_ns, now_ns, w->clients[client].process, NODE_NONE, history_function(w->h, f),
                   w->key_ids[key], argument);
    return op;
}

static void start_call(struct simulation *w, uint64_t now_ns, uint32_t client, const char *f, uint32_t key,
                       struct value argument) {
    uint32_t op = record_invocation(w, now_ns, client, f, key, argument);
    w->calls[op].unknown = prng_chance(&w->prng, w->shape->info_ppm);
    if (w->calls[op].unknown) {
        schedule(w, now_ns + TIMEOUT_NS, STEP_MEAN_NS, STEP_END, op);
        if (prng_below(&w->prng, 3) == 0) return; /* the operation never takes effect */
    }
    bool late = w->calls[op].unknown && prng_below(&w->prng, 2);
    schedule(w, now_ns, late ? LATE_MEAN_NS : STEP_MEAN_NS, STEP_EFFECT, op);
}

static void complete_call(struct simulation *w, uint64_t now_ns, uint32_t op) {
    const struct call *c = &w->calls[op];
    struct client *client = &w->clients[c->client];
    if (c->unknown) {
        history_complete(w->h, op, now_ns, OP_INFO, VALUE_OF_NIL, NO_STRING);
        *client = (struct client){.process = w->processes++};
    } else {
        w->end(w, now_ns, op);
        history_complete(w->h, op, now_ns, c->status, c->status == OP_OK ? c->result : VALUE_OF_NIL, NO_STRING);
    }
    schedule(w, now_ns, STEP_MEAN_NS, STEP_BEGIN, c->client);
}

static bool may_plant_bug(const struct simulation *w) {
    return w->shape->stale && !w->bug_planted && w->h->count > w->shape->ops / 4 * 3;
}

static void simulation_start(struct simulation *w, const struct bench_shape *shape, uint64_t seed) {
    char name[32];
    w->shape = shape;
    w->h = history_new();
    w->processes = shape->clients;
    w->clients = xcalloc(shape->clients, sizeof *w->clients);
    w->key_ids = xmalloc(shape->keys * sizeof *w->key_ids);
    prng_seed(&w->prng, seed, 2);
    for (uint32_t k = 0; k < shape->keys; k++) {
        snprintf(name, sizeof name, "k%u", k);
        w->key_ids[k] = history_intern(w->h, name);
    }
    for (uint32_t c = 0; c < shape->clients; c++) {
        w->clients[c].process = c;
        schedule(w, 0, STEP_MEAN_NS, STEP_BEGIN, c);
    }
}

/* Runs until all clients are done, and returns the time of the last event. */
static uint64_t simulation_run(struct simulation *w) {
    uint64_t now_ns = 0;
    while (w->events.count) {
        struct heap_item event = heap_pop(&w->events);
        uint32_t subject = (uint32_t)event.payload;
        enum step step = (enum step)(event.payload >> 32);
        now_ns = event.time_ns;
        if (step == STEP_BEGIN && w->h->count < w->shape->ops) w->begin(w, now_ns, subject);
        if (step == STEP_END) complete_call(w, now_ns, subject);
        if (step != STEP_EFFECT) continue;
        w->effect(w, now_ns, subject);
        if (!w->calls[subject].unknown) schedule(w, now_ns, STEP_MEAN_NS, STEP_END, subject);
    }
    return now_ns;
}

static struct history *simulation_end(struct simulation *w) {
    heap_free(&w->events);
    free(w->clients);
    free(w->calls);
    free(w->key_ids);
    return w->h;
}

#define PERMITS_MAX 2u

struct lock {
    uint32_t holders[PERMITS_MAX]; /* process numbers (client numbers if `named`), or NOBODY */
    int64_t token, accepted;       /* the last token granted, and the highest token that the resource has seen */
};

struct locks {
    struct simulation base;
    uint32_t permits;
    bool reentrant, fenced, named;
    struct lock *all;
};

static uint32_t holder_index(const struct lock *l, uint32_t process) {
    for (uint32_t i = 0; i < PERMITS_MAX; i++)
        if (l->holders[i] == process) return i;
    return NOBODY;
}

static void lock_begin(struct simulation *w, uint64_t now_ns, uint32_t client) {
    const struct locks *s = (struct locks *)w;
    struct client *c = &w->clients[client];
    uint64_t choice = prng_below(&w->prng, 4);
    if (!c->held) c->key = (uint32_t)prng_below(&w->prng, w->shape->keys);
    if (c->held && s->fenced && choice < 2) {
        start_call(w, now_ns, client, "use", c->key, c->token);
    } else if (c->held == s->permits || (c->held && choice) || (s->named && !choice)) {
        c->held -= c->held > 0;
        start_call(w, now_ns, client, "release", c->key, VALUE_OF_NIL);
    } else {
        start_call(w, now_ns, client, "acquire", c->key, VALUE_OF_NIL);
    }
}

static void try_acquire_lock(const struct locks *s, struct lock *l, uint32_t process, struct call *c) {
    uint32_t place = holder_index(l, NOBODY), other = l->holders[0] == NOBODY ? l->holders[1] : l->holders[0];
    bool available = s->permits == 1 ? l->holders[0] == NOBODY : place != NOBODY;
    if (s->reentrant) available = available && (other == NOBODY || other == process);
    c->status = available ? OP_OK : OP_FAIL;
    if (!available) return;
    l->token += !s->reentrant || other == NOBODY;
    l->holders[place] = process;
    c->result = VALUE_OF_INT(l->token);
}

/* Returns the result in the format of Jepsen's Hazelcast test: client, fence, uid. */
static struct value hazelcast_result(struct simulation *w, uint32_t op) {
    const struct call *c = &w->calls[op];
    int64_t fence = c->result.kind == VALUE_INT ? c->result.integer : 0;
    return history_list(w->h, (const struct value[]){VALUE_OF_INT(c->client), VALUE_OF_INT(fence), VALUE_OF_INT(op)},
                        3);
}

static void lock_effect(struct simulation *w, uint64_t now_ns, uint32_t op) {
    const struct locks *s = (struct locks *)w;
    struct call *c = &w->calls[op];
    struct lock *l = &s->all[c->key];
    const char *f = history_function_name(w->h, w->h->f[op]);
    uint32_t process = s->named ? c->client : w->h->process[op];
    if (strcmp(f, "acquire") == 0) {
        try_acquire_lock(s, l, process, c);
    } else if (strcmp(f, "release") == 0) {
        uint32_t place = holder_index(l, process);
        c->status = place == NOBODY ? OP_FAIL : OP_OK;
        if (place != NOBODY) l->holders[place] = NOBODY;
    } else {
        int64_t token = w->h->argument[op].integer;
        c->status = token >= l->accepted ? OP_OK : OP_FAIL;
        if (token > l->accepted) l->accepted = token;
    }
}

/* Returns true if other clients certainly hold all permits of the lock. */
static bool is_held_by_others(const struct locks *s, const struct call *c) {
    uint32_t held = 0;
    for (uint32_t i = 0; i < s->base.shape->clients; i++) {
        const struct client *other = &s->base.clients[i];
        if (i != c->client && other->held && other->key == c->key) held += other->held;
    }
    return held >= (s->reentrant ? 1 : s->permits);
}

static void lock_end(struct simulation *w, uint64_t now_ns, uint32_t op) {
    struct locks *s = (struct locks *)w;
    struct call *c = &w->calls[op];
    struct client *client = &w->clients[c->client];
    const char *f = history_function_name(w->h, w->h->f[op]);
    bool wrong = strcmp(f, "acquire") == 0 && c->status == OP_FAIL && may_plant_bug(w) && is_held_by_others(s, c);
    if (wrong) {
        w->bug_planted = true;
        c->status = OP_OK;
        c->result = VALUE_OF_INT(s->all[c->key].token);
    } else if (strcmp(f, "acquire") == 0 && c->status == OP_OK) {
        client->held++;
        client->token = c->result;
    }
    if (s->named) c->result = hazelcast_result(w, op);
}

static struct history *generate_locks(struct locks s, const struct bench_shape *shape, uint64_t seed) {
    s.base.begin = lock_begin;
    s.base.effect = lock_effect;
    s.base.end = lock_end;
    s.all = xcalloc(shape->keys, sizeof *s.all);
    for (uint32_t k = 0; k < shape->keys; k++) s.all[k].holders[0] = s.all[k].holders[1] = NOBODY;
    simulation_start(&s.base, shape, seed);
    simulation_run(&s.base);
    free(s.all);
    return simulation_end(&s.base);
}

struct history *bench_mutexes(const struct bench_shape *shape, uint64_t seed) {
    return generate_locks((struct locks){.permits = 1}, shape, seed);
}

struct history *bench_reentrant_mutexes(const struct bench_shape *shape, uint64_t seed) {
    return generate_locks((struct locks){.permits = 2, .reentrant = true}, shape, seed);
}

struct history *bench_named_mutexes(const struct bench_shape *shape, uint64_t seed) {
    return generate_locks((struct locks){.permits = 1, .named = true}, shape, seed);
}

struct history *bench_semaphores(const struct bench_shape *shape, uint64_t seed) {
    return generate_locks((struct locks){.permits = 2}, shape, seed);
}

struct history *bench_fencing(const struct bench_shape *shape, uint64_t seed) {
    return generate_locks((struct locks){.permits = 1, .fenced = true}, shape, seed);
}

#define TTL_MS 20
#define KEYS_PER_LEASE 3
#define LEASES_IN_USE_MAX 100u /* this limit is low so that most leases are renewed in time */
#define FINAL_READ_DELAY_NS (12 * NS_PER_S)

struct lease {
    uint32_t key;
    bool grant_invoked, granted, ended; /* the grant was invoked; it took effect; a client saw the lease end */
    uint64_t expires_ns;                /* 0 if the lease was revoked */
    uint64_t certain_until_ns,
        revoke_invoked_ns; /* until when clients know that it exists; when a revoke began, or 0 */
};

struct leases {
    struct simulation base;
    struct lease *all; /* one lease for each key */
    uint32_t in_use[LEASES_IN_USE_MAX], in_use_count, next;
};

static bool lease_exists(const struct lease *l, uint64_t now_ns) {
    return l->granted && now_ns < l->expires_ns;
}

static void lease_begin(struct simulation *w, uint64_t now_ns, uint32_t client) {
    struct leases *s = (struct leases *)w;
    uint32_t *place = &s->in_use[prng_below(&w->prng, s->in_use_count)];
    if (s->all[*place].ended && s->next < w->shape->keys) *place = s->next++;
    struct lease *l = &s->all[*place];
    uint64_t choice = prng_below(&w->prng, 100);
    if (!l->grant_invoked) {
        l->grant_invoked = true;
        start_call(w, now_ns, client, "grant", *place, VALUE_OF_INT(TTL_MS / 2));
    } else if (choice < 60) {
        uint32_t op = w->h->count;
        start_call(w, now_ns, client, "read", *place, VALUE_OF_NIL);
        w->calls[op].certain_until_ns = l->certain_until_ns;
    } else if (choice < 98) {
        start_call(w, now_ns, client, "keepalive", *place, VALUE_OF_NIL);
    } else {
        l->revoke_invoked_ns = now_ns;
        start_call(w, now_ns, client, "revoke", *place, VALUE_OF_NIL);
    }
}

static void lease_effect(struct simulation *w, uint64_t now_ns, uint32_t op) {
    struct leases *s = (struct leases *)w;
    struct call *c = &w->calls[op];
    struct lease *l = &s->all[c->key];
    const char *f = history_function_name(w->h, w->h->f[op]);
    uint64_t renewed_ns = now_ns + (TTL_MS + prng_below(&w->prng, TTL_MS)) * NS_PER_MS;
    bool alive = lease_exists(l, now_ns);
    if (strcmp(f, "read") == 0) {
        c->result = VALUE_OF_INT(alive ? KEYS_PER_LEASE : 0);
    } else if (strcmp(f, "grant") == 0) {
        l->granted = true;
        l->expires_ns = renewed_ns;
        c->result = history_pair(w->h, VALUE_OF_INT(TTL_MS), VALUE_OF_INT(KEYS_PER_LEASE));
    } else {
        bool renews = strcmp(f, "keepalive") == 0;
        c->status = alive ? OP_OK : OP_FAIL;
        if (alive) l->expires_ns = renews ? renewed_ns : 0;
        if (renews) c->result = VALUE_OF_INT(TTL_MS);
    }
}

static void lease_end(struct simulation *w, uint64_t now_ns, uint32_t op) {
    struct leases *s = (struct leases *)w;
    struct call *c = &w->calls[op];
    struct lease *l = &s->all[c->key];
    const char *f = history_function_name(w->h, w->h->f[op]);
    uint64_t certain_until_ns = w->h->invoke_ns[op] + TTL_MS * NS_PER_MS / 10 * 9;
    if (strcmp(f, "read") == 0) {
        if (may_plant_bug(w) && now_ns < c->certain_until_ns && !l->revoke_invoked_ns) {
            w->bug_planted = true;
            c->result = VALUE_OF_INT(0);
        }
        l->ended |= l->certain_until_ns && c->result.integer == 0;
    } else if (c->status == OP_OK && strcmp(f, "revoke") != 0 && certain_until_ns > l->certain_until_ns) {
        l->certain_until_ns = certain_until_ns;
    }
}

/* Adds the final reads, late enough that every lease has expired. */
static void add_final_reads(struct leases *s, uint64_t now_ns) {
    struct history *h = s->base.h;
    now_ns += FINAL_READ_DELAY_NS;
    for (uint32_t k = 0; k < s->next; k++) {
        uint32_t op = record_invocation(&s->base, now_ns++, 0, "read", k, VALUE_OF_NIL);
        h->final_phase[op] = 1;
        history_complete(h, op, now_ns++, OP_OK, VALUE_OF_INT(0), NO_STRING);
    }
}

struct history *bench_leases(const struct bench_shape *shape, uint64_t seed) {
    struct leases s = {.base = {.begin = lease_begin, .effect = lease_effect, .end = lease_end}};
    s.all = xcalloc(shape->keys, sizeof *s.all);
    s.in_use_count = shape->keys < LEASES_IN_USE_MAX ? shape->keys : LEASES_IN_USE_MAX;
    while (s.next < s.in_use_count) {
        s.in_use[s.next] = s.next;
        s.next++;
    }
    simulation_start(&s.base, shape, seed);
    add_final_reads(&s, simulation_run(&s.base));
    free(s.all);
    return simulation_end(&s.base);
}

#define VISIBILITY_MS 20
#define DELIVERIES_MAX 4
#define QUEUED_TASKS_MAX 1000u /* with this many waiting messages, clients stop enqueuing */

struct task {
    uint64_t visible_ns; /* when the task becomes visible; UINT64_MAX if it was acknowledged or dead-lettered */
    uint32_t key, deliveries;
    int64_t receipt; /* the receipt of the last delivery, or 0 */
};

struct queue {
    struct heap waiting; /* messages by the time at which they become visible; some entries are outdated */
    uint32_t *dead;      /* messages in the dead-letter queue */
    uint32_t dead_count, dead_capacity;
};

struct tasks {
    struct simulation base;
    struct queue *queues; /* one queue for each key */
    struct task *all;     /* indexed by the message's value minus 1 */
    uint32_t count, capacity;
    uint32_t *task_of; /* the task of each receipt */
    uint32_t receipts, receipts_capacity;
};

static void make_visible_at(struct tasks *s, uint32_t task, uint64_t time_ns) {
    struct task *t = &s->all[task];
    t->visible_ns = time_ns;
    heap_push(&s->queues[t->key].waiting, (struct heap_item){time_ns, s->base.sequence++, task});
}

/* Returns the first visible task, or NOBODY. */
static uint32_t next_task(struct tasks *s, struct queue *q, uint64_t now_ns) {
    while (heap_top(&q->waiting) && heap_top(&q->waiting)->time_ns <= now_ns) {
        struct heap_item item = heap_pop(&q->waiting);
        uint32_t task = (uint32_t)item.payload;
        if (s->all[task].visible_ns != item.time_ns) continue;
        if (s->all[task].deliveries < DELIVERIES_MAX) return task;
        s->all[task].visible_ns = UINT64_MAX;
        ARRAY_ROOM(q->dead, q->dead_count, q->dead_capacity);
        q->dead[q->dead_count++] = task;
    }
    return NOBODY;
}

static struct value dequeue(struct tasks *s, uint32_t key, uint64_t now_ns) {
    uint32_t task = next_task(s, &s->queues[key], now_ns);
    if (task == NOBODY) return VALUE_OF_NIL;
    struct task *t = &s->all[task];
    ARRAY_ROOM(s->task_of, s->receipts, s->receipts_capacity);
    s->task_of[s->receipts++] = task;
    t->receipt = s->receipts;
    t->deliveries++;
    make_visible_at(s, task, now_ns + VISIBILITY_MS * NS_PER_MS);
    const struct value parts[] = {VALUE_OF_INT(task + 1), VALUE_OF_INT(t->receipt), VALUE_OF_INT(t->deliveries)};
    return history_list(s->base.h, parts, 3);
}

static struct value take_dead_letter(struct queue *q) {
    return q->dead_count ? VALUE_OF_INT(q->dead[--q->dead_count] + 1) : VALUE_OF_NIL;
}

/* Applies an ack, nack or extend. Returns false unless the receipt is the latest and the task is still hidden. */
static bool apply_task_reply(struct tasks *s, const char *f, int64_t receipt, uint64_t now_ns) {
    uint32_t task = s->task_of[receipt - 1];
    struct task *t = &s->all[task];
    if (t->receipt != receipt || t->visible_ns <= now_ns || t->visible_ns == UINT64_MAX) return false;
    if (strcmp(f, "ack") == 0)
        t->visible_ns = UINT64_MAX;
    else
        make_visible_at(s, task, now_ns + (strcmp(f, "extend") == 0 ? VISIBILITY_MS * NS_PER_MS : 0));
    return true;
}

static void task_begin(struct simulation *w, uint64_t now_ns, uint32_t client) {
    struct tasks *s = (struct tasks *)w;
    struct client *c = &w->clients[client];
    uint64_t choice = prng_below(&w->prng, 100);
    uint32_t key = (uint32_t)prng_below(&w->prng, w->shape->keys);
    struct value receipt = c->token;
    if (receipt.kind == VALUE_INT) {
        if (choice < 5) {
            struct value extension = history_pair(w->h, receipt, VALUE_OF_INT(VISIBILITY_MS));
            start_call(w, now_ns, client, "extend", c->key, extension);
            return;
        }
        c->token = VALUE_OF_NIL;
        if (choice < 95) start_call(w, now_ns, client, choice < 15 ? "nack" : "ack", c->key, receipt);
        if (choice < 95) return;
    }
    if (choice % 50 == 0) {
        start_call(w, now_ns, client, "dead-letter", key, VALUE_OF_NIL);
    } else if (choice % 3 == 0 && s->queues[key].waiting.count < QUEUED_TASKS_MAX) {
        ARRAY_ROOM(s->all, s->count, s->capacity);
        s->all[s->count++] = (struct task){.key = key};
        start_call(w, now_ns, client, "enqueue", key, VALUE_OF_INT(s->count));
    } else {
        start_call(w, now_ns, client, "dequeue", key, VALUE_OF_INT(VISIBILITY_MS));
    }
}

static void task_effect(struct simulation *w, uint64_t now_ns, uint32_t op) {
    struct tasks *s = (struct tasks *)w;
    struct call *c = &w->calls[op];
    struct value argument = w->h->argument[op];
    const char *f = history_function_name(w->h, w->h->f[op]);
    if (strcmp(f, "enqueue") == 0) {
        bool lost = may_plant_bug(w) && !c->unknown;
        w->bug_planted |= lost;
        if (!lost) make_visible_at(s, (uint32_t)argument.integer - 1, now_ns);
    } else if (strcmp(f, "dequeue") == 0) {
        c->result = dequeue(s, c->key, now_ns);
    } else if (strcmp(f, "dead-letter") == 0) {
        c->result = take_dead_letter(&s->queues[c->key]);
    } else {
        int64_t receipt = argument.kind == VALUE_LIST ? w->h->pool[argument.first].integer : argument.integer;
        c->status = apply_task_reply(s, f, receipt, now_ns) ? OP_OK : OP_FAIL;
    }
}

static void task_end(struct simulation *w, uint64_t now_ns, uint32_t op) {
    const struct call *c = &w->calls[op];
    struct client *client = &w->clients[c->client];
    if (c->result.kind != VALUE_LIST) return;
    client->key = c->key;
    client->token = w->h->pool[c->result.first + 1];
}

/* Lets client 0 dequeue and acknowledge all remaining tasks, and then take all dead letters. */
static void drain_queue(struct tasks *s, uint32_t key, uint64_t *now_ns) {
    struct history *h = s->base.h;
    struct value taken;
    do {
        uint32_t op = record_invocation(&s->base, (*now_ns)++, 0, "dequeue", key, VALUE_OF_INT(VISIBILITY_MS));
        taken = dequeue(s, key, *now_ns);
        history_complete(h, op, (*now_ns)++, OP_OK, taken, NO_STRING);
        if (taken.kind == VALUE_NIL) break;
        struct value receipt = h->pool[taken.first + 1];
        op = record_invocation(&s->base, (*now_ns)++, 0, "ack", key, receipt);
        apply_task_reply(s, "ack", receipt.integer, *now_ns);
        history_complete(h, op, (*now_ns)++, OP_OK, VALUE_OF_NIL, NO_STRING);
    } while (true);
    do {
        uint32_t op = record_invocation(&s->base, (*now_ns)++, 0, "dead-letter", key, VALUE_OF_NIL);
        taken = take_dead_letter(&s->queues[key]);
        history_complete(h, op, (*now_ns)++, OP_OK, taken, NO_STRING);
    } while (taken.kind != VALUE_NIL);
}

struct history *bench_tasks(const struct bench_shape *shape, uint64_t seed) {
    struct tasks s = {.base = {.begin = task_begin, .effect = task_effect, .end = task_end}};
    s.queues = xcalloc(shape->keys, sizeof *s.queues);
    simulation_start(&s.base, shape, seed);
    uint64_t now_ns = simulation_run(&s.base) + 2 * VISIBILITY_MS * NS_PER_MS;
    for (uint32_t k = 0; k < shape->keys; k++) drain_queue(&s, k, &now_ns);
    for (uint32_t k = 0; k < shape->keys; k++) {
        heap_free(&s.queues[k].waiting);
        free(s.queues[k].dead);
    }
    free(s.queues);
    free(s.all);
    free(s.task_of);
    return simulation_end(&s.base);
}
