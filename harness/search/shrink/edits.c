/* Defines the edits of a plan. Every removal or simplification makes progress, so that shrinking terminates. */
#include "harness/search/shrink/edits.h"

#include "harness/search/shrink/text.h"

#define PARTS_MAX 64u /* a long list is split into at most this many parts */

enum { REMOVED = UINT8_MAX, FOUNDERS_MIN = 3 /* smaller clusters are special cases */ };

uint32_t plan_founders(const struct plan *p) {
    return p->world.nodes - p->world.spares;
}

/* Returns the mask of the nodes that a fault hits or a change names. */
static uint32_t event_nodes(const struct journal_event *e) {
    uint32_t mask = e->spec.nodes;
    EACH_FAULT_FIELD(row)
        if (row->unit == FAULT_NODES) mask |= (uint32_t)fault_field_get(row, &e->spec);
    return mask;
}

static void event_drop_nodes(struct journal_event *e, uint32_t mask) {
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
    uint32_t links[ENDPOINTS_MAX] = {}, linked = 0;
    e->spec.nodes = renumber_mask(e->spec.nodes, numbers);
    EACH_FAULT_FIELD(row)
        if (row->unit == FAULT_NODES)
            fault_field_set(row, &e->spec, renumber_mask((uint32_t)fault_field_get(row, &e->spec), numbers));
    for (uint32_t from = 0; from < ENDPOINTS_MAX; from++)
        if (numbers[from] != REMOVED) linked |= links[numbers[from]] = renumber_mask(e->spec.links[from], numbers);
    memcpy(e->spec.links, links, sizeof links);
    if (c->via) c->via = numbers[c->via - 1] == REMOVED ? 0 : numbers[c->via - 1] + 1u;
    if (e->moment[0]) e->moment_node = numbers[e->moment_node];
    return (linked || event_nodes(e) || e->spec.of_clients) && !(e->moment[0] && e->moment_node == REMOVED);
}

void plan_renumber(struct plan *p, const uint8_t *numbers, uint32_t founders) {
    struct regions before = p->world.regions;
    uint32_t events = p->events_count, now = plan_founders(p);
    for (uint32_t i = 0; i < NODES_MAX; i++)
        if (numbers[i] < NODES_MAX) p->world.regions.of_node[numbers[i]] = before.of_node[i];
    p->events_count = 0;
    for (uint32_t i = 0; i < events; i++) {
        struct journal_event e = p->events[i];
        if (renumber_event(&e, numbers)) p->events[p->events_count++] = e;
    }
    for (struct plan_op *op = p->ops; op < plan_ops_end(p); op++) { /* each client keeps its first node */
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
    plan_renumber(p, numbers, founders);
}

static uint32_t changed_places(const struct plan *p) {
    uint32_t mask = 0;
    for (const struct journal_event *e = p->events; e < plan_events_end(p); e++)
        if (e->spec.kind == FAULT_MEMBERS) mask |= event_nodes(e);
    return mask;
}

static bool has_byzantine_nodes(const struct plan *p) {
    for (const struct journal_event *e = p->events; e < plan_events_end(p); e++)
        if (e->spec.kind == FAULT_LIE) return true;
    return p->world.twins;
}

static uint32_t count_founder_pairs(const struct plan *p) {
    if (p->origin->options.target->services.count) return 0; /* the target fixes their nodes */
    /* A smaller cluster tolerates fewer Byzantine nodes, so it could fail without the bug. */
    if (has_byzantine_nodes(p) && target_byzantine_max(p->origin->options.target, plan_founders(p))) return 0;
    return plan_is_standalone(p) && plan_founders(p) > FOUNDERS_MIN ? plan_founders(p) * plan_founders(p) : 0;
}

/* Removes two nodes from a cluster of odd size, or one node from a cluster of even size. If the members change, the
 * size at the start says little, so both are tried. */
static bool remove_founders(struct plan *p, uint32_t n) {
    uint32_t nodes = plan_founders(p), high = nodes - 1 - n / nodes, low = n % nodes;
    if (low > high || nodes - 1 - (low < high) < FOUNDERS_MIN) return false;
    if (!changed_places(p) && (low < high) != (nodes % 2 == 1)) return false;
    remove_places(p, 1u << high | 1u << low);
    return true;
}

static uint32_t count_spare_edits(const struct plan *p) {
    return plan_is_standalone(p) && p->world.spares > p->world.twins ? 1 + p->world.spares : 0;
}

/* Removes all spares that no change names (n = 0), or one spare, the last one first. */
static bool remove_spares(struct plan *p, uint32_t n) {
    uint32_t spares = first_nodes(p->world.nodes) & ~first_nodes(plan_founders(p));
    uint32_t mask = n ? 1u << (p->world.nodes - n) : spares & ~changed_places(p);
    remove_places(p, mask);
    return mask != 0;
}

/* Makes the nth spare a founder, in place of the first change that adds it. Removing that change alone would make the
 * later ones meaningless. */
static bool found_with_spare(struct plan *p, uint32_t n) {
    uint32_t founders = plan_founders(p), place = founders + n;
    struct journal_event *e = p->events, *end = plan_events_end(p);
    while (e < end && !((e->spec.change.add | e->spec.change.learners) >> place & 1)) e++;
    if (n >= p->world.spares || e == end) return false;
    event_drop_nodes(e, 1u << place);
    uint8_t numbers[ENDPOINTS_MAX];
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++)
        numbers[i] = (uint8_t)(i == place ? founders : i + (i >= founders && i < place));
    p->world.spares--;
    plan_renumber(p, numbers, founders);
    return true;
}

