/* A mounted file system for the tests of nemesis/filesystem. */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "nemesis/filesystem/filesystem.h"

#include "base/clock.h"
#include "nemesis/process/confinement.h"
#include "tests/support.h"

static const struct disk_crash all_lost = {0, 0}, all_kept = {1000000, 0}, all_torn = {0, 1000000};
static const char *unavailable;

struct place {
    char root[64], top[80], back[80];
    struct filesystem *f;
};

static inline void mount_place(struct place *p, uint64_t seed) {
    struct error e = {};
    p->f = filesystem_mount(p->top, p->back, seed, &e);
    if (!p->f) fail_msg("%s", e.text);
}

static inline void setup(struct place *p) {
    if (unavailable) skip_because(unavailable);
    strcpy(p->root, "/tmp/harrow-test-XXXXXX");
    assert_non_null(mkdtemp(p->root));
    snprintf(p->top, sizeof p->top, "%s/top", p->root);
    snprintf(p->back, sizeof p->back, "%s/back", p->root);
    assert_int_equal(mkdir(p->top, 0755), 0);
    assert_int_equal(mkdir(p->back, 0755), 0);
    mount_place(p, 7);
}

static inline void teardown(struct place *p) {
    filesystem_free(p->f);
    assert_int_equal(folder_remove(p->root), 0);
}

static inline void power_loss(struct place *p, struct disk_crash fate) {
    struct error e = {};
    if (filesystem_power_loss(p->f, fate, &e)) fail_msg("%s", e.text);
    if (disk_crash_damages(&fate) && filesystem_damage(p->f, fate, "", &e)) fail_msg("no damage: %s", e.text);
}

/* Runs a shell command in the mount; returns its exit status. */
static inline int shell(const struct place *p, const char *command) {
    char *line = xformat("cd %s && { %s; } >%s/out 2>&1", p->top, command, p->root);
    int status = system(line);
    free(line);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static inline char *slurp(const char *folder, const char *name, size_t *size) {
    char *path = xformat("%s/%s", folder, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    free(path);
    if (fd < 0) return nullptr;
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    char *data = xcalloc(1, (size_t)st.st_size + 1);
    assert_int_equal(read(fd, data, (size_t)st.st_size), st.st_size);
    close(fd);
    if (size) *size = (size_t)st.st_size;
    return data;
}

static inline void ok(const struct place *p, const char *command) {
    int status = shell(p, command);
    if (status == 0) return;
    char *out = slurp(p->root, "out", nullptr);
    fail_msg("%s: exit status %d: %s", command, status, out ? out : "");
}

/* Checks the contents of a file in the backing folder; NULL means that it must not exist. */
static inline void holds(const struct place *p, const char *name, const char *wanted) {
    char *found = slurp(p->back, name, nullptr);
    if (wanted) {
        assert_non_null(found);
        assert_string_equal(found, wanted);
    } else {
        assert_null(found);
    }
    free(found);
}

static inline struct disk_counters counters(const struct place *p) {
    struct disk_counters c;
    filesystem_counters(p->f, &c);
    return c;
}

static inline int open_in(const struct place *p, const char *name, int flags) {
    char *path = xformat("%s/%s", p->top, name);
    int fd = open(path, flags | O_CLOEXEC, 0644);
    free(path);
    return fd;
}

/* Enters a new mount namespace, and a user namespace too if we are not root. */
static inline bool enter_namespace(void) {
    uid_t uid = geteuid();
    gid_t gid = getegid();
    if (unshare(CLONE_NEWNS | (uid ? CLONE_NEWUSER : 0))) return false;
    if (uid && user_namespace_map(uid, gid, 0)) return false;
    return mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
}
