/* The field `install` of a target file: what must be installed to run it with given settings. */
#pragma once

#include "base/json.h"
#include "targets/runtime/target_file.h"

struct install {
    const char *package, *command, *hint; /* any member may be NULL */
    const char **needs, **test, **version;
    /* Running a command takes a while, so a process keeps the answers. */
    bool is_checked;
    struct error missing;
    json_t *program;
    struct arena memory; /* owns the strings and lists */
};

struct install *install_read(const struct third_party_target *t, const char *spec, struct error *e);
void install_free(struct install *in); /* accepts NULL */
/* Returns NULL if this machine has all of it, or else a line that says what is missing and how to get it. */
const char *install_missing(struct install *in);
json_t *install_program(struct install *in); /* as program_describe; a new reference, or NULL */
/* Fails if the version command does. That must not refuse a run, where a node's `env` may supply what is missing. */
[[nodiscard]] int install_try_program(struct install *in, struct error *e);
