/* Keeps the programs of a run from changing the machine; docs/confinement.md says what they can still reach.
 *
 * The programs share process, mount, host name and IPC namespaces, so they see no other process, not even harrow.
 * There the kernel's settings are read-only and real devices are blocked, as user 0 needs no capability to use them.
 * Each program also loses every capability that reaches beyond its run. The caller supplies the network namespace.
 *
 * A guard is process 1 of the namespaces. When it ends, the kernel kills all programs, so none is left behind. */
#pragma once

#include <sys/types.h>

#include "base/base.h"
#include "base/proc.h"

struct confinement;

/* Needs root, or root of a user namespace. A NULL `host_name` keeps the machine's. The guard dies with the calling
 * thread. Programs see what the caller later mounts below a shared mount. On failure, returns NULL and sets e. */
struct confinement *confinement_new(const char *host_name, struct error *e);
/* Kills all programs. The caller must have reaped those that it forked. Accepts NULL. */
void confinement_free(struct confinement *c);

/* Forks into the PID namespace. The child then calls the next two functions, which do not allocate memory, and which
 * return 0, or -1 with errno set. */
pid_t confinement_fork(const struct confinement *c);
/* Enters the mount, host name and IPC namespaces. */
int confinement_enter(const struct confinement *c);
/* Drops all but the harmless capabilities; no exec restores them. Call it as the last privileged step before exec. */
int confinement_drop_capabilities(void);

/* Returns NULL if confinement works here, or else one line with reason and remedy. Call it inside the namespaces. */
const char *confinement_unavailable(void);
