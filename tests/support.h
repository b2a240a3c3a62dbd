/* What tests of all kinds share: folders, lines, sorting. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/file.h"

/* Skips the running test. tests/run.sh sums up the skips by their reasons. */
#define skip_because(reason) (print_skip_reason(reason), skip())
void print_skip_reason(const char *reason);
/* Starts a case that takes seconds even in the default build. It is skipped with HARROW_TEST_BRIEF, which is set under
 * valgrind, and with the sanitizers except at night. */
#define skip_if_brief() (getenv("HARROW_TEST_BRIEF") ? skip_because("it takes too long in a slow variant") : (void)0)

/* Reads one line, without its newline, into line[size]; fails the test if it does not come in time. */
void read_line(int fd, char *line, size_t size);
/* A drawn test tries rounds(FULL) seeds from first_seed() on. FULL is its size in `make check-all`. The runner chooses
 * the first seed and the percentage; see tests/seeds.bash. */
uint32_t first_seed(void);
uint32_t rounds(uint32_t full);
void sort_u64(uint64_t *values, size_t count);
/* From now on the kernel answers this process as Linux 5.10 does: close_range cannot mark descriptors. 0 or -1. */
int refuse_close_range(void);
