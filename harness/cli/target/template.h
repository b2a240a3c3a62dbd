/* The target file that `harrow target new` writes. */
#pragma once

#include "base/base.h"

/* Never overwrites a file. `image_name` may be NULL. */
int template_write(const char *path, const char *name, const char *image_name, struct error *e);
