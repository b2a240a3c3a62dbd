/* Writes a project from the embedded files of targets/clients. */
#include "harness/cli/target/project.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/embedded.h"
#include "base/file.h"
#include "harness/cli/target/template.h"

#define CLIENTS "targets/clients/"
#define COMMANDS_FILE "commands.lua" /* the lines of the target file that depend on the language */
#define COMMANDS_LINE "-- COMMANDS\n"

static const struct project_language languages[] = {
    {"python", "python/harrow_client/", "harrow_client/", "client.py", nullptr},
    {"go", "go/", "harrow/", "client/main.go", "go build -o bin/ ./..."},
    {"java", "java/src/main/java/harrow/", "harrow/", "Client.java",
     "javac -cp 'lib/*' -d classes *.java harrow/*.java"},
    {"typescript", "typescript/", "harrow/", "client.ts", nullptr},
};

const struct project_language *project_language(const char *name, struct error *e) {
    for (size_t i = 0; i < sizeof languages / sizeof *languages; i++)
        if (strcmp(languages[i].name, name) == 0) return &languages[i];
    error_set(e, "there is no library for \"%s\"; --client takes python, go, java or typescript", name);
    return nullptr;
}

/* Copies the embedded files whose names begin with `from`. */
static int copy_files(const char *from, const char *folder, const char *to) {
    int failed = 0;
    for (size_t i = 0; i < embedded_files_count && !failed; i++) {
        const struct embedded_file *file = &embedded_files[i];
        if (strncmp(file->name, from, strlen(from)) != 0) continue;
        const char *name = file->name + strlen(from);
        if (strcmp(name, COMMANDS_FILE) == 0) continue;

        char *path = xformat("%s/%s%s", folder, to, name);
        failed = folder_make_parents(path) || file_write(path, (struct bytes){(const uint8_t *)file->text, file->size});
        free(path);
    }
    return failed;
}

static int write_target_file(const char *project, const char *folder, const char *name) {
    char *commands = xformat("%s" COMMANDS_FILE, project), *path = xformat("%s/%s.lua", folder, name);
    FILE *out = fopen(path, "w");
    const char *line = embedded_find(CLIENTS "projects/target.lua")->text;
    for (const char *end; out && (end = strchr(line, '\n')); line = end + 1) {
        if (strncmp(line, COMMANDS_LINE, strlen(COMMANDS_LINE)) == 0)
            fputs(embedded_find(commands)->text, out);
        else
            template_print_line(out, line, end, name);
    }
    free(commands);
    free(path);
    return file_close(out);
}

int project_write(const char *folder, const char *name, const struct project_language *language, struct error *e) {
    if (mkdir(folder, 0777)) {
        if (errno == EEXIST) return error_set(e, "%s exists already; remove it or choose another name", folder);
        return error_set(e, "cannot create %s: %s", folder, strerror(errno));
    }

    char *project = xformat(CLIENTS "projects/%s/", language->name);
    char *library = xformat(CLIENTS "%s", language->library);
    bool failed = copy_files(project, folder, "") || copy_files(library, folder, language->library_copy) ||
                  write_target_file(project, folder, name);
    if (failed) {
        error_set(e, "cannot write into %s: %s", folder, strerror(errno));
        folder_remove(folder);
    }
    free(project);
    free(library);
    return failed ? -1 : 0;
}
