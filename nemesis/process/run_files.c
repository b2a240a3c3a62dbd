/* Gives a confinement the files below the machine's /run that a command names, such as /run/secrets/key.
 *
 * A path below /run is often where a server writes, and the machine may run the same server. So a confinement gets a
 * copy, which it can change without harm, and only of a regular file. Folders stay empty and sockets stay hidden. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "nemesis/process/internal.h"

#define LINKS_MAX 40 /* as in Linux */

/* A copy of these would tell a node's server that it is running already. */
static const char *const pid_and_lock_files[] = {"*[./_-]pid", "*pidfile", "*[./_-]lock", "*.lck", "*/run/lock/*"};

static bool is_pid_or_lock(const char *path) {
    for (size_t i = 0; i < sizeof pid_and_lock_files / sizeof *pid_and_lock_files; i++)
        if (fnmatch(pid_and_lock_files[i], path, FNM_CASEFOLD) == 0) return true;
    return false;
}

/* Warns once for each path, however many nodes and commands name it. */
static void warn_if_unreadable(const char *path) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct buffer warned; /* the paths, each with its NUL */
    if (strncmp(path, RUN_PREFIX, strlen(RUN_PREFIX)) != 0 || access(path, R_OK) == 0 || errno != EACCES) return;
    pthread_mutex_lock(&lock);
    if (!warned.size || !memmem(warned.data, warned.size, path, strlen(path) + 1)) {
        buffer_append(&warned, path, strlen(path) + 1);
        fprintf(stderr, "warning: the target names %s, but your user cannot read it, so the nodes get no copy\n", path);
    }
    pthread_mutex_unlock(&lock);
}

/* Visits the links on the way to `path`, and on the way to their targets. For example, Kubernetes mounts a secret as
 * token -> ..data/token and ..data -> ..DATE. */
static void visit_links(const char *path, uint32_t depth, path_visitor *visit, void *ctx) {
    for (const char *name = path + 1, *end; depth < LINKS_MAX && *name; name = end + (*end == '/')) {
        end = strchrnul(name, '/');
        char *given = xformat("%.*s", (int)(name - path), path), *folder = realpath(given, nullptr);
        char *link = folder ? xformat("%s/%.*s", folder, (int)(end - name), name) : nullptr;
        char target[PATH_MAX] = "";
        if (link && readlink(link, target, sizeof target - 1) > 0) {
            char *next = *target == '/' ? xstrdup(target) : xformat("%s/%s", folder, target);
            if (!*end) warn_if_unreadable(next);
            visit(ctx, link);
            visit_links(next, depth + 1, visit, ctx);
            free(next);
        }
        free(link);
        free(folder);
        free(given);
    }
}

/* Returns how long an existing path at the start of `text` can be. This saves most lookups in a long script. */
static size_t path_size_max(const char *text) {
    char folder[PATH_MAX];
    size_t size = 1;
    for (; text[size] && size < sizeof folder - 1; size++) {
        if (text[size] != '/') continue;
        snprintf(folder, sizeof folder, "%.*s", (int)size, text);
        if (access(folder, F_OK)) break;
    }
    return size;
}

/* A name may contain spaces and the like, so this tries each place where it may end, and takes the longest. In a folder
 * that the user cannot search, it takes the shortest. */
static bool find_named_file(const char *text, char path[PATH_MAX]) {
    struct stat st;
    for (size_t size = path_size_max(text); size > 0; size--) {
        if (text[size] && !strchr(AFTER_A_PATH, text[size])) continue;
        snprintf(path, PATH_MAX, "%.*s", (int)size, text);
        if (stat(path, &st) == 0) return S_ISREG(st.st_mode);
    }
    snprintf(path, PATH_MAX, "%.*s", (int)strcspn(text, AFTER_A_PATH), text);
    return stat(path, &st) && errno == EACCES;
}

void run_file_find(const char *text, path_visitor *visit, void *ctx) {
    char path[PATH_MAX], real[PATH_MAX];
    if (!find_named_file(text, path) || is_pid_or_lock(path)) return;
    bool resolved = realpath(path, real);
    if (resolved && is_pid_or_lock(real)) return;
    warn_if_unreadable(resolved ? real : path);
    visit_links(path, 0, visit, ctx);
    if (resolved) visit(ctx, real);
}

static int copy_file(int from, int to, const struct stat *st) {
    ssize_t sent;
    while ((sent = sendfile(to, from, nullptr, INT_MAX)) > 0) continue;
    if (sent < 0 || futimens(to, (const struct timespec[]){st->st_mtim, st->st_mtim})) return -1;
    /* A user namespace may not know the owner. The copy then stays with the only user that it has. */
    return fchown(to, st->st_uid, st->st_gid) && errno != EINVAL && errno != EPERM ? -1 : 0;
}

void run_file_copy(int hidden, const char *name) {
    char path[PATH_MAX];
    struct stat st;
    if (fstatat(hidden, name, &st, AT_SYMLINK_NOFOLLOW)) return;
    if (S_ISLNK(st.st_mode)) mount_hidden_entry(hidden, "/run", name);
    int from = S_ISREG(st.st_mode) ? openat(hidden, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    if (from < 0) return;

    snprintf(path, sizeof path, RUN_PREFIX "%s", name);
    folder_make_parents(path);
    int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, st.st_mode & 0777);
    if (to >= 0 && copy_file(from, to, &st)) unlink(path); /* a part must not pass for the whole file */
    if (to >= 0) close(to);
    close(from);
}
