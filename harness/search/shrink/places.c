/* Defines the edits of a plan that remove or renumber the places of the cluster. */
#include "harness/search/internal.h"

enum { REMOVED = UINT8_MAX, FOUNDERS_MIN = 3 /* smaller clusters are special cases */ };

uint32_t plan_founders(const struct plan *p) {
    return p->world.nodes - p->world.spares;
}

uint32_t event_nodes(const struct journal_event *e) {
    uint32_t mask = e->spec.nodes;
    EACH_FAULT_FIELD(row)
        if (row->unit == FAULT_NODES) mask |= (uint32_t)fault_field_get(row, &e->spec);
    return mask;
}

void event_drop_nodes(struct journal_event *e, uint32_t mask) {
    e->spec.nodes &= ~mask;
    EACH_FAULT_FIELD(row)
        if (row->unit == FAULT_NODES) fault_field_set(row, &e->spec, fault_field_get(row, &e->spec) & ~mask);
}

static uint32_t renumber_mask(uint32_t mask, const uint8_t *numbers) {
    uint32_t out = 0;
    EACH_PLACE(endpoint, mask)
        if (numbers[endpoint] != REMOVED) out |= 1u << numbers[endpoint];
    return out;
}

/* Returns false if nothing is left of the event. */
static bool renumber_event(struct journal_event *e, const uint8_t *numbers) {
    struct change_condition *c = &e->spec.change;
    uint32_t links[ENDPOINTS_MAX] = {0}, linked = 0;
    e->spec.nodes = renumber_mask(e->spec.nodes, numbers);
    EACH_FAULT_FIELD(row)
        if (row->unit == FAULT_NODES)
            fault_field_set(row, &e->spec, renumber_mask((uint32_t)fault_field_get(row, &e->spec), numbers));
    for (uint32_t from = 0; from < ENDPOINTS_MAX; from++)
        if (numbers[from] != REMOVED) linked |= links[numbers[from]] = renumber_mask(e->spec.links[from], numbers);
    memcpy(e->spec.links, links, sizeof links);
    if (c->via) c->via = numbers[c->via - 1] == REMOVED ? 0 : numbers[c->via - 1] + 1u;
    if (e->moment[0]) e->moment_node = numbers[e->moment_node];
    return (linked || event_nodes(e)) && !(e->moment[0] && e->moment_node == REMOVED);
}

/* Gives each endpoint its new number. The caller has changed the plan's size; `founders` is their former count. */
static void renumber(struct plan *p, const uint8_t *numbers, uint32_t founders) {
    struct regions before = p->world.regions;
    uint32_t events = p->events_count, now = plan_founders(p);
    for (uint32_t i = 0; i < RUN_NODES_MAX; i++)
        if (numbers[i] < RUN_NODES_MAX) p->world.regions.of_node[numbers[i]] = before.of_node[i];
    p->events_count = 0;
    for (uint32_t i = 0; i < events; i++) {
        struct journal_event e = p->events[i];
        if (renumber_event(&e, numbers)) p->events[p->events_count++] = e;
    }
    for (struct plan_op *op = p->ops; op < p->ops + p->ops_count; op++) { /* each client keeps its first node */
        uint32_t home = op->client % founders;
        op->client = op->client / founders * now + (numbers[home] == REMOVED ? home : numbers[home]) % now;
        if (op->client >= p->world.clients) p->world.clients = op->client + 1;
    }
}

static void remove_places(struct plan *p, uint32_t mask) {
    uint8_t numbers[ENDPOINTS_MAX], next = 0;
    uint32_t founders = plan_founders(p);
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) numbers[i] = mask >> i & 1 ? REMOVED : next++;
    p->world.nodes -= mask_count(mask);
    p->world.spares -= mask_count(mask >> founders);
    renumber(p, numbers, founders);
}

static uint32_t changed_places(const struct plan *p) {
    uint32_t mask = 0;
    for (const struct journal_event *e = p->events; e < p->events + p->events_count; e++)
        if (e->spec.kind == FAULT_MEMBERS) mask |= event_nodes(e);
    return mask;
}

uint32_t count_founder_pairs(const struct plan *p) {
    return plan_is_standalone(p) && plan_founders(p) > FOUNDERS_MIN ? plan_founders(p) * plan_founders(p) : 0;
}

/* Removes two nodes from a cluster of odd size, or one node from a cluster of even size. If the members change, the
 * size at the start says little, so both are tried. */
bool remove_founders(struct plan *p, uint32_t n) {
    uint32_t nodes = plan_founders(p), high = nodes - 1 - n / nodes, low = n % nodes;
    if (low > high || nodes - 1 - (low < high) < FOUNDERS_MIN) return false;
    if (!changed_places(p) && (low < high) != (nodes % 2 == 1)) return false;
    remove_places(p, 1u << high | 1u << low);
    return true;
}

uint32_t count_spare_edits(const struct plan *p) {
    return plan_is_standalone(p) && p->world.spares ? 1 + p->world.spares : 0;
}

/* Removes all spares that no change names (n = 0), or one spare, the last one first. */
bool remove_spares(struct plan *p, uint32_t n) {
    uint32_t spares = first_nodes(p->world.nodes) & ~first_nodes(plan_founders(p));
    uint32_t mask = n ? 1u << (p->world.nodes - n) : spares & ~changed_places(p);
    remove_places(p, mask);
    return mask != 0;
}

/* Makes the nth spare a founder, in place of the first change that adds it. Removing that change alone would make the
 * later ones meaningless. */
bool found_with_spare(struct plan *p, uint32_t n) {
    uint32_t founders = plan_founders(p), place = founders + n;
    struct journal_event *e = p->events, *end = e + p->events_count;
    while (e < end && !((e->spec.change.add | e->spec.change.learners) >> place & 1)) e++;
    if (n >= p->world.spares || e == end) return false;
    event_drop_nodes(e, 1u << place);
    uint8_t numbers[ENDPOINTS_MAX];
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++)
        numbers[i] = (uint8_t)(i == place ? founders : i + (i >= founders && i < place));
    p->world.spares--;
    renumber(p, numbers, founders);
    return true;
}
