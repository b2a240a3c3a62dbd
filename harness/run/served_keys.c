/* Remembers which node of a third-party system has served which kind of request on which key. That is what the system
 * owes after the faults, whatever its shape. */
#include "harness/run/internal.h"

#include "history/lists.h"

static uint64_t hash_of(size_t kind, struct value key) {
    uint64_t word = key.kind == VALUE_STRING ? key.string : key.kind == VALUE_INT ? (uint64_t)key.integer : 0;
    return hash_mix(hash_u64(kind << 8 | key.kind), word);
}

uint16_t request_kind_function(const struct history *h, const struct request_kind *k) {
    return k->step == NO_STRING ? k->f : operation_named(history_text(h, k->step));
}

/* Returns nil unless the request is a known operation on one key. */
static struct value key_of(const struct history *h, const struct request_kind *k) {
    if (request_kind_function(h, k) >= OP_TXN) return VALUE_OF_NIL;
    if (k->step == NO_STRING) return (struct value){.kind = VALUE_STRING, .string = k->key};
    return list_size(k->argument) > 1 ? list_element(h, k->argument, 1) : VALUE_OF_NIL;
}

const struct served_key *served_key_find(const struct runner *r, size_t kind, struct value key) {
    const uint64_t *at = map64_get(&r->recovery.served.index, hash_of(kind, key));
    return at ? &r->recovery.served.keys[*at] : NULL;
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

void served_keys_record(struct runner *r, const struct request_kind *k, const struct completion *c) {
    if (r->target->known_store) return;
    const struct requests *q = &r->seen.requests;
    const struct request *request = &q->log[q->open[c->client].index];
    struct served_keys *s = &r->recovery.served;
    struct service_pattern *pattern = &s->before_faults[k->class];
    bool is_calm = r->history->faults_count == 0;
    if (is_calm && (!request->served || request->first_node != c->node)) pattern->turned_away = true;
    if (!request->served) return;

    struct served_key *key = find_or_add(s, (size_t)(k - q->kinds), key_of(r->history, k));
    if (is_calm) {
        pattern->serving |= 1u << c->node;
        pattern->took_turns |= key->key.kind != VALUE_NIL && key->nodes >> c->node & 1 && key->last_node != c->node;
    }
    key->argument = k->argument;
    key->nodes |= 1u << c->node;
    key->last_node = c->node;
    key->in_final_phase = r->loop.final_phase;
}

/* That a majority has served does not suffice: each node may have had its own shard, or its own time as the leader. */
bool any_node_serves(const struct runner *r, enum request_class class) {
    const struct world_config *w = &r->scenario->world;
    const struct service_pattern *p = &r->recovery.served.before_faults[class];
    uint32_t asked = first_nodes(w->nodes - w->spares) & ~r->world->not_serving;
    return 2 * mask_count(p->serving) > mask_count(asked) && (p->took_turns || !p->turned_away);
}
