/* Limits of the bundled store that a scenario can lower, so that a short run reaches them. 0 means the usual limit. All
 * replicas must have the same, since the limits decide the results of commands. */
#pragma once

#include <stdint.h>

struct store_limits {
    uint32_t sessions;
    uint32_t result_bytes; /* that all sessions together keep for retries */
    uint32_t leases;
    uint32_t changes, change_bytes; /* that are kept for watches */
    uint32_t answer_bytes;          /* of the changes in one answer to a watch */
    uint32_t value_bytes;           /* also of a list, and of the answer to a range */
};
