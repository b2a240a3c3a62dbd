/* The oracle of queues of tasks, and small histories of one queue. Slow and plain on purpose. */
#include <stdlib.h>

#include "tests/checkers/coordination_histories.h"

#define TIMEOUT_NS (10 * NS_PER_MS)
#define DELIVERIES_MAX 3
#define MESSAGES_MAX 4u
#define RECEIPTS_MAX 64u

/* The oracle: the rules, for each pair of operations. Receipts are unique, and so are messages. */

static bool is_named(const struct history *h, uint32_t op, const char *name) {
    return strcmp(history_function_name(h, h->f[op]), name) == 0;
}

static int64_t part(const struct history *h, uint32_t op, uint32_t at) {
    return h->pool[h->result[op].first + at].integer;
}

static bool delivers(const struct history *h, uint32_t op, int64_t message) {
    return h->status[op] == OP_OK && is_named(h, op, "dequeue") && h->result[op].kind == VALUE_LIST &&
           part(h, op, 0) == message;
}

static bool answers(const struct history *h, uint32_t op, const char *name, int64_t receipt) {
    struct value v = h->argument[op];
    if (v.kind == VALUE_LIST) v = h->pool[v.first];
    return is_named(h, op, name) && h->status[op] != OP_FAIL && v.integer == receipt;
}

static bool finds_nothing(const struct history *h, uint32_t op, const char *name) {
    return h->status[op] == OP_OK && is_named(h, op, name) && h->result[op].kind == VALUE_NIL;
}

static uint64_t hidden_until_ns(const struct history *h, uint32_t delivery) {
    uint64_t hidden_ns = h->invoke_ns[delivery] + TIMEOUT_NS;
    for (uint32_t op = 0; op < h->count; op++) {
        uint64_t until_ns = h->invoke_ns[op] + TIMEOUT_NS;
        if (answers(h, op, "nack", part(h, delivery, 1)))
            return h->invoke_ns[op] < hidden_ns ? h->invoke_ns[op] : hidden_ns;
        if (!answers(h, op, "extend", part(h, delivery, 1))) continue;
        if (until_ns < hidden_ns || (h->status[op] == OP_OK && h->complete_ns[op] < hidden_ns)) hidden_ns = until_ns;
    }
    return hidden_ns;
}

static bool agree(const struct history *h, uint32_t a, uint32_t b) {
    bool a_first = h->complete_ns[b] >= hidden_until_ns(h, a) && h->complete_ns[b] >= h->invoke_ns[a];
    bool b_first = h->complete_ns[a] >= hidden_until_ns(h, b) && h->complete_ns[a] >= h->invoke_ns[b];
    int64_t counts = part(h, a, 2) - part(h, b, 2);
    bool counted = counts < 0 ? h->complete_ns[b] >= h->invoke_ns[a] : h->complete_ns[a] >= h->invoke_ns[b];
    return (a_first || b_first) && counts && counted;
}

static bool gives_up(const struct history *h, uint32_t op, int64_t message) {
    return h->status[op] == OP_OK && is_named(h, op, "dead-letter") && h->result[op].kind == VALUE_INT &&
           h->result[op].integer == message;
}

/* Since when is it known to be done with? */
static uint64_t ended_ns(const struct history *h, int64_t message) {
    uint64_t end_ns = UINT64_MAX;
    for (uint32_t op = 0; op < h->count; op++) {
        bool ends = gives_up(h, op, message);
        for (uint32_t d = 0; d < h->count && !ends; d++)
            ends = delivers(h, d, message) && answers(h, op, "ack", part(h, d, 1));
        if (ends && h->status[op] == OP_OK && h->complete_ns[op] < end_ns) end_ns = h->complete_ns[op];
    }
    return end_ns;
}

static bool may_have_ended(const struct history *h, int64_t message) {
    if (ended_ns(h, message) != UINT64_MAX) return true;
    for (uint32_t op = 0; op < h->count; op++)
        for (uint32_t d = 0; d < h->count; d++)
            if (h->status[op] != OP_OK && delivers(h, d, message) &&
                (answers(h, op, "ack", part(h, d, 1)) || answers(h, op, "extend", part(h, d, 1))))
                return true;
    return false;
}

