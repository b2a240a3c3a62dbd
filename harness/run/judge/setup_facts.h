/* Facts: the target, the settings and the machine. */
#pragma once

#include "history/history.h"

struct setup_facts {
    bool recorded;
};
