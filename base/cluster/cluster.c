/* The tables of cluster.h. */
#include "base/cluster/cluster.h"

const char *const read_mode_names[READ_MODES] = {"log", "index", "lease", "local"};

const struct world_kind world_kinds[] = {{"sim", false}, {"local", true}, {NULL}};

const struct world_kind *world_kind_find(const char *name) {
    const struct world_kind *kind = world_kinds;
    while (kind->name && strcmp(kind->name, name) != 0) kind++;
    return kind->name ? kind : NULL;
}

bool world_is_real_time(const char *name) {
    const struct world_kind *kind = name ? world_kind_find(name) : NULL;
    return kind && kind->real_time;
}
