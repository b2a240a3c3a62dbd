/* The values that a target file has declared secret. harrow hides them where a program's output enters, so that no
 * message or page can quote them later. They hold for the whole process, and any thread may call these functions. */
#pragma once

#include "base/base.h"

#define SECRET_BYTES_MIN 4u /* hiding a value such as "1" or "on" would make logs unreadable */

void secrets_add(struct bytes value);
/* Overwrites each secret with asterisks, unless it is part of a longer word. */
void secrets_hide(char *text, size_t size);
