/* Container images: what `docker save` and `podman save` write, OCI folders, and names as in Compose. An image is
 * unpacked once into the user's cache. See docs/reference/applications.md. */
#pragma once

#include "base/base.h"
#include "base/json.h"

#define IMAGE_DIGEST_PREFIX "sha256:"
#define IMAGE_DIGEST_BYTES (sizeof IMAGE_DIGEST_PREFIX + 64)
#define IMAGES_FOLDER "images"           /* in the cache, and in the folder of a host */
#define IMAGE_HINTS_FOLDER "image-hints" /* in the cache */

struct container_image {
    char *name;  /* as it was asked for */
    char *entry; /* its folder in the cache, which holds `root` and config.json */
    char *root;
    char *doubt;                               /* a warning if it may not be the image that was meant; or NULL */
    char digest[IMAGE_DIGEST_BYTES];           /* of its configuration: the id that Docker shows */
    const json_t *config;                      /* the part of that for a container, with "Volumes" and the like */
    const char **entrypoint, **command, **env; /* each ends with NULL; `env` has PATH */
    const char *directory;                     /* to work in */
    json_t *whole;                             /* owns the strings above */
    const struct container_image *next;        /* the one that was loaded before */
};

/* Loads an image at the first call, and keeps it until the process ends. That may take minutes, and a name in a
 * registry needs the machine's network. Returns NULL and sets e on failure. */
const struct container_image *image_get(const char *name, struct error *e);
const struct container_image *image_get_without_pull(const char *name, struct error *e); /* asks no registry */
const struct container_image *image_get_unpacked(const char *entry, struct error *e);    /* `entry` is its name, too */
const struct container_image *images_loaded(void);                                       /* the latest, or NULL */
/* Returns whether `name` means a file or folder, relative to `folder`, and not an image in an engine or registry. */
bool image_is_path(const char *folder, const char *name);
/* Like realpath within the image. Returns NULL if it has no such file. */
char *image_resolve(const struct container_image *image, const char *path);
char *path_normalize(const char *path); /* makes it absolute, without ".", ".." and spare slashes; free the result */
/* Returns the program's path in the image, which the caller frees, or NULL with e set. Looks in the PATH of `env`,
 * which may be NULL, or else in that of the image. A name with a slash is returned as it is. */
char *image_find_program(const struct container_image *image, const char *name, const char *const *env,
                         struct error *e);

struct image_user {
    uint32_t uid, gid;
    char home[256];
    char name[256]; /* "" if /etc/passwd has none for the user */
};
/* Finds the supplementary groups: those of which /etc/group makes the user a member, and those in `more`, which may be
 * NULL. Stores up to `room` of them, and returns their number, or -1. */
[[nodiscard]] int image_find_groups(const struct container_image *image, const struct image_user *user,
                                    const char *const *more, uint32_t *out, int room, struct error *e);
/* `given` is USER or USER:GROUP, each a name or a number; "" is root. Without an image, the names are the machine's. */
[[nodiscard]] int image_find_user(const struct container_image *image, const char *given, struct image_user *out,
                                  struct error *e);