/* Returns the number of parts to try removing from a list: the whole list, its halves, its quarters, and so on down to
 * single items (delta debugging: Zeller and Hildebrandt, IEEE TSE 2002). */
static uint32_t count_list_parts(uint32_t count) {
    uint32_t parts = 1;
    while (parts < count && parts < PARTS_MAX) parts *= 2;
    return count ? 2 * parts - 1 : 0;
}

static bool remove_part(void *items, uint32_t *count, size_t size, uint32_t n) {
    uint32_t parts = 1u << (31 - __builtin_clz(n + 1)), part = n + 1 - parts;
    uint32_t from = part * *count / parts, to = (part + 1) * *count / parts;
    memmove((char *)items + from * size, (char *)items + to * size, (*count - to) * size);
    *count -= to - from;
    return from < to;
}

static uint32_t count_event_parts(const struct plan *p) {
    return count_list_parts(p->events_count);
}

static bool remove_events(struct plan *p, uint32_t n) {
    return remove_part(p->events, &p->events_count, sizeof *p->events, n);
}

static uint32_t count_events(const struct plan *p) {
    return p->events_count;
}

/* Removes all events of the nemesis whose first event is the nth. */
static bool remove_nemesis(struct plan *p, uint32_t n) {
    uint32_t nemesis = p->events[n].nemesis, count = p->events_count;
    for (uint32_t i = 0; i < n; i++)
        if (p->events[i].nemesis == nemesis) return false;
    p->events_count = n;
    for (uint32_t i = n; i < count; i++)
        if (p->events[i].nemesis != nemesis) p->events[p->events_count++] = p->events[i];
    return true;
}

static uint32_t one_if_episodes(const struct plan *p) {
    return p->events_count && p->events[0].episode != p->events[p->events_count - 1].episode;
}

/* A run of episodes ends in the one that fails, or soon after. */
uint32_t plan_failing_episode(const struct plan *p) {
    uint32_t last = 0;
    for (const struct journal_event *e = p->events; e < plan_events_end(p); e++)
        if (e->began_ns <= p->origin->violation_ns) last = e->episode;
    return last;
}

/* The earlier membership changes have made its cluster, so they stay. */
static bool keep_last_episode(struct plan *p, uint32_t n) {
    uint32_t count = p->events_count, last = plan_failing_episode(p);
    p->events_count = 0;
    for (uint32_t i = 0; i < count; i++)
        if (p->events[i].episode == last || (p->events[i].episode < last && p->events[i].spec.kind == FAULT_MEMBERS))
            p->events[p->events_count++] = p->events[i];
    return p->events_count < count;
}

static uint32_t count_setting_parts(const struct plan *p) {
    return count_list_parts(p->settings.count);
}

static bool remove_target_settings(struct plan *p, uint32_t n) {
    return remove_part(p->settings.items, &p->settings.count, sizeof *p->settings.items, n);
}

static uint32_t count_op_parts(const struct plan *p) {
    return count_list_parts(p->ops_count);
}

static bool remove_ops(struct plan *p, uint32_t n) {
    return remove_part(p->ops, &p->ops_count, sizeof *p->ops, n);
}

static uint32_t eight_changes(const struct plan *p) {
    return 8;
}

