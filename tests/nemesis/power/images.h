/*
 * A real file system with its default options, in an image on a loop device. It needs root, and a mount namespace of
 * its own. A copy of the mounted image stands for the disk after a power loss: it has all that Linux has sent to the
 * disk, and nothing else.
 */
#pragma once

#include "base/base.h"

/* Formats an image in `folder`, which should be on a tmpfs, and mounts it once. */
[[nodiscard]] int image_format(const char *folder, const char *type, struct error *e);
/* Runs the steps on a copy of that image. Returns what a power loss then leaves, as steps_outcome does, or else NULL
 * with e set. */
char *image_try(const char *folder, const char *type, const char *steps, struct error *e);
