/* What tests of all kinds share: folders, lines, sorting. */
#include "tests/support.h"

#include <errno.h>
#include <poll.h>
#include <seccomp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { PATIENCE_MS = 60000, CLOSE_RANGE_NUMBER = 436 /* on every architecture */ };
enum { SETTING_MAX = 999999999 }; /* so that the last seed of a test fits an int */

void print_skip_reason(const char *reason) {
    printf("# skipped: %s\n", reason);
    fflush(stdout);
}

void read_line(int fd, char *line, size_t size) {
    struct pollfd f = {.fd = fd, .events = POLLIN};
    size_t length = 0;
    do {
        assert_true(length + 1 < size);
        assert_int_equal(poll(&f, 1, PATIENCE_MS), 1);
        assert_int_equal(read(fd, line + length, 1), 1);
    } while (line[length++] != '\n');
    line[length - 1] = 0;
}

static int by_value(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

void sort_u64(uint64_t *values, size_t count) {
    qsort(values, count, sizeof *values, by_value);
}

static uint32_t setting(const char *name, uint32_t fallback) {
    const char *text = getenv(name);
    if (!text || !*text) return fallback;
    char *end;
    unsigned long value = strtoul(text, &end, 10);
    if (*end || value < 1 || value > SETTING_MAX) {
        fprintf(stderr, "%s must be a number from 1 to %d, not '%s'\n", name, SETTING_MAX, text);
        exit(254);
    }
    return (uint32_t)value;
}

uint32_t first_seed(void) {
    return setting("HARROW_TEST_SEED", 1);
}

uint32_t rounds(uint32_t full) {
    return (uint32_t)(((uint64_t)full * setting("HARROW_TEST_PERCENT", 100) + 99) / 100);
}

int refuse_close_range(void) {
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    bool loaded =
        filter && !seccomp_rule_add(filter, SCMP_ACT_ERRNO(EINVAL), CLOSE_RANGE_NUMBER, 0) && !seccomp_load(filter);
    seccomp_release(filter);
    return loaded && syscall(CLOSE_RANGE_NUMBER, 50, 50, 0) == -1 ? 0 : -1;
}
