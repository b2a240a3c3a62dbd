/* harrow target, and its verb `new`, which writes the template of a target file. */
#include "harness/cli/target/target_command.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/embedded.h"

#define PLACEHOLDER "SYSTEM"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
#define NAME_BYTES_MAX 64

static int write_template(const char *path, const char *name, struct error *e) {
    FILE *out = fopen(path, "wx");
    if (!out && errno == EEXIST) return error_set(e, "%s exists already; remove it or choose another name", path);
    if (!out) return error_set(e, "cannot write %s: %s", path, strerror(errno));
    const char *text = embedded_find("targets/runtime/template.lua")->text;
    for (const char *at; (at = strstr(text, PLACEHOLDER)); text = at + strlen(PLACEHOLDER))
        fprintf(out, "%.*s%s", (int)(at - text), text, name);
    bool failed = fputs(text, out) == EOF;
    if (fclose(out) == 0 && !failed) return 0;
    error_set(e, "cannot write %s: %s", path, strerror(errno));
    unlink(path);
    return -1;
}

static int target_new(struct cli *c, const char *argument) {
    size_t size = strlen(argument);
    if (size >= 4 && strcmp(argument + size - 4, ".lua") == 0) size -= 4;
    char *stem = xformat("%.*s", (int)size, argument), *path = xformat("%s.lua", stem);
    const char *slash = strrchr(stem, '/'), *name = slash ? slash + 1 : stem;
    struct error e = {{0}};
    int status = EXIT_VALID;
    if (strspn(name, "-.") || !*name || name[strspn(name, NAME_CHARACTERS)] || strlen(name) > NAME_BYTES_MAX) {
        status = cli_usage(c, "a target's name has up to %d letters, digits, '_', '-' and '.', as in my-store",
                           NAME_BYTES_MAX);
    } else if (strchr(stem, ':')) {
        status = cli_usage(c, "a target's path cannot contain ':', which begins its settings");
    } else if (write_template(path, name, &e)) {
        status = cli_fail(EXIT_USAGE, c, &e);
    } else {
        fprintf(cli_out(c), "Wrote %s. Change its lines marked EDIT, then run: harrow target check %s\n", path, path);
        cli_print_json(c, json_pack("{s:o}", "file", json_text(path)));
    }
    free(stem);
    free(path);
    return status;
}

int command_target(struct cli *c) {
    if (strcmp(c->arguments[0], "new") == 0) return target_new(c, c->arguments[1]);
    if (strcmp(c->arguments[0], "check") == 0) return target_check(c, c->arguments[1]);
    return cli_usage(c, "there is no verb \"%s\"; write `harrow target new NAME` or `harrow target check FILE`",
                     c->arguments[0]);
}
