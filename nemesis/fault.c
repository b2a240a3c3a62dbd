/* Builds tables from the rows of faults.def, and combines the conditions of overlapping faults. */
#include "nemesis/fault.h"

const struct fault_kind_row fault_kinds[FAULT_KINDS] = {
#define FAULT_KIND(constant, name, colour, sentence) {name, colour, sentence},
#include "nemesis/faults.def"
};

const struct fault_field fault_fields[] = {
#define FAULT_FIELD(kind, member, name, unit, low, high, combination, needs, sentence)                                 \
    {FAULT_##kind, FAULT_##unit, name, sentence, offsetof(struct fault_spec, member), sizeof(FAULT_TYPE_##unit),       \
     low,          high},
#include "nemesis/faults.def"
};
const size_t fault_fields_count = sizeof fault_fields / sizeof *fault_fields;

/* Copies a field of any size into the low bytes of the result; harrow runs on little-endian machines only. */
int64_t fault_field_get(const struct fault_field *row, const struct fault_spec *spec) {
    int64_t value = 0;
    memcpy(&value, (const char *)spec + row->offset, row->size);
    return row->unit == FAULT_DRIFT ? (int32_t)value : value;
}

void fault_field_set(const struct fault_field *row, struct fault_spec *spec, int64_t value) {
    memcpy((char *)spec + row->offset, &value, row->size);
}

static void field_print(const struct fault_field *row, int64_t value, struct buffer *out) {
    buffer_printf(out, "%s%s", out->size ? ", " : "", row->name);
    switch (row->unit) {
    case FAULT_SWITCH:
    case FAULT_MOMENT: break;
    case FAULT_SHARE: buffer_printf(out, " %g%%", (double)value * 100 / PPM); break;
    case FAULT_SECONDS:
    case FAULT_OFFSET: buffer_printf(out, " %.4g s", (double)value / 1e9); break;
    case FAULT_NODES:
        for (; value; value &= value - 1) buffer_printf(out, " n%d", __builtin_ctzll((uint64_t)value) + 1);
        break;
    default: buffer_printf(out, " %ld", value);
    }
}

void fault_parameters_print(const struct fault_spec *spec, struct buffer *out) {
    const char *const texts[][2] = {
        {"message", spec->message}, {"filter", spec->filter}, {"program", spec->program}, {"settings", spec->settings}};
    for (const struct fault_field *row = fault_fields; row < fault_fields + fault_fields_count; row++)
        if (row->kind == spec->kind && fault_field_get(row, spec)) field_print(row, fault_field_get(row, spec), out);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (*texts[i][1]) buffer_printf(out, "%s%s %s", out->size ? ", " : "", texts[i][0], texts[i][1]);
    if (spec->nth) buffer_printf(out, ", nth %u", spec->nth);
}

int fault_kind_find(const char *name) {
    for (int i = 0; i < FAULT_KINDS; i++)
        if (strcmp(fault_kinds[i].name, name) == 0) return i;
    return -1;
}

uint32_t fault_needs(const struct fault_spec *spec) {
    uint32_t needs = 1u << spec->kind;
    if (spec->kind == FAULT_LINK && spec->filter[0]) needs |= FAULT_LINK_FILTERS;
    if (spec->message[0]) needs |= FAULT_AIMED;
    if (spec->settings[0]) needs |= FAULT_SETTINGS;
#define FAULT_FIELD(field_kind, member, name, unit, low, high, combination, field_needs, sentence)                     \
    if (spec->kind == FAULT_##field_kind && spec->member) needs |= field_needs;
#include "nemesis/faults.def"
    return needs;
}

const char *fault_capability(uint32_t needs) {
    static const char *const names[] = {
#define FAULT_KIND(constant, name, colour, sentence) name " faults",
#include "nemesis/faults.def"
        "link filters",
        "disks in FUSE (for disk.full, disk.rot, disk.read_error and disk.slow)",
        "faults aimed at messages (these need a bundled protocol in the simulator, or a node program)",
        "faults aimed at moments (these need a bundled protocol in the simulator, or logs.moments in the target file)",
        "restarts with another build or other settings (for a bundled protocol, these need --world local)",
        "restores into a new cluster (these need one machine, and a bundled protocol with a leader or `restore`)"};
    if (__builtin_ctz(needs) == FAULT_PREEMPT)
        return "preempt faults (these need a third-party system in simulated time)";
    return names[__builtin_ctz(needs)];
}

/* Each macro combines two values of a field; the `combination` column of faults.def selects the macro. */
#define COMBINE_ANY(a, b) ((a) || (b))
#define COMBINE_CHANCE(a, b) either_chance_ppm(a, b)
#define COMBINE_SUM(a, b) ((a) + (b))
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

void link_condition_begin(struct link_condition *c, uint64_t now_ns) {
    for (const struct fault_field *row = fault_fields; row < fault_fields + fault_fields_count; row++) {
        if (row->unit != FAULT_MOMENT) continue;
        uint64_t *moment = (uint64_t *)(void *)((char *)c + row->offset - offsetof(struct fault_spec, link));
        if (*moment) *moment = now_ns ? now_ns : 1;
    }
}

struct clock_condition clock_condition_add(struct clock_condition a, struct clock_condition b) {
#define CLOCK_FIELD(member, name, unit, low, high, combination, ...)                                                   \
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

struct preempt_condition preempt_condition_add(struct preempt_condition a, struct preempt_condition b) {
#define PREEMPT_FIELD(member, name, unit, low, high, combination, ...)                                                 \
    a.member = COMBINE_##combination(a.member, b.member);
#include "nemesis/faults.def"
    return a;
}
