/* Reads the moments that name a step of I/O. See io_steps.h. */
#include "nemesis/io_steps.h"

#include <ctype.h>
#include <stdlib.h>

const char *const io_kind_names[IO_KINDS] = {"sync", "rename", "unlink", "send"};

/*| @term io-steps [commands/hunting]
 *| The moments at which a real process syncs, renames, removes or sends something.
 *|
 *| Write `"before STEP"` or `"after STEP"`, and optionally a count. `"before sync 3"` is the third sync that one node
 *| begins after the wait began. Each node has its own count. The steps are:
 *|
 *| - `sync`: `fsync`, `fdatasync`, `msync` with `MS_SYNC`, or a write with `O_SYNC` or `O_DSYNC`.
 *| - `rename`: the renaming of a file or directory.
 *| - `unlink`: the removal of a file or directory.
 *| - `send`: a write to a TCP connection with another node, or of a UDP datagram. A node program has
 *|   [moments of its own](node-programs.md) for its messages.
 *|
 *| harrow holds the thread that makes the call until the nemesis next waits. At `before`, the call has had no effect
 *| yet, so a fault that begins now applies to it. At `after`, it has succeeded, but the program does not know that
 *| yet. The node's other threads go on.
 *|
 *| The worlds see the steps in different places, so they may count differently:
 *|
 *| - In simulated time, harrow sees the system calls, on any file. `sync` and `syncfs` count too, but libaio does not.
 *|   `before` also counts a call that then fails. Waiting for a step can shift the timing of all nodes.
 *| - In real time, harrow sees only the files on the node's disk. A write with `O_SYNC` has stored its data in the
 *|   cache when its sync begins. The disk holds a call for at most 10 s, which matters only if harrow itself stands
 *|   still. It may then also miss steps in its count.
 *| - In real time, harrow sees a send when its last packet reaches the switch. The thread is not held, and
 *|   `before send` is refused.
 *|
 *| These moments are not available across hosts, or in the simulator of the bundled protocols. Use `process=true` for
 *| those. */
uint32_t io_step_parse(const char *moment, struct io_step *step) {
    for (uint32_t i = 0; i < 2 * IO_KINDS; i++) {
        *step = (struct io_step){(enum io_kind)(i / 2), i % 2};
        char start[16] = "";
        string_append(start, sizeof start, "%s %s", step->is_after ? "after" : "before", io_kind_names[step->kind]);
        if (strncmp(moment, start, strlen(start)) != 0) continue;

        const char *rest = moment + strlen(start);
        if (*rest == 0) return 1;
        char *end;
        unsigned long count = *rest == ' ' && isdigit((unsigned char)rest[1]) ? strtoul(rest, &end, 10) : 0;
        return count && count <= UINT32_MAX && *end == 0 ? (uint32_t)count : 0;
    }
    return 0;
}
