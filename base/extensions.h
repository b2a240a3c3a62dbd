/* Tells the type of a user's file by the end of its name. Case does not matter, since it does not on the systems that
 * many files come from. */
#pragma once

#include "base/base.h"

bool has_extension(struct bytes path, const char *extension); /* as in ".lua" */
bool has_yaml_extension(struct bytes path);                   /* that of JSON counts, too */
/* Returns the size of the path without this extension, or its whole size if it has another one or nothing else. */
size_t size_without_extension(const char *path, const char *extension);
