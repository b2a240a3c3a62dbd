/* Logs: follows each process through the messages that it polled. One poll returns the messages of a key without a gap,
 * and so do several, as long as the client keeps the key: until it assigns keys without this one, or for a subscriber
 * until the group gives the key to another, which may be at any time. */
#include "checkers/streams/log_internal.h"

struct consumer {                /* a process */
    uint32_t assigned;           /* the operation that assigned its keys; NONE */
    uint32_t assignments;        /* counts the times that it lost its positions */
    bool subscribed, reassigned; /* reassigned: it has an assign, a subscribe or a crash */
    uint32_t end;                /* the last poll of the final phase since then that found nothing; NONE */
    uint32_t perhaps;            /* the same for other polls, if the assign follows all sends */
};

struct place {
    struct polled last;   /* .op: NONE if there is none */
    uint32_t assignments; /* at that time */
};

/* Of a process in a log. An operation that does not succeed begins where the last one ended, and so does the next. */
struct position {
    uint32_t consumer, key;
    struct place now, kept;
};

struct polls {
    struct log *l;
    struct consumer *consumers;
    struct position *positions;
    uint32_t consumers_count, consumers_capacity, positions_count, positions_capacity;
    struct map64 by_process, by_key; /* consumers; positions by consumer and key */
    uint64_t process_bytes, key_bytes;
    uint32_t consumer; /* whose operation it is */
    uint32_t next;     /* in log.polled */
    bool resultless;   /* a poll of this operation has no result */
};

/* A process polled one message of a key after the other. */
static void judge_step(struct log *l, const struct polled *a, const struct polled *b) {
    const struct message *from = &l->messages[a->message], *to = &l->messages[b->message];
    bool same = a->op == b->op, skips = to->place > from->place + 1;
    if (from->place == NONE || to->place == NONE || to->place == from->place + 1) return;
    enum anomaly kind = skips ? (same ? INT_POLL_SKIP : POLL_SKIP) : same ? INT_NONMONOTONIC_POLL : NONMONOTONIC_POLL;
    uint32_t skipped = skips ? l->order[from->place + 1] : NONE;
    const struct message *s = skips ? &l->messages[skipped] : from;
    struct buffer *why = log_found(
        l, kind, OPS(a->op, b->op, from->sender, from->offset_op, to->sender, to->offset_op, s->sender, s->offset_op));
    if (!why) return;
    buffer_printf(why, "%s %s polled %s and then %s", same ? "operation" : "client",
                  same ? show("%u", b->op).text : client_of_op(l->h, b->op).text,
                  show_message(l, a->message, "from").text, show_value(l->h, to->value).text);
    if (skips)
        buffer_printf(why, ", but not %s between them", show_value(l->h, s->value).text);
    else
        buffer_printf(why, to == from ? " again" : ", which comes before it");
}

static uint32_t subscribe_before(const struct log *l, uint32_t poll) {
    const struct history *h = l->h;
    uint32_t op = poll;
    while (h->process[op] != h->process[poll] || l->roles[h->f[op]] != ROLE_SUBSCRIBE || h->status[op] == OP_FAIL) op--;
    return op;
}

static void note_taken(struct log *l, const struct polled *polled) {
    struct message *m = &l->messages[polled->message];
    if (m->taken_by == NONE) m->taken_by = polled->op;
    if (m->taken_by == polled->op) return;
    const uint32_t *process = l->h->process;
    bool first = l->found[PROCESSED_TWICE].count == 0;
    struct buffer *why =
        log_found(l, PROCESSED_TWICE,
                  OPS(m->sender, m->taken_by, polled->op, first ? subscribe_before(l, m->taken_by) : NONE,
                      first ? subscribe_before(l, polled->op) : NONE));
    if (!why) return;
    buffer_printf(why, "operations %u and %u of %s both consumed %s", m->taken_by, polled->op,
                  process[m->taken_by] == process[polled->op] ? "one subscriber" : "two subscribers",
                  show_message(l, polled->message, "of").text);
}

static void follow(struct polls *p, const struct polled *polled) {
    struct log *l = p->l;
    uint32_t key = l->messages[polled->message].key;
    bool fresh;
    uint64_t *number = map_put(&p->by_key, (uint64_t)p->consumer << 32 | key, &fresh, &l->budget, &p->key_bytes);
    if (!number || !BUDGET_ROOM(&l->budget, p->positions, p->positions_count, p->positions_capacity)) return;
    if (fresh) {
        const struct place none = {.last = {.op = NONE}, .assignments = NONE};
        *number = p->positions_count;
        p->positions[p->positions_count++] = (struct position){p->consumer, key, none, none};
    }
    struct position *position = &p->positions[*number];
    struct place *at = &position->now;
    const struct consumer *c = &p->consumers[p->consumer];
    bool same_op = at->last.op == polled->op, same_step = same_op && at->last.step == polled->step;
    if (!same_op && at->last.op != NONE && l->h->status[at->last.op] == OP_OK) position->kept = *at;
    if (!same_op) *at = position->kept;
    if (same_step || (!c->subscribed && !p->resultless && (same_op || at->assignments == c->assignments)))
        judge_step(l, &at->last, polled);
    *at = (struct place){*polled, c->assignments};
    if (c->subscribed && l->h->status[polled->op] == OP_OK) note_taken(l, polled);
}