/* Removes every second operation, all reads, all non-reads, or the operations of half of the keys or clients. */
static bool remove_op_class(struct plan *p, uint32_t n) {
    uint32_t count = p->ops_count;
    p->ops_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct plan_op *op = &p->ops[i];
        const uint32_t traits[] = {i, p->origin->history->f[op->op] == OP_READ, op->key, op->client % plan_founders(p)};
        if (traits[n / 2] % 2 == n % 2) p->ops[p->ops_count++] = *op;
    }
    return p->ops_count < count;
}

bool plan_cut_after(struct plan *p, uint64_t time_ns) {
    if (time_ns >= p->time_ns) return false;
    time_ns = (time_ns / DECISECOND_NS + 1) * DECISECOND_NS;
    if (time_ns >= p->time_ns) return false;
    p->time_ns = time_ns;
    while (p->ops_count && p->ops[p->ops_count - 1].at_ns >= time_ns) p->ops_count--;
    while (p->events_count && p->events[p->events_count - 1].at_ns >= time_ns) p->events_count--;
    return true;
}

/* Shortens the run to the time at which its last execution ended (n = 0), or to n eighths of its length. */
static bool shorten_run(struct plan *p, uint32_t n) {
    return plan_cut_after(p, n == 0 ? p->end_ns : p->time_ns / 8 * n);
}

static uint64_t time_after_cut(uint64_t ns, uint64_t from_ns, uint64_t size_ns) {
    return ns <= from_ns ? ns : ns < from_ns + size_ns ? from_ns : ns - size_ns;
}

void plan_remove_time(struct plan *p, uint64_t from_ns, uint64_t size_ns) {
    uint32_t ops = p->ops_count, events = p->events_count;
    p->ops_count = p->events_count = 0;
    for (uint32_t i = 0; i < ops; i++) {
        struct plan_op op = p->ops[i];
        op.at_ns = time_after_cut(op.at_ns, from_ns, size_ns);
        if (op.at_ns != from_ns || ops <= 8) p->ops[p->ops_count++] = op;
    }
    for (uint32_t i = 0; i < events; i++) {
        struct journal_event e = p->events[i];
        uint64_t at_ns = time_after_cut(e.at_ns, from_ns, size_ns);
        if (e.lasts_ns != UINT64_MAX && !e.moment[0])
            e.lasts_ns = time_after_cut(e.at_ns + e.lasts_ns, from_ns, size_ns) - at_ns;
        e.at_ns = at_ns;
        if (e.lasts_ns) p->events[p->events_count++] = e;
    }
    p->time_ns -= size_ns;
}

/* Removes a half, a quarter or an eighth of the run's time, with its faults and operations. The first two election
 * timeouts are kept, so that a leader can be elected. */
static bool cut_time_span(struct plan *p, uint32_t n) {
    uint64_t first_ns = 2 * p->world.election_timeout_ns;
    if (p->time_ns <= first_ns || !p->has_timeline) return false;
    uint32_t parts = 1u << (31 - __builtin_clz(n + 2));
    uint64_t size_ns = (p->time_ns - first_ns) / parts / DECISECOND_NS * DECISECOND_NS,
             from_ns = first_ns + (n + 2 - parts) * size_ns;
    plan_remove_time(p, from_ns, size_ns);
    return size_ns >= 2 * DECISECOND_NS;
}

static uint32_t count_spans(const struct plan *p) {
    return 2 + 4 + 8;
}

static bool use_stable_random(struct plan *p, uint32_t n) {
    if (n > 0 || p->world.stable || !p->origin->options.target->runs_in_process) return false;
    return p->world.stable = true;
}

/* Leaves out the extra reads (n = 0), or the sessions and connections that are opened in advance (1). */
static bool remove_added_requests(struct plan *p, uint32_t n) {
    bool *added = n == 0 ? &p->world.extra_reads : &p->world.preconnect;
    if (n > 1 || !*added || !p->has_ops) return false;
    *added = false;
    return true;
}

static bool remove_regions(struct plan *p, uint32_t n) {
    if (n > 1 || !p->world.regions.count || p->origin->liveness) return false;
    p->world.regions.count = 0;
    if (n == 1) p->world.latency_ns = p->world.election_timeout_ns / 20;
    return plan_is_standalone(p);
}

static uint32_t count_event_pairs(const struct plan *p) {
    return p->events_count <= 12 ? p->events_count * p->events_count : 0;
}

