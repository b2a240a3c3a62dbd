/* Lets programs find the same programs as the user's PATH does, though their own PATH is always the same text. The text
 * of PATH would otherwise decide the layout of the stack, and how many calls a shell makes to find a program.
 *
 * Their PATH begins with a folder of links: one for each name that the user's PATH resolves to another file than the
 * standard folders do. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/program.h"
#include "harness/worlds/hosts/simulated/simulated_internal.h"
#include "nemesis/process/process.h"

static bool is_same_file(const char *a, const char *b) {
    struct stat x, y;
    return a && b && stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Returns whether a program looks for its files beside the path that it was started by, without following links.
 * Scripts do, and the interpreter of a virtual environment of Python. */
static bool needs_own_path(const char *folder, const char *program) {
    char start[2] = "", *marker = xformat("%s/../pyvenv.cfg", folder);
    int file = open(program, O_RDONLY | O_CLOEXEC);
    bool needs = access(marker, F_OK) == 0 || (read(file, start, 2) == 2 && memcmp(start, "#!", 2) == 0);
    if (file >= 0) close(file);
    free(marker);
    return needs;
}

/* Writes a script that executes the program. */
static int write_starter(const char *path, const char *program) {
    FILE *out = fopen(path, "we");
    if (!out) return -1;
    fputs("#!/bin/sh\nexec '", out);
    for (; *program; program++) *program == '\'' ? fputs("'\\''", out) : fputc(*program, out);
    fputs("' \"$@\"\n", out);
    return fclose(out) || chmod(path, 0755) ? -1 : 0;
}

/* Makes a program visible that lies below /tmp, or links there. */
static void show_program(const struct host *h, const char *program) {
    char *real = realpath(program, NULL);
    for (uint32_t i = 0; i <= h->layout.size; i++) {
        confinement_show(h->confinement[i], program);
        if (real) confinement_show(h->confinement[i], real);
    }
    free(real);
}

/* `earlier` lists the folders before this one in the user's PATH. */
static int link_program(const struct host *h, const char *earlier, const char *folder, const char *name,
                        struct error *e) {
    char *program = xformat("%s/%s", folder, name), *link = xformat(LINKS_FOLDER "/%s", name);
    char *found = program_find(program), *standard = found ? program_find_in(STANDARD_PATH, name) : NULL;
    bool differs = found && !is_same_file(found, standard);
    char *shadow = differs ? program_find_in(earlier, name) : NULL;
    int failed = 0;
    if (differs && !shadow) {
        show_program(h, program);
        failed = needs_own_path(folder, program) ? write_starter(link, program) : symlink(program, link);
    }
    if (failed) error_set(e, "cannot create %s: %s", link, strerror(errno));
    free(shadow);
    free(standard);
    free(found);
    free(link);
    free(program);
    return failed;
}

/* Returns whether this is one of the large system folders. Their order among themselves is not kept. */
static bool is_system_folder(const char *folder) {
    static const char *const folders[] = {"/usr/bin", "/usr/sbin", "/bin", "/sbin"};
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
        if (strcmp(folder, folders[i]) == 0) return true;
    return false;
}

static int link_folder(const struct host *h, const char *earlier, const char *folder, struct error *e) {
    DIR *d = is_system_folder(folder) ? NULL : opendir(folder);
    if (!d) return 0;
    int failed = 0;
    for (const struct dirent *entry; !failed && (entry = readdir(d));)
        failed = link_program(h, earlier, folder, entry->d_name, e);
    closedir(d);
    return failed;
}

int path_make_links(const struct host *h, struct error *e) {
    const char *path = getenv("PATH");
    int failed = host_make_folder(LINKS_FOLDER, e);
    for (const char *at = path; at && *at && !failed;) {
        int size = (int)strcspn(at, ":");
        char *earlier = xformat("%.*s", (int)(at - path), path), *given = xformat("%.*s", size, at);
        char *folder = realpath(size ? given : ".", NULL);
        if (folder) failed = link_folder(h, earlier, folder, e);
        free(folder);
        free(given);
        free(earlier);
        at += size + (at[size] == ':');
    }
    return failed;
}

char *path_find(const char *name, struct error *e) {
    char *found = strchr(name, '/') ? NULL : program_find_in(SIMULATED_PATH, name);
    return found ? found : process_find(name, e);
}
