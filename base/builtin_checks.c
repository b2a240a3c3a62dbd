/* The table of the built-in checks. */
#include "base/builtin_checks.h"

#include <string.h>

const struct builtin_check builtin_checks[BUILTIN_NONE + 1] = {
#define BUILTIN_CHECK(constant, name, traits, promise) {name, promise, traits},
#include "base/builtin_checks.def"
};

enum builtin builtin_find(const char *name) {
    enum builtin found = 0;
    while (found < BUILTIN_NONE && strcmp(builtin_checks[found].name, name) != 0) found++;
    return found;
}
