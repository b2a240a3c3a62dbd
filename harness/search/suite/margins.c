/* Collects what each run measured for the limits of its checks, so that a suite can show how near it came to them.
 *
 * The limits of a run do not fit into its pool_report, so they have a pipe of their own. A worker writes them before
 * its report, and the parent reads the pipe whenever it gets one. So a test has all its limits when it ends. */
#include "harness/search/suite/suite.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "reports/reports.h"

struct limit_message {
    uint32_t test;
    struct measured_limit limit;
};
static_assert(sizeof(struct limit_message) <= PIPE_BUF, "the messages of several workers must not mix");

int margins_open(struct suite *s) {
    if (pipe2(s->limits_pipe, O_CLOEXEC) == 0 && fcntl(s->limits_pipe[0], F_SETFL, O_NONBLOCK) == 0) return 0;
    return error_set(&s->error, "cannot create a pipe: %s", strerror(errno));
}

void margins_close(struct suite *s) {
    close(s->limits_pipe[0]);
    close(s->limits_pipe[1]);
}

void margins_send(const struct suite *s, uint32_t test, const struct run_result *r, json_t *log) {
    struct measured_limit limits[MEASURE_LIMITS_MAX];
    for (uint32_t i = 0, count = limits_of_checks(r->checks, r->checks_count, limits); i < count; i++) {
        struct limit_message message = {test, limits[i]};
        if (log) json_array_append_new(log, limit_to_json(&limits[i]));
        while (write(s->limits_pipe[1], &message, sizeof message) < 0 && errno == EINTR) continue;
    }
}

void margins_receive(const struct suite *s) {
    struct limit_message message;
    while (read(s->limits_pipe[0], &message, sizeof message) == sizeof message)
        column_add_limits(s->tests[message.test]->limits, &message.limit, 1);
    texts_free();
}

void margins_restore(struct test *t, const json_t *log) {
    for (size_t i = 0; i < json_array_size(log); i++) {
        struct measured_limit limit = limit_from_json(json_array_get(log, i));
        column_add_limits(t->limits, &limit, 1);
    }
}
