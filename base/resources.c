/* The table of resource limits; see the header. */
#include "base/resources.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define KIB ((rlim_t)1024)
#define STACK_BYTES (8192 * KIB)
#define OWN_FILES_MAX (1024 * KIB) /* some containers allow a billion, and some programs close each one */

/* A process cannot raise a hard limit, so the values for nodes are ones that nearly every machine allows. */
static const struct resource {
    int id;
    const char *what, *setting; /* the latter in limits.conf */
    char flag;                  /* of ulimit */
    rlim_t unit;                /* of both */
    rlim_t node;                /* the soft and hard limit of a node */
    rlim_t least;               /* a lower hard limit may be fatal */
    rlim_t own;                 /* harrow raises its own soft limit to this */
    bool per_user;              /* see NODE_PER_USER_MAX */
} resources[] = {
    {RLIMIT_NOFILE, "open files", "nofile", 'n', 1, 16384, 4096, OWN_FILES_MAX},
    {RLIMIT_NPROC, "processes", "nproc", 'u', 1, NODE_PER_USER_MAX, 1024, RLIM_INFINITY, true},
    {RLIMIT_SIGPENDING, "pending signals", "sigpending", 'i', 1, NODE_PER_USER_MAX, 1024, RLIM_INFINITY, true},
    {RLIMIT_STACK, "the stack", "stack", 's', KIB, STACK_BYTES, 1024 * KIB, STACK_BYTES},
    {RLIMIT_MEMLOCK, "locked memory", "memlock", 'l', KIB, 64 * KIB},
    {RLIMIT_MSGQUEUE, "message queues", "msgqueue", 'q', 1, 800 * KIB},
    {RLIMIT_AS, "virtual memory", "as", 'v', KIB, RLIM_INFINITY, RLIM_INFINITY, RLIM_INFINITY},
    {RLIMIT_DATA, "data", "data", 'd', KIB, RLIM_INFINITY, RLIM_INFINITY, RLIM_INFINITY},
    {RLIMIT_RSS, "resident memory", "rss", 'm', KIB, RLIM_INFINITY, .own = RLIM_INFINITY},
    {RLIMIT_FSIZE, "the size of files", "fsize", 'f', KIB, RLIM_INFINITY, RLIM_INFINITY, RLIM_INFINITY},
    {RLIMIT_CPU, "CPU time", "cpu", 't', 1, RLIM_INFINITY, RLIM_INFINITY, RLIM_INFINITY},
    {RLIMIT_LOCKS, "file locks", "locks", 'x', 1, RLIM_INFINITY, .own = RLIM_INFINITY},
    {RLIMIT_CORE, .node = 0},
    {RLIMIT_NICE, .node = 0},
    {RLIMIT_RTPRIO, .node = 0},
};
#define RESOURCES (sizeof resources / sizeof *resources)

static struct rlimit inherited[RESOURCES];

static rlim_t lower_of(rlim_t a, rlim_t b) {
    return a < b ? a : b;
}

static struct rlimit limit_of(const struct resource *r) {
    struct rlimit limit = {};
    getrlimit((__rlimit_resource_t)r->id, &limit);
    return limit;
}

static int set_limit(const struct resource *r, rlim_t soft, rlim_t hard) {
    return setrlimit((__rlimit_resource_t)r->id, &(struct rlimit){soft, hard});
}

void resources_raise(void) {
    for (size_t i = 0; i < RESOURCES; i++) {
        struct rlimit limit = inherited[i] = limit_of(&resources[i]);
        rlim_t wanted = lower_of(resources[i].own, limit.rlim_max);
        if (limit.rlim_cur < wanted) set_limit(&resources[i], wanted, limit.rlim_max);
    }
    pthread_attr_t threads; /* the C library took the size of their stacks from the old limit */
    pthread_attr_init(&threads);
    pthread_attr_setstacksize(&threads, STACK_BYTES);
    pthread_setattr_default_np(&threads);
    pthread_attr_destroy(&threads);
}

void resources_restore(void) {
    for (size_t i = 0; i < RESOURCES; i++)
        if (inherited[i].rlim_max) set_limit(&resources[i], inherited[i].rlim_cur, inherited[i].rlim_max);
}

static void describe_shortage(const struct resource *r, rlim_t hard, struct error *why) {
    char wanted[24] = "unlimited";
    if (r->node != RLIM_INFINITY) snprintf(wanted, sizeof wanted, "%lu", r->node / r->unit);
    const char *effect = hard < r->least ? "which can end harrow or a node that reaches it"
                                         : "so nodes get less than elsewhere, and may behave differently";
    error_set(why,
              "the hard limit on %s is %lu (ulimit -H%c), %s; raise it to %s: with `%s` in /etc/security/limits.conf "
              "and a new login, or with `docker run --ulimit`",
              r->what, hard / r->unit, r->flag, effect, wanted, r->setting);
}

static bool find_shortage(bool only_fatal, struct error *why) {
    for (const struct resource *r = resources; r < resources + RESOURCES; r++) {
        rlim_t hard = limit_of(r).rlim_max;
        if (hard >= (only_fatal ? r->least : r->node)) continue;
        describe_shortage(r, hard, why);
        return true;
    }
    return false;
}

bool resources_may_be_fatal(struct error *why) {
    return find_shortage(true, why);
}

bool resources_are_low(struct error *why) {
    return find_shortage(true, why) || find_shortage(false, why);
}

bool resource_is_per_user(uint64_t id) {
    for (const struct resource *r = resources; r < resources + RESOURCES; r++)
        if ((uint64_t)r->id == id) return r->per_user;
    return false;
}

int resources_set_for_node(bool simulated) {
    umask(NODE_UMASK);
    for (const struct resource *r = resources; r < resources + RESOURCES; r++) {
        rlim_t hard = limit_of(r).rlim_max, value = simulated && r->per_user ? hard : lower_of(r->node, hard);
        if (set_limit(r, value, value)) return -1;
    }
    return 0;
}
