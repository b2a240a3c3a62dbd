/* Turns bytes from a system under test into the text of a message. */
#pragma once

#include "base/base.h"

#define ESCAPED_NUL "\\u0000" /* as the console writes other control characters */

/* Masks secrets, and escapes each NUL. Cuts what does not fit into an error. */
struct error message_text(struct bytes text);
