/* Turns the files, folders and symbolic links of a folder into small pieces, and back. Owners, times and hard links are
 * not kept. Whatever the pieces hold, the writer changes nothing outside its folder and follows no symbolic link. */
#pragma once

#include "base/base.h"

/* Calls `send` for each piece of the entries whose names match the shell pattern, and of all below them. */
int tree_read(const char *folder, const char *pattern, void (*send)(void *ctx, struct bytes piece), void *ctx,
              struct error *e);

struct tree_writer {
    char folder[600], pattern[32]; /* the folder must exist; other entries than those that match are refused */
    bool replace;                  /* otherwise a file that exists stays as it is */
    bool links;                    /* whether to accept symbolic links */
    bool sync;
    bool skips; /* the current file exists already */
};
int tree_write(struct tree_writer *w, struct bytes piece, struct error *e);
