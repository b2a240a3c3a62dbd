/* The times in which a scenario multiplies the rate of its workload. */
#pragma once

#include <stdint.h>

#define SURGES_MAX 32u /* enough for a staircase; each request walks through the list */

struct surge {
    uint64_t from_ns, to_ns; /* to_ns is UINT64_MAX if the surge lasts to the end of the main phase */
    double factor;
};

struct surges { /* in the order of their times, which do not overlap */
    struct surge items[SURGES_MAX];
    uint32_t count;
};