/* Did somebody find the queue empty when nothing hid it, and then the dead-letter queue if it was delivered? */
static bool is_lost(const struct history *h, uint32_t enqueue) {
    int64_t message = h->argument[enqueue].integer;
    uint64_t visible_ns = h->complete_ns[enqueue];
    bool found = false, delivered = false;
    if (h->status[enqueue] != OP_OK || may_have_ended(h, message)) return false;
    for (uint32_t d = 0; d < h->count; d++) {
        if (!delivers(h, d, message)) continue;
        delivered = true;
        for (uint32_t op = 0; op < h->count; op++)
            if ((op == d || answers(h, op, "extend", part(h, d, 1))) && h->complete_ns[op] + TIMEOUT_NS > visible_ns)
                visible_ns = h->complete_ns[op] + TIMEOUT_NS;
    }
    for (uint32_t op = 0; op < h->count; op++)
        for (uint32_t other = 0; other < h->count; other++)
            found |=
                finds_nothing(h, op, "dequeue") && h->invoke_ns[op] > visible_ns &&
                (!delivered || (finds_nothing(h, other, "dead-letter") && h->complete_ns[op] < h->invoke_ns[other]));
    return found;
}

static bool message_holds(const struct history *h, uint32_t enqueue) {
    int64_t message = h->argument[enqueue].integer;
    for (uint32_t a = 0; a < h->count; a++) {
        if (!delivers(h, a, message) && !gives_up(h, a, message)) continue;
        if (h->status[enqueue] == OP_FAIL || h->complete_ns[a] < h->invoke_ns[enqueue]) return false;
        if (!delivers(h, a, message)) continue;
        if (h->invoke_ns[a] > ended_ns(h, message)) return false;
        for (uint32_t b = 0; b < a; b++)
            if (delivers(h, b, message) && !agree(h, a, b)) return false;
    }
    return true;
}

bool oracle_tasks(const struct history *h) {
    uint32_t lost = 0, unknown = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        bool takes = is_named(h, op, "dequeue") || is_named(h, op, "dead-letter");
        unknown += takes && (h->status[op] == OP_INFO || h->status[op] == OP_PENDING);
        if (!is_named(h, op, "enqueue")) continue;
        if (!message_holds(h, op)) return false;
        lost += is_lost(h, op);
    }
    return lost <= unknown;
}

/* Histories. */

struct task_maker {
    struct prng *p;
    struct history *h;
    uint64_t now_ns;
    uint32_t wrong_ppm, count, receipts;
    bool ignores_outdated_acks;
    struct {
        uint64_t visible_ns; /* UINT64_MAX: it is done */
        int64_t deliveries, receipt;
    } messages[MESSAGES_MAX];
    struct {
        uint32_t message;
        uint64_t known_ns; /* to a client */
    } given[RECEIPTS_MAX];
};

static bool wrong(struct task_maker *m) {
    return prng_chance(m->p, m->wrong_ppm);
}

static struct value take_task(struct task_maker *m, bool dead, uint64_t end_ns, bool known) {
    for (uint32_t i = 0; i < m->count; i++) {
        bool visible = m->messages[i].visible_ns <= m->now_ns;
        if ((!visible || (m->messages[i].deliveries >= DELIVERIES_MAX) != dead) != wrong(m)) continue;
        if (dead) {
            m->messages[i].visible_ns = UINT64_MAX;
            return VALUE_OF_INT(i);
        }
        m->messages[i].deliveries += !wrong(m);
        m->messages[i].receipt = m->receipts;
        m->messages[i].visible_ns = m->now_ns + TIMEOUT_NS;
        m->given[m->receipts].message = i;
        m->given[m->receipts].known_ns = known ? end_ns : UINT64_MAX;
        const struct value parts[] = {VALUE_OF_INT(i), VALUE_OF_INT(m->receipts++),
                                      VALUE_OF_INT(m->messages[i].deliveries)};
        return history_list(m->h, parts, 3);
    }
    return VALUE_OF_NIL;
}

static bool answer_task(struct task_maker *m, const char *f, uint32_t receipt) {
    uint32_t i = m->given[receipt].message;
    bool in_time = m->messages[i].receipt == receipt && m->messages[i].visible_ns > m->now_ns &&
                   m->messages[i].visible_ns != UINT64_MAX;
    if (m->ignores_outdated_acks && *f == 'a' && m->messages[i].receipt != receipt) return true;
    if (!in_time && !wrong(m)) return false;
    m->messages[i].visible_ns = *f == 'a' ? UINT64_MAX : *f == 'n' ? m->now_ns : m->now_ns + TIMEOUT_NS;
    return true;
}

