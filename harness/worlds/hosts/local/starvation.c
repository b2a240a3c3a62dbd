/* Measures how long the nodes wait for a processor. On an overloaded machine they can starve even while harrow keeps
 * up. The kernel counts this time for each thread (the second number of /proc/PID/task/TID/schedstat). A process
 * that a fault has stopped does not wait for a processor, so pauses and slow nodes do not count. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* Reads a thread's total wait for a processor. Returns false if the thread has ended or Linux does not report it. */
static bool read_waited_ns(int thread, uint64_t *waited_ns) {
    char line[96];
    unsigned long long waited = 0;
    int fd = openat(thread, "schedstat", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    ssize_t size = read(fd, line, sizeof line - 1);
    close(fd);
    line[size > 0 ? size : 0] = 0;
    bool counted = sscanf(line, "%*u %llu", &waited) == 1;
    *waited_ns = waited;
    return counted;
}

struct measurement {
    const struct local *local;
    uint8_t node;
    struct map64 totals; /* by node and thread */
    struct starvation worst;
};

static void measure_thread(void *ctx, int folder, pid_t id) {
    struct measurement *m = ctx;
    uint64_t key = (uint64_t)m->node << 32 | (uint64_t)id, total_ns;
    if (!read_waited_ns(folder, &total_ns)) return;
    const uint64_t *before = map64_get(&m->local->waited_ns, key);
    uint64_t waited_ns = before && *before <= total_ns ? total_ns - *before : total_ns;
    bool fresh;
    *map64_put(&m->totals, key, &fresh) = total_ns;
    if (waited_ns > m->worst.waited_ns) m->worst = (struct starvation){m->node, waited_ns};
}

struct starvation starvation_measure(struct local *l) {
    struct measurement m = {.local = l, .worst.node = NODE_NONE};
    for (; m.node < l->nodes; m.node++)
        for (struct local_program *p = NULL; (p = next_program(&l->node[m.node], p));)
            process_each_thread(p->process, measure_thread, &m);
    map64_free(&l->waited_ns);
    l->waited_ns = m.totals;
    return m.worst;
}
