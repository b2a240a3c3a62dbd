/* Facts: what the workload has tested. */
#pragma once

#include "history/history.h"

struct load_facts {
    bool recorded;
};
