/* The text of a target file or a scenario, and `require` for it. When harrow reads such a file, it appends the files
 * that it requires to its text, as comments. `require` looks only there, so whatever stores or copies the text has all
 * that it needs. */
#pragma once

#include <lua.h>

#include "base/base.h"

/* Skips a byte order mark and, as the program `lua` does, a first line that starts with #. Its newline stays, so line
 * numbers do not change. Returns -1 and sets e ("is in UTF-16; ...") if the text is not UTF-8. */
[[nodiscard]] int lua_source(struct bytes *text, struct error *e);

/* Appends to `text`, the content of the file at `path`, each file that it requires and does not contain yet. A file
 * that does not exist is left for lua_bundle_require to report, since its name may stand in a comment. */
[[nodiscard]] int lua_bundle(const char *path, struct buffer *text, struct error *e);
/* The same for the embedded files in the subfolders of `folder`, which ends with a slash. */
void lua_bundle_embedded(const char *folder, struct buffer *text);
/* Appends the path of each file that lua_bundle has added to `text`, with a newline before and after it. */
void lua_bundle_list(const char *path, struct bytes text, struct buffer *out);

/* lua_bundle also appends the YAML file of each experiment("FILE"). */
bool lua_bundle_is_experiment(const char *path); /* by its extension */
void lua_bundle_append(struct buffer *text, const char *file, struct bytes content);
bool lua_bundle_push(lua_State *L, struct bytes text, const char *file);       /* pushes the copy, if there is one */
bool lua_bundle_copy(struct bytes text, const char *file, struct buffer *out); /* appends it, if there is one */
struct bytes lua_bundle_own(struct bytes text);                                /* returns the text without its copies */

/* Implements require(name) for the file `path`. `compile` pushes the function of a required file, or raises an error.
 * `chunk` is the path of that file after a "=". */
typedef void lua_bundle_compile(lua_State *L, const char *chunk, struct bytes text);
int lua_bundle_require(lua_State *L, const char *path, struct bytes text, lua_bundle_compile *compile);
