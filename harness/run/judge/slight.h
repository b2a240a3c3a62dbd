/* What healthy machines do too, and what thus excuses no exit. */
#pragma once

#include "base/base.h"

#define SLIGHT_STALL_NS (10 * NS_PER_MS) /* healthy disks take this long; longer delays can add up to any timeout */
#define SLIGHT_SKEW_NS (10 * NS_PER_MS)  /* healthy clocks differ by this much */