/* Extends one fault to the end of a later fault of the same kind, and removes the later one. */
static bool merge_events(struct plan *p, uint32_t n) {
    struct journal_event *first = &p->events[n / p->events_count], *later = &p->events[n % p->events_count];
    if (later <= first || first->spec.kind != later->spec.kind || first->lasts_ns == UINT64_MAX) return false;
    first->lasts_ns = later->lasts_ns == UINT64_MAX ? UINT64_MAX : later->at_ns + later->lasts_ns - first->at_ns;
    memmove(later, later + 1, (size_t)(p->events + --p->events_count - later) * sizeof *later);
    return true;
}

const struct edit edit_episodes = {one_if_episodes, keep_last_episode};
const struct edit edit_nemeses = {count_events, remove_nemesis};
const struct edit edit_events = {count_event_parts, remove_events};
const struct edit edit_ops = {count_op_parts, remove_ops};
const struct edit edit_end = {eight_changes, shorten_run};
const struct edit edit_time_spans = {count_spans, cut_time_span};
const struct edit edit_spares = {count_spare_edits, remove_spares};
const struct edit edit_founders = {count_founder_pairs, remove_founders};
const struct edit edit_regions = {eight_changes, remove_regions};
const struct edit edit_target_settings = {count_setting_parts, remove_target_settings};

const struct edit *const edits_that_remove[] = {
    &edit_end,
    &(const struct edit){eight_changes, use_stable_random},
    &edit_regions,
    &edit_events,
    &edit_target_settings,
    &(const struct edit){eight_changes, remove_op_class},
    &edit_ops,
    &edit_spares,
    &(const struct edit){count_spare_edits, found_with_spare},
    &edit_founders,
    &edit_time_spans,
    &(const struct edit){count_event_pairs, merge_events},
    &(const struct edit){eight_changes, remove_added_requests},
    nullptr,
};

static uint32_t count_reset_steps(const struct plan *p) {
    return plan_is_standalone(p) && !p->origin->liveness ? SETTINGS_COUNT : 0;
}

/* Gives the settings of step n + 1 their defaults. */
static bool reset_settings(struct plan *p, uint32_t n) {
    bool changed = false;
    EACH_SETTING(row) {
        if (row->reset_step != n + 1) continue;
        changed |= !setting_is_default(row, &p->world);
        setting_reset(row, &p->world);
        if (row->id != SETTING_HEARTBEAT) continue;
        changed |= p->world.timeouts_given;
        p->world.timeouts_given = false;
    }
    return changed;
}

/* Uses a single client (n = 0), one client for each node (1), or the lowest numbers that keep each client on its node
 * (2). */
static bool renumber_clients(struct plan *p, uint32_t n) {
    if (n > 2 || !plan_is_standalone(p) || !p->has_ops || p->world.regions.count) return false;
    uint32_t before = p->world.clients, nodes = plan_founders(p), used[NODES_MAX] = {};
    uint32_t *numbers = xcalloc(before, sizeof *numbers);
    p->world.clients = 1;
    for (struct plan_op *op = p->ops; op < plan_ops_end(p); op++) {
        uint32_t home = n == 0 ? 0 : op->client % nodes, *number = &numbers[op->client];
        if (*number == 0) *number = 1 + home + (n == 2 ? nodes * used[home]++ : 0);
        if (*number > p->world.clients) p->world.clients = *number;
        op->client = *number - 1;
    }
    free(numbers);
    return p->world.clients < before && (n == 2 || p->origin->scenario->workload_config);
}

/* Renumbers the values from 1 (n = 0), or uses the key k0 for all operations (1). */
static bool simplify_values(struct plan *p, uint32_t n) {
    const struct history *h = p->origin->history;
    if (n > 1 || !p->origin->scenario->workload_config || !p->ops_count) return false;
    if (n == 0) return !p->renumbered && (p->renumbered = true);
    uint32_t first = 0, changed = 0;
    while (first < h->count && strcmp(history_text(h, h->key[first]), "k0") != 0) first++;
    for (struct plan_op *op = p->ops; op < plan_ops_end(p) && first < h->count; op++) {
        changed += op->key != h->key[first];
        op->key = h->key[first];
    }
    return changed;
}

enum { NON_FIELD_EDITS = NODES_MAX + 1 };

static uint32_t count_event_edits(const struct plan *p) {
    return p->events_count * (NON_FIELD_EDITS + (uint32_t)fault_fields_count);
}

/* Lets a fault last to the end, removes one of its nodes, or clears a field that says how strong it is. It stays
 * the same fault: "lost replies" without its loss would be a wrong name. */
