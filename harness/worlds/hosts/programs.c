/* Records the programs that a run executes; see the header. */
#include "harness/worlds/hosts/programs.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"
#include "base/secrets.h"
#include "nemesis/process/process.h"
#include "targets/image/image.h"

/*| @term changed-programs [scenarios/node-confinement]
 *| How a replay notices that a program has changed.
 *|
 *| `harrow replay` tells you if a program, a script or a file copied from `/run` has changed since the run, because
 *| `program.txt` in the run directory records their hashes. harrow hashes a file of up to 512 KiB with
 *| its secrets masked.
 *|
 *| In simulated time, `program.txt` also has the hashes of the files that were read from the target file's
 *| directory. In real time, it lists a program that the target file runs, but not that program's child processes.
 *| `platform.json` omits, in real time, the libraries that a program loads while it runs. */

#define MASKED_FILE_BYTES_MAX (512 << 10) /* as for the file of a secret; searching large programs would be slow */

static struct programs *collected;

void programs_init(struct programs *all) {
    *all = (struct programs){PTHREAD_MUTEX_INITIALIZER};
}

static size_t index_of(const struct programs *all, const char *path) {
    size_t i = 0;
    while (i < all->count && strcmp(all->paths[i], path) != 0) i++;
    return i;
}

void programs_add_path(struct programs *all, const char *path) {
    pthread_mutex_lock(&all->lock);
    size_t i = index_of(all, path);
    if (i == all->count) {
        all->paths = xrealloc(all->paths, ++all->count * sizeof *all->paths);
        all->paths[i] = xstrdup(path);
    }
    pthread_mutex_unlock(&all->lock);
}

void programs_add_image(struct programs *all, const struct container_image *image) {
    char *text = xformat("%s %s", image->digest, image->name);
    programs_add_path(all, text);
    free(text);
}

/* Returns the name of the image that an entry of the list stands for, or NULL if it is a path. */
static const char *image_name_of(const char *entry) {
    bool is_image = strncmp(entry, IMAGE_DIGEST_PREFIX, strlen(IMAGE_DIGEST_PREFIX)) == 0;
    return is_image && strlen(entry) > IMAGE_DIGEST_BYTES ? entry + IMAGE_DIGEST_BYTES : nullptr;
}

static bool image_has_changed(const char *entry) {
    const struct container_image *image = image_get(image_name_of(entry), &(struct error){""});
    return !image || strncmp(entry, image->digest, strlen(image->digest)) != 0;
}

void programs_subtract(struct programs *all, struct programs *others) {
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        char real[PATH_MAX];
        const char *file = others->count && realpath(all->paths[i], real) ? real : all->paths[i];
        if (index_of(others, file) == others->count)
            all->paths[kept++] = all->paths[i];
        else
            free(all->paths[i]);
    }
    all->count = kept;
    while (others->count) free(others->paths[--others->count]);
}

void programs_collect_in(struct programs *all) {
    collected = all;
}

void programs_free(struct programs *all) {
    if (all == collected) collected = nullptr;
    for (size_t i = 0; i < all->count; i++) {
        if (collected) programs_add_path(collected, all->paths[i]);
        free(all->paths[i]);
    }
    free(all->paths);
}

static bool read_process_link(pid_t pid, const char *name, char out[PATH_MAX]) {
    char link[48];
    snprintf(link, sizeof link, "/proc/%d/%s", pid, name);
    return read_link_at(AT_FDCWD, link, out);
}

void programs_add(struct programs *all, pid_t pid) {
    char given[PATH_MAX] = "", path[PATH_MAX]; /* Linux keeps the path that execve was given at the end of the stack */
    struct iovec ours = {given, sizeof given - 1}, theirs = {(void *)process_auxv(pid, AT_EXECFN), sizeof given - 1};
    process_vm_readv(pid, &ours, 1, &theirs, 1, 0);
    if (given[0] == '/' && !strstr(given, "/proc/") && !strstr(given, "/dev/fd/")) programs_add_path(all, given);
    if (given[0] && given[0] != '/' && read_process_link(pid, "cwd", path)) {
        char *absolute = xformat("%s/%s", path, given);
        programs_add_path(all, absolute);
        free(absolute);
    }
    if (read_process_link(pid, "exe", path)) programs_add_path(all, path);
}

void programs_add_name(struct programs *all, const char *name) {
    char *path = program_find(name);
    if (path) programs_add_path(all, path);
    free(path);
}

char *program_source(const char *path) {
    static const char cache[] = "/__pycache__/"; /* holds NAME.cpython-311.pyc for ../NAME.py */
    const char *name = basename(path), *folder = strstr(path, cache);
    if (!folder || folder + strlen(cache) != name) return nullptr;
    char *source = xformat("%.*s/%.*s.py", (int)(folder - path), path, (int)strcspn(name, "."), name);
    if (access(source, F_OK) == 0) return source;
    free(source);
    return nullptr;
}

void programs_add_file(struct programs *all, int fd, const char *folder) {
    size_t size = strlen(folder);
    char name[32], path[PATH_MAX];
    snprintf(name, sizeof name, "fd/%d", fd);
    if (!read_process_link(getpid(), name, path) || strncmp(path, folder, size) != 0 || path[size] != '/') return;
    char *source = program_source(path);
    if (source) programs_add_path(all, source);
    programs_add_path(all, path);
    free(source);
}

/* Returns 0 for a file that cannot be read, such as one that a node made for itself. Accepts NULL. */
static uint64_t hash_plain_file(const char *path) {
    uint64_t hash;
    return path && file_hash(path, &hash) == 0 ? hash : 0;
}

