/* The target file that `harrow target new` writes. */
#pragma once

#include <stdio.h>

#include "base/base.h"

/* Never overwrites a file. `image_name` may be NULL. */
[[nodiscard]] int template_write(const char *path, const char *name, const char *image_name, struct error *e);
/* Prints the line of a template that ends at `end`, with the name in place of SYSTEM. */
void template_print_line(FILE *out, const char *line, const char *end, const char *name);