static bool simplify_event(struct plan *p, uint32_t number) {
    struct journal_event *e = &p->events[number % p->events_count], before = *e;
    uint32_t n = number / p->events_count;
    if (n == 0 && !p->origin->liveness) e->lasts_ns = UINT64_MAX;
    if (n > 0 && n < NON_FIELD_EDITS && event_nodes(e) != 1u << (n - 1)) event_drop_nodes(e, 1u << (n - 1));
    if (n < NON_FIELD_EDITS) return e->lasts_ns != before.lasts_ns || event_nodes(e) != event_nodes(&before);
    const struct fault_field *row = &fault_fields[n - NON_FIELD_EDITS];
    fault_field_set(row, &e->spec, 0);
    const struct fault_call *call = fault_call_next(&before, nullptr);
    return !row->aims && row->unit != FAULT_NODES && fault_field_get(row, &before.spec) != 0 &&
           (!call || fault_call_next(e, nullptr) == call);
}

static bool round_time(uint64_t *ns, uint64_t precision_ns) {
    if (*ns == UINT64_MAX || *ns % precision_ns == 0 || *ns < precision_ns / 2) return false;
    *ns = (*ns + precision_ns / 2) / precision_ns * precision_ns;
    return true;
}

enum { PRECISION_COUNT = 4 };

static uint32_t count_roundings(const struct plan *p) {
    uint32_t items = p->events_count + p->ops_count;
    return PRECISION_COUNT * (1 + (items <= PARTS_MAX ? items : 0));
}

/* Rounds all times at once, and then the times of each event and operation. */
static bool round_times(struct plan *p, uint32_t n) {
    static const uint64_t precisions_ns[PRECISION_COUNT] = {DECISECOND_NS, 10 * NS_PER_MS, NS_PER_MS, 10 * NS_PER_US};
    uint64_t precision_ns = precisions_ns[n % PRECISION_COUNT];
    uint32_t only = n / PRECISION_COUNT, item = 0;
    bool changed = false;
    for (struct journal_event *e = p->events; e < plan_events_end(p); e++) {
        uint64_t *times[] = {&e->at_ns, &e->lasts_ns, &e->spec.link.delay_ns, &e->spec.link.late_ns};
        item++;
        for (size_t i = 0; i < 4 && (!only || only == item); i++) changed |= round_time(times[i], precision_ns);
    }
    for (struct plan_op *op = p->ops; op < plan_ops_end(p); op++)
        if (only == ++item || !only) changed |= round_time(&op->at_ns, precision_ns);
    plan_sort(p);
    return changed;
}

const struct edit edit_world_settings = {count_reset_steps, reset_settings};
const struct edit edit_clients = {eight_changes, renumber_clients};
const struct edit edit_values = {eight_changes, simplify_values};
const struct edit edit_times = {count_roundings, round_times};

const struct edit *const edits_that_simplify[] = {
    &edit_world_settings, &edit_clients, &edit_values, &(const struct edit){count_event_edits, simplify_event},
    &edit_times,          nullptr};

static bool lengthen_run(struct plan *p, uint32_t n) {
    p->time_ns += DECISECOND_NS << n;
    return true;
}

enum { OPS_ADDED_MAX = 32 };

static uint32_t count_added_ops(const struct plan *p) {
    uint32_t ops = p->origin->history->count;
    return !p->has_ops ? 0 : ops < OPS_ADDED_MAX ? ops : OPS_ADDED_MAX;
}

/* Appends the first n + 1 operations of the original run, one after another, except those that the plan already has. */
static bool add_ops(struct plan *p, uint32_t n) {
    const struct history *h = p->origin->history;
    uint32_t before = p->ops_count;
    p->ops = xrealloc(p->ops, (before + n + 1) * sizeof *p->ops);
    p->time_ns += 2 * p->world.election_timeout_ns;
    for (uint32_t op = 0; op <= n; op++) {
        bool listed = !history_is_load(h, op);
        for (uint32_t i = 0; i < before; i++) listed |= p->ops[i].op == op;
        if (listed) continue;
        p->ops[p->ops_count++] = (struct plan_op){p->time_ns, h->process[op] % p->world.clients, h->key[op], op};
        p->time_ns += DECISECOND_NS;
    }
    return p->ops_count > before;
}

const struct edit *const edits_that_add[] = {&(const struct edit){eight_changes, lengthen_run},
                                             &(const struct edit){count_added_ops, add_ops}, nullptr};
