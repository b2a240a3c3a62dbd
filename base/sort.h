/* Sorts large arrays of times. A long run has several for each operation, and qsort is too slow for its report. */
#pragma once

#include <stddef.h>

/* Sorts items by the uint64_t with which each begins. Equal items keep their order. */
void sort_by_u64(void *items, size_t count, size_t item_bytes);
