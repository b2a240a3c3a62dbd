/* Private to targets/image. sources.c finds images and keeps the cache; manifest.c finds the layers of an image;
 * layers.c extracts them; image.c and users.c read an unpacked image. */
#pragma once

#include "targets/image/image.h"

#define IMAGE_JSON_BYTES_MAX (4u << 20)

/* Opens a path as if the open folder `root` were /, so that neither a link nor .. leads out of it. */
int open_below(int root, const char *path, int flags);
int open_parent(int root, const char *path); /* opens the folder that holds it; creates that if it is missing */
/* Sets `out` to "sha256:" and the hash of the whole file. */
int file_digest(int fd, char out[IMAGE_DIGEST_BYTES]);

enum archive_kind { ARCHIVE_PLAIN, ARCHIVE_LAYER /* its whiteouts remove files of earlier layers */ };
struct extraction {
    uint64_t room;                        /* the bytes that may still be written */
    uint64_t special_files;               /* the entries that were left out */
    uint64_t owners, set_ids, attributes; /* the entries that lost these */
};
[[nodiscard]] int archive_extract(int fd, int root, enum archive_kind kind, struct extraction *x, struct error *e);

/* Returns an object with the archive's index.json and manifest.json by these names, or NULL with e set. */
json_t *archive_read_indexes(int fd, struct error *e);

/* Fills the empty folder `entry` with root/ and config.json. `source` is an archive or a folder. Without a `name`, it
 * must hold only one image. */
[[nodiscard]] int image_unpack(const char *source, const char *name, const char *entry, struct error *e);
/* Sets *out to a new list of the names in `source`. A digest is listed as "@sha256:...". */
[[nodiscard]] int image_read_names(const char *source, json_t **out, struct error *e);

/* Two names are similar if only one has a registry. Engines add or omit their default registry when they save an image,
 * so such names may mean the same image; but they need not. `listed` may be NULL. */
enum name_match { NAME_DIFFERS, NAME_SIMILAR, NAME_SAME };
enum name_match image_name_match(const char *listed, const char *name);
char *image_full_name(const char *name); /* "redis" is redis:latest; the caller frees it */

struct image_origin { /* of an image that was looked up by name; the caller frees the texts */
    char *place;
    char *similar_name; /* the image's name in its archive, or NULL if that is the wanted one */
};
/* Returns the image's entry of the cache, which the caller frees, or NULL. */
char *image_find_entry(const char *name, bool may_pull, struct image_origin *origin, struct error *e);
int image_open_file(const struct container_image *image, const char *path, int flags);

#define IMAGE_LIMIT_VARIABLE "HARROW_IMAGE_LIMIT"
#define IMAGE_LIMIT_DEFAULT "8G"
