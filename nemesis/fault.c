/* Builds tables from the rows of faults.def, finds what a fault affects, and combines overlapping faults. */
#include "nemesis/fault.h"

#include <errno.h>
#include <sys/param.h>

const struct fault_kind_row fault_kinds[FAULT_KINDS] = {
#define FAULT_KIND(constant, name, colour, traits) {name, colour, traits},
#include "nemesis/faults.def"
};

#define PLACE_OF(member, unit) offsetof(struct fault_spec, member), sizeof(FAULT_TYPE_##unit)

const struct fault_field fault_fields[] = {
#define FAULT_FIELD(kinds, member, name, unit, low, high, combination, needs)                                          \
    {kinds, needs, FAULT_##unit, name, PLACE_OF(member, unit), low, high},
#define AIM_FIELD(kinds, member, unit, low, high, needs)                                                               \
    {kinds, needs, FAULT_##unit, #member, PLACE_OF(member, unit), low, high, .aims = true},
#include "nemesis/faults.def"
};
const size_t fault_fields_count = sizeof fault_fields / sizeof *fault_fields;

/* Copies a field of any size into the low bytes of the result; harrow runs on little-endian machines only. */
int64_t fault_field_get(const struct fault_field *row, const struct fault_spec *spec) {
    int64_t value = 0;
    if (row->kinds >> spec->kind & 1) memcpy(&value, (const char *)spec + row->offset, row->size);
    return row->unit == FAULT_DRIFT ? (int32_t)value : value;
}

void fault_field_set(const struct fault_field *row, struct fault_spec *spec, int64_t value) {
    memcpy((char *)spec + row->offset, &value, row->size);
}

struct node_names node_names_of(uint32_t mask) {
    struct node_names names = {""};
    for (; mask; mask &= mask - 1)
        string_append(names.text, sizeof names.text, "%s%s", *names.text ? " " : "",
                      node_name((uint32_t)__builtin_ctz(mask)).text);
    return names;
}

static void field_print(const struct fault_field *row, const struct fault_spec *spec, struct buffer *out) {
    int64_t value = fault_field_get(row, spec);
    if (!value) return;
    buffer_printf(out, "%s%s", out->size ? ", " : "", row->name);
    if (spec->kind == FAULT_DISK && row->unit == FAULT_SECONDS && (uint64_t)value >= DISK_HANG_NS) {
        buffer_printf(out, " until the fault ends");
        return;
    }
    switch (row->unit) {
    case FAULT_SWITCH:
    case FAULT_MOMENT: break;
    case FAULT_SHARE: buffer_printf(out, " %g%%", (double)value * 100 / PPM); break;
    case FAULT_SECONDS:
    case FAULT_OFFSET: buffer_printf(out, " %.4g s", (double)value / 1e9); break;
    case FAULT_NODES: buffer_printf(out, " %s", node_names_of((uint32_t)value).text); break;
    case FAULT_TEXT: buffer_printf(out, " %s", (const char *)spec + row->offset); break;
    default: buffer_printf(out, " %ld", value);
    }
}

void fault_parameters_print(const struct fault_spec *spec, struct buffer *out) {
    EACH_FAULT_FIELD(row) field_print(row, spec, out);
}

int fault_kind_find(const char *name) {
    for (int i = 0; i < FAULT_KINDS; i++)
        if (strcmp(fault_kinds[i].name, name) == 0) return i;
    return -1;
}

uint32_t fault_needs(const struct fault_spec *spec) {
    uint32_t needs = 1u << spec->kind | (spec->link.corrupt_ppm || spec->link.damage_ppm ? FAULT_CORRUPTION : 0);
    if (fault_names_files(spec)) needs |= FAULT_DISK_FILES;
    EACH_FAULT_FIELD(row)
        if (row->needs && fault_field_get(row, spec)) needs |= row->needs;
    return needs;
}

void fault_add_probe_links(struct fault_spec *spec, uint32_t kubelet) {
    assert(kubelet < LINK_ENDS_MAX);
    spec->links[kubelet] |= spec->probe_requests;
    for (uint32_t node = 0; node < NODES_MAX; node++) spec->links[node] |= (spec->probe_replies >> node & 1) << kubelet;
}

static bool only_delays(const struct link_condition *c) {
    return !(c->cut || c->hold || c->loss_ppm || c->duplicate_ppm || c->reorder_ppm || c->late_ppm || c->corrupt_ppm ||
             c->damage_ppm || c->reset_ns || c->rate_bytes_per_s);
}

static enum fault_severity severity_of(const struct fault_spec *spec) {
    const int64_t slight_ns = 10 * NS_PER_MS, offset_ns = spec->clock.wall_offset_ns;
    if (kind_has(spec->kind, KIND_STOPS)) return SEVERITY_STOPS;
    switch (spec->kind) {
    case FAULT_CLOCK:
        if (spec->clock.drift_ppm) return SEVERITY_HINDERS;
        return -slight_ns <= offset_ns && offset_ns <= slight_ns ? SEVERITY_SLIGHT : SEVERITY_WALL_CLOCK;
    case FAULT_LINK:
        if (spec->link.cut || spec->link.hold) return SEVERITY_STOPS;
        if (is_http_fault(&spec->stream) || spec->stream.limit_bytes) return SEVERITY_HINDERS;
        return only_delays(&spec->link) && spec->link.delay_ns + spec->link.jitter_ns <= (uint64_t)slight_ns
                   ? SEVERITY_SLIGHT
                   : SEVERITY_HINDERS;
    default: return SEVERITY_HINDERS;
    }
}

static uint64_t outlasts_ns(uint64_t disk_delay_ns) {
    return disk_delay_ns < DISK_HANG_NS ? disk_delay_ns : 0;
}

/* Returns how long after a fault a correct program may still use a wrong answer, or wait for a missing one. */
static uint64_t names_lag_ns(const struct fault_spec *spec) {
    const uint64_t resolver_timeout_ns = 5 * NS_PER_S; /* the default of glibc, musl and Go */
    return spec->dns.hang ? resolver_timeout_ns : spec->kill.names_after_ns + DYNAMIC_TTL_S * NS_PER_S;
}

struct fault_scope fault_scope_of(const struct fault_spec *spec) {
    struct fault_scope scope = {.nodes = spec->nodes, .pauses = spec->kind == FAULT_PAUSE && !spec->program[0]};
    bool may_run = spec->program[0] || spec->kill.grace_ns || spec->kill.failed_starts || spec->kill.deletes;
    scope.crashes = spec->kind == FAULT_POWER || (spec->kind == FAULT_KILL && !may_run);
    scope.severity = severity_of(spec);
    scope.kind = (uint8_t)spec->kind;
    scope.changes_members = spec->kind == FAULT_MEMBERS;
    if (scope.changes_members) scope.nodes = spec->change.add | spec->change.learners | spec->change.remove;
    scope.destroys = (spec->kind == FAULT_KILL && spec->kill.forever) || kind_has(spec->kind, KIND_BYZANTINE);
    if (spec->kind == FAULT_DISK)
        scope.disk_delay_ns = outlasts_ns(spec->disk.sync_stall_ns) + outlasts_ns(spec->disk.io_delay_ns) +
                              MAX(outlasts_ns(spec->disk.read_delay_ns), outlasts_ns(spec->disk.write_delay_ns));
    scope.filters = fault_names_files(spec);
    scope.lingers_ns = scope.disk_delay_ns; /* an upper bound, which the injector replaces if the world can tell */
    if (spec->kind == FAULT_DNS || spec->kill.move || spec->kill.drop_names) scope.lingers_ns = names_lag_ns(spec);
    if (spec->kind != FAULT_LINK) return scope;
    memcpy(scope.links, spec->links, sizeof scope.links);
    scope.nodes |= spec->probe_requests | spec->probe_replies; /* a failed probe makes a pod unready, or stops it */
    scope.filters = fault_has_filter(spec) || spec->message[0] || spec->nth;
    scope.cuts = (spec->link.cut || spec->link.hold) && !scope.filters;
    scope.filters |= fault_needs(spec) & FAULT_STREAMS;
    if (scope.cuts) return scope;
    scope.lingers_ns = spec->link.delay_ns + spec->link.jitter_ns; /* a `late` message holds up no others */
    scope.lingers_ns += spec->stream.delay_ns;
    scope.queues = spec->link.rate_bytes_per_s != 0;
    return scope;
}

void sides_of(uint32_t nodes, const uint32_t *cut, uint32_t sides[NODES_MAX]) {
    uint32_t reach[NODES_MAX], all = (1u << nodes) - 1;
    for (uint32_t i = 0; i < nodes; i++) reach[i] = (all & ~cut[i]) | 1u << i;
    for (uint32_t via = 0; via < nodes; via++) /* the transitive closure */
        for (uint32_t i = 0; i < nodes; i++)
            if (reach[i] >> via & 1) reach[i] |= reach[via];
    for (uint32_t i = 0; i < nodes; i++) {
        sides[i] = 0;
        for (uint32_t j = 0; j < nodes; j++) sides[i] |= (reach[i] >> j & reach[j] >> i & 1) << j;
    }
}

/* Each macro combines two values of a field; the `combination` column of faults.def selects the macro. */
#define COMBINE_ANY(a, b) ((a) || (b))
#define COMBINE_CHANCE(a, b) either_chance_ppm(a, b)
#define COMBINE_SUM(a, b) ((a) + (b))
#define WALL_OFFSET_NS_MAX (WALL_OFFSET_S_MAX * (int64_t)NS_PER_S)
#define COMBINE_CAPPED(a, b) MAX(-WALL_OFFSET_NS_MAX, MIN((a) + (b), WALL_OFFSET_NS_MAX))
#define COMBINE_LEAST(a, b) stricter_limit(a, b)
#define COMBINE_LATEST(a, b) ((a) > (b) ? (a) : (b))

/* Returns the probability that at least one of two independent events occurs, in parts per million. */
static uint32_t either_chance_ppm(uint32_t a, uint32_t b) {
    return (uint32_t)(a + b - (uint64_t)a * b / PPM);
}

static uint64_t stricter_limit(uint64_t a, uint64_t b) { /* 0 means no limit */
    return a && (b == 0 || a < b) ? a : b;
}

struct link_condition link_condition_add(struct link_condition a, struct link_condition b) {
#define LINK_FIELD(member, name, unit, low, high, combination, ...)                                                    \
    a.member = COMBINE_##combination(a.member, b.member);
#include "nemesis/faults.def"
    return a;
}

struct disk_condition disk_condition_add(struct disk_condition a, struct disk_condition b) {
#define DISK_FIELD(member, name, unit, low, high, combination, ...)                                                    \
    a.member = COMBINE_##combination(a.member, b.member);
#include "nemesis/faults.def"
    return a;
}

/* After one ENOSYS from FUSE, Linux would let all later syncs succeed without passing them on. */
int disk_condition_errno(const struct disk_condition *c) {
    return c->error_number && c->error_number != ENOSYS ? (int)c->error_number : EIO;
}

void link_condition_begin(struct link_condition *c, uint64_t now_ns) {
    EACH_FAULT_FIELD(row) {
        if (row->unit != FAULT_MOMENT) continue;
        uint64_t *moment = (uint64_t *)(void *)((char *)c + row->offset - offsetof(struct fault_spec, link));
        if (*moment) *moment = now_ns ? now_ns : 1;
    }
}

void node_condition_add(struct node_condition *c, const struct fault_spec *spec) {
    c->down |= kind_has(spec->kind, KIND_KILLS) && spec->kill.failed_starts == 0;
    c->paused |= spec->kind == FAULT_PAUSE;
    if (spec->kind == FAULT_DISK && !fault_names_files(spec)) c->disk = disk_condition_add(c->disk, spec->disk);
#define NODE_FIELD(of_kind, member, name, unit, low, high, combination, ...)                                           \
    if (spec->kind == FAULT_##of_kind) c->member = (FAULT_TYPE_##unit)COMBINE_##combination(c->member, spec->member);
#define CLOCK_FIELD(member, ...) NODE_FIELD(CLOCK, clock.member, __VA_ARGS__)
#define PREEMPT_FIELD(member, ...) NODE_FIELD(PREEMPT, preempt.member, __VA_ARGS__)
#include "nemesis/faults.def"
}
