/* The settings of a scenario: the rows of settings.def. */
#pragma once

#include "harness/worlds/world.h"

enum setting_id {
#define SETTING(constant, ...) SETTING_##constant,
#include "harness/script/settings.def"
    SETTINGS_COUNT
};

struct setting_row {
    const char *name, *outer;
    bool settable;
};
extern const struct setting_row script_settings[SETTINGS_COUNT];
extern const char *const topology_names[TOPOLOGIES];
