/* Facts: what the cluster did after the faults. */
#pragma once

#include "history/history.h"

struct recovery_facts {
    bool recorded;
};
