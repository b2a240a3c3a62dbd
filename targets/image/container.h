/* What a target file says about the surroundings of a node's programs, as the options of `docker run` do. */
#pragma once

#include "base/base.h"

/*| @term image-init [applications/images]
 *| Process 1 of a node that runs in an image.
 *|
 *| As with `docker run --init`, process 1 is a small init process, and not the node's program. A script therefore
 *| cannot inspect the program through `/proc/1`, or stop it with `kill 1`.
 *|
 *| Many entry points log by writing to `/proc/1/fd/1` or `/proc/1/fd/2`. This works, and the text goes to the node's
 *| log. A command that harrow starts separately, such as a health check, can write to these paths only if it runs as
 *| root. */

/* Each file of a ConfigMap is a mount, and needs a descriptor while its container starts. */
#define CONTAINER_MOUNTS_MAX 1000u

struct container_mount {
    enum mount_type { MOUNT_VOLUME, MOUNT_BIND, MOUNT_TMPFS, MOUNT_TEXT } type;
    const char *source; /* the name of a volume, the absolute path of what is bound, or NULL */
    const char *target; /* an absolute path in the image */
    bool read_only;
    const char *from;     /* of a volume: the one-shot service from whose volume of that name it is copied, or NULL */
    struct bytes content; /* of MOUNT_TEXT; otherwise `data` is NULL */
    uint32_t mode;        /* of MOUNT_TEXT: its permissions, or 0 for the usual ones */
    const char *subpath;  /* of a volume: the relative path of the part that is mounted, or NULL */
    bool ephemeral;       /* of a volume: it is lost when its pod is deleted */
};

struct container_options {
    const char *user; /* see image_find_user; NULL: the image's */
    struct container_mount *mounts;
    size_t mounts_count;
    bool stdin_open;
    const char *const *groups; /* supplementary ones, as names or numbers; NULL, or ends with NULL */
    uint32_t pod_number;       /* counts from 1 the pods that the node has been; 0 if it is not a pod */
    bool shares_pids;          /* the containers of that pod have one PID namespace */
    const char *name;          /* in a pod with sidecars; otherwise NULL */
};
