/* The project that `harrow target new --client` writes: a client program, its library, a stand-in server and a target
 * file. Their texts are in targets/clients. */
#pragma once

#include "base/base.h"

struct project_language {
    const char *name;
    const char *library, *library_copy; /* its directory below targets/clients, and in the project */
    const char *client;                 /* the file that the user edits */
    const char *build;                  /* a command, or NULL */
};

/* Returns NULL and sets e if there is no library for it. */
const struct project_language *project_language(const char *name, struct error *e);
/* Creates the directory, which must not exist. The target file in it is NAME.lua. */
[[nodiscard]] int project_write(const char *folder, const char *name, const struct project_language *language,
                                struct error *e);
