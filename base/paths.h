/* Paths that stay right when the files that hold them are moved together. The caller frees each result. */
#pragma once

#include "base/base.h"

/* Returns the absolute path of a file's folder, ending in a slash, or NULL if the folder does not exist. */
char *absolute_folder_of(const char *file);
/* Returns the path of `file` relative to such a folder, or a copy of `file` if there is no such file. */
char *relative_path(const char *base, const char *file);
