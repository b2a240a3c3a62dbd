/* Facts: how nodes ended, and which failures they reported. */
#pragma once

#include "history/history.h"

struct exit_facts {
    bool recorded;
};
