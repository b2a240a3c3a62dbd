/* Tests whether the simulated kernel works on this machine, with a program that sleeps for an hour. */
#include <sys/wait.h>
#include <unistd.h>

#include "harness/kernel/internal.h"

#define PROBE_SLEEP_S 3600

struct probe {
    struct kernel *k;
    struct error why;
    bool over;
};

static void start_sleep(void *ctx, uint64_t payload) {
    static const char *const argv[] = {"sleep", "3600", NULL}, *const environment[] = {NULL};
    struct probe *t = ctx;
    struct kernel_program p = {
        .path = "/bin/sleep", .argv = argv, .environment = environment, .directory = "/", .output = STDERR_FILENO};
    if (kernel_start(t->k, 0, &p, &t->why)) t->over = true;
}

static bool ignore_idle(void *ctx) {
    return false;
}

static void on_sleep_exit(void *ctx, uint8_t host, uint8_t number, int status) {
    struct probe *t = ctx;
    t->over = true;
    if (status != 0 || kernel_now(t->k) / NS_PER_S != PROBE_SLEEP_S)
        error_set(&t->why, "a program that sleeps for an hour ended after %lu simulated seconds with status %d",
                  kernel_now(t->k) / NS_PER_S, WEXITSTATUS(status));
}

const char *kernel_unavailable(void) {
    static struct probe t;
    t = (struct probe){0};
    struct kernel_events events = {.ctx = &t, .on_time = start_sleep, .on_idle = ignore_idle, .on_exit = on_sleep_exit};
    struct kernel_options o = {.hosts = 1, .folder = "", .events = &events};
    t.k = kernel_new(&o, &t.why);
    if (t.k) {
        kernel_set_timer(t.k, 0, 0);
        kernel_run(t.k, 2 * PROBE_SLEEP_S * NS_PER_S, &t.over);
    }
    kernel_free(t.k);
    return t.why.text[0] ? t.why.text : NULL;
}
