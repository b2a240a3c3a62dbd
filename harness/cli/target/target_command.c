/* harrow target: `new` writes the template of a target file or of a project. check_steps.c has `check`. */
#include <stdlib.h>

#include "base/extensions.h"
#include "harness/cli/target/check_steps.h"
#include "harness/cli/target/project.h"
#include "harness/cli/target/template.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
#define NAME_BYTES_MAX 64

static int new_project(struct cli *c, const char *folder, const char *name) {
    if (c->given[OPTION_IMAGE])
        return cli_usage(c, "--client writes a stand-in server, so leave out --image; add `image` to the file later");
    struct error e = {};
    const struct project_language *language = project_language(c->given[OPTION_CLIENT], &e);
    if (!language || project_write(folder, name, language, &e)) return cli_fail(EXIT_USAGE, c, &e);

    FILE *out = cli_out(c);
    fprintf(out, "Wrote %s, with a client program and a stand-in server. To try it:\n\n  cd %s\n", folder, folder);
    if (language->build) fprintf(out, "  %s\n", language->build);
    fprintf(out, "  harrow target check %s.lua --set nodes=1\n", name);
    fprintf(out, "  harrow hunt --target ./%s.lua --set nodes=1 --for 30\n\n", name);
    fprintf(out, "Then call your driver in %s, and start your server in %s.lua.\n", language->client, name);

    char *path = xformat("%s/%s.lua", folder, name);
    cli_print_json(c, json_pack("{s:o}", "file", json_text(path)));
    free(path);
    return EXIT_VALID;
}

static int target_new(struct cli *c, const char *argument) {
    size_t size = size_without_extension(argument, ".lua");
    char *stem = xformat("%.*s", (int)size, argument), *path = xformat("%s.lua", stem);
    const char *slash = strrchr(stem, '/'), *name = slash ? slash + 1 : stem;
    struct error e = {};
    int status = EXIT_VALID;
    if (strspn(name, "-.") || !*name || name[strspn(name, NAME_CHARACTERS)] || strlen(name) > NAME_BYTES_MAX) {
        status = cli_usage(c, "a target's name has up to %d letters, digits, '_', '-' and '.', as in my-store",
                           NAME_BYTES_MAX);
    } else if (strchr(stem, ':')) {
        status = cli_usage(c, "a target's path cannot contain ':', which begins its settings");
    } else if (c->given[OPTION_CLIENT]) {
        status = new_project(c, stem, name);
    } else if (template_write(path, name, c->given[OPTION_IMAGE], &e)) {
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
