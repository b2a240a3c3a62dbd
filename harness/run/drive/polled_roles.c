/* Follows the roles of third-party nodes. */
#include "harness/run/drive/polled_roles.h"

#include <stdlib.h>
#include <sys/param.h>

static struct role_span *latest_span(const struct polled_roles *p, uint8_t node) {
    return p->node[node].latest ? &p->spans[p->node[node].latest - 1] : nullptr;
}

static bool is_down(const struct role_span *latest) {
    return latest && latest->to_ns == UINT64_MAX;
}

static void add_span(struct polled_roles *p, struct role_span span) {
    ARRAY_ROOM(p->spans, p->count, p->capacity);
    p->spans[p->count++] = span;
    p->node[span.node].latest = p->count;
}

static void mark_down(struct polled_roles *p, uint8_t node, uint64_t time_ns) {
    const struct role_span *latest = latest_span(p, node);
    if (is_down(latest)) return;
    add_span(p, (struct role_span){latest ? MAX(time_ns, latest->to_ns) : time_ns, UINT64_MAX, 0, node, ROLE_DOWN});
    p->node[node].last = (struct sample){.kind = SAMPLE_ROLE, .term = p->node[node].last.term};
}

/* A single answer gives a span of 1 ns. */
static void add_sighting(struct polled_roles *p, uint8_t node, const struct node_status *status) {
    struct role_span *latest = latest_span(p, node);
    struct role_span span = {MAX(status->seen.role_from_ns, p->node[node].unseen_ns), 0, status->term, node,
                             status->role};
    span.to_ns = MAX(span.from_ns + 1, status->seen.role_to_ns);
    if (latest && span.from_ns <= latest->to_ns) {
        if (latest->role == span.role && latest->term == span.term) {
            latest->to_ns = MAX(latest->to_ns, span.to_ns);
            return;
        }
        /* No answer is missing, so the earlier role lasted until the new one was seen. */
        if (latest->role != ROLE_DOWN) latest->to_ns = MAX(latest->to_ns, span.to_ns - 1);
        span.from_ns = latest->to_ns;
        span.to_ns = MAX(span.from_ns + 1, span.to_ns);
    }
    add_span(p, span);
}

static void record_change(struct sample *last, struct history *h, struct sample now) {
    if (!now.term) now.term = last->term;
    if (now.kind != last->kind || now.role != last->role || now.term != last->term) history_sample(h, now);
    *last = now;
}

/* A poll fails only at its timeout. So the sample also says when the node last had a known role. */
static void record_silence(struct polled_roles *p, struct history *h, uint64_t now_ns, uint8_t node) {
    struct sample silence = {now_ns, SAMPLE_NO_ANSWER, node, .text = NO_STRING};
    const struct role_span *latest = latest_span(p, node);
    if (p->node[node].last.kind == SAMPLE_NO_ANSWER) return;

    if (latest) {
        char text[48];
        snprintf(text, sizeof text, "{\"last_seen_ns\":%lu}", MIN(latest->to_ns, now_ns));
        silence.text = history_intern(h, text);
    }
    record_change(&p->node[node].last, h, silence);
}

void polled_roles_update(struct polled_roles *p, struct history *h, uint64_t now_ns, uint8_t node, uint32_t siblings,
                         const struct node_status *status) {
    struct polled_node *n = &p->node[node];
    const struct observation *seen = &status->seen;
    if (seen->has_role) p->telling |= siblings;
    for (; p->next_sample < h->samples_count; p->next_sample++) {
        const struct sample *s = &h->samples[p->next_sample];
        if (s->kind == SAMPLE_NODE_DOWN && s->time_ns) mark_down(p, s->node, s->time_ns);
    }
    if (!n->latest && !n->unseen_ns && !status->up) mark_down(p, node, 0); /* a spare place, or killed at once */

    if (is_down(latest_span(p, node))) {
        /* A node that says that it leads is not down, whatever `ready` waits for. */
        if (!status->up && !(seen->answers && status->role == ROLE_LEADER)) return;
        latest_span(p, node)->to_ns = n->unseen_ns = MAX(now_ns, latest_span(p, node)->from_ns);
    }

    if (seen->role_seen) {
        add_sighting(p, node, status);
        record_change(&n->last, h, (struct sample){now_ns, SAMPLE_ROLE, node, status->role, status->term, NO_STRING});
        return;
    }
    n->unseen_ns = now_ns;
    if (p->telling >> node & 1) record_silence(p, h, now_ns, node);
}

void polled_roles_free(struct polled_roles *p) {
    free(p->spans);
    *p = (struct polled_roles){};
}
