/* Tells the author of a target file which rules of a replicated log harrow checks, and what would add more. */
#pragma once

#include "base/cluster/node_state.h"

/* `named` is a mask of enum log_rule, and `given` one of enum state_field. Returns those of the rules that the fields
 * allow. */
uint32_t rules_active(uint32_t named, uint32_t given);
char *rule_advice(uint32_t named, uint32_t given); /* one or more lines; the caller frees them */
