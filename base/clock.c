/* Clocks as one number of nanoseconds. */
#include "base/clock.h"

#include <sys/resource.h>

#include "base/base.h"

uint64_t clock_ns(clockid_t clock) {
    struct timespec t;
    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

uint64_t monotonic_ns(void) {
    return clock_ns(CLOCK_MONOTONIC);
}

uint64_t ended_children_ns(void) {
    struct rusage used;
    getrusage(RUSAGE_CHILDREN, &used);
    uint64_t seconds = (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec);
    return seconds * NS_PER_S + (uint64_t)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) * NS_PER_US;
}

size_t first_at_or_after(const uint64_t *times_ns, size_t count, uint64_t at_ns) {
    BISECT(size_t, at, 0, count, times_ns[at] < at_ns);
    return at;
}
