/* Remembers which node of a third-party system has served which kind of request on which key. That is what the system
 * owes after the faults, whatever its shape. */
#include "harness/run/drive/drive.h"

#include "history/lists.h"

static uint64_t hash_of(size_t kind, struct value key) {
    uint64_t word = key.kind == VALUE_STRING ? key.string : key.kind == VALUE_INT ? (uint64_t)key.integer : 0;
    return hash_mix(hash_u64(kind << 8 | key.kind), word);
}

uint16_t request_kind_function(const struct history *h, const struct request_kind *k) {
    return k->step == NO_STRING ? k->f : operation_named(history_text(h, k->step));
}

/* Returns nil unless the request is a known operation on one key. */
static struct value key_of(const struct history *h, const struct request_kind *k, uint32_t key, struct value argument) {
    if (request_kind_function(h, k) >= OP_TXN) return VALUE_OF_NIL;
    if (k->step == NO_STRING) return (struct value){.kind = VALUE_STRING, .string = key};
    return list_size(argument) > 1 ? list_element(h, argument, 1) : VALUE_OF_NIL;
}

const struct served_key *served_key_find(const struct runner *r, size_t kind, struct value key) {
    const uint64_t *at = map64_get(&r->seen.served.index, hash_of(kind, key));
    return at ? &r->seen.served.keys[*at] : nullptr;
}

static struct served_key *find_or_add(struct served_keys *s, size_t kind, struct value key) {
    bool is_new;
    uint64_t *at = map64_put(&s->index, hash_of(kind, key), &is_new);
    if (is_new) {
        ARRAY_ROOM(s->keys, s->count, s->capacity);
        s->keys[ *at = s->count++] = (struct served_key){.kind = kind, .key = key};
    }
    return &s->keys[*at];
}

static bool is_slight(const struct runner *r, uint32_t fault) {
    return r->injector.base.scopes[fault].severity == SEVERITY_SLIGHT;
}

/* Whether the system still shows how it serves by itself: no fault has begun since its first answer. If so, sets the
 * mask of the nodes that an earlier fault has hit, or whose links it has. */
static bool is_undisturbed(const struct runner *r, uint32_t *hit) {
    *hit = 0;
    for (uint32_t i = 0; i < r->history->faults_count; i++) {
        const struct fault_scope *scope = &r->injector.base.scopes[i];
        if (is_slight(r, i)) continue;
        if (r->history->faults[i].start_ns >= r->seen.served.first_answer_ns) return false;
        *hit |= scope->nodes;
        for (uint32_t from = 0; from < ENDPOINTS_MAX; from++)
            *hit |= scope->links[from] ? scope->links[from] | 1u << from : 0;
    }
    return true;
}

void served_keys_record(struct runner *r, const struct request_kind *k, struct value argument,
                        const struct completion *c) {
    if (r->target->known_store) return;
    const struct requests *q = &r->seen.requests;
    const struct request *request = &q->log[q->open[c->client].index];
    struct served_keys *s = &r->seen.served;
    struct service_pattern *pattern = &r->seen.shape.evidence.patterns[k->class];
    struct value name = key_of(r->history, k, q->open[c->client].op.key, argument);
    size_t kind = (size_t)(k - q->kinds);
    if (!s->count) s->first_answer_ns = request->served ? now_ns(r) : UINT64_MAX;
    uint32_t hit;
    bool is_calm = is_undisturbed(r, &hit);
    /* A failure says nothing about its node while no other node serves either. */
    bool turned_away = request->served ? request->first_node != c->node : pattern->serving != 0;
    if (is_calm && turned_away && request->first_node < NODES_MAX)
        pattern->turned_away |= 1u << request->first_node & ~hit;
    if (!request->served) {
        if (served_key_find(r, kind, name)) find_or_add(s, kind, name)->failures++;
        return;
    }

    struct served_key *key = find_or_add(s, kind, name);
    s->overwrites |= key->nodes && request_kind_function(r->history, k) == OP_WRITE;
    if (is_calm) {
        if (!(pattern->serving >> c->node & 1)) pattern->turned_away &= ~(1u << c->node); /* it was still starting */
        pattern->returns += pattern->serving >> c->node & 1 && pattern->last_node != c->node;
        pattern->shared_key |= key->key.kind == VALUE_NIL || key->nodes & ~(1u << c->node);
        pattern->last_node = c->node;
        pattern->serving |= 1u << c->node;
        pattern->took_turns |= key->key.kind != VALUE_NIL && key->nodes >> c->node & 1 && key->last_node != c->node;
    }
    key->argument = argument;
    key->nodes |= 1u << c->node;
    s->nodes |= 1u << c->node;
    key->sent_ns = request->sent_ns;
    key->order = ++s->last_order;
    key->failures = 0;
    key->last_node = c->node;
    key->in_final_phase = r->loop.final_phase;
}
