/* The planted bugs. */
#include "toy.h"

const struct mutant toy_mutants[] = {
    {"toy/no-view-fsync", "T1", "leader-isolation", "tells others of a view before it is on the disk", "made up",
     .unbarriered_mask = 1u << TOY_REPLICATE | 1u << TOY_BEHIND},
    {.id = nullptr},
};