/* Takes effect when it begins. Returns the result. */
static struct value task_op(struct task_maker *m, const char *f, struct value argument, uint32_t receipt) {
    struct history *h = m->h;
    uint64_t end_ns = m->now_ns + 1 + prng_below(m->p, m->wrong_ppm ? 12 * NS_PER_MS : 3 * NS_PER_MS);
    enum op_status status = prng_below(m->p, 12) ? OP_OK : OP_INFO;
    struct value result = VALUE_OF_NIL;
    uint32_t op =
        history_invoke(h, m->now_ns, m->now_ns, h->count, NODE_NONE, history_function(h, f), NO_STRING, argument);
    if (*f == 'd') {
        result = take_task(m, f[2] == 'a', end_ns, status == OP_OK);
    } else if (strcmp(f, "enqueue") == 0) {
        m->messages[m->count].visible_ns = wrong(m) ? UINT64_MAX : m->now_ns;
        m->count++;
        if (wrong(m)) status = OP_FAIL;
    } else if (!answer_task(m, f, receipt)) {
        status = OP_FAIL;
    }
    history_complete(h, op, end_ns, status, status == OP_OK ? result : VALUE_OF_NIL, NO_STRING);
    return h->result[op];
}

static void any_task_op(struct task_maker *m) {
    static const char *const answer_names[] = {"ack", "ack", "nack", "extend"};
    uint64_t choice = prng_below(m->p, 10);
    uint32_t receipt = m->receipts ? (uint32_t)prng_below(m->p, m->receipts) : 0;
    if (choice < 4 && m->receipts && m->given[receipt].known_ns < m->now_ns) {
        const char *f = answer_names[prng_below(m->p, 4)];
        struct value argument = VALUE_OF_INT(receipt), timeout = VALUE_OF_INT(TIMEOUT_NS / NS_PER_MS);
        task_op(m, f, *f == 'e' ? history_pair(m->h, argument, timeout) : argument, receipt);
    } else if (choice == 5) {
        task_op(m, "dead-letter", VALUE_OF_NIL, 0);
    } else if (choice > 7 && m->count < MESSAGES_MAX) {
        task_op(m, "enqueue", VALUE_OF_INT(m->count), 0);
    } else {
        task_op(m, "dequeue", VALUE_OF_INT(TIMEOUT_NS / NS_PER_MS), 0);
    }
}

static struct history *make_tasks(struct task_maker m) {
    struct prng *p = m.p;
    task_op(&m, "enqueue", VALUE_OF_INT(0), 0);
    for (uint64_t i = 4 + prng_below(p, 12); i; i--) {
        m.now_ns += 1 + prng_below(p, 6 * NS_PER_MS);
        any_task_op(&m);
    }
    m.now_ns += prng_below(p, 4) * TIMEOUT_NS;
    for (uint64_t i = prng_below(p, 12); i; i--) {
        m.now_ns += 13 * NS_PER_MS;
        struct value taken = task_op(&m, "dequeue", VALUE_OF_INT(TIMEOUT_NS / NS_PER_MS), 0);
        if (taken.kind == VALUE_NIL) break;
        m.now_ns += 4 * NS_PER_MS;
        if (prng_below(p, 8)) task_op(&m, "ack", m.h->pool[taken.first + 1], m.receipts - 1);
    }
    m.now_ns += 13 * NS_PER_MS;
    if (prng_below(p, 4)) task_op(&m, "dead-letter", VALUE_OF_NIL, 0);
    return m.h;
}

struct history *tasks_random(struct prng *p, uint32_t wrong_ppm) {
    return make_tasks((struct task_maker){.p = p, .h = history_new(), .now_ns = NS_PER_MS, .wrong_ppm = wrong_ppm});
}

struct history *tasks_with_ignored_acks(struct prng *p) {
    return make_tasks(
        (struct task_maker){.p = p, .h = history_new(), .now_ns = NS_PER_MS, .ignores_outdated_acks = true});
}
