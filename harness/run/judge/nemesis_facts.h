/* Facts: what each nemesis did. */
#pragma once

#include "history/history.h"

struct nemesis_facts {
    bool recorded;
};
