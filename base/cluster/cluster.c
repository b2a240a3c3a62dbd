/* The tables of cluster.h. */
#include "base/cluster/cluster.h"

const char *const read_mode_names[READ_MODES] = {"log", "index", "lease", "local"};

const char *const world_names[WORLD_KINDS] = {[WORLD_SIM] = "sim", [WORLD_LOCAL] = "local"};

enum world_kind world_named(const char *name) {
    enum world_kind world = WORLD_SIM;
    while (name && world < WORLD_KINDS && strcmp(world_names[world], name) != 0) world++;
    return world;
}
