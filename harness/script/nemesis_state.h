/* The state of the nemeses. */
#pragma once

#include "harness/script/script.h"

bool script_was_cut_short(const struct script *s); /* whether a nemesis has not returned */

struct script_expectations { /* the results of the scenario's calls of expect() */
    bool written;            /* the text of the scenario calls expect() */
    uint64_t stated, held, failed;
    char failure[400]; /* describes the first failed expectation, which lasted from began_ns to failed_ns */
    uint64_t began_ns, failed_ns;
};
const struct script_expectations *script_expectations(const struct script *s);
const char *script_missed_event(const struct script *s); /* names the first timeline event not yet begun, or NULL */
const char *script_unfinished(const struct script *s);   /* names an operator's procedure that has not ended, or NULL */
uint64_t script_parts_waiting(const struct script *s);   /* counts the parts of staggered faults that have not begun */
