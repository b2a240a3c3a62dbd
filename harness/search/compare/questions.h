/* Private to harness/search/compare/: the questions of `harrow tradeoffs`. */
#pragma once

#include "reports/tradeoffs.h"

extern const struct question questions[];
extern const uint32_t questions_count;
