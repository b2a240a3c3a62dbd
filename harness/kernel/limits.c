/* The resource limits that a program cannot use as they are: see NODE_PER_USER_MAX in base/resources.h. */
#include <stdio.h>
#include <sys/resource.h>

#include "base/resources.h"
#include "harness/kernel/proc.h"

static rlim_t shown_limit(rlim_t real) {
    return real < NODE_PER_USER_MAX ? real : NODE_PER_USER_MAX;
}

/* Handles getrlimit, setrlimit and prlimit64. */
void handle_limit(struct thread *t) {
    bool both = t->call == CALL_prlimit64;
    uint64_t id = (uint32_t)syscall_arg(t, both ? 1 : 0);
    uint64_t wanted = t->call == CALL_getrlimit ? 0 : syscall_arg(t, both ? 2 : 1);
    uint64_t old = t->call == CALL_setrlimit ? 0 : syscall_arg(t, both ? 3 : 1);
    struct rlimit limit;
    /* Linux applies a limit on processor time to the real one. */
    if (id == RLIMIT_CPU && wanted && memory_read(t, wanted, &limit, sizeof limit) && limit.rlim_cur != RLIM_INFINITY)
        report_finding(t, FINDING_NOT_REPEATABLE, "it limits its processor time (RLIMIT_CPU)");
    if (!old || !resource_is_per_user(id)) return;
    int64_t result = syscall_execute(t);
    if (result == 0 && memory_read(t, old, &limit, sizeof limit))
        memory_write(t, old, &(struct rlimit){shown_limit(limit.rlim_cur), shown_limit(limit.rlim_max)}, sizeof limit);
    syscall_return(t, result);
}

/* The file has a heading, and then a line for each limit in the order of their ids. */
void proc_limits(struct proc_file *f) {
    enum { NAME_END = 26, WIDTH = 21, UNIT_START = NAME_END + 2 * WIDTH };
    uint64_t number = 0;
    for (const char *line = f->real, *end; (end = strchr(line, '\n')); line = end + 1, number++) {
        rlim_t soft = RLIM_INFINITY, hard = RLIM_INFINITY;
        if (!resource_is_per_user(number - 1) || end - line < UNIT_START) {
            buffer_append(&f->text, line, (size_t)(end + 1 - line));
            continue;
        }
        sscanf(line + NAME_END, "%lu %lu", &soft, &hard);
        buffer_printf(&f->text, "%.*s%-*lu%-*lu%.*s\n", NAME_END, line, WIDTH, shown_limit(soft), WIDTH,
                      shown_limit(hard), (int)(end - line - UNIT_START), line + UNIT_START);
    }
}
