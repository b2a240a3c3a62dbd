/* The settings that a scenario can give, as the rows of settings.def describe them. */
#pragma once

#include "harness/worlds/world.h"

enum setting_id {
#define SETTING(constant, ...) SETTING_##constant,
#define OWN_SETTING SETTING
#include "harness/worlds/settings.def"
    SETTINGS_COUNT
};

/* How a scenario writes the value, and the type of its member. */
enum setting_form {
    FORM_SWITCH,  /* bool */
    FORM_COUNT,   /* uint32_t */
    FORM_CHOICE,  /* an enum; the scenario gives one of the row's `choices` */
    FORM_SECONDS, /* uint64_t nanoseconds */
    FORM_COST,    /* uint64_t picoseconds */
    FORM_SYNC,    /* this form and the following ones are for one setting each */
    FORM_WRITEBACK,
    FORM_PINNED,
    FORM_BANDWIDTH,
    FORM_LEADER,
    FORM_PRESET,
    FORM_REGIONS,
    FORM_OWN, /* a field of the scenario's own table */
};

/* Where a setting is applied; elsewhere the result of a run says that it was not. */
enum setting_scope {
    SCOPE_EVERYWHERE,
    SCOPE_BUNDLED,   /* bundled protocols, in any world */
    SCOPE_SIMULATOR, /* bundled protocols in the simulator */
    SCOPE_COSTS,     /* the same, unless all costs are 0 */
    SCOPE_FUSE,      /* processes whose disks are in FUSE */
    SCOPE_KERNEL,    /* processes on the simulated kernel */
    SCOPE_NODE_PROGRAMS,
    SCOPE_VARIES, /* the check "settings" has a rule for this setting */
};

struct setting_row {
    enum setting_id id;
    const char *table, *name; /* `table` is NULL for the scenario's own table */
    size_t offset, size;      /* of the member in struct world_config; the size is 0 if there is none */
    enum setting_form form;
    enum setting_scope scope;
    double low, high;
    uint32_t reset_step;
    bool not_settable; /* --set does not know it */
    const char *const *choices;
};
extern const struct setting_row script_settings[SETTINGS_COUNT];
#define EACH_SETTING(row)                                                                                              \
    for (const struct setting_row *row = script_settings; row < script_settings + SETTINGS_COUNT; row++)

extern const char *const topology_names[TOPOLOGIES];
extern const double measured_costs[COSTS]; /* the preset "measured", in seconds */
const struct world_config *script_default_world(void);

bool setting_is_in(const struct setting_row *row, const char *table);
uint64_t setting_get(const struct setting_row *row, const struct world_config *w);
void setting_set(const struct setting_row *row, struct world_config *w, uint64_t value);
bool setting_is_default(const struct setting_row *row, const struct world_config *w);
void setting_reset(const struct setting_row *row, struct world_config *w);
