/* Finds the history in a folder that holds one run, a Jepsen test, or several Jepsen tests. In a test, `latest` names
 * the run: it is a symbolic link, or a text file if the link was lost in copying. Jepsen moves this link only when a
 * history is complete, so an aborted run may be later. */
#pragma once

#include "history/history.h"

char *find_history(const char *folder); /* returns its path, which the caller frees; or NULL */
void note_choice_of_file(const char *folder, const char *file, struct history *h); /* if that choice is doubtful */
