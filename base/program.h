/* Finding programs by name, and variables in their environments. */
#pragma once

#define SBIN_FOLDERS "/usr/local/sbin:/usr/sbin:/sbin"
#define STANDARD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* Returns the value of PATH, or the usual one if it is not set. */
const char *program_path(void);
/* Returns the path of the executable, which the caller frees, or NULL. A name with a slash is a path. Other names are
 * looked up in PATH and then in the sbin folders, which hold servers but are not in an ordinary user's PATH. */
char *program_find(const char *name);
/* The same, but an absolute path may name any readable file, such as a jar. */
char *program_find_file(const char *name);
/* Looks only in `folders`, which is written like PATH, where an empty name is the working folder. */
char *program_find_in(const char *folders, const char *name);
/* Explains why execve of `path` failed with the errno value `error`. The text is static. */
const char *program_exec_failure(const char *path, int error);
/* Returns false only if the program is a readable ELF file without this text. A script may start any other program. */
bool program_may_contain(const char *name, const char *text);

/* Returns the entry of `env` with the same name as `variable`, which begins with NAME=. Without such an entry, returns
 * the NULL at the end of the list. */
const char *const *environment_find(const char *const *env, const char *variable);