static void note_end(struct log *l, uint32_t key, uint32_t poll, uint32_t reads) {
    if (key >= l->ends_count) return; /* no message has it */
    struct end *end = &l->ends[key];
    if (end->poll == NONE || end->poll < poll) *end = (struct end){poll, reads, end->perhaps};
}

/* A poll that found nothing came to the end of all logs that were assigned. */
static void note_ends(struct log *l, const struct consumer *c) {
    if ((c->end == NONE && c->perhaps == NONE) || c->assigned == NONE) return;
    struct value keys = l->h->argument[c->assigned];
    for (uint32_t i = 0; i < list_size(keys) && !budget_spent(&l->budget); i++) {
        uint32_t key = key_number(&l->keys, l->h->pool[keys.first + i]);
        if (c->end != NONE) note_end(l, key, c->end, c->assigned);
        if (c->end == NONE && key < l->ends_count) l->ends[key].perhaps = c->perhaps;
    }
}

/* Where a consumer is in a key that it had assigned before, it stays. */
static void keep_positions(struct polls *p, const struct consumer *c, struct value keys) {
    struct log *l = p->l;
    for (uint32_t i = 0; i < list_size(keys) && !budget_spent(&l->budget); i++) {
        uint32_t key = key_number(&l->keys, l->h->pool[keys.first + i]);
        const uint64_t *number = key == NONE ? nullptr : map64_get(&p->by_key, (uint64_t)p->consumer << 32 | key);
        struct position *at = number ? &p->positions[*number] : nullptr;
        if (at && at->now.assignments == c->assignments) at->now.assignments++;
        if (at && at->kept.assignments == c->assignments) at->kept.assignments++;
    }
}

static void assign(struct polls *p, struct consumer *c, uint32_t op) {
    struct log *l = p->l;
    uint8_t role = l->roles[l->h->f[op]];
    note_ends(l, c);
    if (role == ROLE_ASSIGN && !c->subscribed && !l->h->final_phase[op]) keep_positions(p, c, l->h->argument[op]);
    *c = (struct consumer){.assigned = role == ROLE_ASSIGN ? op : NONE,
                           .assignments = c->assignments + 1,
                           .subscribed = role == ROLE_SUBSCRIBE,
                           .reassigned = true,
                           .end = NONE,
                           .perhaps = NONE};
}

/* A poll is final if it is marked, or if it follows an assign that is marked and that follows all sends. A consumer
 * that gets messages after an empty poll had not reached the end: Kafka's first polls are often empty. */
static void follow_polls(struct polls *p, struct consumer *c, uint32_t op) {
    struct log *l = p->l;
    const struct history *h = l->h;
    bool late = c->assigned != NONE && c->assigned > l->last_send;
    bool final = h->final_phase[op] || (late && h->final_phase[c->assigned]);
    uint32_t before = p->next;
    l->has_final_phase |= final;
    p->resultless = log_lacks_result(l, op);
    for (; p->next < l->polled_count && l->polled[p->next].op == op && !budget_spent(&l->budget); p->next++)
        follow(p, &l->polled[p->next]);
    c->assignments += p->resultless;
    if (p->next != before && c->assigned != NONE) c->end = c->perhaps = NONE;
    if (p->next != before || p->resultless || l->roles[h->f[op]] != ROLE_POLL || h->status[op] != OP_OK) return;
    if (h->key[op] != NO_STRING && log_is_plain(l, op)) {
        if (final) note_end(l, key_number(&l->keys, string_of(h->key[op])), op, c->assigned);
    } else if (final) {
        c->end = op;
    } else if (late) {
        c->perhaps = op;
    }
}

static void follow_op(struct polls *p, uint32_t op) {
    struct log *l = p->l;
    uint8_t role = l->roles[l->h->f[op]];
    bool fresh, polls = role == ROLE_POLL || role == ROLE_TXN;
    uint8_t status = l->h->status[op];
    if ((status == OP_FAIL && !polls) || role == ROLE_SEND || role == ROLE_DEBUG) return;
    uint64_t *number = map_put(&p->by_process, l->h->process[op], &fresh, &l->budget, &p->process_bytes);
    if (!number || !BUDGET_ROOM(&l->budget, p->consumers, p->consumers_count, p->consumers_capacity)) return;
    if (fresh) {
        *number = p->consumers_count;
        p->consumers[p->consumers_count++] = (struct consumer){.assigned = NONE, .end = NONE, .perhaps = NONE};
    }
    p->consumer = (uint32_t)*number;
    struct consumer *c = &p->consumers[p->consumer];
    (polls ? follow_polls : assign)(p, c, op);
}

void log_follow_polls(struct log *l) {
    struct polls p = {.l = l};
    l->ends_count = l->keys.count;
    l->ends = memory_nones(&l->memory, l->ends_count, sizeof *l->ends);
    for (uint32_t op = 0; l->ends && op < l->h->count && !budget_spent(&l->budget); op++) follow_op(&p, op);
    for (uint32_t i = 0; i < p.consumers_count && !budget_spent(&l->budget); i++) note_ends(l, &p.consumers[i]);
    for (uint32_t i = 0; i < p.positions_count && !budget_spent(&l->budget); i++) {
        const struct position *at = &p.positions[i];
        const struct consumer *c = &p.consumers[at->consumer];
        if (!c->reassigned && c->end != NONE) note_end(l, at->key, c->end, at->now.last.op);
    }
    map64_free(&p.by_process);
    map64_free(&p.by_key);
    free(p.consumers);
    free(p.positions);
}
