/* The progress line: the time so far, and what harrow is doing. It appears on standard error, if that is a terminal,
 * after a second without other output. Printing anything erases it, so callers need not. */
#pragma once

#include "base/base.h"

void progress_start(void); /* before this, the other functions do nothing */
/* Sets the text of the line. It is not escaped, so it must not contain users' text. */
void progress_show(const char *format, ...) PRINTF_LIKE(1, 2);

/* The console calls the first before it writes, and the second when it has completed a line. */
void progress_hide(void);
void progress_resume(void);
