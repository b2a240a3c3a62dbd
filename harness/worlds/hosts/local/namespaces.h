/*
 * The namespaces of a local run. Mount, PID and network namespaces surround the whole run, so that it leaves nothing
 * behind. A process that lacks a capability for them also gets a user namespace, so root is not needed.
 *
 * Killing any process of the chain outer -> init -> inner ends the run: Linux kills all processes of a PID namespace
 * with its init, and mounts and networks disappear with the last process.
 */
#pragma once

#include "nemesis/switch/endpoints.h"

/*
 * Forks twice, and returns 0 in the inner process, which has new namespaces and its own /proc. The calling process does
 * not return: it forwards signals, and exits with the inner process's status or signal. If the machine does not allow
 * namespaces, returns -1 in the calling process and sets e. Call it before starting threads or opening anything that
 * must not be duplicated. A second call returns 0 at once.
 */
[[nodiscard]] int namespaces_enter(struct error *e);
bool namespaces_inside(void);
/* The same for node programs in real time, which need no network. If the machine allows no namespaces, the inner
 * process runs without them. It has no capability that could change the machine, and its descendants end with it. */
[[nodiscard]] int namespaces_enter_or_skip(struct error *e);
const char *namespaces_skipped(void); /* returns why the process runs without them, with the fix; or NULL */
/* Lets the nodes' confinements see the disks that are mounted later. A run in simulated time makes the mounts of its
 * process private, so each run in real time calls this. */
[[nodiscard]] int namespaces_share_mounts(struct error *e);
/* Tries namespaces_enter in a child. Returns NULL if it works, and otherwise one line with reason and remedy. */
const char *namespaces_unavailable(void);
