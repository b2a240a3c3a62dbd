/* Each execution has its own folder: some SDKs empty their file when they start, so commands that shared one would lose
 * assertions. A command may leave programs in the background, so its folder stays until the run ends, and its pipe for
 * as long as one of them has it open. */
#include "harness/worlds/cluster/target_file/test_commands/internal.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "harness/worlds/hosts/simulated/simulated.h"

struct test_folder {
    const char *path;
    size_t execution; /* its index in the events */
    uint64_t version; /* of its assertions, when the command ended */
};

/* All test commands see this folder, and no fault reaches it. The suffix marks it as not being a node's data. */
static const char *parent_folder(struct cluster *c) {
    return tests_text(c, "%s/.tests" HOST_ASSERTIONS_SUFFIX,
                      c->host->real_time ? c->config.output.folder : SIMULATED_FOLDER);
}

int test_make_folder(struct cluster *c, struct test_slot *slot, struct error *e) {
    const char *parent = parent_folder(c);
    slot->folder = tests_text(c, "%s/%u", parent, ++tests_of(c)->starts);
    if (host_make_folder(parent, e) || host_make_folder(slot->folder, e)) return -1;
    chmod(parent, 0755); /* the command may run as another user */
    chmod(slot->folder, 0777);
    if (slot->execution.node != NODE_NONE && node_service(c, slot->execution.node)->image)
        confinement_provide(c->host->confinement[slot_of_pod(c->world.slots, slot->execution.node)], parent, true);
    return 0;
}

static uint64_t assertions_version(const char *folder) {
    uint64_t version = 0;
    char **paths = assertion_files_in(folder);
    for (char **path = paths; *path; free(*path++)) {
        struct stat st;
        if (stat(*path, &st) == 0)
            version = hash_mix(hash_mix(version, (uint64_t)st.st_size), (uint64_t)st.st_ctim.tv_nsec);
    }
    free(paths);
    return version;
}

void test_keep_leftovers(struct cluster *c, struct test_slot *slot) {
    struct test_leftovers *l = &tests_of(c)->leftovers;
    ARRAY_ROOM(l->folders, l->folders_count, l->folders_capacity);
    l->folders[l->folders_count++] =
        (struct test_folder){slot->folder, c->world.activity.tests.count, assertions_version(slot->folder)};

    ARRAY_ROOM(l->pipes, l->pipes_count, l->pipes_capacity);
    l->pipes[l->pipes_count++] = slot->output;
    for (size_t i = l->pipes_count; i-- > 0;)
        if (host_release_log(&l->pipes[i])) l->pipes[i] = l->pipes[--l->pipes_count];
}

void tests_finish_leftovers(struct cluster *c) {
    struct test_leftovers *l = &tests_of(c)->leftovers;
    for (size_t i = 0; i < l->folders_count; i++) {
        const struct test_folder *f = &l->folders[i];
        if (assertions_version(f->path) != f->version)
            inside_finish_command(c, inside_follow_command(f->path, &c->world.activity.tests.list[f->execution]));
    }
    for (size_t i = 0; i < l->pipes_count; i++) host_close_log(&l->pipes[i]);
    if (l->folders_count) folder_remove(parent_folder(c));
    free(l->folders);
    free(l->pipes);
    *l = (struct test_leftovers){};
}
