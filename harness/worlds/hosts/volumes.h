/* Decides where the mounts of a node come from, and fills those that are on its disk. */
#pragma once

#include "harness/worlds/hosts/host.h"

/* Sets view->mounts, in `memory`, to the program's own mounts and the other volumes of its image. */
[[nodiscard]] int volumes_prepare(struct host *h, uint8_t node, const struct host_program *p, struct arena *memory,
                                  struct confinement_view *view, struct error *e);
/* Returns a path in the memory that the containers of a pod share. The caller frees it. */
char *sandbox_path(const struct host *h, uint8_t node, const char *part);
char *arena_take(struct arena *memory, char *text); /* copies the text into `memory`, and frees it */
