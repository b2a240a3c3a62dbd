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

#include "base/program.h"
#include "nemesis/process/process.h"

void programs_init(struct programs *all) {
    *all = (struct programs){0};
    pthread_mutex_init(&all->lock, NULL);
}

void programs_free(struct programs *all) {
    for (size_t i = 0; i < all->count; i++) free(all->paths[i]);
    free(all->paths);
    pthread_mutex_destroy(&all->lock);
}

static void add_path(struct programs *all, const char *path) {
    size_t i = 0;
    pthread_mutex_lock(&all->lock);
    while (i < all->count && strcmp(all->paths[i], path) != 0) i++;
    if (i == all->count) {
        all->paths = xrealloc(all->paths, ++all->count * sizeof *all->paths);
        all->paths[i] = xstrdup(path);
    }
    pthread_mutex_unlock(&all->lock);
}

static bool read_process_link(pid_t pid, const char *name, char out[PATH_MAX]) {
    char link[48];
    snprintf(link, sizeof link, "/proc/%d/%s", pid, name);
    ssize_t size = readlink(link, out, PATH_MAX - 1);
    out[size > 0 ? size : 0] = 0;
    return size > 0;
}

void programs_add(struct programs *all, pid_t pid) {
    char given[PATH_MAX] = "", path[PATH_MAX]; /* Linux keeps the path that execve was given at the end of the stack */
    struct iovec ours = {given, sizeof given - 1}, theirs = {(void *)process_auxv(pid, AT_EXECFN), sizeof given - 1};
    process_vm_readv(pid, &ours, 1, &theirs, 1, 0);
    if (given[0] == '/' && !strstr(given, "/proc/") && !strstr(given, "/dev/fd/")) add_path(all, given);
    if (given[0] && given[0] != '/' && read_process_link(pid, "cwd", path)) {
        char *absolute = xformat("%s/%s", path, given);
        add_path(all, absolute);
        free(absolute);
    }
    if (read_process_link(pid, "exe", path)) add_path(all, path);
}

void programs_add_name(struct programs *all, const char *name) {
    char *path = program_find(name);
    if (path) add_path(all, path);
    free(path);
}

void programs_add_file(struct programs *all, int fd, const char *prefix) {
    char name[32], path[PATH_MAX];
    snprintf(name, sizeof name, "fd/%d", fd);
    if (read_process_link(getpid(), name, path) && strncmp(path, prefix, strlen(prefix)) == 0) add_path(all, path);
}

/* Returns 0 for a file that cannot be read, such as one that a node made for itself. Accepts NULL. */
static uint64_t hash_file(const char *path) {
    struct stat st;
    uint64_t hash = 0;
    int file = path ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    if (file < 0) return 0;
    if (fstat(file, &st) == 0 && st.st_size > 0) {
        void *image = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, file, 0);
        if (image != MAP_FAILED) hash = hash_bytes(bytes_of(image, (size_t)st.st_size), 0);
        if (image != MAP_FAILED) munmap(image, (size_t)st.st_size);
    }
    close(file);
    return hash;
}

/* Returns the path without links, which the caller frees. Frees `path`. */
static char *resolve(char *path) {
    char *real = path ? realpath(path, NULL) : NULL;
    if (!real) return path;
    free(path);
    return real;
}

void programs_save(const struct programs *all, const char *folder, const char *temporary) {
    if (!all->count) return;
    char *file = xformat("%s/" PROGRAMS_FILE, folder);
    FILE *out = fopen(file, "we");
    struct programs written;
    programs_init(&written);
    for (size_t i = 0; out && i < all->count; i++) {
        const char *name = strrchr(all->paths[i], '/') + 1;
        char *path = resolve(xstrdup(all->paths[i])), *found = resolve(program_find(name));
        bool named = found && strcmp(found, path) == 0;
        for (char *at = path; (at = strpbrk(at, "\t\n"));) *at = '?', named = false;
        bool lasts = !temporary || strncmp(path, temporary, strlen(temporary)) != 0;
        size_t before = written.count;
        add_path(&written, path);
        if (written.count > before)
            fprintf(out, "%016lx %s%s%s\n", lasts ? hash_file(path) : 0, path, named ? "\t" : "", named ? name : "");
        free(found);
        free(path);
    }
    if (!out || fclose(out)) fprintf(stderr, "harrow: cannot write %s: %s\n", file, strerror(errno));
    programs_free(&written);
    free(file);
}

bool programs_changed(const char *folder, char path[PATH_MAX]) {
    char *file = xformat("%s/" PROGRAMS_FILE, folder);
    FILE *in = fopen(file, "re");
    uint64_t hash;
    bool changed = false;
    while (in && !changed && fscanf(in, "%lx %4095[^\n]", &hash, path) == 2) {
        char *name = strchr(path, '\t');
        if (name) *name++ = 0;
        char *found = name ? program_find(name) : xstrdup(path);
        changed = hash && hash_file(found) != hash;
        free(found);
    }
    if (in) fclose(in);
    free(file);
    return changed;
}
