/* Makes and changes the results of checks. */
#pragma once

#include "checkers/checkers.h"

/* Returns a copy that owns its memory, of a result that fields_from_json has read. */
struct check_result check_result_restore(const struct check_result *stored);
