/* The programs that a run has executed. They are saved in its folder, so that a replay can say which one has changed.
 * Each line of the file has the hash and path of a program; if PATH leads to it, a tab and its name follow.
 * If the target has a folder of its own, the last line has the hash 0 and that folder, with a slash at its end. */
#pragma once

#include <limits.h>
#include <pthread.h>
#include <sys/types.h>

#include "base/base.h"

#define PROGRAMS_FILE "program.txt"

struct programs { /* any thread may add to it */
    pthread_mutex_t lock;
    char **paths; /* in the order of their first use */
    size_t count;
};

void programs_init(struct programs *all);
void programs_free(struct programs *all);
void programs_subtract(struct programs *all, struct programs *others); /* empties `others`; takes no lock */
void programs_collect_in(struct programs *all); /* from now on, programs_free adds its paths to this list, or to none */
/* Adds the program of a process that is stopped after an exec; for a script, also its interpreter. */
void programs_add(struct programs *all, pid_t pid);
struct container_image;
void programs_add_image(struct programs *all, const struct container_image *image); /* by its digest and name */
void programs_add_path(struct programs *all, const char *path);
void programs_add_name(struct programs *all, const char *name);           /* adds what program_find finds */
void programs_add_file(struct programs *all, int fd, const char *folder); /* only if it is below; "" is the root */
/* Programs below `temporary`, which may be NULL, end with the run: they get the hash 0, and are never compared.
 * `here` is the target's folder, or NULL. The hashes cover secrets only if the folder `is_private`. */
void programs_save(const struct programs *all, const char *folder, const char *temporary, const char *here,
                   bool is_private);
/* Returns whether a program of the run in `folder` has changed, or PATH leads to another one. `how` may be NULL. */
[[nodiscard]] bool programs_changed(const char *folder, struct error *how);
/* Returns whether the target of the run in `folder` was in another folder than `here`. Sets `path` to it. Programs see
 * that path. Its length shifts their heap, and OpenSSL mixes an address in the heap into its random numbers. */
bool programs_moved(const char *folder, const char *here, char path[PATH_MAX]);

/* Returns the name by which another machine or checkout finds this file: a name in PATH, a path that begins with "./",
 * or else the absolute path. The caller frees it. */
char *program_portable_name(const char *path);
/* Returns the source of a cached Python module, which programs_add_file adds with it, or NULL. The caller frees it. */
char *program_source(const char *path);
/* Hashes the file that such a name leads to: 0 if it is empty or cannot be read. A link to a folder has
 * the hash of its text. Returns false if there is neither. */
bool program_hash(const char *name, uint64_t *hash);
