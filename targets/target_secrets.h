/* The secrets of a target, and the texts that a run stores without them (base/secret_references.h). */
#pragma once

#include "base/secret_references.h"
#include "targets/target.h"

struct secret_set *target_secrets(const struct target *t); /* empty if it has no target file */
/* Appends the text of the target's file, with a reference in place of each secret. */
void target_conceal(const struct target *t, struct buffer *out);