/* The same, but with secrets masked: the hash of a file with a weak password would give it away. */
static uint64_t hash_file(const char *path) {
    struct stat st;
    struct buffer text = {};
    bool has_secret = path && secrets_exist() && stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
                      st.st_size <= MASKED_FILE_BYTES_MAX && file_read(path, MASKED_FILE_BYTES_MAX, &text) == 0 &&
                      secrets_hide(text.data, text.size);
    uint64_t hash = has_secret ? hash_bytes(bytes_of(text.data, text.size), 0) : hash_plain_file(path);
    buffer_free(&text);
    return hash;
}

/* The cache has plain hashes, and so have the runs of releases up to 0.7.0. */
static bool has_hash(const char *path, uint64_t hash) {
    return hash_plain_file(path) == hash || (secrets_exist() && hash_file(path) == hash);
}

/* Returns the path without links, which the caller frees. Frees `path`. */
static char *resolve(char *path) {
    char *real = path ? realpath(path, nullptr) : nullptr;
    if (!real) return path;
    free(path);
    return real;
}

/* Returns whether PATH leads to this file. */
static bool is_found_as(const char *name, const char *path) {
    char *real = resolve(xstrdup(path)), *found = resolve(program_find(name));
    bool same = found && strcmp(found, real) == 0;
    free(found);
    free(real);
    return same;
}

char *program_portable_name(const char *path) {
    const char *name = basename(path);
    if (is_found_as(name, path)) return xstrdup(name);
    char here[PATH_MAX];
    size_t size = getcwd(here, sizeof here) ? strlen(here) : 0;
    return size && strncmp(path, here, size) == 0 && path[size] == '/' ? xformat(".%s", path + size) : xstrdup(path);
}

bool program_hash(const char *name, uint64_t *hash) {
    struct stat st;
    char *path = strchr(name, '/') ? xstrdup(name) : program_find(name);
    bool found = path && stat(path, &st) == 0, exists = found && S_ISREG(st.st_mode);
    char target[PATH_MAX];
    ssize_t size = found && S_ISDIR(st.st_mode) ? readlink(path, target, sizeof target) : 0;
    *hash = exists ? hash_file(path) : size > 0 ? hash_bytes(bytes_of(target, (size_t)size), 0) : 0;
    free(path);
    return exists || size > 0;
}

void programs_save(const struct programs *all, const char *folder, const char *temporary, const char *here,
                   bool is_private) {
    if (!all->count) return;
    char *file = xformat("%s/" PROGRAMS_FILE, folder);
    FILE *out = fopen(file, "we");
    struct programs written;
    programs_init(&written);
    bool has_image = false; /* then a path means a file of the machine only in the target's folder and /run */
    for (size_t i = 0; out && i < all->count; i++)
        if (image_name_of(all->paths[i])) has_image = fprintf(out, "%016x %s\n", 0u, all->paths[i]) > 0;
    for (size_t i = 0; out && i < all->count; i++) {
        bool is_here = here && strncmp(all->paths[i], here, strlen(here)) == 0;
        if (has_image && !is_here && strncmp(all->paths[i], "/run/", strlen("/run/")) != 0) continue;
        const char *name = strrchr(all->paths[i], '/') + 1;
        char *path = resolve(xstrdup(all->paths[i]));
        bool named = is_found_as(name, path);
        for (char *at = path; (at = strpbrk(at, "\t\n"));) *at = '?', named = false;
        bool lasts = !temporary || strncmp(path, temporary, strlen(temporary)) != 0;
        size_t before = written.count;
        programs_add_path(&written, path);
        if (written.count > before)
            fprintf(out, "%016lx %s%s%s\n",
                    !lasts       ? 0
                    : is_private ? hash_plain_file(path)
                                 : hash_file(path),
                    path, named ? "\t" : "", named ? name : "");
        free(path);
    }
    if (out && here && !strchr(here, '\n')) fprintf(out, "%016x %s/\n", 0u, here);
    if (file_close(out)) fprintf(stderr, "harrow: cannot write %s: %s\n", file, strerror(errno));
    programs_free(&written);
    free(file);
}

static FILE *open_list(const char *folder) {
    char *file = xformat("%s/" PROGRAMS_FILE, folder);
    FILE *in = fopen(file, "re");
    free(file);
    return in;
}

bool programs_moved(const char *folder, const char *here, char path[PATH_MAX]) {
    FILE *in = here ? open_list(folder) : nullptr;
    bool found = false;
    while (in && !found && fscanf(in, "%*x %4095[^\n]", path) == 1)
        found = *path == '/' && path[strlen(path) - 1] == '/';
    if (in) fclose(in);
    if (found) path[strlen(path) - 1] = 0;
    return found && strcmp(path, here) != 0;
}

/* `name` led to `path` in the stored run, and leads to `found` now. Both may be NULL. */
static void describe_change(const char *path, const char *name, const char *found, struct error *how) {
    if (image_name_of(path))
        error_set(how, "the image %s has changed since the stored run or is missing", path);
    else if (name && !is_found_as(name, path))
        error_set(how, "%s was %s in the stored run, and is now %s", name, path, found ? found : "not in PATH");
    else
        error_set(how, "the file %s %s", path,
                  access(path, R_OK) ? "is missing or unreadable" : "has changed since the stored run");
}

bool programs_changed(const char *folder, struct error *how) {
    char path[PATH_MAX];
    FILE *in = open_list(folder);
    uint64_t hash;
    bool changed = false;
    while (in && !changed && fscanf(in, "%lx %4095[^\n]", &hash, path) == 2) {
        char *name = strchr(path, '\t');
        if (name) *name++ = 0;
        char *found = name ? program_find(name) : xstrdup(path);
        changed = image_name_of(path) ? image_has_changed(path) : hash && !has_hash(found, hash);
        if (changed && how) describe_change(path, name, found, how);
        free(found);
    }
    if (in) fclose(in);
    return changed;
}
