/* Shows the code coverage of a hunt. docs/guides/hunt.md describes the JSON that these functions take. */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "base/base.h"

void report_coverage_text(FILE *out, const json_t *coverage, bool with_parts);
int report_coverage_page(const char *path, const char *target, const json_t *coverage, struct error *e);
