/* A node program is a target that speaks Maelstrom's protocol on its standard input and output. */
#pragma once

#include "targets/target.h"

int program_describe(struct target *t, struct error *e); /* fills in a target from its spec and name */
bool program_has_operation(const char *name);            /* the protocol has a message for it */
