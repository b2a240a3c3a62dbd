/* The time limits of checks, measured in work instead of real time. */
#pragma once

#include <stdbool.h>

/* While this is on, the checks of the calling thread use a clock that advances only with the steps that they take. A
 * check then gives the same result on every machine and under every load. */
void checks_use_work_clock(bool on);
/* Lifts all time limits from the checks of the calling thread, until its next call of checks_use_work_clock. */
void checks_stop_clock(void);
