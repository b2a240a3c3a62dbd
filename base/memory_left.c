/* Finds how much more memory harrow can use: the least that the machine, its cgroups and its resource limits allow. */
#include <stdlib.h>
#include <sys/resource.h>

#include "base/file.h"
#include "base/resources.h"

#define UNKNOWN UINT64_MAX
#define KIB 1024u

static const struct cgroup_version {
    const char *entry; /* precedes the path in /proc/self/cgroup */
    const char *mount, *limit, *usage, *cache[2];
} cgroup_versions[] = {
    {"0::", "/sys/fs/cgroup", "memory.max", "memory.current", {"active_file ", "inactive_file "}},
    {":memory:",
     "/sys/fs/cgroup/memory",
     "memory.limit_in_bytes",
     "memory.usage_in_bytes",
     {"total_active_file ", "total_inactive_file "}},
};

static char *read_text(const char *folder, const char *name) {
    char *path = xformat("%s/%s", folder, name), *text = file_read_text(path);
    free(path);
    return text;
}

/* Returns the number after the label in the first line that begins with it, or UNKNOWN. */
static uint64_t read_number(const char *folder, const char *name, const char *label) {
    char *text = read_text(folder, name), *line = text, *end = nullptr;
    while (line && strncmp(line, label, strlen(label)) != 0)
        line = strchr(line, '\n') ? strchr(line, '\n') + 1 : nullptr;
    uint64_t number = line ? strtoull(line + strlen(label), &end, 10) : UNKNOWN;
    if (line && end == line + strlen(label)) number = UNKNOWN;
    free(text);
    return number;
}

static void apply_limit(struct memory_left *left, const char *name, uint64_t limit, uint64_t used) {
    uint64_t bytes = limit > used ? limit - used : 0;
    if (bytes < left->bytes) *left = (struct memory_left){bytes, name};
}

/* The usage includes cached files, which Linux drops before it ends a process. */
static void apply_cgroup(struct memory_left *left, const struct cgroup_version *v, const char *folder) {
    uint64_t limit = read_number(folder, v->limit, "");
    uint64_t used = limit == UNKNOWN ? UNKNOWN : read_number(folder, v->usage, "");
    if (used == UNKNOWN) return;
    for (size_t i = 0; i < 2; i++) {
        uint64_t cached = read_number(folder, "memory.stat", v->cache[i]);
        if (cached != UNKNOWN) used -= cached < used ? cached : used;
    }
    apply_limit(left, "the limit of the cgroup", limit, used);
}

/* Each ancestor's limit applies, too. A container may see its own cgroup at the top, and none of those below. */
static void apply_cgroups(struct memory_left *left, const struct cgroup_version *v, const char *root) {
    char *entries = read_text(root, "proc/self/cgroup");
    const char *path = strstr(entries, v->entry);
    if (path) {
        path += strlen(v->entry);
        char *folder = xformat("%s%s%.*s/", root, v->mount, (int)strcspn(path, "\n"), path);
        for (char *end; (end = strrchr(folder + strlen(root) + strlen(v->mount), '/'));) {
            *end = 0;
            apply_cgroup(left, v, folder);
        }
        free(folder);
    }
    free(entries);
}

static void apply_rlimit(struct memory_left *left, const char *name, int id, const char *root, const char *label) {
    struct rlimit limit;
    if (getrlimit((__rlimit_resource_t)id, &limit) || limit.rlim_cur == RLIM_INFINITY) return;
    uint64_t used_kib = read_number(root, "proc/self/status", label);
    if (used_kib != UNKNOWN) apply_limit(left, name, limit.rlim_cur, used_kib * KIB);
}

struct memory_left resources_memory_left(const char *root) {
    struct memory_left left = {UNKNOWN, ""};
    uint64_t available_kib = read_number(root, "proc/meminfo", "MemAvailable:");
    if (available_kib != UNKNOWN) apply_limit(&left, "the machine's available memory", available_kib * KIB, 0);
    for (size_t i = 0; i < sizeof cgroup_versions / sizeof *cgroup_versions; i++)
        apply_cgroups(&left, &cgroup_versions[i], root);
    left.counts_files = true; /* unless one of the next two is tighter */
    apply_rlimit(&left, "ulimit -v", RLIMIT_AS, root, "VmSize:");
    apply_rlimit(&left, "ulimit -d", RLIMIT_DATA, root, "VmData:");
    uint64_t data_kib = read_number(root, "proc/self/status", "VmData:");
    left.data_bytes = data_kib == UNKNOWN ? 0 : data_kib * KIB;
    return left;
}
