/* Keeps real time and real random numbers away from the libraries that the clients of a simulated run use.
 *
 * libcurl has many timers, and each version has others. Some have no option, such as the time for which it trusts an
 * idle connection. So this file defines the three functions with which libraries read a clock. The dynamic linker
 * prefers them to those of the C library, which they call unless the thread has entered a simulation. */
#define OPENSSL_SUPPRESS_DEPRECATED /* the alternative to RAND_set_rand_method is to write a whole provider */
#include "targets/runtime/modules/library_scope.h"

#include <dlfcn.h>
#include <openssl/rand.h>
#include <pthread.h>
#include <sys/time.h>
#include <time.h>

static thread_local const struct third_party_io *simulation;
static thread_local struct prng *random_source;

static int (*real_clock_gettime)(clockid_t clock, struct timespec *out);
static int (*real_gettimeofday)(struct timeval *out, void *zone);
static time_t (*real_time)(time_t *out);

/* Runs before main, since a signal handler may read a clock but not call dlsym. The constructor of a library can read
 * a clock even earlier. */
__attribute__((constructor)) static void find_real_clocks(void) {
    if (real_time) return;
    *(void **)&real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    *(void **)&real_gettimeofday = dlsym(RTLD_NEXT, "gettimeofday");
    *(void **)&real_time = dlsym(RTLD_NEXT, "time");
    assert(real_clock_gettime && real_gettimeofday && real_time);
}

/* No fault changes the clients' time of day, so it also serves as their monotonic clock. */
static struct timespec simulated_time(void) {
    uint64_t ns = simulation->wall_ns(simulation->ctx);
    return (struct timespec){(time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)};
}

int clock_gettime(clockid_t clock, struct timespec *out) {
    find_real_clocks();
    if (!simulation) return real_clock_gettime(clock, out);
    *out = simulated_time();
    return 0;
}

int gettimeofday(struct timeval *out, void *zone) {
    find_real_clocks();
    if (!simulation) return real_gettimeofday(out, zone);
    struct timespec now = simulated_time();
    TIMESPEC_TO_TIMEVAL(out, &now);
    return 0;
}

time_t time(time_t *out) {
    find_real_clocks();
    if (!simulation) return real_time(out);
    time_t now = simulated_time().tv_sec;
    if (out) *out = now;
    return now;
}

static int draw_bytes(unsigned char *out, int wanted) {
    if (!random_source) return RAND_OpenSSL()->bytes(out, wanted);
    for (int i = 0; i < wanted; i++) out[i] = (unsigned char)prng_next(random_source);
    return 1;
}

static int always_seeded(void) {
    return 1;
}

static void replace_generator(void) {
    static const RAND_METHOD method = {.bytes = draw_bytes, .pseudorand = draw_bytes, .status = always_seeded};
    RAND_set_rand_method(&method);
}

void library_enter(const struct third_party_io *io, struct prng *random) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (random) pthread_once(&once, replace_generator);
    simulation = io;
    random_source = random;
}

void library_leave(void) {
    library_enter(nullptr, nullptr);
}
