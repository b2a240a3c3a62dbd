/* Observes what shows the shape of a third-party system (judge/shape.h), and finds the groups of requests. */
#include "harness/run/drive/drive.h"

#include "history/lists.h"

/* Whether a node that leads for the first time was a standby: it had run for a while when the first fault began. */
static bool was_standby(const struct runner *r, uint8_t node) {
    const struct polled_roles *p = &r->seen.roles;
    for (size_t i = 0; i < p->count && r->history->faults_count; i++)
        if (p->spans[i].node == node && p->spans[i].role != ROLE_DOWN)
            return p->spans[i].from_ns + PROMPT_NS <= r->history->faults[0].start_ns;
    return false;
}

void groups_observe(struct runner *r, uint8_t node, const struct node_status *s) {
    struct seen_shape *seen = &r->seen.shape;
    struct shape_evidence *e = &seen->evidence;
    bool names_leader = s->seen.answers && s->leader != NODE_NONE;
    seen->indices[node] = s->seen.has_index ? s->applied_index : 0;
    if (!names_leader && !s->seen.has_role && !s->seen.has_index) return;

    e->reported |= 1u << node;
    if (seen->indices[node]) seen->had_index |= 1u << node;
    if (names_leader || (s->seen.has_role && s->role != ROLE_LEADER)) e->followed |= 1u << node;
    if (s->seen.has_role) *(s->seen.is_learner ? &e->learned : &e->voted) |= 1u << node;
    if (names_leader || s->term) e->elects |= 1u << node;
    if (s->role == ROLE_LEADER && !(e->led >> node & 1) && was_standby(r, node)) e->followed |= 1u << node;
    if (s->role == ROLE_LEADER) e->led |= 1u << node;
    if (!seen->indices[node]) return;

    bool is_shared = false;
    EACH_PLACE(other, s->seen.group & seen->had_index & ~(1u << node))
        is_shared |= seen->indices[other] == seen->indices[node];
    seen->agreement[node] += is_shared ? 1 : -1;
}

struct shape_evidence shape_evidence_of(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    struct shape_evidence e = r->seen.shape.evidence;
    e.slots = first_nodes(w->nodes);
    e.present = e.slots & ~absent_nodes(r);
    e.asked = first_nodes(w->nodes - w->spares) & ~r->world->not_serving;
    e.is_one_cluster = r->target->services.count || runner_membership(r);

    const char *kinds[NODES_MAX] = {};
    EACH_PLACE(node, e.slots) {
        struct node_status status = r->world->ops->node_status(r->world, (uint8_t)node);
        const struct service *s = service_of_node(&r->target->services, node);
        kinds[node] = status.kind;
        e.named[node] = status.seen.group;
        e.hidden |= (uint32_t)(s && !s->serves) << node;
        e.with_several_leaders |= (uint32_t)target_of_node(r->target, node)->several_leaders << node;
        e.agreeing |= (uint32_t)(r->seen.shape.agreement[node] > 0) << node;
    }
    EACH_PLACE(node, e.slots)
        EACH_PLACE(other, e.slots) e.kinds[node] |= (uint32_t)(kinds[other] == kinds[node]) << other;
    return e;
}

struct shape current_shape(const struct runner *r) {
    if (r->target->known_store) return (struct shape){};
    struct shape_evidence e = shape_evidence_of(r);
    return shape_complete(&r->declared.shape, &e);
}

bool runner_describe_shape(const struct runner *r, struct buffer *out) {
    const struct shape *s = &r->last_shape;
    shape_describe(s, out);
    for (const struct shape_group *g = s->groups; g < s->groups + s->count; g++)
        if (!g->leaders || !g->duties[REQUEST_WRITE].is_declared) return true;
    return false;
}

bool runner_has_no_leader(const struct runner *r) {
    return shape_has_no_leader(&r->last_shape);
}

uint8_t group_of_key(struct runner *r, struct value key) {
    bool is_number = key.kind == VALUE_INT, is_new;
    if (!r->declared.shape.has_keys || !(is_number || (key.kind == VALUE_STRING && key.string != NO_STRING))) return 0;
    uint64_t *known = map64_put(&r->seen.shape.key_groups,
                                hash_mix(key.kind, is_number ? (uint64_t)key.integer : key.string), &is_new);
    if (!is_new) return (uint8_t)*known;

    struct third_party_value name = {THIRD_PARTY_INT, key.integer};
    if (!is_number)
        name = (struct third_party_value){THIRD_PARTY_STRING, .string = history_text_bytes(r->history, key.string)};
    int group = declared_group_of(&r->declared, name, &r->failure);
    if (group < 0) {
        r->halt = HALT_SCRIPT;
        world_stop(r->world);
    }
    *known = (uint8_t)(group + 1);
    return (uint8_t)*known;
}

/* The key of a step that is not an operation may be a prefix or a lease. */
uint8_t group_of_request(struct runner *r, const struct world_op *op) {
    const struct history *h = r->history;
    if (op->f != OP_TXN) return group_of_key(r, (struct value){.kind = VALUE_STRING, .string = op->key});
    uint8_t group = 0;
    for (uint32_t i = 0; i < list_size(op->argument); i++) {
        struct value step = list_element(h, op->argument, i);
        if (list_size(step) < 2 || operation_named(history_text(h, name_of_step(h, step))) >= OP_TXN) return 0;
        uint8_t own = group_of_key(r, list_element(h, step, 1));
        if (i > 0 && own != group) return 0;
        group = own;
    }
    return group;
}
