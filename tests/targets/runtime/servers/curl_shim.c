/* For LD_PRELOAD. Gives any libcurl the behaviour of 8.22, which reuses a connection without looking whether it is
 * closed. Also prints the clocks as libcurl and OpenSSL see them. */
#include <curl/curl.h>
#include <dlfcn.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/time.h>
#include <time.h>

#define REAL(function) ((__typeof__(&function))dlsym(RTLD_NEXT, #function))

static _Thread_local bool is_choosing_connection;

static void print_clocks(const char *function) {
    struct timespec monotonic;
    struct timeval day;
    clock_gettime(CLOCK_MONOTONIC_RAW, &monotonic);
    gettimeofday(&day, NULL);
    fprintf(stderr, "clocks %s %ld %ld %ld\n", function, time(NULL), monotonic.tv_nsec, day.tv_usec);
}

int SSL_connect(void *ssl) {
    print_clocks(__func__);
    return REAL(SSL_connect)(ssl);
}

CURLMcode curl_multi_timeout(CURLM *multi, long *ms) {
    print_clocks(__func__);
    return REAL(curl_multi_timeout)(multi, ms);
}

CURLMcode curl_multi_add_handle(CURLM *multi, CURL *easy) {
    print_clocks(__func__);
    is_choosing_connection = true;
    return REAL(curl_multi_add_handle)(multi, easy);
}

CURLMcode curl_multi_perform(CURLM *multi, int *running) {
    print_clocks(__func__);
    CURLMcode result = REAL(curl_multi_perform)(multi, running);
    is_choosing_connection = false;
    return result;
}

/* Only libcurl asks for POLLPRI. */
int poll(struct pollfd *fds, nfds_t count, int timeout_ms) {
    if (is_choosing_connection && count == 1 && (fds->events & (POLLPRI | POLLOUT)) == POLLPRI) return fds->revents = 0;
    return REAL(poll)(fds, count, timeout_ms);
}
